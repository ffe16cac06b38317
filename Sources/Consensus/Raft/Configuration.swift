// Configuration.swift: the cluster's membership, and what counts as a quorum.
//
// A cluster has to keep working when some members are down, so it can't wait for all of them to agree. Raft elects
// leaders and commits entries by majority instead. That's safe because any two majorities of the same voters overlap,
// so every decision involves at least one member that knows about the previous one.
//
// Majorities of different voters don't have to overlap. To replace several voters at once, the cluster goes through a
// joint configuration, which has two halves: the outgoing voters and the incoming ones. A quorum then needs a majority
// of each half (joint consensus; paper, section 6; thesis 4.3):
//
//     voters=(1 2 3)&&(3 4 5)              1    2    3    4    5        (etcd's notation: incoming && outgoing)
//         incoming (1 2 3)   needs 2 of    x    x    x
//         outgoing (3 4 5)   needs 2 of              x    x    x
//                                          yes  .    yes  yes  .      -> quorum: 1 and 3 agree, and so do 3 and 4
//                                          yes  yes  .    yes  .      -> no quorum: of (3 4 5), only 4 agrees
//
// This file answers two questions: has a vote been won, and how much of the Raft log does a quorum have? `Majority`
// answers them for one set of voters, and `JointMajority` combines the answers of two. An ordinary configuration is
// just a joint one whose outgoing half is empty, so the same code handles both.
//
// IN ETCD    quorum/joint.go in the raft library: JointConfig.
// READ NEXT  ProgressTracker.swift

package import Identifiers
package import RaftMessages

extension Raft {
    /// The outcome of a vote, given the replies so far.
    package enum VoteResult: Hashable, Sendable {
        /// There's no majority yet, but the outstanding replies could still make one.
        case pending
        /// So many voters said no that a majority is out of reach.
        case lost
        /// A majority said yes.
        case won
    }

    /// A set of voters that decides by majority. We also use it as a plain set to hold learners, which don't vote.
    package struct Majority: Hashable, Sendable {
        /// In ascending order, without duplicates.
        package let members: [MemberID]
        /// How many members make a majority: 2 of 3, 3 of 4, 3 of 5.
        var quorum: Int

        /// Creates a set from members in any order, ignoring duplicates.
        package init(_ members: some Sequence<MemberID> = EmptyCollection()) {
            self.members = Set(members).sorted()
            quorum = self.members.count / 2 + 1
        }

        package var isEmpty: Bool { members.isEmpty }
        package func contains(_ member: MemberID) -> Bool { members.contains(member) }

        mutating func insert(_ member: MemberID) { self = Majority(members + [member]) }
        mutating func remove(_ member: MemberID) { self = Majority(members.filter { $0 != member }) }

        /// Tallies a vote. `reply` returns true for yes, false for no, or nil if the member hasn't replied yet.
        package func result(_ reply: (MemberID) -> Bool?) -> VoteResult {
            // An empty set agrees to everything, so an empty outgoing half leaves the decision to the incoming one.
            guard !isEmpty else { return .won }
            var yes = 0
            var missing = 0
            for member in members {
                switch reply(member) {
                case true?: yes += 1
                case false?: break
                case nil: missing += 1
                }
            }

            // Decide as early as possible, since members that are down may never reply. The vote is won as soon as a
            // majority says yes, and lost once it would fall short even if all the missing replies were yes.
            if yes >= quorum { return .won }
            return yes + missing >= quorum ? .pending : .lost
        }

        /// Returns the highest index that a majority has acknowledged. `acknowledged` gives each voter's match index.
        /// The leader still has to check that entry's term before committing it (`committableIndex`).
        @inline(__always)
        package func committed(_ acknowledged: (MemberID) -> LogIndex) -> LogIndex {
            // An empty set holds nothing back, so it counts as having acknowledged every index.
            guard !isEmpty else { return LogIndex(rawValue: .max) }

            // Acknowledging an index covers all earlier entries too, so the answer is one of the voters' own indexes.
            // Try each one, count the voters that have reached it, and keep the highest with a majority:
            //
            //     n3    99     reached by 3 of 3
            //     n1   100     reached by 2 of 3    <- the answer
            //     n2   101     reached by 1 of 3
            //
            // That's n^2 comparisons, but n is usually 3 or 5, and unlike sorting it needs no extra memory.
            var best = LogIndex.zero
            for candidate in members {
                let index = acknowledged(candidate)
                guard index > best else { continue }
                var holders = 0
                for other in members where acknowledged(other) >= index { holders += 1 }
                if holders >= quorum { best = index }
            }
            return best
        }
    }

    /// A configuration's voters: normally one set, but during a joint change two sets that both have to agree.
    package struct JointMajority: Hashable, Sendable {
        /// The voters after a joint change. At all other times, these are the only voters.
        package var incoming: Majority
        /// The voters before a joint change, or empty if none is in progress.
        package var outgoing: Majority

        package var isJoint: Bool { !outgoing.isEmpty }
        /// Whether a member votes in either half.
        package func contains(_ member: MemberID) -> Bool { incoming.contains(member) || outgoing.contains(member) }
        /// The members of both halves, in ascending order.
        package var all: [MemberID] {
            isJoint ? Majority(incoming.members + outgoing.members).members : incoming.members
        }

        /// Tallies a vote that needs a majority in both halves.
        package func result(_ reply: (MemberID) -> Bool?) -> VoteResult {
            // Count the halves separately, and let either one veto. Other members may be using only the old voters or
            // only the new ones, and this quorum has to overlap with theirs in both cases.
            let first = incoming.result(reply)
            let second = outgoing.result(reply)
            if first == .lost || second == .lost { return .lost }
            return first == .won && second == .won ? .won : .pending
        }

        /// Returns the highest index that a majority of each half has acknowledged.
        @inline(__always)
        package func committed(_ acknowledged: (MemberID) -> LogIndex) -> LogIndex {
            // The slower half sets the limit. If the incoming majority has reached 100 and the outgoing one 90, only
            // the entries up to 90 are stored by both.
            let first = incoming.committed(acknowledged)
            return isJoint ? min(first, outgoing.committed(acknowledged)) : first
        }
    }

    /// A cluster's membership. In Raft, "configuration" always means who the members are and which of them vote.
    package struct Configuration: Hashable, Sendable {
        /// The members that vote.
        package var voters: JointMajority
        /// Members that receive the Raft log but don't count toward a quorum. Joining as a learner lets a new member
        /// catch up without stalling commits (thesis 4.2.1).
        package var learners: Majority
        /// Outgoing voters that are being demoted. They become learners when the cluster leaves the joint
        /// configuration.
        package var learnersNext: Majority
        /// Whether the leader leaves the joint configuration automatically, rather than waiting for a client to ask.
        package var autoLeave: Bool

        /// Restores the configuration stored in a snapshot. The default has no members.
        package init(_ state: ConfState = ConfState()) {
            voters = JointMajority(incoming: Majority(state.voters), outgoing: Majority(state.votersOutgoing))
            learners = Majority(state.learners)
            learnersNext = Majority(state.learnersNext)
            autoLeave = state.autoLeave
        }

        /// The configuration in the form that snapshots store.
        package var confState: ConfState {
            ConfState(
                voters: voters.incoming.members, learners: learners.members, votersOutgoing: voters.outgoing.members,
                learnersNext: learnersNext.members, autoLeave: autoLeave)
        }

        /// All voters and learners, in ascending order.
        package var allMembers: [MemberID] { Majority(voters.all + learners.members).members }
        /// Whether a member is a voter or a learner, and so receives the Raft log.
        package func contains(_ member: MemberID) -> Bool { voters.contains(member) || learners.contains(member) }
        package func isOnlyVoter(_ member: MemberID) -> Bool { !voters.isJoint && voters.incoming.members == [member] }
    }
}

extension Raft.Majority: CustomStringConvertible {
    /// For example, `(1 2 3)`.
    package var description: String { "(" + members.map(\.description).joined(separator: " ") + ")" }
}

extension Raft.Configuration: CustomStringConvertible {
    /// `voters=(1 3)&&(1 2) learners=(4) learners_next=(2) autoleave`, as etcd prints it.
    package var description: String {
        var text = "voters=\(voters.incoming)"
        if voters.isJoint { text += "&&\(voters.outgoing)" }
        if !learners.isEmpty { text += " learners=\(learners)" }
        if !learnersNext.isEmpty { text += " learners_next=\(learnersNext)" }
        if autoLeave { text += " autoleave" }
        return text
    }
}
