// PeerRejection.swift: the status codes and error responses of the peer protocol.
//
// Members talk to each other over HTTP, and reject a request with a status code and a line of plain text:
//
//     HTTP/1.1 412 Precondition Failed
//
//     cluster ID mismatch
//
// etcd members log these responses and act on some of them, so ours use etcd's codes and format. PeerService.swift
// lists the checks that a request has to pass.
//
// One rejection is final: a member that's told it was removed stops, and advises its operator to delete its data. But a
// mistyped peer URL can lead to any web server, so we only believe a response that proves it (`provesRemoval`).
//
// SHOWN BY  Tests/Processes/Cluster/test_removal_notices.py
// READ NEXT  PeerCall.swift

internal import Bytes
internal import HTTP
internal import HTTP2Session
internal import Identifiers

/// The HTTP status codes that the transport sends or acts on.
enum PeerStatus {
    static let ok = 200
    /// A posted message or snapshot was accepted.
    static let noContent = 204
    static let badRequest = 400
    /// Meant for a POST whose sender has been removed from the cluster, or that has reached the wrong member.
    static let forbidden = 403
    static let notFound = 404
    static let methodNotAllowed = 405
    /// Rejects a stream request whose sender has been removed from the cluster.
    static let gone = 410
    /// The cluster ID, member ID or version isn't what the receiver expects.
    static let preconditionFailed = 412
    static let internalServerError = 500
    static let serviceUnavailable = 503
}

/// The response to a request that failed validation.
struct PeerRejection: Equatable {
    /// How both this server and etcd reject a removed member's stream request.
    static let streamOfRemovedMember = PeerRejection(status: PeerStatus.gone, reason: "removed member")
    /// The error that etcd defines for a removed member's POST. Releases 3.4 to 3.7 never get to send it, and respond
    /// with 500 instead, as we do. A removed member therefore finds out from its streams.
    static let postOfRemovedMember = PeerRejection(
        status: PeerStatus.forbidden, reason: #"{"message":"cannot process message from removed member"}"#)

    let status: Int
    /// The first line of the response body.
    let reason: String
}

extension PeerRejection {
    /// Reads the response that rejected one of our requests.
    init(head: HeaderList, body: ByteView) {
        status = head[":status"]?.decimal ?? 0
        reason = String(body.lossyText.prefix { $0 != "\n" })
    }

    /// Whether this rejection, which arrived with the headers in `head`, proves that we were removed from `cluster`.
    func provesRemoval(from cluster: ClusterID, head: HeaderList) -> Bool {
        // Only our own cluster can remove us. Any of its members will do, even if we meant to reach a different one.
        guard head.text("x-etcd-cluster-id") == "\(cluster)" else { return false }

        // The status isn't enough. A web server may have echoed the cluster ID from our request, and etcd also defines
        // 403 for a message that was meant for another member.
        return self == .streamOfRemovedMember || self == .postOfRemovedMember
    }
}

extension HTTPExchange {
    /// Responds with a plain-text error, formatted as Go's HTTP library would.
    func fail(_ status: Int, _ reason: String, _ extraHeaders: [(String, String)] = []) {
        let body = ByteSlice(utf8: reason + "\n")
        let contentHeaders = [("content-type", "text/plain; charset=utf-8"), ("x-content-type-options", "nosniff")]
        respond(status, contentHeaders + extraHeaders, body: body.view)
    }

    /// Returns true if the request uses `method`. Otherwise, rejects the request and returns false.
    func requireMethod(_ method: StaticString) -> Bool {
        if self.method.equals(method) { return true }
        fail(PeerStatus.methodNotAllowed, "Method Not Allowed", [("allow", "\(method)")])
        return false
    }
}
