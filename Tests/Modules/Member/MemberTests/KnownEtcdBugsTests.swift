// KnownEtcdBugsTests.swift: this server must not have the bugs that made etcd lose data or events.
//
// etcd's authors publish a list of all such bugs that they know of: the "robustness track record" in etcd's
// repository. Careful people had overlooked each of them, so the same could happen here. Each test reproduces the
// situation of one bug and begins with the number of its issue:
//
//     crashes       13766  14370  14685  17780  19179     the disk and the memory disagree after a restart
//     compaction    18089  18667                   the compacted revision itself is an exception
//     watchers      15220  15271  17247  17529  20221     events are missing, repeated, too early or too old
//     permissions   14571                          a member enforces stale permissions
//
// One more, 20271, is among the CrashTests of BoltFile: both meta pages of a database referred to a page that did not
// exist.

import Apply
import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import MemoryShell
import Protobuf
import Testing
import Watch
import Work

@Suite("Bugs that etcd had")
struct KnownEtcdBugsTests {
    /// Each turn writes a batch of its own to the database, so that a crash can separate any two steps.
    private static var smallBatches: Backend.Limits {
        var limits = Backend.Limits()
        limits.changes = 1
        limits.intervalMilliseconds = 0
        return limits
    }

    /// A follower that misses some entries needs the leader's whole database.
    private static var manySnapshots: Member.Options {
        var options = TestShell.options
        options.snapshotCount = 20
        options.keptEntries = 2
        return options
    }

    /// Creates a watcher of the key `k`.
    private func watch(_ shell: TestShell, from start: Revision = .zero) {
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        shell.watch(1, WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "k", startRevision: start))))
    }

    private func requestProgress(_ shell: TestShell) {
        shell.watch(1, WatchRequest(requestUnion: .progressRequest(WatchProgressRequest())))
    }

    /// The revisions of the events that the watcher has received since the last call.
    private func revisions(_ shell: TestShell) -> [Int] {
        let words = shell.responses().flatMap { $0.split(separator: " ") }
        return words.compactMap { $0.hasPrefix("k@") ? Int($0.dropFirst(2)) : nil }
    }

    // MARK: Crashes

    @Test("13766: after a crash under load, a member skipped an entry: its index was saved before its data")
    func skippedEntry() throws {
        // The database is written while committed entries wait to be applied.
        var options = TestShell.options
        options.work.turn = 1
        for turns in 0..<10 {
            let shell = try TestShell(MemoryDisks(initialMembers: 1), options: options, limits: Self.smallBatches)
            shell.runUntilIdle()
            for number in 1...8 { shell.put("k", "\(number)") }
            shell.turn()
            shell.syncLog()
            for _ in 0..<turns {
                shell.turn()
                shell.syncPages()
            }
            let next = try shell.crashed(options: options, limits: Self.smallBatches)
            next.runUntilIdle()
            #expect(try MemberCrashTests.look(next, "k")?.version == 8, "a crash after \(turns) turns")
        }
    }

    @Test("14370: a single member acknowledged a write that a crash then lost: its log was not synced yet")
    func acknowledgedBeforeSync() throws {
        for isSynced in [false, true] {
            let shell = try FirstStepsTests.ready()
            shell.put("k", "1")
            for _ in 0..<10 { shell.turn() }
            if isSynced { shell.syncLog() }
            #expect(shell.responses() == (isSynced ? ["#1 put at 2"] : []))
            let next = try shell.crashed()
            next.runUntilIdle()
            #expect((try MemberCrashTests.look(next, "k") != nil) == isSynced)
        }
    }

    @Test("14685: after a crash during a defragmentation, a member applied entries twice")
    func appliedTwice() throws {
        for turns in 1...12 {
            let shell = try TestShell(MemoryDisks(initialMembers: 1), limits: Self.smallBatches)
            shell.runUntilIdle()
            for number in 0..<500 { shell.put("other", "\(number)" + String(repeating: "x", count: 2000)) }
            shell.runUntilIdle()
            shell.send(.compact, CompactionRequest(revision: shell.member.revision))
            shell.runUntilIdle()
            shell.send(.defragment, DefragmentRequest())
            for turn in 0..<turns {
                shell.put("k", "\(turn)")
                shell.turn()
                shell.syncLog()
                shell.turn()
                if turn % 3 > 0 { shell.syncPages() }
            }
            let isInterrupted = shell.member.isDefragmenting
            #expect(isInterrupted || turns > 4)
            let next = try shell.crashed()
            next.runUntilIdle()
            #expect(try MemberCrashTests.look(next, "k")?.version == Int64(turns), "a crash after \(turns) turns")
            // The initial revision, 500 puts of the other key, and one put per turn.
            #expect(next.member.revision == Revision(rawValue: Int64(501 + turns)))
        }
    }

    @Test("17780: after a crash during a compaction, a member's revision was lower than before")
    func lowerRevision() throws {
        // Key k was deleted at revision 5, the newest one. etcd 3.5.1 removes that revision, too, and crashes before it
        // records that the compaction is finished.
        let disks = MemoryDisks(initialMembers: 1)
        var backend = try Backend(try BoltFile(mapping: disks.image.view, fileLength: disks.length))
        let target = StoredKey(KeyRevision(main: 5, sub: 0)).bytes
        try target.withView { try backend.put("scheduledCompactRev", $0, in: .meta) }
        disks.write(try #require(try backend.commit()))
        let shell = try TestShell(disks)
        shell.runUntilIdle()
        #expect(shell.member.revision == 5)
        _ = shell.responses()
        shell.put("k", "1")
        shell.runUntilIdle()
        #expect(shell.responses() == ["#1 put at 6"])
    }

    @Test("19179: after a crash during a compaction, the deletion at its revision was lost")
    func deletionLostAfterCrash() throws {
        let shell = try TestShell(MemoryDisks(initialMembers: 1), limits: Self.smallBatches)
        shell.runUntilIdle()
        shell.put("k", "1")
        // The compaction needs two steps, and the first one removes the put of k.
        for number in 0..<1100 { shell.put("other", "\(number)") }
        shell.send(.deleteRange, DeleteRangeRequest(key: "k"))
        shell.runUntilIdle()
        let deletion = shell.member.revision
        shell.send(.compact, CompactionRequest(revision: deletion))
        shell.turn()
        shell.syncLog()
        shell.turn()
        shell.syncPages()
        let next = try shell.crashed()
        let isInterrupted = next.member.isCompacting
        #expect(isInterrupted)
        next.runUntilIdle()
        watch(next, from: deletion)
        next.runUntilIdle()
        #expect(revisions(next) == [Int(deletion.rawValue)])
    }

    // MARK: Compactions

    @Test("18089: a watcher that began at the compacted revision did not receive the deletion at this revision")
    func deletionLostByCompaction() throws {
        let shell = try FirstStepsTests.ready()
        for value in ["2", "3", "4"] { shell.put("k", value) }
        shell.send(.deleteRange, DeleteRangeRequest(key: "k"))
        shell.put("k", "6")
        shell.send(.compact, CompactionRequest(revision: 5))
        shell.runUntilIdle()
        _ = shell.responses()
        watch(shell, from: 5)
        shell.runUntilIdle()
        #expect(shell.responses() == ["watch 1/0 created", "watch 1/0 delete k@5 put k@6"])
    }

    @Test("18667: a transaction that read a compacted revision was rejected by one member and applied by the others")
    func compactedReadInTransaction() throws {
        let (group, leader, _) = try ReadTests.three()
        for value in ["2", "3", "4"] { leader.put("k", value) }
        leader.send(.compact, CompactionRequest(revision: 4))
        group.runUntilIdle()
        let put = RequestOp(request: .requestPut(PutRequest(key: "new", value: "1")))
        let read = RequestOp(request: .requestRange(RangeRequest(key: "k", revision: 2)))
        for shell in group.shells.values {
            let request = shell.send(.txn, TxnRequest(success: [put, read]))
            group.runUntilIdle()
            #expect(shell.errors[request] == .compacted)
            #expect(group.shells.values.allSatisfy { $0.member.revision == 4 })
        }
    }

    // MARK: Watchers

    @Test("15220: a requested progress notification overtook earlier events")
    func progressBeforeEvents() throws {
        let shell = try FirstStepsTests.ready()
        for value in ["2", "3", "4"] { shell.put("k", value) }
        shell.runUntilIdle()
        _ = shell.responses()
        watch(shell, from: 2)
        requestProgress(shell)
        shell.runUntilIdle()
        requestProgress(shell)
        shell.runUntilIdle()
        #expect(shell.responses() == ["watch 1/0 created", "watch 1/0 put k@2 put k@3 put k@4", "watch 1/-1"])
    }

    @Test("15271: after its member had received a snapshot, a watcher received old events again")
    func eventsRepeatedAfterSnapshot() throws {
        let (group, leader, follower) = try ReadTests.three(Self.manySnapshots)
        watch(follower)
        for number in 2...11 { leader.put("k", "\(number)") }
        group.runUntilIdle()
        #expect(revisions(follower) == Array(2...11))
        group.isolated = [follower.member.id.rawValue]
        for number in 12...80 {
            leader.put("k", "\(number)")
            group.runUntilIdle()
        }
        group.isolated = []
        #expect(group.catchUp(follower, from: leader) >= 1)
        #expect(revisions(follower) == Array(12...80))
    }

    @Test("14571: after its member had received a snapshot, a user still had the old permissions there")
    func oldPermissionsAfterSnapshot() throws {
        let (group, leader, follower) = try ReadTests.three(Self.manySnapshots)
        func change(_ kind: Command.Kind, _ message: some WireMessage) {
            leader.send(.command(kind), message, from: .server)
            group.runUntilIdle()
        }
        func allow(_ key: ByteSlice) {
            let permission = AuthPermission(permType: .readwrite, key: key)
            change(.authRoleGrantPermission, AuthRoleGrantPermissionRequest(name: "web", perm: permission))
        }
        for name in ["root", "alice"] {
            change(.authUserAdd, AuthUserAddRequest(name: name, options: UserAddOptions(noPassword: true)))
        }
        change(.authUserGrantRole, AuthUserGrantRoleRequest(user: "root", role: "root"))
        change(.authRoleAdd, AuthRoleAddRequest(name: "web"))
        change(.authUserGrantRole, AuthUserGrantRoleRequest(user: "alice", role: "web"))
        allow("old")
        change(.authEnable, AuthEnableRequest())
        group.isolated = [follower.member.id.rawValue]
        allow("new")
        change(.authRoleRevokePermission, AuthRoleRevokePermissionRequest(role: "web", key: "old"))
        for number in 2...80 {
            leader.send(.put, PutRequest(key: "k", value: ByteSlice(utf8: "\(number)")), from: .server)
            group.runUntilIdle()
        }
        group.isolated = []
        #expect(group.catchUp(follower, from: leader) >= 1)
        _ = follower.responses()
        let requests = ["new", "old"].map { (key: ByteSlice) in
            follower.send(.range, RangeRequest(key: key, serializable: true), from: .certificate("alice"))
        }
        follower.runUntilIdle()
        #expect(requests.map { follower.errors[$0] } == [nil, .permissionDenied])
    }

    @Test("20221: after its member had received a snapshot, a watcher received events before its start revision")
    func eventsBeforeStart() throws {
        let (group, leader, follower) = try ReadTests.three(Self.manySnapshots)
        group.isolated = [follower.member.id.rawValue]
        // The client has seen revision 99 at another member.
        watch(follower, from: 100)
        for number in 2...80 {
            leader.put("k", "\(number)")
            group.runUntilIdle()
        }
        group.isolated = []
        #expect(group.catchUp(follower, from: leader) >= 1)
        requestProgress(follower)
        #expect(follower.responses() == ["watch 1/0 created"])
        for number in 81...105 { leader.put("k", "\(number)") }
        group.runUntilIdle()
        #expect(revisions(follower) == Array(100...105))
    }

    @Test("17247: a watcher received an event twice, because two parts of the history overlapped")
    func overlappingHistory() throws {
        // etcd merges the database with a buffer of recent writes. Here a watcher reads the history in parts, while
        // some changes are on disk, some are being written and some are only in memory. A part ends after `slice`
        // changes, or when the response is full.
        for slice in [4, 100] {
            var options = TestShell.options
            options.work.history = slice
            options.watches.revisionsInReply = 7
            let shell = try FirstStepsTests.ready(options)
            for number in 2...31 {
                shell.put("k", "\(number)")
                shell.turn()
                shell.syncLog()
                if number == 11 { shell.runUntilIdle() }
                if number == 21 { shell.wait(milliseconds: 200) }
            }
            #expect(shell.batches.count == 1)
            watch(shell, from: 2)
            for _ in 0..<3 { shell.turn() }
            shell.runUntilIdle()
            #expect(revisions(shell) == Array(2...31))
        }
    }

    @Test("17529: a slow watcher missed compacted events, and its client was not notified")
    func silentGap() throws {
        var options = TestShell.options
        options.watches.streamBytes = 100
        let shell = try FirstStepsTests.ready(options)
        watch(shell)
        for number in 2...20 {
            shell.put("k", "\(number)")
            shell.runUntilIdle()
        }
        let received = revisions(shell)
        #expect(!received.isEmpty && received.count < 10)
        shell.send(.compact, CompactionRequest(revision: 15))
        shell.put("k", "21")
        shell.runUntilIdle()
        _ = shell.responses()
        // Now the client has read everything that was sent to it.
        shell.member.watchDrained(WatchStreamID(rawValue: 1))
        shell.runUntilIdle()
        #expect(shell.responses() == ["watch 1/0 canceled"])
    }
}
