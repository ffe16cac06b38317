// MaintenanceCalls.swift: calls about the member and its cluster: the list of members, and the status.
//
// Both are in memory. Calls that read the whole database file are in LongReads.swift.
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

    mutating func serveMembers(_ id: RequestID, arrival: EventSequence, into output: inout Output) {
        let start = output.bytes.count
        MemberListResponse(header: membersHeader, members: state.membership.list).encode(into: &output.bytes)
        reply(id, since: start, arrival: arrival, because: trace.cause, into: &output)
    }

    mutating func serveStatus(_ id: RequestID, arrival: EventSequence, into output: inout Output) {
        let start = output.bytes.count
        var status = StatusResponse()
        status.header = responseHeader
        status.version = versions.announced.text
        status.dbSize = Int64(state.backend.byteCount)
        status.dbSizeInUse = Int64(state.backend.usedByteCount)
        status.leader = raft.leader
        status.raftIndex = raft.committed
        status.raftTerm = raft.term
        status.raftAppliedIndex = applied
        status.isLearner = isLearner
        if raft.leader == .none { status.errors = ["\(APIError.noLeader.text)"] }
        status.errors += state.alarms.active.map(\.text)
        if versions.announced.has(.newReplies) {
            status.storageVersion = versions.storage?.description ?? ""
            status.dbSizeQuota = options.quotaBytes == .max ? -1 : Int64(options.quotaBytes)
            status.downgradeInfo = DowngradeInfo(
                enabled: versions.downgrade != nil, targetVersion: versions.downgrade?.description ?? "")
        }
        status.encode(into: &output.bytes)
        reply(id, since: start, arrival: arrival, because: arrival, into: &output)
    }
}
