// Filter.swift: selecting a part of a history by terms, keys, members or time.
//
// A history is usually too long to draw in full, so the user can narrow it down: for example to certain keys, or to
// certain terms (Raft's numbered election periods).
//
// A filter selects a contiguous part of the causal order, from the first matching event to the last. The events in
// between are included, because a message explains little without its context. Earlier events aren't drawn, but they're
// still replayed so that the diagram starts from the correct state.
//
// A filter for keys also selects events within that part (Selection.swift), because thousands of other
// writes may come between two writes of one key. Each diagram decides what to do with this selection. An election,
// for example, still shows all roles, but only the selected writes.
//
// READ NEXT  Selection.swift

import Bytes
package import Identifiers
package import Trace

/// Which part of a history to draw. A criterion that's nil or empty doesn't restrict anything.
package struct Filter: Hashable, Sendable {
    /// Only events about these terms.
    package var terms: ClosedRange<UInt64>?
    /// Only keys that begin with one of these prefixes.
    package var keys: [String] = []
    /// Whether `keys` are whole keys rather than prefixes.
    package var hasWholeKeys = false
    /// Keys that begin with one of these prefixes are left out, unless `keys` selects them.
    package var hiddenKeys: [String] = []
    /// Only these members, given by name or ID.
    package var members: [String] = []
    /// Only this range on a timeline's axis, in nanoseconds.
    package var time: ClosedRange<Int64>?
    /// Only the changes in these revisions, for the MVCC diagram.
    package var revisions: ClosedRange<Revision>?
    /// Whether the MVCC diagram leaves out all values.
    package var hidesValues = false
    /// Whether repeated events and early steps are drawn, too.
    package var showsAll = false

    package init() {}
}

extension Filter {
    /// The positions in `CausalHistory.order` from the first matching event to the last, or an empty range if nothing
    /// matches. `selection` has the events that match the keys, and is nil if those aren't restricted.
    package func range(in history: CausalHistory, of selection: Selection?) -> Range<Int> {
        let range = 0..<history.count
        if terms == nil, selection == nil { return range }

        var firstMatch: Int?
        var lastMatch = range.lowerBound
        for position in range {
            let event = Int(history.order[position])
            if let selection, !selection.isAbout(event) { continue }
            guard matchesTerms(history.record(at: event).event) else { continue }
            if firstMatch == nil { firstMatch = position }
            lastMatch = position
        }
        guard let firstMatch else { return range.lowerBound..<range.lowerBound }
        return firstMatch..<(lastMatch + 1)
    }

    private func matchesTerms(_ event: Event) -> Bool {
        guard let terms else { return true }
        return event.terms.contains { terms.contains($0.rawValue) }
    }

    /// Whether a key starts with one of the prefixes in `keys`. If there are none, any key that isn't hidden passes.
    package func allows(key: TraceBytes) -> Bool {
        if keys.isEmpty, hiddenKeys.isEmpty { return true }
        let slice = key.slice
        let text = slice.view.lossyText
        if keys.isEmpty { return !hiddenKeys.contains { text.hasPrefix($0) } }
        return selects(key: text)
    }

    /// Whether the filter explicitly asks for a key.
    package func selects(key: String) -> Bool { keys.contains { hasWholeKeys ? key == $0 : key.hasPrefix($0) } }

    /// Whether a key range overlaps one of the prefixes in `keys`. If there are none, only its first key is checked.
    package func allows(_ key: TraceBytes, upTo rangeEnd: TraceBytes) -> Bool {
        if keys.isEmpty || hasWholeKeys { return allows(key: key) }
        return keys.contains { KeyRange(key, rangeEnd).overlaps(prefix: ByteSlice(utf8: $0)) }
    }

    /// Whether a watcher covers any key that the filter explicitly asks for.
    func selects(_ watcher: WatcherCreated) -> Bool {
        !keys.isEmpty && allows(watcher.key, upTo: watcher.rangeEnd)
    }
}

extension Event {
    /// The terms that this event is about, for matching against `Filter.terms`.
    package var terms: [Term] {
        switch self {
        case .roleChanged(let event): [event.term]
        case .voteDecided(let event): [event.term]
        case .voteCounted(let event): [event.term]
        case .timeoutFired(let event): [event.term]
        case .quorumLost(let event): [event.term]
        case .raftMessageSent(let event): [event.message.term]
        case .raftMessageReceived(let event): [event.message.term]
        case .entriesAppended(let event): event.entries.map(\.term)
        case .commitAdvanced(let event): [event.term]
        default: []
        }
    }

    /// The key that this event is about, or the start of its key range. Nil for other kinds of event.
    package var key: TraceBytes? {
        switch self {
        case .requestReceived(let request): request.key
        case .revisionWritten(let written): written.key
        case .comparisonEvaluated(let compared): compared.key
        case .rangeEvaluated(let range): range.key
        case .watcherCreated(let watcher): watcher.key
        default: nil
        }
    }
}

extension TraceMessage {
    /// The first and last index of the log entries in an append message, whose own `index` is the entry just before
    /// them. For a response, both are the index it refers to. Nil for empty appends and all other messages.
    package var indexBounds: (LogIndex, LogIndex)? {
        switch type {
        case .app where entries > 0:
            (LogIndex(rawValue: index.rawValue &+ 1), LogIndex(rawValue: index.rawValue &+ UInt64(entries)))
        case .appResp: (index, index)
        default: nil
        }
    }
}
