// HTTPServer.swift: accepts connections and shuts them down.
//
//     HTTPServer --- Listener (a port, plain or TLS)
//         |      \-- Listener (a Unix socket)
//         +-- ServerConnection --- Transport --- Socket
//         |         \--- HTTP/1.1 or HTTP/2 --- exchanges --> service
//         +-- ServerConnection ...
//
// For a graceful stop, `shutdown` closes the listeners. Idle connections end immediately, and the others after their
// current requests. Any that remain after the grace period are closed.
//
// SHOWN BY  HTTP1ServerTests, HTTP2LimitTests
// READ NEXT  ServerConnection.swift

internal import Bytes
package import EventLoop
internal import HTTP2Session
package import TLS

/// Serves HTTP on any number of addresses. A server belongs to one event loop.
package final class HTTPServer {
    package let service: any HTTPService
    package let limits: HTTPLimits
    package let counters = HTTPCounters()
    package let clientMemory: ClientMemory
    /// Receives events that operators should see in the log.
    package var report: ((HTTPEvent) -> Void)?

    /// Whether the certificate of a client must be valid for its address (CertificateAddress.swift).
    package var checksAddresses = false

    /// While true, new connections wait in the kernel. A process that is still starting uses this, so that its clients
    /// wait instead of getting an error. It may wait for other members for days, while clients connect and give up. If
    /// it accepted their connections, they would use all file descriptors, and it could not reach the members.
    package var isAcceptPaused = false {
        didSet { for listener in listeners { listener.isAcceptPaused = isAcceptPaused } }
    }

    let loop: EventLoop
    let scratch = TransportScratch()
    /// The allocator for the HTTP/2 sessions of this server.
    let memory = SessionMemory()
    /// How often each connection checks its time limits, in nanoseconds: a quarter of the shortest limit, but at
    /// least 20 ms and at most 5 s.
    let checkInterval: UInt64
    private var listeners: [Listener] = []
    private var connections: [ObjectIdentifier: ServerConnection] = [:]
    /// How many connections each host has. Clients on a Unix socket have no host.
    private var countsByHost: [String?: Int] = [:]
    /// The callback passed to `shutdown`. Non-nil while a shutdown is in progress.
    private var whenEnded: (() -> Void)?
    private let graceTimer = Deadline()

    /// Without `memory`, the server has a budget of its own.
    package init(
        on loop: EventLoop, limits: HTTPLimits = HTTPLimits(), memory: ClientMemory? = nil, service: any HTTPService
    ) {
        self.loop = loop
        clientMemory = memory ?? ClientMemory(on: loop)
        self.limits = limits
        self.service = service
        let shortest = [
            limits.headTime, limits.wholeHeadTime, limits.idleTime, limits.writeTime, limits.bodyTime,
            limits.pings?.serverInterval ?? .max, limits.pings?.serverTimeout ?? .max,
        ].min()!
        checkInterval = min(max(shortest / 4, 20_000_000), 5_000_000_000)
    }

    /// Listens on one more address, with TLS if `tls` is given. With `acceptsPlain`, clients may also connect without
    /// it. For port 0, the kernel chooses the port. Returns the actual address.
    @discardableResult
    package func listen(
        at address: SocketAddress, sharesPort: Bool = false, tls: TLSContext? = nil, acceptsPlain: Bool = false
    ) throws(SystemError) -> SocketAddress {
        let listener = try Listener(at: address, sharesPort: sharesPort, on: loop) { [weak self] socket in
            if let self { accept(socket, tls: tls, acceptsPlain: acceptsPlain) } else { socket.close() }
        }
        listener.isAcceptPaused = isAcceptPaused
        listeners.append(listener)
        return listener.address
    }

    /// Starts serving a new connection, unless we're shutting down or have no room for it.
    package func accept(_ socket: Socket, tls: TLSContext? = nil, acceptsPlain: Bool = false) {
        counters.accepted += 1
        guard whenEnded == nil, connections.count < limits.connections || makeRoom(for: socket.peer.host) else {
            if whenEnded == nil {
                reached(.connections, socket.peer, "is above the limit of \(limits.connections) connections; closed")
            }
            socket.close()
            return
        }
        var session: TLSSession?
        if let tls {
            // Pick up rotated certificate files, so that renewing them doesn't require a restart.
            tls.refresh(at: loop.now)
            do throws(TLSError) {
                let peer = socket.peer
                let checksAddress = checksAddresses
                session = try tls.makeSession { checksAddress ? $0.problem(from: peer) : nil }
            } catch {
                reached(.handshakeFailed, socket.peer, "\(error)")
                return socket.close()
            }
        }
        let connection = ServerConnection(socket, session: session, server: self)
        connection.transport.checksNames = checksAddresses
        connections[ObjectIdentifier(connection)] = connection
        countsByHost[connection.account.peer.host, default: 0] += 1
        counters.open = connections.count
        connection.open(acceptsPlain: acceptsPlain)
    }

    /// At the connection limit, keeps one host from locking out the rest. If `host` has less than its fair share,
    /// closes the newest connection of the host that has the most. Returns whether it made room.
    private func makeRoom(for host: String?) -> Bool {
        let hostCount = countsByHost[host, default: 0]
        guard hostCount < limits.connections / (countsByHost.count + 1) else { return false }
        let candidates = connections.values.lazy.map(\.account).filter { !$0.isClosed }
        let highestCount = countsByHost.values.max() ?? 0
        let hosts = Set(countsByHost.filter { $0.value == highestCount }.keys)
        guard let newest = candidates.filter({ hosts.contains($0.peer.host) }).max(by: { $0.number < $1.number })
        else { return false }
        reached(.connections, newest.peer, "has \(highestCount) of \(limits.connections) connections; closed one")
        newest.closeConnection()
        return true
    }

    /// Removes a closed connection. If it was the last one, that completes a pending shutdown.
    func forget(_ connection: ServerConnection) {
        connections[ObjectIdentifier(connection)] = nil
        let host = connection.account.peer.host
        let remaining = countsByHost[host, default: 0] - 1
        countsByHost[host] = remaining > 0 ? remaining : nil
        counters.open = connections.count
        if connections.isEmpty { reportEnd() }
    }

    func count(_ limit: HTTPLimit) { counters.limits[limit, default: 0] += 1 }

    /// Counts a limit that a client has hit, and reports it for the server's logs.
    func reached(_ limit: HTTPLimit, _ peer: SocketAddress, _ explanation: String) {
        count(limit)
        report?(HTTPEvent(limit: limit, peer: peer, explanation: explanation))
    }

    // MARK: Ending

    /// Accepts no more connections, and closes each open one when its requests are complete, or after `nanoseconds` at
    /// the latest. Calls `ended` when all are closed.
    package func shutdown(within nanoseconds: UInt64, ended: @escaping () -> Void) {
        stopListening()
        whenEnded = ended
        guard !connections.isEmpty else { return reportEnd() }
        for connection in connections.values { connection.drain() }
        graceTimer.action = { [weak self] in self?.closeAll() }
        loop.deadlines.arm(graceTimer, after: nanoseconds)
    }

    private func stopListening() {
        for listener in listeners { listener.close() }
        listeners.removeAll()
    }

    /// Closes all listeners and connections immediately.
    package func closeAll() {
        stopListening()
        for connection in connections.values { connection.close() }
    }

    private func reportEnd() {
        loop.deadlines.cancel(graceTimer)
        let ended = whenEnded
        whenEnded = nil
        ended?()
    }
}
