// CorruptionCheckerTests.swift: the leader finds the member whose database was changed while it was down.

import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import MemoryShell
import Protobuf
import Raft
import Testing
import Work

@Suite("Corruption checks")
struct CorruptionCheckerTests {
    struct Case: Sendable, CustomTestStringConvertible {
        var members = 3
        /// Compares the hashes of compactions instead of the newest data.
        var comparesCompactions = false
        /// Whether the corrupt member becomes the leader, and so runs the check itself.
        var isLeader = false
        /// Whether the alarm can name the corrupt member.
        var isNamed = true

        var testDescription: String {
            "\(members) members, \(comparesCompactions ? "compactions" : "newest data"), \(isLeader ? "leader" : "follower")"
        }
    }

    /// Overwrites the value that the first put stored.
    private func overwrite(_ disks: MemoryDisks, value: ByteSlice) throws {
        // The database key of revision 2: the main revision, an underscore and the sub-revision.
        let key: ByteSlice = [0, 0, 0, 0, 0, 0, 0, 2, 0x5f, 0, 0, 0, 0, 0, 0, 0, 0]
        let keyValue = KeyValue(key: "a", createRevision: 2, modRevision: 2, version: 1, value: value).encoded()
        try disks.change { backend in try backend.put(key.view, keyValue.view, in: .key) }
    }

    @Test(
        "the alarm names the corrupt member, blocks writes, and can be cleared after the repair",
        arguments: [
            Case(), Case(isLeader: true), Case(comparesCompactions: true),
            Case(comparesCompactions: true, isLeader: true),
            Case(members: 2, isNamed: false),
        ])
    func corruptMemberRaisesAlarm(at row: Case) throws {
        var options = TestShell.options
        options.corruptCheckMilliseconds = row.comparesCompactions ? 0 : 500
        options.compactionCheckMilliseconds = row.comparesCompactions ? 500 : 0
        let group = try Group(row.members, options: options)
        let leader = try group.elect()
        group.wait(milliseconds: 500)
        leader.put("a", "right")
        group.wait(milliseconds: 1500)
        #expect(group.shells.values.allSatisfy { $0.member.alarms.isEmpty && $0.member.revision == 2 })

        // Corrupt a follower's database and restart it. The next check must raise the alarm.
        let corruptID = group.shells.keys.first { $0 != leader.member.id.rawValue }!
        try overwrite(group[corruptID].disks, value: "wrong")
        group.shells[corruptID] = try group[corruptID].crashed(options: options)
        group.wait(milliseconds: 300)
        if row.isLeader { leader.send(.moveLeader, MoveLeaderRequest(targetID: MemberID(rawValue: corruptID))) }
        if row.comparesCompactions { leader.send(.compact, CompactionRequest(revision: 2)) }
        group.wait(milliseconds: 1500)
        #expect(group[corruptID].isLeader == row.isLeader)
        let alarm = AlarmMember(memberID: row.isNamed ? MemberID(rawValue: corruptID) : .none, alarm: .corrupt)
        #expect(group.shells.values.allSatisfy { $0.member.alarms == [alarm] })
        let put = leader.put("b", "1")
        group.wait(milliseconds: 300)
        #expect(leader.errors[put] == .corrupt)

        // Repair the database and clear the alarm. It must not come back.
        try overwrite(group[corruptID].disks, value: "right")
        group.shells[corruptID] = try group[corruptID].crashed(options: options)
        _ = try group.elect()
        group.wait(milliseconds: 300)
        _ = leader.responses()
        leader.send(.alarm, AlarmRequest(action: .deactivate, memberID: alarm.memberID, alarm: .corrupt))
        leader.put("b", "1")
        group.wait(milliseconds: 1500)
        #expect(leader.responses().last?.hasSuffix("put at 3") == true)
        #expect(group.shells.values.allSatisfy { $0.member.alarms.isEmpty })
    }

    @Test("only a leader with peers starts a full check, and only if it's enabled", arguments: [1, 3], [false, true])
    func onlyLeaderStartsEnabledChecks(members: Int, isFullCheckOn: Bool) throws {
        var options = TestShell.options
        options.compactionCheckMilliseconds = 500
        options.corruptCheckMilliseconds = isFullCheckOn ? 500 : 0
        let group = try Group(members, options: options)
        _ = try group.elect()
        group.wait(milliseconds: 500)
        for shell in group.shells.values {
            let hasCompared = shell.counts["compareHash"] != nil
            let shouldCompare = isFullCheckOn && shell.isLeader && members > 1
            #expect(hasCompared == shouldCompare)
        }
    }

    @Test("a hash that takes longer than the check interval is finished, and only then compared")
    func comparesOnlyFinishedHashes() throws {
        var options = TestShell.options
        options.corruptCheckMilliseconds = 100
        options.work.slice = 10
        let (group, leader, _) = try ReadTests.three(options)
        for number in 0..<30 { leader.put("k\(number)", "1") }
        group.runUntilIdle()
        leader.wait(milliseconds: 100)
        #expect(leader.hasWork, "the next slice doesn't wait for a tick")
        for _ in 0..<50 where leader.comparisons.isEmpty {
            leader.now += 100
            leader.member.advance(toMilliseconds: leader.now, into: &leader.output)
            leader.turn()
        }
        let fullHash = try leader.member.keyspaceHash()
        #expect(leader.comparisons == [fullHash], "a partial hash would raise a false alarm")
    }

    @Test("missing answers raise no alarm, and only an undecided compaction check tries the previous compaction")
    func missingAnswersRaiseNoAlarm() throws {
        let (group, leader, follower) = try ReadTests.three()
        for _ in 0..<3 { leader.put("a", "1") }
        for revision: Revision in [2, 3] {
            leader.send(.compact, CompactionRequest(revision: revision))
            group.runUntilIdle()
        }
        /// Gives the leader these reports, and returns the revisions at which it wants to compare next.
        func followUps(to own: KeyspaceHash, _ reports: [MemberID: HashReport]) -> [Revision] {
            leader.member.hashesReported(reports, comparedWith: own)
            leader.turn()
            defer { group.runUntilIdle() }
            return leader.comparisons.map(\.revision)
        }
        let full = try leader.member.keyspaceHash()
        let compaction = try leader.member.keyspaceHash(at: 3)
        let same = HashReport(hash: compaction.hash, compacted: 2, revision: 4)
        let different = HashReport(hash: ~compaction.hash, compacted: 2, revision: 4)
        #expect(followUps(to: compaction, [:]) == [2])
        #expect(followUps(to: full, [:]).isEmpty)
        #expect(followUps(to: compaction, [1: same, 2: same, 3: same]).isEmpty)
        #expect(leader.member.alarms.isEmpty)
        #expect(followUps(to: compaction, [follower.member.id: different]).isEmpty)
    }

    // MARK: Members that are ahead of the leader

    @Test(
        "followers with extra revisions or compactions are found, and the majority decides who is wrong",
        arguments: [(2, nil), (0, 2), (2, 2), (2, 5)] as [(Int, Revision?)], [1, 2])
    func detectsFollowersAheadOfLeader(extra: (puts: Int, compaction: Revision?), followerCount: Int) throws {
        var options = TestShell.options
        options.corruptCheckMilliseconds = 500
        let (group, leader, _) = try ReadTests.three(options)
        leader.put("b", "1")
        leader.put("b", "2")
        group.wait(milliseconds: 500)

        let changed = group.shells.keys.sorted().filter { group[$0] !== leader }.prefix(followerCount)
        for id in changed {
            try writeOffline(to: group[id].disks, puts: extra.puts, compaction: extra.compaction)
            group.shells[id] = try group[id].crashed(options: options)
        }
        group.wait(milliseconds: 1500)
        let outvoted = followerCount == 1 ? MemberID(rawValue: changed[0]) : leader.member.id
        #expect(leader.member.alarms == [AlarmMember(memberID: outvoted, alarm: .corrupt)])
    }

    /// Applies puts and a compaction directly to a stopped member's database, bypassing Raft.
    private func writeOffline(to disks: MemoryDisks, puts: Int, compaction: Revision?) throws {
        let put = PutRequest(key: "offline").encoded()
        try disks.change { backend in
            var store = try Store(restoring: backend, seed: 1)
            for _ in 0..<puts {
                _ = try store.put(PutRequest.View(decoding: put.view), in: &backend, hasLease: { _ in false })
            }
            guard let compaction else { return }
            var response = ByteBuffer()
            let header = HeaderFields(cluster: 1, member: 1, term: 1)
            try store.compact(at: compaction, in: &backend, header: header, into: &response)
        }
    }

    /// Gives the leader its followers' reports for a hash that it computed earlier.
    private func report(_ own: KeyspaceHash, to leader: TestShell, in group: Group) {
        var reports: [MemberID: HashReport] = [:]
        for shell in group.shells.values where shell !== leader {
            reports[shell.member.id] = shell.member.hashReport(at: own.revision)
        }
        leader.member.hashesReported(reports, comparedWith: own)
    }

    @Test("followers that apply entries faster than their leader raise no alarm")
    func slowLeaderRaisesNoAlarm() throws {
        var options = TestShell.options
        options.work.expensive = 3
        let (group, leader, follower) = try ReadTests.three(options)
        let own = try leader.member.keyspaceHash()
        leader.holdsJobs = true
        for _ in 0..<5 { follower.put("b", "1") }
        group.runUntilIdle()
        try #require(follower.member.revision > leader.member.revision)
        report(own, to: leader, in: group)
        for _ in 0..<5 {
            leader.shell.finishJob()
            group.runUntilIdle()
        }
        leader.holdsJobs = false
        group.wait(milliseconds: 500)
        #expect(follower.member.alarms.isEmpty)
    }

    @Test("a leader that has been replaced without knowing it proposes no alarm")
    func staleLeaderRaisesNoAlarm() throws {
        var options = TestShell.options
        options.raft.checkQuorum = false
        let (group, old, _) = try ReadTests.three(options)
        group.isolated = [old.member.id.rawValue]
        try group.elect().put("b", "1")
        group.runUntilIdle()
        let last = old.member.lastEntry
        report(try old.member.keyspaceHash(), to: old, in: group)
        group.wait(milliseconds: 500)
        #expect(old.isLeader && old.member.lastEntry == last)
    }
}
