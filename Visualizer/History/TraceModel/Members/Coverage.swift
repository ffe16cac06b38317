// Coverage.swift: the times for which a member's trace is missing.
//
// A diagram may conclude something from the absence of an event: a message that is not in the receiver's trace was
// lost. This is wrong if the event was merely not recorded:
//
//     n1   |<- deleted ->|--------------------|<- file missing ->|------------|<- not written yet
//     n2   |-----------------------------------x <- its last events are lost   |-----------------
//                                              killed                          started again
//
// A member writes its events to its file every 20 ms, and a busy one later. What it had not written when it was killed
// is lost.
//
// A PAUSED process receives at its end what arrived meanwhile, so the time of a message that waits for it begins then.
//
// WITHOUT TIMES, only members without a trace are unknown, because then the length of a gap means nothing.
//
// READ NEXT  ConsistentCuts.swift

import Identifiers
import Trace

/// For which times the trace of one member is complete.
struct Coverage: Sendable {
    /// How long a message to this member can take, in nanoseconds. Longer delays end with a broken connection.
    let maxMessageDelay: Int64
    /// How long a turn of a member can take. Messages leave at its end.
    static let maxTurnDuration: Int64 = 200_000_000
    /// How long events can wait in memory before they are written to the file.
    private let writing: Int64
    /// How much the times of two members can differ for the same moment.
    let clockError: Int64

    /// Moments without a record, as `CausalHistory.moments` measures them.
    private var gaps: [ClosedRange<Int64>] = []
    private var pauses: [ClosedRange<Int64>] = []

    /// `newest` is the moment of the last event of any member. With `isComplete`, the traces are those of the
    /// simulator, whose messages take a few milliseconds.
    init(_ lanes: some Collection<Int>, in history: CausalHistory, newest: Int64, isComplete: Bool) {
        (maxMessageDelay, writing, clockError) =
            isComplete ? (4_000_000, 0, 0) : (1_000_000_000, 50_000_000, 50_000_000)
        guard history.hasTimes else { return }
        var end = Int64.min
        var latest = Int64.min
        for lane in lanes.map({ history.lanes[$0] }) {
            guard let first = lane.events.first, let last = lane.events.last else { continue }
            // Earlier events may be missing, or the first runs.
            if history.sequences[first] > 1 || latest == .min && lane.epoch.rawValue > 1 {
                gaps.append(min(latest, history.moments[first])...history.moments[first])
            }
            latest = history.moments[last]
            add(lane.events, in: history, &end)
        }
        // A member that is down receives nothing, and its next run begins with an event that is written at once.
        if end < .max { gaps.append(min(end, newest)...Int64.max) }
    }

    /// Adds one run of the member. `end` is the moment up to which its trace is known to be complete.
    private mutating func add(_ events: Range<Int>, in history: CausalHistory, _ end: inout Int64) {
        guard let first = events.first, let last = events.last else { return }
        let moments = history.moments
        for event in events.dropFirst() where history.sequences[event] != history.sequences[event - 1] &+ 1 {
            gaps.append(min(moments[event - 1], moments[event])...moments[event])
        }
        var paused: Int64?
        for event in events {
            if history.payload(Gap.self, at: event) != nil {
                gaps.append(min(moments[max(first, event - 1)], moments[event])...moments[event])
            } else if let fault = history.payload(FaultInjected.self, at: event)?.fault {
                if fault == .pause { paused = paused ?? moments[event] }
                guard let since = paused, fault == .resume else { continue }
                pauses.append(since...max(since, moments[event]))
                paused = nil
            }
        }
        // The simulator records everything, so a member without further events has done nothing.
        end = paused ?? (writing > 0 ? moments[last] : .max - 1)
        guard history.isProcessExit(last) else { return }
        // While the member is down, nothing is missing. The simulator records the last events before a crash, too.
        if writing > 0, history.payload(MemberStopped.self, at: last) == nil {
            let known = moments[max(first, last - 1)]
            // A crash that was only inferred has the time of the event before it.
            gaps.append(known...(moments[last] > known ? moments[last] : max(known, known &+ writing)))
        }
        end = Int64.max
    }

    /// Whether the trace shows what the member did at a moment.
    func covers(_ moment: Int64) -> Bool { covers(moment, for: clockError) }

    /// Whether the trace shows everything that the member did from a moment on, for a time in nanoseconds.
    func covers(_ moment: Int64, for time: Int64) -> Bool {
        var end = max(moment, moment &+ time)
        // The message may arrive before the pause, too.
        for pause in pauses where pause.overlaps(moment...end) { end = max(end, pause.upperBound &+ time) }
        return !gaps.contains { $0.overlaps(moment &- clockError...end) }
    }
}
