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
        var best = run
        for pass in passes {
            // From the end, so that a deletion does not move the steps that are tried next.
            for first in stride(from: steps(best).count - pass.length, through: 0, by: -pass.stride) {
                var rest = steps(best)
                guard first + pass.length <= rest.count else { continue }
                rest.removeSubrange(first..<(first + pass.length))
                best = attempt(rest) ?? best
            }
        }
        return best
    }

    /// The run without the first two steps that can be deleted together; nil if no pair can.
    package func removingPair(_ run: Run) -> Run? {
        let all = steps(run)
        for second in all.indices {
            for first in 0..<second {
                let rest = all.indices.filter { $0 != first && $0 != second }.map { all[$0] }
                if let shorter = attempt(rest) { return shorter }
            }
        }
        return nil
    }
}
