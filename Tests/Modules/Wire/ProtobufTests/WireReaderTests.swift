// WireReaderTests.swift: errors in corrupt messages, unknown fields, and limits.

import Bytes
import Identifiers
import Protobuf
import RaftMessages
import TestSupport
import Testing

/// An invalid message and the expected error.
struct BadInput: Sendable, CustomTestStringConvertible {
    let summary: String
    let hex: String
    let kind: WireError.Kind
    let offset: Int
    /// The field numbers leading to the error, outermost first.
    let path: [UInt32]

    init(_ summary: String, _ hex: String, _ kind: WireError.Kind, at offset: Int, _ path: UInt32...) {
        self.summary = summary
        self.hex = hex
        self.kind = kind
        self.offset = offset
        self.path = path
    }

    var testDescription: String { summary }
}

@Suite("Decoding untrusted messages")
struct WireReaderTests {
    // These bytes are decoded as raftpb.Message. Its fields: 1 type, 7 entries (4 data), 9 snapshot (2 metadata (1
    // conf_state)), 12 context.
    static let table: [BadInput] = [
        BadInput("a tag that does not end", "80", .truncated, at: 0),
        BadInput("a tag without its value", "08", .truncated, at: 1, 1),
        BadInput("a number that does not end", "0801 20ffff", .truncated, at: 3, 4),
        BadInput("a number of eleven bytes", "20 80808080808080808080 01", .oversizedVarint, at: 1, 4),
        BadInput("field number 0", "0801 00", .badFieldNumber, at: 2),
        BadInput("field number 2^31", "8080808040 00", .badFieldNumber, at: 0),
        BadInput("wire type 6, known field", "0e", .badWireType(6), at: 0, 1),
        BadInput("wire type 7, unknown field", "ff01", .badWireType(7), at: 0, 31),
        BadInput("a number instead of bytes", "60 01", .wrongWireType(0, expected: 2), at: 0, 12),
        BadInput("bytes instead of a number", "0801 12 00", .wrongWireType(2, expected: 0), at: 2, 2),
        BadInput("eight bytes instead of a number", "21 0000000000000000", .wrongWireType(1, expected: 0), at: 0, 4),
        BadInput("four bytes instead of a message", "3d 00000000", .wrongWireType(5, expected: 2), at: 0, 7),
        BadInput("a group instead of a message", "3b 3c", .wrongWireType(3, expected: 2), at: 0, 7),
        BadInput("bytes longer than the input", "62 05 01020304", .truncated, at: 1, 12),
        BadInput("a length of 2^63", "62 80808080808080808001", .truncated, at: 1, 12),
        BadInput("a length of 2^64 - 1", "62 ffffffffffffffffff01", .truncated, at: 1, 12),
        BadInput("in an entry: data longer than the entry", "3a 03 22 02 aa bb", .truncated, at: 3, 7, 4),
        BadInput("in an entry: a number that extends past the entry", "3a 02 10 80 01", .truncated, at: 3, 7, 2),
        BadInput("three levels down", "4a 06 12 04 0a 02 29 00", .wrongWireType(1, expected: 0), at: 6, 9, 2, 1, 5),
        BadInput("the end of a group without its start", "f4 01", .strayGroupEnd, at: 0, 30),
        BadInput("the end of a group with the number of a known field", "0c", .strayGroupEnd, at: 0, 1),
        BadInput("a group that does not end", "f301 0801", .truncated, at: 0, 30),
        BadInput("a group in a group that does not end", "f301 fb01 fc01", .truncated, at: 0, 30),
        BadInput("an unknown field longer than the input", "f201 02 00", .truncated, at: 2, 30),
        BadInput("an unknown field of eight bytes with only seven", "f101 00000000000000", .truncated, at: 2, 30),
        BadInput("an unknown field of four bytes with only three", "f501 000000", .truncated, at: 2, 30),
    ]

    @Test("a malformed message is rejected with the error's kind, offset and field path", arguments: table)
    func reportsMalformedInput(row: BadInput) throws {
        let bytes = try #require(ByteSlice(hex: row.hex))
        #expect {
            try Message(decoding: bytes)
        } throws: { error in
            let error = error as? WireError
            #expect(error?.kind == row.kind)
            #expect(error?.offset == row.offset)
            #expect(error?.path == row.path)
            return error != nil
        }
    }

    @Test("a number in a packed field must not extend past the end of the field")
    func rejectsTruncatedPackedField() throws {
        // Field 1 holds the varints 1 and 300 (AC 02). With a length of 2, the second one is cut in half.
        #expect(try ConfState(decoding: ByteSlice([0x0A, 3, 1, 0xAC, 2])).voters.map(\.rawValue) == [1, 300])
        #expect {
            try ConfState(decoding: ByteSlice([0x0A, 2, 1, 0xAC, 0x02]))
        } throws: { ($0 as? WireError)?.kind == .truncated && ($0 as? WireError)?.path == [1] }
    }

    @Test("an error's description gives the offset, the field and the likely cause")
    func errorDescribesProblem() throws {
        let bytes = try #require(ByteSlice(hex: "3a 02 20 01"))
        #expect {
            try Message(decoding: bytes)
        } throws: { error in
            "\(error)"
                == "at byte 2, in field 7.4: the field should be bytes with a length but is a number; this may be another type of message"
        }
    }

    @Test("unknown fields of every wire type are skipped, including groups")
    func skipsUnknownFields() throws {
        let known = Message(type: .app, term: 5, context: "c")
        let plain = known.encoded()
        let unknowns = [
            "f001 ffffffffffffffffff01",  // field 30, a number
            "f101 0102030405060708",  // eight bytes
            "f201 03 010203",  // bytes with a length
            "f301 0801 f301 f401 120161 f401",  // a group that contains fields and another group
            "f501 01020304",  // four bytes
            "f8ffffff0f 01",  // the largest field number
            // No encoder produces these, but Go accepts them, so etcd writes them to the log.
            "f8ffffff3f 01",  // field 2^31 - 1
            "f0818080808002 01",  // field 2^40 + 30, which Go reads as field 30
            "f001 ffffffffffffffffff7f",  // a number of 70 bits
            "f301 0001 f401",  // a group that contains field 0
        ]
        for hex in unknowns {
            let unknown = try #require(ByteSlice(hex: hex))
            #expect(try Message(decoding: ByteSlice(unknown.array + plain.array)) == known)
            #expect(try Message(decoding: ByteSlice(plain.array + unknown.array)) == known)
        }
    }

    @Test("numbers are truncated to their type as in Go, and every number except 0 is true")
    func truncatesNumbersLikeGo() throws {
        let record = try Record(decoding: try #require(ByteSlice(hex: "08 ffffffff1f 10 8180808020")))
        #expect(record.type == .unrecognized(-1))
        #expect(record.crc == 1)

        // 0x50 is the tag of field 10, the reject flag.
        #expect(try Message(decoding: ByteSlice([0x50, 2])).reject)
        #expect(record.encoded().hex == "08ffffffffffffffffff01" + "1001")
    }

    @Test("varints of every length are decoded, with or without data after them", arguments: 0..<64)
    func decodesVarintsOfEveryLength(bit: UInt64) throws {
        for number in [(1 as UInt64) << bit, 1 << bit &- 1, .max >> bit, 0x5555_5555_5555_5555 >> bit] {
            var buffer = ByteBuffer()
            // The tag of field 4, the term.
            buffer.append(0x20)
            buffer.append(varint: number)
            #expect(try Message(decoding: buffer.slice()).term == Term(rawValue: number))
            // The bytes after the number must not change it, whether or not their top bit is set.
            buffer.append([0x62, 9, 0xFF, 0x7F, 0x80, 1, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF])
            #expect(try Message(decoding: buffer.slice()).term == Term(rawValue: number))
        }
    }

    @Test("a varint with unnecessary bytes is accepted")
    func acceptsOverlongVarint() throws {
        let message = try Message(decoding: try #require(ByteSlice(hex: "20 8580808080808000")))
        #expect(message.term == 5)
    }

    @Test("if a field occurs twice, the last value is used, but messages are merged")
    func mergesDuplicateFields() throws {
        #expect(try Message(decoding: ByteSlice([0x20, 1, 0x20, 2])).term == 2)
        // The first snapshot has data and an index, and the second has a term.
        let message = try Message(decoding: try #require(ByteSlice(hex: "4a 07 0a01 61 1202 1003 4a 04 1202 1804")))
        #expect(message.snapshot?.data == "a")
        #expect(message.snapshot?.metadata.index == 3)
        #expect(message.snapshot?.metadata.term == 4)
    }

    @Test("a truncated message is rejected, unless it ends between two fields")
    func rejectsTruncationInsideField() {
        var message = Message(type: .app, to: 1, from: 2, term: 300, entries: [Entry(data: "payload"), Entry()])
        message.context = "context"
        message.responses = [Message(type: .appResp)]
        let encoded = message.encoded()
        var validPrefixes = 0
        for length in 0..<encoded.count {
            if let part = try? Message(decoding: encoded.prefix(length)) {
                validPrefixes += 1
                #expect(part != message)
            }
        }
        // A truncated message is valid only if it ends between two fields, that is, in front of one of the 14 fields.
        #expect(validPrefixes == 14)
    }

    @Test("300 levels of nested messages are read, and one more is an error instead of a stack overflow")
    func depth() async throws {
        @Sendable func nested(_ levels: Int) -> ByteSlice {
            var bytes = ByteSlice()
            for _ in 1..<levels {
                let inner = bytes
                bytes = ByteSlice(backward: 1 + varintSize(UInt64(inner.count)) + inner.count) { writer in
                    writer.prepend(inner.view)
                    writer.prepend(varint: UInt64(inner.count))
                    writer.prepend(0x72)  // field 14, responses
                }
            }
            return bytes
        }
        @Sendable func decodingError(_ bytes: ByteSlice) -> WireError? {
            do { _ = try Message(decoding: bytes) } catch { return error }
            return nil
        }

        // Encoding the message again makes it deeper, because each message now contains a snapshot. That is why the
        // log's reader accepts more levels.
        let (errorWithClientLimit, survivesStorage) = try await withLargeStack {
            let deepest = try Message(decoding: nested(WireReader.depthLimit))
            let stored = try Message(decoding: deepest.encoded(), levels: WireReader.storedDepthLimit)
            return (decodingError(deepest.encoded()), stored == deepest)
        }
        #expect(errorWithClientLimit?.kind == .tooDeep)
        #expect(survivesStorage)

        for levels in [WireReader.depthLimit + 1, 100_000] {
            let error = try await withLargeStack { decodingError(nested(levels)) }
            #expect(error?.kind == .tooDeep)
            #expect(error?.path.count == WireReader.depthLimit)
        }
    }
}
