// ProgressTracker.swift: the current configuration, together with the progress of each of its members.
//
// To decide what's committed, the leader needs to know who the voters are (Configuration.swift) and how much of the log
// each of them has (Progress.swift). The two must always list the same members. Otherwise, a new voter would have no
// progress to count, or the leader would keep replicating to a member that has been removed:
//
//     configuration    voters=(1 2 3) learners=(4)
//     progress         1: match 9     2: match 9     3: match 7     4: match 2
//
// So one type owns both, and every membership change goes through its `adopt` function.
//
// IN ETCD    tracker/tracker.go in the raft library: ProgressTracker.
// READ NEXT  ConfigurationChanges.swift

package import Identifiers
package import RaftMessages

extension Raft {
    /// A configuration and each member's replication progress, kept together so they always list the same members.
    package struct ProgressTracker: Sendable {
        package private(set) var configuration: Configuration
        /// The configuration's voters and learners, sorted by ID. The leader loops over them for every append.
        private(set) var members: [MemberID] = []
        /// What the leader knows about each member's log, in the same order.
        package private(set) var progress: [Progress] = []
        /// The initial `Progress.inflights` for every member: empty, but with the flow control limits set.
        private let emptyInflights: Inflights

        /// Starts tracking a configuration's members, knowing nothing about their logs yet.
        package init(_ state: ConfState, next: LogIndex, emptyInflights: Inflights) throws(ChangeError) {
            configuration = Configuration(state)
            self.emptyInflights = emptyInflights
            reset(next: next)
            if !state.voters.isEmpty { try validate() }
        }

        /// Resets every member's progress. The leader will start probing their logs at `next`.
        mutating func reset(next: LogIndex) {
            members = configuration.allMembers
            progress = members.map { Progress(member: $0, next: next, inflights: emptyInflights) }
        }

        /// Whether this member is in the configuration.
        @inline(__always)
        func contains(_ member: MemberID) -> Bool { members.contains(member) }

        /// The progress of a member, which must be in the configuration. With three to seven members, a linear search
        /// is faster than hashing. `_modify` lets the caller change the element in place, without copying it.
        subscript(member: MemberID) -> Progress {
            @inline(__always) get { progress[members.firstIndex(of: member)!] }
            @inline(__always) _modify { yield &progress[members.firstIndex(of: member)!] }
        }

        /// Returns a member's match index, the last of the leader's entries it has acknowledged. Zero for a non-member.
        @inline(__always)
        package func match(of member: MemberID) -> LogIndex { contains(member) ? self[member].match : .zero }

        /// Switches to another configuration, unless it's invalid. `last` is the last index in this member's log.
        mutating func adopt(_ newConfiguration: Configuration, last: LogIndex) throws(ChangeError) {
            // Work on a copy, so that an invalid configuration has no effect.
            var changed = self
            changed.configuration = newConfiguration
            changed.updateMembers(last: last)
            try changed.validate()
            self = changed
        }

        /// After a configuration change, stops tracking the members that are gone and starts tracking the new ones.
        private mutating func updateMembers(last: LogIndex) {
            let newMembers = configuration.allMembers
            progress = newMembers.map { member in
                if contains(member) { return self[member] }

                // The leader doesn't know what a new member has, so it probes from the end of its own log. If the
                // member is behind, its rejection says where its log ends. It starts out active so that `checkQuorum`
                // doesn't count it as down before it has had a chance to reply.
                return Progress(member: member, next: max(last, 1), inflights: emptyInflights, isActive: true)
            }
            members = newMembers
        }

        /// Checks that the configuration has a voter, doesn't contradict itself and matches `progress` (Raft-C1).
        package func validate() throws(ChangeError) {
            let voters = configuration.voters
            let learners = configuration.learners
            guard !voters.incoming.isEmpty else { throw .removesAllVoters }
            for learner in learners.members where voters.contains(learner) {
                throw .inconsistent("\(learner) is both a voter and a learner")
            }
            for next in configuration.learnersNext.members
            where !voters.outgoing.contains(next) || voters.incoming.contains(next) {
                throw .inconsistent("\(next) waits to become a learner, but is not only an outgoing voter")
            }
            if !voters.isJoint, configuration.autoLeave {
                throw .inconsistent("there is no joint configuration to leave automatically")
            }
            let tracked = progress.map(\.member)
            guard tracked == configuration.allMembers else {
                throw .inconsistent("the leader tracks \(tracked), the members are \(configuration.allMembers)")
            }
        }
    }
}
