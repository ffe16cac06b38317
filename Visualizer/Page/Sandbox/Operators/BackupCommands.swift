// BackupCommands.swift: the sandbox's `snapshot save`, `snapshot status` and `snapshot restore` commands.
//
// These let the user practice disaster recovery. `save` asks a member for a copy of its database, which we keep in
// memory under the given file name, without the checksum that a real server appends. `status` and `restore` work
// offline, using the same code as etcdutl (SnapshotRestore.swift).
//
// A real operator runs the restore on each machine in turn. The sandbox has only one prompt, so `--name` also selects
// the machine, whose disk is replaced with one that holds the restored data directory.
//
// READ NEXT  Inventory.swift

import Backend
import BoltFile
import Bytes
import Commands
import Disk
import Identifiers
import MVCC
import Member
import MemberStorage
import Membership
import Simulator
import SnapshotRestore

/// A saved snapshot.
struct Backup {
    let bytes: ByteSlice
    let status: SnapshotStatus
    let store: Inventory.Store

    /// Nil if the database is corrupt.
    init?(_ bytes: ByteSlice) {
        // The readers below only borrow the bytes.
        defer { withExtendedLifetime(bytes) {} }
        guard let version = try? FrozenVersion(mapping: bytes.view, fileLength: bytes.count),
            let file = try? BoltFile(mapping: bytes.view, fileLength: bytes.count),
            let backend = try? Backend(file)
        else { return nil }
        guard let status = try? SnapshotStatus(of: version, backend) else { return nil }
        guard let writes = try? backend.storedWrites() else { return nil }

        self.bytes = bytes
        self.status = status
        store = Inventory.Store(revision: status.revision, writes: writes)
    }
}

extension Sandbox {
    private static let maxBackups = 3
    /// The trace stores revisions as `Int`, which has 32 bits in the browser. This leaves room for further writes.
    private static let maxRestoredRevision: Int64 = 2_000_000_000

    /// Builds the call for `snapshot save`. Formatting its response also stores the backup.
    func snapshotSaveCall(to file: String) throws(PromptError) -> EtcdctlCall {
        guard backups.count < Self.maxBackups || backups[file] != nil else {
            throw PromptError("this page can only hold three files")
        }
        return EtcdctlCall(path: EtcdctlCall.snapshotPath, request: ByteSlice()) { [unowned self] bytes in
            backups[file] = Backup(bytes)
            return backups[file] == nil ? "This member's database is corrupt." : "Snapshot saved at \(file)"
        }
    }

    /// Executes `snapshot status` or `snapshot restore`.
    func runSnapshotCommand(_ command: PromptCommand) throws(PromptError) {
        let file = command.words[1]
        guard let backup = backups[file] else { throw PromptError("stat \(file): no such file or directory") }
        if command.words[0] == "status" {
            print(backup.status.cells.joined(separator: ", "))
        } else {
            try restore(backup, command: command)
        }
    }

    private func restore(_ backup: Backup, command: PromptCommand) throws(PromptError) {
        // Validate everything before touching the machine.
        try requireDataLossAllowed()
        let bump = try revisionBump(of: command, for: backup)
        let flags = command.flags
        guard let name = flags["--name"], let initialCluster = flags["--initial-cluster"] else {
            throw PromptError("specify the member and its cluster: --name=n1 --initial-cluster=$CLUSTER")
        }
        let token = flags["--initial-cluster-token"] ?? Setup.defaultToken
        let member = try foundingMember(named: name, of: initialCluster, token: token)
        if cluster.currentMember(of: name)?.isUp == true { throw PromptError("\(name) is running; stop it first") }

        let hadData = cluster.currentMember(of: name)?.hasData == true
        let restored = try install(backup, for: member, on: name, bump: bump)
        lines[lastLineIndex].isRecovery = true

        var report = restored.report(directory: flags["--data-dir"] ?? "\(name).etcd", start: "start \(name)")
        if hadData {
            report.append("This page deleted \(name)'s old files. The real etcdutl only writes to an empty directory.")
        }
        print(report.joined(separator: "\n"))
    }

    /// Returns the validated `--bump-revision`, or 0 without it. Adding to the backup's revision keeps clients from
    /// seeing revisions go backward after a restore.
    private func revisionBump(of command: PromptCommand, for backup: Backup) throws(PromptError) -> Int64 {
        let bump = command.number(for: "--bump-revision")
        let marksCompacted = command.flags["--mark-compacted"] != nil
        if let reason = RestoredData.validationError(toBump: bump, marksCompacted: marksCompacted) {
            throw PromptError(reason)
        }
        guard bump <= Self.maxRestoredRevision - backup.status.revision.rawValue else {
            throw PromptError("revisions are limited to \(Self.maxRestoredRevision) here")
        }
        return bump
    }

    /// Works out the member's identity in the new cluster that a restore creates.
    private func foundingMember(
        named name: String, of initialCluster: String, token: String
    ) throws(PromptError) -> FoundingMember {
        // There is no shell here, so we expand this one variable ourselves.
        var peers = initialCluster
        if peers == "$CLUSTER" { peers = Machine.initialCluster(currentMembers.map(cluster.name)) }

        let member: FoundingMember
        do {
            member = try FoundingMember(name, of: peers, token: token, sha1: sha1)
        } catch {
            throw PromptError(error.description)
        }
        for peer in member.members.peers { try Machine.validate(name: peer.name, peerURLs: peer.peerURLs) }
        return member
    }

    /// Restores a backup onto a new disk and puts that disk in the named machine, without starting the member.
    private func install(
        _ backup: Backup, for member: FoundingMember, on name: String, bump: Int64
    ) throws(PromptError) -> RestoredData {
        let disk = cluster.newDisk()
        let files = SimulatedMember.directory(on: disk)
        do throws(DiskError) {
            try files.prepare()
            try disk.replace(SimulatedMember.databasePath, with: backup.bytes.view)
        } catch {
            throw PromptError(error.description)
        }

        let restored: RestoredData
        do {
            restored = try member.restore(in: files, at: backup.status.revision, bump: bump)
        } catch {
            throw PromptError(error.description)
        }
        cluster.install(member.bootstrap, on: name, with: disk)

        var store = backup.store
        store.revision = restored.revision
        inventoryRecorder.recordRestore(of: member.members.ownID, store)

        // The new cluster's Raft log starts over and reuses terms and indexes, so stop tracking the old entries.
        lineByRequestID = [:]
        lostWriteDetector = LostWriteDetector()
        return restored
    }
}
