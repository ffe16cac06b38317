// TimelineLoad.swift: draws the throughput and latency of background load on a timeline slide.
//
//     load        ▆▆▇▆▆▆▇▆▆▆▆▆▆             █▆▆▇▆▆▆▆▇▃▃▃▃▃▃▃▆▆▆
//     latency    1 s ..........x..........................
//               10 ms .................................:::::::...
//                1 ms ::::::::::             ::::::::::       :::
//
// Load has too many requests to draw one by one, so we sort them into narrow bins along the time axis. An outage shows
// up as a hole in the throughput. A slow disk may not, because a steady load that still gets through has the same rate
// as before. So we also plot latency, on a logarithmic scale as Jepsen does. All lengths are in points.
//
// READ NEXT  TimelineStrip.swift

import History

// MARK: - Throughput

extension TimelineSlide {
    /// One column of the histogram. Its rates are in replies per second.
    private struct LoadColumn {
        let x: Double
        let successRate: Double
        let totalRate: Double
    }

    private enum Histogram {
        static let binWidth = 4.0
        static let columnWidth = 3.4
        static let gapBelow = 3.0
        /// Avoids dividing by zero for a bin that covers no time.
        static let minBinSeconds = 1e-3
        /// The rate that fills the full height, as a multiple of the typical rate. Taller columns are scaled down.
        static let headroom = 1.5
    }

    /// Draws a histogram of replies per second, with failures stacked on top in red.
    mutating func drawLoad() {
        let columns = loadColumns()
        if columns.isEmpty { return }

        let typicalRate = Self.typicalRate(of: columns)
        let fullHeight = fontSize * 2.4
        write("load\n\(Int(typicalRate.rounded()))/s", at: Point(Self.margin, bottom + fullHeight / 2))
        bottom += fullHeight

        // Draw the total in red, and then cover its lower part with the successes.
        for column in columns {
            let fullRate = max(column.totalRate, Histogram.headroom * typicalRate)
            if column.totalRate > column.successRate {
                drawColumn(x: column.x, height: fullHeight * column.totalRate / fullRate, Palette.fault)
            }
            if column.successRate > 0 {
                let isLost = timeline.lostLoad.contains {
                    $0.contains(axis.time(at: column.x + Histogram.binWidth / 2))
                }
                let color = isLost ? Palette.gridLine : Palette.throughput
                drawColumn(x: column.x, height: fullHeight * column.successRate / fullRate, color)
            }
        }
        for period in timeline.lostLoad { strikeOut(period, y: bottom - fullHeight / 3) }
        bottom += Histogram.gapBelow
    }

    /// Draws a line through the part of a load whose writes were lost, and counts them above it.
    private mutating func strikeOut(_ period: Interval<String>, y: Double) {
        let extent = extent(of: period, isLastInLane: false)
        drawBox(extent, y: y, height: 1.4, Palette.partitionLine)

        let halfWidth = textWidth(period.value, isBold: true) * SlideFont.widthFactor / 2 + 2
        let center = Point(max(left + halfWidth, (extent.lowerBound + extent.upperBound) / 2), y - fontSize)
        drawBox((center.x - halfWidth)...(center.x + halfWidth), y: center.y, height: fontSize * 1.15, Palette.blank)
        write(period.value, at: center, Palette.fault, .center, isBold: true)
    }

    private mutating func drawColumn(x: Double, height: Double, _ color: Color) {
        drawBox(x...(x + Histogram.columnWidth), y: bottom - height / 2, height: height, BoxStyle(fill: color))
    }

    /// Sorts the replies into equally wide bins, and returns a column for each bin that has any.
    private func loadColumns() -> [LoadColumn] {
        var bins: [Int: (successes: Double, total: Double)] = [:]
        for request in timeline.load where request.value.reply != .missing && timeline.range.contains(request.end) {
            let index = Int((axis.x(request.end) - left) / Histogram.binWidth)
            var counts = bins[index] ?? (successes: 0, total: 0)
            counts.total += 1
            if request.value.reply == .success { counts.successes += 1 }
            bins[index] = counts
        }

        // The axis isn't linear, so each bin can cover a different amount of time.
        return bins.sorted { $0.key < $1.key }.map { index, counts in
            let x = left + Histogram.binWidth * Double(index)
            let nanoseconds = axis.time(at: x + Histogram.binWidth) - axis.time(at: x)
            let seconds = max(Histogram.minBinSeconds, Double(nanoseconds) / Double(Timeline.second))
            return LoadColumn(x: x, successRate: counts.successes / seconds, totalRate: counts.total / seconds)
        }
    }

    /// Returns the mean rate without the highest and lowest tenth. After an outage, all the waiting requests finish at
    /// once, and scaling to that spike would flatten the rest of the histogram.
    private static func typicalRate(of columns: [LoadColumn]) -> Double {
        let outlierCount = columns.count / 10
        let rates = columns.map(\.totalRate).sorted().dropFirst(outlierCount).dropLast(outlierCount)
        return rates.reduce(0, +) / Double(rates.count)
    }
}

// MARK: - Latency

extension TimelineSlide {
    private enum LatencyPlot {
        /// The grid lines that the scale can start and end with, in nanoseconds.
        static let decades: [Int64] = [100_000, 1_000_000, 10_000_000, 100_000_000, 1_000_000_000, 10_000_000_000]
        static let labels = ["0.1 ms", "1 ms", "10 ms", "100 ms", "1 s", "10 s"]
        /// The height of one decade, as a multiple of the font size.
        static let decadeHeight = 1.15
        static let labelScale = 0.8
        static let dotScale = 0.3
        static let tailWidth = 1.6
    }

    /// Plots the median latency of the writes and the reads in each bin, with a tail up to the slowest request.
    mutating func drawLatency() {
        let answered = timeline.load.filter { $0.value.reply != .missing }
        guard let fastest = answered.map(\.length).min(), let slowest = answered.map(\.length).max() else { return }

        // The scale covers whole decades, and at least two, so that ordinary jitter doesn't look like trouble.
        let decades = LatencyPlot.decades
        let lowest = min(decades.lastIndex { $0 <= fastest } ?? 0, decades.count - 3)
        let highest = max(decades.firstIndex { $0 >= slowest } ?? decades.count - 1, lowest + 2)
        let decadeHeight = fontSize * LatencyPlot.decadeHeight
        let top = bottom + decadeHeight / 2
        func y(_ latency: Int64) -> Double {
            let clamped = min(max(latency, decades[lowest]), decades[highest])
            return top + decadeHeight * Self.decades(from: clamped, upTo: decades[highest])
        }

        write("latency", at: Point(Self.margin, (top + y(0)) / 2))
        for index in lowest...highest { drawLatencyGridLine(LatencyPlot.labels[index], y: y(decades[index])) }

        // As in Jepsen's plots, a request counts at the time when it was sent.
        let bins = Dictionary(grouping: answered) { Int((axis.x($0.start) - left) / Histogram.binWidth) }
        for (index, requests) in bins.sorted(by: { $0.key < $1.key }) {
            drawLatencies(of: requests, x: left + Histogram.binWidth * (Double(index) + 0.5), y: y)
        }
        bottom = y(0) + decadeHeight / 2
    }

    private mutating func drawLatencyGridLine(_ label: String, y: Double) {
        canvas.arrow(from: Point(left, y), to: Point(Self.right, y), Palette.divider)
        let text = RichText(label, size: fontSize * LatencyPlot.labelScale, color: Palette.faint)
        canvas.write(text, at: Point(left - 2, y), .right)
    }

    private mutating func drawLatencies(of requests: [Interval<LoadRequest>], x: Double, y: (Int64) -> Double) {
        let successes = requests.filter { $0.value.reply == .success }
        let reads = successes.filter { !$0.value.isWrite }
        let writes = successes.filter(\.value.isWrite)
        let higherMedian = [reads, writes].compactMap(\.medianLength).max()
        if let median = higherMedian, let slowest = successes.map(\.length).max(), y(median) > y(slowest) + 1 {
            let extent = (x - LatencyPlot.tailWidth / 2)...(x + LatencyPlot.tailWidth / 2)
            drawBox(extent, y: (y(median) + y(slowest)) / 2, height: y(median) - y(slowest), Palette.latencyTail)
        }

        let series = [
            (requests: reads, color: Palette.readLatency),
            (requests: writes, color: Palette.entry),
            (requests: requests.filter(\.value.reply.isFailure), color: Palette.fault),
        ]
        for (requests, color) in series {
            guard let median = requests.medianLength else { continue }
            canvas.mark(.dot, at: Point(x, y(median)), color, scale: LatencyPlot.dotScale)
        }
    }

    /// Returns log10(high / low). The browser's build has no math library, so we count steps of a hundredth.
    private static func decades(from low: Int64, upTo high: Int64) -> Double {
        let hundredthOfDecade = 1.023292992
        var value = Double(low)
        var steps = 0.0
        while value < Double(high) {
            value *= hundredthOfDecade
            steps += 1
        }
        return steps / 100
    }
}

extension [Interval<LoadRequest>] {
    /// The median latency in nanoseconds, or nil if there are no requests.
    var medianLength: Int64? { isEmpty ? nil : map(\.length).sorted()[count / 2] }
}
