// QuotaTests.swift: a database that reaches its quota, and the alarm that follows.

import Bytes
import EtcdAPI
import Identifiers
import Member
import MemoryShell
import RaftMessages
import Testing

@Suite("Quota")
struct QuotaTests {
    /// A quota that even an empty database exceeds.
    private static var tinyQuota: Member.Options {
        var options = TestShell.options
        options.quotaBytes = 1
        return options
    }

    private static let noSpace = "rejected: etcdserver: mvcc: database space exceeded"

    @Test("a put over the quota raises the NOSPACE alarm, and puts are rejected until it's cleared")
    func putOverQuotaRaisesAlarm() throws {
        let shell = try FirstStepsTests.ready(Self.tinyQuota)
        let delete = RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: "a")))
        let put = RequestOp(request: .requestPut(PutRequest(key: "a")))
        shell.put("a", "1")
        #expect(shell.responses() == [], "the client gets its error when the alarm is active")
        shell.runUntilIdle()
        let responses = shell.responses()
        #expect(
            responses.first?.hasPrefix("warning: alarm raised: NOSPACE of member 1: its database has reached") == true)
        #expect(responses.last == "#1 \(Self.noSpace)")
        shell.put("a", "1")
        #expect(shell.responses() == ["#2 \(Self.noSpace)"])
        shell.send(.txn, TxnRequest(success: [put]))
        shell.send(.txn, TxnRequest(success: [delete]))
        shell.send(.deleteRange, DeleteRangeRequest(key: "a"))
        shell.get("a")
        shell.runUntilIdle()
        #expect(
            shell.responses() == ["#3 \(Self.noSpace)", "#6 [] at 1", "#4 txn yes, 1 at 1", "#5 deleted 0 at 1"])

        // With a larger quota, only the alarm still rejects puts.
        let larger = try shell.crashed()
        larger.runUntilIdle()
        _ = larger.responses()
        larger.put("a", "1")
        larger.send(.txn, TxnRequest(success: [RequestOp(request: .requestTxn(TxnRequest(success: [put])))]))
        larger.send(.alarm, AlarmRequest())
        larger.send(.alarm, AlarmRequest(action: .deactivate, memberID: 1, alarm: .nospace))
        larger.put("a", "1")
        larger.runUntilIdle()
        #expect(
            larger.responses() == [
                "#2 \(Self.noSpace)", "#1 \(Self.noSpace)", "#3 alarms [nospace 1]",
                "warning: alarm disarmed: NOSPACE of member 1", "#4 alarms [nospace 1]", "#5 put at 2",
            ])
    }

    @Test("a transaction over the quota is rejected even if no alarm is active yet")
    func rejectsTransactionOverQuota() throws {
        let shell = try FirstStepsTests.ready(Self.tinyQuota)
        let id = shell.send(.txn, TxnRequest(success: [RequestOp(request: .requestPut(PutRequest(key: "a")))]))
        shell.runUntilIdle()
        #expect(shell.errors[id] == .noSpace)
    }

    @Test("if the quota only counts pages in use, the leader clears the alarm of a member that has left")
    func clearsAlarmOfRemovedMember() throws {
        var options = TestShell.options
        options.quotaCountsPagesInUse = true
        let group = try Group(3, options: options)
        let leader = try group.elect()
        leader.send(.alarm, AlarmRequest(action: .activate, memberID: 9, alarm: .nospace))
        leader.runUntilIdle()
        group.runUntilIdle()
        #expect(leader.responses().contains("warning: alarm disarmed: NOSPACE of member 9"))
        #expect(group.shells.values.allSatisfy { $0.member.alarms.isEmpty })
    }

    @Test("a member whose own database is full raises the alarm when it applies another member's put")
    func replicatedPutRaisesAlarm() throws {
        let group = try Group(3)
        group.shells[2] = try TestShell(MemoryDisks(initialMembers: 3), id: 2, options: Self.tinyQuota)
        _ = try group.elect()
        group.wait(milliseconds: 500)
        _ = group[1].responses()
        group[1].send(.deleteRange, DeleteRangeRequest(key: "a"))
        group.wait(milliseconds: 500)
        #expect(group[1].responses() == ["#1 deleted 0 at 1"])
        // A put that is rejected when it is applied takes no space.
        group[1].send(.put, PutRequest(key: "a", lease: LeaseID(rawValue: 5)))
        group.wait(milliseconds: 500)
        #expect(group[1].responses() == ["#2 rejected: etcdserver: requested lease not found"])
        #expect(group.shells.values.allSatisfy { $0.member.alarms.isEmpty })
        group[1].put("a", "1")
        // A write that needs no space doesn't hide the put in the same page batch.
        group[1].send(
            .txn, TxnRequest(success: [RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: "b")))]))
        group.wait(milliseconds: 500)
        #expect(group[1].responses().first == "#3 put at 2")
        #expect(group.shells.values.allSatisfy { $0.member.alarms == [AlarmMember(memberID: 2, alarm: .nospace)] })
    }

    @Test("the very put that exceeds another member's quota raises the alarm, but a later delete doesn't")
    func lastPut() throws {
        var options = TestShell.options
        options.quotaBytes = 100_000
        let group = try Group(3)
        group.shells[2] = try TestShell(MemoryDisks(initialMembers: 3), id: 2, options: options)
        _ = try group.elect()
        group.wait(milliseconds: 500)
        group[1].put("a", String(repeating: "x", count: options.quotaBytes))
        group.wait(milliseconds: 500)
        #expect(group[1].responses().contains("#1 put at 2"))
        #expect(group[1].member.alarms == [AlarmMember(memberID: 2, alarm: .nospace)])

        let delete = RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: "a")))
        group[1].send(.alarm, AlarmRequest(action: .deactivate, memberID: 2, alarm: .nospace))
        group[1].send(.txn, TxnRequest(success: [delete]))
        group.wait(milliseconds: 500)
        #expect(group[1].responses().last == "#3 txn yes, 1 at 3")
        #expect(group[1].member.alarms.isEmpty)
    }

    @Test("a full member adds no alarm of its own if another one already stops all puts")
    func secondAlarm() throws {
        let group = try Group(3)
        group.shells[2] = try TestShell(MemoryDisks(initialMembers: 3), id: 2, options: Self.tinyQuota)
        _ = try group.elect()
        group[1].put("a", "1")
        group[1].send(.alarm, AlarmRequest(action: .activate, memberID: 1, alarm: .nospace))
        group.wait(milliseconds: 500)
        #expect(group[1].member.alarms == [AlarmMember(memberID: 1, alarm: .nospace)])
    }

    @Test("attempts to clear an alarm don't pile up while they get no answer or there's no leader")
    func clearAttemptsDoNotPileUp() throws {
        var options = TestShell.options
        options.quotaCountsPagesInUse = true
        let (group, leader, follower) = try ReadTests.three(options)
        group.holding = .prop
        leader.send(.alarm, AlarmRequest(action: .activate, memberID: follower.member.id, alarm: .nospace))
        group.wait(milliseconds: 300)
        follower.wait(milliseconds: 15_000)
        group.wait(milliseconds: 300)
        #expect(group.held.map(\.entries.count) == [1, 1], "one before losing the leader, and one after")
    }

    @Test("a member only defragments automatically if that could clear its alarm, and only once")
    func defragmentsOnlyToClearOwnAlarm() throws {
        let rows: [(countsPagesInUse: Bool, quota: Int, alarmOf: MemberID, runs: Int, alarmsLeft: Int)] = [
            (true, 1, 1, 1, 1), (false, 1, 1, 0, 1), (true, 1, 9, 0, 1), (true, 1_000_000, 1, 0, 0),
        ]
        for row in rows {
            var options = TestShell.options
            options.quotaCountsPagesInUse = row.countsPagesInUse
            options.quotaBytes = row.quota
            let shell = try FirstStepsTests.ready(options)
            shell.send(.alarm, AlarmRequest(action: .activate, memberID: row.alarmOf, alarm: .nospace))
            for _ in 0..<30 {
                shell.turn()
                shell.syncLog()
                shell.syncPages()
            }
            #expect(shell.counts["defragmented", default: 0] == row.runs, "\(row)")
            #expect(shell.member.alarms.count == row.alarmsLeft, "\(row)")
        }
    }
}
