// HostName.swift: decides whether a certificate is valid for a host.
//
// OpenSSL and Go disagree about wildcards, so we compare names ourselves, by Go's rules:
//
//     name in the SAN    matches                           doesn't match
//     DNS:m1.etcd        m1.etcd   M1.Etcd   m1.etcd.
//     DNS:*.etcd         m1.etcd   m_1.etcd                etcd   a.m1.etcd
//     DNS:m*.etcd                                          m1.etcd
//     DNS:10.0.0.1                                         10.0.0.1, which needs IP:10.0.0.1
//
// The subject's common name is never used.
//
// SHOWN BY  Tests/Processes/Server/test_certificate_verdicts.py
// READ NEXT  RevocationList.swift

internal import SystemLibc

/// A DNS name in lowercase. It may be malformed, since it can come from anyone's certificate.
package struct HostName: Hashable, Sendable {
    /// The parts between the dots. A trailing dot leaves an empty label at the end.
    let labels: [[UInt8]]

    package init(_ bytes: some Sequence<UInt8>) {
        let lowercase = bytes.map { ("A"..."Z").contains(Unicode.Scalar($0)) ? $0 + 32 : $0 }
        labels = lowercase.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).map(Array.init)
    }

    private init(labels: some Sequence<[UInt8]>) { self.labels = Array(labels) }

    /// The name without its first label.
    var parent: HostName { HostName(labels: labels.dropFirst()) }

    package var withoutTrailingDot: HostName { labels.last == [] ? HostName(labels: labels.dropLast()) : self }

    /// Whether every label consists of letters, digits, underscores and hyphens, and doesn't start with a hyphen.
    package var isWellFormed: Bool {
        !labels.isEmpty
            && labels.allSatisfy { !$0.isEmpty && $0[0] != UInt8(ascii: "-") && $0.allSatisfy(Self.isAllowedInLabel) }
    }

    /// Whether this is `*.` followed by a well-formed name.
    private var isWildcard: Bool { labels.first == [UInt8(ascii: "*")] && parent.isWellFormed }

    /// Whether this name from a certificate is valid for `host`.
    func covers(_ host: HostName) -> Bool {
        let name = host.withoutTrailingDot
        if name.isWellFormed, isWildcard { return parent == name.parent }
        if name.isWellFormed, isWellFormed { return self == name }
        // A malformed name only matches itself, and an empty one matches nothing.
        return self == host && labels.contains { !$0.isEmpty }
    }

    private static func isAllowedInLabel(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "a"..."z", "0"..."9", "_", "-": true
        default: false
        }
    }
}

/// An IP address in a form that can be compared: 10.0.0.1 equals ::ffff:10.0.0.1.
struct IPAddress: Hashable {
    private static let ipv4Prefix: [UInt8] = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff]
    private let bytes: [UInt8]

    init(bytes: [UInt8]) { self.bytes = bytes.count == 4 ? Self.ipv4Prefix + bytes : bytes }

    var isIPv4: Bool { bytes.starts(with: Self.ipv4Prefix) }

    /// Nil unless `text` is an address, optionally in brackets.
    init?(_ text: String) {
        let bare = text.hasPrefix("[") && text.hasSuffix("]") ? String(text.dropFirst().dropLast()) : text
        let isIPv6 = bare.contains(":")
        var bytes = [UInt8](repeating: 0, count: isIPv6 ? 16 : 4)
        // SAFETY: inet_pton writes one address of the given family, and `bytes` has that size.
        guard unsafe inet_pton(isIPv6 ? AF_INET6 : AF_INET, bare, &bytes) == 1 else { return nil }
        self.init(bytes: bytes)
    }
}

extension Certificate {
    /// Whether a client that connects to `host`, a name or an IP address, would accept this certificate.
    package func isValid(forHost host: String) -> Bool {
        let address = IPAddress(host)
        return generalNames.contains { name in
            switch name {
            case .address(let bytes): IPAddress(bytes: bytes) == address
            case .dns(let bytes): address == nil && HostName(bytes).covers(HostName(host.utf8))
            case .email, .uri, .other, .malformed: false
            }
        }
    }
}
