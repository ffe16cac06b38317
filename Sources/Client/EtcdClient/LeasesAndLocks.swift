// LeasesAndLocks.swift: leases, locks and elections that last as long as a function runs.
//
// Two tasks race: the caller's function, and the renewal of its lease (LeaseKeeper.swift). Whichever ends first cancels
// the other. A lock is a lease with a key in a queue (LockQueue.swift), and its function also races with a watch of that
// key. An election is a lock whose key has a value. The keys are those of `etcdctl lock` and of etcd's Go client, so all
// of them can share a lock.
//
// This is the last file of the module.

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

        var leaseID: LeaseID { LeaseID(rawValue: id) }
    }

    /// A lock that this client has acquired, or an election that it has won.
    ///
    /// A process can be paused for longer than its lease without noticing. Protect writes to etcd with
    /// ``EtcdClient/Condition/holds(_:)``, and let other systems reject a ``revision`` that is lower than one they have seen.
    public struct Lock: Hashable, Sendable {
        /// The lease that ends with the lock.
        public let lease: Lease
        /// A fencing token: each later owner has a higher one.
        public let revision: Int64
        let key: [UInt8]
    }

    /// Runs a function with a lease, which is renewed meanwhile and revoked afterwards, also after an error.
    ///
    /// If the lease is lost, the function is canceled, and this throws ``EtcdError/Kind/leaseLost`` when it has returned.
    /// If the process dies, the lease ends after `ttl`, which is rounded up to seconds.
    public func withLease<Value: Sendable>(
        ttl: Duration = .seconds(10), _ body: @escaping @Sendable (Lease) async throws -> Value
    ) async throws -> Value {
        let seconds = ttl.components.seconds + (ttl.components.attoseconds > 0 ? 1 : 0)
        // A lease whose reply was lost has no keys and expires, so asking again is harmless.
        let (sent, granted) = try await repeating(atMost: 3) { () throws(EtcdError) in
            (EventLoop.preciseNow, try await thread.call(LeaseGrantRequest(ttl: seconds), writes: false))
        }
        let expiry = sent + UInt64(clamping: granted.ttl) * 1_000_000_000
        let result = await race {
            try await body(Lease(id: granted.id.rawValue))
        } against: {
            await self.renew(granted.id, until: expiry)
        }
        // A task of its own is not canceled with the caller. If it fails, the lease expires.
        _ = await Task {
            try? await repeating(atMost: 2) { () throws(EtcdError) in
                try await thread.call(LeaseRevokeRequest(id: granted.id), writes: false)
            }
        }.value
        return try result.get()
    }

    /// Returns why the renewal has ended.
    private func renew(_ lease: LeaseID, until expiry: UInt64) async -> EtcdError {
        let end: AsyncStream<Result<Never, EtcdError>> = thread.stream(limit: 1) { caller, report in
            caller.keepAlive(lease, until: expiry) {
                if case .failure(let status) = $0 { report(.failure(EtcdError(status))) }
            }
        }
        for await case .failure(let error) in end { return error }
        return EtcdError(stopped: .canceled)
    }

    /// Waits for a lock, runs a function, and releases the lock. Clients get it in the order in which they asked.
    ///
    /// The lock is lost if its lease ends or its key is deleted. As soon as the client learns of that, it cancels the
    /// function, and throws ``EtcdError/Kind/leaseLost`` when the function has returned. The next owner does not wait
    /// for this; ``Lock`` says how to protect your writes.
    ///
    /// All keys that begin with `name` and a slash form the lock's queue, so store your own data elsewhere. A key
    /// without a lease would block the queue forever, and this throws ``EtcdError/Kind/invalid`` instead of waiting.
    public func withLock<Value: Sendable>(
        _ name: some EtcdBytes, ttl: Duration = .seconds(10), _ body: @escaping @Sendable (Lock) async throws -> Value
    ) async throws -> Value {
        try await withLeadership(of: name, as: "", ttl: ttl, body)
    }

    /// Campaigns in an election, and runs a function as the leader. Other clients see `value` as the leader's.
    ///
    /// The leadership is a lock, and all that ``withLock(_:ttl:_:)`` says applies to it.
    public func withLeadership<Value: Sendable>(
        of election: some EtcdBytes, as value: some EtcdBytes, ttl: Duration = .seconds(10),
        _ body: @escaping @Sendable (Lock) async throws -> Value
    ) async throws -> Value {
        let (name, value) = (ByteSlice(of: election), ByteSlice(of: value))
        return try await withLease(ttl: ttl) { lease in
            let (lock, revision) = try await self.acquire(name, value, with: lease)
            let result = await race {
                try await body(lock)
            } against: {
                await self.waitForLoss(of: lock, after: revision)
            }
            return try result.get()
        }
    }

    /// The entry of the leader of an election, or nil if there is no candidate.
    public func leader(of election: some EtcdBytes) async throws(EtcdError) -> Entry? {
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
        var reported: Entry??

        /// The sequence is its own iterator.
        public func makeAsyncIterator() -> Leaders { self }

        /// Waits until the leader is another one.
        public mutating func next() async throws(EtcdError) -> Entry?? {
            while true {
                let (client, queue) = (client, queue)
                let (entry, revision) = try await repeating { () throws(EtcdError) in try await client.leader(in: queue)
                }
                if reported != .some(entry) {
                    reported = .some(entry)
                    return reported
                }
                try await client.waitForChange(of: queue, after: revision)
            }
        }
    }

    private func leader(in queue: Keys) async throws(EtcdError) -> (entry: Entry?, revision: Int64) {
        let oldest = RangeRequest(
            key: queue.start, rangeEnd: queue.end, limit: 1, sortOrder: .ascend, sortTarget: .create)
        let reply = try await thread.call(oldest, writes: false)
        return (try reply.firstInQueue().map(Entry.init), reply.header.revision)
    }

    /// Joins the queue, and waits until no key is before this client's. Each request is safe to repeat.
    private func acquire(_ name: ByteSlice, _ value: ByteSlice, with lease: Lease) async throws(EtcdError)
        -> (lock: Lock, heldAt: Int64)
    {
        var own = LeaderKey(in: name, of: lease.leaseID)
        let join = own.join(value)
        own.joined(try await repeating { () throws(EtcdError) in try await thread.call(join, writes: false) })
        let look = own.ifUnchanged(.requestRange(own.previous))
        while true {
            let reply = try await repeating { () throws(EtcdError) in try await thread.call(look, writes: false) }
            guard case .responseRange(let range) = reply.responses.first?.response else {
                throw EtcdError(.leaseLost, "the client's key was deleted while it waited for the lock")
            }
            guard let before = try range.firstInQueue() else {
                return (Lock(lease: lease, revision: own.rev.rawValue, key: own.key.array), reply.header.revision)
            }
            try await waitForChange(of: .key(before.key.array), after: reply.header.revision)
        }
    }

    /// Watches the key of a lock that was held at this revision. Returns why the client can no longer count on it.
    private func waitForLoss(of lock: Lock, after revision: Int64) async -> EtcdError {
        var heldAt = revision
        do throws(EtcdError) {
            while true {
                if case .delete = try await waitForChange(of: .key(lock.key), after: heldAt) { break }
                let check = try await repeating { () throws(EtcdError) in
                    try await transaction(if: [.holds(lock)], then: [])
                }
                guard check.succeeded else { break }
                heldAt = check.revision
            }
        } catch { return error }
        return EtcdError(.leaseLost, "the client's key was deleted while it held the lock")
    }

    /// Returns nil after a compaction, which may hide a change.
    @discardableResult
    private func waitForChange(of keys: Keys, after revision: Int64) async throws(EtcdError) -> Change? {
        var changes = watch(keys, after: revision).makeAsyncIterator()
        do { return try await changes.next() } catch { if error.kind != .compacted { throw error } }
        return nil
    }
}

extension RangeResponse {
    /// The key that a read of a queue has found. Every client joins with a lease, so a key without one is a mistake.
    fileprivate func firstInQueue() throws(EtcdError) -> KeyValue? {
        guard let found = kvs.first, found.lease == .none else { return kvs.first }
        throw EtcdError(
            .invalid,
            "the key \(found.key.lossyText) has no lease, and blocks the lock or election whose name it begins with: "
                + "delete the key, or choose another name")
    }
}

/// Runs `body` until it returns. If `loss` returns first, `body` is canceled, and the result is that error.
private func race<Value: Sendable>(
    _ body: @escaping @Sendable () async throws -> Value, against loss: @escaping @Sendable () async -> EtcdError
) async -> Result<Value, any Error> {
    let work = Task { try await body() }
    // This task outlasts the cancellation of the caller, because `body` may need time to stop.
    let watch = Task {
        defer { work.cancel() }
        return await loss()
    }
    let result = await withTaskCancellationHandler {
        await work.result
    } onCancel: {
        work.cancel()
    }
    watch.cancel()
    let end = await watch.value
    return end.kind == .canceled ? result : .failure(end)
}

/// Repeats a call that does no harm if it is executed twice, while the cluster is unavailable.
private func repeating<Value>(atMost attempts: Int = .max, _ call: () async throws(EtcdError) -> Value)
    async throws(EtcdError) -> Value
{
    for _ in 1..<attempts {
        do { return try await call() } catch { if error.kind != .unavailable { throw error } }
        try? await Task.sleep(for: .milliseconds(100))
    }
    return try await call()
}
