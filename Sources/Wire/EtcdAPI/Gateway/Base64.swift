// Base64.swift: bytes as text.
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

    /// The number for each character, or 255 if it is not in the alphabet.
    private static let numbers: [UInt8] = {
        var numbers = [UInt8](repeating: 255, count: 256)
        for (number, character) in alphabet.enumerated() { numbers[Int(character)] = UInt8(number) }
        return numbers
    }()

    package static func encode(_ bytes: ByteView) -> String {
        var text: [UInt8] = []
        text.reserveCapacity((bytes.count + 2) / 3 * 4)
        for start in stride(from: 0, to: bytes.count, by: 3) {
            let length = min(3, bytes.count - start)
            var group = 0
            for position in 0..<3 { group = group << 8 | (position < length ? Int(bytes[start + position]) : 0) }
            // n bytes need n + 1 characters.
            for position in 0..<4 {
                text.append(position <= length ? alphabet[group >> (18 - 6 * position) & 63] : padding)
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    package static func decode(_ text: ByteSlice) throws(Malformed) -> ByteSlice {
        var bytes = ByteBuffer(capacity: text.count / 4 * 3 + 3)
        var group: UInt32 = 0
        var collected = 0
        for index in 0..<text.count where !isLineEnd(text[index]) {
            if text[index] == padding {
                try checkEnd(of: text, paddingAt: index, after: collected)
                // Two characters contain one byte, and three contain two. The remaining bits are ignored.
                group <<= UInt32(6 * (4 - collected))
                for position in 0..<(collected - 1) {
                    bytes.append(UInt8(truncatingIfNeeded: group >> UInt32(16 - 8 * position)))
                }
                return bytes.slice()
            }
            let number = numbers[Int(text[index])]
            guard number < 64 else { throw Malformed(offset: index) }
            group = group << 6 | UInt32(number)
            collected += 1
            if collected == 4 {
                for shift: UInt32 in [16, 8, 0] {
                    bytes.append(UInt8(truncatingIfNeeded: group >> shift))
                }
                group = 0
                collected = 0
            }
        }
        guard collected == 0 else { throw Malformed(offset: text.count - collected) }
        return bytes.slice()
    }

    /// Checks the padding that starts at `first`, after `collected` characters of the last group.
    private static func checkEnd(of text: ByteSlice, paddingAt first: Int, after collected: Int) throws(Malformed) {
        guard collected >= 2 else { throw Malformed(offset: first) }
        var index = skipLineEnds(text, from: first + 1)
        if collected == 2 {
            // One byte in two characters: a second padding must follow.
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
