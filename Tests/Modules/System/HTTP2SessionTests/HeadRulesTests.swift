// HeadRulesTests.swift: which requests a server accepts, and which it rejects as malformed.

internal import Bytes
internal import HTTP2Session
internal import Testing

extension HTTP2SessionTests {
    /// A valid request head, plus `extraFields` and minus the field named by `without`.
    private static func head(_ extraFields: [(String, String)] = [], without: String = "", authority: String = "t")
        -> HeaderList
    {
        let fields = [(":method", "POST"), (":scheme", "http"), (":authority", authority), (":path", "/a")]
        return HeaderList(fields.filter { $0.0 != without } + extraFields)
    }

    /// The number of requests that the server's delegate received, and how the stream ended for the client.
    private func sendRequest(_ head: HeaderList, body: String? = nil) throws -> (accepted: Int, end: String) {
        let (client, server) = pair()
        server.whenOpened = { server.session.respond(on: $0, Self.ok, isEnd: true) }
        let stream = try client.session.request(head, hasBody: body != nil, handler: client)
        if let body {
            let bytes = ByteSlice(utf8: body)
            stream.send(bytes.view)
            stream.finish()
        }
        exchange(client, server)
        return (server.heads.count, client.log.last ?? "")
    }

    @Test(
        "any :authority is accepted",
        arguments: ["127.0.0.1:2379", "http://127.0.0.1:2379", "etcd-1,etcd-2", "", "a b"])
    func anyAuthorityIsAccepted(name: String) throws {
        #expect(try sendRequest(Self.head(authority: name)).accepted == 1)
    }

    @Test("a request without a required pseudo-header field is malformed", arguments: [":method", ":scheme", ":path"])
    func missingPseudoHeaderIsRejected(field: String) throws {
        let (accepted, end) = try sendRequest(Self.head(without: field))
        #expect(accepted == 0 && end == "closed PROTOCOL_ERROR")
    }

    @Test(
        "a path, method or scheme that would break an HTTP/1.1 request line is rejected",
        arguments: [
            (":path", "/a b"), (":path", "/a HTTP/1.1"), (":path", "/\t"), (":path", " /"), (":path", "/ "),
            (":path", "b"),
            (":path", ""), (":method", "GET /x"), (":method", ""), (":scheme", "ht tp"), (":scheme", ""),
        ])
    func invalidPseudoHeaderIsRejected(name: String, value: String) throws {
        let fields = [(":method", "POST"), (":scheme", "http"), (":authority", "t"), (":path", "/a")]
        let (accepted, end) = try sendRequest(HeaderList(fields.map { $0.0 == name ? (name, value) : $0 }))
        #expect(accepted == 0 && end == "closed PROTOCOL_ERROR", "\(name): \(value)")
    }

    @Test(
        "unusual but valid paths are accepted", arguments: ["/", "*", "/%20", "/ü?a=b#c", "/etcdserverpb.KV/Range"])
    func validPathsAreAccepted(path: String) throws {
        let fields = [(":method", "OPTIONS"), (":scheme", "http"), (":authority", "t"), (":path", path)]
        #expect(try sendRequest(HeaderList(fields)).accepted == 1)
    }

    @Test(
        "forbidden fields make a request malformed",
        arguments: [
            (":path", "/b"), (":unknown", "x"), (":status", "200"), ("a b", "x"), ("x", "a\u{0}b"),
            ("x", "a\rb"), ("x", "a\nb"), ("x", "\u{7F}"), ("connection", "close"), ("keep-alive", "1"),
            ("upgrade", "h2c"),
            ("proxy-connection", "x"), ("transfer-encoding", "chunked"), ("te", "gzip"), ("content-length", "x"),
            ("content-length", "-1"), ("content-length", "5"),
        ])
    func forbiddenFieldsAreRejected(name: String, value: String) throws {
        let (accepted, end) = try sendRequest(Self.head([("a", "b"), (name, value)]))
        #expect(accepted == 0 && end == "closed PROTOCOL_ERROR", "\(name): \(value)")
    }

    @Test(
        "unusual but valid fields are accepted",
        arguments: [("te", "trailers"), ("x", "a\tb"), ("content-length", "0"), ("!#$%&'*+-.^_`|~9z", "ü")])
    func unusualFieldsAreAccepted(name: String, value: String) throws {
        #expect(try sendRequest(Self.head([(name, value)])).accepted == 1)
    }

    @Test(
        "the body must be exactly as long as content-length says", arguments: [("3", true), ("2", false), ("4", false)])
    func bodyMustMatchContentLength(announced: String, matchesBody: Bool) throws {
        let (client, server) = pair()
        let stream = try client.session.request(
            Self.head([("content-length", announced)]), hasBody: true, handler: client)
        stream.send(ByteView("abc"))
        stream.finish()
        server.whenOpened = { _ in }
        exchange(client, server)
        #expect(client.log.contains("closed PROTOCOL_ERROR") != matchesBody)
    }
}
