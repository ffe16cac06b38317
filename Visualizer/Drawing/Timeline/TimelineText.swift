// TimelineText.swift: fits a timeline on one terminal screen, with time running down.
//
//       time     n1    n2    n3
//      0.0 s     █2    │2    │2    [1]    n1 wins term 2
//      4.0 s !   ×     │     │     [2]    n1 crashes
//      4.4 s     ×     █3    │3           n2 wins term 3
//
// Each note (something that happened) gets a row, so idle time takes no space. If there are still too many rows, we
// merge neighbors: first routine notes, such as quick successful requests, then whatever happened closest together.
// This file chooses the rows and adds the heading and legend. TimelineTable.swift formats the rows themselves.
//
// READ NEXT  TimelineTable.swift

import History

extension Timeline {
    /// How soon after a row's first note another one must follow to share that row, in nanoseconds.
    private struct MergeWindows {
        /// Applies if the new note is minor, and the row starts and ends with minor notes.
        let minorNotes: Int64
        let otherNotes: Int64
    }

    private static let screenLines = 46
    /// With more outages of one kind than this, the heading counts them instead of listing them.
    private static let maxListedOutages = 5

    /// The windows to try, from merging nothing to merging everything.
    private static var mergeAttempts: [MergeWindows] {
        // Start at about a millisecond (2^20 ns), and double for as long as an Int64 allows.
        let lengths = (20...62).map { Int64(1) << $0 }
        var attempts = [MergeWindows(minorNotes: 0, otherNotes: 0)]
        attempts += lengths.map { MergeWindows(minorNotes: $0, otherNotes: 0) }
        attempts += lengths.map { MergeWindows(minorNotes: .max, otherNotes: $0) }
        return attempts
    }

    /// Renders the timeline with as little merging as it takes to fit. The notes must be sorted by time.
    func text(width: Int, isFigureOnly: Bool) -> TextPage {
        var page = TextPage(width: width)
        for windows in Self.mergeAttempts {
            // Every row takes at least a line, so we can rule out an attempt with too many before rendering it.
            let rows = groupNotes(within: windows)
            if rows.count > Self.screenLines { continue }

            page = render(rows, width: width, isFigureOnly: isFigureOnly)
            if page.lines.count <= Self.screenLines { break }
        }
        return page
    }

    private func groupNotes(within windows: MergeWindows) -> [[Note]] {
        var rows: [[Note]] = []
        for note in notes {
            if !rows.isEmpty, Self.canMerge(note, into: rows[rows.count - 1], within: windows) {
                rows[rows.count - 1].append(note)
            } else {
                rows.append([note])
            }
        }
        return rows
    }

    private static func canMerge(_ note: Note, into row: [Note], within windows: MergeWindows) -> Bool {
        let isRoutine = note.rank == .minor && row.first?.rank == .minor && row.last?.rank == .minor
        return note.time - row[0].time < (isRoutine ? windows.minorNotes : windows.otherNotes)
    }

    private func render(_ rows: [[Note]], width: Int, isFigureOnly: Bool) -> TextPage {
        var page = TextPage(width: width)
        if !isFigureOnly {
            page.paragraph(title, .bold)
            for paragraph in [summary, outageSummary, boundary] where !paragraph.isEmpty { page.paragraph(paragraph) }
            page.line()
        }

        // Rows without text show the final state, and the initial one if the user has zoomed in on a trace or it
        // begins with an outage.
        var rows = rows
        let beginsMidway = range.lowerBound > origin || outages.first?.start == range.lowerBound
        if beginsMidway, !isFromLogs { rows.insert([Note(time: range.lowerBound, text: "")], at: 0) }
        rows.append([Note(time: range.upperBound, text: "")])

        let table = TimelineTable(self, rows: rows, on: page)
        page = table.page
        page.line()
        addLegend(for: table.usedGlyphs, to: &page)
        let smallPrint = (footnotes + hints).joined(separator: " ")
        if !isFigureOnly, !smallPrint.isEmpty { page.paragraph(smallPrint, .muted) }
        return page
    }

    /// A sentence for each kind of outage that occurred, saying when and for how long.
    private var outageSummary: String {
        var sentences: [String] = []
        for cause in Outage.allCases {
            let periods = outages.filter { $0.value == cause }.map(describePeriod)
            if periods.isEmpty { continue }
            let subject = isFromLogs ? "No leader" : cause.label
            let times =
                periods.count > Self.maxListedOutages ? "\(periods.count) times" : periods.asEnglishList
            sentences.append("\(subject) \(times).")
        }
        if isFromLogs, !outages.isEmpty {
            sentences.append("Logs don't show how long writes had already been failing.")
        }
        return sentences.joined(separator: " ")
    }

    private func describePeriod(of outage: Interval<Outage>) -> String {
        let start = timestamp(outage.start)
        if outage.end == range.upperBound { return "from \(start) on" }
        if isTooShortToTell(outage.length) { return "at \(start)" }
        return "for \(outageDuration(outage.length)) from \(start)"
    }

    /// Explains the glyphs that appear in the table.
    private func addLegend(for usedGlyphs: Set<Character>, to page: inout TextPage) {
        let legend: [(glyphs: String, meaning: String)] = [
            ("█", "leader"), ("│", "follower"), ("▓", "candidate"), ("░", "knows no leader"), ("┊", "learner"),
            ("×", "down"), ("=", "paused"), ("?", "unknown"), ("z", "stalled"), ("-", "silent"),
            (">", "gets no replies"), ("d", "waiting for disk"), ("a", "not applying"),
            ("( )", "can't reach a quorum"), ("/", "link cut"), ("~", "slow disk"), ("#", "hung disk"),
            ("*", "inferred"), ("!", outageLegend),
        ]
        var items: [String] = []
        for (glyphs, meaning) in legend {
            if let glyph = glyphs.first, usedGlyphs.contains(glyph) { items.append("\(glyphs) \(meaning)") }
        }
        items.append("digits: a new term")

        // Only wrap between items, so that a glyph stays with its meaning.
        var line = ""
        for item in items {
            if TextPage.displayWidth(line + item) > page.width {
                page.line(line, .muted)
                line = ""
            }
            line += item + "   "
        }
        page.line(line, .muted)
    }
}
