// Filter.swift: selecting a part of a history by terms, indexes, keys or requests.
//
// A filter selects a contiguous part of the causal order, from the first matching event to the last. Events in
// between are included, because an arrow without its surroundings explains little. Events before this part are not
// drawn, but they are replayed, so that the diagram begins with the correct state.
//
// Filters for keys and requests also select events within that part (Selection.swift), because thousands of other
// writes may come between two writes of one key. Each diagram decides what to do with this selection. An election,
// for example, still shows all roles, but only the selected writes.
//
// READ NEXT  Selection.swift

import Bytes
package import Identifiers
package import Trace

/// Which part of a history to draw. An empty filter selects everything.
package struct Filter: Hashable, Sendable {
    /// Only events about these terms.
    package var terms: ClosedRange<UInt64>?
    /// Only events about these log indexes.
    package var indexes: ClosedRange<UInt64>?
    /// Only keys that begin with one of these prefixes.
    package var keys: [String] = []
    /// Keys that begin with one of these prefixes are left out, unless `keys` selects them.
    package var hiddenKeys: [String] = []
    /// Only the request with this number, which is the sequence number of its `request-received`.
    package var request: String?
    /// Only these members, given by name or ID.
    package var members: [String] = []
    /// Only these positions in `CausalHistory.order`.
    package var window: ClosedRange<Int>?
    /// Only this part of a timeline, in nanoseconds as its axis counts them.
    package var time: ClosedRange<Int64>?
    /// Whether repeated events and early steps are drawn, too.
    package var showsAll = false

    package init() {}
}

extension Filter {
    /// The selected part of `CausalHistory.order`.
    package func range(in history: CausalHistory, of selection: Selection?) -> Range<Int> {
        var range = 0..<history.count
        if let window { range = range.clamped(to: Range(window.clamped(to: 0...history.count))) }
        if terms == nil, indexes == nil, selection == nil { return range }

        var firstMatch: Int?
        var lastMatch = range.lowerBound
        for position in range {
            let event = Int(history.order[position])
            if let selection, !selection.isAbout(event) { continue }
            guard matchesTermsAndIndexes(history.record(at: event).event) else { continue }
            if firstMatch == nil { firstMatch = position }
            lastMatch = position
        }
        guard let firstMatch else { return range.lowerBound..<range.lowerBound }
        return firstMatch..<(lastMatch + 1)
    }

    private func matchesTermsAndIndexes(_ event: Event) -> Bool {
        if let terms, !event.terms.contains(where: { terms.contains($0.rawValue) }) { return false }
        guard let indexes else { return true }
        guard let eventIndexes = event.indexes else { return false }
        return eventIndexes.overlaps(indexes)
    }

    /// Whether a key begins with one of the selected prefixes.
    package func allows(key: TraceBytes) -> Bool {
        if keys.isEmpty, hiddenKeys.isEmpty { return true }
        let slice = key.slice
        let text = slice.view.lossyText
        if keys.isEmpty { return !hiddenKeys.contains { text.hasPrefix($0) } }
        return keys.contains { text.hasPrefix($0) }
    }

    /// Whether a range contains keys that begin with one of the selected prefixes.
    package func allows(_ key: TraceBytes, upTo rangeEnd: TraceBytes) -> Bool {
        if keys.isEmpty { return allows(key: key) }
        return keys.contains { KeyRange(key, rangeEnd).overlaps(prefix: ByteSlice(utf8: $0)) }
    }

    /// Whether the filter asks for keys that a watcher watches.
    func selects(_ watcher: WatcherCreated) -> Bool {
        request == nil && !keys.isEmpty && allows(watcher.key, upTo: watcher.rangeEnd)
    }
}

extension Event {
    /// The terms that a term filter compares: those of roles, votes, messages and entries.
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

    /// The log indexes that an event is about.
    package var indexes: ClosedRange<UInt64>? {
        let bounds: (first: LogIndex, last: LogIndex)? =
            switch self {
            case .entriesAppended(let event): (event.first, event.last)
            case .commitAdvanced(let event): (event.commit, event.commit)
            case .entryApplied(let event): (event.index, event.index)
            case .requestProposed(let event): (event.index, event.index)
            case .raftMessageSent(let event): event.message.indexBounds
            case .raftMessageReceived(let event): event.message.indexBounds
            default: nil
            }
        guard let bounds, bounds.first <= bounds.last else { return nil }
        return bounds.first.rawValue...bounds.last.rawValue
    }
}

extension TraceMessage {
    /// The entries that an append contains, or the index that its response is about.
    package var indexBounds: (LogIndex, LogIndex)? {
        switch type {
        case .app where entries > 0:
            (LogIndex(rawValue: index.rawValue &+ 1), LogIndex(rawValue: index.rawValue &+ UInt64(entries)))
        case .appResp: (index, index)
        default: nil
        }
    }
}
