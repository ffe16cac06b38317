// TimelineTraffic.swift: draws client requests and background load on a timeline slide.
//
//     requests   | put x 1     [ put y 2 via n1: client gave up ]
//                                  | get x: 1
//     load       ▆▆▇▆▆▆▇▆▆▆▆▆▆             █▆▆▇▆▆▆▆▇▆▆▆▆▆▆▆
//
// An individual request is a bar that lasts as long as its client waited, and bars that would overlap are stacked.
// Background load has too many requests for that, so it becomes a throughput histogram, where an outage shows up as a
// hole. All lengths are in points.
//
// READ NEXT  TimelineStrip.swift

import TraceModel

// MARK: - Individual requests

extension TimelineSlide {
    private enum RequestLayout {
        static let minBarWidth = 1.0
        /// Narrower bars are filled with a solid color, since a pale fill wouldn't show.
        static let minPaleBarWidth = 3.0
        static let barClearance = 1.0
        static let labelIndent = 2.0
        static let labelGap = 3.0
        /// How far a label may reach into the column of lane names.
        static let maxLeftOverhang = 8.0
        static let verticalPadding = 2.0
        static let overflowMarkHeight = 3.0
    }

    private var requestRowSpacing: Double { fontSize * 1.65 }

    mutating func drawRequests(maxRows: Int) {
        if timeline.requests.isEmpty { return }
        write("requests", at: Point(Self.margin, bottom + requestRowSpacing / 2))

        // Failures are the most interesting, so they get first pick of the space.
        let failures = timeline.requests.filter(\.value.isFailure)
        let others = timeline.requests.filter { !$0.value.isFailure }
        var packer = RowPacker(maxRows: maxRows)
        var overflowPositions: Set<Double> = []
        for request in failures + others {
            let start = axis.x(request.start)
            let end = max(axis.x(request.end), start + RequestLayout.minBarWidth)
            if drawRequest(request.value, from: start, to: end, in: &packer) { continue }

            // Every row is taken here, so leave a thin mark above them, unless one already starts at this position.
            omittedLabelCount += 1
            guard overflowPositions.insert(start.rounded()).inserted else { continue }
            let y = bottom - RequestLayout.verticalPadding
            drawBox(start...end, y: y, height: RequestLayout.overflowMarkHeight, BoxStyle(fill: request.value.color))
        }
        bottom += Double(max(1, packer.rowCount)) * requestRowSpacing + RequestLayout.verticalPadding
    }

    /// Draws a request with the longest label that some row has space for. Returns false if none fits.
    private mutating func drawRequest(
        _ bar: Timeline.Bar, from start: Double, to end: Double, in packer: inout RowPacker
    ) -> Bool {
        let numbers = bar.episodeNumber.map { [$0] } ?? []
        let textColor = bar.isFailure ? bar.color : Palette.text
        for text in bar.labels {
            var label = BadgedLabel(numbers: numbers, text: text, badgeColor: bar.color, textColor: textColor)
            let labelWidth = reservedWidth(of: label)
            let labelX = Self.labelX(width: labelWidth, barStart: start, barEnd: end)
            guard labelX > left - RequestLayout.maxLeftOverhang else { continue }
            label.isFlipped = labelX < start

            let occupiedStart = min(labelX, start - RequestLayout.barClearance)
            let occupiedEnd = max(end + RequestLayout.barClearance, labelX + labelWidth)
            guard let row = packer.place(occupiedStart...occupiedEnd) else { continue }

            let y = bottom + (Double(row) + 0.5) * requestRowSpacing
            let fill = end - start < RequestLayout.minPaleBarWidth ? bar.color : bar.style.fill
            let style = BoxStyle(fill: fill, line: bar.color, lineWidth: 0.6)
            drawBox(start...end, y: y, height: rowHeight, style, tooltip: bar.labels[0])
            drawLabel(label, at: Point(labelX, y))
            return true
        }
        return false
    }

    /// Returns where a label starts: inside its bar if it fits, otherwise after the bar, and failing that before it.
    private static func labelX(width: Double, barStart: Double, barEnd: Double) -> Double {
        if width < barEnd - barStart { return barStart + RequestLayout.labelIndent }
        let afterBar = barEnd + RequestLayout.labelGap
        return afterBar + width < right ? afterBar : barStart - width
    }
}

extension Timeline.Bar {
    fileprivate var isFailure: Bool { color == Palette.fault }
}

// MARK: - Background load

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
                drawColumn(x: column.x, height: fullHeight * column.successRate / fullRate, Palette.throughput)
            }
        }
        bottom += Histogram.gapBelow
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
