// StoreTracing.swift: the store's trace events.
//
// The store records what it does in a trace, which can later be drawn as a diagram. None of this affects its results.
//
//     range     range-evaluated                       the range, how many keys were found, and a single key's value
//     write     txn-decided, revision-written         one event per change; see TxnTracing.swift for comparisons
//     compact   compaction-scheduled -> -index-done -> -step ... -> -done, all with the first as their cause
//     startup   store-restored
//     hash      hash-computed
//
// Callers check `trace.isOn` first, so an event only costs one branch when tracing is off.
//
// READ NEXT  StoreError.swift: rejected requests and fatal errors.

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import Trace

extension Store {
    /// How many of a key's changes we look at to work out its generation. A frequently updated key can have millions,
    /// and walking just 1,000 of them would double the cost of a put.
    private static let historyLimit = 8

    /// How many bytes of a value we record.
    static var tracedValueLimit: Int { 32 }

    /// Reports one put or delete. This is only `mutating` for speed: otherwise the call would copy the store to the
    /// stack, which costs as much as the rest of the function.
    @inline(never)
    mutating func report(_ change: Change, created: Int64, version: Int64, value: ByteView) {
        trace.emit(
            RevisionWrittenOf(
                key: index.key(change.row), change: change.isDelete ? .delete : .put,
                main: change.revision.main, sub: Int(change.revision.sub), create: Revision(rawValue: created),
                version: Int(version), generation: generation(of: change.row),
                lease: change.lease, value: value.prefix(min(value.count, Self.tracedValueLimit)),
                valueBytes: value.count))
    }

    /// Reports a put whose encoded key-value pair is still in `scratch`.
    @inline(__always)
    mutating func reportPut(_ change: Change, created: Int64, version: Int64, valueBytes: Int) {
        // We can't use the value that the put was given. With `ignore_value`, it pointed into a B+tree page that the
        // write may have moved. Instead, find it in the encoded message by counting back from the end. Only the lease
        // comes after it, as a tag byte and a varint, and that's omitted if there is no lease.
        let leaseBytes = change.lease == .none ? 0 : 1 + varintSize(UInt64(bitPattern: change.lease.rawValue))
        let end = scratch.count - leaseBytes
        report(change, created: created, version: version, value: scratch.view[(end - valueBytes)..<end])
    }

    /// The current generation of the key in this index row, or 0 if it would take too long to work out. A key starts a
    /// new generation each time it's recreated after a delete.
    @inline(__always)
    private func generation(of row: UInt32) -> Int {
        index.table.generation(of: row, limit: Self.historyLimit, compacted: compacted.rawValue)
    }

    /// Reports a range request, with the number of keys it found and returned.
    @inline(never)
    func report(_ progress: RangeProgress, _ plan: RangePlan, _ reader: inout Reader) {
        let end: ByteView =
            switch plan.end {
            case .point: ByteView()
            case .open: "\u{0}\u{0}"
            case .before(let key): key
            }

        // The API writes an open-ended range as a single zero byte. A one-byte literal has no address to point to, so
        // we take the first byte of a longer one.
        let rangeEnd = if case .open = plan.end { end.prefix(1) } else { end }
        trace.emit(
            RangeEvaluated(
                key: TraceBytes(plan.key), rangeEnd: TraceBytes(rangeEnd), revision: Revision(rawValue: plan.at),
                found: progress.count, returned: progress.returned, keysOnly: plan.keysOnly,
                values: returnedValues(progress, plan, &reader)))
    }

    /// The value that a single-key read returned. We read it from the database again, because a corrupt member doesn't
    /// return what was written.
    private func returnedValues(_ progress: RangeProgress, _ plan: RangePlan, _ reader: inout Reader) -> [TraceValue] {
        guard case .point = plan.end, progress.returned == 1, !plan.keysOnly else { return [] }
        guard let found = index.find(plan.key, at: plan.at, before: plan.sub),
            let stored = try? reader.uncountedKeyValue(found)
        else { return [] }
        let value = TraceBytes(stored.value, upTo: Self.tracedValueLimit)
        return [TraceValue(value: value, valueBytes: stored.value.count, modified: stored.modRevision)]
    }

    /// Reports that a compaction was scheduled, and saves the event so its later steps can name it as their cause.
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
    mutating func reportStep(examined: Int, _ obsolete: [StoredKey]) {
        compaction.removed += obsolete.count
        trace.emit(
            CompactionStep(
                revision: compaction.target, examined: examined,
                removed: obsolete.map { TraceRevision(main: $0.revision.main, sub: Int($0.revision.sub)) }),
            because: compaction.event)
    }

    @inline(never)
    func reportCompactionDone() {
        trace.emit(CompactionDone(revision: compaction.target, removed: compaction.removed), because: compaction.event)
    }
}
