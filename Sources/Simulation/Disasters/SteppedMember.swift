// SteppedMember.swift: a member with the cheapest disk that can lose a write.
//
// The search starts thousands of clusters per second, so the disks are in memory (MemoryShell.swift). A write is
// durable at the end of its turn, unless the disk hangs. Then it waits, and a crash loses it.
//
// READ NEXT  VerifyingClient.swift

import Backend
import Bytes
import EtcdAPI
import Identifiers
import Member
import Membership
import MemoryShell
import Raft
import RaftMessages
import Simulation
import StateMachine
import Trace
import Watch

/// A message in flight.
struct Envelope {
    var message: Message
    /// Identifies the message in traces.
    var name: MessageName?
    /// The database that comes with a snapshot.
    var database: ByteSlice?
    /// How many messages were sent before it.
    var number = 0
}

final class SteppedMember {
    /// The database's page size and maximum size in bytes. A run only writes a few keys, so both can be tiny.
    private static let pageSize = 1024
    private static let databaseCapacity = 64 << 10
    /// The distance between the request ID seeds of consecutive boots, so that a restart doesn't reuse IDs.
    private static let requestSeedSpacing: UInt64 = 1 << 16

    let id: MemberID
    /// Nil when the member has stopped for good.
    private var shell: MemoryShell?
    let disks: MemoryDisks
    var diskHangs = false
    /// The messages that the cluster has not taken yet.
    var outbox: [Envelope] = []
    private var wasRemoved = false
    private var bootCount: UInt64 = 0
    private let options: Member.Options
    private let limits: Backend.Limits
    private let client: VerifyingClient
    private let trace: ClusterTrace?

    init(
        _ bootstrap: Bootstrap, options: Member.Options, limits: Backend.Limits, client: VerifyingClient,
        trace: ClusterTrace?
    ) {
        id = bootstrap.membership.ownID
        disks = MemoryDisks(bootstrap, pageSize: Self.pageSize, capacity: Self.databaseCapacity)
        self.options = options
        self.limits = limits
        self.client = client
        self.trace = trace
    }

    var role: Raft.Role? { shell?.member.raft.role }
    var term: Term { shell?.member.term ?? .zero }
    var committed: LogIndex { shell?.member.committed ?? .zero }
    var voters: [MemberID] { shell?.member.raft.configuration.voters.all ?? [] }
    var isVoter: Bool { voters.contains(id) }

    /// As in the server, a member does not accept the messages of one that it has removed.
    func accepts(_ message: Message) -> Bool {
        guard let membership = shell?.member.membership else { return false }
        return !membership.wasRemoved(message.from)
    }

    /// Records a fault in the trace.
    func traceFault(_ fault: TraceFault) { shell?.member.trace.emit(FaultInjected(fault)) }

    /// Captures the member's current state, leaving out the log entries up to `lastSetupIndex`.
    func state(after lastSetupIndex: LogIndex) -> MemberState {
        guard let shell else { return MemberState(wasRemoved: wasRemoved) }
        let raft = shell.member.raft

        // In runs with snapshots, a member saves one after every entry, so its snapshot has all of its current keys.
        let hasSnapshot = raft.log.base.index > lastSetupIndex
        return MemberState(
            role: raft.role,
            term: raft.term,
            vote: raft.vote,
            base: raft.log.base.index,
            snapshotKeys: hasSnapshot ? shell.member.storedWrites.map(\.key) : [],
            entries: raft.log.entries.filter { $0.index > lastSetupIndex },
            committed: raft.log.committed,
            durable: raft.log.durable,
            saved: shell.member.durableApplied,
            voters: raft.configuration.voters,
            revision: shell.member.revision,
            diskHangs: diskHangs,
            isCongested: shell.member.state.backend.isCongested)
    }

    // MARK: The process

    /// Starts from what is on the disk. If the member is running, it crashes first.
    func start(at now: Int) {
        traceFault(.crash)
        shell = nil
        diskHangs = false

        bootCount += 1
        let origin = TraceOrigin(member: id, epoch: BootEpoch(rawValue: bootCount))
        let tracer = trace.map { Tracer(to: TraceRecorder(origin, sink: $0)) } ?? .off
        let requestSeed = bootCount * Self.requestSeedSpacing
        do {
            shell = try MemoryShell(
                disks, id: id, options: options, limits: limits, requestSeed: requestSeed, trace: tracer
            ) { membership in
                // Otherwise the first leader would propose the version, with an entry that explains nothing.
                if membership.version == nil { try membership.apply(ClusterVersionSetRequest(ver: "3.5.0")) }
            }
        } catch {
            preconditionFailure("member \(id) cannot start: \(error)")
        }
        runTurn(at: now) { $0.start(into: &$1) }
    }

    // MARK: Turns

    /// Passes an input to the member, and then the results of all disk work that follows from it.
    func runTurn(at now: Int, _ input: (inout Member, inout Member.Output) -> Void) {
        guard let shell else { return }
        shell.member.advance(toMilliseconds: Int64(now), into: &shell.output)
        input(&shell.member, &shell.output)
        finishTurn(of: shell)

        while self.shell != nil, !diskHangs, !shell.backlog.isEmpty {
            do {
                try shell.finish([shell.backlog.removeFirst()])
            } catch {
                preconditionFailure("member \(id): \(error)")
            }
            finishTurn(of: shell)
        }
    }

    private func finishTurn(of shell: MemoryShell) {
        shell.finishJob()
        shell.member.finishTurn(into: &shell.output)

        var offers: [Member.Output.Offer] = []
        shell.execute { effect in
            switch effect {
            case .send(let message, _): outbox.append(Envelope(message: message))
            case .sendSnapshot(let offer): offers.append(offer)
            case .reply(let request, let offset, let count):
                client.receive(shell.output.bytes.view[offset..<(offset + count)], for: request)
            case .watch(_, let message): client.receiveEvents(message.takeWhole(), of: id)
            case .removed: wasRemoved = true
            // An error promises nothing, and the other effects are for operators.
            default: break
            }
        }

        for offer in offers { outbox.append(Envelope(message: offer.message, database: shell.database(for: offer))) }

        if wasRemoved { shell.member.trace.emit(MemberStopped.removal) }
        if wasRemoved || shell.member.hasFailed {
            self.shell = nil
            return
        }
        if shell.member.hasWork || shell.job != nil || !offers.isEmpty { finishTurn(of: shell) }
    }
}
