// RunTimeline.swift: builds a timeline from the members' traces.
//
// Any timeline shows the members' roles and faults. Traces record much more than that, and `RunSummary` has already
// analyzed them, so here we add its findings:
//
//     elections and catch-ups               this file
//     restores and lost writes              TimelineClusters.swift
//     client requests and load              TimelineRequests.swift
//     leases, locks, watches and keys       TimelineStore.swift
//
// Elections, catch-ups and notable requests are episodes. Each has a number that the user can pass to `draw` to see it
// in detail. Where possible, we attach that number to the note about the episode's cause, as in "[2] n1 crashes".
//
// READ NEXT  TimelineClusters.swift

import History
import Identifiers
import Trace

extension Timeline {
    /// A note must be closer than this to an episode's cause to count as the same event.
    private static let noteMatchingWindow = 200 * millisecond

    /// `separatesReplacements` keeps a lane for each member ID of a cluster, even if the run has other clusters.
    init(_ request: DiagramRequest, separatesReplacements: Bool = false) throws(DiagramError) {
        let run = WholeRun(request.history, separatesReplacements: separatesReplacements)
        let clusters = run.clusters.map { TimelineCluster($0, of: run, request) }
        if clusters.allSatisfy({ Selection(request.filter, in: $0.history)?.isEmpty == true }) {
            try request.requireKeys()
        }

        let names = clusters.count > 1 ? MemberNames(run) : request.names
        try self.init(
            run.clusterStates, names, request.filter, midnight: nil, hasSymptoms: clusters.allSatisfy(\.hasSymptoms))
        boundary = request.history.boundaries.joined(separator: " ")
        if clusters.count > 1 {
            addClusters(of: run)
            describeClusters(of: run)
        }

        // Each cluster's events go into the same lists of notes, requests and captions.
        for cluster in clusters { addFaultsAndEpisodes(of: cluster) }
        addRequests(of: clusters)
        for cluster in clusters {
            addBackupMarkers(in: cluster)
            addStoreActivity(of: cluster)
        }
        captions.sort { $0.number ?? 0 < $1.number ?? 0 }

        finishHeading(for: request, clusters)
        for cluster in clusters { addFootnotes(about: cluster) }
        addHints(for: request)
    }

    private mutating func addFaultsAndEpisodes(of cluster: TimelineCluster) {
        // These notes come first, so that episodes can attach their numbers to them.
        addStateChangeNotes(from: cluster.clusterStates, names: cluster.names)
        addAlarmNotes(from: cluster.run.clusterStates)
        for event in cluster.run.flaggedEvents { addEventFlag(at: event, in: cluster) }
        for election in cluster.run.elections { addTransfers(of: election, in: cluster) }

        let formatter = ElectionFormatter(cluster.request, cluster.run.clusterStates)
        for episode in cluster.run.episodes {
            if episode.kind == .election { addElection(episode, in: cluster, formatter) }
            if episode.kind == .replication { addCatchUp(episode, in: cluster) }
        }
    }

    /// Applies the user's title, which pushes our headline into the summary. A safety violation overrides that summary.
    private mutating func finishHeading(for request: DiagramRequest, _ clusters: [TimelineCluster]) {
        if let customTitle = request.title {
            summary = title
            title = customTitle
        }
        if let warning = clusters.compactMap({ CaptionFormatter($0.request).violationWarning }).last {
            summary = warning
        }
    }

    /// Says what a cluster's traces can't show.
    private mutating func addFootnotes(about cluster: TimelineCluster) {
        let history = cluster.history
        let formatter = CaptionFormatter(cluster.request)
        let shownNames = members.map { names[$0] }
        let untraced = history.members.filter { history.isInferred($0) && shownNames.contains(cluster.names[$0]) }
        if !untraced.isEmpty {
            let missingTrace =
                hasSeveralClusters
                ? "recorded no trace in cluster \(history.cluster?.number ?? 1)" : history.missingTrace
            footnotes.append(
                "\(formatter.list(untraced)) \(missingTrace): roles are inferred, and requests are missing.")
        }

        let withoutSymptoms = formatter.list(history.membersWithoutSymptoms)
        let warning =
            "\(withoutSymptoms) recorded no symptoms, so outages from stalls, lost messages or slow disks "
            + "may be missing or too short, and a freeze can look like a crash."
        if !withoutSymptoms.isEmpty, !footnotes.contains(warning) { footnotes.append(warning) }
    }

    /// Says how to see more.
    private mutating func addHints(for request: DiagramRequest) {
        if hasSeveralClusters, let number = request.history.cluster?.number {
            hints.append("The episodes are cluster \(number)'s. To see another's, draw it alone with --cluster N.")
        } else if let position = request.history.clusterPosition, let hint = request.history.clusterHint {
            footnotes.insert(position, at: 0)
            hints.append(hint)
        }

        let visibleEpisodes = notes.filter { range.contains($0.time) }.flatMap(\.episodeNumbers)
        guard let latest = visibleEpisodes.max() else { return }
        if request.isAtPrompt {
            hints.append("Open an episode with `draw \(latest)`, or zoom in with `draw FROM-TO` (seconds).")
        } else {
            hints.append("Open an episode with --episode \(latest), or zoom in with --time FROM-TO (seconds).")
        }
    }

    // MARK: - Faults and leadership transfers

    /// Flags a single event, such as the start of packet loss, with its description from the event list.
    private mutating func addEventFlag(at event: Int, in cluster: TimelineCluster) {
        let history = cluster.history
        let member = history.member(at: event)
        let description = EventFormatter(names: cluster.names).sentence(at: event, in: history).text
        let text = Typography.printable("\(cluster.names[member]) \(description)")
        notes.append(Note(time: history.moment(of: event), text: text, rank: .flag, members: [member]))
    }

    /// Flags each leadership transfer, except in a shutdown. Leaders can also start one by themselves, so we say why.
    private mutating func addTransfers(of election: ElectionEpisode, in cluster: TimelineCluster) {
        let history = cluster.history
        for handover in election.handovers {
            let reason =
                switch handover.reason {
                case .clientRequest: " on request"
                case .stopping: " before it stops"
                case .overdueDisk: " because of its disk"
                default: ""
                }
            let event = handover.event
            let leader = history.member(at: event)
            let verb = handover.hasFailed ? "fails to hand" : "hands"
            let text = "\(cluster.names[leader]) \(verb) over to \(cluster.names[handover.target])\(reason)"

            // Inserting at the front keeps the transfer ahead of any effects that have the same timestamp.
            let rank: Note.Rank = election.isShutdown ? .major : .flag
            notes.insert(Note(time: history.moment(of: event), text: text, rank: rank, members: [leader]), at: 0)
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

    private mutating func addElection(_ episode: Episode, in cluster: TimelineCluster, _ formatter: ElectionFormatter) {
        let run = cluster.run
        guard let election = run.elections.matching(episode, in: run.history) else { return }
        if election.isShutdown, !cluster.isNumbered { return }

        // The number goes on the first thing that went wrong, or else on the election itself.
        let cause: EpisodeCause
        if let step = election.firstProblem(formatter.changes) {
            var member = step.change?.members.first ?? step.member
            if case .membership(let change?, _) = step.kind { member = change.member }
            let withoutPeriod = String(formatter.captions.caption(of: step).sentence.dropLast())
            cause = EpisodeCause(member: member, time: step.moment, text: withoutPeriod)
        } else if !cluster.isNumbered {
            // An election without a number or a cause would only repeat what the lanes show.
            return
        } else {
            let event = election.mainEvent
            let member = run.history.member(at: event)
            cause = EpisodeCause(
                member: member, time: run.history.moment(of: event), text: "\(cluster.names[member]) campaigns")
        }

        // In another cluster than the one that we number, a membership change can make do with its flag.
        let isRoutine = election.isShutdown || (!cluster.isNumbered && election.isMembershipChange)
        let caption = isRoutine ? "" : formatter.caption(of: election)
        attach(episode, of: cluster, to: cause, topic: election.topic.rawValue, caption: caption)
    }

    /// Adds an episode in which a member's Raft log had to be brought in line with the leader's.
    private mutating func addCatchUp(_ episode: Episode, in cluster: TimelineCluster) {
        let member = episode.members[0]
        let name = cluster.names[member]
        let discardText = "\(name) discards uncommitted entries"

        if let unavailableSince = episode.unavailableSince {
            let cause = EpisodeCause(member: member, time: episode.start, text: "\(name) can reach a leader again")
            let caption = rejoinCaption(for: episode, absence: episode.start - unavailableSince, in: cluster)
            attach(episode, of: cluster, to: cause, topic: episode.kind.rawValue, caption: caption)
            if episode.hasDiscardedEntries { notes.append(Note(time: episode.end, text: discardText)) }
        } else {
            // The member was never away, but a new leader overwrote some of its entries.
            notes.append(Note(time: episode.start, text: discardText, rank: .flag, members: episode.members))
            let cause = EpisodeCause(member: member, time: episode.start, text: discardText)
            let caption = "\(name) discarded entries that the new leader didn't have."
            attach(episode, of: cluster, to: cause, topic: episode.kind.rawValue, caption: caption)
        }
    }

    private func rejoinCaption(for episode: Episode, absence: Int64, in cluster: TimelineCluster) -> String {
        let member = episode.members[0]
        let name = cluster.names[member]
        let priorState = cluster.clusterStates.last { $0.start < episode.start }?.value.members[member]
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
    private mutating func attach(
        _ episode: Episode, of cluster: TimelineCluster, to cause: EpisodeCause, topic: String, caption: String
    ) {
        // An election can start with any note, such as a leader stepping down. A catch-up starts with a flag, such as
        // a restart.
        let existingIndex = closestNote(to: cause, flagsOnly: episode.kind != .election)
        if existingIndex == nil { notes.append(Note(time: cause.time, text: cause.text)) }
        let index = existingIndex ?? notes.count - 1

        if cluster.isNumbered { notes[index].episodeNumbers.append(episode.number) }
        notes[index].rank = .flag
        guard range.contains(notes[index].time), !caption.isEmpty else { return }

        let isEssential = episode.kind == .election
        if cluster.isNumbered {
            captions.append(Caption(number: episode.number, topic: topic, text: caption, isEssential: isEssential))
        } else if isEssential {
            captions.append(
                Caption(number: nil, topic: topic, text: "From \(timestamp(notes[index].time)): \(caption)"))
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

extension TimelineCluster {
    /// Outages are detected from symptoms that members report, so we may miss some if a leader wasn't traced.
    fileprivate var hasSymptoms: Bool {
        let hasUntracedLeader = run.clusterStates.contains { $0.value.leader.map(history.isInferred) == true }
        return history.membersWithoutSymptoms.isEmpty && !hasUntracedLeader
    }
}
