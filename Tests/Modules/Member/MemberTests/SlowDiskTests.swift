// SlowDiskTests.swift: turns stay short when every key has to come from the disk.
//
// The member's stopwatch advances by 20 ms whenever it is read, so each time budget runs out at its first check.
// Tests/Processes/Limits/test_cold_database.py does the same with a real disk.

import Bytes
import EtcdAPI
import Identifiers
import Member
import Synchronization
import Testing
import Watch
import Work

@Suite("A member with a slow disk")
struct SlowDiskTests {
    private final class Stopwatch: Sendable {
        /// In nanoseconds.
        let now = Atomic<UInt64>(0)
    }

    /// Holds 400 keys, at revision 401. A turn with under 100 units of work can only have touched a fraction of them.
    private let shell: TestShell

    init() throws {
        let stopwatch = Stopwatch()
        var options = TestShell.options
        options.work = WorkLimits { stopwatch.now.add(20_000_000, ordering: .relaxed).newValue }
        shell = try FirstStepsTests.ready(options)
        for number in 1_000..<1_400 { shell.put("k\(number)", "v") }
        shell.runUntilIdle()
        _ = shell.responses()
    }

    @Test("a list and a hash read a few keys in each turn")
    func readsKeepTurnsShort() {
        shell.get("k", end: "l")
        shell.send(.hashKV, HashKVRequest())
        #expect(shell.longestTurn() < 100)
        let responses = shell.responses()
        #expect(responses.count == 2 && responses.contains("#401 400 keys at 401"), "\(responses)")
    }

    @Test("applying entries and compacting touch a few keys in each turn")
    func writesKeepTurnsShort() {
        for number in 1_000..<1_400 { shell.put("k\(number)", "w") }
        shell.send(.compact, CompactionRequest(revision: 801))
        #expect(shell.longestTurn() < 100)
        #expect(shell.responses().last == "#801 compacted, at 801")
    }

    @Test("a write transaction that compares many values runs as a background job")
    func largeComparisonRunsAsJob() {
        let compare = Compare(result: .equal, target: .value, key: "k", targetUnion: .value("v"), rangeEnd: "l")
        shell.send(
            .txn, TxnRequest(compare: [compare], success: [RequestOp(request: .requestPut(PutRequest(key: "a")))]))
        shell.runUntilIdle()
        #expect(shell.counts["job"] == 1)
    }

    @Test("an unsynced watcher reads the previous values of one deletion in many turns")
    func oldDeletion() {
        shell.send(.deleteRange, DeleteRangeRequest(key: "k", rangeEnd: "l"))
        shell.runUntilIdle()
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        let create = WatchCreateRequest(key: "k", rangeEnd: "l", startRevision: 402, prevKV: true)
        shell.watch(1, WatchRequest(requestUnion: .createRequest(create)))
        #expect(shell.longestTurn() < 100)
        // Each event is printed with one "@".
        #expect(shell.responses().joined().count { $0 == "@" } == 400)
    }

    @Test("a watcher gets old events a few at a time, and a job reads the previous values of a deletion")
    func watchersKeepTurnsShort() {
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        let create = WatchCreateRequest(key: "k", rangeEnd: "l", startRevision: 2, prevKV: true)
        shell.watch(1, WatchRequest(requestUnion: .createRequest(create)))
        #expect(shell.longestTurn() < 100)
        shell.send(.deleteRange, DeleteRangeRequest(key: "k", rangeEnd: "l"))
        shell.runUntilIdle()
        #expect(shell.counts["job"] == 1)
        // There are events for 400 puts and 400 deletions.
        #expect(shell.responses().joined().count { $0 == "@" } == 800)
    }
}
