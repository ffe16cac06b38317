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
    /// Returns a lease's index in `leases`. Clients number their leases from 1.
    func leaseIndex(of lease: LeaseID) -> Int { Int(lease.rawValue) - 1 }

    /// Grants a new lease, with a TTL in seconds.
    func grantLease(ttl: Int, at id: MemberID) {
        let lease = LeaseID(rawValue: Int64(leases.count + 1))
        leases.append(HeldLease(id: lease, ttl: ttl * 1000))
        sendRequest(.grant(lease, ttl: Int64(ttl)), of: id)
    }

    /// Extends a lease's guarantee after a successful grant or renewal, whose request was sent at `sentAt`.
    func recordLeaseRenewal(_ lease: LeaseID, sentAt: Int) {
        let index = leaseIndex(of: lease)
        leases[index].grantedAt = min(leases[index].grantedAt, now)
        leases[index].aliveUntil = max(leases[index].aliveUntil, sentAt + leases[index].ttl)
        checkNotRevokedEarly(leases[index])
    }

    /// Handles a renewal response saying that the lease doesn't exist. The client stops renewing it.
    func checkLeaseNotFound(_ lease: LeaseID, sentAt: Int, by member: MemberID) {
        let held = leases[leaseIndex(of: lease)]
        leases[leaseIndex(of: lease)].isActive = false

        // That response is legitimate if the renewal could have overtaken the grant, or if the guarantee has run out.
        guard sentAt >= held.grantedAt, now < held.aliveUntil else { return }
        fail(
            .leasesEndInTime,
            "member \(member) reported at \(now) ms that lease \(lease) does not exist, although it was renewed until "
                + "\(held.aliveUntil) ms")
    }

    /// Finds the leases that the newest applied entries have revoked. `current` contains those that still exist.
    func recordLeaseRevocations(_ current: [LeaseID]) {
        for lease in newestLeases where !current.contains(lease) {
            counts[.expirations] += 1
            let index = leaseIndex(of: lease)
            leases[index].revokedAt = now
            checkNotRevokedEarly(leases[index])
        }
        newestLeases = current
    }

    private func checkNotRevokedEarly(_ lease: HeldLease) {
        guard let revokedAt = lease.revokedAt, revokedAt < lease.aliveUntil else { return }
        fail(
            .leasesEndInTime,
            "lease \(lease.id) was revoked at \(revokedAt) ms, although its client could rely on it "
                + "until \(lease.aliveUntil) ms"
        )
    }

    // MARK: Forwarded renewals

    private static let forwardingTimeoutMilliseconds = 5_000

    /// Carries a renewal to the leader and its response back, as the server does over HTTP. Only the leader can renew a
    /// lease.
    func forwardRenewal(_ request: RequestID, _ body: ByteSlice, by follower: SimulatedMember) {
        let leaderID = follower.member?.leader ?? .none
        let oneWayDelay = random.roll(Self.httpLatency)
        schedule(after: oneWayDelay) { [unowned self] in
            guard let leader = members[leaderID], isReachableLeader(leader, from: follower.id) else {
                return deliverRenewalResponse(request, status: .noResponse, ByteSlice(), to: follower)
            }

            let number = allocateRequestNumber()
            forwardedRenewals[number] = { [unowned self] status, response in
                schedule(after: oneWayDelay) { [unowned self] in
                    deliverRenewalResponse(request, status: status, response, to: follower)
                }
            }

            // As in the server, the request times out if the leader crashes before responding.
            schedule(after: Self.forwardingTimeoutMilliseconds) { [unowned self] in
                guard let complete = forwardedRenewals.removeValue(forKey: number) else { return }
                complete(.noResponse, ByteSlice())
            }
            turn(leader) { process, output in
                process.request(.leaseKeepAlive, body.view, as: RequestID(number: number), into: &output)
            }
        }
    }

    /// Whether `member` is running as a leader, and connected to `follower` in both directions.
    private func isReachableLeader(_ member: SimulatedMember, from follower: MemberID) -> Bool {
        guard member.role == .leader, member.isRunning else { return false }
        return !network.isCut(from: follower, to: member.id) && !network.isCut(from: member.id, to: follower)
    }

    private func deliverRenewalResponse(
        _ request: RequestID, status: ForwardingStatus, _ body: ByteSlice, to follower: SimulatedMember
    ) {
        turn(follower) { process, output in
            process.receivedLeaseResponse(request, status: status.rawValue, body: body, into: &output)
        }
    }

    /// Returns whether this was the response to a forwarded renewal.
    func completeForwardedRenewal(_ bytes: ByteView?, for number: UInt64) -> Bool {
        guard let complete = forwardedRenewals.removeValue(forKey: number) else { return false }
        guard let bytes else {
            complete(.badRequest, ByteSlice())
            return true
        }

        let body = ByteSlice(copying: bytes)
        let response = try? LeaseKeepAliveResponse(decoding: body)
        complete(response?.ttl == 0 ? .notFound : .ok, body)
        return true
    }
}
