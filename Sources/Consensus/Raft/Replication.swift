// Replication.swift: how the leader replicates its Raft log to the followers (paper, 5.3).
//
// A follower's log can be missing entries, or hold uncommitted ones left over from an earlier leader. The leader's job
// is to find the last entry on which their logs agree and make everything after it match its own log.
//
// It doesn't have to compare whole logs, thanks to the Log Matching Property: if two logs have an entry with the same
// index and term, they're identical up to that entry. So each append (AppendEntries in the paper) carries the index and
// term of the entry just before the new ones. A follower that doesn't have that entry rejects the append, and the
// leader retries from further back. In this example, each number is an entry's term:
//
//     leader     1 1 1 4 4 5 5 6 6 6          "after entry 9 of term 6: entry 10"
//     follower   1 1 1 4                      "rejected; my log ends with entry 4 of term 4"      <- the hint
//     leader                                  "after entry 4 of term 4: entries 5...10"
//     follower   1 1 1 4 4 5 5 6 6 6          "acknowledged up to 10"
//
// An entry is committed once a quorum has it on disk and the commit rule in Safety.swift allows it. Every future leader
// will then have the entry (Elections.swift), so it's safe to apply it and reply to the client.
//
// The leader tracks two indexes per follower: `match`, the last entry known to be replicated there, and `next`, the
// next one to send. It probes with one append at a time until it finds where the logs agree, then switches to replicate
// mode and pipelines appends, up to a limit called the in-flight window (Progress.swift).
//
// When nothing goes wrong, an entry passes through `sendAppend`, the follower's `receiveAppend`, and then the leader's
// `receiveAppendResponse`, `acknowledge` and `advanceCommit`. Read those first.
//
// IN ETCD    raft.go in the raft library: maybeSendAppend, handleAppendEntries, stepLeader.
// READ NEXT  Safety.swift

import Bytes
import Identifiers
import RaftMessages
import Trace

extension Raft {
    // MARK: - The leader sends

    /// Sends each follower its next batch of entries, or just the commit index if there are none to send. Skips
    /// followers that flow control has paused.
    mutating func broadcastAppends(into output: inout Output) {
        for follower in tracker.members where follower != id {
            sendAppend(to: follower, evenIfEmpty: true, into: &output)
        }
    }

    /// Sends a follower one append, or a snapshot if it's too far behind. An append with no entries is only sent if
    /// `evenIfEmpty` is set. Returns false if nothing was sent.
    @discardableResult
    mutating func sendAppend(to follower: MemberID, evenIfEmpty: Bool, into output: inout Output) -> Bool {
        guard !tracker[follower].isPaused else { return false }

        // The follower needs the previous entry's term to check that the logs match. If the leader no longer knows that
        // term, it has compacted entries the follower needs and must send a snapshot instead (paper, section 7).
        let next = tracker[follower].next
        guard let previousTerm = log.term(at: next.previous) else { return sendSnapshot(to: follower, into: &output) }
        let batch = nextBatch(for: follower)
        guard evenIfEmpty || !batch.entries.isEmpty else { return false }

        // Record the append for flow control and send it. It also carries the commit index, which tells the follower
        // which entries it can apply.
        let commit = log.committed
        tracker[follower].sent(batch.entries.count, bytes: batch.bytes, last: log.last.index)
        tracker[follower].sentCommit = commit
        trace.emit(progressChanged(follower))
        send(.app, to: follower, into: &output) {
            $0.index = next.previous
            $0.logTerm = previousTerm
            $0.commit = commit
            $0.entries = batch.entries
        }
        return true
    }

    /// Picks the entries for a follower's next append.
    private func nextBatch(for follower: MemberID) -> LatestBatch {
        // With a full in-flight window, the leader can only send an empty append, which `retryAppend` triggers. If the
        // earlier appends were lost, the follower will reject this one and the leader will go back to probing.
        if tracker[follower].inflights.isFull { return LatestBatch() }

        let next = tracker[follower].next
        let isProbe = tracker[follower].mode == .probe
        let batch = isProbe ? probe(from: next) : entries(from: next, limit: options.maxMessageBytes)

        // The entries that add the cluster's founders have to arrive together, whatever their size (Safety.swift).
        let end = next.previous + batch.entries.count
        let safeEnd = keepingBootstrapTogether(end)
        return safeEnd == end ? batch : LatestBatch(log.entries(from: next, through: safeEnd, limit: .max))
    }

    /// Returns the entries for a probe, which is empty if even the first one is too large.
    private func probe(from next: LogIndex) -> LatestBatch {
        // A probe may be rejected, and it's repeated every heartbeat interval while the follower answers heartbeats but
        // not the probe. We keep it small, or a slow link would spend its bandwidth on copies of the same megabyte.
        let batch = entries(from: next, limit: min(options.maxProbeBytes, options.maxMessageBytes))
        return batch.bytes <= options.maxProbeBytes ? batch : LatestBatch()
    }

    /// Returns as many entries from `next` on as fit in `limit` bytes. An oversized entry gets a batch to itself.
    private func entries(from next: LogIndex, limit: Int) -> LatestBatch {
        if next > log.last.index { return LatestBatch() }

        // An up-to-date follower needs exactly the batch the leader appended last, so share that array instead of
        // copying the entries out of the log for each follower.
        if leaderState.latest.entries.first?.index == next, leaderState.latest.bytes <= limit,
            leaderState.latest.entries.count == log.last.index - next + 1
        {
            return leaderState.latest
        }
        return LatestBatch(log.entries(from: next, through: log.last.index, limit: limit))
    }

    /// Sends every follower a heartbeat, which keeps it from starting an election (paper, 5.2). Heartbeats also carry
    /// the commit index and identify the newest ReadIndex round, if there is one (Reads.swift).
    mutating func broadcastHeartbeats(into output: inout Output) {
        let context = leaderState.reads.context
        for follower in tracker.members where follower != id {
            // Unlike an append, a heartbeat doesn't check that the logs match, so cap the commit index at `match`.
            // Beyond that, the follower may still have an old leader's entries, and it would wrongly commit those.
            let commit = min(tracker[follower].match, log.committed)
            tracker[follower].sentCommit = commit
            send(.heartbeat, to: follower, into: &output) {
                $0.commit = commit
                $0.context = context
            }
        }
    }

    // MARK: - A follower receives

    /// Appends the leader's entries and acknowledges them, or rejects the append if the follower lacks the entry that
    /// precedes them. The caller has already checked that the message comes from the current term's leader.
    mutating func receiveAppend(_ message: Message, into output: inout Output) {
        // The index that the follower will acknowledge.
        let end: LogIndex
        if message.index >= log.committed {
            // This is the consistency check (paper, 5.3). If the follower has the preceding entry, the logs match up to
            // that point: a term's only leader creates one entry per index, and every earlier append passed this same
            // check. If it doesn't, appending would leave a gap or build on entries the leader doesn't have.
            guard log.contains(Position(index: message.index, term: message.logTerm)) else {
                return rejectAppend(message, into: &output)
            }
            guard Raft.areConsecutive(message) else {
                return reportBad(message, "its entries are not consecutive", into: &output)
            }

            // Take the entries, which makes the logs match through `end`. Then adopt the leader's commit index, but
            // only up to `end`. Anything the follower has beyond that hasn't been checked and may yet be replaced.
            merge(message.entries)
            end = message.index + message.entries.count
            commit(through: min(message.commit, end))

            // A membership change proves that the previous one is committed, even if the leader has forgotten that.
            if message.entries.contains(where: \.isChange), let index = impliedCommit { commit(through: index) }
        } else {
            // The append starts among the follower's committed entries, typically because it was delayed or duplicated.
            // The follower ignores the contents and acknowledges its commit index. The leader can continue from there,
            // since it has every committed entry unless it's been deposed.
            end = log.committed
        }

        // The leader will count this acknowledgment toward a quorum, so the entries must survive a crash. `send` defers
        // the reply until they've been fsynced to the write-ahead log (Durability.swift).
        send(.appResp, to: message.from, into: &output) { $0.index = end }
    }

    /// Whether the entries follow `message.index` without gaps, with terms that never decrease or exceed the leader's.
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

    /// Adds the leader's entries to the follower's log, replacing any that conflict with them.
    private mutating func merge(_ entries: [Entry]) {
        // Skip the entries the follower already has. If that's all of them, leave the log alone: truncating it for a
        // delayed append could delete later entries that have already been acknowledged.
        guard let offset = firstToAppend(of: entries) else { return }

        // If the follower has an entry at this index, it's from a different term. The leader wins such a conflict, so
        // delete that entry and everything after it (paper, 5.3). None of them can be committed, or the leader would
        // have them too. They may still be on their way to disk, so also tell `writes`. Otherwise, finishing those
        // writes would make the replacements look durable.
        let from = entries[offset].index
        if from <= log.last.index {
            log.truncate(from: from)
            writes.truncate(from: from)
            trace.emit(EntriesTruncated(first: from, last: log.last.index, lastTerm: log.last.term))
        }
        append(entries, from: offset)
    }

    /// Rejects an append, with a hint that tells the leader where to retry.
    private mutating func rejectAppend(_ message: Message, into output: inout Output) {
        // The hint is an optimization. Basic Raft backs up one entry per round trip, but we can rule out many at once.
        // Terms never decrease along a log, so the leader's entries up to `message.index` have no term higher than
        // `message.logTerm`. The follower skips any of its own that do, and reports the last entry that could match.
        let hint = log.agreement(notAfter: min(message.index, log.last.index), termAtMost: message.logTerm)
        send(.appResp, to: message.from, into: &output) {
            $0.reject = true
            $0.index = message.index
            $0.rejectHint = hint.index
            $0.logTerm = hint.term
        }
    }

    /// Adopts the commit index in the leader's heartbeat and replies.
    mutating func receiveHeartbeat(_ message: Message, into output: inout Output) {
        // The leader caps this commit index at what the follower has acknowledged, so it's safe to adopt as it is.
        guard message.commit <= log.last.index else { return reportLostEntries(message, into: &output) }
        commit(through: message.commit)

        // Echo the context so the leader can count this reply toward its ReadIndex round. Unlike in etcd, the follower
        // can also report its commit index, which tells a removed leader whether the follower knows about the removal.
        let context = message.context
        let committed = options.preventsElectionDeadlocks ? log.committed : .zero
        send(.heartbeatResp, to: message.from, into: &output) {
            $0.context = context
            $0.commit = committed
        }
    }

    /// Raises an alarm about a heartbeat whose commit index is past the end of this follower's log. Either fsynced
    /// entries are gone, or a second server with the same ID has acknowledged them. Raft's safety depends on neither
    /// happening, so an operator has to step in.
    private func reportLostEntries(_ heartbeat: Message, into output: inout Output) {
        output.effects.append(
            .alarm(.logLost(committedElsewhere: heartbeat.commit, last: log.last.index, leader: heartbeat.from)))
    }

    /// Advances the commit index to `index`, and never moves it backward. The only other thing that advances it is a
    /// snapshot replacing the log.
    mutating func commit(through index: LogIndex) {
        guard index > log.committed else { return }
        log.commit(through: index)
        trace.emit(CommitAdvanced(commit: index, term: term))
    }

    // MARK: - The leader receives

    /// Handles a follower's reply to an append or a snapshot. Even a rejection shows that the follower is alive.
    mutating func receiveAppendResponse(_ reply: Message, into output: inout Output) {
        let follower = reply.from
        guard role == .leader, tracker.contains(follower) else { return }
        tracker[follower].isActive = true
        if reply.reject {
            backOff(follower, reply, into: &output)
        } else if reply.index <= log.last.index {
            acknowledge(follower, through: reply.index, into: &output)
        } else {
            // A correct follower only does this to a leader that's been deposed (`learnCommit` in Elections.swift).
            reportBad(reply, "it acknowledges \(reply.index), the log ends at \(log.last.index)", into: &output)
        }
    }

    /// Handles a rejected append by moving the follower's `next` back and probing from there.
    private mutating func backOff(_ follower: MemberID, _ reply: Message, into output: inout Output) {
        // The hint is the follower's last entry that could match. None of its earlier entries has a higher term than
        // the hint's, so the leader skips any of its own that do (`Log.agreement` has an example). Followers running
        // etcd before 3.5 send their last index but no term, so for them the leader goes by the index alone.
        let last = min(reply.rejectHint, log.last.index)
        let hint = reply.logTerm > .zero ? log.agreement(notAfter: last, termAtMost: reply.logTerm).index : last

        // Move `next` back and retry, unless the rejection is stale. This repeats until the follower accepts a probe,
        // or the leader backs into compacted entries and sends a snapshot.
        guard tracker[follower].backOff(rejected: reply.index, hint: hint) else { return }
        trace.emit(progressChanged(follower))
        sendAppend(to: follower, evenIfEmpty: true, into: &output)
    }

    /// Records that a member has every entry through `index` on disk, commits whatever it now can, and sends the member
    /// its next entries. The leader also calls this for itself when its own fsync completes.
    mutating func acknowledge(_ member: MemberID, through index: LogIndex, into output: inout Output) {
        // Advance `match`. Replies can be duplicated or reordered, so ignore any that don't move it forward. The
        // exception is a probe reply that confirms the existing `match`, since that lets the leader stop probing.
        let isNew = tracker[member].acknowledge(index)
        let endsProbe = tracker[member].match == index && tracker[member].mode == .probe
        guard isNew || endsProbe else { return }
        resume(member, through: index)
        trace.emit(progressChanged(member))

        // This acknowledgment may complete a quorum, unless `index` is already committed.
        let hasCommitted = index > log.committed && advanceCommit(into: &output)
        guard member != id else { return }

        // If the commit index advanced, `advanceCommit` has broadcast it. If not, this follower may still have missed
        // an earlier advance, for example while it was paused. Tell it now rather than at the next heartbeat.
        if !hasCommitted, tracker[member].canBumpCommit(to: log.committed) {
            sendAppend(to: member, evenIfEmpty: true, into: &output)
        }

        // There may be room in the in-flight window now, so keep sending until it's full or the entries run out.
        while sendAppend(to: member, evenIfEmpty: false, into: &output) {}
        noteBacklog(of: member)

        // If leadership is being transferred to this follower and it has caught up, its log is now recent enough to win
        // an election. Tell it to start one right away (thesis 3.10, LeadershipTransfer.swift).
        if member == leaderState.transferee, tracker[member].match == log.last.index {
            send(.timeoutNow, to: member, into: &output)
        }
    }

    /// Tracks whether a follower that has just made progress is catching up, so that log compaction can spare the
    /// entries it needs (`catchUpIndex`). Catching up starts when the leader has to hold entries back, or has more than
    /// `maxMessageBytes` in flight. It ends when the follower has every committed entry.
    private mutating func noteBacklog(of follower: MemberID) {
        let hasUnsentEntries = tracker[follower].next <= log.last.index
        if tracker[follower].match >= log.committed {
            tracker[follower].isCatchingUp = false
        } else if hasUnsentEntries || tracker[follower].inflights.bytes > options.maxMessageBytes {
            tracker[follower].isCatchingUp = true
        }
    }

    /// Updates flow control after an acknowledgment has shown where the logs agree, so the leader can start or continue
    /// pipelining appends.
    private mutating func resume(_ member: MemberID, through index: LogIndex) {
        switch tracker[member].mode {
        case .probe: tracker[member].becomeReplicate()
        case .replicate: tracker[member].inflights.free(through: index)
        case .snapshot:
            // It doesn't matter which snapshot the follower restored. As long as the leader still has the next entry it
            // needs, replication can continue from the log.
            if tracker[member].match.next >= log.first { tracker[member].becomeReplicate() }
        }
    }

    /// Commits the entries a quorum has acknowledged and tells the followers. Returns false if there are no new ones.
    @discardableResult
    mutating func advanceCommit(into output: inout Output) -> Bool {
        // Find the last entry that a quorum has on disk. It only counts if it's from the leader's own term, because a
        // future leader can overwrite an older entry even after it has reached a quorum (paper, 5.4.2 and Figure 8).
        guard let index = committableIndex() else { return false }

        // If the followers have just overtaken the leader's disk, note how long they took. HangingDisk.swift uses that
        // to tell whether this disk is stuck or all the disks are slow.
        if index > log.durable, log.committed <= log.durable { leaderState.ticksUntilOthersCommitted = writes.age }

        // Commit, and start on any reads that were waiting for the term's first commit (thesis 6.4). Then broadcast the
        // new commit index. Each member hands the entries to its caller in an `.apply` effect (Durability.swift).
        commit(through: index)
        beginRoundIfDue(into: &output)
        broadcastAppends(into: &output)
        return true
    }

    /// Handles a follower's reply to a heartbeat. This is also what restarts replication after an append is lost.
    mutating func receiveHeartbeatResponse(_ reply: Message, into output: inout Output) {
        let follower = reply.from
        guard role == .leader, tracker.contains(follower) else { return }
        tracker[follower].isActive = true

        // A leader that's been removed from the cluster keeps leading until a voter knows the removal is committed.
        // Otherwise the remaining members might still need its vote to elect a successor (ConfigurationEntries.swift).
        if wasRemoved { noteRemovalKnown(by: tracker[follower], committed: reply.commit) }

        // Heartbeats double as the retry timer for lost appends. But reads can add hundreds of heartbeats per second,
        // and those mustn't speed up the retries. So a reply that belongs to a ReadIndex round only triggers one if a
        // regular heartbeat has gone out since the last retry.
        if reply.context.isEmpty || tracker[follower].unansweredHeartbeats > 0 {
            retryAppend(to: follower, into: &output)
        }

        // The reply also shows that the follower still accepts this leader, which linearizable reads may be waiting to
        // hear (Reads.swift).
        confirmReads(by: follower, context: reply.context, into: &output)
    }

    /// Stops waiting for a follower to answer earlier appends, which may have been lost. Sends another if the follower
    /// is behind or still being probed, and the reply will tell the leader where to continue.
    private mutating func retryAppend(to follower: MemberID, into output: inout Output) {
        tracker[follower].unansweredHeartbeats = 0
        tracker[follower].isWaiting = false
        if tracker[follower].match < log.last.index || tracker[follower].mode == .probe {
            sendAppend(to: follower, evenIfEmpty: true, into: &output)
        }
    }

    /// Handles a report that messages to a follower were probably lost. If the leader was pipelining, it goes back to
    /// probing, since the follower would reject every append after the gap.
    mutating func unreachable(_ follower: MemberID) {
        guard role == .leader, tracker.contains(follower) else { return }
        guard tracker[follower].mode == .replicate else { return }
        tracker[follower].becomeProbe()
        trace.emit(progressChanged(follower))
    }
}
