// FreePages.swift: the freelist, which decides when a page can be reused.
//
// Copy-on-write moves every modified node to a new page, so each commit leaves some old pages behind. We need to reuse
// them or the file would grow forever, but we can't do it right away. A reader may have pinned the old version of the
// tree (Versions.swift), and if we crash before the commit is durable, that version becomes current again. So a page
// freed by transaction T stays pending until both dangers have passed:
//
//     freed by T --> pending(T) --[T's meta is durable, and every pinned version is >= T]--> free --> taken
//
// Strictly speaking, T+1 could reuse the page before T is durable and still be crash-safe, since batches are written in
// order. But waiting costs almost nothing, and it saves us from reasoning about what a failed write leaves on disk.
//
// RULES    BoltFile-F1  A page stays in pending(T) until T is durable and no pinned version is older than T.
//          BoltFile-F2  A page that's allocated and freed within the current transaction can be reused immediately,
//              because it was never part of a version on disk and no reader has seen it.
//
// COST     One bit per page in the file, plus 16 bytes for each pending run of consecutive pages.
// READ NEXT  PageBatch.swift: what a commit writes.

/// The in-memory freelist: the pages that can be reused now, and the pending ones that can be reused later.
struct FreePages {
    /// Consecutive pages freed by one transaction.
    private struct Run {
        let page: UInt64
        let count: Int
    }

    /// The pages that can be allocated right now.
    var free = PageSet()
    /// The pages that can't be reused yet, grouped by the transaction that freed them, oldest first.
    private var pending: [(transaction: UInt64, runs: [Run])] = []
    /// The number of pages in `pending`.
    private(set) var pendingCount = 0
    /// Where the next search for a single page starts.
    private var nextSingle: UInt64 = 0
    /// Search hints, indexed by run length up to `longRun`. No run of n free pages starts before `runStarts[n]`.
    private var runStarts = [UInt64](repeating: 0, count: longRun + 1)
    private static let longRun = 8
    /// The shortest run length we've failed to find since pages were last freed. There's no point in searching for that
    /// length or a longer one.
    private var shortestMissingRun = Int.max
    /// Reuses freed pages right away (violating BoltFile-F1). Only used to verify that the crash tests catch this bug.
    var reusesAtOnce = false

    /// Returns the first of the `length` consecutive pages that `take` would allocate, or nil if no free run is long
    /// enough. It only mutates the search hints.
    mutating func find(_ length: Int) -> UInt64? {
        guard free.count >= length, length < shortestMissingRun else { return nil }

        // For a single page, continue after the last one we allocated and wrap around at the end (next fit). That way,
        // pages that are written together tend to be adjacent on disk.
        if length == 1 { return free.next(from: nextSingle) ?? free.next(from: 0) }

        // A large node needs consecutive pages, and gets the first run that's long enough (first fit).
        //
        // The hints are an optimization. Without them, every search in a fragmented file would revisit all the holes
        // that are too small. So we advance this length's hint to the first run that fits, or far past the end if there
        // isn't one, and search from there. Lengths over 8 share the hint for 8, which works because a run of 20 pages
        // also starts with a run of 8.
        let hintLength = min(length, Self.longRun)
        runStarts[hintLength] = free.run(of: hintLength, from: runStarts[hintLength]) ?? UInt64(UInt32.max)
        let found = free.run(of: length, from: runStarts[hintLength])
        if found == nil { shortestMissingRun = length }
        return found
    }

    /// Allocates `length` consecutive pages and returns the first, or nil if no free run is long enough.
    mutating func take(_ length: Int) -> UInt64? {
        guard let page = find(length) else { return nil }
        for offset in 0..<UInt64(length) { free.remove(page + offset) }
        if length == 1 { nextSingle = page + 1 }
        return page
    }

    /// Restarts the search for single pages, so that defragmentation fills the holes at the front of the file first.
    mutating func restartSearch() { nextSingle = 0 }

    /// Removes the run of free pages just below the high-water mark `end`, and returns the lowered mark. It stops at a
    /// pending page, since an older version may still need it.
    mutating func trim(_ end: UInt64) -> UInt64 {
        var end = end
        while end > 0, free.remove(end - 1) { end -= 1 }
        return end
    }

    /// Makes pages reusable immediately. No version may be using them, which is the case if the current transaction
    /// allocated them itself (BoltFile-F2), for example.
    mutating func reuse(_ page: UInt64, count: Int) {
        free.insert(page, count: count)

        // The rest only updates the search hints. A search that failed before might succeed now.
        shortestMissingRun = .max

        // These pages may also join their free neighbors to form a longer run. If 10 and 12 were free, freeing 11
        // creates a run of three at 10. The hints for lengths up to three must move back to 10 if they're past it, or
        // `find` would miss the run. Hints only go up to `longRun` pages, so we needn't look further than that in
        // either direction.
        var start = page
        var length = count
        while length < count + Self.longRun, free.contains(start - 1) {
            start -= 1
            length += 1
        }
        while length < Self.longRun, free.contains(start + UInt64(length)) { length += 1 }
        for hintLength in 0...min(length, Self.longRun) { runStarts[hintLength] = min(runStarts[hintLength], start) }
    }

    /// Records that the tree no longer uses these pages as of `transaction`. They stay pending until `release`.
    mutating func retire(_ page: UInt64, count: Int, by transaction: UInt64) {
        if reusesAtOnce { return reuse(page, count: count) }

        // Hold the pages back, because the previous commit still uses them. Suppose transaction T freed page 5 and
        // reused it for another node right away. Page 5 gets written, but the power fails before T's meta page does.
        // We'd restart from T-1, whose tree still points to page 5, and find T's unrelated node there.
        if pending.last?.transaction != transaction { pending.append((transaction, [])) }
        pending[pending.count - 1].runs.append(Run(page: page, count: count))
        pendingCount += count
    }

    /// Makes the pages retired by `transaction` and earlier ones reusable. The caller must ensure that `transaction` is
    /// durable and that no pinned version is older (BoltFile-F1).
    mutating func release(upTo transaction: UInt64) {
        while let oldest = pending.first, oldest.transaction <= transaction {
            for run in oldest.runs {
                reuse(run.page, count: run.count)
                pendingCount -= run.count
            }
            pending.removeFirst()
        }
    }

    /// Calls `body` for each pending page that was retired by transaction `limit` or earlier.
    func forEachPending(upTo limit: UInt64 = .max, _ body: (UInt64) -> Void) {
        for (transaction, runs) in pending where transaction <= limit {
            for run in runs { for offset in 0..<UInt64(run.count) { body(run.page + offset) } }
        }
    }
}
