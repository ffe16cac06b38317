// CutLinks.swift: which links an experiment has cut, from the reports of their ends.
//
// Each member reports the members that it cannot reach, and a link is cut as long as one of its ends says so. A member
// that is down reports nothing. The reports of a paused one appear only when it continues, so until then the other end
// decides.
//
// READ NEXT  Causes.swift

package import Identifiers
package import Trace

package struct CutLinks: Sendable {
    /// How one member's report changed the set of cut links.
    package enum Change: Sendable {
        /// The first group, which has lost the most links, is cut off from the second.
        case cut([MemberID], from: [MemberID])
        /// A member can reach these peers again, but other links are still cut.
        case healed(MemberID, towards: [MemberID])
        case allHealed
    }

    /// The last report of each process.
    private var unreachable: [MemberID: Set<MemberID>] = [:]
    private var paused: Set<MemberID> = []
    private var removed: Set<MemberID> = []

    /// The members from which this one is cut off. A member that has left the cluster has no links.
    package func peers(of member: MemberID) -> Set<MemberID> {
        if removed.contains(member) { return [] }
        let reporters = unreachable.filter { $0.value.contains(member) }.keys
        return unreachable[member, default: []].union(reporters).subtracting(removed)
    }

    /// Applies the next event of any member.
    mutating func apply(_ record: TraceRecord) -> Change? {
        let member = record.member
        switch record.event {
        case .faultInjected(let report) where report.isAboutLinks:
            let cutBefore = peers(of: member)
            unreachable[member] = Set(report.unreachable)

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
    /// Whether it lists all members that its member cannot reach.
    package var isAboutLinks: Bool { fault == .linksCut || fault == .linksHealed }
}
