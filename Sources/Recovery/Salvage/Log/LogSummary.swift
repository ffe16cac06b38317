// LogSummary.swift: lookup tables over the salvaged Raft log, built in a single pass.
//
// While repairing a database, salvage asks the same questions many times. Which entry wrote this value? When was this
// lease granted? Was auth enabled at this point? Decoding the log for each one would be too slow, so we collect the
// answers up front. To save memory, puts are indexed by a 64-bit fingerprint instead of their contents.
//
// READ NEXT  LogAlignment.swift

internal import Apply
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import Protobuf
internal import RaftMessages

/// What the log says about puts, leases and auth.
struct LogSummary {
    /// Maps the fingerprint of a key, value and lease to the first and last intact entries that may have put them.
    private var puts: [UInt64: ClosedRange<LogIndex>] = [:]
    /// Maps a key to its last partial put. Such a put keeps the old value or lease, so the log doesn't show its result.
    private(set) var partialPuts: [ByteSlice: LogIndex] = [:]
    /// The keys whose values a transaction compares.
    private var keysWithComparedValues: Set<ByteSlice> = []
    /// Whether a transaction compares the values in a whole range, in which case we assume that any value may matter.
    private var comparesValueRange = false
    private(set) var leases: [LeaseID: LeaseHistory] = [:]
    /// The entries that change auth data or alarms, in log order.
    private(set) var authOrAlarmChanges: [LogIndex] = []
    /// The first entry that shows auth to be enabled and after which it's never disabled. Nil if there's none.
    private(set) var authEnabledSince: LogIndex?
    /// Whether any intact entry came from an authenticated user.
    private(set) var hasUsers = false
    /// Whether the entries so far have explicitly disabled auth and not enabled it again.
    private var wasAuthDisabled = false

    // MARK: - Building the summary

    init(_ log: SalvagedLog) {
        for salvaged in log.entries {
            guard let effects = EntryEffects(salvaged.entry) else { continue }

            // An unverified entry may still be replayed, so its reads matter. But only intact entries count as
            // evidence.
            recordValueReads(of: effects)
            guard salvaged.integrity == .intact else { continue }
            recordPuts(of: effects)
            recordLeases(of: effects, in: log)
            recordAuth(of: effects)
        }
    }

    private mutating func recordValueReads(of effects: EntryEffects) {
        for put in effects.puts where put.keepsValueOrLease {
            partialPuts[ByteSlice(copying: put.key.view)] = effects.index
        }
        for comparison in effects.comparisons where comparison.target == .value {
            if !comparison.rangeEnd.isEmpty { comparesValueRange = true }
            if !comparesValueRange { keysWithComparedValues.insert(ByteSlice(copying: comparison.key.view)) }
        }
    }

    private mutating func recordPuts(of effects: EntryEffects) {
        for put in effects.puts where !put.keepsValueOrLease {
            let fingerprint = Self.fingerprint(put.key.view, put.value.view, put.lease)
            let firstIndex = puts[fingerprint]?.lowerBound ?? effects.index
            puts[fingerprint] = firstIndex...effects.index
        }
    }

    private mutating func recordLeases(of effects: EntryEffects, in log: SalvagedLog) {
        let index = effects.index
        if let grant = effects.leaseGrant {
            leases[grant.id, default: LeaseHistory()].events.append(LeaseHistory.Event(index: index, ttl: grant.ttl))
        }
        if let lease = effects.revokedLease {
            leases[lease, default: LeaseHistory()].events.append(LeaseHistory.Event(index: index, ttl: nil))
        }
        for lease in effects.leases where leases[lease]?.decidingEvent(at: index, in: log) == nil {
            leases[lease, default: LeaseHistory()].lastUndecidedUse = index
        }
    }

    private mutating func recordAuth(of effects: EntryEffects) {
        if effects.changesAuthOrAlarms { authOrAlarmChanges.append(effects.index) }
        if effects.hasUser { hasUsers = true }
        if effects.kind == .authDisable {
            wasAuthDisabled = true
            authEnabledSince = nil
        }
        if effects.kind == .authEnable { wasAuthDisabled = false }

        // Requests only carry a user while auth is enabled, so we can tell even if the entry that enabled it is gone.
        if effects.hasUser, !wasAuthDisabled, authEnabledSince == nil { authEnabledSince = effects.index }
    }

    private static func fingerprint(_ key: ByteView, _ value: ByteView, _ lease: LeaseID) -> UInt64 {
        value.fingerprint(seed: key.fingerprint(seed: UInt64(bitPattern: lease.rawValue)))
    }

    // MARK: - Queries

    /// Whether the log shows that auth was enabled from entry `index` on.
    func showsAuthEnabled(at index: LogIndex) -> Bool {
        guard let authEnabledSince else { return false }
        return authEnabledSince <= index
    }

    func hasPartialPut(of key: ByteView) -> Bool { partialPuts.keys.contains(ByteSlice(copying: key)) }

    /// Whether any entry's outcome may depend on this key's value.
    func readsValue(of key: ByteView) -> Bool {
        let key = ByteSlice(copying: key)
        return partialPuts.keys.contains(key) || comparesValueRange || keysWithComparedValues.contains(key)
    }

    /// Returns the range from the first to the last entry that puts the row's key, value and lease, or nil if none
    /// does.
    func entries(thatPut row: Row) -> ClosedRange<LogIndex>? {
        guard row.isPut, !puts.isEmpty else { return nil }
        let keyValue = row.keyValue
        return puts[Self.fingerprint(row.key, keyValue.value, keyValue.lease)]
    }
}
