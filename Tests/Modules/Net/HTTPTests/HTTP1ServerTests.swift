// HTTP1ServerTests.swift: HTTP/1.1 over real sockets, with exact bytes.

internal import Bytes
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import RawClient
internal import ServerProcess
internal import TLS
internal import Testing

/// A service whose paths respond in the different ways that the tests need.
///
///     /now, /nothing   respond at once, with 200 and 204
///     /echo            returns the request body
///     /parts           sends its body in two writes
///     /endless         sends the head and leaves the body to the test
///     /held            leaves the whole response to the test
///     /switch          switches protocols and then echoes all bytes
final class DemoService: HTTPService, HTTPReceiver {
    /// The request body received so far, by exchange.
    var bodies: [ObjectIdentifier: [UInt8]] = [:]
    /// The code that each exchange ended with.
    var ended: [HTTP2ErrorCode] = []
    var drained = 0
    /// How many clients closed their connection before the response.
    var closed = 0
    /// The exchanges that were left for the test to finish.
    var open: [HTTPExchange] = []

    func serve(_ exchange: HTTPExchange) {
        if exchange.path.equals("/now") { return exchange.respond(200, text: "now\n") }
        if exchange.path.equals("/nothing") { return exchange.respond(204) }
        exchange.receiver = self
        if exchange.path.equals("/endless") {
            exchange.start(HeaderList([(":status", "200")]))
            open.append(exchange)
        }
        if exchange.path.equals("/switch") {
            exchange.start(HeaderList([(":status", "101"), ("connection", "x")]))
            open.append(exchange)
        }
        if exchange.path.equals("/held") { open.append(exchange) }
    }
    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {
        if exchange.path.equals("/switch") { return exchange.send(bytes) }
        bodies[ObjectIdentifier(exchange), default: []] += bytes.array
    }
    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {
        // A later exchange may have the same identifier.
        let body = bodies.removeValue(forKey: ObjectIdentifier(exchange)) ?? []
        if exchange.path.equals("/echo") {
            let slice = ByteSlice(body)
            exchange.respond(200, [("x-trailer", trailers?.text("sum") ?? "none")], body: slice.view)
        } else if exchange.path.equals("/parts") {
            exchange.start(HeaderList([(":status", "200")]))
            exchange.send { $0.append(literal: "one") }
            exchange.send { $0.append(literal: "two") }
            exchange.finish()
        }
    }
    func exchangeDrained(_ exchange: HTTPExchange) { drained += 1 }
    func exchangeClientClosed(_ exchange: HTTPExchange) { closed += 1 }
    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) { ended.append(code) }
}

/// A server with its event loop and the events that it reported.
final class TestServer {
    let loop = EventLoop()
    let service = DemoService()
    let server: HTTPServer
    let address: SocketAddress
    var events: [HTTPEvent] = []

    init(
        tls: TLSContext? = nil, acceptsPlain: Bool = false, memory: Int = 1 << 30,
        _ configure: (inout HTTPLimits) -> Void = { _ in }
    ) throws {
        var limits = HTTPLimits()
        configure(&limits)
        server = HTTPServer(on: loop, limits: limits, memory: ClientMemory(limit: memory, on: loop), service: service)
        address = try server.listen(at: FreePorts.takeAddress(), tls: tls, acceptsPlain: acceptsPlain)
        server.report = { [unowned self] in events.append($0) }
    }

    deinit { loop.close() }

    /// Sends text and waits until the response contains `marker` or the connection ends.
    func talk(_ text: String, until marker: String? = nil) -> String {
        let client = RawClient(to: address, on: loop)
        client.send(text)
        _ = loop.run(forAtMost: 3) { client.hasEnded || marker.map { client.text.contains($0) } ?? false }
        client.close()
        return client.text
    }
}

@Suite struct HTTP1ServerTests {
    @Test("a response has a date and a length, and the connection stays open")
    func sendsStandardHeaders() throws {
        let test = try TestServer()
        let reply = test.talk("GET /now HTTP/1.1\r\nHost: x\r\n\r\n", until: "now\n")
        #expect(reply.hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(reply.contains("Content-Length: 4\r\n"))
        #expect(reply.contains("Date: "))
        #expect(!reply.contains("Connection: close"))
    }

    @Test("pipelined requests are answered in order, and HEAD has no body")
    func answersPipelinedRequestsInOrder() throws {
        let test = try TestServer()
        let reply = test.talk(
            "GET /now HTTP/1.1\r\nHost: x\r\n\r\nHEAD /now HTTP/1.1\r\nHost: x\r\n\r\n"
                + "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello"
                + "GET /nothing HTTP/1.1\r\nHost: x\r\n\r\nGET /parts HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
        let parts = reply.components("HTTP/1.1 ")
        #expect(parts.count == 5)
        #expect(parts[0].hasSuffix("\r\n\r\nnow\n"))
        #expect(parts[1].contains("Content-Length: 4") && parts[1].hasSuffix("\r\n\r\n"))
        #expect(parts[2].hasSuffix("\r\n\r\nhello"))
        #expect(parts[3].hasPrefix("204") && parts[3].hasSuffix("\r\n\r\n") && !parts[3].contains("Length"))
        #expect(
            parts[4].contains("Connection: close") && parts[4].hasSuffix("\r\n\r\n6\r\nonetwo\r\n0\r\n\r\n"))
        #expect(test.service.ended == [.noError, .noError])
    }

    @Test("if the response comes before the end of a chunked body, the connection is closed")
    func earlyResponseClosesConnection() throws {
        let test = try TestServer()
        let reply = test.talk("POST /now HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n")
        #expect(reply.contains("Connection: close") && reply.hasSuffix("now\n"))
    }

    @Test("a chunked body with extensions and trailers is parsed when it arrives byte by byte")
    func parsesChunkedBodyByteByByte() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)
        let request =
            "POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5;a=b\r\nhello\r\n6\r\n world\r\n0\r\nSum: 11\r\n\r\n"
        var index = request.utf8.startIndex
        let timer = Timer(on: test.loop) {
            guard index < request.utf8.endIndex else { return }
            client.send([request.utf8[index]])
            index = request.utf8.index(after: index)
        }
        timer.start(after: 0, repeating: 1_000_000)
        #expect(test.loop.run { client.text.contains("hello world") })
        #expect(client.text.contains("X-Trailer: 11"))
    }

    @Test("100 Continue is sent before the body, and only if the body is wanted")
    func handlesExpectContinue() throws {
        let test = try TestServer()
        let head = "POST /echo HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n"
        let client = RawClient(to: test.address, on: test.loop)
        client.send(head)
        #expect(test.loop.run { client.text == "HTTP/1.1 100 Continue\r\n\r\n" })
        client.send("ok")
        #expect(test.loop.run { client.text.hasSuffix("\r\n\r\nok") })
        let rejected = test.talk("POST /now HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n")
        #expect(rejected.hasPrefix("HTTP/1.1 200 OK"))
        #expect(test.talk("GET / HTTP/1.1\r\nHost: x\r\nExpect: more\r\n\r\n").hasPrefix("HTTP/1.1 417"))
    }

    @Test("a body that the server does not read is not parsed as the next request")
    func unreadBodyCannotSmuggleRequest() throws {
        let test = try TestServer()
        let smuggled = "GET /now HTTP/1.1\r\nHost: x\r\n\r\n"
        let client = RawClient(to: test.address, on: test.loop)
        client.send(
            "POST /now HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: \(smuggled.utf8.count)\r\n\r\n"
                + smuggled)
        #expect(test.loop.run { client.hasEnded })
        #expect(client.text.components("HTTP/1.1 200").count == 1)
        #expect(test.server.counters.requests == 1)
    }

    @Test("the server stops reading when many pipelined requests wait")
    func limitsPipelinedRequests() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)
        client.send("GET /held HTTP/1.1\r\nHost: x\r\n\r\n")
        #expect(test.loop.run { test.service.open.count == 1 })
        let pipelined = String(repeating: "GET /now HTTP/1.1\r\nHost: x\r\n\r\n", count: 100_000)
        client.send(pipelined)

        // Run for 100 polls of a millisecond. The server must leave most of the 3 MB unread.
        var polls = 0
        #expect(
            test.loop.run {
                polls += 1
                return polls > 100
            })
        #expect(test.server.counters.receivedBytes < 1_000_000)
        test.service.open[0].respond(204)
        #expect(test.loop.run(forAtMost: 120) { test.server.counters.requests == 100_001 })
    }

    @Test("HTTP/1.0 connections are closed unless keep-alive is requested, and responses have no chunks")
    func supportsHTTP10() throws {
        let test = try TestServer()
        #expect(test.talk("GET /now HTTP/1.0\r\n\r\n").contains("Connection: close"))
        let keptAlive = test.talk("GET /now HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", until: "now\n")
        #expect(keptAlive.contains("Connection: keep-alive"))
        let parts = test.talk("GET /parts HTTP/1.0\r\n\r\n")
        #expect(parts.hasSuffix("\r\n\r\nonetwo") && !parts.contains("chunked"))
    }

    @Test(
        "malformed or ambiguous requests are rejected",
        arguments: [
            ("GET / HTTP/1.1\r\n\r\n", 400), ("GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", 400),
            ("GET / HTTP/1.1\nHost: a\n\n", 400), ("GET  / HTTP/1.1\r\nHost: a\r\n\r\n", 400),
            ("GET / HTTP/1.1\r\nHost : a\r\n\r\n", 400), ("GET / HTTP/1.1\r\nHost: a\r\n b: c\r\n\r\n", 400),
            ("GET / HTTP/1.1\r\nHost: a\r\nX: a\rb\r\n\r\n", 400),
            ("GET / HTTP/1.1\r\nHost: a\r\nX: \u{1}\r\n\r\n", 400),
            ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nx", 400),
            ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: +1\r\n\r\nx", 400),
            ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 400),
            ("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n", 501),
            ("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n", 400),
            ("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nab\r\n", 400),
            ("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nfffffffffffffffff\r\n", 400),
            ("GET / HTTP/2.0\r\nHost: a\r\n\r\n", 505), ("G@T / HTTP/1.1\r\nHost: a\r\n\r\n", 400),
            ("GET nopath HTTP/1.1\r\nHost: a\r\n\r\n", 400), ("\u{0}\u{0}\u{0}garbage\r\n\r\n", 400),
        ])
    func rejectsMalformedRequests(request: String, status: Int) throws {
        let test = try TestServer()
        let reply = test.talk(request)
        #expect(reply.hasPrefix("HTTP/1.1 \(status) "), "\(reply)")
        #expect(test.server.counters[.malformed] == 1)
        // Nothing after the malformed request was parsed as another request.
        #expect(reply.components("\r\nConnection: close").count == 1)
    }

    @Test("headers above the size limit are rejected with 431")
    func rejectsOversizedHeaders() throws {
        let test = try TestServer { $0.headerListBytes = 1000 }
        let reply = test.talk("GET / HTTP/1.1\r\nHost: a\r\nX: " + String(repeating: "x", count: 2000))
        #expect(reply.hasPrefix("HTTP/1.1 431 "))
        #expect(test.server.counters[.headerList] == 1)
    }

    @Test("incomplete headers, incomplete bodies and idle connections time out")
    func stalledConnectionsTimeOut() throws {
        let test = try TestServer {
            $0.headTime = 100_000_000
            $0.bodyTime = 100_000_000
            $0.idleTime = 200_000_000
        }
        #expect(test.talk("GET / HTTP/1.1\r\nHos").hasPrefix("HTTP/1.1 408 "))
        #expect(test.server.counters[.headTime] == 1)
        #expect(test.talk("POST /echo HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nabc").hasPrefix("HTTP/1.1 408 "))
        #expect(test.server.counters[.bodyTime] == 1)
        // The response does not wait for the body.
        let early = test.talk("POST /now HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nabc")
        #expect(early.hasSuffix("now\n"))
        #expect(test.server.counters[.bodyTime] == 2)
        #expect(test.talk("") == "")
        #expect(test.server.counters[.headTime] == 2)
        #expect(test.talk("GET /now HTTP/1.1\r\nHost: a\r\n\r\n").hasSuffix("now\n"))
        #expect(test.server.counters[.idleTime] == 1)
    }

    @Test("headers time out even if bytes keep trickling in")
    func trickledHeadersTimeOut() throws {
        let test = try TestServer {
            $0.headTime = 200_000_000
            $0.wholeHeadTime = 600_000_000
        }
        let client = RawClient(to: test.address, on: test.loop)
        client.send("GET /now HTTP/1.1\r\nHost: a\r\n\r\nGET /now HTTP/1.1\r\nX: ")
        var sendTimes = [test.loop.now]
        let timer = Timer(on: test.loop) {
            client.send("x")
            sendTimes.append(test.loop.now)
        }
        timer.start(after: 50_000_000, repeating: 50_000_000)
        #expect(test.loop.run { client.hasEnded })
        #expect(client.text.contains("now\nHTTP/1.1 408 "))
        #expect(test.server.counters[.headTime] == 1)

        // The bytes kept the connection open until `wholeHeadTime`, unless a busy machine held some of them up.
        sendTimes.append(test.loop.now)
        let wasPaused = zip(sendTimes, sendTimes.dropFirst()).contains { $1 - $0 > 90_000_000 }
        #expect(test.loop.now - sendTimes[0] >= 600_000_000 || wasPaused)
    }

    @Test("after 101 Switching Protocols, the connection carries raw bytes and has no idle timeout")
    func upgradedConnectionPassesRawBytes() throws {
        let test = try TestServer {
            $0.bodyTime = 50_000_000
            $0.idleTime = 50_000_000
        }
        let client = RawClient(to: test.address, on: test.loop)
        client.send("GET /switch HTTP/1.1\r\nHost: a\r\n\r\nGET /now HTTP/1.1\r\n\r\n")
        #expect(test.loop.run { client.text.hasSuffix("GET /now HTTP/1.1\r\n\r\n") })
        #expect(client.text.hasPrefix("HTTP/1.1 101 Switching Protocols\r\nConnection: x\r\n\r\nGET"))
        #expect(!test.loop.run(forAtMost: 0.3) { client.hasEnded })
        client.send([0, 255])
        #expect(test.loop.run { client.received.suffix(2) == [0, 255] })
        #expect(test.server.counters.requests == 1)
        test.service.open[0].finish()
        #expect(test.loop.run { client.hasEnded })
    }

    @Test("a TLS handshake on a plain port is explained to the operator")
    func reportsTLSOnPlainPort() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)

        // A TLS handshake record (type 0x16) with a stub of a ClientHello.
        client.send([0x16, 3, 1, 0, 5, 1, 0, 0, 1, 0])
        #expect(test.loop.run { client.hasEnded })
        #expect(test.events.first?.limit == .tlsOnPlainPort)
        #expect(test.events.first!.description.contains("port without TLS"))
    }

    @Test("a client that stops reading pauses the service, and is disconnected after the write timeout")
    func disconnectsSlowReader() throws {
        let test = try TestServer { $0.writeTime = 300_000_000 }
        let client = RawClient(to: test.address, on: test.loop, reads: false)
        client.send("GET /endless HTTP/1.1\r\nHost: a\r\n\r\n")
        #expect(test.loop.run { test.service.open.count == 1 })
        let exchange = test.service.open[0]
        var sent = 0
        let producer = Timer(on: test.loop) {
            while exchange.outgoingBytes < 100_000, !exchange.isEnded {
                exchange.send { $0.append(zeros: 50_000) }
                sent += 50_000
            }
        }
        producer.start(after: 0, repeating: 1_000_000)
        #expect(test.loop.run { exchange.isEnded })
        #expect(test.server.counters[.writeTime] == 1)
        #expect(test.service.ended == [.cancel])
        // The bound is loose because the kernel's socket buffers absorb several megabytes.
        #expect(sent < 20_000_000)
    }

    @Test("a service learns that the client has closed the connection before the response, and can abort the exchange")
    func notifiesServiceOfClientClose() throws {
        let test = try TestServer()
        let client = RawClient(to: test.address, on: test.loop)
        client.send("GET /held HTTP/1.1\r\nHost: a\r\n\r\n")
        #expect(test.loop.run { test.service.open.count == 1 })
        client.close()
        #expect(test.loop.run { test.service.closed == 1 })
        #expect(test.service.ended.isEmpty)
        test.service.open[0].reset(.cancel)
        #expect(test.loop.run { test.service.ended == [.cancel] })
    }

    @Test("shutdown completes open requests and closes idle connections")
    func shutsDownGracefully() throws {
        let test = try TestServer()
        let idle = RawClient(to: test.address, on: test.loop)
        let busy = RawClient(to: test.address, on: test.loop)
        idle.send("GET /now HTTP/1.1\r\nHost: a\r\n\r\n")
        busy.send("GET /held HTTP/1.1\r\nHost: a\r\n\r\n")
        #expect(test.loop.run { test.service.open.count == 1 && idle.text.hasSuffix("now\n") })
        var ended = false
        test.server.shutdown(within: 5_000_000_000) { ended = true }
        #expect(test.loop.run { idle.hasEnded })
        #expect(!busy.hasEnded && !ended)
        test.service.open[0].respond(200, text: "last\n")
        #expect(test.loop.run { busy.hasEnded && ended })
        #expect(busy.text.hasSuffix("last\n") && busy.text.contains("Connection: close"))
    }

    @Test(
        "dates use the HTTP date format",
        arguments: [
            (0, "Thu, 01 Jan 1970 00:00:00 GMT"), (1_795_169_656, "Fri, 20 Nov 2026 10:14:16 GMT"),
            (951_825_600, "Tue, 29 Feb 2000 12:00:00 GMT"),
        ])
    func formatsHTTPDates(seconds: Int, expected: String) {
        #expect(EventLoop.httpDate(Int64(seconds)) == expected)
    }
}

extension String {
    /// The text after each occurrence of a marker, up to the next one.
    func components(_ marker: String) -> [String] {
        var parts: [String] = []
        var rest = Substring(self)
        while let range = rest.firstRange(of: marker) {
            rest = rest[range.upperBound...]
            parts.append(String(rest[..<(rest.firstRange(of: marker)?.lowerBound ?? rest.endIndex)]))
        }
        return parts
    }
}
