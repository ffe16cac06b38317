// RepairFigure.swift: builds the replication diagram, which shows what a member missed and how it caught up.
//
// A member that was down or cut off may lack log entries, or hold uncommitted ones that conflict with the new leader's.
// The leader repairs its log by finding the last entry they agree on and sending everything after it (paper, 5.3).
// This file fills in a `LogFigure` with the first of these that applies:
//
//     showRepair          The logs before and after a repair.
//     showNothingMissed   The logs at one point, if the user asked about members that had no repair.
//     showReplication     The logs before and after the last write was replicated.
//
// READ NEXT  LogChangePanels.swift

import History
import Identifiers
import Trace

extension LogFigure {
    /// The most log indexes that the figure shows. More would leave too little space for the commands.
    var columnLimit: UInt64 { formatter.level == .details ? 8 : 5 }

    /// We show at least this many entries before the last one, if they exist.
    private static let contextEntries: UInt64 = 3
    /// When a range of entries is too long, this many columns go to its end and the rest to its start.
    private static let tailEntries: UInt64 = 2
    /// In a cluster with more members than this, identical rows are merged to save space.
    private static let maxMembersWithOwnRows = 3
    /// How many repeated rejections are enough to show the leader backing up.
    private static let shownRejections = 2

    /// Builds the replication figure that the user asked for. Throws if there's no log to show.
    static func ofReplication(_ request: DiagramRequest) throws(DiagramError) -> LogFigure {
        let run = RunSummary(request.history)
        var figure = LogFigure(request, run.clusterStates)
        let chosenMembers = request.episode?.members ?? request.subjects
        if let repair = request.chosenRepair(in: run, figure.logs) {
            figure.showRepair(repair)
        } else if !chosenMembers.isEmpty {
            figure.showNothingMissed(by: chosenMembers, at: request.episode?.start ?? .max)
        } else if let replication = figure.logs.lastReplication(request.filter) {
            figure.showReplication(replication, request.filter)
        }
        if request.level == .details { try figure.showEveryChange(Excerpt(request)) }
        if figure.panels.isEmpty { throw DiagramError("these traces contain no log entry") }

        // The usual summary relies on Raft's guarantees, so it doesn't apply if the members broke its rules.
        if let warning = figure.formatter.violationWarning {
            figure.summary = [warning]
        } else if request.level == .plain {
            figure.summary.insert("Each member keeps a log, a numbered list of all writes.", at: 0)
        }
        figure.omitRepeatedRejections()
        return figure
    }

    /// A leader with many appends in flight gets them all rejected. Those steps rank as details, and we keep only a few
    /// of them, or none in the diagram for beginners.
    private mutating func omitRepeatedRejections() {
        if formatter.level == .plain { stepList.steps.removeAll { $0.importance == .detail } }
        let rejections = stepList.steps.count { $0.importance == .detail }
        let surplus = rejections - Self.shownRejections
        guard surplus > 0 else { return }
        for _ in 0..<surplus { _ = stepList.omitStep(upTo: .detail) }
        notes.append("Omitted: \(Typography.pluralized(surplus, "rejection")).")
    }

    /// Chooses columns for the entries from `first` to `last`, in logs that go up to `logEnd`.
    private mutating func showEntries(from first: LogIndex, to last: LogIndex, logEnd: LogIndex) {
        // Extend a short range backward for context. Log indexes start at 1.
        let high = max(1, last.rawValue)
        let contextStart = high - min(high, Self.contextEntries)
        let low = max(1, min(first.rawValue, contextStart))

        // Cut the middle out of a long one.
        let indexes: [UInt64]
        if high - low < columnLimit {
            indexes = Array(low...high)
        } else {
            let headEnd = low + columnLimit - Self.tailEntries
            let tailStart = high - Self.tailEntries + 1
            indexes = Array(low..<headEnd) + Array(tailStart...high)
        }
        setColumns(indexes.map { LogIndex(rawValue: $0) }, last: logEnd)
    }

    /// Builds the rows for a panel. The leader comes first, and the member being repaired, if any, comes last.
    private func rows(of cluster: LogHistory.ClusterLogs, leader: Replica, repairedMember: MemberID? = nil) -> [Row] {
        let clusterMembers = history.voters(of: leader) + leader.configuration.learners
        var order = [leader.member]
        order += formatter.names.members.filter {
            $0 != leader.member && $0 != repairedMember && clusterMembers.contains($0)
        }
        if let repairedMember { order.append(repairedMember) }

        let mergesRows = clusterMembers.count > Self.maxMembersWithOwnRows
        var rows: [Row] = []
        for member in order {
            guard let log = cluster.state[member] else { continue }
            let row = row(of: log, at: cluster.time, comparedWith: cluster.state[leader.member] ?? leader)
            let identicalRow = rows.firstIndex {
                $0.role == row.role && $0.cells == row.cells && $0.commitLabel == row.commitLabel
            }
            if let identicalRow, mergesRows, member != repairedMember {
                rows[identicalRow].members.append(member)
            } else {
                rows.append(row)
            }
        }
        return rows
    }

    // MARK: A log that needed repair

    /// Shows all the logs before the repair and, if it finished, the repaired log afterward.
    private mutating func showRepair(_ repair: RepairEpisode) {
        let member = repair.log.member
        let logsAfter = repair.after
        let repairedLog = logsAfter?.state[member]
        stepList = repair.stepList

        // Start at the last entry on which the two logs agree, since that's what the leader has to find.
        let lastMatch = LogIndex(rawValue: repair.firstMismatch.rawValue &- 1)
        let last = max(repair.log.last, repair.leader.last)
        showEntries(from: lastMatch, to: last, logEnd: repairedLog?.last ?? last)

        let rowsBefore = rows(of: repair.before, leader: repair.leader, repairedMember: member)
        panels = [Panel(heading: logsAfter == nil ? "Logs" : "Before", rows: rowsBefore, hasPointers: true)]
        if let logsAfter, let repairedLog {
            let repairedRow = row(of: repairedLog, at: logsAfter.time, comparedWith: repairedLog)
            panels.append(Panel(heading: "After", rows: [repairedRow]))
        }

        headline = repairHeadline(for: repair)
        summary = conflictExplanation(for: repair)
        if let laterObstacle = repair.laterObstacle {
            summary.append("Before any repair, " + formatter.sentence(about: laterObstacle, of: member))
        }
        if !repair.hasConflict, repair.lastMissed < repair.leader.last {
            notes.append(
                "The entries after \(repair.lastMissed) were written once \(formatter.names[member]) was back.")
        }
    }

    /// Gives the cause, the difference and the outcome: "n3 was down. It missed 2 writes. Afterward it caught up."
    private func repairHeadline(for repair: RepairEpisode) -> String {
        var sentences: [String] = []
        var subject = formatter.names[repair.log.member]
        if let obstacle = repair.obstacle {
            sentences.append(formatter.sentence(about: obstacle, of: repair.log.member))
            subject = "It"
        }
        if repair.hasConflict {
            sentences.append(conflictSentence(for: repair, subject: subject))
        } else {
            sentences.append(missedEntriesSentence(for: repair, subject: subject))
        }
        if let outcome = outcomeSentence(for: repair) { sentences.append(outcome) }
        return sentences.joined(separator: " ")
    }

    private func missedEntriesSentence(for repair: RepairEpisode, subject: String) -> String {
        // A member without a trace may have received entries whose acknowledgments were lost.
        var verb = repair.isWaitingForDisk ? "could not store" : "missed"
        if history.isInferred(repair.log.member) { verb = "did not acknowledge" }
        let entries = Typography.pluralized(repair.missedCount, repair.missedOnlyWrites ? "write" : "log entry")

        // If only part of the traces was loaded, a member that's still behind may have gone on to miss more.
        let isLowerBound = history.mayContinue && repair.end == nil
        return "\(subject) \(verb) \(isLowerBound ? "at least " : "")\(entries)."
    }

    private func conflictSentence(for repair: RepairEpisode, subject: String) -> String {
        // A single conflicting write is quoted. Anything else is counted.
        let content = logs.content(at: repair.firstMismatch, in: repair.log)
        let count = Int(clamping: repair.log.last.rawValue &- repair.firstMismatch.rawValue &+ 1)
        let isSingleWrite = content.isWrite && count == 1
        let entries = isSingleWrite ? "`\(command(content))`" : Typography.pluralized(count, "log entry")

        let leaderName = formatter.names[repair.leader.member]
        if repair.hasBegun { return "\(subject) had to discard \(entries) to match \(leaderName)'s log." }

        // While there's no leader, the member with the newest log stands in for it.
        let title = repair.leader.role == .leader ? "the new leader" : "the newer log of"
        return "\(subject) kept \(entries), which \(title) \(leaderName) lacks."
    }

    /// Says whether the member caught up. Nil for a resolved conflict, which `conflictSentence` already reports, and
    /// for a member without a trace that we haven't heard from since.
    private func outcomeSentence(for repair: RepairEpisode) -> String? {
        guard let end = repair.end else {
            if history.isInferred(repair.log.member) { return nil }
            return history.mayContinue ? "The loaded traces show no repair." : "It has not caught up yet."
        }
        if repair.hasConflict { return nil }

        // Catching up is timed from the member's return, so we can only give a duration if that's the first step.
        let firstChange = stepList.steps.first?.change
        let startsWithReturn = firstChange?.isRecovery == true || firstChange?.kind == .started
        let duration =
            startsWithReturn ? formatter.durationPhrase(" in ", history.moment(of: end.event) - stepList.origin) : ""
        return "Afterward it caught up\(duration)."
    }

    /// Says which leader created the conflicting entries and why it couldn't commit them. Empty if none is known.
    private func conflictExplanation(for repair: RepairEpisode) -> [String] {
        guard let (oldLeader, term, clusterState) = repair.originOfConflict else { return [] }
        let first = repair.firstMismatch
        let last = repair.log.last
        let createdSeveral = first < last && repair.log.term(at: last) == term
        let entries = createdSeveral ? "entries \(first) to \(last)" : "entry \(first)"

        var sentences = ["\(formatter.names[oldLeader]) added \(entries) as leader of term \(term)."]
        if let clusterState { sentences += commitObstacles(of: oldLeader, term: term, in: clusterState, repair) }
        if repair.hasBegun {
            sentences.append("Entries that conflict were never committed, so no client got an OK for them.")
        }
        return sentences
    }

    /// Says what kept an old leader from committing the entries it created in `clusterState`, unless the headline
    /// already does.
    private func commitObstacles(
        of oldLeader: MemberID, term: Term, in clusterState: ClusterState, _ repair: RepairEpisode
    )
        -> [String]
    {
        if clusterState.members.values.contains(where: { $0.term > term }) {
            return ["It didn't know that a later term had begun."]
        }

        // A fault at the old leader is explanation enough. Otherwise we look for faults among the voters.
        var sentences: [String] = []
        if let obstacle = clusterState.obstacle(of: oldLeader) {
            let isInHeadline = oldLeader == repair.log.member && obstacle == repair.obstacle
            if !isInHeadline { sentences.append(formatter.sentence(about: obstacle, of: oldLeader)) }
        } else {
            let voters = history.voters(of: repair.leader)
            for member in formatter.names.members where voters.contains(member) {
                guard let obstacle = clusterState.obstacle(of: member) else { continue }
                sentences.append(formatter.sentence(about: obstacle, of: member))
            }
        }
        return sentences.isEmpty ? [] : ["At that time,"] + sentences
    }

    // MARK: No log needed repair

    /// Shows the logs at `time` (`.max` for the end of the run), for members that didn't have to catch up. That can
    /// happen even after an outage, if the entries they missed were discarded later.
    private mutating func showNothingMissed(by members: [MemberID], at time: Int64) {
        guard let cluster = logs.clusterLogs(at: time) else { return }
        let replicas = cluster.state.values
        guard let longestLog = replicas.max(by: { ($0.last, $0.member) < ($1.last, $1.member) }) else { return }
        let leader = replicas.leader ?? longestLog
        guard leader.last > .zero else { return }

        headline = "The traces show no catch-up by \(formatter.list(members))\(time == .max ? "" : " at this point")."
        showEntries(from: leader.last, to: leader.last, logEnd: longestLog.last)
        panels = [Panel(heading: "Logs", rows: rows(of: cluster, leader: leader))]
    }

    /// Shows the logs when the leader had just appended an entry, and again once it had been replicated.
    private mutating func showReplication(_ replication: LogHistory.EntryReplication, _ filter: Filter) {
        let content = logs.content(at: replication.index, in: replication.leader)
        let subject = content.isWrite ? "`\(command(content))`" : "Entry \(replication.index)"
        let voterCount = history.voters(of: replication.leader).count
        let holders = CaptionFormatter.memberFraction(replication.holders.count, of: voterCount)
        headline = "\(subject) was copied to \(replication.mayHaveMoreHolders ? "at least " : "")\(holders)."
        if filter.keys.isEmpty, content.isHidden(by: filter) {
            summary.append("This write came from `load`. Your own writes are not among the recent entries.")
        }
        stepList = logs.stepList(of: replication, clusterStates)

        let finalLogs = replication.settled.state.values
        showEntries(from: replication.index, to: replication.index, logEnd: finalLogs.map(\.last).max() ?? .zero)
        panels = [
            Panel(heading: "Before", rows: rows(of: replication.appended, leader: replication.leader)),
            Panel(
                heading: "After", rows: rows(of: replication.settled, leader: finalLogs.leader ?? replication.leader)),
        ]
    }
}
