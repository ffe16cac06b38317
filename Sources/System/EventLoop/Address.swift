// Address.swift: network addresses as text and as the kernel's structures.
//
//     127.0.0.1:2379      [::1]:2379      localhost:2379      host and TCP port
//     unix:/run/etcd.sock     unix://name:7                   file of a Unix socket; `name:7` is not a host and port
//
// Looking up a host name may take seconds, so it must not be done on an event loop.
//
// READ NEXT  ReverseLookup.swift

internal import Bytes
internal import CUV
internal import SystemLibc

/// An address as text, before the host name is looked up.
package enum Endpoint: Hashable, Sendable, CustomStringConvertible {
    /// `host` is an IP address or a name. It is empty for all interfaces.
    case tcp(host: String, port: UInt16)
    /// A Unix socket.
    case unix(path: String)

    /// The size of the path field in the kernel's Unix socket address, including the terminating zero.
    private static let unixPathCapacity = MemoryLayout.size(ofValue: sockaddr_un().sun_path)

    /// Accepts `host:port`, `[v6]:port`, `:port` (all interfaces) and `unix:path`. Nil for anything else.
    package init?(_ text: String) {
        if text.hasPrefix("unix:") {
            let rest = text.dropFirst("unix:".count)
            let path = rest.hasPrefix("//") ? rest.dropFirst(2) : rest
            guard !path.isEmpty, path.utf8.count < Self.unixPathCapacity else { return nil }
            self = .unix(path: String(path))
            return
        }

        // The port follows the last colon. An IPv6 address has colons of its own, so it must be in brackets.
        guard let colon = text.lastIndex(of: ":"), let port = UInt16(text[text.index(after: colon)...]) else {
            return nil
        }
        var host = text[..<colon]
        if host.hasPrefix("["), host.hasSuffix("]") {
            host = host.dropFirst().dropLast()
        } else if host.contains(":") {
            return nil
        }
        self = .tcp(host: String(host), port: port)
    }

    package var description: String {
        switch self {
        case .tcp(let host, let port): host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
        case .unix(let path): "unix:\(path)"
        }
    }

    /// Compares bytes. Swift's string equality would treat different Unicode spellings of a name as equal.
    package static func == (left: Endpoint, right: Endpoint) -> Bool {
        left.description.exact == right.description.exact
    }
    package func hash(into hasher: inout Hasher) { hasher.combine(description.exact) }

    /// The address, unless the host is a name that has to be looked up.
    package var numericAddress: SocketAddress? {
        switch self {
        case .unix(let path): SocketAddress(unixPath: path)
        case .tcp("", let port): SocketAddress(v6: "::", port: port)
        case .tcp(let host, let port): SocketAddress(v4: host, port: port) ?? SocketAddress(v6: host, port: port)
        }
    }

    /// Looks up the host name, which may block for seconds. On a running loop, use `EventLoop.resolve`.
    package func resolve() throws(SystemError) -> [SocketAddress] {
        if let numericAddress { return [numericAddress] }
        guard case .tcp(let host, let port) = self else { return [] }
        return try SocketAddress.lookUp(host: host, port: port)
    }
}

/// An address in the kernel's format.
package struct SocketAddress: Hashable, Sendable, CustomStringConvertible {
    /// A `sockaddr` structure. Empty for a Unix socket.
    private let bytes: [UInt8]
    /// The path of a Unix socket, otherwise nil.
    package let unixPath: String?

    init(unixPath: String) {
        bytes = []
        self.unixPath = unixPath
    }

    /// SAFETY: the caller guarantees an address of `count` bytes at `raw`. The bytes are copied.
    @unsafe
    init(raw: UnsafeRawPointer, count: Int) {
        bytes = unsafe [UInt8](UnsafeRawBufferPointer(start: raw, count: count))
        unixPath = nil
    }

    /// An address that the kernel provides: `read` writes it, sets its length, and returns 0 if it succeeds.
    init?(reading read: (UnsafeMutablePointer<sockaddr>, inout Int32) -> Int32) {
        var storage = sockaddr_storage()
        var length = Int32(MemoryLayout<sockaddr_storage>.size)
        // SAFETY: after a success, the kernel has written an address of `length` bytes into `storage`.
        let status = unsafe withUnsafeMutablePointer(to: &storage) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { unsafe read($0, &length) }
        }
        guard status == 0 else { return nil }
        unsafe self.init(raw: &storage, count: Int(length))
    }

    init?(v4 host: String, port: UInt16) {
        var address = sockaddr_in()
        // SAFETY: libuv reads the text up to its terminating zero and writes one address of this type.
        guard unsafe uv_ip4_addr(host, Int32(port), &address) == 0 else { return nil }
        unsafe self.init(raw: &address, count: MemoryLayout<sockaddr_in>.size)
    }

    init?(v6 host: String, port: UInt16) {
        var address = sockaddr_in6()
        // SAFETY: as above.
        guard unsafe uv_ip6_addr(host, Int32(port), &address) == 0 else { return nil }
        unsafe self.init(raw: &address, count: MemoryLayout<sockaddr_in6>.size)
    }

    /// Passes the address to a system call.
    ///
    /// SAFETY: the pointer is valid until `body` returns. The bytes were created by the kernel, the resolver or libuv,
    /// so they fit into a sockaddr_storage, whose remaining bytes are zero. A longer address would trap.
    @unsafe
    func withSockaddr<Result>(_ body: (UnsafePointer<sockaddr>) -> Result) -> Result {
        var storage = sockaddr_storage()
        unsafe withUnsafeMutableBytes(of: &storage) { target in
            unsafe bytes.withUnsafeBytes { source in unsafe target.copyMemory(from: source) }
        }
        return unsafe withUnsafePointer(to: &storage) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { unsafe body($0) }
        }
    }

    /// Resolves a host name with the system's resolver, which may block. Every failure is reported as an unknown host.
    static func lookUp(host: String, port: UInt16) throws(SystemError) -> [SocketAddress] {
        // SAFETY: the list is valid until freeaddrinfo, which `defer` calls at the end. The addresses are copied
        // before.
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = streamSocketType
        var list: UnsafeMutablePointer<addrinfo>?
        let status = unsafe getaddrinfo(host, String(port), &hints, &list)
        guard status == 0 else {
            throw SystemError(call: "lookup", subject: host, code: UV_EAI_NONAME.rawValue)
        }
        defer { unsafe freeaddrinfo(list) }
        var addresses: [SocketAddress] = []
        var entry = unsafe list
        while let info = unsafe entry {
            if let address = unsafe info.pointee.ai_addr {
                // SAFETY: getaddrinfo guarantees `ai_addrlen` bytes at this address until freeaddrinfo.
                unsafe addresses.append(SocketAddress(raw: address, count: Int(info.pointee.ai_addrlen)))
            }
            unsafe entry = info.pointee.ai_next
        }
        // IPv4 addresses first: `localhost` has both kinds, and most servers listen on 127.0.0.1.
        return addresses.filter { $0.bytes.count == MemoryLayout<sockaddr_in>.size }
            + addresses.filter { $0.bytes.count != MemoryLayout<sockaddr_in>.size }
    }

    /// The 4 or 16 bytes of the IP address that `host` shows. Empty for a Unix socket.
    var hostBytes: [UInt8] {
        guard let host else { return [] }
        let isIPv6 = host.contains(":")
        var bytes = [UInt8](repeating: 0, count: isIPv6 ? 16 : 4)
        // SAFETY: libuv writes one address of the given family, and `bytes` has that size.
        return unsafe uv_inet_pton(isIPv6 ? AF_INET6 : AF_INET, host, &bytes) == 0 ? bytes : []
    }

    /// The IP address without the port. Nil for a Unix socket.
    package var host: String? {
        guard unixPath == nil, !bytes.isEmpty else { return nil }
        // This is enough for the longest IPv6 address, which has 45 characters.
        var text = [CChar](repeating: 0, count: 64)
        // SAFETY: libuv reads one address of the type that it names, and writes at most 64 bytes of text.
        let status = unsafe withSockaddr { unsafe uv_ip_name($0, &text, 64) }
        guard status == 0 else { return nil }
        let host = String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
        // A listener for IPv6 also accepts IPv4, and then sees addresses such as ::ffff:10.0.0.3.
        let mappedPrefix = "::ffff:"
        let isMappedIPv4 = host.hasPrefix(mappedPrefix) && host.contains(".")
        return isMappedIPv4 ? String(host.dropFirst(mappedPrefix.count)) : host
    }

    /// The TCP port, or 0 for a Unix socket. Both IPv4 and IPv6 addresses store it big-endian in bytes 2 and 3.
    package var port: UInt16 { bytes.count < 4 ? 0 : UInt16(bytes[2]) << 8 | UInt16(bytes[3]) }

    package var description: String {
        if let unixPath { return "unix:\(unixPath)" }
        // libuv could not format the address.
        guard let host else { return "@" }
        return Endpoint.tcp(host: host, port: port).description
    }
}
