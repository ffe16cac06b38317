// MemberSnapshots.swift: the member's own snapshots, and those for a follower that needs deleted entries.
//
// OUR OWN SNAPSHOT is small. It contains the members, the cluster version and its index S, but no keys, because these
// are in the database file. Once it is saved, the log entries before it can be deleted. The order of the steps matters
// if the member crashes between two of them:
//
//     1 sync the page batch with everything up to S       3 write the record of S to the log
//     2 write S.snap                                      4 delete the log before S
//
// A start uses the newest record whose snapshot file exists, and reads only the log after it. If step 3 came before
// step 1, a crash could leave a database that lacks some entries before S, and the member could not start.
//
// A large log loses entries from memory even before the next snapshot (`compactLog`). They stay on the disk.
//
// A FOLLOWER THAT LAGS FAR needs entries that are deleted. It gets the whole database file, together with a snapshot of
// the same index. Both must match exactly, so if a later batch is durable by then, the snapshot waits for another
// batch. The leader then keeps the entries after that index until the follower has caught up (`catchUpLimit`).
//
// IN ETCD    server/etcdserver/server.go: snapshot, and snapshot_merge.go.
// READ NEXT  ReplacedDatabase.swift

import Backend
import BoltFile
import Identifiers
import Raft
import RaftMessages
import StateMachine
import Trace
import Work

/// The snapshots that this member saves, and which log entries they allow it to remove from memory.
struct MemberSnapshots {
    /// The index of the newest snapshot, saved or in progress.
    private var last: LogIndex
    /// The size of the entries that were applied after it.
    private var bytesSinceLast = 0
    /// The index of the newest one that is on disk.
    private(set) var stored: LogIndex
    /// Whether saving one is in progress.
    private var isInProgress = false
    /// The last result of `catchUpLimit`.
    private var limit: LogIndex?
    /// Entries up to this index can be removed from memory, unless a follower needs them to catch up.
    private var mayCompact = LogIndex.zero
    /// The last entry that the database file contained when the size of the log was examined.
    private var examined = LogIndex.zero

    init(last: LogIndex) {
        self.last = last
        stored = last
    }

    // MARK: Our own

    mutating func noteApplied(bytes: Int) { bytesSinceLast += bytes }

    /// Whether to save a snapshot now: the log has grown enough since the last one, or the cluster version needs one.
    ///
    /// A start reads all entries after the newest snapshot into memory. If only their number counted, a member with
    /// large values would need far more memory to start than to run.
    mutating func beginIfDue(_ shared: borrowing SharedState) -> Bool {
        guard !isInProgress, shared.applied > last else { return false }
        let hasManyEntries = shared.applied - last > shared.options.snapshotCount
        let hasManyBytes = bytesSinceLast > shared.options.snapshotBytes
        guard hasManyEntries || hasManyBytes || last < shared.versions.neededSnapshot else { return false }
        isInProgress = true
        last = shared.applied
        bytesSinceLast = 0
        return true
    }

    /// The snapshot is durable, so older log entries can be deleted.
    mutating func noteStored(_ index: LogIndex, _ term: Term, _ shared: inout SharedState, into output: inout Output) {
        shared.trace.emit(SnapshotStored(index: index, term: term, sizeBytes: 0))
        isInProgress = false
        last = max(last, index)
        stored = max(stored, index)
        if shared.versions.noteSnapshot(at: index) { output.effects.append(.membership) }
        let kept = UInt64(shared.options.keptEntries)
        mayCompact = max(mayCompact, LogIndex(rawValue: index.rawValue > kept ? index.rawValue - kept : 1))
        output.effects.append(.releaseLog(upTo: index))
    }

    /// The last entry that memory need not keep. A follower that needs an outdated entry gets a snapshot instead.
    private func lastToCompact(_ shared: borrowing SharedState) -> LogIndex {
        min(max(min(mayCompact, limit ?? mayCompact), min(shared.versions.lastOutdated, stored)), shared.applied)
    }

    func mayCompactLog(_ shared: borrowing SharedState) -> Bool {
        lastToCompact(shared) > shared.raft.compacted
    }

    /// Removes the next entries from memory. Freeing ten of them is about one unit of work.
    ///
    /// With Kubernetes, the entries between two snapshots are most of a member's memory. They need not wait for the
    /// next one, because a start reads the log from the disk, and a follower's snapshot is made of the database file.
    /// After each page batch, a log of more than `keptBytes` therefore loses its oldest entries.
    mutating func compactLog(
        _ shared: borrowing SharedState, _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        if examined != shared.state.backend.durableApplied.index {
            examined = shared.state.backend.durableApplied.index
            mayCompact = max(mayCompact, consensus.lastEntry(beyond: shared.options.keptBytes, upTo: examined))
        }
        if mayCompact > shared.raft.compacted { limit = catchUpLimit(shared, consensus, into: &output) }
        guard mayCompactLog(shared) else { return }
        let sliceEnd = shared.raft.compacted + 10 * shared.options.work.slice
        consensus.step(.compact(through: min(lastToCompact(shared), sliceEnd)), into: &output)
    }

    // MARK: For followers

    /// How far the leader can compact its log without making a follower start over with a snapshot. Nil for no limit.
    ///
    /// Writes continue while a snapshot is transferred and restored, and the follower needs all of them afterwards. If
    /// we dropped them when the transfer ended, it could receive one snapshot after another and never catch up.
    private func catchUpLimit(
        _ shared: borrowing SharedState, _ consensus: borrowing ConsensusHalf, into output: inout Output
    ) -> LogIndex? {
        var limit: LogIndex?
        for (member, index) in consensus.followersCatchingUp {
            // A follower that's too slow mustn't exhaust our memory. If it needs the entire log and that has outgrown
            // the bound, we give up on it.
            if index == shared.raft.compacted, consensus.logMemoryBytes > shared.options.catchUpBytes {
                output.warn(
                    "member \(member) fell more than \(shared.options.catchUpBytes >> 20) MiB behind while catching up "
                        + "and will need a new snapshot. Reduce the write load, give it a faster link, or raise "
                        + "--snapshot-catchup-entries")
            } else {
                limit = min(index, limit ?? index)
            }
        }
        return limit
    }

    /// Sends a follower the database file, together with the snapshot of the same index. Returns false if the file is
    /// newer by now.
    func offer(
        _ request: Message, _ event: EventSequence, _ members: Snapshot?, _ shared: inout SharedState,
        into output: inout Output
    ) -> Bool {
        guard let members, members.metadata.index == shared.state.backend.durableApplied.index else { return false }
        var message = request
        message.snapshot = members
        let version = shared.pins.pin(&shared.state.backend)
        output.effects.append(.sendSnapshot(Output.Offer(message: message, version: version, event: event)))
        return true
    }

    /// Remembers that a leader's snapshot has replaced this member's data.
    mutating func noteReplacement(at index: LogIndex) {
        last = index
        stored = index
        bytesSinceLast = 0
    }
}
