// ManualCorruption.swift: a person corrupts the files of a member, and starts it again.
//
// The simulator demands that a member finds everything that it had synced (SyncedState.swift). After such corruption it
// cannot, so only the member's own checks decide whether it starts.
//
// READ NEXT  SyncedState.swift

package import Disk
package import Identifiers
import MemberStorage
import Membership

extension Cluster {
    /// Changes the disk of a member that is down.
    package func corruptDisk(of id: MemberID, _ change: (SimulatedDisk) throws(DiskError) -> Void) throws(DiskError) {
        let member = member(id)
        precondition(!member.isUp, "member \(id) uses its disk")
        member.synced = SyncedState()
        member.failure = nil
        try change(member.disk)
    }

    /// Like a server, a member without a log first asks the others whether it has run before (Joining.swift).
    package func startUnlessDataIsLost(_ id: MemberID) {
        let startingMember = member(id)
        let isLogMissing = (try? startingMember.directory.hasLog()) == false
        guard isLogMissing else { return start(id) }

        // If every member has lost its data, this is the start of a new cluster. Its members have to publish their
        // client URLs, because that's the only evidence of which ones have run in it.
        let anyMemberHasData = ids.contains { member($0).hasData }
        if !anyMemberHasData { settings.announces = true }

        // Ask each reachable member whether it has seen this one before.
        let reachableIDs = ids.filter { member($0).isRunning && !network.cutLinks.contains(Link(from: id, to: $0)) }
        let errors = reachableIDs.compactMap { otherID in
            // A real server publishes its client URLs after its first election, but scripted runs omit those log
            // entries. There we assume that all members have run once the log has grown beyond its initial entries.
            let otherMember = member(otherID)
            let allHaveRun = !settings.announces && !otherMember.hasNewLog
            return rejoinError(of: otherMember, toReturnOf: peer(id), allHaveRun: allHaveRun)
        }
        startingMember.failure = errors.first
        if errors.isEmpty { start(id) }
    }
}
