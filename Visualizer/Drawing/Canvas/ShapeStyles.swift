// ShapeStyles.swift: the types that describe how boxes and arrows are drawn.
//
// Every diagram is drawn both on a canvas and as terminal text. To keep the two consistent, a color or a box style also
// carries its terminal equivalent. Palette.swift has the actual values. All widths are in points.
//
// READ NEXT  Palette.swift

package struct Color: Hashable, Sendable {
    /// The color in Graphviz and SVG notation: `#RRGGBB`, or `#RRGGBBAA` if it's translucent.
    package let hex: String
    /// The terminal color with the same meaning.
    let terminalColor: TextColor

    package init(_ hex: String, _ terminalColor: TextColor = .plain) {
        self.hex = hex
        self.terminalColor = terminalColor
    }
}

/// A line pattern, by its name in Graphviz.
package enum Stroke: String, Hashable, Sendable {
    case solid
    case dashed
    case dotted
}

/// The appearance of a box, or of a bar: a long, thin box that shows a member's state over time.
package struct BoxStyle: Hashable, Sendable {
    /// Nil leaves the box transparent.
    var fill: Color?
    /// The outline's color, or nil for no outline.
    var line: Color?
    var stroke = Stroke.solid
    var lineWidth = 1.0
    var isRounded = false
    /// The thickness of a bar in this style. Ordinary boxes ignore it.
    var barWidth = 9.0
    /// The character that draws a bar in a terminal.
    var glyph: Character = "│"
    var terminalColor = TextColor.entry
    /// Whether the box shows state that wasn't recorded, but inferred from other members' traces. Such a box is drawn
    /// paler and with a dashed outline.
    private(set) var isInferred = false

    /// Returns a copy that's marked as inferred or as recorded.
    func drawn(isInferred: Bool) -> BoxStyle {
        var style = self
        style.isInferred = isInferred
        return style
    }

    package static func rounded(fill: Color, line: Color?, stroke: Stroke = .solid) -> BoxStyle {
        BoxStyle(fill: fill, line: line, stroke: stroke, isRounded: true)
    }

    package static func square(fill: Color, line: Color?, stroke: Stroke = .solid) -> BoxStyle {
        BoxStyle(fill: fill, line: line, stroke: stroke)
    }
}

/// An arrowhead, by its name in Graphviz.
package enum ArrowHead: String, Hashable, Sendable {
    /// A filled triangle, for a request.
    case normal
    /// An open V, for a response.
    case vee
    /// No head, for a plain line or a message that never arrived.
    case none
}

/// The appearance of an arrow or a line.
package struct ArrowStyle: Hashable, Sendable {
    private static let maxResponseWidth = 1.3
    private static let maxLostWidth = 1.5

    /// Also used for the arrow's label.
    var color: Color
    var width: Double
    var stroke: Stroke
    var head: ArrowHead

    package init(color: Color, width: Double, stroke: Stroke = .solid, head: ArrowHead = .normal) {
        self.color = color
        self.width = width
        self.stroke = stroke
        self.head = head
    }

    /// The style for a response to this kind of message: thin and dashed, with an open head. A dotted arrow, such as a
    /// heartbeat, gets a dotted response.
    package var reply: ArrowStyle {
        if stroke == .dotted { return ArrowStyle(color: color, width: 1, stroke: .dotted, head: .vee) }
        return ArrowStyle(color: color, width: min(width, Self.maxResponseWidth), stroke: .dashed, head: .vee)
    }

    /// The style to use instead if the traces don't show whether the message arrived.
    package var unconfirmed: ArrowStyle { ArrowStyle(color: Palette.muted, width: 1.1, stroke: .dotted, head: .none) }

    /// The style to use instead if the message was lost.
    package var lost: ArrowStyle {
        ArrowStyle(color: Palette.failure, width: min(width, Self.maxLostWidth), stroke: stroke, head: .none)
    }
}
