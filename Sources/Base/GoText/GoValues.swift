// GoValues.swift: parses numbers, Booleans and durations in Go's syntax.
//
// Scripts that start etcd were written for Go's package `flag`, which accepts `--x=1`, `--x=T` or `--x=1h30m`. We
// accept and reject the same values, except for unusual positions of `_`: Go accepts `0x_1f` and rejects `1__0`, and we
// do the opposite.
//
//     integer   12   -3   0x1f   0b11   0o17   1_000     (the prefix selects the base)
//     boolean   1 0 t f T F true false TRUE FALSE True False
//     duration  1h30m   100ms   1.5s   0   -5s           (one or more numbers, each with a unit)
//
// SHOWN BY  GoTextTests, FlagTests

package enum GoValues {
    /// Parses a signed integer.
    package static func integer(_ text: String) -> Int? {
        let isNegative = text.hasPrefix("-")
        let digits = isNegative || text.hasPrefix("+") ? String(text.dropFirst()) : text
        guard let magnitude = unsigned(digits) else { return nil }

        // The smallest Int has no positive counterpart, so negate the magnitude before converting it.
        if isNegative { return magnitude <= UInt64(Int.max) + 1 ? Int(truncatingIfNeeded: 0 &- magnitude) : nil }
        return Int(exactly: magnitude)
    }

    /// Parses an unsigned integer.
    package static func unsigned(_ text: String) -> UInt64? {
        var digits = text.lowercased()[...]
        var radix = 10
        for (prefix, base) in [("0x", 16), ("0b", 2), ("0o", 8)] where digits.hasPrefix(prefix) {
            digits = digits.dropFirst(2)
            radix = base
            break
        }

        // As in C, a leading zero also means octal.
        if radix == 10, digits.count > 1, digits.hasPrefix("0") { radix = 8 }
        let withoutUnderscores = digits.filter { $0 != "_" }
        guard !withoutUnderscores.hasPrefix("-"), !withoutUnderscores.hasPrefix("+"), !digits.hasPrefix("_"),
            !digits.hasSuffix("_")
        else {
            return nil
        }
        return UInt64(withoutUnderscores, radix: radix)
    }

    package static func boolean(_ text: String) -> Bool? {
        switch text {
        case "1", "t", "T", "true", "TRUE", "True": true
        case "0", "f", "F", "false", "FALSE", "False": false
        default: nil
        }
    }

    /// Microseconds can be written with either the micro sign or the Greek letter mu, which look the same.
    private static let units: [(name: String, nanoseconds: Double)] = [
        ("ns", 1), ("us", 1e3), ("µs", 1e3), ("μs", 1e3), ("ms", 1e6), ("s", 1e9), ("m", 60e9), ("h", 3600e9),
    ]

    /// Returns the duration in nanoseconds.
    package static func duration(_ text: String) -> Int64? {
        var rest = text[...]
        let isNegative = rest.hasPrefix("-")
        if isNegative || rest.hasPrefix("+") { rest = rest.dropFirst() }
        if rest == "0" { return 0 }
        guard !rest.isEmpty else { return nil }

        // Add up the components, such as "1h" and "30m".
        var sum = 0.0
        while !rest.isEmpty {
            let digits = rest.prefix { $0.isNumber || $0 == "." }
            guard digits.contains(where: \.isNumber), let number = Double("0" + digits + "0") else { return nil }
            rest = rest.dropFirst(digits.count)
            let letters = rest.prefix { !$0.isNumber && $0 != "." }
            guard let unit = units.first(where: { $0.name == letters }) else { return nil }
            // The "0" appended above makes "1." a valid number, but it also multiplies a number without a point by ten.
            sum += (digits.contains(".") ? number : number / 10) * unit.nanoseconds
            rest = rest.dropFirst(letters.count)
        }
        let overflowLimit = 9.2e18  // Just below the largest Int64.
        guard sum < overflowLimit else { return nil }
        return isNegative ? -Int64(sum) : Int64(sum)
    }

    // MARK: Parsing with Go's error messages

    /// Parses a number whose base is known, such as an ID.
    package static func number(_ text: String, radix: Int = 10) throws(GoNumberError) -> Int64 {
        if let number = Int64(text, radix: radix) { return number }
        throw GoNumberError(parsing: text, radix: radix, isSigned: true)
    }

    package static func unsignedNumber(_ text: String, radix: Int = 10) throws(GoNumberError) -> UInt64 {
        if !text.hasPrefix("+"), !text.hasPrefix("-"), let number = UInt64(text, radix: radix) { return number }
        throw GoNumberError(parsing: text, radix: radix, isSigned: false)
    }
}

/// For example `strconv.ParseInt: parsing "zz": invalid syntax`.
package struct GoNumberError: Error, CustomStringConvertible {
    package let description: String

    init(parsing text: String, radix: Int, isSigned: Bool) {
        let function = isSigned ? "ParseInt" : "ParseUint"
        let hasSign = isSigned && (text.hasPrefix("-") || text.hasPrefix("+"))
        let digits = hasSign ? text.dropFirst() : text[...]
        let isNumber = !digits.isEmpty && digits.allSatisfy { ($0.hexDigitValue ?? .max) < radix }
        let problem = isNumber ? "value out of range" : "invalid syntax"
        description = "strconv.\(function): parsing \(GoText.quoted(text)): \(problem)"
    }
}
