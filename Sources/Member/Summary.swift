// Summary.swift: facts about a member's data that can be read at any time.
//
// The shell needs things like the current revision and the membership to answer peers, serve `/metrics` and write the
// server's logs. These belong to the serving half. But during a background job that half is on another thread, where we
// can't touch it (Job.swift).
//
// So the shell reads a summary instead. Normally we build one on demand. During a job, we return the one that was saved
// when the job started.
//
// READ NEXT  LinearizableReads.swift

package import Apply
import Auth
import Backend
package import EtcdAPI
package import Identifiers
package import MVCC
package import Membership
import Raft
import RaftMessages

extension Member {
    /// A copy of the parts of the serving half's state that the shell needs.
    package struct Summary {
        package let applied: LogIndex
        /// The applied index that has reached the database file on disk.
        package let durableApplied: LogIndex
        package let revision: Revision
        /// The revision that the store's history has been compacted to.
        package let compacted: Revision
        package let membership: Membership
        /// The active alarms, ordered by type and then by member.
        package let alarms: [AlarmMember]
        /// Whether auth is enabled, so requests need credentials.
        package let isAuthEnabled: Bool
        package let authRevision: UInt64
        package let isLearner: Bool
        /// Whether the member is ready to serve clients (Publishing.swift).
        package let isReady: Bool
        package let isCompacting: Bool
        package let isDefragmenting: Bool
        package let versions: Versions
        /// The size of the database file, and how much of it holds data. The rest is free pages that can be reused.
        package let backendBytes: Int
        package let backendBytesInUse: Int

        // The rest are only used for metrics.

        package let existingKeyCount: Int
        package let compactedChanges: Int
        package let operations: OperationCounts
        package let watchers: WatcherCounts
        package let readIndexCounts: (failed: Int, slow: Int)
        package let pinnedVersionCount: Int
    }

    /// The current summary, or during a job, the one from just before it started.
    package var summary: Summary { inbox.summary ?? serving.summary }

    /// Lets callers write `member.revision` instead of `member.summary.revision`.
    package subscript<Value>(dynamicMember property: KeyPath<Summary, Value>) -> Value { summary[keyPath: property] }

    package var leaseCounts: LeaseCounts { lessor.expiry.counts }

    /// The version of etcd that this member announces.
    package var release: Release { summary.versions.announced }

    /// Whether the shell has to extract a request's credentials. That can be necessary even with auth disabled. If the
    /// request has to wait, an entry may enable auth in the meantime, and a learner uses credentials to recognize its
    /// own server's health checks.
    package var needsCredentials: Bool { isBusy || serving.shared.isAuthEnabled || serving.shared.isLearner }

    /// The memory held for long reads and watchers, or nil during a background job.
    package var bytesForClients: Int? {
        isBusyWithJob ? nil : serving.slicedReads.heldBytes + serving.watchers.heldBytes
    }

    /// Whether watchers are stalled by memory pressure from other clients' unread events
    /// (Watch/Limits/WatchMemory.swift).
    package var watchersLackMemory: Bool { !isBusyWithJob && serving.watchers.lacksMemory }

    /// Whether the shutdown started by `stop` has finished, so the process can exit.
    package var isClosed: Bool { !isBusyWithJob && serving.pages.isClosed }

    /// The membership, including names and client URLs that are in the Raft log but haven't been applied, or even
    /// committed, yet (Publishing.swift).
    package var announcedMembers: Membership {
        let summary = summary
        let first = max(summary.applied.next, raft.log.first)

        // Pick out the unapplied entries that could be announcements. There may be thousands of large transactions
        // among them, so filter by kind first, which `Command` can tell without decoding the request.
        let announcements = raft.log.entries.dropFirst(first - raft.log.first).filter { entry in
            guard let kind = try? Command(entry).kind else { return false }
            return kind == .v2 || kind == .clusterMemberAttrSet || kind == .clusterVersionSet
        }
        var members = summary.membership
        members.readAttributes(in: Array(announcements))
        return members
    }

    // MARK: Unavailable during a job

    /// The state machine, for tests and simulations to inspect.
    package var state: StateMachine { _read { yield serving.shared.state } }

    /// How many queue slots the member has visited while removing requests. Tests use this to show that canceling a
    /// request doesn't get slower as the queues grow.
    package var queueSteps: Int {
        serving.shared.waiting.taken + serving.shared.numbers.steps + serving.proposals.steps
    }

    /// Hashes the keyspace up to `revision`, or up to the current revision if that's 0. This blocks until it's done, so
    /// the server calls it before `start`.
    package mutating func keyspaceHash(at revision: Revision = .zero) throws(StoreError) -> KeyspaceHash {
        try serving.keyspaceHash(at: revision)
    }

    /// What this member would answer if the leader asked for its hash, for tests and simulations. Nil for an error.
    package mutating func hashReport(at revision: Revision) -> HashReport? {
        guard let found = try? keyspaceHash(at: revision) else {
            return revision < summary.compacted ? HashReport(hasCompacted: revision) : nil
        }
        return HashReport(hash: found.hash, compacted: found.compacted, revision: summary.revision)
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
            membership: shared.state.membership, alarms: shared.state.alarms.active,
            isAuthEnabled: shared.isAuthEnabled,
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
