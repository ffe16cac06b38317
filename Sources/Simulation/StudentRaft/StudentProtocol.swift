// StudentProtocol.swift: parses the answers of a student's Raft program.
//
// The program answers each input with one line of JSON that gives its role, its term and the effects it wants:
//
//     {"role":"candidate","term":1,"effects":[{"type":"vote","to":2,"term":1,"lastIndex":0,"lastTerm":0}]}
//
// Nothing in that line is trusted. If a required field is missing or has the wrong type, we report a violation that
// names it. Terms and indexes are limited to 32 bits so that later arithmetic can't overflow. Students may add their
// own fields, so messages, entries and snapshots keep their original JSON, which is what their receiver gets.
//
// READ NEXT  StudentCluster.swift

import Bytes
import JSON

/// One line of output: a member's role and term after handling an input, and its effects in order.
struct StudentAnswer {
    enum Role: String, CaseIterable { case follower, candidate, leader }

    /// Something the program asks the simulator to do, or reports having done.
    enum Effect {
        /// Restarts the election timer.
        case resetTimer
        case send(StudentMessage)
        /// Persists the term and vote. Any extra fields in the JSON are also handed back after a restart.
        case save(term: Int, vote: Int, JSONValue)
        /// Replaces the on-disk log from `index` onward.
        case write(index: Int, [StudentEntry])
        case saveSnapshot(StudentSnapshot)
        /// Reports that the entry at this index was applied to the key-value store.
        case apply(Int)
        /// Replies to the client request `id`.
        case reply(id: Int, ok: Bool, value: String, revision: Int)
        /// Notifies the watch `id` of a change.
        case event(id: Int, value: String, revision: Int)
    }

    /// How many characters of an unparsable line a violation quotes.
    private static let maxQuotedLength = 200

    let role: Role
    let term: Int
    var effects: [Effect] = []

    init(_ line: String, of member: Int) throws(CourseViolation) {
        guard let json = try? JSONValue(parsing: line), json.members != nil else {
            throw CourseViolation(
                .answersFollowTheProtocol,
                "n\(member) printed `\(line.prefix(Self.maxQuotedLength))`, which is not a JSON object. Standard "
                    + "output is only for answers: print everything else to standard error.")
        }
        role = try json.field("role", "follower, candidate or leader") {
            // A pre-candidate hasn't started a new term or voted, so we check it as a follower.
            $0.string == "preCandidate" ? .follower : $0.string.flatMap(Role.init)
        }
        term = try json.number("term")
        for effect in try json.field("effects", "a list", \.elements) {
            effects.append(try Self.effect(effect, of: member))
        }
    }

    private static func effect(_ json: JSONValue, of member: Int) throws(CourseViolation) -> Effect {
        let type = try json.field("type", "a string", \.string)
        let value = json["value"]?.string ?? ""
        let revision = Int(json["revision"]?.integer(UInt32.self) ?? 0)
        switch type {
        case "resetTimer": return .resetTimer
        case "save": return .save(term: try json.number("term"), vote: try json.number("vote"), json)
        case "write": return .write(index: try json.number("index"), try json.entries())
        case "saveSnapshot": return .saveSnapshot(try StudentSnapshot(in: json))
        case "apply": return .apply(try json.number("index"))
        case "reply":
            return .reply(id: try json.number("id"), ok: try json.flag("ok"), value: value, revision: revision)
        case "event": return .event(id: try json.number("id"), value: value, revision: revision)
        default:
            // Any other type has to be a message.
            let kind = try json.field("type", "an effect or a message from the Protocol section of the course README") {
                _ in StudentMessage.Kind(rawValue: type)
            }
            return .send(try StudentMessage(kind, json, from: member))
        }
    }
}

/// A log entry. Two entries are equal if they have the same term and request, whatever else their JSON holds.
struct StudentEntry: Equatable {
    let term: Int
    /// The ID of the client's request, or 0 in an empty entry.
    let request: Int
    let json: JSONValue

    static func == (left: Self, right: Self) -> Bool { left.term == right.term && left.request == right.request }
}

/// A snapshot of the state machine and the membership, up to the log entry with this `index` and `term`.
struct StudentSnapshot {
    let index: Int
    let term: Int
    let members: [Int]
    let json: JSONValue

    /// Creates the empty snapshot that a new member starts with.
    init(members: [Int]) {
        index = 0
        term = 0
        self.members = members
        json = .fields(["index": .int(0), "term": .int(0), "members": .array(members.map(JSONValue.int))])
    }

    init(in effect: JSONValue) throws(CourseViolation) {
        json = try effect.field("snapshot", "an object") { $0.members == nil ? nil : $0 }
        index = try json.number("index")
        term = try json.number("term")
        members = try json.field("members", "a list") { $0.elements?.compactMap { $0.integer() } }
    }
}

/// A message between members.
struct StudentMessage {
    enum Kind: String, CaseIterable {
        case vote, voteReply, append, appendReply, snapshot, preVote, preVoteReply, other

        /// Whether Raft's rules apply to this kind. The others commit the sender to nothing, so any use is allowed.
        var isChecked: Bool { ![.preVote, .preVoteReply, .other].contains(self) }
    }

    let kind: Kind
    let from: Int
    let to: Int
    let term: Int
    /// The log index that the message refers to: the last entry of a candidate or a snapshot, the entry just before
    /// an append's `entries`, the last matching entry in a successful append reply, or the hint in a rejection.
    var index = 0
    /// The term of the entry at `index`. Replies don't have one.
    var logTerm = 0
    var entries: [StudentEntry] = []
    var snapshot: StudentSnapshot?
    /// The leader's commit index, in an append.
    var commit = 0
    /// False if this is a reply that denies a vote or rejects an append.
    var ok = true
    /// The `index` of the message that this one answers. Diagrams show it for rejected appends.
    var rejectedIndex = 0
    let json: JSONValue

    init(_ declaredKind: Kind, _ json: JSONValue, from: Int) throws(CourseViolation) {
        // A program may send pre-votes as ordinary vote messages with a flag.
        let isPreVote = json["pre"]?.bool ?? json["preVote"]?.bool ?? false
        if isPreVote, declaredKind == .vote {
            kind = .preVote
        } else if isPreVote, declaredKind == .voteReply {
            kind = .preVoteReply
        } else {
            kind = declaredKind
        }
        self.from = from
        self.json = json
        to = try json.number("to")
        term = try json.number("term")

        switch kind {
        case .preVote:
            index = (try? json.number("lastIndex")) ?? 0
            logTerm = (try? json.number("lastTerm")) ?? 0
        case .preVoteReply: ok = json["granted"]?.bool ?? false
        case .other: break
        case .vote:
            index = try json.number("lastIndex")
            logTerm = try json.number("lastTerm")
        case .voteReply: ok = try json.flag("granted")
        case .append:
            index = try json.number("prevIndex")
            logTerm = try json.number("prevTerm")
            entries = try json.entries()
            commit = try json.number("commit")
        case .appendReply:
            ok = try json.flag("ok")
            index = try json.number("index")
        case .snapshot:
            let snapshot = try StudentSnapshot(in: json)
            self.snapshot = snapshot
            index = snapshot.index
            logTerm = snapshot.term
        }
    }

    /// The message as an input for its receiver, with `from` in place of `to`.
    var input: JSONValue {
        let otherFields = (json.members ?? []).filter { $0.name != "type" && $0.name != "to" && $0.name != "from" }
        return .object([.init("type", json["type"]!), .init("from", .int(from))] + otherFields)
    }
}

extension JSONValue {
    static func int(_ number: Int) -> JSONValue { .number(String(number)) }

    /// Builds an object, leaving out the fields that are nil.
    static func fields(_ fields: KeyValuePairs<String, JSONValue?>) -> JSONValue {
        .object(fields.compactMap { name, value in value.map { Member(name, $0) } })
    }

    /// This value as one line of JSON text.
    var line: String {
        var writer = JSONWriter()
        writer.value(self)
        let buffer = writer.finish()
        return buffer.view.lossyText
    }

    /// The same value with the fields of all objects in alphabetical order.
    var sorted: JSONValue {
        if let members {
            let fields = members.map { Member($0.name, $0.value.sorted) }
            return .object(fields.sorted { $0.name < $1.name })
        }
        if let elements { return .array(elements.map(\.sorted)) }
        return self
    }

    /// All string values at any depth, not counting field names.
    var strings: [String] {
        if let string { return [string] }
        if let elements { return elements.flatMap(\.strings) }
        if let members { return members.flatMap { $0.value.strings } }
        return []
    }

    /// Reads a required field. If it's missing or `read` returns nil, the violation says what was `expected`.
    fileprivate func field<Value>(_ name: String, _ expected: String, _ read: (JSONValue) -> Value?)
        throws(CourseViolation) -> Value
    {
        if let value = self[name].flatMap(read) { return value }
        let maxQuotedLength = 300
        throw CourseViolation(
            .answersFollowTheProtocol, "`\(name)` must be \(expected) in \(line.prefix(maxQuotedLength))")
    }

    fileprivate func number(_ name: String) throws(CourseViolation) -> Int {
        try field(name, "a whole number, 0 or more,") { $0.integer(UInt32.self).map(Int.init) }
    }

    fileprivate func flag(_ name: String) throws(CourseViolation) -> Bool { try field(name, "true or false", \.bool) }

    fileprivate func entries() throws(CourseViolation) -> [StudentEntry] {
        // Go encodes a nil slice as null.
        let list: [JSONValue] = try field("entries", "a list") { $0 == .null ? [] : $0.elements }
        return try list.map { json throws(CourseViolation) in
            let command = json["command"] ?? .null
            return StudentEntry(
                term: try json.number("term"), request: command == .null ? 0 : try command.number("id"), json: json)
        }
    }
}
