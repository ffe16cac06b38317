// ServingHalf.swift: the half of a member that owns the data and serves clients.
//
// A member can't just execute a write when it arrives, because every member has to apply the same writes in the same
// order. So the serving half numbers the request and proposes it to Raft, batched with the other writes from that turn.
// When the entry comes back committed, the number tells it which client to answer:
//
//     request(put) ---> check ---> request number, encoded entry ---> batch of this turn
//                                                                        | finishTurn proposes the whole batch
//                                                                        v
//     logDurable, received -----------------------------------> ConsensusHalf ---> persist, send
//                                                                        | entries 41...43 are committed
//              +---------------------------------------------------------+
//              v
//         StateMachine                        applies each entry once, in order
//              | result
//              v
//     a request waits for this number?  --->  reply #7
//     a watcher's range has this key?   --->  watch 3
//     a batch of changed pages is due?  --->  pages
//
// The work is divided among components, each with its own file and private state. This struct's extensions only wire
// them together: Requests.swift for client requests, Applying.swift for committed entries, DatabaseMaintenance.swift
// for the database file, LeaseRequests.swift for the lessor, and TurnOrder.swift for everything else.
//
// IN ETCD    server/etcdserver/v3_server.go, and applyAll in server.go.
// READ NEXT  SharedState.swift

import Apply
import Auth
import Containers
import EtcdAPI
import Membership
import RaftMessages
import Trace
import Watch
import Work

struct ServingHalf: ~Copyable {
    var shared: SharedState

    // Components that serve clients.

    var admission = Admission()
    var passwords = Passwords()
    var proposals = ProposalBatches()
    var reads = LinearizableReads()
    var slicedReads = SlicedReads()
    var watchers: WatchScheduler
    var leaderCalls = LeaderCalls()

    // Maintenance.

    var pages = PageBatches()
    var snapshots: MemberSnapshots
    var compacting = Compacting()
    var defragmenting = Defragmenting()
    var quota = Quota()
    var publishing = Publishing()
    var autoCompaction: AutoCompaction
    var corruptionChecker: CorruptionChecker
    var startup = Startup()

    /// Applied lease changes that the lessor hasn't picked up yet.
    var leaseChanges = Queue<LeaseChange>()
    /// The next entry and the trace event that committed it, if it's expensive enough to need a background job. No
    /// later entry can be applied while this is set.
    var expensiveEntry: (entry: Entry, cause: EventSequence)?
    /// Whether an entry has removed this member from the cluster.
    private var wasRemoved = false

    init(_ shared: consuming SharedState, _ hub: consuming WatchHub) {
        watchers = WatchScheduler(hub)
        snapshots = MemberSnapshots(last: shared.applied)
        autoCompaction = AutoCompaction(shared.options.retention)
        corruptionChecker = CorruptionChecker(shared.options)
        self.shared = shared
    }

    /// Sets the time and rejects requests that have timed out.
    mutating func advance(toMilliseconds time: Int64, into output: inout Output) {
        shared.now = time
        shared.state.auth.tokens.advance(toMilliseconds: time)

        // Time out requests oldest first. Thousands can expire together, say after losing quorum, so cap how many we
        // handle per call. A write that was already proposed may still commit after its client gets the error.
        for _ in 0..<shared.options.work.slice {
            guard let request = shared.waiting.takeOldest(since: time - shared.options.requestMilliseconds) else {
                break
            }
            let isNeverApplied = forget(request)
            shared.reject(request.call, request.timeout(isNeverApplied: isNeverApplied, shared), into: &output)
        }

        // ReadIndex requests time out too. That fails the whole batch of reads, and `serveDueReads` sends the errors.
        while reads.expire(shared) { serveDueReads(into: &output) }
    }

    /// Releases whatever a component holds for a request that was removed from the waiting table unanswered. Returns
    /// true for a write that hadn't been proposed yet, and now never will be.
    @discardableResult
    mutating func forget(_ request: WaitingRequests.Request) -> Bool {
        switch request.work {
        case .entry(let entry): return proposals.drop(entry, &shared)
        case .readIndex(let read): reads.forget(read)
        case .slices(let read): slicedReads.forget(read, of: request.call.id, &shared)
        case .password(let call): passwords.forget(call)
        case .pages, .compaction, .defragmentation, .leader, .login: break
        }
        return false
    }

    /// Handles Raft's events and applies committed entries, until we've caught up or have to pause, for example because
    /// the turn's budget is spent.
    mutating func reactToRaft(_ consensus: inout ConsensusHalf, into output: inout Output) {
        while !shared.hasFailed, !consensus.hasFailed {
            // Refresh our copy of Raft's status, and let the shell write the database pages whose entries are now
            // durable. If they were written any sooner, a crash could leave the database with entries the WAL doesn't
            // have (Member-M6).
            shared.raft = consensus.status
            pages.release(upTo: shared.raft.durable, into: &output)

            // Handle the events, then apply entries and report our progress to Raft. That can produce more events and
            // more entries to apply, which is why we loop.
            while let raftEvent = consensus.takeEvent() { handle(raftEvent, into: &output) }
            guard applyCommitted(&consensus, into: &output) else { break }
        }

        // A removed leader has to tell the others before it steps down (Raft/ConfigurationEntries.swift), so don't ask
        // the shell to exit until it has. A client may also be waiting for the removal to reach the database file.
        if wasRemoved, !shared.isLeader, !pages.holdsMembershipReply { consensus.reportRemoval(into: &output) }
    }

    private mutating func handle(_ raftEvent: ConsensusHalf.RaftEvent, into output: inout Output) {
        switch raftEvent {
        case .leadership(let isNewLeader):
            publishing.noteNewTerm(&proposals)
            leaderCalls.retry(at: shared.now)

            // The old leader may never answer our ReadIndex requests. Fail the oldest batch of reads with the error
            // that etcd's clients expect and retry on. Any later batches ask again right away.
            guard isNewLeader else { return }
            if reads.fail(.leaderChanged) { serveDueReads(into: &output) }
        case .readIndex(let index, let context):
            if reads.receiveReadIndex(index, context, shared) { serveDueReads(into: &output) }
        case .sendSnapshot(let message, let event): pages.wait(to: .offer(message, event))
        case .restore(let snapshot):
            // `reactToRaft` has already called `release`, so the shell gets all of the old database's page batches
            // before it replaces the file.
            output.effects.append(.restore(snapshot))
        }
    }

    /// Updates everything that depends on the list of members.
    mutating func noteMembership(into output: inout Output) {
        shared.isLearner = shared.state.membership[shared.id]?.isLearner ?? false
        wasRemoved = shared.state.membership.wasRemoved(shared.id)
        Versions.update(&shared, lastSnapshot: snapshots.stored)
        publishing.checkAgain()
        output.effects.append(.membership)
    }

    /// Switches to the database that came with the leader's snapshot (ReplacedDatabase.swift).
    mutating func adopt(_ restored: RestoredState, into output: inout Output) {
        // Drop the work that's tied to the old database while it's still in place. A half-finished read can't resume in
        // a different file, and the snapshot already covers any entry that was waiting for a job.
        expensiveEntry = nil
        slicedReads.endAll(&shared, into: &output)
        corruptionChecker.abandon(&shared)
        forgetFile(replacedAt: restored.index, into: &output)

        // Swap in the new state, which jumps the applied index to the snapshot's. We'll never apply the entries in
        // between, so watchers have to get those events from the new store's history, and the membership may have
        // changed as well.
        restored.replaceState(in: &shared)
        watchers.storeReplaced(shared)
        noteMembership(into: &output)
    }

    /// Redirects every component's trace events to `tracer`.
    mutating func report(to tracer: Tracer) {
        shared.trace = tracer
        shared.state.report(to: tracer)
        watchers.report(to: tracer)
    }
}
