// MetricsScrape.swift: a saved page of /metrics.
//
// Most metrics count since the start of the process. A month of good syncs hides a bad minute, so two pages of the same
// process say more than one: their difference covers only the time between them.
//
// READ NEXT  MemberStatus.swift

import Bytes

package struct MetricsScrape {
    package let file: String
    package internal(set) var member: String
    /// By name with labels, as on the page.
    private var samples: [String: (value: Double, line: Int)] = [:]

    /// Nil if the text is not such a page.
    init?(_ text: ByteSlice, file: String) {
        guard text.count < 1 << 26, text.view.find("\netcd_server_has_leader ") != nil else { return nil }
        self.file = file
        for (index, line) in text.array.split(separator: 10, omittingEmptySubsequences: false).enumerated() {
            guard line.first != UInt8(ascii: "#"), let space = line.lastIndex(of: 32),
                let value = Double(String(decoding: line[(space + 1)...].filter { $0 != 13 }, as: UTF8.self)),
                value.isFinite, abs(value) < 1e18
            else { continue }
            samples[String(decoding: line[..<space], as: UTF8.self)] = (value, index + 1)
        }
        member = samples.keys.compactMap { $0.text(after: "etcd_server_id{server_id=\"", until: "\"") }.min() ?? file
    }

    /// Zero if the page lacks this metric.
    package subscript(name: String) -> Double { samples[name]?.value ?? 0 }

    package func names(beginning prefix: String) -> [String] { samples.keys.filter { $0.hasPrefix(prefix) }.sorted() }

    /// Orders the pages of one member, which carry no time.
    var sortKey: (Double, Double) { (self["process_start_time_seconds"], self["process_cpu_seconds_total"]) }

    /// The growth of all counters since an earlier page. After a restart, that is all of this page.
    package func since(_ earlier: MetricsScrape) -> MetricsScrape {
        guard sortKey.0 == earlier.sortKey.0, sortKey.1 > earlier.sortKey.1 else { return self }
        var page = self
        for (name, sample) in earlier.samples { page.samples[name]?.value -= sample.value }
        return page
    }

    /// These metrics as evidence.
    package func cite(_ names: String...) -> [[Fact]] {
        names.compactMap { name in
            samples[name].map {
                cite(name, as: "\(name) \($0.value == $0.value.rounded() ? "\(Int($0.value))" : "\($0.value)")")
            }
        }
    }

    package func cite(_ name: String, as text: String) -> [Fact] {
        [Fact(.measured, text, file: file, line: samples[name]?.line ?? 0, member: member)]
    }
}
