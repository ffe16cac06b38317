// DisasterShrinker.swift: deleting the steps that a disaster does not need.
//
// Each attempt changes some steps and runs them again, with the rule and without it. If that is still a disaster, the
// change stays. Simulation/RandomRuns/Shrinker.swift deletes stretches and pairs of steps. This file also looks for
//
//     detours       an election and what follows it, while two members change places in all later steps. This finds
//                   that the first leader could have done what the elected one did
//     shortcuts     up to four steps, replaced by the arrival of one message that was lost
//     pauses        the pause of a member while time passes
//
// READ NEXT  SavedSteps.swift

import Identifiers
import RaftMessages
import Simulation

extension Disaster {
    /// What shrinking minimizes: first the number of steps, and then the number of faults.
    var cost: (Int, Int) { (steps.count, steps.count(where: \.isFault)) }

    /// The last step, `RunStep.end`, is never deleted.
    private var shrinker: Shrinker<Disaster, RunStep> {
        Shrinker(steps: { $0.steps.dropLast() }, attempt: { Disaster(rule, size: size, steps: $0 + [.end]) })
    }

    /// Deletes neighboring steps until none can be deleted.
    func shrunk() -> Disaster {
        let best = shrinker.removingChunks(self, [(16, 4), (8, 4), (6, 1), (4, 1), (3, 1), (2, 1), (1, 1)])
        return best.steps.count < steps.count ? best.shrunk() : best
    }

    /// Simplifies the run in all the ways that this file knows. That takes many runs, so only the best disaster is
    /// polished.
    func minimized() -> Disaster {
        let simpler = withoutPause() ?? withoutElection() ?? withShortcut() ?? shrinker.removingPair(self)
        return simpler?.shrunk().minimized() ?? self
    }

    private func withoutPause() -> Disaster? {
        for position in steps.indices {
            guard case .wait(paused: _?) = steps[position] else { continue }
            if let simpler = replacing(position..<(position + 1), by: .wait(paused: nil)) { return simpler }
        }
        return nil
    }

    private func withShortcut() -> Disaster? {
        let cluster = SteppedCluster(rule, keepingRule: false, size: size, after: [])
        for first in steps.indices.dropLast(2) {
            for position in cluster.inFlight.indices.suffix(5) {
                for end in (first + 2)...min(first + 4, steps.count - 1) {
                    if let shorter = replacing(first..<end, by: cluster.delivery(at: position)) { return shorter }
                }
            }
            cluster.perform(steps[first])
        }
        return nil
    }

    private func withoutElection() -> Disaster? {
        for first in steps.indices {
            guard case .timeout(let elected) = steps[first] else { continue }
            for other in (1...UInt64(size)).map(MemberID.init(rawValue:)) where other != elected {
                for end in (first + 1)..<steps.count {
                    let rest = steps[end...].map { $0.swappingMembers(elected, other) }
                    if let shorter = Disaster(rule, size: size, steps: steps[..<first] + rest) { return shorter }
                }
            }
        }
        return nil
    }

    private func replacing(_ range: Range<Int>, by step: RunStep) -> Disaster? {
        Disaster(rule, size: size, steps: steps[..<range.lowerBound] + [step] + steps[range.upperBound...])
    }
}

extension RunStep {
    /// The same step after two members have changed places.
    fileprivate func swappingMembers(_ one: MemberID, _ other: MemberID) -> RunStep {
        func swapped(_ id: MemberID) -> MemberID { id == one ? other : id == other ? one : id }
        return switch self {
        case .timeout(let id): .timeout(swapped(id))
        case .heartbeat(let id): .heartbeat(swapped(id))
        case .deliver(let type, let from, let to, let age): .deliver(type, from: swapped(from), to: swapped(to), age: age)
        case .request(.remove(let removed), let id): .request(.remove(swapped(removed)), at: swapped(id))
        case .request(let call, let id): .request(call, at: swapped(id))
        case .hang(let id): .hang(swapped(id))
        case .crash(let id): .crash(swapped(id))
        case .wait(let paused): .wait(paused: paused.map(swapped))
        case .repeatSnapshot, .end: self
        }
    }
}
