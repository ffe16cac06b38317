// LabelPlacer.swift: finds room for labels between the arrows of a space-time diagram.
//
// Placement is greedy. The caller registers everything that's fixed, and then offers each label a few positions, most
// important label first. A label takes the first position at which it covers nothing, and becomes an obstacle itself.
//
// READ NEXT  LogFigure.swift

struct LabelPlacer {
    struct Area {
        let x: ClosedRange<Double>
        let y: ClosedRange<Double>

        init(center: Point, width: Double, height: Double) {
            x = (center.x - abs(width) / 2)...(center.x + abs(width) / 2)
            y = (center.y - abs(height) / 2)...(center.y + abs(height) / 2)
        }

        /// Whether a line that isn't horizontal passes through the area.
        fileprivate func isCrossed(from start: Point, to end: Point) -> Bool {
            let heights = min(start.y, end.y)...max(start.y, end.y)
            guard heights.overlaps(y), start.y != end.y else { return false }
            let shared = heights.clamped(to: y)
            let ends = [shared.lowerBound, shared.upperBound].map {
                start.x + (end.x - start.x) * ($0 - start.y) / (end.y - start.y)
            }
            return x.overlaps(min(ends[0], ends[1])...max(ends[0], ends[1]))
        }
    }

    let extent: ClosedRange<Double>
    var areas: [Area] = []
    var lines: [(from: Point, to: Point)] = []

    /// Returns the center that the label got, or nil if there's no room at any of them.
    mutating func place(_ label: RichText, at centers: [Point]) -> Point? {
        for center in centers {
            let area = Area(center: center, width: label.width * 1.04 + 2, height: label.height - 1)
            guard extent.contains(area.x.lowerBound), extent.contains(area.x.upperBound),
                !areas.contains(where: { $0.x.overlaps(area.x) && $0.y.overlaps(area.y) }),
                !lines.contains(where: { area.isCrossed(from: $0.from, to: $0.to) })
            else { continue }
            areas.append(area)
            return center
        }
        return nil
    }
}
