// VerifyingClient.swift: a client that believes every reply, and notices when one was false.
//
// The state inside a member is not evidence here. A run counts as a disaster only if a client can tell:
//
//     it was promised                            and then
//     OK for a put                               a later get does not find the key, or finds it written twice
//     OK for a lease or its renewal              a get does not find the key, although the time is not over
//     a watch that begins after revision 7       the next event is not that of revision 8
//     service while a majority works             a put to the leader gets no reply
//
// READ NEXT  Adversary.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf

/// Something that a member has told the client.
struct ClientReply: Equatable {
    enum Content: Equatable {
        case written(String)
        case renewed(String)
        /// The keys that a get has found, with the number of writes to each.
        case found([String: Int64])
        case event(String, revision: Revision)
        /// The last get of a run has no reply.
        case noReply
    }

    let member: MemberID
    let content: Content

    var isForGet: Bool {
        guard case .found = content else { return false }
        return true
    }
}

/// The proof that a promise was false.
struct ClientAnomaly: Equatable {
    enum Kind: Equatable {
        /// A get didn't find an acknowledged write.
        case missing
        /// A key disappeared before its lease expired.
        case leaseEnded
        /// A single put was applied more than once.
        case writtenTwice
        /// A put got no reply, although a majority was healthy.
        case unanswered
        case skipped(Revision)
    }

    let kind: Kind
    let key: String
    /// The member whose reply, or lack of one, is the proof.
    let member: MemberID
    /// The steps of the promise and of the proof.
    let guaranteedAt: Int
    let detectedAt: Int
}

final class VerifyingClient {
    static let leaseSeconds = 5
    private static let leaseID: LeaseID = 1

    /// The current step, and the time in milliseconds.
    var step = 0
    var now = 0
    /// The replies that the cluster has not taken yet.
    var replies: [ClientReply] = []
    /// The first false promise.
    private(set) var anomaly: ClientAnomaly?
    /// The member that has the client's watch.
    var watchedMember: MemberID?

    private struct Guarantee {
        let key: String
        let step: Int
        /// For a key with a lease: until when it must exist.
        let expiresAt: Int?
    }

    private struct PendingRequest {
        let call: RunStep.Call
        let key: String
        let member: MemberID
        let sentAt: Int
        /// What the client had been promised when it sent the request.
        let guarantees: [Guarantee]
    }

    private struct WatchProgress {
        /// The revision of the last event, or the store's revision when the watch was created.
        var revision: Revision
        let firstStep: Int
    }

    private var guarantees: [Guarantee] = []
    private var pendingRequests: [RequestID: PendingRequest] = [:]
    private var requestCount: UInt64 = 0
    private var leasedKey: String?
    /// Nil until the first watch response arrives.
    private var watch: WatchProgress?

    var hasAcknowledgedWrite: Bool { !guarantees.isEmpty }
    var hasLease: Bool { leasedKey != nil }

    func wasAcknowledged(_ key: String) -> Bool { guarantees.contains { $0.key == key } }

    // MARK: Requests

    /// Sends a put, a get, a lease or a renewal.
    func send(_ call: RunStep.Call, key: String, to member: inout Member, into output: inout Member.Output) {
        func request(_ method: Member.Method, _ message: some WireMessage) -> RequestID {
            requestCount += 1
            let bytes = message.encoded()
            let id = RequestID(rawValue: requestCount)
            member.request(method, bytes.view, as: id, into: &output)
            withExtendedLifetime(bytes) {}
            return id
        }

        let id: RequestID
        switch call {
        case .put: id = request(.put, PutRequest(key: ByteSlice(utf8: key)))
        case .lease:
            leasedKey = key
            _ = request(.leaseGrant, LeaseGrantRequest(ttl: Int64(Self.leaseSeconds), id: Self.leaseID))
            id = request(.put, PutRequest(key: ByteSlice(utf8: key), lease: Self.leaseID))
        case .renew: id = request(.leaseKeepAlive, LeaseKeepAliveRequest(id: Self.leaseID))
        default:
            // In etcd's API, a range with a zero byte at both ends means all keys.
            id = request(.range, RangeRequest(key: [0], rangeEnd: [0]))
        }
        pendingRequests[id] = PendingRequest(
            call: call, key: key, member: member.id, sentAt: now, guarantees: guarantees)
    }

    /// The request that begins the watch, or continues it after its last event.
    var watchRequest: ByteSlice {
        let create = WatchCreateRequest(key: [0], rangeEnd: [0], startRevision: watch?.revision.next ?? .zero)
        return WatchRequest(requestUnion: .createRequest(create)).encoded()
    }

    // MARK: Replies

    func receive(_ bytes: ByteView, for id: RequestID) {
        guard let request = pendingRequests.removeValue(forKey: id) else { return }

        // Count the TTL from when the request was sent. The server can't have started its timer any earlier.
        let leaseExpiry = request.sentAt + Self.leaseSeconds * 1000
        switch request.call {
        case .put, .lease:
            let expiresAt = request.call == .lease ? leaseExpiry : nil
            guarantees.append(Guarantee(key: request.key, step: step, expiresAt: expiresAt))
            replies.append(ClientReply(member: request.member, content: .written(request.key)))
        case .renew:
            // A TTL of zero means the lease no longer exists.
            guard let response = try? LeaseKeepAliveResponse(decoding: bytes), response.ttl > 0 else { return }
            guard let key = leasedKey, let position = guarantees.firstIndex(where: { $0.key == key }) else { return }
            guarantees[position] = Guarantee(key: key, step: step, expiresAt: leaseExpiry)
            replies.append(ClientReply(member: request.member, content: .renewed(key)))
        default:
            let keyValues = (try? RangeResponse(decoding: bytes))?.kvs ?? []
            let versions = Dictionary(uniqueKeysWithValues: keyValues.map { ($0.key.lossyText, $0.version) })
            replies.append(ClientReply(member: request.member, content: .found(versions)))
            checkGet(request, found: versions)
        }
    }

    /// Checks that a get found every guaranteed key, written exactly once.
    private func checkGet(_ request: PendingRequest, found versions: [String: Int64]) {
        for guarantee in request.guarantees {
            if let expiresAt = guarantee.expiresAt, now >= expiresAt { continue }

            let kind: ClientAnomaly.Kind
            if let version = versions[guarantee.key] {
                if version == 1 { continue }
                kind = .writtenTwice
            } else {
                kind = guarantee.expiresAt == nil ? .missing : .leaseEnded
            }
            recordAnomaly(kind, guarantee.key, by: request.member, guaranteedAt: guarantee.step)
        }
    }

    func receiveEvents(_ bytes: ByteSlice, of member: MemberID) {
        guard let response = try? WatchResponse(decoding: bytes) else { return }
        let storeRevision = response.header?.revision ?? .zero
        var progress = watch ?? WatchProgress(revision: storeRevision, firstStep: step)

        for keyValue in response.events.compactMap(\.kv) {
            let key = keyValue.key.lossyText
            replies.append(ClientReply(member: member, content: .event(key, revision: keyValue.modRevision)))
            if keyValue.modRevision > progress.revision.next {
                recordAnomaly(.skipped(progress.revision.next), key, by: member, guaranteedAt: progress.firstStep)
            }
            progress.revision = keyValue.modRevision
        }
        watch = progress
    }

    /// The put of this key should have its reply by now.
    func expectReply(for key: String, from member: MemberID) {
        if !wasAcknowledged(key) { recordAnomaly(.unanswered, key, by: member, guaranteedAt: 0) }
    }

    private func recordAnomaly(_ kind: ClientAnomaly.Kind, _ key: String, by member: MemberID, guaranteedAt: Int) {
        guard anomaly == nil else { return }
        anomaly = ClientAnomaly(kind: kind, key: key, member: member, guaranteedAt: guaranteedAt, detectedAt: step)
    }
}
