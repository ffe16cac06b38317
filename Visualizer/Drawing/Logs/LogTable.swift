// LogTable.swift: the content of a diagram that compares members' Raft logs, like the Raft paper's Figures 6 and 7.
//
// Each row is one member's log and each column is a log index. A cell shows an entry's command and the term of the
// leader that created it. Here n1 lacks entry 7, and its entry 6 conflicts with the leader's:
//
//                  5         6         7
//     n3, leader  │term 2   │term 3   │term 3   ┃        the thick line is the member's commit index
//                 │put x 1  │no-op    │put x 2  ┃
//     n1          │term 2   ┃term 2 ! │
//                 │put x 1  ┃put y    │
//
// A table has one or more panels, such as "Before" and "After", and each panel has a row per log. All rows share their
// columns. The table doesn't know where its logs came from, so both kinds of source look the same:
//
//     traces             --> LogFigure -------+
//                                             +--> LogTable --> LogLayout.swift --> text and image
//     data directories   --> StoredLogFigure -+
//
// READ NEXT  LogFigure.swift

import History
import Identifiers

/// A table of log entries, with a headline and the text that explains it.
struct LogTable {
    /// One member's copy of a log entry.
    struct Entry: Equatable {
        let term: Term
        let command: String
        /// Whether this member knows that the entry is committed.
        let isCommitted: Bool
        /// False while the member is still waiting for the entry to be fsynced.
        let isDurable: Bool
        /// Whether the log that it's compared with, usually the leader's, has a different entry at this index or none.
        let conflicts: Bool
    }

    enum Cell: Equatable {
        case entry(Entry)
        /// The log ends before this column.
        case empty
        /// The column's entries have been compacted into a snapshot.
        case snapshot
        /// The traces don't show what the log has here.
        case unknown
        /// The member lacks an entry that the log it's compared with has.
        case missing
        /// The column stands for skipped indexes, and the log has entries among them.
        case more
        /// The member's WAL ends in an incomplete write before this column.
        case torn
        /// The member's files are corrupt here.
        case corrupt

        /// Whether neighboring cells of this kind are drawn as one.
        fileprivate var merges: Bool { self == .snapshot || self == .torn || self == .corrupt }
    }

    /// One log at one point in time.
    struct Row {
        /// Usually one member, but members with identical rows may share one.
        var members: [MemberID]
        /// A role or fault, such as "leader" or "down". Empty for a healthy follower.
        let role: String
        let cells: [Cell]
        /// The commit index, as in "commit 7". For a member without a trace, we only know a lower bound.
        let commitLabel: String
        /// The number of columns to the left of the commit marker. Nil if the commit index isn't among the columns.
        let commitColumn: Int?
        /// The snapshot's index, as in "snapshot 5", for a row that also shows entries that the snapshot covers.
        var snapshotLabel: String?
        /// The number of columns that this snapshot covers.
        var snapshotColumns = 0

        /// The log indexes that are written next to the row.
        var indexLabels: [String] { [commitLabel, snapshotLabel].compactMap(\.self) }

        /// The columns that each cell covers, from left to right. A snapshot is one block, however many entries it has
        /// replaced, and so is a stretch of damage. Any other cell has its own column.
        var blocks: [Range<Int>] {
            var blocks: [Range<Int>] = []
            for column in cells.indices {
                if cells[column].merges, let last = blocks.last, cells[last.lowerBound] == cells[column] {
                    blocks[blocks.count - 1] = last.lowerBound..<(column + 1)
                } else {
                    blocks.append(column..<(column + 1))
                }
            }
            return blocks
        }
    }

    struct Panel {
        let heading: String
        let rows: [Row]
        /// Whether the steps are about the last row, and should point at its cells.
        var hasPointers = false
    }

    /// A numbered step below the table.
    struct Step {
        let time: String
        let sentence: String
        let color: Color
        /// The column of the entry that the step is about, and a short label to put there.
        let pointer: (column: Int, label: String)?
        /// The code that decided the step, if the user asked for it.
        var code: CodeSite?
    }

    let names: MemberNames
    let headline: String
    let summary: [String]
    /// The log index in each column. Nil is a gap, which stands for a range of skipped indexes.
    let columns: [LogIndex?]
    let panels: [Panel]
    var steps: [Step] = []
    /// Unnumbered paragraphs below the table.
    var remarks: [String] = []
    /// The legend and the notes. The text and the image each have their own, since they use different symbols.
    var textNotes: [String] = []
    var imageNotes: [String] = []
    /// Whether each panel's heading is a whole sentence, which goes above its rows.
    var hasLongHeadings = false
    /// Whether to leave out everything below the table.
    var isFigureOnly = false

    /// Whether any panel has a heading. If not, the rows' labels have more room.
    var hasHeadings: Bool { panels.contains { !$0.heading.isEmpty } }

    /// Makes a column for each of the ascending `indexes`, with a gap wherever indexes from 1 to `last` are skipped.
    static func columns(for indexes: [LogIndex], last: LogIndex) -> [LogIndex?] {
        var columns: [LogIndex?] = []
        var previous = LogIndex.zero
        for index in indexes {
            if index != previous.after { columns.append(nil) }
            columns.append(index)
            previous = index
        }
        if previous < last { columns.append(nil) }
        return columns
    }

    /// The marker goes between the last committed entry and the next, so we can place it if either has a column.
    static func commitColumn(for commit: LogIndex, among columns: [LogIndex?]) -> Int? {
        if let column = columns.firstIndex(of: commit) { return column + 1 }
        return columns.firstIndex(of: commit.after)
    }
}
