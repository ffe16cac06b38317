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

    package init() {}

    /// The members from which this one is cut off. A member that has left the cluster has no links.
    package func peers(of member: MemberID) -> Set<MemberID> {
        if removed.contains(member) { return [] }
        let reporters = unreachable.filter { $0.value.contains(member) }.keys
        return unreachable[member, default: []].union(reporters).subtracting(removed)
    }

    /// Applies the next event of any member. Returns false if it cannot have changed a link.
    package mutating func apply(_ record: TraceRecord) -> Bool {
        let member = record.member
        switch record.event {
        case .faultInjected(let report) where report.isAboutLinks:
            unreachable[member] = Set(report.unreachable)
            for peer in paused where !report.unreachable.contains(peer) { unreachable[peer]?.remove(member) }
        case .faultInjected(let fault) where fault.fault == .pause: paused.insert(member)
        case .faultInjected(let fault) where fault.fault == .resume: paused.remove(member)
        case .faultInjected(let fault) where fault.fault.isCrash: end(member)
        case .memberStopped(let stopped):
            if stopped.reason == "removed from the cluster" { removed.insert(member) }
            end(member)
        default: return false
        }
        return true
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
