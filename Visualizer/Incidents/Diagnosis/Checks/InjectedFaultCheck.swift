// InjectedFaultCheck.swift: listing the faults that were caused on purpose, and what came of them.
//
// A member records each fault that a test, the playground or the simulator injects, so there's no cause to look for.
// What the reader wants to know is which fault did what. We list the faults and their repairs in time order, together
// with the elections and outages since the first one:
//
//     - 10:15:02 n1 is paused.
//     - 10:15:02 Writes are unavailable for 1.4 s.
//     - 10:15:03 n3 is elected leader.
//     - 10:15:08 n1 resumes after a pause.
//
// Faults can overlap, so we leave it to the order to show which one an election or outage followed.
//
// READ NEXT  CertificateCheck.swift

import Drawing
import Evidence
import History
import Identifiers
import Trace

/// One line of the list.
private struct ListedEvent {
    let time: Double
    let text: String

    var line: String { time > 0 ? "\(Timestamp(seconds: time).timeOfDay) \(text)." : "\(text)." }
}

extension Diagnosis {
    /// A longer list is cut down to its latest events.
    private static let maxListedEvents = 20

    func findInjectedFaults() {
        let injections = withoutDuplicates(evidence[.injected])
        guard let first = injections.first else { return }

        let repairs = withoutDuplicates(evidence[.injectionEnded])
        let changes = (injections + repairs).map { ListedEvent(time: $0.time, text: describeInjection($0)) }
        let restarts = injections.compactMap(restart(after:))
        let events = (changes + restarts + effects(since: first.time)).sorted { $0.time < $1.time }

        var explanation = "A test, the playground or the simulator disturbed the cluster on purpose."
        if injections.count > 1, let latest = injections.max(by: { $0.time < $1.time }) {
            explanation += " The latest fault: \(ListedEvent(time: latest.time, text: describeInjection(latest)).line)"
        }
        if events.count > Self.maxListedEvents {
            explanation += " These are the last \(Self.maxListedEvents) of \(events.count) events."
        }
        report(
            Finding(
                "Faults were injected into \(injections.members.asEnglishList)",
                about: injections.members,
                explanation: explanation,
                events: events.suffix(Self.maxListedEvents).map(\.line),
                citations: injections.grouped { $0.member + $0.message }.map(\.events),
                basis: .stated("The faults were recorded."),
                steps: [.text("See what each member did on the timeline:"), .command(timelineCommand)]))
    }

    /// A fault is in both a member's log and its trace. We keep the log's line only if there's no trace.
    private func withoutDuplicates(_ events: [LoggedEvent]) -> [LoggedEvent] {
        let tracedMembers = events.filter { $0.injection != nil }.members
        return events.filter { $0.injection != nil || !tracedMembers.contains($0.member) }
    }

    private func describeInjection(_ event: LoggedEvent) -> String {
        guard let injection = event.injection else {
            let change = event.kind == .injected ? "gets a fault" : "no longer has this fault"
            return "\(event.member) \(change): \(event["effect"] ?? "unknown")"
        }
        var names: [MemberID: String] = [:]
        for peer in injection.unreachable { names[peer] = evidence.name(of: "\(peer)") }
        return "\(event.member) \(injection.caption(MemberNames(names)))"
    }

    /// The restart that ended an injected crash. Nil for any other fault, or if the member stayed down.
    private func restart(after injection: LoggedEvent) -> ListedEvent? {
        guard injection.injection?.fault.isCrash == true else { return nil }
        guard let launch = evidence[.launched].of(injection.member).first(after: injection.time) else { return nil }
        return ListedEvent(time: launch.time, text: "\(injection.member) restarts")
    }

    /// The elections and outages from `time` on.
    private func effects(since time: Double) -> [ListedEvent] {
        let leaderChanges = elections.filter { $0.time > time }.map { election in
            ListedEvent(time: election.time, text: "\(election.newLeader) is elected leader")
        }

        // An outage is dated from the last sign of life, which can be just before the fault that caused it.
        let outages = evidence[.outage].filter { $0.time > time }.map { outage in
            let cause = evidence[.injected].between(outage.start, outage.start + Self.maxOutageLead).last
            let duration = outage.isOngoing ? "until the traces end" : "for \([outage].totalDuration)"
            return ListedEvent(time: cause?.time ?? outage.start, text: "Writes are unavailable \(duration)")
        }
        return leaderChanges + outages
    }

    /// By how many seconds an outage can seem to precede its cause. It's etcd's default heartbeat interval.
    private static let maxOutageLead = 0.1
}
