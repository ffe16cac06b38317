// RepairFigure.swift: what did a member miss, and how did it catch up?
//
// The figure shows the logs before and after a repair. If no log ever needed one, it follows the last write instead.
// With `--details`, there's a panel for every change to the entries that are shown.
//
// READ NEXT  LogLayout.swift

import Identifiers
import Trace
import TraceModel

extension LogFigure {
    private var columnLimit: UInt64 { formatter.level == .details ? 8 : 5 }

    static func ofReplication(_ request: DiagramRequest) throws(DiagramError) -> LogFigure {
        let run = RunSummary(request.history)
        var figure = LogFigure(request, run.phases)
        let members = request.episode?.members ?? request.subjects
        if let repair = request.chosenRepair(in: run, figure.logs) {
            figure.show(repair)
        } else if !members.isEmpty {
            figure.showNothingMissed(by: members, at: request.episode?.start ?? .max)
        } else if let spread = figure.logs.lastReplication(request.filter) {
            figure.show(spread, request.filter)
        }
        if request.level == .details { try figure.showEveryChange(Excerpt(request)) }
        if figure.panels.isEmpty { throw DiagramError("these traces contain no log entry") }

        if let warning = figure.formatter.violationWarning {
            figure.summary = [warning]
        } else if request.level == .plain {
            figure.summary.insert("Each member keeps a log, a numbered list of all writes.", at: 0)
        }

        // A leader with many appends in flight gets them all rejected. Two are enough to make the point.
        if request.level == .plain { figure.stepList.steps.removeAll { $0.importance == .detail } }
        let surplus = figure.stepList.steps.count { $0.importance == .detail } - 2
        if surplus > 0 {
            for _ in 0..<surplus { _ = figure.stepList.omitStep(upTo: .detail) }
            figure.notes.append("Omitted: \(Typography.pluralized(surplus, "rejection")).")
        }
        return figure
    }

    /// Shows the entries from `first` to `last`. If those are too many it shows both ends, and if too few it starts
    /// earlier.
    private mutating func showEntries(from first: LogIndex, to last: LogIndex, of longest: LogIndex) {
        let high = max(1, last.rawValue)
        let low = max(1, min(first.rawValue, high - min(high, 3)))
        let tail: UInt64 = 2
        let all =
            high - low < columnLimit
            ? Array(low...high) : Array(low..<(low + columnLimit - tail)) + Array((high - tail + 1)...high)
        setColumns(all.map { LogIndex(rawValue: $0) }, last: longest)
    }

    /// The leader's log comes first, and that of `subject` last. In a large cluster, equal logs share a row.
    private func rows(at moment: LogHistory.ClusterLogs, leader: Replica, subject: MemberID? = nil) -> [Row] {
        let known = history.voters(of: leader) + leader.configuration.learners
        let others = formatter.names.members.filter { $0 != leader.member && $0 != subject && known.contains($0) }
        var rows: [Row] = []
        for member in [leader.member] + others + (subject.map { [$0] } ?? []) {
            guard let log = moment.state[member] else { continue }
            let row = row(of: log, at: moment.time, comparedWith: moment.state[leader.member] ?? leader)
            let equal = rows.firstIndex { $0.role == row.role && $0.cells == row.cells && $0.commit == row.commit }
            if let equal, known.count > 3, member != subject {
                rows[equal].members.append(member)
            } else {
                rows.append(row)
            }
        }
        return rows
    }

    // MARK: A log that differs

    private mutating func show(_ repair: RepairEpisode) {
        let member = repair.log.member
        let after = repair.after
        let last = max(repair.log.last, repair.leader.last)
        stepList = repair.stepList

        // The entry before the first difference is the one at which the two logs match.
        showEntries(
            from: LogIndex(rawValue: repair.firstMismatch.rawValue &- 1), to: last,
            of: after?.state[member]?.last ?? last)
        panels = [
            Panel(
                heading: after == nil ? "Logs" : "Before",
                rows: rows(at: repair.before, leader: repair.leader, subject: member), hasPointers: true)
        ]
        if let after, let log = after.state[member] {
            panels.append(Panel(heading: "After", rows: [row(of: log, at: after.time, comparedWith: log)]))
        }

        let obstacle = repair.obstacle.map { [formatter.sentence(about: $0, of: member)] } ?? []
        let subject = obstacle.isEmpty ? formatter.names[member] : "It"
        headline = (obstacle + [difference(in: repair, subject: subject)] + outcome(of: repair)).joined(separator: " ")
        summary = origin(ofConflictIn: repair)
        if let later = repair.laterObstacle {
            summary.append("Before any repair, " + formatter.sentence(about: later, of: member))
        }
        if !repair.hasConflict, repair.lastMissed < repair.leader.last {
            notes.append(
                "The entries after \(repair.lastMissed) were written once \(formatter.names[member]) was back.")
        }
    }

    private func difference(in repair: RepairEpisode, subject: String) -> String {
        guard repair.hasConflict else {
            let count = Typography.pluralized(repair.missedCount, repair.missedOnlyWrites ? "write" : "log entry")
            let isLowerBound = history.mayContinue && repair.end == nil
            return
                "\(subject) \(repair.isWaitingForDisk ? "could not store" : "missed") \(isLowerBound ? "at least " : "")\(count)."
        }
        let content = logs.content(at: repair.firstMismatch, in: repair.log)
        let count = Int(clamping: repair.log.last.rawValue &- repair.firstMismatch.rawValue &+ 1)
        let kept = content.isWrite && count == 1 ? "`\(command(content))`" : Typography.pluralized(count, "log entry")
        if repair.hasBegun {
            return "\(subject) had to discard \(kept) to match \(formatter.names[repair.leader.member])'s log."
        }
        let other = repair.leader.role == .leader ? "the new leader" : "the newer log of"
        return "\(subject) kept \(kept), which \(other) \(formatter.names[repair.leader.member]) lacks."
    }

    private func outcome(of repair: RepairEpisode) -> [String] {
        guard let end = repair.end else {
            return [history.mayContinue ? "The loaded traces show no repair." : "It has not caught up yet."]
        }

        // The time counts from the member's return, so it needs a step for that.
        let start = stepList.steps.first?.change
        let isTimed = start?.isRecovery == true || start?.kind == .started
        let time = isTimed ? formatter.time(" in ", history.moment(of: end.event) - stepList.origin) : ""
        return repair.hasConflict ? [] : ["Afterward it caught up\(time)."]
    }

    /// Why the logs differed: who wrote the conflicting entry, and what kept it from spreading.
    private func origin(ofConflictIn repair: RepairEpisode) -> [String] {
        guard let (creator, term, phase) = repair.originOfConflict else { return [] }
        let isRun = repair.firstMismatch < repair.log.last && repair.log.term(at: repair.log.last) == term
        let entries = isRun ? "entries \(repair.firstMismatch) to \(repair.log.last)" : "entry \(repair.firstMismatch)"
        return ["\(formatter.names[creator]) added \(entries) as leader of term \(term)."]
            + (phase.map { obstacles(of: creator, term, in: $0, repair) } ?? [])
            + (repair.hasBegun ? ["Entries that conflict were never committed, so no client got an OK for them."] : [])
    }

    /// What kept an old leader from committing, unless the headline already says it.
    private func obstacles(of creator: MemberID, _ term: Term, in phase: Phase, _ repair: RepairEpisode) -> [String] {
        if phase.members.values.contains(where: { $0.term > term }) {
            return ["It didn't know that a later term had begun."]
        }
        let own = phase.obstacle(of: creator)
        if creator == repair.log.member, own != nil, own == repair.obstacle { return [] }

        let suspects =
            own == nil ? formatter.names.members.filter(history.voters(of: repair.leader).contains) : [creator]
        let sentences = suspects.compactMap { member in
            phase.obstacle(of: member).map { formatter.sentence(about: $0, of: member) }
        }
        return sentences.isEmpty ? [] : ["At that time,"] + sentences
    }

    // MARK: No log differs

    /// For example, a member was unavailable, but the entries it missed were discarded later.
    private mutating func showNothingMissed(by members: [MemberID], at time: Int64) {
        guard let moment = logs.moment(at: time),
            let leader = moment.state.values.leader
                ?? moment.state.values.max(by: { ($0.last, $0.member) < ($1.last, $1.member) }),
            leader.last > .zero
        else { return }
        headline = "The traces show no catch-up by \(formatter.list(members))\(time == .max ? "" : " at this point")."
        showEntries(from: leader.last, to: leader.last, of: moment.state.values.map(\.last).max() ?? .zero)
        panels = [Panel(heading: "Logs", rows: rows(at: moment, leader: leader))]
    }

    private mutating func show(_ spread: LogHistory.EntryReplication, _ filter: Filter) {
        let content = logs.content(at: spread.index, in: spread.leader)
        let subject = content.isWrite ? "`\(command(content))`" : "Entry \(spread.index)"
        headline =
            "\(subject) was copied to \(CaptionFormatter.memberFraction(spread.holders.count, of: history.voters(of: spread.leader).count))."
        if filter.keys.isEmpty, content.isHidden(by: filter) {
            summary.append("This write came from `load`. Your own writes are not among the recent entries.")
        }
        stepList = logs.stepList(of: spread, phases)
        showEntries(from: spread.index, to: spread.index, of: spread.settled.state.values.map(\.last).max() ?? .zero)
        panels = [
            Panel(heading: "Before", rows: rows(at: spread.appended, leader: spread.leader)),
            Panel(
                heading: "After",
                rows: rows(at: spread.settled, leader: spread.settled.state.values.leader ?? spread.leader)),
        ]
    }

    // MARK: Every change

    private mutating func showEveryChange(_ excerpt: Excerpt) throws(DiagramError) {
        try excerpt.requireEntries(for: .replication)
        let state = history.state(at: history.cut(prefix: excerpt.range.upperBound)).replicas
        let final = excerpt.members.compactMap { state[$0] }
        guard let last = final.map(\.last).max() else {
            throw DiagramError("no log in these traces matches the filter")
        }
        var indexes = columns.compactMap(\.self)
        if indexes.isEmpty || DiagramKind.replication.needsDetails(for: excerpt.filter) {
            indexes = selectedIndexes(excerpt, upTo: last)
            headline = "The logs of \(formatter.list(excerpt.members))."
            summary = []
        }
        setColumns(indexes, last: last)

        let selected = excerpt.events
        let changes = logs.moments(about: indexes).filter {
            selected.contains($0.moment.event) && excerpt.members.contains(history.member(at: $0.moment.event))
        }
        stepList.steps = []
        panels = changes.suffix(excerpt.stepLimit).flatMap {
            panels(at: $0.moment, after: $0.attempts, among: excerpt.members)
        }

        let leader = state.values.leader
        let end = selected.map(history.moment).max() ?? 0
        let standings = final.map { standing(of: $0, leader: leader) }.joined(separator: " ")
        panels.append(
            Panel(
                heading: "At the end: " + standings,
                rows: final.map { row(of: $0, at: end, comparedWith: leader ?? $0) }))
        notes = ["--indexes shows other entries."]
        let omitted = changes.count - excerpt.stepLimit
        if omitted > 0 { notes.append("Omitted: \(Typography.pluralized(omitted, "earlier step")).") }
    }

    /// The last of the indexes that a filter selects.
    private func selectedIndexes(_ excerpt: Excerpt, upTo last: LogIndex) -> [LogIndex] {
        if let selection = excerpt.selection { return selection.indexes.suffix(Int(columnLimit)) }
        let high = max(1, min(last.rawValue, excerpt.filter.indexes?.upperBound ?? .max))
        let low = max(high - min(high, columnLimit) + 1, excerpt.filter.indexes?.lowerBound ?? 1)
        return (min(low, high)...high).map { LogIndex(rawValue: $0) }
    }

    private func panels(at moment: LogHistory.ClusterLogs, after attempts: [TraceMessage], among members: [MemberID])
        -> [Panel]
    {
        guard let log = moment.state[history.member(at: moment.event)] else { return [] }
        let name = formatter.names[log.member]
        let appends = attempts.filter { $0.type == .app }.map { append in
            let verb = append == attempts.last ? "accepts" : "rejects"
            return Panel(
                heading:
                    "\(name) \(verb) \(CaptionFormatter.previousEntry(append)) from \(formatter.names[append.from]).",
                rows: [])
        }

        // A new leader decides which of the others' entries will survive, so we show them all.
        let event = EventFormatter(names: formatter.names).sentence(at: moment.event, in: history)
        let shown =
            event.glyph == .leadership ? members.compactMap { moment.state[$0] } : logs.isFault(moment) ? [] : [log]
        let rows = shown.map {
            row(of: $0, at: history.moment(of: moment.event), comparedWith: moment.state.values.leader ?? $0)
        }
        return appends + [Panel(heading: "\(name) \(event.text).", rows: rows)]
    }

    private func standing(of log: Replica, leader: Replica?) -> String {
        let role = log.activity == .running ? log.roleName : log.activity.rawValue
        let progress = log.member == leader?.member ? nil : leader?.progress[log.member]
        let view = progress.map { "; the leader tracks matchIndex \($0.match), nextIndex \($0.next)" } ?? ""
        return "\(formatter.names[log.member]) is \(role) in term \(log.term), with commit \(log.commit), "
            + "durable \(log.durable), applied \(log.applied)\(view)."
    }
}
