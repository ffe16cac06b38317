// NodeChange.swift: validates a v2 write against the current tree and decides what to store.
//
// Each action has its own rules:
//
//     set                creates or replaces a file. The node is new: it gets a new createdIndex
//     create             fails if the node exists
//     update             fails if the node is missing; keeps the createdIndex. A directory can only change its TTL
//     compareAndSwap     an update of a file whose value or modifiedIndex must match
//     delete             needs `dir` for an empty directory, and `recursive` for any other
//     compareAndDelete   deletes a file whose value or modifiedIndex must match
//
// Set and create also create missing parent directories. Every write replaces the TTL, so a write without one makes the
// node permanent.
//
// READ NEXT  GuardedWrite.swift

internal import Bytes
internal import Identifiers

/// A write that is valid for the tree as it was at the time of `lookup`.
package struct NodeChange: Sendable {
    package let request: KeyRequest
    var lookup: NodeLookup
    /// The node to write or to delete. The caller adds the lease and the expiration.
    package var node: TreeNode

    /// Validates the request, throwing the error for the client if it isn't allowed.
    package init(_ request: KeyRequest, after lookup: NodeLookup) throws(KeyError) {
        try lookup.legacyAuth.checkIsDisabled()
        self.request = request
        self.lookup = lookup
        if request.isInOrder { self.lookup.path = lookup.path.appending(Self.name(at: lookup.index.next.rawValue)) }
        let action = request.action
        if self.lookup.path.isRoot, action != .compareAndDelete { throw KeyError(.rootIsReadOnly, "/") }
        node = TreeNode(self.lookup.path, value: request.isDirectory ? nil : request.value)
        switch action {
        case .set, .create: try checkCreation()
        case .update, .compareAndSwap: try prepareUpdate()
        default: try prepareRemoval()
        }

        // Store the action with the node, since watch events are built from it. A refresh produces no event, unless the
        // request is a create.
        node.action = request.refreshes && action != .create ? .refresh : action
    }

    /// The name of an in-order key. It's zero-padded to 20 digits, enough for 64 bits, so names sort numerically.
    static func name(at index: Int64) -> ByteSlice {
        let digits = String(index)
        return ByteSlice(utf8: String(repeating: "0", count: 20 - digits.count) + digits)
    }

    /// The node that this write replaces or deletes, if any.
    package var previous: TreeNode? { lookup.node }

    /// Validates a set or a create. A set that refreshes a file's TTL keeps its value.
    private mutating func checkCreation() throws(KeyError) {
        try lookup.checkDirectories()
        if request.action == .create {
            if previous != nil { throw KeyError(.exists, node.path.text) }
            return
        }
        if previous?.isDirectory == true { throw KeyError(.notAFile, node.path.text) }
        guard request.refreshes else { return }
        let old = try lookup.existingNode()
        if !request.isDirectory { node.value = old.value }
    }

    /// Validates an update or a compare-and-swap, and carries over the node's createdIndex.
    private mutating func prepareUpdate() throws(KeyError) {
        let old = try lookup.existingNode()
        if request.action == .compareAndSwap { try compare(with: old) }
        if old.isDirectory, !request.value.isEmpty { throw KeyError(.notAFile, old.path.text) }
        node.value = old.isDirectory || request.refreshes ? old.value : request.value
        node.created = old.created
    }

    /// Validates a delete or a compare-and-delete.
    private mutating func prepareRemoval() throws(KeyError) {
        node = try lookup.existingNode()
        if request.action == .compareAndDelete { return try compare(with: node) }
        guard node.isDirectory, !request.isRecursive else { return }
        guard request.isDirectory else { throw KeyError(.notAFile, node.path.text) }
        if lookup.hasChildren { throw KeyError(.notEmpty, node.path.text) }
    }

    /// Checks the request's prevValue and prevIndex conditions. The error lists each mismatch.
    private func compare(with old: TreeNode) throws(KeyError) {
        guard let value = old.value else { throw KeyError(.notAFile, old.path.text) }
        var cause: [ByteSlice] = []
        if !request.previousValue.isEmpty, request.previousValue != value {
            cause += [" [", request.previousValue, " != ", value, "]"]
        }
        if request.previousIndex > 0, request.previousIndex != old.modified.rawValue {
            cause.append(ByteSlice(utf8: " [\(request.previousIndex) != \(old.modified)]"))
        }

        // Each mismatch starts with a space, so drop the first one.
        if !cause.isEmpty { throw KeyError(.compareFailed, ByteSlice(joining: cause).dropFirst(1)) }
    }
}
