// PeerServiceTests.swift: requests that a member rejects, with etcd's status codes and texts.
//
// RealMemberTests.swift sends the same requests to etcd.

import Bytes
import EventLoop
import HTTP
import Identifiers
import Peers
import Protobuf
import RaftMessages
import RawClient
import Testing

/// A request, and the response that etcd gives.
struct Check: Sendable {
    /// The method and path, such as "GET /version".
    let request: String
    var fields: [(String, String)] = []
    var body: ByteSlice?
    let status: Int
    let text: String

    /// Replaces or adds a header field, or removes it if `value` is empty.
    private static func with(_ name: String, _ value: String, in fields: [(String, String)]) -> [(String, String)] {
        fields.filter { $0.0 != name } + (value.isEmpty ? [] : [(name, value)])
    }

    /// Requests to the member `own`, which has the peer `peer`.
    static func all(own: MemberID, peer: MemberID, cluster: ClusterID) -> [Check] {
        let validFields = Request.fields(from: peer, cluster: "\(cluster)") + [("X-Raft-To", "\(own)")]
        let stream = "GET /raft/stream/message/\(peer)"

        // A snapshot body starts with the length of its Raft message. This one has fewer bytes than it announces.
        var truncatedBody = ByteBuffer()
        truncatedBody.append(bigEndian: UInt64(50))
        truncatedBody.append(literal: "only a part")
        // This message is only used inside a member, and so it is ignored.
        let local = Message(type: .hup, to: own).encoded()

        // A snapshot body with the wrong kind of message: protobuf field 1 (tag 8) holds type 5, a vote request.
        var vote = ByteBuffer()
        vote.append(bigEndian: UInt64(2))
        vote.append([8, 5])
        return [
            // These follow the order of validation. Many also fail a later check, which must not be the one reported.
            Check(request: "GET /raft/stream/x/y", status: 412, text: "incompatible version"),
            Check(
                request: "GET /raft/stream/x/y", fields: with("X-Server-Version", "2.3.0", in: validFields),
                status: 412,
                text: "incompatible version"),
            Check(
                request: stream, fields: with("X-Min-Cluster-Version", "3.6.0", in: validFields), status: 412,
                text: "incompatible version"),
            Check(
                request: "GET /raft/stream/x/y", fields: with("X-Etcd-Cluster-ID", "0\(cluster)", in: validFields),
                status: 412,
                text: "cluster ID mismatch"),
            Check(request: "GET /raft/stream/x/y", fields: validFields, status: 404, text: "invalid path"),
            Check(request: "GET /raft/stream/msgappv2/\(peer)", fields: validFields, status: 404, text: "invalid path"),
            Check(request: "GET /raft/stream/msgapp/y", fields: validFields, status: 404, text: "invalid from"),
            Check(
                request: "GET /raft/stream/msgapp/1234", fields: with("X-Raft-To", "5", in: validFields), status: 404,
                text: "error sender not found"),
            Check(
                request: stream, fields: with("X-Raft-To", "5", in: validFields), status: 412, text: "to field mismatch"
            ),
            Check(
                request: stream, fields: with("X-Raft-To", "", in: validFields), status: 412, text: "to field mismatch"),

            Check(request: "POST /raft", body: "abc", status: 412, text: "incompatible version"),
            Check(
                request: "POST /raft", fields: with("X-Etcd-Cluster-ID", "1", in: validFields), body: "abc",
                status: 412,
                text: "cluster ID mismatch"),
            Check(
                request: "POST /raft", fields: validFields, body: "abc", status: 400,
                text: "error unmarshalling raft message"),
            Check(request: "POST /raft", fields: validFields, body: local, status: 204, text: ""),
            Check(
                request: "POST /raft", fields: with("X-Server-Version", "4.9.0", in: validFields), body: local,
                status: 204, text: ""),

            Check(request: "POST /raft/snapshot", body: "abc", status: 412, text: "incompatible version"),
            Check(
                request: "POST /raft/snapshot", fields: validFields, body: "abc", status: 400,
                text: "failed to decode raft message (unexpected EOF)"),
            Check(
                request: "POST /raft/snapshot", fields: validFields, body: truncatedBody.slice(), status: 400,
                text: "failed to decode raft message (unexpected EOF)"),
            Check(
                request: "POST /raft/snapshot", fields: validFields, body: vote.slice(), status: 400,
                text: "wrong raft message type"),

            Check(request: "POST \(stream.dropFirst(4))", fields: validFields, status: 405, text: "Method Not Allowed"),
            Check(request: "GET /raft", fields: validFields, status: 405, text: "Method Not Allowed"),
            Check(request: "PUT /raft/snapshot", fields: validFields, status: 405, text: "Method Not Allowed"),
            Check(request: "POST /members", status: 405, text: "Method Not Allowed"),
            Check(request: "POST /version", status: 405, text: "Method Not Allowed"),
            Check(request: "POST /downgrade/enabled", status: 405, text: "Method Not Allowed"),
            Check(request: "POST /members/hashkv", status: 405, text: "Method Not Allowed"),
            Check(request: "GET /leases", status: 405, text: "Method Not Allowed"),
            Check(request: "GET /leases/internal", status: 405, text: "Method Not Allowed"),
            Check(request: "GET /members/promote/1", status: 405, text: "Method Not Allowed"),
            Check(request: "POST /members/promote/x", status: 404, text: "member x not found in cluster"),
            Check(request: "GET /raft/", fields: validFields, status: 404, text: "404 page not found"),
            Check(request: "GET /members/x", status: 404, text: "404 page not found"),
        ]
    }

    /// Sends the requests to a member and compares its responses.
    static func run(_ checks: [Check], at port: Int, on loop: EventLoop) {
        let client = HTTPClient(to: Endpoint("127.0.0.1:\(port)")!, on: loop)
        for check in checks {
            let words = check.request.split(separator: " ").map(String.init)

            // The status is -1 while we wait, and 0 if the request fails.
            var status = -1
            var text = ""
            client.fetch(words[0], words[1], fields: check.fields, body: check.body) { reply in
                switch reply {
                case .reply(let code, _, let body):
                    status = code
                    text = body.lossyText
                case .failed(let reason, _):
                    status = 0
                    text = reason
                }
            }
            #expect(loop.run { status >= 0 })
            let expected = check.text.isEmpty ? "" : check.text + "\n"
            #expect(status == check.status && text == expected, "\(check.request), \(check.fields)")
        }
        client.close()
    }
}

@Suite("Requests to the peer port")
struct PeerServiceTests {
    @Test("requests are validated in the same order as in etcd, with the same error messages")
    func rejectsInvalidRequestsLikeEtcd() throws {
        let cluster = try Cluster(1)
        cluster[1].peers.add(5, at: ["http://127.0.0.1:1"])
        Check.run(Check.all(own: 1, peer: 5, cluster: TestMember.cluster), at: cluster[1].port, on: cluster.loop)
        #expect(cluster[1].received.isEmpty && cluster[1].calls.isEmpty)
    }

    @Test("messages from removed members or addressed to another member are rejected")
    func rejectsRemovedSenderAndWrongRecipient() throws {
        let cluster = try Cluster(1)
        cluster[1].peers.remove(5)
        let fields = Request.fields(from: 5) + [("X-Raft-To", "1")]
        func body(_ type: MessageType, from: MemberID, to: MemberID) -> ByteSlice {
            Message(type: type, to: to, from: from, term: 1).encoded()
        }
        var snapshot = ByteBuffer()
        let message = body(.snap, from: 5, to: 1)
        snapshot.append(bigEndian: UInt64(message.count))
        snapshot.append(message)
        let checks = [
            Check(request: "GET /raft/stream/message/5", fields: fields, status: 410, text: "removed member"),
            Check(
                request: "POST /raft", fields: fields, body: body(.vote, from: 5, to: 1), status: 500,
                text: "error processing raft message"),
            Check(
                request: "POST /raft", fields: fields, body: body(.vote, from: 6, to: 2), status: 412,
                text: "to field mismatch"),
            Check(request: "POST /raft", fields: fields, body: body(.vote, from: 6, to: 1), status: 204, text: ""),
            Check(
                request: "POST /raft/snapshot", fields: fields, body: snapshot.slice(), status: 500,
                text: "error processing raft message"),
        ]
        Check.run(checks, at: cluster[1].port, on: cluster.loop)
        #expect(cluster[1].received.map(\.message.from) == [6])
        #expect(cluster[1].received.first?.name == nil, "the sender has not named the message")
    }

    @Test("members of different clusters each report the other's cluster ID once")
    func reportsClusterMismatchOnce() throws {
        let cluster = try Cluster(1)
        let other = try TestMember(2, on: cluster.loop, cluster: 0xabc)
        cluster.members.append(other)
        cluster[1].add(other)
        let pairs: [(TestMember, PeerReport)] = [
            (cluster[1], .inOtherCluster(2, 0xabc)), (other, .inOtherCluster(1, TestMember.cluster)),
        ]
        #expect(cluster.loop.run { pairs.allSatisfy { $0.reports.contains($1) } })
        cluster[1].peers.send(Message(type: .heartbeat, to: 2, from: 1, term: 1))
        #expect(cluster.loop.run { cluster[1].hasLogged("rejected a message with status 412: cluster ID mismatch") })
        for (member, report) in pairs { #expect(member.reports.count { $0 == report } == 1) }
    }

    @Test("oversized request bodies are rejected with 413 (etcd's pull request 22132)")
    func rejectsOversizedBodies() throws {
        let cluster = try Cluster(1)
        let body = ByteSlice([UInt8](repeating: 0, count: 65_537))
        let checks = ["POST /leases", "POST /leases/internal", "GET /members/hashkv"].map {
            Check(request: $0, body: body, status: 413, text: "the body exceeds 65536 bytes")
        }
        Check.run(checks, at: cluster[1].port, on: cluster.loop)
        #expect(cluster[1].calls.isEmpty)
    }

    @Test("requests that don't carry Raft messages are passed to the delegate")
    func passesOtherRequestsToDelegate() throws {
        let cluster = try Cluster(1)
        let paths: [(String, ByteSlice?, PeerCall)] = [
            ("GET /members", nil, .members), ("GET /version", nil, .version), ("GET /raft/probing", nil, .probing),
            ("GET /downgrade/enabled", nil, .isDowngradeEnabled), ("GET /members/hashkv", "{}", .hashKV("{}")),
            ("POST /members/promote/\(UInt64.max)", "", .promote(MemberID(rawValue: .max))),
            ("POST /leases", "renew", .keepLeaseAlive("renew")),
            ("POST /leases/internal", "ask", .leaseTimeToLive("ask")),
        ]
        let client = HTTPClient(to: Endpoint("127.0.0.1:\(cluster[1].port)")!, on: cluster.loop)
        var responses = 0
        for (request, body, _) in paths {
            let words = request.split(separator: " ").map(String.init)
            client.fetch(words[0], words[1], body: body) { reply in
                if case .reply(200, _, _) = reply { responses += 1 }
            }
        }
        #expect(cluster.loop.run { responses == paths.count })
        #expect(Set(cluster[1].calls) == Set(paths.map(\.2)))
        client.close()

        // Members can make these requests too. Member 3 doesn't exist, but even that failure is asynchronous.
        let pair = try Cluster(2)
        var replies: [String] = []
        for member in [MemberID(2), 3] {
            pair[1].peers.fetch("GET", "/version", from: member) { reply in
                if case .reply(200, _, let body) = reply {
                    replies.append(body.lossyText)
                } else {
                    replies.append("none")
                }
            }
        }
        #expect(replies.isEmpty)
        #expect(pair.loop.run { replies.count == 2 })
        #expect(Set(replies) == ["none", #"{"etcdserver":"3.5.33","etcdcluster":"3.5.0"}"#])
    }
}
