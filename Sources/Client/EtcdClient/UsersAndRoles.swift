// UsersAndRoles.swift: the client's calls for managing authentication and access control.
//
// etcd uses role-based access control: a user has roles, and a role has permissions on key ranges. Permissions are only
// enforced once authentication is enabled.
//
// This is the last file of the module.

internal import Bytes
internal import EtcdAPI

extension EtcdClient {
    /// What a role may do with some keys.
    public enum Permission: Hashable, Sendable {
        /// Read and watch them.
        case read(Keys)
        /// Write and delete them.
        case write(Keys)
        /// Read, watch, write and delete them.
        case readAndWrite(Keys)
    }

    /// Enables or disables authentication. Enabling it requires a `root` user with the `root` role.
    public func setAuthentication(enabled: Bool) async throws {
        if enabled {
            try await thread.call(AuthEnableRequest(), writes: true)
        } else {
            try await thread.call(AuthDisableRequest(), writes: true)
        }
    }

    /// Whether clients have to log in.
    public func isAuthenticationEnabled() async throws -> Bool {
        try await thread.call(AuthStatusRequest(), writes: false).enabled
    }

    // MARK: Users

    /// The names of all users.
    public func users() async throws -> [String] { try await thread.call(AuthUserListRequest(), writes: false).users }

    /// Adds a user. One without a password can log in only with a certificate. A password can have up to 72 bytes.
    public func addUser(_ name: String, password: String?) async throws {
        let options = UserAddOptions(noPassword: password == nil)
        try await thread.call(AuthUserAddRequest(name: name, password: password ?? "", options: options), writes: true)
    }

    /// Deletes a user.
    public func deleteUser(_ name: String) async throws {
        try await thread.call(AuthUserDeleteRequest(name: name), writes: true)
    }

    /// Replaces the password of a user. The new one can have up to 72 bytes.
    public func changePassword(of user: String, to password: String) async throws {
        try await thread.call(AuthUserChangePasswordRequest(name: user, password: password), writes: true)
    }

    /// The roles that a user has.
    public func roles(of user: String) async throws -> [String] {
        try await thread.call(AuthUserGetRequest(name: user), writes: false).roles
    }

    /// Gives a role to a user.
    public func grantRole(_ role: String, to user: String) async throws {
        try await thread.call(AuthUserGrantRoleRequest(user: user, role: role), writes: true)
    }

    /// Revokes a role from a user.
    public func revokeRole(_ role: String, from user: String) async throws {
        try await thread.call(AuthUserRevokeRoleRequest(name: user, role: role), writes: true)
    }

    // MARK: Roles

    /// The names of all roles.
    public func roles() async throws -> [String] { try await thread.call(AuthRoleListRequest(), writes: false).roles }

    /// Adds a role without permissions.
    public func addRole(_ name: String) async throws {
        try await thread.call(AuthRoleAddRequest(name: name), writes: true)
    }

    /// Deletes a role, and revokes it from all users.
    public func deleteRole(_ name: String) async throws {
        try await thread.call(AuthRoleDeleteRequest(role: name), writes: true)
    }

    /// The permissions that a role has.
    public func permissions(of role: String) async throws -> [Permission] {
        try await thread.call(AuthRoleGetRequest(role: role), writes: false).perm.map {
            let keys = Keys(start: $0.key, end: $0.rangeEnd)
            if $0.permType == .read { return .read(keys) }
            if $0.permType == .write { return .write(keys) }
            return .readAndWrite(keys)
        }
    }

    /// Gives a permission to a role, in place of an earlier one for exactly the same keys.
    public func grantPermission(_ permission: Permission, to role: String) async throws {
        let granted =
            switch permission {
            case .read(let keys): AuthPermission(permType: .read, key: keys.start, rangeEnd: keys.end)
            case .write(let keys): AuthPermission(permType: .write, key: keys.start, rangeEnd: keys.end)
            case .readAndWrite(let keys): AuthPermission(permType: .readwrite, key: keys.start, rangeEnd: keys.end)
            }
        try await thread.call(AuthRoleGrantPermissionRequest(name: role, perm: granted), writes: true)
    }

    /// Revokes a role's permission for exactly this key range.
    public func revokePermission(for keys: Keys, from role: String) async throws {
        let request = AuthRoleRevokePermissionRequest(role: role, key: keys.start, rangeEnd: keys.end)
        try await thread.call(request, writes: true)
    }
}
