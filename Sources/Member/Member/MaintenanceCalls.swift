// MaintenanceCalls.swift: calls about the member and its cluster: the list of members, the status, and downgrades.
//
// The list and the status are in memory. Only the check for a downgrade in progress reads the database, a single key.
// Calls that read the whole database file are in LongReads.swift.
//
// A DOWNGRADE lowers the cluster version, so that members of an earlier etcd can replace the present ones. In etcd 3.5,
// the request to start one never gets a response, so this member only checks whether a downgrade would be allowed
// (VALIDATE), and rejects the request to start one (ENABLE).
//
// READ NEXT  Quota.swift

import Alarms
import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf
import Raft
import StateMachine
import Trace

extension ServingHalf {
    /// The header of most responses contains the store's revision.
    var responseHeader: ResponseHeader { header.response(at: state.store.revision) }

    /// The header of responses about members has no revision.
    private var membersHeader: ResponseHeader { header.response(at: .zero) }

    mutating func serveMembers(_ id: RequestID, name: EventSequence, into output: inout Output) {
        let start = output.bytes.count
        MemberListResponse(header: membersHeader, members: state.membership.list).encode(into: &output.bytes)
        reply(id, since: start, name: name, because: trace.cause, into: &output)
    }

    mutating func serveStatus(_ id: RequestID, name: EventSequence, into output: inout Output) {
        let start = output.bytes.count
        var status = StatusResponse()
        status.header = responseHeader
        status.version = options.serverVersion
        status.dbSize = Int64(state.backend.byteCount)
        status.dbSizeInUse = Int64(state.backend.usedByteCount)
        status.leader = raft.leader
        status.raftIndex = raft.committed
        status.raftTerm = raft.term
        status.raftAppliedIndex = applied
        status.isLearner = isLearner
        if raft.leader == .none { status.errors = ["\(APIError.noLeader.text)"] }
        status.errors += state.alarms.active.map(\.text)
        status.encode(into: &output.bytes)
        reply(id, since: start, name: name, because: name, into: &output)
    }

    // MARK: Downgrades

    /// Whether an operator has started a downgrade with etcd.
    var isDowngrading: Bool { (try? Membership.isDowngrading(in: state.backend)) ?? false }

    mutating func checkDowngrade(
        _ message: ByteView, _ id: RequestID, name: EventSequence, into output: inout Output
    ) throws(WireError) {
        let request = try DowngradeRequest(decoding: message)
        if case .unrecognized = request.action {
            reject(id, .unknownMethod, name: name, into: &output)
        } else if request.action != .cancel, ClusterVersion(request.version) == nil {
            reject(id, .wrongDowngradeFormat, name: name, into: &output)
        } else if isCurrent {
            serveDowngrade(request, id, name: name, into: &output)
        } else {
            waitForReadIndex(.downgrade, message, id, name, into: &output)
        }
    }

    mutating func serveDowngrade(
        _ request: DowngradeRequest, _ id: RequestID, name: EventSequence, into output: inout Output
    ) {
        guard let version = state.membership.version else { return reject(id, .notCapable, name: name, into: &output) }
        let below = ClusterVersion(major: version.major, minor: version.minor - 1)
        switch request.action {
        case .cancel where !isDowngrading: reject(id, .noDowngradeInProgress, name: name, into: &output)
        case .validate where ClusterVersion(request.version) != below,
            .enable where ClusterVersion(request.version) != below:
            reject(id, .invalidDowngradeTarget, name: name, into: &output)
        case .validate where isDowngrading, .enable where isDowngrading:
            reject(id, .downgradeInProgress, name: name, into: &output)
        case .validate:
            let start = output.bytes.count
            DowngradeResponse(header: responseHeader, version: version.description).encode(into: &output.bytes)
            reply(id, since: start, name: name, because: trace.cause, into: &output)
        default: output.effects.append(.unimplemented(id))
        }
    }
}
