// LogAlignment.swift: finding out which entry of the log has written which row.
//
// An entry does not know its revision, and a row does not know its entry. But both contain the key and the value. If
// only one entry puts this key-value pair, it is an ANCHOR, which ties an index to a revision:
//
//     entry    51 put a=x     52 put b=y     53 txn, fails     54 put a=z
//                 |              :                                |
//     row      20_0 a=x       21_0 b=?                         22_0 a=z
//
// Row 21_0 must come from an entry between 51 and 54, so its value is y, whatever the page says (Salvage-S3).
//
// A key-value pair can also match by chance, for example if the same put is older than the log. True anchors have an
// order: an entry makes at most one revision, so the index minus the revision never decreases. We keep the longest such
// chain, without a beginning that the rows around it contradict.
//
// READ NEXT  LogAudit.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import Protobuf
internal import RaftMessages
internal import StateMachine
internal import WriteAheadLog

/// What one pass over the log finds.
struct LogSummary {
    /// For each key-value pair, the first and the last entry that may have put it.
    private var puts: [UInt64: ClosedRange<LogIndex>] = [:]
    /// Keys with a put that does not contain all of its key-value pair, and the last such entry.
    private(set) var partialPuts: [ByteSlice: LogIndex] = [:]
    /// The keys whose values a transaction compares. Nil if it may be any key.
    private var comparedValues: Set<ByteSlice>? = []
    private(set) var leases: [LeaseID: LeaseHistory] = [:]
    private(set) var authOrAlarmChanges: [LogIndex] = []
    /// The first entry with a user after which the log never disables auth. Entries have users only while auth is on.
    private(set) var firstWithAuth: LogIndex?
    private(set) var hasUsers = false

    init(_ log: SalvagedLog) {
        var isAuthOff = false
        for slot in log.entries {
            guard let effects = EntryEffects(slot.entry) else { continue }
            recordValueReads(of: effects)
            guard slot.integrity == .intact else { continue }
            let index = effects.index
            for put in effects.puts where !put.keepsValueOrLease {
                let keyValue = Self.fingerprint(put.key.view, put.value.view, put.lease)
                puts[keyValue] = (puts[keyValue]?.lowerBound ?? index)...index
            }
            if let grant = effects.leaseGrant {
                leases[grant.id, default: LeaseHistory()].events.append((index, grant.ttl))
            }
            if let lease = effects.revokedLease { leases[lease, default: LeaseHistory()].events.append((index, nil)) }
            for lease in effects.leases where leases[lease]?.decidingEvent(at: index, in: log) == nil {
                leases[lease, default: LeaseHistory()].lastUndecidedUse = index
            }
            if effects.changesAuthOrAlarms { authOrAlarmChanges.append(index) }
            hasUsers = hasUsers || effects.hasUser
            if effects.kind == .authDisable {
                isAuthOff = true
                firstWithAuth = nil
            }
            if effects.kind == .authEnable { isAuthOff = false }
            if effects.hasUser, !isAuthOff, firstWithAuth == nil { firstWithAuth = index }
        }
    }

    func showsAuth(at index: LogIndex) -> Bool { firstWithAuth.map { $0 <= index } ?? false }

    private mutating func recordValueReads(of effects: EntryEffects) {
        for put in effects.puts where put.keepsValueOrLease {
            partialPuts[ByteSlice(copying: put.key.view)] = effects.index
        }
        for compare in effects.comparisons where compare.target == .value {
            if !compare.rangeEnd.isEmpty { comparedValues = nil }
            comparedValues?.insert(ByteSlice(copying: compare.key.view))
        }
    }

    /// Whether the effect of any entry depends on the value of this key.
    func readsValue(of key: ByteView) -> Bool {
        let key = ByteSlice(copying: key)
        return partialPuts.keys.contains(key) || comparedValues?.contains(key) != false
    }

    func entries(thatPut row: Row) -> ClosedRange<LogIndex>? {
        guard row.isPut, !puts.isEmpty else { return nil }
        let keyValue = row.keyValue
        return puts[Self.fingerprint(row.key, keyValue.value, keyValue.lease)]
    }

    private static func fingerprint(_ key: ByteView, _ value: ByteView, _ lease: LeaseID) -> UInt64 {
        value.fingerprint(seed: key.fingerprint(seed: UInt64(bitPattern: lease.rawValue)))
    }
}

struct Anchor {
    let revision: Int64
    let index: LogIndex

    fileprivate var lead: Int64 { Int64(index.rawValue) - revision }
}

struct LogAlignment {
    /// In ascending order.
    private(set) var anchors: [Anchor]
    /// For each row of the image, the entries that put its key-value pair.
    fileprivate let matches: [ClosedRange<LogIndex>?]

    init(_ image: StoreImage, _ digest: LogSummary) {
        matches = image.rows.map(digest.entries)
        var candidates: [Anchor] = []
        for (row, entries) in zip(image.rows, matches) {
            guard let entries, entries.lowerBound == entries.upperBound, entries.upperBound <= image.position.index,
                candidates.last?.revision != row.main
            else { continue }
            // A later put that keeps the value writes the same key-value pair again.
            if digest.partialPuts[ByteSlice(copying: row.key)] ?? .zero > entries.lowerBound { continue }
            candidates.append(Anchor(revision: row.main, index: entries.lowerBound))
        }
        anchors = Self.longestChain(in: candidates)
    }

    private static func longestChain(in candidates: [Anchor]) -> [Anchor] {
        // For each length, the chain that ends with the lowest lead; for each candidate, the one before it in its chain.
        var (ends, previous): ([Int], [Int?]) = ([], [])
        for (index, candidate) in candidates.enumerated() {
            let length = ends.partitionPoint { candidates[$0].lead <= candidate.lead }
            previous.append(length > 0 ? ends[length - 1] : nil)
            if length == ends.count { ends.append(index) } else { ends[length] = index }
        }
        guard let last = ends.last else { return [] }
        return sequence(first: last) { previous[$0] }.map { candidates[$0] }.reversed()
    }

    /// A match by chance makes the log seem to reach further back than it does, which would hide a loss. Its true entry
    /// is missing, so it comes first in its run of intact entries, among other rows that the log does not explain.
    mutating func dropFalseAnchors(in image: StoreImage, _ log: SalvagedLog, _ digest: LogSummary) {
        let unexplained = zip(image.rows, matches).filter { row, entries in
            entries == nil && row.isPut && !row.isSuspect
                && !digest.partialPuts.keys.contains(ByteSlice(copying: row.key))
        }.map(\.0.main)
        func count(after first: Int64, before end: Int64) -> Int {
            max(0, unexplained.partitionPoint { $0 < end } - unexplained.partitionPoint { $0 <= first })
        }
        var rest = anchors[...]
        anchors = []
        while let first = rest.first, let run = log.intactRange(at: first.index) {
            let chain = Array(rest.prefix { run.contains($0.index) })
            rest = rest.dropFirst(chain.count)
            // Earlier puts of the run should have matched, too. A compaction may have deleted their rows, so they
            // outweigh only a single anchor, unless other rows are in their place.
            let earlier = log.effects(from: run.lowerBound, to: first.index.previous).count { !$0.puts.isEmpty }
            let before = min(earlier, max(2, count(after: image.completeAfter, before: first.revision)))
            let last = run.upperBound >= image.position.index ? Int64.max : chain[chain.count - 1].revision
            let outweighed = (1...chain.count).last { length in
                let end = length < chain.count ? chain[length].revision : last
                return before + count(after: first.revision, before: end) > length
            }
            anchors += chain.dropFirst(log.startsFromEmptyStore && run.lowerBound == 1 ? 0 : outweighed ?? 0)
        }
    }

    func anchor(atOrBefore revision: Int64) -> Anchor? {
        let count = anchors.partitionPoint { $0.revision <= revision }
        return count > 0 ? anchors[count - 1] : nil
    }

    func anchor(atOrAfter revision: Int64) -> Anchor? {
        let count = anchors.partitionPoint { $0.revision < revision }
        return count < anchors.count ? anchors[count] : nil
    }

    /// A revision that this entry has not passed.
    func revision(after index: LogIndex) -> Int64 {
        let count = anchors.partitionPoint { $0.index < index }
        return count < anchors.count ? anchors[count].revision : .max
    }

    /// A revision that the store had reached before this entry.
    func revision(before index: LogIndex) -> Int64 {
        let count = anchors.partitionPoint { $0.index < index }
        return count > 0 ? anchors[count - 1].revision : 0
    }
}

extension Salvage {
    /// Marks the rows that the log confirms, and corrects those that it contradicts.
    func correctValues(of image: inout StoreImage, _ alignment: LogAlignment) {
        var gaps: [Gap] = []
        var entriesLeft = 20 * log.entries.count
        for (rowIndex, row) in image.rows.enumerated() where row.isPut && !row.isVerified {
            let before = alignment.anchor(atOrBefore: row.main)?.index
            let after = alignment.anchor(atOrAfter: row.main)?.index ?? image.position.index
            if let entries = alignment.matches[rowIndex], entries.upperBound >= before ?? .zero,
                entries.lowerBound <= after
            {
                image.rows[rowIndex].isVerified = true
                image.rows[rowIndex].isSuspect = false
                continue
            }
            guard let before, log.isIntact(from: before, to: after),
                !logSummary.partialPuts.keys.contains(ByteSlice(copying: row.key))
            else { continue }
            entriesLeft -= log.entries(from: before, to: after).count
            if entriesLeft >= 0, let corrected = correction(of: row, from: before, to: after) {
                image.rows[rowIndex] = corrected
            } else {
                image.rows[rowIndex].isSuspect = true
                // Without a later anchor, the row may be right, and the position of the image wrong.
                let isEnclosed = alignment.anchor(atOrAfter: row.main) != nil
                image.rows[rowIndex].isRefuted = isEnclosed && alignment.matches[rowIndex] == nil
                gaps.append(row.revision..<row.revision.successor)
            }
        }
        image.add(gaps: gaps)
    }

    /// Corruption changes bytes, but not their number. Nil unless exactly one entry fits.
    private func correction(of row: Row, from first: LogIndex, to last: LogIndex) -> Row? {
        let keyValue = row.keyValue
        let puts = log.effects(from: first, to: last).flatMap { effects in
            effects.puts.filter { $0.key.view == row.key && $0.value.count == keyValue.value.count }
        }
        guard let put = puts.first, puts.count == 1 else { return nil }
        var corrected = makeRow(put, at: row.revision, created: keyValue.createRevision, version: keyValue.version)
        corrected?.isVerified = true
        return corrected
    }

    func makeRow(_ put: PutRequest, at revision: KeyRevision, created: Revision, version: Int64) -> Row? {
        let bytes = KeyValue(
            key: put.key, createRevision: created, modRevision: revision.main, version: version, value: put.value,
            lease: put.lease
        ).encoded()
        retainedStorage.append(bytes)
        return Row(StoredKey(revision), bytes.view)
    }
}
