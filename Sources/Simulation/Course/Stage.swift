// Stage.swift: the stages of the course, the steps of a run, and the goal of each stage.
//
// A stage has all faults and requests of the earlier ones, and adds its own. Its goal is a short run without bad luck,
// which is the first test of the stage and the diagram on its page.
//
// READ NEXT  StudentProtocol.swift

package enum Stage: Int, CaseIterable, Comparable, Sendable {
    case elections = 1
    case replication, persistence, repair, snapshots, reads, membership, store, retries

    package static func < (left: Stage, right: Stage) -> Bool { left.rawValue < right.rawValue }

    /// The moments from which all orders of the next steps are tried. Each has messages of the feature in flight.
    var searchPrefixes: [[Step]] {
        let (led, put): ([Step], Step) = ([.timeout(1), .deliverAll], .request(.put("a"), at: 1))
        return switch self {
        case .elections: [[.timeout(1)], [.timeout(1), .timeout(2)]]
        case .replication: [led + [put, put]]
        case .persistence: [[.timeout(1), .timeout(2)], led + [put]]
        case .repair: [led + [put, .timeout(2)]]
        case .snapshots:
            [led + [.partition([3]), put, .deliverAll, .partition([]), .heartbeat(1), .compact(1), .heartbeat(1)]]
        case .reads: [led + [put, .request(.get("a"), at: 1)]]
        case .membership: [led + [.request(.addOrRemove(3), at: 1)]]
        case .store: [led + [.request(.watch("a", back: 1), at: 2), put]]
        case .retries: [led + [put, .request(.retryPut(back: 1), at: 1)]]
        }
    }

    var basicRun: [Step] {
        func elect(_ member: Int) -> [Step] { [.timeout(member), .deliverAll] }
        func beat(_ member: Int) -> [Step] { [.heartbeat(member), .deliverAll] }
        func send(_ call: ClientCall, to member: Int) -> [Step] { [.request(call, at: member), .deliverAll] }
        let a = ClientCall.put("a")
        let b = ClientCall.put("b")
        let parts: [[Step]] =
            switch self {
            case .elections: [[.partition([1])], elect(2), [.partition([])], beat(2)]
            case .replication: [send(a, to: 1), [.partition([3])], send(b, to: 1), [.partition([])], beat(1), beat(1)]
            case .persistence: [send(a, to: 1), [.crash(1), .crash(2), .crash(3)], elect(2), send(b, to: 2), beat(2)]
            case .repair:
                [
                    [.partition([1])], send(a, to: 1), send(a, to: 1), elect(2), send(b, to: 2), [.partition([])],
                    beat(2),
                ]
            case .snapshots:
                [[.partition([3])], send(a, to: 1), send(b, to: 1), [.compact(1), .partition([])], beat(1)]
            case .reads: [[.partition([1])], elect(2), send(a, to: 2), send(.get("a"), to: 1), send(.get("a"), to: 2)]
            case .membership: [send(.addOrRemove(4), to: 1), send(.addOrRemove(1), to: 1), elect(4)]
            case .store:
                [send(a, to: 1), send(.watch("a", back: 1), to: 2), send(a, to: 1), send(.get("a", back: 2), to: 1)]
            case .retries: [send(a, to: 1), [.crash(1)], elect(2), send(.retryPut(back: 1), to: 2)]
            }
        return elect(1) + parts.joined()
    }
}

/// Nothing happens between two steps: a message arrives, and a timer fires, only if a step says so.
enum Step: Equatable {
    case timeout(Int)
    case heartbeat(Int)
    /// The newest message of this kind arrives, or the one that is `age` messages older, even if it has arrived before.
    /// The receiver may crash when only some of its effects have been executed.
    case deliver(StudentMessage.Kind, from: Int, to: Int, age: Int, crashAfter: Int?)
    case request(ClientCall, at: Int)
    /// A member loses its memory, and starts again at once.
    case crash(Int)
    case compact(Int)
    /// Cuts these members off from the others, and ends the last split.
    case partition([Int])
    /// The oldest message that is on its way arrives, unless the network is split there.
    case deliverNext
    /// All messages on their way are held back. Only `deliver` can bring them now.
    case holdMessages
    /// Messages arrive in order, until none is left.
    case deliverAll
    /// Clocks run while the network stays as it is, and the side with a majority must work (QuorumPartition.swift).
    case requireProgress
    /// All faults end, clocks run, and the cluster must work again (LivenessPhase.swift).
    case livenessPhase

    /// The same delivery without its crash, or else of a newer message. Shrinking tries it in place of this step.
    var simplified: Step? {
        guard case .deliver(let kind, let from, let to, let age, let crashAfter) = self, age > 0 || crashAfter != nil
        else { return nil }
        return .deliver(kind, from: from, to: to, age: crashAfter == nil ? age - 1 : age, crashAfter: nil)
    }
}

/// What a client asks for. With `back` 1 it names the newest revision, with 2 the one before it, and with 0 none.
enum ClientCall: Equatable {
    case put(String)
    case get(String, back: Int = 0)
    case watch(String, back: Int)
    case addOrRemove(Int)
    /// The client of the newest put, or with `back` 2 of the one before it, sends it again.
    case retryPut(back: Int)
}
