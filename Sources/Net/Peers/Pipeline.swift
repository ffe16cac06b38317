// Pipeline.swift: sends Raft messages to a peer by POST when there's no stream to carry them.
//
// Messages normally travel on long-lived streams, but only the receiver can open those (Peers.swift). Until it does, we
// fall back on what etcd calls the pipeline, which costs a whole HTTP request per message:
//
//     POST /raft          body: one Message          204: received
//                                                    anything else: rejected (PeerRejection.swift)
//
// Messages wait in a bounded queue, and up to four requests are in flight at once. Each uses its own connection, so
// messages can arrive out of order, which Raft tolerates.
//
// A request is never retried. If the connection breaks, the peer may still have received the message, and a forwarded
// proposal must not be proposed twice.
//
// READ NEXT  SnapshotSender.swift

internal import Bytes
internal import HTTP
internal import Identifiers
internal import Protobuf
internal import RaftMessages
internal import Trace

/// The queue of messages to POST to one peer.
final class Pipeline {
    /// An encoded message that's queued or in flight.
    private struct Post {
        let type: MessageType
        /// The message's sequence number in this pipeline, which identifies it in traces.
        let position: UInt64
        let body: ByteSlice
    }

    /// The message types that linearizable reads generate. A newer one makes an older one of the same type redundant
    /// (Raft/Reads.swift).
    private static let replaceableTypes: [MessageType] = [.heartbeat, .heartbeatResp, .readIndex, .readIndexResp]

    private unowned let peer: Peer
    /// Traces treat all of the pipeline's requests as one connection, with this ID.
    private let connectionID = ConnectionID.random()
    private var lastPosition: UInt64 = 0
    private var queue: [Post] = []
    private var postsInFlight = 0
    /// The total size of the messages that are queued or in flight.
    private var pendingBytes = 0
    private var isStopped = false

    init(to peer: Peer) { self.peer = peer }

    /// Whether appends and proposals should wait. A half-full queue counts as congested, which leaves room for the
    /// messages that don't wait, such as votes and heartbeats.
    var isCongested: Bool {
        queue.count >= peer.transport.options.maxQueuedPosts / 2
            || pendingBytes >= peer.transport.options.congestionThresholdBytes
    }

    func stop() {
        isStopped = true
        queue = []
    }

    /// Queues a message and returns its trace name. Drops it and returns nil if the queue is full or the peer has no
    /// usable URL.
    func send(_ message: Message) -> MessageName? {
        guard queue.count < peer.transport.options.maxQueuedPosts, peer.address != nil else { return nil }
        lastPosition += 1
        let post = Post(type: message.type, position: lastPosition, body: message.encoded())
        pendingBytes += post.body.count

        // Reads can produce messages faster than we can post them, and would crowd out the writes if all were queued.
        if Self.replaceableTypes.contains(post.type), let index = queue.firstIndex(where: { $0.type == post.type }) {
            pendingBytes -= queue[index].body.count
            queue[index] = post
        } else {
            queue.append(post)
        }
        postNext()
        return MessageName(connectionID, lastPosition)
    }

    /// Posts the first queued message, unless too many are in flight. Runs again whenever a request finishes.
    private func postNext() {
        guard !isStopped, !queue.isEmpty else { return }
        guard postsInFlight < peer.transport.options.maxConcurrentPosts, let address = peer.address else { return }

        let post = queue.removeFirst()
        postsInFlight += 1
        let headers = peer.transport.identity.requestHeaders(naming: connectionID, position: post.position)
        address.client.fetch(
            "POST", "/raft", fields: headers + [("Content-Type", "application/protobuf")], body: post.body,
            mayRepeat: false, timeout: peer.transport.options.postTimeout
        ) { [weak self] reply in
            guard let self, !isStopped else { return }
            postsInFlight -= 1
            pendingBytes -= post.body.count
            handleReply(reply, to: post, from: address)
            postNext()
            peer.resumeSending()
        }
    }

    private func handleReply(_ reply: HTTPReply, to post: Post, from address: PeerAddress) {
        switch reply {
        case .reply(PeerStatus.noContent, _, _): peer.counters.sentBytes += UInt64(post.body.count)
        case .reply(let status, let head, let body):
            let rejection = PeerRejection(head: head, body: body.view)
            if rejection.provesRemoval(from: peer.transport.identity.cluster, head: head) {
                return peer.transport.reportOwnRemoval(claimedBy: peer.id)
            }
            peer.transport.checkClusterID(of: peer.id, head)
            peer.recordFailure(address, because: "rejected a message with status \(status): \(rejection.reason)")
            peer.reportLostMessages()
        case .failed(let reason, _):
            peer.recordFailure(address, because: reason)
            peer.reportLostMessages()
        }
    }
}
