// RoleCommands.swift: the `role` commands, which manage roles and their permissions.
//
// A role is a named set of permissions, each granting read or write access to a key range. Users get access by being
// granted roles (UserCommands.swift). In the API, a range that ends at a single zero byte has no upper bound.
//
// This is the last file of the module.

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller

let roleCommands = Command(
    group: "role", "Role related commands",
    [
        Command("add", taking: "<role name>", "Adds a new role", example: "etcdctl role add readers") {
            (invocation) throws(CommandFailure) in
            let role = try name(invocation, "role add command requires role name as its argument")
            let reply = try Connection(invocation).call(AuthRoleAddRequest(name: role))
            invocation.show(reply, reply.header) { $0.line("Role \(role) created") }
        },
        Command("delete", taking: "<role name>", "Deletes a role", example: "etcdctl role delete readers") {
            (invocation) throws(CommandFailure) in
            let role = try name(invocation, "role delete command requires role name as its argument")
            let reply = try Connection(invocation).call(AuthRoleDeleteRequest(role: role))
            invocation.show(reply, reply.header) { $0.line("Role \(role) deleted") }
        },
        Command(
            "get", taking: "<role name>", "Gets detailed information of a role", example: "etcdctl role get readers"
        ) { (invocation) throws(CommandFailure) in
            let role = try name(invocation, "role get command requires role name as its argument")
            try showRole(role, try Connection(invocation))
        },
        Command("list", "Lists all roles", example: "etcdctl role list") { (invocation) throws(CommandFailure) in
            try rejectArguments(invocation, "role list command requires no arguments")
            let reply = try Connection(invocation).call(AuthRoleListRequest())
            invocation.show(reply, reply.header) { output in
                output.line("\"Roles\" :" + reply.roles.map { " \"\($0)\"" }.joined())
            } simple: { output in
                for role in reply.roles { output.line(role) }
            }
        },
        Command(
            "grant-permission", taking: "<role name> <read|write|readwrite> <key> [endkey]", "Grants a key to a role",
            flags: rangeFlags("grant a permission for"),
            example: "etcdctl role grant-permission readers read /config/ --prefix",
            run: grant),
        Command(
            "revoke-permission", taking: "<role name> <key> [endkey]", "Revokes a key from a role",
            flags: rangeFlags("revoke a permission for"),
            example: "etcdctl role revoke-permission readers /config/ --prefix", run: revoke),
    ])

/// Parses the key range whose start key is the argument at `index`. An empty end means a single key.
private func permissionRange(
    _ invocation: Invocation, from index: Int
) throws(CommandFailure) -> (key: ByteSlice, end: ByteSlice) {
    let key = invocation.bytes(index)
    let hasEnd = invocation.arguments.count > index + 1
    if invocation.isOn("prefix"), invocation.isOn("from-key") {
        invocation.warnThatGoRejects("--prefix together with --from-key", instead: "We use only --prefix")
    }
    for flag in ["prefix", "from-key"] where invocation.isOn(flag) {
        guard !hasEnd else { throw CommandFailure("unexpected endkey argument with --\(flag) flag", .arguments) }
        return flag == "prefix" ? prefixRange(key) : openEndedRange(from: key)
    }
    return (key, hasEnd ? invocation.bytes(index + 1) : [])
}

/// Runs `role grant-permission`, whose arguments are the role, the permission type, the key and an optional range end.
private func grant(_ invocation: Invocation) throws(CommandFailure) {
    guard (3...4).contains(invocation.arguments.count) else {
        throw CommandFailure(
            "role grant command requires role name, permission type, and key [endkey] as its argument", .arguments)
    }
    let kinds: [String: AuthPermission.Kind] = ["read": .read, "write": .write, "readwrite": .readwrite]
    guard let kind = kinds[invocation.arguments[1].lowercased()] else {
        throw CommandFailure("invalid permission type: \(invocation.arguments[1])", .arguments)
    }
    let (key, end) = try permissionRange(invocation, from: 2)
    let role = invocation.arguments[0]
    let reply = try Connection(invocation).call(
        AuthRoleGrantPermissionRequest(name: role, perm: AuthPermission(permType: kind, key: key, rangeEnd: end)))
    invocation.show(reply, reply.header) { $0.line("Role \(role) updated") }
}

/// Runs `role revoke-permission`, whose arguments are the role, the key and an optional range end.
private func revoke(_ invocation: Invocation) throws(CommandFailure) {
    guard (2...3).contains(invocation.arguments.count) else {
        throw CommandFailure(
            "role revoke-permission command requires role name and key [endkey] as its argument", .arguments)
    }
    let (key, end) = try permissionRange(invocation, from: 1)
    let role = invocation.arguments[0]
    let request = AuthRoleRevokePermissionRequest(role: role, key: key, rangeEnd: end)
    let reply = try Connection(invocation).call(request)
    invocation.show(reply, reply.header) {
        // Print the key as the user typed it, since the request may have replaced an empty key with a zero byte.
        let typedKey = invocation.bytes(1)
        let revoked = end.isEmpty ? "key \(typedKey.lossyText)" : "range \(interval(typedKey, end))"
        $0.line("Permission of \(revoked) is revoked from role \(role)")
    }
}

/// Formats a key range as `[a, b)` or `[a, <open ended>`, like the original etcdctl.
private func interval(_ key: ByteSlice, _ end: ByteSlice) -> String {
    "[\(key.lossyText), " + (end == [0] ? "<open ended>" : "\(end.lossyText))")
}

/// Fetches and prints a role's permissions. The simple format lists a read-write permission under both headings.
func showRole(_ role: String, _ connection: Connection) throws(CommandFailure) {
    let reply = try connection.call(AuthRoleGetRequest(role: role))
    connection.invocation.show(reply, reply.header) { output in
        for permission in reply.perm {
            output.field("PermType", " \(permission.permType)".uppercased())
            output.field("Key", quoted: permission.key)
            output.field("RangeEnd", quoted: permission.rangeEnd)
        }
    } simple: { output in
        output.line("Role \(role)")
        for (title, excludedKind) in [("KV Read:", AuthPermission.Kind.write), ("KV Write:", .read)] {
            output.line(title)
            for permission in reply.perm where permission.permType != excludedKind {
                let key = permission.key
                let end = permission.rangeEnd

                // etcd only stores ranges, so we recognize a prefix by its range end.
                let isPrefix = !key.isEmpty && !end.isEmpty && prefixRange(key).end == end
                output.line(
                    "\t" + (end.isEmpty ? key.lossyText : interval(key, end))
                        + (isPrefix ? " (prefix \(key.lossyText))" : ""))
            }
        }
    }
}
