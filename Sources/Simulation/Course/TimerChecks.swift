// TimerChecks.swift: what one input requires of the term and of the election timer (figure 2 of the paper).
//
// A mistake here loses no data. It causes needless elections, or prevents one that is needed, and only in an unlucky
// order of timeouts. The answer itself is therefore checked, and only where all correct designs agree:
//
//     must reset the timer        the leader's append or snapshot; a vote that is given for the first time
//     must not reset the timer    a message of an earlier term; a refused candidate of this term; a client's request
//     may do either               everything else, such as a new term, or a message of the program's own
//
// READ NEXT  ClientChecker.swift

import Raft

extension RaftChecker {
    /// Checks how an answer changes the term and the election timer. Call this before the answer changes the member's
    /// seat.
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
