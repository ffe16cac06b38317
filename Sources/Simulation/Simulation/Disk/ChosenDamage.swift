// ChosenDamage.swift: a person damages the files of a member, and starts it again.
//
// The simulator demands that a member finds everything that it had synced (SyncedState.swift). After such damage it
// cannot, so only the member's own checks decide whether it starts.
//
// READ NEXT  SyncedState.swift

package import Disk
package import Identifiers
import Member
import MemberStorage
import Membership

extension Cluster {
    /// Changes the disk of a member that is down.
    package func damageDisk(of id: MemberID, _ change: (SimulatedDisk) throws(DiskError) -> Void) throws(DiskError) {
        let member = member(id)
        precondition(!member.isUp, "member \(id) uses its disk")
        (member.synced, member.failure) = (SyncedState(), nil)
        try change(member.disk)
    }

    /// Like a server, a member without a log first asks the others whether it has run before (Joining.swift).
    package func startUnlessDataIsLost(_ id: MemberID) {
        let own = member(id)
        let asked = ids.first { member($0).isRunning && !network.cutLinks.contains(Link(from: id, to: $0)) }
        guard (try? own.directory.hasLog()) == false,
            let peers = asked.flatMap({ member($0).member?.summary.membership.peers })
        else { return start(id) }
        // Every server publishes its client URLs when it starts. A scripted run leaves these entries out.
        let published = peers.map {
            ClusterPeer(
                id: $0.id, name: $0.name, peerURLs: $0.peerURLs, clientURLs: $0.name.isEmpty ? [] : $0.peerURLs,
                isLearner: $0.isLearner)
        }
        own.failure = RunningCluster(published, of: own.clusterID)?.objection(toReturnOf: peer(id))
        if own.failure == nil { start(id) }
    }
}
