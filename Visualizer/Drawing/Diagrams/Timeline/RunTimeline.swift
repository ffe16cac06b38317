// RunTimeline.swift: builds a timeline from the members' traces.
//
// Any timeline shows the members' roles and faults. Traces record much more than that, and `RunSummary` has already
// analyzed them, so here we add its findings:
//
//     elections and catch-ups               this file
//     client requests and load              TimelineRequests.swift
//     leases, locks, watches and keys       TimelineStore.swift
//
// Elections, catch-ups and notable requests are episodes. Each has a number that the user can pass to `draw` to see it
// in detail. Where possible, we attach that number to the note about the episode's cause, as in "[2] n1 crashes".
//
// READ NEXT  TimelineRequests.swift

import Identifiers
import Trace
import TraceModel

extension Timeline {
    /// A note must be closer than this to an episode's cause to count as the same event.
    private static let noteMatchingWindow = 200 * millisecond

    init(_ request: DiagramRequest) throws(DiagramError) {
        try request.requireKeys()
        let run = RunSummary(request.history)

        // Outages are detected from symptoms that members report, so we may miss some if a leader wasn't traced.
        let hasUntracedLeader = run.phases.contains { $0.value.leader.map(run.history.isInferred) == true }
        let hasSymptoms = run.history.membersWithoutSymptoms.isEmpty && !hasUntracedLeader
        try self.init(run.phases, request.names, request.filter, hasSymptoms: hasSymptoms)

        // These notes come first, so that episodes can attach their numbers to them.
        for event in run.flaggedEvents { addEventFlag(at: event, in: run.history) }
        for election in run.elections { addTransfers(of: election, in: run.history) }

        let formatter = ElectionFormatter(request, run.phases)
        var episodeNumbersByArrival: [Int: Int] = [:]
        for episode in run.episodes {
            switch episode.kind {
            case .election: addElection(episode, in: run, formatter)
            case .replication: addCatchUp(episode, in: run)
            case .write, .read:
                guard let arrival = episode.firstEvent(in: run.history) else { continue }
                episodeNumbersByArrival[arrival] = episode.number
            }
        }

        let shownRequests = visibleRequests(run.requests.individual, request.filter)
        for interval in shownRequests {
            let number = interval.value.arrival.flatMap { episodeNumbersByArrival[$0] }
            addRequest(interval, episodeNumber: number, in: run)
        }
        addLoad(run.requests.load.filter { range.contains($0.start) })
        addStoreActivity(of: run, request.filter)
        reportFailures(shownRequests: shownRequests)
        reportStaleReads(visibleRequests(run.requests.stale, request.filter), shownRequests: shownRequests, in: run)

        captions.sort { $0.number < $1.number }
        finishHeading(for: request)
        addFootnotes(for: request)
    }

    /// Applies the user's title, which pushes our headline into the summary. A safety violation overrides that summary.
    private mutating func finishHeading(for request: DiagramRequest) {
        if let customTitle = request.title {
            summary = title
            title = customTitle
        }
        if let warning = CaptionFormatter(request).violationWarning { summary = warning }
        boundary = request.history.boundaries.joined(separator: " ")
    }

    /// Says what the traces can't show, and how to see more.
    private mutating func addFootnotes(for request: DiagramRequest) {
        if let otherClusters = request.history.otherClusters { footnotes.append(otherClusters) }

        let formatter = CaptionFormatter(request)
        let untraced = formatter.list(members.filter(request.history.isInferred))
        if !untraced.isEmpty {
            footnotes.append(
                "\(untraced) \(request.history.missingTrace): roles are inferred, and requests are missing.")
        }
        let withoutSymptoms = formatter.list(request.history.membersWithoutSymptoms)
        if !withoutSymptoms.isEmpty {
            footnotes.append(
                "\(withoutSymptoms) recorded no symptoms, so outages from stalls, lost messages or slow disks "
                    + "may be missing or too short, and a freeze can look like a crash.")
        }

        let visibleEpisodes = notes.filter { range.contains($0.time) }.flatMap(\.episodeNumbers)
        guard let latest = visibleEpisodes.max() else { return }
        if request.isAtPrompt {
            footnotes.append("Open an episode with `draw \(latest)`, or zoom in with `draw FROM-TO` (seconds).")
        } else {
            footnotes.append("Open an episode with --episode \(latest), or zoom in with --time FROM-TO (seconds).")
        }
    }

    // MARK: - Faults and leadership transfers

    /// Flags a single event, such as the start of packet loss, with its description from the event list.
    private mutating func addEventFlag(at event: Int, in history: CausalHistory) {
        let member = history.member(at: event)
        let description = EventFormatter(names: names).sentence(at: event, in: history).text
        let text = Typography.printable("\(names[member]) \(description)")
        notes.append(Note(time: history.moment(of: event), text: text, rank: .flag, members: [member]))
    }

    /// Flags each leadership transfer. Leaders can also start one by themselves, so we give the reason.
    private mutating func addTransfers(of election: ElectionEpisode, in history: CausalHistory) {
        for stage in election.stages {
            guard let target = election.transferTarget(in: stage) else { continue }
            let reason =
                switch election.stepDownReason(of: stage) {
                case .clientRequest: " on request"
                case .stopping: " before it stops"
                case .overdueDisk: " because of its disk"
                default: ""
                }
            let event = stage.events[0]
            let leader = history.member(at: event)
            let verb = election.isFailedTransfer(stage) ? "fails to hand" : "hands"
            let text = "\(names[leader]) \(verb) over to \(names[target])\(reason)"

            // Inserting at the front keeps the transfer ahead of any effects that have the same timestamp.
            notes.insert(Note(time: history.moment(of: event), text: text, rank: .flag, members: [leader]), at: 0)
        }
    }

    // MARK: - Episodes

    /// The event that an episode's number should go on.
    private struct EpisodeCause {
        let member: MemberID
        let time: Int64
        /// The text for a new note, in case the timeline doesn't have one for this event yet.
        let text: String
    }

    private mutating func addElection(_ episode: Episode, in run: RunSummary, _ formatter: ElectionFormatter) {
        guard let election = run.elections.matching(episode, in: run.history) else { return }

        // The number goes on the first thing that went wrong, or else on the election itself.
        let cause: EpisodeCause
        if let step = election.firstProblem(formatter.changes) {
            var member = step.change?.members.first ?? step.member
            if case .membership(let change?, _) = step.kind { member = change.member }
            let withoutPeriod = String(formatter.captions.caption(of: step).sentence.dropLast())
            cause = EpisodeCause(member: member, time: step.moment, text: withoutPeriod)
        } else {
            let event = election.mainEvent
            let member = run.history.member(at: event)
            cause = EpisodeCause(
                member: member, time: run.history.moment(of: event), text: "\(names[member]) campaigns")
        }

        let caption = election.isShutdown ? "" : formatter.headline(of: election)
        attach(episode, to: cause, topic: election.topic, caption: caption)
    }

    /// Adds an episode in which a member's Raft log had to be brought in line with the leader's.
    private mutating func addCatchUp(_ episode: Episode, in run: RunSummary) {
        let member = episode.members[0]
        let name = names[member]
        let discardText = "\(name) discards uncommitted entries"

        if let unavailableSince = episode.unavailableSince {
            let cause = EpisodeCause(member: member, time: episode.start, text: "\(name) can reach a leader again")
            let caption = rejoinCaption(for: episode, absence: episode.start - unavailableSince, in: run)
            attach(episode, to: cause, topic: episode.kind.rawValue, caption: caption)
            if episode.hasDiscardedEntries { notes.append(Note(time: episode.end, text: discardText)) }
        } else {
            // The member was never away, but a new leader overwrote some of its entries.
            notes.append(Note(time: episode.start, text: discardText, rank: .flag, members: episode.members))
            let cause = EpisodeCause(member: member, time: episode.start, text: discardText)
            let caption = "\(name) discarded entries that the new leader didn't have."
            attach(episode, to: cause, topic: episode.kind.rawValue, caption: caption)
        }
    }

    private func rejoinCaption(for episode: Episode, absence: Int64, in run: RunSummary) -> String {
        let member = episode.members[0]
        let name = names[member]
        let priorState = run.phases.last { $0.start < episode.start }?.value.members[member]
        if priorState?.presence == .notStarted { return "\(name) joined, and needed the whole log." }

        let hadDiskFault = priorState?.disk != nil || priorState?.impairment == .waitingForDisk
        let recovery =
            priorState?.presence == .running && hadDiskFault ? "\(name)'s disk recovered" : "\(name) rejoined"
        let detail =
            episode.hasDiscardedEntries
            ? "It had to discard uncommitted entries." : "Entries were written in that time."
        return "\(recovery) after \(Self.duration(absence)). \(detail)"
    }

    /// Puts an episode's number on the note about its cause and makes that a flag. Adds `caption` unless it's empty.
    private mutating func attach(_ episode: Episode, to cause: EpisodeCause, topic: String, caption: String) {
        // An election can start with any note, such as a leader stepping down. A catch-up starts with a flag, such as
        // a restart.
        let existingIndex = closestNote(to: cause, flagsOnly: episode.kind != .election)
        if existingIndex == nil { notes.append(Note(time: cause.time, text: cause.text)) }
        let index = existingIndex ?? notes.count - 1

        notes[index].episodeNumbers.append(episode.number)
        notes[index].rank = .flag
        if range.contains(notes[index].time), !caption.isEmpty {
            captions.append(NumberedCaption(number: episode.number, topic: topic, text: caption))
        }
    }

    /// Returns the index of the nearest note about the same member, if one is close enough. Flags win ties.
    private func closestNote(to cause: EpisodeCause, flagsOnly: Bool) -> Int? {
        func distance(_ index: Int) -> Int64 { abs(notes[index].time - cause.time) }
        func isFlag(_ index: Int) -> Bool { notes[index].rank == .flag }

        let candidates = notes.indices.filter { index in
            if flagsOnly, !isFlag(index) { return false }
            return distance(index) < Self.noteMatchingWindow && notes[index].members.contains(cause.member)
        }
        return candidates.min { first, second in
            if distance(first) != distance(second) { return distance(first) < distance(second) }
            return isFlag(first) && !isFlag(second)
        }
    }
}

extension ElectionEpisode {
    /// What the caption calls this episode. The type also covers faults and membership changes that led to no election.
    fileprivate var topic: String {
        if stages.contains(where: { $0.isElection || $0.isCampaign }) { return "election" }
        switch stages.first(where: \.isDisturbance)?.kind {
        case .membershipChange: return "membership"
        case .transfer: return "transfer"
        case nil where stages.contains(where: \.isStepDown) || oldLeader == nil: return "no leader"
        default: return "fault"
        }
    }
}
