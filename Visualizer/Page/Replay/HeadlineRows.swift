// HeadlineRows.swift: chooses the captions for the animated ring of members.
//
// The ring shows one sentence at a time, such as "n1 becomes leader in term 2", but many events can have the same
// timestamp. For each timestamp we pick the most important event. Ties go to the last one, because a caption stays up
// until the next replaces it and has to remain true: if a member crashes and restarts at once, it's now running.
//
// SHOWN BY   SandboxTests, which check each caption against the state of the members and links
// READ NEXT  StoreRows.swift

import Drawing
import History
import Identifiers
import Trace

struct HeadlineRows: Sendable {
    private struct Headline: Sendable {
        let event: Int
        let time: Int64
        /// An index into `ranking`, so lower is more important.
        let rank: Int
        let text: String
        let grantsVote: Bool
    }

    /// The kinds of event that can get a caption, most important first. Those on the same line rank equally.
    private static let ranking: [[EventMeaning]] = [
        EventMeaning.disturbances,
        [.lostQuorum],
        [.timeout],
        EventMeaning.roles,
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

    var rows: Table {
        var rows = Table()
        for headline in headlines {
            rows.add(
                from: headline.event, until: headline.event + 1,
                ["text": .text(headline.text), "grantsVote": Cell(headline.grantsVote)])
        }
        return rows
    }

    /// Makes `event` the caption for its timestamp, unless it's minor or a more important event already is.
    mutating func add(_ event: ReplayEvent, _ context: ReplayContext) {
        guard event.narration.isMajor, let rank = Self.ranking.firstIndex(where: event.isAny) else { return }
        let time = context.time(of: event.index)

        // The page has its own caption for the cluster starting up, which only a stopped member or a fault overrides.
        if time <= 0, headlines.isEmpty, !event.isAny(of: [.end, .links, .fault]) { return }

        // For a network change, describe the partition as a whole instead of one member's links.
        var text = event.narration.text
        if event.occurrence.meaning == .links {
            guard let change = event.occurrence.linkChange else { return }
            text = context.narrator.sentence(change)
        }

        // Keep only one caption per timestamp.
        if let last = headlines.last, last.time == time {
            guard rank <= last.rank else { return }
            headlines.removeLast()
        }
        headlines.append(
            Headline(event: event.number, time: time, rank: rank, text: text, grantsVote: Self.grantsVote(event)))
    }

    /// Whether the event's member votes for a candidate other than itself.
    private static func grantsVote(_ event: ReplayEvent) -> Bool {
        guard case .voteDecided(let vote) = event.record.event else { return false }
        return vote.granted && vote.candidate != event.record.member
    }
}
