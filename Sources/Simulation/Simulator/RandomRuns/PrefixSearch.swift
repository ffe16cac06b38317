// PrefixSearch.swift: searches for a failure by continuing runs that came close to one.
//
// A rare bug needs several unlikely events in a row, and a random run that starts from scratch seldom gets past the
// first. So the search starts from prefixes: sequences of steps that are known to leave the cluster in a risky state.
// The simulation is deterministic, so replaying a prefix restores that state. There are two ways to continue from it:
//
//     randomly        half of the random runs start with a saved prefix, and the rest start from scratch
//     exhaustively    try every sequence of a few more steps, shortest first, like the DSLabs model checker
//
// The Disasters and StudentRaft modules use this. They define what a step is, and decide which prefixes to save.
//
// READ NEXT  Shrinker.swift

package import RandomGenerator

/// A collection of promising starting points for simulated runs.
package struct PrefixSearch<Step> {
    /// The chance, per thousand, that a run starts from a prefix. It trades exploring known risky states against
    /// discovering new ones.
    private static var reusePerMille: Int { 500 }

    private var prefixes: [[Step]] = []

    package init() {}

    package mutating func addPrefix(_ prefix: [Step]) { prefixes.append(prefix) }

    /// Picks the steps that the next random run should replay first. An empty result means starting from scratch.
    package func randomPrefix(using random: inout RandomGenerator) -> [Step] {
        guard !prefixes.isEmpty, random.happens(perMille: Self.reusePerMille) else { return [] }
        return random.pick(prefixes)
    }

    /// Does a breadth-first search of every way to extend `prefix` by up to `depth` steps.
    ///
    /// `visit` runs a sequence of steps, prefix included, and returns the resulting state and the steps that are
    /// possible next. It returns nil to end the whole search, for example because it has found a failure.
    package static func exploreAllOrderings<State: Hashable>(
        after prefix: [Step], depth: Int, visit: ([Step]) -> (state: State, next: [Step])?
    ) {
        var runs = [prefix]
        var seenStates = Set<State>()

        for level in 0...depth {
            var extendedRuns: [[Step]] = []
            for steps in runs {
                guard let (state, nextSteps) = visit(steps) else { return }

                // Many orderings lead to the same state, so only extend the first one that reaches it.
                guard level < depth, seenStates.insert(state).inserted else { continue }
                extendedRuns += nextSteps.map { steps + [$0] }
            }
            runs = extendedRuns
        }
    }
}
