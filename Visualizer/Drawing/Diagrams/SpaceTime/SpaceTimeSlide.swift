// SpaceTimeSlide.swift: an episode as a space-time diagram, with time running to the right.
//
//     n2 follower  ----------------[ fsync 1.7 ms ]--------------------
//                   AppendEntries /                \ success
//     n1 LEADER    ============(1)=[ fsync 1 ms ]===(3)=====(4)========
//                            entry 5               commit   apply
//
// Anything that lasts is a bar: a role, a fault, an fsync or the client's wait. Anything that happens at an instant is
// a dot, which is numbered if it has a caption below the figure. A change of state only gets one if it explains the
// outcome, because the lanes already show it.
//
// This file divides up the slide, and SpaceTimeLanes.swift draws the figure in its middle.
//
// READ NEXT  SpaceTimeLanes.swift

import Identifiers
import Trace
import TraceModel

struct SpaceTimeSlide {
    private var page: SlidePage
    private let figure: EpisodeFigure
    /// The positions of the steps that get a number and a caption.
    private let numbered: [Int]
    var canvas: Canvas { page.canvas }

    private static let arrowLimit = 13
    /// The distance between lanes has to leave room for a label, and looks lost beyond the upper bound.
    private static let pitches = 24.0...66.0
    /// We take the first font size and number of captions that leave the lanes at least this far apart.
    private static let choices: [(size: Double, captions: Int, pitch: Double)] = [
        (10, 7, 52), (9, 7, 40), (9, 6, 34), (8, 6, 31), (8, 5, 27), (8, 3, 27), (8, 1, 0),
    ]

    init(fitting figure: EpisodeFigure, _ request: DiagramRequest) {
        var figure = Self.thinned(figure)

        // Without a long wait the axis is nearly linear, and nothing needs pointing out.
        if figure.stepList.longestWait?.nanoseconds ?? 0 < SpaceTimeAxis.shortestBreak {
            figure.stepList.longestWait = nil
        }

        let gaps = Double(max(1, figure.members.count - (figure.client == nil ? 1 : 0)))
        var choice = (size: 0.0, captions: 0, pitch: 0.0)
        for (size, captions, wanted) in Self.choices {
            let tightest = SpaceTimeSlide(
                figure, request, size: size, captions: captions, pitch: Self.pitches.lowerBound)
            choice = (size, captions, Self.pitches.lowerBound + (SlidePage.height - 1 - tightest.page.bottom) / gaps)
            if choice.pitch >= wanted { break }
        }
        let pitch = min(max(choice.pitch, Self.pitches.lowerBound), Self.pitches.upperBound)
        self.init(figure, request, size: choice.size, captions: choice.captions, pitch: pitch)
        if !request.isFigureOnly { page.fillSlide() }
    }

    private init(_ figure: EpisodeFigure, _ request: DiagramRequest, size: Double, captions: Int, pitch: Double) {
        self.figure = figure
        numbered = Self.stepsToCaption(in: figure, limit: captions)
        let heading = request.heading(figure.headline, figure.summary)
        page = SlidePage(
            answer: heading.answer, summary: heading.summary,
            about: figure.formatter.sentences(of: figure.stepList.steps),
            size: size)
        page = SpaceTimeLanes(figure, numbered: numbered, on: page, pitch: pitch).page
        if request.isFigureOnly { return }

        let steps = numbered.map { figure.stepList.steps[$0] }
        for (index, sentence) in figure.formatter.sentences(of: steps).enumerated() {
            let time = figure.formatter.timestamp(steps[index].moment - figure.stepList.origin)
            page.caption(index + 1, at: time, sentence, size: size, steps[index].color)
        }
        page.paragraph((signs + figure.allNotes + request.traceNotes).joined(separator: " "), size: 7.5, Palette.muted)
    }

    /// An election has three rounds of messages, and more if it fails at first. If that makes too many arrows, we give up
    /// those that explain least.
    private static func thinned(_ whole: EpisodeFigure) -> EpisodeFigure {
        guard whole.client == nil else { return whole }
        var figure = whole

        // An unimportant failed pre-vote shrinks to one mark.
        figure.stepList.steps = whole.stepList.steps.compactMap { step in
            var step = step
            if case .refusal = step.kind, step.importance < .major { return nil }
            if case .preVoteFailed = step.kind, step.importance < .major { step.outgoing = [] }
            return step
        }
        if figure.stepList.steps.count < whole.stepList.steps.count {
            figure.notes.append("Not all refusals are drawn.")
        }

        // The diagram can end before the faults do.
        while let last = figure.stepList.steps.last, last.change != nil, last.importance == .minor {
            figure.stepList.steps.removeLast()
        }

        let arrows = { (figure: EpisodeFigure) in figure.stepList.steps.flatMap { $0.incoming + $0.outgoing }.count }
        func hide(_ types: [TraceMessageType], upTo importance: EpisodeStep.Importance, note: String) {
            let before = arrows(figure)
            for index in figure.stepList.steps.indices
            where before > arrowLimit && figure.stepList.steps[index].importance <= importance {
                figure.stepList.steps[index].outgoing.removeAll { types.contains($0.content.type) }
                figure.stepList.steps[index].incoming.removeAll {
                    $0.content.isReply && types.contains($0.content.type)
                }
            }
            if arrows(figure) < before { figure.notes.append(note) }
        }
        hide([.preVote, .preVoteResp], upTo: .minor, note: "Some pre-vote messages aren't drawn.")
        hide([.app, .appResp], upTo: .essential, note: "The new leader's AppendEntries aren't drawn.")

        return figure
    }

    /// The most important steps, without those that the figure already explains or that repeat a lesson.
    private static func stepsToCaption(in figure: EpisodeFigure, limit: Int) -> [Int] {
        let steps = figure.stepList.steps
        var taught: Set<String> = []
        let rank = { (index: Int) in (steps[index].importance, steps[index].textColor == .plain ? 0 : 1) }
        let ranked = steps.indices.sorted { rank($0) > rank($1) }.filter { index in
            switch steps[index].kind {
            case .change: return steps[index].importance == .decisive && steps[index].member != .none
            case .preVote where steps[index].outgoing.isEmpty: return false
            case .campaign where steps[index].importance >= .decisive: return true
            case .request, .reply(.success), .lastContact: return false
            case .preVoteFailed where steps[index].importance < .major: return false
            case .timeout, .repeatedTimeout, .refusal: return steps[index].importance > .minor
            default:
                let lesson = figure.formatter.caption(of: steps[index]).explanation
                return lesson.isEmpty || taught.insert(lesson).inserted
            }
        }
        return ranked.prefix(limit).sorted()
    }

    private var signs: [String] {
        let messages = figure.stepList.steps.flatMap(\.outgoing)
        let signs = [
            (
                figure.formatter.sentences(of: numbered.map { figure.stepList.steps[$0] }).joined().contains(
                    "§" as Character),
                "§: a section of the Raft paper."
            ),
            (messages.contains { $0.isLate && $0.received != nil }, "Gray arrow: not waited for."),
            (messages.contains { $0.fate == .lost }, "×: it did not arrive."),
            (messages.contains { $0.fate == .notRecorded }, "?: not known to have arrived in time."),
            (
                figure.client == nil && figure.stepList.steps.contains { $0.fsync != nil },
                "White bar: the fsync of a vote."
            ),
        ]
        return signs.filter(\.0).map(\.1)
    }
}

extension EpisodeStep {
    var color: Color { textColor == .failure ? Palette.fault : textColor.canvasColor }
}
