// RichText.swift: styled text for a canvas.
//
// A label can have several lines, and mix colors, font sizes and bold text within a line. It also estimates its own
// width and height, because diagrams have to lay out their labels before Graphviz renders them.
//
// READ NEXT  ShapeStyles.swift

/// A piece of text in one style.
struct TextRun: Hashable, Sendable {
    var text: String
    /// Nil to inherit the color of the enclosing `RichText`.
    var color: Color?
    var isBold: Bool
    /// The font size in points, or nil to inherit it.
    var size: Double?

    init(_ text: String, color: Color? = nil, isBold: Bool = false, size: Double? = nil) {
        self.text = text
        self.color = color
        self.isBold = isBold
        self.size = size
    }
}

/// Lines of text, each made of runs.
package struct RichText: Hashable, Sendable {
    /// In points. CanvasDOT.swift declares the same default to Graphviz.
    package static let defaultFontSize = 9.0
    /// A line's height as a multiple of its font size.
    static let lineHeightFactor = 1.2

    var lines: [[TextRun]]
    /// The font size in points, for runs that don't set their own.
    var size = RichText.defaultFontSize
    /// The color of runs that don't set their own.
    var color = Palette.text
    var isMonospaced = false

    /// The text without its styles.
    var plain: String { lines.map { runs in runs.map(\.text).joined() }.joined(separator: "\n") }

    var isEmpty: Bool { lines.allSatisfy { runs in runs.allSatisfy(\.text.isEmpty) } }

    /// The estimated width of the widest line, in points.
    var width: Double { lines.map(lineWidth).max() ?? 0 }

    /// The estimated height of all lines together, in points.
    var height: Double { lines.reduce(0) { total, runs in total + lineHeight(runs) } }

    private func lineWidth(_ runs: [TextRun]) -> Double {
        runs.reduce(0) { total, run in
            let size = run.size ?? size
            if isMonospaced { return total + Double(run.text.count) * size * Typography.monospacedWidth }
            return total + Typography.width(run.text, size: size, isBold: run.isBold)
        }
    }

    private func lineHeight(_ runs: [TextRun]) -> Double {
        let fontSizes = runs.map { $0.size ?? size }
        return (fontSizes.max() ?? size) * Self.lineHeightFactor
    }
}

extension RichText: ExpressibleByStringLiteral {
    /// Creates text in a single style. `\n` starts a new line.
    package init(_ text: String, size: Double = defaultFontSize, color: Color = Palette.text, isBold: Bool = false) {
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        self.init(lines: lines.map { [TextRun(String($0), isBold: isBold)] }, size: size, color: color)
    }

    /// Creates text in the default size and color.
    package init(stringLiteral text: String) { self.init(text) }
}
