// GuardedWrite.swift: builds the v3 transaction that applies a v2 write.
//
// A write is validated against a lookup (NodeChange.swift), but other clients can change the tree before it commits.
// The transaction therefore has a guard: comparisons that recheck exactly what the validation relied on. Writes to
// different files never conflict, and neither do two unconditional sets of one file. The guard checks that:
//
//     the directories on the path     still exist
//     the first missing name          is still free
//     a node that was read            still has the same revision
//     a directory to delete           is still empty, unless the request is recursive
//     the key of `LegacyAuth`         still has the same revision
//
// A POST creates an in-order key, named after the revision that follows the lookup. Locks and queues rely on a new key
// never sorting before one that a client has already seen, so the guard also checks that no greater name has been
// created since the lookup. Under load, a follower would always lose that race to the leader, which learns of each
// revision first. A retry therefore offers several candidate names and takes the first whose guard holds.
//
// RULES    V2API-W1  A transaction that creates a directory deletes the orphans of an earlier one with the same path.
// READ NEXT  NodeEvent.swift

internal import Bytes
package import EtcdAPI
internal import Identifiers

extension NodeChange {
    /// How many in-order names a retry offers. Each carries a copy of the value, so a value over 16 KiB gets only one.
    private var candidateCount: Int { request.value.count <= 16 << 10 ? 8 : 1 }
    /// Whether the node's parent directory existed at the time of the lookup.
    private var hasParent: Bool { lookup.nodes.count >= node.path.depth - 1 }

    /// Builds the guarded transaction. Pass `isFull` if the database is out of space: it then rejects any transaction
    /// with a put, so a deletion omits the put that records its action.
    package func transaction(isRetry: Bool, isFull: Bool) -> TxnRequest {
        // Every write depends on its existing ancestors and on the legacy auth key. An in-order key in an existing
        // directory guards its own name in a nested transaction.
        var guards = lookup.nodes.prefix(node.path.depth - 1).map { Compare(exists: $0.key) }
        guards.append(Compare(LegacyAuth.key, isAt: lookup.legacyAuth.revision))
        if request.isInOrder, hasParent {
            let choice = inOrder(from: lookup.index.next, count: isRetry ? candidateCount : 1)
            return TxnRequest(compare: guards, success: [RequestOp(request: .requestTxn(choice))])
        }

        // Guard the node itself. An unconditional set only requires that it isn't a directory.
        if request.isUnconditionalSet, hasParent {
            guards.append(Compare(isMissing: node.path.key(isDirectory: true)))
        } else if let previous {
            guards.append(Compare(previous.key, isAt: previous.modified))
        } else {
            guards += Self.isFree(node.path.prefix(lookup.nodes.count + 1))
        }
        guard request.action.removes else { return TxnRequest(compare: guards, success: writes(of: node)) }
        if node.isDirectory, !request.isRecursive { guards.append(Compare(isEmpty: node.path.children)) }
        return TxnRequest(compare: guards, success: isFull ? removal.dropLast() : removal)
    }

    /// Comparisons that hold if there's neither a directory nor a file at `path`.
    private static func isFree(_ path: NodePath) -> [Compare] {
        [true, false].map { Compare(isMissing: path.key(isDirectory: $0)) }
    }

    /// The operations that create any missing parent directories and then, last of all, put the node.
    private func writes(of node: TreeNode) -> [RequestOp] {
        var nodes = (min(lookup.nodes.count + 1, node.path.depth)..<node.path.depth).map { depth in
            var parent = TreeNode(node.path.prefix(depth), value: nil)
            parent.action = .parent
            return parent
        }
        nodes.append(node)

        // Files and directories have different keys, so replacing one with the other must delete the old key.
        var deletions: [RequestOp] = []
        if let previous, previous.isDirectory != node.isDirectory {
            deletions.append(RequestOp(deleting: previous.key))
        }
        if nodes[0].isDirectory, previous?.isDirectory != true {
            // Delete orphans left by an earlier directory at this path (V2API-W1). A transaction can't both put and
            // delete a key, so we split the range around the keys we're putting.
            var rest = nodes[0].path.descendants
            for key in nodes.dropFirst().map(\.key).sorted() {
                deletions.append(RequestOp(deleting: rest.lowerBound..<key))

                // Appending a zero byte gives the smallest key after this one.
                rest = ByteSlice(joining: [key, [0]])..<rest.upperBound
            }
            deletions.append(RequestOp(deleting: rest))
        }

        // An unconditional set doesn't guard the old value, so the lookup's may be stale. Have the put return it.
        var puts = nodes.map(\.put)
        puts[puts.count - 1].prevKV = request.isUnconditionalSet && hasParent
        return deletions + puts.map { RequestOp(request: .requestPut($0)) }
    }

    /// The operations that delete the node and record the action. The node comes before its descendants, because watch
    /// events are built from the first deleted key (NodeEvent.swift).
    private var removal: [RequestOp] {
        let record = PutRequest(key: V2Keys.removal, value: ByteSlice(utf8: request.action.rawValue))
        return [RequestOp(deleting: node.key)] + (node.isDirectory ? [RequestOp(deleting: node.path.descendants)] : [])
            + [RequestOp(request: .requestPut(record))]
    }

    /// Tries `count` names, each in the else branch of the one before.
    private func inOrder(from index: Revision, count: Int) -> TxnRequest {
        var candidate = node
        candidate.path = request.path.appending(Self.name(at: index.rawValue))
        // In-order names are zero-padded, so they all sort before "1".
        let greaterNames = candidate.path.key(isDirectory: false)..<request.path.appending("1").key(isDirectory: false)
        let noneCreatedSince = Compare(
            result: .less, target: .create, key: greaterNames.lowerBound,
            targetUnion: .createRevision(lookup.index.next),
            rangeEnd: greaterNames.upperBound)
        let next = count > 1 ? [RequestOp(request: .requestTxn(inOrder(from: index.next, count: count - 1)))] : []
        return TxnRequest(
            compare: Self.isFree(candidate.path) + [noneCreatedSince], success: writes(of: candidate), failure: next)
    }

    /// The event that describes the transaction's effect, or nil if its guard failed.
    package func event(after response: TxnResponse) -> NodeEvent? {
        guard response.succeeded, let index = response.header?.revision else { return nil }
        var event = NodeEvent(request.action, node, previous: previous, index: index)
        if request.isInOrder, hasParent {
            // Follow the nested else branches to find out which candidate name was used.
            var choice = response.inner
            var nameIndex = lookup.index.next
            while choice?.succeeded == false {
                choice = choice?.inner
                nameIndex = nameIndex.next
            }
            guard choice != nil else { return nil }
            event.node.path = request.path.appending(Self.name(at: nameIndex.rawValue))
        } else if request.isUnconditionalSet, case .responsePut(let put) = response.responses.last?.response {
            event.previous = put.prevKV.flatMap { TreeNode($0) }
        }
        return event
    }

    /// The transaction that deletes the orphans of an expired directory, unless it was created again.
    package static func orphanCleanup(below path: NodePath) -> TxnRequest {
        TxnRequest(
            compare: [Compare(isMissing: path.key(isDirectory: true))], success: [RequestOp(deleting: path.descendants)]
        )
    }
}

extension TxnResponse {
    /// The nested transaction's response, if the first operation was one.
    fileprivate var inner: TxnResponse? {
        if case .responseTxn(let inner) = responses.first?.response { inner } else { nil }
    }
}

extension Compare {
    /// Holds if `key` was last modified at `revision`. A missing key counts as revision zero.
    fileprivate init(_ key: ByteSlice, isAt revision: Revision) {
        self.init(result: .equal, target: .mod, key: key, targetUnion: .modRevision(revision))
    }

    fileprivate init(isMissing key: ByteSlice) { self.init(key, isAt: .zero) }

    fileprivate init(exists key: ByteSlice) {
        self.init(isMissing: key)
        result = .greater
    }

    fileprivate init(isEmpty keys: Range<ByteSlice>) {
        self.init(isMissing: keys.lowerBound)
        rangeEnd = keys.upperBound
    }
}

extension RequestOp {
    fileprivate init(deleting key: ByteSlice) { self.init(request: .requestDeleteRange(DeleteRangeRequest(key: key))) }

    fileprivate init(deleting keys: Range<ByteSlice>) {
        self.init(request: .requestDeleteRange(DeleteRangeRequest(key: keys.lowerBound, rangeEnd: keys.upperBound)))
    }
}
