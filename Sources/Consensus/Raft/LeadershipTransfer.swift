// LeadershipTransfer.swift: handing leadership to another member with almost no downtime.
//
// Suppose the leader's machine needs a reboot. If the leader simply stopped, the cluster would be leaderless for an
// election timeout. Instead, it brings another member, the transferee, up to date and tells it to campaign right away
// (thesis 3.10):
//
//     leader                                   transferee
//       | stops accepting proposals               |
//       | MsgApp -------------------------------> |   any entries it's missing
//       | <--------------------------- MsgAppResp |   acknowledges the whole log
//       | MsgTimeoutNow ------------------------> |
//       | <------------------------------ MsgVote |   for the next term, with the context "CampaignTransfer"
//       | steps down and votes for it             |
//
// The other members would normally ignore a candidate while they have a leader, but the context tells them the leader
// asked for this election. If the transferee hasn't taken over within an election timeout, the leader goes back to
// accepting proposals. Safety doesn't depend on any of this, since it's just an ordinary election at a convenient time.
//
// IN ETCD    raft.go in the raft library: leadTransferee, sendTimeoutNow.
// READ NEXT  HangingDisk.swift

import Identifiers
import RaftMessages
import Trace

extension Raft {
    /// Starts transferring leadership to `target`. The leader ignores the request unless `target` is a voter.
    mutating func transfer(to target: MemberID, into output: inout Output) {
        guard role == .leader else {
            // A follower forwards the request to its leader. This message type uses `from` to name the transferee.
            guard role == .follower, leader != .none else { return }
            send(.transferLeader, to: leader, into: &output) { $0.from = target }
            return
        }
        guard configuration.voters.contains(target) else { return }
        guard target != leaderState.transferee else { return }

        // A new request replaces the pending one, so naming the leader itself just cancels the transfer.
        guard target != id else { return abortTransfer() }

        // Restart the timer so the transfer gets a full election timeout before `tickAsLeader` aborts it. While there's
        // a transferee, the leader rejects proposals. Otherwise its log could keep growing and the transferee might
        // never catch up.
        electionElapsed = 0
        setTransferee(target)

        // The transferee should only campaign once it has the leader's entire log, or voters with longer logs would
        // turn it down. With the whole log, it just needs to reach a majority.
        if tracker[target].match == log.last.index {
            send(.timeoutNow, to: target, into: &output)
        } else {
            // It's behind, so send it more entries. The leader will send MsgTimeoutNow when the last one is
            // acknowledged (Replication.swift).
            sendAppend(to: target, evenIfEmpty: true, into: &output)
        }
    }

    /// Cancels any transfer in progress, so the leader accepts proposals again.
    mutating func abortTransfer() {
        if leaderState.transferee != .none { setTransferee(.none) }
    }

    private mutating func setTransferee(_ target: MemberID) {
        leaderState.transferee = target
        trace.emit(TransferChanged(target: target, term: term))
    }
}
