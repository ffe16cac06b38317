// PeerMessages.swift: connects the member with the other members of its cluster.
//
// The member decides what to send, and `Peers` (Sources/Net/Peers) delivers it. This file passes messages and reports
// between the two, on the event loop that owns both:
//
//                  effects of a turn                                   streams and requests
//     +--------+ --- send --------------------------> +-------+ ======> messages
//     | Member | --- sendSnapshot (PeerSnapshots) --> | Peers | ======> message and database
//     |        | --- membership --------------------> |       |         opens and closes connections
//     |        |                                      |       |
//     |        | <-- received ----------------------- |       | <====== messages
//     |        | <-- peer, unreachable -------------- |       |         a connection was opened or lost
//     +--------+                                      +-------+ <====== other requests (PeerPages)
//
// A MESSAGE IS SENT in the turn that produced it, before the log thread receives the entries of that turn, so that the
// followers write an entry at the same time as their leader. Messages that must wait for a log write, such as votes,
// appear only after that write (Member/MemberOutput.swift).
//
// A CLUSTER OF ONE has no peers, so nothing here runs for its requests.
//
// READ NEXT  FirstContact.swift
// SHOWN BY  Tests/Processes/Cluster/test_mixed_crashes.py

internal import Bytes
internal import HTTP
internal import Identifiers
internal import JSON
internal import MVCC
internal import Member
internal import Membership
internal import Peers
internal import RaftMessages
internal import ServerSettings
internal import Trace

final class PeerMessages: PeersDelegate {
    private unowned let server: EtcdServer
    private let log: ServerLog
    private let peers: Peers
    private let pages: PeerPages
    let firstContact: FirstContact
    let versions: PeerVersions
    let snapshots: PeerSnapshots
    /// The names of other members that the trace contains already.
    private var reportedNames: [MemberID: String] = [:]

    init(of server: EtcdServer) {
        self.server = server
        log = server.log
        peers = server.peers
        pages = PeerPages(of: server)
        firstContact = FirstContact(of: server)
        versions = PeerVersions(of: server)
        snapshots = PeerSnapshots(of: server)
    }

    /// Begins to exchange messages. The member must have started.
    func connect() {
        firstContact.prepare()
        peers.identity.member = server.member.id
        peers.identity.cluster = server.member.cluster
        peers.delegate = self
        peers.reportDeferredSend = { [weak self] in self?.reportTransmission($0, $1) }
        updatePeers()
        firstContact.askPeers()
    }

    /// Connects to new members, and disconnects removed ones.
    func updatePeers() {
        versions.update()
        for id in server.member.membership.removed { peers.remove(id) }
        for peer in server.member.membership.peers { peers.add(peer.id, at: peer.peerURLs) }
        if server.member.trace.isOn { reportNames() }
    }

    func send(_ message: Message, reportedBy event: EventSequence) {
        reportTransmission(peers.send(message, reportedBy: event), event)
        if message.type == .app { server.v2Service?.count(.sentAppend(to: message.to)) }
    }

    /// Call this before the member finishes a turn, since that's when it forwards proposals and reads.
    func describeLeaderConnection() {
        let leader = server.member.leader
        let isToEtcd = if case .etcd? = peers.program(of: leader) { true } else { false }
        server.member.leaderConnection(isCongested: peers.checkCongestion(of: leader), isToEtcd: isToEtcd)
    }

    // MARK: From the peers

    func peers(_ peers: Peers, received message: Message, as name: MessageName?) {
        if firstContact.ignores(message.from) || versions.refuses(message) { return }
        if message.type == .app { server.v2Service?.count(.receivedAppend) }
        server.enter()
        server.member.received(message, as: name ?? unnamed(), into: &server.output)
    }

    func peers(_ peers: Peers, willReceiveSnapshot message: Message) -> (any SnapshotSink)? {
        snapshots.receive(message)
    }

    func peers(_ peers: Peers, received call: PeerCall, on exchange: HTTPExchange) { pages.receive(call, on: exchange) }

    // MARK: Traces

    /// A name for a message that an etcd member sent with a POST request. In traces, a name connects the sending of
    /// a message with its receipt. etcd records no trace, so this name only has to be unique.
    private func unnamed() -> MessageName? {
        server.member.trace.isOn ? MessageName(ConnectionID(rawValue: .random(in: 1 ... .max)), 1) : nil
    }

    /// Reports that a message was written to a connection. `sent` is the event with which Raft reported the message.
    func reportTransmission(_ name: MessageName?, _ sent: EventSequence) {
        guard let name, sent != .none else { return }
        server.member.trace.emit(RaftMessageTransmitted(sent: sent), message: name)
    }

    /// Reports the names of members that were not reported yet.
    private func reportNames() {
        for peer in server.member.membership.peers where peer.id != server.member.id && !peer.name.isEmpty {
            if reportedNames.updateValue(peer.name, forKey: peer.id)?.exact == peer.name.exact { continue }
            server.member.trace.emit(MemberNamed(peer: peer.id, name: peer.name))
        }
    }

    func peers(_ peers: Peers, reports report: PeerReport) {
        server.enter()
        switch report {
        case .connected(let id):
            server.member.peer(id, isConnected: true, into: &server.output)
            if !firstContact.ignores(id) { logActive(id) }
        case .disconnected(let id):
            server.member.peer(id, isConnected: false, into: &server.output)
            if firstContact.ignores(id) { break }
            log.warn("peer became inactive (message send to peer failed)") { $0.text("peer-id", "\(id)") }
        case .unreachable(let id): server.member.unreachable(id, into: &server.output)
        // Entering the turn is enough: the member forwards its waiting proposals when the turn ends.
        case .drained: break
        case .snapshotSent(let id, let isDelivered):
            log.info(isDelivered ? "sent database snapshot" : "failed to send database snapshot") {
                $0.text("remote-peer-id", "\(id)")
            }
            server.member.snapshotReported(to: id, delivered: isDelivered, into: &server.output)
        case .wasRemoved: server.member.wasRemoved(into: &server.output)
        case .inOtherCluster(let id, let cluster):
            log.warn("request cluster ID mismatch") {
                $0.text("remote-peer-id", "\(id)")
                $0.text("remote-peer-cluster-id", "\(cluster)")
                $0.text("local-member-cluster-id", "\(server.member.cluster)")
                $0.text("error", "cluster ID mismatch: " + server.member.membership.advice(aboutOtherClusterOf: id))
            }
        case .failing(let id, let reason):
            log.warn("cannot reach a peer") {
                $0.text("remote-peer-id", "\(id)")
                $0.text("error", reason)
            }
        }
    }

    func logActive(_ peer: MemberID) { log.info("peer became active") { $0.text("peer-id", "\(peer)") } }

    // MARK: Requests to other members

    /// Requests the server versions of the other members, from which the leader computes the cluster version.
    func requestVersions() {
        askOthers("/version", timeout: 5_000) {
            Self.serverVersion(in: $0)
        } then: { [unowned self] versions in
            server.member.versionsReported(versions, into: &server.output)
        }
    }

    /// Requests the hashes of the other members at the same revision, to find damaged data.
    func compare(_ own: KeyspaceHash) {
        askOthers(KeyspaceHash.page, body: own.request, timeout: server.settings.requestMilliseconds) { body in
            KeyspaceHash(body, at: own.revision)
        } then: { [unowned self] hashes in
            server.member.hashesReported(hashes, comparedWith: own, into: &server.output)
        }
    }

    /// Sends a request to all other members. Passes what `read` has found in their replies to `done`, which runs in a
    /// turn of the member. The timeout is in milliseconds.
    private func askOthers<Found>(
        _ target: String, body: ByteSlice? = nil, timeout: UInt64, _ read: @escaping (ByteSlice) -> Found?,
        then done: @escaping ([MemberID: Found]) -> Void
    ) {
        let others = server.member.membership.peers.map(\.id).filter { $0 != server.member.id }
        var found: [MemberID: Found] = [:]
        var missing = others.count
        for id in others {
            peers.fetch("GET", target, from: id, body: body, timeout: timeout * 1_000_000) { [unowned self] reply in
                if case .reply(200, let fields, let body) = reply, fields.isFromCluster(of: server.member) {
                    found[id] = read(body)
                }
                missing -= 1
                guard missing == 0 else { return }
                server.enter()
                done(found)
            }
        }
    }

    /// Passes a client's request to the leader, because only the leader knows how much of its log a learner has.
    /// The leader checks the user again, so it gets the client's token.
    func forwardPromotion(_ request: RequestID, of learner: MemberID) {
        let token = server.calls[request].flatMap { $0.token?.lossyText }
        let (page, fields) = ("/members/promote/\(learner.rawValue)", token.map { [("authorization", $0)] } ?? [])
        peers.fetch("POST", page, from: server.member.leader, fields: fields) { [unowned self] reply in
            server.enter()
            switch reply {
            case .reply(let status, _, let body):
                server.member.promotionForwarded(request, status: status, body: body.view, into: &server.output)
            case .failed: server.member.promotionForwarded(request, status: 0, body: ByteView(), into: &server.output)
            }
        }
    }

    /// Passes a client's request about a lease to the leader, because only the leader measures the time of leases.
    func forwardLease(_ request: RequestID, _ isRenewal: Bool, _ body: ByteSlice) {
        let page = isRenewal ? "/leases" : "/leases/internal"
        peers.fetch("POST", page, from: server.member.leader, body: body) { [unowned self] reply in
            server.enter()
            switch reply {
            case .reply(let status, _, let body):
                server.member.leaseForwarded(request, status: status, body: body, into: &server.output)
            case .failed: server.member.leaseForwarded(request, status: 0, body: ByteSlice(), into: &server.output)
            }
        }
    }

    /// Reads `{"etcdserver":"3.5.1","etcdcluster":"3.5.0"}`.
    private static func serverVersion(in body: ByteSlice) -> String? {
        (try? JSONValue(parsing: body.view))?["etcdserver"]?.string
    }
}
