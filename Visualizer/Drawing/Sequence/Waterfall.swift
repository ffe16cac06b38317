// Waterfall.swift: draws a request's latency breakdown as a waterfall chart.
//
//     check, batch, propose     12 µs  █
//     WAL: wait and write      110 µs   ███
//     WAL: fsync               1.4 ms      ██████████████████████████████████
//     apply                     30 µs                                        █
//     total                   1.55 ms
//
// Each segment starts where the previous one ended, so they add up to the request's latency. The bars are to scale,
// except that very short ones are widened enough to be visible. Reads and writes get this chart with `--details`.
// WaterfallTiming.swift measures the segments.
//
// READ NEXT  WaterfallTiming.swift

/// One part of a request, and how long it took.
package struct WaterfallSegment: Hashable, Sendable {
    package let name: String
    package let nanoseconds: Int64
    let style: BoxStyle
    package var textColor: TextColor { style.terminalColor }
}

/// A request's latency, divided into consecutive segments.
package struct Waterfall: Hashable, Sendable {
    private static let caption = "what the request waited for, to scale"
    /// About two years. Only a corrupt trace has a longer segment, and clamping it keeps `total` from overflowing.
    private static let maxSegmentNanoseconds: Int64 = 1 << 56

    package private(set) var segments: [WaterfallSegment] = []

    /// The total latency in nanoseconds.
    package var total: Int64 { segments.reduce(0) { $0 + $1.nanoseconds } }

    mutating func add(_ name: String, _ nanoseconds: Int64, _ style: BoxStyle) {
        let clamped = min(max(0, nanoseconds), Self.maxSegmentNanoseconds)
        segments.append(WaterfallSegment(name: name, nanoseconds: clamped, style: style))
    }

    /// Formats a duration in a suitable unit, such as `412 µs`, `1.43 ms` or `2.1 s`.
    package static func formatDuration(_ nanoseconds: Int64) -> String {
        switch nanoseconds {
        case ..<1000: "\(nanoseconds) ns"
        case ..<10_000: "\(Typography.decimal(Double(nanoseconds) / 1000, 1)) µs"
        case ..<1_000_000: "\((nanoseconds + 500) / 1000) µs"
        case ..<1_000_000_000: "\(Typography.decimal(Double(nanoseconds) / 1_000_000, 2)) ms"
        default: "\(Typography.decimal(Double(nanoseconds) / 1_000_000_000, 2)) s"
        }
    }

    /// Draws the chart on a canvas and a terminal page, unless the total is zero. `corner` is its top left on the
    /// canvas. Returns the y coordinate of its bottom edge.
    func add(to canvas: inout Canvas, _ page: inout TextPage, at corner: Point, width: Double) -> Double {
        if total == 0 { return corner.y }
        write(to: &page)
        return draw(on: &canvas, at: corner, width: width)
    }

    // MARK: - On a canvas

    /// Lengths in points. Vertical positions are relative to the chart's top.
    private enum CanvasLayout {
        static let captionY = 6.0
        static let gridTop = 16.0
        static let rowsTop = 20.0
        static let rowHeight = 15.0
        static let barHeight = 11.0
        static let gapAboveTotal = 2.0
        /// The space left of the bars, for names and durations.
        static let labelsWidth = 232.0
        static let gapAfterDuration = 10.0
        static let minPlotWidth = 120.0
        static let minBarWidth = 1.2
    }

    private func draw(on canvas: inout Canvas, at corner: Point, width: Double) -> Double {
        typealias Layout = CanvasLayout
        let plotLeft = corner.x + Layout.labelsWidth
        let plotWidth = max(Layout.minPlotWidth, width - Layout.labelsWidth)
        let durationX = plotLeft - Layout.gapAfterDuration
        canvas.text(RichText(Self.caption, size: 10, isBold: true), at: Point(corner.x, corner.y + Layout.captionY))

        // Grid lines mark the request's start, midpoint and end.
        let gridStyle = ArrowStyle(color: Palette.gridLine, width: 0.6, stroke: .dotted, head: .none)
        let gridBottom = corner.y + Layout.rowsTop + Layout.rowHeight * Double(segments.count)
        for fraction in [0, 0.5, 1] {
            let x = plotLeft + plotWidth * fraction
            canvas.arrow(from: Point(x, corner.y + Layout.gridTop), to: Point(x, gridBottom), gridStyle)
        }

        var elapsed: Int64 = 0
        var y = corner.y + Layout.rowsTop + Layout.rowHeight / 2
        for segment in segments {
            let duration = Self.formatDuration(segment.nanoseconds)
            canvas.text(RichText(segment.name), at: Point(corner.x, y))
            canvas.text(RichText(duration, isBold: true), at: Point(durationX, y), .right)

            let barLeft = plotLeft + plotWidth * Double(elapsed) / Double(total)
            let barWidth = max(Layout.minBarWidth, plotWidth * Double(segment.nanoseconds) / Double(total))
            canvas.box(
                at: Point(barLeft + barWidth / 2, y), width: barWidth, height: Layout.barHeight, segment.style,
                tooltip: "\(segment.name): \(duration)", classes: "stretch")
            elapsed += segment.nanoseconds
            y += Layout.rowHeight
        }

        let totalY = y + Layout.gapAboveTotal
        canvas.text(RichText("total", color: Palette.muted), at: Point(corner.x, totalY))
        canvas.text(RichText(Self.formatDuration(total), isBold: true), at: Point(durationX, totalY), .right)
        return y + Layout.rowHeight
    }

    // MARK: - In a terminal

    /// Widths in characters.
    private enum TextWidth {
        static let minName = 16
        static let maxName = 34
        static let duration = 10
        static let plotMargins = 4
        static let minPlot = 10
    }

    private func write(to page: inout TextPage) {
        let nameWidth = min(TextWidth.maxName, max(TextWidth.minName, page.width / 3))
        let plotWidth = max(TextWidth.minPlot, page.width - nameWidth - TextWidth.duration - TextWidth.plotMargins)

        func row(_ name: String, _ color: TextColor, _ nanoseconds: Int64, bar: TextSpan) -> [TextSpan] {
            let duration = Self.formatDuration(nanoseconds)
            let padding = String(repeating: " ", count: max(0, TextWidth.duration - duration.count))
            return [TextSpan(TextPage.fitted(name, nameWidth), color), TextSpan("\(padding)\(duration)  ", .bold), bar]
        }
        func scaled(_ nanoseconds: Int64) -> Double { Double(nanoseconds) / Double(total) * Double(plotWidth) }

        page.line()
        page.paragraph(Self.caption, .bold)
        var elapsed: Int64 = 0
        for segment in segments {
            // Every bar gets at least one character, and none may stick out of the plot.
            let indent = min(Int(scaled(elapsed)), plotWidth - 1)
            let length = max(1, Int(scaled(segment.nanoseconds).rounded()))
            let bar =
                String(repeating: " ", count: indent) + String(repeating: "█", count: min(length, plotWidth - indent))
            page.line(row(segment.name, .plain, segment.nanoseconds, bar: TextSpan(bar, segment.textColor)))
            elapsed += segment.nanoseconds
        }
        page.line(row("total", .muted, total, bar: TextSpan("")))
    }
}
