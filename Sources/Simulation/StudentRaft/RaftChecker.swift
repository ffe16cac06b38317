// RaftChecker.swift: checks a student's program against Raft's safety rules, from the outside.
//
// The checker can't look inside the program. It builds a model of each member from what the member sends, writes and
// applies, and from the role and term it reports. Claims need evidence: a leader must have received the votes, and a
// committed entry must be on a majority of the disks.
//
// For each answer, `StudentCluster` calls `begin` and then `execute` for each effect. A violation is thrown at the
// first effect that breaks a rule, usually long before a client would notice. That keeps failing runs short, and puts
// the mistake in their last step.
//
// This file holds the model and checks elections and commits. Extensions check messages (SentMessageChecks.swift), disk
// writes (DiskWriteChecks.swift), quorums (QuorumChecks.swift) and timers (TimerChecks.swift).
//
// READ NEXT  SentMessageChecks.swift

import JSON
import Raft
import Simulator

/// What the checker knows about one member, including the contents of its simulated disk.
struct ObservedMember {
    var role = StudentAnswer.Role.follower
    var term = 0
    /// The index of the last entry it applied.
    var applied = 0
    /// The members whose votes for this term have arrived.
    var votes: Set<Int> = []
    /// For each follower, the highest index whose acknowledgement has reached this member in this term.
    var acknowledged: [Int: Int] = [:]
    /// The highest index that this member has acknowledged to a leader, and in which term. This survives a crash,
    /// because the leader may still be counting on it.
    var promised = (term: 0, index: 0)

    /// The last `save` effect, with any extra fields. Nil if there hasn't been one.
    var saved: JSONValue?
    var savedTerm = 0
    var savedVote = 0
    var snapshot: StudentSnapshot
    /// The log from index 1 on, including the entries that the snapshot has replaced.
    var log: [StudentEntry] = []
    /// The log is on disk up to here. A leader may send entries before it writes them.
    var durable = 0

    /// The term of the entry at `index`: 0 for index 0, and nil past the end of the log.
    func term(at index: Int) -> Int? {
        if index == 0 { return 0 }
        return index <= log.count ? log[index - 1].term : nil
    }
}

/// Tracks all members during one run, and throws a `CourseViolation` when one of them breaks a rule.
final class RaftChecker {
    /// The context for checking the effects in one answer.
    struct Turn {
        /// The member that answered.
        let id: Int
        /// The message being answered, or nil for any other input.
        let cause: StudentMessage?
        /// Whether the member leads its current term, or did until this answer. A leader that removes itself from the
        /// cluster can commit and step down in the same answer.
        let actsAsLeader: Bool
        /// The highest index that this answer applies, or 0 if it applies nothing.
        let lastApplied: Int
        let effects: [StudentAnswer.Effect]
    }

    struct CommittedEntry {
        let entry: StudentEntry
        /// The term of the leader that committed it, which can be later than the entry's own term.
        let inTerm: Int
    }

    /// Identifies the one vote that a member has in a term.
    struct Ballot: Hashable {
        let voter: Int
        let term: Int
    }

    /// An index and a term, which together identify an entry across all logs.
    struct EntryKey: Hashable {
        let index: Int
        let term: Int
    }

    /// An entry and the term of the one just before it in the log.
    struct LinkedEntry: Equatable {
        let entry: StudentEntry
        let previousTerm: Int
    }

    let clients: ClientChecker
    let stage: Stage
    let ids: [Int]
    let initialVoters: [Int]
    let trace: StudentTrace?
    /// All entries that any leader has committed, starting with index 1.
    private(set) var committed: [CommittedEntry] = []
    /// The membership designs that are consistent with the run so far (QuorumChecks.swift). Never empty.
    var possibleActivations = MembershipActivation.allCases
    /// For each sender, the position in `StudentCluster.sent` of its newest message that was delivered to anyone.
    var newestDelivered: [Int: Int] = [:]
    /// The candidate that each vote went to.
    var votesCast: [Ballot: Int] = [:]
    /// Every entry, as its leader created it.
    var createdEntries: [EntryKey: LinkedEntry] = [:]
    private var states: [ObservedMember]
    private var leaderByTerm: [Int: Int] = [:]

    init(_ stage: Stage, ids: [Int], voters: [Int], trace: StudentTrace?) {
        self.stage = stage
        self.ids = ids
        initialVoters = voters
        self.trace = trace
        clients = ClientChecker(stage, trace: trace)
        states = ids.map { _ in ObservedMember(snapshot: StudentSnapshot(members: voters)) }
    }

    subscript(id: Int) -> ObservedMember {
        get { states[id - 1] }
        _modify { yield &states[id - 1] }
    }

    /// Whether an entry is committed at `index` and this member's log has it. The member may not know it's committed.
    func hasCommitted(_ id: Int, at index: Int) -> Bool {
        if index == 0 { return true }
        return index <= committed.count && self[id].term(at: index) == committed[index - 1].entry.term
    }

    /// Resets a member's log, term and applied index to what's on its disk, and makes it a follower.
    func restart(_ id: Int) {
        self[id].log.removeSubrange(self[id].durable...)
        let disk = self[id]
        self[id].role = .follower
        self[id].term = disk.savedTerm
        self[id].applied = disk.snapshot.index
        clients.disconnect(id)
        trace?.start(id, self[id], voters: voters(of: id))
    }

    // MARK: Answers and elections

    /// Checks and records the role and term in an answer. Returns the context for executing its effects.
    func begin(_ id: Int, _ answer: StudentAnswer, cause: StudentMessage?) throws(CourseViolation) -> Turn {
        let term = self[id].term
        let wasLeader = self[id].role == .leader && self[id].term == answer.term
        guard answer.term >= term else {
            throw CourseViolation(
                raft: .termNeverFalls, "n\(id) was in term \(term), and is now in term \(answer.term).")
        }

        // Collect the votes and acknowledgements that the member may count. They're only valid in their own term.
        if answer.term > term {
            self[id].votes = []
            self[id].acknowledged = [:]
        }
        if let cause, cause.ok, cause.term == answer.term {
            if cause.kind == .voteReply { self[id].votes.insert(cause.from) }
            if cause.kind == .appendReply {
                self[id].acknowledged.merge([cause.from: cause.index], uniquingKeysWith: max)
            }
        }

        // Accept the new role and term. A member that has just become the leader must have won an election.
        let hasChanged = answer.term > term || answer.role != self[id].role
        self[id].role = answer.role
        self[id].term = answer.term
        if hasChanged { trace?.changeRole(id, self[id]) }
        if let cause, wasLeader, cause.kind == .appendReply { trace?.progress(of: cause.from, leader: id, self[id]) }
        if answer.role == .leader, !wasLeader { try checkElection(id) }

        var lastApplied = 0
        for case .apply(let index) in answer.effects { lastApplied = max(lastApplied, index) }
        return Turn(
            id: id, cause: cause, actsAsLeader: wasLeader || answer.role == .leader, lastApplied: lastApplied,
            effects: answer.effects)
    }

    /// Checks that a member that has just declared itself the leader is entitled to lead.
    private func checkElection(_ id: Int) throws(CourseViolation) {
        let term = self[id].term

        // It needs votes from a majority, counting its own.
        let voters = voters(of: id, possibleActivations[0])
        let supporters = ids.filter { $0 == id || self[id].votes.contains($0) }
        guard narrowActivations({ supporters.isMajority(of: self.voters(of: id, $0)) }) else {
            throw CourseViolation(
                cluster: .leadersHaveDurableVotes,
                "n\(id) is the leader in term \(term), but of the members \(voters) only "
                    + "\(supporters.filter(voters.contains)) gave it a vote in this term. A reply can arrive twice, or "
                    + "in a later term.\(membershipHint)")
        }

        // A term has at most one leader (paper, 5.2).
        if let other = leaderByTerm.updateValue(id, forKey: term), other != id {
            throw CourseViolation(raft: .oneLeaderPerTerm, "n\(other) and n\(id) are both leaders in term \(term).")
        }

        // The leader must have every entry that was committed in an earlier term (paper, 5.4.1).
        for index in committed.indices where committed[index].inTerm < term && !hasCommitted(id, at: index + 1) {
            throw CourseViolation(
                raft: .leadersAreComplete,
                "n\(id) is the leader in term \(term) without entry \(index + 1), which was committed in term "
                    + "\(committed[index].inTerm). A voter must reject a candidate whose log is older than its own.")
        }
    }

    /// Checks one effect and updates the model with it.
    func execute(_ effect: StudentAnswer.Effect, in turn: Turn) throws(CourseViolation) {
        switch effect {
        case .resetTimer: break
        case .send(let message): try checkSend(message, in: turn)
        case .save(let term, let vote, let json):
            self[turn.id].savedTerm = term
            self[turn.id].savedVote = vote
            self[turn.id].saved = json
        case .write(let index, let entries): try write(entries, from: index, in: turn)
        case .saveSnapshot(let snapshot): try save(snapshot, turn.id)
        case .apply(let index): try apply(index, in: turn)
        case .reply(let id, let ok, let value, let revision):
            try clients.receiveReply(to: id, from: turn.id, ok: ok, value: value, revision: revision)
            if ok { try checkReadQuorum(of: id, by: turn.id) }
        case .event(let id, let value, let revision):
            try clients.receiveEvent(of: id, from: turn.id, value: value, revision: revision)
        }
    }

    // MARK: Commits

    /// Checks and records a leader's commit. A leader shows its commit index in its messages, and by applying entries.
    func commit(upTo index: Int, by id: Int) throws(CourseViolation) {
        guard index > committed.count else { return }

        // If a check below throws, the diagram should still show the offending commit.
        var isAllowed = false
        defer { if !isAllowed { trace?.recordInvalidCommit(id, index, self[id]) } }

        let state = self[id]
        let voters = voters(of: id, possibleActivations[0])

        // A majority must have the entry on disk, and the leader must have heard so.
        guard narrowActivations({ mayCommit(index, leader: id, $0) }) else {
            let replicas = durableReplicas(of: index, leader: id).filter(voters.contains)
            throw CourseViolation(
                cluster: .commitsAreDurable,
                "n\(id) commits entry \(index), but of the members \(voters) only \(replicas) have it on disk "
                    + "and have acknowledged it in this term. A reply can arrive twice, or in a later term."
                    + membershipHint
            )
        }

        // Counting replicas is only safe for an entry from the leader's own term (paper, 5.4.2).
        guard stage < .repair || state.term(at: index) == state.term else {
            throw CourseViolation(
                raft: .leaderCommitsOwnTerm,
                "n\(id) is the leader in term \(state.term), and commits entry \(index) of term "
                    + "\(state.log[index - 1].term) by counting replicas. Another leader could still replace it.")
        }

        // The new entries must extend what's already committed.
        guard hasCommitted(id, at: committed.count) else {
            throw CourseViolation(
                raft: .stateMachinesAgree, "n\(id) commits a different entry at index \(committed.count).")
        }

        isAllowed = true
        for entry in state.log[committed.count..<index] {
            committed.append(CommittedEntry(entry: entry, inTerm: state.term))
            try clients.commit(entry.request)
        }
    }

    /// Checks that a member applies exactly the committed entries, in order.
    private func apply(_ index: Int, in turn: Turn) throws(CourseViolation) {
        let id = turn.id
        let applied = self[id].applied
        guard index > applied else {
            throw CourseViolation(
                raft: .indexesNeverFall, "n\(id) applies entry \(index), but was already at \(applied).")
        }

        // A leader commits everything it applies in this answer at once. Taken one at a time, entries from earlier
        // terms would appear to be committed without one from the leader's own term.
        if turn.actsAsLeader { try commit(upTo: turn.lastApplied, by: id) }

        // One trace event covers the whole batch, but an entry that isn't committed gets its own before we throw.
        if index == turn.lastApplied || !hasCommitted(id, at: index) { trace?.apply(id, index, self[id]) }

        guard index == applied + 1, index <= committed.count else {
            let problem = index == applied + 1 ? "no leader has committed it" : "the last one was \(applied)"
            throw CourseViolation(.committedIsAppliedInOrder, "n\(id) applies entry \(index), but \(problem).")
        }
        guard hasCommitted(id, at: index) else {
            throw CourseViolation(
                raft: .stateMachinesAgree,
                "n\(id) applies entry \(index), but its log does not have the committed one, which is of term "
                    + "\(committed[index - 1].entry.term). The leader's commit index covers only entries that match.")
        }
        self[id].applied = index
    }
}
