// LogStates.swift: the logs of all members at chosen moments, and the commands of their entries.
//
// READ NEXT  PlainReplication.swift

import Identifiers
import Trace
import TraceModel

struct LogStates {
    struct Entry: Hashable {
        var index: LogIndex
        var term: Term
    }

    private let words: PlainWords
    private var history: CausalHistory { words.history }
    /// The events that change a log, in the order of their times.
    let events: [Int]
    /// For each entry, an `entry-applied`, or else the `request-received` of its write.
    private var sources: [Entry: Int] = [:]
    /// The terms of the entries that any member has applied.
    private(set) var applied: [LogIndex: Term] = [:]
    private var leaders: [Term: MemberID] = [:]

    private static let kinds = EventKinds(
        RaftStarted.kind, RoleChanged.kind, EntriesAppended.kind, EntriesTruncated.kind, CommitAdvanced.kind,
        WriteDurable.kind, SnapshotRestored.kind, LogCompacted.kind, ConfigurationChanged.kind, FaultInjected.kind,
        MemberStopped.kind)

    init(_ words: PlainWords) {
        let history = words.history
        self.words = words
        events = history.shown().map(\.event).filter { history.isAny(of: Self.kinds, $0) && !history.isSuspended($0) }
        for event in 0..<history.count {
            if let entry = history.payload(EntryApplied.self, at: event) {
                sources[Entry(index: entry.index, term: entry.term)] = event
                applied[entry.index] = entry.term
            } else if let change = history.payload(RoleChanged.self, at: event), change.role == .leader {
                leaders[change.term] = words.member(at: event)
            } else if let proposal = history.payload(RequestProposed.self, at: event), proposal.index != .zero {
                let entry = Entry(index: proposal.index, term: proposal.term)
                sources[entry] = sources[entry] ?? history.event(proposal.request, inLane: history.lane(of: event))
            }
        }
    }

    /// Passes each position in `events` with the state after it, until `visit` returns false.
    func replay(_ visit: (Int, [MemberID: Replica]) -> Bool) {
        var replicas: [MemberID: Replica] = [:]
        for (place, event) in events.enumerated() {
            let record = history.record(at: event)
            replicas[record.member, default: Replica(record.member)].apply(record.event)
            if !visit(place, replicas) { return }
        }
    }

    /// The first moment from a position on at which a condition holds.
    func first(from start: Int, where holds: ([MemberID: Replica]) -> Bool) -> (place: Int, state: [MemberID: Replica])?
    {
        var found: (place: Int, state: [MemberID: Replica])?
        replay { place, state in
            if place >= start, holds(state) { found = (place, state) }
            return found == nil
        }
        return found
    }

    /// Whether a client asked for the entry, to change keys. Nil if the traces do not say.
    func isWrite(_ entry: Entry) -> Bool? {
        let method =
            history.payload(EntryApplied.self, at: sources[entry])?.method
            ?? history.payload(RequestReceived.self, at: sources[entry])?.method
        return method.map { [.put, .deleteRange, .txn].contains($0) }
    }

    /// What an entry of a log contains.
    func command(_ entry: Entry, in log: Replica) -> String {
        if let request = history.payload(RequestReceived.self, at: sources[entry]) {
            return RequestWords.spelled(request, limit: 32)
        }
        if let event = sources[entry], let applied = history.payload(EntryApplied.self, at: event),
            isWrite(entry) == true
        {
            let written = history.appliedEntry(at: event).written.compactMap {
                history.payload(RevisionWritten.self, at: $0)
            }
            if written.count == 1 { return PlainWords.command(written[0]) }
            return written.isEmpty
                ? (applied.method == .deleteRange ? "delete, no such key" : "changes no key")
                : "changes \(written.count) keys"
        }
        let position = entry.index.rawValue &- log.first.rawValue
        if position < UInt64(log.entries.count) {
            let stored = log.entries[Int(position)]
            if stored.kind != .normal { return "(change of members)" }
            if stored.sizeBytes == 0 {
                let isFirst = log.term(at: LogIndex(rawValue: entry.index.rawValue &- 1)) != entry.term
                let leader = isFirst ? leaders[entry.term] : nil
                return (leader.map { "\(words.names[$0]) elected " } ?? "") + "(not a write)"
            }
        }
        return isWrite(entry) == nil ? "(not recorded)" : "(changes no key)"
    }
}
