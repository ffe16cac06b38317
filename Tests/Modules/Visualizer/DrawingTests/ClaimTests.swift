// ClaimTests.swift: no diagram states something that did not happen.
//
// Every diagram lists what it states (Claims.swift). Here, all diagrams of random runs are drawn, from complete and
// from incomplete traces, and each statement is compared with what the simulator knows (ObservedRun.swift).
//
// ETCD_TEST_SEEDS=N runs N seeds.

import Drawing
import Foundation
import History
import Identifiers
import Raft
import RandomGenerator
import Simulator
import TestSupport
import Testing
import Trace

@Suite("Diagram claims")
struct ClaimTests {
    private static let seeds = UInt64(ProcessInfo.processInfo.environment["ETCD_TEST_SEEDS"] ?? "") ?? 5

    @Test("the claims in a random run's diagrams match the simulator's state", .needsOptimizer, arguments: 1...seeds)
    func claimsMatchSimulator(seed: UInt64) throws {
        let run = ObservedRun(seed: seed)
        var counts: [String: Int] = [:]

        // Check the complete traces first, then two differently truncated copies.
        for variant in 0...2 {
            let isComplete = variant == 0
            let history = ScenarioCache.history(
                isComplete ? run.records : run.truncatedTraces(seed: seed * 10 + UInt64(variant)), isComplete: false)
            let checker = ClaimChecker(run: run, history: history)
            for (kind, request) in Self.choices(history, seed: seed) {
                guard let diagram = try? kind.draw(request, width: 100) else { continue }
                for claim in diagram.claims {
                    counts[ClaimChecker.name(of: claim), default: 0] += 1

                    // We avoid `#expect`, which would print megabytes of the checker's state on failure.
                    if checker.isTrue(claim) { continue }
                    Issue.record("\(kind) of \(isComplete ? "complete" : "cut") traces \(variant): \(claim)")
                }
            }
        }

        // Make sure the test didn't pass just because the diagrams made no claims.
        #expect(counts["received", default: 0] > 50 && counts["committed", default: 0] > 0, "\(counts)")
        #expect(counts["voted", default: 0] > 0 && counts["confirmed", default: 0] > 0, "\(counts)")
    }

    /// Diagrams of the whole run, of parts of it, and of single requests.
    private static func choices(_ history: CausalHistory, seed: UInt64) -> [(DiagramKind, DiagramRequest)] {
        var random = RandomGenerator(seed: seed)
        let wholeRun = DiagramRequest(history)
        var choices = DiagramKind.allCases.filter { $0 != .election }.map { ($0, wholeRun) }

        // The part about each term in which a member changed its role.
        let terms = Set((0..<history.count).compactMap { history.payload(RoleChanged.self, at: $0)?.term.rawValue })
        for term in terms.sorted() {
            var request = wholeRun
            request.filter.terms = term...term
            choices += [(.election, request), (.replication, request)]
        }
        for (kind, methods) in [(DiagramKind.write, Set([TraceMethod.put])), (.read, [.range])] {
            let arrivals = history.requests(methods)
            for _ in 0..<(arrivals.isEmpty ? 0 : 12) {
                choices.append((kind, wholeRun.choosing(arrival: random.pick(arrivals))))
            }
        }
        return choices
    }

    @Test("with complete traces, over 80% of messages have a known delivery status")
    func mostDeliveriesAreKnown() {
        var statusCounts: [DeliveryStatus: Int] = [:]
        let run = ObservedRun(seed: 3)
        let history = ScenarioCache.history(run.records, isComplete: false)
        for event in 0..<history.count {
            if let sent = history.message(sentAt: event) { statusCounts[sent.delivery, default: 0] += 1 }
        }
        let total = statusCounts.values.reduce(0, +)
        #expect(total > 1000 && statusCounts[.lost, default: 0] > 10, "\(statusCounts)")
        #expect(statusCounts[.notRecorded, default: 0] < total / 5, "\(statusCounts)")
    }

    @Test("the claim checker rejects deliberately false claims")
    func checkerRejectsFalseClaims() throws {
        let run = ObservedRun(seed: 1)
        let history = ScenarioCache.history(run.records, isComplete: false)
        let checker = ClaimChecker(run: run, history: history)
        let diagram = try DiagramKind.write.draw(DiagramRequest(history), width: 100)
        for case .committed(let index, let term, let holders, let event) in diagram.claims {
            #expect(checker.isTrue(.committed(index, term, on: holders, at: event)))
            #expect(!checker.isTrue(.committed(index, term, on: [holders[0]], at: event)), "one member is no majority")
            #expect(!checker.isTrue(.committed(index, Term(rawValue: term.rawValue + 1), on: holders, at: event)))
            #expect(!checker.isTrue(.overwritten(index, term)))
        }
        let received = try #require((0..<history.count).first { history.message(sentAt: $0)?.delivery == .received })
        #expect(!checker.isTrue(.message(.lost, at: received)) && checker.isTrue(.message(.received, at: received)))
        let (term, leader) = try #require(run.leaders.first)
        let other = try #require(run.samples[0].keys.first { $0 != leader })
        #expect(!checker.isTrue(.leads(other, term, at: nil)) && !checker.isTrue(.elected(leader, term, false)))
        #expect(!checker.isTrue(.inactive(leader, .down, at: received)))
        #expect(!checker.isTrue(.confirmed(leader, by: [leader], at: received)))
    }
}

/// Compares the statements of diagrams with a run.
struct ClaimChecker {
    let run: ObservedRun
    let history: CausalHistory

    /// A label for counting claims: the delivery status for a message, and otherwise the enum case's name.
    static func name(of claim: Claim) -> String {
        if case .message(let status, _) = claim { return "\(status)" }
        return String("\(claim)".prefix { $0 != "(" })
    }

    /// Whether the claim is consistent with what the simulator observed.
    func isTrue(_ claim: Claim) -> Bool {
        switch claim {
        case .message(let status, let event): return isTrue(status, history.record(at: event))
        case .committed(let index, let term, let holders, let event):
            let now = Int(ObservedRun.millisecond(history.record(at: event)))

            // Members are sampled once per millisecond, so we may have seen the fsync a millisecond late.
            let isDurable = holders.allSatisfy {
                run.durable[.init(member: $0, index: index, term: term)].map { $0 <= now + 1 } == true
            }
            return run.committed[index] == term && isDurable && isMajority(holders)
        case .overwritten(let index, let term):
            return run.committed[index] != term
        case .voted(let member, let candidate, let term, let granted):
            return run.votes[.init(member: member, term: term)].map { ($0 == candidate) == granted } ?? true
        case .elected(let member, let term, let isWon): return (run.leaders[term] == member) == isWon
        case .leads(let member, let term, nil): return run.leaders[term] == member
        case .leads(let member, let term, let event?):
            return samples(of: member, at: event).contains { $0.isUp && $0.role == .leader && $0.term == term }
        case .inactive(let member, let activity, let event):
            return samples(of: member, at: event).contains { activity == .down ? !$0.isUp : $0.isPaused }
        case .knownCommitted(let index, let term, _): return run.committed[index] == term
        case .confirmed(let leader, let members, _): return isMajority(members + [leader])
        }
    }

    private func isMajority(_ members: [MemberID]) -> Bool {
        run.voters.intersection(members).count > run.voters.count / 2
    }

    private func isTrue(_ status: DeliveryStatus, _ sending: TraceRecord) -> Bool {
        // Diagrams mark their guesses about a member without a trace. We only know of its messages because others
        // received them. What it received is inferred from what it sent later, so we allow that to be wrong.
        if history.isInferred(sending.member) { return status == .received || status == .notRecorded }
        if case .raftMessageSent(let sent) = sending.event, history.isInferred(sent.message.to), status == .received {
            return true
        }
        let name = run.names[TraceOrigin(member: sending.member, epoch: sending.epoch)]?[sending.sequence]
        let isReceived = name.map(run.received.contains) ?? false
        return switch status {
        case .received: isReceived
        case .lost: !isReceived
        case .neverSent, .merged: name == nil
        case .notRecorded: true
        }
    }

    /// The states of a member around an event of another one, whose clock can differ by 50 ms in the diagrams.
    private func samples(of member: MemberID, at event: Int) -> [ObservedRun.Sample] {
        let now = Int(ObservedRun.millisecond(history.record(at: event)))
        return (now - 50...now + 50).compactMap { run.samples.indices.contains($0) ? run.samples[$0][member] : nil }
    }
}
