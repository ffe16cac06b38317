// Member.swift: one complete cluster member, without I/O. START HERE.
//
// Raft makes the members agree on a log of entries, but does not know what the entries mean. The state machine applies
// the entries, but does not know which client sent them. A member joins the two, and has one half for each:
//
//                 ConsensusHalf                                ServingHalf
//     peers <---> Raft, and the messages    <-- proposals ---- requests that wait      <---> clients
//     log   <---> that wait for the disk    --- committed ---> state machine, watchers <---> database file
//                                               entries
//
// Both halves run on one thread, so a heartbeat waits until the serving half has finished its current step. Most steps
// take a microsecond. A long read pauses after each slice, and for an expensive entry, the serving half moves to another
// thread (Job.swift). Work/WorkLimits.swift says what can still delay a heartbeat. Between the halves is a small third
// part, which measures the time of leases (Lessor.swift).
//
// RULES    Member-M1  an entry changes the database once, even if the member crashes and reads it again.
//          Member-M2  a write is acknowledged only when a quorum has it on disk, even if the quorum is one member.
//          Member-M3  a linearizable read sees every write that was acknowledged before the read arrived.
//          Member-M4  the effect of an entry depends only on the entry and the replicated state: not on the time, a
//              setting or a waiting request. This keeps all members equal.
//          Member-M5  a member that cannot apply an entry stops and reports the entry. It never skips one.
//          Member-M6  the database on disk never contains an entry that the log on disk lacks (PageBatches.swift).
// IN ETCD    server/etcdserver/server.go: EtcdServer.
// READ NEXT  ServingHalf.swift

package import Identifiers
package import Raft
package import RaftMessages
package import Trace
import Work

/// One cluster member.
///
/// It is a value, with no clock, disk, socket, random generator or thread. Time, messages and completed disk writes
/// arrive as method calls, and everything that the member wants done is appended to an output (MemberOutput.swift). A
/// test can therefore run a whole cluster, crash a member between any two effects, and repeat the run from its seed.
///
/// The caller (the "shell") works in turns, one for each pass of its event loop:
///
///     advance(toMilliseconds:)                                        first, and whenever the time has changed
///     tick, received, logDurable, pagesDurable, request, ...          for each event that has arrived
///     finishTurn                                                      last, once
///     execute `output.effects` in order, then call `output.removeAll()`
///     if `hasWork`, begin the next turn at once; otherwise wait for an event or until `nextWakeMilliseconds`
///
/// This file has the inputs for the consensus half, and ServingInputs.swift those for the other one. The properties of
/// a `Summary`, such as `revision`, can be read as properties of the member.
@dynamicMemberLookup
package struct Member: ~Copyable {
    package let id: MemberID
    package let cluster: ClusterID
    package let options: Options
    package let trace: Tracer

    var consensus: ConsensusHalf
    /// Nil while it is away in a job.
    var servingIfAvailable: ServingHalf?
    var lessor: Lessor
    /// Nil unless a job is in progress.
    var appliedLeasesBeforeJob: AppliedLeases?
    var inbox = Inbox()

    /// The work of the last turn that has ended (Work.swift).
    package private(set) var lastTurnWork = 0

    /// MemberStartup.swift restores the halves.
    init(_ consensus: ConsensusHalf, _ serving: consuming ServingHalf) {
        id = serving.shared.id
        cluster = serving.shared.cluster
        options = serving.shared.options
        trace = serving.shared.trace
        lessor = Lessor(serving.shared)
        self.consensus = consensus
        servingIfAvailable = consume serving
    }

    // MARK: Properties

    /// The serving half. Use this only while it is not away.
    var serving: ServingHalf {
        _read {
            switch servingIfAvailable {
            case .some(let serving): yield serving
            case .none: preconditionFailure("the serving half is used while it is away")
            }
        }
        _modify { yield &servingIfAvailable! }
    }

    /// The time of the last `advance`, in milliseconds from any origin.
    package var now: Int64 { consensus.now }
    package var raft: Raft { _read { yield consensus.raft } }
    /// The leader that this member knows, or `.none`.
    package var leader: MemberID { consensus.raft.leader }
    package var isLeader: Bool { consensus.raft.role == .leader }
    package var term: Term { consensus.raft.term }
    /// The last entry of the log.
    package var lastEntry: LogIndex { consensus.raft.log.last.index }
    /// The commit index that this member knows.
    package var committed: LogIndex { consensus.raft.log.committed }
    /// Whether this member was removed from the cluster.
    package var isRemoved: Bool { consensus.isRemoved }
    /// Whether this member has stopped because of an error. All inputs are then ignored, and requests get an error.
    package var hasFailed: Bool { consensus.hasFailed || !isBusyWithJob && serving.shared.hasFailed }

    // MARK: The turn

    /// Sets the time, in milliseconds from any origin. Requests that waited too long fail.
    ///
    /// The time must not go back, and the shell must have read it after the next input arrived. With an earlier time, a
    /// leader that was paused would renew a lease that its successor has revoked.
    package mutating func advance(toMilliseconds time: Int64, into output: inout Output) {
        precondition(time >= now, "the clock went backwards, from \(now) to \(time) ms")
        consensus.now = time
        guard !hasFailed else { return }
        servingIfAvailable?.advance(toMilliseconds: time, into: &output)
        inbox.expire(at: time, options, trace, into: &output)
    }

    /// Ends a turn: proposes the new entries, starts the new reads, and continues long work (TurnOrder.swift).
    package mutating func finishTurn(into output: inout Output) {
        lastTurnWork = 0
        guard !hasFailed else { return }
        deliverWaitingInputs(units: options.work.turn, into: &output)
        lastTurnWork = servingIfAvailable?.finishTurn(&consensus, into: &output) ?? 0
        guard !hasFailed else { return }
        lastTurnWork += finishTurnOfLessor(into: &output)
        if let due = consensus.nextReadRound, now >= due { operate(.pipelineReads, into: &output) }
        startJobForExpensiveWork(into: &output)
    }

    /// Whether the next turn should begin at once, because work is left that needs no further event.
    package var hasWork: Bool { nextWakeMilliseconds == .atOnce }

    /// When to begin the next turn if no event arrives earlier. Nil means that there is no deadline.
    package var nextWakeMilliseconds: Int64? {
        if hasFailed { return nil }
        if !isBusyWithJob, !inbox.isEmpty { return .atOnce }
        let ofRequests = isBusyWithJob ? inbox.nextDeadline(options) : serving.nextWake
        let wake = min(ofRequests ?? .max, lessor.nextWake ?? .max, consensus.nextReadRound ?? .max)
        return wake < .max ? wake : nil
    }

    /// Lets the serving half react to what Raft has done.
    mutating func reactToRaft(into output: inout Output) { servingIfAvailable?.reactToRaft(&consensus, into: &output) }

    /// Advances Raft's clock by one tick, the unit of its election and heartbeat timeouts.
    package mutating func tick(into output: inout Output) {
        guard !hasFailed else { return }
        consensus.tick(into: &output)
        reactToRaft(into: &output)
    }

    /// Passes an input to Raft. With `transferLeadership`, `proposeChange` or `campaign`, the simulator starts an
    /// election at any time, or changes the members in ways that etcd does not offer.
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
        consensus.receive(message, as: name, into: &output)
        reactToRaft(into: &output)
    }

    /// Reports that messages to this peer were probably lost.
    package mutating func unreachable(_ peer: MemberID, into output: inout Output) {
        operate(.unreachable(peer), into: &output)
    }

    /// Describes the connection to the leader. While it's congested, this member holds on to its proposals instead of
    /// forwarding them (ProposalBatches.swift). A shell with a real network calls this in every turn.
    package mutating func leaderConnection(isCongested: Bool, isToEtcd: Bool = false) {
        servingIfAvailable?.proposals.isLeaderCongested = isCongested
        servingIfAvailable?.reads.isLeaderEtcd = isToEtcd
    }

    /// Reports that a peer was connected, or that all connections to it were lost. If the peer leads, it has probably
    /// crashed, and an election can begin earlier (Raft/Elections.swift).
    package mutating func peer(_ peer: MemberID, isConnected: Bool, into output: inout Output) {
        consensus.note(peer, isConnected: isConnected)
        if !isConnected, options.electsEarly, peer == leader { operate(.forgetLeader, into: &output) }
        reactToRaft(into: &output)
    }

    /// Reports that this member is not in the cluster any more. A member that was down during its removal learns it
    /// from the others, which reject its messages.
    package mutating func wasRemoved(into output: inout Output) { consensus.reportRemoval(into: &output) }

    // MARK: The log

    /// Reports that all log writes up to this ticket, the number of a write, are durable. The other arguments are for
    /// the trace only: the last entry of the sync, and its cost.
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

    /// Stops this member because a write or a sync failed. It can no longer make anything durable, so it must not
    /// acknowledge anything either.
    package mutating func storageFailed(_ why: String, into output: inout Output) {
        if !hasFailed { consensus.fail(why, into: &output) }
    }
}
