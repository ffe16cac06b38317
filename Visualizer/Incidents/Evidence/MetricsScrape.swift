// MetricsScrape.swift: a saved page of /metrics.
//
// Most metrics count since the start of the process. A month of good syncs hides a bad minute, so two pages of the same
// process say more than one: their difference covers only the time between them.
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
    package internal(set) var member: String
    /// Keyed by metric name and labels, exactly as they appear in the scrape.
    private var samples: [String: Sample] = [:]

    /// Nil if the text is not such a page.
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

    /// Zero if the page lacks this metric.
    package subscript(name: String) -> Double { samples[name]?.value ?? 0 }

    package func names(beginning prefix: String) -> [String] { samples.keys.filter { $0.hasPrefix(prefix) }.sorted() }

    private var processStartTime: Double { self["process_start_time_seconds"] }
    private var cpuSeconds: Double { self["process_cpu_seconds_total"] }

    /// Orders one member's scrapes chronologically. They have no timestamps, but a process's CPU time only grows.
    var sortKey: (Double, Double) { (processStartTime, cpuSeconds) }

    /// The growth of all counters since an earlier page. After a restart, that is all of this page.
    package func since(_ earlier: MetricsScrape) -> MetricsScrape {
        guard processStartTime == earlier.processStartTime, cpuSeconds > earlier.cpuSeconds else { return self }
        var difference = self
        for (name, sample) in earlier.samples { difference.samples[name]?.value -= sample.value }
        return difference
    }

    /// These metrics as evidence.
    package func cite(_ names: String...) -> [[Fact]] {
        names.compactMap { name in
            guard let value = samples[name]?.value else { return nil }
            let formatted = value == value.rounded() ? "\(Int(value))" : "\(value)"
            return cite(name, as: "\(name) \(formatted)")
        }
    }

    package func cite(_ name: String, as text: String) -> [Fact] {
        [Fact(.measured, text, file: file, line: samples[name]?.line ?? 0, member: member)]
    }
}
