// ToolConnection.swift: connects a command-line tool to a cluster.
//
// `etcdctl` needs a running cluster, and so do a few `etcdutl` commands. They all connect through this file, so they
// accept the same flags and environment variables and give the same advice when something fails. It turns the command
// line into a client, and a gRPC error into a message that says what to try next:
//
//     --endpoints=a:2379 --user=root    Invocation --> ClientSettings --> Connection --> EtcdCaller
//     connection refused. Use ...       CommandFailure <----------------- GRPCStatus <-------'
//
// An https:// endpoint always uses TLS. An endpoint without a scheme uses TLS if you pass --cacert, --cert, --key or
// --insecure-transport=false.
//
// This file is the whole module.
//
// SHOWN BY  Tests/Processes/Tools/test_etcdctl_advice.py
// READ NEXT  OptionReader.swift

internal import EtcdAPI
package import EtcdCaller
internal import Files
package import GRPC
internal import HTTP
package import Protobuf
package import TLS

/// A client, along with the command line that configured it.
package struct Connection {
    package let client: EtcdCaller
    package let invocation: Invocation

    /// The global flags for every tool that connects to a cluster.
    package static let flags = [
        Flag("endpoints", .list, initial: "127.0.0.1:2379", "gRPC endpoints"),
        Flag("cacert", .text, "verify certificates of TLS-enabled secure servers using this CA bundle"),
        Flag("cert", .text, "identify secure client using this TLS certificate file"),
        Flag("key", .text, "identify secure client using this TLS key file"),
        Flag("insecure-transport", .boolean, initial: "true", "disable transport security for client connections"),
        Flag("insecure-skip-tls-verify", "skip server certificate verification (only for tests)"),
        Flag("user", .text, "username[:password] for authentication (prompt if password is not supplied)"),
        Flag("password", .text, "password for authentication (then --user contains only the name)"),
        Flag("auth-jwt-token", .text, "a token for authentication, instead of --user"),
        Flag("max-request-bytes", .integer, "the largest request to send (0: leave the limit to the server)"),
        Flag("max-recv-bytes", .integer, "the largest response to accept (0: 2 GiB)"),
        Flag("command-timeout", .duration, initial: "5s", "timeout for short running command"),
        Flag("dial-timeout", .duration, initial: "2s", "dial timeout for client connections"),
        Flag("keepalive-time", .duration, initial: "2s", "keepalive time for client connections"),
        Flag("keepalive-timeout", .duration, initial: "6s", "keepalive timeout for client connections"),
        Flag("discovery-srv", short: "d", .text, "domain name to query for SRV records describing cluster endpoints"),
        Flag("discovery-srv-name", .text, "service name to query when using DNS discovery"),
        Flag("insecure-discovery", .boolean, initial: "true", "accept endpoints without TLS from DNS"),
        Flag("debug", "print the client configuration"),
    ]

    /// `loginFailure` determines the exit code if logging in fails. Pass nil to put off the login until the first call,
    /// so that a failed login shows up as that call's error.
    package init(
        _ invocation: Invocation, loginFailure: CommandFailure.Cause? = .connection
    ) throws(CommandFailure) {
        try self.init(invocation, to: try ClientSettings(invocation), loginFailure: loginFailure)
    }

    /// Connects with explicit settings, such as another cluster's. Shares the event loop of `other`, if given.
    package init(
        _ invocation: Invocation, to settings: ClientSettings, besides other: EtcdCaller? = nil,
        loginFailure: CommandFailure.Cause? = .connection
    ) throws(CommandFailure) {
        self.invocation = invocation
        client = try attempt(failingAs: .arguments) { try EtcdCaller(settings, on: other?.loop) }
        warnOfUnresponsiveMembers()
        warnOfMissingLeader()
        guard settings.user != nil, let loginFailure else { return }
        // Log in now and not with the first call, because a failed login has a different exit code.
        do throws(GRPCStatus) { try client.logIn() } catch { throw CommandFailure(error, loginFailure) }
    }

    /// Explains why a member accepts a connection and then says nothing. We do that after the first attempt instead of
    /// below the error, because commands such as `watch` keep retrying and never fail.
    private func warnOfUnresponsiveMembers() {
        var reported = Set<String>()
        client.channel.observer = { [weak channel = client.channel] endpoint, change in
            // As long as another endpoint is connected, the command can do without this one.
            guard case .failed(_, cause: .unresponsive) = change, channel?.readyCount == 0 else { return }
            guard reported.insert("\(endpoint)").inserted else { return }
            StandardStream.error.write(
                "Warning: \(endpoint) isn't responding. A member doesn't serve clients until it has joined a quorum, so "
                    + "check that a majority of the members are running and can reach each other.\n")
        }
    }

    /// Says once why a watch has gone quiet. Go's etcdctl exits at this point, but we keep trying the endpoints.
    private func warnOfMissingLeader() {
        var hasWarned = false
        client.retryObserver = { _, status in
            guard status.apiError == .noLeader, !hasWarned else { return }
            hasWarned = true
            StandardStream.error.write("Warning: a member has no leader, and may have lost quorum. Still trying.\n")
        }
    }

    /// Makes a call and waits for its response. If it fails, `explain` can reword the error message.
    @discardableResult
    package func call<Request: UnaryRequest>(
        _ request: Request, timeout: UInt64? = nil, failingAs cause: CommandFailure.Cause = .general,
        orElse explain: (String) -> String = { $0 }
    ) throws(CommandFailure) -> Request.Response {
        do throws(GRPCStatus) { return try client.call(request, timeout: timeout) } catch {
            throw CommandFailure(error, cause, explain: explain)
        }
    }
}

extension ClientSettings {
    /// gRPC's default connect timeout and minimum keepalive interval, in nanoseconds.
    private static let defaultDialTimeout: UInt64 = 20_000_000_000
    private static let minimumKeepaliveTime: UInt64 = 10_000_000_000

    /// Builds the settings from `Connection.flags`. This may query DNS and prompt for a password.
    package init(_ invocation: Invocation) throws(CommandFailure) {
        self.init(endpoints: invocation.list("endpoints"))
        invocation.warnOfShadowedVariables()
        if invocation.isGiven("api-version") { invocation.warnThatGoRejects("--api-version", instead: "Leave it out") }
        for name in ["cert", "key", "cacert"] where invocation.isGiven(name) && invocation[name].isEmpty {
            throw CommandFailure("empty string is passed to --\(name) option", .arguments)
        }
        try discoverEndpoints(invocation)

        // Configure TLS. Setting `skipsVerification` would turn it on for endpoints without a scheme, so we ignore that
        // flag unless something else has asked for TLS.
        tls = try TLSFiles(invocation)
        if !invocation.isOn("insecure-transport") {
            endpoints = endpoints.map { Self.split($0).scheme.isEmpty ? "https://\($0)" : $0 }
        }
        let usesTLS = tls != TLSFiles() || endpoints.contains { ["https", "unixs"].contains(Self.split($0).scheme) }
        skipsVerification = usesTLS && invocation.isOn("insecure-skip-tls-verify")
        warnOfMissingTLSFile(invocation)
        requestTimeout = invocation.duration("command-timeout")

        // As in etcd's etcdctl, 0 selects gRPC's default timeout.
        let dialTimeout = invocation.duration("dial-timeout")
        connectTimeout = dialTimeout > 0 ? dialTimeout : Self.defaultDialTimeout

        // Like gRPC, send keepalive pings at least 10 seconds apart. The server disconnects clients that ping too
        // often.
        keepalive = ClientKeepalive(
            time: max(Self.minimumKeepaliveTime, invocation.duration("keepalive-time")),
            timeout: invocation.duration("keepalive-timeout"))
        try limitSizes(invocation)
        if !invocation["auth-jwt-token"].isEmpty {
            token = invocation["auth-jwt-token"]
        } else {
            user = try Self.user(
                invocation["user"], password: invocation.isGiven("password") ? invocation["password"] : nil)
        }

        // Print the configuration as environment variables, omitting the login credentials and numbers that are 0.
        if invocation.isOn("debug") {
            let hasLogin = !invocation["user"].isEmpty || !invocation["password"].isEmpty
            let hidden = ["API_VERSION", "AUTH_JWT_TOKEN", "HELP", "VERSION"] + (hasLogin ? ["PASSWORD", "USER"] : [])
            for (name, value) in invocation.variables where !hidden.contains(name) && value != "0" {
                StandardStream.error.write("ETCDCTL_\(name)=\(value)\n")
            }
        }
    }

    /// We don't read the TLS files if every endpoint is http://, but Go's etcdctl does.
    private func warnOfMissingTLSFile(_ invocation: Invocation) {
        guard endpoints.allSatisfy({ Self.split($0).scheme == "http" }) else { return }
        let files = [tls.trustedCA, tls.certificate, tls.key].filter { !$0.isEmpty }
        guard let missing = files.first(where: { !FileSystem().contains($0) }) else { return }
        invocation.warnThatGoRejects("the missing file \(missing), even with http://", instead: "Leave it out")
    }

    /// Applies the message size flags. A value of 0 keeps the default.
    private mutating func limitSizes(_ invocation: Invocation) throws(CommandFailure) {
        let request = invocation.integer("max-request-bytes")
        let reply = invocation.integer("max-recv-bytes")
        guard reply <= 0 || request <= reply else {
            throw CommandFailure(
                "gRPC message recv limit (\(reply) bytes) must be greater than send limit (\(request) bytes)",
                .connection)
        }
        if request > 0 { maxRequestBytes = Int(Int32(clamping: request)) }
        if reply > 0 { maxReplyBytes = Int(Int32(clamping: reply)) }
    }

    /// With `--discovery-srv`, replaces the endpoints with those in the domain's SRV records.
    private mutating func discoverEndpoints(_ invocation: Invocation) throws(CommandFailure) {
        let domain = invocation["discovery-srv"]
        guard !domain.isEmpty else { return }
        do throws(ClientSettingsError) {
            endpoints = try DNSEndpoint.all(in: domain, service: invocation["discovery-srv-name"]).map(\.url)
        } catch { throw CommandFailure(error.description) }

        // DNS responses can be forged, so secure discovery only accepts TLS endpoints with a certificate for the
        // domain.
        guard !invocation.isOn("insecure-discovery") else { return }
        serverName = domain
        endpoints.removeAll { !$0.hasPrefix("https://") }
        guard endpoints.isEmpty else { return }
        throw CommandFailure("DNS lists no endpoint with TLS for \(domain)", .arguments)
    }

    /// Reads `name:password`, and asks for the password if it is missing.
    package static func user(
        _ text: String, password: String?
    ) throws(CommandFailure) -> (name: String, password: String)? {
        if text.isEmpty { return nil }
        if let password { return (text, password) }
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        return (parts[0], parts.count == 2 ? parts[1] : try StandardInput.password("Password: "))
    }
}

extension TLSFiles {
    /// Reads --cacert, --cert and --key, or for example --dest-cacert with the prefix `dest-`.
    package init(_ invocation: Invocation, prefix: String = "") throws(CommandFailure) {
        let certificate = invocation[prefix + "cert"]
        let key = invocation[prefix + "key"]
        guard certificate.isEmpty == key.isEmpty else {
            throw CommandFailure(
                "KeyFile and CertFile must both be present[key: \(key), cert: \(certificate)]", .arguments)
        }
        self.init(certificate: certificate, key: key)
        trustedCA = invocation[prefix + "cacert"]
    }
}

extension GRPCStatus {
    /// Whether this error from a read still shows that the member is healthy. "Permission denied" does, because the
    /// member only checks permissions after it has heard from a quorum.
    package var isFromHealthyMember: Bool { apiError == .permissionDenied }
}

extension CommandFailure {
    /// Like etcd's etcdctl, shows just the message for a known etcd error, and adds the gRPC status code for any other.
    package init(_ status: GRPCStatus, _ cause: Cause = .general, explain: (String) -> String = { $0 }) {
        let timeoutMessage = APIError.contextDeadline.text
        if status.message.hasPrefix(timeoutMessage) {
            self.init(explain(timeoutMessage), cause, hint: status.advice)
        } else {
            let isKnown = status.apiError != nil && status.message.hasPrefix("etcdserver: ")
            self.init(explain(isKnown ? status.message : status.description), cause, hint: status.advice)
        }
    }
}

extension GRPCStatus {
    /// The latest connection error, for display. It follows a prefix defined by Go's gRPC, even if a proxy relays it.
    private var dialError: String? {
        message.firstRange(of: "Error while dialing: ").map { message[$0.upperBound...].filter { $0 != "\"" } }
    }

    /// The hint to print below the error: why connecting failed, and what to try next.
    fileprivate var advice: String? {
        let connecting = dialError.map { "The latest attempt to connect failed: \($0)" }
        let lines = [connecting, remedy].compactMap { $0 }
        return lines.isEmpty ? nil : lines.joined(separator: "\n")
    }

    /// What to do if there is no connection, or no reply.
    package var remedy: String? {
        let quorumLossErrors: [APIError] = [
            .contextDeadline, .noLeader, .timeout, .timeoutLeaderFail, .timeoutConnectionLost,
        ]
        if let error = apiError, quorumLossErrors.contains(error) {
            return "The cluster has probably lost quorum: too few members are running, or their disks are stalled. To "
                + "check: etcdctl endpoint status --cluster -w table"
        }
        return dialCause?.remedy
    }
}

extension CloseCause {
    /// The flags to try next. Nil if no flag would help, or the error message already says what to do.
    fileprivate var remedy: String? {
        switch self {
        case .refused: "Use --endpoints or ETCDCTL_ENDPOINTS to choose another endpoint."
        case .tls(.notTLS): "The server does not use TLS. Use http:// in --endpoints."
        case .closedDuringHandshake: "If the server does not use TLS, use http:// in --endpoints."
        case .tls(.untrustedIssuer): "Set --cacert to the CA that signed the server's certificate."
        case .tls(.certificateRequired): "Use --cert and --key for a client certificate."
        case .tls(.serverOnlyCertificate): "Use another --cert, or reissue this one with clientAuth."
        case .tls(.refusedPeer), .tls(.refusedByPeer), .timedOut, .unresponsive: nil
        case .closed, .tls: "If the server uses TLS, use https:// in --endpoints and --cacert."
        }
    }
}
