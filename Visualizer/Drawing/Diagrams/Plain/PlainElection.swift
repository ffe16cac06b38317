// PlainElection.swift: who leads, and how did that come about?
//
// One episode of ElectionTurns.swift is drawn, with a row for each turn. Pre-votes appear only if no election follows.
// If there are too many turns, the least important ones are left out, and counted.
//
// READ NEXT  TurnWords.swift

import Identifiers
import Trace
import TraceModel

struct PlainElection {
    let words: PlainWords
    let episode: [ElectionTurn]
    var history: CausalHistory { words.history }
    var names: MemberNames { words.names }
    var election: ElectionTurn? { episode.last(where: \.isElection) }
    var oldLeader: Replica? { episode[0].before.values.leader }
    var final: [MemberID: Replica] { episode[episode.count - 1].after }

    private static let turnLimit = 6

    static func draw(_ request: PictureRequest) throws(PictureError) -> PlainPicture {
        let words = PlainWords(request)
        let episodes = ElectionTurns(words).episodes.map { PlainElection(words: words, episode: $0) }
        if episodes.isEmpty { throw PictureError("these traces contain no election and no fault") }
        let (chosen, others) = try request.choose(among: episodes) {
            request.prefersLatest ? min($0.weight, 3) : $0.weight
        } title: {
            $0.answer
        }
        let later = episodes.filter { $0.start > chosen.start }
        var picture = chosen.picture(
            with: chosen.writes(request, before: later.first?.start ?? .max),
            sequel: chosen.sequel(in: later.flatMap(\.episode)))
        picture.others = others
        return picture
    }

    var start: Int64 { history.moment(of: episode[0].events[0]) }

    /// The faults that last from earlier episodes.
    private var earlierFaults: [Fault] {
        words.faults(at: episode[0].events[0]).filter { history.moment(of: $0.begin) < start }
    }

    /// How remarkable the episode is. The end of a whole cluster and its first election are the least so.
    private var weight: Int {
        if isShutdown { return -1 }
        guard let election else { return workingLeader == nil || shortage != nil ? 3 : 2 }
        // The first entries of a cluster name its members, and are committed without a leader.
        let isFirst =
            oldLeader == nil
            && election.before.values.allSatisfy { $0.commit.rawValue <= $0.configuration.voters.count }
        if isFirst { return episode.contains { $0.kind == .fault || $0.kind == .cut } ? 1 : 0 }
        return episode[0].kind == .transfer ? 3 : rival == nil ? 4 : 5
    }

    /// Whether its only faults are orderly stops, and no member runs when the traces end.
    private var isShutdown: Bool {
        let faults = episode.filter { $0.kind == .fault || $0.kind == .cut }
        let ended = history.faults.filter { $0.target == .process && $0.end == nil }.map(\.member)
        return !faults.isEmpty && faults.allSatisfy { history.payload(MemberStopped.self, at: $0.lastEvent) != nil }
            && history.lanes.allSatisfy { $0.isInferred || ended.contains($0.member) }
            && (election == nil || episode[0].kind == .transfer)
    }

    /// The leader at the end of the episode, unless it is frozen.
    var workingLeader: Replica? { final.values.leader.flatMap { $0.activity == .running ? $0 : nil } }

    /// An old leader that still believed that it led when the new one was elected.
    var rival: Replica? {
        guard let election, let old = election.before.values.leader, old.member != words.member(at: election.events[0]),
            words.obstacle(
                of: old.member, towards: words.member(at: election.events[0]),
                among: words.faults(at: election.events[0])) != nil,
            old.activity == .paused || history.isRecorded(old.member, at: election.events[0])
        else { return nil }
        return old
    }

    /// The first write that lacked copies, and the first that the last leader committed.
    private func writes(_ request: PictureRequest, before end: Int64) -> [ElectionTurn] {
        var found: [ElectionTurn] = []
        let arrivals = RequestChoice.newest([.put, .deleteRange], request).reversed()
        for arrival in arrivals.filter({ (start..<end).contains(history.moment(of: $0)) }).prefix(20) {
            guard let path = history.writePath(from: arrival), path.index != .zero,
                let state = episode.last(where: {
                    history.moment(of: $0.events[0]) <= history.moment(of: path.proposed ?? arrival)
                })?.after
            else { continue }
            let isCommitted = history.isCommittedByItsLeader(path)
            let copies = path.knownCopies(leader: words.member(at: arrival))
            let isStuck =
                !isCommitted && words.isLongAgo(arrival)
                && 2 * copies.count <= words.voters(of: state[words.member(at: arrival)]).count
            let kind: ElectionTurn.Kind = isStuck ? .stuckWrite : .write
            guard isStuck || isCommitted && path.term == final.values.leader?.term,
                !found.contains(where: { $0.kind == kind })
            else { continue }
            found.append(
                ElectionTurn(kind: kind, events: [arrival, path.proposed ?? arrival], before: state, after: state))
        }
        return found
    }

    /// If another disturbance came before the repair, the later turns up to that repair. Empty if an election came first.
    private func sequel(in later: [ElectionTurn]) -> [ElectionTurn] {
        let open = words.faults(at: episode[episode.count - 1].lastEvent).filter {
            history.moment(of: $0.begin) >= start
        }
        let repair = later.prefix { !$0.isCampaign && !$0.isElection }.firstIndex { turn in
            turn.kind == .repair && open.contains { turn.events.contains($0.end ?? -1) }
        }
        return repair.map { Array(later[...$0]) } ?? []
    }

    // MARK: Steps

    /// Nil if the turn adds nothing to the others.
    private func importance(of turn: ElectionTurn) -> Int? {
        switch turn.kind {
        case .elected: return 9
        case .campaign(let term): return election?.kind == .elected(term) ? 8 : 3
        case .fault, .cut, .transfer, .newMembers: return 7
        case .stuckWrite: return 6
        case .stepDown(let term):
            let isHandedOver =
                episode.contains { $0.kind == .transfer }
                && election.map { $0.before.values.leader?.term != term } == true
            return isHandedOver ? nil : 5
        case .repair: return 4
        case .votes(let term): return election?.kind == .elected(term) ? nil : 2
        case .asking:
            let isFirst = episode.first { $0.kind == .asking }?.events == turn.events
            return isFirst && !episode.contains { $0.isCampaign || $0.isElection } ? 5 : nil
        case .write: return 1
        }
    }

    private func picture(with writes: [ElectionTurn], sequel: [ElectionTurn]) -> PlainPicture {
        var picture = PlainPicture(answer: answer, summary: summary)
        var turns = episode + sequel.suffix(1)
        for write in writes {
            let place = turns.firstIndex { history.moment(of: $0.events[0]) > history.moment(of: write.lastEvent) }
            turns.insert(write, at: place ?? turns.count)
        }
        var ranked = turns.indices.compactMap { place in importance(of: turns[place]).map { ($0, place) } }
        ranked.sort(by: >)
        let omitted = ranked.dropFirst(Self.turnLimit).count { $0.0 > 1 } + sequel.dropLast().count
        if omitted > 0 { picture.notes = ["Left out: \(Lettering.counted(omitted, "smaller step"))."] }
        let members = columns
        picture.heads = members.map { .init(text: names[$0], isBold: true) }
        let earlier = earlierFaults
        var shown = tiles(episode[0].before, members, earlier)
        picture.step(opening(after: earlier), .init(label: "before", tiles: shown, walls: walls(members, earlier)))
        for turn in ranked.prefix(Self.turnLimit).map({ $0.1 }).sorted().map({ turns[$0] }) {
            let faults = words.faults(at: turn.lastEvent)
            var state = tiles(turn.after, members, faults)
            // Which followers receive the request for votes first is chance. They appear with its result.
            for (column, member) in members.enumerated()
            where turn.isCampaign && state[column]?.look == nil && shown[column]?.look == nil {
                if turn.after[member]?.role == .follower { state[column] = shown[column] }
            }
            var row = PlainPicture.Row(
                label: words.time("", from: episode[0].events[0], to: turn.events[0]), walls: walls(members, faults))
            // Leaders and faults stay in sight. A follower appears when it changes.
            row.tiles = state.filter { $0.value != shown[$0.key] || $0.value.look != nil }
            let (sentence, marks) = telling(turn)
            for (member, tile) in marks { if let column = members.firstIndex(of: member) { row.tiles[column] = tile } }
            picture.step(sentence, row)
            picture.claims += claims(of: turn)
            shown = state
        }
        return picture
    }

    private func claims(of turn: ElectionTurn) -> [Claim] {
        if turn.kind == .stuckWrite, let path = history.writePath(from: turn.events[0]),
            let applied = history.appliedTerm(at: path.index), applied != path.term
        {
            return [.overwritten(path.index, path.term)]
        }
        guard case .elected(let term) = turn.kind else { return [] }
        let winner = words.member(at: turn.events[0])
        return [.elected(winner, term, true)]
            + supporters(of: winner, in: term).map { .voted($0, for: winner, term, granted: true) }
            + (rival.map { [.leads($0.member, $0.term, at: turn.events[0])] } ?? [])
    }

    // MARK: Columns

    /// The members of the episode. Those that can reach each other are side by side.
    private var columns: [MemberID] {
        let states = [episode[0].before] + episode.map(\.after)
        let members = names.members.filter { member in
            states.contains { state in
                let known = state.values.leader ?? state.values.max { $0.newestChange < $1.newestChange }
                return (words.voters(of: known) + (known?.configuration.learners ?? [])).contains(member)
                    || state[member].map { $0.role != .follower && $0.activity != .down } == true
            }
        }
        let networks =
            [earlierFaults] + episode.filter { $0.kind == .cut }.prefix(4).map { words.faults(at: $0.lastEvent) }
        let sides = members.indices.map { place in
            networks.map { faults in members.firstIndex { !PlainWords.isCut(members[place], from: $0, by: faults) } ?? 0
            } + [place]
        }
        return members.indices.sorted { sides[$0].lexicographicallyPrecedes(sides[$1]) }.map { members[$0] }
    }

    private func walls(_ members: [MemberID], _ faults: [Fault]) -> [Int] {
        members.indices.dropLast().filter { wall in
            members[...wall].allSatisfy { one in
                members[(wall + 1)...].allSatisfy { PlainWords.isCut(one, from: $0, by: faults) }
            }
        }
    }

    private func tiles(
        _ state: [MemberID: Replica], _ members: [MemberID], _ faults: [Fault]
    ) -> [Int: PlainPicture.Tile] {
        var tiles: [Int: PlainPicture.Tile] = [:]
        for (column, member) in members.enumerated() {
            guard let replica = state[member] else { continue }
            let term = "\nterm \(replica.term)"
            let trouble = words.obstacle(of: member, towards: member, among: faults.filter(\.target.isDisk))?.rawValue
            let configuration = state.values.leader?.configuration ?? TraceConfiguration()
            let isOutside =
                !configuration.voters.isEmpty && !(configuration.voters + configuration.outgoing).contains(member)
            tiles[column] =
                switch (replica.activity, replica.role) {
                case (.down, _): .fault("down")
                case (.paused, _): .fault(replica.role == .leader ? "frozen leader" : "frozen")
                case (_, .leader): .filled("LEADER" + (trouble.map { "\n" + $0 } ?? term), replica.term)
                case (_, .candidate): .outlined("candidate" + term, replica.term)
                case _ where isOutside: .quiet(configuration.learners.contains(member) ? "learner" : "no member")
                case (_, .preCandidate): .quiet("has no leader")
                case (_, .follower):
                    trouble.map { .fault($0) } ?? .quiet("follower" + (replica.term == .zero ? "" : term))
                }
        }
        return tiles
    }
}
