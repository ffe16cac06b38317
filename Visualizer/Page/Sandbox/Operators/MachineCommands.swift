// MachineCommands.swift: the sandbox's simulated machines, and the operator commands that refer to them.
//
// To practice replacing a member, you have to tell it apart from the machine that it runs on. A machine has a fixed
// name and address, such as n4 and 10.0.0.4, and can host members with different IDs over time.
//
// As in real etcd, `member add` only tells the cluster to expect a new member. We then prepare its machine with an
// empty disk, and nothing runs there until the user enters `start`.
//
// READ NEXT  BackupCommands.swift

import Commands
import Identifiers
import Member
import Membership
import Raft
import Simulator

/// The names and peer URLs of the available machines.
enum Machine {
    static let names = (1...9).map { "n\($0)" }

    static func url(of name: String) -> String { "http://10.0.0.\(name.dropFirst()):2380" }

    /// Returns the name of the machine with exactly these peer URLs, if there is one.
    static func name(at urls: [String]) -> String? { names.first { [url(of: $0)] == urls } }

    /// The value of `--initial-cluster` for these machines.
    static func initialCluster(_ names: [String]) -> String {
        names.map { "\($0)=\(url(of: $0))" }.joined(separator: ",")
    }

    /// Throws unless there is a machine with this name and these peer URLs.
    static func validate(name: String, peerURLs: [String]) throws(PromptError) {
        if Self.name(at: peerURLs) == name { return }
        throw PromptError("the machines here are n1 at \(url(of: "n1")), n2 at \(url(of: "n2")), and so on up to n9")
    }
}

extension Sandbox {
    /// Builds the call for a `member` command. Names are resolved using the membership known to the member `id`.
    func memberCall(_ command: PromptCommand, at id: MemberID) throws(PromptError) -> EtcdctlCall {
        var ids: [String: MemberID] = [:]
        for peer in cluster.member(id).membership?.peers ?? [] { ids[Machine.name(at: peer.peerURLs) ?? ""] = peer.id }
        return try EtcdctlCall.member(command, ids: ids) { name throws(PromptError) in
            try Machine.validate(name: name, peerURLs: [Machine.url(of: name)])
            return Machine.url(of: name)
        }
    }

    /// Executes `endpoint status` or `endpoint health`. Prints once every member has replied or timed out.
    func queryEndpoints(_ command: PromptCommand) {
        let line = lastLineIndex
        let endpoints = command.endpoints.map { members(in: $0) } ?? currentMembers
        var report = EndpointReport(command)
        for id in endpoints {
            let name = cluster.name(of: id)

            // A line can only track one request, so each member gets a hidden line of its own.
            lines.append(Line(text: "endpoint \(command.words[0])", time: cluster.now, isAutomatic: true))
            send(report.call, to: id) { [unowned self] output in
                let latency = nanoseconds(fromMilliseconds: cluster.now - lines[line].time)
                report.add(output.detail, isError: output.isError, from: name, after: latency)

                guard report.rows.count + report.errors.count == endpoints.count else { return }
                if !report.rows.isEmpty { print(report.rows.joined(separator: "\n"), for: line) }
                if !report.errors.isEmpty { print(report.errors.joined(separator: "\n"), as: .error, for: line) }
            }
        }
    }

    /// Prepares a machine for each member that a leader expects, and forgets removed members that have no data.
    func provisionMachines() {
        for leader in currentMembers where cluster.member(leader).role == .leader {
            guard let membership = cluster.member(leader).membership else { continue }
            for id in membership.removed where cluster.members[id]?.hasData == false { cluster.uninstall(id) }

            for peer in membership.peers where cluster.members[peer.id] == nil {
                guard let name = Machine.name(at: peer.peerURLs) else { continue }
                cluster.traceName(name, of: peer.id, on: leader)

                // If a previous member's data is still on the machine, the user has to wipe it first.
                guard cluster.currentMember(of: name)?.hasData != true else { continue }
                cluster.install(
                    Bootstrap(own: peer.id, of: membership.clusterID, peers: []), on: name, with: cluster.newDisk())
                inventoryRecorder.unstarted.insert(peer.id)
            }
        }
    }

    /// Applies a real server's peer checks to a message arriving on `link`, and returns true if it must be dropped.
    /// This can stop the receiver. The checks only apply once operator commands are in use.
    func rejectIfUnsafe(on link: Link) -> Bool {
        guard inventoryRecorder.isEnabled else { return false }
        if cluster.members[link.from]?.clusterID != cluster.members[link.to]?.clusterID { return true }

        // If the sender has seen the receiver run before but the receiver's log is new, it has lost its data. It must
        // not take part, since it has forgotten the votes and entries that the others rely on.
        guard let reason = cluster.rejoinError(toContact: link) else { return false }
        cluster.stop(link.to)
        cluster.reportConnections()
        print("\(cluster.name(of: link.to)) has stopped: \(reason)", as: .error)
        return true
    }

    /// Executes `start --force-new-cluster`, which restarts a member as the only one in its cluster, to recover from
    /// losing quorum. As with a real server, the flag has no effect on a member without data.
    func forceNewCluster(on id: MemberID) throws(PromptError) {
        try requireDataLossAllowed()
        let member = cluster.member(id)
        if member.isUp { throw PromptError("\(cluster.name(of: id)) is running; stop it first") }
        member.forcesNewCluster = member.hasData
        lines[lastLineIndex].isRecovery = true
        inventoryRecorder.isEnabled = true
        start(id)
    }
}
