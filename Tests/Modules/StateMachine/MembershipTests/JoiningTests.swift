// JoiningTests.swift: what a member with an empty data directory does if the cluster is already running.

import Bytes
import Identifiers
import Membership
import RaftMessages
import TLS
import Testing

@Suite("Joining a running cluster")
struct JoiningTests {
    private static let initialMembers = ["m1", "m2", "m3"].enumerated().map { number, name in
        Bootstrap.InitialMember(name: name, peerURLs: ["http://10.0.0.\(number + 1):2380"])
    }

    /// The state in which the initial member with this number would start.
    private func bootstrap(_ number: Int) throws -> Bootstrap {
        try #require(
            Bootstrap(own: Self.initialMembers[number].name, cluster: Self.initialMembers, token: "t") {
                Digest.sha1.of($0)
            })
    }

    /// The cluster of the three initial members. `started` are those that have published their client URLs.
    private func cluster(_ id: ClusterID? = nil, started: [Int]) throws -> RunningCluster {
        let members = try (0..<3).map { number in
            let initialMember = Self.initialMembers[number]
            return ClusterPeer(
                id: try bootstrap(number).membership.ownID, name: initialMember.name, peerURLs: initialMember.peerURLs,
                clientURLs: started.contains(number) ? ["http://10.0.0.\(number + 1):2379"] : [])
        }
        return try running(members, try id ?? bootstrap(0).membership.clusterID)
    }

    /// A cluster as a joining member sees it, parsed from the JSON member list that a peer would serve.
    private func running(_ members: [ClusterPeer], _ id: ClusterID) throws -> RunningCluster {
        let text = ByteSlice(utf8: "[" + members.map { $0.json.lossyText }.joined(separator: ",") + "]\n")
        return try #require(RunningCluster(members: text.view, clusterID: "\(id)"))
    }

    // MARK: The state "new"

    @Test("an initial member can bootstrap after the others have started")
    func lateInitialMemberCanStart() throws {
        #expect(try cluster(started: [0, 1]).objection(toStarting: bootstrap(2), as: Self.initialMembers[2]) == nil)
    }

    @Test("an initial member that has run before can't bootstrap again")
    func refusesSecondBootstrap() throws {
        let own = try bootstrap(1).membership.ownID
        let text = try #require(
            try cluster(started: [0, 1, 2]).objection(toStarting: bootstrap(1), as: Self.initialMembers[1]))
        #expect(text.hasPrefix("member \(own) has already been bootstrapped"))
        #expect(
            text.contains("etcdctl member remove \(own), then etcdctl member add m2 --peer-urls=http://10.0.0.2:2380"))
    }

    @Test("a member that started without reaching a peer is refused once a peer shows that it has run before")
    func detectsSecondBootstrapLater() throws {
        let own = try #require(try cluster(started: []).members.first { $0.name == "m2" })
        #expect(try cluster(started: [0]).objection(toReturnOf: own) == nil)
        #expect(
            try cluster(started: [0, 1]).objection(toReturnOf: own)?.hasPrefix(
                "member \(own.id) has already been bootstrapped") == true)
    }

    @Test("if losing a member's data costs quorum, the error suggests --force-new-cluster instead of a removal")
    func suggestsForcingWithoutQuorum() throws {
        let twoMembers = try running(cluster(started: [0, 1]).members.filter { $0.name != "m3" }, 7)
        let text = try #require(try twoMembers.objection(toStarting: bootstrap(1), as: Self.initialMembers[1]))
        #expect(!text.contains("member remove") && text.contains("once with --force-new-cluster"))
        #expect(text.contains("then etcdctl member add m2 --peer-urls=http://10.0.0.2:2380 --learner"))
    }

    @Test("the error for a member that would start a second cluster says how to join the first")
    func refusesToStartSecondCluster() throws {
        let own = Bootstrap.InitialMember(name: "m4", peerURLs: ["http://10.0.0.4:2380"])
        let bootstrap = try #require(
            Bootstrap(own: "m4", cluster: Self.initialMembers + [own], token: "t") { Digest.sha1.of($0) })
        let cluster = try cluster(started: [0, 1, 2])
        let text = try #require(cluster.objection(toStarting: bootstrap, as: own))
        #expect(text.contains("etcdctl member add m4 --peer-urls=http://10.0.0.4:2380"))
        let list = "m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380,m4=http://10.0.0.4:2380"
        let suggestedFlag = try #require(text.split(separator: " ").first { $0.hasPrefix("--initial-cluster=") })
        #expect(
            Set(suggestedFlag.dropFirst("--initial-cluster=".count).dropLast().split(separator: ","))
                == Set(list.split(separator: ",")))
        // It was added already, so only the flag is wrong.
        let added = ClusterPeer(id: 4, peerURLs: own.peerURLs)
        let alreadyAdded = try #require(
            try running(cluster.members + [added], cluster.id).objection(toStarting: bootstrap, as: own))
        #expect(!alreadyAdded.contains("member add") && alreadyAdded.contains("--initial-cluster-state=existing"))
    }

    @Test("a running cluster's member IDs reveal whether it was created with a given token")
    func recognizesClusterToken() throws {
        let old = try cluster(started: [0, 1, 2])
        #expect(old.wasCreated(with: "t") { Digest.sha1.of($0) })
        #expect(!old.wasCreated(with: "another") { Digest.sha1.of($0) })
        // One initial member is enough to recognize the token. The others may have been replaced or moved.
        let replaced = old.members.dropFirst().map {
            ClusterPeer(id: 7, peerURLs: $0.peerURLs, clientURLs: ["http://x:1"])
        }
        #expect(try running([old.members[0]] + replaced, old.id).wasCreated(with: "t") { Digest.sha1.of($0) })
    }

    // MARK: The state "existing"

    /// Tries to join as `name`, with `listed` as --initial-cluster. Returns the member's ID, or the error message.
    private func join(_ cluster: RunningCluster, _ name: String, _ listed: [Bootstrap.InitialMember]) throws -> String {
        let own = try #require(listed.first { $0.name == name })
        do throws(JoiningError) {
            return "\(try cluster.joining(as: own, listed: listed, isSame: ==).membership.ownID)"
        } catch { return error.description }
    }

    @Test("a one-member cluster is told to grow with a learner, and to correct a typo only if it still has quorum")
    func adviceAfterMistypedPeerURL() throws {
        let first = try cluster(started: [0]).members.filter { $0.name == "m1" }
        let listed = Array(Self.initialMembers.prefix(2))
        let addLearner = "etcdctl member add m2 --peer-urls=http://10.0.0.2:2380 --learner"
        #expect(try join(running(first, 7), "m2", listed).contains(addLearner))

        for isLearner in [false, true] {
            let mistyped = ClusterPeer(id: 0xabc, peerURLs: ["http://10.0.0.22:2380"], isLearner: isLearner)
            let text = try join(running(first + [mistyped], 7), "m2", listed)
            #expect(text.contains("member update") == isLearner)
            #expect(text.contains("--force-new-cluster") != isLearner)
            #expect(text.contains(addLearner))
        }
    }

    @Test("an added member can only join with the right --initial-cluster, and errors say how to fix it")
    func joiningNeedsMatchingMemberList() throws {
        let new = Bootstrap.InitialMember(name: "m4", peerURLs: ["http://10.0.0.4:2380"])
        let old = try cluster(started: [0, 1, 2])
        let cluster = try running(old.members + [ClusterPeer(id: 0xabc, peerURLs: new.peerURLs)], old.id)
        #expect(try join(cluster, "m4", Self.initialMembers + [new]) == "abc")

        #expect(try join(old, "m4", Self.initialMembers + [new]).contains("Add it first: etcdctl member add m4"))
        let misspelled = Bootstrap.InitialMember(name: "m4", peerURLs: ["http://10.0.0.44:2380"])
        #expect(
            try join(cluster, "m4", Self.initialMembers + [misspelled]).contains(
                "as http://10.0.0.4:2380, correct that: etcdctl member update abc --peer-urls=http://10.0.0.44:2380"))
        let countError = try join(cluster, "m4", [new])
        #expect(countError.hasPrefix("error validating peerURLs: member count is unequal"))
        #expect(countError.contains("m1=http://10.0.0.1:2380") && countError.contains("m4=http://10.0.0.4:2380"))
        let wrong = Bootstrap.InitialMember(name: "m3", peerURLs: ["http://10.0.0.33:2380"])
        #expect(
            try join(cluster, "m4", [Self.initialMembers[0], Self.initialMembers[1], wrong, new])
                .hasPrefix("error validating peerURLs: PeerURLs: no match found for existing member ("))
    }

    @Test("a member that has run before cannot join with an empty directory")
    func refusesMemberThatLostItsData() throws {
        #expect(
            try join(cluster(started: [0, 1, 2]), "m2", Self.initialMembers).contains("has already been bootstrapped"))
        #expect(try join(cluster(started: [0, 2]), "m2", Self.initialMembers) == "\(bootstrap(1).membership.ownID)")
    }

    @Test(
        "a member only joins if its binary and configuration support the cluster version",
        arguments: [
            (["3.5.0"], "", true), (["not_decided", "3.4.0"], "", true), ([], "", false), (["not_decided"], "", false),
            (["3.7.0"], "", true), (["3.8.0"], "", false), (["3.5.0"], "3.7", true), (["3.6.0"], "3.6", true),
            (["3.5.0", "3.6.0"], "3.5", false),
        ])
    func checksClusterVersion(versions: [String], setting: String, isAllowed: Bool) {
        let passes = (try? RunningCluster.check(versions: versions, setting: ClusterVersion(setting))) != nil
        #expect(passes == isAllowed)
    }

    @Test(
        "a reply with an invalid member list or cluster ID is ignored", arguments: ["[]", "{}", "", #"[{"id":"x"}]"#])
    func ignoresInvalidMemberList(text: String) {
        let body = ByteSlice(utf8: text)
        #expect(RunningCluster(members: body.view, clusterID: "1") == nil)
        let good: ByteSlice = #"[{"id":1}]"#
        #expect(RunningCluster(members: good.view, clusterID: "none") == nil)
    }
}

@Suite("Changes that could cost the quorum")
struct ReconfigurationTests {
    /// A cluster with voters that have been started and others that have not.
    private func membership(started: Int, unstarted: Int = 0) -> Membership {
        var membership = Membership(clusterID: 7, ownID: 1)
        for number in 1...(started + unstarted) {
            let peer = ClusterPeer(
                id: MemberID(rawValue: UInt64(number)), name: number > started ? "" : "m\(number)",
                peerURLs: ["http://10.0.0.\(number):2380"])
            _ = membership.apply(.init(type: .addNode, nodeID: peer.id, context: peer.json))
        }
        return membership
    }

    @Test("a change is only safe if a quorum of the resulting voters has started")
    func changesNeedStartedQuorum() {
        // One voter is an exception, because it could never get a second one otherwise.
        #expect(membership(started: 1).hasStartedQuorum(after: .adding))
        #expect(!membership(started: 1, unstarted: 1).hasStartedQuorum(after: .adding))
        #expect(!membership(started: 2, unstarted: 1).hasStartedQuorum(after: .adding))
        #expect(membership(started: 3).hasStartedQuorum(after: .adding))
        #expect(membership(started: 1, unstarted: 1).hasStartedQuorum(after: .promoting))
        #expect(!membership(started: 1, unstarted: 2).hasStartedQuorum(after: .promoting))
        #expect(!membership(started: 1).hasStartedQuorum(after: .removing(1)))
        #expect(!membership(started: 1, unstarted: 1).hasStartedQuorum(after: .removing(1)))
        #expect(membership(started: 1, unstarted: 1).hasStartedQuorum(after: .removing(2)))
    }

    @Test("if an added member has started its own cluster, the advice lists the flags it needs to join")
    func otherCluster() {
        let membership = membership(started: 1, unstarted: 1)
        let flags = "--initial-cluster-state=existing --initial-cluster="
        #expect(
            membership.advice(aboutOtherClusterOf: 2).hasSuffix(
                "\(flags)m1=http://10.0.0.1:2380,NAME=http://10.0.0.2:2380"))
        #expect(membership.advice(aboutOtherClusterOf: 9).contains("If this member has just been added"))
    }

    @Test("if quorum depends on a member that never started, the warning says how to start it")
    func warnsAboutUnstartedVoter() throws {
        #expect(membership(started: 2, unstarted: 1).quorumWarning == nil)
        let text = try #require(membership(started: 1, unstarted: 1).quorumWarning)
        #expect(text.contains("needs 2 of its 2 voting members") && text.contains("only 1 of them"))
        #expect(
            text.contains(
                "--initial-cluster-state=existing --initial-cluster=m1=http://10.0.0.1:2380,NAME=http://10.0.0.2:2380"))
        // With the default URL of the first member, this command would fail on another machine.
        var local = membership(started: 1, unstarted: 1)
        let moved = ClusterPeer(id: 1, peerURLs: ["http://localhost:2380"])
        _ = local.apply(.init(type: .updateNode, nodeID: 1, context: moved.json))
        let advice = try #require(local.quorumWarning)
        #expect(advice.contains("run `etcdctl member update 1 --peer-urls=") && !advice.contains("Start it now"))
        // It works if both members are on the same machine.
        let neighbor = ClusterPeer(id: 2, peerURLs: ["http://localhost:2381"])
        _ = local.apply(.init(type: .updateNode, nodeID: 2, context: neighbor.json))
        #expect(local.quorumWarning?.contains("Start it now") == true)
    }
}
