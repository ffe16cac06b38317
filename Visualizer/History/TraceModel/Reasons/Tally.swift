// Tally.swift: the votes that a candidate has counted, and whether they elect it.
//
// A candidate needs a majority of the voters. In a joint configuration it needs two: one of the old voters and one of
// the new. Too few votes mean that it has lost only if its election is over, and the trace shows all of it.
//
// SHOWN BY   ClaimTests
// READ NEXT  Messages.swift

package import Identifiers
package import Trace

/// The votes for one candidate in one term.
package struct Tally: Sendable {
    package let candidate: MemberID
    package let term: Term
    package let isPre: Bool
    /// The groups of voters that each need a majority, in the order of the columns of a picture.
    package let halves: [[MemberID]]
    package private(set) var replies: [MemberID: Bool] = [:]
    /// Whether the candidate may have won later, or may still win.
    package private(set) var isOpen = false
    /// Whether the trace has every vote that the candidate has counted, and the voters are known well enough.
    package private(set) var isWhole = true
    private var lastVote = 0
    private let knowsVoters: Bool

    /// If the beginning of the candidate's trace is missing, all `members` are assumed to vote.
    package init(_ first: VoteCounted, for candidate: Replica, among members: [MemberID]) {
        self.candidate = candidate.member
        term = first.term
        isPre = first.pre
        let configuration = candidate.configuration
        knowsVoters = !configuration.voters.isEmpty
        halves = [knowsVoters ? configuration.voters : members, configuration.outgoing]
            .filter { !$0.isEmpty }
            .map { half in members.filter(half.contains) + half.filter { !members.contains($0) } }
    }

    /// Adds the vote that an event reports. Returns false if it belongs to another tally.
    package mutating func count(_ vote: VoteCounted, for member: MemberID, at event: Int) -> Bool {
        guard member == candidate, vote.term == term, vote.pre == isPre else { return false }
        replies[vote.peer] = vote.granted
        (isWhole, lastVote) = (replies.count >= vote.yes &+ vote.no, event)
        return true
    }

    /// Ends the counting, given the last state of the candidate that a picture shows.
    package mutating func close(_ last: Replica, in history: CausalHistory) {
        isOpen = last.role == (isPre ? .preCandidate : .candidate) && last.term == term && last.activity != .down
        let rest = (lastVote + 1)..<history.lanes[history.lane(of: lastVote)].events.upperBound
        let next = rest.first { history.isAny(of: Self.steps, $0) || history.isEnding($0) }
        // A candidate that is killed can win, and lose the record of that.
        if let next, history.isEnding(next), !history.isRecorded(candidate, at: next) { isOpen = true }
        // If some of the assumed voters are learners, the candidate has come to another result.
        let hasWon = history.payload(RoleChanged.self, at: next)?.role == (isPre ? .candidate : .leader)
        if !knowsVoters, halves.allSatisfy(isQuorum) != hasWon { isWhole = false }
    }

    private static let steps = EventKinds(VoteCounted.kind, RoleChanged.kind)

    /// Whether the candidate has won. Nil if that is not recorded yet.
    package var isWon: Bool? { halves.allSatisfy(isQuorum) ? true : isOpen ? nil : false }

    package func isQuorum(_ half: [MemberID]) -> Bool { half.count { replies[$0] == true } > half.count / 2 }

    /// Pre-votes bind no member, so they state nothing.
    package var claims: [Claim] {
        if isPre { return [] }
        let votes = replies.map { Claim.voted($0.key, for: candidate, term, granted: $0.value) }
        return votes + (isWon.map { [.elected(candidate, term, $0)] } ?? [])
    }
}
