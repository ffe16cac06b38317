// PeerCall.swift: requests on the peer port that are not Raft messages.
//
// Some things bypass Raft: members query each other about the cluster, and followers forward requests that only the
// leader can answer. `fetch` sends these requests. On the receiving side, `serveCall` parses each one into a `PeerCall`
// and leaves the response to the transport's delegate.
//
//     GET  /members                 Asks for the member list, for example to join the cluster.
//     GET  /version                 The leader asks every 4 s, to find a version that the whole cluster supports.
//     GET  /raft/probing            Every member measures the round-trip time every 4 s. Any method is accepted.
//     GET  /downgrade/enabled       A joining etcd member asks whether a downgrade is in progress.
//     GET  /members/hashkv          A corruption check asks for the keyspace hash at a revision.
//     POST /members/promote/<ID>    Promotes a learner. Only the leader knows whether it has caught up.
//     POST /leases                  Renews a lease. Only the leader tracks lease expiry.
//     POST /leases/internal         Asks for a lease's remaining time to live.
//
// SHOWN BY  PeerServiceTests, test_etcdctl_advice.py

package import Bytes
internal import EventLoop
package import HTTP
internal import HTTP2Session
package import Identifiers

/// A parsed request for one of the endpoints listed above.
package enum PeerCall: Hashable, Sendable {
    case members
    case version
    case probing
    case isDowngradeEnabled
    /// The body is JSON, such as `{"revision":5}`.
    case hashKV(ByteSlice)
    case promote(MemberID)
    /// The body is a `LeaseKeepAliveRequest`.
    case keepLeaseAlive(ByteSlice)
    /// The body is a `LeaseInternalRequest`.
    case leaseTimeToLive(ByteSlice)
}

extension Peers {
    /// The largest request body that we'll buffer for a call.
    private static let maxCallBodyBytes = 64 * 1024
    private static let promotePathPrefix = "/members/promote/"
    /// gRPC's Unimplemented code. It's what a gRPC client would turn a 404 into, and clients don't retry it.
    private static let grpcUnimplemented = "12"

    /// Sends an HTTP request to a known peer, and calls `done` exactly once on the event loop. `fields` are extra
    /// headers, `mayRepeat` says whether the request is safe to retry, and `timeout` is in nanoseconds.
    package func fetch(
        _ method: String, _ target: String, from member: MemberID, fields: [(String, String)] = [],
        body: ByteSlice? = nil, mayRepeat: Bool = true, timeout: UInt64 = 5_000_000_000,
        done: @escaping (HTTPReply) -> Void
    ) {
        if let client = self[member]?.address?.client {
            client.fetch(method, target, fields: fields, body: body, mayRepeat: mayRepeat, timeout: timeout, done: done)
        } else {
            failAsynchronously("no URL of member \(member) is known", done)
        }
    }

    /// Sends an HTTP request to a peer URL on a temporary connection. This works at startup, before any peers have been
    /// added.
    package func fetch(
        _ method: String, _ target: String, at url: String, body: ByteSlice? = nil, timeout: UInt64,
        done: @escaping (HTTPReply) -> Void
    ) {
        if let client = PeerAddress(url, of: self)?.client {
            client.fetch(method, target, body: body, timeout: timeout) { reply in
                client.close()
                done(reply)
            }
        } else {
            failAsynchronously("\(url) cannot be used", done)
        }
    }

    /// Fails a request that couldn't be sent. Offloading an empty job ensures that `done` runs after `fetch` has
    /// returned.
    private func failAsynchronously(_ reason: String, _ done: @escaping (HTTPReply) -> Void) {
        loop.offload({}, then: { done(.failed(reason)) })
    }

    // MARK: Serving calls

    /// Routes a request to the delegate, or rejects it if its path or method is wrong.
    func serveCall(_ exchange: HTTPExchange, _ path: String) {
        switch path {
        case "/raft/probing":
            deliver(.probing, on: exchange)
        case "/members":
            guard exchange.requireMethod("GET") else { return }
            deliver(.members, on: exchange)
        case "/version":
            guard exchange.requireMethod("GET") else { return }
            deliver(.version, on: exchange)
        case "/downgrade/enabled":
            guard exchange.requireMethod("GET") else { return }
            deliver(.isDowngradeEnabled, on: exchange)
        case "/members/hashkv":
            serveHashRequest(exchange)
        case "/leases":
            guard exchange.requireMethod("POST") else { return }
            deliverWithBody(of: exchange) { .keepLeaseAlive($0) }
        case "/leases/internal":
            guard exchange.requireMethod("POST") else { return }
            deliverWithBody(of: exchange) { .leaseTimeToLive($0) }
        case _ where path.hasPrefix(Self.promotePathPrefix):
            servePromotion(exchange, path)
        default:
            rejectUnknownPath(exchange, path)
        }
    }

    private func serveHashRequest(_ exchange: HTTPExchange) {
        // A member of another cluster would mistake our hash for corruption. The header is optional, because older etcd
        // releases don't send it.
        if let clusterID = exchange.head.text("x-etcd-cluster-id"), clusterID != "\(identity.cluster)" {
            return exchange.fail(PeerStatus.preconditionFailed, "cluster ID mismatch", [clusterIDHeader])
        }
        guard exchange.requireMethod("GET") else { return }
        deliverWithBody(of: exchange) { .hashKV($0) }
    }

    private func servePromotion(_ exchange: HTTPExchange, _ path: String) {
        guard exchange.requireMethod("POST") else { return }

        // This member ID is decimal, unlike the hexadecimal ones in headers and stream paths.
        let idText = path.dropFirst(Self.promotePathPrefix.utf8.count)
        guard let id = UInt64(idText) else {
            return exchange.fail(PeerStatus.notFound, "member \(idText) not found in cluster", [clusterIDHeader])
        }
        deliver(.promote(MemberID(rawValue: id)), on: exchange)
    }

    /// Rejects a request for a path we don't serve. If it looks like a client has mistaken the peer port for the client
    /// port, the response says so.
    private func rejectUnknownPath(_ exchange: HTTPExchange, _ path: String) {
        let advice =
            "this is the peer port, which serves only other members. Clients need an endpoint from "
            + "--listen-client-urls, usually with port 2379"

        // gRPC reports errors in the headers of a successful HTTP response.
        if exchange.head.text("content-type")?.hasPrefix("application/grpc") == true {
            let headers = [
                ("content-type", "application/grpc"), ("grpc-status", Self.grpcUnimplemented), ("grpc-message", advice),
            ]
            return exchange.respond(PeerStatus.ok, headers)
        }

        let isClientAPIPath = path.hasPrefix("/v3") || path.hasPrefix("/v2")
        exchange.fail(PeerStatus.notFound, "404 page not found" + (isClientAPIPath ? "\n" + advice : ""))
    }

    private func deliver(_ call: PeerCall, on exchange: HTTPExchange) {
        delegate?.peers(self, received: call, on: exchange)
    }

    /// Waits for the whole request body, then delivers the call that `makeCall` builds from it.
    private func deliverWithBody(of exchange: HTTPExchange, _ makeCall: @escaping (ByteSlice) -> PeerCall) {
        exchange.receiver = BodyCollector(upTo: Self.maxCallBodyBytes) { [weak self] body in
            guard let self else { return exchange.reset(.cancel) }
            deliver(makeCall(body), on: exchange)
        }
    }
}
