// SnapshotCommands.swift: `snapshot status` and `snapshot restore`, which etcdutl and etcdctl share.
//
// This file declares the commands, validates their flags and formats their output. SavedDatabase.swift and
// Restore.swift do the work.
//
// READ NEXT  DirectoryCommands.swift

package import CommandTree
internal import Disk
internal import Files
internal import GoText
package import Identifiers
internal import SnapshotRestore
internal import WriteAheadLog

extension Command {
    package static let snapshotStatus = Command(
        "status", taking: "<filename>", "Checks a saved snapshot, and prints what it contains",
        formats: [.simple, .fields, .json, .table], example: "etcdutl snapshot status backup.db -w table",
        details: """
            The columns are a hash of the whole content, the revision, the number of keys, the size and the storage version.
            A file from etcd 3.5 has no storage version, and all its entries count as keys, as in that version's etcdutl.
            """
    ) { (invocation) throws(CommandFailure) in
        guard invocation.arguments.count == 1 else {
            throw CommandFailure("snapshot status requires exactly one argument", .arguments)
        }
        invocation.waitForLock(of: invocation.arguments[0])
        let saved = try SavedDatabase(invocation.arguments[0])
        let status = try saved.status()
        saved.warnIfChecksumIsMissing()
        OutputBuffer.write { status.write(to: &$0, as: invocation.format) }
    }

    /// The flags that `snapshot restore` and `salvage` share.
    static let restoreFlags = [
        Flag("data-dir", .text, "the directory to create"),
        Flag("wal-dir", .text, "a separate directory for the WAL"),
        Flag("name", .text, initial: "default", "the name of this member"),
        Flag(
            "initial-cluster", .text, initial: "default=http://localhost:2380",
            "all members of the new cluster, as NAME=URL,NAME=URL"),
        Flag(
            "initial-cluster-token", .text, initial: "etcd-cluster",
            "a token that no other cluster with these members has used"),
        Flag(
            "initial-advertise-peer-urls", .list,
            "this member's peer URLs (default: those in --initial-cluster)"),
        Flag("skip-hash-check", "do not verify the file's checksum"),
        Flag("bump-revision", .integer, "how much to raise the revision, so that no client has seen a later one"),
        Flag("mark-compacted", "mark the revision as compacted, so that watchers resync; required for --bump-revision"),
        Flag("initial-memory-map-size", .integer, "how much address space to reserve for the database, in bytes"),
        Flag("until-revision", .integer, "restore the keys as they were at this revision"),
    ]

    package static let snapshotRestore = Command(
        "restore", taking: "<filename>", "Restores a snapshot into a data directory for a new cluster",
        flags: restoreFlags, formats: OutputFormat.etcdFormats,
        example: "etcdutl snapshot restore backup.db --data-dir restored.etcd",
        details: """
            The file is a saved snapshot, or the file member/snap/db of a member that is not running.
            The latter has no checksum, so it needs --skip-hash-check.
            Without --data-dir, the directory is NAME.etcd, such as default.etcd.
            To restore several members, run this once per member with the same file and the same --initial-cluster.
            Like the server, it reads the size of a WAL segment from ETCD_WAL_FILE_BYTES.
            """
    ) { (invocation) throws(CommandFailure) in
        var restore = try Restore(invocation)
        restore.warnOfFlagsThatGoRejects(invocation)
        if let revision = restore.lastRevision {
            try restore.chooseToken(invocation)
            return try restore.restoreToRevision(to: revision)
        }
        StandardStream.error.write(try restore.run().report)
    }
}

extension SnapshotStatus {
    /// Prints the status, omitting the storage version if the file has none.
    func write(to output: inout OutputBuffer, as format: OutputFormat) {
        switch format {
        case .fields:
            output.field("Hash", hash)
            output.field("Revision", revision)
            output.field("Keys", keys)
            output.field("Size", bytes)
            if let storageVersion { output.field("Version", storageVersion) }
        case .json:
            let version = storageVersion.map { ",\"version\":\(GoText.quoted($0))" } ?? ""
            output.line(
                "{\"hash\":\(hash),\"revision\":\(revision),\"totalKey\":\(keys),\"totalSize\":\(bytes)\(version)}")
        case .table:
            let titles = ["hash", "revision", "total keys", "total size", "version"]
            output.table(Array(titles.prefix(cells.count)), [cells])
        case .simple, .protobuf, .yaml: output.line(cells.joined(separator: ", "))
        }
    }
}

extension Restore {
    /// Validates and parses the command line of `snapshot restore`.
    fileprivate init(_ invocation: Invocation) throws(CommandFailure) {
        guard invocation.arguments.count == 1 else {
            throw CommandFailure("snapshot restore requires exactly one argument", .arguments)
        }
        let bump = invocation.integer("bump-revision")
        if let message = RestoredData.validationError(toBump: bump, marksCompacted: invocation.isOn("mark-compacted")) {
            throw CommandFailure(message, .arguments)
        }
        try self.init(flagsOf: invocation)
    }

    /// Warns about the flags that we're more lenient with than Go's `snapshot restore`.
    fileprivate func warnOfFlagsThatGoRejects(_ invocation: Invocation) {
        // We take a member's peer URLs from --initial-cluster. Go's tool has a default instead, and requires the
        // member's entry to match it. Not even 127.0.0.1 does.
        if advertisedURLs == nil, let urls = try? checkMembers().urls, urls != ["http://localhost:2380"] {
            invocation.warnThatGoRejects(
                "an --initial-cluster that doesn't match the default peer URL",
                instead: "Add --initial-advertise-peer-urls=\(urls.joined(separator: ","))")
        }
        invocation.warnOfStrayComma(in: "initial-advertise-peer-urls")
        if let logDirectory, (try? FileSystem().list(logDirectory)) == [] {
            invocation.warnThatGoRejects("a --wal-dir that already exists", instead: "Let the restore create it")
        }
    }

    /// Parses the flags that `snapshot restore` and `salvage` share.
    init(flagsOf invocation: Invocation) throws(CommandFailure) {
        let bump = invocation.integer("bump-revision")
        guard bump >= 0 else { throw CommandFailure("--bump-revision cannot be negative", .arguments) }
        let directory = invocation["data-dir"]
        self.init(invocation.arguments[0], to: directory.isEmpty ? invocation["name"] + ".etcd" : directory)
        let log = invocation["wal-dir"]
        if !log.isEmpty, log != joinPath(self.directory, "member/wal") { logDirectory = log }
        name = invocation["name"]
        cluster = invocation["initial-cluster"]
        token = invocation["initial-cluster-token"]
        if invocation.isGiven("initial-advertise-peer-urls") {
            advertisedURLs = invocation.list("initial-advertise-peer-urls")
        }
        skipsHashCheck = invocation.isOn("skip-hash-check")
        revisionBump = bump
        segmentBytes = try Self.segmentBytesFromEnvironment()
        let reserved = invocation.integer("initial-memory-map-size")

        // Allow up to half of a process's 2^47 bytes of address space.
        guard 0...(1 << 46) ~= reserved else {
            throw CommandFailure("--initial-memory-map-size must be between 0 and 2^46", .arguments)
        }
        reservedBytes = Int(reserved)
        guard invocation.isGiven("until-revision") else { return }

        // The upper bound is far beyond any real revision, and leaves room to add to it without overflow.
        let last = invocation.integer("until-revision")
        let plausibleRevisions: Range<Int64> = 1..<(1 << 61)
        guard plausibleRevisions.contains(last) else {
            throw CommandFailure("--until-revision must be a revision, 1 or higher", .arguments)
        }
        lastRevision = Revision(rawValue: last)
    }

    /// Reads the server's own variable, so that a restored member takes no more disk space than a new one.
    private static func segmentBytesFromEnvironment() throws(CommandFailure) -> Int {
        let variable = ThisProcess.environment.first { $0.name == "ETCD_WAL_FILE_BYTES" }
        guard let variable, !variable.value.isEmpty else { return SegmentSize.defaultBytes }
        guard let bytes = GoValues.unsigned(variable.value), SegmentSize.isValid(bytes) else {
            throw CommandFailure("\(variable.name)=\(variable.value): \(SegmentSize.requirement)", .arguments)
        }
        return Int(bytes)
    }
}

/// What a restore has created.
package struct RestoredMember {
    let settings: Restore
    /// Where the other members reach this one.
    let urls: [String]
    let data: RestoredData

    package var revision: Revision { data.revision }

    /// What was done, and what to do next.
    package var report: String {
        let start = startCommand(settings.name, in: settings.directory, log: settings.logDirectory, urls: urls)
        var lines = data.report(directory: settings.directory, start: start)
        if settings.skipsHashCheck {
            lines.append("The data is unverified: without a checksum, a corrupt value would go unnoticed.")
        }
        return lines.map { $0 + "\n" }.joined()
    }
}
