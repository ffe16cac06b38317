// KeyAudit.swift: finds the writes that a corrupt database has lost, without replaying the log.
//
// We go through the log in order, and compare each write with its key's newest row (stored change) in the image. A
// difference doesn't always mean data loss, because the log also contains requests that failed. So the conclusion
// depends on whether the write could have failed, and on whether the image has a gap (missing rows) where it belongs:
//
//     The write                                     The image                  Conclusion
//     Any                                           Agrees, or is newer        Nothing was lost
//     Its row may be in a gap                       Differs                    Use the write, and flag the key
//     It definitely took effect                     Differs                    The same: a page is stale or corrupt
//     Only auth or an alarm could have stopped it   Differs, has corruption    Flag the key
//     It may have failed, and no gap is near        Differs                    It failed, so nothing was lost
//
// A later write to the same key can overturn the conclusion. LogAudit.swift applies the final results to the image.
//
// READ NEXT  LeaseAudit.swift

internal import Backend
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import RaftMessages

/// One pass over the log for one image. Set `gapWindows` and `unexplainedAfter`, call `run`, and read the results.
struct KeyAudit {
    /// A gap, and the first and last log entries whose rows may be in it.
    struct GapWindow {
        let gap: Gap
        let first: LogIndex
        let last: LogIndex
    }

    /// A write that the image has probably lost.
    struct Guess {
        /// Nil for a deletion.
        let put: PutRequest?
        /// The earliest revision that the write could have had.
        let minRevision: Int64
        /// Whether a later write, hidden by a hole in the log, could explain the image instead.
        let needsIntactLog: Bool
    }

    /// One write to one key, and how it relates to the key's newest row.
    private struct Write {
        let key: ByteSlice
        /// Nil for a deletion.
        let put: PutRequest?
        let index: LogIndex
        /// Whether only permissions or alarms could have made the write fail.
        let succeedsIfAllowed: Bool
        /// Whether the key's row definitely comes from an earlier entry.
        let isNewerThanRow: Bool
        /// A gap after the key's row that may have held this write's row.
        let gap: Gap?
    }

    /// In log order.
    var gapWindows: [GapWindow] = []
    /// An entry that's followed by more writes than revisions, so either some of them failed or rows are missing.
    var unexplainedAfter: LogIndex?
    /// Whether permissions or alarms may have rejected any entry.
    let mayReject: Bool
    /// The writes that should replace what the image has for their keys.
    private(set) var guesses: [ByteSlice: Guess] = [:]
    /// The keys for which we can't tell whether the image is right.
    private(set) var uncertainKeys: Set<ByteSlice> = []

    private let image: StoreImage
    private let alignment: LogAlignment
    private let summary: LogSummary
    private let newestRowIndexes: [ByteView: Int]
    /// The keys that have no row and that an entry so far has put with a lease, so they may simply have expired.
    private var possiblyExpiredKeys: Set<ByteSlice> = []
    private lazy var sortedKeys = newestRowIndexes.keys.sorted()
    private lazy var keysByLease: [LeaseID: [ByteView]] = {
        var keys: [LeaseID: [ByteView]] = [:]
        for (key, index) in newestRowIndexes { keys[image.rows[index].keyValue.lease, default: []].append(key) }
        return keys
    }()

    init(_ image: StoreImage, _ alignment: LogAlignment, _ summary: LogSummary) {
        self.image = image
        self.alignment = alignment
        self.summary = summary
        newestRowIndexes = image.newestRowIndexes()
        mayReject = image.isAuthEnabled || !image[.alarm].isEmpty || !summary.authOrAlarmChanges.isEmpty
    }

    func newestRow(of key: ByteSlice) -> Row? { newestRowIndexes[key.view].map { image.rows[$0] } }

    // MARK: - Walking the log

    /// Checks every write in the intact entries up to and including `lastIndex`.
    mutating func run(_ log: SalvagedLog, through lastIndex: LogIndex) {
        var expectedIndex: LogIndex?
        for effects in log.effects(from: .zero, to: lastIndex) {
            if effects.index != expectedIndex { crossHole() }
            expectedIndex = effects.index.next

            for write in effects.writes {
                for key in keys(in: write.keys) {
                    check(write.put, of: key, at: effects.index, succeedsIfAllowed: succeedsIfAllowed(write, effects))
                }
            }

            // Revoking a lease deletes its keys, but an uncertain key may not really have had this lease.
            guard let lease = effects.revokedLease else { continue }
            for key in keys(attachedTo: lease) {
                check(nil, of: key, at: effects.index, succeedsIfAllowed: !uncertainKeys.contains(key))
            }
        }
        if expectedIndex != lastIndex.next { crossHole() }
    }

    /// Withdraws the guesses that missing entries could explain away.
    private mutating func crossHole() { guesses = guesses.filter { !$0.value.needsIntactLog } }

    /// Compares a put, or a deletion if `put` is nil, with the image. This implements the table in the file header.
    private mutating func check(_ put: PutRequest?, of key: ByteSlice, at index: LogIndex, succeedsIfAllowed: Bool) {
        let key = ByteSlice(copying: key.view)
        let row = newestRow(of: key)
        if row == nil, let put, put.lease != .none { possiblyExpiredKeys.insert(key) }
        let write = Write(
            key: key, put: put, index: index, succeedsIfAllowed: succeedsIfAllowed,
            isNewerThanRow: (row?.main ?? .max) <= alignment.minRevision(before: index),
            gap: gap(forEntry: index, after: row))

        if let row, row.main > alignment.maxRevision(after: index) {
            // The image has a later write, so this one and those before it no longer matter.
            uncertainKeys.remove(key)
            guesses[key] = nil
        } else if agrees(row, with: put) {
            recordPresent(write, in: row)
        } else if write.gap != nil || definitelySucceeded(write) {
            recordMissing(write)
        } else {
            recordFailed(write)
        }
    }

    // MARK: - Conclusions

    /// Handles a write that the image agrees with.
    private mutating func recordPresent(_ write: Write, in row: Row?) {
        guesses[write.key] = nil

        // If this write failed, an earlier one in a gap could still be the key's latest. So the key only becomes
        // certain if the write can't have failed, or if the row appears to be its result.
        let producedRow = row != nil && write.gap == nil && !write.isNewerThanRow
        if definitelySucceeded(write) || producedRow { uncertainKeys.remove(write.key) }

        // If a put repeats an earlier value, we may be looking at the earlier put's row while its own is in the gap.
        guard write.gap != nil, write.put != nil else { return }
        if write.isNewerThanRow || row.flatMap(summary.entries)?.lowerBound != write.index {
            uncertainKeys.insert(write.key)
        }
    }

    /// Handles a write that the image has probably lost, by taking it from the log.
    private mutating func recordMissing(_ write: Write) {
        if write.gap != nil { uncertainKeys.insert(write.key) }

        // We can't rebuild a row from a put that doesn't include both the value and the lease.
        if let put = write.put, put.keepsValueOrLease { return }
        let gapStart = write.gap?.lowerBound.main.rawValue ?? 0
        guesses[write.key] = Guess(
            put: write.put,
            minRevision: max(alignment.minRevision(before: write.index) + 1, gapStart),
            needsIntactLog: write.gap == nil && !write.isNewerThanRow)
    }

    /// Handles a write that probably failed. We don't apply it, but flag the key if there's reason to think otherwise.
    private mutating func recordFailed(_ write: Write) {
        let imageHasCorruption = !image.gaps.isEmpty || !image.staleRows.isEmpty
        let isUnexplained = unexplainedAfter.map { write.index > $0 } ?? false
        let mayRemoveKey = write.put == nil || write.put?.lease != LeaseID.none
        if (write.succeedsIfAllowed && imageHasCorruption) || isUnexplained {
            uncertainKeys.insert(write.key)
        } else if mayRemoveKey, guesses[write.key]?.needsIntactLog == true {
            // A deletion, or a put whose lease later expired, would explain why the earlier write isn't in the image.
            guesses[write.key] = nil
        }
    }

    // MARK: - Evidence

    /// Whether a key's newest row is what the put, or a deletion if `put` is nil, would have left behind.
    private func agrees(_ row: Row?, with put: PutRequest?) -> Bool {
        guard let row, row.isPut else { return put == nil }
        guard let put else { return false }
        let keyValue = row.keyValue
        return (put.ignoreValue || keyValue.value == put.value.view) && (put.ignoreLease || keyValue.lease == put.lease)
    }

    /// Returns the latest gap that may have held the entry's rows, unless `row` is newer than that gap.
    private func gap(forEntry index: LogIndex, after row: Row?) -> Gap? {
        let count = gapWindows.partitionPoint { $0.first <= index }
        guard let window = gapWindows.prefix(count).last, index <= window.last else { return nil }
        let rowRevision = row?.revision ?? .start
        return rowRevision < window.gap.upperBound ? window.gap : nil
    }

    private func definitelySucceeded(_ write: Write) -> Bool { write.succeedsIfAllowed && !mayReject }

    /// Whether the write must have taken effect, unless permissions or alarms rejected it.
    private func succeedsIfAllowed(_ write: EntryEffects.Write, _ effects: EntryEffects) -> Bool {
        // A put fails if its lease doesn't exist. It did if the image has it and it wasn't granted or revoked since.
        let leasesExisted = effects.leases.allSatisfy { lease in
            let lastChange = summary.leases[lease]?.events.last?.index ?? .zero
            return image.hasLease(lease) && lastChange < effects.index
        }
        guard write.isInSuccessBranch, !effects.readsRevision, leasesExisted else { return false }
        guard effects.isConditional else { return true }

        // The only condition that we can evaluate is the compare-and-swap that Kubernetes uses: write a key if its
        // revision is still the one that the client read.
        guard effects.comparedKeys == [write.keys], write.keys.isSingleKey else { return false }
        guard let comparison = effects.comparisons.first else { return false }
        let key = write.keys.key
        guard comparison.result == .equal, comparison.target == .mod, guesses[key] == nil else { return false }

        // Expecting revision 0 is an attempt to create the key, after which it exists either way. Only the end of a
        // lease could then remove it without a later entry naming it.
        guard let row = newestRow(of: key) else {
            let isCreate = write.put != nil && comparison.targetUnion == .modRevision(.zero)
            return isCreate && !possiblyExpiredKeys.contains(key)
        }

        // If the key's newest row predates the entry, it's the row that the comparison saw.
        guard row.isPut, row.main <= alignment.minRevision(before: effects.index) else { return false }
        return comparison.targetUnion == .modRevision(row.revision.main)
    }

    /// Returns the keys that a write affects. For a range, those are the keys that the image has or that we've guessed.
    private mutating func keys(in span: KeySpan) -> [ByteSlice] {
        if span.isSingleKey { return [span.key] }
        let start = sortedKeys.partitionPoint { $0 < span.key.view }
        let storedKeys = sortedKeys.dropFirst(start).prefix(while: span.contains)
        let guessedKeys = guesses.keys.filter { span.contains($0.view) }
        return storedKeys.map { ByteSlice(copying: $0) } + guessedKeys
    }

    /// Returns a lease's keys, with guesses taking precedence over the image.
    private mutating func keys(attachedTo lease: LeaseID) -> [ByteSlice] {
        guard lease != .none else { return [] }
        let storedKeys = keysByLease[lease, default: []].map { ByteSlice(copying: $0) }
        let guessedKeys = guesses.filter { $0.value.put?.lease == lease }.keys
        return storedKeys.filter { guesses[$0] == nil } + guessedKeys
    }
}
