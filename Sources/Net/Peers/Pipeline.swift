// Pipeline.swift: sends single messages to a peer with POST requests.
//
//     POST /raft          body: one Message          204: received
//                                                    403: this member was removed from the cluster
//
// etcd's protocol defines 403, but etcd 3.5 responds with 500 to a message from a removed member. PeerService.swift
// does the same.
//
// This costs more than a stream but works before the streams exist. Up to four requests are in progress at the same
// time, each on its own connection, so messages may arrive in a different order. Raft allows that.
//
// A request is never repeated. If the connection breaks, the peer may have received the message, and a forwarded
// proposal must not be proposed twice.
//
// READ NEXT  SnapshotSender.swift

internal import Bytes
internal import HTTP
internal import Identifiers
internal import Protobuf
internal import RaftMessages
internal import Trace

final class Pipeline {
    private struct Post {
        let type: MessageType
        let position: UInt64
        let body: ByteSlice
    }

    /// The messages that reads cause. A newer one makes an older one of the same type redundant (Raft/Reads.swift).
    private static let replaceable: [MessageType] = [.heartbeat, .heartbeatResp, .readIndex, .readIndexResp]

    private unowned let peer: Peer
    /// The number of the connection in traces. All POST requests to the peer share it.
    private let name = ConnectionID.random()
    private var count: UInt64 = 0
    private var queue: [Post] = []
    private var inProgress = 0
    /// The size of the messages that are queued or in progress.
    private var byteCount = 0
    private var isStopped = false

    init(to peer: Peer) { self.peer = peer }

    var isCongested: Bool {
        queue.count >= peer.transport.options.maxQueuedPosts / 2
            || byteCount >= peer.transport.options.congestionThresholdBytes
    }

    func stop() {
        isStopped = true
        queue = []
    }

    /// Returns nil if too many messages wait already.
    func send(_ message: Message) -> MessageName? {
        guard queue.count < peer.transport.options.maxQueuedPosts, peer.address != nil else { return nil }
        count += 1
        let post = Post(type: message.type, position: count, body: message.encoded())
        byteCount += post.body.count

        // Reads can produce messages faster than we can post them, and would crowd out the writes if all were queued.
        if Self.replaceable.contains(post.type), let older = queue.firstIndex(where: { $0.type == post.type }) {
            byteCount -= exchange(&queue[older], with: post).body.count
        } else {
            queue.append(post)
        }
        postNext()
        return MessageName(name, count)
    }

    private func postNext() {
        guard !isStopped, !queue.isEmpty, inProgress < peer.transport.options.maxConcurrentPosts,
            let address = peer.address
        else { return }
        let post = queue.removeFirst()
        inProgress += 1
        let fields = peer.transport.identity.requestHeaders(naming: name, position: post.position)
        address.client.fetch(
            "POST", "/raft", fields: fields + [("Content-Type", "application/protobuf")], body: post.body,
            mayRepeat: false, timeout: peer.transport.options.postTimeout
        ) { [weak self] reply in
            guard let self, !isStopped else { return }
            inProgress -= 1
            byteCount -= post.body.count
            finish(post, address, reply)
            postNext()
            peer.resumeSending()
        }
    }

    private func finish(_ post: Post, _ address: PeerAddress, _ reply: HTTPReply) {
        switch reply {
        case .reply(204, _, _): peer.counters.sentBytes += UInt64(post.body.count)
        case .reply(403, _, _): peer.transport.report(.wasRemoved)
        case .reply(let status, let head, let body):
            peer.transport.checkClusterID(of: peer.id, head)
            peer.recordFailure(
                address, because: "rejected a message with status \(status): \(body.lossyText.prefix { $0 != "\n" })")
            peer.reportLostMessages()
        case .failed(let reason, _):
            peer.recordFailure(address, because: reason)
            peer.reportLostMessages()
        }
    }
}
