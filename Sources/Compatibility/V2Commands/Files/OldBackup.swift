// OldBackup.swift: `backup --with-v3=false`, a copy of a member with only the keys of the old API.
//
// In etcd, the old API has a store of its own, and this backup leaves out the database. Here, its keys are in the
// database, below /_v2/, so the copy has everything, and its log ends with a transaction that deletes all other keys.
// Their history remains until the next compaction.
//
// The other members do not have this entry. The entries before it remove those members, as `--force-new-cluster` does,
// because a copy that could join them might become their leader and delete their keys, too.
//
// Scripts make this backup while the member is running. A commit writes only to free pages, and then to a meta page. If
// the meta pages have not changed during the copy, it is like the directory after a crash.
//
// READ NEXT  LogDump.swift

internal import Backend
internal import Bytes
internal import CommandTree
internal import Disk
internal import EtcdAPI
internal import Files
internal import Identifiers
internal import Member
internal import MemberStorage
internal import Membership
internal import Protobuf
internal import Raft
internal import RaftMessages
internal import V2API
internal import WriteAheadLog

extension StoppedMember {
    /// `target` and `targetLog` must be empty.
    func copyOldKeys(to target: String, log: String, to targetLog: String) throws {
        let disk = FileSystem()
        for _ in 1...10 {
            let before = try metaPages()
            try copyFiles(to: target, log: log, to: targetLog)
            // A log that grows while it is copied can have a hole in the copy. Damage to the original is an error.
            if (try? LogReader.survey(targetLog, on: disk)) == nil {
                _ = try LogReader.survey(log, on: disk)
            } else if try metaPages() == before {
                return try Self.deleteOtherKeys(in: target, log: targetLog)
            }
            for path in [target, targetLog] where disk.contains(path) { try disk.removeTree(path) }
        }
        throw CommandFailure(
            "\(databasePath) has changed during each attempt to copy it",
            hint: "Stop the server first, or use `etcdctl snapshot save FILE`, which includes the keys of the old API.")
    }

    /// The first two pages, for pages of up to 64 KiB.
    private func metaPages() throws(DiskError) -> ByteSlice {
        var bytes = ByteBuffer()
        _ = try FileSystem().open(databasePath, .reading).read(128 << 10, at: 0, into: &bytes)
        return bytes.slice()
    }

    private static func deleteOtherKeys(in directory: String, log: String) throws {
        let files = DataDirectory(directory, logDirectory: log, on: FileSystem(), reserving: 1 << 30)
        let database = try files.openDatabase().get()
        var storage = try files.open(database, beginningWith: nil)
        let forced = ForcedCluster(
            storage.memory, try Membership(of: storage.owner, storage.snapshot), peerURLs: ["http://localhost:2380"],
            database: try database.backend().applied)
        guard let forced else { throw CommandFailure("this member was removed from its cluster; copy another one") }
        var memory = forced.memory
        memory.hardState.commit = memory.hardState.commit.next
        let entry = Entry(type: .normal, term: memory.hardState.term, index: memory.hardState.commit, data: deletion)
        storage.append(forced.snapshot, forced.entries + [entry], leadingTo: memory)
        _ = try storage.beginWriting()
    }

    private static var deletion: ByteSlice {
        let ranges = [
            DeleteRangeRequest(key: [0], rangeEnd: V2Keys.all.lowerBound),
            DeleteRangeRequest(key: V2Keys.all.upperBound, rangeEnd: [0]),
        ]
        let txn = TxnRequest(success: ranges.map { RequestOp(request: .requestDeleteRange($0)) })
        // If the cluster checks users, root may do this, and its login must not be older than any change of them.
        let header = RequestHeader(username: "root", authRevision: .max)
        return InternalRaftRequest(command: .txn(txn), header: header).encoded()
    }
}
