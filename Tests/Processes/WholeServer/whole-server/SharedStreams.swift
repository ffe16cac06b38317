// SharedStreams.swift: a client with many watchers on one stream, as Kubernetes and Go's library have them.
//
// EtcdCaller gives each watcher a stream of its own, so it would never notice an event with the wrong ID. This client
// creates and cancels watchers, and sorts the responses by their IDs. Each watcher is checked as in Watchers.swift.
//
// READ NEXT  RawClients.swift

import Bytes
import EtcdAPI
import GRPC
import Identifiers
import Protobuf
import Simulator

extension Client {
    /// Opens a watch stream and sends it a few bursts of random requests.
    func shareStream() {
        let watchers = SharedStream(of: self)
        let stream = OpenStream("/etcdserverpb.Watch/Watch", watchers.nextRequest(), of: self) { watchers.receive($0) }
        defer { stream.call.cancel() }
        for _ in 0..<roll(1...8) where stream.status == nil && !run.isEnding {
            for _ in 0..<pick([1, 2, 2, 15]) { stream.call.send(watchers.nextRequest()) }
            pause(roll(0...600) * millisecond)
        }
    }
}

/// Tracks the watchers on one stream, and routes each response to its watcher's check.
private final class SharedStream {
    private let run: Run
    private let user: String
    private let usesProxy: Bool
    /// The requests whose watchers are not created yet, in order.
    private var pending: [WatchCreateRequest] = []
    private var checks: [Int64: WatchCheck] = [:]
    /// The IDs that we've asked to cancel.
    private var cancelled: Set<Int64> = []
    /// The events of a response whose last fragment has not arrived.
    private var fragments: [Int64: [Event]] = [:]

    init(of client: Client) {
        run = client.run
        user = client.user
        usesProxy = client.usesProxy
    }

    /// Returns a random create, cancel or progress request, and records what to expect from it.
    func nextRequest() -> WatchRequest {
        if !checks.isEmpty, chance(500) {
            if chance(300) { return WatchRequest(requestUnion: .progressRequest(WatchProgressRequest())) }
            let id = pick(checks.keys.sorted())
            cancelled.insert(id)
            return WatchRequest(requestUnion: .cancelRequest(WatchCancelRequest(watchID: id)))
        }
        var request = run.randomWatch()

        // Sometimes choose the ID ourselves, well above those that the server assigns from 0.
        if chance(300) { request.watchID = Int64(1000 + run.newNumber()) }
        pending.append(request)
        return WatchRequest(requestUnion: .createRequest(request))
    }

    func receive(_ message: ByteView) {
        guard var response = try? WatchResponse(decoding: ByteSlice(copying: message)) else {
            fail("a watch stream has sent a malformed message")
        }
        let id = response.watchID
        if response.created { return create(response) }
        if response.canceled { return cancel(response) }

        // ID -1 marks a progress notification that applies to every watcher on the stream.
        if id == -1, response.events.isEmpty { return checks.values.forEach { $0.receive(.success(response)) } }
        guard let check = checks[id] else { fail(.watchersMissNothing, "a response for no watcher: \(response)") }
        require(check.request.fragment || !response.fragment, "a watcher gets fragments without asking for them")

        // Reassemble a fragmented response before checking it.
        response.events = (fragments.removeValue(forKey: id) ?? []) + response.events
        if response.fragment { fragments[id] = response.events } else { check.receive(.success(response)) }
    }

    /// Matches a creation response with the oldest pending request. A requested ID of 0 lets the server choose.
    private func create(_ response: WatchResponse) {
        require(!pending.isEmpty, "a watcher is created without a request")
        let request = pending.removeFirst()
        let id = response.watchID
        if response.canceled { return }
        require(checks[id] == nil && [0, id].contains(request.watchID), "a new watcher has the ID \(id)")

        // The user must have had read permission at some point.
        let read = RequestOp.Request.requestRange(RangeRequest(key: request.key, rangeEnd: request.rangeEnd))
        if run.hasUsers, !run.history.steps.contains(where: { $0.model.users.isEnabled && $0.allows(read, for: user) })
        {
            fail(.deletedUsersCanDoNothing, "\(user) watches without a permission: \(request)")
        }
        checks[id] = WatchCheck(request, in: run)
        checks[id]?.receive(.success(response))
    }

    /// Checks that a watcher was only canceled on request, or because the revisions it needs were compacted.
    private func cancel(_ response: WatchResponse) {
        let next = checks.removeValue(forKey: response.watchID)?.next ?? .max
        // When its member fails, the proxy continues after the last event, which may be before the last notification.
        let isCompacted = (usesProxy ? 0 : next) < response.compactRevision.rawValue
        guard cancelled.contains(response.watchID) || isCompacted,
            response.compactRevision <= run.history.model.keys.compacted
        else { fail(.watchersMissNothing, "a watcher at revision \(next) is cancelled: \(response)") }
    }
}
