// Machines.swift: installing and replacing members on simulated machines.
//
// The simulator identifies members by ID, but an operator thinks in terms of machines, named n1, n2 and so on. Over
// time, one machine can host several members. It gets a new member ID when it's removed from the cluster and added
// back, or restored from a snapshot with a new cluster token.
//
// A machine that's wiped or restored with the old token gets its old ID back. That's dangerous, because the member has
// forgotten the votes and acknowledgments it gave under that ID. A real server refuses to rejoin if a peer reports that
// it has run before (WipedMemberCheck.swift), and `rejoinError` runs the same check here.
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
    /// Returns the member installed on the named machine, running or not, or nil if there's none.
    package func currentMember(of name: String) -> SimulatedMember? {
        ids.map { member($0) }.first { !$0.wasRemoved && self.name(of: $0.id) == name }
    }

    /// Returns an empty disk with its own random generator.
    package func newDisk() -> SimulatedDisk {
        var settings = SimulatedDisk.Settings()
        settings.keepsJournal = false
        return SimulatedDisk(settings, random: random.fork("disk"))
    }

    /// Installs a member on a machine, such as "n4", without starting it. It replaces the machine's previous member,
    /// which must be down.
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

    /// Removes a member from its machine, so that it can't be started again. It must already be down.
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

    /// Returns the error that the link's receiver stops with if it has a new log but the sender has seen it run before.
    /// Returns nil if it may accept the sender's messages.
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

    /// The member's view of who belongs to the cluster, or nil while it's down.
    package var membership: Membership? { member?.summary.membership }

    /// Whether the member is up, or has a write-ahead log that it could restart from.
    package var hasData: Bool { isUp || (try? directory.hasLog()) == true }

    /// Whether the member is up and its log holds nothing beyond the bootstrap entries, one per founding member.
    var hasNewLog: Bool {
        guard let membership, let lastIndex = raft?.log.last.index else { return false }
        return lastIndex.rawValue <= UInt64(membership.peers.count)
    }
}
