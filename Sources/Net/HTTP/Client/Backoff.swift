// Backoff.swift: how long to wait before connecting again.
//
// Clients shouldn't hammer an unreachable server, and when it comes back, a thousand of them shouldn't reconnect at the
// same moment. Exponential backoff with jitter prevents both. The pause grows with each failure and is randomized:
//
//     after failure 1   1.0 s      2   1.6 s      3   2.56 s  ...  at most 120 s        each +- 20 %
//
// These are gRPC's defaults.

/// The pauses between attempts, in nanoseconds.
package struct Backoff: Sendable {
    /// Bounds the work in `next`, however many attempts have failed.
    private static let maxExponent = 100

    /// The first pause.
    package var base: Double
    /// The factor by which each pause is longer than the one before.
    package var factor: Double
    /// The longest pause, before `jitter` is applied.
    package var limit: Double
    /// The maximum random change, as a fraction of the pause.
    package var jitter: Double
    /// The number of failures since the last success.
    package private(set) var failures = 0

    package init(
        base: Double = 1_000_000_000, factor: Double = 1.6, limit: Double = 120_000_000_000, jitter: Double = 0.2
    ) {
        self.base = base
        self.factor = factor
        self.limit = limit
        self.jitter = jitter
    }

    /// Records a failure and returns the pause before the next attempt. `chance` selects the jitter, from 0 for the
    /// shortest pause to 1 for the longest.
    package mutating func next(chance: Double = .random(in: 0...1)) -> UInt64 {
        var pause = base
        for _ in 0..<min(failures, Self.maxExponent) where pause < limit { pause *= factor }
        failures += 1
        return UInt64(min(pause, limit) * (1 + jitter * (2 * chance - 1)))
    }

    /// Call this after a success.
    package mutating func reset() { failures = 0 }
}
