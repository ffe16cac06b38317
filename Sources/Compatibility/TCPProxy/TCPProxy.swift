// TCPProxy.swift: a TCP proxy that gives the whole cluster a single endpoint. START HERE.
//
// An application that knows only one endpoint loses access to etcd when that member fails. Running a proxy next to it
// adds failover without changing the application. The proxy listens on a fixed address and forwards each connection
// to a member that's up:
//
//     application --> 127.0.0.1:23790 --> 10.0.0.1:2379     can't connect: avoided for a minute (--retry-delay)
//                                 '-----> 10.0.0.2:2379     the next member in round-robin order
//
// The proxy copies bytes without interpreting them, so TLS works end to end between the application and the member.
// If a member fails, its connections close, and the application reaches another member when it reconnects.
//
// etcd calls this command `etcd gateway`. It has nothing to do with the JSON gateway (GatewayCall.swift).
//
// READ NEXT  TCPProxyCommand.swift, which parses the command line

internal import Bytes
internal import EtcdServer
internal import EventLoop
internal import HTTP
internal import ServerSettings

final class TCPProxy {
    /// A member that we can forward connections to.
    struct Target {
        let endpoint: Endpoint
        /// Members with a lower number are preferred.
        var priority = 0
        /// After a failure, other members are tried first until this time (nanoseconds on the event loop's clock).
        var avoidedUntil: UInt64 = 0
    }

    private var targets: [Target]
    /// The round-robin offset, which advances with each connection.
    private var rotation = 0
    /// How long to avoid a member after a failure, in nanoseconds.
    private let retryDelay: UInt64
    private let loop: EventLoop
    private let log: ServerLog

    init(to targets: [Target], retryDelay: UInt64, on loop: EventLoop, log: ServerLog) {
        self.targets = targets
        self.retryDelay = retryDelay
        self.loop = loop
        self.log = log
    }

    /// Forwards a connection that has just been accepted.
    func forward(_ client: Socket) {
        // Order the members round-robin. Those that failed recently go last, but we still try them if all others fail.
        rotation += 1
        let rotated = targets.indices.map { ($0 + rotation) % targets.count }
        let now = loop.now
        let preferred = rotated.filter { targets[$0].avoidedUntil <= now }
        connect(
            client,
            toFirstOf: sortedByPriority(preferred) + sortedByPriority(rotated.filter { !preferred.contains($0) }))
    }

    /// Sorts by priority, keeping the round-robin order among members with equal priority.
    private func sortedByPriority(_ order: [Int]) -> [Int] {
        Set(order.map { targets[$0].priority }).sorted().flatMap { priority in
            order.filter { targets[$0].priority == priority }
        }
    }

    /// Tries the targets at the indexes in `order` until one accepts. Closes the client's connection if none does.
    private func connect(_ client: Socket, toFirstOf order: [Int]) {
        guard let first = order.first else { return client.close() }
        let endpoint = targets[first].endpoint
        loop.resolve(endpoint) { [self] result in
            guard case .success(let addresses) = result, !addresses.isEmpty else {
                avoid(first, because: "the host name is unknown")
                return connect(client, toFirstOf: Array(order.dropFirst()))
            }
            connect(client, toOneOf: addresses) { [self] reason in
                avoid(first, because: reason)
                connect(client, toFirstOf: Array(order.dropFirst()))
            }
        }
    }

    /// A name can have several addresses, such as those of all members. `refused` is called if none accepts the
    /// connection.
    private func connect(
        _ client: Socket, toOneOf addresses: [SocketAddress], refused: @escaping (String) -> Void
    ) {
        _ = ForwardingSocket(to: addresses[0], from: client) { [self] reason in
            if addresses.count == 1 { return refused(reason) }
            connect(client, toOneOf: Array(addresses.dropFirst()), refused: refused)
        }
    }

    private func avoid(_ index: Int, because reason: String) {
        targets[index].avoidedUntil = loop.now + retryDelay
        log.warn("deactivated endpoint") {
            $0.text("address", "\(targets[index].endpoint)")
            $0.text("interval", "\(retryDelay / 1_000_000_000)s")
            $0.text("error", reason)
        }
    }
}

/// One side of a forwarded connection, facing either the client or the member. Its socket retains it.
private final class ForwardingSocket: SocketHandler {
    /// How long to wait for a member to accept, in nanoseconds. The kernel would keep trying for two minutes.
    private static let connectTimeout: UInt64 = 3_000_000_000
    /// Backpressure: we stop reading from the other side once more than this many bytes are waiting to be sent.
    private static let maxWaitingBytes = 256 * 1024

    private var socket: Socket!
    /// The opposite side of the connection.
    private var other: ForwardingSocket?
    /// What the other end has received and this one has not sent yet.
    private var sendBuffer = ByteBuffer()
    /// Called with the reason if the member does not accept the connection.
    private var refused: ((String) -> Void)?
    private let timeout = Deadline()

    /// Connects to a member, and then starts to forward.
    init(to member: SocketAddress, from client: Socket, refused: @escaping (String) -> Void) {
        self.refused = refused
        other = ForwardingSocket(client)
        socket = Socket.connect(to: member, on: client.loop, handler: self)
        timeout.action = { [unowned self] in socket.close() }
        client.loop.deadlines.arm(timeout, after: Self.connectTimeout)
    }

    private init(_ client: Socket) { socket = client }

    func socketConnected(_ socket: Socket) {
        refused = nil
        socket.loop.deadlines.cancel(timeout)
        guard let other else { return socket.close() }

        // The member has accepted, so link the two sides and start reading. Nothing has been read from the client until
        // now, which is why a failed attempt can be retried on another member.
        other.other = self
        other.socket.handler = other
        other.socket.startReading()
        socket.startReading()
    }

    func socket(_ socket: Socket, received bytes: ByteView) {
        guard let other else { return }
        other.sendBuffer.append(bytes)
        other.socket.wantsFlush()
        if other.sendBuffer.count > Self.maxWaitingBytes { socket.pauseReading() }
    }

    /// Hands buffered bytes to the socket, and resumes the other side once they're gone. Returns whether any remain.
    func socket(_ socket: Socket, produce output: inout ByteBuffer, limit: Int) -> Bool {
        let part = sendBuffer.view.prefix(min(limit, sendBuffer.count))
        output.append(part)
        sendBuffer.consume(part.count)
        if sendBuffer.isEmpty { other?.socket.startReading() }
        return !sendBuffer.isEmpty
    }

    func socketReachedEnd(_ socket: Socket) { other?.socket.finish() }

    func socketClosed(_ socket: Socket, error: SystemError?) {
        socket.loop.deadlines.cancel(timeout)
        if let refused { return refused(error.map { "\($0)" } ?? "it does not respond") }
        other?.socket.finish()
        other = nil
    }
}
