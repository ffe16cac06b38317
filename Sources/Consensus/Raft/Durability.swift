// Durability.swift: what has to be on disk before other members can hear about it.
//
// Raft is only safe if a member never forgets a vote it has cast or an entry it has acknowledged, even after a crash
// (thesis 3.8). So both go into the write-ahead log (WAL) first. But an fsync takes a hundred microseconds or more, and
// a leader shouldn't sit idle for that long. We therefore make writing and sending separate effects (requests to the
// caller), number each write with a ticket, and defer only the messages that depend on a write:
//
//     .persist(write)                 append this to the WAL, and step `.durable(ticket)` after the fsync
//     .send(message)                  can go out right away, while the disk is still busy
//     .sendDeferred(message, after:)  deferred until the write with that ticket is durable
//
//     writes      1 ------- 2 ------- 3 ------->     in order: if a write is durable, all earlier ones are too
//     deferred         |after 1   |after 2, after 2
//
// One fsync can cover any number of writes (group commit). A crash may lose the last few writes, but the messages
// waiting on them are lost too, so no other member has relied on them being on this disk.
//
//     message               sent       reason
//     MsgApp, MsgHeartbeat  at once    any quorum of copies will do, with or without the leader's own
//     MsgAppResp            deferred   the leader commits entries based on this acknowledgment
//     MsgVoteResp           deferred   a member that forgot its vote could vote twice
//     MsgVote               deferred   a restarted candidate could reuse the votes (`startElection`)
//     MsgPreVote and reply  at once    not binding, since a real election follows
//     MsgHeartbeatResp      at once    confirms that the follower knows no later term, but acknowledges no entries
//
// IN ETCD    raft.go in the raft library: msgsAfterAppend.
// READ NEXT  Elections.swift, or StorageThreads/LogThread.swift to follow a put to the disk

import Bytes
package import Identifiers
package import RaftMessages
import Trace

extension Raft {
    /// The sequence number of a WAL write.
    package struct Ticket: RawRepresentable, Hashable, Comparable, Sendable {
        package var rawValue: UInt64
        package init(rawValue: UInt64) { self.rawValue = rawValue }
        /// The ticket that comes before the first write.
        package static var zero: Ticket { Ticket(rawValue: 0) }
        package var next: Ticket { Ticket(rawValue: rawValue + 1) }
        package static func < (left: Ticket, right: Ticket) -> Bool { left.rawValue < right.rawValue }
    }

    /// The data that one `persist` effect appends to the WAL.
    package struct Write: Hashable, Sendable {
        /// Step `.durable` with this ticket after the fsync. A write that needs no fsync reuses the previous ticket.
        package var ticket: Ticket
        /// The term, vote and commit index, or nil if none of them has changed.
        package var hardState: HardState?
        /// A snapshot that replaces the Raft log. Write it before the entries.
        package var snapshot: Snapshot?
        /// Entries to append. They replace any existing entries at or after the first one's index.
        package var entries: [Entry] = []
        /// Whether the write needs an fsync. It doesn't if only the commit index has changed.
        package var mustSync: Bool
    }

    /// Tracks the writes that are waiting for an fsync, so we can tell how much of the log is durable when one
    /// completes. This takes three integers per write, and there are rarely more than two writes in flight.
    package struct Writes: Sendable {
        /// Oldest first. The log will be durable through `last` once the write completes, and `issuedAt` is in ticks.
        private var inProgress: [(ticket: Ticket, last: LogIndex, issuedAt: Int)] = []
        /// The last ticket that was issued.
        package private(set) var issued = Ticket.zero
        /// Ticks since this member started.
        private var now = 0

        package init() {}

        package var isIdle: Bool { inProgress.isEmpty }
        /// How many ticks the oldest write has been in flight, or 0 if there isn't one.
        package var age: Int { inProgress.isEmpty ? 0 : now - inProgress[0].issuedAt }

        mutating func tick() { now += 1 }

        /// Registers a write that will make the log durable through `last`, and returns its ticket.
        package mutating func issue(last: LogIndex) -> Ticket {
            issued = issued.next
            inProgress.append((issued, last, now))
            return issued
        }

        /// Records that the entries from `index` on are being replaced, so writes in flight no longer cover them.
        package mutating func truncate(from index: LogIndex) {
            // Suppose a write of entries 5 to 7 is in flight when a new leader overwrites 6 and 7. When that write
            // completes, the disk holds the old 6 and 7, so the log we have now is only durable through 5.
            for offset in inProgress.indices where inProgress[offset].last >= index {
                inProgress[offset].last = index.previous
            }
        }

        /// Completes every write up to `ticket`. Returns the highest index they made durable, or zero if there's none.
        package mutating func finish(through ticket: Ticket) -> LogIndex {
            precondition(ticket <= issued, "Raft-D1: write \(ticket.rawValue) is durable, but was never issued")
            var last = LogIndex.zero
            var count = 0
            while count < inProgress.count, inProgress[count].ticket <= ticket {
                last = max(last, inProgress[count].last)
                count += 1
            }
            inProgress.removeFirst(count)
            return last
        }
    }

    // MARK: - The end of every step

    /// Ends a step by turning the changes it made into effects, then checking the invariants.
    mutating func finish(into output: inout Output) {
        if hasUnwritten { writeChanges(into: &output) }
        if log.committed > log.applying { emitApplyEffect(into: &output) }
        if !rejectedReads.isEmpty {
            for context in rejectedReads { output.effects.append(.rejectRead(context: context)) }
            rejectedReads.removeAll()
        }
        if leadership != announced {
            announced = leadership
            output.effects.append(.leadership(leadership))
        }
        checkStep()
    }

    /// Whether the hard state or the log has changed since the last write.
    var hasUnwritten: Bool {
        @inline(__always) get {
            !unwritten.isEmpty || log.committed != persisted.commit || term != persisted.term || vote != persisted.vote
        }
    }

    /// Issues a single WAL write containing everything that has changed since the previous one.
    mutating func writeChanges(into output: inout Output) {
        let termOrVoteChanged = term != persisted.term || vote != persisted.vote

        // A snapshot from the leader reserves the next ticket when it arrives. If that ticket hasn't been issued yet,
        // this is its write. Later writes leave it out, even if it's still being restored.
        var snapshot: Snapshot?
        if let restoring, restoring.ticket > writes.issued { snapshot = restoring.snapshot }

        // Other members will rely on our term, vote and log, so changes to those need an fsync and a new ticket for
        // messages to wait on. The commit index doesn't, although losing it isn't harmless: it decides which membership
        // changes are in effect. But no fsync could save it from a torn write, so a restart makes up for that instead
        // (`impliedCommit` in Safety.swift), and the next leader reports the rest.
        let mustSync = termOrVoteChanged || !unwritten.isEmpty || snapshot != nil
        let ticket = mustSync ? writes.issue(last: log.last.index) : writes.issued
        var write = Write(ticket: ticket, snapshot: snapshot, mustSync: mustSync)
        swap(&write.entries, &unwritten)
        if termOrVoteChanged || log.committed != persisted.commit {
            persisted = HardState(term: term, vote: vote, commit: log.committed)
            write.hardState = hardState
        }
        trace.emit(writeIssued(write))
        output.effects.append(.persist(write))
    }

    /// Emits an `.apply` effect for newly committed entries, keeping the caller's backlog within `maxApplyingBytes`.
    private mutating func emitApplyEffect(into output: inout Output) {
        // Entries that come after a snapshot can't be applied until the state machine has restored it.
        guard restoring == nil else { return }

        // We can go all the way to the commit index, even if our own disk hasn't caught up. Committed entries are on a
        // quorum of disks, so they can't be lost.
        let end = log.committed
        guard applyingBytes < options.maxApplyingBytes else { return }
        let from = log.applying.next
        var through = log.applying
        while through < end {
            let size = log.size(at: through.next) + Raft.entryOverhead

            // Always take the first entry, or one that's larger than the limit would never be applied. Whatever doesn't
            // fit is picked up by a later step, once the state machine has made room.
            if through >= from, applyingBytes + size > options.maxApplyingBytes { break }
            applyingBytes += size
            through = through.next
        }
        log.markApplying(through: through)
        trace.emit(ApplyIssued(first: from, last: through))
        output.effects.append(.apply(from: from, through: through))
    }

    // MARK: - A write is durable

    /// Records that every write up to `ticket` has been fsynced, and resumes whatever was waiting for that.
    mutating func becameDurable(_ ticket: Ticket, into output: inout Output) {
        log.markDurable(through: writes.finish(through: ticket))
        trace.emit(WriteDurable(ticket: ticket.rawValue, index: log.durable))

        // A follower can restore the leader's snapshot now that it's durable. Any earlier, and a crash could have left
        // the state machine at a snapshot that the WAL knows nothing about.
        if let restoring, restoring.ticket <= ticket, restoring.index > log.applying {
            log.markApplying(through: restoring.index)
            output.effects.append(.restore(restoring.snapshot))
        }

        // A candidate can no longer forget that it voted for itself, so that vote now counts.
        if let own = candidateState.ownVoteAfter, own <= ticket {
            candidateState.ownVoteAfter = nil
            countVote(from: id, granted: true, into: &output)
        }

        // A leader writes entries to its own disk in parallel with replicating them (thesis 10.2.1). That's safe
        // because it treats its disk like one more follower: its copy only counts toward a quorum from here on.
        if role == .leader, tracker.contains(id) {
            tracker[id].isActive = true
            acknowledge(id, through: log.durable, into: &output)
        }
    }
}
