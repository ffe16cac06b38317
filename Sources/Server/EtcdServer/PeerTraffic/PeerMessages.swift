// PeerMessages.swift: connects the member to the rest of its cluster.
//
// The member decides what to send but does no I/O, while `Peers` (Sources/Net/Peers) manages the connections but
// doesn't run Raft. This file is the glue between them, and runs on the event loop that owns both. The member's effects
// (its requests for I/O) go one way, and incoming messages and connection reports go the other:
//
//                  effects of a turn                                   streams and requests
//     +--------+ --- send --------------------------> +-------+ ======> messages
//     | Member | --- sendSnapshot (PeerSnapshots) --> | Peers | ======> message and database
//     |        | --- membership --------------------> |       |         opens and closes connections
//     |        |                                      |       |
//     |        | <-- received ----------------------- |       | <====== messages
//     |        | <-- peer, unreachable -------------- |       |         a connection was opened or lost
//     +--------+                                      +-------+ <====== other requests (PeerRoutes)
//
// A few things bypass Raft and use plain HTTP requests to a peer: collecting versions and hashes, and forwarding lease
// requests and learner promotions to the leader.
//
// A single-member cluster has no peers, so its requests don't involve any of this.
//
// READ NEXT  PeerVersions.swift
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

/// The transport's delegate. It feeds incoming messages to the member, and carries out the member's effects that
/// involve peers.
final class PeerMessages: PeersDelegate {
    private static let versionTimeoutMilliseconds: UInt64 = 5_000
    private static let nanosecondsPerMillisecond: UInt64 = 1_000_000
    /// Stands in for the HTTP status when a forwarded request got no response.
    private static let noResponseStatus = 0

    private unowned let server: EtcdServer
    private let log: ServerLog
    private let peers: Peers
    /// Serves the peer port's HTTP endpoints that don't carry Raft messages.
    private let routes: PeerRoutes
    let wipedMemberCheck: WipedMemberCheck
    let versions: PeerVersions
    let snapshots: PeerSnapshots
    /// The peer names that we've already recorded in the trace.
    private var reportedNames: [MemberID: String] = [:]

    init(of server: EtcdServer) {
        self.server = server
        log = server.log
        peers = server.peers
        routes = PeerRoutes(of: server)
        wipedMemberCheck = WipedMemberCheck(of: server)
        versions = PeerVersions(of: server)
        snapshots = PeerSnapshots(of: server)
    }

    /// Starts exchanging messages with the peers. The member must already have started.
    func connect() {
        wipedMemberCheck.prepare()
        peers.identity.member = server.member.id
        peers.identity.cluster = server.member.cluster
        peers.delegate = self
        peers.reportDeferredSend = { [weak self] name, event in self?.reportTransmission(name, event) }
        updatePeers()
        wipedMemberCheck.queryPeers()
    }

    /// Connects to new members and disconnects from removed ones.
    func updatePeers() {
        versions.update()
        for id in server.member.membership.removed { peers.remove(id) }
        for peer in server.member.membership.peers { peers.add(peer.id, at: peer.peerURLs) }
        if server.member.trace.isOn { reportNames() }
    }

    /// Sends a Raft message. `event` is the trace event that Raft emitted for it.
    func send(_ message: Message, reportedBy event: EventSequence) {
        // We don't wait for this turn's WAL write, so followers write an entry in parallel with their leader (Raft
        // thesis, section 10.2.1). That's safe because a message that does depend on an fsync, such as a vote, is
        // deferred and only reaches us afterward (Member/MemberOutput.swift).
        reportTransmission(peers.send(message, reportedBy: event), event)
        if message.type == .app { server.v2Service?.count(.sentAppend(to: message.to)) }
    }

    /// Tells the member whether its connection to the leader is congested, and whether the leader runs etcd. Call it
    /// before the member finishes a turn, since that's when it forwards proposals and reads.
    func updateLeaderConnection() {
        let leader = server.member.leader
        let isToEtcd = if case .etcd? = peers.implementation(of: leader) { true } else { false }
        server.member.leaderConnection(isCongested: peers.checkCongestion(of: leader), isToEtcd: isToEtcd)
    }

    // MARK: From the peers

    func peers(_ peers: Peers, received message: Message, as name: MessageName?) {
        // A new member ignores a peer until it has asked that peer whether it's really new or has lost its data
        // (WipedMemberCheck.swift). We also drop a message that could lead us to send entries the peer's etcd version
        // can't read (PeerVersions.swift). Both are safe, because Raft tolerates message loss.
        if wipedMemberCheck.ignores(message.from) || versions.shouldDrop(message) { return }
        if message.type == .app { server.v2Service?.count(.receivedAppend) }
        server.prepareForInput()
        server.member.received(message, as: name ?? randomMessageName(), into: &server.output)
    }

    func peers(_ peers: Peers, willReceiveSnapshot message: Message) -> (any SnapshotSink)? {
        snapshots.receive(message)
    }

    func peers(_ peers: Peers, received call: PeerCall, on exchange: HTTPExchange) {
        routes.receive(call, on: exchange)
    }

    // MARK: Traces

    /// Makes up a trace name for a message that an etcd member sent by POST. A name normally links a message's send and
    /// receive events, but etcd records no trace, so this one only has to be unique.
    private func randomMessageName() -> MessageName? {
        guard server.member.trace.isOn else { return nil }
        return MessageName(ConnectionID(rawValue: .random(in: 1 ... .max)), 1)
    }

    /// Records in the trace that a message was written to a connection. `sent` is Raft's event for that message.
    func reportTransmission(_ name: MessageName?, _ sent: EventSequence) {
        guard let name, sent != .none else { return }
        server.member.trace.emit(RaftMessageTransmitted(sent: sent), message: name)
    }

    /// Records any new or changed peer names in the trace.
    private func reportNames() {
        for peer in server.member.membership.peers where peer.id != server.member.id && !peer.name.isEmpty {
            let previousName = reportedNames.updateValue(peer.name, forKey: peer.id)
            if previousName?.exact == peer.name.exact { continue }
            server.member.trace.emit(MemberNamed(peer: peer.id, name: peer.name))
        }
    }

    // MARK: Transport events

    /// Handles a transport event, such as a lost connection or a finished snapshot transfer.
    func peers(_ peers: Peers, reports report: PeerReport) {
        server.prepareForInput()
        switch report {
        case .connected(let id):
            server.member.peer(id, isConnected: true, into: &server.output)
            if !wipedMemberCheck.ignores(id) { logPeerBecameActive(id) }
        case .readerOpened(let id, let kind): logStream(kind, with: id, as: "stream-reader-type")
        case .writerOpened(let id, let kind): logStream(kind, with: id, as: "stream-writer-type")
        case .disconnected(let id):
            server.member.peer(id, isConnected: false, into: &server.output)
            if wipedMemberCheck.ignores(id) { break }
            log.warn("peer became inactive (message send to peer failed)") { $0.text("peer-id", "\(id)") }
        case .reconnectFailed(let id): server.member.reconnectFailed(to: id, into: &server.output)
        case .unreachable(let id): server.member.unreachable(id, into: &server.output)

        // The congestion has cleared. Calling `prepareForInput` was enough, because the member forwards its waiting
        // proposals at the end of the turn.
        case .drained: break
        case .snapshotSent(let id, let isDelivered): snapshots.sent(to: id, isDelivered: isDelivered)
        case .wasRemoved: server.member.wasRemoved(into: &server.output)
        case .inOtherCluster(let id, let cluster):
            log.warn("request cluster ID mismatch") {
                $0.text("remote-peer-id", "\(id)")
                $0.text("remote-peer-cluster-id", "\(cluster)")
                $0.text("local-member-cluster-id", "\(server.member.cluster)")
                $0.text("error", "cluster ID mismatch: " + server.member.membership.advice(aboutOtherClusterOf: id))
            }
        case .rejectedByOtherCluster(let id, let cluster): logRejection(by: id, of: cluster)
        case .failing(let id, let reason):
            log.warn("cannot reach a peer") {
                $0.text("remote-peer-id", "\(id)")
                $0.text("error", reason)
            }
        }
    }

    func logPeerBecameActive(_ peer: MemberID) { log.info("peer became active") { $0.text("peer-id", "\(peer)") } }

    // Startup scripts such as Bitnami's wait for one of the next two lines to learn whether a member still belongs to
    // its cluster, so their messages and fields are exactly etcd's.

    private func logStream(_ kind: StreamKind, with peer: MemberID, as typeField: StaticString) {
        log.info("established TCP streaming connection with remote peer") {
            $0.text(typeField, kind == .appends ? "stream MsgApp v2" : "stream Message")
            $0.text("local-member-id", "\(server.member.id)")
            $0.text("remote-peer-id", "\(peer)")
        }
    }

    private func logRejection(by peer: MemberID, of cluster: ClusterID) {
        log.warn("request sent was ignored by remote peer due to cluster ID mismatch") {
            $0.text("remote-peer-id", "\(peer)")
            $0.text("remote-peer-cluster-id", "\(cluster)")
            $0.text("local-member-id", "\(server.member.id)")
            $0.text("local-member-cluster-id", "\(server.member.cluster)")
            $0.text("error", "cluster ID mismatch")
        }
    }

    // MARK: Requests to other members

    /// Asks the other members for their server versions, which the leader uses to decide the cluster version.
    func requestVersions() {
        queryOtherMembers("/version", timeout: Self.versionTimeoutMilliseconds) { status, body in
            status == 200 ? Self.serverVersion(in: body) : nil
        } then: { [unowned self] versions in
            server.member.versionsReported(versions, into: &server.output)
        }
    }

    /// Asks the other members for their keyspace hashes at the same revision as ours, to detect corruption.
    func requestHashes(_ localHash: KeyspaceHash) {
        let timeout = server.settings.requestMilliseconds
        queryOtherMembers(KeyspaceHash.httpPath, body: localHash.requestBody, timeout: timeout) { status, body in
            HashReport(status: status, body: body, at: localHash.revision)
        } then: { [unowned self] hashes in
            server.member.hashesReported(hashes, comparedWith: localHash)
        }
    }

    /// Sends a GET request to all other members in parallel and parses each response with `parse`. Once every request
    /// has finished or failed, calls `prepareForInput` and then `done` with the usable results. `timeout` is in
    /// milliseconds.
    ///
    /// If there are no other members, `done` is never called.
    private func queryOtherMembers<Answer>(
        _ target: String, body: ByteSlice? = nil, timeout: UInt64,
        _ parse: @escaping (_ status: Int, ByteSlice) -> Answer?,
        then done: @escaping ([MemberID: Answer]) -> Void
    ) {
        let otherMembers = server.member.membership.peers.map(\.id).filter { $0 != server.member.id }
        var answers: [MemberID: Answer] = [:]
        var outstanding = otherMembers.count
        let clusterHeader = ("x-etcd-cluster-id", "\(server.member.cluster)")
        for id in otherMembers {
            let timeoutNanoseconds = timeout * Self.nanosecondsPerMillisecond
            peers.fetch("GET", target, from: id, fields: [clusterHeader], body: body, timeout: timeoutNanoseconds) {
                [unowned self] reply in
                // Check the cluster ID too. While one cluster is replacing another, a member of the other cluster may
                // be answering at this peer URL. Errors don't carry the ID, so we also send ours for the peer to check.
                if case .reply(let status, let headers, let body) = reply, headers.isFromCluster(of: server.member) {
                    answers[id] = parse(status, body)
                }
                outstanding -= 1
                guard outstanding == 0 else { return }
                server.prepareForInput()
                done(answers)
            }
        }
    }

    /// Forwards a learner promotion to the leader, since only the leader knows whether the learner has caught up. We
    /// include the client's token because the leader checks the user's permissions again.
    func forwardPromotion(_ request: RequestID, of learner: MemberID) {
        var headers: [(String, String)] = []
        if let token = server.calls[request]?.token { headers.append(("authorization", token.lossyText)) }
        let path = "/members/promote/\(learner.rawValue)"
        peers.fetch("POST", path, from: server.member.leader, fields: headers) { [unowned self] reply in
            server.prepareForInput()
            switch reply {
            case .reply(let status, _, let body):
                server.member.promotionForwarded(request, status: status, body: body.view, into: &server.output)
            case .failed:
                server.member.promotionForwarded(
                    request, status: Self.noResponseStatus, body: ByteView(), into: &server.output)
            }
        }
    }

    /// Forwards a lease keepalive or time-to-live request to the leader, since only the leader tracks lease expiry.
    func forwardLease(_ request: RequestID, _ isRenewal: Bool, _ body: ByteSlice) {
        let path = isRenewal ? "/leases" : "/leases/internal"
        peers.fetch("POST", path, from: server.member.leader, body: body) { [unowned self] reply in
            server.prepareForInput()
            switch reply {
            case .reply(let status, _, let body):
                server.member.receivedLeaseResponse(request, status: status, body: body, into: &server.output)
            case .failed:
                server.member.receivedLeaseResponse(
                    request, status: Self.noResponseStatus, body: ByteSlice(), into: &server.output)
            }
        }
    }

    /// Extracts the server version from a response like `{"etcdserver":"3.5.1","etcdcluster":"3.5.0"}`.
    private static func serverVersion(in body: ByteSlice) -> String? {
        guard let json = try? JSONValue(parsing: body.view) else { return nil }
        return json["etcdserver"]?.string
    }
}
