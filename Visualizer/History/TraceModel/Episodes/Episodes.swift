// Episodes.swift: the account of what happened, which diagrams only put into words.
//
//     ElectionEpisode   a disturbance, the campaigns after it, and who led in the end
//     WriteEpisode      one write: the reply to the client, and what became of the entry
//     ReadEpisode       one read: who confirmed the leader, and the result
//     RepairEpisode     a log that differed from the leader's, and how it became equal
//     KeyLives          the values of the keys, and what wrote or deleted each
//
// An outcome holds at the end of the traces. What the traces do not show is nil, or a case of its own. This file has what
// all episodes share: the members, what kept them from working, and whether they broke a rule.
//
// READ NEXT  ClientRequest.swift

package import Identifiers
import Trace

/// What keeps a member from receiving or storing entries.
package enum Obstacle: Hashable {
    case down, paused, removed, notStarted
    case observed(Impairment)
    /// Its trace has ended, and nobody saw its process die.
    case frozenOrDown
    case isolated, inMinority
    case noLink(to: [MemberID])
    case hangingDisk

    var isDiskProblem: Bool { self == .hangingDisk || self == .observed(.waitingForDisk) }
}

extension Phase {
    /// A member's most severe obstacle.
    package func obstacle(of member: MemberID) -> Obstacle? {
        guard let state = members[member] else { return nil }
        switch state.presence {
        case .crashed, .stopped: return .down
        case .paused: return .paused
        case .removed: return .removed
        case .notStarted: return .notStarted
        case .silent: return .frozenOrDown
        case .unknown: return nil
        case .running: break
        }
        if isIsolated(member) { return .isolated }
        if isInMinority(member) { return .inMinority }
        if let impairment = state.impairment, impairment != .notApplying { return .observed(impairment) }
        if state.disk == .hangingDisk { return .hangingDisk }
        return lostLinks(of: member).isEmpty ? nil : .noLink(to: lostLinks(of: member))
    }
}

/// Proof that the members broke a rule of Raft, as those of a disaster or of a student do. A diagram of such traces
/// must not conclude anything from Raft's guarantees.
package enum SafetyViolation {
    case twoLeaders([MemberID], Term)
    case twoEntries([MemberID], LogIndex)
}

extension Fault {
    package var isLinkFault: Bool { target != .process && !target.isDisk }

    /// Its member, and the other end of its link.
    fileprivate var members: [MemberID] { if case .link(let peer) = target { [member, peer] } else { [member] } }

    package static func isCut(_ one: MemberID, from other: MemberID, by faults: [Fault]) -> Bool {
        faults.contains {
            $0.member == one && $0.target == .link(to: other) || $0.member == other && $0.target == .link(to: one)
        }
    }
}

extension CausalHistory {
    package var members: [MemberID] { Set(lanes.map(\.member)).sorted() }

    /// The names that members reported when they started. A member that recorded no trace is named by the others.
    package var names: [MemberID: String] {
        var names: [MemberID: String] = [:]
        for event in 0..<count {
            if let name = payload(MemberStarted.self, at: event)?.name, !name.isEmpty {
                names[member(at: event)] = name
            }
            if let named = payload(MemberNamed.self, at: event) { names[named.peer] = names[named.peer] ?? named.name }
        }
        return names
    }

    package func member(at event: Int) -> MemberID { lanes[lane(of: event)].member }

    package var safetyViolation: SafetyViolation? {
        var leaders: [Term: MemberID] = [:]
        var applied: [LogIndex: (term: Term, member: MemberID)] = [:]
        for lane in lanes where !lane.isInferred {
            for event in lane.events {
                if let change = payload(RoleChanged.self, at: event), change.role == .leader {
                    let other = leaders.updateValue(lane.member, forKey: change.term)
                    if let other, other != lane.member { return .twoLeaders([other, lane.member], change.term) }
                } else if let entry = payload(EntryApplied.self, at: event) {
                    let other = applied.updateValue((entry.term, lane.member), forKey: entry.index)
                    if let other, other.term != entry.term {
                        return .twoEntries([other.member, lane.member], entry.index)
                    }
                }
            }
        }
        return nil
    }

    /// The earlier events of the same process, newest first.
    func events(before event: Int, limit: Int) -> some Collection<Int> {
        (lanes[lane(of: event)].events.lowerBound..<event).suffix(limit).reversed()
    }

    /// The later events of the same process.
    func events(after event: Int, limit: Int) -> Range<Int> {
        (event..<lanes[lane(of: event)].events.upperBound).dropFirst().prefix(limit)
    }

    func roleChange(before event: Int) -> Int? {
        events(before: event, limit: .max).first { kinds[$0] == RoleChanged.kind.number }
    }

    func roleChange(after event: Int) -> Int? {
        events(after: event, limit: .max).first { kinds[$0] == RoleChanged.kind.number }
    }

    /// The voters, as far as a member knows them. If the trace does not say, all members.
    package func voters(of replica: Replica?) -> [MemberID] {
        let voters = replica?.configuration.voters ?? []
        return voters.isEmpty ? members : voters
    }

    /// Whether a member kept running for a while after an event. A reply that is missing then is not merely late.
    package func isLongAgo(_ event: Int) -> Bool {
        let last = lanes[lane(of: event)].events.upperBound - 1
        return moment(of: last) &- moment(of: event) > 300_000_000
    }

    /// A healthy cluster finishes any exchange of messages within this many nanoseconds.
    static let noticeableTime: Int64 = 20_000_000

    func isNoticeablyLater(_ event: Int, than other: Int) -> Bool {
        moment(of: event) &- moment(of: other) > Self.noticeableTime
    }

    /// The faults that last at an event, including one that begins with it.
    /// The faults of a member and of its links no longer matter once it is removed, so its removal ends them.
    package func faults(lastingAt event: Int) -> [Fault] {
        faults(lastingAt: moment(of: event))
    }

    func faults(lastingAt now: Int64) -> [Fault] {
        faults.filter { fault in
            fault.since <= now
                && (!fault.members.contains { isRemoved($0, at: now) }
                    || isStopAfterRemoval(fault.begin))
                && fault.end.map { now < moment(of: $0) } ?? true
        }
    }

    /// The nanoseconds in which all members report one change of the network.
    static let linkReportWindow: Int64 = 500_000_000

    /// Whether a link stays cut after the end of this fault, because its other end still drops the messages.
    func isStillCut(after fault: Fault) -> Bool {
        guard case .link(let peer) = fault.target, let end = fault.end else { return false }
        return Fault.isCut(fault.member, from: peer, by: faults(lastingAt: end))
    }

    /// Whether a fault only repeats an old cut. A member reports that when it continues after a pause, or has started again.
    package func wasAlreadyCut(_ fault: Fault) -> Bool {
        guard case .link(let peer) = fault.target else { return false }
        let older = faults(lastingAt: fault.begin).filter { $0.since < fault.since &- Self.linkReportWindow }
        return fault.since < moment(of: fault.begin) || Fault.isCut(fault.member, from: peer, by: older)
    }

    package func isPause(_ fault: Fault) -> Bool { payload(FaultInjected.self, at: fault.begin)?.fault == .pause }

    package func isGracefulStop(_ event: Int) -> Bool { payload(MemberStopped.self, at: event) != nil }

    /// A member stops itself when it learns of its removal. One that is down never does, so use `isRemoved` to ask about a member.
    package func isStopAfterRemoval(_ event: Int) -> Bool { payload(MemberStopped.self, at: event)?.isRemoval == true }

    /// A leader hands over before an orderly stop. This is the event with which it began to, if `stop` is such a stop.
    package func leadershipTransfer(before stop: Int) -> Int? {
        guard isGracefulStop(stop) else { return nil }
        return events(before: stop, limit: 20_000)
            .prefix { moment(of: stop) &- moment(of: $0) < 2_000_000_000 }
            .first { payload(TransferChanged.self, at: $0).map { $0.target != .none } == true }
    }
}
