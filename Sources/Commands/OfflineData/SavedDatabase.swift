// SavedDatabase.swift: opening a saved snapshot, and finding out whether it is complete.
//
// A snapshot is a copy of a member's database. When the server sends one, it adds a checksum, because a copy
// that was cut off in transit can look intact until it is needed:
//
//     | pages of the database, a multiple of 512 bytes | SHA-256 of them, 32 bytes |
//
// A file copied from a data directory (`member/snap/db`) has no checksum, and if a server was writing to it, the copy
// can mix old and new pages. Checking the B+tree finds pages that don't fit together, but not a changed byte within a
// value. Nothing in a file says which of the two kinds it is, so we have to go by its size:
//
//     size                          what it is                        `status`       `restore`
//     32 over a multiple of 512     a snapshot                        verifies it    verifies it
//     a whole number of pages       a database, or a snapshot that    warns          needs --skip-hash-check
//                                   has lost exactly its checksum
//     anything else                 truncated or extended             refuses it     needs --skip-hash-check
//
// So a missing checksum is never passed over in silence. Otherwise, an editor that adds a final newline to a corrupt
// snapshot would turn it into a good one.
//
// READ NEXT  Restore.swift

package import Backend
package import BoltFile
internal import Bytes
package import CommandTree
internal import Disk
internal import Files
internal import Identifiers
internal import MVCC
package import SnapshotRestore
internal import TLS

/// A database file that is open for reading.
package struct SavedDatabase {
    /// Why a file couldn't be opened or verified. Callers find it in a `CommandFailure`'s `underlyingError`.
    package enum Fault: Error {
        /// A running server has locked the file.
        case inUse
        case checksumMismatch
        /// The file's size fits neither a snapshot nor a database.
        case unexpectedSize
        /// The file can't be opened as a B+tree.
        case invalidFile(BoltError)
        /// The file opens, but its pages don't fit together.
        case brokenTree
    }

    private let path: String
    private let mapping: MappedFile
    /// A read-only view of the B+tree. It points into `mapping`, so keep this `SavedDatabase` alive while you use it.
    let version: FrozenVersion
    /// The checksum at the end. Nil if the file's size leaves no room for one.
    private let digest: ByteSlice?

    static let digestBytes = 32
    private static let blockBytes = 512

    /// Whether a file of this size ends with a checksum.
    package static func hasDigest(fileSize: Int) -> Bool { fileSize % blockBytes == digestBytes }

    /// Whether a file is a member's own database, which never has a checksum, rather than some kind of backup.
    private static func isInDataDirectory(_ path: String) -> Bool { path.hasSuffix("snap/db") }

    var isInDataDirectory: Bool { Self.isInDataDirectory(path) }

    private static func corruptionAdvice(for path: String) -> String {
        guard isInDataDirectory(path) else { return lastResort }
        return "If the cluster has a healthy majority, replace this member. Otherwise, `etcdutl salvage` recovers what "
            + "the file and the WAL still contain."
    }

    var corruptionAdvice: String { Self.corruptionAdvice(for: path) }

    /// Locks and maps the file. This doesn't check its contents, which is up to `verify`.
    package init(_ path: String) throws(CommandFailure) {
        self.path = path
        let disk = FileSystem()
        guard let status = try attempt({ try disk.status(of: path) }) else {
            throw CommandFailure("stat \(path): no such file or directory")
        }
        guard !status.isDirectory else {
            let database = joinPath(path, "member/snap/db")
            throw CommandFailure(
                "open \(path): is a directory",
                hint: disk.contains(database) ? "The database of this data directory is \(database)." : nil)
        }
        mapping = try attempt { try Self.lock(path).map(reserving: status.size) }

        // Split off the checksum, if there is one, and open the rest as a B+tree.
        let hasDigest = Self.hasDigest(fileSize: status.size)
        let length = status.size - (hasDigest ? Self.digestBytes : 0)
        digest = hasDigest ? ByteSlice(copying: mapping[length..<status.size]) : nil
        do throws(BoltError) {
            version = try FrozenVersion(mapping: mapping[0..<length], fileLength: length)
        } catch {
            if let hint = Self.wrongFileHint(for: path) { throw CommandFailure("invalid database", hint: hint) }
            throw CommandFailure(
                "invalid database", hint: "\(path), \(error.reason).\n\(Self.corruptionAdvice(for: path))",
                underlyingError: Fault.invalidFile(error))
        }
    }

    /// Opens and checks a snapshot, a `db` file or the database in a data directory. `progress` gets the fraction of
    /// the file whose checksum has been computed.
    package static func verified(
        at path: String, progress: (Double) -> Void = { _ in }
    ) throws(CommandFailure) -> SavedDatabase {
        let databases = ["member/snap/db", "snap/db"].map { joinPath(path, $0) }
        let saved = try SavedDatabase(databases.first { (try? FileSystem().status(of: $0)) != nil } ?? path)
        if saved.isInDataDirectory {
            try saved.checkTree()
        } else {
            try saved.checkEnding(progress: progress)
            try saved.checkTree()
            saved.warnIfChecksumIsMissing()
        }
        return saved
    }

    /// Opens the file for reading. Throws if a server uses it.
    static func lock(_ path: String) throws -> FileSystem.File {
        let file = try FileSystem().open(path, .reading)
        guard try file.tryLock(.shared) else {
            throw CommandFailure(
                "\(path) is in use by a running server",
                hint: "Save a snapshot with `etcdctl snapshot save FILE`, or stop the server first.",
                underlyingError: Fault.inUse)
        }
        return file
    }

    /// Returns a hint if the user passed a .snap or .wal file instead of a database.
    private static func wrongFileHint(for path: String) -> String? {
        let advice = "Use the file `db` in `member/snap`, or one that `etcdctl snapshot save` has written."
        if path.hasSuffix(".snap") {
            let database = joinPath(parentPath(of: path), "db")
            return "A .snap file lists the members of the cluster. It has no keys. "
                + (FileSystem().contains(database) ? "They are in \(database)." : advice)
        }
        if path.hasSuffix(".wal") { return "A .wal file is a WAL segment. \(advice)" }
        return nil
    }

    /// The database as a server reads it. Changes stay in memory. Valid as long as this value exists.
    package func backend() throws -> Backend {
        try Backend(BoltFile(mapping: mapping.reserved, fileLength: mapping.count - (digest?.count ?? 0)))
    }

    /// Whether the file has the size of a database without a checksum.
    private var isPlainDatabase: Bool { mapping.count % version.meta.pageSize == 0 }

    /// Checks the size, the checksum if there is one, and the B+tree. A copied database passes even if its values are
    /// corrupt, so tell the user with `warnIfChecksumIsMissing`.
    package func verify() throws(CommandFailure) {
        try checkEnding()
        try checkTree()
    }

    /// Makes sure that the file can be restored. Unlike `verify`, this requires a checksum, unless told to skip it.
    func verifyForRestore(skippingChecksum: Bool) throws(CommandFailure) {
        guard !skippingChecksum else { return try checkTree() }
        guard digest != nil else {
            let advice =
                isPlainDatabase
                ? "\(path) has no checksum. If it's a copy of member/snap/db, add --skip-hash-check. If "
                    + "`etcdctl snapshot save` wrote it, it has been truncated or changed, so use another snapshot."
                : unexpectedSizeAdvice
            throw CommandFailure("snapshot missing hash but --skip-hash-check=false", hint: advice)
        }
        try verify()
    }

    package func warnIfChecksumIsMissing() {
        guard digest == nil else { return }
        StandardStream.error.write(
            "Warning: \(path) has no checksum, so its contents are unverified. That's normal for a copy of "
                + "member/snap/db, but if `etcdctl snapshot save` wrote it, it has been truncated or changed.\n")
    }

    /// For a command that's also useful on a corrupt file: warns about a backup, unless its checksum matches.
    func warnUnlessChecksumMatches() {
        if isInDataDirectory { return }
        do throws(CommandFailure) {
            try checkEnding()
            warnIfChecksumIsMissing()
        } catch {
            StandardStream.error.write("Warning: \(path) has been truncated or changed since it was saved.\n")
        }
    }

    private static let lastResort =
        "Use another snapshot. As a last resort, `etcdutl salvage` recovers what is readable."

    private var unexpectedSizeAdvice: String {
        "The size of \(path) fits neither a snapshot nor a database, so it has been truncated or extended. "
            + Self.lastResort
    }

    /// Throws unless the file ends with a checksum that matches, or with the last page of a database.
    package func checkEnding(progress: (Double) -> Void = { _ in }) throws(CommandFailure) {
        if isPlainDatabase { return }
        guard let digest else {
            throw CommandFailure(
                "sha256 checksum not found [bytes: \(mapping.count)]", hint: unexpectedSizeAdvice,
                underlyingError: Fault.unexpectedSize)
        }
        let computed = checksum(ofFirst: mapping.count - digest.count, progress: progress)
        guard computed == digest else {
            // Print the checksums the way Go prints a byte slice, such as [12 255 7].
            func list(_ bytes: ByteSlice) -> String {
                "[" + (0..<bytes.count).map { "\(bytes.view[$0])" }.joined(separator: " ") + "]"
            }
            throw CommandFailure(
                "expected sha256 \(list(digest)), got \(list(computed))",
                hint: "The file has changed since it was saved, or it is incomplete. " + Self.lastResort,
                underlyingError: Fault.checksumMismatch)
        }
    }

    private func checksum(ofFirst length: Int, progress: (Double) -> Void) -> ByteSlice {
        let chunkBytes = 16 << 20
        var running = RunningDigest(.sha256)
        for start in stride(from: 0, to: length, by: chunkBytes) {
            progress(Double(start) / Double(length))
            running.update(mapping[start..<min(start + chunkBytes, length)])
        }
        return running.finish()
    }

    /// Checks the B+tree's structure, and throws an error that lists the problems.
    package func checkTree() throws(CommandFailure) {
        let problems = version.check()
        guard problems.isEmpty else {
            throw CommandFailure(
                "snapshot file integrity check failed. \(problems.count) errors found.\n"
                    + problems.map(\.reason).joined(separator: "\n"),
                hint: "The B+tree in \(path) is corrupt. " + Self.lastResort, underlyingError: Fault.brokenTree)
        }
        // A correct tree can still lack the buckets of a database.
        do { _ = try backend() } catch {
            throw CommandFailure("\(error)", hint: Self.lastResort, underlyingError: Fault.brokenTree)
        }
    }

    /// Checks the tree, and then reads the keys as a server does, which checks each revision.
    func checkedStore() throws -> Store {
        try checkTree()
        return try Store(restoring: try backend(), seed: 0)
    }

    /// The newest revision of the keys.
    func revision() throws -> Revision { try DatabaseHash(of: version, .file).revision }

    /// Returns what `snapshot status` prints. We also verify the checksum. Go's etcdutl only checks the tree, so it
    /// accepts files that `snapshot restore` rejects.
    package func status() throws(CommandFailure) -> SnapshotStatus {
        try verify()
        return try attempt { try SnapshotStatus(of: version, try backend()) }
    }
}

extension Flag {
    package static let lockTimeout = Flag(
        "timeout", .duration, "how long to wait for a database that a server is using (0: forever; default: not at all)"
    )
}

extension Invocation {
    /// With `--timeout`, gives a server that is shutting down the time to release its database.
    func waitForLock(of path: String) {
        guard isGiven("timeout"), let file = try? FileSystem().open(path, .reading) else { return }
        let startTime = SystemClock.monotonicNanoseconds
        let limit = duration("timeout")
        let pollIntervalNanoseconds: UInt64 = 50_000_000
        while (try? file.tryLock(.shared)) == false {
            if limit > 0, SystemClock.monotonicNanoseconds - startTime >= limit { return }

            // Nothing signals this semaphore, so this just sleeps.
            _ = BinarySemaphore().wait(upTo: pollIntervalNanoseconds)
        }
    }
}
