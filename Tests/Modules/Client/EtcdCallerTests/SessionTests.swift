// SessionTests.swift: authenticated watches and lease renewals, against a server that rejects tokens or goes silent.

import Bytes
import EtcdAPI
import EtcdCaller
import EventLoop
import GRPC
import HTTP
import Identifiers
import Protobuf
import RawClient
import Testing

/// A scripted server for logins, watches and lease renewals, with a client. Requests are numbered from 1.
private final class SessionServer: GRPCCallHandler {
    let loop = EventLoop()
    private let grpc = GRPCServer()
    private let server: HTTPServer
    let client: EtcdCaller
    private(set) var logins = 0
    private(set) var watches = 0
    /// The latest request received on a watch stream.
    private(set) var watchRequest: WatchRequest?
    /// What to do with a login, given its number.
    var logIn: (GRPCServerCall, Int) -> Void = { call, number in call.reply(AuthenticateResponse(token: "\(number)")) }
    /// The reply to a watch, given its number.
    var watch: (Int) -> WatchResponse = { _ in WatchResponse(header: ResponseHeader(revision: 7), created: true) }
    /// The TTL in replies to renewals, in seconds. Zero means the lease has expired.
    var ttl: Int64 = 1
    private(set) var renewals = 0
    /// The first renewal that gets no reply. Later ones on the same stream get none either.
    var silentRenewal: Int?
    /// Whether renewals on other streams also go unanswered from then on.
    var staysSilent = false
    /// How long a reply to a renewal takes, in nanoseconds.
    var delay: UInt64 = 0

    init() throws {
        server = HTTPServer(on: loop, limits: HTTPLimits(), service: grpc)
        let address = try server.listen(at: Endpoint("127.0.0.1:0")!.resolve()[0])
        var settings = ClientSettings(endpoints: ["\(address)"])
        settings.user = ("root", "secret")
        settings.requestTimeout = 100_000_000
        client = try EtcdCaller(settings, on: loop)
        grpc.unary(AuthenticateRequest.path) { [unowned self] call, _ in
            logins += 1
            logIn(call, logins)
        }
        grpc.stream("/etcdserverpb.Watch/Watch") { [unowned self] _ in self }
        grpc.stream("/etcdserverpb.Lease/LeaseKeepAlive") { [unowned self] _ in LeaseHandler(self) }
    }

    deinit {
        client.close()
        loop.close()
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        watches += 1
        watchRequest = try? WatchRequest(decoding: ByteSlice(copying: message))
        call.send(watch(watches))
    }

    private final class LeaseHandler: GRPCCallHandler {
        unowned let server: SessionServer
        private var isSilent = false
        private var timer: Timer?
        init(_ server: SessionServer) { self.server = server }

        func call(_ call: GRPCServerCall, received message: ByteView) {
            server.renewals += 1
            if server.renewals == server.silentRenewal { isSilent = true }
            if server.staysSilent, let first = server.silentRenewal, server.renewals >= first { isSilent = true }
            guard !isSilent else { return }
            let reply = LeaseKeepAliveResponse(id: 7, ttl: server.ttl)
            guard server.delay > 0 else { return call.send(reply) }
            timer = Timer(on: server.loop) { call.send(reply) }
            timer?.start(after: server.delay)
        }
    }
}

@Suite struct SessionTests {
    @Test("a watch that is canceled during the login is not created")
    func watchCanceledDuringLogin() throws {
        let server = try SessionServer()
        var pendingLogin: GRPCServerCall?
        server.logIn = { call, number in
            if number == 1 { pendingLogin = call } else { call.reply(AuthenticateResponse(token: "2")) }
        }
        let watcher = server.client.watch(WatchCreateRequest(key: "a")) { _ in Issue.record("the watch was canceled") }
        #expect(server.loop.run { pendingLogin != nil })
        watcher.cancel()
        pendingLogin?.reply(AuthenticateResponse(token: "1"))
        // Once a second watch has been created, we know that the client has a token.
        var hasToken = false
        server.client.watch(WatchCreateRequest(key: "b")) { _ in hasToken = true }
        #expect(server.loop.run { hasToken })
        #expect(server.watches == 1)
    }

    @Test("a watch keeps retrying when its login times out")
    func watchSurvivesLoginTimeouts() throws {
        let server = try SessionServer()
        // The first logins get no reply.
        server.logIn = { call, number in if number > 2 { call.reply(AuthenticateResponse(token: "1")) } }
        var results: [Result<WatchResponse, GRPCStatus>] = []
        server.client.watch(WatchCreateRequest(key: "a")) { results.append($0) }
        #expect(server.loop.run { !results.isEmpty })
        #expect((try? results.first?.get())?.created == true)
    }

    @Test("a watch logs in again when its token expires, but fails if new tokens are rejected too")
    func watchRefreshesExpiredToken() throws {
        let server = try SessionServer()
        let text = "rpc error: code = Unauthenticated desc = \(APIError.invalidAuthToken.text)"
        let rejection = WatchResponse(created: true, canceled: true, cancelReason: text)
        server.watch = { $0 == 1 ? rejection : WatchResponse(header: ResponseHeader(revision: 7), created: true) }
        var results: [Result<WatchResponse, GRPCStatus>] = []
        server.client.watch(WatchCreateRequest(key: "a")) { results.append($0) }
        #expect(server.loop.run { !results.isEmpty })
        #expect((try? results.first?.get())?.canceled == false && server.logins == 2)

        server.watch = { _ in rejection }
        results = []
        server.client.watch(WatchCreateRequest(key: "b")) { results.append($0) }
        #expect(server.loop.run { !results.isEmpty })
        #expect(results == [.failure(GRPCStatus(.cancelled, text))])
    }

    @Test("a reply to a progress request doesn't change the revision a watch resumes from")
    func progressReplyKeepsResumeRevision() throws {
        let server = try SessionServer()
        let text = "rpc error: code = Unauthenticated desc = \(APIError.invalidAuthToken.text)"

        // Request 1 creates the watch at revision 7, so it must resume at 8. Requests 2 and 3 ask for progress: the
        // first is told revision 9, and the second is rejected for an expired token.
        server.watch = { number in
            switch number {
            case 2: WatchResponse(header: ResponseHeader(revision: 9), watchID: -1)
            case 3: WatchResponse(canceled: true, cancelReason: text)
            default: WatchResponse(header: ResponseHeader(revision: 7), created: true)
            }
        }
        var count = 0
        let watcher = server.client.watch(WatchCreateRequest(key: "a")) { _ in count += 1 }
        for number in 1...2 {
            #expect(server.loop.run { count == number })
            watcher.requestProgress()
        }
        // The third response ends the watch, and the client creates it again.
        #expect(server.loop.run { count == 3 })
        #expect(server.watchRequest?.requestUnion == .createRequest(WatchCreateRequest(key: "a", startRevision: 8)))
    }

    @Test("a lease is renewed three times per TTL, until the server reports that it has expired")
    func renewsLeaseUntilExpired() throws {
        let server = try SessionServer()
        var results: [Result<LeaseKeepAliveResponse, GRPCStatus>] = []
        server.client.keepAlive(7) { results.append($0) }
        let startTime = EventLoop.preciseNow
        #expect(server.loop.run { server.renewals == 4 })
        // Four renewals span three intervals, which add up to the TTL of one second.
        #expect(EventLoop.preciseNow - startTime >= 990_000_000)
        server.ttl = 0
        #expect(server.loop.run { results.last == .failure(GRPCStatus(.notFound, APIError.leaseNotFound.text)) })
        // Four successful renewals, followed by the failure.
        #expect(results.count == 5)
    }

    @Test("an unanswered renewal is retried on a new stream", arguments: [1, 3])
    func retriesUnansweredRenewal(renewal: Int) throws {
        let server = try SessionServer()
        server.silentRenewal = renewal
        var results: [Result<LeaseKeepAliveResponse, GRPCStatus>] = []
        server.client.keepAlive(7) { results.append($0) }
        #expect(server.loop.run { results.count == 4 })
        #expect(results.allSatisfy { (try? $0.get())?.ttl == 1 })
        // Four renewals were answered, and one wasn't.
        #expect(server.renewals == 5)
    }

    @Test("a slow renewal reply is accepted even if the client has already retried")
    func acceptsSlowRenewalReply() throws {
        let server = try SessionServer()
        server.ttl = 60
        server.delay = 1_500_000_000
        var results: [Result<LeaseKeepAliveResponse, GRPCStatus>] = []
        server.client.keepAlive(7) { results.append($0) }
        #expect(server.loop.run { !results.isEmpty })
        #expect(results == [.success(LeaseKeepAliveResponse(id: 7, ttl: 60))])
    }

    @Test("a huge TTL from a faulty server doesn't crash the client")
    func survivesHugeTTL() throws {
        let server = try SessionServer()
        server.ttl = .max
        var results: [Result<LeaseKeepAliveResponse, GRPCStatus>] = []
        server.client.keepAlive(7) { results.append($0) }
        #expect(server.loop.run { !results.isEmpty })
        #expect(results == [.success(LeaseKeepAliveResponse(id: 7, ttl: .max))])
    }

    @Test("if no renewal is ever answered, keepalive fails at the expiry time it was given")
    func failsAtInitialExpiry() throws {
        let server = try SessionServer()
        server.silentRenewal = 1
        server.staysSilent = true
        var results: [Result<LeaseKeepAliveResponse, GRPCStatus>] = []
        let startTime = EventLoop.preciseNow
        server.client.keepAlive(7, until: server.loop.now + 1_500_000_000) { results.append($0) }
        #expect(server.loop.run { !results.isEmpty })
        #expect(results == [.failure(GRPCStatus.leaseNotRenewed)])
        #expect(1_490_000_000..<4_000_000_000 ~= EventLoop.preciseNow - startTime)
    }

    @Test("the TTL counts from when the renewal was sent, not from when its reply arrived")
    func countsTTLFromRequest() throws {
        let server = try SessionServer()
        server.delay = 700_000_000
        server.silentRenewal = 2
        server.staysSilent = true
        var results: [Result<LeaseKeepAliveResponse, GRPCStatus>] = []
        let startTime = EventLoop.preciseNow
        server.client.keepAlive(7) { results.append($0) }
        #expect(server.loop.run { results.count == 2 })
        // Counting the one-second TTL from the reply would have taken 1.7 seconds.
        #expect(EventLoop.preciseNow - startTime < 1_600_000_000)
    }

    @Test("new endpoints must use TLS if the old ones do")
    func rejectsSwitchingEndpointsToTLS() throws {
        let client = try EtcdCaller(ClientSettings(endpoints: ["127.0.0.1:1"]))
        defer { client.close() }
        try client.setEndpoints(["http://127.0.0.1:2"])
        #expect { try client.setEndpoints(["https://127.0.0.1:2"]) } throws: { "\($0)".contains("use TLS") }
    }
}
