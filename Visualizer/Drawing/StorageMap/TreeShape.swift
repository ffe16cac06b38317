// TreeShape.swift: reducing a database's B+tree to a handful of boxes that fit in a diagram.
//
// A tree can have millions of pages, so we can't always draw a box for each. Instead, every subtree has a budget for
// how many boxes wide it may be. If a node's children fit, they each get a box and split the budget. If they don't,
// each level below the node is summarized in a single box:
//
//             branch page 7                  branch page 7
//              /         \                         |
//     leaf page 3       leaf page 5         40 branch pages
//                                                  |
//                                           3000 leaf pages
//
// READ NEXT  StorageReport.swift

import Drawing

/// A box in the diagram, together with the boxes below it.
struct TreeShape {
    /// What the box stands for, such as "leaf page 3".
    var title: String
    /// A second line, such as "12 values, 80% full".
    var detail: String
    var isCorrupt = false
    /// Whether this is the older of the two meta pages, which isn't in use.
    var isOlderMeta = false
    var children: [TreeShape] = []

    /// The number of childless boxes in this subtree, which is also its width in boxes.
    var leafCount: Int { max(1, children.reduce(0) { $0 + $1.leafCount }) }
}

extension TreeShape {
    /// The whole tree's width budget, in boxes. More boxes would leave less room for each label.
    private static let totalBudget = 8
    /// The root may exceed the budget to show up to this many buckets (the named trees in a database).
    private static let maxBuckets = 16
    /// Far deeper than any valid tree. It bounds the work on a corrupt one.
    private static let maxDepth = 32
    /// The bucket that holds the keys' revisions, and is usually by far the largest.
    private static let revisionsBucket = "key"

    /// Creates the box for meta page 0 or 1. The current meta page has the tree below it.
    init(metaPage page: Int, in tree: TreeMap) {
        let title = "meta page \(page)"
        guard let meta = tree.metas[page] else {
            self.init(title: title, detail: "corrupt", isCorrupt: true)
            return
        }
        if page == tree.currentMeta {
            let root = Self.subtree(at: meta.root, bucket: nil, in: tree, budget: Self.totalBudget, ancestors: [])
            self.init(title: title, detail: "transaction \(meta.transaction), current", children: [root])
        } else {
            self.init(title: title, detail: "transaction \(meta.transaction), older", isOlderMeta: true)
        }
    }

    /// Returns the boxes for the node at `page` and its descendants. `bucket` is set if the node is a bucket's root.
    /// `ancestors` lists the pages above it, so that we can detect a cycle in a corrupt file.
    private static func subtree(at page: Int, bucket: String?, in tree: TreeMap, budget: Int, ancestors: [Int])
        -> TreeShape
    {
        var name = "page \(page)"
        if let bucket { name += " of `\(bucket)`" }
        guard let node = tree.nodes[page], !ancestors.contains(page), ancestors.count < maxDepth else {
            return TreeShape(title: name, detail: "cannot be read", isCorrupt: true)
        }

        let kind = node.kind == .buckets ? "root" : node.kind.rawValue
        var shape = TreeShape(title: "\(kind) \(name)", detail: detail(of: [node], in: tree))
        let path = ancestors + [page]
        let isRoot = node.kind == .buckets && ancestors.isEmpty
        let maxChildren = isRoot ? maxBuckets : budget
        guard node.children.count <= maxChildren else {
            shape.children = summarizeLevels(below: node, in: tree, path: path)
            return shape
        }

        // An ordinary node splits its budget evenly. The root gives each bucket one box, and the rest to the revisions.
        for child in node.children {
            let childBudget: Int
            if !isRoot {
                childBudget = budget / node.children.count
            } else if child.bucket == revisionsBucket {
                let otherBuckets = node.children.count - 1
                childBudget = max(1, budget - otherBuckets)
            } else {
                childBudget = 1
            }
            shape.children.append(
                subtree(at: child.page, bucket: child.bucket, in: tree, budget: childBudget, ancestors: path))
        }
        return shape
    }

    /// Returns the children for `parent`'s box: a single chain with one box per level. `path` lists the pages from the
    /// root down to `parent`.
    private static func summarizeLevels(below parent: PageContent, in tree: TreeMap, path: [Int]) -> [TreeShape] {
        // Walk the subtree breadth first. A page that's referenced a second time counts as unreadable.
        var levels: [TreeShape] = []
        var pages = parent.children.map(\.page)
        var visited = Set(path)
        while !pages.isEmpty, levels.count < maxDepth {
            var nodes: [PageContent] = []
            for page in pages {
                let isFirstVisit = visited.insert(page).inserted
                if isFirstVisit, let node = tree.nodes[page] { nodes.append(node) }
            }
            levels.append(summary(of: nodes, unreadableCount: pages.count - nodes.count, in: tree))
            pages = nodes.flatMap { $0.children.map(\.page) }
        }

        // Link the levels from the bottom up, making each the only child of the one above.
        var chain: [TreeShape] = []
        for var level in levels.reversed() {
            level.children = chain
            chain = [level]
        }
        return chain
    }

    /// Returns one box that stands for all the nodes on a level.
    private static func summary(of nodes: [PageContent], unreadableCount: Int, in tree: TreeMap) -> TreeShape {
        let pageCount = nodes.reduce(0) { $0 + $1.pageCount }
        var title = Typography.pluralized(pageCount, nodes.first?.kind == .branch ? "branch page" : "leaf page")
        if unreadableCount > 0 { title += ", and \(unreadableCount) unreadable" }
        return TreeShape(title: title, detail: detail(of: nodes, in: tree), isCorrupt: unreadableCount > 0)
    }

    /// Describes how many elements the nodes hold, and how full their pages are.
    private static func detail(of nodes: [PageContent], in tree: TreeMap) -> String {
        guard let kind = nodes.first?.kind else { return "" }
        let noun =
            switch kind {
            case .buckets: "bucket"
            case .branch: "reference"
            case .leaf: "value"
            }
        let elementCount = nodes.reduce(0) { $0 + $1.elementCount }
        let usedBytes = nodes.reduce(0) { $0 + $1.usedBytes }
        let capacity = nodes.reduce(0) { $0 + $1.pageCount * tree.pageSize }
        return "\(Typography.pluralized(elementCount, noun)), \(100 * usedBytes / capacity)% full"
    }
}
