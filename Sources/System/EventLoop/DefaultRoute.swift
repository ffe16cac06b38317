// DefaultRoute.swift: finds the address from which this machine reaches the rest of the network.
//
// Every operating system has its own interface to the routing table, but there's a portable way to ask. Connecting a
// UDP socket sends nothing. It only makes the kernel choose a route and a source address, which we can then read.
//
// READ NEXT  ServiceRecords.swift

internal import Files
internal import SystemLibc

extension SocketAddress {
    /// Destinations that only a default route should cover, because they're neither private nor assigned to anyone.
    private static let distantHosts = [(family: AF_INET, host: "192.88.99.1"), (family: AF_INET6, host: "2000::1")]

    /// The source address of the default route, preferably IPv4. Nil if there's no default route.
    package static var defaultHost: String? {
        for (family, host) in distantHosts {
            guard let destination = Endpoint.tcp(host: host, port: 1).numericAddress else { continue }
            guard let source = destination.source(family: family)?.host else { continue }

            // A link-local address is useless in a URL, since it only works together with an interface name.
            if source != "0.0.0.0", !source.hasPrefix("fe80:") { return source }
        }
        return nil
    }

    /// The local address that packets to this one would come from, or nil if there's no route.
    private func source(family: Int32) -> SocketAddress? {
        let descriptor = openDatagramSocket(family: family)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        let size = family == AF_INET ? MemoryLayout<sockaddr_in>.size : MemoryLayout<sockaddr_in6>.size
        // SAFETY: connect reads one address of this family during the call.
        guard unsafe withSockaddr({ unsafe connect(descriptor, $0, socklen_t(size)) }) == 0 else { return nil }

        // SAFETY: getsockname writes at most `count` bytes.
        return unsafe SocketAddress { address, length in
            var count = socklen_t(length)
            let status = unsafe getsockname(descriptor, address, &count)
            length = Int32(count)
            return status
        }
    }
}
