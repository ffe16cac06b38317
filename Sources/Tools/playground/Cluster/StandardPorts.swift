// StandardPorts.swift: lets n1, n2 and n3 serve clients on the ports that other guides assume.
//
// etcdctl connects to port 2379 by default, and a local cluster's other two members traditionally use 22379 and 32379.
// Only one cluster on a machine can have those ports, and the tutorials need them too. So a cluster only takes them if
// it was created with --standard-ports, or if it's a temporary one that someone is watching in a terminal.
//
// A member listens on its standard port in addition to the one from its cluster's range (Ports.swift):
//
//     the user's clients  -->  2379   --.
//                                       +-->  n1
//     the playground      -->  23701  --'
//
// The playground's own requests never use the standard port, because a real etcd may take it over while n1 is down.
// `put` and `load` would then change that server's data.
//
// READ NEXT  PlaygroundError.swift

import Bytes
import EventLoop

enum StandardPorts {
    /// The client ports of n1, n2 and n3. There's none for n4, because Linux may give 42379 to an outgoing connection.
    static let all = [2379, 22379, 32379]

    /// Says why a new cluster of this size can't have the standard ports, or returns nil if it can. Call this inside
    /// `LocalCluster.withCreationLock`.
    static func conflict(members: Int) -> String? {
        // A cluster that's in use keeps its ports, even those of members that are down or haven't started yet.
        for cluster in LocalCluster.all where cluster.hasStandardPorts {
            if TemporaryCluster.isInUse(cluster) {
                return "another playground, \(cluster.name), has the standard ports until you `exit` its prompt"
            }
            if !cluster.runningMemberNames.isEmpty {
                return "another playground has the standard ports until you run `playground stop --tag \(cluster.name)`"
            }
        }

        guard let port = all.prefix(members).first(where: { !isFree($0) }) else { return nil }
        return "another process is using port \(port) (`ss -ltnp sport = :\(port)` or `lsof -i :\(port)` shows which)"
    }

    /// Checks that we can listen on a port, and that no other server already answers there. Listening alone would miss
    /// a server on [::1], which clients reach as `localhost`. On macOS, it would also miss one on 0.0.0.0.
    static func isFree(_ port: Int) -> Bool {
        Ports.isFree(port) && !acceptsConnections("127.0.0.1:\(port)") && !acceptsConnections("[::1]:\(port)")
    }

    private static func acceptsConnections(_ endpoint: String) -> Bool {
        guard let address = Endpoint(endpoint)?.numericAddress else { return false }
        let loop = EventLoop()
        defer { loop.close() }
        return ConnectionProbe(on: loop).connect(to: address)
    }
}

/// Opens a connection, only to find out whether a server accepts it.
private final class ConnectionProbe: SocketHandler {
    /// A local connection succeeds or fails at once, unless a firewall drops its packets.
    private static let timeout: Nanoseconds = .seconds(1)

    private let loop: EventLoop
    private var hasConnected = false

    init(on loop: EventLoop) { self.loop = loop }

    /// Blocks until the attempt has ended, and returns whether it succeeded.
    func connect(to address: SocketAddress) -> Bool {
        let socket = Socket.connect(to: address, on: loop, handler: self)
        let timer = Timer(on: loop) { socket.close() }
        timer.start(after: Self.timeout)
        defer { timer.stop() }
        loop.run()
        return hasConnected
    }

    func socketConnected(_ socket: Socket) {
        hasConnected = true
        socket.close()
    }

    func socketClosed(_ socket: Socket, error: SystemError?) { loop.stop() }

    func socket(_ socket: Socket, received bytes: ByteView) {}
    func socketReachedEnd(_ socket: Socket) {}
    func socket(_ socket: Socket, produce output: inout ByteBuffer, limit: Int) -> Bool { false }
}
