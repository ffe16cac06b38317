// BenchmarkTests.swift: the CPU time that Raft needs to commit an entry.
//
//     propose --> n1 (leader) --MsgApp--> n2, n3 --"durable"--> MsgAppResp --> n1 commits --> MsgApp(commit)
//
// Three members run in one thread. Because writes are durable at once, messages arrive at once and the state machines
// do nothing, the benchmark measures only this module: all the work of three members for one committed entry.
//
// LOAD     Entries of 128 bytes, 1 or 64 per proposal. The next proposal follows when every member has applied the
//          entries.
// DIGEST   The sum of the first and last index of every applied batch. A version that does less work changes it.
//
// This file ends the tests' reading order. SourceTests.swift checks the module's own reading order and rule names.

import Bytes
import Foundation
import Identifiers
import Raft
import RaftMessages
import Testing

/// Three members whose writes and messages take no time.
private struct InstantCluster {
    var members: [Raft] = []
    /// The effects of the members. Messages remain here until they are delivered.
    private var output = Raft.Output()
    /// The messages that are being delivered.
    private var inbox = Raft.Output()
    /// The sum of the first and last index of every applied batch.
    var digest: UInt64 = 0
    var messages = 0

    init() {
        var stored = Raft.PersistentState()
        stored.confState.voters = [1, 2, 3]
        for id in 1...3 as ClosedRange<UInt64> {
            var options = Raft.Options()
            options.seed = 7
            members.append(Raft(id: MemberID(rawValue: id), options: options, restoring: stored))
        }
        step(0, .campaign)
        precondition(members[0].role == .leader)
    }

    mutating func propose(_ memberIndex: Int, _ entries: [Entry]) {
        members[memberIndex].step(.propose(entries), into: &output)
        execute(memberIndex, from: 0)
        deliver()
    }

    mutating func step(_ memberIndex: Int, _ input: Raft.Input) {
        members[memberIndex].step(input, into: &output)
        execute(memberIndex, from: 0)
        deliver()
    }

    /// Executes a member's effects from position `start` on, except messages. Doing so can append more effects.
    private mutating func execute(_ memberIndex: Int, from start: Int) {
        // The latest write that still needs an fsync, or zero.
        var ticket = Raft.Ticket.zero
        var position = start
        while position < output.effects.count || ticket > .zero {
            if position == output.effects.count {
                // All effects so far are handled, so one fsync covers all their writes.
                members[memberIndex].step(.durable(ticket), into: &output)
                ticket = .zero
                continue
            }
            switch output.effects[position] {
            case .persist(let write): if write.mustSync { ticket = write.ticket }
            case .apply(let from, let through):
                digest &+= from.rawValue &+ through.rawValue
                members[memberIndex].step(.applied(through: through), into: &output)
            default: break
            }
            position += 1
        }
    }

    /// Delivers messages in rounds until no member has anything left to send.
    private mutating func deliver() {
        while !output.effects.isEmpty {
            swap(&inbox, &output)
            for effect in inbox.effects {
                switch effect {
                case .send(let message, _), .sendDeferred(let message, after: _, _):
                    messages += 1
                    let start = output.effects.count
                    let memberIndex = Int(message.to.rawValue) - 1
                    members[memberIndex].receive(message, into: &output)
                    execute(memberIndex, from: start)
                default: break
                }
            }
            inbox.removeAll()
        }
        output.removeAll()
    }
}

@Suite("Raft benchmarks", .serialized)
struct BenchmarkTests {
    /// `limit` is the CPU time allowed per entry, in microseconds. Only a full benchmark run enforces it.
    @Test("bench: propose to commit through three members", arguments: [(batch: 1, limit: 1.5), (64, 0.4)])
    func proposeToCommit(batch: Int, limit: Double) throws {
        let entries = Settings.isBenchmark ? 2_000_000 : 6_400
        let data = ByteSlice([UInt8](repeating: 0x61, count: 128))
        let proposal = [Entry](repeating: Entry(data: data), count: batch)
        var best = Double.infinity
        var digest: UInt64 = 0
        var runs: [Double] = []
        for _ in 0..<(Settings.isBenchmark ? 5 : 1) {
            var cluster = InstantCluster()
            let first = cluster.members[0].log.committed
            let start = clock()
            for round in 0..<(entries / batch) {
                cluster.propose(0, proposal)
                // Compact the log regularly, like a server, so that the log does not grow.
                if round % 1_024 == 1_023 {
                    for memberIndex in 0..<3 {
                        cluster.step(memberIndex, .compact(through: cluster.members[memberIndex].log.applied))
                    }
                }
            }
            let microseconds = Double(clock() - start) * 1_000_000 / Double(CLOCKS_PER_SEC) / Double(entries)
            #expect(cluster.members.allSatisfy { $0.log.applied - first == entries / batch * batch })
            digest = cluster.digest
            runs.append(microseconds)
            best = min(best, microseconds)
        }
        guard Settings.isBenchmark else { return }
        let text = """
            raft propose-to-commit: 3 members in one thread, \(entries) entries of 128 bytes, batch \(batch)
              CPU per committed entry: best \(rounded(best)) us, all runs \(runs.map(rounded)) us; limit \(limit) us
              digest \(digest)

            """
        print(text, terminator: "")
        if let directory = Settings.benchmarkDirectory {
            try text.write(toFile: "\(directory)/raft-batch-\(batch).txt", atomically: true, encoding: .utf8)
        }
        #expect(best < limit, "CPU per committed entry at batch \(batch)")
    }

    private func rounded(_ number: Double) -> Double { (number * 1_000).rounded() / 1_000 }
}
