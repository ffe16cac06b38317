// HeadlineFacts.swift: chooses the captions for the animated ring of members.
//
// The ring shows one sentence at a time, such as "n1 becomes leader in term 2", but many events can have the same
// timestamp. For each timestamp we pick the most important event. Ties go to the last one, because a caption stays up
// until the next replaces it and has to remain true: if a member crashes and restarts at once, it's now running.
//
// SHOWN BY   SandboxTests, which check each caption against the state of the members and links
// READ NEXT  StoreFacts.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

struct HeadlineFacts: Sendable {
    private struct Headline: Sendable {
        let step: Int
        let time: Int64
        /// An index into `ranking`, so lower is more important.
        let rank: Int
        let text: String
        let grantsVote: Bool
    }

    /// The kinds of event that can get a caption, most important first. Those on the same line rank equally.
    private static let ranking: [[Milestone]] = [
        Milestone.disturbances,
        [.lostQuorum],
        [.timeout],
        Milestone.roles,
        [.truncation],
        [.rejection],
        [.membershipChange],
        [.commit, .commitKnown],
        [.request],
        [.confirmation],
        [.preVote, .vote],
        [.ignoredVote],
        [.snapshot],
        [.leaderKnown],
        [.append],
        [.reply, .failedReply],
    ]

    private var headlines: [Headline] = []

    var facts: FactTable {
        var facts = FactTable()
        for headline in headlines {
            facts.add(
                from: headline.step, until: headline.step + 1,
                ["text": .text(headline.text), "grantsVote": FactValue(headline.grantsVote)])
        }
        return facts
    }

    /// Makes `step` the caption for its timestamp, unless it's minor or a more important event already is.
    mutating func add(_ step: ReplayStep, _ context: ReplayContext) {
        guard step.narration.isMajor, let rank = Self.ranking.firstIndex(where: step.isAny) else { return }
        let time = context.time(of: step.event)

        // The page has its own caption for the cluster starting up, which only a stopped member or a fault overrides.
        if time <= 0, headlines.isEmpty, !step.isAny(of: [.end, .links, .fault]) { return }

        // For a network change, describe the partition as a whole instead of one member's links.
        var text = step.narration.text
        if step.occurrence.milestone == .links {
            guard let change = step.occurrence.linkChange else { return }
            text = context.narrator.sentence(change)
        }

        // Keep only one caption per timestamp.
        if let last = headlines.last, last.time == time {
            guard rank <= last.rank else { return }
            headlines.removeLast()
        }
        headlines.append(
            Headline(step: step.number, time: time, rank: rank, text: text, grantsVote: Self.grantsVote(step)))
    }

    /// Whether the step's member votes for a candidate other than itself.
    private static func grantsVote(_ step: ReplayStep) -> Bool {
        guard case .voteDecided(let vote) = step.record.event else { return false }
        return vote.granted && vote.candidate != step.record.member
    }
}
