// RealMemberTests.swift: a member of etcd whose only peer is our transport.
//
// The test plays a follower: it grants votes and acknowledges entries, but stores nothing. etcd needs its
// responses for everything, because a cluster of two members has a majority of two.

import Bytes
import EventLoop
import Foundation
import HTTP
import Identifiers
import Peers
import RaftMessages
import RawClient
import ServerProcess
import TLS
import TestSupport
import Testing

@Suite("A real etcd as peer", .needsOtherPrograms)
struct RealMemberTests {
    /// The first eight bytes of a SHA-1 hash, as etcd computes IDs.
    private static func id(_ bytes: ByteSlice) -> UInt64 {
        let hash = Digest.sha1.of(bytes.view)
        return hash.view.bigEndian(at: 0)
    }

    private static func clusterID(_ members: [MemberID]) -> ClusterID {
        var bytes = ByteBuffer()
        for member in members.sorted() { bytes.append(bigEndian: member.rawValue) }
        return ClusterID(rawValue: id(bytes.slice()))
    }

    /// Replies to the leader like a follower that stores everything immediately.
    private static func follow(_ message: Message, as member: TestMember) {
        var reply = Message(to: message.from, from: message.to, term: message.term)
        switch message.type {
        case .preVote: reply.type = .preVoteResp
        case .vote: reply.type = .voteResp
        case .heartbeat:
            reply.type = .heartbeatResp
            reply.context = message.context
        case .app:
            reply.type = .appResp
            reply.index = message.entries.last?.index ?? message.index
        default: return
        }
        member.peers.send(reply)
    }

    private final class InMemorySnapshot: SnapshotSource {
        var parts: [ByteSlice]
        init(_ parts: [ByteSlice]) { self.parts = parts }
        func readNext(_ done: @escaping (ByteSlice?) -> Void) {
            done(parts.isEmpty ? ByteSlice() : parts.removeFirst())
        }
    }

    @Test("Go etcd opens streams to us, wins our vote, sends appends, answers a read and accepts a snapshot")
    func interoperatesWithGoEtcd() throws {
        let ports = (own: ServerPorts(), real: ServerPorts())
        let urls = (own: ports.own.peerURL, real: ports.real.peerURL)

        // etcd derives a member's ID from its peer URL and the cluster token, so we can compute all IDs up front.
        let token = "talk"
        let own = MemberID(rawValue: Self.id(ByteSlice(utf8: urls.own + token)))
        let realID = MemberID(rawValue: Self.id(ByteSlice(utf8: urls.real + token)))
        let id = Self.clusterID([own, realID])

        let cluster = try Cluster(0)
        let loop = cluster.loop
        let member = try TestMember(own, on: loop, Peers.Options(), cluster: id, port: ports.own.peer)
        cluster.members.append(member)
        member.respond = { [unowned member] in Self.follow($0, as: member) }
        member.peers.add(realID, at: [urls.real])
        let real = try ServerProcess(
            InstalledEtcd.reference.server, name: "real", ports: ports.real,
            cluster: "ours=\(urls.own),real=\(urls.real)", flags: ["--initial-cluster-token", token], waits: false)

        // The first vote requests may come with POST requests, before the streams exist.
        func hasReceived(_ type: MessageType) -> Bool { member.received.contains { $0.message.type == type } }
        #expect(loop.run(forAtMost: 20) { member.peers.openStreamCount == 4 }, "\(real.log.suffix(3000))")
        #expect(
            loop.run(forAtMost: 20) { hasReceived(.preVote) && hasReceived(.vote) && hasReceived(.app) },
            "\(real.log.suffix(3000))")

        // etcd's logs must show both kinds of stream, in both directions.
        for stream in ["reader", "writer"].flatMap({
            ["\($0)-type\":\"stream Message", "\($0)-type\":\"stream MsgApp v2"]
        }) {
            let lines = real.log.split(separator: "\n").filter { $0.contains("established TCP streaming connection") }
            #expect(lines.contains { $0.contains("stream-" + stream) }, "\(stream): \(lines)")
        }

        // A linearizable read, which the leader answers after a heartbeat to us.
        let term = try #require(member.received.last?.message.term)
        let read = Entry(data: "12345678")
        let isAnswered = {
            member.received.contains { $0.message.type == .readIndexResp && $0.message.entries == [read] }
        }
        #expect(
            loop.run {
                if !isAnswered() {
                    member.peers.send(Message(type: .readIndex, to: realID, from: own, entries: [read]))
                }
                return isAnswered()
            })
        var health = ""
        HTTPClient(to: Endpoint("127.0.0.1:\(real.ports.client)")!, on: loop).fetch("GET", "/health") { reply in
            if case .reply(_, _, let body) = reply { health = body.lossyText } else { health = "\(reply)" }
        }
        #expect(loop.run { !health.isEmpty })
        #expect(health == #"{"health":"true","reason":""}"#)

        // Send a snapshot with a stale term. etcd saves the file before Raft ignores the message.
        let parts = (0..<20).map { number in ByteSlice([UInt8](repeating: UInt8(number), count: 300_000)) }
        let metadata = SnapshotMetadata(confState: ConfState(voters: [own, realID]), index: 700, term: 1)
        let snapshot = Message(
            type: .snap, to: realID, from: own, term: Term(rawValue: term.rawValue - 1),
            snapshot: Snapshot(data: "{}", metadata: metadata))
        #expect(member.peers.sendSnapshot(snapshot, from: InMemorySnapshot(parts)) != nil)
        #expect(loop.run { member.reports.contains(.snapshotSent(to: realID, isDelivered: true)) }, "\(member.reports)")

        // The file is named after the snapshot's index: 700 is 0x2bc.
        let stored = real.directory["data/member/snap/00000000000002bc.snap.db"]
        #expect(FileManager.default.contents(atPath: stored) == Data(parts.flatMap(\.array)))

        // Go etcd must reject invalid requests with the same responses that we expect from our own members.
        Check.run(Check.all(own: realID, peer: own, cluster: id), at: ports.real.peer, on: loop)
        #expect(member.isConnected(to: realID))
    }
}
