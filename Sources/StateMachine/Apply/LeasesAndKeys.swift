// LeasesAndKeys.swift: commands that involve both leases and keys.
//
// When a lease is revoked, the keys attached to it have to be deleted. Leases.swift knows which keys those are,
// but only the store can delete them, and neither depends on the other. This file connects the two, identifying each
// key by its row (its slot in the store's key index):
//
//     Leases    lease 7 has the keys in rows 31 and 12
//     Store     deletes those keys, /a and /b
//     Leases    removes lease 7
//
// IN ETCD    server/lease/lessor.go: Grant and Revoke.
// READ NEXT  AuthCommands.swift

import Backend
import BoltFile
import Bytes
import EtcdAPI
package import Identifiers
import MVCC
import Protobuf

extension StateMachine {
    /// Creates a lease and encodes the response. The granted TTL may be longer than the requested one.
    mutating func grantLease(
        _ request: LeaseGrantRequest, _ header: HeaderFields, into bytes: inout ByteBuffer
    ) throws(StopReason) -> Outcome {
        switch try onDatabase({ () throws(BoltError) in try leases.grant(request, in: &backend) }) {
        case .failure(let rejection): return .rejected(rejection)
        case .success(let ttl):
            LeaseGrantResponse(header: header.response(at: store.revision), id: request.id, ttl: ttl)
                .encode(into: &bytes)
            return .applied()
        }
    }

    /// Atomically deletes a lease and its keys. Expiry also ends up here, because the leader proposes a revoke.
    mutating func revokeLease(
        _ lease: LeaseID, _ header: HeaderFields, into bytes: inout ByteBuffer
    ) throws(StopReason) -> Outcome {
        guard leases.contains(lease) else { return .rejected(.leaseNotFound) }

        // Delete the keys first, which also detaches them from the lease. They all go in one revision, so no reader
        // sees only some of them gone. Like etcd, the store deletes them in key order, so that every member records the
        // same history.
        let outcome = try writing { (state) throws(StoreError) in
            try state.store.deleteKeys(state.leases.keys(of: lease), in: &state.backend)
            return nil
        }

        // Now remove the empty lease. This goes into the same backend batch as the deletes, so a crash can't leave
        // behind keys that have lost their lease and would never expire.
        try onDatabase { () throws(BoltError) in try leases.remove(lease, from: &backend) }
        LeaseRevokeResponse(header: header.response(at: store.revision)).encode(into: &bytes)
        return outcome
    }

    /// Moves each key the last write changed to its new lease. A delete, or a put without a lease, just detaches it.
    /// There's no separate request to attach a key: a put names the lease, and `writing` calls this afterward.
    mutating func attachChangedKeys() {
        for change in store.changes { leases.attach(change.row, to: change.lease) }
    }
}

extension Command {
    /// The lease this command revokes, or nil for any other command.
    package var revokedLease: LeaseID? { kind == .leaseRevoke ? try? request(LeaseRevokeRequest.self).id : nil }
}
