// ConsistentCuts.swift: the state of all members at one moment.
//
// Machines don't share a clock, so "the state of the cluster at 12:00:00" isn't well defined. What we can define is a
// cut, which divides the events of each boot into a past and a future. A cut is consistent if it contains no effect
// without its cause, so every message received before the cut was also sent before it. An observer who could see all
// the members at once would only ever see consistent cuts.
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
// RULES    History-U1  `state(at:)` replays no effect without its cause.
// READ NEXT  MemberLife.swift

package import Identifiers
package import Trace

/// A point in the history, given by how far each boot has advanced.
package struct Cut: Hashable, Sendable {
    /// For each boot, the index just past the last event that the cut includes.
    package var ends: [Int]
}

/// The state of all members at a cut.
package struct CutState: Hashable, Sendable {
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
        var ends = boots.map(\.events.lowerBound)
        for event in order.prefix(count) {
            let boot = self.boot(of: Int(event))
            ends[boot] = max(ends[boot], Int(event) + 1)
        }
        return Cut(ends: ends)
    }

    /// The cut that includes every event.
    package var finalCut: Cut { Cut(ends: boots.map(\.events.upperBound)) }

    /// Whether every effect in the cut has its cause in the cut.
    package func isConsistent(_ cut: Cut) -> Bool { consistentPart(of: cut) == cut }

    /// The largest consistent cut that's contained in `cut`.
    private func consistentPart(of cut: Cut) -> Cut {
        // End each boot just before its first event whose cause is outside the cut. That can remove the causes of
        // events in other boots, so repeat until nothing changes.
        var trimmed = cut
        var previous: Cut
        repeat {
            previous = trimmed
            for (bootIndex, boot) in boots.enumerated() {
                let included = boot.events.lowerBound..<trimmed.ends[bootIndex]
                if let effect = included.first(where: { hasDependency($0, outside: trimmed) }) {
                    trimmed.ends[bootIndex] = effect
                }
            }
        } while trimmed != previous
        return trimmed
    }

    private func hasDependency(_ event: Int, outside cut: Cut) -> Bool {
        let dependency = Int(dependencies[event])
        return dependency >= 0 && dependency >= cut.ends[boot(of: dependency)]
    }

    /// Replays the events up to a cut, and returns the resulting state of every member.
    package func state(at requestedCut: Cut) -> CutState {
        // Even a prefix of `order` can be inconsistent. If a corrupt trace has lost the end of a pause, that member's
        // later events get moved after their effects (DisplayOrder.swift). So we trim the cut first (History-U1).
        let cut = consistentPart(of: requestedCut)

        var state = CutState()
        for (boot, end) in zip(boots, cut.ends) {
            for event in boot.events.lowerBound..<end { state.apply(record(at: event)) }
        }
        return state
    }
}
