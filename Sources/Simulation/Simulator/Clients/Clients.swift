// Clients.swift: the requests that simulated clients send to the cluster.
//
// Simulated clients use the real etcd API, encoded as protobuf, but skip the network: sending a request hands it
// straight to the member. They only send requests whose outcome the simulator knows how to check, which
// `ClientRequest.Kind` lists.
//
// Each request waits in `openRequests`, along with what the clients knew when it was sent, until the member responds
// (ClientResponses.swift). If the member crashes first, the client never learns whether its request took effect, just
// as with a real server.
//
// READ NEXT  TemporaryUsers.swift

import Apply
import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf

/// A request that has been sent, with the context we need to check its response.
struct ClientRequest {
    /// The operation and its arguments. Key ranges include `from` and exclude `to`.
    enum Kind {
        case put(key: String, value: [UInt8], lease: LeaseID = .none)
        case delete(from: String, to: String)
        /// Writes the key if it was last modified at revision `ifModified`, and reads it otherwise.
        case compareAndSwap(key: String, ifModified: Int64, value: [UInt8])
        /// Reads a range, or one key if `to` is empty. A serializable read uses local data, which may be stale.
        case read(from: String, to: String, serializable: Bool)
        /// Discards the history before this revision.
        case compact(Int64)
        /// Asks for a hash of the member's keys up to this revision.
        case hash(Int64)
        /// Gives the temporary user with this number access to the keys (TemporaryUsers.swift).
        case grantRole(Int)
        /// Deletes the temporary user with this number.
        case deleteUser(Int)
        /// Creates a lease, with a time to live in seconds (LeaseClients.swift).
        case grant(LeaseID, ttl: Int64)
        case renew(LeaseID)
        /// One step in acquiring or releasing a lock (LockClients.swift).
        case lock(LockClient, LockClient.Step)
    }

    var kind: Kind
    /// The member it was sent to.
    var member: MemberID
    /// When it was sent, in milliseconds.
    var sentAt: Int
    /// The highest revision that any client had seen in a response by then. A linearizable response must be at least
    /// this recent (Simulation-K5).
    var minimumRevision: Int64
    /// The number of the temporary user who sent it, or nil for a client with full permissions.
    var user: Int?
    /// Whether the request must be rejected, because it's linearizable and its user had already been deleted.
    var isForbidden = false

    /// Whether the response must reflect everything that was acknowledged before the request was sent.
    var isLinearizable: Bool {
        switch kind {
        case .read(_, _, let serializable): !serializable
        // The leader handles a renewal, but the revision in the response comes from the member that the client called.
        case .hash, .renew, .lock(_, .poll(serializable: true)): false
        case .put, .delete, .compareAndSwap, .compact, .grant, .lock, .grantRole, .deleteUser: true
        }
    }
}

extension Cluster {
    /// Sends a request to member `id`, optionally as a temporary user. It fails at once if the member is down or
    /// paused.
    func sendRequest(_ kind: ClientRequest.Kind, of id: MemberID, by user: Int? = nil) {
        let member = self.member(id)
        let number = allocateRequestNumber()
        var request = ClientRequest(kind: kind, member: id, sentAt: now, minimumRevision: highestRevision, user: user)
        if let user, case .deleted = temporaryUsers[user] { request.isForbidden = request.isLinearizable }
        openRequests[number] = request
        guard member.isRunning else { return receiveFailure(.memberNotRunning, for: number) }

        var sentKind = kind
        // A deliberate bug for tests: the client asks for a linearizable read, but the member gets a serializable one.
        if settings.flaws.contains(.readsLocally), case .read(let from, let to, false) = kind {
            sentKind = .read(from: from, to: to, serializable: true)
        }

        let call = sentKind.encoded()
        let credentials = credentials(of: user, at: id)
        turn(member) { process, output in
            process.request(
                call.method, call.body.view, as: RequestID(number: number), from: credentials, into: &output)
        }
    }
}

// MARK: Encoding

/// An API method and its protobuf-encoded request.
struct EncodedCall {
    let method: Member.Method
    let body: ByteSlice

    init(_ method: Member.Method, _ request: some WireMessage) {
        self.method = method
        body = request.encoded()
    }
}

extension ClientRequest.Kind {
    /// Translates the operation into an etcd API call.
    fileprivate func encoded() -> EncodedCall {
        func bytes(_ text: String) -> ByteSlice { ByteSlice(utf8: text) }

        switch self {
        case .put(let key, let value, let lease):
            return EncodedCall(.put, PutRequest(key: bytes(key), value: ByteSlice(value), lease: lease))
        case .delete(let from, let to):
            return EncodedCall(.deleteRange, DeleteRangeRequest(key: bytes(from), rangeEnd: bytes(to)))
        case .compareAndSwap(let key, let modified, let value):
            let isUnchanged = Compare(
                result: .equal, target: .mod, key: bytes(key), targetUnion: .modRevision(Revision(rawValue: modified)))
            let put = RequestOp(request: .requestPut(PutRequest(key: bytes(key), value: ByteSlice(value))))
            let get = RequestOp(request: .requestRange(RangeRequest(key: bytes(key))))
            return EncodedCall(.txn, TxnRequest(compare: [isUnchanged], success: [put], failure: [get]))
        case .read(let from, let to, let serializable):
            return EncodedCall(.range, RangeRequest(key: bytes(from), rangeEnd: bytes(to), serializable: serializable))
        case .compact(let revision):
            return EncodedCall(.compact, CompactionRequest(revision: Revision(rawValue: revision)))
        case .hash(let revision):
            return EncodedCall(.hashKV, HashKVRequest(revision: Revision(rawValue: revision)))
        case .grantRole(let user):
            let request = AuthUserGrantRoleRequest(user: TemporaryUser.name(user), role: TemporaryUser.role)
            return EncodedCall(.command(.authUserGrantRole), request)
        case .deleteUser(let user):
            return EncodedCall(.command(.authUserDelete), AuthUserDeleteRequest(name: TemporaryUser.name(user)))
        case .grant(let lease, let ttl):
            return EncodedCall(.leaseGrant, LeaseGrantRequest(ttl: ttl, id: lease))
        case .renew(let lease):
            return EncodedCall(.leaseKeepAlive, LeaseKeepAliveRequest(id: lease))
        case .lock(let client, let step):
            return client.call(for: step)
        }
    }
}
