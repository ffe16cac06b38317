// WatchRequests.swift: the requests on a watch stream: create, cancel and progress.
//
// Responses to requests are sent on the same stream as the events. The order between them is defined:
//
//     create    One response with `created`, before any event of the watcher. Its header has the store's revision,
//               and a watcher without a start revision receives all events after it. If the watcher cannot be
//               created, the response has `created`, `canceled` and the ID -1.
//     cancel    One response with `canceled`. No event of the watcher follows it. An unknown ID gets no response.
//     progress  One response with the ID -1, if the stream has watchers and all of them have received all events.
//               Otherwise there is no response, and the client must send the request again.
//
// WATCH IDS. If the client sends 0, the server chooses: it counts up from 0 and skips IDs in use. Any other ID is
// chosen by the client.
//
// WATCHERS THAT START IN THE FUTURE. Suppose a client watches from revision 50, and the store is at 40. A progress
// response with revision 40 would make the client resume at 41 after a reconnect and receive events that it does not
// want, so no progress is reported before the start revision, as in etcd since 3.5.8.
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
    /// Handles one request. A watcher is not created if there is an `error`, because the user may not read its keys.
    /// Throws if the message cannot be decoded; the stream must then be closed.
    package mutating func request(
        _ message: ByteView, on id: WatchStreamID, unless error: APIError? = nil, _ store: borrowing Store,
        _ header: HeaderFields, _ budget: inout Budget
    ) throws(WireError) {
        guard let stream = streams.find(id) else { return }
        switch try WatchRequest(decoding: message).requestUnion {
        case .createRequest(let request):
            if let error { return refuse(error.watchText, on: stream, store, header) }
            create(request, on: stream, store, header)
            for row in excessWatchers() { cancel(row, because: .noMemory, store, header) }
        case .cancelRequest(let request):
            if let row = watchers.find(request.watchID, on: stream) { cancel(row, because: nil, store, header) }
        case .progressRequest: sendProgress(on: stream, header, &budget)
        case nil: break
        }
    }

    // MARK: Create

    /// The reasons for not creating a watcher, or for ending one, with etcd's messages.
    private enum Rejection: String {
        case emptyRange = "mvcc: watcher range is empty"
        case duplicateID = "mvcc: duplicate watch ID provided on the WatchStream"
        case compacted = "etcdserver: mvcc: required revision has been compacted"
        case tooLarge = "etcdserver: request is too large"
        case noMemory = "etcdserver: too many requests"
    }

    private mutating func create(
        _ request: WatchCreateRequest, on stream: StreamRow, _ store: borrowing Store, _ header: HeaderFields
    ) {
        let first: ByteSlice = request.key.isEmpty ? [0] : request.key
        let end = RangeEnd(request.rangeEnd.view)
        if let rejection = rejection(of: request, first, end, on: stream) {
            return refuse(rejection.rawValue, on: stream, store, header)
        }
        var response = WatchResponse(header: header.response(at: store.revision), created: true)
        response.watchID = request.watchID == 0 ? freeID(on: stream) : request.watchID
        reply(response, to: stream)

        var watcher = Watcher()
        watcher.id = response.watchID
        watcher.stream = stream
        watcher.options = options(of: request)
        watcher.range = ranges.acquire(first.view, end)
        let isSynced = request.startRevision == .zero || request.startRevision > store.revision
        watcher.next = isSynced ? max(request.startRevision, store.revision.next) : request.startRevision
        if request.startRevision > store.revision { watcher.options.insert(.startsInFuture) }
        withExtendedLifetime(request) {}
        let row = add(watcher)
        if isSynced { becomeSynced(row) } else { becomeUnsynced(row) }
        trace.emit(
            WatcherCreated(
                stream: streams[stream].id.rawValue, watcher: Int(response.watchID),
                key: TraceBytes(first.view), rangeEnd: TraceBytes(request.rangeEnd.view),
                start: request.startRevision, synced: isSynced))
    }

    private mutating func refuse(
        _ reason: String, on stream: StreamRow, _ store: borrowing Store, _ header: HeaderFields
    ) {
        reply(
            WatchResponse(
                header: header.response(at: store.revision), watchID: -1, created: true, canceled: true,
                cancelReason: reason),
            to: stream)
    }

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

    /// The next ID that is not in use on the stream. If the client has chosen hundreds of the next ones itself, the
    /// search continues at an ID that the client cannot predict.
    private mutating func freeID(on stream: StreamRow) -> Int64 {
        var attempts = 0
        var id = streams[stream].nextID
        while watchers.find(id, on: stream) != nil {
            attempts += 1
            let distance = attempts % 256 == 0 ? Int64(WatcherTable.hash(id, stream, watchers.seed)) : 1
            id = (id + distance) % (1 << 62)
        }
        streams[stream].nextID = id + 1
        return id
    }

    // MARK: Cancel

    /// Removes a watcher, and tells its client. `reason` is nil if the client has asked for it.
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

    /// Cancels an unsynced watcher whose next revisions have been compacted (Watch-W5). As in etcd, the header's revision
    /// is 0.
    mutating func cancelCompacted(
        _ row: WatcherRow, _ store: borrowing Store, _ header: HeaderFields
    ) {
        let watcher = watchers[row]
        deactivate(row)
        watchers[row].state = .compacted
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
    /// The reason for a watcher's end. Go prints errors of gRPC calls in this way.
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
