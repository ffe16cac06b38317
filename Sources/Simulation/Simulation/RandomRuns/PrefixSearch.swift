// PrefixSearch.swift: looks for a failure near the runs that have come close to one.
//
// A rare failure needs several unlikely things in a row, and a run from the very start seldom gets past the first. The
// search therefore keeps BEGINNINGS, lists of steps after which a cluster is in danger, and continues them in two ways:
//
//     at random        half of all random runs continue a beginning, and the others start anew
//     in all orders    every sequence of a few steps, the shortest first, as the model checker of DSLabs does
//
// The modules Disasters and Course use it. They decide what a step is, and which beginnings are worth keeping.
//
// READ NEXT  Shrinker.swift

package import RandomGenerator

package struct PrefixSearch<Step> {
    /// The chance, per thousand, that a run starts from a prefix. It trades exploring known risky states against
    /// discovering new ones.
    private static var reusePerMille: Int { 500 }

    private var prefixes: [[Step]] = []

    package init() {}

    package mutating func addPrefix(_ prefix: [Step]) { prefixes.append(prefix) }

    /// The steps with which the next random run begins. They may be none.
    package func randomPrefix(using random: inout RandomGenerator) -> [Step] {
        guard !prefixes.isEmpty, random.happens(perMille: Self.reusePerMille) else { return [] }
        return random.pick(prefixes)
    }

    /// Continues a beginning with all sequences of up to `depth` steps, until `visit` returns nil for one of them.
    /// Otherwise `visit` returns the state after these steps, and the steps that are possible in it. Many orders lead
    /// to the same state, and only the first of them is continued.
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
