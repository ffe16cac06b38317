// CommandCosts.swift: estimating how expensive a command is before applying it.
//
// Most commands take a microsecond, but a few take seconds and would stall the event loop. The member runs those as
// jobs on a background thread (Member/Writes/Job.swift), so it has to spot them in advance. The estimate only affects
// where and when a command runs, never its result, so it can be rough.
//
//     command                             cost grows with
//     delete, transaction that writes     the keys in its ranges (MVCC/Costs.swift)
//     lease revoke                        the keys attached to the lease
//     put or transaction with a lease     the same, if their permissions have to be checked (AuthRules.swift)
//     most auth commands                  the total number of users and roles
//     oddly encoded write from Go etcd    its size
//
// READ NEXT  StateRestore.swift

import Auth
import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
package import Work

extension StateMachine {
    /// Charges `budget`, an allowance of work units, roughly what applying the command would cost. Counting stops once
    /// the budget is spent, so estimating a huge delete doesn't become expensive itself.
    package func estimate(_ command: Command, _ budget: inout Budget) throws(StopReason) {
        // An entry that's already in the database is skipped, or at most replays a cheap membership change.
        guard command.index > backend.applied.index else { return }

        // A Go member can log a write with half a million fields that we have to skip every time we look at it. Don't
        // decode that here, but assume the worst, which is a field in every two bytes.
        if command.isLargeAndUnusual { return budget.spend(command.body.count / 2) }

        switch command.kind {
        // The common case. Without auth there are no lease keys to check, so we don't even decode the put.
        case .put where !auth.isEnabled: budget.spend(Store.costOfChange)
        case .put:
            let put = try command.view(PutRequest.View.self)
            store.estimate(put, &budget)
            estimateChecks(of: [put.lease], for: command.caller, &budget)
        case .deleteRange: store.estimate(try command.view(DeleteRangeRequest.View.self), &budget)
        case .txn:
            let txn = try command.view(TxnRequest.View.self)
            guard RequestCheck.hasWrite(txn) else { return }
            store.estimate(txn, &budget)
            if auth.isEnabled { estimateChecks(of: txn.leases, for: command.caller, &budget) }
        case .leaseRevoke:
            let lease = leases[try command.request(LeaseRevokeRequest.self).id]
            budget.spend(Store.costOfChange * (lease?.keyCount ?? 0))
        // These four don't have to go through the existing users and roles. For the other auth commands we assume the
        // worst case: changing a role, for example, recomputes the permissions of every user who has it.
        case .authenticate, .authStatus, .authUserAdd, .authRoleAdd: break
        case let kind where kind.isAuth: budget.spend(auth.costOfChange(limit: budget.left))
        default: break
        }
    }

    /// Charges one permission check per key attached to these leases, unless the caller has the root role.
    private func estimateChecks(of ids: [LeaseID], for caller: Caller, _ budget: inout Budget) {
        guard auth.rejectionUnlessRoot(caller) != nil else { return }
        for id in Set(ids) { budget.spend(leases[id]?.keyCount ?? 0) }
    }
}

extension Command {
    /// Whether this is a large write that isn't plainly encoded. The check stops at the first unusual field.
    fileprivate var isLargeAndUnusual: Bool {
        func isUnusual<Request: WireView>(_: Request.Type) -> Bool {
            (try? Request(decoding: body, options: .requiresPlainEncoding)) == nil
        }
        guard body.count > 32 << 10 else { return false }
        switch kind {
        case .put: return isUnusual(PutRequest.View.self)
        case .deleteRange: return isUnusual(DeleteRangeRequest.View.self)
        case .txn: return isUnusual(TxnRequest.View.self)
        default: return false
        }
    }
}

extension TxnRequest.View {
    /// The leases used by the puts in both branches, including nested transactions.
    fileprivate var leases: [LeaseID] {
        [success, failure].joined().flatMap { (operation) -> [LeaseID] in
            switch operation.request {
            case .requestPut(let put): return [put.lease]
            case .requestTxn(let nested): return nested.leases
            case .requestRange, .requestDeleteRange, nil: return []
            }
        }
    }
}
