// Progress.swift: what a leader knows of a follower's log, and how fast it may send.
//
// For each follower the leader keeps two indexes (paper, Figure 2): the logs agree up to `match`, and `next` is the
// first entry to send. How the leader sends depends on the follower's mode:
//
//                  first acknowledgement                  needs entries that the leader has deleted
//     +---------+  ------------>  +-------------+                     +------------+
//     |  probe  |                 |  replicate  |   ... any mode ---> |  snapshot  |
//     +---------+  <------------  +-------------+                     +------------+
//       |     ^    rejected, lost                                           |
//       |     +-------------------------------------------------------------+
//       |                      snapshot delivered, or failed
//
//     probe      Find where the logs agree. Send one small message at a time and wait for its reply.
//     replicate  The logs agree up to match. Send without waiting: `next` moves ahead of `match`, and the entries
//                between them are in flight.
//                      match            next
//                   ....#################.......     # = in flight, limited in messages and in bytes
//     snapshot   Send nothing until the snapshot has arrived. (If the follower acknowledges the snapshot before its
//                delivery is reported, the next mode is replicate.)
//
// Without a limit for messages in flight, the leader would queue its whole log for a slow follower. At the limit it
// pauses, and sends one empty append after each heartbeat response. If everything in flight was lost, the follower
// rejects the empty append, and the leader returns to probing.
//
// IN ETCD    tracker/progress.go in the library raft: Progress.
// READ NEXT  Configuration.swift

package import Identifiers

extension Raft {
    /// The messages with entries that are in flight to one follower, oldest first.
    package struct Inflights: Sendable {
        private var messages: [(last: LogIndex, bytes: Int)] = []
        /// The bytes of entries in flight.
        package private(set) var bytes = 0
        private let maxMessages: Int
        private let maxBytes: Int

        /// The message that reaches the limit of bytes is still sent.
        package init(maxMessages: Int, maxBytes: Int = .max) {
            self.maxMessages = maxMessages
            self.maxBytes = maxBytes
        }

        /// The number of messages in flight.
        package var count: Int { messages.count }
        /// Whether a limit is reached.
        package var isFull: Bool { count >= maxMessages || bytes >= maxBytes }
        /// The last index of each message, oldest first.
        package var indexes: [LogIndex] { messages.map(\.last) }

        /// Adds a message whose last entry is `last`.
        package mutating func add(last: LogIndex, bytes size: Int) {
            precondition(!isFull, "Raft-P1: sent entries to a follower whose limit for messages in flight is reached")
            messages.append((last, size))
            bytes += size
        }

        /// Removes the messages whose entries are all acknowledged by `index`.
        package mutating func free(through index: LogIndex) {
            var count = 0
            while count < messages.count, messages[count].last <= index {
                bytes -= messages[count].bytes
                count += 1
            }
            messages.removeFirst(count)
        }

        /// Removes all messages but keeps the memory.
        package mutating func removeAll() {
            messages.removeAll(keepingCapacity: true)
            bytes = 0
        }
    }

    /// What a leader knows of one member's log.
    package struct Progress: Sendable {
        /// How the leader sends entries.
        package enum Mode: Hashable, Sendable {
            /// One message at a time.
            case probe
            /// Without waiting for replies.
            case replicate
            /// Not at all, until the snapshot at this index has arrived.
            case snapshot(LogIndex)
        }

        package let member: MemberID
        /// The logs agree up to here, and the follower has these entries on disk (matchIndex in the Raft paper).
        package internal(set) var match: LogIndex = .zero
        /// The first entry to send (nextIndex in the Raft paper).
        package internal(set) var next: LogIndex
        package internal(set) var mode = Mode.probe
        package internal(set) var inflights: Inflights
        /// Whether the leader waits for a reply before it sends more entries, because it has sent a probe or a
        /// snapshot, or reached the limit for messages in flight.
        package internal(set) var isWaiting = false
        /// Whether the follower has replied since the leader last checked its quorum.
        package internal(set) var isActive = false
        /// The commit index that the follower learns from the messages sent so far. Lower if they were probably lost.
        var sentCommit: LogIndex = .zero
        /// How many regular heartbeats the leader has sent since the follower's last heartbeat response.
        var unansweredHeartbeats = 0
        /// Whether the follower is receiving a snapshot or working through a backlog of entries.
        var isCatchingUp = false

        /// While the follower is catching up, it needs every entry after this one. If the leader compacted its log any
        /// further, the follower would have to start over with a snapshot. Nil once it has missed 300 heartbeats, which
        /// is 30 s by default.
        package var catchUpIndex: LogIndex? {
            guard isCatchingUp, unansweredHeartbeats < 300 else { return nil }
            return mode == .replicate ? match : next.previous
        }

        /// Whether the leader may not send entries now.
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

        mutating func becomeProbe() {
            var next = match.next
            // Continue after the snapshot, which has probably arrived.
            if case .snapshot(let pending) = mode { next = max(next, pending.next) }
            enter(.probe, next: next)
            sentCommit = min(sentCommit, next.previous)
        }

        mutating func becomeReplicate() { enter(.replicate, next: match.next) }

        mutating func becomeSnapshot(at index: LogIndex) {
            enter(.snapshot(index), next: index.next)
            sentCommit = index
            isCatchingUp = true
        }

        /// Records that an append with `count` entries of `bytes` bytes was sent. `last` is the end of the leader's log.
        @inline(__always)
        mutating func sent(_ count: Int, bytes: Int, last: LogIndex) {
            switch mode {
            case .replicate:
                if count > 0 {
                    next += count
                    inflights.add(last: next.previous, bytes: bytes)
                }
                isWaiting = inflights.isFull
            case .probe:
                isWaiting = next <= last
            case .snapshot: preconditionFailure("Raft-P1: sent entries to a follower that waits for a snapshot")
            }
        }

        /// Records that the follower has everything up to `index`. False if that was known already.
        @inline(__always)
        mutating func acknowledge(_ index: LogIndex) -> Bool {
            guard index > match else { return false }
            match = index
            next = max(next, index.next)
            isWaiting = false
            return true
        }

        /// Moves `next` back, because the follower has rejected the entries after `asked`. The logs can agree at `hint`
        /// at the latest. Returns false if the rejection is obsolete.
        mutating func backOff(asked: LogIndex, hint: LogIndex) -> Bool {
            if mode == .replicate {
                // The follower acknowledged `match` after it sent this.
                guard asked > match else { return false }
                becomeProbe()
                return true
            }
            // A probe asks about next - 1. Any other rejection answers an earlier probe.
            guard next.previous == asked else { return false }
            next = max(min(asked, hint.next), match.next)
            isWaiting = false
            sentCommit = min(sentCommit, next.previous)
            return true
        }

        /// Whether the follower can commit more when it learns this commit index.
        func canUse(commit: LogIndex) -> Bool { commit > sentCommit && sentCommit < next.previous }
    }
}
