// Job.swift: running an expensive write on a background thread while Raft keeps going.
//
// Deleting a million keys takes a second, and a leader that sends no heartbeats for that long risks being replaced. We
// could split the work into small steps, but then every write algorithm would have to be able to pause and resume.
// Instead, the entire serving half (the data and the client requests) moves to another thread, does the work in one go,
// and comes back. We call that a job. The consensus half, which runs Raft, stays on the event loop:
//
//     event loop     apply 41 | 42 is expensive | tick, append, vote, tick ... | reply to 42, apply 43
//                                   | job                                      ^ takeBack
//     other thread                  +---> apply 42 ----------------------------+
//
// The halves share no mutable state, so there are no locks. The member doesn't even know about threads. It hands the
// job to the shell as a `job` effect, and the shell decides where and when to call `run`.
//
// A job can apply one entry, and it can notify the synced watchers of one write whose events are very numerous or slow
// to read. Reads never need a job.
//
// During a job, the serving half's inputs are queued (Inbox.swift) and its reads and streams pause. Peers and metrics
// see the `Summary` it left behind. Leases still expire, and most can still be renewed (Lessor.swift).
//
// RULES    Member-J1  a job does exactly what the event loop would have done. Cost only decides where the work runs.
// IN ETCD    entries are always applied on a separate goroutine from Raft's, and the store is protected by locks.
// READ NEXT  Inbox.swift
// SHOWN BY   JobTests; random runs of the simulator; Tests/Processes/Limits/test_expensive_requests.py

import MVCC
import Trace
import Work

/// Carries the serving half to another thread, and brings it back with the results.
package final class Job {
    fileprivate var serving: ServingHalf?
    /// Trace events from the job's thread, which `takeBack` adds to the member's trace.
    fileprivate let events = TraceBuffer()
    fileprivate var watchersError: StoreError?
    fileprivate var entry: AppliedEntry?

    fileprivate init(_ serving: consuming ServingHalf?) { self.serving = consume serving }

    /// The names of the tasks that `run` performed, for the server's logs.
    package private(set) var tasks: [String] = []

    /// Does the work. Call it on any thread, then pass the job to `takeBack` on the event loop.
    package func run() {
        if serving?.watchers.needsJob == true { tasks.append("watchers") }
        watchersError = serving?.notifyWatchers()
        entry = serving?.applyExpensiveEntry()
        if let name = entry?.name { tasks.append(name) }
    }
}

extension Member {
    /// Whether the serving half is busy with a background job.
    package var isBusyWithJob: Bool { inbox.jobStartedAt != nil }

    /// How long the current job has been running, or nil if there isn't one.
    package var jobMilliseconds: Int64? { inbox.jobStartedAt.map { now - $0 } }

    /// Whether a new input for the serving half has to be queued. This stays true after a job until the inbox has
    /// drained, so new inputs can't overtake older ones.
    package var isBusy: Bool { isBusyWithJob || !inbox.isEmpty }

    /// Starts a job if the serving half has set aside expensive work. Called at the end of each event loop iteration.
    mutating func startJobForExpensiveWork(into output: inout Output) {
        guard servingIfAvailable?.needsJob == true, !hasFailed else { return }

        // Copy what the event loop will need in the meantime: the summary for the shell, the waiting requests so they
        // can time out, and the leases so keepalives can still be answered.
        inbox.jobStarted(at: now, leaving: summary, with: serving.shared.waiting)
        appliedLeasesBeforeJob = appliedLeases

        // Move the serving half into the job. This leaves nil behind, so the event loop has no way to reach it while
        // the other thread is using it. It also gets its own trace buffer, since Raft keeps writing to the member's
        // trace.
        let job = Job(servingIfAvailable.take())
        if trace.isOn { job.serving?.report(to: job.events.makeTracer()) }
        output.effects.append(.job(job))
    }

    /// Takes the serving half back after `run`, and replies to the job's entry. Queued inputs are delivered later, by
    /// `deliverWaitingInputs`.
    package mutating func takeBack(_ job: Job, into output: inout Output) {
        precondition(isBusyWithJob, "no job is in progress")
        servingIfAvailable = job.serving.take()
        appliedLeasesBeforeJob = nil
        servingIfAvailable?.report(to: trace)
        let timedOut = inbox.jobFinished()
        guard !hasFailed else { return }

        // Wrap up the job's entry first. It has changed the data, but the member's applied index doesn't include it
        // yet.
        trace.cause = job.entry?.cause ?? .none
        trace.join(job.events)
        servingIfAvailable?.finish(job, without: timedOut, &consensus, into: &output)
        trace.cause = .none

        // Raft and the clock have moved on during the job. Catch up with any leader changes and newly committed
        // entries, and then with the requests that have timed out.
        reactToRaft(into: &output)
        servingIfAvailable?.advance(toMilliseconds: consensus.now, into: &output)
    }

    /// Delivers queued inputs, oldest first, until `units` of work are spent. Each one is charged as a request, so a
    /// full inbox drains gradually instead of stalling the event loop.
    mutating func deliverWaitingInputs(units: Int, into output: inout Output) {
        var budget = options.work.budget(units)
        while !isBusyWithJob, !hasFailed, !budget.isSpent, let input = inbox.take() {
            budget.spend(Cost.request)
            input(&serving, &output)
        }
    }
}

extension ServingHalf {
    /// Whether expensive work is waiting. A member that's shutting down doesn't start any, since it can apply the entry
    /// from the Raft log after it restarts.
    fileprivate var needsJob: Bool { (expensiveEntry != nil || watchers.needsJob) && !pages.isClosing }

    fileprivate mutating func notifyWatchers() -> StoreError? { watchers.notifyInJob(shared) }

    /// Forgets the requests that timed out during the job, and handles the job's results.
    fileprivate mutating func finish(
        _ job: Job, without timedOut: [RequestID], _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        shared.now = consensus.now

        // The inbox has already sent these clients an error. Remove their requests before replying to the entry, whose
        // own client may be among them and mustn't get a second response.
        for id in timedOut { if let request = shared.waiting.take(id) { forget(request) } }
        if let error = job.watchersError { return WatchScheduler.fail(error, &shared, into: &output) }
        if let entry = job.entry { finish(entry, &consensus, into: &output) }
    }
}
