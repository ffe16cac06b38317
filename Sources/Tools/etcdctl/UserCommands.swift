// UserCommands.swift: the `auth` and `user` commands, which turn authentication on and off and manage users.
//
// A user logs in with a password or a client certificate, and gets permissions through roles. Most of these commands
// make a single call to etcd's Auth service, so they're implemented directly in the command table.
//
// READ NEXT  RoleCommands.swift

internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import GRPC

let userCommands = [
    Command(
        group: "auth", "Enable or disable authentication",
        [
            Command(
                "enable", "Enables authentication", formats: OutputFormat.etcdFormats,
                example: "etcdctl auth enable --user=root:PASSWORD", run: enable),
            Command(
                "disable", "Disables authentication", formats: OutputFormat.etcdFormats,
                example: "etcdctl auth disable --user=root:PASSWORD"
            ) { (invocation) throws(CommandFailure) in
                try rejectArguments(invocation, "auth disable command does not accept any arguments")
                try Connection(invocation).call(AuthDisableRequest())
                OutputBuffer.write { $0.line("Authentication Disabled") }
            },
            Command(
                "status", "Returns authentication status", formats: [.simple, .json, .protobuf],
                example: "etcdctl auth status"
            ) { (invocation) throws(CommandFailure) in
                try rejectArguments(invocation, "auth status command does not accept any arguments")
                let reply = try Connection(invocation).call(AuthStatusRequest())
                invocation.show(reply, reply.header) {
                    $0.line("Authentication Status: \(reply.enabled)")
                    $0.line("AuthRevision: \(reply.authRevision)")
                }
            },
        ]),
    Command(
        group: "user", "User related commands",
        [
            Command(
                "add", taking: "<user name or user:password>", "Adds a new user",
                flags: [
                    interactiveFlag, Flag("no-password", "create a user without password (CN based auth only)"),
                    Flag("new-user-password", .text, "supply password from the command line flag"),
                ], example: "etcdctl user add alice", run: addUser),
            Command("delete", taking: "<user name>", "Deletes a user", example: "etcdctl user delete alice") {
                (invocation) throws(CommandFailure) in
                let name = try name(invocation, "user delete command requires user name as its argument")
                let reply = try Connection(invocation).call(AuthUserDeleteRequest(name: name))
                invocation.show(reply, reply.header) { $0.line("User \(name) deleted") }
            },
            Command(
                "get", taking: "<user name>", "Gets detailed information of a user",
                flags: [Flag("detail", "show permissions of roles granted to the user")],
                formats: [.simple, .fields, .json, .protobuf], example: "etcdctl user get alice --detail",
                run: getUser),
            Command(
                "list", "Lists all users", formats: [.simple, .json, .protobuf], example: "etcdctl user list"
            ) { (invocation) throws(CommandFailure) in
                try rejectArguments(invocation, "user list command requires no arguments")
                let reply = try Connection(invocation).call(AuthUserListRequest())
                invocation.show(reply, reply.header) { output in for name in reply.users { output.line(name) } }
            },
            Command(
                "passwd", taking: "<user name>", "Changes password of user", flags: [interactiveFlag],
                example: "etcdctl user passwd alice"
            ) { (invocation) throws(CommandFailure) in
                let name = try name(invocation, "user passwd command requires user name as its argument")
                let password = try newPassword(of: name, invocation)
                let reply = try Connection(invocation).call(
                    AuthUserChangePasswordRequest(name: name, password: password))
                invocation.show(reply, reply.header) { $0.line("Password updated") }
            },
            Command(
                "grant-role", taking: "<user name> <role name>", "Grants a role to a user",
                example: "etcdctl user grant-role alice readers"
            ) { (invocation) throws(CommandFailure) in
                let (user, role) = try userAndRole(
                    invocation, "user grant command requires user name and role name as its argument")
                let reply = try Connection(invocation).call(AuthUserGrantRoleRequest(user: user, role: role))
                invocation.show(reply, reply.header) { $0.line("Role \(role) is granted to user \(user)") }
            },
            Command(
                "revoke-role", taking: "<user name> <role name>", "Revokes a role from a user",
                example: "etcdctl user revoke-role alice readers"
            ) { (invocation) throws(CommandFailure) in
                let (user, role) = try userAndRole(
                    invocation, "user revoke-role requires user name and role name as its argument")
                let reply = try Connection(invocation).call(AuthUserRevokeRoleRequest(name: user, role: role))
                invocation.show(reply, reply.header) { $0.line("Role \(role) is revoked from user \(user)") }
            },
        ]), roleCommands,
]

private let interactiveFlag = Flag(
    "interactive", .boolean, initial: "true", "ask for the password twice; otherwise read it from standard input")

/// Returns the command's only argument, or fails with `usage` if there isn't exactly one.
func name(_ invocation: Invocation, _ usage: String) throws(CommandFailure) -> String {
    guard invocation.arguments.count == 1 else { throw CommandFailure(usage, .arguments) }
    return invocation.arguments[0]
}

private func userAndRole(_ invocation: Invocation, _ usage: String) throws(CommandFailure) -> (
    user: String, role: String
) {
    guard invocation.arguments.count == 2 else { throw CommandFailure(usage, .arguments) }
    return (invocation.arguments[0], invocation.arguments[1])
}

/// Enables authentication. The root user must have the root role, so we create and grant that role if necessary.
private func enable(_ invocation: Invocation) throws(CommandFailure) {
    try rejectArguments(invocation, "auth enable command does not accept any arguments")
    let connection = try Connection(invocation)
    let request = AuthEnableRequest()
    do throws(GRPCStatus) { try connection.client.call(request) } catch {
        guard error.apiError == .rootRoleNotGranted else { throw CommandFailure(error) }
        // Ignore a failure here: if the role already exists, we only need to grant it.
        _ = try? connection.call(AuthRoleAddRequest(name: "root"))
        try connection.call(AuthUserGrantRoleRequest(user: "root", role: "root"))
        try connection.call(request)
    }
    OutputBuffer.write { $0.line("Authentication Enabled") }
}

/// Creates a user. The password comes from --new-user-password, a "user:password" argument or standard input, in that
/// order of priority.
private func addUser(_ invocation: Invocation) throws(CommandFailure) {
    let argument = try name(invocation, "user add command requires user name as its argument")
    let parts = argument.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
    guard !parts[0].isEmpty else { throw CommandFailure("empty user name is not allowed", .arguments) }
    var request = AuthUserAddRequest(
        name: parts[0], options: UserAddOptions(noPassword: invocation.isOn("no-password")))
    if invocation.isOn("no-password") {
        // Without a password, a colon is just part of the name.
        request.name = argument
    } else if invocation.isGiven("new-user-password") {
        // The same goes if the password has its own flag. Otherwise, `system:node` would get the password "node".
        request.name = argument
        request.password = try nonEmpty(invocation["new-user-password"], of: argument)
    } else if parts.count == 2 {
        request.password = try nonEmpty(parts[1], of: parts[0])
    } else {
        request.password = try newPassword(of: parts[0], invocation)
    }
    let reply = try Connection(invocation).call(request)
    invocation.show(reply, reply.header) { $0.line("User \(request.name) created") }
}

/// Prompts for a password twice, or reads one line from standard input with --interactive=false.
private func newPassword(of name: String, _ invocation: Invocation) throws(CommandFailure) -> String {
    let isInteractive = invocation.isOn("interactive")
    let input = isInteractive ? try StandardInput.password("Password of \(name): ") : StandardInput.line()
    let password = try nonEmpty(input, of: name)
    if isInteractive, try StandardInput.password("Type password of \(name) again for confirmation: ") != password {
        throw CommandFailure("given passwords are different", .arguments)
    }
    return password
}

/// Rejects an empty password, which usually comes from an unset shell variable. The server would accept it, as Go's
/// does, and then anyone could log in as this user.
private func nonEmpty(_ password: String, of name: String) throws(CommandFailure) -> String {
    guard !password.isEmpty else {
        throw CommandFailure(
            "empty password", .arguments,
            hint: "A user who logs in with a certificate needs none: etcdctl user add \(name) --no-password")
    }
    return password
}

/// Prints a user's roles, and with --detail, each role's permissions.
private func getUser(_ invocation: Invocation) throws(CommandFailure) {
    let name = try name(invocation, "user get command requires user name as its argument")
    if invocation.format == .fields, !invocation.isOn("detail") {
        throw CommandFailure("fields not supported as output format", .unsupported)
    }
    let connection = try Connection(invocation)
    let reply = try connection.call(AuthUserGetRequest(name: name))
    guard invocation.isOn("detail") else {
        return invocation.show(reply, reply.header) {
            $0.line("User: \(name)")
            $0.line("Roles:" + reply.roles.map { " \($0)" }.joined())
        }
    }
    OutputBuffer.write { $0.line("User: \(name)") }
    for role in reply.roles {
        OutputBuffer.write { $0.line() }
        try showRole(role, connection)
    }
}
