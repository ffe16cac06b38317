// OldStoreImport.swift: `migrate` without a target version, which moves the v2 store of an etcd into its v3 store.
//
// After `etcdctl migrate` of etcd 3.4, clients of both APIs find the keys. To achieve the same, this command writes
// each node twice:
//
//     /app/port               a plain key, as etcdctl 3.4 writes it: no directories, no hidden keys, no TTL
//     /_v2/keys/app//port     the node for the v2 API, with its TTL; and the users and roles (V2API.swift)
//
// The indexes become revisions. If the v3 store has a history already, they are shifted so that they follow it.
//
// This server rejects the old store, so the result is a new folder `member`: its snapshot has only the members, and its
// log has an empty entry in the place of each v2 write. The old folder is kept as `member.v2`.
//
// Each member of a cluster is migrated by itself. They get the same data only if their logs end at the same entry.
//
// READ NEXT  OldBackup.swift
// SHOWN BY   Tests/Compatibility/test_v2_migration.py

internal import Backend
internal import BoltFile
internal import Bytes
package import CommandTree
import Containers
internal import Disk
internal import EtcdAPI
internal import Files
internal import Identifiers
internal import MVCC
internal import MemberStorage
internal import Membership
internal import OfflineData
internal import Protobuf
internal import Raft
internal import RaftMessages
internal import V2API
internal import WriteAheadLog

extension V2Commands {
    package static func importOldStore(_ invocation: Invocation) throws(CommandFailure) {
        let result = try attempt { try OldStoreImport(invocation).run() }
        Printout.write { $0.line(result) }
    }
}

struct OldStoreImport {
    private let member: StoppedMember
    private let invocation: Invocation
    /// Nil if the log is in the data directory.
    private let otherLog: String?
    private let disk = FileSystem()
    private let now = SystemClock.wallNanoseconds
    private var staging: String { joinPath(member.directory, "migrating") }
    private var stagedLog: String? { otherLog.map { sibling(of: $0, ".migrating") } }

    init(_ invocation: Invocation) throws(CommandFailure) {
        self.invocation = invocation
        member = try StoppedMember.named(by: invocation)
        otherLog = invocation["wal-dir"].isEmpty ? nil : invocation["wal-dir"]
    }

    /// Returns the text for the user.
    func run() throws -> String {
        // No server can start while this file is open.
        let original = try member.openDatabase()
        defer { withExtendedLifetime(original) {} }
        let log = try StoppedMember.log(of: member.directory, elsewhere: otherLog)
        guard try member.oldKey(log: log) != nil else { return "no v2 keys to migrate" }
        for path in [joinPath(member.directory, "member.v2"), sibling(of: log, ".v2")] where disk.contains(path) {
            throw CommandFailure("\(path) exists", hint: "It is from an earlier migration. Move it away first.")
        }
        var (snapshot, contents) = try member.read(log: log)
        let owner = try Metadata(decoding: contents.metadata)
        let members =
            try snapshot.map {
                try Membership(clusterID: owner.clusterID, ownID: owner.nodeID, snapshot: $0.data.view, skipsKeys: true)
            } ?? Membership(of: owner, nil)
        let applied = try original.backend().applied
        let old = try OldStoreReplay(snapshot, members, contents, database: applied)
        if let doubt = old.doubt {
            guard invocation.isOn("force") else {
                throw CommandFailure(doubt.reason, hint: "Nothing was changed. " + doubt.advice)
            }
            StandardStream.error.write("Warning: \(doubt.reason).\n")
        }
        if !invocation.isOn("force") { try checkIsApplied(contents, upTo: applied.index) }
        snapshot?.data = members.snapshotData
        removeStaging()
        defer { removeStaging() }
        let files = DataDirectory(
            staging, logDirectory: stagedLog, on: disk, reserving: try original.backend().byteCount + 16 << 30)
        try files.prepare()
        try disk.copy(member.databasePath, to: joinPath(staging, "member/snap/db"))
        let database = try files.openDatabase().get()
        try write(old, to: database)
        try writeLog(contents, after: snapshot, of: owner, in: files, database)
        try replaceFiles()
        StandardStream.error.write(
            "The log ends at entry \(contents.last.index), and the v2 store at index \(old.index). "
                + "Both must be the same on all members. "
                + "The old files are in \(joinPath(member.directory, "member.v2")).\n")
        return (invocation["transformer"].isEmpty ? "using default transformer\n" : "") + "finished transforming keys"
    }

    /// A v3 write that is only in the log would follow the imported keys here, but precede them on other members.
    private func checkIsApplied(_ contents: LogContents, upTo applied: LogIndex) throws(CommandFailure) {
        for entry in contents.entries where entry.index > applied && entry.type == .normal {
            switch try? InternalRaftRequest(decoding: entry.data).command {
            case .put, .deleteRange, .txn, .leaseRevoke:
                throw CommandFailure(
                    "entry \(entry.index) of the log is a v3 write that the database may not contain",
                    hint:
                        "Start etcd, put any v3 key, and stop it with SIGTERM. With only one member, --force is safe, too."
                )
            default: break
            }
        }
    }

    // MARK: Keys

    private func write(_ old: OldStoreReplay, to database: DatabaseFile<FileSystem>) throws {
        var backend = try database.backend()
        let revision = try Store(restoring: backend, seed: 0).revision
        func shifted(_ index: Revision) -> Revision {
            Revision(rawValue: max(2, index.rawValue) + revision.rawValue - 1)
        }
        var nodes = old.nodes(below: OldStoreReplay.keys)
        for position in nodes.indices {
            nodes[position].path = NodePath(names: Array(nodes[position].path.names.dropFirst()))
        }
        if invocation.isOn("no-ttl") { nodes = Self.permanent(nodes) }
        var pairs = try plainKeys(of: nodes.filter { !$0.path.isHidden(below: 0) })
        for (position, var node) in nodes.enumerated() {
            guard node.path.isWithinLimits else {
                throw CommandFailure("the key \(node.path.text) is too long for the v2 API")
            }
            let created = node.created
            node.created = shifted(created)
            if node.expiration > 0 { node.lease = try grantLease(for: node, at: position, in: &backend) }
            let put = node.put
            pairs.append(
                KeyValue(
                    key: put.key, createRevision: created, modRevision: node.modified, value: put.value,
                    lease: put.lease))
        }
        // This key has the newest index, so that no index is used twice.
        pairs.append(
            KeyValue(
                key: V2Keys.accounts, createRevision: old.index, modRevision: old.index,
                value: try old.accounts().encoded()))
        try checkAreNew(pairs.map(\.key), in: backend)
        for (position, var pair) in pairs.enumerated() {
            (pair.createRevision, pair.modRevision, pair.version) = (
                shifted(pair.createRevision), shifted(pair.modRevision), 1
            )
            let (key, value) = (
                StoredKey(KeyRevision(main: pair.modRevision, sub: Int64(position))).bytes, pair.encoded()
            )
            try key.withView { (key) throws(BoltError) in try backend.put(key, value.view, in: .key) }
        }
        try database.commit(&backend)
    }

    /// The nodes that have no TTL, and no directory with one above them.
    private static func permanent(_ nodes: [TreeNode]) -> [TreeNode] {
        let expiring = Set(nodes.filter { $0.expiration > 0 }.map(\.path))
        return nodes.filter { node in !(1...node.path.depth).contains { expiring.contains(node.path.prefix($0)) } }
    }

    /// All members choose the same ID, from the place of the node in the tree. It begins with the letters "v2".
    private func grantLease(for node: TreeNode, at position: Int, in backend: inout Backend) throws -> LeaseID {
        let id = LeaseID(rawValue: 0x7632 << 48 + Int64(position))
        var key = ByteBuffer()
        key.append(bigEndian: id.rawValue)
        guard try backend.get(key.view, in: .lease) == nil else {
            throw CommandFailure("the lease \(id) exists already")
        }
        let value = StoredLease(id: id, ttl: max(0, node.expiration - now) / 1_000_000_000 + 1).encoded()
        try backend.put(key.view, value.view, in: .lease)
        return id
    }

    private func checkAreNew(_ keys: [ByteSlice], in backend: borrowing Backend) throws {
        let wanted = Set(keys)
        guard wanted.count == keys.count else { throw CommandFailure("two nodes would become the same v3 key") }
        var existing: Set<ByteSlice> = []
        var cursor = try backend.tree(.key).cursor()
        var isValid = try cursor.first()
        while isValid {
            let pair = try KeyValue(decoding: cursor.value)
            if pair.version == 0 {
                existing.remove(pair.key)
            } else if wanted.contains(pair.key) {
                existing.insert(pair.key)
            }
            isValid = try cursor.next()
        }
        guard let key = existing.min() else { return }
        throw CommandFailure(
            "the v3 store already has the key \(key)", hint: "Nothing was changed. Delete it in one of the two stores.")
    }

    private func plainKeys(of nodes: [TreeNode]) throws -> [KeyValue] {
        guard invocation["transformer"].isEmpty else { return try transform(nodes, with: invocation["transformer"]) }
        return nodes.compactMap { node in
            node.value.map {
                KeyValue(key: node.path.text, createRevision: node.created, modRevision: node.modified, value: $0)
            }
        }
    }

    /// The program reads nodes as JSON. It writes KeyValue messages, each after its length in 8 bytes, little-endian.
    private func transform(_ nodes: [TreeNode], with program: String) throws -> [KeyValue] {
        let (input, output) = (joinPath(staging, "nodes"), joinPath(staging, "keys"))
        var bytes = ByteBuffer()
        for node in nodes { bytes.append(node.json(at: now)) }
        try disk.open(input, .creatingNew).write(bytes.view, at: 0)
        let status = ChildProcess.wait(
            for: try ChildProcess.start(["sh", "-c", #""$0" <"$1" >"$2""#, program, input, output], adding: [:]))
        guard status == 0 else {
            throw CommandFailure("failed to transform keys: \(program) has ended with status \(status)")
        }
        bytes.removeAll()
        _ = try disk.open(output, .reading).read(try disk.status(of: output)?.size ?? 0, at: 0, into: &bytes)
        var (rest, pairs) = (bytes.slice(), [KeyValue]())
        while !rest.isEmpty {
            guard rest.count >= 8, case let length = Int(clamping: rest.view.littleEndian(at: 0) as UInt64),
                length <= rest.count - 8,
                var pair = try? KeyValue(decoding: rest[8..<8 + length]), 1...KeyArena.maximumLength ~= pair.key.count,
                pair.createRevision <= pair.modRevision, pair.modRevision.rawValue < 1 << 60
            else {
                throw CommandFailure(
                    "failed to transform keys: message \(pairs.count + 1) of \(program) is not a valid key")
            }
            pair.lease = .none
            pairs.append(pair)
            rest = rest.dropFirst(8 + length)
        }
        return pairs
    }

    // MARK: Files

    private func writeLog(
        _ contents: LogContents, after snapshot: Snapshot?, of owner: Metadata, in files: DataDirectory<FileSystem>,
        _ database: DatabaseFile<FileSystem>
    ) throws {
        var memory = Raft.PersistentState()
        memory.hardState = contents.state ?? HardState()
        var entries = contents.entries
        for position in entries.indices where entries[position].oldRequest?.path.hasPrefix("/0/") == false {
            entries[position].data = ByteSlice()
        }
        let empty = FirstEntries(of: owner.nodeID, in: owner.clusterID, [], HardState())
        var storage = try files.open(database, beginningWith: empty, acceptsAnyDatabase: true)
        storage.append(snapshot, entries, leadingTo: memory)
        _ = try storage.beginWriting()
    }

    private func replaceFiles() throws {
        let folder = joinPath(member.directory, "member")
        if let otherLog { try disk.rename(otherLog, to: sibling(of: otherLog, ".v2")) }
        try disk.rename(folder, to: folder + ".v2")
        try disk.rename(joinPath(staging, "member"), to: folder)
        try disk.syncDirectory(member.directory)
        guard let otherLog, let stagedLog else { return }
        try disk.rename(stagedLog, to: otherLog)
        try disk.syncDirectory(parentPath(of: otherLog))
    }

    private func removeStaging() {
        for path in [staging, stagedLog].compactMap(\.self) where disk.contains(path) { try? disk.removeTree(path) }
    }
}
