// NodePath.swift: maps the path of a v2 node to its key in the v3 store.
//
// The store has a flat keyspace and can only read key ranges. We double the slash before the last name, so that both a
// directory's direct children and all of its descendants form contiguous ranges:
//
//     node                        key
//     directory /app              /_v2/keys//app/               the key of a directory ends with a slash
//     file      /app/port         /_v2/keys/app//port           the children of /app begin with /_v2/keys/app//
//     directory /app/db           /_v2/keys/app//db/
//     file      /app/db/host      /_v2/keys/app/db//host        all its descendants begin with /_v2/keys/app/
//
// Files and directories have different keys, so a transaction can ask "is this a directory?" without reading a value.
//
// READ NEXT  TreeNode.swift

package import Bytes

package struct NodePath: Hashable, Sendable {
    /// Empty for the root. No name is empty or contains a slash.
    package private(set) var names: [ByteSlice] = []

    /// A transaction has at most 128 operations, and a request needs two for each name.
    static let maximumDepth = 60
    package static let maximumBytes = 4096
    package static let root = NodePath(names: [])

    init(names: [ByteSlice]) { self.names = names }

    /// Resolves `.` and `..`, which cannot lead above the root.
    package init(_ text: ByteSlice) {
        for name in text.parts(between: "/") where name != "." {
            if name == ".." { _ = names.popLast() } else { names.append(name) }
        }
    }

    /// Parses a v3 key, or returns nil if it isn't a node's.
    init?(key: ByteSlice) {
        // The length check is only a rough bound that avoids parsing huge keys. The exact limits follow.
        guard key.view.starts(with: V2Keys.tree.view), key.count < 2 * Self.maximumBytes else { return nil }
        self.init(key.dropFirst(V2Keys.tree.count))

        // Parsing ignores repeated slashes, so encode the path again to check that the key is in canonical form.
        guard !isRoot, isWithinLimits, key == self.key(isDirectory: Self.isDirectory(key: key)) else { return nil }
    }

    static func isDirectory(key: ByteSlice) -> Bool { key[key.count - 1] == UInt8(ascii: "/") }

    package var depth: Int { names.count }
    var isRoot: Bool { names.isEmpty }
    var isWithinLimits: Bool {
        depth <= Self.maximumDepth && names.reduce(0) { $0 + 1 + $1.count } <= Self.maximumBytes
    }

    /// The path as clients see it, such as `/app/port`. As in etcd's responses, it's empty for the root.
    package var text: ByteSlice { ByteSlice(joining: names.flatMap { ["/", $0] }) }

    /// The ancestor at this depth.
    package func prefix(_ depth: Int) -> NodePath { NodePath(names: Array(names.prefix(depth))) }
    func appending(_ name: ByteSlice) -> NodePath { NodePath(names: names + [name]) }
    package func starts(with ancestor: NodePath) -> Bool { names.starts(with: ancestor.names) }

    /// Listings and recursive watches of a directory skip the names below it that begin with an underscore.
    func isHidden(below depth: Int) -> Bool { names.dropFirst(depth).contains { $0[0] == UInt8(ascii: "_") } }

    // MARK: Keys

    /// The node's v3 key. Don't call this for the root, which isn't stored.
    func key(isDirectory: Bool) -> ByteSlice {
        ByteSlice(joining: [V2Keys.tree, prefix(depth - 1).text, "//", names[depth - 1], isDirectory ? "/" : ""])
    }

    /// The key range of this directory's direct children.
    var children: Range<ByteSlice> { V2Keys.keys(beginningWith: ByteSlice(joining: [V2Keys.tree, text, "//"])) }
    /// The key range of everything below this directory.
    package var descendants: Range<ByteSlice> {
        V2Keys.keys(beginningWith: ByteSlice(joining: [V2Keys.tree, text, "/"]))
    }
}
