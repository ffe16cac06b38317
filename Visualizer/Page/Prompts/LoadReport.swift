// LoadReport.swift: what the command `load` counts, and how it reports the result.
//
// This is the last file of the module.

import Diagrams

/// What a load has done so far.
package struct LoadReport: Sendable {
    package private(set) var writes = 0
    package var reads = 0
    package var errors = 0
    /// The longest interval between two consecutive acknowledged writes, in nanoseconds.
    private var longestPause: UInt64 = 0
    /// When the latest write was acknowledged, in nanoseconds. Nil before the first one.
    private var lastWriteTime: UInt64?
    /// Confirmed writes that were missing at the end.
    package var lostWrites: Int?

    package init() {}

    package var statusLine: String {
        "load: \(writes) writes, \(reads) reads, \(errors) failed; longest pause \(longestPauseText)"
    }

    private var longestPauseText: String { Waterfall.formatDuration(Int64(longestPause)) }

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
        if let lastWriteTime { longestPause = max(longestPause, now - lastWriteTime) }
        lastWriteTime = now
    }
}
