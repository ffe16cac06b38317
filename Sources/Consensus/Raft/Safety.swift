// Safety.swift: the decisions where a bug would lose data or serve stale reads.
//
// Most bugs in a Raft implementation just slow the cluster down, and someone notices. A bug in one of the decisions
// below stays hidden until a member crashes at the wrong moment, and then two clients see different histories. We keep
// them together in one file, each short enough to check against its section of the paper or thesis:
//
//     which majority decides                        5.2, thesis 4.3
//     which candidate gets a vote                   5.2, 5.4.1
//     when a candidate's own vote counts            thesis 3.8
//     what is written to disk                       thesis 3.8
//     which messages wait for the disk              thesis 3.8
//     which entries a leader replaces               5.3
//     which entries a leader commits                5.4.2
//     when a leader may answer a read               thesis 6.4
//     when the next membership change may begin     thesis 4.1
//     which membership change must be committed     neither, since they switch configurations earlier than etcd does
//     where an append may end                       neither, since they have no bootstrap entries
//
// Skip the lines that begin with `if has`: they let a test replace the decision by a wrong one (Flaws.swift), and are
// never true in the server. Tutorials/concepts/why-each-rule-exists.md shows the disaster that follows from each wrong
// decision.
//
// IN ETCD    log.go in the raft library: isUpToDate, maybeCommit.
// READ NEXT  Durability.swift

import Identifiers
import RaftMessages

extension Raft {
    // MARK: - Quorums

    /// Tallies the voters' replies to see whether a quorum has said yes. `reply` returns a member's answer, or nil if
    /// it hasn't answered yet.
    func quorumResult(_ reply: (MemberID) -> Bool?) -> VoteResult {
        if has([.quorumOffByOne, .jointQuorumOfOneHalf]) { return flawedVoters.result(reply) }
        return configuration.voters.result(reply)
    }

    // MARK: - Elections

    /// Decides whether to grant a vote or pre-vote request.
    ///
    /// A member votes for at most one candidate per term, and only for one whose log is at least as up to date as its
    /// own. A pre-vote for a later term doesn't use up the vote, so a member may grant any number of those.
    func grantsVote(to request: Message) -> Bool {
        // First, is the vote still available? Backing two candidates could give a term two leaders (paper, 5.2), but
        // repeating a vote is harmless. A voter that already knows this term's leader refuses new candidates, since the
        // election is over. None of that applies to a pre-vote for a later term, in which it hasn't voted yet.
        let isFree =
            vote == request.from  // The same candidate again: the reply was lost.
            || (vote == .none && leader == .none)
            || (request.type == .preVote && request.term > term)
        guard isFree else { return false }
        if has(.votesWithoutComparingLogs) { return true }  // Only in tests (Flaws.swift).

        // Second, is the candidate's log at least as up to date as the voter's (paper, 5.4.1)? Compare their last
        // entries: the higher term wins, and the index only breaks ties. Length alone won't do, because a deposed
        // leader can pile up entries that were never committed. Every majority includes a voter that has any given
        // committed entry, so this check stops a candidate that lacks the entry from winning and overwriting it.
        let candidatesLast = Position(index: request.index, term: request.logTerm)
        guard candidatesLast.isAtLeastAsRecent(as: log.last) else { return false }
        return true
    }

    /// How `member` voted in this candidate's election, or nil if it hasn't. The candidate's own vote only shows up
    /// once it's durable, because until then a crash would leave it free to vote for someone else in the same term.
    func voteCounted(of member: MemberID) -> Bool? {
        if has(.countsOwnVoteEarly) { return flawedVoteCounted(of: member) }
        return candidateState.votes[member]
    }

    // MARK: - The disk

    /// The term, vote and commit index to write to the WAL. Without the vote, a member could restart and vote a second
    /// time in the same term.
    var hardState: HardState {
        if has(.voteNotPersisted) { return flawedHardState }
        return HardState(term: term, vote: vote, commit: log.committed)
    }

    /// Whether this type of message must be deferred until the member's pending writes are durable. Durability.swift
    /// gives the reason for each type.
    @inline(__always)
    func mustWaitForDisk(_ type: MessageType) -> Bool {
        switch type {
        case .vote, .voteResp, .appResp:
            if has([.repliesBeforeSync, .countsOwnVoteEarly]) { return flawedMustWaitForDisk(type) }
            return true
        default: return false
        }
    }

    // MARK: - The log

    /// Returns the offset in `entries` of the first one the follower needs to append, or nil if it already has them
    /// all. If the follower has a different entry at that log index, the caller deletes it and everything after it.
    @inline(__always)
    func firstToAppend(of entries: [Entry]) -> Int? {
        if has(.losesTruncation) { return flawedFirstToAppend(of: entries) }

        // Two entries with the same index and term are identical (paper, 5.3), so look for the first one that's missing
        // or has a different term. Skipping the matches is more than an optimization. Suppose a delayed append with
        // entry 5 arrives after the follower has acknowledged 5 to 7. Truncating at 5 would throw away 6 and 7, which
        // the leader may have committed by now.
        return entries.firstIndex { log.term(at: $0.index) != $0.term }
    }

    /// Returns the leader's new commit index, or nil if it can't advance.
    ///
    /// The leader may commit an entry once it's on a quorum of disks, but only if it's from the leader's own term.
    /// Entries from earlier terms are committed indirectly, along with such an entry (paper, 5.4.2).
    @inline(__always)
    func committableIndex() -> LogIndex? {
        if has(.ofCommits) { return flawedCommittableIndex() }  // Only in tests (Flaws.swift).

        // Find the highest index that a quorum has on disk. If three voters have acknowledged 4, 7 and 9, that's 7.
        let index = configuration.voters.committed { tracker.match(of: $0) }
        guard index > log.committed, index <= log.last.index else { return nil }

        // Counting copies isn't enough for an entry from an earlier term (Figure 8 in the paper). Here are three logs,
        // with each entry shown as its term:
        //
        //     n1   1 2
        //     n2   1 2
        //     n3   1 3
        //
        // In term 2, leader n1 appended entry 2 but didn't get to replicate it. In term 3, n3 won with n2's vote and
        // appended a different entry 2. In term 4, n1 is the leader again, and has just copied its old entry to n2.
        //
        // A majority now has n1's entry. But n3's log ends in a higher term, so n3 could still win an election and
        // overwrite it. Once a majority also has an entry from term 4, n3 can't win, and both entries are safe.
        return log.term(at: index) == term ? index : nil
    }

    // MARK: - Reads and membership

    /// Whether the leader can answer a read without first confirming its leadership with a quorum (Reads.swift).
    var answersReadsAlone: Bool {
        if has(.readsWithoutQuorum) { return flawedAnswersReadsAlone }

        // Normally it can't, because it may have been replaced by a leader that has since committed more writes. But a
        // sole voter can't be replaced.
        //
        // Lease-based reads (thesis 6.4.1; unrelated to leases on keys) skip the check as an optimization. They assume
        // that once a quorum has heard from the leader, nobody else can be elected for an election timeout. Clock
        // drift, a long pause or a restart can break that and cause stale reads, so they're off by default.
        return configuration.isOnlyVoter(id) || options.readMode == .leaseBased
    }

    /// Whether the leader must reject a membership change because an earlier one may not have been applied yet.
    var isChangePending: Bool {
        if has(.acceptsTwoChanges) { return flawedIsChangePending }

        // Adding or removing one voter is safe because every old majority overlaps every new one (thesis 4.1). Two
        // changes at once break that. Going from voters 1 2 3 to 1 2 3 4 5, members 1 and 2 could elect one leader
        // under the old configuration while 3, 4 and 5 elect another under the new one.
        return leaderState.pendingChange > log.applied
    }

    /// The index a new leader has to apply before it accepts a membership change. Any unapplied entry it inherited
    /// could be such a change, so we play it safe and use the end of its log.
    var lastInheritedChange: LogIndex {
        if has(.forgetsInheritedChange) { return flawedLastInheritedChange }
        return log.last.index
    }

    /// The last membership change that this member's log proves to be committed, if its commit index doesn't cover it.
    ///
    /// Only consecutive configurations are sure to have overlapping majorities, so a candidate may be one change behind
    /// its log, but not two. A member only applies changes that it knows to be committed, though, and a crash can keep
    /// a write's entries while losing the commit index that came after them (etcd-io/raft issue 558):
    ///
    ///     the write        entry 8: add 4    entry 9: add 5    commit index 9
    ///     after a crash    entry 8: add 4    entry 9: add 5
    ///
    /// This member would still count votes among 1 2 3. With one more of them that's behind, it could be elected while
    /// the other three members commit writes in 1 2 3 4 5. Refusing to campaign isn't the answer, because it may have
    /// the longest log, and then nobody else can win either.
    var impliedCommit: LogIndex? {
        if has(.ofInference) { return nil }

        // The leader that appended the last change had applied the one before it (`isChangePending`), which must
        // therefore be committed. By log matching, that's the same entry that this member has. It makes no difference
        // whether the last change is ever committed itself, whether it's a joint one, or which leader appended it.
        // (`--force-new-cluster` appends several at once, but it's about to declare them all committed anyway.)
        let changes = log.changes(after: log.committed)
        guard changes.count >= 2, options.validatesChanges else { return nil }

        // Bootstrap entries prove nothing. No leader appended them, and this log may only have the first few.
        guard let last = changes.last, !log[last].isBootstrap else { return nil }
        return changes[changes.count - 2]
    }

    /// Returns `index`, unless it falls between two bootstrap entries. In that case, returns the last of those.
    ///
    /// The cluster never had a configuration with only some of its founders, so no member may stop at one. A founder
    /// that committed just the entry that adds itself would be a sole voter, and elect itself while the others have a
    /// leader of their own. A follower commits up to the end of an append, even an empty one, so none may end there.
    func keepingBootstrapTogether(_ index: LogIndex) -> LogIndex {
        if has(.splitsBootstrap) { return index }
        var end = index
        while end > .zero, end < log.last.index, log[end.next].isBootstrap { end = end.next }
        return end
    }
}
