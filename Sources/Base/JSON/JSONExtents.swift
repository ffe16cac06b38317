// JSONExtents.swift: an index for skipping JSON values that have already been parsed.
//
// A program that converts nested objects often needs the end of a value before it looks inside. With a reader alone,
// each level reads everything below it again, so a document with 300 levels would be read 300 times:
//
//     {"a": {"b": {"c": {"d": 1}}}}
//          |-----------------------|      level 1 looks for the end of the value of "a"
//                |----------------|       level 2 for that of "b", ...
//
// Instead, the first pass records where objects and arrays end (`JSONReader.extents`), and later passes jump there.
//
// READ NEXT  JSONText.swift

/// Where the long objects and arrays of a document begin and end.
package struct JSONExtents: Sendable {
    /// Shorter values are parsed again, which costs less than remembering them.
    private static let minimumBytes = 64

    /// Byte ranges in the document, sorted by their start.
    private var ranges: [Range<Int>] = []
    /// The positions in `ranges` of the values that haven't been closed yet, outermost first.
    private var unclosed: [Int] = []

    package init() {}

    /// Records an opening bracket.
    mutating func began(at start: Int) {
        unclosed.append(ranges.count)
        ranges.append(start..<start)
    }

    /// Records the offset just past a closing bracket.
    mutating func ended(at end: Int) {
        let position = unclosed.removeLast()
        let start = ranges[position].lowerBound
        // Everything inside a short value is also short and has been removed, so this is the last range.
        if end - start < Self.minimumBytes { ranges.removeLast() } else { ranges[position] = start..<end }
    }

    /// Binary-searches for the value at `start` and returns its end, or nil if it was too short to record.
    func end(of start: Int) -> Int? {
        var low = 0
        var high = ranges.count
        while low < high {
            let middle = (low + high) / 2
            if ranges[middle].lowerBound < start { low = middle + 1 } else { high = middle }
        }
        return low < ranges.count && ranges[low].lowerBound == start ? ranges[low].upperBound : nil
    }
}
