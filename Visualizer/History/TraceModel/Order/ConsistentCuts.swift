// ConsistentCuts.swift: the state of all members at one moment.
//
// Machines don't share a clock, so "the state of the cluster at 12:00:00" isn't well defined. What we can define is a
// cut, which divides each lane (the events from one boot of one member) into a past and a future. A cut is consistent
// if it contains no effect without its cause, so every message received before the cut was also sent before it. An
// observer who could see all the members at once would only ever see consistent cuts.
//
//     n1    1 ---> 2 ---> 3 -|-> 4             this cut is consistent: the message sent at 3 is in flight
//                          \
//     n2    1 ---> 2 -|-----> 3 ---> 4
//
// Any prefix of the history's causal order is a consistent cut, so it's a state that the cluster could have been in.
//
// To get that state, we replay each member's events up to the cut. `Replica` replays the Raft events, and `Keyspace`
// replays the changes to keys.
//
// RULES    TraceModel-U1  `state(at:)` replays no effect without its cause.
// READ NEXT  Replica.swift

package import Identifiers
package import Trace

/// A point in the history, given by how far each lane has advanced.
package struct Cut: Hashable, Sendable {
    /// For each lane, the index just past the last event that the cut includes.
    package var ends: [Int]
}

/// The state of all members at a cut.
package struct ClusterState: Hashable, Sendable {
    /// Each member's Raft state: role, term, log, commit and applied index, and a leader's progress for each follower.
    package internal(set) var replicas: [MemberID: Replica] = [:]
    /// Each member's key-value store.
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
    /// The cut that includes the first `count` events in the causal order.
    package func cut(prefix count: Int) -> Cut {
        var ends = lanes.map(\.events.lowerBound)
        for event in order.prefix(count) {
            let lane = self.lane(of: Int(event))
            ends[lane] = max(ends[lane], Int(event) + 1)
        }
        return Cut(ends: ends)
    }

    /// The cut that includes every event.
    package var finalCut: Cut { Cut(ends: lanes.map(\.events.upperBound)) }

    /// Whether every effect in the cut has its cause in the cut.
    package func isConsistent(_ cut: Cut) -> Bool { consistentPart(of: cut) == cut }

    /// The largest consistent cut that's contained in `cut`.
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
