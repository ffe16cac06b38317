// ShrinkerTests.swift: the shrinker, with numbers as steps.

import Simulator
import Testing

@Suite("Shrinker")
struct ShrinkerTests {
    /// A run fails if it has the steps 7 and 60, and either both or none of 20 and 45.
    private let shrinker = Shrinker<[Int], Int>(steps: { $0 }) { steps in
        steps.contains(7) && steps.contains(60) && steps.contains(20) == steps.contains(45) ? steps : nil
    }

    @Test("removing chunks leaves only the required steps, and two distant ones that must go together")
    func removingChunksKeepsRequiredSteps() {
        #expect(shrinker.removingChunks(Array(0..<100), [(8, 4), (1, 1)]) == [7, 20, 45, 60])
    }

    @Test("two distant steps are deleted together, and a minimal run can't be shrunk")
    func removesDistantPair() {
        #expect(shrinker.removingPair([7, 20, 33, 45, 60]) == [7, 33, 60])
        #expect(shrinker.removingPair([7, 60]) == nil)
    }
}
