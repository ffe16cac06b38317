// Validation.swift: rejects settings that are invalid or contradict each other.
//
// The checks run in the same order as in etcd, so that a command line with several mistakes gets the same error
// message. The flags that describe a new cluster are checked separately, in InitialCluster.swift, because they matter
// only while the data directory is empty.
//
// READ NEXT  LogRotation.swift
// SHOWN BY  FlagTests

internal import Bcrypt
internal import EventLoop
internal import GoText
internal import Membership
internal import WriteAheadLog

extension Settings {
    /// The limit for size and count flags. It's far above any useful value, and prevents overflow in unit conversions.
    static let maxFlagValue: UInt64 = 1 << 40
    private static let maxSelfSignedYears: UInt64 = 1000

    // etcd's limits for the election timeout.
    private static let minHeartbeatsPerElection: UInt64 = 5
    private static let maxElectionMilliseconds: UInt64 = 50_000

    // Exceeding these only causes a warning.
    private static let recommendedMaxRequestBytes: UInt64 = 10 << 20
    private static let recommendedMaxQuotaBytes = 8 << 30
    private static let maxPlausibleRevisions: Int64 = 1_000_000_000
    private static let maxPlausibleMilliseconds = 366 * 24 * nanosecondsPerHour / nanosecondsPerMillisecond

    private static let nanosecondsPerMillisecond: Int64 = 1_000_000
    private static let nanosecondsPerSecond: Int64 = 1_000_000_000
    private static let nanosecondsPerHour = 3600 * nanosecondsPerSecond

    /// Throws the first error in the configuration, and appends lesser problems to `warnings`. It may also change
    /// `snapshotCount` and `bcryptCost` to their defaults.
    mutating func validate(warnings: inout [String]) throws(SettingsError) {
        for url in listenPeers + listenClients + listenHTTP + listenMetrics { try Self.checkBinding(url) }
        try validateDiscovery()
        if invocationFlags.contains("listen-client-urls"), !invocationFlags.contains("advertise-client-urls") {
            throw SettingsError("--advertise-client-urls is required when --listen-client-urls is set explicitly")
        }
        try validateTiming()
        try validateClusterVersion()

        // A member that acts as etcd 3.5 uses that version's default.
        if version == .v3_5, !explicitFlags.contains("snapshot-count") { snapshotCount = Self.snapshotCountAtVersion35 }

        try validateFeatures()
        try validateStorage()
        if let problem = try retentionProblem() {
            warnings.append("--auto-compaction-retention=\(compactionRetention) \(problem)")
        }
        try validateDebugEndpoints()
        try validateSpans()
        try validateLogging(warnings: &warnings)
        try validateClientTLS(warnings: &warnings)
        try validatePeerTLS(warnings: &warnings)
        try validateTLSVersions()
        if !(Bcrypt.minimumCost...Bcrypt.maximumCost).contains(bcryptCost) {
            warnings.append("use default bcrypt cost instead of the invalid given cost \(bcryptCost)")
            bcryptCost = Bcrypt.defaultCost
        }
        try validateSizes(warnings: &warnings)
    }

    private func validateTiming() throws(SettingsError) {
        if heartbeatMilliseconds == 0 {
            throw SettingsError("--heartbeat-interval must be >0 (set to \(heartbeatMilliseconds)ms)")
        }
        if electionMilliseconds == 0 {
            throw SettingsError("--election-timeout must be >0 (set to \(electionMilliseconds)ms)")
        }

        // The timeout has to span several heartbeats, or a single late one could trigger an election.
        if electionMilliseconds / heartbeatMilliseconds < Self.minHeartbeatsPerElection {
            throw SettingsError(
                "--election-timeout[\(electionMilliseconds)ms] should be at least as 5 times as "
                    + "--heartbeat-interval[\(heartbeatMilliseconds)ms]")
        }
        if electionMilliseconds > Self.maxElectionMilliseconds {
            throw SettingsError(
                "--election-timeout[\(electionMilliseconds)ms] is too long, and should be set less than 50000ms")
        }
        if compactionCheckInterval <= 0 {
            // Report the flag under the name that the operator used.
            let prefix = explicitFlags.contains("compact-hash-check-time") ? "" : "experimental-"
            let seconds = compactionCheckInterval / Self.nanosecondsPerSecond
            throw SettingsError("--\(prefix)compact-hash-check-time must be >0 (set to \(seconds)s)")
        }
    }

    private func validateClusterVersion() throws(SettingsError) {
        if versionText.isEmpty { return }
        guard let version, ClusterVersion.supported.contains(version) else {
            let lowest = ClusterVersion.supported.lowerBound
            let highest = ClusterVersion.supported.upperBound
            throw SettingsError(
                "--cluster-version=\(versionText): expected a version from \(lowest.short) to \(highest.short)")
        }
    }

    private func validateFeatures() throws(SettingsError) {
        if maxLearners < 1 { throw SettingsError("--max-learners must be >0 (set to \(maxLearners))") }
        if hasV2, v2Deprecation != "not-yet" {
            throw SettingsError("--enable-v2 and --v2-deprecation=\(v2Deprecation) are mutually exclusive")
        }
        if isOn(.leaseCheckpointPersist), !isOn(.leaseCheckpoint) {
            throw SettingsError(
                "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint")
        }
    }

    private func validateStorage() throws(SettingsError) {
        if !["", "periodic", "revision"].contains(compactionMode) {
            throw SettingsError("unknown auto-compaction-mode \"\(compactionMode)\"")
        }
        _ = try retention()
        guard SegmentSize.isValid(logFileBytes) else {
            throw SettingsError("--wal-file-bytes=\(logFileBytes): \(SegmentSize.requirement)")
        }
    }

    /// The debug endpoints are dangerous, so exposing one to other machines takes a second flag.
    private func validateDebugEndpoints() throws(SettingsError) {
        if injectsFaults, !injectsRemoteFaults {
            try requireLoopback(
                for: "enable-fault-injection", risk: "lets every client stop this member",
                overrideFlag: "unsafe-remote-fault-injection")
        }
        if servesTrace, !servesTraceRemotely {
            try requireLoopback(
                for: "enable-trace-page", risk: "shows every client the keys of all others",
                overrideFlag: "unsafe-remote-trace-page")
        }
    }

    private func requireLoopback(for flag: String, risk: String, overrideFlag: String) throws(SettingsError) {
        guard let url = (listenClients + listenHTTP).first(where: { !$0.isLoopback }) else { return }
        throw SettingsError(
            "--\(flag) \(risk), and other machines can connect to \(url). Use a loopback address such as "
                + "http://127.0.0.1:2379, or add --\(overrideFlag)")
    }

    private func validateSpans() throws(SettingsError) {
        guard spans.isOn else { return }
        guard (0...1_000_000).contains(spans.perMillion) else {
            let problem =
                spans.perMillion < 0
                ? "tracing sampling rate must be positive" : "tracing sampling rate must be less than 1000000"
            // The misspelling is etcd's.
            throw SettingsError("distributed tracing configurition is not valid: (\(problem))")
        }
        guard Endpoint(spans.collector) != nil else {
            throw SettingsError(
                "--distributed-tracing-address=\(spans.collector): expected a host and a port, such as localhost:4317")
        }
    }

    private func validateSizes(warnings: inout [String]) throws(SettingsError) {
        let sizeFlags = [
            ("snapshot-count", snapshotCount), ("snapshot-catchup-entries", keptEntries),
            ("snapshot-catchup-bytes", catchUpBytes),
            ("max-txn-ops", maxTxnOperations), ("max-request-bytes", maxRequestBytes), ("max-wals", maxLogs),
            ("max-snapshots", maxSnapshots), ("trace-file-bytes", traceFileBytes),
            ("trace-total-bytes", traceTotalBytes),
            ("experimental-background-defrag-threshold-megabytes", backgroundDefragMegabytes),
            ("bootstrap-defrag-threshold-megabytes", bootstrapDefragMegabytes),
            ("auth-token-ttl", tokenSeconds),
        ]
        for (name, value) in sizeFlags where value > Self.maxFlagValue {
            throw SettingsError("--\(name)=\(value) is too large. The maximum is \(Self.maxFlagValue)")
        }
        if selfSignedYears > Self.maxSelfSignedYears {
            throw SettingsError(
                "--self-signed-cert-validity=\(selfSignedYears) is too large. The maximum is \(Self.maxSelfSignedYears)"
            )
        }
        if maxRequestBytes > Self.recommendedMaxRequestBytes {
            warnings.append(
                "max-request-bytes exceeds the recommended 10485760 bytes: large requests delay all other clients, and "
                    + "etcd releases before 3.5.5 cannot read a WAL that contains them")
        }
        if quotaBytes > Self.recommendedMaxQuotaBytes {
            warnings.append("quota-backend-bytes exceeds the suggested maximum of 8589934592 bytes")
        }
    }

    /// Parses `--auto-compaction-retention` according to the compaction mode.
    package func retention() throws(SettingsError) -> HistoryRetention {
        let text = compactionRetention.isEmpty ? "0" : compactionRetention

        // The amount is in revisions or nanoseconds, depending on the mode. As in etcd, a plain number in periodic mode
        // means hours, and a duration in revision mode means one revision per nanosecond.
        let amount: Int64
        if let number = Int64(text), number >= 0 {
            switch compactionMode {
            case "": amount = 0
            case "revision": amount = number
            default:
                let nanoseconds = number.multipliedReportingOverflow(by: Self.nanosecondsPerHour)
                amount = nanoseconds.overflow ? .max : nanoseconds.partialValue
            }
        } else if let duration = GoValues.duration(text) {
            amount = duration
        } else {
            let problem = Self.durationProblem(in: text)
            throw SettingsError("error parsing CompactionRetention: time: \(problem) duration \"\(text)\"")
        }

        guard amount > 0 else { return .everything }
        if compactionMode == "revision" { return .revisions(amount) }
        return .period(max(1, amount / Self.nanosecondsPerMillisecond))
    }

    /// Explains why the retention probably won't do what the operator meant, or returns nil. It's only a warning,
    /// because a member that has been running with such a value has to be able to restart.
    private func retentionProblem() throws(SettingsError) -> String? {
        let number = Int64(compactionRetention)
        let advice =
            "Use a duration such as 1h with --auto-compaction-mode=periodic, or a number such as 10000 with "
            + "--auto-compaction-mode=revision"
        switch try retention() {
        case .everything where (GoValues.duration(compactionRetention) ?? 0) < 0:
            return "is negative, so auto-compaction is off and the database will keep growing. \(advice)"
        case .everything where (number ?? 0) > 0:
            return "has no unit and the mode is empty, so auto-compaction is off and the database will keep growing. "
                + advice
        case .revisions(let count) where count > Self.maxPlausibleRevisions:
            return "means \(count) revisions in revision mode, so the database will fill up before the first "
                + "compaction. \(advice)"
        case .revisions(let count) where number == nil:
            return "is a duration, but in revision mode it means \(count) revisions, one per nanosecond. \(advice)"
        case .period(let milliseconds) where milliseconds > Self.maxPlausibleMilliseconds:
            return "means more than a year (a plain number counts hours), and this member won't compact until it has "
                + "run that long without a restart. \(advice)"
        case .everything, .revisions, .period:
            return nil
        }
    }

    /// Returns the start of Go's error message for a malformed duration.
    private static func durationProblem(in text: String) -> String {
        guard text.contains(where: \.isNumber) else { return "invalid" }
        let unit = text.drop { $0.isNumber || "+-.".contains($0) }
        return unit.isEmpty ? "missing unit in" : "unknown unit \"\(unit)\" in"
    }

    /// Throws unless the URL has an IP address to listen on, no host, or the host localhost. Any other host name could
    /// resolve to a different address later.
    private static func checkBinding(_ url: MemberURL) throws(SettingsError) {
        guard url.scheme == .http || url.scheme == .https else { return }
        guard let endpoint = url.endpoint else {
            throw SettingsError("URL address does not have the form \"host:port\": \(url)")
        }
        let host = url.host
        if host.isEmpty || host == "localhost" { return }
        let isAddress = host.contains(":") || host.allSatisfy { $0.isNumber || $0 == "." }
        guard isAddress, (try? endpoint.resolve()) != nil else {
            throw SettingsError("expected IP in URL for binding (\(url))")
        }
    }

    private func validateDiscovery() throws(SettingsError) {
        let methodsInUse = [
            !initialCluster.isEmpty, !discovery.endpoints.isEmpty, !discovery.domain.isEmpty, !discovery.url.isEmpty,
        ]
        if methodsInUse.count(where: { $0 }) > 1 {
            throw SettingsError(
                "multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", \"discovery\", "
                    + "\"discovery-endpoints\" or \"discovery-srv\"")
        }
        if discovery.token.isEmpty != discovery.endpoints.isEmpty {
            throw SettingsError("both --discovery-token and --discovery-endpoints must be set")
        }
    }

    private func validateLogging(warnings: inout [String]) throws(SettingsError) {
        switch logger {
        case "zap": break
        case "capnslog": warnings.append("etcd 3.5 has removed --logger=capnslog. Use --log-format=console instead.")
        default: throw SettingsError("unknown logger option \"\(logger)\"")
        }
        if !["", "json", "console"].contains(logFormat) {
            throw SettingsError("unknown log format \"\(logFormat)\", supported values json, console")
        }
        let streams = ["default", "stderr", "stdout", "systemd/journal"]
        if rotatesLog, logOutputs.count(where: { !streams.contains($0) }) != 1 {
            throw SettingsError("--log-outputs requires a single file path when --log-rotate-config-json is defined")
        }
    }

    // MARK: TLS

    /// Returns the advice that follows an error about a missing certificate.
    private static func certificateAdvice(_ autoTLSFlag: String) -> String {
        ". To encrypt without certificates of your own, use --\(autoTLSFlag). To connect without encryption, write "
            + "http:// in all URLs"
    }

    /// Returns a warning for each TLS setting that a plaintext URL will ignore.
    private static func plaintextWarnings(
        for urls: [MemberURL], hasCertificate: Bool, verifiesClients: Bool, flag: String
    ) -> [String] {
        var warnings: [String] = []
        for url in urls where !url.isTLS {
            if hasCertificate {
                warnings.append(
                    "scheme is HTTP while key and cert files are present; ignoring key and cert files: \(url)")
            }
            if verifiesClients {
                warnings.append(
                    "scheme is HTTP while --\(flag) is enabled; ignoring client cert auth for this URL: \(url)")
            }
        }
        return warnings
    }

    /// Checks that TLS client URLs have both a certificate and a key, unless `--auto-tls` will generate them.
    private func validateClientTLS(warnings: inout [String]) throws(SettingsError) {
        let hasCertificate = !certificate.isEmpty || !key.isEmpty
        if autoTLS, hasCertificate { warnings.append("ignoring client auto TLS since certs given") }
        for url in listenClients + listenHTTP + listenMetrics where url.isTLS && (certificate.isEmpty || key.isEmpty) {
            if autoTLS, !hasCertificate { continue }
            let problem =
                listenMetrics.contains(url)
                ? "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url \(url)"
                : "TLS key/cert (--cert-file, --key-file) must be provided for client url \(url) with HTTPS scheme"
            throw SettingsError(problem + Self.certificateAdvice("auto-tls"))
        }

        // Don't warn about the metrics URLs, which are often plaintext on purpose.
        warnings += Self.plaintextWarnings(
            for: listenClients + listenHTTP, hasCertificate: hasCertificate, verifiesClients: clientCertAuth,
            flag: "client-cert-auth")
    }

    private func validatePeerTLS(warnings: inout [String]) throws(SettingsError) {
        let hasPeerCertificate = !peerTLS.certificate.isEmpty || !peerTLS.key.isEmpty
        warnings += Self.plaintextWarnings(
            for: listenPeers, hasCertificate: hasPeerCertificate, verifiesClients: peerTLS.clientCertAuth,
            flag: "peer-client-cert-auth")
        if peerTLS.isAutomatic, hasPeerCertificate { warnings.append("ignoring peer auto TLS since certs given") }
        for url in listenPeers where url.isTLS && (peerTLS.certificate.isEmpty || peerTLS.key.isEmpty) {
            if peerTLS.isAutomatic, !hasPeerCertificate { continue }
            throw SettingsError(
                "TLS key/cert (--peer-cert-file, --peer-key-file) must be provided for peer url \(url)"
                    + " with HTTPS scheme" + Self.certificateAdvice("peer-auto-tls"))
        }
    }

    private func validateTLSVersions() throws(SettingsError) {
        for version in [tlsMinimum, tlsMaximum] where !["", "TLS1.2", "TLS1.3"].contains(version) {
            throw SettingsError("unexpected TLS version \"\(version)\" (must be one of: TLS1.2, TLS1.3)")
        }
        if tlsMinimum == "TLS1.3", tlsMaximum == "TLS1.2" {
            throw SettingsError("min version (TLS1.3) is greater than max version (TLS1.2)")
        }
    }
}

/// How much history automatic compaction keeps.
package enum HistoryRetention: Hashable, Sendable {
    case everything
    /// This many of the newest revisions.
    case revisions(Int64)
    /// The revisions written within this many milliseconds.
    case period(Int64)
}
