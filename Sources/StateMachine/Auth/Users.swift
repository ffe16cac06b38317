// Users.swift: creating, changing and deleting users, and logging them in.
//
//     request              rejected if                                                side effect
//     UserAdd              the name is empty or already taken
//     UserDelete           auth is enabled and the user is root                       invalidates their simple tokens
//     UserChangePassword   the user doesn't exist                                     invalidates their simple tokens
//     UserGrantRole        the role doesn't exist (root can always be granted)
//     UserRevokeRole       the user doesn't have the role, or auth is enabled and
//                          the root user would lose the root role
//
// UserDelete, UserGrantRole and UserRevokeRole are also rejected if the user doesn't exist.
//
// To keep passwords out of the Raft log, the member that receives one hashes it before proposing the entry
// (Member/Requests/Passwords.swift). The exception is a cluster with members running etcd 3.4, which need the password
// in plain text.
//
// A user created with `no_password` can't log in. They authenticate with a TLS client certificate instead, whose common
// name (CN) must be their user name.
//
// READ NEXT  Roles.swift

package import Bytes
package import EtcdAPI
internal import Protobuf

/// The in-memory form of a user. `record` is the form stored in the backend.
struct User: AuthRecord {
    let name: ByteSlice
    /// The password's bcrypt hash, in text form. Empty for a user who has no password.
    var password: ByteSlice
    var options: UserAddOptions?
    /// The names of the user's roles, sorted for binary search.
    private(set) var roles: [ByteSlice]
    /// Whether the user has the root role. Any user can be granted it, not just the one named root.
    private(set) var isRoot: Bool
    /// The cached key ranges this user can access (Permissions.swift). They must be rebuilt whenever the user's roles,
    /// or those roles' permissions, change.
    var ranges = UserRanges()

    init(_ record: AuthUser) {
        name = record.name
        password = record.password
        options = record.options
        roles = record.roles.map { ByteSlice(wire: $0) }.sorted()
        isRoot = roles.contains(Auth.root)
    }

    var record: AuthUser {
        AuthUser(name: name, password: password, roles: roles.map { String(wire: $0.view) }, options: options)
    }

    func has(_ role: ByteSlice) -> Bool {
        let position = roles.countLeading { $0 < role }
        return position < roles.count && roles[position] == role
    }

    /// Adds a role. Returns false if the user already has it.
    mutating func grant(_ role: ByteSlice) -> Bool {
        guard !has(role) else { return false }
        roles.insert(role, at: roles.countLeading { $0 < role })
        isRoot = isRoot || role == Auth.root
        return true
    }

    /// Removes a role. Returns false if the user doesn't have it.
    mutating func revoke(_ role: ByteSlice) -> Bool {
        guard has(role) else { return false }
        roles.remove(at: roles.countLeading { $0 < role })
        if role == Auth.root { isRoot = false }
        return true
    }
}

extension Auth {
    package mutating func add(_ request: AuthUserAddRequest) throws(APIError) {
        let name = ByteSlice(wire: request.name)
        if name.isEmpty { throw .userEmpty }
        if users[name.view] != nil { throw .userExists }
        let options = request.options ?? UserAddOptions()
        let password =
            options.noPassword ? ByteSlice() : try hash(of: request.password, request.hashedPassword)
        users.insert(User(AuthUser(name: name, password: password, options: options)))
        changed(.user(name))
    }

    package mutating func delete(_ request: AuthUserDeleteRequest) throws(APIError) {
        let name = ByteSlice(wire: request.name)
        if isEnabled, name == Self.root { throw .invalidAuthManagement }
        guard users[name.view] != nil else { throw .userNotFound }
        users.remove(name.view)

        // Tokens refer to users by name, so a leftover token would work for any future user with the same name.
        tokens.remove(of: name)
        changed(.user(name))
    }

    package mutating func changePassword(_ request: AuthUserChangePasswordRequest) throws(APIError) {
        var user = try user(request.name)
        user.password =
            user.options?.noPassword == true
            ? ByteSlice() : try hash(of: request.password, request.hashedPassword)
        users.insert(user)

        // Invalidate the simple tokens issued for the old password. Signed tokens can't be revoked. The new auth
        // revision stops them from reading or writing keys, but they can still pass `rejectionUnlessRoot`.
        tokens.remove(of: user.name)
        changed(.user(user.name))
    }

    package mutating func grantRole(_ request: AuthUserGrantRoleRequest) throws(APIError) {
        var user = try user(request.user)
        let role = ByteSlice(wire: request.role)

        // The root role can be granted without being created first, since it doesn't rely on stored permissions.
        if role != Self.root, roles[role.view] == nil { throw .roleNotFound }
        guard user.grant(role) else { return }
        user.ranges = ranges(of: user.roles)
        users.insert(user)
        changed(.user(user.name))
    }

    package mutating func revokeRole(_ request: AuthUserRevokeRoleRequest) throws(APIError) {
        let role = ByteSlice(wire: request.role)
        if isEnabled, role == Self.root, ByteSlice(wire: request.name) == Self.root { throw .invalidAuthManagement }
        var user = try user(request.name)
        guard user.revoke(role) else { throw .roleNotGranted }
        user.ranges = ranges(of: user.roles)
        users.insert(user)
        changed(.user(user.name))
    }

    /// The names of the user's roles.
    package func roles(of request: AuthUserGetRequest) throws(APIError) -> [String] {
        try user(request.name).record.roles
    }

    package var userNames: [String] { users.all.map { String(wire: $0.name.view) } }

    func user(_ name: String) throws(APIError) -> User {
        let name = ByteSlice(wire: name)
        guard let user = users[name.view] else { throw .userNotFound }
        return user
    }

    /// Returns the hash to store, given a request's plain-text password and Base64-encoded hash.
    private func hash(of password: String, _ hashed: String) throws(APIError) -> ByteSlice {
        // An entry proposed by etcd 3.4 carries only the plain text, so each member has to hash it while applying the
        // entry. bcrypt uses a random salt, so the members store different hashes, but they all match the same
        // password.
        if hashed.isEmpty, !password.isEmpty { return hashPassword(ByteSlice(wire: password)) }
        do throws(Base64.Malformed) { return try Base64.decode(ByteSlice(wire: hashed)) } catch {
            throw .passwordNotAllowed
        }
    }

    // MARK: Logging in

    /// Returns the stored hash to check a login attempt against.
    package func password(of name: String) throws(APIError) -> ByteSlice {
        let name = ByteSlice(wire: name)
        guard isEnabled else { throw .authNotEnabled }
        guard let user = users[name.view] else { throw .authenticationFailed }
        if user.options?.noPassword == true { throw .passwordNotAllowed }
        return user.password
    }

    /// Applies the login entry at `index` and returns the user's new simple token (Tokens.swift), or an empty string if
    /// the server issues signed tokens instead.
    package mutating func logIn(_ request: InternalAuthenticateRequest, at index: UInt64) throws(APIError) -> String {
        // The member that proposed this entry has already verified the password. Since then, though, auth may have been
        // disabled or the user deleted, so check those again.
        let name = ByteSlice(wire: request.name)
        guard isEnabled else { throw .authNotEnabled }
        guard let user = users[name.view], user.options?.noPassword != true else { throw .authenticationFailed }
        if request.simpleToken.isEmpty { return "" }

        // Every member must build exactly the same token, which is why the random part comes from the entry. They also
        // have to agree on the suffix, the index just before this entry. Old etcd releases such as 3.5.1 use the
        // entry's own index, so their tokens only work on members that do the same.
        let token = "\(request.simpleToken).\(index - 1)"
        tokens.add(ByteSlice(wire: token), for: name)
        return token
    }
}
