// TreeSize.swift: what it costs to show a tree, which can be far more than its stored bytes suggest.
//
// Any client can store a value that is small and prints large:
//
//     a CustomResourceDefinition    each of 2,000 versions gets a copy of the schema
//     a deep tree                   each of its lines is indented by 250 spaces
//     protobuf                      two bytes stand for a message with many empty fields
//
// The SIZE of a tree is about the length of its YAML, with a fixed amount for each value. A tree becomes an object only if
// its size is in proportion to its bytes. Code that visits each value a few times then needs no limit of its own.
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

    /// Nil if the size exceeds the limit. It stops counting there, however many copies the tree shares.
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
    /// Each line is indented. A line ends at a line break, or at a space after column 80.
    ///
    /// To compare or hash a string, Swift sorts the accents of each letter, in time that grows with the square of their
    /// number. That counts as size, too.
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

    /// The beginning of a long text. It counts scalars, because a single character can consist of a million.
    package func clipped(to limit: Int) -> String {
        unicodeScalars.dropFirst(limit).isEmpty ? self : String(unicodeScalars.prefix(limit)) + "…"
    }
}

extension Unicode.Scalar {
    fileprivate var isCombiningMark: Bool {
        value >= 0x300 && (properties.isGraphemeExtend || properties.canonicalCombiningClass != .notReordered)
    }
}
