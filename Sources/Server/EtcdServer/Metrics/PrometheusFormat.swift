// PrometheusFormat.swift: writes metrics in the Prometheus text format.
//
// Prometheus monitors a server by periodically fetching (scraping) its /metrics endpoint. In the response, each metric
// has a description, a type and one line per sample. Labels in braces tell a metric's samples apart:
//
//     # HELP etcd_network_peer_sent_bytes_total Bytes sent to other members.
//     # TYPE etcd_network_peer_sent_bytes_total counter
//     etcd_network_peer_sent_bytes_total{To="91bc3c398fb3c146"} 5120
//     etcd_network_peer_sent_bytes_total{To="fd422379fda50e48"} 4870
//
// READ NEXT  MetricTable.swift

/// A metric's description and its current values.
struct Metric {
    enum Kind: String {
        /// A total that only goes up.
        case counter
        /// A value that can go up and down.
        case gauge
        /// A distribution, as counts per bucket.
        case histogram
    }

    typealias Label = (name: String, value: String)

    /// One value of a metric, which becomes one line of text.
    struct Sample {
        /// Appended to the metric's name. Only histograms use it.
        var suffix = ""
        var labels: [Label] = []
        var value: String
    }

    let name: String
    let kind: Kind
    let help: String
    let samples: [Sample]

    /// The metric in the text format. Like etcd, we omit a metric that has no samples, such as the peer traffic of a
    /// single-member cluster.
    var text: String {
        if samples.isEmpty { return "" }
        var text = "# HELP \(name) \(help)\n# TYPE \(name) \(kind.rawValue)\n"
        for sample in samples {
            let labels = sample.labels.map { "\($0.name)=\"\($0.value)\"" }.joined(separator: ",")
            text += name + sample.suffix
            if !labels.isEmpty { text += "{\(labels)}" }
            text += " \(sample.value)\n"
        }
        return text
    }

    // MARK: - Shorthands for tables of metrics

    static func counter(_ name: String, _ help: String, _ value: Int) -> Metric {
        counter(name, help, samples: [Sample(value)])
    }

    static func counter(_ name: String, _ help: String, samples: [Sample]) -> Metric {
        Metric(name: name, kind: .counter, help: help, samples: samples)
    }

    static func gauge(_ name: String, _ help: String, _ value: Int) -> Metric {
        gauge(name, help, samples: [Sample(value)])
    }

    static func gauge(_ name: String, _ help: String, samples: [Sample]) -> Metric {
        Metric(name: name, kind: .gauge, help: help, samples: samples)
    }

    static func histogram(_ name: String, _ help: String, _ durations: Histogram) -> Metric {
        histogram(name, help, samples: durations.samples())
    }

    static func histogram(_ name: String, _ help: String, samples: [Sample]) -> Metric {
        Metric(name: name, kind: .histogram, help: help, samples: samples)
    }

    /// Reports a string, such as a version. Values have to be numbers, so it goes in a label and the value is always 1.
    static func info(_ name: String, label: String, _ help: String, _ text: String) -> Metric {
        gauge(name, help, samples: [Sample(1, labels: [(label, text)])])
    }
}

extension Metric.Sample {
    init(_ value: Int, labels: [Metric.Label] = []) { self.init(labels: labels, value: "\(value)") }

    /// Builds a histogram's samples from the count in each bucket. `upperBound` formats the limit of the bucket at an
    /// index. It isn't called for the last bucket, which has no limit.
    static func histogram(_ counts: [Int], sum: String, labels: [Metric.Label] = [], upperBound: (Int) -> String)
        -> [Self]
    {
        // Prometheus buckets are cumulative. Each counts all the values less than or equal to ("le") its bound.
        var samples: [Self] = []
        var total = 0
        for (bucket, count) in counts.enumerated() {
            total += count
            let bound = bucket == counts.count - 1 ? "+Inf" : upperBound(bucket)
            samples.append(Self(suffix: "_bucket", labels: labels + [("le", bound)], value: "\(total)"))
        }
        samples.append(Self(suffix: "_sum", labels: labels, value: sum))
        samples.append(Self(suffix: "_count", labels: labels, value: "\(total)"))
        return samples
    }

    /// Formats a number. As in Go, a whole number has no decimal point.
    static func format(_ value: Double) -> String {
        let text = "\(value)"
        return text.hasSuffix(".0") ? String(text.dropLast(2)) : text
    }
}
