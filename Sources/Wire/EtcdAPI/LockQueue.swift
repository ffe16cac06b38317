// LockQueue.swift: the requests with which clients share a lock.
//
// Several clients want the same lock, or want to be the leader of their application. Each of them writes a key. It ends
// with the ID of the client's lease, and is deleted when the lease ends. The client whose key has the lowest creation
// revision is the owner, and the others wait in a queue:
//
//     jobs/694d...01   created at 10    the owner
//     jobs/694d...07   created at 12       waits until the key created at 10 is deleted
//     jobs/694d...0c   created at 15       waits until the key created at 12 is deleted
//
// Each client waits only for the key before its own, so when the owner leaves, only one client is notified. If a client
// crashes, its lease expires. This deletes its key, and the next client is notified in the same way.
//
// The services Lock and Election, `etcdctl lock` and the clients of the simulator all use these requests, so a random
// run of the simulator also tests the locks of the server. Only the way in which they wait differs.
//
// READ NEXT  Gateway/GatewayJSON.swift.

package import Bytes
package import Identifiers

extension LeaderKey {
    /// The key of a client in the queue `name`. Its creation revision is known after it has joined.
    package init(in name: ByteSlice, of lease: LeaseID) {
        let key = ByteSlice(name.view.array + Array("/\(String(lease.rawValue, radix: 16))".utf8))
        self.init(name: name, key: key, lease: lease)
    }

    /// Creates the key, or reads it if it exists, so that a client that has received no response can repeat the request
    /// without losing its place.
    package func join(_ value: ByteSlice) -> TxnRequest {
        // A key that doesn't exist has a create revision of zero.
        var absentKey = self
        absentKey.rev = .zero
        return TxnRequest(
            compare: [absentKey.isUnchanged],
            success: [RequestOp(request: .requestPut(PutRequest(key: key, value: value, lease: lease)))],
            failure: [RequestOp(request: .requestRange(RangeRequest(key: key)))])
    }

    /// Receives the response to `join`. Returns the key's value if it existed before.
    @discardableResult
    package mutating func joined(_ response: TxnResponse) -> ByteSlice? {
        if case .responseRange(let range) = response.responses.first?.response, let existing = range.kvs.first {
            rev = existing.createRevision
            return existing.value
        }
        rev = response.header?.revision ?? .zero
        return nil
    }

    /// Reads the key just before this one in the queue. If the response is empty, the client is the owner.
    package var previous: RangeRequest {
        let queue = KeyRange(queue: name)
        return RangeRequest(
            key: queue.key, rangeEnd: queue.end, limit: 1, sortOrder: .descend, sortTarget: .create,
            maxCreateRevision: rev.previous)
    }

    /// Executes an operation if the key was not deleted since the client joined.
    package func ifUnchanged(_ operation: RequestOp.Request) -> TxnRequest {
        TxnRequest(compare: [isUnchanged], success: [RequestOp(request: operation)])
    }

    private var isUnchanged: Compare {
        Compare(result: .equal, target: .create, key: key, targetUnion: .createRevision(rev))
    }
}

/// A single key, or all keys of a queue.
package struct KeyRange {
    package let key: ByteSlice
    package var end = ByteSlice()

    package init(key: ByteSlice) { self.key = key }

    /// The keys that begin with `name/`. The character after the slash in ASCII is `0`.
    package init(queue name: ByteSlice) {
        key = ByteSlice(name.view.array + [UInt8(ascii: "/")])
        end = ByteSlice(name.view.array + [UInt8(ascii: "/") + 1])
    }
}
