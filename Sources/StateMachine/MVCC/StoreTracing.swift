// StoreTracing.swift: the trace events of the store.
//
//     get       range-evaluated                       the range, and how many keys were found
//     write     txn-decided, revision-written         one event for each change; comparisons: TxnTracing.swift
//     compact   compaction-scheduled -> -index-done -> -step ... -> -done, each caused by the first
//     start     store-restored          hash   hash-computed
//
// Without a listener, these events cost one branch: callers check `trace.isOn` first.
//
// READ NEXT  StoreError.swift: the errors of this module.

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import Trace

extension Store {
    /// How many changes of a key are examined to determine its generation. A frequently updated key can have
    /// millions of changes, and examining just 1,000 of them would double the cost of a put.
    private static let historyLimit = 8

    /// Reports one change. This function is `mutating` although it changes nothing: otherwise the call would copy
    /// the store to the stack, which costs as much as everything else here.
    @inline(never)
    mutating func report(_ change: Change, created: Int64, version: Int64, value: ByteView) {
        trace.emit(
            RevisionWrittenOf(
                key: index.key(change.row), change: change.isDelete ? .delete : .put,
                main: change.revision.main, sub: Int(change.revision.sub), create: Revision(rawValue: created),
                version: Int(version), generation: generation(of: change.row),
                lease: change.lease, value: value.prefix(min(value.count, 32)), valueBytes: value.count))
    }

    /// Reports the put whose pair is in `scratch`. The value of the request may be gone, because with `ignore_value` it
    /// was a view of a page that the write has moved. In the pair, only the lease follows the value.
    @inline(__always)
    mutating func reportPut(_ change: Change, created: Int64, version: Int64, valueBytes: Int) {
        let leaseBytes = change.lease == .none ? 0 : 1 + varintSize(UInt64(bitPattern: change.lease.rawValue))
        let end = scratch.count - leaseBytes
        report(change, created: created, version: version, value: scratch.view[(end - valueBytes)..<end])
    }

    /// The generation of the key that a change belongs to; 0 if it would take too long to determine.
    @inline(__always)
    private func generation(of row: UInt32) -> Int {
        index.table.generation(of: row, limit: Self.historyLimit, compacted: compacted.rawValue)
    }

    @inline(never)
    func report(_ progress: RangeProgress, _ plan: RangePlan) {
        let end: ByteView =
            switch plan.end {
            case .point: ByteView()
            case .open: "\u{0}\u{0}"
            case .before(let key): key
            }
        // An open end is one zero byte. A literal of one byte has no address of its own, so take a part of a
        // longer one.
        let rangeEnd = if case .open = plan.end { end.prefix(1) } else { end }
        trace.emit(
            RangeEvaluated(
                key: TraceBytes(plan.key), rangeEnd: TraceBytes(rangeEnd), revision: Revision(rawValue: plan.at),
                found: progress.count, returned: progress.returned, keysOnly: plan.keysOnly))
    }

    @inline(never)
    mutating func reportCompaction(before: Revision) {
        compaction.queuedEvent = trace.emit(
            CompactionScheduled(revision: compacted, before: before, current: revision))
    }

    @inline(never)
    func reportIndexDone() {
        trace.emit(
            CompactionIndexDone(revision: compaction.target, keys: index.count, kept: compaction.kept),
            because: compaction.event)
    }

    @inline(never)
    mutating func reportStep(examined: Int, _ gone: [StoredKey]) {
        compaction.removed += gone.count
        trace.emit(
            CompactionStep(
                revision: compaction.target, examined: examined,
                removed: gone.map { TraceRevision(main: $0.revision.main, sub: Int($0.revision.sub)) }),
            because: compaction.event)
    }

    @inline(never)
    func reportCompactionDone() {
        trace.emit(CompactionDone(revision: compaction.target, removed: compaction.removed), because: compaction.event)
    }
}
