// TurnWords.swift: the sentences of the plain picture of an election.
//
// The answer tells what happened in which order. A step gives a reason for a campaign, or for a leader that steps down, only
// if Causes.swift knows it.
//
// READ NEXT  LogStates.swift

import Identifiers
import Trace
import TraceModel

extension PlainElection {
    var answer: String {
        let cause = disturbance.map { $0 + " " } ?? ""
        if let election {
            let winner = words.member(at: election.events[0])
            let name = names[winner]
            if cause.isEmpty {
                return voters == [winner]
                    ? "\(name), the only member, elected itself." : "The members elected \(name) as leader."
            }
            let again = winner == oldLeader?.member ? " again" : ""
            if shortage != nil, episode.prefix(while: { !$0.isElection }).contains(where: { $0.kind == .repair }) {
                return cause + "Only after the repair was \(name) elected\(again)."
            }
            let time = words.time(" ", from: culprit?.events[0], to: election.events[0], " later")
            return cause + "\(name) was elected\(again)\(time)."
        }
        guard let leader = workingLeader else { return cause + "No leader was elected." }
        guard leader.member == oldLeader?.member else { return cause + "\(names[leader.member]) led in the end." }
        let faults = words.faults(at: episode[episode.count - 1].lastEvent).filter { !$0.target.isDisk }
        let isSound = 2 * reach(of: leader.member, faults) > voters.count
        return cause
            + (isSound
                ? "\(names[leader.member]) stayed leader, without an election." : "No new leader was elected so far.")
    }

    private var voters: [MemberID] {
        words.voters(of: final.values.leader ?? final.values.max { $0.newestChange < $1.newestChange })
    }

    /// The disturbance that the answer names: the one that caused the election, or else the last.
    private var culprit: ElectionTurn? {
        let turns = episode.prefix { !$0.isElection }.filter {
            [.fault, .cut, .transfer, .newMembers].contains($0.kind)
        }
        let steps = episode.filter { $0.isCampaign || $0.kind == .asking }.flatMap(\.events)
        let causes = election == nil ? [] : steps.compactMap(history.fault(behind:))
        if let cause = turns.first(where: { $0.events.contains(where: causes.contains) }) { return cause }
        guard let election else { return turns.last }
        let winner = words.member(at: election.events[0])
        let transfer = turns.last { history.payload(TransferChanged.self, at: $0.lastEvent)?.target == winner }
        return transfer ?? turns.first { words.member(at: $0.events[0]) == oldLeader?.member } ?? turns.last
    }

    private var disturbance: String? {
        causesOfShortage
            ?? culprit.map { $0.kind == .newMembers ? "The members changed." : sentence(ofDisturbance: $0) }
    }

    /// The faults that together left no majority, if there are several and they fit a title.
    private var causesOfShortage: String? {
        guard let shortage else { return nil }
        let faults = shortage.filter { !$0.target.isDisk || $0.target == .hangingDisk }
        let isNew = { (fault: Fault) in history.moment(of: fault.begin) >= start }
        // One clause names all cut links.
        let isLink = { (fault: Fault) in fault.target != .process && !fault.target.isDisk }
        let hasNewCut = faults.contains { isLink($0) && isNew($0) }
        let isOld = { (fault: Fault) in isLink(fault) ? !hasNewCut : !isNew(fault) }
        let clauses =
            words.beginnings(of: faults.filter(isOld), leader: nil)
            + words.beginnings(of: faults.filter { !isOld($0) }, leader: oldLeader?.member)
        let text = clauses.dropLast().joined(separator: ", ") + ", and " + (clauses.last ?? "")
        return clauses.count > 1 && text.count < 80 ? PlainWords.sentence(text) : nil
    }

    var summary: [String] {
        let need = "\(voters.count / 2 + 1) of the \(voters.count) members"
        if let election, let rival {
            let time = words.time(
                "For ", from: election.events[0], to: episode.first { $0.kind == .stepDown(rival.term) }?.events[0])
            return [
                "\(time.isEmpty ? "Then" : time) there were two leaders,",
                "but \(names[rival.member]) could not commit writes (make them final): that needs \(need).",
            ]
        }
        guard voters.count > 1 else { return [] }
        let rule = "An election, and each write, needs a majority: \(need)."
        if shortage != nil { return [rule, "But no \(voters.count / 2 + 1) of them were both working and connected."] }
        guard election == nil, let leader = workingLeader,
            let last = episode.last(where: { $0.kind == .fault || $0.kind == .cut })
        else { return [rule] }
        let working = reach(of: leader.member, words.faults(at: last.lastEvent))
        return [rule, "\(working) of them could still store the leader's writes."]
    }

    /// The faults at the first moment before the election at which no majority could work together.
    var shortage: [Fault]? {
        episode.prefix { !$0.isElection }.filter { $0.kind == .fault || $0.kind == .cut }
            .map { words.faults(at: $0.lastEvent) }
            .first { faults in voters.allSatisfy { 2 * reach(of: $0, faults) <= voters.count } }
    }

    /// How many voters could store the entries of a member, including itself.
    private func reach(of member: MemberID, _ faults: [Fault]) -> Int {
        if faults.contains(where: { $0.member == member && $0.target == .process }) { return 0 }
        return voters.count { [nil, .slowDisk].contains(words.obstacle(of: $0, towards: member, among: faults)) }
    }

    func opening(after earlier: [Fault]) -> String {
        let giver = words.handover(before: episode[0].events[0]).map(words.member)
        let origin =
            giver.flatMap { $0 == oldLeader?.member ? nil : ", because \(names[$0]) had just handed over" } ?? ""
        let state = oldLeader.map { "\(names[$0.member]) led in term \($0.term)\(origin)." } ?? "There was no leader."
        let clauses = words.beginnings(of: earlier, leader: nil)
        return state + " Each election begins a new term."
            + (clauses.isEmpty ? "" : " Earlier, \(PlainWords.list(clauses)).")
    }

    /// The sentence of a turn, and the tiles that replace the roles of some members.
    func telling(_ turn: ElectionTurn) -> (String, [MemberID: PlainPicture.Tile]) {
        let member = words.member(at: turn.events[0])
        switch turn.kind {
        case .fault, .cut, .transfer, .newMembers: return (sentence(ofDisturbance: turn), [:])
        case .repair: return (sentence(ofRepair: turn), [:])
        case .asking:
            let askers = words.list(episode.filter { $0.kind == .asking }.flatMap(\.events).map(words.member))
            return ("\(askers) heard no leader, and asked for support. No majority agreed, so no new term began.", [:])
        case .campaign(let term):
            let candidates = turn.events.map(words.member)
            let who = candidates.count == 1 ? motive(at: turn.events[0]) : words.list(candidates) + " each"
            return ("\(who) asked for votes, as a candidate for term \(term).", [:])
        case .votes(let term): return telling(votes: turn, term)
        case .elected(let term): return telling(election: turn, term)
        case .stepDown: return (sentence(ofStepDown: turn.events[0]), [member: .neutral("stepped down")])
        case .stuckWrite, .write: return telling(write: turn)
        }
    }

    private func telling(election turn: ElectionTurn, _ term: Term) -> (String, [MemberID: PlainPicture.Tile]) {
        let winner = words.member(at: turn.events[0])
        let (name, others) = (names[winner], supporters(of: winner, in: term).filter { $0 != winner })
        if others.isEmpty { return ("\(name) won, and became the leader of term \(term).", [:]) }
        var marks: [MemberID: PlainPicture.Tile] = [:]
        for voter in others { marks[voter] = .outlined("voted for \(name)", term) }
        let result = "\(name) won with \(others.count + 1) of \(words.voters(of: turn.after[winner]).count) votes"
        if let rival, turn.events == election?.events {
            return ("\(result). \(names[rival.member]) did not know that, and thought that it still led.", marks)
        }
        return ("\(result): its own, and \(others.count == 1 ? "that" : "those") of \(words.list(others)).", marks)
    }

    /// The members whose votes a candidate has counted.
    func supporters(of candidate: MemberID, in term: Term) -> [MemberID] {
        let events = history.lanes.filter { $0.member == candidate }.flatMap(\.events)
        let votes = events.compactMap { history.payload(VoteCounted.self, at: $0) }
        return Set(votes.filter { $0.term == term && $0.granted && !$0.pre }.map(\.peer) + [candidate]).sorted()
    }

    private func sentence(ofDisturbance turn: ElectionTurn) -> String {
        if let transfer = history.payload(TransferChanged.self, at: turn.events[0]) {
            let name = names[words.member(at: turn.events[0])]
            return
                "The leader \(name) began to hand over to \(names[transfer.target])\(reason(ofTransfer: turn.events[0]))."
        }
        if let new = history.payload(ConfigurationChanged.self, at: turn.events[0])?.configuration {
            if !new.outgoing.isEmpty {
                return
                    "Decisions now needed a majority of \(words.list(new.outgoing)), and one of \(words.list(new.voters))."
            }
            let learners =
                new.learners.isEmpty ? "" : " \(words.list(new.learners)) only copied the data, as a learner."
            return "The voting members were now \(words.list(new.voters)).\(learners)"
        }
        let faults = history.faults.filter { turn.events.contains($0.begin) }
        return PlainWords.sentence(
            PlainWords.list(words.beginnings(of: faults, leader: turn.before.values.leader?.member)))
    }

    private func reason(ofTransfer event: Int) -> String {
        let cause = history.cause(of: event)?.event
        if history.payload(DiskOverdue.self, at: cause) != nil { return ", because its disk did not finish a write" }
        let isAsked = words.events(before: event, limit: 50).contains {
            history.payload(RequestReceived.self, at: $0)?.method == .moveLeader
        }
        if isAsked { return ", as a client had asked" }
        return history.faults.contains { words.handover(before: $0.begin) == event } ? ", before it stopped" : ""
    }

    private func sentence(ofRepair turn: ElectionTurn) -> String {
        let ended = history.faults.filter { turn.events.contains($0.end ?? -1) }
        let started = turn.events.filter { history.payload(RaftStarted.self, at: $0) != nil }.map(words.member)
        let (woken, disks) = (ended.filter(words.isPause).map(\.member), ended.filter(\.target.isDisk).map(\.member))
        let isHealed = ended.contains { $0.target != .process && !$0.target.isDisk }
        let clauses: [(Bool, String)] = [
            (isHealed, "the network was repaired"), (!started.isEmpty, "\(words.list(started)) started again"),
            (!woken.isEmpty, "\(words.list(woken)) woke up"),
            (!disks.isEmpty, "the disk of \(words.list(disks)) recovered"),
        ]
        let sentence = PlainWords.sentence(PlainWords.list(clauses.filter { $0.0 }.map { $0.1 }))
        guard let leader = turn.after.values.leader?.member else { return sentence }
        let joined = turn.after.values.filter { $0.leader == leader && $0.member != leader && $0.activity == .running }
            .map(\.member)
            .filter { turn.before[$0]?.leader != leader || started.contains($0) }
        return sentence + (joined.isEmpty ? "" : " \(names[leader]) was now the leader of \(words.list(joined)), too.")
    }

    /// The subject of a sentence about a candidate, with its reason.
    private func motive(at campaign: Int) -> String {
        let name = names[words.member(at: campaign)]
        for cause in sequence(first: history.cause(of: campaign), next: { $0.map { history.cause(of: $0.event) } })
            .prefix(12)
        {
            guard let cause else { break }
            if history.content(cause.event)?.type == .timeoutNow { return "On the leader's request, \(name)" }
            if case .silence(let leader, _) = cause.link {
                // A member forgets its leader when the connection closes, which is what the end of a process causes.
                let known = words.events(before: campaign, limit: 2000).lazy
                    .compactMap { history.payload(LeaderKnown.self, at: $0) }.first
                if known?.leader == MemberID.none,
                    history.faults.contains(where: {
                        $0.begin == cause.event && $0.target == .process && !words.isPause($0)
                    })
                {
                    return "\(name) saw its connection to \(names[leader]) close, so it did not wait long. It"
                }
                return "\(name) no longer heard from \(names[leader]), so it"
            }
        }
        return name
    }

    private func sentence(ofStepDown event: Int) -> String {
        let (name, cause) = (names[words.member(at: event)], history.cause(of: event)?.event)
        if history.payload(QuorumLost.self, at: cause) != nil {
            return "\(name) no longer heard from a majority, so it stepped down."
        }
        if history.payload(DiskOverdue.self, at: cause) != nil {
            return "\(name) stepped down because its disk did not finish a write."
        }
        guard let message = cause.flatMap(history.content) else { return "\(name) stepped down." }
        return "\(name) learned from \(names[message.from]) that term \(message.term) had begun, so it stepped down."
    }

    private func telling(votes turn: ElectionTurn, _ term: Term) -> (String, [MemberID: PlainPicture.Tile]) {
        var (granted, refused): ([MemberID: [MemberID]], [MemberID]) = ([:], [])
        var marks: [MemberID: PlainPicture.Tile] = [:]
        var haveVoted = true
        for event in turn.events {
            guard let vote = history.payload(VoteDecided.self, at: event) else { continue }
            let voter = words.member(at: event)
            if vote.granted {
                granted[vote.candidate, default: []].append(voter)
                marks[voter] = .outlined("voted for \(names[vote.candidate])", term)
            } else {
                refused.append(voter)
                haveVoted = haveVoted && vote.vote != .none
                marks[voter] = marks[voter] ?? .neutral("refused \(names[vote.candidate])")
            }
        }
        var sentences = granted.sorted { $0.key < $1.key }.map { "\(words.list($0.value)) voted for \(names[$0.key])." }
        if !refused.isEmpty {
            sentences.append("\(words.list(refused)) refused\(haveVoted ? ", having voted in this term already" : "").")
        }
        if episode.last(where: { $0.kind == turn.kind })?.events == turn.events {
            sentences.append("No candidate counted a majority.")
        }
        return (sentences.joined(separator: " "), marks)
    }

    private func telling(write turn: ElectionTurn) -> (String, [MemberID: PlainPicture.Tile]) {
        guard let path = history.writePath(from: turn.events[0]) else { return ("", [:]) }
        let leader = words.member(at: path.received)
        let (command, voters) = ("`\(words.command(path))`", words.voters(of: turn.after[leader]))
        let copies = (turn.kind == .write ? path.holders : path.knownCopies(leader: leader)).filter(voters.contains)
        let share = PlainWords.share(copies.count, of: voters.count)
        var marks = Dictionary(
            uniqueKeysWithValues: Set(copies).map { ($0, PlainPicture.Tile.outlined("has a copy", path.term)) })
        if turn.kind == .stuckWrite {
            marks[leader] = .fault("only \(copies.count) of \(voters.count) copies")
            let fate = history.appliedTerm(at: path.index).map {
                $0 == path.term ? " It was committed later." : " The write was discarded later."
            }
            return (
                "\(names[leader]) could not commit \(command): only \(share) reported a copy.\(fate ?? "")", marks
            )
        }
        let faults = words.faults(at: turn.lastEvent)
        let late = path.followers.filter { $0.synced != nil }.map(\.member).filter {
            !copies.contains($0) && words.obstacle(of: $0, towards: leader, among: faults) == nil
        }
        for member in late { marks[member] = .outlined("has a copy", path.term) }
        marks[leader] = .filled("committed", path.term)
        let rest = late.isEmpty ? "" : " \(words.list(late)) got one, too."
        return ("\(command) was committed (final) as soon as \(share) had a copy.\(rest)", marks)
    }
}
