// Stage.swift: the nine stages of the course, and the basic test scenarios for each.
//
// Students build their Raft one feature at a time. Each stage is tested with all the faults and client requests of the
// earlier stages, plus its own.
//
// Scenarios are lists of steps (CourseSteps.swift) in which members are numbered from 1. The ones here start with three
// voters, n1 to n3, and use the keys "a" and "b".
//
// READ NEXT  CourseSteps.swift

/// A stage of the course. Its raw value is the number that students see.
package enum Stage: Int, CaseIterable, Comparable, Sendable {
    case elections = 1
    case replication, persistence, repair, snapshots, reads, membership, store, retries

    package static func < (left: Stage, right: Stage) -> Bool { left.rawValue < right.rawValue }

    /// The starting points for the exhaustive search, which tries every ordering of the next few steps. Each one stops
    /// while messages for this stage's feature are in flight.
    var searchPrefixes: [[Step]] {
        let election = elect(1)
        let put = Step.request(.put("a"), at: 1)
        switch self {
        case .elections: return [[.timeout(1)], [.timeout(1), .timeout(2)]]
        case .replication: return [election + [put, put]]
        case .persistence: return [[.timeout(1), .timeout(2)], election + [put]]
        case .repair: return [election + [put, .timeout(2)]]
        case .snapshots:
            let missedPut: [Step] = [.partition([3]), put, .deliverAll, .partition([])]
            return [election + missedPut + [.heartbeat(1), .compact(1), .heartbeat(1)]]
        case .reads: return [election + [put, .request(.get("a"), at: 1)]]
        case .membership: return [election + [.request(.addOrRemove(3), at: 1)]]
        case .store: return [election + [.request(.watch("a", back: 1), at: 2), put]]
        case .retries: return [election + [put, .request(.retryPut(back: 1), at: 1)]]
        }
    }

    /// A short demonstration of the stage's feature, with no unlucky timing. It's the stage's first test, and the
    /// course pages draw it as the stage's goal.
    var basicRun: [Step] { elect(1) + basicRunAfterElection.joined() }

    /// What happens in the basic run once n1 is the leader.
    private var basicRunAfterElection: [[Step]] {
        let putA = ClientCall.put("a")
        let putB = ClientCall.put("b")
        let heal: [Step] = [.partition([])]
        switch self {
        case .elections:
            // n2 replaces an unreachable leader, which steps down when it's reconnected.
            return [isolate(1), elect(2), heal, heartbeat(2)]
        case .replication:
            // n3 misses a put and catches up.
            return [send(putA, to: 1), isolate(3), send(putB, to: 1), heal, heartbeat(1), heartbeat(1)]
        case .persistence:
            // A put survives a crash of the whole cluster.
            return [send(putA, to: 1), [.crash(1), .crash(2), .crash(3)], elect(2), send(putB, to: 2), heartbeat(2)]
        case .repair:
            // A new leader overwrites the old leader's uncommitted entries.
            return [isolate(1), send(putA, to: 1), send(putA, to: 1), elect(2), send(putB, to: 2), heal, heartbeat(2)]
        case .snapshots:
            // n3 needs entries that the leader has compacted away.
            return [isolate(3), send(putA, to: 1), send(putB, to: 1), [.compact(1)], heal, heartbeat(1)]
        case .reads:
            // A replaced leader must not serve its stale value.
            return [isolate(1), elect(2), send(putA, to: 2), send(.get("a"), to: 1), send(.get("a"), to: 2)]
        case .membership:
            // The leader adds n4 and removes itself, and n4 takes over.
            return [send(.addOrRemove(4), to: 1), send(.addOrRemove(1), to: 1), elect(4)]
        case .store:
            // A watch receives a past and a new change, and a get reads an old revision.
            return [
                send(putA, to: 1), send(.watch("a", back: 1), to: 2), send(putA, to: 1),
                send(.get("a", back: 2), to: 1),
            ]
        case .retries:
            // A client retries a committed put on a new leader.
            return [send(putA, to: 1), [.crash(1)], elect(2), send(.retryPut(back: 1), to: 2)]
        }
    }

    private func elect(_ member: Int) -> [Step] { [.timeout(member), .deliverAll] }
    private func heartbeat(_ member: Int) -> [Step] { [.heartbeat(member), .deliverAll] }
    private func isolate(_ member: Int) -> [Step] { [.partition([member])] }
    private func send(_ call: ClientCall, to member: Int) -> [Step] { [.request(call, at: member), .deliverAll] }
}
