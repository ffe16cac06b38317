// ProxiedWatchCall.swift: a client's watch stream at the proxy.
//
// One stream carries many watchers. The client matches responses to its create requests by their order, but the watches
// may be on different members, which respond in any order. So we handle one create request at a time.
//
// A progress request asks for a revision up to which every watcher on the stream has received all its events. The proxy
// asks each watcher's member and takes the lowest revision. We can't report that if a watcher is already past it,
// because the client would resume from there after a disconnect and get duplicate events. In that case we run another
// round. After three rounds we send no response, just like a member whose watchers are lagging.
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
    /// Backpressure: the stream accepts no requests or events while more than this is waiting to be sent.
    private static let blockAboveBytes = threshold(4 << 20, atLeast: 100)
    private static let maxProgressRounds = 3
    /// An allowance for the start revision and framing that the proxy adds to a create request.
    private static let createOverheadBytes = 32

    let call: GRPCServerCall
    let proxy: GRPCProxy
    /// Requests that we've received but not yet processed.
    private var requests = Queue<WatchRequest>()
    /// The watcher that a member is creating. Later requests wait until it's accepted or rejected.
    private var pendingWatcher: ProxiedWatcher?
    /// The accepted watchers, by watch ID.
    private var watchers: [Int64: ProxiedWatcher] = [:]
    /// Watchers that left their upstream watches because this stream was blocked. They resume in `callDrained`.
    private var paused: [ProxiedWatcher] = []
    private var nextID: Int64 = 0

    /// Defers the next round, so that a burst of progress requests shares one.
    private let nextRound = Deadline()
    /// How many more rounds we'll run for the current progress request.
    private var roundsLeft = 0
    /// The IDs of the watchers whose members haven't responded in this round.
    private var awaitingProgress: Set<Int64> = []
    /// The header with the lowest revision so far in this round.
    private var lowestHeader: ResponseHeader?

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
        processRequests()
    }

    /// Processes queued requests in order, until we have to wait for a member or for the client to read.
    private func processRequests() {
        while pendingWatcher == nil, !isBlocked, !call.isEnded, let request = requests.popFirst() {
            switch request.requestUnion {
            case .createRequest(let createRequest): create(createRequest)
            case .cancelRequest(let cancel):
                guard let watcher = watchers[cancel.watchID] else { break }
                end(watcher, WatchResponse(header: watcher.header, canceled: true))
            case .progressRequest:
                roundsLeft = Self.maxProgressRounds
                scheduleRound()
            case nil: break
            }
        }
        guard !call.isEnded else { return }

        // Stop reading from the client while there's a backlog, and resume once it's gone.
        if requests.isEmpty { call.queuedBytes = 0 }
        if !requests.isEmpty { call.holdsMessages = true } else if call.holdsMessages { call.releaseMessages() }
    }

    /// Resumes the paused watchers that haven't been canceled since, and then the queued requests.
    func callDrained(_ call: GRPCServerCall) {
        guard !waitsForMemory else { return }
        let waiting = paused
        paused = []
        for watcher in waiting where watcher.id.flatMap({ watchers[$0] }) === watcher { watcher.open() }
        processRequests()
    }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        proxy.loop.deadlines.cancel(nextRound)
        let allWatchers = Array(watchers.values) + (pendingWatcher.map { [$0] } ?? [])
        watchers = [:]
        paused = []
        pendingWatcher = nil
        for watcher in allWatchers { watcher.source?.remove(watcher) }
    }

    // MARK: Watchers

    /// Starts creating a watcher. The member's answer arrives in `accept` or `reject`.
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

        // A progress response covers the whole stream, so a round that's under way must include the new watcher.
        if !awaitingProgress.isEmpty { awaitingProgress.insert(id) }
        call.send(WatchResponse(header: watcher.header, watchID: id, created: true))
        processRequests()
    }

    /// Tells the client that a member has rejected the pending watcher.
    func reject(with response: WatchResponse) {
        pendingWatcher = nil
        call.send(response)
        processRequests()
    }

    /// Whether there's memory to send `batch`. Copying one event to thousands of streams could exceed any budget. If
    /// not, the stream blocks until memory is free, and its watchers then fetch their events from a member again.
    func hasMemory(for batch: EventBatch) -> Bool {
        // If we've just waited for memory, this batch takes the place of the reservation.
        if exchange(&hasReservation, with: false) {
            call.exchange.hold(0, for: .events)
            return true
        }

        // Send right away if the budget has room, or if this connection is using very little. The connection's buffered
        // events count a second time, so those with the largest backlog are blocked first.
        let memory = proxy.memory
        let smallUsage = ClientMemory.smallUsageBytes
        let bytes = batch.encoded.count
        let account = call.exchange.connection.account
        if memory.used + account.held[.events] + bytes <= memory.reservable || account.total + bytes <= smallUsage {
            return true
        }

        // Small reservations are granted immediately, so ask for enough to have to wait. A batch that could never fit
        // is sent anyway.
        waitsForMemory = call.exchange.reserve(max(bytes, smallUsage + 1), for: .events) { [self] in
            waitsForMemory = false
            hasReservation = true
            if !call.isEnded { callDrained(call) }
        }
        return !waitsForMemory
    }

    /// Detaches a watcher from its upstream watch until the stream drains.
    func pause(_ watcher: ProxiedWatcher) {
        watcher.source?.remove(watcher)
        paused.append(watcher)
    }

    /// Removes a watcher and sends its final response.
    func end(_ watcher: ProxiedWatcher, _ response: WatchResponse) {
        guard let id = watcher.id else { return }
        watcher.source?.remove(watcher)
        watchers[id] = nil
        var response = response
        response.watchID = id
        call.send(response)
        if awaitingProgress.remove(id) != nil { endRoundIfComplete() }
    }

    // MARK: Progress requests

    private func scheduleRound() { if !nextRound.isArmed { proxy.loop.deadlines.arm(nextRound, after: 0) } }

    /// Requests progress from every upstream watch that this stream uses, once each.
    private func beginRound() {
        roundsLeft -= 1
        awaitingProgress = Set(watchers.keys)
        lowestHeader = nil
        var asked: Set<ObjectIdentifier> = []
        for source in watchers.values.compactMap(\.source) where asked.insert(ObjectIdentifier(source)).inserted {
            source.requestProgress()
        }
    }

    func awaitsProgress(of id: Int64) -> Bool { awaitingProgress.contains(id) }

    /// Records that watcher `id` has received all its events up to the revision in `header`.
    func recordProgress(_ id: Int64, _ header: ResponseHeader) {
        guard awaitingProgress.remove(id) != nil else { return }
        if lowestHeader.map({ header.revision < $0.revision }) ?? true { lowestHeader = header }
        endRoundIfComplete()
    }

    /// Once every watcher has reported, sends the lowest revision. If a watcher is already past it or the stream is
    /// blocked, tries another round instead.
    private func endRoundIfComplete() {
        guard awaitingProgress.isEmpty, let lowestHeader, !call.isEnded else { return }
        if watchers.values.allSatisfy({ $0.next <= lowestHeader.revision.next }), !isBlocked {
            // A watch ID of -1 addresses all watchers on the stream.
            call.send(WatchResponse(header: lowestHeader, watchID: -1))
        } else if roundsLeft > 0 {
            scheduleRound()
        }
    }
}
