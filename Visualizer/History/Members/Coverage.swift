// Coverage.swift: tracks when a member's trace is complete and when it has gaps.
//
// Some conclusions rest on the absence of an event. If a message isn't in the receiver's trace, for example, we say it
// was lost. That's only valid if the trace was complete when the message would have arrived, and often it isn't:
//
//     n1   |<- deleted ->|--------------------|<- file missing ->|------------|<- not written yet
//     n2   |-----------------------------------x <- its last events are lost   |-----------------
//                                              killed                          started again
//
// A member buffers its events and flushes them every 20 ms, or less often when it's busy. Killing it loses the buffer.
//
// A trace without timestamps is treated as having no gaps, since there's no way to tell which period a gap covers.
//
// READ NEXT  InferredMembers.swift

import Identifiers
import Trace

/// The gaps in one member's trace. Moments (clock-corrected timestamps) and durations are in nanoseconds.
struct Coverage: Sendable {
    /// The longest that we expect one turn of a member's event loop to take. Messages leave at the end of a turn.
    static let maxTurnDuration: Int64 = 200_000_000

    /// The longest that we expect a message to this member to take. Longer delays end in a broken connection.
    let maxMessageDelay: Int64
    /// How far apart two members' timestamps for the same instant can be.
    let clockError: Int64
    /// How long events can stay buffered before they reach the trace file.
    private let flushDelay: Int64

    /// The periods in which events may be missing.
    private var gaps: [ClosedRange<Int64>] = []
    /// The injected pauses from which the member resumed.
    private var pauses: [ClosedRange<Int64>] = []

    /// Finds the gaps in a member's boots, oldest first. `newest` is the moment of the history's last event.
    /// `isComplete` means that the traces come from the simulator, which has one clock and loses no events.
    init(_ bootIndexes: some Collection<Int>, in history: CausalHistory, newest: Int64, isComplete: Bool) {
        let millisecond: Int64 = 1_000_000
        if isComplete {
            maxMessageDelay = 4 * millisecond
            clockError = 0
            flushDelay = 0
        } else {
            maxMessageDelay = 1000 * millisecond
            clockError = 50 * millisecond
            flushDelay = 50 * millisecond
        }
        guard history.hasTimes else { return }

        var completeUntil = Int64.min
        var previousBootEnd = Int64.min
        for bootIndex in bootIndexes {
            let boot = history.boots[bootIndex]
            guard let first = boot.events.first, let last = boot.events.last else { continue }

            // Events and boots are both numbered from 1, so a higher first number means that something is missing.
            let lacksEarlierEvents = history.sequences[first] > 1
            let lacksEarlierBoots = previousBootEnd == .min && boot.epoch.rawValue > 1
            if lacksEarlierEvents || lacksEarlierBoots { addGap(from: previousBootEnd, to: history.moments[first]) }
            previousBootEnd = history.moments[last]

            addGaps(within: boot.events, in: history)
            let pausedSince = addPauses(within: boot.events, in: history)

            if history.isProcessExit(last) {
                // A member that's down has nothing to record, and a restart would have flushed its first event at once.
                addGapIfCrashed(first: first, last: last, in: history)
                completeUntil = .max
            } else if let pausedSince {
                completeUntil = pausedSince
            } else {
                // A real member may have more events in its buffer. A simulated one has simply done nothing since.
                completeUntil = isComplete ? newest : history.moments[last]
            }
        }
        if completeUntil < .max { addGap(from: min(completeUntil, newest), to: .max) }
    }

    private mutating func addGap(from start: Int64, to end: Int64) {
        gaps.append(min(start, end)...end)
    }

    /// Adds a gap wherever a boot skips sequence numbers, or has a `Gap` event to say that events were dropped.
    private mutating func addGaps(within events: Range<Int>, in history: CausalHistory) {
        for event in events.dropFirst() where history.sequences[event] != history.sequences[event - 1] &+ 1 {
            addGap(from: history.moments[event - 1], to: history.moments[event])
        }
        for event in history.events(of: EventKinds(Gap.kind), in: events) {
            let previous = max(events.lowerBound, event - 1)
            addGap(from: history.moments[previous], to: history.moments[event])
        }
    }

    /// Adds a boot's completed pauses. If the boot ends during a pause, returns when that pause began.
    private mutating func addPauses(within events: Range<Int>, in history: CausalHistory) -> Int64? {
        var pausedSince: Int64?
        for event in history.events(of: EventKinds(FaultInjected.kind), in: events) {
            guard let fault = history.payload(FaultInjected.self, at: event)?.fault else { continue }
            if fault == .pause, pausedSince == nil {
                pausedSince = history.moments[event]
            } else if fault == .resume, let start = pausedSince {
                pauses.append(start...max(start, history.moments[event]))
                pausedSince = nil
            }
        }
        return pausedSince
    }

    /// Adds a gap for the buffered events that a crash lost. `first` is the boot's first event, `last` its exit.
    private mutating func addGapIfCrashed(first: Int, last: Int, in history: CausalHistory) {
        guard flushDelay > 0, !history.isGracefulStop(last) else { return }
        let lastRecorded = history.moments[max(first, last - 1)]
        let crash = history.moments[last]

        // A crash whose time is unknown has the previous event's timestamp, but may have been up to one flush later.
        let end = crash > lastRecorded ? crash : max(lastRecorded, lastRecorded &+ flushDelay)
        addGap(from: lastRecorded, to: end)
    }

    /// Whether the trace shows what the member did at a moment, allowing for clock error.
    func covers(_ moment: Int64) -> Bool { covers(moment, for: clockError) }

    /// Whether the trace shows everything that the member did for `duration`, starting at `moment`.
    func covers(_ moment: Int64, for duration: Int64) -> Bool {
        // A paused member only receives its messages once it resumes, so the duration starts over at that point. We
        // keep the original start, because a message may also have arrived before the pause.
        var end = max(moment, moment &+ duration)
        for pause in pauses where pause.overlaps(moment...end) { end = max(end, pause.upperBound &+ duration) }

        let start = moment &- clockError
        return !gaps.contains { $0.overlaps(start...end) }
    }
}
