// Symptoms.swift: turns the members' symptom reports into intervals.
//
// A symptom is a problem that a member observed, such as a stalled disk or a peer that has gone silent. Outside of
// fault injection, symptoms are our evidence for what went wrong. All times here are in nanoseconds unless noted.
//
// A member records a symptom once it has lasted a while, and again when it ends (SymptomMonitor.swift). Each of those
// events says how long ago the symptom began, so either one is enough to find its start:
//
//     events                      active, 750 ms         over, 2000 ms
//     interval    |===============^======================^
//
// Symptoms also tell us what it means when a trace just ends. If a process dies, its kernel closes its connections at
// once. If it freezes or its machine disappears, the connections stay open and the peers only notice silence.
//
// READ NEXT  Coverage.swift

package import Identifiers
import Trace

/// A problem that one member observed.
struct Symptom: Hashable, Sendable {
    let observer: MemberID
    let kind: TraceSymptom
    /// The other member involved, or `.none` if the problem is the observer's own.
    var peer = MemberID.none

    /// Whether the observer stopped hearing from `peer`.
    var isSilence: Bool { kind == .peerSilent || kind == .leaderSilent }
}

extension CausalHistory {
    /// If a symptom returns within this time, we treat it as continuous. A very slow disk stalls on every fsync.
    private static let shortestRecovery: Int64 = 20_000_000
    /// The timing error that we allow when comparing a symptom's reported start with an event on another member.
    private static let reportTolerance: Int64 = 20_000_000
    /// Peers close a connection that has been silent for a little longer than this.
    private static let connectionTimeout: Int64 = 3_000_000_000
    /// How far one running member's trace file may trail the others'. It's also our margin for "shortly after".
    private static let traceLag: Int64 = 300_000_000
    /// The longest that we expect between a member's campaigns (two election timeouts), as a multiple of
    /// `symptomThreshold`. That threshold is normally three quarters of an election timeout.
    private static let thresholdsPerCampaign: Int64 = 3

    /// The members whose traces can't show symptoms, because an earlier version or a bare Raft node wrote them.
    package var membersWithoutSymptoms: [MemberID] {
        let unmonitored = boots.filter { payload(MemberStarted.self, at: $0.events.first)?.symptomThreshold == 0 }
        return Set(unmonitored.map(\.member)).sorted()
    }

    /// How long a symptom had to last to be reported in a boot. It's 0 if that process didn't monitor symptoms.
    func symptomThreshold(of boot: Boot) -> Int64 {
        let started = payload(MemberStarted.self, at: boot.events.first)
        return Self.nanoseconds(milliseconds: started?.symptomThreshold ?? 0)
    }

    private static func nanoseconds(milliseconds: Int) -> Int64 {
        // Clamp to about 35 years, so a corrupt trace can't cause an overflow.
        let maxMilliseconds: Int64 = 1 << 40
        return min(max(0, Int64(milliseconds)), maxMilliseconds) * 1_000_000
    }

    // MARK: - Building the intervals

    /// All symptoms, oldest first. One that is still active when the traces end lasts until `Int64.max`.
    func findSymptoms() -> [Interval<Symptom>] {
        guard hasTimes else { return [] }

        // An idle member only knows to within a tick when it stalled. For an injected pause, we have the exact time.
        let pauses = stallsFromInjectedPauses
        let observed = boots.indices.flatMap(findSymptoms).map { symptom in
            let pause = pauses.first { $0.value == symptom.value && symptom.contains($0.start) }
            return Interval(pause?.start ?? symptom.start, symptom.end, symptom.value)
        }
        return (observed + pauses).sorted { $0.start < $1.start }
    }

    private func findSymptoms(inBoot bootIndex: Int) -> [Interval<Symptom>] {
        let boot = boots[bootIndex]
        let reportsSymptoms = symptomThreshold(of: boot) != 0
        var intervals: [Interval<Symptom>] = []
        var latestIndexes: [Symptom: Int] = [:]

        func endActiveSymptoms(at moment: Int64) {
            for index in latestIndexes.values {
                intervals[index].end = max(intervals[index].start, min(intervals[index].end, moment))
            }
        }

        for event in boot.events {
            // A symptom may have ended during a gap in the trace. If it didn't, its next report will cover the gap.
            if !latestIndexes.isEmpty, eventsAfterGaps.contains(event) { endActiveSymptoms(at: moments[event - 1]) }

            var report = payload(SymptomObserved.self, at: event)
            if report == nil, !reportsSymptoms { report = alarmAsSymptom(at: event) }
            guard let report else { continue }

            let symptom = Symptom(observer: boot.member, kind: report.symptom, peer: report.peer)
            let duration = Self.nanoseconds(milliseconds: report.milliseconds)
            let start = max(moments[boot.events.lowerBound], moments[event] - duration)
            let end = symptomEnd(of: report, at: event)

            // Update the symptom's latest interval if it's still open or has only just ended, or else start one.
            if let index = latestIndexes[symptom], start - Self.shortestRecovery <= intervals[index].end {
                intervals[index].end = max(intervals[index].start, end)
            } else {
                latestIndexes[symptom] = intervals.count
                intervals.append(Interval(start, end, symptom))
            }
        }

        let processEnd = exitEvent(ofBoot: bootIndex).map(moment) ?? nextStart(afterBoot: bootIndex)
        endActiveSymptoms(at: processEnd)
        return intervals
    }

    /// When a reported symptom ended, or `Int64.max` if it's still active.
    private func symptomEnd(of report: SymptomObserved, at event: Int) -> Int64 {
        if report.active { return .max }
        guard report.symptom == .processStalled else { return moments[event] }

        // A process handles the messages that piled up before it notices its stall, so the stall really ended with the
        // first of those events.
        var firstAfterStall = event
        for earlierEvent in events(before: event, limit: .max) {
            guard moments[event] - moments[earlierEvent] < Self.traceLag else { break }
            firstAfterStall = earlierEvent
        }
        return moments[firstAfterStall]
    }

    /// Converts an alarm event to a symptom report, for traces that have no such reports. Nil for any other event.
    private func alarmAsSymptom(at event: Int) -> SymptomObserved? {
        guard let change = payload(AlarmChanged.self, at: event) else { return nil }
        let symptom: TraceSymptom = change.alarm == .corrupt ? .corruptAlarm : .nospaceAlarm
        return SymptomObserved(symptom: symptom, peer: .none, active: change.active, milliseconds: 0)
    }

    /// A stall for each injected pause that was long enough to report. The member can't report it until it resumes,
    /// which may be never.
    private var stallsFromInjectedPauses: [Interval<Symptom>] {
        let traceEnd = span.upperBound
        return faults.filter(isPause).compactMap { pause in
            let resumedAt = pause.end.map(moment)
            let duration = (resumedAt ?? traceEnd) - pause.since
            guard duration >= symptomThreshold(of: boots[boot(of: pause.begin)]) else { return nil }
            return Interval(pause.since, resumedAt ?? .max, Symptom(observer: pause.member, kind: .processStalled))
        }
    }

    // MARK: - Silent peers

    /// Whether a peer only seemed silent because it ignored a vote request, as a member that still has a leader should.
    func isIgnoredVoteRequest(_ silence: Interval<Symptom>) -> Bool {
        guard silence.value.kind == .peerSilent else { return false }
        let observer = silence.value.observer

        // The peer would have answered a leader, so the silence is real if the observer was one near its start or end.
        func isLeading(at moment: Int64) -> Bool { roles(at: moment)[observer]?.role == .leader }
        if isLeading(at: silence.start + Self.traceLag) || isLeading(at: silence.end - Self.traceLag) { return false }

        // Search the peer's trace for the ignored request, around the time that the silence began.
        for boot in boots where boot.member == silence.value.peer {
            let first = boot.events.partitioningIndex { moments[$0] > silence.start - Self.reportTolerance }
            let nearby = boot.events[first...].prefix { moments[$0] < silence.start + Self.traceLag }
            if nearby.contains(where: { payload(VoteIgnored.self, at: $0)?.candidate == observer }) { return true }
        }
        return false
    }

    /// The peers that weren't hearing from `member`, or that it wasn't hearing from, shortly after `moment`. A peer is
    /// listed once per report.
    package func peersOutOfContact(with member: MemberID, since moment: Int64) -> [MemberID] {
        var peers: [MemberID] = []
        for symptom in symptoms where symptom.value.isSilence && symptom.contains(moment + Self.onsetTolerance) {
            if symptom.value.peer == member {
                peers.append(symptom.value.observer)
            } else if symptom.value.observer == member {
                peers.append(symptom.value.peer)
            }
        }
        return peers
    }

    // MARK: - Traces that end without a process exit

    /// Estimates how long after its last event a member crashed. Returns nil unless a peer saw its connections close
    /// soon afterwards, which is our evidence that the process died.
    func timeUntilCrash(after lastEvent: Int) -> Int64? {
        let lastMoment = moments[lastEvent]
        let reports = symptoms.filter { $0.value.peer == member(at: lastEvent) }
        let window = (lastMoment - Self.reportTolerance)..<(lastMoment + Self.connectionTimeout)
        let disconnect = reports.first { $0.value.kind == .connectionLost && window.contains($0.start) }

        // If that was at the very end of the history, the member may be alive and about to write more of its trace.
        guard let closedAt = disconnect?.start, span.upperBound - closedAt > Self.traceLag else { return nil }

        // Peers also close connections themselves, once they've timed out. An injected cut never causes that.
        let hasTimedOut = reports.contains { $0.start < closedAt - Self.connectionTimeout && $0.end >= closedAt }
        if hasTimedOut, !memberFaults(after: lastEvent).contains(where: \.isLinkFault) { return nil }

        // The member died just before its connections closed, taking its last few events with it. A much later report
        // comes from a peer that was slow to notice, unless the member was frozen first and killed later.
        let threshold = symptomThreshold(of: boots[boot(of: lastEvent)])
        let wasSilent = reports.contains { $0.contains(closedAt - threshold) }
        let justBeforeClose = closedAt - Self.nanoseconds(milliseconds: 1)
        let delay = max(0, justBeforeClose - lastMoment)
        return wasSilent || delay < Self.traceLag ? delay : 0
    }

    /// Whether a peer found a member silent between its last event and its restart, if any.
    func isReportedSilent(after lastEvent: Int) -> Bool {
        let restart = nextStart(afterBoot: boot(of: lastEvent))
        return symptoms.contains { symptom in
            guard symptom.value.isSilence, symptom.value.peer == member(at: lastEvent) else { return false }
            return symptom.start < restart && symptom.end > moments[lastEvent] + Self.traceLag
        }
    }

    /// Whether a peer noticed as soon as the member went silent, and so would also have seen its connections close.
    func isSilenceWitnessed(after lastEvent: Int) -> Bool {
        let earliestReport = moments[lastEvent] + symptomThreshold(of: boots[boot(of: lastEvent)])
        return symptoms.contains { $0.value.peer == member(at: lastEvent) && $0.contains(earliestReport) }
    }

    /// Whether a peer found a member silent, and the member also recorded nothing for longer than a running one could.
    func didStaySilent(after lastEvent: Int) -> Bool {
        let member = member(at: lastEvent)
        let threshold = symptomThreshold(of: boots[boot(of: lastEvent)])
        let leader = roles(after: lastEvent)[member]?.leader ?? MemberID.none
        let hasReportedSilentLeader = symptoms.contains {
            $0.value.observer == member && $0.value.kind == .leaderSilent && $0.contains(moments[lastEvent])
        }

        // A running member that loses contact reports that within the threshold. After that it only records campaigns.
        let maxQuietTime: Int64
        if leader != .none, !hasReportedSilentLeader {
            maxQuietTime = threshold + Self.traceLag
        } else {
            maxQuietTime = max(Self.connectionTimeout, Self.thresholdsPerCampaign * threshold)
        }

        let quietUntil = min(span.upperBound, nextStart(afterBoot: boot(of: lastEvent)))
        return quietUntil - moments[lastEvent] > maxQuietTime && isReportedSilent(after: lastEvent)
    }
}
