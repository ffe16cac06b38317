// Diagram.swift: the input and the output of every diagram.
//
//     CausalHistory + names + filter  -->  a diagram  -->  a canvas (svg, png, pdf, dot)  and lines of text (txt)
//
// The text is not a translation of the canvas. It is written for terminals and screen readers.
//
// RULES    A diagram shows only what an event in the trace reports, and it states what it leaves out. Below it are
//          counted the events that a filter hides, FOLDED events that are not drawn, such as repeated heartbeats, and
//          the problems found in the traces.
// READ NEXT  DiagramKind.swift

import Identifiers
package import TraceModel

/// The input of a diagram.
package struct DiagramRequest: Sendable {
    package var history: CausalHistory
    package var names: MemberNames
    package var filter: Filter
    /// Replaces the diagram's own headline. Scenarios of the simulator have a title.
    package var title: String?
    package var level = DiagramLevel.details
    /// The episode or the members that the user chose (EpisodeSelection.swift).
    package internal(set) var episode: Episode?
    var subjects: [MemberID] = []
    /// Whether the user typed `draw`, rather than running `visualizer`.
    package var isAtPrompt = false
    /// Whether to leave out the title and captions, for use in someone else's slides.
    package var isFigureOnly = false

    package init(_ history: CausalHistory, filter: Filter = Filter(), title: String? = nil) {
        self.history = history
        self.names = MemberNames(history)
        self.filter = filter
        self.title = title
    }
}

/// A diagram in both forms.
package struct Diagram: Sendable {
    /// For svg, png, pdf and dot.
    package var canvas: Canvas
    /// For a terminal.
    package var text: TextPage
    /// What the diagram states. The tests compare it with what the simulator knows.
    package var claims: [Claim] = []
    var mermaid: String?

    package func mermaidSource() throws(DiagramError) -> String {
        guard let mermaid else {
            throw DiagramError("only elections, reads and writes can be Mermaid sequence diagrams")
        }
        return mermaid
    }
}

/// What `visualizer` and `draw` can write.
package enum OutputFormat: String, CaseIterable, Sendable {
    case svg, png, pdf, dot, txt, mermaid, html, ndjson, tla

    package static let diagramExtensions = ".svg, .png, .pdf, .dot, .txt or .mmd (Mermaid)"

    /// Whether the format is a diagram and not a trace.
    package var isDiagram: Bool { self != .ndjson && self != .tla }

    /// The format that a file's extension stands for.
    package init?(ofFile path: String) {
        guard path.contains("." as Character) else { return nil }
        guard let fileExtension = path.split(separator: ".").last?.lowercased() else { return nil }
        self.init(rawValue: fileExtension == "mmd" ? "mermaid" : fileExtension)
    }
}

/// Explains why there is nothing to draw, and what the user can do.
package struct DiagramError: Error, Hashable, Sendable, CustomStringConvertible {
    package let reason: String
    package var description: String { reason }
    package init(_ reason: String) { self.reason = reason }
}
