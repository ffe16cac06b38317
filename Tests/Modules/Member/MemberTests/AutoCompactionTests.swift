// AutoCompactionTests.swift: when auto-compaction runs, and which revision it compacts at.
//
// The expected times are those of etcd 3.5 (server/etcdserver/api/v3compactor). The tests control the clock.

import EtcdAPI
import Identifiers
import MVCC
import Member
import MemoryShell
import RaftMessages
import Testing

@Suite("Automatic compactions")
struct AutoCompactionTests {
    private static let minute: Int64 = 60_000

    /// Writes one key per interval, and returns the minutes at which the history was compacted, and the revisions.
    private func compactions(
        _ retention: Member.Retention, minutes: Int64, interval: Int64
    ) throws -> [(minute: Int64, revision: Revision)] {
        var options = TestShell.options
        options.retention = retention
        // The period counts from the member's start, not from when the clock was zero.
        let shell = try TestShell(MemoryDisks(initialMembers: 1), options: options, now: 1000 * Self.minute)
        shell.runUntilIdle()
        let start = shell.now
        var observed: [(Int64, Revision)] = []
        var last = shell.member.compacted
        for minute in stride(from: interval, through: minutes, by: Int(interval)) {
            shell.now = start + minute * Self.minute
            shell.member.advance(toMilliseconds: shell.now, into: &shell.output)
            shell.runUntilIdle()
            if shell.member.compacted != last {
                last = shell.member.compacted
                observed.append((minute, last))
            }
            shell.put("a", "\(minute)")
            shell.runUntilIdle()
        }
        return observed
    }

    @Test("periodic mode first compacts after a full period, then once per period or hour, whichever is shorter")
    func periodicModeSchedule() throws {
        // We write after each check, so the sample at check n is revision n. A compaction uses the sample from one
        // period and one check earlier, or the initial revision if there is none. Compactions are ten checks apart.
        let long = try compactions(.period(8 * 60 * Self.minute), minutes: 11 * 60, interval: 6)
        #expect(long.map(\.minute) == [480, 540, 600, 660])
        #expect(long.map(\.revision) == [1, 9, 19, 29])
        let short = try compactions(.period(10 * Self.minute), minutes: 35, interval: 1)
        #expect(short.map(\.minute) == [10, 20, 30])
        #expect(short.map(\.revision) == [1, 9, 19])
    }

    @Test("revision mode compacts every five minutes, once there are more revisions than it should keep")
    func revisionModeSchedule() throws {
        let observed = try compactions(.revisions(12), minutes: 30, interval: 1)
        // The store is at revision n in minute n, so keeping 12 revisions means compacting at n - 12.
        #expect(observed.map(\.minute) == [15, 20, 25, 30])
        #expect(observed.map(\.revision) == [3, 8, 13, 18])
        #expect(try compactions(.everything, minutes: 600, interval: 6).isEmpty)
    }

    @Test("a compaction that hasn't taken effect is retried at the next check, not a whole period later")
    func retriesAtNextCheck() throws {
        var options = TestShell.options
        options.retention = .period(1000)
        let shell = try FirstStepsTests.ready(options)
        let last = shell.member.lastEntry
        // The WAL isn't fsynced during this wait, so nothing is committed.
        shell.wait(milliseconds: 1100)
        // The compaction was proposed twice: once when it was due, and again at the next check.
        #expect(shell.member.lastEntry == last.next.next)
    }

    @Test("only the leader proposes compactions, and a new leader takes over the schedule")
    func onlyLeaderCompacts() throws {
        var options = TestShell.options
        options.retention = .period(10_000)
        let group = try Group(3, options: options)
        let first = try group.elect()
        group.delivered = [:]
        for _ in 0..<25 {
            first.put("a", "1")
            group.wait(milliseconds: 1000)
        }
        #expect(group.delivered[.prop] == nil, "the followers propose nothing")
        let compacted = first.member.compacted
        #expect(compacted > 1 && group.shells.values.allSatisfy { $0.member.compacted == compacted })
        group.isolated = [first.member.id.rawValue]
        let second = try group.elect()
        for _ in 0..<25 {
            second.put("a", "1")
            group.wait(milliseconds: 1000)
        }
        #expect(second.member.compacted.rawValue > compacted.rawValue + 10)
    }
}
