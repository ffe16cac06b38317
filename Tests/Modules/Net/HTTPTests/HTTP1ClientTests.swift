// HTTP1ClientTests.swift: our HTTP/1.1 client against our server, and against servers that misbehave.

internal import Bytes
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import RawClient
internal import TLS
internal import Testing

/// Records the response to a request.
private final class ResponseRecorder: HTTP1ResponseHandler {
    var status = 0
    var body: [UInt8] = []
    var ended = false
    var failure: String?
    var drainCount = 0
    func response(_ connection: HTTP1ClientConnection, head: HeaderList) { status = head[":status"]?.decimal ?? 0 }
    func response(_ connection: HTTP1ClientConnection, body bytes: ByteView) { body += bytes.array }
    func responseEnded(_ connection: HTTP1ClientConnection) { ended = true }
    func responseFailed(_ connection: HTTP1ClientConnection, reason: String) { failure = reason }
    func requestDrained(_ connection: HTTP1ClientConnection) { drainCount += 1 }
}

@Suite struct HTTP1ClientTests {
    /// Makes a request and waits for the response. If the request fails, the status is 0.
    private func fetch(
        _ client: HTTPClient, _ test: TestServer, _ method: String, _ target: String, body: ByteSlice? = nil,
        timeout: UInt64 = 50_000_000_000
    ) -> (status: Int, body: ByteSlice, failure: String?) {
        var result: (Int, ByteSlice, String?)?
        client.fetch(method, target, body: body, timeout: timeout) { reply in
            switch reply {
            case .reply(let status, _, let body): result = (status, body, nil)
            case .failed(let reason, _): result = (0, ByteSlice(), reason)
            }
        }
        #expect(test.loop.run { result != nil })
        return result ?? (0, ByteSlice(), "no result within the time limit of the test")
    }

    @Test("many requests share a connection")
    func reusesConnection() throws {
        let test = try TestServer()
        let client = HTTPClient(to: Endpoint("\(test.address)")!, on: test.loop)
        for _ in 0..<20 { #expect(fetch(client, test, "GET", "/now").body == "now\n") }
        #expect(fetch(client, test, "HEAD", "/now").body.isEmpty)
        #expect(fetch(client, test, "GET", "/nothing").status == 204)
        let large = ByteSlice((0..<1_000_000).map { UInt8(truncatingIfNeeded: $0 &* 3) })
        #expect(fetch(client, test, "POST", "/echo", body: large).body == large)
        #expect(fetch(client, test, "GET", "/parts").body == "onetwo")
        #expect(client.connectionsMade == 1)
    }

    @Test("a client connects from its source address, and fails if the machine does not have it")
    func bindsSourceAddress() throws {
        let test = try TestServer()

        // 192.0.2.1 is reserved for documentation (RFC 5737), so this machine doesn't have it.
        for (host, status) in [("127.0.0.1", 200), ("192.0.2.1", 0)] {
            let client = HTTPClient(to: Endpoint("\(test.address)")!, on: test.loop)
            client.source = Endpoint.tcp(host: host, port: 0).numericAddress
            #expect(fetch(client, test, "GET", "/now").status == status)
        }
    }

    @Test("if the server has closed an idle connection, the request is repeated on a new one")
    func retriesOnStaleConnection() throws {
        let test = try TestServer { $0.idleTime = 100_000_000 }
        let client = HTTPClient(to: Endpoint("\(test.address)")!, on: test.loop)
        #expect(fetch(client, test, "GET", "/now").status == 200)
        test.server.closeAll()
        let second = HTTPServer(on: test.loop, service: test.service)
        try second.listen(at: test.address)
        #expect(fetch(client, test, "GET", "/now").status == 200)
        #expect(client.connectionsMade == 2)

        // A request that isn't safe to repeat fails instead of being retried.
        second.closeAll()
        var failure = ""
        client.fetch("GET", "/now", mayRepeat: false) { if case .failed(let reason, _) = $0 { failure = reason } }
        #expect(test.loop.run { failure.contains("closed the connection") })
        #expect(client.connectionsMade == 2)
    }

    @Test("a server that sends nothing for too long is disconnected")
    func disconnectsSilentServer() throws {
        let test = try TestServer()
        let connection = HTTP1ClientConnection(
            to: [test.address], host: "x", tls: nil, within: 50_000_000_000, on: test.loop, scratch: TransportScratch())
        let reader = ResponseRecorder()
        connection.request("GET", "/endless", handler: reader)
        #expect(test.loop.run { reader.status == 200 })
        let limit: UInt64 = 200_000_000
        connection.inactivityTimeout = limit

        // Each beat restarts the clock. A busy machine may pause us for longer than the limit, so we can't expect the
        // connection to survive all ten, but it must last for the whole limit after the last one that arrived.
        var lastBeat: UInt64 = 0
        for count in 1...10 where reader.failure == nil {
            let sentAt = test.loop.now
            test.service.open[0].send { $0.append(literal: "beat") }
            _ = test.loop.run(forAtMost: 0.05) { reader.failure != nil }
            if reader.body.count == 4 * count { lastBeat = sentAt }
        }
        #expect(test.loop.run { reader.failure == "the server sent nothing for 200 ms" })
        #expect(test.loop.now - lastBeat >= limit)
    }

    @Test("a request over TLS succeeds only if the certificate matches the server name")
    func verifiesServerCertificate() throws {
        let certificates = try Certificates()
        let test = try TestServer(tls: try TLSContext(.server, files: certificates.files))
        let client = HTTPClient(
            to: Endpoint("\(test.address)")!, tls: try certificates.client { $0.applicationProtocols = ["http/1.1"] },
            on: test.loop)
        #expect(fetch(client, test, "GET", "/now").body == "now\n")
        let wrongName = HTTPClient(
            to: Endpoint("\(test.address)")!, tls: try certificates.client(), serverName: "other.example",
            on: test.loop)
        #expect(fetch(wrongName, test, "GET", "/now").failure?.contains("other.example") == true)
    }

    @Test("request and response bodies can be streamed")
    func streamsBodies() throws {
        let test = try TestServer()
        let scratch = TransportScratch()
        let connection = HTTP1ClientConnection(
            to: [test.address], host: "x", tls: nil, within: 50_000_000_000, on: test.loop, scratch: scratch)
        let reader = ResponseRecorder()
        connection.request("POST", "/echo", body: .parts(length: nil), handler: reader)
        for _ in 0..<10 {
            connection.write(ByteView(literal: "0123456789"))
            let before = reader.drainCount
            #expect(test.loop.run { reader.drainCount > before })
        }
        connection.finishBody()
        #expect(test.loop.run { reader.ended })
        #expect(reader.body.count == 100)

        let endless = ResponseRecorder()
        connection.request("GET", "/endless", handler: endless)
        #expect(test.loop.run { test.service.open.count == 1 && endless.status == 200 })
        test.service.open[0].send { $0.append(literal: "first") }
        #expect(test.loop.run { endless.body == Array("first".utf8) })
        #expect(!endless.ended)
        connection.close()
        #expect(test.loop.run { endless.failure != nil && test.service.ended.contains(.cancel) })
    }

    @Test("a connection stays reusable after empty, fixed-length and chunked bodies in any order")
    func reusesConnectionAcrossBodyKinds() throws {
        let test = try TestServer()
        let connection = HTTP1ClientConnection(
            to: [test.address], host: "x", tls: nil, within: 50_000_000_000, on: test.loop,
            scratch: TransportScratch())
        let kinds: [HTTP1Body] = [.none, .bytes("12345"), .parts(length: 5), .parts(length: nil)]
        for first in kinds {
            for second in kinds {
                for kind in [first, second] {
                    let reader = ResponseRecorder()
                    connection.request("POST", "/echo", body: kind, handler: reader)
                    if case .parts = kind {
                        for part in ["12", "345"] as [ByteSlice] { connection.write(part.view) }
                        connection.finishBody()
                    }
                    #expect(test.loop.run { reader.ended || reader.failure != nil })
                    var expected = "12345"
                    if case .none = kind { expected = "" }
                    #expect(String(decoding: reader.body, as: UTF8.self) == expected, "\(kind) after \(first)")
                    try #require(connection.isReusable, "\(kind) after \(first)")
                }
            }
        }
    }

    @Test("refused connections, timeouts, and truncated or malformed responses are each explained")
    func reportsFailureReasons() throws {
        let test = try TestServer()
        let unreachable = HTTPClient(to: Endpoint("127.0.0.1:1")!, on: test.loop)
        #expect(fetch(unreachable, test, "GET", "/").failure?.contains("connection refused") == true)
        let slow = HTTPClient(to: Endpoint("\(test.address)")!, on: test.loop)
        #expect(fetch(slow, test, "GET", "/held", timeout: 50_000_000).failure?.contains("within 50 ms") == true)
        for (bytes, expectedError) in [
            ("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nabc", "closed the connection"),
            ("HTTP/1.1 2000 OK\r\n\r\n", "malformed"), ("SSH-2.0-x\r\n\r\n", "malformed"),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", "malformed"),
        ] {
            let faultyServer = CannedResponseServer(bytes)
            let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: test.loop) { socket in
                socket.handler = faultyServer
                socket.startReading()
            }
            let client = HTTPClient(to: Endpoint("\(listener.address)")!, on: test.loop)
            let failure = fetch(client, test, "GET", "/").failure
            #expect(failure?.contains(expectedError) == true, "\(String(describing: failure))")
        }
    }
}

/// A server that sends a fixed response and closes the connection.
private final class CannedResponseServer: SocketHandler {
    private let bytes: String
    init(_ bytes: String) { self.bytes = bytes }
    func socket(_ socket: Socket, received bytes: ByteView) { socket.finish() }
    func socketReachedEnd(_ socket: Socket) { socket.close() }
    func socket(_ socket: Socket, produce output: inout ByteBuffer, limit: Int) -> Bool {
        output.append(bytes)
        return false
    }
    func socketClosed(_ socket: Socket, error: SystemError?) {}
}
