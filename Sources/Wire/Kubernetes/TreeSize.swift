// TreeSize.swift: estimates the cost of displaying a decoded value, so we can reject pathological ones.
//
// Any client can store a small value that expands into a huge amount of output, much like a zip bomb:
//
//     a CustomResourceDefinition    each of 2,000 versions gets a copy of the schema
//     a deep tree                   each of its lines is indented by 250 spaces
//     protobuf                      two bytes stand for a message with many empty fields
//
// We define a tree's size as the approximate length of its YAML, plus a fixed overhead per value. A tree is only
// accepted as a `KubernetesObject` if that size is proportional to its stored length. Code that visits each value a few
// times then needs no limit of its own.
//
// READ NEXT  FieldChange.swift

internal import JSON

extension JSONValue {
    /// The cost of any value, on top of its indentation and text.
    private static let overheadPerValue = 16

    /// The largest size we accept for a value stored in `count` bytes. Real objects expand about fivefold, so this
    /// leaves plenty of headroom.
    static func sizeLimit(forBytes count: Int) -> Int {
        let baseAllowance = 64_000
        let maxExpansion = 32
        let absoluteLimit = 24_000_000
        return min(baseAllowance + maxExpansion * count, absoluteLimit)
    }

    /// Returns the tree's size, or nil if it exceeds `limit`. Counting stops at the limit, so this is cheap even if a
    /// shared subtree appears thousands of times.
    func size(atMost limit: Int) -> Int? {
        var budget = limit
        return subtractSize(from: &budget, indent: 0) ? limit - budget : nil
    }

    /// Subtracts this subtree's size from `budget`. Returns false as soon as the budget is exceeded.
    private func subtractSize(from budget: inout Int, indent: Int) -> Bool {
        let childIndent = indent + KubectlYAML.indentWidth
        budget -= Self.overheadPerValue + indent
        switch self {
        case .null, .bool: break
        case .number(let text), .string(let text): budget -= text.size(indent: indent)
        case .array(let elements):
            return budget >= 0 && elements.allSatisfy { $0.subtractSize(from: &budget, indent: childIndent) }
        case .object(let members):
            for member in members {
                budget -= member.name.size(indent: indent)
                guard member.value.subtractSize(from: &budget, indent: childIndent) else { return false }
            }
        }
        return budget >= 0
    }
}

extension String {
    /// The cost of displaying this string: its bytes, the indentation of its extra lines, and Unicode normalization.
    fileprivate func size(indent: Int) -> Int {
        var lineBreaks = 0
        var spaces = 0
        var consecutiveMarks = 0
        var normalizationCost = 0
        for scalar in unicodeScalars {
            if scalar.isLineBreak { lineBreaks += 1 }
            if scalar == " " { spaces += 1 }

            // To compare or hash a string, Swift sorts each letter's combining marks (such as accents), which takes
            // quadratic time. So the nth mark in a row costs n.
            consecutiveMarks = scalar.isCombiningMark ? consecutiveMarks + 1 : 0
            normalizationCost += consecutiveMarks
        }

        // A line only wraps once it's full, and only at a space.
        let usableWidth = Swift.max(1, KubectlYAML.lineWidth - indent)
        let wraps = Swift.min(spaces, utf8.count / usableWidth)
        return utf8.count + indent * (lineBreaks + wraps) + normalizationCost
    }

    /// Truncates the string to `limit` Unicode scalars, adding an ellipsis if it was longer. Counting characters
    /// wouldn't bound the length, since one character can consist of a million scalars.
    package func clipped(to limit: Int) -> String {
        unicodeScalars.dropFirst(limit).isEmpty ? self : String(unicodeScalars.prefix(limit)) + "…"
    }
}

extension Unicode.Scalar {
    fileprivate var isCombiningMark: Bool {
        // There are none below U+0300, so most text skips the property lookups.
        value >= 0x300 && (properties.isGraphemeExtend || properties.canonicalCombiningClass != .notReordered)
    }
}
