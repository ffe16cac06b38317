// StatusChecks.swift: checks what a member says about itself: its status, its hash, the members, and its backups.
//
// Operators act on these reports. A wrong hash makes them replace a healthy member, and they open a backup only when
// the cluster is lost. Each backup is therefore restored at once, and compared with the model like a running member.
//
// READ NEXT  Watchers.swift

import Apply
import Backend
import Bytes
import Disk
import EtcdAPI
import EtcdCaller
import Identifiers
import MemberStorage
import Membership
import SimulatedKernel
import Simulator
import TLS
import Trace

extension Client {
    /// Checks that a member's status names its term's leader, and has indexes and a revision that fit the history.
    func checkStatus() {
        let start = start
        guard let status = call(StatusRequest()) else { return }
        let applied = Int(status.raftAppliedIndex.rawValue)
        let committed = Int(status.raftIndex.rawValue)
        let hasLeader = !status.errors.contains("\(APIError.noLeader.text)")
        if status.leader != (hasLeader ? history.leaders[status.raftTerm] : MemberID.none) {
            fail(.readsAreCorrect, "a member names the wrong leader: \(status)")
        }
        // After a restart, the database can be ahead of the entries that the member knows to be committed.
        let revisions = applied < history.steps.count ? history.steps[applied...].lazy.map(\.revision) : nil
        guard applied <= committed, committed < history.steps.count, status.dbSizeInUse <= status.dbSize,
            revisions?.contains(status.header?.revision ?? .zero) == true, status.raftTerm == status.header?.raftTerm
        else { fail(.readsAreCorrect, "after entry \(start.index), a member has the status \(status)") }
    }

    /// All members that have compacted equally far must have the same hash for a revision.
    func checkHash() {
        let revision = run.randomRevision()
        guard let reply = call(HashKVRequest(revision: revision)) else { return }

        // A revision without any keys has two valid hashes, and a key that it deleted and put again doesn't count.
        let version = history.model.keys.versions(from: revision).last!
        let deleted = version.events.filter { $0.type == .delete }.map(\.kv?.key)
        if version.keyValues.keys.allSatisfy(deleted.contains) { return }
        let hashed = [reply.compactRevision, revision]
        if let other = exchange(&history.hashes[hashed], with: reply.hash), other != reply.hash {
            fail(.hashesAreEqual, "the revisions \(hashed) have the hashes \(other) and \(reply.hash)")
        }
    }

    /// Checks that the member list was correct at some point: during the call if it's linearizable, otherwise ever.
    func checkMembers() {
        let start = start
        let isLinearizable = chance(500)
        guard let listed = call(MemberListRequest(linearizable: isLinearizable))?.members.map(\.id) else { return }
        let possible = history.steps[(isLinearizable ? start.index : 0)...].reversed().lazy.map(\.model.members.ids)
        // The proxy lists only itself.
        if !usesProxy, !possible.contains(listed.sorted()) { fail(.readsAreCorrect, "the members are not \(listed)") }
    }

    /// Downloads a backup, verifies it and restores it. The stream's last message is the SHA-256 hash of the rest.
    func backUp() {
        var pieces: [ByteSlice] = []
        let isComplete = stream("/etcdserverpb.Maintenance/Snapshot", SnapshotRequest()) {
            (reply: SnapshotResponse) in pieces.append(reply.blob)
        }
        guard isComplete else { return }
        var content = ByteBuffer()
        for piece in pieces.dropLast() { content.append(piece) }
        require(Digest.sha256.of(content.view) == pieces.last, "a backup does not match its hash")
        do { try restore(content.view) } catch { fail("a backup cannot be restored: \(error)") }
    }

    /// Opens a backup on a scratch disk and compares it with the model.
    private func restore(_ content: ByteView) throws {
        let disk = Machine(number: 0, random: &kernel.random).disk
        try disk.replace("/backup", with: content)
        let file = try DatabaseFile.open("/backup", on: disk, reserving: 0).get()
        defer { withExtendedLifetime(file) {} }
        let members = Membership(clusterID: ClusterID(rawValue: 1), ownID: .none)
        let state = try StateMachine(restoring: file.backend(), membership: members, seeds: .fixed, trace: .off)
        history.check(state, of: "a backup")
    }
}
