// Event.swift: every kind of event, as one enum.
//
// Made by MessageGenerator from the files in Protos; change those instead.

/// Everything that a member can report.
package enum Event: Hashable, Sendable {
    /// Events were dropped, because the writer thread could not keep up or a trace file could not be written.
    case gap(Gap)
    /// `--trace-thin-idle` removed events here.
    case idleRemoved(IdleRemoved)
    /// The member starts.
    case memberStarted(MemberStarted)
    /// The member shuts down in an orderly way.
    case memberStopped(MemberStopped)
    /// An experiment injects a fault into the member, or removes one.
    case faultInjected(FaultInjected)
    /// The member has noticed a symptom, or its end.
    case symptomObserved(SymptomObserved)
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
    /// A leadership transfer has started.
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

    package var kind: EventKind {
        switch self {
        case .gap: Gap.kind
        case .idleRemoved: IdleRemoved.kind
        case .memberStarted: MemberStarted.kind
        case .memberStopped: MemberStopped.kind
        case .faultInjected: FaultInjected.kind
        case .symptomObserved: SymptomObserved.kind
        case .voteDecided: VoteDecided.kind
        case .raftStarted: RaftStarted.kind
        case .roleChanged: RoleChanged.kind
        case .leaderKnown: LeaderKnown.kind
        case .timeoutDrawn: TimeoutDrawn.kind
        case .timeoutFired: TimeoutFired.kind
        case .quorumLost: QuorumLost.kind
        case .voteIgnored: VoteIgnored.kind
        case .voteCounted: VoteCounted.kind
        case .entriesAppended: EntriesAppended.kind
        case .entriesTruncated: EntriesTruncated.kind
        case .commitAdvanced: CommitAdvanced.kind
        case .writeIssued: WriteIssued.kind
        case .writeDurable: WriteDurable.kind
        case .applyIssued: ApplyIssued.kind
        case .entriesApplied: EntriesApplied.kind
        case .progressChanged: ProgressChanged.kind
        case .raftMessageSent: RaftMessageSent.kind
        case .raftMessageReceived: RaftMessageReceived.kind
        case .proposalRejected: ProposalRejected.kind
        case .readRoundStarted: ReadRoundStarted.kind
        case .readRoundConfirmed: ReadRoundConfirmed.kind
        case .readConfirmed: ReadConfirmed.kind
        case .transferChanged: TransferChanged.kind
        case .changeProposed: ChangeProposed.kind
        case .configurationChanged: ConfigurationChanged.kind
        case .snapshotRestored: SnapshotRestored.kind
        case .logCompacted: LogCompacted.kind
        case .raftMessageTransmitted: RaftMessageTransmitted.kind
        case .memberNamed: MemberNamed.kind
        case .diskOverdue: DiskOverdue.kind
        case .logSynced: LogSynced.kind
        case .pagesIssued: PagesIssued.kind
        case .pagesDurable: PagesDurable.kind
        case .snapshotStored: SnapshotStored.kind
        case .storeRestored: StoreRestored.kind
        case .revisionWritten: RevisionWritten.kind
        case .rangeEvaluated: RangeEvaluated.kind
        case .txnDecided: TxnDecided.kind
        case .hashComputed: HashComputed.kind
        case .compactionScheduled: CompactionScheduled.kind
        case .compactionIndexDone: CompactionIndexDone.kind
        case .compactionStep: CompactionStep.kind
        case .compactionDone: CompactionDone.kind
        case .watcherCreated: WatcherCreated.kind
        case .watcherCancelled: WatcherCancelled.kind
        case .watchEventsSent: WatchEventsSent.kind
        case .watchProgressSent: WatchProgressSent.kind
        case .watcherFellBehind: WatcherFellBehind.kind
        case .watcherCaughtUp: WatcherCaughtUp.kind
        case .watchStreamBlocked: WatchStreamBlocked.kind
        case .watchStreamDrained: WatchStreamDrained.kind
        case .alarmChanged: AlarmChanged.kind
        case .leaseGranted: LeaseGranted.kind
        case .leaseRenewed: LeaseRenewed.kind
        case .leaseRevoked: LeaseRevoked.kind
        case .comparisonEvaluated: ComparisonEvaluated.kind
        case .authChanged: AuthChanged.kind
        case .connectionOpened: ConnectionOpened.kind
        case .connectionClosed: ConnectionClosed.kind
        case .requestReceived: RequestReceived.kind
        case .requestRejected: RequestRejected.kind
        case .requestCancelled: RequestCancelled.kind
        case .requestProposed: RequestProposed.kind
        case .entryApplied: EntryApplied.kind
        case .readQueued: ReadQueued.kind
        case .readIndexRequested: ReadIndexRequested.kind
        case .readIndexKnown: ReadIndexKnown.kind
        case .requestCompleted: RequestCompleted.kind
        case .responsesSent: ResponsesSent.kind
        }
    }

    /// The fields, for code that handles all events in the same way.
    @_unavailableInEmbedded
    package var payload: any EventPayload {
        switch self {
        case .gap(let payload): payload
        case .idleRemoved(let payload): payload
        case .memberStarted(let payload): payload
        case .memberStopped(let payload): payload
        case .faultInjected(let payload): payload
        case .symptomObserved(let payload): payload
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
        EventRow(Gap.self),
        EventRow(IdleRemoved.self),
        EventRow(MemberStarted.self),
        EventRow(MemberStopped.self),
        EventRow(FaultInjected.self),
        EventRow(SymptomObserved.self),
        EventRow(VoteDecided.self),
        EventRow(RaftStarted.self),
        EventRow(RoleChanged.self),
        EventRow(LeaderKnown.self),
        EventRow(TimeoutDrawn.self),
        EventRow(TimeoutFired.self),
        EventRow(QuorumLost.self),
        EventRow(VoteIgnored.self),
        EventRow(VoteCounted.self),
        EventRow(EntriesAppended.self),
        EventRow(EntriesTruncated.self),
        EventRow(CommitAdvanced.self),
        EventRow(WriteIssued.self),
        EventRow(WriteDurable.self),
        EventRow(ApplyIssued.self),
        EventRow(EntriesApplied.self),
        EventRow(ProgressChanged.self),
        EventRow(RaftMessageSent.self),
        EventRow(RaftMessageReceived.self),
        EventRow(ProposalRejected.self),
        EventRow(ReadRoundStarted.self),
        EventRow(ReadRoundConfirmed.self),
        EventRow(ReadConfirmed.self),
        EventRow(TransferChanged.self),
        EventRow(ChangeProposed.self),
        EventRow(ConfigurationChanged.self),
        EventRow(SnapshotRestored.self),
        EventRow(LogCompacted.self),
        EventRow(RaftMessageTransmitted.self),
        EventRow(MemberNamed.self),
        EventRow(DiskOverdue.self),
        EventRow(LogSynced.self),
        EventRow(PagesIssued.self),
        EventRow(PagesDurable.self),
        EventRow(SnapshotStored.self),
        EventRow(StoreRestored.self),
        EventRow(RevisionWritten.self),
        EventRow(RangeEvaluated.self),
        EventRow(TxnDecided.self),
        EventRow(HashComputed.self),
        EventRow(CompactionScheduled.self),
        EventRow(CompactionIndexDone.self),
        EventRow(CompactionStep.self),
        EventRow(CompactionDone.self),
        EventRow(WatcherCreated.self),
        EventRow(WatcherCancelled.self),
        EventRow(WatchEventsSent.self),
        EventRow(WatchProgressSent.self),
        EventRow(WatcherFellBehind.self),
        EventRow(WatcherCaughtUp.self),
        EventRow(WatchStreamBlocked.self),
        EventRow(WatchStreamDrained.self),
        EventRow(AlarmChanged.self),
        EventRow(LeaseGranted.self),
        EventRow(LeaseRenewed.self),
        EventRow(LeaseRevoked.self),
        EventRow(ComparisonEvaluated.self),
        EventRow(AuthChanged.self),
        EventRow(ConnectionOpened.self),
        EventRow(ConnectionClosed.self),
        EventRow(RequestReceived.self),
        EventRow(RequestRejected.self),
        EventRow(RequestCancelled.self),
        EventRow(RequestProposed.self),
        EventRow(EntryApplied.self),
        EventRow(ReadQueued.self),
        EventRow(ReadIndexRequested.self),
        EventRow(ReadIndexKnown.self),
        EventRow(RequestCompleted.self),
        EventRow(ResponsesSent.self),
    ])
}

extension Gap: EventCase {
    package var asEvent: Event { .gap(self) }
    package static func payload(of event: Event) -> Self? {
        if case .gap(let payload) = event { payload } else { nil }
    }
}

extension IdleRemoved: EventCase {
    package var asEvent: Event { .idleRemoved(self) }
    package static func payload(of event: Event) -> Self? {
        if case .idleRemoved(let payload) = event { payload } else { nil }
    }
}

extension MemberStarted: EventCase {
    package var asEvent: Event { .memberStarted(self) }
    package static func payload(of event: Event) -> Self? {
        if case .memberStarted(let payload) = event { payload } else { nil }
    }
}

extension MemberStopped: EventCase {
    package var asEvent: Event { .memberStopped(self) }
    package static func payload(of event: Event) -> Self? {
        if case .memberStopped(let payload) = event { payload } else { nil }
    }
}

extension FaultInjected: EventCase {
    package var asEvent: Event { .faultInjected(self) }
    package static func payload(of event: Event) -> Self? {
        if case .faultInjected(let payload) = event { payload } else { nil }
    }
}

extension SymptomObserved: EventCase {
    package var asEvent: Event { .symptomObserved(self) }
    package static func payload(of event: Event) -> Self? {
        if case .symptomObserved(let payload) = event { payload } else { nil }
    }
}

extension VoteDecided: EventCase {
    package var asEvent: Event { .voteDecided(self) }
    package static func payload(of event: Event) -> Self? {
        if case .voteDecided(let payload) = event { payload } else { nil }
    }
}

extension RaftStarted: EventCase {
    package var asEvent: Event { .raftStarted(self) }
    package static func payload(of event: Event) -> Self? {
        if case .raftStarted(let payload) = event { payload } else { nil }
    }
}

extension RoleChanged: EventCase {
    package var asEvent: Event { .roleChanged(self) }
    package static func payload(of event: Event) -> Self? {
        if case .roleChanged(let payload) = event { payload } else { nil }
    }
}

extension LeaderKnown: EventCase {
    package var asEvent: Event { .leaderKnown(self) }
    package static func payload(of event: Event) -> Self? {
        if case .leaderKnown(let payload) = event { payload } else { nil }
    }
}

extension TimeoutDrawn: EventCase {
    package var asEvent: Event { .timeoutDrawn(self) }
    package static func payload(of event: Event) -> Self? {
        if case .timeoutDrawn(let payload) = event { payload } else { nil }
    }
}

extension TimeoutFired: EventCase {
    package var asEvent: Event { .timeoutFired(self) }
    package static func payload(of event: Event) -> Self? {
        if case .timeoutFired(let payload) = event { payload } else { nil }
    }
}

extension QuorumLost: EventCase {
    package var asEvent: Event { .quorumLost(self) }
    package static func payload(of event: Event) -> Self? {
        if case .quorumLost(let payload) = event { payload } else { nil }
    }
}

extension VoteIgnored: EventCase {
    package var asEvent: Event { .voteIgnored(self) }
    package static func payload(of event: Event) -> Self? {
        if case .voteIgnored(let payload) = event { payload } else { nil }
    }
}

extension VoteCounted: EventCase {
    package var asEvent: Event { .voteCounted(self) }
    package static func payload(of event: Event) -> Self? {
        if case .voteCounted(let payload) = event { payload } else { nil }
    }
}

extension EntriesAppended: EventCase {
    package var asEvent: Event { .entriesAppended(self) }
    package static func payload(of event: Event) -> Self? {
        if case .entriesAppended(let payload) = event { payload } else { nil }
    }
}

extension EntriesTruncated: EventCase {
    package var asEvent: Event { .entriesTruncated(self) }
    package static func payload(of event: Event) -> Self? {
        if case .entriesTruncated(let payload) = event { payload } else { nil }
    }
}

extension CommitAdvanced: EventCase {
    package var asEvent: Event { .commitAdvanced(self) }
    package static func payload(of event: Event) -> Self? {
        if case .commitAdvanced(let payload) = event { payload } else { nil }
    }
}

extension WriteIssued: EventCase {
    package var asEvent: Event { .writeIssued(self) }
    package static func payload(of event: Event) -> Self? {
        if case .writeIssued(let payload) = event { payload } else { nil }
    }
}

extension WriteDurable: EventCase {
    package var asEvent: Event { .writeDurable(self) }
    package static func payload(of event: Event) -> Self? {
        if case .writeDurable(let payload) = event { payload } else { nil }
    }
}

extension ApplyIssued: EventCase {
    package var asEvent: Event { .applyIssued(self) }
    package static func payload(of event: Event) -> Self? {
        if case .applyIssued(let payload) = event { payload } else { nil }
    }
}

extension EntriesApplied: EventCase {
    package var asEvent: Event { .entriesApplied(self) }
    package static func payload(of event: Event) -> Self? {
        if case .entriesApplied(let payload) = event { payload } else { nil }
    }
}

extension ProgressChanged: EventCase {
    package var asEvent: Event { .progressChanged(self) }
    package static func payload(of event: Event) -> Self? {
        if case .progressChanged(let payload) = event { payload } else { nil }
    }
}

extension RaftMessageSent: EventCase {
    package var asEvent: Event { .raftMessageSent(self) }
    package static func payload(of event: Event) -> Self? {
        if case .raftMessageSent(let payload) = event { payload } else { nil }
    }
}

extension RaftMessageReceived: EventCase {
    package var asEvent: Event { .raftMessageReceived(self) }
    package static func payload(of event: Event) -> Self? {
        if case .raftMessageReceived(let payload) = event { payload } else { nil }
    }
}

extension ProposalRejected: EventCase {
    package var asEvent: Event { .proposalRejected(self) }
    package static func payload(of event: Event) -> Self? {
        if case .proposalRejected(let payload) = event { payload } else { nil }
    }
}

extension ReadRoundStarted: EventCase {
    package var asEvent: Event { .readRoundStarted(self) }
    package static func payload(of event: Event) -> Self? {
        if case .readRoundStarted(let payload) = event { payload } else { nil }
    }
}

extension ReadRoundConfirmed: EventCase {
    package var asEvent: Event { .readRoundConfirmed(self) }
    package static func payload(of event: Event) -> Self? {
        if case .readRoundConfirmed(let payload) = event { payload } else { nil }
    }
}

extension ReadConfirmed: EventCase {
    package var asEvent: Event { .readConfirmed(self) }
    package static func payload(of event: Event) -> Self? {
        if case .readConfirmed(let payload) = event { payload } else { nil }
    }
}

extension TransferChanged: EventCase {
    package var asEvent: Event { .transferChanged(self) }
    package static func payload(of event: Event) -> Self? {
        if case .transferChanged(let payload) = event { payload } else { nil }
    }
}

extension ChangeProposed: EventCase {
    package var asEvent: Event { .changeProposed(self) }
    package static func payload(of event: Event) -> Self? {
        if case .changeProposed(let payload) = event { payload } else { nil }
    }
}

extension ConfigurationChanged: EventCase {
    package var asEvent: Event { .configurationChanged(self) }
    package static func payload(of event: Event) -> Self? {
        if case .configurationChanged(let payload) = event { payload } else { nil }
    }
}

extension SnapshotRestored: EventCase {
    package var asEvent: Event { .snapshotRestored(self) }
    package static func payload(of event: Event) -> Self? {
        if case .snapshotRestored(let payload) = event { payload } else { nil }
    }
}

extension LogCompacted: EventCase {
    package var asEvent: Event { .logCompacted(self) }
    package static func payload(of event: Event) -> Self? {
        if case .logCompacted(let payload) = event { payload } else { nil }
    }
}

extension RaftMessageTransmitted: EventCase {
    package var asEvent: Event { .raftMessageTransmitted(self) }
    package static func payload(of event: Event) -> Self? {
        if case .raftMessageTransmitted(let payload) = event { payload } else { nil }
    }
}

extension MemberNamed: EventCase {
    package var asEvent: Event { .memberNamed(self) }
    package static func payload(of event: Event) -> Self? {
        if case .memberNamed(let payload) = event { payload } else { nil }
    }
}

extension DiskOverdue: EventCase {
    package var asEvent: Event { .diskOverdue(self) }
    package static func payload(of event: Event) -> Self? {
        if case .diskOverdue(let payload) = event { payload } else { nil }
    }
}

extension LogSynced: EventCase {
    package var asEvent: Event { .logSynced(self) }
    package static func payload(of event: Event) -> Self? {
        if case .logSynced(let payload) = event { payload } else { nil }
    }
}

extension PagesIssued: EventCase {
    package var asEvent: Event { .pagesIssued(self) }
    package static func payload(of event: Event) -> Self? {
        if case .pagesIssued(let payload) = event { payload } else { nil }
    }
}

extension PagesDurable: EventCase {
    package var asEvent: Event { .pagesDurable(self) }
    package static func payload(of event: Event) -> Self? {
        if case .pagesDurable(let payload) = event { payload } else { nil }
    }
}

extension SnapshotStored: EventCase {
    package var asEvent: Event { .snapshotStored(self) }
    package static func payload(of event: Event) -> Self? {
        if case .snapshotStored(let payload) = event { payload } else { nil }
    }
}

extension StoreRestored: EventCase {
    package var asEvent: Event { .storeRestored(self) }
    package static func payload(of event: Event) -> Self? {
        if case .storeRestored(let payload) = event { payload } else { nil }
    }
}

extension RevisionWritten: EventCase {
    package var asEvent: Event { .revisionWritten(self) }
    package static func payload(of event: Event) -> Self? {
        if case .revisionWritten(let payload) = event { payload } else { nil }
    }
}

extension RangeEvaluated: EventCase {
    package var asEvent: Event { .rangeEvaluated(self) }
    package static func payload(of event: Event) -> Self? {
        if case .rangeEvaluated(let payload) = event { payload } else { nil }
    }
}

extension TxnDecided: EventCase {
    package var asEvent: Event { .txnDecided(self) }
    package static func payload(of event: Event) -> Self? {
        if case .txnDecided(let payload) = event { payload } else { nil }
    }
}

extension HashComputed: EventCase {
    package var asEvent: Event { .hashComputed(self) }
    package static func payload(of event: Event) -> Self? {
        if case .hashComputed(let payload) = event { payload } else { nil }
    }
}

extension CompactionScheduled: EventCase {
    package var asEvent: Event { .compactionScheduled(self) }
    package static func payload(of event: Event) -> Self? {
        if case .compactionScheduled(let payload) = event { payload } else { nil }
    }
}

extension CompactionIndexDone: EventCase {
    package var asEvent: Event { .compactionIndexDone(self) }
    package static func payload(of event: Event) -> Self? {
        if case .compactionIndexDone(let payload) = event { payload } else { nil }
    }
}

extension CompactionStep: EventCase {
    package var asEvent: Event { .compactionStep(self) }
    package static func payload(of event: Event) -> Self? {
        if case .compactionStep(let payload) = event { payload } else { nil }
    }
}

extension CompactionDone: EventCase {
    package var asEvent: Event { .compactionDone(self) }
    package static func payload(of event: Event) -> Self? {
        if case .compactionDone(let payload) = event { payload } else { nil }
    }
}

extension WatcherCreated: EventCase {
    package var asEvent: Event { .watcherCreated(self) }
    package static func payload(of event: Event) -> Self? {
        if case .watcherCreated(let payload) = event { payload } else { nil }
    }
}

extension WatcherCancelled: EventCase {
    package var asEvent: Event { .watcherCancelled(self) }
    package static func payload(of event: Event) -> Self? {
        if case .watcherCancelled(let payload) = event { payload } else { nil }
    }
}

extension WatchEventsSent: EventCase {
    package var asEvent: Event { .watchEventsSent(self) }
    package static func payload(of event: Event) -> Self? {
        if case .watchEventsSent(let payload) = event { payload } else { nil }
    }
}

extension WatchProgressSent: EventCase {
    package var asEvent: Event { .watchProgressSent(self) }
    package static func payload(of event: Event) -> Self? {
        if case .watchProgressSent(let payload) = event { payload } else { nil }
    }
}

extension WatcherFellBehind: EventCase {
    package var asEvent: Event { .watcherFellBehind(self) }
    package static func payload(of event: Event) -> Self? {
        if case .watcherFellBehind(let payload) = event { payload } else { nil }
    }
}

extension WatcherCaughtUp: EventCase {
    package var asEvent: Event { .watcherCaughtUp(self) }
    package static func payload(of event: Event) -> Self? {
        if case .watcherCaughtUp(let payload) = event { payload } else { nil }
    }
}

extension WatchStreamBlocked: EventCase {
    package var asEvent: Event { .watchStreamBlocked(self) }
    package static func payload(of event: Event) -> Self? {
        if case .watchStreamBlocked(let payload) = event { payload } else { nil }
    }
}

extension WatchStreamDrained: EventCase {
    package var asEvent: Event { .watchStreamDrained(self) }
    package static func payload(of event: Event) -> Self? {
        if case .watchStreamDrained(let payload) = event { payload } else { nil }
    }
}

extension AlarmChanged: EventCase {
    package var asEvent: Event { .alarmChanged(self) }
    package static func payload(of event: Event) -> Self? {
        if case .alarmChanged(let payload) = event { payload } else { nil }
    }
}

extension LeaseGranted: EventCase {
    package var asEvent: Event { .leaseGranted(self) }
    package static func payload(of event: Event) -> Self? {
        if case .leaseGranted(let payload) = event { payload } else { nil }
    }
}

extension LeaseRenewed: EventCase {
    package var asEvent: Event { .leaseRenewed(self) }
    package static func payload(of event: Event) -> Self? {
        if case .leaseRenewed(let payload) = event { payload } else { nil }
    }
}

extension LeaseRevoked: EventCase {
    package var asEvent: Event { .leaseRevoked(self) }
    package static func payload(of event: Event) -> Self? {
        if case .leaseRevoked(let payload) = event { payload } else { nil }
    }
}

extension ComparisonEvaluated: EventCase {
    package var asEvent: Event { .comparisonEvaluated(self) }
    package static func payload(of event: Event) -> Self? {
        if case .comparisonEvaluated(let payload) = event { payload } else { nil }
    }
}

extension AuthChanged: EventCase {
    package var asEvent: Event { .authChanged(self) }
    package static func payload(of event: Event) -> Self? {
        if case .authChanged(let payload) = event { payload } else { nil }
    }
}

extension ConnectionOpened: EventCase {
    package var asEvent: Event { .connectionOpened(self) }
    package static func payload(of event: Event) -> Self? {
        if case .connectionOpened(let payload) = event { payload } else { nil }
    }
}

extension ConnectionClosed: EventCase {
    package var asEvent: Event { .connectionClosed(self) }
    package static func payload(of event: Event) -> Self? {
        if case .connectionClosed(let payload) = event { payload } else { nil }
    }
}

extension RequestReceived: EventCase {
    package var asEvent: Event { .requestReceived(self) }
    package static func payload(of event: Event) -> Self? {
        if case .requestReceived(let payload) = event { payload } else { nil }
    }
}

extension RequestRejected: EventCase {
    package var asEvent: Event { .requestRejected(self) }
    package static func payload(of event: Event) -> Self? {
        if case .requestRejected(let payload) = event { payload } else { nil }
    }
}

extension RequestCancelled: EventCase {
    package var asEvent: Event { .requestCancelled(self) }
    package static func payload(of event: Event) -> Self? {
        if case .requestCancelled(let payload) = event { payload } else { nil }
    }
}

extension RequestProposed: EventCase {
    package var asEvent: Event { .requestProposed(self) }
    package static func payload(of event: Event) -> Self? {
        if case .requestProposed(let payload) = event { payload } else { nil }
    }
}

extension EntryApplied: EventCase {
    package var asEvent: Event { .entryApplied(self) }
    package static func payload(of event: Event) -> Self? {
        if case .entryApplied(let payload) = event { payload } else { nil }
    }
}

extension ReadQueued: EventCase {
    package var asEvent: Event { .readQueued(self) }
    package static func payload(of event: Event) -> Self? {
        if case .readQueued(let payload) = event { payload } else { nil }
    }
}

extension ReadIndexRequested: EventCase {
    package var asEvent: Event { .readIndexRequested(self) }
    package static func payload(of event: Event) -> Self? {
        if case .readIndexRequested(let payload) = event { payload } else { nil }
    }
}

extension ReadIndexKnown: EventCase {
    package var asEvent: Event { .readIndexKnown(self) }
    package static func payload(of event: Event) -> Self? {
        if case .readIndexKnown(let payload) = event { payload } else { nil }
    }
}

extension RequestCompleted: EventCase {
    package var asEvent: Event { .requestCompleted(self) }
    package static func payload(of event: Event) -> Self? {
        if case .requestCompleted(let payload) = event { payload } else { nil }
    }
}

extension ResponsesSent: EventCase {
    package var asEvent: Event { .responsesSent(self) }
    package static func payload(of event: Event) -> Self? {
        if case .responsesSent(let payload) = event { payload } else { nil }
    }
}
