// ReplacedDatabase.swift: replacing a follower's database with the leader's.
//
// A follower can fall so far behind that the leader has already compacted away the log entries it needs (Raft paper,
// section 7). The leader then sends its whole database, with a Raft snapshot at the same index (MemberSnapshots.swift):
//
//     Raft log          1 ... 900 (old)      -->   snapshot at 5000 | 5001 ...
//     database          up to entry 890      -->   the leader's, up to entry 5000
//     requests          long reads in progress are ended by the switch; everything else keeps waiting
//
// Raft replaces its log first. The shell then opens the received file, rebuilds the state machine from it, and calls
// `adopt` to switch over.
//
// With millions of keys, rebuilding takes seconds, so it runs on another thread. Meanwhile the member keeps acting as a
// follower and serves serializable reads from its old data, but it doesn't apply entries or write database pages.
//
// IN ETCD    server/etcdserver/server.go: applySnapshot.
// READ NEXT  MemberChanges.swift

package import Apply
import Auth
package import Backend
internal import BoltFile
import Bytes
import Identifiers
import MVCC
import Membership
import Raft
package import RaftMessages
import Trace

/// A state machine that has been rebuilt from the leader's database and is ready to be swapped in.
package final class RestoredState {
    /// After `adopt`, this holds the member's old state. Freeing that can be slow, so the shell decides where to do it.
    fileprivate var state: StateMachine
    /// The snapshot's log index, which becomes the member's applied index.
    let index: LogIndex

    fileprivate init(_ state: consuming StateMachine, at index: LogIndex) {
        self.state = consume state
        self.index = index
    }
}

/// A copy of the configuration needed to rebuild a member's state machine, so that it can be done on any thread.
package struct StateRestorer: Sendable {
    fileprivate let id: MemberID
    fileprivate let cluster: ClusterID
    fileprivate let options: Member.Options

    /// Rebuilds the state machine from a snapshot and the database that came with it. Throws if either is unusable.
    package func restore(_ backend: consuming Backend, _ snapshot: Snapshot) throws(StopReason) -> RestoredState {
        // The member list comes from the Raft snapshot. Keys, leases, users and alarms come from the database.
        var members: Membership
        do { members = try Membership(clusterID: cluster, ownID: id, snapshot: snapshot.data.view) } catch {
            throw StopReason("\(error)")
        }
        try reading(members.inheritVersion(from: backend, upTo: options.version))
        var state = try StateMachine(
            restoring: backend, membership: members, leases: options.leases, maxLearners: options.maxLearners,
            seeds: options.hashSeeds, trace: .off)
        state.auth.hashPassword = options.hashPassword

        // The database has a member list too, but older etcd releases can leave it out of date. The snapshot's wins.
        try state.repairMembers()
        return RestoredState(state, at: snapshot.metadata.index)
    }
}

extension Member {
    /// What the shell uses to rebuild the state machine when the member asks it to `.restore`.
    package var restorer: StateRestorer { StateRestorer(id: id, cluster: cluster, options: options) }

    /// Whether this snapshot's database should still be adopted. If the leader has sent a newer snapshot in the
    /// meantime, the Raft log no longer has the entries that follow this one.
    package func needs(_ snapshot: Snapshot) -> Bool { snapshot.metadata.index >= raft.log.base.index }
}

extension RestoredState {
    /// Swaps the restored state into the member and keeps the old state in its place.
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

        // The table of auth tokens lives only in memory, so carry it over to keep clients logged in. But one of the
        // entries we skipped may have changed a password, which invalidates that user's tokens. We don't have those
        // entries, so if the auth revision has changed we drop every token.
        shared.state.auth.tokens = state.auth.tokens
        if shared.state.auth.revision != state.auth.revision { shared.state.auth.tokens.removeAll() }
    }
}
