// SnapshotStallTests.swift: a follower must be able to restart wherever a crash interrupts a snapshot's installation.

import Identifiers
import Member
import Raft
import Simulator
import TestSupport
import Testing

@Suite("Stalled disks while a snapshot is installed")
struct SnapshotStallTests {
    private static let seeds: ClosedRange<UInt64> = 1...(isOptimized ? 1000 : 50)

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

        // The entries that follow the snapshot span several sectors, so their write can tear.
        let padding = String(repeating: "x", count: 200)
        for round in 0..<30 {
            cluster.run(for: 25)
            cluster.put(at: 1, key: "k", value: "\(round)" + padding)

            // Keep the follower down until the leader has compacted the entries it needs.
            if round >= 6 { cluster.start(3) }
        }
        return cluster.firstViolation
    }

    @Test("the follower always restarts with everything that it acknowledged")
    func restarts() {
        for seed in Self.seeds { #expect(violation(seed: seed) == nil, "seed \(seed)") }
    }

    @Test("if the snapshot's hard state is written last, a torn write leaves a gap in the WAL")
    func hardStateLast() throws {
        let seed = try #require(Self.seeds.first { violation(seed: $0, flaws: .commitsSnapshotLast) != nil })
        let found = try #require(violation(seed: seed, flaws: .commitsSnapshotLast))
        print("planted: a snapshot's hard state is written last, caught at seed \(seed) by \(found)")
        #expect("\(found)".contains("the next entry should have index"))
    }
}
