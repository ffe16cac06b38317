// Summary.swift: what the shell may know about the serving half at any time.
//
// Peers, `/metrics` and log lines need a few facts about the data, also while the serving half is away
// (Job.swift). They read a summary, which is then as old as the job.
//
// READ NEXT  LinearizableReads.swift

import Alarms
import Auth
import Backend
package import EtcdAPI
package import Identifiers
package import MVCC
package import Membership
import Raft
import RaftMessages
package import StateMachine

extension Member {
    package struct Summary {
        package let applied: LogIndex
        /// The last entry that the database file contains.
        package let durableApplied: LogIndex
        package let revision: Revision
        package let compacted: Revision
        package let membership: Membership
        /// The active alarms, ordered by type and then by member.
        package let alarms: [AlarmMember]
        /// Whether requests need credentials.
        package let checksUsers: Bool
        package let authRevision: UInt64
        package let isLearner: Bool
        /// Whether clients may be served (Publishing.swift).
        package let isReady: Bool
        package let isCompacting: Bool
        package let isDefragmenting: Bool
        package let versions: Versions
        /// The size of the database file, and of its pages that contain data. The others are free for reuse.
        package let backendBytes: Int
        package let backendBytesInUse: Int

        // Only for the metrics.

        package let existingKeyCount: Int
        package let compactedChanges: Int
        package let operations: OperationCounts
        package let watchers: WatcherCounts
        package let readIndexCounts: (failed: Int, slow: Int)
        package let pinnedVersionCount: Int
    }

    package var summary: Summary { inbox.summary ?? serving.summary }

    package subscript<Value>(dynamicMember property: KeyPath<Summary, Value>) -> Value { summary[keyPath: property] }

    package var leaseCounts: LeaseCounts { lessor.expiry.counts }

    /// The version of etcd that this member announces.
    package var release: Release { summary.versions.announced }

    /// Whether the shell must look for the credentials of a request. An entry that is being applied may enable auth,
    /// and a learner has to recognize the health checks of its own server.
    package var needsCredentials: Bool { isBusy || serving.shared.checksUsers || serving.shared.isLearner }

    /// The memory that it holds for clients: reads in slices, and watchers. Nil while the serving half is away.
    package var bytesForClients: Int? { isBusyWithJob ? nil : serving.longReads.heldBytes + serving.watchers.heldBytes }

    /// Whether watchers wait because other clients have not read their events (Watch/Limits/WatchMemory.swift).
    package var watchersLackMemory: Bool { !isBusyWithJob && serving.watchers.lackMemory }

    /// Whether the shutdown that `stop` began is complete, so that the process may exit.
    package var isClosed: Bool { !isBusyWithJob && serving.pages.isClosed }

    /// The members, with all names and client URLs in the log (Publishing.swift).
    package var announcedMembers: Membership {
        let summary = summary
        let first = max(summary.applied.next, raft.log.first)
        // Thousands of large transactions can wait to be applied, and `Command` finds their kind without decoding them.
        let announcements = raft.log.entries.dropFirst(first - raft.log.first).filter { entry in
            guard let kind = try? Command(entry).kind else { return false }
            return kind == .v2 || kind == .clusterMemberAttrSet || kind == .clusterVersionSet
        }
        var members = summary.membership
        members.readAttributes(in: Array(announcements))
        return members
    }

    // MARK: Only while the serving half is here

    /// The data, for checks in tests and simulations.
    package var state: StateMachine { _read { yield serving.shared.state } }

    /// How many places of its queues this member has visited to remove requests. Tests use it to show that cancelling a
    /// request does not cost more when others wait.
    package var queueSteps: Int {
        serving.shared.waiting.taken + serving.shared.numbers.steps + serving.proposals.steps
    }

    /// Computes the hash of all keys up to a revision, or up to the newest one if it is 0, without a pause for other
    /// work. The server does that before `start`.
    package mutating func keyspaceHash(at revision: Revision = .zero) throws(StoreError) -> KeyspaceHash {
        try serving.keyspaceHash(at: revision)
    }
}

extension ServingHalf {
    fileprivate mutating func keyspaceHash(at revision: Revision) throws(StoreError) -> KeyspaceHash {
        try shared.state.store.hash(at: revision, from: shared.state.backend)
    }

    fileprivate var summary: Member.Summary {
        Member.Summary(
            applied: shared.applied, durableApplied: shared.state.backend.durableApplied.index,
            revision: shared.state.store.revision, compacted: shared.state.store.compacted,
            membership: shared.state.membership, alarms: shared.state.alarms.active, checksUsers: shared.checksUsers,
            authRevision: shared.state.auth.revision, isLearner: shared.isLearner, isReady: publishing.isReady,
            isCompacting: shared.state.store.isCompacting, isDefragmenting: defragmenting.isInProgress,
            versions: shared.versions, backendBytes: shared.state.backend.byteCount,
            backendBytesInUse: shared.state.backend.usedByteCount,
            existingKeyCount: shared.state.store.existingKeyCount,
            compactedChanges: shared.state.store.compactedChanges, operations: shared.state.store.operations,
            watchers: watchers.counts,
            readIndexCounts: reads.indexCounts, pinnedVersionCount: shared.pins.count)
    }
}
