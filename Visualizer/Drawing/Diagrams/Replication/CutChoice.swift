// CutChoice.swift: choosing the moments at which the logs are shown.
//
// Every event could be followed by a new frame. Only these explain something, the most important first:
//
//     9  the end of the selected history
//     8  a log was truncated and received other entries
//     8  a snapshot replaced a log, or a follower received many entries at once
//     7  a follower rejected an append, because the logs differ; the frame shows the logs before the repair
//     7  the logs before a repair that needed no rejection
//     6  a member compacted its log
//     5  a member became the leader of a new term
//     5  an entry was committed before the leader's own disk had it, or that disk caught up
//     4  entries were committed
//     3  a member crashed or restarted
//     2  a leader appended entries
//
// Only a few frames fit, so those with the highest weight are chosen. If too many have the same weight, they are
// taken evenly from the whole history, because the first four commits would say little about the rest. Two moments
// with equal logs, indexes and progress become one frame.
//
// READ NEXT  ReplicationScene.swift

/// A moment that could become a frame.
struct CutCandidate {
    /// How many events of the causal order come before it.
    var position: Int
    /// How important it is, from the table above.
    var weight: Int
    /// The title of the frame.
    var label: String
    /// The highest index in any log at that moment.
    var highest: UInt64
}

enum CutChoice {
    /// The best candidates, in the order of the history.
    static func choose(_ candidates: [CutCandidate], atMost limit: Int) -> [CutCandidate] {
        // If several candidates have the same position, keep the most important.
        var byPlace: [Int: CutCandidate] = [:]
        for candidate in candidates where candidate.weight > byPlace[candidate.position]?.weight ?? -1 {
            byPlace[candidate.position] = candidate
        }
        let ranked = byPlace.values.sorted { ($0.weight, -$0.position) > ($1.weight, -$1.position) }
        guard ranked.count > limit, limit > 0 else { return ranked.sorted { $0.position < $1.position } }
        let lightest = ranked[limit - 1].weight
        let sure = ranked.filter { $0.weight > lightest }
        let equals = ranked.filter { $0.weight == lightest }
        let remaining = limit - sure.count
        // Divide the equal candidates into `remaining` parts and take the first of each.
        let spread = (0..<remaining).map { equals[$0 * equals.count / remaining] }
        return (sure + spread).sorted { $0.position < $1.position }
    }
}
