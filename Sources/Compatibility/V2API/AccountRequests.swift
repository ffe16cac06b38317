// AccountRequests.swift: the requests to /v2/auth, as functions of the accounts.
//
//     /v2/auth/enable         GET, PUT, DELETE      is auth enabled? Enable it; disable it
//     /v2/auth/users          GET
//     /v2/auth/users/NAME     GET, PUT, DELETE      PUT creates a user, sets its password, or grants and revokes roles
//     /v2/auth/roles          GET
//     /v2/auth/roles/NAME     GET, PUT, DELETE      PUT creates a role, or grants and revokes paths
//
// READ NEXT  ClusterReports.swift

package import Bytes
internal import JSON

package struct AccountRequest: Sendable {
    enum Subject: Equatable {
        case enable, users, roles
        case user(ByteSlice)
        case role(ByteSlice)
    }

    let method: String
    let subject: Subject
    private let json: JSONValue?
    /// The hash of `password`, which the caller computes.
    package var passwordHash = ""

    /// `names` is the path after /v2/auth.
    package init(method: String, names: [ByteSlice], body: ByteSlice) throws(V2Response) {
        switch (names.first?.lossyText, names.count) {
        case ("enable", 1): subject = .enable
        case ("users", 1): subject = .users
        case ("roles", 1): subject = .roles
        case ("users", 2): subject = .user(names[1])
        case ("roles", 2): subject = .role(names[1])
        case ("users", _), ("roles", _): throw V2Response(400, message: "Invalid path")
        default: throw V2Response(404, text: "404 page not found\n")
        }
        let methods = subject == .users || subject == .roles ? ["GET"] : ["GET", "PUT", "DELETE"]
        guard methods.contains(method) else { throw V2Response(allowing: methods) }
        self.method = method
        json = try? JSONValue(parsing: body.view)
    }

    package var writes: Bool { method != "GET" }
    /// The list of users repeats the paths of their roles, so it can be far longer than the stored accounts.
    package var listsUsers: Bool { subject == .users }
    package var needsRoot: Bool { writes || subject != .enable }

    /// The new password of a user; empty for other requests.
    package var password: String {
        guard method == "PUT", case .user = subject else { return "" }
        return (try? json?.text("password")) ?? ""
    }

    /// The body, which must name the same user or role as the URL.
    fileprivate func body(of kind: String, _ name: ByteSlice) throws(V2Response) -> JSONValue {
        guard let json else { throw .invalidJSON }
        guard try json.text(kind.lowercased()).exact == name else {
            throw V2Response(400, message: "\(kind) JSON name does not match the name in the URL")
        }
        return json
    }
}

private func refusal(_ status: Int, _ text: String) -> V2Response { V2Response(status, message: "auth: " + text) }

extension Accounts {
    /// If the request `writes` and this does not throw, the caller stores the accounts before it sends the response.
    package mutating func execute(_ request: AccountRequest) throws(V2Response) -> V2Response {
        switch (request.method, request.subject) {
        case ("GET", _): return try show(request.subject)
        case ("PUT", .user(let name)): return try putUser(request.body(of: "User", name), hash: request.passwordHash)
        case ("PUT", .role(let name)): return try putRole(name, request.body(of: "Role", name))
        case (_, .user(let name)):
            if isEnabled, name == "root" { throw refusal(403, "Cannot delete root user while auth is enabled.") }
            guard users.removeValue(forKey: name) != nil else {
                throw refusal(404, "User \(name.lossyText) does not exist")
            }
        case (_, .role(let name)):
            try checkIsNotRoot(name)
            guard roles.removeValue(forKey: name) != nil else {
                throw refusal(404, "Role \(name.lossyText) doesn't exist.")
            }
        default: try setEnabled(request.method == "PUT")
        }
        return V2Response(200)
    }

    private mutating func setEnabled(_ wanted: Bool) throws(V2Response) {
        guard wanted != isEnabled else { throw refusal(409, wanted ? "already enabled" : "already disabled") }
        if wanted {
            guard users["root"] != nil else { throw refusal(409, "No root user available, please create one") }
            // Guests may do everything until the operator revokes it.
            if roles["guest"] == nil { roles["guest"] = .all }
        }
        isEnabled = wanted
    }

    // MARK: Reading

    private func show(_ subject: AccountRequest.Subject) throws(V2Response) -> V2Response {
        switch subject {
        case .enable: return V2Response(200, body: ByteSlice(utf8: "{\"enabled\":\(isEnabled)}\n"))
        case .users: return userList
        case .roles:
            return V2Response { $0.list("roles", roles.sorted { $0.key < $1.key }) { $0.role($1.key, $1.value) } }
        case .user(let name):
            let user = try user(name)
            for name in user.roles ?? [] { _ = try role(name) }
            return V2Response { write(&$0, user) }
        case .role(let name):
            let permissions = try role(name)
            return V2Response { $0.role(name, permissions) }
        }
    }

    package var userList: V2Response {
        V2Response { $0.list("users", users.values.sorted { $0.name < $1.name }, write) }
    }

    private func write(_ json: inout JSONWriter, _ user: User) {
        json.field("user", user.name)
        let known = (user.roles ?? []).compactMap { name in roles[name].map { (name, $0) } }
        if !known.isEmpty { json.list("roles", known) { $0.role($1.0, $1.1) } }
    }

    private func user(_ name: ByteSlice) throws(V2Response) -> User {
        guard let user = users[name] else { throw refusal(404, "User \(name.lossyText) does not exist.") }
        return user
    }

    private func role(_ name: ByteSlice) throws(V2Response) -> Permissions {
        guard let role = roles[name] else { throw refusal(404, "Role \(name.lossyText) does not exist.") }
        return role
    }

    // MARK: Users

    private mutating func putUser(_ json: JSONValue, hash: String) throws(V2Response) -> V2Response {
        var user = try User(json)
        user.password = hash
        let (granted, revoked) = (try json.texts("grant") ?? [], try json.texts("revoke") ?? [])
        let (changesRoles, hasRoles) = (!granted.isEmpty || !revoked.isEmpty, user.roles?.isEmpty == false)
        if changesRoles, hasRoles { throw V2Response(400, message: "User JSON contains both roles and grant/revoke") }
        let isNew = !changesRoles && (hasRoles || users[user.name] == nil)
        if isNew {
            if hash.isEmpty { throw refusal(400, "Cannot create user \(user.name.lossyText) with an empty password") }
            if users[user.name] != nil { throw refusal(409, "User \(user.name.lossyText) already exists.") }
        } else {
            user = try updated(user, granting: granted, revoking: revoked)
        }
        if user.name == "root", !user.isRoot { user.roles = (user.roles ?? []) + ["root"] }
        users[user.name] = user
        return V2Response(isNew && !hasRoles ? 201 : 200) {
            $0.field("user", user.name)
            $0.field("roles", texts: user.roles)
        }
    }

    private func updated(_ given: User, granting: [ByteSlice], revoking: [ByteSlice]) throws(V2Response) -> User {
        let old = try user(given.name)
        var roles = Set(old.roles ?? [])
        for role in granting where !roles.insert(role).inserted {
            throw refusal(409, "Granting duplicate role \(role.lossyText) for user \(old.name.lossyText)")
        }
        for role in revoking where roles.remove(role) == nil {
            throw refusal(409, "Revoking ungranted role \(role.lossyText) for user \(old.name.lossyText)")
        }
        let new = User(
            name: old.name, password: given.password.isEmpty ? old.password : given.password, roles: roles.sorted())
        guard new != old else { throw refusal(400, "User not updated. Use grant/revoke/password to update the user.") }
        return new
    }

    // MARK: Roles

    private func checkIsNotRoot(_ role: ByteSlice) throws(V2Response) {
        if role == "root" { throw refusal(403, "Cannot modify role root: is root role.") }
    }

    private mutating func putRole(_ name: ByteSlice, _ json: JSONValue) throws(V2Response) -> V2Response {
        var new = try Permissions(json.field("permissions"))
        let (granted, revoked) = (try Permissions(json.field("grant")), try Permissions(json.field("revoke")))
        let isNew = granted.isEmpty && revoked.isEmpty
        guard isNew || new.isEmpty else {
            throw V2Response(400, message: "Role JSON contains both permissions and grant/revoke")
        }
        try checkIsNotRoot(name)
        if isNew {
            if roles[name] != nil { throw refusal(409, "Role \(name.lossyText) already exists.") }
        } else {
            let old = try role(name)
            new.read = try paths(old.read, "read", granting: granted.read, revoking: revoked.read)
            new.write = try paths(old.write, "write", granting: granted.write, revoking: revoked.write)
            guard new != old else { throw refusal(400, "Role not updated. Use grant/revoke to update the role.") }
        }
        roles[name] = new
        return V2Response(isNew ? 201 : 200) { $0.role(name, new) }
    }

    private func paths(_ old: [ByteSlice]?, _ kind: String, granting: [ByteSlice]?, revoking: [ByteSlice]?)
        throws(V2Response)
        -> [ByteSlice]
    {
        var paths = Set(old ?? [])
        for path in granting ?? [] where !paths.insert(path).inserted {
            throw refusal(409, "Granting duplicate \(kind) permission \(path.lossyText)")
        }
        return paths.subtracting(revoking ?? []).sorted()
    }
}
