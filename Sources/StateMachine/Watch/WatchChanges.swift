// WatchChanges.swift: reading events from the store's history.
//
// Watches don't need an event log of their own. The backend (the database file) keeps changes sorted by revision, so a
// scan (MVCC/RevisionCursor.swift) yields every change since the last compaction, in order. A put is even stored in the
// encoding that its event uses:
//
//     revision _ sub revision  stored value                       event
//     5 _ 0                    KeyValue: key, revisions, value    PUT, kv = the stored value, byte for byte
//     6 _ 0 t (a tombstone)    KeyValue: key only                 DELETE, kv = the key and revision 6
//
// A change is one such record, and an event is a change sent to one watcher. We read change by change but respond
// watcher by watcher, so both `notify` and `catchUp` collect their matches in an `EventBatch` and then sort them:
//
//     changes    0: put /a    1: put /b
//     matches    (w2, 0) (w4, 0) (w2, 1)
//     sorted     (w2, 0) (w2, 1) | (w4, 0)      one response for w2 and one for w4
//
// IN ETCD    server/storage/mvcc/watchable_store.go: kvsToEvents.
// READ NEXT  WatchNotify.swift: sending new events to synced watchers.

import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
internal import Work

/// A put or delete of one key. It holds views (borrowed bytes) of B+tree pages, so it's only valid until the backend
/// changes.
struct WatchChange {
    let revision: Revision
    let isDelete: Bool
    /// Whether this put created the key, or recreated it after a delete.
    let isCreation: Bool
    let key: ByteView
    /// For a put: the encoded `KeyValue`.
    let value: ByteView
    /// The encoded `KeyValue` before this revision. Empty until `loadPrevious` has found one.
    private(set) var previous = ByteView()
    private(set) var hasLoadedPrevious = false

    /// Reads the change at the current position of `history`.
    init(_ history: RevisionCursor) throws(StoreError) {
        let stored = history.stored
        let keyValue = try history.keyValue()
        revision = stored.revision.main
        isDelete = stored.isTombstone
        isCreation = !stored.isTombstone && keyValue.createRevision == keyValue.modRevision
        key = keyValue.key
        value = history.value
    }

    /// The approximate size of the event.
    var byteCount: Int { value.count + previous.count }

    /// Fills in `previous` for a watcher that asked for it. Only the first call does the lookup.
    mutating func loadPrevious(
        _ store: borrowing Store, _ backend: borrowing Backend, _ budget: inout Budget
    ) throws(StoreError) {
        guard !hasLoadedPrevious else { return }
        hasLoadedPrevious = true

        // A put that creates a key has no previous value, even if the key existed until the same transaction deleted it
        // (which an open-ended range allows: MVCC/RequestCheck.swift). We also send none if the preceding revision has
        // been compacted.
        guard !isCreation, revision.previous >= store.compacted else { return }

        // Look the key up as of the preceding revision, so all of a transaction's events show the values from before
        // the transaction.
        previous = try store.keyValue(key, at: revision.previous, in: backend, &budget) ?? ByteView()
    }
}

extension RevisionCursor {
    /// Starts a scan at the first change in `revision` or later.
    init(_ backend: borrowing Backend, from revision: Revision) throws(StoreError) {
        try self.init(of: backend, from: KeyRevision(main: revision, sub: 0))
    }

    /// Returns the current change and advances. Returns nil once the scan is past `revision` or the history ends.
    mutating func nextChange(upTo revision: Revision) throws(StoreError) -> WatchChange? {
        guard isValid, stored.revision.main <= revision else { return nil }
        let change = try WatchChange(self)
        try next()
        return change
    }
}

/// One event to send: a watcher, and an index into `EventBatch.changes`. They share a word, which makes sorting fast.
struct EventMatch: Comparable {
    private let bits: UInt64

    init(_ watcher: WatcherRow, change: Int) { bits = UInt64(watcher.number) << 32 | UInt64(change) }

    var watcher: WatcherRow { WatcherRow(number: UInt32(truncatingIfNeeded: bits >> 32)) }
    var change: Int { Int(UInt32(truncatingIfNeeded: bits)) }

    static func < (left: EventMatch, right: EventMatch) -> Bool { left.bits < right.bits }
}

/// Scratch space for collecting changes and the watchers that should get them.
struct EventBatch {
    /// The changes that at least one watcher receives.
    var changes: [WatchChange] = []
    /// Who gets which change. Sorting groups them by watcher, with each one's changes in order (Watch-W1).
    var matches: [EventMatch] = []
    /// The ranges that contain the current key.
    var ranges: [RangeRow] = []

    /// Records that a watcher receives the current change. Follow up with `keepIfMatched`.
    mutating func addMatch(for watcher: WatcherRow) { matches.append(EventMatch(watcher, change: changes.count)) }

    /// Stores the current change if `addMatch` was called for it. All its watchers share this one copy.
    mutating func keepIfMatched(_ change: WatchChange) {
        if let last = matches.last, last.change == changes.count { changes.append(change) }
    }

    /// Moves the batch out of the hub. If the hub kept a reference to the arrays, the first mutation would copy them.
    mutating func take() -> EventBatch { exchange(&self, with: EventBatch()) }

    /// Prepares the batch for the next revision.
    mutating func removeChanges() {
        changes.removeAll(keepingCapacity: true)
        matches.removeAll(keepingCapacity: true)
    }

    private static let keptCapacity = threshold(100_000, atLeast: 0)

    /// Returns an empty batch to put back in the hub, so that no view outlives its page. It reuses the allocations
    /// unless they've grown unusually large.
    mutating func emptied() -> EventBatch {
        guard max(matches.capacity, ranges.capacity) < Self.keptCapacity else { return EventBatch() }
        removeChanges()
        return self
    }

    /// The run of sorted matches that begins at `start` and belongs to this watcher. It may be empty.
    func group(of watcher: WatcherRow, from start: Int) -> Range<Int> {
        var end = start
        while end < matches.count, matches[end].watcher == watcher { end += 1 }
        return start..<end
    }

    /// Groups a slice's matches by reader, keeping each reader's in order, and returns where each group is.
    mutating func sortByReader(count: Int, reader: (WatcherRow) -> Int) -> [Range<Int>] {
        // Readers are numbered from zero, so a counting sort will do. First work out where each group starts.
        var starts = [Int](repeating: 0, count: count + 1)
        for match in matches { starts[reader(match.watcher) + 1] += 1 }
        for number in 0..<count { starts[number + 1] += starts[number] }

        // Then append each match to its group.
        let unsorted = matches
        var ends = starts
        for match in unsorted {
            let number = reader(match.watcher)
            matches[ends[number]] = match
            ends[number] += 1
        }
        return (0..<count).map { starts[$0]..<ends[$0] }
    }
}
