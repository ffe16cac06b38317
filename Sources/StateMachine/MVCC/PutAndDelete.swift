// PutAndDelete.swift: how a put or a deletion adds to the history.
//
// A write never replaces an old value. It takes the next revision, looks up the current state of the key in the
// index, and appends one pair at the end of the history in the database. This changes pages in memory, which are
// written to the file later (Member/Maintenance/PageBatches.swift):
//
//     put /a "3"       index: /a was created at 41, 12 puts    pair { /a, created 41, modified 90, version 13, "3" }
//                      90_0 becomes its newest change           stored under 90_0
//     delete /a        91_0 t becomes its newest change         stored under 91_0 t: only the key
//
// Revisions ascend, so every write goes to the last leaf of the B+tree, which is already in memory. A put looks up the
// key in the index, encodes the pair, and copies it into the page. It stores about 40 bytes in addition to the value.
//
// RETURNING THE PREVIOUS PAIR (`prev_kv`). It is still in the history after the write, and is read then
// (OperationResult.swift).
//
// REJECTED WRITES. A put may fail because its lease does not exist, or because it wants to keep the value of a key
// that does not exist. Both are checked before anything is changed. All members have the same state, so they all
// decide the same way.
//
// IN ETCD    server/storage/mvcc/kvstore_txn.go: storeTxnWrite. A pair is a `KeyValue`.
// READ NEXT  KeyRevision.swift: what 90_0 is in the file.

package import Backend
import BoltFile
import Bytes
import Containers
package import EtcdAPI
package import Identifiers
import Protobuf
import Trace

extension Store {
    // MARK: Requests

    package mutating func put(
        _ request: PutRequest.View, in backend: inout Backend, hasLease: (LeaseID) -> Bool
    ) throws(StoreError) -> OperationResult {
        if request.lease != .none, !hasLease(request.lease) { throw .rejected(.leaseNotFound) }
        if lacksKey(for: request) { throw .rejected(.keyNotFound) }
        beginWrite()
        let result = try execute(request, in: &backend)
        finishWrite()
        return result
    }

    package mutating func deleteRange(
        _ request: DeleteRangeRequest.View, in backend: inout Backend
    ) throws(StoreError) -> OperationResult {
        beginWrite()
        let result = try execute(request, in: &backend)
        finishWrite()
        return result
    }

    /// Deletes the keys of a lease that has ended, given their rows in the index. All members must number the changes
    /// in the same way, so they are deleted in key order.
    package mutating func deleteKeys(_ rows: [UInt32], in backend: inout Backend) throws(StoreError) {
        beginWrite()
        for row in rows.sorted(by: { index.key($0) < index.key($1) }) {
            operations.countDeletion()
            try delete(row, in: &backend)
        }
        finishWrite()
    }

    // MARK: One revision

    mutating func beginWrite() {
        clearChanges()
        operations.beginTransaction()
    }

    /// Increases the revision if the write has changed anything (MVCC-V1).
    mutating func finishWrite() {
        operations.endTransaction()
        revision = revisionSoFar
    }

    /// During a write: the revision that the store would have if the write ended now.
    var revisionSoFar: Revision { changes.isEmpty ? revision : revision.next }

    /// During a write: the revision and the sub revision that its next change gets.
    var nextChange: KeyRevision { KeyRevision(main: revision.next, sub: Int64(changes.count)) }

    // MARK: One operation

    /// Whether a put wants to keep the value or the lease of a key that does not exist.
    func lacksKey(for put: PutRequest.View) -> Bool {
        (put.ignoreValue || put.ignoreLease) && index.find(put.key, at: revision.rawValue) == nil
    }

    /// Executes a put whose conditions have been checked.
    mutating func execute(_ request: PutRequest.View, in backend: inout Backend) throws(StoreError) -> OperationResult {
        var value = request.value
        var lease = request.lease
        if request.prevKV || request.ignoreValue || request.ignoreLease { operations.countGet() }
        // A transaction can delete a key and then put it with `ignore_value`, if the deletion has a range without end
        // (RequestCheck.swift). etcd panics then; this server stores an empty value.
        if request.ignoreValue || request.ignoreLease, let found = index.find(request.key, at: .max) {
            var reader = try Reader(backend)
            if request.ignoreValue { value = try reader.keyValue(found).value }
            if request.ignoreLease { lease = try reader.keyValue(found).lease }
        }
        operations.countPut(bytes: request.key.count + value.count)
        let previous =
            request.prevKV ? PlannedRange(RangePlan(.replacedKeyValue, request.key, before: nextChange)) : nil
        try write(request.key, value, lease, to: &backend)
        return .put(at: revisionSoFar, previous: previous)
    }

    mutating func execute(
        _ request: DeleteRangeRequest.View, in backend: inout Backend
    ) throws(StoreError) -> OperationResult {
        operations.countDeletion()
        if request.prevKV { operations.countGet() }
        let plan = RangePlan(.deletedKeyValues, request.key, to: RangeEnd(request.rangeEnd), before: nextChange)
        var rows: [UInt32] = []
        index.forEachRow(from: plan.key, to: plan.end) { row in
            if index.exists(row, at: .max) { rows.append(row) }
            return true
        }
        for row in rows { try delete(row, in: &backend) }
        let previous = request.prevKV && !rows.isEmpty ? PlannedRange(plan) : nil
        return .deleteRange(at: revisionSoFar, deleted: rows.count, previous: previous)
    }

    // MARK: One change

    /// Adds a new version of a key to the index and the file.
    @inline(__always)
    private mutating func write(
        _ key: ByteView, _ value: ByteView, _ lease: LeaseID, to backend: inout Backend
    ) throws(StoreError) {
        guard 1...KeyArena.maximumLength ~= key.count else { throw .impossibleKey(bytes: key.count) }
        let at = nextChange
        let (row, created, version, hadLease) = index.put(key, at: at, hasLease: lease != .none)
        if hadLease || lease != .none { concernsLeases = true }
        scratch.removeAll()
        KeyValueFields(
            key: key, created: created, modified: at.main.rawValue, version: version, value: value,
            lease: lease.rawValue
        ).encode(into: &scratch)
        try store(StoredKey(at), to: &backend)
        let change = Change(revision: at, isDelete: false, lease: lease, row: row)
        changes.append(change)
        if trace.isOn { reportPut(change, created: created, version: version, valueBytes: value.count) }
    }

    /// Adds a deletion to the index and the file.
    private mutating func delete(_ row: UInt32, in backend: inout Backend) throws(StoreError) {
        let at = nextChange
        if index.delete(row, at: at) { concernsLeases = true }
        scratch.removeAll()
        KeyValueFields(key: index.key(row)).encode(into: &scratch)
        try store(StoredKey(at, isTombstone: true), to: &backend)
        let change = Change(revision: at, isDelete: true, lease: .none, row: row)
        changes.append(change)
        if trace.isOn { report(change, created: 0, version: 0, value: ByteView()) }
    }

    /// Stores the encoded pair in `scratch` in the file.
    @inline(__always)
    private mutating func store(_ key: StoredKey, to backend: inout Backend) throws(StoreError) {
        let bytes = key.bytes
        let value = scratch.view
        try onFile { () throws(BoltError) in
            try bytes.withView { (key) throws(BoltError) in try backend.put(key, value, in: .key) }
        }
    }
}
