// LogFigure.swift: the content of a diagram that compares members' Raft logs, like the Raft paper's Figures 6 and 7.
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
// A figure has panels, usually "Before" and "After", and each panel has a row per log. All rows share their columns.
// RepairFigure.swift chooses what to show, and LogLayout.swift lays it out.
//
// READ NEXT  RepairFigure.swift

import Identifiers
import Trace
import TraceModel

/// A table of log entries, with a headline and the steps that explain how the logs changed.
struct LogFigure {
    /// One member's copy of a log entry.
    struct Entry: Equatable {
        let term: Term
        let command: String
        /// Whether this member knows that the entry is committed.
        let isCommitted: Bool
        /// False while the member is still waiting for the entry to be fsynced.
        let isDurable: Bool
        /// Whether the leader has a different entry at this index, or none.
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
        /// The member lacks an entry that the leader has.
        case missing
        /// The column stands for skipped indexes, and the log has entries among them.
        case more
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

        /// The columns that each cell covers, from left to right. A snapshot is one block, however many entries it has
        /// replaced, and any other cell has its own column.
        var blocks: [Range<Int>] {
            var blocks: [Range<Int>] = []
            for column in cells.indices {
                if cells[column] == .snapshot, let last = blocks.last, cells[last.lowerBound] == .snapshot {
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

    let formatter: CaptionFormatter
    let logs: LogHistory
    let phases: [Interval<Phase>]
    var headline = ""
    var summary: [String] = []
    /// The log index in each column. Nil is a gap, which stands for a range of skipped indexes.
    private(set) var columns: [LogIndex?] = []
    var panels: [Panel] = []
    var stepList: StepList
    var notes: [String] = []
    /// See `Diagram.hints`.
    var hints: [String] = []
    var history: CausalHistory { formatter.history }

    init(_ request: DiagramRequest, _ phases: [Interval<Phase>]) {
        formatter = CaptionFormatter(request)
        logs = LogHistory(request.history)
        stepList = StepList([], phases)
        self.phases = phases
    }

    /// Makes a column for each of the ascending `indexes`, with a gap wherever indexes from 1 to `last` are skipped.
    mutating func setColumns(_ indexes: [LogIndex], last: LogIndex) {
        columns = []
        var previous = LogIndex.zero
        for index in indexes {
            if index != previous.after { columns.append(nil) }
            columns.append(index)
            previous = index
        }
        if previous < last { columns.append(nil) }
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
            members: [log.member], role: roleLabel(of: log, in: phases.phase(at: moment), leader: leader), cells: cells,
            commitLabel: commitLabel, commitColumn: commitColumn(for: log.commit))
    }

    /// The marker goes between the last committed entry and the next, so we can place it if either has a column.
    private func commitColumn(for commit: LogIndex) -> Int? {
        if let column = columns.firstIndex(of: commit) { return column + 1 }
        return columns.firstIndex(of: commit.after)
    }

    private func roleLabel(of log: Replica, in phase: Phase, leader: Replica) -> String {
        let state = phase.members[log.member]
        if let state, state.isFrozenOrGone { return state.roleOrCondition }
        if log.role == .leader, log.activity != .down { return log.term < leader.term ? "old leader" : "leader" }
        if state?.isLearner == true { return "learner" }

        // A follower is labeled with its fault, unless that would be a list of lost links, which is too long to fit.
        guard phase.isInMinority(log.member) || phase.lostLinks(of: log.member).isEmpty else { return "" }
        return formatter.names.fault(of: log.member, in: phase) ?? ""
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
    func column(of step: EpisodeStep) -> Int? {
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
}
