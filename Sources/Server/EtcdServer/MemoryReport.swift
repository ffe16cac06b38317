// MemoryReport.swift: tells an operator who uses the memory for clients.
//
// The log names a connection when the budget stops it (HTTP/Limits/ClientMemory.swift). The metrics show what the memory is used
// for, and which connections hold the most. The gRPC proxy reports the same.
//
// READ NEXT  ServerLog.swift

internal import EventLoop
package import HTTP

package enum MemoryReport {
    /// The metrics, in the Prometheus text format.
    package static func metrics(of memory: ClientMemory, prefix: String) -> String {
        func metric(_ name: String, _ type: String, _ help: String, _ samples: [(labels: String, value: Int)]) -> String
        {
            guard !samples.isEmpty else { return "" }
            let name = prefix + "client_memory_" + name
            return "# HELP \(name) \(help)\n# TYPE \(name) \(type)\n" + samples.map { "\(name)\($0) \($1)\n" }.joined()
        }
        let uses = MemoryUse.allCases.map { ("{use=\"\($0)\"}", memory.held[$0]) }
        // Each address is a new series for Prometheus, so ordinary clients are left out.
        var largest: [(labels: String, value: Int)] = []
        for account in memory.largest(above: memory.limit / 100).prefix(5) {
            let labels = "{remote_addr=\"\(account.peer.host == nil ? "local" : "\(account.peer)")\"}"
            if !largest.contains(where: { $0.labels == labels }) { largest.append((labels, account.total)) }
        }
        let measures = ClientMemory.PressureAction.allCases.map { ("{measure=\"\($0)\"}", memory.counts[$0] ?? 0) }
        return metric("bytes", "gauge", "Memory held for clients.", uses + [("{use=\"member\"}", memory.sharedBytes)])
            + metric("largest_bytes", "gauge", "The connections that hold the most, if it is over 1 %.", largest)
            + metric("limit_bytes", "gauge", "The memory limit for clients.", [("", memory.limit)])
            + metric("measures_total", "counter", "Requests that waited or were refused, connections closed.", measures)
    }
}

extension ServerLog {
    package func reportPressure(of memory: ClientMemory) {
        memory.report = { [unowned memory] measure, account in
            // It is normal that a client with many large requests waits for its own share.
            write(measure == .waited ? .info : .warn, "a client has reached its share of --max-client-memory-bytes") {
                $0.text("remote-addr", "\(account.peer)")
                $0.text("measure", measure.rawValue)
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
