// Excerpt.swift: the part of a history that a filter selects.
//
// A user can narrow a diagram to certain members, keys or terms. Filter.swift decides which events match.
// This file applies the filter to a `DiagramRequest`: it resolves member names, gives each selected member a lane (its
// column in the diagram), and counts the events that were left out. If the filter matches nothing, the user gets an
// error that says why instead of an empty diagram.
//
// READ NEXT  Timeline.swift

import History
import Identifiers
import Trace

/// The events and members that remain after applying a request's filter.
struct Excerpt: Sendable {
    /// Keeps a detailed diagram of a long run to a readable length. `--all` lifts the limit.
    private static let defaultStepLimit = 60

    let history: CausalHistory
    let names: MemberNames
    let filter: Filter
    /// The selected requests and their log entries. Nil if the filter names no keys.
    let selection: Selection?
    /// The selected part of `CausalHistory.order`.
    let range: Range<Int>
    /// The selected members, from left to right.
    let members: [MemberID]
    /// The position of each selected member in `members`.
    let lanes: [MemberID: Int]
    /// The notes to print below the diagram. They already count the events outside `range`.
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

    /// The most steps that a detailed election or replication diagram draws. If there are more, it keeps the last ones.
    var stepLimit: Int { filter.showsAll ? .max : Self.defaultStepLimit }

    /// The events in `range`, as indexes into the history.
    var events: Set<Int> { Set(history.order[range].map { Int($0) }) }

    /// Throws if the selected requests have no log entries, which would leave `diagram` empty.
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

    /// Looks up the keys that the filter names. Returns nil if it names none, and throws if nothing in
    /// the history matches.
    func selection() throws(DiagramError) -> Selection? {
        let selection = Selection(filter, in: history)
        guard selection?.isEmpty == true else { return selection }

        let prefixes = filter.keys.joined(separator: "` or `")
        throw DiagramError("no request in these traces involves keys that start with `\(prefixes)`")
    }

    /// Returns the arrival events of the latest requests that use one of `methods` and match the filter, newest first.
    func newestArrivals(_ methods: Set<TraceMethod>) -> [Int] {
        let members = filter.members.isEmpty ? names.members : filter.members.flatMap { names.members(called: $0) }
        return history.newestRequests(methods, filter, at: subjects.isEmpty ? members : subjects)
    }
}

extension Filter {
    /// Returns the selected members in display order, or all of them if the filter names none. Throws if a name is
    /// unknown.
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
