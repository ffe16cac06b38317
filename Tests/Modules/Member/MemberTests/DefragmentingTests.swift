// DefragmentingTests.swift: a member shrinks its database file while it keeps serving requests.

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import Membership
import MemoryShell
import RaftMessages
import Testing

@Suite("Defragmentation")
struct DefragmentingTests {
    /// A member with about 8 MB of old revisions. A compaction has deleted most of them if `compacting`.
    private func bloatedMember(_ options: Member.Options = TestShell.options, compacting: Bool = true) throws
        -> TestShell
    {
        let shell = try FirstStepsTests.ready(options)
        for number in 0..<2000 {
            shell.put("k\(number % 100)", String(repeating: "x", count: 4000))
            if number % 100 == 0 { shell.runUntilIdle() }
        }
        shell.runUntilIdle()
        if compacting { shell.send(.compact, CompactionRequest(revision: shell.member.revision, physical: true)) }
        shell.runUntilIdle()
        _ = shell.responses()
        return shell
    }

    @Test("the file becomes smaller while the member serves other requests")
    func shrinksFileWhileServing() throws {
        let shell = try bloatedMember()
        let bytes = shell.member.backendBytes
        let length = shell.disks.length
        #expect(bytes > 7 << 20 && shell.member.backendBytesInUse < bytes / 10)
        let request = shell.send(.defragment, DefragmentRequest())

        // Keep writing during the defragmentation. The file may grow by at most a tenth along the way.
        var turns = 0
        while shell.member.isDefragmenting || turns == 0 {
            turns += 1
            shell.put("new", "\(turns)")
            shell.turn()
            shell.syncLog()
            shell.turn()
            shell.syncPages()
            try #require(turns < 1000)
            #expect(shell.disks.length <= length + length / 10)
        }
        let responses = shell.responses()
        #expect(responses.contains("#\(request.rawValue) done") && responses.contains("defragmented: true"))
        #expect(responses.count(where: { $0.contains(" put at ") }) >= turns - 1)
        #expect(shell.member.backendBytes < bytes / 5 && shell.disks.length < length / 5)

        let next = try shell.crashed()
        next.runUntilIdle()
        #expect(try MemberCrashTests.look(next, "new")?.version == Int64(turns))
        _ = next.responses()
        next.get("k", end: "l")
        next.runUntilIdle()
        #expect(next.responses().last?.contains("100 keys") == true)
    }

    @Test("a defragmentation finishes even if no request or tick wakes the member")
    func finishesOnIdleMember() throws {
        // Nothing has to move in this file, so most steps write no pages, and no disk completion triggers the next
        // turn.
        let shell = try bloatedMember(compacting: false)
        let request = shell.send(.defragment, DefragmentRequest())
        shell.turn()
        while shell.hasWork || !shell.batches.isEmpty {
            if shell.batches.isEmpty { shell.turn() } else { shell.syncPages() }
        }
        #expect(shell.responses().contains("#\(request.rawValue) done"))
    }

    @Test("a defragmentation sleeps while it waits for the disk or a backup, and more requests don't restart it")
    func sleepsWhileBlocked() throws {
        let shell = try FirstStepsTests.ready()
        shell.send(.snapshot, SnapshotRequest())
        shell.runUntilIdle()
        shell.put("a", "1")
        shell.turn()
        shell.syncLog()
        shell.send(.defragment, DefragmentRequest())
        for _ in 0..<5 { shell.turn() }
        #expect(shell.batches.count == 1 && !shell.hasWork)

        func requestRepeatedly() {
            for _ in 0..<20 {
                shell.send(.defragment, DefragmentRequest())
                shell.turn()
                shell.syncPages()
            }
        }
        requestRepeatedly()
        #expect(shell.counts["defragmented"] == nil && !shell.hasWork)
        shell.member.unpin(shell.pinned[0].1)
        requestRepeatedly()
        #expect(shell.responses().contains("#3 done"))
    }

    @Test("a defragmentation doesn't touch a database that has been closed")
    func ignoresClosedDatabase() throws {
        let shell = try FirstStepsTests.ready()
        shell.member.stop()
        shell.runUntilIdle()
        shell.send(.defragment, DefragmentRequest())
        for _ in 0..<5 { shell.turn() }
        #expect(shell.isClosed && !shell.hasWork)
    }

    @Test("a defragmentation starts over if the leader's database replaces the file at any step")
    func restartsAfterSnapshot() throws {
        for steps in 1... {
            let shell = try FirstStepsTests.ready()
            // Compacting away the large first value leaves about 400 KB of free pages.
            shell.put("a", String(repeating: "x", count: 400_000))
            shell.put("a", "1")
            shell.put("b", String(repeating: "x", count: 40_000))
            shell.runUntilIdle()
            shell.wait(milliseconds: 100)
            shell.send(.compact, CompactionRequest(revision: 4, physical: true))
            shell.runUntilIdle()
            let fragmented = shell.disks.database
            var snapshot = Snapshot()
            snapshot.metadata.index = shell.member.applied
            snapshot.data = shell.member.membership.snapshotData

            shell.send(.defragment, DefragmentRequest())
            for _ in 0..<steps {
                if shell.batches.isEmpty { shell.turn() } else { shell.syncPages() }
            }
            guard shell.member.isDefragmenting else { break }
            shell.adopt(fragmented, snapshot)
            shell.runUntilIdle()
            #expect(shell.member.backendBytes < 200_000, "after \(steps) steps")
        }
    }

    @Test("a compaction is followed by a defragmentation if enough space is free")
    func runsAfterCompaction() throws {
        for (threshold, isExpected) in [(1 << 20, true), (100 << 20, false), (0, false)] {
            var options = TestShell.options
            options.defragmentsAbove = threshold
            let shell = try bloatedMember(options, compacting: false)
            let bytes = shell.member.backendBytes
            shell.send(.compact, CompactionRequest(revision: shell.member.revision))
            shell.runUntilIdle()
            #expect(shell.responses().contains("defragmented: true") == isExpected)
            #expect((shell.member.backendBytes < bytes / 5) == isExpected)
        }
    }

    @Test("a member defragments at startup if enough space is free")
    func runsAtStartup() throws {
        var options = TestShell.options
        options.defragmentsAtStartAbove = 1 << 20
        let shell = try bloatedMember().crashed(options: options)
        shell.runUntilIdle()
        #expect(shell.responses().contains("defragmented: true"))
        #expect(shell.member.backendBytes < 2 << 20)
    }

    @Test("if the quota only counts pages in use, a compaction clears the NOSPACE alarm")
    func compactionClearsNoSpaceAlarm() throws {
        for countsInUse in [true, false] {
            var options = TestShell.options
            options.quotaBytes = 4 << 20
            options.quotaCountsPagesInUse = countsInUse
            let shell = try FirstStepsTests.ready(options)
            // About 4.4 MB of values, which exceeds the quota.
            for _ in 0..<1100 {
                shell.put("a", String(repeating: "x", count: 4000))
                shell.runUntilIdle()
            }
            #expect(shell.member.alarms == [AlarmMember(memberID: 1, alarm: .nospace)])
            shell.send(.compact, CompactionRequest(revision: shell.member.revision))
            shell.runUntilIdle()
            for _ in 0..<100 {
                shell.wait(milliseconds: 100)
                shell.runUntilIdle()
            }
            #expect(shell.member.alarms.isEmpty == countsInUse)
            _ = shell.responses()
            shell.put("a", "1")
            shell.runUntilIdle()
            #expect(shell.responses().first?.contains(" put at ") == countsInUse)
        }
    }

    @Test("if the quota only counts pages in use, a full database is defragmented to repack sparse pages")
    func repacksSparsePagesWhenFull() throws {
        var options = TestShell.options
        options.quotaBytes = 1 << 20
        options.quotaCountsPagesInUse = true
        let shell = try FirstStepsTests.ready(options)
        let value = String(repeating: "x", count: 300)
        // The compaction deletes two of three values.
        for number in 0..<2000 {
            shell.put(number % 3 == 0 ? "k\(number)" : "a", value)
            if number % 100 == 0 { shell.runUntilIdle() }
        }
        shell.send(.compact, CompactionRequest(revision: shell.member.revision, physical: true))
        shell.runUntilIdle()
        #expect(shell.member.alarms.isEmpty && !shell.responses().contains("defragmented: true"))
        var count = 0
        while !shell.responses().contains("defragmented: true") {
            count += 1
            try #require(count < 2000)
            shell.put("l\(count)", value)
            shell.runUntilIdle()
        }
        shell.wait(milliseconds: 100)
        shell.runUntilIdle()
        #expect(shell.member.alarms.isEmpty)
    }
}
