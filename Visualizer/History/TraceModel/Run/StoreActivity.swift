// StoreActivity.swift: the lifetimes of values, leases, locks and watches.
//
// Every member applies the same entries, each at its own pace, and a restarted member applies some of them twice. For the
// timeline, an entry happens once: when the first member applies it.
//
// The server knows nothing about locks. A client that wants the lock `m` creates the key `m/<its lease ID in hex>` attached to
// that lease, and holds the lock once every older key under `m/` is gone. We recognize such keys and apply the same rule:
//
//     m/694d…04   |======= holds =======|
//     m/694d…07         |---- waits ----|==== holds ====|
//
// READ NEXT  Filter.swift

package import Bytes
package import Identifiers
package import Trace

package struct StoreActivity {
    /// An applied entry and its effects.
    package struct Entry {
        package var moment: Int64 = 0
        package var applied = EntryApplied()
        package var writes: [RevisionWritten] = []
        package var granted: LeaseGranted?
        package var revoked: LeaseID?
        package var decision: TxnDecided?
    }

    package struct Lease {
        /// `ended` means the traces don't show who proposed the revocation.
        package enum End: String { case expired, revoked, ended }
        package let granted: LeaseGranted
        package var renewals: [Int64] = []
        package var end: End?
        package var deleted: [RevisionWritten] = []
    }

    /// One client's place in the queue for a lock.
    package struct LockContender {
        package let lock: ByteSlice
        package let lease: LeaseID
        package var acquired: Int64?
        package var hasLeft = false
        /// The older keys under the prefix that still exist. Any key counts, even one that has nothing to do with the lock.
        fileprivate var blockers: Set<ByteSlice> = []
    }

    package struct Watch {
        package let created: WatcherCreated
        package let member: MemberID
        package var deliveries: [(moment: Int64, sent: WatchEventsSent)] = []
    }

    /// For each key, its puts and deletes. Each lasts until the next one.
    package private(set) var keys: [ByteSlice: [Interval<RevisionWritten>]] = [:]
    package private(set) var leases: [Interval<Lease>] = []
    package private(set) var contenders: [Interval<LockContender>] = []
    package private(set) var watches: [Interval<Watch>] = []
    /// The moments at which a write was proposed or first applied, or the membership changed. A proposal names its leader.
    private(set) var logGrowth: [(moment: Int64, leader: MemberID)] = []

    private var entries: [Entry] = []
    /// Indexes into `entries` by request ID, into `leases` by lease, and into `watches` by the event that created each.
    private var entryIndexes: [UInt64: Int] = [:]
    private var leaseIndexes: [LeaseID: Int] = [:]
    private var watchIndexes: [Int: Int] = [:]
    /// The current contenders' indexes by key, and every key that a contender ever had.
    private var queued: [ByteSlice: Int] = [:]
    private var lockKeys: Set<ByteSlice> = []
    private var liveKeys: Set<ByteSlice> = []
    private var lockLeases: Set<LeaseID> = []
    /// For each request ID, whether a client asked for the entry. If none did, a revocation is an expiry.
    private var isRequested: [UInt64: Bool] = [:]
    /// The moments at which the record of the whole cluster breaks off or ends.
    private let horizons: [Int64]

    private static let kinds = EventKinds(
        RequestProposed.kind, EntryApplied.kind, RevisionWritten.kind, TxnDecided.kind, LeaseGranted.kind,
        LeaseRenewed.kind,
        LeaseRevoked.kind, WatcherCreated.kind, WatchEventsSent.kind, WatcherCancelled.kind, ConfigurationChanged.kind)

    init(_ history: CausalHistory, _ phases: [Interval<Phase>]) {
        let blind = phases.filter {
            $0.value.hasUnknown && !$0.value.members.values.contains { $0.presence == .running && !$0.isInferred }
        }
        horizons = blind.map(\.start) + phases.suffix(1).map(\.end)

        // A member reports an entry's effects first and `entry-applied` last, so we collect them per process.
        var pending = [Entry](repeating: Entry(), count: history.lanes.count)
        var proposals: [(moment: Int64, leader: MemberID, content: RequestProposed)] = []
        for event in HistoryCursor(history, only: Self.kinds).remainingEvents {
            let lane = history.lane(of: event)
            let moment = history.moment(of: event)
            switch history.record(at: event).event {
            case .revisionWritten(let written): pending[lane].writes.append(written)
            case .txnDecided(let decided): pending[lane].decision = pending[lane].decision ?? decided
            case .leaseGranted(let granted): pending[lane].granted = granted
            case .leaseRevoked(let revoked): pending[lane].revoked = revoked.lease
            case .entryApplied(let applied):
                pending[lane].applied = applied
                pending[lane].moment = moment
                if applied.index > entries.last?.applied.index ?? .zero { add(pending[lane]) }
                pending[lane] = Entry()
            case .requestProposed(let proposal):
                isRequested[proposal.id] = proposal.request != .none
                let method = history.event(proposal.request, inLane: lane).flatMap(history.request(at:))?.method
                if proposal.index != .zero, method?.changesData == true {
                    proposals.append((moment, history.member(at: event), proposal))
                }
            case .leaseRenewed(let renewed):
                if let index = leaseIndexes[renewed.lease] { leases[index].value.renewals.append(moment) }
            case .configurationChanged(let change):
                if change.index > entries.last?.applied.index ?? .zero { logGrowth.append((moment, .none)) }
            default: addWatchEvent(event, history)
            }
        }
        logGrowth += proposals.filter { !isDiscarded($0.content) }.map { ($0.moment, $0.leader) }
        watches = watches.filter { !lockKeys.contains($0.value.created.key.slice) }
        leases = leases.filter { !lockLeases.contains($0.value.granted.lease) || $0.value.end == .expired }
    }

    /// Until we see something end, it lasts as long as we would have noticed its end.
    private func open<Value>(_ value: Value, at moment: Int64) -> Interval<Value> {
        Interval(moment, horizons.first { $0 >= moment } ?? moment, value)
    }

    private mutating func add(_ entry: Entry) {
        let moment = entry.moment
        entryIndexes[entry.applied.id] = entries.count
        entries.append(entry)
        if entry.applied.method.changesData { logGrowth.append((moment, .none)) }
        if let granted = entry.granted {
            leaseIndexes[granted.lease] = leases.count
            leases.append(open(Lease(granted: granted), at: moment))
        }
        if let index = entry.revoked.flatMap({ leaseIndexes.removeValue(forKey: $0) }) {
            leases[index].end = moment
            leases[index].value.end = isRequested[entry.applied.id].map { $0 ? .revoked : .expired } ?? .ended
            leases[index].value.deleted = entry.writes
        }
        for written in entry.writes {
            updateLocks(after: written, at: moment)
            if lockKeys.contains(written.key.slice) { continue }
            var versions = keys.removeValue(forKey: written.key.slice) ?? []
            if let last = versions.last { versions[versions.count - 1].end = min(last.end, moment) }
            versions.append(open(written, at: moment))
            keys[written.key.slice] = versions
        }
    }

    private mutating func updateLocks(after written: RevisionWritten, at moment: Int64) {
        let key = written.key.slice
        if written.change == .delete {
            liveKeys.remove(key)
            if let index = queued.removeValue(forKey: key) {
                contenders[index].end = moment
                contenders[index].value.hasLeft = true
            }
            for index in queued.values { contenders[index].value.blockers.remove(key) }
        } else if liveKeys.insert(key).inserted, written.lease != .none {
            let name = String(written.lease.rawValue, radix: 16)
            guard key.lossyText.hasSuffix("/" + name) else { return }
            let prefix = key[0..<(key.count - name.count)]
            let blockers = liveKeys.filter { $0 != key && $0.view.starts(with: prefix.view) }
            queued[key] = contenders.count
            contenders.append(
                open(
                    LockContender(lock: prefix[0..<(prefix.count - 1)], lease: written.lease, blockers: blockers),
                    at: moment))
            lockKeys.insert(key)
            lockLeases.insert(written.lease)
        }
        for index in queued.values where contenders[index].value.blockers.isEmpty {
            contenders[index].value.acquired = contenders[index].value.acquired ?? moment
        }
    }

    private mutating func addWatchEvent(_ event: Int, _ history: CausalHistory) {
        let moment = history.moment(of: event)
        if let created = history.payload(WatcherCreated.self, at: event) {
            var watch = open(Watch(created: created, member: history.member(at: event)), at: moment)
            // A watcher lives in one process. If the client reconnects elsewhere, that's a new watcher.
            if let last = history.exitEvent(ofLane: history.lane(of: event)) {
                watch.end = min(watch.end, history.moment(of: last))
            }
            watchIndexes[event] = watches.count
            return watches.append(watch)
        }
        guard let index = history.watchers[event].flatMap({ watchIndexes[$0] }) else { return }
        guard let sent = history.payload(WatchEventsSent.self, at: event) else { return watches[index].end = moment }
        watches[index].value.deliveries.append((moment, sent))
    }

    // MARK: Lookups for requests

    /// A lock's client grants a lease, writes its key, and reads the prefix whenever the queue has just changed.
    func isPartOfLock(_ key: ByteSlice, _ entry: Entry?, at moment: Int64) -> Bool {
        if let lease = entry?.granted?.lease ?? entry?.revoked { return lockLeases.contains(lease) }
        guard entry == nil, !key.isEmpty, key[key.count - 1] == UInt8(ascii: "/") else { return lockKeys.contains(key) }
        return contenders.contains { stay in
            stay.value.lock == key[0..<(key.count - 1)]
                && [stay.start, stay.value.acquired ?? stay.start, stay.end].contains {
                    (0..<200_000_000).contains(moment - $0)
                }
        }
    }

    func entry(of proposal: RequestProposed) -> Entry? {
        proposal.id == 0 ? nil : entryIndexes[proposal.id].map { entries[$0] }
    }

    /// Terms never decrease along the log, so an applied entry with a later term at or before this index rules the proposal out.
    func isDiscarded(_ proposal: RequestProposed) -> Bool {
        let before = entries[..<entries.partitioningIndex { $0.applied.index > proposal.index }].last
        return before.map { $0.applied.term > proposal.term } ?? false
    }

    /// A read's trace has no value, so we look up the write it saw. Nil if history may be missing in between.
    package func value(of range: RangeEvaluated, at moment: Int64) -> RevisionWritten? {
        guard range.rangeEnd.isEmpty, range.returned == 1, !range.keysOnly,
            let version = keys[range.key.slice]?.last(where: { $0.value.main <= range.revision }),
            version.value.change == .put
        else { return nil }
        return horizons.contains { version.start <= $0 && $0 < moment } ? nil : version.value
    }
}

extension TraceMethod {
    /// False for the entries that an idle cluster writes too, after an election, a restart or a health check.
    fileprivate var changesData: Bool { [.put, .deleteRange, .txn, .compact, .lease, .auth].contains(self) }
}
