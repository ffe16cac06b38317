// SteppedMember.swift: runs one real member inside a `SteppedCluster`.
//
// A `Member` does no I/O itself. It handles an input and returns effects, which is called a turn. This class carries
// out those effects: messages go to an outbox for the cluster, replies go to the client, and writes go to the disks.
//
// The disaster search starts thousands of clusters per second, so the disks are in memory (MemoryShell.swift), with the
// simplest fault model that can lose data. Writes normally complete right away. While the disk hangs they queue up
// instead, and a crash discards the queue, or tears it and keeps just the entries.
//
// READ NEXT  VerifyingClient.swift

import Apply
import Backend
import Bytes
import EtcdAPI
import Identifiers
import Member
import Membership
import MemoryShell
import Raft
import RaftMessages
import Simulator
import Trace
import Watch

/// A message in flight.
struct Envelope {
    var message: Message
    /// Identifies the message in traces.
    var name: MessageName?
    /// The database that comes with a snapshot.
    var database: ByteSlice?
    /// A cluster-wide sequence number, in the order the messages were sent.
    var number = 0
}

/// A member that can be crashed and restarted, and the disks that survive the crash.
final class SteppedMember {
    /// The database's page size and maximum size in bytes. A run only writes a few keys, so both can be tiny.
    private static let pageSize = 1024
    private static let databaseCapacity = 64 << 10
    /// The distance between the request ID seeds of consecutive boots, so that a restart doesn't reuse IDs.
    private static let requestSeedSpacing: UInt64 = 1 << 16

    let id: MemberID
    /// The running process. Nil before `start`, and once the member has been removed or has failed.
    private var shell: MemoryShell?
    let disks: MemoryDisks
    var diskHangs = false
    /// Sent messages that the cluster hasn't collected yet.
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

    /// Nil if the member has stopped.
    var role: Raft.Role? { shell?.member.raft.role }
    var term: Term { shell?.member.term ?? .zero }
    var committed: LogIndex { shell?.member.committed ?? .zero }
    var voters: [MemberID] { shell?.member.raft.configuration.voters.all ?? [] }
    var isVoter: Bool { voters.contains(id) }

    /// Whether the member can receive `message`. Like the real server, it refuses messages from removed members.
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
            lastSetupIndex: lastSetupIndex,
            entries: raft.log.entries.filter { $0.index > lastSetupIndex },
            committed: raft.log.committed,
            durable: raft.log.durable,
            saved: shell.member.durableApplied,
            voters: raft.configuration.voters,
            revision: shell.member.revision,
            diskHangs: diskHangs,
            isCongested: shell.member.state.backend.isCongested)
    }

    // MARK: Crashing and starting

    /// Writes the pending entries to the WAL without their hard state, which is what a torn write can leave.
    func writePendingEntries() {
        for case .log(var write) in shell?.backlog ?? [] {
            write.hardState = nil
            disks.write(write)
        }
    }

    /// Boots the member from its disks at time `now`, in milliseconds. If it's already running, it crashes first.
    func start(at now: Int) {
        // Dropping the shell discards the member's memory and its pending writes.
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
                // Preset the cluster version, or the first leader would clutter the log with an entry to set it.
                if membership.version == nil { try membership.apply(ClusterVersionSetRequest(ver: "3.5.0")) }
            }
        } catch {
            preconditionFailure("member \(id) cannot start: \(error)")
        }
        runTurn(at: now) { $0.start(into: &$1) }
    }

    // MARK: Turns

    /// Passes an input to the member and runs it until it's idle or waiting on a hung disk.
    func runTurn(at now: Int, _ input: (inout Member, inout Member.Output) -> Void) {
        guard let shell else { return }
        shell.member.advance(toMilliseconds: Int64(now), into: &shell.output)
        input(&shell.member, &shell.output)
        finishTurn(of: shell)

        // Complete the disk writes one at a time. Each completion can queue more writes, or stop the member.
        while self.shell != nil, !diskHangs, !shell.backlog.isEmpty {
            do {
                try shell.finish([shell.backlog.removeFirst()])
            } catch {
                preconditionFailure("member \(id): \(error)")
            }
            finishTurn(of: shell)
        }
    }

    /// Ends the turn and carries out its effects, repeating for as long as the member has more work.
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
            // The shell queues disk work itself, and an error reply gives the client no guarantee to check.
            default: break
            }
        }

        // Fetching a snapshot's database can add effects, so it has to wait until `execute` has cleared the output.
        for offer in offers { outbox.append(Envelope(message: offer.message, database: shell.database(for: offer))) }

        if wasRemoved { shell.member.trace.emit(MemberStopped.removal) }
        if wasRemoved || shell.member.hasFailed {
            self.shell = nil
            return
        }
        if shell.member.hasWork || shell.job != nil || !offers.isEmpty { finishTurn(of: shell) }
    }
}
