// ElectionFormatter.swift: the text above and below an election diagram.
//
//     headline   The leader n1 crashed. n2 was elected 1.2 s later.
//     summary    Elections and writes need a majority: 2 of the 3 voters.
//     notes      Votes for n2 in term 3: n1 –, n2 yes, n3 yes: a majority.
//
// A headline names at most two disturbances and one recovery, and then says who led in the end. Any other faults are
// visible in the figure. The timeline diagram uses the same headlines as captions for its elections.
//
// READ NEXT  Captions.swift

import History
import Identifiers
import Trace

/// Describes the election episodes of one run.
struct ElectionFormatter {
    /// An outage that began up to this many nanoseconds before the headline's last fault is just part of that fault.
    private static let maxUnmentionedOutage: Int64 = 300_000_000

    let captions: CaptionFormatter
    /// The whole run, divided into intervals in which no member's state changes.
    let clusterStates: [Interval<ClusterState>]
    /// A step for every change from one cluster state to the next, oldest first.
    let changes: [EpisodeStep]

    private var names: MemberNames { captions.names }
    private var history: CausalHistory { captions.history }

    init(_ request: DiagramRequest, _ clusterStates: [Interval<ClusterState>]) {
        captions = CaptionFormatter(request)
        changes = request.history.changeSteps(in: clusterStates)
        self.clusterStates = clusterStates
    }

    // MARK: The headline

    /// Says what disturbed the cluster and how it turned out.
    func headline(of episode: ElectionEpisode) -> String {
        let steps = episode.headlineSteps(changes)
        var sentences = steps.map { captions.caption(of: $0).sentence }
        if let victory = episode.victory {
            sentences.append(outcome(of: episode, wonAt: victory, after: steps.last))

            // "Elected 700 ms later" reads as the length of the outage. If quorum was lost well before that, say so.
            if let cause = steps.last, let outage = episode.outages(in: clusterStates).first,
                cause.moment - outage.start > Self.maxUnmentionedOutage, let sentence = outageSentence(for: episode)
            {
                sentences.append(sentence)
            }
        } else {
            sentences.append(outcomeWithoutWinner(of: episode, after: steps.last))
        }
        return sentences.joined(separator: " ")
    }

    /// The timeline's caption. It has no summary to go with it, so it also says how long an outage lasted.
    func caption(of episode: ElectionEpisode) -> String {
        let isOver = episode.outages(in: clusterStates).last?.end != clusterStates.last?.end
        guard episode.victory == nil, isOver, let outage = outageSentence(for: episode) else {
            return headline(of: episode)
        }
        return headline(of: episode) + " " + outage
    }

    /// Says who won, and how long after `cause`, the last fault or recovery in the headline.
    private func outcome(of episode: ElectionEpisode, wonAt winningEvent: Int, after cause: EpisodeStep?) -> String {
        let winner = history.member(at: winningEvent)
        let name = names[winner]
        if episode.wonWithoutQuorum { return "\(name) became leader, but the traces show no majority for it." }
        guard let cause else {
            let hadSplitVote = talliesOfFailedTerm(in: episode).count > 1
            if hadSplitVote { return "After a split vote, the members elected \(name) as leader." }
            if episode.voters == [winner] { return "\(name), the only voter, elected itself." }
            return "The members elected \(name) as leader."
        }

        if episode.lateWitness != nil { return "\(name) was elected." }

        // If we only know a fault from its symptoms, its start time is an estimate.
        let isEstimate = cause.change?.isObserved == true
        let nanoseconds = history.moment(of: winningEvent) - cause.moment
        let delay = captions.durationPhrase(isEstimate ? " about " : " ", nanoseconds, " later")
        let again = winner == episode.oldLeader?.member ? " again" : ""
        return "\(name) was elected\(again)\(delay)."
    }

    /// Says who, if anyone, leads after an episode in which the traces show nobody winning an election.
    private func outcomeWithoutWinner(of episode: ElectionEpisode, after cause: EpisodeStep?) -> String {
        // A leader that's frozen or cut off from the majority can't do its job, so it doesn't count.
        let clusterState = episode.finalState(in: clusterStates)
        guard let leader = clusterState.leader, !clusterState.isInMinority(leader),
            clusterState.members[leader]?.isFrozen == false
        else {
            if history.mayContinue { return "The loaded traces show no election." }
            if let old = episode.oldLeader?.member, clusterState.members[old]?.presence == .removed,
                cause?.member != old
            {
                return "The leader \(names[old]) was removed later."
            }
            return clusterState.newestLeader == nil ? "No leader was elected." : "No new leader has been elected yet."
        }
        guard leader == episode.oldLeader?.member else { return "\(names[leader]) ended up as leader." }

        // If the next episode began while this fault was still active, we only know that the leader lasted until then.
        if episode.isInterrupted, let cause {
            let duration = captions.durationPhrase(" for the next ", episode.period.upperBound - cause.moment)
            return "\(names[leader]) stayed leader\(duration)."
        }
        return "\(names[leader]) stayed leader, without an election."
    }

    // MARK: The summary

    /// Returns the sentences below the headline: the size of a majority, and any complications.
    func summary(of episode: ElectionEpisode) -> [String] {
        // The usual explanations rely on Raft's guarantees, so they don't apply if the members broke its rules.
        if let warning = captions.violationWarning { return [warning] }

        var sentences: [String] = []
        if let voters = episode.voters, voters.count > 1 {
            let majority = voters.count / 2 + 1
            sentences.append("Elections and writes need a majority: \(majority) of the \(voters.count) voters.")
        }
        if let witness = episode.lateWitness {
            sentences.append(
                "The election may have been earlier than shown: \(names[witness]) only heard of it once it ran again.")
        }
        if let staleLeader = episode.staleLeader {
            sentences.append(
                "\(names[staleLeader.member]) still thought it was leader, but could not commit new writes.")
        }
        if episode.failedTerms > 1 {
            sentences.append("In \(episode.failedTerms) terms, no candidate got enough votes.")
        }
        if episode.handovers.contains(where: \.hasFailed) { sentences.append("A handover failed.") }
        if let failedTerm = failedTermSentence(for: episode) { sentences.append(failedTerm) }

        // After an election, the step for the new leader's first commit shows more precisely when writes resumed.
        if episode.victory == nil, let outage = outageSentence(for: episode) { sentences.append(outage) }
        return sentences
    }

    /// If an election succeeded after failing in its first term only, returns each candidate's votes in that term.
    /// Empty otherwise, or if the traces lack some of those votes.
    private func talliesOfFailedTerm(in episode: ElectionEpisode) -> [VoteTally] {
        guard episode.failedTerms == 1, episode.victory != nil else { return [] }
        let tallies = history.tallies(of: [episode])
        let firstTermTallies = tallies.filter { $0.term == tallies[0].term }
        let allLost = firstTermTallies.allSatisfy { $0.isComplete && $0.isWon == false }
        return allLost ? firstTermTallies : []
    }

    private func failedTermSentence(for episode: ElectionEpisode) -> String? {
        let tallies = talliesOfFailedTerm(in: episode)
        guard let term = tallies.first?.term else { return nil }
        let counts = tallies.map { "\(names[$0.candidate]) got \(Typography.pluralized($0.supporters.count, "vote"))" }
        return "Nobody won term \(term): \(counts.asEnglishList)."
    }

    /// Says how long writes were unavailable. Nil if they weren't.
    private func outageSentence(for episode: ElectionEpisode) -> String? {
        let outages = episode.outages(in: clusterStates)
        guard let lastOutage = outages.last, history.hasTimes else { return nil }
        if lastOutage.end == clusterStates.last?.end { return "Writes are unavailable when the traces end." }

        // If a member recorded no trace, or one without symptoms, we may have missed part of the outage.
        let hasFullEvidence =
            history.membersWithoutSymptoms.isEmpty && !history.members.contains(where: history.isInferred)
        let qualifier = hasFullEvidence ? "about" : "at least"
        let nanoseconds = outages.reduce(0) { $0 + $1.length }
        return "Writes were unavailable for \(qualifier) \(CaptionFormatter.duration(nanoseconds))."
    }

    // MARK: The notes

    /// Lists how each member voted, with one note per candidate and term.
    func notes(about tallies: [VoteTally]) -> [String] {
        var notes = tallies.map(sentence)
        let lacksReply = tallies.contains { $0.replies.count < $0.voterSets[0].count }
        if lacksReply { notes.append("–: the candidate counted no reply.") }
        return notes
    }

    private func sentence(about tally: VoteTally) -> String {
        // During a joint membership change there are two voter sets, and a candidate needs a majority of each.
        let votesBySet = tally.voterSets.map { voters in
            voters.map { vote(of: $0, in: tally) }.sorted().joined(separator: ", ")
        }
        let votes = votesBySet.joined(separator: "; in the outgoing configuration ")
        let result =
            switch tally.isWon {
            case true?: "a majority"
            case false?: "no majority"
            case nil: "no majority yet"
            }
        return "Votes for \(names[tally.candidate]) in term \(tally.term): \(votes): \(result)."
    }

    private func vote(of voter: MemberID, in tally: VoteTally) -> String {
        guard let isGranted = tally.replies[voter] else { return "\(names[voter]) –" }
        return "\(names[voter]) \(isGranted ? "yes" : "no")"
    }
}
