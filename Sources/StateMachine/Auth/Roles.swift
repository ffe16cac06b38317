// Roles.swift: creating, changing and deleting roles.
//
// A role is a named list of permissions, each of which allows READ, WRITE or READWRITE access to a key or key range.
// Granting a permission on the same range again normally replaces the earlier one (see `grant` for the exception).
//
// Requests are checked against each user's cached key ranges rather than against the roles themselves. So whenever a
// role changes, we call `mergeRanges` for the users who have it. Otherwise a revoked permission would keep working.
//
// READ NEXT  Permissions.swift

import Bytes
package import EtcdAPI
internal import Protobuf

/// The in-memory form of a role. `record` is the form stored in the backend.
struct Role: AuthRecord {
    let name: ByteSlice
    /// Sorted by start key.
    private(set) var permissions: [AuthPermission]
    /// The cost of visiting every permission, in work units. It's a running total, used by `costOfChange`.
    private(set) var cost: Int

    init(_ record: AuthRole) {
        name = record.name
        permissions = record.keyPermission
        cost = permissions.reduce(0) { $0 + $1.cost }
    }

    var record: AuthRole { AuthRole(name: name, keyPermission: permissions) }

    /// Adds a permission, or changes the access type of an existing permission on the same range.
    mutating func grant(_ permission: AuthPermission) {
        // Like etcd, we only compare against the first permission with the same start key, which can miss a match. If a
        // role has [a, c) followed by [a, f), granting [a, f) again leaves it with two permissions on that range.
        // We can't fix that without disagreeing with etcd's members, so we only log a warning (Applying.swift).
        let first = permissions.countLeading { $0.key < permission.key }
        if first < permissions.count, permissions[first].hasSameRange(as: permission) {
            permissions[first].permType = permission.permType
        } else {
            permissions.insert(permission, at: permissions.countLeading { $0.key <= permission.key })
            cost += permission.cost
        }
    }

    /// Removes every permission on exactly this range, whatever its access type. Returns false if there were none.
    mutating func revoke(_ range: AuthPermission) -> Bool {
        let before = permissions.count
        permissions.removeAll { $0.hasSameRange(as: range) }
        cost -= (before - permissions.count) * range.cost
        return permissions.count < before
    }
}

extension AuthPermission {
    fileprivate var cost: Int { 1 + (key.count + rangeEnd.count) / 1024 }

    fileprivate func hasSameRange(as other: AuthPermission) -> Bool { key == other.key && rangeEnd == other.rangeEnd }
}

extension Auth {
    package mutating func add(_ request: AuthRoleAddRequest) throws(APIError) {
        let name = ByteSlice(wire: request.name)
        if name.isEmpty { throw .roleEmpty }
        if roles[name.view] != nil { throw .roleExists }
        roles.insert(Role(AuthRole(name: name)))
        changed(.role(name))
    }

    /// Deletes a role and revokes it from all users. The root role can't be deleted while auth is enabled.
    package mutating func delete(_ request: AuthRoleDeleteRequest) throws(APIError) {
        let name = ByteSlice(wire: request.role)
        if isEnabled, name == Self.root { throw .invalidAuthManagement }
        guard roles[name.view] != nil else { throw .roleNotFound }
        roles.remove(name.view)
        changed(.role(name))

        // Users refer to roles by name. If we left the name in their records, they'd inherit the permissions of any
        // role created under that name later. A set's order varies between runs, so sort it to stay deterministic.
        let holders = Set(users.all.filter { $0.has(name) }.map(\.name))
        for holder in holders.sorted() {
            users.update(holder.view) { _ = $0.revoke(name) }
            changed(.user(holder))
        }
        mergeRanges { holders.contains($0.name) }
    }

    package mutating func grantPermission(_ request: AuthRoleGrantPermissionRequest) throws(APIError) {
        guard let permission = request.perm else { throw .permissionNotGiven }
        if !permission.containsKeys { throw .invalidAuthManagement }
        var role = try role(request.name)
        role.grant(permission)
        roles.insert(role)
        changed(.role(role.name))
        mergeRanges { $0.has(role.name) }
    }

    /// Whether the role has a permission on this grant's range with another access type. After the grant, that means it
    /// failed to replace an earlier one (see `Role.grant`).
    package func hasConflictingPermission(_ request: AuthRoleGrantPermissionRequest) -> Bool {
        guard let granted = request.perm, let role = try? role(request.name) else { return false }
        return role.permissions.contains { $0.hasSameRange(as: granted) && $0.permType != granted.permType }
    }

    package mutating func revokePermission(_ request: AuthRoleRevokePermissionRequest) throws(APIError) {
        var role = try role(request.role)
        guard role.revoke(AuthPermission(key: request.key, rangeEnd: request.rangeEnd)) else {
            throw .permissionNotGranted
        }
        roles.insert(role)
        changed(.role(role.name))
        mergeRanges { $0.has(role.name) }
    }

    package func permissions(of request: AuthRoleGetRequest) throws(APIError) -> [AuthPermission] {
        try role(request.role).permissions
    }

    package var roleNames: [String] { roles.all.map { String(wire: $0.name.view) } }

    func role(_ name: String) throws(APIError) -> Role {
        let name = ByteSlice(wire: name)
        guard let role = roles[name.view] else { throw .roleNotFound }
        return role
    }
}
