// SimulatedMember.swift: one member's process and storage in a simulated cluster.
//
// The simulator runs the same `Member` as the real server, including Raft, the key-value store and watches. A
// `SimulatedMember` stands in for the machine around it. It outlives crashes and restarts, and keeps the member's
// write-ahead log (WAL) and database on a simulated disk:
//
//     process    startProcess recovers from the disk, and endProcess discards everything in memory
//     WAL        queueWrite during a turn, writeLog at the end of it, and syncLog in a later event
//     database   commits and restores wait in a queue, and performDatabaseStep runs one step per event
//
// These are the same storage steps that the server takes (MemberStorage.swift). Other events can happen between any two
// of them, and the power can fail between steps or in the middle of one. That's how random runs find ordering mistakes
// that could lose data.
//
// READ NEXT  SimulatedTurns.swift

import Apply
import Backend
import BoltFile
import Bytes
import Containers
import Disk
import EtcdAPI
package import Identifiers
import MVCC
import Member
package import MemberStorage
import Membership
package import Raft
import RaftMessages
import RandomGenerator
import Trace
import Work
import WriteAheadLog

/// A member of a simulated cluster, whether its process is running or not.
package final class SimulatedMember {
    /// Deliberate bugs that tests can switch on, to confirm that random runs catch them.
    package struct Flaws: OptionSet, Hashable, Sendable {
        package let rawValue: Int
        package init(rawValue: Int) { self.rawValue = rawValue }

        /// WAL writes are reported as durable without an fsync.
        package static let acknowledgesEarly = Flaws(rawValue: 1 << 0)
        /// A database commit is reported as durable without fsyncing the meta page that makes it valid.
        package static let pagesDurableEarly = Flaws(rawValue: 1 << 1)
        /// Linearizable reads are served from local data, which may be stale.
        package static let readsLocally = Flaws(rawValue: 1 << 2)
        /// Some watch responses are dropped.
        package static let losesWatchMessage = Flaws(rawValue: 1 << 3)
        /// The WAL isn't fsynced on restart, so the member relies on data that a killed process left unsynced.
        package static let reopensLogUnsynced = Flaws(rawValue: 1 << 4)
        /// The database isn't fsynced on restart, with the same result.
        package static let reopensDatabaseUnsynced = Flaws(rawValue: 1 << 5)
        /// After a pause, a leader revokes the leases that have expired by its own clock, even if it has been deposed
        /// in the meantime (etcd issue 15247).
        package static let revokesAfterPause = Flaws(rawValue: 1 << 6)
        /// Once a member has served a user, it never checks that user's permissions again.
        package static let cachesUsers = Flaws(rawValue: 1 << 7)
        /// Lock clients poll with serializable reads, which may be stale, and don't check that their own key is there.
        package static let asksForLockLocally = Flaws(rawValue: 1 << 8)
        /// A turn can do an unlimited amount of work.
        package static let worksWithoutPause = Flaws(rawValue: 1 << 9)
        /// The hard state that makes a leader's snapshot valid is written after the entries that follow the snapshot.
        package static let commitsSnapshotLast = Flaws(rawValue: 1 << 10)

        /// Every flaw, with a description and the rule that must catch it. The rule is nil if several could.
        package static let all: [(flaw: Flaws, name: String, rule: RuleViolation.Rule?)] = [
            (.acknowledgesEarly, "the log is reported as durable before its sync", nil),
            (.pagesDurableEarly, "pages are reported as durable before their meta page is synced", nil),
            (.readsLocally, "linearizable reads are served without the leader", nil),
            (.losesWatchMessage, "a response to a watcher is lost", nil),
            (.cachesUsers, "permissions are checked at an old auth revision", .deletedUsersCanDoNothing),
            (.reopensLogUnsynced, "the log is not synced when it is reopened", nil),
            (.reopensDatabaseUnsynced, "the database is not synced when it is reopened", nil),
            (.revokesAfterPause, "a deposed leader revokes leases", .leasesNeverExpireEarly),
            (.asksForLockLocally, "a lock is granted twice", .locksHaveOneOwner),
            (.worksWithoutPause, "the work of a turn has no limit", .turnsAreShort),
            (.commitsSnapshotLast, "a snapshot's hard state is written last", .recoveryKeepsWhatWasSynced),
        ]
    }

    /// A queued operation on the database file.
    enum DatabaseWork {
        /// Writes and fsyncs a batch of pages, in several steps.
        case commit(PageBatch)
        /// Replaces the database file with the one that came with this snapshot, and loads its state.
        case restore(Snapshot)
        /// Switches the member over to the restored state. It's a separate step because loading takes time.
        case adopt(Snapshot)
    }

    /// The data directory's path on the member's disk.
    package static let dataPath = "/data"
    /// The `syncTime` of a hanging disk. No fsync starts until it's changed again.
    package static let infiniteSyncTime = Int.max...Int.max
    /// The `clockRatePerMille` of a clock that doesn't drift.
    static let exactClockRate = 1000

    // These limits are far below the server's, so even a short run fills batches, rotates segments and purges files.
    private static let reservedDatabaseBytes = 8 << 20
    private static let segmentBytes = 16 * 4096
    private static let changesPerBatch = 40
    private static let keptSegments = 2
    private static let keptSnapshots = 2

    // MARK: The machine

    package let id: MemberID
    /// The initial state that the member starts from if it has no WAL.
    var bootstrap: Bootstrap
    /// The machine's IP address, or nil to derive it from the ID.
    var host: String?
    /// The disk, which survives process crashes.
    package internal(set) var disk: SimulatedDisk
    /// The speed of this member's clock: 1000 is exact, and 1250 is 25% too fast.
    package internal(set) var clockRatePerMille = SimulatedMember.exactClockRate
    /// The range of fsync latencies, in milliseconds.
    package internal(set) var syncTime = 1...3
    /// Whether the next start uses `--force-new-cluster`.
    package var forcesNewCluster = false
    private let flaws: Flaws

    // MARK: The process

    /// The real member code and its in-memory state. Nil while the process is down.
    var member: Member?
    /// Incremented whenever the process starts or ends, so that events scheduled for an earlier process can be ignored.
    var generation = 0
    /// The number of starts, which labels each process's trace. We can't use `generation` for that, because it skips
    /// numbers, and a skipped number would look like a missing trace file.
    var epoch: UInt64 = 0
    /// Whether the last crash only killed the process, leaving its unsynced writes in the operating system's cache.
    var wasKilled = false
    /// When the next wakeup is scheduled, in milliseconds, or nil if none is.
    var nextTurnTime: Int?
    /// Whether the process is paused, as if by SIGSTOP.
    package internal(set) var isPaused = false
    /// When the latest pause began, in milliseconds.
    var pausedAt = 0
    /// The events that came due during the pause.
    var bufferedEvents: [Cluster.QueuedEvent] = []
    /// The peers this member can't reach, as last recorded in its trace.
    var unreachable: [MemberID] = []
    /// The peers this member was last told it's connected to.
    var connected: Set<MemberID> = []
    /// Whether the member was removed from the cluster, which keeps it from starting again.
    package internal(set) var wasRemoved = false
    /// The error that the last process refused to start or exited with, if any.
    package internal(set) var failure: String?
    /// The message that the server would log if the last start repaired a torn WAL write.
    package private(set) var repairMessage: String?

    // MARK: Storage state

    private var log: LogWriter<SimulatedDisk>?
    /// The WAL records waiting for `writeLog`.
    var writes = LogWrites()
    /// Whether a WAL fsync is in progress.
    var isSyncing = false
    /// Whether the WAL writer is stalled. Unlike with a hanging fsync, it doesn't even append, so the records from
    /// several turns end up in one write (SnapshotStalls.swift).
    var isLogStalled = false

    private var database: DatabaseFile<SimulatedDisk>?
    /// Pending database operations. The first is the one in progress.
    var databaseWork: [DatabaseWork] = []
    private var remainingCommitSteps = CommitStep.allCases[...]
    /// Whether a database step is in progress.
    var isWritingPages = false
    /// Whether the database writer is stalled, so that no new step starts.
    var isDatabaseStalled = false
    /// The database and state loaded from a leader's snapshot, held between the restore and adopt steps.
    private var restoredDatabase: DatabaseFile<SimulatedDisk>?
    private var restoredState: RestoredState?

    // MARK: State for the checks

    /// The data that must survive any crash.
    var synced = SyncedState()
    /// Where the latest WAL fsyncs ended (CorruptLogs.swift).
    private(set) var lastSyncs = LastSyncs()
    /// The applied index at which this member's state was last compared with the others' (ClusterChecks.swift).
    var lastCheckedIndex = LogIndex.zero

    init(_ id: MemberID, bootstrap: Bootstrap, disk: SimulatedDisk, flaws: Flaws) {
        self.id = id
        self.bootstrap = bootstrap
        self.disk = disk
        self.flaws = flaws
    }

    /// Whether the process exists. It may be paused.
    package var isUp: Bool { member != nil }
    /// Whether the process exists and is not paused.
    package var isRunning: Bool { isUp && !isPaused }
    /// Nil while the process is down.
    package var raft: Raft? { member?.raft }
    /// Nil while the process is down.
    package var role: Raft.Role? { member?.raft.role }
    /// The store's current revision, or 0 while the process is down.
    package var revision: Int64 { member?.summary.revision.rawValue ?? 0 }
    var isDiskHanging: Bool { syncTime == Self.infiniteSyncTime }

    /// This member's keys and values, which may lag behind the others'. Empty while the process is down. Must not be
    /// read during a background job.
    package var values: [String: String] {
        var values: [String: String] = [:]
        for write in member?.storedWrites ?? [] { values[write.key] = write.value }
        return values
    }

    // MARK: Starting and stopping

    /// Creates the process from the files on disk. Throws if they can't be opened, or lack data that was durable.
    func startProcess(_ options: Member.Options, requestSeed: UInt64, trace: Tracer) throws(FatalStorageError) {
        failure = nil
        repairMessage = nil
        var options = options
        if flaws.contains(.worksWithoutPause) {
            let unlimitedWork = 1 << 28
            options.work.turn = unlimitedWork
            options.work.slice = unlimitedWork
        }

        let unsynced =
            (flaws.contains(.reopensLogUnsynced) ? [".wal"] : [])
            + (flaws.contains(.reopensDatabaseUnsynced) ? ["/db"] : [])
        let recovered = try withStorage(ignoringSyncsOf: unsynced) { () throws(StorageError) in
            try recoverFromDisk(options, requestSeed: requestSeed, trace: trace)
        }
        try synced.recover(recovered.persistentState, applied: recovered.appliedIndex)
        generation += 1
    }

    /// What a starting member found in its WAL and database.
    private struct RecoveredData {
        let persistentState: Raft.PersistentState
        let appliedIndex: LogIndex
    }

    /// Follows the server's startup sequence, and sets `log`, `database` and `member`.
    private func recoverFromDisk(
        _ options: Member.Options, requestSeed: UInt64, trace: Tracer
    ) throws(StorageError) -> RecoveredData {
        // Open the WAL and the database. On a first start, the log begins with the bootstrap entries.
        let firstEntries = FirstEntries(
            of: bootstrap.membership.ownID, in: clusterID, bootstrap.entries, bootstrap.hardState)
        try onDisk(directory.prepare())
        var storage = try directory.open(directory.openUnusedDatabase(), beginningWith: firstEntries)
        let backend = try storage.database.backend(Self.backendLimits, simulatedBy: storage.database.mapping.bytes)
        let applied = backend.applied
        let isForced = exchange(&forcesNewCluster, with: false)
        if isForced { try Self.forceNewCluster(&storage, at: applied) }

        // Validate what we found before writing to the WAL.
        let membership = try Self.membership(in: storage, announces: !options.clientURLs.isEmpty)
        do throws(StopReason) {
            try Member.checkLogCoversDatabase(storage.persistentState, applied)
        } catch {
            throw StorageError(error.description)
        }

        log = try storage.beginWriting { repair in
            guard case .removedTornWrite(let offset, let reason, _) = repair else { return }
            repairMessage = "repaired WAL, removed from byte \(offset). \(reason)"
        }
        database = storage.database

        // Create the member last. That starts its trace, and a crash in the steps above must not show up there.
        do throws(StopReason) {
            var start = TraceStart.forced
            if !isForced { start = try TraceStart(from: storage.persistentState, backend, options) }
            member = try Member(
                id: id, cluster: membership.clusterID, options: options, persistentState: storage.persistentState,
                backend: backend, membership: membership, requestSeed: requestSeed, start: start, trace: trace)
        } catch {
            throw StorageError(error.description)
        }
        return RecoveredData(persistentState: storage.persistentState, appliedIndex: applied.index)
    }

    /// Implements `--force-new-cluster` by appending entries that remove all other members.
    private static func forceNewCluster(
        _ storage: inout MemberStorage<SimulatedDisk>, at applied: AppliedState
    ) throws(StorageError) {
        let members = try membership(in: storage, announces: true)
        guard let forced = ForcedCluster(storage.persistentState, members, peerURLs: [], database: applied) else {
            throw StorageError("--force-new-cluster cannot be used, because this member was removed from its cluster")
        }
        storage.append(forced.snapshot, forced.entries, leadingTo: forced.persistentState)
    }

    /// Returns the cluster's membership as of the stored snapshot.
    private static func membership(
        in storage: borrowing MemberStorage<SimulatedDisk>, announces: Bool
    ) throws(StorageError) -> Membership {
        do {
            var membership = try Membership(of: storage.owner, storage.snapshot)

            // Members that don't announce themselves never propose a cluster version, so we preset it.
            if !announces, membership.version == nil { try membership.apply(ClusterVersionSetRequest(ver: "3.5.0")) }
            return membership
        } catch {
            throw StorageError("\(error)")
        }
    }

    /// Ends the process and discards its in-memory state. `mode` decides how much unsynced data the disk keeps.
    func endProcess(_ mode: CrashMode, random: inout RandomGenerator) {
        member = nil
        generation += 1

        log = nil
        writes = LogWrites()
        isSyncing = false

        database = nil
        restoredDatabase = nil
        restoredState = nil
        databaseWork = []
        remainingCommitSteps = CommitStep.allCases[...]
        isWritingPages = false

        nextTurnTime = nil
        wasKilled = mode == .killed
        disk = disk.afterCrash(mode, random: &random)
    }

    // MARK: The data directory

    var directory: DataDirectory<SimulatedDisk> { Self.directory(on: disk) }

    package static func directory(on disk: SimulatedDisk) -> DataDirectory<SimulatedDisk> {
        DataDirectory(Self.dataPath, on: disk, reserving: reservedDatabaseBytes, segmentBytes: segmentBytes)
    }

    private static var backendLimits: Backend.Limits {
        var limits = Backend.Limits()
        limits.changes = changesPerBatch
        return limits
    }

    /// Runs disk operations and turns any failure into a fatal error. While they run, fsync has no effect on files
    /// whose paths end in one of `suffixes`.
    private func withStorage<Result>(
        ignoringSyncsOf suffixes: [String] = [], _ body: () throws(StorageError) -> Result
    ) throws(FatalStorageError) -> Result {
        disk.settings.ignoresSyncsOf = suffixes
        defer { disk.settings.ignoresSyncsOf = [] }
        do {
            return try body()
        } catch {
            let filePrefix = error.fault == .databaseCorrupt ? "member/snap/db: " : ""
            throw FatalStorageError(reason: filePrefix + error.description)
        }
    }

    // MARK: The WAL

    /// Queues one of Raft's writes for the next `writeLog`.
    func queueWrite(_ write: Raft.Write) {
        synced.add(write)
        var write = write
        if flaws.contains(.commitsSnapshotLast), let snapshot = write.snapshot.take() { writes.batch.add(snapshot) }
        writes.add(write)
    }

    /// Appends the queued records to the WAL if they're due. A crash can still lose them until `syncLog`.
    func writeLog() throws(FatalStorageError) {
        guard writes.isDue, !isLogStalled else { return }
        _ = try withStorage { () throws(StorageError) in try log?.write(&writes) }
    }

    var needsSync: Bool { log?.needsSync ?? false }

    /// Fsyncs the WAL and tells the member which writes are now durable.
    func syncLog(of member: inout Member, into output: inout Member.Output) throws(FatalStorageError) {
        let skipsSync = flaws.contains(.acknowledgesEarly)
        let durable = try withStorage(ignoringSyncsOf: skipsSync ? [".wal"] : []) { () throws(StorageError) in
            try log?.sync()
        }
        guard let durable, let end = log?.position else { return }

        lastSyncs.add(end)
        if let ticket = durable.ticket {
            synced.logBecameDurable(ticket)
            member.logDurable(ticket, into: &output)
        }
        if let index = durable.ownSnapshot { member.snapshotStored(index, into: &output) }
    }

    /// Records how much of the database the member believes is durable. Call this after every turn: during a background
    /// job, the member only learns of a finished commit once the job returns.
    func recordDurablePages() {
        if let index = member?.summary.durableApplied { synced.databaseBecameDurable(index) }
    }

    /// Deletes old WAL segments and snapshot files.
    func purge() throws(FatalStorageError) {
        let applied = member?.summary.durableApplied ?? .zero
        try withStorage { () throws(StorageError) in
            _ = try onDisk(log?.purge(keepingLogs: Self.keptSegments, snapshots: Self.keptSnapshots, applied: applied))
        }
    }

    // MARK: The database

    /// Saves the database that came with a leader's snapshot. It's only used if Raft accepts the snapshot.
    func storeSnapshotDatabase(_ database: ByteSlice, at index: LogIndex) throws(FatalStorageError) {
        try withStorage { () throws(StorageError) in
            let path = directory.incomingDatabase(0)
            try onDisk(disk.open(path, .replacing).write(database.view, at: 0))
            try onDisk(directory.keepDatabase(path, of: index))
        }
    }

    /// Performs one step of the oldest pending database operation. After its last step, notifies the member and removes
    /// the operation from the queue.
    func performDatabaseStep(of member: inout Member, into output: inout Member.Output) throws(FatalStorageError) {
        switch databaseWork.first {
        case .commit(let batch):
            let step = remainingCommitSteps.removeFirst()
            let skipsSync = step == .syncMeta && flaws.contains(.pagesDurableEarly)
            try withStorage(ignoringSyncsOf: skipsSync ? ["/db"] : []) { () throws(StorageError) in
                try database?.execute(step, of: batch)
            }
            guard remainingCommitSteps.isEmpty else { return }
            remainingCommitSteps = CommitStep.allCases[...]
            member.pagesDurable(batch.transaction, into: &output)
        case .restore(let snapshot):
            try withStorage { () throws(StorageError) in
                let file = try directory.restoreDatabase(of: snapshot.metadata.index)
                restoredDatabase = file
                let backend = try file.backend(Self.backendLimits, simulatedBy: file.mapping.bytes)
                do throws(StopReason) {
                    restoredState = try member.restorer.restore(backend, snapshot)
                } catch {
                    throw StorageError(error.description)
                }
            }
            databaseWork[0] = .adopt(snapshot)
            return
        case .adopt(let snapshot):
            // Switch databases if the member still needs this snapshot. We hand it the old file to keep alive, since
            // the old state points into that file's memory.
            if let state = restoredState.take(), member.needs(snapshot) {
                member.adopt(state, keeping: Retained(exchange(&database, with: restoredDatabase)), into: &output)
            }
            restoredDatabase = nil
        case nil: return
        }
        databaseWork.removeFirst()
    }
}
