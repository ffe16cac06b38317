// Counts.swift: counts how often each kind of event happened in a simulation.
//
// A random test can pass simply because nothing interesting happened. If no follower ever received a snapshot, for
// example, the run says nothing about snapshots. So every run counts its events, and the tests add up the counts from
// many runs and check them against a list of minimums.
//
// READ NEXT  SimulatedDisk.swift

/// The events that a simulated cluster counts. The raw values are the labels in reports.
package enum ClusterEvent: String, CaseIterable, Sendable {
    /// A member handled an input, such as a message or a clock tick.
    case turns
    /// The network delivered a message.
    case messages
    case lost = "lost messages"

    // Client activity. A request is counted when its response arrives.
    case puts
    case deletions
    case compareAndSwaps = "guarded writes"
    case reads
    /// Reads that a member served without checking that it was up to date.
    case serializableReads = "serializable reads"
    case compactions
    /// A lease was granted.
    case leases
    case renewals
    case expirations = "expired leases"
    /// A client acquired a lock.
    case locks
    case rejected = "rejected requests"
    case watchEvents = "watch events"
    case resumed = "resumed watches"

    // Faults.
    /// A process crashed, but its machine kept running.
    case kills
    case powerFailures = "power failures"
    /// The power failed on a member whose previous crash was a kill.
    case powerFailuresAfterKill = "power failures after a kill"
    /// A kill or power failure interrupted a disk operation.
    case tornCrashes = "crashes within a write"
    case restarts
    /// Fsynced data in a write-ahead log was corrupted (CorruptLogs.swift).
    case corruptLogs = "damaged logs"
    /// A member detected that corruption and refused to start.
    case refusedStarts = "refused starts"
    /// A crash left too few voters to elect a leader.
    case quorumLosses = "quorum losses"
    case pauses
    /// The network was partitioned, or a single link was cut.
    case partitions
    case hangs = "hanging disks"

    // Storage and maintenance.
    /// A member saved a snapshot.
    case snapshots
    /// A follower received a snapshot, because the leader no longer had the log entries it needed.
    case restores = "recoveries by snapshot"
    /// A database commit wrote its pages.
    case batches = "page batches"
    case defragmentations
    /// An expensive write ran as a background job.
    case jobs
    case alarms = "alarms raised"
    /// A leader compared another member's data hash with its own.
    case comparisons = "compared hashes"
    case deletedUsers = "deleted users"

    // Leadership changes, and membership changes that took effect.
    /// A leader was elected. This includes `transfers`.
    case elections
    case transfers = "leadership transfers"
    case votersAdded = "voters added"
    case learnersAdded = "learners added"
    case promotions
    case removals
    case joint = "joint configurations"

    // Cluster version changes, and the two ways in which a downgrade can end.
    case upgrades
    case downgrades
    case completedDowngrades = "completed downgrades"
    case cancelledDowngrades = "cancelled downgrades"
}

/// A counter for each case of `Kind`, covering one run or many.
package struct Counts<Kind>: Hashable, Sendable, CustomStringConvertible
where Kind: RawRepresentable<String> & CaseIterable & Hashable & Sendable {
    private var values: [Kind: Int] = [:]
    /// The sum over all kinds.
    package private(set) var total = 0

    package init() {}

    /// The number of events of this kind.
    package subscript(kind: Kind) -> Int {
        get { values[kind, default: 0] }
        set {
            total += newValue - self[kind]
            values[kind] = newValue
        }
    }

    /// Adds the events of another run.
    package static func += (sum: inout Counts, run: Counts) {
        for (kind, count) in run.values { sum[kind] += count }
    }

    /// Lists the nonzero counts, as in `812 turns, 300 messages, ...`.
    package var description: String {
        Kind.allCases.filter { self[$0] > 0 }.map { "\(self[$0]) \($0.rawValue)" }.joined(separator: ", ")
    }
}
