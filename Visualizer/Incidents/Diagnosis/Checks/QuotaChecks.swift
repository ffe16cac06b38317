// QuotaChecks.swift: "database space exceeded", and which of its three remedies helps.
//
// The quota counts the whole file, which has three parts:
//
//     | live keys            | old revisions            | free pages              |
//       delete keys            compact                    defragment
//
// The largest part is the cause. A database file gives all three exactly. Metrics give the free pages. With logs
// alone, the catalogue lists all three.
//
// READ NEXT  DivergenceChecks.swift

import Evidence

extension Diagnosis {
    private enum SpaceCategory { case liveKeys, oldRevisions, freePages }

    private struct Usage {
        let largest: SpaceCategory
        let story: String
        let clues: [[Fact]]
        let basis: Finding.Basis
        var prefix: String?
        var revision: Int?
    }

    func findFullDatabase() {
        let alarms = evidence[.noSpace]
        let told = evidence[.output].mentioning("database space exceeded", "alarm:NOSPACE")
        let store = evidence.stores.last { $0.hasSpaceAlarm }
        guard !alarms.isEmpty || !told.isEmpty || store != nil else { return }
        let measured = store ?? evidence.stores.last { !$0.isSnapshot && $0.databaseCorruption == nil }
        guard let usage = measured.map(usage(of:)) ?? newestMetrics.last.map(usage(on:)) else { return }
        let location = usage.prefix.map { " under \($0)" } ?? ""
        let (title, steps): (String, [Advice]) =
            switch usage.largest {
            case .freePages:
                (
                    "the database was compacted but not defragmented",
                    [.command("etcdctl defrag --cluster"), .command("etcdctl alarm disarm")]
                )
            case .oldRevisions:
                (
                    "the database is full of old revisions\(location)",
                    [.text("It needs compacting now. Set --auto-compaction-retention=1h to keep this from recurring.")]
                )
            case .liveKeys:
                (
                    "the database is full of live keys\(location)",
                    [
                        .text(
                            "Raise --quota-backend-bytes, restart the members one at a time, and disarm the alarm. Only "
                                + "the application that owns these keys knows whether they're needed. To count them:"),
                        .command(
                            "etcdctl get --prefix '\(usage.prefix?.filter { $0 != "'" } ?? "")' --count-only -w fields"),
                    ]
                )
            }
        let tried = [evidence[.compacted], evidence[.defragFinished]].map {
            $0.between(alarms.first?.time ?? 0, .infinity)
        }
        report(
            Finding(
                "Space exceeded: " + title,
                story: "The database reached its quota, so etcd raised the NOSPACE alarm and is rejecting writes. "
                    + usage.story,
                innocent: "The disk, which is not full.", clues: [alarms, told] + tried + usage.clues, usage.basis,
                steps: steps, remedy: usage.largest == .oldRevisions ? .compact(revision: usage.revision) : nil))
    }

    private func usage(of store: StoredData) -> Usage {
        let keys = store.liveKeys
        let live = keys.values.reduce(0) { $0 + $1.bytes }
        let all = store.changes.reduce(0) { $0 + $1.bytes }
        // Pages have headers and gaps. This share is attributed to live and old revisions in proportion.
        let liveBytes = Int(Double(store.usedBytes) * Double(live) / Double(max(all, 1)))
        let oldBytes = store.usedBytes - liveBytes
        let freeBytes = store.databaseBytes - store.usedBytes
        let largest: SpaceCategory =
            freeBytes >= max(liveBytes, oldBytes) ? .freePages : oldBytes > liveBytes ? .oldRevisions : .liveKeys
        let prefixes = largestPrefixes(of: largest == .oldRevisions ? store.changes : Array(keys.values))
        return Usage(
            largest: largest,
            story: "Of its \(store.databaseBytes.asSize), \(pluralized(keys.count, "live key")) take up "
                + "\(liveBytes.asSize). Defragmenting would free \(freeBytes.asSize), and compacting first would free "
                + "another \(oldBytes.asSize).",
            clues: [
                store.cite(
                    "revision \(store.revision), "
                        + (store.compacted > 0 ? "compacted at \(store.compacted)" : "never compacted"))
            ]
                + prefixes.map {
                    store.cite("\($0.bytes.asSize) in \(pluralized($0.count, "revision")) under \($0.prefix)")
                },
            basis: .stated("The sizes were measured in the database."), prefix: prefixes.first?.prefix,
            revision: store.revision)
    }

    private func usage(on page: MetricsScrape) -> Usage {
        let names = ["etcd_mvcc_db_total_size_in_bytes", "etcd_mvcc_db_total_size_in_use_in_bytes"]
        let total = Int(page[names[0]])
        let used = Int(page[names[1]])
        let keys = page["etcd_debugging_mvcc_keys_total"]
        let puts = page["etcd_mvcc_put_total"]
        let old = puts - keys - page["etcd_debugging_mvcc_db_compaction_keys_total"]
        return Usage(
            largest: used < total / 2 ? .freePages : old > keys ? .oldRevisions : .liveKeys,
            story: "Defragmentation would free \((total - used).asSize) of its \(total.asSize). It has \(Int(keys)) "
                + "keys, and about \(Int(max(old, 0))) old revisions that were written since the member started.",
            clues: page.cite(names[0], names[1], "etcd_debugging_mvcc_keys_total", "etcd_mvcc_put_total"),
            basis: .inferred("Metrics count keys, not their sizes. A snapshot would show the sizes by prefix."),
            revision: Int(page["etcd_debugging_mvcc_current_revision"]))
    }

    /// The three prefixes with the most bytes. Each is extended for as long as one longer prefix has nine tenths of it.
    func largestPrefixes(of changes: [StoredData.Change]) -> [(prefix: String, bytes: Int, count: Int)] {
        func split(_ changes: [StoredData.Change], after length: Int) -> [(String, Int, [StoredData.Change])] {
            Dictionary(grouping: changes) { change in
                let key = change.key.utf8
                let slash = key.dropFirst(max(length, 1)).firstIndex(of: UInt8(ascii: "/"))
                return slash.map { String(decoding: key[...$0], as: UTF8.self) } ?? change.key
            }
            .map { ($0, $1.reduce(0) { $0 + $1.bytes }, $1) }.sorted { ($1.1, $0.0) < ($0.1, $1.0) }
        }
        return split(changes, after: 0).prefix(3).map { group in
            var (prefix, bytes, members) = group
            while let inner = split(members, after: prefix.utf8.count).first, inner.0 != prefix,
                inner.0.hasSuffix("/"), inner.1 * 10 >= bytes * 9
            {
                (prefix, bytes, members) = inner
            }
            return (prefix, bytes, members.count)
        }
    }
}
