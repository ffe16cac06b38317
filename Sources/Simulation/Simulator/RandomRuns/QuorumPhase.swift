// QuorumPhase.swift: checks that a bare quorum of the voters can elect a leader.
//
// Raft promises to keep working as long as a majority is up. If a test restarts every member before it checks that the
// cluster recovers, it can't tell whether the majority would have managed alone. The old leader, for one, may be the
// only member that knows a membership change is committed.
//
// Members are most likely to disagree about such a change right after it takes effect. So each round of this phase
// (RandomRun.swift) goes like this:
//
//     1  Make a membership change while clients are writing and the network is losing many messages.
//     2  Soon after it has taken effect on some member, crash everyone but a quorum of the voters.
//     3  Repair the network, and require the survivors to elect a leader (Simulation-C14).
//     4  Restart the others.
//
// SHOWN BY  RandomFaultTests
// READ NEXT  RandomRunLiveness.swift

import Identifiers
import Raft
import RandomGenerator

extension RandomRun {
    /// How long we wait for each stage, in simulated milliseconds.
    private enum Timeout {
        static let change = 1000
        static let crash = 0...200
        /// Without pre-votes, a fast member that can't win may interrupt the one that can for many terms.
        static let election = 1_000_000
    }

    private static let quorumRounds = 3
    private static let changeDropsPerMille = 300
    /// The time between two puts during a change, and between two looks at an election, in milliseconds.
    private static let putInterval = 1...30
    private static let electionCheckInterval = 100

    /// Runs the phase. Any failure is recorded in the cluster's `firstViolation`.
    func runQuorumPhase() {
        for _ in 0..<Self.quorumRounds {
            awaitLeader()
            changeMembershipOnLossyNetwork()
            keepOnlyQuorum()
            awaitLeader()

            let stopped = keptDown.sorted()
            keptDown = []
            for id in stopped { cluster.start(id) }
        }
    }

    private func changeMembershipOnLossyNetwork() {
        cluster.network.conditions.dropPerMille = Self.changeDropsPerMille
        let oldConfiguration = cluster.configuration
        proposeMembershipChange()
        writeToLeader(for: Timeout.change) { cluster.configuration != oldConfiguration }
        writeToLeader(for: random.roll(Timeout.crash)) { false }
        cluster.network.conditions = .reliable
    }

    /// Sends the leader puts for `duration` milliseconds, or until `isDone`. They leave the followers with logs of
    /// different lengths.
    private func writeToLeader(for duration: Int, until isDone: () -> Bool) {
        let deadline = cluster.now + duration
        while cluster.firstViolation == nil, cluster.now < deadline, !isDone() {
            requestCount += 1
            if let leader = cluster.leader { cluster.put(at: leader, key: "k1", value: "q\(requestCount)") }
            cluster.run(for: random.roll(Self.putInterval))
        }
    }

    /// Crashes as many members as the cluster can do without, starting with the leader.
    private func keepOnlyQuorum() {
        let voters = cluster.configuration.voters
        let leaderFirst = [cluster.leader].compactMap { $0 } + cluster.ids.shuffled(using: &random)
        for id in leaderFirst where !keptDown.contains(id) {
            let remaining = voters.result { $0 != id && cluster.members[$0]?.isUp == true }
            guard remaining == .won else { continue }
            keptDown.insert(id)
            cluster.crash(id, cluster.randomCrashMode())
        }
    }

    /// Waits until a leader has committed an entry of its own, for as long as we can expect that to happen.
    private func awaitLeader() {
        let deadline = cluster.now + Timeout.election
        while cluster.firstViolation == nil, !hasWorkingLeader, runningVotersFormQuorum {
            guard cluster.now < deadline else {
                return cluster.fail(.quorumElectsLeader, "no leader after \(Timeout.election) ms; \(memberStates)")
            }
            cluster.run(for: Self.electionCheckInterval)
        }
    }

    private var hasWorkingLeader: Bool {
        guard let leader = cluster.leader, let raft = cluster.member(leader).raft else { return false }
        return raft.log.term(at: raft.log.committed) == raft.term
    }

    /// Whether the running members are a quorum of the newest configuration that one of its voters has applied.
    ///
    /// That needn't be the cluster's newest. If the members that knew about a commit are all down, the others have no
    /// way to find out, and must keep looking for a quorum of the old voters.
    private var runningVotersFormQuorum: Bool {
        let running = cluster.ids.compactMap { cluster.member($0).raft }
        guard let newest = running.max(by: { $0.log.applied < $1.log.applied })?.configuration else { return false }
        let isKnownToVoter = running.contains { $0.configuration == newest && newest.voters.contains($0.id) }
        return isKnownToVoter && newest.voters.result { cluster.members[$0]?.isUp == true } == .won
    }
}
