// LeaseClients.swift: simulated clients that renew leases, and the check that no lease expires early.
//
// A lease is revoked, along with its keys, unless its client renews it within its time to live (TTL). Each client here
// holds one lease, renews it through random members for a while, and then stops as if it had crashed. Every successful
// response guarantees the lease for one TTL, counted from when the request was sent:
//
//     client        grant     renew     renew     (stops)
//     guarantee     |-------------------|------ TTL ------|
//     revocation    too early ............................| allowed from here on
//
// Simulation-K9 compares the end of that guarantee with the time when the first member applied the revocation.
// Responses can be late, so we may learn these in either order, and we check whenever one of them changes. Together
// with pauses, partitions and clock drift, this tests how new and deposed leaders handle leases (LeaseClock.swift).
//
// READ NEXT  LockClients.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf
import Raft
import RandomGenerator

/// A lease that a client has requested. All times are in simulated milliseconds.
struct HeldLease {
    let id: LeaseID
    /// The time to live, in milliseconds.
    let ttl: Int
    /// Whether the client still renews it.
    var isActive = true
    /// When the client first learned that the lease exists, or `Int.max` if it hasn't yet.
    var grantedAt = Int.max
    /// When the client's guarantee runs out, or 0 before the first successful response.
    var aliveUntil = 0
    /// When the first member applied the revocation, or nil if none has.
    var revokedAt: Int?
}

extension Cluster {
    /// Returns a lease's index in `leases`. Clients number their leases from 1.
    func leaseIndex(of lease: LeaseID) -> Int { Int(lease.rawValue) - 1 }

    /// Asks member `id` for a new lease, with a TTL in seconds.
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
            .leasesNeverExpireEarly,
            "member \(member) reported at \(now) ms that lease \(lease) does not exist, although it was renewed until "
                + "\(held.aliveUntil) ms")
    }

    /// Marks the leases that have disappeared since the last call as revoked. `current` lists those that still exist.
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
            .leasesNeverExpireEarly,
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

            // Once the leader responds, the response takes the same time to travel back.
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

    /// If request `number` is a forwarded renewal, sends the leader's response back and returns true. `bytes` is nil if
    /// the leader rejected the request.
    func completeForwardedRenewal(_ bytes: ByteView?, for number: UInt64) -> Bool {
        guard let complete = forwardedRenewals.removeValue(forKey: number) else { return false }
        guard let bytes else {
            complete(.badRequest, ByteSlice())
            return true
        }

        // A TTL of 0 means that the lease doesn't exist.
        let body = ByteSlice(copying: bytes)
        let response = try? LeaseKeepAliveResponse(decoding: body)
        complete(response?.ttl == 0 ? .notFound : .ok, body)
        return true
    }
}
