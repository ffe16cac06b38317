// PodColumn.swift: the pods of a story, as a row of small squares next to each step that changes one.
//
// Each pod keeps its position, and pods with the same owner have the same colour. In a rolling update, the squares of
// one colour fill up while those of the other disappear.
//
// READ NEXT  StoryPage.swift

import Diagrams
import JSON
import Kubernetes

struct PodColumn {
    private enum State: String, CaseIterable {
        case unscheduled = "pod without a node"
        case scheduled = "on a node, not ready"
        case ready
        case terminating = "marked for deletion"

        init?(_ pod: JSONValue?) {
            guard let pod else { return nil }
            let isTerminating = pod["metadata"]?["deletionTimestamp"] != nil
            let hasNode = pod["spec"]?["nodeName"] != nil
            self = isTerminating ? .terminating : Write.isReady(pod) ? .ready : hasNode ? .scheduled : .unscheduled
        }
    }

    /// The first write of each pod. Empty if there are too many to draw.
    private var pods: [Write] = []
    private var firstOfOwners: [Write] = []
    /// The states of all pods after a step, for the first step and for those that change one.
    private var rows: [Int: [State?]] = [:]

    var width: Double { pods.isEmpty ? 0 : max(30, 13 * Double(pods.count) + 6) }

    init(_ steps: [StoryStep]) {
        for write in steps.map(\.write) where write.kind == "Pod" && write.isReadable {
            if !pods.contains(where: { $0.uid == write.uid }) { pods.append(write) }
        }
        if pods.count > 12 { pods = [] }
        // Pods that exist from the beginning come first.
        pods = pods.filter { !$0.isCreation } + pods.filter(\.isCreation)
        for pod in pods where !firstOfOwners.contains(where: { $0.owner?.uid == pod.owner?.uid }) {
            firstOfOwners.append(pod)
        }
        var states = pods.map { State($0.before) }
        for (index, step) in steps.enumerated() {
            let earlier = states
            if let pod = pods.firstIndex(where: { $0.uid == step.write.uid }) { states[pod] = State(step.write.after) }
            if index == 0 || states != earlier { rows[index] = states }
        }
    }

    func drawHeader(on canvas: inout Canvas, at point: Point) {
        if !pods.isEmpty { canvas.text(RichText("pods", size: 8.5, isBold: true), at: point, classes: "lane") }
    }

    func draw(step: Int, on canvas: inout Canvas, at point: Point) {
        for (index, state) in (rows[step] ?? []).enumerated() {
            guard let state else { continue }
            let pod = pods[index]
            let middle = Point(point.x + 6 + 13 * Double(index), point.y)
            Self.draw(state, tint: tint(of: pod), on: &canvas, at: middle, tooltip: pod.name, classes: "step-\(step)")
        }
    }

    /// Returns the y below it.
    func drawLegend(on canvas: inout Canvas, at corner: Point) -> Double {
        guard let first = pods.first else { return corner.y }
        var point = Point(corner.x + 12, corner.y + 4)
        func add(_ state: State, _ tint: UInt64, _ label: String) {
            Self.draw(state, tint: tint, on: &canvas, at: point)
            canvas.text(RichText(label, size: 8.5, color: Palette.muted), at: Point(point.x + 9, point.y))
            point.x += Typography.width(label, size: 8.5) + 36
        }
        for state in State.allCases where rows.values.contains(where: { $0.contains(state) }) {
            add(state, tint(of: first), state.rawValue)
        }
        if firstOfOwners.count == 2 {
            for pod in firstOfOwners {
                add(.ready, tint(of: pod), "of " + Typography.shortened(pod.owner?.name ?? "no owner", limit: 24))
            }
        }
        return point.y + 14
    }

    /// The four tints of terms serve for owners here.
    private func tint(of pod: Write) -> UInt64 {
        UInt64(1 + (firstOfOwners.firstIndex { $0.owner?.uid == pod.owner?.uid } ?? 0))
    }

    private static func draw(
        _ state: State, tint: UInt64, on canvas: inout Canvas, at point: Point, tooltip: String = "",
        classes: String = ""
    ) {
        let ink = Palette.tint(tint).line
        let fill = state == .ready ? ink : state == .scheduled ? Palette.tint(tint).ground : Palette.white
        canvas.box(
            at: point, width: 10, height: 10,
            .square(fill: fill, line: ink),
            words: state == .terminating ? RichText("×", color: ink, isBold: true) : nil, tooltip: tooltip,
            classes: classes)
    }
}
