// CriticalPath.swift: what an episode spent most of its time waiting for.
//
// The longest gap between two steps isn't the answer, because members work in parallel and a slow one may not have
// mattered. Instead we follow the critical path, the chain of events in which each had to wait for the one before:
//
//     n1   request--append                 commit--apply--reply
//                        \                /
//     n2                  ===== fsync ====
//
// Each link in that chain is a leg, and the longest leg is the answer. A slow network delays several messages in a row,
// though, so we add up legs of the same kind if each took a noticeable time. In a healthy cluster none does.
//
// The code for each kind of episode lists its legs in order by calling `wait`, and then asks for `longestWait`.
//
// READ NEXT  WriteSteps.swift

package import Identifiers

/// Time that an episode spent waiting for one thing.
package struct Wait {
    /// What the episode was waiting for.
    package enum Reason: Hashable {
        /// An fsync. The first member's ended the wait, and any others were about as slow.
        case fsync([MemberID])
        /// Messages in flight between these members.
        case messages(Set<MemberID>)
        /// The member's process was paused or stalled.
        case frozen(MemberID)
        /// Work or queueing inside a member.
        case processing(MemberID)
        /// The member had committed entries left to apply.
        case apply(MemberID)
        /// The leader hadn't yet sent the copy that reached this follower.
        case sending(to: MemberID)
        /// The member hadn't been told that the entry was committed.
        case commitNotice(MemberID)
        /// No leader had taken the request yet.
        case leader
        /// The leader hadn't heard from a majority yet.
        case majority
        /// Too few members were running to form a majority.
        case members(running: Int, of: Int)
        /// The entry was gone, but the member had no way to tell its client.
        case discardedEntry
        case electionTimer(MemberID)
        /// The attempt that would win the election hadn't begun yet.
        case winner
        case votes
        /// The traces lack the events that would tell.
        case unknown
    }

    /// One leg of the critical path, or several of the same kind. Oldest first.
    package let legs: [Interval<Reason>]

    package var nanoseconds: Int64 { legs.reduce(0) { $0 + $1.length } }

    /// The legs' common reason. For messages, it names the members from all legs.
    package var reason: Reason {
        let firstReason = legs[0].value
        return firstReason.isMessage ? .messages(Set(legs.flatMap(\.value.members))) : firstReason
    }
}

/// Divides a period into consecutive legs, each with a reason. Times are clock-corrected nanoseconds.
struct CriticalPath {
    private let history: CausalHistory
    /// The members' states over time.
    private let phases: [Interval<Phase>]
    private let end: Int64
    private var nextLegStart: Int64
    private var legs: [Interval<Wait.Reason>] = []
    /// The reason for the first wait since `nextLegStart` whose end isn't in the traces.
    private var unfinishedReason: Wait.Reason?

    init(from start: Int64, to end: Int64, _ history: CausalHistory, _ phases: [Interval<Phase>]) {
        self.history = history
        self.phases = phases
        self.end = end
        nextLegStart = start
    }

    /// Adds a leg that ends with `event`, an index into the history. If that's nil, the wait lasts for the rest of the
    /// period, unless a later leg does have an end.
    mutating func wait(for reason: Wait.Reason, until event: Int?) {
        guard let event, !history.isSuspended(event) else {
            if unfinishedReason == nil { unfinishedReason = reason }
            return
        }

        // If an earlier leg's end is missing, we can't tell which of the two took the time.
        add(unfinishedReason == nil ? reason : .unknown, until: history.moment(of: event))
        unfinishedReason = nil
    }

    /// Adds a leg that ends at `moment` or at the end of the period, whichever is first. Ignores an empty leg.
    mutating func add(_ reason: Wait.Reason, until moment: Int64) {
        var leg = Interval(nextLegStart, min(moment, end), reason)
        guard leg.length > 0 else { return }

        // A message to a frozen process looks like a slow link, and an fsync in one looks like a slow disk.
        if let frozenMember = reason.members.first(where: { isMostlyFrozen($0, during: leg) }) {
            leg.value = .frozen(frozenMember)
        }

        // Merge consecutive legs with the same reason, but keep each message separate.
        if let previous = legs.last, previous.value == leg.value, !leg.value.isMessage {
            leg.start = previous.start
            legs.removeLast()
        }
        legs.append(leg)
        nextLegStart = leg.end
    }

    /// Whether `member` was paused or stalled for more than half of `leg`.
    private func isMostlyFrozen(_ member: MemberID, during leg: Interval<Wait.Reason>) -> Bool {
        var frozenTime: Int64 = 0
        for phase in phases where phase.value.members[member]?.isFrozen == true {
            let overlapStart = max(phase.start, leg.start)
            let overlapEnd = min(phase.end, leg.end)
            if overlapStart < overlapEnd { frozenTime += overlapEnd - overlapStart }
        }
        return frozenTime > leg.length / 2
    }

    /// The wait that took the most time. Nil if the traces have no timestamps, or don't show its reason.
    var longestWait: Wait? {
        var completePath = self
        completePath.add(unfinishedReason ?? .unknown, until: end)

        // Group the slow legs by reason, treating all messages alike.
        let slowLegs = completePath.legs.filter { $0.length > CausalHistory.noticeableTime }
        let waits = completePath.legs.map { leg in
            let similarLegs = slowLegs.filter { $0.value == leg.value || ($0.value.isMessage && leg.value.isMessage) }
            return Wait(legs: similarLegs.isEmpty ? [leg] : similarLegs)
        }
        let longest = waits.max { $0.nanoseconds < $1.nanoseconds }
        return history.hasTimes && longest?.reason != .unknown ? longest : nil
    }
}

extension Wait.Reason {
    fileprivate var isMessage: Bool { if case .messages = self { true } else { false } }

    /// The members that have to run for the wait to end.
    fileprivate var members: [MemberID] {
        switch self {
        case .fsync(let members): Array(members.prefix(1))
        case .processing(let member), .apply(let member), .sending(let member),
            .commitNotice(let member), .electionTimer(let member):
            [member]
        case .messages(let members): members.sorted()
        default: []
        }
    }
}
