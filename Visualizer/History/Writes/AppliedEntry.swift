// AppliedEntry.swift: finds what a member's state machine did when it applied one log entry.
//
// Applying an entry produces several trace events, but only the last one, `entry-applied`, says which entry it was:
//
//     comparison-evaluated, ...  ->  txn-decided  ->  revision-written, ...  ->  entry-applied
//
// A member applies one entry at a time, so we can collect the rest by walking back to the previous `entry-applied`.
// The complication is read-only transactions. They have no log entry, yet they report their comparisons with the same
// events, and we mustn't credit those to the next entry.
//
// READ NEXT  WriteSteps.swift

import Identifiers
package import Trace

/// The events that one member recorded while applying one entry, as indexes into the history.
package struct AppliedEntry: Hashable, Sendable {
    /// A transaction's comparisons in evaluation order, including those of nested transactions.
    package fileprivate(set) var comparisons: [Int] = []
    /// The event that says which branch the outermost transaction took, or nil if there's no such event.
    package fileprivate(set) var decision: Int?
    /// The `revision-written` events, oldest first.
    package fileprivate(set) var written: [Int] = []
}

/// A transaction's comparisons, and the branch that it took as a result.
package struct TransactionDecision {
    package let comparisons: [ComparisonEvaluated]
    package let branch: TxnDecided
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

    /// The decision of the transaction that ends with `lastEvent` (see `appliedEntry`). Nil if the traces lack it.
    func decision(before lastEvent: Int) -> TransactionDecision? {
        let entry = appliedEntry(at: lastEvent)
        guard let branch = payload(TxnDecided.self, at: entry.decision) else { return nil }
        let comparisons = entry.comparisons.compactMap { payload(ComparisonEvaluated.self, at: $0) }
        return TransactionDecision(comparisons: comparisons, branch: branch)
    }

    /// The key changes made by the entry that was applied at `event`, oldest first.
    func changes(appliedAt event: Int) -> [RevisionWritten] {
        appliedEntry(at: event).written.compactMap { payload(RevisionWritten.self, at: $0) }
    }

    /// The keys that an entry compared or wrote. A key can appear more than once.
    package func keys(of entry: AppliedEntry) -> [TraceBytes] {
        let compared = entry.comparisons.compactMap { payload(ComparisonEvaluated.self, at: $0)?.key }
        let written = entry.written.compactMap { payload(RevisionWritten.self, at: $0)?.key }
        return compared + written
    }
}

/// An entry's events start after the previous entry was applied or, for the first entry, after Raft started.
private let entryBoundaries = EventKinds(EntryApplied.kind, RaftStarted.kind)
private let clientReplies = EventKinds(RequestCompleted.kind, RequestRejected.kind)
