// LockQueue.swift: the key-value requests behind distributed locks and leader elections.
//
// Each client that wants a lock, or wants to lead its application, writes a key under the lock's name. The key ends
// with the client's lease ID and is attached to that lease. The client whose key has the lowest create revision owns
// the lock, and the others wait in a queue:
//
//     jobs/694d...01   created at 10    the owner
//     jobs/694d...07   created at 12       waits until the key created at 10 is deleted
//     jobs/694d...0c   created at 15       waits until the key created at 12 is deleted
//
// Each client only watches the key ahead of its own, so releasing the lock wakes one client instead of all of them. If
// a client crashes, its lease expires and deletes its key, which wakes the next client in the same way.
//
// The Lock and Election services, `etcdctl` and the Swift client all follow these steps, and only differ in how they
// send a request and watch a key:
//
//     join --> checkPosition --+-- first ---> the client owns the lock
//                   ^          +-- gone ----> fail, or join again
//                   |          +-- behind --> watch the key ahead
//                   +--------------------------------+ until it's deleted
//
// RULES      EtcdAPI-Q1  A client only gets the lock if, at one revision, its key existed and was the oldest.
//            EtcdAPI-Q2  Giving up on a call never deletes the oldest key.
// SHOWN BY   Tests/Processes/Cluster/test_lock_handover.py; `whole-server SEED --locks`, which tries random faults
// READ NEXT  JSONEncoding/GatewayJSON.swift.

package import Bytes
package import Identifiers

extension LeaderKey {
    /// Creates a client's key for the queue `name`. Its create revision, `rev`, isn't known until `joined` is called.
    package init(in name: ByteSlice, of lease: LeaseID) {
        let key = ByteSlice(name.view.array + Array("/\(String(lease.rawValue, radix: 16))".utf8))
        self.init(name: name, key: key, lease: lease)
    }

    /// Describes a key that was found in the queue `name`. It's a copy, so it doesn't keep the key's value in memory.
    package init(_ found: KeyValue, in name: ByteSlice) {
        self.init(name: name, key: ByteSlice(copying: found.key.view), rev: found.createRevision, lease: found.lease)
    }

    /// Returns a transaction that creates the key, or reads it if it already exists. A client that gets no response can
    /// therefore retry without losing its place in the queue.
    package func join(_ value: ByteSlice) -> TxnRequest {
        // A key that doesn't exist has a create revision of zero.
        TxnRequest(
            compare: [isCreated(at: .zero)],
            success: [RequestOp(request: .requestPut(PutRequest(key: key, value: value, lease: lease)))],
            failure: [RequestOp(request: .requestRange(RangeRequest(key: key)))])
    }

    /// Records the key's create revision from the response to `join`. Returns the key's value if it already existed.
    @discardableResult
    package mutating func joined(_ response: TxnResponse) -> ByteSlice? {
        if case .responseRange(let range) = response.responses.first?.response, let existing = range.kvs.first {
            rev = existing.createRevision
            return existing.value
        }
        rev = response.header?.revision ?? .zero
        return nil
    }

    /// A transaction that finds out where the client stands. Pass its response to `QueuePosition.init`.
    ///
    /// Finding nobody ahead isn't enough to own the lock. The client's own key may have been deleted while it waited,
    /// and then the next client finds nobody ahead either. Two separate reads won't do, since the queue can change
    /// between them, so we check both things at the same revision (EtcdAPI-Q1).
    package var checkPosition: TxnRequest {
        var check = ifUnchanged(.requestRange(predecessor))
        check.failure = check.success
        return check
    }

    /// A request for the key just ahead of this one in the queue.
    package var predecessor: RangeRequest {
        let queue = KeyRange(queue: name)
        return RangeRequest(
            key: queue.key, rangeEnd: queue.end, limit: 1, sortOrder: .descend, sortTarget: .create,
            maxCreateRevision: rev.previous)
    }

    /// A transaction that removes the key of a client that has given up, but only succeeds while `older` is still
    /// ahead of it. A key at the front may own the lock through another call with the same lease (EtcdAPI-Q2).
    package func leave(ifBehind older: LeaderKey) -> TxnRequest {
        precondition(older.rev < rev, "EtcdAPI-Q2: the other key isn't older")
        return older.ifUnchanged(.requestTxn(leave))
    }

    /// A transaction that deletes the key, wherever it is in the queue. It spares a newer key with the same name.
    package var leave: TxnRequest { ifUnchanged(.requestDeleteRange(DeleteRangeRequest(key: key))) }

    /// Returns a transaction that only runs `operation` if the key hasn't been deleted since the client joined.
    package func ifUnchanged(_ operation: RequestOp.Request) -> TxnRequest {
        // A key that was deleted and created again has the same name, but a later create revision. If a client leaves
        // out `rev`, comparing with zero would match a key that doesn't exist, so we use a revision that never matches.
        let created = rev == .zero ? Revision(rawValue: -1) : rev
        return TxnRequest(compare: [isCreated(at: created)], success: [RequestOp(request: operation)])
    }

    /// True if the key's create revision is `revision`.
    private func isCreated(at revision: Revision) -> Compare {
        Compare(result: .equal, target: .create, key: key, targetUnion: .createRevision(revision))
    }
}

/// Where a client stood in the queue at one revision.
package enum QueuePosition {
    /// Its key was the oldest, so it owns the lock. New keys have higher create revisions, and can't get ahead of it.
    case first
    /// This key was just ahead of the client's. Watch it, starting at the next revision, and check again once it has
    /// been deleted. The client isn't necessarily first by then, because that key's owner may only have given up.
    case behind(KeyValue)
    /// The client's key had been deleted, for example because its lease ended. If an older key is still there, the
    /// client's can't ever have owned the lock.
    case gone(neverOwnedLock: Bool)

    /// Interprets the response to `checkPosition`.
    package init(_ response: TxnResponse) {
        guard case .responseRange(let ahead) = response.responses.first?.response else {
            self = .gone(neverOwnedLock: false)
            return
        }
        if response.succeeded {
            self = ahead.kvs.first.map(Self.behind) ?? .first
        } else {
            self = .gone(neverOwnedLock: !ahead.kvs.isEmpty)
        }
    }
}

/// A single key, or all keys of a queue.
package struct KeyRange {
    package let key: ByteSlice
    /// The exclusive end of the range, or empty for a single key.
    package var end = ByteSlice()

    package init(key: ByteSlice) { self.key = key }

    /// The keys with the prefix `name/`. Incrementing its last byte gives the exclusive end of the range.
    package init(queue name: ByteSlice) {
        key = ByteSlice(name.view.array + [UInt8(ascii: "/")])
        end = ByteSlice(name.view.array + [UInt8(ascii: "/") + 1])
    }

    /// A request for the key with the lowest create revision, which in a queue is the owner's.
    package var oldest: RangeRequest {
        RangeRequest(key: key, rangeEnd: end, limit: 1, sortOrder: .ascend, sortTarget: .create)
    }
}
