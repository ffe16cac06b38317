// RejectionLogThrottle.swift: rate-limits the warnings about rejected connections.
//
// A member with a bad certificate reconnects about 20 times per second until an operator fixes it. etcd logs every
// attempt, which drowns out everything else. We log at most one line per second for each combination of host and error,
// and include the number of attempts since the previous line:
//
//     {"level":"warn","msg":"rejected connection on peer endpoint","remote-addr":"10.0.0.2:41312",
//      "error":"handshake_failed: it rejects our certificate: wrong name (SAN), ...","attempts":19}
//
// READ NEXT  Metrics/Metrics.swift
// SHOWN BY  LogTests

/// Counts rejected connections by host and error.
package struct RejectionLogThrottle: Sendable {
    private struct Reason: Hashable {
        let host: String
        /// Just a hash, because the error can quote a huge name from a stranger's certificate.
        let errorHash: Int
    }

    private struct LastLine {
        let loggedAt: UInt64
        let attemptsSince: Int
    }

    /// Caps the table's size, so that a client with many addresses can't use up our memory.
    private static let maxReasons = 100
    private static let intervalNanoseconds: UInt64 = 1_000_000_000

    private var lastLines: [Reason: LastLine] = [:]

    package init() {}

    /// Counts one attempt. Returns the number of attempts since the last line, or nil if it is too early for another
    /// line. `now` is in nanoseconds.
    package mutating func add(from host: String, _ error: String, at now: UInt64) -> Int? {
        let reason = Reason(host: host, errorHash: error.hashValue)
        let last = lastLines[reason]
        let attempts = (last?.attemptsSince ?? 0) + 1
        if let last, now < last.loggedAt + Self.intervalNanoseconds {
            lastLines[reason] = LastLine(loggedAt: last.loggedAt, attemptsSince: attempts)
            return nil
        }

        // When the table is full we start over. That loses the pending counts and lets some lines through early.
        if last == nil, lastLines.count == Self.maxReasons { lastLines.removeAll() }
        lastLines[reason] = LastLine(loggedAt: now, attemptsSince: 0)
        return attempts
    }
}
