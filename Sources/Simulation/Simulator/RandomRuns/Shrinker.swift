// Shrinker.swift: shortens a failing run by removing the steps that the failure doesn't depend on.
//
// A failing random run has hundreds of steps, and only a few of them matter. The shrinker removes some steps and
// replays the rest. If the run still fails, it carries on from that shorter run. As in Zeller's delta debugging, the
// attempts go from coarse to fine:
//
//     chunks    consecutive steps, first many and then fewer: a whole election, or a message and its reply
//     pairs     any two steps, such as a put and, much later, the message that replicates it
//
// The Disasters and StudentRaft modules use this, and add simplifications that depend on what their steps mean.
//
// SHOWN BY  ShrinkerTests

/// Shrinks any kind of run that can be replayed from a list of steps.
package struct Shrinker<Run, Step> {
    private let steps: (Run) -> [Step]
    private let attempt: ([Step]) -> Run?

    /// `steps` returns a run's removable steps. `attempt` replays a list of steps, and returns the resulting run if it
    /// still fails in the same way, or nil if it doesn't.
    package init(steps: @escaping (Run) -> [Step], attempt: @escaping ([Step]) -> Run?) {
        self.steps = steps
        self.attempt = attempt
    }

    /// Returns the shortest failing run it finds. Each pass tries removing `length` consecutive steps, at positions
    /// `stride` steps apart.
    package func removingChunks(_ run: Run, _ passes: [(length: Int, stride: Int)]) -> Run {
        var shortest = run
        for pass in passes {
            // Work backward, so that a removal doesn't shift the steps we try next.
            let lastStart = steps(shortest).count - pass.length
            for start in stride(from: lastStart, through: 0, by: -pass.stride) {
                var remaining = steps(shortest)
                let end = start + pass.length
                guard end <= remaining.count else { continue }

                remaining.removeSubrange(start..<end)
                if let shorter = attempt(remaining) { shortest = shorter }
            }
        }
        return shortest
    }

    /// Tries removing each pair of steps, and returns the first run that still fails, or nil if none does. This takes a
    /// quadratic number of replays, so remove chunks first.
    package func removingPair(_ run: Run) -> Run? {
        let allSteps = steps(run)
        for second in allSteps.indices {
            for first in 0..<second {
                var remaining = allSteps
                remaining.remove(at: second)
                remaining.remove(at: first)
                if let shorter = attempt(remaining) { return shorter }
            }
        }
        return nil
    }
}
