// LeaseTrials.swift: leases and locks while Swift's pool of threads is occupied, and while no member runs.

import EtcdClient
import Foundation

/// Tests that a CPU-bound closure is still canceled when it loses its lease or lock. `loss` says how that happens. The
/// script gives this process one core, so one function that computes occupies the whole pool.
func computing(_ endpoint: String, until loss: String) async throws {
    let etcd = try EtcdClient(endpoints: [endpoint], timeout: .seconds(60))
    func compute(with lease: EtcdClient.Lease) {
        say("computing with \(lease.id)")
        if loss == "closed" { etcd.close() }
        let end = ContinuousClock.now + .seconds(120)
        while !Task.isCancelled { expect(ContinuousClock.now < end, "the function was not canceled") }
    }
    await expect(loss == "closed" ? .closed : .leaseLost) {
        if loss == "revoked" {
            try await etcd.withLease(ttl: .seconds(10)) { compute(with: $0) }
        } else {
            try await etcd.withLock("lock", ttl: .seconds(600)) { compute(with: $0.lease) }
        }
    }
}

/// Tests that keepalives outlast the client's timeout during an outage, but not the lease's TTL. The script kills the
/// only member and writes a line. Later it starts the member again.
func outage(_ endpoint: String) async throws {
    let patient = try EtcdClient(endpoints: [endpoint], timeout: .seconds(120))
    let hasty = try EtcdClient(endpoints: [endpoint], timeout: .milliseconds(100))
    let long = try await patient.grantLease(ttl: .seconds(600))
    let short = try await patient.grantLease(ttl: .seconds(2))
    say("granted")
    _ = readLine()

    // Try both the granted lease and one that's only known by its ID.
    let keepers = [long, EtcdClient.Lease(id: long.id)].map { lease in Task { try await hasty.keepAlive(lease) } }
    await expect(.unavailable) { try await hasty.renew(long) }
    await expect(.leaseLost) { try await hasty.keepAlive(short) }
    say("the short lease is lost")
    expect(try await patient.renew(long) == .seconds(600))
    for keeper in keepers {
        keeper.cancel()
        await expectCancellation { try await keeper.value }
    }
}
