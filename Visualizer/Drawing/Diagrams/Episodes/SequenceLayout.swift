// SequenceLayout.swift: an episode with a column for each member and a numbered row for each step.
//
//                  client      n1, leader       n2
//     4  1.9 ms      │             ┃       fsync 1.7 ms
//     5              │             ┃<╌ I have it ╌●          the messages that led to the step
//        2 ms        │         committed          │          its time and its mark
//
// A member's role and faults come from the phase at the row's time. They appear as a tile when they change, and
// otherwise as the style of its lane. So even if the step in which a member crashed is omitted, an untimed row shows it
// down before the next step.
//
// READ NEXT  SpaceTimeSlide.swift

import Identifiers
import Trace
import TraceModel

struct SequenceLayout {
    private typealias Tile = StepDiagram.Tile
    private typealias Row = StepDiagram.Row

    private(set) var diagram: StepDiagram
    private let figure: EpisodeFigure
    private let members: [MemberID]
    /// The client, if there is one, has column 0.
    private let firstColumn: Int
    /// The state of each member as the rows so far have shown it, and the moment that it's from.
    private var states: [MemberID: (tile: Tile, moment: Int64)] = [:]
    private var networkMoment: Int64
    private var words: CaptionFormatter { figure.formatter }

    /// A longer command or value wouldn't fit on its arrow.
    private static let labelLimit = 20
    /// With more columns than this, a terminal has no room to call each member a follower.
    private static let roomyMemberCount = 6
    private static let longDelay: Int64 = 500_000_000

    init(_ figure: EpisodeFigure) {
        self.figure = figure
        members = figure.groupedBySide(figure.members)
        firstColumn = figure.client == nil ? 0 : 1
        networkMoment = figure.stepList.initialMoment
        diagram = StepDiagram(
            headline: figure.headline, summary: figure.summary, notes: figure.allNotes, waterfall: figure.waterfall,
            claims: figure.claims)
        diagram.isLong = words.level == .details && figure.client == nil
        diagram.summary.insert(contentsOf: figure.waitSentence, at: 0)

        addHeads()
        for (step, sentence) in zip(figure.stepList.steps, words.sentences(of: figure.stepList.steps)) {
            add(step, sentence)
        }
        markLongestWait()
    }

    private func column(of member: MemberID) -> Int? { members.firstIndex(of: member).map { $0 + firstColumn } }

    private mutating func addHeads() {
        if figure.client != nil { diagram.headers = [Tile(text: "client", isBold: true)] }
        var opening = Row(label: "before")
        for member in members {
            var tile = state(of: member, at: figure.stepList.initialMoment)
            states[member] = (tile, figure.stepList.initialMoment)
            opening.tiles[diagram.headers.count] = tile

            // A long diagram repeats its heads, by which time the roles have changed.
            let isNameOnly = diagram.isLong || members.count > Self.roomyMemberCount && tile == .neutral("follower")
            tile.text = "\(words.names[member]): \(tile.text)"
            diagram.headers.append(isNameOnly ? Tile(text: words.names[member], isBold: true) : tile)
        }
        if diagram.isLong { diagram.addStep("The members' roles at the start.", [styled(opening)]) }
    }

    private mutating func add(_ step: EpisodeStep, _ sentence: String) {
        // A fault may have begun or ended in a step that was omitted.
        networkMoment = max(networkMoment, step.moment - 1)
        let missed = updateStates(of: members, to: step.moment - 1)
        var rows = ((missed.isEmpty ? [] : [Row(label: "by now", tiles: missed)]) + arrows(step.incoming, of: step))
            .map(styled)
        let main = Row(tiles: tiles(of: step))

        // The time goes next to the mark, or else next to the arrow that is all there is to the step.
        let outgoing = clientArrow(of: step) + arrows(step.outgoing, of: step)
        let timed =
            main.tiles.isEmpty && outgoing.isEmpty && !step.incoming.isEmpty && !rows.isEmpty
            ? rows.count - 1 : rows.count
        if !main.tiles.isEmpty || timed == rows.count && outgoing.isEmpty { rows.append(styled(main)) }
        rows += outgoing.map(styled)
        rows[timed].label = words.timestamp(step.moment - figure.stepList.origin)
        diagram.addStep(sentence, rows)
    }

    private mutating func markLongestWait() {
        guard let wait = figure.stepList.longestWait else { return }
        let offset = diagram.steps.count - figure.stepList.steps.count
        for leg in wait.legs {
            // Other steps can happen during a wait. The band goes above the first one by which nearly all of it is over.
            guard let index = figure.stepList.steps.firstIndex(where: { $0.moment >= leg.end - leg.length / 10 }) else {
                continue
            }
            let start = figure.stepList.steps.lastIndex { $0.moment <= leg.start + leg.length / 10 } ?? 0
            let since = start < index - 1 ? ", since step \(offset + start + 1)" : ""
            diagram.steps[offset + index].waits.append(words.phrase(waiting: leg.length, for: leg.value) + since)
        }
    }

    // MARK: Tiles

    /// The step's mark, and the states that it changed.
    private mutating func tiles(of step: EpisodeStep) -> [Int: Tile] {
        var tiles: [Int: Tile] = [:]
        if step.changesState {
            let moment = step.change?.after.start ?? step.moment
            if step.member == .none { networkMoment = moment }
            tiles = updateStates(
                of: step.member == .none || step.isMembershipChange ? members : [step.member], to: moment, after: step)
        }
        guard let mark = mark(of: step) else { return tiles }

        // After a recovery, it matters more that a member is still faulty. One that still thinks it leads shows both.
        if let change = step.change, change.isRecovery {
            for member in members where words.names.fault(of: member, in: change.after.value) == nil {
                guard let column = column(of: member), tiles[column] != nil,
                    let state = change.after.value.members[member], state.isUp, !state.isFrozen
                else { continue }
                tiles[column] = state.leads ? .filled("LEADER\n\(mark.text)", state.term) : mark
            }
            return tiles
        }
        if let column = step.isAtClient ? 0 : column(of: step.member) { tiles[column] = mark }
        return tiles
    }

    /// Returns the tiles that changed, by column.
    private mutating func updateStates(of affected: [MemberID], to moment: Int64, after step: EpisodeStep? = nil)
        -> [Int: Tile]
    {
        var changed: [Int: Tile] = [:]
        for member in affected {
            guard let column = column(of: member), let old = states[member], old.moment <= moment else { continue }

            // A simulated member can crash and restart in no time, and then no phase has it down.
            var tile = state(of: member, at: moment)
            if step?.change?.kind == .crashed { tile = .fault("down") }
            if tile != old.tile || member == step?.member { changed[column] = tile }
            states[member] = (tile, moment)
        }
        return changed
    }

    private func state(of member: MemberID, at moment: Int64) -> Tile {
        let phase = figure.stepList.phases.phase(at: moment)
        let role = phase.members[member].role
        guard let state = phase.members[member], state.bar != nil, state.presence != .unknown else {
            return .muted(role)
        }
        guard state.isUp, !state.isFrozen else { return .fault(role) }
        let fault = words.names.fault(of: member, in: phase)
        if state.leads { return .filled("\(role)\n\(fault ?? "term \(state.term)")", state.term) }

        // A candidacy is a mark of its own. It ends without a step, and that's not worth a row.
        let isCandidate = state.role == .candidate && moment > figure.stepList.initialMoment
        return fault.map { .fault($0) } ?? .neutral(isCandidate ? "follower" : role)
    }

    private func mark(of step: EpisodeStep) -> Tile? {
        let text = words.caption(of: step).shortLabel
        switch step.kind {
        case .campaign(let term, _): return .outlined("candidate\nterm \(term)", term)
        case .won: return nil
        case .membership(.removal(step.member), _): return nil
        case .append(_, let term), .vote(_, let term): return .outlined(text, term)
        case _ where text.isEmpty: return nil
        case _ where step.textColor == .success:
            return Tile(text: text, style: Palette.currentValue, color: Palette.successText, isBold: true)
        default: return step.textColor == .failure ? .fault(text) : Tile(text: text, style: Palette.action)
        }
    }

    /// Adds the lanes and the partitions as they are now.
    private func styled(_ row: Row) -> Row {
        var row = row
        row.partitionBoundaries = figure.stepList.phases.phase(at: networkMoment).partitionBoundaries(in: members).map {
            $0 + firstColumn
        }

        // Messages that are lost at the same wall would be identical arrows.
        if let messages = row.messages, !messages.isInward {
            var reached: Set<Int> = []
            for (column, fate) in messages.fates.sorted(by: { $0.key < $1.key }) where fate == .lost {
                if let wall = row.partitionBoundary(from: messages.hub, to: column), !reached.insert(wall).inserted {
                    row.messages?.fates[column] = nil
                }
            }
        }
        for (member, shown) in states {
            guard let column = column(of: member),
                let state = figure.stepList.phases.phase(at: shown.moment).members[member]
            else { continue }
            if state.leads { row.lanes[column] = .leader(state.term) }
            if state.isFrozen || [.crashed, .stopped, .silent].contains(state.presence) {
                row.lanes[column] = .inactive
            }
        }
        return row
    }

    // MARK: Arrows

    private func clientArrow(of step: EpisodeStep) -> [Row] {
        guard let client = figure.client, let column = column(of: step.member) else { return [] }
        let short = { CaptionFormatter.truncated(of: $0, limit: Self.labelLimit) }
        switch step.kind {
        case .request:
            // The headline has the whole command, so we can leave out its last words.
            var command = client.command.split(separator: " ")
            while command.count > 1, command.joined(separator: " ").count > Self.labelLimit { command.removeLast() }
            return [
                Row(messages: .init(label: short(command.joined(separator: " ")), hub: 0, fates: [column: .received]))
            ]
        case .reply:
            return [
                Row(
                    messages: .init(
                        label: short(client.result), hub: column, fates: [0: .received], style: Palette.message.reply))
            ]
        default: return []
        }
    }

    /// Messages with the same label share a row.
    private func arrows(_ messages: [StepMessage], of step: EpisodeStep) -> [Row] {
        // To a beginner, an election is about votes. Replicating the new leader's first entry is a story of its own.
        let hidden: [TraceMessageType] =
            words.level == .plain && figure.client == nil && !step.isStepDown ? [.app, .appResp] : []
        var groups: [StepDiagram.MessageGroup] = []
        for message in messages where !hidden.contains(message.content.type) {
            let content = message.content

            // Arrows have no slope here, so a reply that came too late to count would look like the first.
            if message.isLate, message.received != nil, content.isReply { continue }
            let isInward = content.to == step.member
            guard let hub = column(of: step.member), let other = column(of: isInward ? content.from : content.to) else {
                continue
            }

            // They'd also hide that a message arrived many rows further down.
            let delay = message.received.map { $0.moment - message.sent.moment } ?? 0
            let remark = !isInward && delay > Self.longDelay ? words.time(" (took ", delay, ")") : ""
            let label = words.label(of: content, in: step) + remark
            if groups.last?.label != label {
                groups.append(.init(label: label, hub: hub, fates: [:], isInward: isInward, style: content.arrowStyle))
            }
            groups[groups.count - 1].fates[other] = message.fate
        }
        return groups.map { Row(messages: $0) }
    }
}

extension EpisodeStep {
    fileprivate var isMembershipChange: Bool { if case .membership = kind { true } else { false } }
    fileprivate var isStepDown: Bool { if case .stepDown = kind { true } else { false } }
}

extension MemberState? {
    /// A member's role, or what it's doing instead.
    var role: String {
        guard let state = self else { return "not a member" }
        return switch state.presence {
        case .removed: "removed"
        case .notStarted: "not started"
        case .unknown: "unknown"
        case .crashed, .stopped: "down"
        case .silent: "silent"
        case .paused: state.leads ? "paused leader" : "paused"
        case _ where state.isFrozen: state.leads ? "stalled leader" : "stalled"
        case _ where state.leads: "LEADER"
        case _ where state.role == .candidate: "candidate"
        case _ where state.isAwaitingAdd: "not a member"
        case .running: state.isLearner ? "learner" : "follower"
        }
    }
}
