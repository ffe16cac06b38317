// Story.swift: the steps that are shown, and the notes about all others.
//
// This is the value that the text, the diagram and the page show. They add nothing to it.
//
// RULES    Each write in the chosen revisions is either a step, or counted in a note.
// READ NEXT  OmittedWrites.swift

import Diagrams
import JSON
import Kubernetes
package import Prompts
import TraceModel

package struct StoryError: Error, CustomStringConvertible {
    package let description: String
    package init(_ description: String) { self.description = description }
}

/// Which part of a history to tell. An empty choice means all after the startup.
package struct StoryOptions {
    package var revisions: ClosedRange<Int>?
    /// Only the last command, and what followed it.
    package var isLastCommand = false
    /// Prefixes of keys.
    package var keys: [String] = []
    /// The object with this name, and those whose names begin with it and a dash, as the pods of a Deployment do.
    package var name: String?
    package var namespace: String?
    package var showsAll = false
    /// Also tell what a writer with this resourceVersion would meet.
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

    fileprivate func includes(_ write: Write) -> Bool {
        (keys.isEmpty || keys.contains(where: write.key.hasPrefix))
            && name.map { write.name == $0 || write.name.hasPrefix($0 + "-") } != false
            && namespace.map { write.namespace == $0 || (write.kind == "Namespace" && write.name == $0) } != false
    }
}

struct StoryStep {
    /// For a write that was refused, the one that was in its way.
    let write: Write
    /// Nil for a write that was refused.
    let revision: Int?
    var writer: Writer
    var action: String
    /// A second line.
    var detail: String?
    /// In a conflict: the resourceVersion of the writer's copy, and the step at which etcd had that version.
    var heldVersion: Int?
    var readStep: Int?

    var sentence: String { Typography.printable("\(writer.name) \(action)").clipped(to: 400) }
    var trigger: Int? { revision == nil ? nil : write.trigger?.revision }
    var isCommand: Bool { revision != nil && write.isCommand }
    /// Whether a controller only keeps its books.
    var isControllerStatusUpdate: Bool {
        heldVersion == nil && revision != nil && write.isStatusUpdate && writer.role == .controller
    }
}

package struct Story {
    let title: String
    private(set) var steps: [StoryStep]
    /// The names of the writers, from left to right.
    private(set) var lanes: [String] = []
    private(set) var notes: [String] = []
    /// Also those that are not told, because they can be triggers.
    private let all: [Write]

    private static let stepLimit = 200
    private static let laneLimit = 8

    package init(_ history: KeyHistory, refusals: [WriteConflict], _ choice: StoryOptions) throws(StoryError) {
        var history = history
        let all = history.decode()
        self.all = all
        WriteIndex.attribute(all)
        var range = choice.revisions ?? 0...Int.max
        if choice.isLastCommand, let start = all.filter({ range ~= $0.revision && choice.includes($0) }).lastCommand {
            range = start...range.upperBound
        }
        let startup = all.endOfStartup ?? 0
        func fold(_ write: Write) -> OmissionReason? {
            guard choice.includes(write) else { return .unselected }
            return choice.showsAll ? nil : write.revision < startup ? .startup : write.omissionReason
        }
        var writes = all.filter { range ~= $0.revision }
        var told = writes.filter { fold($0) == nil }
        if told.count > Self.stepLimit {
            let total = told.count
            told = Array(range.lowerBound > 0 ? told.prefix(Self.stepLimit) : told.suffix(Self.stepLimit))
            writes = writes.filter { (told[0].revision...told[told.count - 1].revision) ~= $0.revision }
            notes.append(
                "Showing \(told.count) of \(total) steps. Select others with `visualizer kubernetes --revisions`.")
        }
        notes += Self.note(onFolded: writes.compactMap(fold)) + Self.note(on: history, before: range.lowerBound)
        guard let first = told.first, let last = told.last else {
            let newest = "there is nothing to show. The newest revision is \(history.newest)."
            throw StoryError(([newest] + notes).joined(separator: " "))
        }
        title = choice.title ?? "What Kubernetes did in etcd, revisions \(first.revision) to \(last.revision)"
        steps = told.map(StoryStep.init)
        for refusal in refusals where range ~= refusal.storeRevision { steps.insert(refusal) }
        if let version = choice.staleVersion {
            let count = steps.count
            steps.insert(try WriteConflict.hypothetical(version, in: all))
            if steps.count == count { throw StoryError("the write that replaced \(version) is not among those shown") }
        }
        chooseLanes()
    }

    /// The lane of a step. If there are too many writers, the rarest ones share the last lane.
    func lane(of step: StoryStep) -> Int { lanes.firstIndex(of: step.writer.lane) ?? lanes.count - 1 }

    /// The step with the trigger of another one, if it is shown.
    func triggerStep(of step: StoryStep) -> Int? {
        step.trigger == nil ? nil : steps.firstIndex { $0.revision != nil && $0.write === step.write.trigger }
    }

    private mutating func chooseLanes() {
        var writers: [Writer] = []
        for step in steps where !writers.contains(where: { $0.lane == step.writer.lane }) {
            writers.append(step.writer)
        }
        lanes = writers.sorted { $0.role < $1.role }.map(\.lane)
        guard lanes.count > Self.laneLimit else { return }
        let counts = Dictionary(grouping: steps, by: \.writer.lane).mapValues(\.count)
        let alwaysKept = writers.filter(\.mayBePerson).map(\.lane)
        let weight = { (lane: String) in
            alwaysKept.contains(lane) ? Int.max : counts[lane, default: 0]
        }
        let kept = lanes.sorted { weight($0) > weight($1) }.prefix(Self.laneLimit - 1)
        lanes = lanes.filter(kept.contains) + ["others"]
    }

    private static func note(onFolded folds: [OmissionReason]) -> [String] {
        let counts = OmissionReason.allCases.compactMap { fold in
            folds.contains(fold) ? fold.summary(folds.count { $0 == fold }) : nil
        }
        let hint =
            folds.allSatisfy { $0 == .unselected } ? "" : " `visualizer kubernetes --all` shows the folded writes."
        return counts.isEmpty ? [] : ["Omitted: \(counts.joined(separator: ", ")).\(hint)"]
    }

    private static func note(on history: KeyHistory, before wanted: Int) -> [String] {
        guard history.first > max(2, wanted) else { return [] }
        if history.first == history.compacted + 1 {
            return ["The history up to revision \(history.compacted) is compacted: etcd no longer has those changes."]
        }
        return [
            "Revisions before \(history.first) were not read. Select others with `visualizer kubernetes --revisions`."
        ]
    }
}

extension StoryStep {
    /// A command also shows where the object is stored, and that its resourceVersion is the revision.
    fileprivate init(_ write: Write) {
        self.init(write: write, revision: write.revision, writer: write.writer, action: write.action.clipped(to: 400))
        guard write.isCommand, !write.isDeletion else { return }
        let key = Typography.shortened(Typography.printable(write.key), limit: 60)
        detail = "\(key) now has resourceVersion \(write.revision)."
    }
}
