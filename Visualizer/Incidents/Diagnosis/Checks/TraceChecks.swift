// TraceChecks.swift: reporting the faults and outages that this project's server records in its traces.
//
// With only server logs, we have to guess from indirect signs whether a member was paused, partitioned or waiting for
// its disk. Traces record the difference (Impairments.swift), and the evidence has an event for each interval in which
// a member was impaired. These checks just report those intervals. They run before the guesses, which then have nothing
// left to explain.
//
// READ NEXT  InjectedFaultCheck.swift

import Drawing
import Evidence

extension Diagnosis {
    // MARK: - Faults

    /// Reports each kind of fault that the traces show for each member.
    func findTracedFaults() {
        let kinds: [LoggedEvent.Kind] = [.crashed, .vanished, .stalled, .diskWait, .silent]
        let groups = kinds.flatMap { kind in evidence[kind].grouped { $0.member } }

        // The first finding becomes the headline. A busy machine stalls briefly now and then, so sort by duration.
        for (member, intervals) in groups.sorted(by: { $0.events.totalSeconds > $1.events.totalSeconds }) {
            let first = intervals[0]
            let last = intervals[intervals.count - 1]
            let election = replacementElection(of: member, during: [first], since: first.start)
            let electionNote = election.map { " The members elected \($0.newLeader) at \($0.event.timeOfDay)." } ?? ""

            switch first.kind {
            case .crashed:
                let hasKnownCause = !evidence[.injected].of(member).isEmpty || !fatalErrors.of(member).isEmpty
                if hasKnownCause { continue }
                reportKill(
                    of: member, lastDeath: last.start, citations: [intervals, citation(election?.event)],
                    electionNote: electionNote)
            case .vanished where last.isOngoing: reportUnreachable(member, citing: [last])
            case .stalled: reportStall(of: member, during: intervals, electionNote: electionNote)
            case .diskWait: reportDiskWait(of: member, during: intervals)
            case .silent: reportPartition(of: member, during: intervals, electionNote: electionNote)
            default: break
            }
        }
    }

    private func reportStall(of member: String, during intervals: [LoggedEvent], electionNote: String) {
        report(
            Finding(
                "The process on \(member) was paused or stalled",
                about: [member],
                explanation: "\(member) didn't run \(intervals.durationPhrase). A signal, a paused VM or container, "
                    + "swapping and a lack of CPU all look like this.\(electionNote)",
                citations: [intervals],
                basis: .stated("The member measured the gap itself."),
                steps: pauseAdvice(at: intervals[0].start),
                fault: .tracedStall,
                endTime: intervals.endTime))
    }

    private func reportDiskWait(of member: String, during intervals: [LoggedEvent]) {
        report(
            Finding(
                "The disk on \(member) is slow",
                about: [member],
                explanation:
                    "\(member) kept running, but waited for write-ahead log (WAL) fsyncs \(intervals.durationPhrase).",
                citations: [intervals],
                basis: .stated("The member times every fsync."),
                steps: Self.diskAdvice,
                fault: .slowDisk,
                endTime: intervals.endTime))
    }

    private func reportPartition(of member: String, during intervals: [LoggedEvent], electionNote: String) {
        report(
            Finding(
                "\(member) was partitioned from other members",
                about: [member],
                explanation: "\(member) kept running, but messages to or from it didn't arrive "
                    + "\(intervals.durationPhrase).\(electionNote)",
                citations: [intervals],
                basis: .inferred("The traces show the silence, but not which end or device caused it."),
                steps: networkAdvice(for: member),
                fault: .tracedPartition,
                endTime: intervals.endTime))
    }

    // MARK: - Outages

    /// Reports outages if nothing else was found. A cluster that had one isn't healthy, even if we can't say why.
    func findUnexplainedOutages() {
        // A planned restart or leadership transfer interrupts writes too, but not for long.
        let outages = evidence[.outage].filter { !isPlanned($0.start) || $0.seconds >= Self.electionTimeout }
        guard findings.isEmpty, !outages.isEmpty else { return }

        let shutdowns = outages.flatMap { evidence[.stopping].between($0.start - Self.electionTimeout, $0.time) }
        let context =
            shutdowns.isEmpty
            ? "but no fault that explains it"
            : "around the time \(shutdowns.members.asEnglishList) shut down"
        report(
            Finding(
                "Writes were unavailable",
                explanation: "The traces show an outage, \(context).",
                citations: [outages, shutdowns, evidence[.applyWait]],
                basis: .symptom("An outage is a symptom."),
                steps: [.text("See what the members were doing:"), .command(timelineCommand)]))
    }

    /// A paragraph on how long writes were unavailable and whether they recovered. Nil if the traces show no outage.
    var outageSummary: String? {
        let outages = evidence[.outage]
        guard let last = outages.last else { return nil }

        let scope = findings.count > 1 ? ", from all causes" : ""
        var summary = "Writes were unavailable \(outages.durationPhrase)\(scope)."
        if last.isOngoing {
            summary += " They still are when the traces end."
        } else if hasCompleteTraces {
            summary += " They were available again at \(last.timeOfDay)."
        }
        if !hasCompleteTraces { summary += " That's a lower bound, because traces are missing or lack symptoms." }
        return summary
    }
}

extension LoggedEvent {
    /// Whether this interval lasts until the end of the traces.
    var isOngoing: Bool { self["is-open"] != nil }
}

extension [LoggedEvent] {
    /// When the last of these intervals ended. Nil if it hasn't.
    fileprivate var endTime: Double? { contains(where: \.isOngoing) ? nil : last?.time }

    /// The total length of these intervals, formatted as on the timeline.
    var totalDuration: String {
        // Clamp the total so that it fits in 64 bits as nanoseconds.
        let maxSeconds = 1e9
        return Timeline.duration(Int64(Swift.min(totalSeconds, maxSeconds) * 1e9))
    }

    /// Describes one or more intervals, as in "for 2.8 s, starting at 07:51:45".
    fileprivate var durationPhrase: String {
        let total = totalDuration
        let start = Timestamp(seconds: self[0].start).timeOfDay
        if count == 1 { return "for \(total), starting at \(start)" }
        return "for \(total) in total, \(count) times since \(start)"
    }
}
