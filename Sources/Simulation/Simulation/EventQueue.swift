// EventQueue.swift: the event queue, which is also the clock of the simulation.
//
// A discrete-event simulation has no running clock. Each future event is in a queue with its time. The simulator takes
// the earliest event, sets the time to that of the event, and handles it, which may add more events. Simulated hours
// pass as fast as their events can be computed.
//
//     queue:    t=100 n1 ticks | t=103 message 7 arrives at n2 | t=110 n2's disk has synced | ...
//                    ^ take it, now = 100
//
// RULES    Simulation-G1  no event is added in the past, so the time never goes back.
//          Simulation-G2  events of the same time are handled in the order in which they were added, so that equal
//              seeds lead to equal runs on every machine.
// COST     adding an event searches a sorted array and moves a part of it. A cluster has at most a few hundred events.
// READ NEXT  Network.swift

/// Future events, ordered by time.
package struct EventQueue<Event> {
    /// The next event is the last one, because removing the end of an array is cheap.
    private var events: [(time: Int, event: Event)] = []
    /// The current time, in milliseconds.
    package private(set) var now = 0

    package init() {}

    package var isEmpty: Bool { events.isEmpty }

    /// Adds an event, `delay` milliseconds from now.
    package mutating func schedule(_ event: Event, after delay: Int) {
        precondition(delay >= 0, "Simulation-G1: planned \(-delay) before now")

        let time = now + delay
        let position = events.firstIndex { $0.time <= time } ?? events.endIndex
        events.insert((time, event), at: position)
    }

    /// Removes and returns the next event, and sets the time to that of the event. If the next event is after `limit`,
    /// returns nil and sets the time to `limit`.
    package mutating func popNext(until limit: Int) -> Event? {
        guard let next = events.last, next.time <= limit else {
            now = max(now, limit)
            return nil
        }
        now = next.time
        return events.removeLast().event
    }
}
