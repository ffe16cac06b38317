// ConsistentCuts.swift: the state of all members at one moment.
//
// Machines share no clock, so "the state of the cluster at 12:00:00" is not well defined. What can be defined is a
// CUT: for each lane, how many of its events are included. A cut is CONSISTENT if it contains no effect without its
// cause: every message received inside the cut was also sent inside it. An observer who could see all members at once
// could only ever see consistent cuts.
//
//     n1    1 ---> 2 ---> 3 -|-> 4             the cut | is consistent: the message sent at 3 is in flight
//                          \ |
//     n2    1 ---> 2 --|->  3 '--> 4
//
// Any prefix of `order` is a consistent cut, so it is a state that the cluster may have been in.
//
// To get the STATE AT A CUT, the events of each member are replayed up to the cut. `Replica` replays Raft's events
// and `Keyspace` replays changes of keys.
//
// RULES    TraceModel-U1  `state(at:)` replays no effect without its cause.
// READ NEXT  Replica.swift

package import Identifiers
package import Trace

/// How much of each lane is included.
package struct Cut: Hashable, Sendable {
    /// For each lane, the position after the last event that is included.
    package var ends: [Int]
}

/// The state of all members at a cut.
package struct ClusterState: Hashable, Sendable {
    /// Each member's Raft state: role, term, log, commit and applied index, and a leader's progress for each follower.
    package internal(set) var replicas: [MemberID: Replica] = [:]
    package internal(set) var keyspaces: [MemberID: Keyspace] = [:]

    package init() {}

    /// Applies the next event of a member. Events of one member must be applied in order; events of different members
    /// can be interleaved in any way.
    package mutating func apply(_ record: TraceRecord) {
        replicas[record.member, default: Replica(record.member)].apply(record.event)
        keyspaces[record.member, default: Keyspace()].apply(record.event)
    }
}

extension CausalHistory {
    /// The first `count` events of the causal order.
    package func cut(prefix count: Int) -> Cut {
        var ends = lanes.map(\.events.lowerBound)
        for event in order.prefix(count) {
            let lane = self.lane(of: Int(event))
            ends[lane] = max(ends[lane], Int(event) + 1)
        }
        return Cut(ends: ends)
    }

    /// All events.
    package var finalCut: Cut { Cut(ends: lanes.map(\.events.upperBound)) }

    /// Whether every effect in the cut has its cause in the cut.
    package func isConsistent(_ cut: Cut) -> Bool { consistentPart(of: cut) == cut }

    private func consistentPart(of cut: Cut) -> Cut {
        // End each lane just before its first event whose cause is outside the cut. That can remove the causes of
        // events in other lanes, so repeat until nothing changes.
        var trimmed = cut
        var previous: Cut
        repeat {
            previous = trimmed
            for (laneIndex, lane) in lanes.enumerated() {
                let included = lane.events.lowerBound..<trimmed.ends[laneIndex]
                if let effect = included.first(where: { hasDependency($0, outside: trimmed) }) {
                    trimmed.ends[laneIndex] = effect
                }
            }
        } while trimmed != previous
        return trimmed
    }

    private func hasDependency(_ event: Int, outside cut: Cut) -> Bool {
        let dependency = Int(dependencies[event])
        return dependency >= 0 && dependency >= cut.ends[lane(of: dependency)]
    }

    /// Replays the events up to a cut, and returns the resulting state of every member.
    package func state(at requestedCut: Cut) -> ClusterState {
        // Even a prefix of `order` can be inconsistent. If a corrupt trace has lost the end of a pause, that member's
        // later events get moved after their effects (DisplayOrder.swift). So we trim the cut first (TraceModel-U1).
        let cut = consistentPart(of: requestedCut)

        var state = ClusterState()
        for (lane, end) in zip(lanes, cut.ends) {
            for event in lane.events.lowerBound..<end { state.apply(record(at: event)) }
        }
        return state
    }
}
