// RevisionTable.swift: the content of an MVCC diagram, before it's laid out.
//
// MVCCFigure.swift fills in this table, without any coordinates. RevisionText.swift then lays it out for a terminal,
// and RevisionSlide.swift for an image. If there are too many columns to fit side by side, both split them into blocks,
// one below the other.
//
// RULES      Without `--details`, the diagram fits a terminal of 80 x 46 characters and a slide of 1280 x 720 pixels.
// READ NEXT  RevisionText.swift

import History
import Identifiers

struct RevisionTable {
    /// A revision. Here and below, a `note` is the number of the sentence that explains it.
    struct Column {
        struct Read {
            /// What was read, and what came of it: "get x → 1".
            let label: String
            let hasFailed: Bool
            let note: Int
        }

        let revision: Revision
        let operation: String
        var note: Int?
        /// A client's read at this revision.
        var read: Read?
        /// The revision's records in the database file, if we show those.
        var storedRecords: String?
        /// Whether revisions are left out between this column and the previous one, or the compaction.
        var followsGap = false
    }

    /// A key.
    struct Row {
        let label: String
        var bars: [Bar]
        /// Whether the headline is about this key, alone or with the others.
        var isFocus = false
    }

    /// A value, across the columns in which a read would find it, or a deletion.
    struct Bar {
        enum State: CaseIterable { case latest, old, deleted, compacted }

        var columns: Range<Int>
        let text: String
        let state: State
        /// A second line, such as the version.
        var detail = ""
        /// Where the value came from. This replaces `detail` where the bar continues in another block.
        var origin = ""
        var notes: [Int] = []
    }

    /// The line between the revisions that have been compacted and those that can be read.
    struct Compaction {
        let revision: Revision
        /// The first column to the right of the line, which may be past the last one.
        var column: Int
        var note = 0
    }

    /// Some of the table's columns, and the parts of the rows that fall into them. Column numbers start again at 0.
    struct Block {
        let columns: [Column]
        let rows: [Row]
        /// Nil if the line is in another block.
        let compaction: Compaction?
        /// How many of the columns have been compacted.
        let compactedCount: Int
    }

    /// A numbered sentence, and the code behind it if the user asked for that.
    struct Note {
        let sentence: String
        let code: CodeSite?
    }

    static let columnsPerBlock = 6

    /// Empty if only the figure is drawn.
    var headline = ""
    var summary: [String] = []
    var columns: [Column] = []
    var rows: [Row] = []
    var compaction: Compaction?
    /// What the legend calls a bar in the `latest` state.
    var latestValueLabel = ""
    private(set) var notes: [Note] = []
    /// Sentences about reads and watchers, which have no place in the table and so no number.
    var clients: [String] = []
    var footnotes: [String] = []
    /// See `Diagram.hints`.
    var hints: [String] = []

    /// Adds a sentence, and returns its number.
    mutating func addNote(_ sentence: String, code: CodeSite? = nil) -> Int {
        notes.append(Note(sentence: sentence, code: code))
        return notes.count
    }

    func has(_ state: Bar.State) -> Bool { rows.contains { $0.bars.contains { $0.state == state } } }

    // MARK: - Blocks

    /// Splits the table into blocks of at most `size` columns.
    func blocks(of size: Int) -> [Block] {
        stride(from: 0, to: columns.count, by: size).map { block(of: $0..<min($0 + size, columns.count)) }
    }

    private func block(of range: Range<Int>) -> Block {
        let clippedRows = rows.map { row in
            Row(label: row.label, bars: row.bars.compactMap { clip($0, to: range) }, isFocus: row.isFocus)
        }

        // A line between two blocks goes at the start of the second.
        let line = compaction?.column ?? 0
        let hasLine = range.contains(line) || (line == columns.count && line == range.upperBound)
        var shifted = hasLine ? compaction : nil
        shifted?.column -= range.lowerBound

        return Block(
            columns: Array(columns[range]), rows: clippedRows.filter { !$0.bars.isEmpty }, compaction: shifted,
            compactedCount: (0..<line).clamped(to: range).count)
    }

    private func clip(_ bar: Bar, to range: Range<Int>) -> Bar? {
        guard bar.columns.overlaps(range) else { return nil }
        let visible = bar.columns.clamped(to: range)
        var clipped = bar
        clipped.columns = (visible.lowerBound - range.lowerBound)..<(visible.upperBound - range.lowerBound)
        if visible.lowerBound > bar.columns.lowerBound {
            clipped.detail = bar.origin
            clipped.notes = []
        }
        return clipped
    }

    // MARK: - Rendering

    private static let screenColumns = 80

    /// Lays the table out in both forms. `width` is the terminal's width in characters.
    func diagram(
        level: DiagramLevel, title: String?, isFigureOnly: Bool, width: Int, offersCode: Bool = false,
        traceFootnotes: Footnotes? = nil
    ) -> Diagram {
        var table = self
        if isFigureOnly {
            table = RevisionTable(
                columns: columns, rows: rows, compaction: compaction, latestValueLabel: latestValueLabel)
        } else if let title {
            table.headline = title
            table.summary.insert(headline, at: 0)
        }

        let fitsSlide = level != .details && !isFigureOnly
        let slide = fitsSlide ? RevisionSlide(fitting: table).page : RevisionSlide(table).page
        let textWidth = level == .details ? width : min(width, Self.screenColumns)
        let closingHints = isFigureOnly || traceFootnotes != nil ? [] : hints + level.hints(offeringCode: offersCode)
        let text = RevisionText(table, width: textWidth).page(endingWith: closingHints, isCompact: level != .details)

        // At the most detailed level, a traced run also lists the problems with its traces.
        guard var traceFootnotes, !isFigureOnly else {
            return Diagram(canvas: slide.canvas, text: text, hints: table.hints)
        }
        traceFootnotes.hints += hints
        return Diagram(slide.canvas, text, traceFootnotes, below: slide.bottom)
    }
}
