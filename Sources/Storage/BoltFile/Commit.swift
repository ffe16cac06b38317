// Commit.swift: ending a transaction without waiting for the disk.
//
//     tree       --- T: changes ---|freeze|--- T+1: changes --------------------------|freeze|--- T+2 ...
//                                     |                        ^ becameDurable(T)        |
//     disk                            +-- pages, sync, meta, sync                        +-- ...
//
// `freeze` ends the current transaction, T. It updates the bucket headers, makes the changed pages read-only and
// returns them as a batch. Transaction T+1 begins immediately. If it has to change one of these pages, it copies
// the page first, as if it were already on disk. When the batch is on disk, `becameDurable(T)` releases the memory,
// because the mapping now shows the same content.
//
// IF THE DISK FAILS, `becameDurable` is never called and the member stops. Transaction T was never reported as
// durable, so nothing else relies on it being on disk.
//
// RULES    BoltFile-L1  The file is at least as long as the high-water mark of the newest state on disk, of every
//              batch in flight and of every pinned version.
//
// COST     Proportional to the number of changed pages. They are stored in a bit set, which returns them in
//          ascending order without sorting.
// IN ETCD    tx.go in the library bbolt: Commit.
// READ NEXT  Versions.swift: reading an old state during later commits.

import Bytes
import Work

/// What `becameDurable` needs to know about a batch.
struct InFlight {
    let meta: Meta
    let pages: [PageWrite]
}

extension BoltFile {
    /// How much a large file grows at a time, in bytes.
    static let growthStep = threshold(16 << 20, atLeast: 32768)

    /// Ends the current transaction and starts the next one. Returns the batch to write, or nil if nothing was
    /// changed.
    package mutating func freeze() throws(BoltError) -> PageBatch? {
        if let failure { throw failure }
        do throws(BoltError) {
            try updateBucketValues()
        } catch {
            throw noteFailure(error)
        }
        path.forget()
        guard dirty.count > 0 || isShortening || !erasing.isFinished else { return nil }

        highWater = freePages.trim(highWater)
        let meta = nextMeta()
        let length = shorterLength() ?? growth()
        var writes = frozenPages()
        inFlight.append(InFlight(meta: meta, pages: writes))
        addErasedPages(to: &writes)
        let batch = PageBatch(
            transaction: transaction, fileLength: length, pages: writes, meta: meta.encoded(asPage: meta.page),
            metaOffset: Int(meta.page) * pageSize)
        transaction += 1
        return batch
    }

    /// Call this when the batch of `transaction` is on disk, after its second sync. It must be the oldest batch
    /// that is not durable yet.
    package mutating func becameDurable(_ transaction: UInt64) {
        precondition(
            inFlight.first?.meta.transaction == transaction,
            "BoltFile-P1: batch \(transaction) became durable out of order")
        let batch = inFlight.removeFirst()
        for write in batch.pages { memory.drop(UInt64(write.offset / pageSize)) }
        durable = batch.meta
        releasePages()
    }

    private func nextMeta() -> Meta {
        var meta = durable
        meta.root = buckets[0].root
        meta.sequence = buckets[0].sequence
        meta.freeList = Meta.noFreeList
        meta.highWater = highWater
        meta.transaction = transaction
        return meta
    }

    /// The changed pages in file order. Makes them read-only.
    private mutating func frozenPages() -> [PageWrite] {
        var writes: [PageWrite] = []
        writes.reserveCapacity(dirty.count)
        dirty.forEach { page in
            guard let node = memory.writable(page).map(DirtyNode.init) else {
                preconditionFailure("BoltFile-P3: page \(page) has no memory")
            }
            node.eraseUnusedBytes(scratch: &scratch)
            writes.append(PageWrite(offset: Int(page) * pageSize, bytes: node.node.bytes))
        }
        for write in writes { memory.freeze(UInt64(write.offset / pageSize)) }
        dirty.removeAll()
        return writes
    }

    /// The new length if the file is to be shortened, else nil (BoltFile-L1).
    ///
    /// If the last pages are free, the next meta page has a lower high-water mark and no longer counts them. The file
    /// keeps its length until a defragmentation ends. A page may be cut off only when nothing can read it: neither the
    /// newest state on disk, to which a crash returns, nor a pinned version. The file is therefore shortened one commit
    /// after the mark has been lowered:
    ///
    ///     commit 40   mark 9000                                     file: 9000 pages
    ///     commit 41   mark 3000                                     file: 9000 pages; a crash may still return to 40
    ///     commit 42   makes the file shorter, before anything else  file: 3000 pages
    private mutating func shorterLength() -> Int? {
        guard isShortening else { return nil }
        isShortening = false
        var end = max(highWater, durable.highWater)
        for batch in inFlight { end = max(end, batch.meta.highWater) }
        for pin in pins { end = max(end, pin.highWater) }
        if shortensTooEarly { end = highWater }
        guard Int(end) * pageSize < fileLength else { return nil }
        fileLength = Int(end) * pageSize
        return fileLength
    }

    /// The new length if the file is too short, else nil.
    ///
    /// If the file grew by a few pages at each commit, every sync would also have to write the changed file size, which
    /// is a second write. Instead, the length doubles up to 16 MiB. Beyond that, each extension adds 16 MiB more than
    /// is needed, as in bbolt. The number of pages in use is stored in the meta page and does not depend on the file's
    /// length.
    private mutating func growth() -> Int? {
        let needed = byteCount
        guard needed > fileLength else { return nil }
        if needed <= Self.growthStep {
            fileLength = 32768
            while fileLength < needed { fileLength *= 2 }
        } else {
            fileLength = needed + Self.growthStep
        }
        fileLength = max(needed, min(fileLength, mapping.count / pageSize * pageSize))
        return fileLength
    }

    /// Breaks BoltFile-F1 on purpose: freed pages are reused immediately. Only for tests which must detect this bug.
    package mutating func plantEarlyReuse() { freePages.reusesAtOnce = true }

    /// Breaks BoltFile-L1 on purpose: the file is shortened although a crash may return to a longer state. Only for
    /// tests which must detect this bug.
    package mutating func plantEarlyShortening() { shortensTooEarly = true }

    /// Frees the pages that neither a restart after a crash nor a pinned version can need (BoltFile-F1).
    mutating func releasePages() {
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
