// Disasters.swift: finds a short example of what goes wrong without a safety rule. START HERE.
//
// A random simulator run can show that a bug matters, but with thousands of events it won't teach you why. This module
// searches for a counterexample that fits on one page, which we call a disaster:
//
//     SafetyRule.swift         turns one rule off by enabling a flaw (a deliberate bug) in Raft or the member
//     Adversary.swift          generates short runs until a client gets a reply that turns out to be false
//     DisasterShrinker.swift   deletes steps as long as the failure still reproduces
//     DisasterReport.swift     describes the remaining steps, side by side with the same steps when the rule is on
//
// A run is a list of steps (RunStep.swift), and the cluster stands still between them (SteppedCluster.swift). Its
// members run the same code as the real server. Bad internal state isn't enough for a disaster: the client has to be
// able to tell from its replies that something went wrong (VerifyingClient.swift).
//
// The result is a local minimum. You can't delete any one or two of its steps, but a shorter disaster may still exist.
// The search is limited by a number of runs instead of a timeout, so a seed finds the same disaster on every machine.
//
// SHOWN BY   test_disasters.py
// READ NEXT  SafetyRule.swift

package import Simulator

/// A sequence of steps that breaks a guarantee to the client when a rule is off, but is harmless when it's on.
package struct Disaster {
    package let rule: SafetyRule
    /// The number of members.
    package let size: Int
    /// The run's steps, always ending with `RunStep.end`.
    let steps: [RunStep]
    /// The index of the first step whose outcome depends on whether the rule is on.
    package let divergenceStep: Int
    /// What the client observes going wrong when the rule is off.
    let anomaly: ClientAnomaly

    package var stepCount: Int { steps.count }

    /// Returns nil unless these steps are a disaster that a diagram can explain. The last step stands in for many
    /// messages, so the key moments must come before it: the reply that later proves false, the point where the runs
    /// with and without the rule diverge, and every election.
    init?(_ rule: SafetyRule, size: Int, steps: [RunStep]) {
        let flawed = SteppedCluster(rule, keepingRule: false, size: size, after: steps)
        let lastStep = steps.count - 1
        guard let anomaly = flawed.client.anomaly else { return nil }
        guard anomaly.guaranteedAt < lastStep, !flawed.hasJustElected else { return nil }

        // The same steps must be harmless with the rule on. If they aren't, we've found a real bug.
        let correct = SteppedCluster(rule, keepingRule: true, size: size, after: steps)
        if correct.client.anomaly != nil {
            fatalError("these steps deceive the client although all rules are on: \(steps)")
        }
        guard let divergenceStep = flawed.firstDifference(from: correct), divergenceStep < lastStep else { return nil }

        self.rule = rule
        self.size = size
        self.steps = steps
        self.divergenceStep = divergenceStep
        self.anomaly = anomaly
    }

    /// How many runs to try at each cluster size. Small clusters come first because they're easier to follow. They get
    /// few runs, since those are wasted on a rule that only matters with three members.
    private static let searchBudgets = [(size: 1, maxRuns: 40), (size: 2, maxRuns: 150), (size: 3, maxRuns: 20_000)]
    /// How many runs each attempt to find a shorter disaster may take.
    private static let maxRunsPerAlternative = 120
    /// A disaster with this many steps is short enough that we don't look for alternatives.
    private static let shortEnoughStepCount = 4

    /// Searches for a short disaster in a small cluster. Returns nil if none turns up within the budget.
    package static func search(without rule: SafetyRule, seed: UInt64) -> Disaster? {
        if rule.allows(.additionsAndTornWrites) { return Disaster(rule, savedSteps: tornCatchUp) }

        for (size, maxRuns) in searchBudgets {
            var adversary = Adversary(rule, size: size, seed: seed)
            guard var best = adversary.findDisaster(within: maxRuns)?.shrunk() else { continue }

            // Shrinking only finds a local minimum, so try other disasters too. The more steps our best one has, the
            // more attempts we make.
            var attempts = 0
            while attempts < best.stepCount - shortEnoughStepCount {
                attempts += 1
                guard let alternative = adversary.findDisaster(within: maxRunsPerAlternative)?.shrunk() else {
                    continue
                }
                if alternative.cost < best.cost { best = alternative }
            }
            return best.minimized()
        }
        return nil
    }

    /// Replays the steps with the rule on or off, and returns the members' trace events.
    package func trace(keepingRule: Bool) -> ClusterTrace {
        let trace = ClusterTrace()
        _ = SteppedCluster(rule, keepingRule: keepingRule, size: size, after: steps, tracingTo: trace)
        return trace
    }
}
