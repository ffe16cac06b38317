// RebuiltSnapshotTests.swift: a lost snapshot is rebuilt from the log. test_lost_files.py does this with real files.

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

@Suite("Rebuilding a lost snapshot")
struct RebuiltSnapshotTests {
    private func rebuild(at lost: LogIndex?, from disks: MemoryDisks) throws -> RebuiltSnapshot? {
        let empty = Membership(clusterID: TestShell.cluster, ownID: 1)
        return try RebuiltSnapshot(at: lost, disks.persistentState, empty, disks.openDatabase())
    }

    @Test("the snapshot has the membership as of its index, and the log continues after it")
    func matchesMembership() throws {
        let shell = try FirstStepsTests.ready()
        let index = shell.member.committed
        let expected = shell.member.membership.snapshotData
        shell.send(.memberUpdate, MemberUpdateRequest(id: 1, peerURLs: ["http://127.0.0.1:9"]))
        shell.runUntilIdle()

        let rebuilt = try #require(try rebuild(at: index, from: shell.disks))
        #expect(rebuilt.snapshot.data == expected)
        #expect(rebuilt.persistentState.entries.map(\.index) == [index.next])
    }

    @Test("a log that explains everything in the database is left alone")
    func leavesOrdinaryLogAlone() throws {
        let bootstrapped = MemoryDisks(initialMembers: 3)
        try bootstrapped.change { $0.setApplied(3, term: 1) }
        #expect(try rebuild(at: nil, from: bootstrapped) == nil)

        let shell = try FirstStepsTests.ready()
        shell.put("a", "1")
        shell.runUntilIdle()
        shell.wait(milliseconds: 200)
        shell.runUntilIdle()
        #expect(try rebuild(at: nil, from: shell.disks) == nil)
    }

    @Test("a snapshot isn't rebuilt if that would drop keys from etcd's v2 store")
    func refusesV2Keys() throws {
        var put = V2Request()
        put.method = "PUT"
        put.path = "/1/key"
        let disks = MemoryDisks(initialMembers: 1)
        disks.entries.append(Entry(term: 1, index: 2, data: put.encoded()))
        #expect(throws: StopReason.self) { try rebuild(at: 2, from: disks) }
    }
}
