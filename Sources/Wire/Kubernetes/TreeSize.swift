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
    /// The largest size for a value of so many bytes. Real objects have about five times their bytes.
    static func sizeLimit(forBytes count: Int) -> Int { min(64_000 + 32 * count, 24_000_000) }

    /// Nil if the size exceeds the limit. It stops counting there, however many copies the tree shares.
    func size(atMost limit: Int) -> Int? {
        var left = limit
        return spend(&left, indent: 0) ? limit - left : nil
    }

    private func spend(_ left: inout Int, indent: Int) -> Bool {
        left -= 16 + indent
        switch self {
        case .null, .bool: break
        case .number(let text), .string(let text): left -= text.size(indent: indent)
        case .array(let elements): return left >= 0 && elements.allSatisfy { $0.spend(&left, indent: indent + 2) }
        case .object(let members):
            for member in members {
                left -= member.name.size(indent: indent)
                guard member.value.spend(&left, indent: indent + 2) else { return false }
            }
        }
        return left >= 0
    }
}

extension String {
    /// Each line is indented. A line ends at a line break, or at a space after column 80.
    ///
    /// To compare or hash a string, Swift sorts the accents of each letter, in time that grows with the square of their
    /// number. That counts as size, too.
    fileprivate func size(indent: Int) -> Int {
        var breaks = 0
        var spaces = 0
        var accents = 0
        var sorting = 0
        for scalar in unicodeScalars {
            if scalar.isLineBreak { breaks += 1 }
            if scalar == " " { spaces += 1 }
            accents = scalar.isAccent ? accents + 1 : 0
            sorting += accents
        }
        let lines = breaks + Swift.min(spaces, utf8.count / Swift.max(1, 80 - indent))
        return utf8.count + indent * lines + sorting
    }

    /// The beginning of a long text. It counts scalars, because a single character can consist of a million.
    package func clipped(to limit: Int) -> String {
        unicodeScalars.dropFirst(limit).isEmpty ? self : String(unicodeScalars.prefix(limit)) + "…"
    }
}

extension Unicode.Scalar {
    fileprivate var isAccent: Bool {
        value >= 0x300 && (properties.isGraphemeExtend || properties.canonicalCombiningClass != .notReordered)
    }
}
