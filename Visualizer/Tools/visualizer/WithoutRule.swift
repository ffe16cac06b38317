// WithoutRule.swift: `demo --list-rules` and `demo --without-rule`, which show why a rule exists.
//
// The command searches for a disaster each time that it runs (Disasters.swift). Text and pictures show its steps. A
// replay shows everything that the members recorded during these steps, in both futures, and a trace the one without
// the rule.
//
// READ NEXT  DisasterPicture.swift

import Bytes
import Diagrams
import Disasters
import Files
import Identifiers
import Simulation
import Trace

extension Visualizer {
    static func listRules() {
        StandardStream.output.write(SafetyRule.all.map { TextPage.fitted($0.name, 22) + "\($0.sentence)\n" }.joined())
    }

    static func show(without name: String, _ options: Options) throws(Failure) {
        guard let rule = SafetyRule.all.first(where: { $0.name == name }) else {
            throw Failure(reason: "unknown rule `\(name)`; `visualizer demo --list-rules` lists all", code: 2)
        }
        guard let disaster = Disaster.search(without: rule, seed: options.seed) else {
            throw Failure(reason: "with seed \(options.seed), no run deceives the client; try another --seed")
        }
        func future(keepingRule: Bool) -> PictureRequest {
            let title = "\(keepingRule ? "With" : "Without") the rule \(name)"
            return PictureRequest(history(of: disaster.trace(keepingRule: keepingRule), named: name), title: title)
        }
        switch options.format ?? .txt {
        case .txt:
            var output = ByteBuffer()
            output.append(disaster.text(width: options.width ?? 100))
            try write(output.view, options)
        case .html: try replay(future(keepingRule: false), otherFuture: future(keepingRule: true), options)
        case let format where format.isPicture:
            let picture = try encoded(DisasterPicture(disaster).canvas, as: format)
            try write(picture.view, options)
        case let format: try export(future(keepingRule: false).history, format, options)
        }
    }
}

extension Disaster {
    var title: String { "The rule: \(rule.sentence)" }

    var story: Story {
        let names = (1...UInt64(size)).map { (MemberID(rawValue: $0), "n\($0)") }
        return story { $0.words(naming: Dictionary(uniqueKeysWithValues: names)) }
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
        func list(_ rows: [Story.Row], from first: Int) {
            for (position, row) in rows.enumerated().dropFirst(first) {
                paragraph(row.text, start: (position == fork ? "> " : "  ") + TextPage.fitted("\(position + 1)", 4))
                for reply in row.replies { paragraph(reply, start: "      * ") }
            }
            for (column, card) in (rows.last?.cards ?? []).enumerated() {
                paragraph(card.text, start: "  n\(column + 1)  ")
            }
        }
        paragraph(title)
        paragraph("\(summary) At first, n1 leads term 2.")
        lines += ["", "WITHOUT THE RULE"]
        list(story.withoutRule, from: 0)
        paragraph("The client believed: \(story.belief)")
        paragraph("The truth: \(story.truth)")
        paragraph(story.point.withoutRule.uppercased(), start: "==> ")
        lines += ["", "WITH THE RULE, from step \(fork + 1), the first that it changes"]
        list(story.withRule, from: fork)
        paragraph(story.rescue)
        paragraph(story.point.withRule.uppercased(), start: "==> ")
        return lines.joined(separator: "\n") + "\n"
    }
}

extension Story.Card {
    fileprivate var text: String {
        guard role != .removed, role != .stopped else { return "is \(role.rawValue)" }
        let boxes = log.map { "[" + $0.lines.joined(separator: " ") + "]" }
        return "ends as \(role.rawValue) in term \(term), with the log \(boxes.isEmpty ? "empty" : boxes.joined())"
    }
}
