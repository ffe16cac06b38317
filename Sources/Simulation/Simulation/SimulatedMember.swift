// SimulatedMember.swift: the shell around one member, with its log and its database on a simulated disk.
//
// The member is the same value as in the server: keys, watchers, transactions, compaction, Raft. Its shell is the code
// that executes its effects. The server's shell uses threads and sockets; this one uses an event queue and a simulated
// disk.
//
//     input --> Member --> effects:  persist, saveSnapshot   the log is written after the turn, and synced later
//                                    pages, restore          a queue; each step is an event of its own
//                                    send, sendSnapshot      the network
//                                    job                     runs a little later, as an event of its own
//                                    reply, watch            a client (Clients.swift)
//
// THE STEPS of writing to disk are those of the server (MemberStorage.swift). Other events happen between them, and the
// power can fail between them or in the middle of one. If a wrong order could lose data, a random run would find it.
//
// DELIBERATE BUGS (`Flaws`) can be switched on. The tests check that a random run finds each of them.
//
// READ NEXT  MemberLifecycle.swift

import Backend
import BoltFile
import Bytes
import Containers
import Disk
import EtcdAPI
package import Identifiers
import MVCC
package import Member
package import MemberStorage
import Membership
package import Raft
import RaftMessages
import RandomGenerator
import StateMachine
import Trace
import Work
import WriteAheadLog

/// One whole member of a simulated cluster, running or not.
package final class SimulatedMember {
    /// Deliberate bugs in the code around every member.
    package struct Flaws: OptionSet, Hashable, Sendable {
        package let rawValue: Int
        package init(rawValue: Int) { self.rawValue = rawValue }
        /// The log is reported as durable when it is written, but not synced.
        package static let acknowledgesEarly = Flaws(rawValue: 1)
        /// A commit of the database is reported as durable before the sync of its meta page, which makes it valid.
        package static let pagesDurableEarly = Flaws(rawValue: 2)
        /// A linearizable read is served like a serializable one: the member does not check whether its data is
        /// current.
        package static let readsLocally = Flaws(rawValue: 4)
        /// Some responses to watchers are lost.
        package static let losesWatchMessage = Flaws(rawValue: 8)
        /// The log is not synced when it is opened again. The member then relies on data that a killed process has
        /// written, but not synced.
        package static let reopensLogUnsynced = Flaws(rawValue: 16)
        /// The same for the database.
        package static let reopensDatabaseUnsynced = Flaws(rawValue: 32)
        /// After a pause, a leader revokes the leases that have expired by its clock, even if another member leads by
        /// then. (Etcd's issue 15247.)
        package static let revokesAfterPause = Flaws(rawValue: 64)

        /// After a member has served a user, it does not check the user's permissions again.
        package static let cachesUsers = Flaws(rawValue: 128)
        /// The work of a turn has no limit.
        package static let worksWithoutPause = Flaws(rawValue: 512)
        /// The queue of a lock is read like a serializable read.
        package static let asksForLockLocally = Flaws(rawValue: 256)
        /// The hard state that makes a leader's snapshot valid is written after the entries that follow the snapshot.
        package static let commitsSnapshotLast = Flaws(rawValue: 1024)

        /// All of them. Where only one rule can be violated, it is named.
        package static let all: [(flaw: Flaws, name: String, rule: RuleViolation.Rule?)] = [
            (.acknowledgesEarly, "the log is reported as durable before its sync", nil),
            (.pagesDurableEarly, "pages are reported as durable before their meta page is synced", nil),
            (.readsLocally, "linearizable reads are served without the leader", nil),
            (.losesWatchMessage, "a response to a watcher is lost", nil),
            (.cachesUsers, "permissions are checked at an old auth revision", .deletedUsersCanDoNothing),
            (.reopensLogUnsynced, "the log is not synced when it is reopened", nil),
            (.reopensDatabaseUnsynced, "the database is not synced when it is reopened", nil),
            (.revokesAfterPause, "a deposed leader revokes leases", .leasesEndInTime),
            (.asksForLockLocally, "a lock is granted twice", .locksHaveOneOwner),
            (.worksWithoutPause, "the work of a turn has no limit", .turnsAreShort),
            (.commitsSnapshotLast, "a snapshot's hard state is written last", .recoveryKeepsWhatWasSynced),
        ]
    }

    package let id: MemberID
    /// Nil while the process is down.
    var member: Member?
    /// The disk, which survives crashes of the process.
    package internal(set) var disk: SimulatedDisk
    /// The speed of this member's clock: 1000 is exact, and 1250 is 25% too fast.
    package internal(set) var ticksPerMille = 1000
    /// The range for the duration of a sync, in milliseconds.
    package internal(set) var syncTime = 1...3
    /// The value of `syncTime` for a disk that hangs: no sync begins until it has another value.
    package static let infiniteSyncTime = Int.max...Int.max
    /// Whether the WAL's writer or the database's is stalled. Unlike a hanging fsync, a stalled WAL writer doesn't even
    /// append, so the records of several turns end up in one write (SnapshotStalls.swift).
    var isLogStalled = false
    var isDatabaseStalled = false
    /// Incremented at each start and at each crash. Events that were planned for an earlier process are ignored.
    var generation = 0
    /// How many times it was started. A skipped number would look like a missing trace file.
    var epoch: UInt64 = 0
    /// Whether the last crash was a kill, after which the operating system still has the unsynced writes in memory.
    var wasKilled = false
    /// The data that must survive any crash.
    var synced = SyncedState()
    private(set) var lastSyncs = LastSyncs()
    /// The time of the next planned turn, if there is one.
    var nextTurnTime: Int?
    /// Whether the process is paused, as by SIGSTOP. `bufferedEvents` contains the events since then.
    package internal(set) var isPaused = false
    var bufferedEvents: [Cluster.QueuedEvent] = []
    var pausedAt = 0
    /// The members that this one cannot reach, as last recorded in its trace.
    var unreachable: [MemberID] = []
    /// The members to which this one is connected, as last reported to it.
    var connected: Set<MemberID> = []
    /// Whether the member was removed from the cluster. It never starts again.
    package internal(set) var wasRemoved = false
    /// Why the last process has refused to start, or has stopped by itself.
    package internal(set) var failure: String?
    /// What the last start has reported about a torn write, as in the server's log.
    package private(set) var repairMessage: String?
    /// The last entry after which the state was compared with that of other members (ClusterChecks.swift).
    var lastCheckedIndex = LogIndex.zero

    private var log: LogWriter<SimulatedDisk>?
    var writes = LogWrites()
    var isSyncing = false

    /// Work on the database file, in the order of execution.
    enum PageWork {
        case commit(PageBatch)
        /// Replaces the database by the one that came with this snapshot.
        case restore(Snapshot)
        /// Continues with the restored state, which takes some time.
        case adopt(Snapshot)
    }

    /// The database and the state that came with the last snapshot, until the member has adopted them.
    private var replacement: DatabaseFile<SimulatedDisk>?
    private var restored: RestoredState?

    private var database: DatabaseFile<SimulatedDisk>?
    var pageWork: [PageWork] = []
    /// The remaining steps of the commit in progress.
    private var steps = CommitStep.allCases[...]
    var isWritingPages = false

    /// What it starts with if it has no log.
    var bootstrap: Bootstrap
    /// The address of its machine, unless that follows from its ID.
    var host: String?
    /// Whether the next start has the flag `--force-new-cluster`.
    package var forcesNewCluster = false
    private let flaws: Flaws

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
    /// The keys and values of this member, which may lag behind the others. Empty while the process is down. Do not
    /// ask during a job.
    package var values: [String: String] {
        (member?.storedWrites ?? []).reduce(into: [:]) { $0[$1.key] = $1.value }
    }
    /// The revision of this member's keys; 0 while the process is down.
    package var revision: Int64 { member?.summary.revision.rawValue ?? 0 }

    // MARK: Starting and stopping

    /// Opens the files on the disk, as the server does. Then the member can be started.
    func startProcess(_ options: Member.Options, requestSeed: UInt64, trace: Tracer) throws(FatalStorageError) {
        failure = nil
        repairMessage = nil
        var options = options
        if flaws.contains(.worksWithoutPause) {
            options.work.turn = 1 << 28
            options.work.slice = 1 << 28
        }
        let own = bootstrap.membership
        let first = FirstEntries(of: own.ownID, in: own.clusterID, bootstrap.entries, bootstrap.hardState)
        let unsynced =
            (flaws.contains(.reopensLogUnsynced) ? [".wal"] : [])
            + (flaws.contains(.reopensDatabaseUnsynced) ? ["/db"] : [])
        let found = try storing(ignoringSyncsOf: unsynced) { () throws(StorageError) in
            try onDisk(directory.prepare())
            var storage = try directory.open(directory.openUnusedDatabase(), beginningWith: first)
            let backend = try storage.database.backend(Self.limits, simulatedBy: storage.database.mapping.bytes)
            if exchange(&forcesNewCluster, with: false) { try Self.force(&storage, at: backend.applied) }
            let applied = backend.applied
            let membership = try Self.membership(in: storage, announces: !options.clientURLs.isEmpty)
            do throws(StopReason) { try Member.checkLogCoversDatabase(storage.persistentState, applied) } catch {
                throw StorageError(error.description)
            }
            // A member begins its trace when it is created, and a crash before that must not appear in it.
            log = try storage.beginWriting {
                guard case .removedTornWrite(let offset, let reason, _) = $0 else { return }
                repairMessage = "repaired WAL, removed from byte \(offset). \(reason)"
            }
            database = storage.database
            do throws(StopReason) {
                member = try Member(
                    id: id, cluster: membership.clusterID, options: options, persistentState: storage.persistentState,
                    backend: backend,
                    membership: membership, requestSeed: requestSeed, trace: trace)
            } catch { throw StorageError(error.description) }
            return (persistentState: storage.persistentState, applied: applied.index)
        }
        try synced.recover(found.persistentState, applied: found.applied)
        generation += 1
    }

    private static func force(
        _ storage: inout MemberStorage<SimulatedDisk>, at applied: AppliedState
    ) throws(StorageError) {
        let members = try membership(in: storage, announces: true)
        guard let forced = ForcedCluster(storage.persistentState, members, peerURLs: [], database: applied) else {
            throw StorageError("--force-new-cluster cannot be used, because this member was removed from its cluster")
        }
        storage.append(forced.snapshot, forced.entries, leadingTo: forced.persistentState)
    }

    private static func membership(
        in found: borrowing MemberStorage<SimulatedDisk>, announces: Bool
    ) throws(StorageError) -> Membership {
        do {
            var membership = try Membership(of: found.owner, found.snapshot)
            // Without announcements the version is never proposed.
            if !announces, membership.version == nil { try membership.apply(ClusterVersionSetRequest(ver: "3.5.0")) }
            return membership
        } catch { throw StorageError("\(error)") }
    }

    /// Ends the process. Only the data on the disk are left.
    func endProcess(_ survival: CrashMode, random: inout RandomGenerator) {
        member = nil
        generation += 1
        log = nil
        writes = LogWrites()
        isSyncing = false
        database = nil
        replacement = nil
        restored = nil
        pageWork = []
        steps = CommitStep.allCases[...]
        isWritingPages = false
        nextTurnTime = nil
        wasKilled = survival == .killed
        disk = disk.afterCrash(survival, random: &random)
    }

    /// The path of the data directory on the member's disk.
    package static let dataPath = "/data"

    var directory: DataDirectory<SimulatedDisk> { Self.directory(on: disk) }

    package static func directory(on disk: SimulatedDisk) -> DataDirectory<SimulatedDisk> {
        DataDirectory(Self.dataPath, on: disk, reserving: 8 << 20, segmentBytes: 16 * 4096)
    }

    private static var limits: Backend.Limits {
        var limits = Backend.Limits()
        limits.changes = 40
        return limits
    }

    /// Runs operations on the disk. If one fails, the member has to stop. Syncs of files whose paths end with one of
    /// `suffixes` have no effect.
    private func storing<Result>(
        ignoringSyncsOf suffixes: [String] = [], _ body: () throws(StorageError) -> Result
    ) throws(FatalStorageError) -> Result {
        disk.settings.ignoresSyncsOf = suffixes
        defer { disk.settings.ignoresSyncsOf = [] }
        do { return try body() } catch {
            throw FatalStorageError(
                reason: (error.fault == .databaseCorrupt ? "member/snap/db: " : "") + error.description)
        }
    }

    // MARK: The log

    func queueWrite(_ write: Raft.Write) {
        synced.add(write)
        var write = write
        if flaws.contains(.commitsSnapshotLast), let snapshot = write.snapshot.take() { writes.batch.add(snapshot) }
        writes.add(write)
    }

    /// Writes what the turn has collected. A crash can still lose it.
    func writeLog() throws(FatalStorageError) {
        guard writes.isDue, !isLogStalled else { return }
        _ = try storing { () throws(StorageError) in try log?.write(&writes) }
    }

    var needsSync: Bool { log?.needsSync ?? false }

    /// Syncs the log, and informs the member.
    func syncLog(of member: inout Member, into output: inout Member.Output) throws(FatalStorageError) {
        let skipsSync = flaws.contains(.acknowledgesEarly)
        let durable = try storing(ignoringSyncsOf: skipsSync ? [".wal"] : []) { () throws(StorageError) in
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

    /// Records how far the database is durable. Call this after each turn, because the member learns of a durable batch
    /// only when its serving half is here.
    func recordDurablePages() {
        if let index = member?.summary.durableApplied { synced.databaseBecameDurable(index) }
    }

    func purge() throws(FatalStorageError) {
        let applied = member?.summary.durableApplied ?? .zero
        try storing { () throws(StorageError) in
            _ = try onDisk(log?.purge(keepingLogs: 2, snapshots: 2, applied: applied))
        }
    }

    // MARK: The database

    /// Stores the database that comes with a snapshot.
    func receive(_ database: ByteSlice, of index: LogIndex) throws(FatalStorageError) {
        try storing { () throws(StorageError) in
            let path = directory.incomingDatabase(0)
            try onDisk(disk.open(path, .replacing).write(database.view, at: 0))
            try onDisk(directory.keepDatabase(path, of: index))
        }
    }

    /// Executes the next step of the work on the database, and informs the member after the last one.
    func stepPages(of member: inout Member, into output: inout Member.Output) throws(FatalStorageError) {
        switch pageWork.first {
        case .commit(let batch):
            let step = steps.removeFirst()
            let skipsSync = step == .syncMeta && flaws.contains(.pagesDurableEarly)
            try storing(ignoringSyncsOf: skipsSync ? ["/db"] : []) { () throws(StorageError) in
                try database?.execute(step, of: batch)
            }
            guard steps.isEmpty else { return }
            steps = CommitStep.allCases[...]
            member.pagesDurable(batch.transaction, into: &output)
        case .restore(let snapshot):
            try storing { () throws(StorageError) in
                let new = try directory.restoreDatabase(of: snapshot.metadata.index)
                replacement = new
                let backend = try new.backend(Self.limits, simulatedBy: new.mapping.bytes)
                do throws(StopReason) { restored = try member.restorer.restore(backend, snapshot) } catch {
                    throw StorageError(error.description)
                }
            }
            pageWork[0] = .adopt(snapshot)
            return
        case .adopt(let snapshot):
            if let state = restored.take(), member.needs(snapshot) {
                member.adopt(state, keeping: Retained(exchange(&database, with: replacement)), into: &output)
            }
            replacement = nil
        case nil: return
        }
        pageWork.removeFirst()
    }
}

extension Member {
    /// The writes in the database, oldest first. A deletion has no value.
    package var storedWrites: [StoredWrite] {
        do { return try state.backend.storedWrites() } catch {
            preconditionFailure("the keys of member \(id) cannot be read: \(error)")
        }
    }
}
