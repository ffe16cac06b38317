// SnapshotTransfer.swift: a follower needs entries that the leader has deleted.
//
// A log that only grows fills every disk, so when the state machine has saved a snapshot of itself, the entries before
// it are deleted (`compact`). A follower that is new, or was disconnected for a long time, may still need these
// entries. It receives a snapshot of the state machine instead, and then the entries after it (paper, section 7):
//
//     leader's log              [base 500 | 501 ... 812]        the follower needs 17
//     leader -> follower        snapshot of the state at 810 (applied), with the members at 810
//     follower                  [base 810 |]                    "acknowledged up to 810"
//     leader -> follower        811, 812
//
// THE DATA of a snapshot can have gigabytes, and never passes through this module. `.sendSnapshot` names the index, the
// term and the members. The caller adds the data, sends it, and reports the result. A leader sends snapshots only to
// followers that have replied recently, because sending one to a stopped member wastes gigabytes.
//
// A FOLLOWER REPLACES ITS LOG by the snapshot, unless it does not need to. It ignores a snapshot that ends at or before
// its commit index, or that does not list it as a member. And if its log contains the last entry of the snapshot, it is
// equal to the leader's log up to there (log matching), and the follower only advances its commit index.
//
// First the snapshot becomes durable; then the follower acknowledges it, and its state machine restores it. Until that
// is done, the follower applies no entries and does not campaign.
//
// IN ETCD    raft.go in the library raft: maybeSendSnapshot, handleSnapshot.
// READ NEXT  Reads.swift

import Identifiers
import RaftMessages
import Trace

extension Raft {
    /// A received snapshot, from its arrival until the state machine has restored it.
    struct Restoring: Sendable {
        let snapshot: Snapshot
        /// The write that makes the snapshot durable.
        let ticket: Ticket

        /// The last entry that the snapshot contains.
        var index: LogIndex { snapshot.metadata.index }
    }

    /// Deletes the entries up to an index. The state machine must have saved their results.
    mutating func compact(through index: LogIndex) {
        log.compact(through: index)
        trace.emit(LogCompacted(first: log.first, baseTerm: log.base.term))
    }

    // MARK: - The leader

    /// Asks the caller to send a follower a snapshot at the applied index. Returns false if none can be sent now.
    mutating func sendSnapshot(to follower: Int, into output: inout Output) -> Bool {
        guard tracker.progress[follower].isActive, restoring == nil else { return false }
        guard let appliedTerm = log.term(at: log.applied), log.applied > .zero else { return false }
        let metadata = SnapshotMetadata(confState: configuration.confState, index: log.applied, term: appliedTerm)
        let message = Message(
            type: .snap, to: tracker.progress[follower].member, from: id, term: term,
            snapshot: Snapshot(metadata: metadata))
        tracker.progress[follower].becomeSnapshot(at: log.applied)
        trace.emit(progressChanged(follower))
        output.effects.append(.sendSnapshot(message, event: trace.emit(messageSent(message))))
        return true
    }

    /// Returns to probing a follower, after the caller has sent it a snapshot or has failed to.
    mutating func snapshotReported(to member: MemberID, delivered: Bool) {
        guard role == .leader, let follower = tracker.position(of: member) else { return }
        guard case .snapshot = tracker.progress[follower].mode else { return }
        // After a failure, probe where the logs are known to agree, as if no snapshot had been sent.
        if !delivered {
            tracker.progress[follower].mode = .probe
            tracker.progress[follower].isCatchingUp = false
        }
        tracker.progress[follower].becomeProbe()
        // Wait for the follower's acknowledgement, or after a failure for its next heartbeat response.
        tracker.progress[follower].isWaiting = true
        trace.emit(progressChanged(follower))
    }

    // MARK: - The follower

    mutating func receiveSnapshot(_ message: Message, into output: inout Output) {
        let isRestored = restore(message.snapshot ?? Snapshot(), of: message, into: &output)
        let acknowledged = isRestored ? log.last.index : log.committed
        send(.appResp, to: message.from, into: &output) { $0.index = acknowledged }
    }

    /// Replaces the log and the configuration by a snapshot. Returns false if the snapshot is not needed, or invalid.
    private mutating func restore(_ snapshot: Snapshot, of message: Message, into output: inout Output) -> Bool {
        let metadata = snapshot.metadata
        if has(.installsOldSnapshots) { forgetLog(containing: metadata) }
        guard metadata.index > log.committed else { return false }
        let members = Configuration(metadata.confState)
        guard metadata.term <= message.term, metadata.index.rawValue < 1 << 62, !members.voters.incoming.isEmpty else {
            reportBad(message, "its term, index or members are impossible", into: &output)
            return false
        }
        // A snapshot without this member was meant for another one.
        guard members.contains(id) else { return false }
        let position = Position(index: metadata.index, term: metadata.term)
        if log.contains(position) {
            commit(through: metadata.index)
            return false
        }
        do {
            tracker = try ProgressTracker(
                metadata.confState, next: metadata.index.next, noInflights: options.noInflights)
        } catch {
            reportBad(message, "its members are invalid: \(error)", into: &output)
            return false
        }
        writes.truncate(from: log.committed.next)
        log.restore(position)
        applyingBytes = 0
        unwritten = []
        restoring = Restoring(snapshot: snapshot, ticket: writes.issued.next)
        trace.emit(
            SnapshotRestored(
                index: position.index, term: position.term, configuration: TraceConfiguration(configuration)))
        return true
    }
}
