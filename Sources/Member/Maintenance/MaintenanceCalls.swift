// MaintenanceCalls.swift: building the MemberList and Status responses.
//
// Both are built from state that's already in memory. For calls that read the whole database file, see ReadKinds.swift.
//
// READ NEXT  Compacting.swift

import Apply
import Backend
import EtcdAPI
import Identifiers
import MVCC
import Membership

extension MemberListResponse {
    /// Lists the cluster's members. As in other membership responses, the header has no revision.
    init(_ shared: borrowing SharedState) {
        self.init(header: shared.header.response(at: .zero), members: shared.state.membership.list)
    }
}

extension StatusResponse {
    /// Reports this member's own status, without consulting its peers.
    init(_ shared: borrowing SharedState) {
        let raft = shared.raft
        let versions = shared.versions
        let quota = shared.options.quotaBytes
        self.init()
        header = shared.responseHeader
        version = versions.announced.text
        dbSize = Int64(shared.state.backend.byteCount)
        dbSizeInUse = Int64(shared.state.backend.usedByteCount)
        leader = raft.leader
        raftIndex = raft.committed
        raftTerm = raft.term
        raftAppliedIndex = shared.applied
        isLearner = shared.isLearner
        if raft.leader == .none { errors = ["\(APIError.noLeader.text)"] }
        errors += shared.state.alarms.active.map(\.text)

        // Older etcd versions don't have the remaining fields, so leave them out if we're announcing one of those.
        guard versions.announced.has(.newReplies) else { return }
        storageVersion = versions.storage?.description ?? ""
        dbSizeQuota = quota == .max ? -1 : Int64(quota)
        downgradeInfo = DowngradeInfo(
            enabled: versions.downgrade != nil, targetVersion: versions.downgrade?.description ?? "")
    }
}
