// LearnerLimit.swift: how many learners a cluster may have.
//
// A learner is a member that receives the Raft log but doesn't vote. The leader has to send each one its own copy of
// the whole log, so their number is limited: to one through etcd 3.5, and to `--max-learners` since 3.6.
//
// Like etcd, we enforce the limit when applying the entry, so this is the only case where a flag determines whether a
// committed membership change is accepted. All members must use the same value, or they could end up with different
// member lists.
//
// A member also has to agree with its own earlier decisions. It replays its membership changes after a restart, and by
// then the flag may have changed:
//
//     --max-learners=1    entry 7: add learner A    entry 8: add learner B, rejected
//     --max-learners=2    entry 7: add learner A    entry 8: must be rejected again
//
// So we only use the flag for new entries. For replayed ones, we look in the backend to see what we decided before.
//
// READ NEXT  Reconfiguration.swift.
// SHOWN BY  VersionTests

package import Backend
package import BoltFile
internal import Bytes
package import Identifiers
package import RaftMessages

/// The configured learner limit, plus what's needed to repeat earlier decisions during replay.
package struct LearnerLimit: Sendable {
    /// The value of `--max-learners`.
    fileprivate var maxLearners = 1
    /// The backend's applied index when it was loaded. Entries up to this index are replays.
    fileprivate var storedIndex = LogIndex.zero
    /// Every member the backend knew of at that point, whether current or removed.
    fileprivate var storedIDs: [MemberID] = []
}

extension Membership {
    /// Sets the learner limit to `count` (`--max-learners`) for entries after `backend`'s applied index.
    package mutating func limitLearners(to count: Int, after backend: borrowing Backend) throws(BoltError) {
        let keys = try Self.keys(of: .members, in: backend) + Self.keys(of: .membersRemoved, in: backend)
        let ids = keys.compactMap { UInt64($0.lossyText, radix: 16) }.map { MemberID(rawValue: $0) }
        learnerLimit = LearnerLimit(maxLearners: count, storedIndex: backend.applied.index, storedIDs: ids)
    }

    /// Whether applying `entries` would lead to other members if there were no limit on new learners.
    package func dependsOnLearnerLimit(in entries: [Entry]) -> Bool {
        var unlimited = self
        unlimited.learnerLimit.maxLearners = .max
        return unlimited.after(entries).peers != after(entries).peers
    }

    /// Whether the entry at `index` may add `id` as a learner. A nil `index` means a new entry.
    package func admitsLearner(_ id: MemberID, at index: LogIndex? = nil) -> Bool {
        // A replayed entry must have the same outcome as the first time, whatever the flag says now. The backend has
        // the ID of every member that was ever added, even those removed since, so finding the ID there means the entry
        // was accepted. If there's no other learner we don't need to look, because the limit is at least 1.
        if let index, index <= learnerLimit.storedIndex {
            return learners.isEmpty || learnerLimit.storedIDs.contains(id)
        }

        // A new entry is checked against the limit. While the cluster version is below 3.6, some members may allow only
        // one learner, so we ignore the flag and do the same. If the version is still undecided, the flag applies.
        let isConfigurable = version?.decided.map { Release($0).has(.learners) } ?? true
        return learners.count < (isConfigurable ? learnerLimit.maxLearners : 1)
    }
}
