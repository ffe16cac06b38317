// WatchRequests.swift: handling create, cancel and progress requests on a watch stream.
//
// One stream carries the events for many watchers as well as the responses to the client's requests. The client tells
// them apart by watch ID, and relies on their order:
//
//     create    One response with `created` set, ahead of any of the watcher's events. Its header has the store's
//               revision, and a watcher with no start revision gets every event after that. If the request is
//               rejected, the response has both `created` and `canceled` set, and the ID -1.
//     cancel    One response with `canceled` set, and no more events after it. An unknown ID gets no response.
//     progress  Asks "which revision am I up to?" One response with the ID -1, if the stream has watchers and
//               they're all up to date. Otherwise there may be none, and the client has to ask again.
//
// None of this goes through Raft. A watcher exists only on the member that its client is connected to.
//
// IN ETCD    server/etcdserver/api/v3rpc/watch.go: serverWatchStream.
// READ NEXT  WatchChanges.swift: where events come from.

package import Bytes
import Containers
package import EtcdAPI
import Identifiers
package import MVCC
package import Protobuf
import Trace
package import Work

extension WatchHub {
    /// Handles one request from the client. Pass an `error` to reject a create request, for example because the user
    /// isn't allowed to read the keys. Throws if the message can't be decoded, and the caller must then close the
    /// stream.
    package mutating func request(
        _ message: ByteView, on id: WatchStreamID, unless error: APIError? = nil, _ store: borrowing Store,
        _ header: HeaderFields, _ budget: inout Budget
    ) throws(WireError) {
        guard let stream = streams.find(id) else { return }
        switch try WatchRequest(decoding: message).requestUnion {
        case .createRequest(let request):
            if let error { return reject(error.watchText, on: stream, store, header) }
            create(request, on: stream, store, header)

            // If that exceeded the memory limit for watchers, evict some from the client that uses the most.
            for row in excessWatchers() { cancel(row, because: .noMemory, store, header) }
        case .cancelRequest(let request):
            if let row = watchers.find(request.watchID, on: stream) { cancel(row, because: nil, store, header) }
        case .progressRequest: requestProgress(on: stream, store, header, &budget)
        case nil: break
        }
    }

    // MARK: Create

    /// Why a watcher was rejected or canceled. The messages match etcd's.
    private enum Rejection: String {
        case emptyRange = "mvcc: watcher range is empty"
        case duplicateID = "mvcc: duplicate watch ID provided on the WatchStream"
        case compacted = "etcdserver: mvcc: required revision has been compacted"
        case tooLarge = "etcdserver: request is too large"
        case noMemory = "etcdserver: too many requests"
    }

    /// Creates a watcher, synced or unsynced depending on its start revision, or tells the client why it can't.
    private mutating func create(
        _ request: WatchCreateRequest, on stream: StreamRow, _ store: borrowing Store, _ header: HeaderFields
    ) {
        // Keys can't be empty, so an empty one stands for the smallest possible key, a single zero byte.
        let first: ByteSlice = request.key.isEmpty ? [0] : request.key
        let end = RangeEnd(request.rangeEnd.view)
        if let rejection = rejection(of: request, first, end, on: stream) {
            return reject(rejection.rawValue, on: stream, store, header)
        }

        // The client can pick the watch ID itself, or send 0 to have us assign one.
        guard let id = request.watchID == 0 ? assignID(on: stream) : request.watchID else {
            return reject(Rejection.duplicateID.rawValue, on: stream, store, header)
        }

        // Acknowledge first, so the client learns the ID before any event carries it.
        let response = WatchResponse(header: header.response(at: store.revision), watchID: id, created: true)
        reply(response, to: stream)
        streams[stream].minimumProgress = store.revision

        var watcher = Watcher()
        watcher.id = response.watchID
        watcher.stream = stream
        watcher.options = options(of: request)
        watcher.range = ranges.acquire(first.view, end)

        // Decide where the watcher starts. Say the store is at revision 40:
        //
        //     start 0 ("from now on")   synced, next 41
        //     start 50                  synced, next 50: it has missed nothing, and `notify` skips it until then
        //     start 30                  unsynced, next 30: `catchUp` replays 30 to 40, unless we've compacted past 30
        //
        // "Now" is the store's revision, which we just put in the header. `notified` may still be at 38, and starting
        // from there would send the client writes from before its watch.
        let isSynced = request.startRevision == .zero || request.startRevision > store.revision
        watcher.next = isSynced ? max(request.startRevision, store.revision.next) : request.startRevision
        if request.startRevision > store.revision { watcher.options.insert(.startsInFuture) }
        withExtendedLifetime(request) {}  // `end` is a view of the request's bytes.

        // No events go out yet. The member calls `notify` and `catchUp` at the end of its turn (Watching.swift).
        let row = add(watcher)
        if isSynced { becomeSynced(row) } else { becomeUnsynced(row) }
        trace.emit(
            WatcherCreated(
                stream: streams[stream].id.rawValue, watcher: Int(response.watchID),
                key: TraceBytes(first.view), rangeEnd: TraceBytes(request.rangeEnd.view),
                start: request.startRevision, synced: isSynced))
    }

    /// Tells the client that its create request was rejected.
    private mutating func reject(
        _ reason: String, on stream: StreamRow, _ store: borrowing Store, _ header: HeaderFields
    ) {
        reply(
            WatchResponse(
                header: header.response(at: store.revision), watchID: -1, created: true, canceled: true,
                cancelReason: reason),
            to: stream)
    }

    /// Validates a create request. Returns nil if the watcher can be created.
    private func rejection(
        of request: WatchCreateRequest, _ first: ByteSlice, _ end: RangeEnd, on stream: StreamRow
    ) -> Rejection? {
        if request.startRevision < .zero { return .compacted }
        if max(first.count, request.rangeEnd.count) > KeyArena.maximumLength { return .tooLarge }
        if case .before(let end) = end, end <= first.view { return .emptyRange }
        if request.watchID != 0, watchers.find(request.watchID, on: stream) != nil { return .duplicateID }
        let bytes = Self.bytesPerWatcher + first.count + request.rangeEnd.count
        return mayAddWatcher(ofBytes: bytes, to: stream) ? nil : .noMemory
    }

    private func options(of request: WatchCreateRequest) -> WatcherOptions {
        var options: WatcherOptions = []
        if request.prevKV { options.insert(.prevKV) }
        if request.fragment { options.insert(.fragment) }
        if request.progressNotify { options.insert(.progress) }
        for filter in request.filters {
            if filter == .noput { options.insert(.noPuts) }
            if filter == .nodelete { options.insert(.noDeletes) }
        }
        return options
    }

    /// Assigns a watch ID that isn't in use on this stream, normally by counting up from 0. Returns nil if the client's
    /// own IDs make that too hard.
    private mutating func assignID(on stream: StreamRow) -> Int64? {
        // Skip IDs that the client picked itself.
        for _ in 0..<256 {
            let id = streams[stream].nextID
            streams[stream].nextID += 1
            if watchers.find(id, on: stream) == nil { return id }
        }

        // It could have taken a million in a row, and trying them all would stall other requests. Jump past its highest
        // one instead, as long as that leaves room to keep counting.
        guard streams[stream].highestID < .max - (1 << 48) else { return nil }
        streams[stream].nextID = streams[stream].highestID + 1
        return assignID(on: stream)
    }

    // MARK: Cancel

    /// Removes a watcher and tells its client. `reason` is nil if the client asked to cancel.
    private mutating func cancel(
        _ row: WatcherRow, because reason: Rejection?, _ store: borrowing Store, _ header: HeaderFields
    ) {
        let id = watchers[row].id
        let stream = watchers[row].stream
        remove(row)
        reply(
            WatchResponse(
                header: header.response(at: store.revision), watchID: id, canceled: true,
                cancelReason: reason?.rawValue ?? ""),
            to: stream)
        trace.emit(
            WatcherCancelled(
                stream: streams[stream].id.rawValue, watcher: Int(id),
                why: reason == nil ? "the client asked for it" : "another client needs its memory"))
    }

    /// Cancels an unsynced watcher because the history it needs has been compacted (Watch-W5).
    mutating func cancelCompacted(
        _ row: WatcherRow, _ store: borrowing Store, _ header: HeaderFields
    ) {
        // Stop the events but keep the ID reserved, as etcd does. If the client cancels this watcher too, it still gets
        // a response, and its request can't hit a new watcher that has reused the ID.
        let watcher = watchers[row]
        deactivate(row)
        watchers[row].state = .compacted

        // Tell the client the oldest revision it can still watch from. It typically rereads its keys and starts a new
        // watch. The header's revision is 0, as in etcd.
        reply(
            WatchResponse(
                header: header.response(at: .zero), watchID: watcher.id, canceled: true,
                compactRevision: store.compacted),
            to: watcher.stream)
        trace.emit(
            WatcherCancelled(
                stream: streams[watcher.stream].id.rawValue, watcher: Int(watcher.id),
                why: "the events that it has not received yet are compacted", compacted: store.compacted))
    }
}

extension APIError {
    /// This error as a cancel reason, formatted the way Go prints gRPC errors.
    fileprivate var watchText: String {
        let code =
            switch self {
            case .invalidAuthToken: "Unauthenticated"
            case .userEmpty, .authOldRevision: "InvalidArgument"
            case .tooManyRequests: "Unavailable"
            default: "PermissionDenied"
            }
        return "rpc error: code = \(code) desc = \(text)"
    }
}
