// RuleViolation.swift: the invariants that the simulator checks, and the errors that report a failure.
//
// Each invariant is a numbered rule, so you can look up the label that a failed run prints. The C rules cover the
// cluster's internals, and the K rules cover what clients can observe. Raft's own are in Raft/RaftInvariants.swift.
//
//     Simulation-C2               Fsynced data survives a restart.                  SyncedState.swift
//     Simulation-C3               All members go through the same states.           ClusterChecks.swift
//     Simulation-C4, C5, C8, C9   Members only rely on durable data.                DurabilityRules.swift
//     Simulation-C6               The cluster recovers once the faults end.         RandomRunLiveness.swift
//     Simulation-C7, C10          Members don't fail or block their event loop.     SimulatedTurns.swift
//     Simulation-C11, C12         Upgrades and downgrades are safe.                 VersionChanges.swift
//     Simulation-C13              Refusing to start leaves the files untouched.     CorruptLogs.swift
//     Simulation-C14              A quorum is enough to elect a leader.             QuorumPhase.swift
//     Simulation-K1...K10         Clients get the guarantees that etcd documents.   ReferenceHistory.swift
//
// READ NEXT  Clients.swift

package import Raft

/// A violated rule, and how it was violated.
package struct RuleViolation: Error, Hashable, Sendable, CustomStringConvertible {
    /// The simulator's invariants. Each raw value is the label used in reports.
    package enum Rule: String, Hashable, Sendable, CaseIterable {
        /// After a crash, a member finds all data that its disk reported as durable.
        case recoveryKeepsWhatWasSynced = "Simulation-C2"
        /// Members that have applied the same entries have the same state.
        case equalEntriesMakeEqualStates = "Simulation-C3"
        /// A committed entry is durable on a quorum.
        case commitsAreDurable = "Simulation-C4"
        /// The votes for a leader are durable on a quorum.
        case leadersHaveDurableVotes = "Simulation-C5"
        /// Once the faults end, the cluster makes progress again.
        case clusterRecovers = "Simulation-C6"
        /// A member never exits with an internal error or produces invalid output.
        case correctMembersKeepRunning = "Simulation-C7"
        /// A leader advances its commit index only to entries of its own term.
        case leadersCommitTheirOwnTerm = "Simulation-C8"
        /// A vote or an acknowledgement is durable before the message is sent.
        case acknowledgementsAreDurable = "Simulation-C9"
        /// A turn (one event loop iteration) does a bounded amount of work, whatever clients ask for.
        case turnsAreShort = "Simulation-C10"
        /// The cluster version is never above the highest that the operator has chosen.
        case versionsRiseOnRequest = "Simulation-C11"
        /// If a member reports a storage version, that version of etcd can read its log.
        case storageVersionsAreTrue = "Simulation-C12"
        /// A member that refuses to start leaves its files as they are.
        case refusedStartsChangeNothing = "Simulation-C13"
        /// A quorum elects a leader without the other members, if one of its voters knows the configuration.
        case quorumElectsLeader = "Simulation-C14"
        /// The revisions have no gaps, and each change follows from the state before it.
        case revisionsHaveNoGaps = "Simulation-K1"
        /// An acknowledged write is in the history, at its revision.
        case acknowledgedWritesAreKept = "Simulation-K2"
        /// A read returns the keys as they were at the revision it reports.
        case readsAreCorrect = "Simulation-K3"
        /// A watcher receives every event in its key range exactly once.
        case watchersMissNothing = "Simulation-K4"
        /// A linearizable response is never older than a response that was received before the request.
        case linearizableResponsesAreCurrent = "Simulation-K5"
        /// All members have the same hash at the same revision.
        case hashesAreEqual = "Simulation-K6"
        /// A request is applied at most once.
        case requestsAreAppliedOnce = "Simulation-K7"
        /// Once a user has been deleted, none of their requests take effect.
        case deletedUsersCanDoNothing = "Simulation-K8"
        /// A lease isn't revoked until its time to live has passed since the last acknowledged renewal was sent.
        case leasesNeverExpireEarly = "Simulation-K9"
        /// A lock has at most one owner.
        case locksHaveOneOwner = "Simulation-K10"
    }

    /// The name of the rule, such as `Simulation-C4` or `Raft-E2`.
    package var rule: String
    /// What was observed.
    package var explanation: String

    package init(_ rule: Rule, _ explanation: String) {
        self.rule = rule.rawValue
        self.explanation = explanation
    }

    /// Wraps a violation of one of Raft's own invariants.
    package init(_ violation: Raft.Violation) {
        rule = violation.rule.rawValue
        explanation = violation.description
    }

    package var description: String { "\(rule): \(explanation)" }
}

/// A storage failure. The member stops immediately, so it can't acknowledge data that isn't durable.
struct FatalStorageError: Error, CustomStringConvertible {
    let reason: String
    /// True if the member started without complaint, but the simulator found that durable data was missing.
    var hasLostDurableData = false
    var description: String { reason }
}
