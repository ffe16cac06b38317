// TimerChecks.swift: checks how a student's Raft updates its term and election timer (paper, figure 2).
//
// Mistakes here don't lose data. They cause needless elections or prevent necessary ones, and only when timeouts happen
// in an unlucky order. Instead of waiting for that, we check each answer directly, wherever all correct designs agree:
//
//     must reset the timer        an append or snapshot from the leader; granting the first vote in a term
//     must not reset the timer    a message from an earlier term; denying a vote in this term; a client request
//     may do either               everything else, such as moving to a new term or receiving a custom message
//
// READ NEXT  ClientChecker.swift

import Raft

extension RaftChecker {
    /// Checks an answer against the member's previous state, so it must be called before `begin`. `cause` is the
    /// message being answered, if any. `isRequest` is true for a client request or `compact`.
    func checkTermAndTimer(of id: Int, _ answer: StudentAnswer, cause: StudentMessage?, isRequest: Bool)
        throws(CourseViolation)
    {
        if isRequest { try forbidReset(by: id, answer, input: "an input that does not come from a leader") }
        guard let cause, cause.kind.isChecked else { return }

        // Neither a stale sender nor a rejected candidate may delay this member's own campaign.
        if cause.term < self[id].term {
            return try forbidReset(by: id, answer, input: "a message from the earlier term \(cause.term)")
        }
        try checkAdoptsTerm(of: cause, by: id, answer)
        if cause.kind == .vote, !answer.grantsVote {
            return try forbidReset(by: id, answer, input: "a candidate that it refuses")
        }

        // A member that hears from the leader of its term has to follow it.
        let isFromLeader = [.append, .snapshot].contains(cause.kind) && answer.term == cause.term
        if isFromLeader, answer.role != .follower {
            throw CourseViolation(
                raft: .stateFitsRole,
                "n\(id) remains a \(answer.role), although n\(cause.from) is the leader of its term.")
        }

        // It has to give its leader, or the candidate it has just voted for, a full election timeout.
        guard !answer.resetsTimer else { return }
        let isFirstVote = cause.kind == .vote && votesCast[Ballot(voter: id, term: answer.term)] == nil
        guard isFromLeader || isFirstVote else { return }
        let action = isFromLeader ? "receives the `\(cause.kind)` from its leader" : "gives its vote to"
        throw CourseViolation(
            .timersFollowTheLeader,
            "n\(id) \(action) "
                + "n\(cause.from) without `resetTimer`. Its timer could fire immediately and depose a working leader.")
    }

    /// Checks that a member moves up to a message's term. Vote requests are exempt, because a member may ignore
    /// candidates while it has a leader. It may also ignore senders that aren't in its configuration.
    private func checkAdoptsTerm(of cause: StudentMessage, by id: Int, _ answer: StudentAnswer) throws(CourseViolation)
    {
        let knowsSender = MembershipActivation.allCases.allSatisfy { voters(of: id, $0).contains(cause.from) }
        guard answer.term < cause.term, cause.kind != .vote, knowsSender else { return }
        throw CourseViolation(
            .higherTermsAreAdopted,
            "n\(id) stays in term \(answer.term), although the `\(cause.kind)` from n\(cause.from) has term "
                + "\(cause.term). A higher term makes a member step down to follower, even in a reply.")
    }

    /// Throws if the answer resets the timer, unless the member is or was the leader, or has changed its term. `input`
    /// describes the input for the student.
    private func forbidReset(by id: Int, _ answer: StudentAnswer, input: String) throws(CourseViolation) {
        let isOrWasLeader = answer.role == .leader || self[id].role == .leader
        guard answer.resetsTimer, !isOrWasLeader, answer.term == self[id].term else { return }
        throw CourseViolation(
            .timersFollowTheLeader,
            "n\(id) resets its timer for \(input). A member that cannot win could then keep n\(id) from ever "
                + "campaigning. Reset it for the current leader, and when you grant a vote.")
    }
}

extension StudentAnswer {
    fileprivate var resetsTimer: Bool {
        for case .resetTimer in effects { return true }
        return false
    }

    fileprivate var grantsVote: Bool {
        for case .send(let message) in effects where message.kind == .voteReply && message.ok { return true }
        return false
    }
}
