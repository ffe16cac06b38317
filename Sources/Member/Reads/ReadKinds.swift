// ReadKinds.swift: the kinds of reads that can run in slices.
//
// SlicedReads.swift runs a large read one slice at a time, without knowing what it's reading. This file adapts four
// types to its `LongRead` protocol, and LeaseLists.swift adds two more:
//
//     Response      key-value pairs for a range request, a transaction or `prev_kv`, and the comparisons in a
//                   read-only transaction
//     HashCursor    a hash of all keys up to a revision
//     FileHash      a hash of the whole database file
//     ReplyParts    a long response that's already encoded, such as a role with a million permissions
//
// Writes can be applied between slices, but each read still has to see one consistent state. The first two read at a
// fixed revision, which the store protects from compaction. The third reads a pinned version of the B+tree
// (PinnedVersions.swift).
//
// READ NEXT  Watching.swift

import Apply
import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf
import Work

extension Response: LongRead {
    var history: (oldest: Revision, isStream: Bool)? { (oldestRevision, isStream) }

    func runSlice(_ shared: inout SharedState, _ budget: inout Budget, into bytes: inout ByteBuffer) throws(StoreError)
        -> SliceOutput
    {
        try runSlice(in: &shared.state.store, shared.state.backend, &budget, into: &bytes)
    }

    func end(_ shared: inout SharedState) { abandon(in: &shared.state.store) }
}

extension HashCursor: LongRead {
    var heldBytes: Int { 0 }

    func runSlice(_ shared: inout SharedState, _ budget: inout Budget, into bytes: inout ByteBuffer) throws(StoreError)
        -> SliceOutput
    {
        guard try shared.state.store.runSlice(self, from: shared.state.backend, &budget) == .finished else {
            return .nothing
        }
        var hash = response(shared.header)

        // etcd added this field in 3.6, so leave it out when we're acting as an older version.
        if !shared.versions.announced.has(.newReplies) { hash.hashRevision = .zero }
        hash.encode(into: &bytes)
        return .whole
    }

    func end(_ shared: inout SharedState) { shared.state.store.abandon(self) }
}

/// Hashes a pinned version of the database, and unpins it when the read ends.
final class FileHash: LongRead {
    private var hash: DatabaseHash
    private let version: FrozenVersion
    let heldBytes = 0

    init(ofPinned version: FrozenVersion) throws(BoltError) {
        hash = try DatabaseHash(of: version, .server)
        self.version = version
    }

    func runSlice(_ shared: inout SharedState, _ budget: inout Budget, into bytes: inout ByteBuffer) throws(StoreError)
        -> SliceOutput
    {
        do throws(BoltError) { guard try hash.runSlice(&budget) == .finished else { return .nothing } } catch {
            throw .file(error)
        }
        HashResponse(header: shared.responseHeader, hash: hash.hash).encode(into: &bytes)
        return .whole
    }

    func end(_ shared: inout SharedState) { shared.pins.unpin(version, in: &shared.state.backend) }
}

extension ReplyParts: LongRead {
    var heldBytes: Int { byteCount }
    var isWrite: Bool { true }

    func runSlice(_: inout SharedState, _ budget: inout Budget, into bytes: inout ByteBuffer) -> SliceOutput {
        takeNext(&budget, into: &bytes)
    }
}
