// Job.swift: expensive work on another thread, while Raft continues.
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
// WHILE THE HALF IS AWAY, its inputs wait in the inbox, in order, and its reads and streams pause. Peers and metrics
// see the `Summary` that it has left behind. Only leases cannot wait, so a stand-in serves them (LeaseStandIn.swift).
//
// RULES    Member-J1  a job does what the event loop would have done. Its cost decides only where.
//          Member-J2  no lease expires while a renewal of it waits in the leader's inbox.
// IN ETCD    entries are always applied by another goroutine than Raft's, and locks protect the store.
// READ NEXT  ServingInputs.swift
// SHOWN BY   JobTests; random runs of the simulator; Tests/Limits/test_expensive_requests.py

import Bytes
import Containers
import Identifiers
import MVCC
import RaftMessages
import StateMachine
import Trace
import Work

/// The work that waits for the next job. The parts of the serving half add it when they find it expensive.
struct ExpensiveWork {
    enum Watchers { case notify, catchUp }

    var watchers: Watchers?
    /// Read-only transactions with their encoded requests. Each job evaluates one.
    private var transactions = Queue<(id: RequestID, message: ByteSlice)>()
    private(set) var transactionBytes = 0
    private static let transactionLimit = threshold(100_000, atLeast: 1)
    /// The next entry to apply, and the trace event that has committed it.
    var entry: (entry: Entry, cause: EventSequence)?

    var isEmpty: Bool { watchers == nil && transactions.isEmpty && entry == nil }

    /// Returns false if too many transactions wait already.
    mutating func add(transaction id: RequestID, _ message: ByteView, over connection: ClientConnection) -> Bool {
        guard transactions.count < connection.limit(Self.transactionLimit),
            transactionBytes < connection.limit(64 << 20)
        else { return false }
        transactions.append((id, ByteSlice(copying: message)))
        transactionBytes += message.count
        return true
    }

    mutating func takeTransaction() -> (id: RequestID, message: ByteSlice)? {
        let first = transactions.popFirst()
        transactionBytes -= first?.message.count ?? 0
        return first
    }
}

/// The serving half on its way to another thread and back.
package final class Job {
    fileprivate var serving: ServingHalf?
    fileprivate let events = TraceBuffer()
    fileprivate var watchersError: StoreError?
    fileprivate var transaction: EvaluatedTransaction?
    fileprivate var entry: AppliedEntry?

    fileprivate init(_ serving: consuming ServingHalf?) { self.serving = consume serving }

    /// What `run` has done, for the server's log.
    package private(set) var tasks: [String] = []

    /// Does the work, on any thread. Then pass the job to `takeBack`.
    package func run() {
        if serving?.expensive.watchers != nil { tasks.append("watchers") }
        // The watchers come first, because they were chosen before the entry changes the store.
        watchersError = serving?.updateExpensiveWatchers()
        transaction = serving?.evaluateExpensiveTransaction()
        if transaction != nil { tasks.append("txn") }
        entry = serving?.applyExpensiveEntry()
        if let name = entry?.name { tasks.append(name) }
    }
}

/// The inputs that wait for the serving half.
struct Inbox {
    typealias Input = (inout ServingHalf, inout Member.Output) -> Void

    private var inputs = Queue<(input: Input, byteCount: Int, renewing: LeaseID?)>()
    private(set) var byteCount = 0
    /// How many renewals wait for each lease. These leases do not expire (Member-J2), but all others do.
    private(set) var renewals: [LeaseID: Int] = [:]
    /// What the half has left behind. Nil while it is here.
    fileprivate(set) var summary: Member.Summary?
    /// The watch streams that the half does not know yet.
    var unopenedStreams: Set<UInt64> = []

    var isEmpty: Bool { inputs.isEmpty }

    /// Whether further messages of clients are rejected. All other inputs answer an effect, which limits their number.
    func isFull(_ options: Member.Options, for connection: ClientConnection) -> Bool {
        inputs.count >= connection.limit(options.waitingRequests) || byteCount >= connection.limit(64 << 20)
    }

    mutating func add(byteCount: Int = 0, renewing lease: LeaseID? = nil, _ input: @escaping Input) {
        if let lease { renewals[lease, default: 0] += 1 }
        inputs.append((input, byteCount, lease))
        self.byteCount += byteCount
    }

    fileprivate mutating func take() -> Input? {
        guard let first = inputs.popFirst() else { return nil }
        byteCount -= first.byteCount
        if let lease = first.renewing { renewals[lease] = renewals[lease].flatMap { $0 > 1 ? $0 - 1 : nil } }
        return first.input
    }
}

extension Member {
    /// Whether the serving half is in a job.
    package var isAway: Bool { standIn != nil }

    /// Whether an input for the serving half would wait.
    package var isBusy: Bool { isAway || !inbox.isEmpty }

    /// Sends the serving half in a job if it has expensive work. A member that shuts down leaves that work to its
    /// next start.
    mutating func startJobForExpensiveWork(into output: inout Output) {
        guard !serving.expensive.isEmpty, !serving.pages.isClosing, !hasFailed else { return }
        inbox.summary = summary
        standIn = LeaseStandIn(for: &serving)
        let job = Job(servingUnlessAway.take())
        if trace.isOn { job.serving?.report(to: job.events.makeTracer()) }
        output.job = job
        output.effects.append(.job)
    }

    /// Takes the serving half back after `run`, and replies to the requests that have waited for the job.
    package mutating func takeBack(_ job: Job, into output: inout Output) {
        precondition(isAway, "no job is in progress")
        inbox.summary = nil
        servingUnlessAway = job.serving.take()
        standIn?.giveBack(to: &servingUnlessAway!)
        standIn = nil
        servingUnlessAway?.report(to: trace)
        guard !hasFailed else { return }
        trace.cause = job.entry?.cause ?? .none
        trace.join(job.events)
        servingUnlessAway?.finish(job, &consensus, into: &output)
        trace.cause = .none
        reactToRaft(into: &output)
        servingUnlessAway?.advance(toMilliseconds: consensus.now, into: &output)
    }

    /// Delivers the oldest inputs: `count` of them, or as many as a turn can handle.
    mutating func deliverWaitingInputs(_ count: Int? = nil, into output: inout Output) {
        guard !isAway, !inbox.isEmpty else { return }
        for _ in 0..<(count ?? max(1, options.work.turn / Store.costOfChange)) {
            guard !hasFailed, let input = inbox.take() else { return }
            input(&serving, &output)
        }
    }
}

extension ServingHalf {
    fileprivate mutating func finish(_ job: Job, _ consensus: inout ConsensusHalf, into output: inout Output) {
        now = consensus.now
        leaseCalls.retry(at: now)
        if let error = job.watchersError { return watchingFailed(error, into: &output) }
        if let transaction = job.transaction { finish(transaction, into: &output) }
        if let entry = job.entry { finish(entry, &consensus, into: &output) }
    }
}
