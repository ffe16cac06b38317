// LimitTests.swift: queue and per-turn work limits, and how they affect watches, backups and snapshots.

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
import Work

@Suite("Backpressure")
struct LimitTests {
    @Test("a slow disk pauses applying and gets new writes rejected, but accepted writes complete later")
    func slowDiskCausesBackpressure() throws {
        var options = TestShell.options
        options.backlogEntries = 10
        // With these limits, a single unfinished page batch pauses applying.
        var limits = Backend.Limits()
        limits.batchesInFlight = 1
        limits.changes = 1
        limits.residentBytes = 0
        let shell = try TestShell(MemoryDisks(initialMembers: 1), options: options, limits: limits)
        shell.runUntilIdle()
        _ = shell.responses()
        var rejected = 0
        for number in 0..<30 {
            shell.put("k\(number)", "v")
            shell.turn()
            shell.syncLog()
            if shell.collected.last?.hasSuffix("etcdserver: too many requests") == true { rejected += 1 }
        }
        #expect(rejected > 0 && rejected < 30)
        #expect(shell.member.committed > shell.member.applied)
        let accepted = 30 - rejected
        shell.runUntilIdle()
        #expect(shell.responses().filter { $0.contains("put at") }.count == accepted)
        #expect(shell.member.committed == shell.member.applied)
    }

    @Test(
        "while applying lags, renewals and revocations only get through if their feature gates are on",
        arguments: [false, true])
    func leasesInCongestion(isOn: Bool) throws {
        var options = TestShell.options
        options.backlogEntries = 10
        options.prefersRevocations = isOn
        options.renewsBeforeApplying = isOn
        var limits = Backend.Limits()
        limits.batchesInFlight = 1
        limits.changes = 1
        limits.residentBytes = 0
        let shell = try TestShell(MemoryDisks(initialMembers: 1), options: options, limits: limits)
        shell.runUntilIdle()
        shell.send(.leaseGrant, LeaseGrantRequest(ttl: 100, id: 7))
        shell.runUntilIdle()
        for number in 0..<30 {
            shell.put("k\(number)", "v")
            shell.turn()
            shell.syncLog()
        }
        _ = shell.responses()
        shell.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 7))
        shell.send(.leaseRevoke, LeaseRevokeRequest(id: 7))
        shell.turn()
        let responses = shell.responses()
        #expect(responses.count == 1, "\(responses)")
        #expect(responses.first?.hasSuffix(isOn ? "renewed, 100 s" : "too many requests") == true)
    }

    @Test("with 8 entries uncommitted, a leader holds new proposals for up to 10 ms to batch them")
    func leaderBatchesProposals() throws {
        let (group, leader, _) = try ReadTests.three()
        /// Sends each put in its own turn, and returns how many entries the leader appended.
        func proposed(after puts: Int) -> Int {
            let last = leader.member.raft.log.last.index
            for number in 0..<puts {
                leader.put("k\(number)", "v")
                leader.turn()
            }
            return leader.member.raft.log.last.index - last
        }
        #expect(proposed(after: 8 + 5) == 8)
        group.runUntilIdle()
        #expect(leader.responses().count == 13)
        // This time, no follower replies.
        #expect(proposed(after: 8 + 5) == 8)
        leader.member.advance(toMilliseconds: leader.now + 9, into: &leader.output)
        #expect(proposed(after: 1) == 0)
        leader.member.advance(toMilliseconds: leader.now + 10, into: &leader.output)
        // The five held puts and the two later ones go out together.
        #expect(proposed(after: 1) == 7)
    }

    @Test("neither a follower nor the only voter delays a write to build a larger batch")
    func followerAndSoleVoterDoNotDelayWrites() throws {
        let (group, leader, follower) = try ReadTests.three()
        group.holding = .appResp
        for _ in 0..<8 { leader.put("a", "1") }
        group.runUntilIdle()
        let alone = try FirstStepsTests.ready()
        for shell in [follower, alone] {
            for _ in 0..<13 {
                shell.put("a", "1")
                shell.turn()
            }
        }
        #expect(follower.outbox.count == 13)
        #expect(alone.writes.count == 13)
    }

    @Test("a turn applies a limited number of entries")
    func limitsEntriesAppliedPerTurn() throws {
        var options = TestShell.options
        options.work.turn = 60
        let shell = try FirstStepsTests.ready(options)
        for number in 0..<35 { shell.put("k\(number)", "v") }
        shell.turn()
        shell.syncLog()
        // `syncLog` ends with a turn, which has already applied the first few entries.
        var responsesPerTurn: [Int] = [shell.responses().count]
        while shell.member.hasWork {
            shell.turn()
            responsesPerTurn.append(shell.responses().count)
        }
        #expect(responsesPerTurn.allSatisfy { $0 <= 20 } && responsesPerTurn.reduce(0, +) == 35)
    }

    @Test("a burst of range reads doesn't cause a long turn")
    func manyRanges() throws {
        let shell = try FirstStepsTests.ready(TestShell.options)
        for number in 0..<100 { shell.put("k\(1000 + number)", "v") }
        shell.runUntilIdle()
        _ = shell.responses()
        for _ in 0..<2_000 { shell.get("k", end: "l", serializable: true) }
        shell.turn()
        #expect(shell.member.lastTurnWork < 4 * TestShell.options.work.turn)
        shell.runUntilIdle()
        #expect(shell.responses().count { $0.contains("100 keys") } == 2_000)
    }

    @Test("a long list of leases is sorted in short turns")
    func longLeaseList() throws {
        var options = TestShell.options
        options.work.turn = 500
        options.work.slice = 50
        let shell = try FirstStepsTests.ready(options)
        // Leases with greater IDs expire earlier.
        for number in 1...8_000 as ClosedRange<Int64> {
            shell.send(.leaseGrant, LeaseGrantRequest(ttl: 9_000 - number, id: LeaseID(rawValue: number)))
            if number % 1_000 == 0 { shell.runUntilIdle() }
        }
        _ = shell.responses()
        let id = shell.send(.leaseLeases, LeaseLeasesRequest())
        #expect(shell.longestTurn() < 2_000)
        let expected = (1...8_000 as ClosedRange<Int64>).reversed().map { "\(LeaseID(rawValue: $0))" }
        #expect(shell.responses() == ["#\(id.rawValue) leases \(expected)"])
    }

    @Test("many requests for all leases, or for the keys of one, take several turns", arguments: [false, true])
    func manyLeaseLists(wantsKeys: Bool) throws {
        let shell = try FirstStepsTests.ready()
        for number in 1...500 {
            shell.send(.leaseGrant, LeaseGrantRequest(ttl: 100, id: LeaseID(rawValue: Int64(number))))
            shell.send(.put, PutRequest(key: ByteSlice(utf8: "k\(number)"), lease: LeaseID(rawValue: 1)))
        }
        shell.runUntilIdle()
        _ = shell.responses()
        for _ in 0..<100 {
            if wantsKeys {
                shell.send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: LeaseID(rawValue: 1), keys: true))
            } else {
                shell.send(.leaseLeases, LeaseLeasesRequest())
            }
        }
        let early = shell.responses().count
        for _ in 0..<60 { shell.wait(milliseconds: 50) }
        #expect(early <= 25 && early + shell.responses().count == 100)
    }

    @Test("other requests are served during a long range, which still shows a single revision")
    func longRange() throws {
        var options = TestShell.options
        options.work.turn = 40
        options.work.slice = 10
        let shell = try FirstStepsTests.ready(options)
        for number in 0..<1000 { shell.put("k\(1000 + number)", "v") }
        shell.runUntilIdle()
        _ = shell.responses()
        shell.get("k", end: "l")
        #expect(shell.responses() == [] && shell.hasWork)
        var turns = 0
        var others = 0
        var rangeReply: String?
        while shell.member.hasWork {
            turns += 1
            shell.put("k9999", "\(turns)")
            shell.get("k9999")
            shell.turn()
            shell.syncLog()
            let responses = shell.responses()
            others += responses.filter { $0.contains("[k9999=") || $0.contains("put at") }.count
            rangeReply = responses.first { $0.contains("keys at") }
            if rangeReply != nil { break }
        }
        #expect(rangeReply == "#1001 1000 keys at 1001", "k9999 was written after the range began")
        #expect(turns >= 10, "\(turns) turns")
        #expect(others >= turns)
    }

    @Test("concurrent long reads aren't affected by later writes, and a cancelled one gets no response")
    func concurrentLongReads() throws {
        var options = TestShell.options
        options.work.slice = 10
        let shell = try FirstStepsTests.ready(options)
        for number in 0..<200 { shell.put("k\(1000 + number)", "v") }
        shell.runUntilIdle()
        _ = shell.responses()
        var ids: [RequestID] = []
        for _ in 0..<12 { ids.append(shell.get("k", end: "l")) }
        for _ in 0..<3 { shell.send(.hashKV, HashKVRequest()) }
        shell.member.cancel(ids[3])
        // The keys are changed and compacted while the reads are in progress.
        for number in 0..<40 { shell.put("k\(1000 + number)", "w") }
        shell.send(.compact, CompactionRequest(revision: 220))
        shell.runUntilIdle()
        let responses = shell.responses()
        // One of the twelve reads was cancelled.
        #expect(responses.filter { $0.contains("200 keys at 201") }.count == 11)
        let hashes = Set(
            responses.filter { $0.contains("hashKV") }.map { $0.split(separator: " ").dropFirst().joined() })
        #expect(hashes.count == 1, "\(hashes)")
    }

    @Test("a hash that takes several slices covers all keys")
    func slicedHash() throws {
        var options = TestShell.options
        options.work.slice = 2
        let shell = try FirstStepsTests.ready(options)
        for number in 0..<20 { shell.put("k\(number)", "v") }
        shell.runUntilIdle()
        shell.send(.hashKV, HashKVRequest())
        shell.runUntilIdle()
        let fullHash = try shell.member.keyspaceHash().hash
        #expect(shell.responses().last == "#21 hashKV \(fullHash) compacted -1")
    }

    @Test("the hash of the whole file can be computed while keys are written")
    func wholeHash() throws {
        var options = TestShell.options
        options.work.slice = 7
        let shell = try FirstStepsTests.ready(options)
        for number in 0..<100 { shell.put("k\(number)", "v") }
        shell.runUntilIdle()
        _ = shell.responses()
        shell.send(.hash, HashRequest())
        shell.turn()
        shell.syncPages()
        for number in 0..<100 { shell.put("k\(number)", "w") }
        shell.runUntilIdle()
        #expect(shell.responses().contains("#101 hash true"))
    }
}

@Suite("Watches, backups, snapshots and compaction")
struct PlumbingTests {
    @Test("a watcher receives old and new events once and in order")
    func deliversPastAndNewEvents() throws {
        let shell = try FirstStepsTests.ready()
        shell.put("a", "1")
        shell.put("b", "1")
        shell.runUntilIdle()
        _ = shell.responses()
        shell.member.openWatch(WatchStreamID(rawValue: 3))
        shell.watch(3, WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "a", startRevision: 1))))
        shell.watch(3, WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "a", rangeEnd: "c"))))
        shell.runUntilIdle()
        #expect(shell.responses() == ["watch 3/0 created", "watch 3/1 created", "watch 3/0 put a@2"])
        shell.put("a", "2")
        shell.put("a", "3")
        shell.put("b", "2")
        shell.runUntilIdle()
        let responses = shell.responses()
        #expect(responses.filter { $0.hasPrefix("#") } == ["#3 put at 4", "#4 put at 5", "#5 put at 6"])
        let sent = responses.filter { $0.hasPrefix("watch 3/0") }.joined()
        #expect(sent.contains("put a@4") && sent.contains("put a@5") && !sent.contains("b@"))
        shell.watch(3, WatchRequest(requestUnion: .cancelRequest(WatchCancelRequest(watchID: 0))))
        shell.member.closeWatch(WatchStreamID(rawValue: 3))
        shell.put("a", "4")
        shell.runUntilIdle()
        #expect(shell.responses().filter { $0.contains("a@") } == [])
    }

    @Test("a closed stream loses all its watchers, even if removing them takes several slices")
    func closingStreamRemovesAllWatchers() throws {
        var options = TestShell.options
        options.work.slice = 10
        let shell = try FirstStepsTests.ready(options)
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        for _ in 0..<20 { shell.watch(1, WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "a")))) }
        shell.member.closeWatch(WatchStreamID(rawValue: 1))
        shell.runUntilIdle()
        #expect(shell.member.watchers.all == 0)
    }

    @Test("a watcher that catches up during a burst of writes gets each event once")
    func catchingUpInBurst() throws {
        var options = TestShell.options
        options.work.turn = 200
        options.work.slice = 3
        let shell = try FirstStepsTests.ready(options)
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        shell.watch(1, WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "a"))))
        for _ in 0..<50 { shell.put("a", "1") }
        shell.turn()
        shell.syncLog()
        shell.watch(1, WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "a", startRevision: 1))))
        shell.runUntilIdle()
        let events = shell.responses().filter { $0.hasPrefix("watch 1/1") }.joined().count { $0 == "@" }
        #expect(events == 50)
    }

    @Test("a watch request that cannot be decoded gets an error")
    func rejectsMalformedWatchRequest() throws {
        let shell = try FirstStepsTests.ready()
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        // Field 1 claims five bytes, but only one follows.
        let broken = ByteSlice([0x0a, 0x05, 0x61])
        shell.member.watchRequest(WatchStreamID(rawValue: 1), broken.view, into: &shell.output)
        #expect(shell.responses().count == 1)
    }

    @Test("watchers receive events before a compaction removes them")
    func deliversEventsBeforeCompaction() throws {
        let shell = try FirstStepsTests.ready()
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        shell.watch(1, WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "a"))))
        shell.runUntilIdle()
        _ = shell.responses()
        // Both writes and the compaction are in one turn.
        shell.put("a", "1")
        shell.put("a", "2")
        shell.send(.compact, CompactionRequest(revision: 3))
        shell.runUntilIdle()
        let sent = shell.responses().filter { $0.hasPrefix("watch") }.joined()
        #expect(sent.contains("a@2") && sent.contains("a@3"))
    }

    @Test("a backup contains everything that was applied before the request, and nothing newer")
    func backupIsPointInTime() throws {
        let shell = try FirstStepsTests.ready()
        shell.put("a", "1")
        shell.runUntilIdle()
        shell.member.pin(as: RequestID(rawValue: 9))
        shell.turn()
        #expect(shell.pinned.isEmpty && shell.batches.count == 1, "the request closes the batch immediately")
        shell.syncPages()
        #expect(shell.pinned.count == 1 && shell.pinned[0].0 == RequestID(rawValue: 9))
        let version = shell.pinned[0].1
        for number in 0..<50 { shell.put("k\(number)", "v") }
        shell.runUntilIdle()
        let key: ByteSlice = "key"
        #expect(try version.root.bucket(key.view)?.count() == 1)
        shell.member.unpin(version)
        // If there is nothing to write, the backup can begin at once.
        shell.wait(milliseconds: 200)
        shell.syncPages()
        shell.member.pin(as: RequestID(rawValue: 10))
        shell.turn()
        #expect(shell.pinned.count == 2)
        shell.member.unpin(shell.pinned[1].1)
    }

    @Test("only 256 backups can be in progress")
    func limitsConcurrentBackups() throws {
        let shell = try FirstStepsTests.ready()
        for _ in 0..<300 { shell.send(.snapshot, SnapshotRequest()) }
        shell.runUntilIdle()
        shell.syncPages()
        #expect(shell.pinned.count == 256 && shell.errors.values.count { $0 == .tooManyRequests } == 44)
        for (_, version) in shell.pinned { shell.member.unpin(version) }
        shell.send(.snapshot, SnapshotRequest())
        shell.runUntilIdle()
        #expect(shell.pinned.count == 257)
    }

    @Test("after a snapshot, the log is freed in several turns")
    func freesLogInSeveralTurns() throws {
        var options = TestShell.options
        options.snapshotCount = 1_000_000
        options.keptEntries = 0
        let shell = try FirstStepsTests.ready(options)
        for number in 1...25_000 {
            shell.put("a", "1")
            if number % 1_000 == 0 { shell.runUntilIdle() }
        }
        shell.member.snapshotStored(shell.member.raft.log.applied, into: &shell.output)
        #expect(shell.member.raft.log.entries.count > 15_000 && shell.member.hasWork)
        shell.runUntilIdle()
        #expect(shell.member.raft.log.entries.isEmpty)
    }

    @Test("large entries are evicted without waiting for a snapshot, but a leader keeps those a follower needs")
    func largeEntries() throws {
        var options = TestShell.options
        options.keptBytes = 10_000
        let (group, leader, follower) = try ReadTests.three(options)
        func write() {
            for _ in 0..<30 { leader.put("a", String(repeating: "v", count: 1000)) }
            group.wait(milliseconds: 300)
        }
        write()
        for shell in group.shells.values { #expect(8_000...10_000 ~= shell.member.raft.log.sizeBytes) }
        group.isolated = [follower.member.id.rawValue]
        write()
        #expect(leader.member.raft.log.base.index == follower.member.raft.log.last.index)
        group.isolated = []
        write()
        #expect(follower.member.revision == leader.member.revision)
        let log = leader.member.raft.log
        #expect(log.sizeBytes <= 10_000 && log.sizeBytes == log.entries.reduce(0) { $0 + $1.data.count })
    }

    @Test("a long compaction is throttled while clients write, and speeds up when they stop")
    func throttlesCompactionDuringWrites() throws {
        let shell = try FirstStepsTests.ready()
        for number in 0..<20_000 {
            shell.put("a", "\(number)")
            if number % 1000 == 0 { shell.runUntilIdle() }
        }
        shell.runUntilIdle()
        shell.send(.compact, CompactionRequest(revision: shell.member.revision))
        var turns = 0
        var isCompacting = true
        while isCompacting, turns < 1000 {
            turns += 1
            shell.now += 1
            shell.member.advance(toMilliseconds: shell.now, into: &shell.output)
            if turns < 100 { shell.put("b", "1") }
            shell.turn()
            shell.syncLog()
            shell.syncPages()
            isCompacting = shell.member.isCompacting
            if turns == 99 { #expect(!shell.hasWork, "the member sleeps until the next slice is due") }
        }
        // The compaction needs about 50 slices. The 100 ms of writes only allow a burst of 32 plus one per 10 ms, so it
        // finishes shortly after they stop.
        #expect(turns > 100 && turns < 150)
    }

    @Test("a follower that needs compacted entries catches up from a snapshot")
    func snapshotForFollower() throws {
        var options = TestShell.options
        options.snapshotCount = 20
        options.keptEntries = 2
        let (group, leader, follower) = try ReadTests.three(options)
        let lost = follower.member.id.rawValue
        group.isolated = [lost]
        for number in 0..<100 {
            leader.put("k\(number % 7)", "\(number)")
            group.runUntilIdle()
        }
        #expect(leader.member.raft.log.base.index > follower.member.raft.log.last.index)
        group.isolated = []
        #expect(group.catchUp(follower, from: leader) >= 1)
        #expect(follower.member.applied == leader.member.applied)
        #expect(follower.member.revision == leader.member.revision)
        leader.put("k0", "last")
        group.runUntilIdle()
        for shell in group.shells.values { _ = shell.responses() }
        for shell in group.shells.values { shell.send(.hashKV, HashKVRequest()) }
        group.runUntilIdle()
        let hashes = group.shells.values.map { $0.responses()[0].split(separator: " ").dropFirst().joined() }
        #expect(Set(hashes).count == 1)
        #expect(follower.member.membership.list == leader.member.membership.list)
        #expect(
            follower.member.state.store.seed == follower.member.options.hashSeeds.keys, "the member keeps its own seed")
    }
}
