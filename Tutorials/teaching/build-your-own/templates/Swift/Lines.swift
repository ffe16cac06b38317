// Lines.swift: the protocol's inputs and effects as Swift types, and the loop that reads and writes them.
//
// Standard output is reserved for responses, so use `note` instead of `print` for debugging.

import Foundation

enum Role: String, Encodable { case follower, candidate, leader }

/// A put or a membership change.
struct Command: Codable {
    var type: String
    var id: Int
    var key: String?
    var value: String?
    var members: [Int]?
    var client: Int?
    var sequence: Int?
}

struct Entry: Codable {
    var term: Int
    var command: Command?
}

struct Snapshot: Codable {
    var index: Int
    var term: Int
    var members: [Int]
    /// The state machine. Any type that is `Codable` will do.
    var data: [Command]
}

struct Start: Decodable {
    var id: Int
    var members: [Int]
    var term: Int
    var vote: Int
    var entries: [Entry]
    var snapshot: Snapshot?
}

enum Message: Codable {
    case vote(lastIndex: Int, lastTerm: Int)
    case voteReply(granted: Bool)
    case append(prevIndex: Int, prevTerm: Int, entries: [Entry], commit: Int, round: Int = 0)
    case appendReply(ok: Bool, index: Int, round: Int = 0)
    case snapshot(snapshot: Snapshot, round: Int = 0)
}

enum Input: Decodable {
    case timeout, heartbeat, compact
    case receive(Message, from: Int, term: Int)
    case propose(Command)
    case get(id: Int, key: String, revision: Int?)
    case watch(id: Int, key: String, revision: Int)
}

enum Effect: Encodable {
    case resetTimer
    case send(Message, to: Int, term: Int)
    case save(term: Int, vote: Int)
    case write(index: Int, entries: [Entry])
    case saveSnapshot(snapshot: Snapshot)
    case apply(index: Int)
    case reply(id: Int, ok: Bool, value: String? = nil, revision: Int? = nil)
    case event(id: Int, value: String?, revision: Int)
}

func note(_ value: Any) { FileHandle.standardError.write(Data("\(value)\n".utf8)) }

/// Swift encodes a case as {"apply":{"index":3}}, but the protocol expects {"type":"apply","index":3}.
@main
enum Lines {
    private struct Head: Decodable {
        var type: String
        var from: Int?
        var term: Int?
    }

    static func main() throws {
        var raft: Raft!
        while let line = readLine() {
            let head: Head = try decode(line)
            let named = "{\"\(head.type)\":\(line)}"
            if head.type == "start" {
                raft = Raft(try decode(line))
            } else if let from = head.from, let term = head.term {
                raft.step(.receive(try decode(named), from: from, term: term))
            } else {
                raft.step(["put", "change"].contains(head.type) ? .propose(try decode(line)) : try decode(named))
            }
            let effects = try raft.effects.map { effect in
                guard case .send(let message, let to, let term) = effect else { return try encode(effect) }
                return try encode(message, adding: ",\"to\":\(to),\"term\":\(term)")
            }
            raft.effects = []
            let answer =
                #"{"role":"\#(raft.role)","term":\#(raft.term),"effects":[\#(effects.joined(separator: ","))]}"#
            FileHandle.standardOutput.write(Data((answer + "\n").utf8))
        }
    }

    private static func decode<Value: Decodable>(_ text: String) throws -> Value {
        try JSONDecoder().decode(Value.self, from: Data(text.utf8))
    }

    private static func encode(_ value: some Encodable, adding more: String = "") throws -> String {
        let parts = try JSONEncoder().encode(value).dropFirst().dropLast(2).split(
            separator: UInt8(ascii: ":"), maxSplits: 1)
        let type = String(decoding: parts[0], as: UTF8.self)
        let fields = String(decoding: parts[1].dropFirst(), as: UTF8.self)
        return "{\"type\":\(type)\(more)\(fields.isEmpty ? "" : ",")\(fields)}"
    }
}
