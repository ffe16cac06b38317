// Machines.swift: an operator puts another member on a machine.
//
// The simulator knows members by their IDs. An operator knows machines, and a machine can have several members, one after
// the other: it gets a new ID when it is removed and added again, or restored with another token. With the old token, it
// gets its old ID back, although it has forgotten all that it promised under that ID.
//
// READ NEXT  CorruptLogs.swift

package import Backend
import Bytes
import EtcdAPI
package import Identifiers
package import MVCC
import Member
import MemberStorage
package import Membership
import Raft
import RandomGenerator
import StateMachine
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
        if let old = currentMember(of: name) {
            uninstall(old.id)
            for link in network.cutLinks where link.from == old.id || link.to == old.id {
                network.cut(Link(from: link.from == old.id ? id : link.from, to: link.to == old.id ? id : link.to))
            }
        }
        let new = members[id] ?? SimulatedMember(id, bootstrap: bootstrap, disk: disk, flaws: settings.flaws)
        new.bootstrap = bootstrap
        new.disk = disk
        new.synced = SyncedState()
        (new.syncTime, new.wasRemoved, new.host) = (settings.syncTime, false, "10.0.0.\(name.dropFirst())")
        members[id] = new
        settings.names[id] = name
    }

    /// Takes a member that is down off its machine.
    package func uninstall(_ id: MemberID) {
        precondition(!member(id).isUp, "member \(id) is still running")
        member(id).wasRemoved = true
    }

    /// Records the name of a member that has not started yet in the trace of one that runs.
    package func traceName(_ name: String, of id: MemberID, on witness: MemberID) {
        guard settings.names.updateValue(name, forKey: id) == nil else { return }
        member(witness).member?.trace.emit(MemberNamed(peer: id, name: name))
    }

    /// Why a member stops at a message over this link: its log is new, but the sender has seen it run before. This is
    /// the check of WipedMemberCheck.swift.
    package func rejoinError(toContact link: Link) -> String? {
        guard let receiver = members[link.to], receiver.hasNewLog, let own = receiver.membership?.own,
            let sender = members[link.from]
        else { return nil }
        return rejoinError(of: sender, toReturnOf: own, allHaveRun: false)
    }

    /// What a member with a new log concludes from the reply of `asked` to GET /members. Unlike a server, the simulator
    /// knows which other disks are lost. It lists their members as not started, so the advice does not count on them.
    func rejoinError(of asked: SimulatedMember, toReturnOf own: ClusterPeer, allHaveRun: Bool) -> String? {
        let peers = (asked.member?.announcedMembers.peers ?? []).map {
            ClusterPeer(
                id: $0.id, name: members[$0.id]?.hasData == true ? $0.name : "", peerURLs: $0.peerURLs,
                clientURLs: allHaveRun && !$0.name.isEmpty ? $0.peerURLs : $0.clientURLs, isLearner: $0.isLearner)
        }
        let reply = ByteSlice(utf8: "[" + peers.map { $0.json.lossyText }.joined(separator: ",") + "]")
        defer { withExtendedLifetime(reply) {} }
        return RunningCluster(members: reply.view, clusterID: "\(asked.clusterID)")?.objection(toReturnOf: own)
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
        guard let known = membership, let last = raft?.log.last.index else { return false }
        return last.rawValue <= UInt64(known.peers.count)
    }
    /// Nil while the process is down, during a job, and if the database is corrupt.
    package var readableWrites: [StoredWrite]? {
        member?.isBusyWithJob == false ? try? member?.state.backend.storedWrites() : nil
    }
}

/// One revision of a key.
package struct StoredWrite: Hashable {
    package let revision: Int64
    package let key: String
    /// Nil for a deletion.
    package let value: String?
}

extension Backend {
    /// The history that no compaction has removed, oldest first.
    package func storedWrites() throws(StoreError) -> [StoredWrite] {
        var writes: [StoredWrite] = []
        var history = try History(of: self, from: KeyRevision(main: .zero, sub: 0))
        while history.isValid {
            let keyValue = try history.keyValue()
            let value = history.stored.isTombstone ? nil : keyValue.value.lossyText
            let revision = history.stored.revision.main.rawValue
            writes.append(StoredWrite(revision: revision, key: keyValue.key.lossyText, value: value))
            try history.next()
        }
        return writes
    }
}
