// MetricsScrape.swift: parses one response from a member's /metrics endpoint.
//
// A scrape is in Prometheus's text format, with one sample per line:
//
//     etcd_disk_wal_fsync_duration_seconds_bucket{le="0.008"} 1523
//
// Most metrics accumulate from the start of the process, so a month of fast fsyncs can hide one bad minute. Given two
// scrapes of the same process, `since` subtracts them to show only what happened in between.
//
// READ NEXT  MemberStatus.swift

import Bytes

package struct MetricsScrape {
    private struct Sample {
        var value: Double
        let line: Int
    }

    /// A file this large is assumed to be something other than a scrape.
    private static let sizeLimitBytes = 64 << 20
    /// Larger values are ignored, so that every sample can be converted to an `Int`.
    private static let valueLimit = 1e18

    package let file: String
    /// Starts out as the member's ID, or the file if the scrape has none. `Evidence` resolves it to a name later.
    package internal(set) var member: String
    /// Keyed by metric name and labels, exactly as they appear in the scrape.
    private var samples: [String: Sample] = [:]

    /// Returns nil if the text isn't an etcd scrape, which we recognize by a metric that every server exports.
    init?(_ text: ByteSlice, file: String) {
        guard text.count < Self.sizeLimitBytes, text.view.includes("\netcd_server_has_leader ") else { return nil }
        self.file = file

        for (index, line) in text.splitIntoLines().enumerated() where line.first != UInt8(ascii: "#") {
            // Labels can contain spaces, so the value is whatever follows the last one.
            guard let space = line.lastIndex(of: UInt8(ascii: " ")) else { continue }
            guard let value = Self.parseValue(line[(space + 1)...]) else { continue }
            let name = String(decoding: line[..<space], as: UTF8.self)
            samples[name] = Sample(value: value, line: index + 1)
        }

        let serverIDs = samples.keys.compactMap { $0.text(after: "etcd_server_id{server_id=\"", until: "\"") }
        member = serverIDs.min() ?? file
    }

    private static func parseValue(_ bytes: ArraySlice<UInt8>) -> Double? {
        let text = String(decoding: bytes.filter { $0 != UInt8(ascii: "\r") }, as: UTF8.self)
        guard let value = Double(text), value.isFinite, abs(value) < valueLimit else { return nil }
        return value
    }

    /// The value of the sample with this name and labels, or zero if there is none.
    package subscript(name: String) -> Double { samples[name]?.value ?? 0 }

    package func names(beginning prefix: String) -> [String] { samples.keys.filter { $0.hasPrefix(prefix) }.sorted() }

    private var processStartTime: Double { self["process_start_time_seconds"] }
    private var cpuSeconds: Double { self["process_cpu_seconds_total"] }

    /// Orders one member's scrapes chronologically. They have no timestamps, but a process's CPU time only grows.
    var sortKey: (Double, Double) { (processStartTime, cpuSeconds) }

    /// Returns how much each sample has grown since an earlier scrape of the same process. Given any other scrape, it
    /// returns this one unchanged, which is right after a restart because the counters start over at zero.
    package func since(_ earlier: MetricsScrape) -> MetricsScrape {
        guard processStartTime == earlier.processStartTime, cpuSeconds > earlier.cpuSeconds else { return self }
        var difference = self
        for (name, sample) in earlier.samples { difference.samples[name]?.value -= sample.value }
        return difference
    }

    /// Returns a citation with the name and value of each sample, skipping those that the scrape doesn't have.
    package func cite(_ names: String...) -> [[LoggedEvent]] {
        names.compactMap { name in
            guard let value = samples[name]?.value else { return nil }
            let formatted = value == value.rounded() ? "\(Int(value))" : "\(value)"
            return cite(name, as: "\(name) \(formatted)")
        }
    }

    /// Returns a citation, the events that a report quotes as one item. It shows `text` and points to the sample's
    /// line.
    package func cite(_ name: String, as text: String) -> [LoggedEvent] {
        [LoggedEvent(.measured, text, file: file, line: samples[name]?.line ?? 0, member: member)]
    }
}
