// EventQueue.swift: the event queue, which doubles as the simulation's clock.
//
// A discrete-event simulation never waits for a real clock. It keeps future events in a queue, takes the earliest one,
// jumps straight to its time and handles it, which may schedule more events. Idle time costs nothing, so simulated
// hours pass as quickly as their events can be computed.
//
//     queue:    t=100 n1 ticks | t=103 message 7 arrives at n2 | t=110 n2's fsync completes | ...
//                    ^ pop it, now = 100
//
// RULES      Simulation-G1  Events can't be scheduled in the past, so time never runs backward.
//            Simulation-G2  Simultaneous events run in the order they were scheduled, so a seed produces the same run
//                           on every machine.
// COST       Scheduling is a linear search and an array insertion. A cluster has at most a few hundred pending events.
// READ NEXT  Network.swift

/// Future events, ordered by time.
package struct EventQueue<Event> {
    /// Sorted from latest to earliest, because removing the last element of an array is cheap.
    private var events: [(time: Int, event: Event)] = []
    /// The current time, in milliseconds.
    package private(set) var now = 0

    package init() {}

    package var isEmpty: Bool { events.isEmpty }

    /// Schedules an event for `delay` milliseconds from now.
    package mutating func schedule(_ event: Event, after delay: Int) {
        precondition(delay >= 0, "Simulation-G1: planned \(-delay) before now")

        // The array is consumed from the end. Inserting in front of any events with the same time makes this one run
        // after them (Simulation-G2).
        let time = now + delay
        let position = events.firstIndex { $0.time <= time } ?? events.endIndex
        events.insert((time, event), at: position)
    }

    /// Removes and returns the next event, and advances the clock to its time. If nothing is due by `limit`, advances
    /// the clock to `limit` and returns nil.
    package mutating func popNext(until limit: Int) -> Event? {
        guard let next = events.last, next.time <= limit else {
            now = max(now, limit)
            return nil
        }
        now = next.time
        return events.removeLast().event
    }
}
