// StartingTests.swift: a member's startup checks, log replay and first election.

import Apply
import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import Membership
import MemoryShell
import Protobuf
import Raft
import RaftMessages
import Testing
import Work

@Suite("Starting a member")
struct StartingTests {
    /// The error with which a member refuses to start from these disks, or nil.
    private func rejection(_ disks: MemoryDisks) -> String? {
        do {
            _ = try TestShell(disks)
            return nil
        } catch {
            return "\(error)"
        }
    }

    /// Returns disks whose log ends with this command.
    private func disks(endingIn command: InternalRaftRequest.Command) -> MemoryDisks {
        let disks = MemoryDisks(initialMembers: 1)
        let data = InternalRaftRequest(command: command, header: RequestHeader(id: 7)).encoded()
        disks.entries.append(Entry(term: 1, index: 2, data: data))
        return disks
    }

    @Test("a member refuses to start if its log has an unsupported command")
    func refusesUnsupportedCommand() {
        let rows: [(InternalRaftRequest.Command, String)] = [
            (.downgradeVersionTest(DowngradeVersionTestRequest()), "unrecognized")
        ]
        for (command, what) in rows {
            let message = rejection(disks(endingIn: command))
            #expect(
                message?.hasPrefix("the command \(what) in entry 2 of the log is not supported by this server yet")
                    == true)
        }
        #expect(rejection(disks(endingIn: .put(PutRequest(key: "a", value: "b")))) == nil)
    }

    @Test("a member refuses to start if its log has an undecodable entry or a joint membership change")
    func refusesUndecodableEntryOrJointChange() {
        let garbled = MemoryDisks(initialMembers: 1)
        garbled.entries.append(Entry(term: 1, index: 2, data: [0xff, 0xff]))
        #expect(rejection(garbled)?.contains("entry 2 of the log cannot be decoded") == true)
        let joint = MemoryDisks(initialMembers: 1)
        joint.entries.append(Entry(type: .confChangeV2, term: 1, index: 2))
        #expect(rejection(joint)?.contains("the command confChangeV2 in entry 2") == true)
    }

    @Test(
        "a member refuses to start if its database has a corrupt lease, alarm, user or role",
        arguments: [
            (BackendBucket.lease, "the bucket \"lease\" of the database contains something else"),
            (.alarm, "the bucket \"alarm\" of the database contains something else"),
            (.authUsers, "the users and roles in the database cannot be decoded"),
            (.authRoles, "the users and roles in the database cannot be decoded"),
        ])
    func refusesCorruptBucket(bucket: BackendBucket, expectedError: String) throws {
        let disks = MemoryDisks(initialMembers: 1)
        try disks.change { backend in
            let key: ByteSlice = "12345678"
            try backend.put(key.view, key.view, in: bucket)
        }
        #expect(rejection(disks)?.hasPrefix(expectedError) == true)
    }

    @Test("an expensive entry that the database does not contain yet is applied in a job")
    func expensiveEntry() throws {
        var options = TestShell.options
        options.work.turn = 1_000
        let shell = try TestShell(MemoryDisks(initialMembers: 1), options: options)
        shell.runUntilIdle()
        for first in stride(from: 0, to: 5_000, by: 100) {
            let puts = (first..<first + 100).map { PutRequest(key: ByteSlice(utf8: "k\($0)")) }
            shell.send(.txn, TxnRequest(success: puts.map { RequestOp(request: .requestPut($0)) }))
            shell.runUntilIdle()
        }
        shell.wait(milliseconds: 200)
        shell.runUntilIdle()
        shell.send(.deleteRange, DeleteRangeRequest(key: "k", rangeEnd: "l"))
        shell.holdsJobs = true
        shell.runUntilIdle()

        let next = try shell.crashed(options: options)
        #expect(!next.isLeader)
        let longest = next.longestTurn()
        next.runUntilIdle()
        #expect(next.member.existingKeyCount == 0 && next.isLeader)
        #expect(next.counts["job"] == 1 && longest <= 2 * options.work.turn, "\(longest)")
    }

    @Test("a member refuses to start if its database is ahead of its log or behind its snapshot")
    func refusesMismatchedLogAndDatabase() throws {
        let ahead = MemoryDisks(initialMembers: 1)
        try ahead.change { backend in backend.setApplied(9, term: 1) }
        #expect(rejection(ahead)?.contains("the database contains entry 9, but the log ends at entry 1") == true)
        let behind = MemoryDisks(initialMembers: 1)
        behind.snapshot.metadata.index = 5
        behind.snapshot.metadata.term = 1
        behind.snapshot.metadata.confState.voters = [1]
        behind.hardState.commit = 5
        behind.snapshot.data = Membership(clusterID: TestShell.cluster, ownID: 1).snapshotData
        let message = rejection(behind)
        #expect(message?.contains("the database contains entries up to 0 only") == true, "\(message ?? "nothing")")
    }

    @Test("a member can only start below its database's cluster version if that came from a supported backup")
    func lowerVersion() throws {
        let rows: [(stored: ClusterVersion, isInLog: Bool, starts: Bool)] = [
            (.v3_7, false, true),
            (.v3_7, true, false),
            (ClusterVersion(major: 3, minor: 8), false, false),
        ]
        for row in rows {
            let disks = MemoryDisks(initialMembers: 1)
            try disks.change { backend in
                try Membership.setVersionOfNewCluster(row.stored, in: &backend)
                try Membership.setStorageVersion(.v3_7, in: &backend)
            }
            let announcement = Entry(data: Membership.versionCommand(row.stored, requestID: 7, as: .v3))
            let members = try? Member.checkedMembership(
                of: Metadata(nodeID: 1, clusterID: TestShell.cluster), nil, row.isInLog ? [announcement] : [],
                disks.openDatabase(), version: .v3_6)
            #expect((members != nil) == row.starts, "\(row)")
        }
    }

    @Test(
        "a snapshot with an impossible Raft configuration is refused before it reaches Raft",
        arguments: [ConfState(), ConfState(voters: [1], learners: [1]), ConfState(voters: [1], autoLeave: true)])
    func impossibleConfiguration(state: ConfState) throws {
        let disks = MemoryDisks(initialMembers: 1)
        let members = Membership(clusterID: TestShell.cluster, ownID: 1).after(disks.entries)
        let snapshot = Snapshot(
            data: members.snapshotData, metadata: SnapshotMetadata(confState: state, index: 1, term: 1))
        let owner = Metadata(nodeID: 1, clusterID: TestShell.cluster)
        #expect(throws: StopReason.self) { try Member.checkedMembership(of: owner, snapshot, [], disks.openDatabase()) }
    }

    @Test("if the member list comes from the database, Raft counts those voters and not the older snapshot's")
    func votersFromDatabase() throws {
        let disks = MemoryDisks(initialMembers: 3)
        var members = Membership(clusterID: TestShell.cluster, ownID: 1).after(disks.entries)
        try disks.change { backend in
            try members.replaceMembers(in: &backend)
            try Membership.setVersionOfNewCluster(.v3_7, in: &backend)
            backend.setApplied(3, term: 1)
        }
        disks.snapshot.metadata = SnapshotMetadata(confState: ConfState(voters: [1]), index: 1, term: 1)
        var options = TestShell.options
        options.version = nil
        let shell = try TestShell(disks, options: options)
        shell.runUntilIdle()
        #expect(!shell.isLeader, "one of three members has elected itself")
    }

    @Test("the member list in the database is repaired, but not from a half-replayed log", arguments: [false, true])
    func repairedMembers(isMissing: Bool) throws {
        let shell = try FirstStepsTests.ready()
        for _ in 0..<10 { shell.put("a", "1") }
        shell.send(.memberUpdate, MemberUpdateRequest(id: 1, peerURLs: ["http://new:2380"]))
        shell.runUntilIdle()
        shell.member.stop()
        shell.runUntilIdle()
        let key: ByteSlice = "1"
        if isMissing { try shell.disks.change { _ = try $0.delete(key.view, in: .members) } }

        // Each turn replays one entry.
        var options = TestShell.options
        options.work.turn = 1
        options.raft.maxApplyingBytes = 1
        let next = try shell.crashed(options: options)
        next.runUntilIdle()
        let stored = try next.member.state.backend.get(key.view, in: .members)?.lossyText
        #expect(stored?.contains("http://new:2380") == true)
    }

    @Test("the first election only comes early for a member that reaches a peer and knows no leader")
    func firstElection() throws {
        /// How many milliseconds earlier a member campaigns with `shortensFirstElection` than without.
        func timeSaved(isConnected: Bool, hasLeader: Bool) throws -> Int64 {
            let times = try [false, true].map { isShortened -> Int64 in
                var options = TestShell.options
                options.shortensFirstElection = isShortened
                let shell = try TestShell(MemoryDisks(initialMembers: 3), options: options)
                shell.member.peer(2, isConnected: isConnected, into: &shell.output)
                let heartbeat = Message(type: .heartbeat, to: 1, from: 2, term: 2)
                if hasLeader { shell.member.received(heartbeat, into: &shell.output) }
                shell.runUntilIdle()
                for _ in 0..<20 where shell.member.raft.role == .follower { shell.wait(milliseconds: 100) }
                return shell.now
            }
            return times[0] - times[1]
        }
        // The first tick counts as eight, which saves seven ticks of 100 ms.
        #expect(try timeSaved(isConnected: true, hasLeader: false) == 700)
        #expect(try timeSaved(isConnected: false, hasLeader: false) == 0)
        #expect(try timeSaved(isConnected: true, hasLeader: true) == 0)
    }

    @Test("a running member stops at an entry with a command that is not supported")
    func stopsAtUnsupportedCommand() throws {
        let shell = try FirstStepsTests.ready()
        let data = InternalRaftRequest(
            command: .downgradeVersionTest(DowngradeVersionTestRequest()), header: RequestHeader(id: 7)
        )
        .encoded()
        var proposal = Message()
        proposal.type = .prop
        proposal.from = 9
        proposal.to = 1
        proposal.entries = [Entry(data: data)]
        shell.member.received(proposal, into: &shell.output)
        shell.runUntilIdle()
        #expect(shell.stopped?.hasPrefix("the command unrecognized in entry 5 of the log is not supported") == true)
    }

    // A member that has lost its log must not vote again. Its published client URLs are how the others know that it
    // once had a log, which the next two tests cover.

    @Test("a restarted member knows who has published client URLs, before it knows that they are committed")
    func knowsUncommittedClientURLs() throws {
        let group = try Group(3)
        _ = try group.elect()
        let disks = group[2].disks
        // Roll the commit index back to the three bootstrap entries.
        disks.hardState.commit = 3
        let restarted = try TestShell(disks, id: 2, seed: 1000)
        #expect(restarted.member.membership[3]?.clientURLs == [])
        #expect(restarted.member.announcedMembers[3]?.clientURLs == TestShell.options.clientURLs)
    }

    @Test("a new leader whose disk is slow publishes its client URLs only when an entry of its term is on disk")
    func publishesOnlyAfterFsync() throws {
        let group = try Group(3)
        group.holding = .voteResp
        for _ in 0..<50 where group.held.isEmpty { group.wait(milliseconds: 100) }
        let leader = group[try #require(group.held.first).to.rawValue]
        // Its vote for itself is on disk, or it would not have asked the others.
        leader.diskHangs = true
        group.holding = nil
        for vote in group.held {
            leader.member.received(vote, into: &leader.output)
            leader.turn()
        }
        group.runUntilIdle()
        let isLeader = leader.isLeader
        let id = leader.member.id
        #expect(isLeader)
        let follower = try #require(group.shells.values.first { $0 !== leader })
        #expect(follower.member.committed > 3)
        #expect(follower.member.announcedMembers[id]?.clientURLs == [])
        leader.diskHangs = false
        group.wait(milliseconds: 100)
        #expect(follower.member.announcedMembers[id]?.clientURLs == TestShell.options.clientURLs)
    }
}
