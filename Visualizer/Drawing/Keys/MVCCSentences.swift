// MVCCSentences.swift: the MVCC diagram's headline and numbered notes.
//
// The headline tells the story of the key that changed last. The notes explain each kind of thing in the table once,
// and each note's number also appears on the cell, line or column that it's about.
//
// A trace says which request made each revision. A database doesn't, so there we say "written" or "deleted", unless
// only a transaction can have done it.
//
// READ NEXT  ShownValue.swift

import Bytes
import History
import Identifiers
import Trace

extension MVCCFigure {
    /// What made a revision.
    enum Operation: Hashable {
        case put, delete, txn
        case leaseExpired, leaseRevoked, leaseEnded
        /// We know the effect, but not the request.
        case written, deleted
        /// The column is a starting point rather than a change.
        case inherited, before, unchanged

        /// The heading of the revision's column.
        var label: String {
            switch self {
            case .put: "put"
            case .delete: "delete"
            case .txn: "txn"
            case .leaseExpired: "lease expired"
            case .leaseRevoked: "lease revoked"
            case .leaseEnded: "lease ended"
            case .written: "written"
            case .deleted: "deleted"
            case .inherited: "start"
            case .before: "before"
            case .unchanged: "unchanged"
            }
        }

        /// The code that made the revision, or that decided to.
        var code: CodeSite? {
            switch self {
            case .put: .addsVersion
            case .delete: .addsTombstone
            case .txn: .runsTxn
            case .leaseExpired: .expiresLease
            case .leaseRevoked, .leaseEnded: .revokesLease
            case .written, .deleted, .inherited, .before, .unchanged: nil
            }
        }
    }

    /// A read that would return one of the table's values.
    struct ExampleRead {
        let record: Record
        let revision: Revision
    }

    private static let maxHeadlineValues = 3
    private static let maxListedKeys = 2
    private static let maxKeyLengthInCommand = 24
    private static let maxKeyLengthInLabel = 8
    static let maxKeyLength = 48

    /// Where any inherited keys came from.
    private var origin: String { store.inheritance?.isFromBackup == true ? "a backup" : "an earlier cluster" }

    private func quoted(_ key: ByteSlice) -> String { "`\(name(key, limit: Self.maxKeyLength))`" }

    func quoted(_ read: KeyspaceHistory.Lookup) -> String {
        "`\(RequestFormatter.commandLine(read.request, limit: Self.maxKeyLength))`"
    }

    // MARK: - What made a revision

    private func changes(at revision: Revision) -> [Record] {
        keyspace.records.filter { $0.written.main == revision && !$0.isInherited }
    }

    func operation(at revision: Revision) -> Operation {
        guard shownChanges.contains(where: { $0.written.main == revision }) else {
            if revision == store.inheritance?.revision { return .inherited }
            return shownChanges.isEmpty ? .unchanged : .before
        }

        // A delete can remove many keys at once, but only a transaction can combine a put with another change.
        let changes = changes(at: revision)
        let hasPut = changes.contains { $0.written.change == .put }
        if hasPut, changes.count > 1 { return .txn }

        return switch store.origins[revision] {
        case .request: hasPut ? .put : .delete
        case .transaction: .txn
        case .expiry: .leaseExpired
        case .revocation: .leaseRevoked
        case .endOfLease: .leaseEnded
        case nil: hasPut ? .written : .deleted
        }
    }

    /// Returns nil unless the revision was created by a lease ending.
    private func leaseEnd(at revision: Revision) -> (lease: LeaseID, verb: String)? {
        switch store.origins[revision] {
        case .expiry(let lease): (lease, "expired")
        case .revocation(let lease): (lease, "was revoked")
        case .endOfLease(let lease): (lease, "ended")
        case .request, .transaction, nil: nil
        }
    }

    // MARK: - The headline

    private var showsOnlyInheritance: Bool { shownChanges.isEmpty && store.inheritance != nil && keys.count != 1 }

    /// Whether the headline is about one key in particular.
    var hasHeadlineKey: Bool { !showsOnlyInheritance && lastMassDeletion == nil }

    /// Summarizes a key's last few values, as in "color was red, then blue, and is green now."
    var headline: String {
        if showsOnlyInheritance {
            return keys.isEmpty ? "This cluster began with the data of \(origin)." : "These keys came from \(origin)."
        }
        if let (revision, count) = lastMassDeletion {
            // In a database, we only count the keys that the user asked about.
            let keys = store.origins[revision] == nil ? "At least \(count) keys" : "\(count) keys"
            return "\(keys) were deleted at revision \(revision)."
        }

        let records = focus.map(drawnRecords) ?? []
        guard let focus, let last = records.last else { return "The traces don't show what became of these keys." }

        // Go back through the earlier values while we can quote them. A long one is only worth it if it's the last.
        var quotable: [Record] = []
        for record in records.dropLast().suffix(Self.maxHeadlineValues - 1).reversed() {
            let value = value(of: record)
            let isLastValue = quotable.isEmpty && last.written.change == .delete
            let canQuote = value.phrase != nil && (value.isComplete || isLastValue)
            guard record.written.change == .delete || canQuote else { break }
            quotable.insert(record, at: 0)
        }

        // A story that begins with a deletion wouldn't say what was deleted.
        let earlier = quotable.drop { $0.written.change == .delete }.compactMap {
            $0.written.change == .delete ? "deleted" : value(of: $0).phrase
        }
        let opening = earlier.isEmpty ? "" : "was \(earlier.joined(separator: ", then ")), and "
        return "\(quoted(focus)) \(opening)\(outcome(of: last))."
    }

    /// Set if the last change deleted so many keys that a headline about one of them would miss the point.
    var lastMassDeletion: (revision: Revision, count: Int)? {
        guard let revision = shownChanges.last?.written.main, [.delete, .deleted].contains(operation(at: revision)),
            shownChanges.count(where: { $0.written.main == revision }) > Self.maxListedKeys
        else { return nil }
        return (revision, lastRevisionCount ?? changes(at: revision).count)
    }

    /// A key's most recent records, back to the first one that the table leaves out.
    private func drawnRecords(of key: ByteSlice) -> [Record] {
        // A value from a revision without a column still has a bar in later ones, but a deletion leaves no mark.
        let drawn = revisions.compactMap { revision in
            store.record(of: key, at: revision).flatMap { record in
                record.written.change == .put || record.written.main == revision ? record : nil
            }
        }
        let upToLastColumn = keyspace.records(of: key).filter { $0.written.main <= revisions[revisions.count - 1] }
        return upToLastColumn.reversed().prefix(while: drawn.contains).reversed()
    }

    private func outcome(of last: Record) -> String {
        let revision = last.written.main
        if last.written.change == .delete {
            guard let end = leaseEnd(at: revision) else { return "was deleted at revision \(revision)" }
            return "was deleted when its lease \(end.verb)"
        }

        guard let phrase = value(of: last).phrase else {
            return last.isInherited ? "was inherited" : "was written at revision \(revision)"
        }
        if last.isInherited { return "was inherited with the value \(phrase)" }

        // The key may have changed since, in a revision that we haven't seen or in a later cluster.
        let isLatest = isCurrent && store.record(of: last.key, at: keyspace.revision) == last
        return isLatest ? "is \(phrase) now" : "was set to \(phrase) at revision \(revision)"
    }

    // MARK: - The notes

    /// Adds the notes about the changes from left to right, and then those about what can still be read.
    func explain(in table: inout RevisionTable) {
        // Use the newest revision of each kind as its example. "Written" explains itself, so it only gets a note if
        // it's the last change.
        var explained: Set<Operation> = [.before, .unchanged]
        if revisions.last.map(operation) != .written { explained.insert(.written) }
        let examples = revisions.indices.reversed().filter { explained.insert(operation(at: revisions[$0])).inserted }

        for column in examples.reversed() { explainRevision(inColumn: column, of: &table) }
        if table.compaction != nil { explainCompaction(in: &table) }
        explainOldRead(in: &table)
        explainPlaceholders(in: &table)
    }

    private func explainRevision(inColumn column: Int, of table: inout RevisionTable) {
        let revision = revisions[column]
        guard let change = shownChanges.last(where: { $0.written.main == revision }) else {
            let note = table.addNote(
                "This cluster started at revision \(revision), and inherited its keys from \(origin).")
            table.columns[column].note = note
            return
        }
        let sentence = "Revision \(revision): \(explanation(of: change))."
        let note = table.addNote(sentence, code: shown(operation(at: revision).code))
        let marked = operation(at: revision) == .txn ? shownChanges.filter { $0.written.main == revision } : [change]
        for record in marked { mark(record, with: note, in: &table) }
    }

    /// Returns `site` if the user asked for the code and the traces come from our server.
    private func shown(_ site: CodeSite?) -> CodeSite? {
        guard let codeFinder, codeFinder.reasonForNoCode == nil else { return nil }
        return site
    }

    /// Puts a note's number on a record's bar.
    private func mark(_ record: Record, with note: Int, in table: inout RevisionTable) {
        guard let row = keys.firstIndex(of: record.key),
            let column = revisions.firstIndex(where: { $0 >= record.written.main }),
            let bar = table.rows[row].bars.firstIndex(where: { $0.columns.contains(column) })
        else { return }
        table.rows[row].bars[bar].notes.append(note)
    }

    private func explanation(of change: Record) -> String {
        let revision = change.written.main
        let changes = changes(at: revision)

        // From a database, we may have read only some of a revision's changes, so we can't count them.
        let manyKeys = store.origins[revision] == nil ? "several keys" : "\(changes.count) keys"
        let keys = changes.count > Self.maxListedKeys ? manyKeys : changes.map { quoted($0.key) }.asEnglishList
        if let end = leaseEnd(at: revision) { return "lease \(end.lease.shortName) \(end.verb), which deleted \(keys)" }

        let tombstone = "That only adds a marker called a tombstone"
        let withLease = change.written.lease == .none ? "" : ", with a lease"
        let isNew = change.written.version == 1
        switch operation(at: revision) {
        case .txn where store.origins[revision] == nil:
            return "a transaction changed several keys. All its changes share one revision"
        case .txn: return "a transaction changed \(keys). All its changes share one revision"
        case .delete: return "a client deleted \(keys). \(tombstone)"
        case .deleted: return "\(keys) \(changes.count == 1 ? "was" : "were") deleted. \(tombstone)"
        case .written: return "\(keys) \(isNew ? "was created" : "got a new version")\(withLease)"
        default:
            let effect = isNew ? "created" : "added a new version of"
            guard case .text(_, isComplete: true) = value(of: change) else {
                return "a put \(effect) \(keys)\(withLease)"
            }
            return "`\(CaptionFormatter.command(change.written))` \(effect) the key\(withLease)"
        }
    }

    private func explainCompaction(in table: inout RevisionTable) {
        var sentence = "A compaction discarded the revisions before \(keyspace.compacted)"
        let failedRead = lastRead { $0 == .compacted }
        if let failedRead { sentence += ", so \(quoted(failedRead)) failed" }
        sentence += "."

        let line = table.compaction?.column ?? 0
        let crossesLine = table.rows.contains {
            $0.bars.contains { $0.state != .compacted && $0.columns.lowerBound < line }
        }
        if crossesLine { sentence += " Values still in use at \(keyspace.compacted) are kept." }

        var code: CodeSite? = codeFinder?.hasCompaction(at: keyspace.compacted) == true ? .compacts : nil
        if failedRead != nil { code = .rejectsCompactedRead }

        let note = table.addNote(sentence, code: shown(code))
        table.compaction?.note = note
        if let failedRead, let column = revisions.firstIndex(of: failedRead.request.revision) {
            let label = "\(shortCommand(failedRead)) fails"
            table.columns[column].read = RevisionTable.Column.Read(label: label, hasFailed: true, note: note)
        }
    }

    /// Describes a client's read at an old revision. If there was none, suggests one that would work.
    private func explainOldRead(in table: inout RevisionTable) {
        let read = lastRead(among: revisions.dropLast().filter { $0 >= keyspace.compacted }) {
            if case .found = $0 { true } else { false }
        }
        if let read, let column = revisions.firstIndex(of: read.request.revision) {
            let found = finding(of: read)
            let sentenceEnd = found?.phrase.map { ", where the value is \($0)" } ?? ""
            let sentence = "\(quoted(read)) read from the marked column\(sentenceEnd)."
            let note = table.addNote(sentence, code: shown(.choosesRevision))
            let label = shortCommand(read) + (found.map { " → \($0.label)" } ?? "")
            table.columns[column].read = RevisionTable.Column.Read(label: label, hasFailed: false, note: note)
        } else if let example = oldValueRead {
            let shown = value(of: example.record)
            let result = shown == .empty ? "an empty value" : shown.phrase ?? "the marked value"

            // Nobody has made this read, so it has no code.
            let note = table.addNote("Old values can still be read: \(describe(example)) would return \(result).")
            mark(example.record, with: note, in: &table)
        }
    }

    /// Gives the read as a command, unless the key is long or a shell would need it quoted.
    private func describe(_ read: ExampleRead) -> String {
        let key = read.record.key.lossyText
        let isPlain = !key.hasPrefix("-") && key.allSatisfy { $0.isLetter || $0.isNumber || "-_./:".contains($0) }
        guard isPlain, key.count <= Self.maxKeyLengthInCommand else { return "a read at revision \(read.revision)" }
        return "`get \(key) --rev=\(read.revision)`"
    }

    /// The value that a read of a single key found, if there was one.
    private func finding(of read: KeyspaceHistory.Lookup) -> ShownValue? {
        guard read.request.rangeEnd.isEmpty, let record = store.record(of: read.request.key.slice, at: read.revision),
            record.written.change == .put
        else { return nil }
        return value(of: record)
    }

    /// A read without its revision, for a label in that revision's column.
    private func shortCommand(_ read: KeyspaceHistory.Lookup) -> String {
        read.request.rangeEnd.isEmpty ? "get \(name(read.request.key.slice, limit: Self.maxKeyLengthInLabel))" : "get"
    }

    /// Finds the last time that a client read one of the table's keys at one of its revisions, with a certain result.
    private func lastRead(
        among columns: [Revision]? = nil, where hasResult: (KeyspaceHistory.Lookup.Result) -> Bool
    ) -> KeyspaceHistory.Lookup? {
        store.lookups.last { lookup in
            guard hasResult(lookup.result), (columns ?? revisions).contains(lookup.request.revision) else {
                return false
            }
            return keys.contains(where: KeyRange(lookup.request.key, lookup.request.rangeEnd).contains)
        }
    }

    /// How to read the last value that the headline's key had before it changed. We use the revision just before that
    /// change, since it's the least likely to have been compacted, and the one to go back to after a mistake.
    var oldValueRead: ExampleRead? {
        guard let focus else { return nil }
        for record in drawnRecords(of: focus).dropLast().reversed() where record.written.change == .put {
            guard let revision = change(after: record)?.written.main.previous, revision >= keyspace.compacted,
                store.record(of: focus, at: revision) == record
            else { return nil }
            return ExampleRead(record: record, revision: revision)
        }
        return nil
    }

    private func explainPlaceholders(in table: inout RevisionTable) {
        let records = keys.flatMap { key in revisions.compactMap { store.record(of: key, at: $0) } }
        let values = records.filter { $0.written.change == .put }.map(value)
        if values.contains(.hidden) {
            let reason = hidesValues ? "" : ", since it may be a Kubernetes Secret"
            table.footnotes.append("\(ShownValue.hidden.label): a value that's hidden\(reason).")
        }
        if values.contains(.unknown) { table.footnotes.append("\(ShownValue.unknown.label): not in the traces.") }
        let hasVersions = table.rows.contains { $0.bars.contains { !$0.detail.isEmpty && $0.detail != $0.origin } }
        if hasVersions { table.footnotes.append("v1, v2: the versions of a key since its creation.") }
    }
}
