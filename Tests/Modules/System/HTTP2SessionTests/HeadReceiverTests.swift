// HeadReceiverTests.swift: caching request heads (their header lists) must not change what a server receives.

internal import Bytes
internal import HTTP2Session
internal import RandomGenerator
internal import Testing

@Suite struct HeadReceiverTests {
    /// A valid request head. Tests rely on the order: the path is at index 3, and the only regular field at index 4.
    private static let fields = [
        (":method", "POST"), (":scheme", "http"), (":authority", "t"), (":path", "/a"), ("te", "trailers"),
    ]

    /// A client and a server. Only the server caches heads. Its allocator reuses memory immediately, so a test fails if
    /// the cache uses freed memory.
    private static func pair(maxHeaderListBytes: Int = 64 * 1024) -> (
        client: SessionPeer, server: SessionPeer, memory: SessionMemory
    ) {
        var options = HTTP2Session.Options()
        options.isClient = true
        let client = SessionPeer(options)
        options.isClient = false
        options.maxHeaderListBytes = maxHeaderListBytes
        let memory = SessionMemory()
        let server = SessionPeer(options, memory: memory)
        server.whenOpened = { server.session.respond(on: $0, HTTP2SessionTests.ok, isEnd: true) }
        HTTP2SessionTests().exchange(client, server)
        return (client, server, memory)
    }

    /// Sends a request and returns the head that the server received, or nil if it rejected the request.
    private static func sendRequest(
        _ fields: [(String, String)], _ ends: (client: SessionPeer, server: SessionPeer, memory: SessionMemory)
    )
        throws
        -> HeaderList?
    {
        ends.server.heads = []
        _ = try ends.client.session.request(HeaderList(fields), hasBody: false, handler: ends.client)
        HTTP2SessionTests().exchange(ends.client, ends.server)
        ends.server.streams = []
        return ends.server.heads.last
    }

    /// The fields as "name: value" lines, for comparing lists by content.
    private static func text(_ list: HeaderList?) -> [String]? {
        list.map { $0.pairs.map { "\($0.name): \($0.value)" } }
    }

    @Test("repeated request headers reuse the cached list, even after other requests")
    func repeatedHeadersAreCached() throws {
        let ends = Self.pair()
        let first = try Self.sendRequest(Self.fields, ends)
        #expect(first != nil && first?.isRepeated == false)
        #expect(try Self.sendRequest(Self.fields, ends) === first && first?.isRepeated == true)
        for path in ["/b", "/c", "/d"] {
            var other = Self.fields
            other[3].1 = path
            #expect(try Self.sendRequest(other, ends) !== first)
        }
        #expect(try Self.sendRequest(Self.fields, ends) === first)
        // Idle connections have no cached heads.
        ends.server.session.trim()
        let later = try Self.sendRequest(Self.fields, ends)
        #expect(later !== first && Self.text(later) == Self.text(first))
    }

    @Test("headers that differ from a cached list are validated and delivered as sent")
    func differentHeadersAreValidated() throws {
        let ends = Self.pair()
        let cached = try Self.sendRequest(Self.fields, ends)
        #expect(Self.text(try Self.sendRequest(Array(Self.fields.prefix(4)), ends))?.count == 4)
        #expect(try Self.sendRequest(Array(Self.fields.prefix(3)), ends) == nil, "a request needs a path")
        #expect(Self.text(try Self.sendRequest(Self.fields + [("k", "v")], ends))?.last == "k: v")
        #expect(try Self.sendRequest(Self.fields + [("connection", "close")], ends) == nil)
        #expect(try Self.sendRequest(Self.fields + [(":path", "/b")], ends) == nil, "a path is given once")
        for index in Self.fields.indices {
            for changesName in [true, false] {
                var other = Self.fields
                if changesName { other[index].0 += "x" } else { other[index].1 += "x" }
                // An unknown pseudo-header field, or `te` with another value, makes the request malformed.
                let isValid = changesName ? index == 4 : index < 4
                let received = try Self.sendRequest(other, ends)
                #expect(
                    Self.text(received) == (isValid ? other.map { "\($0.0): \($0.1)" } : nil), "\(index) \(changesName)"
                )
            }
            #expect(Self.text(try Self.sendRequest(Self.fields, ends)) == Self.text(cached))
        }
    }

    @Test("oversized headers that start like a cached list are rejected without evicting it")
    func tooLarge() throws {
        let ends = Self.pair(maxHeaderListBytes: 600)
        let cached = try Self.sendRequest(Self.fields, ends)
        #expect(try Self.sendRequest(Self.fields + [("large", String(repeating: "x", count: 600))], ends) == nil)
        #expect(ends.server.log.contains("too large"))
        #expect(try Self.sendRequest(Self.fields, ends) === cached)
    }

    @Test("one request's content-length doesn't carry over to the next")
    func contentLengthIsPerRequest() throws {
        let ends = Self.pair()
        for _ in 0..<2 {
            #expect(try Self.sendRequest(Self.fields + [("content-length", "0")], ends) != nil)
            #expect(
                try Self.sendRequest(Self.fields + [("content-length", "3")], ends) == nil, "three bytes are missing")
            #expect(try Self.sendRequest(Self.fields, ends) != nil)
        }
    }

    @Test("trailers aren't mistaken for cached request headers")
    func trailersBypassCache() throws {
        let ends = Self.pair()
        ends.server.whenOpened = { _ in }
        let cached = try Self.sendRequest(Self.fields, ends)
        ends.server.log = []
        let stream = try ends.client.session.request(HeaderList(Self.fields), hasBody: true, handler: ends.client)
        stream.send(ByteView("abc"))
        stream.finish(trailers: HeaderList([("te", "trailers"), ("k", "v")]))
        HTTP2SessionTests().exchange(ends.client, ends.server)
        #expect(ends.server.log.contains("end te=trailers k=v") && ends.server.heads.last === cached)
        ends.client.log = []
        let second = try ends.client.session.request(HeaderList(Self.fields), hasBody: true, handler: ends.client)
        second.send(ByteView("abc"))
        second.finish(trailers: HeaderList(Self.fields))
        HTTP2SessionTests().exchange(ends.client, ends.server)
        #expect(ends.client.log.last == "closed PROTOCOL_ERROR")
    }

    @Test("random header lists are received exactly as they were sent", arguments: 1...12)
    func randomHeadersRoundTrip(seed: Int) throws {
        var random = RandomGenerator(seed: UInt64(seed))
        let ends = Self.pair()
        // Some values are so long that HPACK drops others from its table, and their memory is reused for later ones.
        let pool = (0..<14).map { index in
            ("name-\(index % 5)", String(repeating: "\(index)", count: index % 3 == 0 ? 700 : index * 3))
        }
        for _ in 0..<400 {
            var fields = Self.fields
            if random.roll(4) == 0 { fields[3].1 = "/\(random.roll(6))" }
            for _ in 0..<random.roll(5) { fields.append(pool[random.roll(pool.count)]) }
            if random.roll(10) == 0 { ends.server.session.trim() }
            let isValid = random.roll(12) != 0
            // HTTP/2 forbids this field, so the server must reject the request.
            if !isValid { fields.append(("upgrade", "x")) }
            #expect(
                Self.text(try Self.sendRequest(fields, ends)) == (isValid ? fields.map { "\($0.0): \($0.1)" } : nil))
        }
    }

    @Test("nghttp2 returns all its memory, and the number of free blocks is limited")
    func sessionFreesAllMemory() throws {
        var memory: SessionMemory?
        do {
            let ends = Self.pair()
            memory = ends.memory
            // So many requests at once that more blocks are freed than may be kept.
            for round in 0..<4 {
                for _ in 0..<1000 {
                    let fields = Self.fields + [("round", "\(round)")]
                    _ = try ends.client.session.request(HeaderList(fields), hasBody: false, handler: ends.client)
                }
                HTTP2SessionTests().exchange(ends.client, ends.server)
                ends.server.heads = []
            }
            #expect(ends.memory.usedBlocks > 0 && ends.memory.freeBlocks > 0)
            #expect(ends.server.log.count(where: { $0.hasPrefix("open") }) == 4000)
            ends.server.streams = []
            ends.server.whenOpened = nil
            ends.server.session = nil
        }
        #expect(memory?.usedBlocks == 0)

        // The allocator has 8 size classes and keeps at most 256 free blocks in each.
        #expect(memory!.freeBlocks > 0 && memory!.freeBlocks <= 8 * 256)
    }
}
