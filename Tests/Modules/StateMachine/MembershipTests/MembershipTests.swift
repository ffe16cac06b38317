// MembershipTests.swift: the effect of log entries on the membership and on its buckets in the database.

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import JSON
import Membership
import RaftMessages
import Testing

// Paths, bucket keys and error messages have member IDs in hex: 10 is "a", 20 is "14", 30 is "1e" and 99 is "63".
private let alice = ClusterPeer(id: 10, name: "alice", peerURLs: ["http://10.0.0.1:2380"])
private let bob = ClusterPeer(id: 20, name: "bob", peerURLs: ["http://10.0.0.2:2380"])
private let carol = ClusterPeer(id: 30, peerURLs: ["http://10.0.0.3:2380"], isLearner: true)

private func change(_ type: ConfChangeType, _ peer: ClusterPeer) -> ConfChange {
    ConfChange(type: type, nodeID: peer.id, context: type == .removeNode ? ByteSlice() : peer.json)
}

private func promotion(of id: MemberID) -> ConfChange {
    ConfChange(
        type: .addNode, nodeID: id,
        context: ByteSlice(utf8: "{\"id\":\(id.rawValue),\"peerURLs\":null,\"isPromote\":true}"))
}

/// A write to the v2 store, which is how older releases publish member attributes and the cluster version.
private func put(_ path: String, _ value: String) -> V2Request {
    var request = V2Request()
    request.method = "PUT"
    request.path = path
    request.val = value
    return request
}

/// Alice's view of a cluster in which she and Bob are voters and Carol is a learner.
private func sampleMembership() -> Membership {
    var membership = Membership(clusterID: 7, ownID: alice.id)
    for peer in [bob, alice] { _ = membership.apply(change(.addNode, peer)) }
    _ = membership.apply(change(.addLearnerNode, carol))
    return membership
}

/// A new database file. As a global it is never freed, so views of it stay valid.
private let emptyFile = BoltFile.newFile(pageSize: 4096)

/// The same file with space for more pages. Changes stay in memory, but the new pages need addresses.
private let largeFile: ByteSlice = {
    var bytes = ByteBuffer()
    bytes.append(emptyFile.view)
    bytes.append(zeros: 1 << 20)
    return bytes.slice()
}()

private func emptyBackend() throws -> Backend {
    try Backend(try BoltFile(mapping: largeFile.view, fileLength: emptyFile.count))
}

@Suite("Applying membership changes")
struct ChangeTests {
    @Test("members are sorted by ID, whatever the order of the entries")
    func sortsMembersByID() {
        let membership = sampleMembership()
        #expect(membership.peers.map(\.id) == [10, 20, 30])
        #expect(membership.voters == [10, 20])
        #expect(membership.learners == [30])
        #expect(membership.own == alice)
    }

    /// Changes that must have no effect, with the expected error.
    static let rejections: [(ConfChange, MembershipError)] = [
        (change(.addNode, ClusterPeer(id: 10, peerURLs: ["http://new:1"])), .idExists),
        (change(.addNode, ClusterPeer(id: 40, peerURLs: ["http://new:1", "http://10.0.0.2:2380"])), .peerURLExists),
        (change(.addLearnerNode, ClusterPeer(id: 40, peerURLs: ["http://n:1"], isLearner: true)), .tooManyLearners),
        (change(.updateNode, ClusterPeer(id: 99, peerURLs: ["http://new:1"])), .idNotFound),
        (change(.updateNode, ClusterPeer(id: 10, peerURLs: ["http://10.0.0.2:2380"])), .peerURLExists),
        (change(.removeNode, ClusterPeer(id: 99)), .idNotFound),
        (promotion(of: 99), .idNotFound),
        (promotion(of: 10), .notALearner),
        (ConfChange(), .unreadable(what: "the context of a change", why: "")),
        (
            ConfChange(type: .addNode, nodeID: 50, context: alice.json),
            .unreadable(what: "the context of a change", why: "it describes member a, but the change is for 32")
        ),
    ]

    @Test("an invalid change has no effect", arguments: rejections.indices)
    func rejectsInvalidChange(row: Int) {
        let (change, reason) = Self.rejections[row]
        var membership = sampleMembership()
        membership.forgetUnsaved()
        let before = membership.peers
        guard case .failure(let error) = membership.apply(change) else {
            Issue.record("it was applied")
            return
        }

        // For an unreadable change, compare only the kind of error and not its wording.
        if case .unreadable = reason {
            guard case .unreadable = error else {
                Issue.record("\(error)")
                return
            }
        } else {
            #expect(error == reason)
        }
        #expect(membership.peers == before)
        #expect(!membership.hasUnsaved)
    }

    @Test("if two voters remove each other at the same time, the second removal is rejected")
    func keepsLastVoter() throws {
        var membership = sampleMembership()
        #expect(try membership.apply(change(.removeNode, bob)).get() == .removed(20))
        #expect(membership.apply(change(.removeNode, alice)) == .failure(.lastVoter))
        #expect(membership.voters == [10])
    }

    @Test("a removed member cannot be added again with the same ID")
    func removedIDCannotBeReused() throws {
        var membership = sampleMembership()
        #expect(try membership.apply(change(.removeNode, bob)).get() == .removed(20))
        #expect(membership.removed == [20])
        #expect(membership.wasRemoved(20))
        #expect(membership.apply(change(.addNode, bob)) == .failure(.idRemoved))
        #expect(membership.apply(change(.removeNode, bob)) == .failure(.idRemoved))
        // The member was removed after it had proposed its attributes.
        try membership.apply(put("/0/members/14/attributes", #"{"name":"bob"}"#))
        #expect(membership[20] == nil)
        // Its address can be used again.
        #expect(try membership.apply(change(.addNode, ClusterPeer(id: 21, peerURLs: bob.peerURLs))).get() == .added(21))
    }

    @Test("a promoted learner keeps its peer URLs, and another learner can be added")
    func promotionKeepsPeerURLs() throws {
        var membership = sampleMembership()
        #expect(try membership.apply(promotion(of: 30)).get() == .promoted(30))
        #expect(membership[30]?.peerURLs == carol.peerURLs)
        #expect(membership.learners.isEmpty)
        let next = ClusterPeer(id: 40, peerURLs: ["http://n:1"], isLearner: true)
        #expect(try membership.apply(change(.addLearnerNode, next)).get() == .added(40))
    }

    @Test("an update changes only the peer URLs")
    func updateChangesOnlyPeerURLs() throws {
        var membership = sampleMembership()
        let moved = ClusterPeer(id: 30, peerURLs: ["http://10.0.9.9:1"])
        #expect(try membership.apply(change(.updateNode, moved)).get() == .updated(30))
        #expect(membership[30]?.peerURLs == moved.peerURLs)
        #expect(membership[30]?.isLearner == true)
    }

    @Test("attributes and the version can be set by v2 requests and by internal requests")
    func appliesBothAnnouncementFormats() throws {
        var old = sampleMembership()
        try old.apply(put("/0/members/a/attributes", #"{"name":"a\u003c1","clientURLs":["http://c:1"]}"#))
        try old.apply(put("/0/version", "3.5.0"))
        var new = sampleMembership()
        try new.apply(
            ClusterMemberAttrSetRequest(
                memberID: 10, memberAttributes: MemberAttributes(name: "a<1", clientURLs: ["http://c:1"])))
        try new.apply(ClusterVersionSetRequest(ver: "3.5.0"))
        #expect(old.peers == new.peers)
        #expect(old.version == .v3_5)
        #expect(new.version == .v3_5)
        #expect(old[10]?.name == "a<1")
    }

    @Test(
        "requests to unsupported paths fail with an error that names the path",
        arguments: [
            "/1/foo", "/0/members/zz/attributes", "/0/members/a/attributes/x", "/0/members/a",
            "/2/members/a/attributes", "x/0/members/a/attributes", "/3/members/a/attributes", "/0/others/a/attributes",
            "/0/members/a/raftAttributes",
        ])
    func foreignPaths(path: String) {
        var membership = sampleMembership()
        do {
            try membership.apply(put(path, "{}"))
            Issue.record("\(path) was silently ignored")
        } catch {
            #expect(error.description.contains(path))
        }
    }

    @Test("only a v2 PUT changes the membership, and a v2 read is skipped")
    func v2Methods() {
        let rows: [(method: String, path: String, value: String, outcome: String)] = [
            ("QGET", "/1/foo", "", "skipped"), ("PUT", "/1/foo", "", "--enable-v2"),
            ("DELETE", "/0/version", "3.5.0", "not a request"),
            ("DELETE", "/0/members/a/attributes", "{}", "not a request"),
        ]
        for row in rows {
            var membership = sampleMembership()
            var request = put(row.path, row.value)
            request.method = row.method
            var outcome = "skipped"
            do { try membership.apply(request) } catch { outcome = error.description }
            #expect(outcome.contains(row.outcome), "\(row)")
        }
    }

    @Test("attributes of an unknown member, an invalid version and invalid JSON are errors")
    func rejectsInvalidAnnouncements() {
        var membership = sampleMembership()
        #expect(throws: MembershipError.self) { try membership.apply(put("/0/members/63/attributes", "{}")) }
        #expect(throws: MembershipError.self) { try membership.apply(put("/0/version", "new")) }
        #expect(throws: MembershipError.self) { try membership.apply(put("/0/members/a/attributes", "{")) }
        #expect(throws: MembershipError.self) { try ClusterPeer(json: #"{"peerURLs":[]}"#) }
        #expect(throws: MembershipError.self) { try ClusterPeer(json: #"{"id":1,"peerURLs":[1]}"#) }
    }

    @Test("a member's JSON is the same as Go's, and its ID keeps all 64 bits")
    func memberJSONMatchesGo() throws {
        let peer = ClusterPeer(
            id: MemberID(rawValue: .max), name: "<&>", peerURLs: ["http://a:1", "http://b:2"],
            clientURLs: ["http://c:3"],
            isLearner: true)
        let text =
            #"{"id":18446744073709551615,"peerURLs":["http://a:1","http://b:2"],"isLearner":true,"#
            + #""name":"\u003c\u0026\u003e","clientURLs":["http://c:3"]}"#
        let json = peer.json
        #expect(json.lossyText == text)
        #expect(try ClusterPeer(json: json.view) == peer)
        #expect(ClusterPeer(id: 1).json == #"{"id":1,"peerURLs":null}"#)
    }

    @Test("versions can have two or three parts and are compared by number")
    func parsesAndComparesVersions() {
        #expect(ClusterVersion("3.5.1-rc.0") == .v3_5)
        #expect(ClusterVersion("3.5") == .v3_5)
        #expect(ClusterVersion("3.10.0")! > ClusterVersion("3.9.0")!)
        for text in ["", "3", "3.x.0", "-3.5.0", "3.-5.0", "not_decided"] { #expect(ClusterVersion(text) == nil) }
    }
}

@Suite("The membership in the database")
struct SavingTests {
    private func bucket(_ bucket: BackendBucket, of backend: borrowing Backend) throws -> [String: String] {
        var contents: [String: String] = [:]
        var cursor = try backend.tree(bucket).cursor()
        try cursor.first()
        while cursor.isValid {
            contents[cursor.key.lossyText] = cursor.value.lossyText
            try cursor.next()
        }
        return contents
    }

    @Test("the buckets have the same content as etcd's after each change")
    func bucketsMatchEtcd() throws {
        var backend = try emptyBackend()
        var membership = sampleMembership()
        try membership.apply(put("/0/members/a/attributes", #"{"name":"alice","clientURLs":["http://c:1"]}"#))
        try membership.apply(put("/0/version", "3.5.0"))
        membership.apply(DowngradeInfoSetRequest(enabled: true, ver: "3.4.0"))
        try membership.save(to: &backend)
        #expect(!membership.hasUnsaved)
        _ = membership.apply(change(.removeNode, bob))
        _ = membership.apply(promotion(of: 30))
        try membership.save(to: &backend)
        let members = try bucket(.members, of: backend)
        #expect(
            members == [
                "a": #"{"id":10,"peerURLs":["http://10.0.0.1:2380"],"name":"alice","clientURLs":["http://c:1"]}"#,
                "1e": #"{"id":30,"peerURLs":["http://10.0.0.3:2380"]}"#,
            ])
        #expect(try bucket(.membersRemoved, of: backend) == ["14": "removed"])
        #expect(
            try bucket(.cluster, of: backend) == [
                "clusterVersion": "3.5.0", "downgrade": #"{"target-version":"3.4.0","enabled":true}"#,
            ])
        #expect(try Membership.storedVersion(in: backend) == .v3_5)
    }

    @Test("`save` writes nothing if there are no unsaved changes")
    func saveSkipsUnchangedMembership() throws {
        var backend = try emptyBackend()
        var membership = sampleMembership()
        membership.forgetUnsaved()
        let before = backend.changes
        try membership.save(to: &backend)
        #expect(backend.changes == before)
    }

    @Test("`repair` corrects the buckets that 3.5.1 did not update, and writes only the differences")
    func repairWritesOnlyDifferences() throws {
        var backend = try emptyBackend()
        var membership = sampleMembership()
        try membership.save(to: &backend)
        // Simulate what 3.5.1 leaves behind: Carol's record is stale, and Bob's will outlive his removal below.
        let id: ByteSlice = "1e"
        let text: ByteSlice = #"{"id":30,"peerURLs":["http://x:1"],"isLearner":true}"#
        try backend.put(id.view, text.view, in: .members)
        // A member of another cluster, from which the database was copied.
        let foreign: ByteSlice = "63"
        try backend.put(foreign.view, text.view, in: .members)
        _ = membership.apply(change(.removeNode, bob))
        membership.forgetUnsaved()
        let before = backend.changes
        try membership.repair(&backend)

        // Carol is rewritten, Bob and the foreign member are deleted, and Bob is recorded as removed.
        #expect(backend.changes - before == 4)
        #expect(try bucket(.members, of: backend).keys.sorted() == ["1e", "a"])
        #expect(try bucket(.members, of: backend)["1e"] == carol.json.lossyText)
        #expect(try bucket(.membersRemoved, of: backend) == ["14": "removed"])
        let changes = backend.changes
        try membership.repair(&backend)
        #expect(backend.changes == changes)
    }

    /// A database with the members of `sampleMembership` and this cluster version.
    private func saved(version: String) throws -> Backend {
        var backend = try emptyBackend()
        var membership = sampleMembership()
        try membership.apply(put("/0/version", version))
        try membership.save(to: &backend)
        return backend
    }

    @Test("with an empty snapshot, the members come from the database, unless its list could give a wrong quorum")
    func storedMembers() throws {
        let rows: [(version: String, own: MemberID, removed: [ByteSlice], lost: [ByteSlice], outcome: String)] = [
            ("3.6.0", 10, [], [], "2 voters"),
            ("3.5.0", 10, [], [], "only reliable from storage version 3.6"),
            ("3.99.0", 10, [], [], "does not support"),
            ("3.6.0", 99, [], [], "does not include member 63"),
            ("3.6.0", 10, ["14"], [], "is corrupt"),
            ("3.6.0", 30, [], ["a", "14"], "is corrupt"),
        ]
        for row in rows {
            var backend = try saved(version: row.version)
            for id in row.removed { try backend.put(id.view, ByteView(), in: .membersRemoved) }
            for id in row.lost { try backend.delete(id.view, in: .members) }
            var outcome: String
            do {
                let membership = try Membership(of: Metadata(nodeID: row.own), Snapshot(), orStoredIn: backend)
                outcome = "\(membership.voters.count) voters"
            } catch { outcome = error.description }
            #expect(outcome.contains(row.outcome))
        }
    }

    @Test("a member inherits the database's version only if it knows none and its own setting allows it")
    func inheritedVersion() throws {
        let backend = try saved(version: "3.6.0")
        let rows: [(known: String?, setting: ClusterVersion?, result: ClusterVersion?)] = [
            (nil, nil, .v3_6), ("3.5.0", nil, .v3_5), (nil, .v3_5, nil),
        ]
        for row in rows {
            var membership = sampleMembership()
            if let known = row.known { try membership.apply(put("/0/version", known)) }
            try membership.inheritVersion(from: backend, upTo: row.setting)
            #expect(membership.version == row.result)
        }
    }

    @Test("`repair` corrects the cluster version, but the placeholder 3.0 leaves the storage version alone")
    func repairedVersion() throws {
        var backend = try saved(version: "3.6.0")
        var membership = sampleMembership()
        try membership.apply(put("/0/version", "3.0.0"))
        membership.forgetUnsaved()
        try membership.repair(&backend)
        #expect(try Membership.storedVersion(in: backend) == .oldest)
        #expect(try Membership.storageVersion(in: backend) == .v3_6)
    }

    @Test("a downgrade ends when it's canceled, or when the database is restored as a new cluster")
    func cancelOrRestoreEndsDowngrade() throws {
        var backend = try emptyBackend()
        var membership = sampleMembership()
        for isEnabled in [false, true] {
            membership.apply(DowngradeInfoSetRequest(enabled: isEnabled, ver: "3.5.0"))
            try membership.save(to: &backend)
            #expect(try Membership.storedDowngrade(in: backend) == (isEnabled ? .v3_5 : nil))
        }
        try Membership.setVersionOfNewCluster(.v3_6, in: &backend)
        #expect(try Membership.storedDowngrade(in: backend) == nil)
    }

    @Test("a raised learner limit applies to new entries, while a replayed one is rejected as it was before")
    func learnerLimit() throws {
        var backend = try saved(version: "3.6.0")
        backend.setApplied(5, term: 1)
        var membership = sampleMembership()
        try membership.limitLearners(to: 2, after: backend)
        #expect(!membership.admitsLearner(40, at: 5))
        #expect(membership.admitsLearner(40, at: 6))
    }
}
