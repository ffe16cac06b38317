// RowPacker.swift: stacks intervals into rows so that none of them overlap.
//
// A timeline's flags and requests have fixed horizontal positions, and often collide. We put each one in the first row
// that has space for it (first fit). Here B overlaps A and opens a second row, while C fits in the first:
//
//     row 0   [--- A ---]   [-- C --]
//     row 1         [--- B ---]
//
// Nothing moves once it's placed, so callers should start with what they'd least like to lose.
//
// READ NEXT  EventList.swift

struct RowPacker {
    private let maxRows: Int
    /// The occupied intervals in each row.
    private var rows: [[ClosedRange<Double>]] = []

    init(maxRows: Int) { self.maxRows = maxRows }

    /// The number of rows used so far.
    var rowCount: Int { rows.count }

    /// Reserves `extent` in the first row where it's free and returns that row's index, or nil if it's taken in all.
    mutating func place(_ extent: ClosedRange<Double>) -> Int? {
        let freeRow = rows.firstIndex { row in !row.contains { $0.overlaps(extent) } }
        if let freeRow {
            rows[freeRow].append(extent)
            return freeRow
        }
        guard rows.count < maxRows else { return nil }
        rows.append([extent])
        return rows.count - 1
    }
}
