// ServingHalf.swift: the half of a member that has the data, and serves clients.
//
// The path of a write:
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
// It consists of PARTS. Each has a file and keeps its state private. The extensions of this struct only connect them:
// Requests.swift for what clients send, Applying.swift for committed entries, DatabaseMaintenance.swift for the database file,
// LeaseRequests.swift for the lessor, and TurnOrder.swift for the rest.
//
// IN ETCD    server/etcdserver/v3_server.go, and applyAll in server.go.
// READ NEXT  SharedState.swift

import Auth
import Containers
import EtcdAPI
import Membership
import RaftMessages
import StateMachine
import Trace
import Watch
import Work

struct ServingHalf: ~Copyable {
    var shared: SharedState

    // For clients.

    var admission = Admission()
    var passwords = Passwords()
    var proposals = Proposals()
    var reads = LinearizableReads()
    var longReads = LongReads()
    var watchers: Watchers
    var leaderCalls = LeaderCalls()

    // Maintenance.

    var pages = PageBatches()
    var snapshots: MemberSnapshots
    var compacting = Compacting()
    var defragmenting = Defragmenting()
    var quota = Quota()
    var publishing = Publishing()
    var autoCompaction: AutoCompaction
    var dataChecks: CorruptionChecker
    var startup = Startup()

    /// What the lessor has yet to learn about the applied entries.
    var leaseChanges = Queue<LeaseChange>()
    /// The next entry to apply and the trace event that has committed it, if it needs a job.
    var expensiveEntry: (entry: Entry, cause: EventSequence)?
    /// Whether an entry has removed this member from the cluster.
    private var wasRemoved = false

    init(_ shared: consuming SharedState, _ hub: consuming WatchHub) {
        watchers = Watchers(hub)
        snapshots = MemberSnapshots(last: shared.applied)
        autoCompaction = AutoCompaction(shared.options.retention)
        dataChecks = CorruptionChecker(shared.options)
        self.shared = shared
    }

    mutating func advance(toMilliseconds time: Int64, into output: inout Output) {
        shared.now = time
        shared.state.auth.tokens.advance(toMilliseconds: time)
        for _ in 0..<shared.options.work.slice {
            guard let request = shared.waiting.takeOldest(since: time - shared.options.requestMilliseconds) else {
                break
            }
            let isNeverApplied = forget(request)
            shared.reject(request.call, request.timeout(isNeverApplied: isNeverApplied, shared), into: &output)
        }
        while reads.expire(shared) { serveDueReads(into: &output) }
    }

    /// Lets a part release what it holds for a request that has left the table without its response. Returns true for
    /// a write whose entry was not proposed yet, and now never will be.
    @discardableResult
    mutating func forget(_ request: WaitingRequests.Request) -> Bool {
        switch request.work {
        case .entry(let entry): return proposals.drop(entry, &shared)
        case .readIndex(let read): reads.forget(read)
        case .slices(let read): longReads.forget(read, of: request.call.id, &shared)
        case .password(let call): passwords.forget(call)
        case .pages, .compaction, .defragmentation, .leader, .login: break
        }
        return false
    }

    /// Reacts to what Raft has done. Applying entries can lead to more news and more entries, so this repeats until
    /// nothing is left, or the turn has done enough.
    mutating func reactToRaft(_ consensus: inout ConsensusHalf, into output: inout Output) {
        while !shared.hasFailed, !consensus.hasFailed {
            shared.raft = consensus.status
            pages.release(upTo: shared.raft.durable, into: &output)
            while let raftEvents = consensus.takeNews() { take(raftEvents, into: &output) }
            guard applyCommitted(&consensus, into: &output) else { break }
        }
        // A leader that was removed first tells the others, and then steps down (Raft/ConfigurationEntries.swift).
        if wasRemoved, !shared.isLeader { consensus.reportRemoval(into: &output) }
    }

    private mutating func take(_ raftEvents: ConsensusHalf.RaftEvent, into output: inout Output) {
        switch raftEvents {
        case .leadership(let isNewLeader):
            publishing.noteNewTerm(&proposals)
            leaderCalls.retry(at: shared.now)
            guard isNewLeader else { return }
            if reads.fail(.leaderChanged) { serveDueReads(into: &output) }
        case .readIndex(let index, let context):
            if reads.indexKnown(index, context, shared) { serveDueReads(into: &output) }
        case .sendSnapshot(let message, let event): pages.wait(to: .offer(message, event))
        case .restore(let snapshot):
            // This follows `release`, so the shell gets all batches of the old database before it replaces the file.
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

    /// Continues with the database that came with a leader's snapshot (ReplacedDatabase.swift).
    mutating func adopt(_ restored: RestoredState, into output: inout Output) {
        expensiveEntry = nil
        longReads.endAll(&shared, into: &output)
        dataChecks.abandon(&shared)
        forgetFile(replacedAt: restored.index, into: &output)
        restored.replaceState(in: &shared)
        watchers.storeReplaced(shared)
        noteMembership(into: &output)
    }

    /// Where all parts report their events from now on.
    mutating func report(to tracer: Tracer) {
        shared.trace = tracer
        shared.state.report(to: tracer)
        watchers.report(to: tracer)
    }
}
