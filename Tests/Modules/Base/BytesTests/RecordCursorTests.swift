// RecordCursorTests.swift: fields of every length are read back correctly, and nothing is written outside the block.

import Bytes
import Testing

@Suite("Trace records in memory")
struct RecordCursorTests {
    /// Numbers of every length in bytes, and their neighbors.
    static let numbers: [UInt64] = {
        var numbers: [UInt64] = [0, .max, .max - 1]
        for bit in 0..<64 {
            let power: UInt64 = 1 << UInt64(bit)
            numbers += [power - 1, power, power + 1]
        }
        return numbers
    }()

    /// Writes a record, retrying until the block has grown enough. Returns the number of attempts.
    private func write(_ block: inout RecordBlock, _ fields: (inout RecordCursor) -> Void) -> Int {
        var attempts = 1
        while true {
            var cursor = block.cursor
            fields(&cursor)
            if block.keep(cursor) { return attempts }
            attempts += 1
        }
    }

    @Test("numbers of every length are read back, at the end of the record and before other data")
    func numbersRoundTrip() throws {
        var block = RecordBlock(capacity: 8192)
        let attempts = write(&block) { cursor in for number in Self.numbers { cursor.append(number: number) } }
        #expect(attempts == 1)
        var offset = 0
        for number in Self.numbers { #expect(block.view.number(at: &offset) == number) }
        #expect(offset == block.count && block.view.number(at: &offset) == nil)
        // Each number alone, so that it is at the end of the readable memory.
        for number in Self.numbers {
            _ = write(&block) { $0.append(number: number) }
            // The encoding is a length byte followed by the number's significant bytes.
            #expect(block.count == 1 + (64 - number.leadingZeroBitCount + 7) / 8)
            var offset = 0
            #expect(block.view.number(at: &offset) == number && offset == block.count)
            for shorter in 0..<block.count {
                var offset = 0
                #expect(block.view.prefix(shorter).number(at: &offset) == nil && offset == 0, "incomplete number")
            }
        }

        // A length of 9 bytes and a negative offset are both invalid.
        let tooLong = ByteSlice([9, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10])
        offset = 0
        #expect(tooLong.view.number(at: &offset) == nil)
        offset = -1
        #expect(tooLong.view.number(at: &offset) == nil)
    }

    @Test(
        "the block grows until an oversized record fits, and the record reads back intact",
        arguments: [0, 1, 7, 64, 129, 1000, 5000])
    func blockGrowsUntilRecordFits(length: Int) {
        let text = ByteSlice((0..<length).map { UInt8(truncatingIfNeeded: $0) })
        var block = RecordBlock(capacity: 1)
        let attempts = write(&block) { cursor in
            cursor.append(byte: 7)
            cursor.append(text.view)
            for number in 0..<UInt64(length) { cursor.append(number: number) }
            cursor.append(fixed: 0x0102_0304_0506_0708)
            // "ABCDEFGHIJ", packed into little-endian words.
            cursor.append(0x4847_4645_4443_4241, 0x4A49, 0, 0, 0, count: 10)
            cursor.append(byte: 1)
        }
        #expect(length < 64 ? attempts <= 2 : attempts > 1)

        // Read the fields back in the order they were written.
        var offset = 1
        #expect(block.view[0] == 7)
        #expect(block.view.number(at: &offset) == UInt64(length))
        #expect(block.view[offset..<(offset + length)] == text.view)
        offset += length
        for number in 0..<UInt64(length) { #expect(block.view.number(at: &offset) == number) }
        #expect(block.view.littleEndian(at: offset, as: UInt64.self) == 0x0102_0304_0506_0708)
        offset += 8
        #expect(block.view.number(at: &offset) == 10)
        #expect(block.view.dropFirst(offset).lossyText == "ABCDEFGHIJ\u{1}")
        #expect(block.view.count == offset + 11)
    }

    @Test("a full cursor ignores all further fields")
    func fullCursorIgnoresFields() {
        var block = RecordBlock(capacity: 128)
        var cursor = block.cursor
        for _ in 0..<10_000 {
            cursor.append(number: .max)
            cursor.append(byte: 1)
            cursor.append(fixed: 2)
            cursor.append(1, 2, 3, 4, 5, count: 40)
            cursor.append("text that is longer than the slack, so that it would be seen if it were written")
        }
        #expect(cursor.isFull)
        let isKept = block.keep(cursor)
        #expect(!isKept)
        #expect(block.count == 0)
    }

    @Test("views of every length are copied completely, and nothing after the slack is changed")
    func copiesViewsWithinBounds() {
        let text = ByteSlice((0..<200).map { UInt8(truncatingIfNeeded: $0 &* 7 &+ 1) })
        for count in 0...200 {
            let memory = StableBytes(zeros: 512)
            // Start at offset 8 with just enough room: 2 bytes for the length, the view's bytes and the slack.
            var cursor = memory.cursor(8..<(8 + 2 + count + RecordCursor.slackBytes))
            cursor.append(text.view[0..<count])
            #expect(!cursor.isFull && memory.length(of: cursor, from: 8) == (count == 0 ? 1 : 2) + count)
            var offset = 0
            let written = memory[8..<(8 + memory.length(of: cursor, from: 8))]
            #expect(written.number(at: &offset) == UInt64(count))
            #expect(written.dropFirst(offset) == text.view.prefix(count))
            #expect(memory.view.dropFirst(8 + 2 + count + RecordCursor.slackBytes).array.allSatisfy { $0 == 0 })
            // With one byte less, only the empty view fits, since its length takes a single byte.
            var narrow = memory.cursor(8..<(8 + 1 + count + RecordCursor.slackBytes))
            narrow.append(text.view[0..<count])
            #expect(narrow.isFull == (count > 0))
        }
    }

    @Test("a cursor writes consecutive records until its range is full, and never past it")
    func writesRecordsUntilFull() async {
        let memory = StableBytes(zeros: 1024)
        var cursor = memory.cursor(16..<512)
        var start = 16
        var ends: [Int] = []
        // Write records until one doesn't fit. Record n has n fields and a 16-byte header that holds n + 1. Each header
        // starts at a multiple of 8.
        while !cursor.isFull {
            for number in 0..<UInt64(ends.count) { cursor.append(number: number, bytes: 0x0201) }
            if cursor.isFull { break }
            ends.append(start + memory.length(of: cursor, from: start))
            memory.write(littleEndian: UInt64(ends.count), at: start - 16)
            cursor = cursor.next(header: 16)
            start = (ends.last! + 7) / 8 * 8 + 16
        }
        #expect(ends.count > 5)
        start = 16
        // Read back every complete record and its header.
        for (record, end) in ends.enumerated() {
            #expect(memory.view.littleEndian(at: start - 16, as: UInt64.self) == UInt64(record + 1))
            var offset = start
            for number in 0..<UInt64(record) {
                #expect(memory.view.number(at: &offset) == number)
                #expect(memory.view[offset] == 1 && memory.view[offset + 1] == 2)
                offset += 2
            }
            #expect(offset == end)
            start = (end + 7) / 8 * 8 + 16
        }

        // Nothing was written beyond the cursor's range.
        #expect(memory.view.dropFirst(512).array.allSatisfy { $0 == 0 })
        await #expect(processExitsWith: .failure) {
            let memory = StableBytes(zeros: 1024)
            let other = StableBytes(zeros: 1024)
            // This cursor belongs to different memory.
            _ = memory.length(of: other.cursor(0..<512), from: 0)
        }

        // This range has no room for anything but the slack.
        await #expect(processExitsWith: .failure) { _ = StableBytes(zeros: 64).cursor(0..<64) }
    }

    @Test("appending more than 40 bytes from five 8-byte words traps")
    func oversizedInlineBytesTrap() async {
        await #expect(processExitsWith: .failure) {
            var block = RecordBlock(capacity: 128)
            var cursor = block.cursor
            cursor.append(1, 2, 3, 4, 5, count: 41)
            _ = block.keep(cursor)
        }
    }
}
