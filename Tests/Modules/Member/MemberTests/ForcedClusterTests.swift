// ForcedClusterTests.swift: one member continues alone after its cluster has lost the quorum.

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

@Suite("Forcing a new cluster")
struct ForcedClusterTests {
    /// Starts a member alone, from the disks that a crash has left.
    private func force(_ disks: MemoryDisks, _ id: UInt64, database: AppliedState) throws -> TestShell {
        let empty = Membership(clusterID: TestShell.cluster, ownID: MemberID(rawValue: id))
        let forced = try #require(
            ForcedCluster(disks.persistentState, empty, peerURLs: ["http://127.0.0.1:7"], database: database))
        disks.entries = forced.persistentState.entries
        disks.hardState = forced.persistentState.hardState
        if let snapshot = forced.snapshot { disks.snapshot = snapshot }
        let shell = try TestShell(disks, id: id)
        shell.runUntilIdle()
        return shell
    }

    @Test("a survivor of three members continues alone, keeping writes that it didn't know were committed")
    func survivorKeepsUncommittedWrites() throws {
        let (group, leader, follower) = try ReadTests.three()
        leader.put("a", "1")
        group.runUntilIdle()
        leader.put("b", "2")
        leader.turn()
        for message in leader.outbox where message.to == follower.member.id {
            follower.member.received(message, into: &follower.output)
        }
        follower.runUntilIdle()
        #expect(follower.member.committed < follower.member.raft.log.last.index)
        let shell = try force(
            follower.disks, follower.member.id.rawValue, database: follower.member.state.backend.applied)
        #expect(shell.isLeader && shell.responses().contains("ready"))
        #expect(shell.member.membership.peers.map(\.id) == [follower.member.id])
        #expect(shell.member.membership.removed.count == 2)
        shell.get("a", end: "c")
        shell.put("c", "3")
        shell.runUntilIdle()
        #expect(shell.responses() == ["#1 [a=1 b=2] at 3", "#2 put at 4"])
        // Forcing a new cluster again changes nothing.
        let entries = shell.disks.entries.count
        let again = try force(shell.disks, shell.member.id.rawValue, database: shell.member.state.backend.applied)
        #expect(again.disks.entries.count == entries + 1, "only the first entry of the new term")
    }

    /// A regression test: applying both removals used to leave no member that could start.
    @Test(
        "if two voters remove each other, one remains and can start, with or without forcing a new cluster",
        arguments: [false, true])
    func mutualRemoval(isForced: Bool) throws {
        let disks = MemoryDisks(initialMembers: 2)
        for (index, id) in [(3, 1), (4, 2)] as [(LogIndex, MemberID)] {
            let change = ConfChange(type: .removeNode, nodeID: id)
            disks.entries.append(Entry(type: .confChange, term: 1, index: index, data: change.encoded()))
        }
        disks.hardState = HardState(term: 1, vote: .none, commit: 4)
        let shell = try isForced ? force(disks, 2, database: AppliedState()) : TestShell(disks, id: 2)
        shell.runUntilIdle()
        #expect(shell.isLeader && shell.responses().contains("ready"))
        #expect(shell.member.membership.peers.map(\.id) == [2])
    }

    @Test("a database that is ahead of its log keeps its keys, and new writes are applied")
    func databaseAhead() throws {
        let shell = try FirstStepsTests.ready()
        for number in 1...9 { shell.put("k", "\(number)") }
        shell.runUntilIdle()
        shell.wait(milliseconds: 200)
        shell.runUntilIdle()
        let applied = shell.member.state.backend.applied
        // Cut the log back to its first entry, as if it came from a newly created member.
        let old = shell.disks.entries
        shell.disks.entries = Array(old.prefix(1))
        shell.disks.hardState = HardState(term: 1, vote: .none, commit: 1)
        #expect(throws: (any Error).self) { try TestShell(shell.disks) }
        let forced = try force(shell.disks, 1, database: applied)
        #expect(forced.disks.snapshot.metadata.index == applied.index)
        forced.put("k", "10")
        forced.get("k", serializable: true)
        forced.runUntilIdle()
        #expect(forced.responses().suffix(2) == ["#2 [k=9] at 10", "#1 put at 11"])
        #expect(forced.member.membership.peers.map(\.name) == ["m1"])
    }

    @Test("a snapshot that replaces the log keeps the vote, unless the database is from a later term")
    func keepsVoteOnlyInSameTerm() throws {
        let disks = MemoryDisks(initialMembers: 3)
        disks.hardState = HardState(term: 2, vote: 3, commit: 3)
        let empty = Membership(clusterID: TestShell.cluster, ownID: 1)
        for (term, vote) in [(2, 3), (3, 0)] as [(UInt64, UInt64)] {
            var database = AppliedState()
            database.index = 900
            database.term = Term(rawValue: term)
            let forced = try #require(ForcedCluster(disks.persistentState, empty, peerURLs: [], database: database))
            let state = forced.persistentState.hardState
            #expect(state == HardState(term: Term(rawValue: term), vote: MemberID(rawValue: vote), commit: 900))
        }
    }

    @Test("forcing a new cluster promotes a learner first, and fails on a removed member")
    func promotesLearnerAndRefusesRemovedMember() throws {
        func entry(_ index: UInt64, _ change: ConfChange) -> Entry {
            Entry(type: .confChange, term: 1, index: LogIndex(rawValue: index), data: change.encoded())
        }
        let disks = MemoryDisks(initialMembers: 2)
        let learner = ClusterPeer(id: 3, peerURLs: ["http://127.0.0.1:3"], isLearner: true)
        disks.entries.append(entry(3, ConfChange(type: .addLearnerNode, nodeID: 3, context: learner.json)))
        let membership = Membership(clusterID: TestShell.cluster, ownID: 3)
        let forced = try #require(
            ForcedCluster(disks.persistentState, membership, peerURLs: [], database: AppliedState()))
        let changes = try forced.entries.map { try ConfChange(decoding: $0.data) }
        #expect(changes == [ConfChange(promoting: 3)] + [1, 2].map { ConfChange(type: .removeNode, nodeID: $0) })
        #expect(forced.persistentState.hardState.commit == 6)

        disks.entries.append(entry(4, ConfChange(type: .removeNode, nodeID: 3)))
        disks.hardState.commit = 4
        #expect(ForcedCluster(disks.persistentState, membership, peerURLs: [], database: AppliedState()) == nil)
    }

    @Test("a member's own removal is withdrawn, unless its commit index, its database or a later change confirms it")
    func withdrawsOnlyUncommittedRemoval() throws {
        func removal(of id: MemberID, at index: LogIndex) -> Entry {
            Entry(type: .confChange, term: 2, index: index, data: ConfChange(type: .removeNode, nodeID: id).encoded())
        }
        let disks = MemoryDisks(initialMembers: 3)
        let write = Entry(term: 2, index: 5, data: "a write")
        disks.entries += [removal(of: 1, at: 4), write]
        disks.hardState = HardState(term: 2, vote: 1, commit: 3)
        let membership = Membership(clusterID: TestShell.cluster, ownID: 1)
        func force(applied: LogIndex = 3) -> ForcedCluster? {
            var database = AppliedState()
            database.index = applied
            return ForcedCluster(disks.persistentState, membership, peerURLs: [], database: database)
        }

        let forced = try #require(force())
        #expect(forced.entries == [Entry(term: 2, index: 4), write, removal(of: 2, at: 6), removal(of: 3, at: 7)])
        #expect(forced.persistentState.entries == disks.entries.prefix(3) + forced.entries)

        #expect(force(applied: 4) == nil)
        disks.entries.append(removal(of: 2, at: 6))
        #expect(force() == nil)
    }
}
