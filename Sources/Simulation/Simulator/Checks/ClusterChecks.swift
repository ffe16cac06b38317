// ClusterChecks.swift: the invariants that the simulator checks after every turn of a member.
//
// A bug can corrupt a member's state long before any client notices. Checking after each turn (the handling of one
// event) stops the run close to the cause. And since the simulator sees every member and every disk, it can check
// things that no real member could:
//
//     Raft's invariants hold, within each member and across them       RaftInvariants.swift
//     Votes and commits only rely on data that has been fsynced        DurabilityRules.swift
//     Members that have applied the same entries have the same state   `checkState` (Simulation-C3)
//     The cluster version changes safely                               VersionChanges.swift
//
// RuleViolation.swift lists all the simulator's rules. Along the way, we also count elections and membership changes,
// so tests can confirm that random runs exercise them.
//
// READ NEXT  DurabilityRules.swift

import Apply
import Backend
import EtcdAPI
import Identifiers
import MVCC
import Member
import Membership
import Raft
import RaftMessages

/// The state that must be equal on all members that have applied the same entries.
struct ReplicatedState: Hashable {
    var revision: Revision
    /// The revision that the store has been compacted up to.
    var compacted: Revision?
    var peers: [ClusterPeer]
    var version: ClusterVersion?
    var alarms: [AlarmMember]
    var authRevision: UInt64
    var leases: [LeaseID]
    var configuration: Raft.Configuration
}

extension Cluster {
    /// We only compare Raft's whole state before and after a turn once in this many turns, because copying it is slow.
    private static let turnsPerFullCheck = 16

    /// What the checks need to remember from before a member's turn.
    struct StateBeforeTurn {
        var durability: DurabilityRules.PreviousState
        /// A copy of the whole Raft state, or nil if this turn doesn't get a full check.
        var raft: Raft?
    }

    func stateBeforeTurn(of member: SimulatedMember) -> StateBeforeTurn {
        let raft = member.raft!
        let isFullCheck = counts[.turns] % Self.turnsPerFullCheck == 0
        return StateBeforeTurn(durability: DurabilityRules.PreviousState(raft), raft: isFullCheck ? raft : nil)
    }

    /// Checks all rules that a turn could have violated.
    func check(_ member: SimulatedMember, since before: StateBeforeTurn) {
        let raft = member.raft!

        // Check Raft's state transition, its new state, and its consistency with the other members.
        do throws(Raft.Violation) {
            if let previous = before.raft { try Raft.check(from: previous, to: raft) }
            try raft.check()
            try raftChecker.observe(raft)
        } catch {
            fail(RuleViolation(error))
        }

        do throws(RuleViolation) {
            try durability.check(raft, since: before.durability)
        } catch {
            fail(error)
        }

        if raft.role == .leader, before.durability.role != .leader {
            counts[.elections] += 1
            if raft.id == lastTransfer.target, raft.term == lastTransfer.term { counts[.transfers] += 1 }
        }
        checkState(of: member, raft.configuration)
    }

    private var durability: DurabilityRules { DurabilityRules { self.members[$0]?.synced } }

    /// Checks that an outgoing vote or acknowledgment is backed by the sender's disk (Simulation-C9).
    func checkDurability(of message: Message, by member: SimulatedMember) {
        do throws(RuleViolation) {
            try durability.check(message, by: member.id)
        } catch {
            fail(error)
        }
    }

    /// Checks that the member's state matches what other members had at the same applied index (Simulation-C3).
    private func checkState(of member: SimulatedMember, _ configuration: Raft.Configuration) {
        guard member.member?.isBusyWithJob == false, member.member?.hasFailed == false else { return }
        guard let summary = member.member?.summary else { return }
        let applied = summary.applied
        guard applied != member.lastCheckedIndex, isStateComparable(of: member, at: applied) else { return }
        member.lastCheckedIndex = applied

        let alarms = summary.alarms
        let leases = member.member?.state.leases.ids ?? []
        let state = ReplicatedState(
            revision: summary.revision, compacted: member.member?.state.store.compacted,
            peers: summary.membership.peers, version: summary.membership.version, alarms: alarms,
            authRevision: summary.authRevision, leases: leases, configuration: configuration)
        if let other = statesByIndex[applied], other != state {
            fail(
                .equalEntriesMakeEqualStates,
                "after entry \(applied) member \(member.id) is at \(state), another one was at \(other)")
        }
        if alarms.contains(where: { $0.alarm == .corrupt }) {
            fail(.hashesAreEqual, "a leader has found different data: \(alarms)")
        }
        statesByIndex[applied] = state
        recordStorageVersion(of: member.id, summary)

        // The first member to get this far updates the simulator's view of the cluster as a whole.
        if applied > configurationIndex {
            configurationIndex = applied
            recordLeaseRevocations(leases)
            checkClusterVersion(of: summary)
            recordConfiguration(configuration)
        }
    }

    /// Whether all parts of the member's state reflect the log up to `applied`, and no further.
    private func isStateComparable(of member: SimulatedMember, at applied: LogIndex) -> Bool {
        // While a restarted member replays its log, the database may already contain later entries.
        guard let databaseIndex = member.member?.state.backend.applied.index, applied >= databaseIndex else {
            return false
        }

        // When a leader's snapshot arrives, Raft adopts its configuration before the database is replaced.
        let snapshotIndex = member.raft?.log.base.index ?? .zero
        return applied >= snapshotIndex
    }

    /// Stores the cluster's newest configuration, and counts the membership changes since the previous one.
    private func recordConfiguration(_ new: Raft.Configuration) {
        let old = configuration
        guard new != old else { return }
        configuration = new
        if new.voters.isJoint { counts[.joint] += 1 }

        // The first configuration doesn't count as a change.
        guard !old.allMembers.isEmpty else { return }
        for id in new.allMembers where !old.contains(id) {
            counts[new.learners.contains(id) ? .learnersAdded : .votersAdded] += 1
        }
        counts[.promotions] += old.learners.members.filter { new.voters.contains($0) }.count
        counts[.removals] += old.allMembers.filter { !new.contains($0) }.count
    }
}
