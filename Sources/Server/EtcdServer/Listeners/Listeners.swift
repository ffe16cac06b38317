// Listeners.swift: opens the ports for clients and peers.
//
// A member runs four HTTP servers, each on the URLs in one flag. The last two only listen if their flag is set:
//
//     --listen-client-urls         gRPC, plus the HTTP endpoints and the JSON gateway.
//     --listen-peer-urls           Traffic from the other members of the cluster.
//     --listen-client-http-urls    Takes over the HTTP endpoints and JSON, leaving only gRPC on the client port.
//     --listen-metrics-urls        Only health checks and metrics, for a supervisor such as Kubernetes.
//
// We open them all before reading any data, so a server whose address is in use exits without having changed it. That
// means the ports are open before there's a member to answer. Until the member is ready, client connections wait in the
// kernel's backlog (`HTTPServer.isAcceptPaused`) instead of failing. The metrics port answers as soon as the member has
// started, even without a leader, and the peer port rejects requests until the member has started.
//
// READ NEXT  ListenerTLS.swift

internal import EventLoop
internal import Faults
internal import Files
internal import GRPC
internal import HTTP
internal import Identifiers
internal import Member
internal import Membership
internal import Peers
internal import ServerSettings
internal import TLS

/// The HTTP servers behind all of a member's ports. They start listening before the member exists.
struct Listeners {
    /// How far a gRPC message may exceed `--max-request-bytes` before the transport rejects it.
    private static let grpcOverheadBytes = 512 * 1024

    let loop: EventLoop
    let clients: HTTPServer
    let httpOnly: HTTPServer
    let monitoring: HTTPServer
    let peerPort: HTTPServer
    /// The peer transport, which serves `peerPort` and also connects to the other members.
    let peers: Peers
    let grpc: GRPCServer
    /// The memory budget that all clients share. The peer port has its own, so clients can't starve the peers.
    let memory: ClientMemory
    private let clientRoutes = ClientRoutes()
    private let monitoringRoutes = ClientRoutes(isForMonitoring: true)

    /// All servers for clients, including those for the URLs that serve only HTTP or only metrics.
    var clientPorts: [HTTPServer] { [clients, httpOnly, monitoring] }
    /// How many connections the open-file limit leaves for forwarding lease renewals to the leader.
    let renewalConnections: Int

    init(_ settings: Settings, _ log: ServerLog, on loop: EventLoop) throws(StartupError) {
        self.loop = loop
        var options = GRPCServer.Options()
        options.maxReceiveBytes = Int(settings.maxRequestBytes) + Self.grpcOverheadBytes
        grpc = GRPCServer(options)
        let descriptors = FileDescriptorBudget(limit: ThisProcess.raiseFileLimit(), settings)

        // The three client servers share one memory budget, but each has its own connection limit.
        var limits = settings.clientLimits
        limits.widenWindow(forRequestsOf: options.maxReceiveBytes)
        memory = ClientMemory(limit: settings.clientMemoryBytes, on: loop)
        log.reportPressure(of: memory)
        let routes = PacedService(clientRoutes)
        if settings.listenHTTP.isEmpty { grpc.fallback = routes }
        clients = HTTPServer(
            on: loop, limits: limits.capped(connections: descriptors.clients), memory: memory, service: grpc)
        httpOnly = HTTPServer(
            on: loop, limits: limits.capped(connections: descriptors.httpOnly), memory: memory, service: routes)
        monitoring = HTTPServer(
            on: loop, limits: limits.capped(connections: descriptors.monitoring), memory: memory,
            service: PacedService(monitoringRoutes))

        // Set up the peer transport. Its IDs are placeholders, since the real ones are in the unopened data directory.
        let identity = PeerIdentity(
            member: .none, cluster: ClusterID(rawValue: 0), version: ServerVersion.text,
            urls: settings.advertisePeers.map(\.description))
        var peerOptions = settings.peerOptions
        renewalConnections = descriptors.renewals
        peerOptions.maxIdleConnections += descriptors.renewals
        let dialingTLS = try settings.makePeerTLSContext(for: .client, log)
        peers = Peers(identity, options: peerOptions, tls: dialingTLS, on: loop)
        peers.faults = settings.injectsFaults ? Faults() : nil
        var peerLimits = HTTPLimits.peers.capped(connections: descriptors.peers)
        peerLimits.writeTime = max(peerLimits.writeTime, UInt64(max(0, settings.peerWriteTimeout)))
        peerPort = HTTPServer(on: loop, limits: peerLimits, service: peers)
        peerPort.checksAddresses = !settings.peerTLS.acceptsAnyAddress

        for server in clientPorts {
            server.isAcceptPaused = true
            logEvents(of: server, endpointName: "client", to: log)
        }
        logEvents(of: peerPort, endpointName: "peer", to: log)
        try listenForPeers(settings, log)
        try listenForClients(settings, log)
    }

    /// Makes `server` log rejected connections.
    private func logEvents(of server: HTTPServer, endpointName: String, to log: ServerLog) {
        var throttle = RejectionLogThrottle()
        server.report = { [unowned loop] event in
            let error = "\(event.limit.rawValue): \(event.explanation)"
            guard let attempts = throttle.add(from: event.peer.host ?? "", error, at: loop.now) else { return }
            log.warn("rejected connection on \(endpointName) endpoint") {
                $0.text("remote-addr", "\(event.peer)")
                $0.text("error", error)
                if attempts > 1 { $0.number("attempts", attempts) }
            }
        }
    }

    private func listenForPeers(_ settings: Settings, _ log: ServerLog) throws(StartupError) {
        log.info("configuring peer listeners") { $0.texts("listen-peer-urls", settings.listenPeers.map(\.description)) }
        let peerTLS = try settings.makePeerTLSContext(for: .server, log)
        if let peerTLS, !settings.peerTLS.acceptsAnyMember {
            Self.warnAboutCertificate(of: peerTLS, advertising: settings.advertisePeers, to: "other members", log)
        }
        try Self.listen(peerPort, at: settings.listenPeers, peerTLS, settings)
    }

    private func listenForClients(_ settings: Settings, _ log: ServerLog) throws(StartupError) {
        log.info("configuring client listeners") {
            $0.texts("listen-client-urls", settings.listenClients.map(\.description))
        }
        let tls = try settings.makeClientPortTLSContext(log)
        if let tls { Self.warnAboutCertificate(of: tls, advertising: settings.advertiseClients, to: "clients", log) }
        try Self.listen(clients, at: settings.listenClients, tls, settings)
        try Self.listen(httpOnly, at: settings.listenHTTP, tls, settings)
        try Self.listen(monitoring, at: settings.listenMetrics, tls, settings)
    }

    /// Attaches the HTTP endpoints to `server` and starts accepting on the metrics port. Other clients keep waiting.
    func connect(to server: EtcdServer) {
        clientRoutes.server = server
        monitoringRoutes.server = server
        monitoring.isAcceptPaused = false
    }

    private static func listen(
        _ server: HTTPServer, at urls: [MemberURL], _ tls: TLSContext?, _ settings: Settings
    ) throws(StartupError) {
        for url in urls {
            // The same port can be listed twice, as http and as https. One listener then accepts both.
            let hasBothSchemes = urls.contains { $0.isTLS != url.isTLS && $0.endpoint == url.endpoint }
            if hasBothSchemes, !url.isTLS { continue }
            try listen(
                server, at: url, url.isTLS ? tls : nil, acceptsPlain: hasBothSchemes, sharesPort: settings.sharesPorts)
        }
    }

    private static func listen(
        _ server: HTTPServer, at url: MemberURL, _ tls: TLSContext?, acceptsPlain: Bool, sharesPort: Bool
    ) throws(StartupError) {
        guard let endpoint = url.endpoint else {
            throw StartupError("\(url) is not an address this server can listen on")
        }
        do throws(SystemError) {
            let addresses = try endpoint.resolve()
            // A name can resolve to both IPv4 and IPv6 addresses. Like Go, and therefore etcd, we prefer IPv4.
            let ipv4Address = addresses.first { $0.host?.contains(":") != true }
            guard let address = ipv4Address ?? addresses.first else {
                throw SystemError(call: "getaddrinfo", subject: "\(url)", code: 0)
            }
            try server.listen(at: address, sharesPort: sharesPort, tls: tls, acceptsPlain: acceptsPlain)
        } catch {
            throw StartupError("listen tcp \(url.address): \(error)")
        }
    }

    /// Warns if the certificate doesn't cover the advertised host names. Clients and peers would reject it, and one
    /// warning at startup is easier to diagnose than their handshake errors. etcd doesn't check this.
    private static func warnAboutCertificate(
        of tls: TLSContext, advertising urls: [MemberURL], to audience: String, _ log: ServerLog
    ) {
        let hosts = urls.filter { $0.scheme == .https && !$0.host.isEmpty }.map(\.host)
        for warning in CertificateWarnings.about(tls, advertising: hosts, to: audience) { log.warn(warning) }
    }
}

extension HTTPLimits {
    fileprivate func capped(connections maximum: Int) -> HTTPLimits {
        var limits = self
        limits.connections = min(connections, max(1, maximum))
        return limits
    }
}

extension Settings {
    fileprivate var peerOptions: Peers.Options {
        var options = Peers.Options()

        // Allow a second plus an election timeout to connect. Operators raise that timeout on slow networks, where
        // connecting takes longer too.
        let connectMilliseconds = 1_000 + electionMilliseconds
        options.connectTimeout = connectMilliseconds * 1_000_000
        options.readTimeout = max(options.readTimeout, UInt64(max(0, peerReadTimeout)))

        // With TLS, peers check a connection's source address against our certificate. On a machine with several
        // addresses the kernel may pick the wrong one, so this feature gate binds to the first advertised IP address.
        if isOn(.setMemberLocalAddr) {
            let wildcardHosts = ["", "0.0.0.0", "::"]
            let hosts = advertisePeers.filter { !$0.isLoopback && !wildcardHosts.contains($0.host) }.map(\.host)
            options.localAddress = hosts.compactMap { Endpoint.tcp(host: $0, port: 0).numericAddress }.first
        }
        return options
    }

    /// The HTTP/2 stream limit and keepalive policy for client connections.
    fileprivate var clientLimits: HTTPLimits {
        var limits = HTTPLimits()

        // In etcd, 0 and the huge default both mean "no limit". For such values we keep our own default limit.
        if (1..<UInt64(Int32.max)).contains(maxConcurrentStreams) {
            limits.concurrentStreams = UInt32(maxConcurrentStreams)
        }
        var pings = PingPolicy()
        pings.minimumInterval = UInt64(max(0, keepaliveMinTime))
        pings.serverInterval = keepaliveInterval > 0 ? UInt64(keepaliveInterval) : nil
        if keepaliveTimeout > 0 { pings.serverTimeout = UInt64(keepaliveTimeout) }
        limits.pings = pings
        return limits
    }
}
