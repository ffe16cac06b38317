// IncidentPicture.swift: the explanation as a timeline of all members.
//
//     m1  ======leader======|--no leader--|..follower..        a bar for each role that the member logged
//                    (1)  (3)                                  the evidence, with the numbers of the text
//
// A log that is silent proves nothing, so a bar ends with the last line of its process, and a thin line continues it.

package import Diagrams
import Evidence

private struct IncidentPicture {
    let diagnosis: Diagnosis
    let start: Double
    let end: Double
    var canvas: Canvas
    var y = Canvas.top + 10
    static let (left, width) = (110.0, 700.0)

    func x(_ time: Double) -> Double { Self.left + Self.width * min(1, max(0, (time - start) / (end - start))) }

    mutating func bar(from: Double, to: Double, _ look: BoxLook, _ name: String) {
        let (left, right) = (x(from), x(to))
        guard to > start, from < end else { return }
        canvas.box(at: Point((left + right) / 2, y), width: max(right - left, 2), height: 14, look, tooltip: name)
    }

    mutating func axis() {
        for step in 0...5 {
            let time = start + (end - start) * Double(step) / 5
            canvas.text(Words(Timestamp(seconds: time).clock, color: Palette.quiet), at: Point(x(time), y), .center)
        }
        y += 26
    }

    mutating func lane(_ member: String, clues: [(number: Int, facts: [Fact])]) {
        let name = Lettering.fitted(Lettering.printable(member), width: Self.left - 14, size: 11, isBold: true)
        canvas.text(Words(name, size: 11, isBold: true), at: Point(0, y))
        canvas.box(at: Point(Self.left + Self.width / 2, y), width: Self.width, height: 1, Palette.idle, isGround: true)
        for run in diagnosis.evidence.runs where run.member == member && run.end > start && run.start < end {
            var (since, role) = (run.start, run[.launched].isEmpty ? nil : Self.roles[2])
            for fact in run.facts(of: [.leaderSeen, .leaderLost, .campaign]) {
                let next = Self.roles[fact.kind != .leaderSeen ? 2 : fact.peer == run.id ? 0 : 1]
                if next.name == role?.name { continue }
                if let role { bar(from: since, to: fact.time, role.look, role.name) }
                (since, role) = (fact.time, next)
            }
            if let role { bar(from: since, to: run.end, role.look, role.name) }
            if run.failure != nil || !run[.stopping].isEmpty, run.end <= end {
                canvas.mark(.cross, at: Point(x(run.end), y), Palette.failureInk, tooltip: "the process ended")
            }
        }
        y += 6
        for (number, facts) in clues {
            y += 14
            // Facts that would be drawn on the same spot are drawn once.
            for burst in facts.between(start, end).bursts(gap: (end - start) / 200) {
                let (left, right) = (x(burst[0].time), x(burst[burst.count - 1].time))
                let tip = Lettering.printable(burst[0].quote)
                canvas.box(
                    at: Point((left + right) / 2, y), width: right - left + 4, height: 7, Palette.reading, tooltip: tip)
            }
            canvas.text(
                Words("[\(number)]", color: Palette.readInk, isBold: true), at: Point(x(facts[0].time) - 5, y), .right)
        }
        y += 26
    }

    static let roles: [(name: String, look: BoxLook)] = [
        ("leader", Palette.leader), ("follower", Palette.follower), ("no leader", Palette.candidate),
    ]

    mutating func legend() {
        for (index, role) in Self.roles.enumerated() {
            let left = Self.left + 100 * Double(index)
            canvas.box(at: Point(left + 10, y), width: 20, height: 10, role.look)
            canvas.text(Words(role.name), at: Point(left + 24, y))
        }
        canvas.mark(.cross, at: Point(Self.left + 310, y), Palette.failureInk)
        canvas.text("process ended", at: Point(Self.left + 320, y))
        canvas.box(at: Point(Self.left + 430, y), width: 20, height: 1, Palette.idle)
        canvas.text("nothing logged", at: Point(Self.left + 444, y))
        y += 26
    }

    mutating func write(_ text: String, size: Double = 9, color: Color = Palette.text) {
        for line in TextPage.wrapped(Lettering.printable(text), width: Int(1400 / size)) {
            canvas.text(Words(line, size: size, color: color), at: Point(0, y))
            y += size * 1.4
        }
        y += 3
    }
}

extension Diagnosis {
    package var picture: Canvas {
        let clues = findings.flatMap(\.clues).enumerated().map { (number: $0 + 1, facts: $1) }
        let cited = clues.flatMap { [$0.facts[0].time, $0.facts[$0.facts.count - 1].time] }.filter { $0 > 0 }
        let logged = evidence.runs.flatMap { [$0.start, $0.end] }.filter { $0 > 0 }
        // In a long log, only the minute before and after the evidence is drawn.
        let start = max(cited.min().map { $0 - 60 } ?? 0, (logged + cited).min() ?? 0)
        let end = max(start + 1, min(cited.max().map { $0 + 60 } ?? .infinity, (logged + cited).max() ?? 0))
        let story = findings.first?.story ?? routine
        let subtitle =
            start > 0
            ? "Time runs to the right, in UTC, on \(Timestamp(seconds: start).day)." : "The sources have no times."
        var picture = IncidentPicture(
            diagnosis: self, start: start, end: end, canvas: Canvas(title: title, subtitle: subtitle, about: story))
        if start > 0 {
            picture.axis()
            let timed = clues.map { ($0.number, $0.facts.filter { $0.time > 0 }.sortedByTime) }
            for member in Set(evidence.members + timed.flatMap(\.1.members)).sorted() {
                picture.lane(
                    member.isEmpty ? "client" : member,
                    clues: timed.map { ($0, $1.of(member)) }.filter { !$0.1.isEmpty })
            }
            picture.legend()
        }
        picture.write(story, size: 11)
        for (number, facts) in clues {
            picture.write("[\(number)] \(facts[0].quote.cut(to: 140))", color: Palette.quiet)
        }
        return picture.canvas
    }
}
