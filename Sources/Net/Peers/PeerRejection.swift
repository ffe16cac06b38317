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
// READ NEXT  PeerCall.swift

internal import Bytes
internal import HTTP
internal import HTTP2Session

/// The HTTP status codes that the transport sends or acts on.
enum PeerStatus {
    static let ok = 200
    /// A posted message or snapshot was accepted.
    static let noContent = 204
    static let badRequest = 400
    /// In response to a POST, means that the sender has been removed from the cluster.
    static let forbidden = 403
    static let notFound = 404
    static let methodNotAllowed = 405
    /// In response to a stream request, means that the sender has been removed from the cluster.
    static let gone = 410
    /// The cluster ID, member ID or version isn't what the receiver expects.
    static let preconditionFailed = 412
    static let internalServerError = 500
    static let serviceUnavailable = 503
}

/// The response to a request that failed validation.
struct PeerRejection {
    let status: Int
    /// The text of the response body.
    let reason: String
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
