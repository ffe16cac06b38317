// Shrinker.swift: deletes the steps that a failure does not need.
//
// A random run that fails has hundreds of steps, of which a few matter. The shrinker deletes some and repeats the rest.
// If that still fails, the steps stay deleted. The attempts go from coarse to fine, as in Zeller's delta debugging:
//
//     stretches    many steps in a row, then fewer, then one: a whole election, or a message and its reply
//     pairs        any two steps, such as a put and, much later, the message that carries it
//
// The modules Disasters and Course use it, and add simplifications that need to know what a step means.
//
// SHOWN BY  ShrinkerTests

package struct Shrinker<Run, Step> {
    private let steps: (Run) -> [Step]
    private let attempt: ([Step]) -> Run?

    /// `steps` returns the steps of a run that may be deleted. `attempt` makes a run of any list of them, and returns
    /// it if it still fails in the same way.
    package init(steps: @escaping (Run) -> [Step], attempt: @escaping ([Step]) -> Run?) {
        self.steps = steps
        self.attempt = attempt
    }

    /// Passes once over the run for each length, and tries to delete a stretch at every `stride` steps.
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

    /// The run without the first two steps that can be deleted together; nil if no pair can.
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
