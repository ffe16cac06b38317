// WithoutRuleDemo.swift: `demo --list-rules` and `demo --without-rule`, which show why a rule exists.
//
// A disaster is a short run in which a client gets a wrong result because one safety rule is off (Disasters.swift).
// This subcommand searches for one, or loads a saved one with `--steps`.
//
// Text and diagrams show the disaster's steps. An HTML replay shows everything the members recorded, with and without
// the rule, while an exported trace has only the run without it.
//
// READ NEXT  DisasterDiagram.swift

import Bytes
import Commands
import Disasters
import Disk
import Drawing
import Files
import Identifiers
import Simulator
import Trace

extension Visualizer {
    private static let maxStepsFileBytes = 4096

    /// Prints the rules that can be turned off.
    static func listRules() {
        let nameColumnWidth = 22
        let lines = SafetyRule.all.map { TextPage.fitted($0.name, nameColumnWidth) + "\($0.sentence)\n" }
        StandardStream.output.write(lines.joined())
    }

    /// Finds or loads a disaster for the named rule, and writes it in the command's format.
    static func showDisaster(without name: String, _ command: DrawCommand) throws(Failure) {
        guard let rule = SafetyRule.all.first(where: { $0.name == name }) else {
            throw Failure(reason: "unknown rule `\(name)`; `visualizer demo --list-rules` lists them", code: .usage)
        }
        let disaster =
            if let path = command[.steps] {
                try loadDisaster(rule, from: path)
            } else {
                try findDisaster(rule, command)
            }

        func tracedRun(keepingRule: Bool) -> DiagramRequest {
            let title = "\(keepingRule ? "With" : "Without") the rule \(name)"
            return DiagramRequest(history(of: disaster.trace(keepingRule: keepingRule), named: name), title: title)
        }

        switch command.format ?? .txt {
        case .txt: try write(text: DisasterText(disaster, width: command.width ?? defaultTextWidth).text, command)
        case .html: try replay(tracedRun(keepingRule: false), alternative: tracedRun(keepingRule: true), command)
        case let format where format.isDiagram: try write(DisasterDiagram(disaster).canvas, as: format, command)
        case let format: try export(tracedRun(keepingRule: false).history, format, command)
        }
    }

    /// Searches for a disaster, and saves its steps if `--save-steps` is given.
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
        do {
            steps = try FileSystem().contents(of: path, limit: maxStepsFileBytes)
        } catch {
            throw Failure(reason: "\(error)")
        }
        guard let disaster = Disaster(rule, savedSteps: steps.view.lossyText) else {
            throw Failure(reason: "\(path) has no run that fails without `\(rule.name)`; find one with --save-steps")
        }
        return disaster
    }
}

extension Disaster {
    var title: String { "The rule: \(rule.sentence)" }

    var summary: String {
        "\(stepCount) steps with \(size == 1 ? "one member" : "\(size) members"). "
            + "A message is lost unless a step shows that it arrives."
    }

    /// Builds the report, describing trace events the same way as the visualizer's other output.
    func makeReport() -> DisasterReport {
        var memberNames: [MemberID: String] = [:]
        for number in 1...UInt64(size) { memberNames[MemberID(rawValue: number)] = "n\(number)" }
        return report { event in event.text(naming: memberNames) }
    }
}

/// Formats a disaster for the terminal: first the run without the rule, then the part that differs with it.
private struct DisasterText {
    private static let stepNumberWidth = 4

    private let width: Int
    private let divergenceStep: Int
    private var lines: [String] = []

    var text: String { lines.joined(separator: "\n") + "\n" }

    init(_ disaster: Disaster, width: Int) {
        self.width = width
        divergenceStep = disaster.divergenceStep
        let report = disaster.makeReport()

        addParagraph(disaster.title)
        addParagraph("\(disaster.summary) n1 starts as leader in term 2.")

        lines += ["", "WITHOUT THE RULE"]
        addRun(report.withoutRule, from: 0)
        addParagraph("The client believed: \(report.expectation)")
        addParagraph("The truth: \(report.actualOutcome)")
        addParagraph(report.headlines.withoutRule.uppercased(), prefix: "==> ")

        lines += ["", "WITH THE RULE, from step \(divergenceStep + 1), the first that it changes"]
        addRun(report.withRule, from: divergenceStep)
        addParagraph(report.outcomeWithRule)
        addParagraph(report.headlines.withRule.uppercased(), prefix: "==> ")
    }

    /// Adds the numbered steps from `firstStep` on, followed by each member's final state.
    private mutating func addRun(_ rows: [DisasterReport.Row], from firstStep: Int) {
        for (step, row) in rows.enumerated().dropFirst(firstStep) {
            let marker = step == divergenceStep ? "> " : "  "
            addParagraph(row.text, prefix: marker + TextPage.fitted("\(step + 1)", Self.stepNumberWidth))
            for reply in row.replies { addParagraph(reply, prefix: "      * ") }
        }

        let finalCards = rows.last?.cards ?? []
        for (member, card) in finalCards.enumerated() {
            addParagraph(Self.finalState(of: card), prefix: "  n\(member + 1)  ")
        }
    }

    /// Adds wrapped text. The first line starts with `prefix`, and the others are indented to match.
    private mutating func addParagraph(_ text: String, prefix: String = "") {
        let indentation = String(repeating: " ", count: prefix.count)
        for (number, line) in TextPage.wrapped(text, width: width - prefix.count).enumerated() {
            lines.append((number == 0 ? prefix : indentation) + line)
        }
    }

    private static func finalState(of card: DisasterReport.MemberCard) -> String {
        guard card.role.isRunning else { return "is \(card.role.rawValue)" }
        let entries = card.log.map { "[" + $0.lines.joined(separator: " ") + "]" }
        let log = entries.isEmpty ? "empty" : entries.joined()
        return "ends as \(card.role.rawValue) in term \(card.term), with the log \(log)"
    }
}
