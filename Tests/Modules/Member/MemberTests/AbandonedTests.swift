// AbandonedTests.swift: rejected proposals, cancelled calls and full queues must leave nothing in the member.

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

@Suite("Rejected proposals, cancelled calls and full queues")
struct AbandonedTests {
    @Test("a put that Raft rejects during a leadership transfer is appended exactly once afterward")
    func putDuringTransferIsAppendedOnce() throws {
        let (group, leader, follower) = try ReadTests.three()
        group.isolated = [follower.member.id.rawValue]
        var transfer = Message()
        transfer.type = .transferLeader
        transfer.from = follower.member.id
        transfer.to = leader.member.id
        leader.member.received(transfer, into: &leader.output)
        leader.put("a", "1")
        leader.turn()
        #expect(leader.writes.flatMap(\.entries).isEmpty)
        // The transfer is aborted after an election timeout.
        leader.wait(milliseconds: 1000)
        for _ in 0..<5 { leader.turn() }
        try #require(leader.writes.flatMap(\.entries).count == 1)
        group.runUntilIdle()
        #expect(leader.responses() == ["#1 put at 2"])
    }

    /// A group with one member that has lost its leader.
    private func leaderless() throws -> (Group, TestShell) {
        let (group, _, follower) = try ReadTests.three()
        group.isolated = [follower.member.id.rawValue]
        for _ in 0..<100 where follower.member.leader != .none { group.wait(milliseconds: 100) }
        #expect(follower.member.leader == .none && follower.responses() == [])
        return (group, follower)
    }

    private static let tooManyRequests = "rejected: etcdserver: too many requests"

    @Test("without a leader, at most 100,000 writes are queued, and cancelling one makes room for another")
    func limitsQueuedWrites() throws {
        let (_, shell) = try leaderless()
        for _ in 0..<100_000 { shell.put("a", "") }
        #expect(shell.responses() == [])
        shell.put("a", "")
        #expect(shell.responses() == ["#100001 \(Self.tooManyRequests)"])
        shell.member.cancel(RequestID(rawValue: 50_000))
        shell.put("a", "")
        shell.put("a", "")
        #expect(shell.responses() == ["#100003 \(Self.tooManyRequests)"])
    }

    @Test("without a leader, at most 100,000 reads are queued, and cancelling one makes room for another")
    func limitsQueuedReads() throws {
        let (_, shell) = try leaderless()
        for _ in 0..<100_000 { shell.get("a") }
        #expect(shell.responses() == [])
        shell.get("a")
        #expect(shell.responses() == ["#100001 \(Self.tooManyRequests)"])
        shell.member.cancel(RequestID(rawValue: 50_000))
        shell.get("a")
        shell.get("a")
        #expect(shell.responses() == ["#100003 \(Self.tooManyRequests)"])
    }

    @Test("without a leader, at most 64 MiB of read requests are queued")
    func limitsQueuedReadBytes() throws {
        let (_, shell) = try leaderless()
        let read = RangeRequest(key: ByteSlice([UInt8](repeating: 1, count: 1 << 20)))
        for _ in 0..<65 { shell.send(.range, read) }
        #expect(shell.responses() == ["#65 \(Self.tooManyRequests)"])
    }

    @Test("without a leader, at most 128 MiB of writes are queued, and timing out frees that space")
    func limitsQueuedWriteBytes() throws {
        let (_, shell) = try leaderless()
        let put = PutRequest(key: "a", value: ByteSlice(utf8: String(repeating: "v", count: 1 << 20)))
        for _ in 0..<128 { shell.send(.put, put) }
        #expect(shell.responses() == [])
        shell.put("a", "")
        #expect(shell.responses() == ["#129 \(Self.tooManyRequests)"])
        // Just past the 7-second request timeout.
        shell.wait(milliseconds: 7100)
        #expect(shell.responses() == (1...128).map { "#\($0) rejected: context deadline exceeded" })
        #expect(shell.member.leftover == nil, "abandoned writes would pile up until there is a leader")
        shell.put("a", "")
        #expect(shell.responses() == [])
    }

    @Test("a write that is cancelled while there is no leader never happens")
    func cancelledWithoutLeader() throws {
        let (group, shell) = try leaderless()
        let canceled = shell.put("a", "1")
        shell.put("b", "1")
        shell.member.cancel(canceled)
        group.isolated = []
        group.wait(milliseconds: 3000)
        #expect(shell.responses() == ["#2 put at 2"])
        shell.get("a", end: "c", serializable: true)
        #expect(shell.responses() == ["#3 [b=1] at 2"])
    }

    // MARK: Pinned versions

    /// The number of pages by which the file grows while one key is written 60 times. If freed pages are reused, that's
    /// only a few (the tests allow under 15). If a version is pinned, it's more than one per write.
    private func growthInPages(_ shell: TestShell) -> Int {
        let before = shell.member.backendBytes
        for number in 0..<60 {
            shell.put("k", "\(number)")
            shell.runUntilIdle()
            shell.wait(milliseconds: 100)
            shell.runUntilIdle()
        }
        return (shell.member.backendBytes - before) / 4096
    }

    @Test("a cancelled backup releases its pages, so the file does not grow")
    func cancelledBackupReleasesPages() throws {
        let shell = try FirstStepsTests.ready()
        shell.put("a", "1")
        #expect(growthInPages(shell) < 15)
        // Cancel the backup before its state is on disk.
        shell.put("a", "2")
        shell.turn()
        shell.syncLog()
        shell.member.pin(as: RequestID(rawValue: 1000))
        shell.turn()
        #expect(!shell.batches.isEmpty)
        shell.member.cancel(RequestID(rawValue: 1000))
        shell.runUntilIdle()
        #expect(shell.pinned.isEmpty)
        #expect(growthInPages(shell) < 15)
        // Cancel it while the file is being read. The shell then releases the version.
        shell.member.pin(as: RequestID(rawValue: 1001))
        shell.runUntilIdle()
        let version = try #require(shell.pinned.last).1
        #expect(growthInPages(shell) > 60, "a pinned version keeps its pages")
        shell.member.unpin(version)
        #expect(growthInPages(shell) < 15)
    }

    @Test("a cancelled hash of the whole file releases its pages")
    func cancelledHashReleasesPages() throws {
        var options = TestShell.options
        options.work.turn = 4
        options.work.slice = 1
        let shell = try FirstStepsTests.ready(options)
        for number in 0..<300 { shell.put("k\(number)", "v") }
        shell.runUntilIdle()
        let hash = shell.send(.hash, HashRequest())
        shell.turn()
        shell.syncPages()
        _ = shell.responses()
        shell.turn()
        #expect(shell.hasWork)
        shell.member.cancel(hash)
        shell.turn()
        #expect(!shell.hasWork)
        #expect(growthInPages(shell) < 15)
    }

    @Test("finishing a backup of a replaced database doesn't unpin a version of the new database")
    func backupOfReplacedDatabase() throws {
        let shell = try FirstStepsTests.ready()
        shell.wait(milliseconds: 100)
        shell.runUntilIdle()
        shell.member.pin(as: RequestID(rawValue: 1000))
        shell.runUntilIdle()
        let old = try #require(shell.pinned.last).1

        // Replace the database with a copy of itself, so that both pinned versions have the same transaction ID.
        var snapshot = Snapshot()
        snapshot.metadata.index = shell.member.applied
        snapshot.metadata.term = shell.member.term
        snapshot.data = shell.member.membership.snapshotData
        shell.adopt(shell.disks.database, snapshot)
        shell.member.pin(as: RequestID(rawValue: 1001))
        shell.runUntilIdle()
        let new = try #require(shell.pinned.last).1
        #expect(shell.pinned.count == 2 && old.meta.transaction == new.meta.transaction)
        shell.member.unpin(old)
        #expect(growthInPages(shell) > 60, "the new version is still pinned")
        shell.member.unpin(new)
        #expect(growthInPages(shell) < 15)
    }

    @Test("a backup that's still waiting when the leader's snapshot arrives copies the new database")
    func backupDuringReplacement() throws {
        let (group, leader, follower) = try ReadTests.three()
        leader.put("a", "1")
        group.runUntilIdle()
        follower.member.pin(as: RequestID(rawValue: 1000))
        follower.turn()
        try #require(!follower.batches.isEmpty)

        var message = Message(type: .snap, to: follower.member.id, from: leader.member.id, term: leader.member.term)
        var snapshot = Snapshot()
        snapshot.metadata.index = follower.member.lastEntry + 10
        snapshot.metadata.term = leader.member.term
        snapshot.metadata.confState = follower.member.membership.confState
        snapshot.data = follower.member.membership.snapshotData
        message.snapshot = snapshot
        follower.member.received(message, into: &follower.output)
        follower.turn()
        follower.syncLog()
        try #require(follower.restores.count == 1)
        // Now the old database is being replaced, and its last batch becomes durable.
        follower.syncPages()
        #expect(follower.pinned.isEmpty)
        follower.adopt(follower.disks.database, snapshot)
        follower.runUntilIdle()
        #expect(follower.pinned.count == 1)
    }
}
