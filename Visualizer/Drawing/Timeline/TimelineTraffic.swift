// TimelineTraffic.swift: draws individual client requests on a timeline slide.
//
//     requests   | put x 1     [ put y 2 via n1: client gave up ]
//                                  | get x: 1
//
// A request is a bar that lasts as long as its client waited, and bars that would overlap are stacked. All lengths are
// in points.
//
// READ NEXT  TimelineLoad.swift

import History

extension TimelineSlide {
    private enum RequestLayout {
        static let minBarWidth = 1.0
        /// Narrower bars are filled with a solid color, since a pale fill wouldn't show.
        static let minPaleBarWidth = 3.0
        static let barClearance = 1.0
        static let labelIndent = 2.0
        static let labelGap = 3.0
        static let verticalPadding = 2.0
        static let overflowMarkHeight = 3.0
    }

    private var requestRowSpacing: Double { fontSize * 1.65 }

    mutating func drawRequests(maxRows: Int) {
        if timeline.requests.isEmpty { return }
        write("requests", at: Point(Self.margin, bottom + requestRowSpacing / 2))

        // The lane's name gets first pick of the space. Next come failures and lost writes, which matter most.
        let failures = timeline.requests.filter(\.value.isFailure)
        let others = timeline.requests.filter { !$0.value.isFailure }
        var packer = RowPacker(maxRows: maxRows)
        _ = packer.place(0...(Self.margin + textWidth("requests") + RequestLayout.labelGap))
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
            label.isStruckOut = bar.isStruckOut
            label.remark = text.isEmpty || bar.endLabel.isEmpty ? "" : " (\(bar.endLabel))"
            let labelWidth = reservedWidth(of: label)
            let labelX = labelPosition(width: labelWidth, barStart: start, barEnd: end)
            guard labelX > Self.margin else { continue }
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
    private func labelPosition(width: Double, barStart: Double, barEnd: Double) -> Double {
        if width < barEnd - barStart { return barStart + RequestLayout.labelIndent }
        let afterBar = barEnd + RequestLayout.labelGap
        let beforeBar = barStart - width

        // A write that's in a backup should have its label on that side of the backup's line.
        let crossesBackup = backupPositions.contains { barStart <= $0 && $0 < afterBar + width }
        if crossesBackup, beforeBar > Self.margin { return beforeBar }
        return afterBar + width < Self.right ? afterBar : beforeBar
    }
}

extension Timeline.Bar {
    fileprivate var isFailure: Bool { color == Palette.fault }
}
