// MVCCPicture.swift: all revisions of all keys, and which of them can still be read.
//
//     revision    2     3     4     5     6 compacted   7     8        one column: one revision of the whole store
//     request   put x put y put x  txn   delete y     put y  ...
//     x          (1)   ───   (2)   [3]   ───          ───   [4]        one row: the history of one key;
//     y                (1)   ───   ───   ✕ delete     [9]   ───        a generation runs from create to tombstone
//     file       2.0   3.0   4.0   5.0    6.0 t       7.0              the records in the bucket `key`
//
//     ① get x --rev=7    newest revision of x that is <= 7      ->  [3]
//
//     (1)  a value that the compaction removed      [3]  a value that can still be read
//
// Each box is a record that a `revision-written` event reported. If a `compaction-step` removed the record, its box
// is pale and struck through. Below the map are the newest requests of clients, at most eight, with
// their results.
//
// If the map is too large, the latest revisions and the keys with the most changes are drawn, and the rest are counted.
//
// This is the last file of the module. The program that uses it begins in visualizer/visualizer.swift.

import Bytes
import Identifiers
import Trace
import TraceModel

/// Shows the revisions of one member.
package struct MVCCPicture {
    /// Draws the member that the filter selects, or the one with the most records, and of those the one with the most
    /// watchers of the selected keys.
    package static func draw(_ request: PictureRequest, width: Int) throws(PictureError) -> Picture {
        let history = request.history
        let last = request.filter.window.map { min($0.upperBound, history.count) }
        let cut = last.map { history.cut(prefix: $0 + 1) } ?? history.wholeCut
        let spaces = history.state(at: cut).keyspaces.filter { !$0.value.records.isEmpty }
        let candidates = try request.filter.chosenMembers(request.names).filter { spaces[$0] != nil }
        let counts = spaces.mapValues { $0.records.count { request.filter.allows(key: $0.written.key) } }
        var watchers: [MemberID: Int] = [:]
        for (lane, end) in zip(history.lanes, cut.ends) where !request.filter.keys.isEmpty {
            watchers[lane.member, default: 0] += (lane.events.lowerBound..<end).count {
                history.payload(WatcherCreated.self, at: $0).map(request.filter.selects) ?? false
            }
        }
        let most = candidates.max {
            (counts[$0] ?? 0, watchers[$0] ?? 0, $1) < (counts[$1] ?? 0, watchers[$1] ?? 0, $0)
        }
        guard let member = most, let space = spaces[member] else {
            throw PictureError("these traces contain no written key (no event `revision-written`)")
        }
        var map = MVCCPicture(request, member, space, cut)
        map.collect()
        for other in candidates where other != member && watchers[other] ?? 0 > 0 {
            let (name, count) = (request.names[other], Lettering.counted(watchers[other] ?? 0, "watcher"))
            map.footnotes.hint("\(name) had \(count) of these keys; `--members \(name)` shows its store.")
        }
        guard !map.columns.isEmpty else { throw PictureError("no revision in these traces matches the filter") }
        return map.picture(width: width)
    }

    /// A line below the map: a read, a compaction or a watcher, with its result and the record that it found.
    struct ListedRequest {
        var words: String
        var meaning: String
        var reply: String
        var color = Palette.text
        /// The record that answers the request, or would answer it if it had not been removed.
        var target: TraceRevision?
        /// The column that the request is about, if it is not about a record.
        var column: Revision?
    }

    /// A watcher's number is unique only within its stream.
    private struct WatcherName: Hashable {
        var stream: UInt64
        var watcher: Int
    }

    let request: PictureRequest
    private var history: CausalHistory { request.history }
    let member: MemberID
    let space: Keyspace
    let cut: Cut
    /// The revisions to draw.
    private(set) var columns: [Revision] = []
    /// The keys to draw.
    private(set) var keys: [ByteSlice] = []
    private var names = KeyNames()
    private var footnotes: Footnotes
    private var records: [Revision: [Keyspace.Record]] = [:]
    /// The method of the request that wrote each revision.
    private var requests: [Revision: TraceMethod] = [:]
    private var listed: [ListedRequest] = []
    /// For each watcher, the position of its request in `listed`.
    private var watchers: [WatcherName: (position: Int, created: WatcherCreated)] = [:]
    /// The records that each compaction removed.
    private var removed: [Revision: [TraceRevision]] = [:]
    /// The gRPC status code for a revision that was compacted or does not exist yet.
    private static let outOfRange: UInt64 = 11
    private static let columnLimit = 14
    private static let keyLimit = 14
    private static let listLimit = 8
    private static let nameLimit = 24

    init(_ request: PictureRequest, _ member: MemberID, _ space: Keyspace, _ cut: Cut) {
        self.request = request
        self.member = member
        self.space = space
        self.cut = cut
        footnotes = Footnotes(request.history)
    }

    // MARK: - Collecting

    mutating func collect() {
        let filter = request.filter
        let chosen = chosenRevisions()
        let wanted = space.records.filter {
            filter.allows(key: $0.written.key) && chosen?.contains($0.written.main) ?? true
        }
        let revisions = Set(wanted.map(\.written.main)).sorted()
        columns = Array(revisions.suffix(Self.columnLimit))
        footnotes.omit("older revision", revisions.count - columns.count)
        let shown = Set(columns)
        for record in space.records where shown.contains(record.written.main) {
            records[record.written.main, default: []].append(record)
        }
        var weights: [ByteSlice: Int] = [:]
        for record in wanted where shown.contains(record.written.main) { weights[record.key, default: 0] += 1 }
        let busiest = weights.keys.sorted { (weights[$1] ?? 0, $0) < (weights[$0] ?? 0, $1) }
        keys = busiest.prefix(Self.keyLimit).sorted { $0.view < $1.view }
        names = KeyNames(keys)
        footnotes.omit("other key", Set(wanted.map(\.key)).count - keys.count)
        if space.unknownKeys > 0 {
            let count = Lettering.counted(space.unknownKeys, "key")
            footnotes.hint("The store already had \(count) when these traces begin; they are not drawn.")
        }
        for revisions in space.untraced {
            footnotes.hint(
                "\(request.names[member]) has the revisions \(revisions.lowerBound) to \(revisions.upperBound) from a "
                    + "snapshot, or from a run without a trace; they are not drawn.")
        }
        walkEvents()
    }

    /// The revisions written by the selected requests, indexes or terms. Nil if the filter selects none of them.
    private func chosenRevisions() -> Set<Revision>? {
        let filter = request.filter
        guard filter.request != nil || filter.indexes != nil || filter.terms != nil else { return nil }
        var chosen: Set<Revision> = []
        for (lane, end) in zip(history.lanes, cut.ends) where lane.member == member {
            // The IDs of entries. A follower that forwards a request does not know the index.
            var requested: Set<UInt64> = []
            for event in lane.events.lowerBound..<end {
                if let proposed = history.payload(RequestProposed.self, at: event) {
                    if "\(proposed.request.rawValue)" == filter.request { requested.insert(proposed.id) }
                } else if let entry = history.payload(EntryApplied.self, at: event),
                    filter.request == nil || requested.contains(entry.id),
                    filter.indexes?.contains(entry.index.rawValue) ?? true,
                    filter.terms?.contains(entry.term.rawValue) ?? true
                {
                    chosen.insert(entry.revision)
                }
            }
        }
        return chosen
    }

    /// Finds the request that wrote each revision, and the requests to list below the map.
    private mutating func walkEvents() {
        for (lane, end) in zip(history.lanes, cut.ends) where lane.member == member {
            var requested: [EventSequence: RequestReceived] = [:]
            var looked: RangeEvaluated?
            /// The revision of the last compaction so far.
            var compacted = Revision.zero
            var revision = Revision.zero
            watchers = [:]
            for event in lane.events.lowerBound..<end where history.isAny(of: Self.kinds, event) {
                let record = history.record(at: event)
                switch record.event {
                case .requestReceived(let received): requested[record.sequence] = received
                case .entryApplied(let entry):
                    requests[entry.revision] = requests[entry.revision] ?? entry.method
                    revision = entry.revision
                case .rangeEvaluated(let range): looked = range
                case .compactionScheduled(let scheduled): compacted = max(compacted, scheduled.revision)
                case .storeRestored(let restored):
                    (compacted, revision) = (max(.zero, restored.compacted), restored.revision)
                case .compactionStep(let step): removed[step.revision, default: []] += step.removed
                case .requestCompleted(let replied):
                    if let received = requested[replied.request], received.method == .range, let range = looked {
                        add(received, range)
                    }
                    looked = nil
                case .requestRejected(let rejected):
                    if let received = requested[rejected.request] { add(received, rejected, compacted) }
                case .compactionDone(let done): add(done)
                case .watcherCreated(let watcher): add(watcher, at: revision)
                case .watchEventsSent(let sent): add(sent)
                default: break
                }
            }
        }
        // Keep the newest ones, and list a request with the same result only once.
        var seen: Set<String> = []
        let newest = listed.reversed().filter { seen.insert($0.words + $0.reply).inserted }
        listed = newest.prefix(Self.listLimit).reversed()
        footnotes.omit("other request", newest.count - listed.count)
    }

    private mutating func add(_ received: RequestReceived, _ range: RangeEvaluated) {
        let key = received.key.slice
        let words = RequestWords.spelled(received, limit: Self.nameLimit, among: names)
        guard received.rangeEnd.isEmpty else {
            guard request.filter.allows(received.key, upTo: received.rangeEnd) else {
                return footnotes.omit("other request")
            }
            listed.append(
                ListedRequest(
                    words: words, meaning: "the newest revision ≤ \(range.revision) of each key in the range",
                    reply: range.found == 0 ? "nothing" : Lettering.counted(range.found, "key"),
                    color: range.found > 0 ? Palette.entry : Palette.failureInk))
            return
        }
        // Skip keys that are not drawn, but keep requests for keys that never existed.
        let hasNeverExisted = range.found == 0 && !space.records.contains { $0.key == key }
        guard keys.contains(key) || (hasNeverExisted && request.filter.allows(key: received.key)) else {
            return footnotes.omit("other request")
        }
        let found = space.records.last { $0.key == key && $0.written.main <= range.revision }
        let isThere = range.found > 0
        let name = shown(key)
        let reply = found.map { "\(self.name(of: $0))  →  " + (isThere ? content(of: $0) : "nothing: deleted") }
        listed.append(
            ListedRequest(
                words: words, meaning: "the newest revision ≤ \(range.revision) of \(name)", reply: reply ?? "nothing",
                color: isThere ? Palette.entry : Palette.failureInk, target: found?.revision))
    }

    /// Lists a read at a revision that could not be served. `compacted` is the compacted revision at that time.
    private mutating func add(_ received: RequestReceived, _ rejected: RequestRejected, _ compacted: Revision) {
        // Other errors, such as a timeout, have nothing to do with revisions.
        guard received.method == .range, received.revision != .zero, rejected.code == Self.outOfRange else { return }
        let key = received.key.slice
        // The record that would have answered the request before the compaction.
        let former =
            received.rangeEnd.isEmpty && received.revision < compacted
            ? space.records.last { $0.key == key && $0.written.main <= received.revision } : nil
        listed.append(
            ListedRequest(
                words: RequestWords.spelled(received, limit: Self.nameLimit, among: names),
                meaning: received.revision < compacted
                    ? "\(received.revision) < compacted revision \(compacted)"
                    : "revision \(received.revision) did not exist yet",
                reply: "error: \(Lettering.shortened(rejected.why, limit: 60))", color: Palette.failure,
                target: former?.revision))
    }

    private mutating func add(_ done: CompactionDone) {
        // For each key, the newest record that the compaction covered but kept.
        let gone = removed[done.revision] ?? []
        let kept = keys.compactMap { key -> String? in
            let newest = space.records.last {
                $0.key == key && $0.written.main <= done.revision && !gone.contains($0.revision)
            }
            return newest.map { "\(names.name(key, limit: 12)) keeps \(name(of: $0))" }
        }
        let records = gone.prefix(4).map { "\($0.main.rawValue).\($0.sub)" }.joined(separator: " ")
        let removal = "\(done.removed) removed" + (records.isEmpty ? "" : ": \(records)\(gone.count > 4 ? " …" : "")")
        listed.append(
            ListedRequest(
                words: "compact \(done.revision)",
                meaning: "each key keeps its newest revision ≤ \(done.revision), unless it was deleted earlier",
                reply: (kept.prefix(3) + (kept.count > 3 ? ["…"] : []) + [removal]).joined(separator: " · "),
                column: done.revision))
    }

    /// Lists a watcher that asks for history, or that watches selected keys. `revision` is that of the store.
    private mutating func add(_ created: WatcherCreated, at revision: Revision) {
        let (filter, id) = (request.filter, WatcherName(stream: created.stream, watcher: created.watcher))
        watchers[id] = nil
        guard filter.allows(created.key, upTo: created.rangeEnd), created.start != .zero || !filter.keys.isEmpty
        else { return }
        var watcher = created
        if watcher.start == .zero { watcher.start = Revision(rawValue: revision.rawValue &+ 1) }
        watchers[id] = (listed.count, watcher)
        let keys = RequestWords.keys(watcher.key.slice, watcher.rangeEnd.slice, limit: Self.nameLimit, among: names)
        let name = watcher.rangeEnd.isEmpty ? shown(watcher.key.slice) : "these keys"
        listed.append(
            ListedRequest(
                words: "watch \(keys)" + (created.start == .zero ? "" : " --rev=\(watcher.start)"),
                meaning: "every revision ≥ \(watcher.start) of \(name)", reply: "nothing was sent",
                color: Palette.readInk))
    }

    /// Events up to a revision were sent to a watcher.
    private mutating func add(_ sent: WatchEventsSent) {
        guard let (position, watcher) = watchers[WatcherName(stream: sent.stream, watcher: sent.watcher)] else {
            return
        }
        let delivered = space.records.filter {
            $0.written.main >= watcher.start && $0.written.main <= sent.revision && watcher.watches($0.key)
                && request.filter.allows(key: $0.written.key)
        }
        if delivered.isEmpty { return listed[position].reply = "only changes that are not drawn" }
        let events = delivered.prefix(2).map { record in
            let type = record.written.change == .delete ? "DELETE" : "PUT"
            return "\(name(of: record))  →  event \(type) \(content(of: record))"
        }
        let more = delivered.count > 2 ? ["\(delivered.count - 2) more"] : []
        listed[position].reply = (events + more).joined(separator: "  ·  ")
        listed[position].target = delivered.first?.revision
    }

    /// The name of the record in the file: `5.0`, or `6.0 t` for a tombstone.
    private func name(of record: Keyspace.Record) -> String {
        let written = record.written
        return "\(written.main).\(written.sub)\(written.change == .delete ? " t" : "")"
    }

    /// The key and its value, such as `x = 3`. Only the key if it was deleted.
    private func content(of record: Keyspace.Record) -> String {
        let key = names.name(record.key, limit: 16)
        return record.written.change == .delete ? key : "\(key) = \(value(of: record))"
    }

    private func value(of record: Keyspace.Record) -> String {
        record.written.valueBytes == 0 ? "empty" : RequestWords.value(record.written, limit: 12)
    }

    private static let kinds = EventKinds(
        RequestReceived.kind, EntryApplied.kind, RangeEvaluated.kind, RequestCompleted.kind, RequestRejected.kind,
        CompactionStep.kind, CompactionDone.kind, CompactionScheduled.kind, StoreRestored.kind, WatcherCreated.kind,
        WatchEventsSent.kind)

    // MARK: - The picture

    private var title: String {
        let compaction = space.compacted > .zero ? "compacted at \(space.compacted)" : "not compacted"
        let prefix = names.prefix.isEmpty ? "" : ", under \(names.prefix)"
        return (request.title ?? "Keys × revisions of \(request.names[member]), \(compaction)") + prefix
    }

    private var subtitle: String {
        "column = revision of the whole store, row = history of one key; a generation begins when the key is created and "
            + "ends when it is deleted" + (space.compacted > .zero ? "; grey = at or below the compacted revision" : "")
    }

    /// With many columns, each one is narrower.
    private var cellWidth: Double { columns.count > 9 ? 84 : 96 }

    private func isCompacted(_ revision: Revision) -> Bool { revision <= space.compacted }

    func picture(width: Int) -> Picture {
        var canvas = Canvas(title: title, subtitle: subtitle, about: about)
        let first = max(96, (keys.map { Lettering.width(shown($0), size: 12, isBold: true) }.max() ?? 96) + 8)
        var sheet = Sheet(
            columns: [first] + columns.map { _ in cellWidth }, rowHeight: 45,
            heights: [0: 26, 1: 20, 2 + keys.count: 8])
        paintHead(&sheet)
        for (row, key) in keys.enumerated() { paint(key, 2 + row, &sheet) }
        paintBucket(&sheet, 3 + keys.count)
        var bottom = sheet.paint(on: &canvas, at: Point(0, Canvas.top))
        if !listed.isEmpty { bottom = paintList(on: &canvas, below: bottom, width: max(sheet.width, 700)) }
        var page = TextPage(title, subtitle, width: width)
        addLines(&page)
        return Picture(canvas, page, footnotes, below: bottom + 8)
    }

    private func shown(_ key: ByteSlice) -> String { names.name(key, limit: Self.nameLimit) }

    /// The background of a column.
    private func ground(_ revision: Revision) -> BoxLook {
        isCompacted(revision) ? BoxLook(fill: Self.removedLook.fill, lineWidth: 0) : BoxLook()
    }

    private func paintHead(_ sheet: inout Sheet) {
        sheet.cell(0, 0, Words("revision →", size: 10, isBold: true), alignment: .left)
        sheet.cell(0, 1, Words("request", color: Palette.quiet), alignment: .left)
        for (position, revision) in columns.enumerated() {
            let isLimit = revision == space.compacted
            let color = isCompacted(revision) && !isLimit ? Palette.faint : nil
            var runs = [Run("\(revision)", color: color, isBold: true, size: 12)]
            if isLimit { runs.append(Run("  compacted", color: Palette.failure, size: 8)) }
            let marks = marks { $0.column == revision }
            if !marks.isEmpty { runs.append(Run("  " + marks, isBold: true, size: 10)) }
            let name = Words(name(ofRequestAt: revision), size: 8.5, color: Palette.quiet)
            sheet.cell(position + 1, 0, Words(lines: [runs]), ground(revision), classes: "revision")
            sheet.cell(position + 1, 1, name, ground(revision))
        }
    }

    /// The longest text that fits: `put x`, `txn: put x, delete y` or `delete 16 keys`.
    private func name(ofRequestAt revision: Revision) -> String {
        let changes = (records[revision] ?? []).map(\.written)
        let start = requests[revision] == .txn ? "txn: " : ""
        let verbs = Set(changes.map { "\($0.change)" })
        let many =
            "\(start)\(verbs.count == 1 ? verbs.first ?? "" : "change") \(Lettering.counted(changes.count, "key"))"
        guard changes.count <= 2 else { return many }
        let whole = start + changes.map { "\($0.change) \(shown($0.key.slice))" }.joined(separator: ", ")
        // The rows have the keys, so a fragment of one would add nothing.
        return Lettering.width(whole, size: 8.5) <= cellWidth - 2 ? whole : many
    }

    private static let generationLooks = [
        BoxLook(fill: Palette.entryGround, line: Palette.entry, lineWidth: 2.2),
        BoxLook(fill: Color("#FFF4DC"), line: Palette.vote, lineWidth: 2.2),
        BoxLook(fill: Color("#EBD2E2"), line: Palette.read, lineWidth: 2.2),
        BoxLook(fill: Palette.successGround, line: Palette.success, lineWidth: 2.2),
    ]
    private static let removedLook = BoxLook(
        fill: Color("#F0F0F0"), line: Palette.rule, stroke: .dashed, lineWidth: 1.2)

    private func paint(_ key: ByteSlice, _ row: Int, _ sheet: inout Sheet) {
        let last = space.records(of: key).last
        let generations = Lettering.counted(last.map { generation(of: $0) } ?? 0, "generation")
        let state = last?.written.change == .delete ? "\(generations), deleted" : generations
        let head = [[Run(shown(key), isBold: true, size: 12)], [Run(state, color: Palette.quiet, size: 8)]]
        sheet.cell(0, row, Words(lines: head), alignment: .left, tooltip: key.view.quoted)
        for (position, revision) in columns.enumerated() {
            if let record = records[revision]?.last(where: { $0.key == key }) {
                sheet.cell(
                    position + 1, row, words(record), look(record), tooltip: tooltip(record), classes: classes(record))
            } else {
                // A line for as long as the key exists. Nothing before it was created or after it was deleted.
                let exists = space.record(of: key, at: revision) != nil
                let line = exists ? Words("────────", size: 8, color: Palette.rule) : " "
                sheet.cell(position + 1, row, line, ground(revision))
            }
        }
    }

    private func look(_ record: Keyspace.Record) -> BoxLook {
        if record.isRemoved { return Self.removedLook }
        if record.written.change == .delete {
            return BoxLook(fill: Palette.paper, line: Palette.failure, lineWidth: 3.4)
        }
        return Self.generationLooks[(generation(of: record) - 1) % Self.generationLooks.count]
    }

    /// The number of the generation that a record belongs to, counted from 1. A tombstone ends a generation. Only
    /// generations in these traces are counted.
    private func generation(of record: Keyspace.Record) -> Int {
        let before = space.records(of: record.key).prefix { $0.written.main < record.written.main }
        return 1 + before.count { $0.written.change == .delete }
    }

    private func classes(_ record: Keyspace.Record) -> String {
        record.isRemoved ? "removed" : record.written.change == .delete ? "tombstone" : "value"
    }

    private func tooltip(_ record: Keyspace.Record) -> String {
        let written = record.written
        let name = "\(written.main).\(written.sub): \(shown(record.key))"
        if written.change == .delete { return "\(name) was deleted" }
        return "\(name) = \(value(of: record)), \(written.valueBytes) bytes, version \(written.version), "
            + "created in \(written.create)" + (written.lease == .none ? "" : ", lease \(written.lease)")
    }

    /// The numbers of the requests that this record answers.
    private func marks(_ record: Keyspace.Record) -> String { marks { $0.target == record.revision } }

    /// The numbers of the matching requests. If there are more than two, only the first two.
    private func marks(_ isMatch: (ListedRequest) -> Bool) -> String {
        let numbers = listed.indices.filter { isMatch(listed[$0]) }.map { Lettering.circled($0 + 1) }
        return numbers.prefix(2).joined(separator: " ") + (numbers.count > 2 ? " …" : "")
    }

    private func words(_ record: Keyspace.Record) -> Words {
        let (written, isRemoved) = (record.written, record.isRemoved)
        let isPut = written.change == .put
        let mark = marks(record)
        let suffix = mark.isEmpty ? [] : [Run("  " + mark, color: Palette.text, isBold: true, size: 10)]
        let space = cellWidth - 12 - suffix.reduce(0) { $0 + Lettering.width($1.text, size: 10, isBold: true) }
        let value = Lettering.fitted(value(of: record), width: space, size: 11, isBold: true)
        let details = isPut ? "version \(written.version) · create \(written.create)" : "tombstone"
        return Words(
            lines: [
                [Run(isPut ? value : "✕ delete", isBold: !isRemoved, isStruck: isRemoved, size: 11)] + suffix,
                [Run(isRemoved ? "removed" : details, size: isPut ? 7.5 : 8)],
            ], color: isRemoved ? Palette.faint : isPut ? Palette.text : Palette.failure)
    }

    private func paintBucket(_ sheet: inout Sheet, _ row: Int) {
        let head = [
            [Run("bucket “key”", isBold: true, size: 10)],
            [Run("in the file, by main.sub", color: Palette.quiet, size: 8)],
        ]
        sheet.cell(0, row, Words(lines: head), alignment: .left)
        for (position, revision) in columns.enumerated() {
            let all = records[revision] ?? []
            let lines = all.prefix(3).map { record in
                let color = record.isRemoved ? Palette.faint : nil
                return [
                    Run(name(of: record), color: color, isBold: !record.isRemoved, isStruck: record.isRemoved, size: 9)
                ]
            }
            let more = all.count > 3 ? [[Run("+ \(all.count - 3)", color: Palette.quiet, size: 8)]] : []
            let look = BoxLook(fill: Palette.paper, line: Palette.text, lineWidth: 1.2)
            let isGone = all.allSatisfy(\.isRemoved)
            sheet.cell(
                position + 1, row, Words(lines: lines + more), isGone ? Self.removedLook : look, classes: "bucket")
        }
    }

    private func paintList(on canvas: inout Canvas, below bottom: Double, width: Double) -> Double {
        let top = bottom + 22
        let rowHeight = 22.0
        let height = rowHeight * Double(listed.count) + 10
        // Make each column as wide as its widest text.
        func widest(_ text: (ListedRequest) -> String, _ isBold: Bool) -> Double {
            listed.map { Lettering.width(text($0), size: 10, isBold: isBold) }.max() ?? 0
        }
        let words = 34.0
        let meaning = words + widest({ $0.words }, true) + 16
        let reply = meaning + widest({ $0.meaning }, false) + 16
        let frame = max(width, reply + widest({ $0.reply }, true) + 14)
        let middle = Point(frame / 2, top + height / 2)
        canvas.box(at: middle, width: frame, height: height, Palette.frame, isGround: true)
        for (number, item) in listed.enumerated() {
            let y = top + 5 + rowHeight * (Double(number) + 0.5)
            canvas.text(Words(Lettering.circled(number + 1), size: 11, isBold: true), at: Point(10, y))
            canvas.text(Words(item.words, size: 10, isBold: true), at: Point(words, y))
            canvas.text(Words(item.meaning, size: 10, color: Palette.quiet), at: Point(meaning, y))
            canvas.text(Words(item.reply, size: 10, color: item.color, isBold: true), at: Point(reply, y))
        }
        return top + height
    }

    private var about: String {
        var sentences = [
            "Member \(request.names[member]) is at revision \(space.revision)"
                + (space.compacted > .zero ? " and was compacted at revision \(space.compacted)." : ".")
        ]
        for key in keys {
            let changes = space.records(of: key).map { record in
                let what = record.written.change == .put ? "put" : "deleted"
                return "\(what) in \(record.written.main)\(record.isRemoved ? " (removed)" : "")"
            }
            sentences.append("\(shown(key)): \(changes.joined(separator: ", ")).")
        }
        for item in listed { sentences.append("\(item.words): \(item.reply).") }
        return sentences.joined(separator: " ")
    }

    // MARK: - The text form

    private func addLines(_ page: inout TextPage) {
        let names = max(min(24, max(10, page.width / 5)), keys.map { TextPage.columns(shown($0)) + 1 }.max() ?? 0)
        let each = 10
        let fits = max(1, (page.width - names) / each)
        // Columns that do not fit next to each other continue in another block below.
        for start in stride(from: 0, to: columns.count, by: fits) {
            addBlock(columns[start..<min(start + fits, columns.count)], names, each, &page)
            page.line()
        }
        page.paragraph("[v] version v of a value · (v) removed by a compaction · ✕ tombstone · ── unchanged", .quiet)
        if !listed.isEmpty { page.line() }
        for (number, item) in listed.enumerated() {
            page.paragraph(
                "\(Lettering.circled(number + 1)) \(item.words): \(item.meaning) -> \(item.reply)",
                item.color == Palette.failure ? .failure : .plain, indent: 2)
        }
    }

    private func addBlock(_ block: ArraySlice<Revision>, _ names: Int, _ each: Int, _ page: inout TextPage) {
        func row(_ name: String, _ ink: TextInk, _ cell: (Revision) -> (String, TextInk)) {
            let cells = block.map(cell).map { TextSpan(TextPage.fitted($0.0, each), $0.1) }
            page.line([TextSpan(TextPage.fitted(name, names), ink)] + cells)
        }
        row("revision", .bold) { revision in
            ("\(revision)\(revision == space.compacted ? " cmp" : "")", isCompacted(revision) ? .quiet : .bold)
        }
        for key in keys {
            row(shown(key), .bold) { revision in
                if let record = records[revision]?.last(where: { $0.key == key }) { return (cell(record), ink(record)) }
                return (space.record(of: key, at: revision) == nil ? "" : "──", .quiet)
            }
        }
        row("in the file", .plain) { revision in
            let left = (records[revision] ?? []).filter { !$0.isRemoved }
            let first = left.first.map { "\($0.written.main).\($0.written.sub)\(left.count > 1 ? "…" : "")" }
            return (first ?? "-", .quiet)
        }
    }

    private func cell(_ record: Keyspace.Record) -> String {
        let mark = marks(record)
        let suffix = mark.isEmpty ? "" : " " + mark
        if record.written.change == .delete { return (record.isRemoved ? "(✕)" : "✕") + suffix }
        let text = "\(record.written.version)"
        return (record.isRemoved ? "(\(text))" : "[\(text)]") + suffix
    }

    private func ink(_ record: Keyspace.Record) -> TextInk {
        record.isRemoved ? .quiet : record.written.change == .delete ? .failure : .entry
    }
}
