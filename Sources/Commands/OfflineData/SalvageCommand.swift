// SalvageCommand.swift: `salvage`, which makes a new data directory from whatever is left of old ones.
//
// The Salvage module does the recovery. This file finds the source files, maps them into memory, and passes the result
// to `Restore`. `snapshot restore --until-revision` uses the same code, with a single source.
//
// The sources are opened read-only, and the new directory must be outside them. Temporary databases go on the new
// directory's disk. We unlink them as soon as they're open, so they disappear however the command ends.
//
// READ NEXT  SalvageReport.swift

internal import Bcrypt
internal import Bytes
package import CommandTree
internal import Disk
internal import Files
internal import Identifiers
internal import Kubernetes
internal import MemberStorage
internal import Membership
internal import Salvage
internal import SnapshotRestore
internal import TLS
internal import WriteAheadLog

extension Command {
    package static let salvage = Command(
        "salvage", taking: "<source>...", "Creates a data directory from corrupt ones, or from an earlier revision",
        flags: restoreFlags + [
            Flag("dry-run", "only print what would be recovered"),
            Flag("list-all", "list all keys in the report, not only the first ones"),
            Flag("trust-free-pages", "also recover keys that were probably deleted, if the report offers that"),
            Flag(
                "history", .text,
                "only print the changes to this key and the keys under KEY/, to choose --until-revision"),
        ], formats: [.simple], example: "etcdutl salvage /var/lib/etcd backup.db --data-dir salvaged.etcd",
        details: """
            Use it if no healthy member is left. A source is a data directory, a WAL directory, a single file from
            one of these, or a saved snapshot. Give it everything you have. It changes none of them.
            The result is a new cluster: without --initial-cluster-token, it gets a random token.
            The revision is raised by 1000000000 unless --bump-revision is given, and is always marked as compacted.
            The exit code is 0 if no loss or doubt was found, and \(SalvageReport.possibleDataLossExitCode) if the report lists any.
            A value that is merely listed as unverified doesn't change the exit code.
            """
    ) { (invocation) throws(CommandFailure) in
        guard !invocation.arguments.isEmpty else {
            throw CommandFailure("salvage requires at least one source", .arguments)
        }
        let writesOutput = !invocation.isOn("dry-run") && !invocation.isGiven("history")
        guard !writesOutput || !invocation["data-dir"].isEmpty else {
            throw CommandFailure("required flag(s) \"data-dir\" not set", hint: "For example: --data-dir salvaged.etcd")
        }
        var restore = try Restore(flagsOf: invocation)

        // The salvage bumps the revision itself, so the restore mustn't do it again.
        let defaultRevisionBump: Int64 = 1_000_000_000
        let revisionBump = restore.revisionBump > 0 ? restore.revisionBump : defaultRevisionBump
        restore.revisionBump = 0

        // Unless the user describes the new cluster, we'll reuse an old member's name and peer URLs.
        let continuesAsOldMember =
            !invocation.isGiven("initial-cluster") && !invocation.isGiven("initial-advertise-peer-urls")
        // The checks below need a peer URL. Use a placeholder until we've read the real one from the sources.
        if continuesAsOldMember { restore.cluster = "\(restore.name)=http://localhost:2380" }
        if writesOutput {
            try restore.chooseToken(invocation)
            try restore.checkDirectories()
        }

        // Recover what we can from the sources. This doesn't create the new directory yet.
        let files = try SalvageFiles(invocation.arguments, for: restore, isDryRun: !writesOutput)
        defer { withExtendedLifetime(files) {} }
        let salvaged = try files.salvage(
            until: restore.lastRevision, trustsFreePages: invocation.isOn("trust-free-pages"))
        var report = SalvageReport(salvaged.findings, files, listsAll: invocation.isOn("list-all"))
        if invocation.isGiven("history") {
            return OutputBuffer.write {
                report.writeHistory(salvaged.changes(under: ShellWords.bytes(invocation["history"])), to: &$0)
            }
        }
        if continuesAsOldMember {
            try restore.continueAsMember(of: salvaged.findings, isNamed: invocation.isGiven("name"))
        }

        // Write the new directory and print the report. The exit code tells scripts whether data may have been lost.
        if writesOutput { report.restored = try files.write(salvaged, revisionBump: revisionBump, with: restore) }
        OutputBuffer.write { $0.bytes.append(report.findingsText + report.nextSteps) }
        if !salvaged.findings.isLossless { throw CommandFailure(exitCode: SalvageReport.possibleDataLossExitCode) }
    }
}

extension Restore {
    /// Performs a point-in-time restore, for `snapshot restore --until-revision`.
    func restoreToRevision(to revision: Revision) throws(CommandFailure) {
        try checkDirectories()
        let saved = try SavedDatabase(source)
        let files = try SalvageFiles([source], for: self, isDryRun: false)
        defer { withExtendedLifetime(files) {} }

        // Opening the source has already hashed it, so there's no need to do that again if it matched.
        try saved.verifyForRestore(skippingChecksum: skipsHashCheck || files.sources[0].isVerified)
        let salvaged = try files.salvage(until: revision)
        let restored = try files.write(salvaged, revisionBump: 0, with: self)
        var report = SalvageReport(salvaged.findings, files, listsAll: false)
        report.restored = restored
        StandardStream.error.write(report.findingsText + restored.report)
        if !salvaged.findings.isLossless { throw CommandFailure(exitCode: SalvageReport.possibleDataLossExitCode) }
    }

    /// Picks a random cluster token, unless the user gave one. The cluster ID is derived from the token and the
    /// founding members' URLs, so the default token could reproduce the old ID. The new cluster would then accept the
    /// old members, and their leader would overwrite the recovered data.
    mutating func chooseToken(_ invocation: Invocation) throws(CommandFailure) {
        guard !invocation.isGiven("initial-cluster-token") else { return }
        guard try checkMembers().members.peers.count == 1 else {
            throw CommandFailure(
                "a new cluster of several members needs --initial-cluster-token",
                hint: "Choose a token that the old cluster has not used, and give the same one to each member.")
        }
        token = Randomness.bytes(16).hex
    }

    /// Throws if the result would reuse the old cluster's ID or an old member's ID (see `chooseToken`).
    fileprivate func checkIsNewCluster(_ old: SalvageFindings) throws(CommandFailure) {
        let new = try checkMembers().members
        guard new.clusterID == old.clusterID || old.members.contains(where: { $0.id == new.ownID }) else { return }
        throw CommandFailure(
            "the old cluster has used this token, so its members could overwrite the result",
            hint: "Nothing was changed. Choose another --initial-cluster-token.")
    }

    /// Gives the new member an old member's name and peer URLs, so its configuration still works. A backup doesn't
    /// record which member saved it, so in that case we pick the first.
    fileprivate mutating func continueAsMember(of old: SalvageFindings, isNamed: Bool) throws(CommandFailure) {
        let member = isNamed ? old.members.first { $0.name == name } : old.member ?? old.members.first
        if isNamed, member == nil {
            throw CommandFailure(
                "the sources have no member \(name)", hint: "Give its peer URL with --initial-cluster \(name)=URL.")
        }
        guard let member, !member.peerURLs.isEmpty else { return }

        // The name and URLs may come from corrupt files, so only adopt them if they're valid.
        var changed = self
        if !member.name.isEmpty { changed.name = member.name }
        changed.cluster = member.peerURLs.map { "\(changed.name)=\($0)" }.joined(separator: ",")
        if (try? changed.checkMembers()) != nil { self = changed }
    }
}

/// The memory-mapped source files. Salvaged data points into them, so it's only valid while this object is alive.
final class SalvageFiles {
    private(set) var sources: [SalvageSource] = []
    /// Problems we noticed while opening the files, for the report.
    private(set) var remarks: [String] = []
    /// The first source that is a data directory.
    private(set) var dataDirectory: String?
    private var mappings: [MappedFile] = []
    private let temporaryDirectory: String
    /// The existing directories in which the new ones will be created.
    private let outputParents: [String]
    /// Only used for sources and temporary files, which don't need fsync.
    private let disk = FileSystem(syncs: false)
    private let progress = Progress()

    init(_ paths: [String], for restore: Restore, isDryRun: Bool) throws(CommandFailure) {
        if isDryRun {
            outputParents = []
            temporaryDirectory = ThisProcess.environment.first { $0.name == "TMPDIR" }?.value ?? "/tmp"
        } else {
            let outputs = [restore.directory, restore.logDirectory].compactMap { $0 }
            outputParents = outputs.map(Self.deepestExistingDirectory)
            temporaryDirectory = outputParents[0]
        }

        // A restore deletes its WAL staging directories. If they already exist, they could contain a source.
        if !isDryRun, let stagedLog = restore.stagedLog {
            for path in [stagedLog, stagedLog + ".tmp"] where FileSystem().contains(path) {
                throw CommandFailure(
                    "\(path) is in the way of --wal-dir", hint: "Move it away, or choose another name.")
            }
        }
        for path in paths { try attempt { try add(path, checksHash: !restore.skipsHashCheck) } }
    }

    /// The last directory that exists on the way to this path, or the path itself.
    private static func deepestExistingDirectory(of path: String) -> String {
        var existing = path.hasPrefix("/") ? "/" : "."

        // Count how far we are below `existing`, because ".." can lead back out of a directory that doesn't exist yet.
        var missingDepth = 0
        for name in path.split(separator: "/") where name != "." {
            let next = joinPath(existing, String(name))
            if missingDepth == 0, FileSystem().contains(next) {
                existing = next
            } else {
                missingDepth += name == ".." ? -1 : 1
            }
        }
        return existing
    }

    /// Throws if a new directory would be inside a source. Comparing paths isn't enough, because of links and mounts.
    /// Instead we lock one of the source's files, and look for it from each of the new directory's ancestors. If we
    /// find a file that we can't lock, we take it to be the same one.
    private func checkIsOutside(_ source: String, withFile relative: String) throws {
        guard let sourceFile = try? disk.open(joinPath(source, relative), .reading) else { return }
        defer { withExtendedLifetime(sourceFile) {} }
        _ = try sourceFile.tryLock(.shared)

        // Reach the ancestors by appending "..", which lets the kernel resolve links. Going past the root is harmless.
        let names = relative.split(separator: "/")
        let maxDepth = 64
        let ancestors = outputParents.flatMap { parent in
            (0..<maxDepth).map { parent + String(repeating: "/..", count: $0) }
        }

        // An ancestor could be the source or one of its subdirectories, so try each suffix of the file's path:
        // member/snap/db, then snap/db, then db.
        for ancestor in ancestors {
            for start in names.indices {
                let path = joinPath(ancestor, names[start...].joined(separator: "/"))
                guard let file = try? disk.open(path, .reading), (try? file.tryLock(.exclusive)) != true else {
                    continue
                }
                throw CommandFailure(
                    "the new directory would be inside the source \(source)",
                    hint: "Nothing was changed. Choose --data-dir and --wal-dir outside of all sources.")
            }
        }
    }

    /// Adds a file as a source, or a directory with all the member files in it.
    private func add(_ path: String, checksHash: Bool) throws {
        guard let status = try disk.status(of: path) else {
            throw CommandFailure("stat \(path): no such file or directory")
        }
        guard status.isDirectory else { return try addFile(path, checksHash: checksHash) }
        var source = SalvageSource(path)

        // The user may have passed a data directory, its member directory, or the directory that holds the files.
        for subdirectory in ["", "member/wal/", "member/snap/", "wal/", "snap/"] {
            let directoryPath = joinPath(path, subdirectory)
            guard try disk.status(of: directoryPath)?.isDirectory == true else { continue }
            for name in try disk.list(directoryPath) where Self.isMemberFile(name) {
                try checkIsOutside(path, withFile: subdirectory + name)
                source.files.append((name, try mapFile(at: joinPath(directoryPath, name))))
            }
        }
        guard !source.files.isEmpty else { throw CommandFailure("\(path) contains no WAL and no database") }
        if dataDirectory == nil, disk.contains(joinPath(path, "member")) { dataDirectory = path }
        sources.append(source)
    }

    /// Whether this is the name of a database, WAL segment or snapshot, including ones set aside as broken.
    private static func isMemberFile(_ name: String) -> Bool {
        ["db", "db.broken"].contains(name)
            || [".wal", ".wal.broken", ".snap", ".snap.db"].contains(where: name.hasSuffix)
    }

    /// Adds a single WAL segment, database or snapshot as a source.
    private func addFile(_ path: String, checksHash: Bool) throws {
        let name = String(path.split(separator: "/").last ?? "")
        var source = SalvageSource(path)
        var content = try mapFile(at: path)
        if name.hasSuffix(".wal") || name.hasSuffix(".wal.broken") {
            // WAL segments from the same directory form one source.
            source = SalvageSource(parentPath(of: path))
            if let index = sources.firstIndex(where: { $0.name == source.name }) { source = sources.remove(at: index) }
        } else if SavedDatabase.hasDigest(fileSize: content.count), SnapshotFiles.position(named: name) == nil {
            // This is a backup with a SHA-256 trailer. Strip and check it, but use the file even if it doesn't match.
            let databaseBytes = content.count - SavedDatabase.digestBytes
            let storedDigest = ByteSlice(copying: content.dropFirst(databaseBytes))
            content = content.prefix(databaseBytes)
            source.isVerified = checksHash && Digest.sha256.of(content) == storedDigest
            if checksHash, !source.isVerified { remarks.append("\(path): its checksum is wrong") }
        }
        source.files.append((name, content))
        sources.append(source)
    }

    /// Maps a file into memory and returns its contents. A missing file or a directory counts as empty.
    private func mapFile(at path: String) throws -> ByteView {
        guard let status = try disk.status(of: path), !status.isDirectory, status.size > 0 else { return ByteView() }
        var file = try disk.open(path, .reading)
        if try !file.tryLock(.shared) {
            StandardStream.error.write(
                "Warning: a running server is using \(path). Its writes from now on will be missing, and pages that it "
                    + "is changing may look corrupt. Stop it first, unless you only want to look.\n")
            remarks.append("\(path): a running server uses it")
            // The server reuses pages, so we need a copy that stays as it is.
            file = try withTemporaryPath { copy in
                try disk.copy(path, to: copy)
                return try disk.open(copy, .reading)
            }
        }
        let mapping = try file.map(reserving: 2 * file.size() + 1 << 20)
        mappings.append(mapping)
        return mapping[0..<mapping.count]
    }

    /// Has `open` create a temporary file, and then unlinks it. The file stays usable until it's closed.
    private func withTemporaryPath<File>(_ open: (String) throws -> File) throws -> File {
        let path = joinPath(temporaryDirectory, ".salvage-\(ThisProcess.id)")
        defer { try? disk.remove(path) }
        return try open(path)
    }

    /// The address space to reserve for a database. It's a generous upper bound: 8 times the sources' size, plus 1 GiB.
    private var reservedBytes: Int { 8 * mappings.reduce(0) { $0 + $1.count } + 1 << 30 }

    /// Runs the recovery, supplying the I/O and randomness that the Salvage module needs.
    func salvage(until revision: Revision?, trustsFreePages: Bool = false) throws(CommandFailure) -> SalvageResult {
        var sources = sources
        for index in sources.indices { sources[index].trustsFreePages = trustsFreePages }
        var environment = Salvage.Environment { [unowned self] in
            try withTemporaryPath { try DatabaseFile.open($0, on: disk, reserving: reservedBytes).get() }
        }
        environment.progress = progress.show
        environment.isMalformed = StoredValue.isMalformed
        environment.hashPassword = { password in
            let salt = Randomness.bytes(16)
            return ByteSlice(utf8: Bcrypt.hash(password.view, cost: Bcrypt.defaultCost, salt: salt.view) ?? "")
        }
        defer { progress.finish() }
        return try attempt {
            do { return try Salvage(sources, environment).run(until: revision) } catch let error as SalvageError {
                throw CommandFailure(error, targetRevision: revision)
            }
        }
    }

    /// Creates the new data directory from the recovered data.
    func write(_ salvaged: SalvageResult, revisionBump: Int64, with restore: Restore) throws(CommandFailure)
        -> RestoredMember
    {
        defer { progress.finish() }
        try restore.checkIsNewCluster(salvaged.findings)
        return try restore.run(reserving: reservedBytes) { path in
            let database = try DatabaseFile.open(path, on: FileSystem(), reserving: reservedBytes).get()
            let revision = try salvaged.write(to: database, revisionBump: revisionBump)

            // Save each corrupt value in a numbered file, which the report refers to.
            for (number, key) in zip(1..., salvaged.findings.corruptValues) {
                try FileSystem().createDirectories(restore.wrongValuesDirectory)
                try FileSystem().replace(
                    joinPath(restore.wrongValuesDirectory, "\(number)"), with: key.value ?? ByteView())
            }
            // Unreadable parts of a mapping turn into zeros, possibly after we checked them, so we can't trust the
            // result.
            guard !mappings.contains(where: \.wasTruncated) else {
                throw CommandFailure(
                    "a source was truncated while it was being read, or its disk has unreadable sectors",
                    hint: "Copy it to another disk, for example with ddrescue, and salvage the copy.")
            }
            return revision
        }
    }
}

/// Shows the current step: every second in a terminal, and otherwise every ten seconds.
private final class Progress {
    /// A carriage return, followed by the ANSI sequence that erases the line.
    private static let clearLine = "\r\u{1B}[K"

    private var lastShownTime = SystemClock.monotonicNanoseconds
    /// Whether the terminal has a progress line that `finish` needs to erase.
    private var isVisible = false
    private let isTerminal = StandardStream.error.isTerminal

    func show(_ step: String, done: Int, of total: Int) {
        let now = SystemClock.monotonicNanoseconds
        let intervalNanoseconds: UInt64 = isTerminal ? 1_000_000_000 : 10_000_000_000
        guard now - lastShownTime >= intervalNanoseconds else { return }
        lastShownTime = now
        isVisible = isTerminal
        let line = "\(step): \(100 * done / max(1, total)) %"
        StandardStream.error.write(isTerminal ? Self.clearLine + line : line + "\n")
    }

    func finish() { if exchange(&isVisible, with: false) { StandardStream.error.write(Self.clearLine) } }
}

extension CommandFailure {
    /// Explains why a salvage failed, and what to try next. `targetRevision` is the value of `--until-revision`.
    fileprivate init(_ error: SalvageError, targetRevision: Revision?) {
        switch error {
        case .nothingFound:
            self.init("the sources contain no WAL entries and no keys", hint: "Check the paths, or add a backup.")
        case .differentHistories(let one, let other, let reason):
            self.init(
                "\(one == other ? "the files of \(one)" : "\(one) and \(other)") have different histories: \(reason)",
                hint: "Together they would produce a store that never existed. Salvage each one separately, with "
                    + "--dry-run first. Instead of a whole data directory, you can pass only member/wal, or only "
                    + "member/snap/db.")
        case .unreachable(let before, let after, let earliest):
            var facts = earliest.map { ["The earliest possible one is \($0)."] } ?? []
            if let before { facts.append("The last one before it is \(before).") }
            if let after, after != earliest { facts.append("The first one after it is \(after).") }
            if after != nil {
                facts.append("For earlier ones, give `etcdutl salvage` an older backup and the WAL that follows it.")
            }
            if after == nil {
                facts.append("For later ones, give `etcdutl salvage` a member's data directory too.")
            }
            self.init("no source reaches revision \(targetRevision ?? .zero)", hint: facts.joined(separator: " "))
        }
    }
}
