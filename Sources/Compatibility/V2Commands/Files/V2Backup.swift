// V2Backup.swift: the `backup` command, which copies a data directory and can keep only its v2 keys.
//
// etcd has a separate v2 store, so `--with-v3=false` simply omits the database. Our v2 keys are in the database, under
// /_v2/. We therefore copy everything, and append a transaction to the copy's WAL that deletes all other keys. Their
// history remains until the next compaction.
//
// If the copy rejoined the original cluster, it could become the leader and replicate that deletion. To prevent this,
// we first append entries that remove the other members, as `--force-new-cluster` does.
//
// Scripts take v2 backups while the member is running. A database commit writes only to free pages and then to a meta
// page, so if the meta pages didn't change while we copied, the copy is as consistent as a directory after a crash.

internal import Backend
internal import Bytes
package import CommandTree
internal import Disk
internal import EtcdAPI
internal import Files
internal import Identifiers
internal import Member
internal import MemberStorage
internal import Membership
internal import OfflineData
internal import Protobuf
internal import Raft
internal import RaftMessages
internal import V2API
internal import WriteAheadLog

extension Command {
    /// Defines the command. `withV3` is the default for `--with-v3`.
    package static func backup(withV3: Bool) -> Command {
        Command(
            "backup", "Copies the data directory of a member that is not running",
            flags: [
                dataDirectory, Flag("wal-dir", .text, "the WAL directory, if the member was started with this flag"),
                Flag("backup-dir", .text, "the directory to create"),
                Flag("backup-wal-dir", .text, "a separate WAL directory for the copy"),
                Flag("with-v3", .boolean, initial: "\(withV3)", "false keeps only the v2 keys"),
            ], formats: OutputFormat.etcdFormats, example: "etcdutl backup --data-dir s1.etcd --backup-dir copy.etcd",
            details: "A snapshot is smaller, and can be saved while the server is running: etcdctl snapshot save FILE"
        ) { (invocation) throws(CommandFailure) in
            let target = invocation["backup-dir"]
            guard !target.isEmpty else { throw CommandFailure("required flag(s) \"backup-dir\" not set") }
            let member = try StoppedMember.named(by: invocation, needsLock: invocation.isOn("with-v3"))
            func path(_ flag: String) -> String? { invocation[flag].isEmpty ? nil : invocation[flag] }
            let log = try StoppedMember.log(of: member.directory, elsewhere: path("wal-dir"))
            let targetLog = path("backup-wal-dir")
            try member.copy(
                to: target, log: log, to: targetLog ?? joinPath(target, "member/wal"),
                withV3: invocation.isOn("with-v3"))
            let start = ["etcd", "--data-dir", target] + (targetLog.map { ["--wal-dir", $0] } ?? [])
            StandardStream.error.write(
                "The copy has the identity of the original. To start a new cluster with it, use:\n"
                    + "  \(commandLine(start + ["--force-new-cluster"]))\n")
        }
    }
}

extension StoppedMember {
    private static let maxCopyAttempts = 10

    /// Copies the database and the snapshot files to `target`, and the WAL to `targetLog`.
    fileprivate func copy(to target: String, log: String, to targetLog: String, withV3: Bool) throws(CommandFailure) {
        let disk = FileSystem()
        for path in [target, targetLog] where disk.contains(path) && (try? disk.list(path)) != [] {
            throw CommandFailure("backup-dir \"\(path)\" not empty or could not be read")
        }
        // No server can start while this file is open.
        let database = withV3 ? try openDatabase() : nil
        do throws(CommandFailure) {
            if withV3 {
                try copyFiles(to: target, log: log, to: targetLog)
            } else {
                try attempt { try copyV2Keys(to: target, log: log, to: targetLog) }
            }
        } catch {
            // Remove a partial copy, which could be mistaken for a complete backup.
            for path in [target, targetLog] where disk.contains(path) { try? disk.removeTree(path) }
            throw error
        }
        withExtendedLifetime(database) {}
    }

    /// Copies the WAL segments, then the snapshot files and the database, and fsyncs both new directories.
    fileprivate func copyFiles(to target: String, log: String, to targetLog: String) throws(CommandFailure) {
        let disk = FileSystem()
        try attempt {
            let snapDirectories = (joinPath(directory, "member/snap"), joinPath(target, "member/snap"))
            for (source, copy) in [(log, targetLog), snapDirectories] {
                try disk.createDirectories(copy)
                for name in try disk.list(source) where [".wal", ".snap", "db"].contains(where: name.hasSuffix) {
                    try disk.copy(joinPath(source, name), to: joinPath(copy, name))
                }
                try disk.syncDirectory(copy)
            }
        }
    }

    /// Makes a v2-only backup, retrying if the member writes during the copy. `target` and `targetLog` must be empty.
    fileprivate func copyV2Keys(to target: String, log: String, to targetLog: String) throws {
        let disk = FileSystem()
        for _ in 1...Self.maxCopyAttempts {
            let before = try metaPages()
            try copyFiles(to: target, log: log, to: targetLog)
            // Copying a growing WAL can leave a hole in the copy. Retry in that case, unless the original is corrupt
            // too.
            if (try? LogReader.survey(targetLog, on: disk)) == nil {
                _ = try LogReader.survey(log, on: disk)
            } else if try metaPages() == before {
                return try Self.deleteOtherKeys(in: target, log: targetLog)
            }
            for path in [target, targetLog] where disk.contains(path) { try disk.removeTree(path) }
        }
        throw CommandFailure(
            "\(databasePath) has changed during each attempt to copy it",
            hint: "Stop the server first, or use `etcdctl snapshot save FILE`, which includes the v2 keys.")
    }

    /// Reads the database's first 128 KiB, which include both meta pages for any page size up to 64 KiB.
    private func metaPages() throws(DiskError) -> ByteSlice {
        var bytes = ByteBuffer()
        _ = try FileSystem().open(databasePath, .reading).read(128 << 10, at: 0, into: &bytes)
        return bytes.slice()
    }

    /// Appends committed entries to the copy's WAL that remove the other members and delete all keys outside /_v2/.
    private static func deleteOtherKeys(in directory: String, log: String) throws {
        // Open the copy, reserving 1 GiB of address space to map its database.
        let dataFiles = DataDirectory(directory, logDirectory: log, on: FileSystem(), reserving: 1 << 30)
        let database = try dataFiles.openDatabase().get()
        var storage = try dataFiles.open(database, beginningWith: nil)

        // Work out the entries that leave this member alone in its cluster.
        let forced = ForcedCluster(
            storage.persistentState,
            try Membership(of: storage.owner, storage.snapshot, orStoredIn: storage.database.backend()),
            peerURLs: ["http://localhost:2380"],
            database: try database.backend().applied)
        guard let forced else { throw CommandFailure("this member was removed from its cluster; copy another one") }

        // Add the deletion after them and mark it committed, so the member applies it when it starts.
        var persistentState = forced.persistentState
        persistentState.hardState.commit = persistentState.hardState.commit.next
        let entry = Entry(
            type: .normal, term: persistentState.hardState.term, index: persistentState.hardState.commit, data: deletion
        )
        storage.append(forced.snapshot, forced.entries + [entry], leadingTo: persistentState)
        _ = try storage.beginWriting()
    }

    /// The Raft entry that deletes all keys before and after /_v2/. A zero byte leaves that end of a range open.
    private static var deletion: ByteSlice {
        let ranges = [
            DeleteRangeRequest(key: [0], rangeEnd: V2Keys.all.lowerBound),
            DeleteRangeRequest(key: V2Keys.all.upperBound, rangeEnd: [0]),
        ]
        let txn = TxnRequest(success: ranges.map { RequestOp(request: .requestDeleteRange($0)) })
        // In case auth is enabled, run as root, with an auth revision that can't be rejected as outdated.
        let header = RequestHeader(username: "root", authRevision: .max)
        return InternalRaftRequest(command: .txn(txn), header: header).encoded()
    }
}
