// StaleReadTests.swift: a read is called stale only if it missed a write that was acknowledged before it began.

import History
import Identifiers
import Testing
import Trace

@Suite("Stale reads")
struct StaleReadTests {
    /// n1 acknowledges `put x 2` while n3 is cut off. We add a read at revision 2 to the end of n3's trace, this many
    /// milliseconds after that acknowledgment.
    private func run(reading read: RequestReceived, after milliseconds: Int64, stalledFor stall: Int = 0) throws
        -> [TraceRecord]
    {
        var records = try ScenarioCache.commands("put n1 x=1; tick 2; partition n3 | n1 n2; run 50; put n1 x=2; run 20")
        let reply = try #require(records.last { RequestCompleted.payload(of: $0.event) != nil }?.time)
        let last = try #require(records.last { $0.member == 3 })
        let now = reply.wall + milliseconds * 1_000_000
        let arrival = EventSequence(rawValue: last.sequence.rawValue + 1)
        var events: [Event] = [
            .requestReceived(read),
            .rangeEvaluated(RangeEvaluated(key: read.key, rangeEnd: read.rangeEnd, revision: 2, found: 1, returned: 1)),
            .requestCompleted(RequestCompleted(request: arrival, revision: 2, code: 0, sizeBytes: 9)),
        ]
        if stall > 0 {
            events.append(
                .symptomObserved(
                    SymptomObserved(symptom: .processStalled, peer: .none, active: false, milliseconds: stall)))
        }
        for (number, event) in zip(arrival.rawValue..., events) {
            let time = TraceTime(monotonic: UInt64(now), wall: now)
            records.append(
                TraceRecord(
                    member: 3, epoch: last.epoch, sequence: EventSequence(rawValue: number), time: time, event: event))
        }
        return records
    }

    private func get(
        _ key: TraceBytes, upTo end: TraceBytes = "", at revision: Revision = .zero, isSerializable: Bool = true
    ) -> RequestReceived {
        RequestReceived(
            method: .range, call: 1, key: key, rangeEnd: end, revision: revision, serializable: isSerializable,
            sizeBytes: 9)
    }

    private func isStale(_ records: [TraceRecord]) -> Bool {
        !RunSummary(ScenarioCache.history(records)).requests.stale.isEmpty
    }

    @Test("a stale read is a violation if it's linearizable, but allowed if it's serializable")
    func onlyLinearizableIsViolation() throws {
        #expect(
            try run(reading: get("x"), after: 1).drawn().contains("1 serializable read was stale, which is allowed"))
        let text = try run(reading: get("a", upTo: "z", isSerializable: false), after: 1).drawn()
        #expect(text.contains("which is a violation") && text.contains("missed put x 2 (revision 3)"))
    }

    @Test("a read of other keys, of an old revision, or during the write isn't stale")
    func notStale() throws {
        #expect(try !isStale(run(reading: get("a", upTo: "x"), after: 100)))
        #expect(try !isStale(run(reading: get("x", at: 2), after: 100)))
        #expect(try !isStale(run(reading: get("x"), after: -1)))
    }

    @Test("a read isn't called stale if clock skew or a stall makes its order with the write uncertain")
    func uncertainOrderIsNotStale() throws {
        #expect(try !isStale(run(reading: get("x"), after: 2).withClocks(apart: 80)))
        #expect(try isStale(run(reading: get("x"), after: 100).withClocks(apart: -80)))
        #expect(try !isStale(run(reading: get("x"), after: 900, stalledFor: 920)))
    }
}
