// CriticalPath.swift: what an episode spent most of its time waiting for.
//
// The longest gap between two steps isn't the answer, because members work in parallel and a slow one may not have
// mattered. Instead we follow the critical path, the chain of events in which each had to wait for the one before:
//
//     n1   request--append                 commit--apply--reply
//                        \                /
//     n2                  ===== fsync ====
//
// Each link in that chain is a leg. We only count a leg if the traces record both of its ends, and we never guess at
// the time between legs. A slow network delays several messages in a row, so we add up legs of the same kind.
//
// A wait is only worth pointing out if each of its legs took a noticeable time, which none does in a healthy cluster,
// and together they took more than half of the episode. The code for each kind of episode lists its legs with `add`,
// and then asks for `longestWait`.
//
// READ NEXT  Claims.swift

package import Identifiers
import Trace

/// Time that an episode spent waiting for one thing.
package struct Wait {
    /// What the episode was waiting for.
    package enum Reason: Hashable {
        /// An fsync. The first member's ended the wait, and any others were about as slow.
        case fsync([MemberID])
        /// Messages in flight between these members.
        case messages(Set<MemberID>)
        /// A message to this member was lost, so no reply could come.
        case lostMessage(to: MemberID)
        case electionTimer(MemberID)
        /// The member's process was paused or stalled.
        case frozen(MemberID)
        /// Too few voters were running to form a majority.
        case voters(running: Int, of: Int)
        /// A network partition kept the member from reaching a majority.
        case minority(MemberID)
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

/// The measured parts of a period in which an episode was waiting. Times are clock-corrected nanoseconds.
struct CriticalPath {
    private let history: CausalHistory
    /// The members' states over time.
    private let clusterStates: [Interval<ClusterState>]
    private let period: Interval<Void>
    private var legs: [Interval<Wait.Reason>] = []
    /// The longest time in which no progress was possible. It may overlap the legs.
    private var blockage: Wait?

    init(from start: Int64, to end: Int64, _ history: CausalHistory, _ clusterStates: [Interval<ClusterState>]) {
        self.history = history
        self.clusterStates = clusterStates
        period = Interval(start, end, ())
    }

    /// Adds the leg between two events, which are indexes into the history. Does nothing unless a member recorded both.
    mutating func add(_ reason: Wait.Reason, from start: Int?, to end: Int?) {
        guard let start, let end, !history.isSuspended(end) else { return }
        guard ![start, end].map(history.member).contains(where: history.isInferred) else { return }
        let leg = Interval(
            max(history.moment(of: start), period.start), min(history.moment(of: end), period.end), reason)
        guard leg.length > 0 else { return }

        // A message to a frozen process looks like a slow link, and an fsync in one looks like a slow disk.
        let frozenParts = reason.members.compactMap { self.frozenParts(of: leg, on: $0) }
        legs += frozenParts.first ?? [leg]
    }

    /// Adds the wait for the reply to a message that didn't arrive, provided that we know why it didn't. The wait ends
    /// when the sender tries again in `retry`, or else with the period.
    mutating func addUndelivered(_ sendEvent: Int, until retry: Int?) {
        guard let message = history.stepMessage(at: sendEvent), message.received == nil else { return }
        let receiver = message.content.to
        let end = min(retry.map(history.moment) ?? .max, period.end)
        let leg = Interval(max(message.sent.moment, period.start), end, Wait.Reason.lostMessage(to: receiver))
        guard leg.length > 0 else { return }

        // We only estimate when a killed member crashed, so it may have received the message without recording that.
        let isDown = clusterStates.clusterState(at: leg.start).obstacle(of: receiver) == .down
        if isDown, history.message(sentAt: sendEvent)?.delivery != .lost { return }

        if message.delivery == .lost {
            legs.append(leg)
        } else {
            legs += frozenParts(of: leg, on: receiver) ?? []
        }
    }

    /// Looks for a time in which `member` couldn't have reached a majority of `voters`. We stop at the event in which
    /// it did, if there is one.
    mutating func addBlockage(of member: MemberID, voters: [MemberID], until majorityReached: Int?) {
        let end = min(majorityReached.map(history.moment) ?? .max, period.end)
        let blockedPeriods = clusterStates.joined { $0.blockage(of: member, voters: voters) }
        let overlaps = blockedPeriods.map { Interval(max($0.start, period.start), min($0.end, end), $0.value) }
        guard let longest = overlaps.max(by: { $0.length < $1.length }) else { return }
        if longest.length > CausalHistory.noticeableTime { blockage = Wait(legs: [longest]) }
    }

    /// The parts of `leg` in which `member` was paused or stalled. Nil unless they make up more than half of it.
    private func frozenParts(of leg: Interval<Wait.Reason>, on member: MemberID) -> [Interval<Wait.Reason>]? {
        var parts: [Interval<Wait.Reason>] = []
        for freeze in clusterStates.periods(where: { $0.members[member]?.isFrozen == true }) {
            let start = max(freeze.start, leg.start)
            let end = min(freeze.end, leg.end)
            if start < end { parts.append(Interval(start, end, .frozen(member))) }
        }
        return Wait(legs: parts).nanoseconds > leg.length / 2 ? parts : nil
    }

    /// The noticeable wait that took more than half of the period. Nil if none did, or the traces have no timestamps.
    var longestWait: Wait? {
        guard history.hasTimes else { return nil }

        // Group the slow legs by reason, treating all messages alike.
        let slowLegs = legs.filter { $0.length > CausalHistory.noticeableTime }
        var waits = slowLegs.map { leg in
            Wait(legs: slowLegs.filter { $0.value == leg.value || ($0.value.isMessage && leg.value.isMessage) })
        }

        // A blockage comes first, because a faster disk or timer wouldn't have helped while it lasted.
        if let blockage { waits.insert(blockage, at: 0) }
        return waits.first { $0.nanoseconds > period.length / 2 }
    }

    /// The period's length, if that's noticeable and we can't account for most of it. The time from `moment` on counts
    /// as accounted for.
    func unexplainedDelay(before moment: Int64 = .max) -> Int64? {
        guard history.hasTimes, period.length > CausalHistory.noticeableTime else { return nil }
        let measuredTime = max(Wait(legs: legs).nanoseconds, blockage?.nanoseconds ?? 0)
        let unmeasuredTime = min(moment, period.end) - period.start - measuredTime
        return unmeasuredTime > period.length / 2 ? period.length : nil
    }
}

extension ClusterState {
    /// What kept `member` from reaching a majority of `voters` in this cluster state. Nil if we know of nothing.
    fileprivate func blockage(of member: MemberID, voters: [MemberID]) -> Wait.Reason? {
        let running = voters.filter { voter in
            // Without evidence to the contrary, we assume that a voter is running.
            guard let state = members[voter], ![.unknown, .silent].contains(state.presence) else { return true }
            return state.isUp && !state.isFrozen
        }
        if !voters.isEmpty, 2 * running.count <= voters.count {
            return .voters(running: running.count, of: voters.count)
        }
        if members[member]?.isFrozen == true { return .frozen(member) }

        // The member doesn't have to reach a majority itself, as long as it can follow a voter that does.
        let canJoinQuorum = running.contains { leader in
            !isCut(leader, from: member) && 2 * running.count { !isCut($0, from: leader) } > voters.count
        }
        return voters.isEmpty || canJoinQuorum ? nil : .minority(member)
    }
}

extension Wait.Reason {
    fileprivate var isMessage: Bool { if case .messages = self { true } else { false } }

    /// The members that have to run for a leg to end.
    fileprivate var members: [MemberID] {
        switch self {
        case .fsync(let members): Array(members.prefix(1))
        case .electionTimer(let member): [member]
        case .messages(let members): members.sorted()
        case .lostMessage, .frozen, .voters, .minority: []
        }
    }
}
