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
    private static let preferredFontSize = 9.0
    private static let smallestFontSize = 8.0

    /// Creates a figure with a lane for each member that was in the cluster at the time or has a step.
    init(_ stepList: StepList, _ formatter: CaptionFormatter, headline: String) {
        self.stepList = stepList
        self.formatter = formatter
        self.headline = headline
        members = formatter.names.members.filter { member in
            stepList.includes(member) || stepList.steps.contains { $0.member == member }
        }
    }

    func diagram(_ request: DiagramRequest, width: Int) -> Diagram {
        if request.level == .details { return SequenceLayout(self).diagram.diagram(request, width: width) }

        var figure = self
        if request.level == .plain { figure.stepList.steps.removeAll { $0.importance == .detail } }
        figure.shorten(upTo: .decisive) { $0.stepList.steps.count <= Self.stepLimit }

        // Make the image fit a slide. A space-time diagram does that by itself. In a sequence diagram we give up the
        // minor steps first, then the preferred font size, and only then more important steps.
        var spaceTimeSlide: SpaceTimeSlide?
        if request.level == .lecture {
            spaceTimeSlide = SpaceTimeSlide(fitting: figure, request)
        } else {
            figure.shorten(upTo: .minor) { SequenceLayout($0).diagram.fitsSlide(request, size: Self.preferredFontSize) }
            figure.shorten(upTo: .decisive) {
                SequenceLayout($0).diagram.fitsSlide(request, size: Self.smallestFontSize)
            }
        }

        figure.shorten(upTo: .decisive) { SequenceLayout($0).diagram.fitsScreen(request) }
        var diagram = SequenceLayout(figure).diagram.diagram(request, width: width)
        if let spaceTimeSlide { diagram.canvas = spaceTimeSlide.canvas }
        return diagram
    }

    mutating func shorten(upTo importance: EpisodeStep.Importance, until fits: (EpisodeFigure) -> Bool) {
        while !fits(self) {
            guard stepList.omitStep(upTo: importance) else { return }
            omitted += 1
        }
    }

    var allNotes: [String] {
        var sentences = notes
        let hasEstimatedTime = stepList.steps.contains { $0.change?.isObserved == true }
        if hasEstimatedTime { sentences.append("The start of a stall or silence is an estimate.") }
        if omitted > 0 { sentences.append("Omitted: \(Typography.pluralized(omitted, "step")).") }
        return sentences
    }

    var waitSentence: [String] {
        guard let wait = stepList.longestWait, client != nil else { return [] }
        let qualifier = wait.legs.count > 1 ? "a total of " : ""
        return ["Longest wait: \(qualifier)\(formatter.phrase(waiting: wait.nanoseconds, for: wait.reason))."]
    }

    // MARK: Partitions

    /// Reorders members so that those who can reach each other are neighbors, and a partition can be drawn as a wall.
    func groupedBySide(_ order: [MemberID]) -> [MemberID] {
        let initialPhase = stepList.phases.phase(at: stepList.initialMoment)
        let laterPhases = stepList.steps.compactMap { $0.change?.after.value }
        let partitions = ([initialPhase] + laterPhases).compactMap { $0.sides(among: order) }.filter { $0.count > 1 }

        // An episode can have several partitions. We sort by the side in the first one, and later ones break ties.
        func sideIndexes(of member: MemberID) -> [Int] {
            partitions.map { sides in sides.firstIndex { $0.contains(member) } ?? 0 }
        }
        return order.sorted { sideIndexes(of: $0).lexicographicallyPrecedes(sideIndexes(of: $1)) }
    }
}

extension Phase {
    /// The positions in `order` after which no link crosses to a later member.
    func partitionBoundaries(in order: [MemberID]) -> [Int] {
        // A member that's down and has no cut links isn't on either side.
        let positions = order.indices.filter { position in
            guard let state = members[order[position]] else { return false }
            return state.isUp || !state.unreachable.isEmpty
        }
        return positions.dropLast().filter { boundary in
            let leftSide = positions.filter { $0 <= boundary }
            let rightSide = positions.filter { $0 > boundary }
            return leftSide.allSatisfy { left in
                rightSide.allSatisfy { right in isCut(order[left], from: order[right]) }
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
