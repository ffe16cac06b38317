// PlainReplication.swift: what did a member miss, and how did it catch up?
//
// The logs are compared whenever a fault ends, and at the end of the traces. If a member that had a fault differs from
// the leader then, that is an episode. Without one, the picture follows the last writes into all logs.
//
// READ NEXT  PlainKeys.swift

import Identifiers
import Trace
import TraceModel

struct PlainReplication {
    /// Members whose logs differ from the leader's.
    private struct Lag {
        /// The position in `LogStates.events`.
        var place: Int
        var state: [MemberID: Replica]
        var leader: Replica
        /// The member that the sentences are about, and all whose logs are like its log.
        var log: Replica
        var members: [MemberID]
        var obstacles: [MemberID: Obstacle]
        /// The first entry that it lacks, or that differs.
        var first: LogIndex
        var isOver: Bool
        /// The event with which its obstacle began.
        var begin: Int?
        var obstacle: Obstacle { obstacles[log.member] ?? .cutOff }
        var hasConflict: Bool { log.conflicts(at: first, with: leader) }
    }

    private let words: PlainWords
    private let logs: LogStates
    private var picture = PlainPicture(hasLanes: false)
    private var indexes: [LogIndex] = []
    private var history: CausalHistory { words.history }
    private static let columnLimit: UInt64 = 4

    static func draw(_ request: PictureRequest) throws(PictureError) -> PlainPicture {
        let words = PlainWords(request)
        var drawing = PlainReplication(words: words, logs: LogStates(words))
        let lags = drawing.lags()
        if lags.isEmpty, request.episode == nil {
            try drawing.followLastWrites()
        } else {
            let (lag, others) = try request.choose(among: lags) { lag in
                let missesWrites = drawing.missedWrites(lag) != 0 || lag.hasConflict
                return !missesWrites ? 0 : lag.hasConflict && !request.prefersLatest ? 2 : 1
            } title: {
                drawing.trouble($0)
            }
            drawing.tell(lag)
            drawing.picture.others = others
        }
        drawing.picture.notes.append(
            "Committed (final): the member knows that a majority has the entry on disk.")
        return drawing.picture
    }

    // MARK: Finding episodes

    private func lags() -> [Lag] {
        var lags: [Lag] = []
        let open = history.faults.filter { $0.end == nil }
        logs.replay { place, state in
            let event = logs.events[place]
            let ended = faults(endingAt: event)
            if !ended.isEmpty, state[words.member(at: event)]?.activity != .down,
                let lag = lag(
                    at: place, state, of: ended, among: words.faults(at: event, endingThen: true) + ended, isOver: true),
                // The members report one repair one after the other.
                !lags.contains(where: { $0.first == lag.first && $0.members.contains(lag.log.member) })
            {
                lags.append(lag)
            }
            if place == logs.events.count - 1, let lag = lag(at: place, state, of: open, among: open, isOver: false) {
                lags.append(lag)
            }
            return true
        }
        return lags
    }

    /// For this picture, a crash ends when the member has read its log.
    private func faults(endingAt event: Int) -> [Fault] {
        let isStart = history.payload(RaftStarted.self, at: event) != nil
        let end = isStart ? history.lanes[history.lane(of: event)].events.lowerBound : event
        return history.faults.filter { $0.end == end }
    }

    /// The member with the most remarkable difference among those that `faults` have kept from the leader.
    private func lag(at place: Int, _ state: [MemberID: Replica], of faults: [Fault], among all: [Fault], isOver: Bool)
        -> Lag?
    {
        let newest = state.values.max {
            ($0.term(at: $0.last) ?? .zero, $0.last, $0.member) < ($1.term(at: $1.last) ?? .zero, $1.last, $1.member)
        }
        guard let leader = state.values.leader ?? newest else { return nil }
        var obstacles: [MemberID: Obstacle] = [:]
        for member in state.keys { obstacles[member] = words.obstacle(of: member, towards: leader.member, among: all) }
        let known = words.voters(of: leader) + leader.configuration.learners
        let lags = words.names.members.compactMap { member -> Lag? in
            guard let log = state[member], known.contains(member), log.isWhole || !log.entries.isEmpty,
                words.obstacle(of: member, towards: leader.member, among: faults) != nil,
                let first = firstDifference(log, leader, isOfDisk: obstacles[member]?.isOfDisk == true)
            else { return nil }
            let alike = state.values.filter {
                $0.last == log.last && $0.term(at: log.last) == log.term(at: log.last)
                    && obstacles[$0.member] == obstacles[member]
            }
            let own = all.filter {
                words.obstacle(of: member, towards: leader.member, among: [$0]) == obstacles[member]
            }
            return Lag(
                place: place, state: state, leader: leader, log: log, members: alike.map(\.member).sorted(),
                obstacles: obstacles, first: first, isOver: isOver,
                begin: own.map(\.begin).min { history.moment(of: $0) < history.moment(of: $1) })
        }
        return lags.first(where: \.hasConflict) ?? lags.min { $0.first < $1.first }
    }

    private func firstDifference(_ log: Replica, _ leader: Replica, isOfDisk: Bool) -> LogIndex? {
        let own = log.entries.indices.lazy.map { LogIndex(rawValue: log.first.rawValue &+ UInt64($0)) }
        if let conflict = own.first(where: { log.conflicts(at: $0, with: leader) }) { return conflict }
        var last = isOfDisk && log.durable != .zero ? log.durable : log.last
        // A killed member may not have recorded the last entries that it received.
        if log.activity == .down { last = max(last, history.lastEntry(acknowledgedBy: log.member)) }
        return last < leader.last ? last.after : nil
    }

    private func entry(_ index: LogIndex, in log: Replica) -> LogStates.Entry {
        LogStates.Entry(index: index, term: log.term(at: index) ?? logs.applied[index] ?? .zero)
    }

    /// Nil if the traces do not show what all the missed entries are.
    private func missedWrites(_ lag: Lag) -> Int? {
        guard lag.first <= lag.leader.last, lag.leader.last.rawValue - lag.first.rawValue < 100_000 else { return nil }
        let kinds = (lag.first.rawValue...lag.leader.last.rawValue).map {
            logs.isWrite(entry(LogIndex(rawValue: $0), in: lag.leader))
        }
        return history.isExcerpt && kinds.contains(nil) ? nil : kinds.count { $0 == true }
    }

    // MARK: A member that lags

    /// The lagging member that led when its trouble began, and the first other member that was elected since then.
    private func succession(_ lag: Lag) -> (old: MemberID, new: MemberID?)? {
        guard let begin = lag.begin else { return nil }
        let moment = history.moment(of: words.handover(before: begin) ?? begin)
        guard let place = logs.events[...lag.place].lastIndex(where: { history.moment(of: $0) < moment }),
            let old = logs.first(from: place, where: { _ in true })?.state.values.leader,
            lag.members.contains(old.member)
        else { return nil }
        let election = logs.events[place...lag.place].first { event in
            history.payload(RoleChanged.self, at: event).map { $0.isElection && $0.term > old.term } == true
        }
        return (old.member, election.map(words.member).flatMap { lag.members.contains($0) ? nil : $0 })
    }

    private func trouble(_ lag: Lag) -> String {
        let (succession, they) = (succession(lag), lag.members.count == 1 ? "it" : "they")
        let clause = words.clause(lag.obstacle, of: lag.members, leader: succession?.old)
        if lag.hasConflict {
            let stale = entry(lag.first, in: lag.log)
            let what = logs.isWrite(stale) == true ? "`\(logs.command(stale, in: lag.log))`" : "an entry"
            return PlainWords.sentence(
                "\(clause), and kept \(what), which the new leader \(words.names[lag.leader.member]) lacks")
        }
        let entries = Int(clamping: lag.leader.last.rawValue &- lag.first.rawValue &+ 1)
        let missed =
            missedWrites(lag).flatMap { $0 == 0 ? nil : Lettering.counted($0, "write") }
            ?? Lettering.counted(entries, "log entry")
        if let succession, let new = succession.new.map({ words.names[$0] }) {
            let change =
                lag.members.count == 1 && lag.begin.flatMap(words.handover) != nil
                ? "the leader \(words.names[succession.old]) handed over to \(new) and stopped"
                : "\(clause), and the others elected \(new)"
            return PlainWords.sentence(change)
                + " \(words.list(lag.members)) \(lag.obstacle.isOfDisk ? "could not store" : "missed") \(missed)."
        }
        return PlainWords.sentence(
            lag.obstacle.isOfDisk
                ? "\(clause), so \(they) could not store \(missed)" : "\(clause) and missed \(missed)")
    }

    private mutating func tell(_ lag: Lag) {
        let last = max(lag.leader.last, lag.log.last)
        // The last write that all members have is shown if it takes no column from a missed entry.
        let isAfterWrite =
            lag.first.rawValue > 1 && last.rawValue &- lag.first.rawValue < Self.columnLimit - 1
            && logs.isWrite(entry(LogIndex(rawValue: lag.first.rawValue - 1), in: lag.leader)) == true
        showEntries(
            from: lag.first.rawValue - (isAfterWrite ? 1 : 0), to: last, of: lag.leader)
        picture.summary = ["Each member keeps a log, a numbered list of all writes. All logs must become the same."]
        let them = lag.obstacle.isOfDisk ? "on the other disks" : "without \(words.list(lag.members))"
        let progress =
            lag.leader.commit >= lag.first
            ? "A majority committed entries \(them)." : "The new entries were not committed."
        let before = rows(lag.state, leader: lag.leader, obstacles: lag.obstacles)
        picture.steps = [
            .init(sentence: "The logs while \(words.clause(lag.obstacle, of: lag.members)). \(progress)", rows: before)
        ]
        let ends = lag.isOver ? lag.members.compactMap { catchingUp(of: $0, lag) } : []
        guard let first = ends.first else {
            return picture.answer =
                trouble(lag) + " \(lag.members.count == 1 ? "It has" : "They have") not caught up yet."
        }
        let alike = ends.filter { $0.isBySnapshot == first.isBySnapshot }
        let who = alike.count < lag.members.count ? words.list(alike.map(\.member)) : alike.count == 1 ? "it" : "they"
        let time = words.time(
            " in ", from: logs.events[lag.place], to: alike.map(\.place).max().map { logs.events[$0] })
        picture.answer = trouble(lag) + " Afterwards \(who) caught up\(time)."
        tellRepair(lag, first, of: alike.map(\.member))
    }

    private struct CatchingUp {
        var member: MemberID
        /// From when on its disk had all that the leader had during the fault.
        var place: Int
        var leader: MemberID?
        var deletion: Int?
        var isBySnapshot: Bool
    }

    private func catchingUp(of member: MemberID, _ lag: Lag) -> CatchingUp? {
        let target = entry(lag.leader.last, in: lag.leader)
        let end = logs.first(from: lag.place) { state in
            state[member].map {
                $0.durable >= target.index && $0.term(at: target.index) == target.term || $0.first > target.index
            } == true
        }
        guard let end else { return nil }
        let own = (lag.place...end.place).filter { words.member(at: logs.events[$0]) == member }
        return CatchingUp(
            member: member, place: end.place, leader: end.state.values.leader?.member,
            deletion: own.first { history.payload(EntriesTruncated.self, at: logs.events[$0]) != nil },
            isBySnapshot: own.contains { history.payload(SnapshotRestored.self, at: logs.events[$0]) != nil })
    }

    private mutating func tellRepair(_ lag: Lag, _ end: CatchingUp, of members: [MemberID]) {
        let name = words.list(members)
        var back =
            switch lag.obstacle {
            case .down: "\(name) started again. "
            case .frozen: "\(name) woke up. "
            case .cutOff: "The network was repaired. "
            case .hangingDisk, .slowDisk: "The disk recovered. "
            }
        if lag.hasConflict, let deletion = end.deletion,
            let log = logs.first(from: deletion, where: { _ in true })?.state[end.member]
        {
            let isLost = logs.applied[lag.first].map { $0 != lag.log.term(at: lag.first) } == true
            let sentence =
                "\(back)The leader's log wins, so \(name) deleted what differed.\(isLost ? " It had never been committed." : "")"
            picture.step(sentence, row(members, log, leader: lag.leader))
            back = ""
        }
        let sender = "The leader" + (end.leader.map { " " + words.names[$0] } ?? "")
        let sentence =
            end.isBySnapshot
            ? "\(sender) sent a snapshot, a copy of all its data, in place of old entries."
            : lag.obstacle.isOfDisk
                ? "\(name) stored the entries." : "\(sender) sent the missing entries, and \(name) stored them."
        let settled =
            logs.first(from: end.place) { $0[end.member]?.commit ?? .zero >= lag.leader.last }
            ?? logs.first(from: end.place) { _ in true }
        guard let log = settled?.state[end.member] else { return }
        picture.step(back + sentence, row(members, log, leader: lag.leader))
    }

    // MARK: No member lags

    private mutating func followLastWrites() throws(PictureError) {
        guard let final = logs.first(from: logs.events.count - 1, where: { _ in true })?.state,
            let longest = final.values.max(by: { ($0.commit, $0.last, $0.member) < ($1.commit, $1.last, $1.member) }),
            !longest.entries.isEmpty
        else { throw PictureError("these traces contain no log entry") }
        let all = longest.entries.indices.map {
            entry(LogIndex(rawValue: longest.first.rawValue &+ UInt64($0)), in: longest)
        }
        let writes = all.suffix(1000).filter { logs.isWrite($0) == true }
        let last = writes.last ?? all[all.count - 1]
        let first = writes.first { last.index.rawValue &- $0.index.rawValue < 3 } ?? last
        let has = { (log: Replica) in log.term(at: last.index) == last.term }
        guard let born = logs.first(from: 0, where: { $0.values.contains(where: has) }),
            let leader = born.state.values.first(where: has)
        else { return }
        showEntries(from: first.index.rawValue, to: last.index, of: leader)
        let (voters, command) = (words.voters(of: leader), logs.command(last, in: leader))
        let holders = final.values.count { has($0) && voters.contains($0.member) }
        picture.answer =
            "\(writes.isEmpty ? "Entry \(last.index)" : "`\(command)`") was copied to \(PlainWords.share(holders, of: voters.count))."
        picture.summary = ["Each member keeps a log, a numbered list of all writes. The leader decides their order."]
        let faults = words.faults(at: logs.events[born.place])
        var obstacles: [MemberID: Obstacle] = [:]
        for member in final.keys {
            obstacles[member] = words.obstacle(of: member, towards: leader.member, among: faults)
        }
        let name = words.names[leader.member]
        picture.steps.append(
            .init(
                sentence: "\(name) added entry \(last.index) to its log first.",
                rows: rows(born.state, leader: leader, obstacles: obstacles)))
        guard
            let commit = logs.first(
                from: born.place, where: { $0.values.contains { has($0) && $0.commit >= last.index } })
        else { return }
        let time = words.time(" ", from: logs.events[born.place], to: logs.events[commit.place], " later")
        let isEarly = commit.state[leader.member].map { $0.durable != .zero && $0.durable < last.index } == true
        let sentence =
            "A majority had it on disk\(time), so it was committed.\(isEarly ? " \(name) did not wait for its own disk." : "")"
        picture.steps.append(.init(sentence: sentence, rows: rows(commit.state, leader: leader, obstacles: obstacles)))
        let informed = voters.filter {
            $0 != leader.member && final[$0].map { has($0) && min($0.commit, $0.durable) >= last.index } == true
        }
        guard let log = informed.first.flatMap({ final[$0] }) else { return }
        picture.step("The followers learned that from a later message.", row(informed, log, leader: leader))
    }

    // MARK: The table

    private mutating func showEntries(from first: UInt64, to last: LogIndex, of leader: Replica) {
        let count = min(Self.columnLimit - 1, last.rawValue &- first) + 1
        indexes = (0..<count).map { LogIndex(rawValue: first &+ $0) }
        picture.heads = indexes.map { index in
            .init(
                text: "entry \(index)"
                    + (index > leader.last ? "" : "\n" + logs.command(entry(index, in: leader), in: leader)))
        }
        let span = { (low: UInt64, high: UInt64) in low == high ? "entry \(low)" : "entries \(low) to \(high)" }
        let hidden =
            (first > 1 ? [span(1, first - 1)] : [])
            + (last.rawValue &- first >= count ? [span(first &+ count, last.rawValue)] : [])
        if !hidden.isEmpty { picture.notes = ["Not shown: \(PlainWords.list(hidden))."] }
    }

    /// Members whose logs look alike share a row.
    private mutating func rows(_ state: [MemberID: Replica], leader: Replica, obstacles: [MemberID: Obstacle])
        -> [PlainPicture.Row]
    {
        let known = words.voters(of: leader) + leader.configuration.learners
        var groups: [(members: [MemberID], role: String?, tiles: [Int: PlainPicture.Tile])] = []
        for member in [leader.member] + words.names.members.filter({ $0 != leader.member && known.contains($0) }) {
            guard let log = state[member] else { continue }
            let roles = [
                member == leader.member && leader.role == .leader ? "leader" : nil, obstacles[member]?.rawValue,
            ].compactMap(\.self)
            let role = roles.isEmpty ? nil : roles.joined(separator: ", ")
            let tiles = row([member], log, leader: leader).tiles
            if known.count > 3, let alike = groups.firstIndex(where: { $0.role == role && $0.tiles == tiles }) {
                groups[alike].members.append(member)
            } else {
                groups.append(([member], role, tiles))
            }
        }
        return groups.map { group in
            .init(
                label: group.members.map { words.names[$0] }.joined(separator: " ")
                    + (group.role.map { " (\($0))" } ?? ""), tiles: group.tiles)
        }
    }

    private mutating func row(_ members: [MemberID], _ log: Replica, leader: Replica) -> PlainPicture.Row {
        var row = PlainPicture.Row(label: Set(members).map { words.names[$0] }.sorted().joined(separator: " "))
        for (column, index) in indexes.enumerated() {
            let entry = entry(index, in: log)
            if index > log.last {
                let isUnknown =
                    !log.isWhole && log.entries.isEmpty
                    || log.activity == .down && index <= history.lastEntry(acknowledgedBy: log.member)
                if index <= leader.last { row.tiles[column] = .quiet(isUnknown ? "not recorded" : "missing") }
            } else if index < log.first {
                row.tiles[column] = log.isWhole ? .neutral("in snapshot") : .quiet("not recorded")
            } else if log.conflicts(at: index, with: leader) {
                row.tiles[column] = .fault("differs:\n" + logs.command(entry, in: log))
            } else if index <= log.commit, index > log.durable, log.durable != .zero {
                row.tiles[column] = .outlined("committed, not on this disk", entry.term, isDurable: false)
            } else if index <= log.commit {
                row.tiles[column] = .filled("committed", entry.term)
                picture.claims.append(.known(index, entry.term, by: log.member))
            } else {
                let text = index <= log.durable ? "on disk" : log.durable == .zero ? "in its log" : "in memory"
                row.tiles[column] = .outlined(text, entry.term, isDurable: index <= log.durable)
            }
        }
        return row
    }
}
