// EpisodeFigure.swift: the content of a diagram about one episode (an election, write or read), before layout.
//
// A figure is the episode's list of steps (StepList.swift) with a headline, a summary and notes. ElectionFigure.swift
// and RequestFigures.swift build figures, and this file passes them to a layout. That's a sequence diagram
// (SequenceLayout.swift), except that images drawn with `--lecture` are space-time diagrams (SpaceTimeSlide.swift).
//
// With `--details` a diagram can be as long as it needs to be. Otherwise it has to fit on one terminal screen and one
// slide, so we drop the least important steps until it does, and add a note saying how many are missing.
//
// READ NEXT  ElectionFigure.swift

import History
import Identifiers
import Trace

/// What to show about an election, write or read.
struct EpisodeFigure {
    /// The labels for the client's request and reply arrows.
    struct Client {
        var command: String
        var result: String
    }

    let formatter: CaptionFormatter
    var stepList: StepList
    var headline: String
    /// The sentences between the headline and the figure.
    var summary: [String] = []
    /// The sentences below the figure.
    var notes: [String] = []
    /// See `Diagram.hints`.
    var hints: [String] = []
    /// The members that get a lane (a row or column of their own), in order.
    var members: [MemberID]
    /// The member that sends to all the others: the request's leader or the election's winner. Nil if nobody won.
    var broadcaster: MemberID?
    /// Nil for an election.
    var client: Client?
    /// A request's latency breakdown. Only filled in for `--details`.
    var waterfall = Waterfall()
    /// The facts that the figure states, which tests compare with what happened in the simulator.
    var claims: [Claim] = []
    /// How many steps `shorten` has dropped.
    private(set) var omittedStepCount = 0
    /// Set if the steps are to name their code.
    private var codeFinder: CodeFinder?

    /// No slide has space for more steps than this, so there's no point in trying to lay them out.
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

    /// Lays out the figure, shortening it if necessary. `width` is the terminal's width in columns.
    func diagram(_ request: DiagramRequest, width: Int) -> Diagram {
        // We choose the steps as if there were no code, so that they keep their numbers when the user asks for it.
        var withoutCode = request
        withoutCode.showsCode = false
        var figure = self
        var spaceTimeFigure: EpisodeFigure?
        if request.level != .details { spaceTimeFigure = figure.shortenToFit(withoutCode) }
        figure.codeFinder = request.codeFinder
        spaceTimeFigure?.codeFinder = request.codeFinder

        var diagram = SequenceLayout(figure).diagram.diagram(request, width: width)
        if let spaceTimeFigure { diagram.canvas = SpaceTimeSlide(fitting: spaceTimeFigure, request).canvas }
        return diagram
    }

    /// The code behind a step. Nil if there's none, or the user didn't ask for it.
    func code(of step: EpisodeStep) -> CodeSite? { codeFinder?.site(of: step, leader: broadcaster) }

    /// Drops steps until the sequence diagram fits. Returns the figure for a space-time diagram, if the image is one.
    private mutating func shortenToFit(_ request: DiagramRequest) -> EpisodeFigure? {
        if request.level == .plain { stepList.steps.removeAll { $0.importance == .detail } }
        shorten(upTo: .decisive) { $0.stepList.steps.count <= Self.stepLimit }

        // Make the image fit a slide. A space-time diagram does that by itself. In a sequence diagram we give up the
        // minor steps first, then the preferred font size, and only then more important steps.
        let spaceTimeFigure = request.level == .lecture ? self : nil
        if spaceTimeFigure == nil {
            shorten(upTo: .minor) { SequenceLayout($0).diagram.fitsSlide(request, size: Self.preferredFontSize) }
            shorten(upTo: .decisive) { SequenceLayout($0).diagram.fitsSlide(request, size: Self.smallestFontSize) }
        }

        // The text is always a sequence diagram, and has to fit a terminal screen.
        shorten(upTo: .decisive) { SequenceLayout($0).diagram.fitsScreen(request) }
        return spaceTimeFigure
    }

    /// Drops steps, least important first, until the figure fits or all the remaining ones rank above `importance`.
    mutating func shorten(upTo importance: EpisodeStep.Importance, until fits: (EpisodeFigure) -> Bool) {
        while !fits(self) {
            guard stepList.omitStep(upTo: importance) else { return }
            omittedStepCount += 1
        }
    }

    /// `notes`, followed by the notes that depend on which steps survived shortening.
    var allNotes: [String] {
        var sentences = notes
        let hasEstimatedTime = stepList.steps.contains { $0.change?.isObserved == true }
        if hasEstimatedTime { sentences.append("The start of a stall or silence is an estimate.") }
        sentences += messageNotes
        if omittedStepCount > 0 { sentences.append("Omitted: \(Typography.pluralized(omittedStepCount, "step")).") }
        return sentences
    }

    /// Explains the arrows that would otherwise mislead: a learner's reply, and a message to or from a silent member.
    private var messageNotes: [String] {
        var learners: Set<MemberID> = []
        var silentMembers: Set<MemberID> = []
        for message in stepList.steps.flatMap({ $0.incoming + $0.outgoing }) where message.received != nil {
            let content = message.content
            let states = stepList.clusterStates.clusterState(at: message.sent.moment).members
            if content.isReply, states[content.from]?.isLearner == true { learners.insert(content.from) }
            silentMembers.formUnion([content.from, content.to].filter { states[$0]?.impairment == .silent })
        }

        let names = formatter.names
        return learners.sorted().map { "\(names[$0]) is a learner, so its reply doesn't count toward a majority." }
            + silentMembers.sorted().map {
                "Silent: a peer didn't hear from \(names[$0]), but some messages got through."
            }
    }

    /// A summary sentence about what took most of the time, or about our not knowing. Often there's nothing to say, and
    /// an election's wait only needs its band.
    var waitSentence: [String] {
        if let delay = stepList.unexplainedDelay {
            return ["The traces don't show why it took \(CaptionFormatter.duration(delay))."]
        }
        guard let wait = stepList.longestWait, client != nil else { return [] }
        let qualifier = wait.legs.count > 1 ? "a total of " : ""
        return ["Longest wait: \(qualifier)\(formatter.phrase(waiting: wait.nanoseconds, for: wait.reason))."]
    }

    // MARK: Partitions

    /// Reorders members so that those on the same side of a network partition are neighbors. The partition can then be
    /// drawn as a line between two lanes.
    func groupedBySide(_ order: [MemberID]) -> [MemberID] {
        let initialState = stepList.clusterStates.clusterState(at: stepList.initialMoment)
        let laterStates = stepList.steps.compactMap { $0.change?.after.value }
        let partitions = ([initialState] + laterStates).compactMap { $0.sides(among: order) }.filter { $0.count > 1 }

        // An episode can have several partitions. We sort by the side in the first one, and later ones break ties.
        func sideIndexes(of member: MemberID) -> [Int] {
            partitions.map { sides in sides.firstIndex { $0.contains(member) } ?? 0 }
        }
        return order.sorted { sideIndexes(of: $0).lexicographicallyPrecedes(sideIndexes(of: $1)) }
    }
}

extension ClusterState {
    /// Returns the positions in `order` after which to draw a partition line: every member up to that position is cut
    /// off from every member after it.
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
    /// Whether the step is drawn in the client's lane rather than a member's.
    var isAtClient: Bool {
        switch kind {
        case .gaveUp, .noReply, .unknownReply, .unrecordedRequest, .unrecordedReply: true
        default: false
        }
    }

    /// The color that marks the step as a success, a failure or neither.
    var textColor: TextColor {
        switch kind {
        case .commit, .lateCommit, .firstCommit, .leadershipConfirmed, .won: .success
        case .gaveUp, .noReply, .reply(.failure), .superseded, .truncate, .preVoteFailed, .voteRejected,
            .appendRejected:
            .failure
        default: .plain
        }
    }
}
