// Histogram.swift: records a latency distribution in constant memory.
//
// An average hides the slow requests that operators care about, and keeping every measurement would take unbounded
// memory. A histogram counts how many durations fall into each of a few buckets instead, and Prometheus estimates
// percentiles from those counts. By default, the buckets end at 1 ms, 2 ms, 4 ms and so on, up to about 8 seconds.
//
// READ NEXT  PrometheusFormat.swift

/// A histogram of durations with fixed buckets.
struct Histogram {
    private static let nanosecondsPerMicrosecond: UInt64 = 1_000
    private static let nanosecondsPerMillisecond: UInt64 = 1_000_000

    /// The longest duration that each bucket holds, in nanoseconds and in ascending order.
    private let upperBounds: [UInt64]
    /// The count for each bucket, followed by the count of durations that exceed every bound.
    private var counts: [Int]
    private var totalNanoseconds: UInt64 = 0

    /// Creates exponential buckets: the first ends at `fromMicroseconds`, and each bound is twice the previous one.
    init(fromMicroseconds: UInt64 = 1_000, buckets: Int = 14) {
        let firstBound = fromMicroseconds * Self.nanosecondsPerMicrosecond
        self.init(upperBounds: (0..<buckets).map { firstBound << UInt64($0) })
    }

    private init(upperBounds: [UInt64]) {
        self.upperBounds = upperBounds
        counts = [Int](repeating: 0, count: upperBounds.count + 1)
    }

    /// An empty histogram with the buckets that etcd uses for gRPC call latency.
    static let grpcLatency = Histogram(
        upperBounds: [5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000].map { $0 * nanosecondsPerMillisecond })

    var isEmpty: Bool { counts.allSatisfy { $0 == 0 } }

    /// Records a duration, once or several times.
    mutating func add(_ nanoseconds: UInt64, times: Int = 1) {
        totalNanoseconds += nanoseconds * UInt64(times)
        let bucket = upperBounds.firstIndex { nanoseconds <= $0 } ?? upperBounds.count
        counts[bucket] += times
    }

    /// Converts the histogram to Prometheus samples, in seconds by default.
    func samples(labels: [Metric.Label] = [], nanosecondsPerUnit: Double = 1e9) -> [Metric.Sample] {
        func format(_ nanoseconds: UInt64) -> String { Metric.Sample.format(Double(nanoseconds) / nanosecondsPerUnit) }
        return Metric.Sample.histogram(counts, sum: format(totalNanoseconds), labels: labels) { bucket in
            format(upperBounds[bucket])
        }
    }
}
