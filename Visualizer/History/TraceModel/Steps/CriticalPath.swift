// CriticalPath.swift: what an episode spent most of its time waiting for.
//
// The longest gap between two steps isn't the answer, because members work in parallel and a slow one may not have
// mattered. Instead we follow the critical path, the chain of events in which each had to wait for the one before:
//
//     n1   request--append                 commit--apply--reply
//                        \                /
//     n2                  ===== fsync ====
//
// The longest leg is the answer. A slow network delays several messages in a row, so we add up the legs of one kind
// that each took a noticeable time. In a healthy cluster none does, and the answer is a single leg.
//
// READ NEXT  WriteSteps.swift

package import Identifiers

package struct Wait {
    package enum Reason: Hashable {
        /// The first of these disks to finish ended the wait.
        case fsync([MemberID])
        case messages(Set<MemberID>)
        /// The member's process was paused or stalled.
        case frozen(MemberID)
        /// Work or queueing inside a member.
        case processing(MemberID)
        case apply(MemberID)
        /// The leader hadn't yet sent the copy that reached this follower.
        case sending(to: MemberID)
        case commitNotice(MemberID)
        /// A leader to take the request.
        case leader
        case majority
        /// Too few members were running to form a majority.
        case members(running: Int, of: Int)
        /// The entry was gone, but the member had no way to tell its client.
        case discardedEntry
        case electionTimer(MemberID)
        /// A campaign that succeeds, after others have failed.
        case winner
        case votes
        /// The traces lack the events that would tell.
        case unknown
    }

    /// One leg of the critical path, or several of the same kind. Oldest first.
    package let legs: [Interval<Reason>]

    package var nanoseconds: Int64 { legs.reduce(0) { $0 + $1.length } }

    package var reason: Reason {
        let firstReason = legs[0].value
        return firstReason.isMessage ? .messages(Set(legs.flatMap(\.value.members))) : firstReason
    }
}

/// Divides a period into consecutive legs.
struct CriticalPath {
    private let history: CausalHistory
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

    /// Adds the leg that ends with an event. If that event is missing but a later one isn't, we can't tell which leg
    /// took the time.
    mutating func wait(for reason: Wait.Reason, until event: Int?) {
        guard let event, !history.isSuspended(event) else {
            if unfinishedReason == nil { unfinishedReason = reason }
            return
        }

        // If an earlier leg's end is missing, we can't tell which of the two took the time.
        add(unfinishedReason == nil ? reason : .unknown, until: history.moment(of: event))
        unfinishedReason = nil
    }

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

    private func isMostlyFrozen(_ member: MemberID, during leg: Interval<Wait.Reason>) -> Bool {
        var frozenTime: Int64 = 0
        for phase in phases where phase.value.members[member]?.isFrozen == true {
            let overlapStart = max(phase.start, leg.start)
            let overlapEnd = min(phase.end, leg.end)
            if overlapStart < overlapEnd { frozenTime += overlapEnd - overlapStart }
        }
        return frozenTime > leg.length / 2
    }

    /// Nil if the traces have no times, or don't show where most of the time went.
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
