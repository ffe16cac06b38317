// HeadlineFacts.swift: the milestones that the sentence of the ring is about.
//
// The ring shows one sentence until the next one replaces it, so it must still be true at the end of its instant. Of
// the most important events of an instant, the last one is therefore chosen: after a crash and a start, the member runs.
//
// SHOWN BY   SandboxTests, which compare each sentence with the members and links
// READ NEXT  StoreFacts.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

struct HeadlineFacts: Sendable {
    private var chosen: [(step: Int, time: Int64, rank: Int, words: String, grantsVote: Bool)] = []

    /// The most important milestones come first.
    private static let ranking: [[Milestone]] = [
        Milestone.disturbances, [.lostQuorum], [.timeout], Milestone.roles, [.truncation], [.rejection], [.members],
        [.commit, .commitKnown], [.request], [.confirmation], [.preVote, .vote], [.ignoredVote], [.snapshot],
        [.leaderKnown], [.append], [.reply, .failedReply],
    ]

    var facts: FactTable {
        var facts = FactTable()
        for headline in chosen {
            facts.add(
                from: headline.step, until: headline.step + 1,
                ["words": .text(headline.words), "grantsVote": FactValue(headline.grantsVote)])
        }
        return facts
    }

    mutating func add(_ step: ReplayStep, _ script: ReplayContext) {
        guard step.narration.isMajor, let rank = Self.ranking.firstIndex(where: step.isAny) else { return }
        let time = script.time(of: step.event)
        // The page has a sentence of its own for the start of all members.
        if time <= 0, chosen.isEmpty, !step.isAny(of: [.end, .links, .fault]) { return }
        var words = step.narration.text
        if step.occurrence.milestone == .links {
            guard let change = step.occurrence.linkChange else { return }
            words = script.narrator.sentence(change)
        }
        if let last = chosen.last, last.time == time {
            guard rank <= last.rank else { return }
            chosen.removeLast()
        }
        let vote = VoteDecided.payload(of: step.record.event)
        let grantsVote = vote?.granted == true && vote?.candidate != step.record.member
        chosen.append((step.number, time, rank, words, grantsVote))
    }
}
