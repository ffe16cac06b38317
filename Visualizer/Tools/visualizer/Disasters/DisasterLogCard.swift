// DisasterLogCard.swift: draws one member's Raft log in a `DisasterDiagram`.
//
// A log is a row of small boxes, one per entry, on a card whose color shows the member's role. Each box gives the
// entry's key and term, and its style shows whether the entry is committed and on disk. All lengths are in points.
//
// READ NEXT  DisasterLegend.swift

import Disasters
import Drawing

/// A member's log, positioned on the canvas.
struct DisasterLogCard {
    enum Side { case left, right }

    /// The distance between the centers of neighboring entries.
    static let entryPitch = 23.0
    private static let entryWidth = 21.0
    private static let entryHeight = 24.0
    private static let height = 30.0
    private static let minWidth = 34.0
    /// How much wider the card is than its entries.
    private static let padding = 7.0
    private static let fontSize = 9.0
    private static let smallFontSize = 7.5
    /// An entry with a longer line than this uses the small font, so that the text fits in its box.
    private static let maxFullSizeCharacters = 3

    let member: DisasterReport.MemberCard
    let center: Point

    private var width: Double { max(Self.minWidth, Double(member.log.count) * Self.entryPitch + Self.padding) }

    /// Returns the point that's `gap` outside the middle of the card's left or right edge.
    func point(beside side: Side, gap: Double) -> Point {
        let distance = width / 2 + gap
        return Point(side == .left ? center.x - distance : center.x + distance, center.y)
    }

    func draw(on canvas: inout Canvas) {
        canvas.box(at: center, width: width, height: Self.height, member.role.cardStyle, label: placeholder)

        let middlePosition = Double(member.log.count - 1) / 2
        for (position, entry) in member.log.enumerated() {
            let x = center.x + (Double(position) - middlePosition) * Self.entryPitch
            Self.drawEntry(entry, at: Point(x, center.y), on: &canvas)
        }
    }

    /// The text to show instead of an empty log. Nil if there are entries.
    private var placeholder: RichText? {
        guard member.log.isEmpty else { return nil }
        return RichText(member.role.isRunning ? "no entry" : "gone", size: Self.smallFontSize, color: Palette.text)
    }

    /// Draws a single entry's box, on a card or in the legend.
    static func drawEntry(_ entry: DisasterReport.EntryBox, at center: Point, on canvas: inout Canvas) {
        let style = Palette.entry(ofTerm: entry.term ?? 0, isCommitted: entry.isCommitted, isDurable: entry.isDurable)
        let hasLongLine = entry.lines.contains { $0.count > maxFullSizeCharacters }
        let size = hasLongLine ? smallFontSize : fontSize
        let text = RichText(entry.lines.joined(separator: "\n"), size: size, isBold: !entry.label.isEmpty)
        canvas.box(at: center, width: entryWidth, height: entryHeight, style, label: text)
    }
}

extension DisasterReport.MemberCard.Role {
    var isRunning: Bool { self != .removed && self != .stopped }

    /// The style of the vertical bar in the member's lane.
    var barStyle: BoxStyle {
        switch self {
        case .leader: Palette.leader
        case .candidate: Palette.candidate
        case .follower: Palette.follower
        case .removed, .stopped: Palette.down
        }
    }

    /// The style of the card behind the member's log. A leader's card borrows a lighter green than its bar.
    var cardStyle: BoxStyle { self == .leader ? Palette.applying : barStyle }
}
