// StoryDiagram.swift: a story as a sequence diagram, with one row for each step.
//
//     kubectl   controller     etcd
//        ●-----------------> ( 281 )   kubectl creates Deployment web
//                  ┃<- - - - - '           a watch event
//                  ○-------> ( 282 )   the Deployment controller creates ReplicaSet web-65d8
//
// A THREAD is the bar from a watch event down to the writes that it led to. Threads that overlap in one lane are drawn
// side by side. All elements of a step have a CSS class with its number, by which the page finds them.
//
// READ NEXT  PodColumn.swift

package import Diagrams

extension Story {
    package var diagram: Canvas { StoryDiagram(self).canvas }
}

struct StoryDiagram {
    private struct Thread {
        let lane: Int
        /// The step at which it begins, and the steps that it leads to.
        let start: Int
        var ends: [Int]
        /// For the copy of a writer in a conflict, its resourceVersion. Nil for a watch event.
        let version: Int?
        var slot = 0
    }

    private let story: Story
    private(set) var canvas: Canvas
    private var threads: [Thread] = []
    private let pods: PodColumn
    /// The upper edge of each row, and the lower edge of the last.
    private var tops = [Canvas.top + 48]

    private static let sentenceWidth = 400.0
    private static let fontSize = 10.0
    private static let lineHeight = 12.5
    private var laneWidth: Double { story.lanes.count < 4 ? 84 : 62 }
    private var pillWidth: Double {
        max(32, Typography.width("\(story.steps.last?.write.revision ?? 0)", size: 10) + 14)
    }
    private var etcdX: Double { laneWidth * Double(story.lanes.count) + 44 }
    private var sentenceX: Double { etcdX + max(26, pillWidth / 2 + 8) }
    private var width: Double { sentenceX + Self.sentenceWidth + 10 + pods.width }

    init(_ story: Story) {
        self.story = story
        pods = PodColumn(story.steps)
        let about = story.steps.prefix(40).map { "\($0.revision.map { "\($0)" } ?? "Refused"): \($0.sentence)." }
        canvas = Canvas(title: story.title, subtitle: Story.subtitle, about: about.joined(separator: " "))
        for step in story.steps {
            let lines = Self.lines(of: step)
            tops.append(tops[tops.count - 1] + 9 + Self.lineHeight * Double(lines.count) + (lines.count > 1 ? 2 : 0))
        }
        findThreads()
        drawLanes()
        for thread in threads { draw(thread) }
        for index in story.steps.indices { drawStep(index) }
        drawLegend()
    }

    // MARK: Layout

    private static func lines(of step: StoryStep) -> [RichText] {
        let color =
            step.revision == nil ? Palette.failureText : step.isControllerStatusUpdate ? Palette.faint : Palette.text
        let isBold = step.isCommand || step.revision == nil
        func wrapped(_ text: String, size: Double, color: Color, isBold: Bool) -> [RichText] {
            Typography.wrapped(text, width: sentenceWidth, size: size, isBold: isBold).map {
                let line = Typography.fitted($0, width: sentenceWidth, size: size, isBold: isBold)
                return RichText(line, size: size, color: color, isBold: isBold)
            }
        }
        return wrapped(step.sentence, size: fontSize, color: color, isBold: isBold)
            + (step.detail.map { wrapped($0, size: 9, color: Palette.muted, isBold: false) } ?? [])
    }

    /// The height of the first line of a step.
    private func y(_ step: Int) -> Double { tops[step] + 11 }

    private func x(lane: Int, slot: Int = 0) -> Double { laneWidth * (Double(lane) + 0.5) + 8 * Double(slot % 5) }

    private mutating func findThreads() {
        for (index, step) in story.steps.enumerated() {
            guard let start = step.readStep ?? story.triggerStep(of: step) else { continue }
            let lane = story.lane(of: step)
            let version = step.readStep == nil ? nil : step.heldVersion
            if let same = threads.firstIndex(where: { ($0.lane, $0.start, $0.version) == (lane, start, version) }) {
                threads[same].ends.append(index)
            } else {
                threads.append(Thread(lane: lane, start: start, ends: [index], version: version))
            }
        }
        threads.sort { $0.start < $1.start }
        for (index, thread) in threads.enumerated() {
            let overlapping = threads[..<index].filter { $0.lane == thread.lane && $0.ends.last! > thread.start }
            threads[index].slot = (0...).first { slot in !overlapping.contains { $0.slot == slot } }!
        }
    }

    private func colors(ofLane lane: Int) -> (ink: Color, ground: Color) {
        switch story.ink(ofLane: lane) {
        case .entry:
            let earlier = (0..<lane).count { story.ink(ofLane: $0) == .entry }
            return earlier % 2 == 0 ? (Palette.entry, Palette.entryBackground) : (Palette.read, Palette.tint(3).ground)
        case .vote: return (Palette.vote, Palette.tint(2).ground)
        case .success: return (Palette.successText, Palette.tint(0).ground)
        default: return (Palette.text, Color("#E4E4E4"))
        }
    }

    // MARK: Drawing

    private mutating func line(_ from: Point, _ to: Point, _ look: ArrowStyle, classes: String = "") {
        let start = canvas.addAnchor(at: from)
        canvas.arrow(from: start, to: canvas.addAnchor(at: to), look, classes: classes)
    }

    private mutating func drawLanes() {
        let top = Canvas.top + 22
        let bottom = tops[tops.count - 1]
        func head(_ name: String, x: Double, width: Double, _ colors: (ink: Color, ground: Color), text: Color) {
            line(Point(x, top + 15), Point(x, bottom), ArrowStyle(color: Color("#DDDDDD"), width: 1, head: .none))
            let lines = name.split(separator: " ", maxSplits: 1).map {
                Typography.fitted(String($0), width: width - 4, size: 8.5, isBold: true)
            }
            let words = RichText(lines.joined(separator: "\n"), size: 8.5, color: text, isBold: true)
            let look = BoxStyle.rounded(fill: colors.ground, line: colors.ink)
            canvas.box(at: Point(x, top), width: width, height: 30, look, words: words, tooltip: name, classes: "lane")
        }
        for (lane, name) in story.lanes.enumerated() {
            let name = Typography.printable(name.prefix(60))
            head(name, x: x(lane: lane), width: laneWidth - 3, colors(ofLane: lane), text: Palette.text)
        }
        head("etcd revision", x: etcdX, width: 48, (Palette.text, Palette.text), text: Palette.white)
        let hint = "Every arrow passes through the API server, the only client of etcd."
        canvas.text(RichText(hint, color: Palette.faint), at: Point(sentenceX + 6, top), classes: "lane")
        pods.drawHeader(on: &canvas, at: Point(width - pods.width, top))
    }

    private mutating func draw(_ thread: Thread) {
        let x = x(lane: thread.lane, slot: thread.slot)
        let top = y(thread.start) + 7
        let bottom = y(thread.ends.last!)
        let colors = colors(ofLane: thread.lane)
        let classes = thread.ends.map { "to-\($0)" }.joined(separator: " ")
        let isMinor = thread.ends.allSatisfy { story.steps[$0].isControllerStatusUpdate }
        var look = Self.watchEvent(isMinor ? colors.ground : colors.ink)
        if let version = thread.version {
            look = Self.copy
            let label = RichText("has \(version)", size: 8.5, color: Palette.readText)
            canvas.text(label, at: Point(x + 5, top + 9), classes: classes)
        }
        line(Point(etcdX - pillWidth / 2 + 4, top), Point(x + 2, top), look, classes: classes)
        canvas.box(
            at: Point(x, (top + bottom) / 2 - 1), width: 4, height: bottom - top + 2,
            .square(fill: colors.ground, line: isMinor ? nil : colors.ink), classes: classes)
    }

    private static func watchEvent(_ color: Color) -> ArrowStyle {
        ArrowStyle(color: color, width: 0.9, stroke: .dashed, head: .vee)
    }

    private static let copy = ArrowStyle(color: Palette.read, width: 1.1, stroke: .dotted, head: .vee)

    private mutating func drawStep(_ index: Int) {
        let (step, y, classes) = (story.steps[index], y(index), "step-\(index)")
        let lane = story.lane(of: step)
        let colors = step.revision == nil ? (ink: Palette.failure, ground: Palette.white) : colors(ofLane: lane)
        let ground =
            step.revision == nil ? Palette.failureBackground : Color(step.isCommand ? "#0000000C" : "#FFFFFF01")
        canvas.box(
            at: Point(width / 2, (tops[index] + tops[index + 1]) / 2), width: width,
            height: tops[index + 1] - tops[index] - 1, .square(fill: ground, line: nil), isGround: true,
            classes: "row \(classes)")
        let position = Point(x(lane: lane, slot: threads.first { $0.ends.contains(index) }?.slot ?? 0), y)
        let marks: [Certainty: Mark] = [.recorded: .dot, .inferred: .ring, .unknown: .question]
        let tip = Typography.printable(step.writer.reason)
        canvas.mark(marks[step.writer.certainty]!, at: position, colors.ink, tooltip: tip, classes: classes)
        let end = Point(etcdX - (step.revision == nil ? 7 : pillWidth / 2), y)
        line(
            position, end, ArrowStyle(color: colors.ink, width: step.isControllerStatusUpdate ? 0.6 : 1.5),
            classes: classes)
        if let revision = step.revision {
            let words = RichText(
                "\(revision)", color: step.isControllerStatusUpdate ? Palette.muted : Palette.text,
                isBold: !step.isControllerStatusUpdate)
            let look = BoxStyle.rounded(
                fill: step.isControllerStatusUpdate ? Palette.white : colors.ground, line: colors.ink)
            canvas.box(at: Point(etcdX, y), width: pillWidth, height: 16, look, words: words, classes: classes)
        } else {
            canvas.mark(.cross, at: Point(etcdX, y), Palette.failure, classes: classes)
        }
        for (number, words) in Self.lines(of: step).enumerated() {
            canvas.text(words, at: Point(sentenceX, y + Self.lineHeight * Double(number)), classes: classes)
        }
        pods.draw(step: index, on: &canvas, at: Point(width - pods.width, y))
    }

    private mutating func drawLegend() {
        var items: [LegendItem] = [.arrow(ArrowStyle(color: Palette.text, width: 1.5), "a write")]
        if threads.contains(where: { $0.version == nil }) {
            items.append(.arrow(Self.watchEvent(Palette.text), "the watch event that led to a write (inferred)"))
        }
        if threads.contains(where: { $0.version != nil }) {
            items.append(.arrow(Self.copy, "the writer has a copy with this resourceVersion"))
        }
        let marks: [(Certainty, Mark)] = [(.recorded, .dot), (.inferred, .ring), (.unknown, .question)]
        for (certainty, mark) in marks where story.steps.contains(where: { $0.writer.certainty == certainty }) {
            items.append(.mark(mark, Palette.text, "writer \(certainty.rawValue)"))
        }
        var y = canvas.legend(items, at: Point(0, tops[tops.count - 1] + 8), width: width)
        y = pods.drawLegend(on: &canvas, at: Point(0, y))
        for line in story.notes.flatMap({ Typography.wrapped($0, width: width, size: 8.5) }) {
            canvas.text(RichText(line, size: 8.5, color: Palette.faint), at: Point(0, y + 6), classes: "remark")
            y += 12
        }
    }
}
