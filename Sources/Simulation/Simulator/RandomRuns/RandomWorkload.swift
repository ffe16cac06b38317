// RandomWorkload.swift: the client traffic in a random run.
//
// A fault only exposes a bug if clients are using the cluster when it strikes. So a random run (RandomRun.swift) keeps
// up to five activities going at once: key-value requests, leases, a lock, watches and user administration. Each is an
// event that takes one random step and then schedules itself again.
//
// This file only decides what to send and when. The simulated clients (Clients.swift) send the requests and record the
// responses for checking.
//
// READ NEXT  RandomFaults.swift

import Identifiers
import Member
import Raft
import RandomGenerator

extension RandomRun {
    /// The time between two steps of each activity, in simulated milliseconds.
    private enum Interval {
        static let requests = 1...60
        /// A version change takes seconds, so those runs spread their requests over a longer time.
        static let requestsDuringVersionChanges = 1...200
        static let leases = 20...400
        static let locks = 20...200
        static let watches = 20...200
        static let users = 50...400
    }

    /// With so few keys, requests often conflict.
    private static let keys = (0..<8).map { "k\($0)" }
    /// A compaction targets one of this many latest revisions.
    private static let compactionWindow = 4
    private static let activeLeaseTarget = 3
    private static let leaseTTLSeconds = 2...4
    private static let activeUserTarget = 3
    /// Requests come from this many of the newest users. It exceeds `activeUserTarget` to include deleted users.
    private static let recentUserCount = 4
    private static let watchDisconnectsPerMille = 15

    /// Runs `step` at random intervals until the fault phase ends.
    private func repeatDuringFaults(every interval: ClosedRange<Int>, _ step: @escaping () -> Void) {
        cluster.schedule(after: random.roll(interval)) { [unowned self] in
            if isFaultPhaseOver { return }
            step()
            repeatDuringFaults(every: interval, step)
        }
    }

    /// Returns a value that's unique to the current `requestCount`. `prefix` shows which kind of request wrote it.
    private func uniqueValue(prefix: String) -> [UInt8] { Array("\(prefix)\(requestCount)".utf8) }

    // MARK: - Key-value requests

    func scheduleRequests() {
        let interval = versionOperator == nil ? Interval.requests : Interval.requestsDuringVersionChanges
        repeatDuringFaults(every: interval) { [unowned self] in sendRandomRequest() }
    }

    private func sendRandomRequest() {
        requestCount += 1
        let member = random.pick(cluster.configuration.allMembers)
        let key = random.pick(Self.keys)

        // A range excludes its end, so we add a suffix to make it cover both keys.
        let otherKey = random.pick(Self.keys)
        let start = min(key, otherKey)
        let end = max(key, otherKey) + "~"
        let linearizableRead = ClientRequest.Kind.read(from: start, to: end, serializable: false)

        // The width of each case's range is that request's chance out of 20.
        switch random.roll(20) {
        case 0..<9 where hasUsers && !cluster.temporaryUsers.isEmpty:
            let user = pickRecentUser()
            let request = random.once(in: 4) ? linearizableRead : .put(key: key, value: uniqueValue(prefix: "g"))
            cluster.sendRequest(request, of: member, by: user)
        case 0..<9: cluster.put(at: member, key: key, value: "v\(requestCount)")
        case 9: cluster.sendRequest(.delete(from: start, to: end), of: member)
        case 10..<13: sendCompareAndSwap(of: key, to: member)
        case 13..<16: cluster.sendRequest(linearizableRead, of: member)
        case 16..<19: cluster.sendRequest(.read(from: start, to: end, serializable: true), of: member)
        default: sendCompaction(to: member)
        }
    }

    /// Sends a write that only succeeds if `key` hasn't changed since the latest revision in the reference history.
    private func sendCompareAndSwap(of key: String, to member: MemberID) {
        let latestState = cluster.history.state(at: cluster.history.revision)
        let modRevision = latestState?[key]?.modified ?? 0
        let value = uniqueValue(prefix: "s")
        cluster.sendRequest(.compareAndSwap(key: key, ifModified: modRevision, value: value), of: member)
    }

    /// Discards old revisions, but only ones that the reference history has recorded. It would otherwise have a gap.
    private func sendCompaction(to member: MemberID) {
        guard cluster.history.revision > Self.compactionWindow else { return }
        let revision = cluster.history.revision - Int64(random.roll(Self.compactionWindow))
        cluster.sendRequest(.compact(revision), of: member)
    }

    // MARK: - Leases and locks

    func scheduleLeaseRequests() {
        repeatDuringFaults(every: Interval.leases) { [unowned self] in takeLeaseStep() }
    }

    /// Grants a lease if there are too few. Otherwise abandons one, attaches a key to it or, most often, renews it.
    private func takeLeaseStep() {
        let activeLeases = cluster.leases.filter(\.isActive)
        let member = random.pick(cluster.configuration.allMembers)
        if activeLeases.count < Self.activeLeaseTarget {
            cluster.grantLease(ttl: random.roll(Self.leaseTTLSeconds), at: member)
            return
        }

        let lease = random.pick(activeLeases).id
        switch random.roll(20) {
        case 0:
            // Stop renewing the lease, so that it expires.
            let index = cluster.leaseIndex(of: lease)
            cluster.leases[index].isActive = false
        case 1..<5:
            requestCount += 1
            let key = random.pick(Self.keys)
            cluster.sendRequest(.put(key: key, value: uniqueValue(prefix: "l"), lease: lease), of: member)
        default: cluster.sendRequest(.renew(lease), of: member)
        }
    }

    /// Repeatedly lets one of the clients competing for a lock take its next step (LockClients.swift).
    func scheduleLockRequests() {
        repeatDuringFaults(every: Interval.locks) { [unowned self] in
            let clients = cluster.activeLockClients()
            guard !clients.isEmpty else { return }
            let member = random.pick(cluster.configuration.allMembers)
            cluster.advanceLockClient(random.pick(clients), isDone: random.once(in: 4), at: member)
        }
    }

    // MARK: - Watches

    /// Repeatedly reconnects watchers, and occasionally disconnects one first. The reconnecting continues after the
    /// fault phase, because every watcher has to catch up before the run can end.
    func scheduleWatchReconnects() {
        cluster.schedule(after: random.roll(Interval.watches)) { [unowned self] in
            let disconnectRate = isFaultPhaseOver ? 0 : Self.watchDisconnectsPerMille
            for watcher in cluster.watchers {
                if let member = watcher.member, !cluster.configuration.voters.contains(member) {
                    // A removed member may still be running, but it gets no new entries, so a watch there would stall.
                    cluster.disconnect(watcher)
                } else if random.happens(perMille: disconnectRate) {
                    cluster.disconnect(watcher)
                }
                cluster.resume(watcher)
            }
            scheduleWatchReconnects()
        }
    }

    // MARK: - Users

    func scheduleUserChanges() {
        repeatDuringFaults(every: Interval.users) { [unowned self] in changeUsers() }
    }

    /// Enables auth if it's still off. After that, adds a user, or deletes the oldest one if there are enough.
    private func changeUsers() {
        let member = cluster.leader ?? random.pick(cluster.ids)
        let activeUsers = cluster.temporaryUsers.indices.filter { user in
            guard case .active = cluster.temporaryUsers[user] else { return false }
            return true
        }

        if cluster.member(member).member?.summary.isAuthEnabled != true {
            cluster.enableAuth(at: member)
        } else if activeUsers.count >= Self.activeUserTarget, let oldestUser = activeUsers.first {
            let recipient = random.pick([member, random.pick(cluster.ids)])
            cluster.sendRequest(.deleteUser(oldestUser), of: recipient)
        } else {
            cluster.addTemporaryUser(at: member)
        }
    }

    /// Returns an index into `temporaryUsers`, which must not be empty.
    private func pickRecentUser() -> Int {
        let userCount = cluster.temporaryUsers.count
        let oldestRecentUser = max(0, userCount - Self.recentUserCount)
        return random.roll(oldestRecentUser...(userCount - 1))
    }
}
