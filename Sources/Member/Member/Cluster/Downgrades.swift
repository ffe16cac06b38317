// Downgrades.swift: returning a running cluster to the previous version.
//
// A program does not start if the cluster version is above its own, so the cluster has to go down first:
//
//                                        cluster version    members announce    who acts
//     etcdctl downgrade enable 3.6       3.7                3.7  3.7  3.7       any member proposes the target
//                                        3.6                3.7  3.7  3.7       the leader (Publishing.swift)
//     "ready to downgrade"               3.6                3.7  3.7  3.7       each member saves a snapshot
//     restarts, one after the other      3.6                3.6  3.6  3.7       the operator
//     "the cluster has been downgraded"  3.6                3.6  3.6  3.6       the leader removes the target
//
// The target is all that keeps the leader from raising the version again. `downgrade cancel` removes it early, and the
// cluster returns to 3.7 once all members announce that. Each step is one entry, so a crash leaves no step half done.
//
// IN ETCD    server/etcdserver/version/monitor.go.
// READ NEXT  MaintenanceCalls.swift
// SHOWN BY   VersionTests

import Bytes
import EtcdAPI
import Identifiers
import Membership
import Protobuf
import StateMachine
import Trace

extension ServingHalf {
    mutating func checkDowngrade(
        _ message: ByteView, _ id: RequestID, arrival: EventSequence, into output: inout Output
    ) throws(WireError) {
        let request = try DowngradeRequest(decoding: message)
        if case .unrecognized = request.action {
            reject(id, .unknownMethod, arrival: arrival, into: &output)
        } else if request.action != .cancel, ClusterVersion(request.version) == nil {
            reject(id, .wrongDowngradeFormat, arrival: arrival, into: &output)
        } else if isCurrent {
            serveDowngrade(request, id, arrival: arrival, into: &output)
        } else {
            waitForReadIndex(.downgrade, message, id, arrival, into: &output)
        }
    }

    mutating func serveDowngrade(
        _ request: DowngradeRequest, _ id: RequestID, arrival: EventSequence, into output: inout Output
    ) {
        guard let version = state.membership.version else {
            return reject(id, .notCapable, arrival: arrival, into: &output)
        }
        let (target, isDowngrading) = (version.previous, versions.downgrade != nil)
        switch request.action {
        case .cancel where isDowngrading: proposeDowngrade(to: nil, id, arrival, into: &output)
        case .cancel where !versions.announced.has(.newReplies):
            reject(id, .noDowngradeInProgress, arrival: arrival, into: &output)
        case .validate where ClusterVersion(request.version) != target,
            .enable where ClusterVersion(request.version) != target:
            reject(id, .invalidDowngradeTarget, arrival: arrival, into: &output)
        case .validate where isDowngrading, .enable where isDowngrading:
            reject(id, .downgradeInProgress, arrival: arrival, into: &output)
        // As in etcd 3.5, there is no way back to 3.4.
        case .enable where !ClusterVersion.supported.contains(target): output.effects.append(.unimplemented(id))
        case .enable: proposeDowngrade(to: target, id, arrival, into: &output)
        default:
            let start = output.bytes.count
            state.membership.downgradeResponse(responseHeader).encode(into: &output.bytes)
            reply(id, since: start, arrival: arrival, because: trace.cause, into: &output)
        }
    }

    private mutating func proposeDowngrade(
        to target: ClusterVersion?, _ id: RequestID, _ arrival: EventSequence, into output: inout Output
    ) {
        let number = numbers.next()
        queueEntry(
            Membership.downgradeCommand(target, requestID: number), number, id, arrival, for: .client, into: &output)
    }
}
