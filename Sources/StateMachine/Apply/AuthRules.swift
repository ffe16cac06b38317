// AuthRules.swift: the permissions each command needs when it's applied.
//
// Users and roles can change between the time a write is proposed and the time it's applied. So the entry records who
// sent it, and every member checks permissions as it applies the entry. Auth changes go through the same Raft log
// (Auth.swift), which means all members check against the same users and roles.
//
//     command               the user needs
//     put                   WRITE on the key, plus READ with `prev_kv`, plus WRITE on all keys of its lease, if any
//     delete                WRITE on the range, plus READ with `prev_kv`
//     lease revoke          WRITE on all keys attached to the lease
//     transaction           READ on all compared keys, plus whatever the operations in both branches need
//     UserGet, RoleGet      the root role, unless users are asking about themselves or their own roles
//     other auth commands   the root role, except for Authenticate (logging in) and, since 3.7, AuthStatus
//     everything else       nothing here, as it's checked before it's proposed (Member/Requests/Callers.swift)
//
// In etcd 3.5 and 3.6, members can disagree about a transaction that contains a forbidden read. The member whose client
// is waiting rejects it, but the others drop its top-level range requests before checking, and execute the writes. To
// keep our own clients from getting such an entry into the log, we also check a transaction before proposing it.
//
// IN ETCD    server/etcdserver/apply/auth.go: authApplierV3.
// READ NEXT  LeasesAndKeys.swift

package import Auth
import Bytes
package import EtcdAPI
package import Identifiers
import MVCC
package import Membership
import Protobuf

extension StateMachine {
    /// Returns the error if the command's user isn't allowed to run it, or nil. Only call this while auth is enabled.
    func authRejection(_ command: Command) throws(StopReason) -> APIError? {
        let caller = command.caller
        switch command.kind {
        case .put:
            let put = try command.view(PutRequest.View.self)
            return auth.rejection(of: caller, put) ?? rejection(of: caller, writingKeysOf: [put.lease])
        case .leaseRevoke:
            // Revoking a lease deletes its keys, so without this check users could delete keys they can't write.
            return rejection(of: caller, writingKeysOf: [try command.request(LeaseRevokeRequest.self).id])
        case .deleteRange: return auth.rejection(of: caller, try command.view(DeleteRangeRequest.View.self))
        case .txn:
            // Auth knows nothing about leases, so this takes two steps. Check the keys the transaction names while
            // collecting the leases its puts use, then check the keys attached to those leases.
            var leases: Set<LeaseID> = []
            if let error = auth.rejection(of: caller, try command.view(TxnRequest.View.self), &leases) { return error }
            return rejection(of: caller, writingKeysOf: leases)
        case .authUserGet:
            let name = ByteSlice(wire: try command.request(AuthUserGetRequest.self).name)
            return name.view == caller.name ? nil : auth.rejectionUnlessRoot(caller)
        case .authRoleGet:
            let isOwn = auth.has(caller, role: try command.request(AuthRoleGetRequest.self).role)
            return isOwn ? nil : auth.rejectionUnlessRoot(caller)
        case .authStatus where clusterHas(.openAuthStatus): return nil
        case .authEnable, .authDisable, .authStatus, .authUserAdd, .authUserDelete, .authUserChangePassword,
            .authUserGrantRole, .authUserRevokeRole, .authUserList, .authRoleAdd, .authRoleDelete, .authRoleList,
            .authRoleGrantPermission, .authRoleRevokePermission:
            return auth.rejectionUnlessRoot(caller)
        default: return nil
        }
    }

    /// Whether the cluster version has this feature. Unlike a member's own version, the cluster version is replicated
    /// state, so it's safe to depend on when applying an entry.
    package func clusterHas(_ feature: Release.Feature) -> Bool { Release(membership.version ?? .oldest).has(feature) }

    /// Returns an error unless the user may write every key attached to these leases.
    package func rejection(of caller: Caller, writingKeysOf ids: Set<LeaseID>) -> APIError? {
        // As in etcd, a user with the root role passes even with a stale auth revision.
        guard auth.rejectionUnlessRoot(caller) != nil else { return nil }

        // Members may visit the keys in different orders. The result is still deterministic, because the error doesn't
        // depend on which key fails first.
        for row in ids.flatMap({ leases.keys(of: $0) }) {
            if let error = auth.rejection(of: caller, .write, store.key(row)) { return error }
        }
        return nil
    }
}

extension Command {
    package var caller: Caller { Caller(name: user, revision: authRevision) }
}

extension Auth {
    package func rejection(of caller: Caller, _ range: RangeRequest.View) -> APIError? {
        rejection(of: caller, .read, range.key, range.rangeEnd)
    }

    fileprivate func rejection(of caller: Caller, _ put: PutRequest.View) -> APIError? {
        if let error = rejection(of: caller, .write, put.key) { return error }

        // Asking for the previous value reveals it, so that counts as a read.
        return put.prevKV ? rejection(of: caller, .read, put.key) : nil
    }

    fileprivate func rejection(of caller: Caller, _ deletion: DeleteRangeRequest.View) -> APIError? {
        if let error = rejection(of: caller, .write, deletion.key, deletion.rangeEnd) { return error }
        return deletion.prevKV ? rejection(of: caller, .read, deletion.key, deletion.rangeEnd) : nil
    }

    /// Returns an error unless the caller may run every operation in the transaction. This doesn't cover the keys
    /// attached to its leases, which are checked when it's applied.
    package func rejection(of caller: Caller, _ txn: TxnRequest.View) -> APIError? {
        var leases: Set<LeaseID> = []
        return rejection(of: caller, txn, &leases)
    }

    /// Checks a transaction recursively, and adds the leases its puts use to `leases` so their keys can be checked too.
    fileprivate func rejection(
        of caller: Caller, _ txn: TxnRequest.View, _ leases: inout Set<LeaseID>
    ) -> APIError? {
        // Reject the transaction if users or roles have changed since its user was authenticated. The per-key checks do
        // this too, but an empty transaction would never reach one.
        if caller.revision > 0, caller.revision < revision { return .authOldRevision }

        // A comparison reveals something about a key, so it needs read permission.
        for compare in txn.compare {
            if let error = rejection(of: caller, .read, compare.key, compare.rangeEnd) { return error }
        }

        // Only one branch will run, but the comparisons haven't been evaluated yet, so both must be allowed. Checking
        // everything up front means a transaction is never denied after some of its writes have happened.
        for branch in [txn.success, txn.failure] {
            for operation in branch {
                var error: APIError?
                switch operation.request {
                case .requestRange(let range): error = rejection(of: caller, range)
                case .requestPut(let put):
                    error = rejection(of: caller, put)
                    leases.insert(put.lease)
                case .requestDeleteRange(let deletion): error = rejection(of: caller, deletion)
                case .requestTxn(let inner): error = rejection(of: caller, inner, &leases)
                case nil: break
                }
                if let error { return error }
            }
        }
        return nil
    }
}
