// Backoff.swift: how long to wait before connecting again.
//
// If a server is unreachable, clients should not try to connect all the time. When it is back, a thousand clients
// should not all connect at the same moment. A pause that grows with every failure and is randomized prevents both:
//
//     after failure 1   1.0 s      2   1.6 s      3   2.56 s  ...  at most 120 s        each +- 20 %
//
// These are the defaults of gRPC.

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

    /// Call this after a failure. Returns the pause before the next attempt. `chance` is between 0 and 1.
    package mutating func next(chance: Double = .random(in: 0...1)) -> UInt64 {
        var pause = base
        for _ in 0..<min(failures, Self.maxExponent) where pause < limit { pause *= factor }
        failures += 1
        return UInt64(min(pause, limit) * (1 + jitter * (2 * chance - 1)))
    }

    /// Call this after a success.
    package mutating func reset() { failures = 0 }
}
