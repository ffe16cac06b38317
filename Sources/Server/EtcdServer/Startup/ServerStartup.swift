// ServerStartup.swift: starts a server from a new or existing data directory.
//
// A server that refuses to start should leave its data the way the operator found it. So startup opens and checks
// everything first, and only then writes to the write-ahead log (WAL):
//
//     1  listen        Open the ports, so that an address that's in use is reported early (Listeners.swift).
//     2  load          Rebuild the member from the database and the WAL, or bootstrap a new one. Once every check has
//                      passed, hand the files to the storage threads (MemberLoader.swift).
//     3  startMember   Register the services, start the timers and connect to the peers. A cluster's only voter
//                      becomes the leader without waiting for an election timeout.
//     4  becomeReady   Serve clients, once the cluster knows this member's name and has a version (EtcdServer-E4).
//
// `start` returns after step 3. Step 4 depends on committed Raft entries, so it happens later, on the event loop.
//
// COST       A first start needs few fsyncs: the directories, an empty database, the WAL with the initial members, and
//            then the leader's first entry, the member's name and the cluster version.
// READ NEXT  MemberLoader.swift

internal import Apply
internal import Backend
internal import Disk
internal import EtcdAPI
internal import EventLoop
internal import Files
internal import GRPC
internal import HTTP
internal import Identifiers
internal import Member
package import MemberStorage
internal import Membership
internal import OpenTelemetry
package import ServerSettings
internal import StorageThreads

/// The reason that a server refused to start.
package struct StartupError: Error, CustomStringConvertible {
    /// A message for the operator that says what happened and what to do about it.
    package let description: String
    /// The underlying error, if the storage layer found the data files faulty.
    package let storageError: StorageError?

    init(_ description: String, storageError: StorageError? = nil) {
        self.description = description
        self.storageError = storageError
    }

    /// Runs `body` and converts any error it throws. Errors caused by faulty data files get advice on recovery.
    static func wrapping<Value: ~Copyable>(
        dataDirectory: String, _ body: () throws -> Value
    ) throws(StartupError) -> Value {
        do {
            return try body()
        } catch {
            var message = "\(error)"
            let storageError = error as? StorageError
            let fault = storageError?.fault ?? (error as? StopReason)?.fault
            guard let fault else { throw StartupError(message) }
            if fault == .databaseCorrupt { message = joinPath(dataDirectory, "member/snap/db: ") + message }
            if !message.hasSuffix(".") { message += "." }

            // The usual fix for corruption is to replace the member, but that takes a healthy one to copy from.
            throw StartupError(
                message + " If no healthy member is left, `etcdutl salvage` recovers what the files still contain.",
                storageError: storageError)
        }
    }
}

extension EtcdServer {
    /// Starts a server. Call `run` to serve clients.
    package static func start(_ settings: Settings, log: ServerLog, with compatibility: Compatibility)
        throws(StartupError) -> EtcdServer
    {
        var settings = settings
        settings.advertiseDefaultHost(log)
        try settings.configureAutoTLS(log)
        if settings.locksMemory, !ThisProcess.lockMemory() {
            throw StartupError(
                "--memory-mlock: the system does not allow this process to lock its memory. Raise the limit with LimitMEMLOCK= in "
                    + "the unit file, or with `ulimit -l unlimited`. macOS doesn't support this flag")
        }

        // Open the ports before touching the data. Early clients wait in the kernel's backlog until we're ready.
        let loop = EventLoop()
        let listeners = try Listeners(settings, log, on: loop)

        let directory = settings.makeDataDirectory()
        let relay = ReportRelay()
        let reports = Mailbox<StorageReport>(on: loop) { batch in
            for report in batch { relay.server?.handle(report) }
        }
        let tokens = try StartupError.wrapping(dataDirectory: settings.directory) { try settings.tokens() }

        // Loading ends by writing to the data directory, so nothing after it may refuse to start.
        var loader = MemberLoader(
            directory: directory, settings: settings, log: log, listeners: listeners, reports: reports)
        let components = try loader.load()

        let server = EtcdServer(components, tokens, compatibility, settings: settings, log: log, loop: loop)
        relay.server = server
        listeners.connect(to: server)
        server.startMember()
        return server
    }

    /// Forwards the storage threads' reports to the server. Their mailbox has to exist before the server does, so its
    /// handler captures this object and we fill in `server` afterward.
    private final class ReportRelay {
        weak var server: EtcdServer?
    }

    // MARK: - Running the member

    /// Registers the services, starts the timers, and runs the member's first turn.
    private func startMember() {
        Services(of: self).register()
        latencyMonitor.start()
        trace.spans?.name = { [unowned self] in name(of: $0) }
        if faultEndpoint != nil { log.warn("clients can inject faults into this member (--enable-fault-injection)") }
        timers.start()
        shutdown.watchSignals()

        prepareForInput()
        member.start(into: &output)
        reportSkippedDefragmentation()
        peerMessages.connect()
    }

    /// Logs a line if the database has too little free space to trigger `--bootstrap-defrag-threshold-megabytes`.
    private func reportSkippedDefragmentation() {
        guard settings.bootstrapDefragMegabytes > 0, !member.isDefragmenting else { return }
        let totalBytes = member.backendBytes
        let usedBytes = member.backendBytesInUse
        log.info("Skipping defragmentation") {
            $0.number("current-db-size-bytes", totalBytes)
            $0.number("current-db-size-in-use-bytes", usedBytes)
            $0.number("experimental-bootstrap-defrag-threshold-bytes", settings.bootstrapDefragMegabytes << 20)
        }
    }

    /// Starts serving clients, including those that have already connected, and tells systemd that we're up.
    func becomeReady() {
        logReadiness()
        v2Service = compatibility.startV2Service(self)
        for port in listeners.clientPorts { port.isAcceptPaused = false }
        ThisProcess.reportReady()
    }

    private func logReadiness() {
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
    }
}
