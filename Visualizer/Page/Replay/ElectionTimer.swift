// ElectionTimer.swift: follows one member's election timer through its trace.
//
// The ring draws the timer as an arc that runs down, and viewers use it to guess who'll campaign first. A trace records
// each random timeout, but not each time that the timer restarts, because that would double the cost of tracing a
// heartbeat. We deduce the restarts from the events that Elections.swift emits at the same points.
//
// A wrong arc is worse than none, so we don't guess. The timeout is unknown in these cases:
//
//     after a start           Raft draws its first timeout before it has a trace.
//     in an early election    The member skips part of its timeout (EarlyElections.swift), without recording how much.
//     after a gap             One of the lost events may have drawn a new timeout.
//     without a tick length   Timeouts are counted in ticks, and some traces don't say how long those are.
//
// READ NEXT  HeadlineRows.swift

import History
import Identifiers
import Trace

struct ElectionTimer: Sendable {
    private var tickMilliseconds = 0
    private var timeoutTicks = 0
    private var isElectingEarly = false

    /// How long the timer runs once it has restarted, or nil if we don't know.
    var timeoutMilliseconds: Int? {
        let (milliseconds, overflows) = timeoutTicks.multipliedReportingOverflow(by: tickMilliseconds)
        return milliseconds > 0 && !overflows && !isElectingEarly ? milliseconds : nil
    }

    /// Takes note of the member's next event. `replica` must already include it.
    mutating func apply(_ event: Event, _ replica: Replica) {
        switch event {
        case .memberStarted(let started):
            self = ElectionTimer()
            tickMilliseconds = started.tickMilliseconds
        case .timeoutDrawn(let drawn): timeoutTicks = drawn.ticks
        case .gap: timeoutTicks = 0
        // A follower only forgets its leader in this way when it has been told that the leader failed.
        case .leaderKnown(let known) where known.leader == .none: isElectingEarly = true
        default: break
        }
        if replica.leader != .none { isElectingEarly = false }
    }

    /// Whether a member restarts its timer at this event.
    static func restarts(at event: Event, _ replica: Replica) -> Bool {
        switch event {
        case .timeoutDrawn, .timeoutFired: true
        // A member that steps down draws its timeout before it reports its new role.
        case .roleChanged(let changed): changed.role == .follower
        case .voteDecided(let vote): vote.granted && !vote.pre
        case .raftMessageReceived(let received):
            [.app, .heartbeat, .snap].contains(received.message.type) && received.message.term >= replica.term
        default: false
        }
    }
}
