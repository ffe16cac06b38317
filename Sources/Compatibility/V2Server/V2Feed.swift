// V2Feed.swift: watches the whole v2 tree with one v3 watch, and converts its changes into v2 events.
//
//     v3 watch --> messages --> one event for each revision --> look up the node one revision earlier --> history
//
// The lookup provides `prevNode`, and distinguishes the expiry of a node from that of an orphan. The watch could
// deliver the previous values itself, but would then also deliver those of a million keys in a deleted directory.
//
// The member sends further messages only after `watchDrained`, so the queue here is bounded like that of any client.
//
// READ NEXT  V2Watchers.swift

internal import Bytes
import Containers
internal import EtcdAPI
internal import EtcdServer
internal import EventLoop
internal import Files
internal import GRPC
internal import Identifiers
internal import MVCC
internal import Member
internal import Protobuf
internal import V2API
internal import Watch

final class V2Feed {
    /// How long the feed may run before it yields to the event loop, in nanoseconds.
    private static let timeSlice: UInt64 = 2_000_000

    private unowned let server: EtcdServer
    private let watchers: V2Watchers
    /// Our v3 watch stream. Zero until the first one is opened.
    private var stream = WatchStreamID(rawValue: 0)
    /// Watch responses that haven't been decoded yet.
    private var messages = Queue<InternalReply>()
    /// The unprocessed events from the current message.
    private var events: ArraySlice<NodeEvent> = []
    /// Whether processing is under way or scheduled, so a new message only needs to be queued.
    private var isWorking = false
    private var sliceStartedAt: UInt64 = 0
    private lazy var resumeTimer = Timer(on: server.loop) { [unowned self] in resume() }
    /// Earlier events happened before this process started, so the statistics do not count them.
    private let firstRevision: Revision
    /// The revision up to which it's safe to compact without removing history that the feed still needs.
    private(set) var position = Revision.zero
    /// How many nodes have expired since this process started.
    private(set) var expiries = 0

    init(of server: EtcdServer, _ watchers: V2Watchers) {
        self.server = server
        self.watchers = watchers
        firstRevision = server.member.revision.next

        // Start in the past, to rebuild the recent history after a restart.
        open(from: Revision(rawValue: firstRevision.rawValue - Int64(NodeHistory.maximumEvents)))
    }

    /// Begins a new history at this revision, or at the first one whose predecessor is not compacted.
    private func open(from requested: Revision) {
        let start = max(requested, server.member.compacted.next, Revision(rawValue: 1))
        messages = Queue()
        events = []
        watchers.restart(from: start)
        server.prepareForInput()
        if stream.rawValue != 0 { server.member.closeWatch(stream) }
        stream = server.handlers.newWatchStream()
        let create = WatchCreateRequest(
            key: V2Keys.watched.lowerBound, rangeEnd: V2Keys.watched.upperBound, startRevision: start)
        server.member.openWatch(stream)
        send(WatchRequest(requestUnion: .createRequest(create)))
    }

    /// Advances `position` over revisions without events. The member responds only if it has sent all events.
    func requestProgress() {
        server.prepareForInput()
        send(WatchRequest(requestUnion: .progressRequest(WatchProgressRequest())))
    }

    private func send(_ request: WatchRequest) {
        let message = request.encoded()
        withExtendedLifetime(message) {
            server.member.watchRequest(stream, message.view, from: .server, into: &server.output)
        }
    }

    /// Queues a watch response from the member, unless it's for another stream.
    func receive(_ message: @autoclosure () -> InternalReply, on stream: WatchStreamID) {
        guard stream == self.stream else { return }
        messages.append(message())
        guard !isWorking else { return }
        isWorking = true
        // Defer the work, so that pending client responses are sent first.
        resumeTimer.start(after: 0)
    }

    private func resume() {
        sliceStartedAt = EventLoop.preciseNow
        readMore()
    }

    /// Processes the next event or message. Once there are none left, it asks the member for more.
    private func readMore() {
        guard server.shutdown.signal == nil else { return }
        guard EventLoop.preciseNow < sliceStartedAt + Self.timeSlice else { return resumeTimer.start(after: 0) }
        if let event = events.popFirst() { return complete(event) }
        if let message = messages.popFirst() { return read(message) }
        isWorking = false
        events = []
        server.prepareForInput()
        server.member.watchDrained(stream)
    }

    /// Decodes a watch response into `events`. If a compaction has canceled the watch, opens a new one.
    private func read(_ message: InternalReply) {
        server.convert(isLong: message.isLong, for: self) {
            let response = message.decoded(as: WatchResponse.self)
            // A watch ID of -1 marks the response to a progress request.
            let progress = response.watchID == -1 ? response.header?.revision : nil
            return (NodeEvent.all(in: response), response.compactRevision, progress)
        } then: { [self] decodedEvents, compacted, progress in
            events = decodedEvents[...]
            position = progress ?? position
            if compacted > .zero { open(from: compacted) }
            if events.isEmpty { resumeTimer.start(after: 0) } else { readMore() }
        }
    }

    /// Looks up the node's previous state, adds it to the event and publishes the result.
    private func complete(_ event: NodeEvent) {
        let path = event.node.path

        // The lookup needs the revision before the event, so compaction mustn't go past it.
        position = event.index.previous
        server.callMember(.txn, NodeLookup.reading(path, at: event.index.previous), as: .server, for: self) {
            [self] result in
            guard case .success(let reply) = result else {
                // The previous revision has been compacted, so the history has a gap.
                watchers.restart(from: event.index.next)
                return readMore()
            }
            let earlier = NodeLookup(path, reply.decoded(as: TxnResponse.self))
            guard let event = event.completed(with: earlier) else { return readMore() }
            if event.action == .expire { handleExpiry(event) }
            guard !earlier.legacyAuth.isEnabled else {
                // Legacy auth protects this event, even from clients that started waiting before it was enabled.
                watchers.restart(from: event.index.next)
                return readMore()
            }

            // Encode the JSON once for all watchers, on another thread if it's large.
            let isLong = reply.isLong || event.node.value?.count ?? 0 > InternalReply.longBytes
            server.convert(isLong: isLong, for: self) {
                NodeHistory.Entry(event, at: SystemClock.wallNanoseconds)
            } then: { [self] entry in
                watchers.publish(entry)
                readMore()
            }
        }
    }

    /// Every member deletes the orphans of an expired directory, because any of them may crash before it does. Only the
    /// first transaction finds something to delete.
    private func handleExpiry(_ event: NodeEvent) {
        if event.index >= firstRevision { expiries += 1 }
        guard event.node.isDirectory else { return }
        server.callMember(.txn, NodeChange.orphanCleanup(below: event.node.path), as: .server, for: self) { _ in }
    }
}
