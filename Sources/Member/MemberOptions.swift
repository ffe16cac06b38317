// MemberOptions.swift: a member's configuration.
//
// The options are fixed at startup. The values here follow etcd 3.5, and are what tests and simulations use. A server
// replaces those that have a flag (MemberSettings.swift). These are the ones to know first:
//
//     tickMilliseconds (100)    the length of a Raft tick                           --heartbeat-interval
//     raft.electionTicks (10)   wait at least 1 s for a leader before campaigning   --election-timeout, in ticks
//     snapshotCount (100,000)   entries between snapshots                           --snapshot-count
//     keptEntries (5,000)       entries before a snapshot that stay in memory, for followers that are slightly behind
//
// Counting entries says little about memory when values are large. So unlike etcd, we also limit the total size of the
// entries in memory (`keptBytes`) and of those between snapshots (`snapshotBytes`).
//
// Where a default uses `threshold`, the first argument is the real value. Tests can lower it to reach rare code paths.
//
// READ NEXT  SymptomMonitor.swift

package import Apply
package import Bytes
package import Membership
package import Raft
package import Watch
package import Work

extension Member {
    package struct Options: Sendable {
        package var raft = Raft.Options()
        /// The server draws these at random. They must not follow from `raft.seed`, which shows in election timing.
        package var hashSeeds = HashSeeds.fixed
        /// The length of one Raft tick.
        package var tickMilliseconds: Int64 = 100
        /// The largest entry that a client's request may create: 1.5 MiB.
        package var requestLimitBytes = 1_572_864
        /// The maximum number of comparisons in a transaction, and of operations in each of its branches.
        package var txnOperations = 128
        /// How many entries to apply between snapshots. Each snapshot lets us compact the Raft log.
        package var snapshotCount = 100_000
        /// Applying this many bytes of entries also triggers a snapshot, even if `snapshotCount` hasn't been reached.
        package var snapshotBytes = 32 << 20
        /// How many entries before a snapshot stay in memory.
        package var keptEntries = 5_000
        /// Once the in-memory Raft log exceeds this size, applied entries are dropped early. A leader makes an
        /// exception for entries that a follower still needs.
        package var keptBytes = threshold(16 << 20, atLeast: 0)
        /// How large a leader lets its Raft log grow in memory for a follower that's down or catching up. This takes
        /// precedence over `keptEntries`.
        package var catchUpBytes = 256 << 20
        /// The most lease renewals that a follower forwards at once. Each needs a connection (LeaseQueue.swift).
        package var renewalConnections = 512
        /// How many committed entries may wait to be applied before new writes are rejected.
        package var backlogEntries = threshold(5_000, atLeast: 4)
        /// Whether clients can still revoke leases under overload, up to a backlog of twice `backlogEntries`.
        package var prefersRevocations = false
        /// Whether the leader can renew a known lease without first applying all committed entries. It still waits if
        /// the lease may have been revoked.
        package var renewsBeforeApplying = true
        /// How many requests of each kind can be queued, for example while there's no leader, before we reject more.
        package var waitingRequests = threshold(100_000, atLeast: 4)
        /// The total memory limit for reads that are too long to finish in one step (SlicedReads.swift).
        package var readBytes = 256 << 20
        /// How much work the member does before yielding to the event loop, and what counts as expensive.
        package var work = WorkLimits()
        /// The space quota for the database file: 2 GiB (Quota.swift).
        package var quotaBytes = Int(clamping: Int64(2) << 30)
        /// Whether the quota applies to the pages in use rather than to the size of the file.
        package var quotaCountsPagesInUse = false
        /// How much history automatic compaction keeps (AutoCompaction.swift).
        package var retention = Retention.everything
        /// Defragment after a compaction if this many bytes are free. 0 disables it (Defragmenting.swift).
        package var defragmentsAbove = 0
        /// Like `defragmentsAbove`, but checked once at startup.
        package var defragmentsAtStartAbove = 0
        /// How often to compare hashes of all members' current data. 0 disables the check (CorruptionChecker.swift).
        package var corruptCheckMilliseconds: Int64 = 0
        /// How often to compare the hashes that members computed while compacting. 0 disables the check.
        package var compactionCheckMilliseconds: Int64 = 0
        /// How long an auth token stays valid after its last use.
        package var tokenMilliseconds: Int64 = 300_000
        /// Hashes a password that an etcd 3.4 member wrote to the Raft log in plain text.
        package var hashPassword: @Sendable (ByteSlice) -> ByteSlice = { _ in ByteSlice() }
        /// Whether the leader checkpoints the remaining TTL of long leases in the Raft log (LeaseExpiry.swift).
        package var checkpointsLeases = false
        /// Whether these checkpoints are also stored in the database.
        package var storesLeaseCheckpoints = false
        /// Limits for watchers. Startup overrides the fragment size with one derived from `requestLimitBytes`.
        package var watches = WatchHub.Limits()
        /// The etcd version to behave as, or nil to follow the cluster's version (MemberVersions.swift).
        package var version: ClusterVersion? = .v3_5
        /// How often the leader checks whether a downgrade has finished. 0 disables the check.
        package var downgradeCheckMilliseconds: Int64 = 5000
        /// How many learners the cluster may have (Membership/LearnerLimit.swift).
        package var maxLearners = 1
        /// This member's name, published to the cluster.
        package var name = "default"
        /// The URLs where clients can reach this member, published to the cluster.
        package var clientURLs: [String] = []
        /// Whether a member that has just started can skip most of its first election timeout once it reaches a peer.
        package var shortensFirstElection = true
        /// Whether to start an election early when the leader's connections close and reconnecting fails.
        package var electsEarly = true
        /// Whether to reject membership changes that could make the cluster lose quorum (MemberChanges.swift).
        package var checksReconfiguration = true
        /// Whether to apply entries that change several members at once (joint consensus). etcd never proposes these
        /// and stops if it finds one, so by default we do the same. The simulator turns this on to demonstrate and test
        /// that part of Raft.
        package var appliesJointChanges = false
        /// The flaws (deliberate bugs) that a test has switched on (MemberFlaws.swift). Always empty in the server.
        package var flaws: Flaws = []

        package init() {}

        /// How long a peer must have been connected to count as healthy when we decide if it's safe to add a member.
        static let healthMilliseconds: Int64 = 5000

        /// The election timeout: how long a follower waits to hear from a leader, before randomization.
        var electionMilliseconds: Int64 { Int64(raft.electionTicks) * tickMilliseconds }
        /// How long a wait must last to be traced as a symptom. It's less than the election timeout, so that whatever
        /// causes an election is on record, and it's capped for clusters with a very long timeout.
        var symptomMilliseconds: Int64 { min(electionMilliseconds, max(2000, 10 * tickMilliseconds)) * 3 / 4 }
        /// The lease configuration. The minimum TTL is one and a half election timeouts, rounded up to a whole second.
        var leases: Leases.Options {
            var leases = Leases.Options()
            leases.minimumTTL = (Int64(3 * raft.electionTicks / 2) * tickMilliseconds + 999) / 1000
            leases.storesCheckpoints = storesLeaseCheckpoints
            return leases
        }
        /// The request timeout: five seconds plus two election timeouts.
        var requestMilliseconds: Int64 { 5000 + 2 * electionMilliseconds }
    }
}
