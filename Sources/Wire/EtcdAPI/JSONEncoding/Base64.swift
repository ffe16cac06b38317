// Base64.swift: Base64 encoding and decoding, with the same error offsets as etcd.
//
// JSON has no type for bytes, so the gateway encodes keys and values in Base64. Three bytes become four characters from
// an alphabet of 64. If the last group has fewer than three bytes, it is padded with `=`:
//
//     f  o  o            66 6f 6f              011001 100110 111101 101111            Z m 9 v
//     f  o               66 6f                 011001 100110 1111(00)                 Z m 8 =
//     f                  66                    011001 10(0000)                        Z g = =
//
// The decoder accepts the standard alphabet (with `+` and `/`) with padding, as in etcd 3.5. Line breaks are ignored.
// Unused bits in the last character need not be zero. The URL alphabet and missing padding are errors; etcd 3.6 accepts
// them.
//
// READ NEXT  GatewayErrors.swift.
// SHOWN BY  GatewayGoldenTests, and GatewayLiveTests, which compares results and error positions with etcd.

package import Bytes

package enum Base64 {
    /// The text is not valid Base64.
    package struct Malformed: Error, Hashable, Sendable {
        /// Where the error is, in bytes from the start of the text. If the text is too short, the start of its last,
        /// incomplete group of four characters.
        package let offset: Int
    }

    private static let padding = UInt8(ascii: "=")
    private static let alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)

    private static let notInAlphabet = UInt8.max

    /// Maps each character to the six bits that it encodes, or to `notInAlphabet`.
    private static let sextets: [UInt8] = {
        var sextets = [UInt8](repeating: notInAlphabet, count: 256)
        for (sextet, character) in alphabet.enumerated() { sextets[Int(character)] = UInt8(sextet) }
        return sextets
    }()

    /// Encodes bytes with the standard alphabet and padding.
    package static func encode(_ bytes: ByteView) -> String {
        var text: [UInt8] = []
        text.reserveCapacity((bytes.count + 2) / 3 * 4)
        for start in stride(from: 0, to: bytes.count, by: 3) {
            // Pack up to three bytes into a 24-bit group, filling it up with zeros.
            let length = min(3, bytes.count - start)
            var group = 0
            for position in 0..<3 {
                let byte = position < length ? bytes[start + position] : 0
                group = (group << 8) | Int(byte)
            }

            // Emit six bits at a time, highest first. n bytes need n + 1 characters, and the rest is padding.
            for position in 0..<4 {
                let sextet = (group >> (6 * (3 - position))) & 0b11_1111
                text.append(position <= length ? alphabet[sextet] : padding)
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// Decodes padded Base64, ignoring line breaks.
    package static func decode(_ text: ByteSlice) throws(Malformed) -> ByteSlice {
        var bytes = ByteBuffer(capacity: text.count / 4 * 3 + 3)
        var group: UInt32 = 0
        var groupLength = 0
        for index in 0..<text.count where !isLineEnd(text[index]) {
            if text[index] == padding {
                try checkPadding(of: text, paddingAt: index, after: groupLength)
                // Padding ends the input. Two characters hold one byte and three hold two. Spare bits are ignored.
                group <<= UInt32(6 * (4 - groupLength))
                for position in 0..<(groupLength - 1) {
                    bytes.append(UInt8(truncatingIfNeeded: group >> UInt32(16 - 8 * position)))
                }
                return bytes.slice()
            }

            // Add six bits to the group. Once it has four characters, unpack it into three bytes.
            let sextet = sextets[Int(text[index])]
            guard sextet != notInAlphabet else { throw Malformed(offset: index) }
            group = group << 6 | UInt32(sextet)
            groupLength += 1
            if groupLength == 4 {
                for shift: UInt32 in [16, 8, 0] {
                    bytes.append(UInt8(truncatingIfNeeded: group >> shift))
                }
                group = 0
                groupLength = 0
            }
        }
        guard groupLength == 0 else { throw Malformed(offset: text.count - groupLength) }
        return bytes.slice()
    }

    /// Checks the padding that starts at `first`, after `groupLength` characters of the last group.
    private static func checkPadding(of text: ByteSlice, paddingAt first: Int, after groupLength: Int) throws(Malformed)
    {
        // One character has only six bits, so it takes at least two to encode a byte.
        guard groupLength >= 2 else { throw Malformed(offset: first) }
        var index = skipLineEnds(text, from: first + 1)
        if groupLength == 2 {
            // A group of two characters needs a second padding character.
            guard index < text.count else { throw Malformed(offset: text.count) }
            guard text[index] == padding else { throw Malformed(offset: index - 1) }
            index = skipLineEnds(text, from: index + 1)
        }
        guard index == text.count else { throw Malformed(offset: index) }
    }

    private static func isLineEnd(_ character: UInt8) -> Bool {
        character == UInt8(ascii: "\n") || character == UInt8(ascii: "\r")
    }

    private static func skipLineEnds(_ text: ByteSlice, from start: Int) -> Int {
        var index = start
        while index < text.count, isLineEnd(text[index]) { index += 1 }
        return index
    }
}
