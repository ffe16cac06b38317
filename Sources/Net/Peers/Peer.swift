// Peer.swift: one other member, and the channels to it.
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
// A member can have several URLs. All channels use the same one until it fails, then they use the next.
//
// CONNECTED means that at least one stream is open in either direction. When a peer's machine loses power, no
// connection is closed. The streams on which this member receives end after five seconds without heartbeats, and then
// this member closes those on which it sends, too. If the peer still runs, it opens new ones.
//
// READ NEXT  StreamReader.swift

import Bytes
internal import EventLoop
internal import HTTP
internal import Identifiers
internal import RaftMessages
internal import TLS
internal import Trace

/// What was exchanged with a peer since it was added.
package struct PeerCounters: Hashable, Sendable {
    /// Bytes of messages and snapshots, without HTTP and TLS.
    package internal(set) var sentBytes: UInt64 = 0
    package internal(set) var receivedBytes: UInt64 = 0
    /// Messages that were dropped or not accepted.
    package internal(set) var sendFailures: UInt64 = 0
    /// Streams that ended, and attempts to open one that failed.
    package internal(set) var receiveFailures: UInt64 = 0
    /// How often the last open stream was lost.
    package internal(set) var disconnections: UInt64 = 0
    /// The latest measurement, in nanoseconds. Nil if the peer did not respond.
    package internal(set) var roundTrip: UInt64?
}

/// One URL of a peer, and the connections to it.
final class PeerAddress {
    let url: String
    let client: HTTPClient

    /// Nil if the URL is malformed, or needs TLS although no certificates are configured.
    init?(_ url: String, of peers: Peers) {
        let parts = url.split(separator: "/", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count == 3, parts[1].isEmpty else { return nil }
        let hostAndPort = String(parts[2])
        let endpoint: Endpoint?
        switch parts[0] {
        case "http:", "https:": endpoint = Endpoint(String(hostAndPort.prefix { $0 != "/" }))
        case "unix:", "unixs:": endpoint = Endpoint("unix:" + hostAndPort)
        default: return nil
        }
        let isTLS = parts[0].hasSuffix("s:")
        guard let endpoint, !isTLS || peers.tls != nil else { return nil }
        self.url = url
        client = HTTPClient(to: endpoint, tls: isTLS ? peers.tls : nil, on: peers.loop)
        client.connectTimeout = peers.options.connectTimeout
        client.maxIdleConnections = peers.options.maxIdleConnections
        client.source = peers.options.localAddress
    }
}

final class Peer {
    private static let problemLimit = 20

    let id: MemberID
    /// Whether it is reached with POST requests only.
    let isRemote: Bool
    unowned let transport: Peers
    private var addresses: [PeerAddress] = []
    /// The position of the URL to use, modulo the number of URLs.
    private var current = 0
    private var readers: [StreamReader] = []
    /// The streams that the peer has opened.
    private var appends: StreamWriter?
    private var messages: StreamWriter?
    private var pipeline: Pipeline!
    /// Appends that wait for a congested channel, with the events that reported them in the trace. Raft's in-flight
    /// window bounds them, and they share the entries' data with the Raft log.
    private var waitingAppends: [(message: Message, event: EventSequence)] = []
    /// Until when we expect the peer to reopen a broken stream for appends.
    private var appendsExpectedUntil: UInt64 = 0
    /// Whether the owner has found the channel for proposals congested, and needs to hear when that ends.
    private var isDrainAwaited = false
    private var snapshot: SnapshotSender?
    private var isStopped = false
    /// The reasons that were reported since the peer was last connected.
    private var problems: Set<String> = []
    private(set) var connectedSince: UInt64?
    var counters = PeerCounters()
    /// According to its last request, or the last stream that it has accepted.
    var implementation: PeerImplementation?

    init(_ id: MemberID, at urls: [String], isRemote: Bool, of owner: Peers) {
        self.id = id
        self.isRemote = isRemote
        self.transport = owner
        updateURLs(to: urls)
        pipeline = Pipeline(to: self)
        guard !isRemote else { return }
        readers = StreamKind.allCases.map { StreamReader($0, from: self) }
        for reader in readers { reader.dial() }
    }

    func stop() {
        isStopped = true
        for reader in readers { reader.stop() }
        appends?.stop()
        messages?.stop()
        appends = nil
        messages = nil
        pipeline.stop()
        snapshot?.stop()
        for address in addresses { address.client.close() }
        updateConnectionState()
    }

    // MARK: URLs

    /// The URL to use now. Nil if none can be used.
    var address: PeerAddress? { addresses.isEmpty ? nil : addresses[current % addresses.count] }

    /// Open streams stay open.
    func updateURLs(to urls: [String]) {
        let old = addresses
        addresses = urls.compactMap { url in old.first { $0.url.exact == url.exact } ?? PeerAddress(url, of: transport)
        }
        for address in old where !urls.exact.contains(address.url.exact) { address.client.close() }
        current = 0
        if addresses.isEmpty { logOnce("none of its peer URLs can be used: \(urls.joined(separator: ", "))") }
    }

    /// Uses the next URL from now on, unless another channel has already changed it.
    func recordFailure(_ address: PeerAddress?, because reason: String) {
        guard !isStopped else { return }
        if let address, address === self.address { current = (current + 1) % addresses.count }
        logOnce(address.map { "\($0.url): \(reason)" } ?? reason)
    }

    private func logOnce(_ reason: String) {
        guard problems.count < Self.problemLimit, problems.insert(reason).inserted else { return }
        transport.report(.failing(id, because: reason))
    }

    // MARK: Messages to the peer

    /// Returns nil if the message has to wait, or was dropped.
    func send(_ message: Message, reportedBy event: EventSequence) -> MessageName? {
        guard message.type == .app, !waitingAppends.isEmpty || mustAppendsWait else { return write(message) }

        // If Raft has gone back to an earlier entry, it'll send everything from there again, so the copies that are
        // still waiting would only waste bandwidth.
        while let last = waitingAppends.last?.message, last.index >= message.index || last.term != message.term {
            waitingAppends.removeLast()
        }
        waitingAppends.append((message, event))
        return nil
    }

    func discardReplication(before term: Term) {
        waitingAppends.removeAll { $0.message.term < term }
        if let snapshot, snapshot.term < term { snapshot.cancel() }
    }

    private var areMessagesCongested: Bool { messages?.isCongested ?? pipeline.isCongested }

    private var mustAppendsWait: Bool {
        if let appends { return appends.isCongested }

        // If only their own stream has broken, we give the peer a moment to reopen it. Appends that took the other
        // stream would be overtaken by later ones, which the follower would reject and Raft would have to resend.
        return areMessagesCongested || messages != nil && transport.loop.now < appendsExpectedUntil
    }

    /// Whether the channel for proposals is congested. If so, `drained` will be reported when that ends.
    func checkCongestion() -> Bool {
        isDrainAwaited = areMessagesCongested
        return isDrainAwaited
    }

    /// Continues sending after a channel has made progress.
    func resumeSending() {
        while !waitingAppends.isEmpty, !mustAppendsWait {
            let (message, event) = waitingAppends.removeFirst()
            if let name = write(message) { transport.reportDeferredSend?(name, event) }
        }
        if isDrainAwaited, !checkCongestion() { transport.report(.drained(id)) }
    }

    private func write(_ message: Message) -> MessageName? {
        let name =
            if message.type == .app, let writer = appends {
                writer.send(message)
            } else if let writer = messages {
                writer.send(message)
            } else {
                pipeline.send(message)
            }
        if name == nil { counters.sendFailures += 1 }
        return name
    }

    /// Returns nil if an earlier snapshot is still being sent.
    func sendSnapshot(_ message: Message, from source: any SnapshotSource) -> MessageName? {
        guard snapshot == nil, let address else { return nil }
        let sender = SnapshotSender(message, source, to: self, at: address)
        snapshot = sender
        waitingAppends = []
        sender.start()
        return sender.name
    }

    func snapshotEnded(isDelivered: Bool) {
        snapshot = nil
        transport.report(.snapshotSent(to: id, isDelivered: isDelivered))
        if !isDelivered { reportLostMessages() }
    }

    /// Messages were accepted by a channel but probably did not arrive.
    func reportLostMessages() {
        guard !isStopped else { return }
        counters.sendFailures += 1

        // The report makes Raft resend every append in flight. While their own stream is open, none of them was lost.
        guard appends == nil else { return }
        waitingAppends = []
        transport.report(.unreachable(id))
    }

    func sendHeartbeat() {
        appends?.sendHeartbeat()
        messages?.sendHeartbeat()
    }

    // MARK: Streams

    /// Uses a stream that the peer has opened. It replaces an older one, whose connection may be broken without our
    /// knowledge.
    func attach(_ writer: StreamWriter) {
        if let old = replace(writer.kind, by: nil) {
            old.stop()
            reportLostMessages()
        }
        _ = replace(writer.kind, by: writer)
        updateConnectionState()
    }

    func detach(_ writer: StreamWriter) {
        guard writer === appends || writer === messages else { return }
        if writer === appends { appendsExpectedUntil = transport.loop.now + 10 * transport.options.redialInterval }
        _ = replace(writer.kind, by: nil)
        reportLostMessages()
        updateConnectionState()
    }

    /// A stream from the peer has ended because nothing arrived. If no other one is open, its machine may be off.
    func handleReadTimeout() {
        snapshot?.shortenTimeout()
        address?.client.closeIdleConnections()
        guard !readers.contains(where: \.isOpen) else { return }
        for writer in [appends, messages].compactMap({ $0 }) {
            writer.stop()
            detach(writer)
        }
    }

    /// Returns the previous writer.
    private func replace(_ kind: StreamKind, by writer: StreamWriter?) -> StreamWriter? {
        let old: StreamWriter?
        switch kind {
        case .appends:
            old = appends
            appends = writer
        case .messages:
            old = messages
            messages = writer
        }
        return old
    }

    var openStreamCount: Int {
        (appends == nil ? 0 : 1) + (messages == nil ? 0 : 1) + readers.count { $0.isOpen }
    }

    /// Called after each change of the streams.
    func updateConnectionState() {
        let isConnected = openStreamCount > 0
        guard isConnected != (connectedSince != nil) else { return }
        connectedSince = isConnected ? transport.loop.now : nil
        if isConnected { problems = [] } else { counters.disconnections += 1 }
        transport.report(isConnected ? .connected(id) : .disconnected(id))
    }

    // MARK: Measurements

    func probe() {
        let begin = EventLoop.preciseNow
        transport.fetch("GET", "/raft/probing", from: id, timeout: transport.options.probeInterval) {
            [weak self] reply in
            guard let self else { return }
            counters.roundTrip = nil
            if case .failed = reply { snapshot?.shortenTimeout() }
            guard case .reply(200, _, let body) = reply else { return }
            let time = EventLoop.preciseNow - begin
            counters.roundTrip = time
            transport.reportRoundTrip?(id, time, body)
        }
    }
}
