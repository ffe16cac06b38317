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
// Revisions left of the double line have been compacted. `--lecture` adds version numbers, and `--details` shows more
// keys and revisions.
//
// The keys come from traces (TracedKeys.swift), or from any etcd's database (StoredKeys.swift). This file chooses the
// rows and columns and fills in a `RevisionTable`, and MVCCSentences.swift explains them.
//
// READ NEXT  MVCCSentences.swift

import Bytes
import History
import Identifiers
import Trace

struct MVCCFigure {
    typealias Record = Keyspace.Record

    /// The keys as they were before the changes. They get the first column, if there's room for it.
    struct StartingPoint {
        let revision: Revision
        let values: [Record]
    }

    /// How much we show. The brief limits keep the figure to one screen.
    private static let briefLimits = (revisions: RevisionTable.columnsPerBlock, keys: 4)
    private static let detailedLimits = (revisions: 3 * RevisionTable.columnsPerBlock, keys: 14)

    let store: KeyspaceHistory
    let level: DiagramLevel
    let hidesValues: Bool
    /// Whether the store's last revision is the cluster's current one, as far as anyone knows.
    let isCurrent: Bool

    /// The changes to draw, oldest first.
    let shownChanges: [Record]
    /// The columns and rows, both sorted.
    let revisions: [Revision]
    let keys: [ByteSlice]
    /// The key that the headline is about. Nil only if there are no rows.
    let focus: ByteSlice?

    /// How many changes the last revision is known to have, if `store` doesn't have them all.
    var lastRevisionCount: Int?
    /// Set if the notes are to name their code.
    var codeFinder: CodeFinder?

    var keyspace: Keyspace { store.keyspace }

    /// Chooses the latest of `changes`, which are sorted by revision. Without any, there must be a starting point.
    init(
        _ store: KeyspaceHistory, changes: [Record], from start: StartingPoint?, level: DiagramLevel,
        hidesValues: Bool, isCurrent: Bool
    ) {
        self.store = store
        self.level = level
        self.hidesValues = hidesValues
        self.isCurrent = isCurrent

        // Go back from the newest change, until the next one would need too many columns or rows.
        let limits = level == .details ? Self.detailedLimits : Self.briefLimits
        var revisions: Set<Revision> = []
        var keys: Set<ByteSlice> = []
        var shownCount = 0
        for change in changes.reversed() {
            let isFullWidth = revisions.count == limits.revisions && !revisions.contains(change.written.main)
            let isFullHeight = keys.count == limits.keys && !keys.contains(change.key)
            if isFullWidth || isFullHeight { break }
            revisions.insert(change.written.main)
            keys.insert(change.key)
            shownCount += 1
        }

        // If we got all the way back, use what room is left for the keys that were already there.
        if let start, shownCount == changes.count, revisions.count < limits.revisions {
            revisions.insert(start.revision)
            for value in start.values.reversed() where keys.count < limits.keys { keys.insert(value.key) }
        }

        // If the first column replaced or deleted a value, show that value in a column of its own. After a mistake,
        // it's the one that the user is looking for.
        if let first = revisions.min(), first > store.keyspace.compacted, revisions.count < limits.revisions {
            let firstChanges = changes.suffix(shownCount).filter { $0.written.main == first }
            let replaced = firstChanges.compactMap { store.record(of: $0.key, at: first.previous) }
            if replaced.contains(where: { $0.written.change == .put }) { revisions.insert(first.previous) }
        }

        shownChanges = Array(changes.suffix(shownCount))
        self.revisions = revisions.sorted()
        self.keys = keys.sorted()
        focus = (changes.last ?? start?.values.last)?.key
    }

    /// Returns the table with its sentences. The caller adds what it knows about the source.
    var table: RevisionTable {
        var table = RevisionTable()
        table.headline = headline
        table.summary = [
            "Writes never overwrite. Each change gets a revision number, and old values stay until a compaction."
        ]
        table.columns = revisions.map { RevisionTable.Column(revision: $0, operation: operation(at: $0).label) }
        for index in revisions.indices.dropFirst() {
            table.columns[index].followsGap = revisions[index].previous != revisions[index - 1]
        }
        table.columns[0].followsGap = keyspace.compacted > .zero && revisions[0] > keyspace.compacted
        table.latestValueLabel = isCurrent ? "current value" : "latest value, as of revision \(keyspace.revision)"
        table.rows = zip(keys, rowLabels).map { key, label in
            RevisionTable.Row(label: label, bars: bars(of: key), isFocus: key == focus || !hasHeadlineKey)
        }
        if keyspace.compacted > .zero {
            let column = revisions.count { $0 < keyspace.compacted }
            table.compaction = RevisionTable.Compaction(revision: keyspace.compacted, column: column)
        }

        explain(in: &table)
        return table
    }

    // MARK: - Rows

    /// The keys' names. A lock's key ends in its lease ID, which we shorten unless that makes two names the same.
    private var rowLabels: [String] {
        let labels = keys.map { name($0, limit: KeyNames.sentenceLimit) }
        return Set(labels).count == keys.count ? labels : keys.map { Typography.printable($0, limit: .max) }
    }

    func name(_ key: ByteSlice, limit: Int) -> String {
        for record in keyspace.records(of: key) where record.written.lease != .none {
            let leaseID = String(record.written.lease.rawValue, radix: 16)
            let text = Typography.printable(key, limit: .max)
            guard text.hasSuffix("/" + leaseID), leaseID.count > record.written.lease.shortName.count else { continue }
            return Typography.shortened(text.dropLast(leaseID.count) + record.written.lease.shortName, limit: limit)
        }
        return KeyNames().name(key, limit: limit)
    }

    /// Returns a bar for each of a key's values and deletions.
    private func bars(of key: ByteSlice) -> [RevisionTable.Bar] {
        // A record stays visible until the key changes again, so consecutive columns often see the same one.
        let visibleRecords = revisions.map { store.record(of: key, at: $0) }
        var bars: [RevisionTable.Bar] = []
        for (column, record) in visibleRecords.enumerated() {
            guard let record, visibleRecords.firstIndex(of: record) == column else { continue }
            if record.written.change == .put {
                let span = visibleRecords.count { $0 == record }
                bars.append(valueBar(for: record, in: column..<(column + span)))
            } else if record.written.main == revisions[column] {
                let isCompacted = record.isRemoved || record.written.main < keyspace.compacted
                let state: RevisionTable.Bar.State = isCompacted ? .compacted : .deleted
                bars.append(RevisionTable.Bar(columns: column..<(column + 1), text: "× deleted", state: state))
            }
        }
        return bars
    }

    private func valueBar(for record: Record, in columns: Range<Int>) -> RevisionTable.Bar {
        var bar = RevisionTable.Bar(columns: columns, text: value(of: record).label, state: state(of: record))
        bar.origin = record.isInherited ? "inherited" : "from \(record.written.main)"
        if record.isInherited || record.written.main != revisions[columns.lowerBound] {
            bar.detail = bar.origin
        } else if showsVersion(of: record) {
            bar.detail = "v\(record.written.version)"
        }
        return bar
    }

    /// Without a version number, one Pod or hidden value would look just like the next.
    private func showsVersion(of record: Record) -> Bool { level != .plain || value(of: record).phrase == nil }

    /// A compaction keeps the value that each key had at its revision, however old that is. The ones that were replaced
    /// by then can't be read anymore, even if the member hasn't got around to removing them.
    private func state(of record: Record) -> RevisionTable.Bar.State {
        if record.isRemoved { return .compacted }
        if let next = change(after: record), next.written.main <= keyspace.compacted { return .compacted }
        return store.record(of: record.key, at: keyspace.revision) == record ? .latest : .old
    }

    /// The next record of the same key.
    func change(after record: Record) -> Record? {
        keyspace.records.first { $0.key == record.key && $0.written.main > record.written.main }
    }

    func value(of record: Record) -> ShownValue { ShownValue(of: record, isRedacted: hidesValues) }
}
