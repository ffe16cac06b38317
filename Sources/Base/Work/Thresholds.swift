// Thresholds.swift: numbers above which the code takes another path.
//
// A response of more than 128 KB is sent in pieces, and a table with 768 keys is split. Such paths are rare in
// production and absent from small tests, so a mistake in them could stay unnoticed for years. Each of these numbers is
// therefore written with the smallest value at which the code is still correct:
//
//     private static let partBytes = threshold(256 << 10, atLeast: 16)
//
// In the server, this is simply 256 KB. The simulated server replaces the function when it is linked, and lets its seed
// choose a value between the two (SmallThresholds.swift). FoundationDB calls such numbers
// knobs.
//
// A number that decides what an entry does must not be a threshold, because all members have to agree on it.

/// Returns `usual`. Store the result: a simulation returns another value for each call. Call it only from other
/// modules, because the linker cannot replace a call within this one.
@inline(never) @_semantics("optimize.no.crossmodule") @_silgen_name("etcd_threshold")
public func threshold(_ usual: Int, atLeast least: Int, in file: StaticString = #fileID) -> Int { usual }
