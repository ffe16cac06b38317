// OwnStudent.swift: wraps this project's Raft as a student submission, for test_correct_students.py.
//
// Each message carries Raft's own message in the field `raw`, and shows the examiner what the protocol asks for.
// Heartbeats are of the type `other`. A write is durable at once, but a leader still sends its entries before it.

import Bytes
import Files
import Identifiers
import JSON
import Protobuf
import Raft
import RaftMessages

/// One member. It reads a JSON input per line, and answers each with a line that lists its effects.
@main
struct OwnStudent {
    var raft: Raft
    /// The effects of the current input so far.
    var effects: [JSONValue] = []
    /// The state machine: every applied put, in order. An empty store is at revision 1, so the put at index i has
    /// revision i + 2.
    var puts: [JSONValue] = []
    /// Each watch, and the first revision it hasn't been sent.
    var watches: [(request: JSONValue, next: Int)] = []
    /// The client requests that this member has accepted, by ID.
    var pendingRequests: [Int: JSONValue] = [:]
    /// Reads that are waiting for their read index to be applied.
    var reads: [(index: LogIndex, request: JSONValue)] = []

    static func main() throws {
        var member: OwnStudent?
        while let line = readLine() {
            let input = try JSONValue(parsing: line)
            if input["type"] == .string("start") { member = try OwnStudent(input) } else { try member!.step(input) }
            StandardStream.output.write(member!.takeOutput().text + "\n")
        }
    }

    /// Restores the member from the saved state in a "start" input.
    init(_ start: JSONValue) throws {
        var stored = Raft.PersistentState()
        var options = Raft.Options()
        stored.confState = ConfState(voters: start.members(named: "members"))
        if let json = start["snapshot"] {
            let snapshot = try Snapshot(decoding: json.raw)
            stored.snapshot = snapshot.metadata
            stored.applied = snapshot.metadata.index
            puts = try JSONValue(parsing: snapshot.data.view).elements!
        }
        stored.entries = try start["entries"]!.elements!.map { try Entry(decoding: $0.raw) }
        stored.hardState = HardState(
            term: Term(rawValue: UInt64(start.int("term"))), vote: MemberID(rawValue: UInt64(start.int("vote"))),
            commit: max(stored.applied, LogIndex(rawValue: UInt64(start.int("commit")))))

        // The examiner decides when an election timeout fires, so put Raft's own timeout out of reach.
        options.electionTicks = 1 << 20
        options.checkQuorum = false
        options.maxMessageBytes = 200
        options.forwardsProposals = false
        options.stepsDownOnRemoval = true
        raft = Raft(id: MemberID(rawValue: UInt64(start.int("id"))), options: options, restoring: stored)
        try run(.applied(through: stored.applied))
    }

    /// Translates one of the examiner's inputs for Raft, and runs it.
    mutating func step(_ input: JSONValue) throws {
        let type = input["type"]!.string!
        let line = ByteSlice(utf8: input.text)

        // Only the leader accepts client requests, and it only accepts a membership change once its whole log is
        // applied.
        if ["put", "get", "change"].contains(type) {
            let isChangeTooEarly = type == "change" && raft.log.applied < raft.log.last.index
            if raft.role != .leader || isChangeTooEarly {
                return emit("reply", ["id": input["id"]!, "ok": .bool(false)])
            }
            pendingRequests[input.int("id")] = input
        }
        switch type {
        case "timeout": try run(.campaign)
        case "heartbeat": try run(.tick)
        case "watch": watches.append((input, input.int("revision")))
        case "put": try run(.propose([Entry(data: line)]))
        case "get": try run(.readIndex(context: line))
        case "change":
            // The request lists the new membership, which differs from the current one by a single member.
            let newMembers = input.members(named: "members")
            let changedMember = Set(newMembers).symmetricDifference(raft.configuration.allMembers).first!
            let change = ConfChange(
                type: newMembers.contains(changedMember) ? .addNode : .removeNode, nodeID: changedMember, context: line)
            try run(.proposeChange(.single(change)))
        case "compact":
            let index = raft.log.applied
            let members = raft.configuration.confState
            let metadata = SnapshotMetadata(confState: members, index: index, term: raft.log.term(at: index)!)
            emit("saveSnapshot", ["snapshot": Snapshot(data: snapshotData, metadata: metadata).json])
            try run(.compact(through: index))
        default:
            // Anything else is a message from a peer. Hearing from a current leader resets the election timer.
            let message = try Message(decoding: input.raw)
            if [.app, .heartbeat, .snap].contains(message.type), message.term >= raft.term { emit("resetTimer", [:]) }
            try run(.received(message))
        }
    }

    var snapshotData: ByteSlice { ByteSlice(utf8: JSONValue.array(puts).text) }

    /// Adds an effect to the output.
    mutating func emit(_ type: String, _ fields: KeyValuePairs<String, JSONValue>) {
        effects.append(.object([.init("type", .string(type))] + JSONValue(fields).members!))
    }

    /// Steps an input, and then the inputs that report its finished effects.
    mutating func run(_ first: Raft.Input) throws {
        var inputs = [first]
        while !inputs.isEmpty {
            var output = Raft.Output()
            raft.step(inputs.removeFirst(), into: &output)
            for effect in output.effects { inputs += try execute(effect) }
        }
    }

    /// Translates a Raft effect for the examiner. Returns the inputs that tell Raft it's complete.
    mutating func execute(_ effect: Raft.Effect) throws -> [Raft.Input] {
        switch effect {
        case .persist(let write):
            if write.hardState != nil { save(commit: raft.log.applied) }
            if let snapshot = write.snapshot { emit("saveSnapshot", ["snapshot": snapshot.json]) }
            if let first = write.entries.first {
                emit("write", ["index": .init(first.index), "entries": .array(try write.entries.map { try $0.json })])
            }
            return write.mustSync ? [.durable(write.ticket)] : []
        case .send(let message, _), .sendDeferred(let message, _, _): try send(message)
        case .sendSnapshot(var message, _):
            message.snapshot?.data = snapshotData
            try send(message)

            // We never learn whether the snapshot arrived. Report a failure, or Raft would never resend it.
            return [.snapshotReported(to: message.to, delivered: false)]
        case .apply(let from, let through):
            let changes = try raft.log.entries(from: from, through: through, limit: .max).flatMap { try apply($0) }
            save(commit: through)
            return changes + [.applied(through: through)]
        case .restore(let snapshot):
            puts = try JSONValue(parsing: snapshot.data.view).elements!
            return [.applied(through: snapshot.metadata.index)]
        case .readIndexReady(let index, let context): reads.append((index, try JSONValue(parsing: context.view)))
        case .rejectRead, .rejectProposal, .leadership: break
        case .alarm(let alarm): fatalError(alarm.description)
        }
        return []
    }

    mutating func save(commit: LogIndex) {
        emit("save", ["term": .init(raft.term), "vote": .init(raft.vote), "commit": .init(commit)])
    }

    /// Emits a Raft message as the closest message type in the examiner's protocol.
    mutating func send(_ message: Message) throws {
        let isPre = JSONValue.bool(message.type == .preVote || message.type == .preVoteResp)
        let index = JSONValue(message.index)
        let term = JSONValue(message.logTerm)
        if message.type == .voteResp, !message.reject { emit("resetTimer", [:]) }
        switch message.type {
        case .vote, .preVote: emit("vote", ["lastIndex": index, "lastTerm": term, "pre": isPre])
        case .voteResp, .preVoteResp: emit("voteReply", ["granted": .bool(!message.reject), "pre": isPre])
        case .app:
            let entries = JSONValue.array(try message.entries.map { try $0.json })
            emit("append", ["prevIndex": index, "prevTerm": term, "commit": .init(message.commit), "entries": entries])
        // The answer to an old leader has index 0.
        case .appResp: emit("appendReply", ["ok": .bool(!message.reject && message.index > .zero), "index": index])
        case .snap: emit("snapshot", ["snapshot": message.snapshot!.json])
        default: emit("other", [:])
        }

        // Add the fields that all messages share to the effect we just emitted.
        let head = JSONValue(["to": .init(message.to), "term": .init(message.term), "raw": .init(message.encoded())])
        effects.append(.object(effects.removeLast().members! + head.members!))
    }

    /// Returns the value of the request's key after the first `count` puts.
    func value(of request: JSONValue, afterPuts count: Int) -> JSONValue {
        puts.prefix(count).last { $0["key"] == request["key"] }?["value"] ?? .null
    }

    /// Applies a committed entry and replies to its client. Returns an input for Raft if it's a membership change.
    mutating func apply(_ entry: Entry) throws -> [Raft.Input] {
        emit("apply", ["index": .init(entry.index)])
        let command = try entry.command

        // A retried put has the same client and sequence number as the original. It isn't applied again, and gets the
        // same reply: the previous value and the original's revision.
        let original = puts.firstIndex { put in ["client", "sequence"].allSatisfy { put[$0] ?? .null == command[$0] } }
        let putIndex = original ?? puts.count
        if command["type"] == .string("put"), original == nil { puts.append(command) }
        if pendingRequests.removeValue(forKey: command.int("id")) != nil {
            let value = value(of: command, afterPuts: putIndex)
            let revision = JSONValue.number("\(putIndex + 2)")
            emit("reply", ["id": command["id"]!, "ok": .bool(true), "value": value, "revision": revision])
        }
        return Raft.Change(entry).map { [.appliedChange($0.asV2, at: entry.index)] } ?? []
    }

    /// Serves the reads and watches that are ready, then returns the output for this input and clears the effects.
    mutating func takeOutput() -> JSONValue {
        while let (index, get) = reads.first, index <= raft.log.applied {
            let count = get["revision"] == nil ? puts.count : get.int("revision") - 1
            emit("reply", ["id": get["id"]!, "ok": .bool(true), "value": value(of: get, afterPuts: count)])
            reads.removeFirst()
        }
        for (index, watch) in watches.enumerated() {
            for (revision, put) in zip(2..., puts) where revision >= watch.next && put["key"] == watch.request["key"] {
                emit("event", ["id": watch.request["id"]!, "revision": .number("\(revision)"), "value": put["value"]!])
                watches[index].next = revision + 1
            }
        }
        defer { effects = [] }
        return JSONValue(["role": .string("\(raft.role)"), "term": .init(raft.term), "effects": .array(effects)])
    }
}

extension Entry {
    /// The client request in this entry, or null if the entry is empty.
    var command: JSONValue {
        get throws {
            let line = Raft.Change(self)?.asV2.context ?? data
            return line.isEmpty ? .null : try JSONValue(parsing: line.view)
        }
    }

    var json: JSONValue {
        get throws { JSONValue(["term": .init(term), "command": try command, "raw": .init(encoded())]) }
    }
}

extension Snapshot {
    var json: JSONValue {
        JSONValue([
            "index": .init(metadata.index), "term": .init(metadata.term), "raw": .init(encoded()),
            "members": .array(metadata.confState.voters.map { JSONValue($0) }),
        ])
    }
}

extension JSONValue {
    init(_ fields: KeyValuePairs<String, JSONValue>) { self = .object(fields.map { Member($0, $1) }) }
    init(_ number: some RawRepresentable<UInt64>) { self = .number("\(number.rawValue)") }

    /// Encodes bytes as text. Each half of a byte becomes a letter from a (ASCII 97) to p.
    init(_ bytes: ByteSlice) {
        let letters = (0..<bytes.count).flatMap { index -> [UInt8] in [97 + bytes[index] / 16, 97 + bytes[index] % 16] }
        self = .string(String(decoding: letters, as: UTF8.self))
    }

    /// The bytes in the "raw" field, decoded from that letter encoding.
    var raw: ByteSlice {
        let letters = self["raw"]!.string!.utf8.map { $0 - 97 }
        return ByteSlice(stride(from: 0, to: letters.count, by: 2).map { letters[$0] << 4 | letters[$0 + 1] })
    }

    func int(_ name: String) -> Int { self[name]?.integer() ?? 0 }
    func members(named name: String) -> [MemberID] { self[name]!.elements!.map { MemberID(rawValue: $0.integer()!) } }

    var text: String {
        var writer = JSONWriter()
        writer.value(self)
        let buffer = writer.finish()
        return buffer.view.lossyText
    }
}
