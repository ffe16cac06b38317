// Downgrades.swift: rolling a running cluster back to the previous minor version.
//
// A member refuses to start if the cluster version is higher than its own. So before the operator can restart members
// on an older version, the cluster version has to be lowered:
//
//                                        cluster version    members announce    who acts
//     etcdctl downgrade enable 3.6       3.7                3.7  3.7  3.7       any member proposes the target
//                                        3.6                3.7  3.7  3.7       the leader (Publishing.swift)
//     "ready to downgrade"               3.6                3.7  3.7  3.7       each member saves a snapshot
//     rolling restart                    3.6                3.6  3.6  3.7       the operator
//     "the cluster has been downgraded"  3.6                3.6  3.6  3.6       the leader removes the target
//
// This file only sets and removes the downgrade target, which is all that stops the leader from raising the version
// again. `downgrade cancel` removes it early, and the cluster returns to 3.7 once every member announces 3.7. Each
// change to the target or the cluster version is a single log entry, so a crash can't leave one half done.
//
// IN ETCD    server/etcdserver/version/monitor.go.
// READ NEXT  MaintenanceCalls.swift
// SHOWN BY   VersionTests

import Apply
import EtcdAPI
import Membership
import Trace

enum Downgrades {
    /// Returns an error if the request is malformed. These checks don't depend on the cluster's state.
    static func rejection(of request: DowngradeRequest) -> APIError? {
        if case .unrecognized = request.action { return .unknownMethod }
        return request.action != .cancel && ClusterVersion(request.version) == nil ? .wrongDowngradeFormat : nil
    }

    /// Validates, enables or cancels a downgrade. The answer depends on replicated state, so the caller must first wait
    /// for this member to catch up, as it would for a linearizable read.
    static func serve(
        _ request: DowngradeRequest, _ call: Call, _ proposals: inout ProposalBatches, _ shared: inout SharedState,
        into output: inout Output
    ) {
        guard let version = shared.state.membership.version else {
            return shared.reject(call, .notCapable, into: &output)
        }

        // Only adjacent minor versions can safely share a cluster (Release.swift), so there's just one valid target.
        let target = version.previous
        let isDowngrading = shared.versions.downgrade != nil
        func propose(_ target: ClusterVersion?) {
            let number = shared.numbers.next()
            proposals.queueEntry(
                Membership.downgradeCommand(target, requestID: number), number, of: call, &shared, into: &output)
        }

        // The first matching case wins. Enabling and canceling go through the Raft log, so that future leaders know the
        // target too. The client gets its response when the entry is applied.
        switch request.action {
        case .cancel where isDowngrading: propose(nil)
        case .cancel where !shared.versions.announced.has(.newReplies):
            shared.reject(call, .noDowngradeInProgress, into: &output)
        case .validate where ClusterVersion(request.version) != target,
            .enable where ClusterVersion(request.version) != target:
            shared.reject(call, .invalidDowngradeTarget, into: &output)
        case .validate where isDowngrading, .enable where isDowngrading:
            shared.reject(call, .downgradeInProgress, into: &output)

        // Like etcd 3.5, we don't support downgrading to 3.4.
        case .enable where !ClusterVersion.supported.contains(target): output.effects.append(.unimplemented(call.id))
        case .enable: propose(target)
        default:
            // There's nothing to propose. Either a validation passed, or there was no downgrade to cancel, which counts
            // as success from 3.6 on.
            let response = shared.state.membership.downgradeResponse(shared.responseHeader)
            shared.reply(to: call, with: response, because: shared.trace.cause, into: &output)
        }
    }
}
