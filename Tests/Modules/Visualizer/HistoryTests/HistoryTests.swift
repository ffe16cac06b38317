// HistoryTests.swift: merging the traces of several members into one history, without using clocks.

import Bytes
import Disk
import Files
import Foundation
import History
import Identifiers
import Member
import Raft
import RaftMessages
import RandomGenerator
import Simulator
import TLAExport
import TestSupport
import Testing
import Trace

/// Builds a record for a handwritten trace. `name` is a message's connection and its number on that connection, which
/// pair a send with its receipt. `wall` is in nanoseconds.
private func record(
    _ member: MemberID, _ sequence: UInt64, epoch: UInt64 = 1, causes: [UInt64] = [], name: (UInt64, UInt64)? = nil,
    wall: Int64? = nil, _ event: Event
) -> TraceRecord {
    TraceRecord(
        member: member, epoch: BootEpoch(rawValue: epoch), sequence: EventSequence(rawValue: sequence),
        causes: causes.map { EventSequence(rawValue: $0) },
        message: name.map { MessageName(ConnectionID(rawValue: $0.0), $0.1) },
        time: wall.map { TraceTime(monotonic: UInt64(bitPattern: $0), wall: $0) }, event: event)
}

/// A filler event that involves no other member.
private let tick = Event.timeoutDrawn(TimeoutDrawn(ticks: 1))

private func sent(to member: MemberID, after ticket: UInt64 = 0) -> Event {
    var message = TraceMessage()
    message.to = member
    return .raftMessageSent(RaftMessageSent(message: message, afterTicket: ticket))
}

private func received(from member: MemberID) -> Event {
    var message = TraceMessage()
    message.from = member
    return .raftMessageReceived(RaftMessageReceived(message: message))
}

private func history(_ records: [TraceRecord]) -> CausalHistory {
    var loader = HistoryLoader()
    for record in records { loader.add(record) }
    return loader.finish()
}

/// Each event as "member/boot/sequence", in causal order.
private func order(_ history: CausalHistory) -> [String] {
    history.order.map { event in
        let record = history.record(at: Int(event))
        return "\(record.member)/\(record.epoch.rawValue)/\(record.sequence.rawValue)"
    }
}

@Suite struct HistoryTests {
    @Test("a message is ordered as sent before it's received, regardless of file order and clocks")
    func sendPrecedesReceive() {
        let records = [
            record(1, 1, wall: 9_000_000, tick), record(1, 2, wall: 8_000_000, tick),
            record(1, 3, name: (7, 1), wall: 7_000_000, sent(to: 2)),
            record(2, 1, name: (7, 1), wall: -5, received(from: 1)), record(2, 2, name: (8, 1), wall: -6, sent(to: 1)),
            record(1, 4, name: (8, 1), wall: 0, received(from: 2)),
        ]
        let merged = history(records)
        #expect(order(merged) == ["1/1/1", "1/1/2", "1/1/3", "2/1/1", "2/1/2", "1/1/4"])
        #expect(merged.order.map { merged.lamport(of: Int($0)) } == [1, 2, 3, 4, 5, 6])
        #expect(merged.problems.count == 0)
        #expect(merged.partner(of: 2) == 4 && merged.partner(of: 4) == 2)
        for seed in 0..<20 {
            var random = RandomGenerator(seed: UInt64(seed))
            let shuffled = history(records.shuffled(using: &random))
            #expect(order(shuffled) == order(merged))
            #expect(shuffled.record(at: 5) == merged.record(at: 5))
        }
    }

    @Test("a later boot comes after all events of the earlier one")
    func bootsAreOrdered() {
        let merged = history([record(1, 1, epoch: 2, tick), record(1, 1, tick), record(1, 2, tick), record(2, 1, tick)])
        #expect(order(merged) == ["1/1/1", "2/1/1", "1/1/2", "1/2/1"])
        #expect(merged.boots.map(\.epoch.rawValue) == [1, 2, 1])
    }

    @Test("a member whose trace ends early has crashed, unless it was silent for a similar time before")
    func crashIsInferredFromSilence() {
        let started = Event.memberStarted(MemberStarted(name: "n", cluster: 1, version: ""))

        // Member 2's trace lasts 16 s, while member 1's ends after 6 s or 1 s. An inferred crash adds one event.
        for (last, crashes) in [(6_000_000_000, 0), (1_000_000_000, 1)] as [(Int64, Int)] {
            let merged = history([
                record(1, 1, wall: 0, started), record(1, 2, wall: last, tick), record(2, 1, wall: 0, started),
                record(2, 2, wall: 16_000_000_000, tick),
            ])
            #expect(merged.count == 4 + crashes)
        }
    }

    @Test("a message that waits for the WAL is sent when its write is durable, or immediately if it already is")
    func sendWaitsForDurableWrite() {
        let durable = Event.writeDurable(WriteDurable(ticket: 5, index: 3))
        let waits = history([
            record(1, 1, name: (7, 1), sent(to: 2, after: 5)), record(1, 2, tick), record(1, 3, durable),
            record(2, 1, name: (7, 1), received(from: 1)),
        ])
        #expect(order(waits).last == "2/1/1")
        let leaves = history([
            record(1, 1, durable), record(1, 2, name: (7, 1), sent(to: 2, after: 5)), record(1, 3, tick),
            record(1, 4, .writeDurable(WriteDurable(ticket: 6, index: 4))),
            record(2, 1, name: (7, 1), received(from: 1)),
        ])
        #expect(leaves.lamport(of: 4) == 3)
    }

    @Test("a sent message counts as lost only if its receiver was traced")
    func lossRequiresTracedReceiver() {
        let merged = history([
            record(1, 1, name: (7, 1), sent(to: 2)), record(1, 2, name: (9, 1), sent(to: 3)),
            record(1, 3, name: (7, 2), sent(to: 2)), record(2, 1, name: (7, 2), received(from: 1)),
            record(2, 2, name: (7, 2), received(from: 1)),
        ])
        #expect(merged.lostMessages == [0])
        #expect((0..<merged.count).count(where: merged.isDuplicateReceive) == 1)
        #expect(merged.partner(of: 2) == 3 && merged.partner(of: 4) == 2)
    }

    @Test("gaps, conflicting events, invalid causes and receives without a send are reported")
    func traceProblemsAreReported() {
        let merged = history([
            record(1, 1, tick), record(1, 4, tick),
            record(1, 9, .gap(Gap(first: .init(rawValue: 5), last: .init(rawValue: 9)))),
            record(1, 4, .timeoutDrawn(TimeoutDrawn(ticks: 2))), record(1, 1, tick), record(2, 1, causes: [5], tick),
            record(2, 2, name: (7, 1), received(from: 1)),
        ])
        #expect(
            Set(merged.problems.list) == [
                "member 1, boot 1: events 2 to 3 are missing; a file may be missing",
                "member 1, boot 1: events 5 to 9 are missing; the trace itself reports the loss",
                "member 1, boot 1: two traces disagree about event 4",
                "member 2, boot 1: the cause of event 1 is 5, which is not earlier",
                "member 1: its trace lacks 1 of the messages that others received; a file may be missing",
            ])
        #expect(merged.count == 5)
    }

    @Test("messages that an idle member removed from its own trace aren't reported as missing")
    func removedSendsAreNoProblem() {
        let merged = history([
            record(1, 1, tick), record(1, 5, .idleRemoved(IdleRemoved(first: .init(rawValue: 2)))),
            record(1, 6, name: (7, 2), sent(to: 2)), record(2, 1, name: (7, 1), received(from: 1)),
            record(2, 2, name: (7, 2), received(from: 1)),
        ])
        #expect(merged.problems.list.isEmpty)
        #expect(merged.truncatedMembers.isEmpty)
    }

    @Test("a cycle is always broken at the same place, and reported")
    func cycleIsBrokenDeterministically() {
        let records = [
            record(1, 1, name: (8, 1), received(from: 2)), record(1, 2, name: (7, 1), sent(to: 2)),
            record(2, 1, name: (7, 1), received(from: 1)), record(2, 2, name: (8, 1), sent(to: 1)),
        ]
        for records in [records, records.reversed()] {
            let merged = history(records)
            let problem = "event 1 received a message that it caused itself; its sending is ignored"
            #expect(merged.problems.list == ["member 1, boot 1: \(problem)"])
            #expect(order(merged) == ["1/1/1", "1/1/2", "2/1/1", "2/1/2"])
        }
    }

    @Test("loading a directory reads all its trace files, and reports and skips malformed lines")
    func loadsDirectoryWithBadLines() throws {
        let disk = FileSystem()
        let directory = FileManager.default.temporaryDirectory.appendingPathComponent("traces-\(UUID())").path
        try disk.createDirectory(directory, permissions: .privateDirectory)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        for (name, text) in [
            ("n1.ndjson", line(record(1, 1, tick)) + "not a line\n" + line(record(1, 2, tick)) + "{\"mem"),
            ("n2.ndjson", line(record(2, 1, tick))), ("notes.txt", "nothing"),
        ] {
            try Data(text.utf8).write(to: URL(fileURLWithPath: "\(directory)/\(name)"))
        }
        var loader = HistoryLoader()
        try loader.load(directory, on: disk)
        let merged = loader.finish()
        #expect(merged.count == 3)
        #expect(merged.problems.list.count == 2)
        #expect(merged.problems.list[0].contains("line 2"))
        #expect(merged.problems.list[1] == "\(directory)/n1.ndjson ends with an incomplete line of 5 bytes")
    }

    private func line(_ record: TraceRecord) -> String {
        let buffer = LineTranscoder.lines([record])
        return buffer.view.lossyText
    }

    @Test("every prefix of the order is a consistent cut, in clusters with lost and repeated messages and crashes")
    func mergedOrderIsCausal() {
        for seed in 1...5 {
            let traced = TracedCluster(seed: UInt64(seed), snapshotEvery: 10) {
                $0.conditions = NetworkConditions(
                    dropPerMille: 80, duplicatePerMille: 50, delay: 1...40, latePerMille: 50, lateDelay: 50...300)
                $0.member.raft.preVote = true
            }
            traced.write(10, at: traced.elect())
            traced.cluster.crash(2)
            traced.cluster.run(for: 2000)
            traced.cluster.start(2)
            traced.cluster.run(for: 3000)
            let merged = traced.history()
            #expect(merged.problems.count == 0, "\(merged.problems.list)")
            #expect(merged.count == traced.trace.records.count)

            // The order must preserve each member's own sequence, and put every send before its receipt.
            var positions = [Int](repeating: 0, count: merged.count)
            for (position, event) in merged.order.enumerated() { positions[Int(event)] = position }
            for boot in merged.boots {
                for event in boot.events.dropFirst() where positions[event] <= positions[event - 1] {
                    Issue.record("program order is broken at \(event)")
                }
            }
            var pairs = 0
            for event in 0..<merged.count where merged.payload(RaftMessageReceived.self, at: event) != nil {
                guard let sending = merged.partner(of: event) else { continue }
                pairs += 1
                #expect(positions[sending] < positions[event])
            }
            #expect(pairs > 100)
            #expect((0..<merged.count).contains(where: merged.isDuplicateReceive))
            // The simulation knows the true order of events. Replaying the merged order must end in the same states.
            var replayed: [MemberID: Replica] = [:]
            var expected: [MemberID: Replica] = [:]
            for event in merged.order {
                let record = merged.record(at: Int(event))
                replayed[record.member, default: Replica(record.member)].apply(record.event)
            }
            for record in traced.trace.records {
                expected[record.member, default: Replica(record.member)].apply(record.event)
            }
            #expect(replayed == expected)
            for (id, member) in traced.cluster.members {
                guard let raft = member.raft, let replica = replayed[id] else { continue }
                #expect(replica.term == raft.term && replica.vote == raft.vote && replica.commit == raft.log.committed)
                #expect(replica.last == raft.log.last.index && replica.first == raft.log.first)
                #expect(replica.entries.map(\.term) == raft.log.entries.map(\.term))
                #expect(replica.configuration.voters == raft.configuration.voters.incoming.members)
            }
        }
    }

    @Test("random records never trap when merged, replayed and exported")
    func randomRecordsNeverTrap() {
        let seeds = Int(ProcessInfo.processInfo.environment["ETCD_TEST_SEEDS"] ?? "") ?? 200
        for seed in 1...seeds {
            var random = RandomGenerator(seed: UInt64(seed))
            var records: [TraceRecord] = []
            let real = TracedCluster.sample
            for _ in 0..<60 {
                var record = real[Int.random(in: 0..<real.count, using: &random)]
                record.member = MemberID(rawValue: UInt64.random(in: 1...3, using: &random))
                record.epoch = BootEpoch(rawValue: UInt64.random(in: 1...2, using: &random))
                record.sequence = EventSequence(rawValue: UInt64.random(in: 0...20, using: &random))
                if Bool.random(using: &random) {
                    record.message = MessageName(
                        ConnectionID(rawValue: .random(in: 1...2, using: &random)), .random(in: 1...4, using: &random))
                }
                records.append(record)
            }
            let merged = history(records)
            #expect(merged.order.count == merged.count)
            #expect(Set(merged.order).count == merged.count)
            _ = TLAExport(merged)
        }
    }

    @Test("bench: a million events")
    func bench() {
        let full = benchmarksAreFull
        let traced = TracedCluster(seed: 2)
        traced.write(full ? 2000 : 20, at: traced.elect())
        let lines = traced.trace.lines()
        let copies = full ? 1_000_000 / traced.trace.records.count + 1 : 1

        // Time the parser by loading the same lines repeatedly.
        let clock = ContinuousClock()
        var loader = HistoryLoader()
        let parseTime = clock.measure {
            for _ in 0..<copies { loader.load(lines.view, named: "bench") }
        }

        // Time the merge separately. Each copy gets its own member and connection IDs, so it isn't a duplicate.
        let records = traced.trace.records
        var mergeLoader = HistoryLoader()
        for copy in 0..<UInt64(copies) {
            for record in records {
                var record = record
                record.member.rawValue += copy * 10
                record.message?.connection.rawValue += copy * 1000
                mergeLoader.add(record)
            }
        }
        let count = mergeLoader.count
        let start = clock.now
        let history = mergeLoader.finish()
        let mergeTime = clock.now - start
        #expect(history.count == count)
        #expect(loader.count == count)
        if full {
            print(
                "trace model: \(count) events, \(lines.count * copies) bytes: read in \(parseTime), merged in \(mergeTime)"
            )
        }
    }
}

extension TracedCluster {
    /// Records of a real run, to be shuffled and changed.
    static let sample: [TraceRecord] =
        TracedCluster.snapshot().trace.records + TracedCluster.jointChange().trace.records
}

extension CausalHistory {
    /// The send events of all lost messages.
    var lostMessages: [Int] { (0..<count).filter { message(sentAt: $0)?.delivery == .lost } }
}

@Suite("Members without a trace")
struct InferredMemberTests {
    @Test("a send is paired with its receive through its transmission event, and counts as lost without one")
    func matchesByTransmissionEvent() {
        let merged = history([
            record(1, 1, sent(to: 2)), record(1, 2, sent(to: 2)),
            record(1, 3, name: (7, 1), .raftMessageTransmitted(RaftMessageTransmitted(sent: .init(rawValue: 2)))),
            record(2, 1, name: (7, 1), received(from: 1)),
        ])
        #expect(merged.partner(of: 3) == 1 && merged.partner(of: 1) == 3)
        #expect(merged.lostMessages == [0] && merged.problems.count == 0)
    }

    @Test("an append may still be waiting if a heartbeat overtakes it, but not if another append does")
    func waitingAppend() {
        func send(_ type: TraceMessageType) -> Event {
            var message = TraceMessage()
            message.type = type
            message.to = 2
            return .raftMessageSent(RaftMessageSent(message: message, afterTicket: 0))
        }
        func delivery(overtakenBy type: TraceMessageType) -> DeliveryStatus? {
            let transmission = RaftMessageTransmitted(sent: .init(rawValue: 2))
            let merged = history([
                record(1, 1, send(.app)), record(1, 2, send(type)),
                record(1, 3, name: (7, 1), .raftMessageTransmitted(transmission)),
                record(2, 1, name: (7, 1), received(from: 1)),
            ])
            return merged.message(sentAt: 0)?.delivery
        }
        #expect(delivery(overtakenBy: .heartbeat) == .notRecorded)
        #expect(delivery(overtakenBy: .app) == .lost)
    }

    @Test(
        "an untraced member's role, term and log are inferred from the other traces", .needsOptimizer,
        arguments: [1, 2, 3] as [MemberID])
    func untracedStateIsInferred(member: MemberID) throws {
        for seed in 1...5 {
            let traced = TracedCluster(seed: UInt64(seed))
            let first = traced.elect()
            traced.write(5, at: first)
            traced.cluster.operate(first, .transferLeadership(to: first == 1 ? 2 : 1))
            traced.cluster.run(for: 500)
            traced.write(3, at: try #require(traced.leader))
            traced.cluster.run(for: 500)
            var real = Replica(member)
            for record in traced.trace.records where record.member == member { real.apply(record.event) }
            let merged = history(traced.trace.records.filter { $0.member != member })
            #expect(merged.isInferred(member) && merged.problems.count == 0, "\(merged.problems.list)")
            let inferred = try #require(merged.state(at: merged.finalCut).replicas[member])
            #expect(inferred.role == real.role && inferred.term == real.term && inferred.leader == real.leader)
            #expect(inferred.entries.map(\.term) == real.entries.map(\.term) && inferred.first == real.first)
            #expect(inferred.commit == real.commit, "seed \(seed)")
            let export = TLAExport(merged)
            #expect(export.warnings.isEmpty, "seed \(seed): \(export.warnings)")
            do { _ = try SpecificationChecker.follow(try parse(export.text)) } catch {
                Issue.record("seed \(seed): \(error)")
            }
        }
    }
}
