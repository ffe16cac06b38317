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

package import Identifiers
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
        guard path.contains("." as Character), let ending = path.split(separator: ".").last?.lowercased() else {
            return nil
        }
        self.init(rawValue: ending == "mmd" ? "mermaid" : ending)
    }
}

/// Explains why there is nothing to draw, and what the user can do.
package struct DiagramError: Error, Hashable, Sendable, CustomStringConvertible {
    package let reason: String
    package var description: String { reason }
    package init(_ reason: String) { self.reason = reason }
}

/// The names that members reported when they started. A member without a name is shown by its ID.
package struct MemberNames: Sendable {
    /// All members in the traces, sorted by name.
    package let members: [MemberID]
    private var names: [MemberID: String] = [:]
    /// Names of more than one member. If a member is removed and added again, it has another ID, but often the same
    /// name.
    private let shared: Set<String>

    package init(_ names: [MemberID: String]) {
        self.names = names
        members = names.sorted { $0.value < $1.value }.map(\.key)
        shared = []
    }

    package init(_ history: CausalHistory) {
        let known = history.names
        names = known
        shared = Set(Dictionary(grouping: known.values) { $0 }.filter { $0.value.count > 1 }.keys)
        members = history.members.sorted { (known[$0] ?? "", $0) < (known[$1] ?? "", $1) }
    }

    /// The name to show in a diagram, such as `n3`. If several members have this name, `n3:52db`, with the beginning of
    /// the ID.
    package subscript(member: MemberID) -> String {
        if member == .none { return "no member" }
        guard let name = names[member] else { return "\(member)" }
        let id = shared.contains(name) ? ":\("\(member)".prefix(4))" : ""
        return Typography.printable(name) + id
    }

    /// Host names without their domain, if that keeps them distinct.
    var withoutDomains: MemberNames {
        var short = self
        short.names = names.mapValues { $0.count > 16 ? String($0.prefix { $0 != "." }) : $0 }
        return Set(short.names.values).count == Set(names.values).count ? short : self
    }

    /// Finds members by their name or ID, as given in a filter.
    package func members(called text: String) -> [MemberID] {
        members.filter { names[$0] == text || self[$0] == text || "\($0)" == text }
    }

    /// Several names, separated by spaces.
    func list(_ members: [MemberID]) -> String { members.map { self[$0] }.joined(separator: " ") }

    /// The same in the order of the columns.
    func sortedList(_ some: [MemberID]) -> String {
        list(members.filter(some.contains) + some.filter { !members.contains($0) })
    }

    /// A CSS class for the elements of a member: its name in letters, digits and underscores.
    func laneClass(_ member: MemberID) -> String {
        let name = self[member].lowercased()
        return "lane-" + name.map { $0.isASCII && ($0.isLetter || $0.isNumber) ? String($0) : "_" }.joined()
    }
}
