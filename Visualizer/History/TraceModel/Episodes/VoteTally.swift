// VoteTally.swift: the votes that a candidate has counted, and whether they elect it.
//
// A candidate needs a majority of the voters. In a joint configuration it needs two: one of the old voters and one of
// the new. Too few votes mean that it has lost only if its election is over, and the trace shows all of it.
//
// SHOWN BY   ClaimTests
// READ NEXT  LogHistory.swift

package import Identifiers
import Trace

/// The votes for one candidate in one term.
package struct VoteTally: Sendable {
    package let candidate: MemberID
    package let term: Term
    /// The groups of voters that each need a majority.
    package let voterSets: [[MemberID]]
    package private(set) var replies: [MemberID: Bool] = [:]
    /// Whether the trace has every vote that the candidate has counted, and the voters are known well enough.
    package private(set) var isComplete = false
    /// Whether the candidate could have won after its trace ends.
    private var mayStillWin = true

    /// If the beginning of the candidate's trace is missing, all members are assumed to vote.
    init(of replica: Replica, in term: Term, _ history: CausalHistory) {
        candidate = replica.member
        self.term = term
        voterSets = [history.voters(of: replica), replica.configuration.outgoing].filter { !$0.isEmpty }

        var lastVote: Int?
        for lane in history.lanes where lane.member == candidate {
            for event in lane.events {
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

    /// A candidate votes for itself, but may win before its own vote is on disk and counted.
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

    package var claims: [Claim] {
        var claims = replies.map { voter, granted in Claim.voted(voter, for: candidate, term, granted: granted) }
        if let isWon { claims.append(.elected(candidate, term, isWon)) }
        return claims
    }
}

extension CausalHistory {
    /// One tally for each member that campaigns or is elected in these stages.
    package func tallies(in stages: [ElectionStage]) -> [VoteTally] {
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
