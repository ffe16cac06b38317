// Clients.swift: the clients of a simulated cluster, and the checks of what they received.
//
// Clients send puts, deletions of ranges, writes that depend on an earlier read (transactions), linearizable reads,
// serializable reads, and compactions. At the end of a random run, they also request the hash of each member's data.
//
// In random runs there are also clients that watch a range and receive its events. The first of them, the observer,
// watches all keys and records their real history (ReferenceHistory.swift).
//
// If a member crashes, its clients never learn what happened to their requests, as with a real server. A client that
// watches keys continues at another member, after the last revision that it received.
//
// One check happens at once: a linearizable response must not be older than one that was received before the request
// (Simulation-K5). The content of every response is checked at the end of the run, when the history is complete.
//
// READ NEXT  TemporaryUsers.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf
import StateMachine

struct ClientRequest {
    enum Kind {
        case put(key: String, value: [UInt8], lease: LeaseID = .none)
        case delete(from: String, to: String)
        /// Writes the key if it still has this modification revision, and reads it otherwise.
        case compareAndSwap(key: String, ifModified: Int64, value: [UInt8])
        case read(from: String, to: String, serializable: Bool)
        case compact(Int64)
        case hash(Int64)
        /// Gives the temporary user with this number access to the keys (TemporaryUsers.swift).
        case grantRole(Int)
        /// Deletes the temporary user with this number.
        case deleteUser(Int)
        case grant(LeaseID, ttl: Int64)
        case renew(LeaseID)
        /// A step of a client that shares a lock (LockClients.swift).
        case lock(LockClient, LockClient.Step)
    }

    var kind: Kind
    /// The member that received the request.
    var member: MemberID
    /// When the client sent it.
    var sentAt: Int
    /// The highest revision in all responses that were received before this request. The response to a linearizable
    /// request must not be older (Simulation-K5).
    var minimumRevision: Int64
    /// The user, if it is a guest.
    var user: Int?
    /// Whether the guest was already deleted, and the response must not be older.
    var isForbidden = false

    /// Whether the response must contain everything that was acknowledged before.
    var isLinearizable: Bool {
        switch kind {
        case .read(_, _, let serializable): !serializable
        // The leader answers a renewal, but its header is that of the member that received it.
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
