// InjectedFaults.swift: what an experiment did to the members, and for how long.
//
// A trace has one event for the beginning of a fault and another for its end. This file pairs them, so that a symptom
// can be traced to the fault that was active at its time:
//
//     n1   ---- pause ================== resume ----
//     n2   -- last heartbeat ...... election timeout        n1 was paused for the whole silence
//
// A fault of a link or a disk ends with the process of its member at the latest. A crash ends with the next start.
// This file also finds when members were removed, because their faults no longer matter then.
//
// READ NEXT  CutLinks.swift

package import Identifiers
import Trace

/// One fault of one member.
package struct Fault: Hashable, Sendable {
    package enum Target: Hashable, Sendable {
        /// The process is paused, has crashed, or was stopped.
        case process
        /// Messages to this member are lost.
        case link(to: MemberID)
        /// Each sync takes this many milliseconds longer.
        case slowDisk(Int)
        /// No sync ends.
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
    /// The event with which it began.
    package let begin: Int
    /// When it began. If the member was paused then, its event is shown later.
    package let since: Int64
    /// The event with which it ended, if the traces have one.
    package fileprivate(set) var end: Int?

    /// Whether it keeps the messages of one member from reaching the other.
    func separates(_ one: MemberID, from other: MemberID) -> Bool {
        guard member == one || member == other else { return false }
        return target == .process || target == .link(to: member == one ? other : one)
    }
}

extension CausalHistory {
    /// The faults that had begun and not ended when an event happened, oldest first.
    package func faults(at event: Int) -> [Fault] {
        faults.filter { isActive($0, at: moments[event]) && isDisplayed($0.begin, before: event) }
    }

    /// The faults of an event's own member just after it.
    package func ownFaults(after event: Int) -> [Fault] {
        faults.filter { $0.member == member(at: event) && $0.begin <= event && event < $0.end ?? .max }
    }

    /// Whether the traces show that a member crashed at some time.
    package func hasCrashed(_ member: MemberID) -> Bool {
        faults.contains { $0.member == member && payload(FaultInjected.self, at: $0.begin)?.fault.isCrash == true }
    }

    /// What happens during a pause is shown at its end (DisplayOrder.swift). This is when it was recorded.
    package func recordedMoment(of event: Int) -> Int64 {
        realMoment(of: event, in: ownFaults(after: event).first(where: isPause))
    }

    private func realMoment(of event: Int, in pause: Fault?) -> Int64 {
        guard let pause, let time = elapsed(from: pause.begin, to: event) else { return moments[event] }
        return min(moments[event], moments[pause.begin] &+ time)
    }

    func isActive(_ fault: Fault, at moment: Int64) -> Bool {
        fault.since <= moment && fault.end.map { moment < moments[$0] } ?? true
    }

    /// All faults, oldest first.
    func findFaults() -> [Fault] {
        var faults: [Fault] = []
        var active: [Int] = []
        for (number, lane) in lanes.enumerated() {
            if number > 0, lanes[number - 1].member != lane.member { active = [] }
            for event in lane.events
            where event == lane.events.lowerBound || isAny(of: Self.faultKinds, event)
                || eventsAfterGaps.contains(event)
            {
                // No fault outlives its process, and after lost history we can't claim that one is still active.
                let isReset = event == lane.events.lowerBound || isProcessExit(event) || eventsAfterGaps.contains(event)
                let before = isReset ? [] : active.map { faults[$0].target }
                let after = targets(after: event, before)
                for slot in active
                where !before.contains(faults[slot].target) || !after.contains(faults[slot].target) {
                    faults[slot].end = event
                }
                active.removeAll { faults[$0].end != nil }
                let since = realMoment(of: event, in: active.map { faults[$0] }.first(where: isPause))
                for target in after where !before.contains(target) {
                    active.append(faults.count)
                    faults.append(Fault(member: lane.member, target: target, begin: event, since: since))
                }
            }
        }
        return faults.sorted { ($0.since, $0.begin) < ($1.since, $1.begin) }
    }

    /// A member that is down or cut off does not learn of its removal, so only the traces of the others show it.
    func findRemovals() -> [MemberID: Int64] {
        var removals: [MemberID: Int64] = [:]
        var newest: (index: LogIndex, members: Set<MemberID>) = (.zero, [])
        for lane in lanes {
            var known: Set<MemberID> = []
            for event in lane.events {
                let change = payload(ConfigurationChanged.self, at: event)
                guard let new = change?.configuration ?? payload(RaftStarted.self, at: event)?.configuration else {
                    continue
                }
                let members = Set(new.voters + new.outgoing + new.learners)
                for member in known.subtracting(members) {
                    removals[member] = min(removals[member] ?? .max, moments[event])
                }
                known = members
                if let change, change.index > newest.index { newest = (change.index, members) }
            }
        }
        // The simulator can add a member again with the same ID.
        return removals.filter { !newest.members.contains($0.key) }
    }

    /// Without a moment: at the end of the traces.
    package func isRemoved(_ member: MemberID, at moment: Int64 = .max) -> Bool {
        removals[member].map { $0 <= moment } ?? false
    }

    private static let faultKinds = EventKinds(FaultInjected.kind, MemberStopped.kind)

    /// What is broken after an event.
    private func targets(after event: Int, _ before: [Fault.Target]) -> [Fault.Target] {
        if isProcessExit(event) { return [.process] }
        guard let injected = payload(FaultInjected.self, at: event) else { return before }
        switch injected.fault {
        case .pause: return before + [.process]
        case .resume: return before.filter { $0 != .process }
        case .diskSlow: return before.filter { !$0.isDisk } + [.slowDisk(injected.syncTime)]
        case .diskHangs: return before.filter { !$0.isDisk } + [.hangingDisk]
        case .diskNormal: return before.filter { !$0.isDisk }
        case .linksCut, .linksHealed:
            return before.filter { $0 == .process || $0.isDisk } + injected.unreachable.map { .link(to: $0) }
        default: return before
        }
    }
}
