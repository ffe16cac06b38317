// VersionTests.swift: what a member does when its version changes, and when it replays such a change.

import Apply
import Backend
import Bytes
import EtcdAPI
import Identifiers
import Member
import Membership
import MemoryShell
import Protobuf
import Raft
import RaftMessages
import Testing
import Trace
import Work

@Suite("Versions")
struct VersionTests {
    /// Starts the only member of a cluster, and lets it write everything to its disks.
    private func start(
        _ disks: MemoryDisks, _ version: ClusterVersion?, _ change: (inout Member.Options) -> Void = { _ in }
    ) throws -> TestShell {
        var options = TestShell.options
        options.version = version
        change(&options)
        // Derive the seed from the log's length, so that request IDs differ after each restart.
        let shell = try TestShell(disks, options: options, seed: UInt64(disks.entries.count + 1) * 1000)
        settle(shell)
        return shell
    }

    /// Runs the member for half a second, so that timed page batches are written too, and discards its responses.
    private func settle(_ shell: TestShell) {
        for _ in 0..<5 {
            shell.runUntilIdle()
            shell.wait(milliseconds: 100)
        }
        _ = shell.responses()
    }

    /// Appends an entry that another member could have proposed.
    private func append(_ data: ByteSlice, as type: EntryType = .normal, to disks: MemoryDisks) throws {
        let last = try #require(disks.entries.last)
        disks.entries.append(Entry(type: type, term: last.term, index: last.index.next, data: data))
    }

    @Test("a cluster upgrades only when configured to, one version at a time, and compacts away its v2 entries")
    func upgradesOneVersionAtATime() throws {
        let disks = MemoryDisks(initialMembers: 1)
        _ = try start(disks, .v3_5)
        let lastOld = try #require(disks.entries.last { (try? Command($0).kind) == .v2 }).index
        let kept = try start(disks, nil).member.versions
        #expect(kept.announced.version == .v3_5 && kept.cluster == .v3_5)
        let shell = try start(disks, .v3_7)
        let storage = shell.member.versions.storage
        let log = shell.member.raft.log
        #expect(storage == .v3_7 && disks.snapshot.metadata.index >= lastOld && log.base.index == lastOld)
        let steps = log.entries.compactMap { entry -> String? in
            guard case .clusterVersionSet(let request)? = try? InternalRaftRequest(decoding: entry.data).command else {
                return nil
            }
            return request.ver
        }
        #expect(steps == ["3.6.0", "3.7.0"])
    }

    @Test("a downgrade completes after a restart, unless the downgrade check is disabled")
    func downgradeCompletesAfterRestart() throws {
        let disks = MemoryDisks(initialMembers: 1)
        let first = try start(disks, nil)
        first.send(.downgrade, DowngradeRequest(action: .enable, version: "3.6"))
        settle(first)
        let enabled = first.member.versions
        #expect(enabled.announced.version == .v3_7 && enabled.storage == .v3_6 && enabled.downgrade == .v3_6)
        #expect(try Membership.storageVersion(in: disks.openDatabase()) == .v3_6)
        let unchecked = try start(disks, nil) { $0.downgradeCheckMilliseconds = 0 }.member.versions
        #expect(unchecked.announced.version == .v3_6 && unchecked.downgrade == .v3_6)
        let ended = try start(disks, nil).member.versions
        #expect(ended.cluster == .v3_6 && ended.downgrade == nil)
    }

    @Test("Member-V2: a downgrade lowers the storage version only once a snapshot has replaced the one from 3.7")
    func downgradeSnapshot() throws {
        let disks = MemoryDisks(initialMembers: 1)
        _ = try start(disks, nil) { $0.snapshotCount = 0 }
        let shell = try start(disks, nil) { $0.downgradeCheckMilliseconds = 0 }
        shell.send(.downgrade, DowngradeRequest(action: .enable, version: "3.6"))
        shell.turn()
        while !shell.writes.isEmpty { shell.syncLog() }
        #expect(shell.member.versions.cluster == .v3_6)
        #expect(shell.member.versions.storage == .v3_7, "etcd 3.6 can't start from this directory yet")
        shell.counts = [:]
        shell.runUntilIdle()
        #expect(shell.member.versions.storage == .v3_6)
        #expect(shell.counts["membership"] == 1, "the server is told, so that it can report the new version")
    }

    @Test("Member-V1: before replay, a member announces the version in its database, or else the one in its WAL")
    func beforeReplay() throws {
        let disks = MemoryDisks(initialMembers: 1)
        var options = TestShell.options
        options.version = nil
        func announced(by id: MemberID) throws -> ClusterVersion {
            let shell = try MemoryShell(disks, id: id, options: options, limits: .init(), requestSeed: 1, trace: .off)
            return shell.member.versions.announced.version
        }
        try append(Membership.versionCommand(.v3_6, requestID: 7, as: .v3), to: disks)
        #expect(try announced(by: 1) == .v3_6)
        _ = try start(disks, nil)
        try append(Membership.versionCommand(.v3_7, requestID: 8, as: .v3), to: disks)
        #expect(try announced(by: 1) == .v3_6, "the upgrade may never be committed")
        #expect(try announced(by: 9) == .v3_5, "a member that's still joining may have an outdated version on disk")
    }

    @Test("a member that replays its log doesn't go back to a version that the cluster used to have")
    func duringReplay() throws {
        let disks = MemoryDisks(initialMembers: 1)
        _ = try start(disks, .v3_6)
        _ = try start(disks, .v3_7)
        var options = TestShell.options
        options.version = nil
        options.work.turn = 1
        let shell = try TestShell(disks, options: options)
        for _ in disks.entries {
            shell.turn()
            #expect(shell.member.versions.announced.version == .v3_7)
        }
    }

    @Test("while the cluster version is undecided, a member that sees entries from 3.5 announces 3.5 too")
    func olderPeer() throws {
        var options = TestShell.options
        options.version = nil
        let group = try Group(3)
        group.shells[2] = try TestShell(MemoryDisks(initialMembers: 3), id: 2, options: options)
        group.isolated = [3]
        _ = try group.elect()
        #expect(group[2].member.versions.announced.version == .v3_5)
    }

    @Test("from 3.6 on, lease checkpoints are persisted by default", arguments: [ClusterVersion.v3_5, .v3_6, .v3_7])
    func persistsLeaseCheckpoints(version: ClusterVersion) throws {
        let disks = MemoryDisks(initialMembers: 1)
        let lease = LeaseID(rawValue: 1)
        func stored() throws -> [UInt8]? {
            let backend = try disks.openDatabase()
            // A lease is stored under its big-endian ID.
            let key = ByteSlice([0, 0, 0, 0, 0, 0, 0, 1])
            return try backend.get(key.view, in: .lease)?.array
        }
        let shell = try start(disks, version)
        shell.send(.leaseGrant, LeaseGrantRequest(ttl: 1000, id: lease))
        settle(shell)
        let before = try #require(try stored())
        let request = LeaseCheckpointRequest(checkpoints: [LeaseCheckpoint(id: lease, remainingTTL: 700)])
        try append(
            InternalRaftRequest(command: .leaseCheckpoint(request), header: RequestHeader(id: 7)).encoded(), to: disks)
        _ = try start(disks, version)
        #expect(try (stored() != before) == (version > .v3_5))
    }

    @Test("a write transaction isn't proposed if its selected branch reads a future revision")
    func rejectsFutureReadBeforeProposing() throws {
        let group = try Group(3)
        let leader = try group.elect()
        let follower = try #require(group.shells.values.first { $0 !== leader })
        let put = RequestOp(request: .requestPut(PutRequest(key: "a")))
        let get = RequestOp(request: .requestRange(RangeRequest(key: "a", revision: Revision(rawValue: 99))))
        let last = leader.member.lastEntry
        let rejected = follower.send(.txn, TxnRequest(success: [put, get]))
        group.wait(milliseconds: 200)
        _ = follower.responses()
        #expect(follower.errors[rejected] == .futureRevision && leader.member.lastEntry == last)
        follower.send(.txn, TxnRequest(success: [put], failure: [get]))
        group.wait(milliseconds: 200)
        #expect(leader.member.revision == Revision(rawValue: 2))
    }

    @Test("a write transaction that reads a future revision is only proposed if all members would reject it alike")
    func proposesFutureReadIfAllMembersAgree() throws {
        let put = RequestOp(request: .requestPut(PutRequest(key: "a")))
        let nestedPut = RequestOp(request: .requestTxn(TxnRequest(success: [put])))
        let get = RequestOp(request: .requestRange(RangeRequest(key: "a", revision: Revision(rawValue: 99))))
        let rows: [(version: ClusterVersion, isFull: Bool, write: RequestOp, error: APIError, entries: Int)] = [
            (.v3_5, false, put, .futureRevision, 1),
            (.v3_6, false, put, .futureRevision, 0),
            (.v3_6, true, put, .noSpace, 1),
            (.v3_6, true, nestedPut, .noSpace, 0),
        ]
        for row in rows {
            let shell = try start(MemoryDisks(initialMembers: 1), row.version)
            if row.isFull { shell.send(.alarm, AlarmRequest(action: .activate, memberID: 1, alarm: .nospace)) }
            shell.runUntilIdle()
            let last = shell.member.lastEntry
            let id = shell.send(.txn, TxnRequest(success: [row.write, get]))
            shell.runUntilIdle()
            let entries: Int = shell.member.lastEntry - last
            #expect(shell.errors[id] == row.error && entries == row.entries, "\(row)")
        }
    }

    @Test("a learner that was rejected stays rejected when the log is replayed with a higher limit")
    func rejectedLearner() throws {
        let disks = MemoryDisks(initialMembers: 1)
        _ = try start(disks, nil)
        for number: UInt64 in [2, 3] {
            let peer = ClusterPeer(id: MemberID(rawValue: number), peerURLs: ["http://a:\(number)"], isLearner: true)
            let change = ConfChange(type: .addLearnerNode, nodeID: peer.id, context: peer.json)
            try append(change.encoded(), as: .confChange, to: disks)
        }
        for limit in [1, 2] {
            let learners = try start(disks, nil) { $0.maxLearners = limit }.member.membership.learners
            #expect(learners == [MemberID(rawValue: 2)], "with the limit \(limit)")
        }
    }

    // MARK: Restored clusters

    /// Three members restored from a 3.7 backup, whose leader never announces a version, like Go etcd 3.7.
    private func restoredGroup(lastMemberAt version: ClusterVersion? = nil) throws -> Group {
        let group = try Group(3)
        group.answersVersionRequests = false
        for id: UInt64 in 1...3 {
            let disks = MemoryDisks(initialMembers: 3)
            var members = Membership(clusterID: TestShell.cluster, ownID: MemberID(rawValue: id)).after(disks.entries)
            disks.snapshot.data = members.snapshotData
            disks.snapshot.metadata = SnapshotMetadata(confState: members.confState, index: 3, term: 1)
            try disks.change { backend in
                try members.replaceMembers(in: &backend)
                try Membership.setVersionOfNewCluster(.v3_7, in: &backend)
                backend.setApplied(3, term: 1)
            }
            var options = TestShell.options
            options.version = id == 3 ? version : nil
            group.shells[id] = try TestShell(disks, id: id, options: options)
            group.versions[id] = group[id].member.versions.announced.text
        }
        return group
    }

    @Test("restored members serve at the backup's version, and keep it while one is down")
    func inheritedVersion() throws {
        let group = try restoredGroup()
        group.isolated = [3]
        _ = try group.elect()
        group.wait(milliseconds: 500)
        #expect(group[1].responses() == ["ready"] && group[2].responses() == ["ready"])
        group.answersVersionRequests = true
        group.wait(milliseconds: 500)
        #expect(group[1].member.membership.version == .v3_7)
        group.isolated = []
        group.wait(milliseconds: 4000)
        #expect(group[1].member.membership.agreedVersion == .v3_7, "once all have answered, the leader confirms it")
    }

    @Test("a restored member with a lower --cluster-version doesn't have to wait for a member that's down")
    func lowerVersionWithoutAll() throws {
        let group = try restoredGroup(lastMemberAt: .v3_6)
        group.isolated = [3]
        // Bring member 3 back, and isolate whichever of the others isn't the leader.
        group.isolated = try group.elect() === group[1] ? [2] : [1]
        group.answersVersionRequests = true
        group.wait(milliseconds: 500)
        #expect(group[3].responses() == ["ready"])
    }

    @Test("a restored member with a lower --cluster-version says why it's waiting, until the leader lowers the version")
    func lowerVersion() throws {
        let group = try restoredGroup(lastMemberAt: .v3_6)
        group.wait(milliseconds: 10_000)
        #expect(group[3].responses().isEmpty, "a short wait is no reason for a warning")
        group.wait(milliseconds: 8000)
        #expect(group[3].responses().map { $0.hasPrefix("warning: not serving clients") } == [true])
        group.answersVersionRequests = true
        group.wait(milliseconds: 500)
        #expect(group[3].responses().contains("ready"))
        #expect(group.shells.values.allSatisfy { $0.member.versions.announced.version == .v3_6 })
        #expect(group[1].responses() == ["ready"], "a member that has a version doesn't warn")
    }
}
