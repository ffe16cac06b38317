// EpisodeStepTests.swift: an episode's steps have the right order and times, and name what it waited for.
//
// In these simulated runs a message takes 2 ms, an fsync 1 ms and a tick 100 ms.

import Drawing
import History
import Identifiers
import Simulator
import TestSupport
import Testing
import Trace

@Suite("Episode steps")
struct EpisodeStepTests {
    private func diagram(_ kind: DiagramKind, _ records: [TraceRecord], _ level: DiagramLevel = .plain) throws
        -> Diagram
    {
        var request = DiagramRequest(ScenarioCache.history(records))
        request.level = level
        return try kind.draw(request, width: 80)
    }

    /// Draws a diagram as text, and collapses its whitespace so that patterns can span lines.
    private func diagramText(_ kind: DiagramKind, _ records: [TraceRecord], _ level: DiagramLevel = .plain) throws
        -> String
    {
        try diagram(kind, records, level).text.plain.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    @Test(
        "the longest wait of a write is on its critical path",
        arguments: [
            (
                "disk n2 slow 200; disk n3 slow 400; put n1 x=1; tick 5",
                "200 ms waiting for slow disks (fsync on n2 and n3)"
            ),
            ("crash n3; disk n1 slow 300; put n1 x=1; tick 5", "300 ms waiting for n1's disk (fsync)"),
            ("crash n3; pause n2; put n1 x=1; tick 3; resume n2; tick 1", "with only 1 of 3 voters running"),
            ("pause n1; put n2 x=1; tick 3; resume n1; tick 1", "while n1 wasn't running"),
            ("partition n1 | n2 n3; run 5; put n1 x=1; tick 5", "with n1 cut off from the majority"),
        ])
    func longestWait(commands: String, wait: String) throws {
        let text = try diagramText(.write, ScenarioCache.commands(commands))
        #expect(
            text.contains("\(wait).") && text.split(separator: "░").dropFirst().first?.contains(wait) == true, "\(text)"
        )
    }

    @Test(
        "there's no band unless one wait took most of the time",
        arguments: [(DiagramKind.write, "disk n3 slow 400; put n1 x=1; tick 5"), (.election, "tick 1")])
    func noDominantWait(kind: DiagramKind, commands: String) throws {
        let text = try diagramText(kind, ScenarioCache.commands(commands))
        #expect(!text.contains("░") && !text.contains("don't show why"), "\(text)")
    }

    @Test("an election that a hanging disk caused points to that disk, and not to the voting")
    func hangingDiskElection() throws {
        let commands = "put n1 x=0; tick 50; disk n1 hangs; put n1 x=1; tick 30"
        let text = try diagramText(.election, ScenarioCache.commands(commands))
        #expect(text.contains(/░ (9\d\d ms|1(\.\d)? s) waiting for n1's disk/), "\(text)")
    }

    @Test(
        "an election's band covers the whole time without a quorum, whichever faults combined to cause it",
        arguments: [
            ("partition n3 | n1 n2; crash n1; tick 50; heal; tick 30", "cut off from the majority"),
            ("pause n2; pause n3; tick 45; crash n1; tick 5; resume n2; resume n3; tick 30", "1 of 3 voters running"),
        ])
    func electionWithoutQuorum(commands: String, reason: String) throws {
        let text = try diagramText(.election, ScenarioCache.commands(commands))
        let band = try #require(text.firstMatch(of: /░ ([\d.]+) s ([^░]*)/), "\(text)")
        #expect(Double(band.1)! >= 4 && band.2.contains(reason), "\(text)")
    }

    @Test(
        "a headline includes the recovery that restored the quorum",
        arguments: [
            ("crash n2; crash n3; tick 30; restart n3; tick 30", "n2 crashed. n3 crashed. n3 restarted. n"),
            ("pause n2; pause n3; tick 30; resume n2; tick 30", "n2 was paused. n3 was paused. n2 resumed. n"),
            ("crash n2; crash n3; tick 2; restart n2; tick 30", "n2 crashed. n3 crashed. n2 restarted. n1 stayed"),
        ])
    func recoveryInHeadline(commands: String, headline: String) throws {
        let text = try diagramText(.election, ScenarioCache.commands(commands))
        #expect(text.hasPrefix(headline), "\(text)")
    }

    @Test("at the lecture level, a membership change is replicated like any other entry")
    func membershipChangeHasMessages() throws {
        let text = try diagramText(.election, ScenarioCache.commands("change n1 ~n4; tick 2"), .lecture)
        #expect(text.contains(/AppendEntries.*success.*appended a membership change.*n4 was added/), "\(text)")
    }

    @Test("a diagram that shows a learner's reply says that it doesn't count")
    func learnerReply() throws {
        let records = try ScenarioCache.commands("change n1 ~n4; tick 2; crash n2; crash n3; put n1 x=1; tick 2")
        #expect(try diagramText(.write, records).contains("n4 is a learner, so its reply doesn't count"))
    }

    @Test("a diagram explains why a message reaches a member that it calls silent")
    func oneWayCut() throws {
        let records = try ScenarioCache.commands("cut n2 -> n1; tick 12; read n1 x; tick 3").unlabeled
        #expect(try diagramText(.read, records).contains(/n2: silent.*Silent: a peer didn't hear from n2/))
    }

    @Test("a failover between members without traces gets no duration that only covers the voting")
    func untracedFailover() throws {
        let records = try ScenarioCache.commands("tick 2; pause n1; tick 9; campaign n2; tick 30")
        let winner = try #require(records.last { RoleChanged.payload(of: $0.event)?.role == .leader }).member
        let witness = try #require(records.first { $0.member != 1 && $0.member != winner }).member
        let text = try diagramText(.timeline, records.filter { $0.member == witness })
        #expect(text.contains("The traces don't show how long writes were unavailable"), "\(text)")
    }

    @Test("episodes are numbered in the order that the timeline marks them")
    func episodeOrder() throws {
        let records = try ScenarioCache.commands("tick 2; pause n1; tick 3; put n2 x=1; tick 25; resume n1; tick 2")
        let text = try diagramText(.timeline, records.unlabeled)
        let numbers = text.matches(of: /\[(\d+)\]/).compactMap { Int($0.1) }
        #expect(numbers.count >= 3 && numbers == numbers.sorted(), "\(text)")
    }

    @Test("every step in a sequence diagram has a timestamp, and the abbreviation WAL is spelled out only once")
    func stepsHaveTimestamps() throws {
        let text = try diagramText(.write, ScenarioCache.commands("put n2 x=1; tick 1"))
        let times = text.matches(of: /(\d+) ms [│●]/).count
        let steps = try #require(text.firstMatch(of: /(\d+) n2 replied/).flatMap { Int($0.1) })
        #expect(times >= steps && text.contains(/1 0 ms .* 3 2 ms .* 9 ms │<╌+ OK/), "\(text)")
        #expect(text.ranges(of: "write-ahead log (WAL)").count == 1 && text.contains("n2 applied entry 5"))
    }

    @Test("clock offsets of minutes don't change a write diagram")
    func offsetClocks() throws {
        let records = try ScenarioCache.commands("tick 2; put n2 x=1; tick 1")
        #expect(try diagramText(.write, records.withClocks(apart: 80)) == diagramText(.write, records))
    }

    @Test("a write that commits after its client gave up shows the cancellation before the disk's recovery")
    func commitAfterClientGaveUp() throws {
        var records = try ScenarioCache.commands("crash n3; disk n2 hangs; put n1 x=1; tick 4; disk n2 normal; tick 1")
        let request = try #require(records.last { RequestReceived.payload(of: $0.event) != nil })

        // Replace the leader's first event more than 100 ms after the request with a cancellation.
        let cancellation = try #require(
            records.firstIndex { $0.member == request.member && $0.time!.wall > request.time!.wall + 100_000_000 })
        records[cancellation].event = .requestCancelled(RequestCancelled(request: request.sequence))
        let text = try diagramText(.write, records)
        #expect(
            text.contains(
                /got no reply in 1\d\d ms. It took effect anyway.*gave up waiting.*disk recovered.*committed it/),
            "\(text)")
    }

    @Test("an election's first commit is the new leader's empty entry, not the next client write")
    func firstCommit() throws {
        let text = try diagramText(.election, ScenarioCache.commands("transfer n1 -> n2; tick 9; put n2 x=1; tick 1"))
        #expect(text.contains("13 ms │ first commit"), "\(text)")
    }

    @Test("an election is attributed to the observed stall that caused it, not to an earlier crash")
    func observedFault() throws {
        let records = try ScenarioCache.commands(
            "crash n3; tick 2; restart n3; tick 5; pause n1; tick 25; resume n1; tick 2")
        let text = try diagramText(.election, records.unlabeled)
        #expect(text.hasPrefix("The leader n1 stalled. n") && !text.contains("n3 crashed"), "\(text)")
    }

    @Test("a member's catch-up is shown even if the partition wasn't recorded as an injected fault")
    func observedAbsence() throws {
        let records = try ScenarioCache.commands("partition n3 | n1 n2; tick 3; put n1 x=1; tick 9; heal; tick 3")
        #expect(try diagramText(.replication, records.unlabeled).hasPrefix("n3 was out of contact. It missed 1 write."))
    }

    @Test("a write that comes after a member's return doesn't count as missed")
    func nothingMissed() throws {
        let records = try ScenarioCache.commands("crash n3; tick 2; restart n3; tick 3; put n1 x=1; tick 1")
        #expect(try diagramText(.replication, records).hasPrefix("`put x 1` was copied to 3 of 3 members."))
    }

    @Test("a heartbeat that was repeated after a partition has a step of its own")
    func repeatedHeartbeat() throws {
        let text = try diagramText(
            .read, ScenarioCache.commands("partition n1 | n2 n3; run 5; read n1 x; tick 2; heal; tick 2"))
        #expect(text.contains(/asked them.*network healed.*n1 asked again.*confirmed n1/), "\(text)")
    }

    @Test("a forwarded read shows the leader waiting for a quorum that it never gets")
    func unconfirmedForwardedRead() throws {
        let text = try diagramText(
            .read, ScenarioCache.commands("partition n1 n2 | n3 n4 n5; run 5; read n2 x; tick 24", members: 5))
        #expect(text.contains(/with n2 cut off from the majority.*n1 asked them/), "\(text)")
    }

    @Test("an entry conflicts even if the leader has compacted its own entry at that index")
    func compactedConflict() throws {
        let trace = ClusterTrace()
        let puts = (1...8).map { "put n3 y=\($0)\nrun 20\n" }.joined()
        let start = "snapshots every 5\nmembers n1 n2 n3\nelect n1\nrun 20\npartition n1 | n2 n3\nput n1 x=1\n"
        _ = try Scenario(tracingTo: trace).run(start + "tick 25\n" + puts + "tick 3\nheal\ntick 5")
        let text = try diagramText(.replication, trace.records)
        #expect(text.contains(/had to discard `put x`.*installed a snapshot/), "\(text)")
    }

    @Test("a member is marked silent for not answering the new leader, but not for ignoring a pre-vote")
    func ignoredPreVote() throws {
        let impairments = { (commands: String) in
            RunSummary(ScenarioCache.history(try ScenarioCache.commands(commands).unlabeled)).clusterStates.map {
                $0.value.members.compactMapValues(\.impairment)
            }
        }
        #expect(try Set(impairments("tick 3; crash n1; run 10; campaign n2; tick 15")) == [[:]])
        #expect(try impairments("cut n1 -> n2; cut n1 -> n3; tick 30").last == [1: .silent])
    }

    @Test("at the lecture level, a log repair shows the logs before and after, the rejection and the retry")
    func logRepairSteps() throws {
        let records = try ScenarioCache.records("follower-repair")
        let text = try diagramText(.replication, records, .lecture)
        #expect(
            text.contains(/Before.*n1 ⋯│term 2 ┃term 2 !.*After.*rejected.*accepted.*discarded its entries 6 to 8/),
            "\(text)")
        #expect(try !diagramText(.replication, records).contains("rejected"))
    }

    @Test(
        "in a space-time diagram, every message slopes forward in time",
        arguments: [DiagramKind.election, .write, .read])
    func messagesSlopeForward(kind: DiagramKind) throws {
        let diagram = try diagram(kind, ScenarioCache.commands("put n2 x=1; run 20; read n3 x; run 20"), .lecture)
        let drawn = TextOverlaps(diagram.canvas.dot)
        #expect(drawn.arrows.count >= 6 && drawn.arrows.allSatisfy { $0.to.x > $0.from.x && $0.to.y != $0.from.y })

        let name = kind == .election ? "RequestVote" : kind == .write ? "AppendEntries" : "ReadIndex"
        #expect(drawn.words.contains { $0.words == name })
        #expect(try diagram.mermaidSource().contains(": \(name)\n"))
    }
}
