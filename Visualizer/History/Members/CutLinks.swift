// CutLinks.swift: tracks which network links are cut by fault injection.
//
// No single event describes a partition. Instead, each member reports the peers that it can't reach whenever that list
// changes, and we consider a link cut as long as either end lists the other. From those reports, this file derives
// changes that make sense to a reader, such as "n3 is cut off from n1 and n2".
//
// A member's report is dropped when its process exits. A paused member's new reports only appear once it resumes, so
// until then we go by the other end of the link.
//
// READ NEXT  ActiveFaults.swift

package import Identifiers
package import Trace

/// The cut links, as of the last event passed to `apply`.
package struct CutLinks: Sendable {
    /// How one member's report changed the set of cut links.
    package enum Change: Sendable {
        /// The first group, which has lost the most links, is cut off from the second.
        case cut([MemberID], from: [MemberID])
        /// A member can reach these peers again, but other links are still cut.
        case healed(MemberID, towards: [MemberID])
        case allHealed
    }

    /// The peers that each member last reported as unreachable.
    private var unreachable: [MemberID: Set<MemberID>] = [:]
    private var paused: Set<MemberID> = []
    private var removed: Set<MemberID> = []

    /// The peers that a member is cut off from. A member that was removed from the cluster has no links to cut.
    package func peers(of member: MemberID) -> Set<MemberID> {
        if removed.contains(member) { return [] }
        let reporters = unreachable.filter { $0.value.contains(member) }.keys
        return unreachable[member, default: []].union(reporters).subtracting(removed)
    }

    /// Applies the history's next event. Returns nil unless it's a report that cuts or heals a link.
    mutating func apply(_ record: TraceRecord) -> Change? {
        let member = record.member
        switch record.event {
        case .faultInjected(let report) where report.isAboutLinks:
            let cutBefore = peers(of: member)
            unreachable[member] = Set(report.unreachable)

            // A paused peer can't report that its end has healed, so update its list for it.
            for peer in paused where !report.unreachable.contains(peer) { unreachable[peer]?.remove(member) }
            return describeChange(at: member, cutBefore: cutBefore)
        case .faultInjected(let report) where report.fault == .pause: paused.insert(member)
        case .faultInjected(let report) where report.fault == .resume: paused.remove(member)
        case .faultInjected(let report) where report.fault.isCrash: forgetProcess(of: member)
        case .memberStopped(let stopped):
            if stopped.isRemoval { removed.insert(member) }
            forgetProcess(of: member)
        default: break
        }
        return nil
    }

    private func describeChange(at member: MemberID, cutBefore: Set<MemberID>) -> Change? {
        let cutNow = peers(of: member)
        guard cutBefore != cutNow else { return nil }

        let members = Set(unreachable.values.joined()).union(unreachable.keys).sorted()
        if members.allSatisfy({ peers(of: $0).isEmpty }) { return .allHealed }
        if cutNow.isSubset(of: cutBefore) { return .healed(member, towards: cutBefore.subtracting(cutNow).sorted()) }

        // Describe the cut from the end that has lost the most links. If n3 is isolated, n2 only reports that it can't
        // reach n3, but "n3 is cut off from n1 and n2" is the better summary.
        var farSide = cutNow
        for peer in cutNow.subtracting(cutBefore).sorted() {
            let cutFromPeer = peers(of: peer)
            if cutFromPeer.count > farSide.count { farSide = cutFromPeer }
        }
        let nearSide = members.filter { peers(of: $0) == farSide }
        return .cut(nearSide, from: farSide.sorted())
    }

    private mutating func forgetProcess(of member: MemberID) {
        unreachable[member] = nil
        paused.remove(member)
    }
}

extension FaultInjected {
    /// Whether this event cuts or heals links. If so, `unreachable` lists every peer that its member now can't reach.
    package var isAboutLinks: Bool { fault == .linksCut || fault == .linksHealed }
}
