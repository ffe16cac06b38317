// ActiveFaults.swift: what was wrong with a member at a given point in a run.
//
// To explain why a member fell behind or an election began, an episode needs to know what was broken at the time. There
// are two ways to ask. An `Obstacle` sums up one member's condition in a cluster state. The other queries return or
// classify individual faults (InjectedFaults.swift), which are crashes, stops, pauses, cut network links and slow or
// hung disks. An event is an index into the history.
//
// READ NEXT  Symptoms.swift

package import Identifiers
import Trace

/// What keeps a member from receiving or storing log entries.
package enum Obstacle: Hashable {
    case down, paused, removed, notStarted
    /// A problem that we deduced from the members' observations.
    case observed(Impairment)
    /// The member's trace has ended, but nobody saw its process exit.
    case frozenOrDown
    /// A network partition has left the member alone, or without a quorum.
    case isolated, inMinority
    case noLink(to: [MemberID])
    case hangingDisk

    var isDiskProblem: Bool { self == .hangingDisk || self == .observed(.waitingForDisk) }
}

extension ClusterState {
    /// The member's most severe obstacle. Nil if it has none, or its state is unknown.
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

        // The process is running, so check its network and disk. A member that isn't applying entries can still
        // store them.
        if isIsolated(member) { return .isolated }
        if isInMinority(member) { return .inMinority }
        if let impairment = state.impairment, impairment != .notApplying { return .observed(impairment) }
        if state.disk == .hangingDisk { return .hangingDisk }
        let unreachablePeers = lostLinks(of: member)
        return unreachablePeers.isEmpty ? nil : .noLink(to: unreachablePeers)
    }
}

extension Fault {
    package var isLinkFault: Bool { target != .process && !target.isDisk }

    /// The faulty member and, for a cut link, the member at the other end.
    fileprivate var affectedMembers: [MemberID] {
        guard case .link(let peer) = target else { return [member] }
        return [member, peer]
    }

    /// Whether any of `faults` cuts the link between two members, in either direction.
    package static func isCut(_ member: MemberID, from peer: MemberID, by faults: [Fault]) -> Bool {
        faults.contains { fault in
            (fault.member == member && fault.target == .link(to: peer))
                || (fault.member == peer && fault.target == .link(to: member))
        }
    }
}

extension CausalHistory {
    /// The faults that are active at `event`, including one that begins with it.
    package func faults(lastingAt event: Int) -> [Fault] {
        faults(lastingAt: moment(of: event))
    }

    /// The faults that are active at the moment `now`.
    func faults(lastingAt now: Int64) -> [Fault] {
        faults.filter { fault in
            guard fault.since <= now else { return false }

            // Once a member has been removed from the cluster, its faults and its links no longer matter. We only
            // keep the stop that the removal itself caused.
            let affectsRemovedMember = fault.affectedMembers.contains { isRemoved($0, at: now) }
            if affectsRemovedMember, !isStopAfterRemoval(fault.begin) { return false }

            guard let end = fault.end else { return true }
            return now < moment(of: end)
        }
    }

    // MARK: - Cut links

    /// Each member reports a network change separately. We treat reports within this many nanoseconds (500 ms) as
    /// one change.
    static let linkReportWindow: Int64 = 500_000_000

    /// Whether a link stays cut after `fault` ends, because the other end is still dropping messages.
    func isStillCut(after fault: Fault) -> Bool {
        guard case .link(let peer) = fault.target, let end = fault.end else { return false }
        return Fault.isCut(fault.member, from: peer, by: faults(lastingAt: end))
    }

    /// Whether `fault` is a late report of a link that was cut earlier. Members make such reports when they resume
    /// after a pause or restart.
    package func wasAlreadyCut(_ fault: Fault) -> Bool {
        guard case .link(let peer) = fault.target else { return false }
        let olderFaults = faults(lastingAt: fault.begin).filter { $0.since < fault.since &- Self.linkReportWindow }
        let beganDuringPause = fault.since < moment(of: fault.begin)
        return beganDuringPause || Fault.isCut(fault.member, from: peer, by: olderFaults)
    }

    // MARK: - Pauses and stops

    package func isPause(_ fault: Fault) -> Bool { payload(FaultInjected.self, at: fault.begin)?.fault == .pause }

    package func isGracefulStop(_ event: Int) -> Bool { payload(MemberStopped.self, at: event) != nil }

    /// Whether `event` is a member stopping because it has learned of its removal. A member that's down never does
    /// that, so use `isRemoved` to find out whether a member was removed.
    package func isStopAfterRemoval(_ event: Int) -> Bool { payload(MemberStopped.self, at: event)?.isRemoval == true }

    /// A leader transfers its leadership before a graceful stop. Returns the event that began that transfer, or nil
    /// if there was none or `stop` isn't a graceful stop.
    package func leadershipTransfer(before stop: Int) -> Int? {
        guard isGracefulStop(stop) else { return nil }

        // We assume that an older transfer is unrelated to the stop. The event limit bounds the cost under load.
        let maxAgeNanoseconds: Int64 = 2_000_000_000
        let maxEvents = 20_000
        let recentEvents = events(before: stop, limit: maxEvents).prefix {
            moment(of: stop) &- moment(of: $0) < maxAgeNanoseconds
        }
        return recentEvents.first { event in
            guard let transfer = payload(TransferChanged.self, at: event) else { return false }
            return transfer.target != .none
        }
    }
}
