// StoryText.swift: a story in a terminal.
//
//     kubectl
//     │  Deployment controller
//     ●  │         281: kubectl creates Deployment web with 3 replicas
//     ├╌▸○   281 ⇢ 282: the Deployment controller creates ReplicaSet web-65d8
//
// READ NEXT  StoryDiagram.swift

package import Diagrams

extension Story {
    package func text(width: Int) -> TextPage {
        var page = TextPage(Typography.printable(title), Self.subtitle, width: width)
        for (number, lane) in lanes.enumerated() {
            let name = TextSpan(Typography.shortened(Typography.printable(lane), limit: 40), ink(ofLane: number))
            page.line([TextSpan(String(repeating: "│  ", count: number), .muted), name])
        }
        let numbersWidth = steps.map { TextPage.displayWidth(Self.numbers(of: $0)) }.max() ?? 0
        for (index, step) in steps.enumerated() {
            if step.isCommand, index > 0, !steps[index - 1].isCommand { page.line([emptyLanes]) }
            add(step, numbersWidth: numbersWidth, to: &page)
        }
        page.line()
        var signs = ["● the writer is recorded"]
        if steps.contains(where: { $0.writer.certainty == .inferred }) { signs.append("○ inferred") }
        if steps.contains(where: { $0.writer.certainty == .unknown }) { signs.append("? unknown") }
        if steps.contains(where: { $0.revision == nil }) { signs.append("× refused") }
        if steps.contains(where: { $0.trigger != nil }) {
            signs.append("A ⇢ B: the watch event for A led to B (inferred)")
        }
        for note in [signs.joined(separator: "; ") + "."] + notes { page.paragraph(note, .muted, indent: 2) }
        return page
    }

    static let subtitle = "Each number is an etcd revision, and the resourceVersion of the object it writes."

    func ink(ofLane lane: Int) -> TextColor {
        switch steps.first(where: { $0.writer.lane == lanes[lane] })?.writer.role {
        case .client: .bold
        case .controller: .entry
        case .scheduler: .vote
        case .kubelet: .success
        case .apiServer, nil: .plain
        }
    }

    private var emptyLanes: TextSpan { TextSpan(String(repeating: "│  ", count: lanes.count), .muted) }

    private static func numbers(of step: StoryStep) -> String {
        (step.trigger.map { "\($0) ⇢ " } ?? "") + (step.revision.map { "\($0)" } ?? "×") + ": "
    }

    private func add(_ step: StoryStep, numbersWidth: Int, to page: inout TextPage) {
        let numbers = Self.numbers(of: step)
        let width = max(30, page.width - 3 * lanes.count - numbersWidth)
        let ink: TextColor =
            step.revision == nil ? .failure : step.isCommand ? .bold : step.isControllerStatusUpdate ? .muted : .plain
        let lines =
            TextPage.wrapped(step.sentence, width: width).map { TextSpan($0, ink) }
            + (step.detail.map { TextPage.wrapped($0, width: width) } ?? []).map { TextSpan($0, .muted) }
        for (index, line) in lines.enumerated() {
            let label = index == 0 ? numbers : ""
            let padded = String(repeating: " ", count: numbersWidth - TextPage.displayWidth(label)) + label
            page.line((index == 0 ? arrow(to: step) : [emptyLanes]) + [TextSpan(padded, ink), line])
        }
    }

    /// The lanes, with an arrow from the writer of the trigger to the writer of this step.
    private func arrow(to step: StoryStep) -> [TextSpan] {
        var cells = Array(String(repeating: "│  ", count: lanes.count))
        let end = 3 * lane(of: step)
        if let start = triggerStep(of: step).map({ 3 * lane(of: steps[$0]) }), start != end {
            for position in min(start, end)...max(start, end) { cells[position] = "╌" }
            (cells[start], cells[start < end ? end - 1 : end + 1]) = start < end ? ("├", "▸") : ("┤", "◂")
        }
        let signs: [Certainty: String] = [.recorded: "●", .inferred: "○", .unknown: "?"]
        return [
            TextSpan(String(cells[..<end]), .muted), TextSpan(signs[step.writer.certainty]!, ink(ofLane: end / 3)),
            TextSpan(String(cells[(end + 1)...]), .muted),
        ]
    }
}
