// MemberStartup.swift: how a member starts.
//
// The shell passes what it found on disk: the database, and the content of the log. Before the member does anything, it
// checks three things:
//
//     do the files fit together?     the log must reach the database's applied index, and contain every entry after it
//     is everything supported?       the data in the database, and the entries that are still to be applied (Member-M5)
//     who are the other members?     read from the newest snapshot file, then updated by the log
//
// Nothing here writes a file, so tools check a directory by restoring its member (OfflineData/DryStart.swift).
//
// The parts of the state are restored from different places:
//
//     log         S ........... D .............. committed ... last        D: the applied index of the database
//                 |             |                |             |        S: the index of the log's snapshot
//     members     from the snapshot file at S, then every later change is applied again
//     keys        in the database up to D, then later entries are applied
//     committed   as the log says, but at least D: only committed entries are applied
//     Raft        starts as if only S were applied, and passes on all committed entries after S again
//
// A CLUSTER WITH ONE VOTER needs no election timeout. No other member could lead, so it votes for itself at once and
// can serve its first client a few milliseconds later. (etcd waits up to a second here.)
//
// This is the last file of the module. StateMachine/StateMachine.swift continues with what an entry does.
//
// IN ETCD    server/etcdserver/bootstrap.go: bootstrap.

import Auth
package import Backend
import BoltFile
package import Identifiers
import MVCC
package import Membership
package import Raft
package import RaftMessages
package import StateMachine
package import Trace
import Watch
import Work

extension Member {
    /// Returns the members at the beginning of the log, with which a member is then restored. Throws if the files have a
    /// later version than this server supports, or than `version`, the value of `--cluster-version`.
    package static func checkedMembership(
        of owner: Metadata, _ snapshot: Snapshot?, _ entries: [Entry], _ backend: borrowing Backend,
        version: ClusterVersion? = nil, maxLearners: Int = 1
    ) throws(StopReason) -> Membership {
        // This comes first, because a later format could look like damage.
        let format = try reading(Membership.storageVersion(in: backend))
        if let format, format > ClusterVersion.supported.upperBound {
            throw StopReason(
                "the database has storage version \(format.short), which this server does not support. Use etcd "
                    + "\(format.short) to downgrade it")
        }
        var members: Membership
        do { members = try Membership(of: owner, snapshot) } catch {
            if case .v2Store = error { throw StopReason(error.description) }
            throw StopReason(error.description, fault: .logCorrupt)
        }
        try reading(members.limitLearners(to: maxLearners, after: backend))
        let stored = try reading(Membership.storedVersion(in: backend))
        guard let stored, let objection = stored.objection(toSetting: version) else { return members }
        // A restored database contains the version of the old cluster. The log belongs to a new one, which has no
        // version yet, and may start lower.
        var logged = members
        logged.readAttributes(in: entries)
        if logged.version == nil, ClusterVersion.supported.contains(stored) { return members }
        throw StopReason("invalid downgrade; server version is lower than determined cluster version: \(objection)")
    }

    /// Restores a member from its files. `memory` is the content of the log; its `applied` and `confState` are those of
    /// the log's snapshot. `membership` is from that snapshot's file, or empty without one. `requestSeed` is the time
    /// in milliseconds since 1970. `progress` is called after every 100,000 revisions that the store reads.
    package init(
        id: MemberID, cluster: ClusterID, options: Options = Options(), memory: Raft.PersistentState,
        backend: consuming Backend, membership: Membership, requestSeed: UInt64, trace: Tracer = .off,
        progress: (Int) -> Void = { _ in }
    ) throws(StopReason) {
        let setting = options.version ?? (options.flaws.contains(.upgradesUnasked) ? .v3_7 : nil)
        let versions = try reading(Versions(setting: setting, membership, backend, log: memory.entries))
        trace.emit(MemberStarted(name: options.name, cluster: cluster, version: versions.announced.text))
        try Self.checkFit(memory, backend.applied)
        // The log may not know yet that its last entries are committed, because a commit index is not synced. But those
        // in the database are. Without them, this member could not lead followers that need a snapshot: the snapshot
        // would wait until they are applied, and they would wait for the followers. Raft also writes this commit index
        // to the log. Otherwise the next start would ignore a snapshot that this member saves now
        // (WriteAheadLog/LogReader.swift).
        var memory = memory
        memory.committed = backend.applied.index
        var state = try StateMachine(
            restoring: backend, membership: membership, leases: options.leases, maxLearners: options.maxLearners,
            seed: options.raft.seed, trace: trace,
            progress: progress)
        state.auth.hashPassword = options.hashPassword
        state.auth.tokens.lifetimeMilliseconds = options.tokenMilliseconds
        if !options.appliesJointChanges { try state.check(memory.entries) }
        var watches = options.watches
        watches.fragmentBytes = threshold(options.requestLimitBytes + 512 << 10, atLeast: 100)
        var hub = WatchHub(notified: state.store.revision, limits: watches, seed: options.raft.seed)
        hub.trace = trace
        var raft = Raft(id: id, options: options.raft, restoring: memory)
        raft.trace = trace
        raft.traceStart()
        let consensus = ConsensusHalf(raft, applied: memory.applied, options)
        let shared = SharedState(
            id: id, cluster: cluster, options: options, raft: consensus.status, state: state, versions: versions,
            numbers: RequestNumbers(member: id, startedAt: requestSeed), trace: trace)
        self.init(consensus, ServingHalf(shared, hub))
    }

    /// Throws if the database contains entries that are not in the log, or the log begins too late for it.
    package static func checkFit(_ memory: Raft.PersistentState, _ applied: AppliedState) throws(StopReason) {
        let last = memory.entries.last?.index ?? memory.snapshot.index
        guard let mismatch = applied.mismatch(withLogAfter: memory.snapshot.index, upTo: last) else { return }
        throw StopReason(mismatch.reason, fault: mismatch.fault, advice: mismatch.advice)
    }

    /// Must be the first call, once. Begins to apply the entries that are known to be committed. That can take
    /// many turns. Meanwhile, this member already takes part in the cluster.
    package mutating func start(into output: inout Output) {
        servingIfAvailable?.start(&consensus, into: &output)
        finishTurn(into: &output)
    }
}

/// Reads from the database, and reports an error as damage.
private func reading<Value>(_ read: @autoclosure () throws(BoltError) -> Value) throws(StopReason) -> Value {
    do { return try read() } catch {
        throw StopReason("the database cannot be read: \(error)", fault: .databaseCorrupt)
    }
}

extension ServingHalf {
    fileprivate mutating func start(_ consensus: inout ConsensusHalf, into output: inout Output) {
        if shared.options.flaws.contains(.forgetsAppliedIndex) { Member.Flaws.forgetAppliedIndex(&shared) }
        consensus.step(.applied(through: shared.applied), into: &output)
        reactToRaft(&consensus, into: &output)
        startup.begin(applyingUpTo: shared.raft.lastToApply)
        defragmenting.begin(above: shared.options.defragmentsAtStartAbove, shared)
    }
}

/// What a member has to do once, after it has applied the entries that it found at its start.
struct Startup {
    /// The last entry to apply before the start is complete. Nil when it is.
    private var lastEntry: LogIndex?
    /// Whether `finishReplay` has yet to run. After a long log, that is later than the end of the start.
    private var isReplaying = true

    fileprivate mutating func begin(applyingUpTo last: LogIndex) { lastEntry = last }

    /// Once those entries are applied, completes a new database, and campaigns if this member is the only voter.
    mutating func finish(_ shared: inout SharedState, _ consensus: inout ConsensusHalf, into output: inout Output) {
        guard let last = lastEntry, shared.applied >= last else { return }
        lastEntry = nil
        do throws(StopReason) { try shared.state.prepare() } catch {
            return shared.fail(error.description, into: &output)
        }
        if shared.raft.isOnlyVoter { consensus.step(.campaign, into: &output) }
    }

    /// Once the members in memory are the newest ones, corrects them and the storage version in the database.
    mutating func finishReplay(lastSnapshot: LogIndex, _ shared: inout SharedState, into output: inout Output) {
        guard isReplaying, lastEntry == nil, shared.hasReplayed, !shared.hasFailed else { return }
        isReplaying = false
        do throws(StopReason) {
            if !shared.state.membership.peers.isEmpty { try shared.state.repairMembers() }
        } catch { return shared.fail(error.description, into: &output) }
        if Versions.update(&shared, lastSnapshot: lastSnapshot) { output.effects.append(.membership) }
    }
}
