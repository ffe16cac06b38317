// Listener.swift: listens on a TCP or Unix socket, and accepts connections onto its event loop.
//
// As in Go, the wildcards `0.0.0.0` and `::` both mean all of the host's addresses, whether IPv4 or IPv6. The same
// flags therefore work on IPv4-only, IPv6-only and dual-stack networks.
//
// A process that's out of file descriptors can't accept a connection, and a naive loop would spin retrying. libuv keeps
// a spare descriptor to accept and close such connections. HTTPLimits.swift caps the number of connections so that it
// doesn't come to that.
//
// A listener can pause accepting until the process is ready. libuv then accepts just one connection and waits for us to
// take it. The rest queue in the kernel, so any number of waiting clients costs one file descriptor.
//
// READ NEXT  Address.swift

internal import CUV
internal import Files
internal import SystemLibc
internal import Work

/// A socket that listens for connections.
///
/// SAFETY (`@safe`): the handle is created in `init`, retains this object, and is freed by its close callback
/// (EventLoop-L4). `isClosed` is set when closing begins, and the handle is not used after that.
@safe
package final class Listener: HandleOwner {
    /// How many connections the kernel keeps until they are accepted.
    private static let backlog: Int32 = 4096

    private let loop: EventLoop
    private let handle: UnsafeMutableRawPointer
    private let isUnix: Bool
    private var accepted: (Socket) -> Void
    private var isClosed = false
    /// Whether a connection has arrived that is not accepted yet.
    private var hasPendingConnection = false
    /// While true, new connections wait in the kernel.
    package var isAcceptPaused = false {
        didSet { resume() }
    }
    /// The local address. If port 0 was requested, it has the port that the kernel has chosen.
    package private(set) var address: SocketAddress

    /// Listens on `address` and calls `accepted` for each connection. The new socket has no handler and does not read
    /// yet. With `sharesPort`, other processes that set this option can listen on the same port, and Linux
    /// distributes the connections.
    package init(
        at address: SocketAddress, sharesPort: Bool = false, on loop: EventLoop, accepted: @escaping (Socket) -> Void
    ) throws(SystemError) {
        self.loop = loop
        self.address = address
        self.accepted = accepted
        isUnix = address.unixPath != nil
        // SAFETY: the handle retains this object. `close` frees it, even if binding fails.
        unsafe handle = makeStreamHandle(isUnix: isUnix, on: loop)
        unsafe retainOwner(self, in: handle)

        var status = bind(sharesPort: sharesPort)
        if status == 0 {
            // SAFETY: the callback finds this object through the open handle, which retains it (EventLoop-L4).
            status = unsafe uv_listen(handle.assumingMemoryBound(to: uv_stream_t.self), Self.backlog) {
                stream, status in
                let listener = unsafe Unmanaged<Listener>.fromOpaque(stream!.pointee.data).takeUnretainedValue()
                guard status == 0 else { return }
                listener.hasPendingConnection = true
                // Accept now, or in a later turn if this one has spent its input budget.
                let loop = listener.loop
                if loop.admitsInput { listener.resume() } else { loop.deferredWork.listeners.append(listener) }
            }
        }
        guard status == 0 else {
            close()
            throw SystemError(call: "listen", subject: "\(address)", code: status)
        }

        // Read the address back, in case the kernel chose the port.
        guard !isUnix else { return }
        // SAFETY: the handle is open.
        let bound = unsafe SocketAddress { address, length in
            unsafe uv_tcp_getsockname(handle.assumingMemoryBound(to: uv_tcp_t.self), address, &length)
        }
        if let bound { self.address = bound }
    }

    /// Binds the new handle to `address`, and returns libuv's status.
    private func bind(sharesPort: Bool) -> Int32 {
        // SAFETY: `init` has just created the handle, with the type that matches the address.
        if let path = address.unixPath {
            // A socket file left by a crashed process would make `bind` fail.
            unsafe unlink(path)
            return unsafe uv_pipe_bind(handle.assumingMemoryBound(to: uv_pipe_t.self), path)
        }

        let local = Self.addressToBind(for: address)
        // SAFETY: as above.
        let tcp = unsafe handle.assumingMemoryBound(to: uv_tcp_t.self)
        if sharesPort {
            let status = unsafe Self.enablePortSharing(tcp, local)
            guard status == 0 else { return status }
        }
        return unsafe local.withSockaddr { unsafe uv_tcp_bind(tcp, $0, 0) }
    }

    /// Replaces a wildcard with the widest one that this host supports. A socket bound to `::` accepts IPv4 too,
    /// because libuv turns off IPV6_V6ONLY.
    private static func addressToBind(for address: SocketAddress) -> SocketAddress {
        guard address.host == "0.0.0.0" || address.host == "::" else { return address }
        return Endpoint.tcp(host: hasIPv6 ? "::" : "0.0.0.0", port: address.port).numericAddress ?? address
    }

    /// False if the kernel was built or booted without IPv6, or a sandbox forbids it.
    private static var hasIPv6: Bool {
        let probe = openStreamSocket(family: AF_INET6)
        guard probe >= 0 else { return false }
        SystemLibc.close(probe)
        return true
    }

    /// Gives the handle a socket with the option SO_REUSEPORT, which must be set before the socket is bound.
    ///
    /// SAFETY: the handle is initialized and has no socket yet. From here on, it owns this one.
    @unsafe
    private static func enablePortSharing(_ handle: UnsafeMutablePointer<uv_tcp_t>, _ address: SocketAddress) -> Int32 {
        let family = unsafe address.withSockaddr { unsafe Int32($0.pointee.sa_family) }
        let descriptor = openStreamSocket(family: family)
        var isOn: Int32 = 1
        let optionSize = socklen_t(MemoryLayout<Int32>.size)
        guard descriptor >= 0, unsafe setsockopt(descriptor, SOL_SOCKET, SO_REUSEPORT, &isOn, optionSize) == 0 else {
            return -errno
        }
        return unsafe uv_tcp_open(handle, descriptor)
    }

    /// Accepts the waiting connection, unless accepting is paused. libuv won't report another until we do.
    func resume() {
        guard !isAcceptPaused, hasPendingConnection, !isClosed else { return }
        hasPendingConnection = false
        loop.count(input: Cost.newConnection)
        acceptConnection()
    }

    /// Accepts the pending connection. The peer address is a placeholder, which `Socket.accept` replaces for TCP.
    private func acceptConnection() {
        let socket = Socket(on: loop, isUnix: isUnix, peer: SocketAddress(unixPath: ""), isConnected: true)
        // SAFETY: libuv calls this only for an open listener that has a waiting connection.
        let status = unsafe socket.accept(from: handle.assumingMemoryBound(to: uv_stream_t.self))
        if status == 0, !isClosed { accepted(socket) } else { socket.close() }
    }

    /// Stops accepting. Accepted connections stay open.
    package func close() {
        guard !isClosed else { return }
        isClosed = true
        accepted = { $0.close() }
        // SAFETY: called once because of `isClosed`, on the loop's thread (EventLoop-L1).
        unsafe closeAndRelease(handle)
        if let path = address.unixPath { unsafe _ = unlink(path) }
    }

    func closeHandle() { close() }
}
