// QuestionFacts.swift: generates the quiz questions for a replay made with `--predict`.
//
// In this mode, the page asks the user to predict a member's decision before revealing it: will it grant this vote, and
// is this entry committed now? DecisionTracker.swift finds each decision and the event that prompted it, such as a vote
// request arriving. The question appears at that event, and is answered at the step where the member decides.
//
// READ NEXT  CodeFacts.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

/// Collects the questions. Each is a fact that lasts from the step that asks it through the step that answers it.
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

            // No event reports that an entry wasn't committed, so that answer needs its own explanation.
            if !decision.isYes { explanation = "\(name)'s commit index stays at \(replica.commit)." }
        }

        facts.add(
            from: questionStep, until: step.number + 1,
            ["text": .text(question), "isYes": FactValue(decision.isYes), "explanation": .text(explanation)])
    }
}
