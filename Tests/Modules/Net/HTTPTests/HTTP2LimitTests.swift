// HTTP2LimitTests.swift: the server withstands floods, stalls and protocol violations, sent as hand-built frames.
//
// Each flood must end in a GOAWAY with the right error code, and be counted and logged. A healthy client on another
// connection must not be affected.
//
// Frame.swift explains the flags and the HPACK bytes in the hand-written frames.

internal import Bytes
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import RawClient
internal import Testing

/// Frame types (RFC 9113, section 6).
enum FrameType {
    static let data: UInt8 = 0
    static let headers: UInt8 = 1
    static let priority: UInt8 = 2
    static let resetStream: UInt8 = 3
    static let settings: UInt8 = 4
    static let pushPromise: UInt8 = 5
    static let ping: UInt8 = 6
    static let goAway: UInt8 = 7
    static let windowUpdate: UInt8 = 8
    static let continuation: UInt8 = 9
}

/// Error codes (RFC 9113, section 7).
private enum GoAwayCode {
    static let noError = 0
    static let protocolError = 1
    static let flowControlError = 3
    static let settingsTimeout = 4
    static let frameSizeError = 6
    static let compressionError = 9
    static let enhanceYourCalm = 11
}

/// A frame sent by the server.
struct ReceivedFrame: CustomStringConvertible {
    let type: UInt8
    let flags: UInt8
    let stream: Int
    let payload: [UInt8]
    var description: String { "(\(type) \(flags) \(stream) \(payload.count) bytes)" }

    /// Returns the complete frames in `bytes`. Each has a nine-byte header: three bytes of payload length, the type,
    /// the flags, and four bytes of stream ID.
    static func parse(_ bytes: [UInt8]) -> [ReceivedFrame] {
        var frames: [ReceivedFrame] = []
        var offset = 0
        while bytes.count - offset >= 9 {
            let length = Int(bytes[offset]) << 16 | Int(bytes[offset + 1]) << 8 | Int(bytes[offset + 2])
            guard bytes.count - offset >= 9 + length else { break }
            let stream = bytes[(offset + 5)..<(offset + 9)].reduce(0) { $0 << 8 | Int($1) }
            frames.append(
                ReceivedFrame(
                    type: bytes[offset + 3], flags: bytes[offset + 4], stream: stream,
                    payload: Array(bytes[(offset + 9)..<(offset + 9 + length)])))
            offset += 9 + length
        }
        return frames
    }

    /// The error code and the debug data of a GOAWAY.
    var goAway: (code: Int, debug: String)? {
        guard type == FrameType.goAway, payload.count >= 8 else { return nil }
        return (payload[4..<8].reduce(0) { $0 << 8 | Int($1) }, String(decoding: payload[8...], as: UTF8.self))
    }
}

@Suite struct HTTP2LimitTests {
    /// The frames that an attacker sends repeatedly after the preface.
    struct Attack: CustomTestStringConvertible, Sendable {
        let name: String
        let limit: HTTPLimit
        /// The debug data that we expect in the GOAWAY.
        let debug: String
        /// Builds one repetition of the attack, given an unused stream ID.
        let round: @Sendable (UInt32) -> [UInt8]
        var testDescription: String { name }
    }

    static let attacks: [Attack] = [
        Attack(name: "rapid reset", limit: .resetFlood, debug: "too_many_resets") {
            Frame.request($0, path: "/held") + Frame.reset($0)
        },
        Attack(name: "pings", limit: .pingFlood, debug: "too_many_pings") { _ in Frame.ping },
        Attack(name: "settings", limit: .settingsFlood, debug: "too_many_settings") { _ in Frame.settings },
        Attack(name: "empty DATA", limit: .uselessFrames, debug: "too_many_empty_frames") { stream in
            stream == 1 ? Frame.request(1, path: "/held", flags: 4) : Frame.frame(FrameType.data, 0, 1)
        },
        Attack(name: "PRIORITY", limit: .uselessFrames, debug: "too_many_empty_frames") {
            Frame.frame(FrameType.priority, 0, $0, [0, 0, 0, 0, 1])
        },
        Attack(name: "unknown frames", limit: .uselessFrames, debug: "too_many_empty_frames") { _ in
            Frame.frame(0x77, 0, 0, [1, 2, 3])
        },
        Attack(name: "WINDOW_UPDATE", limit: .windowUpdateFlood, debug: "too_many_window_updates") { _ in
            Frame.frame(FrameType.windowUpdate, 0, 0, [0, 0, 0, 1])
        },
    ]

    @Test("floods end with ENHANCE_YOUR_CALM and are reported; other clients are not affected", arguments: attacks)
    func floodClosesOnlyAttacker(attack: Attack) throws {
        let test = try TestServer {
            $0.pings = nil
            // A debug build on a busy machine can't send frames faster than the default rate.
            $0.windowUpdates = TokenBucket(burst: $0.windowUpdates.burst, perSecond: 100)
        }
        let healthy = RawClient(to: test.address, on: test.loop)
        let attacker = RawClient(to: test.address, on: test.loop)
        attacker.send(Frame.preface + Frame.settings)
        var stream: UInt32 = 1
        var healthyRequests = 0

        // Every 5 ms, the attacker sends a burst and the healthy client sends one request.
        let attackTimer = Timer(on: test.loop) {
            var burst: [UInt8] = []
            for _ in 0..<1500 {
                burst += attack.round(stream)
                stream += 2
            }
            attacker.send(burst)
            healthy.send("GET /now HTTP/1.1\r\nHost: x\r\n\r\n")
            healthyRequests += 1
        }
        attackTimer.start(after: 0, repeating: 5_000_000)
        #expect(test.loop.run { attacker.hasEnded })
        attackTimer.stop()
        let goAway = ReceivedFrame.parse(attacker.received).compactMap(\.goAway).last
        #expect(
            goAway?.code == GoAwayCode.enhanceYourCalm && goAway?.debug == attack.debug, "\(String(describing: goAway))"
        )
        #expect(test.server.counters[attack.limit] == 1)
        #expect(test.events.count { $0.limit == attack.limit } == 1)
        #expect(
            test.loop.run {
                healthy.text.components("HTTP/1.1 ").count == healthyRequests && healthy.text.hasSuffix("now\n")
            })
        // Only the healthy connection remains, and the service saw at most one burst of the attacker's streams.
        #expect(test.loop.run { test.server.counters.open == 1 })
        #expect(test.service.ended.count <= 1500)
    }

    @Test("gRPC's ping policy: the third strike closes the connection, and a response resets the strikes")
    func enforcesPingPolicy() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings + Frame.request(1, path: "/endless"))
        #expect(test.loop.run { test.service.open.count == 1 })
        client.send(Frame.ping + Frame.ping + Frame.ping)
        #expect(test.loop.run { ReceivedFrame.parse(client.received).count { $0.type == FrameType.ping } == 3 })
        // The first PING was free and the other two were strikes. Getting a response resets the count.
        client.send(Frame.request(3))
        #expect(
            test.loop.run {
                ReceivedFrame.parse(client.received).contains { $0.stream == 3 && $0.type == FrameType.data }
            })
        client.send(Frame.ping + Frame.ping + Frame.ping)
        #expect(test.loop.run { ReceivedFrame.parse(client.received).count { $0.type == FrameType.ping } == 6 })
        #expect(!client.hasEnded)
        client.send(Frame.ping)
        #expect(test.loop.run { client.hasEnded })
        let goAway = ReceivedFrame.parse(client.received).compactMap(\.goAway).last
        #expect(goAway?.code == GoAwayCode.enhanceYourCalm && goAway?.debug == "too_many_pings")
        #expect(test.server.counters[.tooManyPings] == 1)
    }

    @Test("a client may reset any number of streams on which it has received something")
    func allowsResetsAfterResponses() throws {
        let test = try TestServer { $0.resets = TokenBucket(burst: 5, perSecond: 0) }
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings)
        for round in 1...20 {
            let stream = 2 * round - 1
            client.send(Frame.request(UInt32(stream), path: "/endless"))
            try #require(test.loop.run { test.service.open.count == round })
            test.service.open[round - 1].send { $0.append(literal: "created") }
            let isServed = test.loop.run {
                ReceivedFrame.parse(client.received).contains { $0.stream == stream && $0.type == FrameType.data }
            }
            try #require(isServed)
            client.send(Frame.reset(UInt32(stream)))
        }
        #expect(test.loop.run { test.service.ended.count == 20 })
        #expect(test.server.counters[.resetFlood] == 0)
        #expect(!client.hasEnded)
    }

    @Test("a PING after each response is allowed, however many there are")
    func allowsPingsAfterResponses() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings)
        let rounds = 3 * Int(HTTPLimits().pingFrames.burst) / 2
        for round in 1...rounds {
            client.send(Frame.request(UInt32(2 * round - 1)))
            let isServed = test.loop.run {
                ReceivedFrame.parse(client.received).contains {
                    $0.stream == 2 * round - 1 && $0.type == FrameType.data
                }
            }
            try #require(isServed, "the response \(round) did not arrive")
            client.send(Frame.ping)
        }
        #expect(test.loop.run { ReceivedFrame.parse(client.received).count { $0.type == FrameType.ping } == rounds })
        #expect(test.server.counters[.pingFlood] == 0)
    }

    @Test("grpc-go's bandwidth probe is acknowledged after half a window of data, and other PINGs at once")
    func delaysBandwidthProbeAck() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)

        // grpc-go uses this payload for the PINGs that estimate the bandwidth-delay product.
        let bandwidthProbe: [UInt8] = [2, 4, 16, 16, 9, 14, 7, 7]
        func pingAcks() -> [[UInt8]] {
            ReceivedFrame.parse(client.received).filter { $0.type == FrameType.ping }.map(\.payload)
        }
        client.send(
            Frame.preface + Frame.settings + Frame.frame(FrameType.ping, 0, 0, bandwidthProbe) + Frame.ping
                + Frame.request(1))
        #expect(
            test.loop.run {
                ReceivedFrame.parse(client.received).contains { $0.stream == 1 && $0.type == FrameType.data }
            })
        #expect(pingAcks() == [[1, 2, 3, 4, 5, 6, 7, 8]])
        client.send(Frame.request(3, path: "/endless"))
        #expect(test.loop.run { test.service.open.count == 1 })

        // This is more than half of the default window of 65,535 bytes.
        test.service.open[0].send { $0.append(zeros: 40_000) }
        #expect(test.loop.run(forAtMost: 1) { pingAcks().last == bandwidthProbe })
    }

    @Test("on an idle connection, grpc-go's bandwidth probe is still acknowledged eventually")
    func acksBandwidthProbeWhenIdle() throws {
        let test = try TestServer { $0.writeTime = 200_000_000 }
        let client = RawClient(to: test.address, on: test.loop)

        // This is grpc-go's bandwidth probe again.
        client.send(Frame.preface + Frame.settings + Frame.frame(FrameType.ping, 0, 0, [2, 4, 16, 16, 9, 14, 7, 7]))
        #expect(
            test.loop.run {
                ReceivedFrame.parse(client.received).contains { $0.type == FrameType.ping && $0.flags == 1 }
            })
    }

    @Test("a header block that never ends closes the connection")
    func endlessHeaderBlockClosesConnection() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings + Frame.frame(FrameType.headers, 0, 1, [0x82, 0x86, 0x84]))
        for _ in 0..<50 { client.send(Frame.frame(FrameType.continuation, 0, 1, [0x82])) }
        #expect(test.loop.run { client.hasEnded })
        #expect(ReceivedFrame.parse(client.received).contains { ($0.goAway?.code ?? 0) != 0 })
        #expect(test.server.counters[.malformed] == 1)
    }

    @Test("a header block that decompresses past the size limit is rejected, and the connection stays usable")
    func rejectsHeaderBomb() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)
        // A literal of 3000 bytes is added to the HPACK table. Forty references to it, one byte each, decompress to 120
        // KB.
        let entry: [UInt8] = [0x40, 1, 0x61, 0x7F, 0xB9, 0x16] + [UInt8](repeating: 0x62, count: 3000)
        let block: [UInt8] = [0x82, 0x86, 0x84, 0x01, 1, 0x78] + entry + [UInt8](repeating: 0xBE, count: 40)
        client.send(Frame.preface + Frame.settings + Frame.frame(FrameType.headers, 5, 1, block) + Frame.request(3))
        #expect(
            test.loop.run {
                ReceivedFrame.parse(client.received).contains { $0.stream == 3 && $0.type == FrameType.data }
            })
        #expect(test.server.counters[.headerList] == 1)
        #expect(!client.hasEnded)
    }

    @Test("an incomplete header block or connection preface times out")
    func incompleteHeadersAndPrefaceTimeOut() throws {
        let test = try TestServer { $0.headTime = 150_000_000 }
        let block = RawClient(to: test.address, on: test.loop)
        block.send(Frame.preface + Frame.settings + Frame.frame(FrameType.headers, 0, 1, [0x82]))
        let preface = RawClient(to: test.address, on: test.loop)
        preface.send(Array(Frame.preface.prefix(10)))
        let silent = RawClient(to: test.address, on: test.loop)
        let noSettings = RawClient(to: test.address, on: test.loop)
        noSettings.send(Frame.preface)
        #expect(test.loop.run { block.hasEnded && preface.hasEnded && silent.hasEnded && noSettings.hasEnded })
        #expect(ReceivedFrame.parse(block.received).compactMap(\.goAway).last?.code == GoAwayCode.enhanceYourCalm)
        #expect(ReceivedFrame.parse(noSettings.received).compactMap(\.goAway).last?.code == GoAwayCode.settingsTimeout)
        #expect(test.server.counters[.headTime] == 4)
    }

    @Test("a preface that arrives byte by byte is accepted")
    func acceptsPrefaceByteByByte() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)
        var rest = (Frame.preface + Frame.settings + Frame.request(1))[...]
        let timer = Timer(on: test.loop) { if let byte = rest.popFirst() { client.send([byte]) } }
        timer.start(after: 0, repeating: 1_000_000)
        #expect(
            test.loop.run {
                ReceivedFrame.parse(client.received).contains { $0.stream == 1 && $0.type == FrameType.data }
            })
        #expect(test.server.counters.requests == 1)
    }

    @Test("idle connections are closed with NO_ERROR")
    func closesIdleConnection() throws {
        let test = try TestServer { $0.idleTime = 100_000_000 }
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings + Frame.request(1))
        #expect(test.loop.run { client.hasEnded })
        #expect(ReceivedFrame.parse(client.received).compactMap(\.goAway).last?.code == GoAwayCode.noError)
        #expect(test.server.counters[.idleTime] == 1)
    }

    @Test("a client that disappeared is detected with a PING")
    func pingDetectsDeadClient() throws {
        let test = try TestServer {
            $0.pings?.serverInterval = 50_000_000
            $0.pings?.serverTimeout = 50_000_000
        }
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings + Frame.request(1, path: "/endless"))
        #expect(test.loop.run { client.isClosed || client.hasEnded })
        #expect(ReceivedFrame.parse(client.received).contains { $0.type == FrameType.ping && $0.flags == 0 })
        #expect(test.server.counters[.pingTimeout] == 1)
        #expect(test.service.ended == [.cancel])
    }

    @Test("a client that doesn't read its responses has new requests rejected, and is then disconnected")
    func unreadResponsesCloseConnection() throws {
        let test = try TestServer(memory: 16_000_000) { $0.writeTime = 300_000_000 }
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings)
        for stream in stride(from: UInt32(1), to: 200, by: 2) { client.send(Frame.request(stream, path: "/endless")) }
        #expect(test.loop.run { test.service.open.count == 100 })
        for exchange in test.service.open { exchange.send { $0.append(zeros: 100_000) } }
        client.send(Frame.request(201))
        #expect(
            test.loop.run {
                ReceivedFrame.parse(client.received).contains { $0.type == FrameType.headers && $0.stream == 201 }
            })
        #expect(test.server.clientMemory.counts == [.refused: 1])
        #expect(test.loop.run { client.hasEnded })
        #expect(test.server.counters[.writeTime] == 1)
        #expect(test.loop.run { test.service.ended.count == 100 })
    }

    @Test("excess streams are refused, and become a protocol error once the client has acknowledged the limit")
    func enforcesStreamLimit() throws {
        let test = try TestServer { $0.concurrentStreams = 5 }
        let early = RawClient(to: test.address, on: test.loop)
        var burst = Frame.preface + Frame.settings
        for stream in stride(from: UInt32(1), to: 17, by: 2) { burst += Frame.request(stream, path: "/endless") }

        // Three of the eight streams are over the limit, and are reset with REFUSED_STREAM (7).
        early.send(burst)
        #expect(test.loop.run { ReceivedFrame.parse(early.received).count { $0.type == FrameType.resetStream } == 3 })
        #expect(
            ReceivedFrame.parse(early.received).filter { $0.type == FrameType.resetStream }.allSatisfy {
                $0.payload == [0, 0, 0, 7]
            })
        #expect(test.service.open.count == 5)
        early.send(Frame.settingsAck + Frame.request(17))
        #expect(test.loop.run { early.hasEnded })
        #expect(ReceivedFrame.parse(early.received).compactMap(\.goAway).last?.code == GoAwayCode.protocolError)
    }

    /// A client with 20,000 open streams.
    private func clientWithManyStreams(_ test: TestServer) -> RawClient {
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings + (0..<20_000).flatMap { Frame.request(2 * $0 + 1, path: "/held") })
        #expect(test.loop.run { test.server.counters.requests == 20_000 })
        return client
    }

    @Test("a closed connection's streams are cleaned up over several event loop turns")
    func closesStreamsInBatches() throws {
        let test = try TestServer()
        let client = clientWithManyStreams(test)
        var ended = 0
        var maxPerTurn = 0
        test.loop.reportTurns(every: 0) { _ in
            maxPerTurn = max(maxPerTurn, test.service.ended.count - ended)
            ended = test.service.ended.count
        }
        client.close()
        #expect(test.loop.run { ended == 20_000 && test.server.counters.open == 0 })
        #expect(maxPerTurn < 3_000)
        test.loop.reportTurns(every: .max) { _ in }
    }

    @Test("a read with thousands of tiny requests is processed in several turns")
    func spreadsTinyRequestsOverTurns() throws {
        let test = try TestServer()
        var requestsSoFar: UInt64 = 0
        var maxPerTurn: UInt64 = 0
        test.loop.reportTurns(every: 0) { _ in
            maxPerTurn = max(maxPerTurn, test.server.counters.requests - requestsSoFar)
            requestsSoFar = test.server.counters.requests
        }
        // The first request adds its path and authority to the HPACK table, and the others refer to those entries.
        let first = Frame.frame(
            FrameType.headers, 5, 1, [0x82, 0x86, 0x44, 5] + Array("/held".utf8) + [0x41, 1, 0x78])
        let others = (1..<15_000).flatMap { Frame.frame(FrameType.headers, 5, 2 * $0 + 1, [0x82, 0x86, 0xBF, 0xBE]) }
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings + first + others)
        #expect(test.loop.run { requestsSoFar == 15_000 })
        #expect(maxPerTurn < 2_500)
        test.loop.reportTurns(every: .max) { _ in }
        client.close()
    }

    @Test("with many open streams, a burst of SETTINGS frames counts as a flood, but spaced ones don't")
    func settingsBurstWithManyStreamsIsFlood() throws {
        let test = try TestServer()
        let client = clientWithManyStreams(test)

        // Wait for each acknowledgment. The first one was for the handshake's SETTINGS.
        for count in 2...6 {
            client.send(Frame.settings)
            #expect(
                test.loop.run {
                    ReceivedFrame.parse(client.received).count { $0.type == FrameType.settings && $0.flags == 1 }
                        == count
                })
        }
        client.send((0..<5).flatMap { _ in Frame.settings })
        #expect(test.loop.run { client.hasEnded })
        #expect(test.server.counters[.settingsFlood] == 1)
    }

    @Test("a connection above the limit is closed immediately")
    func enforcesConnectionLimit() throws {
        let test = try TestServer { $0.connections = 2 }
        let clients = (0..<3).map { _ in RawClient(to: test.address, on: test.loop) }
        for client in clients { client.send("GET /now HTTP/1.1\r\nHost: x\r\n\r\n") }
        #expect(test.loop.run { clients.count { $0.hasEnded } == 1 })
        #expect(test.loop.run { clients.count { $0.text.hasSuffix("now\n") } == 2 })
        #expect(test.server.counters[.connections] == 1)
    }

    @Test(
        "frames that violate the protocol close the connection with the error code of the RFC",
        arguments: [
            ("DATA on stream 0", Frame.frame(FrameType.data, 0, 0, [1]), GoAwayCode.protocolError),
            ("HEADERS on an even stream", Frame.request(2), GoAwayCode.protocolError),
            ("a PING of 7 bytes", Frame.frame(FrameType.ping, 0, 0, [1, 2, 3, 4, 5, 6, 7]), GoAwayCode.frameSizeError),
            ("SETTINGS of 5 bytes", Frame.frame(FrameType.settings, 0, 0, [1, 2, 3, 4, 5]), GoAwayCode.frameSizeError),
            (
                "an acknowledgement with bytes", Frame.frame(FrameType.settings, 1, 0, [0, 1, 0, 0, 0, 1]),
                GoAwayCode.frameSizeError
            ),
            (
                "a window of 2^31", Frame.frame(FrameType.settings, 0, 0, [0, 4, 0x80, 0, 0, 0]),
                GoAwayCode.flowControlError
            ),
            (
                "a frame of 16385 bytes", Frame.frame(FrameType.data, 0, 1, [UInt8](repeating: 0, count: 16_385)),
                GoAwayCode.frameSizeError
            ),
            (
                "WINDOW_UPDATE of nothing", Frame.frame(FrameType.windowUpdate, 0, 0, [0, 0, 0, 0]),
                GoAwayCode.protocolError
            ),
            (
                "a window beyond 2^31", Frame.frame(FrameType.windowUpdate, 0, 0, [0x7F, 0xFF, 0xFF, 0xFF]),
                GoAwayCode.flowControlError
            ),
            (
                "PUSH_PROMISE of a client", Frame.frame(FrameType.pushPromise, 4, 1, [0, 0, 0, 2, 0x82]),
                GoAwayCode.protocolError
            ),
            (
                "CONTINUATION without HEADERS", Frame.frame(FrameType.continuation, 4, 1, [0x82]),
                GoAwayCode.protocolError
            ),
            (
                "HPACK that refers to nothing", Frame.frame(FrameType.headers, 5, 1, [0xFF, 0xFF, 0xFF, 0x7F]),
                GoAwayCode.compressionError
            ),
            ("DATA for a stream that never was", Frame.frame(FrameType.data, 1, 5, [1]), GoAwayCode.protocolError),
            (
                "a frame inside a header block", Frame.frame(FrameType.headers, 0, 1, [0x82]) + Frame.ping,
                GoAwayCode.protocolError
            ),
        ] as [(String, [UInt8], Int)])
    func protocolViolationClosesConnection(name: String, bytes: [UInt8], code: Int) throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings + bytes)
        #expect(test.loop.run { client.hasEnded })
        let goAway = ReceivedFrame.parse(client.received).compactMap(\.goAway).last
        #expect(goAway?.code == code, "\(ReceivedFrame.parse(client.received))")
    }

    @Test(
        "malformed requests end only their own stream",
        arguments: [
            ("upper case", [0x82, 0x86, 0x84, 0x01, 1, 0x78, 0x00, 1, 0x58, 1, 0x79]),
            ("connection", [0x82, 0x86, 0x84, 0x01, 1, 0x78, 0x00, 10] + Array("connection".utf8) + [1, 0x78]),
            ("no path", [0x82, 0x86, 0x01, 1, 0x78]),
            ("pseudo-field after a field", [0x82, 0x86, 0x00, 1, 0x61, 1, 0x62, 0x84, 0x01, 1, 0x78]),
            ("two methods", [0x82, 0x82, 0x86, 0x84, 0x01, 1, 0x78]),
        ] as [(String, [UInt8])])
    func malformedRequestResetsItsStream(name: String, block: [UInt8]) throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)

        // Stream 1 must be reset with PROTOCOL_ERROR (1), while stream 3 is served.
        client.send(Frame.preface + Frame.settings + Frame.frame(FrameType.headers, 5, 1, block) + Frame.request(3))
        #expect(
            test.loop.run {
                ReceivedFrame.parse(client.received).contains { $0.stream == 3 && $0.type == FrameType.data }
            })
        #expect(
            ReceivedFrame.parse(client.received).contains {
                $0.stream == 1 && $0.type == FrameType.resetStream && $0.payload == [0, 0, 0, 1]
            })
    }

    @Test("shutdown sends two GOAWAY frames and completes open requests")
    func shutsDownGracefully() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings + Frame.request(1, path: "/endless"))
        #expect(test.loop.run { test.service.open.count == 1 })
        var ended = false
        test.server.shutdown(within: 5_000_000_000) { ended = true }
        #expect(test.loop.run { ReceivedFrame.parse(client.received).contains { $0.type == FrameType.ping } })
        // A request that the client sent before it received the first GOAWAY is still served.
        client.send(Frame.request(3))
        #expect(
            test.loop.run {
                ReceivedFrame.parse(client.received).contains { $0.stream == 3 && $0.type == FrameType.data }
            })
        let ping = ReceivedFrame.parse(client.received).first { $0.type == FrameType.ping }!
        client.send(Frame.frame(FrameType.ping, 1, 0, ping.payload))
        #expect(test.loop.run { ReceivedFrame.parse(client.received).count { $0.type == FrameType.goAway } == 2 })
        #expect(!ended)
        test.service.open[0].finish()
        #expect(test.loop.run { ended && client.hasEnded })

        // The first GOAWAY allows every stream ID, and the second names the last stream that was served.
        let lastStreamIDs = ReceivedFrame.parse(client.received).filter { $0.type == FrameType.goAway }.map {
            Array($0.payload[0..<4])
        }
        #expect(lastStreamIDs == [[0x7F, 0xFF, 0xFF, 0xFF], [0, 0, 0, 3]])
    }

    @Test("an unresponsive idle client doesn't hold up a shutdown until its deadline")
    func silentClientDoesNotStallShutdown() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)
        client.send(Frame.preface + Frame.settings)
        #expect(test.loop.run { !client.received.isEmpty })
        var ended = false
        test.server.shutdown(within: 30_000_000_000) { ended = true }
        #expect(test.loop.run(forAtMost: 15) { ended })
    }

    @Test("random bytes on 200 connections don't crash the server")
    func survivesRandomBytes() throws {
        let test = try TestServer()
        var random = SystemRandomNumberGenerator()
        for round in 0..<200 {
            let client = RawClient(to: test.address, on: test.loop)
            let prefix =
                round % 3 == 0 ? Frame.preface + Frame.settings : round % 3 == 1 ? Array("GET / HTTP/1.1\r\n".utf8) : []
            client.send(prefix + (0..<500).map { _ in UInt8.random(in: 0...255, using: &random) })
            _ = test.loop.run(forAtMost: 0.01) { client.hasEnded }
            client.close()
        }
        #expect(test.talk("GET /now HTTP/1.1\r\nHost: x\r\n\r\n", until: "now\n").hasSuffix("now\n"))
    }
}
