// DirectoryCommands.swift: the commands that change or check the data directory of a member that is not running.
//
//     defrag     makes the database as small as its content
//     hashkv     hashes the keys at a revision, to compare the data of two members
//     migrate    makes a directory of etcd 3.5 readable for 3.6, or the other way round; also OldStoreImport.swift
//     backup     copies a directory with its log
//
// MIGRATION. The files of both versions differ in one entry of the database, `meta/storageVersion`, which only 3.6
// writes. But once the whole cluster has version 3.6, its log contains entries that 3.5 rejects, and no member of 3.5
// can join. Such a cluster has to be downgraded while it is running (`etcdctl downgrade`).
//
// READ NEXT  OldStore.swift

internal import Backend
internal import BoltFile
internal import Bytes
package import CommandTree
internal import Disk
internal import Files
internal import GoText
internal import Identifiers
internal import MVCC
internal import MemberStorage
internal import Membership
internal import RaftMessages
internal import Work
internal import WriteAheadLog

/// The data directory of a member that is not running.
struct StoppedMember {
    let directory: String
    let databasePath: String

    init(_ directory: String) throws(CommandFailure) {
        self.directory = directory
        databasePath = joinPath(directory, "member/snap/db")
        guard FileSystem().contains(databasePath) else {
            throw CommandFailure("\(directory) is not the data directory of a member: there is no \(databasePath)")
        }
    }

    /// Opens and locks the database.
    func openDatabase() throws(CommandFailure) -> DatabaseFile<FileSystem> {
        let result = try attempt {
            let size = try FileSystem().status(of: databasePath)?.size ?? 0
            return try DatabaseFile.open(databasePath, on: FileSystem(), reserving: 2 * size + 1 << 30)
        }
        switch result {
        case .success(let database): return database
        case .failure:
            throw CommandFailure(
                "\(databasePath) is in use by a running server",
                hint: "Stop the server first, or use etcdctl, which sends requests to it.")
        }
    }

    /// The directory of the log. A server that was started with `--wal-dir` has it elsewhere.
    static func log(of directory: String, elsewhere: String?) throws(CommandFailure) -> String {
        let path = elsewhere ?? joinPath(directory, "member/wal")
        if FileSystem().contains(path) { return path }
        throw CommandFailure(
            "there is no log in \(path)",
            hint: elsewhere == nil ? "If the server was started with --wal-dir, use this flag here, too." : nil)
    }

    /// Reads the newest snapshot file and the log after it.
    func read(log: String) throws -> (Snapshot?, LogContents) {
        let disk = FileSystem()
        let recorded = Set(try LogReader.survey(log, on: disk))
        let files = joinPath(directory, "member/snap")
        let snapshot = try SnapshotFiles.list(in: files, on: disk).lazy.filter(recorded.contains)
            .compactMap { try? SnapshotFiles.read($0, in: files, on: disk).get() }.first
        let start = LogPosition(snapshot?.metadata ?? SnapshotMetadata())
        return (snapshot, try LogReader.read(log, on: disk, from: start))
    }

    static func named(by invocation: Invocation) throws(CommandFailure) -> StoppedMember {
        guard !invocation["data-dir"].isEmpty else { throw CommandFailure("required flag(s) \"data-dir\" not set") }
        guard invocation.arguments.isEmpty else {
            throw CommandFailure("unexpected argument \(GoText.quoted(invocation.arguments[0]))", .arguments)
        }
        let member = try StoppedMember(invocation["data-dir"])
        invocation.waitForLock(of: member.databasePath)
        return member
    }
}

// MARK: - Defragmentation

extension StoppedMember {
    /// Returns the size of the database before and afterwards.
    func defragment() throws(CommandFailure) -> (before: Int, after: Int) {
        let database = try openDatabase()
        return try attempt {
            var backend = try database.backend()
            let before = backend.byteCount
            var work = Defragmentation()
            while true {
                var slice = Budget(WorkLimits().slice)
                if try backend.defragment(&work, &slice) == .finished { return (before, backend.byteCount) }
                if work.pause != nil { try database.commit(&backend) }
            }
        }
    }
}

extension Command {
    /// The flag of the commands that call `StoppedMember.named`.
    package static let dataDirectory = Flag("data-dir", .text, "the data directory of a member that is not running")

    /// `online` defragments running servers. It is used if endpoints are given, but no data directory.
    package static func defragment(online: @escaping Action) -> Command {
        Command(
            "defrag", "Makes databases as small as their content", flags: [dataDirectory],
            formats: OutputFormat.allCases, example: "etcdutl defrag --data-dir s1.etcd",
            details: "With --endpoints instead of --data-dir, it does the same for running servers."
        ) { (invocation) throws(CommandFailure) in
            let isOnline = invocation["data-dir"].isEmpty && invocation.isGiven("endpoints")
            if isOnline { try online(invocation) } else { try defragmentFiles(invocation) }
        }
    }

    package static func defragmentFiles(_ invocation: Invocation) throws(CommandFailure) {
        let member = try StoppedMember.named(by: invocation)
        let (before, after) = try member.defragment()
        StandardStream.error.write(
            "finished defragmenting directory \(member.directory): \(GoText.size(Int64(before))) before, \(GoText.size(Int64(after))) now\n"
        )
    }
}

// MARK: - Hashes

extension SavedDatabase {
    /// The hash that members compare with each other. Revision 0 is the newest one.
    func hashOfKeys(at revision: Revision) throws(CommandFailure) -> KeyspaceHash {
        try attempt {
            let backend = try backend()
            var store = try Store(restoring: backend, seed: 0)
            return try store.hash(at: revision, from: backend)
        }
    }
}

extension Command {
    package static let hashKeys = Command(
        "hashkv", taking: "<filename>", "Prints the hash of all keys up to a revision",
        flags: [Flag("rev", .integer, "the revision (default: the newest one)")],
        formats: [.simple, .fields, .json, .table], example: "etcdutl hashkv s1.etcd/member/snap/db --rev 900",
        details: "Two members have the same data if hash, revision and compacted revision are equal."
    ) { (invocation) throws(CommandFailure) in
        guard invocation.arguments.count == 1 else {
            throw CommandFailure("hashkv requires exactly one argument", .arguments)
        }
        let revision = Revision(rawValue: max(0, invocation.integer("rev")))
        invocation.waitForLock(of: invocation.arguments[0])
        let hash = try SavedDatabase(invocation.arguments[0]).hashOfKeys(at: revision)
        let cells = ["\(hash.hash)", "\(hash.revision)", "\(hash.compacted)"]
        Printout.write { output in
            switch invocation.format {
            case .fields:
                output.field("Hash", hash.hash)
                output.field("Hash revision", hash.revision)
                output.field("Compact revision", hash.compacted)
            case .json:
                output.line(
                    "{\"hash\":\(hash.hash),\"hashRevision\":\(hash.revision),\"compactRevision\":\(hash.compacted)}")
            case .table: output.table(["hash", "hash revision", "compact revision"], [cells])
            case .simple, .protobuf: output.line(cells.joined(separator: ", "))
            }
        }
    }
}

// MARK: - Migration

extension StoppedMember {
    static let versionKey: ByteSlice = "storageVersion"

    /// Returns false if the directory already had this version.
    func migrate(to target: ClusterVersion, isForced: Bool) throws(CommandFailure) -> Bool {
        let database = try openDatabase()
        return try attempt {
            var backend = try database.backend()
            let stored = try backend.get(Self.versionKey.view, in: .meta)?.lossyText
            let current = stored.flatMap { ClusterVersion($0) } ?? .ours
            guard current != target else { return false }
            if !isForced { try checkMigration(of: backend, to: target) }
            if target > .ours {
                let text = ByteSlice(utf8: target.description)
                try backend.put(Self.versionKey.view, text.view, in: .meta)
            } else {
                try backend.delete(Self.versionKey.view, in: .meta)
            }
            try database.commit(&backend)
            return true
        }
    }

    private func checkMigration(of backend: borrowing Backend, to target: ClusterVersion) throws {
        if let version = try Membership.storedVersion(in: backend), version > target {
            throw CommandFailure(
                "cannot downgrade storage: the version of the cluster is \(version)",
                hint: "Start the members with etcd \(version.major).\(version.minor), and run "
                    + "`etcdctl downgrade enable \(target.major).\(target.minor)`.")
        }
        if backend.applied.confState == nil || backend.applied.term == .zero {
            throw CommandFailure(
                "cannot determine storage version: the database was written by etcd 3.4 or earlier",
                hint: "Start the member with etcd 3.5 once.")
        }
    }
}

// MARK: - Backup

extension StoppedMember {
    /// Copies the database and the snapshot files to `target`, and the log to `targetLog`.
    func copy(to target: String, log: String, to targetLog: String, withV3: Bool) throws(CommandFailure) {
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
                try attempt { try copyOldKeys(to: target, log: log, to: targetLog) }
            }
        } catch {
            // A part of the files would look like a backup.
            for path in [target, targetLog] where disk.contains(path) { try? disk.removeTree(path) }
            throw error
        }
        withExtendedLifetime(database) {}
    }

    func copyFiles(to target: String, log: String, to targetLog: String) throws(CommandFailure) {
        let disk = FileSystem()
        try attempt {
            let files = (joinPath(directory, "member/snap"), joinPath(target, "member/snap"))
            for (source, copy) in [(log, targetLog), files] {
                try disk.createDirectories(copy)
                for name in try disk.list(source) where [".wal", ".snap", "db"].contains(where: name.hasSuffix) {
                    try disk.copy(joinPath(source, name), to: joinPath(copy, name))
                }
                try disk.syncDirectory(copy)
            }
        }
    }
}

extension FileSystem {
    func copy(_ source: String, to target: String) throws(DiskError) {
        let (source, target) = (try open(source, .reading), try open(target, .creatingNew))
        var place = 0
        while true {
            var bytes = ByteBuffer(capacity: 1 << 20)
            let count = try source.read(1 << 20, at: place, into: &bytes)
            if count == 0 { break }
            try target.write(bytes.view, at: place)
            place += count
        }
        try target.sync()
    }
}

extension Command {
    package static let migrate = Command(
        "migrate", "Makes a data directory readable for another version of etcd",
        flags: [
            dataDirectory, Flag("target-version", .text, "3.5 or 3.6"),
            Flag("force", "skip the checks; the server may then refuse the directory"),
            Flag("wal-dir", .text, "the directory of its log, if it was started with this flag"),
            Flag("no-ttl", "do not import keys with a TTL"),
            Flag("transformer", .text, "a program that turns the nodes of the v2 store into v3 keys"),
        ], formats: [.simple], example: "etcdutl migrate --data-dir s1.etcd --target-version 3.6",
        details: "Without --target-version, it imports the keys that an etcd with --enable-v2 has in its v2 store."
    ) { (invocation) throws(CommandFailure) in
        let text = invocation["target-version"]
        guard !text.isEmpty else {
            let result = try attempt { try OldStoreImport(invocation).run() }
            return Printout.write { $0.line(result) }
        }
        let next = ClusterVersion(major: 3, minor: 6)
        guard let target = ClusterVersion(text), [.ours, next].contains(target) else {
            throw CommandFailure("wrong target version \(GoText.quoted(text)): 3.5 and 3.6 are supported", .arguments)
        }
        let member = try StoppedMember.named(by: invocation)
        let hasChanged = try member.migrate(to: target, isForced: invocation.isOn("force"))
        StandardStream.error.write(
            hasChanged
                ? "\(member.directory) can now be used by etcd \(text).\n" : "storage version up-to-date: \(text)\n")
    }

    /// `withV3` is the default of the flag with this name.
    package static func backup(withV3: Bool) -> Command {
        Command(
            "backup", "Copies the data directory of a member that is not running",
            flags: [
                dataDirectory, Flag("wal-dir", .text, "the directory of its log, if it was started with this flag"),
                Flag("backup-dir", .text, "the directory to create"),
                Flag("backup-wal-dir", .text, "another directory for the log of the copy"),
                Flag("with-v3", .boolean, initial: "\(withV3)", "false keeps only the keys of the old API, version 2"),
            ], formats: OutputFormat.allCases, example: "etcdutl backup --data-dir s1.etcd --backup-dir copy.etcd",
            details: "A snapshot is smaller, and can be saved while the server is running: etcdctl snapshot save FILE"
        ) { (invocation) throws(CommandFailure) in
            let target = invocation["backup-dir"]
            guard !target.isEmpty else { throw CommandFailure("required flag(s) \"backup-dir\" not set") }
            let member = try StoppedMember.named(by: invocation)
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
