// JSONExtents.swift: skipping a value that was read before.
//
// A program that converts nested objects often needs the end of a value before it looks inside. With a reader alone,
// each level reads everything below it again, so a text with 300 levels would be read 300 times:
//
//     {"a": {"b": {"c": {"d": 1}}}}
//          |-----------------------|      level 1 looks for the end of the value of "a"
//                |----------------|       level 2 for that of "b", ...
//
// Instead, the first reading notes where objects and arrays end (`JSONReader.extents`), and later ones jump there.
//
// READ NEXT  JSONText.swift

/// Where the long objects and arrays of a text begin and end.
package struct JSONExtents: Sendable {
    /// Shorter ones are read again, which costs less than remembering them.
    private static let shortest = 64

    private var known: [Range<Int>] = []
    /// The positions in `known` of those whose end was not read yet, outermost first.
    private var open: [Int] = []

    package init() {}

    mutating func began(at start: Int) {
        open.append(known.count)
        known.append(start..<start)
    }

    mutating func ended(at end: Int) {
        let position = open.removeLast()
        let start = known[position].lowerBound
        // Everything inside a short value is short, too, so it was the last one.
        if end - start < Self.shortest { known.removeLast() } else { known[position] = start..<end }
    }

    /// The end of the object or array that begins here. Nil if it is short.
    func end(of start: Int) -> Int? {
        var low = 0
        var high = known.count
        while low < high {
            let middle = (low + high) / 2
            if known[middle].lowerBound < start { low = middle + 1 } else { high = middle }
        }
        return low < known.count && known[low].lowerBound == start ? known[low].upperBound : nil
    }
}
