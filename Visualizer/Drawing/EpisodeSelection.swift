// EpisodeSelection.swift: choosing which episode a diagram shows.
//
// A run contains many episodes (elections, log repairs, writes and reads), but most diagrams explain just one. The user
// can pick it by its number on the timeline, or narrow the choice to a member or a key. Otherwise, a diagram shows the
// latest episode of its kind. We never rank episodes by how interesting they look, because a guess that's usually right
// is harder to work with than a rule you can predict.
//
// Two things only count as the latest if there's nothing else: the cluster's final shutdown, and the background
// requests that the `load` command generates. A health check is only drawn if the user names its key.
//
// READ NEXT  EpisodeFigure.swift

package import History
import Identifiers
import Trace

extension DiagramRequest {
    // MARK: - Recording the user's choice

    /// Picks an episode by its number on the timeline, and returns the kind of diagram that shows it. `kind` is the
    /// diagram that the user named, which must either match the episode or be the timeline.
    package mutating func choose(episode number: Int, as kind: DiagramKind) throws(DiagramError) -> DiagramKind {
        let episodes = RunSummary(history).episodes
        guard let match = episodes.first(where: { $0.number == number }),
            let matchingKind = DiagramKind(rawValue: match.kind.rawValue)
        else {
            let available = Typography.pluralized(episodes.count, "episode")
            throw DiagramError("there is no episode \(number); this run's timeline has \(available)")
        }
        guard kind == matchingKind || kind == .timeline else {
            throw DiagramError(
                "episode \(number) belongs to `\(matchingKind.rawValue)`, not `\(kind.rawValue)`; "
                    + "the timeline shows the numbers")
        }
        episode = match
        return matchingKind
    }

    /// Narrows the choice to a member, a key or a prefix. If `subject` could be either, it's taken as a member.
    package mutating func choose(subject: String, for kind: DiagramKind) throws(DiagramError) {
        let isMember =
            switch kind {
            case .election, .replication: true
            case .mvcc: false
            case .write, .read: !names.members(called: subject).isEmpty
            case .timeline: history.wholeRun.contains { !MemberNames($0).members(called: subject).isEmpty }
            }
        if isMember, kind == .timeline {
            filter.members = [subject]
        } else if isMember {
            var memberFilter = Filter()
            memberFilter.members = [subject]
            subjects = try memberFilter.chosenMembers(names)
        } else {
            prefersWholeKey = !subject.hasSuffix("*")
            filter.keys = [prefersWholeKey ? subject : String(subject.dropLast())]
        }
    }

    /// Whether `members` includes one that the user asked about. Always true if the user didn't name a member.
    private func includesSubject(_ members: [MemberID]) -> Bool {
        subjects.isEmpty || members.contains(where: subjects.contains)
    }

    // MARK: - Elections and log repairs

    /// Returns the election to draw, or nil if none matches.
    func chosenElection(among elections: [ElectionEpisode]) -> ElectionEpisode? {
        if let episode { return elections.matching(episode, in: history) }
        let candidates = elections.filter { includesSubject($0.episode.members) }
        return candidates.last { !$0.isShutdown } ?? candidates.last
    }

    /// Returns the log repair to draw: the one the user picked, or else the latest in which a member's log really
    /// differed. Returns nil if there's no difference to show.
    func chosenRepair(in run: RunSummary, _ logs: LogHistory) -> RepairEpisode? {
        var candidates = run.repairs.filter { repair in
            includesSubject(repair.members) && (repair.isOngoing || history.detailedRange.contains(repair.start))
        }
        if let episode {
            // The user may have picked the episode from the outline of a long trace, where times differ slightly from
            // those in this history. So we look for the closest start time rather than an equal one.
            let withSameMembers = candidates.filter { $0.members == episode.members }
            let closest = withSameMembers.min { abs($0.start - episode.start) < abs($1.start - episode.start) }
            candidates = [closest ?? episode]
        }
        for candidate in candidates.reversed() {
            if let repair = RepairEpisode(candidate, logs, run.clusterStates) { return repair }
        }
        return nil
    }

    // MARK: - Writes and reads

    /// How many requests to go back when picking one from a background load. While the load is running, its newest
    /// requests aren't in every member's trace yet, so a slightly older one gives a more complete diagram.
    private static let loadLookback = 40

    /// Finds the read to draw if `kind` is `.read`, and otherwise the write.
    ///
    /// `arrival` is the event in which a member received the request. `typed` is the last matching request that the
    /// user entered at the prompt, if that guided the choice. If only `typed` is set, the request isn't in the traces.
    func chosenRequest(_ kind: DiagramKind) -> (arrival: Int?, typed: PromptRequest?) {
        if let episode { return (episode.firstEvent(in: history), nil) }

        // `read a` means `get a`, even if `get ab` came later.
        if prefersWholeKey {
            var narrowed = self
            narrowed.filter.hasWholeKeys = true
            let match = narrowed.latestRequest(kind)
            if match.arrival != nil || match.typed != nil { return match }
        }
        return latestRequest(kind)
    }

    /// Finds the latest read or write that matches the filter. See `chosenRequest` for the result.
    private func latestRequest(_ kind: DiagramKind) -> (arrival: Int?, typed: PromptRequest?) {
        // We prefer requests that involve a key. Routine lease renewals are traced with the same method as lease
        // grants, so a request without a key only counts if the user entered it, or as a last resort.
        let keyMethods: Set<TraceMethod> = kind == .read ? ReadEpisode.methods : [.put, .deleteRange, .txn]
        let allMethods: Set<TraceMethod> = kind == .read ? ReadEpisode.methods : WriteEpisode.methods

        // At a prompt, show the request that the user just entered, unless another client has sent one since.
        if let entered = lastPromptRequest(allMethods), isAtPrompt, subjects.isEmpty {
            let enteredArrivals = history.requests(allMethods).filter { history.promptRequest(at: $0) == entered }
            let laterArrivals = newestArrivals(keyMethods).filter { arrival in
                let arrivalTime = history.time(of: arrival)?.wall ?? 0
                return arrivalTime > entered.time.upperBound && history.promptRequest(at: arrival) == nil
            }
            return (latestEvent(among: enteredArrivals + laterArrivals), entered)
        }

        if let arrival = latestEvent(among: newestArrivals(keyMethods)) { return (arrival, nil) }
        if let arrival = recentLoadArrival(keyMethods) { return (arrival, nil) }
        return (latestEvent(among: newestArrivals(allMethods)), nil)
    }

    /// Returns the last request entered at a prompt that uses one of `methods` and matches the filter's keys.
    private func lastPromptRequest(_ methods: Set<TraceMethod>) -> PromptRequest? {
        history.promptRequests.last { request in
            guard methods.contains(history.method(of: request)) else { return false }
            guard !filter.keys.isEmpty else { return true }
            return request.arguments.dropFirst().first.map(filter.selects(key:)) == true
        }
    }

    /// Returns a recent request from the background load, whose keys the filter normally hides.
    private func recentLoadArrival(_ methods: Set<TraceMethod>) -> Int? {
        var includingLoad = self
        includingLoad.filter.hiddenKeys = []
        return includingLoad.newestArrivals(methods).prefix(Self.loadLookback).last
    }

    /// Returns the event that was recorded last. Ties go to the higher event index.
    private func latestEvent(among events: [Int]) -> Int? {
        events.max { (history.recordedMoment(of: $0), $0) < (history.recordedMoment(of: $1), $1) }
    }

    // MARK: - The part of the run that a diagram needs

    /// Returns the time range for which a diagram needs every event, and the episode in that range, if there is one.
    /// This matters for long runs, where only part of the trace is kept in full detail.
    package func focus(of kind: DiagramKind) -> (time: ClosedRange<Int64>, episode: Episode?) {
        if let episode { return (episode.period, episode) }
        let run = RunSummary(history)
        var target: Episode?
        if kind == .election { target = chosenElection(among: run.elections)?.episode }
        if kind == .replication { target = run.repairs.last { includesSubject($0.members) } }

        // If no member ever had to catch up, the replication diagram follows the last write instead.
        if target == nil, [.replication, .write, .read].contains(kind) {
            let (arrival, entered) = chosenRequest(kind)
            if let arrival { target = run.requests.episodesByArrival[arrival] }
            if target == nil, let time = requestTime(arrival: arrival, entered: entered, in: run) {
                return (time...time, nil)
            }
        }
        if let target { return (target.period, target) }

        // With no episode to go by, use the start of the filter's time range, or else the end of the run.
        var time = history.span.upperBound
        if let selectedTime = filter.time {
            time = min(time, history.span.lowerBound + selectedTime.lowerBound)
        }
        return (time...time, nil)
    }

    /// Returns the best available time for a request that has no episode of its own.
    private func requestTime(arrival: Int?, entered: PromptRequest?, in run: RunSummary) -> Int64? {
        if let arrival { return history.moment(of: arrival) }
        if let entered { return entered.time.lowerBound }
        return run.requests.load.last?.start
    }
}

extension [ElectionEpisode] {
    /// Returns the election that starts with the same event as `episode`, or failing that, at the closest time.
    func matching(_ episode: Episode, in history: CausalHistory) -> ElectionEpisode? {
        let firstEvent = episode.firstEvent(in: history)
        if let exactMatch = first(where: { $0.firstEvent == firstEvent }) { return exactMatch }
        return self.min { abs($0.start - episode.start) < abs($1.start - episode.start) }
    }
}
