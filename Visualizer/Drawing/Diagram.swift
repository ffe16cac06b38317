// Diagram.swift: the input and output that all kinds of diagram share.
//
// A caller describes what it wants in a `DiagramRequest`, passes that to `DiagramKind.draw` and gets a `Diagram` back:
//
//     DiagramRequest                          Diagram
//     (history, member names, filter)  --->   canvas   for SVG, PNG, PDF and DOT
//                                             text     for terminals and screen readers
//
// The text is laid out separately, rather than converted from the canvas.
//
// RULES    A diagram only shows what the traces report, and says what it leaves out. It counts the events that were
//          filtered out or collapsed (repeated heartbeats, for example), and lists any problems with the traces.
// READ NEXT  DiagramKind.swift

package import History
import Identifiers

/// The history to draw, and the user's choices about what to show.
package struct DiagramRequest: Sendable {
    package var history: CausalHistory
    package var names: MemberNames
    package var filter: Filter
    /// Overrides the diagram's headline, for example with the title of a simulator scenario.
    package var title: String?
    package var level = DiagramLevel.details
    /// The episode, such as an election or a write, that the user picked by number, if any (EpisodeSelection.swift).
    package var episode: Episode?
    /// The members that the user asked about. Empty means any member.
    var subjects: [MemberID] = []
    /// Whether the user named a key, which we only treat as a prefix if no request uses that very key.
    var prefersWholeKey = false
    /// Whether the user typed `draw`, rather than running `visualizer`.
    package var isAtPrompt = false
    /// Whether to leave out the title and captions, for use in someone else's slides.
    package var isFigureOnly = false
    /// Whether to show the server's code behind each step.
    package var showsCode = false

    /// Nil unless the user asked for the code.
    var codeFinder: CodeFinder? { showsCode ? CodeFinder(history) : nil }
    /// Whether to tell the user about `--code`.
    var offersCode: Bool { !showsCode && CodeFinder(history).reasonForNoCode == nil }

    package init(_ history: CausalHistory, filter: Filter = Filter(), title: String? = nil) {
        self.history = history
        self.names = MemberNames(history)
        self.filter = filter
        self.title = title
    }
}

/// A finished diagram, both as a drawing and as text.
package struct Diagram: Sendable {
    package var canvas: Canvas
    package var text: TextPage
    /// The facts that the diagram asserts. Tests check them against what really happened in the simulator.
    package var claims: [Claim] = []
    /// Which commands or options show more. `text` already ends with these. The canvas doesn't have them, because an
    /// image ends up on a slide, so whoever saves one prints them on the terminal.
    package var hints: [String] = []
    /// The same diagram in Mermaid syntax, or nil if this kind of diagram has no Mermaid form.
    var mermaid: String?

    package func mermaidSource() throws(DiagramError) -> String {
        guard let mermaid else {
            throw DiagramError("only elections, reads and writes can be Mermaid sequence diagrams")
        }
        return mermaid
    }
}

/// The file formats that `visualizer` and `draw` can write.
package enum OutputFormat: String, CaseIterable, Sendable {
    case svg, png, pdf, dot, txt, mermaid, html, ndjson, tla

    package static let diagramExtensions = ".svg, .png, .pdf, .dot, .txt or .mmd (Mermaid)"

    /// Whether the format is a diagram and not a trace.
    package var isDiagram: Bool { self != .ndjson && self != .tla }

    /// Infers the format from a file's extension. Returns nil if the extension is missing or unknown.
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
