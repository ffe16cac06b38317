// Starting.swift: how a member starts from its files: first it checks, then it writes.
//
// The files of a member that cannot start are evidence, and may be the only copy of the data. `DataDirectory.open`
// therefore only reads, and returns a plan of what has to change. The caller makes its own checks, and then executes
// the plan with `MemberStorage.beginWriting`. If any check fails, every file is as it was.
//
// THE LOG SHOWS WHETHER THIS IS A FIRST START. It is created under another name and renamed when it is complete, so it
// either exists or it does not:
//
//     in the directory                   meaning                                what a start does
//     no log                             this member has never sent a message   creates the log and its first entries
//     a log without any entry or state   a crash interrupted the first start    writes the first entries again
//     a log                              a member that continues                reads the newest snapshot, then the log
//
// The second row is safe: the first entries are synced before the member sends its first message, and its flags lead to
// the same entries again. The member ID in the log's head is compared with the flags, so that other flags cannot turn
// the directory into that of another member.
//
// SHOWN BY RandomFaultTests, DamagedLogTests, and DirectoryTests with etcd

internal import Backend
internal import Bytes
package import Disk
package import Identifiers
internal import Protobuf
package import Raft
package import RaftMessages
package import WriteAheadLog

/// What the log of a new member begins with.
package struct FirstEntries: Sendable {
    let owner: Metadata
    let entries: [Entry]
    let state: HardState

    package init(of member: MemberID, in cluster: ClusterID, _ entries: [Entry], _ state: HardState) {
        owner = Metadata(nodeID: member, clusterID: cluster)
        self.entries = entries
        self.state = state
    }
}

/// What a start has done about the traces of a crash or of damage.
package enum Repair {
    /// The newest file of the log now ends at `offset`. `copy` is the path of the file as it was.
    case removedTornWrite(offset: Int, reason: String, copy: String)
    case setSnapshotAside(SnapshotFileError)
    /// The name of a file that an interrupted transfer or defragmentation has left.
    case deletedLeftover(String)
}

/// The open files of a member, and what they will contain after `beginWriting`.
package struct MemberStorage<Store: Disk>: ~Copyable {
    private let directory: DataDirectory<Store>
    /// Nil at a first start, and after `beginWriting`.
    private var log: WriteAheadLog<Store>?
    package let database: DatabaseFile<Store>
    /// The identifiers of the member and its cluster.
    package let owner: Metadata
    /// The content of the log.
    package private(set) var memory = Raft.PersistentState()
    /// The snapshot at which the log begins. Without one, the log contains every entry since the first.
    package private(set) var snapshot: Snapshot?

    private var corruptSnapshots: [SnapshotFileError] = []
    /// The name of `database`, if it is a leader's that has yet to replace the member's own.
    private var receivedDatabase: String?
    private var writes = LogWrites()

    /// Plans a first start, which writes the first entries to a new or empty log.
    fileprivate init(
        _ first: FirstEntries, in directory: DataDirectory<Store>, _ log: consuming WriteAheadLog<Store>?,
        _ database: DatabaseFile<Store>
    ) {
        self.directory = directory
        self.log = log
        self.database = database
        owner = first.owner
        memory.hardState = first.state
        memory.entries = first.entries
        writes.batch.add(first.entries)
        writes.batch.add(first.state)
    }

    /// Plans a start that continues an existing log.
    fileprivate init(
        _ stored: StoredLog, in directory: DataDirectory<Store>, _ log: consuming WriteAheadLog<Store>?,
        _ database: DatabaseFile<Store>
    ) {
        self.directory = directory
        self.log = log
        self.database = database
        owner = stored.owner
        memory = stored.memory
        snapshot = stored.snapshot
        corruptSnapshots = stored.corrupt
        receivedDatabase = stored.receivedDatabase
    }

    /// Plans to append a snapshot and entries to the log. `memory` is the content of the log afterwards.
    package mutating func append(_ later: Snapshot?, _ entries: [Entry], leadingTo memory: Raft.PersistentState) {
        if let later { writes.batch.add(later) }
        writes.batch.add(entries)
        writes.batch.add(memory.hardState)
        snapshot = later ?? snapshot
        self.memory = memory
    }

    /// Makes all changes of this start. Afterwards `memory` is durable. Call it once, when all checks have passed.
    package mutating func beginWriting(report: (Repair) -> Void = { _ in }) throws(StorageError) -> LogWriter<Store> {
        let disk = directory.disk
        let folder = directory.snapshotDirectory
        for name in try onDisk(Purge.leftovers(in: folder, on: disk)) { report(.deletedLeftover(name)) }
        for corruption in corruptSnapshots {
            try onDisk(SnapshotFiles.setAside(corruption.file, in: folder, on: disk))
            report(.setSnapshotAside(corruption))
        }
        if self.log == nil { self.log = try directory.createLog(of: owner) }
        var log = self.log.take()!
        try inLog(
            log.prepareForAppending { report(.removedTornWrite(offset: $0.offset, reason: $0.row.meaning, copy: $1)) })
        // A leader's database may replace the old one only now, when the log with its snapshot is durable.
        if let receivedDatabase { try directory.install(receivedDatabase) }
        var writer = LogWriter(log, in: directory)
        guard !writes.isEmpty else { return writer }
        try writer.write(&writes)
        _ = try writer.sync()
        return writer
    }
}

extension DataDirectory {
    /// Locks and reads the log, and changes nothing. `first` is needed only for a first start. A database without a
    /// log, or with an empty one, is an error, unless `acceptsAnyDatabase`.
    package func open(
        _ database: DatabaseFile<Store>, beginningWith first: FirstEntries?, acceptsAnyDatabase: Bool = false
    ) throws(StorageError) -> MemberStorage<Store> {
        let applied = try database.backend().applied
        guard let start = try chooseStart(for: applied, acceptsAnyDatabase: acceptsAnyDatabase) else {
            guard let first else { preconditionFailure("\(path): a first start needs the first entries") }
            return MemberStorage(first, in: self, nil, database)
        }
        let opened = try inLog(
            WriteAheadLog.open(logDirectory, on: disk, from: start.position, segmentBytes: segmentBytes))
        let stored = try check(opened.contents, from: start, against: applied, acceptsAnyDatabase: acceptsAnyDatabase)
        let log = opened.takeLog()
        guard stored.isEmpty else {
            guard let received = stored.receivedDatabase else { return MemberStorage(stored, in: self, log, database) }
            return MemberStorage(stored, in: self, log, try openUnusedDatabase(at: received))
        }
        guard let first, first.owner.nodeID == stored.owner.nodeID else {
            throw wrongMember(stored.owner, first?.owner, isEmpty: !acceptsAnyDatabase)
        }
        return MemberStorage(first, in: self, log, database)
    }

    fileprivate func createLog(of owner: Metadata) throws(StorageError) -> WriteAheadLog<Store> {
        try inLog(WriteAheadLog.create(logDirectory, on: disk, metadata: owner.encoded(), segmentBytes: segmentBytes))
    }

    private func wrongMember(_ found: Metadata, _ wanted: Metadata?, isEmpty: Bool) -> StorageError {
        let described = wanted.map { "member \($0.nodeID)" } ?? "no new member"
        let alternative = isEmpty ? ", or remove the directory; it contains no data" : ""
        return StorageError(
            "\(path): member \(found.nodeID) began to use this directory and crashed before it wrote its first entry. The "
                + "flags now describe \(described). Use the same flags as at that start\(alternative).")
    }
}
