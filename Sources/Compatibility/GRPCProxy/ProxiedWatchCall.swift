// ProxiedWatchCall.swift: a client's watch stream at the proxy.
//
// A client matches the responses to its create requests by their order, but the watches of one stream may be at
// different members, which respond in any order. To keep the order, each request waits until the one before it was
// answered.
//
// A PROGRESS REQUEST asks for a revision up to which all watchers of the stream have received everything. The proxy
// asks each of their members, and takes the lowest revision. If a watcher is already past it, the client would go back
// to it after a broken connection and receive events twice. Then the proxy asks again, and after three rounds it gives
// no response, like a member whose watchers lag.
//
// READ NEXT  ProxiedWatcher.swift

internal import Bytes
import Containers
internal import EtcdAPI
internal import EventLoop
internal import GRPC
internal import HTTP
internal import Identifiers
internal import Protobuf
internal import Work

final class ProxiedWatchCall: GRPCCallHandler {
    /// While more than this waits to be sent, the stream takes neither requests nor events.
    private static let blockAboveBytes = threshold(4 << 20, atLeast: 100)
    private static let maxProgressRounds = 3
    /// An allowance for the start revision and framing that the proxy adds to a create request.
    private static let createOverheadBytes = 32

    let call: GRPCServerCall
    let proxy: GRPCProxy
    private var requests = Queue<WatchRequest>()
    /// The watcher that waits for a member to create it.
    private var pendingWatcher: ProxiedWatcher?
    private var watchers: [Int64: ProxiedWatcher] = [:]
    /// The watchers that have left their watches while the stream was blocked.
    private var paused: [ProxiedWatcher] = []
    private var nextID: Int64 = 0

    /// Many progress requests at once cause one round.
    private let nextRound = Deadline()
    private var roundsLeft = 0
    /// The IDs of the watchers whose members have not responded in this round, and the lowest response of the others.
    private var unconfirmed: Set<Int64> = []
    private var lowest: ResponseHeader?

    private var waitsForMemory = false
    /// Whether memory was reserved for the next events.
    private var hasReservation = false

    var isBlocked: Bool { waitsForMemory || call.outgoingBytes > Self.blockAboveBytes }

    init(_ call: GRPCServerCall, of proxy: GRPCProxy) {
        self.call = call
        self.proxy = proxy
        nextRound.action = { [unowned self] in beginRound() }
    }

    // MARK: Requests

    func call(_ call: GRPCServerCall, received message: ByteView) {
        do throws(WireError) { requests.append(try WatchRequest(decoding: ByteSlice(copying: message))) } catch {
            return call.finish(GRPCStatus(malformed: error))
        }
        call.queuedBytes += MemoryLayout<WatchRequest>.stride + message.count
        takeRequests()
    }

    private func takeRequests() {
        while pendingWatcher == nil, !isBlocked, !call.isEnded, let request = requests.popFirst() {
            switch request.requestUnion {
            case .createRequest(let wanted): create(wanted)
            case .cancelRequest(let cancel):
                guard let watcher = watchers[cancel.watchID] else { break }
                end(watcher, WatchResponse(header: watcher.header, canceled: true))
            case .progressRequest:
                roundsLeft = Self.maxProgressRounds
                planRound()
            case nil: break
            }
        }
        guard !call.isEnded else { return }
        if requests.isEmpty { call.queuedBytes = 0 }
        if !requests.isEmpty { call.holdsMessages = true } else if call.holdsMessages { call.releaseMessages() }
    }

    func callDrained(_ call: GRPCServerCall) {
        guard !waitsForMemory else { return }
        let waiting = paused
        paused = []
        for watcher in waiting where watcher.id.flatMap({ watchers[$0] }) === watcher { watcher.open() }
        takeRequests()
    }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        proxy.loop.deadlines.cancel(nextRound)
        let all = Array(watchers.values) + (pendingWatcher.map { [$0] } ?? [])
        watchers = [:]
        paused = []
        pendingWatcher = nil
        for watcher in all { watcher.source?.remove(watcher) }
    }

    // MARK: Watchers

    private func create(_ request: WatchCreateRequest) {
        if request.watchID != 0, let other = watchers[request.watchID] {
            let reason = "mvcc: duplicate watch ID provided on the WatchStream"
            return call.send(
                WatchResponse(header: other.header, watchID: -1, created: true, canceled: true, cancelReason: reason))
        }
        let watcher = ProxiedWatcher(request, of: self)
        let bytes = watcher.sharingKey.request.encodedSize + Self.createOverheadBytes
        if let sizeError = proxy.sizeError(withRequestOf: bytes) { return call.finish(sizeError) }
        pendingWatcher = watcher
        watcher.open()
    }

    /// Registers the pending watcher once a member has accepted it. If `requestedID` is 0, it gets the next free ID.
    func accept(_ watcher: ProxiedWatcher, requestedID: Int64) {
        var id = requestedID
        if id == 0 {
            while watchers[nextID] != nil { nextID += 1 }
            id = nextID
            nextID += 1
        }
        watcher.id = id
        watchers[id] = watcher
        pendingWatcher = nil
        if !unconfirmed.isEmpty { unconfirmed.insert(id) }
        call.send(WatchResponse(header: watcher.header, watchID: id, created: true))
        takeRequests()
    }

    /// A member has rejected it.
    func reject(with response: WatchResponse) {
        pendingWatcher = nil
        call.send(response)
        takeRequests()
    }

    /// One event is copied to thousands of streams at once, which could exceed any budget. If this returns false, the
    /// stream is blocked until there is memory, and its watchers then get their events from a member again.
    func hasMemory(for batch: EventBatch) -> Bool {
        if exchange(&hasReservation, with: false) {
            call.exchange.hold(0, for: .events)
            return true
        }
        let memory = proxy.memory
        let smallUsage = ClientMemory.smallUsageBytes
        let bytes = batch.encoded.count
        let account = call.exchange.connection.account
        if memory.used + account.held[.events] + bytes <= memory.reservable || account.total + bytes <= smallUsage {
            return true
        }

        // More than a little, so that it does not begin at once. What never fits is sent all the same.
        waitsForMemory = call.exchange.reserve(max(bytes, smallUsage + 1), for: .events) { [self] in
            waitsForMemory = false
            hasReservation = true
            if !call.isEnded { callDrained(call) }
        }
        return !waitsForMemory
    }

    func pause(_ watcher: ProxiedWatcher) {
        watcher.source?.remove(watcher)
        paused.append(watcher)
    }

    func end(_ watcher: ProxiedWatcher, _ last: WatchResponse) {
        guard let id = watcher.id else { return }
        watcher.source?.remove(watcher)
        watchers[id] = nil
        var last = last
        last.watchID = id
        call.send(last)
        if unconfirmed.remove(id) != nil { endRoundIfComplete() }
    }

    // MARK: Progress requests

    private func planRound() { if !nextRound.isArmed { proxy.loop.deadlines.arm(nextRound, after: 0) } }

    private func beginRound() {
        roundsLeft -= 1
        unconfirmed = Set(watchers.keys)
        lowest = nil
        var asked: Set<ObjectIdentifier> = []
        for source in watchers.values.compactMap(\.source) where asked.insert(ObjectIdentifier(source)).inserted {
            source.requestProgress()
        }
    }

    func awaitsProgress(of id: Int64) -> Bool { unconfirmed.contains(id) }

    /// The watcher has received all its events up to the revision of `header`.
    func confirm(_ id: Int64, _ header: ResponseHeader) {
        guard unconfirmed.remove(id) != nil else { return }
        if lowest.map({ header.revision < $0.revision }) ?? true { lowest = header }
        endRoundIfComplete()
    }

    private func endRoundIfComplete() {
        guard unconfirmed.isEmpty, let lowest, !call.isEnded else { return }
        if watchers.values.allSatisfy({ $0.next <= lowest.revision.next }), !isBlocked {
            call.send(WatchResponse(header: lowest, watchID: -1))
        } else if roundsLeft > 0 {
            planRound()
        }
    }
}
