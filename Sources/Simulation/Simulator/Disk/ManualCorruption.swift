// ManualCorruption.swift: lets a user corrupt or wipe a simulated member's files, and see whether it starts again.
//
// Normally the simulator reports a violation if a restarted member is missing anything it had fsynced
// (SyncedState.swift). That would be wrong after deliberate corruption, so we discard the simulator's record of what
// was fsynced. As on a real server, only the member's own checks then decide whether it starts.
//
// READ NEXT  SyncedState.swift

package import Disk
package import Identifiers
import MemberStorage
import Membership

extension Cluster {
    /// Runs `change` on a stopped member's disk, and stops expecting the member to recover what it had fsynced.
    package func corruptDisk(of id: MemberID, _ change: (SimulatedDisk) throws(DiskError) -> Void) throws(DiskError) {
        let member = member(id)
        precondition(!member.isUp, "member \(id) uses its disk")
        member.synced = SyncedState()
        member.failure = nil
        try change(member.disk)
    }

    /// Starts a member, unless it has lost its write-ahead log and another member knows that it has run before. In that
    /// case it stays down, with the reason in its `failure`. A real server makes the same check (Joining.swift),
    /// because a wiped member has forgotten the votes and entries that the others rely on.
    package func startUnlessDataIsLost(_ id: MemberID) {
        let startingMember = member(id)
        let isLogMissing = (try? startingMember.directory.hasLog()) == false
        guard isLogMissing else { return start(id) }

        // If every member has lost its data, this is the start of a new cluster. Its members have to publish their
        // client URLs, because that's the only evidence of which ones have run in it.
        let anyMemberHasData = ids.contains { member($0).hasData }
        if !anyMemberHasData { settings.announces = true }

        // Ask each reachable member whether it has seen this one before.
        let reachableIDs = ids.filter { member($0).isRunning && !network.isCut(from: id, to: $0) }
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
