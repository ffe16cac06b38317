// Replication.swift: the leader makes all logs equal to its own.
//
// The leader sends entries together with the index and the term of the entry just before them. If the follower has an
// entry with the same index and term, both logs are equal up to there. This is LOG MATCHING (paper, 5.3): a term has
// one leader, which creates one entry per index, and the followers made the same comparison for all earlier entries.
// The follower can then append the new ones. If it has entries with other terms at their indexes, these CONFLICT, and
// it first deletes them and everything after them.
//
// If the entry before the new ones is missing or different, the follower rejects the message, and the leader tries an
// earlier position. In this example, each number is the term of an entry:
//
//     leader     1 1 1 4 4 5 5 6 6 6          "after entry 9 of term 6: entry 10"
//     follower   1 1 1 4                      "rejected; my log ends with entry 4 of term 4"      <- the hint
//     leader                                  "after entry 4 of term 4: entries 5...10"
//     follower   1 1 1 4 4 5 5 6 6 6          "acknowledged up to 10"
//
// A HINT SAVES ROUND TRIPS. The paper moves back one entry at a time. Here both sides skip whole terms
// (`Log.agreement`): the rejection names the last entry at which the follower's log could agree, and its term.
//
// AN ENTRY IS COMMITTED when a majority has it on disk and the rule in Safety.swift allows it. From then on, every new
// leader has the entry (Elections.swift), so it cannot be lost with the old one. Only then is it applied, and the
// client gets a reply. Followers learn the commit index with the next append or heartbeat.
//
// IN ETCD    raft.go in the library raft: maybeSendAppend, handleAppendEntries, stepLeader.
// READ NEXT  Safety.swift

import Bytes
import Identifiers
import RaftMessages
import Trace

extension Raft {
    // MARK: - The leader sends

    /// Sends each follower the entries that it lacks, or at least the commit index. Paused followers receive nothing.
    mutating func broadcastAppends(into output: inout Output) {
        for position in tracker.progress.indices where tracker.progress[position].member != id {
            sendAppend(to: position, evenIfEmpty: true, into: &output)
        }
    }

    /// Sends the next entries to one follower. False if nothing was sent.
    @discardableResult
    mutating func sendAppend(to position: Int, evenIfEmpty: Bool, into output: inout Output) -> Bool {
        guard !tracker.progress[position].isPaused else { return false }
        let next = tracker.progress[position].next
        guard let previousTerm = log.term(at: next.previous) else { return sendSnapshot(to: position, into: &output) }
        let batch = nextBatch(for: position)
        guard evenIfEmpty || !batch.entries.isEmpty else { return false }
        let commit = log.committed
        tracker.progress[position].sent(batch.entries.count, bytes: batch.bytes, last: log.last.index)
        tracker.progress[position].sentCommit = commit
        trace.emit(progressChanged(position))
        send(.app, to: tracker.progress[position].member, into: &output) {
            $0.index = next.previous
            $0.logTerm = previousTerm
            $0.commit = commit
            $0.entries = batch.entries
        }
        return true
    }

    /// Picks the entries for a follower's next append.
    private func nextBatch(for position: Int) -> LatestBatch {
        let next = tracker.progress[position].next
        if tracker.progress[position].mode == .probe {
            // A probe may be rejected, and it's repeated with every heartbeat until the reply arrives. We keep it
            // small, or a slow link would spend its bandwidth on copies of the same megabyte.
            let batch = entries(from: next, limit: min(options.maxProbeBytes, options.maxMessageBytes))
            return batch.bytes <= options.maxProbeBytes ? batch : LatestBatch()
        }

        // With a full in-flight window, the append is empty. The follower will reject it if earlier ones were lost.
        if tracker.progress[position].inflights.isFull { return LatestBatch() }
        return entries(from: next, limit: options.maxMessageBytes)
    }

    /// Returns as many entries from `next` on as fit in `limit` bytes. An oversized entry gets a batch to itself.
    private func entries(from next: LogIndex, limit: Int) -> LatestBatch {
        if next > log.last.index { return LatestBatch() }
        // A follower that is up to date needs exactly the entries that were appended last, so share their array.
        if latest.entries.first?.index == next, latest.bytes <= limit,
            latest.entries.count == log.last.index - next + 1
        {
            return latest
        }
        let entries = log.entries(from: next, through: log.last.index, limit: limit)
        return LatestBatch(entries: entries, bytes: entries.reduce(0) { $0 + $1.data.count })
    }

    mutating func broadcastHeartbeats(into output: inout Output) {
        let context = reads.context
        for position in tracker.progress.indices where tracker.progress[position].member != id {
            // After `match`, the follower's log may differ from the leader's, so it must not commit more.
            let commit = min(tracker.progress[position].match, log.committed)
            tracker.progress[position].sentCommit = commit
            send(.heartbeat, to: tracker.progress[position].member, into: &output) {
                $0.commit = commit
                $0.context = context
            }
        }
    }

    // MARK: - A follower receives

    /// Appends the leader's entries and acknowledges them, or rejects them if this log lacks the entry before them.
    mutating func receiveAppend(_ message: Message, into output: inout Output) {
        var end = log.committed
        // An append that begins before the commit index is late or repeated. Committed entries need no comparison, so
        // the reply acknowledges them, and the leader continues after them.
        if message.index >= end {
            guard log.contains(Position(index: message.index, term: message.logTerm)) else {
                return rejectAppend(message, into: &output)
            }
            guard Raft.areConsecutive(message) else {
                return reportBad(message, "its entries are not consecutive", into: &output)
            }
            merge(message.entries)
            end = message.index + message.entries.count
            commit(through: min(message.commit, end))
        }
        send(.appResp, to: message.from, into: &output) { [end] in $0.index = end }
    }

    /// Whether the entries continue the log at the message's position.
    private static func areConsecutive(_ message: Message) -> Bool {
        var index = message.index
        var term = message.logTerm
        for entry in message.entries {
            guard entry.index == index.next, entry.term >= term, entry.term <= message.term else { return false }
            index = entry.index
            term = entry.term
        }
        return true
    }

    /// Appends the entries that this log lacks, after deleting the entries that conflict with them.
    private mutating func merge(_ entries: [Entry]) {
        guard let position = firstToAppend(of: entries) else { return }
        let from = entries[position].index
        if from <= log.last.index {
            log.truncate(from: from)
            writes.truncate(from: from)
            trace.emit(EntriesTruncated(first: from, last: log.last.index, lastTerm: log.last.term))
        }
        append(entries, from: position)
    }

    /// Rejects an append, with a hint where the two logs may agree.
    private mutating func rejectAppend(_ message: Message, into output: inout Output) {
        let hint = log.agreement(notAfter: min(message.index, log.last.index), termAtMost: message.logTerm)
        send(.appResp, to: message.from, into: &output) {
            $0.reject = true
            $0.index = message.index
            $0.rejectHint = hint.index
            $0.logTerm = hint.term
        }
    }

    /// Adopts the leader's commit index, and replies.
    mutating func receiveHeartbeat(_ message: Message, into output: inout Output) {
        if message.commit > log.last.index {
            // The leader only sends a commit index that this member has acknowledged.
            output.effects.append(
                .alarm(.logLost(committedElsewhere: message.commit, last: log.last.index, leader: message.from)))
            return
        }
        commit(through: message.commit)
        let context = message.context
        let committed = options.preventsElectionDeadlocks ? log.committed : .zero
        send(.heartbeatResp, to: message.from, into: &output) {
            $0.context = context
            $0.commit = committed
        }
    }

    /// Advances the commit index; an earlier index changes nothing. Only a snapshot that replaces the log advances it
    /// without this function.
    mutating func commit(through index: LogIndex) {
        guard index > log.committed else { return }
        log.commit(through: index)
        trace.emit(CommitAdvanced(commit: index, term: term))
    }

    // MARK: - The leader receives

    mutating func receiveAppendResponse(_ reply: Message, into output: inout Output) {
        guard role == .leader, let position = tracker.position(of: reply.from) else { return }
        tracker.progress[position].isActive = true
        if reply.reject {
            backOff(position, reply, into: &output)
        } else if reply.index <= log.last.index {
            acknowledge(position, through: reply.index, into: &output)
        } else {
            reportBad(reply, "it acknowledges \(reply.index), the log ends at \(log.last.index)", into: &output)
        }
    }

    /// Handles a rejected append: sends the follower earlier entries, beginning where its hint points.
    private mutating func backOff(_ position: Int, _ reply: Message, into output: inout Output) {
        // Versions of etcd before 3.5 send no term, only the end of their log.
        let last = min(reply.rejectHint, log.last.index)
        let hint = reply.logTerm > .zero ? log.agreement(notAfter: last, termAtMost: reply.logTerm).index : last
        guard tracker.progress[position].backOff(asked: reply.index, hint: hint) else { return }
        trace.emit(progressChanged(position))
        sendAppend(to: position, evenIfEmpty: true, into: &output)
    }

    /// Records that a member has everything up to `index` on its disk, commits what a quorum now has, and sends that
    /// member its next entries. The leader also calls this for its own disk.
    mutating func acknowledge(_ position: Int, through index: LogIndex, into output: inout Output) {
        let member = tracker.progress[position].member
        let isNew = tracker.progress[position].acknowledge(index)
        // The reply to a probe may confirm the known `match`. Then the leader can stop probing.
        let endsProbe = tracker.progress[position].match == index && tracker.progress[position].mode == .probe
        guard isNew || endsProbe else { return }
        resume(position, through: index)
        trace.emit(progressChanged(position))
        // An entry that is committed already cannot advance the commit index.
        let hasCommitted = index > log.committed && advanceCommit(into: &output)
        guard member != id else { return }
        if !hasCommitted, tracker.progress[position].canUse(commit: log.committed) {
            sendAppend(to: position, evenIfEmpty: true, into: &output)
        }
        // The acknowledgement has freed capacity for more messages in flight.
        while sendAppend(to: position, evenIfEmpty: false, into: &output) {}
        noteBacklog(of: position)
        if member == transferee, tracker.progress[position].match == log.last.index {
            send(.timeoutNow, to: member, into: &output)
        }
    }

    /// Tracks whether a follower that has just made progress is catching up. That starts when it lacks more than a
    /// message can carry or the in-flight window allows, and ends when it has every committed entry.
    private mutating func noteBacklog(of position: Int) {
        let hasUnsentEntries = tracker.progress[position].next <= log.last.index
        if tracker.progress[position].match >= log.committed {
            tracker.progress[position].isCatchingUp = false
        } else if hasUnsentEntries || tracker.progress[position].inflights.bytes > options.maxMessageBytes {
            tracker.progress[position].isCatchingUp = true
        }
    }

    /// Lets the leader send more entries without waiting, because an acknowledgement has shown where the logs agree.
    private mutating func resume(_ position: Int, through index: LogIndex) {
        switch tracker.progress[position].mode {
        case .probe: tracker.progress[position].becomeReplicate()
        case .replicate: tracker.progress[position].inflights.free(through: index)
        case .snapshot:
            // The leader still has the next entry that the follower needs, whichever snapshot the follower restored.
            if tracker.progress[position].match.next >= log.first { tracker.progress[position].becomeReplicate() }
        }
    }

    /// Commits the entries that a quorum has acknowledged, and informs the followers. Reads may have waited for the
    /// first commit of this term. False if nothing new is committed.
    @discardableResult
    mutating func advanceCommit(into output: inout Output) -> Bool {
        guard let index = committableIndex() else { return false }
        // The others have just overtaken this leader's disk. HangingDisk.swift needs to know how long they took.
        if index > log.durable, log.committed <= log.durable { ticksUntilOthersCommitted = writes.age }
        commit(through: index)
        beginRoundIfDue(into: &output)
        broadcastAppends(into: &output)
        return true
    }

    mutating func receiveHeartbeatResponse(_ reply: Message, into output: inout Output) {
        guard role == .leader, let position = tracker.position(of: reply.from) else { return }
        tracker.progress[position].isActive = true
        if wasRemoved { noteRemovalKnown(by: tracker.progress[position], committed: reply.commit) }

        // Heartbeats double as the retry timer for lost appends. But reads can add hundreds of heartbeats per second,
        // and those mustn't make us retry any more often.
        if reply.context.isEmpty || tracker.progress[position].unansweredHeartbeats > 0 {
            retryAppend(to: position, into: &output)
        }
        confirmReads(by: reply.from, context: reply.context, into: &output)
    }

    /// Stops waiting for a follower to answer earlier appends, which may have been lost. If it's behind, or we don't
    /// know where our logs agree, sends another one. The reply will tell us where to continue.
    private mutating func retryAppend(to position: Int, into output: inout Output) {
        tracker.progress[position].unansweredHeartbeats = 0
        tracker.progress[position].isWaiting = false
        if tracker.progress[position].match < log.last.index || tracker.progress[position].mode == .probe {
            sendAppend(to: position, evenIfEmpty: true, into: &output)
        }
    }

    /// Returns to probing a follower's log, because the network has probably lost messages to it.
    mutating func unreachable(_ member: MemberID) {
        guard role == .leader, let position = tracker.position(of: member) else { return }
        guard tracker.progress[position].mode == .replicate else { return }
        tracker.progress[position].becomeProbe()
        trace.emit(progressChanged(position))
    }
}
