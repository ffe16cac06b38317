// AuthRules.swift: the permissions that each command needs when it is applied.
//
//     command                               the user needs
//     put                                   WRITE for the key; with `prev_kv` also READ
//                                           with a lease also WRITE for all keys of the lease
//     deletion                              WRITE for the range; with `prev_kv` also READ
//     revocation of a lease                 WRITE for all keys of the lease
//     transaction                           READ for the keys of all comparisons, and the permissions for all
//                                           operations of both branches, although only one branch is executed
//     UserGet, RoleGet                      the role root; but every user may get itself and its own roles
//     other commands about users and roles  the role root; but nothing for Authenticate, which logs a user in,
//                                           and since 3.7 for AuthStatus
//     everything else                       nothing here: it was checked before it was proposed (Member/Requests/Callers.swift)
//
// All members decide this when they apply the entry, because users and roles may change after a write was proposed
// (Auth.swift).
//
// A FORBIDDEN READ IN A TRANSACTION is the exception, because etcd's members disagree about it. Only the member that
// proposed the transaction looks at its reads. The others skip them and execute the writes. This member also checks a
// transaction before it proposes it, so that no such entry of its own clients is in the log.
//
// IN ETCD    server/etcdserver/apply/auth.go: authApplierV3.
// READ NEXT  LeasesAndKeys.swift

package import Auth
import Bytes
package import EtcdAPI
package import Identifiers
import Leases
import MVCC
package import Membership
import Protobuf

extension StateMachine {
    /// The error for a command whose user may not do this. Call it only while auth is enabled.
    func authRejection(_ command: Command) throws(StopReason) -> APIError? {
        let caller = command.caller
        switch command.kind {
        case .put:
            let put = try command.view(PutRequest.View.self)
            return auth.rejection(of: caller, put) ?? rejection(of: caller, writingKeysOf: [put.lease])
        case .leaseRevoke:
            return rejection(of: caller, writingKeysOf: [try command.request(LeaseRevokeRequest.self).id])
        case .deleteRange: return auth.rejection(of: caller, try command.view(DeleteRangeRequest.View.self))
        case .txn:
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

    package func clusterHas(_ feature: Release.Feature) -> Bool { Release(membership.version ?? .oldest).has(feature) }

    /// The error if the user may not write every key that is attached to one of these leases.
    package func rejection(of caller: Caller, writingKeysOf ids: Set<LeaseID>) -> APIError? {
        // As in etcd, root may write them also with an old auth revision.
        guard auth.rejectionUnlessRoot(caller) != nil else { return nil }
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
        return put.prevKV ? rejection(of: caller, .read, put.key) : nil
    }

    fileprivate func rejection(of caller: Caller, _ deletion: DeleteRangeRequest.View) -> APIError? {
        if let error = rejection(of: caller, .write, deletion.key, deletion.rangeEnd) { return error }
        return deletion.prevKV ? rejection(of: caller, .read, deletion.key, deletion.rangeEnd) : nil
    }

    /// The error if the caller may not execute every operation of the transaction. Nil if it may. The keys of its
    /// leases are checked when it is applied.
    package func rejection(of caller: Caller, _ txn: TxnRequest.View) -> APIError? {
        var leases: Set<LeaseID> = []
        return rejection(of: caller, txn, &leases)
    }

    /// `leases` receives those whose keys must be checked, too.
    fileprivate func rejection(
        of caller: Caller, _ txn: TxnRequest.View, _ leases: inout Set<LeaseID>
    ) -> APIError? {
        // A transaction without operations needs no permission, but must not have an old revision.
        if caller.revision > 0, caller.revision < revision { return .authOldRevision }
        for compare in txn.compare {
            if let error = rejection(of: caller, .read, compare.key, compare.rangeEnd) { return error }
        }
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
