// LoadReport.swift: what the command `load` counts, and how it reports the result.
//
// This is the last file of the module.

import Diagrams

/// What a load has done so far.
package struct LoadReport: Sendable {
    package private(set) var writes = 0
    package var reads = 0
    package var errors = 0
    /// In nanoseconds.
    var longestPause: UInt64 = 0
    var lastWrite: UInt64?
    /// Confirmed writes that were missing at the end.
    package var lostWrites: Int?

    package init() {}

    package var statusLine: String {
        "load: \(writes) writes, \(reads) reads, \(errors) failed; longest pause \(longestPauseText)"
    }
    var longestPauseText: String { Waterfall.formatDuration(Int64(longestPause)) }

    package var summary: String {
        let result =
            switch lostWrites {
            case nil: "The cluster did not reply, so the keys could not be checked."
            case 0?: "All \(writes) acknowledged writes are there."
            case let lost?: "\(lost) of \(writes) acknowledged writes are LOST."
            }
        return """
            \(writes) writes and \(reads) reads succeeded, and \(errors) failed or were not acknowledged.
            \(result)
            The longest time without an acknowledged write was \(longestPauseText).
            """
    }

    package mutating func recordWrite(at now: UInt64) {
        writes += 1
        if let lastWrite { longestPause = max(longestPause, now - lastWrite) }
        lastWrite = now
    }
}
