// ProxiedWatcher.swift: one watcher of a client, which takes its new events from a shared watch.
//
// READ NEXT  KeepAliveBatcher.swift

internal import Bytes
internal import EtcdAPI
internal import GRPC
internal import Identifiers
internal import Protobuf
internal import Work

final class ProxiedWatcher {
    /// The size at which a response is split for a client that asks for fragments. It is a member's default.
    private static let fragmentBytes = threshold(3 << 19, atLeast: 100)

    let sharingKey: SharedWatchKey
    /// Nil until a member has accepted the watcher.
    var id: Int64?
    /// Nil while the watcher is paused.
    var source: SharedWatch?
    /// The first revision whose events the client has not received. Zero, at first, means "from now on".
    private(set) var next: Revision
    /// Of the latest response.
    private(set) var header: ResponseHeader?
    private let request: WatchCreateRequest
    private let stream: ProxiedWatchCall

    init(_ request: WatchCreateRequest, of stream: ProxiedWatchCall) {
        self.request = request
        self.stream = stream
        sharingKey = SharedWatchKey(stream.proxy.namespace.watch(request), of: Caller(stream.call))
        next = request.startRevision
    }

    func open() { SharedWatch.open(for: self, in: stream.proxy.namespace, stream.proxy.watches) }

    // MARK: What its watch reports

    /// A member has created the watch, for the first time or after a failure. `first` is the watch's `next`.
    func created(_ header: ResponseHeader, next first: Revision) {
        if id == nil {
            self.header = header
            next = first
            stream.accept(self, requestedID: request.watchID)
        }
        moved()
    }

    /// The new member has not received the progress request that the client may be waiting for.
    func moved() { if let id, stream.awaitsProgress(of: id) { source?.requestProgress() } }

    func confirmed(_ header: ResponseHeader) { if let id { stream.confirm(id, header) } }

    func lacksLeader() { if stream.call.requiresLeader { stream.call.finish(.noLeader) } }

    /// `response` is the one with which a member has ended the watch.
    func failed(_ status: GRPCStatus, _ response: WatchResponse?) {
        guard let response else { return stream.call.finish(status) }
        if id == nil { return stream.reject(with: response) }
        if response.compactRevision != .zero { return stream.end(self, response) }
        // The token was valid when the watch began. After this error, a client logs in and continues where it was.
        stream.call.finish(GRPCStatus(.unavailable, "the proxy cannot continue a watch: \(response.cancelReason)"))
    }

    func deliver(_ batch: EventBatch) {
        guard let id else { return }
        guard !stream.isBlocked, stream.hasMemory(for: batch) else {
            // No earlier event is missing, so a compaction before this one does no harm.
            next = max(next, batch.events.first?.revision ?? next)
            return stream.pause(self)
        }
        guard let last = batch.events.last else { return notify(id, of: batch.header) }
        let unseen = batch.events.drop { $0.revision < next }
        guard !unseen.isEmpty else { return }
        header = batch.header
        next = last.revision.next
        if unseen.count == batch.events.count, !request.fragment || batch.encoded.count <= Self.fragmentBytes {
            // Two encoded messages after each other are one message with the fields of both.
            return stream.call.send {
                $0.append(batch.encoded)
                WatchResponse(watchID: id).encode(into: &$0)
            }
        }
        send(unseen, to: id)
    }

    private func notify(_ id: Int64, of progress: ResponseHeader) {
        guard progress.revision.next >= next else { return }
        header = progress
        next = progress.revision.next
        if request.progressNotify { stream.call.send(WatchResponse(header: progress, watchID: id)) }
    }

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
