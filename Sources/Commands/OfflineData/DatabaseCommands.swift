// DatabaseCommands.swift: the `db` commands, which inspect a member's database or a saved snapshot.
//
//     db buckets FILE          the tables of the database, with their sizes
//     db keys FILE [BUCKET]    the entries of one of them
//     db pages FILE            how the file's pages are used
//     db check FILE            whether everything can be read
//
// Backend/BackendBucket.swift explains the buckets.
//
// READ NEXT  SnapshotDiff.swift

internal import Backend
internal import BoltFile
internal import Bytes
package import CommandTree
internal import Disk
internal import EtcdAPI
internal import Files
internal import GoText
internal import Identifiers
internal import MVCC
internal import Protobuf
internal import WriteAheadLog

extension Command {
    package static let database = Command(
        group: "db", "Shows the contents of a database or a saved snapshot",
        [
            inspectionCommand("buckets", "Lists the buckets with their sizes") { saved, _, output in
                try saved.writeBuckets(to: &output)
            },
            inspectionCommand("keys", "Lists the entries of a bucket", takesBucket: true) { saved, bucket, output in
                try saved.writeEntries(of: bucket ?? "key", to: &output)
            },
            inspectionCommand("pages", "Shows how much of the file is in use") { saved, _, output in
                try saved.writePages(to: &output)
            },
            inspectionCommand("check", "Reads the whole database and reports any corruption") { saved, _, output in
                try saved.checkEverything(&output)
            },
        ])

    /// Declares a command that opens a database and passes it to `write`, along with the bucket argument, if any.
    private static func inspectionCommand(
        _ name: String, _ about: String, takesBucket: Bool = false,
        _ write: @escaping @Sendable (SavedDatabase, String?, inout OutputBuffer) throws -> Void
    ) -> Command {
        let arguments = takesBucket ? "<filename> [bucket]" : "<filename>"
        let maxArguments = takesBucket ? 2 : 1
        return Command(
            name, taking: arguments, about, formats: [.simple], example: "etcdutl db \(name) s1.etcd",
            details: "The file can be a saved snapshot, a database, or a data directory."
        ) { (invocation) throws(CommandFailure) in
            let words = invocation.arguments
            guard 1...maxArguments ~= words.count else {
                throw CommandFailure("db \(name) requires \(arguments)", .arguments)
            }
            let memberDatabase = joinPath(words[0], "member/snap/db")
            let saved = try SavedDatabase(FileSystem().contains(memberDatabase) ? memberDatabase : words[0])
            try OutputBuffer.write { (output) throws(CommandFailure) in
                var part = OutputBuffer()
                try attempt { try write(saved, words.dropFirst().first, &part) }
                output.bytes.append(part.bytes.view)
            }
            saved.warnUnlessChecksumMatches()
        }
    }
}

extension SavedDatabase {
    /// Calls `body` with a cursor at each entry of a tree.
    private func forEach(in tree: Tree, _ body: (Cursor) throws -> Void) throws {
        var cursor = tree.cursor()
        try cursor.first()
        while cursor.isValid {
            try body(cursor)
            try cursor.next()
        }
    }

    /// Prints each bucket's entry count, and the total size of its keys and values.
    fileprivate func writeBuckets(to output: inout OutputBuffer) throws {
        var rows: [[String]] = []
        try forEach(in: version.root) { bucket in
            guard let tree = try bucket.bucket() else { return }
            var entries = 0
            var bytes = 0
            try forEach(in: tree) { entry in
                entries += 1
                bytes += entry.key.count + entry.value.count
            }
            rows.append([bucket.key.lossyText, "\(entries)", GoText.size(Int64(bytes))])
        }
        output.table(["bucket", "entries", "size"], rows)
    }

    /// Prints one line for each entry in a bucket.
    fileprivate func writeEntries(of name: String, to output: inout OutputBuffer) throws {
        let key = ByteSlice(utf8: name)
        guard let tree = try version.root.bucket(key.view) else {
            throw CommandFailure("there is no bucket \(name)", hint: "`etcdutl db buckets` lists them.")
        }
        // Only print the size of user records and key values, since they can be secret or very large.
        try forEach(in: tree) { entry in
            if name == "key" {
                output.line(Self.describe(entry))
            } else {
                let value = name == "authUsers" ? "\(entry.value.count) bytes" : GoText.quoted(entry.value)
                output.line("\(GoText.quoted(entry.key)) = \(value)")
            }
        }
    }

    /// Describes an entry in the key bucket, which holds one revision of a key.
    private static func describe(_ entry: Cursor) -> String {
        guard let stored = StoredKey(entry.key) else { return "\(GoText.quoted(entry.key)): not a revision" }
        let value = ByteSlice(copying: entry.value)
        guard let keyValue = try? KeyValue(decoding: value) else { return "\(stored.revision): not a key with a value" }
        let key = GoText.quoted(keyValue.key.view)
        if stored.isTombstone { return "\(stored.revision)  delete \(key)" }
        if value.isEmpty { return "\(stored.revision)  the revision was raised by a restore" }
        let lease = keyValue.lease == .none ? "" : ", lease \(keyValue.lease)"
        let size = GoText.size(Int64(keyValue.value.count))
        return "\(stored.revision)  put \(key), version \(keyValue.version), \(size)\(lease)"
    }

    /// Prints how many pages are leaves, branches, meta pages and free.
    fileprivate func writePages(to output: inout OutputBuffer) throws {
        let nodes = try version.nodes()
        let totalPages = Int(version.meta.highWater)
        func row(_ name: String, _ nodes: [NodeSummary]) -> [String] {
            let pages = nodes.reduce(0) { $0 + $1.pages }
            return [name, "\(pages)", "\(nodes.reduce(0) { $0 + $1.elements })", size(pages)]
        }
        func size(_ pages: Int) -> String { GoText.size(Int64(pages * version.meta.pageSize)) }

        // The file starts with two meta pages. We count all remaining pages that aren't part of a tree as free.
        let metaPages = 2
        let freePages = totalPages - metaPages - nodes.reduce(0) { $0 + $1.pages }
        output.table(
            ["use", "pages", "entries", "size"],
            [
                row("leaf", nodes.filter(\.isLeaf)),
                row("branch", nodes.filter { !$0.isLeaf }),
                ["meta", "\(metaPages)", "", size(metaPages)],
                ["free", "\(freePages)", "", size(freePages)],
                ["all", "\(totalPages)", "", size(totalPages)],
            ])
    }

    /// Checks the B+tree and every revision in it, and prints a summary. Throws if the database is corrupt.
    fileprivate func checkEverything(_ output: inout OutputBuffer) throws {
        let store: Store
        do { store = try checkedStore() } catch {
            throw CommandFailure((error as? CommandFailure)?.message ?? "\(error)", hint: corruptionAdvice)
        }

        // A changed byte within a value leaves the tree intact, so only a snapshot's checksum can reveal it.
        if !isInDataDirectory { try checkEnding() }
        let compaction = store.compacted > .zero ? "compacted up to \(store.compacted)" : "not compacted"
        output.line("No problems. \(store.keyCount) keys, revision \(store.revision), \(compaction).")
        try warnAboutZeros(&output)
    }

    /// Warns about values that may contain a zeroed page. A large value spills onto overflow pages, which have no
    /// header to check. We look at half-page chunks, since a zeroed page covers at least one however it's aligned.
    private func warnAboutZeros(_ output: inout OutputBuffer) throws {
        let name = BackendBucket.key.name
        let chunkBytes = version.meta.pageSize / 2
        guard let tree = try version.root.bucket(name.view) else { return }
        var suspectEntries: [String] = []
        try forEach(in: tree) { entry in
            let starts = stride(from: 0, through: entry.value.count - chunkBytes, by: chunkBytes)
            if starts.contains(where: { entry.value[$0..<$0 + chunkBytes].isAllZero }) {
                suspectEntries.append(Self.describe(entry))
            }
        }
        guard let first = suspectEntries.first else { return }
        output.line("But \(suspectEntries.count) of the values contain long runs of zeros, such as: \(first)")
        output.line("If no client wrote them, pages are lost. \(corruptionAdvice)")
    }
}
