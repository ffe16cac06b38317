// DataLossWarnings.swift: the ways in which salvaged data may differ from what the cluster had (Salvage-S2).
//
// A salvaged store looks just like a healthy one, so the operator has to be told about everything that was lost or
// guessed. Each `StoreImage` collects these warnings as it's repaired and replayed. If we know which key is affected,
// we flag that key. Otherwise we record a range of lost revisions, and any key last written before them may be
// outdated.
//
// Most warnings only mean that a key can't be checked: one lost log entry could have changed any of a thousand keys,
// but probably changed just one. The report counts those keys, and lists the few with actual evidence of a problem.
//
// READ NEXT  CorruptValues.swift

internal import Bytes
package import Identifiers

/// Why a key may be wrong. More serious warnings sort first.
package enum KeyWarning: Comparable, CaseIterable, Sendable {
    /// The value was proven corrupt, so the result has an earlier value or omits the key.
    case refuted
    /// A source shows a change to the key that we couldn't recover.
    case lost
    /// The value looks overwritten, or two copies differ and we can't tell which is right.
    case corrupt
    /// A free page holds a change to the key that's newer than the last fully recovered revision.
    case stray
    /// A later put or deletion may have been lost.
    case outdated
    /// The log has a write to the key, but we don't know whether it took effect.
    case guessed
    /// The key's last change isn't known to be committed.
    case uncommitted
    /// The value is right, but the key's version number may not count every earlier change.
    case recounted

    /// Whether a source shows a problem with this particular key, as opposed to our being unable to check it.
    package var hasEvidence: Bool { self <= .stray }
}

/// A range of revisions in which changes to unknown keys were lost.
package struct LostRevisions: Sendable {
    /// The last revision before the range.
    package let after: Int64
    /// The last revision in the range, or nil if any later revision may be affected.
    package var upTo: Int64?
    /// The missing log entries, if a hole in the log caused the loss.
    package var entries: ClosedRange<LogIndex>?
}

/// Everything that may be wrong with one `StoreImage`.
struct DataLossWarnings {
    /// Log entries that we replayed without knowing whether they were committed.
    struct Uncommitted {
        let entries: ClosedRange<LogIndex>
        /// The store's revision before the first of them.
        let revisionBefore: Int64
    }

    /// The most serious warning for each flagged key.
    private(set) var keys: [ByteSlice: KeyWarning] = [:]
    var losses: [LostRevisions] = []
    /// Any key last written at or before this revision may be outdated.
    var outdatedUpTo: Int64 = 0
    /// Changes after this revision may be numbered differently than in the cluster. Nil if all the numbers are right.
    private(set) var renumberedAfter: Int64?
    /// Revisions that we can't attribute to a key.
    var unknownRevisions: [ClosedRange<Int64>] = []
    /// Whether leases may be missing or wrong.
    var hasLostLeases = false
    /// Whether users, roles or the auth setting may be missing or wrong.
    var hasLostUsers = false

    private(set) var uncommitted: Uncommitted?
    /// Leases that were missing but in use, so we granted them again.
    var restoredLeases: Set<LeaseID> = []

    /// Whether a replay can rely on the image. This ignores `uncommitted` and `restoredLeases`, which are reported but
    /// don't make later entries uncertain.
    var isEmpty: Bool { keys.isEmpty && losses.isEmpty && renumberedAfter == nil && !hasLostLeases && !hasLostUsers }

    /// Ranks two images' warnings, looking first at the kinds that can affect the most keys.
    func isLessSevere(than other: DataLossWarnings) -> Bool {
        if outdatedUpTo != other.outdatedUpTo { return outdatedUpTo < other.outdatedUpTo }
        if losses.count != other.losses.count { return losses.count < other.losses.count }
        if keys.count != other.keys.count { return keys.count < other.keys.count }
        return isEmpty && !other.isEmpty
    }

    /// Flags a key, unless it already has a more serious warning.
    mutating func add(_ warning: KeyWarning, _ key: ByteView) {
        let key = ByteSlice(copying: key)
        keys[key] = min(keys[key] ?? warning, warning)
    }

    /// Relaxes a key's warning after a write that definitely took effect. A deletion clears it, while a put leaves only
    /// the version number uncertain.
    mutating func recordOverwrite(_ key: ByteSlice, isDeleted: Bool) {
        guard keys[key] != nil else { return }
        keys[key] = isDeleted ? nil : .recounted
    }

    mutating func markRenumbered(after revision: Int64) { renumberedAfter = min(renumberedAfter ?? revision, revision) }

    /// Records that log entries are missing after the store reached `revision`. Pass nil if their indexes are unknown.
    mutating func recordHole(_ entries: ClosedRange<LogIndex>?, at revision: Int64) {
        // Report adjacent holes as one loss.
        if let entries, let previous = losses.last?.entries, previous.upperBound.next == entries.lowerBound {
            losses[losses.count - 1].entries = previous.lowerBound...entries.upperBound
        } else {
            let lastReliableRevision = min(renumberedAfter ?? revision, revision)
            losses.append(LostRevisions(after: lastReliableRevision, entries: entries))
        }

        // The missing entries could have changed any key, lease or user, and we don't know how many revisions they
        // used.
        outdatedUpTo = max(outdatedUpTo, revision)
        let isAlreadyUnknown = unknownRevisions.contains { $0.contains(revision + 1) && $0.upperBound == .max }
        if !isAlreadyUnknown { unknownRevisions.append((revision + 1)...Int64.max) }
        markRenumbered(after: revision)
        hasLostLeases = true
        hasLostUsers = true
    }

    /// Extends `uncommitted` to entry `index`, which is about to be applied to a store at `revision`.
    mutating func recordUncommitted(_ index: LogIndex, at revision: Int64) {
        let firstIndex = uncommitted?.entries.lowerBound ?? index
        let revisionBefore = uncommitted?.revisionBefore ?? revision
        uncommitted = Uncommitted(entries: firstIndex...index, revisionBefore: revisionBefore)
    }
}
