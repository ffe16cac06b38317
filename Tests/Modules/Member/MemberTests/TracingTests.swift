// TracingTests.swift: the trace events of a member, and their causes.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import MemoryShell
import Raft
import RaftMessages
import Testing
import Trace

@Suite("Trace events of a member")
struct TracingTests {
    /// Starts a member with a trace. The returned closure lists the events since its last call, each in the form "name
    /// <- causes".
    private func tracedMember() throws -> (TestShell, () -> [String]) {
        let memory = MemoryTraceSink()
        let origin = TraceOrigin(member: 1, epoch: BootEpoch(rawValue: 1))
        let shell = try TestShell(
            MemoryDisks(initialMembers: 1), trace: Tracer(to: TraceRecorder(origin, sink: memory)))
        shell.runUntilIdle()
        _ = shell.responses()
        var names: [EventSequence: String] = [:]
        var seen = 0
        let newEvents = { () -> [String] in
            let records = memory.records
            let lines = records[seen...].map { record in
                let name = "\(type(of: record.event.payload).kind.name)"
                names[record.sequence] = name
                let causes = record.causes.map { names[$0] ?? "?" }
                return causes.isEmpty ? name : "\(name) <- \(causes.joined(separator: ", "))"
            }
            seen = records.count
            return lines
        }
        _ = newEvents()
        return (shell, newEvents)
    }

    @Test("a write's steps are traced in order, each linked to its cause")
    func tracesEachStepOfWrite() throws {
        let (shell, newEvents) = try tracedMember()
        shell.put("a", "1")
        shell.runUntilIdle()
        let lines = newEvents()
        for expected in [
            "request-received", "request-proposed <- request-received", "log-synced",
            "write-durable <- log-synced",
        ] {
            #expect(lines.contains(expected), "\(expected) is not in \(lines)")
        }
        let applied = try #require(lines.first { $0.hasPrefix("entry-applied") })
        #expect(applied.contains("request-proposed"))
        let replied = try #require(lines.first { $0.hasPrefix("request-completed") })
        #expect(replied.contains("entry-applied"))
        let order = [
            "request-received", "request-proposed", "log-synced", "entry-applied",
            "request-completed",
        ]
        let positions = order.map { name in lines.firstIndex { $0.hasPrefix(name) } ?? -1 }
        #expect(positions == positions.sorted() && !positions.contains(-1), "\(positions) in \(lines)")
    }

    @Test("page batches, rejected requests, cancelled requests and shutdown are traced")
    func tracesBatchesRejectionsAndShutdown() throws {
        let (shell, newEvents) = try tracedMember()
        shell.put("", "1")
        let canceled = shell.put("a", "1")
        shell.member.cancel(canceled)
        shell.wait(milliseconds: 300)
        shell.syncLog()
        shell.wait(milliseconds: 300)
        shell.syncPages()
        let lines = newEvents()
        #expect(lines.contains("request-rejected <- request-received"))
        #expect(lines.contains("request-cancelled <- request-received"))
        #expect(lines.contains { $0.hasPrefix("pages-issued") })
        #expect(!lines.joined().contains("member-stopped"))
        #expect(lines.contains { $0.hasPrefix("pages-durable <- pages-issued") })
        shell.member.stop()
        shell.turn()
        shell.syncPages()
        let last = try #require(newEvents().last)
        #expect(last.hasPrefix("member-stopped"))
    }

    /// Starts member 1 of three with a trace. The function returns all the symptoms that it has recorded.
    private func monitored() throws -> (TestShell, () -> [String]) {
        let memory = MemoryTraceSink()
        let recorder = TraceRecorder(TraceOrigin(member: 1, epoch: BootEpoch(rawValue: 1)), sink: memory)
        func symptoms() -> [String] {
            let observed = memory.records.compactMap { SymptomObserved.payload(of: $0.event) }
            return observed.map { "\($0.symptom) \($0.peer) \($0.active ? "active" : "over")" }
        }
        return (try TestShell(MemoryDisks(initialMembers: 3), trace: Tracer(to: recorder)), symptoms)
    }

    @Test("a candidate only reports a peer as silent after it has ignored a second request")
    func silentVoters() throws {
        let (shell, symptoms) = try monitored()
        shell.member.operate(.campaign, into: &shell.output)
        shell.runUntilIdle()
        shell.wait(milliseconds: 900)
        #expect(symptoms() == [])
        shell.wait(milliseconds: 1200)
        #expect(symptoms() == ["peerSilent 2 active", "peerSilent 3 active"])
    }

    @Test("a follower reports its stalled disk and its silent leader once each")
    func silentLeader() throws {
        let (shell, symptoms) = try monitored()
        shell.member.received(Message(type: .heartbeat, to: 1, from: 2, term: 2), into: &shell.output)
        shell.turn()
        shell.wait(milliseconds: 900)
        #expect(symptoms() == ["diskStalled 0 active", "leaderSilent 2 active"])
    }

    @Test("a leader reports a follower as silent if it answers nothing at all, and only until it's removed")
    func silentFollower() throws {
        let group = try Group(3)
        let (leader, symptoms) = try monitored()
        group.shells[1] = leader
        leader.member.operate(.campaign, into: &leader.output)
        group.holding = .heartbeatResp
        for _ in 0..<10 {
            group.wait(milliseconds: 100)
            leader.put("a", "1")
        }
        group.holding = nil
        group.isolated = [3]
        leader.member.peer(3, isConnected: false, into: &leader.output)
        group.wait(milliseconds: 1000)
        leader.send(.memberRemove, MemberRemoveRequest(id: 3))
        group.wait(milliseconds: 100)
        #expect(symptoms() == ["connectionLost 3 over", "peerSilent 3 active", "peerSilent 3 over"])
    }
}
