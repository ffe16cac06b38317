// QuestionFacts.swift: the decisions that a viewer can predict.
//
// The page shows a question at the step that brings a member the input for a decision (DecisionTracker.swift).
//
// This is the last file of the module. The page begins in ReplayPage.swift.

import Diagrams
import Identifiers
import Trace
import TraceModel

/// The facts for a replay with `--predict`. Each holds from its question to its answer.
struct QuestionFacts: Sendable {
    /// A busy leader commits thousands of entries in the same way, so only the first ones of each term get a question.
    private static let commitQuestionsPerTerm = 4

    private(set) var facts = FactTable()
    private var decisions = DecisionTracker()
    private var commitQuestionCounts: [Term: Int] = [:]

    /// Adds a question if a member decides on a vote or a commit in this step.
    mutating func add(_ step: ReplayStep, _ cursor: HistoryCursor, _ context: ReplayContext) {
        guard let decision = decisions.decision(at: step.occurrence, in: cursor),
            let questionStep = context.step(of: decision.input), let replica = cursor.replicas[step.record.member]
        else { return }

        let name = context.names[replica.member]
        let question: String
        var explanation = step.narration.text + "."
        switch decision.kind {
        case .vote(let request):
            let vote = request.type == .preVote ? "pre-vote" : "vote"
            question = "Does \(name) grant \(context.names[request.from]) its \(vote) for term \(request.term)?"
        case .commit(let index, let term, let storingMember):
            guard commitQuestionCounts[term, default: 0] < Self.commitQuestionsPerTerm else { return }
            commitQuestionCounts[term, default: 0] += 1
            let disk = storingMember == replica.member ? "its own disk" : "\(context.names[storingMember])'s disk"
            question = "\(name) learns that entry \(index) is on \(disk). Is the entry committed now?"

            if !decision.isYes { explanation = "\(name)'s commit index stays at \(replica.commit)." }
        }

        facts.add(
            from: questionStep, until: step.number + 1,
            ["words": .text(question), "isYes": FactValue(decision.isYes), "explanation": .text(explanation)])
    }
}
