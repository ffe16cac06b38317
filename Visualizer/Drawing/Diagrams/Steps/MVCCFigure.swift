// MVCCFigure.swift: a table of the values that keys have had, and which of them can still be read.
//
// etcd uses multi-version concurrency control (MVCC). Instead of overwriting a value, each write adds a record under a
// new revision number, and clients can read old revisions until a compaction removes them. This figure shows that with
// a column per revision and a row per key:
//
//     revision   2        ║3         4         5
//     color      (red) ───║blue ────────────── × deleted        a bar is the lifetime of one value
//     size                ║          big ───────────────
//                         ║          ^ read                     a read sees the bars in its column
//
// Revisions left of the double line have been compacted. `--lecture` adds version numbers and the records in the
// database file. `--details` also shows more keys and revisions, in several blocks, and lists reads and watchers.
//
// READ NEXT  Waterfall.swift

import Bytes
import Identifiers
import Trace
import TraceModel

struct MVCCFigure {
    private typealias Row = StepDiagram.Row
    private typealias Tile = StepDiagram.Tile

    /// The kind of operation that created a revision. The raw value labels its column.
    private enum Operation: String {
        case put, delete, txn
        case leaseExpired = "lease expired"
        case leaseRevoked = "lease was revoked"
        case leaseEnded = "lease ended"
    }

    /// The end of a lease, which deletes the keys attached to it.
    private struct LeaseEnd {
        let lease: LeaseID
        let operation: Operation
        let verb: String
    }

    private static let revisionsPerBlock = 6
    /// How much we show. The brief limits keep the figure to one screen.
    private static let briefLimits = (revisions: revisionsPerBlock, keys: 4)
    private static let detailedLimits = (revisions: 3 * revisionsPerBlock, keys: 14)
    private static let maxHeadlineValues = 3
    private static let maxListedClients = 8
    private static let maxListedGaps = 2
    /// Text lengths in characters. A block's columns share `blockWidth` for their values.
    private static let maxKeyLength = 48
    private static let maxRowLabelLength = 20
    private static let maxBarWidth = 32
    private static let blockWidth = 54

    private let formatter: CaptionFormatter
    private let filter: Filter
    private let store: KeyspaceHistory
    /// The changes to draw, oldest first, and their sorted revisions and keys. Never empty.
    private let shownRecords: [Keyspace.Record]
    private let revisions: [Revision]
    private let keys: [ByteSlice]
    private let keyNames: KeyNames
    private var diagram = StepDiagram(hasLanes: false)

    private var keyspace: Keyspace { store.keyspace }

    /// Builds the diagram from the latest changes that match the request's filter. Throws if there are none.
    static func draw(_ request: DiagramRequest) throws(DiagramError) -> StepDiagram {
        let store = try mostCompleteStore(for: request)
        let records = store.keyspace.records.filter { matches($0, request.filter, in: store) }
        if records.isEmpty { throw DiagramError("no revision in these traces matches the filter") }
        return MVCCFigure(store, records, request).diagram
    }

    private init(_ store: KeyspaceHistory, _ records: [Keyspace.Record], _ request: DiagramRequest) {
        self.store = store
        formatter = CaptionFormatter(request)
        filter = request.filter
        shownRecords = Self.recordsThatFit(records, compacted: store.keyspace.compacted, level: request.level)
        revisions = Set(shownRecords.map(\.written.main)).sorted()
        keys = Set(shownRecords.map(\.key)).sorted()
        keyNames = KeyNames(keys)

        let lastChangedKey = shownRecords[shownRecords.count - 1].key
        diagram.headline = headline(about: lastChangedKey)
        diagram.summary = ["Writes never overwrite. Each change gets a revision number, and the old values are kept."]

        let read = lastHistoricalRead()
        addTable(highlighting: read?.revision)
        explainOperations()
        explainCompaction()
        explainHistoricalRead(read, exampleKey: lastChangedKey)
        if formatter.level == .details { listClients() }
        addLegend()
        addOmissionNotes(matchingRecords: records)
    }

    // MARK: - Choosing what to show

    /// Picks the member whose store to draw. They all apply the same changes, but some may lag or have shorter traces.
    private static func mostCompleteStore(for request: DiagramRequest) throws(DiagramError) -> KeyspaceHistory {
        let history = request.history
        let filter = request.filter
        let cut = filter.window.map { history.cut(prefix: min($0.upperBound, history.count) + 1) } ?? history.finalCut
        let keyspaces = history.state(at: cut).keyspaces

        func completeness(_ member: MemberID) -> (newestChange: Revision, compacted: Revision, recordCount: Int) {
            let records = keyspaces[member]?.records.filter { filter.allows(key: $0.written.key) } ?? []
            return (records.last?.written.main ?? .zero, keyspaces[member]?.compacted ?? .zero, records.count)
        }
        let members = try filter.chosenMembers(request.names).filter { keyspaces[$0]?.records.isEmpty == false }
        guard let member = members.max(by: { completeness($0) < completeness($1) }) else {
            throw DiagramError("these traces contain no key changes (no `revision-written` event)")
        }
        return KeyspaceHistory(of: member, in: history, at: cut)
    }

    private static func matches(_ record: Keyspace.Record, _ filter: Filter, in store: KeyspaceHistory) -> Bool {
        guard filter.allows(key: record.written.key) else { return false }

        // The other criteria apply to the Raft log entry that made the change.
        let entry = store.entries[record.written.main]
        if let indexes = filter.indexes, !indexes.contains(entry?.index.rawValue ?? 0) { return false }
        if let terms = filter.terms, !terms.contains(entry?.term.rawValue ?? 0) { return false }
        guard let wantedRequest = filter.request else { return true }
        guard let entry, let request = store.requests[entry.id] else { return false }
        return wantedRequest == "\(request.rawValue)"
    }

    /// Returns the newest records that stay within the limits on revisions and keys, oldest first. The two on either
    /// side of a compaction are always among them, so that the table can show it.
    private static func recordsThatFit(_ records: [Keyspace.Record], compacted: Revision, level: DiagramLevel)
        -> [Keyspace.Record]
    {
        var shown: Set<Int> = [records.count - 1]
        if let lastCompacted = records.lastIndex(where: { $0.written.main < compacted }) {
            shown.formUnion([lastCompacted, min(lastCompacted + 1, records.count - 1)])
        }

        let limits = level == .details ? detailedLimits : briefLimits
        var revisions = Set(shown.map { records[$0].written.main })
        var keys = Set(shown.map { records[$0].key })
        for index in records.indices.reversed() {
            revisions.insert(records[index].written.main)
            keys.insert(records[index].key)
            if revisions.count > limits.revisions || keys.count > limits.keys { break }
            shown.insert(index)
        }
        return shown.sorted().map { records[$0] }
    }

    /// The revisions in the table, apart from the newest, that haven't been compacted.
    private var readableOldRevisions: [Revision] { revisions.dropLast().filter { $0 >= keyspace.compacted } }

    /// Finds the last time that a client successfully read one of the table's keys at an old revision.
    private func lastHistoricalRead() -> KeyspaceHistory.Lookup? {
        let oldRevisions = readableOldRevisions
        return store.lookups.last { lookup in
            guard case .found = lookup.result, oldRevisions.contains(lookup.request.revision) else { return false }
            return keys.contains(where: KeyRange(lookup.request.key, lookup.request.rangeEnd).contains)
        }
    }

    // MARK: - The table

    private mutating func addTable(highlighting readRevision: Revision?) {
        for start in stride(from: 0, to: revisions.count, by: Self.revisionsPerBlock) {
            if start > 0 { diagram.table.append(Row()) }
            let columns = Array(revisions[start...].prefix(Self.revisionsPerBlock))
            diagram.table += block(columns, highlighting: readRevision)
        }
    }

    /// Returns the rows for a group of revisions that fit side by side.
    private func block(_ columns: [Revision], highlighting readRevision: Revision?) -> [Row] {
        func row(_ label: String, _ tile: (Revision) -> Tile) -> Row {
            Row(label: label, tiles: Dictionary(uniqueKeysWithValues: zip(columns.indices, columns.map(tile))))
        }
        var rows = [
            row("revision") { Tile(text: "\($0)", isBold: true) },
            row("") { .muted(describe($0).operation.rawValue) },
        ]
        rows += keys.map { valueRow(of: $0, in: columns) }.filter { !$0.tiles.isEmpty }
        if formatter.level != .plain { rows.append(row("in the file", storedRecordsTile)) }

        let readColumn = readRevision.flatMap(columns.firstIndex)
        if let readColumn { rows.append(Row(tiles: [readColumn: Tile(text: "^ read", isBold: true)])) }

        // We mark the compaction with the double line that sequence diagrams use for a network partition.
        let lastCompacted = revisions.last { $0 < keyspace.compacted }
        let compactedColumn = lastCompacted.flatMap(columns.firstIndex)
        for index in rows.indices {
            rows[index].highlightedColumn = readColumn
            if let compactedColumn { rows[index].partitionBoundaries = [compactedColumn] }
        }
        return rows
    }

    /// Lists a revision's records that are still in the database file, such as "5.0 5.1".
    private func storedRecordsTile(at revision: Revision) -> Tile {
        let records = keyspace.records.filter { $0.written.main == revision && !$0.isRemoved }
        let names = records.map { "\(revision).\($0.written.sub)" }
        return .muted(names.count > 2 ? "\(names[0]) to \(names[names.count - 1])" : names.joined(separator: " "))
    }

    /// Returns a key's row, with a bar for each value and a cross for each deletion.
    private func valueRow(of key: ByteSlice, in columns: [Revision]) -> Row {
        var row = Row(label: keyNames.name(key, limit: Self.maxRowLabelLength))

        // A record stays visible until the key changes again. We draw it once, in the first column that sees it.
        let visibleRecords = columns.map { store.record(of: key, at: $0) }
        for (column, record) in visibleRecords.enumerated() {
            guard let record, visibleRecords.firstIndex(of: record) == column else { continue }
            let isWrittenHere = record.written.main == columns[column]
            if record.written.change == .put {
                let span = visibleRecords.count { $0 == record }
                row.tiles[column] = valueBar(for: record, span: span, isWrittenHere: isWrittenHere)
            } else if isWrittenHere {
                row.tiles[column] =
                    record.isRemoved ? Tile(text: "(×)", style: Palette.compactedValue) : .fault("× deleted")
            }
        }
        return row
    }

    private func valueBar(for record: Keyspace.Record, span: Int, isWrittenHere: Bool) -> Tile {
        let written = record.written
        let columnCount = min(Self.revisionsPerBlock, revisions.count)
        let barWidth = min(Self.maxBarWidth, span * Self.blockWidth / columnCount)
        let value = CaptionFormatter.value(written, limit: barWidth - 1)
        let detail = isWrittenHere ? formatter.wording("", or: "v\(written.version)") : "from \(written.main)"
        if record.isRemoved { return Tile(text: "(\(value))\n\(detail)", style: Palette.compactedValue, span: span) }

        let isCurrent = store.record(of: record.key, at: keyspace.revision) == record
        let style = isCurrent ? Palette.currentValue : Palette.laneHeader
        return Tile(text: "\(value)\n\(detail)", style: style, span: span)
    }

    // MARK: - Sentences

    private func name(_ key: ByteSlice) -> String { KeyNames().name(key, limit: Self.maxKeyLength) }

    private func quotedValue(_ record: Keyspace.Record) -> String { "`\(CaptionFormatter.value(record.written))`" }

    private func quotedCommand(_ read: KeyspaceHistory.Lookup) -> String {
        "`\(RequestFormatter.commandLine(read.request, limit: Self.maxKeyLength))`"
    }

    /// Summarizes a key's last few values in the table, as in "color was red, then blue, and is green now."
    private func headline(about key: ByteSlice) -> String {
        // A value from a revision that we left out still has a bar in later columns, but a deletion leaves no mark.
        let visibleValues = revisions.compactMap { store.record(of: key, at: $0) }.filter { $0.written.change == .put }
        let drawnRecords = shownRecords + visibleValues
        var records = keyspace.records(of: key).suffix(Self.maxHeadlineValues)
        while records.count > 1, !records.allSatisfy(drawnRecords.contains) { records.removeFirst() }

        let values = records.map { $0.written.change == .put ? quotedValue($0) : "deleted" }
        let leadingDeletions = records.prefix { $0.written.change != .put }.count
        let earlierValues = values.dropLast().dropFirst(leadingDeletions)

        var opening = "`\(name(key))` "
        if !earlierValues.isEmpty { opening += "was \(earlierValues.joined(separator: ", then ")), and " }
        let revision = records.last?.written.main ?? .zero
        if let end = leaseEnd(at: revision) { return opening + "was deleted when its lease \(end.verb)." }

        // If the traces are missing a later revision, or a later cluster took over, the key may have changed since.
        let isLatestCluster = formatter.history.cluster == formatter.history.clusters.latest
        let isCurrent = isLatestCluster && store.record(of: key, at: keyspace.revision) != nil
        let time = isCurrent ? "now" : "at revision \(revision)"
        return opening + "is \(values.last ?? "") \(time)."
    }

    /// Explains each kind of operation once, using its newest revision as the example.
    private mutating func explainOperations() {
        var explained: Set<Operation> = []
        let examples = revisions.reversed().filter { explained.insert(describe($0).operation).inserted }
        for revision in examples.reversed() {
            diagram.addStep("Revision \(revision): \(describe(revision).explanation).")
        }
    }

    private mutating func explainCompaction() {
        guard keyspace.compacted > .zero else { return }
        let detail = formatter.wording("", or: " Each key keeps the value that it had then.")
        diagram.addStep(
            "A compaction has freed space, so revisions before \(keyspace.compacted) can no longer be read.\(detail)")
    }

    /// Describes a client's read at an old revision. If there was none, suggests one that would work.
    private mutating func explainHistoricalRead(_ read: KeyspaceHistory.Lookup?, exampleKey: ByteSlice) {
        if let read {
            diagram.addStep("\(quotedCommand(read)) read from the marked column.")
            return
        }
        for revision in readableOldRevisions.reversed() {
            guard let record = store.record(of: exampleKey, at: revision), record.written.change == .put else {
                continue
            }
            let command = "get \(name(exampleKey)) --rev=\(revision)"
            diagram.addStep("Old values can still be read: `\(command)` would return \(quotedValue(record)).")
            return
        }
    }

    /// Returns nil unless the revision was created by a lease ending.
    private func leaseEnd(at revision: Revision) -> LeaseEnd? {
        switch store.origins[revision] {
        case .expiry(let lease): LeaseEnd(lease: lease, operation: .leaseExpired, verb: "expired")
        case .revocation(let lease): LeaseEnd(lease: lease, operation: .leaseRevoked, verb: "was revoked")
        case .endOfLease(let lease): LeaseEnd(lease: lease, operation: .leaseEnded, verb: "ended")
        case .request, .transaction, nil: nil
        }
    }

    /// Works out which operation created a revision, and explains what it did.
    private func describe(_ revision: Revision) -> (operation: Operation, explanation: String) {
        let changes = keyspace.records.filter { $0.written.main == revision }
        let changedKeys =
            changes.count > 2 ? "\(changes.count) keys" : CaptionFormatter.list(changes.map { "`\(name($0.key))`" })
        if let end = leaseEnd(at: revision) {
            // Pad the ID to 16 hex digits, as etcdctl does.
            let leaseID = (String(repeating: "0", count: 16) + String(end.lease.rawValue, radix: 16)).suffix(16)
            return (end.operation, "the lease \(leaseID) \(end.verb), which deleted \(changedKeys)")
        }

        // A delete can remove many keys at once, but only a transaction can combine a put with another change.
        let mustBeTransaction = changes.count > 1 && changes.contains { $0.written.change == .put }
        if store.origins[revision] == .transaction || mustBeTransaction {
            return (.txn, "a transaction changed \(changedKeys). All its changes share one revision")
        }

        let written = changes[0].written
        if written.change == .delete {
            return (.delete, "a client deleted \(changedKeys). That only adds a marker called a tombstone")
        }
        let effect = written.version == 1 ? "created the key" : "added a new version of the key"
        let leaseSuffix = written.lease == .none ? "" : ", with a lease"
        return (.put, "`\(CaptionFormatter.command(written))` \(effect)\(leaseSuffix)")
    }

    /// Lists the most recent reads, without repeats, and the most recent watchers of the table's keys.
    private mutating func listClients() {
        let limit = Self.maxListedClients
        var reads: [String] = []
        for lookup in store.lookups where filter.allows(lookup.request.key, upTo: lookup.request.rangeEnd) {
            let sentence = "\(quotedCommand(lookup)) \(outcome(of: lookup))."
            reads.removeAll { $0 == sentence }
            reads.append(sentence)
            if reads.count > limit { reads.removeFirst() }
        }
        for sentence in reads { diagram.addStep(sentence) }

        let watchers = store.watchers.all.filter { keys.contains(where: $0.created.watches) }
        for watcher in watchers.suffix(limit) {
            let request = watcher.created
            let range = RequestFormatter.keys(request.key.slice, request.rangeEnd.slice, limit: Self.maxKeyLength)
            let flag = request.start == .zero ? "" : " --rev=\(request.start)"
            diagram.addStep("`watch \(range)\(flag)` was sent \(Typography.pluralized(watcher.changes, "change")).")
        }

        let member = formatter.names[store.member]
        diagram.notes.append("This is \(member)'s store. At most the last \(limit) reads and watchers are listed.")
    }

    private func outcome(of lookup: KeyspaceHistory.Lookup) -> String {
        switch lookup.result {
        case .compacted: "failed: revision \(lookup.revision) was compacted"
        case .future: "failed: revision \(lookup.revision) did not exist yet"
        case .found(let count): "found \(Typography.pluralized(count, "key")) at revision \(lookup.revision)"
        }
    }

    // MARK: - Footnotes

    private mutating func addLegend() {
        if !keyNames.prefix.isEmpty { diagram.notes.append("All keys start with \(keyNames.prefix).") }
        if formatter.level != .plain {
            diagram.notes.append(
                "v1, v2: the versions of a key since its creation. "
                    + "A record such as 5.0 is the first change of revision 5.")
        }
        if shownRecords.contains(where: \.isRemoved) {
            diagram.notes.append("(In parentheses): removed by the compaction, the double line.")
        }
    }

    /// Says what didn't fit, what the filter hid and what the traces don't cover.
    private mutating func addOmissionNotes(matchingRecords: [Keyspace.Record]) {
        let omittedRevisions = Set(matchingRecords.map(\.written.main)).count - revisions.count
        let omittedKeys = Set(matchingRecords.map(\.key)).count - keys.count
        var omissions: [String] = []
        if omittedRevisions > 0 { omissions.append(Typography.pluralized(omittedRevisions, "other revision")) }
        if omittedKeys > 0 { omissions.append(Typography.pluralized(omittedKeys, "other key")) }
        if !omissions.isEmpty { diagram.notes.append("Not shown: \(CaptionFormatter.list(omissions)).") }

        if filter.keys.isEmpty, keyspace.records.contains(where: { !filter.allows(key: $0.written.key) }) {
            diagram.notes.append("Keys that start with \(CaptionFormatter.list(filter.hiddenKeys)) are left out.")
        }

        // An excerpt of a long trace skips hidden keys on purpose, so we don't report them as missing.
        let isExcerpt = formatter.history.isExcerpt
        if keyspace.unknownKeys > 0, !isExcerpt {
            let missingKeys = Typography.pluralized(keyspace.unknownKeys, "key")
            diagram.notes.append("The traces don't include the earlier values of \(missingKeys).")
        }
        let source = isExcerpt ? "The traces that were read" : "The traces"
        for gap in keyspace.untraced.suffix(Self.maxListedGaps) {
            diagram.notes.append("\(source) don't include revisions \(gap.lowerBound) to \(gap.upperBound).")
        }
    }
}
