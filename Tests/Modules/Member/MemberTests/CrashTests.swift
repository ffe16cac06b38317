// CrashTests.swift: which data a crash may lose, and how a member continues after a restart.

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
import Watch

@Suite("Crashes")
struct MemberCrashTests {
    /// Reads a key with its version and revisions.
    static func look(_ shell: TestShell, _ key: String) throws -> KeyValue? {
        let request = RangeRequest(key: ByteSlice(utf8: key), serializable: true).encoded()
        shell.execute()
        shell.member.request(.range, request.view, as: RequestID(rawValue: 1 << 40), into: &shell.output)
        var keyValue: KeyValue?
        for effect in shell.output.effects {
            guard case .reply(_, let from, let count) = effect else { continue }
            keyValue = try RangeResponse(decoding: shell.output.bytes.view[from..<from + count]).kvs.first
        }
        shell.output.removeAll()
        return keyValue
    }

    @Test("Member-M2: a write gets its response only when it is on disk, and a crash before that may lose it")
    func answeredIsDurable() throws {
        let shell = try FirstStepsTests.ready()
        shell.put("a", "1")
        for _ in 0..<10 { shell.turn() }
        #expect(shell.responses() == [] && shell.writes.count == 1)
        let survivor = try shell.crashed()
        survivor.runUntilIdle()
        _ = survivor.responses()
        survivor.get("a")
        #expect(survivor.responses() == ["#1 [] at 1"])

        survivor.put("a", "1")
        survivor.turn()
        survivor.syncLog()
        #expect(survivor.responses() == ["#2 put at 2"])
        // The write is only in the log, not in the database file.
        #expect(survivor.member.durableApplied < survivor.member.applied)
        let second = try survivor.crashed()
        second.runUntilIdle()
        _ = second.responses()
        second.get("a")
        #expect(second.responses() == ["#1 [a=1] at 2"])
    }

    @Test("Member-M6: a leader can respond before its own WAL fsync, but its database never gets ahead of its WAL")
    func databaseWaitsForLog() throws {
        let (group, leader, _) = try ReadTests.three()
        group.wait(milliseconds: 500)
        leader.diskHangs = true
        leader.put("a", "1")
        group.wait(milliseconds: 500)
        #expect(leader.responses() == ["#1 put at 2"])
        #expect(leader.member.durableApplied < leader.member.applied)
        // If the database were ahead of the log, the member could not start.
        _ = try leader.crashed()
        leader.diskHangs = false
        group.wait(milliseconds: 500)
        #expect(leader.member.durableApplied == leader.member.applied)
    }

    @Test("after a restart, every entry in the database counts as committed, even if the log does not say so")
    func databaseIsAhead() throws {
        let (group, leader, _) = try ReadTests.three()
        leader.put("a", "1")
        group.wait(milliseconds: 500)
        let applied = leader.member.applied
        #expect(leader.member.durableApplied == applied)
        // Roll the WAL's commit index back to the three bootstrap entries.
        leader.disks.hardState.commit = 3
        #expect(try leader.crashed().member.applied == applied)
    }

    @Test("a snapshot right after a restart isn't ahead of the WAL's commit index, or startup would ignore it")
    func snapshotAfterRestart() throws {
        let (group, leader, _) = try ReadTests.three()
        leader.put("a", "1")
        group.wait(milliseconds: 500)
        leader.disks.hardState.commit = 3
        var options = TestShell.options
        options.snapshotCount = 2
        let restarted = try leader.crashed(options: options)
        restarted.runUntilIdle()
        let saved = restarted.disks.snapshot.metadata.index
        #expect(saved > 3 && restarted.disks.hardState.commit >= saved)
    }

    @Test("Member-M1: each entry is applied to the database exactly once, wherever a crash happens", arguments: 0..<24)
    func appliesEachEntryExactlyOnce(point: Int) throws {
        // Each page batch contains only one change, so every crash finds the database at a different entry.
        var limits = Backend.Limits()
        limits.changes = 1
        limits.intervalMilliseconds = 0
        var shell = try TestShell(MemoryDisks(initialMembers: 1), limits: limits)
        shell.runUntilIdle()
        var expected: [String: Int64] = [:]
        var step = 0
        for round in 0..<8 {
            for key in ["a", "b", "a"] {
                shell.put(key, "\(round)")
                expected[key, default: 0] += 1
                shell.turn()
                shell.syncLog()
                step += 1
                // The page batches become durable only occasionally.
                if (step + point) % 5 == 0 { shell.syncPages() }
                if step == point { shell = try shell.crashed(limits: limits) }
                if step == point { shell.runUntilIdle() }
            }
        }
        shell = try shell.crashed(limits: limits)
        shell.runUntilIdle()
        shell = try shell.crashed(limits: limits)
        shell.runUntilIdle()
        for (key, version) in expected {
            let keyValue = try Self.look(shell, key)
            #expect(keyValue?.version == version, "\(key)")
        }
        // A store starts at revision 1, and each of the 24 puts adds one.
        #expect(shell.member.revision == 25)
        #expect(shell.member.membership.own?.name == "m1" && shell.member.membership.version != nil)
    }

    @Test("after an orderly shutdown, no entries are applied again")
    func cleanShutdownNeedsNoReplay() throws {
        let shell = try FirstStepsTests.ready()
        shell.put("a", "1")
        shell.runUntilIdle()
        shell.member.stop()
        shell.turn()
        #expect(!shell.isClosed)
        shell.syncPages()
        #expect(shell.isClosed)
        let next = try shell.crashed()
        // The first start wrote four entries, and the put is the fifth.
        #expect(next.member.durableApplied == 5)
        next.runUntilIdle()
        #expect(next.responses() == ["ready"])
        #expect(try Self.look(next, "a")?.version == 1)
        // The name and the version are already in the log, so they are not proposed again.
        #expect(next.disks.entries.count == 6)
    }

    @Test("after a disk error, the member stops without acknowledging anything")
    func stopsOnDiskError() throws {
        let shell = try FirstStepsTests.ready()
        shell.put("a", "1")
        shell.turn()
        shell.member.storageFailed("wal/0.wal: fdatasync: Input/output error", into: &shell.output)
        shell.member.logDurable(shell.writes[0].ticket, into: &shell.output)
        shell.turn()
        #expect(shell.responses() == ["stop: wal/0.wal: fdatasync: Input/output error"])
        shell.get("a", serializable: true)
        #expect(shell.responses() == ["#2 rejected: etcdserver: server stopped"])
    }

    /// Sends a follower one more entry in its leader's name, and tells it that the entry is committed.
    private func commit(_ data: ByteSlice, as type: EntryType = .normal, at follower: TestShell) {
        let term = follower.member.term
        var append = Message(type: .app, to: follower.member.id, from: follower.member.leader, term: term)
        append.index = follower.member.lastEntry
        append.logTerm = term
        append.commit = append.index.next
        append.entries = [Entry(type: type, term: term, index: append.commit, data: data)]
        follower.member.received(append, into: &follower.output)
        follower.execute()
    }

    @Test("Member-M5: a member that has stopped sends nothing more to its peers, disks or clients")
    func silentAfterStop() throws {
        let (_, _, shell) = try ReadTests.three()
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        shell.put("a", "1")
        let user = shell.send(.command(.authUserAdd), AuthUserAddRequest(name: "alice", password: "pw"))
        // An entry that can't be decoded stops the member.
        commit([0xff, 0xff], at: shell)
        try #require(shell.stopped != nil)

        func expectSilence(or harm: String, after input: () -> Void) {
            shell.counts = [:]
            input()
            shell.turn()
            #expect(shell.counts.isEmpty, "a stopped member \(harm)")
        }
        expectSilence(or: "acknowledges entries") { shell.syncLog() }
        expectSilence(or: "accepts entries") { commit(ByteSlice(), at: shell) }
        expectSilence(or: "campaigns") { shell.member.operate(.campaign, into: &shell.output) }
        expectSilence(or: "continues a call") { shell.member.passwordHashed(user, nil, into: &shell.output) }
        expectSilence(or: "times out a call") { shell.member.advance(toMilliseconds: 60_000, into: &shell.output) }
        expectSilence(or: "confirms a watcher that will never get an event") {
            shell.watch(1, WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "a"))))
        }
        #expect(shell.member.nextWakeMilliseconds == nil, "the event loop would spin")
    }

    @Test("a leader that has stopped sends no heartbeats, which would keep the others from replacing it")
    func stoppedLeader() throws {
        let (group, leader, _) = try ReadTests.three()
        leader.member.operate(.propose([Entry(data: [0xff, 0xff])]), into: &leader.output)
        group.runUntilIdle()
        leader.member.tick(into: &leader.output)
        leader.turn()
        #expect(leader.stopped != nil && leader.outbox.isEmpty)
    }

    @Test("Member-M5: like etcd, a running member stops at a joint membership change")
    func stopsAtJointChange() throws {
        let (_, _, follower) = try ReadTests.three()
        commit(ByteSlice(), as: .confChangeV2, at: follower)
        #expect(follower.stopped?.contains("the command confChangeV2") == true)
    }

    @Test("a member flushes its pages, saves a snapshot and then compacts its log, and can restart from it")
    func snapshotStepsHappenInOrder() throws {
        var options = TestShell.options
        options.snapshotCount = 20
        options.keptEntries = 5
        let shell = try FirstStepsTests.ready(options)
        // With the four entries from the first start, this makes 20.
        for number in 0..<16 { shell.put("k", "\(number)") }
        shell.turn()
        shell.syncLog()
        #expect(shell.snapshots.isEmpty && shell.batches.isEmpty)
        _ = shell.responses()
        shell.wait(milliseconds: 100)
        #expect(shell.batches.isEmpty == false, "the usual batch after 100 ms")
        shell.syncPages()
        #expect(shell.snapshots.isEmpty, "20 entries since the last snapshot are not more than 20")
        shell.put("k", "16")
        shell.turn()
        shell.syncLog()
        #expect(shell.batches.count == 1 && shell.snapshots.isEmpty, "the pages are written first")
        shell.syncPages()
        #expect(shell.snapshots.count == 1)
        let snapshot = shell.snapshots[0]
        #expect(snapshot.metadata.index == 21 && snapshot.metadata.term == 2)
        #expect(snapshot.metadata.confState.voters == [1])
        #expect(shell.member.raft.log.base.index == 0, "the log is not shortened yet")
        shell.storeSnapshots()
        // The snapshot is at index 21, and five entries are kept for slow followers.
        #expect(shell.member.raft.log.base.index == 16)
        #expect(shell.responses().contains("release log up to 21"))

        let next = try shell.crashed(options: options)
        next.runUntilIdle()
        #expect(next.responses() == ["ready"])
        #expect(next.member.raft.log.base.index == 21)
        #expect(try Self.look(next, "k")?.version == 17)
        #expect(next.member.membership.own?.name == "m1")
    }

    @Test("replay after a restart skips the writes that the database already contains")
    func replayFromSnapshot() throws {
        var options = TestShell.options
        options.snapshotCount = 10
        let shell = try FirstStepsTests.ready(options)
        for number in 0..<100 {
            shell.put("k", "\(number)")
            if number % 7 == 0 { shell.runUntilIdle() }
        }
        shell.runUntilIdle()
        let saved = shell.disks.snapshot.metadata.index
        #expect(saved > 80)
        for number in 0..<5 { shell.put("k", "\(number)") }
        shell.runUntilIdle()
        let next = try shell.crashed(options: options)
        next.runUntilIdle()
        // There were 105 puts, and a store starts at revision 1.
        #expect(try Self.look(next, "k")?.version == 105)
        #expect(next.member.revision == 106)
    }
}
