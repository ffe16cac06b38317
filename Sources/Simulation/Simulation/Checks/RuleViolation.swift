// RuleViolation.swift: all rules that the simulation checks, and the report of a violation.
//
// The rules of Raft itself are in Raft/RaftInvariants.swift. These are the others:
//
//     Simulation-C2, C3           a start finds synced data; all members have equal states   ClusterChecks.swift
//     Simulation-C4, C5, C8, C9   members rely only on durable data                          DurabilityRules.swift
//     Simulation-C6               after the last fault, the cluster works again              RandomFaults.swift
//     Simulation-C7, C10          no correct member stops because of an error, or works      Simulation.swift
//                                 for long without a pause
//     Simulation-C11, C12         versions rise on request, and older ones can take over     VersionChanges.swift
//     Simulation-K1...K10         what clients and watchers may rely on                      ReferenceHistory.swift
//
// READ NEXT  Clients.swift

package import Raft

/// A violated rule, and how it was violated.
package struct RuleViolation: Error, Hashable, Sendable, CustomStringConvertible {
    /// The rules for a whole cluster.
    package enum Rule: String, Hashable, Sendable, CaseIterable {
        /// After a crash, a member finds all data that its disk reported as durable.
        case recoveryKeepsWhatWasSynced = "Simulation-C2"
        /// Members that have applied the same entries have the same state.
        case equalEntriesMakeEqualStates = "Simulation-C3"
        /// A committed entry is durable on a quorum.
        case commitsAreDurable = "Simulation-C4"
        /// The votes for a leader are durable on a quorum.
        case leadersHaveDurableVotes = "Simulation-C5"
        /// After the last fault, the cluster works again.
        case clusterRecovers = "Simulation-C6"
        /// No correct member stops because of an error.
        case correctMembersKeepRunning = "Simulation-C7"
        /// A leader advances its commit index only to entries of its own term.
        case leadersCommitTheirOwnTerm = "Simulation-C8"
        /// A vote or an acknowledgement is durable before the message is sent.
        case acknowledgementsAreDurable = "Simulation-C9"
        /// A turn does a limited amount of work, whatever clients ask for.
        case turnsAreShort = "Simulation-C10"
        /// The cluster version is never above the highest that the operator has chosen.
        case versionsRiseOnRequest = "Simulation-C11"
        /// etcd of the storage version that a member reports can read its log.
        case storageVersionsAreTrue = "Simulation-C12"
        /// A member that refuses to start leaves its files as they are.
        case refusedStartsChangeNothing = "Simulation-C13"
        /// The revisions have no gaps, and each change follows from the state before it.
        case revisionsHaveNoGaps = "Simulation-K1"
        /// An acknowledged write is in the history, at its revision.
        case acknowledgedWritesAreKept = "Simulation-K2"
        /// A read returns the state of its revision.
        case readsAreCorrect = "Simulation-K3"
        /// A watcher receives every event of its range exactly once.
        case watchersMissNothing = "Simulation-K4"
        /// A linearizable response is never older than a response that was received before the request.
        case linearizableResponsesAreCurrent = "Simulation-K5"
        /// All members have the same hash at the same revision.
        case hashesAreEqual = "Simulation-K6"
        /// A request is applied at most once.
        case requestsAreAppliedOnce = "Simulation-K7"
        /// After a user was deleted, none of its requests takes effect.
        case deletedUsersCanDoNothing = "Simulation-K8"
        /// A lease exists as long as its client can rely on it.
        case leasesEndInTime = "Simulation-K9"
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

    package init(_ violation: Raft.Violation) {
        rule = violation.rule.rawValue
        explanation = violation.description
    }

    package var description: String { "\(rule): \(explanation)" }
}

/// An error of a member's storage. The member stops immediately, before it can acknowledge data that is not durable.
struct FatalStorageError: Error, CustomStringConvertible {
    let reason: String
    /// Whether the member has accepted its files, although they lack data that was durable.
    var hasLostDurableData = false
    var description: String { reason }
}
