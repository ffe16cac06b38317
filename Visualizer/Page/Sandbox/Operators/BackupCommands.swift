// BackupCommands.swift: `etcdctl snapshot save`, and `etcdutl snapshot status` and `restore`.
//
// A saved file is the copy of its database that a member sends, without the checksum that the server adds. The code
// that reads and restores it is that of etcdutl (SnapshotRestore.swift). `--name` also says on which machine the tool runs,
// and that machine starts from the new directory from then on.
//
// READ NEXT  Inventory.swift

import Backend
import BoltFile
import Bytes
import Disk
import Identifiers
import MVCC
import Member
import MemberStorage
import Membership
import Prompts
import Salvage
import Simulation

/// A saved snapshot.
struct Backup {
    let bytes: ByteSlice
    let status: SnapshotStatus
    let store: Inventory.Store

    /// Nil if the database is damaged.
    init?(_ bytes: ByteSlice) {
        defer { withExtendedLifetime(bytes) {} }
        guard let version = try? FrozenVersion(mapping: bytes.view, fileLength: bytes.count),
            let file = try? BoltFile(mapping: bytes.view, fileLength: bytes.count),
            let backend = try? Backend(file), let status = try? SnapshotStatus(of: version, backend),
            let writes = try? backend.storedWrites()
        else { return nil }
        self.bytes = bytes
        self.status = status
        store = Inventory.Store(revision: status.revision, writes: writes)
    }
}

extension Sandbox {
    func snapshotSaveCall(to file: String) throws(PromptError) -> EtcdctlCall {
        guard backups.count < 3 || backups[file] != nil else {
            throw PromptError("this page can only hold three files")
        }
        return EtcdctlCall(path: EtcdctlCall.snapshotPath, request: ByteSlice()) { [unowned self] bytes in
            backups[file] = Backup(bytes)
            return backups[file] == nil ? "This member's database is corrupt." : "Snapshot saved at \(file)"
        }
    }

    /// `snapshot status` and `snapshot restore`.
    func runSnapshotCommand(_ command: PromptCommand) throws(PromptError) {
        let file = command.words[1]
        let flags = command.flags
        guard let backup = backups[file] else { throw PromptError("stat \(file): no such file or directory") }
        if command.words[0] == "status" { return print(backup.status.cells.joined(separator: ", ")) }
        try checkRaftMayBeBypassed()
        let bump = Int64(flags["--bump-revision"] ?? "") ?? 0
        if let objection = RestoredData.validationError(toBump: bump, marksCompacted: flags["--mark-compacted"] != nil)
        {
            throw PromptError(objection)
        }
        // The trace has revisions as `Int`, which has 32 bits in the browser.
        guard bump <= 2_000_000_000 - backup.status.revision.rawValue else {
            throw PromptError("revisions are limited to 2000000000 here")
        }
        guard let name = flags["--name"], let list = flags["--initial-cluster"] else {
            throw PromptError("specify the member and its cluster: --name=n1 --initial-cluster=$CLUSTER")
        }
        let founder = try founder(name, of: list, token: flags["--initial-cluster-token"])
        if cluster.currentMember(of: name)?.isUp == true { throw PromptError("\(name) is running; stop it first") }
        let hadData = cluster.currentMember(of: name)?.hasData == true
        let restored = try install(backup, for: founder, on: name, bump: bump)
        let directory = flags["--data-dir"] ?? "\(name).etcd"
        let loss = "This page deleted \(name)'s old files. The real etcdutl only writes to an empty directory."
        let report = restored.report(directory: directory, start: "start \(name)") + (hadData ? [loss] : [])
        print(report.joined(separator: "\n"))
    }

    private func founder(_ name: String, of list: String, token: String?) throws(PromptError) -> FoundingMember {
        let list = list == "$CLUSTER" ? Machine.initialCluster(currentMembers.map(cluster.name)) : list
        let founder: FoundingMember
        do { founder = try FoundingMember(name, of: list, token: token ?? Setup.token, sha1: sha1) } catch {
            throw PromptError(error.description)
        }
        for peer in founder.members.peers { try Machine.check(peer.name, peer.peerURLs) }
        return founder
    }

    private func install(
        _ backup: Backup, for founder: FoundingMember, on name: String, bump: Int64
    ) throws(PromptError) -> RestoredData {
        let disk = cluster.newDisk()
        let files = SimulatedMember.directory(on: disk)
        do throws(DiskError) {
            try files.prepare()
            try disk.replace(joinPath(SimulatedMember.dataPath, "member/snap/db"), with: backup.bytes.view)
        } catch { throw PromptError(error.description) }
        let restored: RestoredData
        do { restored = try founder.restore(in: files, at: backup.status.revision, bump: bump) } catch {
            throw PromptError(error.description)
        }
        cluster.install(founder.bootstrap, on: name, with: disk)
        var store = backup.store
        store.revision = restored.revision
        inventoryRecorder.recordRestore(of: founder.members.ownID, store)
        // The new log uses the same terms and indexes for other entries.
        requests = [:]
        lostWriteDetector = LostWriteDetector()
        return restored
    }
}
