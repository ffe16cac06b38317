// RandomGenerator.swift: seeded random numbers for Raft, the simulators and the tests. START HERE.
//
// A simulation makes many random choices: which message gets lost, which sector survives a crash, when a member pauses.
// We derive them all from one number, the seed, so that's all you need to report and reproduce a failing run.
//
//     seed --> root generator --> fork("network") --> the network's generator
//                             \-> fork("disk")    --> the generator for one member's disk
//
// Each component forks its own generator, with an independent sequence that depends on the name it's given. If they all
// shared one sequence, an extra draw for the network would shift every later number for the disks, and a small change
// to a scenario would produce a completely different run.
//
// The generator's state is just a counter. It advances by an odd constant, so it visits all 2^64 values before
// repeating. Two rounds of multiplying and shifting then spread each of its bits across the whole result. This is not
// cryptographically secure.
//
// COST      About 1 ns per number.
// SHOWN BY  RandomGeneratorTests

import Bytes

/// A random sequence that depends only on its seed.
package struct RandomGenerator: RandomNumberGenerator, Sendable {
    /// The counter's increment: 2^64 divided by the golden ratio, as in SplitMix64.
    private static let step: UInt64 = 0x9E37_79B9_7F4A_7C15
    private var state: UInt64

    /// Creates a generator for `seed`, skipping the first `count` numbers of its sequence.
    package init(seed: UInt64, skipping count: UInt64 = 0) { state = seed &+ count &* Self.step }

    package mutating func next() -> UInt64 {
        var mixed = advance()
        mixed = (mixed ^ mixed >> 32) &* 0xD6E8_FEB8_6659_FD93
        mixed = (mixed ^ mixed >> 32) &* 0xD6E8_FEB8_6659_FD93
        return mixed ^ mixed >> 32
    }

    /// Like `next`, but with SplitMix64's shifts and multipliers. Raft uses it to draw election timeouts. Either
    /// function would do, but the recorded scenarios and their diagrams depend on the exact output of both.
    package mutating func nextSplitMix64() -> UInt64 {
        var mixed = advance()
        mixed = (mixed ^ mixed >> 30) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
        return mixed ^ mixed >> 31
    }

    private mutating func advance() -> UInt64 {
        state &+= Self.step
        return state
    }

    /// Returns an independent generator for one purpose. This takes one number from the parent's sequence.
    package mutating func fork(_ purpose: String) -> RandomGenerator {
        let name = ByteSlice(utf8: purpose)
        return RandomGenerator(seed: next() ^ FNV1a.checksum64(name.view))
    }

    /// A random number in `0..<limit`.
    package mutating func roll(_ limit: Int) -> Int {
        precondition(limit > 0, "there is no random number from 0 to below \(limit)")
        // The high half of the product is uniform except for a bias of at most limit / 2^64, which is negligible.
        return Int(next().multipliedFullWidth(by: UInt64(limit)).high)
    }

    /// A random number in the range.
    package mutating func roll(_ range: ClosedRange<Int>) -> Int {
        range.lowerBound + roll(range.upperBound - range.lowerBound + 1)
    }

    /// Returns true with a probability of `perMille` / 1000.
    package mutating func happens(perMille: Int) -> Bool { roll(1000) < perMille }

    /// Returns true with a probability of 1 / `count`.
    package mutating func once(in count: Int) -> Bool { roll(count) == 0 }

    /// A random element.
    package mutating func pick<Choices: RandomAccessCollection>(_ choices: Choices) -> Choices.Element {
        choices[choices.index(choices.startIndex, offsetBy: roll(choices.count))]
    }
}
