// ReadKinds.swift: what can be read in slices.
//
//     Response      the pairs of a get, of a transaction or of `prev_kv`, and the comparisons of a read-only transaction
//     HashCursor    the hash of all keys up to a revision
//     FileHash      the hash of the whole file
//     ReplyParts    a long response that is already encoded, such as a role with a million permissions
//
// Each of them sees one state, whatever is written between its slices. The first two read at a revision, which the
// store keeps for them, and the third reads a pinned version of the file. LeaseLists.swift has two more kinds.
//
// READ NEXT  Watching.swift

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf
import StateMachine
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
        if !shared.versions.announced.has(.newReplies) { hash.hashRevision = .zero }
        hash.encode(into: &bytes)
        return .whole
    }

    func end(_ shared: inout SharedState) { shared.state.store.abandon(self) }
}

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
