// V2MembershipTests.swift: reading and writing the v2 store's JSON in snapshot files.

import Bytes
import Identifiers
import JSON
import Membership
import RaftMessages
import Testing

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

private func golden(_ name: String) throws -> ByteSlice {
    let directory = URL(fileURLWithPath: #filePath).deletingLastPathComponent().appendingPathComponent("Golden")
    return ByteSlice([UInt8](try Data(contentsOf: directory.appendingPathComponent(name))))
}

@Suite("The membership in snapshot files")
struct V2MembershipTests {
    @Test(
        "the members are read from snapshots of real etcd members",
        arguments: [
            ("single.json", 0xa3e8_3f3a_1a14_fb1f as UInt64, "m1", 27180, 27179, 5),
            ("single-3.4.json", 0xc478_7015_3de1_71d6, "old1", 27980, 27979, 4),
            ("single-3.6.json", 0x1bd0_2206_d9c0_8ed0, "new1", 30680, 30679, 6),
        ])
    func readsEtcdSnapshots(file: String, id: UInt64, name: String, peerPort: Int, clientPort: Int, minor: Int) throws {
        let data = try golden(file)
        let membership = try Membership(clusterID: 1, ownID: 1, snapshot: data.view)
        #expect(
            membership.peers == [
                ClusterPeer(
                    id: MemberID(rawValue: id), name: name, peerURLs: ["http://127.0.0.1:\(peerPort)"],
                    clientURLs: ["http://127.0.0.1:\(clientPort)"])
            ])
        #expect(membership.version == ClusterVersion(major: 3, minor: minor))
        #expect(!membership.hasUnsaved)
        // The JSON written here is shorter, because it omits counters, times and past events. It must mean the same.
        let ours = membership.snapshotData
        #expect(ours.count < data.count / 5)
        let reloaded = try Membership(clusterID: 1, ownID: 1, snapshot: ours.view)
        #expect(reloaded.peers == membership.peers)
        #expect(reloaded.version == membership.version)
    }

    @Test("learners, removed members and members that never started survive a round trip")
    func membershipRoundTrips() throws {
        var membership = Membership(clusterID: 1, ownID: 3)
        for peer in [
            ClusterPeer(id: 3, name: "a \"quoted\" one", peerURLs: ["http://a:1", "http://a:2"]),
            ClusterPeer(id: 4, peerURLs: ["http://b:1"]),
            ClusterPeer(id: 5, peerURLs: ["http://c:1"], isLearner: true),
        ] {
            _ = try membership.apply(
                ConfChange(type: peer.isLearner ? .addLearnerNode : .addNode, nodeID: peer.id, context: peer.json)
            ).get()
        }
        _ = try membership.apply(ConfChange(type: .removeNode, nodeID: 4)).get()
        let data = membership.snapshotData
        let reloaded = try Membership(clusterID: 1, ownID: 3, snapshot: data.view)
        #expect(reloaded.peers == membership.peers)
        #expect(reloaded.removed == [4])
        #expect(reloaded.version == nil)
    }

    @Test("the smallest JSON that a real etcd started from can be read")
    func readsMinimalSnapshot() throws {
        let data: ByteSlice =
            #"{"Root":{"Path":"/","Children":{"0":{"Path":"/0","Children":{"members":{"Path":"/0/members","Children":{"a":{"Path":"/0/members/a","Children":{"raftAttributes":{"Path":"/0/members/a/raftAttributes","Value":"{\"peerURLs\":[\"http://h:1\"]}"}}}}}}},"1":{"Path":"/1","Children":{}}}}}"#
        let membership = try Membership(clusterID: 1, ownID: 10, snapshot: data.view)
        #expect(membership.own == ClusterPeer(id: 10, peerURLs: ["http://h:1"]))
    }

    @Test("a snapshot with keys of the v2 API is rejected with an error that names the path")
    func rejectsV2Keys() throws {
        let data: ByteSlice =
            #"{"Root":{"Path":"/","Children":{"0":{"Path":"/0","Children":{}},"1":{"Path":"/1","Children":{"foo":{"Path":"/1/foo","Value":"x"}}}}}}"#
        do {
            _ = try Membership(clusterID: 1, ownID: 1, snapshot: data.view)
            Issue.record("the snapshot was accepted")
        } catch {
            #expect(error.description.contains("/1/foo"))
        }
    }

    @Test(
        "invalid snapshots are errors",
        arguments: [
            "", "{}", "[]", #"{"Root":{"Children":{}}}"#, #"{"Root":{"Children":{"0":{},"2":{}}}}"#,
            #"{"Root":{"Children":{"0":{"Children":{"members":{"Children":{"xyz":{}}}}}}}}"#,
            #"{"Root":{"Children":{"0":{"Children":{"version":{"Value":"?"}}}}}}"#,
            #"{"Root":{"Children":{"0":{"Children":{"members":{"Children":{"a":{"Children":{"attributes":{"Value":"{"}}}}}}}}}}"#,
        ])
    func rejectsInvalidSnapshots(text: String) {
        let data = ByteSlice(utf8: text)
        #expect(throws: MembershipError.self) { try Membership(clusterID: 1, ownID: 1, snapshot: data.view) }
    }

    @Test("the member list for peers is encoded as a JSON array followed by a newline")
    func encodesMemberListForPeers() throws {
        var membership = Membership(clusterID: 1, ownID: 3)
        let peer = ClusterPeer(id: 3, name: "a", peerURLs: ["http://a:1"], clientURLs: ["http://a:2"])
        _ = try membership.apply(ConfChange(type: .addNode, nodeID: 3, context: peer.json)).get()
        let text = membership.peersJSON
        #expect(
            text.lossyText
                == "[{\"id\":3,\"peerURLs\":[\"http://a:1\"],\"name\":\"a\",\"clientURLs\":[\"http://a:2\"]}]\n")
    }
}
