// ElectionFigure.swift: chooses the episodes and steps that an election diagram shows.
//
// An election episode runs from the first sign of trouble, such as a crash, until the next episode begins. It doesn't
// have to produce a new leader. Normally the diagram shows all the steps of one episode. With `--details` it can span
// all the episodes of a run, so we narrow the steps down with the user's filter, pick an episode for the headline,
// and add the vote counts as notes.
//
// READ NEXT  ElectionFormatter.swift

import History
import Identifiers
import Trace

extension EpisodeFigure {
    /// Builds the election figure that the user asked for. Throws if their selection matches nothing.
    static func ofElection(_ request: DiagramRequest) throws(DiagramError) -> EpisodeFigure {
        let history = request.history
        let formatter = ElectionFormatter(request, history.clusterStates(until: history.span.upperBound))
        let episodes = history.elections
        if episodes.isEmpty {
            return EpisodeFigure(
                StepList([], formatter.clusterStates), formatter.captions,
                headline: "The traces show no election and no fault.")
        }
        guard let chosen = request.chosenElection(among: episodes) else {
            throw DiagramError(
                "\(request.names.list(request.subjects)) won no election and had no fault in these traces")
        }
        guard request.level == .details else {
            return EpisodeFigure(chosen, chosen.stepList(formatter.clusterStates, formatter.changes), formatter)
        }

        let wantsOneEpisode = request.episode != nil || !request.subjects.isEmpty || request.isAtPrompt
        return try detailedFigure(of: wantsOneEpisode ? [chosen] : episodes, Excerpt(request), formatter)
    }

    private init(_ episode: ElectionEpisode, _ stepList: StepList, _ formatter: ElectionFormatter) {
        self.init(stepList, formatter.captions, headline: formatter.headline(of: episode))
        summary = formatter.summary(of: episode)
        claims = episode.claims
        broadcaster = episode.winner
    }

    /// Builds the figure for `--details`, from the steps of `episodes` that fall within the excerpt.
    private static func detailedFigure(
        of episodes: [ElectionEpisode], _ excerpt: Excerpt, _ formatter: ElectionFormatter
    )
        throws(DiagramError) -> EpisodeFigure
    {
        try excerpt.requireEntries(for: .election)

        // Merge the episodes' steps in time order and filter them. If too many are left, keep the latest.
        let stepLists = episodes.map { $0.stepList(formatter.clusterStates, formatter.changes) }
        let allSteps = StepList(stepLists.flatMap(\.steps), formatter.clusterStates).steps
        let selectedSteps = selectSteps(from: allSteps, excerpt)
        let shownSteps = Array(selectedSteps.suffix(excerpt.stepLimit))
        let shownEvents = Set(shownSteps.compactMap(\.event))
        let shownEpisodes = episodes.filter { episode in shownSteps.contains { episode.period.contains($0.moment) } }
        guard !shownEpisodes.isEmpty else { throw DiagramError("no election step matches the filter") }

        let headlineIndex = indexOfHeadlineEpisode(in: shownEpisodes, showing: shownEvents, excerpt.filter)
        var figure = EpisodeFigure(
            shownEpisodes[headlineIndex], StepList(shownSteps, stepLists[0].clusterStates), formatter)
        figure.members = figure.members.filter(excerpt.members.contains)
        if headlineIndex < shownEpisodes.count - 1 {
            figure.summary.append("The diagram continues with later episodes.")
        }

        // A single episode that's shown in full keeps its original list, which also records the longest wait.
        if episodes.count == 1, shownSteps.count == stepLists[0].steps.count { figure.stepList = stepLists[0] }

        // The notes list the votes that each candidate counted, and then what the diagram leaves out.
        let tallies = excerpt.history.tallies(of: episodes, where: shownEvents.contains).filter(\.isComplete)
        figure.claims += tallies.flatMap(\.claims)
        figure.notes = formatter.notes(about: tallies)
        let omittedCount = selectedSteps.count - shownSteps.count
        if omittedCount > 0 {
            figure.notes.append("Omitted: \(Typography.pluralized(omittedCount, "earlier step")).")
            figure.hints.append("--all shows the omitted steps.")
        }
        figure.notes.append("Heartbeats and repeated pre-votes aren't drawn.")
        figure.hints.append("`timeline --all` lists every heartbeat and pre-vote.")
        return figure
    }

    /// Picks the latest episode that isn't just the cluster shutting down. If the user asked for certain terms, its
    /// election also has to be among the events shown. Falls back to the first episode.
    private static func indexOfHeadlineEpisode(
        in episodes: [ElectionEpisode], showing events: Set<Int>, _ filter: Filter
    ) -> Int {
        let latest = episodes.lastIndex { episode in
            if filter.terms != nil {
                guard let victory = episode.victory, events.contains(victory) else { return false }
            }
            return !episode.isShutdown
        }
        return latest ?? 0
    }

    /// Returns the consecutive steps that the excerpt covers.
    private static func selectSteps(from steps: [EpisodeStep], _ excerpt: Excerpt) -> [EpisodeStep] {
        // Stop at the first campaign for a later term than the user asked for.
        let lastTerm = excerpt.filter.terms?.upperBound ?? .max
        let stepsUpToLastTerm = steps.prefix { step in
            guard case .campaign(let term, _) = step.kind else { return true }
            return term.rawValue <= lastTerm
        }
        let coversWholeHistory = excerpt.range.count == excerpt.history.count
        if coversWholeHistory { return Array(stepsUpToLastTerm) }

        // An excerpt is a range of events in causal order, but steps are sorted by time, so the matching steps may not
        // be adjacent. To avoid holes, we take everything from the first match to the last.
        let selectedEvents = excerpt.events
        let matches = stepsUpToLastTerm.indices.filter { index in
            guard let event = steps[index].event else { return false }
            return selectedEvents.contains(event)
        }
        guard let first = matches.first, let last = matches.last else { return [] }
        return Array(steps[first...last])
    }
}
