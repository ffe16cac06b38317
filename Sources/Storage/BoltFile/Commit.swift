// Commit.swift: committing a transaction without waiting for the disk.
//
// A commit takes two fsyncs, and we don't want the writer to sit idle through them. So we split it into two calls and
// let the next transaction run in between:
//
//     tree       --- T: changes ---|freeze|--- T+1: changes --------------------------|freeze|--- T+2 ...
//                                     |                        ^ becameDurable(T)        |
//     disk                            +-- pages, fsync, meta, fsync                      +-- ...
//
// `freeze` ends transaction T, starts T+1 and returns T's dirty pages as a batch. The batch is then in flight until the
// caller has written it and called `becameDurable(T)`.
//
// If the disk fails, `becameDurable` is never called and the member stops. That's safe because T was never reported as
// durable, so nothing depends on it being on disk.
//
// RULES    BoltFile-L1  The file always extends at least to the high-water mark (the page count) of the latest durable
//              commit, of every batch in flight and of every version that a reader has pinned.
//
// COST     Proportional to the number of dirty pages, plus a scan of the bit set that tracks them. The scan yields them
//          in ascending order, so they don't need sorting.
// IN ETCD    tx.go in the bbolt library: Commit.
// READ NEXT  Versions.swift: reading a snapshot while later transactions commit.

import Bytes
import Work

/// A batch that isn't durable yet. `becameDurable` will adopt its meta page and release its pages' memory.
struct InFlight {
    let meta: Meta
    let pages: [PageWrite]
}

extension BoltFile {
    /// How many spare bytes we add when extending a large file.
    static let growthStep = threshold(16 << 20, atLeast: 32768)

    /// Ends the current transaction and starts the next. Returns the batch that the caller must write to make it
    /// durable. If there's nothing to write, returns nil and keeps the transaction open.
    package mutating func freeze() throws(BoltError) -> PageBatch? {
        // An operation that failed partway may have left the tree inconsistent, and that must never reach the disk.
        if let failure { throw failure }

        // Copy-on-write gave each modified bucket a new root, but its parent bucket still points to the old one. Fix
        // that first, since it dirties more pages that belong in this batch.
        do throws(BoltError) {
            try updateBucketValues()
        } catch {
            throw noteFailure(error)
        }

        // Drop the cached path to the last modified leaf. Otherwise the next transaction could follow it and modify
        // pages while they're being written to disk.
        path.forget()
        guard dirty.count > 0 || shouldTruncate || !erasing.isFinished else { return nil }

        // Lower the high-water mark past any free pages at the end, and build the meta page that points to the new
        // root. Then work out whether the file needs resizing.
        highWater = freePages.trim(highWater)
        let meta = nextMeta()
        let length = truncatedLength() ?? growth()

        // Make the dirty pages read-only, and remember them so that `becameDurable` can release their memory.
        var writes = frozenPages()
        inFlight.append(InFlight(meta: meta, pages: writes))

        // After a defragmentation, the batch also zeroes some free pages (Erasing.swift). Those writes have no memory
        // of their own to release, so they stay out of `inFlight`.
        addErasedPages(to: &writes)
        let batch = PageBatch(
            transaction: transaction, fileLength: length, pages: writes, meta: meta.encoded(asPage: meta.page),
            metaOffset: Int(meta.page) * pageSize)
        transaction += 1
        return batch
    }

    /// Reports that the batch for `transaction` is on disk. Call this after the batch's second fsync, and in the order
    /// that `freeze` returned the batches.
    package mutating func becameDurable(_ transaction: UInt64) {
        precondition(
            inFlight.first?.meta.transaction == transaction,
            "BoltFile-P1: batch \(transaction) became durable out of order")

        // The mapping now shows the same bytes as our in-memory pages, so we can drop those and read from the file.
        let batch = inFlight.removeFirst()
        for write in batch.pages { memory.drop(UInt64(write.offset / pageSize)) }

        // A crash can no longer take us back to the previous commit, so the pages that this transaction freed can be
        // reused, unless a reader still needs them.
        durable = batch.meta
        releasePages()
    }

    /// Builds the current transaction's meta page. We never store the freelist, since it's rebuilt when the file is
    /// opened (Reachability.swift).
    private func nextMeta() -> Meta {
        var meta = durable
        meta.root = buckets[0].root
        meta.sequence = buckets[0].sequence
        meta.freeList = Meta.noFreeList
        meta.highWater = highWater
        meta.transaction = transaction
        return meta
    }

    /// Makes the dirty pages read-only and returns their writes in file order.
    private mutating func frozenPages() -> [PageWrite] {
        var writes: [PageWrite] = []
        writes.reserveCapacity(dirty.count)
        dirty.forEach { page in
            guard let node = memory.writable(page).map(DirtyNode.init) else {
                preconditionFailure("BoltFile-P3: page \(page) has no memory")
            }

            // Zero the node's unused space so that leftovers of deleted values don't end up in the file (BoltFile-E1).
            // The write borrows the node's memory instead of copying it.
            node.eraseUnusedBytes(scratch: &scratch)
            writes.append(PageWrite(offset: Int(page) * pageSize, bytes: node.node.bytes))
        }

        // Another thread is about to write these pages, so they must not change. The next transaction can still read
        // them from memory, but to modify one it has to make a copy, just as if the page were already on disk.
        for write in writes { memory.freeze(UInt64(write.offset / pageSize)) }
        dirty.removeAll()
        return writes
    }

    /// Shrinks `fileLength` as far as is safe and returns it. Returns nil if there's nothing to truncate or we haven't
    /// been asked to. Only the last phase of a defragmentation asks.
    private mutating func truncatedLength() -> Int? {
        guard shouldTruncate else { return nil }
        shouldTruncate = false

        // We can't simply truncate to this commit's high-water mark. A batch resizes the file before writing anything,
        // so a crash could take us back to an earlier commit whose meta page counts more pages than are left, and the
        // file would no longer open. Truncation has to trail the mark by a commit:
        //
        //     commit 40   mark 9000                      file: 9000 pages
        //     commit 41   mark 3000                      file: 9000 pages, as a crash could still return to 40
        //     commit 42   starts by truncating the file  file: 3000 pages
        //
        // Likewise, a backup of a pinned version reads up to that version's mark. So we keep everything below the
        // highest mark that a restart or a reader could still use (BoltFile-L1).
        var end = max(highWater, durable.highWater)
        for batch in inFlight { end = max(end, batch.meta.highWater) }
        for pin in pins { end = max(end, pin.highWater) }
        if truncatesTooEarly { end = highWater }
        guard Int(end) * pageSize < fileLength else { return nil }
        fileLength = Int(end) * pageSize
        return fileLength
    }

    /// Extends `fileLength` to cover every allocated page and returns it, or returns nil if it's already long enough.
    private mutating func growth() -> Int? {
        let needed = byteCount
        guard needed > fileLength else { return nil }

        // Grow by more than we need. If every commit added just a few pages, each would also have to fsync the new file
        // size, which costs an extra disk write. Like bbolt, we double the length up to 16 MiB, and after that add 16
        // MiB of headroom each time. The extra space is harmless because the page count comes from the meta page, not
        // from the file's length.
        if needed <= Self.growthStep {
            fileLength = 32768
            while fileLength < needed { fileLength *= 2 }
        } else {
            fileLength = needed + Self.growthStep
        }

        // Keep the headroom within the address range reserved for the mapping.
        fileLength = max(needed, min(fileLength, mapping.count / pageSize * pageSize))
        return fileLength
    }

    /// Deliberately reuses freed pages right away (violating BoltFile-F1). Only for tests that must catch this bug.
    package mutating func plantEarlyReuse() { freePages.reusesAtOnce = true }

    /// Deliberately truncates the file while a crash could still return to a commit with more pages (violating
    /// BoltFile-L1). Only for tests that must catch this bug.
    package mutating func plantEarlyTruncation() { truncatesTooEarly = true }

    /// Makes pending pages reusable once neither crash recovery nor a pinned version can need them (BoltFile-F1).
    mutating func releasePages() {
        // Find the oldest tree that anyone could still read: the oldest pinned version, or else the latest durable
        // commit. A page freed by transaction T only belongs to trees older than T, so we can release whatever was
        // freed up to and including that tree's transaction. For example, if 34 is durable and 31 is pinned, the pages
        // freed by 31 can be reused, but those freed by 32 to 34 have to wait.
        var limit = durable.transaction
        for pin in pins { limit = min(limit, pin.transaction) }
        if Poison.isOn, let simulatedFile {
            // Any view of these pages is now stale (Poison.swift). We spare the page headers, because a backup
            // legitimately copies free pages along with the rest of the file.
            freePages.forEachPending(upTo: limit) { page in
                simulatedFile.poison(Int(page) * pageSize + Node.headerBytes..<Int(page + 1) * pageSize)
            }
        }
        freePages.release(upTo: limit)
    }
}
