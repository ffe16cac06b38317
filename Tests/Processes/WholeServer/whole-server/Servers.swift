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

import Backend
import Bytes
import EtcdServer
import EventLoop
import Files
import HTTP
import Identifiers
import MVCC
import Member
import Membership
import Raft
import ServerSettings
import SimulatedKernel
import Simulation
import StateMachine
internal import V2Server

/// One member of the cluster, through all its restarts.
final class Server {
    static let clientPort = 2379
    static let peerPort = 2380
    /// How many revisions an automatic compaction keeps, or for how long.
    static let retention: Int64 = 20
    static let retentionTime = 2 * second

    let machine: Machine
    unowned let run: Run
    private(set) var process: Process!
    /// Nil until the process has read its files.
    private var running: EtcdServer?
    private(set) var id = MemberID.none
    /// Whether it joins a running cluster when its disk is empty.
    var joins = false
    /// The exit codes for which the operator has given it a reason.
    var expectedExitCodes: [Int32] = []
    /// A failed write can end at any byte of a record. The next start may be unable to tell that from damage.
    var hadWriteErrors = false
    /// Waits for a certain step (Failpoints.swift).
    var stepObserver: ((Step) -> Void)?
    /// The last entry that it believes to be on its disk.
    var durable = LogIndex.zero
    var log = SyncedLog()
    private var raftBeforeTurn: DurabilityRules.PreviousState!
    /// In bytes; 0 is the default.
    var quota = 0
    private var checkedIndex: LogIndex?
    private var loopThread = 0
    private var beforeTurn = (input: 0, output: 0, allocations: 0)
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

    /// False if the member does not run.
    func has(_ property: (borrowing Member) -> Bool) -> Bool { read(property) ?? false }

    func read<Value>(_ value: (borrowing Member) -> Value) -> Value? {
        guard isRunning, let running else { return nil }
        return value(running.member)
    }

    /// Nil if the member does not run.
    var memory: ClientMemory? { isRunning ? running?.clientMemory : nil }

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

    private func serve(_ flags: [String]) {
        var warnings: [String] = []
        guard case .start(let settings) = FlagParser.read(arguments: flags, environment: [], warnings: &warnings)
        else { fail("\(name) rejects its flags") }
        do {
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
            if hadWriteErrors, ByteSlice(utf8: "\(error)").occurrences(of: "(changed-bytes)") > 0 {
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

    private func check(_ member: borrowing Member) {
        do throws(Raft.Violation) {
            try member.raft.check()
            try run.history.raft.observe(member.raft)
        } catch { fail("\(error)") }
        run.history.checkDurability(
            of: member.raft, since: exchange(&raftBeforeTurn, with: DurabilityRules.PreviousState(member.raft))!)
        if let broken = member.violatedInvariant { fail("\(name) has \(broken)") }
        let nextCheck = checkedIndex.map { $0 + run.entriesBetweenChecks } ?? .zero
        if !member.isBusyWithJob, case let applied = member.applied, applied >= nextCheck {
            run.history.check(member.state, of: name, since: exchange(&checkedIndex, with: applied))
            run.history.checkMembers(in: member.state, of: name, after: applied)
        }
        if member.lastTurnWork > run.longestTurn {
            fail(.turnsAreShort, "a turn of \(name) did \(member.lastTurnWork) units of work")
        }
    }

    /// The limits for bytes are above those of WorkLimits.swift, because a step that has begun is completed, and
    /// members have their own. Allocations stand for CPU time, which the kernel does not simulate: a turn that
    /// renders /metrics six times makes 100,000.
    private func checkTurn(_ member: borrowing Member) {
        let total = (input: process.traffic.input, output: process.traffic.output, allocations: process.allocations)
        let before = exchange(&beforeTurn, with: total)
        let input = total.input - before.input
        let output = total.output - before.output
        let allocations = total.allocations - before.allocations
        // The data, the log and the queues for other members are not part of the budget.
        require(process.bytesInUse < run.memoryBytes + (40 << 20), "\(name) uses \(process.bytesInUse) bytes of memory")
        if input > 1 << 20 || output > 8 << 20 || allocations > 250_000 {
            fail(
                .turnsAreShort,
                "a turn of \(name) read \(input) bytes, wrote \(output), and allocated \(allocations) times")
        }
        // With the smallest slices, a compaction needs thousands of turns, in which no byte may move.
        let hasCompacted = exchange(&compactedChanges, with: member.compactedChanges) != member.compactedChanges
        if input + output > 0 || hasCompacted || kernel.now - emptyTurns.since > 100 * millisecond {
            emptyTurns = (0, kernel.now)
        }
        emptyTurns.count += 1
        require(emptyTurns.count < 3_000, "the event loop of \(name) runs without a pause")
    }
}
