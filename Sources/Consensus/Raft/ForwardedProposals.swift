// ForwardedProposals.swift: deduplicating the proposals that followers forward to the leader.
//
// A duplicate vote or append is harmless. A duplicate proposal isn't, because the leader would append it again and the
// command would run twice. The server's peer connections never duplicate a message, but `RaftNode` (Raft as a
// standalone library) has to work on any network. So its followers tag each proposal they forward with two things:
//
//     the current term     Only that term's leader accepts the proposal, and nobody else forwards it again.
//     a sequence number    That leader remembers the numbers it has seen, and drops duplicates.
//
// The leader can keep this in memory, since it never leads the same term again after a restart. A follower does need
// its disk. It can restart within a term, and if it reused a number, the leader would drop a new proposal.
//
// READ NEXT  NodeTrace.swift

import Identifiers

/// Generates a follower's proposal sequence numbers, which never repeat, even across restarts.
struct ProposalNumbers {
    /// The number handed out most recently.
    private(set) var last: UInt64
    /// The highest number we can use without another disk write.
    private(set) var reserved: UInt64

    /// Resumes after the `reserved` value saved before the restart, since any number up to it may have been used.
    init(after reserved: UInt64) {
        self.last = reserved
        self.reserved = reserved
    }

    /// Advances `last` to the next number. Returns true if `reserved` changed, in which case the caller must make it
    /// durable before sending the number.
    mutating func advance() -> Bool {
        last += 1
        guard last > reserved else { return false }

        // Saving every number would cost an fsync per proposal, so reserve 65,536 at a time.
        reserved += 1 << 16
        return true
    }
}

/// The sequence numbers a leader has seen from each follower during its term.
struct ForwardedProposals {
    /// How much reordering we tolerate. A proposal may be dropped once this many later ones from the same sender have
    /// overtaken it.
    private static let window = 4096

    private struct Sender {
        /// Numbers up to this one are rejected, because we no longer know which of them we've seen.
        var forgotten: UInt64 = 0
        var seen: Set<UInt64> = []

        mutating func isNew(_ number: UInt64) -> Bool {
            // Messages can be reordered, so remembering only the highest number would drop valid proposals.
            guard number > forgotten, seen.insert(number).inserted else { return false }

            // To bound memory, forget the older half of the set when it fills up. A very late proposal may then be
            // dropped even though it's new. That's safe, since the network could just as well have lost it.
            if seen.count == 2 * window {
                let sorted = seen.sorted()
                forgotten = sorted[window - 1]
                seen = Set(sorted[window...])
            }
            return true
        }
    }

    private var term = Term.zero
    private var senders: [MemberID: Sender] = [:]

    /// Records a proposal's sequence number. Returns false if it was already seen in this term, or is too old to tell.
    mutating func isNew(_ number: UInt64, from sender: MemberID, in term: Term) -> Bool {
        // The caller drops proposals tagged with any other term, so the old term's numbers can go.
        if term != self.term {
            self.term = term
            senders = [:]
        }
        return senders[sender, default: Sender()].isNew(number)
    }
}
