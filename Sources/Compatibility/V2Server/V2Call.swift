// V2Call.swift: handles one HTTP request to the v2 API.
//
//     body complete --> parse --> check permissions --> read, wait or write
//
// Nodes are stored as v3 keys, so the v2 API mustn't offer a way around v3 auth. Every call to the member carries the
// client's v3 credentials (a certificate or token), never the server's. We don't support v2 users, and refuse to serve
// data that they once protected (LegacyAuth.swift).
//
// Large forms and responses are converted on another thread, as in the JSON gateway.
//
// READ NEXT  V2Write.swift
// SHOWN BY   Tests/Processes/Compatibility/test_v2_api.py

internal import Bytes
internal import EtcdAPI
internal import EtcdServer
internal import Files
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Member
internal import Protobuf
internal import ServerSettings
internal import V2API

final class V2Call: HTTPReceiver {
    /// The size limit for a request body, not counting a node's value.
    private static let baseBodyBytes = 1 << 16
    /// A successful response larger than this is sent in chunks.
    private static let chunkAboveBytes = 1 << 20
    /// The HTTP methods that each resource allows. /v2/auth always responds that it has been removed.
    private static let methods = [
        "keys": ["HEAD", "GET", "PUT", "POST", "DELETE"], "members": ["GET", "POST", "DELETE", "PUT"],
        "machines": ["GET", "HEAD"], "stats": ["GET"], "auth": [],
    ]

    let exchange: HTTPExchange
    let server: EtcdServer
    let service: V2Server
    let method: String
    /// The first path component after /v2/, such as "keys".
    private let resource: String
    /// The path after the resource, still percent-encoded.
    private let subpath: ByteSlice
    /// Headers to add to every response.
    let fields: [(String, String)]
    private var body = ByteBuffer()
    /// Sends a large response in chunks.
    private var output: GatewayOutput?
    /// The listing in progress, which ends if the client disconnects.
    private var pendingRead: RequestID?
    /// Set if this request is a watch.
    var waiter: V2Watchers.Waiter?
    /// Whether the client has closed its sending side. It may still read, or it may be gone.
    private(set) var hasClientClosed = false

    /// Nil if the path is not one of the v2 API. `fields` are added to the headers of the response.
    init?(_ exchange: HTTPExchange, of server: EtcdServer, _ service: V2Server, fields: [(String, String)]) {
        let path = ByteSlice(copying: exchange.path.dropFirst("/v2/".count))
        let end = path.view.firstIndex(of: UInt8(ascii: "/")) ?? path.count
        resource = path.prefix(end).lossyText
        subpath = path.dropFirst(end)
        guard Self.methods[resource] != nil else { return nil }
        self.exchange = exchange
        self.server = server
        self.service = service
        method = exchange.method.lossyText
        self.fields = fields + [("x-etcd-cluster-id", "\(server.member.cluster)")]
    }

    // MARK: The request

    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {
        guard !exchange.hasStarted else { return }
        body.append(bytes)
        exchange.hold(body.capacity, for: .requests)
        if exchange.isRefusedMemory() { return exchange.refuse() }
        // Percent-encoding can triple a value's size. The member checks the exact limit later.
        let valueLimit = resource == "keys" ? 3 * Int(server.settings.maxRequestBytes) : 0
        if body.count > valueLimit + Self.baseBodyBytes {
            reject(413, KeyError(.invalidForm, "http: POST too large"), "Request Entity Too Large")
        }
    }

    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {
        guard !exchange.hasStarted else { return }
        guard resource != "auth" else { return respond(V2Response(410, message: LegacyAuth.replacement)) }
        if let allowed = Self.methods[resource], !allowed.contains(method) {
            return respond(V2Response(allowing: allowed))
        }

        // Reject huge paths before decoding them. The bound is loose to allow for percent-encoding.
        guard subpath.count <= 4 * NodePath.maximumBytes else { return reject(414, .tooLong, "Request URI Too Long") }
        guard let path = try? subpath.percentDecoded(isForm: false) else {
            return respond(V2Response(400, text: "400 Bad Request"))
        }

        // Outside /v2/keys, a valid path has at most one more component, so we only convert the first few.
        let names = NodePath(path).names.prefix(3).map(\.lossyText)
        switch resource {
        case "keys": parseKeyRequest(at: path)
        case "members" where method != "GET": authorize { [self] in changeMembers(names, body.slice()) }
        // Skip the permission check if auth is off. It uses a transaction, which a learner would reject.
        case _ where !server.member.isAuthEnabled: respond(report(resource, names))
        default: callMember(.txn, NodeLookup.readingRoot) { [self] _ in respond(report(resource, names)) }
        }
    }

    func exchangeDrained(_ exchange: HTTPExchange) {
        output?.sendMore()
        if let waiter { service.watchers.wake(waiter) }
    }

    func exchangeClientClosed(_ exchange: HTTPExchange) {
        hasClientClosed = true
        if let waiter { service.watchers.stopWaiting(waiter) }
    }

    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {
        output?.cancel()
        if let pendingRead { server.cancelInternalCall(pendingRead) }
        if let waiter { service.watchers.remove(waiter) }
    }

    // MARK: Calls to the member

    var credentials: Credentials {
        guard server.member.isAuthEnabled else { return .none }
        let token = exchange.head["authorization"]
        // Ignore a v2 password that an old client may still send, so that its certificate is used instead.
        let isPassword = token?.lossyText.lowercased().hasPrefix("basic ") == true
        return server.authenticator.credentials(
            token: isPassword ? nil : token, commonName: exchange.connection.clientCommonName)
    }

    /// Calls `proceed` if the client may read the whole tree. Otherwise, the client receives an error.
    private func authorize(then proceed: @escaping () -> Void) {
        callMember(.txn, NodeLookup.readingRoot) { [self] response in
            if NodeLookup(.root, response).legacyAuth.isEnabled { deny(LegacyAuth.refusal) } else { proceed() }
        }
    }

    /// Calls the member and decodes the response, which must be small. On failure, the client receives the error.
    func callMember<Request: UnaryRequest>(
        _ method: Member.Method, _ request: Request, then done: @escaping (Request.Response) -> Void
    ) {
        server.callMember(method, request, as: credentials, for: exchange.connection) { [self] result in
            switch result {
            case .success(let reply): done(reply.decoded(as: Request.Response.self))
            case .failure(let status): fail(status)
            }
        }
    }

    /// Translates a v3 error into a v2 response: an auth failure, a membership conflict or an internal error.
    func fail(_ status: GRPCStatus) {
        let isDenied =
            [.permissionDenied, .unauthenticated].contains(status.code) || status.message == APIError.userEmpty.rawValue
        guard !isDenied else {
            let text =
                "v3 auth is enabled, so this request needs the certificate or the token of a v3 user (\(status.message))"
            return deny(text)
        }
        let conflicts = [
            APIError.peerURLExists.rawValue: "membership: peerURL exists",
            APIError.memberExists.rawValue: "membership: ID exists",
        ]
        let conflict = conflicts[status.message]
        reject(
            conflict == nil ? 500 : 409, KeyError(.raft, ByteSlice(utf8: status.message)), conflict ?? status.message)
    }

    // MARK: The response

    /// Reports an error in the form that clients of the resource expect.
    private func reject(_ status: Int, _ error: KeyError, _ message: String) {
        respond(resource == "keys" ? error.response() : V2Response(status, message: message))
    }

    private func deny(_ reason: String) { reject(401, KeyError(.unauthorized, ByteSlice(utf8: reason)), reason) }

    /// The headers that report this member's commit index and term.
    var raftFields: [(String, String)] {
        [("x-raft-index", "\(server.member.committed)"), ("x-raft-term", "\(server.member.term)")]
    }

    func respond(_ response: V2Response) {
        let headers = response.fields + fields + (resource == "keys" && response.status < 400 ? raftFields : [])
        let isLarge = response.body.count > Self.chunkAboveBytes
        guard response.status == 200, isLarge, method != "HEAD", !exchange.isEnded else {
            return exchange.respond(response.status, headers, body: response.body.view)
        }
        output = GatewayOutput(exchange, on: server.loop, sendsParts: true)
        output?.respond(bytes: response.body.count, headers) { response.body }
    }

    /// Responds to a key request and counts it for /v2/stats/store.
    func respond(to request: KeyRequest, with response: V2Response) {
        service.requests.count(request, response)
        respond(response)
    }

    // MARK: Keys

    /// Parses the form and the query, on another thread if they're large, then authorizes and serves the request.
    private func parseKeyRequest(at path: ByteSlice) {
        let type = exchange.head["content-type"]?.lossyText.prefix { $0 != ";" }.lowercased()
        let hasForm = (method == "PUT" || method == "POST") && type == "application/x-www-form-urlencoded"
        let method = method
        let forms = [hasForm ? body.slice() : ByteSlice(), ByteSlice(copying: exchange.query)]
        body = ByteBuffer()
        let isLong = forms[0].count + forms[1].count > InternalReply.longBytes / 4
        server.convert(isLong: isLong, for: exchange.connection) {
            Result { () throws(KeyError) in try KeyRequest(method: method, path: NodePath(path), forms: forms) }
        } then: { [self] result in
            switch result {
            case .failure(let error): respond(error.response())
            case .success(let request): authorize { [self] in serve(request) }
            }
        }
    }

    /// Dispatches an authorized request as a write, a watch or a read.
    private func serve(_ request: KeyRequest) {
        guard !exchange.isEnded else { return }
        guard request.action == .get else { return V2Write(request, for: self).begin() }

        // As in etcd, `quorum` overrides `wait`, making the request an ordinary read.
        guard !request.waits || request.needsQuorum else { return service.watchers.add(self, request) }
        let reading = NodeLookup.reading(for: request, isLocal: !request.needsQuorum)
        pendingRead = server.callMember(.txn, reading, as: credentials, for: exchange.connection, charging: exchange) {
            [self] result in
            switch result {
            case .failure(let status): fail(status)
            case .success(let reply):
                server.convert(isLong: reply.isLong, for: exchange.connection) {
                    NodeLookup.listing(
                        of: request.path, reply.decoded(as: TxnResponse.self), at: SystemClock.wallNanoseconds)
                } then: { [self] in
                    respond(to: request, with: $0)
                }
            }
        }
    }
}
