// Flags.swift: the table of every flag in etcd 3.4 to 3.7, plus our own.
//
// The table drives both parsing and `--help`. A row gives a flag's name, the `Settings` property that stores it and its
// help text. The property's initial value is the flag's default. Existing scripts may use any of etcd's flags, so each
// row also has a support level:
//
//     works       It does what it does in etcd.
//     noEffect    It controls something this server doesn't have, such as bbolt's choice of freelist type. A
//                 non-default value logs a warning with the reason.
//     obsolete    etcd accepts and ignores it, and so do we.
//     missing     The feature isn't implemented, and a non-default value stops the server from starting. If we ignored
//                 it, the operator wouldn't find out until they needed the feature.
//
// Any other flag is rejected with etcd's error message. RemovedFlags.swift adds the old `experimental-` names.
//
// Every flag except `--version` also has an environment variable, such as ETCD_DATA_DIR for `--data-dir`. Setting both
// the flag and its variable is an error.
//
// READ NEXT  FeatureGates.swift
// SHOWN BY   Tests/Processes/Server/test_flags.py, which starts servers to see the effect of each flag that works

internal import GoText
internal import Membership

/// One row of the flag table.
package struct Flag: Sendable {
    /// The type of the value, and the property that stores it.
    enum Value: Sendable {
        case string(any WritableKeyPath<Settings, String> & Sendable)
        case integer(any WritableKeyPath<Settings, Int> & Sendable)
        case unsigned(any WritableKeyPath<Settings, UInt64> & Sendable)
        case boolean(any WritableKeyPath<Settings, Bool> & Sendable)
        case duration(any WritableKeyPath<Settings, Int64> & Sendable)
        case urls(any WritableKeyPath<Settings, [MemberURL]> & Sendable)
        case list(any WritableKeyPath<Settings, [String]> & Sendable)
        /// A list of feature gates and their values.
        case gates
        /// A Boolean that sets a single feature gate.
        case gate(FeatureGate)
        /// A value that the server doesn't use. We check its syntax and keep it in `Settings.unusedValues`. With no
        /// property to hold the default, the row has to give it.
        case anyString(default: String)
        case anyInteger(default: Int)
        case anyBoolean(default: Bool)
        case anyDuration(default: Int64)
    }

    /// How far this server supports the flag. See the file header.
    enum Support: Sendable {
        case works, obsolete
        /// The text explains why, or what to use instead.
        case noEffect(String)
        case missing(String)
    }

    /// The name without dashes.
    let name: String
    let value: Value
    let support: Support
    /// One line for `--help`.
    let help: String

    /// A Boolean flag may be given without a value, which means true.
    var isBoolean: Bool {
        switch value {
        case .boolean, .anyBoolean, .gate: true
        default: false
        }
    }

    var isNumber: Bool {
        switch value {
        case .integer, .unsigned, .anyInteger: true
        default: false
        }
    }

    var isDuration: Bool {
        switch value {
        case .duration, .anyDuration: true
        default: false
        }
    }

    /// The name of the environment variable.
    var variable: String { "ETCD_" + GoText.variable(for: name) }

    /// The default, written as it would be on the command line.
    var defaultText: String {
        let defaults = Settings()

        // These two properties start out empty, because their defaults depend on other flags.
        if name == "data-dir" { return "${name}.etcd" }
        if name == "initial-cluster" { return defaults.cluster }

        return switch value {
        case .string(let keyPath): defaults[keyPath: keyPath]
        case .integer(let keyPath): String(defaults[keyPath: keyPath])
        case .unsigned(let keyPath): String(defaults[keyPath: keyPath])
        case .boolean(let keyPath): String(defaults[keyPath: keyPath])
        case .duration(let keyPath): GoText.duration(defaults[keyPath: keyPath])
        case .urls(let keyPath): defaults[keyPath: keyPath].map(\.description).joined(separator: ",")
        case .list(let keyPath): defaults[keyPath: keyPath].joined(separator: ",")
        case .gates: ""
        case .gate(let gate): String(gate.isOnByDefault)
        case .anyString(let text): text
        case .anyInteger(let number): String(number)
        case .anyBoolean(let isOn): String(isOn)
        case .anyDuration(let nanoseconds): GoText.duration(nanoseconds)
        }
    }

    init(_ name: String, _ value: Value, _ help: String = "", _ support: Support = .works) {
        self.name = name
        self.value = value
        self.help = help
        self.support = support
    }
}

/// All flags, grouped as `--help` prints them.
enum FlagTable {
    private static let current: [(title: String, flags: [Flag])] = [
        ("Member", member), ("Clustering", clustering), ("Discovery", discovery), ("Security", security),
        ("Logging and monitoring", logging), ("Distributed tracing", spans),
        ("Accepted, but without effect here", withoutEffect),
        ("Missing here, so only the default is accepted", missing), ("Obsolete, and ignored as in etcd", obsolete),
    ]

    /// The old `experimental-` names of flags that have been renamed or turned into feature gates.
    static let formerNames = RemovedFlags.rows(replacedBy: current.flatMap(\.flags))

    static let groups = current + [("Removed in etcd 3.7, but accepted here", formerNames)]

    static let all: [String: Flag] = Dictionary(
        uniqueKeysWithValues: groups.flatMap(\.flags).map { ($0.name, $0) })

    private static let member: [Flag] = [
        Flag("name", .string(\.name), "The name of this member. It must be unique in the cluster."),
        Flag(
            "data-dir", .string(\.dataDirectory),
            "The directory for the write-ahead log, the snapshots and the database."),
        Flag("wal-dir", .string(\.logDirectory), "A separate directory for the write-ahead log."),
        Flag(
            "config-file", .string(\.configFile),
            "A YAML configuration file. All other flags and environment variables are then ignored."),
        Flag(
            "snapshot-count", .unsigned(\.snapshotCount),
            "The number of applied log entries after which a snapshot is saved "
                + "(\(Settings.snapshotCountAtVersion35) with --cluster-version=3.5)."),
        Flag(
            "heartbeat-interval", .unsigned(\.heartbeatMilliseconds),
            "The interval between the leader's heartbeats, in milliseconds."),
        Flag(
            "election-timeout", .unsigned(\.electionMilliseconds),
            "How long a follower waits for a heartbeat before it starts an election, in milliseconds."),
        Flag(
            "experimental-early-election", .boolean(\.electsEarly),
            "Do not wait that long if the leader disconnects and reconnecting fails. (Not in etcd.)"),
        Flag(
            "listen-peer-urls", .urls(\.listenPeers),
            "Comma-separated URLs on which to accept connections from other members."),
        Flag(
            "listen-client-urls", .urls(\.listenClients),
            "Comma-separated URLs on which to accept connections from clients."),
        Flag(
            "listen-client-http-urls", .urls(\.listenHTTP),
            "URLs for HTTP and JSON only. --listen-client-urls then accepts only gRPC."),
        Flag(
            "socket-reuse-port", .boolean(\.sharesPorts),
            "Let several processes with this flag listen on the same port."),
        Flag(
            "socket-reuse-address", .anyBoolean(default: false),
            "Listen on an address whose last connections have just closed. (This server always does.)"),
        Flag("max-snapshots", .unsigned(\.maxSnapshots), "The number of snapshot files to keep (0: no limit)."),
        Flag("max-wals", .unsigned(\.maxLogs), "The number of WAL segments to keep (0: no limit)."),
        Flag(
            "quota-backend-bytes", .integer(\.quotaBytes),
            "The maximum size of the database in bytes (0: 2 GiB, negative: no limit)."),
        Flag(
            "experimental-quota-counts-pages-in-use", .boolean(\.quotaCountsPagesInUse),
            "Compare only the pages in use with this size, and clear the alarm when enough space is free. "
                + "(Not in etcd.)"
        ),
        Flag(
            "auto-compaction-mode", .string(\.compactionMode),
            "What --auto-compaction-retention counts: 'periodic' for time, 'revision' for revisions."),
        Flag(
            "auto-compaction-retention", .string(\.compactionRetention),
            "How much of the history to keep: hours, a duration such as 30m, or a number of revisions "
                + "(0: everything)."),
        Flag(
            "experimental-background-defrag-threshold-megabytes", .unsigned(\.backgroundDefragMegabytes),
            "After a compaction, defragment the database if this much is free (0: never). (Not in etcd.)"),
        Flag(
            "bootstrap-defrag-threshold-megabytes", .unsigned(\.bootstrapDefragMegabytes),
            "At startup, defragment the database if this much is free (0: never)."),
        Flag(
            "backend-batch-interval", .duration(\.batchInterval),
            "The maximum time between backend commits (0: 100ms)."),
        Flag(
            "backend-batch-limit", .integer(\.batchLimit),
            "The maximum number of changes in one backend commit (0: 10000)."),
        Flag("max-txn-ops", .unsigned(\.maxTxnOperations), "The maximum number of operations in a transaction."),
        Flag("max-request-bytes", .unsigned(\.maxRequestBytes), "The maximum size of a client request in bytes."),
        Flag(
            "max-client-memory-bytes", .unsigned(\.maxClientMemoryBytes),
            "The memory limit for all clients' requests, responses and events combined. (Not in etcd.)"),
        Flag(
            "max-concurrent-streams", .unsigned(\.maxConcurrentStreams),
            "The maximum number of concurrent calls on a client connection. The default and 0 both allow 20000."),
        Flag(
            "grpc-keepalive-min-time", .duration(\.keepaliveMinTime),
            "The minimum interval between keepalive pings from a client."),
        Flag(
            "grpc-keepalive-interval", .duration(\.keepaliveInterval),
            "How long a client connection may be idle before the server sends a ping (0: no pings)."),
        Flag(
            "grpc-keepalive-timeout", .duration(\.keepaliveTimeout),
            "How long to wait for the response to a ping before closing the connection."),
        Flag("raft-read-timeout", .duration(\.peerReadTimeout), "The read timeout for peer connections (at least 5s)."),
        Flag(
            "raft-write-timeout", .duration(\.peerWriteTimeout),
            "The write timeout for peer connections (at least 5s)."),
        Flag("enable-grpc-gateway", .boolean(\.hasGateway), "Serve gRPC calls as JSON over HTTP, under /v3/."),
        Flag("enable-v2", .boolean(\.hasV2), "Serve the v2 API, under /v2/."),
        Flag(
            "v2-deprecation", .string(\.v2Deprecation),
            "With 'write-only' or 'gone', do not start with --enable-v2 or with v2 keys."),
        Flag("memory-mlock", .boolean(\.locksMemory), "Keep the database in RAM, so that no read waits for the disk."),
        Flag(
            "unsafe-no-fsync", .boolean(\.skipsSyncs),
            "Disable fsync. A power failure can then destroy the data. Only for tests."),
        Flag(
            "snapshot-catchup-entries", .unsigned(\.keptEntries),
            "The number of log entries to keep after a snapshot for followers that lag behind. Beyond 16 MiB, only a "
                + "leader keeps them, and only those that a follower lacks."),
        Flag(
            "snapshot-catchup-bytes", .unsigned(\.catchUpBytes),
            "The memory limit for the log entries that a leader keeps for followers that are down or lag behind. (Not "
                + "in etcd.)"),
        Flag(
            "watch-progress-notify-interval", .duration(\.watchProgressInterval),
            "The interval between progress notifications to idle watchers."),
        Flag(
            "wal-file-bytes", .unsigned(\.logFileBytes),
            "The size of each WAL segment, which is preallocated; a multiple of 4096. (Not in etcd.)"),
        Flag(
            "enable-fault-injection", .boolean(\.injectsFaults),
            "For experiments: clients can inject network and disk faults into this member at /debug/faults. (Not in "
                + "etcd.)"
        ),
        Flag(
            "unsafe-remote-fault-injection", .boolean(\.injectsRemoteFaults),
            "Let clients on other machines do that, too. Anyone who can connect can stop the cluster. (Not in etcd.)"),
        Flag("version", .boolean(\.showsVersion), "Print the version and exit."),
    ]

    private static let clustering: [Flag] = [
        Flag(
            "initial-advertise-peer-urls", .urls(\.advertisePeers),
            "Comma-separated URLs at which other members can reach this member."),
        Flag("initial-cluster", .string(\.initialCluster), "The initial members of the cluster, as NAME=URL,NAME=URL."),
        Flag(
            "initial-cluster-state", .string(\.initialClusterState),
            "'new' to create a cluster, 'existing' to join one."),
        Flag(
            "initial-cluster-token", .string(\.initialClusterToken),
            "A name for the new cluster. Clusters with different tokens get different cluster and member IDs."),
        Flag(
            "advertise-client-urls", .urls(\.advertiseClients),
            "Comma-separated URLs at which clients can reach this member."),
        Flag(
            "force-new-cluster", .boolean(\.forceNewCluster),
            "Remove all other members and continue as a cluster of one. Use this only after a permanent loss of quorum."
        ),
        Flag(
            "initial-election-tick-advance", .boolean(\.shortensFirstElection),
            "At startup, do not wait for a whole election timeout before an election."),
        Flag(
            "pre-vote", .boolean(\.preVote),
            "Before an election, check whether this member could win it. This avoids unnecessary elections."),
        Flag(
            "strict-reconfig-check", .boolean(\.strictReconfigCheck),
            "Reject membership changes that could cause a loss of quorum."),
        Flag(
            "max-learners", .integer(\.maxLearners),
            "How many learners a cluster of 3.6 or later may have. All members need the same value."),
        Flag(
            "cluster-version", .string(\.versionText),
            "3.5, 3.6 or 3.7, to start lower or to upgrade. Otherwise a cluster keeps its version. (Not in etcd.)"),
        Flag(
            "downgrade-check-time", .duration(\.downgradeCheckInterval),
            "The interval at which the leader checks whether a downgrade is complete (0: never)."),
        Flag(
            "corrupt-check-time", .duration(\.dataCheckInterval),
            "The interval at which the leader compares the data of all members (0: never)."),
        Flag(
            "compact-hash-check-time", .duration(\.compactionCheckInterval),
            "The interval between hash comparisons when the CompactHashCheck feature gate is on."),
        Flag(
            "feature-gates", .gates,
            "Comma-separated gates from the list below, such as InitialCorruptCheck=true,CompactHashCheck=true."),
    ]

    private static let discovery: [Flag] = [
        Flag(
            "discovery", .string(\.discovery.url),
            "Removed: use --discovery-token. A member with data ignores it, and a new one does not start."),
        Flag(
            "discovery-srv", .string(\.discovery.domain),
            "The domain whose SRV records list the initial members, instead of --initial-cluster."),
        Flag(
            "discovery-srv-name", .string(\.discovery.serviceName),
            "A suffix for the names of these records, as in _etcd-server-NAME._tcp."),
        Flag(
            "discovery-token", .string(\.discovery.token),
            "The token with which the initial members find each other through another etcd cluster."),
        Flag("discovery-endpoints", .list(\.discovery.endpoints), "Comma-separated endpoints of that cluster."),
        Flag(
            "discovery-dial-timeout", .duration(\.discovery.dialTimeout),
            "The timeout for connecting to that cluster."),
        Flag(
            "discovery-request-timeout", .duration(\.discovery.requestTimeout),
            "The timeout for a discovery request."),
        Flag(
            "discovery-keepalive-time", .duration(\.discovery.keepaliveTime),
            "The interval between pings on an idle connection. Less than 10s counts as 10s."),
        Flag(
            "discovery-keepalive-timeout", .duration(\.discovery.keepaliveTimeout),
            "How long to wait for the response to a ping before closing the connection."),
        Flag(
            "discovery-insecure-transport", .boolean(\.discovery.usesPlainText),
            "Connect without TLS to endpoints without a scheme."),
        Flag(
            "discovery-insecure-skip-tls-verify", .boolean(\.discovery.skipsVerification),
            "Accept any certificate. Only for tests."),
        Flag("discovery-cert", .string(\.discovery.certificate), "The client certificate for these connections."),
        Flag("discovery-key", .string(\.discovery.key), "The private key for --discovery-cert."),
        Flag("discovery-cacert", .string(\.discovery.trustedCA), "The CA certificates that the endpoints use."),
        Flag("discovery-user", .string(\.discovery.user), "A user name for that cluster, or NAME:PASSWORD."),
        Flag("discovery-password", .string(\.discovery.password), "That user's password."),
    ]

    private static let security: [Flag] = [
        Flag("cert-file", .string(\.certificate), "The server certificate for client connections."),
        Flag("key-file", .string(\.key), "The private key for --cert-file."),
        Flag("client-cert-auth", .boolean(\.clientCertAuth), "Require a valid certificate from clients."),
        Flag("trusted-ca-file", .string(\.trustedCA), "The CA certificates used to verify client certificates."),
        Flag("auto-tls", .boolean(\.autoTLS), "Create a certificate for client connections if --cert-file is not set."),
        Flag("client-crl-file", .string(\.revocationList), "The list of revoked client certificates (CRL)."),
        Flag(
            "client-cert-allowed-hostname", .list(\.allowedHostNames),
            "Comma-separated host names. A client certificate must be valid for one of them."),
        Flag(
            "cipher-suites", .list(\.cipherSuites),
            "Comma-separated cipher suites for TLS 1.2 (empty: the same as in Go etcd)."),
        Flag("tls-min-version", .string(\.tlsMinimum), "The minimum TLS version: TLS1.2 or TLS1.3."),
        Flag("tls-max-version", .string(\.tlsMaximum), "The maximum TLS version: TLS1.2 or TLS1.3 (empty: no limit)."),
        Flag(
            "auth-token", .string(\.authToken),
            "The type of auth token: 'simple', or 'jwt,sign-method=METHOD,priv-key=FILE,pub-key=FILE,ttl=TIME'."
        ),
        Flag("auth-token-ttl", .unsigned(\.tokenSeconds), "Seconds until an unused simple token expires."),
        Flag("bcrypt-cost", .integer(\.bcryptCost), "The bcrypt cost for hashing passwords, 4 to 31."),
        Flag(
            "host-whitelist", .list(\.allowedHosts),
            "Comma-separated host names that HTTP clients without TLS may use for this server (*: all)."),
        Flag(
            "cors", .list(\.cors),
            "Comma-separated origins whose pages may read responses and open WebSockets (*: all)."),
        Flag("peer-cert-file", .string(\.peerTLS.certificate), "The certificate for connections between members."),
        Flag("peer-key-file", .string(\.peerTLS.key), "The private key for --peer-cert-file."),
        Flag(
            "peer-client-cert-file", .string(\.peerTLS.clientCertificate),
            "The client certificate for connections to other members (empty: --peer-cert-file)."),
        Flag("peer-client-key-file", .string(\.peerTLS.clientKey), "The private key for --peer-client-cert-file."),
        Flag(
            "peer-client-cert-auth", .boolean(\.peerTLS.clientCertAuth),
            "Require a valid certificate from other members."),
        Flag(
            "peer-trusted-ca-file", .string(\.peerTLS.trustedCA),
            "The CA certificates used to verify peer certificates."),
        Flag(
            "peer-auto-tls", .boolean(\.peerTLS.isAutomatic),
            "Create a certificate for connections between members if --peer-cert-file is not set. All members need "
                + "this flag, because they then accept any certificate."),
        Flag(
            "self-signed-cert-validity", .unsigned(\.selfSignedYears),
            "How many years the certificates from --auto-tls and --peer-auto-tls are valid."),
        Flag("peer-crl-file", .string(\.peerTLS.revocationList), "The list of revoked member certificates (CRL)."),
        Flag(
            "peer-cert-allowed-cn", .list(\.peerTLS.allowedCommonNames),
            "Comma-separated common names. A peer's certificate must have one of them."),
        Flag(
            "peer-cert-allowed-hostname", .list(\.peerTLS.allowedHostNames),
            "Comma-separated host names. A peer's certificate must be valid for one of them."),
        Flag(
            "peer-skip-client-san-verification", .boolean(\.peerTLS.acceptsAnyAddress),
            "Other members may connect from addresses for which their certificates are not valid."),
    ]

    private static let logging: [Flag] = [
        Flag(
            "log-level", .string(\.logLevel),
            "The minimum level of log messages: debug, info, warn, error, panic or fatal."),
        Flag(
            "log-outputs", .list(\.logOutputs),
            "Comma-separated log outputs: stderr (or default), stdout, systemd/journal, or file paths."),
        Flag("log-format", .string(\.logFormat), "'json', or 'console' for human-readable logs."),
        Flag("logger", .string(\.logger), "'zap', or etcd 3.4's 'capnslog', which has no effect."),
        Flag(
            "enable-log-rotation", .boolean(\.rotatesLog),
            "Start a new log file when the current one is large. --log-outputs must then name one file."),
        Flag(
            "log-rotation-config-json", .string(\.logRotation),
            "Log files: maxsize in MiB, maxage in days, maxbackups (0: no limit), localtime and compress."),
        Flag(
            "warning-unary-request-duration", .duration(\.slowRequest),
            "Log a warning if a request takes longer than this."),
        Flag(
            "warning-apply-duration", .duration(\.slowApply),
            "Log a warning if applying requests delays all others for longer than this."),
        Flag(
            "listen-metrics-urls", .urls(\.listenMetrics),
            "Comma-separated URLs that serve only /metrics, /health, /livez and /readyz."),
        Flag("metrics", .string(\.metrics), "'extensive' adds latency histograms for all gRPC calls to /metrics."),
        Flag(
            "trace-dir", .string(\.traceDirectory),
            "The directory for trace files. If empty, no trace is recorded. (Not in etcd.)"),
        Flag(
            "trace-file-bytes", .unsigned(\.traceFileBytes),
            "The size in bytes at which a new trace file is started. (Not in etcd.)"),
        Flag(
            "trace-total-bytes", .unsigned(\.traceTotalBytes),
            "The total size in bytes above which the oldest trace files are deleted. (Not in etcd.)"),
        Flag(
            "trace-thin-idle", .boolean(\.thinsIdleTraces),
            "Remove the heartbeats from old trace files that contain little else. (Not in etcd.)"),
        Flag(
            "enable-trace-page", .boolean(\.servesTrace),
            "Let clients read the trace at /debug/trace while it is recorded. It contains keys and parts of values. "
                + "(Not in etcd.)"),
        Flag(
            "unsafe-remote-trace-page", .boolean(\.servesTraceRemotely),
            "Let clients on other machines do that, too, without logging in. (Not in etcd.)"),
    ]

    private static let spans = [
        Flag(
            "enable-distributed-tracing", .boolean(\.spans.isOn),
            "Export spans for traced requests to an OpenTelemetry collector."),
        Flag(
            "distributed-tracing-address", .string(\.spans.collector),
            "The address of the collector, which must accept OTLP over gRPC without TLS."),
        Flag(
            "distributed-tracing-service-name", .string(\.spans.service),
            "The name of the service, the same on all members."),
        Flag(
            "distributed-tracing-instance-id", .string(\.spans.instance),
            "A name for this member, different on each of them."),
        Flag(
            "distributed-tracing-sampling-rate", .integer(\.spans.perMillion),
            "How many requests per million to trace if their client does not decide."),
    ]

    // MARK: Unsupported flags

    /// Builds rows that share a support level, whose explanation doubles as their help text.
    private static func rows(_ support: Flag.Support, _ rows: (name: String, value: Flag.Value)...) -> [Flag] {
        let help: String =
            switch support {
            case .noEffect(let reason), .missing(let reason): reason
            case .works, .obsolete: ""
            }
        return rows.map { Flag($0.name, $0.value, help, support) }
    }

    private static let withoutEffect =
        rows(
            .noEffect("Compactions never delay other requests, because they work in small steps."),
            ("compaction-batch-limit", .anyInteger(default: 1000)),
            ("compaction-sleep-interval", .anyDuration(default: 10_000_000)))
        + rows(
            .noEffect("The server never connects to itself, so it needs no client certificate."),
            ("client-cert-file", .anyString(default: "")), ("client-key-file", .anyString(default: "")))
        + rows(
            .noEffect("Free pages are always kept in the form that 'map' stands for. The file is the same."),
            ("backend-bbolt-freelist-type", .anyString(default: "map")),
            ("experimental-backend-bbolt-freelist-type", .anyString(default: "map")))
        + rows(
            .noEffect("If discovery fails, the server exits, because there is no v2 proxy."),
            ("discovery-fallback", .anyString(default: "exit")))
        + rows(
            .noEffect("Use --log-level, which replaced it in etcd 3.5."),
            ("debug", .anyBoolean(default: false)), ("log-package-levels", .anyString(default: "")))
        + rows(
            .noEffect("pprof profiles programs written in Go. Use `perf record -g -p PID` instead."),
            ("enable-pprof", .anyBoolean(default: false)))

    private static let missing =
        rows(
            .missing("Use --enable-v2, which keeps the v2 keys in the v3 store, under /_v2/."),
            ("experimental-enable-v2v3", .anyString(default: "")))
        + rows(
            .missing("Discovery by URL was removed. Use --discovery-token and --discovery-endpoints."),
            ("discovery-proxy", .anyString(default: "")))
        + rows(
            .missing("The v2 proxy was removed in etcd 3.6. Use `etcd gateway start`."),
            ("proxy", .anyString(default: "off")),
            ("proxy-failure-wait", .anyInteger(default: 5000)), ("proxy-refresh-interval", .anyInteger(default: 30000)),
            ("proxy-dial-timeout", .anyInteger(default: 1000)), ("proxy-write-timeout", .anyInteger(default: 5000)),
            ("proxy-read-timeout", .anyInteger(default: 0)))

    private static let obsolete = [
        "cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config", "force", "max-result-buffer",
        "max-retry-attempts", "peer-heartbeat-interval", "peer-election-timeout", "retry-interval", "snapshot", "v",
        "vv",
    ].map { Flag($0, .anyString(default: ""), "", .obsolete) }
}
