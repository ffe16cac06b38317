// KeySource.swift: what the two ways of reading a key's history have in common.
//
// Without traces, the MVCC diagram gets its changes from a database file (KeyReader.swift) or from a running cluster
// (KeyWatcher.swift). Both go through the changes from oldest to newest, and there can be millions of them, so both
// keep only the last few.
//
// READ NEXT  KeyReader.swift

package import Bytes
package import CommandTree
package import History
package import Identifiers

/// The keys to read.
package enum KeyChoice {
    case key(ByteSlice)
    /// The keys that start with any of these. An empty prefix matches every key.
    case prefixes([ByteSlice])

    func includes(_ candidate: ByteView) -> Bool {
        switch self {
        case .key(let key): key.view == candidate
        case .prefixes(let prefixes): prefixes.contains { candidate.starts(with: $0.view) }
        }
    }
}

/// Receives the name of the current step, and the fraction of it that's done, if we can tell.
package typealias ProgressHandler = (_ step: String, _ fraction: Double?) -> Void

/// A database or a cluster that can be searched for changes.
package protocol KeySource {
    var newestRevision: Revision { get }

    /// Returns the last changes in `revisions`, or the latest ones if that's nil.
    func changes(to keys: KeyChoice, in revisions: ClosedRange<Revision>?) throws(CommandFailure) -> StoredKeyspace
}

extension KeySource {
    /// Returns the last revision to search. Throws if the store hasn't reached the first.
    func lastRevision(of revisions: ClosedRange<Revision>?) throws(CommandFailure) -> Revision {
        guard let revisions else { return newestRevision }
        guard revisions.lowerBound <= newestRevision else {
            throw CommandFailure("there is no revision \(revisions.lowerBound); the last one is \(newestRevision)")
        }
        return min(revisions.upperBound, newestRevision)
    }

    func compactedFailure(_ compacted: Revision) -> CommandFailure {
        CommandFailure("the revisions before \(compacted) have been compacted", hint: "An older backup may have them.")
    }
}

/// Keeps the last of a long series of changes, and counts the others.
struct LastChanges<Change> {
    private let limit = StoredKeyspace.maxChanges
    private var buffer: [(change: Change, revision: Revision)] = []
    private var count = 0
    /// How many changes the newest revision has, even if we couldn't keep them all.
    private(set) var lastRevisionCount = 0

    /// If the limit falls in the middle of an older revision, we leave that one out. A key whose change was cut off
    /// would otherwise look as if it hadn't changed then.
    var changes: [Change] {
        let kept = buffer.suffix(limit)
        guard let cut = buffer.dropLast(limit).last?.revision, cut != kept.last?.revision else {
            return kept.map(\.change)
        }
        return kept.drop { $0.revision == cut }.map(\.change)
    }

    var droppedCount: Int { count - changes.count }

    mutating func append(_ change: Change, at revision: Revision) {
        lastRevisionCount = revision == buffer.last?.revision ? lastRevisionCount + 1 : 1
        count += 1

        // Drop many at once, so that we don't have to shift the array for every new change.
        if buffer.count == 2 * limit { buffer.removeFirst(limit) }
        buffer.append((change, revision))
    }
}
