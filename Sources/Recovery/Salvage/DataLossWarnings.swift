// DataLossWarnings.swift: everything in which an image may differ from the store that the cluster had (Salvage-S2).
//
// Where we know the key, the doubt is about this key. Where we do not, it is about a range of revisions, and then any
// key that was last written before them may be outdated.
//
// Most doubts only say that a key cannot be checked: one lost entry may have changed any of a thousand keys, but has
// probably changed one. The report counts those keys, and lists the few against which there is evidence.
//
// READ NEXT  CorruptValues.swift

internal import Bytes
package import Identifiers

/// Why a key may be wrong, the most serious reason first.
package enum KeyWarning: Comparable, CaseIterable, Sendable {
    /// Its value is proven wrong, so the result has an earlier one, or none.
    case refuted
    /// A source shows a change of it that cannot be used.
    case lost
    /// Its value looks overwritten, or two sources differ, and nothing decides.
    case corrupt
    /// A free page has a change of it after the last revision that is complete.
    case stray
    /// A later change or deletion may be lost.
    case outdated
    /// The log has a write of it, but it is not known whether that has taken effect.
    case guessed
    /// Its last change is not known to be committed.
    case uncommitted
    /// Its value is right, but an earlier change may be missing in its version.
    case recounted

    /// Whether a source shows that something is wrong with this very key. Otherwise we only cannot check it.
    package var hasEvidence: Bool { self <= .stray }
}

/// Changes of unknown keys are missing.
package struct LostRevisions: Sendable {
    /// They have revisions after the first number, up to the second one. Nil if any later revision may be affected.
    package let after: Int64
    package var upTo: Int64?
    /// The entries, if the loss is a hole in the log.
    package var entries: ClosedRange<LogIndex>?
}

struct DataLossWarnings {
    /// Log entries that we replayed without knowing whether they were committed.
    struct Uncommitted {
        let entries: ClosedRange<LogIndex>
        /// The store's revision before the first of them.
        let revisionBefore: Int64
    }

    private(set) var keys: [ByteSlice: KeyWarning] = [:]
    var losses: [LostRevisions] = []
    /// Any key whose last row is not later than this may be outdated.
    var outdatedUpTo: Int64 = 0
    /// Later changes may have other revisions than they had in the cluster.
    private(set) var renumberedAfter: Int64?
    /// The revisions for which we cannot tell which key has them.
    var unknownRevisions: [ClosedRange<Int64>] = []
    var hasLostLeases = false
    var hasLostUsers = false

    private(set) var uncommitted: Uncommitted?
    var restoredLeases: Set<LeaseID> = []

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

    /// For a write that has certainly taken effect.
    mutating func recordOverwrite(_ key: ByteSlice, isDeleted: Bool) {
        guard keys[key] != nil else { return }
        keys[key] = isDeleted ? nil : .recounted
    }

    mutating func markRenumbered(after revision: Int64) { renumberedAfter = min(renumberedAfter ?? revision, revision) }

    /// Entries are missing after this revision, and may have done anything.
    mutating func recordHole(_ entries: ClosedRange<LogIndex>?, at revision: Int64) {
        // Report adjacent holes as one loss.
        if let entries, let previous = losses.last?.entries, previous.upperBound.next == entries.lowerBound {
            losses[losses.count - 1].entries = previous.lowerBound...entries.upperBound
        } else {
            let lastReliableRevision = min(renumberedAfter ?? revision, revision)
            losses.append(LostRevisions(after: lastReliableRevision, entries: entries))
        }

        outdatedUpTo = max(outdatedUpTo, revision)
        let isAlreadyUnknown = unknownRevisions.contains { $0.contains(revision + 1) && $0.upperBound == .max }
        if !isAlreadyUnknown { unknownRevisions.append((revision + 1)...Int64.max) }
        markRenumbered(after: revision)
        hasLostLeases = true
        hasLostUsers = true
    }

    mutating func recordUncommitted(_ index: LogIndex, at revision: Int64) {
        let firstIndex = uncommitted?.entries.lowerBound ?? index
        let revisionBefore = uncommitted?.revisionBefore ?? revision
        uncommitted = Uncommitted(entries: firstIndex...index, revisionBefore: revisionBefore)
    }
}
