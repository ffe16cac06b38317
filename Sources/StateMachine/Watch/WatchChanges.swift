// WatchChanges.swift: reading events from the stored history.
//
// The bucket `key` is sorted by revision, so it contains the history of the store since the last compaction. This
// is all that events need. The value of a put is already encoded in the form in which the event contains it:
//
//     stored key                      stored value                          event
//     5 _ 0                           KeyValue: key, revisions, value       PUT, kv = the stored value, byte for byte
//     6 _ 0 t                         KeyValue: key only                    DELETE, kv = the key and revision 6
//
// PREVIOUS VALUES are looked up in the store's index, at the revision before the event, so all events of a transaction
// have the values from before the transaction. A put that creates a key has no previous value, even if the same
// transaction has deleted the key before (with a range without end: MVCC/RequestCheck.swift). If the revision before
// the event is older than the last compaction, no previous value is sent.
//
// IN ETCD    server/storage/mvcc/watchable_store.go: kvsToEvents.
// READ NEXT  WatchNotify.swift: sending events to synced watchers.

import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
internal import Work

/// One change of one key. It contains views of the tree's pages, so it is valid only until the backend changes.
struct WatchChange {
    let revision: Revision
    let isDelete: Bool
    /// Whether the put starts a new generation of the key.
    let isCreation: Bool
    let key: ByteView
    /// For a put: the encoded `KeyValue`.
    let value: ByteView
    /// The encoded `KeyValue` before this revision. Empty until `loadPrevious` has found one.
    private(set) var previous = ByteView()
    private(set) var hasLoadedPrevious = false

    /// The change that `history` is at.
    init(_ history: History) throws(StoreError) {
        let stored = history.stored
        let keyValue = try history.keyValue()
        revision = stored.revision.main
        isDelete = stored.isTombstone
        isCreation = !stored.isTombstone && keyValue.createRevision == keyValue.modRevision
        key = keyValue.key
        value = history.value
    }

    /// About the size of its event.
    var byteCount: Int { value.count + previous.count }

    /// Looks up the previous value, once. Call it when a watcher needs it.
    mutating func loadPrevious(
        _ store: borrowing Store, _ backend: borrowing Backend, _ budget: inout Budget
    ) throws(StoreError) {
        guard !hasLoadedPrevious else { return }
        hasLoadedPrevious = true
        guard !isCreation, revision.previous >= store.compacted else { return }
        previous = try store.keyValue(key, at: revision.previous, in: backend, &budget) ?? ByteView()
    }
}

extension History {
    /// Every change from this revision on.
    init(_ backend: borrowing Backend, from revision: Revision) throws(StoreError) {
        try self.init(of: backend, from: KeyRevision(main: revision, sub: 0))
    }

    /// The next change up to this revision; nil at the end.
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

    var watcher: WatcherRow { Row(number: UInt32(truncatingIfNeeded: bits >> 32)) }
    var change: Int { Int(UInt32(truncatingIfNeeded: bits)) }

    static func < (left: EventMatch, right: EventMatch) -> Bool { left.bits < right.bits }
}

/// Working memory that collects changes and pairs them with the watchers that receive them.
struct EventBatch {
    /// The changes that at least one watcher receives.
    var changes: [WatchChange] = []
    /// Which watcher receives which change. Sorting groups them by watcher, with each one's changes in order (Watch-W1).
    var matches: [EventMatch] = []
    /// The ranges that contain the current key.
    var ranges: [RangeRow] = []

    /// Records that a watcher receives the current change. Follow up with `keepIfMatched`.
    mutating func addMatch(for watcher: WatcherRow) { matches.append(EventMatch(watcher, change: changes.count)) }

    /// Adds the change that the last hits refer to, if there are any.
    mutating func keepIfMatched(_ change: WatchChange) {
        if let last = matches.last, last.change == changes.count { changes.append(change) }
    }

    /// Moves the batch out of the hub. If both shared its arrays, the first change would copy them.
    mutating func take() -> EventBatch { exchange(&self, with: EventBatch()) }

    /// Prepares the batch for the next revision.
    mutating func removeChanges() {
        changes.removeAll(keepingCapacity: true)
        matches.removeAll(keepingCapacity: true)
    }

    private static let keptCapacity = threshold(100_000, atLeast: 0)

    /// Removes the changes, because they are views. Keeps the capacity, unless it is unusually large.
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

    /// Finds a watcher's run among the sorted matches by binary search.
    func group(of watcher: WatcherRow) -> Range<Int> {
        var (low, high) = (0, matches.count)
        while low < high {
            let middle = (low + high) / 2
            if matches[middle].watcher.number < watcher.number { low = middle + 1 } else { high = middle }
        }
        return group(of: watcher, from: low)
    }
}
