// IndexRestore.swift: rebuilding the index at startup.
//
// The index is never written to disk. Instead, every time a member starts, it scans the backend's whole history in
// revision order and replays each change into an empty index:
//
//     in the backend     in the index
//     2_0   a=1          a is new: create revision 2, version 1
//     3_0   b=1          b is new: create revision 3, version 1
//     4_0   a=2          a has version 2
//     5_0 t b            b is deleted (t marks a tombstone)
//
// It also recovers the store's current revision, and restarts any compaction that was interrupted.
//
// COST     Under half a second for a million keys, mostly spent on cache misses. We report progress because an operator
//          who sees no output for ten seconds may restart the server.
// IN ETCD    server/storage/mvcc/kvstore.go: restore.
// READ NEXT  TxnTracing.swift: a transaction's trace events.

package import Backend
package import BoltFile
import Bytes
import Containers
import EtcdAPI
package import Identifiers
package import Trace

extension Store {
    /// Rebuilds the store from the history in `backend`, calling `progress` with a running count every 100,000
    /// revisions. `seed` only affects memory layout, never a result, so members don't have to agree on it.
    package init(
        restoring backend: borrowing Backend, seed: UInt64, trace: Tracer = .off,
        progress: (_ revisions: Int) -> Void = { _ in }
    ) throws(StoreError) {
        // A compaction records its revision in the backend twice: when it's scheduled, and when it has finished
        // deleting. Together, the two marks tell us whether one was still running when the member stopped.
        let finished = try Self.mark(Compaction.finishedMark, in: backend)
        let scheduled = try Self.mark(Compaction.scheduledMark, in: backend)

        // Replay the history, and then sort all the keys at once, which is faster than keeping them in order as we go
        // (KeySorting.swift). An empty store starts at revision 1.
        var index = KeyIndex(seed: seed)
        var last: Int64 = 1
        var lastChange: Int64 = 1
        let count = try Self.read(backend, into: &index, last: &last, lastChange: &lastChange, progress)
        index.restored()

        // A compaction takes effect as soon as it's scheduled. Even if it never finished, some of the older history may
        // be gone, so we must keep rejecting reads before its revision.
        //
        // The current revision is normally that of the last stored change. If that change was compacted away, use the
        // compaction's revision. Otherwise the store would go back in time and hand out the same revision twice.
        let compacted = max(finished, scheduled)
        self.init(
            index: index, revision: Revision(rawValue: max(last, compacted.rawValue)), compacted: compacted,
            finished: finished, trace: trace)
        var restored = StoreRestored(
            revision: revision, compacted: self.compacted, keys: self.index.count, revisions: count)
        let isJustBumped = lastChange < last && finished.rawValue < last
        if isJustBumped { restored.bumpedFrom = Revision(rawValue: max(lastChange, finished.rawValue)) }
        self.trace.emit(restored)

        // If a compaction was interrupted, run it again from the start. That's safe because it keeps the same revisions
        // as before, and just finds fewer to delete.
        if compacted > finished {
            if trace.isOn { reportCompaction(before: finished) }
            beginCompaction(savesHash: false)
        }
    }

    /// Calls `body` with the index row and lease ID of every key that currently has a lease.
    package func forEachKeyWithLease(
        in backend: borrowing Backend, _ body: (UInt32, LeaseID) -> Void
    ) throws(StoreError) {
        // The index only knows whether a key has a lease, so we read the ID from the backend for the keys that do.
        var reader = try Reader(backend)
        for row in 0..<UInt32(index.rowLimit) where index.table.isUsed(row) {
            guard let found = index.table.find(row, at: revision.rawValue), found.detail.hasLease else { continue }
            body(row, try reader.keyValue(found).lease)
        }
    }

    /// Reads a compaction mark from the `meta` bucket. Returns -1 if it has never been written.
    private static func mark(_ name: ByteView, in backend: borrowing Backend) throws(StoreError) -> Revision {
        let stored = try onFile { () throws(BoltError) in try backend.get(name, in: .meta) }
        guard let stored else { return Revision(rawValue: -1) }
        guard let key = StoredKey(stored) else {
            throw .corrupt(revision: nil, why: "\(name.lossyText) in bucket \"meta\" is not a revision")
        }
        return key.revision.main
    }

    /// Replays every stored change into `index` and returns how many there were. Sets `last` to the last one's
    /// revision, and `lastChange` to that of the last one that isn't a revision bump.
    private static func read(
        _ backend: borrowing Backend, into index: inout KeyIndex, last: inout Int64, lastChange: inout Int64,
        _ progress: (Int) -> Void
    ) throws(StoreError) -> Int {
        var history = try RevisionCursor(of: backend, from: KeyRevision(main: .zero, sub: 0))
        var count = 0
        while history.isValid {
            let stored = history.stored
            last = stored.revision.main.rawValue
            count += 1
            if count % 100_000 == 0 { progress(count) }

            // An empty record is the placeholder from a revision bump (see `bumpRevision`). It counts toward the
            // current revision, but has no key to index.
            if history.value.isEmpty, !stored.isTombstone {
                index.bumpedRevision = stored.revision
                try history.next()
                continue
            }
            lastChange = last
            let keyValue = try history.keyValue()
            guard 1...KeyArena.maximumLength ~= keyValue.key.count else {
                throw .corrupt(revision: stored.revision, why: "its key has \(keyValue.key.count) bytes")
            }

            // A tombstone stores only its key, so its version must be 0, while a put's is at least 1. The index relies
            // on that to tell them apart.
            guard stored.isTombstone ? keyValue.version == 0 : keyValue.version > 0 else {
                throw .corrupt(revision: stored.revision, why: "its version is \(keyValue.version)")
            }

            // Take the create revision and version from the stored key-value pair. We can't work them out by counting
            // puts, because the earlier ones may have been compacted.
            index.restore(
                keyValue.key, at: stored.revision, created: keyValue.createRevision.rawValue, version: keyValue.version,
                hasLease: keyValue.lease != .none)
            try history.next()
        }
        return count
    }
}

extension Store {
    /// Returns a database's current revision, without the cost of rebuilding its store.
    package static func storedRevision(in backend: borrowing Backend) throws(BoltError) -> Revision {
        var cursor = try backend.tree(.key).cursor()
        let newest = try cursor.last() ? StoredKey(cursor.key)?.revision.main : nil
        let compacted = try storedCompaction(in: backend)
        return max(newest ?? 1, compacted)
    }

    /// Returns the revision of a database's last compaction, finished or not, or 0 if there was none.
    package static func storedCompaction(in backend: borrowing Backend) throws(BoltError) -> Revision {
        try backend.get(Compaction.scheduledMark, in: .meta).flatMap { StoredKey($0)?.revision.main } ?? .zero
    }

    /// Bumps a restored database's revision by `amount` (`--bump-revision`) and returns the new revision.
    ///
    /// A snapshot may be older than what clients have already seen. Say it's at revision 500, and a client resumes its
    /// watch at 900. Without a bump, the client would silently miss every change until the new cluster reached 900.
    package static func bumpRevision(by amount: Int64, in backend: inout Backend) throws(StoreError) -> Revision {
        try onFile { () throws(BoltError) in
            var cursor = try backend.tree(.key).cursor()
            let newest = try cursor.last() ? StoredKey(cursor.key)?.revision : nil

            // Cap both terms so the sum stays well below 2^63, leaving plenty of revisions for later writes.
            let raised = Revision(rawValue: min(newest?.main.rawValue ?? 0, 1 << 62) + min(amount, 1 << 61))
            let key = StoredKey(KeyRevision(main: raised, sub: 0)).bytes

            // At startup, the current revision comes from the last stored change, so write a placeholder with no key or
            // value at the new revision. No request can read it, but to match etcd we keep and hash it like a key.
            // Its sub revision must be 0, as with etcd's tool, or members restored by different tools would disagree.
            try key.withView { (key) throws(BoltError) in try backend.put(key, ByteView(), in: .key) }

            // Schedule a compaction at the same revision. A client that asks for an older one is then told that it has
            // been compacted, which is its cue to start over.
            try key.withView { (mark) throws(BoltError) in
                try backend.put(Compaction.scheduledMark, mark, in: .meta)
            }
            return raised
        }
    }
}
