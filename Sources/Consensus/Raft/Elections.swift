// Elections.swift: how a cluster chooses a leader, and why a term never has two.
//
// A leader sends heartbeats to all members. A follower that receives nothing from a leader for its election timeout
// becomes a candidate: it starts the next term, votes for itself and asks the others for their votes (paper, 5.2). A
// candidate with a majority of the votes becomes the leader of this term.
//
// ONE LEADER PER TERM. Each member votes once per term, and writes its vote to disk before it replies. Two majorities
// always share a member, which cannot have voted for both candidates. If the votes are split, the term has no leader,
// and the next timeout starts another election. Timeouts are random, so that this is rare (`drawTimeout`).
//
// EVERY LEADER HAS EVERY COMMITTED ENTRY (5.4.1; proof: 5.4.3). A member votes only for candidates whose log is at
// least as recent as its own: the last entry has a higher term, or the same term and at least the same index. Since
// every majority includes a member that has the committed entry, a candidate without it cannot win.
//
// AN OLD LEADER that is cut off does not notice the election, so for a while there are two leaders, of different terms.
// To commit a write, or to answer a linearizable read (Reads.swift), the old leader needs replies from a majority. But
// a majority has voted in the later term, and rejects everything that the old leader sends after that. Replies from
// before the vote can still commit an entry. This is safe: the voters compared logs, so the new leader has that entry
// too.
//
// Two more rules protect a healthy leader from needless elections: a member asks for a PRE-VOTE before it raises its
// term (`becomePreCandidate`), and it ignores candidates while it hears from its leader (`adoptTerm`).
//
// IN ETCD    raft.go in the library raft: campaign, tickElection, stepCandidate.
// READ NEXT  Log.swift

package import Bytes
import Identifiers
import RaftMessages
import RandomGenerator
import Trace

extension Raft {
    /// The context of vote requests in an election that the current leader has started.
    package static let campaignTransfer = ByteSlice(utf8: "CampaignTransfer")

    // MARK: - Time

    /// Counts one tick at any member that does not lead, and campaigns when the election timeout has passed.
    mutating func tickAsFollower(into output: inout Output) {
        electionElapsed += 1
        guard mayLead else { return }
        // If the leader is known to have failed, only the random part of the timeout remains (`forgetLeader`).
        let timeout = leaderHasFailed ? electionTimeout - options.electionTicks : electionTimeout
        // A sole voter campaigns at once, because no other member can lead. But as a candidate it waits for the timeout
        // like any other: its own vote counts only when it is on disk, and a new term with every tick would not help.
        guard electionElapsed >= timeout || (configuration.isOnlyVoter(id) && role == .follower) else { return }
        // After an early attempt, the time continues to count until the full timeout.
        if leaderHasFailed { leaderHasFailed = false } else { electionElapsed = 0 }
        trace.emit(TimeoutFired(term: term))
        campaign(into: &output)
    }

    /// Counts one tick at a leader: checks whether it should still lead, and sends heartbeats when they are due.
    mutating func tickAsLeader(into output: inout Output) {
        heartbeatElapsed += 1
        electionElapsed += 1
        if electionElapsed >= options.electionTicks {
            electionElapsed = 0
            if wasRemoved {
                stepDownIfRemovalIsKnown()
            } else if options.checkQuorum {
                checkQuorum()
            }
            // The transferee had an election timeout to take over (thesis 3.10).
            if role == .leader { abortTransfer() }
        }
        if role == .leader { yieldIfDiskHangs(into: &output) }
        guard role == .leader, heartbeatElapsed >= options.heartbeatTicks else { return }
        heartbeatElapsed = 0
        for position in tracker.progress.indices { tracker.progress[position].unansweredHeartbeats += 1 }
        broadcastHeartbeats(into: &output)
    }

    /// Draws a random election timeout. The generator computes its numbers from the seed and the member's ID, so a
    /// run with the same seed draws the same timeouts again.
    ///
    /// If all members timed out together, all would vote for themselves, again and again. With a random timeout from T
    /// to 2T, where T is the option `electionTicks`, one of them usually campaigns first and wins.
    mutating func drawTimeout() {
        electionTimeout = options.electionTicks + Int(random.nextSplitMix64() % UInt64(options.electionTicks))
        trace.emit(TimeoutDrawn(ticks: electionTimeout))
    }

    /// Ends the leadership of a removed leader. `wasRemoved` in ConfigurationEntries.swift explains why it waits.
    private mutating func stepDownIfRemovalIsKnown() {
        if removalIsKnown || !options.preventsElectionDeadlocks { becomeFollower(in: term, of: .none) }
    }

    /// Steps down if no quorum has replied since the last check: another member may lead by now (thesis 6.2). Besides,
    /// followers that hear from a leader ignore candidates (`adoptTerm`), so a leader that can send messages but
    /// receives none would prevent every election.
    private mutating func checkQuorum() {
        let replied = quorumResult { member in
            member == id || tracker.progress.contains { $0.member == member && $0.isActive }
        }
        if replied != .won {
            trace.emit(QuorumLost(term: term))
            becomeFollower(in: term, of: .none)
        }
        for position in tracker.progress.indices where tracker.progress[position].member != id {
            tracker.progress[position].isActive = false
        }
    }

    // MARK: - Changing roles

    /// Resets everything that belongs to the previous role or term.
    private mutating func reset(to newTerm: Term) {
        if term != newTerm {
            term = newTerm
            vote = .none
        }
        leader = .none
        leaderHasFailed = false
        electionElapsed = 0
        heartbeatElapsed = 0
        drawTimeout()
        transferee = .none
        votes = [:]
        ownVoteAfter = nil
        pendingChange = .zero
        uncommittedBytes = 0
        rejectedReads += reads.abandon(of: id)
        latest = LatestBatch()
        tracker.reset(next: log.last.index.next)
        // A member's own copy counts as far as it is durable (Raft-D3).
        if let own = tracker.position(of: id) { tracker.progress[own].match = log.durable }
    }

    mutating func becomeFollower(in newTerm: Term, of newLeader: MemberID) {
        reset(to: newTerm)
        role = .follower
        leader = newLeader
        trace.emit(roleChanged)
    }

    /// Begins a pre-vote. A pre-candidate keeps its term and its vote, and writes nothing.
    ///
    /// A member that is cut off from the others would campaign again and again, and its term would grow. When it is
    /// connected again, every member that receives the higher term adopts it, and a healthy leader steps down. To
    /// prevent this, a member first asks "would you vote for me in the next term?" (thesis 9.6). No member changes its
    /// term because of this pre-vote, and the election starts only if a majority agrees.
    private mutating func becomePreCandidate() {
        role = .preCandidate
        leader = .none
        votes = [:]
        trace.emit(roleChanged)
    }

    private mutating func becomeCandidate() {
        reset(to: term.next)
        role = .candidate
        vote = id
        // This step's write contains the new term and the vote.
        ownVoteAfter = writes.issued.next
        trace.emit(roleChanged)
    }

    private mutating func becomeLeader(into output: inout Output) {
        reset(to: term)
        role = .leader
        leader = id
        if let own = tracker.position(of: id) {
            tracker.progress[own].becomeReplicate()
            tracker.progress[own].isActive = true
        }
        pendingChange = lastInheritedChange
        trace.emit(roleChanged)
        // Entries of earlier terms are committed only together with one of this term (Safety.swift), so create one.
        appendOwn([Entry()])
        broadcastAppends(into: &output)
    }

    /// Follows the sender of entries, heartbeats and snapshots, because only the leader of a term sends them. False if
    /// this member leads the same term, which is impossible in a correct cluster.
    mutating func follow(senderOf message: Message, into output: inout Output) -> Bool {
        switch role {
        case .follower:
            electionElapsed = 0
            if leader != message.from { noteLeader(message.from) }
        case .preCandidate, .candidate:
            becomeFollower(in: term, of: message.from)
        case .leader:
            reportBad(message, "this member leads term \(term)", into: &output)
            return false
        }
        return true
    }

    private mutating func noteLeader(_ newLeader: MemberID) {
        leader = newLeader
        leaderHasFailed = false
        trace.emit(LeaderKnown(leader: leader, term: term))
    }

    /// Lets a follower vote for another member without waiting for the election timeout, and campaign earlier.
    ///
    /// A crashed leader is often noticed early, because the operating system closes its connections. A follower
    /// normally waits at least T ticks, because its leader may only be slow. Here a follower that uses pre-votes skips
    /// that wait and campaigns after 0 to T ticks. If the leader is alive after all, the others still receive its
    /// heartbeats and reject the pre-vote, and nothing has changed. The follower asks again when its full timeout has
    /// passed.
    mutating func forgetLeader() {
        // Lease-based reads rely on followers that elect no other leader for an election timeout.
        guard role == .follower, options.readMode != .leaseBased, leader != .none else { return }
        noteLeader(.none)
        // Without pre-votes, a campaign would depose a leader that is alive.
        leaderHasFailed = options.preVote
    }

    // MARK: - Campaigning

    /// Whether this member could lead: it is a voter, and no snapshot is replacing its log.
    var mayLead: Bool { configuration.voters.contains(id) && restoring == nil }

    /// Whether a committed membership change is not applied yet. With an outdated configuration, a candidate could
    /// count votes of a majority that shares no member with the new one.
    private var hasUnappliedChange: Bool {
        log.entries(from: log.applied.next, through: log.committed, limit: .max).contains { $0.type != .normal }
    }

    /// Starts an election, or first a pre-vote. If the leader has asked this member to take over (Transfer.swift), a
    /// pre-vote is unnecessary: the leader knows that this log is complete, and agrees to be replaced.
    mutating func campaign(isTransfer: Bool = false, into output: inout Output) {
        guard role != .leader, mayLead, !hasUnappliedChange, !diskHangs else { return }
        guard options.preVote, !isTransfer else { return startElection(isTransfer: isTransfer, into: &output) }
        becomePreCandidate()
        // A pre-vote is not binding, so the candidate's own counts without waiting for the disk.
        countVote(from: id, granted: true, into: &output)
        if role == .preCandidate { requestVotes(.preVote, in: term.next, into: &output) }
    }

    /// Becomes a candidate. Its vote requests and its own vote wait for the disk (Durability.swift).
    ///
    /// A request claims "this is term 5, and my log ends at 12". Suppose that it left early, and the candidate crashed
    /// before term 5 and entry 12 were on disk. The candidate restarts in term 4 with a log that ends at 11, campaigns
    /// in term 5 again, and receives the vote that was meant for its longer log. It could then lead without a committed
    /// entry, or lead a second time in the same term and create a different entry 13 of term 5. (etcd's server delays
    /// these requests too, because only its leaders send before they sync. Its raft library with asynchronous writes
    /// does not.)
    private mutating func startElection(isTransfer: Bool = false, into output: inout Output) {
        becomeCandidate()
        requestVotes(.vote, in: term, isTransfer: isTransfer, into: &output)
    }

    /// Asks all other voters for a vote or a pre-vote, and tells them where this member's log ends.
    private mutating func requestVotes(
        _ type: MessageType, in newTerm: Term, isTransfer: Bool = false, into output: inout Output
    ) {
        let last = log.last
        for member in configuration.voters.all where member != id {
            send(type, to: member, into: &output) {
                $0.term = newTerm
                $0.index = last.index
                $0.logTerm = last.term
                if isTransfer { $0.context = Raft.campaignTransfer }
            }
        }
    }

    /// Counts the reply to a vote request, if this member still has the role in which it has `asked`.
    mutating func receiveVote(_ reply: Message, as asked: Role, into output: inout Output) {
        learnCommit(from: reply)
        guard role == asked else { return }
        countVote(from: reply.from, granted: !reply.reject, into: &output)
    }

    /// Records one vote or rejection. If that decides the election or the pre-vote, this member takes its next role.
    mutating func countVote(from member: MemberID, granted: Bool, into output: inout Output) {
        // The network may deliver a reply twice; the first one counts.
        if votes[member] == nil { votes[member] = granted }
        let yes = votes.values.count { $0 }
        trace.emit(
            VoteCounted(
                peer: member, granted: granted, yes: yes, no: votes.count - yes, term: term,
                pre: role == .preCandidate))
        switch quorumResult({ voteCounted(of: $0) }) {
        case .pending: break
        case .lost: becomeFollower(in: term, of: .none)
        case .won:
            if role == .preCandidate { startElection(into: &output) } else { becomeLeader(into: &output) }
        }
    }

    // MARK: - Voting

    /// Moves to the later term of a message. False if the message is to be ignored instead.
    ///
    /// A removed member does not know that it was removed, and keeps campaigning (thesis 4.2.3). With the option
    /// `checkQuorum`, a member that has received a message from its leader within the election timeout ignores vote
    /// requests, unless the leader itself started the election (`campaignTransfer`).
    mutating func adoptTerm(of message: Message) -> Bool {
        switch message.type {
        case .vote, .preVote:
            let hasLeader = options.checkQuorum && leader != .none && electionElapsed < options.electionTicks
            if hasLeader, message.context != Raft.campaignTransfer {
                trace.emit(VoteIgnored(candidate: message.from, term: message.term))
                return false
            }
            // A pre-vote asks about a term that has not begun.
            if message.type == .vote { becomeFollower(in: message.term, of: .none) }
        case .preVoteResp where !message.reject:
            // A granted pre-vote repeats the term of the request; a rejected one has the sender's own term.
            break
        case .app, .heartbeat, .snap:
            becomeFollower(in: message.term, of: message.from)
        default:
            becomeFollower(in: message.term, of: .none)
        }
        return true
    }

    /// Ignores a request from an earlier term, but replies with the current term, so that the sender can adopt it.
    ///
    /// Usually an old leader learns the later term from the next election, and a candidate reaches it by campaigning
    /// again. But after membership changes, members may know different configurations. Then member 4 may request votes
    /// from member 3, while member 3 never requests any from member 4:
    ///
    ///     member 3 knows voters 1 2 3, has a short log, and is rejected by 1 and 2: term 588, 589, 590 ...
    ///     member 4 knows voters 3 4, has the longest log, and asks only 3:          term 480, 481, 482 ...
    ///
    /// Only member 4 can win, but member 3 would ignore its requests forever, because both terms grow at the same pace.
    /// With the reply, member 4 learns the higher term. In the same way, a member with a higher term that no candidate
    /// asks (a learner, or a voter of an old configuration) would ignore a working leader forever. etcd replies only to
    /// pre-votes and, with PreVote or CheckQuorum, to appends and heartbeats.
    mutating func rejectOldTerm(of message: Message, into output: inout Output) {
        switch message.type {
        case .app, .heartbeat, .snap:
            let etcdReplies = (options.checkQuorum || options.preVote) && message.type != .snap
            if etcdReplies || options.preventsElectionDeadlocks { send(.appResp, to: message.from, into: &output) }
        case .preVote: send(.preVoteResp, to: message.from, into: &output) { $0.reject = true }
        case .vote where options.preventsElectionDeadlocks:
            send(.voteResp, to: message.from, into: &output) { $0.reject = true }
        default: break
        }
    }

    /// Handles a vote request. A learner votes too: the candidate's configuration may be newer than its own.
    mutating func receiveVoteRequest(_ request: Message, into output: inout Output) {
        let isReal = request.type == .vote
        let granted = grantsVote(to: request)
        if granted, isReal {
            electionElapsed = 0
            vote = request.from
        }
        trace.emit(
            VoteDecided(
                candidate: request.from, term: term, vote: vote, granted: granted, pre: !isReal,
                lastIndex: request.index, lastTerm: request.logTerm))
        let committed = Position(index: log.committed, term: log.term(at: log.committed)!)
        let reportsCommit = !granted && options.preventsElectionDeadlocks
        send(isReal ? .voteResp : .preVoteResp, to: request.from, into: &output) {
            // A granted pre-vote repeats the term of the request. The voter's own term may be lower than the
            // candidate's, which would then ignore the reply. A rejection has the voter's own term.
            if granted { $0.term = request.term }
            $0.reject = !granted
            if reportsCommit {
                $0.commit = committed.index
                $0.logTerm = committed.term
            }
        }
    }

    /// Advances the commit index by what a rejected vote reports.
    ///
    /// A membership change takes effect when it is applied, so a candidate counts votes by the last configuration that
    /// it knows to be committed. Suppose that voters 2 and 3 were removed. Of the two that remain, 6 has the longer log
    /// but does not know that the removal is committed; 5 knows it and has the shorter log:
    ///
    ///                  log ends   knows committed   so it needs
    ///     6  voter        94            67           the vote of 2 or 3, whose logs are longer: rejected
    ///     5  voter        74            73           the vote of 6, whose log is longer: rejected
    ///     2, 3 removed    95            73           nothing: they do not campaign
    ///
    /// No candidate can ever win. The rejection "entry 73 of term 15 is committed" resolves this: 6 has that entry, so
    /// it is committed in its log too (log matching). 6 applies the removal and then needs only the vote of 5. etcd can
    /// get stuck here.
    private mutating func learnCommit(from reply: Message) {
        guard reply.reject, reply.logTerm != .zero, role != .leader, reply.commit <= log.last.index else { return }
        if log.contains(Position(index: reply.commit, term: reply.logTerm)) { commit(through: reply.commit) }
    }
}
