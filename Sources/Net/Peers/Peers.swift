// Peers.swift: how the members of a cluster exchange messages. START HERE.
//
// Raft decides what to send, and this module delivers it to the other members, known as peers. It speaks etcd's peer
// protocol, so this server and etcd can be members of the same cluster.
//
// In that protocol it's the receiver that opens a connection. It sends its peer a GET request, and the response is an
// endless stream of messages. Each direction has one stream for log entries and one for everything else, which makes
// four connections between any two members. POST requests carry snapshots, and single messages when no stream is open:
//
//     member A                                                              member B
//
//     StreamReader  --- GET /raft/stream/message/A ------------------------>  StreamWriter
//                   <-- stream of messages from B to A ---------------------
//     StreamReader  --- GET /raft/stream/msgapp/A ------------------------->  StreamWriter
//                   <-- stream of entries from B to A ----------------------
//
//     StreamWriter  <-- GET /raft/stream/... /B ----------------------------  StreamReader    (two of them)
//                   --- messages and entries from A to B ------------------>
//
//     Pipeline        --- POST /raft: one message ------------------------->  PeerService
//     SnapshotSender  --- POST /raft/snapshot: a message and a database --->  SnapshotReceiver
//
// Messages can be lost when a connection breaks, and Raft recovers from that. A slow peer only causes backpressure
// (Peer.swift). Each peer has its own bounded buffers, so it can't delay the others.
//
// RULES    Peers-D1  `Peers` never calls its delegate from inside a method that its owner called. Reports are queued
//              until the end of the turn (the current event loop iteration).
//          Peers-D2  Every snapshot that the owner sends is reported exactly once, as either delivered or failed.
//          Peers-D3  After `remove`, no more messages from that peer are delivered.
//
// SHOWN BY  PeersTests, SnapshotTests, RealMemberTests
// READ NEXT  Frames.swift

package import Bytes
package import EventLoop
package import Faults
package import HTTP
internal import HTTP2Session
package import Identifiers
package import RaftMessages
package import TLS
package import Trace
internal import Work

/// Handles what arrives from peers, and makes the decisions that need more knowledge than the transport has.
package protocol PeersDelegate: AnyObject {
    /// Delivers a Raft message to this member. `name` identifies it in traces, and is nil if an etcd member sent the
    /// message by POST.
    func peers(_ peers: Peers, received message: Message, as name: MessageName?)
    /// Reports something that matters to Raft, the server's logs or the metrics. Called at the end of a turn.
    func peers(_ peers: Peers, reports report: PeerReport)
    /// Called when a peer starts sending the database for the snapshot in `message`. Return a sink to store it in, or
    /// nil to reject it. Once the database is stored, `message` is delivered like any other.
    func peers(_ peers: Peers, willReceiveSnapshot message: Message) -> (any SnapshotSink)?
    /// Delivers a request that isn't a Raft message. The delegate can respond on `exchange` now or later.
    func peers(_ peers: Peers, received call: PeerCall, on exchange: HTTPExchange)
}

/// A transport event that the delegate needs to know about.
package enum PeerReport: Hashable, Sendable {
    /// The first stream to or from this peer was opened.
    case connected(MemberID)
    /// The peer has accepted our request for a stream of its messages.
    case readerOpened(MemberID, StreamKind)
    /// We've accepted the peer's request for a stream of our messages.
    case writerOpened(MemberID, StreamKind)
    /// All streams to and from this peer are closed.
    case disconnected(MemberID)
    /// After `disconnected`, our first attempts to open new streams have failed too. At most once per disconnection.
    case reconnectFailed(MemberID)
    /// Appends to this peer may have been lost, because a connection failed. At most once per turn.
    case unreachable(MemberID)
    /// The congestion that `checkCongestion` found has ended.
    case drained(MemberID)
    /// A snapshot transfer has ended. `isDelivered` is true if the peer acknowledged storing it.
    case snapshotSent(to: MemberID, isDelivered: Bool)
    /// A member of our cluster says that this member was removed from it. It can never return.
    case wasRemoved
    /// The peer belongs to a different cluster, so one side rejected the other's request. Reported once per cluster.
    case inOtherCluster(MemberID, ClusterID)
    /// The server at the peer's URL rejected our stream because of that. Not repeated until the peer has connected.
    case rejectedByOtherCluster(MemberID, ClusterID)
    /// The peer can't be reached. The reason is meant for the server's logs, and isn't repeated until the peer has
    /// reconnected.
    case failing(MemberID, because: String)
}

/// The peer transport, which manages this member's connections to all the others. Use it only on its event loop.
///
/// When tracing is on, both the sender and the receiver record each message. So that the two events can be matched,
/// they identify it by a connection ID and its position on that connection (`MessageName`). The member that opens the
/// connection picks the ID and sends it in an HTTP header, which etcd ignores.
package final class Peers {
    /// Timeouts and buffer limits. All times are in nanoseconds.
    package struct Options: Sendable {
        /// The time between two attempts to open a stream.
        package var redialInterval: UInt64 = 100_000_000
        /// The timeout for connecting, including the TLS handshake. etcd uses the election timeout plus one second.
        package var connectTimeout: UInt64 = 2_000_000_000
        /// An incoming stream is closed if nothing arrives on it for this long.
        package var readTimeout: UInt64 = 5_000_000_000
        /// How often each stream carries a keepalive heartbeat, which is separate from Raft's heartbeats. The receiver
        /// times out after missing three.
        package var heartbeatInterval: UInt64 = 5_000_000_000 / 3
        /// How often the round-trip time is measured.
        package var probeInterval: UInt64 = 4_000_000_000
        /// The timeout for sending one message by POST.
        package var postTimeout: UInt64 = 10_000_000_000
        /// How long a snapshot transfer may stall. After the last byte, the receiver gets five times as long to fsync
        /// the whole database.
        package var snapshotTimeout: UInt64 = 60_000_000_000
        /// A stream or pipeline is congested while it has at least this many unsent bytes.
        package var congestionThresholdBytes = threshold(Socket.flushBytes, atLeast: 1)
        /// A stream drops messages while it has this many unsent bytes. This is a last resort for the message types
        /// that bypass backpressure.
        package var maxQueuedBytes = threshold(32 << 20, atLeast: 1000)
        /// How many messages can be queued in a peer's pipeline before it drops new ones.
        package var maxQueuedPosts = threshold(64, atLeast: 2)
        /// How many POST requests a peer's pipeline can have in flight.
        package var maxConcurrentPosts = 4
        /// How many idle connections to each peer are kept for reuse.
        package var maxIdleConnections = 8
        /// The source address for outgoing connections. Nil lets the operating system choose.
        package var localAddress: SocketAddress?

        /// Creates the default options. The stream timings and pipeline limits follow etcd's.
        package init() {}
    }

    /// Anyone who knows the cluster ID can become a remote (see `addRemote`) by sending a request, so we cap the
    /// number.
    private static let peerLimit = 100
    /// How long a removed member's connections stay open, in nanoseconds (see `remove`).
    private static let removalGracePeriod: UInt64 = 1_000_000_000
    private static let nanosecondsPerMillisecond: UInt64 = 1_000_000

    /// How this member identifies itself to its peers. The owner sets the IDs and version once it knows them.
    package var identity: PeerIdentity
    package let options: Options
    package let loop: EventLoop
    let tls: TLSContext?
    package weak var delegate: (any PeersDelegate)?
    /// The network faults that clients have injected. Nil unless the operator has enabled fault injection.
    package var faults: Faults?
    /// Called after each successful probe, with the peer, the round-trip time in nanoseconds and the response body.
    package var reportRoundTrip: ((MemberID, UInt64, ByteSlice) -> Void)?
    /// Called when a delayed message is finally sent, with its trace name and the event that was passed to `send`.
    package var reportDeferredSend: ((MessageName, EventSequence) -> Void)?
    private var peers: [MemberID: Peer] = [:]
    private var removed: Set<MemberID> = []
    /// Removed members whose connections are still open.
    private var leavingPeers: [MemberID: Peer] = [:]
    /// The IDs of other clusters that we've already reported a mismatch with.
    private var reportedClusters: Set<ClusterID> = []
    /// Reports waiting for the end of the turn.
    private var reports: [PeerReport] = []
    /// Whether `executeBatch` will be called at the end of this turn.
    private var isRegisteredForEndOfTurn = false
    private var timers: [Timer] = []

    /// `tls` is for connections to `https` URLs. It should offer no application protocols (ALPN): some versions of etcd
    /// reject `http/1.1`, and with `h2` they would expect HTTP/2.
    package init(_ identity: PeerIdentity, options: Options = Options(), tls: TLSContext? = nil, on loop: EventLoop) {
        self.identity = identity
        self.options = options
        self.tls = tls
        self.loop = loop
        repeatForEachPeer(every: options.heartbeatInterval) { $0.sendHeartbeat() }
        repeatForEachPeer(every: options.probeInterval) { $0.probe() }
    }

    private func repeatForEachPeer(every interval: UInt64, _ action: @escaping (Peer) -> Void) {
        let timer = Timer(on: loop) { [unowned self] in
            for peer in peers.values { action(peer) }
        }
        timer.start(after: interval, repeating: interval)
        timers.append(timer)
    }

    // MARK: Members

    /// The peers, including remotes.
    package var members: [MemberID] { peers.keys.sorted() }

    subscript(_ member: MemberID) -> Peer? { peers[member] }

    /// Returns which server a peer runs, or nil if we haven't had a stream or a posted message to learn that from.
    package func implementation(of member: MemberID) -> PeerImplementation? { peers[member]?.implementation }

    /// Adds a cluster member and starts opening streams to it. If it has already been added, this only updates its
    /// URLs. Does nothing for the local member or a removed one.
    ///
    /// Because the receiver opens the streams, a member that has just started asks for messages itself, as soon as it
    /// can process them. Until its streams exist, the others send it single messages with POST requests.
    package func add(_ member: MemberID, at urls: [String]) {
        guard member != identity.member, !removed.contains(member) else { return }
        if let peer = peers[member], !peer.isRemote { return peer.updateURLs(to: urls) }
        peers[member]?.stop()

        // A joining member receives its snapshot while the leader is still a remote, so keep what we've counted.
        let peer = Peer(member, at: urls, isRemote: false, of: self)
        peer.counters = counters(of: member)
        peers[member] = peer
    }

    /// Adds a remote, which is etcd's term for a peer that we only reach by POST. Does nothing if the member is already
    /// known or removed, or if we've reached `peerLimit`.
    ///
    /// Members reject each other's streams until they've applied the membership change that introduces them. Remotes
    /// let a joining member and the rest of the cluster exchange messages in the meantime.
    package func addRemote(_ member: MemberID, at urls: [String]) {
        let isUnknown = peers[member] == nil && !removed.contains(member) && member != identity.member
        guard isUnknown, peers.count < Self.peerLimit else { return }
        peers[member] = Peer(member, at: urls, isRemote: true, of: self)
    }

    /// Ignores a member that has left the cluster, and rejects its new connections. The open ones are closed a second
    /// later, so that the member receives the last commit index and can reply to the client that requested the removal.
    /// At startup, call this for all members that left earlier.
    package func remove(_ member: MemberID) {
        removed.insert(member)
        guard let peer = peers.removeValue(forKey: member) else { return }
        leavingPeers[member] = peer
        after(nanoseconds: Self.removalGracePeriod) { $0.leavingPeers.removeValue(forKey: member)?.stop() }
    }

    func isRemoved(_ member: MemberID) -> Bool { removed.contains(member) }

    /// Closes all connections. No method may be called afterwards.
    package func close() {
        for peer in [peers.values, leavingPeers.values].joined() { peer.stop() }
        peers = [:]
        leavingPeers = [:]
        timers = []
    }

    // MARK: Messages

    /// Sends any message other than a snapshot. `event` is the trace event that Raft emitted for it. Returns the
    /// message's trace name, or nil if it was delayed or dropped.
    ///
    /// The message uses the first available channel:
    ///
    ///     appends (`app`, AppendEntries in the Raft paper)     append stream, message stream, pipeline
    ///     everything else                                      message stream, pipeline
    @discardableResult
    package func send(_ message: Message, reportedBy event: EventSequence = .none) -> MessageName? {
        precondition(message.type != .snap, "a snapshot is sent with its database: use `sendSnapshot`")
        if faults != nil, isInterceptedByFault(.to, message.to, then: { $0.sendDelayed(message, reportedBy: event) }) {
            return nil
        }
        return peers[message.to]?.send(message, reportedBy: event)
    }

    /// Sends a message that an injected fault has delayed, and reports its name so the trace can match it to its
    /// receipt.
    private func sendDelayed(_ message: Message, reportedBy event: EventSequence) {
        if let name = peers[message.to]?.send(message, reportedBy: event) { reportDeferredSend?(name, event) }
    }

    /// Stops sending the appends and snapshots of earlier terms. A follower that knows the new term would ignore them
    /// (Raft paper, section 5.1), but they'd compete with the new leader for its bandwidth. Other messages are kept,
    /// including forwarded proposals, which have no term and which nobody would resend.
    package func discardReplication(before term: Term) {
        for member in members { peers[member]?.discardReplication(before: term) }
    }

    /// Whether proposals for this peer should wait. If so, `drained` will be reported when they can continue.
    package func checkCongestion(of member: MemberID) -> Bool { peers[member]?.checkCongestion() ?? false }

    /// Sends a `snap` message followed by the database that `source` provides. Returns the message's trace name, or nil
    /// if the transfer couldn't start. Either way, `snapshotSent` is reported later (Peers-D2).
    @discardableResult
    package func sendSnapshot(_ message: Message, from source: any SnapshotSource) -> MessageName? {
        let isDroppedByFault = faults != nil && faults?.delay(.to, message.to) == nil
        if !isDroppedByFault, let name = peers[message.to]?.sendSnapshot(message, from: source) { return name }
        report(.snapshotSent(to: message.to, isDelivered: false))
        return nil
    }

    /// Passes an incoming message to the delegate. Ignores it if its type is only used inside a member, it's addressed
    /// to someone else, or its sender has been removed (Peers-D3).
    func receive(_ message: Message, as name: MessageName?) {
        guard !message.isLocal, message.to == identity.member, !isRemoved(message.from) else { return }
        if faults != nil,
            isInterceptedByFault(.from, message.from, then: { $0.delegate?.peers($0, received: message, as: name) })
        {
            return
        }
        delegate?.peers(self, received: message, as: name)
    }

    /// Whether an injected fault drops or delays a message. If it's only delayed, `deliver` is called later.
    private func isInterceptedByFault(
        _ direction: Fault.Direction, _ peer: MemberID, then deliver: @escaping (Peers) -> Void
    ) -> Bool {
        guard let delayMilliseconds = faults?.delay(direction, peer) else { return true }
        if delayMilliseconds == 0 { return false }
        after(nanoseconds: UInt64(delayMilliseconds) * Self.nanosecondsPerMillisecond) { transport in
            if !transport.isRemoved(peer) { deliver(transport) }
        }
        return true
    }

    /// Runs `action` after a delay. Actions that are due at the same time run in the order they were scheduled.
    private func after(nanoseconds: UInt64, _ action: @escaping (Peers) -> Void) {
        // Releasing a timer stops it, so the closure keeps its own timer alive until it fires.
        var timer: Timer?
        timer = Timer(on: loop) { [weak self] in
            timer = nil
            if let self { action(self) }
        }

        // Timers count from the start of the turn, which can be long ago on a busy machine, so add the time since then.
        timer?.start(after: nanoseconds + (EventLoop.preciseNow - loop.now))
    }

    // MARK: Reports

    /// When the connection to a peer was opened, on the loop's clock. Nil if it is not connected.
    package func connectedSince(_ member: MemberID) -> UInt64? { peers[member]?.connectedSince }

    /// The open streams in both directions. There are at most four for each peer.
    package var openStreamCount: Int { peers.values.reduce(0) { $0 + $1.openStreamCount } }

    /// Returns a peer's traffic statistics, which are all zero if the peer is unknown.
    package func counters(of member: MemberID) -> PeerCounters { peers[member]?.counters ?? PeerCounters() }

    /// The cluster ID in a request's or response's headers, or nil if it's missing or our own.
    func otherCluster(in head: HeaderList) -> ClusterID? {
        guard let text = head.text("x-etcd-cluster-id"), let number = UInt64(text, radix: 16) else { return nil }
        let cluster = ClusterID(rawValue: number)
        return cluster == identity.cluster ? nil : cluster
    }

    /// Reports `inOtherCluster` if the headers of a request or response from `member` carry another cluster's ID.
    func checkClusterID(of member: MemberID, _ head: HeaderList) {
        guard let cluster = otherCluster(in: head) else { return }

        // Report each cluster once. The IDs come from the network, so we cap how many we remember.
        guard reportedClusters.count < Self.peerLimit, reportedClusters.insert(cluster).inserted else { return }
        report(.inOtherCluster(member, cluster))
    }

    /// Reports `wasRemoved`, unless the peer that says so has itself been removed. We keep dialing such a peer for a
    /// moment (see `remove`), and by then it may be running a forced cluster that has removed everyone else.
    func reportOwnRemoval(claimedBy member: MemberID) {
        if !isRemoved(member) { report(.wasRemoved) }
    }

    /// Queues a report until the end of the turn, so the delegate is never called reentrantly (Peers-D1).
    func report(_ report: PeerReport) {
        if case .unreachable = report, reports.contains(report) { return }
        reports.append(report)
        guard !isRegisteredForEndOfTurn else { return }
        isRegisteredForEndOfTurn = true
        loop.atEndOfTurn(self)
    }
}

extension Peers: TurnParticipant {
    /// Delivers the queued reports. Any that the delegate causes while handling them go into a new batch.
    package func executeBatch() {
        isRegisteredForEndOfTurn = false
        let batch = reports
        reports = []
        for report in batch { delegate?.peers(self, reports: report) }
    }
}
