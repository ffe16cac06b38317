// ServerSettings.swift: the server's configuration, with etcd's defaults. START HERE.
//
// An operator can configure the server with flags, environment variables or a file. This module parses them into a
// single `Settings` value, so the rest of the server never has to read a flag.
//
// Environment variables fill in the flags that the command line doesn't set. A configuration file replaces both
// (ConfigFile.swift). To find the flag behind a property and what it does, see Flags.swift.
//
// READ NEXT  Flags.swift

internal import Bcrypt
package import Membership
internal import WriteAheadLog

/// Everything an operator can configure. Each property's initial value is its default.
package struct Settings: Sendable {
    /// The flags that were set on the command line or by an environment variable. An explicitly empty
    /// `initial-cluster` in a configuration file also counts.
    package var invocationFlags: Set<String> = []
    /// The flags that were given a value in any way, including by a configuration file.
    package internal(set) var explicitFlags: Set<String> = []
    /// The values of flags that the server accepts but doesn't use, by flag name.
    package var unusedValues: [String: String] = [:]

    // MARK: The member
    package var name = "default"
    /// If empty, `name` followed by `.etcd`.
    package var dataDirectory = ""
    /// The write-ahead log (WAL) directory. If empty, the WAL goes in the data directory.
    package var logDirectory = ""
    /// If not empty, all other settings are in this file.
    package var configFile = ""
    /// How many log entries are applied between two snapshots.
    package var snapshotCount: UInt64 = 10_000
    /// The default instead for a member that acts as etcd 3.5.
    static let snapshotCountAtVersion35: UInt64 = 100_000
    /// How many log entries before a snapshot stay in memory, for followers that lag behind.
    package var keptEntries: UInt64 = 5_000
    /// The memory limit for the entries that a leader keeps for followers that are down or lagging.
    package var catchUpBytes: UInt64 = 256 << 20
    /// The interval between heartbeats, which is also one tick of Raft's clock.
    package var heartbeatMilliseconds: UInt64 = 100
    /// How long a follower waits for its leader before it starts an election.
    package var electionMilliseconds: UInt64 = 1_000
    /// Whether a follower campaigns early when its connections to the leader have closed and reconnecting fails.
    package var electsEarly = true
    /// Whether the first election timeout after startup is shortened.
    package var shortensFirstElection = true
    /// How many snapshot files are kept; 0 keeps all.
    package var maxSnapshots: UInt64 = 5
    /// How many WAL segments are kept; 0 keeps all.
    package var maxLogs: UInt64 = 5
    /// Whether a candidate first asks whether it could win, before it increases the term.
    package var preVote = true

    // MARK: Addresses
    package var listenPeers = Settings.local(2380)
    package var listenClients = Settings.local(2379)
    /// If not empty, HTTP and JSON are served here, and `listenClients` accept only gRPC.
    package var listenHTTP: [MemberURL] = []
    /// These serve only health checks and metrics.
    package var listenMetrics: [MemberURL] = []
    /// Whether other processes may listen on the same ports.
    package var sharesPorts = false
    /// The peer URLs that other members connect to. In a new cluster, the member ID is a hash that includes them.
    package var advertisePeers = Settings.local(2380)
    /// The client URLs published in the member list.
    package var advertiseClients = Settings.local(2379)

    // MARK: The cluster
    /// The initial members, as `NAME=URL,...`. Defaults to this member alone (see `cluster`).
    package var initialCluster = ""
    package var initialClusterState = "new"
    /// Part of the hashes that form the member IDs and the cluster ID, so that two clusters with the same addresses get
    /// different IDs.
    package var initialClusterToken = "etcd-cluster"
    /// Where to find the initial members if `initialCluster` doesn't list them.
    package var discovery = Discovery()
    /// Whether to remove all other members at startup and continue as a single-member cluster.
    package var forceNewCluster = false
    /// Whether membership changes are rejected if they could cost the cluster its quorum.
    package var strictReconfigCheck = true
    package var maxLearners = 1
    /// The text of `--cluster-version`.
    package var versionText = ""
    /// The requested cluster version, or nil to keep the current one (Member/Cluster/MemberVersions.swift).
    package var version: ClusterVersion? { ClusterVersion(versionText) }
    /// How often the leader checks whether a downgrade has finished, in nanoseconds; 0 means never.
    package var downgradeCheckInterval: Int64 = 5_000_000_000

    /// How often the leader compares all members' data to detect corruption, in nanoseconds; 0 means never.
    package var dataCheckInterval: Int64 = 0
    /// How often the leader compares the hashes that members computed while compacting, in nanoseconds.
    package var compactionCheckInterval: Int64 = 60_000_000_000
    /// The feature gates that were set explicitly. `isOn` falls back to the defaults for the rest.
    var gates: [FeatureGate: Bool] = [:]

    // MARK: Authentication
    /// The token type: `simple`, or `jwt` with options (Authentication/SignedTokens.swift).
    package var authToken = "simple"
    /// How long a simple token is valid after its last use, in seconds.
    package var tokenSeconds: UInt64 = 300
    /// The cost of hashing a password: 2^cost rounds.
    package var bcryptCost = Bcrypt.defaultCost

    // MARK: Limits
    /// The maximum size of the database; 0 means 2 GiB, a negative value no limit.
    package var quotaBytes = 0
    /// Whether the database's free pages are excluded from the quota.
    package var quotaCountsPagesInUse = false
    /// `periodic` or `revision`.
    package var compactionMode = "periodic"
    /// How much history automatic compaction keeps: a time or a number of revisions, depending on `compactionMode`.
    package var compactionRetention = "0"
    /// After a compaction, the database is defragmented if this many megabytes are free; 0 means never.
    package var backgroundDefragMegabytes: UInt64 = 0
    /// The same threshold, for defragmenting at startup.
    package var bootstrapDefragMegabytes: UInt64 = 0
    package var maxTxnOperations: UInt64 = 128
    /// The maximum size of a request.
    package var maxRequestBytes: UInt64 = 1536 << 10
    package var maxClientMemoryBytes: UInt64 = 1 << 30
    /// `maxClientMemoryBytes`, raised if necessary to fit a few of the largest requests and their responses.
    package var clientMemoryBytes: Int {
        // The caps are far above any real setting, and only keep the arithmetic from overflowing.
        let configuredBytes = min(maxClientMemoryBytes, 1 << 50)
        let largestRequestBytes = min(maxRequestBytes, Self.maxFlagValue)
        let minimumRequests: UInt64 = 8
        let minimumBytes: UInt64 = 4 << 20
        return Int(max(configuredBytes, minimumRequests * largestRequestBytes, minimumBytes))
    }
    /// The maximum number of open calls on a connection.
    package var maxConcurrentStreams: UInt64 = 4_294_967_295
    /// The maximum time between database commits, in nanoseconds; 0 means 100 ms.
    package var batchInterval: Int64 = 0
    /// The number of changes after which the database commits early; 0 means 10,000.
    package var batchLimit = 0
    /// The minimum interval between two keepalive pings from a client, in nanoseconds.
    package var keepaliveMinTime: Int64 = 5_000_000_000
    /// Idle time in nanoseconds after which the server pings a client; 0 means never.
    package var keepaliveInterval: Int64 = 7_200_000_000_000
    /// How long the client has to answer that ping, in nanoseconds.
    package var keepaliveTimeout: Int64 = 20_000_000_000
    /// How often an idle watcher gets a progress notification, in nanoseconds.
    package var watchProgressInterval: Int64 = 600_000_000_000
    /// How long a peer connection may stay silent before it's closed, in nanoseconds.
    package var peerReadTimeout: Int64 = 5_000_000_000
    /// How long a write to a peer may stall before its connection is closed, in nanoseconds. We allow at least 5 s.
    package var peerWriteTimeout: Int64 = 5_000_000_000
    /// Whether the process keeps all its memory in RAM.
    package var locksMemory = false
    /// Whether to skip every fsync (`--unsafe-no-fsync`).
    package var skipsSyncs = false

    // MARK: TLS for client connections
    /// The file with the server's certificate.
    package var certificate = ""
    /// The file with the private key of the certificate.
    package var key = ""
    /// The file with the CAs that may sign client certificates.
    package var trustedCA = ""
    /// The file with the list of revoked client certificates.
    package var revocationList = ""
    package var clientCertAuth = false
    /// Whether to generate a self-signed certificate if none is given (AutoTLS.swift).
    package var autoTLS = false
    /// How many years a self-signed certificate is valid for.
    package var selfSignedYears: UInt64 = 1
    /// If not empty, a client certificate's common name must be one of these. Only a configuration file can set it.
    package var allowedCommonNames: [String] = []
    /// If not empty, a client certificate must contain one of these names.
    package var allowedHostNames: [String] = []
    /// Allowed cipher suites for TLS 1.2; if empty, Go's defaults.
    package var cipherSuites: [String] = []
    package var tlsMinimum = "TLS1.2"
    /// If empty, the newest version that OpenSSL supports.
    package var tlsMaximum = ""
    /// The web origins whose scripts may use the server; `*` allows all.
    package var cors: [String] = ["*"]
    /// The Host header values that are accepted from HTTP clients without TLS; `*` allows all.
    package var allowedHosts: [String] = ["*"]
    /// Whether gRPC calls are available as JSON over HTTP.
    package var hasGateway = true
    /// Whether the v2 API is served.
    package var hasV2 = false
    /// The v2 API's deprecation stage.
    package var v2Deprecation = "not-yet"
    package var forbidsV2Data: Bool { v2Deprecation != "not-yet" && v2Deprecation != "write-only-skip-check" }

    // MARK: TLS for connections between members
    package var peerTLS = PeerTLS()

    // MARK: Logging and tracing
    /// The least severe level that is logged.
    package var logLevel = "info"
    /// Where the server's logs are written (ServerLog.swift).
    package var logOutputs: [String] = ["default"]
    /// `json` or `console`.
    package var logFormat = "json"
    /// The name of etcd's logging library. It has no effect.
    package var logger = "zap"
    /// Whether the log file is rotated when it gets large.
    package var rotatesLog = false
    /// The limits for log files, in JSON (LogFile.swift).
    package var logRotation = LogRotation.defaultText
    /// How long a request may take before we log a warning, in nanoseconds.
    package var slowRequest: Int64 = 300_000_000
    /// How long applying requests may block other work before we log a warning, in nanoseconds.
    package var slowApply: Int64 = 100_000_000
    /// `extensive` adds gRPC latency histograms to the metrics.
    package var metrics = "basic"
    /// The directory for trace files; if empty, no trace is recorded.
    package var traceDirectory = ""
    /// The size at which a new trace file is started.
    package var traceFileBytes: UInt64 = 64 << 20
    /// The total size above which the oldest trace files are deleted.
    package var traceTotalBytes: UInt64 = 1 << 30
    /// Whether heartbeats are removed from old trace files that contain little else.
    package var thinsIdleTraces = false
    /// Whether clients can read the trace while it is recorded (HTTPEndpoints/TraceEndpoint.swift).
    package var servesTrace = false
    /// Whether clients on other machines may do so, too.
    package var servesTraceRemotely = false
    package var spans = SpanSettings()

    // MARK: Experiments
    /// The size of each WAL segment. Small segments let many clusters share one disk.
    package var logFileBytes = UInt64(SegmentSize.defaultBytes)
    /// Whether clients may inject network and disk faults (HTTPEndpoints/FaultEndpoint.swift).
    package var injectsFaults = false
    /// Whether clients on other machines may do so, too.
    package var injectsRemoteFaults = false

    package var showsVersion = false

    package init() {}

    private static func local(_ port: Int) -> [MemberURL] {
        guard let url = try? MemberURL("http://localhost:\(port)") else {
            preconditionFailure("the default URL for port \(port) is invalid")
        }
        return [url]
    }

    /// The election timeout in heartbeat intervals.
    package var electionTicks: Int { Int(electionMilliseconds / max(heartbeatMilliseconds, 1)) }

    /// The request timeout, as in etcd: five seconds plus two election timeouts.
    package var requestMilliseconds: UInt64 { 5_000 + 2 * UInt64(electionTicks) * heartbeatMilliseconds }

    /// The initial member list: `initialCluster`, or this member alone. As in etcd, an explicitly empty list stays
    /// empty, so a script with an unset variable can't start a second cluster by accident.
    package var cluster: String {
        let isOmitted = initialCluster.isEmpty && !invocationFlags.contains("initial-cluster")

        // Sample configurations spell out the default list, and operators often change only the name.
        let defaults = Settings()
        let isOnlyRenamed = initialCluster == defaults.singleMemberCluster && name != defaults.name
        return isOmitted || isOnlyRenamed ? singleMemberCluster : initialCluster
    }

    /// A member list that contains only this member.
    private var singleMemberCluster: String { advertisePeers.map { "\(name)=\($0)" }.joined(separator: ",") }
}

/// How traced requests are reported to OpenTelemetry.
package struct SpanSettings: Sendable {
    package var isOn = false
    package var collector = "localhost:4317"
    package var service = "etcd"
    package var instance = ""
    /// The sampling rate, for requests whose client hasn't made a sampling decision.
    package var perMillion = 0
}

/// How a new member finds the others: through DNS, or through another etcd cluster that acts as a discovery service.
/// Times are in nanoseconds.
package struct Discovery: Sendable {
    /// The domain that has an SRV record for each member.
    package var domain = ""
    /// A suffix for the SRV record names, for domains with several clusters.
    package var serviceName = ""
    /// The value of the removed `--discovery` flag. A member with data ignores it, and a new member refuses to start.
    package var url = ""
    /// Identifies the new cluster to the discovery service.
    package var token = ""
    package var endpoints: [String] = []
    package var dialTimeout: Int64 = 2_000_000_000
    package var requestTimeout: Int64 = 5_000_000_000
    package var keepaliveTime: Int64 = 2_000_000_000
    package var keepaliveTimeout: Int64 = 6_000_000_000
    /// Whether endpoints without a scheme use no TLS.
    package var usesPlainText = true
    package var skipsVerification = false
    package var certificate = ""
    package var key = ""
    package var trustedCA = ""
    package var user = ""
    package var password = ""
}

/// The certificates for connections between members. Each member is both server and client.
package struct PeerTLS: Sendable {
    package var certificate = ""
    package var key = ""
    /// If empty, connections to other members use `certificate` and `key` too.
    package var clientCertificate = ""
    package var clientKey = ""
    package var trustedCA = ""
    package var revocationList = ""
    package var clientCertAuth = false
    /// If not empty, a peer's certificate must have one of these common names.
    package var allowedCommonNames: [String] = []
    /// If not empty, a peer's certificate must be valid for one of these host names.
    package var allowedHostNames: [String] = []
    /// Whether to generate a self-signed certificate if none is given (AutoTLS.swift).
    package var isAutomatic = false
    /// Whether to skip verifying peers' certificates, because they're self-signed.
    package var acceptsAnyMember = false
    /// Whether other members may connect from addresses for which their certificates are not valid.
    package var acceptsAnyAddress = false

    package init() {}
}

/// A configuration error. Where etcd has a message for the same error, we use it.
package struct SettingsError: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}
