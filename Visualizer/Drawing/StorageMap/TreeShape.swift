// TreeShape.swift: the boxes of a diagram of the tree.
//
// A node with few children gets a box for each. With more, each level below it becomes one box, so the number of boxes
// stays small for a file of any size.
//
// READ NEXT  StorageDiagram.swift

import Diagrams

struct TreeShape {
    var title: String
    var detail: String
    var isCorrupt = false
    /// Whether this is the meta page that is not in use.
    var isOlderMeta = false
    var children: [TreeShape] = []

    /// The width of the diagram, in boxes.
    var leafCount: Int { max(1, children.reduce(0) { $0 + $1.leafCount }) }

    private static let mostLeaves = 8
}

extension TreeShape {
    /// The tree below a page. It is at most `boxes` wide.
    init(_ page: Int, bucket: String? = nil, in tree: TreeMap, boxes: Int = mostLeaves, above: [Int] = []) {
        let name = "page \(page)" + (bucket.map { " of `\($0)`" } ?? "")
        guard let node = tree.nodes[page], !above.contains(page), above.count < 32 else {
            self.init(title: name, detail: "cannot be read", isCorrupt: true)
            return
        }
        let kind = node.kind == .buckets ? "root" : node.kind.rawValue
        self.init(title: "\(kind) \(name)", detail: Self.detail(of: [node], in: tree))
        // The bucket `key` gets the boxes that the other buckets do not need.
        let count = node.children.count
        let isRoot = node.kind == .buckets && above.isEmpty
        guard count > (isRoot ? 16 : boxes) else {
            children = node.children.map { child in
                let share = !isRoot ? boxes / count : child.bucket == "key" ? max(1, boxes - count + 1) : 1
                return TreeShape(child.page, bucket: child.bucket, in: tree, boxes: share, above: above + [page])
            }
            return
        }
        var levels = [TreeShape]()
        var pages = node.children.map(\.page)
        var seen = Set(above + [page])
        while !pages.isEmpty, levels.count < 32 {
            let nodes = pages.compactMap { seen.insert($0).inserted ? tree.nodes[$0] : nil }
            let noun = nodes.first?.kind == .branch ? "branch page" : "leaf page"
            let title = Typography.pluralized(nodes.reduce(0) { $0 + $1.pages }, noun)
            let lost = nodes.count < pages.count ? ", and \(pages.count - nodes.count) unreadable" : ""
            levels.append(
                TreeShape(title: title + lost, detail: Self.detail(of: nodes, in: tree), isCorrupt: !lost.isEmpty))
            pages = nodes.flatMap { $0.children.map(\.page) }
        }
        for var level in levels.reversed() {
            level.children = children
            children = [level]
        }
    }

    private static func detail(of nodes: [PageContent], in tree: TreeMap) -> String {
        guard let kind = nodes.first?.kind else { return "" }
        let count = nodes.reduce(0) { $0 + $1.elements }
        let full = 100 * nodes.reduce(0) { $0 + $1.usedBytes } / nodes.reduce(0) { $0 + $1.pages * tree.pageSize }
        let noun = kind == .buckets ? "bucket" : kind == .leaf ? "value" : "reference"
        return "\(Typography.pluralized(count, noun)), \(full)% full"
    }
}
