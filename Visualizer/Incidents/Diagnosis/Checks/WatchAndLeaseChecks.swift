// WatchAndLeaseChecks.swift: finding clients that mishandle watches or leases.
//
// A watch streams changes to a client, which has to keep up with them. A lease deletes its keys unless the client keeps
// renewing it within its time to live (TTL). When a client gets either wrong, etcd is working as designed and logs
// nothing. So these checks rely on metrics, client output and data directories.
//
// READ NEXT  LatencyChecks.swift

import Evidence
import KnownMessages

private enum MetricName {
    static let slowWatchers = "etcd_debugging_mvcc_slow_watcher_total"
    static let pendingEvents = "etcd_debugging_mvcc_pending_events_total"
    static let leasesGranted = "etcd_debugging_lease_granted_total"
    static let leasesRevoked = "etcd_debugging_lease_revoked_total"
    static let leasesRenewed = "etcd_debugging_lease_renewed_total"
    static let leasesExpired = "etcd_debugging_server_lease_expired_total"
}

/// A write-ahead log (WAL) entry that revoked a lease with keys attached.
private struct LeaseRevocation {
    let leaseID: String
    let firstKey: String
    /// Nil if the WAL no longer has the entry that granted the lease.
    let ttlSeconds: Int?
    let citation: [LoggedEvent]
}

extension Diagnosis {
    /// How many responses etcd queues for a watch stream.
    private static let watchQueueCapacity = 128.0
    /// A process normally needs just one lease, so it takes far more than that to suggest a leak.
    private static let minLeakedLeases = 1000

    /// Reports members with a watcher that has stopped reading its events.
    func findSlowWatchers() {
        for member in evidence.members {
            // etcd also counts a watcher as slow while it's catching up. A stuck one has a full queue as well.
            let scrapes = evidence.metrics.filter { $0.member == member && $0[MetricName.slowWatchers] > 0 }
            guard let scrape = scrapes.last(where: { $0[MetricName.pendingEvents] >= Self.watchQueueCapacity }) else {
                continue
            }
            let events = Array(scrape.cite(MetricName.slowWatchers, MetricName.pendingEvents).joined())
            report(KnownMessages["slow-watchers"], citing: events)
        }
    }

    /// Reports a large number of leases that are neither renewed nor revoked.
    func findLeakedLeases() {
        // Leases that are in use get renewed or revoked, so a leak must be at least as large as those counts.
        let renewals = newestMetrics.map { $0[MetricName.leasesRenewed] }.max() ?? 0
        let scrape = newestMetrics.first { scrape in
            scrape.outstandingLeases >= max(Double(Self.minLeakedLeases), scrape[MetricName.leasesRevoked], renewals)
        }

        // The count can also come from etcdctl's lease list, which starts with "found N leases".
        let listing = evidence[.output].mentioning(" leases").last { line in
            (line.message.number(after: "found ") ?? 0) >= max(Self.minLeakedLeases, Int(renewals))
        }
        let measuredCount = scrape.map { Int($0.outstandingLeases) }
        guard let count = measuredCount ?? listing?.message.number(after: "found ") else { return }

        let counters = scrape?.cite(MetricName.leasesGranted, MetricName.leasesRevoked, MetricName.leasesRenewed) ?? []
        let advice = "Identify the client by the lease's keys. It should reuse one lease or revoke each one after use."
        report(
            Finding(
                "A client creates leases and never revokes them",
                explanation: "\(count) leases are neither being kept alive nor revoked. A client is probably "
                    + "requesting a new one for every operation. They use memory, and many of them will expire at the "
                    + "same time.",
                notAtFault: "The members and their disks.",
                citations: counters + [citation(listing)],
                basis: .inferred("The numbers do not show which client it is."),
                steps: [
                    .text(advice),
                    .command("etcdctl lease list | head"),
                    .command("etcdctl lease timetolive --keys LEASE"),
                ]))
    }

    /// Reports keys that were deleted because their lease expired. A client's "lease not found" isn't enough for that,
    /// since the lease may have been revoked or never granted. The catalog explains that error instead.
    func findExpiredLeases() {
        // The WAL shows that a lease ended, but an expiry and a revocation look the same there. We can only tell if the
        // metrics count every lease that ended as expired, including those in the WAL from before the last restart.
        // Leases expire in healthy clusters too, so a client must also have been renewing one.
        let loggedEnds = evidence.stores.map { store in
            store.requests.count { if case .revoke = $0.effects.first { true } else { false } }
        }
        let scrape = newestMetrics.first { scrape in
            let ended = max(scrape[MetricName.leasesRevoked], Double(loggedEnds.max() ?? 0))
            return scrape[MetricName.leasesExpired] >= ended && scrape[MetricName.leasesRenewed] > 0
        }
        let clientErrors = evidence[.output].mentioning("expired or revoked", "requested lease not found")
        guard let scrape, let revocation = lastRevocation(ofLease: firstLeaseID(in: clientErrors)) else { return }

        let ttl = revocation.ttlSeconds.map { " of \($0) s" } ?? ""
        report(
            Finding(
                "The key \(revocation.firstKey) was deleted because its lease expired",
                explanation: "Lease \(revocation.leaseID) wasn't renewed within its TTL\(ttl), so etcd revoked it and "
                    + "deleted its keys. The evidence doesn't show why the renewals stopped.",
                notAtFault: "etcd, which expired the lease as designed. No client deleted the key.",
                citations: [clientErrors, revocation.citation] + scrape.cite(MetricName.leasesExpired),
                basis: .stated("The leader counted an expiry."),
                steps: [
                    .text(
                        "Check whether the client was paused, starved of CPU or unable to reach the cluster. Use a TTL "
                            + "longer than its pauses, and make it stop working when it loses the lease.")
                ]))
    }

    /// The first lease ID that these errors mention, in hex without leading zeros.
    private func firstLeaseID(in errors: [LoggedEvent]) -> String? {
        for error in errors {
            guard let word = error.message.text(after: "lease "), let id = UInt64(word, radix: 16) else { continue }
            return String(id, radix: 16)
        }
        return nil
    }

    /// Searches each WAL backward for a revocation of this lease, or of any lease with keys if `wantedID` is nil.
    private func lastRevocation(ofLease wantedID: String?) -> LeaseRevocation? {
        for store in evidence.stores {
            for request in store.requests.reversed() {
                guard case .revoke(let id) = request.effects.first, wantedID == nil || id == wantedID else { continue }
                let attachedKeys = store.changes.filter { $0.lease == id }.map(\.key)
                guard let firstKey = attachedKeys.min() else { continue }
                return LeaseRevocation(
                    leaseID: id,
                    firstKey: firstKey,
                    ttlSeconds: store.leaseSeconds[id],
                    citation: store.cite("entry \(request.index): \(request.summary), which deleted \(firstKey)"))
            }
        }
        return nil
    }
}

extension MetricsScrape {
    fileprivate var outstandingLeases: Double { self[MetricName.leasesGranted] - self[MetricName.leasesRevoked] }
}
