// GRPCWireTests.swift: the formats of statuses, timeouts and messages.

internal import Bytes
internal import GRPC
internal import GzipCoding
internal import HTTP2Session
internal import Testing

@Suite struct GRPCStatusTests {
    @Test(
        "status messages are escaped in header fields",
        arguments: [
            ("etcdserver: key not found", "etcdserver: key not found"), ("100%", "100%25"), ("a\nb", "a%0Ab"),
            ("ü", "%C3%BC"), ("", ""), ("~ ", "~ "), ("\u{7F}", "%7F"),
        ])
    func percentEncodesMessages(text: String, field: String) {
        #expect(PercentCoding.encode(text) == field)
        let slice = ByteSlice(utf8: field)
        #expect(PercentCoding.decode(slice.view) == text)
    }

    @Test("malformed escapes are kept as they are", arguments: ["%", "%2", "%zz", "50% off"])
    func keepsMalformedEscapes(field: String) {
        let slice = ByteSlice(utf8: field)
        #expect(PercentCoding.decode(slice.view) == field)
    }

    @Test("statuses are printed and derived from HTTP status codes as in Go")
    func statusesMatchGo() {
        #expect(
            "\(GRPCStatus(.notFound, "no lease"))" == "rpc error: code = NotFound desc = no lease")
        // gRPC defines the codes 0 to 16.
        #expect(GRPCCode.allCases.count == 17)
        #expect(GRPCStatus.ofHTTP(503).code == .unavailable)
        #expect(GRPCStatus.ofHTTP(404).code == .unimplemented)
    }
}

@Suite struct GRPCMetadataTests {
    @Test(
        "timeouts are parsed in every unit, and malformed ones are rejected",
        arguments: [
            ("5S", 5_000_000_000), ("100m", 100_000_000), ("1n", 1), ("7u", 7000), ("2M", 120_000_000_000),
            ("1H", 3_600_000_000_000), ("99999999n", 99_999_999), ("", nil), ("S", nil), ("1", nil), ("1x", nil),
            ("-1S", nil), ("100000000S", nil), ("1 S", nil),
        ] as [(String, UInt64?)])
    func parsesTimeouts(field: String, expected: UInt64?) {
        let slice = ByteSlice(utf8: field)
        #expect(GRPCTimeout.parse(slice.view) == expected)
    }

    @Test(
        "a formatted timeout is never shorter than the original, and has at most eight digits",
        arguments: [1, 99_999_999, 100_000_000, 4_999_999_999, 7_200_000_000_001, UInt64.max >> 2])
    func formattedTimeoutRoundsUp(nanoseconds: UInt64) throws {
        let field = ByteSlice(utf8: GRPCTimeout.format(nanoseconds))
        #expect(field.count <= 9)

        // Rounding up may add 0.1%, unless the parser clamps the value to its maximum.
        let parsed = try #require(GRPCTimeout.parse(field.view))
        #expect(
            parsed >= nanoseconds
                && (nanoseconds < 1000 || parsed - nanoseconds <= nanoseconds / 1000 || parsed == UInt64.max >> 1))
    }
}

@Suite struct GRPCFramingTests {
    /// Encodes a gRPC stream. Each message has a five-byte prefix: the compressed flag, and then the length.
    private func framed(_ messages: [[UInt8]], _ encoding: GRPCEncoding = .identity) throws -> ByteSlice {
        var buffer = ByteBuffer()
        for message in messages { try GRPCFramer.write(into: &buffer, encoding: encoding) { $0.append(message) } }
        return buffer.slice()
    }

    @Test("messages are reassembled wherever the stream is split", arguments: [GRPCEncoding.identity, .gzip])
    func reassemblesSplitMessages(encoding: GRPCEncoding) throws {
        let messages: [[UInt8]] = [[1, 2, 3], [], Array(repeating: 9, count: 40), [7]]
        let stream = try framed(messages, encoding)
        for firstCut in 0...stream.count {
            for secondCut in stride(from: firstCut, through: stream.count, by: 7) {
                var deframer = GRPCDeframer(limit: 100, encoding: encoding)
                var received: [[UInt8]] = []
                for part in [stream[0..<firstCut], stream[firstCut..<secondCut], stream[secondCut..<stream.count]] {
                    try deframer.take(part.view) {
                        received.append($0.array)
                        return true
                    }
                }
                #expect(received == messages)
                let isMidMessage = deframer.isMidMessage
                #expect(!isMidMessage)
            }
        }
    }

    @Test("a message that is too large is rejected as soon as its length arrives")
    func rejectsOversizedMessageEarly() throws {
        let stream = try framed([Array(repeating: 1, count: 11)])

        // Try the prefix alone, and then the whole message.
        for end in [5, 16] {
            var deframer = GRPCDeframer(limit: 10, encoding: .identity)
            let error = #expect(throws: GRPCStatus.self) {
                try deframer.take(stream.prefix(end).view) { _ in true }
            }
            #expect(error == GRPCStatus(.resourceExhausted, "grpc: received message larger than max (11 vs. 10)"))
        }
    }

    @Test("a message of 4 GiB or more is rejected because its length doesn't fit the prefix")
    func rejectsLengthOverflow() throws {
        #expect(try GRPCFramer.prefixLength(Int(UInt32.max)) == .max)
        let error = #expect(throws: GRPCStatus.self) { _ = try GRPCFramer.prefixLength(1 << 32) }
        #expect(error == GRPCStatus(.resourceExhausted, "grpc: message too large (4294967296 bytes)"))
    }

    @Test("a small gzip message that decompresses to a huge one is rejected at the limit")
    func rejectsDecompressionBomb() throws {
        let stream = try framed([Array(repeating: 0, count: 100_000)], .gzip)
        #expect(stream.count < 200)
        var deframer = GRPCDeframer(limit: 5000, encoding: .gzip)
        let error = #expect(throws: GRPCStatus.self) { try deframer.take(stream.view) { _ in true } }
        #expect(error?.code == .resourceExhausted)
        #expect(error!.message.hasPrefix("grpc: received message after decompression larger than max"))
    }

    @Test(
        "malformed prefixes are rejected",
        arguments: [
            ([2, 0, 0, 0, 0], "grpc: received unexpected payload format 2"),
            ([1, 0, 0, 0, 0], "grpc: compressed flag set with identity or empty encoding"),
        ] as [([UInt8], String)])
    func rejectsMalformedPrefix(bytes: [UInt8], message: String) {
        let slice = ByteSlice(bytes)
        var deframer = GRPCDeframer(limit: 10, encoding: .identity)
        let single = deframer.single(in: slice.view)
        #expect(single == nil)
        let error = #expect(throws: GRPCStatus.self) { try deframer.take(slice.view) { _ in true } }
        #expect(error == GRPCStatus(.internal, message))
    }

    @Test("a compressed message that isn't valid gzip is rejected")
    func rejectsInvalidGzip() {
        let slice = ByteSlice([1, 0, 0, 0, 3, 1, 2, 3])
        var deframer = GRPCDeframer(limit: 10, encoding: .gzip)
        let error = #expect(throws: GRPCStatus.self) { try deframer.take(slice.view) { _ in true } }
        #expect(error?.code == .internal)
    }
}
