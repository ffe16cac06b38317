// ClusterState.swift: the state of every member during a period in which none of them changes.
//
// The timeline divides a run into cluster states, starting a new one whenever a member changes its role, crashes, loses
// a link and so on. Because nothing changes within a cluster state, questions about the whole cluster have a single
// answer in it: who the leader is, who is partitioned, and whether writes can succeed. MemberIntervals.swift builds the
// cluster states.
//
// READ NEXT  MemberIntervals.swift

package import Identifiers
package import Trace

/// One member's process state, Raft role and faults during a cluster state.
package struct MemberState: Hashable, Sendable {
    /// What we know about the member's process.
    package enum Presence: Sendable {
        case running, paused, crashed, stopped, removed, notStarted
        /// Its trace has ended and it doesn't answer. It may be frozen, or its machine may be gone.
        case silent
        /// Nothing was recorded, or that part of the trace has been deleted.
        case unknown
    }

    package var presence: Presence
    /// The number of its cluster, on a timeline that shows several. Terms and votes only count within one cluster.
    package var cluster = 0
    package var role = TraceRole.follower
    package var term = Term.zero
    /// The leader as far as this member knows, which may be out of date.
    package var leader = MemberID.none
    /// Whether it replicates the log without having a vote.
    package var isLearner = false
    /// Whether it runs but hasn't been added to the cluster yet, which only happens in the simulator.
    package var isAwaitingAdd = false
    /// Whether we deduced this state instead of reading it in the member's own trace or log.
    package var isInferred = false
    /// What the members' observations show to be wrong with it, unless one of the injected faults below explains them.
    package var impairment: Impairment?
    /// Whether the previous cluster state's impairment is known to be over. An impairment can also disappear just
    /// because the member that reported it went down.
    package var hasRecovered = false
    /// The peers that fault injection has cut it off from.
    package var unreachable: [MemberID] = []
    /// The injected disk fault, if any.
    package var disk: Fault.Target?
    /// Injected network latency, in milliseconds each way.
    package var delay = 0

    package init(_ presence: Presence) { self.presence = presence }

    /// Whether its process is known to exist.
    package var isUp: Bool { presence == .running || presence == .paused }
    /// Whether it considers itself the leader. It may not have a quorum.
    package var leads: Bool { isUp && role == .leader }
    /// Whether its process exists but isn't making progress.
    package var isFrozen: Bool { presence == .paused || impairment == .stalled }
    var isTraced: Bool { isUp && !isInferred }
}

/// The whole cluster during a period in which no member's state changes.
package struct ClusterState: Hashable, Sendable {
    package var members: [MemberID: MemberState] = [:]
    /// Why no write could succeed, if the evidence shows that none could.
    package var outage: Outage?
    /// The leader that was in contact with a quorum, if one is known.
    package var leader: MemberID?
    /// The active alarms. Nil if there's no quorum, or none of its members has a trace.
    package var alarms: [TraceAlarm]?

    package init() {}

    package var isOutage: Bool { outage != nil }

    /// Whether any member's state is unknown.
    package var hasUnknownMember: Bool { members.values.contains { $0.presence == .unknown } }

    /// The current members of the cluster that this member is in.
    private func clusterMembers(of member: MemberID) -> [MemberID: MemberState] {
        let cluster = members[member]?.cluster
        return members.filter { $0.value.presence != .removed && $0.value.cluster == cluster }
    }

    /// Whether a member is cut off from all of its peers.
    package func isIsolated(_ member: MemberID) -> Bool {
        let clusterSize = clusterMembers(of: member).count
        return clusterSize > 1 && members[member]?.unreachable.count == clusterSize - 1
    }

    /// Whether cut links keep a member out of every possible quorum.
    package func isInMinority(_ member: MemberID) -> Bool {
        guard let state = members[member], !state.unreachable.isEmpty else { return false }
        let voters = clusterMembers(of: member).filter { !$0.value.isLearner }

        func reachableVoters(from origin: MemberID) -> [MemberID] {
            voters.keys.filter { !isCut($0, from: origin) }
        }

        // The member doesn't have to reach a majority itself, as long as it can follow a voter that does.
        let canJoinQuorum = reachableVoters(from: member).contains { possibleLeader in
            2 * reachableVoters(from: possibleLeader).count > voters.count
        }
        return !canJoinQuorum
    }

    /// The peers that a live member is cut off from. Leaves out those in a minority, since the cut is their problem.
    package func lostLinks(of member: MemberID) -> [MemberID] {
        guard let state = members[member], state.isUp else { return [] }
        return state.unreachable.filter { !isInMinority($0) }
    }

    /// Marks one of the `untraced` members as the leader, if its state is unknown but a running member follows it. If
    /// their followers disagree, the one with the highest term decides.
    package mutating func inferLeader(among untraced: [MemberID]) {
        let followers = members.values.filter { $0.presence == .running && untraced.contains($0.leader) }
        guard let follower = followers.max(by: { $0.term < $1.term }) else { return }
        guard let previousState = members[follower.leader], previousState.presence == .unknown else { return }

        // Only a voter can be elected, so if we knew it as a learner, it has been promoted since.
        var state = MemberState(.running)
        state.role = .leader
        state.term = follower.term
        state.leader = follower.leader
        state.isInferred = true
        state.unreachable = previousState.unreachable
        members[follower.leader] = state
    }
}
