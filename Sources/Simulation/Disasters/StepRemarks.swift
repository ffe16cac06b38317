// StepRemarks.swift: points out the detail in a step that a reader could easily overlook.
//
// The decisive step of a disaster often looks routine. "n1 commits x" is only alarming once you notice that no other
// member has x. So a step's description (StepDescription.swift) can end with one remark about the member that handled
// it. We check a fixed list of situations in order, and the first match wins.
//
// This is the module's last file. The visualizer draws the finished report in DisasterDiagram.swift.

import Identifiers
import Raft
import RaftMessages

extension MemberTransition {
    /// A sentence without its final period, or nil if nothing stands out.
    var remark: String? {
        if forwardsLeaseRevocation { return "By its clock, the lease has expired" }
        if let voteRemark { return voteRemark }
        if case .timeout = result.step, new.diskHangs {
            return result.sent.isEmpty ? "It waits for its disk" : "It asks for votes without waiting for its disk"
        }
        if case .crash = result.step, hasServedWatch { return "The watch is interrupted" }

        // The remaining remarks are about leaders.
        guard new.role == .leader, let voters = new.voters else { return nil }
        if voters != old.voters { return membershipRemark(voters) }
        if old.role != .leader { return newLeaderRemark(voters) }
        return replicationRemark(voters)
    }

    private var forwardsLeaseRevocation: Bool {
        result.sent.contains { message in
            message.type == .prop && message.entries.contains { $0.content == .leaseRevocation }
        }
    }

    private var hasServedWatch: Bool { context.history.contains { $0.step == .request(.watch, at: member) } }

    /// The other members' states after the step.
    private var peers: [MemberState] {
        var states = result.members
        states.remove(at: member.position)
        return states
    }

    /// Explains a vote for a candidate whose log ends in a later term. Such a log wins even if it's shorter.
    private var voteRemark: String? {
        guard let request = result.arrived, request.type == .vote, new.vote == request.from else { return nil }
        guard let lastEntry = new.entries.last, request.logTerm > lastEntry.term else { return nil }
        return "\(request.from.name)'s log ends in a later term than its own"
    }

    /// Names the leader's new voters. During a joint change, there's both an old and a new set.
    private func membershipRemark(_ voters: Raft.JointMajority) -> String {
        if voters.isJoint { return "It starts the change from \(voters.outgoing.names) to \(voters.incoming.names)" }
        return "It now counts \(voters.incoming.names) as the cluster"
    }

    /// Flags a newly elected leader whose term already had a leader, or whose peers disagree about the voters.
    private func newLeaderRemark(_ voters: Raft.JointMajority) -> String? {
        if let earlierLeader = firstLeader(in: new.term) {
            if earlierLeader == member { return "It wins this term for the second time" }
            let isStillLeader = result.members[earlierLeader.position].isLeader(in: new.term)
            return "\(earlierLeader.name) \(isStillLeader ? "is" : "was") the leader in the same term"
        }

        guard peers.contains(where: { $0.voters != voters }) else { return nil }
        return "It still counts \(voters.incoming.names) as the cluster"
    }

    /// Returns the first member that was the leader in `term` after an earlier step, if any.
    private func firstLeader(in term: Term) -> MemberID? {
        for earlierResult in context.history {
            if let position = earlierResult.members.firstIndex(where: { $0.isLeader(in: term) }) {
                return MemberID(position: position)
            }
        }
        return nil
    }

    /// Flags a reason why the entry that was just committed or acknowledged might still be lost.
    private func replicationRemark(_ voters: Raft.JointMajority) -> String? {
        guard let entry = committedOrAcknowledgedEntry else { return nil }

        // An entry from an earlier term can be overwritten even when a majority has it (paper, 5.4.2).
        if entry.term < new.term {
            return "The entry is from term \(entry.term), and \(member.name) is the leader in term \(new.term)"
        }
        if entry.index > new.durable { return "Its own copy is not on disk" }

        if peers.isEmpty || peers.contains(where: { $0.holds(entry) }) { return nil }
        return voters.isJoint ? "It does not wait for the old members" : "No other member has it"
    }

    /// The last entry that the leader committed in this step, or else the one that a follower acknowledged.
    private var committedOrAcknowledgedEntry: Entry? {
        if let message = result.arrived, message.reject { return nil }
        if new.committed > old.committed { return new.entry(at: new.committed) }
        guard let message = result.arrived, message.type == .appResp else { return nil }
        return new.entry(at: message.index)
    }
}

extension Raft.Majority {
    /// The voters as a phrase, such as "n1 and n2" or "only n1".
    var names: String {
        let list = members.map(\.name).joinedWithAnd
        return members.count == 1 ? "only \(list)" : list
    }
}
