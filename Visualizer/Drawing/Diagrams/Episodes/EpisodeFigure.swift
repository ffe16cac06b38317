// EpisodeFigure.swift: an election, write or read that is ready to be laid out.
//
// A figure is the episode's list of steps (StepList.swift) under a headline. Every form renders that same list:
//
//                        default            --lecture              --details
//     svg, png, pdf      SequenceLayout.swift       SpaceTimeSlide.swift   SequenceLayout.swift, with every step
//     text, Mermaid      SequenceLayout.swift       SequenceLayout.swift           SequenceLayout.swift, with every step
//
// The first two levels have to fit a screen and a slide. If they don't, we omit whole steps and say how many.
// A space-time diagram also drops minor refusals and the recoveries at its end.
//
// READ NEXT  Captions.swift

import Identifiers
import Trace
import TraceModel

struct EpisodeFigure {
    /// The labels of the client's two arrows.
    struct Client {
        var command: String
        var result: String
    }

    let formatter: CaptionFormatter
    var stepList: StepList
    var headline: String
    var summary: [String] = []
    var notes: [String] = []
    /// The members that get a lane, in order.
    var members: [MemberID]
    /// The member that broadcasts.
    var broadcaster: MemberID?
    var client: Client?
    var waterfall = Waterfall()
    var claims: [Claim] = []
    private(set) var omitted = 0

    /// No slide has room for more steps than this.
    private static let stepLimit = 16

    init(_ list: StepList, _ words: CaptionFormatter, answer: String) {
        self.stepList = list
        self.formatter = words
        self.headline = answer
        members = words.names.members.filter { member in
            list.includes(member) || list.steps.contains { $0.member == member }
        }
    }

    func diagram(_ request: DiagramRequest, width: Int) -> Diagram {
        if request.level == .details { return SequenceLayout(self).diagram.diagram(request, width: width) }

        var figure = self
        if request.level == .plain { figure.stepList.steps.removeAll { $0.importance == .detail } }
        figure.shorten(upTo: .decisive) { $0.stepList.steps.count <= Self.stepLimit }
        let slide = request.level == .lecture ? SpaceTimeSlide(fitting: figure, request) : nil

        // We'd rather omit a minor step than use a small font, and use a small font than omit any other.
        if slide == nil {
            figure.shorten(upTo: .minor) { SequenceLayout($0).diagram.fitsSlide(request, size: 9) }
            figure.shorten(upTo: .decisive) { SequenceLayout($0).diagram.fitsSlide(request, size: 8) }
        }
        figure.shorten(upTo: .decisive) { SequenceLayout($0).diagram.fitsScreen(request) }
        var diagram = SequenceLayout(figure).diagram.diagram(request, width: width)
        if let slide { diagram.canvas = slide.canvas }
        return diagram
    }

    mutating func shorten(upTo importance: EpisodeStep.Importance, until fits: (EpisodeFigure) -> Bool) {
        while !fits(self), stepList.omitStep(upTo: importance) { omitted += 1 }
    }

    var allNotes: [String] {
        let hasEstimate = stepList.steps.contains { $0.change?.isObserved == true }
        return notes + (hasEstimate ? ["The start of a stall or silence is an estimate."] : [])
            + (omitted > 0 ? ["Omitted: \(Typography.pluralized(omitted, "step"))."] : [])
    }

    var waitSentence: [String] {
        guard let wait = stepList.longestWait, client != nil else { return [] }
        return [
            "Longest wait: \(wait.legs.count > 1 ? "a total of " : "")\(formatter.phrase(waiting: wait.nanoseconds, for: wait.reason))."
        ]
    }

    // MARK: Partitions

    /// Reorders members so that those who can reach each other are neighbors, and a partition can be drawn as a wall.
    func groupedBySide(_ order: [MemberID]) -> [MemberID] {
        let phases =
            [stepList.phases.phase(at: stepList.initialMoment)] + stepList.steps.compactMap { $0.change?.after.value }
        let partitions = phases.compactMap { $0.sides(among: order) }.filter { $0.count > 1 }
        let sides = { (member: MemberID) in partitions.map { $0.firstIndex { $0.contains(member) } ?? 0 } }
        return order.sorted { sides($0).lexicographicallyPrecedes(sides($1)) }
    }
}

extension Phase {
    /// The positions in `order` after which no link crosses to a later member.
    func partitionBoundaries(in order: [MemberID]) -> [Int] {
        let present = order.indices.filter { members[order[$0]].map { $0.isUp || !$0.unreachable.isEmpty } == true }
        return present.dropLast().filter { wall in
            present.filter { $0 <= wall }.allSatisfy { one in
                present.filter { $0 > wall }.allSatisfy { isCut(order[one], from: order[$0]) }
            }
        }
    }
}

extension EpisodeStep {
    /// Whether it's drawn in the client's lane.
    var isAtClient: Bool {
        switch kind {
        case .gaveUp, .noReply, .unrecordedRequest, .unrecordedReply: true
        default: false
        }
    }

    /// Whether it's good news or bad news, if either.
    var textColor: TextColor {
        switch kind {
        case .commit, .lateCommit, .firstCommit, .leadershipConfirmed, .won: .success
        case .gaveUp, .noReply, .reply(.failure), .superseded, .truncate, .preVoteFailed, .refusal, .appendRejected:
            .failure
        default: .plain
        }
    }
}
