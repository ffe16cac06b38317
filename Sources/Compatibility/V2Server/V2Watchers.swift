// V2Watchers.swift: delivers events to v2 clients that are long polling with `wait=true`.
//
// Each waiting client is a cursor into the shared event history (NodeHistory.swift). It's idle until a matching event
// arrives. Then it's due, which means queued for delivery, until it has caught up:
//
//     idle --an event concerns it--> due --its turn--> send the next event --> end the response
//       ^                             ^                        |
//       |                             +----- stream=true ------+
//       +------------------ no further event ------------------+
//
// A slow client costs little memory, because its events stay in the history and large ones are sent in chunks. If its
// next event is evicted from the history, we end the response, and its next request gets v2 error code 401.
//
// READ NEXT  V2Cluster.swift

internal import Bytes
import Containers
internal import EtcdServer
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Member
internal import V2API

final class V2Watchers {
    /// One watching client and its position in the history.
    final class Waiter {
        fileprivate let exchange: HTTPExchange
        fileprivate let request: KeyRequest
        /// The index of the first event that it may receive.
        fileprivate var next: Revision
        /// How much of that event it has received, if it is a large one.
        fileprivate var sentBytes = 0
        /// Whether it has nothing to send, because it has caught up or ended.
        fileprivate var isIdle = false
        /// Whether it's in `due`.
        fileprivate var isQueued = false
        /// False once the client has closed its sending side (see `stopWaiting`).
        fileprivate var mayWait = true

        fileprivate init(_ exchange: HTTPExchange, _ request: KeyRequest, from next: Revision) {
            self.exchange = exchange
            self.request = request
            self.next = next
        }
    }

    /// One turn of the event loop serves this many waiters, or sends this many bytes.
    private static let waitersPerTurn = 100
    private static let bytesPerTurn = 1 << 20

    private let loop: EventLoop
    private var history = NodeHistory(from: .zero)
    /// All waiters, by the path they watch.
    private var waiters: [NodePath: [ObjectIdentifier: Waiter]] = [:]
    /// The waiters that may have an event to send, in the order we'll serve them.
    private var due = Queue<Waiter>()
    private lazy var timer = Timer(on: loop) { [unowned self] in serveDue() }
    private(set) var count = 0

    init(on loop: EventLoop) { self.loop = loop }

    /// Starts a watch. The response headers are sent immediately, and the body follows when there's an event.
    func add(_ call: V2Call, _ request: KeyRequest) {
        let current = call.server.member.revision
        let next = request.waitIndex > 0 ? Revision(rawValue: request.waitIndex) : current.next
        call.service.requests.watchRequests += 1
        do { try history.checkContains(next) } catch { return call.respond(error.response(at: current)) }
        let headers = [(":status", "200"), ("content-type", "application/json"), ("x-etcd-index", "\(current)")]
        call.exchange.start(HeaderList(headers + call.fields + call.raftFields))
        guard call.server.shutdown.signal == nil, !call.exchange.isEnded else { return call.exchange.finish() }
        call.exchange.outputUse = .events
        let waiter = Waiter(call.exchange, request, from: next)
        waiter.mayWait = !call.hasClientClosed
        call.waiter = waiter
        waiters[request.path, default: [:]][ObjectIdentifier(waiter)] = waiter
        count += 1
        wake(waiter)
    }

    func remove(_ waiter: Waiter) {
        guard waiters[waiter.request.path]?.removeValue(forKey: ObjectIdentifier(waiter)) != nil else { return }
        count -= 1
        if waiters[waiter.request.path]?.isEmpty == true { waiters[waiter.request.path] = nil }
    }

    /// Queues a waiter for delivery unless it's idle. Also call this when its send buffer drains.
    func wake(_ waiter: Waiter) {
        guard !waiter.isIdle, !waiter.isQueued else { return }
        waiter.isQueued = true
        if due.isEmpty { timer.start(after: 0) }
        due.append(waiter)
    }

    /// Ends the response once existing events are delivered. We can only tell whether a half-closed client is gone by
    /// writing to it, and another event may never come.
    func stopWaiting(_ waiter: Waiter) {
        waiter.mayWait = false
        if waiter.isIdle { end(waiter) }
    }

    /// Call this when the server shuts down.
    func endAll() { for waiter in waiters.values.flatMap(\.values) { end(waiter) } }

    // MARK: Events

    /// Records an event and wakes the matching waiters: on its path, on an ancestor, or inside a deleted directory.
    func publish(_ entry: NodeHistory.Entry) {
        history.append(entry)
        var paths = (0...entry.path.depth).map(entry.path.prefix)
        if entry.removesDirectory { paths += waiters.keys.filter { $0.starts(with: entry.path) } }
        for path in paths {
            for waiter in (waiters[path] ?? [:]).values where waiter.isIdle && waiter.next <= entry.index {
                guard entry.concerns(path, isRecursive: waiter.request.isRecursive) else { continue }
                waiter.isIdle = false
                waiter.next = entry.index
                wake(waiter)
            }
        }
    }

    /// Forgets the history, because events before `start` were missed.
    func restart(from start: Revision) {
        history = NodeHistory(from: start)
        for waiter in waiters.values.joined() where waiter.value.next < start {
            waiter.value.isIdle = false
            wake(waiter.value)
        }
    }

    /// Serves queued waiters up to the per-turn limits, and schedules another turn if any remain.
    private func serveDue() {
        var bytes = 0
        for _ in 0..<Self.waitersPerTurn where bytes < Self.bytesPerTurn {
            guard let waiter = due.popFirst() else { return }
            waiter.isQueued = false
            bytes += serve(waiter)
        }
        if !due.isEmpty { timer.start(after: 0) }
    }

    /// Sends the next event or a part of it, if there is one. Returns its size.
    private func serve(_ waiter: Waiter) -> Int {
        let exchange = waiter.exchange
        let request = waiter.request

        // Skip a client whose send buffer is full. It's woken again when the buffer drains.
        guard !exchange.isEnded, exchange.outgoingBytes < InternalReply.longBytes else { return 0 }

        // Find its next event. If it has fallen behind the history, it may have missed some, so end the watch.
        guard waiter.next >= history.start else {
            end(waiter)
            return 0
        }
        guard let entry = history.first(for: request.path, isRecursive: request.isRecursive, from: waiter.next) else {
            if waiter.mayWait { waiter.isIdle = true } else { end(waiter) }
            return 0
        }

        // Send one chunk, and only move the cursor past the event once all of it has gone out.
        let rest = entry.line.view.dropFirst(waiter.sentBytes)
        let part = rest.prefix(min(rest.count, InternalReply.longBytes))
        let isComplete = part.count == rest.count
        if isComplete {
            waiter.next = entry.index.next
            waiter.sentBytes = 0
        } else {
            waiter.next = entry.index
            waiter.sentBytes += part.count
        }
        exchange.send(part)
        if request.streams || !isComplete { wake(waiter) } else { end(waiter) }
        return part.count
    }

    /// Ends the response. In the middle of an event we reset it, so truncated JSON doesn't look like a success.
    private func end(_ waiter: Waiter) {
        waiter.isIdle = true
        remove(waiter)
        if waiter.sentBytes > 0 { waiter.exchange.reset(.cancel) } else { waiter.exchange.finish() }
    }
}
