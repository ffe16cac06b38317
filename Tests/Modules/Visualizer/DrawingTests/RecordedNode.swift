// RecordedNode.swift: a fake member that emits the same trace events as a real one, with a clock set by the test.
//
// The diagrams of a write, a read and the keys need events with exact times. This fake has no log, store or sockets.
// It emits the events of a real member in the same order and with the same causes, and each step takes as long as the
// test wants. The traces of real members are drawn in test_cluster_pictures.py and in the simulator's scenarios.
//
// Everything happens in term 2. The byte sizes and the short waits between steps are made up, but the golden files
// depend on them.

import Bytes
import History
import Identifiers
import JSON
import Trace

/// A member that only emits events.
final class RecordedNode {
    /// Arbitrary readings of the two clocks at the start of a test, in nanoseconds.
    private static let monotonicStart: Int64 = 7_000_000
    private static let wallStart: Int64 = 1_795_169_656_000_000_000
    /// A proposal's ID is this plus its log index.
    private static let proposalIDBase: UInt64 = 0x8e9e_0000_0000_0000

    let id: MemberID
    /// Collects the emitted events.
    let memory: MemoryTraceSink
    let tracer: Tracer
    private let clock: Clock
    /// The index of the last Raft log entry.
    private(set) var index: UInt64 = 4
    private(set) var revision: Int64 = 1
    /// Identifies the latest WAL write.
    private var ticket: UInt64 = 10
    private var compacted: Int64 = 0
    /// The number of backend transactions committed so far.
    private var transaction: UInt64 = 0
    /// The version, generation and creation revision of each key.
    private var keys: [String: (version: Int, generation: Int, create: Int64, exists: Bool)] = [:]
    /// The records in the store's file.
    private var records: [(key: String, main: Int64, sub: Int, isDelete: Bool)] = []
    /// Every change so far, in which reads look up their values.
    private var writes: [RevisionWritten] = []

    /// The true time, which a test's members share and advance.
    final class Clock {
        /// Nanoseconds since the start of the test.
        var now: UInt64 = 0
    }

    /// `skew` is how far this member's wall clock is ahead, in nanoseconds. `keys` is the number of keys that the store
    /// already has.
    init(_ id: MemberID, name: String, clock: Clock, skew: Int64 = 0, keys: Int = 0) {
        self.id = id
        self.clock = clock
        memory = MemoryTraceSink {
            TraceTime(
                monotonic: clock.now &+ UInt64(bitPattern: RecordedNode.monotonicStart + skew / 1000),
                wall: RecordedNode.wallStart + Int64(clock.now) + skew)
        }
        tracer = Tracer(to: TraceRecorder(TraceOrigin(member: id, epoch: BootEpoch(rawValue: 1)), sink: memory))
        tracer.emit(MemberStarted(name: name, cluster: 0xc1, version: "3.5.21"))
        tracer.emit(StoreRestored(revision: 1, compacted: 0, keys: keys, revisions: keys))
    }

    /// Advances the shared clock.
    func wait(_ microseconds: UInt64) { clock.now += microseconds * 1000 }

    private func key(_ keyName: String) -> TraceBytes { TraceBytes(ByteSlice(utf8: keyName)) }

    // MARK: - Writes

    /// A key and its new value, or nil to delete it.
    typealias Change = (key: String, value: String?)

    /// Emits a complete write, from its arrival to its response. Returns the arrival event, which identifies the
    /// request.
    @discardableResult
    func write(_ method: TraceMethod, _ changes: [Change], fsyncMicroseconds: UInt64 = 1400) -> EventSequence {
        let request = propose(method, changes)
        sync(fsyncMicroseconds)
        apply(method, changes, request)
        return request
    }

    /// The latest proposal's event, which is the cause of applying its entry.
    private var proposed = EventSequence.none

    /// Emits the first part of a write, up to issuing the WAL write. Returns the arrival event.
    func propose(_ method: TraceMethod, _ changes: [Change], at requested: Int64 = 0) -> EventSequence {
        index += 1
        ticket += 1
        let request = tracer.emit(
            RequestReceived(
                method: method, call: UInt64(index), key: changes.first.map { key($0.key) } ?? TraceBytes(),
                revision: .init(rawValue: requested), sizeBytes: 25))
        tracer.cause = request
        wait(14)
        tracer.emit(
            EntriesAppended(
                first: .init(rawValue: index), last: .init(rawValue: index),
                entries: [TraceEntry(term: 2, kind: .normal, sizeBytes: 30)]))
        proposed = tracer.emit(
            RequestProposed(
                request: request, id: Self.proposalIDBase + index, index: .init(rawValue: index), term: 2, sizeBytes: 30
            )
        )
        tracer.cause = .none
        wait(6)
        tracer.emit(
            WriteIssued(
                ticket: ticket, term: 2, vote: id, commit: .init(rawValue: index - 1), first: .init(rawValue: index),
                last: .init(rawValue: index), snapshot: 0, mustSync: true))
        return request
    }

    /// Finishes the WAL's fsync. By default this also commits the entry, as in a single-member cluster.
    func sync(_ fsyncMicroseconds: UInt64, commits: Bool = true) {
        wait(fsyncMicroseconds + 35)
        tracer.cause = tracer.emit(
            LogSynced(
                index: .init(rawValue: index), term: 2, sizeBytes: 96, ticket: ticket, records: 1,
                nanoseconds: fsyncMicroseconds * 1000))
        tracer.emit(WriteDurable(ticket: ticket, index: .init(rawValue: index)))
        if commits { commit() }
    }

    /// Commits the last entry and issues it for applying.
    func commit() {
        wait(3)
        tracer.emit(CommitAdvanced(commit: .init(rawValue: index), term: 2))
        tracer.emit(ApplyIssued(first: .init(rawValue: index), last: .init(rawValue: index)))
    }

    /// The entry is applied, and the response is sent.
    func apply(_ method: TraceMethod, _ changes: [Change], _ request: EventSequence) {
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
                index: .init(rawValue: index), term: 2, id: Self.proposalIDBase + index, method: method,
                revision: .init(rawValue: revision)), because: proposed)
        tracer.emit(EntriesApplied(applied: .init(rawValue: index)))
        wait(2)
        tracer.emit(
            RequestCompleted(request: request, revision: .init(rawValue: revision), code: 0, sizeBytes: 28),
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
        let requests = (propose(.txn, txn), propose(.put, put))
        sync(900, commits: false)
        tracer.emit(CommitAdvanced(commit: .init(rawValue: index), term: 2))
        tracer.emit(ApplyIssued(first: .init(rawValue: index - 1), last: .init(rawValue: index)))

        // `apply` works on the entry at `index`, so step back for the first of the two.
        index -= 1
        apply(.txn, txn, requests.0)
        index += 1
        apply(.put, put, requests.1)
    }

    /// How many watchers receive each write.
    var watchers = 0

    /// Emits a put that is rejected with gRPC status 8 (resource exhausted) before it's proposed.
    func reject(_ keyName: String, _ why: String) {
        let request = tracer.emit(RequestReceived(method: .put, call: 9, key: key(keyName), sizeBytes: 25))
        wait(11)
        tracer.emit(RequestRejected(request: request, code: 8, why: why), because: request)
        tracer.emit(ResponsesSent(responses: 1, sizeBytes: 70))
    }

    /// A client watches a key, starting at a revision.
    func watch(_ keyName: String, from start: Int64) {
        tracer.emit(
            WatcherCreated(
                stream: 1, watcher: 0, key: key(keyName), rangeEnd: TraceBytes(), start: .init(rawValue: start),
                synced: false))
        tracer.emit(
            WatchEventsSent(
                stream: 1, watcher: 0, revision: .init(rawValue: revision), events: 1, sizeBytes: 60, fragment: false))
    }

    /// Stores one change at sub-revision `sub` of the current revision.
    private func write(_ change: Change, _ sub: Int) {
        var state = keys[change.key] ?? (version: 0, generation: 0, create: 0, exists: false)
        var event = RevisionWritten()
        event.key = key(change.key)
        event.main = .init(rawValue: revision)
        event.sub = sub
        if let value = change.value {
            // Creating a key, or recreating a deleted one, starts a new generation.
            if !state.exists { state = (version: 0, generation: state.generation + 1, create: revision, exists: true) }
            state.version += 1

            // The event carries only the start of the value, plus its full length.
            event.value = TraceBytes(ByteSlice(utf8: value).prefix(min(32, value.utf8.count)))
            event.valueBytes = value.utf8.count
            event.version = state.version
            event.create = .init(rawValue: state.create)
        } else {
            event.change = .delete
            state.exists = false
        }
        event.generation = state.generation
        keys[change.key] = state
        records.append((change.key, revision, sub, change.value == nil))
        writes.append(event)
        tracer.emit(event)
    }

    /// The backend writes its batch of pages and syncs it.
    func commitPages() {
        wait(80_000)
        transaction += 1
        let issued = tracer.emit(
            PagesIssued(
                transaction: transaction, applied: .init(rawValue: index), pages: 5, sizeBytes: 24_576, why: .interval))
        wait(3_100)
        tracer.emit(PagesDurable(transaction: transaction, sizeBytes: 24_576, nanoseconds: 3_020_000), because: issued)
    }

    /// Emits a compaction request, followed by the work that removes the old records.
    func compact(_ target: Int64) {
        let request = propose(.compact, [], at: target)
        sync(900)
        let scheduled = tracer.emit(
            CompactionScheduled(
                revision: .init(rawValue: target), before: .init(rawValue: compacted),
                current: .init(rawValue: revision)))
        compacted = target
        apply(.compact, [], request)

        // Of the records up to the target revision, each key keeps only its newest. Even that one is removed if it's a
        // tombstone from before the target.
        let newest = Dictionary(grouping: records.filter { $0.main <= target }, by: \.key).mapValues {
            $0.map(\.main).max() ?? 0
        }
        let removed = records.filter {
            $0.main <= target && ($0.main < newest[$0.key] ?? 0 || ($0.isDelete && $0.main < target))
        }
        tracer.emit(
            CompactionIndexDone(revision: .init(rawValue: target), keys: keys.count, kept: 3), because: scheduled)
        tracer.emit(
            CompactionStep(
                revision: .init(rawValue: target), examined: records.count,
                removed: removed.map { TraceRevision(main: .init(rawValue: $0.main), sub: $0.sub) }), because: scheduled
        )
        tracer.emit(CompactionDone(revision: .init(rawValue: target), removed: removed.count), because: scheduled)
        records.removeAll { record in removed.contains { $0.main == record.main && $0.sub == record.sub } }
    }

    // MARK: - Reads

    /// A read. `keyExists` tells whether the key exists. If the read arrives before `behind` committed entries are
    /// applied, it waits for them.
    @discardableResult
    func read(
        _ keyName: String, at requested: Int64 = 0, serializable: Bool = false, keyExists: Bool = true,
        behind: UInt64 = 0
    ) -> EventSequence {
        let request = tracer.emit(
            RequestReceived(
                method: .range, call: 0, key: key(keyName), revision: .init(rawValue: requested),
                serializable: serializable,
                sizeBytes: 5))
        tracer.cause = request
        wait(2)

        // Revision 0 means the latest. One that the store doesn't have fails with gRPC status 11 (out of range).
        if requested != 0, requested < compacted || requested > revision {
            let why =
                requested < compacted
                ? "etcdserver: mvcc: required revision has been compacted"
                : "etcdserver: mvcc: required revision is a future revision"
            tracer.emit(RequestRejected(request: request, code: 11, why: why))
            tracer.cause = .none
            tracer.emit(ResponsesSent(responses: 1, sizeBytes: 90))
            return request
        }
        if !serializable { waitForReadIndex(request, behind: behind) }
        let target = requested == 0 ? revision : requested
        let written = writes.last { keyExists && $0.key == key(keyName) && $0.main.rawValue <= target }
        wait(3)
        tracer.emit(
            RangeEvaluated(
                key: key(keyName), rangeEnd: TraceBytes(), revision: .init(rawValue: target), found: keyExists ? 1 : 0,
                returned: keyExists ? 1 : 0, values: written.map { [$0.storedValue] } ?? []))
        tracer.emit(RequestCompleted(request: request, revision: .init(rawValue: revision), code: 0, sizeBytes: 44))
        tracer.cause = .none
        wait(6)
        tracer.emit(ResponsesSent(responses: 1, sizeBytes: 90))
        return request
    }

    /// The number of ReadIndex batches so far.
    private var readBatch: UInt64 = 0

    /// Emits the ReadIndex steps of a linearizable read, and waits for the last `behind` entries to be applied.
    private func waitForReadIndex(_ request: EventSequence, behind: UInt64) {
        readBatch += 1
        let queued = tracer.emit(
            ReadQueued(request: request, batch: readBatch, applied: .init(rawValue: index - behind)))
        wait(5)
        let requested = tracer.emit(ReadIndexRequested(batch: readBatch, reads: 3), because: [queued])
        let indexKnown = tracer.emit(
            ReadIndexKnown(batch: readBatch, index: .init(rawValue: index), applied: .init(rawValue: index - behind)),
            because: requested)
        tracer.cause = indexKnown
        if behind > 0 {
            wait(800)
            tracer.emit(EntriesApplied(applied: .init(rawValue: index)))
        }
    }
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
