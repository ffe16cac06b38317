// StoredWrite.swift: lists the writes in a member's database, without sending it a request.
//
// etcd doesn't overwrite keys. It stores every put and deletion under a new revision, until compaction discards the old
// ones. Reading that history straight from the database shows which writes a member really has, even if it's lagging or
// has lost quorum. The sandbox uses this to see what each member and each backup holds.

import Apply
package import Backend
import Bytes
import EtcdAPI
import Identifiers
package import MVCC
package import Member

/// A put or deletion of one key.
package struct StoredWrite: Hashable {
    package let revision: Int64
    package let key: String
    /// Nil for a deletion.
    package let value: String?
}

extension Backend {
    /// Returns every write that hasn't been compacted away, oldest first.
    package func storedWrites() throws(StoreError) -> [StoredWrite] {
        var writes: [StoredWrite] = []
        var cursor = try RevisionCursor(of: self, from: KeyRevision(main: .zero, sub: 0))
        while cursor.isValid {
            let keyValue = try cursor.keyValue()
            let value = cursor.stored.isTombstone ? nil : keyValue.value.lossyText
            let revision = cursor.stored.revision.main.rawValue
            writes.append(StoredWrite(revision: revision, key: keyValue.key.lossyText, value: value))
            try cursor.next()
        }
        return writes
    }
}

extension Member {
    /// The writes in the database, oldest first. Traps if the database can't be read.
    package var storedWrites: [StoredWrite] {
        do {
            return try state.backend.storedWrites()
        } catch {
            preconditionFailure("the keys of member \(id) cannot be read: \(error)")
        }
    }
}

extension SimulatedMember {
    /// The writes in the database, or nil if the member is down, a background job is using the database, or it's
    /// corrupt.
    package var readableWrites: [StoredWrite]? {
        guard member?.isBusyWithJob == false else { return nil }
        return try? member?.state.backend.storedWrites()
    }
}
