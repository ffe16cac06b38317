// LogFigure.swift: fills in a `LogTable` from traces.
//
// Traces show what each member's Raft log held at any moment, who the leader was, and which entries had been fsynced.
// So a figure can have several panels, usually "Before" and "After", with numbered steps that lead from one to the
// other. This file turns one log at one moment into a row, and RepairFigure.swift chooses which ones to show.
//
// READ NEXT  RepairFigure.swift

import History
import Identifiers
import Trace

/// The members' logs at some points in a run, with a headline and the steps that explain how the logs changed.
struct LogFigure {
    typealias Entry = LogTable.Entry
    typealias Cell = LogTable.Cell
    typealias Row = LogTable.Row
    typealias Panel = LogTable.Panel

    /// With `--details` there can be any number of panels, and each one's heading is a whole sentence.
    private var isDetailed: Bool { formatter.level == .details }

    let formatter: CaptionFormatter
    let logs: LogHistory
    let clusterStates: [Interval<ClusterState>]
    var headline = ""
    var summary: [String] = []
    /// The log index in each column. Nil is a gap, which stands for a range of skipped indexes.
    private(set) var columns: [LogIndex?] = []
    var panels: [Panel] = []
    var stepList: StepList
    /// Set if the steps are to name their code.
    let codeFinder: CodeFinder?
    /// With `--details`, the panels take the place of the steps. These steps repeat them, so that they can name code.
    var panelSteps: [LogTable.Step] = []
    var notes: [String] = []
    /// See `Diagram.hints`.
    var hints: [String] = []
    var history: CausalHistory { formatter.history }

    init(_ request: DiagramRequest, _ clusterStates: [Interval<ClusterState>]) {
        formatter = CaptionFormatter(request)
        logs = LogHistory(request.history)
        stepList = StepList([], clusterStates)
        codeFinder = request.codeFinder
        self.clusterStates = clusterStates
    }

    /// Makes a column for each of the ascending `indexes`, with a gap wherever indexes from 1 to `last` are skipped.
    mutating func setColumns(_ indexes: [LogIndex], last: LogIndex) {
        columns = LogTable.columns(for: indexes, last: last)
    }

    /// Builds the row for a member's log, marking where it differs from the leader's. Call `setColumns` first.
    func row(of log: Replica, at moment: Int64, comparedWith leader: Replica) -> Row {
        var cells: [Cell] = []
        var previousIndex = LogIndex.zero
        for column in columns {
            if let index = column {
                cells.append(cell(at: index, in: log, comparedWith: leader))
                previousIndex = index
            } else {
                cells.append(log.last > previousIndex ? .more : .empty)
            }
        }

        // A snapshot also covers the entries that we skipped before it.
        if let lastInSnapshot = cells.lastIndex(of: .snapshot) {
            for column in 0..<lastInSnapshot { cells[column] = .snapshot }
        }

        let commitLabel = history.isInferred(log.member) ? "commit ≥ \(log.commit)" : "commit \(log.commit)"
        return Row(
            members: [log.member], role: roleLabel(of: log, in: clusterStates.clusterState(at: moment), leader: leader),
            cells: cells,
            commitLabel: commitLabel, commitColumn: LogTable.commitColumn(for: log.commit, among: columns))
    }

    private func roleLabel(of log: Replica, in clusterState: ClusterState, leader: Replica) -> String {
        let state = clusterState.members[log.member]
        if let state, state.isFrozenOrGone { return state.roleOrCondition }
        if log.role == .leader, log.activity != .down { return log.term < leader.term ? "old leader" : "leader" }
        if state?.isLearner == true { return "learner" }

        // A follower is labeled with its fault, unless that would be a list of lost links, which is too long to fit.
        guard clusterState.isInMinority(log.member) || clusterState.lostLinks(of: log.member).isEmpty else { return "" }
        return formatter.names.fault(of: log.member, in: clusterState) ?? ""
    }

    private func cell(at index: LogIndex, in log: Replica, comparedWith leader: Replica) -> Cell {
        if index < log.first { return log.isLogStartKnown ? .snapshot : .unknown }
        guard let term = log.term(at: index) else {
            // A killed member may have stored and acknowledged entries that never made it into its trace.
            let wasAcknowledged = log.activity == .down && index <= history.lastEntry(acknowledgedBy: log.member)
            let isLogUnknown = !log.isLogStartKnown && log.entries.isEmpty
            if wasAcknowledged || isLogUnknown { return .unknown }
            if index > leader.last { return .empty }

            // For a member without a trace, we only know of the entries that it mentioned to one with a trace.
            return history.isInferred(log.member) ? .unknown : .missing
        }

        // Raft guarantees that a committed entry matches the leader's, but we also draw runs that break its rules.
        let isCommitted = index <= log.commit
        var isConflictingCommit = false
        if isCommitted, index >= leader.first, let leaderTerm = leader.term(at: index) {
            isConflictingCommit = leaderTerm != term
        }

        // If the traces don't report the member's fsyncs, we don't flag any entry as waiting for the disk.
        let isDurable = index <= log.durable || log.durable == .zero || history.isInferred(log.member)
        return .entry(
            Entry(
                term: term, command: command(logs.content(at: index, in: log)), isCommitted: isCommitted,
                isDurable: isDurable, conflicts: isConflictingCommit || logs.conflicts(at: index, in: log, with: leader)
            ))
    }

    /// Describes what an entry contains, such as "put x 1". Empty if the traces don't show it.
    func command(_ content: LogHistory.Content) -> String {
        switch content {
        case .request(let request, let arrival): formatter.command(request, arrival: arrival)
        case .changes(let changes, isTransaction: false) where changes.count == 1: CaptionFormatter.command(changes[0])
        case .changes(let changes, isTransaction: true) where changes.count == 1:
            "txn (\(CaptionFormatter.command(changes[0])))"
        case .changes(_, isTransaction: true): "txn"
        case .changes(let changes, _): changes.isEmpty ? "write" : "delete \(changes.count) keys"
        case .lease(let promptRequest): promptRequest?.arguments.prefix(2).joined(separator: " ") ?? "lease"
        case .expiry: "lease expiry"
        case .compaction: "compact"
        case .election(let leader): formatter.wording("\(formatter.names[leader]) elected", or: "no-op")
        case .members: "members"
        case .setup, .auth, .alarm, .other: "internal"
        case .notRecorded: ""
        }
    }

    /// Every entry that's shown, in all panels.
    var entries: [Entry] {
        panels.flatMap(\.rows).flatMap(\.cells).compactMap { if case .entry(let entry) = $0 { entry } else { nil } }
    }

    /// The column of the entry that a repair step is about. Nil if there's no such entry or it isn't shown.
    private func column(of step: EpisodeStep) -> Int? {
        switch step.kind {
        case .appendRejected(let append, _), .appendAccepted(let append): columns.firstIndex(of: append.index)
        case .truncate(let first, _): columns.firstIndex(of: first)
        default: nil
        }
    }

    /// A claim for each entry that's shown as committed. Tests compare these with what happened in the simulator.
    var claims: [Claim] {
        panels.flatMap(\.rows).flatMap { row in
            zip(columns, row.cells).compactMap { index, cell -> Claim? in
                guard let index, case .entry(let entry) = cell, entry.isCommitted else { return nil }
                return .knownCommitted(index, entry.term, by: row.members[0])
            }
        }
    }

    // MARK: The finished diagram

    /// Lays out the figure. `width` is the terminal's width in columns.
    func diagram(_ request: DiagramRequest, width: Int) -> Diagram {
        let table = table(request)
        let text = table.textPage(width: isDetailed ? width : min(width, LogTable.standardTerminalWidth))
        if request.isFigureOnly { return Diagram(canvas: table.freeformPage.canvas, text: text) }
        guard isDetailed else {
            return Diagram(canvas: table.slide.canvas, text: text, claims: claims, hints: request.traceHints)
        }

        let page = table.freeformPage
        var footnotes = Footnotes(history, formatter.names)
        footnotes.hints += hints
        return Diagram(page.canvas, text, footnotes, below: page.bottom, stating: claims)
    }

    private func table(_ request: DiagramRequest) -> LogTable {
        let heading = request.heading(headline, summary)
        let levelHints = request.level.hints(offeringCode: request.offersCode)
        return LogTable(
            names: formatter.names, headline: heading.headline, summary: heading.summary, columns: columns,
            panels: panels, steps: steps + panelSteps,
            textNotes: legendAndNotes(request, conflictMarker: "!") + request.traceHints + levelHints,
            imageNotes: ["Solid color: committed."] + legendAndNotes(request, conflictMarker: "Red outline"),
            hasLongHeadings: isDetailed, isFigureOnly: request.isFigureOnly)
    }

    private var steps: [LogTable.Step] {
        zip(stepList.steps, formatter.sentences(of: stepList.steps)).map { step, sentence in
            LogTable.Step(
                time: formatter.timestamp(step.moment - stepList.origin), sentence: sentence, color: step.color,
                pointer: column(of: step).map { ($0, formatter.caption(of: step).shortLabel) },
                code: codeFinder?.site(of: step))
        }
    }

    /// Returns a legend for the symbols that the figure uses, followed by its notes. `conflictMarker` names the way the
    /// caller marks a conflicting entry.
    private func legendAndNotes(_ request: DiagramRequest, conflictMarker: String) -> [String] {
        var legend = [
            formatter.wording(
                "Thick line: the member knows that entries up to here are committed (final). "
                    + "Term: which election's leader wrote it.",
                or: "Thick line: commit index.")
        ]
        let entries = entries
        if entries.contains(where: \.conflicts) { legend.append("\(conflictMarker): conflicts with the newer log.") }
        if entries.contains(where: { !$0.isDurable }) { legend.append("*: not yet known to be on this disk.") }
        let hasUnknownCell = panels.flatMap(\.rows).contains { $0.cells.contains(.unknown) }
        if hasUnknownCell { legend.append("?: not in the loaded traces.") }
        return legend + notes + request.traceNotes
    }
}
