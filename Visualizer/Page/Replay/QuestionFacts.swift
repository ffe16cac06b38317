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
    private static let commitsPerTerm = 4

    private(set) var facts = FactTable()
    private var decisions = DecisionTracker()
    private var asked: [Term: Int] = [:]

    mutating func add(_ step: ReplayStep, _ chronicle: HistoryCursor, _ script: ReplayContext) {
        guard let decision = decisions.decision(at: step.occurrence, in: chronicle),
            let asking = script.step(of: decision.input), let replica = chronicle.replicas[step.record.member]
        else { return }
        let name = script.names[replica.member]
        let words: String
        var explanation = step.narration.text + "."
        switch decision.kind {
        case .vote(let request):
            let vote = request.type == .preVote ? "pre-vote" : "vote"
            words = "Does \(name) grant \(script.names[request.from]) its \(vote) for term \(request.term)?"
        case .commit(let index, let term, let holder):
            guard asked[term, default: 0] < Self.commitsPerTerm else { return }
            asked[term, default: 0] += 1
            let disk = holder == replica.member ? "its own disk" : "\(script.names[holder])'s disk"
            words = "\(name) learns that entry \(index) is on \(disk). Is the entry committed now?"
            if !decision.isYes { explanation = "\(name)'s commit index stays at \(replica.commit)." }
        }
        facts.add(
            from: asking, until: step.number + 1,
            ["words": .text(words), "isYes": FactValue(decision.isYes), "explanation": .text(explanation)])
    }
}
