// TraceProblems.swift: the list of problems found while loading traces.
//
// Traces can be corrupt. Lines may be missing, two files may contradict each other, and a file edited by hand may
// contain anything. A diagram of such a history is still useful as long as it says what's wrong, so the loader records
// each problem here and carries on.
//
// COST     Only the first 1000 problems are stored, and the rest are just counted. That way a corrupt 1 GB file can't
//          fill memory with error messages.
// READ NEXT  TraceSources.swift

/// The problems found in a set of traces.
package struct TraceProblems: Hashable, Sendable {
    /// How many problems are stored.
    package static let limit = 1000
    /// The first `limit` problems, each as a sentence without the final period.
    package private(set) var list: [String] = []
    /// The total number of problems, including those not stored.
    package private(set) var count = 0

    package init() {}

    /// Counts a problem, and stores its description if there's still room.
    mutating func note(_ problem: String) {
        count += 1
        if list.count < Self.limit { list.append(problem) }
    }
}
