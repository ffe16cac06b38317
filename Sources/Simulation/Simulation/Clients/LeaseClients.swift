// LeaseClients.swift: clients that renew leases, and the check that no lease ends too early.
//
// Each client has one lease with a key. It renews the lease at random members for a while and then stops, as if it had
// crashed. After every response, it can rely on the lease until the TTL (time to live) has passed since it sent the
// request.
//
//     client     grant, 3 s     renew     renew               stops
//     relies on the lease ------------------------------------------|
//     lease      exists --------------------------------------------| revoked here or later: correct
//
// THE CHECK (Simulation-K9) compares two facts: until when the client relies on the lease, and when the first member
// applied its revocation. They may become known in any order, because a response can be late.
//
// Pauses, partitions and clocks that run too fast or too slow test what LeaseClock.swift promises about new and deposed
// leaders.
//
// READ NEXT  LockClients.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf
import Raft
import RandomGenerator

/// A lease and what its client knows.
struct HeldLease {
    let id: LeaseID
    /// The time to live, in milliseconds.
    let ttl: Int
    /// Whether the client still renews it.
    var isActive = true
    /// When the client learned that it was granted.
    var grantedAt = Int.max
    /// Until when the client relies on it.
    var aliveUntil = 0
    /// When the first member applied its revocation.
    var revokedAt: Int?
}

extension Cluster {
    /// Grants a new lease, with a TTL in seconds.
    func grantLease(ttl: Int, at id: MemberID) {
        let lease = LeaseID(rawValue: Int64(leases.count + 1))
        leases.append(HeldLease(id: lease, ttl: ttl * 1000))
        sendRequest(.grant(lease, ttl: Int64(ttl)), of: id)
    }

    /// A response has shown that the lease was granted or renewed. The client sent the request at `time`.
    func recordLeaseRenewal(_ lease: LeaseID, since time: Int) {
        let position = Int(lease.rawValue) - 1
        leases[position].grantedAt = min(leases[position].grantedAt, now)
        leases[position].aliveUntil = max(leases[position].aliveUntil, time + leases[position].ttl)
        checkEnd(of: leases[position])
    }

    /// A client has learned that its lease does not exist. That is correct if it sent the request before it knew that
    /// the lease was granted, or if it can no longer rely on the lease.
    func checkLeaseNotFound(_ lease: LeaseID, since time: Int, by member: MemberID) {
        let held = leases[Int(lease.rawValue) - 1]
        leases[Int(lease.rawValue) - 1].isActive = false
        guard time >= held.grantedAt, now < held.aliveUntil else { return }
        fail(
            .leasesEndInTime,
            "member \(member) reported at \(now) ms that lease \(lease) does not exist, although it was renewed until "
                + "\(held.aliveUntil) ms")
    }

    /// Finds the leases that the newest applied entries have revoked. `current` contains those that still exist.
    func recordLeaseRevocations(_ current: [LeaseID]) {
        for lease in newestLeases where !current.contains(lease) {
            counts[.expirations] += 1
            let position = Int(lease.rawValue) - 1
            leases[position].revokedAt = now
            checkEnd(of: leases[position])
        }
        newestLeases = current
    }

    private func checkEnd(of lease: HeldLease) {
        guard let end = lease.revokedAt, end < lease.aliveUntil else { return }
        fail(
            .leasesEndInTime,
            "lease \(lease.id) was revoked at \(end) ms, although its client could rely on it until \(lease.aliveUntil) ms"
        )
    }

    // MARK: Forwarded renewals

    /// Passes a renewal to the leader, and the response back, as the server does over HTTP.
    func forwardLease(_ request: RequestID, _ body: ByteSlice, by member: SimulatedMember) {
        let leader = member.member?.leader ?? .none
        let there = Link(from: member.id, to: leader)
        let back = Link(from: leader, to: member.id)
        let delay = random.roll(1...50)
        schedule(after: delay) { [unowned self] in
            guard let target = members[leader], target.role == .leader, target.isRunning,
                !network.cutLinks.contains(there), !network.cutLinks.contains(back)
            else { return receivedLeaseResponse(request, status: 0, ByteSlice(), to: member) }
            let number = allocateRequestNumber()
            forwardedLeases[number] = { [unowned self] status, body in
                schedule(after: delay) { [unowned self] in
                    receivedLeaseResponse(request, status: status, body, to: member)
                }
            }
            // As in the server, the request times out if the leader crashes before its response.
            schedule(after: 5_000) { [unowned self] in forwardedLeases.removeValue(forKey: number)?(0, ByteSlice()) }
            turn(target) { $0.request(.leaseKeepAlive, body.view, as: RequestID(number: number), into: &$1) }
        }
    }

    private func receivedLeaseResponse(_ request: RequestID, status: Int, _ body: ByteSlice, to member: SimulatedMember)
    {
        turn(member) { $0.receivedLeaseResponse(request, status: status, body: body, into: &$1) }
    }

    /// Returns whether this was the response to a forwarded renewal.
    func completeForwardedRenewal(_ bytes: ByteView?, for number: UInt64) -> Bool {
        guard let done = forwardedLeases.removeValue(forKey: number) else { return false }
        guard let bytes else {
            done(400, ByteSlice())
            return true
        }
        let body = ByteSlice(copying: bytes)
        done((try? LeaseKeepAliveResponse(decoding: body))?.ttl == 0 ? 404 : 200, body)
        return true
    }
}
