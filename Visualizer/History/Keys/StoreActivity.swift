// StoreActivity.swift: the lifetimes of values, leases, locks and watches.
//
// Every member applies the same entries, each at its own pace, and a restarted member applies some of them twice. For
// the timeline, an entry happens once: when the first member applies it.
//
// The server knows nothing about locks. A client that wants the lock `m` creates the key `m/<its lease ID in hex>`
// attached to that lease, and holds the lock once every older key under `m/` is gone. We recognize such keys and apply
// the same rule:
//
//     m/694d…04   |======= holds =======|
//     m/694d…07         |---- waits ----|==== holds ====|
//
// READ NEXT  StoredKeyspace.swift

package import Bytes
package import Identifiers
package import Trace

/// What happened in the key-value store during a run. Moments are clock-corrected timestamps in nanoseconds.
package struct StoreActivity {
    /// An applied entry and its effects.
    package struct Entry {
        /// When the first member applied it.
        package var moment: Int64 = 0
        package var applied = EntryApplied()
        package var writes: [RevisionWritten] = []
        package var granted: LeaseGranted?
        package var revoked: LeaseID?
        /// For a transaction, which branch it took.
        package var decision: TxnDecided?
    }

    package struct Lease {
        package enum End: String {
            case expired, revoked
            /// The traces don't show whether it expired or a client revoked it.
            case ended
        }

        package let granted: LeaseGranted
        /// The moments at which it was renewed.
        package var renewals: [Int64] = []
        /// Nil if the traces don't show it ending.
        package var end: End?
        /// The keys that were deleted when it ended.
        package var deleted: [RevisionWritten] = []
    }

    /// A client that holds a lock or is waiting for it.
    package struct LockContender {
        /// The lock's name, without the trailing slash.
        package let lock: ByteSlice
        package let lease: LeaseID
        /// When it got the lock, or nil if it never did.
        package var acquired: Int64?
        /// Whether its key was deleted, which releases the lock or ends the wait.
        package var hasLeft = false
        /// The older keys under the prefix that still exist. Any key counts, even one that's unrelated to the lock.
        fileprivate var blockers: Set<ByteSlice> = []
    }

    package struct Watch {
        /// One batch of changes sent to the client.
        package struct Delivery {
            package let moment: Int64
            package let sent: WatchEventsSent
        }

        package let created: WatcherCreated
        package let member: MemberID
        package var deliveries: [Delivery] = []
    }

    /// A moment at which a write was proposed or first applied, or the membership changed.
    struct LogGrowth {
        let moment: Int64
        /// For a proposal, the leader that appended it. Otherwise `.none`.
        var leader = MemberID.none
    }

    /// A write that a leader appended to its log, and that may still be overwritten.
    private struct AppendedWrite {
        let proposal: RequestProposed
        let growth: LogGrowth
    }

    /// For each key, its puts and deletes. Each lasts until the next one.
    package private(set) var keys: [ByteSlice: [Interval<RevisionWritten>]] = [:]
    package private(set) var leases: [Interval<Lease>] = []
    package private(set) var contenders: [Interval<LockContender>] = []
    package private(set) var watches: [Interval<Watch>] = []
    /// The moments at which an unavailable member would have fallen behind.
    private(set) var logGrowth: [LogGrowth] = []

    /// The applied entries, in log order.
    private var entries: [Entry] = []
    private var entryIndexByRequestID: [UInt64: Int] = [:]
    private var leaseIndexByID: [LeaseID: Int] = [:]
    private var watchIndexByCreationEvent: [Int: Int] = [:]
    /// Only has the contenders whose keys still exist.
    private var contenderIndexByKey: [ByteSlice: Int] = [:]
    /// Every key and lease that a contender ever had.
    private var lockKeys: Set<ByteSlice> = []
    private var lockLeases: Set<LeaseID> = []
    private var liveKeys: Set<ByteSlice> = []
    /// For each request ID, whether the proposal came from a client rather than from the server itself.
    private var isFromClient: [UInt64: Bool] = [:]
    /// The moments after which we could miss a change, because no running member is traced or the run is over.
    private let traceCutoffs: [Int64]

    /// A read of a lock's prefix within this many nanoseconds of a change to its queue is attributed to a contender. A
    /// longer window would hide more reads that have nothing to do with locking.
    private static let lockReadWindow: Int64 = 200_000_000

    private static let relevantKinds = EventKinds(
        RequestProposed.kind, EntryApplied.kind, RevisionWritten.kind, TxnDecided.kind, LeaseGranted.kind,
        LeaseRenewed.kind, LeaseRevoked.kind, WatcherCreated.kind, WatchEventsSent.kind, WatcherCancelled.kind,
        ConfigurationChanged.kind)

    init(_ history: CausalHistory, _ clusterStates: [Interval<ClusterState>]) {
        let unobservedStates = clusterStates.filter { clusterState in
            let hasTracedMember = clusterState.value.members.values.contains {
                $0.presence == .running && !$0.isInferred
            }
            return clusterState.value.hasUnknownMember && !hasTracedMember
        }
        traceCutoffs = unobservedStates.map(\.start) + clusterStates.suffix(1).map(\.end)
        replay(history)

        // Hide the watches and leases that only implement a lock. An expired lease stays, to explain a lost lock.
        watches = watches.filter { !lockKeys.contains($0.value.created.key.slice) }
        leases = leases.filter { !lockLeases.contains($0.value.granted.lease) || $0.value.end == .expired }
    }

    // MARK: - Replaying the events

    private var lastAppliedIndex: LogIndex { entries.last?.applied.index ?? .zero }

    private mutating func replay(_ history: CausalHistory) {
        // A member reports an entry's effects first and `entry-applied` last, so we collect them per boot.
        var pending = [Entry](repeating: Entry(), count: history.boots.count)
        var appendedWrites: [AppendedWrite] = []
        for event in HistoryCursor(history, only: Self.relevantKinds).remainingEvents {
            let boot = history.boot(of: event)
            let moment = history.moment(of: event)
            switch history.record(at: event).event {
            case .revisionWritten(let written): pending[boot].writes.append(written)
            case .txnDecided(let decided):
                if pending[boot].decision == nil { pending[boot].decision = decided }
            case .leaseGranted(let granted): pending[boot].granted = granted
            case .leaseRevoked(let revoked): pending[boot].revoked = revoked.lease
            case .entryApplied(let applied):
                pending[boot].applied = applied
                pending[boot].moment = moment
                if applied.index > lastAppliedIndex { addEntry(pending[boot]) }
                pending[boot] = Entry()
            case .requestProposed(let proposal):
                isFromClient[proposal.id] = proposal.request != .none

                // A proposal only has an index if this member was the leader and appended it.
                guard proposal.index != .zero, let arrival = history.event(proposal.request, inBoot: boot) else {
                    continue
                }
                guard let request = history.request(at: arrival), request.method.changesData else { continue }
                let growth = LogGrowth(moment: moment, leader: history.member(at: event))
                appendedWrites.append(AppendedWrite(proposal: proposal, growth: growth))
            case .leaseRenewed(let renewed):
                if let index = leaseIndexByID[renewed.lease] { leases[index].value.renewals.append(moment) }
            case .configurationChanged(let change):
                if change.index > lastAppliedIndex { logGrowth.append(LogGrowth(moment: moment)) }
            case .watcherCreated(let created): addWatch(created, at: event, in: history)
            case .watchEventsSent(let sent):
                guard let index = watchIndex(for: event, in: history) else { continue }
                watches[index].value.deliveries.append(Watch.Delivery(moment: moment, sent: sent))
            case .watcherCancelled:
                if let index = watchIndex(for: event, in: history) { watches[index].end = moment }
            default: break
            }
        }

        // Only now do we know which proposals were overwritten by a later leader.
        logGrowth += appendedWrites.filter { !isDiscarded($0.proposal) }.map(\.growth)
    }

    /// Starts an interval whose end isn't known yet. It runs to the next trace cutoff, after which it could end unseen.
    private func openInterval<Value>(_ value: Value, at moment: Int64) -> Interval<Value> {
        let nextCutoff = traceCutoffs.first { $0 >= moment }
        return Interval(moment, nextCutoff ?? moment, value)
    }

    /// Records an entry that has just been applied for the first time, and its effects on leases, locks and keys.
    private mutating func addEntry(_ entry: Entry) {
        entryIndexByRequestID[entry.applied.id] = entries.count
        entries.append(entry)
        if entry.applied.method.changesData { logGrowth.append(LogGrowth(moment: entry.moment)) }

        updateLeases(after: entry)
        for written in entry.writes {
            updateLocks(after: written, at: entry.moment)
            if !lockKeys.contains(written.key.slice) { addVersion(written, at: entry.moment) }
        }
    }

    /// Ends a key's current version and starts the next.
    private mutating func addVersion(_ written: RevisionWritten, at moment: Int64) {
        // Take the array out of the dictionary, so that changing it doesn't make a copy.
        var versions = keys.removeValue(forKey: written.key.slice) ?? []
        if let last = versions.last { versions[versions.count - 1].end = min(last.end, moment) }
        versions.append(openInterval(written, at: moment))
        keys[written.key.slice] = versions
    }

    private mutating func updateLeases(after entry: Entry) {
        if let granted = entry.granted {
            leaseIndexByID[granted.lease] = leases.count
            leases.append(openInterval(Lease(granted: granted), at: entry.moment))
        }

        guard let revoked = entry.revoked, let index = leaseIndexByID.removeValue(forKey: revoked) else { return }
        leases[index].end = entry.moment
        leases[index].value.deleted = entry.writes

        // In the log, an expiry is just a revocation that the server proposed by itself.
        if let wasRequested = isFromClient[entry.applied.id] {
            leases[index].value.end = wasRequested ? .revoked : .expired
        } else {
            leases[index].value.end = .ended
        }
    }

    private mutating func updateLocks(after written: RevisionWritten, at moment: Int64) {
        let key = written.key.slice
        if written.change == .delete {
            liveKeys.remove(key)
            if let index = contenderIndexByKey.removeValue(forKey: key) {
                contenders[index].end = moment
                contenders[index].value.hasLeft = true
            }
            for index in contenderIndexByKey.values { contenders[index].value.blockers.remove(key) }
        } else if liveKeys.insert(key).inserted, written.lease != .none {
            guard let contender = makeContender(key: key, lease: written.lease) else { return }
            contenderIndexByKey[key] = contenders.count
            contenders.append(openInterval(contender, at: moment))
            lockKeys.insert(key)
            lockLeases.insert(written.lease)
        }

        // A contender gets the lock as soon as no older key is left.
        for index in contenderIndexByKey.values where contenders[index].value.blockers.isEmpty {
            if contenders[index].value.acquired == nil { contenders[index].value.acquired = moment }
        }
    }

    /// The contender that a new key stands for, or nil if the key doesn't end in a slash and its own lease ID.
    private func makeContender(key: ByteSlice, lease: LeaseID) -> LockContender? {
        let leaseHex = String(lease.rawValue, radix: 16)
        guard key.lossyText.hasSuffix("/" + leaseHex) else { return nil }

        let prefix = key[0..<(key.count - leaseHex.count)]
        let lockName = prefix[0..<(prefix.count - 1)]
        let blockers = liveKeys.filter { $0 != key && $0.view.starts(with: prefix.view) }
        return LockContender(lock: lockName, lease: lease, blockers: blockers)
    }

    private mutating func addWatch(_ created: WatcherCreated, at event: Int, in history: CausalHistory) {
        var watch = openInterval(
            Watch(created: created, member: history.member(at: event)), at: history.moment(of: event))

        // A watcher ends with its process. If the client reconnects elsewhere, that's a new watcher.
        if let exit = history.exitEvent(ofBoot: history.boot(of: event)) {
            watch.end = min(watch.end, history.moment(of: exit))
        }
        watchIndexByCreationEvent[event] = watches.count
        watches.append(watch)
    }

    private func watchIndex(for event: Int, in history: CausalHistory) -> Int? {
        guard let creationEvent = history.watchers[event] else { return nil }
        return watchIndexByCreationEvent[creationEvent]
    }

    // MARK: - Lookups for requests

    /// Whether a request for `key` was a step in taking or releasing a lock. `entry` is its log entry, if it has one.
    func isPartOfLock(_ key: ByteSlice, _ entry: Entry?, at moment: Int64) -> Bool {
        // A contender grants and revokes its lease, and accesses its own key.
        if let lease = entry?.granted?.lease ?? entry?.revoked { return lockLeases.contains(lease) }
        let isPrefixRead = entry == nil && !key.isEmpty && key[key.count - 1] == UInt8(ascii: "/")
        guard isPrefixRead else { return lockKeys.contains(key) }

        // It also reads the lock's prefix whenever the queue has just changed.
        let lockName = key[0..<(key.count - 1)]
        return contenders.contains { contender in
            guard contender.value.lock == lockName else { return false }
            let queueChanges = [contender.start, contender.value.acquired ?? contender.start, contender.end]
            return queueChanges.contains { (0..<Self.lockReadWindow).contains(moment - $0) }
        }
    }

    /// The entry that a proposal became, or nil if no trace shows it being applied.
    func entry(of proposal: RequestProposed) -> Entry? {
        guard proposal.id != 0, let index = entryIndexByRequestID[proposal.id] else { return nil }
        return entries[index]
    }

    /// When the first member applied the entry that created a revision.
    func moment(ofRevision revision: Revision) -> Int64? { entries.first { $0.writes.first?.main == revision }?.moment }

    /// Whether a proposal can never be committed. Terms never decrease along the log, so it's ruled out once an entry
    /// from a later term has been applied at or before its index.
    func isDiscarded(_ proposal: RequestProposed) -> Bool {
        let firstLater = entries.partitioningIndex { $0.applied.index > proposal.index }
        guard let closestEntry = entries[..<firstLater].last else { return false }
        return closestEntry.applied.term > proposal.term
    }
}

extension TraceMethod {
    /// Whether this is a real write, unlike the entries that even an idle cluster appends after an election, a restart
    /// or a health check.
    fileprivate var changesData: Bool { [.put, .deleteRange, .txn, .compact, .lease, .auth].contains(self) }
}
