// Typography.swift: how wide a text is, and which characters may be drawn.
//
// WIDTH. The reader of an SVG may have other fonts than this machine. Layouts are therefore computed with the
// character widths of Helvetica, which Arial and Liberation Sans share. If the reader's font is wider, a text may
// overflow, but nothing else moves.
//
// CHARACTERS. Keys contain arbitrary bytes, and operators choose the names of members. A drawn text may contain
// letters of any script. Characters that are illegal in XML, that break a line, or that change the direction of
// writing are replaced by an escape such as `\x00`.
//
// RULES    Diagrams-D1  The output of `printable` is safe in DOT, in XML and on a terminal, after the quoting that the
//                       format requires.
// READ NEXT  SlidePage.swift

package import Bytes
package import Trace

/// Text widths and safe text.
package enum Typography {
    /// The widths of the characters from space to `~`, in thousandths of the font size.
    private static let widths: [Int] = [
        278, 278, 355, 556, 556, 889, 667, 191, 333, 333, 389, 584, 278, 333, 278, 278, 556, 556, 556, 556, 556, 556,
        556, 556, 556, 556, 278, 278, 584, 584, 584, 556, 1015, 667, 667, 722, 722, 667, 611, 778, 722, 278, 500, 667,
        556, 833, 722, 778, 667, 778, 722, 667, 611, 722, 667, 944, 667, 667, 611, 278, 278, 278, 469, 556, 333, 556,
        556, 500, 556, 556, 278, 556, 556, 222, 222, 500, 222, 833, 556, 556, 556, 556, 333, 500, 278, 556, 500, 722,
        500, 500, 500, 334, 260, 334, 584,
    ]

    /// The estimated width of one line of text, in points.
    package static func width(_ text: some StringProtocol, size: Double, isBold: Bool = false) -> Double {
        var sum = 0
        for scalar in text.unicodeScalars {
            switch scalar.value {
            case 32..<127: sum += widths[Int(scalar.value) - 32]
            case 0xB7: sum += 278
            case 0x1100...0x115F, 0x2E80...0xFFDC, 0x1F000...0x3FFFD: sum += 1000
            default: sum += 700
            }
        }
        return Double(sum) / 1000 * size * (isBold ? 1.07 : 1)
    }

    /// Replaces control characters, invisible characters and changes of writing direction by escapes.
    package static func printable(_ text: some StringProtocol) -> String {
        var drawn = ""
        for scalar in text.unicodeScalars {
            if isDrawn(scalar) {
                drawn.unicodeScalars.append(scalar)
            } else if scalar.value < 256 {
                drawn += "\\x" + hex(scalar.value, digits: 2)
            } else {
                drawn += "\\u{" + hex(scalar.value, digits: 4) + "}"
            }
        }
        return drawn
    }

    /// A key or value for display. Valid UTF-8 is shown as text; otherwise bytes outside printable ASCII become
    /// `\x00`. If the result has more than `limit` characters, the middle is left out.
    package static func printable(_ bytes: ByteView, limit: Int = 24) -> String {
        var pieces: [String] = []
        // Text if the bytes are valid UTF-8, otherwise byte by byte.
        let text = bytes.lossyText
        if !text.unicodeScalars.contains("\u{FFFD}") {
            pieces = text.map { printable(String($0)) }
        } else {
            for byte in (0..<bytes.count).map({ bytes[$0] }) {
                let isPlain = (32..<127).contains(byte)
                pieces.append(isPlain ? String(Unicode.Scalar(byte)) : "\\x" + hex(UInt32(byte), digits: 2))
            }
        }
        return shortened(pieces, limit)
    }

    /// The same for bytes inside a trace event. The slice keeps them alive during the call.
    package static func printable(_ bytes: TraceBytes, limit: Int = 24) -> String {
        printable(bytes.slice, limit: limit)
    }

    package static func printable(_ bytes: ByteSlice, limit: Int = 24) -> String {
        printable(bytes.view, limit: limit)
    }

    /// Leaves out the middle of a text that has more than `limit` characters.
    package static func shortened(_ text: String, limit: Int) -> String { shortened(text.map(String.init), limit) }

    /// Leaves out the middle of a text that is wider than `limit` points.
    package static func fitted(_ text: String, width limit: Double, size: Double, isBold: Bool = false) -> String {
        var fitted = text
        var kept = text.count
        while kept > 3, width(fitted, size: size, isBold: isBold) > limit {
            kept -= 1
            fitted = shortened(text, limit: kept)
        }
        return fitted
    }

    /// Breaks a text into lines of at most `limit` points. It prefers two lines that break after punctuation.
    /// Otherwise it breaks at spaces and makes the lines about equally long. A word that is too long gets a line of
    /// its own.
    package static func wrapped(_ text: String, width limit: Double, size: Double, isBold: Bool = false) -> [String] {
        var pieces: [String] = []
        for word in text.split(separator: " ", omittingEmptySubsequences: false) {
            // Keep `term 2` together, and do not begin a line with `·`.
            if let last = pieces.indices.last, word.first.map({ $0.isNumber || $0 == "·" }) ?? true {
                pieces[last] += " " + word
            } else {
                pieces.append(String(word))
            }
        }
        let length = { (line: String) in width(line, size: size, isBold: isBold) }
        var lines = filled(pieces, limit, length)
        guard lines.count > 1 else { return lines }
        let halves = pieces.indices.dropFirst().filter {
            ",:·".contains(pieces[$0 - 1].last ?? " ") || pieces[$0].first == "(" || pieces[$0] == "AND"
        }
        .map { [pieces[..<$0].joined(separator: " "), pieces[$0...].joined(separator: " ")] }
        let longest = { (lines: [String]) in lines.map(length).max() ?? 0 }
        if let best = halves.min(by: { longest($0) < longest($1) }), longest(best) <= limit { return best }
        // Avoid a single word on the last line: keep the number of lines, but make them as narrow as possible.
        var narrower = limit - 6
        while narrower > 24, case let other = filled(pieces, narrower, length), other.count == lines.count {
            lines = other
            narrower -= 6
        }
        return lines
    }

    private static func filled(_ pieces: [String], _ limit: Double, _ length: (String) -> Double) -> [String] {
        var lines: [String] = []
        for piece in pieces {
            if let line = lines.last, length("\(line) \(piece)") <= limit {
                lines[lines.count - 1] += " " + piece
            } else {
                lines.append(piece)
            }
        }
        return lines
    }

    private static func shortened(_ pieces: [String], _ limit: Int) -> String {
        guard pieces.count > max(limit, 3) else { return pieces.joined() }
        let kept = max(limit, 3) - 1
        return pieces.prefix(kept - kept / 3).joined() + "…" + pieces.suffix(kept / 3).joined()
    }

    private static func isDrawn(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.value {
        case 0..<32, 127..<160, 0xAD, 0x061C, 0x200B...0x200F, 0x2028...0x202E, 0x2060...0x206F, 0xD800...0xDFFF,
            0xE000...0xF8FF, 0xFE00...0xFE0F, 0xFEFF, 0xFFF0...0xFFFF, 0xE0000...0x10FFFF:
            false
        default: scalar.value & 0xFFFE != 0xFFFE
        }
    }

    private static func hex(_ value: UInt32, digits: Int) -> String {
        let text = String(value, radix: 16)
        return String(repeating: "0", count: max(0, digits - text.count)) + text
    }

    /// A number with at most `places` decimals, formatted identically on every machine.
    package static func decimal(_ value: Double, _ places: Int) -> String {
        var scale = 1
        for _ in 0..<places { scale *= 10 }
        let whole = Int((abs(value) * Double(scale)).rounded())
        let fraction = String(whole % scale)
        let sign = value < 0 && whole != 0 ? "-" : ""
        guard places > 0, whole % scale != 0 else { return sign + String(whole / scale) }
        var text =
            sign + String(whole / scale) + "." + String(repeating: "0", count: places - fraction.count) + fraction
        while text.hasSuffix("0") { text.removeLast() }
        return text
    }

    /// A number with its noun, such as `1 key`, `2 keys` or `3 entries`.
    package static func pluralized(_ count: Int, _ noun: String) -> String {
        let plural = noun.hasSuffix("y") && !noun.hasSuffix("key") ? noun.dropLast() + "ies" : noun + "s"
        return "\(count) \(count == 1 ? noun : plural)"
    }
}
