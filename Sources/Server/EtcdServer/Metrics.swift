// Metrics.swift: the table of all metrics on the /metrics page.
//
// Names, labels and buckets are the same as in etcd, so that its dashboards and alerts work unchanged. The page uses
// the Prometheus text format:
//
//     # HELP etcd_server_has_leader Whether this member knows a leader.
//     # TYPE etcd_server_has_leader gauge
//     etcd_server_has_leader 1
//
// MOST VALUES exist already, as the state of the member or the counters of HTTP and gRPC. A row of the table reads them
// when the page is requested; until then they cost nothing. Values that have to be counted when something happens are
// in `Metrics`. Turn.swift updates most of them, because all effects and all reports from the disks pass through it.
//
// TO ADD A METRIC, add a row to `Metric.all`. If etcd has no such metric, GatewayTests must know its name.
//
// READ NEXT  ResponseDurations.swift
// SHOWN BY  GatewayTests, which compare the page with that of etcd

internal import Bytes
internal import Files
internal import Identifiers
internal import Member

/// Values that are counted when something happens.
package struct Metrics {
    /// One check of `/livez` or `/readyz`.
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
    /// Since when this member has known the current leader (`EventLoop.preciseNow`).
    package var leaderSince: UInt64 = 0
    var healthSuccesses = 0
    var healthFailures = 0
    /// Total size of the data in all records written to the write-ahead log.
    var walBytes = 0
    /// Durations of write-ahead log writes, without the syncs.
    var walWrites = Histogram()
    /// Durations of write-ahead log syncs.
    var walFsyncs = Histogram()
    /// Durations of database commits.
    var commits = Histogram()
    /// How long each compaction took from start to finish.
    var compactions = Histogram(fromMicroseconds: 100_000, buckets: 14)
    /// Durations of the turns of the event loop with a slice of a compaction. Other requests waited that long.
    var compactionPauses = Histogram(buckets: 13)
    /// When the last compaction ended, on the wall clock. 0 after a start.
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
    /// Durations of syncs of databases that a leader has sent.
    var receivedDatabaseSyncs = Histogram()
    /// The total time to receive and save such a snapshot.
    var receivedDatabases = Histogram(fromMicroseconds: 100_000, buckets: 10)
    /// Durations of writing and syncing the files of snapshots.
    var snapshotFiles = Histogram()
    /// Durations of saving this member's own snapshots.
    var snapshots = Histogram()
    /// When the last of them began, on the event loop's clock.
    var snapshotBegan: UInt64 = 0
    /// Snapshot transfers to and from each peer.
    var sentSnapshots: [MemberID: SnapshotTransfers] = [:]
    var receivedSnapshots: [MemberID: SnapshotTransfers] = [:]
    /// Times until other members responded.
    var roundTrips: [MemberID: Histogram] = [:]
    /// Durations of all calls by method, with `--metrics=extensive`.
    var calls: [ByteSlice: Histogram] = [:]
    var requests: [RequestDurations] = []
    var watchResponses = WatchDurations()
    /// Calls that failed because the cluster could not process them.
    var failedProposals = 0
    /// Turns of the event loop that were longer than `--warning-apply-duration`.
    var slowTurns = 0
    /// Turns of more than 50 ms, by what they did.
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
