// InvariantTests.swift: violations of the rules in RaftInvariants.swift are detected, and bad input is handled safely.
//
// READ NEXT  BenchmarkTests.swift

import Bytes
import Identifiers
import Raft
import RaftMessages
import RandomGenerator
import Testing
import Trace

@Suite("Raft invariants and invalid input")
struct InvariantTests {
    /// One of three voters. `entries` lists the term of each log entry. The entries' data is the member's ID, so it
    /// differs between members.
    private func member(
        _ id: MemberID, term: Term = 1, entries: [Term] = [], commit: LogIndex = 0, flaws: Raft.Flaws = []
    ) -> Raft {
        var stored = Raft.PersistentState()
        stored.confState.voters = [1, 2, 3]
        stored.hardState.term = term
        stored.hardState.commit = commit
        stored.entries = entries.enumerated().map { offset, term in
            Entry(term: term, index: LogIndex(rawValue: UInt64(offset + 1)), data: ByteSlice(utf8: "\(id)"))
        }
        var options = Raft.Options()
        options.preVote = false
        options.flaws = flaws
        return Raft(id: id, options: options, restoring: stored)
    }

    /// Returns `raft` after it has campaigned and won with the vote of `voter`.
    private func elected(_ raft: Raft, by voter: MemberID) -> Raft {
        var raft = raft
        var output = Raft.Output()
        raft.step(.campaign, into: &output)
        raft.step(.durable(Raft.Ticket(rawValue: 1)), into: &output)
        var vote = Message()
        vote.type = .voteResp
        vote.from = voter
        vote.to = raft.id
        vote.term = raft.term
        raft.step(.received(vote), into: &output)
        #expect(raft.role == .leader)
        return raft
    }

    @Test("Raft-E4: two leaders in one term are detected")
    func detectsTwoLeaders() throws {
        var checker = Raft.ClusterChecker()
        try checker.observe(elected(member(1), by: 3))
        #expect(throws: Raft.Violation.self) { try checker.observe(elected(member(2), by: 3)) }
    }

    @Test("Raft-R2: different entries with the same index and term are detected")
    func detectsLogMismatch() throws {
        var checker = Raft.ClusterChecker()
        try checker.observe(member(1, entries: [1, 1]))
        let violation = #expect(throws: Raft.Violation.self) { try checker.observe(member(2, entries: [1, 1])) }
        #expect(violation?.rule == .logsMatch)
    }

    @Test("Raft-R4: a leader that lacks a committed entry is detected")
    func detectsIncompleteLeader() throws {
        var checker = Raft.ClusterChecker()
        try checker.observe(member(1, entries: [1, 1], commit: 2))
        let violation = #expect(throws: Raft.Violation.self) { try checker.observe(elected(member(2, term: 1), by: 3)) }
        #expect(violation?.rule == .leadersAreComplete)
    }

    @Test("Raft-R5: members that commit different entries at one index are detected")
    func detectsConflictingCommits() throws {
        var checker = Raft.ClusterChecker()
        try checker.observe(member(1, entries: [1], commit: 1))
        let violation = #expect(throws: Raft.Violation.self) {
            try checker.observe(member(2, term: 2, entries: [2], commit: 1))
        }
        #expect(violation?.rule == .stateMachinesAgree)
    }

    @Test("Raft-E1, Raft-L3, Raft-L4: the term and the commit index never decrease, and committed entries never change")
    func detectsInvalidTransitions() throws {
        func violatedRule(_ before: Raft, _ after: Raft) -> Raft.Rule? {
            do { try Raft.check(from: before, to: after) } catch { return error.rule }
            return nil
        }
        #expect(violatedRule(member(1, term: 3), member(1, term: 2)) == .termNeverFalls)
        #expect(
            violatedRule(member(1, entries: [1, 1], commit: 2), member(1, entries: [1, 1], commit: 1))
                == .indexesNeverFall)
        #expect(violatedRule(member(1, term: 2), member(1, term: 2)) == nil)
        let leader = elected(member(1), by: 2)
        #expect(violatedRule(leader, member(1, term: 3, entries: [3])) == nil)
        #expect(violatedRule(member(1, entries: [1], commit: 1), member(1, term: 2, entries: [2], commit: 1)) != nil)
    }

    @Test("Raft-C4: a restart never stops between two bootstrap entries, and a campaign from there is detected")
    func restartsWithAllFounders() throws {
        // The state machine had applied the first of three bootstrap entries, and the commit index was lost.
        var stored = Raft.PersistentState()
        stored.hardState.term = 1
        stored.entries = (1...3).map { Entry(type: .confChange, term: 1, index: LogIndex(rawValue: $0)) }
        stored.confState.voters = [1]
        stored.committed = 1
        stored.applied = 1

        func violatedRule(flaws: Raft.Flaws) -> Raft.Rule? {
            var options = Raft.Options()
            options.flaws = flaws
            var raft = Raft(id: 1, options: options, restoring: stored)
            var output = Raft.Output()
            raft.step(.campaign, into: &output)
            var checker = Raft.ClusterChecker()
            do { try checker.observe(raft) } catch { return error.rule }
            return nil
        }
        #expect(violatedRule(flaws: []) == nil)
        #expect(violatedRule(flaws: .splitsBootstrap) == .foundersComeTogether)
    }

    @Test("a restart doesn't commit a change that a leader appended in term 1, as RaftNode's first leader can")
    func keepsChangeFromFirstTermUncommitted() {
        var stored = Raft.PersistentState()
        stored.confState.voters = [1, 2, 3]
        stored.hardState = HardState(term: 1, commit: 1)
        stored.entries = [Entry(term: 1, index: 1), Entry(type: .confChange, term: 1, index: 2)]
        #expect(Raft(id: 1, restoring: stored).log.committed == 1)
    }

    @Test("Raft-D2: a vote request that doesn't wait for the fsync is detected")
    func detectsVoteRequestBeforeFsync() throws {
        var raft = member(1)
        var output = Raft.Output()
        raft.step(.campaign, into: &output)
        try raft.check(output)
        var vote = Message()
        vote.type = .vote
        vote.to = 2
        output.effects.append(.send(vote, event: .none))
        #expect(throws: Raft.Violation.self) { try raft.check(output) }
    }

    /// Member 2 inherits a membership change at entry 2 that it does not know to be committed, and is elected.
    private func memberWithInheritedChange(flaws: Raft.Flaws) throws -> Raft {
        var raft = member(2, entries: [1], flaws: flaws)
        var append = Message(type: .app, to: 2, from: 1, term: 1, logTerm: 1, index: 1)
        let change = Raft.Change.single(ConfChange(type: .addLearnerNode, nodeID: 4))
        append.entries = [Entry(type: .confChange, term: 1, index: 2, data: change.entry.data)]
        var output = Raft.Output()
        raft.step(.received(append), into: &output)
        raft.step(.durable(Raft.Ticket(rawValue: 1)), into: &output)
        raft.step(.campaign, into: &output)
        raft.step(.durable(Raft.Ticket(rawValue: 2)), into: &output)
        raft.step(.received(Message(type: .voteResp, to: 2, from: 3, term: 2)), into: &output)
        #expect(raft.role == .leader && raft.log.committed == 0)
        return raft
    }

    @Test("Raft-C2: a new leader rejects membership changes while an inherited one is unapplied")
    func inheritedChangeBlocksNewOnes() throws {
        var leader = try memberWithInheritedChange(flaws: [])
        try leader.check()
        var output = Raft.Output()
        let change = Raft.Change.single(ConfChange(type: .removeNode, nodeID: 3))
        leader.step(.proposeChange(change), into: &output)
        #expect(output.effects.contains(.rejectProposal(.changePending(at: 2), [change.entry])))
        try leader.check()

        let forgetful = try memberWithInheritedChange(flaws: .forgetsInheritedChange)
        #expect(throws: Raft.Violation.self) { try forgetful.check() }
        var checker = Raft.ClusterChecker()
        let violation = #expect(throws: Raft.Violation.self) { try checker.observe(forgetful) }
        #expect(violation?.rule == .oneChangeAtATime)
    }

    @Test("Raft-P2: a match index beyond the end of the follower's log is detected")
    func detectsUnacknowledgedMatch() throws {
        var checker = Raft.ClusterChecker()
        var leader = elected(member(1), by: 2)
        try checker.observe(member(2, term: 2))
        try checker.observe(leader)
        var output = Raft.Output()
        leader.step(.received(Message(type: .appResp, to: 1, from: 2, term: 2, index: 1)), into: &output)
        let violation = #expect(throws: Raft.Violation.self) { try checker.observe(leader) }
        #expect(violation?.rule == .matchIsAcknowledged)
    }

    @Test("Raft-V1, Raft-D4: a read before the term's first commit and an unsaved vote are detected")
    func detectsEarlyReadAndUnsavedVote() throws {
        let leader = elected(member(1), by: 2)
        var early = Raft.Output()
        early.effects.append(.send(Message(type: .readIndexResp, to: 2, from: 1, term: 2), event: .none))
        var violation = #expect(throws: Raft.Violation.self) { try leader.check(early) }
        #expect(violation?.rule == .readsFollowFirstCommit)
        var raft = member(1, flaws: .voteNotPersisted)
        var output = Raft.Output()
        raft.step(.campaign, into: &output)
        violation = #expect(throws: Raft.Violation.self) { try raft.check(output) }
        #expect(violation?.rule == .voteIsWritten)
    }

    @Test("Raft-D4: a vote is fsynced before the reply is sent, even if the term hasn't changed")
    func fsyncsVoteInKnownTerm() throws {
        var raft = member(2, entries: [1])
        var disk = HardState(term: 1)
        for (candidate, index, isGranted) in [(1, 0, false), (3, 1, true)] as [(MemberID, LogIndex, Bool)] {
            let before = raft
            var output = Raft.Output()
            let logTerm: Term = index == 0 ? 0 : 1
            raft.step(
                .received(Message(type: .vote, to: 2, from: candidate, term: 2, logTerm: logTerm, index: index)),
                into: &output)
            try raft.check(output)
            try Raft.check(from: before, to: raft)
            // Only writes that must be synced are certain to survive a crash.
            for case .persist(let write) in output.effects where write.mustSync { disk = write.hardState ?? disk }
            #expect(disk.term == 2 && disk.vote == (isGranted ? candidate : .none))
        }
    }

    @Test("a follower commits only entries that it has compared with the leader's")
    func followerCommitsOnlyMatchedEntries() {
        var raft = member(2, entries: [1, 1, 1])
        var output = Raft.Output()
        // The leader's log agrees with entry 1. Entries 2 and 3 are of an earlier leader.
        let append = Message(type: .app, to: 2, from: 1, term: 2, logTerm: 1, index: 1, commit: 3)
        raft.step(.received(append), into: &output)
        #expect(raft.log.committed == 1)
    }

    @Test("a member does not campaign with a committed change that it has not applied")
    func unappliedChangeBlocksCampaign() {
        var stored = Raft.PersistentState()
        stored.confState.voters = [1, 2, 3]
        stored.hardState = HardState(term: 1, commit: 1)
        let change = Raft.Change.single(ConfChange(type: .removeNode, nodeID: 3))
        stored.entries = [Entry(type: .confChange, term: 1, index: 1, data: change.entry.data)]
        var raft = Raft(id: 1, restoring: stored)
        var output = Raft.Output()
        raft.step(.campaign, into: &output)
        #expect(raft.role == .follower)
        raft.step(.tick, into: &output)
        raft.step(.appliedChange(change.asV2, at: 1), into: &output)
        raft.step(.campaign, into: &output)
        #expect(raft.role == .preCandidate)
    }

    @Test("a snapshot is restored only once it's durable, and the member can't campaign until it's applied")
    func restoresSnapshotOnlyWhenDurable() throws {
        var raft = member(2)
        var output = Raft.Output()
        let entry = Entry(term: 2, index: 1, data: "x")
        raft.step(.received(Message(type: .app, to: 2, from: 1, term: 2, entries: [entry])), into: &output)
        let members = ConfState(voters: [1, 2, 3])
        let snapshot = Snapshot(metadata: SnapshotMetadata(confState: members, index: 9, term: 2))
        raft.step(.received(Message(type: .snap, to: 2, from: 1, term: 2, snapshot: snapshot)), into: &output)

        // Write 1 holds the entry, and write 2 the snapshot.
        output.removeAll()
        raft.step(.durable(Raft.Ticket(rawValue: 1)), into: &output)
        raft.step(.campaign, into: &output)
        #expect(output.effects.isEmpty && raft.role == .follower)
        raft.step(.durable(Raft.Ticket(rawValue: 2)), into: &output)
        #expect(output.effects.contains(.restore(snapshot)))
        raft.step(.campaign, into: &output)
        #expect(raft.role == .follower)
        raft.step(.applied(through: 9), into: &output)
        raft.step(.campaign, into: &output)
        #expect(raft.role == .candidate)
        try raft.check()
    }

    @Test("a membership change that exceeds the limit for uncommitted bytes does not block later changes")
    func rejectedChangeDoesNotBlockLaterOnes() throws {
        var stored = Raft.PersistentState()
        stored.confState.voters = [1]
        var options = Raft.Options()
        options.maxUncommittedBytes = 10
        var raft = Raft(id: 1, options: options, restoring: stored)
        var output = Raft.Output()
        // Elect the only voter: write 1 is its vote, and write 2 the first entry of its term.
        raft.step(.campaign, into: &output)
        raft.step(.durable(Raft.Ticket(rawValue: 1)), into: &output)
        raft.step(.durable(Raft.Ticket(rawValue: 2)), into: &output)
        raft.step(.applied(through: 1), into: &output)
        raft.step(.propose([Entry(data: "ten bytes.")]), into: &output)
        let change = Raft.Change.single(ConfChange(type: .addLearnerNode, nodeID: 2, context: "long"))
        raft.step(.proposeChange(change), into: &output)
        #expect(output.effects.contains(.rejectProposal(.tooMuchUncommitted(bytes: 10), [change.entry])))

        // Once the ten bytes are applied, there's room for the change.
        raft.step(.durable(Raft.Ticket(rawValue: 3)), into: &output)
        raft.step(.applied(through: 2), into: &output)
        output.removeAll()
        raft.step(.proposeChange(change), into: &output)
        #expect(raft.log.last.index == 3 && raft.log[3].type == .confChange, "\(output.effects)")
    }

    // MARK: - Mistakes by the caller trap

    @Test("reporting an unknown write as durable traps")
    func unknownTicketTraps() async {
        await #expect(processExitsWith: .failure) {
            var raft = Raft(id: 1)
            var output = Raft.Output()
            raft.step(.durable(Raft.Ticket(rawValue: 9)), into: &output)
        }
    }

    @Test("reporting entries as applied before Raft has handed them out traps")
    func applyingUnknownEntriesTraps() async {
        await #expect(processExitsWith: .failure) {
            var raft = Raft(id: 1)
            var output = Raft.Output()
            raft.step(.applied(through: 7), into: &output)
        }
    }

    @Test("contradictory options are rejected with a reason")
    func rejectsInvalidOptions() {
        var options = Raft.Options()
        #expect(options.problem == nil)
        options.heartbeatTicks = 10
        #expect(options.problem?.contains("electionTicks") == true)
        options = Raft.Options()
        options.readMode = .leaseBased
        options.checkQuorum = false
        #expect(options.problem?.contains("checkQuorum") == true)
        options = Raft.Options()
        options.maxInflightBytes = 10
        #expect(options.problem?.contains("maxInflightBytes") == true)
        options = Raft.Options()
        options.heartbeatTicks = 0
        #expect(options.problem?.contains("heartbeatTicks") == true)
        options = Raft.Options()
        options.maxInflightMessages = 0
        #expect(options.problem?.contains("maxInflightMessages") == true, "the leader could never send an entry")
    }

    // MARK: - Bad messages from other members never trap

    @Test("a heartbeat with a commit index beyond the end of the log raises an alarm")
    func lostLogRaisesAlarm() {
        var raft = member(2)
        var output = Raft.Output()
        var heartbeat = Message()
        heartbeat.type = .heartbeat
        heartbeat.from = 1
        heartbeat.to = 2
        heartbeat.term = 4
        heartbeat.commit = 7
        raft.step(.received(heartbeat), into: &output)
        #expect(output.effects.contains(.alarm(.logLost(committedElsewhere: 7, last: 0, leader: 1))))
        #expect(raft.log.committed == 0)
    }

    @Test("random messages never crash a member or violate an invariant", arguments: PartsTests.seeds)
    func survivesRandomMessages(seed: UInt64) throws {
        var random = RandomGenerator(seed: seed)
        var raft = member(1, entries: [1, 1, 1], commit: 1)
        var output = Raft.Output()
        var ticket = Raft.Ticket.zero
        for _ in 0..<2_000 {
            let before = raft
            output.removeAll()
            // Five in twelve inputs are local events, and the rest are random messages.
            switch random.roll(12) {
            case 0: raft.step(.tick, into: &output)
            case 1: raft.step(.campaign, into: &output)
            case 2: raft.step(.propose([Entry(data: "x")]), into: &output)
            case 3: raft.step(.durable(ticket), into: &output)
            case 4: raft.step(.readIndex(context: "r"), into: &output)
            default: raft.step(.received(message(&random, term: raft.term)), into: &output)
            }
            try raft.check()
            try Raft.check(from: before, to: raft)
            for effect in output.effects {
                switch effect {
                case .persist(let write): ticket = write.ticket
                case .apply(_, let through): raft.step(.applied(through: through), into: &output)
                case .restore(let snapshot): raft.step(.applied(through: snapshot.metadata.index), into: &output)
                default: break
                }
            }
        }
    }

    /// A random message. Most of its numbers are plausible.
    private func message(_ random: inout RandomGenerator, term: Term) -> Message {
        /// Usually small enough to be near the member's real terms and indexes, but sometimes huge, to provoke
        /// overflows.
        func number(_ random: inout RandomGenerator) -> UInt64 {
            switch random.roll(20) {
            case 0: return UInt64.max
            case 1: return UInt64(Int64.max)
            case 2: return 1 << 61
            default: return UInt64(random.roll(8))
            }
        }
        var message = Message()
        message.type = MessageType(rawValue: Int32(random.roll(26)))
        message.from = MemberID(rawValue: UInt64(random.roll(5)))
        message.to = 1
        message.term =
            random.happens(perMille: 50)
            ? Term(rawValue: number(&random)) : Term(rawValue: term.rawValue + UInt64(random.roll(2)))
        message.logTerm = Term(rawValue: number(&random))
        message.index = LogIndex(rawValue: number(&random))
        message.commit = LogIndex(rawValue: number(&random))
        message.reject = random.happens(perMille: 300)
        message.rejectHint = LogIndex(rawValue: number(&random))
        if random.happens(perMille: 200) { message.context = Raft.campaignTransfer }
        for _ in 0..<random.roll(4) {
            var entry = Entry()
            entry.term = Term(rawValue: number(&random))
            entry.index =
                random.happens(perMille: 800)
                ? LogIndex(rawValue: message.index.rawValue &+ UInt64(message.entries.count + 1))
                : LogIndex(rawValue: number(&random))
            entry.type = EntryType(rawValue: Int32(random.roll(5)))
            entry.data = random.happens(perMille: 300) ? "\u{1}bad" : ""
            message.entries.append(entry)
        }
        if message.type == .snap, random.happens(perMille: 800) {
            var snapshot = Snapshot()
            snapshot.metadata.index = LogIndex(rawValue: number(&random))
            snapshot.metadata.term = Term(rawValue: number(&random))
            snapshot.metadata.confState.voters = (0..<random.roll(4)).map { MemberID(rawValue: UInt64($0)) }
            snapshot.metadata.confState.learners = random.happens(perMille: 200) ? [1, 2] : []
            message.snapshot = snapshot
        }
        return message
    }
}
