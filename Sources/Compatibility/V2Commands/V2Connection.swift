// V2Connection.swift: sends etcdctl's v2 requests, failing over between members.
//
// The tool first asks one of its endpoints for the list of members, and then uses the URLs that they advertise, which
// is why one endpoint is enough to reach all members. `--no-sync` skips this step, for example if the URLs are only
// valid in another network.
//
// If a member fails, a read is retried on the next one. A write is only retried if we couldn't connect, because
// otherwise it may have been executed (EtcdCaller.swift has the same rule).
//
// READ NEXT  V2Exchange.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import Files
internal import GoText
internal import HTTP
internal import HTTP2Session
internal import JSON
internal import TLS
internal import V2API

final class V2Connection {
    static let flags = [
        Flag("endpoints", .text, "the members' endpoints (default: http://127.0.0.1:2379,http://127.0.0.1:4001)"),
        Flag("endpoint", .text, "an older name for --endpoints"),
        Flag("peers", short: "C", .text, "an older name for --endpoints"),
        Flag("no-sync", "use only these endpoints, and not the URLs that the members advertise"),
        Flag("discovery-srv", short: "D", .text, "a domain whose SRV records list the endpoints"),
        Flag("discovery-srv-name", .text, "the suffix of these records"),
        Flag("insecure-discovery", "accept endpoints without TLS from DNS"),
        Flag("ca-file", .text, "the CAs that may sign the members' certificates"),
        Flag("cert-file", .text, "the client certificate"),
        Flag("key-file", .text, "the client certificate's private key"),
        Flag("username", short: "u", .text, "removed; use the certificate of a v3 user"),
        Flag("timeout", .duration, initial: "2s", "how long one member may take to respond"),
        Flag("total-timeout", .duration, initial: "5s", "how long a request may take, except for a watch"),
        Flag("debug", "print each request as a curl command"),
    ]
    /// Stands in for "no timeout": a year, in nanoseconds.
    private static let forever: UInt64 = 365 * 86_400 * 1_000_000_000
    private static let maxConnectNanoseconds: UInt64 = 30_000_000_000
    private static let maxResponseBytes = 1 << 30

    let loop = EventLoop()
    private let invocation: Invocation
    /// The URLs in the order we'll try them. The one that responded most recently is first.
    private var endpoints: [String] = []
    /// The name that the members' certificates must have, if we discovered them through DNS.
    private var serverName: String?
    /// One HTTP client per URL, so that connections are reused.
    private var clients: [ByteSlice: HTTPClient] = [:]
    private var interrupt: SignalWatch?

    /// Determines the endpoints. If `syncs` is set, this includes asking the cluster for its members' URLs.
    init(_ invocation: Invocation, syncs: Bool = true) throws(V2Failure) {
        guard invocation["username"].isEmpty else { throw .plain("--username: " + LegacyAuth.replacement) }
        self.invocation = invocation
        endpoints = try givenEndpoints().map { ClientSettings.split($0).scheme.isEmpty ? "http://" + $0 : $0 }
        if syncs, !invocation.isOn("no-sync") { try sync() }
        debug("Cluster-Endpoints: \(endpoints.joined(separator: ", "))")
    }

    /// Makes Ctrl-C exit with status 0, for commands that run until interrupted.
    func endOnInterrupt() { interrupt = SignalWatch(.interrupt, on: loop) { ThisProcess.exit(0) } }

    private func debug(_ line: String) { if invocation.isOn("debug") { StandardStream.error.write(line + "\n") } }

    // MARK: Finding the members

    /// The endpoints from DNS or the flags. The default includes etcd's legacy client port, 4001.
    private func givenEndpoints() throws(V2Failure) -> [String] {
        let domain = invocation["discovery-srv"]
        guard !domain.isEmpty else {
            let given = ["endpoints", "endpoint", "peers"].map(invocation.list).first { !$0.isEmpty }
            return given ?? ["http://127.0.0.1:2379", "http://127.0.0.1:4001"]
        }
        let discovered: [String]
        do throws(ClientSettingsError) {
            discovered = try DNSEndpoint.all(in: domain, service: invocation["discovery-srv-name"]).map(\.url)
        } catch { throw .plain(error.description) }
        if invocation.isOn("insecure-discovery") { return discovered }
        serverName = domain
        let secure = discovered.filter { $0.hasPrefix("https://") }
        guard !secure.isEmpty else { throw .plain("DNS lists no endpoint with TLS; use --insecure-discovery") }
        return secure
    }

    /// Replaces the endpoints with the client URLs that the members advertise.
    private func sync() throws(V2Failure) {
        debug("start to sync cluster using endpoints(\(endpoints.joined(separator: ",")))")
        switch try attempt(V2ClientRequest("GET", "/v2/members")) {
        case .failure(let failures):
            if failures.areUnreachable { throw .labelled(failures.description, exitCode: 2) }
        case .success(let reply):
            // Put the member that just responded first. If the server lists no members, keep our endpoints.
            let urls = reply.json?["members"]?.elements?.flatMap { V2Member($0).clientURLs } ?? []
            let responding = endpoints[0].exact
            if !urls.isEmpty {
                endpoints = urls.filter { $0.exact == responding } + urls.filter { $0.exact != responding }
            }
        }
        debug("got endpoints(\(endpoints.joined(separator: ","))) after sync")
    }

    // MARK: Requests

    /// Sends a request with failover. Throws if no member can serve it, or if the v2 API is disabled.
    func send(_ call: V2ClientRequest) throws(V2Failure) -> V2ClientResponse {
        switch try attempt(call) {
        case .failure(let failures): throw .request(failures.description)
        case .success(let reply):
            // A 404 can mean a missing key or a disabled v2 API. In the second case, etcd responds with plain text, and
            // this server with v2 error code 300.
            let isV2Response = reply.json != nil && reply.json?["errorCode"] != .number("300")
            guard reply.status != 404 || isV2Response else {
                throw .request(
                    "\(endpoints[0]) does not serve the v2 API. Start etcd with --enable-v2, or unset ETCDCTL_API to "
                        + "use the current commands, such as `etcdctl put`.")
            }
            return reply
        }
    }

    /// Tries each endpoint at most once, until one responds without a server error or the total timeout expires.
    private func attempt(_ call: V2ClientRequest) throws(V2Failure) -> Result<V2ClientResponse, MemberFailures> {
        func limit(_ flag: String) -> UInt64 {
            call.waits || invocation.duration(flag) == 0 ? Self.forever : min(invocation.duration(flag), Self.forever)
        }
        let deadline = EventLoop.preciseNow + limit("total-timeout")
        var failures = MemberFailures()
        for _ in endpoints.indices {
            let url = endpoints[0]
            let now = EventLoop.preciseNow
            guard now < deadline else { break }
            var mayHaveBeenSent = true
            switch try fetch(call, from: url, timeout: min(limit("timeout"), deadline - now)) {
            case .reply(let status, let fields, let body):
                if status < 500 { return .success(V2ClientResponse(status: status, fields, body)) }
                let problem = status == 500 || status == 503 ? "has no leader" : "returns server error [\(status)]"
                failures.reasons.append("client: etcd member \(url) \(problem)")
                failures.areUnreachable = false
            case .failed(let reason, let connectFailure):
                failures.reasons.append(reason)
                mayHaveBeenSent = connectFailure == nil
            }

            // Move the failed endpoint to the back and try the next, unless that could execute a write twice.
            guard call.method == "GET" || !mayHaveBeenSent else { break }
            endpoints.append(endpoints.removeFirst())
        }
        return .failure(failures)
    }

    /// Sends a request to one member, and waits at most `timeout` nanoseconds.
    func fetch(_ call: V2ClientRequest, from url: String, timeout: UInt64) throws(V2Failure) -> HTTPReply {
        let data = call.body.map { " -d " + GoText.quoted($0.text) } ?? ""
        debug("cURL Command: curl -X \(call.method) \(url)\(call.target)\(data)")
        let client = try client(for: url)
        // Make connecting time out before the request does, so we can tell that the request was never sent.
        client.connectTimeout = min(timeout / 4 * 3, Self.maxConnectNanoseconds)
        let fields = call.body.map { [("content-type", $0.type)] } ?? []

        // Run the event loop once, so it notices connections that have closed since the last request.
        loop.runTurn()
        var reply: HTTPReply?
        client.fetch(
            call.method, call.target, fields: fields, body: call.body.map { ByteSlice(utf8: $0.text) },
            mayRepeat: call.method == "GET", timeout: timeout
        ) { [loop] in
            reply = $0
            loop.stop()
        }
        while true {
            if case .failed(_, .system(let error)?)? = reply {
                // Scripts look for Go's wording: "dial tcp 10.0.0.1:2379: connect: connection refused".
                return .failed("dial tcp \(error.subject): connect: \(error.reason)", whileConnecting: .system(error))
            }
            if let reply { return reply }
            loop.run()
        }
    }

    private func client(for url: String) throws(V2Failure) -> HTTPClient {
        if let client = clients[url.exact] { return client }
        var settings = ClientSettings(endpoints: [url])
        settings.tls = TLSFiles(
            certificate: invocation["cert-file"], key: invocation["key-file"], trustedCA: invocation["ca-file"])
        do throws(ClientSettingsError) {
            let client = HTTPClient(
                to: try settings.parsedEndpoints()[0], tls: try settings.tlsContext(for: "http/1.1"),
                serverName: serverName, on: loop)
            client.maxBodyBytes = Self.maxResponseBytes
            clients[url.exact] = client
            return client
        } catch { throw .plain(error.description) }
    }
}

/// Why no member has responded to a request.
private struct MemberFailures: Error, CustomStringConvertible {
    var reasons: [String] = []
    /// False if at least one member responded, even though it was with a server error.
    var areUnreachable = true

    /// Lists each reason twice, as etcdctl 3.4 does.
    var description: String {
        let lines = reasons.enumerated().map { "error #\($0): \($1)\n" }
        return "client: etcd cluster is unavailable or misconfigured" + lines.map { "; " + $0 }.joined() + "\n"
            + lines.joined()
    }
}
