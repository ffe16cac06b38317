// SyncedState.swift: the data that a member must find after a crash.
//
// If a member acknowledges data before it is durable, the cluster loses the data only if the power fails at that moment
// and other members lose it too. Since that is too rare to wait for, this file records which data was reported to
// each member as durable, and compares it with the data that the member finds at its next start (Simulation-C2). From
// then on, the data that it found must be durable too, because the member acts on it immediately.
//
// ENTRIES THAT ARE BEING REPLACED need care. A crash may keep any part of a write that was not synced:
//
//     entries 1 to 7 are durable                                 a start must find at least entries 1 to 7
//     a new leader replaces 6 and 7 by 6', 7' and 8' (unsynced)  a start must find at least entries 1 to 5. It may find
//                                                                1 to 5 and 6', because 6' removes the old 6 and 7
//
// READ NEXT  ClusterChecks.swift

import Identifiers
package import Raft
package import RaftMessages

/// The data of one member that must survive any crash.
package struct SyncedState {
    /// The durable term and vote, and the last durable entry.
    private(set) var state = HardState()
    package var last = Raft.Position(index: .zero, term: .zero)
    /// All votes that were ever durable, by term.
    private(set) var votes: [Term: MemberID] = [:]
    private var applied = LogIndex.zero
    /// Oldest first.
    private var unsyncedWrites: [UnsyncedWrite] = []

    /// A write to the write-ahead log (WAL) that's still waiting for its fsync.
    private struct UnsyncedWrite {
        let ticket: Raft.Ticket
        /// The write replaces all entries after this index. Nil if it has no entries or snapshot.
        var replacesAfter: LogIndex?
        /// Where the log ends after the write. Nil if it has no entries or snapshot.
        var last: Raft.Position?
        let state: HardState?
    }

    package init() {}

    /// Records a write that was passed to the log.
    mutating func add(_ write: Raft.Write) {
        var unsynced = UnsyncedWrite(ticket: write.ticket, state: write.hardState)
        if let snapshot = write.snapshot?.metadata {
            unsynced.replacesAfter = snapshot.index
            unsynced.last = Raft.Position(index: snapshot.index, term: snapshot.term)
        } else {
            unsynced.replacesAfter = write.entries.first?.index.previous
        }
        if let entry = write.entries.last { unsynced.last = Raft.Position(index: entry.index, term: entry.term) }
        unsyncedWrites.append(unsynced)
    }

    /// Records that the log was reported durable up to this write.
    mutating func logBecameDurable(_ ticket: Raft.Ticket) {
        while let write = unsyncedWrites.first, write.ticket <= ticket {
            last = write.last ?? last
            if let state = write.state { recordDurable(state) }
            unsyncedWrites.removeFirst()
        }
    }

    package mutating func recordDurable(_ state: HardState) {
        self.state = state
        if state.vote != .none { votes[state.term] = state.vote }
    }

    /// Records that the database was reported durable up to this entry.
    mutating func databaseBecameDurable(_ applied: LogIndex) { self.applied = applied }

    /// Checks what a starting member has recovered from disk, and throws if any durable data is missing.
    mutating func recover(_ recovered: Raft.PersistentState, applied foundApplied: LogIndex) throws(FatalStorageError) {
        let foundState = recovered.hardState
        var foundLast = Raft.Position(index: recovered.snapshot.index, term: recovered.snapshot.term)
        if let entry = recovered.entries.last { foundLast = Raft.Position(index: entry.index, term: entry.term) }

        // Every durable entry is required, except those that an unsynced write may have replaced.
        var requiredIndex = last.index
        for write in unsyncedWrites {
            if let index = write.replacesAfter { requiredIndex = min(requiredIndex, index) }
        }

        guard preservesTermAndVote(foundState), foundLast.index >= requiredIndex, foundApplied >= applied else {
            throw FatalStorageError(
                reason: "term \(state.term), vote \(state.vote), the log up to \(requiredIndex) "
                    + "and the database up to \(applied) were durable, but the disk has "
                    + "term \(foundState.term), vote \(foundState.vote), the log up to \(foundLast.index) "
                    + "and the database up to \(foundApplied)",
                hasLostDurableData: true)
        }

        // The member may have found more than we required. It acts on all of it right away, so from now on that has to
        // survive crashes too.
        last = foundLast
        applied = foundApplied
        unsyncedWrites = []
        recordDurable(foundState)
    }

    /// Whether `found` is in a later term than the durable one, or in the same term with any durable vote intact.
    private func preservesTermAndVote(_ found: HardState) -> Bool {
        guard found.term == state.term else { return found.term > state.term }
        return state.vote == .none || found.vote == state.vote
    }
}
