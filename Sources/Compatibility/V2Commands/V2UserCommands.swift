// V2UserCommands.swift: `user`, `role` and `auth`.
//
// The old API has users and roles of its own, which the new API does not know. A role lists the paths that its users
// may read and write, and a path that ends with `*` stands for all that begin like it. Requests without a password have
// the role `guest`.
//
// This is the last file of the module.

internal import CommandTree
internal import JSON

let userCommands: [Command] = [
    Command(
        group: "user", "Lists and changes users",
        [
            .old("add", taking: "<user>[:password]", "Adds a user", example: "user add alice:secret") {
                (invocation) throws(V2Failure) in
                let (name, password) = try V2Connection.user(invocation.name(of: .user), prompt: "New password: ")
                try Account.user.put(name, ["password": .string(password)], V2Connection(invocation))
                printLines(["User \(name) created"])
            },
            .old("get", taking: "<user>", "Prints the roles of a user", example: "user get alice") {
                (invocation) throws(V2Failure) in
                let user = try Account.user.get(invocation.name(of: .user), V2Connection(invocation))
                let roles = (user["roles"]?.elements ?? []).map { $0.string ?? $0.text("role") }
                // The original prints one more blank for each role.
                let blanks = String(repeating: " ", count: roles.count)
                printLines(["User: \(user.text("user"))", "Roles: \(blanks)\(roles.joined(separator: " "))"])
            },
            Account.user.listCommand, Account.user.removeCommand,
            rolesCommand("grant", "Gives roles to a user"), rolesCommand("revoke", "Takes roles from a user"),
            .old("passwd", taking: "<user>", "Changes the password of a user", example: "user passwd alice") {
                (invocation) throws(V2Failure) in
                let (name, connection) = (try invocation.name(of: .user), try V2Connection(invocation))
                try Account.user.put(name, ["password": .string(V2Connection.password("New password: "))], connection)
                printLines(["Password updated"])
            },
        ]),
    Command(
        group: "role", "Lists and changes roles",
        [
            .old("add", taking: "<role>", "Adds a role", example: "role add painters") {
                (invocation) throws(V2Failure) in
                let (name, connection) = (try invocation.name(of: .role), try V2Connection(invocation))
                guard (try? Account.role.get(name, connection)) == nil else {
                    throw .plain("Role \(name) already exists")
                }
                try Account.role.put(name, ["permissions": permissions(read: [], write: [])], connection)
                printLines(["Role \(name) created"])
            },
            .old("get", taking: "<role>", "Prints the permissions of a role", example: "role get painters") {
                (invocation) throws(V2Failure) in
                let role = try Account.role.get(invocation.name(of: .role), V2Connection(invocation))
                func paths(_ kind: String) -> [String] {
                    role["permissions"]?["kv"]?.texts(kind).map { "\t" + $0 } ?? []
                }
                printLines(["Role: \(role.text("role"))", "KV Read:"] + paths("read") + ["KV Write:"] + paths("write"))
            },
            Account.role.listCommand, Account.role.removeCommand,
            pathCommand("grant", "Allows a role to use a path"), pathCommand("revoke", "Takes a path from a role"),
        ]),
    Command(
        group: "auth", "Turns the checks of permissions on or off",
        [
            switchCommand("enable", "Checks permissions; needs the user root", method: "PUT", result: "Enabled"),
            switchCommand("disable", "Allows everything to everyone", method: "DELETE", result: "Disabled"),
        ]),
]

/// Users and roles are stored in the same way: as JSON below /v2/auth/users and /v2/auth/roles.
private enum Account: String {
    case user, role

    private var directory: String { "/v2/auth/\(self)s" }

    func get(_ name: String, _ connection: V2Connection) throws(V2Failure) -> JSONValue {
        try connection.send(V2Question("GET", "\(directory)/\(name)")).accepted()
    }

    /// Creates or changes it, and returns its new state.
    @discardableResult
    func put(_ name: String, _ fields: [String: JSONValue], _ connection: V2Connection) throws(V2Failure) -> JSONValue {
        let body = JSONValue.object([.init(rawValue, .string(name))] + fields.map { .init($0, $1) })
        return try connection.send(V2Question("PUT", "\(directory)/\(name)", json: body)).accepted()
    }

    var listCommand: Command {
        .old("list", "Lists all \(self)s", example: "\(self) list") { (invocation) throws(V2Failure) in
            guard invocation.arguments.isEmpty else { throw .plain("No arguments accepted") }
            let all = try V2Connection(invocation).send(V2Question("GET", directory)).accepted()
            printLines((all["\(self)s"]?.elements ?? []).map { $0.text(rawValue) })
        }
    }

    var removeCommand: Command {
        .old("remove", taking: "<\(self)>", "Removes a \(self)", example: "\(self) remove NAME") {
            (invocation) throws(V2Failure) in
            let name = try invocation.name(of: self)
            try V2Connection(invocation).send(V2Question("DELETE", "\(directory)/\(name)")).accepted()
            printLines(["\(self == .user ? "User" : "Role") \(name) removed"])
        }
    }
}

extension Invocation {
    fileprivate func name(of account: Account) throws(V2Failure) -> String {
        guard arguments.count == 1 else {
            throw .plain("Please provide a " + (account == .user ? "username" : "role name"))
        }
        return arguments[0]
    }
}

private func rolesCommand(_ verb: String, _ about: String) -> Command {
    .old(
        verb, taking: "<user>", about, flags: [Flag("roles", .list, "the names of the roles")],
        example: "user \(verb) --roles painters alice"
    ) { (invocation) throws(V2Failure) in
        let roles = invocation.list("roles")
        guard !roles.isEmpty else { throw .plain("No roles specified; please use `--roles`") }
        let name = try invocation.name(of: .user)
        try Account.user.put(name, [verb: JSONValue(texts: roles)], V2Connection(invocation))
        printLines(["User \(name) updated"])
    }
}

private func pathCommand(_ verb: String, _ about: String) -> Command {
    let flags = [
        Flag("path", .text, "a key, or the beginning of keys and a *"), Flag("read", "for reading"),
        Flag("write", "for writing"), Flag("readwrite", "for both"), Flag("rw", "the same as --readwrite"),
    ]
    return .old(verb, taking: "<role>", about, flags: flags, example: "role \(verb) --rw --path '/colors/*' painters") {
        (invocation) throws(V2Failure) in
        let (path, canonical) = (invocation["path"], V2Question.canonical(invocation["path"]))
        guard !path.isEmpty else { throw .plain("No path specified; please use `--path`") }
        guard path == canonical else { throw .plain("Not canonical path; please use `--path=\(canonical)`") }
        let kinds = ["read", "write", "readwrite", "rw"].filter(invocation.isOn)
        guard kinds.count == 1 else { throw .plain("Please specify exactly one of --read, --write or --readwrite") }
        let (name, connection) = (try invocation.name(of: .role), try V2Connection(invocation))
        let before = try Account.role.get(name, connection)
        let change = permissions(read: kinds == ["write"] ? [] : [path], write: kinds == ["read"] ? [] : [path])
        let isSame = try Account.role.put(name, [verb: change], connection) == before
        let note = isSame ? "Role unchanged; already " + (verb == "grant" ? "granted" : "revoked") : ""
        printLines([note + "Role \(name) updated"])
    }
}

private func permissions(read: [String], write: [String]) -> JSONValue {
    JSONValue(fields: ["kv": JSONValue(fields: ["read": JSONValue(texts: read), "write": JSONValue(texts: write)])])
}

private func switchCommand(_ name: String, _ about: String, method: String, result: String) -> Command {
    .old(name, about, example: "auth \(name)") { (invocation) throws(V2Failure) in
        guard invocation.arguments.isEmpty else { throw .plain("No arguments accepted") }
        try V2Connection(invocation).send(V2Question(method, "/v2/auth/enable")).accepted()
        printLines(["Authentication \(result)"])
    }
}
