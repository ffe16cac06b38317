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

internal import Alarms
internal import Bytes
import Containers
internal import EtcdAPI
internal import Files
internal import GRPC
internal import HTTP
internal import Identifiers
internal import MVCC
internal import Member
internal import Membership
internal import Peers
internal import Protobuf
internal import Raft
internal import ServerSettings

/// Values that are counted when something happens.
package struct Metrics {
    /// One check of `/livez` or `/readyz`.
    struct Check: Hashable {
        var type: String
        var name: String
    }

    struct CheckResults {
        var succeeds = false
        var successes = 0
        var failures = 0

        mutating func count(_ succeeds: Bool) {
            self.succeeds = succeeds
            if succeeds { successes += 1 } else { failures += 1 }
        }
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
    /// Durations of compactions.
    var compactions = Histogram(from: 100_000, buckets: 14)
    /// Durations of the turns of the event loop with a slice of a compaction. Other requests waited that long.
    var compactionPauses = Histogram(buckets: 13)
    /// When the last compaction ended, on the wall clock. 0 after a start.
    var lastCompaction: Int64 = 0
    /// The share of each command in the time of its turn.
    private(set) var applied: [(command: Member.Output.Applied, times: Histogram)] = []
    /// How long versions of the database were kept for snapshots that clients and followers received.
    var databaseCopies = Histogram(from: 10_000, buckets: 17)
    /// Durations of Maintenance/Hash and HashKV.
    var databaseHashes = Histogram(from: 10_000, buckets: 15)
    var keyHashes = Histogram(from: 10_000, buckets: 15)
    /// Learners that became voters while this member was the leader.
    var promotions = 0
    var checks: [Check: CheckResults] = [:]
    /// Durations of defragmentations.
    var defragmentations = Histogram(from: 100_000, buckets: 13)
    /// Durations of syncs of databases that a leader has sent.
    var receivedDatabaseSyncs = Histogram()
    /// Durations of receiving and saving them.
    var receivedDatabases = Histogram(from: 100_000, buckets: 10)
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

    /// Counts the commands that were applied in a turn of the event loop. etcd measures each of them. Reading the clock
    /// for every command would cost about one percent of a put, so each one gets an equal share of the turn. That
    /// includes its share of the other work, such as reading requests and encoding responses.
    mutating func count(_ commands: [Member.Output.Applied], in time: UInt64) {
        let share = time / UInt64(commands.reduce(0) { $0 + $1.count })
        for command in commands {
            let known = applied.firstIndex { $0.command.isSimilar(to: command) }
            if known == nil { applied.append((command, Histogram(from: 100, buckets: 20))) }
            applied[known ?? applied.count - 1].times.add(share, times: command.count)
        }
    }
}

/// The snapshot transfers in one direction between this member and a peer.
struct SnapshotTransfers {
    private(set) var inFlight = 0
    private(set) var successes = 0
    private(set) var failures = 0
    /// Only successful transfers are timed.
    private(set) var durations = Histogram(from: 100_000, buckets: 10)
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

/// A histogram of durations. By default, the first bucket ends at 1 ms, and each further one ends at twice
/// the time of the one before. Longer durations are counted in a last bucket without a limit.
struct Histogram {
    private var counts: [Int]
    /// The longest duration that each bucket counts, in microseconds.
    private let ends: [UInt64]
    private var nanoseconds: UInt64 = 0

    /// `first` is in microseconds.
    init(from first: UInt64 = 1_000, buckets: Int = 14) { self.init(ends: (0..<buckets).map { first << UInt64($0) }) }

    private init(ends: [UInt64]) {
        self.ends = ends
        counts = [Int](repeating: 0, count: ends.count + 1)
    }

    /// The buckets for durations of gRPC calls.
    static let ofCalls = Histogram(
        ends: [5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000].map { $0 * 1_000 })

    var isEmpty: Bool { counts.allSatisfy { $0 == 0 } }

    /// Adds a duration in nanoseconds, once or several times.
    mutating func add(_ time: UInt64, times: Int = 1) {
        nanoseconds += time * UInt64(times)
        counts[ends.firstIndex { time <= $0 * 1_000 } ?? ends.count] += times
    }

    /// `unit` is that of the samples, in nanoseconds: seconds by default.
    fileprivate func samples(_ labels: [(String, String)] = [], unit: Double = 1e9) -> [Sample] {
        Sample.histogram(counts, sum: Sample.number(Double(nanoseconds) / unit), labels) {
            Sample.number(Double(ends[$0] * 1_000) / unit)
        }
    }
}

extension [Histogram] {
    /// For a pair of histograms: of failures and of successes. etcd lists each after its first use.
    fileprivate func samplesBySuccess(_ labels: [(String, String)] = []) -> [Sample] {
        zip(self, ["false", "true"]).flatMap { $0.isEmpty ? [] : $0.samples([("success", $1)] + labels) }
    }
}

/// One line of a metric: the suffix of its name, its labels and its value.
private struct Sample {
    var suffix = ""
    var labels: [(String, String)] = []
    var text: String

    init(_ number: Int, _ suffix: String = "", _ labels: [(String, String)] = []) {
        self.text = "\(number)"
        self.suffix = suffix
        self.labels = labels
    }

    init(_ suffix: String, text: String, _ labels: [(String, String)] = []) {
        self.suffix = suffix
        self.text = text
        self.labels = labels
    }

    /// In a Prometheus histogram, the count of each bucket includes all smaller buckets. `end` returns the largest
    /// value in a bucket. The last bucket has no limit.
    static func histogram(
        _ counts: [Int], sum: String, _ labels: [(String, String)] = [], end: (Int) -> String
    ) -> [Sample] {
        var total = 0
        let buckets = counts.enumerated().map { position, count in
            total += count
            return Sample(total, "_bucket", labels + [("le", position == counts.count - 1 ? "+Inf" : end(position))])
        }
        return buckets + [Sample("_sum", text: sum, labels), Sample(total, "_count", labels)]
    }

    /// Counts of the v2 API. etcd lists an action after its first use, and uses three of them at every start.
    static func actions(_ counts: [(action: String, count: Int)]) -> [Sample] {
        counts.filter { $0.count > 0 || ["getRecursive", "create", "set"].contains($0.action) }
            .map { Sample($0.count, "", [("action", $0.action)]) }
    }

    /// As in Go, an integer has no `.0`.
    static func number(_ value: Double) -> String {
        let text = "\(value)"
        return text.hasSuffix(".0") ? String(text.dropLast(2)) : text
    }
}

private struct Metric {
    var name: String
    var type: String
    var help: String
    var read: (EtcdServer) -> [Sample]

    static func gauge(_ name: String, _ help: String, _ number: @escaping (EtcdServer) -> Int) -> Metric {
        Metric(name: name, type: "gauge", help: help) { [Sample(number($0))] }
    }

    static func counter(_ name: String, _ help: String, _ number: @escaping (EtcdServer) -> Int) -> Metric {
        Metric(name: name, type: "counter", help: help) { [Sample(number($0))] }
    }

    static func histogram(_ name: String, _ help: String, _ times: @escaping (EtcdServer) -> Histogram) -> Metric {
        Metric(name: name, type: "histogram", help: help) { times($0).samples() }
    }

    static func watchResponses(_ name: String, _ which: String, _ times: KeyPath<WatchDurations, Histogram>) -> Metric {
        histogram("etcd_debugging_server_watch_send_loop_\(name)_seconds", "Latency of sending responses \(which).") {
            $0.metrics.watchResponses[keyPath: times]
        }
    }

    /// A metric whose information is the text in its label. Its value is always 1.
    static func text(
        _ name: String, _ label: String, _ help: String, _ text: @escaping (EtcdServer) -> String
    ) -> Metric {
        Metric(name: name, type: "gauge", help: help) { [Sample(1, "", [(label, text($0))])] }
    }

    /// A metric with one value for each gRPC method that we serve.
    static func calls(_ name: String, _ help: String, _ number: @escaping (GRPCMethod) -> UInt64) -> Metric {
        Metric(name: name, type: "counter", help: help) { server in
            server.grpc.servedCalls.map { Sample(Int(number($0.method)), "", $0.labels) }
        }
    }

    /// A metric with one value for each other member, whose ID is in the label.
    static func peers(
        _ name: String, _ label: String, _ help: String, _ number: @escaping (PeerCounters) -> UInt64
    ) -> Metric {
        Metric(name: name, type: "counter", help: help) { server in
            server.peers.members.map { Sample(Int(number(server.peers.counters(of: $0))), "", [(label, "\($0)")]) }
        }
    }

    /// The metrics for one direction of snapshot transfers. As in etcd, a peer is only listed once it has a value.
    static func snapshots(
        _ verb: String, _ label: String, _ transfers: KeyPath<Metrics, [MemberID: SnapshotTransfers]>
    ) -> [Metric] {
        typealias Reader = (SnapshotTransfers, _ labels: [(String, String)]) -> [Sample]
        func metric(_ name: String, _ type: String, _ help: String, _ read: @escaping Reader) -> Metric {
            Metric(name: "etcd_network_snapshot_\(verb)_\(name)", type: type, help: help) { server in
                server.metrics[keyPath: transfers].sorted { $0.key < $1.key }.flatMap { read($1, [(label, "\($0)")]) }
            }
        }
        let subject = "snapshot transfers \(label.lowercased()) other members"
        return [
            metric("failures", "counter", "Failed \(subject).") {
                $0.failures == 0 ? [] : [Sample($0.failures, "", $1)]
            },
            metric("inflights_total", "gauge", "Running \(subject).") { [Sample($0.inFlight, "", $1)] },
            metric("success", "counter", "Successful \(subject).") {
                $0.successes == 0 ? [] : [Sample($0.successes, "", $1)]
            },
            metric("total_duration_seconds", "histogram", "Duration of successful \(subject).") {
                $0.durations.isEmpty ? [] : $0.durations.samples($1)
            },
        ]
    }

    /// `usage` is what the system counts for this process. Its names are those of Prometheus' own libraries.
    static func all(_ usage: ThisProcess.Usage) -> [Metric] {
        let rows: [Metric] = [
            .text("etcd_cluster_version", "cluster_version", "The cluster version.") {
                $0.member.membership.version.map { "\($0.major).\($0.minor)" } ?? "not_decided"
            },
            .gauge("etcd_debugging_auth_revision", "The number of changes to users and roles.") {
                Int($0.member.authRevision)
            },
            .counter("etcd_debugging_lease_granted_total", "Granted leases.") {
                $0.member.leaseCounts.granted.reduce(0, +)
            },
            .counter("etcd_debugging_lease_renewed_total", "Renewals by this member as leader.") {
                $0.member.leaseCounts.renewed
            },
            .counter("etcd_debugging_lease_revoked_total", "Revoked leases.") { $0.member.leaseCounts.revoked },
            Metric(name: "etcd_debugging_lease_ttl_total", type: "histogram", help: "TTLs of granted leases.") {
                let counts = $0.member.leaseCounts
                return Sample.histogram(counts.granted, sum: "\(counts.grantedSeconds)") { position in
                    // Prometheus clients in Go write numbers from a million on in this way.
                    position < 20 ? "\(1 << position)" : "\(Double(1 << position) / 1e6)e+06"
                }
            },
            .gauge("etcd_debugging_mvcc_compact_revision", "The revision of the last compaction.") {
                Int($0.member.compacted.rawValue)
            },
            .gauge("etcd_debugging_mvcc_current_revision", "The current revision of the store.") {
                Int($0.member.revision.rawValue)
            },
            .counter("etcd_debugging_mvcc_db_compaction_keys_total", "Old revisions that compactions have deleted.") {
                $0.member.compactedChanges
            },
            .gauge("etcd_debugging_mvcc_db_compaction_last", "When the last compaction ended, in seconds since 1970.") {
                Int($0.metrics.lastCompaction / 1_000_000_000)
            },
            Metric(
                name: "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds", type: "histogram",
                help: "How long other requests waited for a slice of a compaction."
            ) { $0.metrics.compactionPauses.samples(unit: 1e6) },
            Metric(
                name: "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds", type: "histogram",
                help: "Compaction duration."
            ) { $0.metrics.compactions.samples(unit: 1e6) },
            .counter("etcd_debugging_mvcc_events_total", "Events sent to watchers.") { $0.member.watchers.sentEvents },
            .gauge("etcd_debugging_mvcc_keys_total", "Keys that exist.") { $0.member.existingKeyCount },
            .gauge("etcd_debugging_mvcc_pending_events_total", "Events that clients have not taken yet.") {
                $0.member.watchers.pendingEvents
            },
            .counter("etcd_debugging_mvcc_range_total", "The same as etcd_mvcc_range_total.") {
                $0.member.operations.gets
            },
            .gauge("etcd_debugging_mvcc_slow_watcher_total", "Watchers that have not received all events yet.") {
                $0.member.watchers.unsynced
            },
            .gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "Size of the keys and values of all puts.") {
                $0.member.operations.putBytes
            },
            .gauge("etcd_debugging_mvcc_watch_stream_total", "Open watch streams.") { $0.handlers.watches.count },
            .gauge("etcd_debugging_mvcc_watcher_total", "Watchers.") { $0.member.watchers.all },
            Metric(name: "etcd_debugging_server_alarms", type: "gauge", help: "Active alarms of all members.") {
                $0.member.alarms.map {
                    Sample(1, "", [("alarm_type", $0.alarm.name), ("server_id", "\($0.memberID)")])
                }
            },
            .counter("etcd_debugging_server_lease_expired_total", "Leases that this member has expired as leader.") {
                $0.member.leaseCounts.expired
            },
            .watchResponses(
                "control_stream_duration", "that confirm the creation or cancellation of a watcher", \.control),
            .watchResponses("progress_duration", "that report progress", \.progress),
            .watchResponses("watch_stream_duration_per_event", "with events, for each event", \.perEvent),
            .watchResponses("watch_stream_duration", "with events", \.withEvents),
            .histogram(
                "etcd_debugging_snap_save_total_duration_seconds",
                "The total latency distributions of save called by snapshot."
            ) { $0.metrics.snapshots },
            .counter("etcd_debugging_store_expires_total", "v2 API nodes that have expired.") {
                $0.v2Metrics.expiries
            },
            Metric(name: "etcd_debugging_store_reads_total", type: "counter", help: "v2 API reads.") {
                Sample.actions($0.v2Metrics.reads)
            },
            .counter("etcd_debugging_store_watch_requests_total", "v2 API watch requests.") {
                $0.v2Metrics.watchRequests
            },
            .gauge("etcd_debugging_store_watchers", "Active v2 API watchers.") {
                $0.v2Metrics.watchers
            },
            Metric(name: "etcd_debugging_store_writes_total", type: "counter", help: "v2 API writes.") {
                Sample.actions($0.v2Metrics.writes)
            },
            .histogram("etcd_disk_backend_commit_duration_seconds", "Latency of database commits.") {
                $0.metrics.commits
            },
            .histogram("etcd_disk_backend_defrag_duration_seconds", "Defragmentation duration.") {
                $0.metrics.defragmentations
            },
            .histogram("etcd_disk_backend_snapshot_duration_seconds", "Latency of sending the database.") {
                $0.metrics.databaseCopies
            },
            .gauge("etcd_disk_defrag_inflight", "Whether the database is being defragmented.") {
                $0.member.isDefragmenting ? 1 : 0
            },
            .histogram("etcd_disk_wal_fsync_duration_seconds", "Latency of WAL fsyncs, including their writes.") {
                $0.metrics.walFsyncs
            },
            .gauge("etcd_disk_wal_write_bytes_total", "Bytes written to the write-ahead log.") { $0.metrics.walBytes },
            .histogram("etcd_disk_wal_write_duration_seconds", "Latency of WAL writes, excluding fsync.") {
                $0.metrics.walWrites
            },
            .gauge("etcd_mvcc_db_open_read_transactions", "Versions of the database that are kept for readers.") {
                $0.member.pinnedVersionCount
            },
            .gauge("etcd_mvcc_db_total_size_in_bytes", "Size of the database file.") { $0.member.backendBytes },
            .gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Bytes of the database file that are in use.") {
                $0.member.backendBytesInUse
            },
            .counter("etcd_mvcc_delete_total", "Deletions.") { $0.member.operations.deletions },
            .histogram("etcd_mvcc_hash_duration_seconds", "Latency of hashing the database.") {
                $0.metrics.databaseHashes
            },
            .histogram("etcd_mvcc_hash_rev_duration_seconds", "Latency of hashing the keys at a revision.") {
                $0.metrics.keyHashes
            },
            .counter("etcd_mvcc_put_total", "Puts.") { $0.member.operations.puts },
            .counter("etcd_mvcc_range_total", "Gets, including those that other operations need.") {
                $0.member.operations.gets
            },
            .counter("etcd_mvcc_txn_total", "Transactions with several operations.") {
                $0.member.operations.transactions
            },
            Metric(name: "etcd_network_active_peers", type: "gauge", help: "Whether other members are connected.") {
                server in
                server.peers.members.map {
                    let labels = [("Local", "\(server.member.id)"), ("Remote", "\($0)")]
                    return Sample(server.peers.connectedSince($0) == nil ? 0 : 1, "", labels)
                }
            },
            .counter("etcd_network_client_grpc_received_bytes_total", "Bytes received from clients.") {
                Int($0.listeners.clients.counters.receivedBytes)
            },
            .counter("etcd_network_client_grpc_sent_bytes_total", "Bytes sent to clients.") {
                Int($0.listeners.clients.counters.sentBytes)
            },
            Metric(name: "etcd_network_disconnected_peers_total", type: "counter", help: "Losses of contact.") {
                server in
                server.peers.members.compactMap {
                    let count = Int(server.peers.counters(of: $0).disconnections)
                    return count == 0
                        ? nil : Sample(count, "", [("Local", "\(server.member.id)"), ("Remote", "\($0)")])
                }
            },
            Metric(name: "etcd_network_known_peers", type: "gauge", help: "1 for members, 0 for removed ones.") {
                let own = "\($0.member.id)"
                let members = $0.member.membership
                return (members.peers.map { ($0.id, 1) } + members.removed.sorted().map { ($0, 0) }).map { id, value in
                    Sample(value, "", [("Local", own), ("Remote", "\(id)")])
                }
            },
            .peers("etcd_network_peer_received_bytes_total", "From", "Bytes received from other members.") {
                $0.receivedBytes
            },
            .peers("etcd_network_peer_received_failures_total", "From", "Failed streams from other members.") {
                $0.receiveFailures
            },
            .peers("etcd_network_peer_sent_bytes_total", "To", "Bytes sent to other members.") { $0.sentBytes },
            .peers("etcd_network_peer_sent_failures_total", "To", "Messages to other members that could not be sent.") {
                $0.sendFailures
            },
            Metric(
                name: "etcd_network_peer_round_trip_time_seconds", type: "histogram",
                help: "Round-trip time to other members."
            ) { server in
                server.metrics.roundTrips.sorted { $0.key < $1.key }.flatMap { $1.samples([("To", "\($0)")]) }
            },
            Metric(
                name: "etcd_server_apply_duration_seconds", type: "histogram",
                help: "Latency of applying commands: their share of the turn in which they were applied."
            ) { server in
                server.metrics.applied.flatMap { command, times in
                    command.operation.map { times.samples($0) } ?? []
                }
            },
            Metric(
                name: "etcd_server_client_requests_total", type: "counter",
                help: "The total number of client requests per client version."
            ) { $0.grpc.clientRequests },
            Metric(name: "etcd_server_feature_enabled", type: "gauge", help: "Whether a feature gate is on.") {
                server in
                FeatureGate.allCases.map { gate in
                    let labels = [("name", gate.rawValue), ("stage", gate.isBeta ? "BETA" : "ALPHA")]
                    return Sample(server.settings.isOn(gate) ? 1 : 0, "", labels)
                }
            },
            .text("etcd_server_go_version", "server_go_version", "The compiler of this server.") { _ in
                ServerVersion.compiler
            },
            .gauge("etcd_server_has_leader", "Whether this member knows a leader.") {
                $0.member.leader == .none ? 0 : 1
            },
            .counter("etcd_server_health_failures", "Failed checks of /health.") { $0.metrics.healthFailures },
            .counter("etcd_server_health_success", "Successful checks of /health.") { $0.metrics.healthSuccesses },
            Metric(name: "etcd_server_healthcheck", type: "gauge", help: "Whether the last check succeeded.") {
                $0.metrics.checksByName.map { Sample($1.succeeds ? 1 : 0, "", [("name", $0.name), ("type", $0.type)]) }
            },
            Metric(name: "etcd_server_healthchecks_total", type: "counter", help: "Checks of /livez and /readyz.") {
                $0.metrics.checksByName.flatMap { check, results in
                    [("error", results.failures), ("success", results.successes)].compactMap { status, count in
                        let labels = [("name", check.name), ("status", status), ("type", check.type)]
                        return count == 0 ? nil : Sample(count, "", labels)
                    }
                }
            },
            .counter("etcd_server_heartbeat_send_failures_total", "Heartbeats that this member sent late as leader.") {
                $0.metrics.lateHeartbeats
            },
            .text("etcd_server_id", "server_id", "The ID of this member.") { "\($0.member.id)" },
            .gauge("etcd_server_is_leader", "Whether this member is the leader.") { $0.member.isLeader ? 1 : 0 },
            .gauge("etcd_server_is_learner", "Whether this member is a learner.") {
                $0.member.membership.own?.isLearner == true ? 1 : 0
            },
            .gauge("etcd_server_job_seconds", "How long an expensive write has kept this member busy, rounded up.") {
                $0.member.jobMilliseconds.map { Int($0 / 1000) + 1 } ?? 0
            },
            .counter("etcd_server_leader_changes_seen_total", "Leader changes.") { $0.metrics.leaderChanges },
            .counter(
                "etcd_server_learner_promote_successes", "Learners that became voters while this member was the leader."
            ) {
                $0.metrics.promotions
            },
            .counter("etcd_server_proposals_failed_total", "Calls that the cluster could not process.") {
                $0.metrics.failedProposals
            },
            .gauge("etcd_server_proposals_pending", "Calls that wait for the member.") { $0.calls.count },
            Metric(name: "etcd_server_range_duration_seconds", type: "histogram", help: "Latency of Range calls.") {
                $0.metrics.requests.flatMap { $0.ranges.samplesBySuccess() }
            },
            Metric(name: "etcd_server_request_duration_seconds", type: "histogram", help: "Latency of requests.") {
                $0.metrics.requests.flatMap { $0.all.samplesBySuccess([("type", $0.type)]) }
            },
            .counter("etcd_server_read_indexes_failed_total", "The total number of failed read indexes seen.") {
                $0.member.readIndexCounts.failed
            },
            Metric(
                name: "etcd_server_long_turns_total", type: "counter",
                help: "Turns of the event loop that took more than 50 ms, by the commands that they applied."
            ) { server in
                server.metrics.longTurns.sorted { $0.key < $1.key }.map { Sample($0.value, "", [("work", $0.key)]) }
            },
            .counter("etcd_server_slow_apply_total", "How often applying requests delayed others for too long.") {
                $0.metrics.slowTurns
            },
            .counter(
                "etcd_server_slow_read_indexes_total",
                "The total number of pending read indexes not in sync with leader's or timed out read index requests."
            ) { $0.member.readIndexCounts.slow },
            .gauge(
                "etcd_server_snapshot_apply_in_progress_total",
                "1 if the server is applying the incoming snapshot. 0 if none."
            ) { $0.member.applied < $0.member.raft.log.base.index ? 1 : 0 },
            .gauge("etcd_server_proposals_applied_total", "The last applied index.") {
                Int($0.member.applied.rawValue)
            },
            .gauge("etcd_server_proposals_committed_total", "The last committed index.") {
                Int($0.member.committed.rawValue)
            },
            .gauge("etcd_server_quota_backend_bytes", "The maximum size of the database file.") {
                $0.member.options.quotaBytes
            },
            .text("etcd_server_version", "server_version", "The version of this server.") { $0.member.release.text },
            .histogram(
                "etcd_snap_db_fsync_duration_seconds", "The latency distributions of fsyncing .snap.db file"
            ) { $0.metrics.receivedDatabaseSyncs },
            .histogram(
                "etcd_snap_db_save_total_duration_seconds",
                "Latency of receiving and saving database snapshots from the leader."
            ) { $0.metrics.receivedDatabases },
            .histogram("etcd_snap_fsync_duration_seconds", "Latency of writing and syncing .snap files.") {
                $0.metrics.snapshotFiles
            },
            Metric(name: "grpc_server_handled_total", type: "counter", help: "Finished calls, by status.") { server in
                server.grpc.servedCalls.flatMap { call in
                    GRPCCode.allCases.map { code in
                        let number = code == .ok ? call.method.succeeded : call.method.failed[code] ?? 0
                        return Sample(Int(number), "", [("grpc_code", code.name)] + call.labels)
                    }
                }
            },
            Metric(name: "grpc_server_handling_seconds", type: "histogram", help: "Latency of calls.") { server in
                guard server.settings.metrics == "extensive" else { return [] }
                return server.grpc.servedCalls.flatMap { call in
                    (server.metrics.calls[call.method.path] ?? .ofCalls).samples(call.labels)
                }
            },
            .calls("grpc_server_msg_received_total", "Messages received from clients.") { $0.received },
            .calls("grpc_server_msg_sent_total", "Messages sent to clients.") { $0.sent },
            .calls("grpc_server_started_total", "Started calls.") { $0.started },
            .gauge("os_fd_limit", "The same as process_max_fds.") { _ in usage.fileLimit },
            .gauge("os_fd_used", "The same as process_open_fds.") { _ in usage.openFiles },
            Metric(name: "process_cpu_seconds_total", type: "counter", help: "CPU time in seconds.") { _ in
                [Sample("", text: Sample.number(usage.processorSeconds))]
            },
            .gauge("process_max_fds", "The limit for open files.") { _ in usage.fileLimit },
            .gauge("process_open_fds", "Open files and connections.") { _ in usage.openFiles },
            .gauge("process_resident_memory_bytes", "Memory in use.") { _ in usage.residentBytes },
            .gauge("process_start_time_seconds", "When the server started, in seconds since 1970.") {
                Int($0.metrics.startedAt / 1_000_000_000)
            },
            .gauge("process_virtual_memory_bytes", "Address space in use.") { _ in usage.virtualBytes },
        ]
        return rows + snapshots("receive", "From", \.receivedSnapshots) + snapshots("send", "To", \.sentSnapshots)
    }
}

extension Metrics {
    /// The checks in a fixed order.
    fileprivate var checksByName: [(key: Check, value: CheckResults)] {
        checks.sorted { ($0.key.type, $0.key.name) < ($1.key.type, $1.key.name) }
    }
}

extension Member.Output.Applied {
    /// The labels of a command. Nil for entries that etcd does not count, such as changes of members.
    fileprivate var operation: [(String, String)]? {
        let success = ("success", isRejected ? "false" : "true")
        switch name {
        case "nothing", "memberChange": return nil
        // The only requests to the v2 store that this server applies.
        case "v2": return [("op", "PUT"), success, ("version", "v2")]
        default: return [("op", name.prefix(1).uppercased() + name.dropFirst()), success, ("version", "v3")]
        }
    }
}

extension EtcdServer {
    fileprivate var v2Metrics: V2Metrics { v2Service?.metrics ?? V2Metrics() }
}

extension GRPCServer {
    /// The calls that are listed, with their labels. An etcd 3.5 that has just started does not list all of its calls.
    /// The others appear after their first use.
    fileprivate var servedCalls: [(method: GRPCMethod, labels: [(String, String)])] {
        EtcdAPISchema.calls.compactMap { call in
            let kinds: [CallSchema.Kind: String] = [
                .unary: "unary", .clientStream: "client_stream", .serverStream: "server_stream",
                .bidirectional: "bidi_stream",
            ]
            let (service, method) = call.names
            let labels = [("grpc_method", method), ("grpc_service", service), ("grpc_type", kinds[call.kind] ?? "")]
            guard let served = self.method(call.path) else { return nil }
            let isListed = !service.hasPrefix("v3") && method != "RangeStream"
            return isListed || served.started > 0 ? (served, labels) : nil
        }
    }

    /// The number of started calls, by the client's version of the API.
    fileprivate var clientRequests: [Sample] {
        let calls = servedCalls
        return clientVersions.enumerated().flatMap { position, version in
            ["stream", "unary"].compactMap { type -> Sample? in
                let ofType = calls.filter { $0.labels.contains { $0.1 == "unary" } == (type == "unary") }
                let count = ofType.reduce(0) { $0 + Int($1.method.startedByVersion[position]) }
                return count == 0 ? nil : Sample(count, "", [("client_api_version", version), ("type", type)])
            }
        }
    }
}

extension Metrics {
    /// The text of the `/metrics` page.
    static func text(of server: EtcdServer) -> String {
        var text = ""
        for metric in Metric.all(ThisProcess.usage) {
            let samples = metric.read(server)
            // A cluster of one has no values for peers. Like etcd, leave out metrics without values.
            if samples.isEmpty { continue }
            text += "# HELP \(metric.name) \(metric.help)\n# TYPE \(metric.name) \(metric.type)\n"
            for sample in samples {
                let labels = sample.labels.map { "\($0.0)=\"\($0.1)\"" }.joined(separator: ",")
                text += "\(metric.name)\(sample.suffix)\(labels.isEmpty ? "" : "{\(labels)}") \(sample.text)\n"
            }
        }
        return text + MemoryReport.metrics(of: server.clientMemory, prefix: "etcd_server_")
    }
}
