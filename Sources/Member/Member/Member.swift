// Member.swift: one complete cluster member, without I/O. START HERE.
//
// Raft makes the members agree on a log of entries, but does not know what the entries mean. The state machine applies
// the entries, but does not know which client sent them. This module connects the two, and keeps track of the requests
// that wait for either. The path of a write:
//
//     request(put) ---> check ---> request number, encoded entry ---> batch of this turn
//                                                                        | finishTurn proposes the whole batch
//                                                                        v
//                                                                      Raft ---> persist, send
//     logDurable / received -----------------------------------------> Raft ---> apply 41...43
//                                                                        |
//              +---------------------------------------------------------+
//              v
//         StateMachine                        applies each entry once, in order
//              | reply
//              v
//     a request waits for this number?  --->  reply #7
//     a watcher's range has this key?   --->  watch 3
//     a batch of changed pages is due?  --->  pages
//
// RULES    Member-M1  an entry changes the database once, even if the member crashes and reads it again.
//          Member-M2  a write is acknowledged only when a quorum has it on disk, even if the quorum is one member.
//          Member-M3  a linearizable read sees every write that was acknowledged before the read arrived.
//          Member-M4  the effect of an entry depends only on the entry and the replicated state: not on the time, a
//              setting or a waiting request. This keeps all members equal.
//          Member-M5  a member that cannot apply an entry stops and reports the entry. It never skips one.
//          Member-M6  the database on disk never contains an entry that the log on disk lacks (PageBatches.swift).
//
// READ NEXT  Requests.swift

import Auth
package import Backend
import BoltFile
import Bytes
import EtcdAPI
package import Identifiers
package import MVCC
package import Membership
package import Raft
package import RaftMessages
import StateMachine
package import Trace
import Watch

/// One cluster member: Raft, the state machine, and the requests that wait for either.
///
/// It is a value, with no clock, disk, socket, random generator or thread. Time, messages and completed disk writes
/// arrive as method calls, and everything that the member wants done is appended to an output (MemberOutput.swift). A
/// test can therefore run a whole cluster, crash a member between any two effects, and repeat the run from its seed. In
/// the server, one thread owns the member, so it needs no locks.
///
/// The caller (the "shell") works in turns, one for each pass of its event loop:
///
///     advance(toMilliseconds:)                                        first, once
///     tick, received, logDurable, pagesDurable, request, ...          for each event that has arrived
///     finishTurn                                                      last, once
///     execute `output.effects` in order, then call `output.removeAll()`
///     if `hasWork`, begin the next turn at once; otherwise wait for an event or until `nextWakeMilliseconds`
///
/// Each file of this module has one task, and keeps its state to itself: other files call its functions.
package struct Member: ~Copyable {
    package let id: MemberID
    package let cluster: ClusterID
    package let options: Options

    package internal(set) var raft: Raft
    var state: StateMachine
    /// The watchers connected to this member. They are not replicated.
    var hub: WatchHub

    // What all parts may read.

    /// The time of the last `advance`, in milliseconds from any origin.
    package private(set) var now: Int64 = 0
    /// The last entry that was applied since the start, or at first the index of the log's snapshot. The database may
    /// already contain later entries. They are passed to the state machine again, but do not change the database again
    /// (Member-M1).
    package internal(set) var applied: LogIndex
    /// Raft has committed entries up to this index and passed them on for applying.
    var lastToApply: LogIndex
    var turn = TurnWork()
    /// The last entry to apply before the start is complete. Nil when it is.
    var lastOfStart: LogIndex?
    /// Whether this member is the only voter. As leader it can then serve reads without asking other members.
    var isOnlyVoter: Bool
    /// Whether this member is a learner. Learners reject writes and linearizable reads.
    package internal(set) var isLearner: Bool
    /// Whether this member was removed from the cluster.
    package internal(set) var isRemoved = false
    /// Why this member stopped. Once it is set, all inputs are ignored, and requests get an error.
    package private(set) var failure: String?
    package internal(set) var trace: Tracer

    // The parts. Each keeps its state to itself: other files call its functions.

    var applying = Applying()
    var waiting = WaitingRequests()
    var numbers: RequestNumbers
    var proposals = Proposals()
    var promises = Promises()
    var leadership = Leadership()
    var publishing = Publishing()
    var leaderCalls = LeaderCalls()

    var reads = LinearizableReads()
    var longReads = LongReads()

    var pages = PageBatches()
    var pins = PinnedVersions()
    var snapshots: MemberSnapshots
    var compacting = Compacting()
    var autoCompaction: AutoCompaction
    var defragmenting = Defragmenting()
    var quota = Quota()
    var dataChecks: DataChecks

    /// The user of the request that is being handled.
    var identity = Identity()
    /// The connection of the request that is being handled. Connections take turns with their long reads.
    var connection: UInt64 = 0
    var early = EarlyRequests()
    var passwords = Passwords()
    var grants = Grants()

    var leaseClock = LeaseClock()
    var leaseCalls = LeaseCalls()
    package internal(set) var leaseCounts = LeaseCounts()

    /// MemberStartup.swift restores the values.
    init(
        id: MemberID, cluster: ClusterID, options: Options, applied: LogIndex, raft: consuming Raft,
        state: consuming StateMachine, hub: consuming WatchHub, numbers: RequestNumbers, trace: Tracer
    ) {
        (self.id, self.cluster, self.options) = (id, cluster, options)
        (self.applied, lastToApply) = (applied, applied)
        isOnlyVoter = raft.configuration.isOnlyVoter(id)
        isLearner = state.membership[id]?.isLearner ?? false
        snapshots = MemberSnapshots(last: applied)
        dataChecks = DataChecks(options)
        autoCompaction = AutoCompaction(options.retention)
        self.numbers = numbers
        self.trace = trace
        self.raft = raft
        self.state = state
        self.hub = hub
    }

    // MARK: Properties

    package var backend: Backend { _read { yield state.backend } }
    package var store: Store { _read { yield state.store } }
    package var membership: Membership { state.membership }

    /// The leader that this member knows, or `.none`.
    package var leader: MemberID { raft.leader }
    package var isLeader: Bool { raft.role == .leader }
    package var term: Term { raft.term }
    /// The last entry of the log.
    package var lastEntry: LogIndex { raft.log.last.index }
    /// The commit index that this member knows.
    package var committed: LogIndex { raft.log.committed }
    package var revision: Revision { state.store.revision }
    /// The size of the database file.
    package var backendBytes: Int { state.backend.byteCount }
    /// The size of the pages that contain data; the rest of the file is free for reuse.
    package var backendBytesInUse: Int { state.backend.usedByteCount }
    /// Whether clients may be served (Publishing.swift).
    package var isReady: Bool { publishing.isReady }
    package var watcherCount: Int { hub.watcherCount }
    /// The number of watchers that have not received all events yet.
    package var laggingWatcherCount: Int { hub.laggingCount }
    package var sentEvents: Int { hub.sentEvents }
    package var pendingEvents: Int { hub.pendingEvents }

    /// The fields about this member that every response contains.
    var header: HeaderFields { HeaderFields(cluster: cluster, member: id, term: raft.term) }

    // MARK: Time

    /// Sets the time, in milliseconds from any origin. It must not go back. Requests that waited too long fail.
    package mutating func advance(toMilliseconds time: Int64, into output: inout Output) {
        precondition(time >= now, "the clock went backwards, from \(now) to \(time) ms")
        now = time
        guard failure == nil else { return }
        state.auth.tokens.advance(toMilliseconds: now)
        expireRequests(into: &output)
        expireReads(into: &output)
    }

    /// Advances Raft's clock by one tick, the unit of its election and heartbeat timeouts.
    package mutating func tick(into output: inout Output) {
        guard failure == nil else { return }
        for _ in 0..<ticks { raft.step(.tick, into: &output.raft) }
        executeRaftEffects(&output)
    }

    // MARK: The turn

    /// Ends a turn: proposes the batched entries, starts the batched reads, and continues long work, such as large
    /// reads and compactions, by a few slices.
    package mutating func finishTurn(into output: inout Output) {
        guard failure == nil else { return }
        executeRaftEffects(&output)
        finishStart(into: &output)
        continueEarlyRequests(into: &output)
        publish(into: &output)
        serveLeaderCalls(into: &output)
        checkData(into: &output)
        compactAutomatically()
        clearAlarmIfSpaceIsFree()
        updateLeases(into: &output)
        serveLeaseCalls(into: &output)
        proposePending(into: &output)
        requestReadIndex(into: &output)
        serveAppliedReads(into: &output)
        stepLongReads(into: &output)
        stepCompaction(into: &output)
        stepDefragmentation(into: &output)
        updateWatchers(into: &output)
        saveIfDue()
        compactLog(into: &output)
        closeIfLeadershipMoved()
        issuePages(into: &output)
        beginTurnWork()
    }

    /// Whether the next turn should begin at once, because work is left that needs no further event.
    package var hasWork: Bool {
        guard failure == nil else { return false }
        return mayApply || !leaseClock.isComplete || longReads.hasWork || mayCompact || mayCompactLog || hasAppliedReads
            || leaseCalls.hasWork
            || hub.hasWork || hub.isSendingProgress || hub.notified < state.store.revision
            || (defragmenting.hasWork && mayIssuePages && !pages.isClosing)
    }

    /// When to begin the next turn if no event arrives earlier. Nil means that there is no deadline.
    package var nextWakeMilliseconds: Int64? {
        guard failure == nil else { return nil }
        var wake: Int64?
        func consider(_ time: Int64?) {
            guard let time else { return }
            wake = min(wake ?? time, time)
        }
        // If no page batch may start now, the next one has to wait for `pagesDurable` or `adopt`. The shell calls
        // them in a new turn anyway, so no deadline is needed.
        if mayIssuePages { consider(state.backend.nextCommitMilliseconds) }
        consider(nextProposal)
        consider(waiting.oldestSince.map { $0 + options.requestMilliseconds })
        consider(early.oldestSince.map { $0 + options.requestMilliseconds })
        consider(reads.nextWake(options))
        consider(leaderCalls.nextWake)
        consider(leaseCalls.nextWake)
        consider(publishing.nextWake(options))
        consider(nextCompaction)
        if isLeader, dataChecks.next < .max { consider(dataChecks.next) }
        consider(hub.nextWakeMilliseconds)
        return wake
    }

    /// Stops this member because of an error that it cannot repair.
    mutating func fail(_ why: String, into output: inout Output) {
        guard failure == nil else { return }
        failure = why
        output.stop(why)
    }

    // MARK: Peers

    /// Receives a message from another member. The shell has already checked its sender, receiver and cluster.
    /// `name` identifies the message in traces.
    package mutating func received(_ message: Message, as name: MessageName? = nil, into output: inout Output) {
        guard failure == nil else { return }
        raft.receive(message, as: name, into: &output.raft)
        executeRaftEffects(&output)
    }

    /// Reports that messages to this peer were probably lost.
    package mutating func unreachable(_ peer: MemberID, into output: inout Output) {
        guard failure == nil else { return }
        raft.step(.unreachable(peer), into: &output.raft)
        executeRaftEffects(&output)
    }

    // MARK: Disks

    /// Reports that all log writes up to this ticket, the number of a write, are durable. The other arguments are for
    /// the trace only: the last entry of the sync, and its cost.
    package mutating func logDurable(
        _ ticket: Raft.Ticket, last: Raft.Position? = nil, bytes: Int = 0, records: Int = 0, nanoseconds: UInt64 = 0,
        into output: inout Output
    ) {
        guard failure == nil else { return }
        reportSync(ticket, last ?? raft.log.last, bytes: bytes, records: records, nanoseconds: nanoseconds)
        releasePromises(through: ticket, into: &output)
        raft.step(.durable(ticket), into: &output.raft)
        releasePages(into: &output)
        executeRaftEffects(&output)
        trace.cause = .none
    }

    private func reportSync(
        _ ticket: Raft.Ticket, _ last: Raft.Position, bytes: Int, records: Int, nanoseconds: UInt64
    ) {
        guard trace.isOn else { return }
        trace.cause = trace.emit(
            LogSynced(
                index: last.index, term: last.term, sizeBytes: bytes, ticket: ticket.rawValue, records: records,
                nanoseconds: nanoseconds))
    }

    /// Stops this member because a write or a sync failed. It can no longer make anything durable, so it must not
    /// acknowledge anything either.
    package mutating func storageFailed(_ why: String, into output: inout Output) { fail(why, into: &output) }

    /// Begins an orderly shutdown: a leader transfers the leadership, and then all applied changes are written to the
    /// database file. Continue the turns until `isClosed`.
    package mutating func stop(into output: inout Output) {
        guard failure == nil else { return }
        if !transferBeforeStop(into: &output) { closeDatabase() }
        issuePages(into: &output)
    }
}
