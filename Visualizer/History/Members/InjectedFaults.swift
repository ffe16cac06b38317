// InjectedFaults.swift: finds each injected fault and process exit, and how long it lasted.
//
// A trace has one event for the start of a fault and another for its end. This file pairs them up, so that we can
// explain what a member observed by the faults that were active at the time:
//
//     n1   ---- pause ================== resume ----
//     n2   -- last heartbeat ...... election timeout        n1 was paused for the whole silence
//
// Pauses, cut links and disk faults all end if their process exits. A crash or stop lasts until the member restarts.
// This file also finds when members were removed from the cluster, since their faults stop mattering at that point.
//
// An event is an index into the history, and a moment is a clock-corrected timestamp in nanoseconds.
//
// READ NEXT  CutLinks.swift

package import Identifiers
import Trace

/// A period in which one member's process, disk or link to a peer was broken.
package struct Fault: Hashable, Sendable {
    /// What was broken.
    package enum Target: Hashable, Sendable {
        /// The process is paused, has crashed, or was stopped.
        case process
        /// Messages to this member are lost.
        case link(to: MemberID)
        /// Each fsync takes this many milliseconds longer.
        case slowDisk(Int)
        /// No fsync completes.
        case hangingDisk

        package var isDisk: Bool {
            switch self {
            case .slowDisk, .hangingDisk: true
            case .process, .link: false
            }
        }
    }

    package let member: MemberID
    package let target: Target
    /// The event that started the fault.
    package let begin: Int
    /// The moment it started. If the member was paused, this is earlier than the moment at which `begin` is displayed.
    package let since: Int64
    /// The event that ended the fault, or nil if it lasts to the end of the traces.
    package fileprivate(set) var end: Int?

    /// Whether this fault keeps two members from communicating, by halting one of them or cutting their link.
    func separates(_ first: MemberID, from second: MemberID) -> Bool {
        guard member == first || member == second else { return false }
        let peer = member == first ? second : first
        return target == .process || target == .link(to: peer)
    }
}

extension CausalHistory {
    /// The faults that were active when an event happened, oldest first.
    package func faults(at event: Int) -> [Fault] {
        faults.filter { isActive($0, at: moments[event]) && isDisplayed($0.begin, before: event) }
    }

    /// The faults that were active on an event's own member just after the event.
    package func memberFaults(after event: Int) -> [Fault] {
        faults.filter { fault in
            let end = fault.end ?? .max
            return fault.member == member(at: event) && fault.begin <= event && event < end
        }
    }

    /// Whether the traces show that a member ever crashed.
    package func hasCrashed(_ member: MemberID) -> Bool {
        faults.contains { $0.member == member && payload(FaultInjected.self, at: $0.begin)?.fault.isCrash == true }
    }

    /// When an event was really recorded. This only differs from its usual moment during an injected pause, whose
    /// events are all displayed at the end of the pause (DisplayOrder.swift).
    package func recordedMoment(of event: Int) -> Int64 {
        recordedMoment(of: event, during: memberFaults(after: event).first(where: isPause))
    }

    private func recordedMoment(of event: Int, during pause: Fault?) -> Int64 {
        guard let pause, let timeIntoPause = elapsed(from: pause.begin, to: event) else { return moments[event] }
        return min(moments[event], moments[pause.begin] &+ timeIntoPause)
    }

    func isActive(_ fault: Fault, at moment: Int64) -> Bool {
        guard fault.since <= moment else { return false }
        guard let end = fault.end else { return true }
        return moment < moments[end]
    }

    // MARK: - Pairing starts with ends

    private static let faultKinds = EventKinds(FaultInjected.kind, MemberStopped.kind)

    /// Finds all faults, oldest first, by comparing what's broken before and after each event that could change it.
    func findFaults() -> [Fault] {
        var faults: [Fault] = []
        var activeIndexes: [Int] = []
        for (bootIndex, boot) in boots.enumerated() {
            // Active faults carry over to a member's next boot, whose first event ends them.
            if bootIndex > 0, boots[bootIndex - 1].member != boot.member { activeIndexes = [] }

            let restarts = eventsAfterGaps.filter(boot.events.contains).union(boot.events.prefix(1))
            for event in restarts.union(events(of: Self.faultKinds, in: boot.events)).sorted() {
                // A start or exit ends all faults. So does a gap in the trace, since they may have ended during it.
                let endsAllFaults = restarts.contains(event) || isProcessExit(event)
                let carriedOver = endsAllFaults ? [] : activeIndexes.map { faults[$0].target }
                let broken = brokenTargets(after: event, previously: carriedOver)
                for index in activeIndexes where endsAllFaults || !broken.contains(faults[index].target) {
                    faults[index].end = event
                }
                activeIndexes.removeAll { faults[$0].end != nil }

                // Start a fault for everything that's newly broken.
                let pause = activeIndexes.map { faults[$0] }.first(where: isPause)
                let since = recordedMoment(of: event, during: pause)
                for target in broken where !carriedOver.contains(target) {
                    activeIndexes.append(faults.count)
                    faults.append(Fault(member: boot.member, target: target, begin: event, since: since))
                }
            }
        }
        return faults.sorted { ($0.since, $0.begin) < ($1.since, $1.begin) }
    }

    /// What's broken on a member after an event. A disk or link event replaces all earlier faults of that kind.
    private func brokenTargets(after event: Int, previously before: [Fault.Target]) -> [Fault.Target] {
        if isProcessExit(event) { return [.process] }
        guard let injected = payload(FaultInjected.self, at: event) else { return before }
        switch injected.fault {
        case .pause: return before + [.process]
        case .resume: return before.filter { $0 != .process }
        case .diskSlow: return before.filter { !$0.isDisk } + [.slowDisk(injected.syncTime)]
        case .diskHangs: return before.filter { !$0.isDisk } + [.hangingDisk]
        case .diskNormal: return before.filter { !$0.isDisk }
        case .linksCut, .linksHealed:
            let withoutLinks = before.filter { $0 == .process || $0.isDisk }
            return withoutLinks + injected.unreachable.map { .link(to: $0) }
        default: return before
        }
    }

    // MARK: - Removed members

    /// Finds the moment at which each removed member first dropped out of anyone's configuration. We search all the
    /// traces, because a member that's down or partitioned doesn't learn of its own removal.
    func findRemovals() -> [MemberID: Int64] {
        var removals: [MemberID: Int64] = [:]
        var newestChange = LogIndex.zero
        var finalMembers: Set<MemberID> = []
        for boot in boots {
            var previousMembers: Set<MemberID> = []
            for event in events(of: EventKinds(ConfigurationChanged.kind, RaftStarted.kind), in: boot.events) {
                let change = payload(ConfigurationChanged.self, at: event)
                let configuration = change?.configuration ?? payload(RaftStarted.self, at: event)?.configuration
                guard let configuration else { continue }

                let members = Set(configuration.voters + configuration.outgoing + configuration.learners)
                for member in previousMembers.subtracting(members) {
                    removals[member] = min(removals[member] ?? .max, moments[event])
                }
                previousMembers = members

                if let change, change.index > newestChange {
                    newestChange = change.index
                    finalMembers = members
                }
            }
        }

        // The simulator can add a removed member back under the same ID, in which case it doesn't count as removed.
        return removals.filter { !finalMembers.contains($0.key) }
    }

    /// Whether a member had been removed from the cluster by `moment`, which defaults to the end of the traces.
    package func isRemoved(_ member: MemberID, at moment: Int64 = .max) -> Bool {
        guard let removedAt = removals[member] else { return false }
        return removedAt <= moment
    }
}
