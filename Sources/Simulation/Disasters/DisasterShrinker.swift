// DisasterShrinker.swift: simplifies a disaster by removing the steps it doesn't need.
//
// A failing run found by random search is full of irrelevant steps. We shrink it by trial and error: edit the steps,
// replay them with the rule off and on, and keep the edit if the result is still a `Disaster`.
//
// The generic `Shrinker` deletes chunks and pairs of steps. This file adds three edits that need to know what the steps
// mean: unpausing a member, skipping an election, and replacing several steps with a single message delivery.
//
// READ NEXT  SavedSteps.swift

import Identifiers
import RaftMessages
import Simulator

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

    /// A shrinker that may delete any step except the final `RunStep.end`.
    private var shrinker: Shrinker<Disaster, RunStep> {
        Shrinker(steps: { $0.steps.dropLast() }, attempt: { Disaster(rule, size: size, steps: $0 + [.end]) })
    }

    /// Deletes chunks of consecutive steps until no more can be deleted.
    func shrunk() -> Disaster {
        let best = shrinker.removingChunks(self, Self.chunkPasses)
        return best.steps.count < steps.count ? best.shrunk() : best
    }

    /// Applies every kind of edit until none succeeds. This takes many replays, so the search only does it for its best
    /// disaster.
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

    /// Tries to remove a fault by letting a paused member keep running during a wait.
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

    /// Tries to replace a few consecutive steps with the delivery of one message that's already in flight. For example,
    /// delivering a lost append can save the exchange that led to resending it.
    private func withShortcut() -> Disaster? {
        // Replay the run as we go, to know which messages are in flight before each step.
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

    /// Replaces a range of steps with one step. Returns nil if that's no longer a disaster.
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
        case .request(.add(let added), let id): .request(.add(swapped(added)), at: swapped(id))
        case .request(.remove(let removed), let id): .request(.remove(swapped(removed)), at: swapped(id))
        case .request(let call, let id): .request(call, at: swapped(id))
        case .hang(let id): .hang(swapped(id))
        case .crash(let id): .crash(swapped(id))
        case .tear(let id): .tear(swapped(id))
        case .wait(let paused): .wait(paused: paused.map(swapped))
        case .repeatSnapshot, .end: self
        }
    }
}
