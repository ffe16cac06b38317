// SpaceTimeSlide.swift: fits an election, write or read on a slide as a space-time diagram (`--lecture`).
//
// A space-time diagram has a horizontal lane for each member, with time running to the right:
//
//     n2 follower  ----------------[ fsync 1.7 ms ]--------------------
//                   AppendEntries /                \ success
//     n1 LEADER    ============(1)=[ fsync 1 ms ]===(3)=====(4)========
//                            entry 5               commit   apply
//
// Anything that lasts is a bar: a role, a fault, an fsync or the client's wait. Anything instantaneous is a dot, which
// is numbered if it has a caption below the figure.
//
// A slide can't hold every message and caption. This file decides which ones to keep and divides the height between
// the captions and the figure, which SpaceTimeLanes.swift draws.
//
// READ NEXT  SpaceTimeLanes.swift

import History
import Identifiers
import Trace

struct SpaceTimeSlide {
    /// One way to trade off text against the figure. It's acceptable if it leaves `requiredSpacing` between lanes.
    private struct Layout {
        let fontSize: Double
        let maxCaptions: Int
        let requiredSpacing: Double
    }

    /// The layouts to try, in order. The more text we've given up, the tighter the lanes we'll accept.
    private static let layouts = [
        Layout(fontSize: 10, maxCaptions: 7, requiredSpacing: 52),
        Layout(fontSize: 9, maxCaptions: 7, requiredSpacing: 40),
        Layout(fontSize: 9, maxCaptions: 6, requiredSpacing: 34),
        Layout(fontSize: 8, maxCaptions: 6, requiredSpacing: 31),
        Layout(fontSize: 8, maxCaptions: 5, requiredSpacing: 27),
        Layout(fontSize: 8, maxCaptions: 3, requiredSpacing: 27),
        Layout(fontSize: 8, maxCaptions: 1, requiredSpacing: 0),
    ]
    /// The distance between lanes, in points. Any less leaves no space for a label, and any more looks disconnected.
    private static let minLaneSpacing = 24.0
    private static let maxLaneSpacing = 66.0
    /// An election with more arrows than this is too crowded to label, so we start hiding messages.
    private static let maxArrows = 13
    private static let footnoteFontSize = 7.5

    let canvas: Canvas

    init(fitting fullFigure: EpisodeFigure, _ request: DiagramRequest) {
        var figure = fullFigure
        let isElection = figure.client == nil
        if isElection { Self.simplifyElection(&figure) }

        // A wait that's too short for an axis break is drawn roughly to scale, so it needs no highlighting.
        if let wait = figure.stepList.longestWait, wait.nanoseconds < SpaceTimeAxis.shortestBreak {
            figure.stepList.longestWait = nil
        }

        // Try each layout with the lanes as close as possible, and see how far the spare height would spread them.
        let laneCount = figure.members.count + (isElection ? 0 : 1)
        let gapCount = Double(max(1, laneCount - 1))
        var chosen = Self.layouts[0]
        var spacing = 0.0
        for layout in Self.layouts {
            let trial = Self.draw(figure, request, layout: layout, laneSpacing: Self.minLaneSpacing)
            let spareHeight = SlidePage.height - 1 - trial.heightToFit
            chosen = layout
            spacing = Self.minLaneSpacing + spareHeight / gapCount
            if spacing >= layout.requiredSpacing { break }
        }

        spacing = min(max(spacing, Self.minLaneSpacing), Self.maxLaneSpacing)
        var page = Self.draw(figure, request, layout: chosen, laneSpacing: spacing)
        if !request.isFigureOnly { page.fillSlide() }
        canvas = page.canvas
    }

    /// Draws the heading, figure, captions and footnotes, from top to bottom.
    private static func draw(
        _ figure: EpisodeFigure, _ request: DiagramRequest, layout: Layout, laneSpacing: Double
    ) -> SlidePage {
        let heading = request.heading(figure.headline, figure.summary)
        let altText = figure.formatter.sentences(of: figure.stepList.steps)
        var page = SlidePage(
            headline: heading.headline, summary: heading.summary, altText: altText, size: layout.fontSize)

        let numberedSteps = stepsToCaption(in: figure, limit: layout.maxCaptions)
        page = SpaceTimeLanes(figure, numberedSteps: numberedSteps, on: page, laneSpacing: laneSpacing).page
        if request.isFigureOnly { return page }

        let steps = numberedSteps.map { figure.stepList.steps[$0] }
        let captions = figure.formatter.sentences(of: steps)
        for (index, caption) in captions.enumerated() {
            let timestamp = figure.formatter.timestamp(steps[index].moment - figure.stepList.origin)
            let code = figure.code(of: steps[index])
            page.caption(index + 1, at: timestamp, caption, code: code, size: layout.fontSize, steps[index].color)
        }

        let footnotes = legend(for: figure, captions: captions) + figure.allNotes + request.traceNotes
        page.paragraph(footnotes.joined(separator: " "), size: footnoteFontSize, Palette.muted)
        return page
    }

    /// Explains the special symbols that appear on the slide.
    private static func legend(for figure: EpisodeFigure, captions: [String]) -> [String] {
        let steps = figure.stepList.steps
        let messages = steps.flatMap(\.outgoing)
        var legend: [String] = []
        if captions.joined().contains("§" as Character) { legend.append("§: a section of the Raft paper.") }
        if messages.contains(where: { $0.isLate && $0.received != nil }) {
            legend.append("Gray arrow: not waited for.")
        }
        if messages.contains(where: { $0.delivery == .lost }) { legend.append("×: it did not arrive.") }
        if messages.contains(where: { $0.delivery == .notRecorded }) {
            legend.append("?: not known to have arrived in time.")
        }
        if figure.client == nil, steps.contains(where: { $0.fsync != nil }) {
            legend.append("White bar: the fsync of a vote.")
        }
        return legend
    }

    // MARK: - Choosing messages

    /// Drops the parts of an election that explain least. Even a smooth one has three rounds of messages: the pre-vote
    /// (a dry run), the vote and the new leader's first append. Every failed attempt adds more.
    private static func simplifyElection(_ figure: inout EpisodeFigure) {
        // Reduce an unimportant failed pre-vote to a single dot, without its requests or their rejections.
        var steps: [EpisodeStep] = []
        for var step in figure.stepList.steps {
            if case .voteRejected = step.kind, step.importance < .major { continue }
            if case .preVoteFailed = step.kind, step.importance < .major { step.outgoing = [] }
            steps.append(step)
        }
        if steps.count < figure.stepList.steps.count { figure.notes.append("Not all refusals are drawn.") }

        // Trim minor state changes from the end, such as a member recovering after the election is over.
        while let last = steps.last, last.change != nil, last.importance == .minor { steps.removeLast() }

        if hideIfCrowded([.preVote, .preVoteResp], upTo: .minor, in: &steps) {
            figure.notes.append("Some pre-vote messages aren't drawn.")
        }
        if hideIfCrowded([.app, .appResp], upTo: .essential, in: &steps) {
            figure.notes.append("The new leader's AppendEntries aren't drawn.")
        }
        figure.stepList.steps = steps
    }

    /// If there are too many arrows, removes outgoing messages and incoming replies of the given types from steps up to
    /// the given importance. Returns whether it removed any.
    private static func hideIfCrowded(
        _ types: [TraceMessageType], upTo importance: EpisodeStep.Importance, in steps: inout [EpisodeStep]
    ) -> Bool {
        let originalCount = arrowCount(in: steps)
        guard originalCount > maxArrows else { return false }
        for index in steps.indices where steps[index].importance <= importance {
            steps[index].outgoing.removeAll { types.contains($0.content.type) }
            steps[index].incoming.removeAll { $0.content.isReply && types.contains($0.content.type) }
        }
        return arrowCount(in: steps) < originalCount
    }

    private static func arrowCount(in steps: [EpisodeStep]) -> Int {
        steps.reduce(0) { count, step in count + step.incoming.count + step.outgoing.count }
    }

    // MARK: - Choosing captions

    /// Picks up to `limit` steps that most need a caption, and returns their indexes in chronological order.
    private static func stepsToCaption(in figure: EpisodeFigure, limit: Int) -> [Int] {
        let steps = figure.stepList.steps
        let byPriority = steps.indices.sorted { hasPriority(steps[$0], over: steps[$1]) }

        var usedExplanations: Set<String> = []
        let candidates = byPriority.filter { index in
            let step = steps[index]
            switch step.kind {
            // The lanes already show state changes, so we only caption a member's change that explains the outcome.
            case .change: return step.importance == .decisive && step.member != .none

            // These are obvious from their arrows.
            case .request, .reply(.success), .lastContact: return false

            // These have no messages left to explain after `simplifyElection`.
            case .preVote where step.outgoing.isEmpty: return false
            case .preVoteFailed where step.importance < .major: return false

            // If these matter, they get a caption each time they happen.
            case .campaign where step.importance >= .decisive: return true
            case .timeout, .repeatedTimeout, .voteRejected: return step.importance > .minor

            // Any other step gets one unless it would repeat an explanation.
            default:
                let explanation = figure.formatter.caption(of: step).explanation
                return explanation.isEmpty || usedExplanations.insert(explanation).inserted
            }
        }
        return candidates.prefix(limit).sorted()
    }

    /// Orders steps by importance. In a tie, successes and failures (the colored steps) come before neutral ones.
    private static func hasPriority(_ step: EpisodeStep, over other: EpisodeStep) -> Bool {
        if step.importance != other.importance { return step.importance > other.importance }
        return step.textColor != .plain && other.textColor == .plain
    }
}

extension EpisodeStep {
    /// The color of the step's dot and label on a slide.
    var color: Color { textColor == .failure ? Palette.fault : textColor.canvasColor }
}
