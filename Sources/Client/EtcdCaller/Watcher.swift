// Watcher.swift: a watch that resumes without gaps or duplicates after losing its connection.
//
// Every change has a revision, and revisions only increase. So the client needs to remember just one number, the
// revision it expects next:
//
//     member A    created at 7    events 8, 9    (fails)
//     client      next: 8         next: 10        |
//     member B                                    watch from 10    events 10, 11, ...
//
// Member B sends all events from revision 10 on, including those that happened while the client had no connection.
// Since all members have the same history, it does not matter that B is a different one.
//
//     the client receives                  the revision that it expects next
//     the start of a watch from "now"      the one after the current revision, which the response names
//     events                               the one after the last event
//     a progress notification              the one after the revision that it names: no earlier events are missing
//     the reply to `requestProgress`       no change, because before 3.5.8 etcd sends it even if events are missing
//
// The watch ends with an error if it cannot continue without a gap: the history that it needs was deleted by a
// compaction. The caller then has to read all keys and start a new watch from there.
//
// SHOWN BY  EtcdCallerTests
// READ NEXT  PastEvents.swift

internal import Bytes
package import EtcdAPI
package import GRPC
package import Identifiers
internal import Protobuf

extension EtcdCaller {
    /// Watches the keys that `request` describes. `received` gets the responses of the members: one each time the watch
    /// was created or continued (`created` is set), and then the events. After an error, it is not called again. It is
    /// only called while the event loop runs. A proxy passes the token of its own client in `fields`.
    @discardableResult
    package func watch(
        _ request: WatchCreateRequest, fields: [(String, String)] = [], requiresLeader: Bool = true,
        received: @escaping (Result<WatchResponse, GRPCStatus>) -> Void
    ) -> Watcher {
        let watcher = Watcher(request, of: self, fields: fields, requiresLeader: requiresLeader, report: received)
        watcher.open()
        return watcher
    }
}

/// A stream that carries a single watch, and tracks the revision to resume from.
package final class Watcher: ResumableStream {
    /// The request that each attempt sends. We advance its `startRevision` as responses arrive.
    private var request: WatchCreateRequest
    private let report: (Result<WatchResponse, GRPCStatus>) -> Void
    /// The response in which a member canceled the watch, if one did.
    package private(set) var lastResponse: WatchResponse?
    /// The first events of a response that the member has split into several messages.
    private var fragments: [Event] = []

    fileprivate init(
        _ request: WatchCreateRequest, of client: EtcdCaller, fields: [(String, String)], requiresLeader: Bool,
        report: @escaping (Result<WatchResponse, GRPCStatus>) -> Void
    ) {
        self.request = request
        self.report = report
        super.init("/etcdserverpb.Watch/Watch", of: client, fields: fields, requiresLeader: requiresLeader)
    }

    /// The first revision whose events were not reported yet. Zero until a watch from "now" was created.
    package var next: Revision { request.startRevision }

    /// Asks the member to confirm that no event is missing. It replies with a response without events, whose revision
    /// is the current one.
    package func requestProgress() { send(WatchRequest(requestUnion: .progressRequest(WatchProgressRequest()))) }

    override func opened() {
        fragments = []
        send(WatchRequest(requestUnion: .createRequest(request)))
    }

    override func failed(_ status: GRPCStatus) { report(.failure(status)) }

    override func received(_ message: ByteView) {
        do throws(WireError) {
            handle(try WatchResponse(decoding: ByteSlice(copying: message)))
        } catch { end(GRPCStatus(.internal, "the server's response is malformed: \(error)")) }
    }

    private func handle(_ response: WatchResponse) {
        if response.compactRevision > .zero || response.canceled { lastResponse = response }
        if response.compactRevision > .zero { return end(GRPCStatus(.outOfRange, APIError.compacted.text)) }
        if response.canceled { return canceled(response.cancelReason) }
        succeeded()

        // A large response arrives in fragments. Only advance and report once we have all of them.
        fragments += response.events
        guard !response.fragment else { return }
        var reassembled = response
        reassembled.events = fragments
        fragments = []
        if let next = revisionAfter(reassembled) { request.startRevision = next }
        report(.success(reassembled))
    }

    /// Handles a member canceling the watch, for example because the user may not read the keys or the token expired.
    private func canceled(_ reason: String) {
        // The reason can be a formatted gRPC status, "rpc error: code = ... desc = MESSAGE". Extract the message to see
        // whether a new token would help.
        let error = reason.firstRange(of: "desc = ").map { String(reason[$0.upperBound...]) } ?? reason
        if !logInAgain(after: GRPCStatus(.unauthenticated, error)) { end(GRPCStatus(.cancelled, reason)) }
    }

    /// Returns the revision to expect after a response, following the table in the file header. Nil if it's unchanged.
    private func revisionAfter(_ response: WatchResponse) -> Revision? {
        if let last = response.events.last { return last.kv?.modRevision.next }

        // A reply to `requestProgress` has watch ID -1, because it's addressed to the whole stream.
        if response.watchID == -1 { return nil }

        // If the watch starts in the past, its events are still to come, so we mustn't skip to the current revision.
        if response.created, request.startRevision > .zero { return nil }
        return response.header.map { max($0.revision.next, request.startRevision) }
    }
}
