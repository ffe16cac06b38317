// SnapshotTransfer.swift: catching up a follower that needs entries the leader has compacted.
//
// The Raft log can't grow forever, so once the state machine has saved its state, the entries that led up to it can be
// discarded (`compact`). But a new follower, or one that was offline for a long time, may still need them. The leader
// sends it a snapshot of the state machine instead, followed by the remaining entries (paper, section 7):
//
//     leader's log              [base 500 | 501 ... 812]        the follower needs 17
//     leader -> follower        snapshot of the state at 810 (applied), with the members at 810
//     follower                  [base 810 |]                    "acknowledged up to 810"
//     leader -> follower        811, 812
//
// A snapshot can run to gigabytes, so its data never passes through this module. We only give the caller its index,
// term and membership, in `.sendSnapshot`. The caller attaches the data, sends it and reports whether it arrived.
//
// IN ETCD    raft.go in the raft library: maybeSendSnapshot, handleSnapshot.
// READ NEXT  Reads.swift

import Identifiers
import RaftMessages
import Trace

extension Raft {
    /// A snapshot that has arrived from the leader, but that the state machine hasn't finished restoring.
    struct Restoring: Sendable {
        let snapshot: Snapshot
        /// The sequence number of the disk write that makes the snapshot durable.
        let ticket: Ticket

        /// The last entry the snapshot covers.
        var index: LogIndex { snapshot.metadata.index }
    }

    /// Discards the log entries through `index`. The state machine must already have saved their results.
    mutating func compact(through index: LogIndex) {
        log.compact(through: index)
        trace.emit(LogCompacted(first: log.first, baseTerm: log.base.term))
    }

    // MARK: - The leader

    /// Asks the caller to send a follower a snapshot at the applied index. Returns false if none can be sent now.
    mutating func sendSnapshot(to follower: MemberID, into output: inout Output) -> Bool {
        // Only send to a follower that has replied recently, so we don't waste gigabytes on one that's down.
        guard tracker[follower].isActive, restoring == nil else { return false }
        guard let appliedTerm = log.term(at: log.applied), log.applied > .zero else { return false }

        // The snapshot is a copy of the state machine, so it ends at the applied index. It has to include the
        // membership, because the follower will never see the entries that changed it.
        let metadata = SnapshotMetadata(confState: configuration.confState, index: log.applied, term: appliedTerm)
        let message = Message(type: .snap, to: follower, from: id, term: term, snapshot: Snapshot(metadata: metadata))

        // Pause appends during the transfer. The follower would reject them until it has the snapshot.
        tracker[follower].becomeSnapshot(at: log.applied)
        trace.emit(progressChanged(follower))
        output.effects.append(.sendSnapshot(message, event: trace.emit(messageSent(message))))
        return true
    }

    /// Handles the caller's report that a snapshot transfer succeeded or failed, and goes back to probing the follower.
    mutating func snapshotReported(to follower: MemberID, delivered: Bool) {
        guard role == .leader, tracker.contains(follower) else { return }
        guard case .snapshot = tracker[follower].mode else { return }

        // Coming from snapshot mode, `becomeProbe` continues right after the snapshot. If the transfer failed, leave
        // that mode first so it continues from `match`, as if we'd never sent one. We also stop holding back log
        // compaction for this follower.
        if !delivered {
            tracker[follower].mode = .probe
            tracker[follower].isCatchingUp = false
        }
        tracker[follower].becomeProbe()

        // Stay paused until the follower acknowledges the snapshot or answers a heartbeat. After a failure, that keeps
        // the leader from retrying immediately.
        tracker[follower].isWaiting = true
        trace.emit(progressChanged(follower))
    }

    // MARK: - The follower

    /// Installs the leader's snapshot if this follower needs it, and tells the leader where to continue.
    mutating func receiveSnapshot(_ message: Message, into output: inout Output) {
        let snapshot = message.snapshot ?? Snapshot()
        let isNeeded = needs(snapshot.metadata, of: message, into: &output)
        let isRestored = isNeeded && restore(snapshot, of: message, into: &output)

        // If the follower kept its log, it acknowledges only its committed entries, which are sure to match the
        // leader's. Either way, `send` defers the reply until what it acknowledges is durable (Durability.swift).
        let acknowledged = isRestored ? log.last.index : log.committed
        send(.appResp, to: message.from, into: &output) { $0.index = acknowledged }
    }

    /// Returns whether this follower has to replace its log with a snapshot. If its log already has the snapshot's
    /// entries, it commits them instead.
    private mutating func needs(_ metadata: SnapshotMetadata, of message: Message, into output: inout Output) -> Bool {
        if has(.installsOldSnapshots) { forgetLog(containing: metadata) }

        // Ignore a snapshot that doesn't go past the follower's commit index, such as a delayed or duplicated one.
        // Installing it could roll back committed entries.
        guard metadata.index > log.committed else { return false }
        let members = Configuration(metadata.confState)
        guard metadata.term <= message.term, metadata.index.rawValue < 1 << 62, !members.voters.incoming.isEmpty else {
            reportBad(message, "its term, index or members are impossible", into: &output)
            return false
        }

        // Ignore a snapshot whose membership doesn't include this follower. It may predate the follower being added.
        guard members.contains(id) else { return false }

        // If the follower has the snapshot's last entry, it has all the earlier ones too (the Log Matching Property),
        // and only needs to commit them. Replacing the log could lose later entries that it has already acknowledged.
        let position = Position(index: metadata.index, term: metadata.term)
        if log.contains(position) {
            commit(through: metadata.index)
            return false
        }
        return true
    }

    /// Replaces a follower's log, which is too short or has diverged, with the leader's snapshot (paper, section 7).
    /// Returns false if the snapshot's membership is invalid.
    private mutating func restore(_ snapshot: Snapshot, of message: Message, into output: inout Output) -> Bool {
        let metadata = snapshot.metadata
        let position = Position(index: metadata.index, term: metadata.term)

        // The follower will never see the entries that changed the membership, so it takes that from the snapshot too.
        // This goes first, since it's the only step that can fail.
        do {
            tracker = try ProgressTracker(
                metadata.confState, next: metadata.index.next, emptyInflights: options.emptyInflights)
        } catch {
            reportBad(message, "its members are invalid: \(error)", into: &output)
            return false
        }

        // Discard the whole log. Disk writes of uncommitted entries may still be in progress, so tell `writes`, or
        // their completion could make the snapshot or the entries after it look durable.
        writes.truncate(from: log.committed.next)
        log.restore(position)
        applyingBytes = 0
        unwritten = []

        // The next disk write will persist the snapshot, and only after that does the state machine restore it
        // (`becameDurable`). Until it has finished, the follower doesn't apply entries or campaign.
        restoring = Restoring(snapshot: snapshot, ticket: writes.issued.next)
        trace.emit(
            SnapshotRestored(
                index: position.index, term: position.term, configuration: TraceConfiguration(configuration)))
        return true
    }
}
