// OverlappingFaultsTests.swift: if faults overlap, a diagram names each of them, at the right member and time.

import Drawing
import History
import Simulator
import Testing
import Trace

@Suite("Diagrams of overlapping faults")
struct OverlappingFaultsTests {
    private func records(_ commands: String, members: Int = 3) throws -> [TraceRecord] {
        try ScenarioCache.commands(commands, members: members)
    }

    /// Draws a diagram as the prompt would, and collapses its whitespace so that patterns can span lines.
    private func diagramText(_ kind: DiagramKind, _ records: [TraceRecord], _ level: DiagramLevel = .plain) throws
        -> String
    {
        var request = DiagramRequest(ScenarioCache.history(records))
        request.level = level
        request.isAtPrompt = true
        return try kind.draw(request, width: 80).text.plain.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    @Test("a write that takes effect in a later term shows the quorum that committed it")
    func laterQuorum() throws {
        let diagram = try diagramText(
            .write, records("crash n2; crash n3; put n1 x=1; tick 25; restart n2; elect n1; tick 5"))
        #expect(
            diagram.contains(
                /1 of 3 disks.*n2 restarted.*n1 won the election for term 3.*n1 and n2 had entry 5 on disk/),
            "\(diagram)")
    }

    @Test("a member that returns in time for a read isn't drawn as paused when it replies")
    func resumedBeforeReply() throws {
        let diagram = try diagramText(.read, records("crash n3; pause n2; run 5; read n1 x; tick 3; resume n2; tick 3"))
        #expect(diagram.contains(/paused.*am I leader.*runs again.*yes.*n2 resumed/), "\(diagram)")
    }

    @Test("a headline doesn't call a former leader the leader, and says how long a leader stayed in office")
    func formerLeader() throws {
        let run = try records("crash n3; tick 20; crash n2; tick 30; crash n1; tick 3")
        #expect(try diagramText(.election, run).contains(/^n2 crashed. n1 crashed.*n3: down/))
        var request = DiagramRequest(ScenarioCache.history(run))
        let kind = try request.choose(episode: 2, as: .election)
        #expect(try kind.draw(request, width: 80).canvas.title == "n3 crashed. n1 stayed leader for the next 2 s.")
    }

    @Test("a write is ordered before a follower's crash, even if the crash lost the follower's last events")
    func lostEvents() throws {
        var records = try records("tick 3; put n1 x=1; run 20; crash n2; tick 3")
        let crash = try #require(records.firstIndex { FaultInjected.payload(of: $0.event) != nil })

        // Drop n2's last events before the crash, and renumber the crash so that it leaves no gap.
        let lost = records[..<crash].indices.filter { records[$0].member == records[crash].member }.suffix(18)
        records[crash].sequence = records[lost[lost.startIndex]].sequence
        for index in lost.reversed() { records.remove(at: index) }
        let diagram = try diagramText(.write, records)
        #expect(diagram.contains("n2: follower") && !diagram.contains("n2 crashed"))
    }

    @Test("a paused leader steps down in the diagram, although another fault began during its pause")
    func pausedLeaderStepsDown() throws {
        let run = try records("pause n1; tick 30; crash n5; tick 3; resume n1; tick 5", members: 5)
        let diagram = try diagramText(.election, run)
        #expect(diagram.contains("n5 crashed") && diagram.contains("n1 stepped down"))
    }

    @Test("two faults that end shortly after each other appear in their order")
    func recoveriesAppearInOrder() throws {
        let run = try records(
            "partition n5 | n1 n2 n3 n4; run 20; crash n4; run 20; restart n4; run 200; heal; tick 3", members: 5)
        #expect(try diagramText(.election, run).contains(/40 ms .* 240 ms .*n4 restarted.*The network healed/))
    }

    @Test("a network heal that coincides with a crash is shown only once")
    func healDuringCrashAppearsOnce() throws {
        let run = try records("partition n3 | n1 n2; tick 5; crash n1; heal; campaign n3; tick 30")
        #expect(try diagramText(.election, run).ranges(of: /\d The network healed/).count == 1)
    }

    @Test("a leader that survives a short partition is drawn as isolated during it")
    func shortPartition() throws {
        let diagram = try diagramText(.election, records("partition n1 | n2 n3; tick 3; heal; tick 3"))
        #expect(diagram.contains(/n1 stayed leader.*LEADER, isolated.*300 ms LEADER, rejoins/))
    }

    @Test("only the member on the minority side of a partition is labeled isolated")
    func onlyMinorityIsIsolated() throws {
        let diagram = try diagramText(.write, records("partition n1 | n2 n3; run 5; put n1 x=1; tick 5"))
        #expect(
            diagram.contains("n2: follower n3: follower") && diagram.ranges(of: "isolated").count == 1)
    }

    @Test("a missed write is attributed to the fault that was active when it happened")
    func missedWriteBlamesActiveFault() throws {
        let run = try records(
            "partition n3 | n1 n2; run 5; put n1 x=1; tick 9; crash n3; tick 1; heal; tick 9; restart n3; tick 5")
        #expect(
            try diagramText(.replication, run).contains(
                /^n3 was isolated. It missed 1 write.*Before any repair, n3 was down/)
        )
    }

    @Test("a brief quorum loss appears with its duration")
    func briefQuorumLoss() throws {
        let diagram = try diagramText(.election, records("crash n2; tick 20; crash n3; run 100; restart n3; tick 20"))
        #expect(diagram.contains("Writes were unavailable for about 100 ms."))
    }

    @Test("a crash from before the previous election is shown as the member's state, not as a step")
    func earlierFault() throws {
        let diagram = try diagramText(.election, records("crash n1; tick 30; crash n2; tick 30"))
        #expect(diagram.contains("n1: down") && !diagram.contains("n1 crashed"))
    }

    @Test("a forwarded write is matched to its log entry even if that entry is discarded")
    func forwardedWriteIsDiscarded() throws {
        let run = try records("partition n1 n2 | n3 n4 n5; run 5; put n2 x=1; tick 30; heal; tick 10", members: 5)
        let diagram = try diagramText(.write, run)
        #expect(diagram.contains("It was discarded.") && diagram.contains("a copy on 2 of 5 disks"))
    }

    @Test("a later election's diagram mentions a paused member that still thinks it's the leader")
    func pausedOldLeaderIsMentioned() throws {
        let diagram = try diagramText(
            .election,
            records(
                "pause n1; tick 30; " + (2...5).map { "crash n\($0); restart n\($0); " }.joined() + "tick 30",
                members: 5))
        #expect(diagram.contains("n1 still thought it was leader"))
    }

    @Test("a leadership transfer to an unreachable member is reported as failed")
    func failedTransfer() throws {
        let diagram = try diagramText(.election, records("partition n3 | n1 n2; run 5; transfer n1 -> n3; tick 30"))
        #expect(diagram.contains(/started handing over to n3.*A handover failed/))
    }

    @Test("a trace that lacks the end of a pause can be drawn")
    func lostResume() throws {
        let run = try records("pause n2; tick 3; resume n2; tick 3; put n1 x=1; tick 3")
        #expect(
            try diagramText(.write, run.filter { FaultInjected.payload(of: $0.event)?.fault != .resume }).contains(
                "`put x"))
    }

    @Test("an episode in which the voters change doesn't state a quorum size")
    func quorumOmittedAfterVoterChange() throws {
        let diagram = try diagramText(.election, records("crash n4; tick 5; change n1 -n4; tick 5", members: 4))
        #expect(diagram.contains("That left 3 voters") && !diagram.contains("need a majority"))
    }

    @Test("a membership change is shown even if it's missing from the leader's trace")
    func unrecordedChange() throws {
        var run = try records("change n1 -n4; run 30", members: 4)
        let change = run.lastIndex { $0.member == run[0].member && ConfigurationChanged.payload(of: $0.event) != nil }
        run.remove(at: try #require(change))
        #expect(try diagramText(.election, run).hasPrefix("n4 was removed."))
    }

    @Test("the diagram explains why a discarded entry was never replicated")
    func discardedEntryIsExplained() throws {
        let run = try records("crash n2; crash n3; put n1 x=1; tick 25; restart n2; restart n3; elect n2; tick 5")
        #expect(
            try diagramText(.replication, run).contains(
                "added entry 5 as leader of term 2. At that time, n2 was down. n3 was down."))
    }

    @Test("an election's headline lists the active faults, but not an earlier membership change")
    func headlineListsActiveFaults() throws {
        let run = try records(
            "cut n1 -> n2; cut n2 -> n1; tick 3; change n1 -n5; tick 3; pause n3; tick 60", members: 5)
        #expect(
            try diagramText(.election, run).contains(/^The network lost the link n1-n2. n3 was paused\. n. was elected/)
        )
    }

    @Test("two cuts that together isolate the leader are described as one")
    func secondCut() throws {
        // The winner must be n2, which has waited since the first cut.
        let run = try records(
            "cut n1 -> n2; cut n2 -> n1; tick 25; cut n1 -> n3; cut n3 -> n1; lose 9 prevote n3 -> n2; tick 40")
        let diagram = try diagramText(.election, run)
        #expect(diagram.hasPrefix("The network partitioned n1 (the leader) from n2 and n3. n2 was elected"))
    }

    @Test("a disk hang that starts during a pause is shown at its real time, not when the member resumes")
    func faultDuringPause() throws {
        let run = try records("pause n2; tick 3; disk n2 hangs; tick 20; resume n2; tick 1; disk n2 normal; tick 3")
        #expect(try diagramText(.election, run).contains(/300 ms .*n2's disk started hanging.*n2 resumed/))
    }

    @Test("a write that waits for a hanging disk shows the disk's recovery as a step")
    func endedFault() throws {
        let run = try records("crash n3; disk n1 hangs; put n1 x=1; tick 2; disk n1 normal; tick 3")
        #expect(
            try diagramText(.write, run).contains(
                /n2 saved it.*n1's disk recovered.*n1 saved it/))
    }

    @Test("a member whose disk hangs does not seem to acknowledge a write")
    func noReplyFromHangingDisk() throws {
        let run = try records("disk n3 hangs; put n1 x=1; tick 3; disk n3 normal; tick 3")
        #expect(try diagramText(.write, run, .lecture).ranges(of: " success ").count == 1)
        #expect(try diagramText(.replication, run, .lecture).contains("*: not yet known to be on this disk"))
    }

    @Test("a quorum loss after the last election is shown, even though it caused no new election")
    func laterQuorumLoss() throws {
        let run = try records("crash n1; tick 30; pause n2; pause n3; tick 5; resume n2; resume n3; tick 3")
        #expect(
            try diagramText(.election, run).contains(
                /^(The leader )?n2 was paused. (The leader )?n3 was paused.*n1: down/))
    }

    @Test("two members that restart together get separate catch-up episodes")
    func twoRepairs() throws {
        let run = try records(
            "crash n4; put n1 x=1; tick 1; crash n5; put n1 x=2; tick 1; restart n4; run 5; restart n5; tick 5",
            members: 5)
        #expect(try diagramText(.replication, run).hasPrefix("n5 was down. It missed 1 write."))
        var request = DiagramRequest(ScenarioCache.history(run))
        try request.choose(subject: "n4", for: .replication)
        #expect(
            try DiagramKind.replication.draw(request, width: 80).canvas.title.hasPrefix(
                "n4 was down. It missed 2 writes."))
    }

    @Test("a message dropped by a partition is shown as lost, even if the trace ends right afterward")
    func droppedAtTheEnd() throws {
        let run = try records("partition n3 | n1 n2; run 5; campaign n3; run 1")
        #expect(
            try diagramText(.election, run).contains("×: it did not arrive")
                && !diagramText(.election, run).contains("?:"))
    }

    @Test("an election that waited for a majority lists both faults")
    func laterFault() throws {
        let run = try records("crash n2; tick 30; pause n1; tick 5; resume n1; restart n2; tick 40", members: 2)
        #expect(
            try diagramText(.election, run).contains(/^n2 crashed. n1 was paused. n2 restarted. n. was elected/))
    }

    @Test("an entry that a crashed member hadn't fsynced is marked as possibly not on disk")
    func unsyncedEntryIsMarked() throws {
        let run = try records("crash n3; disk n2 hangs; put n1 x=1; tick 1; crash n2; tick 1")
        #expect(try diagramText(.replication, run).contains(/n2, down [^,]*term 2\*.*not yet known to be on this disk/))
    }

    @Test("removing a member during a partition doesn't make the partition appear healed")
    func removalInPartition() throws {
        let run = try records(
            "partition n1 n2 | n3 n4 n5; run 5; put n1 x=1; tick 40; change n3 -n5; tick 40", members: 5)
        let logs = try diagramText(.replication, run)
        #expect(logs.contains(/kept `put x`, which the newer log of n[34] lacks/), "\(logs)")
        let election = try diagramText(.election, run)
        #expect(
            election.contains(/║.* removed .*║/) && !election.contains("healed"))
    }

    @Test("the replication diagram labels no member as leader when the cluster has none")
    func logsWithoutLeader() throws {
        let run = try records("partition n3 | n1 n2; run 5; put n1 x=1; tick 3; partition n1 | n2 | n3; tick 30")
        let diagram = try diagramText(.replication, run)
        #expect(diagram.hasPrefix("n3 was isolated. It missed 1 write.") && !diagram.contains(", leader"))
    }

    @Test("an entry that its isolated leader still has is not called discarded")
    func notDiscardedYet() throws {
        let run = try records("partition n1 | n2 n3; run 5; put n1 x=1; tick 40")
        #expect(try diagramText(.write, run).contains("It will never take effect."))
        #expect(
            try !diagramText(.write, run).contains("discarded") && !diagramText(.election, run).contains("discarded"))
    }

    @Test("a word that fills its column is not broken")
    func longWord() throws {
        let run = try records("crash n3; put n1 abcdefghijk=1; tick 1; restart n3; tick 5")
        #expect(try diagramText(.replication, run, .lecture).contains("abcdefghijk"))
    }

    @Test("a member that has lost only one link isn't labeled isolated")
    func oneLink() throws {
        let run = try records("cut n1 -> n3; cut n3 -> n1; run 5; put n1 x=1; tick 3; heal; tick 3")
        #expect(try diagramText(.replication, run).hasPrefix("n3 had no link to n1. It missed 1 write."))
        #expect(
            try diagramText(.write, run).contains("n3: no link to") && !diagramText(.write, run).contains("isolated"))
    }

    @Test("a member that was removed while it was down is no longer called down")
    func removedWhileDown() throws {
        let run = try records(
            "crash n4; tick 5; change n1 -n4; tick 5; put n1 x=1; tick 3; crash n1; tick 40", members: 4)
        #expect(try !diagramText(.election, run).contains("n4"))
        let lasting = try diagramText(
            .election, records("crash n4; tick 5; change n1 -n4; tick 5; put n1 x=1; tick 3", members: 4))
        #expect(lasting.ranges(of: "down").count == 1)
    }

    @Test("a removed member's faults don't appear in later diagrams")
    func removedWhilePartitioned() throws {
        let run = try records(
            "partition n3 | n1 n2; tick 25; change n1 -n3; tick 3; crash n3; tick 3; "
                + "disk n1 hangs; put n1 x=1; tick 3; disk n1 normal; tick 3")
        #expect(try !diagramText(.write, run).contains("n3") && !diagramText(.election, run).contains("n3"))
    }
}
