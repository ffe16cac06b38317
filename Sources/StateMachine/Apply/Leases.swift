// Leases.swift: keys that exist only while their client is alive.
//
// Suppose a service writes its address to a key so others can find it. If it crashes, it can't delete that key. So it
// first asks for a lease with a limited time to live (TTL), attaches the key to it, and keeps renewing the lease by
// sending keepalives. When the keepalives stop, the lease expires and its keys are deleted:
//
//     entry 51   grant lease 7, TTL 10 s
//     entry 52   put /services/a, lease 7        the key is attached to the lease
//                   keepalives (not logged)      the leader restarts the 10 s countdown each time
//                   10 s without a keepalive     the leader proposes entry 90
//     entry 90   revoke lease 7                  every member deletes /services/a
//
// Only the leader keeps time (Member/Leases/LeaseClock.swift). If each member expired leases by its own clock, they'd
// delete the keys at different points in the Raft log and their data would diverge. This module holds only the
// replicated state: which leases exist and which keys are attached to them.
//
// A key has at most one lease, the one given in its latest put. Overwriting the key with a different lease or no lease
// detaches it from the old one, and so does deleting it.
//
// COST     about 40 bytes per lease and 30 per attached key. A put without a lease costs one branch.
// RULES    Leases-L1  the `lease` bucket holds exactly the leases that are in memory.
//          Leases-L2  every attached key is in its own lease's list and no other.
// IN ETCD    server/lease/lessor.go: the lessor, which also tracks expiry.
// READ NEXT  Alarms.swift
// SHOWN BY   LeasesTests, LeaseTests; random runs of the simulator

package import Backend
package import BoltFile
import Bytes
public import Containers
package import EtcdAPI
public import Identifiers
internal import Protobuf
package import Trace

/// The cluster's leases and their attached keys. A key is identified by its row, the number of its slot in the store's
/// index (MVCC/Index/KeyTable.swift), which doesn't change as long as the key exists.
package struct Leases {
    package struct Lease {
        /// The time to live, in seconds.
        package let ttl: Int64
        /// The seconds left as of the last checkpoint (Member/Leases/LeaseExpiry.swift), or 0 if there isn't one.
        package fileprivate(set) var checkpointedTTL: Int64 = 0
        package fileprivate(set) var keyCount = 0
        /// The head of this lease's linked list of keys.
        fileprivate var firstKey = Leases.none
    }

    /// Configuration derived from the election timeout and the `LeaseCheckpointPersist` feature gate.
    package struct Options: Sendable {
        /// Shorter TTLs are raised to this many seconds. Clients can't renew a lease while there's no leader, so it has
        /// to be able to outlast an election.
        package var minimumTTL: Int64 = 2
        /// Whether checkpoints are written to the backend as well as kept in memory.
        package var storesCheckpoints = false
        package init() {}
    }

    /// A node in a lease's doubly linked list of keys. The list lets us attach or detach a key in constant time,
    /// however many keys the lease has. Here, 31, 12 and 40 are the keys' rows:
    ///
    ///     lease 7   TTL 10 s   first key --> 31 <--> 12 <--> 40
    ///     lease 9   TTL 60 s   first key --> none
    private struct Link {
        var lease: LeaseID
        var previous: UInt32
        var next: UInt32
    }

    /// Marks either end of a list. It's never in `links`, so looking it up finds nothing and updating it is a no-op.
    private static let none = UInt32.max
    /// etcd's limit, in seconds. It's about 285 years.
    private static let maximumTTL: Int64 = 9_000_000_000

    private var leases: GradualDictionary<LeaseID, Lease>
    /// The list node of every attached key, by row.
    private var links = GradualDictionary<UInt32, Link>()
    private let options: Options
    package var trace: Tracer

    /// Loads the leases from the `lease` bucket (a named B+tree in the database file). Returns nil if a record can't be
    /// decoded or is stored under the wrong ID.
    ///
    /// The bucket holds each lease's TTL but not its keys, because every key-value pair already records its lease ID.
    /// The caller must rebuild the key lists on each startup by calling `attach`.
    package init?(restoring backend: borrowing Backend, _ options: Options, seed: UInt64, trace: Tracer)
        throws(BoltError)
    {
        leases = GradualDictionary(seed: seed)
        self.options = options
        self.trace = trace
        var cursor = try backend.tree(.lease).cursor()
        try cursor.first()
        while cursor.isValid {
            guard let lease = try? StoredLease(decoding: cursor.value) else { return nil }
            let key = lease.id.key
            guard key.view == cursor.key else { return nil }
            leases[lease.id] = Lease(ttl: max(lease.ttl, options.minimumTTL), checkpointedTTL: lease.remainingTTL)
            try cursor.next()
        }
    }

    // MARK: Reading

    package var count: Int { leases.count }
    package var attachedCount: Int { links.count }
    /// The IDs of all leases, in ascending order.
    package var ids: [LeaseID] { leases.keys.sorted() }
    /// The IDs of all leases in no particular order, in batches of a few hundred.
    package var idsInParts: AnyIterator<[LeaseID]> { leases.keysInParts }

    package func contains(_ id: LeaseID) -> Bool { leases[id] != nil }

    package subscript(id: LeaseID) -> Lease? { leases[id] }

    /// Returns the rows of a lease's keys, in no particular order.
    package func keys(of id: LeaseID) -> [UInt32] {
        var keys: [UInt32] = []
        var next = leases[id]?.firstKey ?? Self.none
        while let link = links[next] {
            keys.append(next)
            next = link.next
        }
        return keys
    }

    /// Returns the lease a key is attached to, if any.
    package func lease(of key: UInt32) -> LeaseID? { links[key]?.lease }

    // MARK: Commands

    /// Creates a lease and returns the granted TTL, which may be longer than requested. An invalid request returns a
    /// failure for the client, while a backend error is thrown.
    package mutating func grant(
        _ request: LeaseGrantRequest, in backend: inout Backend
    ) throws(BoltError) -> Result<Int64, APIError> {
        if request.id == .none { return .failure(.leaseNotFound) }
        if request.ttl > Self.maximumTTL { return .failure(.leaseTTLTooLarge) }
        if contains(request.id) { return .failure(.leaseExists) }
        let lease = Lease(ttl: max(request.ttl, options.minimumTTL))
        leases[request.id] = lease
        try store(request.id, lease, in: &backend)
        trace.emit(LeaseGranted(lease: request.id, ttl: Int(lease.ttl)))
        return .success(lease.ttl)
    }

    /// Removes a lease. The caller must already have deleted and detached all its keys.
    package mutating func remove(_ id: LeaseID, from backend: inout Backend) throws(BoltError) {
        precondition(leases[id]?.firstKey == Self.none, "Leases-L2: lease \(id) still has keys")
        leases[id] = nil
        let key = id.key
        try backend.delete(key.view, in: .lease)
        trace.emit(LeaseRevoked(lease: id))
    }

    /// Applies a checkpoint, which records how many seconds some leases have left. A new leader can then resume their
    /// countdowns instead of starting over from the full TTL.
    ///
    /// Pass `isStored` to write the checkpoints to the backend even if `storesCheckpoints` is off.
    package mutating func apply(_ request: LeaseCheckpointRequest, to backend: inout Backend, isStored: Bool = false)
        throws(BoltError)
    {
        for checkpoint in request.checkpoints {
            // The lease may have been revoked by an entry that the leader hadn't applied when it took the checkpoint.
            guard var lease = leases[checkpoint.id] else { continue }
            lease.checkpointedTTL = checkpoint.remainingTTL
            leases[checkpoint.id] = lease
            if isStored || options.storesCheckpoints { try store(checkpoint.id, lease, in: &backend) }
        }
    }

    private func store(_ id: LeaseID, _ lease: Lease, in backend: inout Backend) throws(BoltError) {
        let key = id.key
        let value = StoredLease(id: id, ttl: lease.ttl, remainingTTL: lease.checkpointedTTL).encoded()
        try backend.put(key.view, value.view, in: .lease)
    }

    // MARK: Keys

    /// Records which lease a key belongs to after a write. Pass `.none` after a delete or a put without a lease.
    package mutating func attach(_ key: UInt32, to lease: LeaseID) {
        // Take the key off its old lease's list first, since it can only be in one list (Leases-L2). Otherwise the old
        // lease would delete the key's new value when it expired.
        if let link = links[key] {
            if link.lease == lease { return }
            detach(key, link)
        }

        // If there's no such lease, the key stays unattached. Usually that's because `lease` is `.none`, but a database
        // written by etcd 3.5 can also contain keys whose lease doesn't exist.
        guard let next = leases[lease]?.firstKey else { return }

        // Push the key onto the front of the new lease's list.
        links[key] = Link(lease: lease, previous: Self.none, next: next)
        _ = links.update(next) { $0.previous = key }
        _ = leases.update(lease) {
            $0.firstKey = key
            $0.keyCount += 1
        }
    }

    private mutating func detach(_ key: UInt32, _ link: Link) {
        // Point the key's neighbors at each other. If it was the head of the list, its successor becomes the new head.
        links[key] = nil
        _ = links.update(link.next) { $0.previous = link.previous }
        _ = links.update(link.previous) { $0.next = link.next }
        _ = leases.update(link.lease) { lease in
            lease.keyCount -= 1
            if link.previous == Self.none { lease.firstKey = link.next }
        }
    }
}

extension LeaseID: NumericKey {
    @inlinable public var number: UInt64 { UInt64(bitPattern: rawValue) }

    /// This lease's key in the `lease` bucket: its ID as eight big-endian bytes.
    fileprivate var key: ByteSlice {
        ByteSlice(stride(from: 56, through: 0, by: -8).map { UInt8(truncatingIfNeeded: rawValue >> Int64($0)) })
    }
}
