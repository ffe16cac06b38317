// GradualDictionaryTests.swift: compares `GradualDictionary` with a standard dictionary.

import Bytes
import Containers
import RandomGenerator
import Testing

@Suite("GradualDictionary")
struct GradualDictionaryTests {
    /// A key that uses all 64 bits.
    private struct WideKey: NumericKey {
        var number: UInt64
    }

    @Test("random operations give the same results as on a standard dictionary")
    func matchesDictionaryModel() {
        var model: [WideKey: Int] = [:]
        var gradual = GradualDictionary<WideKey, Int>()
        var random = RandomGenerator(seed: 7)
        for step in 0..<200_000 {
            // Draw from 50,000 keys so they repeat. The multiplier makes them differ in their top bits too.
            let key = WideKey(number: UInt64(random.roll(50_000)) &* 0xF000_0000_0000_0001)
            switch random.roll(8) {
            case 0...3:
                model[key] = step
                gradual[key] = step
            case 4:
                model[key] = nil
                gradual[key] = nil
            case 5:
                let old = gradual.update(key) { value in
                    value += 1
                    return value - 1
                }
                #expect(old == model[key])
                if let old { model[key] = old + 1 }
            default: #expect(gradual[key] == model[key])
            }
        }
        #expect(gradual.count == model.count && Set(gradual.keys) == Set(model.keys))
        for (key, value) in model { #expect(gradual[key] == value) }
    }

    @Test("keys are spread over the parts, no matter which of their bits differ", arguments: 0...48)
    func spreadsKeysOverParts(shift: Int) {
        var gradual = GradualDictionary<WideKey, Int>(seed: 0x1234_5678_9ABC_DEF1)
        for number in 0..<20_000 as Range<UInt64> { gradual[WideKey(number: number << shift)] = 0 }
        // No part holds as much as a tenth of the keys.
        #expect(gradual.keysInParts.allSatisfy { $0.count < 2_000 })
    }
}
