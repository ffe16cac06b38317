// SyncedState.swift: tracks the data that a member must still have after a crash.
//
// If a member loses data that it believed was durable, replication usually hides the bug, because other members still
// have a copy. So we check each member on its own. We record everything it's told is durable, and compare that with
// what it recovers from disk at its next start (Simulation-C2).
//
// The subtle case is a new leader overwriting entries, because a crash may keep any part of an unsynced write:
//
//     Entries 1 to 7 are durable.                 A restart must find at least entries 1 to 7.
//     A new leader replaces 6 and 7 with          A restart must find at least entries 1 to 5. It may find 1 to 5 and
//     6', 7' and 8', which aren't fsynced yet.    6', because writing 6' discards the old 6 and 7.
//
// READ NEXT  ClusterChecks.swift

import Identifiers
package import Raft
package import RaftMessages

/// The part of one member's Raft state, log and database that must survive any crash.
package struct SyncedState {
    /// The durable term and vote.
    private(set) var state = HardState()
    /// The last durable log entry.
    package var last = Raft.Position(index: .zero, term: .zero)
    /// All votes that were ever durable, by term.
    private(set) var votes: [Term: MemberID] = [:]
    /// The last entry whose changes are durable in the database.
    private var applied = LogIndex.zero
    /// Oldest first.
    private var unsyncedWrites: [UnsyncedWrite] = []

    /// A write to the write-ahead log (WAL) that's still waiting for its fsync.
    private struct UnsyncedWrite {
        /// The write's sequence number.
        let ticket: Raft.Ticket
        /// The write replaces all entries after this index. Nil if it has no entries or snapshot.
        var replacesAfter: LogIndex?
        /// Where the log ends after the write. Nil if it has no entries or snapshot.
        var last: Raft.Position?
        /// The term and vote, if the write includes them.
        let state: HardState?
    }

    package init() {}

    /// Records a write that Raft has issued but that isn't durable yet.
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

    /// Records that all WAL writes up to and including `ticket` were reported as durable.
    mutating func logBecameDurable(_ ticket: Raft.Ticket) {
        while let write = unsyncedWrites.first, write.ticket <= ticket {
            last = write.last ?? last
            if let state = write.state { recordDurable(state) }
            unsyncedWrites.removeFirst()
        }
    }

    /// Records a durable term and vote.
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
