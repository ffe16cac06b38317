// HTTP2SessionTests.swift: a client session and a server session, connected in memory.

internal import Bytes
internal import HTTP2Session
internal import Testing

/// One side of a connection. Records its events and responds as the test requires.
final class SessionPeer: HTTP2SessionDelegate, HTTP2StreamHandler {
    var session: HTTP2Session!
    /// One line per event, in order.
    var log: [String] = []
    var streams: [HTTP2Stream] = []
    var heads: [HeaderList] = []
    /// The body bytes received on all streams.
    var body: [UInt8] = []
    var drainCount = 0
    /// Whether new streams hold their flow-control window, like a handler that has stopped reading.
    var holdsNewWindows = false
    /// Whether this object keeps references to closed streams. The session cannot reuse those.
    var keepsStreams = true
    var whenOpened: ((HTTP2Stream) -> Void)?

    init(_ options: HTTP2Session.Options, memory: SessionMemory? = nil) {
        session = HTTP2Session(options, memory: memory, delegate: self)
    }

    func session(_ session: HTTP2Session, opened stream: HTTP2Stream, head: HeaderList) {
        stream.handler = self
        if holdsNewWindows { stream.holdsWindow = true }
        if keepsStreams { streams.append(stream) }
        heads.append(head)
        log.append("open \(stream.id)")
        whenOpened?(stream)
    }
    func sessionHasOutput(_ session: HTTP2Session) {}
    func session(_ session: HTTP2Session, beganFrame frame: HTTP2FrameHead) {}
    func session(_ session: HTTP2Session, exceededHeaderLimit stream: HTTP2Stream) { log.append("too large") }
    func session(_ session: HTTP2Session, receivedPing payload: UInt64, isReply: Bool) {
        log.append("\(isReply ? "pong" : "ping") \(payload)")
        if !isReply { session.ping(payload, isReply: true) }
    }
    func sessionReceivedSettings(_ session: HTTP2Session) { log.append("settings") }
    func session(_ session: HTTP2Session, receivedGoAway code: HTTP2ErrorCode, lastStream: Int32, debug: ByteView) {
        log.append("goaway \(code) \(lastStream) \(debug.lossyText)")
    }
    func stream(_ stream: HTTP2Stream, receivedHead headers: HeaderList, isEnd: Bool) {
        heads.append(headers)
        log.append("head \(headers.text(":status") ?? "?")")
    }
    func stream(_ stream: HTTP2Stream, receivedBody bytes: ByteView) { body += bytes.array }
    func stream(_ stream: HTTP2Stream, receivedEnd trailers: HeaderList?) {
        log.append("end" + (trailers?.pairs.map { " \($0.name)=\($0.value)" }.joined() ?? ""))
    }
    func streamDrained(_ stream: HTTP2Stream) { drainCount += 1 }
    func stream(_ stream: HTTP2Stream, closed code: HTTP2ErrorCode) { log.append("closed \(code)") }
}

@Suite struct HTTP2SessionTests {
    static var get: HeaderList {
        HeaderList([
            (":method", "GET"), (":scheme", "http"), (":authority", "test"), (":path", "/x"), ("k", "v"),
        ])
    }
    static var ok: HeaderList { HeaderList([(":status", "200")]) }

    /// Returns a client and a server that have exchanged SETTINGS. The closures adjust each side's options.
    func pair(
        client: (inout HTTP2Session.Options) -> Void = { _ in }, server: (inout HTTP2Session.Options) -> Void = { _ in }
    ) -> (SessionPeer, SessionPeer) {
        var clientOptions = HTTP2Session.Options()
        clientOptions.isClient = true
        client(&clientOptions)
        var serverOptions = HTTP2Session.Options()
        server(&serverOptions)
        let ends = (SessionPeer(clientOptions), SessionPeer(serverOptions))
        exchange(ends.0, ends.1)
        ends.0.log = []
        ends.1.log = []
        return ends
    }

    /// Transfers bytes in both directions until neither side has more to send.
    func exchange(_ one: SessionPeer, _ other: SessionPeer) {
        var didTransfer = true
        while didTransfer {
            didTransfer = false
            for (from, to) in [(one, other), (other, one)] {
                var wire = ByteBuffer()
                _ = from.session.produce(into: &wire, limit: 1 << 20)
                if !wire.isEmpty {
                    didTransfer = true
                    do { try to.session.receive(wire.view) } catch { to.log.append("\(error)") }
                }
            }
        }
    }

    @Test("a request, a streamed response and its trailers are delivered in order")
    func requestResponseAndTrailers() throws {
        let (client, server) = pair()
        server.whenOpened = { stream in
            server.session.respond(on: stream, Self.ok, isEnd: false)
            stream.send { $0.append(literal: "hello ") }
        }
        let stream = try client.session.request(Self.get, hasBody: false, handler: client)
        exchange(client, server)
        #expect(server.heads[0].text(":path") == "/x" && server.heads[0].text("k") == "v")
        #expect(server.log == ["open 1", "end"])
        #expect(server.drainCount == 1)
        server.streams[0].send { $0.append(literal: "world") }
        server.streams[0].finish(trailers: HeaderList([("grpc-status", "0")]))
        exchange(client, server)
        #expect(client.body == Array("hello world".utf8))
        #expect(client.log == ["head 200", "end grpc-status=0", "closed NO_ERROR"])
        #expect(server.log.last == "closed NO_ERROR")
        #expect(stream.isClosed && server.streams[0].isClosed && server.session.openStreams == 0)
        #expect(server.session.outgoingBytes == 0)

        // Using a closed stream must be harmless.
        server.streams[0].send { $0.append(literal: "late") }
        server.streams[0].reset(.cancel)
    }

    @Test("a body larger than the flow-control windows arrives unchanged")
    func largeBody() throws {
        let (client, server) = pair()
        let large = (0..<3_000_000).map { UInt8(truncatingIfNeeded: $0 &* 7) }
        let stream = try client.session.request(Self.get, hasBody: true, handler: client)
        stream.send { $0.append(large) }
        stream.finish()
        exchange(client, server)
        #expect(server.body == large)
        server.session.respond(on: server.streams[0], Self.ok, isEnd: false)
        server.streams[0].send { $0.append(large) }
        server.streams[0].finish()
        exchange(client, server)
        #expect(client.body == large)
        #expect(client.log.last == "closed NO_ERROR")
    }

    /// How a call ends: with trailers that are shared by all calls, with trailers of its own, with a response that
    /// consists only of a head, or while a body waits because the client or the server does not read it.
    enum Ending: CaseIterable { case sharedTrailers, ownTrailers, noBody, unreadResponse, unreadRequest }

    private static let sharedTrailers = ImmortalHeaders { $0.append("grpc-status", literal: "0") }

    /// Makes two calls on one connection. Returns what both ends recorded during the second one, and whether the server
    /// used the same stream object for both.
    private func recordCall(of second: Ending, after first: Ending, reusing: Bool) throws -> (
        log: [String], reused: Bool
    ) {
        let (client, server) = pair(client: { $0.streamWindowBytes = 100 }, server: { $0.streamWindowBytes = 100 })
        server.keepsStreams = !reusing
        var streamObjects: [ObjectIdentifier] = []
        for ending in [first, second] {
            for end in [client, server] {
                end.log = []
                end.body = []
            }
            weak var replying: HTTP2Stream?
            server.whenOpened = { stream in
                streamObjects.append(ObjectIdentifier(stream))
                replying = stream
                if ending == .unreadRequest { stream.holdsWindow = true }
            }

            // Both bodies exceed the 100-byte window, so they stall if the receiver holds it.
            let call = try client.session.request(Self.get, hasBody: true, handler: client)
            call.holdsWindow = ending == .unreadResponse
            call.send { $0.append(zeros: 300) }
            call.finish()
            exchange(client, server)
            replying?.respond(Self.ok, isEnd: ending == .noBody)
            replying?.send { $0.append(zeros: 1000) }
            switch ending {
            case .sharedTrailers: replying?.finish(trailers: Self.sharedTrailers)
            case .ownTrailers: replying?.finish(trailers: HeaderList([("grpc-status", "5")]))
            case .noBody, .unreadResponse, .unreadRequest: replying?.finish()
            }
            exchange(client, server)
            if ending == .unreadResponse { call.reset(.cancel) }
            exchange(client, server)
        }
        #expect(server.session.outgoingBytes == 0 && server.session.openStreams == 0)
        return (
            client.log + server.log + ["\(client.body.count) \(server.body.count)"],
            streamObjects[0] == streamObjects[1]
        )
    }

    @Test("a reused stream object keeps nothing of the previous call", arguments: Ending.allCases, Ending.allCases)
    func reusedStreamIsReset(first: Ending, second: Ending) throws {
        let reused = try recordCall(of: second, after: first, reusing: true)
        let new = try recordCall(of: second, after: first, reusing: false)
        #expect(reused.reused && !new.reused)
        #expect(reused.log == new.log)
    }

    @Test("a handler that holds its window stops the sender of that stream only")
    func backpressureIsPerStream() throws {
        let (client, server) = pair(server: { $0.streamWindowBytes = 100_000 })
        server.holdsNewWindows = true
        let stream = try client.session.request(Self.get, hasBody: true, handler: client)
        stream.send { $0.append(zeros: 300_000) }
        stream.finish()
        exchange(client, server)
        #expect(server.body.count == 100_000)
        #expect(stream.outgoingBytes == 200_000)

        // The first stream is stuck after one window, but a second one can still send everything.
        server.holdsNewWindows = false
        let other = try client.session.request(Self.get, hasBody: true, handler: client)
        other.send { $0.append(zeros: 2_000_000) }
        other.finish()
        exchange(client, server)
        #expect(server.body.count == 2_100_000)

        // Consuming the first stream's data lets exactly one more window through.
        server.streams[0].consume(100_000)
        exchange(client, server)
        #expect(server.body.count == 2_200_000)
    }

    @Test("a response that ends before its request resets the stream")
    func earlyReply() throws {
        let (client, server) = pair()
        server.whenOpened = { server.session.respond(on: $0, Self.ok, isEnd: true) }
        let stream = try client.session.request(Self.get, hasBody: true, handler: client)
        exchange(client, server)
        #expect(client.log == ["head 200", "end", "closed NO_ERROR"])
        #expect(stream.isClosed)
    }

    @Test("a stream that is closed while the head of another response arrives does not affect that response")
    func closedDuringHead() throws {
        let (client, server) = pair()
        let streams = try (0..<2).map { _ in try client.session.request(Self.get, hasBody: true, handler: client) }
        exchange(client, server)
        server.session.respond(on: server.streams[0], Self.ok, isEnd: false)
        exchange(client, server)
        server.session.respond(on: server.streams[1], Self.ok, isEnd: false)
        var reply = ByteBuffer()
        var reset = ByteBuffer()
        _ = server.session.produce(into: &reply, limit: 1 << 20)
        client.log = []
        // Deliver the 9-byte frame header, reset the other stream, then deliver the header fields.
        try client.session.receive(reply.view.prefix(9))
        streams[0].reset(.cancel)
        _ = client.session.produce(into: &reset, limit: 1 << 20)
        try client.session.receive(reply.view.dropFirst(9))
        #expect(client.log == ["closed CANCEL", "head 200"])
    }

    @Test("PING frames are acknowledged, and GOAWAY frames reach the delegate")
    func connectionFrames() throws {
        let (client, server) = pair()
        client.session.ping(42)
        server.session.goAway(.enhanceYourCalm, debug: "too_many_pings")
        exchange(client, server)
        #expect(server.log == ["ping 42"])
        // nghttp2 sends the response to a PING before all other frames.
        #expect(client.log == ["pong 42", "goaway ENHANCE_YOUR_CALM 0 too_many_pings"])
    }

    @Test("a header list above the limit is not delivered, and the connection continues")
    func headerLimit() throws {
        let (client, server) = pair(server: { $0.maxHeaderListBytes = 1000 })
        let oversized = HeaderList([(":method", "GET"), (":scheme", "http"), (":authority", "t"), (":path", "/")])
        for index in 0..<30 { oversized.append("field-\(index)", String(repeating: "x", count: 100)) }
        _ = try client.session.request(oversized, hasBody: false, handler: client)
        exchange(client, server)
        #expect(server.log.contains("too large"))
        #expect(server.heads.isEmpty)
        _ = try client.session.request(Self.get, hasBody: false, handler: client)
        exchange(client, server)
        #expect(server.heads.count == 1)
    }

    @Test("an invalid frame ends the session with an error")
    func invalidFrameEndsSession() {
        let (_, server) = pair()
        let bytes = ByteSlice([0, 0, 5, 1, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5])  // HEADERS on stream 0
        var failure: HTTP2Failure?
        var wire = ByteBuffer()
        do { try server.session.receive(bytes.view) } catch { failure = error }
        _ = server.session.produce(into: &wire, limit: 1000)
        // nghttp2 sends a GOAWAY (type 7) with PROTOCOL_ERROR (1). Byte 3 is the type, and the code ends at byte 16.
        #expect(failure != nil || wire.view.count >= 17 && wire.view[3] == 7 && wire.view[16] == 1)
    }

    @Test("when the connection is lost, the handler of each stream is notified once")
    func connectionLossClosesStreamsOnce() throws {
        let (client, _) = pair()
        for _ in 0..<3 { _ = try client.session.request(Self.get, hasBody: true, handler: client) }
        client.session.closeAllStreams(.cancel)
        client.session.closeAllStreams(.cancel)
        #expect(client.log == ["closed CANCEL", "closed CANCEL", "closed CANCEL"])
    }

    @Test("after closeAllStreams, nghttp2 does not run again, because it has pointers to freed streams")
    func closedSessionDoesNothing() throws {
        let (client, server) = pair()
        // Leave request bodies queued in the client, and responses in flight from the server.
        let streams = try (0..<3).map { _ in try client.session.request(Self.get, hasBody: true, handler: client) }
        exchange(client, server)
        for stream in streams { stream.send { $0.append(zeros: 1000) } }
        for stream in server.streams { server.session.respond(on: stream, Self.ok, isEnd: false) }
        for stream in server.streams { stream.send { $0.append(zeros: 1000) } }
        var late = ByteBuffer()
        _ = server.session.produce(into: &late, limit: 1 << 20)
        client.session.closeAllStreams(.cancel)
        client.log = []
        var wire = ByteBuffer()
        #expect(!client.session.produce(into: &wire, limit: 1 << 20))
        #expect(wire.view.isEmpty)
        try client.session.receive(late.view)
        #expect(client.log.isEmpty && client.body.isEmpty)
        #expect(throws: HTTP2Failure.self) {
            try client.session.request(Self.get, hasBody: false, handler: client)
        }
        #expect(client.session.openStreams == 0 && client.session.outgoingBytes == 0)
    }
}

@Suite struct HeaderListTests {
    @Test("fields keep their order and duplicates, and a lookup finds the first")
    func fieldOrderAndLookup() {
        let list = HeaderList([("a", "1"), ("b", ""), ("a", "2")])
        #expect(list.count == 3)
        #expect(list.text("a") == "1" && list.text("b") == "" && list["c"] == nil)
        #expect(list.pairs.map(\.name) == ["a", "b", "a"])

        // HTTP/2 counts 32 bytes of overhead per field, plus the names (3 bytes) and values (2 bytes).
        #expect(list.listBytes == 3 * 32 + 3 + 2)
        for index in 0..<200 { list.append("name\(index)", String(repeating: "v", count: index)) }
        #expect(list.count == 203 && list.pairs[202].value.count == 199)
        list.removeAll()
        #expect(list.count == 0 && list.pairs.isEmpty)
    }

    @Test("decimal numbers are formatted and parsed", arguments: [0, 7, 10, 99, 100, 1_234_567, Int.max])
    func decimalRoundTrip(number: Int) {
        var buffer = ByteBuffer()
        buffer.append(decimal: number)
        #expect(buffer.view.lossyText == "\(number)")
        #expect(buffer.view.decimal == number)
    }

    @Test(
        "empty, signed, non-numeric or overflowing text doesn't parse as a decimal",
        arguments: ["", "-1", "1a", "+1", " 1", "9223372036854775808", "99999999999999999999"])
    func invalidDecimalsAreRejected(text: String) {
        let slice = ByteSlice(utf8: text)
        #expect(slice.view.decimal == nil)
    }
}
