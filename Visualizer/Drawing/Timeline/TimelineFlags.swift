// TimelineFlags.swift: draws the flags that call out faults and episodes above a timeline slide's lanes.
//
//         [2] n1 crashes
//          |    [3] n1 restarts          n2 isolated [4]
//          |     |                                    |
//
// A flag is a label on a pole that marks its time. The label has a badge for each episode that starts there, and a
// text. Flags that would overlap are stacked, and those near the right edge extend to the left. Requests and
// captions use the same labels and badges. All lengths are in points.
//
// READ NEXT  TimelineLanes.swift

import History

extension TimelineSlide {
    /// Episode numbers and a text, on one line.
    struct BadgedLabel {
        let numbers: [Int]
        let text: String
        let badgeColor: Color
        let textColor: Color
        /// Whether the text comes first. That keeps the badges next to the subject when the label is to its left.
        var isFlipped = false
        var isStruckOut = false
        /// Follows the text, starting with a space, and is never struck out.
        var remark = ""
    }

    private struct Flag {
        let label: BadgedLabel
        let poleX: Double
        let marksBackup: Bool
        let extent: ClosedRange<Double>
        /// Counted upward from the lanes.
        let row: Int
    }

    /// The line that goes down from a flag.
    struct Pole {
        let top: Point
        /// Whether it divides the writes that are in a backup from those that aren't.
        let marksBackup: Bool
    }

    /// Flags for the same change to several members become one if they're this close together.
    private static let maxMergedTime = Timeline.second
    /// The middle of lowercase letters is this fraction of the font size below the middle of a line.
    private static let strikeOffset = 0.06
    private static let maxFlagTextWidth = 230.0
    private static let gapAfterLabel = 4.0
    private static let gapAfterBadge = 2.0
    private static let gapAfterFlippedText = 3.0

    /// Draws as many flags as fit in `maxRows`. Returns their poles, for the caller to draw once it knows
    /// how far down they go.
    mutating func drawFlags(maxRows: Int) -> [Pole] {
        // Going right to left tends to put a flag above its later neighbors, so that no pole runs through their text.
        let notes = Array(mergedFlags().reversed())
        var packer = RowPacker(maxRows: maxRows)
        var flags = notes.compactMap { placeFlag(for: $0, in: &packer) }

        // If some didn't fit, start over and give priority to episodes and the boundaries between clusters.
        if flags.count < notes.count {
            let importantFirst = notes.filter(\.isImportant) + notes.filter { !$0.isImportant }
            packer = RowPacker(maxRows: maxRows)
            flags = importantFirst.compactMap { placeFlag(for: $0, in: &packer) }
        }
        omittedLabelCount += notes.count - flags.count
        bottom += Double(packer.rowCount) * fontSize * Self.rowHeightFactor

        // Each label sits just above its row's center, on a white box that hides any poles passing behind it.
        let positionInRow = 0.55
        let boxHeight = fontSize * 1.15
        var poles: [Pole] = []
        for flag in flags {
            let y = bottom - (Double(flag.row) + positionInRow) * fontSize * Self.rowHeightFactor
            drawBox(flag.extent, y: y, height: boxHeight, Palette.blank, isBackground: true)
            drawLabel(flag.label, at: Point(flag.extent.lowerBound, y))
            poles.append(Pole(top: Point(flag.poleX, y), marksBackup: flag.marksBackup))
        }
        return poles
    }

    /// Returns the flagged notes. Stopping a cluster, for example, takes one flag: "n1, n2 and n3 stopped".
    private func mergedFlags() -> [Timeline.Note] {
        var flags: [Timeline.Note] = []
        for note in timeline.notes where note.rank == .flag {
            guard let change = note.sharedChange, let match = flags.lastIndex(where: { canMerge(note, into: $0) }),
                var merged = flags[match].sharedChange
            else {
                flags.append(note)
                continue
            }
            merged.names += change.names
            flags[match].sharedChange = merged
            flags[match].text = "\(merged.names.sorted().asEnglishList) \(merged.verb)"
            flags[match].episodeNumbers += note.episodeNumbers
        }
        return flags
    }

    private func canMerge(_ note: Timeline.Note, into flag: Timeline.Note) -> Bool {
        guard let change = note.sharedChange, let earlier = flag.sharedChange else { return false }
        guard change.verb == earlier.verb, !earlier.names.contains(change.names[0]) else { return false }

        // If a write came in between, it matters who was still running.
        let hasRequestBetween = timeline.requests.contains { flag.time < $0.end && $0.end < note.time }
        return note.time - flag.time < Self.maxMergedTime && !hasRequestBetween
    }

    /// Reserves space for a note's flag. Returns nil if no row has any.
    private func placeFlag(for note: Timeline.Note, in packer: inout RowPacker) -> Flag? {
        let text = Typography.fitted(note.text, width: Self.maxFlagTextWidth, size: fontSize)
        var color = note.color == .failure ? Palette.fault : Palette.text
        if note.marksBackup { color = Palette.entry }
        var label = BadgedLabel(numbers: note.episodeNumbers, text: text, badgeColor: Palette.text, textColor: color)
        let width = reservedWidth(of: label)

        // The label overhangs its pole, so that a badge is centered on it.
        let poleX = axis.x(note.time)
        let halfBadgeWidth = fontSize * 0.6
        let overhang = label.numbers.isEmpty ? 1 : halfBadgeWidth
        var start = poleX - overhang
        if start + width > Self.right, label.numbers.isEmpty {
            start = Self.right - width
        } else if start + width > Self.right {
            label.isFlipped = true
            start = poleX + overhang + Self.gapAfterFlippedText - width
        }

        guard let row = packer.place(start...(start + width)) else { return nil }
        let extent = start...(start + width - Self.gapAfterLabel)
        return Flag(label: label, poleX: poleX, marksBackup: note.marksBackup, extent: extent, row: row)
    }

    // MARK: - Labels and badges

    /// Returns the space that a label needs, including the gap before the next one.
    func reservedWidth(of label: BadgedLabel) -> Double {
        badgesWidth(label.numbers) + textWidth(label.text + label.remark) * SlideFont.widthFactor + Self.gapAfterLabel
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
        // Graphviz rounds the font size down, and only places the left end of a text exactly where we ask.
        func drawnWidth(_ text: String) -> Double { Typography.width(text, size: Double(Int(fontSize))) }

        let text = label.text + label.remark
        var badgesX = start.x
        var textX = start.x + badgesWidth(label.numbers)
        if label.isFlipped {
            badgesX = start.x + textWidth(text) * SlideFont.widthFactor + Self.gapAfterFlippedText
            textX = badgesX - Self.gapAfterFlippedText - drawnWidth(text)
        }

        if label.isStruckOut, !label.text.isEmpty {
            // The remark is placed by itself, so that it's clear of the line even in a narrower font.
            let line = textX...(textX + drawnWidth(label.text))
            let remarkStart = Point(line.upperBound + drawnWidth(" "), start.y)
            write(label.text, at: Point(textX, start.y), label.textColor)
            drawBox(line, y: start.y + Self.strikeOffset * fontSize, height: 0.6, BoxStyle(fill: label.textColor))
            write(String(label.remark.dropFirst()), at: remarkStart, label.textColor)
        } else {
            write(text, at: Point(textX, start.y), label.textColor)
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

extension Timeline.Note {
    fileprivate var isImportant: Bool { !episodeNumbers.isEmpty || marksBackup || startsCluster }
}
