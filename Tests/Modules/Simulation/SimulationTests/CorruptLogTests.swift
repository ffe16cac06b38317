// CorruptLogTests.swift: random runs in which disks also lose WAL data that was already fsynced.

import Simulator
import Testing

@Suite("Corrupt WALs")
struct CorruptLogTests {
    @Test("a member with a corrupt WAL either recovers everything, or refuses to start and changes no file")
    func corruptionNeverLosesDataSilently() async {
        let first = RandomFaultTests.firstSeed
        let runs = max(1, RandomFaultTests.seeds / 8)
        let (totals, violations) = await RandomFaultTests.run(first..<(first + runs)) {
            RandomRun(seed: $0, corruptsLogs: true)
        }
        print("corrupt logs, \(runs) runs: \(totals[.corruptLogs]) corrupt, \(totals[.refusedStarts]) starts refused")
        for (seed, violation) in violations.prefix(5) {
            Issue.record("ETCD_TEST_FIRST_SEED=\(seed) ETCD_TEST_SEEDS=1: \(violation)")
        }

        // With enough runs for a stable average, check that the corruption really does prevent starts.
        if runs >= 100 { #expect(totals[.refusedStarts] > Int(runs)) }
    }
}
