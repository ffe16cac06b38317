// NodeEvent.swift: describes a change to the v2 tree, for the client that made it and for watchers.
//
//     {"action":"set","node":{"key":"/color","value":"red",...},"prevNode":{"key":"/color","value":"blue",...}}
//
// A watcher's event is reconstructed from the v3 events of one revision:
//
//     a put of a node                         the action in the first line of its value
//     deletions and a put of `removal`        the action stored in that key: delete or compareAndDelete
//     a deletion alone                        expire, since the node's lease has ended
//
// READ NEXT  V2Response.swift

internal import Bytes
package import EtcdAPI
package import Identifiers
internal import JSON

package struct NodeEvent: Sendable {
    package private(set) var action: NodeAction
    package internal(set) var node: TreeNode
    /// The node before the change, or nil if it's new.
    package internal(set) var previous: TreeNode?
    /// The revision of the change, which v2 clients know as its index.
    package let index: Revision

    init(_ action: NodeAction, _ node: TreeNode, previous: TreeNode? = nil, index: Revision) {
        self.action = action
        self.node = node
        self.previous = previous
        self.index = index
    }

    /// Converts a v3 watch response into at most one event per revision. Call `completed` on each before using it.
    package static func all(in response: WatchResponse) -> [NodeEvent] {
        var events: [NodeEvent] = []
        var rest = response.events[...]
        while let first = rest.first {
            let changes = rest.prefix { $0.kv?.modRevision == first.kv?.modRevision }
            rest = rest.dropFirst(changes.count)
            if let event = NodeEvent(changes) { events.append(event) }
        }
        return events
    }

    /// Reconstructs an event from one revision's v3 events. Returns nil for changes that watchers don't see.
    private init?(_ changes: ArraySlice<Event>) {
        // A write puts any new parent directories first, so its last put is the node itself. A delete ends by putting
        // the `removal` key, and an expiry has no put at all.
        let put = changes.last { $0.type == .put }?.kv
        if let put, put.key != V2Keys.removal {
            guard let node = TreeNode(put), [.set, .create, .update, .compareAndSwap].contains(node.action) else {
                return nil
            }
            self.init(node.action, node, index: put.modRevision)
        } else {
            guard let node = changes.first?.kv.flatMap({ TreeNode($0) }) else { return nil }
            let isConditional = put?.value.lossyText == NodeAction.compareAndDelete.rawValue
            let deletion: NodeAction = isConditional ? .compareAndDelete : .delete
            self.init(put == nil ? .expire : deletion, node, index: node.modified)
        }
    }

    /// Adds the node as it was one revision earlier. Nil if the event only removes an orphan, which no client could
    /// see.
    package func completed(with earlier: NodeLookup) -> NodeEvent? {
        var event = self
        event.previous = earlier.node
        guard action.removes else { return event }
        guard let old = earlier.node, old.isDirectory == node.isDirectory else { return nil }
        event.node = old
        // A node without a TTL cannot expire, so a v3 client has deleted its key.
        if action == .expire, old.expiration == 0 { event.action = .delete }
        return event
    }

    /// Builds the JSON response, with status 201 if the node is new. `now` is in nanoseconds since 1970.
    package func response(omittingNodes: Bool = false, at now: Int64) -> V2Response {
        let isNew = previous == nil && !action.removes
        return V2Response(isNew ? 201 : 200) { json in
            json.field("action", text: action.rawValue)
            if omittingNodes, !action.removes { return }
            json.key("node")
            json.beginObject()
            if action.removes {
                json.field("key", node.path.text)
                if node.isDirectory {
                    json.key("dir")
                    json.bool(true)
                }
            } else {
                json.content(of: node, at: now)
            }
            json.indexes(created: node.created == .zero ? index : node.created, modified: index)
            json.endObject()
            guard let previous else { return }
            json.key("prevNode")
            json.write(previous, at: now)
        }.at(index)
    }
}
