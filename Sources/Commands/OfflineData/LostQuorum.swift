// LostQuorum.swift: `recover`, which advises an operator whose cluster has lost quorum.
//
// Without a quorum, a cluster can't accept writes, and it can't remove the lost members either. If they're gone for
// good, one survivor has to continue alone, with `--force-new-cluster`. It should be the one with the most up-to-date
// log by Raft's rule: compare the last entries' terms, and then their indexes.
//
//     s1.etcd   ... 897@4  898@5                     898@5 is entry 898 of term 5, so s1 is newer. It has every
//     s2.etcd   ... 897@4  898@4  899@4  900@4       committed entry that s2 has: 898@4 to 900@4 were not committed
//
// This can lose data. An entry is committed once a majority has it, so a minority of the disks may be missing committed
// entries, and we can't tell how many.
//
// We run the server's startup checks on each directory. Corrupt ones don't count, since no member can start from them.
//
// The command changes nothing. It only prints the commands to run next.
//
// READ NEXT  SalvageCommand.swift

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
internal import RaftMessages
internal import WriteAheadLog

internal import struct StateMachine.StopReason

extension Command {
    package static let recover = Command(
        "recover", taking: "<data-dir>...", "Finds the most up-to-date data directory after quorum loss",
        flags: [
            Flag("wal-dir", .list, "their WAL directories, in the same order, if the servers used this flag")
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
        var report = LostQuorum()
        for (position, directory) in invocation.arguments.enumerated() {
            try report.examine(directory, log: walDirectories.isEmpty ? nil : walDirectories[position])
        }
        OutputBuffer.write { report.write(to: &$0) }
        if report.members.isEmpty { throw CommandFailure(exitCode: 1) }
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

/// A member that can start from its data directory.
private struct RemainingMember {
    let directory: String
    /// The separate WAL directory, or nil if the WAL is in the data directory.
    let log: String?
    /// The members of the cluster according to this log.
    let cluster: Membership
    /// The term and index of the last entry in its Raft log, or of its snapshot if there are no entries.
    let last: LogPosition
    /// The last entry that this member knew to be committed.
    let committed: LogIndex
    let revision: Revision
    /// Whether the WAL ends in an incomplete write, which startup would discard.
    let hasTornWrite: Bool

    /// Dry-runs the member's startup, and throws the error that a server would.
    init(_ directory: String, log: String?, _ database: CheckedDatabase) throws {
        let files = DataDirectory(directory, logDirectory: log, on: FileSystem(), reserving: 0)
        guard let stored = try files.checkLog(against: database.applied) else {
            throw StorageError("it has neither a WAL nor data.")
        }
        let persistentState = stored.persistentState
        var cluster = try stored.dryStart(with: database.file).after(persistentState.entries)
        cluster.readAttributes(in: persistentState.entries)
        self.directory = directory
        self.log = log
        self.cluster = cluster
        last =
            persistentState.entries.last.map { LogPosition(term: $0.term, index: $0.index) }
            ?? LogPosition(persistentState.snapshot)
        committed = persistentState.hardState.commit
        revision = database.revision
        hasTornWrite = stored.end.row.verdict == .repair
    }

    var name: String { cluster.own.map(\.name) ?? "" }
}

/// Collects the state of each surviving directory, and works out the advice.
private struct LostQuorum {
    /// The members that can start, with the most up-to-date log first.
    private(set) var members: [RemainingMember] = []
    private var corrupt: [(directory: String, reason: String)] = []
    /// The paths of corrupt databases that can be rebuilt, because their WAL still has every entry.
    private var rebuildableDatabases: [String] = []
    /// The highest applied index in any corrupt directory's database.
    private var highestCorruptIndex = LogIndex.zero
    /// All the data and WAL directories examined.
    private var sources: [String] = []

    /// Classifies a directory as intact or corrupt. Throws if it's in use, unusable for another reason, or from a
    /// different cluster.
    mutating func examine(_ directory: String, log: String?) throws(CommandFailure) {
        let path = joinPath(directory, "member/snap/db")

        // Without a WAL, the path is probably wrong. These calls throw an error that says what's missing.
        if !FileSystem().contains(log ?? joinPath(directory, "member/wal")) {
            _ = try StoppedMember(directory)
            _ = try StoppedMember.log(of: directory, elsewhere: log)
        }
        if FileSystem().contains(path) { try attempt { _ = try SavedDatabase.lock(path) } }
        sources.append(directory)
        if let log { sources.append(log) }

        // Check the database, and then dry-run a startup. If the first step throws, `database` stays nil.
        var database: CheckedDatabase?
        do {
            database = try CheckedDatabase(path)
            members.append(try RemainingMember(directory, log: log, database!))
        } catch let stop as StopReason where stop.fault == nil {
            // Startup failed for some reason other than corruption. Give up, because advice that ignored this directory
            // could lose writes that only it has.
            throw CommandFailure("this server cannot start from \(directory): \(stop)")
        } catch {
            // The directory is corrupt. If only the database is at fault and the member can start with an empty one,
            // then replaying the WAL will rebuild it.
            let stop = error as? StopReason
            let isDatabaseAtFault = database == nil || [.databaseCorrupt, .databaseForeign].contains(stop?.fault)
            let isLogComplete = (try? RemainingMember(directory, log: log, CheckedDatabase())) != nil
            if isDatabaseAtFault, isLogComplete { rebuildableDatabases.append(path) }
            let details =
                "its database cannot be read. For details: \(commandLine(["etcdutl", "db", "check", directory]))"
            // Keep only the reason. The error's advice assumes a working cluster.
            let reason = (error as? StorageError)?.reason ?? stop?.reason ?? "\(error)"
            corrupt.append((directory, database == nil ? details : reason))
            highestCorruptIndex = max(highestCorruptIndex, database?.applied.index ?? .zero)
        }

        // Put the most up-to-date log first. That comparison only makes sense within one cluster.
        members.sort { ($0.last.term, $0.last.index) > ($1.last.term, $1.last.index) }
        for member in members where member.cluster.clusterID != members[0].cluster.clusterID {
            throw CommandFailure(
                "\(members[0].directory) belongs to the cluster \(members[0].cluster.clusterID), but \(member.directory) to "
                    + "\(member.cluster.clusterID)")
        }
    }

    /// Prints the state of each directory, followed by the advice.
    func write(to output: inout OutputBuffer) {
        if !members.isEmpty {
            output.table(
                ["directory", "member", "last entry", "committed", "revision"],
                members.map { [$0.directory, $0.name, "\($0.last)", "\($0.committed)", "\($0.revision)"] })
        }
        for (directory, reason) in corrupt {
            output.line("\(directory) is corrupt. Keep it, but do not start a member with it: \(reason)")
        }
        for member in members where member.hasTornWrite {
            output.line(
                "The WAL in \(member.directory) ends in an incomplete write, which is discarded at startup. If its "
                    + "machine didn't crash, suspect the disk: that write may have been acknowledged.")
        }
        writeAdvice(to: &output)
    }

    /// Recommends the safest option available: rebuild a database, restart a quorum, force a new cluster, or salvage.
    private func writeAdvice(to output: inout OutputBuffer) {
        guard rebuildableDatabases.isEmpty else {
            output.line(
                "At startup, a member can rebuild its database from a complete WAL. Do this, then run this command "
                    + "again:")
            for path in rebuildableDatabases {
                output.line("     " + commandLine(["mv", "-n", path, path + ".broken"]))
            }
            return
        }

        // If a majority of the voters is intact, they form a quorum and only need to be restarted.
        guard let newest = members.first else { return writeSalvage(to: &output) }
        let voters = newest.cluster.voters
        let intactVoters = Set(members.map(\.cluster.ownID)).intersection(voters).count
        let state = corrupt.isEmpty ? "here" : "intact"
        output.line(
            "\(intactVoters) of \(voters.count) voting members are \(state), and \(voters.count / 2 + 1) are needed.")
        guard intactVoters <= voters.count / 2 else {
            let whichMembers = corrupt.isEmpty ? "them as usual" : "only the intact ones"
            let followUp = intactVoters < voters.count ? ", and then replace the others one by one" : ""
            let majority = members.contains(where: \.hasTornWrite) ? "Apart from that, a majority" : "A majority"
            output.line("\(majority) has every acknowledged write. Start \(whichMembers)\(followUp).")
            guard members.count > 1 else { return }
            return output.line("If you can only keep one, keep \(newest.directory). No intact log is newer.")
        }

        // Otherwise, one member has to continue alone. But if a corrupt directory has applied entries that this member
        // lacks, that would discard committed writes, so we recommend a salvage instead.
        guard newest.last.index >= highestCorruptIndex else { return writeSalvage(to: &output) }
        writeForcedStart(of: newest, to: &output)
    }

    /// Recommends a salvage, for when no intact log reaches as far as a corrupt directory's database.
    private func writeSalvage(to output: inout OutputBuffer) {
        output.line(
            "If no other member can come back, salvage the data from the corrupt files. Add your newest backup to")
        output.line("the directories, if you have one. This changes no existing file, and reports what is lost:")
        output.line("     " + commandLine(["etcdutl", "salvage"] + sources + ["--data-dir", "salvaged.etcd"]))
    }

    /// Prints the steps to back up a survivor, restart it as a one-member cluster, and add the others back.
    private func writeForcedStart(of newest: RemainingMember, to output: inout OutputBuffer) {
        let kind = corrupt.isEmpty ? "log" : "intact log"
        output.line("If the others cannot come back, continue with \(newest.directory), which has the newest \(kind).")
        output.line("Writes after entry \(newest.last.index) are lost, if there were any.")
        if !corrupt.isEmpty {
            output.line("A corrupt WAL may contain later ones, which `etcdutl salvage` can extract.")
        }
        output.line("Go etcd 3.7.1's --force-new-cluster also drops entries it doesn't know are committed.")
        output.line()
        output.line("1. Keep a copy:")
        let source = [newest.directory] + (newest.log.map { ["--wal-dir", $0] } ?? [])
        let copy = sibling(of: newest.directory, ".backup")
        output.line("     " + commandLine(["etcdutl", "backup", "--data-dir"] + source + ["--backup-dir", copy]))
        output.line("2. Start this member alone. Use --force-new-cluster only this one time:")
        let survivor = newest.cluster.own
        let start = startCommand(
            newest.name, in: newest.directory, log: newest.log, urls: survivor?.peerURLs ?? [],
            clientURLs: survivor?.clientURLs ?? [])
        output.line("     \(start) --force-new-cluster")
        let others = newest.cluster.peers.filter { $0.id != newest.cluster.ownID }
        guard !others.isEmpty else { return }

        // A second voter would count toward quorum at once, so a typo in its URL would take the cluster down again.
        output.line(
            "3. Add one of the others as a learner. Start it with an empty directory and the flags that this prints:")

        // List them by name. A member that was added later has an unpredictable ID, so that order would vary.
        for other in others.sorted(by: { $0.name < $1.name }) {
            // A member without a name has never been started.
            let name = other.name.isEmpty ? "NAME" : other.name
            let urls = other.peerURLs.joined(separator: ",")
            output.line("     etcdctl member add \(name) --peer-urls=\(urls) --learner")
        }
        output.line("4. Promote it once it has caught up, and only then add the next one:")
        output.line("     etcdctl member promote ID")
    }
}
