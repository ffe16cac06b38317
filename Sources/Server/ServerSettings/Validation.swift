// Validation.swift: finds settings that are invalid or contradict each other.
//
// The checks run in the same order as in etcd, so that a command line with several mistakes gets the same error
// message. The flags that describe a new cluster are checked separately, in InitialCluster.swift, because they matter
// only while the data directory is empty.
//
// READ NEXT  LogRotation.swift
// SHOWN BY  FlagTests

internal import Crypt
internal import EventLoop
internal import GoText
internal import Membership

extension Settings {
    mutating func validate(warnings: inout [String]) throws(SettingsError) {
        for url in listenPeers + listenClients + listenHTTP + listenMetrics { try Self.checkBinding(url) }
        try validateDiscovery()
        if commandLineFlags.contains("listen-client-urls"), !commandLineFlags.contains("advertise-client-urls") {
            throw SettingsError("--advertise-client-urls is required when --listen-client-urls is set explicitly")
        }
        if heartbeatMilliseconds == 0 {
            throw SettingsError("--heartbeat-interval must be >0 (set to \(heartbeatMilliseconds)ms)")
        }
        if electionMilliseconds == 0 {
            throw SettingsError("--election-timeout must be >0 (set to \(electionMilliseconds)ms)")
        }
        if heartbeatMilliseconds.multipliedReportingOverflow(by: 5).overflow
            || 5 * heartbeatMilliseconds > electionMilliseconds
        {
            throw SettingsError(
                "--election-timeout[\(electionMilliseconds)ms] should be at least as 5 times as "
                    + "--heartbeat-interval[\(heartbeatMilliseconds)ms]")
        }
        if electionMilliseconds > 50_000 {
            throw SettingsError(
                "--election-timeout[\(electionMilliseconds)ms] is too long, and should be set less than 50000ms")
        }
        if compactionCheckInterval <= 0 {
            let name = explicitFlags.contains("compact-hash-check-time") ? "" : "experimental-"
            throw SettingsError(
                "--\(name)compact-hash-check-time must be >0 (set to \(compactionCheckInterval / 1_000_000_000)s)")
        }
        if !versionText.isEmpty, version.map(ClusterVersion.supported.contains) != true {
            let lowest = ClusterVersion.supported.lowerBound
            let highest = ClusterVersion.supported.upperBound
            throw SettingsError(
                "--cluster-version=\(versionText): expected a version from \(lowest.short) to \(highest.short)")
        }
        // The default of etcd 3.5.
        if version == .v3_5, !explicitFlags.contains("snapshot-count") { snapshotCount = 100_000 }
        if maxLearners < 1 { throw SettingsError("--max-learners must be >0 (set to \(maxLearners))") }
        if hasV2, v2Deprecation != "not-yet" {
            throw SettingsError("--enable-v2 and --v2-deprecation=\(v2Deprecation) are mutually exclusive")
        }
        if isOn(.leaseCheckpointPersist), !isOn(.leaseCheckpoint) {
            throw SettingsError(
                "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint")
        }
        if !["", "periodic", "revision"].contains(compactionMode) {
            throw SettingsError("unknown auto-compaction-mode \"\(compactionMode)\"")
        }
        _ = try retention()
        guard (1 << 16...1 << 30).contains(logFileBytes), logFileBytes.isMultiple(of: 4096) else {
            throw SettingsError("--wal-file-bytes=\(logFileBytes): expected a multiple of 4096 from 64 KiB to 1 GiB")
        }
        if injectsFaults, !injectsRemoteFaults {
            try rejectRemoteClients(
                "enable-fault-injection", "lets every client stop this member", "unsafe-remote-fault-injection")
        }
        if servesTrace, !servesTraceRemotely {
            try rejectRemoteClients(
                "enable-trace-page", "shows every client the keys of all others", "unsafe-remote-trace-page")
        }
        try validateSpans()
        try validateLog()
        try validateTLS(warnings: &warnings)
        if !(Bcrypt.minimumCost...Bcrypt.maximumCost).contains(bcryptCost) {
            warnings.append("use default bcrypt cost instead of the invalid given cost \(bcryptCost)")
            bcryptCost = Bcrypt.defaultCost
        }
        try validateSizes(warnings: &warnings)
    }

    private func rejectRemoteClients(
        _ flag: String, _ effect: String, _ permission: String
    ) throws(SettingsError) {
        guard let url = (listenClients + listenHTTP).first(where: { !$0.isLoopback }) else { return }
        throw SettingsError(
            "--\(flag) \(effect), and other machines can connect to \(url). Use a loopback address such as "
                + "http://127.0.0.1:2379, or add --\(permission)")
    }

    private func validateSpans() throws(SettingsError) {
        guard spans.isOn else { return }
        let problem: String? =
            spans.perMillion < 0
            ? "tracing sampling rate must be positive"
            : spans.perMillion > 1_000_000 ? "tracing sampling rate must be less than 1000000" : nil
        if let problem { throw SettingsError("distributed tracing configurition is not valid: (\(problem))") }
        guard Endpoint(spans.collector) != nil else {
            throw SettingsError(
                "--distributed-tracing-address=\(spans.collector): expected a host and a port, such as localhost:4317")
        }
    }

    /// The limits are far above useful values. They prevent overflows when the server converts the units.
    private func validateSizes(warnings: inout [String]) throws(SettingsError) {
        for (name, value) in [
            ("snapshot-count", snapshotCount), ("snapshot-catchup-entries", keptEntries),
            ("snapshot-catchup-bytes", catchUpBytes),
            ("max-txn-ops", maxTxnOperations), ("max-request-bytes", maxRequestBytes), ("max-wals", maxLogs),
            ("max-snapshots", maxSnapshots), ("trace-file-bytes", traceFileBytes),
            ("trace-total-bytes", traceTotalBytes),
            ("experimental-background-defrag-threshold-megabytes", backgroundDefragMegabytes),
            ("bootstrap-defrag-threshold-megabytes", bootstrapDefragMegabytes),
            ("auth-token-ttl", tokenSeconds),
        ] where value > 1 << 40 {
            throw SettingsError("--\(name)=\(value) is too large. The maximum is \(1 << 40)")
        }
        if selfSignedYears > 1000 {
            throw SettingsError("--self-signed-cert-validity=\(selfSignedYears) is too large. The maximum is 1000")
        }
        if maxRequestBytes > 10 << 20 {
            warnings.append(
                "max-request-bytes exceeds the recommended 10485760 bytes: large requests delay all other clients, and "
                    + "etcd releases before 3.5.5 cannot read a WAL that contains them")
        }
        if quotaBytes > 8 << 30 {
            warnings.append("quota-backend-bytes exceeds the suggested maximum of 8589934592 bytes")
        }
    }

    /// What automatic compactions keep. As in etcd, a number without a unit means hours in the mode `periodic`, and a
    /// duration in the mode `revision` means as many revisions as it has nanoseconds.
    package func retention() throws(SettingsError) -> HistoryRetention {
        let text = compactionRetention.isEmpty ? "0" : compactionRetention
        var amount: Int64
        if let number = Int64(text), number >= 0 {
            let hours = number.multipliedReportingOverflow(by: 3_600_000_000_000)
            amount = compactionMode == "revision" ? number : hours.overflow ? .max : hours.partialValue
            if compactionMode.isEmpty { amount = 0 }
        } else if let duration = GoValues.duration(text) {
            amount = duration
        } else {
            let unit = text.drop { $0.isNumber || "+-.".contains($0) }
            let hasNumber = text.contains(where: \.isNumber)
            let reason = !hasNumber ? "invalid" : unit.isEmpty ? "missing unit in" : "unknown unit \"\(unit)\" in"
            throw SettingsError("error parsing CompactionRetention: time: \(reason) duration \"\(text)\"")
        }
        guard amount > 0 else { return .everything }
        return compactionMode == "revision" ? .revisions(amount) : .period(max(1, amount / 1_000_000))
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
        let ways = [
            !initialCluster.isEmpty, !discovery.endpoints.isEmpty, !discovery.domain.isEmpty, !discovery.url.isEmpty,
        ]
        if ways.count(where: { $0 }) > 1 {
            throw SettingsError(
                "multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", \"discovery\", \"discovery-endpoints\" or "
                    + "\"discovery-srv\"")
        }
        if discovery.token.isEmpty != discovery.endpoints.isEmpty {
            throw SettingsError("both --discovery-token and --discovery-endpoints must be set")
        }
    }

    private static func certificateAdvice(_ flag: String) -> String {
        ". To encrypt without certificates of your own, use --\(flag). To connect without encryption, write http:// in all URLs"
    }

    private func validateLog() throws(SettingsError) {
        if logger != "zap" { throw SettingsError("unknown logger option \"\(logger)\"") }
        if !["json", "console"].contains(logFormat) {
            throw SettingsError("unknown log format \"\(logFormat)\", supported values json, console")
        }
        let streams = ["default", "stderr", "stdout", "systemd/journal"]
        if rotatesLog, logOutputs.count != 1 || streams.contains(logOutputs[0]) {
            throw SettingsError("--log-outputs requires a single file path when --log-rotate-config-json is defined")
        }
    }

    /// Warnings about settings for TLS that have no effect, because a URL begins with `http`.
    private static func ignored(
        at urls: [MemberURL], _ hasCertificate: Bool, _ checksClients: Bool, _ flag: String
    ) -> [String] {
        urls.filter { !$0.isTLS }.flatMap { url in
            (hasCertificate
                ? ["scheme is HTTP while key and cert files are present; ignoring key and cert files: \(url)"] : [])
                + (checksClients
                    ? ["scheme is HTTP while --\(flag) is enabled; ignoring client cert auth for this URL: \(url)"]
                    : [])
        }
    }

    private func validateTLS(warnings: inout [String]) throws(SettingsError) {
        let hasCertificate = !certificate.isEmpty || !key.isEmpty
        if autoTLS, hasCertificate { warnings.append("ignoring client auto TLS since certs given") }
        for url in listenClients + listenHTTP + listenMetrics where url.isTLS && (certificate.isEmpty || key.isEmpty) {
            if autoTLS, !hasCertificate { continue }
            throw SettingsError(
                (listenMetrics.contains(url)
                    ? "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url \(url)"
                    : "TLS key/cert (--cert-file, --key-file) must be provided for client url \(url) with HTTPS scheme")
                    + Self.certificateAdvice("auto-tls"))
        }
        // Health checks and metrics are often served without TLS on purpose.
        warnings += Self.ignored(at: listenClients + listenHTTP, hasCertificate, clientCertAuth, "client-cert-auth")
        let hasPeerCertificate = !peerTLS.certificate.isEmpty || !peerTLS.key.isEmpty
        warnings += Self.ignored(at: listenPeers, hasPeerCertificate, peerTLS.clientCertAuth, "peer-client-cert-auth")
        if peerTLS.isAutomatic, hasPeerCertificate { warnings.append("ignoring peer auto TLS since certs given") }
        for url in listenPeers where url.isTLS && (peerTLS.certificate.isEmpty || peerTLS.key.isEmpty) {
            if peerTLS.isAutomatic, !hasPeerCertificate { continue }
            throw SettingsError(
                "TLS key/cert (--peer-cert-file, --peer-key-file) must be provided for peer url \(url) with HTTPS scheme"
                    + Self.certificateAdvice("peer-auto-tls"))
        }
        for version in [tlsMinimum, tlsMaximum] where !["", "TLS1.2", "TLS1.3"].contains(version) {
            throw SettingsError("unexpected TLS version \"\(version)\" (must be one of: TLS1.2, TLS1.3)")
        }
        if tlsMinimum == "TLS1.3", tlsMaximum == "TLS1.2" {
            throw SettingsError("min version (TLS1.3) is greater than max version (TLS1.2)")
        }
    }
}

/// What automatic compactions keep.
package enum HistoryRetention: Hashable, Sendable {
    case everything
    /// The newest revisions.
    case revisions(Int64)
    /// The revisions of this time, in milliseconds.
    case period(Int64)
}
