// DisplayOrder.swift: the order in which an event list lists the events of several machines.
//
// Causality leaves the order of many events open. `CausalHistory.order` then puts the event with the shorter chain of
// causes first, which can be misleading. A quiet member has short chains, so its election timeout would come before the
// crash that led to it. The recorded times usually show the real order, but the clocks of two machines may differ by
// hours. Clocks therefore serve only to measure durations on one machine, and messages correct the differences between
// machines:
//
//     n1   10:00:00 sends      10:00:07 crashes
//              \
//     n2      07:30:00 receives      07:30:08 election timeout         corrected: 10:00:00 and 10:00:08
//
//     moment of an event = the later of   the moment of the member's previous event + the time between the two
//                                         the moment at which the message that it receives was sent
//
// An effect is therefore never earlier than its cause, whatever the clocks say. A process's first event has no
// previous one, so it gets its wall-clock time plus an estimated offset (ClockOffsets.swift).
//
// A PAUSED process works on nothing, but a server whose pause is injected still records what it receives meanwhile.
// Since its messages and disk writes leave when the pause ends, these events move there, where the other members can
// first notice them. If the pause does not end, they are at the end of the order, and `isSuspended`.
//
// WITHOUT TIMES, the moment is the length of the longest chain of causes (`lamport`), and a restart is shown where the
// member next sends or receives a message.
//
// READ NEXT  ClockOffsets.swift

package import Identifiers
import Trace

extension CausalHistory {
    /// An event at its position in a display.
    package struct DisplayedEvent: Sendable {
        /// Its position in `order`.
        package let position: Int
        package let event: Int
        /// When it is shown: nanoseconds, or steps where `hasTimes` is false.
        package let moment: Int64
    }

    /// The included events, sorted by moment. Causes come before effects.
    package func displayOrder(where isIncluded: (Int) -> Bool = { _ in true }) -> [DisplayedEvent] {
        order.indices.filter { isIncluded(Int(order[$0])) }
            .map { DisplayedEvent(position: $0, event: Int(order[$0]), moment: moments[Int(order[$0])]) }
            .sorted { ($0.moment, $0.position) < ($1.moment, $1.position) }
    }

    /// When an event happened: nanoseconds, or steps where `hasTimes` is false.
    package func moment(of event: Int) -> Int64 { moments[event] }

    /// Whether one event comes before another in a display. Of events with the same moment, either may be the first.
    func isDisplayed(_ event: Int, before other: Int) -> Bool {
        (moments[event], lamport[event], event) < (moments[other], lamport[other], other)
    }

    /// Whether the trace of a member shows in which state it was when an event happened.
    package func isRecorded(_ member: MemberID, at event: Int) -> Bool {
        coverage[member]?.covers(moments[event]) ?? false
    }

    /// Everything that happened up to an event.
    package func cut(through event: Int) -> Cut {
        let limit = (moments[event], lamport[event], event)
        return Cut(
            ends: lanes.map { lane in
                lane.events.partitioningIndex { (moments[$0], lamport[$0], $0) > limit }
            })
    }

    /// From the first event to the last.
    package var span: ClosedRange<Int64> { (moments.min() ?? 0)...(moments.max() ?? 0) }

    /// Computes the moments, and moves what happened during pauses.
    mutating func computeDisplayOrder(sharesClock: Bool) {
        if hasTimes {
            let local = sharesClock ? times.compactMap { $0?.wall } : localTimes()
            clocks = sharesClock ? lanes.map { _ in LaneClock(error: 0) } : ClockOffsets(self, times: local).clocks
            moments = corrected(local, sharesClock: sharesClock)
        } else {
            moments = steps()
        }
        let newest = moments.max() ?? 0
        for (during, resume) in pauses() where !during.isEmpty {
            let moved = order.filter { during.contains(Int($0)) }
            order.removeAll { during.contains(Int($0)) }
            let slot = resume.flatMap { order.firstIndex(of: Int32($0)) }.map { $0 + 1 } ?? order.count
            order.insert(contentsOf: moved, at: slot)
            for event in during { moments[event] = resume.map { moments[$0] } ?? newest }
            if resume == nil { suspended.append(during) }
        }
    }

    /// Whether an event happened in a paused process that never continued, so that no other member could notice it.
    package func isSuspended(_ event: Int) -> Bool { suspended.contains { $0.contains(event) } }

    /// What each process recorded during its pauses, and the end of the pause.
    private func pauses() -> [(during: Range<Int>, resume: Int?)] {
        var found: [(during: Range<Int>, resume: Int?)] = []
        for lane in lanes {
            var pause: Int?
            for event in lane.events {
                // The end of a pause may have been lost.
                let isLoss = pause != nil && eventsAfterGaps.contains(event)
                guard let fault = isLoss ? .resume : payload(FaultInjected.self, at: event)?.fault else { continue }
                if fault == .pause { pause = pause ?? event }
                guard let begin = pause, fault == .resume else { continue }
                found.append((begin + 1..<event, event))
                pause = nil
            }
            // A paused process can be killed.
            guard let pause, let last = lane.events.last else { continue }
            found.append((pause + 1..<max(pause + 1, isProcessExit(last) ? last : last + 1), nil))
        }
        return found
    }

    /// Each event's time by its own process's clock. We read the wall clock only at the start, because it can jump.
    private func localTimes() -> [Int64] {
        var local = times.compactMap { $0?.wall }
        for lane in lanes {
            for event in lane.events.dropFirst() {
                local[event] = local[event - 1] &+ max(0, elapsed(from: event - 1, to: event) ?? 0)
            }
        }
        return local
    }

    private func corrected(_ local: [Int64], sharesClock: Bool) -> [Int64] {
        var moments = local
        for slot in order {
            let event = Int(slot)
            let cause = Int(dependencies[event])
            let lane = lane(of: event)
            if event == lanes[lane].events.lowerBound {
                moments[event] &+= clocks[lane].offset
            } else if sharesClock {
                // The corrections below add up, and depend on which messages were read. Two excerpts of a run would drift apart.
                moments[event] = max(moments[event], moments[event - 1])
            } else {
                moments[event] = moments[event - 1] &+ (local[event] &- local[event - 1])
            }
            if cause >= 0 { moments[event] = max(moments[event], moments[cause]) }
        }
        return moments
    }

    private func steps() -> [Int64] {
        var moments = lamport.map(Int64.init)
        let traffic = [RaftMessageSent.kind.number, RaftMessageReceived.kind.number]
        for (earlier, lane) in zip(lanes, lanes.dropFirst()) where earlier.member == lane.member {
            guard let first = lane.events.first(where: { traffic.contains(kinds[$0]) }) else { continue }
            for event in lane.events.lowerBound..<first { moments[event] = moments[first] }
        }
        return moments
    }
}
