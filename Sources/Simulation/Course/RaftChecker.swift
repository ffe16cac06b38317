// RaftChecker.swift: Raft's rules, checked from outside the members.
//
// The checker cannot look into a student's program. It knows what each member has sent, written and applied, and the
// role and term that the member reports. A report is never enough: a leader must have received the votes, and a
// committed entry must be on a majority of the disks.
//
// A rule is checked at the first effect that breaks it, which is usually long before a client would notice. The run is
// then short, and its last step is the one with the mistake.
//
// READ NEXT  QuorumChecks.swift

import JSON
import Raft
import Simulation

/// What is known of one member.
struct ObservedMember {
    var role = StudentAnswer.Role.follower
    var term = 0
    var applied = 0
    /// The members whose votes for this term have arrived.
    var votes: Set<Int> = []
    /// The highest index of each member whose acknowledgement has arrived in this term.
    var acknowledged: [Int: Int] = [:]
    /// The highest index that this member has acknowledged, and in which term. A crash does not take that back.
    var promised = (term: 0, index: 0)

    var saved: JSONValue?
    var savedTerm = 0
    var savedVote = 0
    var snapshot: StudentSnapshot
    /// The log from index 1 on, with the entries that the snapshot has replaced.
    var log: [StudentEntry] = []
    /// The log is on disk up to here. A leader may send entries before it writes them.
    var durable = 0

    func term(at index: Int) -> Int? { index == 0 ? 0 : index <= log.count ? log[index - 1].term : nil }
}

final class RaftChecker {
    /// One answer, while its effects are executed.
    struct Turn {
        let id: Int
        /// The message that was the input.
        let cause: StudentMessage?
        /// A leader that removes itself acts and steps down in one answer.
        let actsAsLeader: Bool
        let lastApplied: Int
        let effects: [StudentAnswer.Effect]
    }

    let clients: ClientChecker
    /// All entries that any leader has committed, each with the term in which that happened.
    private(set) var committed: [(entry: StudentEntry, inTerm: Int)] = []
    let stage: Stage
    let ids: [Int]
    let initialVoters: [Int]
    /// When the program may put a membership change into effect, judged by the run so far (QuorumChecks.swift).
    var possibleActivations = MembershipActivation.allCases
    /// For each sender, the number of its newest message that has arrived anywhere.
    var newestDelivered: [Int: Int] = [:]
    private let trace: StudentTrace?
    private var states: [ObservedMember]
    private var leaders: [Int: Int] = [:]
    /// The candidate of each pair of voter and term.
    private(set) var votesCast: [[Int]: Int] = [:]
    /// For each pair of index and term, the entry that the leader created, and the term of the one before it.
    private var created: [[Int]: (entry: StudentEntry, after: Int)] = [:]

    init(_ stage: Stage, ids: [Int], voters: [Int], trace: StudentTrace?) {
        self.stage = stage
        self.ids = ids
        initialVoters = voters
        self.trace = trace
        clients = ClientChecker(stage, trace: trace)
        states = ids.map { _ in ObservedMember(snapshot: StudentSnapshot(members: voters)) }
    }

    private(set) subscript(id: Int) -> ObservedMember {
        get { states[id - 1] }
        _modify { yield &states[id - 1] }
    }

    func hasCommitted(_ id: Int, at index: Int) -> Bool {
        index == 0 || index <= committed.count && self[id].term(at: index) == committed[index - 1].entry.term
    }

    func restart(_ id: Int) {
        self[id].log.removeSubrange(self[id].durable...)
        let disk = self[id]
        self[id].role = .follower
        self[id].term = disk.savedTerm
        self[id].applied = disk.snapshot.index
        clients.disconnect(id)
        trace?.start(id, self[id], voters: voters(of: id))
    }

    // MARK: Roles

    func begin(_ id: Int, _ answer: StudentAnswer, cause: StudentMessage?) throws(CourseViolation) -> Turn {
        let term = self[id].term
        let led = self[id].role == .leader && self[id].term == answer.term
        guard answer.term >= term else {
            throw CourseViolation(
                raft: .termNeverFalls, "n\(id) was in term \(term), and is now in term \(answer.term).")
        }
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
        let hasChanged = answer.term > term || answer.role != self[id].role
        self[id].role = answer.role
        self[id].term = answer.term
        if hasChanged { trace?.changeRole(id, self[id]) }
        if let cause, led, cause.kind == .appendReply { trace?.progress(of: cause.from, leader: id, self[id]) }
        if answer.role == .leader, !led { try elect(id) }
        var lastApplied = 0
        for case .apply(let index) in answer.effects { lastApplied = max(lastApplied, index) }
        return Turn(
            id: id, cause: cause, actsAsLeader: led || answer.role == .leader, lastApplied: lastApplied,
            effects: answer.effects)
    }

    private func elect(_ id: Int) throws(CourseViolation) {
        let term = self[id].term
        let voters = voters(of: id, possibleActivations[0])
        let supporters = ids.filter { $0 == id || self[id].votes.contains($0) }
        guard narrowActivations({ supporters.isMajority(of: self.voters(of: id, $0)) }) else {
            throw CourseViolation(
                cluster: .leadersHaveDurableVotes,
                "n\(id) is the leader in term \(term), but of the members \(voters) only "
                    + "\(supporters.filter(voters.contains)) gave it a vote in this term. A reply can arrive twice, or "
                    + "in a later term.\(membershipHint)")
        }
        if let other = leaders.updateValue(id, forKey: term), other != id {
            throw CourseViolation(raft: .oneLeaderPerTerm, "n\(other) and n\(id) are both leaders in term \(term).")
        }
        for index in committed.indices where committed[index].inTerm < term && !hasCommitted(id, at: index + 1) {
            throw CourseViolation(
                raft: .leadersAreComplete,
                "n\(id) is the leader in term \(term) without entry \(index + 1), which was committed in term "
                    + "\(committed[index].inTerm). A voter must reject a candidate whose log is older than its own.")
        }
    }

    func execute(_ effect: StudentAnswer.Effect, in turn: Turn) throws(CourseViolation) {
        switch effect {
        case .resetTimer: break
        case .send(let message): try send(message, in: turn)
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

    // MARK: Messages

    private func send(_ message: StudentMessage, in turn: Turn) throws(CourseViolation) {
        let id = turn.id
        let term = self[turn.id].term
        guard message.term == term || !message.kind.isChecked else {
            throw CourseViolation(
                raft: .stateFitsRole,
                "n\(id) is in term \(term), but its message has term \(message.term)."
                    + (message.term > term ? " To ask before a new term begins, send `preVote`." : ""))
        }
        switch message.kind {
        case .preVote, .preVoteReply, .other: break
        case .vote:
            try vote(id, for: id)
            let log = self[id].log
            guard message.index == log.count, message.logTerm == log.last?.term ?? 0 else {
                throw CourseViolation(
                    raft: .stateFitsRole,
                    "n\(id) says that its log ends at index \(message.index) with term \(message.logTerm). On its disk it "
                        + "ends at index \(log.count) with term \(log.last?.term ?? 0).")
            }
        case .voteReply: if message.ok { try vote(id, for: message.to) }
        case .append, .snapshot:
            guard turn.actsAsLeader else {
                throw CourseViolation(
                    raft: .stateFitsRole, "n\(id) sends `\(message.kind)`, but is not the leader in term \(term).")
            }
            try learnUnwritten(from: message, in: turn)
            try checkEntries(of: message)
            if let snapshot = message.snapshot { try checkContents(of: snapshot, id) }
            try commit(upTo: message.commit, by: id)
        case .appendReply: if message.ok { try acknowledge(message, cause: turn.cause) }
        }
    }

    private func vote(_ id: Int, for candidate: Int) throws(CourseViolation) {
        let state = self[id]
        if let other = votesCast.updateValue(candidate, forKey: [id, state.term]), other != candidate {
            throw CourseViolation(
                raft: .oneVotePerTerm,
                "n\(id) votes for n\(candidate) in term \(state.term), but has already voted for n\(other) in the same "
                    + "term. Only a higher term frees a vote; a restart or a new role does not.")
        }
        guard stage < .persistence || (state.savedTerm, state.savedVote) == (state.term, candidate) else {
            throw CourseViolation(
                raft: .noReplyBeforeDurable,
                "n\(id) votes for n\(candidate) in term \(state.term), but its disk has term \(state.savedTerm) and vote "
                    + "\(state.savedVote). After a crash it could vote again. `save` must come before the message.")
        }
    }

    /// Records the entries that a leader has sent but not written yet. A leader may write its entries while the
    /// followers do (10.2.1 of the dissertation).
    private func learnUnwritten(from message: StudentMessage, in turn: Turn) throws(CourseViolation) {
        func learn(_ entries: [StudentEntry], from first: Int) throws(CourseViolation) {
            for (index, entry) in zip(first..., entries)
            where index == self[turn.id].log.count + 1 && index <= message.index + message.entries.count {
                try append(entry, in: turn)
                trace?.append(turn.id, self[turn.id], from: index, voters: voters(of: turn.id), clients)
            }
        }
        for case .write(let index, let entries) in turn.effects { try learn(entries, from: index) }
        try learn(message.entries, from: message.index + 1)
    }

    private func checkEntries(of message: StudentMessage) throws(CourseViolation) {
        let state = self[message.from]
        let end = message.index + message.entries.count
        guard end <= state.log.count else {
            throw CourseViolation(
                raft: .logIsConsecutive,
                "the message from n\(message.from) follows index \(message.index), but the entries that it has written or "
                    + "sent end at \(state.log.count). The first index is 1.")
        }
        guard state.term(at: message.index) == message.logTerm, state.log[message.index..<end].elementsEqual(message.entries) else {
            throw CourseViolation(
                raft: .logsMatch,
                "n\(message.from) sends the terms \([message.logTerm] + message.entries.map(\.term)) for the indexes from "
                    + "\(message.index) on, but these are not its entries there. Its log has \(state.log.map(\.term)).")
        }
    }

    private func acknowledge(_ reply: StudentMessage, cause: StudentMessage?) throws(CourseViolation) {
        let id = reply.from
        let index = reply.index
        let state = self[reply.from]
        if let cause, cause.term < reply.term {
            throw CourseViolation(
                .oldLeadersAreRejected,
                "n\(id) is in term \(reply.term), but accepts a message from term \(cause.term).")
        }
        guard stage < .persistence || state.savedTerm == state.term else {
            throw CourseViolation(
                raft: .noReplyBeforeDurable,
                "n\(id) accepts the leader of term \(state.term), but its disk has term \(state.savedTerm).")
        }
        if index > state.durable, index <= state.log.count {
            throw CourseViolation(
                raft: .noReplyBeforeDurable, "n\(id) acknowledges entry \(index) before it writes it.")
        }
        self[id].promised =
            state.promised.term == state.term ? (state.term, max(index, state.promised.index)) : (state.term, index)
        if state.term(at: index) == reply.term || hasCommitted(id, at: index) { return }
        guard let cause, (cause.index...(cause.index + cause.entries.count)).contains(index) else {
            throw CourseViolation(
                raft: .matchIsAcknowledged,
                "n\(id) acknowledges index \(index), but the leader's message does not cover that entry.")
        }
        let isNew = index > cause.index
        let term = isNew ? cause.entries[index - cause.index - 1].term : cause.logTerm
        guard state.term(at: index) != term else { return }
        throw CourseViolation(
            raft: isNew || cause.kind == .snapshot ? .noReplyBeforeDurable : .logsMatch,
            "n\(id) acknowledges entry \(index) of term \(term), but the log on its disk has the terms "
                + "\(state.log.map(\.term)). Compare prevIndex and prevTerm, write, and only then reply.")
    }

    // MARK: Disks

    private func write(_ entries: [StudentEntry], from index: Int, in turn: Turn) throws(CourseViolation) {
        let id = turn.id
        let old = self[turn.id]
        guard index > old.snapshot.index, index <= old.durable + 1 else {
            throw CourseViolation(
                raft: .logIsConsecutive,
                "n\(id) writes at index \(index). Its log allows \(old.snapshot.index + 1) to \(old.durable + 1).")
        }
        let same = zip(old.log[(index - 1)...], entries).prefix { $0 == $1 }.count
        let first = index + same
        // Entries that were only sent so far stay if the write ends before them.
        if same < entries.count || first <= old.durable {
            if first <= old.log.count {
                trace?.truncate(id, old, from: first)
                try checkRemoval(from: first, in: turn)
            }
            self[id].log.removeSubrange((first - 1)...)
            // The diagram shows the entries also if one of them breaks a rule.
            defer { trace?.append(id, self[id], from: first, voters: voters(of: id), clients) }
            for entry in entries.dropFirst(same) { try append(entry, in: turn) }
        }
        self[id].durable = index - 1 + entries.count
        trace?.durable(id, self[id])
    }

    /// Checks that a member may remove its entries from `first` on. A follower may, unless a leader relies on them.
    private func checkRemoval(from first: Int, in turn: Turn) throws(CourseViolation) {
        let id = turn.id
        let state = self[turn.id]
        guard !turn.actsAsLeader else {
            throw CourseViolation(raft: .leaderOnlyAppends, "leader n\(id) removes entry \(first).")
        }
        if state.promised.term == state.term, first <= state.promised.index {
            throw CourseViolation(
                .onlyConflictsAreRemoved,
                "n\(id) removes entry \(first), which it has acknowledged in this term. The leader may have counted "
                    + "it. An append can be late, so remove entries only from the first one whose term differs.")
        }
        // A member that has missed the term of the commit may still obey an earlier leader (figure 8).
        if hasCommitted(id, at: first), committed[first - 1].inTerm <= state.term {
            throw CourseViolation(raft: .committedNeverChanges, "n\(id) removes entry \(first), which is committed.")
        }
    }

    private func append(_ entry: StudentEntry, in turn: Turn) throws(CourseViolation) {
        let id = turn.id
        let index = self[turn.id].log.count + 1
        let after = self[turn.id].log.last?.term ?? 0
        defer { self[id].log.append(entry) }
        if turn.actsAsLeader, entry.term == self[id].term {
            if isMembershipChange(entry) { try checkMembershipChange(by: id) }
            created[[index, entry.term]] = (entry, after)
        }
        guard let original = created[[index, entry.term]], original == (entry, after) else {
            throw CourseViolation(
                raft: .logsMatch,
                "n\(id) writes an entry of term \(entry.term) at index \(index), after one of term \(after). The "
                    + "leader of term \(entry.term) had no such log. Compare prevIndex and prevTerm before you write.")
        }
    }

    private func save(_ snapshot: StudentSnapshot, _ id: Int) throws(CourseViolation) {
        let index = snapshot.index
        let old = self[id].snapshot.index
        trace?.saveSnapshot(id, snapshot, keepsLog: index >= old && self[id].term(at: index) == snapshot.term)
        guard index >= old else {
            throw CourseViolation(
                raft: .indexesNeverFall, "n\(id) replaces its snapshot at \(old) with one at \(index).")
        }
        guard index > 0 else { return }
        guard index <= committed.count, committed[index - 1].entry.term == snapshot.term else {
            throw CourseViolation(
                raft: .stateMachinesAgree,
                "n\(id)'s snapshot ends with entry \(index) of term \(snapshot.term), which is not committed.")
        }
        if !hasCommitted(id, at: index) {
            self[id].log = committed.prefix(index).map(\.entry)
            self[id].durable = 0
        }
        self[id].durable = max(self[id].durable, index)
        try checkContents(of: snapshot, id)
        (self[id].snapshot, self[id].applied) = (snapshot, max(self[id].applied, index))
    }

    /// Checks that a snapshot has the members of its index, and no later value. A snapshot that was right when it was
    /// saved can be wrong when it is sent, if it shares memory with its member.
    private func checkContents(of snapshot: StudentSnapshot, _ id: Int) throws(CourseViolation) {
        let index = snapshot.index
        let voters = voters(of: id, upTo: snapshot.index)
        guard snapshot.members.sorted() == voters else {
            throw CourseViolation(
                raft: .configurationIsValid,
                "n\(id)'s snapshot has the members \(snapshot.members). At index \(index) they were \(voters).")
        }
        // The data can have any form, but each put writes a different value, so search it for the values of later puts.
        let strings = Set(snapshot.json["data"]?.strings ?? [])
        for position in committed.indices.dropFirst(index) {
            guard let value = clients.value(writtenBy: committed[position].entry.request), strings.contains(value)
            else { continue }
            throw CourseViolation(
                .snapshotsEndAtTheirIndex,
                "n\(id)'s snapshot ends at index \(index), but has the value \"\(value)\" of entry \(position + 1). A "
                    + "member that restores it applies that entry twice. Copy the data when you take a snapshot and "
                    + "when you restore one, so that later puts do not change it.")
        }
    }

    // MARK: Commits

    /// Checks and records a leader's commit. A leader shows its commit index in its messages, and by applying entries.
    private func commit(upTo index: Int, by id: Int) throws(CourseViolation) {
        guard index > committed.count else { return }
        var isAllowed = false
        defer { if !isAllowed { trace?.recordInvalidCommit(id, index, self[id]) } }
        let state = self[id]
        let voters = voters(of: id, possibleActivations[0])
        guard narrowActivations({ mayCommit(index, leader: id, $0) }) else {
            let holders = durableReplicas(of: index, leader: id).filter(voters.contains)
            throw CourseViolation(
                cluster: .commitsAreDurable,
                "n\(id) commits entry \(index), but of the members \(voters) only \(holders) have it on disk "
                    + "and have acknowledged it in this term. A reply can arrive twice, or in a later term."
                    + membershipHint
            )
        }
        guard stage < .repair || state.term(at: index) == state.term else {
            throw CourseViolation(
                raft: .leaderCommitsOwnTerm,
                "n\(id) is the leader in term \(state.term), and commits entry \(index) of term "
                    + "\(state.log[index - 1].term) by counting replicas. Another leader could still replace it.")
        }
        guard hasCommitted(id, at: committed.count) else {
            throw CourseViolation(
                raft: .stateMachinesAgree, "n\(id) commits a different entry at index \(committed.count).")
        }
        isAllowed = true
        for entry in state.log[committed.count..<index] {
            committed.append((entry, state.term))
            try clients.commit(entry.request)
        }
    }

    private func apply(_ index: Int, in turn: Turn) throws(CourseViolation) {
        let id = turn.id
        let applied = self[turn.id].applied
        guard index > applied else {
            throw CourseViolation(
                raft: .indexesNeverFall, "n\(id) applies entry \(index), but was already at \(applied).")
        }
        if turn.actsAsLeader { try commit(upTo: turn.lastApplied, by: id) }
        if index == turn.lastApplied || !hasCommitted(id, at: index) { trace?.apply(id, index, self[id]) }
        guard index == applied + 1, index <= committed.count else {
            let fault = index == applied + 1 ? "no leader has committed it" : "the last one was \(applied)"
            throw CourseViolation(.committedIsAppliedInOrder, "n\(id) applies entry \(index), but \(fault).")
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
