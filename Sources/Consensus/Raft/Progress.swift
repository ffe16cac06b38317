// Progress.swift: the leader's record of each follower's log, and flow control for replication.
//
// The leader tracks two indexes per follower (paper, Figure 2): `match`, the last entry known to be replicated there,
// and `next`, the next one to send. Waiting for a reply to every append would be slow, but streaming entries is
// wasteful until the leader knows where the logs agree. So each follower is in one of three modes:
//
//                  first acknowledgment                   needs entries the leader has compacted
//     +---------+  ------------>  +-------------+                     +------------+
//     |  probe  |                 |  replicate  |   ... any mode ---> |  snapshot  |
//     +---------+  <------------  +-------------+                     +------------+
//             ^    rejected, lost                                           |
//             +-------------------------------------------------------------+
//                              snapshot delivered, or failed
//
//     probe      Find where the logs agree, by sending one small append at a time and waiting for the reply.
//     replicate  Pipeline appends without waiting for replies. `next` runs ahead of `match`, and the entries
//                between them are in flight.
//                      match            next
//                   ....#################.......     # = in flight, limited in messages and in bytes
//     snapshot   Send no appends until the snapshot has arrived. If the follower acknowledges it before the
//                caller reports its delivery, go straight to replicate mode.
//
// The limit on appends in flight is called the in-flight window. It provides backpressure: without it, the leader could
// queue its whole log for a slow follower.
//
// IN ETCD    tracker/progress.go in the raft library: Progress.
// READ NEXT  Configuration.swift

package import Identifiers

extension Raft {
    /// A follower's in-flight window: the non-empty appends it hasn't acknowledged yet, oldest first.
    package struct Inflights: Sendable {
        private var messages: [(last: LogIndex, bytes: Int)] = []
        /// The total size of the entry data in flight.
        package private(set) var bytes = 0
        private let maxMessages: Int
        private let maxBytes: Int

        /// `maxBytes` is a soft limit: the message that crosses it is still sent.
        package init(maxMessages: Int, maxBytes: Int = .max) {
            self.maxMessages = maxMessages
            self.maxBytes = maxBytes
        }

        /// The number of messages in flight.
        package var count: Int { messages.count }
        /// Whether either limit has been reached.
        package var isFull: Bool { count >= maxMessages || bytes >= maxBytes }
        /// The last index of each message, oldest first.
        package var indexes: [LogIndex] { messages.map(\.last) }

        /// Adds a message whose last entry is `last`.
        package mutating func add(last: LogIndex, bytes size: Int) {
            precondition(!isFull, "Raft-P1: sent entries to a follower whose limit for messages in flight is reached")
            messages.append((last, size))
            bytes += size
        }

        /// Frees every message that ends at or before `index`. Acknowledgments are cumulative, so a later one makes up
        /// for any that were lost.
        package mutating func free(through index: LogIndex) {
            var count = 0
            while count < messages.count, messages[count].last <= index {
                bytes -= messages[count].bytes
                count += 1
            }
            messages.removeFirst(count)
        }

        /// Empties the window, keeping its storage for reuse.
        package mutating func removeAll() {
            messages.removeAll(keepingCapacity: true)
            bytes = 0
        }
    }

    /// What the leader knows about one member's log.
    package struct Progress: Sendable {
        /// How the leader sends entries.
        package enum Mode: Hashable, Sendable {
            /// Send one append at a time, to find where the logs agree.
            case probe
            /// Pipeline appends without waiting for replies.
            case replicate
            /// Send no appends until the snapshot at this index has arrived.
            case snapshot(LogIndex)
        }

        package let member: MemberID
        /// The follower has acknowledged that its log matches the leader's up to here, on disk (matchIndex in the
        /// paper). This is what counts toward committing an entry.
        package internal(set) var match: LogIndex = .zero
        /// The next entry to send (nextIndex in the paper). Unlike `match`, it's a guess and can move backward.
        package internal(set) var next: LogIndex
        package internal(set) var mode = Mode.probe
        package internal(set) var inflights: Inflights
        /// Whether the leader needs a reply before it sends more entries, because it has sent a probe, filled the
        /// in-flight window or just ended a snapshot transfer.
        package internal(set) var isWaiting = false
        /// Whether the follower has replied since the leader last checked its quorum.
        package internal(set) var isActive = false
        /// The commit index we've sent the follower, tracked to avoid redundant empty appends. It's lowered again if
        /// those messages were probably lost.
        var sentCommit: LogIndex = .zero
        /// How many regular heartbeats the leader has sent since the follower's last heartbeat response.
        var unansweredHeartbeats = 0
        /// Whether the follower is receiving a snapshot or working through a backlog of entries.
        var isCatchingUp = false

        /// While the follower is catching up, it needs every entry after this one. If the leader compacted its log any
        /// further, the follower would have to start over with a snapshot. Nil if the follower isn't catching up, or
        /// has missed 300 heartbeats in a row (30 s by default).
        package var catchUpIndex: LogIndex? {
            guard isCatchingUp, unansweredHeartbeats < 300 else { return nil }
            return mode == .replicate ? match : next.previous
        }

        /// Whether appends to this follower are on hold. Heartbeats still go out.
        package var isPaused: Bool {
            if case .snapshot = mode { return true }
            return isWaiting
        }

        private mutating func enter(_ mode: Mode, next: LogIndex) {
            self.mode = mode
            self.next = next
            isWaiting = false
            inflights.removeAll()
        }

        /// Switches to probe mode and gives up on any appends in flight.
        mutating func becomeProbe() {
            // Restart after the last acknowledged entry. If a snapshot has just been delivered, start after that
            // instead, since probing among compacted entries would trigger another one.
            var next = match.next
            if case .snapshot(let pending) = mode { next = max(next, pending.next) }
            enter(.probe, next: next)
            sentCommit = min(sentCommit, next.previous)
        }

        /// Starts pipelining appends, now that the logs are known to agree through `match`.
        mutating func becomeReplicate() { enter(.replicate, next: match.next) }

        /// Pauses appends while the snapshot at `index` is being sent.
        mutating func becomeSnapshot(at index: LogIndex) {
            enter(.snapshot(index), next: index.next)
            sentCommit = index
            isCatchingUp = true
        }

        /// Records a sent append with `count` entries totaling `bytes`. `last` is the end of the leader's log.
        @inline(__always)
        mutating func sent(_ count: Int, bytes: Int, last: LogIndex) {
            switch mode {
            case .replicate:
                // Optimistically assume the append will arrive and advance `next`, so the following batch doesn't have
                // to wait a round trip. If it's lost, the follower will reject a later append.
                if count > 0 {
                    next += count
                    inflights.add(last: next.previous, bytes: bytes)
                }
                isWaiting = inflights.isFull
            case .probe:
                // A probe may be rejected, so `next` stays put. If there are entries to send, pause until the reply
                // arrives, or every new proposal would repeat the same probe.
                isWaiting = next <= last
            case .snapshot: preconditionFailure("Raft-P1: sent entries to a follower that waits for a snapshot")
            }
        }

        /// Records that the follower has everything up to `index`. Returns false if we already knew that.
        @inline(__always)
        mutating func acknowledge(_ index: LogIndex) -> Bool {
            guard index > match else { return false }
            match = index
            next = max(next, index.next)
            isWaiting = false
            return true
        }

        /// Moves `next` back after the follower rejected an append whose preceding index was `rejected`. `hint` is the
        /// last index where the logs could agree. Returns false, changing nothing, if the rejection is stale.
        mutating func backOff(rejected: LogIndex, hint: LogIndex) -> Bool {
            if mode == .replicate {
                // The logs were known to agree, so an earlier append must have been lost or overtaken. Probe again from
                // `match`, unless the follower has since acknowledged the entry it was missing.
                guard rejected > match else { return false }
                becomeProbe()
                return true
            }

            // The current probe asks about `next - 1`. A rejection for any other index answers an older append.
            guard next.previous == rejected else { return false }

            // Back up by at least one entry, and further if the hint allows, but never into acknowledged entries. For
            // example, a rejection at 9 with a hint of 4 moves `next` from 10 to 5.
            next = max(min(rejected, hint.next), match.next)
            isWaiting = false
            sentCommit = min(sentCommit, next.previous)
            return true
        }

        /// Whether sending this commit index could let the follower commit more. It can't if the one we already sent
        /// covers every entry before `next`.
        func canBumpCommit(to commit: LogIndex) -> Bool { commit > sentCommit && sentCommit < next.previous }
    }
}
