// VoteTally.swift: the votes that a candidate has counted, and whether they elect it.
//
// A candidate needs votes from a majority of the voters. In a joint configuration, partway through a membership
// change, it needs a majority of both the old voters and the new ones.
//
// We rebuild the count from the candidate's trace. Finding too few votes doesn't prove that it lost, because the
// election may still be going on or the trace may be incomplete. So a tally also tracks how much we know.
//
// SHOWN BY   ClaimTests
// READ NEXT  VoteRejection.swift

package import Identifiers
import Trace

/// The votes for one candidate in one term.
package struct VoteTally: Sendable {
    package let candidate: MemberID
    package let term: Term
    /// The candidate needs a majority in each of these: two sets in a joint configuration, otherwise one.
    package let voterSets: [[MemberID]]
    /// For each voter that was counted, whether it granted its vote.
    package private(set) var replies: [MemberID: Bool] = [:]
    /// Whether the trace has every vote that the candidate counted, and we have no reason to doubt `voterSets`.
    package private(set) var isComplete = false
    /// Whether the candidate could have won after its trace ends.
    private var mayStillWin = true

    /// Counts the votes for `replica`. If the start of its trace is missing, we assume that every member votes.
    init(of replica: Replica, in term: Term, _ history: CausalHistory) {
        candidate = replica.member
        self.term = term
        voterSets = [history.voters(of: replica), replica.configuration.outgoing].filter { !$0.isEmpty }

        // Collect the votes, leaving out pre-votes. Each event has the running totals, which reveal any we've missed.
        var lastVote: Int?
        for boot in history.boots where boot.member == candidate {
            for event in boot.events {
                guard let vote = history.payload(VoteCounted.self, at: event), vote.term == term, !vote.pre else {
                    continue
                }
                replies[vote.peer] = vote.granted
                isComplete = replies.count >= vote.yes &+ vote.no
                lastVote = event
            }
        }
        guard let lastVote else { return }

        // The campaign ends when the candidate changes roles or exits. A killed process can lose its last events,
        // though, and its victory may be among them.
        let campaignEnd = history.events(after: lastVote, limit: .max).first {
            history.payload(RoleChanged.self, at: $0) != nil || history.isProcessExit($0)
        }
        if let campaignEnd {
            mayStillWin = history.isProcessExit(campaignEnd) && !history.isRecorded(candidate, at: campaignEnd)
        }

        // If we had to guess the voters and our result differs from the candidate's, some may really be learners.
        let guessedVoters = replica.configuration.voters.isEmpty
        let becameLeader = history.payload(RoleChanged.self, at: campaignEnd)?.role == .leader
        if guessedVoters, hasQuorum != becameLeader { isComplete = false }
    }

    /// The members that voted for the candidate. That always includes the candidate, although it can win before its
    /// own vote has been fsynced and counted.
    package var supporters: [MemberID] { Set(replies.filter(\.value).keys).union([candidate]).sorted() }

    /// Whether the candidate won. Nil if the trace doesn't show the outcome.
    package var isWon: Bool? {
        if hasQuorum { return true }
        return mayStillWin ? nil : false
    }

    private var hasQuorum: Bool {
        voterSets.allSatisfy { voters in
            let granted = voters.count { replies[$0] == true }
            return granted > voters.count / 2
        }
    }

    /// What a diagram of this tally asserts, for tests to check against the simulator (Claims.swift).
    package var claims: [Claim] {
        var claims = replies.map { voter, granted in Claim.voted(voter, for: candidate, term, granted: granted) }
        if let isWon { claims.append(.elected(candidate, term, isWon)) }
        return claims
    }
}

extension CausalHistory {
    /// One tally for each candidate and term in these elections. `isIncluded` can narrow that down to the campaigns and
    /// victories at certain events.
    package func tallies(of elections: [ElectionEpisode], where isIncluded: (Int) -> Bool = { _ in true })
        -> [VoteTally]
    {
        tallies(in: elections.flatMap(\.stages).filter { $0.events.contains(where: isIncluded) })
    }

    /// One tally for each candidate and term in `stages`.
    func tallies(in stages: [ElectionStage]) -> [VoteTally] {
        var tallies: [VoteTally] = []
        for stage in stages where stage.isCampaign || stage.isElection {
            for event in stage.events {
                guard let term = payload(RoleChanged.self, at: event)?.term,
                    let candidate = stage.after[member(at: event)]
                else { continue }

                // A winner shows up twice: when it campaigns and when it's elected.
                if tallies.contains(where: { $0.candidate == candidate.member && $0.term == term }) { continue }
                tallies.append(VoteTally(of: candidate, in: term, self))
            }
        }
        return tallies
    }
}
