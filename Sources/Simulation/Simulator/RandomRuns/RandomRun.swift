// RandomRun.swift: tests whether a cluster keeps its guarantees under random faults.
//
// A scripted test only covers the failures that its author thought of. In a random run, a seed chooses the cluster's
// settings, the clients' requests and the faults instead. The simulation is deterministic, so you can reproduce a
// failure by running its seed again.
//
// A replicated database makes two kinds of guarantees, safety and liveness. A run tests them in three phases:
//
//     fault phase       faults of every kind, all the time      no response is ever wrong (safety)
//     quorum phase      only a quorum of the voters is running  they elect a leader (liveness)
//     liveness phase    the faults stop and members restart     the cluster serves requests again (liveness)
//
// Throughout, the simulator checks its invariants (ClusterChecks.swift), and leaders compare the members' data and must
// never find a difference (Member/Maintenance/CorruptionChecker.swift).
//
// This file sets up the run. The clients are in RandomWorkload.swift, the faults in RandomFaults.swift, and the last
// two phases in QuorumPhase.swift and RandomRunLiveness.swift. All times are in simulated milliseconds.
//
// SHOWN BY  RandomFaultTests
// READ NEXT  RandomWorkload.swift

import Identifiers
package import Member
import Membership
package import Raft
import RaftMessages
import RandomGenerator
import Work

/// One seeded test run: a simulated cluster with its clients, operators and faults.
package final class RandomRun {
    /// Each member's clock runs at its own speed, from 20% slow to 25% fast.
    private static let clockSpeedsPerMille = 800...1250
    /// How often we check whether the fault phase should end.
    private static let progressCheckInterval = 200

    package let cluster: Cluster
    var random: RandomGenerator
    var isFaultPhaseOver = false
    /// The members that mustn't restart, because the quorum phase is testing the others without them.
    var keptDown: Set<MemberID> = []

    /// The fault phase ends once `requestCount` reaches this.
    private let requestLimit: Int
    /// Counts key-value requests. Written values include the count, which makes each of them unique.
    var requestCount = 0
    /// Numbers the extra puts sent while a leader is isolated, which don't count toward `requestLimit`.
    var isolationPutCount = 0

    let meanFaultInterval: Int
    /// Whether membership changes can replace several members at once, instead of one at a time.
    let usesJointConsensus: Bool
    /// Whether auth is enabled, with users who get deleted while they're writing (TemporaryUsers.swift).
    let hasUsers: Bool
    /// Whether crashed members may find their write-ahead log corrupted (CorruptLogs.swift).
    let corruptsLogs: Bool
    /// Nil unless this run tests upgrades and downgrades (VersionChanges.swift).
    private(set) var versionOperator: VersionOperator?

    /// Sets up the run for `seed`, with a fault phase that lasts for about `requests` client requests. The flaws are
    /// deliberate bugs, for testing that the checks catch them.
    package init(
        seed: UInt64, requests: Int = 250, changesVersions: Bool = false, corruptsLogs: Bool = false,
        flaws: SimulatedMember.Flaws = [], memberFlaws: Member.Flaws = [], raftFlaws: Raft.Flaws = []
    ) {
        var random = RandomGenerator(seed: seed)
        var settings = Cluster.Settings()
        settings.flaws = flaws
        settings.member.flaws = memberFlaws
        settings.member.raft.flaws = raftFlaws
        settings.size = random.pick([1, 3, 3, 5])

        // Joint changes go straight to Raft and don't update etcd's member list. The leader uses that list to collect
        // the members' versions, so a run can't test both.
        usesJointConsensus = settings.size > 1 && random.once(in: 4) && !changesVersions
        settings.randomizeLimits(seed: seed, random: &random)
        settings.randomizeRaft(usesJointConsensus: usesJointConsensus, random: &random)
        settings.randomizeMaintenance(seed: seed, random: &random)
        settings.randomizeDiskAndNetwork(random: &random)
        settings.randomizeFounders(random: &random)
        meanFaultInterval = random.pick([200, 500, 1500])
        if changesVersions { settings.enableVersionChanges(random: &random) }
        cluster = Cluster(settings, seed: random.next())

        // Every third seed tests auth, and every fourth stalls disks during snapshots (SnapshotStalls.swift).
        hasUsers = seed.isMultiple(of: 3)
        if seed % 4 == 3 { cluster.stallSnapshots() }
        if changesVersions { versionOperator = VersionOperator(of: cluster, seed: random.next()) }
        requestLimit = requests
        self.corruptsLogs = corruptsLogs
        self.random = random
    }

    /// Runs all three phases. Returns the first violation, or nil if the cluster passed.
    package func run() -> RuleViolation? {
        // The observer records the reference history that responses are checked against (ReferenceHistory.swift).
        cluster.watchers = [
            WatchingClient("observer", from: "a", to: "z"),
            WatchingClient("one key", from: "k3", to: "k30"),
            WatchingClient("some keys", from: "k2", to: "k6"),
            WatchingClient("all", from: "a", to: "z"),
        ]
        cluster.onExternalEvent = { [unowned self] event in
            if case .crashed(let id, _) = event { scheduleRestart(of: id) }
        }
        for id in cluster.ids { cluster.member(id).clockRatePerMille = random.roll(Self.clockSpeedsPerMille) }
        cluster.onAppend = { [unowned self] member, append in interruptCatchUp(of: member, by: append) }
        if let id = cluster.settings.lateFounder { scheduleLateStart(of: id) }

        // Start the clients, faults and operators. Each of these events schedules its own successor.
        scheduleRequests()
        scheduleFault()
        scheduleWatchReconnects()
        if hasUsers { scheduleUserChanges() }
        scheduleLeaseRequests()
        scheduleLockRequests()
        versionOperator?.scheduleNextStep()

        while requestCount < requestLimit, cluster.firstViolation == nil {
            cluster.run(for: Self.progressCheckInterval)
        }
        stopFaults()
        if cluster.firstViolation == nil { runQuorumPhase() }
        if cluster.firstViolation == nil { runLivenessPhase() }
        return cluster.firstViolation
    }
}

// MARK: - Random settings

// Most of these choices include values far below the production defaults. That way, a run with only a few hundred
// requests still exercises snapshots, flow control and work that has to be split up.
extension Cluster.Settings {
    /// Chooses how often a member takes snapshots, and how much work it does at a time (`WorkLimits`).
    fileprivate mutating func randomizeLimits(seed: UInt64, random: inout RandomGenerator) {
        member.snapshotCount = random.pick([12, 40, 120])

        // A member that was down usually needs a snapshot. With a long log, it catches up in one large append instead.
        member.keptEntries = random.once(in: 3) ? 1000 : member.snapshotCount / 4

        member.work.turn = random.pick([20, 100, 10_000])
        member.work.slice = member.work.turn / 10
        member.work.history = member.work.turn / 2

        // A write that costs more than the threshold runs as a background job. With a threshold below 11, that's every
        // put. With one from 11 to 24, it's only writes that involve several keys or several watchers.
        let jobThresholds = [24, 3, 12, 40, 11]
        member.work.expensive = jobThresholds[Int(seed % UInt64(jobThresholds.count))]
    }

    fileprivate mutating func randomizeRaft(usesJointConsensus: Bool, random: inout RandomGenerator) {
        // A member that's removed by a joint change never finds out. Without these two options, it would disrupt the
        // cluster with elections forever.
        member.raft.preVote = usesJointConsensus || !random.once(in: 4)
        member.raft.checkQuorum = usesJointConsensus || !random.once(in: 4)

        member.raft.maxInflightMessages = random.pick([1, 4, 512])
        member.raft.maxMessageBytes = random.pick([1, 100, 1 << 20, 1 << 20])
        member.raft.maxApplyingBytes = random.pick([1, 1 << 20])
    }

    fileprivate mutating func randomizeMaintenance(seed: UInt64, random: inout RandomGenerator) {
        member.corruptCheckMilliseconds = random.pick([0, 300, 1500])
        member.compactionCheckMilliseconds = random.pick([0, 300, 1500])

        // In half of the runs, every compaction is followed by a defragmentation.
        member.defragmentsAbove = seed.isMultiple(of: 2) ? 1 : 0
    }

    /// Chooses the fsync latency, and how often messages are dropped, duplicated or delayed.
    fileprivate mutating func randomizeDiskAndNetwork(random: inout RandomGenerator) {
        syncTime = random.pick([0...0, 1...3, 5...40])
        conditions = NetworkConditions(
            dropPerMille: random.pick([0, 20, 100]),
            duplicatePerMille: random.pick([0, 30]),
            delay: random.pick([1...3, 1...40]),
            latePerMille: random.pick([0, 20]),
            lateDelay: 100...800)
    }

    /// Chooses whether a founder starts late, and how large the entries are that add the founders.
    fileprivate mutating func randomizeFounders(random: inout RandomGenerator) {
        let founders = (1...UInt64(size)).map { MemberID(rawValue: $0) }
        if size > 1, random.once(in: 3) { lateFounder = random.pick(founders) }

        // With long names, these entries don't fit in one disk sector or one probe, and at the longest not even singly.
        let padding = String(repeating: "-", count: random.pick([0, 0, 450, 1100]))
        for id in founders { names[id] = "n\(id)" + padding }
    }

    fileprivate mutating func enableVersionChanges(random: inout RandomGenerator) {
        changesVersions = true
        member.version = random.pick([nil, .v3_5, .v3_5, .v3_6])

        // A version change needs a snapshot of its own. Frequent regular snapshots would hide a bug that skips it, so
        // most runs effectively turn them off.
        let keepsFrequentSnapshots = random.once(in: 3)
        if !keepsFrequentSnapshots { member.snapshotCount = 100_000 }
    }
}
