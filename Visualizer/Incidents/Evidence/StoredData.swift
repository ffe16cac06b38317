// StoredData.swift: what a data directory or a snapshot contains.
//
// The database says what became of each key, and the write-ahead log says which request did it. Neither has times.
// Values are kept only as fingerprints: that is enough to compare them, and an explanation cannot reveal a secret.
//
// COST     The keys of all revisions and log entries are in memory.
// READ NEXT  TraceFacts.swift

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
import StateMachine
import WriteAheadLog

package struct StoredData {
    /// One revision of one key.
    package struct Change: Equatable {
        package let revision: Int
        package let key: String
        /// The fingerprint of the value. Nil for a deletion.
        package let value: UInt64?
        /// The key and the value together.
        package let bytes: Int
        /// In hexadecimal digits, or nil.
        package let lease: String?
    }

    /// An entry of the log that can change keys.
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
        /// The last four digits of the ID of the member that received the request.
        package let receiver: String
        /// For a transaction, those of both branches: the log does not say which one was taken.
        package let effects: [Effect]
    }

    package let file: String
    package let isSnapshot: Bool
    package internal(set) var member = ""
    package private(set) var cluster = ""
    /// Why the database cannot be read to its end.
    package private(set) var databaseCorruption: String?
    /// What a start would find wrong with the directory, and the name of that in the catalogue.
    private(set) var startProblem: (reason: String, entry: String)?
    package private(set) var fileBytes = 0
    package private(set) var databaseBytes = 0
    package private(set) var usedBytes = 0
    package private(set) var compacted = 0
    package private(set) var applied = 0
    package private(set) var leaseCount = 0
    package private(set) var hasSpaceAlarm = false
    /// In the order of their revisions.
    package private(set) var changes: [Change] = []
    package private(set) var requests: [Request] = []
    package private(set) var lastEntry = (term: 0, index: 0)
    /// The TTL in seconds of each lease that the log grants.
    package private(set) var leaseSeconds: [String: Int] = [:]
    /// The IDs of the voters according to the database.
    package private(set) var voters: [String] = []
    private(set) var names: [String: String] = [:]

    package var revision: Int { max(changes.last?.revision ?? 1, compacted) }

    var databaseProblem: (reason: String, entry: String)? {
        guard let databaseCorruption else { return nil }
        guard isSnapshot else { return (databaseCorruption, "database-damaged") }
        // The server appends a checksum of 32 bytes to whole pages.
        return (
            "\(fileBytes) bytes: \(databaseCorruption)", fileBytes % 512 == 32 ? "snapshot-damaged" : "snapshot-cut"
        )
    }

    /// The last change of each key that exists.
    package var liveKeys: [String: Change] {
        changes.reduce(into: [:]) { $0[$1.key] = $1.value == nil ? nil : $1 }
    }

    package func cite(_ text: String) -> [Fact] { [Fact(.measured, text, file: file, member: member)] }

    /// Throws only if the files are locked or forbidden. Corruption is evidence, not an error.
    init(database: String, member directory: String?, file: String) throws(CommandFailure) {
        self.file = file
        isSnapshot = directory == nil
        fileBytes = (try? FileSystem().status(of: database))?.size ?? 0
        var state = AppliedState()
        var readable: SavedDatabase?
        do {
            // A server creates a missing database, and fills it from the log.
            if isSnapshot || fileBytes > 0 {
                let saved = try SavedDatabase(database)
                try saved.verify()
                let backend = try saved.backend()
                try read(backend)
                state = backend.applied
                readable = saved
            }
        } catch let failure as CommandFailure {
            if failure.message.containsAny("in use by", "ermission denied") { throw failure }
            let reason =
                failure.message.containsAny("sha256") ? "its checksum is wrong" : failure.hint ?? failure.message
            databaseCorruption = reason.text(after: database + ", ", until: ".") ?? reason.abbreviated(to: 200)
        } catch { databaseCorruption = "\(error)" }
        guard let directory else { return }
        member = file
        // What the log has before a fault is still evidence.
        try? read(log: joinPath(directory, "wal"))
        startProblem = try problemAtStart(in: directory, readable, state)
    }

    /// Asks the code that starts a server. Its advice is left out, because it assumes that the others are healthy.
    private func problemAtStart(
        in directory: String, _ database: SavedDatabase?, _ state: AppliedState
    ) throws(CommandFailure) -> (reason: String, entry: String)? {
        let stored: StoredLog?
        do { stored = try DataDirectory(memberDirectory: directory, on: FileSystem()).checkLog(against: state) } catch {
            guard let fault = error.fault else { throw CommandFailure(error.reason) }
            return problem(fault, error.reason)
        }
        do {
            _ = try stored?.dryStart(with: database)
        } catch let stop as StopReason {
            // Without a fault, only this server refuses the directory. The etcd that wrote it may run well.
            if let fault = stop.fault { return problem(fault, stop.reason) }
        } catch {
            return problem(.databaseCorrupt, "the database received from the leader cannot be read")
        }
        guard let end = stored?.end, end.row.verdict == .repair else { return nil }
        return ("\(end.segment) ends in a torn record at byte \(end.offset)", "log-torn")
    }

    private func problem(_ fault: StorageFault, _ reason: String) -> (reason: String, entry: String)? {
        switch fault {
        case .logCorrupt: (reason, "log-damaged")
        case .logMissing: (reason, "log-missing")
        // A corrupt database was checked as an empty one, and is reported already.
        case .databaseOld: databaseCorruption == nil ? (reason, "database-old") : nil
        case .databaseCorrupt: (reason, "database-damaged")
        }
    }

    private mutating func read(_ backend: borrowing Backend) throws {
        databaseBytes = backend.byteCount
        usedBytes = backend.usedByteCount
        applied = Int(clamping: backend.applied.index.rawValue)
        leaseCount = try backend.tree(.lease).count()
        compacted = Int(
            try backend.get("scheduledCompactRev", in: .meta).flatMap(StoredKey.init)?.revision.main.rawValue ?? 0)
        var history = try History(of: backend, from: KeyRevision(main: .zero, sub: 0))
        while history.isValid {
            let keyValue = try history.keyValue()
            let value = history.stored.isTombstone ? nil : keyValue.value.fingerprint(seed: 0)
            changes.append(
                Change(
                    revision: Int(history.stored.revision.main.rawValue), key: keyValue.key.lossyText, value: value,
                    bytes: keyValue.key.count + keyValue.value.count,
                    lease: keyValue.lease == .none ? nil : "\(keyValue.lease)"))
            try history.next()
        }
        var cursor = try backend.tree(.members).cursor()
        _ = try cursor.first()
        while cursor.isValid {
            let peer = try ClusterPeer(json: cursor.value)
            if !peer.name.isEmpty { names["\(peer.id)"] = peer.name }
            if !peer.isLearner { voters.append("\(peer.id)") }
            _ = try cursor.next()
        }
        cursor = try backend.tree(.alarm).cursor()
        _ = try cursor.first()
        while cursor.isValid {
            if try AlarmMember(decoding: ByteSlice(copying: cursor.key)).alarm == .nospace { hasSpaceAlarm = true }
            _ = try cursor.next()
        }
    }

    private mutating func read(log: String) throws(LogError) {
        let disk = FileSystem()
        let segments = try LogReader.segments(in: log, on: disk, reachingBackTo: nil)
        _ = try LogReader.walk(segments, in: log, on: disk) { _, record in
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
        lastEntry = (Int(clamping: entry.term.rawValue), Int(clamping: entry.index.rawValue))
        // A new leader has replaced these entries.
        while let last = requests.last, last.index >= lastEntry.index { requests.removeLast() }
        guard entry.type == .normal, let request = try? InternalRaftRequest(decoding: entry.data) else { return }
        let effects: [Request.Effect]
        switch request.command {
        case .put(let put): effects = Self.effects(of: .requestPut(put))
        case .deleteRange(let range): effects = Self.effects(of: .requestDeleteRange(range))
        case .txn(let txn): effects = Self.effects(of: .requestTxn(txn))
        case .leaseRevoke(let lease): effects = [.revoke(lease: "\(lease.id)")]
        case .leaseGrant(let lease): return leaseSeconds["\(lease.id)"] = Int(lease.ttl)
        default: return
        }
        let receiver = String(0x10000 + (request.header?.id ?? 0) >> 48, radix: 16).dropFirst()
        requests.append(
            Request(
                index: lastEntry.index, term: lastEntry.term, summary: entry.summary,
                user: request.header?.username ?? "", receiver: String(receiver), effects: effects))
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
