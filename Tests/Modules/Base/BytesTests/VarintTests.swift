// VarintTests.swift: encoding and decoding numbers of every length, and errors in truncated input.

import Bytes
import Testing

@Suite("Varints and cursors")
struct VarintTests {
    /// Numbers on both sides of each change in length.
    static let numbers: [UInt64] = (0..<64).flatMap(neighbors) + [.max]

    private static func neighbors(ofBit bit: Int) -> [UInt64] {
        let power: UInt64 = 1 << bit
        return [power - 1, power, power + 1]
    }

    @Test("numbers of every length are encoded and decoded", arguments: numbers)
    func varintRoundTrips(number: UInt64) throws {
        var buffer = ByteBuffer()
        buffer.append(varint: number)
        #expect(buffer.count == varintSize(number))
        var cursor = ByteCursor(buffer.view)
        #expect(try cursor.readVarint() == number)
        #expect(cursor.isAtEnd)
        // Every proper prefix of the encoding is truncated, and the error points at the varint's first byte.
        for length in 0..<buffer.count {
            var short = ByteCursor(buffer.view.prefix(length))
            #expect(throws: ByteError(.truncated, at: 0)) { try short.readVarint() }
        }
    }

    @Test(
        "varints use protobuf's encoding",
        arguments: [
            (UInt64(1), "01"), (300, "ac02"), (UInt64(bitPattern: -1), "ffffffffffffffffff01"),
        ])
    func matchesProtobufEncoding(number: UInt64, hex: String) {
        var buffer = ByteBuffer()
        buffer.append(varint: number)
        #expect(buffer.view.hex == hex)
    }

    @Test("numbers of more than 64 bits are rejected", arguments: ["ffffffffffffffffff02", "8080808080808080808001"])
    func rejectsOversizedVarint(hex: String) throws {
        let bytes = try #require(ByteSlice(hex: "00" + hex))
        var cursor = ByteCursor(bytes.view)
        try cursor.skip(1)
        #expect(throws: ByteError(.oversizedVarint, at: 1)) { try cursor.readVarint() }
    }

    @Test("a cursor reads from front to back and does not go past the end")
    func cursorStopsAtEnd() throws {
        let bytes: ByteSlice = [1, 0, 2, 0, 0, 3, 9, 9]
        var cursor = ByteCursor(bytes.view)
        #expect(try cursor.readByte() == 1)
        #expect(try cursor.take(4).array == [0, 2, 0, 0])
        #expect(try cursor.take(1)[0] == 3)
        #expect(cursor.rest.array == [9, 9])
        #expect(throws: ByteError(.truncated, at: 6)) { try cursor.take(3) }
        #expect(throws: ByteError(.truncated, at: 6)) { try cursor.take(-1) }
    }
}
