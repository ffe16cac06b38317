// V2API.swift: etcd's legacy v2 API, implemented on top of the v3 store. START HERE.
//
// The v2 API presents a tree of nodes (files and directories) over plain HTTP. etcd keeps that tree in a separate
// store. We store each node as an ordinary v3 key under a reserved prefix instead, so Raft, snapshots and the
// visualizer need no special code for it. A v2 index maps to a revision, and a TTL to a lease.
//
// A write takes five steps. Here they are for PUT /v2/keys/app/port?prevValue=80 with the body value=81:
//
//     1  KeyRequest   parse and validate the request       compare and swap /app/port
//     2  NodeLookup   read the nodes along the path        /app is a directory, /app/port is 80 at revision 7
//     3  NodeChange   decide what to write, or reject      the value matches
//     4  one transaction, guarded by what was read         if /app exists and /app/port is at revision 7, then put
//     5  NodeEvent    build the JSON response              {"action":"compareAndSwap","node":...,"prevNode":...}
//
// If another client changes those nodes between steps 2 and 4, the guard fails, nothing is written and the server
// retries. This is optimistic concurrency control: we don't lock the nodes while the write goes through Raft.
//
// This module does no I/O. V2Server.swift sends the v3 requests that it builds.
//
// READ NEXT  NodePath.swift
// SHOWN BY   Tests/Processes/Compatibility/test_v2_api.py, which compares our responses with etcd 3.4's

package import Bytes

/// The keys of the v3 store that belong to the v2 API.
package enum V2Keys {
    /// The prefix of every node's key (NodePath.swift).
    static let tree: ByteSlice = "/_v2/keys"
    /// A transaction that deletes a node also writes its action here, so that watchers can tell it from an expiry.
    static let removal: ByteSlice = "/_v2/keys-removed"

    /// The range that the server watches for v2 events: the tree and `removal`.
    package static var watched: Range<ByteSlice> { keys(beginningWith: tree) }
    package static var all: Range<ByteSlice> { keys(beginningWith: "/_v2/") }

    /// The range of all keys that start with `prefix`, whose last byte must be below 255.
    static func keys(beginningWith prefix: ByteSlice) -> Range<ByteSlice> {
        var end = prefix.array
        end[end.count - 1] += 1
        return prefix..<ByteSlice(end)
    }
}

extension ByteSlice {
    init(joining parts: [ByteSlice]) {
        var buffer = ByteBuffer(capacity: parts.reduce(0) { $0 + $1.count })
        for part in parts { buffer.append(part) }
        self = buffer.slice()
    }

    /// The parts between the separators, without the empty ones. They share the memory of this slice.
    func parts(between separator: Unicode.Scalar) -> Parts { Parts(rest: self, separator: UInt8(ascii: separator)) }

    struct Parts: Sequence, IteratorProtocol {
        var rest: ByteSlice
        let separator: UInt8

        mutating func next() -> ByteSlice? {
            // Skip any separators, then take everything up to the next one.
            var start = 0
            while start < rest.count, rest.view[start] == separator { start += 1 }
            guard start < rest.count else { return nil }
            let count = rest.view.dropFirst(start).firstIndex(of: separator) ?? rest.count - start
            let part = rest.dropFirst(start).prefix(count)
            rest = rest.dropFirst(start + count)
            return part
        }
    }
}
