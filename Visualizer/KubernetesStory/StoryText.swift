// StoryText.swift: renders a story of Kubernetes writes for the terminal.
//
// Each writer gets a vertical lane, and each write gets a row with a glyph in its writer's lane, its revision and a
// sentence. If the write was a reaction to an earlier one, the row also has that revision and an arrow from its lane:
//
//     kubectl
//     │  Deployment controller
//     ●  │         281: kubectl creates Deployment web with 3 replicas
//     ├╌▸○   281 ⇢ 282: the Deployment controller creates ReplicaSet web-65d8
//
// READ NEXT  StoryDiagram.swift

package import Drawing

extension Story {
    private static let emptyLane = "│  "
    private static let laneWidth = emptyLane.count
    private static let laneTitleLimit = 40
    /// In a narrow terminal, we overflow the line rather than wrap sentences to fewer columns than this.
    private static let minimumSentenceWidth = 30

    /// Renders the story for a terminal that's `width` columns wide.
    package func text(width: Int) -> TextPage {
        var page = TextPage(Typography.printable(title), Self.subtitle, width: width)

        // The titles are wider than the lanes, so each gets its own line.
        for (lane, name) in lanes.enumerated() {
            let laneTitle = Typography.shortened(Typography.printable(name), limit: Self.laneTitleLimit)
            page.line([Self.emptyLanes(count: lane), TextSpan(laneTitle, color(ofLane: lane))])
        }

        let labelWidth = steps.map { TextPage.displayWidth($0.revisionLabel) }.max() ?? 0
        for (index, step) in steps.enumerated() {
            // Leave a gap between one command's effects and the next command.
            if step.isCommand, index > 0, !steps[index - 1].isCommand {
                page.line([Self.emptyLanes(count: lanes.count)])
            }
            addRow(for: step, labelWidth: labelWidth, to: &page)
        }

        page.line()
        for note in [legend] + notes + hints { page.paragraph(note, .muted, indent: 2) }
        return page
    }

    /// Explains the glyphs that this story uses.
    private var legend: String {
        var items = ["● the writer is recorded"]
        if steps.contains(where: { $0.writer.certainty == .inferred }) { items.append("○ inferred") }
        if steps.contains(where: { $0.writer.certainty == .unknown }) { items.append("? unknown") }
        if steps.contains(where: \.isRejected) { items.append("× refused") }
        if steps.contains(where: { $0.trigger != nil }) {
            items.append("A ⇢ B: the watch event for A led to B (inferred)")
        }
        return items.joined(separator: "; ") + "."
    }

    private func color(ofLane lane: Int) -> TextColor {
        // The colors are named for their use in the Raft diagrams. Here they only tell the roles apart.
        switch role(ofLane: lane) {
        case .client: .bold
        case .controller: .entry
        case .scheduler: .vote
        case .kubelet: .success
        case .apiServer, nil: .plain
        }
    }

    private static func emptyLanes(count: Int) -> TextSpan {
        TextSpan(String(repeating: emptyLane, count: count), .muted)
    }

    private func addRow(for step: StoryStep, labelWidth: Int, to page: inout TextPage) {
        let sentenceWidth = max(Self.minimumSentenceWidth, page.width - Self.laneWidth * lanes.count - labelWidth)
        let color = step.terminalColor
        var lines = TextPage.wrapped(step.sentence, width: sentenceWidth).map { TextSpan($0, color) }
        if let detail = step.detail {
            lines += TextPage.wrapped(detail, width: sentenceWidth).map { TextSpan($0, .muted) }
        }

        // Only the first line has the glyph and the right-aligned revisions.
        for (index, line) in lines.enumerated() {
            let laneSpans = index == 0 ? markedLanes(for: step) : [Self.emptyLanes(count: lanes.count)]
            let label = index == 0 ? step.revisionLabel : ""
            let padding = String(repeating: " ", count: labelWidth - TextPage.displayWidth(label))
            page.line(laneSpans + [TextSpan(padding + label, color), line])
        }
    }

    /// Draws the lanes with a glyph for the step's writer, and an arrow to it if the trigger is in another lane.
    private func markedLanes(for step: StoryStep) -> [TextSpan] {
        var cells = Array(String(repeating: Self.emptyLane, count: lanes.count))
        let writerLane = lane(of: step)
        let writerColumn = Self.laneWidth * writerLane

        if let trigger = triggerStep(of: step) {
            let triggerColumn = Self.laneWidth * lane(of: steps[trigger])
            if triggerColumn < writerColumn {
                for column in triggerColumn...writerColumn { cells[column] = "╌" }
                cells[triggerColumn] = "├"
                cells[writerColumn - 1] = "▸"
            } else if triggerColumn > writerColumn {
                for column in writerColumn...triggerColumn { cells[column] = "╌" }
                cells[triggerColumn] = "┤"
                cells[writerColumn + 1] = "◂"
            }
        }

        return [
            TextSpan(String(cells[..<writerColumn]), .muted),
            TextSpan(step.writer.certainty.glyph, color(ofLane: writerLane)),
            TextSpan(String(cells[(writerColumn + 1)...]), .muted),
        ]
    }
}

extension StoryStep {
    /// The revisions in front of the sentence, such as "281 ⇢ 282: ". A rejected write has none and gets a cross.
    fileprivate var revisionLabel: String {
        guard let revision else { return "×: " }
        guard let trigger else { return "\(revision): " }
        return "\(trigger) ⇢ \(revision): "
    }

    fileprivate var terminalColor: TextColor {
        if isRejected { return .failure }
        if isCommand { return .bold }
        return isControllerStatusUpdate ? .muted : .plain
    }
}

extension Certainty {
    fileprivate var glyph: String {
        switch self {
        case .recorded: "●"
        case .inferred: "○"
        case .unknown: "?"
        }
    }
}
