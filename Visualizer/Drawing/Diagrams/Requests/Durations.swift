// Durations.swift: where the time of a request went, as a waterfall diagram.
//
//     check                 12 µs  █
//     wait for the log     110 µs   ███
//     sync of the log     1.40 ms      ██████████████████████████████████
//     apply                 30 µs                                        █
//                         -------
//                         1.55 ms
//
// Each part begins where the previous one ended, so their sum is the total time. The bars are drawn to scale. A part
// that is too short to be visible still has its number.
//
// CLOCKS. A duration is the difference of two times from the same member. Times of different members are never
// subtracted.
//
// READ NEXT  ReadPicture.swift

/// One part of the total time.
package struct Stretch: Hashable, Sendable {
    package let name: String
    package let nanoseconds: Int64
    let look: BoxLook
}

/// Consecutive parts of the time that a request took.
package struct Waterfall: Hashable, Sendable {
    package private(set) var stretches: [Stretch] = []

    /// The total time in nanoseconds.
    package var total: Int64 { stretches.reduce(0) { $0 + $1.nanoseconds } }

    /// Only a damaged trace has a step of more than two years. The limit keeps `total` from overflowing.
    mutating func add(_ name: String, _ nanoseconds: Int64, _ look: BoxLook) {
        stretches.append(Stretch(name: name, nanoseconds: min(max(0, nanoseconds), 1 << 56), look: look))
    }

    /// A duration in a suitable unit: `7 µs`, `412 µs`, `1.43 ms`, `2.1 s`.
    package static func spelled(_ nanoseconds: Int64) -> String {
        switch nanoseconds {
        case ..<1000: "\(nanoseconds) ns"
        case ..<10_000: "\(Lettering.decimal(Double(nanoseconds) / 1000, 1)) µs"
        case ..<1_000_000: "\((nanoseconds + 500) / 1000) µs"
        case ..<1_000_000_000: "\(Lettering.decimal(Double(nanoseconds) / 1_000_000, 2)) ms"
        default: "\(Lettering.decimal(Double(nanoseconds) / 1_000_000_000, 2)) s"
        }
    }

    /// Adds the waterfall to both forms of a picture, on the canvas with its upper left corner at `corner`. Returns the
    /// y of its lower edge. To compare two waterfalls, pass the longer total as `whole`; it is the duration of the full
    /// width.
    func add(
        to canvas: inout Canvas, _ page: inout TextPage, at corner: Point, width: Double, caption: String,
        whole: Int64 = 0
    ) -> Double {
        if total == 0 { return corner.y }
        lines(on: &page, caption: caption, whole: max(whole, total))
        return paint(on: &canvas, at: corner, width: width, caption: caption, whole: max(whole, total))
    }

    private func paint(
        on canvas: inout Canvas, at corner: Point, width: Double, caption: String, whole: Int64
    ) -> Double {
        let (left, rowHeight) = (corner.x + 232, 15.0)
        let space = max(120, width - 232)
        let bottom = corner.y + 20 + rowHeight * Double(stretches.count)
        canvas.text(Words(caption, size: 10, isBold: true), at: Point(corner.x, corner.y + 6))
        for part in [0, 0.5, 1] {
            let x = left + space * part
            let line = ArrowLook(color: Palette.rule, width: 0.6, stroke: .dotted, head: .none)
            canvas.arrow(from: Point(x, corner.y + 16), to: Point(x, bottom), line)
        }
        var (start, y): (Int64, Double) = (0, corner.y + 20 + rowHeight / 2)
        for stretch in stretches {
            let from = left + space * Double(start) / Double(whole)
            let length = max(1.2, space * Double(stretch.nanoseconds) / Double(whole))
            let number = Self.spelled(stretch.nanoseconds)
            canvas.text(Words(stretch.name), at: Point(corner.x, y))
            canvas.text(Words(number, isBold: true), at: Point(left - 10, y), .right)
            canvas.box(
                at: Point(from + length / 2, y), width: length, height: rowHeight - 4, stretch.look,
                tooltip: "\(stretch.name): \(number)", classes: "stretch")
            start += stretch.nanoseconds
            y += rowHeight
        }
        canvas.text(Words("total", color: Palette.quiet), at: Point(corner.x, y + 2))
        canvas.text(Words(Self.spelled(total), isBold: true), at: Point(left - 10, y + 2), .right)
        return y + rowHeight
    }

    private func lines(on page: inout TextPage, caption: String, whole: Int64) {
        page.line()
        page.paragraph(caption, .bold)
        let names = min(34, max(16, page.width / 3))
        let space = max(10, page.width - names - 14)
        func row(_ name: String, _ ink: TextInk, _ nanoseconds: Int64, _ bar: TextSpan) {
            let number = Self.spelled(nanoseconds)
            let padding = String(repeating: " ", count: max(0, 10 - number.count))
            page.line([TextSpan(TextPage.fitted(name, names), ink), TextSpan("\(padding)\(number)  ", .bold), bar])
        }
        var start: Int64 = 0
        for stretch in stretches {
            let from = Int(Double(start) / Double(whole) * Double(space))
            let length = max(1, Int((Double(stretch.nanoseconds) / Double(whole) * Double(space)).rounded()))
            let bar = String(repeating: " ", count: min(from, space - 1)) + String(repeating: "█", count: length)
            row(stretch.name, .plain, stretch.nanoseconds, TextSpan(String(bar.prefix(space)), stretch.look.ink))
            start += stretch.nanoseconds
        }
        row("total", .quiet, total, TextSpan(""))
    }
}
