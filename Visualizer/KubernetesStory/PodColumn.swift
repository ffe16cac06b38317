// PodColumn.swift: shows the state of every pod at the right edge of a Kubernetes sequence diagram.
//
// It's hard to keep track of the pods from a list of writes, so each step that changes a pod's state gets a row of
// small squares, one per pod. A square starts out empty, is shaded once the pod has a node, and turns solid when it's
// ready.
//
// Each pod keeps its position, and pods with the same owner share a color. In a rolling update, you can watch the
// squares of one color fill up while those of the other disappear.
//
// READ NEXT  StoryPage.swift

import Drawing
import JSON
import Kubernetes

struct PodColumn {
    /// A stage in a pod's life. The raw value is its label in the legend.
    private enum State: String, CaseIterable {
        case unscheduled = "pod without a node"
        case scheduled = "on a node, not ready"
        case ready
        case terminating = "marked for deletion"

        /// Returns nil if the pod doesn't exist.
        init?(_ pod: JSONValue?) {
            guard let pod else { return nil }
            if pod["metadata"]?["deletionTimestamp"] != nil {
                self = .terminating
            } else if Write.isReady(pod) {
                self = .ready
            } else {
                self = pod["spec"]?["nodeName"] != nil ? .scheduled : .unscheduled
            }
        }
    }

    /// Dimensions, in points.
    private enum Layout {
        static let squareSize = 10.0
        /// From the center of one square to the next.
        static let squareSpacing = 13.0
        static let leftInset = 6.0
        /// Leaves enough space for the header.
        static let minimumWidth = 30.0
        static let fontSize = 8.5
        static let legendInset = Point(12, 4)
        static let legendLabelOffset = 9.0
        static let legendItemSpacing = 36.0
        static let legendHeight = 14.0
    }

    /// With more pods than this, the column would be too wide and is omitted.
    private static let podLimit = 12
    private static let ownerNameLimit = 24

    /// Each pod's first write, from left to right.
    private var pods: [Write] = []
    /// The pods' distinct owners, where nil stands for pods without one.
    private var owners: [Write.Owner?] = []
    /// The states of `pods` after the first step and after each step that changes one, by step index.
    private var rows: [Int: [State?]] = [:]

    var width: Double {
        guard !pods.isEmpty else { return 0 }
        return max(Layout.minimumWidth, Layout.squareSpacing * Double(pods.count) + Layout.leftInset)
    }

    init(_ steps: [StoryStep]) {
        for write in steps.map(\.write) where write.kind == "Pod" && write.isReadable {
            if !pods.contains(where: { $0.uid == write.uid }) { pods.append(write) }
        }
        if pods.count > Self.podLimit { pods = [] }

        // Pods that existed before the story started go on the left.
        pods = pods.filter { !$0.isCreation } + pods.filter(\.isCreation)
        for pod in pods where !owners.contains(where: { $0?.uid == pod.owner?.uid }) { owners.append(pod.owner) }

        // Replay the steps, and record a row whenever a state changes.
        var states = pods.map { State($0.before) }
        for (index, step) in steps.enumerated() {
            let previousStates = states
            if let pod = pods.firstIndex(where: { $0.uid == step.write.uid }) { states[pod] = State(step.write.after) }
            if index == 0 || states != previousStates { rows[index] = states }
        }
    }

    func drawHeader(on canvas: inout Canvas, at point: Point) {
        guard !pods.isEmpty else { return }
        canvas.text(RichText("pods", size: Layout.fontSize, isBold: true), at: point, classes: "lane")
    }

    /// Draws a step's row of squares, if it has one, to the right of `point`.
    func draw(step: Int, on canvas: inout Canvas, at point: Point) {
        for (index, state) in (rows[step] ?? []).enumerated() {
            guard let state else { continue }
            let pod = pods[index]
            let center = Point(point.x + Layout.leftInset + Layout.squareSpacing * Double(index), point.y)
            drawSquare(state, owner: pod.owner, on: &canvas, at: center, tooltip: pod.name, classes: "step-\(step)")
        }
    }

    /// Draws a legend for the states that occur. Returns the y coordinate below it.
    func drawLegend(on canvas: inout Canvas, at corner: Point) -> Double {
        guard let firstPod = pods.first else { return corner.y }

        var position = Point(corner.x + Layout.legendInset.x, corner.y + Layout.legendInset.y)
        func addItem(_ state: State, owner: Write.Owner?, label: String) {
            drawSquare(state, owner: owner, on: &canvas, at: position)
            let text = RichText(label, size: Layout.fontSize, color: Palette.muted)
            canvas.text(text, at: Point(position.x + Layout.legendLabelOffset, position.y))
            position.x += Typography.width(label, size: Layout.fontSize) + Layout.legendItemSpacing
        }

        for state in State.allCases where rows.values.contains(where: { $0.contains(state) }) {
            addItem(state, owner: firstPod.owner, label: state.rawValue)
        }

        // With two owners, such as the old and new ReplicaSets of a rolling update, also say which color is which.
        if owners.count == 2 {
            for owner in owners {
                let name = Typography.shortened(owner?.name ?? "no owner", limit: Self.ownerNameLimit)
                addItem(.ready, owner: owner, label: "of " + name)
            }
        }
        return position.y + Layout.legendHeight
    }

    private func drawSquare(
        _ state: State, owner: Write.Owner?, on canvas: inout Canvas, at center: Point, tooltip: String = "",
        classes: String = ""
    ) {
        let ownerIndex = owners.firstIndex { $0?.uid == owner?.uid } ?? 0
        let (background, color) = Palette.tint(UInt64(1 + ownerIndex))
        let fill =
            switch state {
            case .ready: color
            case .scheduled: background
            case .unscheduled, .terminating: Palette.white
            }
        let cross = state == .terminating ? RichText("×", color: color, isBold: true) : nil
        canvas.box(
            at: center, width: Layout.squareSize, height: Layout.squareSize, .square(fill: fill, line: color),
            label: cross, tooltip: tooltip, classes: classes)
    }
}
