// InheritedKeys.swift: the keys that a cluster began with, after a restore or `--force-new-cluster`.
//
// A member that starts on existing data only traces how many keys it loaded, not their names or values. There are two
// places where we can learn more:
//
//     the old cluster's traces     have every key, if they're complete and we know which cluster the data came from
//     this cluster's own changes   a key that's deleted, or gets a version above 1, must have existed before
//
// The second tells us nothing about the value, or about keys that never change.
//
// SHOWN BY   test_several_clusters.py
// READ NEXT  StoreActivity.swift

import Bytes
package import Identifiers
package import Trace

/// What one of a cluster's first members had in its store when it started.
package struct InheritedKeys {
    /// The store's revision, which includes any `--bump-revision`.
    package let revision: Revision
    package let isFromBackup: Bool
    /// The number of the cluster whose traces supplied `records`, if one did.
    package private(set) var source: Int?
    /// The last value of each key.
    private(set) var records: [Keyspace.Record] = []

    /// Returns the store that a member began with. Nil if it started without data, or carried on in the cluster that it
    /// was already in.
    package static func start(of member: MemberID, in history: CausalHistory) -> StoreRestored? {
        guard let cluster = history.cluster, let name = history.names[member] else { return nil }
        let wasPutBack = cluster.start == .unknown && cluster.source != nil
        guard cluster.start == .restored || cluster.start == .forced || wasPutBack else { return nil }
        guard cluster.founderNames.contains(name) else { return nil }

        let firstBoot = history.boots.firstIndex { $0.member == member }
        return firstBoot.flatMap { history.firstPayload(StoreRestored.self, inBoot: $0) }
    }

    init?(of member: MemberID, in history: CausalHistory) {
        guard let cluster = history.cluster, let store = Self.start(of: member, in: history) else { return nil }
        revision = store.revision
        isFromBackup = cluster.start == .restored

        guard var old = history.earlierHistories.first(where: { $0.cluster?.number == cluster.source }) else { return }
        // The old cluster may have inherited some of its keys in turn.
        old.earlierHistories = history.earlierHistories.filter { $0.cluster?.number ?? 0 < cluster.source ?? 0 }
        for oldMember in old.members {
            let keyspace = KeyspaceHistory(of: oldMember, in: old, at: old.finalCut).keyspace
            guard let values = Self.values(in: keyspace, matching: store) else { continue }
            source = cluster.source
            records = values
            return
        }
    }

    /// Returns the keys that an old member had at the store's revision. Nil if its trace doesn't have them all.
    private static func values(in old: Keyspace, matching store: StoreRestored) -> [Keyspace.Record]? {
        let revision = store.bumpedFrom == .zero ? store.revision : store.bumpedFrom
        let hasGap = old.untraced.contains { $0.lowerBound <= revision }
        guard old.revision >= revision, old.unknownKeys == 0, !hasGap else { return nil }

        var latest: [ByteSlice: Keyspace.Record] = [:]
        for record in old.records where record.written.main <= revision { latest[record.key] = record }
        let values = latest.values.filter { $0.written.change == .put }

        // Only the revision links the backup to the old cluster, so check that the number of keys fits too. The store's
        // count includes deleted keys until a compaction removes them.
        guard (values.count...latest.count).contains(store.keys) else { return nil }
        return values.map { Keyspace.Record(written: $0.written, isInherited: true, value: $0.value) }
    }

    /// Returns a record without a value for each key whose first change shows that it already existed.
    func unknownValues(in keyspace: Keyspace) -> [Keyspace.Record] {
        // After a gap in the trace, a key could just as well have been created in that gap.
        let firstGap = keyspace.untraced.first?.lowerBound ?? Revision(rawValue: .max)
        var seenKeys: Set<ByteSlice> = []
        var unknown: [Keyspace.Record] = []
        for record in keyspace.records where record.written.main < firstGap {
            guard seenKeys.insert(record.key).inserted, !record.isInherited else { continue }
            guard record.written.change == .delete || record.written.version > 1 else { continue }

            var written = RevisionWritten()
            written.key = record.written.key
            written.main = revision
            unknown.append(Keyspace.Record(written: written, isInherited: true, value: .unknown))
        }
        return unknown
    }
}
