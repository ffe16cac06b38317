// RandomGeneratorTests.swift: the sequences must never change, since the book's examples and diagrams use fixed seeds.

import RandomGenerator
import Testing

@Suite("Random generator")
struct RandomGeneratorTests {
    @Test("seed 0 always produces the same numbers")
    func sequencesAreStable() {
        var one = RandomGenerator(seed: 0)
        var other = RandomGenerator(seed: 0)
        #expect([one.next(), one.next()] == [0x4E17_CF67_001B_3979, 0x3B04_1D5B_6692_DD3D])
        #expect([other.nextSplitMix64(), other.nextSplitMix64()] == [0xE220_A839_7B1D_CDAF, 0x6E78_9E6A_A1B9_65F4])
    }

    @Test("skipping numbers is the same as drawing them")
    func skippingEqualsDrawing() {
        var drawing = RandomGenerator(seed: 7)
        var skipping = RandomGenerator(seed: 7, skipping: 5)
        for _ in 0..<5 { _ = drawing.next() }
        #expect(drawing.next() == skipping.next())
    }
}
