// V2MemberCommands.swift: etcdctl's v2 commands `member` and `cluster-health`.
//
// The v2 and v3 APIs manage the same membership, but v2 can't add a learner. The output matches etcdctl 3.4.
//
// READ NEXT  V2StoreFiles.swift

internal import Bytes
internal import CommandTree
internal import EventLoop
internal import GoText
internal import HTTP
internal import JSON
internal import Membership

let memberCommands: [Command] = [
    Command(
        group: "member", "Lists and changes the members",
        [
            .v2("list", "Lists the members", example: "member list", run: listMembers),
            .v2(
                "add", taking: "<name> <peerURL>",
                "Adds a member and prints the environment variables to start it with",
                example: "member add m4 http://10.0.0.4:2380", run: addMember),
            .v2(
                "remove", taking: "<memberID>", "Removes a member", example: "member remove 8e9e05c52164694d",
                run: removeMember),
            .v2(
                "update", taking: "<memberID> <peerURLs>", "Changes the peer URLs of a member",
                example: "member update 8e9e05c52164694d http://10.0.0.5:2380", run: updateMember),
        ]),
    .v2(
        "cluster-health", "Asks each member whether it is healthy",
        flags: [Flag("forever", short: "f", "ask every 10 seconds until Ctrl-C")], example: "cluster-health",
        run: checkHealth),
]

struct V2Member {
    let id: String
    /// Empty if the member has never been started.
    let name: String
    let peerURLs: [String]
    let clientURLs: [String]

    init(_ json: JSONValue) {
        id = json.text("id")
        name = json.text("name")
        peerURLs = json.texts("peerURLs")
        clientURLs = json.texts("clientURLs")
    }
}

extension V2Connection {
    fileprivate func members() throws(V2Failure) -> [V2Member] {
        try send(V2ClientRequest("GET", "/v2/members")).accepted()["members"]?.elements?.map(V2Member.init) ?? []
    }
}

// MARK: - member

private func listMembers(_ invocation: Invocation) throws(V2Failure) {
    guard invocation.arguments.isEmpty else { throw .plain("No arguments accepted") }
    let connection = try V2Connection(invocation)
    let members = try connection.members()
    let leader: String
    do throws(V2Failure) {
        leader = try connection.send(V2ClientRequest("GET", "/v2/members/leader")).accepted().text("id")
    } catch { throw .plain("Failed to get leader:  \(error.text)") }
    printLines(
        members.map { member in
            let peers = "peerURLs=" + member.peerURLs.joined(separator: ",")
            let clients = "clientURLs=" + member.clientURLs.joined(separator: ",")
            if member.name.isEmpty { return "\(member.id)[unstarted]: \(peers)" }
            return "\(member.id): name=\(member.name) \(peers) \(clients) isLeader=\(member.id == leader)"
        })
}

private func addMember(_ invocation: Invocation) throws(V2Failure) {
    guard invocation.arguments.count == 2 else { throw .plain("Provide a name and a single member peerURL") }
    let name = invocation.arguments[0]
    let body = try peerURLs([invocation.arguments[1]])
    let connection = try V2Connection(invocation)
    let id = try connection.send(V2ClientRequest("POST", "/v2/members", json: body)).accepted().text("id")
    printLines(["Added member named \(name) with ID \(id) to cluster"])

    // Print the configuration to start the new member with. The cluster won't know its name until it has started, so we
    // fill that in.
    let cluster = try connection.members().flatMap { member in
        member.peerURLs.map { "\(member.id == id ? name : member.name)=\($0)" }
    }
    printLines([
        "", "ETCD_NAME=\(GoText.quoted(name))", "ETCD_INITIAL_CLUSTER=\(GoText.quoted(cluster.joined(separator: ",")))",
        "ETCD_INITIAL_CLUSTER_STATE=\"existing\"",
    ])
}

private func removeMember(_ invocation: Invocation) throws(V2Failure) {
    guard invocation.arguments.count == 1 else { throw .plain("Provide a single member ID") }
    let id = invocation.arguments[0]
    let connection = try V2Connection(invocation)
    let members = try connection.members()
    guard members.contains(where: { $0.id == id }) else {
        let advice = members.filter { $0.name.exact == id.exact }.map {
            "Found a member named \(id); if this is correct, please use its ID, eg:\n\tetcdctl member remove \($0.id)\n\n"
        }
        throw .plain(advice.joined() + "Couldn't find a member in the cluster with an ID of \(id).")
    }
    do throws(V2Failure) {
        let response = try connection.send(V2ClientRequest("DELETE", "/v2/members/\(id)"))
        // 410 means that another client has just removed it.
        if response.status != 410 { try response.accepted() }
    } catch { throw .plain("Received an error trying to remove member \(id): \(error.text)") }
    printLines(["Removed member \(id) from cluster"])
}

private func updateMember(_ invocation: Invocation) throws(V2Failure) {
    guard invocation.arguments.count == 2 else {
        throw .plain(
            "Provide an ID and a list of comma separated peerURL (0xabcd http://example.com,http://example1.com)")
    }
    let id = invocation.arguments[0]
    let body = try peerURLs(invocation.arguments[1].split(separator: ",").map(String.init))
    try V2Connection(invocation).send(V2ClientRequest("PUT", "/v2/members/\(id)", json: body)).accepted()
    printLines(["Updated member with ID \(id) in cluster"])
}

/// Validates the URLs and builds the request body for adding or updating a member.
private func peerURLs(_ urls: [String]) throws(V2Failure) -> JSONValue {
    do { for url in urls { _ = try MemberURL(url) } } catch { throw .plain("\(error)") }
    return JSONValue(fields: ["peerURLs": JSONValue(texts: urls)])
}

// MARK: - cluster-health

private let healthIntervalNanoseconds: UInt64 = 10_000_000_000
/// This is generous because a member takes several seconds to discover that it has lost quorum.
private let healthTimeoutNanoseconds: UInt64 = 15_000_000_000

/// Checks every member and prints a summary, once or until interrupted. V2Commands.swift lists the exit codes.
private func checkHealth(_ invocation: Invocation) throws(V2Failure) {
    let connection = try V2Connection(invocation, syncs: false)
    let members: [V2Member]
    do throws(V2Failure) { members = try connection.members() } catch {
        printLines(["cluster may be unhealthy: failed to list members"])
        throw .labelled(error.text, exitCode: 4)
    }
    if invocation.isOn("forever") { connection.endOnInterrupt() }
    while true {
        var healthy = 0
        for member in members where try isHealthy(member, connection) { healthy += 1 }
        switch healthy {
        case members.count: printLines(["cluster is healthy"])
        case 0: printLines(["cluster is unavailable"])
        default: printLines(["cluster is degraded"])
        }
        guard invocation.isOn("forever") else {
            if healthy == members.count { return }
            throw .labelled("", exitCode: 5)
        }
        printLines(["", "next check after 10 second...", ""])
        connection.loop.deadlines.arm(Deadline { connection.loop.stop() }, after: healthIntervalNanoseconds)
        connection.loop.run()
    }
}

/// Checks a member's health at the first of its URLs that responds, and prints the result.
private func isHealthy(_ member: V2Member, _ connection: V2Connection) throws(V2Failure) -> Bool {
    for url in member.clientURLs {
        var problem = "the response is not JSON"
        switch try connection.fetch(V2ClientRequest("GET", "/health"), from: url, timeout: healthTimeoutNanoseconds) {
        case .failed(let reason, _): problem = "Get \"\(url)/health\": \(reason)"
        case .reply(_, _, let body):
            guard let json = try? JSONValue(parsing: body.view) else { break }
            let isHealthy = json["health"] == .string("true") || json["health"] == .bool(true)
            let word = isHealthy ? "healthy" : "unhealthy"
            printLines(["member \(member.id) is \(word): got \(word) result from \(url)"])
            return isHealthy
        }
        printLines(["failed to check the health of member \(member.id) on \(url): \(problem)"])
    }
    let unreachable = "[\(member.clientURLs.joined(separator: " "))] are all unreachable"
    let reason = member.clientURLs.isEmpty ? "no available published client urls" : unreachable
    printLines(["member \(member.id) is unreachable: \(reason)"])
    return false
}
