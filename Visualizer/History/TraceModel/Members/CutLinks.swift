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

    /// What the report of one member has changed.
    package enum Change: Sendable {
        /// The first list has the members that have lost most links. If n3 is isolated, n2 reports only that it cannot reach n3.
        case cut([MemberID], from: [MemberID])
        case healed(MemberID, towards: [MemberID])
        case allHealed
    }

    /// Applies the next event of any member.
    mutating func apply(_ record: TraceRecord) -> Change? {
        let member = record.member
        switch record.event {
        case .faultInjected(let report) where report.isAboutLinks:
            let old = peers(of: member)
            unreachable[member] = Set(report.unreachable)
            for peer in paused where !report.unreachable.contains(peer) { unreachable[peer]?.remove(member) }
            return change(at: member, from: old)
        case .faultInjected(let fault) where fault.fault == .pause: paused.insert(member)
        case .faultInjected(let fault) where fault.fault == .resume: paused.remove(member)
        case .faultInjected(let fault) where fault.fault.isCrash: end(member)
        case .memberStopped(let stopped):
            if stopped.isRemoval { removed.insert(member) }
            end(member)
        default: break
        }
        return nil
    }

    private func change(at member: MemberID, from old: Set<MemberID>) -> Change? {
        let new = peers(of: member)
        guard old != new else { return nil }
        let members = Set(unreachable.values.joined()).union(unreachable.keys).sorted()
        if members.allSatisfy({ peers(of: $0).isEmpty }) { return .allHealed }
        if new.isSubset(of: old) { return .healed(member, towards: old.subtracting(new).sorted()) }
        let most = ([member] + new.subtracting(old).sorted()).map(peers).max { $0.count < $1.count } ?? new
        return .cut(members.filter { peers(of: $0) == most }, from: most.sorted())
    }

    private mutating func end(_ member: MemberID) {
        unreachable[member] = nil
        paused.remove(member)
    }
}

extension FaultInjected {
    /// Whether it lists all members that its member cannot reach.
    package var isAboutLinks: Bool { fault == .linksCut || fault == .linksHealed }
}
