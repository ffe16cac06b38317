// ClusterCommands.swift: the `member` and `endpoint` commands, for cluster membership and each member's status.
//
//     member       asks the cluster: all members have the same list
//     endpoint     asks each endpoint: the replies can differ, for example during an election
//
// etcd 3.6 added columns to `endpoint status` and `endpoint hashkv`, some of them in the middle. We only print them if
// every responding endpoint runs 3.6 or later, so a script that counts columns works until its cluster is upgraded.
//
// READ NEXT  MaintenanceCommands.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import Files
internal import GRPC
internal import GoText
internal import Identifiers
internal import JSON
internal import Membership
internal import Protobuf

let clusterCommands =
    [
        Command(
            group: "member", "Membership related commands",
            [
                Command(
                    "add", taking: "<memberName>", "Adds a member into the cluster",
                    flags: [
                        Flag("peer-urls", .text, "comma separated peer URLs for the new member"),
                        Flag("learner", "the new member does not vote until it is promoted"),
                    ], example: "etcdctl member add m4 --learner --peer-urls=http://10.0.0.4:2380", run: addMember
                ).withoutFieldsInGo(),
                Command(
                    "remove", taking: "<memberID>", "Removes a member from the cluster",
                    example: "etcdctl member remove 8e9e05c52164694d", run: removeMember
                ).withoutFieldsInGo(),
                Command(
                    "update", taking: "<memberID>", "Updates a member in the cluster",
                    flags: [Flag("peer-urls", .text, "comma separated peer URLs for the updated member")],
                    example: "etcdctl member update 8e9e05c52164694d --peer-urls=http://10.0.0.1:2380",
                    run: updateMember
                ).withoutFieldsInGo(),
                Command(
                    "promote", taking: "<memberID>", "Promotes a non-voting member in the cluster",
                    example: "etcdctl member promote 8e9e05c52164694d", run: promoteMember
                ).withoutFieldsInGo(),
                Command(
                    "list", "Lists all members in the cluster", flags: [consistencyFlag],
                    formats: OutputFormat.etcdFormats, example: "etcdctl member list -w table", run: listMembers),
            ]),
        Command(
            group: "endpoint", "Endpoint related commands",
            flags: [Flag("cluster", "use all endpoints from the cluster member list")],
            [
                Command(
                    "health", "Checks the healthiness of endpoints specified in `--endpoints` flag",
                    formats: listFormats, example: "etcdctl endpoint health --cluster", run: showHealth),
                Command(
                    "status", "Prints out the status of endpoints specified in `--endpoints` flag",
                    formats: listFormats, example: "etcdctl endpoint status --cluster -w table",
                    details: """
                        The columns are endpoint, ID, version, (storage version), db size, (in use), (percentage not in use),
                        (quota), is leader, is learner, raft term, raft index, raft applied index, errors,
                        (downgrade target version), (downgrade enabled).
                        Those in parentheses are printed only if all endpoints have version 3.6 or later.
                        """, run: showStatus),
                Command(
                    "hashkv", "Prints the KV history hash for each endpoint in --endpoints",
                    flags: [Flag("rev", .integer, "maximum revision to hash (default: all revisions)")],
                    formats: listFormats, example: "etcdctl endpoint hashkv --cluster", run: showHashes),
            ]),
    ] + maintenanceCommands

private let listFormats: [OutputFormat] = [.simple, .fields, .json, .table]

// MARK: - member

private func memberIDArgument(_ invocation: Invocation) throws(CommandFailure) -> MemberID {
    let text = try name(invocation, "member ID is not provided")
    do throws(GoNumberError) { return MemberID(rawValue: try GoValues.unsignedNumber(text, radix: 16)) } catch {
        throw CommandFailure(
            "bad member ID arg (\(error)), expecting ID in Hex", .arguments,
            hint: "`etcdctl member list` shows the IDs.")
    }
}

/// Validates peer URLs locally, since the server's error wouldn't say which URL is invalid or why.
private func validatePeerURLs(_ urls: [String]) throws(CommandFailure) {
    guard !urls.isEmpty else { throw CommandFailure("member peer urls not provided", .arguments) }
    do throws(MemberURLError) { _ = try MemberURL.list(urls) } catch { throw CommandFailure(error.description) }
}

/// Adds a member, and prints the environment variables that it has to be started with.
private func addMember(_ invocation: Invocation) throws(CommandFailure) {
    guard let name = invocation.arguments.first else { throw CommandFailure("member name not provided", .arguments) }
    var urls = invocation.list("peer-urls")
    let others = invocation.arguments.dropFirst()
    if urls.isEmpty, let first = others.first, others.count == 1, first.hasPrefix("http") {
        // Guides for older versions write the URL without the flag.
        invocation.warnThatGoRejects("a peer URL as an argument", instead: "Use --peer-urls=\(first)")
        urls = first.split(separator: ",").map(String.init)
    } else if !others.isEmpty {
        throw CommandFailure("too many arguments", .arguments)
    }
    try validatePeerURLs(urls)
    invocation.warnOfStrayComma(in: "peer-urls")
    let request = MemberAddRequest(peerURLs: urls, isLearner: invocation.isOn("learner"))
    let advice =
        "If a member has failed, remove it first. Otherwise wait until all have been connected for 5 seconds, and try again."
    let connection = try Connection(invocation)

    // etcdctl has said "as learner" since 3.6, so we check the server's version.
    let printsLearnerRole = request.isLearner && (try? connection.call(StatusRequest()))?.hasNewOutput == true
    let reply = try connection.call(request) { $0 == APIError.unhealthy.text ? "\($0)\n\(advice)" : $0 }
    invocation.show(reply, reply.header) { output in
        for member in reply.members { output.fields(of: member) }
    } simple: { output in
        let id = reply.member?.id ?? .none
        let role = printsLearnerRole ? " as learner" : ""
        output.line("Member \(paddedID(id)) added\(role) to cluster \(paddedID(reply.header?.clusterID ?? .none))")
        output.line()

        // The cluster doesn't learn the new member's name until it starts, so we fill that in ourselves.
        let cluster = reply.members.flatMap { member in
            member.peerURLs.map { "\(member.id == id ? name : member.name)=\($0)" }
        }
        output.line("ETCD_NAME=\(GoText.quoted(name))")
        output.line("ETCD_INITIAL_CLUSTER=\(GoText.quoted(cluster.joined(separator: ",")))")
        output.line("ETCD_INITIAL_ADVERTISE_PEER_URLS=\(GoText.quoted(urls.joined(separator: ",")))")
        output.line("ETCD_INITIAL_CLUSTER_STATE=\"existing\"")
    }
}

private func removeMember(_ invocation: Invocation) throws(CommandFailure) {
    let id = try memberIDArgument(invocation)
    let connection = try Connection(invocation)
    do throws(CommandFailure) {
        let reply = try connection.call(MemberRemoveRequest(id: id))
        show(reply, reply.header, "Member \(paddedID(id)) removed from cluster", invocation)
    } catch { throw CommandFailure(error.message, hint: unstartedMemberHint(connection.client) ?? error.hint) }
}

/// Returns a hint if the cluster has lost quorum because a new member was never started. In that state no member can be
/// removed, not even the new one. We can still diagnose it, since a serializable member list needs no quorum.
private func unstartedMemberHint(_ client: EtcdCaller) -> String? {
    let timeoutNanoseconds: UInt64 = 1_000_000_000
    let list = try? client.call(MemberListRequest(linearizable: false), timeout: timeoutNanoseconds)
    let voters = list?.members.filter { !$0.isLearner } ?? []
    let majority = voters.count / 2 + 1

    // A member has no name until it starts and publishes one.
    let unstarted = voters.filter(\.name.isEmpty)
    guard let first = unstarted.first, voters.count - unstarted.count < majority else { return nil }
    return
        "The cluster needs \(majority) of its \(voters.count) members, and \(first.id) was never started. Start it at "
        + "\(first.peerURLs.joined(separator: ",")) with the configuration that `member add` printed.\nIf you cannot, "
        + "start the old member once with --force-new-cluster, which removes all others."
}

private func updateMember(_ invocation: Invocation) throws(CommandFailure) {
    let id = try memberIDArgument(invocation)
    let urls = invocation.list("peer-urls")
    try validatePeerURLs(urls)
    invocation.warnOfStrayComma(in: "peer-urls")
    let reply = try Connection(invocation).call(MemberUpdateRequest(id: id, peerURLs: urls))
    show(reply, reply.header, "Member \(paddedID(id)) updated in cluster", invocation)
}

private func promoteMember(_ invocation: Invocation) throws(CommandFailure) {
    let id = try memberIDArgument(invocation)
    let reply = try Connection(invocation).call(MemberPromoteRequest(id: id))
    show(reply, reply.header, "Member \(paddedID(id)) promoted in cluster", invocation)
}

private func show(_ reply: some WireMessage, _ header: ResponseHeader?, _ text: String, _ invocation: Invocation) {
    invocation.show(reply, header) { $0.line("\(text) \(paddedID(header?.clusterID ?? .none))") }
}

/// Pads a hexadecimal ID to 16 characters with spaces, as the original etcdctl does in these messages.
private func paddedID(_ id: some CustomStringConvertible) -> String {
    String(repeating: " ", count: max(0, 16 - id.description.count)) + id.description
}

private func listMembers(_ invocation: Invocation) throws(CommandFailure) {
    let request = MemberListRequest(linearizable: try !isSerializable(invocation))
    let reply = try Connection(invocation).call(request)
    let titles = ["ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"]
    let rows = reply.members.map { member in
        [
            "\(member.id)", member.name.isEmpty ? "unstarted" : "started", member.name,
            member.peerURLs.joined(separator: ","), member.clientURLs.joined(separator: ","), "\(member.isLearner)",
        ]
    }
    if invocation.format == .json, invocation.isOn("hex") { return OutputBuffer.write { $0.line(hexJSON(reply)) } }
    invocation.show(reply, reply.header) { output in
        for member in reply.members { output.fields(of: member) }
    } simple: {
        $0.rows(titles, rows, invocation)
    }
}

/// With --hex, the original prints the IDs as text and leaves out other fields.
private func hexJSON(_ reply: MemberListResponse) -> String {
    var text = JSONWriter(escaping: .asGo)
    func write(_ urls: [String], to text: inout JSONWriter) {
        if urls.isEmpty { return text.null() }
        text.array { text in for url in urls { text.string(url) } }
    }
    text.object { text in
        text.key("header")
        text.object { text in
            text.key("cluster_id")
            text.string("\(reply.header?.clusterID ?? .none)")
            text.key("member_id")
            text.string("\(reply.header?.memberID ?? .none)")
            text.key("raft_term")
            text.number(reply.header?.raftTerm.rawValue ?? 0)
        }
        text.key("members")
        text.array { text in
            for member in reply.members {
                text.object { text in
                    text.key("ID")
                    text.string("\(member.id)")
                    text.key("name")
                    text.string(member.name)
                    text.key("peerURLs")
                    write(member.peerURLs, to: &text)
                    text.key("clientURLS")
                    write(member.clientURLs, to: &text)
                }
            }
        }
    }
    return text.buffer.slice().lossyText
}

extension OutputBuffer {
    fileprivate mutating func fields(of member: ClusterMember) {
        field("ID", member.id.rawValue)
        field("Name", quoted: member.name)
        for url in member.peerURLs { field("PeerURL", quoted: url) }
        for url in member.clientURLs { field("ClientURL", quoted: url) }
        field("IsLearner", member.isLearner)
        line()
    }

    /// Writes a table, or comma-separated rows if another format was selected.
    mutating func rows(_ titles: [String], _ rows: [[String]], _ invocation: Invocation) {
        if invocation.format == .table { return table(titles, rows) }
        for row in rows { line(row.joined(separator: ", ")) }
    }
}

// MARK: - endpoint

/// One endpoint's response or error, and its latency.
struct EndpointReply<Reply> {
    let endpoint: String
    let result: Result<Reply, GRPCStatus>
    let nanoseconds: UInt64
}

extension Connection {
    /// The endpoints that the user has named, or those of all members.
    func endpoints() throws(CommandFailure) -> [String] {
        guard invocation.isOn("cluster") else {
            invocation.warnOfStrayComma(in: "endpoints")
            if invocation["endpoints"].contains(" ") {
                invocation.warnThatGoRejects("a space in --endpoints here", instead: "Use only commas")
            }
            return client.settings.endpoints
        }
        // Use one member's local list. That works without a quorum, and these commands are used to diagnose quorum
        // loss.
        return try call(MemberListRequest()) {
            "failed to fetch endpoints from etcd cluster member list: \($0)"
        }.members.flatMap(\.clientURLs)
    }

    /// Sends a request to all the endpoints concurrently, and returns their replies in the same order as `endpoints`.
    func callEach<Request: UnaryRequest>(
        _ request: Request, at endpoints: [String], timeout: UInt64? = nil
    ) throws(CommandFailure) -> [EndpointReply<Request.Response>] {
        var clients: [EtcdCaller] = []
        for endpoint in endpoints {
            do throws(ClientSettingsError) { clients.append(try client.only(endpoint)) } catch {
                throw CommandFailure(error.description, .arguments)
            }
        }
        let replies = Inbox<(index: Int, reply: EndpointReply<Request.Response>)>(of: client)
        let startTime = EventLoop.preciseNow
        for (index, endpointClient) in clients.enumerated() {
            endpointClient.call(request, timeout: timeout) {
                let latency = EventLoop.preciseNow - startTime
                replies.put((index, EndpointReply(endpoint: endpoints[index], result: $0, nanoseconds: latency)))
            }
        }
        return clients.map { _ in replies.next() }.sorted { $0.index < $1.index }.map(\.reply)
    }
}

extension GRPCStatus {
    /// The error as `etcdctl` prints it.
    var text: String { CommandFailure(self).message }
}

/// Runs `endpoint health`. An endpoint is healthy if it can serve a linearizable read and reports no alarms.
private func showHealth(_ invocation: Invocation) throws(CommandFailure) {
    // A failed login marks an endpoint as unhealthy instead of ending the command. Without a quorum, all logins fail.
    let connection = try Connection(invocation, loginFailure: nil)
    let endpoints = try connection.endpoints()
    // A linearizable read needs a quorum, so a response proves that the endpoint can reach one.
    let reads = try connection.callEach(RangeRequest(key: "health"), at: endpoints)
    let problems = reads.map { read in
        guard case .failure(let status) = read.result, !status.isFromHealthyMember else { return "" }
        return status.text
    }
    // Only ask the healthy endpoints for alarms. The rest would probably time out again, doubling the wait.
    let reachable = zip(endpoints, problems).filter { _, problem in problem.isEmpty }.map { endpoint, _ in endpoint }
    var alarms = try connection.callEach(AlarmRequest(action: .get), at: reachable)[...]

    // The alarm replies are in endpoint order, so each endpoint without a problem takes the next one.
    let rows = zip(reads, problems).map { read, problem in
        var problem = problem
        if problem.isEmpty, case .success(let reply)? = alarms.popFirst()?.result, !reply.alarms.isEmpty {
            problem = "Active Alarm(s): " + reply.alarms.map { "\($0.alarm.name) " }.joined()
        }
        return EndpointHealth(endpoint: read.endpoint, took: GoText.duration(Int64(read.nanoseconds)), problem: problem)
    }
    writeHealth(rows, invocation)

    let unhealthy = rows.filter { !$0.problem.isEmpty }
    let remedy = reads.lazy.compactMap { read -> String? in
        guard case .failure(let status) = read.result else { return nil }
        return status.remedy
    }.first
    if invocation.format == .simple {
        for row in unhealthy {
            StandardStream.error.write("\(row.endpoint) is unhealthy: failed to commit proposal: \(row.problem)\n")
        }
    }
    if !unhealthy.isEmpty { throw CommandFailure("unhealthy cluster", hint: remedy) }
}

private struct EndpointHealth {
    let endpoint: String
    /// The read's latency, formatted for display.
    let took: String
    /// Empty if the endpoint is healthy.
    let problem: String
}

private func writeHealth(_ rows: [EndpointHealth], _ invocation: Invocation) {
    OutputBuffer.write { output in
        switch invocation.format {
        case .table:
            output.table(
                ["Endpoint", "Health", "Took", "Error"],
                rows.map { [$0.endpoint, "\($0.problem.isEmpty)", $0.took, $0.problem] })
        case .fields:
            for row in rows {
                output.field("Endpoint", quoted: row.endpoint)
                output.field("Health", row.problem.isEmpty)
                output.field("Took", row.took)
                output.field("Error", row.problem)
                output.line()
            }
        case .json:
            output.list(rows) { row, text in
                text.key("endpoint")
                text.string(row.endpoint)
                text.key("health")
                text.bool(row.problem.isEmpty)
                text.key("took")
                text.string(row.took)
                guard !row.problem.isEmpty else { return }
                text.key("error")
                text.string(row.problem)
            }
        case .simple, .protobuf, .yaml:
            for row in rows where row.problem.isEmpty {
                output.line("\(row.endpoint) is healthy: successfully committed proposal: took = \(row.took)")
            }
        }
    }
}

extension OutputBuffer {
    /// A line with a JSON array of objects. `write` writes the fields of one object.
    fileprivate mutating func list<Row>(_ rows: [Row], _ write: (Row, inout JSONWriter) -> Void) {
        var text = JSONWriter(escaping: .asGo)
        text.array { text in for row in rows { text.object { text in write(row, &text) } } }
        line(text.buffer.slice())
    }
}

extension AlarmType {
    var name: String {
        if self == .nospace { return "NOSPACE" }
        return self == .corrupt ? "CORRUPT" : "NONE"
    }
}

/// Prints the errors of the endpoints that did not reply, and returns the other replies.
private func reportFailures<Reply>(
    _ outcomes: [EndpointReply<Reply>], _ subject: String
) -> (successes: [(endpoint: String, reply: Reply)], failure: GRPCStatus?) {
    var successes: [(String, Reply)] = []
    var failure: GRPCStatus?
    for outcome in outcomes {
        switch outcome.result {
        case .success(let reply): successes.append((outcome.endpoint, reply))
        case .failure(let status):
            failure = status
            StandardStream.error.write(
                "Failed to get the \(subject) of endpoint \(outcome.endpoint) (\(status.text))\n")
        }
    }
    return (successes, failure)
}

private func showStatus(_ invocation: Invocation) throws(CommandFailure) {
    let connection = try Connection(invocation)
    let (successes, failure) = reportFailures(
        try connection.callEach(StatusRequest(), at: try connection.endpoints()), "status")
    let hasNewColumns = !successes.isEmpty && successes.allSatisfy(\.reply.hasNewOutput)
    func columns(_ endpoint: String, _ status: StatusResponse) -> [StatusColumn] {
        statusColumns(endpoint, status).filter { hasNewColumns || !$0.addedIn36 }
    }
    OutputBuffer.write { output in
        switch invocation.format {
        case .simple, .table, .protobuf, .yaml:
            let titles = columns("", StatusResponse()).map(\.title)
            output.rows(titles, successes.map { columns($0.endpoint, $0.reply).map(\.cell) }, invocation)
        case .fields:
            for (endpoint, status) in successes { output.fields(of: status, endpoint, hasNewColumns: hasNewColumns) }
        case .json:
            output.list(successes) { row, text in
                text.key("Endpoint")
                text.string(row.endpoint)
                text.key("Status")
                text.raw(json: json(row.reply).lossyText)
            }
        }
    }
    if failure != nil { throw CommandFailure(exitCode: 1) }
}

extension StatusResponse {
    /// Whether this member is recent enough for us to print the lines and columns that etcdctl 3.6 introduced.
    var hasNewOutput: Bool { ClusterVersion(version).map { Release($0).has(.newReplies) } ?? false }
}

private typealias StatusColumn = (title: String, addedIn36: Bool, cell: String)

/// One endpoint's row in `endpoint status`, with the columns of every version.
private func statusColumns(_ endpoint: String, _ status: StatusResponse) -> [StatusColumn] {
    let id = status.header?.memberID ?? .none
    let downgrade = status.downgradeInfo ?? DowngradeInfo()

    // The sizes come from the server, so use wrapping arithmetic rather than crash on absurd values.
    let unusedPercent = status.dbSize > 0 ? 100 &- status.dbSizeInUse &* 100 / status.dbSize : 0
    return [
        ("endpoint", addedIn36: false, endpoint),
        ("ID", addedIn36: false, "\(id)"),
        ("version", addedIn36: false, status.version),
        ("storage version", addedIn36: true, status.storageVersion),
        ("db size", addedIn36: false, GoText.size(status.dbSize)),
        ("in use", addedIn36: true, GoText.size(status.dbSizeInUse)),
        ("percentage not in use", addedIn36: true, "\(unusedPercent)%"),
        ("quota", addedIn36: true, GoText.size(status.dbSizeQuota)),
        ("is leader", addedIn36: false, "\(status.leader == id)"),
        ("is learner", addedIn36: false, "\(status.isLearner)"),
        ("raft term", addedIn36: false, "\(status.raftTerm)"),
        ("raft index", addedIn36: false, "\(status.raftIndex)"),
        ("raft applied index", addedIn36: false, "\(status.raftAppliedIndex)"),
        ("errors", addedIn36: false, status.errors.joined(separator: ", ")),
        ("downgrade target version", addedIn36: true, downgrade.targetVersion),
        ("downgrade enabled", addedIn36: true, "\(downgrade.enabled)"),
    ]
}

extension OutputBuffer {
    fileprivate mutating func fields(of status: StatusResponse, _ endpoint: String, hasNewColumns: Bool) {
        header(status.header)
        field("Version", quoted: status.version)
        if hasNewColumns { field("StorageVersion", quoted: status.storageVersion) }
        field("DBSize", status.dbSize)
        if hasNewColumns {
            field("DBSizeInUse", status.dbSizeInUse)
            field("DBSizeQuota", status.dbSizeQuota)
        }
        field("Leader", status.leader.rawValue)
        field("IsLearner", status.isLearner)
        field("RaftIndex", status.raftIndex)
        field("RaftAppliedIndex", status.raftAppliedIndex)
        field("Errors", "[\(status.errors.joined(separator: " "))]")
        field("Endpoint", quoted: endpoint)
        if hasNewColumns {
            field("DowngradeTargetVersion", quoted: status.downgradeInfo?.targetVersion ?? "")
            field("DowngradeEnabled", status.downgradeInfo?.enabled ?? false)
        }
        line()
    }
}

/// Prints each endpoint's hash of its key-value history, for checking that the members have the same data.
private func showHashes(_ invocation: Invocation) throws(CommandFailure) {
    let connection = try Connection(invocation)
    let request = HashKVRequest(revision: revision("rev", invocation))
    let (successes, failure) = reportFailures(try connection.callEach(request, at: try connection.endpoints()), "hash")
    // Members before 3.6 do not say up to which revision they have hashed.
    let hasNewColumns = !successes.isEmpty && successes.allSatisfy { $0.reply.hashRevision != .zero }
    OutputBuffer.write { output in
        switch invocation.format {
        case .simple, .table, .protobuf, .yaml:
            let rows = successes.map {
                [$0.endpoint, "\($0.reply.hash)"] + (hasNewColumns ? ["\($0.reply.hashRevision)"] : [])
            }
            output.rows(["endpoint", "hash"] + (hasNewColumns ? ["hash revision"] : []), rows, invocation)
        case .fields:
            for (endpoint, reply) in successes {
                output.header(reply.header)
                output.field("Endpoint", quoted: endpoint)
                output.field("Hash", reply.hash)
                if hasNewColumns { output.field("HashRevision", reply.hashRevision) }
                output.line()
            }
        case .json:
            output.list(successes) { row, text in
                text.key("Endpoint")
                text.string(row.endpoint)
                text.key("HashKV")
                text.raw(json: json(row.reply).lossyText)
            }
        }
    }
    if let failure { throw CommandFailure(failure) }
}
