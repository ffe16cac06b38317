// PartsTests.swift: Raft's data structures, mostly tested by comparing them with simple models.
//
// READ NEXT  InvariantTests.swift

import Bytes
import Identifiers
import Raft
import RaftMessages
import RandomGenerator
import Testing

@Suite("Raft's data structures")
struct PartsTests {
    static let seeds = (0..<UInt64(Settings.seeds)).map { Settings.firstSeed + $0 }

    // MARK: Quorums

    private func voters(_ incoming: [MemberID], _ outgoing: [MemberID]) -> Raft.JointMajority {
        Raft.Configuration(ConfState(voters: incoming, votersOutgoing: outgoing)).voters
    }

    @Test("the commit index is the median of the voters' acknowledged indexes", arguments: seeds)
    func commitIndexIsMedian(seed: UInt64) {
        var random = RandomGenerator(seed: seed)
        for _ in 0..<200 {
            let members = (1...UInt64(1 + random.roll(7))).map { MemberID(rawValue: $0) }
            let majority = Raft.Majority(members.shuffled(using: &random))
            var acknowledged: [MemberID: LogIndex] = [:]
            for member in members where random.happens(perMille: 800) {
                acknowledged[member] = LogIndex(rawValue: UInt64(random.roll(6)))
            }
            let sorted = members.map { acknowledged[$0] ?? .zero }.sorted(by: >)
            #expect(majority.committed { acknowledged[$0] ?? .zero } == sorted[members.count / 2])
        }
    }

    @Test("a vote is decided exactly when the missing replies cannot change it", arguments: seeds)
    func voteIsDecidedOnceCertain(seed: UInt64) {
        var random = RandomGenerator(seed: seed)
        for _ in 0..<100 {
            let all = (1...5 as ClosedRange<UInt64>).map { MemberID(rawValue: $0) }
            let incoming = all.filter { _ in random.happens(perMille: 600) }
            let joint = voters(incoming, all.filter { _ in random.happens(perMille: 500) })
            var replies: [MemberID: Bool] = [:]
            for member in all where random.happens(perMille: 600) { replies[member] = random.happens(perMille: 500) }
            let missing = all.filter { replies[$0] == nil }
            // Try all combinations of the missing replies.
            var outcomes: Set<Raft.VoteResult> = []
            for choice in 0..<(1 << missing.count) {
                var final = replies
                for (offset, member) in missing.enumerated() { final[member] = choice >> offset & 1 == 1 }
                outcomes.insert(joint.result { final[$0] })
            }
            let expected: Raft.VoteResult = outcomes.count == 1 ? outcomes.first! : .pending
            #expect(joint.result { replies[$0] } == expected)
        }
    }

    @Test("any two quorums of a configuration share an incoming voter")
    func quorumsIntersect() {
        let all = (1...5 as ClosedRange<UInt64>).map { MemberID(rawValue: $0) }
        func subset(_ bits: Int) -> [MemberID] { all.enumerated().filter { bits >> $0.offset & 1 == 1 }.map(\.element) }
        // Each set of members is a five-bit mask. Try every incoming set against a sample of outgoing ones.
        for incoming in 1..<32 {
            for outgoing in [0, 7, 19, 28, 31] {
                let joint = voters(subset(incoming), subset(outgoing))
                let quorums = (0..<32).filter { bits in joint.result { subset(bits).contains($0) } == .won }
                for one in quorums {
                    for other in quorums { #expect(one & other & incoming != 0, "quorums \(one) and \(other)") }
                }
            }
        }
    }

    @Test("an empty set of voters doesn't limit the commit index")
    func emptyMajorityCommitsEverything() {
        #expect(Raft.Majority().committed { _ in .zero } == LogIndex(rawValue: .max))
    }

    // MARK: Changes

    @Test("a configuration without voters is invalid, on its own or as half of a joint one")
    func configurationNeedsVoters() throws {
        let window = Raft.Inflights(maxMessages: 4)
        var empty = try Raft.ProgressTracker(ConfState(), next: 1, emptyInflights: window)
        let additions = [ConfChangeSingle(type: .addNode, nodeID: 1), ConfChangeSingle(type: .addNode, nodeID: 2)]
        #expect(throws: Raft.ChangeError.removesAllVoters) { try empty.validate() }
        #expect(throws: Raft.ChangeError.noVoters) { try empty.enterJoint(additions, autoLeave: false, last: 1) }

        // The error mustn't suggest that a joint change would be allowed to do this.
        var pair = try Raft.ProgressTracker(ConfState(voters: [1, 2]), next: 1, emptyInflights: window)
        let removals = additions.map { ConfChangeSingle(type: .removeNode, nodeID: $0.nodeID) }
        #expect(throws: Raft.ChangeError.removesAllVoters) { try pair.applySimple(removals, last: 1) }
    }

    @Test(
        "random membership changes keep the configuration valid, and old and new quorums overlap",
        arguments: seeds)
    func changesPreserveQuorumOverlap(seed: UInt64) throws {
        var random = RandomGenerator(seed: seed)
        var state = ConfState()
        state.voters = [1, 2, 3]
        var tracker = try Raft.ProgressTracker(state, next: 1, emptyInflights: Raft.Inflights(maxMessages: 4))
        for step in 0..<200 {
            let before = tracker.configuration
            let types: [ConfChangeType] = [.addNode, .removeNode, .addLearnerNode, .updateNode]
            let changes = (0..<(1 + random.roll(3))).map { _ in
                ConfChangeSingle(type: types[random.roll(4)], nodeID: MemberID(rawValue: UInt64(1 + random.roll(6))))
            }
            let last = LogIndex(rawValue: UInt64(step))
            do {
                switch random.roll(3) {
                case 0: try tracker.applySimple(changes, last: last)
                case 1: try tracker.enterJoint(changes, autoLeave: random.happens(perMille: 500), last: last)
                default: try tracker.leaveJoint()
                }
            } catch { #expect(tracker.configuration == before, "a rejected change must change nothing") }
            try tracker.validate()
            for one in quorums(of: before) {
                for other in quorums(of: tracker.configuration) {
                    #expect(!one.isDisjoint(with: other), "\(before) then \(tracker.configuration)")
                }
            }
        }
    }

    /// Every subset of the voters that can win a vote.
    private func quorums(of configuration: Raft.Configuration) -> [Set<MemberID>] {
        let voters = configuration.voters.all
        return (0..<(1 << voters.count)).compactMap { bits in
            let set = Set(voters.enumerated().filter { bits >> $0.offset & 1 == 1 }.map(\.element))
            return configuration.voters.result { set.contains($0) } == .won ? set : nil
        }
    }

    // MARK: The log

    @Test("a log has the same entries as an array after the same changes", arguments: seeds)
    func logMatchesArrayModel(seed: UInt64) {
        var random = RandomGenerator(seed: seed)
        var log = Raft.Log(base: Raft.Position(index: 5, term: 1), committed: 5, applied: 5)
        var model: [Entry] = []
        var term: Term = 1
        for _ in 0..<300 {
            // Pick an operation: append (half of the time), truncate, commit and apply, compact, or read.
            switch random.roll(10) {
            case 0..<5:
                if random.happens(perMille: 200) { term = term.next }
                let fresh = (0..<(1 + random.roll(100))).map { offset in
                    Entry(term: term, index: log.last.index + (offset + 1), data: ByteSlice(utf8: "\(random.roll(9))"))
                }
                log.append(fresh)
                model += fresh
            case 5 where log.last.index > log.committed:
                let uncommitted = log.last.index - log.committed
                let from = log.committed + (1 + random.roll(uncommitted))
                log.truncate(from: from)
                model.removeAll { $0.index >= from }
            case 6:
                let through = log.committed + random.roll(log.last.index - log.committed + 1)
                log.commit(through: through)
                log.markDurable(through: through)
                log.markApplying(through: through)
                log.markApplied(through: through)
            case 7:
                let through = log.base.index + random.roll(log.applied - log.base.index + 1)
                log.compact(through: through)
                model.removeAll { $0.index <= through }
            default:
                // A read stops at its size limit, but always includes the first entry.
                let from = log.first + random.roll(model.count + 1)
                let limit = random.roll(40)
                var expected: [Entry] = []
                var size = 0
                for entry in model where entry.index >= from {
                    size += entry.data.count
                    if !expected.isEmpty, size > limit { break }
                    expected.append(entry)
                }
                #expect(log.entries(from: from, through: log.last.index, limit: limit) == expected)
            }
            #expect(log.entries.count == model.count && log.last.index == model.last?.index ?? log.base.index)
            if let entry = model.randomElement(using: &random) {
                #expect(log[entry.index] == entry && log.term(at: entry.index) == entry.term)
            }
            #expect(log.term(at: log.base.index) == log.base.term && log.term(at: log.last.index.next) == nil)
        }
        #expect(log.entries == model)
    }

    @Test("the search for the last common entry skips whole terms")
    func conflictSearchSkipsTerms() {
        func log(_ terms: [UInt64]) -> Raft.Log {
            let entries = terms.enumerated().map { offset, term in
                Entry(term: Term(rawValue: term), index: LogIndex(rawValue: UInt64(offset + 1)))
            }
            return Raft.Log(
                base: Raft.Position(index: 0, term: 0), entries: entries, committed: 0, applied: 0)
        }
        // These are the logs from the diagram in Log.swift.
        let leader = log([1, 3, 3, 3, 5, 5, 5, 5, 5])
        let follower = log([1, 1, 1, 1, 2, 2])
        let hint = follower.agreement(notAfter: 6, termAtMost: 5)
        #expect(hint == Raft.Position(index: 6, term: 2))
        #expect(leader.agreement(notAfter: hint.index, termAtMost: hint.term) == Raft.Position(index: 1, term: 1))
    }

    // MARK: Messages in flight

    @Test("messages in flight are freed in order", arguments: seeds)
    func freesInflightsInOrder(seed: UInt64) {
        var random = RandomGenerator(seed: seed)
        var inflights = Raft.Inflights(maxMessages: 1 + random.roll(20), maxBytes: 50)
        var model: [(last: LogIndex, bytes: Int)] = []
        var last = LogIndex.zero
        for _ in 0..<500 {
            if random.happens(perMille: 600), !inflights.isFull {
                last += 1 + random.roll(3)
                let bytes = random.roll(10)
                inflights.add(last: last, bytes: bytes)
                model.append((last, bytes))
            } else if random.happens(perMille: 50) {
                inflights.removeAll()
                model = []
            } else if last > .zero {
                let index = last - random.roll(min(5, Int(last.rawValue)))
                inflights.free(through: index)
                model.removeAll { $0.last <= index }
            }
            #expect(inflights.indexes == model.map(\.last) && inflights.bytes == model.reduce(0) { $0 + $1.bytes })
        }
    }

    // MARK: Writes in progress

    @Test("entries replaced during a write aren't marked durable when that write completes")
    func staleWriteSkipsReplacedEntries() {
        var writes = Raft.Writes()
        let first = writes.issue(last: 5)
        let second = writes.issue(last: 9)
        writes.truncate(from: 4)
        let third = writes.issue(last: 6)
        // The entries from index 4 on were replaced, so the first two writes only count up to index 3.
        #expect(writes.finish(through: first) == 3)
        #expect(writes.finish(through: second) == 3)
        #expect(writes.finish(through: third) == 6)
        #expect(writes.isIdle)
    }
}
