// JSONText.swift: decoding the text of a JSON string.
//
// The reader returns the text between two quotes as it is, because most keys are only compared with known names.
// Decoding it never fails: half of a surrogate pair and each invalid byte become U+FFFD, as in Go.
//
//     caf\u00e9 \ud83d\ude00      café 😀
//
// READ NEXT  JSONValue.swift

package import Bytes

extension ByteView {
    /// The text of a JSON string, given the valid text between its quotes.
    package var unescapedJSON: String {
        let isPlainASCII = (0..<count).allSatisfy { self[$0] < 0x80 && self[$0] != UInt8(ascii: "\\") }
        if isPlainASCII { return lossyText }

        var text = String.UnicodeScalarView()
        var position = 0
        while position < count {
            if self[position] == UInt8(ascii: "\\") {
                position += appendEscape(at: position, to: &text)
            } else {
                let scalar = scalar(at: position)
                text.append(scalar ?? "\u{FFFD}")
                position += scalar.map { UTF8.width($0) } ?? 1
            }
        }
        return String(text)
    }

    /// The character at an offset, or nil if the bytes there are not valid UTF-8.
    package func scalar(at position: Int) -> Unicode.Scalar? {
        let length = utf8Length(span, at: position)
        return length == 0 ? nil : self[position..<(position + length)].utf8Text?.unicodeScalars.first
    }

    /// Returns the length of the escape sequence, or of two that are a surrogate pair.
    private func appendEscape(at position: Int, to text: inout String.UnicodeScalarView) -> Int {
        if let character = character(escapedAs: self[position + 1]) {
            text.append(character)
            return 2
        }

        // A Unicode escape is six bytes long and holds one UTF-16 code unit. A character above U+FFFF takes two, a high
        // and a low surrogate, which carry ten bits each.
        let first = codeUnit(at: position) ?? 0
        let highSurrogates: Range<UInt32> = 0xD800..<0xDC00
        let lowSurrogates: Range<UInt32> = 0xDC00..<0xE000
        if highSurrogates.contains(first), let second = codeUnit(at: position + 6), lowSurrogates.contains(second) {
            let bits = (first - highSurrogates.lowerBound) << 10 | (second - lowSurrogates.lowerBound)
            text.append(Unicode.Scalar(0x10000 + bits) ?? "\u{FFFD}")
            return 12
        }
        text.append(Unicode.Scalar(first) ?? "\u{FFFD}")
        return 6
    }

    /// The number in `\u20ac`, or nil if there is no such escape sequence at `position`.
    private func codeUnit(at position: Int) -> UInt32? {
        guard count - position >= 6, self[position] == UInt8(ascii: "\\"), self[position + 1] == UInt8(ascii: "u")
        else {
            return nil
        }
        return UInt32(self[(position + 2)..<(position + 6)].lossyText, radix: 16)
    }
}

/// The character for the letter after a backslash. Nil for `u` and for invalid escapes.
func character(escapedAs byte: UInt8) -> Unicode.Scalar? {
    switch byte {
    case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): Unicode.Scalar(byte)
    case UInt8(ascii: "b"): "\u{8}"
    case UInt8(ascii: "f"): "\u{C}"
    case UInt8(ascii: "n"): "\n"
    case UInt8(ascii: "r"): "\r"
    case UInt8(ascii: "t"): "\t"
    default: nil
    }
}

/// Lowercase hexadecimal digits with leading zeroes.
package func hex(_ number: UInt32, width: Int) -> String {
    let digits = String(number, radix: 16)
    return String(repeating: "0", count: max(0, width - digits.count)) + digits
}

/// The length in bytes of the character at `index`, or 0 if the bytes are not valid UTF-8 according to RFC 3629: no
/// overlong forms, no surrogates, nothing above U+10FFFF.
func utf8Length(_ text: Span<UInt8>, at index: Int) -> Int {
    let length: Int
    var minSecondByte: UInt8 = 0x80
    var maxSecondByte: UInt8 = 0xBF
    // The first byte determines the length. For some values, it also limits the range of the second byte.
    switch text[index] {
    case 0..<0x80: return 1
    case 0xC2...0xDF: length = 2
    // Exclude overlong encodings of characters below U+0800.
    case 0xE0:
        length = 3
        minSecondByte = 0xA0
    // Exclude the surrogates, U+D800 to U+DFFF.
    case 0xED:
        length = 3
        maxSecondByte = 0x9F
    case 0xE1...0xEF: length = 3
    // Exclude overlong encodings of characters below U+10000.
    case 0xF0:
        length = 4
        minSecondByte = 0x90
    case 0xF1...0xF3: length = 4
    // Exclude everything above U+10FFFF.
    case 0xF4:
        length = 4
        maxSecondByte = 0x8F
    default: return 0
    }
    guard text.count - index >= length, text[index + 1] >= minSecondByte, text[index + 1] <= maxSecondByte else {
        return 0
    }
    // The rest must be continuation bytes: 10xxxxxx.
    for position in 2..<max(length, 2) where text[index + position] & 0xC0 != 0x80 { return 0 }
    return length
}
