// Servers.swift: starts a server as the program `etcd` does, and checks it after each turn of its event loop.
//
//     Raft's rules            for each member, and between all members (RaftInvariants.swift)
//     equal states            a member has the data and the members of the model (StateChecks.swift)
//     its parts agree         about what they hold (Member/MemberInvariants.swift)
//     durable means durable   a restart finds every entry that the log thread has reported, and votes,
//                             commits and acknowledgements wait for a sync (SyncedLogs.swift)
//     a turn is short         it reads, writes, allocates and computes only so much
//     memory has a limit      whatever greedy clients request, and however little they read
//     an idle loop sleeps     it does not run turn after turn without doing anything
//     a loop never syncs      once the server runs, only other threads wait for the disk, or free a replaced file
//     a server keeps running  it exits only after a signal, its removal, or an error that the operator has caused
//
// READ NEXT  SyncedLogs.swift

import Apply
import Backend
import EtcdServer
import EventLoop
import Files
import HTTP
import Identifiers
import MVCC
import Member
import MemberStorage
import Membership
import Raft
import ServerSettings
import SimulatedKernel
import Simulator
internal import V2Server
import WriteAheadLog

/// One member of the cluster, through all its restarts.
final class Server {
    static let clientPort = 2379
    static let peerPort = 2380
    /// How many revisions automatic compaction keeps in revision mode.
    static let retention: Int64 = 20
    /// How much history it keeps in periodic mode, in microseconds.
    static let retentionTime = 2 * second

    let machine: Machine
    unowned let run: Run
    private(set) var process: Process!
    /// Nil until the process has read its files.
    private var running: EtcdServer?
    private(set) var id = MemberID.none
    /// Whether it joins a running cluster when its disk is empty.
    var joins = false
    /// The exit codes that the injected faults justify. Any other exit fails the run.
    var expectedExitCodes: [Int32] = []
    /// A failed write can end at any byte of a record. The next start may be unable to tell that from corruption.
    var hadWriteErrors = false
    /// Called at each observed step of the running member, for example to detect a failpoint.
    var stepObserver: ((Step) -> Void)?
    /// The last entry that it believes to be on its disk.
    var durable = LogIndex.zero
    var log = SyncedLog()
    private var raftBeforeTurn: DurabilityRules.PreviousState!
    /// The database quota for the next start, in bytes. 0 selects the default.
    var quota = 0
    /// The applied index at the last comparison with the model.
    private var checkedIndex: LogIndex?
    /// The ID of the event loop's thread.
    private var loopThread = 0
    /// The process's traffic and allocation totals when the current turn began.
    private var beforeTurn = (input: 0, output: 0, allocations: 0)
    /// The current streak of turns without progress, and when it began.
    private var emptyTurns = (count: 0, since: 0)
    private var compactedChanges = 0

    init(_ number: Int, of run: Run) {
        machine = Machine(number: number, random: &kernel.random)
        if run.hasLyingDisks { machine.disk.settings.ignoresSyncsOf = [".wal"] }
        machine.syncTime = pick([50...200, 200...2_000, 2_000...20_000])
        self.run = run
    }

    var name: String { "n\(machine.number)" }
    var clientURL: String { "http://10.0.0.\(machine.number):\(Self.clientPort)" }
    var peerURL: String { "http://10.0.0.\(machine.number):\(Self.peerPort)" }
    var isRunning: Bool { process.end == nil }
    var isReady: Bool { has { $0.isReady && $0.leader != .none } }
    var isLeader: Bool { has { $0.isLeader } }

    /// Tests the member's state. Returns false if it isn't running.
    func has(_ property: (borrowing Member) -> Bool) -> Bool { read(property) ?? false }

    func read<Value>(_ value: (borrowing Member) -> Value) -> Value? {
        guard isRunning, let running else { return nil }
        return value(running.member)
    }

    /// Nil if the member does not run.
    var memory: ClientMemory? { isRunning ? running?.clientMemory : nil }

    /// The command line. Its limits are small, so a short run reaches snapshots and file purging.
    private var flags: [String] {
        [
            "--name=\(name)", "--data-dir=/data", "--listen-client-urls=\(clientURL)",
            "--advertise-client-urls=\(clientURL)", "--listen-peer-urls=\(peerURL)",
            "--initial-advertise-peer-urls=\(peerURL)", "--initial-cluster-state=\(joins ? "existing" : "new")",
            "--initial-cluster=" + run.servers.map { "\($0.name)=\($0.peerURL)" }.joined(separator: ","),
            "--snapshot-count=\(pick([20, 50]))", "--snapshot-catchup-entries=10", "--max-snapshots=2",
            "--max-wals=\(pick([1, 5]))",
            "--backend-batch-limit=\(pick([20, 10_000]))", "--max-request-bytes=300000", "--bcrypt-cost=4",
            "--watch-progress-notify-interval=500ms", "--enable-v2=\(run.hasV2)",
            "--max-client-memory-bytes=\(run.memoryBytes)", "--quota-backend-bytes=\(quota)",
        ] + run.optionalFlags
    }

    func start(with more: [String] = []) {
        let flags = flags + more
        running = nil
        expectedExitCodes = []
        emptyTurns = (0, 0)
        checkedIndex = nil
        run.starts += 1
        run.history.raft.forget(id)
        log.rewind()
        process = kernel.start(name, on: machine) { [self] in serve(flags) }
        process.observer = { [self] in observe($0) }
        run.count("starts")
    }

    /// The process's main function: starts the server, checks what it recovered, and runs it until it gets a signal.
    private func serve(_ flags: [String]) {
        var warnings: [String] = []
        guard case .start(let settings) = FlagParser.read(arguments: flags, environment: [], warnings: &warnings)
        else { fail("\(name) rejects its flags") }
        do throws(StartupError) {
            let server = try EtcdServer.start(settings, log: ServerLog(), with: .withV2API)
            if server.member.lastEntry < durable {
                fail(
                    .recoveryKeepsWhatWasSynced,
                    "\(name) has entry \(server.member.lastEntry), but \(durable) was durable")
            }
            running = server
            id = server.member.id
            raftBeforeTurn = DurabilityRules.PreviousState(server.member.raft)
            run.history.logs[id] = log

            // Run until shutdown, then check that no threads or sockets are left.
            let signal = server.run()
            let isAlone = kernel.poll(upTo: 10 * millisecond, every: millisecond) { process.threadCount == 1 }
            require(isAlone, "\(name) has stopped, but some of its threads still run")
            // A request to another member may be on its way. The end of the process closes it.
            require(
                process.sockets.allSatisfy { $0.remote?.port == Self.peerPort }, "\(name) has stopped with open sockets"
            )
            ThisProcess.terminate(bySignal: signal.rawValue)
        } catch {
            kernel.log("cannot start: \(error)")

            // Refusing to start is legitimate if a failed write looks like corruption, so the run ends as a pass.
            if hadWriteErrors, error.storageError?.recoveryRow?.findings == [.bytesChanged] {
                run.count("runs ended by a log that a failed write has damaged")
                run.report()
            }
            ThisProcess.exit(1)
        }
    }

    func checkExit() {
        guard case .exited(let code) = process.end, !expectedExitCodes.contains(code) else { return }
        fail(.correctMembersKeepRunning, "\(name) has exited with code \(code)")
    }

    // MARK: After each step

    /// Updates the history after each step, and checks that the event loop leaves slow disk work to other threads.
    private func observe(_ step: Step) {
        if case .after(.sync, let path) = step, path.hasSuffix(".wal") { log.read(path, on: machine.disk) }
        guard let running else { return }
        run.history.follow(running.member.raft)
        durable = running.member.raft.log.durable
        switch step {
        case .turn:
            loopThread = kernel.threadNumber
            check(running.member)
            checkTurn(running.member)
        case .before(.sync, let path):
            require(kernel.threadNumber != loopThread, "the event loop of \(name) waits for a sync of \(path)")
        case .unmapped: require(kernel.threadNumber != loopThread, "the event loop of \(name) frees a database")
        default: break
        }
        stepObserver?(step)
    }

    /// Checks the member's invariants at the end of a turn.
    private func check(_ member: borrowing Member) {
        do throws(Raft.Violation) {
            try member.raft.check()
            try run.history.raft.observe(member.raft)
        } catch { fail("\(error)") }
        run.history.checkDurability(
            of: member.raft, since: exchange(&raftBeforeTurn, with: DurabilityRules.PreviousState(member.raft))!)
        if let broken = member.violatedInvariant { fail("\(name) has \(broken)") }

        // Compare its data with the model, unless a job is still working on it.
        let nextCheck = checkedIndex.map { $0 + run.entriesBetweenChecks } ?? .zero
        if !member.isBusyWithJob, case let applied = member.applied, applied >= nextCheck {
            run.history.check(member.state, of: name, since: exchange(&checkedIndex, with: applied))
            run.history.checkMembers(in: member.state, of: name, after: applied)
        }
        if member.lastTurnWork > run.longestTurn {
            fail(.turnsAreShort, "a turn of \(name) did \(member.lastTurnWork) units of work")
        }
    }

    /// Checks that a turn used bounded resources. The byte limits are above those in WorkLimits.swift, because a step
    /// that has begun runs to completion, and peer traffic has its own budget. Allocations stand in for CPU time, which
    /// isn't simulated: rendering /metrics six times makes 100,000.
    private func checkTurn(_ member: borrowing Member) {
        let total = (input: process.traffic.input, output: process.traffic.output, allocations: process.allocations)
        let before = exchange(&beforeTurn, with: total)
        let input = total.input - before.input
        let output = total.output - before.output
        let allocations = total.allocations - before.allocations

        // Allow 40 MiB for what the client budget doesn't cover: the data, the log and the peer queues.
        require(process.bytesInUse < run.memoryBytes + (40 << 20), "\(name) uses \(process.bytesInUse) bytes of memory")
        if input > 1 << 20 || output > 8 << 20 || allocations > 250_000 {
            fail(
                .turnsAreShort,
                "a turn of \(name) read \(input) bytes, wrote \(output), and allocated \(allocations) times")
        }

        // Detect a busy loop: 3,000 turns within 100 ms with no progress. Compacting counts as progress, because with
        // the smallest slices it takes thousands of turns without any traffic.
        let hasCompacted = exchange(&compactedChanges, with: member.compactedChanges) != member.compactedChanges
        if input + output > 0 || hasCompacted || kernel.now - emptyTurns.since > 100 * millisecond {
            emptyTurns = (0, kernel.now)
        }
        emptyTurns.count += 1
        require(emptyTurns.count < 3_000, "the event loop of \(name) runs without a pause")
    }
}
