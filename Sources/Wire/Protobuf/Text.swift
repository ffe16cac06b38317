// Text.swift: strings that may contain invalid UTF-8.
//
// Protobuf requires a `string` to be valid UTF-8, but etcd before 3.7 doesn't check this. It replicates and stores a
// user name with arbitrary bytes. A Swift String cannot contain such bytes, and the usual solution is to replace them
// with U+FFFD. But then our member would store a different name than the others. Rejecting the message is not possible
// either, because it may already be in the log, and every entry of the log must be applied.
//
// Instead, each invalid byte is represented by an escape character. The bytes 80...FF correspond to the last 128 code
// points of Unicode, U+10FF80...U+10FFFF, which are reserved for private use:
//
//     bytes    61 ff 62          "a", a byte that never occurs in UTF-8, "b"
//     String   "a\u{10FFFF}b"    converted back to 61 ff 62
//
// (Python does the same with other characters and calls it surrogateescape.)
//
// Every byte sequence can be converted to a String and back without a change. (If the input contains one of the 128
// characters itself, its four bytes are treated as invalid, so this works too. A String from anywhere else that might
// have one needs `escapedForWire`.)
//
// COST     For ordinary text only a search for the byte F4, with which the UTF-8 of all these characters begins.
//          Otherwise about 30 ns per byte. This runs on the event loop, and a request can have megabytes of such text.
// READ NEXT  WireError.swift

public import Bytes

/// The first UTF-8 byte of the escape characters. Rare in real text.
private let escapeLeadByte: UInt8 = 0xF4
/// The escape character for the byte 0x80. Lower bytes are ASCII, so they're never invalid.
private let firstEscapeScalar: UInt32 = 0x10_FF80

extension String {
    /// Converts bytes to text. `wireBytes` returns exactly the same bytes.
    public init(wire bytes: ByteView) {
        if bytes.firstIndex(of: escapeLeadByte) == nil, let text = bytes.utf8Text {
            self = text
        } else {
            self = escapingInvalidBytes(bytes)
        }
    }

    /// Prepares ordinary text, such as a flag's value, for a message, so that it's encoded as its UTF-8.
    public var escapedForWire: String {
        let bytes = ByteSlice(utf8: self)
        return withExtendedLifetime(bytes) { String(wire: bytes.view) }
    }

    /// Turns a string from a message into ordinary text, with U+FFFD for invalid bytes.
    public var unescapedFromWire: String { String(decoding: wireBytes, as: UTF8.self) }

    /// Whether the text contains escape characters that represent invalid bytes.
    var hasEscapedBytes: Bool {
        utf8.contains(escapeLeadByte) && unicodeScalars.contains { $0.value >= firstEscapeScalar }
    }

    /// The encoded length in bytes.
    public var wireSize: Int {
        let utf8Size = utf8.count
        guard hasEscapedBytes else { return utf8Size }
        // Each escape character takes four bytes in UTF-8 and represents one byte.
        return utf8Size - 3 * unicodeScalars.count { $0.value >= firstEscapeScalar }
    }

    /// The original bytes, for a string with escape characters.
    var wireBytes: [UInt8] {
        var bytes: [UInt8] = []
        for scalar in unicodeScalars {
            if scalar.value >= firstEscapeScalar {
                // The low eight bits of an escape character are the byte it stands for.
                bytes.append(UInt8(truncatingIfNeeded: scalar.value))
            } else {
                bytes.append(contentsOf: UTF8.encode(scalar) ?? Unicode.UTF8.encodedReplacementCharacter)
            }
        }
        return bytes
    }
}

/// Converts bytes that are not valid UTF-8 or contain one of the escape characters.
private func escapingInvalidBytes(_ view: ByteView) -> String {
    let bytes = view.array
    var text: [UInt8] = []
    text.reserveCapacity(bytes.count)
    var parser = Unicode.UTF8.ForwardParser()
    var input = bytes.makeIterator()
    var position = 0
    while true {
        // Find the next character or invalid sequence. Only a four-byte character can be one of our escapes.
        let length: Int
        var isOrdinaryCharacter = false
        switch parser.parseScalar(from: &input) {
        case .valid(let character):
            length = character.count
            isOrdinaryCharacter = length < 4 || UTF8.decode(character).value < firstEscapeScalar
        case .error(let count): length = count
        case .emptyInput: return String(decoding: text, as: UTF8.self)
        }

        // Copy an ordinary character as it is. Otherwise, replace each byte with the UTF-8 for U+10FF00 plus that byte:
        // its top two bits go in the third output byte, and its low six in the fourth.
        for byte in bytes[position..<(position + length)] {
            if isOrdinaryCharacter {
                text.append(byte)
            } else {
                text += [escapeLeadByte, 0x8F, 0xBC | byte >> 6, 0x80 | byte & 0x3F]
            }
        }
        position += length
    }
}

extension ByteSlice {
    /// The bytes that a decoded string stands for.
    public init(wire text: String) { self = text.hasEscapedBytes ? ByteSlice(text.wireBytes) : ByteSlice(utf8: text) }
}

extension BackwardWriter {
    /// Prepends the bytes that `text` stands for, turning escape characters back into the original bytes.
    mutating func prepend(wire text: String) {
        guard text.hasEscapedBytes else { return prepend(utf8: text) }
        let bytes = ByteSlice(text.wireBytes)
        prepend(bytes.view)
    }
}
