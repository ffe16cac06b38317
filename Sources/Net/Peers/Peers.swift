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
    /// A message for this member. `name` identifies it in traces. It is nil if an etcd member has sent the message
    /// with a POST request.
    func peers(_ peers: Peers, received message: Message, as name: MessageName?)
    /// Reports something that matters to Raft, the server's logs or the metrics. Called at the end of a turn.
    func peers(_ peers: Peers, reports report: PeerReport)
    /// A peer begins to send the database that belongs to `message`, whose type is `snap`. Return where to store it, or
    /// nil to reject it. After the database is stored, `message` is received like any other.
    func peers(_ peers: Peers, willReceiveSnapshot message: Message) -> (any SnapshotSink)?
    /// Another member or a tool has sent a request that contains no Raft message. Respond to it now or later.
    func peers(_ peers: Peers, received call: PeerCall, on exchange: HTTPExchange)
}

package enum PeerReport: Hashable, Sendable {
    /// The first stream to or from this peer was opened.
    case connected(MemberID)
    /// All streams to and from this peer are closed.
    case disconnected(MemberID)
    /// Appends to this peer may have been lost, because a connection failed. At most once per turn.
    case unreachable(MemberID)
    /// The congestion that `checkCongestion` found has ended.
    case drained(MemberID)
    /// The snapshot for this peer was stored there, or not.
    case snapshotSent(to: MemberID, isDelivered: Bool)
    /// Another member says that this member was removed from the cluster. It can never return.
    case wasRemoved
    /// The peer belongs to a different cluster, so one side rejected the other's request. Reported once per cluster.
    case inOtherCluster(MemberID, ClusterID)
    /// Why a peer cannot be reached, for the log. Each reason is reported at most once until the peer is connected
    /// again.
    case failing(MemberID, because: String)
}

/// The connections of this member to all others. Belongs to one event loop.
///
/// In traces, the sender and the receiver of a message both record it. They identify it by the number of its connection
/// and its position there (`MessageName`), so that the two events can be matched. The member that opens the connection
/// chooses the number and sends it in a header field, which etcd ignores.
package final class Peers {
    /// All times are in nanoseconds.
    package struct Options: Sendable {
        /// The time between two attempts to open a stream.
        package var redialInterval: UInt64 = 100_000_000
        /// For connecting, including the TLS handshake. etcd uses one second more than the election timeout.
        package var connectTimeout: UInt64 = 2_000_000_000
        /// A stream is closed if nothing has arrived for this time.
        package var readTimeout: UInt64 = 5_000_000_000
        /// How often a heartbeat is sent on each stream. The other end closes the stream after three missing ones.
        package var heartbeatInterval: UInt64 = 5_000_000_000 / 3
        /// How often the round-trip time is measured.
        package var probeInterval: UInt64 = 4_000_000_000
        /// For a message that is sent with a POST request.
        package var postTimeout: UInt64 = 10_000_000_000
        /// How long the transfer of a snapshot may stall. After the last byte, the receiver gets five times as long to
        /// fsync the whole database.
        package var snapshotTimeout: UInt64 = 60_000_000_000
        /// A channel is congested while it has this many unsent bytes.
        package var congestionThresholdBytes = threshold(Socket.flushBytes, atLeast: 1)
        /// A stream drops messages while it has this many unsent bytes. This is a last resort for the message types
        /// that bypass backpressure.
        package var maxQueuedBytes = threshold(32 << 20, atLeast: 1000)
        /// How many messages wait for a POST request.
        package var maxQueuedPosts = threshold(64, atLeast: 2)
        /// How many POST requests are in progress at the same time.
        package var maxConcurrentPosts = 4
        /// How many idle connections to each peer are kept for reuse.
        package var maxIdleConnections = 8
        /// The address from which this member connects to others. Nil lets the system choose.
        package var localAddress: SocketAddress?

        /// etcd's values.
        package init() {}
    }

    /// Anyone who knows the cluster ID can become a remote (see `addRemote`) by sending a request, so we cap the
    /// number.
    private static let peerLimit = 100
    /// How long a removed member's connections stay open, in nanoseconds (see `remove`).
    private static let removalGracePeriod: UInt64 = 1_000_000_000
    private static let nanosecondsPerMillisecond: UInt64 = 1_000_000

    /// What this member says about itself. Change the URLs here when the cluster does.
    package var identity: PeerIdentity
    package let options: Options
    package let loop: EventLoop
    let tls: TLSContext?
    package weak var delegate: (any PeersDelegate)?
    /// The network faults that clients have injected. Nil unless the operator has enabled fault injection.
    package var faults: Faults?
    /// Receives the time until a member responded, in nanoseconds, and its reply, every few seconds.
    package var reportRoundTrip: ((MemberID, UInt64, ByteSlice) -> Void)?
    /// Receives the name of a message that had to wait, when it's finally sent, and the event that was passed to `send`.
    package var reportDeferredSend: ((MessageName, EventSequence) -> Void)?
    private var peers: [MemberID: Peer] = [:]
    private var removed: Set<MemberID> = []
    /// Removed members whose connections are still open.
    private var leavingPeers: [MemberID: Peer] = [:]
    /// The IDs of other clusters that we've already reported a mismatch with.
    private var reportedClusters: Set<ClusterID> = []
    private var reports: [PeerReport] = []
    /// Whether `finishTurn` will be called at the end of this turn.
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

    /// Nil until the peer has opened a stream or posted a message.
    package func implementation(of member: MemberID) -> PeerImplementation? { peers[member]?.implementation }

    /// Adds a member of the cluster and begins to open streams to it. If it is known already, only its URLs change.
    /// Ignores this member itself and members that were removed.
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

    /// Adds a member that is reached with POST requests only, unless it is known already.
    ///
    /// A joining member is not known to the others until they have applied the change that adds it, and they reject its
    /// streams. During that time, both sides use POST requests. The others call the joining member a REMOTE, as in
    /// etcd: a peer to which they open no streams.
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

    /// Sends a message, but not a snapshot. Returns its name, or nil if it has to wait or was dropped.
    ///
    /// A message takes the first way that is available:
    ///
    ///     entries (`app`: AppendEntries in the Raft paper)      stream for entries, stream for messages, POST
    ///     all others                                            stream for messages, POST
    @discardableResult
    package func send(_ message: Message, reportedBy event: EventSequence = .none) -> MessageName? {
        precondition(message.type != .snap, "a snapshot is sent with its database: use `sendSnapshot`")
        if faults != nil, isInterceptedByFault(.to, message.to, then: { $0.sendDelayed(message, reportedBy: event) }) {
            return nil
        }
        return peers[message.to]?.send(message, reportedBy: event)
    }

    /// Sends a message that an injected fault has delayed. Without its name, the trace couldn't match it to its receipt.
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

    /// Sends a message of type `snap`, followed by the database that `localAddress` provides. Reports the result later.
    @discardableResult
    package func sendSnapshot(_ message: Message, from source: any SnapshotSource) -> MessageName? {
        let isDroppedByFault = faults != nil && faults?.delay(.to, message.to) == nil
        if !isDroppedByFault, let name = peers[message.to]?.sendSnapshot(message, from: source) { return name }
        report(.snapshotSent(to: message.to, isDelivered: false))
        return nil
    }

    /// Passes a message to the owner, if it is valid for this member.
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

    /// Actions with equal times are executed in order.
    private func after(nanoseconds: UInt64, _ action: @escaping (Peers) -> Void) {
        // A timer stops when it is released, so its action refers to it.
        var timer: Timer?
        timer = Timer(on: loop) { [weak self] in
            timer = nil
            if let self { action(self) }
        }

        // Timers count from the beginning of the turn, which can be long ago on a busy machine.
        timer?.start(after: nanoseconds + (EventLoop.preciseNow - loop.now))
    }

    // MARK: Reports

    /// When the connection to a peer was opened, on the loop's clock. Nil if it is not connected.
    package func connectedSince(_ member: MemberID) -> UInt64? { peers[member]?.connectedSince }

    /// The open streams in both directions. There are at most four for each peer.
    package var openStreamCount: Int { peers.values.reduce(0) { $0 + $1.openStreamCount } }

    /// What was sent to a peer and received from it.
    package func counters(of member: MemberID) -> PeerCounters { peers[member]?.counters ?? PeerCounters() }

    /// Compares the cluster in the header of a request or response with that of this member.
    func checkClusterID(of member: MemberID, _ head: HeaderList) {
        guard let text = head.text("x-etcd-cluster-id"), let number = UInt64(text, radix: 16) else { return }
        let cluster = ClusterID(rawValue: number)
        guard cluster != identity.cluster else { return }

        // Report each cluster once. The IDs come from the network, so we cap how many we remember.
        guard reportedClusters.count < Self.peerLimit, reportedClusters.insert(cluster).inserted else { return }
        report(.inOtherCluster(member, cluster))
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
    package func finishTurn() {
        isRegisteredForEndOfTurn = false
        let batch = reports
        reports = []
        for report in batch { delegate?.peers(self, reports: report) }
    }
}
