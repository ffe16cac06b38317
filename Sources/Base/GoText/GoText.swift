// GoText.swift: formatting values the way Go does. START HERE.
//
// Scripts parse the output of etcd's tools, and some compare it with an exact string. Those tools are written in Go, so
// much of their output is formatted by Go's standard library. To keep the scripts working, we use the same formats:
//
//     bytes       "k\xff\x01\n"      like Go's %q: quoted, with anything unprintable escaped
//     duration    1.502ms            a single unit below one minute, otherwise hours, minutes and seconds (1h2m3s)
//
// READ NEXT  GoValues.swift, which parses values written in Go's syntax.
// SHOWN BY   GoTextTests

package import Bytes
internal import JSON

package enum GoText {
    /// The bytes in quotes, with Go's escapes. The text is always valid, even if the bytes are not valid UTF-8.
    package static func quoted(_ bytes: ByteView) -> String {
        var text = "\""
        var position = 0
        while position < bytes.count {
            if let scalar = bytes.scalar(at: position) {
                text += escaped(scalar)
                position += UTF8.width(scalar)
            } else {
                text += "\\x" + hex(UInt32(bytes[position]), width: 2)
                position += 1
            }
        }
        return text + "\""
    }

    package static func quoted(_ text: String) -> String {
        let bytes = ByteSlice(utf8: text)
        return quoted(bytes.view)
    }

    /// The environment variable for a flag, without the prefix of the program: in capitals, and with `_` instead of
    /// `-`.
    package static func variable(for flag: String) -> String {
        flag.uppercased().map { $0 == "-" ? "_" : String($0) }.joined()
    }

    private static let escapes: [Unicode.Scalar: String] = [
        "\u{7}": "\\a", "\u{8}": "\\b", "\t": "\\t", "\n": "\\n", "\u{B}": "\\v", "\u{C}": "\\f", "\r": "\\r",
        "\"": "\\\"", "\\": "\\\\",
    ]

    /// Returns Go's escape sequence for a double quote, a backslash or an unprintable character. Others are unchanged.
    private static func escaped(_ scalar: Unicode.Scalar) -> String {
        if let escape = escapes[scalar] { return escape }
        if scalar.value < 0x20 || scalar.value == 0x7F { return "\\x" + hex(scalar.value, width: 2) }
        switch scalar.properties.generalCategory {
        case .control, .format, .surrogate, .privateUse, .unassigned, .lineSeparator, .paragraphSeparator:
            return unicodeEscape(scalar)
        // The only white space that Go prints unchanged.
        case .spaceSeparator: return scalar == " " ? " " : unicodeEscape(scalar)
        default: return String(Character(scalar))
        }
    }

    private static func unicodeEscape(_ scalar: Unicode.Scalar) -> String {
        scalar.value < 0x10000 ? "\\u" + hex(scalar.value, width: 4) : "\\U" + hex(scalar.value, width: 8)
    }

    /// Consumes a quoted string from the start of `rest` and returns its unescaped contents, which can be any bytes.
    /// Returns nil if `rest` doesn't start with a complete, valid quoted string.
    package static func takeQuoted(_ rest: inout Substring) -> ByteSlice? {
        guard rest.first == "\"" else { return nil }
        var characters = rest.dropFirst().unicodeScalars
        var bytes = ByteBuffer()
        while let next = characters.popFirst() {
            switch next {
            case "\"":
                rest = Substring(characters)
                return bytes.slice()
            case "\\": guard appendEscape(&characters, to: &bytes) else { return nil }
            case "\n": return nil
            default: bytes.append(String(Character(next)))
            }
        }
        return nil
    }

    /// Consumes the escape sequence after a backslash and appends its value. Returns false if it's invalid.
    private static func appendEscape(_ rest: inout Substring.UnicodeScalarView, to bytes: inout ByteBuffer) -> Bool {
        guard let kind = rest.popFirst() else { return false }
        if let (scalar, _) = escapes.first(where: { $0.value == "\\\(kind)" }) {
            bytes.append(String(Character(scalar)))
            return true
        }

        // The numeric escapes are \377 and \xff for a byte, and \uffff and \U0010ffff for a Unicode scalar.
        let isOctal = ("0"..."3").contains(kind)
        let length: Int
        switch kind {
        case "0"..."3", "x": length = 2
        case "u": length = 4
        case "U": length = 8
        default: return false
        }
        let digits = rest.prefix(length)
        guard digits.count == length, digits.allSatisfy(\.properties.isASCIIHexDigit) else { return false }

        // An octal escape has no letter, so `kind` is its first digit.
        let allDigits = isOctal ? String(kind) + String(digits) : String(digits)
        guard let number = UInt32(allDigits, radix: isOctal ? 8 : 16) else { return false }
        rest.removeFirst(length)
        if isOctal || kind == "x" {
            bytes.append(UInt8(number))
        } else {
            guard let scalar = Unicode.Scalar(number) else { return false }
            bytes.append(String(Character(scalar)))
        }
        return true
    }

    /// For example `1h2m3s`, `5.001s`, `1.502ms` or `0s`.
    package static func duration(_ nanoseconds: Int64) -> String {
        let magnitude = nanoseconds.magnitude
        let sign = nanoseconds < 0 ? "-" : ""
        if magnitude == 0 { return "0s" }

        // Below one second, use the smallest unit that keeps the number under 1,000.
        for (unit, size) in [("ns", 1), ("µs", 1_000), ("ms", 1_000_000)] as [(String, UInt64)]
        where magnitude < size * 1_000 {
            return sign + decimal(magnitude, per: size) + unit
        }

        // Otherwise write hours, minutes and seconds, omitting leading units that are zero.
        let (minutes, rest) = magnitude.quotientAndRemainder(dividingBy: 60_000_000_000)
        var text = sign
        if minutes >= 60 { text += "\(minutes / 60)h" }
        if minutes > 0 { text += "\(minutes % 60)m" }
        return text + decimal(rest, per: 1_000_000_000) + "s"
    }

    /// The quotient as a decimal number without zeroes at the end. `size` is a power of ten.
    private static func decimal(_ number: UInt64, per size: UInt64) -> String {
        let (whole, rest) = number.quotientAndRemainder(dividingBy: size)
        guard rest > 0 else { return "\(whole)" }
        // Adding `size` and dropping its leading 1 pads the fraction with zeros.
        var digits = String(String(size + rest).dropFirst())
        while digits.last == "0" { digits.removeLast() }
        return "\(whole).\(digits)"
    }

    /// A size in units of 1000. Numbers below 10 have one decimal place, except for bytes: `5 B`, `1.5 kB`, `20 kB`.
    package static func size(_ bytes: Int64) -> String {
        guard bytes >= 10 else { return "\(bytes) B" }
        var unit: Int64 = 1
        var names = ["B", "kB", "MB", "GB", "TB", "PB"][...]
        while names.count > 1, bytes / unit >= 1000 {
            unit *= 1000
            names.removeFirst()
        }

        // The Go original rounds twice: first to one decimal place, and then to a whole number if it's 10 or more.
        let tenths = (bytes / unit) * 10 + ((bytes % unit) * 10 + unit / 2) / unit
        if tenths < 100, unit > 1 { return "\(tenths / 10).\(tenths % 10) \(names.first ?? "")" }
        // Ties round to the even number.
        let roundsUp = tenths % 10 > 5 || (tenths % 10 == 5 && tenths / 10 % 2 == 1)
        return "\(tenths / 10 + (roundsUp ? 1 : 0)) \(names.first ?? "")"
    }
}
