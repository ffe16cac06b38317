// IndexRestore.swift: rebuilding the index at startup.
//
// The index exists only in memory. At each start, this file reads the whole history in revision order and records
// every change again:
//
//     2_0   a=1        a is new: created 2, version 1       (These numbers come from the stored pair, because
//     3_0   b=1        b is new                              a compaction may have deleted earlier puts.)
//     4_0   a=2        a: version 2
//     5_0 t b          b is deleted
//
// While reading, keys are only added to the hash table. Their order is computed once at the end (KeySorting.swift).
//
// INTERRUPTED COMPACTIONS. If the scheduled compaction in the bucket `meta` is newer than the finished one, a crash
// has interrupted it. The store starts it again from the beginning. Reads before its revision remain rejected.
//
// THE CURRENT REVISION is that of the last change in the file. If a compaction has deleted this change, it is the
// revision of the compaction.
//
// COST     Under half a second for a million keys, mostly for cache misses. Progress is reported, because an
//          operator who sees no output for ten seconds may restart the server.
// IN ETCD    server/storage/mvcc/kvstore.go: restore.
// READ NEXT  TxnTracing.swift: the trace events of a transaction.

package import Backend
import BoltFile
import Bytes
import Containers
import EtcdAPI
package import Identifiers
package import Trace

extension Store {
    /// Reads the history from `backend`. Calls `progress` after every 100,000 revisions with the number read so
    /// far. The seed only affects where keys are stored in memory, not any result.
    package init(
        restoring backend: borrowing Backend, seed: UInt64, trace: Tracer = .off,
        progress: (_ revisions: Int) -> Void = { _ in }
    ) throws(StoreError) {
        let finished = try Self.mark(Compaction.finishedMark, in: backend)
        let scheduled = try Self.mark(Compaction.scheduledMark, in: backend)
        var index = KeyIndex(seed: seed)
        var last: Int64 = 1
        let count = try Self.read(backend, into: &index, last: &last, progress)
        index.restored()
        let compacted = max(finished, scheduled)
        self.init(
            index: index, revision: Revision(rawValue: max(last, compacted.rawValue)), compacted: compacted,
            finished: finished, trace: trace)
        self.trace.emit(
            StoreRestored(revision: revision, compacted: self.compacted, keys: self.index.count, revisions: count))
        // A crash has interrupted this compaction.
        if compacted > finished {
            if trace.isOn { reportCompaction(before: finished) }
            beginCompaction(isWhole: false)
        }
    }

    /// Calls `body` for each key that has a lease, with its row in the index.
    package func forEachKeyWithLease(
        in backend: borrowing Backend, _ body: (UInt32, LeaseID) -> Void
    ) throws(StoreError) {
        var reader = try Reader(backend)
        for row in 0..<UInt32(index.rowLimit) where index.table.isUsed(row) {
            guard let found = index.table.find(row, at: revision.rawValue), found.detail.hasLease else { continue }
            body(row, try reader.keyValue(found).lease)
        }
    }

    private static func mark(_ name: ByteView, in backend: borrowing Backend) throws(StoreError) -> Revision {
        let stored = try onFile { () throws(BoltError) in try backend.get(name, in: .meta) }
        guard let stored else { return Revision(rawValue: -1) }
        guard let key = StoredKey(stored) else {
            throw .corrupt(revision: nil, why: "\(name.lossyText) in bucket \"meta\" is not a revision")
        }
        return key.revision.main
    }

    private static func read(
        _ backend: borrowing Backend, into index: inout KeyIndex, last: inout Int64, _ progress: (Int) -> Void
    ) throws(StoreError) -> Int {
        var history = try History(of: backend, from: KeyRevision(main: .zero, sub: 0))
        var count = 0
        while history.isValid {
            let stored = history.stored
            last = stored.revision.main.rawValue
            count += 1
            if count % 100_000 == 0 { progress(count) }
            if history.value.isEmpty, !stored.isTombstone {
                index.raise = stored.revision
                try history.next()
                continue
            }
            let keyValue = try history.keyValue()
            guard 1...KeyArena.maximumLength ~= keyValue.key.count else {
                throw .corrupt(revision: stored.revision, why: "its key has \(keyValue.key.count) bytes")
            }
            // The value of a deletion contains only the key.
            guard stored.isTombstone ? keyValue.version == 0 : keyValue.version > 0 else {
                throw .corrupt(revision: stored.revision, why: "its version is \(keyValue.version)")
            }
            index.restore(
                keyValue.key, at: stored.revision, created: keyValue.createRevision.rawValue, version: keyValue.version,
                hasLease: keyValue.lease != .none)
            try history.next()
        }
        return count
    }
}

extension Store {
    /// Raises the revision of a restored database, and returns the new one.
    ///
    /// A restored snapshot may be older than what clients have already seen. Then a client that asks for the changes
    /// since revision 900 would wait for a revision that the new cluster reaches much later, with other changes. To
    /// prevent that (`--bump-revision`), the tools add one change with the new revision, but without a key or a value,
    /// and schedule a compaction there, which tells such clients to start again. No request can read this change. It is
    /// kept and hashed like a key, because etcd does so.
    package static func raiseRevision(by amount: Int64, in backend: inout Backend) throws(StoreError) -> Revision {
        try onFile { () throws(BoltError) in
            var cursor = try backend.tree(.key).cursor()
            let newest = try cursor.last() ? StoredKey(cursor.key)?.revision : nil
            // These limits keep the result far below 2^63, so that enough revisions are left for later writes.
            let raised = Revision(rawValue: min(newest?.main.rawValue ?? 0, 1 << 62) + min(amount, 1 << 61))
            let key = StoredKey(KeyRevision(main: raised, sub: newest?.sub ?? 0)).bytes
            let mark = StoredKey(KeyRevision(main: raised, sub: 0)).bytes
            try key.withView { (key) throws(BoltError) in try backend.put(key, ByteView(), in: .key) }
            try mark.withView { (mark) throws(BoltError) in
                try backend.put(Compaction.scheduledMark, mark, in: .meta)
            }
            return raised
        }
    }
}
