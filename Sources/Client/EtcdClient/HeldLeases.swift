// HeldLeases.swift: leases, which last as long as a function runs, or until they are revoked.
//
// LeaseKeeper.swift renews a lease, and decides when it counts as lost.
//
// READ NEXT  HeldLocks.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import Identifiers

extension EtcdClient {
    /// A lease, to which ``EtcdClient/put(_:_:lease:)`` can attach keys.
    public struct Lease: Hashable, Sendable {
        /// The number by which the cluster knows it.
        public let id: Int64

        /// The lease with this number, which any client may have been granted.
        public init(id: Int64) { self.id = id }

        var leaseID: LeaseID { LeaseID(rawValue: id) }
    }

    /// What the cluster knows about a lease.
    public struct LeaseState: Hashable, Sendable {
        /// The time until it ends, in whole seconds.
        public let remaining: Duration
        /// The time that each renewal gives it.
        public let ttl: Duration
        /// The keys that end with it.
        public let keys: [[UInt8]]

        /// For tests of your own code.
        public init(remaining: Duration, ttl: Duration, keys: [[UInt8]] = []) {
            (self.remaining, self.ttl, self.keys) = (remaining, ttl, keys)
        }
    }

    /// Runs a function with a lease, which is renewed meanwhile and revoked afterwards, also after an error.
    ///
    /// If the lease is lost, the function is canceled, and this throws ``EtcdError/Kind/leaseLost`` when it has returned.
    /// If the process dies, the lease ends after `ttl`, which is rounded up to seconds.
    public func withLease<Value>(
        ttl: Duration = .seconds(10), isolation: isolated (any Actor)? = #isolation,
        _ body: (Lease) async throws -> Value
    ) async throws -> Value {
        let (lease, expiry) = try await grant(ttl)
        let result: Result<Value, any Error>
        do {
            let renewal: @Sendable () async throws -> Never = { try await self.keepAlive(lease, until: expiry) }
            result = .success(try await race(isolation: isolation, { try await body(lease) }, against: renewal))
        } catch { result = .failure(error) }
        // A task of its own is not canceled with the caller. If it fails, the lease expires.
        _ = await Task { try await repeating(atMost: 2) { try await self.revoke(lease) } }.result
        return try result.get()
    }

    /// Creates a lease that ends after `ttl`, rounded up to seconds, unless some client renews it.
    public func grantLease(ttl: Duration) async throws -> Lease { try await grant(ttl).lease }

    private func grant(_ ttl: Duration) async throws -> (lease: Lease, expiry: UInt64) {
        let seconds = ttl.components.seconds + (ttl.components.attoseconds > 0 ? 1 : 0)
        // A lease whose reply was lost has no keys and expires, so asking again is harmless.
        return try await repeating(atMost: 3) {
            let sent = EventLoop.preciseNow
            let granted = try await self.thread.call(LeaseGrantRequest(ttl: seconds), writes: false)
            return (Lease(id: granted.id.rawValue), sent + UInt64(clamping: granted.ttl) * 1_000_000_000)
        }
    }

    /// Renews a lease until the task is canceled, which does not revoke it. Throws ``EtcdError/Kind/leaseLost`` if the
    /// lease has ended, or if no member has renewed it in time.
    public func keepAlive(_ lease: Lease) async throws -> Never {
        let sent = EventLoop.preciseNow
        let seconds = try await renew(lease).components.seconds
        try await keepAlive(lease, until: sent + UInt64(seconds) * 1_000_000_000)
    }

    private func keepAlive(_ lease: Lease, until expiry: UInt64) async throws -> Never {
        try await thread.perform("LeaseKeepAlive") { (caller, done: @escaping ClientThread.Done<Void>) in
            caller.keepAlive(lease.leaseID, until: expiry) {
                if case .failure(let status) = $0 { done(.failure(EtcdError(status))) }
            }.stopper
        }
        preconditionFailure("renewals end only with an error")
    }

    /// Renews a lease once, and returns its TTL. Throws ``EtcdError/Kind/leaseLost`` if the lease has ended, or if no
    /// member has replied within the client's timeout.
    @discardableResult
    public func renew(_ lease: Lease) async throws -> Duration {
        try await thread.perform("LeaseKeepAlive") { caller, done in
            caller.keepAlive(lease.leaseID, until: caller.loop.now + caller.settings.requestTimeout) { result in
                done(result.map { Duration.seconds($0.ttl) }.mapError { EtcdError($0) })
            }.stopper
        }
    }

    /// Ends a lease, and deletes its keys. Returns false if it had already ended.
    @discardableResult
    public func revoke(_ lease: Lease) async throws -> Bool {
        do {
            try await thread.call(LeaseRevokeRequest(id: lease.leaseID), writes: true)
            return true
        } catch let error as EtcdError where error.kind == .leaseLost { return false }
    }

    /// Returns nil if the lease has ended.
    public func state(of lease: Lease) async throws -> LeaseState? {
        let reply = try await thread.call(LeaseTimeToLiveRequest(id: lease.leaseID, keys: true), writes: false)
        guard reply.ttl >= 0 else { return nil }
        return LeaseState(
            remaining: .seconds(reply.ttl), ttl: .seconds(reply.grantedTTL), keys: reply.keys.map(\.array))
    }

    /// The leases of all clients.
    public func leases() async throws -> [Lease] {
        try await thread.call(LeaseLeasesRequest(), writes: false).leases.map { Lease(id: $0.id.rawValue) }
    }
}
