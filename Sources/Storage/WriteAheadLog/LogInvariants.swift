// LogInvariants.swift: an index of the WAL's invariants, and runtime checks on the hard state.
//
// Comments and error messages elsewhere prefix a rule with the module name, so F1 here is WriteAheadLog-F1.
//
//     rule    meaning                                                                 defined in
//     F1...4  how records are laid out in a WAL segment                               Frame.swift
//     A1...3  how records are ordered in a batch                                      LogBatch.swift
//     T1...4  what a crash can leave behind, and how to recover                       Recovery.swift
//     S0...2  which snapshot files can be used                                        SnapshotFiles.swift
//
//     rule    meaning                                                                 checked by
//     L0      a segment's preallocated size is a multiple of the page size            reserve
//     L1      while the WAL is open, no other process modifies its segments           file locks; open
//     L2      a record is durable only after an fsync that started after its append   sync; CrashTests
//     L3      a segment is complete and fsynced before the next gets its final name   cut; CrashTests
//     L4      a segment's name is durable before any entry in it is reported durable  cut; CrashTests
//     L5      the newest segment has only zeros after its last record                 prepareForAppending; CrashTests
//     L6      nothing is written after a disk error                                   checkRunning; WriteAheadLogTests
//     L7      the term never decreases                                                below
//     L8      a member votes for at most one candidate per term                       below
//     L9      the commit index never decreases                                        below
//
// Raft already guarantees L7 to L9. We check them again because this is the last chance to catch a bug before its
// result becomes permanent on disk.

internal import Identifiers
package import RaftMessages

package enum Invariants {
    /// Crashes the process if Raft doesn't allow the hard state to change from `was` to `now`. `was` is nil for the
    /// first hard state in a WAL.
    package static func check(from was: HardState?, to now: HardState) {
        guard let was else { return }

        // A member that went back to an earlier term could accept entries from a stale leader. Commits are final too,
        // since a committed entry may already have been applied and acknowledged.
        precondition(now.term >= was.term, "the term decreased from \(was.term) to \(now.term)")
        precondition(now.commit >= was.commit, "the commit index decreased from \(was.commit) to \(now.commit)")

        // Once cast, a vote is fixed for the rest of the term. Otherwise two candidates could both count this member
        // toward a majority, and the term could have two leaders (Raft paper, section 5.2).
        if now.term == was.term, was.vote != .none {
            precondition(now.vote == was.vote, "the vote in term \(now.term) changed from \(was.vote) to \(now.vote)")
        }
    }
}
