// StoredLogCaptions.swift: the words around a replication diagram that's drawn from data directories.
//
// The headline names the newest log, and the summary says why it's the newest. Below the table, each log gets a remark
// with its directory, its last entry and how it differs from the newest. The table only has room for a few indexes, so
// these remarks must be complete without it. We never say what to do next, since that's up to `etcdutl recover`.
//
// READ NEXT  LogLayout.swift

import History
import Identifiers

extension StoredLogFigure {
    /// A longer path wouldn't fit on one line of a slide.
    private static let maxPathLength = 72

    private var hasCorruption: Bool { logs.contains { $0.log.status == .corrupt } }

    var headline: String {
        switch ranking {
        case .differentHistories: return "These logs may come from different histories."
        case .unused: return "No \(hasCorruption ? "intact " : "")log goes beyond a new cluster's initial entries."
        case .ranked(newestCount: 0): return logs.count == 1 ? "This directory is corrupt." : "No directory is intact."
        case .ranked(let newestCount):
            let names = logs.filter(\.isNewest).map(\.name).sorted().asEnglishList
            if logs.count == 1 { return "\(names)'s log ends at entry \(logs[0].log.last.index)." }
            if logs.count == newestCount {
                return "\(logs.count == 2 ? "Both" : "All \(logs.count)") logs are the same."
            }

            let verb = newestCount == 1 ? "has" : "have"
            return "\(names) \(verb) the newest \(hasCorruption ? "intact " : "")log." + firstDivergence
        }
    }

    /// The headline's second sentence, if any log is ahead or has diverged.
    private var firstDivergence: String {
        let ahead = logs.filter(\.isAhead).map(\.name).sorted()
        if !ahead.isEmpty { return " What's left of \(ahead.asEnglishList) is newer." }

        let names = logs.filter { $0.firstConflict != nil }.map(\.name).sorted()
        guard !names.isEmpty else { return "" }
        return " \(names.asEnglishList) \(names.count == 1 ? "has" : "have") diverged from it."
    }

    var summary: [String] {
        var sentences = ["Each row is the Raft log that a member saved on its disk."]
        if case .differentHistories(let splits) = ranking {
            // One sign is enough to rule out a ranking, and five directories could have ten.
            sentences = ["A restore or a forced cluster may lie between them, so they can't be ranked."]
            sentences += splits.prefix(1).map { Typography.printable($0.explanation) }
        } else if newest != nil, logs.contains(where: { !$0.isNewest }) {
            sentences.append("The newest ends in the latest term, or at the highest index if the terms are equal.")
        }
        if hasCorruption { sentences.append("A corrupt directory isn't ranked, but may have later entries.") }
        return sentences
    }

    // MARK: Remarks

    /// A paragraph for each row.
    var remarks: [String] {
        logs.map { named in
            let log = named.log
            var sentences = ["\(named.name) (\(Self.path(of: log))) \(Self.end(of: log))."]
            if let newest, !named.isNewest { sentences += difference(of: named, from: newest) }
            if let gap = log.firstGap { sentences.append("Its first gap is at \(Self.entries(gap)).") }
            if log.ending == .torn { sentences.append("Its WAL ends in a torn write.") }
            if !LogTable.hasRoom(forIndex: max(log.commit, log.snapshot.index), pageWidth: width) {
                sentences.append("Its commit index is at least \(log.commit).")
                if log.snapshot.index > .zero { sentences.append("Its snapshot ends at entry \(log.snapshot.index).") }
            }
            return sentences.joined(separator: " ")
        }
    }

    /// Paths usually differ at the end, so we shorten them at the start.
    private static func path(of log: StoredRaftLog) -> String {
        let path = Typography.printable(log.directory)
        return path.count > maxPathLength ? "…" + path.suffix(maxPathLength - 1) : path
    }

    private static func end(of log: StoredRaftLog) -> String {
        let isCorrupt = log.ending == .corrupt
        guard log.last.index > .zero else { return isCorrupt ? "has no readable entries" : "has no entries" }
        return "\(isCorrupt ? "is corrupt after" : "ends at") entry \(log.last.index) in term \(log.last.term)"
    }

    private func difference(of named: NamedLog, from newest: NamedLog) -> [String] {
        switch named.comparison {
        case .diverges(let index, let isExact)? where named.isAhead:
            return ["\(newest.name) diverges from it at entry \(index)\(isExact ? "" : " or earlier")."]
        case .diverges(let index, let isExact)?:
            return ["It diverges from \(newest.name) at entry \(index)\(isExact ? "" : " or earlier")."]
        case .unknown?:
            return ["The files don't show whether it diverged from \(newest.name)."]
        case .matches? where named.log.ending != .corrupt && named.log.last.index < newest.log.last.index:
            return ["It lacks \(Self.entries(named.log.last.index.after...newest.log.last.index))."]
        case .matches?, nil:
            return []
        }
    }

    private static func entries(_ range: ClosedRange<LogIndex>) -> String {
        let first = range.lowerBound
        let last = range.upperBound
        return first == last ? "entry \(first)" : "entries \(first) to \(last)"
    }

    // MARK: The legend

    func textLegend(for rows: [LogTable.Row]) -> [String] {
        legend(commitMarker: "Thick line", conflictMarker: "!", gapMarker: "⋯", for: rows)
    }

    func imageLegend(for rows: [LogTable.Row]) -> [String] {
        var legend = legend(
            commitMarker: "Solid color and thick line", conflictMarker: "Red outline", gapMarker: "Dots", for: rows)
        if rows.contains(where: { $0.snapshotColumns > 0 }) {
            legend.append("Gray underline: covered by the member's snapshot.")
        }
        return legend
    }

    private func legend(
        commitMarker: String, conflictMarker: String, gapMarker: String, for rows: [LogTable.Row]
    ) -> [String] {
        var legend = [
            "\(commitMarker): the member's files show that entries up to here are committed.",
            "Later ones may be committed too.",
        ]
        let cells = rows.flatMap(\.cells)
        let hasConflict = cells.contains { if case .entry(let entry) = $0 { entry.conflicts } else { false } }
        if hasConflict, let newest { legend.append("\(conflictMarker): conflicts with \(newest.name)'s log.") }
        if cells.contains(.more) { legend.append("\(gapMarker): entries not drawn.") }
        return legend
    }

    /// See `Diagram.hints`.
    var hints: [String] {
        if hasCorruption { return ["`etcdutl recover` says what's corrupt, and what to do."] }
        return ["If the cluster has lost quorum, `etcdutl recover` says what to do."]
    }
}
