// TraceProblems.swift: problems found in traces.
//
// Traces can be damaged. Lines may be missing, two files may contradict each other, and a file edited by hand may
// contain anything. A diagram of such a history is still useful, as long as it states what is missing, so loading
// reports each problem and continues.
//
// COST     Only the first 1000 problems are stored; the rest are counted. A damaged file of 1 GB therefore cannot
//          fill the memory with error reports.
// READ NEXT  DisplayOrder.swift

/// The problems found in a set of traces.
package struct TraceProblems: Hashable, Sendable {
    /// How many problems are stored.
    package static let limit = 1000
    /// The first `limit` problems, each as a sentence without its full stop.
    package private(set) var list: [String] = []
    /// The number of all problems, including those not stored.
    package private(set) var count = 0

    package init() {}

    mutating func note(_ problem: String) {
        count += 1
        if list.count < Self.limit { list.append(problem) }
    }
}
