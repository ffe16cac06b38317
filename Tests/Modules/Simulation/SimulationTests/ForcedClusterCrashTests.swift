// ForcedClusterCrashTests.swift: a power failure during `--force-new-cluster` must not cost the survivor any entry.
//
// If the survivor's log has its own uncommitted removal, the entries after that one are written again. A WAL that kept
// only the start of that write would end there (ForcedCluster.swift).

import Disk
import Identifiers
import RaftMessages
import Simulator
import Testing

@Suite("A crash while forcing a new cluster")
struct ForcedClusterCrashTests {
    private static let keys = (1...5).map { "key\($0)" }

    /// Returns a stopped cluster whose leader has appended its own removal, and then some writes.
    private func stoppedDuringRemoval(seed: UInt64) throws -> (cluster: Cluster, leader: MemberID) {
        var settings = Cluster.Settings()
        settings.size = 2
        settings.checksRules = false
        let cluster = Cluster(settings, seed: seed)
        cluster.run(for: 6000)
        let leader = try #require(cluster.leader)
        for id in cluster.ids where id != leader { cluster.stop(id) }
        cluster.changeMembership(at: leader, .removeNode, leader)
        for key in Self.keys { cluster.put(at: leader, key: key, value: String(repeating: "v", count: 700)) }
        cluster.run(for: 100)
        cluster.stop(leader)
        return (cluster, leader)
    }

    @Test("the writes after the survivor's own removal survive a crash at any point", arguments: 0..<24)
    func keepsWritesAfterOwnRemoval(crashPoint: Int) throws {
        for seed: UInt64 in 1...3 {
            let (cluster, survivor) = try stoppedDuringRemoval(seed: 3 * UInt64(crashPoint) + seed)
            cluster.crashWhileWriting(survivor, after: crashPoint)
            for _ in 1...2 {
                // Forget what the simulator expects of the log, since forcing changes it.
                try cluster.corruptDisk(of: survivor) { _ in }
                cluster.member(survivor).forcesNewCluster = true
                cluster.start(survivor)
                cluster.run(for: 100)
                cluster.crash(survivor, .killed)
            }
            cluster.start(survivor)
            cluster.run(for: 300)
            #expect(cluster.leader == survivor)
            #expect(cluster.member(survivor).values.keys.sorted() == Self.keys)
        }
    }
}
