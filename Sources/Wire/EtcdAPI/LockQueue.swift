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
// The Lock and Election services, `etcdctl lock` and the simulator's clients all use these requests, and only differ in
// how they wait. That means randomized simulations also test the server's locking protocol.
//
// READ NEXT  Gateway/GatewayJSON.swift.

package import Bytes
package import Identifiers

extension LeaderKey {
    /// Creates a client's key for the queue `name`. Its create revision, `rev`, isn't known until `joined` is called.
    package init(in name: ByteSlice, of lease: LeaseID) {
        let key = ByteSlice(name.view.array + Array("/\(String(lease.rawValue, radix: 16))".utf8))
        self.init(name: name, key: key, lease: lease)
    }

    /// Returns a transaction that creates the key, or reads it if it already exists. A client that gets no response can
    /// therefore retry without losing its place in the queue.
    package func join(_ value: ByteSlice) -> TxnRequest {
        // A key that doesn't exist has a create revision of zero.
        var absentKey = self
        absentKey.rev = .zero
        return TxnRequest(
            compare: [absentKey.isUnchanged],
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

    /// A request for the key just ahead of this one in the queue. If there's none, the client owns the lock.
    package var previous: RangeRequest {
        let queue = KeyRange(queue: name)
        return RangeRequest(
            key: queue.key, rangeEnd: queue.end, limit: 1, sortOrder: .descend, sortTarget: .create,
            maxCreateRevision: rev.previous)
    }

    /// Returns a transaction that only runs `operation` if the key hasn't been deleted since the client joined.
    package func ifUnchanged(_ operation: RequestOp.Request) -> TxnRequest {
        TxnRequest(compare: [isUnchanged], success: [RequestOp(request: operation)])
    }

    /// True if the key's create revision is still `rev`. Deleting or recreating the key changes it.
    private var isUnchanged: Compare {
        Compare(result: .equal, target: .create, key: key, targetUnion: .createRevision(rev))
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
}
