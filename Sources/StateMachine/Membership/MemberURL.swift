// MemberURL.swift: parsing and comparing a member's client and peer URLs.
//
//     http://127.0.0.1:2379     https://[::1]:2379     http://:2379     unix:///run/etcd.sock
//     ------   -------------                           every interface  the path to a Unix domain socket, which
//     scheme   host and port, both required;                            can also be in the working directory:
//              a path is not allowed                                    unix://name:7
//
// Spelling matters, because an initial member's ID is a hash of its peer URLs (Bootstrap.swift). Writing "localhost"
// instead of "127.0.0.1" gives a different ID, even though both reach the same server. So `MemberURL` keeps the host
// and port exactly as written and compares them byte by byte. URL lists are sorted and deduplicated, as in etcd.
//
// READ NEXT  MembershipChanges.swift
// SHOWN BY  FlagTests

internal import Bytes

/// Explains why a URL is invalid. `description` matches etcd's error message.
package struct MemberURLError: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}

/// A validated client URL or peer URL.
package struct MemberURL: Hashable, Comparable, Sendable, CustomStringConvertible {
    package enum Scheme: String, Hashable, Sendable {
        /// TCP without TLS.
        case http
        case https
        /// A Unix domain socket.
        case unix
        /// A Unix domain socket with TLS.
        case unixs
    }

    package let scheme: Scheme
    /// The part after `://`.
    package let address: String

    /// Parses a URL, dropping surrounding whitespace and lowercasing the scheme.
    package init(_ text: String) throws(MemberURLError) {
        let trimmed = text.trimmingWhitespace
        guard let colon = trimmed.firstIndex(of: ":"), trimmed[colon...].hasPrefix("://"),
            let scheme = Scheme(rawValue: trimmed[..<colon].lowercased())
        else {
            throw MemberURLError("URL scheme must be http, https, unix, or unixs: \(text)")
        }

        // The address ends where a path or query starts, except that slashes are part of a socket's address. Anything
        // left over is rejected at the end.
        let rest = trimmed[trimmed.index(colon, offsetBy: 3)...]
        let isSocket = scheme == .unix || scheme == .unixs
        let address = rest.prefix { $0 != "?" && (isSocket || $0 != "/") }
        self.scheme = scheme
        self.address = String(address)

        // The port follows the last colon, unless that colon is inside an IPv6 address such as "[::1]". In that case we
        // report the port as missing rather than invalid.
        let port = address.lastIndex(of: ":").map { address[$0...] } ?? ""
        guard isSocket || port.hasSuffix("]") || port.dropFirst().allSatisfy({ $0.isASCII && $0.isNumber }) else {
            throw MemberURLError("parse \"\(trimmed)\": invalid port \"\(port)\" after host")
        }
        guard isSocket || hasPort else {
            throw MemberURLError("URL address does not have the form \"host:port\": \(text)")
        }
        guard rest.count == address.count else { throw MemberURLError("URL must not contain a path: \(text)") }
    }

    /// Whether `address` has the form host:port, where either part may be empty. Before 3.5.13, etcd requires this form
    /// even for a Unix domain socket, and panics when it applies a membership change with any other.
    package var hasPort: Bool {
        guard let colon = address.lastIndex(of: ":") else { return false }
        var host = address[..<colon]
        let isIPv6 = host.hasPrefix("[") && host.hasSuffix("]")
        if isIPv6 { host = host.dropFirst().dropLast() }
        let isHost = host.allSatisfy {
            guard !isIPv6 else { return "0123456789abcdefABCDEF:.".contains($0) }
            return $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0))
        }
        return isHost && address[colon...].dropFirst().allSatisfy { $0.isASCII && $0.isNumber }
    }

    /// Whether this is a socket's path that Go's URL parser accepts and leaves unchanged. That parser takes whatever
    /// precedes the first slash for a user, host and port, and gives characters such as `%` and `#` a special meaning.
    package var isPlainSocketPath: Bool {
        guard scheme == .unix || scheme == .unixs, !address.isEmpty else { return false }
        guard !address.prefix(while: { $0 != "/" }).contains(where: ":@".contains) else { return false }
        return address.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "/-._~:@+".contains($0)) }
    }

    /// False if the host is in brackets but isn't an IPv6 address. Old etcd releases accept such a URL, so we can't
    /// reject it when parsing, but newer ones panic when they apply a membership change that has one.
    package var hasValidBrackets: Bool {
        guard address.hasPrefix("[") else { return true }
        return Self.isIPv6(address.dropFirst().prefix { $0 != "]" })
    }

    /// Whether the text is eight groups of hex digits, or fewer with one `::` standing for the rest.
    private static func isIPv6(_ text: Substring) -> Bool {
        // Splitting turns `::` into an empty group, or into two at either end of the address.
        var groups = text.split(separator: ":", omittingEmptySubsequences: false)
        guard groups.first?.isEmpty == text.hasPrefix("::"), groups.last?.isEmpty == text.hasSuffix("::") else {
            return false
        }
        if text.hasPrefix("::") { groups.removeFirst() }
        if text.hasSuffix("::") { groups.removeLast() }

        // The last two groups can be written as an IPv4 address, without leading zeros.
        let octets = groups.last?.split(separator: ".", omittingEmptySubsequences: false) ?? []
        if octets.count == 4, octets.allSatisfy({ UInt8($0)?.description == String($0) }) {
            groups.removeLast()
            groups += ["0", "0"]
        }

        let gaps = groups.count(where: \.isEmpty)
        let hasRightLength = gaps == 0 ? groups.count == 8 : gaps == 1 && groups.count <= 8
        return hasRightLength && groups.allSatisfy { $0.count <= 4 && $0.allSatisfy(\.isHexDigit) }
    }

    /// Parses a list. The result is sorted and has no duplicates.
    package static func list(_ texts: [String]) throws(MemberURLError) -> [MemberURL] {
        var parsed: Set<MemberURL> = []
        for text in texts { parsed.insert(try MemberURL(text)) }
        return parsed.sorted()
    }

    package var isTLS: Bool { scheme == .https || scheme == .unixs }

    /// The host, without the port or IPv6 brackets. For a Unix domain socket, this is the whole address.
    package var host: String {
        guard scheme == .http || scheme == .https, let colon = address.lastIndex(of: ":") else { return address }
        let host = address[..<colon]
        return String(host.hasPrefix("[") && host.hasSuffix("]") ? host.dropFirst().dropLast() : host)
    }

    /// Whether the URL is only reachable from the same machine.
    package var isLoopback: Bool {
        scheme == .unix || scheme == .unixs || host == "localhost" || host == "::1" || host.hasPrefix("127.")
    }

    /// The form that's hashed into the member ID and sent to other members and clients.
    package var description: String { "\(scheme.rawValue)://\(address)" }

    private var bytes: ByteSlice { description.exact }

    package static func == (left: MemberURL, right: MemberURL) -> Bool { left.bytes == right.bytes }
    package static func < (left: MemberURL, right: MemberURL) -> Bool { left.bytes < right.bytes }
    package func hash(into hasher: inout Hasher) { hasher.combine(bytes) }
}

extension StringProtocol {
    /// The text without spaces, tabs and newlines at either end. The items of a list pick these up when it's written
    /// across several lines, as in a YAML block.
    package var trimmingWhitespace: String {
        var rest = drop(while: \.isWhitespace)
        while rest.last?.isWhitespace == true { rest = rest.dropLast() }
        return String(rest)
    }
}
