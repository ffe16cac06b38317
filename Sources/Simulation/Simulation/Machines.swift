// Machines.swift: an operator puts another member on a machine.
//
// The simulator knows members by their IDs. An operator knows machines, and a machine can have several members, one after
// the other: it gets a new ID when it is removed and added again, or restored with another token. With the old token, it
// gets its old ID back, although it has forgotten all that it promised under that ID.
//
// READ NEXT  CorruptLogs.swift

import Bytes
package import Identifiers
import Member
import MemberStorage
package import Membership
import Raft
import RandomGenerator
import Trace

extension Cluster {
    /// The member that is on a machine now.
    package func currentMember(of name: String) -> SimulatedMember? {
        ids.map { member($0) }.first { !$0.wasRemoved && self.name(of: $0.id) == name }
    }

    package func newDisk() -> SimulatedDisk {
        var settings = SimulatedDisk.Settings()
        settings.keepsJournal = false
        return SimulatedDisk(settings, random: random.fork("disk"))
    }

    /// Puts a member on a machine, such as n4, but does not start it. The earlier member there must be down, and never
    /// starts again. Links that are cut stay cut.
    package func install(_ bootstrap: Bootstrap, on name: String, with disk: SimulatedDisk) {
        let id = bootstrap.membership.ownID

        // Network faults belong to the machine, so the new member inherits its predecessor's cut links.
        if let previous = currentMember(of: name) {
            uninstall(previous.id)
            for link in network.cutLinks where link.from == previous.id || link.to == previous.id {
                var inherited = link
                if link.from == previous.id { inherited.from = id }
                if link.to == previous.id { inherited.to = id }
                network.cut(inherited)
            }
        }

        // If the ID has been used before, reuse its object, but stop expecting the data from its old disk.
        let installed = members[id] ?? SimulatedMember(id, bootstrap: bootstrap, disk: disk, flaws: settings.flaws)
        installed.bootstrap = bootstrap
        installed.disk = disk
        installed.synced = SyncedState()
        installed.syncTime = settings.syncTime
        installed.wasRemoved = false

        let machineNumber = name.dropFirst()
        installed.host = "10.0.0.\(machineNumber)"
        members[id] = installed
        settings.names[id] = name
    }

    /// Takes a member that is down off its machine.
    package func uninstall(_ id: MemberID) {
        precondition(!member(id).isUp, "member \(id) is still running")
        member(id).wasRemoved = true
    }

    /// Names a member that hasn't started yet. It has no trace of its own, so the first time it's named, we record that
    /// in `runningMember`'s trace.
    package func traceName(_ name: String, of id: MemberID, on runningMember: MemberID) {
        guard settings.names.updateValue(name, forKey: id) == nil else { return }
        member(runningMember).member?.trace.emit(MemberNamed(peer: id, name: name))
    }

    // MARK: Detecting wiped members

    /// Why a member stops at a message over this link: its log is new, but the sender has seen it run before. This is
    /// the check of WipedMemberCheck.swift.
    package func rejoinError(toContact link: Link) -> String? {
        guard let receiver = members[link.to], receiver.hasNewLog else { return nil }
        guard let rejoining = receiver.membership?.own, let sender = members[link.from] else { return nil }
        return rejoinError(of: sender, toReturnOf: rejoining, allHaveRun: false)
    }

    /// Simulates a member with a new log sending GET /members to `responder`. Returns an error if the reply shows that
    /// `rejoining` has run before, and nil otherwise.
    ///
    /// Published client URLs are the evidence that a member has run. Scenarios skip publishing them, so `allHaveRun`
    /// fills them in for every named member.
    func rejoinError(of responder: SimulatedMember, toReturnOf rejoining: ClusterPeer, allHaveRun: Bool) -> String? {
        var peersAsJSON: [String] = []
        for peer in responder.member?.announcedMembers.peers ?? [] {
            // Unlike a real server, we know which other members have lost their disks. An empty name lists them as
            // unstarted, so the recovery advice in the error doesn't depend on them.
            let name = members[peer.id]?.hasData == true ? peer.name : ""
            let clientURLs = allHaveRun && !peer.name.isEmpty ? peer.peerURLs : peer.clientURLs
            let listed = ClusterPeer(
                id: peer.id, name: name, peerURLs: peer.peerURLs, clientURLs: clientURLs, isLearner: peer.isLearner)
            peersAsJSON.append(listed.json.lossyText)
        }

        // Let the real server's code parse the reply and decide.
        let reply = ByteSlice(utf8: "[" + peersAsJSON.joined(separator: ",") + "]")
        defer { withExtendedLifetime(reply) {} }
        let runningCluster = RunningCluster(members: reply.view, clusterID: "\(responder.clusterID)")
        return runningCluster?.objection(toReturnOf: rejoining)
    }
}

extension SimulatedMember {
    package var clusterID: ClusterID { bootstrap.membership.clusterID }

    /// Nil while the process is down.
    package var membership: Membership? { member?.summary.membership }

    /// Whether it runs, or has a log from which it could start.
    package var hasData: Bool { isUp || (try? directory.hasLog()) == true }

    /// Whether it runs, and its log has only the entries that name the first members.
    var hasNewLog: Bool {
        guard let membership, let lastIndex = raft?.log.last.index else { return false }
        return lastIndex.rawValue <= UInt64(membership.peers.count)
    }
}
