// VersionChanges.swift: an operator who upgrades and downgrades a cluster while everything else fails.
//
// The operator does not wait until a step is complete. It restarts the members one after the other with a random value
// of `--cluster-version`, or without one, and enables and cancels downgrades in between. Two rules must hold anyway:
//
//     Simulation-C11   the cluster version is never above the highest that the operator has chosen
//     Simulation-C12   once a member has reported a storage version, etcd of that version can read what a crash leaves
//
// After the last fault, the operator completes a downgrade and then an upgrade, to show that no state is a dead end.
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

/// What the operator has chosen, and what the members have reported.
struct VersionHistory {
    /// The members that were restarted with another setting than the one in `Settings.member`.
    var settings: [MemberID: ClusterVersion?] = [:]
    fileprivate var highestChoice = ClusterVersion.oldest
    /// The cluster version after the newest entry that any member has applied.
    fileprivate var version: ClusterVersion?
    fileprivate var downgrade: ClusterVersion?
    /// The last storage version that each member has reported, and the entry that it had applied then.
    fileprivate var storage: [MemberID: (version: ClusterVersion, applied: LogIndex)] = [:]
}

// MARK: - The operator

final class VersionOperator {
    private unowned let cluster: Cluster
    private var random: RandomGenerator
    private var isOver = false
    private(set) var hasMadeRoundTrip = false

    init(of cluster: Cluster, seed: UInt64) {
        self.cluster = cluster
        random = RandomGenerator(seed: seed)
    }

    /// Plans the next step, and all later ones.
    func scheduleNextStep() {
        cluster.schedule(after: random.roll(200...4000)) { [unowned self] in
            if isOver { return }
            let member = cluster.leader ?? random.pick(cluster.ids)
            let version = cluster.versions.version ?? .v3_5
            switch random.roll(10) {
            case 0..<3 where version > .v3_5:
                send(.enable, version.previous, to: random.pick([member, random.pick(cluster.ids)]))
            case 3: send(.cancel, version, to: member)
            case 4..<7: restartAll(with: random.pick([nil, nil, version]))
            default: restartAll(with: random.pick([min(version.next, .v3_7), .v3_7]))
            }
            scheduleNextStep()
        }
    }

    func stop() { isOver = true }

    private func send(_ action: DowngradeRequest.DowngradeAction, _ target: ClusterVersion, to member: MemberID) {
        cluster.request(.downgrade, DowngradeRequest(action: action, version: target.short), of: member)
    }

    private func restartAll(with setting: ClusterVersion?) {
        for id in cluster.ids {
            cluster.schedule(after: random.roll(1...1500)) { [unowned self] in if !isOver { restart(id, with: setting) }
            }
        }
    }

    private func restart(_ id: MemberID, with setting: ClusterVersion?) {
        cluster.versions.settings.updateValue(setting, forKey: id)
        // To start a new cluster without the setting is to choose the newest version.
        let choice = setting ?? (cluster.versions.version == nil ? .v3_7 : .oldest)
        cluster.versions.highestChoice = max(cluster.versions.highestChoice, choice)
        cluster.crash(id, cluster.randomCrashMode())
        cluster.start(id)
    }

    /// Takes a cluster without faults to 3.7, down to 3.5, and up again.
    func makeRoundTrip() {
        hasMadeRoundTrip = true
        restartAndWait(with: .v3_7, for: .v3_7) { send(.cancel, .v3_7, to: $0) }
        for target in [ClusterVersion.v3_6, .v3_5] {
            wait(for: target, isDowngrading: true) { send(.enable, target, to: $0) }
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

    private func wait(for version: ClusterVersion, isDowngrading: Bool, repeating request: (MemberID) -> Void) {
        var found: [Versions?] = []
        for _ in 0..<60 where cluster.firstViolation == nil {
            if let leader = cluster.leader { request(leader) }
            cluster.run(for: 500)
            found = cluster.configuration.allMembers.map { cluster.member($0).member?.summary.versions }
            if found.allSatisfy({ $0?.storage == version && ($0?.downgrade != nil) == isDowngrading }) { return }
        }
        let reached = found.map { $0?.storage?.short ?? "none" }.joined(separator: ", ")
        cluster.fail(
            .clusterRecovers, "the members have not reached version \(version), but \(reached)")
    }
}

// MARK: - The rules

extension Cluster {
    /// The server version of each member that the leader can reach.
    func versionReplies(for leader: MemberID) -> [MemberID: String] {
        // In a cluster that never changes its version, a lost reply would only delay the start.
        guard settings.changesVersions else { return Dictionary(uniqueKeysWithValues: ids.map { ($0, "3.5.0") }) }
        var replies: [MemberID: String] = [:]
        for id in ids where member(id).isRunning && !network.cutLinks.contains(Link(from: id, to: leader)) {
            replies[id] = member(id).member?.release.text
        }
        return replies
    }

    /// Checks Simulation-C11 for the member that has applied the newest entry, and counts the changes.
    func checkClusterVersion(of summary: Member.Summary) {
        guard let version = summary.membership.version?.decided else { return }
        let allowed = max(versions.highestChoice, settings.member.version ?? .v3_7)
        if version > allowed {
            fail(.versionsRiseOnRequest, "the cluster has version \(version), although the operator chose \(allowed)")
        }
        if let old = versions.version, old != version { counts[version > old ? .upgrades : .downgrades] += 1 }
        if let target = versions.downgrade, summary.versions.downgrade == nil {
            counts[summary.versions.announced.version == target ? .completedDowngrades : .cancelledDowngrades] += 1
        }
        (versions.version, versions.downgrade) = (version, summary.versions.downgrade)
    }

    /// Remembers what a member promises about its directory.
    func recordStorageVersion(of id: MemberID, _ summary: Member.Summary) {
        guard let version = summary.versions.storage, version == summary.membership.version,
            versions.storage[id]?.version != version
        else { return }
        versions.storage[id] = (version, summary.applied)
    }

    /// Checks Simulation-C12 for a member that has just read its files.
    func checkStorageVersion(of member: SimulatedMember) {
        guard let (version, applied) = versions.storage.removeValue(forKey: member.id),
            var members = member.member?.summary.membership, let log = member.raft?.log, log.base.index <= applied
        else { return }
        var isReadable = members.version ?? .oldest <= version
        for entry in log.entries where entry.index <= applied {
            guard let form = members.readAnnouncement(entry) else { continue }
            if !Release(version).reads.contains(form) || members.version ?? .oldest > version { isReadable = false }
        }
        if isReadable { return }
        fail(
            .storageVersionsAreTrue,
            "member \(member.id) reported storage version \(version) at entry \(applied), but that etcd would panic at "
                + "its log, which begins after entry \(log.base.index)")
    }
}
