// Users.swift: creating, changing and deleting users.
//
//     request              is rejected if                                             otherwise, it also
//     UserAdd              the name is empty or already exists
//     UserDelete           auth is enabled, and the user is root                      invalidates the user's tokens
//     UserChangePassword   the user does not exist                                    invalidates the user's tokens
//     UserGrantRole        the role does not exist (the role root always does)
//     UserRevokeRole       the user does not have the role; or auth is enabled, and
//                          the user root would lose the role root
//
// UserDelete, UserGrantRole and UserRevokeRole are also rejected if the user does not exist.
//
// PASSWORDS. The member that receives a password hashes it before it writes the entry (Member/Requests/Passwords.swift), so the
// log contains no passwords. The exception is a cluster in which some members run etcd 3.4: they need the password as
// plain text. An entry that one of them has written contains no hash, so each member hashes the password when it
// applies the entry. The members then store different hashes, because each hash contains random bytes.
//
// A user without a password (`no_password`) cannot log in. Its requests need a TLS client certificate whose common name
// is the user's name.
//
// READ NEXT  Roles.swift

package import Bytes
package import EtcdAPI
internal import Protobuf

/// A user in memory.
struct User: AuthRecord {
    let name: ByteSlice
    /// The bcrypt hash, as text.
    var password: ByteSlice
    var options: UserAddOptions?
    /// In ascending order.
    private(set) var roles: [ByteSlice]
    /// Whether the user has the role root.
    private(set) var isRoot: Bool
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

    /// Returns false if the user has this role already.
    mutating func grant(_ role: ByteSlice) -> Bool {
        guard !has(role) else { return false }
        roles.insert(role, at: roles.countLeading { $0 < role })
        isRoot = isRoot || role == Auth.root
        return true
    }

    /// Returns false if the user does not have this role.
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
        tokens.remove(of: name)
        changed(.user(name))
    }

    package mutating func changePassword(_ request: AuthUserChangePasswordRequest) throws(APIError) {
        var user = try user(request.name)
        user.password =
            user.options?.noPassword == true
            ? ByteSlice() : try hash(of: request.password, request.hashedPassword)
        users.insert(user)
        tokens.remove(of: user.name)
        changed(.user(user.name))
    }

    package mutating func grantRole(_ request: AuthUserGrantRoleRequest) throws(APIError) {
        var user = try user(request.user)
        let role = ByteSlice(wire: request.role)
        // The role root needs no record, because it has no permissions to store.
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

    /// The hash from a request. Only requests from etcd 3.4 contain a plain password instead.
    private func hash(of password: String, _ hashed: String) throws(APIError) -> ByteSlice {
        if hashed.isEmpty, !password.isEmpty { return hashPassword(ByteSlice(wire: password)) }
        do throws(Base64.Malformed) { return try Base64.decode(ByteSlice(wire: hashed)) } catch {
            throw .passwordNotAllowed
        }
    }

    // MARK: Logging in

    /// The hash to compare a password with.
    package func password(of name: String) throws(APIError) -> ByteSlice {
        let name = ByteSlice(wire: name)
        guard isEnabled else { throw .authNotEnabled }
        guard let user = users[name.view] else { throw .authenticationFailed }
        if user.options?.noPassword == true { throw .passwordNotAllowed }
        return user.password
    }

    /// Creates a token for a user whose password was correct. Returns an empty text if the server creates signed tokens
    /// instead (Tokens.swift).
    package mutating func logIn(_ request: InternalAuthenticateRequest, at index: UInt64) throws(APIError) -> String {
        let name = ByteSlice(wire: request.name)
        guard isEnabled else { throw .authNotEnabled }
        guard let user = users[name.view], user.options?.noPassword != true else { throw .authenticationFailed }
        if request.simpleToken.isEmpty { return "" }
        let token = "\(request.simpleToken).\(index - 1)"
        tokens.add(ByteSlice(wire: token), for: name)
        return token
    }
}
