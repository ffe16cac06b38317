// Job.swift: expensive writes on another thread, while Raft continues.
//
// Deleting a million keys takes a second, and a leader that sends no heartbeat for a second loses its role. The work
// could be cut into slices, but then every algorithm would have to store where it stopped. Instead, the whole
// serving half moves to another thread, does the work in one piece, and comes back:
//
//     event loop     apply 41 | 42 is expensive | tick, append, vote, tick ... | reply to 42, apply 43
//                                   | job                                      ^ takeBack
//     other thread                  +---> apply 42 ----------------------------+
//
// The halves share nothing that changes, so no lock is needed: the thread that has the value may use it. The member
// does not know about threads. It emits the effect `job`, and the shell decides where and when to call `run`.
//
// A job applies one entry, or gives the synced watchers the events of one write, if these are very many or slow to
// read. Reads never need a job.
//
// WHILE THE HALF IS AWAY, its inputs wait (Inbox.swift), and its reads and streams pause. Peers and metrics see the
// `Summary` that it has left behind. Leases still expire, and most are still renewed (Lessor.swift).
//
// RULES    Member-J1  a job does what the event loop would have done. Its cost decides only where.
// IN ETCD    entries are always applied by another goroutine than Raft's, and locks protect the store.
// READ NEXT  Inbox.swift
// SHOWN BY   JobTests; random runs of the simulator; Tests/Processes/Limits/test_expensive_requests.py

import MVCC
import Trace
import Work

/// The serving half on its way to another thread and back.
package final class Job {
    fileprivate var serving: ServingHalf?
    fileprivate let events = TraceBuffer()
    fileprivate var watchersError: StoreError?
    fileprivate var entry: AppliedEntry?

    fileprivate init(_ serving: consuming ServingHalf?) { self.serving = consume serving }

    /// What `run` has done, for the server's log.
    package private(set) var tasks: [String] = []

    /// Does the work, on any thread. Then pass the job to `takeBack`.
    package func run() {
        if serving?.watchers.needJob == true { tasks.append("watchers") }
        watchersError = serving?.notifyWatchers()
        entry = serving?.applyExpensiveEntry()
        if let name = entry?.name { tasks.append(name) }
    }
}

extension Member {
    /// Whether the serving half is in a job.
    package var isBusyWithJob: Bool { inbox.jobStartedAt != nil }

    /// How long the job in progress has taken so far. Nil without one.
    package var jobMilliseconds: Int64? { inbox.jobStartedAt.map { now - $0 } }

    /// Whether an input for the serving half would wait.
    package var isBusy: Bool { isBusyWithJob || !inbox.isEmpty }

    /// Sends the serving half in a job if it has expensive work.
    mutating func startJobForExpensiveWork(into output: inout Output) {
        guard servingIfAvailable?.needsJob == true, !hasFailed else { return }
        inbox.jobStarted(at: now, leaving: summary, with: serving.shared.waiting)
        appliedLeasesBeforeJob = appliedLeases
        let job = Job(servingIfAvailable.take())
        if trace.isOn { job.serving?.report(to: job.events.makeTracer()) }
        output.effects.append(.job(job))
    }

    /// Takes the serving half back after `run`, and replies to the requests that have waited for the job.
    package mutating func takeBack(_ job: Job, into output: inout Output) {
        precondition(isBusyWithJob, "no job is in progress")
        servingIfAvailable = job.serving.take()
        appliedLeasesBeforeJob = nil
        servingIfAvailable?.report(to: trace)
        let timedOut = inbox.jobFinished()
        guard !hasFailed else { return }
        trace.cause = job.entry?.cause ?? .none
        trace.join(job.events)
        servingIfAvailable?.finish(job, without: timedOut, &consensus, into: &output)
        trace.cause = .none
        reactToRaft(into: &output)
        servingIfAvailable?.advance(toMilliseconds: consensus.now, into: &output)
    }

    /// Delivers the oldest inputs, each of which counts as a request.
    mutating func deliverWaitingInputs(units: Int, into output: inout Output) {
        var budget = options.work.budget(units)
        while !isBusyWithJob, !hasFailed, !budget.isSpent, let input = inbox.take() {
            budget.spend(Cost.request)
            input(&serving, &output)
        }
    }
}

extension ServingHalf {
    /// A member that shuts down leaves expensive work to its next start.
    fileprivate var needsJob: Bool { (expensiveEntry != nil || watchers.needJob) && !pages.isClosing }

    fileprivate mutating func notifyWatchers() -> StoreError? { watchers.notifyInJob(shared) }

    /// Replies to the job's entry, and forgets the requests that have `timedOut` during the job.
    fileprivate mutating func finish(
        _ job: Job, without timedOut: [RequestID], _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        shared.now = consensus.now
        for id in timedOut { if let request = shared.waiting.take(id) { forget(request) } }
        if let error = job.watchersError { return Watchers.fail(error, &shared, into: &output) }
        if let entry = job.entry { finish(entry, &consensus, into: &output) }
    }
}
