// DisplayOrder.swift: putting events from several machines on one time axis.
//
// Causality leaves the order of many events open. `CausalHistory.order` then puts the event with the shorter chain of
// causes first, which can be misleading: a quiet member has short chains, so its election timeout would come before the
// crash that led to it. Timestamps usually show the real order, but two machines' clocks may differ by hours. So we
// give each event a corrected timestamp, called its moment. Clocks measure the durations within a boot, and messages
// line the boots up:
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
// If the traces have no timestamps, moments count logical steps instead of nanoseconds (`logicalMoments`).
//
// READ NEXT  ClockOffsets.swift

package import Identifiers
import Trace

extension CausalHistory {
    /// An event and where it belongs on the time axis.
    package struct DisplayedEvent: Sendable {
        /// Its position in `order`.
        package let position: Int
        package let event: Int
        /// When it is shown: nanoseconds, or steps where `hasTimes` is false.
        package let moment: Int64
    }

    /// The events of some kinds, or all of them, sorted by moment. Causes come before effects. The events in `extra`
    /// are included whatever their kind.
    package func displayOrder(of wanted: EventKinds? = nil, and extra: Set<Int> = []) -> [DisplayedEvent] {
        var isIncluded = [Bool](repeating: wanted == nil, count: count)
        for event in events(of: wanted ?? EventKinds(), in: 0..<count) + extra { isIncluded[event] = true }
        var positions: [Int] = []
        for position in order.indices where isIncluded[Int(order[position])] { positions.append(position) }
        let displayed = positions.map { position in
            let event = Int(order[position])
            return DisplayedEvent(position: position, event: event, moment: moments[event])
        }
        return displayed.sorted { ($0.moment, $0.position) < ($1.moment, $1.position) }
    }

    /// When an event happened: nanoseconds, or steps where `hasTimes` is false.
    package func moment(of event: Int) -> Int64 { moments[event] }

    /// Whether one event is displayed before another. Ties between moments go by Lamport timestamp, then by index.
    func isDisplayed(_ event: Int, before other: Int) -> Bool {
        (moments[event], lamport[event], event) < (moments[other], lamport[other], other)
    }

    /// Whether a member's trace covers the moment of an event, so that we know what state the member was in.
    package func isRecorded(_ member: MemberID, at event: Int) -> Bool {
        coverage[member]?.covers(moments[event]) ?? false
    }

    /// The cut that includes an event and everything displayed before it.
    package func cut(through event: Int) -> Cut {
        let ends = boots.map { boot in boot.events.partitioningIndex { isDisplayed(event, before: $0) } }
        return Cut(ends: ends)
    }

    // MARK: - Computing moments

    /// Fills in `moments`, `span` and `clocks`, and adjusts `order` for pauses. `sharesClock` means that all the
    /// members are known to be on one machine.
    mutating func computeDisplayOrder(sharesClock: Bool) {
        if !hasTimes {
            moments = logicalMoments()
        } else if sharesClock {
            clocks = boots.map { _ in BootClock(error: 0) }
            moments = correctedMoments(from: times.compactMap { $0?.wall }, sharesClock: true)
        } else {
            let localTimes = steadyLocalTimes()
            clocks = ClockOffsets(self, times: localTimes).clocks
            moments = correctedMoments(from: localTimes, sharesClock: false)
        }
        span = (moments.min() ?? 0)...(moments.max() ?? 0)
        postponePausedEvents()
    }

    /// Each event's time by its own process's clock. The wall clock can jump, so we only use it for a boot's first
    /// event and follow the monotonic clock from there.
    private func steadyLocalTimes() -> [Int64] {
        var localTimes = times.compactMap { $0?.wall }
        for boot in boots {
            for event in boot.events.dropFirst() {
                let interval = elapsed(from: event - 1, to: event) ?? 0
                localTimes[event] = localTimes[event - 1] &+ max(0, interval)
            }
        }
        return localTimes
    }

    /// Applies the formula at the top of this file. Going in causal order means that an event's predecessors already
    /// have their moments.
    private func correctedMoments(from localTimes: [Int64], sharesClock: Bool) -> [Int64] {
        var moments = localTimes
        for position in order.indices {
            let event = Int(order[position])
            let boot = boot(of: event)
            if event == boots[boot].events.lowerBound {
                moments[event] &+= clocks[boot].offset
            } else if sharesClock {
                // With a shared clock we don't carry corrections forward. They add up and depend on which messages were
                // read, so two excerpts of the same run would drift apart.
                moments[event] = max(moments[event], moments[event - 1])
            } else {
                moments[event] = moments[event - 1] &+ (localTimes[event] &- localTimes[event - 1])
            }

            let dependency = Int(dependencies[event])
            if dependency >= 0 { moments[event] = max(moments[event], moments[dependency]) }
        }
        return moments
    }

    /// The moments for a history without clocks, which are based on the Lamport timestamps (CausalOrder.swift).
    private func logicalMoments() -> [Int64] {
        var moments = lamport.map(Int64.init)

        // By Lamport timestamp, a restart directly follows the previous boot, however long the member was down. We show
        // it where the member next sends or receives a message instead.
        let messageKinds = [RaftMessageSent.kind.number, RaftMessageReceived.kind.number]
        for (previousBoot, boot) in zip(boots, boots.dropFirst()) where previousBoot.member == boot.member {
            guard let firstMessage = boot.events.first(where: { messageKinds.contains(kinds[$0]) }) else { continue }
            for event in boot.events.lowerBound..<firstMessage { moments[event] = moments[firstMessage] }
        }
        return moments
    }

    // MARK: - Pauses

    /// An injected fault that makes a process appear frozen.
    private struct InjectedPause {
        /// The events that the process recorded while it was paused.
        let events: Range<Int>
        /// The event that ended the pause, or nil if the process never resumed.
        let resume: Int?
    }

    /// Whether an event was recorded during a pause that never ended, so that no other member could notice it.
    package func isSuspended(_ event: Int) -> Bool { suspended.contains { $0.contains(event) } }

    /// Moves the events recorded during each pause to its end, or to the end of the history if it has none.
    ///
    /// A frozen process would do nothing, but a server with an injected pause still records what it receives. Its
    /// messages and disk writes are held until it resumes, so that's when the other members can first notice anything.
    private mutating func postponePausedEvents() {
        for pause in injectedPauses() where !pause.events.isEmpty {
            let postponed = order.filter { pause.events.contains(Int($0)) }
            order.removeAll { pause.events.contains(Int($0)) }

            var newPosition = order.count
            var newMoment = span.upperBound
            if let resume = pause.resume {
                if let resumePosition = order.firstIndex(of: Int32(resume)) { newPosition = resumePosition + 1 }
                newMoment = moments[resume]
            } else {
                suspended.append(pause.events)
            }
            order.insert(contentsOf: postponed, at: newPosition)
            for event in pause.events { moments[event] = newMoment }
        }
    }

    /// Pairs each pause event with the event that ended the pause.
    private func injectedPauses() -> [InjectedPause] {
        var pauses: [InjectedPause] = []
        for boot in boots {
            var pauseEvent: Int?
            for event in boot.events {
                let fault = payload(FaultInjected.self, at: event)?.fault
                guard let start = pauseEvent else {
                    if fault == .pause { pauseEvent = event }
                    continue
                }

                // A gap in the trace also ends the pause, since the resume event may have been lost in it.
                if fault == .resume || eventsAfterGaps.contains(event) {
                    pauses.append(InjectedPause(events: (start + 1)..<event, resume: event))
                    pauseEvent = nil
                }
            }

            // The boot may end while paused. If that's because the process was killed, its exit stays where it is.
            guard let start = pauseEvent, let last = boot.events.last else { continue }
            let end = isProcessExit(last) ? last : last + 1
            pauses.append(InjectedPause(events: (start + 1)..<max(start + 1, end), resume: nil))
        }
        return pauses
    }
}
