// PageBatchTests.swift: maintenance work that has to wait for the database file.

import Backend
import EtcdAPI
import Identifiers
import Member
import Membership
import MemoryShell
import Raft
import RaftMessages
import Testing
import Work

@Suite("Waiting for page batches")
struct PageBatchTests {
    /// Applies a put without letting any page batch finish.
    private func put(at shell: TestShell) {
        shell.put("a", "1")
        shell.turn()
        shell.syncLog()
    }

    @Test("backups and defragmentations don't pile up pages in front of a slow disk")
    func limitsBatchesInFlight() throws {
        let shell = try FirstStepsTests.ready()
        for _ in 0..<5 {
            shell.send(.snapshot, SnapshotRequest())
            put(at: shell)
        }
        #expect(shell.batches.count == Backend.Limits().batchesInFlight)
        shell.send(.defragment, DefragmentRequest())
        shell.turn()
        #expect(shell.member.lastTurnWork == 0, "moving pages would only add to the backlog")
    }

    @Test("a compaction pauses while the disk is congested, and reports its end once")
    func compactionPausesForSlowDisk() throws {
        var options = TestShell.options
        options.work.slice = 10
        var limits = Backend.Limits()
        limits.changes = 1
        limits.residentBytes = 0
        let shell = try TestShell(MemoryDisks(initialMembers: 1), options: options, limits: limits)
        shell.runUntilIdle()
        for _ in 0..<40 { shell.put("a", "1") }
        shell.runUntilIdle()
        shell.send(.compact, CompactionRequest(revision: shell.member.revision))
        for _ in 0..<30 { put(at: shell) }
        #expect(shell.counts["compacted"] == nil)
        shell.wait(milliseconds: 500)
        shell.runUntilIdle()
        #expect(shell.counts["compacted"] == 1)
    }

    @Test("a member saves one snapshot at a time, and none that's behind its database")
    func savesOneSnapshotAtATime() throws {
        let first = try FirstStepsTests.ready()
        for _ in 0..<10 { put(at: first) }
        first.member.stop()
        first.runUntilIdle()

        // Replay takes many turns, and a snapshot is due in almost every one.
        var options = TestShell.options
        options.snapshotCount = 1
        options.work.turn = 1
        let shell = try first.crashed(options: options)
        while shell.hasWork { shell.turn() }
        shell.syncPages()
        #expect(shell.snapshots.map(\.metadata.index) == [first.member.applied])
    }

    @Test("a leader that shuts down during replay doesn't send its database with a snapshot from an earlier index")
    func offersNoStaleSnapshotDuringReplay() throws {
        var options = TestShell.options
        options.snapshotCount = 20
        let first = try FirstStepsTests.ready(options)
        first.send(.memberAdd, MemberAddRequest(peerURLs: ["http://a:1"], isLearner: true))
        for _ in 0..<35 { put(at: first) }
        first.member.stop()
        first.runUntilIdle()

        // Restart with tiny turns, so that replay is still in progress when the member is elected.
        options.work.turn = 1
        let leader = try first.crashed(options: options)
        leader.member.operate(.campaign, into: &leader.output)
        leader.turn()
        leader.syncLog()

        // The learner rejects an append. The log's start has been compacted, so it needs a snapshot.
        var rejection = Message(type: .appResp, to: 1, from: first.member.membership.learners[0], term: 3)
        rejection.index = first.member.lastEntry
        rejection.reject = true
        leader.member.received(rejection, into: &leader.output)
        leader.member.stop()
        leader.runUntilIdle()
        let snapshot = try #require(leader.offers.first?.message.snapshot)
        #expect(snapshot.metadata.index >= first.member.applied)
    }

    @Test("entries that are applied after the final batch don't delay a shutdown")
    func finalBatch() throws {
        let shell = try FirstStepsTests.ready()
        shell.member.stop()
        put(at: shell)
        #expect(shell.batches.count == 1)
    }
}
