// EtcdServer.swift: connects the member to sockets, disks and timers. START HERE.
//
// The member (Sources/Member/Member) is a value that only computes: requests, timer ticks and reports from the disks go
// in, and effects come out, such as "append these entries" or "send this reply". This module is the shell around it.
// One event loop owns the member. It receives requests, passes them to the member and executes the effects. Two threads
// write and sync the files, and an expensive entry gets a thread of its own, so the loop waits for neither:
//
//     clients ==> HTTP/2 ==> gRPC --request--> +---------+ --persist--> LogThread  ==> wal/
//     clock   ==> timer  --------tick------->  |  Member | --pages----> PageThread ==> snap/db
//     disks   ==> mailbox -----durable------>  |         | --reply----> gRPC ==> HTTP/2 ==> clients
//     members ==> Peers   -----received----->  +---------+ --send-----> Peers ==> other members
//
// IN ONE TURN, the loop passes all input that has arrived to the member, which proposes the writes to Raft as one
// batch. The shell then executes the effects and flushes each connection once. Sixteen writes that arrive together
// share one append and one sync of the log.
//
// DURABILITY. The member emits the reply to a write only after the log thread has reported that the entry is synced,
// even in a cluster of one. Every acknowledged write therefore survives a crash or a fatal error (Shutdown.swift).
//
// RULES    EtcdServer-E1  effects are executed in order, in the turn that produced them or in the next.
//          EtcdServer-E2  bytes read from the mapped database file are not sent if the file has been truncated.
//          EtcdServer-E3  a reply is delivered at most once, and only to the call that it belongs to.
//          EtcdServer-E4  client connections are served only after the member has reported that it is ready.
// COST     a serializable read needs no task and no lock. Its encoded reply is copied once, into the HTTP/2 frame.
// IN ETCD    server/embed/etcd.go: Etcd.
// READ NEXT  Services/Services.swift, where the path of a put begins.
// SHOWN BY   ProcessTests; Tests/Processes/API (the same random calls to this server and to etcd)

internal import EtcdAPI
package import EventLoop
internal import Faults
internal import GRPC
package import HTTP
internal import Identifiers
package import Member
internal import Membership
package import Peers
package import ServerSettings

/// One member of a cluster with its disks and sockets. Use it only on the thread of its event loop.
///
/// The class itself has the member and the state of a turn (Turn.swift). All other state belongs to one of its parts. A
/// part that has input for the member calls `enter`, and then passes `output` to the member with that input.
package final class EtcdServer {
    package let settings: Settings
    package let log: ServerLog
    package let loop: EventLoop
    let trace: TraceOutputs
    package var metrics = Metrics()

    // MARK: The member and its turn

    package var member: Member
    /// The effects that the member has produced since the last turn ended.
    package var output = Member.Output()
    /// The effects that are being executed. They are separate from `output` because executing one can produce new ones.
    var inFlight = Member.Output()
    /// When the current turn began, on the monotonic clock.
    var turnBegan: UInt64 = 0
    /// The loop's time at the last input for the member. Nil unless the loop is going to call `finishTurn`.
    var enteredAt: UInt64?
    /// Replies sent in this turn, for the trace.
    var replied = (count: 0, bytes: 0)

    // MARK: Parts

    let disks: Disks
    let listeners: Listeners
    package let peers: Peers
    let grpc: GRPCServer
    /// Calls that are waiting for a reply from the member.
    var calls = Calls()
    /// The same for requests that the server makes itself (InternalCalls.swift).
    var ownCalls: [RequestID: InternalCall] = [:]
    /// The objects that serve streams, backups and large replies.
    package let handlers: Handlers
    let compatibility: Compatibility
    /// Nil until the member is ready.
    var v2Service: (any V2Service)?

    // These parts refer to the server, so `init` can create them only after everything else.

    package private(set) var logIns: LogIns!
    /// All traffic with other members: messages, snapshots and the pages of the peer port.
    private(set) var peerMessages: PeerMessages!
    private(set) var longReplies: LongReplies!
    private(set) var timers: Timers!
    private(set) var jobs: Jobs!
    private(set) var slowRequests: SlowRequests!
    package private(set) var shutdown: Shutdown!
    /// Nil without the flag `--enable-fault-injection`.
    private(set) var faultPage: FaultPage?

    init(
        _ parts: consuming StartedParts, _ tokens: LogIns.Kind, _ compatibility: Compatibility, settings: Settings,
        log: ServerLog, loop: EventLoop
    ) {
        self.settings = settings
        self.log = log
        self.loop = loop
        self.compatibility = compatibility
        trace = parts.trace
        disks = parts.disks
        listeners = parts.listeners
        peers = listeners.peers
        grpc = listeners.grpc
        handlers = Handlers(on: loop)
        member = parts.takeMember()

        logIns = LogIns(tokens, of: self)
        peerMessages = PeerMessages(of: self)
        longReplies = LongReplies(of: self)
        timers = Timers(of: self)
        jobs = Jobs(of: self)
        slowRequests = SlowRequests(of: self)
        shutdown = Shutdown(of: self)
        faultPage = peers.faults.map { FaultPage($0, of: self) }
    }

    /// Serves until the process receives a signal to stop, then waits until all data is on disk. Returns that signal.
    package func run() -> Signal {
        loop.run()
        return shutdown.finish()
    }

    /// The budget of all clients.
    package var clientMemory: ClientMemory { listeners.memory }

    /// Milliseconds of the loop's monotonic clock.
    package var now: Int64 { Int64(loop.now / 1_000_000) }

    /// Whether an injected fault prevents the member from doing anything.
    var isPaused: Bool { faultPage?.isPaused ?? false }

    /// The name of a member, or its ID if it has no name yet.
    func name(of peer: MemberID) -> String {
        let name = member.membership[peer]?.name ?? ""
        return name.isEmpty ? "\(peer)" : name
    }
}
