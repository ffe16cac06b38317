// ReplacedDatabase.swift: continuing with the database of the leader.
//
// A member that lags so far that the leader has deleted its next log entries receives the leader's database, and a
// snapshot of the same index (MemberSnapshots.swift):
//
//     log               1 ... 900 (old)      -->   snapshot at 5000 | 5001 ...
//     database          up to entry 890      -->   the leader's, up to entry 5000
//     requests          reads in slices end when the database is replaced; everything else continues to wait
//
// Raft replaces the log first. The shell then opens the received file, restores the state from it, and calls `adopt`.
// With millions of keys, restoring takes seconds, so it happens on another thread. Meanwhile the member continues as a
// follower, and serves serializable reads from its old data. It applies no entries and writes no pages.
//
// IN ETCD    server/etcdserver/server.go: applySnapshot.
// READ NEXT  MemberChanges.swift

import Auth
package import Backend
import Bytes
import Identifiers
import MVCC
import Membership
import Raft
package import RaftMessages
package import StateMachine
import Trace

/// The state that a leader's database contains.
package final class RestoredState {
    /// After `adopt`, this is the member's old state. Freeing it can take long, so the shell decides where.
    fileprivate var state: StateMachine
    let index: LogIndex

    fileprivate init(_ state: consuming StateMachine, at index: LogIndex) {
        self.state = consume state
        self.index = index
    }
}

/// Restores states for one member, on any thread.
package struct StateRestorer: Sendable {
    fileprivate let id: MemberID
    fileprivate let cluster: ClusterID
    fileprivate let options: Member.Options

    /// Restores the state from the database that came with this snapshot. Throws if it cannot be used.
    package func restore(_ backend: consuming Backend, _ snapshot: Snapshot) throws(StopReason) -> RestoredState {
        let members: Membership
        do { members = try Membership(clusterID: cluster, ownID: id, snapshot: snapshot.data.view) } catch {
            throw StopReason("\(error)")
        }
        var state = try StateMachine(
            restoring: backend, membership: members, leases: options.leases, maxLearners: options.maxLearners,
            seed: options.raft.seed, trace: .off)
        state.auth.hashPassword = options.hashPassword
        try state.repairMembers()
        return RestoredState(state, at: snapshot.metadata.index)
    }
}

extension Member {
    /// For the effect `.restore`.
    package var restorer: StateRestorer { StateRestorer(id: id, cluster: cluster, options: options) }

    /// Whether the log continues after this snapshot. If not, the leader has sent a newer one in the meantime.
    package func needs(_ snapshot: Snapshot) -> Bool { snapshot.metadata.index >= raft.log.base.index }
}

extension RestoredState {
    func replaceState(in shared: inout SharedState) {
        shared.state.report(to: .off)
        swap(&shared.state, &state)
        shared.state.report(to: shared.trace)
        shared.applied = index
        shared.trace.emit(
            StoreRestored(
                revision: shared.state.store.revision, compacted: shared.state.store.compacted,
                keys: shared.state.store.keyCount,
                revisions: shared.state.store.keyCount + shared.state.store.olderChangeCount))
        shared.state.auth.tokens = state.auth.tokens
        // Some entries were skipped. One of them may have changed a password, which invalidates the user's tokens.
        if shared.state.auth.revision != state.auth.revision { shared.state.auth.tokens.removeAll() }
    }
}
