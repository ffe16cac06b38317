// ElectionFigure.swift: the headline of an election, and the choice of steps for `--details`.
//
// The headline has the captions of at most two disturbances, followed by who led in the end. Any other faults are
// visible in the lanes.
//
// READ NEXT  SequenceLayout.swift

import Identifiers
import Trace
import TraceModel

extension EpisodeFigure {
    static func ofElection(_ request: DiagramRequest) throws(DiagramError) -> EpisodeFigure {
        let words = ElectionFormatter(request, request.history.phases(until: request.history.span.upperBound))
        let episodes = request.history.elections
        if episodes.isEmpty {
            return EpisodeFigure(
                StepList([], words.phases), words.plain, answer: "The traces show no election and no fault.")
        }
        guard let chosen = request.chosen(among: episodes) else {
            throw DiagramError(
                "\(request.names.list(request.subjects)) won no election and had no fault in these traces")
        }
        guard request.level == .details else {
            return EpisodeFigure(chosen, chosen.stepList(words.phases, words.changes), words)
        }
        let isOne = request.episode != nil || !request.subjects.isEmpty || request.isAtPrompt
        return try details(of: isOne ? [chosen] : episodes, Excerpt(request), words)
    }

    private init(_ episode: ElectionEpisode, _ list: StepList, _ words: ElectionFormatter) {
        self.init(list, words.plain, answer: words.headline(of: episode))
        summary = words.summary(of: episode)
        claims = episode.claims
        broadcaster = episode.winner
    }

    /// The selected steps of several episodes, and the votes that each candidate counted.
    private static func details(of episodes: [ElectionEpisode], _ excerpt: Excerpt, _ words: ElectionFormatter)
        throws(DiagramError) -> EpisodeFigure
    {
        try excerpt.requireEntries(for: .election)
        let lists = episodes.map { $0.stepList(words.phases, words.changes) }
        let selected = select(from: StepList(lists.flatMap(\.steps), words.phases).steps, excerpt)
        let shown = Array(selected.suffix(excerpt.stepLimit))
        let events = Set(shown.compactMap(\.event))

        // The headline is the latest episode's. With a filter for terms, its election must be among the steps.
        let involved = episodes.indices.filter { index in shown.contains { episodes[index].period.contains($0.moment) }
        }
        let candidates = involved.filter {
            excerpt.filter.terms == nil || events.contains(episodes[$0].election?.events[0] ?? -1)
        }
        guard let main = candidates.last(where: { !episodes[$0].isShutdown }) ?? involved.first else {
            throw DiagramError("no election step matches the filter")
        }
        var figure = EpisodeFigure(episodes[main], StepList(shown, lists[0].phases), words)
        figure.members = figure.members.filter(excerpt.members.contains)
        if episodes.count == 1, shown.count == lists[0].steps.count { figure.stepList = lists[0] }
        if main != involved.last { figure.summary.append("The diagram continues with later episodes.") }

        let stages = episodes.flatMap(\.stages).filter { $0.events.contains(where: events.contains) }
        let tallies = excerpt.history.tallies(in: stages).filter(\.isComplete)
        figure.claims += tallies.flatMap(\.claims)
        figure.notes = words.notes(about: tallies)
        if shown.count < selected.count {
            figure.notes.append(
                "Omitted: \(Typography.pluralized(selected.count - shown.count, "earlier step")); see --all.")
        }
        figure.notes.append("Heartbeats and repeated pre-votes are in the `timeline` diagram, with --all.")
        return figure
    }

    /// A filter uses the causal order, which isn't that of time. So we take everything from its first step to its last.
    private static func select(from steps: [EpisodeStep], _ excerpt: Excerpt) -> [EpisodeStep] {
        let lastTerm = excerpt.filter.terms?.upperBound ?? .max
        let allowed = steps.prefix { step in
            if case .campaign(let term, _) = step.kind { term.rawValue <= lastTerm } else { true }
        }
        if excerpt.range.count == excerpt.history.count { return Array(allowed) }
        let events = excerpt.events
        let matches = allowed.indices.filter { events.contains(steps[$0].event ?? -1) }
        guard let first = matches.first, let last = matches.last else { return [] }
        return Array(steps[first...last])
    }
}

/// The sentences above an election's figure. The timeline uses the same headlines as its captions.
struct ElectionFormatter {
    let plain: CaptionFormatter
    let phases: [Interval<Phase>]
    let changes: [EpisodeStep]
    private var names: MemberNames { plain.names }
    private var history: CausalHistory { plain.history }

    init(_ request: DiagramRequest, _ phases: [Interval<Phase>]) {
        plain = CaptionFormatter(request)
        changes = request.history.changeSteps(in: phases)
        self.phases = phases
    }

    func headline(of episode: ElectionEpisode) -> String {
        let causes = episode.causes(changes)
        let result =
            episode.election.map { outcome(of: episode, wonAt: $0.events[0], after: causes.last) }
            ?? outcome(ofUndecided: episode, after: causes.last)
        return (causes.map { plain.caption(of: $0).sentence } + [result]).joined(separator: " ")
    }

    private func outcome(of episode: ElectionEpisode, wonAt victory: Int, after cause: EpisodeStep?) -> String {
        let winner = history.member(at: victory)
        let name = names[winner]
        if episode.wonWithoutQuorum { return "\(name) became leader, but the traces show no majority for it." }
        guard let cause else {
            if splitVote(in: episode).count > 1 { return "After a split vote, the members elected \(name) as leader." }
            return episode.voters == [winner]
                ? "\(name), the only voter, elected itself." : "The members elected \(name) as leader."
        }
        let again = winner == episode.oldLeader?.member ? " again" : ""
        return
            "\(name) was elected\(again)\(plain.time(cause.change?.isObserved == true ? " about " : " ", history.moment(of: victory) - cause.moment, " later"))."
    }

    private func outcome(ofUndecided episode: ElectionEpisode, after cause: EpisodeStep?) -> String {
        let phase = episode.finalPhase(in: phases)
        guard let leader = phase.leader, !phase.isInMinority(leader), phase.members[leader]?.isFrozen == false else {
            if history.mayContinue { return "The loaded traces show no election." }
            return phase.newestLeader == nil ? "No leader was elected." : "No new leader has been elected yet."
        }
        guard leader == episode.oldLeader?.member else { return "\(names[leader]) ended up as leader." }

        // If the next disturbance came before this one was repaired, the leader may not have lasted.
        guard episode.isInterrupted, let cause else { return "\(names[leader]) stayed leader, without an election." }
        return
            "\(names[leader]) stayed leader\(plain.time(" for the next ", episode.period.upperBound - cause.moment))."
    }

    func summary(of episode: ElectionEpisode) -> [String] {
        if let warning = plain.violationWarning { return [warning] }
        var sentences: [String] = []
        if let voters = episode.voters, voters.count > 1 {
            sentences.append(
                "Elections and writes need a majority: \(voters.count / 2 + 1) of the \(voters.count) voters.")
        }
        if let rival = episode.staleLeader {
            sentences.append("\(names[rival.member]) still thought it was leader, but could not commit new writes.")
        }
        if episode.failedTerms > 1 {
            sentences.append("In \(episode.failedTerms) terms, no candidate got enough votes.")
        }
        if episode.stages.contains(where: episode.isFailedTransfer) { sentences.append("A handover failed.") }
        return sentences + failedTerm(of: episode) + outage(during: episode)
    }

    /// The tallies of the first term, if it's the only one that had no winner.
    private func splitVote(in episode: ElectionEpisode) -> [VoteTally] {
        guard episode.failedTerms == 1, episode.election != nil else { return [] }
        let all = history.tallies(in: episode.stages)
        let first = all.filter { $0.term == all[0].term }
        return first.allSatisfy { $0.isComplete && $0.isWon == false } ? first : []
    }

    private func failedTerm(of episode: ElectionEpisode) -> [String] {
        let first = splitVote(in: episode)
        guard !first.isEmpty else { return [] }
        let counts = first.map { "\(names[$0.candidate]) got \(Typography.pluralized($0.supporters.count, "vote"))" }
        return ["Nobody won term \(first[0].term): \(CaptionFormatter.list(counts))."]
    }

    /// After an election, the step of the first commit says more precisely when writes went on.
    private func outage(during episode: ElectionEpisode) -> [String] {
        let outages = episode.outages(in: phases)
        guard let last = outages.last, history.hasTimes, episode.election == nil else { return [] }
        if last.end == phases.last?.end { return ["Writes are unavailable when the traces end."] }
        let isExact = history.membersWithoutSymptoms.isEmpty && !history.members.contains(where: history.isInferred)
        return [
            "Writes were unavailable for \(isExact ? "about " : "at least ")\(CaptionFormatter.duration(outages.reduce(0) { $0 + $1.length }))."
        ]
    }

    func notes(about tallies: [VoteTally]) -> [String] {
        let lacksReply = tallies.contains { $0.replies.count < $0.voterSets[0].count }
        return tallies.map(sentence) + (lacksReply ? ["–: the candidate counted no reply."] : [])
    }

    private func sentence(about tally: VoteTally) -> String {
        let halves = tally.voterSets.map { half in
            let votes = half.map { "\(names[$0]) \(tally.replies[$0].map { $0 ? "yes" : "no" } ?? "–")" }
            return votes.sorted().joined(separator: ", ")
        }
        return "Votes for \(names[tally.candidate]) in term \(tally.term): "
            + halves.joined(separator: "; in the outgoing configuration ")
            + (tally.isWon.map { $0 ? ": a majority." : ": no majority." } ?? ": no majority yet.")
    }
}
