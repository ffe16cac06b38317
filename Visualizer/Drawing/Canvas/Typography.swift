// Typography.swift: measuring, wrapping and escaping the text in diagrams.
//
// Layout code needs to know how wide a label will be, but an SVG is displayed with whatever fonts its reader has. So we
// estimate widths from Helvetica's metrics, which Arial and Liberation Sans share. With a wider font the text may
// overflow, but nothing else moves.
//
// Labels also contain text that we don't control: keys are arbitrary bytes, and operators choose their members' names.
// Letters of any script are fine, but characters that are illegal in XML, break the line or change the writing
// direction are replaced with an escape sequence such as `\x00`.
//
// RULES    Drawing-D1  The output of `printable` is safe in DOT, in XML and on a terminal, after the quoting that the
//                       format requires.
// READ NEXT  WrappedText.swift

package import Bytes
package import Trace

package enum Typography {
    // MARK: - Measuring

    /// The characters from space to `~`.
    private static let printableASCII: Range<UInt32> = 32..<127
    /// Character widths are in thousandths of the font size.
    private static let unitsPerFontSize = 1000.0
    /// Roughly how much wider bold text is.
    private static let boldWidthFactor = 1.07
    /// The width of a monospaced character, as a fraction of the font size. It's nominally 0.6, but in a PNG,
    /// Graphviz rounds it to whole pixels, which makes 7-point characters 4.5 points wide.
    static let monospacedWidth = 4.5 / 7

    /// The widths of the printable ASCII characters in Helvetica.
    private static let asciiWidths: [Int] = [
        278, 278, 355, 556, 556, 889, 667, 191, 333, 333, 389, 584, 278, 333, 278, 278, 556, 556, 556, 556, 556, 556,
        556, 556, 556, 556, 278, 278, 584, 584, 584, 556, 1015, 667, 667, 722, 722, 667, 611, 778, 722, 278, 500, 667,
        556, 833, 722, 778, 667, 778, 722, 667, 611, 722, 667, 944, 667, 667, 611, 278, 278, 278, 469, 556, 333, 556,
        556, 500, 556, 556, 278, 556, 556, 222, 222, 500, 222, 833, 556, 556, 556, 556, 333, 500, 278, 556, 500, 722,
        500, 500, 500, 334, 260, 334, 584,
    ]

    /// The estimated width of one line of text, in points.
    package static func width(_ text: some StringProtocol, size: Double, isBold: Bool = false) -> Double {
        var units = 0
        for scalar in text.unicodeScalars { units += characterWidth(scalar) }
        return Double(units) / unitsPerFontSize * size * (isBold ? boldWidthFactor : 1)
    }

    private static func characterWidth(_ scalar: Unicode.Scalar) -> Int {
        switch scalar.value {
        case printableASCII: asciiWidths[Int(scalar.value - printableASCII.lowerBound)]
        case 0xB7: 278  // the middle dot, which labels use as a separator
        case 0x1100...0x115F, 0x2E80...0xFFDC, 0x1F000...0x3FFFD: 1000  // East Asian characters and emoji
        default: 700  // a guess, about as wide as a capital letter
        }
    }

    // MARK: - Escaping

    /// How many characters of a key or value are shown, unless the caller sets a limit.
    package static let defaultLengthLimit = 24

    /// Replaces control characters, invisible characters and writing direction overrides with escape sequences.
    package static func printable(_ text: some StringProtocol) -> String {
        var escaped = ""
        for scalar in text.unicodeScalars {
            if isPrintable(scalar) {
                escaped.unicodeScalars.append(scalar)
            } else if scalar.value <= 0xFF {
                escaped += "\\x" + hex(scalar.value, digits: 2)
            } else {
                escaped += "\\u{" + hex(scalar.value, digits: 4) + "}"
            }
        }
        return escaped
    }

    /// Formats a key or value for display, as text if it's valid UTF-8 and byte by byte otherwise. If it has more than
    /// `limit` characters, the middle is left out. An escape sequence counts as one character and is never split.
    package static func printable(_ bytes: ByteView, limit: Int = defaultLengthLimit) -> String {
        // Lossy decoding turns invalid UTF-8 into the replacement character, U+FFFD.
        let text = bytes.lossyText
        let isBinary = text.unicodeScalars.contains("\u{FFFD}")
        let characters =
            if isBinary {
                (0..<bytes.count).map { printableByte(bytes[$0]) }
            } else {
                text.map { printable(String($0)) }
            }
        return elidingMiddle(of: characters, limit: limit)
    }

    /// Formats a key or value from a trace event. It goes through the `ByteSlice` overload because a slice, unlike a
    /// view, keeps its bytes alive during the call.
    package static func printable(_ bytes: TraceBytes, limit: Int = defaultLengthLimit) -> String {
        printable(bytes.slice, limit: limit)
    }

    package static func printable(_ bytes: ByteSlice, limit: Int = defaultLengthLimit) -> String {
        printable(bytes.view, limit: limit)
    }

    private static func printableByte(_ byte: UInt8) -> String {
        if printableASCII.contains(UInt32(byte)) { return String(Unicode.Scalar(byte)) }
        return "\\x" + hex(UInt32(byte), digits: 2)
    }

    private static func isPrintable(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.value {
        // Control characters.
        case 0..<32, 127..<160: false
        // Invisible formatting: the soft hyphen, zero-width characters, line separators and direction marks.
        case 0xAD, 0x061C, 0x200B...0x200F, 0x2028...0x202E, 0x2060...0x206F, 0xFEFF: false
        // Surrogates, private use areas, variation selectors, specials and tags.
        case 0xD800...0xDFFF, 0xE000...0xF8FF, 0xFE00...0xFE0F, 0xFFF0...0xFFFF, 0xE0000...0x10FFFF: false
        // Code points that end in FFFE or FFFF are reserved as noncharacters.
        default: scalar.value & 0xFFFE != 0xFFFE
        }
    }

    // MARK: - Shortening

    /// Text is never shortened to fewer characters than this, including the ellipsis.
    private static let minimumLength = 3

    /// Shortens `text` to `limit` characters by replacing its end with an ellipsis.
    static func truncated(_ text: String, limit: Int) -> String {
        text.count > limit ? text.prefix(limit - 1) + "…" : text
    }

    /// Shortens `text` to `limit` characters by replacing its middle with an ellipsis.
    package static func shortened(_ text: String, limit: Int) -> String {
        elidingMiddle(of: text.map(String.init), limit: limit)
    }

    /// Shortens `text` to a width of `limit` points by replacing its middle with an ellipsis.
    package static func fitted(_ text: String, width limit: Double, size: Double, isBold: Bool = false) -> String {
        var fitted = text
        var length = text.count
        while length > minimumLength, width(fitted, size: size, isBold: isBold) > limit {
            length -= 1
            fitted = shortened(text, limit: length)
        }
        return fitted
    }

    private static func elidingMiddle(of characters: [String], limit: Int) -> String {
        let length = max(limit, minimumLength)
        guard characters.count > length else { return characters.joined() }

        // The ellipsis takes one character. Two thirds of the rest come from the start, and one third from the end.
        let keptCount = length - 1
        let suffixCount = keptCount / 3
        return characters.prefix(keptCount - suffixCount).joined() + "…" + characters.suffix(suffixCount).joined()
    }

    // MARK: - Wrapping

    /// How many points to narrow the text by in each attempt to balance its lines. A smaller step would balance them
    /// more evenly, but take more attempts.
    private static let balancingStep = 6.0
    /// The width in points at which those attempts stop.
    private static let minimumBalancedWidth = 24.0

    /// Word-wraps `text` into lines of at most `limit` points. A word that's too long gets a line of its own.
    package static func wrapped(_ text: String, width limit: Double, size: Double, isBold: Bool = false) -> [String] {
        func measure(_ line: String) -> Double { width(line, size: size, isBold: isBold) }
        func widestLine(_ lines: [String]) -> Double { lines.map(measure).max() ?? 0 }

        let words = unbreakableWords(in: text)
        var lines = fillLines(with: words) { measure($0) <= limit }
        guard lines.count > 1 else { return lines }

        // A break between phrases reads best, so use the most even one if both halves fit.
        let bestSplit = splitsBetweenPhrases(words).min { widestLine($0) < widestLine($1) }
        if let bestSplit, widestLine(bestSplit) <= limit { return bestSplit }

        // Greedy wrapping can strand a single word on the last line. To balance the lines, keep narrowing the text for
        // as long as that doesn't add another line.
        var trialWidth = limit - balancingStep
        while trialWidth > minimumBalancedWidth {
            let trialLines = fillLines(with: words) { measure($0) <= trialWidth }
            guard trialLines.count == lines.count else { break }
            lines = trialLines
            trialWidth -= balancingStep
        }
        return lines
    }

    /// Splits `text` at the spaces where a line may break. A number stays with the word before it, as in "term 2", and
    /// so do a middle dot and any extra spaces.
    private static func unbreakableWords(in text: String) -> [String] {
        var words: [String] = []
        for word in text.split(separator: " ", omittingEmptySubsequences: false) {
            let staysWithPrevious = word.isEmpty || word.first?.isNumber == true || word.first == "·"
            if staysWithPrevious, !words.isEmpty {
                words[words.count - 1] += " " + word
            } else {
                words.append(String(word))
            }
        }
        return words
    }

    /// Returns every way to split `words` into two lines at a phrase boundary: after punctuation, or before an opening
    /// parenthesis.
    private static func splitsBetweenPhrases(_ words: [String]) -> [[String]] {
        var splits: [[String]] = []
        for index in words.indices.dropFirst() {
            let followsPunctuation = ",:·".contains(words[index - 1].last ?? " ")
            let startsPhrase = words[index].first == "("
            if followsPunctuation || startsPhrase {
                splits.append([words[..<index].joined(separator: " "), words[index...].joined(separator: " ")])
            }
        }
        return splits
    }

    // MARK: - Numbers

    private static func hex(_ value: UInt32, digits: Int) -> String {
        zeroPadded(String(value, radix: 16), to: digits)
    }

    private static func zeroPadded(_ digits: String, to length: Int) -> String {
        String(repeating: "0", count: max(0, length - digits.count)) + digits
    }

    /// Formats a number with at most `places` decimal places and no trailing zeros, identically on every machine.
    package static func decimal(_ value: Double, _ places: Int) -> String {
        // Round to a fixed-point integer. With two places, 3.14159 becomes 314.
        var scale = 1
        for _ in 0..<places { scale *= 10 }
        let scaled = Int((abs(value) * Double(scale)).rounded())

        let sign = value < 0 && scaled != 0 ? "-" : ""
        let integerPart = sign + String(scaled / scale)
        let fraction = scaled % scale
        guard fraction != 0 else { return integerPart }

        var fractionDigits = zeroPadded(String(fraction), to: places)
        while fractionDigits.hasSuffix("0") { fractionDigits.removeLast() }
        return integerPart + "." + fractionDigits
    }

    /// Formats a count with its noun, such as "1 key", "2 keys" or "3 entries".
    package static func pluralized(_ count: Int, _ noun: String) -> String {
        if count == 1 { return "1 \(noun)" }
        if noun.hasSuffix("y"), !noun.hasSuffix("key") { return "\(count) \(noun.dropLast())ies" }
        return "\(count) \(noun)s"
    }
}

extension [String] {
    /// Joins the items as `a, b and c`. Items can include keys and member names, which are arbitrary text. If one
    /// contains its own "and", an extra comma keeps the last item distinct.
    package var asEnglishList: String {
        guard count > 1, let last else { return joined() }
        let hasNestedList = contains { $0.split(separator: " ").contains("and") }
        let conjunction = hasNestedList ? ", and " : " and "
        return dropLast().joined(separator: ", ") + conjunction + last
    }
}
