// LoadReport.swift: the statistics that the `load` command collects and prints.
//
// `load` writes and reads keys steadily while the user breaks the cluster. Its report answers two questions: how long
// was the cluster unavailable for writes, and did it lose a write that it had acknowledged? The playground and the
// sandbox each generate their own requests, and count the results here.
//
// This is the last file of the module.

import Drawing

package struct LoadReport: Sendable {
    /// The number of acknowledged writes.
    package private(set) var writes = 0
    /// The number of successful reads.
    package var reads = 0
    /// The number of reads and writes that failed or timed out.
    package var errors = 0
    /// The longest interval between two consecutive acknowledged writes, in nanoseconds.
    private var longestPause: UInt64 = 0
    /// When the latest write was acknowledged, in nanoseconds. Nil before the first one.
    private var lastWriteTime: UInt64?
    /// How many acknowledged writes were missing at the end. Nil if the keys haven't been read back.
    package var lostWrites: Int?

    package init() {}

    /// A one-line progress report, for use while the load is running.
    package var statusLine: String {
        "load: \(writes) writes, \(reads) reads, \(errors) failed; longest pause \(longestPauseText)"
    }

    private var longestPauseText: String { Waterfall.formatDuration(Int64(longestPause)) }

    /// The final report.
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

    /// Counts a write that was acknowledged at `now`, in nanoseconds.
    package mutating func recordWrite(at now: UInt64) {
        writes += 1
        if let lastWriteTime { longestPause = max(longestPause, now - lastWriteTime) }
        lastWriteTime = now
    }
}
