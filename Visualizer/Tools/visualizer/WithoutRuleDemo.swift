// WithoutRuleDemo.swift: `demo --list-rules` and `demo --without-rule`, which show why a rule exists.
//
// The command searches for a disaster (Disasters.swift), or loads a saved one with `--steps`. Text and diagrams show
// its steps. An HTML replay shows everything the members recorded, with and without the rule, while an exported trace
// has only the run without it.
//
// READ NEXT  DisasterDiagram.swift

import Bytes
import Diagrams
import Disasters
import Disk
import Files
import Identifiers
import Prompts
import Simulation
import Trace

extension Visualizer {
    static func listRules() {
        StandardStream.output.write(SafetyRule.all.map { TextPage.fitted($0.name, 22) + "\($0.sentence)\n" }.joined())
    }

    static func showDisaster(without name: String, _ command: DrawCommand) throws(Failure) {
        guard let rule = SafetyRule.all.first(where: { $0.name == name }) else {
            throw Failure(reason: "unknown rule `\(name)`; `visualizer demo --list-rules` lists them", code: 2)
        }
        let disaster =
            if let path = command[.steps] { try loadDisaster(rule, from: path) } else {
                try findDisaster(rule, command)
            }
        func future(keepingRule: Bool) -> DiagramRequest {
            let title = "\(keepingRule ? "With" : "Without") the rule \(name)"
            return DiagramRequest(history(of: disaster.trace(keepingRule: keepingRule), named: name), title: title)
        }
        switch command.format ?? .txt {
        case .txt:
            var output = ByteBuffer()
            output.append(disaster.text(width: command.width ?? 100))
            try write(output.view, command)
        case .html: try replay(future(keepingRule: false), otherFuture: future(keepingRule: true), command)
        case let format where format.isDiagram:
            let diagram = try encoded(DisasterDiagram(disaster).canvas, as: format)
            try write(diagram.view, command)
        case let format: try export(future(keepingRule: false).history, format, command)
        }
    }

    private static func findDisaster(_ rule: SafetyRule, _ command: DrawCommand) throws(Failure) -> Disaster {
        guard let disaster = Disaster.search(without: rule, seed: command.seed) else {
            throw Failure(
                reason: "with seed \(command.seed), no run gives the client a wrong result; try another --seed")
        }
        if let path = command[.saveSteps] {
            var steps = ByteBuffer()
            steps.append(disaster.savedSteps)
            try write(steps.view, to: path)
        }
        return disaster
    }

    private static func loadDisaster(_ rule: SafetyRule, from path: String) throws(Failure) -> Disaster {
        let steps: ByteSlice
        do { steps = try FileSystem().contents(of: path, limit: 4096) } catch { throw Failure(reason: "\(error)") }
        guard let disaster = Disaster(rule, savedSteps: steps.view.lossyText) else {
            throw Failure(reason: "\(path) has no run that fails without `\(rule.name)`; find one with --save-steps")
        }
        return disaster
    }
}

extension Disaster {
    var title: String { "The rule: \(rule.sentence)" }

    var story: DisasterReport {
        let names = (1...UInt64(size)).map { (MemberID(rawValue: $0), "n\($0)") }
        return report { $0.text(naming: Dictionary(uniqueKeysWithValues: names)) }
    }

    var summary: String {
        "\(stepCount) steps with \(size == 1 ? "one member" : "\(size) members"). "
            + "A message is lost unless a step shows that it arrives."
    }

    /// The form for a terminal: both futures, one after the other.
    fileprivate func text(width: Int) -> String {
        let story = story
        var lines: [String] = []
        func paragraph(_ text: String, start: String = "") {
            for (number, line) in TextPage.wrapped(text, width: width - start.count).enumerated() {
                lines.append((number == 0 ? start : String(repeating: " ", count: start.count)) + line)
            }
        }
        func list(_ rows: [DisasterReport.Row], from first: Int) {
            for (position, row) in rows.enumerated().dropFirst(first) {
                paragraph(
                    row.text, start: (position == divergenceStep ? "> " : "  ") + TextPage.fitted("\(position + 1)", 4))
                for reply in row.replies { paragraph(reply, start: "      * ") }
            }
            for (column, card) in (rows.last?.cards ?? []).enumerated() {
                paragraph(card.text, start: "  n\(column + 1)  ")
            }
        }
        paragraph(title)
        paragraph("\(summary) n1 starts as leader in term 2.")
        lines += ["", "WITHOUT THE RULE"]
        list(story.withoutRule, from: 0)
        paragraph("The client believed: \(story.expectation)")
        paragraph("The truth: \(story.actualOutcome)")
        paragraph(story.headlines.withoutRule.uppercased(), start: "==> ")
        lines += ["", "WITH THE RULE, from step \(divergenceStep + 1), the first that it changes"]
        list(story.withRule, from: divergenceStep)
        paragraph(story.outcomeWithRule)
        paragraph(story.headlines.withRule.uppercased(), start: "==> ")
        return lines.joined(separator: "\n") + "\n"
    }
}

extension DisasterReport.MemberCard {
    fileprivate var text: String {
        guard role != .removed, role != .stopped else { return "is \(role.rawValue)" }
        let boxes = log.map { "[" + $0.lines.joined(separator: " ") + "]" }
        return "ends as \(role.rawValue) in term \(term), with the log \(boxes.isEmpty ? "empty" : boxes.joined())"
    }
}
