// Grants.swift: a limit for the size of one role or user.
//
// A role is one record of the database, with all of its permissions, and so is a user with the names of its roles. Each
// change writes the whole record again, which cannot be done in slices. A member therefore rejects a grant that would make
// a record larger than `Auth.largestRecord`.
//
// etcd has no such limit, and all members must apply an entry in the same way, so the check comes before the proposal. At
// that time, earlier grants may not be applied yet. Their sizes count, too, or a client could send a thousand at once.
//
// READ NEXT  AlarmCalls.swift
// SHOWN BY   LargeAuthTests

import Auth
import Bytes
import EtcdAPI
import Protobuf
import StateMachine

/// The grants that this member has proposed, and not applied yet.
struct Grants {
    fileprivate var size = 0
    /// An entry can be lost, so `size` counts only until the last of them has timed out.
    fileprivate var until: Int64 = 0

    /// Call this for each entry about users or roles that is applied.
    mutating func noteApplied(_ kind: Command.Kind, byteCount: Int) {
        guard kind == .authRoleGrantPermission || kind == .authUserGrantRole else { return }
        size = max(0, size - Auth.sizeOfGrant(byteCount))
    }
}

extension Member {
    /// Returns the reason why a permission or a role cannot be granted. Otherwise, counts the grant as proposed.
    mutating func admitGrant(_ kind: Command.Kind, _ message: ByteView) throws(WireError) -> APIError? {
        // The requests of other users change nothing, and must not use up the limit.
        if checksUsers, state.auth.rejectionUnlessRoot(identity.caller) != nil { return nil }
        let before =
            kind == .authUserGrantRole
            ? state.auth.size(ofUser: try AuthUserGrantRoleRequest(decoding: message).user)
            : state.auth.size(ofRole: try AuthRoleGrantPermissionRequest(decoding: message).name)
        let added = Auth.sizeOfGrant(message.count)
        if now > grants.until { grants.size = 0 }
        guard before + added <= Auth.largestRecord else { return .requestTooLarge }
        guard before + added + grants.size <= Auth.largestRecord else { return .tooManyRequests }
        grants = Grants(size: grants.size + added, until: now + options.requestMilliseconds)
        return nil
    }
}
