// RaftInvariants.swift: the rules that hold in every state of every run.
//
// Each rule of this module is defined here once, with a name like Raft-L1. Everything else refers to that name:
// comments, `precondition` messages and the reports of the simulation. Three kinds of checks find three kinds of
// mistakes:
//
//     one member, one state      Is this state possible?                       `check()`
//     one member, one step       Can this state follow from the last one?      `check(from:to:)`, `check(_: Output)`
//     all members, all steps     Do the members contradict each other?         `ClusterChecker`
//
// The cheapest checks run after every step, in release builds too, and stop the process: a member that has violated a
// rule must not send anything more. Tests and the simulation run all of them.
//
// The five guarantees in Figure 3 of the paper are Raft-E4, Raft-R1, Raft-R2, Raft-R4 and Raft-R5.
//
// COST     The checks after every step compare a few integers. A `ClusterChecker` examines each new entry once.
// READ NEXT  RaftNode.swift, for other packages. In this one, Member/Member.swift connects Raft with clients and data.

import Bytes
package import Identifiers
import RaftMessages

extension Raft {
    /// The rules. E is for elections, L for the log, R for replication, P for progress, D for the disk, C for
    /// configurations, V for reads, O for the options and the state with which a member starts.
    package enum Rule: String, Hashable, Sendable {
        /// The term of a member never decreases.
        case termNeverFalls = "Raft-E1"
        /// A member votes for at most one candidate per term.
        case oneVotePerTerm = "Raft-E2"
        /// A leader knows that it leads, and a candidate votes for itself. Only a leader has reads and a transfer in
        /// progress. A member that is restoring a snapshot is a follower.
        case stateFitsRole = "Raft-E3"
        /// A term has at most one leader (election safety).
        case oneLeaderPerTerm = "Raft-E4"
        /// A leader whose disk hangs while other members commit steps down at most an election timeout after it began
        /// to hand over.
        case hangingLeaderStepsDown = "Raft-E5"

        /// base <= committed <= last; applied <= applying <= committed; durable <= last. Nothing outside of the log is
        /// read.
        case indexesAreInOrder = "Raft-L1"
        /// In a log, each index follows the one before it, and terms never decrease.
        case logIsConsecutive = "Raft-L2"
        /// Committed entries never change.
        case committedNeverChanges = "Raft-L3"
        /// The commit index and the applied index never decrease.
        case indexesNeverFall = "Raft-L4"

        /// A leader never deletes or replaces entries of its own log (leader append-only).
        case leaderOnlyAppends = "Raft-R1"
        /// If two logs have an entry with the same index and term, they are equal up to there (log matching).
        case logsMatch = "Raft-R2"
        /// A leader advances its commit index only to entries of its own term.
        case leaderCommitsOwnTerm = "Raft-R3"
        /// A leader has every entry that was committed in earlier terms (leader completeness).
        case leadersAreComplete = "Raft-R4"
        /// Two members never commit different entries at the same index (state machine safety).
        case stateMachinesAgree = "Raft-R5"

        /// match < next. Messages in flight are in ascending order between the two, within the limits, and only in
        /// replicate mode.
        case progressIsPossible = "Raft-P1"
        /// A leader's `match` for a follower is never beyond the follower's log.
        case matchIsAcknowledged = "Raft-P2"

        /// Only writes that were issued become durable, in the order of their tickets.
        case writesAreIssued = "Raft-D1"
        /// A member sends a vote, a vote request or an acknowledgement only when the term, the vote and the entries
        /// that it refers to are durable.
        case noReplyBeforeDurable = "Raft-D2"
        /// A leader counts its own copy of an entry only when it is durable.
        case ownCopyIsDurable = "Raft-D3"
        /// A new term or vote is in a write that must be synced, and each write contains the vote of its term.
        case voteIsWritten = "Raft-D4"

        /// A configuration has a voter. No member is both voter and learner. `learnersNext` contains only outgoing
        /// voters. The leader tracks the progress of exactly the members.
        case configurationIsValid = "Raft-C1"
        /// A leader appends a membership change only if all earlier ones are applied, and `pendingChange` covers every
        /// change in its log that is not applied.
        case oneChangeAtATime = "Raft-C2"

        /// A leader answers reads only after it has committed an entry of its own term.
        case readsFollowFirstCommit = "Raft-V1"

        /// A member starts with an id, possible options and a valid configuration.
        case startIsPossible = "Raft-O1"
    }

    package struct Violation: Error, Hashable, Sendable, CustomStringConvertible {
        package var rule: Rule
        /// The observation that contradicts it.
        package var what: String

        init(_ rule: Rule, _ what: String) {
            self.rule = rule
            self.what = what
        }

        /// The name of the rule, and the observation.
        package var description: String { "\(rule.rawValue) (\(rule)): \(what)" }
    }

    /// The part of a state that the checks after every step compare with the next one.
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

    mutating func checkStep() {
        if let violation = violation(since: checked) ?? stateViolation {
            // With a planted flaw, the simulation reports the violation instead.
            guard !options.flaws.isEmpty else { preconditionFailure(violation.description) }
            self.violation = self.violation ?? violation
        }
        checked = checkedState
    }

    /// The first rule that the last step has violated, judged by the state before it; or nil.
    private func violation(since was: CheckedState) -> Violation? {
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

    private var stateViolation: Violation? {
        if log.base.index > log.committed || log.committed > log.last.index || log.applying > log.committed
            || log.applied > log.applying || log.durable > log.last.index
        {
            return Violation(
                .indexesAreInOrder,
                "base \(log.base.index), applied \(log.applied), applying \(log.applying), committed \(log.committed), "
                    + "durable \(log.durable), last \(log.last.index)")
        }
        let isLeaderIdle = transferee == .none && reads.isEmpty
        if (role == .leader) != (leader == id) || (role == .candidate && vote != id)
            || (role != .leader && !isLeaderIdle) || (role != .follower && restoring != nil)
        {
            return Violation(
                .stateFitsRole,
                "\(id) is \(role) in term \(term), leader \(leader), vote \(vote), transfer to \(transferee), "
                    + "reads \(!reads.isEmpty), restoring \(restoring != nil)")
        }
        return nil
    }

    // MARK: - One member

    /// Checks every rule about a single state.
    package func check() throws(Violation) {
        if let violation = stateViolation { throw violation }
        try checkLog()
        do {
            if !configuration.voters.incoming.isEmpty { try tracker.validate() }
        } catch {
            throw Violation(.configurationIsValid, error.description)
        }
        guard role == .leader else { return }
        try checkChanges()
        for progress in tracker.progress { try check(progress) }
        if log.committed > log.durable, writes.age > diskPatience + options.electionTicks {
            throw Violation(
                .hangingLeaderStepsDown,
                "\(id) leads, but its disk has not finished a write for \(writes.age) ticks. The others have committed "
                    + "\(log.committed), and needed \(ticksUntilOthersCommitted) ticks")
        }
    }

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

    /// Checks Raft-C2. A leader may inherit several unapplied changes. But if one of them is of its own term, it must
    /// be the only one.
    func checkChanges() throws(Violation) {
        var unapplied: [LogIndex] = []
        var hasOwn = false
        var index = max(log.applied.next, log.first)
        while index <= log.last.index {
            if log[index].type != .normal {
                unapplied.append(index)
                hasOwn = hasOwn || log[index].term == term
            }
            index = index.next
        }
        if let last = unapplied.last, last > pendingChange {
            throw Violation(
                .oneChangeAtATime,
                "the change at \(last) is not applied, but the leader only expects one up to \(pendingChange)")
        }
        if hasOwn, unapplied.count > 1, options.validatesChanges {
            throw Violation(
                .oneChangeAtATime, "the changes at \(unapplied) are not applied, and one is new in term \(term)")
        }
    }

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

    /// Checks the effects of the last step.
    package func check(_ output: Output) throws(Violation) {
        for effect in output.effects {
            switch effect {
            case .persist(let write):
                guard let state = write.hardState, state.term == term, state.vote != vote else { continue }
                throw Violation(.voteIsWritten, "\(id) voted for \(vote) in term \(term), but writes \(state.vote)")
            case .send(let message, _):
                if message.isBinding, !writes.isIdle {
                    throw Violation(
                        .noReplyBeforeDurable, "a \(message.type) to \(message.to) did not wait for the disk")
                }
                if message.type == .readIndexResp { try checkRead() }
            case .sendDeferred(let message, after: let ticket, _):
                guard ticket < writes.issued else { continue }
                throw Violation(
                    .noReplyBeforeDurable,
                    "a \(message.type) waits for write \(ticket.rawValue), not for "
                        + "\(writes.issued.rawValue)")
            case .replyToRead: try checkRead()
            default: continue
            }
        }
    }

    private func checkRead() throws(Violation) {
        guard role == .leader, !hasCommittedOwnTerm else { return }
        throw Violation(.readsFollowFirstCommit, "\(id) answers a read, but has committed nothing in term \(term)")
    }

    /// Checks every rule about a single step, with the complete state before it.
    package static func check(from was: Raft, to now: Raft) throws(Violation) {
        if let violation = now.violation(since: was.checkedState) { throw violation }
        if now.term != was.term || now.vote != was.vote, now.writes.issued == was.writes.issued {
            throw Violation(.voteIsWritten, "\(now.id) has a new term or vote, and no write that must be synced")
        }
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
    /// Whether the sender must still know after a crash what this message claims.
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
    /// Compares all members of a cluster, in tests and in the simulation. Call `observe` with a member after each of
    /// its steps.
    package struct ClusterChecker: Sendable {
        private struct Seen: Hashable, Sendable {
            var previousTerm: Term
            var type: Int32
            var data: UInt32
        }

        private var leaders: [Term: MemberID] = [:]
        private var entries: [Position: Seen] = [:]
        private var committed: [LogIndex: Term] = [:]
        private var lastCommitted = Position(index: .zero, term: .zero)
        private var checked: [MemberID: Position] = [:]
        private var checkedCommit: [MemberID: LogIndex] = [:]
        /// The term and the last index of each member.
        private var ends: [MemberID: Position] = [:]

        package init() {}

        /// How many terms had a leader.
        package var elections: Int { leaders.count }

        /// A member has restarted, so its whole log has to be examined again.
        package mutating func forget(_ member: MemberID) {
            checked[member] = nil
            checkedCommit[member] = nil
        }

        /// Examines a member after a step.
        package mutating func observe(_ raft: Raft) throws(Violation) {
            if let violation = raft.violation { throw violation }
            try observeEntries(raft)
            try observeCommits(raft)
            ends[raft.id] = Position(index: raft.log.last.index, term: raft.term)
            guard raft.role == .leader else { return }
            try raft.checkChanges()
            try observeLeader(raft)
            for progress in raft.tracker.progress {
                let member = progress.member
                guard let end = ends[member], end.term == raft.term, progress.match > end.index else { continue }
                throw Violation(
                    .matchIsAcknowledged,
                    "leader \(raft.id) has match \(progress.match) for \(member), whose log ends at \(end.index)")
            }
        }

        /// Checks log matching for a member's new entries. It is enough that each entry follows the same predecessor in
        /// all logs: by induction, everything before it is then equal too.
        private mutating func observeEntries(_ raft: Raft) throws(Violation) {
            let log = raft.log
            if checked[raft.id] == log.last { return }
            var previous = checked[raft.id] ?? log.base
            if !log.contains(previous) {
                // The end of the log was replaced, or a snapshot has replaced all of it.
                previous = Position(index: log.committed, term: log.term(at: log.committed) ?? .zero)
            }
            while previous.index < log.last.index {
                let entry = log[previous.index.next]
                let position = Position(index: entry.index, term: entry.term)
                let seen = Seen(
                    previousTerm: previous.term, type: entry.type.rawValue, data: CRC32C.checksum(entry.data.view))
                if let other = entries.updateValue(seen, forKey: position), other != seen {
                    throw Violation(
                        .logsMatch, "member \(raft.id) has a different entry \(entry.index) of term \(entry.term)")
                }
                previous = position
            }
            checked[raft.id] = log.last
        }

        private mutating func observeCommits(_ raft: Raft) throws(Violation) {
            let log = raft.log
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

        /// Examines a leader when it is first seen in its term.
        private mutating func observeLeader(_ raft: Raft) throws(Violation) {
            if let other = leaders[raft.term] {
                if other == raft.id { return }
                throw Violation(.oneLeaderPerTerm, "term \(raft.term) has the leaders \(other) and \(raft.id)")
            }
            leaders[raft.term] = raft.id
            // Because of log matching, the last committed entry stands for all earlier ones.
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
