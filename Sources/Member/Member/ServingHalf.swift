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
// Each task has a file, and keeps its state in one property of this struct.
//
// IN ETCD    server/etcdserver/v3_server.go, and applyAll in server.go.
// READ NEXT  Requests.swift

import Auth
import Containers
import EtcdAPI
import Identifiers
import MVCC
import Membership
import StateMachine
import Trace
import Watch

struct ServingHalf: ~Copyable {
    typealias Output = Member.Output
    typealias Options = Member.Options
    typealias Method = Member.Method

    let id: MemberID
    let cluster: ClusterID
    let options: Options

    var state: StateMachine
    /// The watchers connected to this member. They are not replicated.
    var hub: WatchHub

    // What all parts may read.

    /// A copy, which `reactToRaft` renews whenever Raft has run.
    private(set) var raft: RaftStatus
    var now: Int64 = 0
    /// The last entry that was applied since the start, or at first the index of the log's snapshot. The database may
    /// already contain later entries. They are passed to the state machine again, but do not change the database again
    /// (Member-M1).
    var applied: LogIndex
    /// The last entry to apply before the start is complete. Nil when it is.
    var lastOfStart: LogIndex?
    /// Whether `finishReplay` has yet to run. After a long log, that is later than the end of the start.
    var isReplaying = true
    /// Whether this member is a learner. Learners reject writes and linearizable reads.
    private(set) var isLearner: Bool
    /// Whether an entry has removed this member from the cluster.
    private var wasRemoved = false
    private(set) var hasFailed = false
    private(set) var trace: Tracer
    var turn: TurnWork
    /// The user and the connection of the request that is being handled.
    var identity = Identity()
    var connection = ClientConnection()

    // Requests.

    var waiting = WaitingRequests()
    var numbers: RequestNumbers
    var proposals = Proposals()
    var reads = LinearizableReads()
    var longReads = LongReads()
    var pausedReads = PausedReads()
    var leaderCalls = LeaderCalls()
    var early = EarlyRequests()
    var passwords = Passwords()
    var leaseCalls: LeaseCalls
    var expensive = ExpensiveWork()
    /// The watch streams that have ended, and still have watchers.
    var closingStreams: [WatchStreamID] = []

    // The database file.

    var pages = PageBatches()
    var pins = PinnedVersions()
    var snapshots: MemberSnapshots
    var compacting = Compacting()
    var defragmenting = Defragmenting()
    var quota = Quota()

    // What a member does without a client.

    var publishing = Publishing()
    var versions: Versions
    var autoCompaction: AutoCompaction
    var dataChecks: DataChecks
    var leaseClock = LeaseClock()
    var leaseCounts = LeaseCounts()

    init(
        id: MemberID, cluster: ClusterID, options: Options, raft: RaftStatus, state: consuming StateMachine,
        hub: consuming WatchHub, versions: Versions, numbers: RequestNumbers, trace: Tracer
    ) {
        self.id = id
        self.cluster = cluster
        self.options = options
        self.raft = raft
        self.numbers = numbers
        self.trace = trace
        applied = raft.lastToApply
        isLearner = state.membership[id]?.isLearner ?? false
        turn = TurnWork(options.work)
        snapshots = MemberSnapshots(last: applied)
        leaseCalls = LeaseCalls(options)
        dataChecks = DataChecks(options)
        autoCompaction = AutoCompaction(options.retention)
        self.versions = versions
        self.state = state
        self.hub = hub
    }

    var isLeader: Bool { raft.isLeader }

    /// The fields about this member that every response contains.
    var header: HeaderFields { HeaderFields(cluster: cluster, member: id, term: raft.term) }

    mutating func advance(toMilliseconds time: Int64, into output: inout Output) {
        now = time
        state.auth.tokens.advance(toMilliseconds: now)
        expireRequests(into: &output)
        expireReads(into: &output)
        if !leaseCalls.isEmpty { leaseCalls.expire(at: now, hasLeader: raft.leader != .none, trace, into: &output) }
    }

    /// Reacts to what Raft has done. Applying entries can lead to more news and more entries, so this repeats until
    /// nothing is left, or the turn has done enough.
    mutating func reactToRaft(_ consensus: inout ConsensusHalf, into output: inout Output) {
        while !hasFailed, !consensus.hasFailed {
            raft = consensus.status
            releasePages(into: &output)
            while let news = consensus.takeNews() { take(news, into: &output) }
            guard applyCommitted(&consensus, into: &output) else { break }
        }
        // A leader that was removed first tells the others, and then steps down (Raft/ConfigurationEntries.swift).
        if wasRemoved, !isLeader { consensus.reportRemoval(into: &output) }
    }

    private mutating func take(_ news: ConsensusHalf.News, into output: inout Output) {
        switch news {
        case .leadership(let isNewLeader):
            noteNewTerm()
            retryLeaderCalls()
            guard isNewLeader else { return }
            failRequestedReads(.leaderChanged, into: &output)
            leaseCalls.retry(at: now)
        case .readIndex(let index, let context): readIndexKnown(at: index, context, into: &output)
        case .sendSnapshot(let message, let event): waitForPages(to: .offer(message, event))
        case .restore(let snapshot):
            // This follows `releasePages`, so the shell gets all batches of the old database before it replaces the
            // file.
            output.effects.append(.restore(output.snapshots.count))
            output.snapshots.append(snapshot)
        }
    }

    /// Updates everything that depends on the list of members.
    mutating func noteMembership(into output: inout Output) {
        isLearner = state.membership[id]?.isLearner ?? false
        wasRemoved = state.membership.wasRemoved(id)
        updateVersions()
        publishing.isStale = true
        output.effects.append(.membership)
    }

    /// Where all parts report their events from now on.
    mutating func report(to tracer: Tracer) {
        (trace, hub.trace) = (tracer, tracer)
        state.report(to: tracer)
    }

    /// Stops this member because of an error that it cannot repair.
    mutating func fail(_ why: String, into output: inout Output) {
        if !hasFailed { output.stop(why) }
        hasFailed = true
    }
}
