// MemberStartup.swift: restoring a member from its WAL, snapshot and database.
//
// A member keeps its state in several files that are written at different times, so after a crash each of them has
// reached a different log index. The shell reads the files and passes in what it found. We check that they're
// consistent and supported, and then restore each part of the state from its own source:
//
//     Raft log       S ........... D .............. committed ... last        S: the index of the log's snapshot
//                                                                             D: the database's applied index
//     membership     read from the snapshot file at S, then every later change is replayed
//     keys           already in the database up to D, so only later entries change them
//     commit index   taken from the WAL, but at least D
//     Raft           starts with S as its applied index, and delivers every committed entry after S again
//
// The shell calls `checkedMembership`, the initializer and `start`, in that order. Replay then uses the same code as
// any other committed entry (Applying.swift), and `Startup` does the few things that have to wait until it's over.
//
// Nothing here writes a file, so tools can check a data directory by restoring its member (OfflineData/DryStart.swift).
//
// This is the last file in the module. Continue with Apply/StateMachine.swift to see what an entry does.
//
// IN ETCD    server/etcdserver/bootstrap.go: bootstrap.

package import Apply
import Auth
package import Backend
import BoltFile
internal import Bytes
package import Identifiers
import MVCC
package import Membership
package import Raft
package import RaftMessages
package import Trace
import Watch
import Work

extension Member {
    /// Returns the membership at the start of the Raft log, to pass to the initializer. Throws if the files are
    /// corrupt, or if their version is newer than this server supports or than `version` (`--cluster-version`).
    package static func checkedMembership(
        of owner: Metadata, _ snapshot: Snapshot?, _ entries: [Entry], _ backend: borrowing Backend,
        version: ClusterVersion? = nil, maxLearners: Int = 1
    ) throws(StopReason) -> Membership {
        // Check the storage version first. Otherwise we could mistake a newer format for corruption.
        let format = try reading(Membership.storageVersion(in: backend))
        if let format, format > ClusterVersion.supported.upperBound {
            throw StopReason(
                "the database has storage version \(format.short), which this server does not support. Use etcd "
                    + "\(format.short) to downgrade it")
        }

        // Take the membership from the snapshot, since that's where replay starts. The database tells us which learners
        // were accepted before the restart, so replay won't reject them if `--max-learners` has been lowered since.
        var members: Membership
        do { members = try Membership(of: owner, snapshot, orStoredIn: backend) } catch {
            if case .v2Store = error { throw StopReason(error.description) }
            throw StopReason(error.description, fault: snapshot?.data.isEmpty == true ? .logMissing : .logCorrupt)
        }
        try reading(members.limitLearners(to: maxLearners, after: backend))
        if let snapshot, !snapshot.data.isEmpty { try check(snapshot.metadata.confState) }

        // A restored member's snapshot has no cluster version, and a Go leader may never announce one
        // (StoredMembership.swift).
        if snapshot != nil { try reading(members.inheritVersion(from: backend, upTo: version)) }

        // Refuse to run at a lower version than the cluster's, whose data may already depend on newer features.
        let stored = try reading(Membership.storedVersion(in: backend))
        guard let stored, let objection = stored.objection(toSetting: version) else { return members }

        // There's one exception. A database restored from a backup still records the old cluster's version, but the
        // Raft log belongs to a new cluster. If that hasn't decided on a version yet, it's free to start lower.
        var logged = members
        logged.readAttributes(in: entries)
        if logged.version == nil, ClusterVersion.supported.contains(stored) { return members }
        throw StopReason("invalid downgrade; server version is lower than determined cluster version: \(objection)")
    }

    /// Throws if a snapshot's configuration has no voter or contradicts itself, which Raft treats as a bug (Raft-O1).
    private static func check(_ confState: ConfState) throws(StopReason) {
        do {
            try Raft.ProgressTracker(confState, next: 1, emptyInflights: Raft.Inflights(maxMessages: 1)).validate()
        } catch {
            throw StopReason("the snapshot's Raft configuration is invalid: \(error)", fault: .logCorrupt)
        }
    }

    /// Restores a member from its files. Call `start` next.
    ///
    /// `persistentState` is the state recovered from the WAL, with `applied` and `confState` taken from the log's
    /// snapshot. `membership` comes from `checkedMembership`, and is empty if there's no snapshot. `requestSeed` is
    /// the Unix time in milliseconds, which keeps request numbers unique across restarts. `start` and `inode` are
    /// only for the trace (StartKinds.swift). `progress` is called after every 100,000 revisions that the store
    /// loads.
    package init(
        id: MemberID, cluster: ClusterID, options: Options = Options(), persistentState: Raft.PersistentState,
        backend: consuming Backend, membership: Membership, requestSeed: UInt64, start: TraceStart = .restarted,
        inode: UInt64 = 0, trace: Tracer = .off, progress: (Int) -> Void = { _ in }
    ) throws(StopReason) {
        let setting = options.version ?? (options.flaws.contains(.upgradesUnasked) ? .v3_7 : nil)
        let versions = try reading(Versions(setting: setting, membership, backend, log: persistentState.entries))
        trace.emit(
            MemberStarted(
                name: options.name, cluster: cluster, version: versions.announced.text,
                symptomThreshold: Int(options.symptomMilliseconds), start: start, inode: Int(inode & 0x7FFF_FFFF),
                tickMilliseconds: Int(options.tickMilliseconds),
                modified: !options.flaws.isEmpty || !options.raft.flaws.isEmpty))

        // The Raft log has to pick up where the database left off. If it starts later, we'd miss the writes in the gap.
        // If it ends earlier, the WAL has lost entries that were committed.
        try Self.checkLogCoversDatabase(persistentState, backend.applied)

        // The WAL's commit index may be stale, because advancing it doesn't trigger an fsync. But only committed
        // entries are ever applied, so we can tell Raft that everything in the database is committed. Without this, a
        // leader whose followers need a snapshot could deadlock: the snapshot would wait for those entries to be
        // replayed, and they couldn't be committed again without the followers.
        //
        // Raft also writes the corrected commit index to the WAL. Otherwise the next startup would ignore a snapshot
        // that we save now (WriteAheadLog/LogReader.swift).
        var persistentState = persistentState
        persistentState.committed = backend.applied.index

        // Raft's voters must match the member list, even in the rare case where that's newer than the snapshot.
        if membership.loadedAt > .zero { persistentState.confState = membership.confState }

        // Rebuild the state machine's in-memory structures from the database.
        var state = try StateMachine(
            restoring: backend, membership: membership, leases: options.leases, maxLearners: options.maxLearners,
            seeds: options.hashSeeds, trace: trace, progress: progress)
        state.auth.hashPassword = options.hashPassword
        state.auth.tokens.lifetimeMilliseconds = options.tokenMilliseconds

        // A member must stop rather than skip an entry it can't apply (Member-M5). Look for such entries now, so we
        // fail before changing anything instead of halfway through replay.
        if !options.appliesJointChanges { try state.check(persistentState.entries) }

        // Watchers don't survive a restart, so nobody is owed events up to the current revision.
        var watches = options.watches
        watches.fragmentBytes = threshold(options.requestLimitBytes + 512 << 10, atLeast: 100)
        var hub = WatchHub(notified: state.store.revision, limits: watches, seed: options.hashSeeds.watchers)
        hub.trace = trace

        // Finally, restore Raft and assemble the two halves: the consensus half runs Raft, and the serving half owns
        // the data and answers clients. Both start with the snapshot's index as their applied index, rather than the
        // database's, so the membership changes in between get replayed.
        var raft = Raft(id: id, options: options.raft, restoring: persistentState)
        raft.trace = trace
        raft.traceStart()
        let consensus = ConsensusHalf(raft, applied: persistentState.applied, options)
        let shared = SharedState(
            id: id, cluster: cluster, options: options, raft: consensus.status, state: state, versions: versions,
            numbers: RequestNumbers(member: id, startedAt: requestSeed), trace: trace)
        self.init(consensus, ServingHalf(shared, hub))
    }

    /// Throws unless the Raft log reaches the database's applied index and continues from there without a gap.
    package static func checkLogCoversDatabase(_ persistentState: Raft.PersistentState, _ applied: AppliedState)
        throws(StopReason)
    {
        let last = persistentState.entries.last?.index ?? persistentState.snapshot.index
        guard let mismatch = applied.mismatch(withLogAfter: persistentState.snapshot.index, upTo: last) else { return }
        throw StopReason(mismatch.reason, fault: mismatch.fault, advice: mismatch.advice)
    }

    /// Starts applying the entries that are known to be committed. Call it exactly once, before any other input. Replay
    /// can take many turns, but the member takes part in the cluster in the meantime.
    package mutating func start(into output: inout Output) {
        servingIfAvailable?.start(&consensus, into: &output)
        finishTurn(into: &output)
    }
}

/// Evaluates a database read, and reports any error as corruption.
func reading<Value>(_ read: @autoclosure () throws(BoltError) -> Value) throws(StopReason) -> Value {
    do { return try read() } catch {
        throw StopReason("the database cannot be read: \(error)", fault: .databaseCorrupt)
    }
}

extension ServingHalf {
    fileprivate mutating func start(_ consensus: inout ConsensusHalf, into output: inout Output) {
        if shared.options.flaws.contains(.forgetsAppliedIndex) { Member.Flaws.forgetAppliedIndex(&shared) }

        // Reporting the applied index prompts Raft to deliver the committed entries after it. We apply as many as fit
        // in this turn, and remember the last one delivered so `Startup` knows what to wait for.
        consensus.step(.applied(through: shared.applied), into: &output)
        reactToRaft(&consensus, into: &output)
        startup.begin(applyingUpTo: shared.raft.lastToApply)
        defragmenting.begin(above: shared.options.defragmentsAtStartAbove, shared)
    }
}

/// One-time tasks that have to wait for log replay. The member polls them at the end of every turn.
struct Startup {
    /// The last entry to apply before `finish` does its work, or nil once it has.
    private var lastEntry: LogIndex?
    /// Whether `finishReplay` still has work to do. Raft delivers a long log in several batches, so replay can continue
    /// past `lastEntry`.
    private var isReplaying = true

    fileprivate mutating func begin(applyingUpTo last: LogIndex) { lastEntry = last }

    /// Once `lastEntry` has been applied, initializes a new database and campaigns if this member is the only voter.
    mutating func finish(_ shared: inout SharedState, _ consensus: inout ConsensusHalf, into output: inout Output) {
        guard let last = lastEntry, shared.applied >= last else { return }
        lastEntry = nil
        do throws(StopReason) { try shared.state.prepare() } catch {
            return shared.fail(error.description, into: &output)
        }

        // The only voter needn't wait for an election timeout, since nobody else could be the leader. It elects itself
        // right away and can serve its first client a few milliseconds later. (etcd waits up to a second here.)
        if shared.raft.isOnlyVoter { consensus.step(.campaign, into: &output) }
    }

    /// Once replay has caught up with the database, corrects the member list and storage version that are stored there.
    mutating func finishReplay(lastSnapshot: LogIndex, _ shared: inout SharedState, into output: inout Output) {
        // During replay, the membership in memory can be older than the database's. Repairing the database any earlier
        // would overwrite its member list with a stale one.
        guard isReplaying, lastEntry == nil, shared.hasReplayed, !shared.hasFailed else { return }
        isReplaying = false
        do throws(StopReason) {
            if !shared.state.membership.peers.isEmpty { try shared.state.repairMembers() }
        } catch { return shared.fail(error.description, into: &output) }
        if Versions.update(&shared, lastSnapshot: lastSnapshot) { output.effects.append(.membership) }
    }
}
