// ReopenedDatabaseTests.swift: checks that a restart syncs the database file before it relies on its content.
//
// Without this sync, the database can be lost, but only if a kill and a power failure happen at certain moments. Random
// runs rarely hit them (DatabaseFile.swift explains the corruption):
//
//     batch T       grow  pages  sync  meta  KILL  (sync)      the next process finds meta T only in the page cache
//     batch T + 1   grow  pages  POWER FAILURE     (sync)      pages that only meta T - 1 uses were overwritten
//
// Each step takes 10 ms here. So the test kills the process at several times after a write, and lets the power fail at
// several times after the first write of the next process.

import Identifiers
import Simulator
import Testing

@Suite("A database that is reopened after a kill")
struct ReopenedDatabaseTests {
    /// Returns the violated rule, if there was one. Both times are in milliseconds after a put.
    private func run(killAfter kill: Int, powerFailsAfter failure: Int, flaws: SimulatedMember.Flaws) -> RuleViolation?
    {
        var settings = Cluster.Settings()
        settings.size = 1
        settings.syncTime = 10...10
        settings.flaws = flaws
        let cluster = Cluster(settings, seed: UInt64(kill * 1000 + failure))
        func put(_ value: String, thenRunFor milliseconds: Int) {
            cluster.put(at: 1, key: "k", value: value)
            cluster.run(for: milliseconds)
        }
        cluster.run(for: 1000)
        put("before", thenRunFor: 300)
        put("killed", thenRunFor: kill)
        cluster.crash(1, .killed)
        cluster.start(1)
        cluster.run(for: 300)
        put("lost", thenRunFor: failure)
        cluster.crash(1, .anySectors)
        cluster.start(1)
        cluster.run(for: 300)
        return cluster.firstViolation
    }

    /// Tries every combination of the two times from 100 to 190 ms, in steps of one disk operation.
    private func violations(flaws: SimulatedMember.Flaws) -> [RuleViolation] {
        stride(from: 100, to: 200, by: 10).flatMap { kill in
            stride(from: 100, to: 200, by: 10).compactMap { run(killAfter: kill, powerFailsAfter: $0, flaws: flaws) }
        }
    }

    @Test("no combination of a kill and a power failure loses the database")
    func survivesKillThenPowerFailure() { #expect(violations(flaws: []).isEmpty) }

    @Test("without the fsync at startup, a kill followed by a power failure can lose the database")
    func failsWithoutStartupFsync() { #expect(!violations(flaws: .reopensDatabaseUnsynced).isEmpty) }
}
