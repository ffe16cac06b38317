// LeaseAudit.swift: which leases existed at an entry of the log.
//
// A database has only the newest state of its leases. But a lease exists after a grant, even after one that has failed
// as a duplicate, and it is gone after a revocation. The last such entry therefore decides, unless a hole follows it:
//
//     entry      ...  40 grant  ...  70 revoke  ...  hole  ...
//     the lease   ?   exists         is gone         ?
//
// READ NEXT  UserAudit.swift

internal import EtcdAPI
internal import Identifiers
internal import RaftMessages
internal import WriteAheadLog

/// What the log says about one lease.
struct LeaseHistory {
    /// A grant, or without a TTL a revocation.
    typealias Event = (index: LogIndex, ttl: Int64?)

    var events: [Event] = []
    /// The last put that uses the lease where no event decides whether it exists.
    var lastUndecidedUse = LogIndex.zero

    /// The event that decides whether the lease exists after this entry.
    func decidingEvent(at index: LogIndex, in log: SalvagedLog) -> Event? {
        guard let last = events.last(where: { $0.index <= index }) else { return nil }
        return log.isIntact(from: last.index, to: index) ? last : nil
    }
}

extension Salvage {
    /// Undoes the grants and revocations between `past` and `image`. The rows of the image cannot confirm the result of
    /// the entries from `unconfirmed` on.
    func rewindLeases(of past: inout StoreImage, from image: StoreImage, unconfirmed: LogIndex) {
        let index = past.position.index
        let attached = Set(past.newestRows().map(\.keyValue.lease))
        let used = Set(image.rows.lazy.map(\.keyValue.lease))
        for (lease, history) in logSummary.leases {
            guard let next = history.events.first(where: { $0.index > index }), next.index <= image.position.index
            else { continue }
            let isRevokedNext = next.ttl == nil
            let exists: Bool
            if attached.contains(lease) {
                exists = true
            } else if let event = history.decidingEvent(at: index, in: log) {
                exists = event.ttl != nil
            } else if isRevokedNext, used.contains(lease) {
                exists = true
            } else {
                // This is a guess, because the next event may have failed. It matters only if a put depends on it.
                exists = isRevokedNext && !image.gaps.isEmpty
                if history.lastUndecidedUse >= unconfirmed { past.warnings.hasLostLeases = true }
            }
            past.setLease(lease, ttl: exists ? ttl(of: lease) : nil)
        }
    }

    /// Corrects the leases that the log decides. `mayReject`: permissions or alarms may have rejected a revocation.
    func auditLeases(of image: inout StoreImage, mayReject: Bool) {
        for (lease, history) in logSummary.leases {
            guard let last = history.decidingEvent(at: image.position.index, in: log), last.ttl != nil || !mayReject
            else { continue }
            // The stored TTL may differ because this grant was a second one, and failed. We only restore a lost bit.
            if history.events.count == 1, let logged = last.ttl, let stored = image.ttl(of: lease), stored < logged,
                (logged ^ stored).nonzeroBitCount == 1
            {
                image.setLease(lease, ttl: nil)
            }
            image.setLease(lease, ttl: last.ttl)
        }
    }
}
