// PlainKeys.swift: which values did a key have, and which of them can still be read?
//
// Each of the last revisions is a step, and each of their keys a column. The answer is about the key with the longest history among them, or at
// a prompt about the one that changed last.
//
// READ NEXT  Canvas.swift

import Bytes
import Identifiers
import Trace
import TraceModel

struct PlainKeys {
    private let space: Keyspace
    private let revisions: [Revision]
    private let keys: [ByteSlice]
    private let subject: ByteSlice
    private var picture = PlainPicture(hasLanes: false)

    private static let (revisionLimit, keyLimit) = (6, 4)

    static func draw(_ request: PictureRequest) throws(PictureError) -> PlainPicture {
        let spaces = request.history.state(at: request.history.wholeCut).keyspaces
        let candidates = try request.filter.chosenMembers(request.names).compactMap { spaces[$0] }
        if candidates.allSatisfy(\.records.isEmpty) {
            throw PictureError("these traces contain no written key (no event `revision-written`)")
        }
        // The member that has the newest change, and of those the longest history.
        let choices = candidates.map { space in
            (space, space.records.filter { request.filter.allows(key: $0.written.key) })
        }
        let rank = { (records: [Keyspace.Record]) in (records.last?.written.main ?? .zero, records.count) }
        guard let (space, records) = choices.max(by: { rank($0.1) < rank($1.1) }), !records.isEmpty else {
            throw PictureError("no revision in these traces matches the filter")
        }
        var table = PlainKeys(space, records, prefersLatest: request.prefersLatest)
        table.compose()
        let (older, others) = (
            Set(records.map(\.written.main)).count - table.revisions.count,
            Set(records.map(\.key)).count - table.keys.count
        )
        let omitted = [(older, "older revision"), (others, "other key")].filter { $0.0 > 0 }.map {
            Lettering.counted($0.0, $0.1)
        }
        if !omitted.isEmpty { table.picture.notes.append("Not shown: \(PlainWords.list(omitted)).") }
        if space.unknownKeys > 0 || !space.untraced.isEmpty {
            table.picture.notes.append("The traces lack some earlier changes.")
        }
        return table.picture
    }

    private init(_ space: Keyspace, _ records: [Keyspace.Record], prefersLatest: Bool) {
        var (revisions, keys): ([Revision], [ByteSlice]) = ([], [])
        for record in records.reversed() {
            let (isNewRevision, isNewKey) = (revisions.last != record.written.main, !keys.contains(record.key))
            if isNewRevision && revisions.count == Self.revisionLimit || isNewKey && keys.count == Self.keyLimit {
                break
            }
            if isNewRevision { revisions.append(record.written.main) }
            if isNewKey { keys.append(record.key) }
        }
        let changes = { (key: ByteSlice) in records.count { $0.key == key && revisions.contains($0.written.main) } }
        subject = keys.first { changes($0) > 1 && (prefersLatest || changes($0) == keys.map(changes).max()) } ?? keys[0]
        (self.space, self.revisions, self.keys) = (space, revisions.reversed(), keys.reversed())
    }

    private func name(_ key: ByteSlice) -> String { KeyNames().name(key, limit: 48) }

    private mutating func compose() {
        let history = space.records(of: subject)
        let values = history.suffix(3).map {
            $0.written.change == .put ? "`\(PlainWords.value($0.written))`" : "deleted"
        }
        let earlier = values.dropLast().joined(separator: ", then ")
        picture.answer =
            "`\(name(subject))` " + (earlier.isEmpty ? "" : "was \(earlier), and ") + "is \(values.last ?? "") now."
        picture.summary = [
            "A write does not overwrite. Each change gets a number, its revision, and the old values are kept."
        ]
        picture.heads = keys.map { .init(text: name($0), isBold: true) }
        for revision in revisions { picture.step(sentence(about: revision), row(at: revision)) }
        let old = history.dropLast().last { $0.written.change == .put && $0.written.main >= space.compacted }
        if let old, let column = keys.firstIndex(of: subject) {
            let value = PlainWords.value(old.written)
            let sentence =
                "Old values can be read: `get \(name(subject)) --rev=\(old.written.main)` returns `\(value)`."
            picture.step(
                sentence, .init(label: "reading revision \(old.written.main)", tiles: [column: .neutral(value)]))
        }
        guard space.compacted > .zero else { return }
        picture.summary.append(
            "A compaction has freed space, so revisions before \(space.compacted) cannot be read any more.")
        if space.records.contains(where: {
            $0.isRemoved && revisions.contains($0.written.main) && keys.contains($0.key)
        }) {
            picture.notes = ["(In parentheses): removed by the compaction."]
        }
    }

    private func sentence(about revision: Revision) -> String {
        let changes = space.records.filter { $0.written.main == revision }
        guard changes.count == 1 else { return "One request changed \(changes.count) keys at once." }
        let written = changes[0].written
        let effect =
            written.change != .put
            ? "marked the key as deleted" : written.version == 1 ? "created the key" : "gave the key a new value"
        return "`\(PlainWords.command(written))` \(effect)."
    }

    /// What a revision has changed is in a box.
    private func row(at revision: Revision) -> PlainPicture.Row {
        var row = PlainPicture.Row(label: "revision \(revision)")
        for (column, key) in keys.enumerated() {
            guard let record = space.records.last(where: { $0.key == key && $0.written.main <= revision }) else {
                continue
            }
            let value = record.written.change == .put ? PlainWords.value(record.written) : "deleted"
            let text = record.isRemoved ? "(\(value))" : value
            if record.written.main == revision {
                row.tiles[column] = .init(text: text, look: Palette.head, isBold: !record.isRemoved)
            } else if record.written.change == .put,
                !space.untraced.contains(where: { $0.overlaps(record.written.main...revision) })
            {
                row.tiles[column] = .quiet(text)
            }
        }
        return row
    }
}
