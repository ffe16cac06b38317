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
import Watch

struct ClientRequest {
    enum Kind {
        case put(key: String, value: [UInt8], lease: LeaseID = .none)
        case delete(from: String, to: String)
        /// Writes the key if it still has this modification revision, and reads it otherwise.
        case compareAndSwap(key: String, ifModified: Int64, value: [UInt8])
        case read(from: String, to: String, serializable: Bool)
        case compact(Int64)
        case hash(Int64)
        /// Gives a guest permissions, or deletes it (TemporaryUsers.swift).
        case grantRole(Int), deleteUser(Int)
        case grant(LeaseID, ttl: Int64)
        case renew(LeaseID)
        /// A step of a client that shares a lock (LockClients.swift).
        case lock(LockClient, LockClient.Step)

        /// The method and the encoded request.
        var message: (method: Member.Method, bytes: ByteSlice) {
            func bytes(_ text: String) -> ByteSlice { ByteSlice(utf8: text) }
            switch self {
            case .put(let key, let value, let lease):
                return (.put, PutRequest(key: bytes(key), value: ByteSlice(value), lease: lease).encoded())
            case .delete(let from, let to):
                return (.deleteRange, DeleteRangeRequest(key: bytes(from), rangeEnd: bytes(to)).encoded())
            case .compareAndSwap(let key, let modified, let value):
                let guarded = Compare(
                    result: .equal, target: .mod, key: bytes(key),
                    targetUnion: .modRevision(Revision(rawValue: modified)))
                let put = RequestOp(request: .requestPut(PutRequest(key: bytes(key), value: ByteSlice(value))))
                let get = RequestOp(request: .requestRange(RangeRequest(key: bytes(key))))
                return (.txn, TxnRequest(compare: [guarded], success: [put], failure: [get]).encoded())
            case .read(let from, let to, let serializable):
                return (
                    .range,
                    RangeRequest(key: bytes(from), rangeEnd: bytes(to), serializable: serializable).encoded()
                )
            case .compact(let revision):
                return (.compact, CompactionRequest(revision: Revision(rawValue: revision)).encoded())
            case .grant(let lease, let ttl):
                return (.leaseGrant, LeaseGrantRequest(ttl: ttl, id: lease).encoded())
            case .renew(let lease): return (.leaseKeepAlive, LeaseKeepAliveRequest(id: lease).encoded())
            case .lock(let client, let step): return client.message(step)
            case .hash(let revision): return (.hashKV, HashKVRequest(revision: Revision(rawValue: revision)).encoded())
            case .grantRole(let guest):
                let name = TemporaryUser.name(guest).lossyText
                return (
                    .command(.authUserGrantRole), AuthUserGrantRoleRequest(user: name, role: "guests").encoded()
                )
            case .deleteUser(let guest):
                return (
                    .command(.authUserDelete),
                    AuthUserDeleteRequest(name: TemporaryUser.name(guest).lossyText).encoded()
                )
            }
        }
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
}

extension ClientRequest {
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

/// The content of a response, to be checked when the history is complete.
struct ClientResponse {
    enum Content {
        /// The revision of the response consists of exactly this put.
        case written(key: String, value: [UInt8])
        /// A range was deleted, which had `count` keys.
        case deleted(from: String, to: String, count: Int64)
        /// A transaction found the expected modification revision, or another one.
        case swapped(key: String, ifModified: Int64, succeeded: Bool)
        /// The range had exactly these keys.
        case read(from: String, to: String, [String: KeyState])
    }

    var content: Content
    var revision: Int64
    var by: MemberID
}

/// A client that watches a range and continues after every interruption.
final class WatchingClient {
    struct Received: Hashable {
        var revision: Int64
        var change: KeyChange
    }

    let name: String
    let from: String
    let to: String
    /// The last revision that it has received. An empty store has revision 1.
    var revision: Int64 = 1
    /// All events that it has received, in order.
    var received: [Received] = []
    /// Revisions that it could not receive because they were compacted. The member has reported each gap.
    var compactedRanges: [ClosedRange<Int64>] = []
    /// The current watch and its member.
    var stream: WatchStreamID?
    var member: MemberID?

    init(_ name: String, from: String, to: String) {
        self.name = name
        self.from = from
        self.to = to
    }

    /// The request for a watch that starts after the last received revision.
    var request: ByteSlice {
        let create = WatchCreateRequest(
            key: ByteSlice(utf8: from), rangeEnd: ByteSlice(utf8: to),
            startRevision: Revision(rawValue: revision + 1))
        return WatchRequest(requestUnion: .createRequest(create)).encoded()
    }
}

extension KeyState {
    init(_ kv: KeyValue) {
        self.init(
            value: kv.value.array, created: kv.createRevision.rawValue, modified: kv.modRevision.rawValue,
            version: kv.version)
    }
}

/// Compares what clients received with the real history.
extension ReferenceHistory {
    func check(_ response: ClientResponse) throws(RuleViolation) {
        let at = "member \(response.by) reported at revision \(response.revision)"
        switch response.content {
        case .written(let key, let value):
            let changes = changes(at: response.revision) ?? []
            guard changes.count == 1, changes[0].key == key, changes[0].state?.value == value else {
                throw RuleViolation(
                    .acknowledgedWritesAreKept,
                    "\(at) that it wrote \(key), but this revision changed \(changes.map(\.key))")
            }
        case .deleted(let from, let to, let count): try checkDeletion(response.revision, from, to, count, at)
        case .swapped(let key, let expected, let succeeded):
            let revision = succeeded ? response.revision - 1 : response.revision
            let before = state(at: revision)?[key]?.modified ?? 0
            guard (before == expected) == succeeded else {
                throw RuleViolation(
                    .readsAreCorrect,
                    "\(at) that \(key) \(succeeded ? "was" : "was not") modified at \(expected); it was at \(before)")
            }
        case .read(let from, let to, let keys):
            let really = state(at: response.revision)?.filter { $0.key >= from && $0.key < to }
            guard really == keys else {
                throw RuleViolation(
                    .readsAreCorrect,
                    "\(at) that \(from)..<\(to) has \(keys.keys.sorted()), but it had \(really?.keys.sorted() ?? [])"
                )
            }
        }
    }

    private func checkDeletion(
        _ revision: Int64, _ from: String, _ to: String, _ count: Int64, _ at: String
    ) throws(RuleViolation) {
        guard count > 0 else {
            let there = state(at: revision)?.keys.filter { $0 >= from && $0 < to } ?? []
            guard there.isEmpty else {
                throw RuleViolation(.readsAreCorrect, "\(at) that \(from)..<\(to) was empty, but it had \(there)")
            }
            return
        }
        let gone = changes(at: revision)?.filter { $0.state == nil && $0.key >= from && $0.key < to }.count ?? 0
        guard gone == count else {
            throw RuleViolation(
                .acknowledgedWritesAreKept, "\(at) that it deleted \(count) keys, but this revision deleted \(gone)")
        }
    }

    /// Simulation-K4: a watching client has received exactly the changes of its range, each once and in order.
    func check(_ watcher: WatchingClient) throws(RuleViolation) {
        var expected: [WatchingClient.Received] = []
        for revision in 1...min(watcher.revision, revision)
        where !watcher.compactedRanges.contains(where: { $0.contains(revision) }) {
            for change in changes(at: revision) ?? [] where change.key >= watcher.from && change.key < watcher.to {
                expected.append(.init(revision: revision, change: change))
            }
        }
        let received = watcher.received.filter { $0.revision <= revision }
        guard received != expected else { return }
        let position = zip(received, expected).prefix { $0 == $1 }.count
        func event(_ events: [WatchingClient.Received]) -> String {
            position < events.count ? "\(events[position].change.key) at \(events[position].revision)" : "nothing more"
        }
        throw RuleViolation(
            .watchersMissNothing,
            "watcher \(watcher.name) received \(event(received)) as its event \(position) instead of \(event(expected))"
        )
    }
}
