// Questions.swift: the decisions that a viewer can predict.
//
// The page shows a question at the step that brings a member the input for a decision. Its answer is what the member
// did next, so a trace that ends before the decision has no question about it.
//
//     a request for a vote arrives                         does the member grant it?
//     the leader learns that a disk has a new entry        is the entry committed now?
//
// This is the last file of the module. The page begins in ReplayPage.swift.

import Diagrams
import Identifiers
import Trace
import TraceModel

/// The facts for a replay with `--predict`. Each holds from its question to its answer.
struct Questions: Sendable {
    private struct OpenCommit {
        let step: Int
        let index: LogIndex
        let words: String
    }

    /// A busy leader commits thousands of entries in the same way, so only the first ones of each term get a question.
    private static let commitsPerTerm = 4

    private(set) var facts = Facts()
    /// The question about each leader that waits for its answer.
    private var open: [Int: OpenCommit] = [:]
    private var asked: [Term: Int] = [:]

    /// `replica` is the state of the step's member before the step.
    mutating func add(_ step: Step, before replica: Replica?, _ script: Script) {
        guard let replica, !script.history.isInferred(replica.member) else { return }
        switch step.record.event {
        case .voteDecided(let vote) where vote.candidate != replica.member: addVote(step, vote.granted, script)
        case .voteIgnored: addVote(step, false, script)
        case .commitAdvanced(let advanced):
            guard let question = open[step.member], advanced.commit >= question.index else { return }
            answer(step, true, step.narration.words + ".")
        case .raftMessageReceived(let received):
            let message = received.message
            let isAcknowledgement = message.type == .appResp && !message.reject && message.term == replica.term
            ask(step, about: isAcknowledgement ? message.index : .zero, on: message.from, replica, script)
        case .writeDurable(let write): ask(step, about: write.index, on: replica.member, replica, script)
        case .memberStarted, .gap: open[step.member] = nil
        default: break
        }
    }

    private mutating func addVote(_ step: Step, _ isGranted: Bool, _ script: Script) {
        guard let input = script.history.cause(of: step.event)?.event, let asking = script.step(of: input),
            let request = script.history.content(input)
        else { return }
        let (voter, candidate) = (script.names[request.to], script.names[request.from])
        let vote = request.type == .preVote ? "pre-vote" : "vote"
        let words = "Does \(voter) grant \(candidate) its \(vote) for term \(request.term)?"
        add(from: asking, to: step, words, isGranted, step.narration.words + ".")
    }

    /// The next input of a leader shows that the previous one committed nothing.
    private mutating func ask(
        _ step: Step, about index: LogIndex, on holder: MemberID, _ replica: Replica, _ script: Script
    ) {
        let leader = script.names[replica.member]
        answer(step, false, "The commit index of \(leader) stays at \(replica.commit).")
        guard replica.role == .leader, index > replica.commit, asked[replica.term, default: 0] < Self.commitsPerTerm
        else { return }
        asked[replica.term, default: 0] += 1
        let disk = holder == replica.member ? "its own disk" : "the disk of \(script.names[holder])"
        let words = "\(leader) learns that entry \(index) is on \(disk). Is the entry committed now?"
        open[step.member] = OpenCommit(step: step.number, index: index, words: words)
    }

    private mutating func answer(_ step: Step, _ isYes: Bool, _ explanation: String) {
        guard let question = open.removeValue(forKey: step.member) else { return }
        add(from: question.step, to: step, question.words, isYes, explanation)
    }

    private mutating func add(from asking: Int, to step: Step, _ words: String, _ isYes: Bool, _ explanation: String) {
        facts.add(
            from: asking, until: step.number + 1,
            ["words": .text(words), "isYes": Cell(isYes), "explanation": .text(explanation)])
    }
}
