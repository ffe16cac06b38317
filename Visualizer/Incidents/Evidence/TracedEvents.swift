// TracedEvents.swift: converts our server's trace events into the ones that a log would have.
//
// A trace is a structured record of a member's events. It has more detail than a log, such as every fsync's duration
// and every change to a key. Converting it to `LoggedEvent`s lets the same diagnostic checks run on both. There are two
// passes:
//
//     addTrace      converts the events in one file. Each result cites its sequence number (`seq` in the file).
//     addTimeline   reads all traces together, which reveals each process's cluster, the run's outages, and the
//                   crashes and silent members of the cluster that's in use.
//
// The second pass uses the same clusters and intervals that the visualizer's timeline draws, so the two can't disagree.
//
// READ NEXT  LiveCluster.swift

import Bytes
import Disk
import GoText
import History
import Identifiers
import KnownMessages
import Trace

/// Identifies a process across its trace files. A new cluster can repeat both the member's ID and its epoch.
struct TracedProcess: Hashable {
    let origin: TraceOrigin
    let startTime: Int64?

    init(_ boot: Boot, in history: CausalHistory) {
        origin = TraceOrigin(member: boot.member, epoch: boot.epoch)
        startTime = boot.events.first.flatMap { history.record(at: $0).time?.wall }
    }

    /// Reading several files together can renumber the epochs (BootNumbering.swift), so we prefer the start time.
    func isSame(as other: TracedProcess) -> Bool {
        guard let startTime else { return self == other }
        return origin.member == other.origin.member && startTime == other.startTime
    }
}

extension Evidence {
    /// etcd logs a warning for an fsync slower than a second, so we use the same threshold.
    private static let slowFsyncNanoseconds = 1_000_000_000

    /// Adds the events from one trace file.
    mutating func addTrace(_ history: CausalHistory, file: String) {
        // A boot holds the events of one process, even across files. We skip inferred boots,
        // which are only known from other members' traces.
        for boot in history.boots where !boot.isInferred {
            let traced = TracedProcess(boot, in: history)
            let process = tracedProcesses[traced] ?? LoggedProcess()
            let isNew = tracedProcesses.updateValue(process, forKey: traced) == nil
            if isNew { processes.append(process) }
            process.id = "\(boot.member)"
            process.member = process.id

            // Every file repeats event 1, `member-started`. Only count it once, or it would look like a restart.
            for event in boot.events where isNew || history.sequences[event] > 1 {
                let record = history.record(at: event)
                if let time = record.time { process.end = Double(time.wall) / Timestamp.nanosecondsPerSecond }

                let location = "\(file), event \(record.sequence.rawValue)"
                Self.translate(record.event.payload) { kind, text, fields in
                    let logged = LoggedEvent(kind, text, fields, file: location, time: process.end)
                    logged.injection = record.event.payload as? FaultInjected
                    process.events.append(logged)
                    if logged.kind == .noSpace {
                        process.warnings.append(logged.classified(as: KnownMessages["space-exceeded"]))
                    }
                }
            }
        }
    }

    /// Labels the traced processes with their clusters, and adds an event for each write outage and each member fault.
    /// Call this once all trace files have been found.
    mutating func addTimeline(on disk: some Disk) throws(DiskError) {
        if traceFiles.isEmpty { return }
        var reader = try RunReader.outlining(traceFiles, on: disk)
        func load(_ cluster: ClusterChoice) throws(DiskError) -> CausalHistory {
            reader?.cluster = cluster
            if let reader { return try reader.overview() }
            return try HistoryLoader.fullHistory(of: cluster, in: traceFiles, on: disk)
        }

        let history = try load(.latest)
        labelTracedProcesses(from: history.clusters.count > 1 ? try load(.all) : history)
        addIntervals(of: history)
    }

    /// `history` must have the boots of all clusters.
    private func labelTracedProcesses(from history: CausalHistory) {
        for boot in history.boots {
            let traced = TracedProcess(boot, in: history)
            let cluster = history.clusters.first { $0.boots.contains(traced.origin) }
            for (other, process) in tracedProcesses where other.isSame(as: traced) { process.tracedCluster = cluster }
        }
    }

    private mutating func addIntervals(of latest: CausalHistory) {
        guard latest.hasTimes else { return }

        let wholeRun = WholeRun(latest, separatesReplacements: false)
        let hasGaps = wholeRun.clusterStates.contains(where: \.value.hasUnknownMember)
        areTracesComplete =
            !hasGaps
            && latest.wholeRun.allSatisfy { history in
                history.membersWithoutSymptoms.isEmpty && !history.members.contains(where: history.isInferred)
            }

        for outage in wholeRun.clusterStates.outages {
            let isOngoing = outage.end == wholeRun.clusterStates.last?.end
            externalEvents.append(
                LoggedEvent(
                    .outage, "writes were unavailable", during: outage, isOngoing: isOngoing, of: .none, in: latest))
        }

        let inUse = wholeRun.clusters.first { $0.number == latest.clusters.lineage.first?.number }
        if let inUse { addFaults(in: inUse.summary.clusterStates, of: inUse.history) }
    }

    private mutating func addFaults(in clusterStates: [Interval<ClusterState>], of history: CausalHistory) {
        // Consecutive cluster states in which a member has the same fault become a single event.
        for (member, name) in history.names.sorted(by: { $0.key < $1.key }) {
            let faults = clusterStates.joined(by: { $0.members[member].flatMap(TracedFault.init) })
            for interval in faults {
                let isOngoing = interval.end == history.span.upperBound
                let event = LoggedEvent(
                    interval.value.kind, interval.value.text, during: interval, isOngoing: isOngoing, of: member,
                    in: history)
                event.member = name
                externalEvents.append(event)
            }
        }
    }

    /// Calls `add` with the kind, text and fields of each logged event that a trace event implies. Most imply none.
    private static func translate(
        _ payload: Any, add: (LoggedEvent.Kind, String, KeyValuePairs<String, String>) -> Void
    ) {
        func addLeader(_ leader: MemberID, term: Term) {
            add(.leaderSeen, "leader \(leader) at term \(term)", ["peer": "\(leader)", "term": "\(term)"])
        }

        switch payload {
        // Startup, shutdown and membership.
        case let event as MemberStarted:
            let text = event.start == .unknown ? "started" : "started (\(event.start))"
            add(.launched, text, ["name": event.name, "cluster-id": "\(event.cluster)", "start": "\(event.start)"])
            add(.ready, "started", [:])
        case let event as StoreRestored:
            add(.storeOpened, "the database is at revision \(event.revision)", ["current-rev": "\(event.revision)"])
        case is MemberStopped: add(.stopping, "stopped", [:])
        case let event as MemberNamed:
            add(.memberAdded, "knows \(event.name)", ["peer": "\(event.peer)", "name": event.name])

        // Elections.
        case let event as RoleChanged where event.role == .candidate || event.role == .preCandidate:
            let isPreVote = event.role == .preCandidate
            let text = "became \(isPreVote ? "pre-" : "")candidate at term \(event.term)"
            add(.campaign, text, ["is-pre-vote": "\(isPreVote)"])
        case let event as RoleChanged where event.leader != .none:
            addLeader(event.leader, term: event.term)
        case let event as LeaderKnown where event.leader != .none:
            addLeader(event.leader, term: event.term)
        case is QuorumLost: add(.steppedDown, "stepped down after losing quorum", [:])
        case let event as TransferChanged where event.target != .none:
            add(.transfer, "is transferring leadership", ["target": "\(event.target)", "term": "\(event.term)"])

        // Alarms. One that was raised before the trace began only shows up as a symptom.
        case let event as AlarmChanged where event.active:
            add(event.alarm == .nospace ? .noSpace : .hashMismatch, "raised the \(event.alarm) alarm", [:])
        case let event as SymptomObserved where event.symptom == .nospaceAlarm && event.active:
            add(.noSpace, "the NOSPACE alarm is active", [:])
        case let event as SymptomObserved where event.symptom == .corruptAlarm && event.active:
            add(.hashMismatch, "the CORRUPT alarm is active", [:])

        // Storage and fault injection.
        case let event as LogSynced where event.nanoseconds >= slowFsyncNanoseconds:
            let took = GoText.duration(Int64(clamping: event.nanoseconds))
            add(.slowFsync, "a WAL fsync took \(took)", ["took": took])
        case let event as FaultInjected where event.fault.endsFault:
            add(.injectionEnded, "an injected fault has ended: \(event.fault)", [:])
        case let event as FaultInjected: add(.injected, "injected fault: \(event.fault)", [:])
        case let event as RevisionWritten:
            let key = event.key.slice.lossyText
            add(.keyChanged, "\(event.change) at revision \(event.main)", ["key": key, "revision": "\(event.main)"])
        default: break
        }
    }
}

/// What the traces show to be wrong with a member, as the kind and text of the event that reports it.
private struct TracedFault: Equatable {
    let kind: LoggedEvent.Kind
    let text: String
}

extension TracedFault {
    /// Returns nil if the state shows no fault.
    init?(_ state: MemberState) {
        switch (state.presence, state.impairment) {
        case (.crashed, _): self.init(kind: .crashed, text: "was down after a crash")
        case (.silent, _),
            (_, .silent) where state.isInferred:
            self.init(kind: .vanished, text: "was silent and recorded nothing")
        case (_, .stalled): self.init(kind: .stalled, text: "didn't run")
        case (_, .waitingForDisk): self.init(kind: .diskWait, text: "waited for WAL fsyncs")
        case (_, .notApplying): self.init(kind: .applyWait, text: "applied none of its committed entries")
        case (_, .silent), (_, .unanswered): self.init(kind: .silent, text: "was running, but out of contact")
        case (_, nil): return nil
        }
    }
}

extension LoggedEvent {
    /// Creates an event for a timeline interval. Like any event with a duration, its time is when it ended.
    fileprivate convenience init<Value>(
        _ kind: Kind, _ text: String, during interval: Interval<Value>, isOngoing: Bool, of member: MemberID,
        in history: CausalHistory
    ) {
        // The timeline corrects for clock skew. Undo that, so this event lines up with the member's other events.
        let endNanoseconds = interval.end &- history.clockOffset(of: member, at: interval.end)
        let end = Double(endNanoseconds) / Timestamp.nanosecondsPerSecond
        let duration = Double(interval.length) / Timestamp.nanosecondsPerSecond

        // The "is-open" field marks a problem that was still going on when the traces ended.
        let fields: KeyValuePairs<String, String> = isOngoing ? ["is-open": ""] : [:]
        let startText = Timestamp(seconds: end - duration).timeOfDay
        let endText = isOngoing ? "the end of the traces" : Timestamp(seconds: end).timeOfDay
        self.init(kind, "\(text) from \(startText) until \(endText)", fields, file: "timeline", time: end)
        seconds = duration
    }
}
