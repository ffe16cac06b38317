// StateMachine.swift: the replicated state, and the function that applies a committed log entry to it.
//
// Start at `apply`, which checks an entry's command and has `execute` pass it to the part of the state that it's about.
//
// To add a command, handle it in `execute`, add it to `isSupported`, and declare its RPC in EtcdAPI's `.proto` files.
//
// RULES    StateMachine-1  an entry is applied to the database exactly once.
//          StateMachine-2  a rejected command changes nothing, and every member rejects it.
//          StateMachine-3  a member that can't apply a command stops. Skipping it would make its data diverge.
// READ NEXT  Command.swift

package import Auth
package import Backend
import BoltFile
package import Bytes
package import EtcdAPI
import Identifiers
package import MVCC
package import Membership
import Protobuf
import RaftMessages

/// The replicated state: everything that is the same on all members of a cluster.
package struct StateMachine: ~Copyable {
    /// The database that all the modules share. The state machine's owner commits its batches and writes them to disk.
    package var backend: Backend
    /// The key-value store. Other modules may only read it, or advance a compaction that a command has started.
    package var store: Store
    /// The member list and the cluster version.
    package internal(set) var membership: Membership
    /// The active alarms, which cause some commands to be rejected (AlarmRules.swift).
    package internal(set) var alarms: Alarms
    /// Users, roles and permissions. Other modules may only change the tokens and, after a restore, `hashPassword`.
    package var auth: Auth
    /// The leases and the keys attached to them.
    package internal(set) var leases: Leases

    /// The result of a command.
    package enum Outcome {
        /// The command was applied. A put, delete or transaction carries a result that its response can be built from
        /// (MVCC/Responses/OperationResult.swift), except for a read-only transaction, which is left to the member
        /// whose client is waiting. Any other command has appended its response, if it has one, to the buffer.
        case applied(OperationResult? = nil)
        /// The command failed without changing anything. Every member gets the same error.
        case rejected(APIError)
        /// The entry was skipped because the database already contains its changes.
        case repeated
    }

    /// Applies the command in the next committed entry. It's safe to replay entries after a restart. A bad request is
    /// returned as `.rejected`, whereas a thrown error means this member must stop.
    ///
    /// Determinism has two exceptions, both inherited from etcd: the election timeout sets the minimum lease TTL, and
    /// `--max-learners` limits the number of learners. All members should use the same values. Outside this function, a
    /// member also deletes history that a compaction has already hidden, and repairs its database at startup.
    package mutating func apply(
        _ command: Command, header: HeaderFields, into bytes: inout ByteBuffer
    ) throws(StopReason) -> Outcome {
        // Skip entries the database already has. It reaches the disk up to 100 ms after the WAL, so a restarted member
        // has to replay its log. Raft replays from the last snapshot, but the database is often further along. With a
        // snapshot at entry 100 and the database at 140, applying 101 to 140 again would create revisions that no other
        // member has. Membership is the exception: it's restored from the snapshot, so it needs the replay, unless we
        // had to load it from the database too (StoredMembership.swift).
        let isNew = command.index > backend.applied.index
        guard isNew || command.kind.needsReplay else { return .repeated }
        if command.kind == .memberChange, command.index <= membership.loadedAt { return .repeated }

        // Check alarms and permissions, then execute. Being committed only fixes a command's position in the log. It
        // can still fail here, and since every member has the same state at this index, it then fails everywhere.
        let outcome: Outcome
        if let error = try rejection(of: command) {
            outcome = .rejected(error)
        } else {
            outcome = try execute(command, isNew, header, into: &bytes)
        }

        // Advance the applied index, even for a rejected command. It goes into the same batch as the command's changes,
        // so a crash keeps both or neither. That's how an entry is applied exactly once (StateMachine-1).
        if isNew { backend.setApplied(command.index, term: command.term) }
        return outcome
    }

    /// Decodes the request and hands it to the module responsible. `isNew` is false if the database already has it.
    private mutating func execute(
        _ command: Command, _ isNew: Bool, _ header: HeaderFields, into bytes: inout ByteBuffer
    ) throws(StopReason) -> Outcome {
        switch command.kind {
        case .put:
            // The put continues in MVCC/PutAndDelete.swift.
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

            // A read-only transaction changes nothing, so it's left to the member whose client wants the answer.
            guard RequestCheck.hasWrite(txn) else { break }
            return try writing { (state) throws(StoreError) in
                try state.store.txn(txn, in: &state.backend, hasLease: { state.leases.contains($0) })
            }
        case .compaction:
            let compaction = try command.request(CompactionRequest.self)

            // This only makes the old revisions unreadable. Each member deletes them later, at its own pace.
            return try writing { (state) throws(StoreError) in
                try state.store.compact(at: compaction.revision, in: &state.backend, header: header, into: &bytes)
                return nil
            }
        case .leaseGrant: return try grantLease(try command.request(LeaseGrantRequest.self), header, into: &bytes)
        case .leaseRevoke: return try revokeLease(try command.request(LeaseRevokeRequest.self).id, header, into: &bytes)
        case .leaseCheckpoint:
            // A checkpoint records how much time leases have left. From cluster version 3.6 on, every member persists
            // it, regardless of its own flags.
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

            // Save Raft's list of voters and learners too, unless this is a replay and the stored one may be newer.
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

        // Before 3.1, etcd put range requests in the log. They change nothing, and nobody is waiting for them.
        case .nothing, .range: break
        case .authenticate, .authStatus, .authUserGet, .authUserList, .authRoleGet, .authRoleList:
            return try applyAuthQuery(command, header.response(at: store.revision), into: &bytes)
        case let kind where kind.isAuth: return try applyAuthChange(command, header, into: &bytes)
        default: throw command.unsupported
        }
        return .applied()
    }

    /// Runs a write against the key-value store, then updates which keys are attached to which leases.
    mutating func writing(
        _ body: (inout StateMachine) throws(StoreError) -> OperationResult?
    ) throws(StopReason) -> Outcome {
        do throws(StoreError) {
            let result = try body(&self)
            if store.affectsLeases { attachChangedKeys() }
            return .applied(result)
        } catch {
            // A rejection, such as a missing lease, happens on every member, and the store raises it before changing
            // anything, so there's nothing to roll back. Any other error means we couldn't apply a write that other
            // members may have applied, so this member has to stop rather than diverge (StateMachine-3).
            switch error {
            case .rejected(let rejection): return .rejected(rejection)
            case .impossibleKey: throw StopReason(error.description)
            case .file, .corrupt, .paused: throw StopReason("the database cannot be read or changed: \(error)")
            }
        }
    }

    /// Encodes the response to a successful membership change.
    private func reply(to effect: MembershipEffect, _ header: HeaderFields, into bytes: inout ByteBuffer) {
        let header = header.response(at: .zero)
        if case .added(let id) = effect {
            MemberAddResponse(header: header, member: membership[id]?.message, members: membership.list)
                .encode(into: &bytes)
        } else {
            // The remove, update and promote responses have the same fields, so one type can encode all three.
            MemberRemoveResponse(header: header, members: membership.list).encode(into: &bytes)
        }
    }

    /// Applies a change to the in-memory membership and, if the entry is new, saves it to the database.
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

        // A replay only brings memory up to date. The database already has this change and possibly later ones, so
        // saving it again could overwrite newer data.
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
    /// Whether this server can apply this kind of command. Never propose one it can't, or every member will stop.
    package var isSupported: Bool {
        switch self {
        case .nothing, .range, .put, .deleteRange, .txn, .compaction, .alarm: true
        case .leaseGrant, .leaseRevoke, .leaseCheckpoint: true
        case .memberChange, .v2, .clusterVersionSet, .clusterMemberAttrSet, .downgradeInfoSet: true
        default: isAuth
        }
    }

    /// Whether this is an auth command. Their field numbers all fall within one range.
    package var isAuth: Bool { (Self.authEnable.rawValue...Self.authRoleRevokePermission.rawValue).contains(rawValue) }

    /// Whether the command must be replayed after a restart even if the database already has it. The in-memory
    /// membership is restored from the last snapshot, so it needs every change since. Replaying a no-op is harmless.
    fileprivate var needsReplay: Bool {
        switch self {
        case .nothing, .memberChange, .v2, .clusterVersionSet, .clusterMemberAttrSet, .downgradeInfoSet: true
        default: false
        }
    }
}
