// CrashWriter.swift: a program that writes a log and a database until it is killed.
//
//     crashwriter DIRECTORY
//
// KillTests.swift kills this program many times and checks the files after each kill. Like a real member, it appends
// entries to a log, applies durable entries to a B+tree file, creates snapshots, and deletes old files. It also records
// which data a member could have acknowledged to clients. When it is started again with the same directory, it
// continues.
//
//     DIRECTORY/member                                             the same files as those of a member
//     DIRECTORY/promised                                           two numbers: the last durable entry of the log,
//                                                                  and the last one whose changes are durable in db
//
// The test checks the order of writes, the file locks and the restart. It cannot lose unsynced data, because after
// kill -9 the operating system still has all that was written. The simulated disk covers that case.

import BoltFile
import Bytes
import Disk
import Files
import Identifiers
import MemberStorage
import Raft
import RaftMessages
import StorageThreads
import Synchronization
import WriteAheadLog

@main
struct CrashWriter {
    static func main() throws {
        guard CommandLine.arguments.count == 2 else { fatalError("usage: crashwriter DIRECTORY") }
        var member = try StubMember(CommandLine.arguments[1])
        try member.run()
    }
}

/// The data of entries. The tests compute the same.
enum Contents {
    static let keys: UInt64 = 500

    /// Text that identifies the entry, plus up to 699 bytes of padding so that records vary in size.
    static func data(_ index: UInt64, _ term: UInt64) -> ByteSlice {
        let text = "entry \(index) of term \(term) "
        return ByteSlice(Array(text.utf8) + [UInt8](repeating: UInt8(index & 0xFF), count: Int(index * 37 % 700)))
    }

    static func key(_ index: UInt64) -> ByteSlice { ByteSlice(utf8: "key \(index % keys)") }
}

/// Collects the reports of both threads.
final class Inbox: Sendable {
    private let reports = Mutex<[StorageReport]>([])
    let semaphore = BinarySemaphore()

    func put(_ report: StorageReport) {
        reports.withLock { $0.append(report) }
        semaphore.signal()
    }

    func takeAll() -> [StorageReport] {
        reports.withLock { reports in
            defer { reports = [] }
            return reports
        }
    }
}

/// A small replacement for a member. After the start, only the two other threads write the log and the database.
struct StubMember: ~Copyable {
    private let inbox: Inbox
    private let log: LogThread
    private let pages: PageThread
    /// The file that tells the test what has been reported as durable.
    private let promised: OpenFile
    private var tree: BoltFile
    private let bucket: BucketHandle

    /// The term of this run, the last entry, and the last durable entry.
    private let term: UInt64
    private var last: UInt64
    private var durable: UInt64
    /// The last submitted batch, and the last one that is durable.
    private var ticket: UInt64 = 0
    private var stored: UInt64 = 0
    /// The terms of the entries since the snapshot.
    private var terms: [UInt64: UInt64]
    /// The last commit index that was written to the log.
    private var committed: UInt64 = 0
    /// The last entry that was applied to the tree, and the last one whose changes are durable.
    private var applied: UInt64
    private var appliedDurably: UInt64
    /// For each commit in progress, the last entry that it contains.
    private var effects: [UInt64: UInt64] = [:]
    /// The index of the newest durable snapshot.
    private var snapshot: UInt64
    /// Whether a snapshot has been submitted but isn't durable yet.
    private var snapshotWaits = false

    init(_ directory: String) throws {
        let inbox = Inbox()
        let disk = FileSystem()
        let files = DataDirectory(directory, on: disk, reserving: 1 << 30, segmentBytes: 256 << 10)
        try files.prepare()
        let promised = try disk.open(joinPath(directory, "promised"), .creatingIfMissing)
        var storage = try files.open(
            files.openDatabase().get(), beginningWith: FirstEntries(of: 1, in: 1, [], HardState()))
        let persistentState = storage.persistentState
        let database = storage.database
        let log = LogThread(try storage.beginWriting()) { inbox.put($0) }

        // The database records the last entry that it has applied.
        var tree = try BoltFile(mapping: database.mapping.reserved, fileLength: database.mapping.count)
        let bucket = try Self.bucket(in: &tree)
        let key: ByteSlice = "applied"
        let applied = try tree.get(key.view, in: bucket).flatMap { UInt64($0.lossyText) } ?? 0
        let pages = PageThread(database, in: files) { inbox.put($0) }

        self.inbox = inbox
        self.log = log
        self.pages = pages
        self.promised = promised
        self.tree = tree
        self.bucket = bucket

        // Continue after the last recovered entry in a new term, as a newly elected leader would.
        let start = persistentState.snapshot
        let end = persistentState.entries.last.map { ($0.term, $0.index) } ?? (start.term, start.index)
        term = max(persistentState.hardState.term, end.0).rawValue + 1
        last = end.1.rawValue
        durable = last
        snapshot = start.index.rawValue
        self.applied = applied
        appliedDurably = applied
        terms = [snapshot: start.term.rawValue]
        for entry in persistentState.entries { terms[entry.index.rawValue] = entry.term.rawValue }
    }

    private static func bucket(in tree: inout BoltFile) throws -> BucketHandle {
        let name: ByteSlice = "key"
        if let there = try tree.openBucket(name.view, in: .root) { return there }
        return try tree.createBucket(name.view, in: .root)
    }

    /// Appends, applies and commits entries until the process is killed.
    mutating func run() throws {
        var writes = LogWrites()
        while true {
            // Keep 16 batches in flight, each with one to five entries.
            while ticket - stored < 16 {
                for _ in 0..<(1 + ticket % 5) {
                    last += 1
                    terms[last] = term
                    let data = Contents.data(last, term)
                    writes.batch.add(Entry(term: Term(rawValue: term), index: LogIndex(rawValue: last), data: data))
                }
                writes.batch.add(HardState(term: Term(rawValue: term), vote: 1, commit: LogIndex(rawValue: durable)))
                committed = durable
                ticket += 1
                writes.wait(for: Raft.Ticket(rawValue: ticket))
                log.submit(&writes)
            }
            inbox.semaphore.wait()
            for report in inbox.takeAll() { try take(report) }
            try apply()
            try commit()
            snapshotIfDue()
            // Record only what has been reported as durable.
            var bytes = ByteBuffer()
            bytes.append(littleEndian: durable)
            bytes.append(littleEndian: appliedDurably)
            try promised.write(bytes.view, at: 0)
        }
    }

    /// Records what a storage thread has made durable, and purges old files after a snapshot.
    private mutating func take(_ report: StorageReport) throws {
        switch report {
        case .logDurable(let writes, _):
            stored = writes.ticket?.rawValue ?? stored
            durable = writes.last.index.rawValue
            guard let saved = writes.ownSnapshot else { return }
            snapshot = saved.rawValue
            snapshotWaits = false
            terms = terms.filter { $0.key > snapshot }
            log.purge(keepingLogs: 2, snapshots: 2, applied: saved)
        case .pagesDurable(let transaction, _, _):
            tree.becameDurable(transaction)
            appliedDurably = effects.removeValue(forKey: transaction) ?? appliedDurably
        case .purged, .purgeDenied, .databaseReceived, .databaseRestored: break
        case .failed(let failure): fatalError(failure)
        }
    }

    /// Applies entries to the tree, but only durable ones.
    private mutating func apply() throws {
        while applied < durable {
            applied += 1
            let key = Contents.key(applied)
            let value = Contents.data(applied, terms[applied] ?? 0)
            try tree.put(key.view, value.view, in: bucket)
        }
    }

    /// Commits the tree along with its applied index, unless two commits are already in flight.
    private mutating func commit() throws {
        guard effects.count < 2 else { return }
        let key: ByteSlice = "applied"
        let value: ByteSlice = ByteSlice(utf8: "\(applied)")
        try tree.put(key.view, value.view, in: bucket)
        if let batch = try tree.freeze() {
            effects[batch.transaction] = applied
            pages.submit(.commit(batch))
        }
    }

    /// Takes a snapshot once the database is more than 700 entries past the previous one.
    private mutating func snapshotIfDue() {
        // Recovery ignores snapshots above the commit index in the log.
        guard !snapshotWaits, appliedDurably > snapshot + 700, appliedDurably <= committed else { return }
        snapshotWaits = true
        var file = Snapshot()
        file.data = "{}"
        file.metadata.index = LogIndex(rawValue: appliedDurably)
        file.metadata.term = Term(rawValue: terms[appliedDurably] ?? 0)
        file.metadata.confState.voters = [1]
        var writes = LogWrites()
        writes.saveSnapshot(file)
        log.submit(&writes)
    }
}
