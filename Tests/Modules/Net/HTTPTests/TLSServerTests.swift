// TLSServerTests.swift: the HTTP server with TLS, and certificates that the tests create.

internal import Bytes
internal import EventLoop
internal import Foundation
internal import HTTP
internal import HTTP2Session
internal import RawClient
internal import TLS
internal import Testing

/// A TLS handshake record (type 0x16) that announces 512 bytes but contains only one.
private let partialClientHello: [UInt8] = [0x16, 3, 1, 2, 0, 1]

/// A temporary directory with a certificate for localhost.
final class Certificates {
    let directory: String
    init() throws {
        directory = "/tmp/tls-server-tests-\(UInt64.random(in: 0...(.max)))"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        try generate()
    }
    deinit { try? FileManager.default.removeItem(atPath: directory) }
    /// Writes a new self-signed certificate and key, replacing any earlier ones.
    func generate() throws {
        try SelfSigned.write(
            certificate: directory + "/cert.pem", key: directory + "/key.pem", hosts: ["127.0.0.1", "localhost"],
            now: Int(EventLoop.calendarSeconds))
    }
    var files: TLSFiles { TLSFiles(certificate: directory + "/cert.pem", key: directory + "/key.pem") }
    func client(trusting: Bool = true, _ configure: (inout TLSPolicy) -> Void = { _ in }) throws -> TLSContext {
        var rules = TLSPolicy()
        configure(&rules)
        return try TLSContext(
            .client, files: TLSFiles(trustedCA: trusting ? directory + "/cert.pem" : ""), rules: rules)
    }
}

/// A client that uses HTTP/2 over TLS and records its events.
private final class RecordingTLSClient: HTTP2ClientDelegate, HTTP2StreamHandler {
    var connection: HTTP2ClientConnection!
    var ready = false
    /// Why the connection was closed, or nil while it's open.
    var closed: String?
    /// The total size of all response bodies so far.
    var bodyBytes = 0
    var ended = false
    init(_ test: TestServer, _ tls: TLSContext, host: String = "127.0.0.1") throws {
        connection = HTTP2ClientConnection(
            to: test.address, tls: try tls.makeSession(host: host), within: 5_000_000_000, keepalive: nil,
            windowBytes: 1 << 20, on: test.loop, scratch: TransportScratch(), delegate: self)
    }
    func request(_ path: String, body: ByteSlice = ByteSlice()) throws {
        let head = HeaderList([
            (":method", body.isEmpty ? "GET" : "POST"), (":scheme", "https"), (":authority", "x"), (":path", path),
        ])
        let stream = try connection.request(head, hasBody: !body.isEmpty, handler: self)
        if !body.isEmpty {
            stream.send(body.view)
            stream.finish()
        }
    }
    func clientReady(_ client: HTTP2ClientConnection) { ready = true }
    func clientDraining(_ client: HTTP2ClientConnection) {}
    func clientHasCapacity(_ client: HTTP2ClientConnection) {}
    func clientClosed(_ client: HTTP2ClientConnection, reason: String) { closed = reason }
    func stream(_ stream: HTTP2Stream, receivedHead headers: HeaderList, isEnd: Bool) {}
    func stream(_ stream: HTTP2Stream, receivedBody bytes: ByteView) { bodyBytes += bytes.count }
    func stream(_ stream: HTTP2Stream, receivedEnd trailers: HeaderList?) { ended = true }
    func streamDrained(_ stream: HTTP2Stream) {}
    func stream(_ stream: HTTP2Stream, closed code: HTTP2ErrorCode) {}
}

@Suite struct TLSServerTests {
    @Test("HTTP/2 is negotiated with ALPN, and large bodies are transferred")
    func servesHTTP2OverTLS() throws {
        let certificates = try Certificates()
        let test = try TestServer(tls: try TLSContext(.server, files: certificates.files))
        let tlsClient = try RecordingTLSClient(test, certificates.client())
        #expect(test.loop.run { tlsClient.ready })
        try tlsClient.request("/now")
        #expect(test.loop.run { tlsClient.ended })
        #expect(tlsClient.bodyBytes == 4)
        tlsClient.ended = false
        try tlsClient.request("/echo", body: ByteSlice([UInt8](repeating: 5, count: 2_000_000)))
        #expect(test.loop.run { tlsClient.ended })
        // The total includes the 4 bytes of the first response.
        #expect(tlsClient.bodyBytes == 2_000_004)
        tlsClient.connection.close()
        #expect(test.loop.run { test.server.counters.open == 0 })
    }

    @Test("a probe that connects and sends nothing is not reported, but an interrupted handshake is")
    func reportsOnlyStartedHandshakes() throws {
        let certificates = try Certificates()
        let test = try TestServer(tls: try TLSContext(.server, files: certificates.files))
        for bytes in [[], partialClientHello] as [[UInt8]] {
            let client = RawClient(to: test.address, on: test.loop)
            client.send(bytes)
            #expect(test.loop.run { test.server.counters.open == 1 })
            client.close()
            #expect(test.loop.run { test.server.counters.open == 0 })
            #expect(test.events.map(\.limit) == (bytes.isEmpty ? [] : [.handshakeFailed]))
        }
    }

    @Test("if a client does not trust the certificate, both sides report the reason")
    func reportsUntrustedCertificate() throws {
        let certificates = try Certificates()
        let test = try TestServer(tls: try TLSContext(.server, files: certificates.files))
        let tlsClient = try RecordingTLSClient(test, certificates.client(trusting: false))
        #expect(test.loop.run { tlsClient.closed != nil && test.server.counters[.handshakeFailed] == 1 })
        #expect(tlsClient.closed!.contains("certificate"))
        let wrongHost = try RecordingTLSClient(test, certificates.client(), host: "elsewhere.example")
        #expect(test.loop.run { wrongHost.closed != nil })
        #expect(wrongHost.closed!.contains("elsewhere.example"))
        let trusting = try RecordingTLSClient(
            test, certificates.client(trusting: false) { $0.skipsVerification = true })
        #expect(test.loop.run { trusting.ready })
    }

    @Test("a client that sends plain HTTP to a TLS port is told to use https")
    func explainsPlainHTTPOnTLSPort() throws {
        let certificates = try Certificates()
        let test = try TestServer(tls: try TLSContext(.server, files: certificates.files))
        let reply = test.talk("GET /now HTTP/1.1\r\nHost: x\r\n\r\n")
        #expect(reply.hasPrefix("HTTP/1.0 400 Bad Request\r\n") && reply.contains("use https://"))
        #expect(test.server.counters[.plainOnTLSPort] == 1)
        #expect(test.events[0].description.contains("https://"))
        #expect(!test.talk("\u{16}\u{3}\u{1}\u{0}\u{5}hello").contains("HTTP/"))
        #expect(test.loop.run { test.server.counters[.handshakeFailed] == 1 })
    }

    @Test("one port can accept connections with and without TLS")
    func acceptsTLSAndPlainOnOnePort() throws {
        let certificates = try Certificates()
        let test = try TestServer(tls: try TLSContext(.server, files: certificates.files), acceptsPlain: true)
        let tlsClient = try RecordingTLSClient(test, certificates.client())
        #expect(test.loop.run { tlsClient.ready })
        try tlsClient.request("/now")
        #expect(test.loop.run { tlsClient.ended })
        let reply = test.talk("GET /now HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
        #expect(reply.hasPrefix("HTTP/1.1 200 OK\r\n") && reply.hasSuffix("now\n"))
        #expect(test.events.isEmpty)
    }

    @Test("CVE-2026-73500: incomplete handshakes time out and don't delay other clients")
    func incompleteHandshakesTimeOut() throws {
        let certificates = try Certificates()
        let test = try TestServer(tls: try TLSContext(.server, files: certificates.files)) {
            $0.handshakeTime = 300_000_000
        }
        let silent = (0..<20).map { _ in RawClient(to: test.address, on: test.loop) }
        for (index, client) in silent.enumerated() where index % 2 == 0 { client.send(partialClientHello) }
        let tlsClient = try RecordingTLSClient(test, certificates.client())
        #expect(test.loop.run { tlsClient.ready })
        #expect(!silent[0].hasEnded)
        #expect(test.loop.run { silent.allSatisfy(\.hasEnded) })
        #expect(test.server.counters[.handshakeTime] == 20)
        try tlsClient.request("/now")
        #expect(test.loop.run { tlsClient.ended })
    }

    @Test("new certificate files apply to new connections, and unusable ones are ignored")
    func reloadsCertificates() throws {
        let certificates = try Certificates()
        let test = try TestServer(tls: try TLSContext(.server, files: certificates.files))
        let originalContext = try certificates.client()
        let first = try RecordingTLSClient(test, originalContext)
        #expect(test.loop.run { first.ready })
        try certificates.generate()
        let second = try RecordingTLSClient(test, certificates.client())
        #expect(test.loop.run { second.ready })
        // The existing connection continues to work.
        try first.request("/now")
        #expect(test.loop.run { first.ended })
        try Data("not a key".utf8).write(to: URL(fileURLWithPath: certificates.directory + "/key.pem"))
        let third = try RecordingTLSClient(test, certificates.client())
        #expect(test.loop.run { third.ready })
    }

    @Test("a certificate that doesn't cover an advertised host causes a warning")
    func warnsAboutUncoveredHost() throws {
        let certificates = try Certificates()
        let context = try TLSContext(.server, files: certificates.files)
        #expect(CertificateWarnings.about(context, advertising: ["127.0.0.1", "localhost"]).isEmpty)
        let warnings = CertificateWarnings.about(
            context, advertising: ["127.0.0.1", "db.example"], to: "other members")
        #expect(warnings.count == 1 && warnings[0].contains("other members that connect to db.example"))
        #expect(
            warnings[0].contains("cert.pem") && warnings[0].contains("db.example") && warnings[0].contains("localhost"))
    }

    @Test("random bytes during the handshake end only their own connection")
    func survivesRandomHandshakeBytes() throws {
        let certificates = try Certificates()
        let test = try TestServer(tls: try TLSContext(.server, files: certificates.files))
        for round in 0..<50 {
            let client = RawClient(to: test.address, on: test.loop)

            // Every other attempt starts like a TLS handshake record.
            client.send((round % 2 == 0 ? [0x16, 3, 1] : []) + (0..<600).map { _ in UInt8.random(in: 0...255) })
            _ = test.loop.run(forAtMost: 0.02) { client.hasEnded }
            client.close()
        }
        let tlsClient = try RecordingTLSClient(test, certificates.client())
        #expect(test.loop.run { tlsClient.ready })
    }
}
