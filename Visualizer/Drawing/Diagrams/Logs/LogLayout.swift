// LogLayout.swift: turns a `LogFigure`, a table of the members' Raft logs, into a finished diagram.
//
// Every diagram has two forms: text for a terminal (LogText.swift) and an image (LogSlide.swift). This file produces
// both, picks the image's font size, and provides the captions and the legend that they share.
//
// READ NEXT  LogText.swift

import TraceModel

extension LogFigure {
    /// The text for one numbered step below the table.
    struct TimedCaption {
        let time: String
        let sentence: String
    }

    /// Without `--details`, the text is at most this many columns wide.
    private static let standardTerminalWidth = 80
    /// The font size for an image that doesn't have to fit a slide.
    private static let defaultFontSize = 9.5
    /// The font sizes to try for one that does.
    private static let largestFontSize = 13.0
    private static let smallestFontSize = 8.0
    private static let fontSizeStep = 0.5

    /// With `--details` there can be any number of panels, and each one's heading is a whole sentence.
    var isDetailed: Bool { formatter.level == .details }

    /// Lays out the figure. `width` is the terminal's width in columns.
    func diagram(_ request: DiagramRequest, width: Int) -> Diagram {
        let text = textPage(request, width: isDetailed ? width : min(width, Self.standardTerminalWidth))
        if isDetailed || request.isFigureOnly {
            let page = LogSlide(self, request, fontSize: Self.defaultFontSize).page
            if request.isFigureOnly { return Diagram(canvas: page.canvas, text: text) }

            var footnotes = Footnotes(history, formatter.names)
            footnotes.hints += hints
            return Diagram(page.canvas, text, footnotes, below: page.bottom, stating: claims)
        }

        var page = pageFittingSlide(request)
        page.fillSlide()
        return Diagram(canvas: page.canvas, text: text, claims: claims, hints: request.traceHints)
    }

    /// Uses the largest font with which the figure fits a slide. As a last resort, it also squeezes rows to one line.
    private func pageFittingSlide(_ request: DiagramRequest) -> SlidePage {
        for fontSize in stride(from: Self.largestFontSize, to: Self.smallestFontSize, by: -Self.fontSizeStep) {
            let page = LogSlide(self, request, fontSize: fontSize).page
            if page.bottom <= SlidePage.height { return page }
        }
        return LogSlide(self, request, fontSize: Self.smallestFontSize, hasSingleLineRows: true).page
    }

    var captions: [TimedCaption] {
        zip(stepList.steps, formatter.sentences(of: stepList.steps)).map { step, sentence in
            TimedCaption(time: formatter.timestamp(step.moment - stepList.origin), sentence: sentence)
        }
    }

    /// Returns a legend for the symbols that the figure uses, followed by its notes. `conflictMarker` names the way the
    /// caller marks a conflicting entry.
    func legendAndNotes(_ request: DiagramRequest, conflictMarker: String) -> [String] {
        var legend = [
            formatter.wording(
                "Thick line: the member knows that entries up to here are committed (final). "
                    + "Term: which election's leader wrote it.",
                or: "Thick line: commit index.")
        ]
        let entries = entries
        if entries.contains(where: \.conflicts) { legend.append("\(conflictMarker): conflicts with the newer log.") }
        if entries.contains(where: { !$0.isDurable }) { legend.append("*: not yet known to be on this disk.") }
        let hasUnknownCell = panels.flatMap(\.rows).contains { $0.cells.contains(.unknown) }
        if hasUnknownCell { legend.append("?: not in the loaded traces.") }
        return legend + notes + request.traceNotes
    }
}
