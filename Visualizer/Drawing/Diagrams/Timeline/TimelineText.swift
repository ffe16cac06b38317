// TimelineText.swift: a timeline in a terminal, with one row per note and time running down.
//
//       time     n1    n2    n3
//      0.0 s     █2    │2    │2    [1]    n1 wins term 2
//      4.0 s !   ×     │     │     [2]    n1 crashes
//      4.4 s     ×     █3    │3           n2 wins term 3
//
// Idle time takes no rows. If there are still too many for a screen, we merge neighbors: first routine requests, then whatever
// happened closest together.
//
// READ NEXT  TimeAxis.swift

import Identifiers
import Trace
import TraceModel

extension Timeline {
    private static let screenLines = 46

    func text(width: Int, isFigureOnly: Bool) -> TextPage {
        // Try ever larger gaps, from 1 ms up, until the page fits.
        let gaps = (20...62).map { Int64(1) << $0 }
        var page = TextPage(width: width)
        for (minorGap, gap) in [(0, 0)] + gaps.map({ ($0, 0) }) + gaps.map({ (Int64.max, $0) }) as [(Int64, Int64)] {
            var rows: [[Note]] = []
            for note in notes {
                if let row = rows.last?.first,
                    note.time - row.time < (max(note.rank, row.rank) == .minor ? minorGap : gap),
                    note.time - row.time < gap || rows.last?.last?.rank == .minor
                {
                    rows[rows.count - 1].append(note)
                } else {
                    rows.append([note])
                }
            }
            if rows.count > Self.screenLines { continue }
            page = self.page(rows, width: width, isFigureOnly: isFigureOnly)
            if page.lines.count <= Self.screenLines { break }
        }
        return page
    }

    private func page(_ notes: [[Note]], width: Int, isFigureOnly: Bool) -> TextPage {
        var page = TextPage(width: width)
        if !isFigureOnly {
            page.paragraph(title, .bold)
            for sentence in [summary, outageList] where !sentence.isEmpty { page.paragraph(sentence) }
            page.line()
        }
        // The first and last rows show the state in which the range begins and ends.
        let opening = range.lowerBound > origin && !isFromLogs ? [[Note(time: range.lowerBound, text: "")]] : []
        let rows = opening + notes + [[Note(time: range.upperBound, text: "")]]
        let pitch = max(
            5, min(36 / max(1, members.count), (members.map { TextPage.displayWidth(names[$0]) }.max() ?? 0) + 2))
        let clockWidth = timestamp(range.upperBound).count
        let aligned = { (text: String) in String(repeating: " ", count: max(0, clockWidth - text.count)) + text }
        let numbers = rows.map(Self.numbers)
        let numberWidth = numbers.map(\.count).max() ?? 0
        let brackets = Self.brackets(rows)
        let heads = members.map { " " + TextPage.fitted(Typography.shortened(names[$0], limit: pitch - 1), pitch - 1) }
        page.line(aligned("time") + "  " + heads.joined(), .bold)

        var previous = Phase()
        var signs: Set<Character> = []
        for (index, row) in rows.enumerated() {
            // Show the state once the members have reacted, but before the next row.
            let time = row[row.count - 1].time
            let settled = max(
                time,
                min(
                    time + (row[0].color == .failure ? 50_000_000 : 300_000_000),
                    (rows.dropFirst(index + 1).first?[0].time ?? time) - 1))
            let phase = phases.last { $0.start <= settled }?.value ?? previous
            let isOutage = isOutage(in: row, settled: phase, next: rows.dropFirst(index + 1).first?[0].time ?? time)
            let space = max(
                16, page.width - clockWidth - 2 - pitch * members.count - numberWidth - brackets[index].count)
            for (line, piece) in TextPage.wrapped(Self.words(row, space: space), width: space).enumerated() {
                let cells =
                    [TextSpan(isOutage ? " !" : "  ", .failure)]
                    + members.map { cell($0, phase, after: previous, pitch) }
                let bracket =
                    line == 0 ? brackets[index] : String(brackets[index].map { "┌├│".contains($0) ? "│" : " " })
                let start = TextSpan(aligned(line == 0 ? timestamp(row[0].time) : ""), .muted)
                let number = TextSpan(TextPage.fitted(line == 0 ? numbers[index] : "", numberWidth), .bold)
                page.line(
                    [start] + cells + [
                        number, TextSpan(bracket, .muted), TextSpan(piece, row.count == 1 ? row[0].color : .plain),
                    ])
                signs.formUnion(cells.flatMap(\.text))
                previous = phase
            }
        }
        page.line()
        addLegend(for: signs, to: &page)
        if !isFigureOnly, !footnotes.isEmpty { page.paragraph(footnotes.joined(separator: " "), .muted) }
        return page
    }

    /// An outage doesn't begin exactly with its fault. It can be a little earlier, with a message that was in flight, or
    /// later, with the next heartbeat. Either way, the fault's row should be the first one marked.
    private func isOutage(in row: [Note], settled: Phase, next: Int64) -> Bool {
        let time = row[row.count - 1].time
        guard row.contains(where: { $0.color == .failure }) else {
            return settled.isOutage && phases.last { $0.start <= time }?.value.isOutage == true
        }
        let heartbeat: Int64 = 150_000_000
        return settled.isOutage || outages.contains { time <= $0.start && $0.start < min(next, time + heartbeat) }
    }

    /// One sentence for each kind of outage.
    private var outageList: String {
        let sentences = Outage.allCases.compactMap { reason -> String? in
            let times = outages.filter { $0.value == reason }.map { outage in
                if outage.end == range.upperBound { return "from \(timestamp(outage.start)) on" }
                return
                    "for \(isLowerBound ? "at least " : "")\(Self.duration(outage.length)) from \(timestamp(outage.start))"
            }
            if times.isEmpty { return nil }
            let list = times.count > 5 ? "\(times.count) times" : CaptionFormatter.list(times)
            return "\(isFromLogs ? "No leader" : reason.label) \(list)."
        }
        return sentences.joined(separator: " ")
    }

    private func addLegend(for signs: Set<Character>, to page: inout TextPage) {
        let meanings = [
            "█ leader", "│ follower", "▓ candidate", "░ knows no leader", "┊ learner", "× down", "= paused",
            "? unknown", "z stalled", "- silent", "> gets no replies", "d waiting for disk", "a not applying",
            "( ) can't reach a quorum", "/ link cut", "~ slow disk", "# hung disk", "* inferred",
            "! " + outageLegend,
        ]
        var lines = [""]
        for item in meanings.filter({ signs.contains($0.first ?? " ") }) + ["digits: a new term"] {
            if TextPage.displayWidth(lines[lines.count - 1] + item) > page.width { lines.append("") }
            lines[lines.count - 1] += item + "   "
        }
        for line in lines { page.line(line, .muted) }
    }

    /// A member's role, its faults, and its term if that changed.
    private func cell(_ member: MemberID, _ phase: Phase, after previous: Phase, _ pitch: Int) -> TextSpan {
        let state = phase.members[member] ?? MemberState(.notStarted)
        let look = state.bar?.style
        let isApart = state.isUp && phase.isInMinority(member)
        var text = (isApart ? "(" : " ") + String(look?.glyph ?? " ")
        text += isApart ? ")" : phase.lostLinks(of: member).isEmpty ? "" : "/"
        text += state.disk == .hangingDisk ? "#" : state.disk != nil ? "~" : state.isInferred ? "*" : ""
        text += state.impairment?.sign ?? ""
        if state.term > .zero, state.term != previous.members[member]?.term, "\(text)\(state.term)".count <= pitch {
            text += "\(state.term)"
        }
        return TextSpan(TextPage.fitted(text, pitch), isApart ? .failure : look?.terminalColor ?? .plain)
    }

    private static func numbers(of row: [Note]) -> String {
        let all = row.flatMap(\.numbers).sorted()
        guard let first = all.first, let last = all.last else { return "" }
        return first == last ? "[\(first)] " : "[\(first)\(all.count == 2 ? "," : "-")\(last)] "
    }

    /// A merged row lists its most important notes in their order, and counts the others.
    private static func words(_ row: [Note], space: Int) -> String {
        var room = row.contains { $0.rank > .minor } ? 2 * space - 16 : space - 10
        var kept: [Int] = []
        let rank = { (index: Int) in row[index].color == .failure ? .flag : row[index].rank }
        for index in row.indices.sorted(by: { (rank($1), $0) < (rank($0), $1) }) {
            room -= row[index].text.count + 2
            if room < 0, !kept.isEmpty { break }
            kept.append(index)
        }
        let more = kept.count < row.count ? " (+\(row.count - kept.count) more)" : ""
        return kept.sorted().map { row[$0].text }.joined(separator: "; ") + more
    }

    /// For each row, its part of the brackets that join related rows.
    private static func brackets(_ rows: [[Note]]) -> [String] {
        var members: [Int: [Int]] = [:]
        for (index, row) in rows.enumerated() {
            for bracket in Set(row.flatMap(\.brackets)) { members[bracket, default: []].append(index) }
        }
        var packer = RowPacker(limit: 4)
        var grid = rows.map { _ in [Character](repeating: " ", count: 5) }
        for own in members.values.filter({ $0.count > 1 }).sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            let first = own[0]
            let last = own[own.count - 1]
            guard let column = packer.place(Double(first)...Double(last)) else { continue }
            for row in first...last {
                grid[row][column] = row == first ? "┌" : row == last ? "└" : own.contains(row) ? "├" : "│"
            }
        }
        return grid.map { String($0.prefix(packer.rows.isEmpty ? 0 : packer.rows.count + 1)) }
    }
}

extension Impairment {
    /// Follows the role's sign in a cell. A stall replaces that sign instead.
    fileprivate var sign: String {
        switch self {
        case .stalled: ""
        case .waitingForDisk: "d"
        case .notApplying: "a"
        case .silent: "-"
        case .unanswered: ">"
        }
    }
}
