// WatchAndLeaseChecks.swift: trouble with watches and leases, which members do not log.
//
// etcd works as designed in all these cases. The evidence is what the client saw, or a metric.
//
// READ NEXT  LatencyChecks.swift

import Catalogue
import Evidence

extension Diagnosis {
    func findSlowWatchers() {
        let names = ["etcd_debugging_mvcc_slow_watcher_total", "etcd_debugging_mvcc_pending_events_total"]
        for member in evidence.members {
            // A watcher that is catching up also counts as slow. One that is stuck has a full queue of 128 replies.
            guard
                let page = evidence.metrics.last(where: {
                    $0.member == member && $0[names[0]] > 0 && $0[names[1]] >= 128
                })
            else { continue }
            report(Catalogue["slow-watchers"], Array(page.cite(names[0], names[1]).joined()))
        }
    }

    private static let leaseCounters = ["granted", "revoked", "renewed"].map { "etcd_debugging_lease_\($0)_total" }

    /// A process needs one lease and keeps it alive. Thousands that are neither renewed nor revoked are a leak.
    func findLeakedLeases() {
        let names = Self.leaseCounters
        let renewals = newestMetrics.map { $0[names[2]] }.max() ?? 0
        let page = newestMetrics.first { $0[names[0]] - $0[names[1]] >= max(1000, $0[names[1]], renewals) }
        let listed = evidence[.output].mentioning(" leases").last {
            ($0.message.number(after: "found ") ?? 0) >= max(1000, Int(renewals))
        }
        guard let count = page.map({ Int($0[names[0]] - $0[names[1]]) }) ?? listed?.message.number(after: "found ")
        else { return }
        report(
            Finding(
                "A client creates leases and never revokes them",
                story: "\(count) leases are neither being kept alive nor revoked. A client is probably requesting a "
                    + "new one for every operation. They use memory, and many of them will expire at the same time.",
                innocent: "The members and their disks.",
                clues: (page?.cite(names[0], names[1], names[2]) ?? []) + [citation(listed)],
                .inferred("The numbers do not show which client it is."),
                steps: [
                    .text(
                        "Identify the client by the lease's keys. It should reuse one lease or revoke each one after use."
                    ),
                    .command("etcdctl lease list | head"), .command("etcdctl lease timetolive --keys LEASE"),
                ]))
    }

    /// Leases expire in healthy clusters, too. It is a finding only if a client was keeping this one alive.
    func findExpiredLeases() {
        let told = evidence[.output].mentioning("expired or revoked", "requested lease not found")
        let expiries = "etcd_debugging_server_lease_expired_total"
        let page = newestMetrics.first { $0[expiries] > 0 && $0[Self.leaseCounters[2]] > 0 }
        let named = told.lazy.compactMap { $0.message.text(after: "lease ").flatMap { UInt64($0, radix: 16) } }.first
        var keys = [String]()
        var lease = named.map { String($0, radix: 16) }
        var ttl = ""
        var clues = [told]
        for store in evidence.stores where keys.isEmpty {
            for request in store.requests.reversed() where keys.isEmpty {
                guard case .revoke(let id) = request.effects.first, id == lease ?? id else { continue }
                keys = Set(store.changes.filter { $0.lease == id }.map(\.key)).sorted()
                if keys.isEmpty { continue }
                lease = id
                ttl = store.leaseSeconds[id].map { " of \($0) s" } ?? ""
                clues.append(store.cite("entry \(request.index): \(request.summary), which deleted \(keys[0])"))
            }
        }
        guard !told.isEmpty || (page != nil && !keys.isEmpty) else { return }
        if keys.isEmpty, let lease, let put = evidence[.command].mentioning(lease).mentioning(" put ").last {
            keys = put.message.split(separator: " ").drop { $0 != "put" }.dropFirst().filter {
                !$0.hasPrefix("-") && !$0.hasSuffix(lease)
            }
            .prefix(1).map(String.init)
        }
        report(
            Finding(
                keys.isEmpty ? "A client's lease expired" : "The key \(keys[0]) was deleted because its lease expired",
                story: "The client holding lease \(lease ?? "") did not renew it within its TTL\(ttl), so etcd revoked "
                    + "it and deleted its keys. The client was paused, starved of CPU or unable to reach the cluster.",
                innocent: "etcd, which expired the lease as designed. No client deleted the key.",
                clues: clues + (page?.cite(expiries) ?? []),
                page == nil
                    ? .inferred("A client was still using the lease.") : .stated("The leader counted an expiry."),
                steps: [
                    .text(
                        "Find out why the client stalled. Use a TTL longer than its pauses, and make it stop working when "
                            + "it loses the lease.")
                ]))
    }
}
