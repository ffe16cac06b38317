// ShellWords.swift: splits and quotes command lines, and carries binary arguments in strings.
//
// An etcd key can contain any bytes, but a `String` must be valid Unicode. So we escape each byte that isn't valid
// UTF-8 as one of Unicode's last 128 code points. If the input contains one of those code points, we escape its bytes
// too, which makes the round trip lossless:
//
//     6B FF       "k\u{10FFFF}"       6B FF
//     argument    word               key
//
// READ NEXT  StandardInput.swift

package import Bytes
internal import GoText
internal import JSON

package enum ShellWords {
    /// An escaped byte (0x80 to 0xFF) becomes the code point at this value plus the byte.
    private static let escapeBase: UInt32 = 0x10FF00

    /// Whether a code point stands for itself, rather than for an escaped byte.
    private static func isBelowEscapeRange(_ scalar: Unicode.Scalar) -> Bool { scalar.value < escapeBase + 0x80 }

    /// Converts arbitrary bytes to a string, escaping them where needed.
    package static func text(_ bytes: ByteSlice) -> String {
        if let text = bytes.utf8Text, text.unicodeScalars.allSatisfy(isBelowEscapeRange) { return text }
        var text = String.UnicodeScalarView()
        var position = 0
        while position < bytes.count {
            if let scalar = bytes.view.scalar(at: position), isBelowEscapeRange(scalar) {
                text.append(scalar)
                position += UTF8.width(scalar)
            } else {
                text.append(Unicode.Scalar(escapeBase + UInt32(bytes[position])) ?? "?")
                position += 1
            }
        }
        return String(text)
    }

    /// Recovers the original bytes from a string that `text` returned.
    package static func bytes(_ text: String) -> ByteSlice {
        var bytes = ByteBuffer()
        for scalar in text.unicodeScalars {
            if !isBelowEscapeRange(scalar) {
                bytes.append(UInt8(scalar.value - escapeBase))
            } else {
                bytes.append(String(Character(scalar)))
            }
        }
        return bytes.slice()
    }

    /// Splits a line into words. 'Single quotes' keep their content unchanged, and "double quotes" may contain Go's
    /// escapes. Unlike in a shell, a quote within a word has no meaning. Nil if a quote is not closed or an escape is
    /// invalid.
    package static func split(_ line: String) -> [String]? {
        // Other white space, such as a no-break space, is part of a word, as in the original tool.
        let spaces: Set<Character> = [" ", "\t", "\r", "\n", "\r\n", "\u{C}"]
        var words: [String] = []
        var rest = line[...]
        while let first = rest.first {
            switch first {
            case _ where spaces.contains(first): rest.removeFirst()
            case "\"":
                guard let word = GoText.takeQuoted(&rest) else { return nil }
                words.append(text(word))
            case "'":
                let word = rest.dropFirst().prefix { $0 != "'" }
                guard word.endIndex < rest.endIndex else { return nil }
                words.append(String(word))
                rest = rest[rest.index(after: word.endIndex)...]
            default:
                let word = rest.prefix { !spaces.contains($0) }
                words.append(String(word))
                rest = rest[word.endIndex...]
            }
        }
        return words
    }
}

extension Invocation {
    /// An argument as a key or a value.
    package func bytes(_ index: Int) -> ByteSlice { ShellWords.bytes(arguments[index]) }
}

/// Joins words into a command that can be pasted into a shell, quoting them where needed.
package func commandLine(_ words: [String]) -> String { words.map(shellWord).joined(separator: " ") }

/// Wraps a word in single quotes, unless it only has plain characters. A shell has no escapes inside single quotes, so
/// an embedded quote becomes '\'' (close the quotes, add an escaped one, and reopen them).
private func shellWord(_ word: String) -> String {
    let isPlain = word.allSatisfy { $0.isLetter || $0.isNumber || "-_./:,=@%+[]".contains($0) }
    guard word.isEmpty || !isPlain else { return word }
    return "'" + word.split(separator: "'", omittingEmptySubsequences: false).joined(separator: "'\\''") + "'"
}
