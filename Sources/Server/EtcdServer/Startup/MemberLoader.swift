// MemberLoader.swift: rebuilds a member from its data directory at startup, or bootstraps a new one.
//
// A member keeps its state in two places. The write-ahead log (WAL) holds its Raft log and its vote, and the database
// holds the result of applying that log. We read and check both before we write to the WAL:
//
//     1  planFirstStart   If the WAL is missing or unused, find the other members (DNSDiscovery.swift) and ask them
//                         for their member lists (BootstrapQueries.swift).
//     2  openStorage      Lock and map the database, and read the WAL. If a snapshot file is lost, plan to rebuild it.
//     3  makeComponents   Rebuild the member in memory. Then create or repair the WAL and start the storage threads.
//
// The server refuses to start if it finds any of these:
//
//   - A hole in the fsynced part of the WAL. Acknowledged entries may be missing (WriteAheadLog/Recovery.swift).
//   - A database without its WAL. The member has forgotten its vote, so it could vote twice in one term.
//     `--force-new-cluster` overrides this.
//   - A database from another cluster than the WAL. Replaying the WAL onto it would mix their data.
//   - Another member's directory (IdentityCheck.swift). `--force-new-cluster` overrides this.
//   - A cluster version newer than this binary or `--cluster-version` allows. The cluster may rely on its features.
//   - Data that differs from the majority's, if that check's feature gate is on (InitialCorruptionCheck.swift).
//
// READ NEXT  MemberSettings.swift

internal import Apply
internal import Backend
internal import Bcrypt
internal import BoltFile
internal import Bytes
internal import Disk
internal import EtcdAPI
internal import EventLoop
internal import Files
internal import Identifiers
internal import MVCC
internal import Member
internal import MemberStorage
internal import Membership
internal import Peers
internal import Raft
internal import RaftMessages
internal import ServerSettings
internal import StorageThreads
internal import TLS
internal import Trace

/// Everything that has to be opened or created before the server.
struct ServerComponents: ~Copyable {
    var member: Member
    let disks: Disks
    let listeners: Listeners
    let trace: TraceOutputs

    consuming func takeMember() -> Member { member }
}

/// Turns a data directory into a member that's ready to run.
struct MemberLoader {
    let directory: DataDirectory<FileSystem>
    /// The loader's own copy, which cluster discovery may update.
    var settings: Settings
    let log: ServerLog
    let listeners: Listeners
    /// Where the storage threads will report finished writes.
    let reports: Mailbox<StorageReport>
    /// The result of `planFirstStart`, which we keep so that the other members are only asked once.
    var firstEntries: FirstEntries?
    /// Whether `--force-new-cluster` has taken effect.
    var isForced = false

    /// Restores or bootstraps the member and starts its storage threads. Blocks while the directory is locked.
    mutating func load() throws(StartupError) -> ServerComponents {
        log.warnAboutUnexpectedFiles(in: settings.directory)
        return try StartupError.wrapping(dataDirectory: settings.directory) { () throws in
            try checkBeforeCreatingFiles()
            log.announceStart(settings, isInitialized: try directory.hasLog())

            var storage = try openStorage()
            if !storage.isFirstStart { try checkFilesAreOurs(storage) }
            try rebuildLostSnapshot(&storage)
            if settings.forceNewCluster { try forceNewCluster(&storage) }
            return try makeComponents(from: &storage)
        }
    }

    /// If the WAL or the database is missing, checks that the member can start without it. Doing that first means a
    /// refusal doesn't leave new directories or an empty database behind.
    private mutating func checkBeforeCreatingFiles() throws {
        if try directory.hasLog(), try directory.hasDatabase() { return }

        // Without a database, we'd create an empty one and refill it by replaying the WAL. Without a WAL, or with one
        // that has never been used, this is a first start.
        let stored = try directory.checkLog(against: AppliedState())
        guard stored?.isFirstStart ?? true, let first = try planFirstStart() else { return }
        if let stored { try directory.checkCanStartOver(stored, with: first, hasData: false) }
    }

    /// Works out the IDs and Raft entries that a new member starts with. Throws if the flags are inconsistent, or if
    /// the running members' replies show that it must not start. A restart ignores these flags and asks nobody.
    private mutating func planFirstStart() throws(StorageError) -> FirstEntries? {
        if let firstEntries { return firstEntries }
        do throws(SettingsError) {
            try settings.discoverCluster(log)
            let runningMembers = try listeners.peers.queryRunningMembers(settings)
            let bootstrap = try settings.bootstrap(with: runningMembers) { Digest.sha1.of($0) }
            firstEntries = FirstEntries(
                of: bootstrap.membership.ownID, in: bootstrap.membership.clusterID, bootstrap.entries,
                bootstrap.hardState)
            return firstEntries
        } catch {
            throw StorageError(error.description + directory.missingWALHint)
        }
    }

    /// Opens the database and reads the WAL. Any changes that the WAL needs are only planned at this point.
    private mutating func openStorage() throws -> MemberStorage<FileSystem> {
        let directory = directory
        try directory.prepare()
        let database = try openDatabaseWhenUnlocked()
        try directory.checkIsWritable()

        // A joining member creates its files before it hears from the leader. If it was stopped in between, we only
        // find out now that this is still its first start, and it has to pass the same checks again.
        let mayBeForced = settings.forceNewCluster
        return try directory.open(database, beginningWith: planFirstStart(), acceptsAnyDatabase: mayBeForced)
    }

    /// Opens and locks the database. Like etcd, we wait indefinitely if another process holds the lock, since it may be
    /// a server that's still shutting down.
    private func openDatabaseWhenUnlocked() throws(DiskError) -> DatabaseFile<FileSystem> {
        // Retry every 100 ms. Warn after one second, and then every ten.
        let retryNanoseconds: UInt64 = 100_000_000
        let retriesBeforeWarning = 10
        let retriesBetweenWarnings = 100

        // Nobody signals this semaphore, so waiting on it is just a sleep.
        let semaphore = BinarySemaphore()
        var retries = 0
        while true {
            switch try directory.openDatabase() {
            case .success(let database): return database
            case .failure(let inUse):
                if retries % retriesBetweenWarnings == retriesBeforeWarning {
                    log.warn("the database is locked; waiting for it") { $0.error(inUse) }
                }
                retries += 1
                _ = semaphore.wait(upTo: retryNanoseconds)
            }
        }
    }

    /// Throws if an operator has evidently copied in the wrong files.
    private func checkFilesAreOurs(_ storage: borrowing MemberStorage<FileSystem>) throws {
        let membership = try storage.membershipAtLogStart(settings)
        let entries = storage.persistentState.entries

        // Not even --force-new-cluster can continue from another cluster's database, since it keeps the WAL's entries.
        if try membership.isForeign(storage.database.backend(), after: entries) {
            throw StartupError(
                "\(settings.directory)/member/snap/db does not list member \(storage.owner.nodeID), so it comes from "
                    + "another cluster than the WAL. If it is a backup, restore it to a new directory with "
                    + "`etcdutl snapshot restore`. Otherwise, put this member's own database back.")
        }

        var latestMembership = membership.after(entries)
        latestMembership.readAttributes(in: entries)
        try settings.checkIdentity(in: latestMembership, log)
    }

    /// Plans to replace a snapshot that the Raft log has lost, if there is one (RebuiltSnapshot.swift).
    private func rebuildLostSnapshot(_ storage: inout MemberStorage<FileSystem>) throws {
        let membership = try storage.membershipAtLogStart(settings)
        let backend = try storage.database.backend()

        // With --force-new-cluster, we accept a database that has no WAL. That amounts to a restore, so it needs a
        // snapshot too.
        let lost = storage.isFirstStart ? backend.applied.index : storage.lostSnapshot
        let rebuilt = try RebuiltSnapshot(at: lost, storage.persistentState, membership, backend)
        guard let rebuilt else { return }
        storage.append(rebuilt.snapshot, [], leadingTo: rebuilt.persistentState)
        log.warn("rebuilding a missing or unusable snapshot file from the WAL") {
            $0.text("path", storage.snapshotPath)
        }
    }

    /// Handles `--force-new-cluster` by planning Raft entries that remove all other members (ForcedCluster.swift).
    private mutating func forceNewCluster(_ storage: inout MemberStorage<FileSystem>) throws {
        // A member without data has nothing to recover, and may be about to join a running cluster. Obeying the flag
        // would start a second cluster with the same ID, so we ignore it, as etcd does on a first start.
        let isLogEmpty = storage.snapshot == nil && storage.persistentState.entries.isEmpty
        if storage.isFirstStart || isLogEmpty, try storage.database.backend().applied.index == .zero {
            log.warn("ignored --force-new-cluster, because this member has no data yet. Remove the flag")
            return
        }

        let membership = try storage.membershipAtLogStart(settings)
        log.warn("this member removes all others, because of --force-new-cluster")
        let forced = ForcedCluster(
            storage.persistentState, membership,
            peerURLs: settings.advertisePeers.map(\.description), database: try storage.database.backend().applied)
        guard let forced else {
            throw StartupError(
                "--force-new-cluster cannot be used, because member \(storage.owner.nodeID) was removed from its cluster and may "
                    + "lack later writes. Use it on a member that was not removed, or restore a snapshot of the database."
            )
        }
        storage.append(forced.snapshot, forced.entries, leadingTo: forced.persistentState)
        isForced = true
    }

    /// Rebuilds the member in memory, runs the remaining checks, and starts the storage threads.
    private func makeComponents(from storage: inout MemberStorage<FileSystem>) throws -> ServerComponents {
        let id = storage.owner.nodeID
        let cluster = storage.owner.clusterID
        log.info("starting local member") {
            $0.text("local-member-id", "\(id)")
            $0.text("cluster-id", "\(cluster)")
        }
        let database = storage.database
        let backend = try database.backend(settings.backendLimits)

        // The member replays membership changes from the Raft log itself, but our checks need their outcome now.
        let membership = try storage.membershipAtLogStart(settings)
        let latestMembership = membership.after(storage.persistentState.entries)
        try settings.check(learners: latestMembership.learners.count)

        // Creating the member scans the database to rebuild the key index. That can take a while, so we log progress.
        let trace = try TraceOutputs(settings, of: id, log, on: listeners.loop)
        var options = settings.makeMemberOptions()
        options.renewalConnections = listeners.renewalConnections
        let start = try isForced ? .forced : TraceStart(from: storage.persistentState, backend, options)
        let inode = FileSystem().inode(of: joinPath(settings.directory, "member")) ?? 0
        let wallMilliseconds = UInt64(SystemClock.wallNanoseconds / 1_000_000)
        var member = try Member(
            id: id, cluster: cluster, options: options, persistentState: storage.persistentState, backend: backend,
            membership: membership, requestSeed: wallMilliseconds, start: start, inode: inode, trace: trace.tracer
        ) { count in log.info("restoring the key index") { $0.number("revisions", count) } }
        let committed = member.raft.log.committed
        ignoreRemovedMembers(of: membership.after(storage.persistentState.entries, committedThrough: committed))
        if settings.isOn(.initialCorruptCheck) {
            try listeners.peers.runInitialCorruptionCheck(of: &member, with: latestMembership.peers, settings, log)
        }

        // Every check has passed. Create or repair the WAL, and leave further writes to the storage threads.
        let writer = try storage.beginWriting(report: log.reportRepair)
        log.announce(start, at: member.revision)
        let faults = listeners.peers.faults
        let logThread = LogThread(writer, faults: faults) { [reports] in reports.post($0) }
        let pageThread = PageThread(database, in: directory, faults: faults) { [reports] in reports.post($0) }
        let disks = Disks(directory, database, logThread, pageThread, reportingTo: reports)
        return ServerComponents(member: member, disks: disks, listeners: listeners, trace: trace)
    }

    /// Keeps the transport away from the members whose removal is committed, before replay gets to those entries.
    private func ignoreRemovedMembers(of committedMembership: Membership) {
        // Replay goes through old memberships, and we connect to each one's members. Say m0 was forced into a cluster
        // of its own while m1 and m2 carried on and removed it. A restarting m0 would dial them, be told that it was
        // removed, and stop. And if m0 is only a copy, they'd take it for the real one.
        //
        // We go by the resulting membership rather than by single entries, because a removal can be rejected.
        for id in committedMembership.removed { listeners.peers.remove(id) }
    }
}

extension MemberStorage {
    /// The membership as of the start of the Raft log. Throws if the files are corrupt or their version is too new.
    fileprivate func membershipAtLogStart(_ settings: Settings) throws -> Membership {
        do {
            return try Member.checkedMembership(
                of: owner, snapshot, persistentState.entries, database.backend(), version: settings.version,
                maxLearners: settings.maxLearners)
        } catch let error as StopReason where error.fault == .logCorrupt || error.fault == .logMissing {
            // These two mean that the snapshot is to blame. Only we know where its file is.
            throw StorageError("\(snapshotPath): \(error)", fault: error.fault)
        }
    }
}
