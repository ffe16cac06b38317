// ScopedLocks.swift: locks and elections that last as long as a function runs.
//
// Each client that wants a lock adds a key with a lease to a queue (LockQueue.swift), and the oldest key holds the
// lock. The holder's function is canceled if its lease is lost or its key is deleted. An election is a lock whose key
// has a value. We use the same key layout as `etcdctl lock` and etcd's Go client, so they can all share a lock.
//
// READ NEXT  LeaseScope.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers

extension EtcdClient {
    /// A lock that this client has acquired, or an election that it has won.
    ///
    /// A process can be paused for longer than its lease without noticing. Protect writes to etcd with
    /// ``EtcdClient/Condition/holds(_:)``, and have other systems reject a ``revision`` lower than one they've seen.
    public struct Lock: Hashable, Sendable {
        /// The lease that ends with the lock.
        public let lease: Lease
        /// A fencing token: each later owner has a higher one.
        public let revision: Int64
        /// The client's key in the queue.
        public let key: [UInt8]

        /// For tests of your own code.
        public init(key: some EtcdBytes, lease: Lease, revision: Int64) {
            self.key = key.etcdBytes
            self.lease = lease
            self.revision = revision
        }
    }

    /// Waits for a lock, runs a function, and releases the lock. Clients get it in the order in which they asked.
    ///
    /// The lock is lost if its lease ends or its key is deleted. As soon as the client learns of that, it cancels the
    /// function, and throws ``EtcdError/Kind/leaseLost`` when the function has returned. The next owner does not wait
    /// for this; ``Lock`` says how to protect your writes.
    ///
    /// All keys that begin with `name` and a slash form the lock's queue, so store your own data elsewhere. A key
    /// without a lease would block the queue forever, and this throws ``EtcdError/Kind/invalid`` instead of waiting.
    public func withLock<Value>(
        _ name: some EtcdBytes, ttl: Duration = .seconds(10), isolation: isolated (any Actor)? = #isolation,
        _ body: (Lock) async throws -> Value
    ) async throws -> Value {
        try await withLeadership(of: name, as: "", ttl: ttl, body)
    }

    /// Like ``withLock(_:ttl:isolation:_:)``, but returns nil instead of waiting for another client.
    public func withLockIfFree<Value>(
        _ name: some EtcdBytes, ttl: Duration = .seconds(10), isolation: isolated (any Actor)? = #isolation,
        _ body: (Lock) async throws -> Value
    ) async throws -> Value? {
        try await hold(ByteSlice(of: name), [], ttl: ttl, waits: false, isolation: isolation, body)
    }

    /// Campaigns in an election, and runs a function as the leader. Other clients see `value` as the leader's.
    ///
    /// The leadership is a lock, and all that ``withLock(_:ttl:isolation:_:)`` says applies to it.
    public func withLeadership<Value>(
        of election: some EtcdBytes, as value: some EtcdBytes, ttl: Duration = .seconds(10),
        isolation: isolated (any Actor)? = #isolation, _ body: (Lock) async throws -> Value
    ) async throws -> Value {
        try await hold(
            ByteSlice(of: election), ByteSlice(of: value), ttl: ttl, waits: true, isolation: isolation, body)!
    }

    /// Replaces the value that other clients see as the leader's.
    public func proclaim(_ value: some EtcdBytes, as leader: Lock) async throws {
        let outcome = try await transaction(if: [.holds(leader)], then: [.setValue(of: leader.key, to: value)])
        guard outcome.succeeded else { throw EtcdError(.leaseLost, "the client is no longer the leader") }
    }

    /// Runs `body` while holding the lock. Returns nil only if the lock is taken and `waits` is false. Either way,
    /// revoking the lease removes our key from the queue.
    private func hold<Value>(
        _ name: ByteSlice, _ value: ByteSlice, ttl: Duration, waits: Bool, isolation: isolated (any Actor)?,
        _ body: (Lock) async throws -> Value
    ) async throws -> Value? {
        try await withLeaseScope(ttl: ttl, isolation: isolation) { lease, scope -> Value? in
            guard let (lock, revision) = try await acquire(name, value, with: lease, waits: waits) else { return nil }

            // We have the lock. Watch our key, so that `body` is canceled if someone deletes it.
            scope.depend(on: "Watch") { caller, done in
                let watch = LockWatch(lock, of: caller) { done(.failure($0)) }
                watch.watch(after: revision)
                return {
                    watch.cancel()
                    return false
                }
            }
            try scope.throwIfLost()
            return try await body(lock)
        }
    }

    /// The entry of the leader of an election, or nil if there is no candidate.
    public func leader(of election: some EtcdBytes) async throws -> Entry? {
        try await leader(in: Keys.prefix(election.etcdBytes + "/".utf8)).entry
    }

    /// The current leader of an election, and then each new one, or nil while no one leads. It can skip a leader
    /// that has already gone.
    public func leaders(of election: some EtcdBytes) -> Leaders {
        Leaders(client: self, queue: .prefix(election.etcdBytes + "/".utf8))
    }

    /// The leaders of an election, one after another.
    public struct Leaders: AsyncSequence, AsyncIteratorProtocol, Sendable {
        let client: EtcdClient
        let queue: Keys
        /// The last element returned, which is itself nil if there was no leader. Nil before the first element.
        var reported: Entry??

        /// The sequence is its own iterator.
        public func makeAsyncIterator() -> Leaders { self }

        /// Waits until the leader changes.
        public mutating func next() async throws -> Entry?? {
            while true {
                let client = client
                let queue = queue
                let (entry, revision) = try await retryingWhileUnavailable { try await client.leader(in: queue) }
                if reported != .some(entry) {
                    reported = .some(entry)
                    return reported
                }
                try await client.waitForChange(of: queue, after: revision)
            }
        }
    }

    /// Returns the oldest key in a queue, and the revision at which we read it.
    private func leader(in queue: Keys) async throws -> (entry: Entry?, revision: Int64) {
        let oldest = RangeRequest(
            key: queue.start, rangeEnd: queue.end, limit: 1, sortOrder: .ascend, sortTarget: .create)
        let reply = try await thread.call(oldest, writes: false)
        try reply.kvs.first?.requireLease()
        return (reply.kvs.first.map(Entry.init), reply.header.revision)
    }

    /// Joins the queue, and waits until our key is at the front. Returns the lock and a revision at which we held it,
    /// or nil if it's taken and `waits` is false. Each request is safe to retry.
    private func acquire(_ name: ByteSlice, _ value: ByteSlice, with lease: Lease, waits: Bool) async throws
        -> (lock: Lock, heldAt: Int64)?
    {
        var queueKey = LeaderKey(in: name, of: lease.leaseID)
        let join = queueKey.join(value)
        queueKey.joined(try await retryingWhileUnavailable { try await thread.call(join, writes: false) })

        let check = queueKey.checkPosition
        while true {
            let reply = try await retryingWhileUnavailable { try await thread.call(check, writes: false) }
            switch QueuePosition(reply) {
            case .first:
                let lock = Lock(key: queueKey.key.array, lease: lease, revision: queueKey.rev.rawValue)
                return (lock, reply.header.revision)
            case .gone: throw EtcdError(.leaseLost, "the client's key was deleted while it waited for the lock")
            case .behind(let predecessor):
                try predecessor.requireLease()
                guard waits else { return nil }
                try await waitForChange(of: .key(predecessor.key.array), after: reply.header.revision)
            }
        }
    }

    /// Waits until one of the keys changes. It also returns after a compaction, which may have hidden a change.
    private func waitForChange(of keys: Keys, after revision: Int64) async throws {
        var changes = watch(keys, after: revision).makeAsyncIterator()
        do { _ = try await changes.next() } catch let error as EtcdError where error.kind == .compacted {}
    }
}

extension KeyValue {
    /// Throws if this key, which we found in a queue, has no lease. Clients always join with one.
    fileprivate func requireLease() throws {
        guard lease == .none else { return }
        throw EtcdError(
            .invalid,
            "the key \(key.lossyText) has no lease, and blocks the lock or election whose name it begins with: "
                + "delete the key, or choose another name")
    }
}
