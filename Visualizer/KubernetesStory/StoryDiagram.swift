// StoryDiagram.swift: draws a story of Kubernetes writes as a sequence diagram.
//
// Each writer has a vertical lane. Each step is a row, with an arrow from its writer to the revision it created:
//
//     kubectl   controller     etcd
//        ●-----------------> ( 281 )   kubectl creates Deployment web
//                  ┃<- - - - - '           a watch event
//                  ○-------> ( 282 )   the Deployment controller creates ReplicaSet web-65d8
//
// As in UML, an activation bar (┃) runs from the moment a writer learns something down to the writes it makes in
// response. Bars that overlap in a lane are drawn side by side.
//
// A step's elements have a CSS class with its index, which is how the web page (StoryPage.swift) finds them.
//
// READ NEXT  PodColumn.swift

package import Drawing

extension Story {
    package var diagram: Canvas { StoryDiagram(self).canvas }
}

/// Layout constants. Lengths are in points.
private enum Layout {
    static let sentenceFontSize = 10.0
    static let detailFontSize = 9.0
    static let labelFontSize = 8.5

    // Columns, from left to right. The lanes are wider when there are only a few.
    static let wideLaneLimit = 3
    static let wideLaneWidth = 84.0
    static let narrowLaneWidth = 62.0
    static let lanesToEtcd = 44.0
    static let minimumEtcdToSentence = 26.0
    static let badgeToSentence = 8.0
    static let sentenceWidth = 400.0
    static let sentenceToPods = 10.0

    // The lane headers.
    static let headerY = Canvas.top + 22
    static let headerHeight = 30.0
    static let headerGap = 3.0
    static let headerPadding = 4.0
    static let etcdHeaderWidth = 48.0
    static let hintIndent = 6.0

    // The rows.
    static let firstRowTop = Canvas.top + 48
    static let rowPadding = 9.0
    static let multilinePadding = 2.0
    static let rowGap = 1.0
    static let firstLineOffset = 11.0
    static let lineHeight = 12.5
    static let writeArrowWidth = 1.5
    static let mutedArrowWidth = 0.6

    // The rounded badge around a revision, and the cross that a rejected write gets instead.
    static let minimumBadgeWidth = 32.0
    static let badgePadding = 14.0
    static let badgeHeight = 16.0
    static let badgeCornerInset = 4.0
    static let crossRadius = 7.0

    // Activation bars. Each starts a little below its source's arrow, and positions repeat after `slotsPerLane`.
    static let barWidth = 4.0
    static let barStartOffset = 7.0
    static let barOverhang = 2.0
    static let slotSpacing = 8.0
    static let slotsPerLane = 5
    static let versionLabelOffset = Point(5, 9)

    static let legendGap = 8.0
    static let noteHeight = 12.0
}

private struct StoryDiagram {
    /// A bar that connects a step to the writes that one lane based on it.
    private struct Activation {
        let lane: Int
        let sourceStep: Int
        /// In ascending order, and never empty.
        var resultingSteps: [Int]
        /// In a conflict, the resourceVersion that the writer read. Nil if the bar starts with a watch event.
        let heldVersion: Int?
        /// Its horizontal position within the lane.
        var slot = 0

        var lastStep: Int { resultingSteps[resultingSteps.count - 1] }
    }

    private struct Colors {
        let line: Color
        let fill: Color
    }

    private static let altTextStepLimit = 40
    private static let laneTitleLimit = 60

    private static let neutralFill = Color("#E4E4E4")
    private static let commandRowFill = Color("#0000000C")
    private static let invisibleRowFill = Color("#FFFFFF01")
    private static let lifelineStyle = ArrowStyle(color: Color("#DDDDDD"), width: 1, head: .none)
    private static let readStyle = ArrowStyle(color: Palette.read, width: 1.1, stroke: .dotted, head: .vee)

    private static func watchEventStyle(_ color: Color) -> ArrowStyle {
        ArrowStyle(color: color, width: 0.9, stroke: .dashed, head: .vee)
    }

    private let story: Story
    private let pods: PodColumn
    private(set) var canvas: Canvas
    private var activations: [Activation] = []
    /// The top edge of each row, followed by the bottom edge of the last.
    private var rowEdges = [Layout.firstRowTop]

    init(_ story: Story) {
        self.story = story
        pods = PodColumn(story.steps)
        canvas = Canvas(title: story.title, subtitle: Story.subtitle, altText: Self.altText(for: story))

        layOutRows()
        findActivations()
        assignSlots()

        drawLanes()
        for activation in activations { draw(activation) }
        for index in story.steps.indices { drawRow(index) }
        drawLegend()
    }

    private static func altText(for story: Story) -> String {
        let sentences = story.steps.prefix(altTextStepLimit).map { step in
            let label = step.revision?.description ?? "Refused"
            return "\(label): \(step.sentence)."
        }
        return sentences.joined(separator: " ")
    }

    // MARK: - Layout

    private var laneWidth: Double {
        story.lanes.count <= Layout.wideLaneLimit ? Layout.wideLaneWidth : Layout.narrowLaneWidth
    }

    /// All badges are as wide as the last step's revision needs.
    private var badgeWidth: Double {
        let lastRevision = story.steps.last?.write.revision ?? 0
        let textWidth = Typography.width("\(lastRevision)", size: Layout.sentenceFontSize)
        return max(Layout.minimumBadgeWidth, textWidth + Layout.badgePadding)
    }

    private var etcdX: Double { laneWidth * Double(story.lanes.count) + Layout.lanesToEtcd }
    private var sentenceX: Double { etcdX + max(Layout.minimumEtcdToSentence, badgeWidth / 2 + Layout.badgeToSentence) }
    private var width: Double { sentenceX + Layout.sentenceWidth + Layout.sentenceToPods + pods.width }
    private var rowsBottom: Double { rowEdges[rowEdges.count - 1] }

    /// The y coordinate of a step's arrow and first line of text.
    private func stepY(_ step: Int) -> Double { rowEdges[step] + Layout.firstLineOffset }

    private func laneX(_ lane: Int, slot: Int = 0) -> Double {
        laneWidth * (Double(lane) + 0.5) + Layout.slotSpacing * Double(slot % Layout.slotsPerLane)
    }

    /// Makes each row tall enough for its text.
    private mutating func layOutRows() {
        for step in story.steps {
            let lineCount = Self.textLines(of: step).count
            let extraPadding = lineCount > 1 ? Layout.multilinePadding : 0
            rowEdges.append(rowsBottom + Layout.rowPadding + Layout.lineHeight * Double(lineCount) + extraPadding)
        }
    }

    /// A step's sentence and detail, styled and wrapped to fit their column.
    private static func textLines(of step: StoryStep) -> [RichText] {
        func wrapped(_ text: String, size: Double, color: Color, isBold: Bool) -> [RichText] {
            Typography.wrapped(text, width: Layout.sentenceWidth, size: size, isBold: isBold).map {
                let line = Typography.fitted($0, width: Layout.sentenceWidth, size: size, isBold: isBold)
                return RichText(line, size: size, color: color, isBold: isBold)
            }
        }

        let isBold = step.isCommand || step.isRejected
        var lines = wrapped(step.sentence, size: Layout.sentenceFontSize, color: textColor(of: step), isBold: isBold)
        if let detail = step.detail {
            lines += wrapped(detail, size: Layout.detailFontSize, color: Palette.muted, isBold: false)
        }
        return lines
    }

    /// Links each step to the step that its writer read or reacted to. Steps in a lane with the same source share a
    /// bar.
    private mutating func findActivations() {
        for (index, step) in story.steps.enumerated() {
            guard let source = step.readStep ?? story.triggerStep(of: step) else { continue }
            let lane = story.lane(of: step)
            let version = step.readStep == nil ? nil : step.heldVersion
            let existing = activations.firstIndex {
                $0.lane == lane && $0.sourceStep == source && $0.heldVersion == version
            }
            if let existing {
                activations[existing].resultingSteps.append(index)
            } else {
                activations.append(
                    Activation(lane: lane, sourceStep: source, resultingSteps: [index], heldVersion: version))
            }
        }
    }

    /// Going from top to bottom, gives each bar the leftmost slot that no unfinished bar in its lane occupies.
    private mutating func assignSlots() {
        activations.sort { $0.sourceStep < $1.sourceStep }
        for (index, bar) in activations.enumerated() {
            let overlapping = activations[..<index].filter { $0.lane == bar.lane && $0.lastStep > bar.sourceStep }
            var slot = 0
            while overlapping.contains(where: { $0.slot == slot }) { slot += 1 }
            activations[index].slot = slot
        }
    }

    // MARK: - Colors

    /// Colors a lane by its writer's role. The palette's names come from the Raft diagrams and mean nothing here.
    private func colors(ofLane lane: Int) -> Colors {
        switch story.role(ofLane: lane) {
        case .controller:
            // Controllers are next to each other, so they alternate between two colors.
            let controllersToLeft = (0..<lane).count { story.role(ofLane: $0) == .controller }
            if controllersToLeft.isMultiple(of: 2) { return Colors(line: Palette.entry, fill: Palette.entryBackground) }
            return Colors(line: Palette.read, fill: Palette.tint(3).background)
        case .scheduler: return Colors(line: Palette.vote, fill: Palette.tint(2).background)
        case .kubelet: return Colors(line: Palette.successText, fill: Palette.tint(0).background)
        case .client, .apiServer, nil: return Colors(line: Palette.text, fill: Self.neutralFill)
        }
    }

    private static func textColor(of step: StoryStep) -> Color {
        if step.isRejected { return Palette.failureText }
        return step.isControllerStatusUpdate ? Palette.faint : Palette.text
    }

    private static func rowFill(of step: StoryStep) -> Color {
        if step.isRejected { return Palette.failureBackground }
        return step.isCommand ? commandRowFill : invisibleRowFill
    }

    // MARK: - Drawing

    private mutating func drawLine(from start: Point, to end: Point, _ style: ArrowStyle, classes: String = "") {
        let startAnchor = canvas.addAnchor(at: start)
        let endAnchor = canvas.addAnchor(at: end)
        canvas.arrow(from: startAnchor, to: endAnchor, style, classes: classes)
    }

    private mutating func drawLanes() {
        for (lane, name) in story.lanes.enumerated() {
            let title = Typography.printable(name.prefix(Self.laneTitleLimit))
            drawLane(
                title, x: laneX(lane), width: laneWidth - Layout.headerGap, colors(ofLane: lane),
                textColor: Palette.text)
        }
        let etcdColors = Colors(line: Palette.text, fill: Palette.text)
        drawLane("etcd revision", x: etcdX, width: Layout.etcdHeaderWidth, etcdColors, textColor: Palette.white)

        let hint = RichText("Every arrow passes through the API server, the only client of etcd.", color: Palette.faint)
        canvas.text(hint, at: Point(sentenceX + Layout.hintIndent, Layout.headerY), classes: "lane")
        pods.drawHeader(on: &canvas, at: Point(width - pods.width, Layout.headerY))
    }

    /// Draws a lane's vertical line and its header, with the title broken after the first word.
    private mutating func drawLane(_ title: String, x: Double, width: Double, _ colors: Colors, textColor: Color) {
        drawLine(from: Point(x, Layout.headerY + Layout.headerHeight / 2), to: Point(x, rowsBottom), Self.lifelineStyle)

        let lines = title.split(separator: " ", maxSplits: 1).map {
            Typography.fitted(String($0), width: width - Layout.headerPadding, size: Layout.labelFontSize, isBold: true)
        }
        let label = RichText(lines.joined(separator: "\n"), size: Layout.labelFontSize, color: textColor, isBold: true)
        let style = BoxStyle.rounded(fill: colors.fill, line: colors.line)
        canvas.box(
            at: Point(x, Layout.headerY), width: width, height: Layout.headerHeight, style, label: label,
            tooltip: title, classes: "lane")
    }

    /// Draws an activation bar and the arrow from etcd that starts it.
    private mutating func draw(_ activation: Activation) {
        let x = laneX(activation.lane, slot: activation.slot)
        let top = stepY(activation.sourceStep) + Layout.barStartOffset
        let bottom = stepY(activation.lastStep)
        let colors = colors(ofLane: activation.lane)
        let classes = activation.resultingSteps.map { "to-\($0)" }.joined(separator: " ")
        let isMuted = activation.resultingSteps.allSatisfy { story.steps[$0].isControllerStatusUpdate }

        var arrowStyle = Self.watchEventStyle(isMuted ? colors.fill : colors.line)
        if let version = activation.heldVersion {
            arrowStyle = Self.readStyle
            let label = RichText("has \(version)", size: Layout.labelFontSize, color: Palette.readText)
            let offset = Layout.versionLabelOffset
            canvas.text(label, at: Point(x + offset.x, top + offset.y), classes: classes)
        }
        let badgeCorner = Point(etcdX - badgeWidth / 2 + Layout.badgeCornerInset, top)
        drawLine(from: badgeCorner, to: Point(x + Layout.barWidth / 2, top), arrowStyle, classes: classes)

        let center = Point(x, (top + bottom) / 2 - Layout.barOverhang / 2)
        canvas.box(
            at: center, width: Layout.barWidth, height: bottom - top + Layout.barOverhang,
            .square(fill: colors.fill, line: isMuted ? nil : colors.line), classes: classes)
    }

    private mutating func drawRow(_ index: Int) {
        let step = story.steps[index]
        let classes = "step-\(index)"
        let top = rowEdges[index]
        let bottom = rowEdges[index + 1]
        canvas.box(
            at: Point(width / 2, (top + bottom) / 2), width: width, height: bottom - top - Layout.rowGap,
            .square(fill: Self.rowFill(of: step), line: nil), isBackground: true, classes: "row \(classes)")

        drawWrite(index, classes: classes)

        let y = stepY(index)
        for (lineNumber, line) in Self.textLines(of: step).enumerated() {
            canvas.text(line, at: Point(sentenceX, y + Layout.lineHeight * Double(lineNumber)), classes: classes)
        }
        pods.draw(step: index, on: &canvas, at: Point(width - pods.width, y))
    }

    /// Draws the arrow from a step's writer to etcd.
    private mutating func drawWrite(_ index: Int, classes: String) {
        let step = story.steps[index]
        let y = stepY(index)
        let lane = story.lane(of: step)
        let colors = step.isRejected ? Colors(line: Palette.failure, fill: Palette.white) : colors(ofLane: lane)
        let isMuted = step.isControllerStatusUpdate

        // The arrow starts on the step's activation bar, if any, with a mark that shows how sure we are of the writer.
        let slot = activations.first { $0.resultingSteps.contains(index) }?.slot ?? 0
        let start = Point(laneX(lane, slot: slot), y)
        let tooltip = Typography.printable(step.writer.evidence.explanation)
        canvas.mark(step.writer.certainty.mark, at: start, colors.line, tooltip: tooltip, classes: classes)

        let targetRadius = step.isRejected ? Layout.crossRadius : badgeWidth / 2
        let style = ArrowStyle(color: colors.line, width: isMuted ? Layout.mutedArrowWidth : Layout.writeArrowWidth)
        drawLine(from: start, to: Point(etcdX - targetRadius, y), style, classes: classes)

        // It ends at the new revision, or at a cross if etcd rejected the write.
        if let revision = step.revision {
            let label = RichText("\(revision)", color: isMuted ? Palette.muted : Palette.text, isBold: !isMuted)
            let badge = BoxStyle.rounded(fill: isMuted ? Palette.white : colors.fill, line: colors.line)
            canvas.box(
                at: Point(etcdX, y), width: badgeWidth, height: Layout.badgeHeight, badge, label: label,
                classes: classes)
        } else {
            canvas.mark(.cross, at: Point(etcdX, y), Palette.failure, classes: classes)
        }
    }

    /// Draws a legend for the symbols that this diagram uses, followed by the story's footnotes.
    private mutating func drawLegend() {
        var items: [LegendItem] = [.arrow(ArrowStyle(color: Palette.text, width: Layout.writeArrowWidth), "a write")]
        if activations.contains(where: { $0.heldVersion == nil }) {
            items.append(.arrow(Self.watchEventStyle(Palette.text), "the watch event that led to a write (inferred)"))
        }
        if activations.contains(where: { $0.heldVersion != nil }) {
            items.append(.arrow(Self.readStyle, "the writer has a copy with this resourceVersion"))
        }
        for certainty in Certainty.allCases where story.steps.contains(where: { $0.writer.certainty == certainty }) {
            items.append(.mark(certainty.mark, Palette.text, "writer \(certainty.rawValue)"))
        }

        var y = canvas.legend(items, at: Point(0, rowsBottom + Layout.legendGap), width: width)
        y = pods.drawLegend(on: &canvas, at: Point(0, y))
        for line in story.notes.flatMap({ Typography.wrapped($0, width: width, size: Layout.labelFontSize) }) {
            let text = RichText(line, size: Layout.labelFontSize, color: Palette.faint)
            canvas.text(text, at: Point(0, y + Layout.noteHeight / 2), classes: "remark")
            y += Layout.noteHeight
        }
    }
}

extension Certainty {
    fileprivate var mark: Mark {
        switch self {
        case .recorded: .dot
        case .inferred: .ring
        case .unknown: .question
        }
    }
}
