// Counts.swift: counts how often each kind of event happened in a run.
//
// A simulation shows something about snapshots only if members received some. That is why every run counts its events
// by kind, and the tests require a minimum for each total.
//
// READ NEXT  SimulatedDisk.swift

/// The kinds of events in a simulated cluster. The raw values are for reports.
package enum ClusterEvent: String, CaseIterable, Sendable {
    /// Turns of members, messages that arrived, and messages that the network lost.
    case turns, messages, lost = "lost messages"
    /// Responses to clients.
    case puts, deletions, swaps = "guarded writes", reads, localReads = "serializable reads", compactions
    /// Leases that were granted, renewed, and revoked because they had expired.
    case leases, renewals, expirations = "expired leases"
    /// Locks that a client got.
    case locks
    /// Requests that a member rejected.
    case rejected = "rejected requests"
    /// Events that watchers received, and watches that were started again.
    case watchEvents = "watch events", resumed = "resumed watches"
    /// Crashes of only the process, and power failures.
    case kills, powerFailures = "power failures"
    /// Power failures of members whose previous crash was a kill.
    case powerFailuresAfterKill = "power failures after a kill"
    /// Crashes of both kinds during a disk operation, and starts after crashes.
    case tornCrashes = "crashes within a write", restarts
    /// Logs that have lost synced bytes, and starts that were refused because of that.
    case corruptLogs = "damaged logs", refusedStarts = "refused starts"
    /// Crashes after which too few voters were left to elect a leader.
    case quorumLosses = "quorum losses"
    /// Paused processes, and partitions or cut links.
    case pauses, partitions
    /// Disks that stopped responding for a while.
    case hangs = "hanging disks"
    /// Snapshots that members saved, and those that followers received because the leader no longer had the
    /// entries.
    case snapshots, restores = "recoveries by snapshot"
    /// Page batches written to databases. A batch contains the pages that one commit writes.
    case batches = "page batches"
    /// Databases that were made smaller.
    case defragmentations
    /// Expensive writes that ran as background jobs.
    case jobs
    /// Alarms that operators raised, and hashes that a leader compared with its own.
    case alarms = "alarms raised", comparisons = "compared hashes"
    /// Users that operators deleted.
    case guests = "deleted users"
    /// Leaders that were elected, and those of them that got the leadership by a transfer.
    case elections, transfers = "leadership transfers"
    /// Membership changes that took effect.
    case votersAdded = "voters added", learnersAdded = "learners added", promotions, removals
    case joint = "joint configurations"
    /// Changes of the cluster version, and the two ways in which a downgrade ends.
    case upgrades, downgrades, completedDowngrades = "completed downgrades", cancelledDowngrades =
        "cancelled downgrades"
}

/// The number of events of each kind, in one run or in many.
package struct Counts<Kind>: Hashable, Sendable, CustomStringConvertible
where Kind: RawRepresentable<String> & CaseIterable & Hashable & Sendable {
    private var values: [Kind: Int] = [:]
    /// The number of all events.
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

    /// `812 turns, 300 messages, ...`, without the kinds that never happened.
    package var description: String {
        Kind.allCases.filter { self[$0] > 0 }.map { "\(self[$0]) \($0.rawValue)" }.joined(separator: ", ")
    }
}
