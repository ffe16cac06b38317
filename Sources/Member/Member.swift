// Member.swift: one complete cluster member, without I/O. START HERE.
//
// Raft gets the members to agree on a log of writes. An elected leader appends each proposed entry, and commits it once
// a quorum (a majority) has it on disk, in the write-ahead log (WAL). Raft has no idea what the entries mean. The state
// machine applies them, but doesn't know which client is waiting. A member connects the two, with a half for each:
//
//                 ConsensusHalf                                ServingHalf
//     peers <---> Raft, and messages        <-- proposals ---- waiting requests        <---> clients
//     WAL   <---> waiting for an fsync      --- committed ---> state machine, watchers <---> database file
//                                               entries
//
// The halves share a thread, so slow work would delay heartbeats. Most steps take a microsecond, long reads run in
// slices (bounded pieces of work), and expensive entries run as background jobs (Job.swift). Work/WorkLimits.swift
// lists the remaining delays. A small third part, the lessor, sits between the halves and tracks lease expiry
// (Lessor.swift).
//
// To follow a request, start at ServingInputs.swift and Requests.swift, then read these files in order:
//
//     put             ProposalBatches.swift, ConsensusHalf.swift, Raft/Proposals.swift, Raft/Replication.swift,
//                     Raft/Durability.swift, StorageThreads/LogThread.swift, Applying.swift, Apply/StateMachine.swift,
//                     MVCC/PutAndDelete.swift. MainLoop/Turn.swift has a timeline
//     range request   LinearizableReads.swift, Raft/Reads.swift, MVCC/Ranges/Range.swift, SlicedReads.swift
//     watch           Watching.swift, Watch/WatchRequests.swift, Watch/WatchNotify.swift, Watch/WatchCatchUp.swift
//     lease           LeaseRequests.swift grants it through the Raft log, like a put. Keepalives bypass Requests.swift
//                     and go to Lessor.swift and LeaseCalls.swift. LeaseClock.swift and LeaseExpiry.swift expire it
//
// RULES    Member-M1  an entry changes the database exactly once, even if it's replayed after a crash.
//          Member-M2  a write isn't acknowledged until a quorum has it on disk, even if the quorum is one member.
//          Member-M3  a linearizable read sees every write that was acknowledged before the read arrived.
//          Member-M4  an entry's result depends only on the entry and the replicated state, never on the time, the
//              member's own options or a waiting request. Otherwise the members would diverge.
//          Member-M5  a member that can't apply an entry reports it and stops. It never skips one.
//          Member-M6  the database file never includes an entry that isn't yet durable in the WAL (PageBatches.swift).
// IN ETCD    server/etcdserver/server.go: EtcdServer.
// READ NEXT  ServingHalf.swift

package import Identifiers
package import Raft
package import RaftMessages
package import Trace
import Work

/// One cluster member.
///
/// A member is a plain value with no clock, disk, socket, thread or source of randomness. It learns about time,
/// messages and completed disk writes through method calls. When it needs something done, it appends an effect to an
/// output (MemberOutput.swift). This lets a test run a whole cluster, crash a member between any two effects, and
/// reproduce the run from its seed.
///
/// The I/O code that drives a member is called the shell. It works in turns, one per event loop iteration:
///
///     advance(toMilliseconds:)                                        first, and whenever the time has changed
///     tick, received, logDurable, pagesDurable, request, ...          for each event that has arrived
///     finishTurn                                                      last, once
///     execute `output.effects` in order, then call `output.removeAll()`
///     if `hasWork`, begin the next turn at once; otherwise wait for an event or until `nextWakeMilliseconds`
///
/// This file handles the consensus half's inputs, and ServingInputs.swift handles the serving half's. You can read
/// `Summary` properties such as `revision` directly on the member.
@dynamicMemberLookup
package struct Member: ~Copyable {
    package let id: MemberID
    package let cluster: ClusterID
    package let options: Options
    package let trace: Tracer

    var consensus: ConsensusHalf
    /// Nil during a background job, which takes the whole serving half to another thread.
    var servingIfAvailable: ServingHalf?
    var lessor: Lessor
    /// A copy of the lease state for the lessor to use during a background job. Nil at all other times.
    var appliedLeasesBeforeJob: AppliedLeases?
    /// Inputs that are queued for the serving half because of a background job.
    var inbox = Inbox()
    /// Nil unless tracing is on.
    var symptoms: SymptomMonitor?

    /// How many work units the last completed turn spent (Work.swift).
    package private(set) var lastTurnWork = 0

    /// Assembles a member from the halves that MemberStartup.swift has restored.
    init(_ consensus: ConsensusHalf, _ serving: consuming ServingHalf) {
        id = serving.shared.id
        cluster = serving.shared.cluster
        options = serving.shared.options
        trace = serving.shared.trace
        lessor = Lessor(serving.shared)
        symptoms = SymptomMonitor(serving.shared.options, serving.shared.trace)
        self.consensus = consensus
        servingIfAvailable = consume serving
    }

    // MARK: Properties

    /// The serving half. Accessing it during a background job traps.
    var serving: ServingHalf {
        _read {
            switch servingIfAvailable {
            case .some(let serving): yield serving
            case .none: preconditionFailure("the serving half is used during a background job")
            }
        }
        _modify { yield &servingIfAvailable! }
    }

    /// The time passed to the last `advance`, in milliseconds since an arbitrary origin.
    package var now: Int64 { consensus.now }
    package var raft: Raft { _read { yield consensus.raft } }
    /// Who this member believes is the leader, or `.none`.
    package var leader: MemberID { consensus.raft.leader }
    package var isLeader: Bool { consensus.raft.role == .leader }
    package var term: Term { consensus.raft.term }
    /// The index of the last entry in the Raft log.
    package var lastEntry: LogIndex { consensus.raft.log.last.index }
    /// This member's commit index, which may trail the leader's.
    package var committed: LogIndex { consensus.raft.log.committed }
    /// Whether this member was removed from the cluster.
    package var isRemoved: Bool { consensus.isRemoved }
    /// Whether this member has hit a fatal error. If so, it rejects requests and ignores other inputs.
    package var hasFailed: Bool { consensus.hasFailed || !isBusyWithJob && serving.shared.hasFailed }

    // MARK: The turn

    /// Sets the time, in milliseconds since an arbitrary origin, and times out overdue requests.
    ///
    /// The clock must be monotonic and count the time that the machine is suspended, and the shell must read it after
    /// the input it's about to deliver has arrived. Given a stale time, a leader wouldn't notice that it had been
    /// paused, and could renew a lease that its successor has already revoked.
    package mutating func advance(toMilliseconds time: Int64, into output: inout Output) {
        precondition(time >= now, "the clock went backwards, from \(now) to \(time) ms")
        consensus.now = time
        guard !hasFailed else { return }
        servingIfAvailable?.advance(toMilliseconds: time, into: &output)
        inbox.expire(at: time, options, trace, into: &output)
    }

    /// Ends the turn by proposing new entries, starting new reads and continuing long-running work (TurnOrder.swift).
    package mutating func finishTurn(into output: inout Output) {
        lastTurnWork = 0
        guard !hasFailed else { return }

        // Work through the backlog from the last job first, so those requests can still join this turn's batches. Then
        // run the serving half's steps. Both are skipped while a job is running.
        deliverWaitingInputs(units: options.work.turn, into: &output)
        lastTurnWork = servingIfAvailable?.runTurnSteps(&consensus, into: &output) ?? 0
        guard !hasFailed else { return }

        // The lessor runs even during a job, so one client's huge delete needn't hold up another's keepalives.
        lastTurnWork += finishLessorTurn(into: &output)

        // If reads are stuck behind a slow ReadIndex round, the leader starts another one. The timer lives here because
        // Raft only measures time in ticks.
        if let due = consensus.nextReadRound, now >= due { operate(.pipelineReads, into: &output) }

        if trace.isOn { checkSymptoms(after: output) }

        // This comes last because starting a job takes the serving half off this thread.
        startJobForExpensiveWork(into: &output)
    }

    /// Whether there's leftover work, so the shell should start the next turn without waiting for an event.
    package var hasWork: Bool { nextWakeMilliseconds == .atOnce }

    /// When to start the next turn if no event arrives first, or nil if there's no deadline.
    package var nextWakeMilliseconds: Int64? {
        if hasFailed { return nil }
        if !isBusyWithJob, !inbox.isEmpty { return .atOnce }
        let servingWake = isBusyWithJob ? inbox.nextDeadline(options) : serving.nextWake
        let wake = min(servingWake ?? .max, lessor.nextWake ?? .max, consensus.nextReadRound ?? .max)
        return wake < .max ? wake : nil
    }

    /// Lets the serving half catch up with Raft, which is when committed entries are applied and their clients get
    /// replies. During a job this does nothing, and `takeBack` catches up afterward.
    mutating func reactToRaft(into output: inout Output) { servingIfAvailable?.reactToRaft(&consensus, into: &output) }

    /// Advances Raft's clock by one tick, the unit of its election and heartbeat timeouts.
    package mutating func tick(into output: inout Output) {
        guard !hasFailed else { return }
        consensus.tick(into: &output)
        reactToRaft(into: &output)
    }

    /// Passes an input straight to Raft. The simulator uses `transferLeadership`, `campaign` and `proposeChange` to
    /// trigger elections at will, and to make membership changes that etcd's API doesn't offer.
    package mutating func operate(_ input: Raft.Input, into output: inout Output) {
        guard !hasFailed else { return }
        consensus.step(input, into: &output)
        reactToRaft(into: &output)
    }

    // MARK: Peers

    /// Receives a message from another member. The shell has already checked its sender, receiver and cluster.
    /// `name` identifies the message in traces.
    package mutating func received(_ message: Message, as name: MessageName? = nil, into output: inout Output) {
        guard !hasFailed else { return }
        symptoms?.received(message, by: consensus)
        consensus.receive(message, as: name, into: &output)
        reactToRaft(into: &output)
    }

    /// Reports that messages to this peer were probably lost.
    package mutating func unreachable(_ peer: MemberID, into output: inout Output) {
        operate(.unreachable(peer), into: &output)
    }

    /// Describes the connection to the leader. While it's congested, this member holds on to its proposals instead of
    /// forwarding them (ProposalBatches.swift). If the leader runs etcd, we don't pipeline ReadIndex requests to it
    /// (LinearizableReads.swift). A shell with a real network calls this in every turn.
    package mutating func leaderConnection(isCongested: Bool, isToEtcd: Bool = false) {
        servingIfAvailable?.proposals.isLeaderCongested = isCongested
        servingIfAvailable?.reads.isLeaderEtcd = isToEtcd
    }

    /// Reports that a peer has connected, or that we've lost every connection to it.
    package mutating func peer(_ peer: MemberID, isConnected: Bool, into output: inout Output) {
        consensus.note(peer, isConnected: isConnected)
        if !isConnected { symptoms?.disconnected(from: peer) }
        reactToRaft(into: &output)
    }

    /// Reports that after losing every connection to a peer, we couldn't open a new one.
    package mutating func reconnectFailed(to peer: MemberID, into output: inout Output) {
        // An optimization for faster failover. If this is the leader, it has probably crashed, so the follower needn't
        // sit out a full election timeout (EarlyElections.swift). Closed connections alone are too little evidence: a
        // proxy may have reset them, and we'd reject requests that require a leader while that leader is healthy.
        if options.electsEarly, peer == leader { operate(.forgetLeader, into: &output) }
    }

    /// Reports that this member is no longer in the cluster. If it was down when it was removed, it only finds out when
    /// the others reject its messages.
    package mutating func wasRemoved(into output: inout Output) { consensus.reportRemoval(into: &output) }

    // MARK: The WAL

    /// Reports that every WAL write up to and including `ticket` (a write's sequence number) is durable. The other
    /// arguments are only for tracing: they give the last entry the fsync covered, and what it cost.
    package mutating func logDurable(
        _ ticket: Raft.Ticket, last: Raft.Position? = nil, bytes: Int = 0, records: Int = 0, nanoseconds: UInt64 = 0,
        into output: inout Output
    ) {
        guard !hasFailed else { return }
        if trace.isOn {
            let last = last ?? consensus.raft.log.last
            trace.cause = trace.emit(
                LogSynced(
                    index: last.index, term: last.term, sizeBytes: bytes, ticket: ticket.rawValue, records: records,
                    nanoseconds: nanoseconds))
        }
        consensus.logDurable(ticket, into: &output)
        reactToRaft(into: &output)
        trace.cause = .none
    }

    /// Stops this member after a failed write or fsync. It can no longer make anything durable, so it must not
    /// acknowledge anything either.
    package mutating func storageFailed(_ why: String, into output: inout Output) {
        if !hasFailed { consensus.fail(why, into: &output) }
    }
}
