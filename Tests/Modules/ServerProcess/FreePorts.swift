// FreePorts.swift: hands out ports that no other test will use, even while nothing is listening on them.
//
// Many tests close a port and count on it staying free, either to see a connection refused or to restart a server on
// it. A port that the kernel chose won't do, because it can give that one to the next socket that asks.
//
// So we use a range that the kernel, the playground and the process tests all stay out of, and never hand out a port
// twice. Each module's tests may run in a process of their own, so a process first claims a block of ports, by
// listening on the block's first port until it exits.

package import EventLoop
internal import Synchronization

package enum FreePorts {
    private static let range = 4_000..<9_000
    private static let portsPerBlock = 100
    /// The ports in this process's latest block that haven't been handed out yet.
    private static let remaining = Mutex(0..<0)

    /// Returns a port that nothing is listening on.
    package static func take() -> Int {
        remaining.withLock { ports in
            while true {
                if ports.isEmpty { ports = claimBlock() }
                let port = ports.removeFirst()

                // Skip any that an unrelated program on this machine is using.
                let loop = EventLoop()
                defer { loop.close() }
                if listen(at: port, on: loop) { return port }
            }
        }
    }

    /// Returns a local address with such a port.
    package static func takeAddress() throws -> SocketAddress { try address(of: take()) }

    private static func claimBlock() -> Range<Int> {
        // We never close this loop, so its listener stays open.
        let loop = EventLoop()
        for first in stride(from: range.lowerBound, to: range.upperBound, by: portsPerBlock).shuffled() {
            if listen(at: first, on: loop) { return first + 1..<first + portsPerBlock }
        }
        preconditionFailure("every block of ports from \(range.lowerBound) to \(range.upperBound) is in use")
    }

    /// Listens on `port` until the loop is closed. Returns false if the port is in use.
    private static func listen(at port: Int, on loop: EventLoop) -> Bool {
        (try? Listener(at: address(of: port), on: loop) { $0.close() }) != nil
    }

    private static func address(of port: Int) throws -> SocketAddress {
        try Endpoint.tcp(host: "127.0.0.1", port: UInt16(port)).resolve()[0]
    }
}
