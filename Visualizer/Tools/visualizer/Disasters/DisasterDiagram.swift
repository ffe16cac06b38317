// DisasterDiagram.swift: draws a run that fails without a safety rule, next to the same run with the rule.
//
// The diagram has two panels, with one vertical lane per member and one row per step:
//
//          Without the rule: a summary                        With the rule: a summary
//          n1      n2      n3
//      1  [x]      |       |    Client: put x.                the same until step 3
//      2   |----->[x]      |    n1 sends x. n2 confirms.
//     ---- the runs diverge --------------------------------------------------------
//      3  [x]<-----|       |    n1 commits x.  OK for x       [x]<-----|       |    n1 commits nothing yet.
//          Told OK, then lost                                 Never told OK
//
// A row normally shows only the acting member's log, as of the end of the step. It shows all logs where the runs
// diverge, and for steps that involve the whole cluster. A message is an arrow in the row where it arrives, so lost
// messages don't appear.
//
// The content comes from a `DisasterReport`. We lay it out from top to bottom, since a row's height depends on how its
// text wraps. All lengths are in points.
//
// READ NEXT  DisasterLogCard.swift

import Disasters
import Drawing

/// Lays out a disaster. The finished drawing is in `canvas`.
struct DisasterDiagram {
    private enum Panel { case withoutRule, withRule }

    private enum Layout {
        static let panelGap = 18.0
        static let panelPadding = 8.0
        static let numberColumnWidth = 22.0
        static let captionColumnWidth = 240.0
        static let captionWrapWidth = captionColumnWidth - 12
        /// The space to the left of a step number or caption.
        static let columnPadding = 4.0

        static let minLaneWidth = 84.0
        /// How much wider a lane is than the longest log's entries.
        static let lanePadding = 20.0
        static let laneHeaderRowHeight = 30.0
        static let laneHeaderHeight = 28.0
        static let laneHeaderGap = 4.0
        static let leaderBarWidth = 9.0
        static let barWidth = 4.0

        static let minRowHeight = 36.0
        static let rowPadding = 6.0
        /// The top padding that centers a one-line caption in its row.
        static let singleLinePadding = 12.0
        /// The distance from a log to an arrow, or to the cross that marks a fault.
        static let arrowGap = 1.0
        static let faultMarkGap = 8.0
        /// As a multiple of the font size.
        static let lineHeight = 1.2
    }

    private enum FontSize {
        static let headline = 24.0
        static let summaryHeading = 12.0
        static let summary = 11.0
        static let stepNumber = 11.0
        static let caption = 10.0
        static let laneHeader = 9.5
    }

    private struct RowPosition {
        let top: Double
        /// The y coordinate of the row's logs and arrow.
        let centerline: Double
    }

    private(set) var canvas: Canvas
    private let disaster: Disaster
    private let report: DisasterReport
    private let laneWidth: Double
    /// The top of the next thing to draw.
    private var cursorY = Canvas.top
    private var rowPositions: [RowPosition] = []

    init(_ disaster: Disaster) {
        self.disaster = disaster
        report = disaster.makeReport()

        let cards = (report.withoutRule + report.withRule).flatMap(\.cards)
        let longestLog = cards.map(\.log.count).max() ?? 0
        laneWidth = max(Layout.minLaneWidth, Double(longestLog) * DisasterLogCard.entryPitch + Layout.lanePadding)

        let altText =
            "The client believed: \(report.expectation) The truth: \(report.actualOutcome) "
            + "With the rule: \(report.outcomeWithRule)"
        canvas = Canvas(title: disaster.title, subtitle: disaster.summary, altText: altText)

        drawSummaries()
        drawSteps()
        drawHeadlines()
        var legend = DisasterLegend(top: cursorY, width: totalWidth)
        legend.draw(explaining: cards.flatMap(\.log), on: &canvas)
    }

    // MARK: Geometry

    private var lanesWidth: Double { laneWidth * Double(disaster.size) }
    private var panelWidth: Double { Layout.numberColumnWidth + lanesWidth + Layout.captionColumnWidth }
    private var totalWidth: Double { 2 * panelWidth + Layout.panelGap }
    /// The y coordinate for the logs and arrow of the row being drawn.
    private var centerline: Double { cursorY + Layout.minRowHeight / 2 }

    private func left(of panel: Panel) -> Double { panel == .withoutRule ? 0 : panelWidth + Layout.panelGap }

    private func laneCenter(of member: Int, in panel: Panel) -> Double {
        left(of: panel) + Layout.numberColumnWidth + laneWidth * (Double(member) + 0.5)
    }

    private func captionLeft(in panel: Panel) -> Double {
        left(of: panel) + Layout.numberColumnWidth + lanesWidth + Layout.columnPadding
    }

    // MARK: Summaries and headlines

    /// Draws a box at the top of each panel that gives the decisive step and the outcome.
    private mutating func drawSummaries() {
        let marginBelow = 10.0
        let failureHeight = drawSummaryText(
            in: .withoutRule, heading: "Without the rule", color: Palette.failureText,
            outcome: ["The client believed: \(report.expectation)", "The truth: \(report.actualOutcome)"])
        let successHeight = drawSummaryText(
            in: .withRule, heading: "With the rule", color: Palette.successText, outcome: [report.outcomeWithRule])

        let height = max(failureHeight, successHeight)
        drawBackground(Palette.badOutcome, x: left(of: .withoutRule), top: cursorY, width: panelWidth, height: height)
        drawBackground(Palette.goodOutcome, x: left(of: .withRule), top: cursorY, width: panelWidth, height: height)
        cursorY += height + marginBelow
    }

    /// Draws one summary's text, and returns the height that its box needs.
    private mutating func drawSummaryText(in panel: Panel, heading: String, color: Color, outcome: [String]) -> Double {
        let padding = (top: 6.0, bottom: 5.0, bothSides: 20.0)
        let headingGap = 3.0
        let paragraphGap = 2.0

        let x = left(of: panel) + Layout.panelPadding
        var top = cursorY + padding.top
        let headingHeight = drawText(
            heading, x: x, top: top, width: panelWidth, size: FontSize.summaryHeading, color: color, isBold: true)
        top += headingHeight + headingGap

        let decisiveStep = "Step \(disaster.divergenceStep + 1): \(rows(in: panel)[disaster.divergenceStep].text)"
        let textWidth = panelWidth - padding.bothSides
        for paragraph in [decisiveStep] + outcome {
            top += drawText(paragraph, x: x, top: top, width: textWidth, size: FontSize.summary) + paragraphGap
        }
        return top + padding.bottom - cursorY
    }

    /// Draws each run's outcome in large type below its steps.
    private mutating func drawHeadlines() {
        let margin = (above: 12.0, below: 4.0)
        let height = 52.0
        func draw(_ headline: String, in panel: Panel, color: Color, style: BoxStyle) {
            let text = RichText(headline, size: FontSize.headline, color: color, isBold: true)
            let center = Point(left(of: panel) + panelWidth / 2, cursorY + height / 2)
            canvas.box(at: center, width: panelWidth, height: height, style, label: text)
        }

        cursorY += margin.above
        draw(report.headlines.withoutRule, in: .withoutRule, color: Palette.failureText, style: Palette.badOutcome)
        draw(report.headlines.withRule, in: .withRule, color: Palette.successText, style: Palette.goodOutcome)
        cursorY += height + margin.below
    }

    // MARK: Steps

    private func rows(in panel: Panel) -> [DisasterReport.Row] {
        panel == .withoutRule ? report.withoutRule : report.withRule
    }

    private func cards(before step: Int, in panel: Panel) -> [DisasterReport.MemberCard] {
        step == 0 ? report.initialCards : rows(in: panel)[step - 1].cards
    }

    private mutating func drawSteps() {
        let top = cursorY
        cursorY += Layout.laneHeaderRowHeight
        drawLaneHeaders(before: 0, in: .withoutRule)
        for step in report.withoutRule.indices { drawStep(step) }

        // The role bars span several rows, so they have to wait until every row's position is known.
        let divergenceStep = disaster.divergenceStep
        drawRoleBars(from: 0, in: .withoutRule)
        drawRoleBars(from: divergenceStep, in: .withRule)

        // Explain why the right panel is blank until the runs diverge.
        let note = divergenceStep == 0 ? "" : "The same as on the left, until step \(divergenceStep + 1)."
        let position = Point(left(of: .withRule) + Layout.panelPadding, top + FontSize.caption)
        canvas.text(RichText(note, size: FontSize.caption, color: Palette.muted), at: position)
    }

    /// Draws each member's name, role and term just above the cursor.
    private mutating func drawLaneHeaders(before step: Int, in panel: Panel) {
        for (member, card) in cards(before: step, in: panel).enumerated() {
            let label = "n\(member + 1)\n\(card.role.rawValue), term \(card.term)"
            canvas.box(
                at: Point(laneCenter(of: member, in: panel), cursorY - Layout.laneHeaderRowHeight / 2),
                width: laneWidth - Layout.laneHeaderGap, height: Layout.laneHeaderHeight, Palette.laneHeader,
                label: RichText(label, size: FontSize.laneHeader, isBold: true))
        }
    }

    /// Draws a step in the left panel and, once the runs have diverged, in the right one. Advances the cursor.
    private mutating func drawStep(_ step: Int) {
        let isDivergence = step == disaster.divergenceStep
        let top = cursorY
        if isDivergence {
            drawLaneHeaders(before: step, in: .withRule)
            drawDivergenceLabel()
        }

        rowPositions.append(RowPosition(top: top, centerline: centerline))
        var height = drawRow(step, in: .withoutRule)
        if step >= disaster.divergenceStep { height = max(height, drawRow(step, in: .withRule)) }
        cursorY += height

        if isDivergence {
            let inset = 1.0
            let highlightHeight = cursorY - top - 2 * inset
            drawBackground(Palette.divergence, x: 0, top: top + inset, width: totalWidth, height: highlightHeight)
        }
    }

    private mutating func drawDivergenceLabel() {
        let paddingAbove = 5.0
        let height = drawText(
            "Step \(disaster.divergenceStep + 1) is the first that the rule changes", x: captionLeft(in: .withoutRule),
            top: cursorY + paddingAbove, width: Layout.captionColumnWidth, color: Palette.voteText, isBold: true)
        cursorY += Layout.rowPadding + height
    }

    /// Draws a step's number, logs and caption in one panel, and returns the height they need.
    private mutating func drawRow(_ step: Int, in panel: Panel) -> Double {
        let row = rows(in: panel)[step]
        let number = RichText("\(step + 1)", size: FontSize.stepNumber, color: Palette.muted, isBold: true)
        canvas.text(number, at: Point(left(of: panel) + Layout.columnPadding, centerline))
        if row.happened {
            let showsAllLogs = row.actingMember == nil || step == disaster.divergenceStep
            drawMembers(of: row, showsAllLogs: showsAllLogs, in: panel)
        }

        let x = captionLeft(in: panel)
        let width = Layout.captionWrapWidth
        let lineCount = Self.wrap(row.text, width: width, size: FontSize.caption).count + row.replies.count
        var top = cursorY + (lineCount == 1 ? Layout.singleLinePadding : Layout.rowPadding)
        top += drawText(row.text, x: x, top: top, width: width, color: Self.captionColor(for: row))

        let revealsAnomaly = panel == .withoutRule && step == report.detectedAt
        let replyColor = revealsAnomaly ? Palette.failureText : Palette.read
        for reply in row.replies {
            top += drawText(reply, x: x, top: top, width: width, color: replyColor, isBold: true)
        }
        return max(Layout.minRowHeight, top + Layout.rowPadding - cursorY)
    }

    private static func captionColor(for row: DisasterReport.Row) -> Color {
        if row.isFault { return Palette.failureText }
        return row.happened ? Palette.text : Palette.faint
    }

    /// Draws a row's logs, plus an arrow for a delivered message or a cross for a fault.
    private mutating func drawMembers(of row: DisasterReport.Row, showsAllLogs: Bool, in panel: Panel) {
        let logs = row.cards.enumerated().map { member, card in
            DisasterLogCard(member: card, center: Point(laneCenter(of: member, in: panel), centerline))
        }
        for member in logs.indices where showsAllLogs || row.actingMember == member { logs[member].draw(on: &canvas) }

        guard let actingMember = row.actingMember else { return }
        if let sender = row.sender {
            // The arrow connects the logs' facing edges. If the sender's log is hidden, it starts on the lane instead.
            let pointsRight = sender < actingMember
            let senderEdge = logs[sender].point(beside: pointsRight ? .right : .left, gap: Layout.arrowGap)
            let receiverEdge = logs[actingMember].point(beside: pointsRight ? .left : .right, gap: Layout.arrowGap)
            let start = canvas.mark(.dot, at: showsAllLogs ? senderEdge : logs[sender].center, Palette.text)
            let end = canvas.addAnchor(at: receiverEdge)
            canvas.arrow(from: start, to: end, row.isVoteMessage ? Palette.voteRequest : Palette.append)
        } else if row.isFault {
            canvas.mark(.cross, at: logs[actingMember].point(beside: .left, gap: Layout.faultMarkGap), Palette.failure)
        }
    }

    /// Draws each lane as a series of vertical bars, one per role that the member holds. A bar ends on the centerline
    /// of the step that changes the role.
    private mutating func drawRoleBars(from firstStep: Int, in panel: Panel) {
        let rows = rows(in: panel)
        for member in 0..<disaster.size {
            var role = cards(before: firstStep, in: panel)[member].role
            var top = rowPositions[firstStep].top
            for step in firstStep..<rows.count {
                let nextRole = rows[step].cards[member].role
                guard nextRole != role || step == rows.count - 1 else { continue }

                let bottom = rowPositions[step].centerline
                let width = role == .leader ? Layout.leaderBarWidth : Layout.barWidth
                let x = laneCenter(of: member, in: panel) - width / 2
                drawBackground(role.barStyle, x: x, top: top, width: width, height: bottom - top)
                role = nextRole
                top = bottom
            }
        }
    }

    // MARK: Text and backgrounds

    /// Wraps text into lines. A sentence that doesn't fit on the rest of the current line starts a new one.
    private static func wrap(_ text: String, width: Double, size: Double, isBold: Bool = false) -> [String] {
        var lines: [String] = []
        for sentence in text.replacing(". ", with: ".\n").split(separator: "\n") {
            if let last = lines.last, Typography.width("\(last) \(sentence)", size: size, isBold: isBold) <= width {
                lines[lines.count - 1] += " \(sentence)"
            } else {
                lines += Typography.wrapped(String(sentence), width: width, size: size, isBold: isBold)
            }
        }
        return lines
    }

    /// Draws a wrapped paragraph below `top`, and returns its height.
    private mutating func drawText(
        _ text: String, x: Double, top: Double, width: Double, size: Double = FontSize.caption,
        color: Color = Palette.text, isBold: Bool = false
    ) -> Double {
        let lines = Self.wrap(text, width: width, size: size, isBold: isBold)
        let height = Double(lines.count) * size * Layout.lineHeight
        let paragraph = RichText(lines.joined(separator: "\n"), size: size, color: color, isBold: isBold)
        canvas.text(paragraph, at: Point(x, top + height / 2))
        return height
    }

    private mutating func drawBackground(_ style: BoxStyle, x: Double, top: Double, width: Double, height: Double) {
        canvas.box(at: Point(x + width / 2, top + height / 2), width: width, height: height, style, isBackground: true)
    }
}
