// PeersTests.swift: members on one machine that exchange messages over real sockets.

import Bytes
import EventLoop
import Faults
import HTTP
import HTTP2Session
import Identifiers
import Peers
import RaftMessages
import RawClient
import TLS
import Testing
import Trace

/// A peer whose connections break. Each stream carries one message and the beginning of another: one byte of it on the
/// first connection, two bytes on the second, and so on.
private final class TruncatingPeer: SocketHandler {
    private let message: Message
    /// How often each stream has been opened, which is also the offset of the latest cut.
    private var connections: [StreamKind: Int] = [:]
    private var responses: [ObjectIdentifier: ByteSlice] = [:]

    init(sending message: Message) { self.message = message }

    private func frame(on kind: StreamKind) -> ByteSlice {
        var writer = FrameWriter(kind)
        var bytes = ByteBuffer()
        writer.write(message, into: &bytes)
        return bytes.slice()
    }

    /// The number of offsets at which a message can be cut, on both streams together.
    var cuts: Int { StreamKind.allCases.reduce(0) { $0 + frame(on: $1).count - 1 } }

    func socket(_ socket: Socket, received bytes: ByteView) {
        defer { socket.finish() }
        let request = bytes.lossyText
        guard let kind = StreamKind.allCases.first(where: { request.hasPrefix("GET /raft/stream/\($0.name)/") })
        else { return }
        connections[kind, default: 0] += 1
        let fullFrame = frame(on: kind)
        guard let cut = connections[kind], cut < fullFrame.count else { return }

        // Announce a chunk with two frames, but close the connection partway through the second.
        var response = ByteBuffer()
        response.append("HTTP/1.1 200 OK\r\nX-Server-Version: 3.5.1\r\nTransfer-Encoding: chunked\r\n\r\n")
        response.append(String(2 * fullFrame.count, radix: 16) + "\r\n")
        response.append(fullFrame)
        response.append(fullFrame.prefix(cut))
        responses[ObjectIdentifier(socket)] = response.slice()
    }

    func socket(_ socket: Socket, produce output: inout ByteBuffer, limit: Int) -> Bool {
        if let response = responses.removeValue(forKey: ObjectIdentifier(socket)) { output.append(response) }
        return false
    }

    func socketReachedEnd(_ socket: Socket) { socket.close() }
    func socketClosed(_ socket: Socket, error: SystemError?) {}
}

@Suite("Messages between members")
struct PeersTests {
    /// All types that travel between members, except snapshots.
    private static let types: [MessageType] = [
        .prop, .app, .appResp, .vote, .voteResp, .heartbeat, .heartbeatResp, .timeoutNow, .readIndex, .readIndexResp,
        .preVote, .preVoteResp, .transferLeader,
    ]

    private func message(_ type: MessageType, from: MemberID, to: MemberID, bytes: Int = 10) -> Message {
        let entry = Entry(term: 3, index: 8, data: ByteSlice([UInt8](repeating: 7, count: bytes)))
        return Message(
            type: type, to: to, from: from, term: 3, logTerm: 2, index: 7, entries: [entry], commit: 6, context: "ctx")
    }

    @Test("every message type arrives unchanged, in order, and with the same trace name at both ends")
    func deliversEveryMessageType() throws {
        let cluster = try Cluster(3)
        var names: [MessageName?] = []
        for type in Self.types { names.append(cluster[1].peers.send(message(type, from: 1, to: 2))) }
        let target = cluster[2]
        #expect(cluster.loop.run { target.received.count == Self.types.count })
        // Appends have a stream of their own.
        for isAppend in [true, false] {
            let sent = zip(Self.types, names).filter { ($0.0 == .app) == isAppend }
            let received = target.received.filter { ($0.message.type == .app) == isAppend }
            #expect(received.map(\.message) == sent.map { message($0.0, from: 1, to: 2) })
            #expect(received.map(\.name) == sent.map(\.1))
            #expect(received.map { $0.name?.ordinal } == (1...sent.count).map { UInt64($0) })
        }
        #expect(cluster[3].received.isEmpty && cluster[1].received.isEmpty)
        #expect(
            cluster[1].reports == [.connected(2), .connected(3)]
                || cluster[1].reports == [.connected(3), .connected(2)])
        let sent = cluster[1].peers.counters(of: 2)
        let arrived = target.peers.counters(of: 1)
        #expect(sent.sentBytes > 500 && arrived.receivedBytes >= sent.sentBytes)
        #expect(cluster.loop.run { cluster[1].peers.counters(of: 2).roundTrip ?? 0 > 0 })
    }

    @Test("a member that the others do not know yet exchanges messages with POST requests")
    func unknownMemberFallsBackToPost() throws {
        let cluster = try Cluster(1)
        let joiner = try TestMember(9, on: cluster.loop)
        cluster.members.append(joiner)
        joiner.add(cluster[1])
        // Its streams are rejected, but now its URL is known.
        #expect(cluster.loop.run { cluster[1].peers.members == [9] })
        #expect(cluster.loop.run { joiner.hasLogged("with status 404: error sender not found") })
        for (sender, receiver) in [(cluster[1], joiner), (joiner, cluster[1])] {
            let names = Self.types.map { sender.peers.send(message($0, from: sender.id, to: receiver.id)) }
            #expect(cluster.loop.run { receiver.received.count == Self.types.count })
            // The order may differ.
            #expect(
                Set(receiver.received.map(\.message))
                    == Set(Self.types.map { message($0, from: sender.id, to: receiver.id) }))
            #expect(Set(receiver.received.map(\.name)) == Set(names))
            #expect(!names.contains(nil))
        }
        #expect(!cluster[1].isConnected(to: 9))
        cluster[1].add(joiner)
        #expect(cluster.loop.run { cluster[1].peers.openStreamCount == 4 && joiner.peers.openStreamCount == 4 })
    }

    @Test("when connections are lost, the streams are opened again")
    func reopensLostStreams() throws {
        let cluster = try Cluster(2)
        let first = cluster[1]
        let second = cluster[2]
        // The second member closes its port and all connections to it, including the streams to the first.
        second.server.closeAll()
        #expect(cluster.loop.run { first.hasLogged("connection refused") })
        #expect(first.hasLogged("\(second.url): the server closed the connection"))
        #expect(first.isConnected(to: 2), "the streams that the second member has opened still work")
        #expect(!first.reports.contains(.reconnectFailed(2)))
        first.server.closeAll()
        #expect(cluster.loop.run { first.reports.contains(.disconnected(2)) })
        #expect(cluster.loop.run { first.reports.contains(.reconnectFailed(2)) })
        #expect(first.reports.contains(.unreachable(2)))
        // Without any connection, a message is accepted and then reported as lost.
        let before = first.reports.count
        first.peers.send(message(.heartbeat, from: 1, to: 2))
        #expect(cluster.loop.run { first.reports.dropFirst(before).contains(.unreachable(2)) })
        try first.listen(on: cluster.loop)
        try second.listen(on: cluster.loop)
        #expect(cluster.loop.run { first.peers.openStreamCount == 4 && second.peers.openStreamCount == 4 })
        #expect(first.reports.last == .connected(2))
        #expect(first.reports.count { $0 == .reconnectFailed(2) } == 1)
        first.peers.send(message(.app, from: 1, to: 2))
        #expect(cluster.loop.run { second.received.count == 1 })
    }

    @Test("a message cut off at any byte is dropped, and the next connection works")
    func dropsTruncatedMessage() throws {
        var options = Peers.Options()
        options.redialInterval = 1_000_000
        options.readTimeout = 60_000_000_000
        let cluster = try Cluster(1, options)
        let member = cluster[1]
        let sent = message(.app, from: 7, to: 1)
        let truncatingPeer = TruncatingPeer(sending: sent)
        let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: cluster.loop) { socket in
            socket.handler = truncatingPeer
            socket.startReading()
        }
        member.peers.add(7, at: ["http://\(listener.address)"])
        let cuts = truncatingPeer.cuts
        #expect(cluster.loop.run(forAtMost: 30) { member.received.count >= cuts })
        #expect(member.received.map(\.message) == Array(repeating: sent, count: cuts))
        listener.close()
    }

    @Test("heartbeats keep idle streams open, and a silent peer is disconnected")
    func disconnectsOnlySilentPeers() throws {
        let cluster = try Cluster(2)
        let connectedAt = cluster[1].peers.connectedSince(2)
        #expect(!cluster.loop.run(forAtMost: 1.2) { cluster[1].reports.count > 1 })
        #expect(cluster[1].peers.connectedSince(2) == connectedAt && connectedAt != nil)

        let silentPeer = UnresponsivePeer()
        let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: cluster.loop) {
            silentPeer.accept($0)
        }
        cluster[1].peers.add(7, at: ["http://\(listener.address)"])
        #expect(cluster.loop.run { cluster[1].reports.contains(.connected(7)) })
        // This peer has never sent us a request, so its version must come from its response to our stream request.
        #expect(cluster[1].peers.implementation(of: 7) == .etcd("3.5.1"))
        #expect(cluster[1].peers.implementation(of: 2) == .thisServer)
        #expect(cluster.loop.run { cluster[1].reports.contains(.disconnected(7)) })
        #expect(cluster[1].hasLogged("http://\(listener.address): the server sent nothing for 500 ms"))
        #expect(cluster.loop.run { silentPeer.accepted >= 4 })
        listener.close()
    }

    @Test("a snapshot on a stream is ignored, because its database is missing")
    func ignoresSnapshotOnStream() throws {
        let cluster = try Cluster(1)
        var frames = ByteBuffer()
        var writer = FrameWriter(.messages)
        for type in [MessageType.snap, .vote] { writer.write(message(type, from: 7, to: 1), into: &frames) }
        let faulty = UnresponsivePeer()
        let sent = frames.slice()
        let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: cluster.loop) {
            faulty.accept($0, sending: sent)
        }
        cluster[1].peers.add(7, at: ["http://\(listener.address)"])
        #expect(cluster.loop.run { !cluster[1].received.isEmpty })
        #expect(cluster[1].received.allSatisfy { $0.message.type == .vote })
        listener.close()
    }

    /// Our writes to a dead peer don't fail, because the kernel buffers several megabytes of them.
    @Test("a peer whose machine has lost power is disconnected, although its connections stay open")
    func disconnectsDeadPeer() throws {
        let cluster = try Cluster(1)
        let silentPeer = UnresponsivePeer()
        let dead = UnresponsivePeer()
        let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: cluster.loop) { socket in
            // The peer accepts our first two streams, and never answers when we redial.
            if silentPeer.accepted < 2 { silentPeer.accept(socket) } else { dead.hold(socket) }
        }
        cluster[1].peers.add(7, at: ["http://\(listener.address)"])
        let client = RawClient(to: try Endpoint("127.0.0.1:\(cluster[1].port)")!.resolve()[0], on: cluster.loop)
        client.send(Request.stream("message", from: 7, to: 1))
        #expect(cluster.loop.run { cluster[1].peers.openStreamCount == 3 })
        #expect(cluster.loop.run(forAtMost: 2) { cluster[1].reports.contains(.disconnected(7)) })
        client.close()
        listener.close()
    }

    @Test("injected faults drop or delay messages in one direction, until they're ended")
    func injectedFaultsDropOrDelayMessages() throws {
        let cluster = try Cluster(2)
        let first = cluster[1]
        let second = cluster[2]
        let faults = Faults()
        first.peers.faults = faults
        func exchange() {
            first.peers.send(message(.heartbeat, from: 1, to: 2))
            second.peers.send(message(.heartbeatResp, from: 2, to: 1))
        }

        // Drop the messages to member 2. Those from it still arrive.
        let cut = faults.begin(Fault(.cut, peers: [2], direction: .to))
        exchange()
        #expect(cluster.loop.run { first.received.count == 1 })
        #expect(!cluster.loop.run(forAtMost: 0.1) { !second.received.isEmpty })
        #expect(faults.unreachable == [2] && faults.end(cut) != nil && faults.end(cut) == nil)

        // Delay the messages from member 2 by 200 ms.
        let delay = faults.begin(Fault(.delay, amount: 200, peers: [2], direction: .from))
        exchange()
        exchange()
        #expect(cluster.loop.run { second.received.count == 2 })
        #expect(!cluster.loop.run(forAtMost: 0.1) { first.received.count > 1 })
        #expect(cluster.loop.run { first.received.count == 3 })
        _ = faults.end(delay)

        // A fault for some other peer has no effect.
        _ = faults.begin(Fault(.cut, peers: [3]))
        exchange()
        #expect(cluster.loop.run { first.received.count == 4 && second.received.count == 3 })
    }

    @Test("an injected delay counts from the send, not from the start of the event loop turn")
    func delayIgnoresCachedTime() throws {
        let cluster = try Cluster(2)
        let faults = Faults()
        cluster[1].peers.faults = faults
        _ = faults.begin(Fault(.delay, amount: 100, peers: [2], direction: .to))

        // Spin until the loop's cached time is 80 ms out of date.
        while EventLoop.preciseNow < cluster.loop.now + 80_000_000 {}
        let start = EventLoop.preciseNow
        cluster[1].peers.send(message(.heartbeat, from: 1, to: 2))
        #expect(cluster.loop.run { cluster[2].received.count == 1 })
        #expect(EventLoop.preciseNow - start >= 100_000_000)
    }

    @Test("the send queue for a peer that doesn't read is bounded")
    func boundsQueueForSlowPeer() throws {
        var options = TestMember.quick
        options.maxQueuedBytes = 1 << 20
        let cluster = try Cluster(1, options)
        let member = cluster[1]
        member.server.closeAll()
        var limits = HTTPLimits.peers
        limits.writeTime = 300_000_000
        try member.listen(on: cluster.loop, limits)
        member.peers.add(5, at: ["http://127.0.0.1:1"])
        let client = RawClient(
            to: try Endpoint("127.0.0.1:\(member.port)")!.resolve()[0], on: cluster.loop, reads: false)
        client.send(Request.stream("message", from: 5, to: 1))
        #expect(cluster.loop.run { member.isConnected(to: 5) })
        // First the kernel takes a few megabytes, then our queue grows to its limit.
        var accepted = 0
        #expect(
            cluster.loop.run {
                while member.peers.send(message(.prop, from: 1, to: 5, bytes: 64 * 1024)) != nil { accepted += 1 }
                return member.reports.contains(.disconnected(5))
            }, "it reads nothing for too long")
        // Our queue alone holds 16 of these messages. The upper bound leaves room for the kernel's buffers.
        #expect(accepted > 16 && accepted < 400, "\(accepted)")
        #expect(member.reports.contains(.unreachable(5)))
        #expect(member.peers.counters(of: 5).sendFailures > 3)
        client.close()
    }

    @Test("appends queue behind a congested stream, without duplicates or an unreachable report")
    func queuesAppendsWhileCongested() throws {
        var options = TestMember.quick
        options.readTimeout = 60_000_000_000
        options.maxQueuedBytes = 1 << 20
        let cluster = try Cluster(2, options)
        var append = message(.app, from: 1, to: 2, bytes: 100_000)
        // Raft sends 40 appends, which is more than a stream's buffer holds, then goes back and repeats most of them.
        for index in Array(1...40) + Array(5...40) as [UInt64] {
            append.index = LogIndex(rawValue: index)
            append.entries[0].index = append.index.next
            cluster[1].peers.send(append)
        }
        #expect(cluster.loop.run { cluster[2].received.count >= 40 })
        #expect(!cluster.loop.run(forAtMost: 0.1) { cluster[2].received.count > 40 })
        #expect(cluster[2].received.map(\.message.index.rawValue) == Array(1...40))
        #expect(!cluster[1].reports.contains(.unreachable(2)))
    }

    @Test("the delegate is told when congestion ends, so it can forward proposals again")
    func reportsEndOfCongestion() throws {
        var options = TestMember.quick
        options.readTimeout = 60_000_000_000
        let cluster = try Cluster(3, options)
        cluster[1].peers.send(message(.prop, from: 1, to: 2, bytes: 1 << 20))
        #expect(cluster[1].peers.checkCongestion(of: 2) && !cluster[1].peers.checkCongestion(of: 3))
        #expect(cluster.loop.run { cluster[1].reports.contains(.drained(2)) })
        #expect(!cluster[1].peers.checkCongestion(of: 2))
    }

    @Test("the queue of messages waiting to be sent by POST is bounded")
    func boundsPostQueue() throws {
        let cluster = try Cluster(1)
        let silent = UnresponsivePeer()
        let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: cluster.loop) { silent.hold($0) }
        cluster[1].peers.addRemote(5, at: ["http://\(listener.address)"])
        // Four heartbeats are posted, and only the newest of the others stays in the queue.
        for _ in 0..<100 { cluster[1].peers.send(message(.heartbeat, from: 1, to: 5)) }
        #expect(!cluster[1].peers.checkCongestion(of: 5))
        let names = (0..<100).map { _ in cluster[1].peers.send(message(.vote, from: 1, to: 5)) }
        // The queue has 64 slots, and that heartbeat takes one.
        #expect(names.filter { $0 != nil }.count == 63)
        #expect(!cluster.loop.run(forAtMost: 0.05) { cluster[1].reports.contains(.unreachable(5)) })
        listener.close()
    }

    @Test("if a peer has several URLs, the one that works is used")
    func findsWorkingURL() throws {
        let cluster = try Cluster(1)
        let other = try TestMember(2, on: cluster.loop)
        cluster.members.append(other)
        other.add(cluster[1])
        cluster[1].peers.add(2, at: ["ftp://x", "http://127.0.0.1:1", other.url, "http://127.0.0.1:2"])
        #expect(cluster.loop.run { cluster[1].peers.openStreamCount == 4 })
        cluster[1].peers.add(2, at: ["ftp://x"])
        #expect(cluster.loop.run { cluster[1].hasLogged("none of its peer URLs can be used: ftp://x") })
        #expect(cluster[1].isConnected(to: 2), "open streams stay open")
    }

    @Test("a removed member learns that it was removed, and its messages are rejected")
    func rejectsRemovedMember() throws {
        let cluster = try Cluster(3)
        cluster[1].peers.remove(3)
        #expect(cluster.loop.run { cluster[3].reports.contains(.wasRemoved) })
        #expect(cluster.loop.run { cluster[1].reports.contains(.disconnected(3)) })
        cluster[3].peers.send(message(.vote, from: 3, to: 1))
        cluster[3].peers.send(message(.vote, from: 3, to: 2))
        #expect(cluster.loop.run { cluster[2].received.count == 1 })
        #expect(cluster.loop.run { cluster[3].reports.contains(.unreachable(1)) })
        #expect(cluster[1].received.isEmpty)
        #expect(cluster[1].peers.members == [2])
        #expect(cluster[1].peers.send(message(.vote, from: 1, to: 3)) == nil)
    }

    @Test("a removed member still receives the messages that were sent before its removal")
    func flushesMessagesBeforeRemoval() throws {
        let cluster = try Cluster(2)
        for _ in 0..<5 { cluster[1].peers.send(message(.app, from: 1, to: 2)) }
        cluster[1].peers.remove(2)
        #expect(cluster.loop.run { cluster[2].received.count == 5 })
    }

    @Test("the delegate can remove a peer while handling one of its messages")
    func removesPeerDuringCallback() throws {
        let cluster = try Cluster(2)
        let second = cluster[2]
        second.respond = { _ in second.peers.remove(1) }
        for _ in 0..<5 { cluster[1].peers.send(message(.vote, from: 1, to: 2)) }
        #expect(cluster.loop.run { cluster[1].reports.contains(.wasRemoved) })
        #expect(second.received.count == 1)
    }

    @Test("a large message arrives intact over TLS")
    func deliversOverTLS() throws {
        let certificates = try Certificates()
        let cluster = try Cluster(1)
        let pair = (server: try certificates.server(), client: try certificates.client())
        let members = try [MemberID(11), 12].map { try TestMember($0, on: cluster.loop, tls: pair) }
        cluster.members += members
        members[0].add(members[1])
        members[1].add(members[0])
        #expect(cluster.loop.run { members.allSatisfy { $0.peers.openStreamCount == 4 } })
        members[0].peers.send(message(.app, from: 11, to: 12, bytes: 1_000_000))
        #expect(cluster.loop.run { members[1].received.count == 1 })
        #expect(members[1].received.first?.message == message(.app, from: 11, to: 12, bytes: 1_000_000))
    }
}
