// CompressionTests.swift: a small gzip request must not be able to stall the event loop.

internal import Bytes
internal import EventLoop
internal import GRPC
internal import RawClient
internal import Testing

@Suite struct CompressionTests {
    /// Opens a stream, and sends it `frames` DATA frames, each with `messages` messages of 100,000 zeros.
    private func send(frames: Int, messages: Int, to test: TestServer) throws -> RawClient {
        var body = ByteBuffer()
        for _ in 0..<messages { try GRPCFramer.write(into: &body, encoding: .gzip) { $0.append(zeros: 100_000) } }
        let fields = [
            ":path", "/t.T/Stream", ":authority", "x", "content-type", "application/grpc", "grpc-encoding", "gzip",
        ]
        // In HPACK, 0x83 and 0x86 mean POST and http, and 0 begins a name and a value with their lengths.
        var head: [UInt8] = [0x83, 0x86]
        for (index, text) in fields.enumerated() {
            head += (index % 2 == 0 ? [0] : []) + [UInt8(text.count)] + text.utf8
        }
        let client = RawClient(to: test.address, on: test.loop)

        // Frame type 0 is DATA, and type 1 with flag 4 is HEADERS with END_HEADERS. Both use stream 1.
        let data = (0..<frames).flatMap { _ in Frame.frame(0, 0, 1, body.view.array) }
        client.send(Frame.preface + Frame.settings + Frame.frame(1, 4, 1, head) + data)
        return client
    }

    @Test("messages that decompress to a lot of data are spread over several event loop turns")
    func spreadsDecompressionOverTurns() throws {
        let test = try TestServer()
        var receivedSoFar = 0
        var maxPerTurn = 0
        test.loop.reportTurns(every: 0) { _ in
            maxPerTurn = max(maxPerTurn, test.recorder.messages.count - receivedSoFar)
            receivedSoFar = test.recorder.messages.count
        }
        let client = try send(frames: 100, messages: 1, to: test)
        #expect(test.loop.run { receivedSoFar == 100 })
        // The compressed messages are tiny, but a turn only handles about half a megabyte of decompressed data.
        #expect(maxPerTurn <= 6)
        test.loop.reportTurns(every: .max) { _ in }
        client.close()
    }

    @Test("a frame that decompresses to far more than the message size limit ends the call")
    func limitsDecompressedBytesPerFrame() throws {
        let test = try TestServer { $0.maxReceiveBytes = 150_000 }
        let client = try send(frames: 1, messages: 20, to: test)
        #expect(test.loop.run { test.recorder.ended != nil })
        #expect(test.recorder.ended?.code == .resourceExhausted && test.recorder.messages.count == 2)
        client.close()
    }

    @Test("a large response is sent uncompressed", arguments: [(1_000, 1), (200_000, 0)])
    func skipsCompressingLargeResponse(bytes: Int, compressedFlag: Int) throws {
        var body = ByteBuffer()
        try GRPCFramer.write(into: &body, encoding: .gzip) { $0.append(zeros: bytes) }
        // A message has a five-byte prefix: the compressed flag, and then the length.
        #expect(Int(body.view[0]) == compressedFlag && (body.count == bytes + 5) == (compressedFlag == 0))
    }
}
