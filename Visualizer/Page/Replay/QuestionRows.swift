// QuestionRows.swift: generates the quiz questions for a replay made with `--predict`.
//
// In this mode, the page asks the user to predict a member's decision before revealing it: will it grant this vote, and
// is this entry committed now? DecisionTracker.swift finds each decision and the event that prompted it, such as a vote
// request arriving. The question appears at that event, and is answered at the event where the member decides.
//
// READ NEXT  CodeRows.swift

import Drawing
import History
import Identifiers
import Trace

/// Collects the questions. Each is a row that lasts from the event that asks it through the event that answers it.
struct QuestionRows: Sendable {
    /// A busy leader commits thousands of entries in the same way, so only the first ones of each term get a question.
    private static let commitQuestionsPerTerm = 4

    private(set) var rows = Table()
    private var decisions = DecisionTracker()
    private var commitQuestionCounts: [Term: Int] = [:]

    /// Adds a question if a member decides on a vote or a commit in this event.
    mutating func add(_ event: ReplayEvent, _ cursor: HistoryCursor, _ context: ReplayContext) {
        guard let decision = decisions.decision(at: event.occurrence, in: cursor),
            let questionEvent = context.number(of: decision.input), let replica = cursor.replicas[event.record.member]
        else { return }

        let name = context.names[replica.member]
        let question: String
        var explanation = event.narration.text + "."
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

        rows.add(
            from: questionEvent, until: event.number + 1,
            ["text": .text(question), "isYes": Cell(decision.isYes), "explanation": .text(explanation)])
    }
}
