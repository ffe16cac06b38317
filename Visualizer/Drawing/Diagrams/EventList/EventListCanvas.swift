// EventListCanvas.swift: the event list as a drawing. Each member is a bar that shows its role, and each message is an arrow.
//
// This is the last file of the module. The program that uses it begins in visualizer/visualizer.swift.

import TraceModel

extension EventList {
    private static let pitch = 14.5

    private func x(_ lane: Int) -> Double { 78 * Double(lane + 1) }
    private func y(_ row: Int) -> Double { Canvas.top + 48 + Double(row) * Self.pitch }

    func canvas(_ title: String) -> (canvas: Canvas, bottom: Double) {
        var canvas = Canvas(
            title: title,
            subtitle: "one line = one event, causes above effects   ·   \(legendText)",
            about: "A timeline of \(names.list(members)) with \(lines.count) lines. "
                + lines.prefix(40).filter { $0.lane != nil }.map(\.text).joined(separator: "; ") + ".")
        for lane in members.indices { paintLane(lane, on: &canvas) }
        let left = x(members.count - 1) + 40
        for (row, line) in lines.enumerated() {
            paintEvent(line, at: y(row), on: &canvas)
            let words = RichText(line.text, size: line.lane == nil ? 8 : 9, color: line.color.canvasColor)
            canvas.text(words, at: Point(left, y(row)), classes: "note")
            // A separate text, because Graphviz draws a text in two styles slightly higher than its neighbors.
            canvas.text(
                RichText(line.collapsedNote, size: 8, color: Palette.faint), at: Point(left + words.width + 4, y(row)))
        }
        let bottom = canvas.legend(legend, at: Point(0, y(lines.count) + 4), width: left + 300)
        return (canvas, bottom + 2)
    }

    private func paintLane(_ lane: Int, on canvas: inout Canvas) {
        let name = names[members[lane]]
        canvas.box(
            at: Point(x(lane), Canvas.top + 15), width: 70, height: 30, Palette.laneHeader,
            words: RichText(Typography.shortened(name, limit: 12), size: 10, isBold: true), tooltip: name,
            classes: names.laneClass(members[lane]))
        var start = 0
        for end in lines.indices.map({ $0 + 1 })
        where end == lines.count || lines[end].laneStyles[lane] != lines[start].laneStyles[lane] {
            if let look = lines[start].laneStyles[lane] {
                let center = Point(x(lane), (y(start) + y(end - 1)) / 2)
                canvas.box(at: center, width: look.barWidth, height: y(end) - y(start), look, tooltip: name)
            }
            start = end
        }
    }

    private func paintEvent(_ line: Line, at y: Double, on canvas: inout Canvas) {
        guard let lane = line.lane else { return }
        canvas.text(RichText(timeLabel(line), size: 8, color: Palette.faint), at: Point(26, y), .right)
        guard let other = line.peerLane, var look = line.arrowStyle else {
            canvas.mark(line.glyph.mark, at: Point(x(lane), y), line.color.canvasColor, tooltip: line.text)
            return
        }
        let direction = other > lane ? 1.0 : -1
        let near = Point(x(lane) + direction * (line.laneStyles[lane]?.barWidth ?? 0) / 2, y)
        var far = Point(x(other) - direction * (line.laneStyles[other]?.barWidth ?? 0) / 2, y)
        if line.fate == .received {
            canvas.mark(.dot, at: far, look.color)
            return canvas.arrow(from: far, to: near, look, classes: "message")
        }
        far.x -= direction * 16
        look = line.fate == .notRecorded ? look.unconfirmed : look.lost
        canvas.mark(.dot, at: near, look.color)
        canvas.mark(line.fate == .notRecorded ? .question : .cross, at: far, look.color)
        canvas.arrow(from: near, to: far, look, classes: "message")
    }

    /// Only the signs that are drawn. An arrow needs no entry, because its words are next to it.
    private var legend: [LegendItem] {
        let looks = lines.flatMap(\.laneStyles).compactMap(\.self)
        let roles = [
            (Palette.leader, "leader"), (Palette.candidate, "candidate"), (Palette.preCandidate, "pre-candidate"),
            (Palette.follower, "follower"), (Palette.learner, "learner"), (Palette.down, "down"),
            (Palette.paused, "paused"),
        ]
        var items: [LegendItem] = roles.compactMap { role, name in
            looks.first { $0.glyph == role.glyph }.map { .bar($0.drawn(isInferred: false), name) }
        }
        if let look = looks.first(where: \.isInferred) {
            items.append(.bar(look, "dashed: recorded no trace, inferred"))
        }
        return items
    }
}
