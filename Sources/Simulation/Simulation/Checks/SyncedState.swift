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
    private var writes: [Write] = []

    /// A write that is not durable yet.
    private struct Write {
        let ticket: Raft.Ticket
        /// The write replaces all entries after this one.
        let keeps: LogIndex?
        let last: Raft.Position?
        let state: HardState?
    }

    package init() {}

    /// Records a write that was passed to the log.
    mutating func add(_ write: Raft.Write) {
        let snapshot = write.snapshot.map { Raft.Position(index: $0.metadata.index, term: $0.metadata.term) }
        let entry = write.entries.last.map { Raft.Position(index: $0.index, term: $0.term) }
        writes.append(
            Write(
                ticket: write.ticket, keeps: snapshot?.index ?? write.entries.first?.index.previous,
                last: entry ?? snapshot, state: write.hardState))
    }

    /// Records that the log was reported durable up to this write.
    mutating func logBecameDurable(_ ticket: Raft.Ticket) {
        while let write = writes.first, write.ticket <= ticket {
            last = write.last ?? last
            if let state = write.state { recordDurable(state) }
            writes.removeFirst()
        }
    }

    package mutating func recordDurable(_ state: HardState) {
        self.state = state
        if state.vote != .none { votes[state.term] = state.vote }
    }

    /// Records that the database was reported durable up to this entry.
    mutating func databaseBecameDurable(_ applied: LogIndex) { self.applied = applied }

    /// Compares the recorded state with what a start has found, which must be durable from now on.
    mutating func recover(_ persistentState: Raft.PersistentState, applied found: LogIndex) throws(FatalStorageError) {
        let foundLast = persistentState.entries.last.map { Raft.Position(index: $0.index, term: $0.term) }
        let end = foundLast ?? Raft.Position(index: persistentState.snapshot.index, term: persistentState.snapshot.term)
        let floor = writes.reduce(last.index) { min($0, $1.keeps ?? $0) }
        let now = persistentState.hardState
        let keepsVote =
            now.term > state.term || now.term == state.term && (state.vote == .none || now.vote == state.vote)
        guard keepsVote, end.index >= floor, found >= applied else {
            throw FatalStorageError(
                reason:
                    "term \(state.term), vote \(state.vote), the log up to \(floor) and the database up to \(applied) "
                    + "were durable, but the disk has term \(now.term), vote \(now.vote), the log up to \(end.index) "
                    + "and the database up to \(found)",
                hasLostDurableData: true)
        }
        last = end
        applied = found
        writes = []
        recordDurable(now)
    }
}
