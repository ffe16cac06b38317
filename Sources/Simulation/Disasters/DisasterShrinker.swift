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
    /// The chunk sizes to try deleting, from coarse to fine, and the distance between attempts, both in steps.
    private static let chunkPasses = [
        (length: 16, stride: 4), (length: 8, stride: 4), (length: 6, stride: 1), (length: 4, stride: 1),
        (length: 3, stride: 1), (length: 2, stride: 1), (length: 1, stride: 1),
    ]
    /// How many steps a shortcut may replace, and how many of the newest messages in flight it may choose from. Higher
    /// limits could find more shortcuts, but every combination costs a replay.
    private static let shortcutLengths = 2...4
    private static let maxShortcutMessages = 5

    /// What shrinking minimizes: first the number of steps, and then the number of faults.
    var cost: (steps: Int, faults: Int) { (steps.count, steps.count(where: \.isFault)) }

    /// The last step, `RunStep.end`, is never deleted.
    private var shrinker: Shrinker<Disaster, RunStep> {
        Shrinker(steps: { $0.steps.dropLast() }, attempt: { Disaster(rule, size: size, steps: $0 + [.end]) })
    }

    /// Deletes neighboring steps until none can be deleted.
    func shrunk() -> Disaster {
        let best = shrinker.removingChunks(self, Self.chunkPasses)
        return best.steps.count < steps.count ? best.shrunk() : best
    }

    /// Simplifies the run in all the ways that this file knows. That takes many runs, so only the best disaster is
    /// polished.
    func minimized() -> Disaster {
        guard let simpler = simplifiedOnce() else { return self }
        return simpler.shrunk().minimized()
    }

    /// Returns the result of the first edit that still leaves a disaster, or nil if there's none.
    private func simplifiedOnce() -> Disaster? {
        if let simpler = withoutPause() { return simpler }
        if let simpler = withoutElection() { return simpler }
        if let simpler = withShortcut() { return simpler }
        return shrinker.removingPair(self)
    }

    private func withoutPause() -> Disaster? {
        for position in steps.indices {
            guard case .wait(let paused) = steps[position], paused != nil else { continue }
            if let simpler = replacing(position..<(position + 1), by: .wait(paused: nil)) { return simpler }
        }
        return nil
    }

    /// Tries to skip an election, in case the previous leader could have done whatever the new one did.
    private func withoutElection() -> Disaster? {
        let members = (0..<size).map(MemberID.init(position:))
        for start in steps.indices {
            guard case .timeout(let candidate) = steps[start] else { continue }

            // Cut out the steps from the timeout to each possible end. In the steps that follow, the candidate trades
            // places with another member.
            for substitute in members where substitute != candidate {
                for end in (start + 1)..<steps.count {
                    let laterSteps = steps[end...].map { $0.swappingMembers(candidate, substitute) }
                    if let shorter = Disaster(rule, size: size, steps: steps[..<start] + laterSteps) { return shorter }
                }
            }
        }
        return nil
    }

    private func withShortcut() -> Disaster? {
        let cluster = SteppedCluster(rule, keepingRule: false, size: size, after: [])
        for start in steps.indices.dropLast(Self.shortcutLengths.lowerBound) {
            for position in cluster.inFlight.indices.suffix(Self.maxShortcutMessages) {
                let delivery = cluster.delivery(at: position)
                for length in Self.shortcutLengths where start + length < steps.count {
                    if let shorter = replacing(start..<(start + length), by: delivery) { return shorter }
                }
            }
            cluster.perform(steps[start])
        }
        return nil
    }

    private func replacing(_ range: Range<Int>, by step: RunStep) -> Disaster? {
        Disaster(rule, size: size, steps: steps[..<range.lowerBound] + [step] + steps[range.upperBound...])
    }
}

extension RunStep {
    /// Returns this step with every mention of one member replaced by the other, and vice versa.
    fileprivate func swappingMembers(_ first: MemberID, _ second: MemberID) -> RunStep {
        func swapped(_ id: MemberID) -> MemberID {
            switch id {
            case first: second
            case second: first
            default: id
            }
        }

        return switch self {
        case .timeout(let id): .timeout(swapped(id))
        case .heartbeat(let id): .heartbeat(swapped(id))
        case .deliver(let type, let from, let to, let age):
            .deliver(type, from: swapped(from), to: swapped(to), age: age)
        case .request(.remove(let removed), let id): .request(.remove(swapped(removed)), at: swapped(id))
        case .request(let call, let id): .request(call, at: swapped(id))
        case .hang(let id): .hang(swapped(id))
        case .crash(let id): .crash(swapped(id))
        case .wait(let paused): .wait(paused: paused.map(swapped))
        case .repeatSnapshot, .end: self
        }
    }
}
