// LayoutTests.swift: unusual names and keys, and filters.

import Bytes
import Drawing
import Foundation
import Graphviz
import History
import Identifiers
import Simulator
import TestSupport
import Testing
import Trace

#if canImport(FoundationXML)
    import FoundationXML
#endif

@Suite("Layout", .serialized)
struct LayoutTests {
    /// A scenario in which the members and keys have the given names.
    private func records(named name: String, key: String) throws -> [TraceRecord] {
        try ScenarioCache.records("follower-repair").map { record in
            var record = record
            switch record.event {
            case .memberStarted(var started):
                started.name = name + started.name
                record.event = .memberStarted(started)
            case .requestReceived(var request):
                let bytes = ByteSlice(utf8: key)
                request.key = TraceBytes(bytes.view)
                record.event = .requestReceived(request)
            default: break
            }
            return record
        }
    }

    @Test(
        "long names, markup, quotes, other scripts and control characters do not break a diagram", .needsOptimizer,
        arguments: [
            String(repeating: "a-very-long-name-", count: 20), "<B>&amp;\"'</TABLE>", "\\N\\G\\l\\", "ключ 鍵 🗝",
            "\u{0}\u{1}\u{7F}\r\n\t",
            "\u{202E}backwards\u{2028}", "]]><!-- --><script>", "%s%n", "", "\u{FFFE}\u{FEFF}",
        ])
    func unusualNamesAreEscaped(text: String) throws {
        let records = try records(named: text, key: text)
        for kind in [DiagramKind.election, .replication, .timeline] {
            let diagram = try kind.draw(DiagramRequest(ScenarioCache.history(records)), width: 100)
            let page = try ScenarioCache.svg(diagram.canvas)
            let parser = XMLParser(data: Data(page.utf8))
            #expect(parser.parse(), "\(kind): \(String(describing: parser.parserError))")
            for line in diagram.text.plain.split(separator: "\n") {
                // Neither ASCII control characters nor a right-to-left override may reach the terminal.
                #expect(!line.unicodeScalars.contains { $0.value < 32 || $0.value == 127 || $0.value == 0x202E })
            }
        }
    }

    @Test("the latest of 20,000 writes is found quickly, and an older one by its key", .needsOptimizer)
    func findsRequestInLargeTrace() throws {
        let node = RecordedNode(SampleHistories.firstMemberID, name: "n1", clock: .init())
        for number in 0..<20_000 { node.write(.put, [(number == 1_000 ? "y" : "x", "\(number)")]) }
        let history = CausalHistory.of([node])
        // Following them all would take longer than the test command allows.
        #expect(try text(.write, history, Filter()).contains("put x 19999"))
        var filter = Filter()
        filter.keys = ["y"]
        #expect(try text(.write, history, filter).contains("put y 1000"))
    }

    @Test("binary keys are escaped and shortened in the middle")
    func keysAreEscapedAndShortened() {
        let bytes = ByteSlice([0, 255, 65, 34, 10])
        #expect(Typography.printable(bytes.view) == "\\x00\\xffA\"\\x0a")
        let long = ByteSlice(utf8: String(repeating: "key/", count: 50))
        #expect(Typography.printable(long.view, limit: 12) == "key/key/…ey/")
        #expect(
            Typography.decimal(-0.04, 1) == "0" && Typography.decimal(12.345, 2) == "12.35"
                && Typography.decimal(-3.5, 1) == "-3.5")
    }

    @Test("a shortened key can't be confused with another key in the diagram", arguments: [4, 9, 16, 24])
    func shortenedKeysAreUnambiguous(limit: Int) {
        let texts = ["pods", "podsets", "services/specs"].flatMap { kind in
            ["default", "team-1", "team-2"].flatMap { namespace in
                ["web", "web-1-canary-release", "web-2-canary-release"].map { "\(kind)/\(namespace)/\($0)" }
            }
        }
        let keys = texts.map { ByteSlice(utf8: "/registry/" + $0) }
        let names = KeyNames(keys)
        #expect(names.prefix == "/registry/")
        for (key, text) in zip(keys, texts) {
            let parts = names.name(key, limit: limit).split(separator: "…", omittingEmptySubsequences: false)

            // A name is either complete, a prefix and suffix around one ellipsis, or a middle part between two.
            let matchingKeys = texts.filter { other in
                parts.count == 1
                    ? other == parts[0]
                    : parts.count == 2
                        ? other.hasPrefix(parts[0]) && other.hasSuffix(parts[1]) : other.contains(parts[1])
            }
            #expect(matchingKeys == [text], "\(parts)")
        }
        #expect(KeyNames().name(keys[0], limit: 20) == "/registry/pods/…/web")
    }

    @Test("long words wrap at the page width, even with double-width characters")
    func wideWords() {
        #expect(TextPage.wrapped("a 漢字漢字漢", width: 5) == ["a", "漢字", "漢字", "漢"])
        #expect(TextPage.wrapped("abcdefg", width: 3) == ["abc", "def", "g"])
    }

    @Test("a filter draws the selected part and counts what it hides")
    func filtersSelectEvents() throws {
        let history = ScenarioCache.history(try ScenarioCache.records("leader-dies"))
        var filter = Filter()
        filter.terms = 3...3
        let late = try DiagramKind.election.draw(DiagramRequest(history, filter: filter), width: 100)
        #expect(late.text.plain.contains("Votes for n3 in term 3") && !late.text.plain.contains("Votes for n1"))
        filter = Filter()
        filter.members = ["n2", "3"]
        let twoMembers = try DiagramKind.timeline.draw(DiagramRequest(history, filter: filter), width: 100)
        #expect(twoMembers.canvas.dot.contains("lane-n2"))
        #expect(!twoMembers.canvas.dot.contains("lane-n1") && twoMembers.text.plain.contains("unselected events"))
        filter.members = ["n9"]
        #expect(throws: DiagramError.self) {
            try DiagramKind.election.draw(DiagramRequest(history, filter: filter), width: 100)
        }
        filter = Filter()
        filter.terms = 99...99
        #expect(throws: DiagramError.self) {
            try EventList.draw(DiagramRequest(history, filter: filter), width: 100)
        }
        filter = Filter()
        filter.showsAll = true
        let all = try DiagramKind.timeline.draw(DiagramRequest(history, filter: filter), width: 100)
        let some = try DiagramKind.timeline.draw(DiagramRequest(history), width: 100)
        #expect(all.canvas.dot.count > 2 * some.canvas.dot.count && !all.text.plain.contains("heartbeats,"))
        #expect(some.text.plain.contains("heartbeats,"))
    }

    @Test(
        "one or two folded minor events don't get their own timeline row", .needsOptimizer,
        arguments: BuiltInScenario.all.map(\.name))
    func shortFoldsAreInlined(name: String) throws {
        let lines = try ScenarioCache.diagram(name, .timeline, width: 160).text.plain.split(separator: "\n")
        let folds = lines.filter { $0.contains("  ..  ") }
        #expect(!folds.isEmpty, "found no folded events")
        #expect(lines.contains { $0.contains("(+ 1 minor event)") })
        #expect(!folds.contains { $0.contains("(1 minor event)") || $0.contains("(2 minor events)") })
        #expect(folds.count * 4 < lines.count, "\(folds.count) of \(lines.count)")
        // The legend explains the symbols.
        let dot = try ScenarioCache.diagram(name, .timeline).canvas.dot
        #expect(dot.contains("class=\"legend\"") && dot.contains("follower"))
    }

    @Test("a leader's crash is drawn above the election that follows, although no message orders the two")
    func crashPrecedesElection() throws {
        let election = try ScenarioCache.diagram("leader-dies", .election).text.plain
        let crash = try #require(election.range(of: "n1 crashed", options: .backwards))
        let timeout = try #require(election.range(of: "n2 asked whether it could win"))
        #expect(crash.lowerBound < timeout.lowerBound)
    }

    @Test("the detailed replication diagram shows a rejected append and the resulting truncation")
    func detailedLogRepair() throws {
        let words = try ScenarioCache.diagram("follower-repair", .replication).text.plain
        for part in [
            "n1 rejects prevLogIndex 7, prevLogTerm 3", "n1 truncates its log from entry 6",
            "matchIndex 8, nextIndex 9",
            "term 2 ! │term 2 ! │term 2 !",
        ] {
            #expect(words.split(whereSeparator: \.isWhitespace).joined(separator: " ").contains(part), "\(words)")
        }
    }

    private func text(_ kind: DiagramKind, _ history: CausalHistory, _ filter: Filter) throws -> String {
        try kind.draw(DiagramRequest(history, filter: filter), width: 120).text.plain
    }

    /// The column headers of the logs.
    private func columns(_ page: String) -> [Substring] {
        let head = page.split(separator: "\n").first { $0.hasPrefix("    ") } ?? ""
        return head.split(separator: " ")
    }

    @Test("a member that stopped before the selected part is drawn as down until it starts again")
    func stoppedEarlier() throws {
        var records = try ScenarioCache.records("leader-dies")
        let crash = try #require(records.firstIndex { if case .faultInjected = $0.event { true } else { false } })
        records[crash].event = .memberStopped(MemberStopped(reason: "shutdown"))
        let history = ScenarioCache.history(records)
        var filter = Filter()
        filter.terms = 3...3
        let election = try text(.election, history, filter)
        #expect(election.contains("n1 restarted") && election.contains(/before +down/), "\(election)")
    }

    @Test("after a restart, the logs of the only voter are shown, although it exchanges no messages")
    func restartedAlone() throws {
        var loader = HistoryLoader()
        for term in UInt64(1)...2 {
            var started = RaftStarted()
            started.first = 1
            started.configuration.voters = [7]
            started.entries = [TraceEntry(term: 1, kind: .normal, sizeBytes: 0)]
            let role = RoleChanged(role: .leader, term: Term(rawValue: term), vote: 7, leader: 7, commit: 1, last: 1)
            for (number, event) in [Event.raftStarted(started), .roleChanged(role)].enumerated() {
                loader.add(
                    TraceRecord(
                        member: 7, epoch: BootEpoch(rawValue: term),
                        sequence: EventSequence(rawValue: UInt64(number) + 1), event: event))
            }
        }
        #expect(try text(.replication, loader.finish(), Filter()).contains("leader in term 2"))
    }

    @Test("members with the same name are shown with their IDs, and a filter selects all of them")
    func sameName() throws {
        var records = try ScenarioCache.records("leader-dies")
        for index in records.indices where records[index].member == 3 {
            guard case .memberStarted(var started) = records[index].event else { continue }
            started.name = "n2"
            records[index].event = .memberStarted(started)
        }
        let history = ScenarioCache.history(records)
        #expect(try text(.timeline, history, Filter()).contains("n2:3 becomes leader in term 3"))
        #expect(MemberNames(history).members(called: "n2") == [2, 3])
    }

    @Test("a pre-vote rejection is attributed to the candidate's outdated log, not to an earlier vote")
    func rejectedPreVote() throws {
        var records = try ScenarioCache.records("leader-dies")
        for index in records.indices {
            guard case .voteDecided(var reply) = records[index].event, reply.pre, reply.vote == 1 else { continue }
            reply.granted = false
            reply.lastTerm = 1
            reply.lastIndex = 1
            records[index].event = .voteDecided(reply)
        }
        let timeline = try text(.timeline, ScenarioCache.history(records), Filter())
        #expect(timeline.contains("n2 rejects n3: its log, which ends at 1@1"))
        #expect(!timeline.contains("it voted for n1"))
    }

    @Test("a request that a follower has forwarded is found by the ID of its entry")
    func forwardedRequestIsFound() throws {
        let real = SampleHistories.realNode()
        let records = real.order.map { event in
            var record = real.record(at: Int(event))
            if case .requestProposed(var proposed) = record.event {
                proposed.index = .zero
                proposed.term = .zero
                record.event = .requestProposed(proposed)
            }
            return record
        }
        var filter = Filter()

        // In the recorded trace, request 133 writes y at revision 7.
        filter.keys = ["y"]
        let timeline = try text(.timeline, ScenarioCache.history(records), filter)
        #expect(timeline.contains("forwards request 133 to the leader"))
        #expect(timeline.contains("writes y at revision 7.0"))
        #expect(try text(.mvcc, ScenarioCache.history(records), filter).contains("\ny "))
    }

    @Test("a key filter shows an overwritten entry being appended, sent and truncated, but not committed")
    func lostEntry() throws {
        let history = ScenarioCache.history(try ScenarioCache.records("follower-repair"))
        var filter = Filter()
        filter.keys = ["y"]
        let timeline = try text(.timeline, history, filter)
        for words in ["put y", "n1 appends entry 7 of term 2", "Append 7@2", "n1 truncates its log from entry 6 on"] {
            #expect(timeline.contains(words), "\(words)")
        }
        for words in ["commits up to", "Append 6@3", "put x", "put z", "appends entry 6", "replies to request"] {
            #expect(!timeline.contains(words), "\(words)")
        }
        let logs = try text(.replication, history, filter)
        #expect(
            columns(logs) == ["7"] && logs.contains("n1 appends entry 7 of term 2")
                && logs.contains("truncates its log from entry 6"))
        let election = try text(.election, history, filter)
        #expect(
            election.contains("Votes for n2 in term 3"))
        #expect(!election.contains("Votes for n1 in term 2"))
    }

    @Test("a key filter shows a follower's first acknowledgment of the entry, but not its rejections")
    func keyFilterSelectsFirstAck() throws {
        let history = ScenarioCache.history(try ScenarioCache.records("follower-repair"))
        var filter = Filter()
        filter.keys = ["x"]
        let lines = try text(.timeline, history, filter).split(separator: "\n")
        let replies = lines.filter { $0.contains("n1 -> n3") && !$0.contains("Append") }
        #expect(replies.count == 1 && replies.allSatisfy { $0.contains("ok · match 8") }, "\(replies)")
        // Without the filter, the same follower first rejects an append.
        #expect(try text(.timeline, history, Filter()).contains("n1 -> n3 rejected"))
    }

    @Test("a key filter includes transactions on that key")
    func keyFilterIncludesTransactions() throws {
        let history = SampleHistories.realNode()
        var filter = Filter()
        filter.keys = ["z"]
        let timeline = try text(.timeline, history, filter)
        for words in [
            "writes z at revision 5.1", "appends entry 8 of", "deletes z at revision 8.0", "appends entry 12 of",
        ] {
            #expect(timeline.contains(words), "\(words)")
        }
        for words in ["appends entry 7 of", "appends entry 9 of", "put y"] {
            #expect(!timeline.contains(words), "\(words)")
        }
        #expect(columns(try text(.replication, history, filter)) == ["8", "12"])
        #expect(throws: DiagramError("no election step matches the filter")) { try text(.election, history, filter) }
    }

    @Test("a filter that does not apply to a diagram is rejected, not ignored")
    func inapplicableFiltersAreRejected() {
        var all = Filter()
        var terms = Filter()
        var keys = Filter()
        all.showsAll = true
        terms.terms = 2...2
        keys.keys = ["x"]
        for kind in DiagramKind.allCases {
            #expect((kind.rejection(of: all) != nil) == [.write, .read, .mvcc].contains(kind))
            #expect((kind.rejection(of: terms) != nil) == (kind == .read))
            #expect(kind.rejection(of: keys) == nil)
        }
    }
}
