// HangingDisk.swift: a leader whose disk stops responding hands over to another member.
//
// This is about availability rather than safety, so you can skip it on a first read.
//
// A leader sends out entries before they reach its own disk (Durability.swift), and the followers can form a quorum
// without it. So a leader with a dead disk could stay in charge indefinitely. But everything it can't write, both log
// entries and database changes, piles up in memory, and once there's no more room its clients would wait forever. To
// avoid that, it gives up leadership:
//
//     leader's disk    |--- write 7 ---------------------- ... never completes
//     followers        |7|8|9|                                 committed, but the leader can't save them
//     leader                  |-- election timeout --|         transfers leadership to a member that has them
//                                                    |-- election timeout --|     steps down if the transfer failed
//
// The old leader is harmless as a follower. Its acknowledgments and votes all wait for an fsync, so it never vouches
// for anything it could lose. Its vote requests would wait too, so it doesn't campaign until the disk recovers.
//
// READ NEXT  EarlyElections.swift

import Identifiers
import Trace

extension Raft {
    /// Whether a WAL write has been in flight for at least an election timeout.
    var diskHangs: Bool { writes.age >= options.electionTicks }

    /// How many ticks a leader waits for its own disk while the followers are committing without it.
    ///
    /// If every disk is slow, a new leader wouldn't do any better. So on top of an election timeout, the leader allows
    /// twice the time the followers took to commit the first entry missing from its disk. It's twice because an entry
    /// that arrives just after an fsync starts has to wait for both that fsync and the next.
    var diskTimeout: Int { 2 * leaderState.ticksUntilOthersCommitted + options.electionTicks }

    /// Whether this leader's disk is so far behind that another member should take over.
    private var mustYield: Bool {
        if has(.leadsWithoutDisk) { return flawedMustYield }

        // If the commit index is ahead of the leader's disk, the followers formed a quorum on their own, so they can
        // also elect one of themselves. If they can't commit without the leader, they can't replace it either, and it
        // might as well stay.
        return log.committed > log.durable && writes.age >= diskTimeout
    }

    /// Gives up leadership if this leader's disk has hung. Called on every tick.
    mutating func yieldIfDiskHangs(into output: inout Output) {
        guard mustYield else { return }

        // The leader tries a transfer first, which spares the cluster an election timeout without a leader. If it's
        // still in charge an election timeout later, it just steps down. Its heartbeats stop, and the followers hold a
        // normal election.
        if writes.age >= diskTimeout + options.electionTicks {
            trace.emit(DiskOverdue(ticks: writes.age))
            becomeFollower(in: term, of: .none)
        } else if leaderState.transferee == .none, let successor {
            output.effects.append(.alarm(.diskHangs(successor: successor)))
            trace.emit(DiskOverdue(ticks: writes.age))
            transfer(to: successor, into: &output)
        }
    }

    /// The best member to take over: of the other voters, the one that has acknowledged the most entries.
    private var successor: MemberID? {
        let others = tracker.progress.filter { $0.member != id && configuration.voters.contains($0.member) }
        return others.max { $0.match < $1.match }?.member
    }
}
