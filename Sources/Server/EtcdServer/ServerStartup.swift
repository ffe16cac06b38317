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
internal import Disk
internal import EtcdAPI
internal import EventLoop
internal import Files
internal import GRPC
internal import HTTP
internal import Identifiers
internal import Member
internal import MemberStorage
internal import Membership
internal import OpenTelemetry
package import ServerSettings
internal import StateMachine
internal import StorageThreads

/// Why a server does not start.
package struct StartupError: Error, CustomStringConvertible {
    /// What happened, what it means, what to do.
    package let description: String

    init(_ description: String) { self.description = description }

    /// Runs `body` and converts any error it throws. Errors caused by faulty data files get advice on recovery.
    static func wrapping<Value: ~Copyable>(
        dataDirectory: String, _ body: () throws -> Value
    ) throws(StartupError) -> Value {
        do {
            return try body()
        } catch {
            var message = "\(error)"
            let fault = (error as? StorageError)?.fault ?? (error as? StopReason)?.fault
            guard let fault else { throw StartupError(message) }
            if fault == .databaseCorrupt { message = joinPath(dataDirectory, "member/snap/db: ") + message }
            if !message.hasSuffix(".") { message += "." }

            // The usual fix for corruption is to replace the member, but that takes a healthy one to copy from.
            throw StartupError(
                message + " If no healthy member is left, `etcdutl salvage` recovers what the files still contain.")
        }
    }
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

    /// Passes the reports of the storage threads to the server. The mailbox for them is created before the server, so
    /// its handler refers to this object, whose `server` is set later.
    private final class ReportRelay {
        weak var server: EtcdServer?
    }

    // MARK: Restoring the member

    /// Registers the services, starts the timers, and runs the member's first turn.
    private func startMember() {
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
        let totalBytes = member.backendBytes
        let usedBytes = member.backendBytesInUse
        log.info("Skipping defragmentation") {
            $0.number("current-db-size-bytes", totalBytes)
            $0.number("current-db-size-in-use-bytes", usedBytes)
            $0.number("experimental-bootstrap-defrag-threshold-bytes", settings.bootstrapDefragMegabytes << 20)
        }
    }

    /// Begins to serve clients, including those that have already connected.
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
