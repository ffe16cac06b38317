// LogConflicts.swift: finds the entries in a member's Raft log that the leader is going to overwrite.
//
// A member can hold uncommitted entries left over from an earlier leader. Where they disagree with the current leader's
// log, the leader replaces them (paper, 5.3). In this example, each number is an entry's term:
//
//     leader (term 3)    1 1 3
//     follower           1 1 2 2          the last two entries conflict
//
// Both logs are replayed from traces, which may be incomplete. If we can't tell, we don't report a conflict.
//
// READ NEXT  LogChanges.swift

package import Identifiers
import Trace

extension Replica {
    /// Whether this member's entry at `index` disagrees with the leader's log.
    package func conflicts(at index: LogIndex, with leader: Replica) -> Bool {
        guard let entryTerm = term(at: index), leader.member != member, index > commit else { return false }

        // If the start of the leader's trace is missing, we only know part of its log. An entry beyond that part can
        // still conflict if its term is older than the last one we know, since terms never decrease along a log.
        if !leader.isLogStartKnown {
            guard index >= leader.first else { return false }
            let lastKnownTerm = leader.entries.last?.term ?? .zero
            guard index <= leader.last || entryTerm < lastKnownTerm else { return false }
        }

        // Whatever the leader appends from here on will be in its own term.
        if index > leader.last { return entryTerm < leader.term }

        // An entry with a later term comes from a newer leader, whose election isn't in the traces yet.
        guard entryTerm <= leader.term, let leaderEntryTerm = leader.term(at: index) else { return false }
        return leaderEntryTerm != entryTerm
    }

    /// The indexes of all entries that conflict with the leader's log, oldest first.
    package func conflicts(with leader: Replica) -> [LogIndex] {
        // If the last entry matches, so do all the earlier ones (Raft's Log Matching Property).
        guard term(at: last) != leader.term(at: last) else { return [] }

        // Committed entries are never replaced, so we only need to check the end of the log.
        var conflicting: [LogIndex] = []
        for offset in entries.indices.reversed() {
            let index = LogIndex(rawValue: first.rawValue &+ UInt64(offset))
            guard index > commit else { break }
            if conflicts(at: index, with: leader) { conflicting.append(index) }
        }
        return conflicting.reversed()
    }
}
