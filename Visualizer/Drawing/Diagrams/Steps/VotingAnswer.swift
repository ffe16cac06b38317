// VotingAnswer.swift: the headline of an election, and the summary below it.
//
// READ NEXT  VotingWords.swift

import Identifiers
import Trace
import TraceModel

extension VotingSteps {
    var answer: String {
        let cause = disturbance.map { $0 + " " } ?? ""
        if let election {
            let winner = history.member(at: election.events[0])
            let name = names[winner]
            if episode.lacksVotes { return cause + "\(name) became leader, but the traces show no majority for it." }
            if cause.isEmpty {
                return voters == [winner]
                    ? "\(name), the only member, elected itself." : "The members elected \(name) as leader."
            }
            let again = winner == episode.oldLeader?.member ? " again" : ""
            if episode.waitsForRepair {
                return cause + "Only after the repair was \(name) elected\(again)."
            }
            let time = words.time(" ", from: episode.culprit?.events[0], to: election.events[0], " later")
            return cause + "\(name) was elected\(again)\(time)."
        }
        let unread = history.mayContinue ? "The traces that were read show no election." : nil
        guard let leader = episode.workingLeader else { return cause + (unread ?? "No leader was elected.") }
        guard leader.member == episode.oldLeader?.member else {
            return cause + "\(names[leader.member]) led in the end."
        }
        let isSound = episode.reachesMajority(
            leader.member, after: episode.steps[episode.steps.count - 1], ignoringDisks: true)
        return cause
            + (isSound
                ? "\(names[leader.member]) stayed leader, without an election."
                : unread ?? "No new leader was elected so far.")
    }

    private var disturbance: String? {
        if let causesOfShortage { return causesOfShortage }
        // A later fault adds nothing to one that has already taken the majority.
        let first = election != nil && episode.waitsForRepair ? episode.shortage?.begin : nil
        guard let culprit = first ?? episode.culprit else { return stepDown }
        if election == nil || culprit.events == episode.isolation?.events,
            culprit.kind == .fault || culprit.kind == .cut
        {
            let faults = culprit.faults.filter { $0.since >= episode.start }
            if let all = Self.headline(words.beginnings(of: faults, leader: episode.oldLeader?.member)) { return all }
        }
        return culprit.kind == .newMembers
            ? PlainWords.sentence(clause(ofChange: culprit)) : sentence(ofDisturbance: culprit)
    }

    /// Nil unless the episode begins with a leader that gives up, because of the faults of an earlier episode.
    private var stepDown: String? {
        let first = episode.steps[0]
        guard first.isStepDown else { return nil }
        let lasting = words.states(of: episode.faults(before: first).filter { voters.contains($0.member) })
        let clause = "the leader \(names[history.member(at: first.events[0])]) stepped down"
        return Self.headline(lasting + [clause]) ?? PlainWords.sentence(clause)
    }

    /// The faults that together left no majority, if there are several.
    private var causesOfShortage: String? {
        guard let shortage = episode.shortage else { return nil }
        let faults = shortage.faults.filter {
            voters.contains($0.member) && (!$0.target.isDisk || $0.target == .hangingDisk)
        }
        // The cluster had survived the faults of earlier episodes, so the headline says only that they last.
        let isNew = { (fault: Fault) in fault.since >= episode.start }
        let hasNewCut = faults.contains { $0.isOfLink && isNew($0) }
        let new = faults.filter { $0.isOfLink ? hasNewCut : isNew($0) }
        var clauses =
            words.states(of: faults.filter { !new.contains($0) })
            + words.beginnings(of: new, leader: episode.oldLeader?.member)
        if let change = [shortage.begin, episode.culprit].compactMap(\.self).first(where: { $0.kind == .newMembers }) {
            clauses.append(clause(ofChange: change))
        }
        return clauses.count > 1 ? Self.headline(clauses) ?? "Several faults together left no majority." : nil
    }

    /// Nil unless there are several clauses, and they fit a line.
    private static func headline(_ clauses: [String]) -> String? {
        let text = clauses.dropLast().joined(separator: ", ") + ", and " + (clauses.last ?? "")
        return clauses.count > 1 && text.count < 80 ? PlainWords.sentence(text) : nil
    }

    var summary: [String] {
        if let warning = words.warning { return [warning] }
        let need = "\(voters.count / 2 + 1) of the \(voters.count) members"
        if let election, let rival = episode.rival {
            let end = episode.endOfRivalry
            let time = words.time(
                end?.isOfRival == true ? "For " : "For at least ", from: election.events[0], to: end?.event)
            let belief = "\(names[rival.member]), the leader of term \(rival.term), still believed that it led,"
            return [
                rival.member == episode.oldLeader?.member
                    ? "\(time.isEmpty ? "Then" : time) there were two leaders," : belief,
                "but \(names[rival.member]) could not commit writes (make them final): that needs \(need).",
            ]
        }
        guard voters.count > 1 else { return [] }
        let hasChanges = episode.lastFault != nil && episode.steps.contains { $0.kind == .newMembers }
        let rule = "An election, and each write, needs a majority: \(need)\(hasChanges ? " of that time" : "")."
        if let shortage = episode.shortage {
            let time = words.time("For ", from: shortage.begin.events[0], to: shortage.end)
            let lack =
                "\(time.isEmpty ? "Then" : time), no \(voters.count / 2 + 1) of them were both working and connected."
            let survives = shortage.end != nil && election == nil && episode.workingLeader != nil
            return [rule, lack]
                + (survives ? ["The leader kept its role, but could commit no new write in that time."] : [])
        }
        guard election == nil, let leader = episode.workingLeader,
            let last = episode.lastFault
        else { return [rule] }
        let working = episode.reach(of: leader.member, last.faults, among: voters)
        if !episode.reachesMajority(leader.member, after: last) {
            let isOver = episode.reachesMajority(leader.member, after: episode.steps[episode.steps.count - 1])
            let end = isOver ? ", but that ended before another member was elected" : ""
            return [rule, "\(names[leader.member]) reached too few of them to commit writes\(end)."]
        }
        return [rule, "\(working) of them could still store the leader's writes."]
    }
}
