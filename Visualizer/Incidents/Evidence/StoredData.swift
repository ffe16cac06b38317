// StoredData.swift: extracts evidence from a member's data directory or a snapshot file.
//
// A data directory has two parts. The database records how each key changed, and the write-ahead log (WAL) records the
// requests that changed it. Neither has timestamps. A snapshot is just the database. We read as much of each as we
// can, and then run the server's startup checks to find out whether a member could start from the directory.
//
// A key's values are kept as hashes (fingerprints). That's enough to compare them without revealing secrets.
//
// COST     The keys of all revisions and log entries are in memory.
// READ NEXT  KeySource.swift

import Apply
import Backend
import BoltFile
import Bytes
import CommandTree
import Disk
import EtcdAPI
import Files
import Identifiers
import MVCC
import MemberStorage
import Membership
import OfflineData
import Protobuf
import RaftMessages
import WriteAheadLog

package struct StoredData {
    /// One revision of one key.
    package struct Change: Equatable {
        package let revision: Int
        package let key: String
        /// The fingerprint of the value. Nil for a deletion.
        package let value: UInt64?
        /// The combined size of the key and value.
        package let bytes: Int
        /// The ID of the key's lease in hex, or nil if it has none.
        package let lease: String?
    }

    /// A WAL entry that can change keys.
    package struct Request {
        package enum Effect {
            case put(String, value: UInt64)
            case delete(String, end: String)
            case revoke(lease: String)
        }

        package let index: Int
        package let term: Int
        package let summary: String
        package let user: String
        /// The last four hex digits of the ID of the member that received the request.
        package let receiver: String
        /// For a transaction, this covers both branches, since the WAL doesn't record which one ran.
        package let effects: [Effect]
    }

    /// Something that's wrong with the files.
    struct Problem {
        let reason: String
        /// The name of the catalog entry that explains it.
        let entryName: String
    }

    package let file: String
    package let isSnapshot: Bool
    package internal(set) var member = ""
    package private(set) var cluster = ""
    /// Why the database couldn't be read completely, or nil if it could.
    package private(set) var databaseCorruption: String?
    private var startupProblem: Problem?
    private var fileBytes = 0
    /// The database's size including free pages.
    package private(set) var databaseBytes = 0
    /// The database's size without free pages.
    package private(set) var usedBytes = 0
    /// The revision before which history has been discarded, or zero if it has never been compacted.
    package private(set) var compactRevision = 0
    /// The index of the last Raft log entry that was applied to the database.
    package private(set) var appliedIndex = 0
    package private(set) var hasSpaceAlarm = false
    /// The database's key history, in revision order.
    package private(set) var changes: [Change] = []
    package private(set) var requests: [Request] = []
    /// The position of the last Raft log entry in the WAL.
    package private(set) var lastEntry = (term: 0, index: 0)
    /// The TTL in seconds of each lease granted in the WAL, by lease ID.
    package private(set) var leaseSeconds: [String: Int] = [:]
    /// The IDs of the voters according to the database.
    package private(set) var voters: [String] = []
    /// Member names by ID.
    private(set) var names: [String: String] = [:]

    /// The current revision. An empty store starts at 1, and compaction can remove the newest change if it's a delete.
    package var revision: Int { max(changes.last?.revision ?? 1, compactRevision) }

    var problems: [Problem] { [databaseProblem, startupProblem].compactMap { $0 } }

    /// The latest change to each key that hasn't been deleted.
    package var liveKeys: [String: Change] {
        var latest: [String: Change] = [:]
        for change in changes {
            let isDeletion = change.value == nil
            latest[change.key] = isDeletion ? nil : change
        }
        return latest
    }

    /// Returns a citation that attributes `text` to this directory or snapshot.
    package func cite(_ text: String) -> [LoggedEvent] { [LoggedEvent(.measured, text, file: file, member: member)] }

    /// Reads a data directory, or a snapshot if `memberDirectory` is nil. Throws only if the files are locked or
    /// inaccessible. Corruption is evidence, so it's recorded in `problems` instead.
    init(database path: String, memberDirectory: String?, file: String) throws(CommandFailure) {
        self.file = file
        isSnapshot = memberDirectory == nil
        fileBytes = (try? FileSystem().status(of: path))?.size ?? 0

        var appliedState = AppliedState()
        var intactDatabase: SavedDatabase?
        do {
            // A missing database doesn't count as corrupt, because a server recreates it from the WAL.
            if isSnapshot || fileBytes > 0 {
                let database = try SavedDatabase(path)
                if isSnapshot {
                    try database.verify()
                    database.warnIfChecksumIsMissing()
                } else {
                    try database.checkTree()
                }
                let backend = try database.backend()
                try readDatabase(backend)
                appliedState = backend.applied
                intactDatabase = database
            }
        } catch let failure as CommandFailure {
            databaseCorruption = try Self.describeCorruption(failure)
        } catch {
            databaseCorruption = "\(error)"
        }

        guard let memberDirectory else { return }
        member = file

        // If the WAL is corrupt, the entries before that point are still useful. The startup check reports the error.
        try? readWAL(in: joinPath(memberDirectory, "wal"))
        startupProblem = try checkStartup(in: memberDirectory, database: intactDatabase, appliedState: appliedState)
    }

    // MARK: - Finding problems

    private static let maxReasonLength = 200
    // A complete snapshot is a whole number of 512-byte blocks followed by a SHA-256 checksum.
    private static let snapshotBlockBytes = 512
    private static let checksumBytes = 32

    /// Returns a short reason why the database couldn't be opened. Rethrows failures that don't indicate corruption.
    private static func describeCorruption(_ failure: CommandFailure) throws(CommandFailure) -> String {
        if let diskError = failure.underlyingError as? DiskError, diskError.kind == .notPermitted { throw failure }

        switch failure.underlyingError as? SavedDatabase.Fault {
        case .inUse: throw failure
        case .checksumMismatch: return "its checksum is wrong"
        case .unexpectedSize: return "its size fits neither a snapshot nor a database"
        case .invalidFile(let error): return error.reason
        case .brokenTree: return failure.message.abbreviated(to: maxReasonLength)
        case nil: return (failure.hint ?? failure.message).abbreviated(to: maxReasonLength)
        }
    }

    private var databaseProblem: Problem? {
        guard let databaseCorruption else { return nil }
        guard isSnapshot else { return Problem(reason: databaseCorruption, entryName: "database-damaged") }

        let isComplete = fileBytes % Self.snapshotBlockBytes == Self.checksumBytes
        let reason = "\(fileBytes) bytes: \(databaseCorruption)"
        return Problem(reason: reason, entryName: isComplete ? "snapshot-damaged" : "snapshot-cut")
    }

    /// Dry-runs the server's startup and returns the first problem. We keep the reason but not the server's advice,
    /// which assumes that the other members are healthy.
    private func checkStartup(
        in directory: String, database: SavedDatabase?, appliedState: AppliedState
    ) throws(CommandFailure) -> Problem? {
        // Check that the WAL is intact and consistent with the database.
        let log: StoredLog?
        do {
            log = try DataDirectory(memberDirectory: directory, on: FileSystem()).checkLog(against: appliedState)
        } catch {
            guard let fault = error.fault else { throw CommandFailure(error.reason) }
            return problem(for: fault, reason: error.reason)
        }

        // Check that the member's state can be restored from them.
        do {
            _ = try log?.dryStart(with: database)
        } catch let stop as StopReason {
            // Without a storage fault, only our server rejects the directory. The etcd that wrote it may run fine.
            if let fault = stop.fault { return problem(for: fault, reason: stop.reason) }
        } catch {
            return problem(for: .databaseCorrupt, reason: "the database received from the leader cannot be read")
        }

        // Finally, report a partially written last record, which a server would repair at startup.
        guard let end = log?.end, end.row.verdict == .repair else { return nil }
        return Problem(reason: "\(end.segment) ends in a torn record at byte \(end.offset)", entryName: "log-torn")
    }

    private func problem(for fault: StorageFault, reason: String) -> Problem? {
        switch fault {
        case .logCorrupt: Problem(reason: reason, entryName: "log-damaged")
        case .logMissing: Problem(reason: reason, entryName: "log-missing")
        case .databaseCorrupt: Problem(reason: reason, entryName: "database-damaged")
        case .databaseForeign: Problem(reason: reason, entryName: "wrong-files")
        case .databaseOld:
            // A corrupt database is checked as if it were empty, so it also looks outdated. Don't report it twice.
            databaseCorruption == nil ? Problem(reason: reason, entryName: "database-old") : nil
        }
    }

    // MARK: - Reading the database

    private mutating func readDatabase(_ backend: borrowing Backend) throws {
        databaseBytes = backend.byteCount
        usedBytes = backend.usedByteCount
        appliedIndex = Int(clamping: backend.applied.index.rawValue)

        // We don't need the leases, but counting them throws if their tree can't be read.
        _ = try backend.tree(.lease).count()

        compactRevision = Int(try Store.storedCompaction(in: backend).rawValue)
        try readKeyHistory(backend)
        try readMembers(backend)
        try readAlarms(backend)
    }

    private mutating func readKeyHistory(_ backend: borrowing Backend) throws {
        var history = try RevisionCursor(of: backend, from: KeyRevision(main: .zero, sub: 0))
        while history.isValid {
            let keyValue = try history.keyValue()
            let change = Change(
                revision: Int(history.stored.revision.main.rawValue),
                key: keyValue.key.lossyText,
                value: history.stored.isTombstone ? nil : keyValue.value.fingerprint(seed: 0),
                bytes: keyValue.key.count + keyValue.value.count,
                lease: keyValue.lease == .none ? nil : "\(keyValue.lease)")
            changes.append(change)
            try history.next()
        }
    }

    private mutating func readMembers(_ backend: borrowing Backend) throws {
        var cursor = try backend.tree(.members).cursor()
        _ = try cursor.first()
        while cursor.isValid {
            let peer = try ClusterPeer(json: cursor.value)
            if !peer.name.isEmpty { names["\(peer.id)"] = peer.name }
            if !peer.isLearner { voters.append("\(peer.id)") }
            _ = try cursor.next()
        }
    }

    private mutating func readAlarms(_ backend: borrowing Backend) throws {
        var cursor = try backend.tree(.alarm).cursor()
        _ = try cursor.first()
        while cursor.isValid {
            if try AlarmMember(decoding: ByteSlice(copying: cursor.key)).alarm == .nospace { hasSpaceAlarm = true }
            _ = try cursor.next()
        }
    }

    // MARK: - Reading the WAL

    private mutating func readWAL(in directory: String) throws(LogError) {
        let disk = FileSystem()
        let segments = try LogReader.segments(in: directory, on: disk, reachingBackTo: nil)
        _ = try LogReader.walk(segments, in: directory, on: disk) { _, record in
            let data = ByteSlice(copying: record.data)
            if record.type == .metadata, let owner = try? Metadata(decoding: data) {
                member = "\(owner.nodeID)"
                cluster = "\(owner.clusterID)"
            } else if record.type == .entry, let entry = try? Entry(decoding: data) {
                add(entry)
            }
        }
    }

    private mutating func add(_ entry: Entry) {
        lastEntry = (term: Int(clamping: entry.term.rawValue), index: Int(clamping: entry.index.rawValue))

        // The WAL is append-only, so a repeated index means that a new leader replaced the entries from there on.
        while let last = requests.last, last.index >= lastEntry.index { requests.removeLast() }

        guard entry.type == .normal, let request = try? InternalRaftRequest(logged: entry.data) else { return }
        let effects: [Request.Effect]
        switch request.command {
        case .put(let put): effects = Self.effects(of: .requestPut(put))
        case .deleteRange(let range): effects = Self.effects(of: .requestDeleteRange(range))
        case .txn(let txn): effects = Self.effects(of: .requestTxn(txn))
        case .leaseRevoke(let lease): effects = [.revoke(lease: "\(lease.id)")]
        case .leaseGrant(let lease):
            leaseSeconds["\(lease.id)"] = Int(lease.ttl)
            return
        default: return
        }

        let receiver = Self.memberIDSuffix(inRequestID: request.header?.id ?? 0)
        requests.append(
            Request(
                index: lastEntry.index, term: lastEntry.term, summary: entry.summary,
                user: request.header?.username ?? "", receiver: receiver, effects: effects))
    }

    /// A request ID's top 16 bits are the low 16 bits of the receiving member's ID. Returns them as four hex digits.
    private static func memberIDSuffix(inRequestID requestID: UInt64) -> String {
        let digits = String(requestID >> 48, radix: 16)
        return String(repeating: "0", count: 4 - digits.count) + digits
    }

    private static func effects(of request: RequestOp.Request?) -> [Request.Effect] {
        switch request {
        case .requestPut(let put): [.put(put.key.lossyText, value: put.value.view.fingerprint(seed: 0))]
        case .requestDeleteRange(let range): [.delete(range.key.lossyText, end: range.rangeEnd.lossyText)]
        case .requestTxn(let txn): (txn.success + txn.failure).flatMap { effects(of: $0.request) }
        case .requestRange, nil: []
        }
    }
}
