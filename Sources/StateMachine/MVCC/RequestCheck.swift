// RequestCheck.swift: rejecting invalid requests before they reach the Raft log.
//
// Some requests are invalid no matter what's in the store, such as a put with an empty key. We can reject those just by
// looking at the message, with no disk access or Raft round trip. Whichever member receives a request runs these checks
// before proposing it, so every request that we put in the Raft log has passed them.
//
// The hardest check is for duplicate writes. All of a transaction's changes share one revision, so if it wrote a key
// twice, a watcher might not know which write came last. We reject two puts of the same key, and a put together with a
// delete that covers its key, in either order. The rule has some quirks, mostly in nested transactions. Clients can
// observe them, so we match etcd in all but the last case, which its members then apply incorrectly:
//
//     then: put a            else: put a                   allowed: only one of them is executed
//     put a, txn { put a }                                 rejected
//     txn { put a }, txn { put a }                         rejected: both are executed
//     txn { then: put a  else: put a }                     allowed
//     delete a...c, txn { put b }                          rejected: a branch's own deletes are collected first
//     txn { delete a...c }, put b                          rejected
//     txn { put b }, txn { delete a...c }                  allowed: the put is checked before the delete is seen
//     delete a...(0 byte: no end), put b                   rejected, although etcd 3.7.5 takes the range to be empty
//
// COST     O(n log n) for n operations without nesting. Each nested transaction re-sorts the deleted ranges. Checking a
//          single put, as in most Kubernetes transactions, doesn't allocate.
// IN ETCD    server/etcdserver/api/v3rpc/key.go: checkTxnRequest, checkIntervals.
// READ NEXT  RevisionCursor.swift: iterating over the stored revisions.

import Bytes
import Containers
package import EtcdAPI
import Identifiers
import Protobuf

/// Checks that depend only on the request message.
package enum RequestCheck {
    /// Returns the error for an invalid range request, or nil if it's valid.
    package static func check(_ range: RangeRequest.View) -> APIError? {
        if range.key.isEmpty { return .emptyKey }

        // Given an unknown sort option, etcd 3.5 either doesn't sort or crashes. etcd 3.6 rejects it, and so do we.
        if case .unrecognized = range.sortOrder { return .invalidSortOption }
        if case .unrecognized = range.sortTarget { return .invalidSortOption }
        return nil
    }

    /// Like `check`, for a range request whose result is streamed in several messages. A stream only supports ascending
    /// key order, and can't filter by revision.
    package static func checkStream(_ range: RangeRequest.View) -> APIError? {
        if let error = check(range) { return error }
        let isInKeyOrder = range.sortTarget == .key && range.sortOrder != .descend

        // etcd overlooks a sort target that comes without an order, so a client may rely on that being accepted. We
        // only accept it without a limit, since etcd would otherwise return the wrong keys.
        let isTolerated = range.sortOrder == .unordered && range.limit <= 0
        guard isInKeyOrder || isTolerated else { return .sortedStream }
        let filters = [
            range.minModRevision, range.maxModRevision, range.minCreateRevision, range.maxCreateRevision,
        ]
        return filters.allSatisfy { $0 == .zero } ? nil : .filteredStream
    }

    /// Returns the error for an invalid put, or nil if it's valid.
    package static func check(_ put: PutRequest.View) -> APIError? {
        if put.key.isEmpty { return .emptyKey }
        if put.ignoreValue, !put.value.isEmpty { return .valueProvided }
        if put.ignoreLease, put.lease != .none { return .leaseProvided }
        if put.key.count > KeyArena.maximumLength { return .requestTooLarge }
        return nil
    }

    /// Returns the error for an invalid delete, or nil if it's valid.
    package static func check(_ delete: DeleteRangeRequest.View) -> APIError? {
        delete.key.isEmpty ? .emptyKey : nil
    }

    /// Returns the error for an invalid transaction, or nil if it's valid. `maximumOperations` limits each of its three
    /// lists: the comparisons, the success branch and the failure branch.
    package static func check(_ txn: TxnRequest.View, maximumOperations: Int = 128) -> APIError? {
        // Check the size first. A per-list limit isn't enough, because nesting still allows a hundred thousand
        // operations, and the duplicate check goes over the inner keys again at every level. That would take longer
        // than a heartbeat interval, so unlike etcd, we also limit the total.
        var left = 2 * maximumOperations * max(maximumOperations, 128)
        if let error = checkOperations(txn, depth: 1, maximumOperations, &left) { return error }

        // Then look for duplicate writes. Only one branch will run, so each is checked on its own. A lone operation has
        // nothing to conflict with, unless it's a nested transaction.
        for branch in [txn.success, txn.failure] {
            let hasNested = branch.contains { if case .requestTxn = $0.request { true } else { false } }
            if branch.count < 2, !hasNested { continue }
            var writes = Writes()
            if !writes.collect(branch) { return .duplicateKey }
        }
        return nil
    }

    /// Recursively validates a transaction's operations and checks that there aren't too many. `limit` applies to each
    /// list in this transaction, while `left` is what remains of the limit for the whole request.
    private static func checkOperations(_ txn: TxnRequest.View, depth: Int, _ limit: Int, _ left: inout Int)
        -> APIError?
    {
        // Toward the total, an operation counts once for each transaction that encloses it, which mirrors the work the
        // duplicate check will do.
        let count = max(txn.compare.count, txn.success.count, txn.failure.count)
        left -= depth * (txn.compare.count + txn.success.count + txn.failure.count)
        if count > limit || left < 0 { return .tooManyOperations }
        for compare in txn.compare where compare.key.isEmpty { return .emptyKey }
        for branch in [txn.success, txn.failure] {
            for operation in branch {
                // A long key in a nested put costs extra, because each level hashes it again.
                if case .requestPut(let put) = operation.request { left -= (depth - 1) * (put.key.count / 256) }
                let error: APIError? =
                    switch operation.request {
                    case .requestRange(let range): check(range)
                    case .requestPut(let put): check(put) ?? (left < 0 ? .tooManyOperations : nil)
                    case .requestDeleteRange(let delete): check(delete)

                    // A nested transaction's limit is its parent's, minus the length of the parent's longest list.
                    case .requestTxn(let inner): checkOperations(inner, depth: depth + 1, limit - count, &left)
                    case nil: .keyNotFound
                    }
                if let error { return error }
            }
        }
        return nil
    }

    // MARK: Kinds of transactions

    /// Whether both branches contain only range requests, so the transaction doesn't need a log entry. As in etcd, a
    /// nested transaction makes this false even if it only reads.
    package static func isReadOnly(_ txn: TxnRequest.View) -> Bool {
        for branch in [txn.success, txn.failure] {
            for operation in branch {
                guard case .requestRange = operation.request else { return false }
            }
        }
        return true
    }

    /// Whether either branch contains a put or delete, at any nesting depth.
    package static func hasWrite(_ txn: TxnRequest.View) -> Bool {
        func isWrite(_ operation: RequestOp.View) -> Bool {
            switch operation.request {
            case .requestPut, .requestDeleteRange: true
            case .requestTxn(let inner): hasWrite(inner)
            case .requestRange, nil: false
            }
        }
        return txn.success.contains(where: isWrite) || txn.failure.contains(where: isWrite)
    }

    /// Whether either branch contains a put, at any nesting depth.
    package static func hasPut(_ txn: TxnRequest.View) -> Bool {
        [txn.success, txn.failure].contains { branch in
            branch.contains { operation in
                switch operation.request {
                case .requestPut: true
                case .requestTxn(let inner): hasPut(inner)
                case .requestRange, .requestDeleteRange, nil: false
                }
            }
        }
    }

    /// Whether a transaction's operations are all serializable range requests, and there's at least one. Those accept
    /// stale data, so this member can answer from its local state without contacting the leader.
    package static func isSerializable(_ txn: TxnRequest.View) -> Bool {
        // Only a range request can ask for stale data. A client that sends nothing but comparisons, for example to
        // check that it still holds a lock, hasn't agreed to that. etcd counts such a transaction as serializable.
        if txn.success.isEmpty, txn.failure.isEmpty { return false }
        for branch in [txn.success, txn.failure] {
            for operation in branch {
                guard case .requestRange(let range) = operation.request, range.serializable else { return false }
            }
        }
        return true
    }
}

/// The keys that a branch may put and the ranges it may delete. They borrow the request's bytes, so this must not
/// outlive the request.
private struct Writes {
    var puts = Set<ByteView>()
    var deletions = Deletions()

    /// Adds a branch's writes, including those in nested transactions. Returns false if it finds a duplicate write.
    mutating func collect(_ branch: RepeatedView<RequestOp.View>) -> Bool {
        // Group the operations by kind. Like etcd, we handle deletes, then nested transactions, then puts, regardless
        // of their order in the request. A put is only checked against what has been collected before it.
        var ranges: [Deletions.Range] = []
        var nested: [TxnRequest.View] = []
        var keys: [ByteView] = []
        for operation in branch {
            switch operation.request {
            case .requestDeleteRange(let delete): ranges.append(Deletions.Range(delete))
            case .requestTxn(let inner): nested.append(inner)
            case .requestPut(let put): keys.append(put.key)
            case .requestRange, nil: break
            }
        }

        // Deletes need no check of their own. They're allowed to overlap, since deleting a key again changes nothing.
        deletions.add(ranges)

        // We don't know which branch a nested transaction will take, so check each on its own and then assume that
        // either one's writes may happen.
        for inner in nested {
            var then = Writes()
            var otherwise = Writes()
            guard then.collect(inner.success), otherwise.collect(inner.failure) else { return false }
            guard merge(then, otherwise) else { return false }
        }

        // Finally, check this branch's own puts against all the deletes and every other put.
        for key in keys {
            guard !deletions.contain(key), puts.insert(key).inserted else { return false }
        }
        return true
    }

    /// Adds both branches of a nested transaction. Returns false if one of their puts conflicts with a write that was
    /// collected earlier.
    private mutating func merge(_ then: Writes, _ otherwise: Writes) -> Bool {
        for key in then.puts {
            guard !deletions.contain(key), puts.insert(key).inserted else { return false }
        }

        // Only one of the two branches will run, so both may put the same key. If `then` puts it too, the loop above
        // has already shown that no earlier operation does.
        for key in otherwise.puts {
            guard !deletions.contain(key) else { return false }
            guard puts.insert(key).inserted || then.puts.contains(key) else { return false }
        }

        // Add the deletes last, so that one branch may delete a key that the other puts. They aren't checked against
        // earlier puts, which is why txn { put b }, txn { delete a...c } is allowed.
        deletions.add(then.deletions.ranges + otherwise.deletions.ranges)
        return true
    }
}

/// A set of deleted keys, stored as sorted, disjoint ranges so that it can be binary searched.
private struct Deletions {
    struct Range {
        var key: ByteView
        var end: RangeEnd

        init(_ delete: DeleteRangeRequest.View) {
            key = delete.key
            end = RangeEnd(delete.rangeEnd)
        }

        var isEmpty: Bool { end.key.map { $0 <= key } ?? false }

        func contains(_ other: ByteView) -> Bool {
            switch end {
            case .point: key == other
            case .open: key <= other
            case .before(let end): key <= other && other < end
            }
        }
    }

    private(set) var ranges: [Range] = []

    /// Adds ranges to the set. They may overlap and come in any order.
    mutating func add(_ more: [Range]) {
        if more.isEmpty { return }

        // Sort the old and new ranges by start key, then merge them in one pass. In that order, a range can only
        // overlap the last one we kept. For example, [a, c), [b, e), [g, h) becomes [a, e), [g, h).
        let all = (ranges + more.filter { !$0.isEmpty }).sorted { $0.key < $1.key }
        ranges = []
        for range in all {
            guard let last = ranges.last, last.contains(range.key) else {
                ranges.append(range)
                continue
            }

            // This range starts inside the last one, so extend that if this one ends later. A single key is already
            // covered.
            switch (last.end, range.end) {
            case (_, .point), (.open, _): break
            case (.before(let lastEnd), .before(let end)) where end <= lastEnd: break
            default: ranges[ranges.count - 1].end = range.end
            }
        }
    }

    /// Whether any of the ranges contains `key`.
    func contain(_ key: ByteView) -> Bool {
        // Binary search for the last range that starts at or before the key. The ranges are disjoint, so no other one
        // can contain it.
        var low = 0
        var high = ranges.count
        while low < high {
            let middle = (low + high) / 2
            if ranges[middle].key <= key { low = middle + 1 } else { high = middle }
        }
        return low > 0 && ranges[low - 1].contains(key)
    }
}
