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
        let own = member(id)
        guard (try? own.directory.hasLog()) == false else { return start(id) }
        // If all members have lost their data, a new cluster begins. Its members must publish their client URLs,
        // because nothing else shows which of them have run in it.
        if !ids.contains(where: { member($0).hasData }) { settings.announces = true }
        let asked = ids.filter { member($0).isRunning && !network.cutLinks.contains(Link(from: id, to: $0)) }
        let objections = asked.compactMap {
            // Every server publishes its client URLs after its first election. A scripted run leaves these entries out.
            rejoinError(of: member($0), toReturnOf: peer(id), allHaveRun: !settings.announces && !member($0).hasNewLog)
        }
        own.failure = objections.first
        if own.failure == nil { start(id) }
    }
}
