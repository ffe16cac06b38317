// MetricTable.swift: the list of metrics that the server exposes at /metrics.
//
// Names, types, labels and buckets match etcd's, so existing dashboards and alerts work unchanged. Each row has a
// metric's name, its help text and its current value. The rows are only evaluated when Prometheus asks for them, so a
// metric that reads existing state costs nothing in between.
//
// To add a metric, add a row to the group with the same name prefix. If it counts events, keep the count in `Metrics`,
// and if it has labels, build its samples in MetricSamples.swift. GatewayTests must list any metric that etcd lacks.
//
// READ NEXT  MetricSamples.swift
// SHOWN BY   GatewayTests, which compare our metrics with etcd's

internal import Containers
internal import EtcdAPI
internal import Files
internal import GRPC
internal import HTTP
internal import Identifiers
internal import MVCC
internal import Member
internal import Membership
internal import Peers
internal import Raft

extension Metrics {
    /// The response body for `/metrics`.
    static func text(of server: EtcdServer) -> String {
        let table = MetricTable(server: server, usage: ThisProcess.usage)
        return table.all.map(\.text).joined() + MemoryReport.metrics(of: server.clientMemory, prefix: "etcd_server_")
    }
}

/// Reads a server's metrics for one scrape.
struct MetricTable {
    typealias Sample = Metric.Sample

    let server: EtcdServer
    /// The process's resource usage, according to the operating system.
    let usage: ThisProcess.Usage

    var metrics: Metrics { server.metrics }

    /// Every metric in the table, in output order.
    var all: [Metric] {
        let groups = [
            versionAndAuthMetrics, leaseMetrics, storeDebuggingMetrics, serverDebuggingMetrics, v2StoreMetrics,
            diskMetrics, storeMetrics, networkMetrics, serverStatusMetrics, serverRequestMetrics, snapshotFileMetrics,
            grpcMetrics, processMetrics,
            transferMetrics(metrics.receivedSnapshots, verb: "receive", peerLabel: "From"),
            transferMetrics(metrics.sentSnapshots, verb: "send", peerLabel: "To"),
        ]
        return Array(groups.joined())
    }

    private var versionAndAuthMetrics: [Metric] {
        [
            .info(
                "etcd_cluster_version", label: "cluster_version", "The cluster version.",
                server.member.membership.version.map { "\($0.major).\($0.minor)" } ?? "not_decided"),
            .gauge(
                "etcd_debugging_auth_revision", "The number of changes to users and roles.",
                Int(server.member.authRevision)),
        ]
    }

    private var leaseMetrics: [Metric] {
        [
            .counter(
                "etcd_debugging_lease_granted_total", "Granted leases.", server.member.leaseCounts.granted.reduce(0, +)),
            .counter(
                "etcd_debugging_lease_renewed_total", "Renewals by this member as leader.",
                server.member.leaseCounts.renewed),
            .counter("etcd_debugging_lease_revoked_total", "Revoked leases.", server.member.leaseCounts.revoked),
            .histogram("etcd_debugging_lease_ttl_total", "TTLs of granted leases.", samples: leaseTTLSamples),
        ]
    }

    /// Revisions, compactions and watchers. etcd calls its multi-version key-value store "mvcc".
    private var storeDebuggingMetrics: [Metric] {
        [
            .gauge(
                "etcd_debugging_mvcc_compact_revision", "The revision of the last compaction.",
                Int(server.member.compacted.rawValue)),
            .gauge(
                "etcd_debugging_mvcc_current_revision", "The current revision of the store.",
                Int(server.member.revision.rawValue)),
            .counter(
                "etcd_debugging_mvcc_db_compaction_keys_total", "Old revisions that compactions have deleted.",
                server.member.compactedChanges),
            .gauge(
                "etcd_debugging_mvcc_db_compaction_last", "When the last compaction ended, in seconds since 1970.",
                Int(metrics.lastCompaction / 1_000_000_000)),
            .histogram(
                "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
                "How long other requests waited for a slice of a compaction.",
                samples: metrics.compactionPauses.samples(nanosecondsPerUnit: 1e6)),
            .histogram(
                "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds", "Compaction duration.",
                samples: metrics.compactions.samples(nanosecondsPerUnit: 1e6)),
            .counter("etcd_debugging_mvcc_events_total", "Events sent to watchers.", server.member.watchers.sentEvents),
            .gauge("etcd_debugging_mvcc_keys_total", "Keys that exist.", server.member.existingKeyCount),
            .gauge(
                "etcd_debugging_mvcc_pending_events_total", "Events that clients have not taken yet.",
                server.member.watchers.pendingEvents),
            .counter(
                "etcd_debugging_mvcc_range_total", "The same as etcd_mvcc_range_total.", server.member.operations.gets),
            .gauge(
                "etcd_debugging_mvcc_slow_watcher_total", "Watchers that have not received all events yet.",
                server.member.watchers.unsynced),
            .gauge(
                "etcd_debugging_mvcc_total_put_size_in_bytes", "Size of the keys and values of all puts.",
                server.member.operations.putBytes),
            .gauge("etcd_debugging_mvcc_watch_stream_total", "Open watch streams.", server.handlers.watches.count),
            .gauge("etcd_debugging_mvcc_watcher_total", "Watchers.", server.member.watchers.all),
        ]
    }

    private var serverDebuggingMetrics: [Metric] {
        [
            .gauge("etcd_debugging_server_alarms", "Active alarms of all members.", samples: alarmSamples),
            .counter(
                "etcd_debugging_server_lease_expired_total", "Leases that this member has expired as leader.",
                server.member.leaseCounts.expired),
            watchLatency(
                "control_stream_duration", "that confirm the creation or cancellation of a watcher",
                metrics.watchResponses.control),
            watchLatency("progress_duration", "that report progress", metrics.watchResponses.progress),
            watchLatency(
                "watch_stream_duration_per_event", "with events, for each event", metrics.watchResponses.perEvent),
            watchLatency("watch_stream_duration", "with events", metrics.watchResponses.withEvents),
            .histogram(
                "etcd_debugging_snap_save_total_duration_seconds",
                "The total latency distributions of save called by snapshot.", metrics.snapshots),
        ]
    }

    private var v2StoreMetrics: [Metric] {
        let v2Metrics = server.v2Service?.metrics ?? V2Metrics()
        return [
            .counter("etcd_debugging_store_expires_total", "v2 API nodes that have expired.", v2Metrics.expiries),
            .counter("etcd_debugging_store_reads_total", "v2 API reads.", samples: v2ActionSamples(v2Metrics.reads)),
            .counter("etcd_debugging_store_watch_requests_total", "v2 API watch requests.", v2Metrics.watchRequests),
            .gauge("etcd_debugging_store_watchers", "Active v2 API watchers.", v2Metrics.watchers),
            .counter("etcd_debugging_store_writes_total", "v2 API writes.", samples: v2ActionSamples(v2Metrics.writes)),
        ]
    }

    private var diskMetrics: [Metric] {
        [
            .histogram("etcd_disk_backend_commit_duration_seconds", "Latency of database commits.", metrics.commits),
            .histogram(
                "etcd_disk_backend_defrag_duration_seconds", "Defragmentation duration.", metrics.defragmentations),
            .histogram(
                "etcd_disk_backend_snapshot_duration_seconds", "Latency of sending the database.",
                metrics.databaseCopies),
            .gauge(
                "etcd_disk_defrag_inflight", "Whether the database is being defragmented.",
                server.member.isDefragmenting ? 1 : 0),
            .histogram(
                "etcd_disk_wal_fsync_duration_seconds", "Latency of WAL fsyncs, including their writes.",
                metrics.walFsyncs),
            .gauge("etcd_disk_wal_write_bytes_total", "Bytes written to the write-ahead log.", metrics.walBytes),
            .histogram(
                "etcd_disk_wal_write_duration_seconds", "Latency of WAL writes, excluding fsync.", metrics.walWrites),
        ]
    }

    private var storeMetrics: [Metric] {
        [
            .gauge(
                "etcd_mvcc_db_open_read_transactions", "Versions of the database that are kept for readers.",
                server.member.pinnedVersionCount),
            .gauge("etcd_mvcc_db_total_size_in_bytes", "Size of the database file.", server.member.backendBytes),
            .gauge(
                "etcd_mvcc_db_total_size_in_use_in_bytes", "Bytes of the database file that are in use.",
                server.member.backendBytesInUse),
            .counter("etcd_mvcc_delete_total", "Deletions.", server.member.operations.deletions),
            .histogram("etcd_mvcc_hash_duration_seconds", "Latency of hashing the database.", metrics.databaseHashes),
            .histogram(
                "etcd_mvcc_hash_rev_duration_seconds", "Latency of hashing the keys at a revision.", metrics.keyHashes),
            .counter("etcd_mvcc_put_total", "Puts.", server.member.operations.puts),
            .counter(
                "etcd_mvcc_range_total", "Gets, including those that other operations need.",
                server.member.operations.gets),
            .counter(
                "etcd_mvcc_txn_total", "Transactions with several operations.", server.member.operations.transactions),
        ]
    }

    private var networkMetrics: [Metric] {
        [
            .gauge("etcd_network_active_peers", "Whether other members are connected.", samples: activePeerSamples),
            .counter(
                "etcd_network_client_grpc_received_bytes_total", "Bytes received from clients.",
                Int(server.listeners.clients.counters.receivedBytes)),
            .counter(
                "etcd_network_client_grpc_sent_bytes_total", "Bytes sent to clients.",
                Int(server.listeners.clients.counters.sentBytes)),
            .counter("etcd_network_disconnected_peers_total", "Losses of contact.", samples: disconnectionSamples),
            .gauge("etcd_network_known_peers", "1 for members, 0 for removed ones.", samples: knownPeerSamples),
            .counter(
                "etcd_network_peer_received_bytes_total", "Bytes received from other members.",
                samples: samplesPerPeer(label: "From") { $0.receivedBytes }),
            .counter(
                "etcd_network_peer_received_failures_total", "Failed streams from other members.",
                samples: samplesPerPeer(label: "From") { $0.receiveFailures }),
            .counter(
                "etcd_network_peer_sent_bytes_total", "Bytes sent to other members.",
                samples: samplesPerPeer(label: "To") { $0.sentBytes }),
            .counter(
                "etcd_network_peer_sent_failures_total", "Messages to other members that could not be sent.",
                samples: samplesPerPeer(label: "To") { $0.sendFailures }),
            .histogram(
                "etcd_network_peer_round_trip_time_seconds", "Round-trip time to other members.",
                samples: roundTripSamples),
        ]
    }

    private var serverStatusMetrics: [Metric] {
        [
            .histogram(
                "etcd_server_apply_duration_seconds",
                "Latency of applying commands: their share of the turn in which they were applied.",
                samples: applyLatencySamples),
            .counter(
                "etcd_server_client_requests_total", "The total number of client requests per client version.",
                samples: clientRequestSamples),
            .gauge("etcd_server_feature_enabled", "Whether a feature gate is on.", samples: featureGateSamples),
            .info(
                "etcd_server_go_version", label: "server_go_version", "The compiler of this server.",
                ServerVersion.compiler),
            .gauge(
                "etcd_server_has_leader", "Whether this member knows a leader.", server.member.leader == .none ? 0 : 1),
            .counter("etcd_server_health_failures", "Failed checks of /health.", metrics.healthFailures),
            .counter("etcd_server_health_success", "Successful checks of /health.", metrics.healthSuccesses),
            .gauge("etcd_server_healthcheck", "Whether the last check succeeded.", samples: latestHealthCheckSamples),
            .counter(
                "etcd_server_healthchecks_total", "Checks of /livez and /readyz.", samples: healthCheckCountSamples),
            .counter(
                "etcd_server_heartbeat_send_failures_total", "Heartbeats that this member sent late as leader.",
                metrics.lateHeartbeats),
            .info("etcd_server_id", label: "server_id", "The ID of this member.", "\(server.member.id)"),
            .gauge("etcd_server_is_leader", "Whether this member is the leader.", server.member.isLeader ? 1 : 0),
            .gauge(
                "etcd_server_is_learner", "Whether this member is a learner.",
                server.member.membership.own?.isLearner == true ? 1 : 0),
            .gauge(
                "etcd_server_job_seconds", "How long an expensive write has kept this member busy, rounded up.",
                server.member.jobMilliseconds.map { Int($0 / 1000) + 1 } ?? 0),
            .counter("etcd_server_leader_changes_seen_total", "Leader changes.", metrics.leaderChanges),
            .counter(
                "etcd_server_learner_promote_successes",
                "Learners that became voters while this member was the leader.", metrics.promotions),
        ]
    }

    private var serverRequestMetrics: [Metric] {
        [
            .counter(
                "etcd_server_proposals_failed_total", "Calls that the cluster could not process.",
                metrics.failedProposals),
            .gauge("etcd_server_proposals_pending", "Calls that wait for the member.", server.calls.count),
            .histogram("etcd_server_range_duration_seconds", "Latency of Range calls.", samples: rangeLatencySamples),
            .histogram("etcd_server_request_duration_seconds", "Latency of requests.", samples: requestLatencySamples),
            .counter(
                "etcd_server_read_indexes_failed_total", "The total number of failed read indexes seen.",
                server.member.readIndexCounts.failed),
            .counter(
                "etcd_server_long_turns_total",
                "Turns of the event loop that took more than 50 ms, by the commands that they applied.",
                samples: longTurnSamples),
            .counter(
                "etcd_server_slow_apply_total", "How often applying requests delayed others for too long.",
                metrics.slowTurns),
            .counter(
                "etcd_server_slow_read_indexes_total",
                "The total number of pending read indexes not in sync with leader's or timed out read index requests.",
                server.member.readIndexCounts.slow),
            .gauge(
                "etcd_server_snapshot_apply_in_progress_total",
                "1 if the server is applying the incoming snapshot. 0 if none.",
                server.member.applied < server.member.raft.log.base.index ? 1 : 0),
            .gauge(
                "etcd_server_proposals_applied_total", "The last applied index.", Int(server.member.applied.rawValue)),
            .gauge(
                "etcd_server_proposals_committed_total", "The last committed index.",
                Int(server.member.committed.rawValue)),
            .gauge(
                "etcd_server_quota_backend_bytes", "The maximum size of the database file.",
                server.member.options.quotaBytes),
            .info(
                "etcd_server_version", label: "server_version", "The version of this server.",
                server.member.release.text),
        ]
    }

    private var snapshotFileMetrics: [Metric] {
        [
            .histogram(
                "etcd_snap_db_fsync_duration_seconds", "The latency distributions of fsyncing .snap.db file",
                metrics.receivedDatabaseSyncs),
            .histogram(
                "etcd_snap_db_save_total_duration_seconds",
                "Latency of receiving and saving database snapshots from the leader.", metrics.receivedDatabases),
            .histogram(
                "etcd_snap_fsync_duration_seconds", "Latency of writing and syncing .snap files.", metrics.snapshotFiles
            ),
        ]
    }

    private var grpcMetrics: [Metric] {
        [
            .counter("grpc_server_handled_total", "Finished calls, by status.", samples: finishedCallSamples),
            .histogram("grpc_server_handling_seconds", "Latency of calls.", samples: callLatencySamples),
            .counter(
                "grpc_server_msg_received_total", "Messages received from clients.",
                samples: samplesPerMethod { $0.received }),
            .counter("grpc_server_msg_sent_total", "Messages sent to clients.", samples: samplesPerMethod { $0.sent }),
            .counter("grpc_server_started_total", "Started calls.", samples: samplesPerMethod { $0.started }),
        ]
    }

    /// The names that start with "process" are the standard ones from Prometheus's client libraries.
    private var processMetrics: [Metric] {
        [
            .gauge("os_fd_limit", "The same as process_max_fds.", usage.fileLimit),
            .gauge("os_fd_used", "The same as process_open_fds.", usage.openFiles),
            .counter(
                "process_cpu_seconds_total", "CPU time in seconds.",
                samples: [Sample(value: Sample.format(usage.processorSeconds))]),
            .gauge("process_max_fds", "The limit for open files.", usage.fileLimit),
            .gauge("process_open_fds", "Open files and connections.", usage.openFiles),
            .gauge("process_resident_memory_bytes", "Memory in use.", usage.residentBytes),
            .gauge(
                "process_start_time_seconds", "When the server started, in seconds since 1970.",
                Int(metrics.startedAt / 1_000_000_000)),
            .gauge("process_virtual_memory_bytes", "Address space in use.", usage.virtualBytes),
        ]
    }

    /// The latency metric for one kind of watch response. `description` completes its help text.
    private func watchLatency(_ name: String, _ description: String, _ durations: Histogram) -> Metric {
        .histogram(
            "etcd_debugging_server_watch_send_loop_\(name)_seconds", "Latency of sending responses \(description).",
            durations)
    }

    /// The metrics for one direction of snapshot transfers. As in etcd, a peer is only listed once it has a value.
    private func transferMetrics(_ transfersByPeer: [MemberID: SnapshotTransfers], verb: String, peerLabel: String)
        -> [Metric]
    {
        var failures: [Sample] = []
        var inFlight: [Sample] = []
        var successes: [Sample] = []
        var durations: [Sample] = []
        for (peer, transfers) in transfersByPeer.sorted(by: { $0.key < $1.key }) {
            let labels: [Metric.Label] = [(peerLabel, "\(peer)")]
            inFlight.append(Sample(transfers.inFlight, labels: labels))
            if transfers.failures > 0 { failures.append(Sample(transfers.failures, labels: labels)) }
            if transfers.successes > 0 { successes.append(Sample(transfers.successes, labels: labels)) }
            if !transfers.durations.isEmpty { durations += transfers.durations.samples(labels: labels) }
        }

        let prefix = "etcd_network_snapshot_\(verb)"
        let subject = "snapshot transfers \(peerLabel.lowercased()) other members"
        return [
            .counter("\(prefix)_failures", "Failed \(subject).", samples: failures),
            .gauge("\(prefix)_inflights_total", "Running \(subject).", samples: inFlight),
            .counter("\(prefix)_success", "Successful \(subject).", samples: successes),
            .histogram("\(prefix)_total_duration_seconds", "Duration of successful \(subject).", samples: durations),
        ]
    }
}
