// Symptoms.swift: the trouble that members observed, as intervals.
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
// READ NEXT  Availability.swift

package import Identifiers
import Trace

struct Symptom: Hashable, Sendable {
    let observer: MemberID
    let kind: TraceSymptom
    var peer = MemberID.none

    var isSilence: Bool { kind == .peerSilent || kind == .leaderSilent }
}

extension CausalHistory {
    /// If a symptom returns within this many nanoseconds, we treat it as one. A very slow disk stalls on every fsync.
    private static let shortestRecovery: Int64 = 20_000_000
    /// Peers close a connection that has been silent for a little longer than this.
    private static let connectionTimeout: Int64 = 3_000_000_000
    /// How far one running member's trace file may trail the others'.
    private static let traceLag: Int64 = 300_000_000

    /// The members whose traces can't show symptoms, because an earlier version or a bare Raft node wrote them.
    package var membersWithoutSymptoms: [MemberID] {
        let old = lanes.filter { payload(MemberStarted.self, at: $0.events.first)?.symptomThreshold == 0 }
        return Set(old.map(\.member)).sorted()
    }

    /// In nanoseconds. It's 0 if the process recorded no symptoms.
    func symptomThreshold(of lane: Lane) -> Int64 {
        Self.nanoseconds(payload(MemberStarted.self, at: lane.events.first)?.symptomThreshold ?? 0)
    }

    /// Limited to about 35 years, so a corrupt trace can't cause an overflow.
    private static func nanoseconds(_ milliseconds: Int) -> Int64 {
        min(max(0, Int64(milliseconds)), 1 << 40) * 1_000_000
    }

    // MARK: Pairing the events

    /// All symptoms, oldest first. One that is still active when the traces end lasts until `Int64.max`.
    func findSymptoms() -> [Interval<Symptom>] {
        guard hasTimes else { return [] }

        // An idle member only knows to within a tick when it stalled. For an injected pause, we have the exact time.
        let pauses = longPauses
        let observed = lanes.indices.flatMap(findSymptoms).map { symptom in
            let pause = pauses.first { $0.value == symptom.value && symptom.contains($0.start) }
            return Interval(pause?.start ?? symptom.start, symptom.end, symptom.value)
        }
        return (observed + pauses).sorted { $0.start < $1.start }
    }

    private func findSymptoms(inLane number: Int) -> [Interval<Symptom>] {
        let lane = lanes[number]
        let isOld = symptomThreshold(of: lane) == 0
        var found: [Interval<Symptom>] = []
        var latest: [Symptom: Int] = [:]
        func endAll(at moment: Int64) {
            for index in latest.values { found[index].end = max(found[index].start, min(found[index].end, moment)) }
        }

        for event in lane.events {
            // A symptom may have ended among lost events. If it didn't, its next report will cover the gap.
            if !latest.isEmpty, eventsAfterGaps.contains(event) { endAll(at: moments[event - 1]) }
            guard let report = payload(SymptomObserved.self, at: event) ?? (isOld ? alarm(at: event) : nil) else {
                continue
            }

            let symptom = Symptom(observer: lane.member, kind: report.symptom, peer: report.peer)
            let start = max(moments[lane.events.lowerBound], moments[event] - Self.nanoseconds(report.milliseconds))
            let end = report.active ? .max : moments[symptom.kind == .processStalled ? awakening(before: event) : event]
            if let index = latest[symptom], start - Self.shortestRecovery <= found[index].end {
                found[index].end = max(found[index].start, end)
            } else {
                latest[symptom] = found.count
                found.append(Interval(start, end, symptom))
            }
        }
        endAll(at: exitEvent(ofLane: number).map(moment) ?? nextStart(afterLane: number))
        return found
    }

    /// A process handles the messages that have piled up before it notices its stall. This finds the first of them.
    private func awakening(before report: Int) -> Int {
        Array(events(before: report, limit: .max).prefix { moments[report] - moments[$0] < Self.traceLag }).last
            ?? report
    }

    /// Even a trace without symptoms shows when an alarm was raised or cleared.
    private func alarm(at event: Int) -> SymptomObserved? {
        guard let change = payload(AlarmChanged.self, at: event) else { return nil }
        let symptom: TraceSymptom = change.alarm == .corrupt ? .corruptAlarm : .nospaceAlarm
        return SymptomObserved(symptom: symptom, peer: .none, active: change.active, milliseconds: 0)
    }

    /// A paused member can't report its stall until it resumes, which may be never. So we report it on its behalf.
    private var longPauses: [Interval<Symptom>] {
        let newest = span.upperBound
        return faults.filter(isPause).compactMap { pause in
            let end = pause.end.map(moment)
            guard (end ?? newest) - pause.since >= symptomThreshold(of: lanes[lane(of: pause.begin)]) else {
                return nil
            }
            return Interval(pause.since, end ?? .max, Symptom(observer: pause.member, kind: .processStalled))
        }
    }

    /// Whether a silence is only Raft at work: a member that still has a leader doesn't answer a vote request.
    func isIgnoredVoteRequest(_ silence: Interval<Symptom>) -> Bool {
        guard silence.value.kind == .peerSilent else { return false }

        // It would answer a new leader, though.
        let isLeading = { (moment: Int64) in roles(at: moment)[silence.value.observer]?.role == .leader }
        if isLeading(silence.start + Self.traceLag) || isLeading(silence.end - Self.traceLag) { return false }

        return lanes.filter { $0.member == silence.value.peer }.contains { lane in
            let later = lane.events[
                lane.events.partitioningIndex { moments[$0] > silence.start - Self.shortestRecovery }...]
            return later.prefix { moments[$0] < silence.start + Self.traceLag }.contains {
                payload(VoteIgnored.self, at: $0)?.candidate == silence.value.observer
            }
        }
    }

    /// The other ends of the silences that began to involve a member at about this moment.
    package func peersOutOfContact(with member: MemberID, since moment: Int64) -> [MemberID] {
        let silences = symptoms.filter { $0.value.isSilence && $0.contains(moment + Self.onsetTolerance) }.map(\.value)
        return silences.compactMap { $0.peer == member ? $0.observer : $0.observer == member ? $0.peer : nil }
    }

    // MARK: Traces that just end

    /// If a member's connections closed soon after its last event, its process died. Returns how many nanoseconds after
    /// that event to put the crash, or nil if no peer saw them close.
    func timeUntilCrash(after last: Int) -> Int64? {
        let reports = symptoms.filter { $0.value.peer == member(at: last) }
        let window = (moments[last] - Self.shortestRecovery)..<(moments[last] + Self.connectionTimeout)
        guard let loss = reports.first(where: { $0.value.kind == .connectionLost && window.contains($0.start) }),
            span.upperBound - loss.start > Self.traceLag
        else { return nil }

        // Peers also close connections themselves, once they've timed out. An injected cut never causes that.
        let hasTimedOut = reports.contains { $0.start < loss.start - Self.connectionTimeout && $0.end >= loss.start }
        if hasTimedOut, !ownFaults(after: last).contains(where: \.isLinkFault) { return nil }

        // The member died just before its connections closed, taking its last few events with it. A much later report
        // comes from a peer that was slow to notice, unless the member was frozen first and killed later.
        let threshold = symptomThreshold(of: lanes[lane(of: last)])
        let wasSilent = reports.contains { $0.contains(loss.start - threshold) }
        let delay = max(0, loss.start - Self.nanoseconds(1) - moments[last])
        return wasSilent || delay < Self.traceLag ? delay : 0
    }

    /// Whether a peer found a member silent after its last event.
    func isReportedSilent(after last: Int) -> Bool {
        let restart = nextStart(afterLane: lane(of: last))
        return symptoms.contains {
            $0.value.isSilence && $0.value.peer == member(at: last) && $0.start < restart
                && $0.end > moments[last] + Self.traceLag
        }
    }

    /// Whether a peer was there to see the silence begin, and so would also have seen the connections close.
    func isSilenceWitnessed(after last: Int) -> Bool {
        let moment = moments[last] + symptomThreshold(of: lanes[lane(of: last)])
        return symptoms.contains { $0.value.peer == member(at: last) && $0.contains(moment) }
    }

    /// Whether a silent member has also recorded nothing for longer than a running one could.
    func didStaySilent(after last: Int) -> Bool {
        // A member that loses contact reports that within the threshold. From then on it records only its campaigns,
        // which are up to two election timeouts apart.
        let member = member(at: last)
        let threshold = symptomThreshold(of: lanes[lane(of: last)])
        let hasLeader = roles(after: last)[member].map { $0.leader != .none } == true
        let hasReported = symptoms.contains {
            $0.value.observer == member && $0.value.kind == .leaderSilent && $0.contains(moments[last])
        }
        let longestRest =
            hasLeader && !hasReported ? threshold + Self.traceLag : max(Self.connectionTimeout, 3 * threshold)
        let end = min(span.upperBound, nextStart(afterLane: lane(of: last)))
        return end - moments[last] > longestRest && isReportedSilent(after: last)
    }
}
