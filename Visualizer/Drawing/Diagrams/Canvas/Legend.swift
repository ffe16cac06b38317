// Legend.swift: what is written below a diagram.
//
// A diagram must not hide anything silently, so code that filters or folds events counts them in `Footnotes`.
// The legend explains the symbols, and the footnotes list what was left out and which problems the traces have. The
// text form ends with the same footnotes.
//
// READ NEXT  TextPage.swift

import TraceModel

/// The notes below a diagram: what it leaves out, and what its traces lack.
struct Footnotes: Sendable {
    private var counts: [(what: String, count: Int)] = []
    private var hints: [String] = []
    private let problems: TraceProblems
    /// How many problems are listed. The others are only counted.
    private static let limit = 6
    private static let delay = "members write their events with a short delay"

    /// Begins with the problems found in the traces.
    init(_ history: CausalHistory, _ names: MemberNames? = nil) {
        problems = history.problems
        let names = names ?? MemberNames(history)
        // Of an excerpt, every trace ends early.
        for member in history.truncatedMembers where !history.isExcerpt {
            let reason = history.hasCrashed(member) ? "it was killed before it wrote its last events" : Self.delay
            hint("The trace of \(names[member]) ends early: \(reason).")
        }
        for lane in history.lanes where lane.isInferred {
            let reason = history.isExcerpt ? "has no trace for this period" : "recorded no trace"
            hint(
                "\(names[lane.member]) \(reason). Its activity is inferred from the other members' messages."
            )
        }
    }

    /// Counts something that was not drawn. `what` is a noun in the singular.
    mutating func omit(_ what: String, _ count: Int = 1) {
        if count == 0 { return }
        if let position = counts.firstIndex(where: { $0.what == what }) {
            counts[position].count += count
        } else {
            counts.append((what, count))
        }
    }

    /// Adds a sentence. Repeated sentences appear once.
    mutating func hint(_ text: String) { if !hints.contains(text) { hints.append(text) } }

    var lines: [(text: String, isProblem: Bool)] {
        let list = counts.map { Typography.pluralized($0.count, $0.what) }.joined(separator: ", ")
        let notes = hints + (list.isEmpty ? [] : ["Not drawn here: \(list)."])
        var found = Array(problems.list.prefix(Self.limit))
        if problems.count > Self.limit { found.append("and \(problems.count - Self.limit) more problems") }
        return notes.map { ($0, false) } + found.map { ("The traces are incomplete: \($0).", true) }
    }
}

extension Diagram {
    /// Ends both forms of a diagram with the same footnotes.
    init(
        _ canvas: Canvas, _ text: TextPage, _ footnotes: Footnotes, below bottom: Double, stating claims: [Claim] = []
    ) {
        self.canvas = canvas
        self.text = text
        self.claims = claims
        var footnotes = footnotes
        if claims.contains(where: { if case .message(.notRecorded, _) = $0 { true } else { false } }) {
            footnotes.hint("?: the traces end before they show whether the message arrived.")
        }
        if !footnotes.lines.isEmpty { self.text.line() }
        var y = bottom
        for line in footnotes.lines {
            self.text.paragraph(line.text, line.isProblem ? .failure : .muted, indent: 2)
            for piece in TextPage.wrapped(line.text, width: 150) {
                let color = line.isProblem ? Palette.failure : Palette.faint
                let words = RichText(piece, size: 8.5, color: color, isBold: line.isProblem)
                self.canvas.text(words, at: Point(0, y + 6), classes: "remark")
                y += 12
            }
        }
    }
}

/// One symbol with its explanation.
package enum LegendItem: Sendable {
    case bar(BoxStyle, String)
    case arrow(ArrowStyle, String)
    case mark(Mark, Color, String)
    case box(BoxStyle, RichText, String)

    fileprivate var label: String {
        switch self {
        case .bar(_, let label), .arrow(_, let label), .mark(_, _, let label), .box(_, _, let label): label
        }
    }
}

extension Canvas {
    /// Draws a legend in rows of at most `width` points. Returns the y below it.
    package mutating func legend(_ items: [LegendItem], at corner: Point, width: Double) -> Double {
        var x = corner.x
        var y = corner.y + 12
        for item in items {
            var sign = 24.0
            if case .box = item { sign = 46 }
            if case .arrow = item { sign = 34 }
            let needed = sign + 8 + Typography.width(item.label, size: 8.5) + 20
            if x > corner.x, x + needed > corner.x + width {
                x = corner.x
                y += 20
                if case .box = item { y += 14 }
            }
            switch item {
            case .bar(let look, _):
                box(at: Point(x + sign / 2, y), width: look.barWidth, height: 13, look)
            case .arrow(let look, _):
                arrow(from: Point(x, y), to: Point(x + sign, y), look)
            case .mark(let mark, let color, _): self.mark(mark, at: Point(x + sign / 2, y), color)
            case .box(let look, let words, _):
                box(at: Point(x + sign / 2, y), width: 44, height: 28, look, words: words)
            }
            text(RichText(item.label, size: 8.5, color: Palette.muted), at: Point(x + sign + 6, y), classes: "legend")
            x += needed
        }
        return y + 14
    }
}
