// SnapshotDiff.swift: `snapshot diff`, which compares the keys of two snapshots.
//
//     + "color"            only in the second file
//     - "shape"            only in the first file
//     ~ "size"  12 -> 40   changed, with the revisions of the last change
//
// It shows what was lost or changed between two backups. Two keys count as equal if their values are equal, because the
// revisions of two clusters cannot be compared. If the same revision is a different change in each file, then neither
// is a later backup of the other, and a last line says so.
//
// COST     The names and revisions of all keys of both files are in memory.
// READ NEXT  LastVersion.swift

internal import BoltFile
internal import Bytes
package import CommandTree
internal import EtcdAPI
internal import GoText
internal import Identifiers
internal import MVCC
internal import Protobuf

extension Command {
    package static let snapshotDiff = Command(
        "diff", taking: "<old file> <new file>", "Compares the keys of two snapshots", formats: [.simple],
        example: "etcdutl snapshot diff monday.db tuesday.db"
    ) { (invocation) throws(CommandFailure) in
        guard invocation.arguments.count == 2 else {
            throw CommandFailure("snapshot diff requires exactly two arguments", .arguments)
        }
        let old = try SavedDatabase(invocation.arguments[0])
        let new = try SavedDatabase(invocation.arguments[1])
        old.warnUnlessChecksumMatches()
        new.warnUnlessChecksumMatches()
        let changes = try attempt { try new.changes(since: old) }
        let divergence = try attempt { try new.firstDifferingRevision(from: old) }
        OutputBuffer.write { output in
            for change in changes { output.line(change) }
            if changes.isEmpty { output.line("The keys are the same.") }
            if let divergence {
                output.line(
                    "Their histories diverge at revision \(divergence), so they come from different clusters, "
                        + "or one was restored or is corrupt.")
            }
        }
    }
}

extension SavedDatabase {
    /// Maps each live key to the revision of its last change. The values stay on disk until they're compared.
    private func keys() throws -> [ByteSlice: KeyRevision] {
        var keys: [ByteSlice: KeyRevision] = [:]
        let backend = try backend()
        defer { withExtendedLifetime(backend) {} }
        var history = try RevisionCursor(of: backend, from: KeyRevision(main: .zero, sub: 0))
        while history.isValid {
            let key = ByteSlice(copying: try history.keyValue().key)

            // Later changes replace earlier ones. An empty key is just the marker for a restore's revision bump.
            if !key.isEmpty { keys[key] = history.stored.isTombstone ? nil : history.stored.revision }
            try history.next()
        }
        return keys
    }

    /// Reads the value that was written at a revision. The key bucket is indexed by revision, so it's a single lookup.
    private func value(at revision: KeyRevision) throws -> ByteSlice {
        let bucket = ByteSlice(utf8: "key")
        let key = StoredKey(revision).bytes
        let keyValue = try key.withView { key in
            try version.root.bucket(bucket.view)?.get(key).map { ByteSlice(copying: $0) }
        }
        return try keyValue.map { try KeyValue(decoding: $0).value } ?? ByteSlice()
    }

    /// The first revision at which the two files have different changes, or nil if they agree wherever they overlap.
    fileprivate func firstDifferingRevision(from other: SavedDatabase) throws -> Revision? {
        let ourBackend = try backend()
        let theirBackend = try other.backend()
        defer { withExtendedLifetime(ourBackend) {} }
        defer { withExtendedLifetime(theirBackend) {} }
        var ours = try RevisionCursor(of: ourBackend, from: KeyRevision(main: .zero, sub: 0))
        var theirs = try RevisionCursor(of: theirBackend, from: KeyRevision(main: .zero, sub: 0))

        // If only one file has a change, the other may have compacted it away or may be older. Between those two
        // limits, though, each file has every change.
        let compacted = try max(Store.storedCompaction(in: ourBackend), Store.storedCompaction(in: theirBackend))
        let newest = try min(Store.storedRevision(in: ourBackend), Store.storedRevision(in: theirBackend))

        // Merge the two histories, visiting each position that either of them has.
        while let position = [ours.position, theirs.position].compactMap(\.self).min(), position.main <= newest {
            let isInBoth = ours.position == theirs.position
            if isInBoth, try !ours.hasSameChange(as: theirs) { return position.main }
            if !isInBoth, position.main > compacted { return position.main }

            if ours.position == position { try ours.next() }
            if theirs.position == position { try theirs.next() }
        }
        return nil
    }

    /// One line for each key that differs, in key order.
    fileprivate func changes(since old: SavedDatabase) throws -> [String] {
        let before = try old.keys()
        let after = try keys()
        var changes: [(key: ByteSlice, text: String)] = []
        for (key, revision) in after {
            let name = GoText.quoted(key.view)
            guard let earlier = before[key] else {
                changes.append((key, "+ \(name)"))
                continue
            }
            if try value(at: revision) != old.value(at: earlier) {
                changes.append((key, "~ \(name)  \(earlier.main) -> \(revision.main)"))
            }
        }
        for key in before.keys where after[key] == nil { changes.append((key, "- \(GoText.quoted(key.view))")) }
        return changes.sorted { $0.key < $1.key }.map(\.text)
    }
}

extension RevisionCursor {
    /// Nil once the cursor has passed the last change.
    fileprivate var position: KeyRevision? { isValid ? stored.revision : nil }

    fileprivate func hasSameChange(as other: RevisionCursor) throws -> Bool {
        let ours = try keyValue()
        let theirs = try other.keyValue()
        return stored.isTombstone == other.stored.isTombstone && ours.key == theirs.key && ours.value == theirs.value
    }
}
