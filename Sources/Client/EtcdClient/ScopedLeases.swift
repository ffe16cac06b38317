// ScopedLeases.swift: the client's calls for granting, renewing and revoking leases.
//
// A lease expires unless it's renewed within its time to live (TTL), and the keys attached to it are then deleted.
// `withLease` holds a lease for as long as a function runs, and the other calls let you manage one by hand.
// LeaseKeeper.swift sends the renewals and decides when a lease counts as lost.
//
// READ NEXT  ScopedLocks.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import GRPC
internal import Identifiers

extension EtcdClient {
    /// A lease, to which ``EtcdClient/put(_:_:lease:)`` can attach keys.
    public struct Lease: Hashable, Sendable {
        /// The lease ID, which is unique within the cluster.
        public let id: Int64
        /// The TTL in seconds. It's only known if this value came from a grant.
        var ttl: Int64?

        /// Refers to an existing lease by its ID. It may have been granted to any client.
        public init(id: Int64) { self.id = id }

        init(_ granted: LeaseGrantResponse) {
            id = granted.id.rawValue
            ttl = granted.ttl
        }

        /// Leases with the same ``id`` are equal.
        public static func == (left: Lease, right: Lease) -> Bool { left.id == right.id }

        /// Hashes only the ``id``.
        public func hash(into hasher: inout Hasher) { hasher.combine(id) }

        var leaseID: LeaseID { LeaseID(rawValue: id) }

        /// Renews the lease until it is lost. Until a member has replied, its TTL counts from `start`.
        fileprivate func renewals(since start: UInt64) -> ClientThread.Start<Void> {
            let expiry = ttl.map { start + LeaseKeeper.nanoseconds(ofTTL: $0) }
            return { caller, done in
                caller.keepAlive(leaseID, until: expiry) { result in
                    guard case .failure(let status) = result else { return }
                    let error = status == .leaseNotRenewed ? EtcdError(.leaseLost, status.message) : EtcdError(status)
                    done(.failure(error))
                }.stopper
            }
        }
    }

    /// What the cluster knows about a lease.
    public struct LeaseState: Hashable, Sendable {
        /// The time until it ends, in whole seconds.
        public let remaining: Duration
        /// The time that each renewal gives it.
        public let ttl: Duration
        /// The keys attached to it.
        public let keys: [[UInt8]]

        /// For tests of your own code.
        public init(remaining: Duration, ttl: Duration, keys: [[UInt8]] = []) {
            self.remaining = remaining
            self.ttl = ttl
            self.keys = keys
        }
    }

    /// Runs a function with a lease, which is renewed while it runs and revoked afterwards, even if it throws.
    ///
    /// If the lease is lost, the function is canceled, and this throws ``EtcdError/Kind/leaseLost`` once it returns. If
    /// the process dies, the lease expires after `ttl`, which is rounded up to seconds.
    public func withLease<Value>(
        ttl: Duration = .seconds(10), isolation: isolated (any Actor)? = #isolation,
        _ body: (Lease) async throws -> Value
    ) async throws -> Value {
        try await withLeaseScope(ttl: ttl, isolation: isolation) { lease, scope in
            try scope.throwIfLost()
            return try await body(lease)
        }
    }

    /// Implements `withLease`. It also passes the scope to `body`, so that a lock can add its watch to it.
    func withLeaseScope<Value>(
        ttl: Duration, isolation: isolated (any Actor)?, _ body: (Lease, LeaseScope) async throws -> Value
    ) async throws -> Value {
        let scope = LeaseScope(on: thread)
        let lease = try await grant(ttl, for: scope)
        let result: Result<Value, any Error>
        do {
            result = .success(try await scope.run(isolation: isolation) { try await body(lease, scope) })
        } catch { result = .failure(error) }
        // Revoke in a separate task, which runs even if the caller was canceled. If that fails, the lease just expires.
        _ = await Task { try await retryingWhileUnavailable(atMost: 2) { try await self.revoke(lease) } }.result
        return try result.get()
    }

    /// Creates a lease that ends after `ttl`, rounded up to seconds, unless some client renews it.
    public func grantLease(ttl: Duration) async throws -> Lease { try await grant(ttl, for: nil) }

    /// Grants a lease. If there's a scope, renewals begin as soon as the reply arrives.
    private func grant(_ ttl: Duration, for scope: LeaseScope?) async throws -> Lease {
        let seconds = ttl.components.seconds + (ttl.components.attoseconds > 0 ? 1 : 0)
        // A lease whose reply was lost has no keys and expires, so asking again is harmless.
        return try await retryingWhileUnavailable(atMost: 3) {
            // Count the TTL from before the request, so our deadline is never later than the cluster's.
            let sent = EventLoop.preciseNow
            let granted = try await self.thread.call(LeaseGrantRequest(ttl: seconds), writes: false) { granted in
                scope?.depend(on: "LeaseKeepAlive", Lease(granted).renewals(since: sent))
            }
            return Lease(granted)
        }
    }

    /// Renews a lease until the task is canceled, which does not revoke it. Throws ``EtcdError/Kind/leaseLost`` if the
    /// lease has ended, or if no member has renewed it for a whole TTL during this call.
    ///
    /// A lease from ``grantLease(ttl:)`` knows its TTL. For a lease that you have only by its ID or from a read, the
    /// client learns the TTL from the first reply, and waits for that reply without a limit.
    public func keepAlive(_ lease: Lease) async throws -> Never {
        try await thread.perform("LeaseKeepAlive", lease.renewals(since: EventLoop.preciseNow))
        preconditionFailure("renewals end only with an error")
    }

    /// Renews a lease once, and returns its TTL. Throws ``EtcdError/Kind/leaseLost`` if the lease has ended, and
    /// ``EtcdError/Kind/unavailable`` if no member has replied within the client's timeout.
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

        // etcd reports a TTL of -1 for a lease that doesn't exist.
        guard reply.ttl >= 0 else { return nil }
        return LeaseState(
            remaining: .seconds(reply.ttl), ttl: .seconds(reply.grantedTTL), keys: reply.keys.map(\.array))
    }

    /// The leases of all clients.
    public func leases() async throws -> [Lease] {
        try await thread.call(LeaseLeasesRequest(), writes: false).leases.map { Lease(id: $0.id.rawValue) }
    }
}
