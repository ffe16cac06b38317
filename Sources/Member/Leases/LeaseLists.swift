// LeaseLists.swift: listing a million leases, or a lease with a million keys.
//
// Building a list that long in one go would stall the event loop, and so would checking a user's permissions for that
// many keys. We split the work into short slices and let other requests run in between (SlicedReads.swift):
//
//     LeaseCheck     checks permissions for leased keys, in key order
//     LeaseList      lists all leases
//     LeaseKeys      lists one lease's keys, from this member's store or from the leader's response
//
// Each list reflects a single point in time, regardless of what's written between its slices. A lease with only a few
// keys is served immediately instead (LeaseRequests.swift), so you can skip this file on a first read.
//
// READ NEXT  MemberOptions.swift

import Apply
import Auth
import Bytes
import Containers
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import Work

/// A resumable check that a user may access every key attached to one lease, or to any lease.
struct LeaseCheck {
    /// The lease to check, or nil for all leases.
    let lease: LeaseID?
    let access: Access
    let identity: Identity
    /// Where the next slice resumes. All earlier keys have been checked.
    var nextKey = ByteSlice()

    /// Checks the next slice of keys attached at `revision` (by default the current one), and calls `body` with each.
    /// Throws at the first key the user may not access.
    mutating func runSlice(
        at revision: Revision? = nil, _ shared: borrowing SharedState, _ budget: inout Budget,
        _ body: (ByteView) -> Void = { _ in }
    ) throws(StoreError) -> Completion {
        // Scan the store's index and filter by lease. The lease's own key list is unordered and can change between
        // slices, whereas the index lets us resume from a key and look at a past revision.
        let leases = shared.state.leases
        var keys: [(key: ByteView, lease: LeaseID)] = []
        let completion = try shared.state.store.findLeasedKeys(
            from: &nextKey, at: revision ?? shared.state.store.revision, in: shared.state.backend, &budget, into: &keys,
            currentLease: leases.lease(of:))
        for (key, itsLease) in keys where lease == nil || itsLease == lease {
            if shared.isAuthEnabled, let error = shared.state.auth.rejection(of: identity.caller, access, key) {
                throw .rejected(error)
            }
            body(key)
        }
        return completion
    }
}

/// Builds the list of all leases, sorted by deadline. Only the leader knows the deadlines, so other members sort by ID.
final class LeaseList: LongRead {
    /// The permission check, or nil if it has finished or auth is disabled.
    private var check: LeaseCheck?
    /// The leases yet to be added to `merge`, and the clock, both as of the start of the read. Nil once all are added.
    private var rest: (ids: AnyIterator<[LeaseID]>, clock: LeaseClock)?
    /// Sorts the leases by deadline and then ID. Nil once they're all in the response.
    private var merge: GradualMerge<(Int64, LeaseID)>? = GradualMerge()
    private var mergedBytes = 0
    private let reply = ReplyParts()

    init(for identity: Identity, _ clock: LeaseClock, _ shared: borrowing SharedState) {
        check = shared.isAuthEnabled ? LeaseCheck(lease: nil, access: .read, identity: identity) : nil
        rest = (shared.state.leases.idsInParts, clock)
        LeaseLeasesResponse(header: shared.responseHeader).encode(into: &reply.bytes)
    }

    var heldBytes: Int { reply.byteCount + (merge == nil ? 0 : mergedBytes) }

    func runSlice(_ shared: inout SharedState, _ budget: inout Budget, into bytes: inout ByteBuffer) throws(StoreError)
        -> SliceOutput
    {
        // First, check permissions. As in etcd, the user must be allowed to read every key that has a lease.
        guard try check?.runSlice(shared, &budget) != .unfinished else { return .nothing }
        check = nil

        // Next, sort the leases with a merge sort that can pause. Each batch of a few hundred becomes one sorted run.
        while !budget.isSpent, let (ids, clock) = rest {
            let part = ids.next()
            if part == nil { rest = nil }
            merge?.add((part ?? []).map { (clock.deadline(of: $0) ?? 0, $0) }.sorted(by: <))
            mergedBytes += (part?.count ?? 0) * MemoryLayout<(Int64, LeaseID)>.stride
            budget.spend(part?.count ?? 0)
        }

        // Finally, merge the runs and send the result. Merging can't start before every run has been added, because
        // until then the loop above leaves it no budget.
        continueMerge(&budget)
        return merge == nil ? reply.takeNext(&budget, into: &bytes) : .nothing
    }

    /// Advances the merge as far as the budget allows, appending the leases it yields to the response.
    private func continueMerge(_ budget: inout Budget) {
        var next: [LeaseStatus] = []
        while !budget.isSpent, merge != nil {
            budget.spend()

            // A merge step is much cheaper than visiting a key, so eight of them count as one work unit.
            for _ in 0..<8 {
                switch merge?.next(by: <) {
                case .moved, nil: break
                case .next((_, let lease)): next.append(LeaseStatus(id: lease))
                case .finished: merge = nil
                }
            }
        }
        LeaseLeasesResponse(leases: next).encode(into: &reply.bytes)
        reply.endPart()
    }
}

/// Builds a TimeToLive response whose key list is too large to handle in one go.
final class LeaseKeys: LongRead {
    /// A follower decodes leader responses up to this size in one go.
    static let shortBytes = threshold(64 << 10, atLeast: 0)

    private enum Source {
        /// On the leader, a scan of its own store.
        case store(LeaseCheck)
        /// On a follower, the remaining keys in the leader's response, and the buffer they point into.
        case leader(RepeatedBytes.Iterator, ByteSlice)
    }

    /// Where the keys come from, or nil once they're all in the response.
    private var source: Source?
    /// The revision at which we list the keys. It's protected from compaction until `end`.
    private var revision: Revision?
    private let identity: Identity
    private let reply = ReplyParts()

    /// Lists a lease's keys as of the store's current revision. `start` holds the response's other fields.
    init(of lease: LeaseID, after start: LeaseTimeToLiveResponse, for identity: Identity, _ store: inout Store) {
        revision = store.revision
        store.keep(store.revision.rawValue)
        source = .store(LeaseCheck(lease: lease, access: .read, identity: identity))
        self.identity = identity
        start.encode(into: &reply.bytes)
    }

    /// Relays the leader's response under this member's own response header.
    init(forwarded body: ByteSlice, for identity: Identity, _ header: ResponseHeader) throws(WireError) {
        let response = try LeaseInternalResponse.View(decoding: body.view).leaseTimeToLiveResponse ?? .init()
        source = .leader(response.keys.makeIterator(), body)
        self.identity = identity
        LeaseTimeToLiveResponse(header: header, id: response.id, ttl: response.ttl, grantedTTL: response.grantedTTL)
            .encode(into: &reply.bytes)
    }

    var heldBytes: Int {
        if case .leader(_, let body) = source { return body.count + reply.byteCount }
        return reply.byteCount
    }

    func end(_ shared: inout SharedState) {
        if let revision = revision.take() { shared.state.store.release(kept: revision.rawValue) }
    }

    func runSlice(_ shared: inout SharedState, _ budget: inout Budget, into bytes: inout ByteBuffer) throws(StoreError)
        -> SliceOutput
    {
        // Recheck the user on each slice that adds keys, since the token may have been invalidated in between.
        if source != nil, let error = identity.rejection(of: .leaseTimeToLive, in: shared.state) {
            throw .rejected(error)
        }

        // Add the next slice of keys, checking that the user may read each one. A follower has to do that itself,
        // because the leader doesn't know who asked.
        switch source {
        case .store(var check):
            let isLast = try check.runSlice(at: revision, shared, &budget, add) == .finished
            source = isLast ? nil : .store(check)
            if isLast { end(&shared) }
        case .leader(var rest, let body):
            while !budget.isSpent, let key = rest.next() {
                budget.spend(bytes: key.count)
                if shared.isAuthEnabled, let error = shared.state.auth.rejection(of: identity.caller, .read, key) {
                    throw .rejected(error)
                }
                add(key)
            }
            source = budget.isSpent ? .leader(rest, body) : nil
        case nil: break
        }

        // Send nothing until every key has passed, since a single forbidden key fails the whole request.
        return source == nil ? reply.takeNext(&budget, into: &bytes) : .nothing
    }

    private func add(_ key: ByteView) {
        // Protobuf merges concatenated messages, so appending a message with just this key adds it to the response.
        LeaseTimeToLiveResponse(keys: [ByteSlice(copying: key)]).encode(into: &reply.bytes)
        reply.endPart()
    }
}
