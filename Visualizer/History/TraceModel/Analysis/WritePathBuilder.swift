// WritePathBuilder.swift: following one write through the events of the member that received it.
//
// The walk sees each event of the lane once, in order. Whether an event belongs to the write depends on how far the
// write has come. For example, the entry becomes durable at the first sync that covers its ticket. Three things
// complicate this:
//
//     TOO EARLY   Raft appends an entry and passes it to the log before `request-proposed` reports its index, so
//                 appends and log writes are stored until the index is known.
//     GROUPED     Entries are applied in groups. A `revision-written` belongs to the next `entry-applied`. If that
//                 one is about another entry, the revision is discarded.
//     LOST        When another leader has overwritten the entry, later events about its index belong to a different
//                 entry.
//
// RULES    TraceModel-H2: no sequence of events can make this code trap. A step that is not in the trace is nil.
// READ NEXT  HistoryCursor.swift

import Identifiers
import Trace

/// A write that is being followed.
struct WritePathBuilder {
    /// What has been found so far.
    private(set) var path: WritePath
    /// The number of the request: the sequence number of its `request-received`.
    private let number: EventSequence
    /// Kept until the index of the entry is known.
    private var appends: [(event: Int, entries: EntriesAppended)] = []
    private var writes: [(event: Int, write: WriteIssued)] = []
    private var lastCommit: (event: Int, index: LogIndex)?
    /// What the state machine has reported about the entry that it is applying.
    private var written: [(event: Int, main: Revision)] = []
    private var compacted: Int?
    /// The log write, the batch of pages and the revision that belong to this request.
    private var (ticket, transaction): (UInt64, UInt64) = (0, 0)
    private var revision = Revision.zero

    init(_ path: WritePath, _ number: EventSequence) {
        self.path = path
        self.number = number
    }

    /// Examines the next event of the lane.
    mutating func process(_ facts: Event, at event: Int) {
        switch facts {
        // A forwarded write has no number at its leader, and neither has the proposal that ends an expired lease.
        case .requestProposed where number == .none: break
        case .requestProposed(let proposed) where proposed.request == number: noteProposal(proposed, event)
        case .requestRejected(let rejected) where rejected.request == number: path.rejected = event
        case .requestCompleted(let replied) where replied.request == number: path.replied = event
        case .responsesSent where path.replied != nil || path.rejected != nil: path.flushed = path.flushed ?? event
        default:
            log(facts, event)
            apply(facts, event)
            store(facts, event)
        }
    }

    private mutating func noteProposal(_ proposed: RequestProposed, _ event: Int) {
        path.proposed = event
        path.index = proposed.index
        path.term = proposed.term
        path.id = proposed.id
        path.appended = appends.last { $0.entries.term(at: path.index) != nil }?.event
        // Only a faulty leader commits an entry this early.
        if let lastCommit, path.canBeLost, lastCommit.index >= path.index { path.committed = lastCommit.event }
        if let write = writes.last(where: { $0.write.covers(path.index) }) {
            path.issued = write.event
            ticket = write.write.ticket
        }
    }

    /// Events of Raft and the log writer.
    private mutating func log(_ facts: Event, _ event: Int) {
        switch facts {
        case .entriesAppended(let entries) where path.proposed == nil: appends.append((event, entries))
        case .entriesAppended(let entries) where path.appended == nil && entries.term(at: path.index) == path.term:
            path.appended = event
        case .entriesAppended(let entries) where path.overwritten != nil && path.overwritingTerm == .zero:
            path.overwritingTerm = entries.term(at: path.index) ?? .zero
        case .entriesTruncated(let cut) where path.canBeLost && cut.first <= path.index: path.overwritten = event
        case .writeIssued(let write) where path.proposed == nil: writes.append((event, write))
        case .writeIssued(let write) where path.issued == nil && write.covers(path.index):
            path.issued = event
            ticket = write.ticket
        case .logSynced(let sync) where path.synced == nil && path.issued != nil && sync.ticket >= ticket:
            path.synced = event
        case .commitAdvanced(let commit) where path.proposed == nil: lastCommit = (event, commit.commit)
        case .commitAdvanced(let commit) where path.canBeLost && commit.commit >= path.index: path.committed = event
        default: break
        }
    }

    /// Events of the state machine and of watches.
    private mutating func apply(_ facts: Event, _ event: Int) {
        switch facts {
        case .applyIssued(let entries) where path.isIn(entries.first, entries.last):
            path.applyIssued = path.applyIssued ?? event
            forget()
        case .revisionWritten(let record): written.append((event, record.main))
        case .compactionScheduled: compacted = event
        case .entryApplied(let entry) where path.isItself(entry):
            path.applied = path.applied ?? event
            revision = entry.revision
            path.written = written.filter { $0.main == revision }.map(\.event)
            path.compacted = compacted
        case .entryApplied: forget()
        case .watchEventsSent(let sent)
        where path.applied != nil && path.flushed == nil && sent.revision >= revision && !path.written.isEmpty:
            path.watched.append(event)
        default: break
        }
    }

    private mutating func forget() {
        written = []
        compacted = nil
    }

    /// Events of the backend's file, which is written after the response.
    private mutating func store(_ facts: Event, _ event: Int) {
        switch facts {
        case .pagesIssued(let pages)
        where path.applied != nil && path.pagesIssued == nil && pages.applied >= path.index:
            path.pagesIssued = event
            transaction = pages.transaction
        case .pagesDurable(let pages)
        where path.pagesIssued != nil && path.pagesDurable == nil && pages.transaction >= transaction:
            path.pagesDurable = event
        default: break
        }
    }
}

extension WriteIssued {
    /// Whether this log write contains an entry.
    func covers(_ index: LogIndex) -> Bool { index != .zero && first <= index && index <= last }
}

extension WritePath {
    /// Whether an applied entry belongs to this request.
    fileprivate func isItself(_ entry: EntryApplied) -> Bool {
        guard overwritten == nil else { return false }
        return index != .zero ? entry.index == index && entry.term == term : id != 0 && entry.id == id
    }

    /// Whether another leader could still overwrite the entry: it is in the log but not committed.
    fileprivate var canBeLost: Bool { index != .zero && committed == nil && overwritten == nil }

    /// Whether a range of entries includes this request's entry.
    fileprivate func isIn(_ first: LogIndex, _ last: LogIndex) -> Bool {
        overwritten == nil && first <= index && index <= last
    }
}

extension EntriesAppended {
    /// The term of one of these entries. Nil if the index is not among them.
    func term(at index: LogIndex) -> Term? {
        let position = index.rawValue &- first.rawValue
        return position < UInt64(entries.count) ? entries[Int(position)].term : nil
    }
}
