// PacedServiceTests.swift: only so many requests start per turn, and the deferred ones lose no data.

internal import Bytes
internal import EventLoop
internal import HTTP
internal import RawClient
internal import Testing

/// A server for `DemoService`, in which each request costs a tenth of a turn.
private final class PacedServer {
    private final class ExpensiveService: HTTPService {
        let demo = DemoService()
        var paths: [String] = []

        func serve(_ exchange: HTTPExchange) {
            paths.append(exchange.path.lossyText)
            exchange.connection.loop.count(work: 490)
            demo.serve(exchange)
        }
    }

    let loop = EventLoop()
    private let service = ExpensiveService()
    private let server: HTTPServer
    let address: SocketAddress
    /// The paths of the requests that have begun.
    var paths: [String] { service.paths }

    init(isPaced: Bool = true, _ configure: (inout HTTPLimits) -> Void = { _ in }) throws {
        var limits = HTTPLimits()
        configure(&limits)
        server = HTTPServer(
            on: loop, limits: limits, service: isPaced ? PacedService(service) : service)
        address = try server.listen(at: Endpoint("127.0.0.1:0")!.resolve()[0])
    }

    deinit { loop.close() }

    func connect(sending bytes: [UInt8]) -> RawClient {
        let client = RawClient(to: address, on: loop)
        client.send(bytes)
        return client
    }

    /// Runs turns until `count` requests have begun. Returns the most that began in one turn.
    func busiestTurn(until count: Int) -> Int {
        var maxPerTurn = 0
        let end = EventLoop.preciseNow + 60_000_000_000
        while paths.count < count, EventLoop.preciseNow < end {
            let before = paths.count
            loop.runTurn()
            maxPerTurn = max(maxPerTurn, paths.count - before)
        }
        #expect(paths.count == count)
        return maxPerTurn
    }
}

@Suite struct PacedServiceTests {
    enum BurstKind: CaseIterable { case pipelined, streams, connections }

    /// Pipelined HTTP/1.1 requests.
    private static func get(_ path: String = "/now", times: Int = 1) -> [UInt8] {
        Array(String(repeating: "GET \(path) HTTP/1.1\r\nHost: x\r\n\r\n", count: times).utf8)
    }

    /// An HTTP/2 handshake followed by `count` requests.
    private static func streams(_ count: UInt32) -> [UInt8] {
        Frame.preface + Frame.settings + (0..<count).flatMap { Frame.request(2 * $0 + 1) }
    }

    /// A turn gets its work budget twice, before and after polling the sockets, so it can start 20 requests.
    @Test(
        "a burst of requests is spread over several turns only if pacing is on", arguments: BurstKind.allCases,
        [true, false])
    func limitsRequestsPerTurn(burst: BurstKind, isPaced: Bool) throws {
        let test = try PacedServer(isPaced: isPaced)
        var clients: [RawClient] = []
        switch burst {
        case .pipelined: clients = [test.connect(sending: Self.get(times: 60))]
        case .streams: clients = [test.connect(sending: Self.streams(60))]
        case .connections:
            // Establish the connections with a first request, so the measured requests all arrive together.
            clients = (0..<60).map { _ in test.connect(sending: Self.get()) }
            #expect(test.loop.run(forAtMost: 60) { clients.allSatisfy { $0.text.hasSuffix("now\n") } })
            for client in clients {
                client.forget()
                client.send(Self.get())
            }
        }
        #expect((test.busiestTurn(until: test.paths.count + 60) <= 20) == isPaced)

        // Count the response bodies. The dots keep the split from dropping an empty first or last piece.
        let responses = { clients.map { ("." + $0.text + ".").split(separator: "now\n").count - 1 }.reduce(0, +) }
        #expect(test.loop.run(forAtMost: 60) { responses() == 60 })
    }

    @Test("a request doesn't have to wait for another connection's whole backlog")
    func burstDoesNotStarveOthers() throws {
        let test = try PacedServer()
        let other = test.connect(sending: Self.get())
        #expect(test.loop.run(forAtMost: 60) { other.text.hasSuffix("now\n") })
        _ = test.connect(sending: Self.streams(3_000))
        while test.paths.count < 2 { test.loop.runTurn() }
        other.send(Self.get("/nothing"))
        _ = test.busiestTurn(until: 3_002)
        // The late request overtook some of the 3,000.
        #expect(test.paths.last == "/now")
    }

    @Test("a deferred request still receives its body and trailers", arguments: [5, 1_000_000])
    func deferredRequestKeepsBody(count: Int) throws {
        let test = try PacedServer()
        let body = String(repeating: "x", count: count - 1) + "y"
        let post =
            "POST /echo HTTP/1.1\r\nHost: x\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n"
            + "\(String(count, radix: 16))\r\n\(body)\r\n0\r\nsum: 7\r\n\r\n"

        // Ten requests use up the work budget, so the one behind them has to wait.
        let client = test.connect(sending: Self.get(times: 10) + post.utf8)
        #expect(test.loop.run(forAtMost: 60) { client.hasEnded })
        #expect(client.text.contains("X-Trailer: 7") && client.received.reversed().starts(with: body.utf8.reversed()))
    }

    @Test("a deferred request can still switch protocols")
    func deferredRequestCanUpgrade() throws {
        let test = try PacedServer()
        let upgrade = "GET /switch HTTP/1.1\r\nHost: x\r\nUpgrade: x\r\n\r\n"

        // Ten requests use up the work budget, so the one behind them has to wait.
        let client = test.connect(sending: Self.get(times: 10) + upgrade.utf8)
        #expect(test.loop.run(forAtMost: 60) { client.text.contains("HTTP/1.1 101") })
        client.send("again")
        #expect(test.loop.run(forAtMost: 60) { client.text.hasSuffix("again") })
    }
}
