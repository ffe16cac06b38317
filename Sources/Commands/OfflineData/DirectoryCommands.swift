// DirectoryCommands.swift: the commands that change or check a stopped member's data directory.
//
//     defrag     makes the database as small as its content
//     hashkv     hashes the keys at a revision, to compare the data of two members
//     migrate    prepares a directory for another version of etcd
//
// Migration itself is simple, because the 3.5, 3.6 and 3.7 databases differ in just one key, `meta/storageVersion`.
// What stops an etcd release from using a directory is a higher cluster version, or WAL entries it can't read. One
// member can't change those on its own, so `migrate` refuses and explains how to do it on the running cluster
// (Member/Cluster/Downgrades.swift). A freshly restored directory has no cluster yet, so it can be given any version.
//
// READ NEXT  LogDump.swift

internal import Backend
internal import BoltFile
internal import Bytes
package import CommandTree
package import Disk
package import Files
internal import GoText
internal import Identifiers
internal import MVCC
package import MemberStorage
internal import Membership
internal import Protobuf
package import RaftMessages
internal import Work
package import WriteAheadLog

/// The data directory of a member that is not running.
package struct StoppedMember {
    package let directory: String
    package let databasePath: String

    init(_ directory: String) throws(CommandFailure) {
        self.directory = directory
        databasePath = joinPath(directory, "member/snap/db")
        guard FileSystem().contains(databasePath) else {
            throw CommandFailure("\(directory) is not a member's data directory: there is no \(databasePath)")
        }
    }

    /// Opens and locks the database.
    package func openDatabase() throws(CommandFailure) -> DatabaseFile<FileSystem> {
        let result = try attempt {
            let size = try FileSystem().status(of: databasePath)?.size ?? 0
            // Reserve enough address space for the file to double, plus 1 GiB.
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

    /// Returns the WAL directory, or throws if it doesn't exist. `elsewhere` is the value of `--wal-dir`, if given.
    package static func log(of directory: String, elsewhere: String?) throws(CommandFailure) -> String {
        let path = elsewhere ?? joinPath(directory, "member/wal")
        if FileSystem().contains(path) { return path }
        throw CommandFailure(
            "there is no WAL in \(path)",
            hint: elsewhere == nil ? "If the server was started with --wal-dir, use this flag here, too." : nil)
    }

    /// Reads the snapshot that a server would start from, and the WAL after it.
    package func read(log: String) throws -> (Snapshot?, LogContents) {
        let files = DataDirectory(directory, logDirectory: log, on: FileSystem(), reserving: 0)

        // A corrupt database is no reason not to look at the WAL.
        let database = try? files.inspectDatabase(databasePath)
        let applied = withExtendedLifetime(database) { try? database?.backend().applied }
        return try files.readLog(for: applied ?? AppliedState())
    }

    /// Returns the member in `--data-dir`. With `needsLock`, waits up to `--timeout` for a server to release it.
    package static func named(by invocation: Invocation, needsLock: Bool = true) throws(CommandFailure) -> StoppedMember
    {
        guard !invocation["data-dir"].isEmpty else { throw CommandFailure("required flag(s) \"data-dir\" not set") }
        guard invocation.arguments.isEmpty else {
            throw CommandFailure("unexpected argument \(GoText.quoted(invocation.arguments[0]))", .arguments)
        }
        let member = try StoppedMember(invocation["data-dir"])
        if needsLock { invocation.waitForLock(of: member.databasePath) }
        return member
    }
}

// MARK: - Defragmentation

extension StoppedMember {
    /// Defragments the database, and returns its size in bytes before and after.
    func defragment() throws(CommandFailure) -> (before: Int, after: Int) {
        let database = try openDatabase()
        return try attempt {
            var backend = try database.backend()
            let before = backend.byteCount

            // A server defragments in small steps so it can keep serving requests. We run the same steps back to back,
            // and commit whenever the work pauses.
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
    /// The `--data-dir` flag, which every command that calls `StoppedMember.named` must declare.
    package static let dataDirectory = Flag("data-dir", .text, "the data directory of a member that is not running")

    /// `online` defragments running servers. It is used if endpoints are given, but no data directory.
    package static func defragment(online: @escaping Action) -> Command {
        Command(
            "defrag", "Defragments a database to reclaim free space", flags: [dataDirectory],
            formats: OutputFormat.etcdFormats, example: "etcdutl defrag --data-dir s1.etcd",
            details: "With --endpoints instead of --data-dir, it does the same for running servers."
        ) { (invocation) throws(CommandFailure) in
            let isOnline = invocation["data-dir"].isEmpty && invocation.isGiven("endpoints")
            if isOnline { try online(invocation) } else { try defragmentFiles(invocation) }
        }
    }

    /// Defragments the database in `--data-dir`, and reports how its size changed.
    package static func defragmentFiles(_ invocation: Invocation) throws(CommandFailure) {
        let member = try StoppedMember.named(by: invocation)
        let (before, after) = try member.defragment()
        let sizes = "\(GoText.size(Int64(before))) before, \(GoText.size(Int64(after))) now"
        StandardStream.error.write("finished defragmenting directory \(member.directory): \(sizes)\n")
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
        let saved = try SavedDatabase(invocation.arguments[0])
        let hash = try saved.hashOfKeys(at: revision)
        saved.warnUnlessChecksumMatches()
        let cells = ["\(hash.hash)", "\(hash.revision)", "\(hash.compacted)"]
        OutputBuffer.write { output in
            switch invocation.format {
            case .fields:
                output.field("Hash", hash.hash)
                output.field("Hash revision", hash.revision)
                output.field("Compact revision", hash.compacted)
            case .json:
                output.line(
                    "{\"hash\":\(hash.hash),\"hashRevision\":\(hash.revision),\"compactRevision\":\(hash.compacted)}")
            case .table: output.table(["hash", "hash revision", "compact revision"], [cells])
            case .simple, .protobuf, .yaml: output.line(cells.joined(separator: ", "))
            }
        }
    }
}

// MARK: - Migration

extension StoppedMember {
    /// Sets the directory's storage version. Returns false if it already had this version.
    func migrate(to target: ClusterVersion, log: String?, isForced: Bool) throws(CommandFailure) -> Bool {
        let database = try openDatabase()
        return try attempt {
            var backend = try database.backend()

            // The storage version was only added in etcd 3.6. Without one, we recognize a 3.5 database by its Raft term
            // and configuration, which earlier releases didn't store.
            let currentVersion = try Membership.storageVersion(in: backend) ?? .v3_5
            let changesVersion = currentVersion != target
            if !isForced, changesVersion, backend.applied.confState == nil || backend.applied.term == .zero {
                throw CommandFailure(
                    "cannot determine storage version: the database was written by etcd 3.4 or earlier",
                    hint: "Start the member with etcd 3.5 once.")
            }

            // Check that the target release can start from the WAL. A freshly restored directory has no cluster version
            // yet, so we set that too.
            if !isForced {
                let clusterVersion = try checkLog(Self.log(of: directory, elsewhere: log), backend, for: target)
                if clusterVersion == nil, changesVersion { try Membership.setVersionOfNewCluster(target, in: &backend) }
            }
            try Membership.setStorageVersion(target, in: &backend)
            try database.commit(&backend)
            return changesVersion
        }
    }

    /// Throws if the target release couldn't start from this WAL. Returns the cluster version, if there is one.
    private func checkLog(_ log: String, _ backend: borrowing Backend, for target: ClusterVersion) throws
        -> ClusterVersion?
    {
        let (snapshot, contents) = try read(log: log)
        var members = try Membership(of: Metadata(decoding: contents.metadata), snapshot, orStoredIn: backend)

        // Replay the entries that announce cluster versions and member attributes. The target must understand each
        // one's format, and the cluster version must never exceed the target along the way.
        var isReadable = members.version ?? .oldest <= target
        for entry in contents.entries {
            guard let form = members.readAnnouncement(entry) else { continue }
            if !Release(target).reads.contains(form) || members.version ?? .oldest > target { isReadable = false }
        }

        // The target must be the final cluster version or the next one up. A cluster that hasn't decided on its version
        // yet can go to any.
        guard let version = members.version else { return nil }
        if version > target {
            throw CommandFailure(
                "cannot downgrade storage: the cluster version is \(version)",
                hint: "Start the members, and run `etcdctl downgrade enable \(version.previous.short)`.")
        }
        if version.decided != nil, version.next < target {
            throw CommandFailure(
                "cannot upgrade storage: the cluster version is \(version), and an upgrade must not skip one",
                hint:
                    "Start all members with etcd \(version.next.short), or with --cluster-version=\(version.next.short)."
            )
        }
        guard isReadable else {
            throw CommandFailure(
                "cannot migrate storage: etcd \(target.short) can't apply entries that are still in the WAL",
                hint: "Start this server on the directory once. It saves a snapshot that replaces them.")
        }
        return version
    }
}

extension FileSystem {
    /// Copies a file and fsyncs the copy. Throws if the target already exists.
    package func copy(_ source: String, to target: String) throws(DiskError) {
        let source = try open(source, .reading)
        let target = try open(target, .creatingNew)
        let chunkBytes = 1 << 20
        var offset = 0
        while true {
            var bytes = ByteBuffer(capacity: chunkBytes)
            let count = try source.read(chunkBytes, at: offset, into: &bytes)
            if count == 0 { break }
            try target.write(bytes.view, at: offset)
            offset += count
        }
        try target.sync()
    }
}

extension Command {
    /// Advice for an operator who expects `migrate` to import the v2 store, as it did in etcdctl 3.4.
    package static let v2ImportAdvice = Membership.v2StoreAdvice

    package static var migrate: Command {
        Command(
            "migrate", "Makes a data directory readable by another version of etcd",
            flags: [
                dataDirectory, Flag("target-version", .text, "3.5, 3.6 or 3.7"),
                Flag("force", "skip the checks; etcd may then refuse the directory or panic"),
                Flag("wal-dir", .text, "the WAL directory, if the member was started with this flag"),
            ], formats: [.simple], example: "etcdutl migrate --data-dir s1.etcd --target-version 3.6"
        ) { (invocation) throws(CommandFailure) in
            let text = invocation["target-version"]
            guard !text.isEmpty else {
                throw CommandFailure(
                    "required flag(s) \"target-version\" not set",
                    hint: "If you meant the `migrate` of etcdctl 3.4: " + v2ImportAdvice)
            }
            guard let target = ClusterVersion(text), target.short == text else {
                throw CommandFailure(
                    "wrong target version format, expected \"X.Y\", got \(GoText.quoted(text))", .arguments)
            }
            guard ClusterVersion.supported.contains(target) else {
                throw CommandFailure(
                    "wrong target version \(GoText.quoted(text)): 3.5 to 3.7 are supported", .arguments)
            }
            let member = try StoppedMember.named(by: invocation)
            let log = invocation["wal-dir"].isEmpty ? nil : invocation["wal-dir"]
            let hasChanged = try member.migrate(to: target, log: log, isForced: invocation.isOn("force"))
            let report =
                if invocation.isOn("force") {
                    """
                    forced storage version: \(member.directory) is marked as \(text), but the checks were skipped.
                    etcd \(text) may refuse this directory or panic. To check it, run this command without --force.
                    """
                } else if hasChanged {
                    "updated storage version: \(member.directory) can now be used by etcd \(text)."
                } else {
                    "storage version up-to-date: \(text)"
                }
            StandardStream.error.write(report + "\n")
        }
    }
}
