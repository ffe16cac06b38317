// QuotaChecks.swift: finding out what filled the database when etcd reports "database space exceeded".
//
// etcd rejects writes once its database file reaches a size quota. Three things take up space in that file, and each
// needs a different fix:
//
//     live keys         the current values                        raise the quota, or store less
//     old revisions     overwritten and deleted values            compact
//     free pages        space that compaction has released        defragment
//
// We report whichever is largest. A database file lets us measure all three, while metrics give us the free pages and
// an estimate of the rest. With only logs, this check finds nothing, and the catalog lists all three possibilities.
//
// READ NEXT  DivergenceChecks.swift

import Drawing
import Evidence

private enum SpaceCategory { case liveKeys, oldRevisions, freePages }

/// What takes up the most space in a database, and how we know.
private struct SpaceUsage {
    let largestCategory: SpaceCategory
    let explanation: String
    let citations: [[LoggedEvent]]
    let basis: Finding.Basis
    /// The key prefix with the most data. Nil if we haven't seen any keys.
    let largestPrefix: String?
    let currentRevision: Int

    var summary: String {
        let location = largestPrefix.map { " under \($0)" } ?? ""
        switch largestCategory {
        case .freePages: return "the database was compacted but not defragmented"
        case .oldRevisions: return "the database is full of old revisions\(location)"
        case .liveKeys: return "the database is full of live keys\(location)"
        }
    }

    var advice: [Advice] {
        switch largestCategory {
        case .freePages:
            return [.command("etcdctl defrag --cluster"), .command("etcdctl alarm disarm")]
        case .oldRevisions:
            return [.text("It needs compacting now. Set --auto-compaction-retention=1h to keep this from recurring.")]
        case .liveKeys:
            let prefixWithoutQuotes = largestPrefix?.filter { $0 != "'" } ?? ""
            return [
                .text(
                    "Raise --quota-backend-bytes, restart the members one at a time, and disarm the alarm. Only "
                        + "the application that owns these keys knows whether they're needed. To count them:"),
                .command("etcdctl get --prefix '\(prefixWithoutQuotes)' --count-only -w fields"),
            ]
        }
    }
}

extension Diagnosis {
    private static let maxCitedPrefixes = 3

    func findFullDatabase() {
        let alarms = evidence[.noSpace]
        let clientErrors = evidence[.output].mentioning("database space exceeded", "alarm:NOSPACE")
        let storeWithAlarm = evidence.stores.last { $0.hasSpaceAlarm }
        guard !alarms.isEmpty || !clientErrors.isEmpty || storeWithAlarm != nil else { return }

        let usage: SpaceUsage
        if let store = storeWithAlarm ?? intactDataDirectories.last {
            usage = measureUsage(of: store)
        } else if let scrape = newestMetrics.last {
            usage = estimateUsage(from: scrape)
        } else {
            return
        }

        // Also cite what has already been tried since the alarm went off.
        let alarmTime = alarms.first?.time ?? 0
        let compactions = evidence[.compacted].between(alarmTime, .infinity)
        let defragmentations = evidence[.defragFinished].between(alarmTime, .infinity)
        report(
            Finding(
                "Space exceeded: " + usage.summary,
                explanation: "The database reached its quota, so etcd raised the NOSPACE alarm and is rejecting "
                    + "writes. \(usage.explanation)",
                notAtFault: "The disk, which is not full.",
                citations: [alarms, clientErrors, compactions, defragmentations] + usage.citations,
                basis: usage.basis,
                steps: usage.advice,
                remedy: usage.largestCategory == .oldRevisions ? .compact(revision: usage.currentRevision) : nil))
    }

    private func measureUsage(of store: StoredData) -> SpaceUsage {
        // Pages in use also contain headers and gaps. We split that overhead in proportion to the data.
        let liveKeys = Array(store.liveKeys.values)
        let allDataBytes = max(store.changes.totalBytes, 1)
        let liveBytes = Int(Double(store.usedBytes) * Double(liveKeys.totalBytes) / Double(allDataBytes))
        let oldBytes = store.usedBytes - liveBytes
        let freeBytes = store.databaseBytes - store.usedBytes

        var largest: SpaceCategory = oldBytes > liveBytes ? .oldRevisions : .liveKeys
        if freeBytes >= max(liveBytes, oldBytes) { largest = .freePages }

        // The biggest key prefixes tell the user which application is responsible.
        let changes = largest == .oldRevisions ? store.changes : liveKeys
        let groups = PrefixGroup(prefix: "", changes: changes).subgroups.prefix(Self.maxCitedPrefixes).map(\.narrowed)

        let compaction = store.compactRevision > 0 ? "compacted at \(store.compactRevision)" : "never compacted"
        var citations = [store.cite("revision \(store.revision), \(compaction)")]
        for group in groups {
            let revisions = Typography.pluralized(group.changes.count, "revision")
            citations.append(store.cite("\(group.bytes.asSize) in \(revisions) under \(group.prefix)"))
        }
        return SpaceUsage(
            largestCategory: largest,
            explanation:
                "Of its \(store.databaseBytes.asSize), \(Typography.pluralized(liveKeys.count, "live key")) take up "
                + "\(liveBytes.asSize). Defragmenting would free \(freeBytes.asSize), and compacting first would free "
                + "another \(oldBytes.asSize).",
            citations: citations,
            basis: .stated("The sizes were measured in the database."),
            largestPrefix: groups.first?.prefix,
            currentRevision: store.revision)
    }

    private func estimateUsage(from scrape: MetricsScrape) -> SpaceUsage {
        let totalSizeMetric = "etcd_mvcc_db_total_size_in_bytes"
        let usedSizeMetric = "etcd_mvcc_db_total_size_in_use_in_bytes"
        let keysMetric = "etcd_debugging_mvcc_keys_total"
        let putsMetric = "etcd_mvcc_put_total"
        let totalBytes = Int(scrape[totalSizeMetric])
        let usedBytes = Int(scrape[usedSizeMetric])
        let keyCount = scrape[keysMetric]

        // Each put stores a revision. Those that are neither live nor compacted must still be there as old ones.
        let oldRevisionCount = scrape[putsMetric] - keyCount - scrape["etcd_debugging_mvcc_db_compaction_keys_total"]

        var largest: SpaceCategory = oldRevisionCount > keyCount ? .oldRevisions : .liveKeys
        if usedBytes < totalBytes / 2 { largest = .freePages }
        return SpaceUsage(
            largestCategory: largest,
            explanation: "Defragmentation would free \((totalBytes - usedBytes).asSize) of its \(totalBytes.asSize). "
                + "It has \(Int(keyCount)) keys, and about \(Int(max(oldRevisionCount, 0))) old revisions that were "
                + "written since the member started.",
            citations: scrape.cite(totalSizeMetric, usedSizeMetric, keysMetric, putsMetric),
            basis: .inferred("Metrics count keys, not their sizes. A snapshot would show the sizes by prefix."),
            largestPrefix: nil,
            currentRevision: Int(scrape["etcd_debugging_mvcc_current_revision"]))
    }
}

/// The revisions under one key prefix, treating keys as slash-separated paths.
private struct PrefixGroup {
    /// A subgroup stands in for its parent if it has at least this share of the parent's bytes.
    private static let dominantPercent = 90

    let prefix: String
    let changes: [StoredData.Change]
    let bytes: Int

    init(prefix: String, changes: [StoredData.Change]) {
        self.prefix = prefix
        self.changes = changes
        bytes = changes.totalBytes
    }

    /// Splits the group by the next path component, largest first. A key with no further slash gets its own group.
    var subgroups: [PrefixGroup] {
        // Skip at least one byte, so that a leading slash doesn't count as a component.
        let searchStart = max(prefix.utf8.count, 1)
        let changesByPrefix = Dictionary(grouping: changes) { change -> String in
            let key = change.key.utf8
            guard let slash = key.dropFirst(searchStart).firstIndex(of: UInt8(ascii: "/")) else { return change.key }
            return String(decoding: key[...slash], as: UTF8.self)
        }
        let groups = changesByPrefix.map { PrefixGroup(prefix: $0.key, changes: $0.value) }
        return groups.sorted { left, right in
            left.bytes == right.bytes ? left.prefix < right.prefix : left.bytes > right.bytes
        }
    }

    /// Descends for as long as one subdirectory has nearly all the data, say from /registry/ to /registry/events/.
    var narrowed: PrefixGroup {
        var group = self
        while let largest = group.subgroups.first {
            let isSubdirectory = largest.prefix != group.prefix && largest.prefix.hasSuffix("/")
            guard isSubdirectory, largest.bytes * 100 >= group.bytes * Self.dominantPercent else { break }
            group = largest
        }
        return group
    }
}

extension [StoredData.Change] {
    fileprivate var totalBytes: Int { reduce(0) { $0 + $1.bytes } }
}
