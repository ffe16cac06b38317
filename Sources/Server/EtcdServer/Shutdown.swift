// Shutdown.swift: graceful shutdown, and exiting after a removal or a fatal error.
//
// On SIGTERM or SIGINT, the server finishes the work it has accepted before it exits:
//
//     1  begin         Stop accepting connections and let pending requests finish, for up to a request timeout.
//                      Streams such as watches would never finish, so we close them.
//     2  closeMember   Stop the member, which commits everything it has applied to the database.
//     3  endIfClosed   Once that's on disk, disconnect from the peers and stop the event loop.
//     4  finish        Wait for the background threads and the last log lines.
//
// The process then kills itself with the signal it received, so its parent sees the usual exit status. A second signal
// kills it immediately.
//
// A fatal error skips all of this. If a disk fails, the database file is truncated or the member finds its data
// inconsistent, we exit without sending the current turn's replies. That way no client sees a result that may be lost.
//
// This is the last file of the module.

internal import Bytes
internal import EtcdAPI
package import EventLoop
internal import Files
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Member
internal import MemberStorage
internal import Peers
internal import ServerSettings
internal import Trace

/// Stops a running server, either gracefully or immediately.
package final class Shutdown {
    /// After this many election timeouts without a leader, we assume that the cluster has lost quorum.
    private static let leaderlessElectionTimeouts = 3
    private static let removalDelayNanoseconds: UInt64 = 1_000_000_000
    private static let lockCleanupNanoseconds: UInt64 = 1_000_000_000

    private unowned let server: EtcdServer
    private let settings: Settings
    private let log: ServerLog
    /// The signal that started the shutdown; nil while the server is running.
    package private(set) var signal: Signal?
    /// Whether `member.stop` has been called.
    private(set) var isClosing = false
    private var signalWatches: [SignalWatch] = []
    /// Exits the process after this member has been removed from the cluster.
    private var removalTimer: Timer?

    init(of server: EtcdServer) {
        self.server = server
        settings = server.settings
        log = server.log
    }

    // MARK: Shutdown

    func watchSignals() {
        signalWatches = [Signal.terminate, .interrupt].map { signal in
            SignalWatch(signal, on: server.loop) { [unowned self] in begin(because: signal) }
        }
    }

    private func begin(because signal: Signal) {
        log.info("received signal; shutting down") {
            $0.text("signal", signal == .interrupt ? "interrupt" : "terminated")
        }

        // A second signal means that the operator doesn't want to wait.
        guard self.signal == nil else { ThisProcess.terminate(bySignal: signal.rawValue) }
        self.signal = signal
        server.faultEndpoint?.prepareForShutdown()
        log.info("closing etcd server") {
            $0.text("name", settings.name)
            $0.text("data-dir", settings.directory)
        }

        server.handlers.endStreams(with: .stopped)
        server.v2Service?.endWatches()
        server.trace.endpoint?.close()
        drainClientPorts()
    }

    /// Gives pending requests time to finish, and closes the member once every client port has shut down.
    private func drainClientPorts() {
        // Without a leader, pending requests would most likely just time out, so we only wait a heartbeat interval.
        let lacksLeader = server.timers.leaderlessTicks > Self.leaderlessElectionTimeouts * settings.electionTicks
        let graceMilliseconds = lacksLeader ? settings.heartbeatMilliseconds : settings.requestMilliseconds

        var openPorts = server.listeners.clientPorts.count
        for port in server.listeners.clientPorts {
            port.shutdown(within: graceMilliseconds * 1_000_000) { [unowned self] in
                openPorts -= 1
                if openPorts == 0 { waitForLockCleanup(until: server.loop.now + Self.lockCleanupNanoseconds) }
            }
        }
    }

    /// Closes the member once the lock waiters that we've just disconnected have left their queues (Withdrawal.swift).
    private func waitForLockCleanup(until deadline: UInt64) {
        guard server.handlers.cleanupSteps > 0, server.loop.now < deadline else { return closeMember() }
        let recheck = Deadline { [unowned self] in waitForLockCleanup(until: deadline) }
        server.loop.deadlines.arm(recheck, after: Self.lockCleanupNanoseconds / 100)
    }

    /// Exports the remaining tracing spans, then tells the member to stop.
    private func closeMember() {
        guard !isClosing else { return }
        isClosing = true
        server.trace.flushSpans { [unowned self] in
            server.prepareForInput()
            server.member.stop()
        }
    }

    /// Stops the event loop if we're shutting down and the member has nothing left to write. Call it after each turn.
    func endIfClosed() {
        guard isClosing, server.member.isClosed else { return }

        // We needed the peers until now, to commit pending requests and so that a leader could transfer leadership.
        server.peers.close()
        server.listeners.peerPort.closeAll()
        server.loop.stop()
    }

    /// Waits for the background threads after the event loop has stopped. Returns the signal to exit with.
    func finish() -> Signal {
        server.disks.stop()
        server.jobThread.stop()
        log.info("closed etcd server") {
            $0.text("name", settings.name)
            $0.text("data-dir", settings.directory)
            $0.number("current-rev", server.member.revision.rawValue)
        }
        server.trace.close()
        log.flush()
        return signal ?? .terminate
    }

    // MARK: Removal

    /// Handles this member's removal from the cluster. The process exits after a short delay, so the client that
    /// requested the removal still gets its response.
    func exitAfterRemoval() {
        log.warn("server error") { $0.text("error", "the member has been permanently removed from the cluster") }
        log.warn("data-dir used by this member must be removed") { $0.text("data-dir", settings.directory) }
        log.warn(
            "to join the cluster again, remove the data directory, run `etcdctl member add` with --learner, start "
                + "this server with --initial-cluster-state=existing, and promote it")

        // A removed member that's restarted never becomes ready. If it exited without reporting readiness, systemd
        // would count that as a failure and, with `Restart=on-failure`, restart it forever.
        ThisProcess.reportReady()

        let timer = Timer(on: server.loop) { [unowned self] in
            server.member.trace.emit(MemberStopped.removal)
            server.trace.close()
            log.flush()
            ThisProcess.exit(0)
        }
        timer.start(after: Self.removalDelayNanoseconds)
        removalTimer = timer
    }

    // MARK: Fatal errors

    /// Exits if the database file has been truncated. Its memory mapping then reads as zeros past the new end, and
    /// those must never reach a client (EtcdServer-E2).
    func stopIfFileWasTruncated() {
        if let reason = truncationError { stopNow(reason) }
    }

    /// The error to report if the database file was truncated; nil if it was not.
    private var truncationError: String? {
        let database = server.disks.database
        guard database.mapping.wasTruncated else { return nil }
        return "\(database.file.path): another process truncated the database file while the server was using it. "
            + "Remove this member from the cluster and add it again with an empty directory, or restore it from a "
            + "snapshot."
    }

    /// Stops because the member reported a fatal error. If the file was truncated, that is the actual cause, so it is
    /// reported instead.
    func stopNow(because reason: String) -> Never { stopNow(truncationError ?? reason) }

    /// Logs the reason and exits immediately with code 1.
    package func stopNow(_ reason: String) -> Never {
        log.write(.fatal, "stopping after a fatal error") { $0.text("error", reason) }
        server.trace.close()
        log.flush()
        ThisProcess.exit(1)
    }
}
