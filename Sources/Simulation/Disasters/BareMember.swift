// BareMember.swift: a member with the cheapest disk that can lose a write.
//
// The search starts thousands of clusters per second, which the files of the simulator (MemberShell.swift) would not
// allow. Here the log is an array and the database a block of memory. A write is durable at the end of its turn,
// unless the disk hangs. Then it waits, and a crash loses it.
//
// READ NEXT  TrustingClient.swift

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import Membership
import Raft
import RaftMessages
import Simulation
import StateMachine
import Trace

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

final class BareMember {
    let id: MemberID
    /// Nil when the member has stopped for good.
    private var member: Member?
    var diskHangs = false
    /// The messages that the cluster has not taken yet.
    var outbox: [Envelope] = []
    private var wasRemoved = false
    private var starts: UInt64 = 0
    private var output = Member.Output()
    private let options: Member.Options
    private let limits: Backend.Limits
    private let client: TrustingClient
    private let trace: ClusterTrace?

    // On the disk.
    private var hardState: HardState
    private var entries: [Entry]
    private var snapshot = Snapshot()
    private var database = DatabaseImage(BoltFile.newFile(pageSize: 1024))
    /// The database that came with the last snapshot from a leader.
    var receivedDatabase: ByteSlice?

    /// The work that the disk has not finished, in order.
    private var backlog: [DiskWork] = []

    private enum DiskWork {
        case log(Raft.Write)
        case pages(PageBatch)
        case save(Snapshot)
        case restore(Snapshot)
    }

    private struct DatabaseImage {
        let bytes = StableBytes(zeros: 64 << 10)
        var length: Int

        init(_ file: ByteSlice) {
            bytes.write(file.view, at: 0)
            length = file.count
        }
    }

    init(
        _ bootstrap: Bootstrap, options: Member.Options, limits: Backend.Limits, client: TrustingClient,
        trace: ClusterTrace?
    ) {
        (id, hardState, entries) = (bootstrap.membership.ownID, bootstrap.hardState, bootstrap.entries)
        (self.options, self.limits, self.client, self.trace) = (options, limits, client, trace)
    }

    static let cluster = ClusterID(rawValue: 0xC1)

    var role: Raft.Role? { member?.raft.role }
    var term: Term { member?.term ?? .zero }
    var committed: LogIndex { member?.committed ?? .zero }
    var voters: [MemberID] { member?.raft.configuration.voters.all ?? [] }
    var lastEntry: LogIndex { member?.lastEntry ?? .zero }

    /// As in the server, a member does not accept the messages of one that it has removed.
    func accepts(_ message: Message) -> Bool {
        guard let membership = member?.membership else { return false }
        return !membership.wasRemoved(message.from)
    }

    /// Records a fault in the trace.
    func note(_ fault: TraceFault) { member?.trace.emit(FaultInjected(fault)) }

    /// `start` is the last entry that the picture leaves out.
    func state(after start: LogIndex) -> MemberState {
        guard let raft = member?.raft else { return MemberState(wasRemoved: wasRemoved) }
        let isCongested = member?.state.backend.isCongested ?? false
        let keys = raft.log.base.index > start ? member?.keys ?? [] : []
        let saved = member?.durableApplied ?? .zero
        return MemberState(
            role: raft.role, term: raft.term, vote: raft.vote, base: raft.log.base.index, snapshotKeys: keys,
            entries: raft.log.entries.filter { $0.index > start }, committed: raft.log.committed,
            durable: raft.log.durable, saved: saved, voters: raft.configuration.voters,
            revision: member?.revision ?? .zero,
            diskHangs: diskHangs, isCongested: isCongested)
    }

    // MARK: The process

    /// Starts from what is on the disk. If the member is running, it crashes first.
    func start(at now: Int) {
        note(.crash)
        (backlog, diskHangs) = ([], false)
        member = nil
        starts += 1
        var memory = Raft.PersistentState()
        (memory.hardState, memory.snapshot) = (hardState, snapshot.metadata)
        (memory.applied, memory.confState) = (snapshot.metadata.index, snapshot.metadata.confState)
        memory.entries = entries.filter { $0.index > snapshot.metadata.index }
        let origin = TraceOrigin(member: id, epoch: BootEpoch(rawValue: starts))
        do {
            var membership =
                snapshot.data.isEmpty
                ? Membership(clusterID: Self.cluster, ownID: id)
                : try Membership(clusterID: Self.cluster, ownID: id, snapshot: snapshot.data.view)
            // Otherwise the first leader would propose the version, with an entry that explains nothing.
            if membership.version == nil { try membership.apply(ClusterVersionSetRequest(ver: "3.5.0")) }
            member = try Member(
                id: id, cluster: Self.cluster, options: options, memory: memory, backend: open(database),
                membership: membership, requestSeed: starts << 16,
                trace: trace.map { Tracer(to: TraceRecorder(origin, sink: $0)) } ?? .off)
        } catch { preconditionFailure("member \(id) cannot start: \(error)") }
        turn(at: now) { $0.start(into: &$1) }
    }

    private func retire() {
        member?.trace.emit(MemberStopped(reason: "removed from the cluster"))
        wasRemoved = true
        member = nil
    }

    private func open(_ image: DatabaseImage) throws -> Backend {
        try Backend(BoltFile(mapping: image.bytes.view, fileLength: image.length), limits: limits)
    }

    // MARK: Turns

    /// Passes an input to the member, and then the results of all disk work that follows from it.
    func turn(at now: Int, _ input: (inout Member, inout Member.Output) -> Void) {
        guard member != nil else { return }
        member!.advance(toMilliseconds: Int64(now), into: &output)
        input(&member!, &output)
        finishTurn()
        while member != nil, !diskHangs, !backlog.isEmpty {
            do { try perform(backlog.removeFirst()) } catch { preconditionFailure("member \(id): \(error)") }
            finishTurn()
        }
    }

    private func finishTurn() {
        member!.finishTurn(into: &output)
        var (hasFailed, offers) = (false, [Member.Output.Offer]())
        for effect in output.effects {
            switch effect {
            case .persist(let place): backlog.append(.log(output.raft.writes[place]))
            case .pages(let place): backlog.append(.pages(output.batches[place]))
            case .saveSnapshot(let place): backlog.append(.save(output.snapshots[place]))
            case .restore(let place): backlog.append(.restore(output.snapshots[place]))
            case .send(let place): outbox.append(Envelope(message: output.raft.messages[place]))
            case .sendSnapshot(let place): offers.append(output.offers[place])
            case .reply(let request, let from, let count):
                client.receive(output.bytes.view[from..<(from + count)], for: request)
            case .watch(_, let from, let count): client.receiveEvents(output.bytes.view[from..<(from + count)], of: id)
            case .removed: wasRemoved = true
            case .stop: hasFailed = true
            // An error promises nothing, and the other effects are for operators.
            default: break
            }
        }
        output.removeAll()
        for offer in offers { send(offer) }
        if wasRemoved { retire() }
        if hasFailed { member = nil }
        let hasWork = member?.hasWork ?? false
        if member != nil, hasWork || !offers.isEmpty { finishTurn() }
    }

    private func send(_ offer: Member.Output.Offer) {
        var copy = CopyStream(offer.version)
        var file = ByteBuffer(capacity: copy.byteCount)
        while let piece = copy.next(upTo: 1 << 20) { file.append(piece) }
        outbox.append(Envelope(message: offer.message, database: file.slice()))
        member!.unpin(offer.version)
        member!.snapshotReported(to: offer.message.to, delivered: true, into: &output)
    }

    // MARK: The disk

    private func perform(_ work: DiskWork) throws {
        switch work {
        case .log(let write):
            if let new = write.snapshot { (snapshot, entries) = (new, []) }
            if let first = write.entries.first { entries.removeAll { $0.index >= first.index } }
            entries += write.entries
            hardState = write.hardState ?? hardState
            if write.mustSync { member!.logDurable(write.ticket, into: &output) }
        case .pages(let batch):
            database.length = batch.fileLength ?? database.length
            for page in batch.pages { database.bytes.write(page.bytes, at: page.offset) }
            database.bytes.write(batch.meta.view, at: batch.metaOffset)
            member!.pagesDurable(batch.transaction, into: &output)
        case .save(let own):
            snapshot = own
            member!.snapshotStored(own.metadata.index, into: &output)
        case .restore(let new):
            guard let file = receivedDatabase, let restorer = member?.restorer else { return }
            let image = DatabaseImage(file)
            let state = try restorer.restore(open(image), new)
            member!.adopt(state, into: &output)
            database = image
        }
    }
}

extension Member {
    /// All keys that were ever written. A member that saves snapshots here saves one after each entry.
    fileprivate var keys: [String] {
        var keys: [String] = []
        do {
            var history = try History(of: state.backend, from: KeyRevision(main: .zero, sub: 0))
            while history.isValid {
                keys.append(try history.pair().key.lossyText)
                try history.next()
            }
        } catch { preconditionFailure("the keys of member \(id) cannot be read: \(error)") }
        return keys
    }
}
