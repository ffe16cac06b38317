// GzipTests.swift: compression and decompression, exchanging data with the gzip program, and malicious input.

import Bytes
import Foundation
import GzipCoding
import TestSupport
import Testing

@Suite("gzip")
struct GzipTests {
    /// Empty, tiny, highly repetitive and scrambled input.
    static let texts: [ByteSlice] = [
        "", "a", ByteSlice(utf8: String(repeating: "etcd ", count: 20_000)),
        ByteSlice((0..<100_000).map { UInt8(truncatingIfNeeded: $0 &* 2_654_435_761 >> 11) }),
    ]

    func compressed(_ text: ByteSlice) -> ByteSlice {
        var output = ByteBuffer()
        Gzip.compress(text.view, into: &output)
        return output.slice()
    }

    @Test("decompressing compressed data returns the original", arguments: texts)
    func roundTrip(text: ByteSlice) throws {
        var output = ByteBuffer()
        output.append(literal: "before ")
        let bytes = compressed(text)
        try Gzip.decompress(bytes.view, into: &output, limit: text.count)
        #expect(output.slice() == ByteSlice(Array("before ".utf8) + text.array))
    }

    @Test("the gzip program can read our output, and we can read its output")
    func realGzip() throws {
        let text = GzipTests.texts[2]
        #expect(
            try runCommand(["gzip", "-dc"], input: Data(compressed(text).array)).checked().output == Data(text.array))
        // Two gzip members, as in the output of `cat a.gz b.gz`.
        let once = try runCommand(["gzip", "-c"], input: Data(text.array)).checked().output
        let twice = ByteSlice([UInt8](once + once))
        var output = ByteBuffer()
        try Gzip.decompress(twice.view, into: &output, limit: 2 * text.count)
        #expect(output.slice() == ByteSlice(text.array + text.array))
    }

    @Test("data that expands beyond the limit is rejected at the limit")
    func decompressionBombIsRejected() {
        let bomb = compressed(ByteSlice([UInt8](repeating: 0, count: 50_000_000)))
        #expect(bomb.count < 100_000)
        var output = ByteBuffer()
        #expect(throws: GzipError.tooLarge(limit: 1_000_000)) {
            try Gzip.decompress(bomb.view, into: &output, limit: 1_000_000)
        }

        // The buffer never came close to holding all 50 MB.
        #expect(output.capacity < 4_000_000)
    }

    @Test("truncated data and plain text are rejected, and corrupt data never traps")
    func invalidInputIsRejected() {
        let intact = compressed("some text that is long enough to be packed, packed, packed")
        for length in 0..<intact.count {
            var output = ByteBuffer()
            #expect(throws: GzipError.truncated) {
                try Gzip.decompress(intact.view.prefix(length), into: &output, limit: 1000)
            }
        }
        for index in 0..<intact.count {
            var corrupt = intact.array
            corrupt[index] ^= 0x55
            let bytes = ByteSlice(corrupt)
            var output = ByteBuffer()
            try? Gzip.decompress(bytes.view, into: &output, limit: 1000)
            // The decompressor may write one byte past the limit, which is how it detects oversized data.
            #expect(output.count <= 1001)
        }
        var output = ByteBuffer()
        #expect(throws: GzipError.malformed) {
            try Gzip.decompress(ByteView("plain text"), into: &output, limit: 9)
        }
    }
}
