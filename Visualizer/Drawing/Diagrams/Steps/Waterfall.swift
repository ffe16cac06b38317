// Waterfall.swift: where the time of a request went, as a waterfall diagram.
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
// READ NEXT  Canvas.swift

import Identifiers
import Trace
package import TraceModel

/// One part of the total time.
package struct WaterfallSegment: Hashable, Sendable {
    package let name: String
    package let nanoseconds: Int64
    let style: BoxStyle
    package var textColor: TextColor { style.terminalColor }
}

/// Consecutive parts of the time that a request took.
package struct Waterfall: Hashable, Sendable {
    package private(set) var segments: [WaterfallSegment] = []
    private static let caption = "what the request waited for, to scale"

    /// The total time in nanoseconds.
    package var total: Int64 { segments.reduce(0) { $0 + $1.nanoseconds } }

    /// Only a damaged trace has a step of more than two years. The limit keeps `total` from overflowing.
    mutating func add(_ name: String, _ nanoseconds: Int64, _ look: BoxStyle) {
        segments.append(WaterfallSegment(name: name, nanoseconds: min(max(0, nanoseconds), 1 << 56), style: look))
    }

    /// A duration in a suitable unit: `7 µs`, `412 µs`, `1.43 ms`, `2.1 s`.
    package static func formatDuration(_ nanoseconds: Int64) -> String {
        switch nanoseconds {
        case ..<1000: "\(nanoseconds) ns"
        case ..<10_000: "\(Typography.decimal(Double(nanoseconds) / 1000, 1)) µs"
        case ..<1_000_000: "\((nanoseconds + 500) / 1000) µs"
        case ..<1_000_000_000: "\(Typography.decimal(Double(nanoseconds) / 1_000_000, 2)) ms"
        default: "\(Typography.decimal(Double(nanoseconds) / 1_000_000_000, 2)) s"
        }
    }

    /// Adds the waterfall to both forms of a diagram, on the canvas with its upper left corner at `corner`. Returns the
    /// y of its lower edge.
    func add(to canvas: inout Canvas, _ page: inout TextPage, at corner: Point, width: Double) -> Double {
        if total == 0 { return corner.y }
        lines(on: &page)
        let left = corner.x + 232
        let rowHeight = 15.0
        let space = max(120, width - 232)
        let bottom = corner.y + 20 + rowHeight * Double(segments.count)
        canvas.text(RichText(Self.caption, size: 10, isBold: true), at: Point(corner.x, corner.y + 6))
        for part in [0, 0.5, 1] {
            let x = left + space * part
            let line = ArrowStyle(color: Palette.gridLine, width: 0.6, stroke: .dotted, head: .none)
            canvas.arrow(from: Point(x, corner.y + 16), to: Point(x, bottom), line)
        }
        var (start, y): (Int64, Double) = (0, corner.y + 20 + rowHeight / 2)
        for stretch in segments {
            let from = left + space * Double(start) / Double(total)
            let length = max(1.2, space * Double(stretch.nanoseconds) / Double(total))
            let number = Self.formatDuration(stretch.nanoseconds)
            canvas.text(RichText(stretch.name), at: Point(corner.x, y))
            canvas.text(RichText(number, isBold: true), at: Point(left - 10, y), .right)
            canvas.box(
                at: Point(from + length / 2, y), width: length, height: rowHeight - 4, stretch.style,
                tooltip: "\(stretch.name): \(number)", classes: "stretch")
            start += stretch.nanoseconds
            y += rowHeight
        }
        canvas.text(RichText("total", color: Palette.muted), at: Point(corner.x, y + 2))
        canvas.text(RichText(Self.formatDuration(total), isBold: true), at: Point(left - 10, y + 2), .right)
        return y + rowHeight
    }

    private func lines(on page: inout TextPage) {
        page.line()
        page.paragraph(Self.caption, .bold)
        let names = min(34, max(16, page.width / 3))
        let space = max(10, page.width - names - 14)
        func row(_ name: String, _ ink: TextColor, _ nanoseconds: Int64, _ bar: TextSpan) {
            let number = Self.formatDuration(nanoseconds)
            let padding = String(repeating: " ", count: max(0, 10 - number.count))
            page.line([TextSpan(TextPage.fitted(name, names), ink), TextSpan("\(padding)\(number)  ", .bold), bar])
        }
        var start: Int64 = 0
        for stretch in segments {
            let from = Int(Double(start) / Double(total) * Double(space))
            let length = max(1, Int((Double(stretch.nanoseconds) / Double(total) * Double(space)).rounded()))
            let bar = String(repeating: " ", count: min(from, space - 1)) + String(repeating: "█", count: length)
            row(
                stretch.name, .plain, stretch.nanoseconds,
                TextSpan(String(bar.prefix(space)), stretch.style.terminalColor))
            start += stretch.nanoseconds
        }
        row("total", .muted, total, TextSpan(""))
    }
}

extension Waterfall {
    /// Where the time of a write went. Empty if the trace has no times, or no reply.
    package init(_ path: WritePath, in history: CausalHistory, _ names: MemberNames) {
        guard path.replied != nil || path.rejected != nil else { return }
        var watch = Stopwatch(history: history, measured: path.received)
        if path.rejected != nil {
            watch.add("check, reject", upTo: path.rejected, Palette.busy)
        } else {
            watch.add("check, batch, propose", upTo: path.proposed, Palette.busy)
            if let follower = path.decidingFollower {
                watch.add("send to the follower", upTo: follower.sent, Palette.busy)
                watch.measure(follower, named: names[follower.member])
            } else {
                watch.add("pass to the WAL writer", upTo: path.issued, Palette.busy)
                watch.measureOwnLog(path)
            }
            watch.add("commit", upTo: path.committed, Palette.busy)
            watch.add(
                path.index == .zero ? "leader: commit; here: apply" : "apply", upTo: path.applied, Palette.applying)
            watch.add("reply", upTo: path.replied, Palette.busy)
        }
        watch.add("send the response", upTo: path.flushed, Palette.busy)
        self = watch.waterfall
    }

    package init(_ path: ReadPath, in history: CausalHistory) {
        guard let end = path.replied ?? path.rejected else { return }
        var watch = Stopwatch(history: history, measured: path.received)
        if path.queued != nil {
            watch.add("wait for the batch", upTo: path.requested ?? path.queued, Palette.busy)
            watch.add("get the read index", upTo: path.indexKnown ?? path.rejected, Palette.waiting)
            watch.add("wait until it is applied", upTo: path.caughtUp, Palette.waiting)
        }
        watch.add(path.rejected == nil ? "read and reply" : "check, reject", upTo: end, Palette.reading)
        watch.add("send the response", upTo: path.flushed, Palette.busy)
        self = watch.waterfall
    }
}

private struct Stopwatch {
    let history: CausalHistory
    /// The event at which the last part ended.
    var measured: Int
    var waterfall = Waterfall()

    /// Adds the time from the end of the last part to an event of this member.
    mutating func add(_ name: String, upTo event: Int?, _ look: BoxStyle) {
        guard let event, event > measured, let nanoseconds = history.elapsed(from: measured, to: event) else { return }
        waterfall.add(name, nanoseconds, look)
        measured = event
    }

    /// Divides the time of the log write into the sync, as measured by the writer, and everything else.
    mutating func measureOwnLog(_ path: WritePath) {
        guard let synced = path.synced, synced > measured, let all = history.elapsed(from: measured, to: synced) else {
            return
        }
        let sync = min(all, history.syncTime(at: synced))
        if sync == 0 { return add("WAL: write + fsync", upTo: synced, Palette.syncing) }
        waterfall.add("WAL: wait and write", all - sync, Palette.idle)
        waterfall.add("WAL: fsync", sync, Palette.syncing)
        measured = synced
    }

    /// The time in the network is the round trip as the leader measured it, minus what the follower measured for its part.
    mutating func measure(_ follower: FollowerPath, named name: String) {
        guard let replyReceived = follower.replyReceived,
            let roundTrip = history.elapsed(from: follower.sent, to: replyReceived),
            let there = history.elapsed(from: follower.received, to: follower.acknowledgmentSent)
        else { return }
        if history.isInferred(follower.member) {
            waterfall.add("\(name) and the network", roundTrip, Palette.syncing)
            measured = replyReceived
            return
        }
        let disk = min(there, history.elapsed(from: follower.issued, to: follower.synced) ?? 0)
        // The follower's clock may run slightly faster than the leader's. Its part must not exceed the round trip.
        let inside = min(there, roundTrip)
        waterfall.add("network round trip to \(name)", roundTrip - inside, Palette.idle)
        waterfall.add("\(name): WAL write + fsync", min(disk, inside), Palette.syncing)
        waterfall.add("\(name): everything else", inside - min(disk, inside), Palette.busy)
        measured = replyReceived
    }
}
