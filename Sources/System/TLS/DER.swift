// DER.swift: reads the binary encoding of certificates.
//
// In DER, every value is a tag, a length and the content, which can be a list of further values:
//
//     30 06   87 04 7f 00 00 01      a list (30) of 6 bytes, with one IP address (87) of 4 bytes: 127.0.0.1
//
// Standards describe these structures in a notation called ASN.1. A field that it marks [n] has the tag 0x80 + n, or
// 0xa0 + n if the field contains further values.
//
// OpenSSL's decoders refuse some extensions that Go can read, and repair others that it can't. So where our verdict
// depends on what's in an extension, we read it ourselves.
//
// READ NEXT  HostName.swift

/// One encoded value. Its content is only parsed on request, so deep nesting costs nothing.
struct DER: Hashable {
    /// Stands for bytes that aren't valid DER. No real value has this tag, so it fails any check of the tag.
    private static let malformed = DER(tag: 0, content: [])
    /// The tag of an object identifier (OID).
    static let identifierTag: UInt8 = 6

    let tag: UInt8
    let content: ArraySlice<UInt8>

    /// The values in this list. If it isn't a list, or is corrupt, the last one is `malformed`.
    var children: [DER] {
        let isList = tag & 0x20 != 0
        guard isList else { return [.malformed] }
        var rest = content
        var values: [DER] = []
        while !rest.isEmpty {
            guard let value = Self.read(from: &rest) else { return values + [.malformed] }
            values.append(value)
        }
        return values
    }

    /// Whether this is an object identifier (OID), a sequence of numbers such as 2.5.29.17.
    var isIdentifier: Bool { tag == Self.identifierTag && !content.isEmpty }

    /// Whether this is an OID whose numbers fit in 31 bits. Each byte has 7 bits, and its top bit means "continued".
    var isSmallIdentifier: Bool {
        var number = 0
        for byte in content {
            number = number << 7 | Int(byte & 0x7f)
            if number > Int32.max { return false }
            if byte < 0x80 { number = 0 }
        }
        return isIdentifier
    }

    private static func read(from bytes: inout ArraySlice<UInt8>) -> DER? {
        guard let tag = bytes.popFirst(), var length = bytes.popFirst().map(Int.init) else { return nil }
        if length >= 0x80 {
            // A longer length follows in this many bytes. DER requires the shortest form.
            let size = length - 0x80
            guard size <= min(3, bytes.count), bytes.first != 0 else { return nil }
            length = bytes.prefix(size).reduce(0) { $0 << 8 | Int($1) }
            bytes = bytes.dropFirst(size)
            guard length >= 0x80 else { return nil }
        }
        guard length <= bytes.count else { return nil }
        let content = bytes.prefix(length)
        bytes = bytes.dropFirst(length)
        return DER(tag: tag, content: content)
    }
}

extension DER {
    /// The value at the start of `bytes`.
    init(_ bytes: [UInt8]) {
        var rest = bytes[...]
        self = Self.read(from: &rest) ?? .malformed
    }
}
