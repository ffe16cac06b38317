// Story.swift: selects which Kubernetes writes to show, and turns them into a list of steps.
//
// A history can have thousands of writes, most of them background noise. A story keeps the ones the user asked for,
// each with its writer and a sentence describing it, and counts the others in footnotes. It also gives each writer a
// lane, which is its column in the output. The text, the diagram and the web page all render the same `Story`.
//
// RULES    Every write in the chosen revisions is either a step or counted in a note.
// READ NEXT  OmittedWrites.swift

package import Commands
import Drawing
import History
import JSON
import Kubernetes

/// Why a story couldn't be built, as a message for the user.
package struct StoryError: Error, CustomStringConvertible {
    package let description: String
    package init(_ description: String) { self.description = description }
}

/// Which part of a history to show. The default is everything after the cluster's startup.
package struct StoryOptions {
    package var revisions: ClosedRange<Int>?
    /// Only the last command, and what followed it.
    package var isLastCommand = false
    /// Only keys with one of these prefixes. Empty means all keys.
    package var keys: [String] = []
    /// Only the object with this name, and those whose names start with it and a dash, like a Deployment's pods.
    package var name: String?
    package var namespace: String?
    /// Include background writes, such as heartbeats.
    package var showsAll = false
    /// Add the conflict that a writer holding this resourceVersion would run into.
    package var staleVersion: Int?
    package var title: String?

    package init() {}

    /// What `visualizer kubernetes` or `draw kubernetes` asks for. The subject `all` stands for every object.
    package init(_ command: DrawCommand) {
        revisions = command.revisions
        isLastCommand = command.has(.last)
        keys = command.filter.keys
        name = command[.name] ?? (command.subject == "all" ? nil : command.subject)
        namespace = command[.namespace]
        showsAll = command.filter.showsAll
        staleVersion = command.staleVersion
        title = command.title
    }

    /// Whether a write passes the key, name and namespace filters.
    fileprivate func includes(_ write: Write) -> Bool {
        if !keys.isEmpty, !keys.contains(where: write.key.hasPrefix) { return false }
        if let name, write.name != name, !write.name.hasPrefix(name + "-") { return false }
        guard let namespace else { return true }
        return write.namespace == namespace || (write.kind == "Namespace" && write.name == namespace)
    }

    /// The revisions to show, after narrowing them to the last command if that was requested.
    fileprivate func revisionRange(in writes: [Write]) -> ClosedRange<Int> {
        let range = revisions ?? 0...Int.max
        guard isLastCommand else { return range }
        let selected = writes.filter { range.contains($0.revision) && includes($0) }
        guard let start = selected.startOfLastCommand else { return range }
        return start...range.upperBound
    }

    /// Why these options hide a write, or nil if it's shown.
    fileprivate func reasonToOmit(_ write: Write, endOfStartup: Int) -> OmissionReason? {
        guard includes(write) else { return .unselected }
        if showsAll { return nil }
        return write.revision < endOfStartup ? .startup : write.omissionReason
    }
}

/// One row of a story: a write, or an attempt that etcd rejected (WriteConflict.swift).
struct StoryStep {
    private static let sentenceLengthLimit = 400
    private static let keyLengthLimit = 60

    /// The write itself or, for a rejected attempt, the write that it conflicted with.
    let write: Write
    /// Nil for a rejected attempt.
    let revision: Int?
    var writer: Writer
    /// What the writer did, such as "creates Deployment web".
    var action: String
    /// An explanation to show below the sentence.
    var detail: String?
    /// For a step involved in a conflict, the resourceVersion of the writer's copy of the object.
    var heldVersion: Int?
    /// The index of the step that this copy came from, if it's shown.
    var readStep: Int?

    var sentence: String { Typography.printable("\(writer.name) \(action)").clipped(to: Self.sentenceLengthLimit) }
    var isRejected: Bool { revision == nil }
    var isCommand: Bool { !isRejected && write.isCommand }

    /// The revision that the writer was probably reacting to.
    var trigger: Int? { isRejected ? nil : write.trigger?.revision }

    /// Whether this is a controller's routine status update, with no part in a conflict. These are drawn muted.
    var isControllerStatusUpdate: Bool {
        heldVersion == nil && !isRejected && write.isStatusUpdate && writer.role == .controller
    }
}

extension StoryStep {
    fileprivate init(_ write: Write) {
        let action = write.action.clipped(to: Self.sentenceLengthLimit)
        self.init(write: write, revision: write.revision, writer: write.writer, action: action)

        // For a command, also show where the object is stored and that its resourceVersion is etcd's revision.
        guard write.isCommand, !write.isDeletion else { return }
        let key = Typography.shortened(Typography.printable(write.key), limit: Self.keyLengthLimit)
        detail = "\(key) now has resourceVersion \(write.revision)."
    }
}

/// What Kubernetes did in a range of revisions, ready to be rendered.
package struct Story {
    static let subtitle = "Each number is an etcd revision, and the resourceVersion of the object it writes."

    private static let stepLimit = 200
    private static let laneLimit = 8

    let title: String
    private(set) var steps: [StoryStep]
    /// The lane titles, from left to right.
    private(set) var lanes: [String] = []
    /// Footnotes about what isn't shown.
    private(set) var notes: [String] = []
    /// The options that show what's missing. Like `Diagram.hints`, they're in the text but not in the image.
    package private(set) var hints: [String] = []
    /// Keeps the omitted writes alive, because a step's weak `Write.trigger` may point to one.
    private let allWrites: [Write]

    /// Throws if the options leave nothing to show, or ask for a conflict that can't be shown.
    package init(_ history: KeyHistory, conflicts: [WriteConflict], _ options: StoryOptions) throws(StoryError) {
        // Attribute the writes before filtering them, since an omitted write can explain one that's shown.
        var history = history
        allWrites = history.decode()
        WriteIndex.attribute(allWrites)

        let range = options.revisionRange(in: allWrites)
        let endOfStartup = allWrites.endOfStartup ?? 0
        var writesInRange = allWrites.filter { range.contains($0.revision) }
        var shown = writesInRange.filter { options.reasonToOmit($0, endOfStartup: endOfStartup) == nil }

        // If there are too many, keep the earliest if the user chose a starting point, and otherwise the latest.
        if shown.count > Self.stepLimit {
            let total = shown.count
            shown = Array(range.lowerBound > 0 ? shown.prefix(Self.stepLimit) : shown.suffix(Self.stepLimit))
            let shownRange = shown[0].revision...shown[shown.count - 1].revision
            writesInRange = writesInRange.filter { shownRange.contains($0.revision) }
            notes.append("Showing \(shown.count) of \(total) steps.")
            hints.append(Self.revisionsHint)
        }

        let omissions = writesInRange.compactMap { options.reasonToOmit($0, endOfStartup: endOfStartup) }
        if let note = Self.omissionNote(omissions) { notes.append(note) }
        if omissions.contains(where: { $0 != .unselected }) { hints.append(Self.foldedWritesHint) }
        if let note = Self.missingHistoryNote(history, requestedStart: range.lowerBound) {
            notes.append(note)
            if !history.startsAtCompaction, !hints.contains(Self.revisionsHint) { hints.append(Self.revisionsHint) }
        }

        guard let first = shown.first, let last = shown.last else {
            let message = "there is nothing to show. The newest revision is \(history.newestRevision)."
            throw StoryError(([message] + notes + hints).joined(separator: " "))
        }
        title = options.title ?? "What Kubernetes did in etcd, revisions \(first.revision) to \(last.revision)"
        steps = shown.map(StoryStep.init)
        for conflict in conflicts where range.contains(conflict.storeRevision) { steps.insert(conflict) }
        if let version = options.staleVersion { try addHypotheticalConflict(version: version) }
        chooseLanes()
    }

    private mutating func addHypotheticalConflict(version: Int) throws(StoryError) {
        let countBefore = steps.count
        steps.insert(try WriteConflict.hypothetical(version, in: allWrites))
        if steps.count == countBefore {
            throw StoryError("the write that replaced \(version) is not among those shown")
        }
    }

    /// The index of the step that triggered `step`, or nil if there's none or it isn't shown.
    func triggerStep(of step: StoryStep) -> Int? {
        guard step.trigger != nil else { return nil }
        return steps.firstIndex { !$0.isRejected && $0.write === step.write.trigger }
    }

    // MARK: - Lanes

    /// The index of a step's lane. Writers without their own lane share the last one.
    func lane(of step: StoryStep) -> Int { lanes.firstIndex(of: step.writer.lane) ?? lanes.count - 1 }

    /// The role of a lane's writer, or nil for the shared lane.
    func role(ofLane lane: Int) -> Writer.Role? { steps.first { $0.writer.lane == lanes[lane] }?.writer.role }

    /// Gives each writer a lane, ordered by role and then by first appearance.
    private mutating func chooseLanes() {
        var writers: [Writer] = []
        for step in steps where !writers.contains(where: { $0.lane == step.writer.lane }) {
            writers.append(step.writer)
        }
        lanes = writers.sorted { $0.role < $1.role }.map(\.lane)
        guard lanes.count > Self.laneLimit else { return }

        // There are too many. Keep the lanes with the user's own commands and the busiest others, and merge the rest.
        let stepCounts = Dictionary(grouping: steps, by: \.writer.lane).mapValues(\.count)
        let userLanes = writers.filter(\.mayBePerson).map(\.lane)
        let priority = { (lane: String) in userLanes.contains(lane) ? Int.max : stepCounts[lane, default: 0] }
        let keptLanes = lanes.sorted { priority($0) > priority($1) }.prefix(Self.laneLimit - 1)
        lanes = lanes.filter(keptLanes.contains) + ["others"]
    }

    // MARK: - Footnotes

    private static let revisionsHint = "Select other revisions with `visualizer kubernetes --revisions`."
    private static let foldedWritesHint = "`visualizer kubernetes --all` shows the folded writes."

    /// Counts the omitted writes by reason. Nil if there are none.
    private static func omissionNote(_ omissions: [OmissionReason]) -> String? {
        guard !omissions.isEmpty else { return nil }
        var summaries: [String] = []
        for reason in OmissionReason.allCases {
            let count = omissions.count { $0 == reason }
            if count > 0 { summaries.append(reason.summary(count)) }
        }
        return "Omitted: \(summaries.joined(separator: ", "))."
    }

    /// Explains why the history starts later than requested. Nil if it doesn't.
    private static func missingHistoryNote(_ history: KeyHistory, requestedStart: Int) -> String? {
        let first = history.firstRevision
        let compacted = history.compactedRevision
        guard first > max(KeyHistory.firstWriteRevision, requestedStart) else { return nil }
        if history.startsAtCompaction {
            return "The history up to revision \(compacted) is compacted: etcd no longer has those changes."
        }
        return "Revisions before \(first) were not read."
    }
}

extension KeyHistory {
    /// Whether we've read back as far as etcd's history goes.
    fileprivate var startsAtCompaction: Bool { firstRevision == compactedRevision + 1 }
}
