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
        options.maxReceiveBytes = Int(settings.maxRequestBytes) + 512 * 1024
        grpc = GRPCServer(options)
        let shares = FileDescriptorBudget(of: ThisProcess.raiseFileLimit(), settings)
        var limits = settings.clientLimits
        limits.widenWindow(forRequestsOf: options.maxReceiveBytes)
        memory = ClientMemory(limit: settings.clientMemoryBytes, on: loop)
        log.reportPressure(of: memory)
        let pages = PacedService(clientPages)
        if settings.listenHTTP.isEmpty { grpc.fallback = pages }
        clients = HTTPServer(on: loop, limits: limits.within(files: shares.clients), memory: memory, service: grpc)
        httpOnly = HTTPServer(on: loop, limits: limits.within(files: shares.httpOnly), memory: memory, service: pages)
        monitoring = HTTPServer(
            on: loop, limits: limits.within(files: shares.monitoring), memory: memory,
            service: PacedService(monitoringPages))
        // The member's ID and its cluster are in the data directory, which is not open yet.
        let identity = PeerIdentity(
            member: .none, cluster: ClusterID(rawValue: 0), version: ServerVersion.text,
            urls: settings.advertisePeers.map(\.description))
        var peerOptions = settings.peerOptions
        renewalConnections = shares.renewals
        peerOptions.maxIdleConnections += shares.renewals
        peers = Peers(identity, options: peerOptions, tls: try Self.peerContext(.client, settings), on: loop)
        peers.faults = settings.injectsFaults ? Faults() : nil
        var peerLimits = HTTPLimits.peers.within(files: shares.peers)
        peerLimits.writeTime = max(peerLimits.writeTime, UInt64(max(0, settings.peerWriteTimeout)))
        peerPort = HTTPServer(on: loop, limits: peerLimits, service: peers)
        peerPort.checksAddresses = !settings.peerTLS.acceptsAnyAddress
        for server in [clients, httpOnly, monitoring] { server.isAcceptPaused = true }
        for server in [clients, httpOnly, monitoring, peerPort] {
            let endpoint = server === peerPort ? "peer" : "client"
            var rejected = RejectionLogThrottle()
            server.report = { [unowned loop] event in
                let error = "\(event.limit.rawValue): \(event.explanation)"
                guard let attempts = rejected.add(from: event.peer.host ?? "", error, at: loop.now) else { return }
                log.warn("rejected connection on \(endpoint) endpoint") {
                    $0.text("remote-addr", "\(event.peer)")
                    $0.text("error", error)
                    if attempts > 1 { $0.number("attempts", attempts) }
                }
            }
            server.reportFiles = { refresh in
                log.info("read certificate files again") { $0.text("result", "\(refresh)") }
            }
        }
        log.info("configuring peer listeners") { $0.texts("listen-peer-urls", settings.listenPeers.map(\.description)) }
        let peerTLS = try Self.peerContext(.server, settings)
        if let peerTLS, !settings.peerTLS.acceptsAnyMember {
            Self.warnAboutNames(of: peerTLS, advertising: settings.advertisePeers, to: "other members", log)
        }
        try Self.listen(peerPort, at: settings.listenPeers, peerTLS, settings)
        log.info("configuring client listeners") {
            $0.texts("listen-client-urls", settings.listenClients.map(\.description))
        }
        let tls = try Self.context(settings)
        if let tls { Self.warnAboutNames(of: tls, advertising: settings.advertiseClients, to: "clients", log) }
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
            let isShared = urls.contains { $0.isTLS != url.isTLS && $0.endpoint == url.endpoint }
            if isShared, !url.isTLS { continue }
            try listen(
                server, at: url, url.isTLS ? tls : nil, acceptsPlain: isShared, sharesPort: settings.sharesPorts)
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
            guard let address = addresses.first(where: { !($0.host?.contains(":") ?? false) }) ?? addresses.first else {
                throw SystemError(call: "getaddrinfo", subject: "\(url)", code: 0)
            }
            try server.listen(at: address, sharesPort: sharesPort, tls: tls, acceptsPlain: acceptsPlain)
        } catch {
            throw StartupError("listen tcp \(url.address): \(error)")
        }
    }

    /// Clients and members reject a certificate that does not contain the host name they connect to. Log a warning at
    /// startup, so that the operator does not learn about it from each of them. (etcd does not check this.)
    private static func warnAboutNames(
        of tls: TLSContext, advertising urls: [MemberURL], to clients: String, _ log: ServerLog
    ) {
        let hosts = urls.filter { $0.scheme == .https && !$0.host.isEmpty }.map(\.host)
        for warning in CertificateWarnings.about(tls, advertising: hosts, to: clients) { log.warn(warning) }
    }

    /// Returns nil if no address uses TLS. Loading certificates would take most of the startup time of an empty server.
    private static func context(_ settings: Settings) throws(StartupError) -> TLSContext? {
        let urls = settings.listenClients + settings.listenHTTP + settings.listenMetrics
        guard urls.contains(where: \.isTLS) else { return nil }
        var rules = settings.tlsRules
        rules.allowedHostNames = settings.allowedHostNames
        // As in etcd, setting a CA is enough to require client certificates.
        rules.clientCertificate = settings.clientCertAuth || !settings.trustedCA.isEmpty ? .required : .ignored
        let files = TLSFiles(
            certificate: settings.certificate, key: settings.key, trustedCA: settings.trustedCA,
            revocationList: settings.revocationList)
        return try context(.server, files, rules)
    }

    /// For connections that other members open (`server`), or this one (`client`). Nil if the members do not use TLS.
    private static func peerContext(
        _ side: TLSContext.Side, _ settings: Settings
    ) throws(StartupError) -> TLSContext? {
        let peer = settings.peerTLS
        guard settings.listenPeers.contains(where: \.isTLS) || !peer.certificate.isEmpty || !peer.trustedCA.isEmpty
        else { return nil }
        var rules = settings.tlsRules
        rules.allowedCommonNames = peer.allowedCommonNames
        rules.allowedHostNames = peer.allowedHostNames
        rules.clientCertificate = peer.clientCertAuth || !peer.trustedCA.isEmpty ? .required : .ignored
        var files = TLSFiles(
            certificate: peer.certificate, key: peer.key, trustedCA: peer.trustedCA, revocationList: peer.revocationList
        )
        if side == .client {
            // Offer no protocol in the TLS handshake (ALPN). Some versions of etcd reject `http/1.1`, and with `h2`
            // they would expect HTTP/2.
            rules.applicationProtocols = []
            rules.skipsVerification = peer.acceptsAnyMember
            if !peer.clientCertificate.isEmpty { files.certificate = peer.clientCertificate }
            if !peer.clientKey.isEmpty { files.key = peer.clientKey }
        }
        return try context(side, files, rules)
    }

    private static func context(
        _ side: TLSContext.Side, _ files: TLSFiles, _ rules: TLSPolicy
    ) throws(StartupError) -> TLSContext {
        do throws(TLSError) {
            return try TLSContext(side, files: files, rules: rules)
        } catch { throw StartupError("\(error)") }
    }
}

/// Divides the files that the process may open among its ports, because each connection takes one. Every port has a
/// share of its own, so that clients cannot keep other members or a supervisor's probes out.
private struct FileDescriptorBudget {
    /// For the data, and for the connections that this member opens. Without them, it would stop when it begins the
    /// next file of its log. The number is etcd's.
    private static let reserved = 150

    let peers: Int
    /// Outgoing connections to one peer, for lease renewals.
    let renewals: Int
    let monitoring: Int
    let httpOnly: Int
    let clients: Int

    init(of limit: Int, _ settings: Settings) {
        let available = limit - Self.reserved
        // However low the limit is, a cluster needs a few connections from each member.
        peers = max(32, available / 4)
        monitoring = settings.listenMetrics.isEmpty ? 0 : available / 16
        httpOnly = settings.listenHTTP.isEmpty ? 0 : available / 4
        // Connections to former leaders stay open for a while, so we allow for four peers. `reserved` covers a few.
        renewals = min(max(0, available / 20), Member.Options().renewalConnections)
        clients = available - peers - 4 * max(0, renewals - 8) - monitoring - httpOnly
    }
}

extension HTTPLimits {
    fileprivate func within(files: Int) -> HTTPLimits {
        var limits = self
        limits.connections = min(connections, max(1, files))
        return limits
    }
}

extension Settings {
    /// The rules that are the same for clients and members.
    fileprivate var tlsRules: TLSPolicy {
        var rules = TLSPolicy()
        rules.minimumVersion = tlsMinimum == "TLS1.3" ? .tls13 : .tls12
        rules.maximumVersion = tlsMaximum.isEmpty ? nil : tlsMaximum == "TLS1.3" ? .tls13 : .tls12
        rules.cipherSuites = cipherSuites
        return rules
    }

    /// Operators set a long election timeout for a slow network, where connecting takes longer, too.
    fileprivate var peerOptions: Peers.Options {
        var options = Peers.Options()
        options.connectTimeout = (1_000 + electionMilliseconds) * 1_000_000
        options.readTimeout = max(options.readTimeout, UInt64(max(0, peerReadTimeout)))
        // With TLS, other members compare the address of a connection with the certificate. On a machine with several
        // addresses, the system may choose another one than the advertised one.
        if isOn(.setMemberLocalAddr) {
            let hosts = advertisePeers.filter { !$0.isLoopback && !["", "0.0.0.0", "::"].contains($0.host) }.map(\.host)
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
