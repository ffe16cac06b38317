// AppliedEntry.swift: what applying one entry did, and which watchers received it.
//
// Only the last of these events names the entry. The others belong to it because they come directly before it:
//
//     comparison-evaluated, ... -> txn-decided -> revision-written, ... -> entry-applied -> watch-events-sent, ...
//
// A watch event has no key. It names its watcher, whose `watcher-created` has the range of keys, and a revision.
//
// READ NEXT  InjectedFaults.swift

import Identifiers
package import Trace

/// The events of one entry in the state machine of one member.
package struct AppliedEntry: Hashable, Sendable {
    /// The comparisons of a transaction in their order, including those of nested transactions.
    package fileprivate(set) var comparisons: [Int] = []
    /// The event that says which branch the outermost transaction took.
    package fileprivate(set) var decision: Int?
    package fileprivate(set) var written: [Int] = []
}

extension CausalHistory {
    /// Collects the events that led up to `lastEvent`, which is either an `entry-applied` or the reply to a read-only
    /// transaction.
    package func appliedEntry(at lastEvent: Int) -> AppliedEntry {
        var entry = AppliedEntry()
        let applied = payload(EntryApplied.self, at: lastEvent)
        var isInTransaction = applied == nil || applied?.method == .txn

        for event in earlier(than: lastEvent, within: .max) {
            if isAny(of: entryBoundaries, event) { break }

            // Any comparisons before another request's reply belong to an earlier, read-only transaction.
            if isAny(of: clientReplies, event) { isInTransaction = false }
            if isInTransaction {
                if payload(ComparisonEvaluated.self, at: event) != nil { entry.comparisons.append(event) }
                if payload(TxnDecided.self, at: event) != nil { entry.decision = event }
            }

            if let applied, payload(RevisionWritten.self, at: event)?.main == applied.revision {
                entry.written.append(event)
            }
        }

        entry.comparisons.reverse()
        entry.written.reverse()
        return entry
    }

    func changes(appliedAt event: Int) -> [RevisionWritten] {
        appliedEntry(at: event).written.compactMap { payload(RevisionWritten.self, at: $0) }
    }

    /// The keys that an entry compared or wrote.
    package func keys(of entry: AppliedEntry) -> [TraceBytes] {
        let compared = entry.comparisons.compactMap { payload(ComparisonEvaluated.self, at: $0)?.key }
        let written = entry.written.compactMap { payload(RevisionWritten.self, at: $0)?.key }
        return compared + written
    }
}

/// An entry's events start after the previous entry was applied or, for the first entry, after Raft started.
private let entryBoundaries = EventKinds(EntryApplied.kind, RaftStarted.kind)
private let clientReplies = EventKinds(RequestCompleted.kind, RequestRejected.kind)
