// RandomRunLiveness.swift: ends a random run by checking that the cluster recovers and that its responses were right.
//
// A cluster that never responds never gives a wrong response, so safety checks alone aren't enough. After the fault
// phase (RandomRun.swift), we repair everything and require the cluster to converge before a deadline (Simulation-C6):
// it has to accept new writes, apply them on every member and deliver them to every watcher.
//
// At that point the reference history is complete (ReferenceHistory.swift), so we can check every response and watch
// event from the whole run against it. All members must also report the same hash of their data.
//
// SHOWN BY  RandomFaultTests
// READ NEXT  VersionChanges.swift

import EtcdAPI
import Identifiers
import MVCC
import Member
import Raft
import RaftMessages
import RandomGenerator

extension RandomRun {
    /// How long we wait for each stage, in simulated milliseconds. Only exceeding a recovery timeout fails the run.
    /// After any of the others, we just try again.
    private enum Timeout {
        static let recovery = 100_000
        static let recoveryWithVersionChanges = 200_000
        static let election = 500
        static let writes = 2500
        static let hashes = 500
    }

    /// The keys we write to test the cluster. Every watched range contains at least one of them.
    private static let probeKeys = ["k2", "k3", "k7"]
    /// The fsync latency once the faults have stopped, in milliseconds.
    private static let repairedSyncTime = 1...2

    /// Waits for the cluster to converge and runs the final checks. Any failure is recorded in the cluster's
    /// `firstViolation`.
    func runLivenessPhase() {
        let timeout = versionOperator == nil ? Timeout.recovery : Timeout.recoveryWithVersionChanges
        let deadline = cluster.now + timeout
        while cluster.firstViolation == nil, cluster.now < deadline {
            guard tryToConverge() else { continue }

            // A run with version changes also has to complete a downgrade and an upgrade, and then converge again.
            if let versionOperator, !versionOperator.hasMadeRoundTrip {
                versionOperator.makeRoundTrip()
            } else {
                checkHashesAndResponses()
                return
            }
        }
        cluster.fail(
            .clusterRecovers,
            "after \(deadline) ms the observer is at revision \(cluster.history.revision); \(memberStates)")
    }

    /// Repairs the network and disks, cancels pending crashes, and resumes or restarts the members.
    func stopFaults() {
        isFaultPhaseOver = true
        cluster.onSnapshot = nil
        versionOperator?.stop()
        cluster.network.heal()
        cluster.network.conditions = .reliable

        for id in cluster.ids {
            let member = cluster.member(id)
            member.syncTime = Self.repairedSyncTime
            member.disk.crashAt(point: .max)
            cluster.resume(id)
            cluster.start(id)
        }
    }

    // MARK: - Waiting for convergence

    /// Sends a few writes, and returns whether they reached every member and watcher, and every member then reported
    /// its hash. Always lets some simulated time pass.
    private func tryToConverge() -> Bool {
        guard let leader = cluster.leader, let raft = cluster.member(leader).raft else {
            cluster.run(for: Timeout.election)
            return false
        }
        finishOperatorActions(at: leader, raft: raft)
        guard writeProbeKeys(through: raft.configuration.allMembers) else { return false }

        // No membership change may still be in progress.
        let configuration = cluster.configuration
        guard configuration == cluster.member(leader).raft?.configuration else { return false }
        guard configuration.learners.isEmpty, !configuration.voters.isJoint else { return false }

        // Every member must have applied the latest revision.
        let revision = cluster.history.revision
        guard configuration.allMembers.allSatisfy({ cluster.member($0).revision == revision }) else { return false }

        // A watcher's range may include only one of the probe keys, so any of the last few revisions will do.
        let firstProbeRevision = revision - Int64(Self.probeKeys.count - 1)
        for watcher in cluster.watchers {
            let lastReceived = watcher.received.last?.revision ?? 0
            if lastReceived < firstProbeRevision { return false }
        }

        return collectHashes(at: revision)
    }

    /// Cleans up after the fault phase: asks to promote a learner, leave a joint configuration and clear the alarms.
    private func finishOperatorActions(at leader: MemberID, raft: Raft) {
        if let learner = raft.configuration.learners.members.first {
            cluster.changeMembership(at: leader, .addNode, learner)
        }
        if raft.configuration.voters.isJoint { leaveJointConfiguration(at: leader) }

        let alarms = cluster.member(leader).member?.summary.alarms ?? []
        for alarm in alarms { cluster.setAlarm(of: alarm.memberID, .deactivate, at: leader) }
    }

    /// Sends a put for each probe key to a random member, and returns whether that many puts were acknowledged in time.
    private func writeProbeKeys(through members: [MemberID]) -> Bool {
        let putsBefore = cluster.counts[.puts]
        for key in Self.probeKeys {
            requestCount += 1
            cluster.put(at: random.pick(members), key: key, value: "p\(requestCount)")
        }
        cluster.run(for: Timeout.writes)
        return cluster.counts[.puts] >= putsBefore + Self.probeKeys.count
    }

    /// Asks every member for a hash of its data. Returns whether all of them replied with hashes that are comparable.
    private func collectHashes(at revision: Int64) -> Bool {
        cluster.hashes = [:]
        for id in cluster.configuration.allMembers { cluster.sendRequest(.hash(revision), of: id) }
        cluster.run(for: Timeout.hashes)

        // Even a member at the latest revision may not have applied the last compaction yet, which changes its hash.
        let compactRevisions = Set(cluster.hashes.values.map { $0.compactRevision })
        return compactRevisions.count == 1 && cluster.hashes.count == cluster.configuration.allMembers.count
    }

    // MARK: - Final checks

    private func checkHashesAndResponses() {
        let hashes = cluster.hashes.mapValues { $0.hash }
        if Set(hashes.values).count > 1 {
            return cluster.fail(.hashesAreEqual, "at revision \(cluster.history.revision): \(hashes)")
        }

        do throws(RuleViolation) {
            for response in cluster.responses { try cluster.history.check(response) }
            for watcher in cluster.watchers { try cluster.history.check(watcher) }
        } catch {
            cluster.fail(error)
        }
    }

    /// Describes each member's state, for the report that the cluster didn't recover.
    var memberStates: String {
        let states = cluster.ids.compactMap { id -> String? in
            let member = cluster.member(id)
            guard let raft = member.raft else { return member.wasRemoved ? nil : "\(id) down" }
            return "\(id) \(raft.role) term \(raft.term) log \(raft.log.last.index) commit \(raft.log.committed) "
                + "revision \(member.revision) \(raft.configuration)"
        }
        return states.joined(separator: "; ")
    }
}
