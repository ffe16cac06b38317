// StateChanges.swift: what changed from one cluster state of a run to the next.
//
// A run is a sequence of cluster states (ClusterState.swift). We find changes such as "n1 crashes" by comparing each
// cluster state with the one before, instead of reading them off the trace. That way it makes no difference whether a
// fault was injected or only observed, and a caption can't disagree with the states that are drawn next to it. The
// timeline's notes and an episode's fault steps both come from here.
//
// READ NEXT  TraceGaps.swift

package import Identifiers
import Trace

/// One difference between a cluster state and the next, in either a member or the network.
package struct StateChange {
    package enum Kind: Hashable {
        case added(isLearner: Bool), promoted, removed
        case started, crashed, stopped, restarted, paused, resumed
        /// A gap in the member's trace begins or ends.
        case becameUnknown, becameKnown
        case impaired(Impairment), recovered(Impairment)
        case won(Term), steppedDown
        /// The member was already the leader when its trace began or resumed.
        case leads(Term)
        case diskSlowed(milliseconds: Int), diskHung, diskRecovered
        /// A delay of 0 ends the previous one.
        case delayed(milliseconds: Int)
        case cut([MemberLink]), restored([MemberLink])
    }

    package let kind: Kind
    /// The member that changed, or `.none` for a change to the links.
    package let member: MemberID
    /// When the change began, in nanoseconds.
    package let moment: Int64
    package let before: ClusterState
    /// The first cluster state in which the change is complete.
    package let after: Interval<ClusterState>

    /// Whether something broke.
    package var isFault: Bool {
        switch kind {
        case .crashed, .stopped, .paused, .impaired, .diskSlowed, .diskHung, .cut: true
        case .delayed(let milliseconds): milliseconds > 0
        default: false
        }
    }

    /// Whether the member stopped taking part, rather than just getting slower.
    var stopsMember: Bool { [.crashed, .stopped, .paused].contains(kind) || isObserved }

    /// Whether a fault ended.
    package var isRecovery: Bool {
        switch kind {
        case .restarted, .resumed, .recovered, .diskRecovered, .restored, .delayed(milliseconds: 0): true
        default: false
        }
    }

    /// The member, or both ends of every link.
    package var members: [MemberID] {
        switch kind {
        case .cut(let links), .restored(let links): links.flatMap { [$0.one, $0.other] }
        default: [member]
        }
    }

    /// Whether it's the start of a fault that we only know from its symptoms.
    package var isObserved: Bool {
        guard case .impaired = kind else { return false }
        return true
    }

    /// Whether this is a silence that may have begun much earlier. Without a leader, nobody talks to a follower, so its
    /// silence only shows when somebody campaigns.
    package var isLateDiscovery: Bool {
        guard case .impaired(let impairment) = kind, impairment.isSilence else { return false }
        return before.leader == nil && !affectsLeader
    }

    /// Whether the change involves the member that was the leader just before it.
    package var affectsLeader: Bool { members.contains { $0 == before.newestLeader } }
}

/// The network connection between two members.
package struct MemberLink: Hashable {
    package let one: MemberID
    package let other: MemberID
}

extension [Interval<ClusterState>] {
    /// Each member reports its part of a network change separately. We merge reports within this many nanoseconds.
    private static var linkMergeWindow: Int64 { 200_000_000 }

    /// The cluster state at a moment. A moment outside the run gets the nearest one, or an empty one if there are none.
    package func clusterState(at moment: Int64) -> ClusterState {
        let firstLater = partitioningIndex { $0.start > moment }
        let nearest = self[..<firstLater].last ?? first
        return nearest?.value ?? ClusterState()
    }

    /// All changes to these members and the links between them, oldest first.
    package func changes(of members: [MemberID]) -> [StateChange] {
        (memberChanges(of: members) + linkChanges(among: members)).sorted { $0.moment < $1.moment }
    }

    private func memberChanges(of members: [MemberID]) -> [StateChange] {
        var changes: [StateChange] = []
        var previous = ClusterState()
        var isPastStartup = false
        for current in self {
            for member in members {
                guard let state = current.value.members[member] else { continue }
                for kind in state.changes(from: previous.members[member], isPastStartup: isPastStartup) {
                    changes.append(
                        StateChange(kind: kind, member: member, moment: current.start, before: previous, after: current)
                    )
                }
            }
            isPastStartup = isPastStartup || current.value.members.values.contains(where: \.leads)
            previous = current.value
        }
        return changes
    }

    private func linkChanges(among members: [MemberID]) -> [StateChange] {
        var changes: [StateChange] = []
        for (previous, current) in zip(map(\.value), dropFirst()) {
            for kind in current.value.linkChanges(from: previous, among: members) {
                // We keep extending the last change until every member has reported its part of it.
                if let last = changes.last, current.start - last.moment <= Self.linkMergeWindow,
                    let merged = last.kind.merged(with: kind)
                {
                    changes[changes.count - 1] = StateChange(
                        kind: merged, member: .none, moment: last.moment, before: last.before, after: current)
                } else {
                    changes.append(
                        StateChange(kind: kind, member: .none, moment: current.start, before: previous, after: current))
                }
            }
        }
        return changes
    }
}

extension StateChange.Kind {
    /// Combines two changes that both cut links or both restore them. Returns nil for any other pair.
    fileprivate func merged(with next: Self) -> Self? {
        switch (self, next) {
        case (.cut(let links), .cut(let nextLinks)): .cut(links + nextLinks)
        case (.restored(let links), .restored(let nextLinks)): .restored(links + nextLinks)
        default: nil
        }
    }
}

extension ClusterState {
    /// Of the members that consider themselves leader, the one with the highest term. It may lack a quorum.
    package var newestLeader: MemberID? {
        let leaders = members.filter(\.value.leads)
        return leaders.max { ($0.value.term, $0.key) < ($1.value.term, $1.key) }?.key
    }

    /// Whether fault injection has cut the link between two members.
    package func isCut(_ member: MemberID, from peer: MemberID) -> Bool {
        members[member]?.unreachable.contains(peer) == true
    }

    /// The cut links between these members, each listed once.
    package func cutLinks(among members: [MemberID]) -> [MemberLink] {
        var links: [MemberLink] = []
        for (index, member) in members.enumerated() {
            for peer in members[index...] where isCut(member, from: peer) {
                links.append(MemberLink(one: member, other: peer))
            }
        }
        return links
    }

    /// The groups of members that can reach each other. Nil if they overlap, so it isn't a clean partition.
    package func sides(among memberIDs: [MemberID]) -> [[MemberID]]? {
        // Leave out members that are down and have no cut links, or they'd appear to be on every side.
        let participants = memberIDs.filter { member in
            guard let state = members[member] else { return false }
            return state.isUp || !state.unreachable.isEmpty
        }

        var sides: [[MemberID]] = []
        for member in participants {
            let side = participants.filter { !isCut(member, from: $0) }
            if !sides.contains(side) { sides.append(side) }
        }
        let areDisjoint = sides.joined().count == participants.count
        return areDisjoint ? sides : nil
    }

    fileprivate func linkChanges(from previous: ClusterState, among memberIDs: [MemberID]) -> [StateChange.Kind] {
        // A member's cuts also vanish when it goes down or is removed, but that heals nothing. So we only compare the
        // members that didn't come or go.
        let possiblyUp: [MemberState.Presence?] = [.running, .paused, .unknown]
        let stableMembers = memberIDs.filter { member in
            let before = previous.members[member]?.presence
            let after = members[member]?.presence
            return before == after || (possiblyUp.contains(before) && possiblyUp.contains(after))
        }

        let cutBefore = previous.cutLinks(among: stableMembers)
        let cutNow = cutLinks(among: stableMembers)
        let restored = cutBefore.filter { !cutNow.contains($0) }
        let newlyCut = cutNow.filter { !cutBefore.contains($0) }

        var changes: [StateChange.Kind] = []
        if !restored.isEmpty { changes.append(.restored(restored)) }
        if !newlyCut.isEmpty { changes.append(.cut(newlyCut)) }
        return changes
    }
}

extension MemberState {
    /// How this state differs from `previous`, which is nil if the member wasn't in the previous cluster state.
    /// `isPastStartup` is false until the cluster has had a leader. Members are expected to appear until then, so we
    /// don't report it.
    fileprivate func changes(from previous: MemberState?, isPastStartup: Bool) -> [StateChange.Kind] {
        var changes: [StateChange.Kind] = []
        if let change = presenceChange(from: previous, isPastStartup: isPastStartup) { changes.append(change) }
        guard isUp else { return changes }

        // Compare a new member with a blank state, which has no leadership and no faults.
        let previous = previous ?? MemberState(.notStarted)
        if impairment != previous.impairment {
            if let ended = previous.impairment, hasRecovered { changes.append(.recovered(ended)) }
            if let impairment { changes.append(.impaired(impairment)) }
        }

        // We only know that a new leader has just won if we also saw it in the previous cluster state.
        let isNewLeader = leads && (!previous.leads || previous.term != term)
        if isNewLeader { changes.append(previous.isUp ? .won(term) : .leads(term)) }
        // A leader without a trace may have crashed and restarted instead.
        if previous.leads, !leads, !isInferred { changes.append(.steppedDown) }
        if previous.isLearner, !isLearner { changes.append(.promoted) }

        if delay != previous.delay { changes.append(.delayed(milliseconds: delay)) }
        if disk != previous.disk {
            switch disk {
            case .slowDisk(let milliseconds): changes.append(.diskSlowed(milliseconds: milliseconds))
            case .hangingDisk: changes.append(.diskHung)
            default: changes.append(.diskRecovered)
            }
        }
        return changes
    }

    /// What happened to the member's process, or nil if there's nothing to report.
    private func presenceChange(from previous: MemberState?, isPastStartup: Bool) -> StateChange.Kind? {
        guard previous?.presence != presence else { return nil }
        return switch (previous?.presence, presence) {
        case (nil, .notStarted), (nil, .unknown): isPastStartup ? .added(isLearner: isLearner) : nil
        case (nil, .running), (.notStarted, .running): isPastStartup ? .started : nil
        // A member that has no term yet is new, rather than emerging from a gap in its trace.
        case (.unknown, .running) where term == .zero: isPastStartup ? .started : nil
        case (.unknown, .running): isPastStartup && !isInferred ? .becameKnown : nil
        case (.paused, .running): .resumed
        case (_, .running): .restarted
        case (_, .paused): .paused
        case (_, .crashed): .crashed
        case (_, .stopped): .stopped
        case (_, .silent): previous?.impairment == .silent ? nil : .impaired(.silent)
        case (_, .removed): .removed
        case (_, .unknown): .becameUnknown
        case (_, .notStarted): nil
        }
    }
}

extension CausalHistory {
    /// The only member that reported a cut even though all its ends were running, or nil if that's not the case. Such a
    /// cut may be one-way: all we know is that this member's outgoing messages were dropped.
    package func onlySender(affectedBy cut: StateChange) -> MemberID? {
        guard cut.members.allSatisfy({ cut.after.value.members[$0]?.presence == .running }) else { return nil }
        let reports = faults.filter { fault in
            guard case .link(let peer) = fault.target, cut.members.contains(peer) else { return false }
            return (0..<Self.linkReportWindow).contains(fault.since - cut.moment)
        }
        let reporters = Set(reports.map(\.member))
        return reporters.count == 1 ? reporters.first : nil
    }
}
