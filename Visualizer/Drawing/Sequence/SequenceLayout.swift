// SequenceLayout.swift: arranges an election, write or read as a sequence diagram.
//
// Each member gets a column (its lane), and time runs downward. A numbered step takes one or more rows: arrows for the
// messages that led to it, a tile (a small labeled box) for what happened, and arrows for the messages it sent.
//
//                  client      n1, leader       n2
//     4  1.9 ms      │             ┃       fsync 1.7 ms
//     5              │             ┃<╌ I have it ╌●          a message that led to step 5
//        2 ms        │         committed          │          the step's time and tile
//
// A member's role and faults appear as a tile when they change, and otherwise as the style of its lane. We look them up
// by time in the run's cluster states instead of deriving them from the steps. So even if a crash was omitted for lack
// of space, an extra row shows the member down before the next step.
//
// The result is a `StepDiagram`, which can be rendered as text, as a slide or as Mermaid source.
//
// READ NEXT  StepDiagram.swift

import History
import Identifiers
import Trace

/// Builds the rows of a sequence diagram from top to bottom.
struct SequenceLayout {
    private typealias Tile = StepDiagram.Tile
    private typealias Row = StepDiagram.Row
    private typealias MessageGroup = StepDiagram.MessageGroup

    /// A member's state as the diagram shows it.
    private struct ShownState {
        let tile: Tile
        /// The time at which the member was in this state, in nanoseconds.
        let moment: Int64
        /// Whether it's shown as a follower without any fault.
        var isHealthyFollower = false
    }

    private(set) var diagram: StepDiagram
    private let figure: EpisodeFigure
    /// The members from left to right.
    private let members: [MemberID]
    private let firstMemberColumn: Int
    /// Each member's state as of the last row added.
    private var shownStates: [MemberID: ShownState] = [:]
    /// New rows show the network partitions as they were at this time.
    private var networkMoment: Int64

    private var formatter: CaptionFormatter { figure.formatter }
    private var stepList: StepList { figure.stepList }

    /// The client, if there is one, is to the left of the members.
    private static let clientColumn = 0
    /// How many characters of a command or value fit on an arrow.
    private static let labelLimit = 20
    /// With more members than this, a terminal is too narrow to say "follower" in the headers.
    private static let maxMembersWithFullHeaders = 6
    /// A message that took longer than this gets its delay added to its label.
    private static let longDelayNanoseconds: Int64 = 500_000_000

    init(_ figure: EpisodeFigure) {
        self.figure = figure
        members = figure.groupedBySide(figure.members)
        firstMemberColumn = figure.client == nil ? 0 : Self.clientColumn + 1
        networkMoment = figure.stepList.initialMoment
        diagram = StepDiagram(
            headline: figure.headline, summary: figure.waitSentence + figure.summary, notes: figure.allNotes,
            hints: figure.hints, waterfall: figure.waterfall, claims: figure.claims)
        diagram.isLong = formatter.level == .details && isElection

        addHeaders()
        for (step, sentence) in zip(stepList.steps, formatter.sentences(of: stepList.steps)) {
            add(step, sentence)
        }
        markLongestWait()
    }

    private var isElection: Bool { figure.client == nil }

    /// Returns nil if the member has no lane.
    private func column(of member: MemberID) -> Int? { members.firstIndex(of: member).map { $0 + firstMemberColumn } }

    /// Heads each column with the member's name and initial state. A long diagram repeats its headers further down,
    /// where those states would be out of date, so it puts them in a row of their own.
    private mutating func addHeaders() {
        if figure.client != nil { diagram.headers = [Tile(text: "client", isBold: true)] }

        let isCrowded = members.count > Self.maxMembersWithFullHeaders
        var initialRow = Row(label: "before")
        for (position, member) in members.enumerated() {
            let state = stateToShow(for: member, at: stepList.initialMoment)
            shownStates[member] = state
            initialRow.tiles[firstMemberColumn + position] = state.tile

            let name = formatter.names[member]
            if diagram.isLong || (isCrowded && state.isHealthyFollower) {
                diagram.headers.append(Tile(text: name, isBold: true))
            } else {
                var header = state.tile
                header.text = "\(name): \(state.tile.text)"
                diagram.headers.append(header)
            }
        }
        if diagram.isLong { diagram.addStep("The members' roles at the start.", [styled(initialRow)]) }
    }

    /// Appends the rows for one step.
    private mutating func add(_ step: EpisodeStep, _ sentence: String) {
        var rows: [Row] = []

        // Catch up to just before this step, since a fault may have begun or ended in one that was omitted.
        let justBefore = step.moment - 1
        networkMoment = max(networkMoment, justBefore)
        let missedChanges = updateStates(of: members, to: justBefore)
        if !missedChanges.isEmpty { rows.append(styled(Row(label: "by now", tiles: missedChanges))) }

        // The incoming messages are drawn against the old states, and the remaining rows against the new ones.
        rows += arrowRows(for: step.incoming, of: step).map(styled)
        let changedTiles = applyStateChanges(of: step)
        let tiles = addingTile(for: step, to: changedTiles)
        var outgoingRows = arrowRows(for: step.outgoing, of: step).map(styled)
        if let arrow = clientArrow(of: step) { outgoingRows.insert(styled(Row(messages: arrow)), at: 0) }

        // The timestamp goes next to the tiles. Failing that, it goes on the first outgoing arrow, the last incoming
        // one, or an empty row.
        let timestamp = formatter.timestamp(step.moment - stepList.origin)
        if !tiles.isEmpty {
            rows.append(styled(Row(label: timestamp, tiles: tiles)))
        } else if !outgoingRows.isEmpty {
            outgoingRows[0].label = timestamp
        } else if !step.incoming.isEmpty, !rows.isEmpty {
            rows[rows.count - 1].label = timestamp
        } else {
            rows.append(styled(Row(label: timestamp)))
        }
        diagram.addStep(sentence, rows + outgoingRows, code: figure.code(of: step))
    }

    /// Adds a band such as "211 ms waiting for n2's disk" for each interval (leg) of the episode's longest wait.
    private mutating func markLongestWait() {
        guard let wait = stepList.longestWait else { return }
        let steps = stepList.steps
        let introductorySteps = diagram.steps.count - steps.count

        for leg in wait.legs {
            // Other steps can happen during a wait. We count those in its first tenth as before it and those in its
            // last tenth as after it, so the band lands where most of the time passed.
            let tolerance = leg.length / 10
            guard let stepAfter = steps.firstIndex(where: { $0.moment >= leg.end - tolerance }) else { continue }
            let stepBefore = steps.lastIndex { $0.moment <= leg.start + tolerance } ?? 0

            var label = formatter.phrase(waiting: leg.length, for: leg.value)
            let spansOtherSteps = stepBefore < stepAfter - 1
            if spansOtherSteps { label += ", since step \(introductorySteps + stepBefore + 1)" }
            diagram.steps[introductorySteps + stepAfter].waits.append(label)
        }
    }

    // MARK: Member states

    /// Advances the states that a step changes, and returns their new tiles by column.
    private mutating func applyStateChanges(of step: EpisodeStep) -> [Int: Tile] {
        guard step.changesState else { return [:] }
        let moment = step.change?.after.start ?? step.moment
        let isNetworkChange = step.member == .none
        if isNetworkChange { networkMoment = moment }
        let affectsEveryone = isNetworkChange || step.isMembershipChange
        return updateStates(of: affectsEveryone ? members : [step.member], to: moment, after: step)
    }

    /// Advances members' states to `moment`, never backward. Returns tiles by column for those that changed, and for
    /// the step's own member even if it didn't.
    private mutating func updateStates(of affected: [MemberID], to moment: Int64, after step: EpisodeStep? = nil)
        -> [Int: Tile]
    {
        var changedTiles: [Int: Tile] = [:]
        for member in affected {
            guard let column = column(of: member), let previous = shownStates[member] else { continue }
            guard previous.moment <= moment else { continue }

            // A simulated member can crash and restart in the same instant, so that no cluster state shows it as down.
            var state = stateToShow(for: member, at: moment)
            if step?.change?.kind == .crashed { state = ShownState(tile: .fault("down"), moment: moment) }

            if state.tile != previous.tile || member == step?.member { changedTiles[column] = state.tile }
            shownStates[member] = state
        }
        return changedTiles
    }

    /// Chooses the tile for a member's role or fault at a given time.
    private func stateToShow(for member: MemberID, at moment: Int64) -> ShownState {
        let clusterState = stepList.clusterStates.clusterState(at: moment)
        let role = clusterState.members[member].role

        // A member that has no bar in the timeline, or that we know nothing about, is grayed out.
        guard let state = clusterState.members[member], state.bar != nil, state.presence != .unknown else {
            return ShownState(tile: .muted(role), moment: moment)
        }
        guard state.isUp, !state.isFrozen else { return ShownState(tile: .fault(role), moment: moment) }

        // A leader shows any fault below its role. For the others, the fault replaces the role.
        let fault = formatter.names.fault(of: member, in: clusterState)
        if state.leads {
            let detail = fault ?? "term \(state.term)"
            return ShownState(tile: .filled("\(role)\n\(detail)", state.term), moment: moment)
        }
        if let fault { return ShownState(tile: .fault(fault), moment: moment) }

        // After the start we treat candidates as followers. The campaign step already has its own tile, and a failed
        // candidacy ends without a step, so tracking it would cost an extra row.
        if state.role == .candidate, moment > stepList.initialMoment {
            return ShownState(tile: .neutral("follower"), moment: moment, isHealthyFollower: true)
        }
        let hasOtherRole = state.role == .candidate || state.isAwaitingAdd || state.isLearner
        return ShownState(tile: .neutral(role), moment: moment, isHealthyFollower: !hasOtherRole)
    }

    // MARK: Step tiles

    /// Adds the step's own tile to those for the states it changed, replacing any in the same column.
    private func addingTile(for step: EpisodeStep, to stateTiles: [Int: Tile]) -> [Int: Tile] {
        guard let stepTile = tile(for: step) else { return stateTiles }
        var tiles = stateTiles

        guard let change = step.change, change.isRecovery else {
            let column = step.isAtClient ? Self.clientColumn : column(of: step.member)
            if let column { tiles[column] = stepTile }
            return tiles
        }

        // A recovery's tile, such as "rejoins", goes to each affected member that's healthy now. One that has another
        // fault keeps showing that instead, and one that still considers itself the leader also shows its role.
        let clusterState = change.after.value
        for member in members where formatter.names.fault(of: member, in: clusterState) == nil {
            guard let column = column(of: member), tiles[column] != nil else { continue }
            guard let state = clusterState.members[member], state.isUp, !state.isFrozen else { continue }
            tiles[column] = state.leads ? .filled("LEADER\n\(stepTile.text)", state.term) : stepTile
        }
        return tiles
    }

    /// The tile that says what happened in a step. Nil if its arrows or the member's new state already show that.
    private func tile(for step: EpisodeStep) -> Tile? {
        let text = formatter.caption(of: step).shortLabel
        switch step.kind {
        case .campaign(let term, _): return .outlined("candidate\nterm \(term)", term)
        case .won, .membership(.removal(step.member), _): return nil
        case .append(_, let term), .vote(_, let term): return .outlined(text, term)
        default: break
        }

        guard !text.isEmpty else { return nil }
        switch step.textColor {
        case .success: return Tile(text: text, style: Palette.succeeded, color: Palette.successText, isBold: true)
        case .failure: return .fault(text)
        default: return Tile(text: text, style: Palette.action)
        }
    }

    // MARK: Lanes and partitions

    /// Returns the row with the partition lines and lane styles that apply at this point in the diagram.
    private func styled(_ row: Row) -> Row {
        var row = row
        let boundaries = stepList.clusterStates.clusterState(at: networkMoment).partitionBoundaries(in: members)
        row.partitionBoundaries = boundaries.map { $0 + firstMemberColumn }
        removeDuplicateLostArrows(from: &row)

        for (member, shownState) in shownStates {
            let clusterState = stepList.clusterStates.clusterState(at: shownState.moment)
            guard let column = column(of: member), let state = clusterState.members[member] else { continue }
            if state.isFrozenOrGone {
                row.lanes[column] = .inactive
            } else if state.leads {
                row.lanes[column] = .leader(state.term)
            }
        }
        return row
    }

    /// Keeps one lost outgoing message per partition line. Their arrows end at the line, so they'd all look the same.
    private func removeDuplicateLostArrows(from row: inout Row) {
        guard let messages = row.messages, !messages.isInward else { return }
        var boundariesWithArrow: Set<Int> = []
        for (column, delivery) in messages.statuses.sorted(by: { $0.key < $1.key }) where delivery == .lost {
            guard let boundary = row.partitionBoundary(from: messages.hub, to: column) else { continue }
            let isFirst = boundariesWithArrow.insert(boundary).inserted
            if !isFirst { row.messages?.statuses[column] = nil }
        }
    }

    // MARK: Arrows

    /// The arrow for the client's request or the reply to it. Nil for other steps.
    private func clientArrow(of step: EpisodeStep) -> MessageGroup? {
        guard let client = figure.client, let column = column(of: step.member) else { return nil }
        switch step.kind {
        case .request:
            // The headline has the whole command, so we can drop its last words to make it fit.
            var words = client.command.split(separator: " ")
            while words.count > 1, words.joined(separator: " ").count > Self.labelLimit { words.removeLast() }
            let label = Typography.truncated(words.joined(separator: " "), limit: Self.labelLimit)
            return MessageGroup(label: label, hub: Self.clientColumn, statuses: [column: .received])
        case .reply(let reply):
            let label = Typography.truncated(reply.isFailure ? "error" : client.result, limit: Self.labelLimit)
            return MessageGroup(
                label: label, hub: column, statuses: [Self.clientColumn: .received], style: Palette.message.reply)
        default: return nil
        }
    }

    /// Draws messages between the step's member and its peers. Consecutive ones with the same label share a row.
    private func arrowRows(for messages: [StepMessage], of step: EpisodeStep) -> [Row] {
        guard let stepColumn = column(of: step.member) else { return [] }
        var groups: [MessageGroup] = []
        for message in messages where shouldDraw(message, in: step) {
            let content = message.content
            let isInward = content.to == step.member
            guard let peerColumn = column(of: isInward ? content.from : content.to) else { continue }

            // Arrows are horizontal, which would hide that a slow message really arrived many rows further down.
            var label = formatter.label(of: content, in: step)
            if !isInward, let received = message.received {
                let delay = received.moment - message.sent.moment
                if delay > Self.longDelayNanoseconds { label += formatter.durationPhrase(" (took ", delay, ")") }
            }

            if groups.last?.label != label {
                groups.append(
                    MessageGroup(
                        label: label, hub: stepColumn, statuses: [:], isInward: isInward, style: content.arrowStyle))
            }
            groups[groups.count - 1].statuses[peerColumn] = message.delivery
        }
        return groups.map { Row(messages: $0) }
    }

    private func shouldDraw(_ message: StepMessage, in step: EpisodeStep) -> Bool {
        // For beginners, an election diagram sticks to the votes and leaves out the replication of the new leader's
        // first entry. It still shows a message that made an old leader step down.
        let hidesReplication = formatter.level == .plain && isElection && !step.isStepDown
        let isReplication = message.content.type == .app || message.content.type == .appResp
        if hidesReplication, isReplication { return false }

        // Drawn as a horizontal arrow, a reply that arrived too late to count would look just like one that counted.
        let isLateReply = message.isLate && message.received != nil && message.content.isReply
        return !isLateReply
    }
}

extension EpisodeStep {
    fileprivate var isMembershipChange: Bool { if case .membership = kind { true } else { false } }
    fileprivate var isStepDown: Bool { if case .stepDown = kind { true } else { false } }
}

extension MemberState {
    /// Whether the member's process is frozen, has exited or has gone silent.
    var isFrozenOrGone: Bool { isFrozen || [.crashed, .stopped, .silent].contains(presence) }

    /// A label for the member's Raft role, or for the condition that keeps it from playing one.
    var roleOrCondition: String {
        switch presence {
        case .removed: return "removed"
        case .notStarted: return "not started"
        case .unknown: return "unknown"
        case .crashed, .stopped: return "down"
        case .silent: return "silent"
        case .paused: return leads ? "paused leader" : "paused"
        case .running:
            if isFrozen { return leads ? "stalled leader" : "stalled" }
            if leads { return "LEADER" }
            if role == .candidate { return "candidate" }
            if isAwaitingAdd { return "not a member" }
            return isLearner ? "learner" : "follower"
        }
    }
}

extension MemberState? {
    /// Like `roleOrCondition`, but also covers a member that's missing from the cluster state.
    var role: String { self?.roleOrCondition ?? "not a member" }
}
