// TurnWork.swift: a limit for the work of a turn keeps a member responsive, whatever its clients ask for.
//
// A member does all of its work in one thread, one turn after the other. While a turn lasts, it sends no heartbeats and
// answers no vote, and a leader whose turn outlasts an election timeout loses its role. That is why each turn has a
// limit, and whatever needs more is done in slices:
//
//     what                                     where it can stop                        who waits
//     committed entries                        after each entry                         the next entries
//     a transaction or deletion in an entry    between two keys (MVCC/Transactions)     later entries, but not reads
//     a change of a role in an entry           between two users (Auth/UserUpdates)     later entries, but not reads
//     a range, a hash, a long response         between two keys (LongReads.swift)       its client
//     events for watchers                      between two changes (Watching.swift)     its client
//     reads and renewals that waited together  after some hundreds or thousands         their clients
//     a compaction, a defragmentation          between two revisions or pages           its client, if it wants to
//
// The work is counted, not timed, because a member has no clock. One unit is what it takes to visit a key, from 0.1 us
// in the index to 1 us in a large file. With counts, the simulator finds a turn without a limit on any machine, and
// repeats it from its seed.
//
// READ NEXT  LinearizableReads.swift

import Bytes
import MVCC
import StateMachine
import Watch

/// The work of one turn.
struct TurnWork {
    /// The work of the state machine and of the hub before this turn.
    fileprivate var before = 0
    /// Work outside of them.
    fileprivate var own = 0
    /// The work of the turn before.
    fileprivate var last = 0
    /// Whether an entry was applied in this turn.
    fileprivate(set) var hasApplied = false
    /// How many reads were answered that had waited for a ReadIndex.
    var answeredReads = 0

    /// Applying an entry and responding to it, in addition to the work of the store.
    mutating func countEntry(bytes: Int) {
        own += 8 + bytes >> 10
        hasApplied = true
    }

    /// Other work, such as visiting leases.
    mutating func count(_ steps: Int) { own += steps }
}

extension Member {
    /// The work of this turn so far.
    package var turnWork: Int { state.work + hub.work + turn.own - turn.before }

    /// The work of the last turn that has ended.
    package var lastTurnWork: Int { turn.last }

    /// How much work may still be done in this turn.
    var workLeft: Int { max(0, options.turnWork - turnWork) }

    /// Whether the turn has done twice its work. Requests arrive regardless of the limit, so their work adds up.
    var isOverworked: Bool { turnWork >= 2 * options.turnWork }

    /// How much work a new request may do at once. If the turn is long already, it is little, but enough for a short
    /// request, which then need not wait for the long ones of others.
    var firstSlice: Int {
        // Every read asks this, so the usual case adds up the turn's work only once.
        let left = workLeft
        return left == 0 && isOverworked ? 1 : min(options.sliceKeys, max(left, 50))
    }

    mutating func beginTurnWork() {
        let last = turnWork
        turn = TurnWork()
        turn.last = last
        turn.before = state.work + hub.work
    }
}
