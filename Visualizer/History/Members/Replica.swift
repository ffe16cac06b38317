// Replica.swift: reconstructs one member's Raft state from its trace events.
//
// To draw a member at some point in a run, we replay its events up to that point. Each event carries the new values, so
// replaying mostly copies them. No Raft logic runs here, which means that a diagram only shows what was recorded.
//
//     raft-started            everything that the member recovered from disk
//     role-changed, ...       role, term, vote, leader, commit
//     entries-appended, ...   the log
//     configuration-changed   the cluster's membership
//
// A restart can move `configuration` backward, because the state machine loads it from a snapshot and then reapplies
// the later membership changes. `newestConfiguration` never moves backward, as the TLA+ spec expects (TLAExport.swift).
//
// A trace can have gaps or be corrupt, so we can't assume that its indexes are consistent. That's why the index
// arithmetic wraps instead of trapping.
//
// RULES    History-H2: no sequence of events can make this code trap.
// READ NEXT  InjectedFaults.swift

package import Identifiers
package import Trace

/// The state of a member's process.
package enum Activity: String, Hashable, Sendable {
    case running, paused, down
}

/// The Raft state of one member, as its events describe it.
package struct Replica: Hashable, Sendable {
    package let member: MemberID
    package private(set) var activity = Activity.running
    /// Whether it stopped because it was removed from the cluster.
    package private(set) var isRemoved = false
    package private(set) var role = TraceRole.follower
    package private(set) var term = Term.zero
    /// The candidate that received this member's vote in the current term.
    package private(set) var vote = MemberID.none
    /// The leader, as far as this member knows.
    package private(set) var leader = MemberID.none
    /// Whether its election timeout has passed since the last message from a leader.
    package private(set) var hasTimedOut = false
    /// The highest index that this member knows to be committed.
    package private(set) var commit = LogIndex.zero
    /// The last index that the state machine has applied.
    package private(set) var applied = LogIndex.zero
    /// The last index that has been fsynced to the write-ahead log (WAL).
    package private(set) var durable = LogIndex.zero
    /// The index of the first entry in the log. If the log is empty, the index that the next entry will have.
    package private(set) var first = LogIndex(rawValue: 1)
    /// Whether the real log also starts at `first`. If not, it may have earlier entries that the trace doesn't show.
    package private(set) var isLogStartKnown = false
    /// The term of the entry before `first`.
    package private(set) var baseTerm = Term.zero
    /// The entries from `first` to the end of the log.
    package private(set) var entries: [TraceEntry] = []
    /// The current members, as applied by this member's state machine.
    package private(set) var configuration = TraceConfiguration()
    /// The configuration after the highest membership change that this member has ever applied.
    package private(set) var newestConfiguration = TraceConfiguration()
    /// The index of that change.
    package private(set) var newestChange = LogIndex.zero
    /// While this member leads: how far it has replicated the log to each follower.
    package private(set) var progress: [MemberID: ProgressChanged] = [:]
    /// The injected network latency for this member's messages, in milliseconds.
    package private(set) var delay = 0

    package init(_ member: MemberID) { self.member = member }

    /// The index of the last entry.
    package var last: LogIndex { LogIndex(rawValue: first.rawValue &- 1 &+ UInt64(entries.count)) }

    /// The term of an entry in the log, or of the one just before it. Nil for any other index.
    package func term(at index: LogIndex) -> Term? {
        let position = index.rawValue &- first.rawValue
        if position < UInt64(entries.count) { return entries[Int(position)].term }

        // For the entry just before `first`, the subtraction wraps around to the maximum.
        return position == UInt64.max ? baseTerm : nil
    }

    /// The index of a term's first entry, or nil if that entry isn't in the log.
    package func first(of term: Term) -> LogIndex? {
        guard baseTerm < term, let position = entries.firstIndex(where: { $0.term == term }) else { return nil }
        return LogIndex(rawValue: first.rawValue &+ UInt64(position))
    }

    /// Applies the member's next event.
    package mutating func apply(_ event: Event) {
        switch event {
        case .raftStarted(let started): start(started)
        case .roleChanged(let changed): changeRole(changed)
        case .timeoutFired: hasTimedOut = true
        case .raftMessageReceived(let received) where hasTimedOut:
            let isFromLeader = [.app, .heartbeat, .snap].contains(received.message.type)
            if isFromLeader { hasTimedOut = false }
        case .leaderKnown(let known): leader = known.leader
        case .voteDecided(let decision) where !decision.pre: vote = decision.vote
        case .entriesAppended(let appended): append(appended)
        case .entriesTruncated(let truncated): truncate(from: truncated.first)
        case .commitAdvanced(let advanced): commit = advanced.commit
        case .entriesApplied(let batch): applied = max(applied, batch.applied)
        case .writeDurable(let write): durable = write.index
        case .progressChanged(let changed): progress[changed.peer] = changed
        case .configurationChanged(let changed): adopt(changed.configuration, at: changed.index)
        case .snapshotRestored(let snapshot): restore(snapshot)
        case .logCompacted(let compacted): compact(compacted)
        case .memberStopped(let stopped):
            activity = .down
            isRemoved = stopped.isRemoval
        case .faultInjected(let report): applyFault(report)
        default: break
        }
    }

    /// Moves the end of the log up to the commit index, for a trace that lacks the events that appended those entries.
    mutating func skipMissingEntries() {
        if commit > last { truncate(from: commit.after) }
    }

    private mutating func applyFault(_ report: FaultInjected) {
        switch report.fault {
        case let fault where fault.isCrash: activity = .down
        case .pause: activity = .paused
        case .resume: activity = .running
        case .messagesDisturbed, .messagesNormal: delay = report.delay
        default: break
        }
    }

    /// Resets the state to what a starting member recovered from its disk.
    private mutating func start(_ started: RaftStarted) {
        activity = .running
        isLogStartKnown = true
        hasTimedOut = false
        delay = 0
        role = .follower
        leader = .none
        progress = [:]

        term = started.term
        vote = started.vote
        commit = started.commit
        applied = started.applied
        first = started.first
        baseTerm = started.baseTerm
        entries = started.entries
        durable = last
        configuration = started.configuration

        if started.applied >= newestChange, !started.configuration.voters.isEmpty {
            newestConfiguration = started.configuration
            newestChange = started.applied
        }
    }

    private mutating func changeRole(_ changed: RoleChanged) {
        role = changed.role
        term = changed.term
        vote = changed.vote
        leader = changed.leader
        commit = changed.commit
        if changed.role != .leader { progress = [:] }

        // If the member's log is longer than our copy, it grew during a gap in the trace. Skip ahead to its end.
        if changed.last > last { truncate(from: changed.last.after) }
    }

    private mutating func append(_ appended: EntriesAppended) {
        truncate(from: appended.first)
        if appended.first != last.after { first = appended.first }
        entries += appended.entries
    }

    /// Makes the log end just before `index`. If that's outside the entries we have, we start over with none.
    private mutating func truncate(from index: LogIndex) {
        // Skipping ahead means that the real log has entries that we never saw.
        if index > last.after {
            isLogStartKnown = false
            baseTerm = .zero
        }

        let keptCount = index.rawValue &- first.rawValue
        if index < first || keptCount > UInt64(entries.count) {
            entries = []
            first = index
        } else {
            entries.removeSubrange(Int(keptCount)...)
        }
        durable = min(durable, last)
    }

    /// Replaces the whole log with a snapshot from the leader.
    private mutating func restore(_ snapshot: SnapshotRestored) {
        isLogStartKnown = true
        first = snapshot.index.after
        baseTerm = snapshot.term
        entries = []
        commit = snapshot.index
        adopt(snapshot.configuration, at: snapshot.index)
    }

    /// Drops the entries before the log's new first index.
    private mutating func compact(_ compacted: LogCompacted) {
        // Nothing changes for us if the real log still starts before the first entry that we know about.
        if !isLogStartKnown, !entries.isEmpty, compacted.first < first { return }

        isLogStartKnown = true
        let droppedCount = compacted.first.rawValue &- first.rawValue
        if compacted.first >= first, droppedCount <= UInt64(entries.count) {
            entries.removeFirst(Int(droppedCount))
        } else {
            entries = []
        }
        first = compacted.first
        baseTerm = compacted.baseTerm
    }

    private mutating func adopt(_ newConfiguration: TraceConfiguration, at index: LogIndex) {
        configuration = newConfiguration
        applied = max(applied, index)
        if index >= newestChange {
            newestConfiguration = newConfiguration
            newestChange = index
        }
    }
}

extension Collection where Element == Replica {
    /// The leader with the highest term, among the members that aren't down. There can be several to choose from,
    /// because a stale leader keeps its role until it learns of a later term.
    package var leader: Replica? {
        let leaders = filter { $0.role == .leader && $0.activity != .down }
        return leaders.max { ($0.term, $0.member) < ($1.term, $1.member) }
    }

    /// The cluster's membership according to the leader, unless another member has applied a later change.
    package var configuration: TraceConfiguration {
        guard let newest = self.max(by: { ($0.newestChange, $0.member) < ($1.newestChange, $1.member) }) else {
            return TraceConfiguration()
        }
        if let leader, leader.newestChange == newest.newestChange { return leader.configuration }
        return newest.newestConfiguration
    }
}

extension LogIndex {
    /// The next index. It saturates at the maximum, so that a corrupt trace can't cause an overflow.
    package var after: LogIndex { LogIndex(rawValue: max(rawValue, rawValue &+ 1)) }
}
