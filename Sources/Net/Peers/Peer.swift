// Peer.swift: manages the connections to one other member, and picks a channel for each outgoing message.
//
// The transport (Peers.swift) has one `Peer` for each other member. A message takes the first channel that can carry
// it:
//
//                          +-- StreamWriter (appends)     when the peer has opened this stream
//     Peer.send(message) --+-- StreamWriter (messages)    when the peer has opened this stream
//                          +-- Pipeline                   always
//
//     StreamReader (appends), StreamReader (messages)     reconnect forever, and pass messages directly to `Peers`
//
// A channel with a backlog is congested. That isn't an error, so nothing is dropped or reported to Raft. Instead, the
// two kinds of large messages wait until it has drained: appends wait here, and forwarded proposals wait in the member
// (Member/Writes/ProposalBatches.swift). Heartbeats, votes and responses go ahead of them. Appends that are still
// waiting when their term ends are discarded.
//
// A peer can have several URLs. All channels use the same one until it fails, and then move on to the next.
//
// A peer counts as connected while at least one stream is open in either direction. If its machine loses power, nothing
// closes those streams. The incoming ones time out after five seconds without a heartbeat, and we then close the
// outgoing ones too. If the peer is still running, it'll open new ones.
//
// Closed streams don't mean that the peer is down, because a proxy or firewall can reset a healthy peer's connections.
// We therefore report two things: `disconnected` right away, and `reconnectFailed` if we can't open new streams either.
// After a crash, the second follows within a round trip, since the peer's operating system refuses the connection.
//
// READ NEXT  PeerAddress.swift

import Bytes
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import RaftMessages
internal import Trace

/// Traffic statistics for one peer, counted since it was added.
package struct PeerCounters: Hashable, Sendable {
    /// Bytes of messages and snapshots, not counting HTTP and TLS overhead.
    package internal(set) var sentBytes: UInt64 = 0
    package internal(set) var receivedBytes: UInt64 = 0
    /// Messages that were dropped or not accepted.
    package internal(set) var sendFailures: UInt64 = 0
    /// Streams that ended, and attempts to open one that failed.
    package internal(set) var receiveFailures: UInt64 = 0
    /// How often the last open stream was lost.
    package internal(set) var disconnections: UInt64 = 0
    /// The latest round-trip time in nanoseconds. Nil before the first probe, or if the latest one failed.
    package internal(set) var roundTrip: UInt64?
}

/// The transport's state for one other member: its URLs, its channels and the appends waiting to be sent to it.
final class Peer {
    /// An append that's held back until its channel can take it.
    private struct WaitingAppend {
        let message: Message
        /// The trace event that Raft emitted for the message.
        let event: EventSequence
    }

    /// How many different failure reasons we report per outage. This bounds both log output and memory.
    private static let maxReportedFailures = 20
    /// How many redial intervals the peer gets to reopen a broken append stream. Waiting longer avoids more reordering
    /// (see `mustAppendsWait`), but stalls replication for longer if the stream doesn't come back.
    private static let redialsBeforeFallback: UInt64 = 10

    let id: MemberID
    /// Whether the peer is a remote, which has no streams and is only reached by POST (see `Peers.addRemote`).
    let isRemote: Bool
    unowned let transport: Peers
    private var addresses: [PeerAddress] = []
    /// Which of `addresses` is in use.
    private var addressIndex = 0
    /// The incoming streams, which we open.
    private var readers: [StreamReader] = []
    /// The outgoing streams. Each is nil unless the peer has opened it.
    private var appendStream: StreamWriter?
    private var messageStream: StreamWriter?
    private var pipeline: Pipeline!
    /// Appends that are held back, oldest first. Raft's in-flight window limits their number, and they share their
    /// entries' data with the Raft log.
    private var waitingAppends: [WaitingAppend] = []
    /// When we stop waiting for the peer to reopen a broken append stream, on the event loop's clock.
    private var appendStreamExpectedUntil: UInt64 = 0
    /// Whether `checkCongestion` last returned true, in which case we owe the delegate a `drained` report.
    private var isDrainAwaited = false
    /// The snapshot transfer in progress, if any.
    private var snapshotSender: SnapshotSender?
    private var isStopped = false
    /// The failure reasons we've reported since the peer last connected.
    private var reportedFailures: Set<String> = []
    /// Whether we've reported `rejectedByOtherCluster` since then.
    private var hasReportedOtherCluster = false
    /// When the peer connected, on the event loop's clock. Nil while no stream is open.
    private(set) var connectedSince: UInt64?
    /// Whether the peer has disconnected, and we don't know yet if we can reconnect.
    private var isReconnecting = false
    var counters = PeerCounters()
    /// Which server the peer runs, according to its latest Raft request or stream response. Nil until we've seen one.
    var implementation: PeerImplementation?

    init(_ id: MemberID, at urls: [String], isRemote: Bool, of transport: Peers) {
        self.id = id
        self.isRemote = isRemote
        self.transport = transport
        updateURLs(to: urls)
        pipeline = Pipeline(to: self)
        guard !isRemote else { return }
        readers = StreamKind.allCases.map { StreamReader($0, from: self) }
        for reader in readers { reader.dial() }
    }

    /// Closes all connections to the peer for good, and fails any snapshot transfer in progress.
    func stop() {
        isStopped = true
        for reader in readers { reader.stop() }
        appendStream?.stop()
        messageStream?.stop()
        appendStream = nil
        messageStream = nil
        pipeline.stop()
        snapshotSender?.stop()
        for address in addresses { address.client.close() }
        updateConnectionState()
    }

    // MARK: URLs

    /// The URL to use now. Nil if none can be used.
    var address: PeerAddress? { addresses.isEmpty ? nil : addresses[addressIndex % addresses.count] }

    /// Replaces the peer's URLs. Streams that are already open aren't affected.
    func updateURLs(to urls: [String]) {
        // Keep the connection pools of unchanged URLs, and close the others.
        let oldAddresses = addresses
        addresses = urls.compactMap { url in
            let existing = oldAddresses.first { $0.url.exact == url.exact }
            return existing ?? PeerAddress(url, of: transport)
        }
        for address in oldAddresses where !urls.exact.contains(address.url.exact) { address.client.close() }

        addressIndex = 0
        if addresses.isEmpty { reportFailureOnce("none of its peer URLs can be used: \(urls.joined(separator: ", "))") }
    }

    /// Reports a failed connection or request, and fails over to the peer's next URL.
    func recordFailure(_ failedAddress: PeerAddress?, because reason: String) {
        guard !isStopped else { return }
        guard let failedAddress else { return reportFailureOnce(reason) }

        // Several channels can fail on the same URL. Only the first one moves on, or we'd skip URLs without trying
        // them.
        if failedAddress === address { addressIndex = (addressIndex + 1) % addresses.count }
        reportFailureOnce("\(failedAddress.url): \(reason)")
    }

    /// Reports it if the response that rejected one of our streams came from another cluster.
    func checkRejection(_ head: HeaderList) {
        transport.checkClusterID(of: id, head)
        guard !hasReportedOtherCluster, let cluster = transport.otherCluster(in: head) else { return }
        hasReportedOtherCluster = true
        transport.report(.rejectedByOtherCluster(id, cluster))
    }

    private func reportFailureOnce(_ reason: String) {
        guard reportedFailures.count < Self.maxReportedFailures, reportedFailures.insert(reason).inserted else {
            return
        }
        transport.report(.failing(id, because: reason))
    }

    // MARK: Messages to the peer

    /// Sends a message and returns its trace name. Returns nil if the message has to wait or was dropped.
    func send(_ message: Message, reportedBy event: EventSequence) -> MessageName? {
        // Only appends ever wait here. Once one is waiting, later ones queue behind it so that they stay in order.
        let mustWait = message.type == .app && (!waitingAppends.isEmpty || mustAppendsWait)
        guard mustWait else { return write(message) }

        // If Raft has gone back to an earlier entry, it'll send everything from there again, so the copies that are
        // still waiting would only waste bandwidth.
        while let last = waitingAppends.last?.message, last.index >= message.index || last.term != message.term {
            waitingAppends.removeLast()
        }
        waitingAppends.append(WaitingAppend(message: message, event: event))
        return nil
    }

    /// Drops waiting appends and cancels the snapshot transfer, if they're from a term before `term`.
    func discardReplication(before term: Term) {
        waitingAppends.removeAll { $0.message.term < term }
        if let snapshotSender, snapshotSender.term < term { snapshotSender.cancel() }
    }

    /// Whether the message stream is congested or, if it isn't open, the pipeline.
    private var isMessageChannelCongested: Bool { messageStream?.isCongested ?? pipeline.isCongested }

    private var mustAppendsWait: Bool {
        if let appendStream { return appendStream.isCongested }

        if isMessageChannelCongested { return true }

        // If only the append stream has broken, we give the peer a moment to reopen it. Appends that took the message
        // stream would be overtaken by later ones, which the follower would reject and Raft would have to resend.
        return messageStream != nil && transport.loop.now < appendStreamExpectedUntil
    }

    /// Whether the channel for proposals is congested. If so, `drained` will be reported when that ends.
    func checkCongestion() -> Bool {
        isDrainAwaited = isMessageChannelCongested
        return isDrainAwaited
    }

    /// Sends as many waiting appends as possible, and reports `drained` if it's due. A channel calls this when its
    /// backlog shrinks.
    func resumeSending() {
        while !waitingAppends.isEmpty, !mustAppendsWait {
            let append = waitingAppends.removeFirst()
            if let name = write(append.message) { transport.reportDeferredSend?(name, append.event) }
        }
        if isDrainAwaited, !checkCongestion() { transport.report(.drained(id)) }
    }

    /// Hands a message to the best available channel. Returns nil if the channel dropped it.
    private func write(_ message: Message) -> MessageName? {
        let name =
            if message.type == .app, let writer = appendStream {
                writer.send(message)
            } else if let writer = messageStream {
                writer.send(message)
            } else {
                pipeline.send(message)
            }
        if name == nil { counters.sendFailures += 1 }
        return name
    }

    /// Starts a snapshot transfer, which supersedes any waiting appends. Returns nil if another transfer is in progress
    /// or the peer has no usable URL.
    func sendSnapshot(_ message: Message, from source: any SnapshotSource) -> MessageName? {
        guard snapshotSender == nil, let address else { return nil }
        let sender = SnapshotSender(message, source, to: self, at: address)
        snapshotSender = sender
        waitingAppends = []
        sender.start()
        return sender.name
    }

    func snapshotEnded(isDelivered: Bool) {
        snapshotSender = nil
        transport.report(.snapshotSent(to: id, isDelivered: isDelivered))
        if !isDelivered { reportLostMessages() }
    }

    /// Records that a channel accepted messages but probably didn't deliver them, and tells Raft if appends may be
    /// among them.
    func reportLostMessages() {
        guard !isStopped else { return }
        counters.sendFailures += 1

        // The report makes Raft resend every append in flight. While their own stream is open, none of them was lost.
        guard appendStream == nil else { return }
        waitingAppends = []
        transport.report(.unreachable(id))
    }

    func sendHeartbeat() {
        appendStream?.sendHeartbeat()
        messageStream?.sendHeartbeat()
    }

    // MARK: Streams

    /// Starts using an outgoing stream that the peer has just opened.
    func attach(_ writer: StreamWriter) {
        // If we still have a stream of this kind, its connection may have broken without us noticing.
        if let oldWriter = replaceStream(writer.kind, with: nil) {
            oldWriter.stop()
            reportLostMessages()
        }
        replaceStream(writer.kind, with: writer)
        updateConnectionState()
        transport.report(.writerOpened(id, writer.kind))
    }

    /// Stops using an outgoing stream whose connection has closed. Does nothing if it has already been replaced.
    func detach(_ writer: StreamWriter) {
        guard writer === appendStream || writer === messageStream else { return }
        if writer === appendStream {
            let gracePeriod = Self.redialsBeforeFallback * transport.options.redialInterval
            appendStreamExpectedUntil = transport.loop.now + gracePeriod
        }
        replaceStream(writer.kind, with: nil)
        reportLostMessages()
        updateConnectionState()
    }

    /// Handles a timeout on an incoming stream. The peer's machine may have died, leaving our other connections to it
    /// dead but open.
    func handleReadTimeout() {
        snapshotSender?.shortenTimeout()
        address?.client.closeIdleConnections()

        // Once no incoming stream is left, give up on the outgoing ones too.
        guard !readers.contains(where: \.isOpen) else { return }
        for writer in [appendStream, messageStream].compactMap({ $0 }) {
            writer.stop()
            detach(writer)
        }
    }

    /// Sets or clears one of the outgoing streams, and returns its previous writer.
    @discardableResult
    private func replaceStream(_ kind: StreamKind, with writer: StreamWriter?) -> StreamWriter? {
        let oldWriter: StreamWriter?
        switch kind {
        case .appends:
            oldWriter = appendStream
            appendStream = writer
        case .messages:
            oldWriter = messageStream
            messageStream = writer
        }
        return oldWriter
    }

    /// The number of open streams in both directions, from 0 to 4.
    var openStreamCount: Int {
        var count = readers.count { $0.isOpen }
        if appendStream != nil { count += 1 }
        if messageStream != nil { count += 1 }
        return count
    }

    /// Tells the delegate if the peer has just connected, disconnected or failed to reconnect. Call it whenever a
    /// stream opens, closes or can't be opened.
    func updateConnectionState() {
        let wasConnected = connectedSince != nil
        let isConnected = openStreamCount > 0
        if isConnected, !wasConnected {
            connectedSince = transport.loop.now
            isReconnecting = false
            reportedFailures = []
            hasReportedOtherCluster = false
            transport.report(.connected(id))
        } else if wasConnected, !isConnected {
            connectedSince = nil
            isReconnecting = true
            counters.disconnections += 1
            transport.report(.disconnected(id))
        }

        if isReconnecting, hasReconnectFailed {
            isReconnecting = false
            transport.report(.reconnectFailed(id))
        }
    }

    /// Whether we've stopped trying to open streams, or each reader has failed once for every URL. One failure isn't
    /// enough, since the peer may advertise a URL that we can't reach along with one that works.
    private var hasReconnectFailed: Bool {
        isStopped || readers.allSatisfy { $0.failedAttempts >= addresses.count }
    }

    // MARK: Measurements

    /// Measures the round-trip time to the peer. A failed probe also suggests that a snapshot transfer won't finish.
    func probe() {
        let startedAt = EventLoop.preciseNow
        transport.fetch("GET", "/raft/probing", from: id, timeout: transport.options.probeInterval) {
            [weak self] reply in
            guard let self else { return }
            counters.roundTrip = nil
            if case .failed = reply { snapshotSender?.shortenTimeout() }
            guard case .reply(PeerStatus.ok, _, let body) = reply else { return }
            let roundTrip = EventLoop.preciseNow - startedAt
            counters.roundTrip = roundTrip
            transport.reportRoundTrip?(id, roundTrip, body)
        }
    }
}
