// LostQuorum.swift: `recover`, which advises an operator whose cluster has lost quorum.
//
// Without a quorum, a cluster can't accept writes, and it can't remove the lost members either. The operator has to
// choose between restarting what's left, letting one member continue alone with `--force-new-cluster`, and salvaging
// corrupt files. The wrong choice can lose writes that were still on disk.
//
// This file reads the directories, running the server's startup checks on each one to see whether a member could start
// from it. Salvage/LostQuorum/RecoveryAdvice.swift makes the decision, and RecoveryReport.swift puts it into words.
//
// The command changes nothing. It only prints the commands to run next.
//
// READ NEXT  RecoveryReport.swift

internal import Backend
internal import Bytes
package import CommandTree
internal import Disk
internal import Files
internal import Identifiers
internal import MVCC
internal import MemberStorage
internal import Membership
internal import Raft
package import Salvage
internal import WriteAheadLog

internal import struct Apply.StopReason

extension Command {
    package static let recover = Command(
        "recover", taking: "<data-dir>...", "Finds the most up-to-date data directory after quorum loss",
        flags: [
            Flag("wal-dir", .list, "their WAL directories, in the same order, if the servers used this flag"),
            Flag("max-learners", .integer, "the servers' value for this flag, if the directories don't show it"),
        ],
        formats: [.simple], example: "etcdutl recover s1.etcd s2.etcd",
        details: "Use it if more than half of the members cannot come back. It changes nothing."
    ) { (invocation) throws(CommandFailure) in
        guard !invocation.arguments.isEmpty else {
            throw CommandFailure("recover requires at least one data directory", .arguments)
        }
        let walDirectories = invocation.list("wal-dir")
        guard walDirectories.isEmpty || walDirectories.count == invocation.arguments.count else {
            throw CommandFailure("--wal-dir needs one directory for each data directory", .arguments)
        }
        let maxLearners = invocation.isGiven("max-learners") ? Int(invocation.integer("max-learners")) : nil
        var directories: [ExaminedDirectory] = []
        for (position, path) in invocation.arguments.enumerated() {
            let log = walDirectories.isEmpty ? nil : walDirectories[position]
            directories.append(try ExaminedDirectory(path, log: log, maxLearners: maxLearners))
        }
        let report = RecoveryReport(directories)
        OutputBuffer.write { report.write(to: &$0) }
        if report.isFailure { throw CommandFailure(exitCode: 1) }
    }
}

/// A database whose structure is intact. (Its pages have no checksums, so a changed value would not show.)
private struct CheckedDatabase {
    /// Nil if the database is missing or empty.
    var file: SavedDatabase?
    var applied = AppliedState()
    /// The database's latest revision. The WAL may have later writes that aren't included.
    var revision = Revision.zero

    /// A missing database counts as an empty one, because a start creates it and fills it from the log.
    init() {}

    init(_ path: String) throws {
        guard let status = try FileSystem().status(of: path), status.size > 0 else { return }
        let saved = try SavedDatabase(path)
        revision = try saved.checkedStore().revision
        applied = try saved.backend().applied
        file = saved
    }
}

/// The result of dry-running a member's startup.
private struct DryRun {
    let member: IntactMember
    let hasTornWrite: Bool

    /// Whether the log adds a learner that only some values of `--max-learners` admit, and the database doesn't say
    /// what the cluster decided (LearnerLimit.swift).
    let dependsOnMaxLearners: Bool

    /// Throws the error that a server would.
    init(_ directory: String, log: String?, _ database: CheckedDatabase, maxLearners: Int?) throws {
        let files = DataDirectory(directory, logDirectory: log, on: FileSystem(), reserving: 0)
        guard let stored = try files.checkLog(against: database.applied) else {
            throw StorageError("it has neither a WAL nor data.")
        }
        let members = try stored.dryStart(with: database.file, maxLearners: maxLearners ?? 1)
        member = IntactMember(directory, log: stored.persistentState, members: members, applied: database.applied.index)
        hasTornWrite = stored.end.row.verdict == .repair
        dependsOnMaxLearners = members.dependsOnLearnerLimit(in: stored.persistentState.entries)
    }
}

/// A data directory that has been read and classified as intact or corrupt.
package struct ExaminedDirectory {
    let path: String
    /// The separate WAL directory, or nil if the WAL is in the data directory.
    let log: String?
    /// The servers' `--max-learners`, if the operator has told us.
    let maxLearners: Int?
    package let evidence: SurvivingDirectory
    /// Why no member can start from it, or nil if it's intact.
    private(set) var corruption: String?
    /// The path of its database, if that's corrupt but can be rebuilt because the WAL still has every entry.
    package private(set) var rebuildableDatabase: String?
    /// Whether the WAL ends in an incomplete write, which startup would discard.
    package let hasTornWrite: Bool
    /// The WAL segments and snapshot files, which `evidence` points into.
    private let files: [(name: String, mapping: MappedFile)]

    /// Throws if the directory is in use, or unusable for another reason than corruption.
    package init(_ path: String, log: String? = nil, maxLearners: Int? = nil) throws(CommandFailure) {
        self.path = path
        self.log = log
        self.maxLearners = maxLearners
        let databasePath = joinPath(path, "member/snap/db")
        let logPath = log ?? joinPath(path, "member/wal")

        // Without a WAL, the path is probably wrong. These calls throw an error that says what's missing.
        if !FileSystem().contains(logPath) {
            _ = try StoppedMember(path)
            _ = try StoppedMember.log(of: path, elsewhere: log)
        }
        if FileSystem().contains(databasePath) { try attempt { _ = try SavedDatabase.lock(databasePath) } }
        files = try Self.mapFiles(in: path, log: logPath)

        // Check the database, and then dry-run a startup. If the first step throws, `database` stays nil.
        var database: CheckedDatabase?
        var dryRun: DryRun?
        do {
            database = try CheckedDatabase(databasePath)
            dryRun = try DryRun(path, log: log, database!, maxLearners: maxLearners)
        } catch let stop as StopReason where stop.fault == nil {
            // Startup failed for some reason other than corruption. Give up, because advice that ignored this directory
            // could lose writes that only it has.
            throw CommandFailure("this server cannot start from \(path): \(stop)")
        } catch {
            // The directory is corrupt. If only the database is at fault and the member can start with an empty one,
            // then replaying the WAL will rebuild it.
            let stop = error as? StopReason
            let isDatabaseAtFault = database == nil || [.databaseCorrupt, .databaseForeign].contains(stop?.fault)
            let isLogComplete = (try? DryRun(path, log: log, CheckedDatabase(), maxLearners: maxLearners)) != nil
            if isDatabaseAtFault, isLogComplete { rebuildableDatabase = databasePath }

            // Keep only the reason. The error's advice assumes a working cluster.
            let reason = (error as? StorageError)?.reason ?? stop?.reason ?? "\(error)"
            let details = "its database cannot be read. For details: \(commandLine(["etcdutl", "db", "check", path]))"
            corruption = database == nil ? details : reason
        }

        // With the wrong limit, we'd miss members that joined as learners, and then miscount the voters.
        if maxLearners == nil, dryRun?.dependsOnMaxLearners == true {
            throw CommandFailure(
                "the member list in \(path) depends on how many learners the cluster allowed",
                hint: "Run this command again with the servers' --max-learners. If they didn't set it, use 1.")
        }
        hasTornWrite = dryRun?.hasTornWrite ?? false

        // Scan all the WAL segments that can be read, including those that a startup would skip or reject.
        var source = SalvageSource(path)
        source.files = files.map { ($0.name, $0.mapping[0..<$0.mapping.count]) }
        evidence = SurvivingDirectory(
            source, database: database?.applied ?? AppliedState(), revision: database?.revision ?? .zero,
            member: dryRun?.member)
    }

    /// Maps the WAL segments and snapshot files, skipping any that are missing or unreadable.
    private static func mapFiles(
        in path: String, log: String
    ) throws(CommandFailure) -> [(name: String, mapping: MappedFile)] {
        let disk = FileSystem()
        var files: [(name: String, mapping: MappedFile)] = []
        for (directory, suffix) in [(log, ".wal"), (joinPath(path, "member/snap"), ".snap")] {
            do throws(DiskError) {
                for name in try disk.list(directory) where name.hasSuffix(suffix) {
                    if let mapping = try map(joinPath(directory, name)) { files.append((name, mapping)) }
                }
            } catch {
                // A healthy member mustn't pass for corrupt just because its files belong to another user. We'd advise
                // continuing without its writes.
                guard error.kind == .notPermitted else { continue }
                throw CommandFailure(
                    "\(error)", hint: "Run this as the user who owns the files.", underlyingError: error)
            }
        }
        return files
    }

    /// Returns nil for a file that's empty or broken, and only throws if we aren't allowed to read it.
    private static func map(_ path: String) throws(DiskError) -> MappedFile? {
        do throws(DiskError) {
            let file = try FileSystem().open(path, .reading)
            let size = try file.size()
            return size > 0 ? try file.map(reserving: size) : nil
        } catch {
            if error.kind == .notPermitted { throw error }
            return nil
        }
    }
}
