// Restore.swift: creating a new cluster from a snapshot.
//
// This file checks the directories, copies the snapshot to a staging directory, and moves the result into place.
// SnapshotRestore.swift updates the copy and writes the new WAL, and explains what happens to the IDs and the revision.
//
// A restore is all or nothing (`create`). The new cluster has the version of the snapshot, unless its members are
// started with `--cluster-version`, or `etcdutl migrate` chooses another one.
//
// READ NEXT  SnapshotCommands.swift

internal import BoltFile
internal import Bytes
package import CommandTree
internal import Disk
internal import Files
internal import Identifiers
internal import MemberStorage
internal import Membership
internal import SnapshotRestore
internal import TLS
internal import WriteAheadLog

/// The options for restoring one member. Set them, and then call `run`.
package struct Restore {
    /// A saved snapshot, or a copy of a database.
    package var source: String
    /// The data directory to create.
    package var directory: String
    /// A separate WAL directory, for example on a faster disk. Nil to keep the WAL in the data directory.
    package var logDirectory: String?
    package var name = "default"
    /// All members of the new cluster, as in `--initial-cluster`.
    package var cluster = "default=http://localhost:2380"
    /// The cluster token, which goes into the new member and cluster IDs.
    package var token = "etcd-cluster"
    /// This member's peer URLs, or nil to use those in `cluster`.
    package var advertisedURLs: [String]?
    /// Whether to accept a file whose checksum is missing or wrong. Its B+tree is checked either way.
    package var skipsHashCheck = false
    /// How much to add to the revision of the snapshot.
    package var revisionBump: Int64 = 0
    /// How much of the address space to reserve for the database, if that is more than it needs now.
    package var reservedBytes = 0
    /// The size of the new WAL's first segment.
    var segmentBytes = SegmentSize.defaultBytes
    /// The target revision for a point-in-time restore (SalvageCommand.swift).
    var lastRevision: Revision?

    private let disk = FileSystem()

    package init(_ source: String, to directory: String) {
        self.source = source
        self.directory = directory
    }

    /// Verifies the snapshot, and creates the data directory from it.
    package func run() throws(CommandFailure) -> RestoredMember {
        try checkDirectories()
        let saved = try SavedDatabase(source)
        try saved.verifyForRestore(skippingChecksum: skipsHashCheck)

        // Reserve 1 GiB of extra address space, so the copy can grow.
        return try run(reserving: saved.version.byteCount + 1 << 30) { path in
            try copy(saved, to: path)
            return try saved.revision()
        }
    }

    /// Creates the data directory, and cleans up on failure. `fill` writes the database to the path it's given and
    /// returns its revision. `bytes` is the address space to reserve for mapping it.
    func run(reserving bytes: Int, _ fill: (String) throws -> Revision) throws(CommandFailure) -> RestoredMember {
        let founder = try checkMembers()
        let newDirectories = [directory, logDirectory].compactMap { $0.flatMap(firstMissingDirectory) }
        do throws(CommandFailure) {
            return try attempt { try create(founder, reserving: bytes, fill) }
        } catch {
            removePartialOutput()
            for path in newDirectories where disk.contains(path) { try? disk.removeTree(path) }
            throw error
        }
    }

    /// Removes what `create` has written to directories that existed before. They were empty.
    private func removePartialOutput() {
        var paths = [staging, wrongValuesDirectory, joinPath(directory, "member")]
        if let logDirectory, let stagedLog {
            let names = (try? disk.list(logDirectory)) ?? []
            for name in names where name.hasSuffix(".wal") { try? disk.remove(joinPath(logDirectory, name)) }
            paths += [stagedLog, stagedLog + ".tmp"]
        }
        for path in paths where disk.contains(path) { try? disk.removeTree(path) }
    }

    // MARK: Checks

    /// Checks that the target directories are empty and the member flags are valid, before any slow work starts.
    func checkDirectories() throws(CommandFailure) {
        _ = try checkMembers()
        try checkIsEmpty(directory, "data-dir")
        if let logDirectory { try checkIsEmpty(logDirectory, "wal-dir") }
    }

    /// Validates the member flags, and derives the new cluster's IDs from them.
    func checkMembers() throws(CommandFailure) -> FoundingMember {
        do throws(InitialMembersError) {
            return try FoundingMember(name, of: cluster, token: token, advertisedURLs: advertisedURLs) {
                Digest.sha1.of($0)
            }
        } catch { throw CommandFailure(error.description) }
    }

    private func checkIsEmpty(_ path: String, _ flag: String) throws(CommandFailure) {
        guard disk.contains(path) else { return }
        let names = try? disk.list(path)
        if names == [] { return }
        throw CommandFailure(
            "\(flag) \"\(path)\" not empty or could not be read",
            hint: names == ["restoring"]
                ? "An earlier restore was interrupted. Remove this directory and try again."
                : "Nothing was changed. Choose a directory that does not exist, or move this one away first.")
    }

    /// The first directory on the way to `path` that has to be created. Nil if `path` exists.
    private func firstMissingDirectory(_ path: String) -> String? {
        guard !disk.contains(path) else { return nil }
        return firstMissingDirectory(parentPath(of: path)) ?? path
    }

    // MARK: Writing

    /// Where we build the data directory's contents before moving them into place.
    private var staging: String { joinPath(directory, "restoring") }
    /// Where a salvage saves the corrupt values that it omitted.
    var wrongValuesDirectory: String { joinPath(directory, "wrong-values") }
    /// Where we build a separate WAL directory. Nil if the WAL is in `staging`.
    var stagedLog: String? {
        logDirectory.map { sibling(of: $0, ".restoring") }
    }

    /// Because a server could start from a directory that contains only a part of the data, everything is written to a
    /// directory `restoring` first, and the last step renames `restoring/member` to `member`. If a step fails,
    /// everything that was created is removed. A crash can leave `restoring`, which no server reads.
    ///
    /// With `--wal-dir`, the log may be on another disk, so it is written next to that directory, and renamed in a step
    /// of its own. The database comes first: a server does not start if only the log is missing, but with a log that
    /// has no database, it would start as an empty cluster.
    private func create(
        _ founder: FoundingMember, reserving bytes: Int, _ fill: (String) throws -> Revision
    ) throws -> RestoredMember {
        // Build the database and WAL in the staging directories, first removing any WAL left by an interrupted restore.
        if let stagedLog, disk.contains(stagedLog) { try disk.removeTree(stagedLog) }
        let files = DataDirectory(
            staging, logDirectory: stagedLog, on: disk, reserving: max(bytes, reservedBytes), segmentBytes: segmentBytes
        )
        try files.prepare()
        let revision = try fill(joinPath(staging, "member/snap/db"))
        let data: RestoredData
        do throws(RestoreError) { data = try founder.restore(in: files, at: revision, bump: revisionBump) } catch {
            throw CommandFailure(error.description, hint: error.hint)
        }

        // Move the staged files into place, the database first and then a separate WAL.
        let member = joinPath(directory, "member")
        if disk.contains(member) {
            // `--wal-dir` is a directory in `member`, so the log has already been written there.
            try disk.rename(joinPath(staging, "member/snap"), to: joinPath(member, "snap"))
            try disk.syncDirectory(member)
            try disk.removeDirectory(joinPath(staging, "member"))
        } else {
            try disk.rename(joinPath(staging, "member"), to: member)
        }
        try disk.syncDirectory(directory)
        if let logDirectory, let stagedLog {
            try disk.rename(stagedLog, to: logDirectory)
            try disk.syncDirectory(parentPath(of: logDirectory))
        }
        try disk.removeDirectory(staging)
        return RestoredMember(settings: self, urls: founder.urls, data: data)
    }

    /// Copies the snapshot's pages without its trailing checksum. Shows progress in a terminal if it's large.
    private func copy(_ saved: SavedDatabase, to path: String) throws(DiskError) {
        let file = try disk.open(path, .creatingNew)
        var pages = CopyStream(saved.version)
        var position = 0
        let chunkBytes = 4 << 20
        let progressThresholdBytes = 100 << 20
        let showsProgress = StandardStream.error.isTerminal && pages.byteCount > progressThresholdBytes
        while let bytes = pages.next(upTo: chunkBytes) {
            try file.write(bytes, at: position)
            position += bytes.count
            if showsProgress { StandardStream.error.write("\r\(100 * position / pages.byteCount) % ") }
        }
        if showsProgress { StandardStream.error.write("\r") }
    }
}

/// Appends a suffix to a directory's name, after dropping any trailing slashes, which tab completion tends to add.
func sibling(of directory: String, _ suffix: String) -> String {
    String(directory.reversed().drop { $0 == "/" }.reversed()) + suffix
}
