// ProxyCommand.swift: parses the flags of `etcd grpc-proxy start` and starts the proxy.
//
// The proxy is a client and a server at once, so it has two sets of flags for TLS:
//
//     client ---- --cert-file, --key-file, --trusted-ca-file ----> proxy ---- --cert, --key, --cacert ----> member
//
// This is the last file of the module.

internal import Bytes
internal import CommandTree
internal import Disk
internal import EtcdAPI
internal import EtcdCaller
internal import EtcdServer
internal import EventLoop
internal import Files
internal import GRPC
internal import HTTP
internal import TLS

package enum ProxyCommand {
    /// Runs the command line that follows the program's name, and returns the exit code.
    package static func run(_ words: [String]) -> Int32 {
        let start = Command(
            "start", "Runs the proxy", flags: clusterFlags + listenerFlags + featureFlags,
            example: "etcd grpc-proxy start --endpoints=10.0.0.1:2379,10.0.0.2:2379 --listen-addr=127.0.0.1:23790"
        ) { (invocation) throws(CommandFailure) in try attempt { try ProxyStartup(flags: invocation).run() } }
        let tool = Tool(
            "etcd", "A member of a cluster", version: "etcd Version: \(EtcdVersion.text)\n", variablePrefix: "",
            hasFormats: false, flags: [],
            commands: [Command(group: "grpc-proxy", "Serves many clients with few requests to a cluster", [start])])
        return tool.run(words, environment: [])
    }

    private static let clusterFlags = [
        Flag("endpoints", .list, initial: "127.0.0.1:2379", "the members' endpoints"),
        Flag("endpoints-auto-sync-interval", .duration, initial: "0", "how often to update the endpoints"),
        Flag("discovery-srv", .text, "a domain whose SRV records list the endpoints"),
        Flag("discovery-srv-name", .text, "the suffix of these records"),
        Flag("insecure-discovery", "accept endpoints from DNS without TLS"),
        Flag("cacert", .text, "the CAs that may sign the members' certificates"),
        Flag("cert", .text, "the proxy's certificate for the members; it must have no common name"),
        Flag("key", .text, "the private key for --cert"),
        Flag("insecure-skip-tls-verify", "accept any member certificate (only for tests)"),
        Flag(
            "dial-keepalive-time", .duration, initial: "0",
            "ping a member that has been silent for this long (at least 10s)"),
        Flag("dial-keepalive-timeout", .duration, initial: "20s", "how long it may take to respond"),
        Flag("permit-without-stream", "also ping members that have no active calls"),
        Flag("max-send-bytes", .integer, initial: "1572864", "the largest request to a member"),
        Flag("max-recv-bytes", .integer, initial: "2147483647", "the largest response from a member"),
    ]

    private static let listenerFlags = [
        Flag("listen-addr", .text, initial: "127.0.0.1:23790", "the address for clients"),
        Flag("metrics-addr", .text, "another URL for /metrics and /health, such as http://0.0.0.0:23791"),
        Flag("cert-file", .text, "the proxy's certificate for its clients"),
        Flag("key-file", .text, "the private key for --cert-file"),
        Flag("trusted-ca-file", .text, "require a certificate from each client, signed by one of these CAs"),
        Flag("client-crl-file", .text, "the list of revoked client certificates"),
        Flag("listen-cipher-suites", .list, "the cipher suites that clients may use"),
        Flag("tls-min-version", .text, initial: "TLS1.2", "the oldest version that clients may use: TLS1.2 or TLS1.3"),
        Flag("tls-max-version", .text, "the newest one (default: no limit)"),
        Flag("auto-tls", "use TLS with a certificate that the proxy creates"),
        Flag("self-signed-cert-validity", .integer, initial: "1", "how many years that certificate is valid"),
        Flag("data-dir", .text, initial: "default.proxy", "where it is stored"),
        Flag(
            "max-concurrent-streams", .integer, initial: "4294967295",
            "the maximum number of concurrent calls per connection"),
        Flag("max-client-memory-bytes", .integer, initial: "1073741824", "the memory limit for all clients combined"),
        Flag("grpc-keepalive-min-time", .duration, initial: "5s", "how long a client must wait between two pings"),
        Flag(
            "grpc-keepalive-interval", .duration, initial: "2h",
            "ping a client that has been silent for this long (0: never)"),
        Flag("grpc-keepalive-timeout", .duration, initial: "20s", "how long it may take to respond"),
    ]

    private static let featureFlags = [
        Flag("namespace", .text, "a prefix for all keys of the clients"),
        Flag("advertise-client-url", .text, initial: "127.0.0.1:23790", "the proxy's address in the list of members"),
        Flag("resolver-prefix", .text, "register below this key, and list all proxies that have done so"),
        Flag("resolver-ttl", .integer, "how many seconds a failed proxy stays in this list"),
        Flag("cache-ttl", .duration, initial: "1s", "how long to cache the response to a serializable read (0: never)"),
        Flag("experimental-serializable-ordering", "never answer a read with an older revision than an earlier one"),
        Flag("experimental-leasing-prefix", .text, "not supported"),
        Flag("enable-pprof", "has no effect, because the proxy is not a Go program"),
        Flag("experimental-enable-grpc-logging", "has no effect; the members log calls with --log-level=debug"),
        Flag("debug", "log at debug level"),
    ]
}

/// Builds and runs a proxy from the parsed flags.
private struct ProxyStartup {
    private static let minimumMemoryBytes = 16 << 20
    private static let minimumKeepaliveNanoseconds: UInt64 = 10_000_000_000
    private static let defaultKeepaliveTimeoutNanoseconds: UInt64 = 20_000_000_000
    /// File descriptors that clients can't use up, so that we can still connect to the members.
    private static let reservedDescriptors = 50

    let flags: Invocation
    private let log: ServerLog

    init(flags: Invocation) {
        self.flags = flags
        log = ServerLog(level: flags.isOn("debug") ? .debug : .info)
    }

    /// Runs the proxy until the process is killed. Throws if it can't start.
    func run() throws {
        defer { log.flush() }
        try validateFlags()

        // Build the proxy's components.
        let loop = EventLoop()
        let client = try EtcdCaller(clusterSettings(), on: loop)
        let namespace = Namespace(prefix: ShellWords.bytes(flags["namespace"]))
        let prefix =
            flags["resolver-prefix"].isEmpty ? nil : namespace.key(ShellWords.bytes(flags["resolver-prefix"] + "/"))
        let discovery = ProxyDiscovery(client, address: flags["advertise-client-url"], prefix: prefix, log)
        let cache = ReadCache(
            lifetime: flags.duration("cache-ttl"), keepsOrder: flags.isOn("experimental-serializable-ordering"))
        let memoryLimit = max(Int(flags.integer("max-client-memory-bytes")), Self.minimumMemoryBytes)
        let memory = ClientMemory(limit: memoryLimit, on: loop)
        log.reportPressure(of: memory)

        // Listen for clients, connect to the cluster, and start the optional registration and endpoint updates.
        let servers = try listen(
            for: GRPCProxy(client, namespace: namespace, discovery: discovery, cache: cache, memory: memory))
        client.channel.connect()
        discovery.register(seconds: flags.integer("resolver-ttl"))
        let interval = flags.duration("endpoints-auto-sync-interval")
        if interval > 0 { discovery.followMembers(every: interval) }

        // Handle these signals explicitly, because PID 1 in a container would otherwise ignore them.
        let signals = [Signal.interrupt, .terminate].map { signal in
            SignalWatch(signal, on: loop) {
                log.flush()
                ThisProcess.terminate(bySignal: signal.rawValue)
            }
        }
        log.info("started gRPC proxy") { $0.text("address", flags["listen-addr"]) }
        ThisProcess.reportReady()
        withExtendedLifetime((servers, signals)) { loop.run() }
    }

    /// Rejects invalid or conflicting flags, and warns about those that have no effect.
    private func validateFlags() throws(CommandFailure) {
        let versions = [flags["tls-min-version"], flags["tls-max-version"]]
        if let unknown = versions.first(where: { !["", "TLS1.2", "TLS1.3"].contains($0) }) {
            throw CommandFailure("unexpected TLS version \"\(unknown)\" (must be one of: TLS1.2, TLS1.3)")
        }
        if versions == ["TLS1.3", "TLS1.2"] {
            throw CommandFailure("min version (TLS1.3) is greater than max version (TLS1.2)")
        }
        if let argument = flags.arguments.first {
            throw CommandFailure("unknown command \"\(argument)\" for \"etcd grpc-proxy start\"")
        }

        let hasPrefix = !flags["resolver-prefix"].isEmpty
        let seconds = flags.integer("resolver-ttl")
        if hasPrefix, seconds < 1 {
            throw CommandFailure("invalid resolver-ttl \(seconds): --resolver-prefix needs at least 1")
        }
        if !hasPrefix, seconds > 0 {
            throw CommandFailure("invalid resolver-prefix \"\": --resolver-ttl needs a prefix")
        }
        if hasPrefix, flags["advertise-client-url"].isEmpty {
            throw CommandFailure("invalid advertise-client-url \"\"")
        }

        if flags.isOn("auto-tls"), !(1...1000).contains(flags.integer("self-signed-cert-validity")) {
            throw CommandFailure("--self-signed-cert-validity must be between 1 and 1000 years")
        }
        if !flags["experimental-leasing-prefix"].isEmpty {
            throw CommandFailure(
                "--experimental-leasing-prefix is not supported. Without it, the members answer linearizable reads")
        }
        for flag in ["enable-pprof", "experimental-enable-grpc-logging"] where flags.isOn(flag) {
            log.warn("--\(flag) has no effect")
        }
    }

    // MARK: Connecting to the members

    private func clusterSettings() throws -> ClientSettings {
        var settings = ClientSettings(endpoints: flags.list("endpoints"))
        let domain = flags["discovery-srv"]
        if !domain.isEmpty {
            settings.endpoints = try DNSEndpoint.all(in: domain, service: flags["discovery-srv-name"]).map(\.url)

            // DNS responses can be forged, so only use endpoints that can present a certificate for the domain.
            if !flags.isOn("insecure-discovery") {
                settings.endpoints.removeAll { !$0.hasPrefix("https://") }
                settings.serverName = domain
            }
        }
        settings.tls = TLSFiles(certificate: flags["cert"], key: flags["key"], trustedCA: flags["cacert"])
        settings.skipsVerification = flags.isOn("insecure-skip-tls-verify")
        if !flags["cert"].isEmpty, let name = try Certificate.load(flags["cert"]).first?.commonName, !name.isEmpty {
            throw CommandFailure(
                "cert has non empty Common Name (\(name.lossyText)): \(flags["cert"])",
                hint: "A member would give this user's permissions to every client of the proxy that sends no token.")
        }
        let timeout = flags.duration("dial-keepalive-timeout")
        settings.keepalive = ClientKeepalive(
            time: max(Self.minimumKeepaliveNanoseconds, flags.duration("dial-keepalive-time")),
            timeout: timeout > 0 ? timeout : Self.defaultKeepaliveTimeoutNanoseconds)
        settings.keepalive.permitsWithoutStream = flags.isOn("permit-without-stream")

        // Open more connections when one runs out of HTTP/2 streams. Otherwise, one client's watchers could use them
        // all, and other clients' calls would wait forever.
        settings.addsConnections = true
        settings.maxRequestBytes = limit("max-send-bytes")
        settings.maxReplyBytes = limit("max-recv-bytes")
        return settings
    }

    /// Reads a flag that sets a limit. Zero means unlimited, which we represent as the largest 32-bit integer.
    private func limit(_ flag: String) -> Int {
        Int(flags.integer(flag) > 0 ? Int32(clamping: flags.integer(flag)) : .max)
    }

    // MARK: Listening for clients

    /// Starts the client listener, and a second one for metrics if `--metrics-addr` is set.
    private func listen(for proxy: GRPCProxy) throws -> [HTTPServer] {
        var options = GRPCServer.Options()
        options.maxReceiveBytes = max(options.maxReceiveBytes, limit("max-send-bytes"))
        let grpc = GRPCServer(options)
        let routes = try ProxyRoutes(proxy)
        let tls = try listenerTLS()
        grpc.fallback = PacedService(routes)
        proxy.register(with: grpc)
        var servers = [try serve(grpc, at: flags["listen-addr"], tls, for: proxy)]
        log.info("listening for gRPC proxy client requests") { $0.text("address", flags["listen-addr"]) }
        if !flags["metrics-addr"].isEmpty {
            let (scheme, hostAndPort) = ClientSettings.split(flags["metrics-addr"])
            guard scheme != "https" || tls != nil else {
                throw CommandFailure("--metrics-addr with https needs --cert-file")
            }
            servers.append(try serve(PacedService(routes), at: hostAndPort, scheme == "https" ? tls : nil, for: proxy))
        }
        return servers
    }

    private func serve(
        _ service: any HTTPService, at hostAndPort: String, _ tls: TLSContext?, for proxy: GRPCProxy
    ) throws -> HTTPServer {
        let addresses = try Endpoint(hostAndPort)?.resolve() ?? []
        // Like the server, prefer IPv4 if a name has both kinds of addresses.
        guard let address = addresses.first(where: { $0.host?.contains(":") != true }) ?? addresses.first else {
            throw CommandFailure(
                "cannot listen at \(hostAndPort): this is not a host and a port, as in 127.0.0.1:23790")
        }
        let server = HTTPServer(on: proxy.loop, limits: limits, memory: proxy.memory, service: service)
        server.report = { [log] event in log.write(.debug, "rejected connection") { $0.text("error", "\(event)") } }
        try server.listen(at: address, tls: tls)
        return server
    }

    /// The ping policy and resource limits for client connections.
    private var limits: HTTPLimits {
        var limits = HTTPLimits()
        var pings = PingPolicy()
        pings.minimumInterval = flags.duration("grpc-keepalive-min-time")
        let interval = flags.duration("grpc-keepalive-interval")
        let timeout = flags.duration("grpc-keepalive-timeout")
        pings.serverInterval = interval > 0 ? interval : nil
        if timeout > 0 { pings.serverTimeout = timeout }
        limits.pings = pings
        limits.widenWindow(forRequestsOf: limit("max-send-bytes"))
        let streams = limit("max-concurrent-streams")
        if streams < Int32.max { limits.concurrentStreams = UInt32(streams) }
        limits.connections = min(limits.connections, max(1, ThisProcess.raiseFileLimit() - Self.reservedDescriptors))
        return limits
    }

    /// The TLS configuration for client connections, or nil for plaintext. With `--auto-tls`, it uses a self-signed
    /// certificate.
    private func listenerTLS() throws -> TLSContext? {
        var files = TLSFiles(
            certificate: flags["cert-file"], key: flags["key-file"], trustedCA: flags["trusted-ca-file"],
            revocationList: flags["client-crl-file"])
        if files.certificate.isEmpty, files.key.isEmpty, flags.isOn("auto-tls") {
            (files.certificate, files.key) = try SelfSigned.files(
                in: joinPath(flags["data-dir"], "fixtures/proxy"),
                hosts: Endpoint(flags["listen-addr"]).map { [$0.host] } ?? [],
                years: Int(flags.integer("self-signed-cert-validity")), log)
        }
        guard files != TLSFiles() else { return nil }
        var rules = TLSPolicy()
        rules.minimumVersion = flags["tls-min-version"] == "TLS1.3" ? .tls13 : .tls12
        rules.maximumVersion = ["TLS1.2": .tls12, "TLS1.3": .tls13][flags["tls-max-version"]]
        rules.cipherSuites = flags.list("listen-cipher-suites")
        rules.clientCertificate = files.trustedCA.isEmpty ? .ignored : .required
        return try TLSContext(.server, files: files, rules: rules, report: log.reportReload)
    }
}
