// PhaseChanges.swift: what changed from one phase of a run to the next.
//
// We find events such as "n1 crashes" by comparing each phase with the one before, instead of reading them off the
// trace. That way it makes no difference whether a fault was injected or only observed, and a caption can't disagree
// with the lanes. The timeline's notes and the fault steps of an episode both come from here.
//
// READ NEXT  RunSummary.swift

package import Identifiers
import Trace

package struct PhaseChange {
    package enum Kind: Hashable {
        case added(isLearner: Bool), promoted, removed
        case started, crashed, stopped, restarted, paused, resumed
        case becameUnknown, becameKnown
        case impaired(Impairment), recovered(Impairment)
        case won(Term), steppedDown
        /// The member was already leader when its record began.
        case leads(Term)
        case diskSlowed(milliseconds: Int), diskHung, diskRecovered
        /// A delay of 0 ends the previous one.
        case delayed(milliseconds: Int)
        case cut([MemberLink]), restored([MemberLink])
    }

    package let kind: Kind
    /// It's `.none` for a change to the links.
    package let member: MemberID
    package let moment: Int64
    package let before: Phase
    /// The first phase in which the change is complete.
    package let after: Interval<Phase>

    /// Whether something broke.
    package var isFault: Bool {
        switch kind {
        case .crashed, .stopped, .paused, .impaired, .diskSlowed, .diskHung, .cut: true
        case .delayed(let milliseconds): milliseconds > 0
        default: false
        }
    }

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
    package var isObserved: Bool { if case .impaired = kind { true } else { false } }

    /// Without a leader nobody talks to a follower, so its silence only shows when somebody campaigns. It may have begun
    /// much earlier.
    package var isLateDiscovery: Bool {
        [.impaired(.silent), .impaired(.unanswered)].contains(kind) && before.leader == nil && !affectsLeader
    }

    package var affectsLeader: Bool { members.contains { $0 == before.newestLeader } }
}

/// The network connection between two members.
package struct MemberLink: Hashable {
    package let one: MemberID
    package let other: MemberID
}

extension [Interval<Phase>] {
    /// The members report one network change one after the other, within this many nanoseconds.
    private static var reportingTime: Int64 { 200_000_000 }

    package func phase(at moment: Int64) -> Phase {
        (self[..<partitioningIndex { $0.start > moment }].last ?? first)?.value ?? Phase()
    }

    /// All changes to these members and the links between them, oldest first.
    package func changes(of members: [MemberID]) -> [PhaseChange] {
        (memberChanges(of: members) + linkChanges(among: members)).sorted { $0.moment < $1.moment }
    }

    private func memberChanges(of members: [MemberID]) -> [PhaseChange] {
        var found: [PhaseChange] = []
        var hasStarted = false
        for (old, new) in zip([Phase()] + map(\.value), self) {
            for member in members {
                let kinds = new.value.members[member]?.changes(from: old.members[member], hasStarted: hasStarted) ?? []
                found += kinds.map { PhaseChange(kind: $0, member: member, moment: new.start, before: old, after: new) }
            }
            hasStarted = hasStarted || new.value.members.values.contains(where: \.leads)
        }
        return found
    }

    private func linkChanges(among members: [MemberID]) -> [PhaseChange] {
        var found: [PhaseChange] = []
        for (old, new) in zip(map(\.value), dropFirst()) {
            for kind in new.value.linkChanges(from: old, among: members) {
                // We keep revising the last change until every member has reported its part of it.
                if let last = found.last, new.start - last.moment <= Self.reportingTime,
                    let whole = last.kind.merged(with: kind)
                {
                    found[found.count - 1] = PhaseChange(
                        kind: whole, member: .none, moment: last.moment, before: last.before, after: new)
                } else {
                    found.append(PhaseChange(kind: kind, member: .none, moment: new.start, before: old, after: new))
                }
            }
        }
        return found
    }
}

extension PhaseChange.Kind {
    fileprivate func merged(with next: Self) -> Self? {
        switch (self, next) {
        case (.cut(let some), .cut(let more)): .cut(some + more)
        case (.restored(let some), .restored(let more)): .restored(some + more)
        default: nil
        }
    }
}

extension Phase {
    /// Of the members that consider themselves leader, the one with the highest term. It may lack a quorum.
    package var newestLeader: MemberID? {
        members.filter(\.value.leads).max { ($0.value.term, $0.key) < ($1.value.term, $1.key) }?.key
    }

    package func isCut(_ one: MemberID, from other: MemberID) -> Bool {
        members[one]?.unreachable.contains(other) == true
    }

    package func cutLinks(among members: [MemberID]) -> [MemberLink] {
        members.enumerated().flatMap { index, member in
            members[index...].filter { isCut(member, from: $0) }.map { MemberLink(one: member, other: $0) }
        }
    }

    /// The groups of members that can reach each other. Nil if they overlap, so it isn't a clean partition.
    package func sides(among all: [MemberID]) -> [[MemberID]]? {
        let present = all.filter { member in members[member].map { $0.isUp || !$0.unreachable.isEmpty } == true }
        var sides: [[MemberID]] = []
        for member in present {
            let side = present.filter { !isCut(member, from: $0) }
            if !sides.contains(side) { sides.append(side) }
        }
        return sides.joined().count == present.count ? sides : nil
    }

    fileprivate func linkChanges(from old: Phase, among all: [MemberID]) -> [PhaseChange.Kind] {
        // Links also vanish from the record when a member goes down or is removed, which heals nothing.
        let steady = all.filter { member in
            let presences = [old, self].map { $0.members[member]?.presence }
            return presences[0] == presences[1]
                || presences.allSatisfy { $0 == .running || $0 == .paused || $0 == .unknown }
        }
        let before = old.cutLinks(among: steady)
        let after = cutLinks(among: steady)
        let restored = before.filter { !after.contains($0) }
        let cut = after.filter { !before.contains($0) }
        return (restored.isEmpty ? [] : [.restored(restored)]) + (cut.isEmpty ? [] : [.cut(cut)])
    }
}

extension MemberState {
    /// `hasStarted` is false until the cluster's first election, when it's no news that a member appears.
    fileprivate func changes(from old: MemberState?, hasStarted: Bool) -> [PhaseChange.Kind] {
        var found = presenceChange(from: old, hasStarted: hasStarted).map { [$0] } ?? []
        guard isUp else { return found }
        if impairment != old?.impairment {
            if let ended = old?.impairment, hasRecovered { found.append(.recovered(ended)) }
            if let impairment { found.append(.impaired(impairment)) }
        }
        if leads, old?.leads != true || old?.term != term {
            found.append(old?.isUp == true ? .won(term) : .leads(term))
        }
        if old?.leads == true, !leads { found.append(.steppedDown) }
        if old?.isLearner == true, !isLearner { found.append(.promoted) }
        if delay != old?.delay ?? 0 { found.append(.delayed(milliseconds: delay)) }
        switch disk {
        case old?.disk: break
        case .slowDisk(let milliseconds): found.append(.diskSlowed(milliseconds: milliseconds))
        case .hangingDisk: found.append(.diskHung)
        default: found.append(.diskRecovered)
        }
        return found
    }

    private func presenceChange(from old: MemberState?, hasStarted: Bool) -> PhaseChange.Kind? {
        switch (old?.presence, presence) {
        case (presence, _): nil
        case (nil, .notStarted), (nil, .unknown): hasStarted ? .added(isLearner: isLearner) : nil
        case (nil, .running), (.notStarted, .running),
            (.unknown, .running) where term == .zero:
            hasStarted ? .started : nil
        case (.unknown, .running): hasStarted && !isInferred ? .becameKnown : nil
        case (.paused, .running): .resumed
        case (_, .running): .restarted
        case (_, .paused): .paused
        case (_, .crashed): .crashed
        case (_, .stopped): .stopped
        case (_, .silent): old?.impairment == .silent ? nil : .impaired(.silent)
        case (_, .removed): .removed
        case (_, .unknown): .becameUnknown
        case (_, .notStarted): nil
        }
    }
}

extension CausalHistory {
    /// If only one running member reported a cut, all we know is that its own messages were dropped.
    package func onlySender(affectedBy cut: PhaseChange) -> MemberID? {
        guard cut.members.allSatisfy({ cut.after.value.members[$0]?.presence == .running }) else { return nil }
        let reports = faults.filter { fault in
            guard case .link(let peer) = fault.target, cut.members.contains(peer) else { return false }
            return (0..<Self.linkReportWindow).contains(fault.since - cut.moment)
        }
        return Set(reports.map(\.member)).count == 1 ? reports[0].member : nil
    }
}
