// Shutdown.swift: how a server shuts down, and how it exits after a fatal error.
//
// SHUTDOWN (SIGTERM or SIGINT). Open requests are completed, within the time limit of a request, unless the cluster has
// lost its quorum; open streams, which have no natural end, are closed. Then the database commits everything that was
// applied, and both storage threads finish the work already submitted. Finally the process ends itself with the signal
// that it received, so that its parent process sees the usual exit status:
//
//     signal --> no new connections, calls end --> member.stop --> pages durable --> loop and threads stop --> exit
//
// A second signal ends the process immediately.
//
// FATAL ERROR (a disk failed, the database file was truncated, or the member found a contradiction in its data). The
// process exits in the middle of the turn, without sending the replies of that turn. No client has seen a result that
// might be lost.
//
// This is the last file of the module.

internal import Bytes
internal import EtcdAPI
package import EventLoop
internal import Files
internal import HTTP
internal import HTTP2Session
internal import Member
internal import MemberStorage
internal import Peers
internal import ServerSettings
internal import Trace

package final class Shutdown {
    /// After this many election timeouts without a leader, we assume that the cluster has lost quorum.
    private static let leaderlessElectionTimeouts = 3
    private static let removalDelayNanoseconds: UInt64 = 1_000_000_000

    private unowned let server: EtcdServer
    private let settings: Settings
    private let log: ServerLog
    /// The signal that started the shutdown; nil while the server is running.
    package private(set) var signal: Signal?
    /// Whether `member.stop` has been called.
    private(set) var isClosing = false
    private var signalWatches: [SignalWatch] = []
    /// Ends the process after this member was removed from the cluster.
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

        guard self.signal == nil else { ThisProcess.terminate(bySignal: signal.rawValue) }
        self.signal = signal
        server.faultPage?.prepareForShutdown()
        log.info("closing etcd server") {
            $0.text("name", settings.name)
            $0.text("data-dir", settings.directory)
        }

        server.handlers.endStreams(with: .stopped)
        server.v2Service?.endWatches()
        server.trace.page?.close()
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
                if openPorts == 0 { closeMember() }
            }
        }
    }

    private func closeMember() {
        guard !isClosing else { return }
        isClosing = true
        server.trace.flushSpans { [unowned self] in
            server.prepareForInput()
            server.member.stop()
        }
    }

    /// Ends the event loop once the member has nothing left to write.
    func endIfClosed() {
        guard isClosing, server.member.isClosed else { return }

        // Not earlier, because open requests need the other members, and a leader hands over the leadership.
        server.peers.close()
        server.listeners.peerPort.closeAll()
        server.loop.stop()
    }

    /// Runs after the last turn. Waits until both storage threads have finished the work already submitted.
    func finish() -> Signal {
        server.disks.stop()
        server.jobThread.stop()
        log.info("closed etcd server") {
            $0.text("name", settings.name)
            $0.text("data-dir", settings.directory)
        }
        server.trace.close()
        return signal ?? .terminate
    }

    // MARK: Removal

    /// This member was removed from the cluster. The process exits after a second, so that the client that requested
    /// the removal still gets its response.
    func exitAfterRemoval() {
        log.warn("server error") { $0.text("error", "the member has been permanently removed from the cluster") }
        log.warn("data-dir used by this member must be removed") { $0.text("data-dir", settings.directory) }
        log.warn(
            "to join the cluster again, remove the data directory, run `etcdctl member add`, and start this server with "
                + "--initial-cluster-state=existing")

        // A removed member that is started again never becomes ready. With `Restart=on-failure`, systemd would restart
        // it forever if it ended without this message.
        ThisProcess.reportReady()

        let timer = Timer(on: server.loop) { [unowned self] in
            server.member.trace.emit(MemberStopped.removal)
            server.trace.close()
            ThisProcess.exit(0)
        }
        timer.start(after: Self.removalDelayNanoseconds)
        removalTimer = timer
    }

    // MARK: Fatal errors

    /// EtcdServer-E2: beyond the end of a truncated file, the mapping contains zeros. They must not be sent to a
    /// client.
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
        ThisProcess.exit(1)
    }
}
