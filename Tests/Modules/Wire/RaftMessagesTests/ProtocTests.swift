// ProtocTests.swift: compares the encoding of random messages with protoc's.
//
// protoc is an independent implementation. One protoc process decodes a batch of messages to text, and another encodes
// the text again. If the bytes differ, protoc and this module interpret raft.proto differently.

import Bytes
import Foundation
import Protobuf
import RaftMessages
import RandomGenerator
import TestSupport
import Testing

/// Creates random messages in canonical encoding. The same seed gives the same messages.
private struct RandomMessages {
    var random: RandomGenerator
    let fieldsByMessage = Dictionary(uniqueKeysWithValues: RaftMessagesSchema.messages.map { ($0.name, $0.fields) })
    let enums = Dictionary(uniqueKeysWithValues: RaftMessagesSchema.enums.map { ($0.name, $0.values) })

    /// With `isZero`, all required fields are zero and all others are omitted.
    mutating func message(_ name: String, levels: Int = 3, isZero: Bool = false) -> ByteSlice {
        var bytes = ByteBuffer()
        for field in fieldsByMessage[name] ?? [] {
            var count = 1
            switch field.presence {
            case .required, .emptyWhenAbsent: break
            case .implicit, .optional: count = isZero || random.once(in: 2) ? 0 : 1
            case .repeated, .packed: count = isZero || levels == 0 ? 0 : random.roll(4)
            }
            for _ in 0..<count { append(field, levels: levels, isZero: isZero, to: &bytes) }
        }
        return bytes.slice()
    }

    /// Appends the field's tag and one value.
    private mutating func append(_ field: FieldSchema, levels: Int, isZero: Bool, to bytes: inout ByteBuffer) {
        var value: ByteSlice?
        switch field.kind {
        case .message(let name):
            // nil is written as an empty snapshot. Any other snapshot has an index above 0, because `number` never
            // returns 0 for an integer.
            let isAbsent = field.presence == .emptyWhenAbsent && random.once(in: 2)
            value = message(name, levels: levels - 1, isZero: isZero || isAbsent)
        case .bytes, .string:
            value = ByteSlice((0...random.roll(20)).map { _ in UInt8(truncatingIfNeeded: random.next()) })
        default: break
        }

        // A tag is the field number followed by three bits of wire type: 2 for length-delimited, 0 for a varint.
        if let value {
            bytes.append(varint: UInt64(field.number) << 3 | 2)
            bytes.append(varint: UInt64(value.count))
            bytes.append(value)
        } else {
            bytes.append(varint: UInt64(field.number) << 3)
            bytes.append(varint: isZero ? 0 : number(field.kind))
        }
    }

    /// A random value for a numeric field. Enums get 0 to 2, and everything else is nonzero.
    private mutating func number(_ kind: FieldSchema.Kind) -> UInt64 {
        let nonzero = max(random.next() >> random.roll(64), 1)
        switch kind {
        case .bool: return 1
        case .uint32, .int32: return max(nonzero & 0x7FFF_FFFF, 1)
        case .enumeration(let name): return UInt64(enums[name]?.last?.number ?? 0) == 0 ? 0 : nonzero % 3
        default: return nonzero
        }
    }
}

@Suite("Raft messages and protoc", .needsOtherPrograms)
struct ProtocTests {
    private func protoc(_ action: String, _ input: Data, in directory: TemporaryDirectory) throws -> Data {
        let includes = [directory.path, "Sources/Wire/Protobuf/Protos", "Sources/Wire/RaftMessages/Protos"]
        let command = ["protoc", action, "batch.proto"] + includes.flatMap { ["-I", $0] }
        return try runCommand(command, input: input, in: checkout).checked().output
    }

    @Test("40 random messages of each kind are encoded in the same way as by protoc")
    func encodingMatchesProtoc() throws {
        let directory = try TemporaryDirectory()
        // Build one message with a repeated field per type, so two runs of protoc cover everything.
        var proto = "syntax = \"proto2\";\npackage batch;\n"
        for name in ["raft", "snap", "wal"] { proto += "import \"\(name).proto\";\n" }
        proto += "message Batch {\n"
        var batch = ByteBuffer()
        for (index, codec) in RaftMessagesSchema.codecs.enumerated() {
            proto += "  repeated .\(codec.name) m\(index) = \(index + 1);\n"
            var random = RandomMessages(random: RandomGenerator(seed: UInt64(index)))
            for _ in 0..<40 {
                let message = random.message(codec.name)
                #expect(try codec.recode(message) == message, "\(codec.name): \(message.hex)")
                batch.append(varint: UInt64(index + 1) << 3 | 2)
                batch.append(varint: UInt64(message.count))
                batch.append(message)
            }
        }
        #expect(RaftMessagesSchema.codecs.count == 13)
        try Data((proto + "}\n").utf8).write(to: directory.url.appendingPathComponent("batch.proto"))
        let text = try protoc("--decode=batch.Batch", Data(batch.view.array), in: directory)
        let reencoded = [UInt8](try protoc("--encode=batch.Batch", text, in: directory))
        #expect(reencoded.count == batch.count && reencoded == batch.view.array)
    }
}
