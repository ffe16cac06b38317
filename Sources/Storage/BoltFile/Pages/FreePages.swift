// FreePages.swift: deciding when a free page can be reused.
//
// Copy-on-write moves every changed node to a new page, so each commit leaves some old pages unused. They cannot be
// overwritten immediately: a reader may still be using the old version, and a crash before the commit is durable
// makes the old version the current one again. A page freed by transaction T waits until neither can happen:
//
//     freed by T --> pending(T) --[T's meta is durable, and every pinned version is >= T]--> free --> taken
//
// EXAMPLE OF A CRASH that this prevents: transaction T frees page 5 and reuses it immediately for another node.
// Page 5 is written, but the power fails before the meta page of T. After the restart, the newest valid meta is
// that of T-1. Its tree still uses page 5, which now contains data of T.
//
// T+1 could safely reuse the page even before T is durable, because batches are written in order. Waiting costs
// almost nothing, and we do not have to reason about what a failed write leaves on disk.
//
// RULES    BoltFile-F1  A page leaves pending(T) only when T is durable and no pinned version is older than T.
//          BoltFile-F2  A page that the current transaction both allocated and freed is free immediately, because no
//              version on disk and no reader has ever used it.
//
// COST     One bit per page of the file and 16 bytes per pending run of pages. The search for a single page starts
//          after the last one taken, so pages that are written together tend to be neighbours.
// READ NEXT  PageBatch.swift: what a commit writes.

/// The free pages of a file, and those that will be free later.
struct FreePages {
    /// Consecutive pages freed by one transaction.
    private struct Run {
        let page: UInt64
        let count: Int
    }

    /// The pages that can be used now.
    var free = PageSet()
    /// The pages that cannot be reused yet, by the transaction that freed them, oldest first.
    private var pending: [(transaction: UInt64, runs: [Run])] = []
    /// The number of pages in `pending`.
    private(set) var pendingCount = 0
    /// Where the search for the next single page begins.
    private var nextSingle: UInt64 = 0
    /// For each length up to `longRun`, a page before which no free run of that length begins. Without it, each search
    /// in a fragmented file would visit all the holes that are too short.
    private var runStarts = [UInt64](repeating: 0, count: longRun + 1)
    private static let longRun = 8
    /// The shortest run that was not found since pages were last freed. Longer ones need no search.
    private var missingRun = Int.max
    /// Breaks BoltFile-F1: freed pages are reused immediately. Only for the test which shows that the crash tests can
    /// detect this bug.
    var reusesAtOnce = false

    /// The consecutive pages that `take` would allocate. Returns nil if there are not enough in a row.
    mutating func find(_ length: Int) -> UInt64? {
        guard free.count >= length, length < missingRun else { return nil }
        if length == 1 { return free.next(from: nextSingle) ?? free.next(from: 0) }
        let known = min(length, Self.longRun)
        runStarts[known] = free.run(of: known, from: runStarts[known]) ?? UInt64(UInt32.max)
        let found = free.run(of: length, from: runStarts[known])
        if found == nil { missingRun = length }
        return found
    }

    /// Allocates `length` consecutive pages. Returns nil if there are not enough in a row.
    mutating func take(_ length: Int) -> UInt64? {
        guard let page = find(length) else { return nil }
        for offset in 0..<UInt64(length) { free.remove(page + offset) }
        if length == 1 { nextSingle = page + 1 }
        return page
    }

    /// Lets the search for single pages begin at the start of the file.
    mutating func restartSearch() { nextSingle = 0 }

    /// Removes the free pages directly before `end`, and returns the new end.
    mutating func trim(_ end: UInt64) -> UInt64 {
        var end = end
        while end > 0, free.remove(end - 1) { end -= 1 }
        return end
    }

    /// Frees pages that no version uses, such as those that the current transaction allocated itself (BoltFile-F2).
    mutating func reuse(_ page: UInt64, count: Int) {
        free.insert(page, count: count)
        missingRun = .max
        // With their free neighbours, they may form a longer run.
        var start = page
        var length = count
        while length < count + Self.longRun, free.contains(start - 1) {
            start -= 1
            length += 1
        }
        while length < Self.longRun, free.contains(start + UInt64(length)) { length += 1 }
        for known in 0...min(length, Self.longRun) { runStarts[known] = min(runStarts[known], start) }
    }

    /// Records that `transaction` and later ones no longer use these pages.
    mutating func retire(_ page: UInt64, count: Int, by transaction: UInt64) {
        if reusesAtOnce { return reuse(page, count: count) }
        if pending.last?.transaction != transaction { pending.append((transaction, [])) }
        pending[pending.count - 1].runs.append(Run(page: page, count: count))
        pendingCount += count
    }

    /// Frees the pages that were retired by transactions up to `transaction`. The caller must pass a transaction
    /// that is durable and not newer than any pinned version (BoltFile-F1).
    mutating func release(upTo transaction: UInt64) {
        while let oldest = pending.first, oldest.transaction <= transaction {
            for run in oldest.runs {
                reuse(run.page, count: run.count)
                pendingCount -= run.count
            }
            pending.removeFirst()
        }
    }

    /// Calls `body` for each page that is still pending from transactions up to `limit`.
    func forEachPending(upTo limit: UInt64 = .max, _ body: (UInt64) -> Void) {
        for (transaction, runs) in pending where transaction <= limit {
            for run in runs { for offset in 0..<UInt64(run.count) { body(run.page + offset) } }
        }
    }
}
