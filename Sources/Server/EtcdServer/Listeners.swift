// Listeners.swift: opens the ports for clients and for peers.
//
// A member has two kinds of listening addresses. Clients use gRPC and a few HTTP pages on one port; the other members
// use the peer port. Both are opened before the data is read, so that a server whose address is already in use exits
// without having changed any data.
//
// Until the member is ready, connections to the client port wait in the kernel (`HTTPServer.isAcceptPaused`), so an early
// client gets no error. The peer port rejects requests until the member has started.
//
// TWO MORE SERVERS for clients listen only if a flag names addresses for them:
//
//     --listen-client-http-urls    HTTP pages and JSON. The client port then accepts only gRPC
//     --listen-metrics-urls        only health checks and metrics, for probes of a supervisor such as Kubernetes. They
//                                  get a response as soon as the member runs, even if it has no leader yet
//
// READ NEXT  RejectionLogThrottle.swift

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

/// The servers of all ports. They listen before the member exists, and are connected to it later.
struct Listeners {
    /// How far a gRPC message may exceed `--max-request-bytes` before the transport rejects it.
    private static let grpcOverheadBytes = 512 * 1024

    let loop: EventLoop
    let clients: HTTPServer
    let httpOnly: HTTPServer
    let monitoring: HTTPServer
    let peerPort: HTTPServer
    let peers: Peers
    let grpc: GRPCServer
    /// The budget of all clients. The peer port has one of its own, so that clients never stop other members.
    let memory: ClientMemory
    private let clientPages = ClientPages()
    private let monitoringPages = ClientPages(isForMonitoring: true)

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

        var limits = settings.clientLimits
        limits.widenWindow(forRequestsOf: options.maxReceiveBytes)
        memory = ClientMemory(limit: settings.clientMemoryBytes, on: loop)
        log.reportPressure(of: memory)
        let pages = PacedService(clientPages)
        if settings.listenHTTP.isEmpty { grpc.fallback = pages }
        clients = HTTPServer(
            on: loop, limits: limits.capped(connections: descriptors.clients), memory: memory, service: grpc)
        httpOnly = HTTPServer(
            on: loop, limits: limits.capped(connections: descriptors.httpOnly), memory: memory, service: pages)
        monitoring = HTTPServer(
            on: loop, limits: limits.capped(connections: descriptors.monitoring), memory: memory,
            service: PacedService(monitoringPages))

        // The member's ID and its cluster are in the data directory, which is not open yet.
        let identity = PeerIdentity(
            member: .none, cluster: ClusterID(rawValue: 0), version: ServerVersion.text,
            urls: settings.advertisePeers.map(\.description))
        var peerOptions = settings.peerOptions
        renewalConnections = descriptors.renewals
        peerOptions.maxIdleConnections += descriptors.renewals
        peers = Peers(identity, options: peerOptions, tls: try settings.makePeerTLSContext(for: .client), on: loop)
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

    /// Makes `server` log rejected connections and certificate reloads.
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
        server.reportFiles = { refresh in
            log.info("read certificate files again") { $0.text("result", "\(refresh)") }
        }
    }

    private func listenForPeers(_ settings: Settings, _ log: ServerLog) throws(StartupError) {
        log.info("configuring peer listeners") { $0.texts("listen-peer-urls", settings.listenPeers.map(\.description)) }
        let peerTLS = try settings.makePeerTLSContext(for: .server)
        if let peerTLS, !settings.peerTLS.acceptsAnyMember {
            Self.warnAboutCertificate(of: peerTLS, advertising: settings.advertisePeers, to: "other members", log)
        }
        try Self.listen(peerPort, at: settings.listenPeers, peerTLS, settings)
    }

    private func listenForClients(_ settings: Settings, _ log: ServerLog) throws(StartupError) {
        log.info("configuring client listeners") {
            $0.texts("listen-client-urls", settings.listenClients.map(\.description))
        }
        let tls = try settings.makeClientPortTLSContext()
        if let tls { Self.warnAboutCertificate(of: tls, advertising: settings.advertiseClients, to: "clients", log) }
        try Self.listen(clients, at: settings.listenClients, tls, settings)
        try Self.listen(httpOnly, at: settings.listenHTTP, tls, settings)
        try Self.listen(monitoring, at: settings.listenMetrics, tls, settings)
    }

    /// Call this when the member has started. Clients still wait until it is ready.
    func connect(to server: EtcdServer) {
        clientPages.server = server
        monitoringPages.server = server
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
    /// Operators set a long election timeout for a slow network, where connecting takes longer, too.
    fileprivate var peerOptions: Peers.Options {
        var options = Peers.Options()

        // Allow a second plus an election timeout to connect. Operators raise that timeout on slow networks, where
        // connecting takes longer too.
        let connectMilliseconds = 1_000 + electionMilliseconds
        options.connectTimeout = connectMilliseconds * 1_000_000
        options.readTimeout = max(options.readTimeout, UInt64(max(0, peerReadTimeout)))

        // With TLS, other members compare the address of a connection with the certificate. On a machine with several
        // addresses, the system may choose another one than the advertised one.
        if isOn(.setMemberLocalAddr) {
            let wildcardHosts = ["", "0.0.0.0", "::"]
            let hosts = advertisePeers.filter { !$0.isLoopback && !wildcardHosts.contains($0.host) }.map(\.host)
            options.localAddress = hosts.compactMap { Endpoint.tcp(host: $0, port: 0).numericAddress }.first
        }
        return options
    }

    fileprivate var clientLimits: HTTPLimits {
        var limits = HTTPLimits()
        if maxConcurrentStreams < UInt32.max { limits.concurrentStreams = UInt32(maxConcurrentStreams) }
        var pings = PingPolicy()
        pings.minimumInterval = UInt64(max(0, keepaliveMinTime))
        pings.serverInterval = keepaliveInterval > 0 ? UInt64(keepaliveInterval) : nil
        if keepaliveTimeout > 0 { pings.serverTimeout = UInt64(keepaliveTimeout) }
        limits.pings = pings
        return limits
    }
}
