// RandomFaultTests.swift: random runs with faults of every kind, in which no rule may be violated.
//
// `ETCD_TEST_SEEDS` is the number of runs, and `ETCD_TEST_FIRST_SEED` the first seed. If a run fails, the test prints
// its seed. Run it alone to repeat the failure.

import Foundation
import Member
import Raft
import Simulator
import TestSupport
import Testing

@Suite("Random faults")
struct RandomFaultTests {
    static let environment = ProcessInfo.processInfo.environment
    static let seeds = environment["ETCD_TEST_SEEDS"].flatMap(UInt64.init) ?? defaultSeeds
    static let firstSeed = environment["ETCD_TEST_FIRST_SEED"].flatMap(UInt64.init) ?? 1
    static let defaultSeeds: UInt64 = isOptimized ? 120 : 12

    /// How often each kind of event must happen in 1,000 runs.
    static let minimums: [(kind: ClusterEvent, count: Int)] = [
        (.puts, 20_000), (.deletions, 1000), (.compareAndSwaps, 4000), (.reads, 4000), (.serializableReads, 4000),
        (.compactions, 500),
        (.watchEvents, 50_000), (.resumed, 6000), (.messages, 500_000), (.kills, 500), (.powerFailures, 1000),
        (.powerFailuresAfterKill, 250), (.tornCrashes, 500),
        (.restarts, 2000),
        (.partitions, 500), (.pauses, 200), (.hangs, 400), (.snapshots, 500), (.batches, 5000), (.elections, 2000),
        (.quorumLosses, 300), (.restores, 300), (.votersAdded, 250), (.learnersAdded, 250), (.promotions, 250),
        (.removals, 250), (.transfers, 300), (.joint, 100), (.alarms, 200), (.comparisons, 5000),
        (.defragmentations, 200), (.deletedUsers, 500),
        (.leases, 2000), (.renewals, 6000), (.expirations, 1000), (.locks, 1000),
    ]

    /// Runs the even and odd seeds in parallel. Returns the total event counts, and the violations sorted by seed. With
    /// `stopsAtFirst`, each of the two tasks stops at its first violation.
    static func run(
        _ seeds: Range<UInt64>, stopsAtFirst: Bool = false, _ makeRun: @escaping @Sendable (UInt64) -> RandomRun
    ) async -> (counts: Counts<ClusterEvent>, violations: [(seed: UInt64, violation: RuleViolation)]) {
        await withTaskGroup(of: (Counts<ClusterEvent>, [(UInt64, RuleViolation)]).self) { group in
            for part in 0..<2 {
                group.addTask {
                    var counts = Counts<ClusterEvent>()
                    var violations: [(UInt64, RuleViolation)] = []
                    for seed in seeds where seed % 2 == part {
                        let randomRun = makeRun(seed)
                        if let violation = randomRun.run() { violations.append((seed, violation)) }
                        counts += randomRun.cluster.counts
                        if stopsAtFirst, !violations.isEmpty { break }
                    }
                    return (counts, violations)
                }
            }
            var totals = Counts<ClusterEvent>()
            var all: [(seed: UInt64, violation: RuleViolation)] = []
            for await (counts, violations) in group {
                totals += counts
                all += violations.map { (seed: $0.0, violation: $0.1) }
            }
            return (totals, all.sorted { $0.seed < $1.seed })
        }
    }

    @Test("no rule is violated with any seed, and every kind of event happens often enough")
    func rules() async {
        let start = ContinuousClock.now
        let (totals, violations) = await Self.run(Self.firstSeed..<(Self.firstSeed + Self.seeds)) {
            RandomRun(seed: $0)
        }
        print("chaos, \(Self.seeds) runs in \((ContinuousClock.now - start) / .seconds(1)) s: \(totals)")
        for (seed, violation) in violations.prefix(5) {
            Issue.record("ETCD_TEST_FIRST_SEED=\(seed) ETCD_TEST_SEEDS=1: \(violation)")
        }

        // Check that the runs exercised everything, unless there are too few for the counts to be meaningful.
        guard Self.seeds >= 30 else { return }
        for (kind, count) in Self.minimums {
            // Rare events vary more in a small sample, so below 1,000 runs we only require a third of the rate.
            let minimum = Self.seeds >= 1000 ? count * Int(Self.seeds) / 1000 : count * Int(Self.seeds) / 3000
            #expect(totals[kind] >= minimum, "\(kind.rawValue)")
        }
    }

    @Test(
        "each bug planted in the shell is caught by the expected rule", .needsOptimizer,
        // Random runs rarely hit these two. ReopenedDatabaseTests and SnapshotStallTests find them.
        arguments: SimulatedMember.Flaws.all.indices.filter {
            SimulatedMember.Flaws.all[$0].flaw.isDisjoint(with: [.reopensDatabaseUnsynced, .commitsSnapshotLast])
        })
    func catchesPlantedShellBugs(index: Int) async {
        let (flaw, name, rule) = SimulatedMember.Flaws.all[index]
        await expectCaught(name, by: rule) { RandomRun(seed: $0, flaws: flaw) }
    }

    @Test(
        "each bug planted in Raft causes a rule violation", .needsOptimizer,
        arguments: Raft.Flaws.all.indices)
    func catchesPlantedRaftBugs(index: Int) async {
        let (flaw, name) = Raft.Flaws.all[index]
        await expectCaught(name) { RandomRun(seed: $0, raftFlaws: flaw) }
    }

    /// These runs are longer, and each ends with a round trip through all versions.
    @Test("no rule is violated while an operator upgrades, downgrades and cancels")
    func versions() async {
        let runs = max(1, Self.seeds / 25)
        let (totals, violations) = await Self.run(Self.firstSeed..<(Self.firstSeed + runs)) {
            RandomRun(seed: $0, changesVersions: true)
        }
        print("versions, \(runs) runs: \(totals)")
        for (seed, violation) in violations.prefix(5) {
            Issue.record("ETCD_TEST_FIRST_SEED=\(seed) ETCD_TEST_SEEDS=1: \(violation)")
        }
        guard runs >= 40 else { return }
        // The round trip alone has two downgrades, and cancels none.
        #expect(totals[.downgrades] > 2 * Int(runs) && totals[.cancelledDowngrades] > 0)
    }

    @Test("each bug planted in version handling is caught by the expected rule", .needsOptimizer)
    func catchesPlantedVersionBugs() {
        let bugs: [(Member.Flaws, RuleViolation.Rule)] = [
            (.upgradesUnasked, .versionsRiseOnRequest), (.reportsStorageEarly, .storageVersionsAreTrue),
        ]
        for (flaw, rule) in bugs {
            // Some seeds fail their final downgrade before violating this rule, so search for one that reports it.
            let seed = (UInt64(1)...200).first {
                RandomRun(seed: $0, changesVersions: true, memberFlaws: flaw).run()?.rule == rule.rawValue
            }
            #expect(seed != nil, "\(rule.rawValue)")
            print("planted: a violation of \(rule.rawValue), caught at seed \(seed ?? 0)")
        }
    }

    /// Expects one of the first 1,000 seeds to expose a planted bug, by violating `rule` if one is given.
    private func expectCaught(
        _ name: String, by rule: RuleViolation.Rule? = nil, _ makeRun: @escaping @Sendable (UInt64) -> RandomRun
    ) async {
        // Some bugs have an effect only in rare situations, so this may need more runs than the first test in a debug
        // build.
        let (_, violations) = await Self.run(1..<1001, stopsAtFirst: true, makeRun)
        guard let first = violations.first else {
            Issue.record("\(name): not caught")
            return
        }
        if let rule { #expect(first.violation.rule == rule.rawValue, "\(name): \(first.violation)") }
        print("planted: \(name), caught at seed \(first.seed) by \(first.violation)")
    }

    @Test("two runs with the same seed have the same event counts", .needsOptimizer)
    func runsAreDeterministic() {
        let runs = (1...2).map { _ in
            let randomRun = RandomRun(seed: 7)
            _ = randomRun.run()
            return randomRun.cluster.counts
        }
        #expect(runs[0] == runs[1])
    }
}
