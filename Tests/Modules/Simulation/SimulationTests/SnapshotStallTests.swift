// SnapshotStallTests.swift: a follower must be able to restart wherever a crash interrupts a snapshot's installation.

import Identifiers
import Member
import Raft
import Simulation
import TestSupport
import Testing

@Suite("Stalled disks while a snapshot is installed")
struct SnapshotStallTests {
    /// Makes a follower catch up from a snapshot while a client writes, and restarts it whenever it crashes.
    private func violation(seed: UInt64, flaws: SimulatedMember.Flaws = []) -> RuleViolation? {
        var settings = Cluster.Settings()
        settings.member.snapshotCount = 4
        settings.member.keptEntries = 1
        settings.flaws = flaws
        let cluster = Cluster(settings, seed: seed)
        cluster.stallSnapshots()
        cluster.crash(3)
        cluster.operate(1, .campaign)

        // Each entry fills a sector, so a write can tear between any two of them.
        let padding = String(repeating: "x", count: 512)
        for round in 0..<24 {
            cluster.run(for: 50)
            cluster.put(at: 1, key: "k", value: "\(round)" + padding)
            if round >= 8 { cluster.start(3) }
        }
        return cluster.broken
    }

    @Test("the follower always restarts with everything that it acknowledged")
    func restarts() {
        for seed: UInt64 in 1...(isOptimized ? 2000 : 100) { #expect(violation(seed: seed) == nil, "seed \(seed)") }
    }

    @Test("if the snapshot's hard state is written last, a torn write leaves a gap in the WAL")
    func hardStateLast() throws {
        let seed = try #require((1...2000).first { violation(seed: $0, flaws: .commitsSnapshotLast) != nil })
        let found = try #require(violation(seed: seed, flaws: .commitsSnapshotLast))
        print("planted: a snapshot's hard state is written last, caught at seed \(seed) by \(found)")
        #expect("\(found)".contains("the next entry should have index"))
    }
}
