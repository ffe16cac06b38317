// StoredLogFigure.swift: fills in a `LogTable` from the data directories of stopped members.
//
// There's a single panel, with the newest log at the top and every other log compared with it:
//
//                       10        11        12          900
//     n1, newest     ⋯│term 2   │term 3   │term 3   │⋯│term 3   ┃
//       commit ≥ 900  │put x    │no-op    │put x    │ │put y    ┃
//     n3             ⋯│term 2   ┃term 2 ! │missing     missing
//       commit ≥ 10   │put x    ┃put z    │
//
// A log can have half a million entries and we have room for about six, so most of the work is choosing them. We rank
// the interesting indexes, such as the first difference and each log's end, and take as many as fit.
//
// RULES    The figure only claims what the files show. They don't say who leads, or that an entry wasn't committed.
// READ NEXT  StoredLogCaptions.swift

package import History
import Identifiers

/// The replication diagram of a set of data directories.
package struct StoredLogFigure {
    /// A log that gets a row.
    struct NamedLog {
        let log: StoredRaftLog
        /// Unlike the member's own name, this is unique in the figure.
        let name: String
        let isNewest: Bool
        /// How it compares with the first of the newest logs. Nil if the logs couldn't be ranked.
        let comparison: StoredRaftLog.Comparison?
        /// Whether the directory is corrupt, but what's left of its log is newer than any intact one.
        let isAhead: Bool

        var firstConflict: LogIndex? {
            if case .diverges(let index, _)? = comparison { index } else { nil }
        }
    }

    /// The most entries that we show, if the text is wide enough.
    private static let maxEntries = 6
    private static let maxDetailedEntries = 10
    /// A cell in the text must have room for a word such as "missing".
    private static let minCellWidth = 7
    /// Longer keys and names wouldn't fit in the table, and would lose the end that tells them apart.
    private static let maxKeyLength = 12
    private static let maxNameLength = 17

    let ranking: StoredLogs.Ranking
    let logs: [NamedLog]
    let isDetailed: Bool
    /// The width of the text in terminal columns.
    let width: Int
    private(set) var columns: [LogIndex?] = []

    /// The log that the others are compared with.
    var newest: NamedLog? { logs.first(where: \.isNewest) }

    package init(_ saved: StoredLogs, isDetailed: Bool, width: Int) {
        ranking = saved.ranking
        self.isDetailed = isDetailed
        self.width = isDetailed ? width : min(width, LogTable.standardTerminalWidth)

        let newestCount = if case .ranked(let count) = saved.ranking { count } else { 0 }
        logs = zip(saved.logs, Self.names(of: saved.logs)).enumerated().map { position, pair in
            let (log, name) = pair
            let newestEnd = saved.logs[0].last
            return NamedLog(
                log: log, name: name, isNewest: position < newestCount,
                comparison: newestCount > 0 ? log.compared(with: saved.logs[0]) : nil,
                isAhead: newestCount > 0 && (log.last.term, log.last.index) > (newestEnd.term, newestEnd.index))
        }
        columns = chosenColumns()
    }

    /// Lays out the figure. A `title` goes above the headline, and `isFigureOnly` leaves out all but the table.
    package func diagram(title: String?, isFigureOnly: Bool) -> Diagram {
        let ids = Self.rowIDs(count: logs.count)
        let rows = zip(logs, ids).map { row(of: $0, id: $1) }

        var heading = (headline: headline, summary: summary)
        if let title { heading = (title, [headline] + summary) }
        if isFigureOnly { heading = ("", []) }

        let levelHints = !isDetailed && columns.contains(nil) ? ["More entries: --details --width 120."] : []
        let table = LogTable(
            names: Self.memberNames(logs.map(\.name)), headline: heading.headline, summary: heading.summary,
            columns: columns,
            panels: [LogTable.Panel(heading: "", rows: rows)], remarks: remarks,
            textNotes: textLegend(for: rows) + hints + levelHints, imageNotes: imageLegend(for: rows),
            isFigureOnly: isFigureOnly)
        let page = isFigureOnly ? table.freeformPage : table.slide
        return Diagram(canvas: page.canvas, text: table.textPage(width: width), hints: isFigureOnly ? [] : hints)
    }

    // MARK: Names

    /// The table tells its rows apart by member ID, but these logs can share one. So we number the rows instead.
    private static func rowIDs(count: Int) -> [MemberID] { (0..<count).map { MemberID(rawValue: UInt64($0 + 1)) } }

    private static func memberNames(_ names: [String]) -> MemberNames {
        MemberNames(Dictionary(uniqueKeysWithValues: zip(rowIDs(count: names.count), names)))
    }

    /// Gives each log a short and unique name.
    private static func names(of logs: [StoredRaftLog]) -> [String] {
        let members = memberNames(logs.map { $0.name ?? "unknown" }).withoutDomains
        let names = rowIDs(count: logs.count).map { Typography.shortened(members[$0], limit: maxNameLength) }

        // Two copies of a member's directory have the same name, and so can members of different clusters.
        return names.enumerated().map { position, name in
            let isShared = names.count { $0 == name } > 1
            return isShared ? "\(name)#\(names[...position].count { $0 == name })" : name
        }
    }

    // MARK: Choosing the columns

    /// Takes the most interesting indexes that fit.
    private func chosenColumns() -> [LogIndex?] {
        let limit = isDetailed ? Self.maxDetailedEntries : Self.maxEntries
        let end = logs.map(\.log.extent).max() ?? .zero
        let cellWidth = max(Self.minCellWidth, "\(end)".count)

        // After the landmarks, any space that's left goes to their neighbors, nearest first.
        let landmarks = landmarks.filter { $0 > .zero }
        var candidates = landmarks
        for distance in 1...limit {
            for landmark in landmarks {
                if landmark.rawValue > distance { candidates.append(landmark - distance) }
                if end - landmark >= distance { candidates.append(landmark + distance) }
            }
        }

        var chosen: [LogIndex] = []
        for index in candidates where index <= end && !chosen.contains(index) && chosen.count < limit {
            let extended = (chosen + [index]).sorted()
            let columns = LogTable.columns(for: extended, last: end)
            if chosen.isEmpty || LogTable.fits(columns, cellWidth: cellWidth, pageWidth: width) { chosen = extended }
        }
        return LogTable.columns(for: chosen, last: end)
    }

    /// The indexes at which something happens, most important first.
    private var landmarks: [LogIndex] {
        var differences = logs.compactMap(\.firstConflict).sorted()
        if case .differentHistories(let splits) = ranking { differences = splits.compactMap(\.index).sorted() }

        // The end of the newest log decides the ranking. The first difference only makes sense next to the last match.
        var indexes = [logs[0].log.last.index]
        if let first = differences.first, first > .zero { indexes += [first, first.previous] }
        indexes += logs.map(\.log.last.index)
        indexes += logs.map(\.log.extent)
        indexes += logs.compactMap(\.log.firstGap?.lowerBound)
        indexes += differences

        // It would be silly to leave out a single entry between two of those.
        indexes += indexes.map(\.after).filter { indexes.contains($0.after) }

        // Next come the first entry that each log lacks, and the places for its markers.
        indexes += logs.map(\.log.last.index.after)
        indexes += logs.map(\.log.commit)
        return indexes + logs.map(\.log.snapshot.index)
    }

    // MARK: Rows

    private func row(of named: NamedLog, id: MemberID) -> LogTable.Row {
        let log = named.log
        var cells: [LogTable.Cell] = []
        var snapshotColumns = 0
        var nextIndex = LogIndex.zero.after
        for column in columns {
            // A gap starts right after the previous column, and counts as part of a snapshot that reaches into it.
            let firstIndex = column ?? nextIndex
            if firstIndex <= log.snapshot.index { snapshotColumns += 1 }
            cells.append(column == nil ? gapCell(from: firstIndex, in: log) : cell(at: firstIndex, in: named))
            nextIndex = firstIndex.after
        }

        // If an entry is only left in the snapshot, we draw everything before it as part of the snapshot too.
        if let lastInSnapshot = cells.lastIndex(of: .snapshot) {
            for column in 0..<lastInSnapshot { cells[column] = .snapshot }
        }

        // A gap is too narrow for a label, so damage can only start in an entry's column. From there it can extend.
        for column in cells.indices.dropFirst() where cells[column] == .empty {
            if cells[column - 1] == .torn || cells[column - 1] == .corrupt { cells[column] = cells[column - 1] }
        }

        return LogTable.Row(
            members: [id], role: role(of: named), cells: cells, commitLabel: "commit ≥ \(log.commit)",
            commitColumn: LogTable.commitColumn(for: log.commit, among: columns),
            snapshotLabel: log.snapshot.index > .zero ? "snapshot \(log.snapshot.index)" : nil,
            snapshotColumns: snapshotColumns)
    }

    private func role(of named: NamedLog) -> String {
        switch named.log.status {
        case .voter: named.isNewest && logs.count > 1 ? "newest" : ""
        case .learner: "learner"
        // If the histories differ, a removal may only have happened in one of them.
        case .removed: newest == nil ? "" : "removed"
        case .corrupt: "corrupt"
        }
    }

    private func gapCell(from index: LogIndex, in log: StoredRaftLog) -> LogTable.Cell {
        index <= log.last.index ? .more : .empty
    }

    private func cell(at index: LogIndex, in named: NamedLog) -> LogTable.Cell {
        let log = named.log
        if index > log.last.index {
            switch log.ending {
            case .torn: return .torn
            case .corrupt: return .corrupt
            case .clean: return index <= newest?.log.last.index ?? .zero ? .missing : .empty
            }
        }
        guard let entry = log.entry(index) else { return index <= log.snapshot.index ? .snapshot : .corrupt }

        // Once two logs have diverged, none of their later entries can match. The mark would suggest that an entry is
        // outdated, so a log that's ahead doesn't get it.
        let conflicts = !named.isAhead && (named.firstConflict.map { index >= $0 } ?? false)
        return .entry(
            LogTable.Entry(
                term: entry.term, command: Self.describe(entry.command), isCommitted: index <= log.commit,
                isDurable: true, conflicts: conflicts))
    }

    /// Uses the same words as the traced figure, but without values.
    private static func describe(_ command: StoredRaftLog.Command) -> String {
        switch command {
        case .put(let key): "put " + KeyNames().name(key, limit: maxKeyLength)
        case .delete(let key, let end): "delete " + RequestFormatter.keys(key, end, limit: maxKeyLength)
        case .transaction(let key?): "txn " + KeyNames().name(key, limit: maxKeyLength)
        case .transaction(nil): "txn"
        case .leaseGrant: "lease grant"
        case .leaseRevoke: "lease revoke"
        case .compaction: "compact"
        case .membership: "members"
        case .noOp: "no-op"
        case .other: "internal"
        }
    }
}

extension StoredRaftLog {
    /// The last index that needs a column. A damaged end is drawn after the last entry.
    fileprivate var extent: LogIndex { ending == .clean ? last.index : last.index.after }
}
