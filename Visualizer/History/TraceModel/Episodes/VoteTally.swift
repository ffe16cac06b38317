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
    /// Whether the candidate may have won later, or may still win.
    private var isOpen = true

    /// If the beginning of the candidate's trace is missing, all members are assumed to vote.
    init(of replica: Replica, in term: Term, _ history: CausalHistory) {
        candidate = replica.member
        self.term = term
        voterSets = [history.voters(of: replica), replica.configuration.outgoing].filter { !$0.isEmpty }
        var lastVote: Int?
        for event in history.lanes.filter({ $0.member == replica.member }).map(\.events).joined() {
            guard let vote = history.payload(VoteCounted.self, at: event), vote.term == term, !vote.pre else {
                continue
            }
            replies[vote.peer] = vote.granted
            isComplete = replies.count >= vote.yes &+ vote.no
            lastVote = event
        }
        guard let lastVote else { return }
        let end = history.events(after: lastVote, limit: .max).first {
            history.payload(RoleChanged.self, at: $0) != nil || history.isProcessExit($0)
        }
        // A candidate that is killed can win, and lose the record of that.
        if let end { isOpen = history.isProcessExit(end) && !history.isRecorded(candidate, at: end) }
        // If some of the assumed voters are learners, the candidate has come to another result.
        let hasWon = history.payload(RoleChanged.self, at: end)?.role == .leader
        if replica.configuration.voters.isEmpty, hasQuorum != hasWon { isComplete = false }
    }

    /// A candidate votes for itself, but may win before its own vote is on disk and counted.
    package var supporters: [MemberID] { Set(replies.filter(\.value).keys).union([candidate]).sorted() }

    /// Nil if that is not recorded yet.
    package var isWon: Bool? { hasQuorum ? true : isOpen ? nil : false }

    private var hasQuorum: Bool { voterSets.allSatisfy { half in half.count { replies[$0] == true } > half.count / 2 } }

    package var claims: [Claim] {
        let votes = replies.map { Claim.voted($0.key, for: candidate, term, granted: $0.value) }
        return votes + (isWon.map { [.elected(candidate, term, $0)] } ?? [])
    }
}

extension CausalHistory {
    /// One tally for each member that campaigns or is elected in these stages.
    package func tallies(in stages: [ElectionStage]) -> [VoteTally] {
        var tallies: [VoteTally] = []
        for stage in stages where stage.isCampaign || stage.isElection {
            for event in stage.events {
                guard let term = payload(RoleChanged.self, at: event)?.term,
                    let candidate = stage.after[member(at: event)],
                    !tallies.contains(where: { $0.candidate == candidate.member && $0.term == term })
                else { continue }
                tallies.append(VoteTally(of: candidate, in: term, self))
            }
        }
        return tallies
    }
}
