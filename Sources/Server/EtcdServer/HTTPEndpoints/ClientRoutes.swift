// ClientRoutes.swift: the HTTP endpoints on the client port, for health probes, monitoring and scripts.
//
//     GET /health      {"health":"true","reason":""}        no alarm is active, there is a leader, and a linearizable
//                                                           read succeeded
//     GET /livez       ok                                   a local read succeeded, or the member is busy
//                                                           with expensive work (Member/Writes/Job.swift)
//     GET /readyz      ok                                   a linearizable read also succeeded, this member isn't a
//                                                           learner, and there's no CORRUPT alarm. Fails immediately
//                                                           if expensive work has been running for over a second
//     GET /version     {"etcdserver":"3.7.5","etcdcluster":"3.7.0","storage":"3.7.0"}
//     GET /metrics     all metrics (Metrics.swift), for Prometheus
//     GET /debug/vars  the command line, memory usage and Raft status
//     POST /v3/...     the gRPC API as JSON (GatewayCall.swift), also over a WebSocket (GatewaySocket.swift)
//     /v2/...          the v2 API, with `--enable-v2` (V2Service.swift)
//     /debug/faults    fault injection, if the operator has enabled it (FaultEndpoint.swift)
//     /debug/trace     this member's live trace, if the operator has enabled it (TraceEndpoint.swift)
//
// A supervisor such as Kubernetes restarts a server that is not live, and sends no traffic to one that is not ready.
// `/health` is older than this distinction. The read checks perform a real read through the member, so they fail
// when a client's read would fail.
//
// In a health probe, `?exclude=NAME` skips a check or an alarm, `?verbose` lists the result of each check, and
// `/health?serializable=true` reads only from the local store.
//
// READ NEXT  DebugAccess.swift
// SHOWN BY  ProcessTests

internal import Bytes
internal import EtcdAPI
internal import EventLoop
internal import Files
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import JSON
internal import Member
internal import Membership
internal import Protobuf
internal import Raft
internal import ServerSettings
internal import Work

/// Routes the requests on a client or metrics port that aren't gRPC calls.
final class ClientRoutes: HTTPService {
    /// Set during startup, before the first request is served.
    unowned var server: EtcdServer!
    /// Whether only health checks and metrics are served.
    private let isForMonitoring: Bool

    init(isForMonitoring: Bool = false) { self.isForMonitoring = isForMonitoring }

    func serve(_ exchange: HTTPExchange) {
        // A metrics port only serves monitoring endpoints. On a client port, check the host name and answer CORS
        // preflight requests before routing.
        if isForMonitoring {
            guard Route(exchange.path)?.isForMonitoring == true else { return respondNotFound(exchange) }
        } else if !exchange.connection.isTLS, let host = disallowedHost(of: exchange) {
            log(rejected: host)
            return reject(exchange, 421, Self.explanation(of: host))
        }
        if exchange.method.equals("OPTIONS"), !isForMonitoring {
            return exchange.respond(200, corsHeaders(exchange))
        }
        if let endpoint = debugEndpoint(at: exchange.path) {
            if DebugAccess(server: server).admits(exchange) { endpoint.serve(exchange) }
            return
        }
        if exchange.path.starts(with: "/v2/") { return serveV2(exchange) }
        guard let route = Route(exchange.path) else { return respondNotFound(exchange) }
        if case .call(let call) = route {
            guard server.settings.hasGateway else { return respondNotFound(exchange) }
            if GatewaySocket.isRequested(by: exchange) { return openSocket(exchange, for: call) }
            guard exchange.method.equals("POST") else { return reject(exchange, 405, "Method Not Allowed\n") }
            exchange.receiver = GatewayCall(call, exchange, of: server, extraHeaders: corsHeaders(exchange))
            return
        }

        // The remaining endpoints ignore the request body, so we respond without waiting for it.
        let isHead = exchange.method.equals("HEAD")
        guard exchange.method.equals("GET") || isHead && route.allowsHead else {
            return reject(exchange, 405, "Method Not Allowed\n", [("allow", "GET")])
        }
        switch route {
        case .call: break
        case .metrics:
            server.loop.count(work: Cost.metricsResponse)
            respond(exchange, 200, "text/plain; version=0.0.4; charset=utf-8", Metrics.text(of: server))
        case .health: serveHealth(exchange)
        case .version:
            respond(exchange, 200, "application/json", ServerVersion.responseBody(of: server.member.summary))
        case .variables: respond(exchange, 200, "application/json; charset=utf-8", variablesText)
        case .probe(let probe): serveProbe(probe, exchange)
        }
    }

    /// Returns the debug endpoint at `path`, or nil if there isn't one or it's disabled.
    private func debugEndpoint(at path: ByteView) -> (any HTTPService)? {
        if FaultEndpoint.contains(path) { return server.faultEndpoint }
        return TraceEndpoint.contains(path) ? server.trace.endpoint : nil
    }

    private func serveV2(_ exchange: HTTPExchange) {
        let path = exchange.path.lossyText
        if server.settings.hasV2, Self.cleaned(path) != path { return respondNotFound(exchange) }
        if server.v2Service?.serve(exchange, of: server, fields: corsHeaders(exchange)) != true {
            respondNotFound(exchange)
        }
    }

    /// Upgrades a gateway request to a WebSocket. Browsers don't apply CORS to those, so we check the origin here.
    private func openSocket(_ exchange: HTTPExchange, for call: CallSchema) {
        if exchange.head["origin"] != nil, allowedOrigin(exchange) == nil {
            return reject(exchange, 403, "The flag --cors does not allow this origin.\n")
        }
        guard let acceptance = GatewaySocket.handshakeHeaders(of: exchange) else {
            return reject(exchange, 400, "Bad Request\n", [("sec-websocket-version", "13")])
        }
        exchange.receiver = GatewaySocket(call, exchange, of: server)
        exchange.start(acceptance)
    }

    private static let plainText = "text/plain; charset=utf-8"

    /// Redirects to the canonical form of the path, or responds with 404 if the path is already canonical.
    private func respondNotFound(_ exchange: HTTPExchange) {
        let path = exchange.path.lossyText
        let clean = path == "/v3" && !isForMonitoring ? "/v3/" : Self.cleaned(path)
        if clean != path { return redirect(exchange, to: clean) }
        let isCall = !isForMonitoring && path.hasPrefix("/v3")
        reject(exchange, 404, isCall ? "Not Found\n" : "404 page not found\n")
    }

    /// Removes empty components from a path and resolves `.` and `..`. Scripts often request `//health`, because their
    /// base URL ends with a slash.
    private static func cleaned(_ path: String) -> String {
        var parts: [Substring] = []
        for part in path.split(separator: "/") where part != "." {
            if part == ".." { _ = parts.popLast() } else { parts.append(part) }
        }
        let trailingSlash = path.hasSuffix("/") && !parts.isEmpty ? "/" : ""
        return "/" + parts.joined(separator: "/") + trailingSlash
    }

    /// Percent-encodes a byte if it's unsafe in a URL. That includes the backslash: browsers read it as a slash, and a
    /// leading `//` would redirect them to another server.
    private static func percentEncoded(_ byte: UInt8) -> String {
        let isVisible = (UInt8(ascii: "!")...UInt8(ascii: "~")).contains(byte)
        if isVisible, !#""<>\^`{|}"#.utf8.contains(byte) { return String(UnicodeScalar(byte)) }
        let hex = String(byte, radix: 16, uppercase: true)
        return hex.count == 1 ? "%0" + hex : "%" + hex
    }

    /// Sends a permanent redirect that keeps the query. GET and HEAD requests also get an HTML link.
    private func redirect(_ exchange: HTTPExchange, to path: String) {
        let query = exchange.query.lossyText
        let url = query.isEmpty ? path : path + "?" + query
        let target = url.utf8.map(Self.percentEncoded)
        let headers = [("location", target.joined())] + corsHeaders(exchange)
        guard exchange.method.equals("GET") || exchange.method.equals("HEAD") else {
            return exchange.respond(301, headers)
        }
        let link = target.map { $0 == "&" ? "&amp;" : $0 }.joined()
        let body = ByteSlice(utf8: "<a href=\"\(link)\">Moved Permanently</a>.\n\n")
        exchange.respond(301, [("content-type", "text/html; charset=utf-8")] + headers, body: body.view)
    }

    private func reject(
        _ exchange: HTTPExchange, _ status: Int, _ text: String, _ extraHeaders: [(String, String)] = []
    ) {
        respond(exchange, status, Self.plainText, text, [("x-content-type-options", "nosniff")] + extraHeaders)
    }

    // MARK: Host names

    /// Returns the request's host name if `--host-whitelist` doesn't allow it, and nil otherwise.
    ///
    /// In a DNS rebinding attack, a website points its own host name at this server's address, so its scripts can send
    /// requests from a browser inside your network. To prevent that, a request without TLS must use a listed name.
    private func disallowedHost(of exchange: HTTPExchange) -> String? {
        let allowed = server.settings.allowedHosts
        if allowed.isEmpty || allowed.contains("*") { return nil }
        return allowed.exact.contains(exchange.host.exact) ? nil : exchange.host
    }

    private func log(rejected host: String) {
        server.log.warn("rejecting HTTP request to prevent DNS rebinding attacks") { $0.text("host", host) }
    }

    private static func explanation(of host: String) -> String {
        """

        etcd received your request, but the Host header was unrecognized.

        To fix this, choose one of the following options:
        - Enable TLS, then any HTTPS request will be allowed.
        - Add the hostname you want to use to the whitelist in settings.
          - e.g. etcd --host-whitelist "\(host)"

        This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).


        """
    }

    // MARK: Responses

    /// Returns the `--cors` entry that matches the request's origin, or nil if the origin isn't allowed.
    private func allowedOrigin(_ exchange: HTTPExchange) -> String? {
        if server.settings.cors.isEmpty || server.settings.cors.contains("*") { return "*" }
        return server.settings.cors.first { exchange.head["origin"].map(ByteSlice.init(copying:)) == $0.exact }
    }

    private func respond(
        _ exchange: HTTPExchange, _ status: Int, _ type: String, _ text: String, _ extraHeaders: [(String, String)] = []
    ) {
        let body = ByteSlice(utf8: text)
        exchange.respond(status, [("content-type", type)] + extraHeaders + corsHeaders(exchange), body: body.view)
    }

    /// The CORS headers, which tell a browser that scripts from other web sites may read the response. All sites may,
    /// unless `--cors` restricts them.
    private func corsHeaders(_ exchange: HTTPExchange) -> [(String, String)] {
        guard !isForMonitoring, let origin = allowedOrigin(exchange) else { return [] }
        return [
            ("access-control-allow-headers", "accept, content-type, authorization"),
            ("access-control-allow-methods", "POST, GET, OPTIONS, PUT, DELETE"),
            ("access-control-allow-origin", origin),
        ]
    }

    // MARK: /health

    /// Checks for alarms, then for a leader, and finally performs a read. The first failure is the reason we report.
    private func serveHealth(_ exchange: HTTPExchange) {
        let parameters = exchange.query.lossyText.split(separator: "&")
        let isSerializable = parameters.contains("serializable=true")
        let alarms = server.member.alarms.map { $0.alarm == .corrupt ? "CORRUPT" : "NOSPACE" }
        if let alarm = alarms.first(where: { !parameters.contains("exclude=\($0)") }) {
            return respondHealth(exchange, because: "ALARM \(alarm)")
        }
        if !isSerializable, server.member.leader == .none {
            return respondHealth(exchange, because: "RAFT NO LEADER")
        }
        perform(isSerializable ? .serializableRead : .linearizableRead, for: exchange) { [self] error in
            respondHealth(exchange, because: error.map { "RANGE ERROR:\($0)" })
        }
    }

    /// Sends the `/health` response. A nil `reason` means healthy.
    private func respondHealth(_ exchange: HTTPExchange, because reason: String?) {
        if reason == nil { server.metrics.healthSuccesses += 1 } else { server.metrics.healthFailures += 1 }
        var json = JSONWriter(escaping: .asGo)
        json.beginObject()
        json.key("health")
        json.string(reason == nil ? "true" : "false")
        json.key("reason")
        json.string(reason ?? "")
        json.endObject()
        let written = json.finish()
        let text = written.view.lossyText
        guard reason != nil else { return respond(exchange, 200, Self.plainText, text) }
        respond(exchange, 503, Self.plainText, text + "\n", [("x-content-type-options", "nosniff")])
    }

    // MARK: /livez and /readyz

    /// Runs the checks that aren't excluded. Lists their results if any failed or the client asked for verbose output.
    private func serveProbe(_ probe: Route.Probe, _ exchange: HTTPExchange) {
        let parameters = exchange.query.lossyText.split(separator: "&")
        var excluded: [Substring] = []
        if probe.runsAllChecks {
            excluded = parameters.filter { $0.hasPrefix("exclude=") }.map { $0.dropFirst("exclude=".count) }
        }
        let checks = probe.checks.filter { check in !excluded.contains { $0 == check.rawValue } }
        let isVerbose = parameters.contains { $0 == "verbose" || $0.hasPrefix("verbose=") }

        run(checks[...], for: exchange) { [self] results in
            for result in results {
                let name = Metrics.Check(type: probe.type, name: result.check.rawValue)
                server.metrics.checks[name, default: .init()].count(result.error == nil)
            }
            let failed = results.contains { $0.error != nil }
            var text = failed || isVerbose ? results.map(\.line).joined() : ""
            text += failed ? "\n" : "ok\n"
            respond(exchange, failed ? 503 : 200, Self.plainText, text, [("x-content-type-options", "nosniff")])
        }
    }

    private struct CheckResult {
        let check: ServerCheck
        /// Why the check failed, or nil if it passed.
        let error: String?

        var line: String {
            guard let error else { return "[+]\(check.rawValue) ok\n" }
            return "[-]\(check.rawValue) failed: \(error)\n"
        }
    }

    /// Performs the checks one after another, appending to `results`, and then calls `finish` with all of them.
    private func run(
        _ checks: ArraySlice<ServerCheck>, for exchange: HTTPExchange, results: [CheckResult] = [],
        then finish: @escaping ([CheckResult]) -> Void
    ) {
        guard let check = checks.first else { return finish(results) }
        perform(check, for: exchange) { [self] error in
            let result = CheckResult(check: check, error: error)
            run(checks.dropFirst(), for: exchange, results: results + [result], then: finish)
        }
    }
}

/// The endpoint that a request's path refers to.
private enum Route {
    struct Probe {
        /// `livez` or `readyz`.
        var type: String
        var checks: [ServerCheck]
        /// True for `/readyz`, false for a single check such as `/readyz/non_learner`.
        var runsAllChecks: Bool
    }

    case health, version, metrics, variables
    case probe(Probe)
    case call(CallSchema)

    init?(_ path: ByteView) {
        if path.equals("/health") {
            self = .health
        } else if path.equals("/version") {
            self = .version
        } else if path.equals("/metrics") {
            self = .metrics
        } else if path.equals("/debug/vars") {
            self = .variables
        } else if let call = GatewayCall.method(forPath: path.lossyText) {
            self = .call(call)
        } else if let probe = Self.probe(path.lossyText) {
            self = .probe(probe)
        } else {
            return nil
        }
    }

    /// Whether the endpoint accepts HEAD requests. As in etcd, only `/metrics` does.
    var allowsHead: Bool {
        if case .metrics = self { true } else { false }
    }

    /// Whether the endpoint is also served at `--listen-metrics-urls`.
    var isForMonitoring: Bool {
        switch self {
        case .health, .metrics, .probe: true
        case .version, .variables, .call: false
        }
    }

    /// Parses `/livez` or `/readyz`, optionally followed by the name of a single check.
    private static func probe(_ path: String) -> Probe? {
        for (root, checks) in [("/livez", ServerCheck.live), ("/readyz", ServerCheck.ready)] {
            let type = String(root.dropFirst())
            if path == root { return Probe(type: type, checks: checks, runsAllChecks: true) }
            guard path.hasPrefix(root + "/") else { continue }
            let name = path.dropFirst(root.count + 1)
            if let check = checks.first(where: { $0.rawValue == name }) {
                return Probe(type: type, checks: [check], runsAllChecks: false)
            }
        }
        return nil
    }
}

/// The checks behind `/livez` and `/readyz`. The raw values are part of the URL.
enum ServerCheck: String {
    case serializableRead = "serializable_read"
    case linearizableRead = "linearizable_read"
    case dataCorruption = "data_corruption"
    case nonLearner = "non_learner"

    static let live: [ServerCheck] = [.serializableRead]
    static let ready: [ServerCheck] = [.dataCorruption, .serializableRead, .linearizableRead, .nonLearner]
}

// MARK: Querying the member

extension ClientRoutes {
    /// A member stops being ready once it has spent longer than this on one expensive write.
    private static let maxBusyMilliseconds: Int64 = 1000

    /// The body of `/debug/vars`, using the same variable names as etcd.
    fileprivate var variablesText: String {
        let usage = ThisProcess.usage
        var json = JSONWriter(escaping: .asGo)
        json.beginArray()
        for argument in ThisProcess.commandLine { json.string(argument) }
        json.endArray()
        let commandLine = json.finish()
        let raft = server.member.raft
        let state =
            switch raft.role {
            case .follower: "StateFollower"
            case .preCandidate: "StatePreCandidate"
            case .candidate: "StateCandidate"
            case .leader: "StateLeader"
            }
        let progress = raft.tracker.progress.map { peer in
            let mode =
                switch peer.mode {
                case .probe: "StateProbe"
                case .replicate: "StateReplicate"
                case .snapshot: "StateSnapshot"
                }
            // For the leader itself, Raft does not update `next`.
            let next = max(peer.next, peer.match.next)
            return "\"\(peer.member)\":{\"match\":\(peer.match),\"next\":\(next),\"state\":\"\(mode)\"}"
        }
        return """
            {
            "cmdline": \(commandLine.view.lossyText),
            "file_descriptor_limit": \(usage.fileLimit),
            "memstats": {"Alloc":\(usage.residentBytes),"Sys":\(usage.virtualBytes)},
            "raft.status": {"id":"\(server.member.id)","term":\(server.member.term),"vote":"\(raft.vote)",\
            "commit":\(server.member.committed),"lead":"\(server.member.leader)","raftState":"\(state)",\
            "applied":\(server.member.applied),\
            "progress":{\(server.member.isLeader ? progress.joined(separator: ",") : "")},\
            "leadtransferee":"\(raft.leaderState.transferee)"}
            }

            """
    }

    /// Performs one check. `done` receives the reason for a failure, or nil.
    fileprivate func perform(_ check: ServerCheck, for exchange: HTTPExchange, _ done: @escaping (String?) -> Void) {
        switch check {
        // A member that's applying an expensive entry counts as live, since a restart would only make it start over.
        case .serializableRead where server.member.isBusy: done(nil)
        // So does one that's waiting for its cluster's first election. It refuses requests until it knows the version.
        case .serializableRead where server.member.membership.version == nil: done(nil)
        case .serializableRead: read(isSerializable: true, for: exchange, done)
        case .linearizableRead:
            if let milliseconds = server.member.jobMilliseconds, milliseconds > Self.maxBusyMilliseconds {
                return done("busy with an expensive write for \(milliseconds / 1000) s")
            }
            read(isSerializable: false, for: exchange, done)
        case .nonLearner:
            let isLearner = server.member.membership.own?.isLearner ?? false
            done(isLearner ? "not supported for learner" : nil)
        case .dataCorruption:
            done(server.member.alarms.contains { $0.alarm == .corrupt } ? "alarm activated: CORRUPT" : nil)
        }
    }

    private func read(isSerializable: Bool, for exchange: HTTPExchange, _ done: @escaping (String?) -> Void) {
        // Read a single key instead of a range, because a range request counts all its keys even with a limit.
        let request = RangeRequest(key: [0], limit: 1, serializable: isSerializable, keysOnly: true)
        let message = request.encoded()
        let call = LocalCall(
            "/etcdserverpb.KV/Range", of: server.grpc, for: exchange,
            metadata: [("token", server.authenticator.ownToken)],
            ended: { status in
                done(status.code == .ok ? nil : status.message)
            })
        call.send(message.view)
        call.finishSending()
    }
}
