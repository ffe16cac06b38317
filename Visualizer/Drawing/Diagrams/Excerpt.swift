// Excerpt.swift: the part of a history that a filter selects.
//
// Filter.swift has the rules. This file adds the names of members, and the errors for a filter that selects nothing.
//
// READ NEXT  Timeline.swift

import Identifiers
import Trace
import TraceModel

/// What a diagram of the whole cluster shows: the selected part of a history, and the selected members.
struct Excerpt: Sendable {
    /// Keeps a detailed diagram of a long run to a readable length. `--all` lifts the limit.
    private static let defaultStepLimit = 60

    let history: CausalHistory
    let names: MemberNames
    let filter: Filter
    /// The entries of the selected keys and requests. Nil if the filter names neither keys nor a request.
    let selection: Selection?
    /// The selected part of `CausalHistory.order`.
    let range: Range<Int>
    /// The selected members, from left to right.
    let members: [MemberID]
    /// The position of each selected member in `members`.
    let lanes: [MemberID: Int]
    /// Begins with the number of events outside the selected part.
    var footnotes: Footnotes

    init(_ request: DiagramRequest) throws(DiagramError) {
        history = request.history
        names = request.names
        filter = request.filter
        selection = try request.selection()
        range = filter.range(in: history, of: selection)
        members = try filter.chosenMembers(names)
        lanes = Dictionary(uniqueKeysWithValues: zip(members, members.indices))
        footnotes = Footnotes(history, names)
        footnotes.omit("earlier or later event", history.count - range.count)
        if range.isEmpty { throw DiagramError("no event in these traces matches the filter") }
    }

    /// The most steps that a `--details` diagram draws. If there are more, it keeps the last ones.
    var stepLimit: Int { filter.showsAll ? .max : Self.defaultStepLimit }

    var events: Set<Int> { Set(history.order[range].map { Int($0) }) }

    /// Throws if no log entry was selected, because `diagram` would be empty.
    func requireEntries(for diagram: DiagramKind) throws(DiagramError) {
        guard selection?.indexes.isEmpty == true else { return }
        throw DiagramError(
            "the selected requests have no log entries, because only writes do, so `\(diagram.rawValue)` cannot show "
                + "them; use `timeline` or `read`")
    }
}

extension DiagramRequest {
    /// Throws if the filter names keys that do not occur in the history.
    package func requireKeys() throws(DiagramError) { _ = try selection() }

    func selection() throws(DiagramError) -> Selection? {
        let selection = Selection(filter, in: history)
        guard selection?.isEmpty == true else { return selection }

        var criteria: [String] = []
        if let number = filter.request { criteria.append("has the number \(number)") }
        if !filter.keys.isEmpty {
            criteria.append("involves keys that start with `\(filter.keys.joined(separator: "` or `"))`")
        }
        throw DiagramError("no request in these traces \(criteria.joined(separator: " and "))")
    }

    /// The requests that match the filter, newest first.
    func newest(_ methods: Set<TraceMethod>) -> [Int] {
        let members = filter.members.isEmpty ? names.members : filter.members.flatMap { names.members(called: $0) }
        return history.newestRequests(methods, filter, at: subjects.isEmpty ? members : subjects)
    }
}

extension Filter {
    /// The selected members, or all members if the filter names none.
    func chosenMembers(_ names: MemberNames) throws(DiagramError) -> [MemberID] {
        var chosen: [MemberID] = []
        for name in members {
            let matches = names.members(called: name)
            if matches.isEmpty {
                throw DiagramError(
                    "no member is named `\(name)` in these traces; the members are \(names.list(names.members))")
            }
            chosen += matches
        }
        return chosen.isEmpty ? names.members : names.members.filter(chosen.contains)
    }
}
