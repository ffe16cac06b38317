// HeadRules.swift: recognizes malformed requests.
//
// nghttp2 can validate requests, but it rejects some that etcd's clients send. For example, gRPC libraries of 2020
// and earlier copy the server's address to `:authority` exactly as the user has typed it. If the etcdctl of etcd 3.4 is
// called with `--endpoints http://10.0.0.1:2379`, it sends
//
//     :authority: http://10.0.0.1:2379        should be 10.0.0.1:2379 (RFC 9113, 8.3.1), but every Go server accepts it
//
// Our servers turn nghttp2's check off and use this one, which accepts any `:authority` without control characters. All
// other requests that RFC 9113 calls malformed are reset with PROTOCOL_ERROR before a service receives them:
//
//     head of a request   pseudo-header fields come first, at most once each; only the four of requests are allowed;
//                         `:method`, `:scheme` and `:path` are required and contain no spaces; `:path` begins with a
//                         slash or is "*"
//     every field         the name has only lower-case letters, digits and some punctuation; the value has no control
//                         characters
//     not allowed         connection, keep-alive, proxy-connection, transfer-encoding, upgrade; te except "trailers"
//     content-length      one decimal number, equal to the size of the body
//     trailers            end the stream; have no pseudo-header fields
//
// The check is strict because of request smuggling: if a proxy sees one request where the next server sees two, an
// attacker can hide a request from the proxy's checks.
//
// COST     One pass over the fields, about 50 ns. nghttp2's own check takes as long.
// SHOWN BY  HeadRulesTests.swift
// READ NEXT  HeadReceiver.swift

import Bytes

/// The result of validating a request's header fields.
enum HeadValidity: Equatable {
    case malformed
    /// `contentLength` is nil if the request does not announce the size of its body.
    case valid(contentLength: Int?)
}

enum HeadRules {
    /// One bit for each pseudo-header field, to track which ones a request has.
    private enum PseudoHeader {
        static let method: UInt8 = 1
        static let scheme: UInt8 = 2
        static let path: UInt8 = 4
        static let authority: UInt8 = 8
        static var required: UInt8 { method | scheme | path }
    }

    /// Checks a request's header fields against the rules above.
    static func validate(_ list: HeaderList) -> HeadValidity {
        var seenPseudoHeaders: UInt8 = 0
        var contentLength: Int?
        var sawRegularField = false
        var fields = list.makeIterator()
        while let field = fields.next() {
            guard field.name.count > 0, isPrintable(field.value) else { return .malformed }

            // Pseudo-header fields start with a colon. They must precede all regular fields, and can't repeat.
            if field.name[0] == UInt8(ascii: ":") {
                guard !sawRegularField, let bit = pseudoHeaderBit(field), seenPseudoHeaders & bit == 0 else {
                    return .malformed
                }
                seenPseudoHeaders |= bit
                continue
            }

            // For a regular field, check the name. Return the content length so the session can check the body against
            // it.
            sawRegularField = true
            guard isValidName(field.name), !isForbidden(field) else { return .malformed }
            if field.name.equals("content-length") {
                guard contentLength == nil, let number = field.value.decimal else { return .malformed }
                contentLength = number
            }
        }
        guard seenPseudoHeaders & PseudoHeader.required == PseudoHeader.required else { return .malformed }
        return .valid(contentLength: contentLength)
    }

    /// Checks trailers like regular fields. A colon isn't valid in a name, so this also rejects pseudo-header fields.
    static func areValidTrailers(_ list: HeaderList) -> Bool {
        var fields = list.makeIterator()
        while let field = fields.next() {
            guard isValidName(field.name), isPrintable(field.value), !isForbidden(field) else { return false }
        }
        return true
    }

    /// Returns a pseudo-header field's bit, or nil if its name is unknown or its value is invalid.
    private static func pseudoHeaderBit(_ field: HeaderList.Field) -> UInt8? {
        // Switching on the name's length avoids most comparisons.
        switch field.name.count {
        case 7 where field.name.equals(":method"): return isOneWord(field.value) ? PseudoHeader.method : nil
        case 7 where field.name.equals(":scheme"): return isOneWord(field.value) ? PseudoHeader.scheme : nil
        case 5 where field.name.equals(":path"):
            // "*" is used by OPTIONS requests that concern the whole server.
            guard isOneWord(field.value) else { return nil }
            return field.value[0] == UInt8(ascii: "/") || field.value.equals("*") ? PseudoHeader.path : nil
        case 10 where field.name.equals(":authority"): return PseudoHeader.authority
        default: return nil
        }
    }

    /// Whether a value can be part of an HTTP/1.1 request line, where spaces separate the parts.
    private static func isOneWord(_ value: ByteView) -> Bool {
        for index in 0..<value.count where value[index] <= UInt8(ascii: " ") { return false }
        return value.count > 0
    }

    /// Whether this is a connection-specific field, which HTTP/2 forbids (RFC 9113, 8.2.2). The cases are name lengths.
    private static func isForbidden(_ field: HeaderList.Field) -> Bool {
        switch field.name.count {
        case 2: field.name.equals("te") && !field.value.equalsIgnoringCase("trailers")
        case 7: field.name.equals("upgrade")
        case 10: field.name.equals("connection") || field.name.equals("keep-alive")
        case 16: field.name.equals("proxy-connection")
        case 17: field.name.equals("transfer-encoding")
        default: false
        }
    }

    /// The characters allowed in names: those of a token in RFC 9110, without capital letters. One bit per character,
    /// in two words for 0-63 and 64-127.
    private static let nameBytes: (low: UInt64, high: UInt64) = {
        var bits: (low: UInt64, high: UInt64) = (0, 0)
        for byte in "!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyz".utf8 {
            if byte < 64 { bits.low |= 1 << UInt64(byte) } else { bits.high |= 1 << UInt64(byte - 64) }
        }
        return bits
    }()

    /// Whether a name is nonempty and all of its bytes are in the `nameBytes` bitmap.
    private static func isValidName(_ name: ByteView) -> Bool {
        guard name.count > 0 else { return false }
        let allowed = nameBytes
        for index in 0..<name.count {
            let byte = name[index]
            guard byte < 128 else { return false }
            let word = byte < 64 ? allowed.low : allowed.high
            guard (word >> UInt64(byte % 64)) & 1 == 1 else { return false }
        }
        return true
    }

    /// Whether there are no control characters except tabs.
    private static func isPrintable(_ value: ByteView) -> Bool {
        for index in 0..<value.count {
            let byte = value[index]
            // ASCII's control characters are everything below space (0x20), and DEL (0x7F).
            let isControl = byte < 0x20 || byte == 0x7F
            if isControl, byte != UInt8(ascii: "\t") { return false }
        }
        return true
    }
}
