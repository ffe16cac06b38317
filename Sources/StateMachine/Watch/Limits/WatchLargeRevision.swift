// WatchLargeRevision.swift: catching up on a revision that is too large for one call.
//
// The events of a revision must be sent together, and one deletion can have a million of them. Any client can ask for
// them again and again by watching from that revision, so reading them must not delay other requests. The readers stay
// together, and each call of `catchUp` adds the next events to their responses:
//
//     revision 90    90_0 ... 90_4095 | 90_4096 ... 90_8191 | ... 90_999999 |
//     responses      encode           | encode              | encode, send  |
//
// Other requests run between the calls, and may cancel a watcher or compact the revision. The responses hold copies.
//
// READ NEXT  WatchReplies.swift: encoding the responses.

import Backend
import Containers
import Identifiers
import MVCC
import Work

struct LargeRevision {
    /// The change at which the next call begins.
    fileprivate var next: KeyRevision
    /// The events so far, in the order of `readers`.
    fileprivate var responses: [CollectedEvents]
    fileprivate(set) var byteCount = 0
    /// The store's last compaction at the beginning. A later one may remove these changes, or the pairs before them.
    fileprivate let compacted: Revision

    init(_ revision: Revision, readerCount: Int, compacted: Revision) {
        self.compacted = compacted
        next = KeyRevision(main: revision, sub: 0)
        responses = (0..<readerCount).map { _ in CollectedEvents() }
    }
}

extension WatchHub {
    /// If the responses together are larger, only the first reader continues. The others read the revision again later.
    private static let collectedLimit = threshold(16 << 20, atLeast: 1)

    /// Reads the next changes of the revision. After the last one, sends the responses and dismisses the readers.
    mutating func continueLargeRevision(
        _ batch: inout EventBatch, _ store: borrowing Store, _ backend: borrowing Backend, _ header: HeaderFields,
        _ budget: inout Budget
    ) throws(StoreError) {
        guard var large = scan.largeRevision.take() else { return }
        let revision = large.next.main
        let isWanted = scan.readers.contains { watchers[$0.watcher].state == .reading && !$0.isPostponed }
        let isIntact = store.compacted < revision || store.compacted == large.compacted
        guard isWanted, isIntact else {
            for reader in scan.readers where watchers[reader.watcher].state == .reading {
                leaveScan(reader.watcher, next: watchers[reader.watcher].next)
            }
            return
        }
        var history = try History(of: backend, from: large.next)
        repeat {
            guard let change = try history.nextChange(upTo: revision) else { break }
            batch.removeChanges()
            try matchReaders(of: change, &batch, store, backend, &budget)
            for match in batch.matches {
                collect(batch.changes[0], for: Int(watchers[match.watcher].reader), in: &large, header)
            }
        } while !budget.isSpent
        guard history.isValid, history.stored.revision.main == revision else {
            return sendToReaders(large, header)
        }
        large.next = history.stored.revision
        scan.largeRevision = large
    }

    private mutating func sendToReaders(_ large: LargeRevision, _ header: HeaderFields) {
        for (reader, response) in zip(scan.readers, large.responses) where watchers[reader.watcher].state == .reading {
            let wasSent = !reader.isPostponed && send(response, to: reader.watcher, header)
            leaveScan(reader.watcher, next: wasSent ? large.next.main.next : watchers[reader.watcher].next)
        }
    }

    /// Adds an event to the response of a reader, or postpones the reader if the responses take too much memory.
    private mutating func collect(
        _ change: WatchChange, for reader: Int, in large: inout LargeRevision, _ header: HeaderFields
    ) {
        guard reader == 0 || large.byteCount < Self.collectedLimit else {
            scan.readers[reader].isPostponed = true
            return
        }
        large.byteCount += add(change, to: large.responses[reader], of: watchers[scan.readers[reader].watcher], header)
    }
}
