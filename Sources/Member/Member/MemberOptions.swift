// MemberOptions.swift: the settings of one member.
//
// They are fixed when the member starts. The defaults are those of etcd 3.5:
//
//     tickMilliseconds (100)    one tick of Raft                                    --heartbeat-interval
//     raft.electionTicks (10)   an election starts after 1 s without a leader       --election-timeout, in ticks
//     snapshotCount (100,000)   entries between two snapshots                       --snapshot-count
//     keptEntries (5,000)       entries before a snapshot that stay in memory, for followers that lag a little
//
// Unlike etcd, we also limit the size of the entries in memory (`keptBytes`), and of those between two snapshots
// (`snapshotBytes`).
//
// READ NEXT  MemberInvariants.swift

package import Bytes
import Leases
package import Membership
package import Raft
package import Watch
package import Work

extension Member {
    package struct Options: Sendable {
        package var raft = Raft.Options()
        /// The length of one Raft tick.
        package var tickMilliseconds: Int64 = 100
        /// The largest entry that a client's request may create: 1.5 MiB.
        package var requestLimitBytes = 1_572_864
        /// The limit for the operations in each branch of a transaction, and for its comparisons.
        package var txnOperations = 128
        /// The number of entries applied between two snapshots. Each snapshot allows the log to be shortened.
        package var snapshotCount = 100_000
        /// Entries of this size together lead to a snapshot, however few they are.
        package var snapshotBytes = 32 << 20
        /// How many entries before a snapshot stay in memory.
        package var keptEntries = 5_000
        /// Beyond this size, entries leave memory earlier, unless a leader knows that a follower lacks them.
        package var keptBytes = threshold(16 << 20, atLeast: 0)
        /// How large a leader lets its Raft log grow in memory for a follower that's catching up.
        package var catchUpBytes = 256 << 20
        /// The most lease renewals that a follower forwards at once. Each needs a connection (LeaseQueue.swift).
        package var renewalConnections = 512
        /// How many committed entries may wait to be applied before new writes are rejected.
        package var backlogEntries = threshold(5_000, atLeast: 4)
        /// Whether twice as many may wait before the revocation of a lease is rejected.
        package var prefersRevocations = false
        /// Whether a leader renews a known lease before it has applied all committed entries.
        package var renewsBeforeApplying = true
        /// How many requests of one kind may wait, for example without a leader, before more of them are rejected.
        package var waitingRequests = threshold(100_000, atLeast: 4)
        /// How much memory all reads in slices may hold together (LongReads.swift).
        package var readBytes = 256 << 20
        /// How much work a turn and a slice may do, and what is expensive.
        package var work = WorkLimits()
        /// The size that the database file should not exceed: 2 GiB (Quota.swift).
        package var quotaBytes = Int(clamping: Int64(2) << 30)
        /// Whether only the pages in use count for the quota, and not the size of the file.
        package var quotaCountsPagesInUse = false
        /// Which part of the history automatic compactions keep (AutoCompaction.swift).
        package var retention = Retention.everything
        /// After a compaction, the file is made smaller if this many bytes are free; 0 means never
        /// (Defragmenting.swift).
        package var defragmentsAbove = 0
        /// The same once after a start.
        package var defragmentsAtStartAbove = 0
        /// The interval between two comparisons of the newest data of all members; 0 means never (CorruptionChecker.swift).
        package var dataCheckMilliseconds: Int64 = 0
        /// The interval between two comparisons of the hashes that compactions have computed; 0 means never.
        package var compactionCheckMilliseconds: Int64 = 0
        /// How long a token is valid after its last use.
        package var tokenMilliseconds: Int64 = 300_000
        /// Hashes a password that a member with etcd 3.4 has written to the log as plain text.
        package var hashPassword: @Sendable (ByteSlice) -> ByteSlice = { _ in ByteSlice() }
        /// Whether the leader writes the remaining time of long leases to the log (LeaseExpiry.swift).
        package var checkpointsLeases = false
        /// Whether these checkpoints are also stored in the database.
        package var storesLeaseCheckpoints = false
        /// The limits for watchers. The size of a fragment follows from `requestLimitBytes`.
        package var watches = WatchHub.Limits()
        /// The version of etcd to be. Nil to keep to that of the cluster (MemberVersions.swift).
        package var version: ClusterVersion? = .v3_5
        /// How often the leader checks whether a downgrade is complete; 0 means never.
        package var downgradeCheckMilliseconds: Int64 = 5000
        /// How many learners the cluster may have (Membership/LearnerLimit.swift).
        package var maxLearners = 1
        /// This member's name, published to the cluster.
        package var name = "default"
        /// This member's addresses for clients, published to the cluster.
        package var clientURLs: [String] = []
        /// Whether a member that has just started and has reached another one starts an election without waiting for a
        /// whole election timeout.
        package var shortensFirstElection = true
        /// Whether an election begins earlier if all connections to the leader have closed.
        package var electsEarly = true
        /// Whether a membership change is rejected if the cluster could lose its quorum (MemberChanges.swift).
        package var checksReconfiguration = true
        /// Whether entries that change several members at once (joint consensus) are applied. etcd never proposes such
        /// an entry, and stops if it finds one; so does this member by default. The simulator sets this, to demonstrate
        /// and test that part of Raft.
        package var appliesJointChanges = false
        /// Mistakes that a test has switched on (MemberFlaws.swift). Empty in the server.
        package var flaws: Flaws = []

        package init() {}

        /// A member is added only if this member has been connected to a quorum for this time.
        static let healthMilliseconds: Int64 = 5000

        /// The election timeout: how long a follower waits for a leader's message.
        var electionMilliseconds: Int64 { Int64(raft.electionTicks) * tickMilliseconds }
        /// The shortest TTL is one and a half election timeouts, rounded up to a whole second.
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
