// RecordedNode.swift: a fake member that emits the same trace events as a real one, with a clock set by the test.
//
// The diagrams of a write, a read and the keys need events with exact times. This fake has no log, store or sockets.
// It emits the events of a real member in the same order and with the same causes, and each step takes as long as the
// test wants. The traces of real members are drawn in test_cluster_pictures.py and in the simulator's scenarios.

import Bytes
import Identifiers
import JSON
import Trace
import TraceModel

/// A member that only emits events.
final class RecordedNode {
    let id: MemberID
    let memory: MemoryTraceSink
    let tracer: Tracer
    private let clock: Clock
    private(set) var index: UInt64 = 4
    private(set) var revision: Int64 = 1
    private var ticket: UInt64 = 10
    private var compacted: Int64 = 0
    private var batch: UInt64 = 0
    /// The version, generation and creation revision of each key.
    private var keys: [String: (version: Int, generation: Int, create: Int64, exists: Bool)] = [:]
    /// The records in the store's file.
    private var records: [(key: String, main: Int64, sub: Int, isDelete: Bool)] = []

    /// A clock that the test moves, in microseconds since the start.
    final class Clock {
        var now: UInt64 = 0
        /// The difference between this member's wall clock and the true time.
        var skew: Int64 = 0
    }

    /// `keys` is the number of keys in the store's file at the start.
    init(_ id: MemberID, name: String, clock: Clock, skew: Int64 = 0, keys: Int = 0) {
        self.id = id
        self.clock = clock
        memory = MemoryTraceSink {
            TraceTime(
                monotonic: clock.now &+ UInt64(bitPattern: 7_000_000 + skew / 1000),
                wall: 1_795_169_656_000_000_000 + Int64(clock.now) + skew)
        }
        tracer = Tracer(to: TraceRecorder(TraceOrigin(member: id, epoch: BootEpoch(rawValue: 1)), sink: memory))
        tracer.emit(MemberStarted(name: name, cluster: 0xc1, version: "3.5.21"))
        tracer.emit(StoreRestored(revision: 1, compacted: 0, keys: keys, revisions: keys))
    }

    func wait(_ microseconds: UInt64) { clock.now += microseconds * 1000 }

    private func key(_ text: String) -> TraceBytes { TraceBytes(ByteSlice(utf8: text)) }

    // MARK: - Writes

    /// A key and its new value, or nil to delete it.
    typealias Change = (key: String, value: String?)

    /// A complete write, from its arrival to its response. `disk` is the duration of the sync in microseconds.
    @discardableResult
    func write(_ method: TraceMethod, _ changes: [Change], disk: UInt64 = 1400) -> EventSequence {
        let name = propose(method, changes)
        sync(disk)
        apply(method, changes, name)
        return name
    }

    private var proposed = EventSequence.none

    /// The first part of a write, up to the request to write the log.
    func propose(_ method: TraceMethod, _ changes: [Change], at requested: Int64 = 0) -> EventSequence {
        index += 1
        ticket += 1
        let name = tracer.emit(
            RequestReceived(
                method: method, call: UInt64(index), key: changes.first.map { key($0.key) } ?? TraceBytes(),
                revision: .init(rawValue: requested), sizeBytes: 25))
        tracer.cause = name
        wait(14)
        tracer.emit(
            EntriesAppended(
                first: .init(rawValue: index), last: .init(rawValue: index),
                entries: [TraceEntry(term: 2, kind: .normal, sizeBytes: 30)]))
        proposed = tracer.emit(
            RequestProposed(
                request: name, id: 0x8e9e_0000_0000_0000 + index, index: .init(rawValue: index), term: 2, sizeBytes: 30)
        )
        tracer.cause = .none
        wait(6)
        tracer.emit(
            WriteIssued(
                ticket: ticket, term: 2, vote: id, commit: .init(rawValue: index - 1), first: .init(rawValue: index),
                last: .init(rawValue: index), snapshot: 0, mustSync: true))
        return name
    }

    /// The log becomes durable. Unless `commits` is false, the entry is committed, because this member is the only
    /// voter.
    func sync(_ disk: UInt64, commits: Bool = true) {
        wait(disk + 35)
        tracer.cause = tracer.emit(
            LogSynced(
                index: .init(rawValue: index), term: 2, sizeBytes: 96, ticket: ticket, records: 1,
                nanoseconds: disk * 1000))
        tracer.emit(WriteDurable(ticket: ticket, index: .init(rawValue: index)))
        if commits { commit() }
    }

    func commit() {
        wait(3)
        tracer.emit(CommitAdvanced(commit: .init(rawValue: index), term: 2))
        tracer.emit(ApplyIssued(first: .init(rawValue: index), last: .init(rawValue: index)))
    }

    /// The entry is applied, and the response is sent.
    func apply(_ method: TraceMethod, _ changes: [Change], _ name: EventSequence) {
        if !changes.isEmpty { revision += 1 }
        if method == .txn {
            tracer.emit(
                ComparisonEvaluated(
                    key: "x", rangeEnd: "", property: .version, relation: .less, wanted: TraceOperand(number: 9),
                    exists: true, actual: TraceOperand(number: 1), holds: true))
            tracer.emit(TxnDecided(compares: 1, succeeded: true, operations: changes.count))
        }
        for (sub, change) in changes.enumerated() {
            wait(4)
            write(change, sub)
        }
        let applied = tracer.emit(
            EntryApplied(
                index: .init(rawValue: index), term: 2, id: 0x8e9e_0000_0000_0000 + index, method: method,
                revision: .init(rawValue: revision)), because: proposed)
        tracer.emit(EntriesApplied(applied: .init(rawValue: index)))
        wait(2)
        tracer.emit(
            RequestCompleted(request: name, revision: .init(rawValue: revision), code: 0, sizeBytes: 28),
            because: applied)
        for stream in 0..<watchers {
            tracer.emit(
                WatchEventsSent(
                    stream: UInt64(stream), watcher: 0, revision: .init(rawValue: revision), events: changes.count,
                    sizeBytes: 60, fragment: false))
        }
        tracer.cause = .none
        wait(9)
        tracer.emit(ResponsesSent(responses: 1 + watchers, sizeBytes: 80))
    }

    /// A transaction and a put that are committed and applied together.
    func writeTogether(txn: [Change], put: [Change]) {
        let names = (propose(.txn, txn), propose(.put, put))
        sync(900, commits: false)
        tracer.emit(CommitAdvanced(commit: .init(rawValue: index), term: 2))
        tracer.emit(ApplyIssued(first: .init(rawValue: index - 1), last: .init(rawValue: index)))
        index -= 1
        apply(.txn, txn, names.0)
        index += 1
        apply(.put, put, names.1)
    }

    /// How many watchers receive each write.
    var watchers = 0

    /// A write that is rejected before it is proposed.
    func reject(_ text: String, _ why: String) {
        let name = tracer.emit(RequestReceived(method: .put, call: 9, key: key(text), sizeBytes: 25))
        wait(11)
        tracer.emit(RequestRejected(request: name, code: 8, why: why), because: name)
        tracer.emit(ResponsesSent(responses: 1, sizeBytes: 70))
    }

    /// A client watches a key, starting at a revision.
    func watch(_ text: String, from start: Int64) {
        tracer.emit(
            WatcherCreated(
                stream: 1, watcher: 0, key: key(text), rangeEnd: TraceBytes(), start: .init(rawValue: start),
                synced: false))
        tracer.emit(
            WatchEventsSent(
                stream: 1, watcher: 0, revision: .init(rawValue: revision), events: 1, sizeBytes: 60, fragment: false))
    }

    private func write(_ change: Change, _ sub: Int) {
        var known = keys[change.key] ?? (0, 0, 0, false)
        var event = RevisionWritten()
        event.key = key(change.key)
        event.main = .init(rawValue: revision)
        event.sub = sub
        if let value = change.value {
            if !known.exists { known = (0, known.generation + 1, revision, true) }
            known.version += 1
            event.value = TraceBytes(ByteSlice(utf8: value).prefix(min(32, value.utf8.count)))
            event.valueBytes = value.utf8.count
            event.version = known.version
            event.create = .init(rawValue: known.create)
        } else {
            event.change = .delete
            known.exists = false
        }
        event.generation = known.generation
        keys[change.key] = known
        records.append((change.key, revision, sub, change.value == nil))
        tracer.emit(event)
    }

    /// The backend writes its batch of pages and syncs it.
    func commitPages() {
        wait(80_000)
        batch += 1
        let issued = tracer.emit(
            PagesIssued(
                transaction: batch, applied: .init(rawValue: index), pages: 5, sizeBytes: 24_576, why: .interval))
        wait(3_100)
        tracer.emit(PagesDurable(transaction: batch, sizeBytes: 24_576, nanoseconds: 3_020_000), because: issued)
    }

    func compact(_ at: Int64) {
        let name = propose(.compact, [], at: at)
        sync(900)
        let scheduled = tracer.emit(
            CompactionScheduled(
                revision: .init(rawValue: at), before: .init(rawValue: compacted), current: .init(rawValue: revision)))
        compacted = at
        apply(.compact, [], name)
        let newest = Dictionary(grouping: records.filter { $0.main <= at }, by: \.key).mapValues {
            $0.map(\.main).max() ?? 0
        }
        let gone = records.filter { $0.main <= at && ($0.main < newest[$0.key] ?? 0 || ($0.isDelete && $0.main < at)) }
        tracer.emit(CompactionIndexDone(revision: .init(rawValue: at), keys: keys.count, kept: 3), because: scheduled)
        tracer.emit(
            CompactionStep(
                revision: .init(rawValue: at), examined: records.count,
                removed: gone.map { TraceRevision(main: .init(rawValue: $0.main), sub: $0.sub) }), because: scheduled)
        tracer.emit(CompactionDone(revision: .init(rawValue: at), removed: gone.count), because: scheduled)
        records.removeAll { record in gone.contains { $0.main == record.main && $0.sub == record.sub } }
    }

    // MARK: - Reads

    /// A read. `isThere` tells whether the key exists. If the read arrives before `behind` committed entries are
    /// applied, it waits for them.
    @discardableResult
    func read(
        _ text: String, at requested: Int64 = 0, serializable: Bool = false, isThere: Bool = true, behind: UInt64 = 0
    ) -> EventSequence {
        let name = tracer.emit(
            RequestReceived(
                method: .range, call: 0, key: key(text), revision: .init(rawValue: requested),
                serializable: serializable,
                sizeBytes: 5))
        tracer.cause = name
        wait(2)
        if requested != 0, requested < compacted || requested > revision {
            let why =
                requested < compacted
                ? "etcdserver: mvcc: required revision has been compacted"
                : "etcdserver: mvcc: required revision is a future revision"
            tracer.emit(RequestRejected(request: name, code: 11, why: why))
            tracer.cause = .none
            tracer.emit(ResponsesSent(responses: 1, sizeBytes: 90))
            return name
        }
        if !serializable { queue(name, behind: behind) }
        let at = requested == 0 ? revision : requested
        wait(3)
        tracer.emit(
            RangeEvaluated(
                key: key(text), rangeEnd: TraceBytes(), revision: .init(rawValue: at), found: isThere ? 1 : 0,
                returned: isThere ? 1 : 0))
        tracer.emit(RequestCompleted(request: name, revision: .init(rawValue: revision), code: 0, sizeBytes: 44))
        tracer.cause = .none
        wait(6)
        tracer.emit(ResponsesSent(responses: 1, sizeBytes: 90))
        return name
    }

    private var reads: UInt64 = 0

    private func queue(_ name: EventSequence, behind: UInt64) {
        reads += 1
        let queued = tracer.emit(ReadQueued(request: name, batch: reads, applied: .init(rawValue: index - behind)))
        wait(5)
        let requested = tracer.emit(ReadIndexRequested(batch: reads, reads: 3), because: [queued])
        onReadIndexRequest?()
        let known = tracer.emit(
            ReadIndexKnown(batch: reads, index: .init(rawValue: index), applied: .init(rawValue: index - behind)),
            because: requested)
        tracer.cause = known
        if behind > 0 {
            wait(800)
            tracer.emit(EntriesApplied(applied: .init(rawValue: index)))
        }
    }

    /// Called between the request for a read index and the response, to exchange messages in a cluster.
    var onReadIndexRequest: (() -> Void)?
}

extension CausalHistory {
    /// The merged history of several fake members.
    static func of(_ nodes: [RecordedNode]) -> CausalHistory {
        var loader = HistoryLoader()
        loader.isComplete = true
        for node in nodes { for record in node.memory.records { loader.add(record) } }
        return loader.finish()
    }
}
