// TreeNode.swift: a v2 file or directory, and its encoding as a v3 value.
//
// The value's first line holds the metadata that the v3 store doesn't track:
//
//     compareAndSwap 5 1798761600000000000      the action that wrote it, its createdIndex, its expiration
//     81                                        the value of a file
//
// A transaction cannot know its own revision in advance, so a createdIndex of 0 means "the revision of this write".
// The expiration is only for display. What actually deletes an expired node is the lease attached to its key.
//
// READ NEXT  KeyRequest.swift

package import Bytes
internal import EtcdAPI
package import Identifiers
internal import JSON
internal import Trace

package enum NodeAction: String, CaseIterable, Sendable {
    case get, set, create, update, compareAndSwap, delete, compareAndDelete, expire
    /// Only the TTL was renewed. Watchers are not told.
    case refresh
    /// A directory was created on the way to another node. Watchers are not told.
    case parent

    package var removes: Bool { self == .delete || self == .compareAndDelete || self == .expire }
}

package struct TreeNode: Sendable {
    /// How far into a value we look for the end of the metadata line.
    private static let maximumMetadataBytes = 64

    package var path: NodePath
    /// A file's contents, or nil for a directory.
    package var value: ByteSlice?
    /// The node's createdIndex. Zero for the root and for a new node that hasn't been written yet.
    var created = Revision.zero
    /// The revision of the last write of its key.
    var modified = Revision.zero
    /// In nanoseconds since 1970; 0 for a node without a TTL.
    package var expiration: Int64 = 0
    package var lease = LeaseID.none
    /// The action of the last write.
    var action = NodeAction.set

    init(_ path: NodePath, value: ByteSlice?) {
        self.path = path
        self.value = value
    }

    /// Decodes a stored node, or returns nil if the key isn't a node's. A value with no metadata line, such as one
    /// written by a v3 client, is used as is.
    init?(_ stored: KeyValue) {
        guard let path = NodePath(key: stored.key) else { return nil }
        self.init(path, value: stored.value)
        created = stored.modRevision
        modified = stored.modRevision
        parseMetadata(of: stored)
        if NodePath.isDirectory(key: stored.key) { value = nil }
    }

    /// Applies the metadata line and strips it from `value`. Does nothing if there's no valid one.
    private mutating func parseMetadata(of stored: KeyValue) {
        let start = stored.value.prefix(min(stored.value.count, Self.maximumMetadataBytes))
        guard let lineEnd = start.view.firstIndex(of: UInt8(ascii: "\n")) else { return }
        let words = start.prefix(lineEnd).lossyText.split(separator: " ")
        guard words.count == 3, let action = NodeAction(rawValue: String(words[0])) else { return }
        guard let created = Int64(words[1]), let expiration = Int64(words[2]), expiration >= 0 else { return }

        self.action = action
        self.expiration = expiration
        lease = stored.lease
        if created > 0 { self.created = Revision(rawValue: created) }
        value = stored.value.dropFirst(lineEnd + 1)
    }

    package var isDirectory: Bool { value == nil }
    var key: ByteSlice { path.key(isDirectory: isDirectory) }

    /// The request that stores this node: the metadata line followed by the value.
    var put: PutRequest {
        let head = ByteSlice(utf8: "\(action.rawValue) \(created) \(expiration)\n")
        return PutRequest(key: key, value: ByteSlice(joining: [head, value ?? ""]), lease: lease)
    }
}

extension JSONWriter {
    /// Writes the fields that precede the children of a directory. `now` is in nanoseconds since 1970.
    mutating func content(of node: TreeNode, at now: Int64) {
        if !node.path.isRoot { field("key", node.path.text) }
        if let value = node.value {
            field("value", value)
        } else {
            key("dir")
            bool(true)
        }
        guard node.expiration > 0 else { return }
        field("expiration", text: timeText(node.expiration))
        // Round up to whole seconds, and report at least 1. A new leader extends all leases, so a node can outlive its
        // expiration.
        field("ttl", number: max(0, node.expiration - now - 1) / 1_000_000_000 + 1)
    }

    /// Writes modifiedIndex and createdIndex, except for the root, which has neither.
    mutating func indexes(created: Revision, modified: Revision) {
        guard created > .zero else { return }
        field("modifiedIndex", number: modified.rawValue)
        field("createdIndex", number: created.rawValue)
    }

    /// As in etcd, a new TTL does not change the modifiedIndex that a directory shows.
    mutating func indexes(of node: TreeNode) {
        indexes(created: node.created, modified: node.isDirectory ? node.created : node.modified)
    }

    mutating func field(_ name: StaticString, _ bytes: ByteSlice) {
        key(name)
        withExtendedLifetime(bytes) { string(utf8: bytes.view) }
    }

    mutating func field(_ name: StaticString, text: String) {
        key(name)
        string(text)
    }

    mutating func field(_ name: StaticString, number value: some FixedWidthInteger) {
        key(name)
        number(value)
    }
}

/// Formats nanoseconds since 1970 as Go does: RFC 3339, without trailing zeros in the fraction.
func timeText(_ nanoseconds: Int64) -> String {
    // Take off the final "Z", trim the fraction and put it back.
    var text = wallClockText(nanoseconds).dropLast()
    while text.last == "0" { text.removeLast() }
    return (text.last == "." ? text.dropLast() : text) + "Z"
}
