// Footnotes.swift: the notes below a diagram that say what's missing from it.
//
// A reader will assume that anything a diagram doesn't show didn't happen, so nothing may be left out silently. Code
// that filters out events counts them here. We also report the limits of the traces themselves, such as one that ends
// early because its member was killed. The canvas and the text form of a diagram get the same footnotes, but only the
// text goes on to give hints, which name the options that show more.
//
// READ NEXT  TextPage.swift

import History

/// Collects a diagram's footnotes while it's being built.
struct Footnotes: Sendable {
    struct Line {
        let text: String
        /// Whether the line reports a problem with the traces, and should be highlighted.
        var isProblem = false
    }

    private struct Omission {
        let noun: String
        var count: Int
    }

    /// Any further problems are only counted, so that they can't crowd out the diagram.
    private static let maxListedProblems = 6

    /// What the diagram leaves out, in the order it was first reported.
    private var omissions: [Omission] = []
    private var notes: [String] = []
    private let problems: TraceProblems
    /// See `Diagram.hints`.
    var hints: [String]

    /// Starts with notes about the run's other clusters, and about truncated, missing or otherwise incomplete traces.
    init(_ history: CausalHistory, _ names: MemberNames) {
        problems = history.problems
        notes = history.clusterNotes
        hints = [history.clusterHint].compactMap(\.self)

        // If we only loaded an excerpt, every trace ends early, so that isn't worth a note.
        for member in history.truncatedMembers where !history.isExcerpt {
            let reason =
                if history.hasCrashed(member) {
                    "it was killed before it wrote its last events"
                } else {
                    "members write their events with a short delay"
                }
            note("The trace of \(names[member]) ends early: \(reason).")
        }
        for boot in history.boots where boot.isInferred {
            let reason = history.isExcerpt ? "has no trace for this period" : history.missingTrace
            note("\(names[boot.member]) \(reason). Its activity is inferred from the other members' messages.")
        }
    }

    /// Records that `count` items weren't drawn. `noun` names them in the singular, as in "unselected event".
    mutating func omit(_ noun: String, _ count: Int = 1) {
        if count == 0 { return }
        if let index = omissions.firstIndex(where: { $0.noun == noun }) {
            omissions[index].count += count
        } else {
            omissions.append(Omission(noun: noun, count: count))
        }
    }

    /// Adds a sentence, unless it's already there.
    mutating func note(_ text: String) {
        if !notes.contains(text) { notes.append(text) }
    }

    /// The footnotes in display order: notes, omissions and then problems.
    var lines: [Line] {
        var lines = notes.map { Line(text: $0) }
        if !omissions.isEmpty {
            let counts = omissions.map { Typography.pluralized($0.count, $0.noun) }
            lines.append(Line(text: "Not drawn here: \(counts.joined(separator: ", "))."))
        }

        var listedProblems = Array(problems.list.prefix(Self.maxListedProblems))
        if problems.count > Self.maxListedProblems {
            listedProblems.append("and \(problems.count - Self.maxListedProblems) more problems")
        }
        for problem in listedProblems {
            lines.append(Line(text: "The traces are incomplete: \(problem).", isProblem: true))
        }
        return lines
    }
}

extension Diagram {
    private static let footnoteFontSize = 8.5
    private static let footnoteLineHeight = 12.0
    /// The number of characters at which footnotes wrap on the canvas.
    private static let footnoteColumns = 150

    /// Assembles a diagram and appends the footnotes to both of its forms. On the canvas, they start at y = `bottom`.
    init(
        _ canvas: Canvas, _ text: TextPage, _ footnotes: Footnotes, below bottom: Double, stating claims: [Claim] = []
    ) {
        self.canvas = canvas
        self.text = text
        self.claims = claims
        hints = footnotes.hints

        // If any message is drawn with a question mark, explain what that means.
        var footnotes = footnotes
        for case .message(.notRecorded, _) in claims {
            footnotes.note("?: the traces end before they show whether the message arrived.")
        }

        let lines = footnotes.lines
        appendToText(lines + hints.map { Footnotes.Line(text: $0) })
        appendToCanvas(lines, top: bottom)
    }

    private mutating func appendToText(_ footnotes: [Footnotes.Line]) {
        if !footnotes.isEmpty { text.line() }
        for footnote in footnotes {
            text.paragraph(footnote.text, footnote.isProblem ? .failure : .muted, indent: 2)
        }
    }

    private mutating func appendToCanvas(_ footnotes: [Footnotes.Line], top: Double) {
        var y = top
        for footnote in footnotes {
            let color = footnote.isProblem ? Palette.failure : Palette.faint
            for line in TextPage.wrapped(footnote.text, width: Self.footnoteColumns) {
                let label = RichText(line, size: Self.footnoteFontSize, color: color, isBold: footnote.isProblem)
                canvas.text(label, at: Point(0, y + Self.footnoteLineHeight / 2), classes: "remark")
                y += Self.footnoteLineHeight
            }
        }
    }
}
