// StorageReport.swift: what `visualizer storage` says about a member's files.
//
// The report has a headline and up to four sections:
//
//     1  the write-ahead log (WAL)   its segments, its last records and how it ends
//     2  the database                its two meta pages and the B+tree below the current one
//     3  space usage                 how much is live data, history or free space
//     4  the keys                    each with its revisions or, if there are many, grouped by prefix
//
// It never shows values. This file prepares the content, which StorageText.swift lays out for a terminal and
// StorageDiagram.swift draws on a canvas.
//
// READ NEXT  StorageText.swift

import Bytes
import Drawing
import GoText

struct StorageReport {
    static let walGlossary = """
        A disk writes one 512-byte sector at a time. An entry is one request; a state holds the term, the vote and \
        the commit index. A sync mark follows what was fsynced.
        """
    static let treeGlossary = """
        Commits alternate between two meta pages, and the newer one points to the root. A bucket is a named tree: its \
        branch pages point to other pages, and its leaf pages hold the values. A tombstone marks a deletion.
        """

    /// The path of the data directory or snapshot.
    let subtitle: String
    /// Nil if there's no WAL.
    let wal: WALMap?
    /// Nil if there's no database.
    let database: DatabaseReport?

    init(_ storage: StorageMap) {
        subtitle = Typography.printable(storage.name)
        wal = storage.wal
        database = storage.tree.map { DatabaseReport($0) }
    }

    /// The first problem with the files or, if they're healthy, how much of the database is live data.
    var headline: String {
        if let wal, wal.isCorrupt { return "The WAL cannot be read to the end" }
        guard let database else { return "There is a WAL but no database" }
        return database.headline
    }

    /// Formats a byte count with a unit, such as "25 kB".
    static func formatSize(_ bytes: Int) -> String { GoText.size(Int64(bytes)) }
}

extension WALMap.Segment {
    var summary: String {
        "\(name): \(Typography.pluralized(recordCount, "record")), \(StorageReport.formatSize(usedBytes))"
    }
}

/// The sections of the report that describe the database.
struct DatabaseReport {
    struct KeyTable {
        struct Row {
            /// A key or a key prefix.
            let key: String
            let detail: String
        }

        let title: String
        let rows: [Row]
    }

    // These limits keep the report short, however large the database is.
    private static let maxProblems = 3
    private static let maxTableRows = 8
    private static let maxRevisionsPerKey = 8
    private static let maxKeyLength = 200

    private let tree: TreeMap
    private let space: SpaceUse

    init(_ tree: TreeMap) {
        self.tree = tree
        space = SpaceUse(tree)
    }

    // MARK: - The tree

    /// Without an intact meta page we can't find the tree, so there's no space usage or key table to show.
    var hasIntactMeta: Bool { tree.currentMeta != nil }

    fileprivate var headline: String {
        guard hasIntactMeta else { return "This is not a database, or both meta pages are corrupt" }
        guard tree.problems.isEmpty else { return "The database is corrupt" }
        let size = StorageReport.formatSize(tree.sizeBytes)
        let liveShare = percentage(for: space.currentBytes)
        return "The database is \(size), and its current revisions take up \(liveShare) of that"
    }

    var treeTitle: String {
        guard hasIntactMeta else { return "The database" }
        var title = "The database, in pages of \(tree.pageSize) bytes"

        // Only mention the file's size if it still differs from the database's after rounding.
        let fileSize = StorageReport.formatSize(tree.fileBytes)
        if fileSize != StorageReport.formatSize(tree.sizeBytes) {
            title += ". Its file is \(fileSize), with room to grow"
        }
        return title
    }

    /// The boxes for meta pages 0 and 1, with the tree below the current one.
    var metaShapes: [TreeShape] { tree.metas.indices.map { TreeShape(metaPage: $0, in: tree) } }

    /// The first few problems that the consistency check found.
    var problems: [String] {
        guard omitsProblems else { return tree.problems }
        return tree.problems.prefix(Self.maxProblems) + [
            "Only \(Self.maxProblems) of \(tree.problems.count) problems are listed."
        ]
    }

    /// Whether `problems` leaves some out.
    var omitsProblems: Bool { tree.problems.count > Self.maxProblems }

    // MARK: - Space usage

    var nonemptyCategories: [SpaceUse.Category] { space.categories.filter { $0.bytes > 0 } }

    /// Returns `bytes` as a fraction of the database's size, from 0 to 1.
    func fraction(for bytes: Int) -> Double { min(1, Double(bytes) / Double(max(1, tree.sizeBytes))) }

    /// Formats `bytes` as a share of the database's size, rounded to the nearest percent.
    func percentage(for bytes: Int) -> String {
        let percent = Int(100 * fraction(for: bytes) + 0.5)
        return percent == 0 && bytes > 0 ? "<1%" : "\(percent)%"
    }

    // MARK: - Keys

    /// Lists every key with its revisions or, if there are too many keys for that, the largest prefixes.
    func keyTable() -> KeyTable {
        var revisionsByKey: [ByteSlice: [StoredRow]] = [:]
        for row in tree.rows {
            revisionsByKey[row.key, default: []].append(row)
            if revisionsByKey.count > Self.maxTableRows { return prefixTable() }
        }

        var rows: [KeyTable.Row] = []
        for (key, revisions) in revisionsByKey.sorted(by: { $0.key < $1.key }) {
            let label = Typography.printable(key, limit: Self.maxKeyLength)
            rows.append(KeyTable.Row(key: label, detail: Self.formatRevisions(revisions)))
        }
        return KeyTable(title: "The index, from keys to revisions", rows: rows)
    }

    /// Lists a key's latest revisions, and counts the earlier ones.
    private static func formatRevisions(_ revisions: [StoredRow]) -> String {
        var items: [String] = []
        if revisions.count > maxRevisionsPerKey {
            items.append("\(revisions.count - maxRevisionsPerKey) earlier ones")
        }
        for row in revisions.suffix(maxRevisionsPerKey) {
            items.append(row.isTombstone ? "\(row.revision) (tombstone)" : "\(row.revision)")
        }
        return items.joined(separator: ", ")
    }

    private func prefixTable() -> KeyTable {
        var rows: [KeyTable.Row] = []
        for prefix in space.prefixes.prefix(Self.maxTableRows) {
            let label = Typography.printable(prefix.name, limit: Self.maxKeyLength)
            let keyCount = Typography.pluralized(prefix.keyCount, "key")
            let currentSize = StorageReport.formatSize(prefix.currentBytes)
            let oldSize = StorageReport.formatSize(prefix.oldBytes)
            rows.append(KeyTable.Row(key: label, detail: "\(keyCount), \(currentSize) current, \(oldSize) old"))
        }
        let isComplete = rows.count == space.prefixes.count
        let title = isComplete ? "The prefixes" : "The largest of \(space.prefixes.count) prefixes"
        return KeyTable(title: title, rows: rows)
    }
}
