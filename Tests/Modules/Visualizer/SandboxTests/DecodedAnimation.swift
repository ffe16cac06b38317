// DecodedAnimation.swift: decodes the sandbox's animation as the page does (ChapterRows.js, ClusterAnimation.js).

import Foundation
import Sandbox
import Testing

/// One row of an animation table, by column name. A missing number reads as -1.
struct Row {
    var numbers: [String: Int] = [:]
    var texts: [String: String] = [:]

    subscript(column: String) -> Int { numbers[column] ?? -1 }
}

/// The prompt's output and the cluster's state at each event of a sandbox session.
struct DecodedAnimation {
    /// What each line of the prompt has printed.
    let outputs: [String]
    /// Whether each line has printed an error.
    let failures: [Bool]
    /// All the labels and notes on the page's timeline.
    let timelineTexts: [String]
    /// The members' names. The tables refer to members by their index here.
    private let names: [String]
    private var tables: [String: [Row]] = [:]

    /// Enters a line every `gap` milliseconds into a cluster that n1 has led for six seconds, then runs for `rest`
    /// more. Line 0 is the command that elects n1, so the output for `lines` starts at index 1.
    init(_ lines: [String], members: Int = 3, gap: Int = 700, rest: Int = 1000) throws {
        let sandbox = Sandbox(try Setup(["\(members)", "1", "etcd"]))
        sandbox.perform("timeout n1")
        for (number, line) in lines.enumerated() {
            sandbox.run(until: 6000 + gap * number)
            sandbox.perform(line)
        }
        sandbox.run(until: 6000 + gap * (lines.count - 1) + rest)
        try self.init(sandbox)
    }

    init(_ sandbox: Sandbox) throws {
        let json = try JSONSerialization.jsonObject(with: Data(sandbox.animation.utf8))
        let animation = try #require(json as? [String: Any])
        let printed = try #require(animation["commands"] as? [[String: Any]]).map {
            $0["outputs"] as? [[String: Any]] ?? []
        }
        outputs = printed.map { $0.compactMap { $0["text"] as? String }.joined(separator: "\n") }
        failures = printed.map { $0.contains { $0["isError"] as? Int == 1 } }

        // The replay's first part lists the members, and its second holds the tables. A text column stores indexes into
        // a shared list of strings.
        let replay = try #require(animation["replay"] as? [[String: Any]])
        let recording = try #require((replay[0]["recordings"] as? [[String: Any]])?.first)
        names = try #require(recording["members"] as? [String])
        timelineTexts = try #require(recording["timeline"] as? [[String: Any]]).flatMap {
            $0["texts"] as? [String] ?? []
        }
        let texts = try #require(replay[1]["texts"] as? [String])
        let encodedTables = try #require(replay[1]["tables"] as? [String: [String: Any]])
        for name in ["events", "roles", "cutLinks", "entries", "headlines"] {
            let columns = try #require(encodedTables[name]?["columns"] as? [String])
            let textColumns = try #require(encodedTables[name]?["textColumns"] as? [String])
            tables[name] = try #require(encodedTables[name]?["rows"] as? [[Any]]).map { cells in
                var row = Row()
                for case (let column, let number as Int) in zip(columns, cells) {
                    if textColumns.contains(column) { row.texts[column] = texts[number] }
                    row.numbers[column] = number
                }
                return row
            }
        }
    }

    private var events: [Row] { tables["events", default: []] }
    var lastEvent: Int { events.count - 1 }
    var sentences: [String] { tables["headlines", default: []].compactMap { $0.texts["text"] } }

    /// Returns the rows of a table that are in effect at `event`.
    private func rows(_ table: String, at event: Int) -> [Row] {
        tables[table, default: []].filter { $0["startEvent"] <= event && event < $0["endEvent"] }
    }

    /// The role of each member.
    func roles(at event: Int) -> [String: String] {
        Dictionary(uniqueKeysWithValues: rows("roles", at: event).map { (names[$0["member"]], $0.texts["role"] ?? "") })
    }

    func peers(cutFrom name: String, at event: Int) -> [String] {
        rows("cutLinks", at: event).filter { names[$0["member"]] == name }.map { names[$0["peer"]] }.sorted()
    }

    /// The terms of the entries that are drawn with a crown, which marks the empty entry of a new leader.
    func crowns(of name: String) -> [Int] {
        rows("entries", at: lastEvent)
            .filter { names[$0["member"]] == name && $0.texts["command"] == "empty" && $0["beginsTerm"] == 1 }
            .map { $0["term"] }
    }

    /// The sentences that the diagram contradicts at the beginning or at the end of the time for which they are shown.
    var contradictions: [String] {
        let events = events
        let headlines = tables["headlines", default: []]
        if headlines.isEmpty { return ["there are no sentences to check"] }
        return headlines.indices.flatMap { number -> [String] in
            let event = headlines[number]["startEvent"]
            let words = headlines[number].texts["text"] ?? ""
            let kind = events[event].texts["kind"]

            // Several events can share a timestamp. Check the last event of the instant when the caption appears, and
            // the last event before the next caption's instant.
            let nextCaptionTime =
                number + 1 < headlines.count ? events[headlines[number + 1]["startEvent"]]["time"] : Int.max
            let first = events[event...].prefix { $0["time"] == events[event]["time"] }.endIndex - 1
            let last = events[event...].prefix { $0["time"] < nextCaptionTime }.endIndex - 1
            return [first, last].filter { !agrees(words, about: kind, at: $0) }.map {
                "\(words), but \(roles(at: $0))"
            }
        }
    }

    /// Whether a caption matches the roles and links at `event`. Captions have the form "MEMBERS VERB [from MEMBERS]".
    private func agrees(_ sentence: String, about kind: String?, at event: Int) -> Bool {
        if sentence == "All links are restored" { return rows("cutLinks", at: event).isEmpty }
        let words = sentence.split(separator: " ").map(String.init)
        let subjects = words.prefix { names.contains($0) }
        let objects = words.drop { $0 != "from" }.dropFirst()
        let verb = words.dropFirst(subjects.count).joined(separator: " ")
        let role = roles(at: event)[words[0]]
        if verb.hasPrefix("is no longer") { return Set(peers(cutFrom: words[0], at: event)).isDisjoint(with: objects) }
        if verb.contains("partitioned") {
            return subjects.allSatisfy { peers(cutFrom: $0, at: event) == Array(objects) }
        }
        let rolesByVerb = ["crashes": "down", "stops": "down", "is paused": "paused", "becomes leader": "leader"]
        if let expected = rolesByVerb.first(where: { verb.hasPrefix($0.key) }) { return role == expected.value }

        // Any other caption only implies that its member is running. If its event can change a role or a link, we must
        // recognize the verb, or rewording a caption would silently disable the checks above.
        let canChangeState = [nil, "fault-injected", "member-stopped", "role-changed"].contains(kind)
        let otherVerbs = [
            "becomes candidate", "becomes pre-candidate", "becomes follower", "follows", "resumes", "gets a",
            "has a working disk", "is delayed", "no longer has", "has been waiting", "runs again",
        ]
        if canChangeState, !otherVerbs.contains(where: verb.hasPrefix) {
            Issue.record("unknown verb in the caption: \(sentence)")
        }
        return role != nil && role != "down" && role != "paused"
    }
}
