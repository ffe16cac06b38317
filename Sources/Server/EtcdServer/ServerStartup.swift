// ServerStartup.swift: starts a server, with a new or an existing data directory.
//
//     1  listeners     opened first, so that an address in use is reported before the data changes
//     2  cluster       only if there is no log yet: finds the other members (DNSDiscovery.swift), and requests their
//                      list of members (BootstrapQueries.swift)
//     3  database      opened, locked and mapped; waits here while another server uses the same directory
//     4  log           read, if it exists
//     5  member        restores the index of the keys from the database. All checks have passed after this step
//     6  writing       creates or repairs the log; then threads receive the log and the database, to write them
//     7  first turn    the only voter of a cluster becomes its leader without waiting for an election timeout
//     8  ready         the cluster knows this member's name and has a version: clients are served (EtcdServer-E4)
//
// THE SERVER DOES NOT START, and logs the reason, if it finds
//
//     a hole in the synced log            acknowledged entries may be missing (WriteAheadLog/Recovery.swift)
//     a database without its log          with a new log, the member could vote twice in the same term
//     a later cluster version             than it supports, or than --cluster-version: the cluster may rely on it
//     other data than a majority has      only with the gate InitialCorruptCheck (InitialCorruptionCheck.swift)
//
// THE FIRST START IS FAST, because it syncs little: the directories, an empty database, the log with the cluster's
// first entries, and then the first entry of the leader's term, the member's name and the cluster version. Certificates
// are read only if TLS is configured.
//
// READ NEXT  TraceOutputs.swift

internal import Backend
internal import BoltFile
internal import Bytes
internal import Crypt
internal import Disk
internal import EtcdAPI
internal import EventLoop
internal import Files
internal import GRPC
internal import HTTP
internal import Identifiers
import MVCC
internal import Member
internal import MemberStorage
internal import Membership
internal import OpenTelemetry
internal import Peers
internal import ProjectVersion
internal import Raft
internal import RaftMessages
package import ServerSettings
internal import StateMachine
internal import StorageThreads
internal import TLS
internal import Trace
internal import Watch
internal import Work

/// Why a server does not start.
package struct StartupError: Error, CustomStringConvertible {
    /// What happened, what it means, what to do.
    package let description: String

    init(_ description: String) { self.description = description }
}

/// Everything that has to be opened or created before the server.
struct ServerComponents: ~Copyable {
    var member: Member
    let disks: Disks
    let listeners: Listeners
    let trace: TraceOutputs

    consuming func takeMember() -> Member { member }
}

extension EtcdServer {
    /// Starts a server. Call `run` to serve clients.
    package static func start(_ settings: Settings, log: ServerLog, with compatibility: Compatibility)
        throws(StartupError) -> EtcdServer
    {
        var settings = settings
        try settings.configureAutoTLS(log)
        if settings.locksMemory, !ThisProcess.lockMemory() {
            throw StartupError(
                "--memory-mlock: the system does not allow this process to lock its memory. Raise the limit with LimitMEMLOCK= in "
                    + "the unit file, or with `ulimit -l unlimited`")
        }
        let loop = EventLoop()
        let listeners = try Listeners(settings, log, on: loop)
        let directory = settings.files
        let relay = ReportRelay()
        let reports = Mailbox<StorageReport>(on: loop) { batch in
            for report in batch { relay.server?.handle(report) }
        }
        let tokens = try starting(in: settings) { try settings.tokens() }
        // This changes the files, so nothing that can refuse the start may come after it.
        let parts = try restoreMember(directory, settings, log, listeners, reports)
        let server = EtcdServer(parts, tokens, compatibility, settings: settings, log: log, loop: loop)
        relay.server = server
        listeners.connect(to: server)
        server.begin()
        return server
    }

    /// Passes the reports of the storage threads to the server. The mailbox for them is created before the server, so
    /// its handler refers to this object, whose `server` is set later.
    private final class ReportRelay {
        weak var server: EtcdServer?
    }

    // MARK: Restoring the member

    private static func restoreMember(
        _ directory: DataDirectory<FileSystem>, _ settings: Settings, _ log: ServerLog, _ listeners: Listeners,
        _ reports: Mailbox<StorageReport>
    ) throws(StartupError) -> ServerComponents {
        log.warnAboutOtherFiles(in: settings.directory)
        let isNew = try starting(in: settings) { try !directory.hasLog() }
        // The flags for the first members are used only if there is no log yet. Otherwise, errors in them are ignored.
        var bootstrap: Bootstrap?
        var settings = settings
        do throws(SettingsError) {
            if isNew { try settings.discoverCluster(log) }
            let running = isNew ? try listeners.peers.queryRunningMembers(settings) : RunningMembers()
            bootstrap = try settings.bootstrap(with: running) { Digest.sha1.of($0) }
        } catch { if isNew { throw StartupError(error.description + directory.missingWALHint) } }
        log.announceStart(settings, isInitialized: !isNew)
        return try starting(in: settings) { () throws in
            try directory.prepare()
            // A missing database is created, and filled from the log. If that cannot work, refuse before it exists.
            if !isNew, try !directory.hasDatabase() { _ = try directory.checkLog(against: AppliedState()) }
            let database = try openDatabase(directory, log)
            try directory.checkIsWritable()
            let first = bootstrap.map { first in
                FirstEntries(
                    of: first.membership.ownID, in: first.membership.clusterID, first.entries, first.hardState)
            }
            var storage = try directory.open(
                database, beginningWith: first, acceptsAnyDatabase: settings.forceNewCluster)
            if settings.forceNewCluster {
                // A member without data has nothing to continue with, and may be about to join a running cluster. As in
                // etcd, the flag is ignored, because the member would otherwise start a second cluster with the same
                // ID.
                let isEmpty = try isNew && database.backend().applied.index == .zero
                if isEmpty {
                    log.warn("ignored --force-new-cluster, because this member has no data yet. Remove the flag")
                } else {
                    try force(&storage, settings, log)
                }
            }
            return try assemble(&storage, directory, settings, log, listeners, reports)
        }
    }

    private static func assemble(
        _ storage: inout MemberStorage<FileSystem>, _ directory: DataDirectory<FileSystem>, _ settings: Settings,
        _ log: ServerLog, _ listeners: Listeners, _ reports: Mailbox<StorageReport>
    ) throws -> ServerComponents {
        let id = storage.owner.nodeID
        let cluster = storage.owner.clusterID
        log.info("starting local member") {
            $0.text("local-member-id", "\(id)")
            $0.text("cluster-id", "\(cluster)")
        }
        let database = storage.database
        let backend = try database.backend(settings.backendLimits)
        let members = try storage.members(settings)
        try settings.check(learners: members.after(storage.persistentState.entries).learners.count)
        let trace = try TraceOutputs(settings, of: id, log, on: listeners.loop)
        var options = settings.memberOptions
        options.renewalConnections = listeners.renewalConnections
        var member = try Member(
            id: id, cluster: cluster, options: options, persistentState: storage.persistentState, backend: backend,
            membership: members,
            requestSeed: UInt64(SystemClock.wallNanoseconds / 1_000_000), trace: trace.tracer
        ) { count in log.info("restoring the key index") { $0.number("revisions", count) } }
        if settings.isOn(.initialCorruptCheck) {
            let peers = members.after(storage.persistentState.entries).peers
            try listeners.peers.runInitialCorruptionCheck(of: &member, with: peers, settings, log)
        }
        let writer = try storage.beginWriting(report: log.report)
        let logThread = LogThread(writer, faults: listeners.peers.faults) { reports.post($0) }
        let pageThread = PageThread(database, in: directory, faults: listeners.peers.faults) { reports.post($0) }
        let disks = Disks(directory, database, logThread, pageThread, reportingTo: reports)
        return ServerComponents(member: member, disks: disks, listeners: listeners, trace: trace)
    }

    /// Plans entries for the log that remove all other members from the cluster (Member/Cluster/ForcedCluster.swift).
    private static func force(
        _ storage: inout MemberStorage<FileSystem>, _ settings: Settings, _ log: ServerLog
    ) throws {
        let members = try storage.members(settings)
        log.warn("this member removes all others, because of --force-new-cluster")
        let forced = ForcedCluster(
            storage.persistentState, members,
            peerURLs: settings.advertisePeers.map(\.description), database: try storage.database.backend().applied)
        guard let forced else {
            throw StartupError(
                "--force-new-cluster cannot be used, because member \(storage.owner.nodeID) was removed from its cluster and may "
                    + "lack later writes. Use it on a member that was not removed, or restore a snapshot of the database."
            )
        }
        storage.append(forced.snapshot, forced.entries, leadingTo: forced.persistentState)
    }

    /// Opens and locks the database. If another process still has the lock, for example because it is shutting down,
    /// waits for it as etcd does, and logs a warning after a second.
    private static func openDatabase(
        _ directory: DataDirectory<FileSystem>, _ log: ServerLog
    ) throws(DiskError) -> DatabaseFile<FileSystem> {
        let semaphore = BinarySemaphore()
        var tries = 0
        while true {
            switch try directory.openDatabase() {
            case .success(let database): return database
            case .failure(let inUse):
                if tries % 100 == 10 { log.warn("the database is locked; waiting for it") { $0.error(inUse) } }
                tries += 1
                _ = semaphore.wait(upTo: 100_000_000)
            }
        }
    }

    private static func starting<Result: ~Copyable>(
        in settings: Settings, _ body: () throws -> Result
    ) throws(StartupError) -> Result {
        do { return try body() } catch {
            var text = "\(error)"
            guard let fault = (error as? StorageError)?.fault ?? (error as? StopReason)?.fault else {
                throw StartupError(text)
            }
            if fault == .databaseCorrupt { text = joinPath(settings.directory, "member/snap/db: ") + text }
            if !text.hasSuffix(".") { text += "." }
            // The usual advice for damage is to replace the member, which needs healthy others.
            throw StartupError(
                text + " If no healthy member is left, `etcdutl salvage` recovers what the files still contain.")
        }
    }

    // MARK: The first turn

    /// Registers the services, starts the timers, and runs the member's first turn.
    private func begin() {
        Services(of: self).register()
        latencyMonitor.start()
        trace.spans?.name = { [unowned self] in name(of: $0) }
        if faultPage != nil { log.warn("clients can inject faults into this member (--enable-fault-injection)") }
        timers.start()
        shutdown.watchSignals()
        prepareForInput()
        member.start(into: &output)
        reportSkippedDefragmentation()
        peerMessages.connect()
    }

    /// Says that too little of the database is free for `--bootstrap-defrag-threshold-megabytes`.
    private func reportSkippedDefragmentation() {
        guard settings.bootstrapDefragMegabytes > 0, !member.isDefragmenting else { return }
        let size = member.backendBytes
        let used = member.backendBytesInUse
        log.info("Skipping defragmentation") {
            $0.number("current-db-size-bytes", size)
            $0.number("current-db-size-in-use-bytes", used)
            $0.number("experimental-bootstrap-defrag-threshold-bytes", settings.bootstrapDefragMegabytes << 20)
        }
    }

    /// Begins to serve clients, including those that have already connected.
    func becomeReady() {
        log.info("published local member to cluster through raft") {
            $0.text("local-member-id", "\(member.id)")
            $0.text("cluster-id", "\(member.cluster)")
        }
        if let version = member.membership.version {
            log.info("set initial cluster version") {
                $0.text("cluster-id", "\(member.cluster)")
                $0.text("local-member-id", "\(member.id)")
                $0.text("cluster-version", version.short)
            }
        }
        log.info("ready to serve client requests")
        for url in settings.listenClients {
            log.info(
                url.isTLS
                    ? "serving client traffic securely"
                    : "serving client traffic insecurely; this is strongly discouraged!"
            ) { $0.text("address", url.address) }
        }
        v2Service = compatibility.startV2Service(self)
        for port in listeners.clientPorts { port.isAcceptPaused = false }
        ThisProcess.reportReady()
    }
}

extension MemberStorage {
    /// The members at the beginning of the log. Throws if the files have a version that is too new.
    fileprivate func members(_ settings: Settings) throws -> Membership {
        try Member.checkedMembership(
            of: owner, snapshot, persistentState.entries, database.backend(), version: settings.version,
            maxLearners: settings.maxLearners)
    }
}

extension ServerLog {
    fileprivate func report(_ repair: Repair) {
        switch repair {
        case .removedTornWrite(let offset, let reason, let copy):
            warn("repaired WAL") {
                $0.number("removed-from-byte", offset)
                $0.text("reason", reason)
                $0.text("copy", copy)
            }
        case .setSnapshotAside(let corruption): warn("set a corrupt snapshot aside") { $0.error(corruption) }
        case .deletedLeftover(let name): info("deleted an incomplete temporary file") { $0.text("filename", name) }
        }
    }

    /// With a wrong `--data-dir`, a server would start as a new member without data.
    fileprivate func warnAboutOtherFiles(in directory: String) {
        let names = (try? FileSystem().list(directory)) ?? []
        for name in names.sorted() where !["member", "proxy", "fixtures", "lost+found"].contains(name) {
            warn("found invalid file under data directory") {
                $0.text("filename", name)
                $0.text("data-dir", directory)
            }
        }
        guard names.contains("snap"), directory.split(separator: "/").last == "member" else { return }
        warn(
            "the data directory is one level too deep, so this server does not find its data. Stop it, and start it with "
                + "--data-dir=\(parentPath(of: directory))")
    }

    fileprivate func announceStart(_ settings: Settings, isInitialized: Bool) {
        info("starting an etcd server") {
            $0.text("etcd-version", ServerVersion.text)
            $0.text("etcd-swift", ProjectVersion.number)
            $0.text("git-sha", ProjectVersion.commit ?? "none")
            $0.number("max-cpu-available", ThisProcess.processors)
            $0.bool("member-initialized", isInitialized)
            $0.text("name", settings.name)
            $0.text("data-dir", settings.directory)
            $0.number("heartbeat-interval-ms", settings.heartbeatMilliseconds)
            $0.number("election-timeout-ms", settings.electionMilliseconds)
            $0.number("snapshot-count", settings.snapshotCount)
            $0.number("snapshot-catchup-entries", settings.keptEntries)
            $0.texts("initial-advertise-peer-urls", settings.advertisePeers.map(\.description))
            $0.texts("listen-peer-urls", settings.listenPeers.map(\.description))
            $0.texts("advertise-client-urls", settings.advertiseClients.map(\.description))
            $0.texts("listen-client-urls", settings.listenClients.map(\.description))
            $0.number("quota-backend-bytes", settings.quotaBytes)
            $0.texts("feature-gates", FeatureGate.allCases.filter(settings.isOn).map(\.rawValue))
        }
    }
}

extension Settings {
    /// The data directory: the value of `--data-dir`, or the default.
    package var directory: String { dataDirectory.isEmpty ? name + ".etcd" : dataDirectory }

    /// The address space for mapping the database file is 10 GiB, as in etcd, or twice the quota if that is more. It is
    /// at most 1 TiB, also without a quota.
    fileprivate var files: DataDirectory<FileSystem> {
        let logs = String(logDirectory.reversed().drop { $0 == "/" }.reversed())
        return DataDirectory(
            directory, logDirectory: logs.isEmpty ? nil : logs, on: FileSystem(syncs: !skipsSyncs),
            reserving: quotaBytes < 0 ? 1 << 40 : max(10 << 30, 2 * min(quotaBytes, 1 << 39)),
            segmentBytes: 4096 * threshold(Int(logFileBytes) / 4096, atLeast: 1))
    }

    fileprivate var memberOptions: Member.Options {
        var options = Member.Options()
        options.work = WorkLimits { EventLoop.preciseNow }
        options.work.turn = threshold(options.work.turn, atLeast: 20)
        options.work.slice = threshold(options.work.slice, atLeast: 2)
        options.work.history = threshold(options.work.history, atLeast: 10)
        options.work.expensive = threshold(options.work.expensive, atLeast: 3)
        options.raft.electionTicks = electionTicks
        options.raft.preVote = preVote
        options.electsEarly = electsEarly
        options.shortensFirstElection = shortensFirstElection
        options.raft.maxMessageBytes = threshold(options.raft.maxMessageBytes, atLeast: 1)
        options.raft.maxApplyingBytes = threshold(options.raft.maxApplyingBytes, atLeast: 1)
        options.raft.maxInflightMessages = threshold(options.raft.maxInflightMessages, atLeast: 2)
        // The window is large because an etcd follower queues its acknowledgments behind all the writes it forwards.
        options.raft.maxInflightBytes = threshold(128 << 20, atLeast: 1 << 20)
        // Without a limit, writes would fill the memory while all disks hang.
        options.raft.maxUncommittedBytes = threshold(128 << 20, atLeast: 2_000)
        options.raft.seed = Randomness.number()
        options.hashSeeds = HashSeeds(drawing: Randomness.number)
        options.tickMilliseconds = Int64(heartbeatMilliseconds)
        options.requestLimitBytes = Int(maxRequestBytes)
        // The member fills these parts of the budget without asking, and shares each among the connections itself.
        options.readBytes = threshold(clientMemoryBytes / 4, atLeast: 64 << 10)
        options.watches.watcherBytes = clientMemoryBytes / 4
        options.watches.totalBytes = threshold(clientMemoryBytes / 4, atLeast: 256 << 10)
        options.txnOperations = Int(maxTxnOperations)
        options.snapshotCount = Int(snapshotCount)
        options.keptEntries = Int(keptEntries)
        options.catchUpBytes = Int(catchUpBytes)
        options.checksReconfiguration = strictReconfigCheck
        if quotaBytes != 0 { options.quotaBytes = quotaBytes < 0 ? .max : quotaBytes }
        options.quotaCountsPagesInUse = quotaCountsPagesInUse || compactsNearQuota
        switch try? retention() {
        case .everything, nil: break
        case .revisions(let count): options.retention = .revisions(count)
        case .period(let milliseconds): options.retention = .period(milliseconds)
        }
        options.defragmentsAbove = Int(backgroundDefragMegabytes) << 20
        options.defragmentsAtStartAbove = Int(bootstrapDefragMegabytes) << 20
        options.corruptCheckMilliseconds = dataCheckInterval / 1_000_000
        options.compactionCheckMilliseconds = isOn(.compactHashCheck) ? compactionCheckInterval / 1_000_000 : 0
        options.checkpointsLeases = isOn(.leaseCheckpoint)
        options.storesLeaseCheckpoints = isOn(.leaseCheckpointPersist)
        options.renewsBeforeApplying = isOn(.fastLeaseKeepAlive)
        options.prefersRevocations = isOn(.priorityRequest)
        options.version = version
        options.downgradeCheckMilliseconds = downgradeCheckInterval > 0 ? max(1, downgradeCheckInterval / 1_000_000) : 0
        options.maxLearners = maxLearners
        // As in etcd, a watcher gets at most ten progress notifications per second.
        options.watches.progressMilliseconds = max(100, watchProgressInterval / 1_000_000)
        options.tokenMilliseconds = Int64(tokenSeconds == 0 ? 300 : tokenSeconds) * 1000
        let cost = bcryptCost
        options.hashPassword = { ByteSlice(utf8: Bcrypt.hash($0, cost: cost) ?? "") }
        options.name = name
        options.clientURLs = advertiseClients.map(\.description)
        return options
    }

    /// Clients of the old API cannot compact, so the server does it for them, unless a flag has its own rule.
    package var compactsNearQuota: Bool {
        guard case .everything? = try? retention() else { return false }
        return hasV2
    }

    var backendLimits: Backend.Limits {
        var limits = Backend.Limits()
        if batchInterval > 0 { limits.intervalMilliseconds = max(1, batchInterval / 1_000_000) }
        if batchLimit > 0 { limits.changes = batchLimit }
        return limits
    }
}
