// EarlyElections.swift: replacing a leader sooner when there's evidence that it has crashed.
//
// This only speeds up failover. It isn't in the paper, and you can skip it on a first read.
//
// An election timeout has two parts. The first T ticks (`electionTicks`) are there in case the leader is merely slow.
// The other 0 to T are random, so that the followers don't all campaign at once. But the caller often knows about a
// crash right away, because the operating system closes the dead leader's connections and refuses new ones. The first
// part is then wasted, so we skip it:
//
//     ordinary    |------------- T -------------|---- random ----| campaign
//     early       |---- random ----| campaign
//     split vote  |---- random ----| campaign, meet a rival |-- random --| campaign
//
// Every early campaign starts with a pre-vote. If the leader is alive after all, the others are still getting its
// heartbeats, so with `checkQuorum` they ignore the pre-vote and no harm is done.
//
// IN ETCD    raft.go in the raft library: MsgForgetLeader, which frees the vote but doesn't shorten the timeout.
// READ NEXT  RaftOptions.swift

import Identifiers

extension Raft {
    /// How far a member has come in replacing a leader that was reported as failed.
    enum EarlyElection {
        /// It will campaign as soon as the random part of its timeout has passed (`tickAsFollower`).
        case due
        /// It has campaigned. If that goes nowhere, the timeout is an ordinary one and ends the early election.
        case underWay
    }

    /// Handles a hint that the leader has failed, letting a follower vote for someone else right away and campaign
    /// sooner.
    mutating func forgetLeader() {
        // Lease-based reads count on followers not electing anyone else for a full election timeout, so in that mode we
        // have to ignore the hint.
        guard role == .follower, options.readMode != .leaseBased, leader != .none else { return }
        noteLeader(.none)

        // Without pre-votes we can't risk campaigning early, because a wrong hint would then depose a live leader.
        if options.preVote { earlyElection = .due }
    }

    /// Handles another candidate's vote request for this candidate's own term, which means the vote may be split.
    mutating func noteRivalCandidate() {
        // If both survivors of a three-member cluster campaign in the same tick, each votes for itself and neither can
        // win. They drew new timeouts on becoming candidates, and again only need the random part to get out of step.
        //
        // It takes a rival to shorten the wait. A lone candidate keeps its whole timeout, because its votes may just be
        // slow, and starting over would throw them away. A member that's cut off never hears from a rival at all.
        guard earlyElection == .underWay else { return }
        earlyElection = .due

        // Count from now. Over a slow link, both candidates' short waits could otherwise be over already, and they
        // would campaign in the same tick again.
        electionElapsed = 0
    }
}
