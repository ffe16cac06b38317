// ScenarioParser.swift: parses the text of a scenario.
//
// Every word must be valid, and no word may be left over. If the parser ignored a typing error, the scenario would
// silently do something else than its author wanted. Error messages quote the text and say what is expected.
//
// The parser reads words from left to right and never goes back.
//
// READ NEXT  TranscriptFormatter.swift

import RaftMessages

extension ScenarioCommand {
    /// Parses a whole script. Throws at the first invalid line.
    package static func parse(_ script: String) throws(ScenarioError) -> [ScenarioCommand] {
        var commands: [ScenarioCommand] = []
        for (number, line) in script.split(separator: "\n", omittingEmptySubsequences: false).enumerated() {
            let code = line.prefix { $0 != "#" }
            for part in code.split(separator: ";") {
                let text = part.trimmed
                guard !text.isEmpty else { continue }
                var reader = ScenarioParser(text: text, line: number + 1)
                commands.append(ScenarioCommand(action: try reader.readCommand(), text: text, line: number + 1))
            }
        }
        return commands
    }
}

extension Substring {
    fileprivate var trimmed: String {
        let start = firstIndex { !$0.isWhitespace } ?? endIndex
        let end = lastIndex { !$0.isWhitespace }.map { index(after: $0) } ?? endIndex
        return start < end ? String(self[start..<end]) : ""
    }
}

/// The words of one command that were not read yet.
private struct ScenarioParser {
    private let text: String
    private let line: Int
    private var words: ArraySlice<String>

    init(text: String, line: Int) {
        self.text = text
        self.line = line
        words = text.split(whereSeparator: \.isWhitespace).map(String.init)[...]
    }

    private func wrong(_ reason: String) -> ScenarioError { ScenarioError(line: line, reason: reason) }

    private mutating func next(_ what: String) throws(ScenarioError) -> String {
        guard let word = words.popFirst() else { throw wrong("`\(text)` is incomplete: expected \(what)") }
        return word
    }

    private mutating func number(_ what: String) throws(ScenarioError) -> Int {
        let word = try next(what)
        guard let number = Int(word), number >= 0, number <= 1_000_000_000 else {
            throw wrong("`\(word)` is not \(what): expected a whole number")
        }
        return number
    }

    /// Reads all remaining words, at least one.
    private mutating func names() throws(ScenarioError) -> [String] {
        guard !words.isEmpty else { throw wrong("`\(text)` is incomplete: expected member names") }
        defer { words = [] }
        return Array(words)
    }

    private mutating func literal(_ word: String) throws(ScenarioError) {
        let found = try next("`\(word)`")
        guard found == word else { throw wrong("expected `\(word)` but found `\(found)`") }
    }

    /// Reads a word that must be one of `choices`.
    private mutating func choice(_ choices: String...) throws(ScenarioError) -> String {
        let expected = choices.joined(separator: " or ")
        let word = try next(expected)
        guard choices.contains(word) else { throw wrong("`\(word)` is not valid here: use \(expected)") }
        return word
    }

    /// Reads `A -> B`.
    private mutating func link() throws(ScenarioError) -> (from: String, to: String) {
        let from = try next("a member")
        try literal("->")
        return (from, try next("a member"))
    }

    /// Splits `KEY=VALUE`.
    private func assignment(_ word: String) -> (key: String, value: String)? {
        guard let sign = word.firstIndex(of: "="), sign != word.startIndex else { return nil }
        return (String(word[..<sign]), String(word[word.index(after: sign)...]))
    }

    // MARK: Commands

    mutating func readCommand() throws(ScenarioError) -> ScenarioCommand.Action {
        let action = try readAction()
        guard let extra = words.first else { return action }
        throw wrong("`\(text)` has too many words: it should end before `\(extra)`")
    }

    private mutating func readAction() throws(ScenarioError) -> ScenarioCommand.Action {
        let verb = try next("a command")
        switch verb {
        case "members": return try readMembers()
        case "seed": return .seed(UInt64(try number("a seed")))
        case "option":
            let name = try choice("prevote", "checkquorum", "leaseread")
            return .option(name, on: try choice("on", "off") == "on")
        case "snapshots":
            try literal("every")
            return .snapshots(every: try number("a number of entries"))
        case "conditions": return .conditions(try choice("reliable", "rough"))
        case "tick": return .tick(try number("a number of ticks"))
        case "run": return .run(try number("a number of milliseconds"))
        case "elect": return .elect(try next("a member"))
        case "campaign": return .campaign(try next("a member"))
        case "put": return try readPut()
        case "read": return .read(at: try next("a member"), key: try next("a key"))
        case "partition": return try readPartition()
        case "cut":
            let (from, to) = try link()
            return .cut(from: from, to: to)
        case "heal": return .heal
        case "lose": return try readLoss()
        case "crash":
            let member = try next("a member")
            if words.isEmpty { return .crash(member, torn: false) }
            try literal("torn")
            return .crash(member, torn: true)
        case "restart": return .restart(try next("a member"))
        case "pause": return .pause(try next("a member"))
        case "resume": return .resume(try next("a member"))
        case "disk":
            let member = try next("a member")
            switch try choice("slow", "normal", "hangs") {
            case "normal": return .disk(member, syncTime: nil)
            case "hangs": return .disk(member, syncTime: SimulatedMember.infiniteSyncTime)
            default:
                let time = try number("a time in milliseconds")
                return .disk(member, syncTime: time...time)
            }
        case "change": return try readChange()
        case "leave": return .leave(try next("a member"))
        case "transfer":
            let (from, to) = try link()
            return .transfer(from: from, to: to)
        case "show": return .show
        case "say":
            words = []
            return .say(String(text.dropFirst(4)))
        case "expect": return try readExpectation()
        default: throw wrong("`\(verb)` is not a command: see the list at the top of ScenarioCommands.swift")
        }
    }

    private mutating func readMembers() throws(ScenarioError) -> ScenarioCommand.Action {
        let all = try names()
        guard Set(all).count == all.count else { throw wrong("`members` lists the same name more than once") }
        return .members(all)
    }

    private mutating func readPut() throws(ScenarioError) -> ScenarioCommand.Action {
        let member = try next("a member")
        let word = try next("KEY=VALUE")
        guard let (key, value) = assignment(word) else { throw wrong("`\(word)` is not KEY=VALUE") }
        return .put(at: member, key: key, value: value)
    }

    private mutating func readPartition() throws(ScenarioError) -> ScenarioCommand.Action {
        let groups = try names().split(separator: "|", omittingEmptySubsequences: false).map(Array.init)
        guard groups.count > 1, !groups.contains([]) else {
            throw wrong("`partition A | B C` needs at least two groups")
        }
        return .partition(groups)
    }

    private mutating func readLoss() throws(ScenarioError) -> ScenarioCommand.Action {
        let count = try number("a number of messages")
        let type = try next("a message type")
        guard !words.isEmpty else { return .lose(count: count, type: type, from: nil, to: nil) }
        let (from, to) = try link()
        return .lose(count: count, type: type, from: from, to: to)
    }

    private mutating func readChange() throws(ScenarioError) -> ScenarioCommand.Action {
        let member = try next("a member")
        let changes = words.prefix { "+-~".contains($0.prefix(1)) }
        words = words.dropFirst(changes.count)
        guard !changes.isEmpty else {
            throw wrong("`change \(member)` names no member: +A adds a voter, -A removes A, ~A adds a learner")
        }
        let transitions: [String: ConfChangeTransition] = [
            "auto": .auto, "implicit": .jointImplicit, "explicit": .jointExplicit,
        ]
        let way = words.isEmpty ? "auto" : try choice("auto", "implicit", "explicit")
        return .change(at: member, Array(changes), transitions[way]!)
    }

    private mutating func readExpectation() throws(ScenarioError) -> ScenarioCommand.Action {
        let what = try next("a condition")
        switch what {
        case "no":
            try literal("leader")
            return .expectLeader(nil)
        case "leader": return .expectLeader(try next("a member"))
        case "commit":
            let index = try number("an index")
            try literal("on")
            return .expectCommit(UInt64(index), on: try names())
        case "voters": return .expectVoters(try names())
        case "follower", "candidate", "pre-candidate", "learner", "down":
            return .expectRole(what, of: try names())
        default:
            guard let (key, value) = assignment(what) else {
                throw wrong("`expect \(what)` is not an expectation: see the list in ScenarioCommands.swift")
            }
            try literal("on")
            return .expectValue(key: key, value: value, on: try names())
        }
    }
}
