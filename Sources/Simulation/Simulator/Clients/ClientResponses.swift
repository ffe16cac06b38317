// ClientResponses.swift: handles the responses and errors that members send to simulated clients.
//
// A response is matched to its request (Clients.swift) by number, and then checked in two stages. We can tell right
// away whether it's stale: a linearizable response must be at least as recent as every response received before its
// request was sent (Simulation-K5). Checking its contents takes the store's complete history, so we save those as a
// `ClientResponse` until the end of the run (ResponseChecks.swift).
//
// Forwarded lease renewals and external clients use the same request numbers, so their responses are routed here too.
//
// READ NEXT  WatchingClients.swift

import Bytes
import EtcdAPI
import Identifiers
import Protobuf

/// What a response claimed about the store, saved until the history is complete enough to check it.
struct ClientResponse {
    enum Content {
        /// A put succeeded.
        case written(key: String, value: [UInt8])
        /// `count` keys were deleted from the range.
        case deleted(from: String, to: String, count: Int64)
        /// A compare-and-swap ran. It `succeeded` if the key was last modified at revision `ifModified`.
        case swapped(key: String, ifModified: Int64, succeeded: Bool)
        /// The range had exactly these keys.
        case read(from: String, to: String, [String: KeyState])
    }

    var content: Content
    /// The store's revision according to the response header.
    var revision: Int64
    /// The member that responded.
    var member: MemberID
}

/// Why a client's request failed.
enum RequestFailure: Equatable {
    case rejected(APIError)
    /// The request was malformed, or its method isn't implemented.
    case unsupported
    case memberNotRunning

    var message: String {
        switch self {
        case .rejected(let error): "\(error.text)"
        case .unsupported: "the request cannot be served"
        case .memberNotRunning: "the member is not running"
        }
    }
}

extension Cluster {
    /// The parts of a response that the checks need.
    private struct DecodedResponse {
        let revision: Int64
        /// Nil if there's nothing to compare with the history.
        let content: ClientResponse.Content?

        init(_ header: ResponseHeader?, _ content: ClientResponse.Content? = nil) {
            revision = header?.revision.rawValue ?? 0
            self.content = content
        }
    }

    /// Passes a successful response to whoever is waiting for request `number`, if anyone is.
    func receiveResponse(_ bytes: ByteView, for number: UInt64) {
        if completeForwardedRenewal(bytes, for: number) { return }
        if let reply = externalClients.calls.removeValue(forKey: number) {
            return reply(.response(ByteSlice(copying: bytes)))
        }
        guard let request = openRequests.removeValue(forKey: number) else { return }

        do {
            let decoded = try processResponse(bytes, to: request)
            checkAndSave(decoded, for: request)
        } catch {
            fail(.correctMembersKeepRunning, "a response of member \(request.member) cannot be decoded: \(error)")
        }
    }

    /// Passes an error to whoever is waiting for request `number`, if anyone is.
    func receiveFailure(_ failure: RequestFailure, for number: UInt64) {
        if completeForwardedRenewal(nil, for: number) { return }
        if let reply = externalClients.calls.removeValue(forKey: number) { return reply(.error(failure.message)) }
        guard let request = openRequests.removeValue(forKey: number) else { return }

        counts[.rejected] += 1
        handleUserAdminResponse(request, failure: failure)
        onExternalEvent?(.rejected(request, why: failure.message))
    }

    /// Runs the checks that don't need the history, and saves the response for those that do.
    private func checkAndSave(_ decoded: DecodedResponse, for request: ClientRequest) {
        let revision = decoded.revision
        if request.isLinearizable, revision < request.minimumRevision {
            fail(
                .linearizableResponsesAreCurrent,
                "the response of member \(request.member) is of revision \(revision), although a client "
                    + "received a response of revision \(request.minimumRevision) before it sent the request")
        }
        highestRevision = max(highestRevision, revision)

        if let user = request.user {
            checkUserWasAllowed(user, toSend: request, servedAt: revision)
        } else {
            handleUserAdminResponse(request, failure: nil)
        }

        guard let content = decoded.content else { return }
        let response = ClientResponse(content: content, revision: revision, member: request.member)
        responses.append(response)
        onExternalEvent?(.replied(request, response))
    }

    /// Decodes and counts a response, and updates what the clients know about leases, locks and hashes.
    private func processResponse(_ bytes: ByteView, to request: ClientRequest) throws(WireError) -> DecodedResponse {
        switch request.kind {
        case .put(let key, let value, _):
            counts[.puts] += 1
            return DecodedResponse(try PutResponse(decoding: bytes).header, .written(key: key, value: value))
        case .delete(let from, let to):
            counts[.deletions] += 1
            let reply = try DeleteRangeResponse(decoding: bytes)
            return DecodedResponse(reply.header, .deleted(from: from, to: to, count: reply.deleted))
        case .compareAndSwap(let key, let modified, _):
            counts[.compareAndSwaps] += 1
            let reply = try TxnResponse(decoding: bytes)
            return DecodedResponse(reply.header, .swapped(key: key, ifModified: modified, succeeded: reply.succeeded))
        case .read(let from, let to, let serializable):
            counts[serializable ? .serializableReads : .reads] += 1
            let reply = try RangeResponse(decoding: bytes)
            var keys: [String: KeyState] = [:]
            for keyValue in reply.kvs { keys[keyValue.key.lossyText] = KeyState(keyValue) }
            return DecodedResponse(reply.header, .read(from: from, to: to, keys))
        case .grant(let lease, _):
            counts[.leases] += 1
            recordLeaseRenewal(lease, sentAt: request.sentAt)
            return DecodedResponse(try LeaseGrantResponse(decoding: bytes).header)
        case .renew(let lease):
            counts[.renewals] += 1
            let reply = try LeaseKeepAliveResponse(decoding: bytes)
            let leaseExists = reply.ttl > 0
            if leaseExists {
                recordLeaseRenewal(lease, sentAt: request.sentAt)
            } else {
                checkLeaseNotFound(lease, sentAt: request.sentAt, by: request.member)
            }
            return DecodedResponse(reply.header)
        case .compact:
            counts[.compactions] += 1
            return DecodedResponse(try CompactionResponse(decoding: bytes).header)
        case .lock(let client, let step):
            return DecodedResponse(try receiveLockResponse(bytes, to: step, of: client))
        case .grantRole, .deleteUser:
            // Both responses have the same fields, so one type can decode either.
            return DecodedResponse(try AuthUserDeleteResponse(decoding: bytes).header)
        case .hash:
            let reply = try HashKVResponse(decoding: bytes)
            hashes[request.member] = reply
            return DecodedResponse(reply.header)
        }
    }
}

extension KeyState {
    init(_ keyValue: KeyValue) {
        self.init(
            value: keyValue.value.array, created: keyValue.createRevision.rawValue,
            modified: keyValue.modRevision.rawValue,
            version: keyValue.version)
    }
}
