// StateMachine.swift: how all members of a cluster get the same data. START HERE.
//
// Raft gives every member the same entries in the same order. Each entry contains one command, and only `apply` changes
// what clients can read. (Outside of it, a member deletes history that a compaction has hidden, and repairs its own
// database at a start.) The result of `apply` depends only on the command and on the data: not on a clock, a setting or
// a waiting client. This keeps all members equal. (Two exceptions come from etcd, so all members should have the same
// values: the shortest TTL of a lease follows from the election timeout, and `--max-learners` limits the learners.)
//
//                command             applied by             result
//     entry 41   put a               `Store`                revision 7
//     entry 42   (no data)           -                      nothing changes; a new leader begins with such an entry
//     entry 43   add member 3        `Membership`           the list of members; then Raft changes its configuration
//     entry 44   put b, lease 9      `Store`                rejected: there is no lease 9, on any member
//     entry 45   (unknown command)   -                      this member stops
//
// The modules for keys (MVCC), leases (Leases), members (Membership), alarms (Alarms) and users (Auth) do not use each
// other. Each can restore its state and apply its own requests.
//
// The changed pages of the database reach the disk up to 100 ms after the log, in BATCHES that contain the changes of
// many entries. After a crash, `apply` recognises the entries that the database already contains.
//
// TO ADD A COMMAND, apply it in `execute`, add it to `isSupported`, and describe its call in EtcdAPI's `.proto` files.
//
// RULES    StateMachine-1  an entry changes the database once.
//          StateMachine-2  a rejected command changes nothing, and is rejected on every member.
//          StateMachine-3  a member that cannot apply a command stops. If it skipped the entry, its data would differ.
// IN ETCD    server/etcdserver/apply: the applier. The index of the last applied entry is the `consistent index`.
// READ NEXT  Command.swift

package import Alarms
package import Auth
package import Backend
import BoltFile
package import Bytes
package import EtcdAPI
import Identifiers
package import Leases
package import MVCC
package import Membership
import Protobuf
import RaftMessages

/// The replicated state: everything that is the same on all members of a cluster.
package struct StateMachine: ~Copyable {
    /// The database file, which all modules share. The owner of this value commits its batches and writes them to disk.
    package var backend: Backend
    /// The keys. Outside this module, only read them, or run the slices of a compaction that a command has begun.
    package var store: Store
    /// The members of the cluster and its version.
    package internal(set) var membership: Membership
    /// While any of them is active, some commands are rejected.
    package internal(set) var alarms: Alarms
    /// The users and their permissions. Outside this module, change only the tokens and, at the start, `hashPassword`.
    package var auth: Auth
    /// The leases, and the keys that are attached to them.
    package internal(set) var leases: Leases

    /// The result of a command.
    package enum Outcome {
        /// The command was applied. One that can change keys has a result, from which its response can be written
        /// (MVCC/Responses/OperationResult.swift). A transaction without writes is left to the member whose client
        /// waits for it. The response to any other command was appended to the buffer.
        case applied(OperationResult? = nil)
        /// The command is not possible. Every member rejects it in the same way.
        case rejected(APIError)
        /// The database already contains the command's result.
        case repeated
    }

    /// Applies the next entry's command. Throws when this member must stop.
    ///
    /// No entry is applied twice (StateMachine-1). After a crash, the database contains the entries up to its last
    /// complete batch. The member reads its log from the last snapshot on, because earlier entries may be deleted. Raft
    /// returns all committed entries after the snapshot, although the database already contains the changes of some. To
    /// recognise these, each batch also stores the index of its last entry:
    ///
    ///     index <= backend.applied.index    already in the database: only state that is kept in memory is updated
    ///     index >  backend.applied.index    apply the entry, then `setApplied(index)`; no batch ends between the two
    package mutating func apply(
        _ command: Command, header: HeaderFields, into bytes: inout ByteBuffer
    ) throws(StopReason) -> Outcome {
        let isNew = command.index > backend.applied.index
        guard isNew || command.kind.isKeptInMemory else { return .repeated }
        let outcome: Outcome
        if let error = try rejection(of: command) {
            outcome = .rejected(error)
        } else {
            outcome = try execute(command, isNew, header, into: &bytes)
        }
        if isNew { backend.setApplied(command.index, term: command.term) }
        return outcome
    }

    private mutating func execute(
        _ command: Command, _ isNew: Bool, _ header: HeaderFields, into bytes: inout ByteBuffer
    ) throws(StopReason) -> Outcome {
        switch command.kind {
        case .put:
            let put = try command.view(PutRequest.View.self)
            return try writing { (state) throws(StoreError) in
                try state.store.put(put, in: &state.backend, hasLease: { state.leases.contains($0) })
            }
        case .deleteRange:
            let deletion = try command.view(DeleteRangeRequest.View.self)
            return try writing { (state) throws(StoreError) in try state.store.deleteRange(deletion, in: &state.backend)
            }
        case .txn:
            let txn = try command.view(TxnRequest.View.self)
            guard RequestCheck.hasWrite(txn) else { break }
            return try writing { (state) throws(StoreError) in
                try state.store.txn(txn, in: &state.backend, hasLease: { state.leases.contains($0) })
            }
        case .compaction:
            let compaction = try command.request(CompactionRequest.self)
            return try writing { (state) throws(StoreError) in
                try state.store.compact(at: compaction.revision, in: &state.backend, header: header, into: &bytes)
                return nil
            }
        case .leaseGrant: return try grantLease(try command.request(LeaseGrantRequest.self), header, into: &bytes)
        case .leaseRevoke: return try revokeLease(try command.request(LeaseRevokeRequest.self).id, header, into: &bytes)
        case .leaseCheckpoint:
            let request = try command.request(LeaseCheckpointRequest.self)
            let isStored = clusterHas(.checkpoints)
            try onDatabase { () throws(BoltError) in try leases.apply(request, to: &backend, isStored: isStored) }
        case .alarm:
            let request = try command.request(AlarmRequest.self)
            let selected = try onDatabase { () throws(BoltError) in try alarms.apply(request, to: &backend) }
            AlarmResponse(header: header.response(at: store.revision), alarms: selected).encode(into: &bytes)
        case .memberChange:
            var effect: MembershipEffect?
            let outcome = try changeMembers(command, isNew) {
                (members, change: ConfChange) throws(MembershipError) in
                effect = try members.apply(change, at: command.index).get()
            }
            if isNew { backend.setConfState(membership.confState) }
            if let effect { reply(to: effect, header, into: &bytes) }
            return outcome
        case .v2:
            return try changeMembers(command, isNew) {
                (members, request: V2Request) throws(MembershipError) in try members.apply(request)
            }
        case .clusterMemberAttrSet:
            return try changeMembers(command, isNew) {
                (members, request: ClusterMemberAttrSetRequest) throws(MembershipError) in try members.apply(request)
            }
        case .clusterVersionSet:
            return try changeMembers(command, isNew) {
                (members, request: ClusterVersionSetRequest) throws(MembershipError) in try members.apply(request)
            }
        case .downgradeInfoSet:
            membership.downgradeResponse(header.response(at: store.revision)).encode(into: &bytes)
            return try changeMembers(command, isNew) {
                (members, request: DowngradeInfoSetRequest) throws(MembershipError) in members.apply(request)
            }
        // etcd before 3.1 wrote reads into the log. They change nothing, and no request waits for them.
        case .nothing, .range: break
        case .authenticate, .authStatus, .authUserGet, .authUserList, .authRoleGet, .authRoleList:
            return try readUsers(command, header.response(at: store.revision), into: &bytes)
        case let kind where kind.isAuth: return try changeUsers(command, header, into: &bytes)
        default: throw command.unsupported
        }
        return .applied()
    }

    /// Runs a change of keys, and then attaches the keys to their leases. The store rejects a request before it changes
    /// anything.
    mutating func writing(
        _ body: (inout StateMachine) throws(StoreError) -> OperationResult?
    ) throws(StopReason) -> Outcome {
        do throws(StoreError) {
            let result = try body(&self)
            if store.concernsLeases { attachChangedKeys() }
            return .applied(result)
        } catch {
            switch error {
            case .rejected(let rejection): return .rejected(rejection)
            case .impossibleKey: throw StopReason(error.description)
            case .file, .corrupt, .paused: throw StopReason("the database cannot be read or changed: \(error)")
            }
        }
    }

    private func reply(to effect: MembershipEffect, _ header: HeaderFields, into bytes: inout ByteBuffer) {
        let header = header.response(at: .zero)
        if case .added(let id) = effect {
            MemberAddResponse(header: header, member: membership[id]?.message, members: membership.list)
                .encode(into: &bytes)
        } else {
            // The responses to the other changes have the same fields.
            MemberRemoveResponse(header: header, members: membership.list).encode(into: &bytes)
        }
    }

    /// Changes the members in memory. If the entry is new, also changes them in the database.
    private mutating func changeMembers<Request: WireMessage>(
        _ command: Command, _ isNew: Bool, _ body: (inout Membership, Request) throws(MembershipError) -> Void
    ) throws(StopReason) -> Outcome {
        let request = try command.request(Request.self)
        do throws(MembershipError) {
            try body(&membership, request)
        } catch {
            guard let rejection = error.rejection else { throw StopReason(error.description) }
            return .rejected(rejection)
        }
        guard isNew else {
            membership.forgetUnsaved()
            return .applied()
        }
        try onDatabase { () throws(BoltError) in try membership.save(to: &backend) }
        return .applied()
    }
}

extension Command {
    var unsupported: StopReason { .unsupported("the command \(kind)", in: "entry \(index) of the log") }
}

extension Command.Kind {
    /// Whether this program can apply such commands. Others must not be proposed: every member would stop.
    package var isSupported: Bool {
        switch self {
        case .nothing, .range, .put, .deleteRange, .txn, .compaction, .alarm: true
        case .leaseGrant, .leaseRevoke, .leaseCheckpoint: true
        case .memberChange, .v2, .clusterVersionSet, .clusterMemberAttrSet, .downgradeInfoSet: true
        default: isAuth
        }
    }

    /// Whether the command is about users or roles.
    package var isAuth: Bool { (Self.authEnable.rawValue...Self.authRoleRevokePermission.rawValue).contains(rawValue) }

    /// Whether the command is applied again after a restart, although the database already contains its result. After a
    /// restart, the list of members in memory is that of the last snapshot, so it needs all later changes again. (An
    /// entry without data changes nothing, so applying it again is harmless.)
    fileprivate var isKeptInMemory: Bool {
        switch self {
        case .nothing, .memberChange, .v2, .clusterVersionSet, .clusterMemberAttrSet, .downgradeInfoSet: true
        default: false
        }
    }
}
