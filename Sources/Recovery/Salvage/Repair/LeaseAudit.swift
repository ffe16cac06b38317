// LeaseAudit.swift: reconstructs which leases existed as of a given log entry.
//
// A lease deletes the keys attached to it when its time to live (TTL) runs out. Salvage has to get leases right before
// it replays the log, because a put fails if its lease doesn't exist. But unlike keys, leases have no history in the
// database, so we use the log to rewind and repair them.
//
// A lease exists after a grant, even one that failed as a duplicate, and it's gone after a revocation. So the last such
// entry decides the question, unless a hole in the log follows it:
//
//     entry      ...  40 grant  ...  70 revoke  ...  hole  ...
//     the lease   ?   exists         is gone         ?
//
// READ NEXT  UserAudit.swift

internal import Backend
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

/// What the log says about one lease.
struct LeaseHistory {
    /// An entry that grants or revokes the lease.
    struct Event {
        let index: LogIndex
        /// The requested TTL in seconds, or nil for a revocation.
        let ttl: Int64?

        var isGrant: Bool { ttl != nil }
    }

    /// In log order.
    var events: [Event] = []
    /// The last put that used the lease at a point where the log can't tell whether it existed, or zero if there's
    /// none.
    var lastUndecidedUse = LogIndex.zero

    /// Returns the event that decides whether the lease exists after entry `index`, or nil if the log can't tell.
    func decidingEvent(at index: LogIndex, in log: SalvagedLog) -> Event? {
        guard let event = events.last(where: { $0.index <= index }) else { return nil }
        return log.isIntact(from: event.index, to: index) ? event : nil
    }
}

extension Salvage {
    /// The TTL, in seconds, that a lease gets if no source has its real one.
    package static let defaultTTL: Int64 = 3600

    /// Undoes the grants and revocations between `past` and `image`. From entry `firstUnconfirmed` on, the image's rows
    /// can't confirm the replay's results, so a wrong guess about a lease could go unnoticed there.
    func rewindLeases(of past: inout StoreImage, from image: StoreImage, firstUnconfirmed: LogIndex) {
        let pastIndex = past.position.index
        let attachedLeases = Set(past.newestRows().map(\.keyValue.lease))
        let everUsedLeases = Set(image.rows.lazy.map(\.keyValue.lease))
        for (lease, history) in logSummary.leases {
            guard let nextEvent = history.events.first(where: { $0.index > pastIndex }) else { continue }
            guard nextEvent.index <= image.position.index else { continue }

            // Use the strongest evidence that we have: a key that was attached to the lease at the time, an earlier
            // grant or revocation, or a later revocation of a lease that some key has used.
            let isRevokedNext = !nextEvent.isGrant
            let existed: Bool
            if attachedLeases.contains(lease) {
                existed = true
            } else if let event = history.decidingEvent(at: pastIndex, in: log) {
                existed = event.isGrant
            } else if isRevokedNext, everUsedLeases.contains(lease) {
                existed = true
            } else {
                // We have to guess, because the next event may have failed. That only matters if a put depends on it.
                existed = isRevokedNext && !image.gaps.isEmpty
                if history.lastUndecidedUse >= firstUnconfirmed { past.warnings.hasLostLeases = true }
            }
            if existed { past.addLease(lease, ttl: ttl(of: lease)) } else { past.removeLease(lease) }
        }
    }

    /// Makes the image's leases match the log wherever the log is conclusive. If `mayReject` is set, permissions or
    /// alarms may have rejected a revocation, so we don't act on those.
    func auditLeases(of image: inout StoreImage, mayReject: Bool) {
        for (lease, history) in logSummary.leases {
            guard let event = history.decidingEvent(at: image.position.index, in: log) else { continue }
            guard let loggedTTL = event.ttl else {
                if !mayReject { image.removeLease(lease) }
                continue
            }

            // A different stored TTL isn't necessarily corrupt, since this grant may have failed as a duplicate. So we
            // only replace it if it looks like the logged TTL with one bit cleared.
            if history.events.count == 1, let storedTTL = image.ttl(of: lease) {
                let hasLostOneBit = storedTTL < loggedTTL && (loggedTTL ^ storedTTL).nonzeroBitCount == 1
                if hasLostOneBit { image.removeLease(lease) }
            }
            image.addLease(lease, ttl: loggedTTL)
        }
    }

    /// Recreates any missing leases that these rows refer to. Without its lease, a key would never expire.
    func restoreLeases(of rows: [Row], in image: inout StoreImage) {
        for lease in Set(rows.lazy.map(\.keyValue.lease)) where lease != .none && !image.hasLease(lease) {
            image.addLease(lease, ttl: ttl(of: lease))
            image.warnings.restoredLeases.insert(lease)
        }
    }

    /// Returns a lease's TTL in seconds from any database, or else from its last grant in the log, or else the default.
    func ttl(of lease: LeaseID) -> Int64 {
        for image in databases.lazy.flatMap(\.images) {
            if let storedTTL = image.ttl(of: lease) { return storedTTL }
        }
        let lastGrant = logSummary.leases[lease]?.events.last(where: \.isGrant)
        return lastGrant?.ttl ?? Self.defaultTTL
    }
}

// MARK: - The lease bucket

extension StoreImage {
    /// The longest TTL that etcd allows, in seconds.
    private static let maxTTL: Int64 = 9_000_000_000

    func hasLease(_ lease: LeaseID) -> Bool { self[.lease][Self.bucketKey(of: lease)] != nil }

    fileprivate func ttl(of lease: LeaseID) -> Int64? {
        self[.lease][Self.bucketKey(of: lease)].flatMap { try? StoredLease(decoding: $0).ttl }
    }

    /// Adds a lease. If it already exists, it keeps its current TTL.
    fileprivate mutating func addLease(_ lease: LeaseID, ttl: Int64) {
        guard !hasLease(lease) else { return }
        self[.lease][Self.bucketKey(of: lease)] = StoredLease(id: lease, ttl: min(ttl, Self.maxTTL)).encoded()
    }

    fileprivate mutating func removeLease(_ lease: LeaseID) { self[.lease][Self.bucketKey(of: lease)] = nil }

    /// Encodes a lease ID as 8 big-endian bytes.
    private static func bucketKey(of lease: LeaseID) -> ByteSlice {
        ByteSlice((0..<8).reversed().map { UInt8(truncatingIfNeeded: lease.rawValue >> Int64(8 * $0)) })
    }
}
