// StoredKeys.swift: the MVCC diagram of a snapshot, a data directory or a running cluster.
//
// The figure is the same as for a traced run, but it has to be more careful about what it claims. A backup may be days
// old. After a crash, a member's database lacks the last writes that it acknowledged, which are only in its write-ahead
// log (WAL). And we only search the recent history of a running cluster. So the diagram never says "now", and it begins
// by saying which revisions it knows about.
//
// SHOWN BY   test_stored_keys.py
// READ NEXT  RevisionTable.swift

package import Bytes
package import History
package import Identifiers
import Trace

package struct StoredKeys {
    private static let maxPathLength = 40

    private let stored: StoredKeyspace
    private var figure: MVCCFigure

    /// `stored` must not be empty.
    package init(_ stored: StoredKeyspace, level: DiagramLevel, hidesValues: Bool) {
        self.stored = stored

        // A key that didn't change gets a single column, to show the value that it had all along.
        let unchanged = MVCCFigure.StartingPoint(revision: stored.searched.upperBound, values: stored.earlierValues)
        figure = MVCCFigure(
            KeyspaceHistory(stored.keyspace), changes: stored.changes, from: stored.changes.isEmpty ? unchanged : nil,
            level: level, hidesValues: hidesValues, isCurrent: false)
        figure.lastRevisionCount = stored.lastRevisionCount
    }

    /// A read that gets what the diagram only shows the start of.
    package struct SuggestedRead {
        package let key: ByteSlice
        package let revision: Revision
        /// Whether the key is just one of many that were deleted together.
        package let isOneOfMany: Bool
        package let isKubernetesObject: Bool
    }

    /// The read that returns the value the user is most likely after: the one before the last change, or else the last.
    package var suggestedRead: SuggestedRead? {
        let revision = figure.oldValueRead?.revision ?? stored.searched.upperBound
        guard let key = figure.focus, let record = figure.keyspace.record(of: key, at: revision) else { return nil }
        return SuggestedRead(
            key: key, revision: revision, isOneOfMany: figure.lastMassDeletion != nil,
            isKubernetesObject: record.written.value.slice.array.starts(with: "k8s\0".utf8))
    }

    /// `remarks` are sentences from the caller about how the keys were chosen.
    package func diagram(title: String?, isFigureOnly: Bool, width: Int, remarks: [String]) -> Diagram {
        var table = figure.table
        table.summary = remarks + sourceSentences + ["Every change gets a revision number, and each bar is one value."]

        table.footnotes += [omissionNote].compactMap(\.self)
        table.hints += [previousPageHint].compactMap(\.self)
        return table.diagram(level: figure.level, title: title, isFigureOnly: isFigureOnly, width: width)
    }

    /// Counts the changes that didn't fit. The headline may be about the last revision's, so those come first.
    private var omissionNote: String? {
        let shown = figure.shownChanges
        let omitted = stored.earlierChangeCount + stored.changes.count - shown.count
        guard omitted > 0, let last = shown.last?.written.main else { return nil }

        let inLastRevision = stored.lastRevisionCount - shown.count { $0.written.main == last }
        var counts: [String] = []
        if inLastRevision > 0 {
            counts.append("\(Typography.pluralized(inLastRevision, "more key")) at revision \(last)")
        }
        if omitted > inLastRevision { counts.append(Typography.pluralized(omitted - inLastRevision, "other change")) }
        return "Not shown: \(counts.asEnglishList)."
    }

    /// Says how to see the changes before the ones in the table, if there can be any.
    private var previousPageHint: String? {
        let first = stored.searched.lowerBound
        let lastKept = stored.changes.dropLast(figure.shownChanges.count).last?.written.main
        let lastDropped = stored.earlierChangeCount > 0 ? stored.changes.first?.written.main.previous : nil
        if let lastOmitted = lastKept ?? lastDropped {
            guard lastOmitted == figure.shownChanges.last?.written.main else {
                return "Go further back with --revisions \(first)-\(lastOmitted)."
            }

            // One revision changed more keys than fit, so a page that ends with it would be the same as this one.
            let before =
                lastOmitted > first ? ", or go further back with --revisions \(first)-\(lastOmitted.previous)" : ""
            return "Name a key or a longer prefix to see the others\(before)."
        }

        // Suggest searching a running cluster as far again, rather than all the way at once.
        guard case .cluster = stored.source, first > max(1, stored.compacted) else { return nil }
        let distance = stored.newestRevision.rawValue - first.rawValue + 1
        return "Go further back with --revisions \(max(1, first.rawValue - distance))-\(first.previous)."
    }

    private var sourceSentences: [String] {
        let newest = stored.newestRevision
        let searched = "revisions \(stored.searched.lowerBound) to \(stored.searched.upperBound)"
        let isPartial = stored.searched.lowerBound > max(1, stored.compacted) || stored.searched.upperBound < newest
        let scope = isPartial ? ["Only \(searched) were searched."] : []

        switch stored.source {
        case .snapshot(let path):
            return ["\(Self.shortened(path)) ends at revision \(newest)."] + scope
        case .dataDirectory(let path, let laterRequests):
            return ["The database in \(Self.shortened(path)) ends at revision \(newest)."]
                + Self.walSentences(laterRequests) + scope
        case .cluster(let endpoints):
            return ["\(Self.shortened(endpoints.joined(separator: ","))) answered at revision \(newest)."] + scope
        }
    }

    /// Says whether a member's WAL has writes that its database lacks.
    package static func walSentences(_ laterRequests: Int?) -> [String] {
        guard let laterRequests else { return ["The WAL can't be read in full, and may have later writes."] }
        if laterRequests == 0 { return [] }
        return ["The WAL has \(Typography.pluralized(laterRequests, "later request")) that may have changed keys."]
    }

    private static func shortened(_ path: String) -> String {
        Typography.shortened(Typography.printable(path), limit: maxPathLength)
    }
}
