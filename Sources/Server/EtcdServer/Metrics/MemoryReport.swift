// MemoryReport.swift: shows an operator which clients are using the server's memory.
//
// All client connections share one memory budget (HTTP/Limits/ClientMemory.swift). When a client reaches its share, its
// requests are delayed or refused, or its connection is closed. To help find that client, we log its address, and the
// metrics show what the memory is used for and which connections hold the most. The gRPC proxy uses this file too.
//
// READ NEXT  Logging/ServerLog.swift

internal import EventLoop
package import HTTP

/// The metrics for the client memory budget.
package enum MemoryReport {
    private static let maxListedConnections = 5

    /// Returns the metrics in the Prometheus text format, with names that start with `prefix`.
    package static func metrics(of memory: ClientMemory, prefix: String) -> String {
        var bytesByUse = MemoryUse.allCases.map { Metric.Sample(memory.held[$0], labels: [("use", "\($0)")]) }
        bytesByUse.append(Metric.Sample(memory.sharedBytes, labels: [("use", "member")]))
        let actionCounts = ClientMemory.PressureAction.allCases.map { action in
            Metric.Sample(memory.counts[action] ?? 0, labels: [("measure", "\(action)")])
        }

        let name = prefix + "client_memory"
        let metrics: [Metric] = [
            .gauge("\(name)_bytes", "Memory held for clients.", samples: bytesByUse),
            .gauge(
                "\(name)_largest_bytes", "The connections that hold the most, if it is over 1 %.",
                samples: largestConnections(in: memory)),
            .gauge("\(name)_limit_bytes", "The memory limit for clients.", memory.limit),
            .counter(
                "\(name)_measures_total", "Requests that waited or were refused, connections closed.",
                samples: actionCounts),
        ]
        return metrics.map(\.text).joined()
    }

    /// The connections that hold the most memory. Prometheus stores a new time series for every address it sees, so we
    /// only list a few, and only if they hold over one percent of the budget.
    private static func largestConnections(in memory: ClientMemory) -> [Metric.Sample] {
        let onePercent = memory.limit / 100
        var samples: [Metric.Sample] = []
        var listedAddresses: Set<String> = []
        for account in memory.largest(above: onePercent).prefix(maxListedConnections) {
            // Labels have to be unique, but all connections without a host, such as Unix sockets, are called "local".
            let address = account.peer.host == nil ? "local" : "\(account.peer)"
            guard listedAddresses.insert(address).inserted else { continue }
            samples.append(Metric.Sample(account.total, labels: [("remote_addr", address)]))
        }
        return samples
    }
}

extension ServerLog {
    /// Makes `memory` log the actions that it takes against clients that have reached their share.
    package func reportPressure(of memory: ClientMemory) {
        memory.report = { [unowned memory] action, account in
            // Waiting is normal backpressure for a client with many large requests, so it doesn't merit a warning.
            write(action == .waited ? .info : .warn, "a client has reached its share of --max-client-memory-bytes") {
                $0.text("remote-addr", "\(account.peer)")
                $0.text("measure", action.rawValue)
                $0.number("requests-bytes", account.held[.requests])
                $0.number("responses-bytes", account.held[.responses])
                $0.number("events-bytes", account.held[.events])
                $0.number("conversions-bytes", account.held[.conversions])
                $0.number("all-clients-bytes", memory.used)
                $0.number("limit-bytes", memory.limit)
            }
        }
    }
}
