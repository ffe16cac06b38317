// EpisodeSelection.swift: which episode a diagram shows.
//
// The user picks one by its number on the timeline, or narrows the choice to a member or a key. Otherwise there is one rule: a
// diagram shows the latest episode of its kind. We never rank episodes by how interesting they look, because a guess that is
// usually right is harder to work with than a rule you can predict.
//
// Two things don't count as the latest unless there's nothing else: the final shutdown of the whole cluster, and requests from
// the `load` command.
//
// READ NEXT  EpisodeFigure.swift

import Identifiers
import Trace
package import TraceModel

extension DiagramRequest {
    /// Picks an episode by number, and returns the diagram that shows it. `kind` is the diagram that the user named.
    package mutating func choose(episode number: Int, as kind: DiagramKind) throws(DiagramError) -> DiagramKind {
        let episodes = RunSummary(history).episodes
        guard let found = episodes.first(where: { $0.number == number }),
            let own = DiagramKind(rawValue: found.kind.rawValue)
        else {
            throw DiagramError(
                "there is no episode \(number); this run's timeline has \(Typography.pluralized(episodes.count, "episode"))"
            )
        }
        guard kind == own || kind == .timeline else {
            throw DiagramError(
                "episode \(number) belongs to `\(own.rawValue)`, not `\(kind.rawValue)`; the timeline shows the numbers"
            )
        }
        episode = found
        return own
    }

    /// Narrows the choice to a member or a key prefix. If the word could be either, it's the member.
    package mutating func choose(subject word: String, for kind: DiagramKind) throws(DiagramError) {
        if kind == .election || kind == .replication || kind != .mvcc && !names.members(called: word).isEmpty {
            var named = Filter()
            named.members = [word]
            subjects = try named.chosenMembers(names)
            if kind == .timeline { filter.members = [word] }
        } else {
            filter.keys = [word.hasSuffix("*") ? String(word.dropLast()) : word]
        }
    }

    func isSubject(among members: [MemberID]) -> Bool { subjects.isEmpty || members.contains(where: subjects.contains) }

    func chosen(among elections: [ElectionEpisode]) -> ElectionEpisode? {
        if let episode { return elections.containing(episode, in: history) }
        let own = elections.filter { isSubject(among: $0.episode.members) }
        return own.last { !$0.isShutdown } ?? own.last
    }

    /// Nil if no log differed on the chosen occasion, or without one on any.
    func chosenRepair(in run: RunSummary, _ logs: LogHistory) -> RepairEpisode? {
        var candidates = run.repairs.filter {
            isSubject(among: $0.members) && ($0.isOngoing || history.detailedRange.contains($0.start))
        }
        if let episode {
            // The user may have chosen it in an outline, whose times are slightly different.
            let own = candidates.filter { $0.members == episode.members }
            candidates = [own.min { abs($0.start - episode.start) < abs($1.start - episode.start) } ?? episode]
        }
        for candidate in candidates.reversed() {
            if let repair = RepairEpisode(candidate, logs, run.phases) { return repair }
        }
        return nil
    }

    /// The arrival of the chosen write or read, and the last such request that was typed at a prompt. If there's only the typed
    /// one, no member recorded it.
    func chosenRequest(_ kind: DiagramKind) -> (arrival: Int?, typed: PromptRequest?) {
        if let episode { return (episode.firstEvent(in: history), nil) }
        // Lease renewals share their method with grants, so requests without a key count only if typed, or as a last resort.
        let (main, all): (Set<TraceMethod>, Set<TraceMethod>) =
            kind == .read ? ([.range], [.range]) : ([.put, .deleteRange, .txn], WriteEpisode.methods)
        let latest = { (arrivals: [Int]) in
            arrivals.max { (history.recordedMoment(of: $0), $0) < (history.recordedMoment(of: $1), $1) }
        }
        let typed = history.promptRequests.last { typed in
            all.contains(typed.method)
                && filter.keys.allSatisfy { typed.arguments.dropFirst().first?.hasPrefix($0) == true }
        }
        if let typed, isAtPrompt, subjects.isEmpty {
            let own = history.requests([typed.method]).filter { history.promptRequest(at: $0) == typed }
            let later = newest(main).filter {
                history.time(of: $0)?.wall ?? 0 > typed.time.upperBound && history.promptRequest(at: $0) == nil
            }
            return (latest(own + later), typed)
        }
        var unhidden = self
        unhidden.filter.hiddenKeys = []
        // The newest requests of a running load aren't in every member's trace yet.
        let ofLoad = { unhidden.newest(main).prefix(40).last }
        return (latest(newest(main)) ?? ofLoad() ?? latest(newest(all)), nil)
    }

    /// The part of the run that a diagram needs in full detail, and the episode there.
    package func focus(of kind: DiagramKind) -> (time: ClosedRange<Int64>, episode: Episode?) {
        let run = RunSummary(history)
        var found = episode
        if found == nil, kind == .election { found = chosen(among: run.elections)?.episode }
        if found == nil, kind == .replication {
            found = run.repairs.last { isSubject(among: $0.members) }
        }
        // If no member ever had to catch up, `replication` follows the last write.
        if found == nil, [.replication, .write, .read].contains(kind) {
            let (arrival, typed) = chosenRequest(kind)
            found = run.requests.individual.last { arrival != nil && $0.value.arrival == arrival }?.value.episode
            if found == nil,
                let time = arrival.map(history.moment) ?? typed?.time.lowerBound ?? run.requests.load.last?.start
            {
                return (time...time, nil)
            }
        }
        if let found { return (found.start...max(found.start, found.end), found) }
        let time = min(history.span.upperBound, filter.time.map { history.span.lowerBound + $0.lowerBound } ?? .max)
        return (time...time, nil)
    }
}

extension [ElectionEpisode] {
    func containing(_ episode: Episode, in history: CausalHistory) -> ElectionEpisode? {
        let event = episode.firstEvent(in: history)
        return first { $0.stages[0].events[0] == event }
            ?? self.min { abs($0.start - episode.start) < abs($1.start - episode.start) }
    }
}
