// TimelineTable.swift: formats the rows of a timeline for a terminal.
//
//      time    n1   n2   n3
//     4.0 s ! (█)   │    │    [2]   n1 isolated
//     4.2 s ! (█)   │    │    [3] ┌ put x 1 via n1
//     5.1 s   (░)   █3   │3       │ n2 wins term 3
//     9.2 s   (░)   █    │        └ put x 1: client gave up after 5 s
//
// From left to right, a row has its time, a "!" if writes were unavailable, a cell with each member's state, the
// numbers of the episodes that start there, brackets that link related rows, and the text of its notes.
// TimelineText.swift has already decided which notes share a row. All widths are in characters.
//
// READ NEXT  TimeAxis.swift

import History
import Identifiers
import Trace

struct TimelineTable {
    /// One or more notes, in chronological order.
    typealias Row = [Timeline.Note]

    /// The part of a bracket that's in one row.
    private enum BracketPart: Character {
        case blank = " "
        case start = "┌"
        case branch = "├"
        case line = "│"
        case end = "└"

        /// What to draw underneath if the row's text wraps.
        var continuation: BracketPart { self == .blank || self == .end ? .blank : .line }
    }

    private static let outageMarkerWidth = 2
    private static let minCellWidth = 5
    /// Cells widen to fit the members' names, until together they take up this much.
    private static let cellWidthBudget = 36
    private static let minTextWidth = 16
    private static let maxBracketColumns = 4
    /// Space that a merged row keeps free for "(+3 more)". Two lines need extra, since wrapping wastes some.
    private static let reservedWidth = (oneLine: 10, twoLines: 16)
    /// A row shows the state a little after its last note, once the members have reacted. A failure gets less time, so
    /// that its row shows the damage rather than the recovery.
    private static let settlingTime = 300 * Timeline.millisecond
    private static let failureSettlingTime = 50 * Timeline.millisecond
    /// How long a fault can take to show up as an outage: a bit more than the default heartbeat interval.
    private static let outageDetectionTime = 150 * Timeline.millisecond

    private(set) var page: TextPage
    /// The characters in the outage and member columns, which the legend has to explain.
    private(set) var usedGlyphs: Set<Character> = []
    private let timeline: Timeline
    private let timeWidth: Int
    private let cellWidth: Int
    private let episodeWidth: Int
    /// The members' states on the previous line. We only print a term when it changes.
    private var previousState = ClusterState()

    /// Appends the table to `page`.
    init(_ timeline: Timeline, rows: [Row], on page: TextPage) {
        self.timeline = timeline
        self.page = page

        let names = timeline.members.map { timeline.names[$0] }
        let widestName = names.map { TextPage.displayWidth($0) }.max() ?? 0
        let maxCellWidth = Self.cellWidthBudget / max(1, names.count)
        cellWidth = max(Self.minCellWidth, min(maxCellWidth, widestName + 2))
        timeWidth = timeline.timestamp(timeline.range.upperBound).count
        episodeWidth = rows.map { Self.episodeLabel(of: $0).count }.max() ?? 0

        addHeader(names)
        let brackets = Self.layOutBrackets(rows)
        for (index, row) in rows.enumerated() {
            let nextTime = index + 1 < rows.count ? rows[index + 1][0].time : row[row.count - 1].time
            addRow(row, brackets: brackets[index], nextTime: nextTime)
        }
    }

    private mutating func addHeader(_ names: [String]) {
        let nameWidth = cellWidth - 1
        var header = timeColumn("time") + String(repeating: " ", count: Self.outageMarkerWidth)
        for name in names { header += " " + TextPage.fitted(Typography.shortened(name, limit: nameWidth), nameWidth) }
        page.line(header, .bold)
    }

    private mutating func addRow(_ row: Row, brackets: [BracketPart], nextTime: Int64) {
        let clusterState = settledState(after: row, nextTime: nextTime)
        let outageMarker = TextSpan(
            showsOutage(row, settledState: clusterState, nextTime: nextTime) ? " !" : "  ", .failure)
        let stateWidth = Self.outageMarkerWidth + cellWidth * timeline.members.count
        let textWidth = max(Self.minTextWidth, page.width - timeWidth - stateWidth - episodeWidth - brackets.count)
        let textColor = row.count == 1 ? row[0].color : .plain

        // If the text wraps, the members' states and any open brackets continue on the extra lines.
        for (index, text) in TextPage.wrapped(Self.text(of: row, width: textWidth), width: textWidth).enumerated() {
            let isFirstLine = index == 0
            let timestamp = isFirstLine ? timeline.timestamp(row[0].time) : ""
            let episodes = isFirstLine ? Self.episodeLabel(of: row) : ""
            let bracketParts = isFirstLine ? brackets : brackets.map(\.continuation)
            let states = [outageMarker] + timeline.members.map { cell(for: $0, in: clusterState) }

            var line = [TextSpan(timeColumn(timestamp), .muted)] + states
            line.append(TextSpan(TextPage.fitted(episodes, episodeWidth), .bold))
            line.append(TextSpan(String(bracketParts.map(\.rawValue)), .muted))
            line.append(TextSpan(text, textColor))
            page.line(line)

            usedGlyphs.formUnion(states.flatMap(\.text))
            previousState = clusterState
        }
    }

    private func timeColumn(_ text: String) -> String {
        String(repeating: " ", count: max(0, timeWidth - text.count)) + text
    }

    // MARK: - The cluster's state

    private func clusterState(at time: Int64) -> ClusterState? {
        timeline.clusterStates.last { $0.start <= time }?.value
    }

    /// Returns the members' states once they've reacted to a row's notes, but before the next row.
    private func settledState(after row: Row, nextTime: Int64) -> ClusterState {
        let time = row[row.count - 1].time
        let delay = row[0].color == .failure ? Self.failureSettlingTime : Self.settlingTime
        let settledTime = max(time, min(time + delay, nextTime - 1))
        return clusterState(at: settledTime) ?? previousState
    }

    /// Decides whether a row gets a "!". An outage can start a little before its fault, with a message that was in
    /// flight, or after it, with the next heartbeat. Either way, the fault's row should be the first one marked.
    private func showsOutage(_ row: Row, settledState: ClusterState, nextTime: Int64) -> Bool {
        let time = row[row.count - 1].time
        let hasFailure = row.contains { $0.color == .failure }
        guard hasFailure else { return settledState.isOutage && clusterState(at: time)?.isOutage == true }

        let deadline = min(nextTime, time + Self.outageDetectionTime)
        return settledState.isOutage || timeline.outages.contains { time <= $0.start && $0.start < deadline }
    }

    /// Returns the glyphs for a member's role and faults, followed by its term if that has changed and fits.
    private func cell(for member: MemberID, in clusterState: ClusterState) -> TextSpan {
        let state = clusterState.members[member] ?? MemberState(.notStarted)
        let style = state.bar?.style
        let roleGlyph = String(style?.glyph ?? " ")
        let roleColor = style?.terminalColor ?? .plain

        let lacksQuorum = state.isUp && clusterState.isInMinority(member)
        var text = lacksQuorum ? "(\(roleGlyph))" : " \(roleGlyph)"
        if !lacksQuorum, !clusterState.lostLinks(of: member).isEmpty { text += "/" }
        if let diskFault = state.disk {
            text += diskFault == .hangingDisk ? "#" : "~"
        } else if state.isInferred {
            text += "*"
        }
        if let impairment = state.impairment { text += impairment.glyph }

        let isNewTerm = state.term > .zero && state.term != previousState.members[member]?.term
        if isNewTerm, "\(text)\(state.term)".count <= cellWidth { text += "\(state.term)" }
        return TextSpan(TextPage.fitted(text, cellWidth), lacksQuorum ? .failure : roleColor)
    }

    // MARK: - The notes

    /// Formats a row's episode numbers as "[2]", "[2,3]" or "[2-5]".
    private static func episodeLabel(of row: Row) -> String {
        let numbers = row.flatMap(\.episodeNumbers).sorted()
        guard let first = numbers.first, let last = numbers.last else { return "" }
        if first == last { return "[\(first)] " }
        return numbers.count == 2 ? "[\(first),\(last)] " : "[\(first)-\(last)] "
    }

    /// Joins as many of a row's notes as fit, and counts the rest. Routine rows get one line, and others get two.
    private static func text(of row: Row, width: Int) -> String {
        let separator = "; "
        let isRoutine = row.allSatisfy { $0.rank == .minor }
        var remainingWidth = isRoutine ? width - reservedWidth.oneLine : 2 * width - reservedWidth.twoLines

        // Pick the most important notes first, and always at least one. Failures rank as high as flags.
        let ranks = row.map { $0.color == .failure ? .flag : $0.rank }
        var keptIndexes: [Int] = []
        for index in row.indices.sorted(by: { ranks[$0] > ranks[$1] }) {
            remainingWidth -= row[index].text.count + separator.count
            if remainingWidth < 0, !keptIndexes.isEmpty { break }
            keptIndexes.append(index)
        }

        let text = keptIndexes.sorted().map { row[$0].text }.joined(separator: separator)
        let omittedCount = row.count - keptIndexes.count
        return omittedCount > 0 ? "\(text) (+\(omittedCount) more)" : text
    }

    /// Returns each row's bracket columns. Overlapping brackets go side by side, and any that don't fit are dropped.
    private static func layOutBrackets(_ rows: [Row]) -> [[BracketPart]] {
        var rowsByBracket: [Int: [Int]] = [:]
        for (index, row) in rows.enumerated() {
            for id in Set(row.compactMap(\.bracketID)) { rowsByBracket[id, default: []].append(index) }
        }
        let brackets = rowsByBracket.values.filter { $0.count > 1 }.sorted { $0.lexicographicallyPrecedes($1) }

        // Brackets run vertically, so the packer's rows are our columns.
        var packer = RowPacker(maxRows: maxBracketColumns)
        var grid = rows.map { _ in [BracketPart](repeating: .blank, count: maxBracketColumns) }
        for linkedRows in brackets {
            let first = linkedRows[0]
            let last = linkedRows[linkedRows.count - 1]
            guard let column = packer.place(Double(first)...Double(last)) else { continue }
            for row in first...last { grid[row][column] = linkedRows.contains(row) ? .branch : .line }
            grid[first][column] = .start
            grid[last][column] = .end
        }

        let gapBeforeText: [BracketPart] = packer.rowCount > 0 ? [.blank] : []
        return grid.map { Array($0.prefix(packer.rowCount)) + gapBeforeText }
    }
}

extension Impairment {
    /// The glyph that follows the role's in a cell. A stall has none, because it replaces the role's glyph.
    fileprivate var glyph: String {
        switch self {
        case .stalled: ""
        case .waitingForDisk: "d"
        case .notApplying: "a"
        case .silent: "-"
        case .unanswered: ">"
        }
    }
}
