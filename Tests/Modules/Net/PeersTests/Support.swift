// Support.swift: members that record what they receive. All of them share the event loop of a test.

import Bytes
import EventLoop
import Foundation
import HTTP
import HTTP2Session
import Identifiers
import Peers
import RaftMessages
import RawClient
import ServerProcess
import TLS
import TestSupport
import Testing
import Trace

/// One member: its port, its connections, and everything that they reported.
final class TestMember: PeersDelegate {
    static let cluster: ClusterID = 0x7a35_4192_6356_9af8

    let peers: Peers
    private(set) var server: HTTPServer!
    let port: Int
    private let tls: TLSContext?
    let url: String
    var received: [(message: Message, name: MessageName?)] = []
    /// All reports except those about individual streams.
    var reports: [PeerReport] = []
    var calls: [PeerCall] = []
    /// What receives the next snapshot.
    var sink: (any SnapshotSink)?
    /// Called for each received message.
    var respond: (Message) -> Void = { _ in }

    var id: MemberID { peers.identity.member }

    /// Options with short intervals (in nanoseconds), which keep the timeout tests fast.
    static var quick: Peers.Options {
        var options = Peers.Options()
        options.redialInterval = 20_000_000
        options.readTimeout = 500_000_000
        options.heartbeatInterval = 100_000_000
        options.probeInterval = 50_000_000
        return options
    }

    init(
        _ id: MemberID, on loop: EventLoop, _ options: Peers.Options = quick, cluster: ClusterID = cluster,
        port: Int = FreePorts.take(), tls: (server: TLSContext, client: TLSContext)? = nil
    ) throws {
        self.port = port
        url = "\(tls == nil ? "http" : "https")://127.0.0.1:\(port)"
        self.tls = tls?.server
        let identity = PeerIdentity(member: id, cluster: cluster, version: "3.5.33", urls: [url])
        peers = Peers(identity, options: options, tls: tls?.client, on: loop)
        peers.delegate = self
        try listen(on: loop)
    }

    func listen(on loop: EventLoop, _ limits: HTTPLimits = .peers) throws {
        server = HTTPServer(on: loop, limits: limits, service: peers)
        try server.listen(at: Endpoint("127.0.0.1:\(port)")!.resolve()[0], tls: tls)
    }

    func add(_ other: TestMember) { peers.add(other.id, at: [other.url]) }

    func isConnected(to other: MemberID) -> Bool { peers.connectedSince(other) != nil }

    func peers(_ peers: Peers, received message: Message, as name: MessageName?) {
        received.append((message, name))
        respond(message)
    }

    func peers(_ peers: Peers, reports report: PeerReport) {
        switch report {
        case .readerOpened, .writerOpened: break
        default: reports.append(report)
        }
    }

    func peers(_ peers: Peers, willReceiveSnapshot message: Message) -> (any SnapshotSink)? { sink }

    func peers(_ peers: Peers, received call: PeerCall, on exchange: HTTPExchange) {
        calls.append(call)
        exchange.respond(200, text: call == .version ? #"{"etcdserver":"3.5.33","etcdcluster":"3.5.0"}"# : "ok")
    }
}

/// An event loop with members.
final class Cluster {
    let loop = EventLoop()
    var members: [TestMember] = []

    /// Members that know each other and have opened all their streams.
    init(_ count: Int, _ options: Peers.Options = TestMember.quick) throws {
        members = try (0..<count).map { try TestMember(MemberID(rawValue: UInt64($0 + 1)), on: loop, options) }
        for member in members { for other in members where other !== member { member.add(other) } }

        // There are four streams per peer: one for appends and one for other messages, in each direction.
        let isReady = loop.run { self.members.allSatisfy { $0.peers.openStreamCount == 4 * (count - 1) } }
        #expect(isReady)
    }

    /// Members are numbered from 1.
    subscript(_ number: Int) -> TestMember { members[number - 1] }

    deinit {
        for member in members {
            member.peers.close()
            member.server.closeAll()
        }
        loop.close()
    }
}

extension TestMember {
    /// Whether the member has reported a peer failure whose reason contains `words`.
    func hasLogged(_ words: String) -> Bool {
        reports.contains { report in
            if case .failing(_, because: let reason) = report { reason.contains(words) } else { false }
        }
    }
}

/// A server that accepts streams but sends nothing or faulty messages on them, or does not even respond.
final class UnresponsivePeer: SocketHandler {
    private(set) var accepted = 0
    private var response = ByteBuffer()

    /// Accepts the stream that is requested on a connection, and sends these frames on it.
    func accept(_ socket: Socket, sending frames: ByteSlice = ByteSlice()) {
        response = ByteBuffer()
        response.append("HTTP/1.1 200 OK\r\nX-Server-Version: 3.5.1\r\nTransfer-Encoding: chunked\r\n\r\n")
        if !frames.isEmpty {
            response.append(String(frames.count, radix: 16) + "\r\n")
            response.append(frames)
            response.append("\r\n")
        }
        hold(socket)
    }

    /// Keeps a connection open and reads from it. Nothing is sent back unless `accept` has prepared a response.
    func hold(_ socket: Socket) {
        accepted += 1
        socket.handler = self
        socket.startReading()
    }

    func socket(_ socket: Socket, received bytes: ByteView) { if !response.isEmpty { socket.wantsFlush() } }
    func socketReachedEnd(_ socket: Socket) { socket.close() }
    func socket(_ socket: Socket, produce output: inout ByteBuffer, limit: Int) -> Bool {
        output.append(response.view)
        return false
    }
    func socketClosed(_ socket: Socket, error: SystemError?) {}
}

/// Requests as text, for clients that are not members.
enum Request {
    /// The header fields that a member identifies itself with.
    static func fields(
        from: MemberID, cluster: String = "\(TestMember.cluster)", version: String? = "3.5.1",
        minimum: String? = "3.0.0"
    ) -> [(String, String)] {
        var fields = [("X-Etcd-Cluster-ID", cluster), ("X-Server-From", "\(from)")]
        if let version { fields.append(("X-Server-Version", version)) }
        if let minimum { fields.append(("X-Min-Cluster-Version", minimum)) }
        return fields
    }

    static func head(_ line: String, _ fields: [(String, String)]) -> String {
        "\(line) HTTP/1.1\r\nHost: x\r\n" + fields.map { "\($0.0): \($0.1)\r\n" }.joined() + "\r\n"
    }

    /// The request that opens a stream.
    static func stream(_ kind: String, from: MemberID, to: MemberID) -> String {
        head("GET /raft/stream/\(kind)/\(from)", fields(from: from) + [("X-Raft-To", "\(to)")])
    }
}

/// A self-signed certificate for 127.0.0.1.
final class Certificates {
    private let directory: TemporaryDirectory
    private var path: String { directory["cert.pem"] }

    init() throws {
        directory = try TemporaryDirectory()
        try SelfSigned.write(
            certificate: path, key: path + ".key", hosts: ["127.0.0.1"], now: Int(EventLoop.calendarSeconds))
    }

    func server() throws -> TLSContext {
        try TLSContext(.server, files: TLSFiles(certificate: path, key: path + ".key"))
    }

    func client() throws -> TLSContext {
        var rules = TLSPolicy()
        rules.applicationProtocols = []
        return try TLSContext(.client, files: TLSFiles(trustedCA: path), rules: rules)
    }
}
