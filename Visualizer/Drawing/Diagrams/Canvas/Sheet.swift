// Sheet.swift: a grid of cells with exact positions.
//
// Logs, revisions, votes and durations are all drawn as tables. Graphviz can lay out HTML tables, but then the font
// decides how wide a column is, and rendering fails if a text does not fit its cell. Computing the positions takes
// only a few additions:
//
//     var sheet = Sheet(columns: [150, 46, 46, 46], rowHeight: 30)
//     sheet.cell(0, 0, words, alignment: .left)             column 0, row 0
//     sheet.cell(1, 0, words, look)                         with a box
//     sheet.paint(on: &canvas, at: Point(0, 80))
//
// READ NEXT  Legend.swift

struct Sheet: Sendable {
    struct Cell: Sendable {
        var column: Int
        var row: Int
        var span: Int
        var words: Words
        var look: BoxLook?
        var alignment: Alignment
        var tooltip: String
        var classes: String
    }

    /// Column widths in points.
    let columns: [Double]
    /// The height of rows without a height of their own, in points.
    let rowHeight: Double
    /// The space between two cells, in points.
    var gap = 3.0
    /// The heights of rows that differ from the others.
    var heights: [Int: Double] = [:]
    private(set) var cells: [Cell] = []

    /// The heights of all rows.
    private var rows: [Double] { (0..<(cells.map(\.row).max() ?? -1) + 1).map { heights[$0] ?? rowHeight } }
    var width: Double { columns.reduce(0, +) + gap * Double(max(0, columns.count - 1)) }
    var height: Double { rows.reduce(0, +) + gap * Double(max(0, rows.count - 1)) }

    /// Fills a cell. `span` is the number of columns that it covers.
    mutating func cell(
        _ column: Int, _ row: Int, _ words: Words, _ look: BoxLook? = nil, alignment: Alignment = .center,
        span: Int = 1, tooltip: String = "", classes: String = ""
    ) {
        cells.append(
            Cell(
                column: column, row: row, span: span, words: words, look: look, alignment: alignment,
                tooltip: tooltip, classes: classes))
    }

    /// Draws the grid with its upper left corner at `corner`. Returns the y of its lower edge.
    @discardableResult
    func paint(on canvas: inout Canvas, at corner: Point) -> Double {
        // Each column and row begins where the previous one and the gap end.
        let lefts = columns.reduce(into: [corner.x]) { $0.append($0.last! + ($1 + gap)) }
        let tops = rows.reduce(into: [corner.y]) { $0.append($0.last! + ($1 + gap)) }
        for cell in cells where cell.column < columns.count {
            let last = min(cell.column + cell.span, columns.count) - 1
            let width = lefts[last] + columns[last] - lefts[cell.column]
            let height = heights[cell.row] ?? rowHeight
            let middle = Point(lefts[cell.column] + width / 2, tops[cell.row] + height / 2)
            let isInBox = cell.alignment == .center && cell.look != nil
            if let look = cell.look {
                // Half of a thick outline is drawn outside the box.
                canvas.box(
                    at: middle, width: width - look.lineWidth, height: height - look.lineWidth, look,
                    words: isInBox ? cell.words : nil, tooltip: cell.tooltip, classes: cell.classes)
            }
            if isInBox { continue }
            let inset = cell.look == nil ? 0.0 : 5
            let edge =
                cell.alignment == .left
                ? lefts[cell.column] + inset
                : cell.alignment == .right ? lefts[cell.column] + width - inset : middle.x
            canvas.text(cell.words, at: Point(edge, middle.y), cell.alignment, classes: cell.classes)
        }
        return corner.y + height
    }
}
