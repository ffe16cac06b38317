// TimelineTests.swift: the timeline agrees with what the simulator knows, fits its space, and numbers episodes
// reliably.
//
// test_timeline.py checks real playgrounds, leases, locks and server logs.

import Drawing
import History
import Identifiers
import Raft
import Simulator
import TestSupport
import Testing
import Trace

@Suite("The timeline of a whole run")
struct TimelineTests {
    private func timeline(_ records: [TraceRecord], time: String? = nil) throws -> Diagram {
        var request = DiagramRequest(ScenarioCache.history(records))
        request.level = .plain
        request.filter.time = time.flatMap(Filter.timeRange)
        return try DiagramKind.timeline.draw(request, width: 80)
    }

    private static let twoFaultScript =
        "put n1 x=1; tick 9; crash n3; put n1 x=2; tick 9; restart n3; tick 200; partition n1 | n2 n3; run 5; "
        + "put n1 x=3; tick 90; heal; tick 9"

    @Test("a run with two faults matches the golden file")
    func timelineMatchesGoldenFile() throws {
        let diagram = try timeline(ScenarioCache.commands(Self.twoFaultScript))
        try expectGolden(diagram.text.plain, at: ScenarioCache.golden("timeline.txt"))
        try expectGolden(diagram.canvas.dot, at: ScenarioCache.golden("timeline.dot"))
    }

    @Test(
        "the lanes of a random run show the members' real states, and nothing commits in an outage", .needsOptimizer,
        arguments: 1...6)
    func lanesMatchSimulator(seed: Int) throws {
        let run = ObservedRun(seed: UInt64(seed))
        let commits = Dictionary(grouping: run.records) { CommitAdvanced.payload(of: $0.event)?.commit ?? .zero }

        // When each commit index was first reached on any member.
        let firstCommits = commits.filter { $0.key > .zero }.values.compactMap { $0[0].time?.wall }

        // Compare the middle of each state that lasts over 4 ms with the simulator's sample. Their times are in
        // nanoseconds, and samples in milliseconds.
        var checked = 0
        for clusterState in RunSummary(ScenarioCache.history(run.records)).clusterStates
        where clusterState.length > 4_000_000 {
            let now = Int((clusterState.start + clusterState.end) / 2_000_000)
            for (member, real) in run.samples[now - 1] {
                guard let state = clusterState.value.members[member], state.presence != .notStarted else { continue }
                #expect(
                    state.isUp == real.isUp && (state.presence == .paused) == (real.isUp && real.isPaused),
                    "at \(now) ms")
                if real.isUp {
                    #expect(state.leads == (real.role == .leader) && state.term == real.term, "at \(now) ms")
                }
                checked += 1
            }
            // Acknowledgments that were already on their way can take 400 ms to arrive.
            #expect(
                !clusterState.value.isOutage
                    || !firstCommits.contains { clusterState.start + 450_000_000 < $0 && $0 < clusterState.end })
        }
        #expect(checked > 10)
        for records in [run.records, run.truncatedTraces(seed: UInt64(seed))] { try checkLayout(records) }
    }

    private func checkLayout(_ records: [TraceRecord]) throws {
        let diagram = try timeline(records)
        #expect(PlainDiagramsTests.exceededLimits(of: diagram) == [], "\(diagram.text.plain)")
        #expect(TextOverlaps(diagram.canvas.dot).onWords == [])
    }

    @Test("a run with a hundred episodes still fits one screen and one slide", .needsOptimizer)
    func manyEpisodesStillFit() throws {
        let round = "put n1 x=1; tick 6; crash n3; put n1 y=2; tick 6; restart n3; tick 6; "
        try checkLayout(ScenarioCache.commands(String(repeating: round, count: 25) + "tick 1", members: 5))
    }

    @Test("episode numbers stay the same as the trace grows, and each selects the right diagram")
    func episodeNumbersAreStable() throws {
        let records = try ScenarioCache.commands(Self.twoFaultScript)
        let episodes = { (count: Int) in
            RunSummary(ScenarioCache.history(Array(records.prefix(count)))).episodes.map { "\($0.kind) \($0.start)" }
        }
        let all = episodes(.max)
        for count in stride(from: 300, to: records.count, by: 500) { #expect(all.starts(with: episodes(count))) }
        let titles = try (1...all.count).map { number in
            var request = DiagramRequest(ScenarioCache.history(records))
            request.level = .plain
            let kind = try request.choose(episode: number, as: .timeline)
            return try kind.draw(request, width: 80).canvas.title
        }
        let expected = [
            "The members elected n1", "`put x 1`", "n3 crashed", "`put x 2`", "n3 was down. It missed 1 write",
            "The network partitioned n1 (the leader)", "`put x`", "n1 was isolated. It had to discard `put x`",
        ]
        #expect(titles.count == expected.count && zip(titles, expected).allSatisfy { $0.hasPrefix($1) }, "\(titles)")
    }

    @Test("a gap in a trace is drawn as unknown, and a fault that ended during it isn't shown afterward")
    func lostHistory() throws {
        let records = try ScenarioCache.commands("tick 5; disk n2 slow 5; tick 10; disk n2 normal; tick 30")

        // Drop n2's events from 1 s to 2.5 s, which include its disk's recovery.
        let kept = records.filter { $0.member != 2 || !(1_000_000_000...2_500_000_000).contains($0.time?.wall ?? 0) }
        let lane = RunSummary(ScenarioCache.history(kept)).clusterStates.joined { $0.members[2] }.suffix(3).map(\.value)
        #expect(
            lane.map(\.presence) == [.running, .unknown, .running] && lane.map(\.disk) == [.slowDisk(5), nil, nil])
    }

    @Test("a member whose newest files are missing hasn't crashed, because the others still hear from it")
    func lostEnd() throws {
        let kept = try ScenarioCache.commands("tick 60").filter { $0.member != 1 || $0.time?.wall ?? 0 < 1_000_000_000 }
        let history = ScenarioCache.history(kept, isComplete: false)
        let last = try #require(RunSummary(history).clusterStates.last?.value)
        #expect(history.faults.isEmpty && last.members[1]?.presence == .unknown && !last.isOutage)
    }

    @Test("a member that is killed while it's paused is down")
    func killedWhilePaused() throws {
        let history = ScenarioCache.history(try ScenarioCache.commands("pause n2; tick 3; crash n2; tick 3"))
        #expect(RunSummary(history).clusterStates.last?.value.obstacle(of: 2) == .down)
    }

    @Test("a time range hides the events outside it, and invalid ranges are rejected")
    func timeRangeFilter() throws {
        let records = try ScenarioCache.commands(Self.twoFaultScript)
        let text = try timeline(records, time: "0.5-2.5s").text.plain
        #expect(text.contains("[3] n3 crashes") && !text.contains("put x 1") && !text.contains("isolated"))
        #expect(throws: DiagramError.self) { try timeline(records, time: "900-") }
        #expect(["", "-", "3", "5-4", "1.2.3-9", "a-b", "-1-2", "1e9-"].compactMap(Filter.timeRange) == [])
    }
}
