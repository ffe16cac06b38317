// DiagramKind.swift: the available diagrams, by the names used on the command line.
//
// This is the module's entry point. The user names a kind of diagram, such as `election`, and may add a level of detail
// and a filter. `DiagramKind` checks that the filter makes sense for that diagram, and passes the request to the code
// that draws it.
//
// READ NEXT  EpisodeSelection.swift

package import History

/// How much detail a diagram shows. The raw value is the command-line option that selects the level.
package enum DiagramLevel: String, Sendable {
    /// The default. It answers one question in terms that a beginner can follow.
    case plain = ""
    /// Uses the Raft paper's terminology, and still fits on one screen or slide. The image of an election, write or
    /// read becomes a space-time diagram.
    case lecture = "--lecture"
    /// The most detail, with no attempt to fit on one screen.
    case details = "--details"

    /// Points the reader of a text diagram to the more detailed levels, and to the code. This is the same for every
    /// diagram, so it isn't among `Diagram.hints`, or we'd repeat it each time an image is saved.
    func hints(offeringCode: Bool) -> [String] {
        let code = offeringCode ? ", --code" : ""
        return switch self {
        case .plain: ["More: --lecture, --details\(code)."]
        case .lecture: ["More: --details\(code)."]
        case .details: []
        }
    }
}

/// A kind of diagram. The raw value is its name on the command line.
package enum DiagramKind: String, CaseIterable, Sendable {
    /// The roles of all members over time, with messages and votes.
    case election
    /// The logs of all members side by side, at several moments.
    case replication
    /// One write, from the client to the disks and back.
    case write
    /// One read, drawn in the same way.
    case read
    /// All keys with their revisions.
    case mvcc
    /// The whole run, or with `--details` every event.
    case timeline

    /// A short description for the command's help.
    package var helpText: String {
        switch self {
        case .election: "who is the leader, and how was it elected?"
        case .replication: "what did a member miss, and how did it catch up?"
        case .write: "did a write succeed, and which members stored it?"
        case .read: "what did a read return, and why is that up to date?"
        case .mvcc: "which values did a key have, and which can still be read?"
        case .timeline: "what happened in the whole run? Numbers the episodes"
        }
    }

    /// Explains why a filter does not apply to this diagram, or returns nil if it does. Ignoring such a filter would
    /// draw something that the user did not ask for.
    package func rejection(of filter: Filter) -> String? {
        if filter.showsAll, [.write, .read, .mvcc].contains(self) {
            return "`\(rawValue)` does not support --all: it doesn't hide any repeated events"
        }
        if filter.time != nil, self != .timeline {
            return "only the timeline takes a time range; choose an episode by its number"
        }
        if self == .read, filter.terms != nil {
            return "`read` does not support --terms: a read has no log entry"
        }
        return nil
    }

    /// Whether this diagram can only honor the filter at the `--details` level.
    package func needsDetails(for filter: Filter) -> Bool {
        let selectsEvents = filter.terms != nil || filter.showsAll
        let selectsKeysOrMembers = !filter.keys.isEmpty || !filter.members.isEmpty
        return switch self {
        case .write, .read, .mvcc: false
        case .election, .replication: selectsEvents || selectsKeysOrMembers
        case .timeline: selectsEvents
        }
    }

    /// Draws the diagram, with its text form `width` columns wide. Throws if the history has nothing to show.
    package func draw(_ request: DiagramRequest, width: Int) throws(DiagramError) -> Diagram {
        do {
            var diagram = try drawCluster(request, width: width)
            if let finder = request.codeFinder { diagram.appendCode(finder, width: width) }
            return diagram
        } catch {
            // What the user is looking for may be in another cluster.
            guard let hint = request.history.otherClusters else { throw error }
            throw DiagramError(error.reason + "\n" + hint)
        }
    }

    private func drawCluster(_ request: DiagramRequest, width: Int) throws(DiagramError) -> Diagram {
        switch self {
        // Traces without timestamps can't be placed on a time axis, so they always get the event list.
        case .timeline where request.level == .details || !request.history.hasTimes:
            try EventList.draw(request, width: width)
        case .timeline: try Timeline(request).diagram(width: width, isFigureOnly: request.isFigureOnly)
        case .election: try EpisodeFigure.ofElection(request).diagram(request, width: width)
        case .replication: try LogFigure.ofReplication(request).diagram(request, width: width)
        case .write, .read: try EpisodeFigure.ofRequest(self, request).diagram(request, width: width)
        case .mvcc: try TracedKeys(request).diagram(width: width)
        }
    }
}
