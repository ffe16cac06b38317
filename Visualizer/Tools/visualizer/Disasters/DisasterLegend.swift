// DisasterLegend.swift: draws the legend at the bottom of a `DisasterDiagram`.
//
// The legend always explains the role colors and the common kinds of log entry. Rarer ones, such as snapshots, are only
// listed if the diagram contains one. Each item is a sample followed by a label. Items flow from left to right and wrap
// onto new lines. All lengths are in points.

import Disasters
import Drawing

/// Draws legend items one after another, keeping track of where the next one goes.
struct DisasterLegend {
    private static let topMargin = 18.0
    private static let leftMargin = 4.0
    private static let lineHeight = 28.0
    private static let fontSize = 9.0
    private static let sampleWidth = 20.0
    private static let roleSampleHeight = 14.0
    /// The distance from an item's left edge to its label.
    private static let labelOffset = 24.0
    private static let itemGap = 18.0
    /// We wrap when less than this is left on the line, instead of measuring the next item.
    private static let reservedItemWidth = 190.0
    private static let sampleTerm: UInt64 = 2

    private let width: Double
    /// The next item's left edge and vertical center.
    private var x = leftMargin
    private var y: Double

    init(top: Double, width: Double) {
        self.width = width
        y = top + Self.topMargin
    }

    /// Draws the legend for a diagram that contains `entries`.
    mutating func draw(explaining entries: [DisasterReport.EntryBox], on canvas: inout Canvas) {
        let roles: [DisasterReport.MemberCard.Role] = [.leader, .candidate, .follower]
        for role in roles {
            canvas.box(at: sampleCenter, width: Self.sampleWidth, height: Self.roleSampleHeight, role.cardStyle)
            finishItem(label: role.rawValue, on: &canvas)
        }

        let put = DisasterReport.Content.put(key: "x")
        drawItem(sample(put), label: "put x, written in term \(Self.sampleTerm); each term has a color", on: &canvas)
        drawItem(sample(put, isCommitted: true), label: "committed, according to this member", on: &canvas)
        if entries.contains(where: { !$0.isDurable }) {
            drawItem(sample(put, isDurable: false), label: "white: not on disk", on: &canvas)
        }
        drawItem(sample(.empty), label: "empty entry; a new leader starts with one", on: &canvas)

        // For each rarer kind of entry, use its first occurrence as the sample.
        var drawnLabels: Set<String> = []
        for entry in entries {
            guard let label = Self.label(for: entry.content), drawnLabels.insert(label).inserted else { continue }
            drawItem(entry, label: label, on: &canvas)
        }
    }

    /// Returns the label for a rare kind of entry, or nil for the kinds that every legend explains.
    private static func label(for content: DisasterReport.Content) -> String? {
        switch content {
        case .empty, .put: nil
        case .leaseGrant: "a lease"
        case .leaseRevocation: "its revocation"
        case .addition(let member): "add \(member)"
        case .removal(let member): "remove \(member)"
        case .jointChange: "a joint change of several members at once"
        case .snapshot: "a snapshot with these keys"
        }
    }

    private func sample(
        _ content: DisasterReport.Content, isCommitted: Bool = false, isDurable: Bool = true
    ) -> DisasterReport.EntryBox {
        DisasterReport.EntryBox(content: content, term: Self.sampleTerm, isCommitted: isCommitted, isDurable: isDurable)
    }

    private var sampleCenter: Point { Point(x + Self.sampleWidth / 2, y) }

    private mutating func drawItem(_ entry: DisasterReport.EntryBox, label: String, on canvas: inout Canvas) {
        DisasterLogCard.drawEntry(entry, at: sampleCenter, on: &canvas)
        finishItem(label: label, on: &canvas)
    }

    /// Labels the sample that was just drawn, and moves to the next item's position.
    private mutating func finishItem(label: String, on canvas: inout Canvas) {
        canvas.text(RichText(label, size: Self.fontSize, color: Palette.muted), at: Point(x + Self.labelOffset, y))
        x += Self.labelOffset + Self.itemGap + Typography.width(label, size: Self.fontSize)
        if x > width - Self.reservedItemWidth {
            x = Self.leftMargin
            y += Self.lineHeight
        }
    }
}
