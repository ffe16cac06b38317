// VerifyingClient.swift: a simulated client that checks the cluster's replies against its earlier guarantees.
//
// The disaster search (Disasters.swift) only counts failures that an application could notice, so this client never
// inspects a member's state. It remembers what each reply guaranteed, and records an anomaly when that's contradicted:
//
//     guarantee                                  anomaly
//     a put was acknowledged                     a later get doesn't find the key, or finds it written twice
//     a lease was granted or renewed             a get doesn't find its key, although the TTL hasn't run out
//     a watch is complete up to revision 7       the next event skips revision 8
//     a healthy majority accepts writes          a put to the leader gets no reply
//
// The checks are simple because each put writes a new key, the client never deletes one, and each get reads them all.
//
// READ NEXT  Adversary.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf

/// A reply that the client received, kept for the report.
struct ClientReply: Equatable {
    enum Content: Equatable {
        /// The put of this key was acknowledged.
        case written(String)
        /// The lease on this key was renewed.
        case renewed(String)
        /// A get returned these keys, each with its version (the number of times it's been written).
        case found([String: Int64])
        /// The watch reported a change to this key.
        case event(String, revision: Revision)
        /// A get in the run's final step went unanswered.
        case noReply
    }

    let member: MemberID
    let content: Content

    var isForGet: Bool {
        guard case .found = content else { return false }
        return true
    }
}

/// A broken guarantee, as observed by the client.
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
        /// The watch skipped this revision.
        case skipped(Revision)
    }

    let kind: Kind
    let key: String
    /// The member whose reply, or failure to reply, revealed the anomaly.
    let member: MemberID
    /// The index of the step in which the client got the guarantee.
    let guaranteedAt: Int
    /// The index of the step in which the client saw it broken.
    let detectedAt: Int
}

/// The only client of a `SteppedCluster`. It has at most one lease and one watch.
final class VerifyingClient {
    /// The lease's time to live (TTL).
    static let leaseSeconds = 5
    private static let leaseID: LeaseID = 1

    /// The index of the current step, set by the cluster.
    var step = 0
    /// The simulated time in milliseconds, set by the cluster.
    var now = 0
    /// The replies received during the current step.
    var replies: [ClientReply] = []
    /// The first anomaly detected, if any.
    private(set) var anomaly: ClientAnomaly?
    /// The member serving the watch. Nil if no watch is open.
    var watchedMember: MemberID?

    /// A key that must exist, because its write or lease renewal was acknowledged in `step`.
    private struct Guarantee {
        let key: String
        let step: Int
        /// The earliest time its lease may expire, in milliseconds. Nil if it has no lease.
        let expiresAt: Int?
    }

    private struct PendingRequest {
        let call: RunStep.Call
        let key: String
        let member: MemberID
        let sentAt: Int
        /// The guarantees at the time of sending. A get is allowed to miss writes that were acknowledged later.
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

    /// The encoded request that starts watching all keys, or resumes after the last event.
    var watchRequest: ByteSlice {
        let create = WatchCreateRequest(key: [0], rangeEnd: [0], startRevision: watch?.revision.next ?? .zero)
        return WatchRequest(requestUnion: .createRequest(create)).encoded()
    }

    // MARK: Replies

    /// Handles the encoded response to a successful request.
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

    /// Handles an encoded watch response. The watch covers all keys, so it must see an event for every revision.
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

    /// Records an anomaly unless the put of `key` has been acknowledged. Availability is expected from step 0 on.
    func expectReply(for key: String, from member: MemberID) {
        if !wasAcknowledged(key) { recordAnomaly(.unanswered, key, by: member, guaranteedAt: 0) }
    }

    private func recordAnomaly(_ kind: ClientAnomaly.Kind, _ key: String, by member: MemberID, guaranteedAt: Int) {
        guard anomaly == nil else { return }
        anomaly = ClientAnomaly(kind: kind, key: key, member: member, guaranteedAt: guaranteedAt, detectedAt: step)
    }
}
