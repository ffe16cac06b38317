// Captions.swift: the sentence that describes each kind of step in a diagram.
//
// A diagram explains one episode (an election, write, read or log repair) as a list of numbered steps. A step holds
// only facts (EpisodeStep.swift), and this file turns them into English. Many captions come in two versions, and
// `wording` picks one: the first is for beginners, and the second uses the terms and section numbers of the Raft paper.
//
// A caption is a template that's filled in from its own step. It never looks at another step, so it can't suggest a
// cause or an order that the traces don't show. Keep it that way: if a diagram needs to say more, add a kind of step
// or draw it in the member's lane.
//
// READ NEXT  SequenceLayout.swift

import History
import Identifiers
import Trace

/// The text that a diagram shows for one step.
struct Caption {
    /// A word or two to draw in the figure. Empty if the step's arrows or the member's lane already show what happened.
    let shortLabel: String
    let sentence: String
    /// The rule or definition behind the step, or empty. A diagram only includes it the first time it comes up.
    let explanation: String

    init(_ shortLabel: String, _ sentence: String, explanation: String = "") {
        self.shortLabel = shortLabel
        self.sentence = sentence
        self.explanation = explanation
    }
}

extension CaptionFormatter {
    /// Fills in the template for the step's kind.
    func caption(of step: EpisodeStep) -> Caption {
        let name = names[step.member]
        let fsyncLabel = step.fsync.map(label) ?? ""

        switch step.kind {
        // A fault began or ended, or a role changed (FaultCaptions.swift).
        case .change(let change):
            return Caption(
                shortLabel(of: change), sentence(about: change), explanation: explanation(about: change))

        // A client's request.
        case .request: return Caption("", "The client's request reached \(name).")
        case .reply(.failure(let message)): return Caption("", "\(name) replied with \(Self.error(message)).")
        case .reply: return Caption("", "\(name) replied to the client.")
        case .gaveUp(nil): return Caption("gave up", "The client gave up waiting.")
        case .gaveUp(let message): return Caption("gave up", "The client gave up with \(Self.error(message)).")
        case .noReply: return Caption("no reply", "\(name) had recorded no reply by this point.")
        case .unknownReply:
            return Caption("unknown", "\(name)'s trace has no reply, but some of its events may be missing.")
        case .unrecordedRequest where step.member == .none: return Caption("started", "The client started its request.")
        case .unrecordedRequest: return Caption("started", "The client tried to reach \(name).")
        case .unrecordedReply: return Caption("OK", "The client got its reply, which isn't in the traces.")

        // A write.
        case .forward(let leader):
            return Caption("", "\(name) forwarded the write to its leader, \(names[leader]).")
        case .append(let index, let term):
            return Caption(
                "entry \(index)",
                wording(
                    "\(name) added it to its log (the list of all writes) as entry \(index).",
                    or: "The leader \(name) appended it to its log at index \(index), in term \(term)."))
        case .resend(let index, let follower): return Caption("", "\(name) sent entry \(index) to \(names[follower]).")
        case .fsync:
            return Caption(
                fsyncLabel, "\(name) saved it to disk.\(queueingNote(for: step))", explanation: fsyncExplanation)
        case .fsyncStarted:
            let fsyncTime = history.hasTimes ? step.fsync?.nanoseconds.map(Self.duration) : nil
            let end = fsyncTime.map { "which took \($0)" } ?? "with no end on record"
            return Caption("saving", "\(name) began saving it to disk, \(end).", explanation: fsyncExplanation)
        case .commit(let index, _) where history.isInferred(step.member):
            // We don't see the acknowledgments that a leader without a trace counted.
            return Caption(wording("committed", or: "commit"), "\(name) committed entry \(index).")
        case .commit(let index, let copies): return commitCaption(index: index, copies: copies, leader: name)
        case .lateCommit(let index, let term, let copies):
            return lateCommitCaption(index: index, term: term, copies: copies, leader: name)
        case .commitLearned(let index):
            let source = wording("a later message", or: "leaderCommit")
            return Caption("", "\(name) learned from \(source) that entry \(index) is committed.")
        case .apply(let index, let revision):
            let effect = revision.map { "creating revision \($0)" } ?? "with no key change on record"
            return Caption(
                wording("applied", or: "apply"),
                "\(name) applied entry \(index) to its \(wording("key-value store", or: "state machine")), \(effect).")
        case .superseded(let index):
            return Caption(
                "moved on", "\(name) moved on without this entry \(index), and applied a newer leader's entry.")
        case .databaseWritten: return Caption("B+tree file", "\(name) wrote its database file in the background.")

        // A read. The member finds out the leader's commit index (the read index) and applies its log that far first.
        case .readIndexRequest(let leader):
            return Caption(
                "",
                wording(
                    "\(name) might be behind, "
                        + "so it asked \(names[leader]) how far the log (the list of all writes) is final.",
                    or: "\(name) might be behind, so it asked its leader \(names[leader]) for a read index."))
        case .leadershipCheck(let index):
            return Caption(
                wording("", or: "read index \(index)"),
                wording(
                    "The others might have elected a new leader, so \(name) asked them.",
                    or: "\(name) noted its commit index, \(index), as the read index, "
                        + "and sent heartbeats in case it had been deposed (§8)."
                ))
        case .leadershipRecheck: return Caption("", "\(name) asked again.")
        case .leadershipConfirmed(let count) where count.isMajority:
            return Caption(
                "still leader", "A majority (\(fraction(count)), including itself) confirmed \(name) as leader.")
        case .leadershipConfirmed(let count):
            return Caption("went ahead", "\(name) went ahead. Confirmations in the traces: \(fraction(count)).")
        case .readIndex(let index, let applied) where applied >= index:
            return Caption(
                wording("up to date", or: "ready"),
                wording(
                    "By now \(name) had every write up to that point: entry \(index), called the read index.",
                    or: "At \(name), lastApplied (\(applied)) had reached the read index (\(index)), "
                        + "so it did not have to wait."
                ))
        case .readIndex(let index, let applied):
            return Caption(
                "behind",
                "\(name) had to apply the log up to entry \(index) (the read index), but was only at \(applied).")
        case .readIndexApplied(let index): return Caption("applied \(index)", "\(name) had now applied entry \(index).")
        case .read(let revision):
            return Caption(
                "read", "\(name) read its own copy of the data, at revision \(revision).",
                explanation: "A read adds nothing to the log.")

        // An election.
        case .lastContact(let leader):
            return Caption("", "\(name) last heard from \(names[leader]), and reset its election timer.")
        case .repeatedTimeout:
            return Caption("timeout", "\(name)'s election timer ran out again.", explanation: timerExplanation)
        case .timeout(nil):
            return Caption("timeout", "\(name)'s election timer ran out.", explanation: timerExplanation)
        case .timeout(let silence?): return timeoutCaption(after: silence, follower: name)
        case .preVote:
            return Caption(
                wording("pre-vote", or: ""), "\(name) asked whether it could win.", explanation: preVoteExplanation)
        case .preVoteFailed:
            return Caption(
                "pre-vote fails", "\(name) asked whether it could win, and got no majority.",
                explanation: preVoteExplanation)
        case .campaign(let term, isTransfer: true):
            return Caption(
                "term \(term)", "At the leader's request, \(name) became a candidate for term \(term).",
                explanation: campaignExplanation)
        case .campaign(let term, _):
            return Caption(
                "term \(term)", "\(name) became a candidate for term \(term).", explanation: campaignExplanation)
        case .vote(let candidate, _):
            return Caption(
                "votes for \(names[candidate])", "\(name) voted for \(names[candidate]).",
                explanation: wording(
                    "A member votes once per term.",
                    or: "A member votes once per term, for a log at least as up to date as its own (§5.4.1)."))
        case .voteRejected(let candidate, let rejection):
            return Caption("refuses \(names[candidate])", sentence(about: rejection, of: candidate, by: step.member))
        case .voteSaved:
            return Caption(
                fsyncLabel, "\(name) had its vote on disk.\(queueingNote(for: step))", explanation: voteExplanation)
        case .voteUnsaved: return Caption("saving", "\(name) began saving its vote.", explanation: voteExplanation)
        case .won(let term, let count) where count.voters == nil: return Caption("wins", "\(name) won term \(term).")
        case .won(let term, let count):
            return Caption(
                "wins, \(fraction(count))",
                "\(name) won term \(term) with \(fraction(count)) votes (\(list(count.members)))."
            )
        case .firstCommit(let index, _):
            return Caption(
                wording("first commit", or: "commit"),
                wording(
                    "\(name) committed (made final) its first entry. Writes had to wait for that.",
                    or: "\(name) committed index \(index), an entry of its own term, "
                        + "and with it all earlier ones (§5.4.2)."
                ))
        case .stepDown(let reason): return Caption("steps down", "\(name) stepped down\(reasonClause(reason)).")
        case .transfer(let target, let reason):
            return Caption(
                "hands over", "The leader \(name) started handing over to \(names[target])\(reasonClause(reason)).")
        case .appendChange(let index):
            return Caption(
                "entry \(index)", "The leader \(name) appended a membership change to its log at index \(index).")
        case .membership(let change, let configuration): return membershipCaption(change, resultingIn: configuration)

        // A log repair.
        case .appendRejected(let append, let followerTerm):
            let mismatch = followerTerm.map { "it has term \($0) there" } ?? "it has no such entry"
            return Caption(
                "no match", "\(name) rejected AppendEntries with \(Self.previousEntry(append)): \(mismatch).",
                explanation: "The leader lowers nextIndex and retries.")
        case .appendAccepted(let append) where append.index == .zero:
            return Caption("", "\(name) received \(names[append.from])'s log, starting with entry 1.")
        case .appendAccepted(let append):
            return Caption(
                "last match",
                wording(
                    "Both logs agreed up to entry \(append.index), "
                        + "so \(name) accepted what \(names[append.from]) sent after that.",
                    or: "\(name) accepted AppendEntries with \(Self.previousEntry(append)), "
                        + "which matches its log (§5.3)."
                ))
        case .truncate(let first, let last):
            let entries = first < last ? "entries \(first) to \(last)" : "entry \(first)"
            return Caption(
                first < last ? "discarded →" : "discarded", "\(name) discarded its \(entries).",
                explanation: "In a conflict, the new leader's log wins.")
        case .snapshot(let index):
            return Caption(
                "", "\(name) installed a snapshot, a copy of the data up to entry \(index)\(citation("7")).",
                explanation: "A leader sends one when it no longer has the missing entries.")
        case .caughtUp(let index): return Caption("", "\(name) had everything up to entry \(index) on disk.")
        }
    }

    /// Returns the text for each step: its sentence, followed by its explanation unless an earlier step already gave
    /// it.
    func sentences(of steps: [EpisodeStep]) -> [String] {
        var givenExplanations: Set<String> = []
        return steps.map { step in
            let caption = caption(of: step)
            guard !caption.explanation.isEmpty else { return caption.sentence }
            let isFirstMention = givenExplanations.insert(caption.explanation).inserted
            return isFirstMention ? "\(caption.sentence) \(caption.explanation)" : caption.sentence
        }
    }

    // MARK: Captions with several variants

    /// Describes a leader committing its own entry. It only speaks of a majority if the traces show one.
    private func commitCaption(index: LogIndex, copies: EpisodeStep.QuorumCount, leader: String) -> Caption {
        let label = wording("committed", or: "commit")
        guard copies.isMajority else {
            return Caption(
                label, "\(leader) committed entry \(index). Copies on disk in the traces: \(fraction(copies)).")
        }

        let sentence = wording(
            "\(leader) knew of \(fraction(copies)) copies, a majority, so it committed it (made it final).",
            or: "\(leader) committed index \(index): a majority has it on disk (\(list(copies.members))), "
                + "and it's from \(leader)'s own term (§5.3, §5.4.2).")
        if copies.members.count == copies.voters { return Caption(label, sentence) }
        return Caption(label, sentence, explanation: wording("It didn't wait for more.", or: ""))
    }

    /// Describes the leader of `term` committing an entry that it inherited from an earlier term.
    private func lateCommitCaption(index: LogIndex, term: Term, copies: EpisodeStep.QuorumCount, leader: String)
        -> Caption
    {
        let label = wording("committed", or: "commit")
        guard copies.isMajority else {
            return Caption(label, "As leader of term \(term), \(leader) committed entry \(index)\(citation("5.4.2")).")
        }
        return Caption(
            label,
            "\(list(copies.members)) had entry \(index) on disk (\(fraction(copies))), "
                + "and \(leader) committed it along with one of its own term, \(term)\(citation("5.4.2")).")
    }

    private func timeoutCaption(after silence: EpisodeStep.Silence, follower: String) -> Caption {
        let leader = names[silence.leader]
        let sentence = wording(
            "\(follower) no longer heard from \(leader), so its election timer ran out.",
            or: "\(follower)'s election timer ran out, "
                + "\(Self.duration(silence.nanoseconds)) after \(leader)'s last message.")
        let explanation =
            silence.isShortened ? "This server waits less when a connection closes." : wording("", or: timerExplanation)
        return Caption("timeout", sentence, explanation: explanation)
    }

    /// Describes a membership change. `change` is nil unless it affects exactly one member.
    private func membershipCaption(_ change: MemberChange?, resultingIn configuration: TraceConfiguration) -> Caption {
        let voterCount = Typography.pluralized(configuration.voters.count, "voter")
        return switch change {
        case .removal(let member):
            Caption(
                "removes \(names[member])", "\(names[member]) was removed.", explanation: "That left \(voterCount).")
        case .newLearner(let member):
            Caption(
                "adds \(names[member])", "\(names[member]) was added as a learner.",
                explanation: "A learner replicates the data but doesn't vote.")
        case .newVoter(let member): Caption("\(names[member]) may vote", "\(names[member]) became a voting member.")
        case nil where configuration.outgoing.isEmpty:
            Caption(voterCount, "The voting members became \(list(configuration.voters)).")
        case nil:
            Caption(
                "joint", "A joint configuration began.",
                explanation:
                    "Decisions now needed a majority of \(list(configuration.outgoing)), "
                    + "and one of \(list(configuration.voters))."
            )
        }
    }

    // MARK: Explanations that several captions share

    private var fsyncExplanation: String {
        wording(
            "Saving is an fsync of the write-ahead log (WAL).",
            or: "A copy counts only after an fsync of the write-ahead log (WAL).")
    }

    private var timerExplanation: String {
        wording("Timers are random, which breaks ties.", or: "Random timeouts break ties (§5.2).")
    }

    private var preVoteExplanation: String { "This pre-vote doesn't change the term." }

    private var campaignExplanation: String {
        wording(
            "It voted for itself. Each election is a new term.",
            or: "A candidate votes for itself, and sends its last log index and term (§5.2).")
    }

    private var voteExplanation: String { "It can't tell the others until that fsync is done." }

    // MARK: Parts of sentences

    /// Tells how long the fsync itself took, if the step's write had to wait before it. Empty otherwise.
    private func queueingNote(for step: EpisodeStep) -> String {
        guard let nanoseconds = step.fsync?.nanosecondsWithoutQueuing else { return "" }
        return " It had to queue, and its own fsync took \(Self.duration(nanoseconds))."
    }

    /// Cites a section of the Raft paper, except in the version for beginners.
    private func citation(_ number: String) -> String { wording("", or: " (§\(number))") }

    /// Returns "2 of 3", or just "2" if the traces don't show how many voters there are.
    private func fraction(_ count: EpisodeStep.QuorumCount) -> String {
        guard let voters = count.voters else { return "\(count.members.count)" }
        return "\(count.members.count) of \(voters)"
    }

    private func sentence(about rejection: VoteRejection, of candidate: MemberID, by voter: MemberID) -> String {
        let start = "\(names[voter]) refused \(names[candidate])"
        return switch rejection {
        case .votedFor(let other, _): "\(start), because it had voted for \(other == voter ? "itself" : names[other])."
        case .follows, .hearsLeader, .timerRestarted: "\(start), because it had not given up on its leader."
        case .staleLog: "\(start), because its own log was newer."
        case .leads: "\(start), because it was the leader."
        case .unexplained: "\(start)."
        }
    }

    /// The end of a sentence about why a leader stepped down or handed over. Empty if the reason is unknown.
    private func reasonClause(_ reason: StepDownReason?) -> String {
        switch reason {
        case .clientRequest: ", as a client had asked"
        case .stopping: ", before it stopped"
        case .overdueDisk: ", because its disk did not finish a write"
        case .lostQuorum: ", because it no longer heard from a majority" + wording("", or: " (CheckQuorum)")
        case .laterTerm(let term, let sender):
            ", because a message from \(names[sender]) showed that term \(term) had started"
        case nil: ""
        }
    }

    // MARK: Labels for fsyncs, messages and waits

    /// Returns a label such as "fsync 1.7 ms".
    func label(of fsync: EpisodeStep.Fsync) -> String {
        let activity = fsync.nanosecondsWithoutQueuing == nil ? "fsync" : "queue + fsync"
        guard let nanoseconds = fsync.nanoseconds else { return activity + ", no end on record" }
        return activity + durationPhrase(" ", nanoseconds)
    }

    /// Labels a message's arrow with what it means (for beginners) or with its name in the Raft paper or etcd.
    func label(of message: TraceMessage, in step: EpisodeStep) -> String {
        // In these steps, what the receiver learned from the message matters more than its type.
        if case .apply = step.kind { return wording("committed", or: "leaderCommit \(message.commit)") }
        if case .lastContact = step.kind { return message.type == .heartbeat ? "last heartbeat" : "last message" }
        if case .stepDown = step.kind { return "term \(message.term)" }

        return switch message.type {
        case .prop: wording("write", or: "Propose")
        case .app: wording("save this", or: "AppendEntries")
        case .appResp: message.reject ? "rejected" : wording("I have it", or: "success")
        case .heartbeat: wording("am I leader?", or: "Heartbeat")
        case .heartbeatResp: wording("yes", or: "ack")
        case .readIndex: wording("how far?", or: "ReadIndex")
        case .readIndexResp: wording("up to \(message.index)", or: "index \(message.index)")
        case .preVote: wording("could I win?", or: "PreVote")
        case .preVoteResp: message.reject ? "no" : "yes"
        case .vote: wording("vote for me?", or: "RequestVote")
        case .voteResp: message.reject ? wording("no", or: "rejected") : wording("yes", or: "granted")
        case .timeoutNow: wording("take over", or: "TimeoutNow")
        case .snap: wording("snapshot", or: "InstallSnapshot")
        case .transferLeader, .other: "message"
        }
    }

    /// Describes a wait, as in "211 ms waiting for n2's disk (fsync)".
    func phrase(waiting nanoseconds: Int64, for reason: Wait.Reason) -> String {
        let activity =
            switch reason {
            case .fsync(let members) where members.count > 1: "waiting for slow disks (fsync on \(list(members)))"
            case .fsync(let members): "waiting for \(list(members))'s disk (fsync)"
            case .messages(let members): "waiting for messages between \(list(Array(members)))"
            case .lostMessage(let receiver): "waiting for a reply to a lost message to \(names[receiver])"
            case .electionTimer(let member): "waiting for \(names[member])'s election timer"
            case .frozen(let member): "while \(names[member]) wasn't running"
            case .voters(let running, let all): "with only \(running) of \(all) voters running"
            case .minority(let member): "with \(names[member]) cut off from the majority"
            }
        return "\(Self.duration(nanoseconds)) \(activity)"
    }
}

extension TraceMessage {
    var isReply: Bool { [.appResp, .heartbeatResp, .readIndexResp, .preVoteResp, .voteResp].contains(type) }

    /// Replies are dashed, and rejections are red.
    var arrowStyle: ArrowStyle {
        let style = reject ? Palette.refusal : Palette.message
        return isReply ? style.reply : style
    }
}
