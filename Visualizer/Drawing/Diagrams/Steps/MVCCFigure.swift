// MVCCFigure.swift: which values did the keys have, and which of them can still be read?
//
//     revision   2        ║3         4         5
//     color      (red) ───║blue ────────────── × deleted        a bar is the life of one value
//     size                ║          big ───────────────
//                         ║          ^ read                     a read sees the bars in its column
//
// The double line is the compaction. The second level adds versions and the records in the file. The third has more keys and
// revisions, in several blocks, and lists reads and watchers.
//
// READ NEXT  Waterfall.swift

import Bytes
import Identifiers
import Trace
import TraceModel

struct MVCCFigure {
    private let words: CaptionFormatter
    private let filter: Filter
    private let lives: KeyspaceHistory
    /// The changes that are drawn, oldest first.
    private let shown: [Keyspace.Record]
    private let revisions: [Revision]
    private let keys: [ByteSlice]
    private let names: KeyNames
    private var diagram = StepDiagram(hasLanes: false)
    private var space: Keyspace { lives.keyspace }

    /// How many revisions fit next to each other.
    private static let blockSize = 6

    static func draw(_ request: DiagramRequest) throws(DiagramError) -> StepDiagram {
        let history = request.history
        let filter = request.filter
        let cut = filter.window.map { history.cut(prefix: min($0.upperBound, history.count) + 1) } ?? history.finalCut
        let spaces = history.state(at: cut).keyspaces
        // The member that has the newest change, and of those the longest history.
        func rank(_ member: MemberID) -> (Revision, Revision, Int) {
            let records = spaces[member]?.records.filter { filter.allows(key: $0.written.key) } ?? []
            return (records.last?.written.main ?? .zero, spaces[member]?.compacted ?? .zero, records.count)
        }
        let members = try filter.chosenMembers(request.names).filter { spaces[$0]?.records.isEmpty == false }
        guard let member = members.max(by: { rank($0) < rank($1) }) else {
            throw DiagramError("these traces contain no key changes (no `revision-written` event)")
        }
        let lives = KeyspaceHistory(of: member, in: history, at: cut)
        let records = lives.keyspace.records.filter { record in
            let entry = lives.entries[record.written.main]
            let number = entry.flatMap { lives.requests[$0.id] }.map { "\($0.rawValue)" }
            return filter.allows(key: record.written.key) && (filter.request == nil || filter.request == number)
                && filter.indexes?.contains(entry?.index.rawValue ?? 0) != false
                && filter.terms?.contains(entry?.term.rawValue ?? 0) != false
        }
        if records.isEmpty { throw DiagramError("no revision in these traces matches the filter") }
        return MVCCFigure(lives, records, request).diagram
    }

    private init(_ lives: KeyspaceHistory, _ records: [Keyspace.Record], _ request: DiagramRequest) {
        let isLong = request.level == .details
        var revisions: Set<Revision> = []
        var keys: Set<ByteSlice> = []
        shown = records.reversed().prefix { record in
            revisions.insert(record.written.main)
            keys.insert(record.key)
            return revisions.count <= (isLong ? 3 : 1) * Self.blockSize && keys.count <= (isLong ? 14 : 4)
        }.reversed()
        self.lives = lives
        self.revisions = Set(shown.map(\.written.main)).sorted()
        self.keys = Set(shown.map(\.key)).sorted()
        words = CaptionFormatter(request)
        filter = request.filter
        names = KeyNames(self.keys)
        compose()
        addNotes(all: records)
    }

    private mutating func compose() {
        let subject = shown[shown.count - 1].key
        diagram.headline = answer(about: subject)
        diagram.summary = [
            "Writes never overwrite. Each change gets a revision number, and the old values are kept."
        ]
        // Only a read that a client really made is marked: the last one of these keys at an old revision.
        let readable = revisions.dropLast().filter { $0 >= space.compacted }
        let own = lives.lookups.last { lookup in
            guard case .found = lookup.result, readable.contains(lookup.request.revision) else { return false }
            return keys.contains(where: KeyRange(lookup.request.key, lookup.request.rangeEnd).contains)
        }
        let read = own?.revision
        for start in stride(from: 0, to: revisions.count, by: Self.blockSize) {
            diagram.table +=
                (start > 0 ? [.init()] : []) + block(Array(revisions[start...].prefix(Self.blockSize)), read: read)
        }
        // The newest revision of each kind is explained.
        var kinds: Set<String> = []
        let examples = revisions.reversed().filter { kinds.insert(origin(of: $0).label).inserted }
        for revision in examples.reversed() {
            diagram.addStep("Revision \(revision): \(origin(of: revision).sentence).")
        }
        if space.compacted > .zero {
            let rule = words.wording("", or: " Each key keeps the value that it had then.")
            diagram.addStep(
                "A compaction has freed space, so revisions before \(space.compacted) can no longer be read.\(rule)")
        }
        if let own {
            diagram.addStep(
                "`\(RequestFormatter.commandLine(own.request, limit: 48))` saw the values in the marked column.")
        } else if let old = readable.last(where: { lives.record(of: subject, at: $0)?.written.change == .put }),
            let record = lives.record(of: subject, at: old)
        {
            diagram.addStep(
                "Old values can still be read: `get \(name(subject)) --rev=\(old)` would return \(result(record)).")
        }
        if words.level == .details { listClients() }
    }

    // MARK: Sentences

    private func name(_ key: ByteSlice) -> String { KeyNames().name(key, limit: 48) }

    private func result(_ record: Keyspace.Record) -> String {
        record.written.change == .put ? "`\(CaptionFormatter.value(record.written))`" : "nothing"
    }

    private func answer(about key: ByteSlice) -> String {
        let records = space.records(of: key).suffix(3)
        let values = records.map { $0.written.change == .put ? result($0) : "deleted" }
        let leadingDeletions = records.prefix { $0.written.change != .put }.count
        let earlier = values.dropLast().dropFirst(leadingDeletions).joined(separator: ", then ")
        let start = "`\(name(key))` " + (earlier.isEmpty ? "" : "was \(earlier), and ")
        let revision = records.last?.written.main ?? .zero
        if let end = endOfLease(at: revision) { return start + "was deleted when its lease \(end.verb)." }
        let isCurrent = lives.record(of: key, at: space.revision) != nil
        return start + "is \(values.last ?? "") \(isCurrent ? "now" : "at revision \(revision)")."
    }

    private func endOfLease(at revision: Revision) -> (lease: LeaseID, verb: String)? {
        switch lives.origins[revision] {
        case .expiry(let lease): (lease, "expired")
        case .revocation(let lease): (lease, "was revoked")
        case .endOfLease(let lease): (lease, "ended")
        default: nil
        }
    }

    private func origin(of revision: Revision) -> (label: String, sentence: String) {
        let changes = space.records.filter { $0.written.main == revision }
        let first = changes[0].written
        let keys =
            changes.count > 2 ? "\(changes.count) keys" : CaptionFormatter.list(changes.map { "`\(name($0.key))`" })
        if let end = endOfLease(at: revision) {
            // With as many digits as etcdctl prints.
            let name = (String(repeating: "0", count: 16) + String(end.lease.rawValue, radix: 16)).suffix(16)
            return (
                "lease \(end.verb)",
                "the lease \(name) \(end.verb), which deleted \(keys)"
            )
        }
        if lives.origins[revision] == .transaction
            || changes.count > 1 && changes.contains(where: { $0.written.change == .put })
        {
            return ("txn", "a transaction changed \(keys). All its changes share one revision")
        }
        if first.change == .delete {
            return ("delete", "a client deleted \(keys). That only adds a marker called a tombstone")
        }
        let lease = first.lease == .none ? "" : ", with a lease"
        return (
            "put",
            "`\(CaptionFormatter.command(first))` \(first.version == 1 ? "created the key" : "added a new version of the key")\(lease)"
        )
    }

    /// The newest reads, each result only once, and the watchers of the keys.
    private mutating func listClients() {
        var sentences: [String] = []
        for lookup in lives.lookups where filter.allows(lookup.request.key, upTo: lookup.request.rangeEnd) {
            let sentence = "`\(RequestFormatter.commandLine(lookup.request, limit: 48))` \(outcome(of: lookup))."
            sentences = sentences.filter { $0 != sentence }.suffix(7) + [sentence]
        }
        for state in lives.watchers.all.filter({ keys.contains(where: $0.created.watches) }).suffix(8) {
            let watcher = state.created
            let keys = RequestFormatter.keys(watcher.key.slice, watcher.rangeEnd.slice, limit: 48)
            let start = watcher.start == .zero ? "" : " --rev=\(watcher.start)"
            sentences.append("`watch \(keys)\(start)` was sent \(Typography.pluralized(state.changes, "change")).")
        }
        for sentence in sentences { diagram.addStep(sentence) }
        diagram.notes.append(
            "This is \(words.names[lives.member])'s store. At most the last 8 reads and watchers are listed.")
    }

    private func outcome(of lookup: KeyspaceHistory.Lookup) -> String {
        switch lookup.result {
        case .compacted: "failed: revision \(lookup.revision) was compacted"
        case .future: "failed: revision \(lookup.revision) did not exist yet"
        case .found(let count): "found \(Typography.pluralized(count, "key")) at revision \(lookup.revision)"
        }
    }

    private mutating func addNotes(all records: [Keyspace.Record]) {
        let older = Set(records.map(\.written.main)).count - revisions.count
        let others = Set(records.map(\.key)).count - keys.count
        let omitted = [(older, "older revision"), (others, "other key")].filter { $0.0 > 0 }.map {
            Typography.pluralized($0.0, $0.1)
        }
        if !names.prefix.isEmpty { diagram.notes.append("All keys start with \(names.prefix).") }
        if words.level != .plain {
            diagram.notes.append(
                "v1, v2: the versions of a key since its creation. A record such as 5.0 is the first change of revision 5."
            )
        }
        if shown.contains(where: \.isRemoved) {
            diagram.notes.append("(In parentheses): removed by the compaction, the double line.")
        }
        if !omitted.isEmpty { diagram.notes.append("Not shown: \(CaptionFormatter.list(omitted)).") }
        if filter.keys.isEmpty, space.records.contains(where: { !filter.allows(key: $0.written.key) }) {
            diagram.notes.append("Keys that start with \(CaptionFormatter.list(filter.hiddenKeys)) are left out.")
        }
        // An excerpt lacks the hidden keys on purpose.
        if space.unknownKeys > 0, !words.history.isExcerpt {
            diagram.notes.append("The traces don't include \(Typography.pluralized(space.unknownKeys, "earlier key")).")
        }
        for range in space.untraced.suffix(2) {
            diagram.notes.append(
                "The traces\(words.history.isExcerpt ? " that were read" : "") don't include revisions \(range.lowerBound) to \(range.upperBound)."
            )
        }
    }

    // MARK: The table

    private func block(_ columns: [Revision], read: Revision?) -> [StepDiagram.Row] {
        func row(_ label: String, _ tile: (Revision) -> StepDiagram.Tile) -> StepDiagram.Row {
            .init(label: label, tiles: Dictionary(uniqueKeysWithValues: columns.enumerated().map { ($0, tile($1)) }))
        }
        var rows = [row("revision") { .init(text: "\($0)", isBold: true) }, row("") { .muted(origin(of: $0).label) }]
        rows += keys.map { bars(of: $0, in: columns) }.filter { !$0.tiles.isEmpty }
        if words.level != .plain { rows.append(row("in the file", stored)) }
        let marked = read.flatMap(columns.firstIndex)
        if let marked { rows.append(.init(tiles: [marked: .init(text: "^ read", isBold: true)])) }
        let wall = revisions.last { $0 < space.compacted }.flatMap(columns.firstIndex)
        return rows.map {
            .init(
                label: $0.label, tiles: $0.tiles, partitionBoundaries: wall.map { [$0] } ?? [],
                highlightedColumn: marked)
        }
    }

    private func stored(at revision: Revision) -> StepDiagram.Tile {
        let records = space.records.filter { $0.written.main == revision && !$0.isRemoved }.map {
            "\(revision).\($0.written.sub)"
        }
        return .muted(
            records.count > 2 ? "\(records[0]) to \(records[records.count - 1])" : records.joined(separator: " "))
    }

    private func bars(of key: ByteSlice, in columns: [Revision]) -> StepDiagram.Row {
        var row = StepDiagram.Row(label: names.name(key, limit: 20))
        let records = columns.map { lives.record(of: key, at: $0) }
        for (column, record) in records.enumerated() where records.firstIndex(of: record) == column {
            guard let record else { continue }
            let written = record.written
            let isNew = written.main == columns[column]
            guard written.change == .put else {
                if isNew {
                    row.tiles[column] =
                        record.isRemoved ? .init(text: "(×)", style: Palette.compactedValue) : .fault("× deleted")
                }
                continue
            }
            let span = records.count { $0 == record }
            let value = CaptionFormatter.value(
                written, limit: min(32, span * 54 / min(Self.blockSize, revisions.count)) - 1)
            let remark = isNew ? words.wording("", or: "v\(written.version)") : "from \(written.main)"
            let look = lives.record(of: key, at: space.revision) == record ? Palette.currentValue : Palette.laneHeader
            let text = record.isRemoved ? "(\(value))" : value
            row.tiles[column] = .init(
                text: "\(text)\n\(remark)", style: record.isRemoved ? Palette.compactedValue : look, span: span)
        }
        return row
    }
}
