// TracedKeys.swift: the MVCC diagram of a traced run.
//
// All members apply the same changes, so we draw the store of whichever has the most complete trace. Besides the keys,
// traces tell us which records are still in the database file, and who read or watched them. `--lecture` and
// `--details` add those to the figure.
//
// READ NEXT  StoredKeys.swift

import Bytes
import History
import Identifiers
import Trace

struct TracedKeys {
    private static let maxListedClients = 8
    private static let maxListedGaps = 2

    private var request: DiagramRequest
    private let store: KeyspaceHistory

    private var filter: Filter { request.filter }
    private var keyspace: Keyspace { store.keyspace }

    init(_ request: DiagramRequest) throws(DiagramError) {
        self.request = request
        store = try Self.mostCompleteStore(for: request)

        // `mvcc a` means the key `a`, unless there's no such key. Then it's a prefix.
        if request.prefersWholeKey {
            self.request.filter.hasWholeKeys = true
            self.request.filter.hasWholeKeys = keyspace.records.contains { filter.allows(key: $0.written.key) }
        }
    }

    /// Draws the latest changes that match the request's filter. Throws if there's nothing to draw.
    func diagram(width: Int) throws(DiagramError) -> Diagram {
        let changes = keyspace.records.filter { !$0.isInherited && matches($0) }
        let start = startingPoint
        if changes.isEmpty, start == nil { throw DiagramError("no revision in these traces matches the filter") }

        let isLatestCluster = request.history.cluster == request.history.clusters.latest
        var figure = MVCCFigure(
            store, changes: changes, from: start, level: request.level, hidesValues: filter.hidesValues,
            isCurrent: isLatestCluster)
        figure.codeFinder = request.codeFinder

        var table = figure.table
        if request.level != .plain { addStoredRecords(to: &table) }
        if request.level == .details { listClients(of: figure, in: &table) }
        table.footnotes += omissions(from: figure, of: changes) + gaps + request.traceNotes
        table.hints += request.traceHints

        let traceFootnotes = request.level == .details ? Footnotes(request.history, request.names) : nil
        return table.diagram(
            level: request.level, title: request.title, isFigureOnly: request.isFigureOnly, width: width,
            offersCode: request.offersCode, traceFootnotes: traceFootnotes)
    }

    // MARK: - Choosing what to show

    /// Picks the member whose store to draw. Some may lag, have shorter traces, or have joined later.
    private static func mostCompleteStore(for request: DiagramRequest) throws(DiagramError) -> KeyspaceHistory {
        let history = request.history
        let filter = request.filter
        let cut = history.finalCut
        let keyspaces = history.state(at: cut).keyspaces

        let candidates = try filter.chosenMembers(request.names)
        let heirs = candidates.filter { InheritedKeys.start(of: $0, in: history) != nil }
        func completeness(_ member: MemberID) -> (newest: Revision, compacted: Revision, records: Int, isHeir: Int) {
            let records = keyspaces[member]?.records.filter { filter.allows(key: $0.written.key) } ?? []
            let compacted = keyspaces[member]?.compacted ?? .zero
            return (records.last?.written.main ?? .zero, compacted, records.count, heirs.contains(member) ? 1 : 0)
        }

        let members = candidates.filter { keyspaces[$0]?.records.isEmpty == false || heirs.contains($0) }
        guard let member = members.max(by: { completeness($0) < completeness($1) }) else {
            throw DiagramError("these traces contain no key changes (no `revision-written` event)")
        }
        return KeyspaceHistory(of: member, in: history, at: cut)
    }

    private func matches(_ record: Keyspace.Record) -> Bool {
        guard filter.allows(key: record.written.key) else { return false }
        if let revisions = filter.revisions, !revisions.contains(record.written.main) { return false }

        // A change has the term of the Raft log entry that made it.
        guard let terms = filter.terms else { return true }
        return terms.contains(store.entries[record.written.main]?.term.rawValue ?? 0)
    }

    /// The keys that the cluster inherited. Nil if it didn't, or if the filter asks for something else.
    private var startingPoint: MVCCFigure.StartingPoint? {
        guard let inheritance = store.inheritance, filter.revisions?.contains(inheritance.revision) != false,
            filter.terms == nil
        else { return nil }

        let values = keyspace.records.filter { $0.isInherited && filter.allows(key: $0.written.key) }
        if values.isEmpty, !filter.keys.isEmpty, keyspace.unknownKeys == 0 { return nil }
        return MVCCFigure.StartingPoint(revision: inheritance.revision, values: values)
    }

    // MARK: - What only a trace knows

    /// Lists each revision's records that are still in the database file, such as "5.0 5.1".
    private func addStoredRecords(to table: inout RevisionTable) {
        for (index, column) in table.columns.enumerated() {
            let records = keyspace.records.filter { $0.written.main == column.revision && !$0.isRemoved }
            let names = records.filter { !$0.isInherited }.map { "\(column.revision).\($0.written.sub)" }
            table.columns[index].storedRecords =
                names.count > 2 ? "\(names[0]) to \(names[names.count - 1])" : names.joined(separator: " ")
        }
        table.footnotes.append("A record such as 5.0 is the first change of revision 5.")
    }

    /// Lists the most recent reads, without repeats, and the most recent watchers of the table's keys.
    private func listClients(of figure: MVCCFigure, in table: inout RevisionTable) {
        let limit = Self.maxListedClients
        var reads: [String] = []
        for lookup in store.lookups where filter.allows(lookup.request.key, upTo: lookup.request.rangeEnd) {
            let sentence = "\(figure.quoted(lookup)) \(outcome(of: lookup))."
            reads.removeAll { $0 == sentence }
            reads.append(sentence)
            if reads.count > limit { reads.removeFirst() }
        }
        table.clients = reads

        let watchers = store.watchers.all.filter { figure.keys.contains(where: $0.created.watches) }
        for watcher in watchers.suffix(limit) {
            let created = watcher.created
            let range = RequestFormatter.keys(created.key.slice, created.rangeEnd.slice, limit: MVCCFigure.maxKeyLength)
            let flag = created.start == .zero ? "" : " --rev=\(created.start)"
            table.clients.append(
                "`watch \(range)\(flag)` was sent \(Typography.pluralized(watcher.changes, "change")).")
        }

        let member = request.names[store.member]
        table.footnotes.append("This is \(member)'s store. At most the last \(limit) reads and watchers are listed.")
    }

    private func outcome(of lookup: KeyspaceHistory.Lookup) -> String {
        switch lookup.result {
        case .compacted: "failed: revision \(lookup.revision) was compacted"
        case .future: "failed: revision \(lookup.revision) did not exist yet"
        case .found(let count): "found \(Typography.pluralized(count, "key")) at revision \(lookup.revision)"
        }
    }

    // MARK: - Footnotes

    /// Says what didn't fit, and what the filter hid.
    private func omissions(from figure: MVCCFigure, of changes: [Keyspace.Record]) -> [String] {
        let otherRevisions = Set(changes.map(\.written.main)).subtracting(figure.revisions).count
        let matchingKeys = (changes + (startingPoint?.values ?? [])).map(\.key)
        let otherKeys = Set(matchingKeys).subtracting(figure.keys).count

        var counts: [String] = []
        if otherRevisions > 0 { counts.append(Typography.pluralized(otherRevisions, "other revision")) }
        if otherKeys > 0 { counts.append(Typography.pluralized(otherKeys, "other key")) }

        var notes: [String] = []
        if !counts.isEmpty { notes.append("Not shown: \(counts.asEnglishList).") }
        if filter.keys.isEmpty, keyspace.records.contains(where: { !filter.allows(key: $0.written.key) }) {
            notes.append("Keys that start with \(filter.hiddenKeys.asEnglishList) are left out.")
        }
        return notes
    }

    /// Says what this cluster's traces don't cover.
    private var gaps: [String] {
        var notes: [String] = []
        if let source = store.inheritance?.source {
            notes.append("Inherited values are from cluster \(source)'s traces.")
        }

        // An excerpt of a long trace skips hidden keys on purpose, so we don't report them as missing. And if we know
        // all the inherited keys, the ones that remain in the store's count were deleted.
        let isExcerpt = request.history.isExcerpt
        if keyspace.unknownKeys > 0, !isExcerpt, store.inheritance?.source == nil {
            let missingKeys = Typography.pluralized(keyspace.unknownKeys, "key")
            notes.append("The traces don't include the earlier values of \(missingKeys).")
        }
        let source = isExcerpt ? "The traces that were read" : "The traces"
        for gap in keyspace.untraced.suffix(Self.maxListedGaps) {
            notes.append("\(source) don't include revisions \(gap.lowerBound) to \(gap.upperBound).")
        }
        return notes
    }
}
