// MachineCommands.swift: `member` and `endpoint`, and the simulated machines behind them.
//
// Each machine has a name and an address, such as n4 and 10.0.0.4. `member add` only tells the cluster about it. The
// machine then waits with an empty disk until the command `start` runs a member there.
//
// READ NEXT  BackupCommands.swift

import Identifiers
import Member
import Membership
import Prompts
import Raft
import Simulation

enum Machine {
    static let names = (1...9).map { "n\($0)" }

    static func url(of name: String) -> String { "http://10.0.0.\(name.dropFirst()):2380" }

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
    func memberCall(_ command: PromptCommand, at id: MemberID) throws(PromptError) -> EtcdctlCall {
        var ids: [String: MemberID] = [:]
        for peer in cluster.member(id).membership?.peers ?? [] { ids[Machine.name(at: peer.peerURLs) ?? ""] = peer.id }
        return try EtcdctlCall.member(command, ids: ids) { name throws(PromptError) in
            try Machine.validate(name: name, peerURLs: [Machine.url(of: name)])
            return Machine.url(of: name)
        }
    }

    /// `endpoint status` and `endpoint health`. Prints once every member has replied or timed out.
    func queryEndpoints(_ command: PromptCommand) {
        let line = lastLineIndex
        let endpoints = command.endpoints.map { members(in: $0) } ?? currentMembers
        var report = EndpointReport(command)
        for id in endpoints {
            let name = cluster.name(of: id)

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

    /// `start n3 --force-new-cluster`. As in a server, the flag has no effect on a member without data.
    func forceNewCluster(on id: MemberID) throws(PromptError) {
        try requireDataLossAllowed()
        let member = cluster.member(id)
        if member.isUp { throw PromptError("\(cluster.name(of: id)) is running; stop it first") }
        member.forcesNewCluster = member.hasData
        inventoryRecorder.isEnabled = true
        start(id)
    }
}
