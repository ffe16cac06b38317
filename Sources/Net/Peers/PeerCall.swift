// PeerCall.swift: requests on the peer port that are not Raft messages.
//
// Starting members and leaders ask others about the cluster, and members forward some requests to the leader. `fetch`
// sends such requests. The receiving side of this module only recognizes them. Its owner responds:
//
//     GET  /members                 joining member: the members of the cluster
//     GET  /version                 leader, every 4 s: finds the version that the whole cluster can use
//     GET  /raft/probing            every member, every 4 s: measures the time of a round trip (any method)
//     GET  /downgrade/enabled       joining member: whether a downgrade is in progress
//     GET  /members/hashkv          corruption check: {"revision":5}
//     POST /members/promote/<ID>    promote a learner; only the leader knows whether it is ready
//     POST /leases                  renew a lease; only the leader counts its time
//     POST /leases/internal         the remaining time of a lease
//
// SHOWN BY  CheckTests, test_etcdctl_advice.py

package import Bytes
internal import EventLoop
package import HTTP
internal import HTTP2Session
package import Identifiers

package enum PeerCall: Hashable, Sendable {
    case members
    case version
    case probing
    case isDowngradeEnabled
    /// The body is JSON.
    case hashKV(ByteSlice)
    case promote(MemberID)
    /// The body is a `LeaseKeepAliveRequest`.
    case keepLeaseAlive(ByteSlice)
    /// The body is a `LeaseInternalRequest`.
    case leaseTimeToLive(ByteSlice)
}

extension Peers {
    private static let bodyLimit = 64 * 1024

    /// Sends such a request to a peer. Calls `done` once, on the loop.
    package func fetch(
        _ method: String, _ target: String, from member: MemberID, fields: [(String, String)] = [],
        body: ByteSlice? = nil, mayRepeat: Bool = true, timeout: UInt64 = 5_000_000_000,
        done: @escaping (HTTPReply) -> Void
    ) {
        if let client = self[member]?.address?.client {
            client.fetch(method, target, fields: fields, body: body, mayRepeat: mayRepeat, timeout: timeout, done: done)
        } else {
            loop.offload {
            } then: {
                done(.failed("no URL of member \(member) is known"))
            }
        }
    }

    /// The same for a URL whose member is not known yet.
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
            loop.offload {
            } then: {
                done(.failed("\(url) cannot be used"))
            }
        }
    }

    func serveCall(_ exchange: HTTPExchange, _ path: String) {
        switch path {
        case "/raft/probing": pass(.probing, exchange)
        case "/members": if exchange.requireMethod("GET") { pass(.members, exchange) }
        case "/version": if exchange.requireMethod("GET") { pass(.version, exchange) }
        case "/downgrade/enabled": if exchange.requireMethod("GET") { pass(.isDowngradeEnabled, exchange) }
        case "/members/hashkv":
            // Only newer releases of etcd send the ID. With the hash of another cluster, they would report damaged
            // data.
            if let id = exchange.head.text("x-etcd-cluster-id"), id != "\(identity.cluster)" {
                return exchange.fail(412, "cluster ID mismatch", [clusterIDHeader])
            }
            if exchange.requireMethod("GET") { passBody(exchange) { .hashKV($0) } }
        case "/leases": if exchange.requireMethod("POST") { passBody(exchange) { .keepLeaseAlive($0) } }
        case "/leases/internal": if exchange.requireMethod("POST") { passBody(exchange) { .leaseTimeToLive($0) } }
        case _ where path.hasPrefix("/members/promote/"):
            guard exchange.requireMethod("POST") else { return }
            let text = path.dropFirst("/members/promote/".utf8.count)
            guard let id = UInt64(text) else {
                return exchange.fail(404, "member \(text) not found in cluster", [clusterIDHeader])
            }
            pass(.promote(MemberID(rawValue: id)), exchange)
        default: rejectUnknown(exchange, path)
        }
    }

    /// Tells a client that has confused the two ports of a member. Members never send these requests.
    private func rejectUnknown(_ exchange: HTTPExchange, _ path: String) {
        let advice =
            "this is the peer port, which serves only other members. Clients need an endpoint from "
            + "--listen-client-urls, usually with port 2379"
        if exchange.head.text("content-type")?.hasPrefix("application/grpc") == true {
            // 12 is Unimplemented, as which a client of gRPC reports a 404. It does not repeat such a call.
            let status = [("content-type", "application/grpc"), ("grpc-status", "12"), ("grpc-message", advice)]
            return exchange.respond(200, status)
        }
        let isForAPI = path.hasPrefix("/v3") || path.hasPrefix("/v2")
        exchange.fail(404, "404 page not found" + (isForAPI ? "\n" + advice : ""))
    }

    private func pass(_ call: PeerCall, _ exchange: HTTPExchange) {
        delegate?.peers(self, received: call, on: exchange)
    }

    private func passBody(_ exchange: HTTPExchange, _ call: @escaping (ByteSlice) -> PeerCall) {
        exchange.receiver = BodyCollector(upTo: Self.bodyLimit) { [weak self] body in
            if let self { pass(call(body), exchange) } else { exchange.reset(.cancel) }
        }
    }
}
