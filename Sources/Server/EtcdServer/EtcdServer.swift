// EtcdServer.swift: connects the member to sockets, disks and timers. START HERE.
//
// The member (Sources/Member) does no I/O. It takes requests, timer ticks and disk reports, and returns effects:
// instructions such as "append these entries" or "send this reply". This module is the shell, the I/O code that feeds
// the member and executes its effects. A single event loop owns the member, so that loop must never block. Two storage
// threads write and fsync the write-ahead log (WAL) and the database, and a third thread applies expensive entries:
//
//     clients ==> HTTP/2 ==> gRPC --request--> +---------+ --persist--> LogThread  ==> wal/
//     clock   ==> timer  --------tick------->  |  Member | --pages----> PageThread ==> snap/db
//     disks   ==> mailbox -----durable------>  |         | --reply----> gRPC ==> HTTP/2 ==> clients
//     members ==> Peers   -----received----->  +---------+ --send-----> Peers ==> other members
//
// The server works in turns, or event loop iterations. Each turn passes the input that has arrived to the member, which
// proposes the writes to Raft as one batch. The shell then executes the effects and flushes each connection once. This
// gives us group commit: sixteen writes that arrive together share one WAL append and one fsync.
//
// A write is acknowledged only after a quorum has fsynced its entry, even in a single-member cluster (Member-M2). Every
// acknowledged write therefore survives a crash or a fatal error (Shutdown.swift).
//
// Startup/ loads the member, Listeners/ opens its ports, and MainLoop/ runs the turns. Clients' requests arrive through
// GRPCServices/, JSONGateway/ or HTTPEndpoints/, and other members' messages through PeerTraffic/.
//
// RULES    EtcdServer-E1  effects are executed in order, in the turn that produced them or the next one.
//          EtcdServer-E2  bytes read from the memory-mapped database are never sent if the file has been truncated.
//          EtcdServer-E3  a reply is delivered at most once, and only to the call it belongs to.
//          EtcdServer-E4  client connections aren't served until the member reports that it's ready.
// COST     A serializable read needs no task or lock. Its encoded reply is copied once, into the HTTP/2 frame.
// IN ETCD    server/embed/etcd.go: Etcd.
// READ NEXT  GRPCServices/Services.swift. A put enters the server in UnaryService.swift, next to it.
// SHOWN BY   ProcessTests; Tests/Processes/API (sends the same random calls to this server and to etcd)

internal import EtcdAPI
package import EventLoop
internal import Faults
internal import Files
internal import GRPC
package import HTTP
internal import Identifiers
package import Member
internal import Membership
package import Peers
package import ServerSettings

/// A cluster member together with its disks and sockets. Use it only on its event loop's thread.
///
/// This class holds the member and the per-turn state (Turn.swift), and leaves everything else to its components. A
/// component with input for the member calls `prepareForInput` first, then calls the member with `output` to collect
/// the effects.
package final class EtcdServer {
    package let settings: Settings
    package let log: ServerLog
    package let loop: EventLoop
    let trace: TraceOutputs
    package var metrics = Metrics()

    // MARK: The member and its turn

    package var member: Member
    /// The member's effects that `executeBatch` hasn't picked up yet.
    package var output = Member.Output()
    /// The effects being executed. They're kept apart from `output` because executing one can produce more.
    var inFlight = Member.Output()
    /// When `prepareForInput` scheduled the current call to `executeBatch`, in monotonic nanoseconds. Used to report
    /// slow turns.
    var turnBegan: UInt64 = 0
    /// The value of `now` at the latest `prepareForInput`, or nil if no call to `executeBatch` is scheduled.
    var lastInputTime: Int64?
    /// Replies sent in this turn, for the trace.
    var replied = (count: 0, bytes: 0)

    // MARK: Components

    let disks: Disks
    let listeners: Listeners
    package let peers: Peers
    let grpc: GRPCServer
    /// Calls that are waiting for a reply from the member.
    var calls = PendingCalls()
    /// Pending requests that the server made itself (InternalCalls.swift).
    var internalCalls: [RequestID: InternalCall] = [:]
    /// The handlers for streams, backups and large replies.
    package let handlers: Handlers
    /// Starts the v2 API, which lives in another module.
    let compatibility: Compatibility
    /// Nil until the member is ready.
    var v2Service: (any V2Service)?

    // These components refer back to the server, so `init` has to create them last.

    package private(set) var authenticator: Authenticator!
    /// Handles all peer traffic: Raft messages, snapshots and the peer port's HTTP endpoints.
    private(set) var peerMessages: PeerMessages!
    private(set) var longReplies: LongReplies!
    private(set) var timers: Timers!
    private(set) var jobThread: JobThread!
    private(set) var latencyMonitor: LatencyMonitor!
    package private(set) var shutdown: Shutdown!
    /// Nil unless the server was started with `--enable-fault-injection`.
    private(set) var faultEndpoint: FaultEndpoint?

    init(
        _ components: consuming ServerComponents, _ tokens: Authenticator.Kind, _ compatibility: Compatibility,
        settings: Settings, log: ServerLog, loop: EventLoop
    ) {
        self.settings = settings
        self.log = log
        self.loop = loop
        self.compatibility = compatibility
        trace = components.trace
        disks = components.disks
        listeners = components.listeners
        peers = listeners.peers
        grpc = listeners.grpc
        handlers = Handlers(on: loop)
        member = components.takeMember()

        authenticator = Authenticator(tokens, of: self)
        peerMessages = PeerMessages(of: self)
        longReplies = LongReplies(of: self)
        timers = Timers(of: self)
        jobThread = JobThread(of: self)
        latencyMonitor = LatencyMonitor(of: self)
        shutdown = Shutdown(of: self)
        faultEndpoint = peers.faults.map { FaultEndpoint($0, of: self) }
    }

    /// Serves until a signal stops the server, waits for pending disk writes, and returns that signal.
    package func run() -> Signal {
        loop.run()
        return shutdown.finish()
    }

    /// The memory budget that all clients share.
    package var clientMemory: ClientMemory { listeners.memory }

    /// The member's clock, in milliseconds. We can't use the loop's, which stops while the machine is suspended: a
    /// leader would wake up believing that a quorum had just confirmed it, and renew leases that are long gone.
    package var now: Int64 { SystemClock.millisecondsSinceBoot }

    /// Whether fault injection has paused the member.
    var isPaused: Bool { faultEndpoint?.isPaused ?? false }

    /// The name of a member, or its ID if it has no name yet.
    func name(of peer: MemberID) -> String {
        let name = member.membership[peer]?.name ?? ""
        return name.isEmpty ? "\(peer)" : name
    }
}
