// BootstrapTests.swift: compares IDs and first entries with those of etcd's clusters.

import Bytes
import EtcdAPI
import Identifiers
import Membership
import Protobuf
import RaftMessages
import TLS
import Testing

private func sha1(_ bytes: ByteView) -> ByteSlice { Digest.sha1.of(bytes) }

@Suite("Starting a new cluster")
struct BootstrapTests {
    @Test("a one-member cluster gets the same IDs and first entry as in etcd")
    func singleMemberMatchesEtcd() throws {
        let bootstrap = try #require(
            Bootstrap(
                own: "m1", cluster: [.init(name: "m1", peerURLs: ["http://127.0.0.1:27180"])], token: "tok-golden",
                sha1: sha1))
        #expect(bootstrap.membership.ownID.description == "a3e83f3a1a14fb1f")
        #expect(bootstrap.membership.clusterID.description == "74d663e011ffdb78")
        #expect(bootstrap.membership.peers.isEmpty)
        #expect(
            bootstrap.entries == [
                Entry(
                    type: .confChange, term: 1, index: 1,
                    data: ByteSlice(
                        hex:
                            "08001000189ff6d3d0a1e78ff4a301224d7b226964223a31313831303735393534313535373336313433392c22"
                            + "7065657255524c73223a5b22687474703a2f2f3132372e302e302e313a3237313830225d2c226e616d65223a"
                            + "226d31227d")!)
            ])
        #expect(bootstrap.hardState == HardState(term: 1, vote: .none, commit: 1))
    }

    @Test("all three initial members compute the same entries, sorted by ID")
    func membersComputeSameEntries() throws {
        let initialMembers = [
            Bootstrap.InitialMember(name: "gp1", peerURLs: ["http://127.0.0.1:26013"]),
            Bootstrap.InitialMember(name: "gp2", peerURLs: ["http://127.0.0.1:26023"]),
            Bootstrap.InitialMember(name: "gp3", peerURLs: ["http://127.0.0.1:26033"]),
        ]
        let expectedIDs = ["gp1": "5f2bba0fb3a60a74", "gp2": "aba912fc54b01a00", "gp3": "14d2332f379cf6c2"]
        var entriesByMember: [[Entry]] = []
        for (name, expectedID) in expectedIDs {
            let bootstrap = try #require(Bootstrap(own: name, cluster: initialMembers, token: "tok-gp", sha1: sha1))
            #expect(bootstrap.membership.ownID.description == expectedID)
            #expect(bootstrap.membership.clusterID.description == "7a35419263569af8")
            #expect(bootstrap.hardState.commit == 3)
            entriesByMember.append(bootstrap.entries)
        }
        #expect(entriesByMember[0] == entriesByMember[1] && entriesByMember[1] == entriesByMember[2])
        let changes = try entriesByMember[0].map { try ConfChange(decoding: $0.data) }
        #expect(changes.map(\.nodeID.description) == ["14d2332f379cf6c2", "5f2bba0fb3a60a74", "aba912fc54b01a00"])
        #expect(Bootstrap(own: "gp4", cluster: initialMembers, token: "tok-gp", sha1: sha1) == nil)
    }

    @Test("a mistake in --initial-cluster is rejected, and the error says how to correct it")
    func initialCluster() {
        let rows: [(flag: String, outcome: String)] = [
            ("m1=http://a:1,m2=http://[::1]:1,m1=unix://a", "2 members"),
            ("m1", "write m1=http://ADDRESS:2380"), ("http://a:1", "write NAME=http://a:1,"),
            ("m1=http:/host:1", "URL scheme must be"), ("m1=http://a:x", "invalid port"),
            ("m1=http://a", "host:port"), ("m1=http://a:1/b", "must not contain a path"),
            ("m1=http://a:1,m2=http://a:1", "duplicate url"),
        ]
        for row in rows {
            var outcome: String
            do {
                let members = try Bootstrap.InitialMember.list(row.flag)
                try Bootstrap.InitialMember.checkDistinct(members)
                outcome = "\(members.count) members"
            } catch { outcome = "\(error)" }
            #expect(outcome.contains(row.outcome), "\(row.flag)")
        }
    }

    @Test("a socket has no port, so a colon is part of its name")
    func socketName() throws {
        #expect(try MemberURL("unix://a:1").host == "a:1")
    }

    @Test("the order of a member's URLs does not change its ID")
    func memberIDIgnoresURLOrder() {
        let one = Bootstrap.memberID(peerURLs: ["http://b:1", "http://a:1"], token: "t", sha1: sha1)
        let other = Bootstrap.memberID(peerURLs: ["http://a:1", "http://b:1"], token: "t", sha1: sha1)
        #expect(one == other)
        #expect(one != Bootstrap.memberID(peerURLs: ["http://a:1", "http://b:1"], token: "u", sha1: sha1))
    }
}

@Suite("Publishing attributes and the version")
struct AnnouncementTests {
    /// The membership of a new one-member cluster, after its bootstrap entries have been applied.
    private func bootstrappedMembership() throws -> Membership {
        let bootstrap = try #require(
            Bootstrap(
                own: "m1", cluster: [.init(name: "m1", peerURLs: ["http://127.0.0.1:27180"])], token: "tok-golden",
                sha1: sha1))
        var membership = bootstrap.membership
        for entry in bootstrap.entries { _ = try membership.apply(try ConfChange(decoding: entry.data)).get() }
        return membership
    }

    @Test("in a new cluster, the entries are the same as a real etcd's")
    func announcementsMatchEtcd() throws {
        var membership = try bootstrappedMembership()

        // The request IDs are part of the encoding, so they have to match those in etcd's entries.
        let name = try #require(
            membership.attributesCommand(
                name: "m1", clientURLs: ["http://127.0.0.1:27179"], requestID: 18_095_359_914_654_028_289, as: .v2))
        #expect(
            name.hex == "0881a4af9e81bfe88ffb0112035055541a262f302f6d656d626572732f613365383366336131613134666231662f61"
                + "747472696275746573"
                + "22357b226e616d65223a226d31222c22636c69656e7455524c73223a5b22687474703a2f2f313237"
                + "2e302e302e313a3237313739225d7d2800320038004800500058006000680070007800800100")
        let version = Membership.versionCommand(.v3_5, requestID: 18_095_359_914_654_028_292, as: .v2)
        #expect(
            version.hex == "0884a4af9e81bfe88ffb0112035055541a0a2f302f76657273696f6e2205332e352e3028003200380048005000"
                + "58006000680070007800800100")
        for command in [name, version] {
            try membership.apply(try V2Request(decoding: command))
        }
        #expect(membership.own?.name == "m1")
        #expect(membership.version == .v3_5)
        // The same values are not published again.
        #expect(
            membership.attributesCommand(name: "m1", clientURLs: ["http://127.0.0.1:27179"], requestID: 1, as: .v2)
                == nil)
        for (name, url) in [("renamed", "http://127.0.0.1:27179"), ("m1", "http://moved:1")] {
            let command = membership.attributesCommand(name: name, clientURLs: [url], requestID: 1, as: .v2)
            #expect(command != nil, "the cluster never learns of \(name) at \(url)")
        }
    }

    @Test("only a normal entry with data can be an announcement")
    func otherEntries() throws {
        var membership = try bootstrappedMembership()
        let data = Membership.versionCommand(.v3_6, requestID: 1, as: .v3)
        let entries = [Entry(), Entry(type: .confChange, data: data), Entry(data: data)]
        let forms = entries.map { membership.readAnnouncement($0) }
        #expect(forms == [nil, nil, .v3])
    }

    @Test("each release can read announcements from itself and the adjacent releases")
    func adjacentReleasesAreCompatible() throws {
        for (older, newer) in zip(Release.all, Release.all.dropFirst()) {
            #expect(newer.version == older.version.next && ClusterVersion(newer.text) == newer.version)
            for (reader, writer) in [(older, newer), (newer, older), (newer, newer)] {
                #expect(reader.reads.contains(writer.writes))
            }
        }
        #expect(Release.all.last?.text == EtcdVersion.text)
    }

    /// The cluster version, the target of a downgrade, the versions of the members, and the next step.
    static let decisions: [(String, String, [String], ClusterVersion.Step?)] = [
        ("", "", ["3.7.1"], .set(.v3_7)),
        ("", "", ["3.7.1", "3.5.1", "3.4.23"], .set(.v3_4)),
        ("", "", ["3.5.1", ""], .set(.oldest)),
        ("", "", ["3.7.1", "nonsense"], .set(.oldest)),
        ("3.0.0", "", ["3.5.1", ""], nil),
        ("3.0.0", "3.5.0", ["3.7.1", "3.6.14"], .set(.v3_6)),
        ("3.4.0", "", ["3.4.23", "3.5.1"], nil),
        ("3.5.0", "", ["3.4.23", "3.5.1"], nil),
        ("3.5.0", "", ["3.5.33", "3.6.14"], nil),
        ("3.5.0", "", ["3.7.1", "3.6.14"], .set(.v3_6)),
        ("3.7.0", "3.6.0", ["3.7.1", ""], nil),
        ("3.7.0", "3.6.0", ["3.7.1", "3.7.1"], .set(.v3_6)),
        ("3.7.0", "3.5.0", ["3.7.1", "3.7.1"], nil),
        ("3.6.0", "3.5.0", ["3.7.1", "3.7.1"], nil),
        ("3.6.0", "3.6.0", ["3.7.1", "3.7.1"], nil),
        ("3.6.0", "3.6.0", ["3.6.14", "3.7.1"], nil),
        ("3.6.0", "3.6.0", ["3.6.14", "3.6.6"], .endDowngrade),
    ]

    @Test("the cluster version is the lowest of all members, and only a downgrade lowers it", arguments: decisions)
    func decidesClusterVersion(current: String, target: String, servers: [String], step: ClusterVersion.Step?) {
        let servers = servers.map { ClusterVersion($0) }
        #expect(
            ClusterVersion.decide(from: ClusterVersion(current), downgrade: ClusterVersion(target), servers: servers)
                == step)
    }
}
