// TimelineSlide.swift: fits a timeline on one slide, with time running to the right.
//
// From top to bottom, the slide has:
//
//     a headline and summary
//     flags for faults and numbered episodes            TimelineFlags.swift
//     the clusters, if there are several                TimelineLanes.swift
//     a lane per member                                 TimelineLanes.swift
//     client requests                                   TimelineTraffic.swift
//     the throughput and latency of background load     TimelineLoad.swift
//     lanes for leases, locks, watches and keys         TimelineLanes.swift
//     the time axis, a legend and a caption per episode
//
// Each part draws itself at `bottom` and moves that down. We only learn the total height by drawing everything, so we
// try increasingly compact layouts until one fits. Lengths are in points, and most scale with the font size.
//
// READ NEXT  TimelineFlags.swift

import History
import Identifiers

struct TimelineSlide {
    /// The settings that we vary to make the timeline fit.
    private struct Layout {
        var fontSize: Double
        /// How many rows the flags may use, and likewise the requests.
        var maxRows = 7
        var captions: [Timeline.Caption]
        var captionColumns = 1
        var showsKeys = true
    }

    static let margin = 4.0
    static let right = SlidePage.width - margin
    /// The space around the lanes' names, and the limit beyond which they're shortened.
    static let laneNamePadding = 12.0
    private static let maxLaneNameWidth = 90.0
    /// The axis ends early and open bars run past it, so that even a state that has only just begun is visible.
    private static let axisEnd = SlidePage.width - 26
    private static let gapAboveLanes = 3.0
    private static let gapBelowCaptions = 2.0
    private static let dividerHeight = 5.0
    private static let paragraphSpacing = 2.5
    private static let smallFontSize = 7.5
    private static let maxAltTextNotes = 60
    /// Ten faults and the first election keep their captions, even if the slide has to grow.
    private static let guaranteedCaptions = 11
    private static let gapBetweenColumns = 10.0

    var canvas: Canvas
    let timeline: Timeline
    let axis: TimeAxis
    let fontSize: Double
    /// Where the lanes start, to the right of their names.
    let left: Double
    /// The x coordinates of the lines that mark the end of a backup.
    let backupPositions: [Double]
    /// The lower edge of what's been drawn so far.
    var bottom = 0.0
    /// How many flags and requests had no space for a label. The legend reports this.
    var omittedLabelCount = 0

    /// The height of a row of flags, a request's bar or a lane other than a member's.
    var rowHeight: Double { fontSize * Self.rowHeightFactor }
    static let rowHeightFactor = 1.45

    /// Draws the timeline in the first layout that fits. If none does, the slide grows to hold the most compact one.
    init(fitting timeline: Timeline, isFigureOnly: Bool) {
        let layouts = Self.layouts(for: timeline)
        self.init(timeline, layout: layouts[0], isFigureOnly: isFigureOnly)
        for layout in layouts.dropFirst() {
            if bottom <= SlidePage.height { break }
            self = TimelineSlide(timeline, layout: layout, isFigureOnly: isFigureOnly)
        }

        // Graphviz crops an image to its content, so we put invisible anchors in two corners to set its size.
        let anchorRadius = Canvas.anchorSize / 2
        let height = isFigureOnly ? bottom : max(SlidePage.height, bottom)
        _ = canvas.addAnchor(at: Point(anchorRadius, anchorRadius))
        _ = canvas.addAnchor(at: Point(SlidePage.width - anchorRadius, height - anchorRadius))
    }

    /// Returns the layouts to try, from the most generous to the most compact.
    private static func layouts(for timeline: Timeline) -> [Layout] {
        // First shrink the font. For logs we stop there, since their captions quote the evidence and have to stay.
        var layouts = [10, 9, 8.5, 8, smallFontSize].map { Layout(fontSize: $0, captions: timeline.captions) }
        if timeline.isFromLogs { return layouts }

        // Each further layout gives up one more thing.
        var layout = layouts[layouts.count - 1]
        func add(_ change: (inout Layout) -> Void) {
            change(&layout)
            layouts.append(layout)
        }
        add { $0.captionColumns = 2 }
        add { $0.showsKeys = false }
        add { $0.fontSize = 7 }
        add { $0.fontSize = 6.5 }
        add { $0.captions.removeAll { !$0.isEssential } }

        // The figure still shows the numbers of the episodes whose captions we drop, oldest first.
        add { $0.captions = $0.captions.suffix(guaranteedCaptions) }
        add { $0.maxRows = 5 }
        add { $0.fontSize = 6 }
        add { $0.maxRows = 3 }
        if timeline.captions.count(where: \.isEssential) > guaranteedCaptions { add { $0.captions = [] } }
        return layouts
    }

    private init(_ timeline: Timeline, layout: Layout, isFigureOnly: Bool) {
        self.timeline = timeline
        fontSize = layout.fontSize

        let lanes = timeline.lanes.filter { layout.showsKeys || !$0.isKey }
        var laneNames = timeline.members.map { timeline.names[$0] } + lanes.map(\.label) + ["requests"]
        if !timeline.load.isEmpty { laneNames.append("latency 100 ms") }
        let widestName = laneNames.map { Typography.width($0, size: layout.fontSize + 1, isBold: true) }.max() ?? 0
        left = Self.laneNamePadding + min(Self.maxLaneNameWidth, widestName)

        // The axis compresses idle time, so it has to know when anything starts or ends.
        var events = timeline.notes.map(\.time)
        events += timeline.outages.flatMap { [$0.start, $0.end] }
        events += lanes.flatMap(\.bars).flatMap { [$0.start, $0.end] }
        let loadTimes = timeline.load.map(\.start)
        axis = TimeAxis(
            timeline.range, events: events, outages: timeline.outages, loadTimes: loadTimes, left: left,
            width: Self.axisEnd - left)
        backupPositions = timeline.notes.filter(\.marksBackup).map(\.time).map(axis.x)

        let altText = timeline.notes.prefix(Self.maxAltTextNotes).map { "\(timeline.timestamp($0.time)): \($0.text)." }
        canvas = Canvas(
            title: timeline.title,
            altText: ([timeline.summary] + altText + [timeline.boundary].filter { !$0.isEmpty }).joined(separator: " "))

        if !isFigureOnly { drawHeading() }
        if !timeline.clusterStates.isEmpty { drawFigure(maxRows: layout.maxRows, extraLanes: lanes) }
        if !isFigureOnly {
            drawCaptions(layout.captions, columns: layout.captionColumns)
            drawFootnotes(
                omittedCaptions: timeline.captions.count - layout.captions.count,
                omittedKeys: timeline.lanes.count - lanes.count)
        }
    }

    // MARK: - Sections

    private mutating func drawHeading() {
        let titleSize = (oneLine: 15.0, long: 12.0)
        let lineWidth = Self.right - 30
        let fitsOneLine = Typography.width(timeline.title, size: titleSize.oneLine, isBold: true) < lineWidth
        let size = fitsOneLine ? titleSize.oneLine : titleSize.long
        let lines = Typography.lines(ofHeadline: timeline.title) {
            Typography.width($0, size: size, isBold: true) < lineWidth
        }
        addParagraph(lines.joined(separator: "\n"), size: size, Palette.headline, isBold: true)
        addParagraph(timeline.summary, size: fontSize, Palette.text)
        addParagraph(timeline.boundary, size: fontSize, Palette.text)
        bottom += fontSize
    }

    private mutating func drawFigure(maxRows: Int, extraLanes: [Timeline.Lane]) {
        let poles = drawFlags(maxRows: maxRows)
        let lanesTop = bottom
        bottom += Self.gapAboveLanes
        drawExtraLanes(timeline.clusterLanes)
        drawMemberLanes()
        for pole in poles where !pole.marksBackup {
            drawVerticalLine(x: pole.top.x, from: pole.top.y, to: bottom, Palette.faint)
        }

        if !timeline.requests.isEmpty || !timeline.load.isEmpty { addDivider() }
        drawRequests(maxRows: maxRows)
        drawLoad()
        drawLatency()

        // A backup's pole goes on through the requests. The writes to its right aren't in the backup.
        for pole in poles where pole.marksBackup {
            canvas.arrow(from: pole.top, to: Point(pole.top.x, bottom), Palette.backupLine)
        }

        if !extraLanes.isEmpty { addDivider() }
        drawExtraLanes(extraLanes)

        // These span all the lanes, so they have to wait until we know where the lanes end.
        shadeOutages(from: lanesTop)
        shadeAxisBreaks(from: lanesTop)
        drawTicks(from: lanesTop)
        let axisTextLines = axis.breaks.isEmpty ? 2.0 : 3.0
        bottom += fontSize * axisTextLines
        addSmallPrint(legend, x: left)
    }

    private mutating func shadeOutages(from top: Double) {
        for outage in timeline.outages {
            let extent = extent(of: outage)
            drawBox(extent, y: (top + bottom) / 2, height: bottom - top, Palette.outage, isBackground: true)
            drawBox(extent, y: bottom + 1, height: 2, Palette.partitionLine)
        }
    }

    /// Shades each compressed period, and writes its duration below the timestamps unless that would overlap another.
    private mutating func shadeAxisBreaks(from top: Double) {
        let labelY = bottom + 2 * axisLineHeight
        let padding = 3.0
        var labelRow = RowPacker(maxRows: 1)
        for axisBreak in axis.breaks {
            let extent = axis.x(axisBreak.start)...axis.x(axisBreak.end)
            drawBox(extent, y: (top + bottom) / 2 + 1, height: bottom - top + 2, Palette.axisBreak, isBackground: true)

            let text = "+" + Timeline.duration(axisBreak.length)
            let center = (extent.lowerBound + extent.upperBound) / 2
            let halfWidth = textWidth(text) / 2
            let labelExtent = (center - halfWidth - padding)...(center + halfWidth + padding)
            if labelRow.place(labelExtent) != nil { write(text, at: Point(center, labelY), Palette.faint, .center) }
        }
    }

    private var axisLineHeight: Double { fontSize * 1.1 }

    private mutating func drawTicks(from top: Double) {
        let labelGap = 16.0
        let tickLength = 3.0
        let spacing = textWidth(timeline.timestamp(timeline.range.upperBound)) + labelGap
        let resolution = timeline.isFromLogs ? Timeline.second : Timeline.millisecond
        for time in axis.ticks(from: timeline.origin, spacing: spacing, minInterval: resolution) {
            let x = axis.x(time)
            drawVerticalLine(x: x, from: top, to: bottom + tickLength, Palette.divider.color)
            let timestamp = timeline.timestamp(time, omittingZeroTenths: true)
            write(timestamp, at: Point(x, bottom + axisLineHeight), Palette.muted, .center)
        }
    }

    private var legend: [String] {
        let hasDots = timeline.lanes.contains { !$0.dots.isEmpty }
        let hasInferredStates = timeline.clusterStates.contains {
            $0.value.members.values.contains(where: \.isInferred)
        }

        var legend: [String] = []
        if !timeline.outages.isEmpty { legend.append("Red shading: \(timeline.outageLegend).") }
        if !axis.breaks.isEmpty { legend.append("Gray bands: the time axis is compressed.") }
        if !timeline.load.isEmpty {
            legend.append("Load: replies per second.")
            legend.append("Latency: the median write (blue) and read (pink), with a tail up to the slowest.")
            legend.append("Errors are red.")
        }
        if hasDots { legend.append("Dots: lease renewals and watch deliveries.") }
        if hasInferredStates { legend.append("Pale bars are inferred.") }
        if omittedLabelCount > 0 { legend.append("No room for \(Typography.pluralized(omittedLabelCount, "label")).") }
        return legend
    }

    /// Lists the captions, down the first column and then the next. A single column has room for their topics.
    private mutating func drawCaptions(_ captions: [Timeline.Caption], columns: Int) {
        let top = bottom + fontSize * 0.4
        let columnWidth = Self.right / Double(columns)
        let captionsPerColumn = max(1, (captions.count + columns - 1) / columns)
        let topicOffset = Self.margin + badgesWidth([captions.compactMap(\.number).max() ?? 0])
        let topicWidth = fontSize * 6.5

        var lowest = top
        for (index, caption) in captions.enumerated() {
            if index % captionsPerColumn == 0 { bottom = top }
            let x = Self.margin + columnWidth * Double(index / captionsPerColumn)
            let firstLineY = bottom + 1 + fontSize * RichText.lineHeightFactor / 2
            if let number = caption.number { drawBadges([number], at: Point(x, firstLineY), color: Palette.text) }

            let topic = columns == 1 ? caption.topic : ""
            write(topic, at: Point(x + topicOffset, firstLineY), Palette.faint)
            let textX = x + topicOffset + (topic.isEmpty ? 0 : topicWidth)
            let textEnd = columns == 1 ? Self.right : x + columnWidth - Self.gapBetweenColumns
            addParagraph(caption.text, size: fontSize, Palette.text, x: textX, end: textEnd)
            lowest = max(lowest, bottom)
        }
        bottom = lowest + Self.gapBelowCaptions
    }

    private mutating func drawFootnotes(omittedCaptions: Int, omittedKeys: Int) {
        var omissions: [String] = []
        if omittedCaptions > 0 { omissions.append(Typography.pluralized(omittedCaptions, "caption")) }
        if omittedKeys > 0 { omissions.append("the values of " + Typography.pluralized(omittedKeys, "key")) }
        let omissionNote = omissions.isEmpty ? [] : ["Not shown: \(omissions.asEnglishList)."]
        addSmallPrint(omissionNote + timeline.footnotes, x: Self.margin)
    }

    // MARK: - Drawing primitives

    func textWidth(_ text: String, isBold: Bool = false) -> Double {
        Typography.width(text, size: fontSize, isBold: isBold)
    }

    /// Returns the x coordinates that an interval covers. One that's still open when the timeline ends runs to the
    /// right margin, unless another bar follows it.
    func extent<Value>(of interval: Interval<Value>, isLastInLane: Bool = true) -> ClosedRange<Double> {
        let isOpen = isLastInLane && interval.end >= timeline.range.upperBound
        let start = axis.x(interval.start)
        let end = isOpen ? Self.right : axis.x(interval.end)
        return start...max(start, end)
    }

    mutating func write(
        _ text: String, at point: Point, _ color: Color = Palette.text, _ alignment: Alignment = .left,
        isBold: Bool = false
    ) {
        canvas.write(RichText(text, size: fontSize, color: color, isBold: isBold), at: point, alignment)
    }

    /// Draws a box that's vertically centered on `y` and at least a point wide.
    mutating func drawBox(
        _ extent: ClosedRange<Double>, y: Double, height: Double, _ style: BoxStyle, isBackground: Bool = false,
        tooltip: String = ""
    ) {
        let center = Point((extent.lowerBound + extent.upperBound) / 2, y)
        let width = max(1, extent.upperBound - extent.lowerBound)
        canvas.box(at: center, width: width, height: height, style, isBackground: isBackground, tooltip: tooltip)
    }

    private mutating func drawVerticalLine(x: Double, from top: Double, to end: Double, _ color: Color) {
        canvas.arrow(from: Point(x, top), to: Point(x, end), ArrowStyle(color: color, width: 0.5, head: .none))
    }

    private mutating func addDivider() {
        let style = ArrowStyle(color: Palette.gridLine, width: 0.5, head: .none)
        canvas.arrow(from: Point(Self.margin, bottom + 1), to: Point(Self.right, bottom + 1), style)
        bottom += Self.dividerHeight
    }

    private mutating func addParagraph(
        _ text: String, size: Double, _ color: Color, isBold: Bool = false, x: Double = margin, end: Double = right
    ) {
        if text.isEmpty { return }
        let width = (end - x - Self.margin) / SlideFont.widthFactor
        let paragraph = RichText(wrapping: text, width: width, size: size, color, isBold: isBold)
        canvas.write(paragraph, at: Point(x, bottom + 1 + paragraph.height / 2))
        bottom += paragraph.height + Self.paragraphSpacing
    }

    private mutating func addSmallPrint(_ sentences: [String], x: Double) {
        addParagraph(sentences.joined(separator: " "), size: min(fontSize, Self.smallFontSize), Palette.muted, x: x)
    }
}
