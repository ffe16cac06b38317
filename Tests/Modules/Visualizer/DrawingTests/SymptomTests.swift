// SymptomTests.swift: the timeline finds outages and marks members without being told about the faults.
//
// We remove the `fault-injected` events from simulated runs, which leaves what a real cluster would have recorded.
// test_real_faults.py does the same experiments with real processes.

import Drawing
import History
import Identifiers
import Member
import RandomGenerator
import Simulator
import TestSupport
import Testing
import Trace

extension [TraceRecord] {
    /// Replaces the matching events with a no-op event, so that the sequence numbers show no gap.
    func blanking(where isRemoved: (Event) -> Bool) -> [TraceRecord] {
        map { record in
            var record = record
            if isRemoved(record.event) { record.event = .responsesSent(ResponsesSent(responses: 0, sizeBytes: 0)) }
            return record
        }
    }

    /// The trace without its records of injected faults, except for crashes.
    var unlabeled: [TraceRecord] { blanking { FaultInjected.payload(of: $0)?.fault.isCrash == false } }

    /// Sets each member's wall clock ahead by its ID times this many seconds.
    func withClocks(apart seconds: Int64) -> [TraceRecord] {
        map { record in
            var record = record
            let offset = Int64(record.member.rawValue) * seconds * 1_000_000_000
            record.time?.wall += offset
            return record
        }
    }

    /// Draws the trace as plain text on a very wide page.
    func drawn(_ kind: DiagramKind = .timeline) throws -> String {
        var request = DiagramRequest(ScenarioCache.history(self))
        request.level = .plain
        return try kind.draw(request, width: 400).text.plain
    }

    fileprivate var clusterStates: [Interval<ClusterState>] {
        let history = ScenarioCache.history(self)
        return history.clusterStates(until: history.span.upperBound)
    }

    fileprivate var outageSeconds: Double { Double(clusterStates.outages.reduce(0) { $0 + $1.length }) / 1e9 }
}

@Suite("Detecting faults from symptoms")
struct SymptomTests {
    /// Each case has a script, a cluster size, the expected impairments, and the first outage longer than 0.8 s.
    private static let faults: [(commands: String, size: Int, marks: [MemberID: Impairment], outage: Outage?)] = [
        ("tick 20", 3, [:], nil),
        ("pause n1; tick 25; resume n1", 3, [1: .stalled], .noQuorum),
        ("pause n2; pause n3; tick 25; resume n2; resume n3", 3, [2: .stalled, 3: .stalled], .noQuorum),
        ("partition n1 | n2 n3; tick 30", 3, [1: .silent], .noQuorum),
        ("partition n3 | n1 n2; tick 20", 3, [3: .silent], nil),
        ("cut n2 -> n1; cut n3 -> n1; tick 9", 3, [1: .unanswered], .noQuorum),
        ("partition n1 n2 | n3 n4 n5; tick 35", 5, [1: .silent, 2: .silent], .noQuorum),
        ("partition n1 n2 | n3 | n4 | n5; tick 50", 5, [3: .silent, 4: .silent, 5: .silent], .noQuorum),
        (
            "disk n2 hangs; disk n3 hangs; put n1 x=1; tick 12", 3, [2: .waitingForDisk, 3: .waitingForDisk],
            .commitsStalled
        ),
        ("crash n3; transfer n1 -> n3; tick 12", 3, [:], .transferStalled),
    ]

    @Test("only the faulty members are marked, even in a trace without Raft messages", arguments: faults.indices)
    func onlyFaultyMembersAreMarked(row: Int) throws {
        let fault = Self.faults[row]
        let records = try ScenarioCache.commands(fault.commands + "; tick 1", members: fault.size).unlabeled
        let clusterStates = records.blanking { $0.kind.name.description.hasPrefix("raft-message") }.clusterStates
        var marks: [MemberID: Impairment] = [:]
        for clusterState in clusterStates {
            marks.merge(clusterState.value.members.compactMapValues(\.impairment)) { $1 }
        }
        #expect(marks == fault.marks, "\(fault.commands)")
        #expect(clusterStates.outages.first { $0.length > 800_000_000 }?.value == fault.outage, "\(fault.commands)")
    }

    @Test(
        "followers that are still frozen when the traces end are silent, and the leader isn't blamed",
        arguments: [15, 40])
    func stillFrozen(ticks: Int) throws {
        let records = try ScenarioCache.commands("pause n2; pause n3; tick \(ticks)").unlabeled
        let last = try #require(RunSummary(ScenarioCache.history(records, isComplete: false)).clusterStates.last?.value)
        #expect(last.isOutage && last.members[1]?.impairment == nil)
        #expect(last.members[2]?.presence == .silent && last.members[3]?.presence == .silent)
    }

    @Test("offset clocks change neither the length of the run nor its outage", arguments: [-80, 80])
    func offsetClocks(seconds: Int64) throws {
        let records = try ScenarioCache.commands("crash n1; tick 25; restart n1; tick 3")
        let offset = records.withClocks(apart: seconds)
        #expect(abs(offset.outageSeconds - records.outageSeconds) < 0.02)
        #expect(offset.clusterStates.reduce(0) { $0 + $1.length } < 4_000_000_000)
    }

    @Test("a trace without symptom events reports the outage's length as a lower bound, and says why")
    func oldTrace() throws {
        var records = try ScenarioCache.commands("crash n1; tick 25").blanking {
            SymptomObserved.payload(of: $0) != nil
        }
        for index in records.indices {
            guard case .memberStarted(var started) = records[index].event else { continue }
            started.symptomThreshold = 0
            records[index].event = .memberStarted(started)
        }
        let text = try records.drawn()
        #expect(text.contains("unavailable for at least") && text.contains("recorded no symptoms"))
    }

    @Test("a put that waits for a failed transfer is traced as proposed only once Raft accepts it")
    func rejectedProposal() throws {
        let records = try ScenarioCache.commands("crash n3; transfer n1 -> n3; put n1 x=1; tick 12")
        #expect(records.count { RequestProposed.payload(of: $0.event).map { $0.request != .none } == true } == 1)
    }

    @Test("a follower that reaches only the leader isn't in a minority")
    func linkToLeaderIsEnough() throws {
        let records = try ScenarioCache.commands("cut n2 -> n3; cut n2 -> n4; cut n2 -> n5; tick 1", members: 5)
        #expect(records.clusterStates.last?.value.isInMinority(2) == false)
    }

    @Test("a member that missed no write has no catch-up episode, and a follower's crash isn't an election")
    func followerCrashEpisodes() throws {
        let history = ScenarioCache.history(
            try ScenarioCache.commands("crash n1; tick 25; restart n1; tick 3; crash n1; tick 1"))
        #expect(!RunSummary(history).episodes.contains { $0.kind == .replication })
        var request = DiagramRequest(history)
        request.level = .plain
        #expect(try ScenarioCache.svg(DiagramKind.timeline.draw(request, width: 80).canvas).contains(">fault<"))
    }

    // MARK: Random runs

    @Test(
        "a random run's reported downtime matches what its client saw, with or without fault events", .needsOptimizer,
        arguments: 1...40)
    func randomOutages(seed: Int) throws {
        let records = Self.randomRun(seed: UInt64(seed), putsEvery: 50)
        let replies = records.filter { RequestCompleted.payload(of: $0.event)?.code == 0 }.compactMap { $0.time?.wall }

        // The client writes every 50 ms, so we count a gap of over 250 ms between successes as downtime. The reported
        // total must be within 0.4 s or 20% of that, whichever is larger.
        let measured = zip(replies, replies.dropFirst()).map { Double($1 - $0) / 1e9 }.filter { $0 > 0.25 }.reduce(0, +)
        for reported in [records.outageSeconds, records.unlabeled.outageSeconds] {
            #expect(abs(reported - measured) <= max(0.4, 0.2 * measured), "\((try? records.drawn()) ?? "")")
        }
    }

    @Test("no diagram of a random run reports a violation or missing traces", .needsOptimizer, arguments: 1...10)
    func randomDiagrams(seed: Int) throws {
        let history = ScenarioCache.history(Self.randomRun(seed: UInt64(seed), putsEvery: 4000, reads: true).unlabeled)
        for number in 0...RunSummary(history).episodes.count {
            var request = DiagramRequest(history)
            request.level = .plain
            let kind = number == 0 ? .timeline : try request.choose(episode: number, as: .timeline)
            let text = try kind.draw(request, width: 400).text.plain
            #expect(!text.contains(/violat|incomplete|is missing|do not show that|stale/), "\(text)")
        }
    }

    /// Two rounds of overlapping faults, each longer than an election timeout, while a client calls every member.
    private static func randomRun(seed: UInt64, putsEvery interval: Int, reads: Bool = false) -> [TraceRecord] {
        var random = RandomGenerator(seed: seed)
        var settings = Cluster.Settings()
        settings.size = random.pick([3, 5])
        settings.member.snapshotCount = 100_000
        let trace = ClusterTrace()
        let cluster = trace.cluster(settings, seed: seed)
        func run(for milliseconds: Int) {
            for _ in 0..<milliseconds / 50 {
                for id in cluster.ids where cluster.now % interval == 0 {
                    cluster.put(at: id, key: "x", value: "\(cluster.now)")
                    if reads { cluster.read(at: id, key: "x") }
                }
                cluster.run(for: 50)
            }
        }

        run(for: 3000)
        for _ in 0..<2 {
            for _ in 0..<random.roll(1...3) {
                injectFault(cluster, &random)
                run(for: random.roll(1200...3000))
            }
            cluster.network.heal()
            cluster.traceLinkChanges()
            for id in cluster.ids {
                cluster.resume(id)
                cluster.setSyncTime(of: id, settings.syncTime)
                cluster.start(id)
            }
            run(for: 4000)
        }
        return trace.records
    }

    /// Injects a random fault, favoring the leader as the victim.
    private static func injectFault(_ cluster: Cluster, _ random: inout RandomGenerator) {
        let victim = random.roll(2) == 0 ? cluster.leader ?? random.pick(cluster.ids) : random.pick(cluster.ids)
        let others = cluster.ids.filter { $0 != victim }
        switch random.roll(6) {
        case 0: cluster.crash(victim)
        case 1: cluster.pause(victim)
        case 2: cluster.setSyncTime(of: victim, SimulatedMember.infiniteSyncTime)
        case 3: for other in others { cluster.network.cut(Link(from: other, to: victim)) }
        case 4: for other in others { cluster.network.cut(Link(from: victim, to: other)) }
        default: cluster.network.partition([[victim], others])
        }
        cluster.traceLinkChanges()
    }
}
