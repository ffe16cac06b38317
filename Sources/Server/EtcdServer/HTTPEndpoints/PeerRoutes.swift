// PeerRoutes.swift: the peer port's HTTP endpoints, other than those that carry Raft messages.
//
// Other members and tools use them to query this member, and to forward requests that only the leader can serve:
//
//     GET /members              [{"id":11810759541557361439,"peerURLs":[...],"name":"m1","clientURLs":[...]}]
//     GET /version              as on the client port
//     GET /raft/probing         {"OK":true,"Now":"2026-11-20T08:20:58.667755888Z"}
//     GET /downgrade/enabled    false
//     GET /members/hashkv       {"revision":5} --> {"header":{"revision":5},"hash":1084519789,"compact_revision":-1}
//     POST /members/promote/ID  leader only: promotes a learner, and returns the same list as GET /members
//     POST /leases              leader only: renews a lease. Both bodies are LeaseKeepAlive messages
//     POST /leases/internal     leader only: returns a lease's remaining TTL, as a LeaseInternalResponse
//
// `Peers` (Sources/Net/Peers/PeerCall.swift) recognizes these requests and rejects all others.
//
// READ NEXT  ClientRoutes.swift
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
internal import Peers
internal import Protobuf

/// Serves the peer endpoints. Those with a gRPC counterpart are translated into an in-process call (`LocalCall`).
final class PeerRoutes {
    private unowned let server: EtcdServer

    init(of server: EtcdServer) { self.server = server }

    func receive(_ call: PeerCall, on exchange: HTTPExchange) {
        switch call {
        case .members: listMembers(exchange)
        case .version:
            let text = ServerVersion.responseBody(of: server.member.summary)
            respond(exchange, 200, "application/json", ByteSlice(utf8: text), includesClusterID: false)
        case .probing:
            let now = RFC3339Time.preciseText(SystemClock.wallNanoseconds)
            respond(
                exchange, 200, Self.plainText, ByteSlice(utf8: "{\"OK\":true,\"Now\":\"\(now)\"}\n"),
                includesClusterID: false)
        case .isDowngradeEnabled:
            respond(exchange, 200, "text/plain", server.member.versions.downgrade != nil ? "true" : "false")
        case .promote(let learner): promote(learner, exchange)
        case .hashKV(let body): hash(body, exchange)
        case .keepLeaseAlive(let body): renewLease(body, exchange)
        case .leaseTimeToLive(let body): timeToLive(body, exchange)
        }
    }

    // MARK: Leases

    /// Handles a keepalive that a follower has forwarded for its client.
    private func renewLease(_ body: ByteSlice, _ exchange: HTTPExchange) {
        var response = LeaseKeepAliveResponse()
        callLease("LeaseKeepAlive", body, exchange) { message in
            response = (try? LeaseKeepAliveResponse(decoding: message)) ?? response
        } then: {
            // The gRPC service reports an unknown lease with a TTL of 0, whereas peers expect a 404.
            response.header = nil
            return response.ttl > 0 ? response.encoded() : nil
        }
    }

    /// Handles a follower's query for a lease's remaining TTL.
    private func timeToLive(_ body: ByteSlice, _ exchange: HTTPExchange) {
        guard let request = try? LeaseInternalRequest(decoding: body).leaseTimeToLiveRequest else {
            return respond(exchange, 400, Self.plainText, "error unmarshalling request\n", includesClusterID: false)
        }
        var response: ByteSlice?
        callLease("LeaseTimeToLive", request.encoded(), exchange) { message in
            response = Self.forwardedResponse(message)
        } then: {
            response
        }
    }

    /// Wraps the response in a `LeaseInternalResponse`, without decoding its keys: there may be a million. Nil if there
    /// is no such lease.
    private static func forwardedResponse(_ response: ByteView) -> ByteSlice? {
        guard let lease = try? LeaseTimeToLiveResponse.View(decoding: response), lease.ttl >= 0 else { return nil }
        let fieldTag: UInt8 = 0x0A  // Protobuf field 1, length-delimited
        let roomForTagAndLength = 16
        var body = ByteBuffer(capacity: response.count + roomForTagAndLength)
        body.append(fieldTag)
        body.append(varint: UInt64(response.count))
        body.append(response)
        return body.slice()
    }

    /// Calls a method of the Lease service. On success, `result` returns the HTTP body, or nil for an unknown lease.
    private func callLease(
        _ method: String, _ request: ByteSlice, _ exchange: HTTPExchange, received: @escaping (ByteView) -> Void,
        then result: @escaping () -> ByteSlice?
    ) {
        // Reject the request unless we're the leader, or the gRPC call would forward it a second time.
        guard server.member.isLeader else {
            return respond(exchange, 400, Self.plainText, "not a primary lessor\n", includesClusterID: false)
        }
        let call = LocalCall(
            "/etcdserverpb.Lease/" + method, of: server.grpc, for: exchange,
            metadata: [("token", server.authenticator.ownToken)],
            received: received
        ) { [unowned self] status in
            guard status.code == .ok else {
                return respond(
                    exchange, 400, Self.plainText, ByteSlice(utf8: status.message + "\n"), includesClusterID: false)
            }
            guard let body = result() else {
                return respond(exchange, 404, Self.plainText, "lease not found\n", includesClusterID: false)
            }
            respond(exchange, 200, "application/protobuf", body, includesClusterID: false)
        }
        call.send(request.view)
        call.finishSending()
    }

    // MARK: Other requests

    /// Responds with the member list, including names and URLs from unapplied Raft entries. There may be thousands of
    /// entries to scan, so we let the event loop defer the work if it's busy.
    private func listMembers(_ exchange: HTTPExchange) {
        server.loop.admit(for: exchange.connection) { [unowned self] in
            guard !exchange.isEnded else { return }
            respond(exchange, 200, "application/json", server.member.announcedMembers.peersJSON)
        }
    }

    /// Responds with the hash of all keys at a revision. Members compare their hashes to detect corruption.
    private func hash(_ body: ByteSlice, _ exchange: HTTPExchange) {
        guard let request = try? JSONValue(parsing: body.view), request.members != nil else {
            return respond(exchange, 400, Self.plainText, "error unmarshalling request\n", includesClusterID: false)
        }
        var response = HashKVResponse()
        let call = LocalCall(
            "/etcdserverpb.Maintenance/HashKV", of: server.grpc, for: exchange,
            metadata: [("token", server.authenticator.ownToken)]
        ) { message in
            response = (try? HashKVResponse(decoding: ByteSlice(copying: message))) ?? response
        } ended: { [unowned self] status in
            guard status.code == .ok else {
                // Strip the prefix, because etcd peers expect `mvcc: required revision has been compacted`.
                let text = status.message.split(separator: "etcdserver: ", maxSplits: 1).last ?? ""
                return respond(exchange, 400, Self.plainText, ByteSlice(utf8: text + "\n"), includesClusterID: false)
            }
            let revision = response.header?.revision ?? .zero

            // An etcd 3.6 leader only compares hashes of the same revision, so it needs to know which one we hashed.
            var json = "{\"header\":{\"revision\":\(revision)},\"hash\":\(response.hash),"
            json += "\"compact_revision\":\(response.compactRevision)"
            if server.member.release.has(.newReplies) { json += ",\"hash_revision\":\(response.hashRevision)" }
            json += "}"
            respond(exchange, 200, "application/json", ByteSlice(utf8: json))
        }
        let revision = Revision(rawValue: request["revision"]?.integer() ?? 0)
        let message = HashKVRequest(revision: revision).encoded()
        call.send(message.view)
        call.finishSending()
    }

    /// Handles a learner promotion that a follower has forwarded. If auth is enabled, the client must be root.
    private func promote(_ learner: MemberID, _ exchange: HTTPExchange) {
        // Reject the request unless we're the leader, or the gRPC call would forward it a second time.
        guard server.member.isLeader else { return respond(exchange, .notLeader) }

        // Mark this as a gateway call, so it's authenticated by the client's token and never by the peer's certificate.
        var metadata = [("grpcgateway-accept", "*/*")]
        if let token = exchange.head["authorization"] { metadata.append(("token", token.lossyText)) }
        let call = LocalCall(
            "/etcdserverpb.Cluster/MemberPromote", of: server.grpc, for: exchange, metadata: metadata
        ) { [unowned self] status in
            if status.code == .ok {
                respond(exchange, 200, "application/json", server.member.membership.peersJSON)
            } else {
                // Several errors share a gRPC code, so etcd's protocol identifies them by their exact message.
                let promotionErrors: [APIError] = [
                    .memberNotFound, .memberNotLearner, .learnerNotReady, .timeout, .userEmpty, .invalidAuthToken,
                    .permissionDenied,
                ]
                respond(exchange, promotionErrors.first { $0.text == status.message } ?? .stopped)
            }
        }
        let request = MemberPromoteRequest(id: learner).encoded()
        call.send(request.view)
        call.finishSending()
    }

    private func respond(_ exchange: HTTPExchange, _ error: APIError) {
        let (status, text) = error.promotionResponse
        respond(exchange, status, Self.plainText, ByteSlice(utf8: text + "\n"))
    }

    private static let plainText = "text/plain; charset=utf-8"

    /// Sends a response. As in etcd, only some responses include the cluster ID header.
    private func respond(
        _ exchange: HTTPExchange, _ status: Int, _ type: String, _ body: ByteSlice, includesClusterID: Bool = true
    ) {
        var headers = [("content-type", type)]
        if includesClusterID { headers.append(("x-etcd-cluster-id", "\(server.member.cluster)")) }
        if status >= 400 { headers.append(("x-content-type-options", "nosniff")) }
        exchange.respond(status, headers, body: body.view)
    }
}
