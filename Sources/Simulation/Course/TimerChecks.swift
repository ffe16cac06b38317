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
        let resets = answer.effects.contains { if case .resetTimer = $0 { true } else { false } }
        func forbidReset(_ input: String) throws(CourseViolation) {
            guard resets, answer.role != .leader, self[id].role != .leader, answer.term == self[id].term else { return }
            throw CourseViolation(
                .timersFollowTheLeader,
                "n\(id) resets its timer for \(input). A member that cannot win could then keep n\(id) from ever "
                    + "campaigning. Reset it for the current leader, and when you grant a vote.")
        }
        if isRequest { try forbidReset("an input that does not come from a leader") }
        guard let cause, cause.kind.isChecked else { return }
        if cause.term < self[id].term { return try forbidReset("a message from the earlier term \(cause.term)") }
        // A member may ignore candidates while it has a leader, and members that it does not know.
        let isKnown = MembershipActivation.allCases.allSatisfy { voters(of: id, $0).contains(cause.from) }
        if answer.term < cause.term, cause.kind != .vote, isKnown {
            throw CourseViolation(
                .higherTermsAreAdopted,
                "n\(id) stays in term \(answer.term), although the `\(cause.kind)` from n\(cause.from) has term "
                    + "\(cause.term). A higher term makes a member step down to follower, even in a reply.")
        }
        var grants = false
        for case .send(let message) in answer.effects where message.kind == .voteReply && message.ok { grants = true }
        if cause.kind == .vote, !grants { return try forbidReset("a candidate that it refuses") }
        let isFromLeader = [.append, .snapshot].contains(cause.kind) && answer.term == cause.term
        if isFromLeader, answer.role != .follower {
            throw CourseViolation(
                raft: .stateFitsRole,
                "n\(id) remains a \(answer.role), although n\(cause.from) is the leader of its term.")
        }
        guard !resets, isFromLeader || cause.kind == .vote && votesCast[[id, answer.term]] == nil else { return }
        throw CourseViolation(
            .timersFollowTheLeader,
            "n\(id) \(isFromLeader ? "receives the `\(cause.kind)` from its leader" : "gives its vote to") "
                + "n\(cause.from) without `resetTimer`. Its timer could fire immediately and depose a working leader.")
    }
}
