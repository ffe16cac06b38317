// TraceFacts.swift: the events of this server's traces, as the same facts that a log would give.
//
// A trace knows more than a log: every sync with its duration, and every change of a key. A fact from a trace is cited
// by the number of its event, which is the field `seq` in the file.
//
// Some things only show when the members' traces are read together: outages, crashes, and who was silent. We take those
// from the same intervals that the timeline draws, so the two can't disagree.
//
// READ NEXT  LiveCluster.swift

import Bytes
import Catalogue
import Disk
import GoText
import Identifiers
import Trace
import TraceModel

extension Evidence {
    mutating func add(_ history: CausalHistory, file: String) {
        for lane in history.lanes where !lane.isInferred {
            let origin = TraceOrigin(member: lane.member, epoch: lane.epoch)
            let run = tracedRuns[origin] ?? ProcessRun()
            let isNew = tracedRuns.updateValue(run, forKey: origin) == nil
            if isNew { runs.append(run) }
            run.id = "\(lane.member)"
            run.member = run.id

            // Every file repeats `member-started`, which isn't a restart.
            for event in lane.events where isNew || history.sequences[event] > 1 {
                let record = history.record(at: event)
                run.end = record.time.map { Double($0.wall) / 1e9 } ?? run.end
                let location = "\(file), event \(record.sequence.rawValue)"
                Self.translate(record.event.payload) {
                    let fact = Fact($0, $1, $2, file: location, time: run.end)
                    run.facts.append(fact)
                    if fact.kind == .noSpace { run.warnings.append(fact.classified(as: Catalogue["space-exceeded"])) }
                }
            }
        }
    }

    /// Adds the timeline's intervals. Call it once all trace files have been found.
    mutating func addTimeline(on disk: some Disk) throws(DiskError) {
        if traceFiles.isEmpty { return }
        let history = try HistoryLoader.overview(of: traceFiles, on: disk)
        guard history.hasTimes else { return }
        let phases = history.phases(until: history.span.upperBound)
        areTracesComplete =
            history.membersWithoutSymptoms.isEmpty && !history.members.contains(where: history.isInferred)
            && !phases.contains(where: \.value.hasUnknown)

        for outage in phases.outages {
            externalFacts.append(Fact(.outage, "writes were unavailable", during: outage, of: .none, history))
        }
        for (member, name) in history.names.sorted(by: { $0.key < $1.key }) {
            for interval in phases.joined(by: { $0.members[member].flatMap(TracedFault.init) }) {
                let fact = Fact(interval.value.kind, interval.value.text, during: interval, of: member, history)
                fact.member = name
                externalFacts.append(fact)
            }
        }
    }

    private static func translate(_ payload: Any, _ add: (Fact.Kind, String, KeyValuePairs<String, String>) -> Void) {
        switch payload {
        case let event as MemberStarted:
            add(.launched, "started", ["name": event.name, "cluster-id": "\(event.cluster)"])
            add(.ready, "started", [:])
        case is MemberStopped: add(.stopping, "stopped", [:])
        case let event as MemberNamed:
            add(.memberAdded, "knows \(event.name)", ["peer": "\(event.peer)", "name": event.name])
        case let event as RoleChanged where event.role == .candidate || event.role == .preCandidate:
            let isPreVote = event.role == .preCandidate
            let text = "became \(isPreVote ? "pre-" : "")candidate at term \(event.term)"
            add(.campaign, text, ["is-pre-vote": "\(isPreVote)"])
        case let event as RoleChanged where event.leader != .none:
            add(
                .leaderSeen, "leader \(event.leader) at term \(event.term)",
                ["peer": "\(event.leader)", "term": "\(event.term)"])
        case let event as LeaderKnown where event.leader != .none:
            add(
                .leaderSeen, "leader \(event.leader) at term \(event.term)",
                ["peer": "\(event.leader)", "term": "\(event.term)"])
        case is QuorumLost: add(.steppedDown, "stepped down after losing quorum", [:])
        case is TransferChanged: add(.transfer, "is transferring leadership", [:])
        case let event as LogSynced where event.nanoseconds >= 1_000_000_000:
            let took = GoText.duration(Int64(clamping: event.nanoseconds))
            add(.slowFsync, "a WAL fsync took \(took)", ["took": took])
        case let event as AlarmChanged where event.active:
            add(event.alarm == .nospace ? .noSpace : .hashMismatch, "raised the \(event.alarm) alarm", [:])
        // The alarm may have been raised before the trace begins.
        case let event as SymptomObserved where event.symptom == .nospaceAlarm && event.active:
            add(.noSpace, "the NOSPACE alarm is active", [:])
        case let event as SymptomObserved where event.symptom == .corruptAlarm && event.active:
            add(.hashMismatch, "the CORRUPT alarm is active", [:])
        case let event as FaultInjected: add(.injected, "injected fault: \(event.fault)", [:])
        case let event as RevisionWritten:
            let key = event.key.slice.lossyText
            add(.keyChanged, "\(event.change) at revision \(event.main)", ["key": key, "revision": "\(event.main)"])
        default: break
        }
    }
}

/// What a member's lane shows to be wrong.
private struct TracedFault: Equatable {
    let kind: Fact.Kind
    let text: String
}

extension TracedFault {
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

extension Fact {
    /// Like any fact with a duration, it has the time at which it ended. That's by the member's own clock, to match its
    /// other facts.
    fileprivate convenience init<Value>(
        _ kind: Kind, _ text: String, during interval: Interval<Value>, of member: MemberID, _ history: CausalHistory
    ) {
        let end = Double(interval.end &- history.clockOffset(of: member, at: interval.end)) / 1e9
        let length = Double(interval.length) / 1e9
        let isOpen = interval.end == history.span.upperBound
        let until = isOpen ? "the end of the traces" : Timestamp(seconds: end).timeOfDay
        self.init(
            kind, "\(text) from \(Timestamp(seconds: end - length).timeOfDay) until \(until)",
            isOpen ? ["is-open": ""] : [:],
            file: "timeline", time: end)
        seconds = length
    }
}
