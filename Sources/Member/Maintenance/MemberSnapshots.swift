// MemberSnapshots.swift: saving snapshots, compacting the Raft log, and sending snapshots to followers.
//
// The Raft log can't grow forever, so from time to time a member saves a snapshot and discards the entries it covers
// (section 7 of the Raft paper). Our snapshots are small, because the keys are already in the database file. One holds
// just the membership, the cluster version and its log index, S. Saving it takes four steps, in an order that makes it
// safe to crash between any two:
//
//     1 fsync the page batch with everything up to S      3 append a snapshot record for S to the WAL
//     2 write S.snap                                      4 delete the WAL segments before S
//
// On startup, a member finds the newest record whose snapshot file exists and replays only the entries after it. If
// step 3 came before step 1, a crash could leave the database missing entries that would never be replayed, and the
// member couldn't start.
//
// The in-memory log is trimmed separately, by `compactLog`. If it gets large, old entries are dropped from memory
// without waiting for a snapshot, though they stay in the WAL.
//
// A follower that's far behind may need entries the leader has already dropped. The leader sends it the whole database
// file instead, with a snapshot at the same index (`offer`), and keeps the entries after that index until the follower
// has caught up (`catchUpLimit`).
//
// IN ETCD    server/etcdserver/server.go: snapshot, and snapshot_merge.go.
// READ NEXT  ReplacedDatabase.swift

import Apply
import Backend
import BoltFile
import Identifiers
import Raft
import RaftMessages
import Trace
import Work

/// Decides when this member saves a snapshot, and which Raft log entries it can drop from memory.
struct MemberSnapshots {
    /// The index of the newest snapshot, saved or in progress.
    private var last: LogIndex
    /// The total size of the entries applied since that snapshot.
    private var bytesSinceLast = 0
    /// The index of the newest snapshot on disk.
    private(set) var stored: LogIndex
    /// Whether a snapshot is being saved.
    private var isInProgress = false
    /// The last result of `catchUpLimit`.
    private var limit: LogIndex?
    /// Entries up to this index can be removed from memory, unless a follower needs them to catch up.
    private var compactable = LogIndex.zero
    /// The applied index of the database on disk when we last checked the log's size.
    private var examined = LogIndex.zero

    init(last: LogIndex) {
        self.last = last
        stored = last
    }

    // MARK: Local snapshots

    mutating func noteApplied(bytes: Int) { bytesSinceLast += bytes }

    /// Returns true if a snapshot is due, in which case the caller must save one and then call `noteStored`.
    mutating func beginIfDue(_ shared: borrowing SharedState) -> Bool {
        guard !isInProgress, shared.applied > last else { return false }

        // A snapshot is due when the log has grown by enough entries or enough bytes. Bytes matter because startup
        // loads every entry after the snapshot into memory, so a member with large values could otherwise need far more
        // memory to start than to run. A cluster version change can also call for one (MemberVersions.swift).
        let hasManyEntries = shared.applied - last > shared.options.snapshotCount
        let hasManyBytes = bytesSinceLast > shared.options.snapshotBytes
        guard hasManyEntries || hasManyBytes || last < shared.versions.neededSnapshot else { return false }
        isInProgress = true
        last = shared.applied
        bytesSinceLast = 0
        return true
    }

    /// Records that the snapshot at `index` is durable, and releases the log entries it covers.
    mutating func noteStored(_ index: LogIndex, _ term: Term, _ shared: inout SharedState, into output: inout Output) {
        shared.trace.emit(SnapshotStored(index: index, term: term, sizeBytes: 0))
        isInProgress = false
        last = max(last, index)
        stored = max(stored, index)
        if shared.versions.noteSnapshot(at: index) { output.effects.append(.membership) }

        // Recovery no longer needs the WAL up to the snapshot. In memory, though, we keep up to `keptEntries` entries
        // before it, so a follower that's only slightly behind can catch up without being sent the whole database.
        let kept = UInt64(shared.options.keptEntries)
        compactable = max(compactable, LogIndex(rawValue: index.rawValue > kept ? index.rawValue - kept : 1))
        output.effects.append(.releaseLog(upTo: index))
    }

    /// The index of the last entry that can be dropped from memory.
    private func lastToCompact(_ shared: borrowing SharedState) -> LogIndex {
        // Normally we go up to `compactable`, stopping short of entries a follower needs to catch up. The exception is
        // outdated entries, which would crash etcd at the cluster version or the next one (MemberVersions.swift). Those
        // go as soon as a stored snapshot covers them, even if a follower then needs a snapshot. Unapplied entries
        // always stay.
        min(max(min(compactable, limit ?? compactable), min(shared.versions.lastOutdated, stored)), shared.applied)
    }

    func mayCompactLog(_ shared: borrowing SharedState) -> Bool {
        lastToCompact(shared) > shared.raft.compacted
    }

    /// Drops a bounded number of old entries from the in-memory Raft log. Call it again while `mayCompactLog` is true.
    mutating func compactLog(
        _ shared: borrowing SharedState, _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        // This first step saves memory. With Kubernetes, the entries between two snapshots make up most of a member's
        // memory. Once they're in the database file they don't have to wait for a snapshot, because a restart reads the
        // WAL and a follower's snapshot is made from that file. So after each page batch we trim the log by size.
        if examined != shared.state.backend.durableApplied.index {
            examined = shared.state.backend.durableApplied.index
            compactable = max(compactable, lastOverSizeLimit(shared.options, consensus))
        }

        // On the leader, hold back the entries that followers still need to catch up.
        if compactable > shared.raft.compacted { limit = catchUpLimit(shared, consensus, into: &output) }
        guard mayCompactLog(shared) else { return }

        // Freeing a long log all at once would stall the event loop, so drop one slice per call. Ten entries cost about
        // one work unit.
        let sliceEnd = shared.raft.compacted + 10 * shared.options.work.slice
        consensus.step(.compact(through: min(lastToCompact(shared), sliceEnd)), into: &output)
    }

    /// The last entry that has to go for the in-memory log to fit its size limits.
    private func lastOverSizeLimit(_ options: Member.Options, _ consensus: borrowing ConsensusHalf) -> LogIndex {
        // We aim for `keptBytes`, but a leader stops at the first entry that a follower is missing. Discarding that one
        // would mean sending the follower a whole snapshot.
        let unneeded = min(examined, consensus.lastEntryOnAllFollowers)
        let soft = consensus.lastEntry(beyond: options.keptBytes, upTo: unneeded)

        // That follower may be dead, though, so beyond `catchUpBytes` its entries go too.
        let hard = consensus.lastEntry(beyond: options.catchUpBytes, upTo: examined)
        return max(soft, hard)
    }

    // MARK: Snapshots for followers

    /// How far the leader can compact its log without making a follower start over with a snapshot. Nil for no limit.
    private func catchUpLimit(
        _ shared: borrowing SharedState, _ consensus: borrowing ConsensusHalf, into output: inout Output
    ) -> LogIndex? {
        // Writes continue while a snapshot is transferred and restored, and the follower needs all of them afterwards.
        // If the leader dropped them when the transfer ended, the follower could receive one snapshot after another and
        // never catch up. If several followers are catching up, the one that's furthest behind sets the limit.
        var limit: LogIndex?
        for (member, index) in consensus.followersCatchingUp {
            // A slow follower mustn't exhaust the leader's memory, though. If it needs the entire log and the log has
            // outgrown `catchUpBytes`, the leader gives up on it.
            if index == shared.raft.compacted, consensus.logMemoryBytes > shared.options.catchUpBytes {
                output.warn(
                    "member \(member) fell more than \(shared.options.catchUpBytes >> 20) MiB behind while catching up "
                        + "and will need a new snapshot. Reduce the write load, give it a faster link, or raise "
                        + "--snapshot-catchup-bytes")
            } else {
                limit = min(index, limit ?? index)
            }
        }
        return limit
    }

    /// Sends a follower the database file along with `snapshot`, its Raft snapshot. Returns false if the two aren't at
    /// the same index, in which case the caller should retry after another batch.
    func offer(
        _ request: Message, _ event: EventSequence, _ snapshot: Snapshot?, _ shared: inout SharedState,
        into output: inout Output
    ) -> Bool {
        // The follower takes its membership and log position from the snapshot and its keys from the file, so both must
        // describe exactly the same point in the log. They normally do, because this runs as soon as the snapshot's
        // batch is durable. But if a shutdown forces a commit during log replay, the snapshot is captured while the
        // member is still behind its own file.
        guard let snapshot, snapshot.metadata.index == shared.state.backend.durableApplied.index else { return false }
        var message = request
        message.snapshot = snapshot

        // Pin this version of the file so that the leader's writes can't overwrite its pages during the transfer.
        let version = shared.pins.pin(&shared.state.backend)
        output.effects.append(.sendSnapshot(Output.Offer(message: message, version: version, event: event)))
        return true
    }

    /// Records that the leader's snapshot at `index` has replaced this member's data.
    mutating func noteReplacement(at index: LogIndex) {
        last = index
        stored = index
        bytesSinceLast = 0
    }
}
