// LearnerLimit.swift: how many learners a cluster may have.
//
// Each learner costs the leader another copy of the whole log, so their number is limited: to one up to etcd 3.5, and
// to `--max-learners` since 3.6. etcd checks the limit when it applies the entry. This is the one place where a flag
// decides about an entry, and all members must therefore have the same value.
//
// A member also has to agree with its own past. After a restart it applies its membership changes again, and the flag
// may have changed in between:
//
//     --max-learners=1    entry 7: add learner A    entry 8: add learner B, rejected
//     --max-learners=2    entry 7: add learner A    entry 8: must be rejected again
//
// For such entries, the database decides: it contains the ID of every member that was ever added.
//
// READ NEXT  Reconfiguration.swift.
// SHOWN BY  VersionTests

package import Backend
package import BoltFile
internal import Bytes
package import Identifiers

package struct LearnerLimit: Sendable {
    fileprivate var setting = 1
    /// The last entry that the database contained at the start, and all members that it knew.
    fileprivate var storedIndex = LogIndex.zero
    fileprivate var storedIDs: [MemberID] = []
}

extension Membership {
    /// Sets the value of `--max-learners`, for the entries that this database does not contain yet.
    package mutating func limitLearners(to count: Int, after backend: borrowing Backend) throws(BoltError) {
        let keys = try Self.keys(of: .members, in: backend) + Self.keys(of: .membersRemoved, in: backend)
        let ids = keys.compactMap { UInt64($0.lossyText, radix: 16) }.map { MemberID(rawValue: $0) }
        learnerLimit = LearnerLimit(setting: count, storedIndex: backend.applied.index, storedIDs: ids)
    }

    /// Whether the entry at this index may add a learner. Without an index, it is a new entry.
    package func admitsLearner(_ id: MemberID, at index: LogIndex? = nil) -> Bool {
        if let index, index <= learnerLimit.storedIndex {
            return learners.isEmpty || learnerLimit.storedIDs.contains(id)
        }
        let hasSetting = version?.decided.map { Release($0).has(.learners) } ?? true
        return learners.count < (hasSetting ? learnerLimit.setting : 1)
    }
}
