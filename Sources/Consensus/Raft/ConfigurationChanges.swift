// ConfigurationChanges.swift: computing the next configuration without risking a split brain.
//
// Members can't all switch to a new configuration at the same instant. Suppose we went straight from voters (1 2 3) to
// (1 4 5). Members 2 and 3 could elect a leader under the old configuration while 4 and 5 elect another under the new
// one. Raft has two ways to make sure that old and new quorums overlap (thesis 4.1 and 4.3):
//
//   SIMPLE   Add or remove at most one voter at a time.
//
//   JOINT    Change any number of voters, by way of a configuration in which both sets have to agree:
//
//            (1 2 3)  --enter-->  (1 4 5)&&(1 2 3)  --leave-->  (1 4 5)
//            old majority          majority of BOTH             new majority
//
//            Entering and leaving are both Raft log entries, so every member goes through them in the same order.
//
// As in etcd, a change takes effect when a member applies it. This differs from the thesis, where it takes effect as
// soon as it's appended. Two rules make that safe: the leader doesn't accept a second change until it has applied the
// first (ConfigurationEntries.swift), and a member doesn't campaign while it has a committed change left to apply
// (Elections.swift).
//
// IN ETCD    confchange/confchange.go in the raft library: Changer.
// READ NEXT  ConfigurationEntries.swift

package import Identifiers
package import RaftMessages

extension Raft {
    /// The reason a membership change is invalid.
    package enum ChangeError: Error, Hashable, Sendable, CustomStringConvertible {
        /// The change enters a joint configuration, but the cluster is already in one.
        case alreadyJoint
        /// The change leaves a joint configuration, but the cluster isn't in one.
        case notJoint
        /// Simple changes aren't allowed in a joint configuration.
        case simpleWhileJoint
        /// A configuration without voters can't become joint.
        case noVoters
        /// No voter would remain.
        case removesAllVoters
        /// A simple change would add or remove this many voters, but only one is allowed.
        case changesSeveralVoters(Int)
        /// The result would contradict itself, for example by making a member both a voter and a learner (Raft-C1).
        case inconsistent(String)

        /// The error message. Except for `inconsistent`, each starts with the same words as etcd's.
        package var description: String {
            switch self {
            case .alreadyJoint: "config is already joint: leave it before entering another"
            case .notJoint: "can't leave a non-joint config"
            case .simpleWhileJoint: "can't apply simple config change in joint config: leave it first"
            case .noVoters: "can't make a zero-voter config joint"
            case .removesAllVoters: "removed all voters: no member would be left to vote"
            case .changesSeveralVoters(let count):
                "more than one voter changed without entering joint config: \(count) voters differ"
            case .inconsistent(let why): "the configuration contradicts itself: \(why)"
            }
        }
    }
}

// Each of these changes works on a copy of the configuration, so it has no effect if it throws.
extension Raft.ProgressTracker {
    /// Applies changes that add or remove at most one voter. `last` is the last index in this member's log.
    package mutating func applySimple(_ changes: [ConfChangeSingle], last: LogIndex) throws(Raft.ChangeError) {
        guard !configuration.voters.isJoint else { throw .simpleWhileJoint }

        var changed = configuration
        try changed.apply(changes)

        // If the voters differ by only one, old and new majorities always overlap, so it doesn't matter when each
        // member switches. Going from three voters to four, separate majorities would take 2 + 3 members, and there
        // are only four. Replacing a voter counts as two differences.
        let before = Set(configuration.voters.incoming.members)
        let difference = before.symmetricDifference(changed.voters.incoming.members).count
        guard difference <= 1 else { throw .changesSeveralVoters(difference) }
        try adopt(changed, last: last)
    }

    /// Enters a joint configuration, which can change any number of voters.
    package mutating func enterJoint(
        _ changes: [ConfChangeSingle], autoLeave: Bool, last: LogIndex
    ) throws(Raft.ChangeError) {
        guard !configuration.voters.isJoint else { throw .alreadyJoint }
        guard !configuration.voters.incoming.isEmpty else { throw .noVoters }

        // Both halves start out as the current voters, and only the incoming one is changed. Every quorum still
        // includes a majority of the old voters, so members that haven't switched yet can't form a separate one.
        var changed = configuration
        changed.voters.outgoing = configuration.voters.incoming
        try changed.apply(changes)
        changed.autoLeave = autoLeave
        try adopt(changed, last: last)
    }

    /// Leaves the joint configuration. From now on, the incoming voters decide alone.
    package mutating func leaveJoint() throws(Raft.ChangeError) {
        guard configuration.voters.isJoint else { throw .notJoint }

        // The outgoing voters are no longer needed. Those being demoted can finally become learners, and any others
        // that aren't in the incoming half drop out of the cluster.
        var changed = configuration
        changed.learners = Raft.Majority(changed.learners.members + changed.learnersNext.members)
        changed.learnersNext = Raft.Majority()
        changed.voters.outgoing = Raft.Majority()
        changed.autoLeave = false

        // Nobody joins here, so no progress depends on `last`.
        try adopt(changed, last: .zero)
    }
}

extension Raft.Configuration {
    /// Applies changes to the incoming voters and the learners.
    fileprivate mutating func apply(_ changes: [ConfChangeSingle]) throws(Raft.ChangeError) {
        // Apply the changes in order. A committed change can't be taken out of the log, so the state machine
        // rejects one by setting its member ID to `.none`, and we skip it here.
        for change in changes where change.nodeID != .none {
            let member = change.nodeID
            switch change.type {
            case .addNode:
                // Adding an existing learner promotes it, and it keeps its replication progress.
                remove(member)
                voters.incoming.insert(member)
            case .addLearnerNode where !learners.contains(member):
                remove(member)

                // An outgoing voter keeps its vote as long as the configuration is joint. It can't be a learner at
                // the same time (Raft-C1), so it waits in `learnersNext` until `leaveJoint`.
                if voters.outgoing.contains(member) {
                    learnersNext.insert(member)
                } else {
                    learners.insert(member)
                }
            case .removeNode: remove(member)
            case .addLearnerNode, .updateNode, .unrecognized: break
            }
        }
        guard !voters.incoming.isEmpty else { throw .removesAllVoters }
    }

    /// Removes a member from every set except the outgoing half, where it still counts toward the quorum.
    private mutating func remove(_ member: MemberID) {
        voters.incoming.remove(member)
        learners.remove(member)
        learnersNext.remove(member)
    }
}
