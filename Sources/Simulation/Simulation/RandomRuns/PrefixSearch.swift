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
    private var beginnings: [[Step]] = []

    package init() {}

    package mutating func addPrefix(_ beginning: [Step]) { beginnings.append(beginning) }

    /// The steps with which the next random run begins. They may be none.
    package func randomPrefix(using random: inout RandomGenerator) -> [Step] {
        !beginnings.isEmpty && random.happens(perMille: 500) ? random.pick(beginnings) : []
    }

    /// Continues a beginning with all sequences of up to `depth` steps, until `visit` returns nil for one of them.
    /// Otherwise `visit` returns the state after these steps, and the steps that are possible in it. Many orders lead
    /// to the same state, and only the first of them is continued.
    package static func exploreAllOrderings<State: Hashable>(
        after beginning: [Step], depth: Int, visit: ([Step]) -> (state: State, next: [Step])?
    ) {
        var runs = [beginning]
        var seen = Set<State>()
        for level in 0...depth {
            var longer: [[Step]] = []
            for steps in runs {
                guard let (state, next) = visit(steps) else { return }
                if level < depth, seen.insert(state).inserted { longer += next.map { steps + [$0] } }
            }
            runs = longer
        }
    }
}
