// GRPCChannel.swift: a client's connections to a service.
//
// A channel has one endpoint per member, because a client can send its calls to any member of a cluster. Each endpoint
// has its own connection, with these states:
//
//     idle --> resolving, connecting --> ready --(GOAWAY, connection lost)--> idle
//                     |                                                        ^
//                     +--(failure)--> waiting, longer each time ---------------+
//
// Calls are distributed over the ready endpoints in turn. If no endpoint is ready, a call waits for one. When all
// endpoints have failed to connect, the call fails with the latest error, unless `waitsForReady` is set.
//
// A server limits the number of concurrent streams per connection, and further calls wait until one ends. A watch may
// never end, so a channel that carries many clients' calls opens another connection instead (`addsConnections`).
//
// A call is safe to retry if no server has processed it: there was no connection, or the server refused the stream
// (REFUSED_STREAM). `GRPCClientCall.reachedServer` tracks this. If a server may have processed the call, only the
// application knows whether a retry is safe.
//
// SHOWN BY  GRPCClientTests
// READ NEXT  GRPCClientCall.swift

package import EventLoop
package import HTTP
package import HTTP2Session
package import TLS

package struct GRPCChannelOptions: Sendable {
    /// The connect timeout in nanoseconds, including the TLS handshake. We then wait as long again for the server's
    /// first frame.
    package var connectTimeout: UInt64 = 20_000_000_000
    /// When to check that the server is still reachable. Nil for never.
    package var keepalive: ClientKeepalive?
    /// The maximum size of a received message after decompression.
    package var maxReceiveBytes = 4 * 1024 * 1024
    /// The maximum size of a sent message.
    package var maxSendBytes = Int(Int32.max)
    /// Each call's flow-control window: the most that the server can send per round trip, and the most that can still
    /// arrive after the call sets `holdsMessages`.
    package var windowBytes: Int32 = 1 << 20
    /// The pauses between failed attempts to connect.
    package var backoff = Backoff()
    /// The value of the `user-agent` field.
    package var userAgent = "grpc-swift-etcd/1.0"
    /// The name in the server's certificate and in `:authority`. Nil for the endpoint's host.
    package var serverName: String?
    /// Whether to open another connection if a call finds no free stream.
    package var addsConnections = false

    /// Uses gRPC's defaults.
    package init() {}
}

/// What can happen to the connection to an endpoint.
package enum ConnectionChange: Sendable {
    case opened
    case failed(reason: String, cause: CloseCause?)
    case closed(reason: String)
}

/// Sends calls to one or more endpoints of the same service.
package final class GRPCChannel {
    let loop: EventLoop
    let options: GRPCChannelOptions
    private let tls: TLSContext?
    private let scratch = TransportScratch()
    private var endpoints: [ChannelEndpoint] = []
    /// The index at which the next round-robin search starts.
    private var nextEndpoint = 0
    /// Calls that don't have a stream yet, oldest first.
    private var waiting: [GRPCClientCall] = []
    private(set) var isClosed = false
    /// The error of the last failed attempt to connect, in the wording of Go clients.
    package private(set) var lastConnectionError: String?
    private(set) var lastDialCause: CloseCause?
    /// Called when a connection opens, fails or closes. It must not call back into the channel.
    package var observer: ((Endpoint, ConnectionChange) -> Void)?

    /// Uses TLS if `tls` is given. The channel connects when it is first used.
    package init(
        to addresses: [Endpoint], tls: TLSContext? = nil, options: GRPCChannelOptions = GRPCChannelOptions(),
        on loop: EventLoop
    ) {
        precondition(!addresses.isEmpty, "a channel without endpoints")
        self.loop = loop
        self.options = options
        self.tls = tls
        setEndpoints(addresses)
    }

    /// Replaces the endpoints. Connections to endpoints that remain are kept. The others are closed
    /// immediately, and their calls fail.
    package func setEndpoints(_ addresses: [Endpoint]) {
        let old = endpoints
        endpoints = addresses.map { address in
            old.first { $0.endpoint == address } ?? ChannelEndpoint(address, of: self)
        }
        for endpoint in old where !endpoints.contains(where: { $0 === endpoint }) { endpoint.close() }
        nextEndpoint = 0
    }

    /// A channel to the same endpoints, with its own connections and flow-control window.
    package func duplicate(windowBytes: Int32) -> GRPCChannel {
        var options = options
        options.windowBytes = windowBytes
        return GRPCChannel(to: addresses, tls: tls, options: options, on: loop)
    }

    /// The number of connected endpoints.
    package var readyCount: Int { endpoints.count { $0.isReady } }

    package var addresses: [Endpoint] { endpoints.map(\.endpoint) }

    /// Connects to all endpoints now, without waiting for the first call.
    package func connect() { for endpoint in endpoints { endpoint.connectIfIdle() } }

    /// Steers the next call away from the endpoint that left `call` unanswered, if another one is ready.
    package func failOver(from call: GRPCClientCall) {
        connect()
        guard let index = endpoints.firstIndex(where: { $0.endpoint == call.endpoint }) else { return }
        nextEndpoint = (index + 1) % endpoints.count
    }

    /// Closes all connections. All calls fail.
    package func close() {
        guard !isClosed else { return }
        isClosed = true
        for endpoint in endpoints { endpoint.close() }
        let calls = waiting
        waiting = []
        for call in calls { call.fail(GRPCStatus(.cancelled, "grpc: the client connection is closing")) }
    }

    // MARK: Calls

    /// Starts a call. It is sent when a connection is ready. `timeout` is in nanoseconds.
    package func call(
        _ path: String, metadata: HeaderList? = nil, timeout: UInt64? = nil, waitsForReady: Bool = false,
        handler: any GRPCClientHandler
    ) -> GRPCClientCall {
        let call = GRPCClientCall(path, metadata: metadata, timeout: timeout, channel: self, handler: handler)
        call.waitsForReady = waitsForReady
        submit(call)
        return call
    }

    /// Queues a new or retried call, and starts it right away if a connection has a free stream.
    func submit(_ call: GRPCClientCall) {
        guard !isClosed else { return call.fail(GRPCStatus(.cancelled, "grpc: the client connection is closing")) }
        waiting.append(call)
        dispatch()
    }

    /// Removes a call that ended while it was still queued.
    func forget(_ call: GRPCClientCall) { waiting.removeAll { $0 === call } }

    /// Sends waiting calls on connections that can take another stream. If all endpoints have failed, calls without
    /// `waitsForReady` fail.
    func dispatch() {
        while let call = waiting.first {
            guard let (endpoint, connection) = pickConnection() else { break }
            waiting.removeFirst()
            call.endpoint = endpoint.endpoint
            call.start(on: connection, authority: endpoint.authority, isTLS: isTLS)
        }

        // Any remaining calls need a new connection.
        guard !waiting.isEmpty, !isClosed else { return }
        for endpoint in endpoints {
            if options.addsConnections { endpoint.setAsideIfFull() }
            endpoint.connectIfIdle()
        }

        // If no endpoint is reachable, fail fast instead of letting calls wait for their deadlines.
        guard endpoints.allSatisfy(\.hasFailed) else { return }
        let failed = waiting.filter { !$0.waitsForReady }
        waiting.removeAll { !$0.waitsForReady }
        let reason = "connection error: desc = \"\(lastConnectionError ?? "no connection")\""
        for call in failed { call.fail(GRPCStatus(.unavailable, reason, dialCause: lastDialCause)) }
    }

    /// Picks the next endpoint that has a free stream, in round-robin order.
    private func pickConnection() -> (ChannelEndpoint, HTTP2ClientConnection)? {
        for step in 0..<endpoints.count {
            let index = (nextEndpoint + step) % endpoints.count
            if let connection = endpoints[index].available {
                nextEndpoint = (index + 1) % endpoints.count
                return (endpoints[index], connection)
            }
        }
        return nil
    }

    /// Records a failed connection attempt, which may cause the queued calls to fail.
    func failed(_ endpoint: ChannelEndpoint, _ reason: String, cause: CloseCause?) {
        lastConnectionError = reason
        lastDialCause = cause
        dispatch()
    }

    func connect(
        to address: SocketAddress, host: String, for delegate: any HTTP2ClientDelegate
    ) throws(TLSError) -> HTTP2ClientConnection {
        tls?.refresh(at: loop.now)
        let session = try tls?.makeSession(host: options.serverName ?? host)
        return HTTP2ClientConnection(
            to: address, tls: session, within: options.connectTimeout, keepalive: options.keepalive,
            windowBytes: options.windowBytes, on: loop, scratch: scratch, delegate: delegate)
    }

    private var isTLS: Bool { tls != nil }
}

/// One server of a channel, with its connection.
final class ChannelEndpoint: HTTP2ClientDelegate {
    private enum Stage {
        case idle
        case connecting
        case ready
        /// Backing off after a failed attempt.
        case waiting
        case closed
    }

    let endpoint: Endpoint
    private unowned let channel: GRPCChannel
    private var stage = Stage.idle
    private var connection: HTTP2ClientConnection?
    /// Connections that were full, or that the server is closing. Each one stays until its streams have ended.
    private var olderConnections: [HTTP2ClientConnection] = []
    /// The host's addresses that the current attempt hasn't tried yet.
    private var untried: [SocketAddress] = []
    private var backoff: Backoff
    /// Ends the pause after a failed attempt.
    private let backoffTimer = Deadline()
    /// Whether an attempt to connect has failed since the last one that succeeded.
    private(set) var hasFailed = false

    init(_ endpoint: Endpoint, of channel: GRPCChannel) {
        self.endpoint = endpoint
        self.channel = channel
        backoff = channel.options.backoff
        backoffTimer.action = { [unowned self] in
            stage = .idle
            connectIfIdle()
        }
    }

    var isReady: Bool { stage == .ready }

    /// A connection with a free stream. The newest one is preferred, so that the earlier ones become empty.
    var available: HTTP2ClientConnection? {
        stage == .ready && connection?.hasCapacity == true ? connection : olderConnections.first(where: \.hasCapacity)
    }

    /// The value of the `:authority` header, HTTP/2's equivalent of Host.
    var authority: String {
        if let name = channel.options.serverName { return name }
        if case .tcp = endpoint { return endpoint.description }
        return "localhost"
    }

    func connectIfIdle() {
        guard stage == .idle else { return }
        stage = .connecting
        // DNS lookups run on another thread. Skipping them for a numeric address saves a command-line tool from
        // starting any threads.
        if let address = endpoint.numericAddress {
            untried = [address]
            return connectNext()
        }
        channel.loop.resolve(endpoint) { [weak self] result in
            guard let self, stage == .connecting else { return }
            switch result {
            case .success(let addresses):
                untried = addresses
                connectNext()
            case .failure(let error): fail("\(error)")
            }
        }
    }

    /// Tries the host's next address. If that fails, `clientClosed` moves on to the one after it.
    private func connectNext() {
        guard !untried.isEmpty else { return fail("no address for \(endpoint)") }
        do throws(TLSError) {
            connection = try channel.connect(to: untried.removeFirst(), host: endpoint.host, for: self)
        } catch {
            fail("\(error)")
        }
    }

    /// Gives up on this attempt and schedules another one after the backoff delay.
    private func fail(_ reason: String, cause: CloseCause? = nil) {
        stage = .waiting
        hasFailed = true
        channel.loop.deadlines.arm(backoffTimer, after: backoff.next())
        channel.observer?(endpoint, .failed(reason: reason, cause: cause))
        channel.failed(self, "transport: Error while dialing: \(reason)", cause: cause)
    }

    /// Sets a full connection aside so that a new one is opened. That wouldn't help if the server allows no streams at
    /// all, so the connection must have at least one.
    func setAsideIfFull() {
        if stage == .ready, let connection, !connection.hasCapacity, connection.openStreams > 0 { setAside(connection) }
    }

    private func setAside(_ current: HTTP2ClientConnection) {
        olderConnections.append(current)
        stage = .idle
        connection = nil
    }

    func close() {
        stage = .closed
        channel.loop.deadlines?.cancel(backoffTimer)
        connection?.close()
        for connection in olderConnections { connection.close() }
    }

    func clientReady(_ client: HTTP2ClientConnection) {
        guard client === connection, stage == .connecting else { return }
        stage = .ready
        hasFailed = false
        backoff.reset()
        channel.observer?(endpoint, .opened)
        channel.dispatch()
    }

    func clientDraining(_ client: HTTP2ClientConnection) {
        guard client === connection, stage == .ready else { return }
        setAside(client)
        channel.dispatch()
    }

    func clientHasCapacity(_ client: HTTP2ClientConnection) {
        channel.dispatch()

        // Close an older connection once its last stream has ended.
        if client !== connection, client.openStreams == 0 { client.drain() }
    }

    func clientClosed(_ client: HTTP2ClientConnection, reason: String) {
        olderConnections.removeAll { $0 === client }
        guard client === connection else { return }
        connection = nil
        switch stage {
        case .connecting: if untried.isEmpty { fail(reason, cause: client.closeCause) } else { connectNext() }
        case .ready:
            // After losing a connection that worked, connect again without a pause, as soon as a call is waiting. Only
            // failed attempts cause a pause.
            stage = .idle
            channel.observer?(endpoint, .closed(reason: reason))
            channel.dispatch()
        case .idle, .waiting, .closed: break
        }
    }
}
