// CorruptLogTests.swift: random runs in which disks also lose WAL data that was already fsynced.

import Simulation
import Testing

@Suite("Damaged logs")
struct CorruptLogTests {
    @Test("a member with a damaged log has forgotten nothing, or refuses to start and changes no file")
    func rules() async {
        let first = RandomFaultTests.firstSeed
        let runs = max(1, RandomFaultTests.seeds / 8)
        let (sum, broken) = await RandomFaultTests.run(first..<(first + runs)) {
            RandomRun(seed: $0, corruptsLogs: true)
        }
        print("damaged logs, \(runs) runs: \(sum[.corruptLogs]) damaged, \(sum[.refusedStarts]) starts refused")
        for (seed, violation) in broken.prefix(5) {
            Issue.record("ETCD_TEST_FIRST_SEED=\(seed) ETCD_TEST_SEEDS=1: \(violation)")
        }
        if runs >= 100 { #expect(sum[.refusedStarts] > Int(runs)) }
    }
}
