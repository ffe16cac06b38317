// JobTests.swift: what a member does while its serving half is busy with a background job, and afterward.

import Apply
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import MemoryShell
import Protobuf
import Raft
import RaftMessages
import Testing
import Trace
import Watch
import Work

@Suite("Background jobs")
struct JobTests {
    /// A threshold low enough that deleting twenty keys needs a job.
    private static var options: Member.Options {
        var options = TestShell.options
        options.work.expensive = 100
        return options
    }

    private static let deletion = DeleteRangeRequest(key: "k", rangeEnd: "l")
    private static let watchAll = WatchRequest(
        requestUnion: .createRequest(WatchCreateRequest(key: "k", rangeEnd: "l")))

    /// Puts twenty keys (revisions 2 to 21), then starts the job that deletes them and holds it. `settle` must run the
    /// member or its cluster until it's idle.
    @discardableResult
    private func startDeletionJob(_ shell: TestShell, _ settle: () -> Void) throws -> RequestID {
        for number in 10..<30 { shell.put("k\(number)", "v") }
        settle()
        _ = shell.responses()
        shell.holdsJobs = true
        let id = shell.send(.deleteRange, Self.deletion)
        settle()
        try #require(shell.isBusyWithJob)
        return id
    }

    @Test("a leader stays the leader during a long job, and then replies")
    func leaderStays() throws {
        let group = try Group(3, options: Self.options)
        let leader = try group.elect()
        let id = try startDeletionJob(leader, group.runUntilIdle)
        let term = leader.member.term
        group.wait(milliseconds: 5_000)
        #expect(leader.isLeader && leader.member.term == term && leader.responses() == [])
        #expect(leader.member.revision == 21, "the member still reports the revision from before the job")
        leader.holdsJobs = false
        group.runUntilIdle()
        #expect(leader.responses() == ["#\(id.rawValue) deleted 20 at 22"])
    }

    @Test("followers append and vote during a job")
    func followersVote() throws {
        let group = try Group(3, options: Self.options)
        let leader = try group.elect()
        let followers = group.shells.values.filter { $0 !== leader }
        for follower in followers { follower.holdsJobs = true }
        try startDeletionJob(leader, group.runUntilIdle)
        leader.holdsJobs = false
        let id = leader.put("a", "1")
        group.runUntilIdle()
        #expect(leader.responses().last == "#\(id.rawValue) put at 23")
        group.isolated = [leader.member.id.rawValue]
        group.wait(milliseconds: 5_000)
        #expect(followers.allSatisfy { $0.member.isBusyWithJob } && followers.contains { $0.isLeader })
    }

    @Test("requests that arrive during a job run in order afterward, unless they're cancelled")
    func queuedRequestsKeepTheirOrder() throws {
        let shell = try FirstStepsTests.ready(Self.options)
        let deletion = try startDeletionJob(shell, shell.runUntilIdle)
        let read = shell.get("k10", serializable: true)
        let cancelled = shell.put("a", "no")
        shell.member.cancel(cancelled)
        let write = shell.put("b", "yes")
        shell.runUntilIdle()
        #expect(shell.responses() == [])
        shell.holdsJobs = false
        shell.runUntilIdle()
        #expect(
            shell.responses() == [
                "#\(deletion.rawValue) deleted 20 at 22", "#\(read.rawValue) [] at 22", "#\(write.rawValue) put at 23",
            ])
    }

    @Test("requests that arrive during a job are rejected once the inbox is full")
    func fullInboxRejectsRequests() throws {
        var options = Self.options
        options.waitingRequests = 30
        let shell = try FirstStepsTests.ready(options)
        try startDeletionJob(shell, shell.runUntilIdle)
        // Idle watch streams take up no room.
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        let ids = (0..<40).map { _ in shell.get("a", serializable: true) }
        shell.holdsJobs = false
        shell.runUntilIdle()
        #expect(ids.map { shell.errors[$0] } == (0..<40).map { $0 < 30 ? nil : .tooManyRequests })
    }

    @Test("a full inbox rejects a client's watcher, but not the server's own")
    func watchersInFullInbox() throws {
        var options = Self.options
        options.waitingRequests = 30
        let shell = try FirstStepsTests.ready(options)
        try startDeletionJob(shell, shell.runUntilIdle)
        for _ in 0..<30 { shell.get("a") }
        for stream: UInt64 in [1, 2] {
            shell.member.openWatch(WatchStreamID(rawValue: stream))
            shell.watch(stream, Self.watchAll, from: stream == 1 ? .none : .server)
        }
        shell.holdsJobs = false
        shell.runUntilIdle()
        let responses = shell.responses().filter { $0.hasPrefix("watch") }
        #expect(responses == ["watch 1 rejected: etcdserver: too many requests", "watch 2/0 created"])
    }

    @Test("a member whose disk fails during a job acknowledges nothing afterward")
    func diskFailureDuringJob() throws {
        let shell = try FirstStepsTests.ready(Self.options)
        try startDeletionJob(shell, shell.runUntilIdle)
        shell.member.storageFailed("I/O error", into: &shell.output)
        shell.shell.finishJob()
        #expect(shell.responses() == ["stop: I/O error"])
    }

    @Test("expensive events get a job of their own, unless the member is shutting down", arguments: [false, true])
    func expensiveEvents(isStopping: Bool) throws {
        var options = Self.options
        options.work.expensive = 10
        let shell = try FirstStepsTests.ready(options)
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        shell.watch(1, Self.watchAll)
        try startDeletionJob(shell, shell.runUntilIdle)
        if isStopping { shell.member.stop() }
        shell.shell.finishJob()
        shell.turn()
        #expect(!shell.hasWork, "the event loop would spin on events that it can't produce")

        let job = shell.shell.job
        shell.shell.finishJob()
        #expect(job?.tasks == (isStopping ? nil : ["watchers"]))
    }

    @Test("after a crash during a job, the entry is applied once")
    func crashDuringJobAppliesEntryOnce() throws {
        let shell = try FirstStepsTests.ready(Self.options)
        try startDeletionJob(shell, shell.runUntilIdle)
        let next = try shell.crashed(options: Self.options)
        next.runUntilIdle()
        next.wait(milliseconds: 3_000)
        next.runUntilIdle()
        #expect(next.member.revision == 22 && next.member.existingKeyCount == 0)
    }

    @Test("a snapshot that arrives during a job replaces its result")
    func snapshotReplacesJobResult() throws {
        var options = Self.options
        options.snapshotCount = 10
        options.keptEntries = 1
        let group = try Group(3, options: options)
        let leader = try group.elect()
        let follower = try #require(group.shells.values.first { $0 !== leader })
        follower.holdsJobs = true
        try startDeletionJob(leader, group.runUntilIdle)
        leader.holdsJobs = false
        group.isolated = [follower.member.id.rawValue]
        for number in 0..<40 {
            leader.put("a", "\(number)")
            group.wait(milliseconds: 100)
        }
        group.isolated = []
        #expect(group.catchUp(follower, from: leader) > 0 && follower.member.isBusyWithJob)
        follower.holdsJobs = false
        follower.runUntilIdle()
        follower.adopt(leader.disks.database, try #require(follower.restores.last))
        leader.put("a", "last")
        group.wait(milliseconds: 500)
        #expect(try follower.member.keyspaceHash() == leader.member.keyspaceHash())
    }

    @Test("installing a snapshot aborts unfinished reads, which would otherwise mix two databases")
    func snapshotDuringRead() throws {
        var options = TestShell.options
        options.snapshotCount = 10
        options.keptEntries = 1
        options.work.slice = 2
        let (group, leader, follower) = try ReadTests.three(options)
        // This write is applied, but its client never reads the long response.
        follower.readsPieces = false
        follower.put("large", String(repeating: "x", count: 200_000))
        let put = RequestOp(request: .requestPut(PutRequest(key: "a")))
        let range = RequestOp(request: .requestRange(RangeRequest(key: "large")))
        let write = follower.send(.txn, TxnRequest(success: [put, range]))
        for number in 0..<60 {
            if number == 20 { group.isolated = [follower.member.id.rawValue] }
            leader.put("k\(number % 20)", "\(number)")
            group.wait(milliseconds: 100)
        }
        group.isolated = []
        group.wait(milliseconds: 500)
        let offer = try #require(leader.offers.last)
        follower.member.received(offer.message, into: &follower.output)
        follower.runUntilIdle()
        let read = follower.get("k", end: "l", serializable: true)
        follower.adopt(leader.shell.database(for: offer), try #require(follower.restores.last))
        follower.runUntilIdle()
        #expect(follower.errors[read] == .leaderChanged)
        #expect(follower.pieces[write] == [] && follower.errors[write] == .timeout)
    }

    @Test(
        "a transaction without writes needs no job, and compares the keys as they were at its start",
        arguments: [false, true])
    func readOnlyTransactionNeedsNoJob(isNested: Bool) throws {
        var options = Self.options
        options.work.turn = 40
        options.work.slice = 10
        let shell = try FirstStepsTests.ready(options)
        for number in 100..<400 { shell.put("k\(number)", "v") }
        shell.runUntilIdle()
        _ = shell.responses()
        let last = shell.member.lastEntry
        let compare = Compare(result: .equal, target: .value, key: "k", targetUnion: .value("v"), rangeEnd: "l")
        let request = TxnRequest(
            compare: [compare], success: isNested ? [RequestOp(request: .requestTxn(.init()))] : [])
        let id = shell.send(.txn, request)
        let cancelled = shell.send(.txn, request)
        let put = shell.put("k399", "other")
        shell.turn()
        shell.syncLog()
        shell.turn()
        shell.member.cancel(cancelled)
        shell.send(.compact, CompactionRequest(revision: 302))
        shell.runUntilIdle()
        shell.wait(milliseconds: 100)
        shell.runUntilIdle()
        let responses = shell.responses()
        // The first 300 puts end at revision 301. The transaction reads there, so it doesn't see the put at 302.
        #expect(responses.first == "#\(put.rawValue) put at 302" && responses.count == 3)
        #expect(responses.last == "#\(id.rawValue) txn yes, \(isNested ? 1 : 0) at 301")
        let isCompacting = shell.member.isCompacting
        let entries = shell.member.lastEntry - last
        // The put and the compaction always take an entry. The two transactions only do if they're nested.
        #expect(shell.counts["job"] == nil && !isCompacting && entries == (isNested ? 4 : 2))
    }

    @Test("a watcher that catches up on a large deletion needs no job, and gets its events together")
    func watcherCatchUpNeedsNoJob() throws {
        var options = Self.options
        options.work.turn = 40
        options.work.history = 10
        let shell = try FirstStepsTests.ready(options)
        for number in 100..<400 { shell.put("k\(number)", "v") }
        shell.send(.deleteRange, Self.deletion)
        shell.runUntilIdle()
        shell.counts = [:]
        shell.collected = []
        for stream in [1, 2] as [UInt64] {
            shell.member.openWatch(WatchStreamID(rawValue: stream))
            let request = WatchCreateRequest(key: "k", rangeEnd: "l", startRevision: 302, prevKV: true)
            shell.watch(stream, WatchRequest(requestUnion: .createRequest(request)))
        }
        for _ in 0..<3 { shell.turn() }
        shell.member.closeWatch(WatchStreamID(rawValue: 1))
        shell.put("k1", "later")
        shell.runUntilIdle()
        let events = shell.responses().filter { $0.contains("@") }
        let violation = shell.member.violatedInvariant
        let deletions = (100..<400).map { " delete k\($0)@302" }.joined()
        #expect(
            events == ["watch 2/0" + deletions, "watch 2/0 put k1@303"] && shell.counts["job"] == nil
                && violation == nil)
    }

    @Test("requests can time out during a job, and a write that times out in the inbox is never applied")
    func requestsTimeOutDuringJob() throws {
        let shell = try FirstStepsTests.ready(Self.options)
        let deletion = try startDeletionJob(shell, shell.runUntilIdle)
        // The request timeout is 7 seconds, so the deletion times out at 7 s and the early put at 10 s.
        shell.wait(milliseconds: 3_000)
        let early = shell.put("a", "no")
        shell.wait(milliseconds: 4_000)
        #expect(shell.errors == [deletion: .timeout] && shell.member.jobMilliseconds == 7_000)
        let late = shell.put("b", "yes")
        shell.wait(milliseconds: 3_000)
        #expect(shell.errors == [deletion: .timeout, early: .timeout])
        _ = shell.responses()
        shell.holdsJobs = false
        shell.runUntilIdle()
        let keys = shell.member.existingKeyCount
        let leftover = shell.member.violatedInvariant ?? shell.member.leftover
        #expect(shell.responses() == ["#\(late.rawValue) put at 23"] && keys == 1 && leftover == nil)
    }

    @Test("if more requests time out during a job than one turn can reject, the next turn follows at once")
    func manyDeadlines() throws {
        var options = TestShell.options
        options.work.expensive = 1
        options.work.slice = 2
        let shell = try FirstStepsTests.ready(options)
        shell.holdsJobs = true
        for _ in 0..<3 { shell.put("a", "1") }
        shell.runUntilIdle()
        shell.wait(milliseconds: 7_000)
        #expect(shell.errors.count == 2)
        #expect(shell.hasWork, "the third client would wait past its deadline")
    }

    @Test("responses and trace events are the same whether work runs inline or in a job (Member-J1)")
    func jobsDoNotChangeResults() throws {
        func run(expensive: Int) throws -> (responses: [String], events: [String], jobs: Int) {
            var options = TestShell.options
            options.work.expensive = expensive
            let memory = MemoryTraceSink()
            let recorder = TraceRecorder(TraceOrigin(member: 1, epoch: BootEpoch(rawValue: 1)), sink: memory)
            let shell = try TestShell(MemoryDisks(initialMembers: 1), options: options, trace: Tracer(to: recorder))
            shell.runUntilIdle()
            shell.member.openWatch(WatchStreamID(rawValue: 1))
            shell.watch(1, WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "k", rangeEnd: "l"))))
            for number in 0..<5 {
                shell.put("k\(number)", "v")
                shell.runUntilIdle()
            }
            shell.send(.deleteRange, Self.deletion)
            shell.runUntilIdle()
            shell.send(.leaseGrant, LeaseGrantRequest(ttl: 60, id: 7))
            shell.runUntilIdle()
            shell.send(.put, PutRequest(key: "a", lease: 7))
            shell.runUntilIdle()
            shell.send(.leaseRevoke, LeaseRevokeRequest(id: 7))
            shell.runUntilIdle()
            let events = memory.records.map { String("\($0.event)".prefix { $0 != "(" }) }
            return (shell.responses(), events.sorted(), shell.counts["job"] ?? 0)
        }
        let inline = try run(expensive: 10_000)
        let background = try run(expensive: 1)
        #expect(inline.jobs == 0 && background.jobs >= 12)
        #expect(inline.responses == background.responses && inline.events == background.events)
    }
}
