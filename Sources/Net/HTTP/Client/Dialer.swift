// Dialer.swift: connects to a host that has several addresses, not all of which may work.
//
// A DNS name can include a stale record, or an address on a network that we can't reach. Such an address often doesn't
// refuse the connection but drops our packets, so trying one at a time would use up the whole connect timeout. Instead,
// we give each attempt a head start of 250 ms and then race the next address against it ("Happy Eyeballs", RFC 8305):
//
//     10.0.0.7    connect ................................ closed
//     10.0.0.8              (250 ms)  connect --> connected
//
// Nothing is sent before there's a winner, so a request never reaches two servers.
//
// SHOWN BY  Tests/Processes/Cluster/test_peer_dns.py

internal import EventLoop

final class Dialer {
    private static let headStart: UInt64 = 250_000_000

    /// The sockets that are still connecting.
    private(set) var attempts: [Socket] = []
    private var untried: ArraySlice<SocketAddress>
    private let source: SocketAddress?
    private let loop: EventLoop
    private unowned let handler: any SocketHandler
    private let nextAttemptTimer = Deadline()

    /// Starts connecting to the first address. `handler` gets the events of all attempts, and must call `stop`.
    init(_ addresses: [SocketAddress], from source: SocketAddress?, on loop: EventLoop, handler: any SocketHandler) {
        untried = addresses[...]
        self.source = source
        self.loop = loop
        self.handler = handler
        nextAttemptTimer.action = { [unowned self] in tryNext() }
        tryNext()
    }

    private func tryNext() {
        guard let address = untried.popFirst() else { return }
        attempts.append(Socket.connect(to: address, from: source, on: loop, handler: handler))
        if !untried.isEmpty { loop.deadlines.arm(nextAttemptTimer, after: Self.headStart) }
    }

    /// Moves on from a socket that couldn't connect. Returns one that's still trying, or nil if all have failed.
    func attempt(replacing failed: Socket) -> Socket? {
        attempts.removeAll { $0 === failed }
        tryNext()
        return attempts.first
    }

    /// Closes all other attempts without notifying the handler.
    func stop(keeping kept: Socket) {
        loop.deadlines?.cancel(nextAttemptTimer)
        for socket in attempts where socket !== kept {
            socket.handler = nil
            socket.close()
        }
    }
}
