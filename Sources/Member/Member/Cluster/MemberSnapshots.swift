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
// A FOLLOWER THAT LAGS FAR needs entries that are deleted. It gets the whole database file, together with a snapshot of
// the same index. Both must match exactly, so if a later batch is durable by then, the snapshot waits for another
// batch.
//
// IN ETCD    server/etcdserver/server.go: snapshot, and snapshot_merge.go.
// READ NEXT  ReplacedDatabase.swift

import Backend
import Bytes
import Identifiers
import MVCC
import Membership
import Raft
import RaftMessages
import StateMachine
import Trace
import Work

/// The snapshots that this member saves, and which log entries they allow it to remove from memory.
struct MemberSnapshots {
    /// The index of the newest snapshot, saved or in progress.
    fileprivate var last: LogIndex
    /// The index of the newest one that is on disk.
    fileprivate(set) var stored: LogIndex
    /// Whether saving one is in progress.
    fileprivate var isInProgress = false
    /// The number of snapshots being sent to followers. Meanwhile no entries are removed from memory, because the
    /// followers will need those after their snapshots.
    fileprivate(set) var offersInFlight = 0
    /// Entries up to this index can be removed from memory once no snapshot is being sent.
    fileprivate var mayCompact = LogIndex.zero

    init(last: LogIndex) {
        self.last = last
        stored = last
    }
}

extension ServingHalf {
    /// The snapshot of this member at the applied index.
    func memberSnapshot(_ consensus: ConsensusHalf) -> Snapshot {
        Snapshot(data: state.membership.snapshotData, metadata: consensus.metadata(at: applied))
    }

    // MARK: Our own

    /// Begins to save a snapshot if enough entries were applied since the last one, or the cluster version needs one.
    mutating func saveIfDue() {
        guard !snapshots.isInProgress, applied > snapshots.last,
            applied - snapshots.last > options.snapshotCount || snapshots.last < versions.neededSnapshot
        else { return }
        snapshots.isInProgress = true
        snapshots.last = applied
        waitForPages(to: .save)
    }

    /// Passes a snapshot to the shell. Everything up to its index is in the database file.
    mutating func save(_ snapshot: Snapshot?, into output: inout Output) {
        guard let snapshot else { return }
        output.snapshots.append(snapshot)
        output.effects.append(.saveSnapshot(output.snapshots.count - 1))
    }

    /// The snapshot is durable, so older log entries can be deleted.
    mutating func snapshotStored(_ index: LogIndex, _ term: Term, into output: inout Output) {
        trace.emit(SnapshotStored(index: index, term: term, sizeBytes: 0))
        snapshots.isInProgress = false
        snapshots.last = max(snapshots.last, index)
        snapshots.stored = max(snapshots.stored, index)
        if versions.noteSnapshot(at: index) { output.effects.append(.membership) }
        let kept = UInt64(options.keptEntries)
        snapshots.mayCompact = LogIndex(rawValue: index.rawValue > kept ? index.rawValue - kept : 1)
        output.effects.append(.releaseLog(upTo: index))
    }

    /// The last entry that memory need not keep. A follower that needs an outdated entry gets a snapshot instead.
    private var lastToCompact: LogIndex {
        min(max(snapshots.mayCompact, min(versions.lastOutdated, snapshots.stored)), applied)
    }

    var mayCompactLog: Bool { snapshots.offersInFlight == 0 && lastToCompact > raft.compacted }

    /// Removes the next entries from memory. Freeing ten of them is about one unit of work.
    mutating func compactLog(_ consensus: inout ConsensusHalf, into output: inout Output) {
        guard mayCompactLog else { return }
        let sliceEnd = raft.compacted + 10 * options.work.slice
        consensus.step(.compact(through: min(lastToCompact, sliceEnd)), into: &output)
    }

    // MARK: For followers

    /// Sends a follower the database file, together with the snapshot of the same index.
    mutating func offer(_ request: Message, _ event: EventSequence, _ members: Snapshot?, into output: inout Output) {
        guard let members, members.metadata.index == state.backend.durableApplied.index else {
            return waitForPages(to: .offer(request, event))
        }
        var message = request
        message.snapshot = members
        snapshots.offersInFlight += 1
        output.offers.append(.init(message: message, version: pinned(), event: event))
        output.effects.append(.sendSnapshot(output.offers.count - 1))
    }

    mutating func noteEndOfOffer() { snapshots.offersInFlight = max(0, snapshots.offersInFlight - 1) }

    /// Remembers that a leader's snapshot has replaced this member's data.
    mutating func noteReplacement(at index: LogIndex) { (snapshots.last, snapshots.stored) = (index, index) }
}
