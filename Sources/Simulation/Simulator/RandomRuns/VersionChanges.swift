// VersionChanges.swift: upgrades and downgrades a simulated cluster while other faults are being injected.
//
// The cluster version is the etcd version whose features the members have agreed to use. A member's storage version
// tells an operator which etcd version can read its files, and so whether it's safe to roll back.
//
// Our simulated operator is careless, and never waits for one step to finish before starting the next. It restarts the
// members with a random `--cluster-version` or without the flag, and enables and cancels downgrades in between. Two
// rules have to hold regardless:
//
//     Simulation-C11   the cluster version never exceeds the highest one that the operator has chosen
//     Simulation-C12   once a member reports a storage version, that version of etcd can read its files after a crash
//
// Once the faults stop, the operator completes a downgrade and an upgrade, to show that the cluster isn't stuck.
//
// SHOWN BY  RandomFaultTests
// READ NEXT  Counts.swift

import EtcdAPI
import Identifiers
import Member
import Membership
import Raft
import RaftMessages
import RandomGenerator

/// The versions that the operator has chosen and the members have reported, which the rules are checked against.
struct VersionHistory {
    /// The `--cluster-version` that each member was last restarted with, overriding `Settings.member`. A stored nil
    /// means that it runs without the flag.
    var settings: [MemberID: ClusterVersion?] = [:]
    fileprivate var highestChosenVersion = ClusterVersion.oldest
    /// The cluster version after the newest entry that any member has applied.
    fileprivate var version: ClusterVersion?
    /// The target of the downgrade in progress as of that entry, if any.
    fileprivate var downgradeTarget: ClusterVersion?
    /// Each member's latest report since it started.
    fileprivate var storageReports: [MemberID: StorageReport] = [:]

    fileprivate struct StorageReport {
        let version: ClusterVersion
        /// The last log entry that the member had applied when it first reported this version.
        let applied: LogIndex
    }
}

// MARK: - The operator

/// Plays an administrator who keeps changing the cluster's version. All times are in simulated milliseconds.
final class VersionOperator {
    private static let stepInterval = 200...4000
    /// Each member restarts after its own delay. The range overlaps `stepInterval`, so steps can interleave.
    private static let restartDelay = 1...1500
    /// During `makeRoundTrip`, each stage gets 30 seconds before we consider the cluster stuck.
    private static let maxPolls = 60
    private static let pollInterval = 500

    private unowned let cluster: Cluster
    private var random: RandomGenerator
    private var isStopped = false
    private(set) var hasMadeRoundTrip = false

    init(of cluster: Cluster, seed: UInt64) {
        self.cluster = cluster
        random = RandomGenerator(seed: seed)
    }

    /// Keeps taking random steps at random intervals, until `stop` is called.
    func scheduleNextStep() {
        cluster.schedule(after: random.roll(Self.stepInterval)) { [unowned self] in
            if isStopped { return }
            takeRandomStep()
            scheduleNextStep()
        }
    }

    private func takeRandomStep() {
        let leader = cluster.leader ?? random.pick(cluster.ids)
        let version = cluster.versions.version ?? .v3_5

        // The width of each range is that step's chance out of 10.
        switch random.roll(10) {
        case 0..<3 where version > .v3_5:
            let recipient = random.pick([leader, random.pick(cluster.ids)])
            sendDowngradeRequest(.enable, version.previous, to: recipient)
        case 3: sendDowngradeRequest(.cancel, version, to: leader)
        case 4..<7:
            // Restart without asking for a newer version.
            restartAll(with: random.pick([nil, nil, version]))
        default:
            // Upgrade, either by one version or straight to the newest.
            restartAll(with: random.pick([min(version.next, .v3_7), .v3_7]))
        }
    }

    func stop() { isStopped = true }

    private func sendDowngradeRequest(
        _ action: DowngradeRequest.DowngradeAction, _ target: ClusterVersion, to member: MemberID
    ) {
        cluster.request(.downgrade, DowngradeRequest(action: action, version: target.short), of: member)
    }

    private func restartAll(with setting: ClusterVersion?) {
        for id in cluster.ids {
            cluster.schedule(after: random.roll(Self.restartDelay)) { [unowned self] in
                if !isStopped { restart(id, with: setting) }
            }
        }
    }

    /// Crashes a member and restarts it with `setting` as its `--cluster-version`, or without the flag if that's nil.
    private func restart(_ id: MemberID, with setting: ClusterVersion?) {
        cluster.versions.settings.updateValue(setting, forKey: id)

        // In a new cluster, omitting the flag selects the newest version. In an existing one, it allows no upgrade.
        let isNewCluster = cluster.versions.version == nil
        let impliedVersion: ClusterVersion = isNewCluster ? .v3_7 : .oldest
        cluster.versions.highestChosenVersion = max(cluster.versions.highestChosenVersion, setting ?? impliedVersion)

        cluster.crash(id, cluster.randomCrashMode())
        cluster.start(id)
    }

    /// Takes a healthy cluster to 3.7, down to 3.5 and back up. Reports a violation if any stage doesn't complete.
    func makeRoundTrip() {
        hasMadeRoundTrip = true

        // Get to a known state, canceling any downgrade left over from the random steps.
        restartAndWait(with: .v3_7, for: .v3_7) { sendDowngradeRequest(.cancel, .v3_7, to: $0) }

        // Downgrade one version at a time: enable the downgrade, wait for the members' files to be ready, and restart.
        for target in [ClusterVersion.v3_6, .v3_5] {
            wait(for: target, isDowngrading: true) { sendDowngradeRequest(.enable, target, to: $0) }
            restartAndWait(with: random.pick([nil, target]), for: target)
        }
        restartAndWait(with: .v3_7, for: .v3_7)
    }

    private func restartAndWait(
        with setting: ClusterVersion?, for version: ClusterVersion, repeating request: (MemberID) -> Void = { _ in }
    ) {
        for id in cluster.ids { restart(id, with: setting) }
        wait(for: version, isDowngrading: false, repeating: request)
    }

    /// Runs the cluster until every member reports storage version `version` and the expected downgrade status. Before
    /// each poll, calls `request` with the current leader, in case an earlier request didn't get through.
    private func wait(for version: ClusterVersion, isDowngrading: Bool, repeating request: (MemberID) -> Void) {
        var reports: [Versions?] = []
        for _ in 0..<Self.maxPolls where cluster.firstViolation == nil {
            if let leader = cluster.leader { request(leader) }
            cluster.run(for: Self.pollInterval)

            reports = cluster.configuration.allMembers.map { cluster.member($0).member?.summary.versions }
            let isComplete = reports.allSatisfy { report in
                guard let report else { return false }
                let reportsDowngrade = report.downgrade != nil
                return report.storage == version && reportsDowngrade == isDowngrading
            }
            if isComplete { return }
        }

        let reached = reports.map { $0?.storage?.short ?? "none" }.joined(separator: ", ")
        cluster.fail(
            .clusterRecovers, "the members have not reached version \(version), but \(reached)")
    }
}

// MARK: - The rules

extension Cluster {
    /// Simulates the leader asking every member for its server version. Unreachable members don't reply.
    func versionReplies(for leader: MemberID) -> [MemberID: String] {
        // If this run doesn't test version changes, everyone replies, since a lost reply would only delay startup.
        guard settings.changesVersions else { return Dictionary(uniqueKeysWithValues: ids.map { ($0, "3.5.0") }) }

        var replies: [MemberID: String] = [:]
        for id in ids where member(id).isRunning && !network.isCut(from: id, to: leader) {
            replies[id] = member(id).member?.release.text
        }
        return replies
    }

    /// Checks Simulation-C11 for the member that has applied the newest entry, and counts the changes.
    func checkClusterVersion(of summary: Member.Summary) {
        guard let version = summary.membership.version?.decided else { return }
        let allowed = max(versions.highestChosenVersion, settings.member.version ?? .v3_7)
        if version > allowed {
            fail(.versionsRiseOnRequest, "the cluster has version \(version), although the operator chose \(allowed)")
        }

        if let previous = versions.version, previous != version {
            counts[version > previous ? .upgrades : .downgrades] += 1
        }
        if let target = versions.downgradeTarget, summary.versions.downgrade == nil {
            let reachedTarget = summary.versions.announced.version == target
            counts[reachedTarget ? .completedDowngrades : .cancelledDowngrades] += 1
        }
        versions.version = version
        versions.downgradeTarget = summary.versions.downgrade
    }

    /// Records when a member's storage version catches up with its cluster version, so that `checkStorageVersion` can
    /// verify the claim after the next crash.
    func recordStorageVersion(of id: MemberID, _ summary: Member.Summary) {
        guard let version = summary.versions.storage, version == summary.membership.version else { return }
        guard versions.storageReports[id]?.version != version else { return }
        versions.storageReports[id] = VersionHistory.StorageReport(version: version, applied: summary.applied)
    }

    /// Checks Simulation-C12 for a member that has just restarted and loaded its files.
    func checkStorageVersion(of member: SimulatedMember) {
        guard let report = versions.storageReports.removeValue(forKey: member.id) else { return }
        guard var membership = member.member?.summary.membership, let log = member.raft?.log else { return }

        // If a later snapshot has replaced the part of the log that the report covered, there's nothing left to check.
        guard log.base.index <= report.applied else { return }

        // Replay the log up to the report, as the reported version of etcd would. It can't apply a newer cluster
        // version, or an entry in a format that it doesn't support.
        var isReadable = (membership.version ?? .oldest) <= report.version
        for entry in log.entries where entry.index <= report.applied {
            guard let format = membership.readAnnouncement(entry) else { continue }
            let supportsFormat = Release(report.version).reads.contains(format)
            let supportsClusterVersion = (membership.version ?? .oldest) <= report.version
            if !supportsFormat || !supportsClusterVersion { isReadable = false }
        }
        if isReadable { return }

        fail(
            .storageVersionsAreTrue,
            "member \(member.id) reported storage version \(report.version) at entry \(report.applied), "
                + "but that etcd can't apply its log, which begins after entry \(log.base.index)")
    }
}
