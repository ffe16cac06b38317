// LogFigure.swift: logs side by side, as in Figures 6 and 7 of the Raft paper.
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

struct LogFigure {
    struct Entry: Equatable {
        let term: Term
        let command: String
        let isCommitted: Bool
        let isDurable: Bool
        /// Whether the leader has another entry at this index, or none.
        let conflicts: Bool
    }

    enum Cell: Equatable {
        case entry(Entry)
        case empty, snapshot, unknown
        /// The leader has an entry here.
        case missing
        /// The log has entries among those that aren't shown.
        case more
    }

    struct Row {
        var members: [MemberID]
        let role: String
        let cells: [Cell]
        let commit: LogIndex
        /// The number of columns to the left of the commit marker. Nil if the commit index isn't among the columns.
        let commitColumn: Int?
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
    /// Nil stands for a run of entries that aren't shown.
    private(set) var columns: [LogIndex?] = []
    var panels: [Panel] = []
    var stepList: StepList
    var notes: [String] = []
    var history: CausalHistory { formatter.history }

    init(_ request: DiagramRequest, _ phases: [Interval<Phase>]) {
        formatter = CaptionFormatter(request)
        logs = LogHistory(request.history)
        stepList = StepList([], phases)
        self.phases = phases
    }

    /// Makes these ascending indexes the columns, and marks every gap up to `last`.
    mutating func setColumns(_ indexes: [LogIndex], last: LogIndex) {
        columns = zip([.zero] + indexes, indexes).flatMap { previous, index -> [LogIndex?] in
            index == previous.after ? [index] : [nil, index]
        }
        if indexes.last ?? .zero < last { columns.append(nil) }
    }

    func row(of log: Replica, at moment: Int64, comparedWith leader: Replica) -> Row {
        let cells = columns.indices.map { column in
            if let index = columns[column] { return cell(at: index, in: log, comparedWith: leader) }
            return log.last > (column == 0 ? .zero : columns[column - 1] ?? .zero) ? Cell.more : .empty
        }
        let marker = columns.firstIndex(of: log.commit).map { $0 + 1 } ?? columns.firstIndex(of: log.commit.after)
        let phase = phases.phase(at: moment)
        let state = phase.members[log.member]
        let isLeader = log.role == .leader && log.activity != .down
        var role =
            isLeader ? (log.term < leader.term ? "old leader" : "leader") : state?.isLearner == true ? "learner" : ""
        if let state, state.isFrozen || [.crashed, .stopped, .silent].contains(state.presence) {
            role = Optional(state).role
        }

        // A list of lost links would be too long for a label.
        if role.isEmpty, phase.isInMinority(log.member) || phase.lostLinks(of: log.member).isEmpty {
            role = formatter.names.fault(of: log.member, in: phase) ?? ""
        }
        return Row(members: [log.member], role: role, cells: cells, commit: log.commit, commitColumn: marker)
    }

    private func cell(at index: LogIndex, in log: Replica, comparedWith leader: Replica) -> Cell {
        if index < log.first { return log.isLogStartKnown ? .snapshot : .unknown }
        guard let term = log.term(at: index) else {
            // A killed member may have stored entries that it had no time to record.
            let wasAcknowledged = log.activity == .down && index <= history.lastEntry(acknowledgedBy: log.member)
            if wasAcknowledged || !log.isLogStartKnown && log.entries.isEmpty { return .unknown }
            return index <= leader.last ? .missing : .empty
        }
        let isOtherCommit = index <= log.commit && index >= leader.first && leader.term(at: index) ?? term != term
        return .entry(
            Entry(
                term: term, command: command(logs.content(at: index, in: log)), isCommitted: index <= log.commit,
                isDurable: index <= log.durable || log.durable == .zero,
                conflicts: isOtherCommit || logs.conflicts(at: index, in: log, with: leader)))
    }

    /// Empty if the traces don't show it.
    func command(_ content: LogHistory.Content) -> String {
        switch content {
        case .request(let request, let arrival): formatter.command(request, arrival: arrival)
        case .changes(let changes, false) where changes.count == 1: CaptionFormatter.command(changes[0])
        case .changes(let changes, true) where changes.count == 1: "txn (\(CaptionFormatter.command(changes[0])))"
        case .changes(_, isTransaction: true): "txn"
        case .changes(let changes, _): changes.isEmpty ? "write" : "delete \(changes.count) keys"
        case .lease(let typed): typed?.arguments.prefix(2).joined(separator: " ") ?? "lease"
        case .expiry: "lease expiry"
        case .compaction: "compact"
        case .election(let leader): formatter.wording("\(formatter.names[leader]) elected", or: "no-op")
        case .members: "members"
        case .other: "internal"
        case .notRecorded: ""
        }
    }

    var entries: [Entry] {
        panels.flatMap(\.rows).flatMap(\.cells).compactMap { if case .entry(let entry) = $0 { entry } else { nil } }
    }

    /// The column that a step of the repair is about.
    func column(of step: EpisodeStep) -> Int? {
        switch step.kind {
        case .appendRejected(let append, _), .appendAccepted(let append): columns.firstIndex(of: append.index)
        case .truncate(let first, _): columns.firstIndex(of: first)
        default: nil
        }
    }

    var claims: [Claim] {
        panels.flatMap(\.rows).flatMap { row in
            zip(columns, row.cells).compactMap { index, cell -> Claim? in
                guard let index, case .entry(let entry) = cell, entry.isCommitted else { return nil }
                return .known(index, entry.term, by: row.members[0])
            }
        }
    }
}
