// GeneralName.swift: the names in a certificate's SAN and in a CA's name constraints, and which of them Go can parse.
//
// Go refuses a whole certificate over one name that it can't parse, even if nobody uses that name. Our syntax for email
// addresses and URIs is a subset of Go's that covers what certificates contain in practice.
//
// READ NEXT  DER.swift

/// An entry in a SAN or in a CA's name constraints.
enum GeneralName: Hashable {
    case dns([UInt8])
    case address([UInt8])
    case email([UInt8])
    case uri([UInt8])
    /// A type of name that Go doesn't interpret.
    case other
    case malformed

    /// The tags are from RFC 5280, section 4.2.1.6.
    init(_ value: DER) {
        switch value.tag {
        case 0x81: self = .email(Array(value.content))
        case 0x82: self = .dns(Array(value.content))
        case 0x86: self = .uri(Array(value.content))
        case 0x87: self = .address(Array(value.content))
        case 0x88, 0xa0, 0xa3, 0xa4, 0xa5: self = .other
        default: self = .malformed
        }
    }

    var isValidAlternativeName: Bool {
        switch self {
        case .dns(let bytes), .email(let bytes): bytes.allSatisfy(\.isASCII)
        case .address(let bytes): bytes.count == 4 || bytes.count == 16
        case .uri(let bytes): Self.host(ofURI: bytes) != nil
        case .other: true
        case .malformed: false
        }
    }

    /// Go asks more of a SAN if a CA above it has name constraints, even constraints on another type of name.
    var isValidUnderConstraints: Bool {
        switch self {
        case .dns(let bytes): Self.isDomain(bytes)
        case .email(let bytes): Self.isEmailAddress(bytes)
        case .uri(let bytes): Self.host(ofURI: bytes).map { !$0.isEmpty && IPAddress($0) == nil } ?? false
        // To OpenSSL, ::ffff:10.0.0.1 is in IPv6 ranges. To Go, it isn't.
        case .address(let bytes): bytes.count == 4 || !IPAddress(bytes: bytes).isIPv4
        case .other: true
        case .malformed: false
        }
    }

    var isValidConstraint: Bool {
        switch self {
        case .dns(let bytes): return Self.isDomainConstraint(bytes)
        case .uri(let bytes):
            return Self.isDomainConstraint(bytes) && IPAddress(String(decoding: bytes, as: UTF8.self)) == nil
        case .email(let bytes):
            return bytes.contains(UInt8(ascii: "@")) ? Self.isEmailAddress(bytes) : Self.isDomainConstraint(bytes)
        case .address(let bytes):
            // An address is followed by its mask, in which no one bit may come after a zero bit.
            let mask = bytes.suffix(bytes.count / 2).flatMap { byte in (0..<8).map { byte << $0 >= 0x80 } }
            return (bytes.count == 8 || bytes.count == 32) && !mask.drop { $0 }.contains(true)
        case .other: return true
        case .malformed: return false
        }
    }

    /// Accepts the empty name, and any visible ASCII characters as long as no label is empty.
    private static func isDomain(_ bytes: some Collection<UInt8>) -> Bool {
        bytes.isEmpty || (bytes.allSatisfy { (0x21..<0x7f).contains($0) } && !HostName(bytes).labels.contains([]))
    }

    /// Also accepts `.example.com`, which stands for its subdomains.
    private static func isDomainConstraint(_ bytes: [UInt8]) -> Bool {
        isDomain(bytes.dropFirst(bytes.count > 1 && bytes[0] == UInt8(ascii: ".") ? 1 : 0))
    }

    private static func isEmailAddress(_ bytes: [UInt8]) -> Bool {
        let user = bytes.prefix { $0.isAlphanumeric(or: ".!#$%&'*+-/=?^_`{|}~") }
        let rest = bytes.dropFirst(user.count)
        return !user.isEmpty && isDomain(user) && rest.first == UInt8(ascii: "@") && isDomain(rest.dropFirst())
    }

    /// The host in a URI like "spiffe://example.com:443/a%20b". It's empty for "urn:uuid:1234" or "/a", and nil unless
    /// Go is sure to parse the URI.
    private static func host(ofURI bytes: [UInt8]) -> String? {
        let escapes = bytes.split(separator: UInt8(ascii: "%"), omittingEmptySubsequences: false).dropFirst()
        guard bytes.allSatisfy({ (0x20..<0x7f).contains($0) }),
            escapes.allSatisfy({ $0.prefix(2).count(where: "0123456789abcdefABCDEF".utf8.contains) == 2 })
        else { return nil }

        // A colon in the first segment ends the scheme, which starts with a letter.
        var rest = bytes[...]
        if let colon = firstSegment(of: rest).firstIndex(of: UInt8(ascii: ":")) {
            guard bytes[0].isLetter, bytes[..<colon].allSatisfy({ $0.isAlphanumeric(or: "+-.") }) else { return nil }
            rest = bytes[(colon + 1)...]
        }
        guard rest.starts(with: "//".utf8) else { return "" }

        // What's left without the port is a name, or an IPv6 address in brackets.
        var host = firstSegment(of: rest.dropFirst(2))
        if let colon = host.lastIndex(of: UInt8(ascii: ":")), host[(colon + 1)...].allSatisfy(\.isDigit) {
            host = host[..<colon]
        }
        let text = String(decoding: host, as: UTF8.self)
        let isName = isDomain(host) && host.allSatisfy { $0.isAlphanumeric(or: "-._*") }
        let isIPv6 = text.hasPrefix("[") && IPAddress(text)?.isIPv4 == false
        return isName || isIPv6 ? text : nil
    }

    private static func firstSegment(of bytes: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        bytes.prefix { !"/?#".utf8.contains($0) }
    }
}

extension UInt8 {
    var isASCII: Bool { self < 0x80 }
    fileprivate var isDigit: Bool { ("0"..."9").contains(Unicode.Scalar(self)) }
    fileprivate var isLetter: Bool { isASCII && Unicode.Scalar(self).properties.isAlphabetic }
    func isAlphanumeric(or others: String) -> Bool { isLetter || isDigit || others.utf8.contains(self) }
}
