// LeaseCommands.swift: the `lease` commands, which grant, renew, inspect and revoke leases.
//
// A lease has a time to live (TTL). Unless a client renews it in time, it expires and etcd deletes the keys attached to
// it. The original etcdctl has its own JSON layout for most lease responses, so we write those by hand with `showFlat`.
//
// READ NEXT  LockCommands.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import GRPC
internal import GoText
internal import Identifiers
internal import JSON

let leaseCommands = [
    Command(
        group: "lease", "Lease related commands",
        [
            Command(
                "grant", taking: "<ttl>", "Creates leases", example: "etcdctl lease grant 60",
                details: "The lease expires after <ttl> seconds, unless `lease keep-alive` renews it.", run: grant),
            Command(
                "revoke", taking: "<leaseID>", "Revokes leases", example: "etcdctl lease revoke 32695410dcc0ca06",
                run: revoke),
            Command(
                "timetolive", taking: "<leaseID>", "Get lease information",
                flags: [Flag("keys", "get keys attached to this lease")],
                example: "etcdctl lease timetolive 32695410dcc0ca06 --keys", run: timeToLive),
            Command("list", "List all active leases", example: "etcdctl lease list", run: list),
            Command(
                "keep-alive", taking: "<leaseID>", "Keeps leases alive (renew)",
                flags: [Flag("once", "renew the lease once, and then exit")],
                example: "etcdctl lease keep-alive 32695410dcc0ca06", run: keepAlive),
        ])
]

/// Parses the command's only argument as a lease ID, or fails with `usage` if there isn't exactly one.
private func leaseArgument(_ invocation: Invocation, _ usage: String) throws(CommandFailure) -> LeaseID {
    guard invocation.arguments.count == 1 else { throw CommandFailure(usage, .arguments) }
    return try lease(invocation.arguments[0], "bad lease ID arg")
}

private func grant(_ invocation: Invocation) throws(CommandFailure) {
    guard invocation.arguments.count == 1 else {
        throw CommandFailure("lease grant command needs TTL argument", .arguments)
    }
    let ttl: Int64
    do throws(GoNumberError) { ttl = try GoValues.number(invocation.arguments[0]) } catch {
        throw CommandFailure("bad TTL (\(error))", .arguments)
    }
    let reply = try Connection(invocation).call(LeaseGrantRequest(ttl: ttl)) { "failed to grant lease (\($0))" }
    invocation.showFlat(reply.header) { json in
        json.key("ID")
        json.number(reply.id.rawValue)
        json.key("TTL")
        json.number(reply.ttl)
        json.key("Error")
        json.string(reply.error)
    } fields: { output in
        output.field("ID", reply.id.rawValue)
        output.field("TTL", reply.ttl)
    } simple: {
        $0.line("lease \(reply.id.padded) granted with TTL(\(reply.ttl)s)")
    }
}

private func revoke(_ invocation: Invocation) throws(CommandFailure) {
    let id = try leaseArgument(invocation, "lease revoke command needs 1 argument")
    let reply = try Connection(invocation).call(LeaseRevokeRequest(id: id)) { "failed to revoke lease (\($0))" }
    invocation.show(reply, reply.header) { $0.line("lease \(id.padded) revoked") }
}

/// Prints a lease's granted and remaining TTL, and with --keys, the keys attached to it.
private func timeToLive(_ invocation: Invocation) throws(CommandFailure) {
    let id = try leaseArgument(invocation, "lease timetolive command needs lease ID as argument")
    let hasKeys = invocation.isOn("keys")
    let reply = try Connection(invocation).call(
        LeaseTimeToLiveRequest(id: id, keys: hasKeys), failingAs: .connection)
    invocation.showFlat(reply.header) { json in
        for (name, value) in [("id", id.rawValue), ("ttl", reply.ttl), ("granted-ttl", reply.grantedTTL)] {
            json.key(text: name)
            json.number(value)
        }
        json.key("keys")
        if reply.keys.isEmpty { return json.null() }
        json.array { json in for key in reply.keys { json.string(Base64.encode(key.view)) } }
    } fields: { output in
        output.field("ID", id.rawValue)
        output.field("TTL", reply.ttl)
        output.field("GrantedTTL", reply.grantedTTL)
        for key in reply.keys { output.field("Key", quoted: key) }
    } simple: { output in
        // The server reports a TTL of -1 for a lease that doesn't exist.
        if reply.ttl == -1, reply.grantedTTL == 0 { return output.line("lease \(id.padded) already expired") }
        output.bytes.append("lease \(id.padded) granted with TTL(\(reply.grantedTTL)s), remaining(\(reply.ttl)s)")
        if hasKeys {
            output.bytes.append(", attached keys([")
            for (number, key) in reply.keys.enumerated() {
                if number > 0 { output.bytes.append(" ") }
                output.bytes.append(key)
            }
            output.bytes.append("])")
        }
        output.line()
    }
}

private func list(_ invocation: Invocation) throws(CommandFailure) {
    let reply = try Connection(invocation).call(LeaseLeasesRequest(), failingAs: .connection)
    invocation.showFlat(reply.header) { json in
        json.key("leases")
        json.array { json in
            for lease in reply.leases {
                json.object { json in
                    json.key("id")
                    json.number(lease.id.rawValue)
                }
            }
        }
    } fields: { output in
        for lease in reply.leases { output.field("ID", lease.id.rawValue) }
    } simple: { output in
        output.line("found \(reply.leases.count) leases")
        for lease in reply.leases { output.line(lease.id.padded) }
    }
}

/// Renews a lease and prints each renewal, until the lease is gone. With --once, it stops after the first renewal.
private func keepAlive(_ invocation: Invocation) throws(CommandFailure) {
    let id = try leaseArgument(invocation, "lease keep-alive command needs lease ID as argument")
    let client = try Connection(invocation).client
    let replies = Inbox<Result<LeaseKeepAliveResponse, GRPCStatus>>(of: client)
    client.keepAlive(id) { replies.put($0) }
    while true {
        switch replies.next() {
        case .success(let reply):
            invocation.showFlat(reply.header) { json in
                json.key("ID")
                json.number(reply.id.rawValue)
                json.key("TTL")
                json.number(reply.ttl)
            } fields: { output in
                output.field("ID", reply.id.rawValue)
                output.field("TTL", reply.ttl)
            } simple: {
                $0.line("lease \(reply.id.padded) keepalived with TTL(\(reply.ttl))")
            }
            if invocation.isOn("once") { return }
        case .failure(let status):
            if invocation.isOn("once") { throw CommandFailure(status, .connection) }

            // Losing the lease is the normal way for this command to end. Anything else is an error.
            guard status.apiError == .leaseNotFound || status == .leaseNotRenewed else { throw CommandFailure(status) }
            if invocation.format == .simple { OutputBuffer.write { $0.line("lease \(id.padded) expired or revoked.") } }
            return
        }
    }
}
