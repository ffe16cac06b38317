// Event.swift: every kind of event, as one enum.
//
// Made by MessageGenerator from the files in Protos; change those instead.

/// Everything that a member can report.
package enum Event: Hashable, Sendable {
    /// Events were dropped, because the writer thread could not keep up or a trace file could not be written.
    case gap(Gap)
    /// The member starts.
    case memberStarted(MemberStarted)
    /// The member shuts down in an orderly way.
    case memberStopped(MemberStopped)
    /// An experiment injects a fault into the member, or removes one.
    case faultInjected(FaultInjected)
    /// The member replies to a candidate (Raft, section 5.2).
    case voteDecided(VoteDecided)
    /// Raft starts with the state that it restored from disk.
    case raftStarted(RaftStarted)
    /// The member's role or term has changed.
    case roleChanged(RoleChanged)
    /// A follower has learned who leads the term, or no longer has a leader.
    case leaderKnown(LeaderKnown)
    /// The member has chosen a new random election timeout.
    case timeoutDrawn(TimeoutDrawn)
    /// The election timeout has passed without a message from a leader.
    case timeoutFired(TimeoutFired)
    /// A leader has not heard from a majority for an election timeout.
    case quorumLost(QuorumLost)
    /// The member ignores a request for its vote, because it has heard from a leader recently.
    case voteIgnored(VoteIgnored)
    /// A candidate counts a reply to its request for votes.
    case voteCounted(VoteCounted)
    /// Entries were appended to the log.
    case entriesAppended(EntriesAppended)
    /// A follower has removed entries that conflict with the leader's log.
    case entriesTruncated(EntriesTruncated)
    /// The commit index has advanced.
    case commitAdvanced(CommitAdvanced)
    /// Raft hands entries, its term and its vote to the log writer.
    case writeIssued(WriteIssued)
    /// The log writer reports that writes are durable.
    case writeDurable(WriteDurable)
    /// Raft hands committed entries to the state machine.
    case applyIssued(ApplyIssued)
    /// The state machine reports that it has applied entries.
    case entriesApplied(EntriesApplied)
    /// A leader has learned more about a follower, or has sent it entries.
    case progressChanged(ProgressChanged)
    /// Raft sends a message.
    case raftMessageSent(RaftMessageSent)
    /// Raft has received a message.
    case raftMessageReceived(RaftMessageReceived)
    /// Raft rejects a proposal: its entries are not appended to the log.
    case proposalRejected(ProposalRejected)
    /// A leader asks its followers to confirm that it still leads, so that reads can be served.
    case readRoundStarted(ReadRoundStarted)
    /// A majority has confirmed that the leader still led when the round began.
    case readRoundConfirmed(ReadRoundConfirmed)
    /// A read may proceed as soon as its member has applied the log up to an index.
    case readConfirmed(ReadConfirmed)
    /// A leadership transfer has started or ended.
    case transferChanged(TransferChanged)
    /// The leader is about to append a membership change to its log.
    case changeProposed(ChangeProposed)
    /// A membership change has taken effect on this member.
    case configurationChanged(ConfigurationChanged)
    /// A snapshot from the leader replaces the log.
    case snapshotRestored(SnapshotRestored)
    /// Entries at the beginning of the log were discarded, because a snapshot includes them.
    case logCompacted(LogCompacted)
    /// A message was written to a connection.
    case raftMessageTransmitted(RaftMessageTransmitted)
    /// Another member has published its name in the cluster.
    case memberNamed(MemberNamed)
    /// A leader's disk has not finished a write that the others committed long ago.
    case diskOverdue(DiskOverdue)
    /// The log writer has synced the log.
    case logSynced(LogSynced)
    /// A transaction of the database file is committed: its changed pages are being written, and the next one has
    /// started.
    case pagesIssued(PagesIssued)
    /// All pages of a transaction are on disk, the meta page included.
    case pagesDurable(PagesDurable)
    /// A snapshot of the state machine is durable, so earlier log entries are no longer needed.
    case snapshotStored(SnapshotStored)
    /// The store has read its keys from the database file.
    case storeRestored(StoreRestored)
    /// A key was written or deleted: one record in the bucket `key`.
    case revisionWritten(RevisionWritten)
    /// Keys were read at one revision.
    case rangeEvaluated(RangeEvaluated)
    /// A transaction has evaluated its comparisons.
    case txnDecided(TxnDecided)
    /// A hash of all keys was computed.
    case hashComputed(HashComputed)
    /// A compaction starts.
    case compactionScheduled(CompactionScheduled)
    /// The key index was compacted.
    case compactionIndexDone(CompactionIndexDone)
    /// Obsolete records were removed from the database file.
    case compactionStep(CompactionStep)
    /// The compaction has removed all obsolete records.
    case compactionDone(CompactionDone)
    /// A client has created a watcher.
    case watcherCreated(WatcherCreated)
    /// A watcher has ended.
    case watcherCancelled(WatcherCancelled)
    /// A watcher is sent changes.
    case watchEventsSent(WatchEventsSent)
    /// A watcher is sent a progress notification: it has received all changes up to a revision.
    case watchProgressSent(WatchProgressSent)
    /// The send queue of a watcher's stream is full.
    case watcherFellBehind(WatcherFellBehind)
    /// A watcher has received all changes that it missed, and is synced again.
    case watcherCaughtUp(WatcherCaughtUp)
    /// The client does not read from its watch stream, so nothing more is sent on it.
    case watchStreamBlocked(WatchStreamBlocked)
    /// The client reads from its watch stream again.
    case watchStreamDrained(WatchStreamDrained)
    /// An alarm was raised or cleared.
    case alarmChanged(AlarmChanged)
    /// A lease was granted.
    case leaseGranted(LeaseGranted)
    /// The leader has restarted the time of a lease.
    case leaseRenewed(LeaseRenewed)
    /// A lease has ended, because it has expired or because a client has revoked it.
    case leaseRevoked(LeaseRevoked)
    /// A transaction has evaluated one comparison.
    case comparisonEvaluated(ComparisonEvaluated)
    /// Users, roles or permissions have changed, or auth was enabled or disabled.
    case authChanged(AuthChanged)
    /// A client or another member has connected.
    case connectionOpened(ConnectionOpened)
    /// A connection has closed.
    case connectionClosed(ConnectionClosed)
    /// A client request has arrived completely.
    case requestReceived(RequestReceived)
    /// A request fails.
    case requestRejected(RequestRejected)
    /// The client has cancelled its request.
    case requestCancelled(RequestCancelled)
    /// The member proposes a request: a leader has appended it to its log, a follower has forwarded it to the leader.
    case requestProposed(RequestProposed)
    /// The state machine has applied one entry.
    case entryApplied(EntryApplied)
    /// A linearizable read waits until the member knows the current commit index.
    case readQueued(ReadQueued)
    /// The member asks for the current commit index on behalf of a batch of reads.
    case readIndexRequested(ReadIndexRequested)
    /// The member knows the commit index for a batch of reads.
    case readIndexKnown(ReadIndexKnown)
    /// The response to a request is ready.
    case requestCompleted(RequestCompleted)
    /// All responses of one turn of the event loop were written to their sockets.
    case responsesSent(ResponsesSent)

    /// The fields, for code that handles all events in the same way.
    package var payload: any EventPayload {
        switch self {
        case .gap(let payload): payload
        case .memberStarted(let payload): payload
        case .memberStopped(let payload): payload
        case .faultInjected(let payload): payload
        case .voteDecided(let payload): payload
        case .raftStarted(let payload): payload
        case .roleChanged(let payload): payload
        case .leaderKnown(let payload): payload
        case .timeoutDrawn(let payload): payload
        case .timeoutFired(let payload): payload
        case .quorumLost(let payload): payload
        case .voteIgnored(let payload): payload
        case .voteCounted(let payload): payload
        case .entriesAppended(let payload): payload
        case .entriesTruncated(let payload): payload
        case .commitAdvanced(let payload): payload
        case .writeIssued(let payload): payload
        case .writeDurable(let payload): payload
        case .applyIssued(let payload): payload
        case .entriesApplied(let payload): payload
        case .progressChanged(let payload): payload
        case .raftMessageSent(let payload): payload
        case .raftMessageReceived(let payload): payload
        case .proposalRejected(let payload): payload
        case .readRoundStarted(let payload): payload
        case .readRoundConfirmed(let payload): payload
        case .readConfirmed(let payload): payload
        case .transferChanged(let payload): payload
        case .changeProposed(let payload): payload
        case .configurationChanged(let payload): payload
        case .snapshotRestored(let payload): payload
        case .logCompacted(let payload): payload
        case .raftMessageTransmitted(let payload): payload
        case .memberNamed(let payload): payload
        case .diskOverdue(let payload): payload
        case .logSynced(let payload): payload
        case .pagesIssued(let payload): payload
        case .pagesDurable(let payload): payload
        case .snapshotStored(let payload): payload
        case .storeRestored(let payload): payload
        case .revisionWritten(let payload): payload
        case .rangeEvaluated(let payload): payload
        case .txnDecided(let payload): payload
        case .hashComputed(let payload): payload
        case .compactionScheduled(let payload): payload
        case .compactionIndexDone(let payload): payload
        case .compactionStep(let payload): payload
        case .compactionDone(let payload): payload
        case .watcherCreated(let payload): payload
        case .watcherCancelled(let payload): payload
        case .watchEventsSent(let payload): payload
        case .watchProgressSent(let payload): payload
        case .watcherFellBehind(let payload): payload
        case .watcherCaughtUp(let payload): payload
        case .watchStreamBlocked(let payload): payload
        case .watchStreamDrained(let payload): payload
        case .alarmChanged(let payload): payload
        case .leaseGranted(let payload): payload
        case .leaseRenewed(let payload): payload
        case .leaseRevoked(let payload): payload
        case .comparisonEvaluated(let payload): payload
        case .authChanged(let payload): payload
        case .connectionOpened(let payload): payload
        case .connectionClosed(let payload): payload
        case .requestReceived(let payload): payload
        case .requestRejected(let payload): payload
        case .requestCancelled(let payload): payload
        case .requestProposed(let payload): payload
        case .entryApplied(let payload): payload
        case .readQueued(let payload): payload
        case .readIndexRequested(let payload): payload
        case .readIndexKnown(let payload): payload
        case .requestCompleted(let payload): payload
        case .responsesSent(let payload): payload
        }
    }

    /// How to read each kind of event.
    package static let table = EventTable([
        EventRow(Event.gap),
        EventRow(Event.memberStarted),
        EventRow(Event.memberStopped),
        EventRow(Event.faultInjected),
        EventRow(Event.voteDecided),
        EventRow(Event.raftStarted),
        EventRow(Event.roleChanged),
        EventRow(Event.leaderKnown),
        EventRow(Event.timeoutDrawn),
        EventRow(Event.timeoutFired),
        EventRow(Event.quorumLost),
        EventRow(Event.voteIgnored),
        EventRow(Event.voteCounted),
        EventRow(Event.entriesAppended),
        EventRow(Event.entriesTruncated),
        EventRow(Event.commitAdvanced),
        EventRow(Event.writeIssued),
        EventRow(Event.writeDurable),
        EventRow(Event.applyIssued),
        EventRow(Event.entriesApplied),
        EventRow(Event.progressChanged),
        EventRow(Event.raftMessageSent),
        EventRow(Event.raftMessageReceived),
        EventRow(Event.proposalRejected),
        EventRow(Event.readRoundStarted),
        EventRow(Event.readRoundConfirmed),
        EventRow(Event.readConfirmed),
        EventRow(Event.transferChanged),
        EventRow(Event.changeProposed),
        EventRow(Event.configurationChanged),
        EventRow(Event.snapshotRestored),
        EventRow(Event.logCompacted),
        EventRow(Event.raftMessageTransmitted),
        EventRow(Event.memberNamed),
        EventRow(Event.diskOverdue),
        EventRow(Event.logSynced),
        EventRow(Event.pagesIssued),
        EventRow(Event.pagesDurable),
        EventRow(Event.snapshotStored),
        EventRow(Event.storeRestored),
        EventRow(Event.revisionWritten),
        EventRow(Event.rangeEvaluated),
        EventRow(Event.txnDecided),
        EventRow(Event.hashComputed),
        EventRow(Event.compactionScheduled),
        EventRow(Event.compactionIndexDone),
        EventRow(Event.compactionStep),
        EventRow(Event.compactionDone),
        EventRow(Event.watcherCreated),
        EventRow(Event.watcherCancelled),
        EventRow(Event.watchEventsSent),
        EventRow(Event.watchProgressSent),
        EventRow(Event.watcherFellBehind),
        EventRow(Event.watcherCaughtUp),
        EventRow(Event.watchStreamBlocked),
        EventRow(Event.watchStreamDrained),
        EventRow(Event.alarmChanged),
        EventRow(Event.leaseGranted),
        EventRow(Event.leaseRenewed),
        EventRow(Event.leaseRevoked),
        EventRow(Event.comparisonEvaluated),
        EventRow(Event.authChanged),
        EventRow(Event.connectionOpened),
        EventRow(Event.connectionClosed),
        EventRow(Event.requestReceived),
        EventRow(Event.requestRejected),
        EventRow(Event.requestCancelled),
        EventRow(Event.requestProposed),
        EventRow(Event.entryApplied),
        EventRow(Event.readQueued),
        EventRow(Event.readIndexRequested),
        EventRow(Event.readIndexKnown),
        EventRow(Event.requestCompleted),
        EventRow(Event.responsesSent),
    ])
}
