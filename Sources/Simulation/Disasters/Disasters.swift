// Disasters.swift: what goes wrong without one rule, in as few steps as possible. START HERE.
//
// A random run of the simulator proves that a mistake matters, but it has thousands of events, and no reader learns
// from it why. This module looks for a run that fits on one page:
//
//     SafetyRule     switches one rule off, with a flaw of Raft or of the member
//     Adversary      invents short runs, until a client gets a reply that turns out to be false
//     Shrinking      deletes steps while that still happens
//     Storytelling   puts the rest into words, next to the same steps with the rule
//
// A run is a list of steps (RunStep.swift), and nothing happens between them (SteppedCluster.swift). The members are
// those of the server. Only the client judges a run, by the replies that it gets (TrustingClient.swift).
//
// The result is small, but not proven to be the smallest: no single step and no pair of steps can be deleted from it.
// The search counts runs instead of seconds, so a seed leads to the same disaster on every machine.
//
// SHOWN BY   test_disasters.py
// READ NEXT  SafetyRule.swift

package import Simulation

/// Steps that deceive a client without a rule, and do not with it.
package struct Disaster {
    package let rule: SafetyRule
    /// The number of members.
    package let size: Int
    /// The last one is `RunStep.end`.
    let steps: [RunStep]
    /// The first step that has another result with the rule.
    package let fork: Int
    let harm: Harm

    package var stepCount: Int { steps.count }

    /// Nil unless these steps are a disaster that a picture can explain. The last step stands for many messages,
    /// so the promise, the difference that the rule makes, and every election have to come before it.
    init?(_ rule: SafetyRule, size: Int, steps: [RunStep]) {
        let flawed = SteppedCluster(rule, isKept: false, size: size, after: steps)
        guard let harm = flawed.client.harm, harm.promisedAt < steps.count - 1, !flawed.hasJustElected
        else { return nil }
        let correct = SteppedCluster(rule, isKept: true, size: size, after: steps)
        if correct.client.harm != nil {
            fatalError("these steps deceive the client although all rules are on: \(steps)")
        }
        guard let fork = flawed.firstDifference(from: correct), fork < steps.count - 1 else { return nil }
        self.rule = rule
        self.size = size
        self.steps = steps
        self.fork = fork
        self.harm = harm
    }

    /// Searches clusters of one, two and three members, in this order. Nil if no run harms the client.
    package static func search(without rule: SafetyRule, seed: UInt64) -> Disaster? {
        for (size, maxRuns) in [(1, 40), (2, 150), (3, 20_000)] {
            var adversary = Adversary(rule, size: size, seed: seed)
            guard var best = adversary.findDisaster(within: maxRuns)?.shortened() else { continue }
            // Shrinking ends in a local minimum. The longer that is, the more other disasters are worth a try.
            var attempts = 0
            while attempts < best.stepCount - 4 {
                attempts += 1
                guard let other = adversary.findDisaster(within: 120)?.shortened() else { continue }
                if other.cost < best.cost { best = other }
            }
            return best.polished()
        }
        return nil
    }

    /// Repeats the run, and records the events of its members.
    package func trace(keepingRule: Bool) -> ClusterTrace {
        let trace = ClusterTrace()
        _ = SteppedCluster(rule, isKept: keepingRule, size: size, after: steps, tracingTo: trace)
        return trace
    }
}
