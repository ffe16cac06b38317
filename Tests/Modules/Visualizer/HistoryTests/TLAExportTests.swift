// TLAExportTests.swift: exported traces must satisfy the rules of the TLA+ specification, as checked by
// `SpecificationChecker`.

import Bytes
import Foundation
import History
import Identifiers
import JSON
import Member
import Raft
import RaftMessages
import Simulator
import TLAExport
import TestSupport
import Testing
import Trace

/// Parses newline-delimited JSON.
func parse(_ view: ByteView) throws -> [JSONValue] {
    var values: [JSONValue] = []
    var rest = view
    while !rest.isEmpty {
        let end = rest.firstIndex(of: UInt8(ascii: "\n")) ?? rest.count
        values.append(try JSONValue(parsing: rest.prefix(end)))
        rest = rest.dropFirst(min(end + 1, rest.count))
    }
    return values
}

/// Checks a complete export. Returns the checker, the lines, and the warnings about unsupported events.
private func follow(_ traced: TracedCluster, named name: String) throws -> (SpecificationChecker, [JSONValue], [String])
{
    #expect(traced.cluster.firstViolation == nil)
    let history = traced.history()
    #expect(history.problems.count == 0, "\(history.problems.list)")
    let export = TLAExport(history)
    if let directory = ProcessInfo.processInfo.environment["ETCD_TLA_DIR"] {
        let bytes = (0..<export.text.count).map { export.text[$0] }
        try Data(bytes).write(to: URL(fileURLWithPath: "\(directory)/\(name).ndjson"))
    }
    let lines = try parse(export.text)
    #expect(lines.count == export.lineCount)
    // The script that checks traces for the specification sorts the lines first.
    let rows = export.text.lossyText.split(separator: "\n")
    #expect(rows == rows.sorted())
    return (try SpecificationChecker.follow(lines), lines, export.warnings)
}

@Suite struct TLAExportTests {
    @Test("an exported election satisfies the specification and contains every expected action")
    func electionSatisfiesSpecification() throws {
        let (checker, _, warnings) = try follow(.election(), named: "election")
        #expect(warnings.isEmpty)
        #expect(checker.leaders.count >= 1)
        for name in [
            "InitState", "BecomeFollower", "ApplyConfChange", "BecomeCandidate", "BecomeLeader", "Replicate", "Commit",
            "Ready", "SendRequestVoteRequest", "ReceiveRequestVoteRequest", "SendRequestVoteResponse",
            "ReceiveRequestVoteResponse", "SendAppendEntriesRequest", "ReceiveAppendEntriesRequest",
            "SendAppendEntriesResponse", "ReceiveAppendEntriesResponse",
        ] {
            #expect(checker.eventCounts[name, default: 0] > 0, "\(name)")
        }
        // Each of the three members starts once and applies the three initial membership changes.
        #expect(checker.eventCounts["InitState"] == 3)
        #expect(checker.eventCounts["ApplyConfChange"] == 9)
    }

    @Test("the exported logs converge despite lost messages")
    func logsConvergeDespiteLoss() throws {
        let traced = TracedCluster.replicationUnderLoss()
        let (checker, _, warnings) = try follow(traced, named: "replication")
        #expect(warnings.isEmpty)
        #expect(traced.cluster.counts[.lost] > 0)
        #expect(traced.history().lostMessages.count >= traced.cluster.counts[.lost])
        #expect(Set(checker.nodes.values.map(\.log.count)).count == 1)
        // The leader's empty entry and the 12 puts.
        #expect(checker.eventCounts["Replicate", default: 0] >= 13)
    }

    @Test("a restart recovers the state of the last Ready")
    func restartRecoversLastReady() throws {
        let (checker, _, warnings) = try follow(.restart(), named: "restart")
        #expect(warnings.isEmpty, "\(warnings)")
        // Three initial starts and one restart.
        #expect(checker.eventCounts["InitState"] == 4)
        #expect(Set(checker.nodes.values.map(\.log.count)).count == 1)
    }

    @Test("adding and removing a voter are each exported as a ChangeConf action")
    func addingAndRemovingMembers() throws {
        let (checker, lines, warnings) = try follow(.singleChange(), named: "single-change")
        #expect(warnings.isEmpty, "\(warnings)")
        #expect(checker.eventCounts["ChangeConf"] == 2)
        let actions = lines.compactMap { $0["event"]?["prop"]?["cc"]?["changes"]?.elements?.first?["action"]?.string }
        #expect(actions == ["AddNewServer", "RemoveServer"])
        #expect(checker.nodes["4"]?.members.voters.contains("4") == true)
        #expect(checker.nodes.values.contains { $0.role == "StateLeader" && $0.members.voters.count == 3 })
    }

    @Test("a member that never starts is still exported, and a peer URL update is exported as a normal entry")
    func absentMember() throws {
        let traced = TracedCluster(seed: 4)
        let leader = traced.elect()
        var address = ConfChange(type: .updateNode, nodeID: leader)
        address.context = ByteSlice(utf8: #"{"id":\#(leader.rawValue),"peerURLs":["http://new:2380"],"name":"n"}"#)
        traced.cluster.operate(leader, .proposeChange(.single(address)))
        traced.cluster.run(for: 300)
        traced.cluster.changeMembership(at: leader, .addLearnerNode, 4)
        traced.cluster.crash(4)
        traced.cluster.run(for: 300)
        traced.write(2, at: leader)
        let export = TLAExport(TracedCluster.history(of: traced.trace.records.filter { $0.member != 4 }))
        #expect(export.warnings.isEmpty, "\(export.warnings)")
        let lines = try parse(export.text)
        let checker = try SpecificationChecker.follow(lines)
        #expect(checker.eventCounts["ChangeConf"] == 1 && checker.nodes["4"]?.log.isEmpty == true)
        #expect(throws: SpecificationChecker.Violation.self) { try SpecificationChecker.follow(lines.dropLast()) }
    }

    @Test("a follower that learns of two membership changes at once applies the newer one")
    func lateChanges() throws {
        let traced = TracedCluster(seed: 4)
        let leader = traced.elect()
        let slow = traced.cluster.members.keys.sorted().first { $0 != leader }!
        traced.cluster.crash(slow)
        for kind in [ConfChangeType.addLearnerNode, .addNode] {
            traced.cluster.changeMembership(at: leader, kind, 4)
            traced.cluster.run(for: 600)
        }
        traced.cluster.start(slow)
        traced.cluster.run(for: 600)
        traced.write(2, at: leader)
        let (checker, _, warnings) = try follow(traced, named: "late-changes")
        #expect(warnings.isEmpty, "\(warnings)")
        #expect(checker.nodes.values.allSatisfy { $0.members.voters.count == 4 })
    }

    @Test("the export tolerates losing a killed member's last few events, but warns if many are lost")
    func missingEnd() throws {
        let records = try TracedCluster.records(of: "leader-dies")
        let leader = try #require(
            records.first { if case .roleChanged(let changed) = $0.event { changed.role == .leader } else { false } })

        // Drop more and more events from the end of the first leader's first boot.
        let boot = records.indices.filter { (records[$0].member, records[$0].epoch) == (leader.member, leader.epoch) }
        var warnings: [Int: [String]] = [:]
        for count in [0, 1, 3, 10, 30, 100] {
            let lost = Set(boot.suffix(count))
            let export = TLAExport(
                TracedCluster.history(of: records.indices.filter { !lost.contains($0) }.map { records[$0] }))
            warnings[count] = export.warnings
            if export.warnings.isEmpty { _ = try SpecificationChecker.follow(try parse(export.text)) }
        }
        #expect(warnings[3] == [] && warnings[100]?.contains { $0.contains("is killed") } == true, "\(warnings)")
    }

    @Test("in a single-member cluster, events lost in a kill are reconstructed from the next boot")
    func killedAlone() throws {
        let traced = TracedCluster { $0.size = 1 }
        let leader = traced.elect()
        traced.write(3, at: leader)
        traced.cluster.crash(leader)
        traced.cluster.start(leader)
        traced.write(2, at: traced.elect())
        let records = traced.trace.records
        let firstWrite = try #require(
            records.firstIndex { if case .requestReceived = $0.event { true } else { false } })
        let secondBoot = try #require(records.firstIndex { $0.epoch > records[0].epoch })
        let export = TLAExport(TracedCluster.history(of: Array(records[..<firstWrite] + records[secondBoot...])))
        #expect(export.warnings.isEmpty, "\(export.warnings)")
        let checker = try SpecificationChecker.follow(try parse(export.text))
        #expect(checker.eventCounts["Replicate", default: 0] >= 5 && checker.eventCounts["InitState"] == 2)
    }

    @Test("a joint change keeps the outgoing voters until it ends, and is reported as unsupported")
    func jointConsensusWarns() throws {
        let export = TLAExport(TracedCluster.jointChange().history())
        #expect(!export.warnings.isEmpty)
        #expect(export.warnings.allSatisfy { $0.contains("joint") }, "\(export.warnings)")
        let events = try parse(export.text).compactMap { $0["event"] }
        #expect(events.contains { $0["conf"]?.elements?.last?.elements?.isEmpty == false })
        #expect(events.count { $0["name"]?.string == "ChangeConf" } == 2)
    }

    @Test("a snapshot is exported as an append of the entries it covers")
    func snapshotIsExportedAsAppend() throws {
        let traced = TracedCluster.snapshot()
        let (checker, _, warnings) = try follow(traced, named: "snapshot")
        #expect(warnings.isEmpty, "\(warnings)")
        #expect(traced.cluster.counts[.restores] > 0)
        #expect(Set(checker.nodes.values.map(\.log.count)).count == 1)
    }

    @Test(
        "every scenario satisfies the specification, except joint consensus", .needsOptimizer,
        arguments: BuiltInScenario.all.map(\.name))
    func scenariosSatisfySpecification(name: String) throws {
        let export = TLAExport(try TracedCluster.history(of: name))
        if name == "joint-consensus" {
            #expect(!export.warnings.isEmpty && export.warnings.allSatisfy { $0.contains("joint") })
        } else {
            #expect(export.warnings.isEmpty, "\(export.warnings)")
            _ = try SpecificationChecker.follow(try parse(export.text))
        }
    }

    @Test("a member that returns with a later term: its vote requests are ignored, and the old leader is rejected")
    func memberRejoinsWithHigherTerm() throws {
        let records = try TracedCluster.disturbance()
        let ignored = records.count { if case .voteIgnored = $0.event { true } else { false } }
        let export = TLAExport(TracedCluster.history(of: records))
        #expect(ignored > 0 && export.warnings.isEmpty, "\(export.warnings)")
        let lines = try parse(export.text)
        #expect(lines.contains { $0["event"]?["msg"]?["reject"]?.bool == true })
        _ = try SpecificationChecker.follow(lines)
    }

    @Test("a term that a member learns from a rejected pre-vote is reported as unsupported")
    func learnedTerm() throws {
        var records = try TracedCluster.records(of: "prevote")
        let indices = records.indices.filter { index in
            guard case .raftMessageReceived(let received) = records[index].event else { return false }
            return received.message.type == .preVoteResp
        }
        var message = TraceMessage()
        message.type = .preVoteResp
        message.from = 2
        message.to = 1
        message.term = 9
        message.reject = true
        records[try #require(indices.first)].event = .raftMessageReceived(RaftMessageReceived(message: message))
        let warnings = TLAExport(TracedCluster.history(of: records)).warnings
        #expect(warnings.count == 1 && warnings[0].hasPrefix("member 1 learned term 9 from a message"), "\(warnings)")
    }

    @Test(
        "random runs with lost messages, crashes and elections pass the checker unless a warning was made",
        .needsOptimizer)
    func randomRunsSatisfySpecification() throws {
        let environment = ProcessInfo.processInfo.environment
        let first = Int(environment["ETCD_TEST_FIRST_SEED"] ?? "") ?? 1
        let count = Int(environment["ETCD_TEST_SEEDS"] ?? "") ?? 20
        var checkedSeeds = 0
        var lines = 0
        for seed in first..<(first + count) {
            let traced = TracedCluster(seed: UInt64(seed)) {
                $0.size = seed % 2 == 0 ? 3 : 5
                $0.conditions = NetworkConditions(
                    dropPerMille: 60, duplicatePerMille: 0, delay: 1...30, latePerMille: 20, lateDelay: 50...400)
                $0.syncTime = 1...20
                // Two out of three seeds use pre-votes and CheckQuorum, as a real cluster does.
                $0.member.raft.preVote = seed % 3 != 0
                $0.member.raft.checkQuorum = seed % 3 != 0
            }
            traced.write(6, at: traced.elect())
            let victim = traced.leader ?? 1
            traced.cluster.crash(victim, .everything)
            traced.cluster.run(for: 3000)
            traced.cluster.start(victim)
            traced.write(4, at: traced.elect())
            traced.cluster.run(for: 1000)
            #expect(traced.cluster.firstViolation == nil)
            let history = traced.history()
            #expect(history.problems.count == 0, "ETCD_TEST_FIRST_SEED=\(seed): \(history.problems.list)")
            let export = TLAExport(history)
            guard export.warnings.isEmpty else { continue }
            do {
                _ = try SpecificationChecker.follow(try parse(export.text))
                checkedSeeds += 1
                lines += export.lineCount
            } catch let violation as SpecificationChecker.Violation {
                let before = export.text.lossyText.split(separator: "\n").prefix(violation.line).suffix(20)
                Issue.record(
                    "ETCD_TEST_FIRST_SEED=\(seed) ETCD_TEST_SEEDS=1: \(violation)\n\(before.joined(separator: "\n"))")
            }
        }
        print("tla: \(checkedSeeds) of \(count) seeds followed to the end, \(lines) lines")
        #expect(checkedSeeds * 2 >= count)
    }

    @Test("the same run gives the same file, byte for byte")
    func exportIsDeterministic() {
        let first = TLAExport(TracedCluster.restart().history())
        let second = TLAExport(TracedCluster.restart().history())
        let isSame = first.text == second.text
        #expect(isSame)
    }

    /// Each case changes or removes one thing. The value is a part of the rule that must detect it.
    private static let flaws = [
        "no vote": "granted its vote", "no acknowledgement": "acknowledged", "no Ready": "sender was ready",
        "early receipt": "sender was ready", "term back": "the term is", "shorter log": "the log has",
        "forgotten vote": "the vote is", "another commit": "a leader commits", "received twice": "the term is",
        "wrong voters": "the voters are", "unknown name": "has no Rest", "missing field": "an event has",
        "pre-candidate": "the role is", "steps down twice": "steps down", "ignored request": "the term is",
        "reply without rejection": "was sent", "snapshot": "has no MsgSnap", "part of a snapshot": "may use",
        "forgotten commit": "the commit index is",
    ]

    @Test("the checker detects each planted flaw", .needsOptimizer, arguments: flaws.keys.sorted())
    func checkerDetectsPlantedFlaws(_ flaw: String) throws {
        let scenarios = [
            "pre-candidate": "prevote", "steps down twice": "prevote", "snapshot": "snapshot",
            "part of a snapshot": "snapshot", "forgotten commit": "leader-dies",
        ]

        // Start with a run that contains the kind of line we want to break.
        var history = try scenarios[flaw].map(TracedCluster.history(of:)) ?? TracedCluster.restart().history()
        if flaw == "reply without rejection" { history = TracedCluster.history(of: try TracedCluster.disturbance()) }
        if flaw == "ignored request" {
            // Without these events, the export writes the receipt of the request.
            let records = try TracedCluster.disturbance().map { record in
                var record = record
                if case .voteIgnored = record.event { record.event = .timeoutDrawn(TimeoutDrawn(ticks: 1)) }
                return record
            }
            history = TracedCluster.history(of: records)
        }
        let text = TLAExport(history).text.lossyText
        var rows = text.split(separator: "\n").map(String.init)
        func first(_ part: String) throws -> Int { try #require(rows.firstIndex { $0.contains(part) }) }
        func last(_ part: String) throws -> Int { try #require(rows.lastIndex { $0.contains(part) }) }

        // Plant the flaw in the exported text. Prefixing a number with the digit 1 is an easy way to make it wrong.
        switch flaw {
        case "no vote": rows.removeAll { $0.contains("ReceiveRequestVoteResponse") }
        case "no acknowledgement": rows.removeAll { $0.contains("ReceiveAppendEntriesResponse") }
        case "no Ready": rows.removeAll { $0.contains("\"Ready\"") }
        case "early receipt":
            let receipt = rows.remove(at: try first("ReceiveRequestVoteRequest"))
            rows.insert(receipt, at: try first("SendRequestVoteRequest"))
        case "term back":
            let index = try last("\"Ready\"")
            rows[index] = rows[index].replacing("\"term\":", with: "\"term\":1")
        case "shorter log":
            let index = try last("InitState")
            rows[index] = rows[index].replacing("\"log\":", with: "\"log\":1")
        case "forgotten vote":
            let index = try last("InitState")
            rows[index] = rows[index].replacing(#/"vote":"\d+"/#, with: "\"vote\":\"0\"")
        case "another commit":
            let index = try first("\"Commit\"")
            rows[index] = rows[index].replacing(#/"commit":\d+/#, with: "\"commit\":3")
        case "received twice":
            let index = try first("ReceiveRequestVoteRequest")
            rows.insert(rows[index], at: index)
        case "wrong voters":
            let index = try last("\"Ready\"")
            rows[index] = rows[index].replacing("\"conf\":[[\"1\",", with: "\"conf\":[[\"9\",")
        case "unknown name":
            let index = try last("\"Ready\"")
            rows[index] = rows[index].replacing("\"Ready\"", with: "\"Rest\"")
        case "missing field":
            let index = try last("\"Ready\"")
            rows[index] = rows[index].replacing("\"role\"", with: "\"roll\"")
        case "pre-candidate":
            let index = try last("\"StateFollower\"")
            rows[index] = rows[index].replacing("\"StateFollower\"", with: "\"StatePreCandidate\"")
        case "steps down twice":
            // A follower that was a pre-candidate for a while. In the specification, it was a follower all the time.
            let row = rows[try last("\"name\":\"Ready\",\"nid\":\"3\"")]
            rows.append(row.replacing("\"Ready\"", with: "\"BecomeFollower\""))
        case "ignored request": break
        case "reply without rejection":
            let index = try last("\"reject\":true")
            rows[index] = rows[index].replacing("\"reject\":true", with: "\"reject\":false")
        case "snapshot":
            let index = try first("\"entries\":3")
            rows[index] = rows[index].replacing("\"MsgApp\"", with: "\"MsgSnap\"")
        case "part of a snapshot":
            for index in rows.indices { rows[index] = rows[index].replacing("\"entries\":3", with: "\"entries\":2") }
        default:
            let index = try last("InitState")
            rows[index] = rows[index].replacing(#/"commit":\d+/#, with: "\"commit\":3")
        }
        let changed = try rows.map { row in
            let bytes = ByteSlice(utf8: row)
            return try JSONValue(parsing: bytes.view)
        }
        let error = #expect(throws: SpecificationChecker.Violation.self) { try SpecificationChecker.follow(changed) }
        #expect(error?.rule.contains(Self.flaws[flaw]!) == true, "\(String(describing: error))")
    }
}
