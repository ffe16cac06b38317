// RejectionLogThrottle.swift: limits how often the log repeats that connections were rejected.
//
// A member with a wrong certificate connects again about 20 times per second, until an operator corrects it. etcd
// writes a line for each attempt, which hides everything else. Here, the same host and the same error get at most one
// line per second. The line contains the number of attempts since the previous one:
//
//     {"level":"warn","msg":"rejected connection on peer endpoint","remote-addr":"10.0.0.2:41312",
//      "error":"handshake_failed: it rejects our certificate: wrong name (SAN), ...","attempts":19}
//
// READ NEXT  ServerStartup.swift
// SHOWN BY  LogTests

/// Counts rejected connections by host and error.
package struct RejectionLogThrottle: Sendable {
    private struct Reason: Hashable {
        let host: String
        let error: String
    }

    /// The maximum number of reasons that are remembered. A client can use many addresses, but not much memory.
    private static let limit = 100
    private static let second: UInt64 = 1_000_000_000
    /// The time of the last line, and the attempts since then.
    private var lines: [Reason: (time: UInt64, attempts: Int)] = [:]

    package init() {}

    /// Counts one attempt. Returns the number of attempts since the last line, or nil if it is too early for another
    /// line. `now` is in nanoseconds.
    package mutating func add(from host: String, _ error: String, at now: UInt64) -> Int? {
        let reason = Reason(host: host, error: error)
        let last = lines[reason]
        let attempts = (last?.attempts ?? 0) + 1
        if let last, now < last.time + Self.second {
            lines[reason] = (last.time, attempts)
            return nil
        }
        if last == nil, lines.count == Self.limit { lines.removeAll() }
        lines[reason] = (now, 0)
        return attempts
    }
}
