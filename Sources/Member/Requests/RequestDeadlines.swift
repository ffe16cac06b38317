// RequestDeadlines.swift: when a write times out, and what that tells its client.
//
// Once a write has been proposed, it may be committed, or it may be lost when the leader fails. The member can't tell a
// lost write from a slow one, and the client shouldn't wait forever. As in etcd, a request times out after 5 s plus two
// election timeouts (7 s by default), which is long enough to ride out one election.
//
// If the leader crashes before the entry is committed, the outcome depends on the next leader's log:
//
//     it has the entry    The entry is committed along with the first entry of the new term
//                         (Raft paper, section 5.4.2).
//     it doesn't          The write is lost for good once the new leader commits that first entry. The old leader
//                         discards its copy when it rejoins as a follower.
//
// The crashed member's clients lose their connections. Clients of other members keep waiting, and get a normal response
// if the entry is committed in time. So a timeout or a lost connection doesn't mean the write failed, and the client
// has to assume it may have happened (see `timeout` for the one exception).
//
// That makes retries risky, because the server doesn't detect duplicate requests. A repeated put creates another
// revision, and overwrites anything another client has written to the key in between. If that matters, use a
// transaction that only writes if the key is still at the revision you read (compare-and-swap).
//
// READ NEXT  ClientConnection.swift

import Apply
import EtcdAPI
import Identifiers
import Membership

extension WaitingRequests.Request {
    /// Returns the error for a request that has timed out. For a write, it names the likely cause to help the operator:
    ///
    ///     the entry was never proposed, e.g. there was no leader     context deadline exceeded
    ///     this member was elected soon after the request arrived     ... possibly due to previous leader failure
    ///     the connection to the leader (or the leader's to a         ... possibly due to connection lost
    ///       quorum) hasn't stayed up since the request arrived
    ///     none of these                                              request timed out
    ///
    /// Only the first case (`isNeverApplied`) guarantees that the write didn't happen. Be careful, though: a client
    /// often reports the same message when its own deadline expires, and then the write may have happened.
    func timeout(isNeverApplied: Bool, _ shared: borrowing SharedState) -> APIError {
        switch work {
        case .entry: return isNeverApplied ? .contextDeadline : timeoutAfterProposal(shared)
        case .leader(.move): return .leaderTransferTimeout
        default: return shared.raft.leader == .none ? .noLeader : .timeout
        }
    }

    /// Guesses why a proposed entry wasn't applied in time, like etcd's parseProposeCtxErr.
    private func timeoutAfterProposal(_ shared: borrowing SharedState) -> APIError {
        let raft = shared.raft
        let id = shared.id

        // Followers take up to two election timeouts to notice a dead leader. If the request arrived within that window
        // before this member was elected, it was probably forwarded to a leader that had already failed.
        if let elected = raft.electedAt, since > elected - 2 * shared.options.electionMilliseconds, since < elected {
            return .timeoutLeaderFail
        }

        // Otherwise, see whether the network is to blame. A follower has to reach the leader, and a leader has to reach
        // a majority, itself included. (Like etcd, we count learners here, although they aren't part of the quorum.) A
        // connection only counts if it has been up the whole time, because messages can be lost during a reconnect.
        let stayedConnected: Bool
        switch raft.leader {
        case .none: return .timeout
        case id:
            let members = shared.state.membership.peers.map(\.id)
            let connected = members.filter { $0 == id || raft.isConnected(to: $0, since: since) }
            stayedConnected = connected.count >= members.count / 2 + 1
        default: stayedConnected = raft.isConnected(to: raft.leader, since: since)
        }
        return stayedConnected ? .timeout : .timeoutConnectionLost
    }
}
