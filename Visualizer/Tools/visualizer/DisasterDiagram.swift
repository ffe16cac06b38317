// DisasterDiagram.swift: a disaster next to the same steps with the rule.
//
//     what the client believed, and what is true
//          WITHOUT THE RULE                                   WITH THE RULE
//          n1      n2      n3
//      1  [x]      |       |    Client: put x.                the same until step 3
//      2   |----->[x]      |    n1 sends x. n2 confirms.
//     ---- the rule ----------------------------------------------------------------
//      3  [x]<-----|       |    n1 commits x.  OK for x       [x]<-----|       |    n1 commits nothing yet.
//          TOLD OK, THEN LOST                                 NEVER TOLD OK
//
// A row shows the log of the member that acts, after its step. The row of the rule and the last one show all logs.
// A message is an arrow in the row in which it arrives; a lost one is not drawn.
//
// This is the last file of the module. The rows come from `Disasters`, in DisasterReport.swift.

import Diagrams
import Disasters

struct DisasterDiagram {
    private let disaster: Disaster
    private let story: DisasterReport
    private(set) var canvas: Canvas
    /// The upper edge of what is drawn next.
    private var y = Canvas.top
    /// The upper edge of each row, and the height at which its logs and its arrow are drawn.
    private var rows: [(top: Double, middle: Double)] = []

    private let laneWidth: Double
    private static let numberWidth = 22.0
    private static let textWidth = 240.0
    private static let gap = 18.0
    private static let boxWidth = 23.0
    private static let textSize = 10.0

    private var lanesWidth: Double { laneWidth * Double(disaster.size) }
    private var panelWidth: Double { Self.numberWidth + lanesWidth + Self.textWidth }
    private var width: Double { 2 * panelWidth + Self.gap }
    /// The left edge of the future with the rule.
    private var right: Double { panelWidth + Self.gap }

    init(_ disaster: Disaster) {
        self.disaster = disaster
        story = disaster.story
        let longest = (story.withoutRule + story.withRule).flatMap(\.cards).map(\.log.count).max() ?? 0
        laneWidth = max(84, Double(longest) * Self.boxWidth + 20)
        canvas = Canvas(
            title: disaster.title, subtitle: disaster.summary,
            about:
                "The client believed: \(story.expectation) The truth: \(story.actualOutcome) With the rule: \(story.outcomeWithRule)"
        )
        drawVerdicts()
        let top = y
        y += 30
        drawHeads(story.initialCards, at: 0)
        for position in story.withoutRule.indices { drawRow(position) }
        drawLanes(story.withoutRule, from: 0, at: 0)
        drawLanes(story.withRule, from: disaster.divergenceStep, at: right)
        let same =
            disaster.divergenceStep == 0 ? "" : "The same as on the left, until step \(disaster.divergenceStep + 1)."
        canvas.text(RichText(same, size: Self.textSize, color: Palette.muted), at: Point(right + 8, top + 10))
        drawPoints()
        drawLegend()
    }

    // MARK: Text

    /// A sentence that does not fit into the rest of a line begins a new one.
    private static func lines(of text: String, width: Double, size: Double, isBold: Bool = false) -> [String] {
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

    /// Draws a paragraph below `top`, and returns its height.
    private mutating func write(
        _ text: String, x: Double, top: Double, width: Double, size: Double = textSize, _ color: Color = Palette.text,
        isBold: Bool = false
    ) -> Double {
        let lines = Self.lines(of: text, width: width, size: size, isBold: isBold)
        let height = Double(lines.count) * size * 1.2
        let words = RichText(lines.joined(separator: "\n"), size: size, color: color, isBold: isBold)
        canvas.text(words, at: Point(x, top + height / 2))
        return height
    }

    private mutating func frame(_ look: BoxStyle, x: Double, top: Double, width: Double, height: Double) {
        canvas.box(at: Point(x + width / 2, top + height / 2), width: width, height: height, look, isGround: true)
    }

    private mutating func drawVerdicts() {
        func column(_ x: Double, _ head: String, _ color: Color, _ lines: [String]) -> Double {
            var top = y + 6
            top += write(head, x: x + 8, top: top, width: panelWidth, size: 12, color, isBold: true) + 3
            for line in lines { top += write(line, x: x + 8, top: top, width: panelWidth - 20, size: 11) + 2 }
            return top + 5 - y
        }
        func decision(_ rows: [DisasterReport.Row]) -> String {
            "Step \(disaster.divergenceStep + 1): \(rows[disaster.divergenceStep].text)"
        }
        let harm = [
            decision(story.withoutRule), "The client believed: \(story.expectation)",
            "The truth: \(story.actualOutcome)",
        ]
        let rescue = [decision(story.withRule), story.outcomeWithRule]
        let height = max(
            column(0, "Without the rule", Palette.failureText, harm),
            column(right, "With the rule", Palette.successText, rescue))
        frame(Palette.badOutcome, x: 0, top: y, width: panelWidth, height: height)
        frame(Palette.goodOutcome, x: right, top: y, width: panelWidth, height: height)
        y += height + 10
    }

    private mutating func drawPoints() {
        let height = 52.0
        y += 12
        for (x, text, ink, look) in [
            (0, story.headlines.withoutRule, Palette.failureText, Palette.badOutcome),
            (right, story.headlines.withRule, Palette.successText, Palette.goodOutcome),
        ] {
            let words = RichText(text, size: 24, color: ink, isBold: true)
            canvas.box(
                at: Point(x + panelWidth / 2, y + height / 2), width: panelWidth, height: height, look, words: words)
        }
        y += height + 4
    }

    // MARK: Rows

    private func lane(_ column: Int, in panel: Double) -> Double {
        panel + Self.numberWidth + laneWidth * (Double(column) + 0.5)
    }

    /// Above the next row.
    private mutating func drawHeads(_ cards: [DisasterReport.MemberCard], at panel: Double) {
        for (column, card) in cards.enumerated() {
            let words = RichText("n\(column + 1)\n\(card.role.rawValue), term \(card.term)", size: 9.5, isBold: true)
            canvas.box(
                at: Point(lane(column, in: panel), y - 15), width: laneWidth - 4, height: 28, Palette.laneHeader,
                words: words
            )
        }
    }

    private mutating func drawRow(_ position: Int) {
        let isFork = position == disaster.divergenceStep
        let top = y
        if isFork {
            drawHeads(position == 0 ? story.initialCards : story.withRule[position - 1].cards, at: right)
            let label = "Step \(position + 1) is the first that the rule changes"
            y +=
                6
                + write(
                    label, x: Self.numberWidth + lanesWidth + 4, top: y + 5, width: Self.textWidth, Palette.voteText,
                    isBold: true)
        }
        rows.append((top, y + 18))
        var height = draw(story.withoutRule[position], number: position + 1, at: 0)
        if position >= disaster.divergenceStep {
            height = max(height, draw(story.withRule[position], number: position + 1, at: right))
        }
        y += height
        if isFork { frame(Palette.divergence, x: 0, top: top + 1, width: width, height: y - top - 2) }
    }

    /// Returns the height.
    private mutating func draw(_ row: DisasterReport.Row, number: Int, at panel: Double) -> Double {
        canvas.text(RichText("\(number)", size: 11, color: Palette.muted, isBold: true), at: Point(panel + 4, y + 18))
        if row.happened {
            drawMembers(of: row, showsAll: row.actingMember == nil || number - 1 == disaster.divergenceStep, at: panel)
        }
        let x = panel + Self.numberWidth + lanesWidth + 4
        let textWidth = Self.textWidth - 12
        let lineCount = Self.lines(of: row.text, width: textWidth, size: Self.textSize).count + row.replies.count
        var top = y + (lineCount == 1 ? 12 : 6)
        let color = row.isFault ? Palette.failureText : row.happened ? Palette.text : Palette.faint
        top += write(row.text, x: x, top: top, width: textWidth, color)
        let ink = panel == 0 && number - 1 == story.detectedAt ? Palette.failureText : Palette.read
        for reply in row.replies { top += write(reply, x: x, top: top, width: textWidth, ink, isBold: true) }
        return max(36, top + 6 - y)
    }

    private mutating func drawMembers(of row: DisasterReport.Row, showsAll: Bool, at panel: Double) {
        let centers = row.cards.indices.map { Point(lane($0, in: panel), y + 18) }
        for column in row.cards.indices where showsAll || row.actingMember == column {
            drawLog(row.cards[column], at: centers[column])
        }
        /// The left (-1) or the right (1) edge of a log.
        func edge(_ column: Int, _ side: Double, beyond: Double = 1) -> Point {
            Point(centers[column].x + side * (Self.cardWidth(row.cards[column]) / 2 + beyond), centers[column].y)
        }
        guard let acting = row.actingMember else { return }
        if let sender = row.sender {
            let side = sender < acting ? 1.0 : -1
            let start = canvas.mark(.dot, at: showsAll ? edge(sender, side) : centers[sender], Palette.text)
            let end = canvas.addAnchor(at: edge(acting, -side))
            canvas.arrow(from: start, to: end, row.isVoteMessage ? Palette.voteRequest : Palette.append)
        } else if row.isFault {
            canvas.mark(.cross, at: edge(acting, -1, beyond: 8), Palette.failure)
        }
    }

    private static func cardWidth(_ card: DisasterReport.MemberCard) -> Double {
        max(34, Double(card.log.count) * boxWidth + 7)
    }

    private static func look(of role: DisasterReport.MemberCard.Role) -> BoxStyle {
        switch role {
        case .leader: Palette.leader
        case .candidate: Palette.candidate
        case .follower: Palette.follower
        case .removed, .stopped: Palette.down
        }
    }

    /// A log, on a ground in the colour of the member's role.
    private mutating func drawLog(_ card: DisasterReport.MemberCard, at center: Point) {
        let isGone = card.role == .removed || card.role == .stopped
        let look = card.role == .leader ? Palette.applying : Self.look(of: card.role)
        let words = card.log.isEmpty ? RichText(isGone ? "gone" : "no entry", size: 7.5, color: Palette.text) : nil
        canvas.box(at: center, width: Self.cardWidth(card), height: 30, look, words: words)
        for (position, box) in card.log.enumerated() {
            let x = center.x + (Double(position) - Double(card.log.count - 1) / 2) * Self.boxWidth
            drawBox(box, at: Point(x, center.y))
        }
    }

    private mutating func drawBox(_ box: DisasterReport.EntryBox, at center: Point) {
        let look = Palette.entry(ofTerm: box.term ?? 0, isCommitted: box.isCommitted, isDurable: box.isDurable)
        let size: Double = box.lines.contains { $0.count > 3 } ? 7.5 : 9
        let words = RichText(box.lines.joined(separator: "\n"), size: size, isBold: !box.label.isEmpty)
        canvas.box(at: center, width: Self.boxWidth - 2, height: 24, look, words: words)
    }

    /// One bar for each stretch of rows in which a member keeps its role. A role changes in the middle of its row.
    private mutating func drawLanes(_ rows: [DisasterReport.Row], from first: Int, at panel: Double) {
        for column in 0..<disaster.size {
            var role = (first == 0 ? story.initialCards : rows[first - 1].cards)[column].role
            var top = self.rows[first].top
            for position in first..<rows.count
            where rows[position].cards[column].role != role || position == rows.count - 1 {
                let bottom = self.rows[position].middle
                let width = role == .leader ? 9.0 : 4
                frame(
                    Self.look(of: role), x: lane(column, in: panel) - width / 2, top: top, width: width,
                    height: bottom - top)
                role = rows[position].cards[column].role
                top = bottom
            }
        }
    }

    private mutating func drawLegend() {
        y += 18
        var x = 4.0
        func explain(_ text: String) {
            canvas.text(RichText(text, size: 9, color: Palette.muted), at: Point(x + 24, y))
            x += 42 + Typography.width(text, size: 9)
            if x > width - 190 {
                x = 4
                y = y + 28
            }
        }
        for role in [DisasterReport.MemberCard.Role.leader, .candidate, .follower] {
            canvas.box(
                at: Point(x + 10, y), width: 20, height: 14, role == .leader ? Palette.applying : Self.look(of: role))
            explain(role.rawValue)
        }
        let put = DisasterReport.Content.put(key: "x")
        let samples = [
            (put, false, true, "put x, written in term 2; each term has a color"),
            (put, true, true, "committed, according to this member"),
            (put, false, false, "white: not on disk"),
            (.empty, false, true, "empty entry; a new leader starts with one"),
        ]
        let shown = (story.withoutRule + story.withRule).flatMap(\.cards).flatMap(\.log)
        for (content, isCommitted, isDurable, text) in samples
        where isDurable || shown.contains(where: { !$0.isDurable }) {
            drawBox(
                DisasterReport.EntryBox(content: content, term: 2, isCommitted: isCommitted, isDurable: isDurable),
                at: Point(x + 10, y))
            explain(text)
        }
        var explained: [String] = []
        for box in shown {
            guard let text = Self.legendText(for: box.content), !explained.contains(text) else { continue }
            explained.append(text)
            drawBox(box, at: Point(x + 10, y))
            explain(text)
        }
    }

    /// Nil for the boxes that every legend explains with a sample.
    private static func legendText(for content: DisasterReport.Content) -> String? {
        switch content {
        case .empty, .put: nil
        case .leaseGrant: "a lease"
        case .leaseRevocation: "its revocation"
        case .removal(let member): "remove \(member)"
        case .jointChange: "a joint change of several members at once"
        case .snapshot: "a snapshot with these keys"
        }
    }
}
