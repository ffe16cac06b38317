// CodeTour.swift: the functions that follow a diagram drawn with `--code`.
//
// Each function appears once, in the order of the first step that leads to it, so the tour follows the request or the
// election. It's headed by its steps, and a step's number also marks the line that it ran:
//
//     7  n3 refused n2, because it had voted for n1.
//     Raft.grantsVote, Sources/Consensus/Raft/Safety.swift
//
//            48      let isFree = ...
//      7 ▶   52      guard isFree else { return false }
//
// A layout reports each step to its page's tour as it numbers it. The text and the image have separate tours, because
// a lecture slide numbers fewer steps than its text. This file lays out the text, and CodeSlide.swift the image.
//
// READ NEXT  CodeSlide.swift

package import History

/// A diagram's numbered steps, and the code behind them.
package struct CodeTour: Hashable, Sendable {
    package struct Step: Hashable, Sendable {
        let number: Int
        package let sentence: String
        package let site: CodeSite?
    }

    /// A function, and the steps that lead to it.
    struct Stop {
        /// A long election can pass through the same function dozens of times.
        private static let maxQuotedSteps = 4

        let function: ServerFunction
        fileprivate(set) var steps: [Step] = []

        /// The steps to list above the function. If they took different paths through it, each names its own line.
        var quotedSteps: [Step] {
            let hasSeveralPaths = Set(steps.map(\.site?.line)).count > 1
            return steps.prefix(Self.maxQuotedSteps).map { step in
                guard hasSeveralPaths, let line = step.site?.line else { return step }
                return Step(number: step.number, sentence: "\(step.sentence) (Line \(line).)", site: step.site)
            }
        }

        /// Lists the steps that aren't quoted, if there are any.
        var otherSteps: String? {
            let numbers = steps.dropFirst(Self.maxQuotedSteps).map(\.number)
            return numbers.isEmpty ? nil : "Also \(CodeTour.phrase(forSteps: numbers))."
        }

        /// The first step that ran each highlighted line, by line number.
        var stepsByLine: [Int: Int] {
            var stepsByLine: [Int: Int] = [:]
            for step in steps.reversed() {
                if let line = step.site?.line { stepsByLine[line] = step.number }
            }
            return stepsByLine
        }
    }

    static let title = "The code behind each step"

    package private(set) var steps: [Step] = []

    mutating func add(step number: Int, _ sentence: String, _ site: CodeSite?) {
        steps.append(Step(number: number, sentence: sentence, site: site))
    }

    var stops: [Stop] {
        var stops: [Stop] = []
        for step in steps {
            guard let function = step.site?.function else { continue }
            let index = stops.firstIndex { $0.function.name == function.name } ?? stops.count
            if index == stops.count { stops.append(Stop(function: function)) }
            stops[index].steps.append(step)
        }
        return stops
    }

    /// Says where the code is from, and which steps have none.
    func introduction(_ finder: CodeFinder) -> String {
        if let reason = finder.reasonForNoCode { return reason.sentence }
        if steps.isEmpty { return "This diagram has no numbered steps, so there's no code to show." }

        var sentences = steps.contains { $0.site != nil } ? [ServerFunction.versionNote] : []
        let withoutCode = steps.filter { $0.site == nil }.map(\.number)
        if !withoutCode.isEmpty {
            sentences.append(
                "There's no code for \(Self.phrase(forSteps: withoutCode)): "
                    + "either the server didn't decide that, or the traces don't say where.")
        }
        return sentences.joined(separator: " ")
    }

    private static func phrase(forSteps numbers: [Int]) -> String {
        (numbers.count == 1 ? "step " : "steps ") + numbers.map { "\($0)" }.asEnglishList
    }
}

extension CodeFinder.ReasonForNoCode {
    package var sentence: String {
        switch self {
        case .modifiedCode:
            "A safety rule is switched off in this run, or a lab has edited the server, so we show no code."
        case .otherProgram: "These traces weren't written by our server, so we can't show the code behind them."
        case .missingBeginning: "These traces lack their beginning, so we can't tell whose code wrote them."
        }
    }
}

extension Diagram {
    /// Adds the code behind the steps to both forms of the diagram. `width` is the terminal's width in columns.
    mutating func appendCode(_ finder: CodeFinder, width: Int) {
        text.appendTour(finder, width: width)
        canvas = CodeSlide(below: canvas, finder).page.canvas
    }
}

// MARK: - Text

extension TextPage {
    /// The columns for a step's number and its marker, and then for a line number.
    private static let markerWidth = 5
    private static let lineNumberWidth = 3
    private static let gutterWidth = markerWidth + lineNumberWidth + 2
    private static let stepNumberWidth = 3
    /// The length of a line in our source.
    private static let sourceWidth = 120

    /// Adds a numbered step's sentence, and below it the name of its code. `start` is the number, with anything else
    /// that goes in front of the sentence.
    mutating func step(_ number: Int, _ sentence: String, code site: CodeSite?, start: String) {
        let indent = Self.displayWidth(start)
        paragraph(sentence, indent: indent, start: start)
        tour.add(step: number, sentence, site)
        guard let site else { return }
        paragraph(site.label, .entry, indent: indent + 2, start: String(repeating: " ", count: indent) + "→ ")
    }

    /// The code may use the whole terminal, even if the diagram above it is narrower.
    fileprivate mutating func appendTour(_ finder: CodeFinder, width terminalWidth: Int) {
        let fullWidth = min(max(width, terminalWidth), Self.gutterWidth + Self.sourceWidth)
        line()
        line(CodeTour.title, .bold)
        paragraph(tour.introduction(finder), .muted)

        for stop in tour.stops {
            line()
            line(String(repeating: "─", count: fullWidth), .muted)
            for step in stop.quotedSteps {
                let number = Self.fitted("\(step.number)", max(Self.stepNumberWidth, "\(step.number) ".count))
                paragraph(step.sentence, .bold, indent: number.count, start: number)
            }
            if let otherSteps = stop.otherSteps { paragraph(otherSteps, .muted) }
            for text in Self.wrapped("\(stop.function.name), \(stop.function.path)", width: fullWidth) {
                line(text, .entry)
            }
            line()
            appendListing(of: stop, width: fullWidth - Self.gutterWidth)
        }
    }

    private mutating func appendListing(of stop: CodeTour.Stop, width: Int) {
        let stepsByLine = stop.stepsByLine
        for sourceLine in stop.function.lines {
            let step = sourceLine.number.flatMap { stepsByLine[$0] }
            for part in sourceLine.wrapped(to: width) {
                // The marker has to stand out without color too.
                let marker = part.number == nil ? "" : step.map { "\($0) ▶" } ?? ""
                let number = part.number.map { "\($0)" } ?? ""
                let gutter = [
                    TextSpan(Self.rightAligned(marker, Self.markerWidth - 1) + " ", .bold),
                    TextSpan(Self.rightAligned(number, Self.lineNumberWidth) + "  ", .muted),
                    TextSpan(String(repeating: " ", count: part.indentation)),
                ]
                line(
                    gutter
                        + part.spans.map { TextSpan($0.text, step == nil ? $0.style.color.terminalColor : .highlight) })
            }
        }
    }

    private static func rightAligned(_ text: String, _ width: Int) -> String {
        String(repeating: " ", count: max(0, width - text.count)) + text
    }
}

extension CodeLine.Style {
    /// Comments are what a visitor comes to read, so they aren't dimmed.
    var color: Color {
        switch self {
        case .plain: Palette.text
        case .comment: Palette.successText
        case .keyword: Palette.read
        case .type: Palette.entry
        case .literal: Palette.voteText
        }
    }
}
