// TracerTests.swift: sequence numbers, causes, sinks, and the cost of emitting an event.

import Bytes
import Foundation
import Identifiers
import TestSupport
import Testing
import Trace

@Suite("Tracer")
struct TracerTests {
    static let origin = TraceOrigin(member: 7, epoch: BootEpoch(rawValue: 1))

    @Test("if tracing is off, the event is not created")
    func disabledTracerBuildsNoEvent() {
        func build() -> MemberStopped {
            Issue.record("an event was created although tracing is off")
            return MemberStopped(reason: "")
        }
        #expect(Tracer.off.emit(build()) == .none)
        #expect(Tracer.off.emit(build(), because: [.init(rawValue: 1)]) == .none)
        Tracer.off.cause = EventSequence(rawValue: 3)
        #expect(Tracer.off.cause == .none && !Tracer.off.isOn)
    }

    @Test("sequence numbers have no gaps, and each cause is recorded once")
    func numbersEventsAndDeduplicatesCauses() {
        let memory = MemoryTraceSink()
        let tracer = Tracer(to: TraceRecorder(Self.origin, sink: memory))
        let copy = tracer
        let first = tracer.emit(MemberStopped(reason: "1"))
        let second = copy.emit(MemberStopped(reason: "2"), because: first)
        tracer.cause = second
        #expect(copy.cause == second, "copies of a tracer share its recorder")
        tracer.emit(MemberStopped(reason: "3"))
        tracer.emit(MemberStopped(reason: "4"), because: second)
        tracer.emit(MemberStopped(reason: "5"), because: first)
        tracer.emit(MemberStopped(reason: "6"), because: [first, second, .none, first])
        tracer.cause = .none
        tracer.emit(MemberStopped(reason: "7"), because: [])
        #expect(memory.records.map(\.sequence.rawValue) == [1, 2, 3, 4, 5, 6, 7])
        #expect(memory.records.map { $0.causes.map(\.rawValue) } == [[], [1], [2], [2], [2, 1], [2, 1], []])
    }

    @Test("emitting an event whose cause isn't an earlier event traps")
    func futureCauseTraps() async {
        await #expect(processExitsWith: .failure) {
            let tracer = Tracer(to: TraceRecorder(TracerTests.origin, sink: MemoryTraceSink()))
            tracer.emit(MemberStopped(reason: ""), because: EventSequence(rawValue: 1))
        }
    }

    @Test("MemoryTraceSink timestamps events with the clock it was given")
    func sinkUsesInjectedClock() {
        var now: UInt64 = 0
        let memory = MemoryTraceSink { TraceTime(monotonic: now, wall: -1) }
        let tracer = Tracer(to: TraceRecorder(Self.origin, sink: memory))
        for _ in 0..<3 {
            now += 10
            tracer.emit(MemberStopped(reason: ""))
        }
        #expect(memory.records.map(\.time) == [10, 20, 30].map { TraceTime(monotonic: $0, wall: -1) })
    }

    @Test("a subscriber receives every event immediately, together with other sinks")
    func subscriberReceivesEventsImmediately() {
        var received: [Event] = []
        let memory = MemoryTraceSink()
        let subscriber = TraceSubscriber { received.append($0.event) }
        let tracer = Tracer(to: TraceRecorder(Self.origin, sink: TraceFanOut([memory, subscriber])))
        tracer.emit(MemberStarted(name: "a", cluster: 1, version: "3.5"))
        #expect(received.count == 1)
        tracer.emit(MemberStopped(reason: "done"))
        #expect(received == memory.events)
        #expect(received.last == .memberStopped(.init(reason: "done")))
    }

    /// Discards all records, to measure only the cost of creating and encoding events.
    private final class NullSink: TraceSink {
        var digest: UInt64 = 0
        func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
            digest = digest &* 31 &+ UInt64(record.count)
        }
    }

    /// The baseline: a loop that emits no events and computes a hash, so it can't be optimized away.
    @inline(never)
    private func work(_ rounds: Int) -> UInt64 {
        var digest: UInt64 = 1
        for round in 0..<rounds { digest = digest &* 6_364_136_223_846_793_005 &+ UInt64(round) }
        return digest
    }

    /// The same loop, with one event per round.
    @inline(never)
    private func work(_ rounds: Int, _ tracer: Tracer) -> UInt64 {
        var digest: UInt64 = 1
        for round in 0..<rounds {
            digest = digest &* 6_364_136_223_846_793_005 &+ UInt64(round)
            tracer.emit(
                VoteDecided(
                    candidate: MemberID(rawValue: digest), term: Term(rawValue: UInt64(round)),
                    vote: MemberID(rawValue: digest), granted: digest & 1 == 0))
        }
        return digest
    }

    @Test("bench: a trace point")
    func benchmarkTracePoint() {
        let isFullRun = benchmarksAreFull
        let rounds = isFullRun ? 20_000_000 : 2_000
        let nullSink = NullSink()
        var timesPerRound: [Duration] = []
        var digests: [UInt64] = []
        // Measure three variants: no trace point, tracing off and tracing on. The last is slower and gets fewer rounds.
        let tracers: [Tracer?] = [
            nil, .off, Tracer(to: TraceRecorder(Self.origin, sink: nullSink)),
        ]
        for tracer in tracers {
            let count = tracer?.isOn == true ? rounds / 10 : rounds
            timesPerRound.append(
                ContinuousClock().measure { digests.append(tracer.map { work(count, $0) } ?? work(count)) } / count)
        }
        #expect(digests[0] == digests[1] && nullSink.digest != 0)
        guard isFullRun else { return }
        print(
            "bench: trace point, ns an event: work alone \(timesPerRound[0]), off \(timesPerRound[1]), encoded \(timesPerRound[2]); digest \(digests)"
        )
    }
}
