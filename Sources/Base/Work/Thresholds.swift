// Thresholds.swift: size limits that simulations shrink to exercise rare code paths.
//
// Some code only runs at scale. For example, a response over 128 KB is sent in pieces, and a table is split when it
// reaches 768 keys. These paths are rare in production and small tests never reach them, so a bug there could go
// unnoticed for years. So we declare each such number along with the smallest value at which the code is still correct:
//
//     private static let partBytes = threshold(256 << 10, atLeast: 16)
//
// In the real server, that's simply 256 KB. The simulated server replaces the function at link time and uses its random
// seed to pick a value between the two (SmallThresholds.swift). FoundationDB calls these knobs.
//
// Never use a threshold for a number that affects the outcome of a log entry. Members with different values would apply
// the entry differently, and their data would diverge.

/// Returns `usual`, except in a simulation, where it can be as low as `least`. Store the result, because a simulation
/// may return a different value each time. Only call this from other modules, since the linker can't redirect a call
/// within this one.
@inline(never) @_semantics("optimize.no.crossmodule") @_silgen_name("etcd_threshold")
public func threshold(_ usual: Int, atLeast least: Int, in file: StaticString = #fileID) -> Int { usual }
