// Headlines.swift: the events that the sentence of the ring is about.
//
// The ring shows one sentence until the next one replaces it, so it must still be true at the end of its instant. Of
// the most important events of an instant, the last one is therefore chosen: after a crash and a start, the member runs.
//
// SHOWN BY   SandboxTests, which compare each sentence with the members and links
// READ NEXT  StoreFacts.swift

import Diagrams
import Trace
import TraceModel

struct Headlines: Sendable {
    private var chosen: [(step: Int, time: Int64, rank: Int, words: String)] = []

    /// The most important events come first.
    private static let ranking = [
        EventKinds(FaultInjected.kind, MemberStopped.kind, MemberStarted.kind), EventKinds(QuorumLost.kind),
        EventKinds(TimeoutFired.kind), EventKinds(RoleChanged.kind), EventKinds(EntriesTruncated.kind),
        EventKinds(RequestRejected.kind), EventKinds(ConfigurationChanged.kind), EventKinds(CommitAdvanced.kind),
        EventKinds(RequestReceived.kind), EventKinds(ReadRoundConfirmed.kind), EventKinds(VoteDecided.kind),
        EventKinds(VoteIgnored.kind), EventKinds(SnapshotRestored.kind), EventKinds(LeaderKnown.kind),
        EventKinds(EntriesAppended.kind), EventKinds(RequestCompleted.kind),
    ]
    private static let faults = EventKinds(FaultInjected.kind, MemberStopped.kind)

    var facts: Facts {
        var facts = Facts()
        for (step, _, _, words) in chosen { facts.add(from: step, until: step + 1, ["words": .text(words)]) }
        return facts
    }

    /// `before` and `links` are the cut links before and after the step.
    mutating func add(_ step: Step, from before: CutLinks, to links: CutLinks, _ script: Script) {
        guard step.narration.isMajor,
            let rank = Self.ranking.firstIndex(where: { script.history.isAny(of: $0, step.event) })
        else { return }
        let time = script.time(of: step.event)
        // The page has a sentence of its own for the start of all members.
        if time <= 0, chosen.isEmpty, !script.history.isAny(of: Self.faults, step.event) { return }
        var words = step.narration.words
        if case .faultInjected(let report) = step.record.event, report.isAboutLinks {
            guard let change = script.narrator.change(from: before, to: links, reportedBy: step.record.member)
            else { return }
            words = change
        }
        if let last = chosen.last, last.time == time {
            guard rank <= last.rank else { return }
            chosen.removeLast()
        }
        chosen.append((step.number, time, rank, words))
    }
}
