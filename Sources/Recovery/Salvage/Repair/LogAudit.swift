// LogAudit.swift: checking an image against the entries that it should contain, but that cannot be applied again.
//
// Before the last compaction, the store that an entry has seen is gone, so its comparisons cannot be repeated. The
// entries still name their keys. We follow each key through the log, and look at its last write:
//
//     the write                                       the image             result
//     any                                             agrees                fine
//     may have had its row in a gap                   differs               take the write; the key is in doubt
//     has certainly taken effect                      differs               the same: a page is stale or corrupt
//     can have failed only through auth or an alarm   differs, is corrupt   the key is in doubt
//     may have failed, and no gap is near             differs               fine: it has failed
//
// If the log has all entries between the anchors around a gap, this names every key that the gap can have changed.
// Otherwise the gap is a LOSS: changes of unknown keys are missing.
//
// READ NEXT  LeaseAudit.swift

internal import Backend
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import RaftMessages
internal import WriteAheadLog

extension Salvage {
    /// Turns the gaps of an image into doubts. `isCut`: its position is later than its revision. `checksEnd`: it is not
    /// known whether it has the rows of its last entries.
    func audit(_ image: inout StoreImage, _ alignment: LogAlignment, isCut: Bool, checksEnd: Bool) {
        let lastAnchor = alignment.anchor(atOrBefore: image.revision)
        var audit = LogAudit(image, alignment, logSummary)
        var end = isCut ? lastAnchor?.index ?? .zero : image.position.index
        for gap in image.gaps {
            let before = alignment.anchor(atOrBefore: gap.lowerBound.main.rawValue)
            let after = alignment.anchor(atOrAfter: gap.upperBound.main.rawValue)
            let first = before?.index ?? .zero
            let last = min(after?.index ?? image.position.index, image.position.index)
            let isNamed = before != nil && log.isIntact(from: first, to: last) && !(isCut && last > end)
            if !isCut || last <= end { audit.windows.append((first, last, gap)) }
            image.recordWarnings(gap, isNamed: isNamed)
        }
        if checksEnd, !isCut, let lastAnchor {
            let writers = log.effects(from: lastAnchor.index.next, to: end).count(where: \.mayWrite)
            if Int64(writers) > image.revision - lastAnchor.revision { audit.unexplainedAfter = lastAnchor.index }
        }
        if checksEnd, !isCut { checkForRowsPastPosition(of: &image, after: lastAnchor?.revision ?? 0) }
        end = min(end, image.position.index)
        audit.run(log, to: end)
        apply(audit, to: &image)
        if !isCut { auditLeases(of: &image, mayReject: audit.mayReject) }
        for row in image.newestRows() {
            if row.isSuspect { image.warnings.add(.corrupt, row.key) }
            if image.staleRows.contains(row.revision) { image.warnings.add(.outdated, row.key) }
            if row.isPut, row.keyValue.lease != .none, !image.hasLease(row.keyValue.lease), !isCut {
                image.warnings.hasLostLeases = true
            }
        }
        image.gaps = []
    }

    /// An old root can lead to a newer version of its last leaf. The entries of these rows would be applied twice.
    private func checkForRowsPastPosition(of image: inout StoreImage, after revision: Int64) {
        let first = max(revision, image.completeAfter)
        let early = image.rows.first {
            $0.main > first && logSummary.entries(thatPut: $0)?.lowerBound ?? .zero > image.position.index
        }
        if let early { image.warnings.markRenumbered(after: early.main - 1) }
    }

    private func apply(_ audit: LogAudit, to image: inout StoreImage) {
        var (added, removed): ([Row], Set<ByteView>) = ([], [])
        for key in audit.inDoubt.sorted() { image.warnings.add(.guessed, key.view) }
        for (key, guess) in audit.guesses.sorted(by: { $0.key < $1.key }) {
            image.warnings.add(.guessed, key.view)
            let old = audit.row(of: key)
            if let old { removed.insert(old.key) }
            guard let put = guess.put else { continue }
            // No real change has so high a sub revision.
            let main = min(max(2, guess.revision, old?.main ?? 0), max(2, image.revision))
            let revision = KeyRevision(main: Revision(rawValue: main), sub: 1 << 29 + Int64(added.count))
            let before = old?.isPut == true ? old?.keyValue : nil
            var row = makeRow(
                put, at: revision, created: before?.createRevision ?? revision.main, version: (before?.version ?? 0) + 1
            )
            row?.isVerified = true
            if let row { added.append(row) }
        }
        if !removed.isEmpty { image.rows.removeAll { removed.contains($0.key) } }
        image.add(rows: added)
    }
}

extension StoreImage {
    fileprivate mutating func recordWarnings(_ gap: Gap, isNamed: Bool) {
        let first = gap.lowerBound.main.rawValue
        let last = gap.upperBound.main.rawValue
        warnings.unknownRevisions.append(first...last)
        if gap.upperBound == .end { warnings.markRenumbered(after: min(revision, first)) }
        guard !isNamed else { return }
        warnings.losses.append(LostRevisions(after: max(1, first - 1), upTo: gap.upperBound == .end ? nil : last))
        // Up to a finished compaction each key has one row, so a lost row cannot belong to a key that we have.
        if last > finishedCompaction { warnings.outdatedUpTo = max(warnings.outdatedUpTo, min(last, revision)) }
    }
}

private struct LogAudit {
    struct Guess {
        /// Nil for a deletion.
        let put: PutRequest?
        let revision: Int64
        /// Whether a later write in a hole of the log could explain the image instead.
        let needsWholeLog: Bool
    }

    /// One write of one key, compared with the key's newest row.
    private struct Write {
        let key: ByteSlice
        /// Nil for a deletion.
        let put: PutRequest?
        let index: LogIndex
        /// Whether only permissions or alarms can have made it fail.
        let isSureIfAllowed: Bool
        /// Whether the row is certainly from an earlier entry.
        let isAfterRow: Bool
        /// The gap after the row in which the write may have had its own.
        let gap: Gap?
    }

    /// The entries whose rows may be in each gap.
    var windows: [(first: LogIndex, last: LogIndex, gap: Gap)] = []
    /// More entries follow this one than there are revisions, so either some have failed, or rows are missing.
    var unexplainedAfter: LogIndex?
    /// Whether permissions or alarms may have rejected an entry.
    let mayReject: Bool
    private(set) var guesses: [ByteSlice: Guess] = [:]
    private(set) var inDoubt: Set<ByteSlice> = []

    private let image: StoreImage
    private let alignment: LogAlignment
    private let digest: LogSummary
    private let newest: [ByteView: Int]
    /// The keys without a row that any entry so far has put with a lease.
    private var leased: Set<ByteSlice> = []
    private lazy var sortedKeys = newest.keys.sorted()
    private lazy var keysOfLeases = Dictionary(grouping: newest.keys) { image.rows[newest[$0] ?? 0].keyValue.lease }

    init(_ image: StoreImage, _ alignment: LogAlignment, _ digest: LogSummary) {
        (self.image, self.alignment, self.digest, newest) = (image, alignment, digest, image.newestRowIndexes())
        mayReject = image.hasAuth || !image[.alarm].isEmpty || !digest.authOrAlarmChanges.isEmpty
    }

    private var isCorrupt: Bool { !image.gaps.isEmpty || !image.staleRows.isEmpty }

    func row(of key: ByteSlice) -> Row? { newest[key.view].map { image.rows[$0] } }

    mutating func run(_ log: SalvagedLog, to end: LogIndex) {
        var next: LogIndex?
        for effects in log.effects(from: .zero, to: end) {
            if effects.index != next { crossHole() }
            next = effects.index.next
            for write in effects.writes {
                for key in keys(in: write.keys) {
                    take(write.put, of: key, by: effects, isSureIfAllowed: isSureIfAllowed(write, effects))
                }
            }
            for key in effects.revokedLease.map({ keys(of: $0) }) ?? [] {
                // A key that is in doubt may not have had this lease.
                take(nil, of: key, by: effects, isSureIfAllowed: !inDoubt.contains(key))
            }
        }
        if next != end.next { crossHole() }
    }

    private mutating func crossHole() { guesses = guesses.filter { !$0.value.needsWholeLog } }

    private mutating func take(_ put: PutRequest?, of key: ByteSlice, by effects: EntryEffects, isSureIfAllowed: Bool) {
        let key = ByteSlice(copying: key.view)
        let row = row(of: key)
        if row == nil, let put, put.lease != .none { leased.insert(key) }
        let write = Write(
            key: key, put: put, index: effects.index, isSureIfAllowed: isSureIfAllowed,
            isAfterRow: row?.main ?? .max <= alignment.revision(before: effects.index),
            gap: gap(of: effects.index, after: row))
        if let row, row.main > alignment.revision(after: effects.index) {
            // A later write has replaced this one.
            inDoubt.remove(key)
            guesses[key] = nil
        } else if agrees(row, with: put) {
            recordPresent(write, in: row)
        } else if write.gap != nil || isSure(write) {
            recordMissing(write)
        } else {
            recordFailed(write)
        }
    }

    private func isSure(_ write: Write) -> Bool { write.isSureIfAllowed && !mayReject }

    private func gap(of index: LogIndex, after row: Row?) -> Gap? {
        // The last window that contains the entry has the latest gap.
        let count = windows.partitionPoint { $0.first <= index }
        guard let window = windows.prefix(count).last, index <= window.last else { return nil }
        return row?.revision ?? .start < window.gap.upperBound ? window.gap : nil
    }

    /// The image agrees with the write.
    private mutating func recordPresent(_ write: Write, in row: Row?) {
        guesses[write.key] = nil
        // An earlier write in a gap counts if this one has failed. A later row shows that it has not.
        let hasOwnRow = row != nil && write.gap == nil && !write.isAfterRow
        if isSure(write) || hasOwnRow { inDoubt.remove(write.key) }
        guard write.gap != nil, write.put != nil else { return }
        // If the put repeats a key-value pair, the row may be that of the earlier one.
        if write.isAfterRow || row.flatMap(digest.entries)?.lowerBound != write.index { inDoubt.insert(write.key) }
    }

    /// The image has probably lost the write, so we take it from the log.
    private mutating func recordMissing(_ write: Write) {
        if write.gap != nil { inDoubt.insert(write.key) }
        guard write.put?.keepsValueOrLease != true else { return }
        let revision = max(alignment.revision(before: write.index) + 1, write.gap?.lowerBound.main.rawValue ?? 0)
        guesses[write.key] = Guess(
            put: write.put, revision: revision, needsWholeLog: write.gap == nil && !write.isAfterRow)
    }

    /// The write has probably failed, so the image stays as it is.
    private mutating func recordFailed(_ write: Write) {
        let isUnexplained = write.index > unexplainedAfter ?? write.index
        if (write.isSureIfAllowed && isCorrupt) || isUnexplained {
            inDoubt.insert(write.key)
        } else if write.put?.lease != LeaseID.none, guesses[write.key]?.needsWholeLog == true {
            // The end of this lease would explain why the key is missing.
            guesses[write.key] = nil
        }
    }

    private func agrees(_ row: Row?, with put: PutRequest?) -> Bool {
        guard let row, row.isPut else { return put == nil }
        guard let put else { return false }
        let keyValue = row.keyValue
        return (put.ignoreValue || keyValue.value == put.value.view) && (put.ignoreLease || keyValue.lease == put.lease)
    }

    /// Whether the write has taken effect, unless permissions or alarms have rejected it.
    private func isSureIfAllowed(_ write: EntryEffects.Write, _ effects: EntryEffects) -> Bool {
        let hadLeases = effects.leases.allSatisfy {
            image.hasLease($0) && digest.leases[$0]?.events.last?.index ?? .zero < effects.index
        }
        guard write.isInSuccessBranch, !effects.readsRevision, hadLeases else { return false }
        guard effects.isConditional else { return true }
        // Kubernetes writes a key if its revision is still the one that it has read.
        guard effects.comparedKeys == [write.keys], write.keys.isSingleKey, let compare = effects.comparisons.first,
            compare.result == .equal, compare.target == .mod, guesses[write.keys.key] == nil
        else { return false }
        guard let row = row(of: write.keys.key) else {
            // After an attempt to create it, the key exists in any case, and only a lease could end without naming it.
            return write.put != nil && compare.targetUnion == .modRevision(.zero) && !leased.contains(write.keys.key)
        }
        guard row.isPut, row.main <= alignment.revision(before: effects.index) else { return false }
        return compare.targetUnion == .modRevision(row.revision.main)
    }

    private mutating func keys(in span: KeySpan) -> [ByteSlice] {
        if span.isSingleKey { return [span.key] }
        let own = sortedKeys.dropFirst(sortedKeys.partitionPoint { $0 < span.key.view }).prefix(while: span.contains)
        return own.map { ByteSlice(copying: $0) } + guesses.keys.filter { span.contains($0.view) }
    }

    private mutating func keys(of lease: LeaseID) -> [ByteSlice] {
        guard lease != .none else { return [] }
        let own = (keysOfLeases[lease] ?? []).map { ByteSlice(copying: $0) }.filter { guesses[$0] == nil }
        return own + guesses.filter { $0.value.put?.lease == lease }.keys
    }
}
