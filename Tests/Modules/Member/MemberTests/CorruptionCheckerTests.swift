// CorruptionCheckerTests.swift: the leader finds the member whose database was changed while it was down.

import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import MemoryShell
import Protobuf
import Testing

@Suite("Comparing the data of all members")
struct CorruptionCheckerTests {
    struct Case: Sendable, CustomTestStringConvertible {
        var members = 3
        /// Compares the hashes of compactions instead of the newest data.
        var comparesCompactions = false
        /// The corrupt member compares itself with the others.
        var isLeader = false
        /// Whether the alarm can name the corrupt member.
        var isNamed = true

        var testDescription: String {
            "\(members) members, \(comparesCompactions ? "compactions" : "newest data"), \(isLeader ? "leader" : "follower")"
        }
    }

    /// Replaces the value of the first revision.
    private func overwrite(_ disks: MemoryDisks, value: ByteSlice) throws {
        let key: ByteSlice = [0, 0, 0, 0, 0, 0, 0, 2, 0x5f, 0, 0, 0, 0, 0, 0, 0, 0]
        let keyValue = KeyValue(key: "a", createRevision: 2, modRevision: 2, version: 1, value: value).encoded()
        try disks.change { backend in try backend.put(key.view, keyValue.view, in: .key) }
    }

    @Test(
        "the alarm names the damaged member, blocks writes, and can be cleared after the repair",
        arguments: [
            Case(), Case(isLeader: true), Case(comparesCompactions: true),
            Case(comparesCompactions: true, isLeader: true),
            Case(members: 2, isNamed: false),
        ])
    func corrupt(at row: Case) throws {
        var options = TestShell.options
        options.corruptCheckMilliseconds = row.comparesCompactions ? 0 : 500
        options.compactionCheckMilliseconds = row.comparesCompactions ? 500 : 0
        let group = try Group(row.members, options: options)
        let leader = try group.elect()
        group.wait(milliseconds: 500)
        leader.put("a", "right")
        group.wait(milliseconds: 1500)
        #expect(group.shells.values.allSatisfy { $0.member.alarms.isEmpty && $0.member.revision == 2 })

        let bad = group.shells.keys.first { $0 != leader.member.id.rawValue }!
        try overwrite(group[bad].disks, value: "wrong")
        group.shells[bad] = try group[bad].crashed(options: options)
        group.wait(milliseconds: 300)
        if row.isLeader { leader.send(.moveLeader, MoveLeaderRequest(targetID: MemberID(rawValue: bad))) }
        if row.comparesCompactions { leader.send(.compact, CompactionRequest(revision: 2)) }
        group.wait(milliseconds: 1500)
        #expect(group[bad].isLeader == row.isLeader)
        let alarm = AlarmMember(memberID: row.isNamed ? MemberID(rawValue: bad) : .none, alarm: .corrupt)
        #expect(group.shells.values.allSatisfy { $0.member.alarms == [alarm] })
        let put = leader.put("b", "1")
        group.wait(milliseconds: 300)
        #expect(leader.errors[put] == .corrupt)

        try overwrite(group[bad].disks, value: "right")
        group.shells[bad] = try group[bad].crashed(options: options)
        _ = try group.elect()
        group.wait(milliseconds: 300)
        _ = leader.responses()
        leader.send(.alarm, AlarmRequest(action: .deactivate, memberID: alarm.memberID, alarm: .corrupt))
        leader.put("b", "1")
        group.wait(milliseconds: 1500)
        #expect(leader.responses().last?.hasSuffix("put at 3") == true)
        #expect(group.shells.values.allSatisfy { $0.member.alarms.isEmpty })
    }
}
