// ScenarioParser.swift: parses a scenario script into commands (ScenarioCommands.swift describes the language).
//
// We split the script into commands at newlines and semicolons, and each command into words at whitespace. The first
// word selects the command, and the parser then consumes its arguments from left to right without backtracking.
//
// The parser is strict: every word must be valid, and none may be left over. If it ignored a typo, the scenario would
// silently do something its author didn't intend. Error messages quote the text and say what was expected.
//
// READ NEXT  TranscriptFormatter.swift

import RaftMessages

extension ScenarioCommand {
    /// Parses a whole script. Throws at the first invalid line.
    package static func parse(_ script: String) throws(ScenarioError) -> [ScenarioCommand] {
        var commands: [ScenarioCommand] = []
        for (lineIndex, line) in script.split(separator: "\n", omittingEmptySubsequences: false).enumerated() {
            let lineNumber = lineIndex + 1
            let withoutComment = line.prefix { $0 != "#" }
            for part in withoutComment.split(separator: ";") {
                let text = part.trimmed
                guard !text.isEmpty else { continue }
                var parser = ScenarioParser(text: text, line: lineNumber)
                commands.append(ScenarioCommand(action: try parser.readCommand(), text: text, line: lineNumber))
            }
        }
        return commands
    }
}

extension Substring {
    /// The text without leading and trailing whitespace.
    fileprivate var trimmed: String {
        guard let first = firstIndex(where: { !$0.isWhitespace }), let last = lastIndex(where: { !$0.isWhitespace })
        else { return "" }
        return String(self[first...last])
    }
}

/// Parses a single command.
private struct ScenarioParser {
    /// The largest number a script may use.
    private static let maxNumber = 1_000_000_000
    /// What the first character of each argument to `change` means.
    private static let changeTypes: [Character: ConfChangeType] = [
        "+": .addNode, "-": .removeNode, "~": .addLearnerNode,
    ]

    private let text: String
    private let line: Int
    /// The words that haven't been consumed yet.
    private var words: ArraySlice<String>

    init(text: String, line: Int) {
        self.text = text
        self.line = line
        words = text.split(whereSeparator: \.isWhitespace).map(String.init)[...]
    }

    private func syntaxError(_ reason: String) -> ScenarioError { ScenarioError(line: line, reason: reason) }

    /// Consumes the next word. `expected` describes it for the error message, in case it's missing.
    private mutating func readWord(_ expected: String) throws(ScenarioError) -> String {
        guard let word = words.popFirst() else { throw syntaxError("`\(text)` is incomplete: expected \(expected)") }
        return word
    }

    private mutating func readNumber(_ expected: String) throws(ScenarioError) -> Int {
        let word = try readWord(expected)
        guard let number = Int(word), number >= 0, number <= Self.maxNumber else {
            throw syntaxError("`\(word)` is not \(expected): expected a whole number")
        }
        return number
    }

    /// Reads all remaining words, at least one.
    private mutating func readNames() throws(ScenarioError) -> [String] {
        guard !words.isEmpty else { throw syntaxError("`\(text)` is incomplete: expected member names") }
        defer { words = [] }
        return Array(words)
    }

    /// Consumes the next word, which must be exactly `word`.
    private mutating func readLiteral(_ word: String) throws(ScenarioError) {
        let found = try readWord("`\(word)`")
        guard found == word else { throw syntaxError("expected `\(word)` but found `\(found)`") }
    }

    /// Reads a word that must be one of `choices`.
    private mutating func readChoice(_ choices: [String]) throws(ScenarioError) -> String {
        let expected = choices.joined(separator: " or ")
        let word = try readWord(expected)
        guard choices.contains(word) else { throw syntaxError("`\(word)` is not valid here: use \(expected)") }
        return word
    }

    /// Reads a word that must be the raw value of one of an enum's cases.
    private mutating func readKeyword<Keyword: RawRepresentable<String> & CaseIterable>() throws(ScenarioError)
        -> Keyword
    {
        let word = try readChoice(Keyword.allCases.map { $0.rawValue })
        return Keyword(rawValue: word)!
    }

    /// Reads `A -> B`.
    private mutating func readLink() throws(ScenarioError) -> (from: String, to: String) {
        let from = try readWord("a member")
        try readLiteral("->")
        return (from, try readWord("a member"))
    }

    /// Splits `KEY=VALUE` at the first equals sign. Returns nil if there is none, or if the key is empty.
    private func splitKeyValue(_ word: String) -> (key: String, value: String)? {
        guard let sign = word.firstIndex(of: "="), sign != word.startIndex else { return nil }
        return (String(word[..<sign]), String(word[word.index(after: sign)...]))
    }

    // MARK: - Commands

    /// Reads the whole command, and throws if any words are left over.
    mutating func readCommand() throws(ScenarioError) -> ScenarioCommand.Action {
        let action = try readAction()
        guard let extra = words.first else { return action }
        throw syntaxError("`\(text)` has too many words: it should end before `\(extra)`")
    }

    private mutating func readAction() throws(ScenarioError) -> ScenarioCommand.Action {
        let verb = try readWord("a command")
        switch verb {
        case "members": return try readMembers()
        case "seed": return .seed(UInt64(try readNumber("a seed")))
        case "option": return .option(try readKeyword(), on: try readChoice(["on", "off"]) == "on")
        case "snapshots":
            try readLiteral("every")
            return .snapshots(every: try readNumber("a number of entries"))
        case "conditions": return .conditions(try readKeyword())
        case "tick": return .tick(try readNumber("a number of ticks"))
        case "run": return .run(try readNumber("a number of milliseconds"))
        case "elect": return .elect(try readWord("a member"))
        case "campaign": return .campaign(try readWord("a member"))
        case "put":
            let member = try readWord("a member")
            let put = try readPut()
            return .put(at: member, key: put.key, value: put.value)
        case "read": return .read(at: try readWord("a member"), key: try readWord("a key"))
        case "get": return try readGet()
        case "txn": return try readTransaction()
        case "delete": return .delete(at: try readWord("a member"), key: try readWord("a key"))
        case "compact": return .compact(at: try readWord("a member"), revision: try readNumber("a revision"))
        case "partition": return try readPartition()
        case "cut":
            let (from, to) = try readLink()
            return .cut(from: from, to: to)
        case "heal": return .heal
        case "lose": return try readLoss()
        case "crash": return try readCrash()
        case "restart": return .restart(try readWord("a member"))
        case "pause": return .pause(try readWord("a member"))
        case "resume": return .resume(try readWord("a member"))
        case "disk": return try readDisk()
        case "change": return try readChange()
        case "leave": return .leave(try readWord("a member"))
        case "transfer":
            let (from, to) = try readLink()
            return .transfer(from: from, to: to)
        case "show": return .show
        case "say":
            words = []
            return .say(String(text.dropFirst("say ".count)))
        case "expect": return try readExpectation()
        default: throw syntaxError("`\(verb)` is not a command: see the list at the top of ScenarioCommands.swift")
        }
    }

    private mutating func readMembers() throws(ScenarioError) -> ScenarioCommand.Action {
        let names = try readNames()
        guard Set(names).count == names.count else { throw syntaxError("`members` lists the same name more than once") }
        return .members(names)
    }

    private mutating func readPut() throws(ScenarioError) -> ScenarioCommand.Put {
        let word = try readWord("KEY=VALUE")
        guard let (key, value) = splitKeyValue(word) else { throw syntaxError("`\(word)` is not KEY=VALUE") }
        return ScenarioCommand.Put(key, value)
    }

    /// Reads the arguments of `get A K at N`.
    private mutating func readGet() throws(ScenarioError) -> ScenarioCommand.Action {
        let member = try readWord("a member")
        let key = try readWord("a key")
        try readLiteral("at")
        return .get(at: member, key: key, revision: try readNumber("a revision"))
    }

    private mutating func readTransaction() throws(ScenarioError) -> ScenarioCommand.Action {
        let member = try readWord("a member")
        var puts = [try readPut()]
        while !words.isEmpty { puts.append(try readPut()) }
        return .txn(at: member, puts)
    }

    private mutating func readPartition() throws(ScenarioError) -> ScenarioCommand.Action {
        let groups = try readNames().split(separator: "|", omittingEmptySubsequences: false).map(Array.init)
        guard groups.count > 1, !groups.contains([]) else {
            throw syntaxError("`partition A | B C` needs at least two groups")
        }
        return .partition(groups)
    }

    /// Reads the arguments of `lose N TYPE [A -> B]`.
    private mutating func readLoss() throws(ScenarioError) -> ScenarioCommand.Action {
        let count = try readNumber("a number of messages")
        let type = try readWord("a message type")
        guard !words.isEmpty else { return .lose(count: count, type: type, from: nil, to: nil) }
        let (from, to) = try readLink()
        return .lose(count: count, type: type, from: from, to: to)
    }

    /// Reads the arguments of `crash A [torn]`.
    private mutating func readCrash() throws(ScenarioError) -> ScenarioCommand.Action {
        let member = try readWord("a member")
        if words.isEmpty { return .crash(member, torn: false) }
        try readLiteral("torn")
        return .crash(member, torn: true)
    }

    /// Reads the arguments of `disk A slow N`, `disk A normal` or `disk A hangs`.
    private mutating func readDisk() throws(ScenarioError) -> ScenarioCommand.Action {
        let member = try readWord("a member")
        switch try readChoice(["slow", "normal", "hangs"]) {
        case "normal": return .disk(member, syncTime: nil)
        case "hangs": return .disk(member, syncTime: SimulatedMember.infiniteSyncTime)
        default:
            let latency = try readNumber("a time in milliseconds")
            return .disk(member, syncTime: latency...latency)
        }
    }

    /// Reads the arguments of `change A +D -B ~E [auto|implicit|explicit]`.
    private mutating func readChange() throws(ScenarioError) -> ScenarioCommand.Action {
        let member = try readWord("a member")

        var changes: [ScenarioCommand.MemberChange] = []
        while let sign = words.first?.first, let type = Self.changeTypes[sign] {
            let name = String(words.removeFirst().dropFirst())
            changes.append(ScenarioCommand.MemberChange(type, name))
        }
        guard !changes.isEmpty else {
            throw syntaxError("`change \(member)` names no member: +A adds a voter, -A removes A, ~A adds a learner")
        }
        return .change(at: member, changes, try readTransition())
    }

    private mutating func readTransition() throws(ScenarioError) -> ConfChangeTransition {
        if words.isEmpty { return .auto }
        switch try readChoice(["auto", "implicit", "explicit"]) {
        case "implicit": return .jointImplicit
        case "explicit": return .jointExplicit
        default: return .auto
        }
    }

    /// Reads whatever follows `expect`.
    private mutating func readExpectation() throws(ScenarioError) -> ScenarioCommand.Action {
        let condition = try readWord("a condition")
        switch condition {
        case "no":
            try readLiteral("leader")
            return .expectLeader(nil)
        case "leader": return .expectLeader(try readWord("a member"))
        case "commit":
            let index = try readNumber("an index")
            try readLiteral("on")
            return .expectCommit(UInt64(index), on: try readNames())
        case "voters": return .expectVoters(try readNames())
        default:
            if let role = ScenarioCommand.Role(rawValue: condition) { return .expectRole(role, of: try readNames()) }
            guard let (key, value) = splitKeyValue(condition) else {
                throw syntaxError("`expect \(condition)` is not an expectation: see the list in ScenarioCommands.swift")
            }
            try readLiteral("on")
            return .expectValue(key: key, value: value, on: try readNames())
        }
    }
}
