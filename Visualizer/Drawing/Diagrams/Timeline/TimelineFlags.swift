// TimelineFlags.swift: draws the flags that call out faults and episodes above a timeline slide's lanes.
//
//         [2] n1 crashes
//          |    [3] n1 restarts          n2 isolated [4]
//          |     |                                    |
//
// A flag is a label on a pole that marks its time. The label has a badge for each episode that starts there, and a
// text. Flags that would overlap are stacked, and those near the right edge are flipped to extend left. Requests and
// captions use the same labels and badges. All lengths are in points.
//
// READ NEXT  TimelineLanes.swift

extension TimelineSlide {
    /// Episode numbers and a text, on one line.
    struct BadgedLabel {
        let numbers: [Int]
        let text: String
        let badgeColor: Color
        let textColor: Color
        /// Whether the text comes first. That keeps the badges next to the subject when the label is to its left.
        var isFlipped = false
    }

    private struct Flag {
        let label: BadgedLabel
        let poleX: Double
        let extent: ClosedRange<Double>
        /// Counted upward from the lanes.
        let row: Int
    }

    private static let maxFlagTextWidth = 230.0
    private static let gapAfterLabel = 4.0
    private static let gapAfterBadge = 2.0
    private static let gapAfterFlippedText = 3.0

    /// Draws as many flags as fit in `maxRows`. Returns the tops of their poles, for the caller to draw once it knows
    /// how far down they go.
    mutating func drawFlags(maxRows: Int) -> [Point] {
        // Going right to left tends to put a flag above its later neighbors, so that no pole runs through their text.
        let notes = timeline.notes.reversed().filter { $0.rank == .flag }
        var packer = RowPacker(maxRows: maxRows)
        var flags = notes.compactMap { placeFlag(for: $0, in: &packer) }

        // If some didn't fit, start over and give priority to those with an episode number.
        if flags.count < notes.count {
            let numberedFirst = notes.filter { !$0.episodeNumbers.isEmpty } + notes.filter(\.episodeNumbers.isEmpty)
            packer = RowPacker(maxRows: maxRows)
            flags = numberedFirst.compactMap { placeFlag(for: $0, in: &packer) }
        }
        omittedLabelCount += notes.count - flags.count
        bottom += Double(packer.rowCount) * fontSize * Self.rowHeightFactor

        // Each label sits just above its row's center, on a white box that hides any poles passing behind it.
        let positionInRow = 0.55
        let boxHeight = fontSize * 1.15
        var poleTops: [Point] = []
        for flag in flags {
            let y = bottom - (Double(flag.row) + positionInRow) * fontSize * Self.rowHeightFactor
            drawBox(flag.extent, y: y, height: boxHeight, Palette.blank, isBackground: true)
            drawLabel(flag.label, at: Point(flag.extent.lowerBound, y))
            poleTops.append(Point(flag.poleX, y))
        }
        return poleTops
    }

    /// Reserves space for a note's flag. Returns nil if no row has any.
    private func placeFlag(for note: Timeline.Note, in packer: inout RowPacker) -> Flag? {
        let text = Typography.fitted(note.text, width: Self.maxFlagTextWidth, size: fontSize)
        let color = note.color == .failure ? Palette.fault : Palette.text
        var label = BadgedLabel(numbers: note.episodeNumbers, text: text, badgeColor: Palette.text, textColor: color)
        let width = reservedWidth(of: label)

        // The label overhangs its pole, so that a badge is centered on it.
        let poleX = axis.x(note.time)
        let halfBadgeWidth = fontSize * 0.6
        let overhang = label.numbers.isEmpty ? 1 : halfBadgeWidth
        var start = poleX - overhang
        if start + width > Self.right {
            label.isFlipped = true
            start = poleX + overhang + Self.gapAfterFlippedText - width
        }

        guard let row = packer.place(start...(start + width)) else { return nil }
        return Flag(label: label, poleX: poleX, extent: start...(start + width - Self.gapAfterLabel), row: row)
    }

    // MARK: - Labels and badges

    /// Returns the space that a label needs, including the gap before the next one.
    func reservedWidth(of label: BadgedLabel) -> Double {
        badgesWidth(label.numbers) + textWidth(label.text) * SlideFont.widthFactor + Self.gapAfterLabel
    }

    /// Returns the width of a series of badges, including the gap after each.
    func badgesWidth(_ numbers: [Int]) -> Double {
        let padding = fontSize * 0.65
        return numbers.reduce(0) { width, number in
            width + textWidth("\(number)", isBold: true) + padding + Self.gapAfterBadge
        }
    }

    /// Draws a label whose left end is at `start`.
    mutating func drawLabel(_ label: BadgedLabel, at start: Point) {
        var badgesX = start.x
        if label.isFlipped {
            badgesX = start.x + textWidth(label.text) * SlideFont.widthFactor + Self.gapAfterFlippedText
            write(label.text, at: Point(badgesX - Self.gapAfterBadge, start.y), label.textColor, .right)
        } else {
            write(label.text, at: Point(start.x + badgesWidth(label.numbers), start.y), label.textColor)
        }
        drawBadges(label.numbers, at: Point(badgesX, start.y), color: label.badgeColor)
    }

    mutating func drawBadges(_ numbers: [Int], at start: Point, color: Color) {
        let height = fontSize * 1.25
        var x = start.x
        for number in numbers {
            let end = x + badgesWidth([number]) - Self.gapAfterBadge
            drawBox(x...end, y: start.y, height: height, .rounded(fill: color, line: nil))
            write("\(number)", at: Point((x + end) / 2, start.y), Palette.white, .center, isBold: true)
            x = end + Self.gapAfterBadge
        }
    }
}
