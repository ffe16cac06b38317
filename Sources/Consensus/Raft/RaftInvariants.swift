// RaftInvariants.swift: Raft's invariants, and the code that checks them.
//
// A consensus bug can stay hidden long after the step that caused it. To catch it on the spot, we write down what must
// always be true and check it as we go. Each of the module's invariants is defined here once, under a name like Raft-L1
// that comments, `precondition` messages and simulation reports refer to. We check them at three levels:
//
//     one member, one state      Is this state possible?                       `check()`
//     one member, one step       Can this state follow from the last one?      `check(from:to:)`, `check(_: Output)`
//     all members, all steps     Do the members contradict each other?         `ClusterChecker`
//
// The cheapest checks run after every step, even in release builds. The rest are for tests and the simulation.
//
// The five guarantees in Figure 3 of the paper are election safety (Raft-E4), leader append-only (Raft-R1), log
// matching (Raft-R2), leader completeness (Raft-R4) and state machine safety (Raft-R5).
//
// COST       The checks after every step compare a few integers. A `ClusterChecker` looks at each new entry once.
// READ NEXT  RaftNode.swift, the API for other packages. In our server, Member/Member.swift connects Raft to clients
//            and storage.

import Bytes
package import Identifiers
import RaftMessages

extension Raft {
    /// The invariants. E stands for elections, L for the Raft log, R for replication, P for progress, D for durability,
    /// C for configurations, V for reads, and O for the options and state that a member starts with.
    package enum Rule: String, Hashable, Sendable {
        /// A member's term never decreases.
        case termNeverFalls = "Raft-E1"
        /// A member votes for at most one candidate per term.
        case oneVotePerTerm = "Raft-E2"
        /// A member names itself as leader exactly when it has that role, and a candidate votes for itself. Only a
        /// leader has pending reads or a leadership transfer. A member that's restoring a snapshot is a follower.
        case stateFitsRole = "Raft-E3"
        /// A term has at most one leader (election safety).
        case oneLeaderPerTerm = "Raft-E4"
        /// If the leader's disk hangs while the others keep committing, it steps down within an election timeout of
        /// starting to transfer leadership.
        case hangingLeaderStepsDown = "Raft-E5"

        /// The log's indexes (Log.swift) stay in order: base <= committed <= last, applied <= applying <= committed,
        /// and durable <= last. The log is never read out of bounds.
        case indexesAreInOrder = "Raft-L1"
        /// A log's indexes are consecutive, and its terms never decrease.
        case logIsConsecutive = "Raft-L2"
        /// Committed entries never change.
        case committedNeverChanges = "Raft-L3"
        /// The commit index and the applied index never decrease.
        case indexesNeverFall = "Raft-L4"

        /// A leader never deletes or overwrites entries in its own log (leader append-only).
        case leaderOnlyAppends = "Raft-R1"
        /// If two logs have an entry with the same index and term, they're identical up to that entry (log matching).
        case logsMatch = "Raft-R2"
        /// A leader only advances its commit index to an entry from its own term (paper, 5.4.2).
        case leaderCommitsOwnTerm = "Raft-R3"
        /// A leader has every entry that was committed in earlier terms (leader completeness).
        case leadersAreComplete = "Raft-R4"
        /// Two members never commit different entries at the same index (state machine safety).
        case stateMachinesAgree = "Raft-R5"

        /// match < next. In-flight appends lie between the two in ascending order, stay within the flow control limits,
        /// and only exist in replicate mode.
        case progressIsPossible = "Raft-P1"
        /// The leader's `match` for a follower in the same term never points past the end of that follower's log.
        case matchIsAcknowledged = "Raft-P2"

        /// A write only becomes durable after it was issued, and in the order of the tickets (write sequence numbers).
        case writesAreIssued = "Raft-D1"
        /// A member doesn't send a vote, a vote request or an acknowledgment until the term, vote and entries it
        /// depends on are durable.
        case noReplyBeforeDurable = "Raft-D2"
        /// The leader doesn't count its own copy of an entry until it's durable.
        case ownCopyIsDurable = "Raft-D3"
        /// A new term or vote is always written with an fsync, and a written hard state includes its term's vote.
        case voteIsWritten = "Raft-D4"

        /// A configuration has at least one voter, no member is both a voter and a learner, and `learnersNext` contains
        /// only outgoing voters. The leader tracks progress for every member and nobody else.
        case configurationIsValid = "Raft-C1"
        /// The leader only appends a membership change once it has applied all earlier ones, and its log has no
        /// unapplied change past `pendingChange`.
        case oneChangeAtATime = "Raft-C2"
        /// A candidate's configuration is at most one membership change behind its own log.
        case candidatesAreCurrent = "Raft-C3"
        /// Nobody campaigns with a configuration that has only some of the cluster's founders.
        case foundersComeTogether = "Raft-C4"

        /// The leader doesn't serve reads until it has committed an entry from its own term (thesis 6.4).
        case readsFollowFirstCommit = "Raft-V1"

        /// A member starts with an ID, valid options and a valid configuration.
        case startIsPossible = "Raft-O1"
    }

    /// A broken invariant, with the evidence.
    package struct Violation: Error, Hashable, Sendable, CustomStringConvertible {
        package var rule: Rule
        /// What the check saw, such as "the term went from 5 to 4".
        package var what: String

        init(_ rule: Rule, _ what: String) {
            self.rule = rule
            self.what = what
        }

        /// The rule's name, followed by what the check saw.
        package var description: String { "\(rule.rawValue) (\(rule)): \(what)" }
    }

    /// The few values we save after each step, to compare with the state after the next one.
    struct CheckedState: Sendable {
        var term = Term.zero
        var vote = MemberID.none
        var role = Role.follower
        var last = LogIndex.zero
        var committed = LogIndex.zero
        var applied = LogIndex.zero
    }

    var checkedState: CheckedState {
        CheckedState(
            term: term, vote: vote, role: role, last: log.last.index, committed: log.committed, applied: log.applied)
    }

    // MARK: - After every step, in release builds too

    /// Runs the cheap checks at the end of a step, and traps if one fails.
    mutating func checkStep() {
        if let violation = violation(since: checked) ?? stateViolation {
            // Crash before this step's messages can be sent. Raft tolerates a member that stops, but not one that
            // spreads bad state. If a test has enabled a flaw (a deliberate bug), keep the first violation for it to
            // report instead.
            guard !options.flaws.isEmpty else { preconditionFailure(violation.description) }
            self.violation = self.violation ?? violation
        }
        checked = checkedState
    }

    /// Compares the current state with the one before the last step, and returns the first violation, if any.
    private func violation(since was: CheckedState) -> Violation? {
        // In any role, a member can't take back a term, a vote, or an entry it has committed or applied.
        if term < was.term { return Violation(.termNeverFalls, "the term went from \(was.term) to \(term)") }
        if term == was.term, was.vote != .none, vote != was.vote {
            return Violation(.oneVotePerTerm, "in term \(term), \(id) voted for \(was.vote) and for \(vote)")
        }
        if log.committed < was.committed || log.applied < was.applied {
            return Violation(
                .indexesNeverFall,
                "committed: \(was.committed) to \(log.committed), applied: \(was.applied) to \(log.applied)"
            )
        }

        // The rest only holds for a member that was leader throughout the step. A follower may have to truncate its
        // log, and its commit index may land on an entry from any term.
        guard was.role == .leader, role == .leader, was.term == term else { return nil }
        if log.last.index < was.last {
            return Violation(.leaderOnlyAppends, "the leader's log ended at \(was.last), and now at \(log.last.index)")
        }
        if log.committed != was.committed, !hasCommittedOwnTerm {
            return Violation(
                .leaderCommitsOwnTerm, "the leader of term \(term) committed \(log.committed) of an earlier term")
        }
        return nil
    }

    /// A violation if the log's indexes are out of order (Raft-L1) or the state doesn't fit the role (Raft-E3).
    private var stateViolation: Violation? {
        if log.base.index > log.committed || log.committed > log.last.index || log.applying > log.committed
            || log.applied > log.applying || log.durable > log.last.index
        {
            return Violation(
                .indexesAreInOrder,
                "base \(log.base.index), applied \(log.applied), applying \(log.applying), committed \(log.committed), "
                    + "durable \(log.durable), last \(log.last.index)")
        }
        let hasNoLeaderState = leaderState.transferee == .none && leaderState.reads.isEmpty
        if (role == .leader) != (leader == id) || (role == .candidate && vote != id)
            || (role != .leader && !hasNoLeaderState) || (role != .follower && restoring != nil)
        {
            return Violation(
                .stateFitsRole,
                "\(id) is \(role) in term \(term), leader \(leader), vote \(vote), "
                    + "transfer to \(leaderState.transferee), reads \(!leaderState.reads.isEmpty), "
                    + "restoring \(restoring != nil)")
        }
        return nil
    }

    // MARK: - One member

    /// Checks every invariant that can be judged from a single state. This scans the whole log.
    package func check() throws(Violation) {
        if let violation = stateViolation { throw violation }
        try checkLog()
        do {
            if !configuration.voters.incoming.isEmpty { try tracker.validate() }
        } catch {
            throw Violation(.configurationIsValid, error.description)
        }
        if role == .preCandidate || role == .candidate { try checkCampaign() }
        guard role == .leader else { return }
        try checkChanges()
        for progress in tracker.progress { try check(progress) }

        // A commit index past the leader's durable index means the others are committing without it. That's normal for
        // a moment, but if its write has been stuck this long, it should have stepped down (HangingDisk.swift).
        if log.committed > log.durable, writes.age > diskTimeout + options.electionTicks {
            throw Violation(
                .hangingLeaderStepsDown,
                "\(id) leads, but its disk has not finished a write for \(writes.age) ticks. The others have committed "
                    + "\(log.committed), and needed \(leaderState.ticksUntilOthersCommitted) ticks")
        }
    }

    /// Checks that the log has no gaps and its terms never decrease (Raft-L2).
    private func checkLog() throws(Violation) {
        var before = log.base
        for entry in log.entries {
            if entry.index != before.index.next || entry.term < before.term {
                throw Violation(
                    .logIsConsecutive,
                    "entry \(entry.index) of term \(entry.term) follows \(before.index) of term \(before.term)")
            }
            before = Position(index: entry.index, term: entry.term)
        }
        if before != log.last {
            throw Violation(.logIsConsecutive, "the log ends at \(before.index), not at \(log.last.index)")
        }
    }

    /// Checks that a candidate counts votes with a configuration that's at most one change old (Raft-C3). An older one
    /// could elect it with a majority that doesn't overlap the current one.
    private func checkCampaign() throws(Violation) {
        let unapplied = log.changes(after: log.applied)
        guard unapplied.count > 1, options.validatesChanges else { return }
        throw Violation(
            .candidatesAreCurrent, "\(id) campaigns with \(configuration), without the changes at \(unapplied)")
    }

    /// Checks that the leader makes one membership change at a time (Raft-C2).
    func checkChanges() throws(Violation) {
        let unapplied = log.changes(after: log.applied)
        let hasOwn = unapplied.contains { log.term(at: $0) == term }

        // The leader accepts another change once it has applied `pendingChange`, so it would overlook one past that.
        let pendingChange = leaderState.pendingChange
        if let last = unapplied.last, last > pendingChange {
            throw Violation(
                .oneChangeAtATime,
                "the change at \(last) is not applied, but the leader only expects one up to \(pendingChange)")
        }

        // A new leader that's behind on applying may inherit several changes, which is fine. But it has to apply them
        // all before appending its own, so a change from its own term must be the only one.
        if hasOwn, unapplied.count > 1, options.validatesChanges {
            throw Violation(
                .oneChangeAtATime, "the changes at \(unapplied) are not applied, and one is new in term \(term)")
        }
    }

    /// Checks that a member's progress is consistent (Raft-P1), and that the leader's own only counts durable entries
    /// (Raft-D3).
    private func check(_ progress: Progress) throws(Violation) {
        let match = progress.match
        let next = progress.next
        let inFlight = progress.inflights.indexes
        let isAscending = zip(inFlight, inFlight.dropFirst()).allSatisfy { $0 < $1 }
        let isBetween = inFlight.allSatisfy { $0 > match && $0 < next }
        if match >= next || next > log.last.index.next || !isAscending || !isBetween
            || (progress.mode != .replicate && !inFlight.isEmpty)
        {
            throw Violation(
                .progressIsPossible,
                "\(progress.member): \(progress.mode), match \(match), next \(next), in flight \(inFlight), "
                    + "last \(log.last.index)")
        }
        if progress.member == id, match > log.durable {
            throw Violation(
                .ownCopyIsDurable, "the leader counts its own copy up to \(match), durable is \(log.durable)")
        }
    }

    /// Checks the last step's effects: the writes, messages and replies it asked the caller to carry out.
    package func check(_ output: Output) throws(Violation) {
        for effect in output.effects {
            switch effect {
            case .persist(let write):
                // A member that persists the term without its vote could vote again after a restart.
                guard let state = write.hardState, state.term == term, state.vote != vote else { continue }
                throw Violation(.voteIsWritten, "\(id) voted for \(vote) in term \(term), but writes \(state.vote)")
            case .send(let message, _):
                // This message goes out immediately, so it mustn't vouch for state that may still be waiting for fsync.
                if message.isBinding, !writes.isIdle {
                    throw Violation(
                        .noReplyBeforeDurable, "a \(message.type) to \(message.to) did not wait for the disk")
                }
                if message.type == .readIndexResp { try checkRead() }
            case .sendDeferred(let message, after: let ticket, _):
                // A deferred message has to wait for the latest write. An earlier one may not include what it vouches
                // for.
                guard ticket < writes.issued else { continue }
                throw Violation(
                    .noReplyBeforeDurable,
                    "a \(message.type) waits for write \(ticket.rawValue), not for "
                        + "\(writes.issued.rawValue)")
            case .readIndexReady: try checkRead()
            default: continue
            }
        }
    }

    /// Checks that a leader serving a read has committed an entry in its term (Raft-V1). Until then, its commit index
    /// may be missing writes that the previous leader acknowledged.
    private func checkRead() throws(Violation) {
        guard role == .leader, !hasCommittedOwnTerm else { return }
        throw Violation(.readsFollowFirstCommit, "\(id) answers a read, but has committed nothing in term \(term)")
    }

    /// Checks every invariant about a single step, given the full state before and after it.
    package static func check(from was: Raft, to now: Raft) throws(Violation) {
        if let violation = now.violation(since: was.checkedState) { throw violation }

        // A new term or vote has to be fsynced (Raft-D4). Every write that asks for an fsync gets a new ticket, so if
        // the ticket hasn't changed, there was no such write.
        if now.term != was.term || now.vote != was.vote, now.writes.issued == was.writes.issued {
            throw Violation(.voteIsWritten, "\(now.id) has a new term or vote, and no write that must be synced")
        }

        // Compare the entries that aren't allowed to change: the whole log if the member stayed leader, and otherwise
        // the committed part. Skip any that have been compacted.
        var index = max(was.log.first, now.log.first)
        let isStillLeader = was.role == .leader && now.role == .leader && was.term == now.term
        let end = isStillLeader ? was.log.last.index : was.log.committed
        while index <= end {
            guard now.log.term(at: index) == was.log.term(at: index), now.log[index] == was.log[index] else {
                throw Violation(
                    isStillLeader && index > was.log.committed ? .leaderOnlyAppends : .committedNeverChanges,
                    "entry \(index) of \(now.id) has changed")
            }
            index = index.next
        }
    }
}

extension Message {
    /// Whether the receiver relies on this message staying true even if the sender crashes.
    fileprivate var isBinding: Bool {
        switch type {
        case .vote: true
        case .voteResp: !reject
        case .appResp: !reject && index > .zero
        default: false
        }
    }
}

// MARK: - All members

extension Raft {
    /// Checks the invariants that span members, for tests and the simulation. Call `observe` after each step of each
    /// member. It remembers the whole run, so it also catches conflicts with entries that have since been deleted.
    package struct ClusterChecker: Sendable {
        /// An entry's fingerprint: the term of the entry before it, its type, and a checksum of its data.
        private struct Fingerprint: Hashable, Sendable {
            var previousTerm: Term
            var type: Int32
            var data: UInt32
        }

        private var leaders: [Term: MemberID] = [:]
        /// Every entry seen in any log, by index and term.
        private var entries: [Position: Fingerprint] = [:]
        /// The term of the entry that was committed at each index.
        private var committed: [LogIndex: Term] = [:]
        /// The highest entry that any member has committed.
        private var lastCommitted = Position(index: .zero, term: .zero)
        /// The last of the bootstrap entries, which add the founders.
        private var lastBootstrapIndex = LogIndex.zero
        /// How far we've checked each member's log, so that we only look at new entries.
        private var checked: [MemberID: Position] = [:]
        /// How far we've checked each member's committed entries.
        private var checkedCommit: [MemberID: LogIndex] = [:]
        /// Each member's last index and current term (not the term of its last entry).
        private var ends: [MemberID: Position] = [:]

        package init() {}

        /// The number of terms that have had a leader.
        package var elections: Int { leaders.count }

        /// Call this when a member restarts, so that its whole log is checked again.
        package mutating func forget(_ member: MemberID) {
            checked[member] = nil
            checkedCommit[member] = nil
        }

        /// Checks a member's state after a step against everything seen so far.
        package mutating func observe(_ raft: Raft) throws(Violation) {
            if let violation = raft.violation { throw violation }
            try observeEntries(raft)
            try observeCommits(raft)
            ends[raft.id] = Position(index: raft.log.last.index, term: raft.term)
            if raft.role != .follower { try checkKnowsFounders(raft) }
            guard raft.role == .leader else { return }
            try raft.checkChanges()
            try observeLeader(raft)

            // The leader commits by counting match indexes, so they mustn't claim entries that a follower doesn't have
            // (Raft-P2). Only compare members in the same term, since a newer leader may have truncated a follower's
            // log without this one knowing.
            for progress in raft.tracker.progress {
                let member = progress.member
                guard let end = ends[member], end.term == raft.term, progress.match > end.index else { continue }
                throw Violation(
                    .matchIsAcknowledged,
                    "leader \(raft.id) has match \(progress.match) for \(member), whose log ends at \(end.index)")
            }
        }

        /// Checks a member's new entries for log matching (Raft-R2).
        private mutating func observeEntries(_ raft: Raft) throws(Violation) {
            let log = raft.log
            if checked[raft.id] == log.last { return }
            var previous = checked[raft.id] ?? log.base
            if !log.contains(previous) {
                // The entry we stopped at was overwritten, compacted or replaced by a snapshot. Resume from the commit
                // index, skipping any unchecked entries up to there.
                previous = Position(index: log.committed, term: log.term(at: log.committed) ?? .zero)
            }

            // We don't have to compare whole logs. It's enough that an index and term always identify the same contents
            // and the same previous term. That makes the previous entries equal too, and so on back to the start.
            while previous.index < log.last.index {
                let entry = log[previous.index.next]
                let position = Position(index: entry.index, term: entry.term)
                let fingerprint = Fingerprint(
                    previousTerm: previous.term, type: entry.type.rawValue, data: CRC32C.checksum(entry.data.view))
                if let other = entries.updateValue(fingerprint, forKey: position), other != fingerprint {
                    throw Violation(
                        .logsMatch, "member \(raft.id) has a different entry \(entry.index) of term \(entry.term)")
                }
                if entry.isBootstrap, entry.index == lastBootstrapIndex.next { lastBootstrapIndex = entry.index }
                previous = position
            }
            checked[raft.id] = log.last
        }

        /// Checks that a candidate or leader has applied all the bootstrap entries (Raft-C4). It can't check that for
        /// itself, because the rest of them may be missing from its log.
        private func checkKnowsFounders(_ raft: Raft) throws(Violation) {
            guard raft.log.applied < lastBootstrapIndex else { return }
            throw Violation(
                .foundersComeTogether,
                "\(raft.id) campaigns with \(raft.configuration), but the cluster has \(lastBootstrapIndex) founders")
        }

        /// Checks that no other member committed a different entry at any of this member's newly committed indexes
        /// (Raft-R5).
        private mutating func observeCommits(_ raft: Raft) throws(Violation) {
            let log = raft.log

            // Resume where we left off, but no earlier than the log's base: the last compacted entry, whose term is
            // still known. Comparing terms is enough, because log matching says that an index and term identify an
            // entry.
            let beforeBase = log.base.index > .zero ? log.base.index.previous : .zero
            var index = max(checkedCommit[raft.id] ?? .zero, beforeBase)
            while index < log.committed {
                index = index.next
                guard let term = log.term(at: index) else { continue }
                if let other = committed.updateValue(term, forKey: index), other != term {
                    throw Violation(
                        .stateMachinesAgree,
                        "member \(raft.id) commits entry \(index) of term \(term), another member one of term \(other)")
                }
                if index > lastCommitted.index { lastCommitted = Position(index: index, term: term) }
            }
            checkedCommit[raft.id] = index
        }

        /// Checks that a leader is the only one in its term (Raft-E4) and, the first time we see it, that it has every
        /// entry committed in earlier terms (Raft-R4).
        private mutating func observeLeader(_ raft: Raft) throws(Violation) {
            if let other = leaders[raft.term] {
                if other == raft.id { return }
                throw Violation(.oneLeaderPerTerm, "term \(raft.term) has the leaders \(other) and \(raft.id)")
            }
            leaders[raft.term] = raft.id

            // By log matching, a leader that has the last committed entry has all the earlier ones. Skip the check if
            // it has compacted that entry, or if the entry isn't from an earlier term: delayed votes can elect a leader
            // after the rest of the cluster has moved on.
            guard lastCommitted.term < raft.term, lastCommitted.index > raft.log.base.index else { return }
            if !raft.log.contains(lastCommitted) {
                throw Violation(
                    .leadersAreComplete,
                    "leader \(raft.id) of term \(raft.term) lacks entry \(lastCommitted.index) of \(lastCommitted.term)"
                )
            }
        }
    }
}
