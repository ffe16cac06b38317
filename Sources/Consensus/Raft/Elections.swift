// Elections.swift: how a cluster chooses a leader, and why a term never has two.
//
// When the leader fails, the other members have to notice and agree on a replacement by themselves. A follower that
// hasn't heard from a leader for an election timeout becomes a candidate: it starts the next term, votes for itself and
// asks the others for their votes. If it gets a majority, it's the leader for that term (paper, 5.2).
//
//     1  tickAsFollower       The election timeout expires.
//     2  campaign             The member runs a pre-vote, a dry run to find out whether it could win.
//     3  startElection        It starts a new term and requests real votes.
//     4  receiveVoteRequest   Each voter decides, and fsyncs its vote before replying.
//     5  countVote            With a majority, the candidate becomes the leader.
//
// Elections guarantee that a term has at most one leader, and that this leader has every committed entry (paper, 5.4.1,
// proved in 5.4.3). Both follow from the fact that any two majorities overlap, as `countVote` explains.
//
// A partitioned leader won't notice that it's been replaced, so for a while there can be two leaders in different
// terms. The old one is harmless. To commit a write or serve a linearizable read (Reads.swift) it needs replies from a
// majority, but a majority has voted in the newer term and now rejects its messages. Replies sent before those votes
// can still commit an entry. That's safe too, because the voters compared logs, so the new leader also has it.
//
// Two refinements protect a healthy leader from needless elections: the pre-vote, and ignoring candidates while the
// leader is still in touch (`adoptTerm`). You can skip both on a first read.
//
// IN ETCD    raft.go in the raft library: campaign, tickElection, stepCandidate.
// READ NEXT  Log.swift

package import Bytes
import Identifiers
import RaftMessages
import RandomGenerator
import Trace

extension Raft {
    /// The context that marks a vote request as part of a leadership transfer, which the leader itself asked for.
    package static let campaignTransfer = ByteSlice(utf8: "CampaignTransfer")

    // MARK: - Time

    /// Advances the election timer on a follower, pre-candidate or candidate, and campaigns if it expires.
    mutating func tickAsFollower(into output: inout Output) {
        electionElapsed += 1
        guard mayLead else { return }

        // Hearing from the leader resets the timer (`follow`), so it only expires if the leader has gone quiet or an
        // election has produced no winner. There are two shortcuts. First, if the leader has been reported as failed,
        // we only wait for the random part of the timeout (EarlyElections.swift).
        let isEarly = earlyElection == .due
        let timeout = isEarly ? electionTimeout - options.electionTicks : electionTimeout

        // Second, a sole voter campaigns immediately, since nobody else could be the leader. Once it's a candidate,
        // though, it waits as usual. Its own vote only counts after the fsync, and starting a new term on every tick
        // would keep throwing that vote away.
        guard electionElapsed >= timeout || (configuration.isOnlyVoter(id) && role == .follower) else { return }

        // Restart the timer, so we'll try again if this campaign goes nowhere. After an early attempt we leave it
        // running instead, and the retry comes when the normal timeout would have expired.
        if !isEarly { electionElapsed = 0 }
        earlyElection = isEarly ? .underWay : nil
        trace.emit(TimeoutFired(term: term))
        campaign(into: &output)
    }

    /// Advances a leader's timers. The leader checks that it should stay in charge, and sends heartbeats when due.
    mutating func tickAsLeader(into output: inout Output) {
        leaderState.heartbeatElapsed += 1
        electionElapsed += 1

        // A leader never campaigns, so it uses the election timer for a periodic check on whether to step down.
        if electionElapsed >= options.electionTicks {
            electionElapsed = 0
            if wasRemoved {
                stepDownIfRemovalIsKnown()
            } else if options.checkQuorum {
                checkQuorum()
            }

            // Give up on a leadership transfer that hasn't finished within an election timeout (thesis 3.10). The
            // leader rejects proposals during a transfer, so a dead transferee would otherwise block writes forever.
            if role == .leader { abortTransfer() }
        }
        if role == .leader { yieldIfDiskHangs(into: &output) }

        // If it's still the leader after those checks, it sends heartbeats to keep the followers from campaigning.
        guard role == .leader, leaderState.heartbeatElapsed >= options.heartbeatTicks else { return }
        leaderState.heartbeatElapsed = 0
        for member in tracker.members { tracker[member].unansweredHeartbeats += 1 }
        broadcastHeartbeats(into: &output)
    }

    /// Picks a new random election timeout. The sequence depends only on the seed and the member's ID, so runs are
    /// reproducible.
    mutating func drawTimeout() {
        // If all members timed out together, each would vote for itself and nobody would win, term after term.
        // Spreading the timeouts between T and 2T, where T is `electionTicks`, makes such split votes rare. One member
        // usually campaigns first and wins before the others time out (paper, 5.2).
        electionTimeout = options.electionTicks + Int(random.nextSplitMix64() % UInt64(options.electionTicks))
        trace.emit(TimeoutDrawn(ticks: electionTimeout))
    }

    /// Makes a removed leader step down once another voter knows about the removal. `wasRemoved` in
    /// ConfigurationEntries.swift explains why it waits.
    private mutating func stepDownIfRemovalIsKnown() {
        if leaderState.removalIsKnown || !options.preventsElectionDeadlocks { becomeFollower(in: term, of: .none) }
    }

    /// Makes the leader step down unless it has heard from a quorum since the last check (thesis 6.2).
    private mutating func checkQuorum() {
        // A leader that can't reach a quorum can't commit anything, and may already have been replaced. It can also
        // stand in the way of a replacement. If it can send but not receive, its heartbeats keep the followers from
        // campaigning and make them ignore candidates (`adoptTerm`), so the cluster is stuck until it steps down.
        let replied = quorumResult { voter in voter == id || tracker[voter].isActive }
        if replied != .won {
            trace.emit(QuorumLost(term: term))
            becomeFollower(in: term, of: .none)
        }

        // Each follower has to reply again to count toward the next check.
        for follower in tracker.members where follower != id { tracker[follower].isActive = false }
    }

    // MARK: - Changing roles

    /// Takes on a role in `newTerm`, which may be the current term, and discards the previous role's state.
    private mutating func changeRole(to newRole: Role, in newTerm: Term) {
        // Only a new term frees up the vote. If changing roles cleared it too, a member could vote twice in one term.
        if term != newTerm {
            term = newTerm
            vote = .none
        }
        role = newRole
        leader = .none
        electionElapsed = 0
        drawTimeout()

        // A former leader can no longer confirm its pending reads, so their clients have to retry.
        rejectedReads += leaderState.reads.contexts(from: id)
        leaderState = LeaderState()
        candidateState = CandidateState()

        // What it knew about the followers' logs goes too, since another leader may overwrite them before this member
        // leads again. A member's own log only counts toward a quorum as far as it has been fsynced (Raft-D3).
        tracker.reset(next: log.last.index.next)
        if tracker.contains(id) { tracker[id].match = log.durable }
    }

    mutating func becomeFollower(in newTerm: Term, of newLeader: MemberID) {
        // There's no hurry anymore if someone has won, or has started a later election that this member could disturb.
        if newLeader != .none || newTerm != term { earlyElection = nil }
        changeRole(to: .follower, in: newTerm)
        leader = newLeader
        trace.emit(roleChanged)
    }

    /// Enters the pre-vote phase (see `campaign`). The term and vote don't change, so there's nothing to write to disk.
    private mutating func becomePreCandidate() {
        // `changeRole` would also restart the election timer, which has to keep running (`tickAsFollower`).
        role = .preCandidate
        leader = .none
        candidateState = CandidateState()
        trace.emit(roleChanged)
    }

    /// Starts the next term and votes for this member.
    private mutating func becomeCandidate() {
        changeRole(to: .candidate, in: term.next)
        vote = id

        // The new term and vote will go into the next WAL write, and `becameDurable` counts the vote once that's been
        // fsynced. If it counted now, the candidate could crash, forget it, and vote for a rival in the same term.
        candidateState.ownVoteAfter = writes.issued.next
        trace.emit(roleChanged)
    }

    /// Takes over as leader of the current term after winning its election.
    private mutating func becomeLeader(into output: inout Output) {
        // The new leader knows nothing about its followers' logs. It starts by guessing that they match its own, and
        // backs up for any follower that rejects an append (Replication.swift).
        changeRole(to: .leader, in: term)
        leader = id
        earlyElection = nil
        if tracker.contains(id) {
            tracker[id].becomeReplicate()
            tracker[id].isActive = true
        }

        // The log may hold an unapplied membership change from an earlier leader, and only one can be pending at a
        // time.
        leaderState.pendingChange = lastInheritedChange
        trace.emit(roleChanged)

        // A leader can only commit entries from earlier terms by committing one from its own (Safety.swift). Rather
        // than leave them in limbo until a client happens to write, it appends an empty entry (paper, section 8).
        // Sending that entry also tells the other members who won.
        appendOwn([Entry()])
        broadcastAppends(into: &output)
    }

    /// Accepts the sender of an append, heartbeat or snapshot as this term's leader, since only a leader sends those.
    /// Returns false if this member is the term's leader itself, which can't happen in a correct cluster.
    mutating func follow(senderOf message: Message, into output: inout Output) -> Bool {
        switch role {
        case .follower:
            // The leader is alive, so put off the next election.
            electionElapsed = 0
            if leader != message.from { noteLeader(message.from) }
        case .preCandidate, .candidate:
            // Someone else has already won this term, so the campaign is over (paper, 5.2).
            becomeFollower(in: term, of: message.from)
        case .leader:
            reportBad(message, "this member leads term \(term)", into: &output)
            return false
        }
        return true
    }

    mutating func noteLeader(_ newLeader: MemberID) {
        leader = newLeader
        earlyElection = nil
        trace.emit(LeaderKnown(leader: leader, term: term))
    }

    // MARK: - Campaigning

    /// Whether this member is eligible to lead: it has to be a voter, and not in the middle of restoring a snapshot.
    var mayLead: Bool { configuration.voters.contains(id) && restoring == nil }

    /// Whether the log holds a membership change that's committed but not yet applied.
    private var hasUnappliedChange: Bool {
        log.changes(after: log.applied).contains { $0 <= log.committed }
    }

    /// Tries to become the leader, starting with a pre-vote if those are enabled. Does nothing if this member can't
    /// campaign right now. `isTransfer` means that the current leader has asked it to take over
    /// (LeadershipTransfer.swift).
    mutating func campaign(isTransfer: Bool = false, into output: inout Output) {
        // Don't campaign with a configuration we know is out of date, because a majority of the old voters might not
        // overlap with a majority of the new ones. Only the log's last change can be uncommitted (`impliedCommit`), so
        // this leaves us at most one behind. With a hung disk there's no point, as our requests would never go out.
        guard role != .leader, mayLead, !hasUnappliedChange, !diskHangs else { return }

        // A transfer needs no pre-vote. The leader has checked that our log is complete, and wants to be replaced.
        guard options.preVote, !isTransfer else { return startElection(isTransfer: isTransfer, into: &output) }

        // A partitioned member times out over and over. If it started a new term each time, it would come back with a
        // higher term than everyone else and force a healthy leader to step down. So it first asks, "Would you vote for
        // me in the next term?" (thesis 9.6). The question doesn't change anyone's term, and the real election only
        // starts if a majority says yes.
        becomePreCandidate()

        // Pre-votes aren't binding, so our own counts without an fsync. For a sole voter that's already a majority, and
        // it comes out of `countVote` as a candidate.
        countVote(from: id, granted: true, into: &output)
        if role == .preCandidate { requestVotes(.preVote, in: term.next, into: &output) }
    }

    /// Starts a real election in the next term.
    private mutating func startElection(isTransfer: Bool = false, into output: inout Output) {
        // The member enters the next term and votes for itself. Then it asks the other voters (paper, 5.2).
        becomeCandidate()

        // These requests are deferred until the candidate's state has been fsynced (Durability.swift). Suppose one
        // saying "this is term 5, and my log ends at 12" went out early, and the candidate crashed before either was on
        // disk. It would restart in term 4 with a log ending at 11, campaign for term 5 again, and collect a vote that
        // was meant for the longer log. It could then win while missing a committed entry, or lead term 5 a second time
        // and create a different entry 13 with the same term.
        //
        // etcd's server holds these requests back too, since only its leaders send before the fsync. Its raft library
        // doesn't when asynchronous writes are enabled.
        requestVotes(.vote, in: term, isTransfer: isTransfer, into: &output)
    }

    /// Asks every other voter for a vote or pre-vote. The request carries the index and term of the candidate's last
    /// entry, which voters use to tell whether its log is up to date. It also says what's committed (`learnCommit`).
    private mutating func requestVotes(
        _ type: MessageType, in newTerm: Term, isTransfer: Bool = false, into output: inout Output
    ) {
        let last = log.last
        let committed = commitToReport
        for member in configuration.voters.all where member != id {
            send(type, to: member, into: &output) {
                $0.term = newTerm
                $0.index = last.index
                $0.logTerm = last.term
                $0.committedEntry = committed
                if isTransfer { $0.context = Raft.campaignTransfer }
            }
        }
    }

    /// Handles the reply to a vote or pre-vote request. `asked` is the role that sends that kind of request.
    mutating func receiveVote(_ reply: Message, as asked: Role, into output: inout Output) {
        // Replies can arrive after we've moved on. In particular, a candidate must never count a late pre-vote as a
        // real vote, because the sender is still free to vote for someone else.
        guard role == asked else { return }
        countVote(from: reply.from, granted: !reply.reject, into: &output)
    }

    /// Records a vote or rejection, and changes role if that settles the election or pre-vote.
    mutating func countVote(from member: MemberID, granted: Bool, into output: inout Output) {
        // Votes are recorded per member, so a reply that the network delivers twice only counts once.
        if candidateState.votes[member] == nil { candidateState.votes[member] = granted }
        trace.emit(countedVote(from: member, granted: granted))

        // Winning takes a majority, and any two majorities have a member in common. That member only votes once per
        // term, so no other candidate can win this term. The winner's majority also overlaps the one that stored any
        // committed entry, and the member in both would have refused a candidate whose log was behind its own
        // (`grantsVote`). So the winner has every committed entry.
        //
        // A candidate gives up once rejections put a majority out of reach. If the vote is split and nobody wins, the
        // term simply has no leader, and the next timeout starts another election.
        switch quorumResult({ voteCounted(of: $0) }) {
        case .pending: break
        case .lost: becomeFollower(in: term, of: .none)
        case .won:
            if role == .preCandidate { startElection(into: &output) } else { becomeLeader(into: &output) }
        }
    }

    // MARK: - Voting

    /// Reacts to a message with a higher term, usually by becoming a follower in that term. Returns false if the
    /// message should be dropped instead.
    mutating func adoptTerm(of message: Message) -> Bool {
        switch message.type {
        case .vote, .preVote:
            // A member that was removed from the cluster may never find out. It stops getting heartbeats, so it keeps
            // campaigning, and could depose the leader each time (thesis 4.2.3). With `checkQuorum`, we therefore
            // ignore candidates if we've heard from a leader within the minimum election timeout. The exception is a
            // transfer, where the leader itself asked for the election.
            let hasLeader = options.checkQuorum && leader != .none && electionElapsed < options.electionTicks
            if hasLeader, message.context != Raft.campaignTransfer {
                trace.emit(VoteIgnored(candidate: message.from, term: message.term))
                return false
            }

            // Only a real vote request changes our term. A pre-vote asks about a term that hasn't started yet.
            if message.type == .vote { becomeFollower(in: message.term, of: .none) }
        case .preVoteResp where !message.reject:
            // A granted pre-vote just echoes the future term we asked about, so there's nothing to adopt. A rejection
            // carries the sender's actual term, and is handled by the default case.
            break
        case .app, .heartbeat, .snap:
            // Only leaders send these, so we learn who leads the new term as well.
            becomeFollower(in: message.term, of: message.from)
        default:
            becomeFollower(in: message.term, of: .none)
        }
        return true
    }

    /// Drops a message from a stale term. If it's a request, we may reply so that the sender learns the current term.
    mutating func rejectOldTerm(of message: Message, into output: inout Output) {
        // Dropping the message is all that safety requires. The replies keep the cluster from getting stuck in some
        // corner cases.
        //
        // Normally a stale leader learns the new term from the next election, and a stale candidate catches up by
        // campaigning again. But after membership changes, members can disagree about who the voters are. Here, member
        // 4 asks member 3 for votes, but 3 never asks 4:
        //
        //     member 3 knows voters 1 2 3, has a short log, and is rejected by 1 and 2: term 588, 589, 590 ...
        //     member 4 knows voters 3 4, has the longest log, and asks only 3:          term 480, 481, 482 ...
        //
        // Only 4 can win, but both terms grow at the same rate, so 3 would ignore it forever. A reply lets 4 jump to
        // the higher term. Similarly, a member with a higher term that no candidate ever contacts (a learner, or a
        // voter from an old configuration) would ignore a working leader forever.
        //
        // etcd only replies to pre-votes and, if PreVote or CheckQuorum is on, to appends and heartbeats.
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

    /// Answers a vote or pre-vote request. Even a learner answers, because the candidate may have a newer configuration
    /// in which the learner has been promoted.
    mutating func receiveVoteRequest(_ request: Message, into output: inout Output) {
        let isReal = request.type == .vote
        let granted = grantsVote(to: request)

        // Record a real vote so that no other candidate can get it in this term. The voter also restarts its election
        // timer to give the candidate time to win. A pre-vote changes neither the vote nor the timer.
        if granted, isReal {
            electionElapsed = 0
            vote = request.from
        }
        if isReal, role == .candidate { noteRivalCandidate() }
        trace.emit(
            VoteDecided(
                candidate: request.from, term: term, vote: vote, granted: granted, pre: !isReal,
                lastIndex: request.index, lastTerm: request.logTerm))

        // `send` defers the reply to a real request until the vote has been fsynced, so a crash can't make the voter
        // forget a vote that's been counted. A rejection also reports the voter's commit index (see `learnCommit`).
        let committed = granted ? nil : commitToReport
        send(isReal ? .voteResp : .preVoteResp, to: request.from, into: &output) {
            // A granted pre-vote echoes the request's term. The voter's own term may be behind the candidate's, which
            // would get the reply dropped as stale. A rejection carries the voter's own term.
            if granted { $0.term = request.term }
            $0.reject = !granted
            $0.committedEntry = committed
        }
    }

    // MARK: - Learning of commits without a leader

    /// The last committed entry, for a vote request or a rejection to report.
    private var commitToReport: Position? {
        guard options.preventsElectionDeadlocks else { return nil }
        return Position(index: log.committed, term: log.term(at: log.committed)!)
    }

    /// Commits through the entry that a vote request or rejection reports as committed, if this member has it. This
    /// breaks election deadlocks that etcd can get stuck in.
    mutating func learnCommit(from message: Message) {
        if has(.ignoresCandidatesCommit), !message.reject { return }

        // A membership change takes effect once it's known to be committed, and normally only the leader spreads that
        // news. Suppose it dies just after promoting the learner 3, which has the longer log but missed the commit:
        //
        //              log ends   commit index   so it
        //     2           20           20        needs a vote from 3, whose log is longer: rejected
        //     3           21           19        never campaigns, since it thinks it's still a learner
        //
        // Two of the three voters are up, and neither can win. But 2's request adds "entry 20 from term 5 is
        // committed", so 3 applies its promotion and wins with 2's vote. Rejections report the same, for a candidate
        // that's waiting for the votes of members that have been removed. The cluster is still stuck if no running
        // voter knows about the commit, or if the one that knows or the one that needs to runs etcd.
        //
        // The term has to match as well as the index. Only then is our log identical to the sender's up to that entry
        // (log matching), so that we commit the same entries it did. A leader has its own way to commit (Raft-R3).
        guard let entry = message.committedEntry, role != .leader, log.contains(entry) else { return }

        // The commit may have happened in a term that we haven't entered. A deposed leader that lacks the entry could
        // then take our commit index for an acknowledgment of its own entries (`receiveAppend`). That can't complete
        // its quorum, which has to include a member that voted for a successor, and did so before the commit.
        commit(through: entry.index)
    }
}

extension Message {
    /// An entry that the sender of a vote request or rejection knows to be committed. Nil in all other messages.
    ///
    /// etcd's messages have no place for this, so we use fields that it ignores and sets to zero. A request needs
    /// `logTerm` for the candidate's last entry, which leaves `rejectHint` for the committed entry's term.
    fileprivate var committedEntry: Raft.Position? {
        get {
            let term: Term =
                switch type {
                case .vote, .preVote: Term(rawValue: rejectHint.rawValue)
                case .voteResp, .preVoteResp: reject ? logTerm : .zero
                default: .zero
                }
            return term == .zero ? nil : Raft.Position(index: commit, term: term)
        }
        set {
            guard let entry = newValue else { return }
            commit = entry.index
            let isRequest = type == .vote || type == .preVote
            if isRequest { rejectHint = LogIndex(rawValue: entry.term.rawValue) } else { logTerm = entry.term }
        }
    }
}
