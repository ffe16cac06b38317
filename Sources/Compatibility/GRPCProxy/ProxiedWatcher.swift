// ProxiedWatcher.swift: delivers the events of a shared watch to one client watcher.
//
// A watcher can move between upstream watches (SharedWatch.swift), so it tracks the next revision its client needs and
// skips events it has already delivered. If the client falls behind, the watcher pauses and later resumes from there.
//
// READ NEXT  KeepAliveBatcher.swift

internal import Bytes
internal import EtcdAPI
internal import GRPC
internal import Identifiers
internal import Protobuf
internal import Work

final class ProxiedWatcher {
    /// The fragment size for clients that ask for large responses to be split: 1.5 MiB, a member's default.
    private static let fragmentBytes = threshold(3 << 19, atLeast: 100)

    let sharingKey: SharedWatchKey
    /// Nil until a member has accepted the watcher.
    var id: Int64?
    /// The upstream watch that supplies our events. Nil while the watcher is paused.
    var source: SharedWatch?
    /// The first revision whose events the client has not received. Zero, at first, means "from now on".
    private(set) var next: Revision
    /// The header of the latest response.
    private(set) var header: ResponseHeader?
    private let request: WatchCreateRequest
    private let stream: ProxiedWatchCall

    init(_ request: WatchCreateRequest, of stream: ProxiedWatchCall) {
        self.request = request
        self.stream = stream
        sharingKey = SharedWatchKey(stream.proxy.namespace.watch(request), of: Caller(stream.call))
        next = request.startRevision
    }

    /// Opens a new upstream watch that starts at `next`.
    func open() { SharedWatch.open(for: self, in: stream.proxy.namespace, stream.proxy.watches) }

    // MARK: Callbacks from the shared watch

    /// A member has created the watch, for the first time or after a failure. `first` is the watch's `next`.
    func created(_ header: ResponseHeader, next first: Revision) {
        if id == nil {
            self.header = header
            next = first
            stream.accept(self, requestedID: request.watchID)
        }
        moved()
    }

    /// Resends any pending progress request after a move, since the new upstream watch hasn't received it.
    func moved() { if let id, stream.awaitsProgress(of: id) { source?.requestProgress() } }

    /// Handles the member's response to a progress request.
    func receivedProgress(_ header: ResponseHeader) { if let id { stream.recordProgress(id, header) } }

    /// Handles a prolonged outage, by ending the stream if its client requires a leader.
    func lacksLeader() { if stream.call.requiresLeader { stream.call.finish(.noLeader) } }

    /// Handles the end of the upstream watch. `response` is the member's cancellation, if it sent one.
    func failed(_ status: GRPCStatus, _ response: WatchResponse?) {
        guard let response else { return stream.call.finish(status) }
        if id == nil { return stream.reject(with: response) }
        if response.compactRevision != .zero { return stream.end(self, response) }

        // The member refused to recreate a watch it had accepted, for example because the token has expired. Reporting
        // Unavailable lets the client log in again and resume where it left off.
        stream.call.finish(GRPCStatus(.unavailable, "the proxy cannot continue a watch: \(response.cancelReason)"))
    }

    /// Sends the events the client hasn't seen yet, or pauses the watcher if its stream can't take them.
    func deliver(_ batch: EventBatch) {
        guard let id else { return }
        guard !stream.isBlocked, stream.hasMemory(for: batch) else {
            // Resume from this batch. We have all earlier events, so compacting them mustn't cancel the watch.
            next = max(next, batch.events.first?.revision ?? next)
            return stream.pause(self)
        }

        // A batch without events is a progress notification. In any other, skip the events that we already delivered
        // from a previous upstream watch.
        guard let last = batch.events.last else { return advance(id, to: batch.header) }
        let unseen = batch.events.drop { $0.revision < next }
        guard !unseen.isEmpty else { return }
        header = batch.header
        next = last.revision.next
        if unseen.count == batch.events.count, !request.fragment || batch.encoded.count <= Self.fragmentBytes {
            // Reuse the shared encoding and append our watch ID. Concatenating protobuf messages merges their fields.
            return stream.call.send {
                $0.append(batch.encoded)
                WatchResponse(watchID: id).encode(into: &$0)
            }
        }
        send(unseen, to: id)
    }

    /// Moves `next` past a progress notification, and forwards it if the client asked for those. Ignores a stale one.
    private func advance(_ id: Int64, to progress: ResponseHeader) {
        guard progress.revision.next >= next else { return }
        header = progress
        next = progress.revision.next
        if request.progressNotify { stream.call.send(WatchResponse(header: progress, watchID: id)) }
    }

    /// Encodes and sends events, splitting them into fragments if the client allows it.
    private func send(_ events: ArraySlice<Event>, to id: Int64) {
        var part = [Event]()
        var bytes = 0
        for event in events {
            if request.fragment, !part.isEmpty, bytes + event.encodedSize > Self.fragmentBytes {
                stream.call.send(WatchResponse(header: header, watchID: id, fragment: true, events: part))
                part = []
                bytes = 0
            }
            part.append(event)
            bytes += event.encodedSize
        }
        stream.call.send(WatchResponse(header: header, watchID: id, events: part))
    }
}

extension Event {
    fileprivate var revision: Revision { kv?.modRevision ?? .zero }
}
