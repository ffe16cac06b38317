// Metrics.swift: the counters and histograms that the server updates for its /metrics endpoint.
//
// Most metrics need no bookkeeping, because their values already exist in the member or in the HTTP and gRPC servers.
// This file holds the rest, which have to be recorded when something happens. Turn.swift updates many of them, since
// every effect and every report from the storage threads passes through it.
//
// MetricTable.swift gives each value its Prometheus name. Histogram buckets match etcd's, so its dashboards still work.
//
// READ NEXT  Histogram.swift
// SHOWN BY   GatewayTests, which compare our metrics with etcd's

internal import Bytes
internal import Files
internal import Identifiers
internal import Member

/// The measurements recorded since the server started. Timestamps are in nanoseconds.
package struct Metrics {
    /// Identifies one of the health checks behind `/livez` or `/readyz`.
    struct Check: Hashable {
        var type: String
        var name: String
    }

    struct CheckResults {
        var lastSucceeded = false
        var successes = 0
        var failures = 0

        mutating func count(_ succeeded: Bool) {
            lastSucceeded = succeeded
            if succeeded { successes += 1 } else { failures += 1 }
        }
    }

    /// The apply latency of all commands with the same kind and outcome as `command`.
    struct ApplyDurations {
        let command: Member.Output.Applied
        var histogram = Histogram(fromMicroseconds: 100, buckets: 20)
    }

    var leaderChanges = 0
    /// When this member learned of the current leader (`EventLoop.preciseNow`).
    package var leaderSince: UInt64 = 0
    var healthSuccesses = 0
    var healthFailures = 0
    /// The total size of the record data written to the write-ahead log (WAL).
    var walBytes = 0
    /// WAL write latency, excluding the fsync.
    var walWrites = Histogram()
    var walFsyncs = Histogram()
    /// Database commit latency.
    var commits = Histogram()
    /// How long each compaction took from start to finish.
    var compactions = Histogram(fromMicroseconds: 100_000, buckets: 14)
    /// The duration of each turn that did compaction work, which is how long other requests had to wait.
    var compactionPauses = Histogram(buckets: 13)
    /// The wall-clock time when the last compaction finished, or 0 if none has since startup.
    var lastCompaction: Int64 = 0
    private(set) var applied: [ApplyDurations] = []
    /// How long a database version stayed pinned while it was sent to a client or follower as a snapshot.
    var databaseCopies = Histogram(fromMicroseconds: 10_000, buckets: 17)
    /// The latency of Maintenance/Hash.
    var databaseHashes = Histogram(fromMicroseconds: 10_000, buckets: 15)
    /// The latency of Maintenance/HashKV.
    var keyHashes = Histogram(fromMicroseconds: 10_000, buckets: 15)
    /// Learners that became voters while this member was the leader.
    var promotions = 0
    var checks: [Check: CheckResults] = [:]
    var defragmentations = Histogram(fromMicroseconds: 100_000, buckets: 13)
    /// The time to fsync a database snapshot from the leader.
    var receivedDatabaseSyncs = Histogram()
    /// The total time to receive and save such a snapshot.
    var receivedDatabases = Histogram(fromMicroseconds: 100_000, buckets: 10)
    /// The time to write and fsync a .snap file.
    var snapshotFiles = Histogram()
    /// The total time to save one of this member's own snapshots.
    var snapshots = Histogram()
    /// When the member started saving its latest snapshot, on the event loop's clock.
    var snapshotBegan: UInt64 = 0
    /// Snapshot transfers to and from each peer.
    var sentSnapshots: [MemberID: SnapshotTransfers] = [:]
    var receivedSnapshots: [MemberID: SnapshotTransfers] = [:]
    /// Round-trip times to each peer.
    var roundTrips: [MemberID: Histogram] = [:]
    /// Call latency by gRPC method path. Only recorded with `--metrics=extensive`.
    var calls: [ByteSlice: Histogram] = [:]
    var requests: [RequestDurations] = []
    var watchResponses = WatchDurations()
    /// Calls that failed because the cluster could not process them.
    var failedProposals = 0
    /// How many turns and background jobs were logged for exceeding `--warning-apply-duration`.
    var slowTurns = 0
    /// How many turns took over 50 ms, keyed by the work they did (LatencyMonitor.swift).
    var longTurns: [String: Int] = [:]
    /// How often this member, as leader, sent heartbeats too late.
    var lateHeartbeats = 0
    package let startedAt = SystemClock.wallNanoseconds

    /// Records the apply latency of a turn's commands, of which there must be at least one. etcd times each command,
    /// but reading the clock that often would add about one percent to a put. We split the turn's duration equally
    /// instead, so the result includes other work, such as reading requests and encoding responses.
    mutating func count(_ commands: [Member.Output.Applied], in nanoseconds: UInt64) {
        let commandCount = commands.reduce(0) { $0 + $1.count }
        let share = nanoseconds / UInt64(commandCount)
        for command in commands {
            let position = applied.firstIndex { $0.command.isSimilar(to: command) } ?? applied.endIndex
            if position == applied.endIndex { applied.append(ApplyDurations(command: command)) }
            applied[position].histogram.add(share, times: command.count)
        }
    }
}

/// The snapshot transfers in one direction between this member and a peer.
struct SnapshotTransfers {
    private(set) var inFlight = 0
    private(set) var successes = 0
    private(set) var failures = 0
    /// Only successful transfers are timed.
    private(set) var durations = Histogram(fromMicroseconds: 100_000, buckets: 10)
    /// When the latest transfer began. Transfers only overlap briefly, when one of them is about to fail.
    private var began: UInt64 = 0

    mutating func begin(at now: UInt64) {
        inFlight += 1
        began = now
    }

    mutating func end(at now: UInt64, succeeded: Bool) {
        inFlight -= 1
        if succeeded {
            successes += 1
            durations.add(now - began)
        } else {
            failures += 1
        }
    }
}
