// NodeLookup.swift: finds a v2 node or lists a directory by reading the v3 store.
//
// One read-only transaction looks up every component of the path, both as a directory and as a file, so all results
// come from the same revision. Its first operation reads the legacy auth key (LegacyAuth.swift).
//
// When a directory's lease expires, the store deletes only the directory's own key. Its descendants briefly remain as
// orphans, until a member deletes them (GuardedWrite.swift). Clients never see them, because lookups and listings walk
// down from the root and stop at the first missing directory.
//
// READ NEXT  NodeChange.swift

internal import Bytes
package import EtcdAPI
package import Identifiers
internal import JSON

package struct NodeLookup: Sendable {
    package var path: NodePath
    /// The nodes along the path, without the root, up to the first file or the first missing name.
    var nodes: [TreeNode] = []
    /// The revision that was read.
    package let index: Revision
    /// Whether the directory has children. Known only if the lookup has asked for them.
    let hasChildren: Bool
    package let legacyAuth: LegacyAuth

    /// Parses the response to a transaction built by `reading`.
    package init(_ path: NodePath, _ response: TxnResponse) {
        legacyAuth = LegacyAuth(response.responses.first?.range.kvs.first)
        let ranges = response.responses.dropFirst().map(\.range)
        self.path = path
        index = response.header?.revision ?? .zero

        // There are two ranges per path component (directory, then file), and optionally one more for the children.
        hasChildren = ranges.count > 2 * path.depth && ranges[2 * path.depth].count > 0

        // Walk down from the root, for as long as each component so far exists and is a directory.
        for depth in 0..<path.depth where nodes.count == depth && nodes.last?.isDirectory != false {
            let stored = ranges[2 * depth].kvs.first ?? ranges[2 * depth + 1].kvs.first
            if let node = stored.flatMap({ TreeNode($0) }) { nodes.append(node) }
        }
    }

    /// The transaction that finds a node as it was at `revision`, or as it is now.
    package static func reading(
        _ path: NodePath, at revision: Revision = .zero, isLocal: Bool = true, with extraRange: RangeRequest? = nil
    ) -> TxnRequest {
        let keys = (0..<path.depth).flatMap { depth in [true, false].map(path.prefix(depth + 1).key(isDirectory:)) }
        var ranges = ([LegacyAuth.key] + keys).map { RangeRequest(key: $0) }
        if let extraRange { ranges.append(extraRange) }
        for position in ranges.indices {
            ranges[position].revision = revision
            ranges[position].serializable = isLocal
        }
        return TxnRequest(success: ranges.map { RequestOp(request: .requestRange($0)) })
    }

    /// The transaction that reads everything a request depends on. With `isLocal`, it may return stale data.
    package static func reading(for request: KeyRequest, isLocal: Bool) -> TxnRequest {
        let path = request.path
        var extraRange: RangeRequest?
        if request.action == .get {
            extraRange = RangeRequest(request.isRecursive ? path.descendants : path.children)
        } else if request.action == .delete, request.isDirectory, !request.isRecursive {
            extraRange = RangeRequest(path.children)
            extraRange?.countOnly = true
        }
        return reading(path, isLocal: isLocal, with: extraRange)
    }

    /// The transaction that looks up the root. Its else branch never runs, but the member checks its permissions, too.
    /// While v3 auth is enabled, it therefore fails for a client that may not read all keys of the v2 API.
    package static var readingRoot: TxnRequest {
        var all = RangeRequest(V2Keys.all)
        all.serializable = true
        var transaction = reading(.root)
        transaction.failure = [RequestOp(request: .requestRange(all))]
        return transaction
    }

    /// The node at `path`, or nil if it doesn't exist.
    package var node: TreeNode? {
        if path.isRoot { return TreeNode(path, value: nil) }
        return nodes.count == path.depth ? nodes.last : nil
    }

    /// Throws if the path leads through a file.
    func checkDirectories() throws(KeyError) {
        if node == nil, let last = nodes.last, !last.isDirectory { throw KeyError(.notADirectory, last.path.text) }
    }

    /// Returns the node, or throws an error naming the path component that's missing or isn't a directory.
    func existingNode() throws(KeyError) -> TreeNode {
        try checkDirectories()
        guard let node else { throw KeyError(.notFound, path.prefix(nodes.count + 1).text) }
        return node
    }

    /// The response to a GET. `now` is in nanoseconds since 1970.
    package static func listing(of path: NodePath, _ response: TxnResponse, at now: Int64) -> V2Response {
        let lookup = NodeLookup(path, response)
        let top: TreeNode
        do {
            try lookup.legacyAuth.checkIsDisabled()
            top = try lookup.existingNode()
        } catch { return error.response(at: lookup.index) }

        // The last range holds the directory's contents as a flat list. Group them by parent to rebuild the tree.
        var children: [NodePath: [TreeNode]] = [:]
        for stored in response.responses.last?.range.kvs ?? [] {
            guard let node = TreeNode(stored), !node.path.isHidden(below: path.depth) else { continue }
            children[node.path.prefix(node.path.depth - 1), default: []].append(node)
        }
        return V2Response { json in
            json.field("action", text: NodeAction.get.rawValue)
            json.key("node")
            json.write(top, children, at: now)
        }.at(lookup.index)
    }
}

extension JSONWriter {
    /// Writes a node with those of its descendants that are in `children`.
    mutating func write(_ node: TreeNode, _ children: [NodePath: [TreeNode]] = [:], at now: Int64) {
        beginObject()
        content(of: node, at: now)
        if node.isDirectory, let nodes = children[node.path] {
            let depth = node.path.depth
            key("nodes")
            beginArray()
            for child in nodes.sorted(by: { $0.path.names[depth] < $1.path.names[depth] }) {
                write(child, children, at: now)
            }
            endArray()
        }
        indexes(of: node)
        endObject()
    }
}

extension ResponseOp {
    var range: RangeResponse { if case .responseRange(let range) = response { range } else { RangeResponse() } }
}

extension RangeRequest {
    init(_ keys: Range<ByteSlice>) { self.init(key: keys.lowerBound, rangeEnd: keys.upperBound) }
}
