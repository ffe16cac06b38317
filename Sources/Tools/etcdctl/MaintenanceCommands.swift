// MaintenanceCommands.swift: the commands for alarms, defragmentation, leadership transfer and downgrades.
//
// Alarms and downgrades apply to the whole cluster, so any member can take the request. The other two have to reach a
// particular member: `defrag` calls each endpoint in turn, and `move-leader` looks for the leader among the endpoints.
//
// READ NEXT  SnapshotSave.swift

internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import Files
internal import GRPC
internal import GoText
internal import Identifiers
internal import OfflineData

let maintenanceCommands = [
    Command(
        group: "alarm", "Alarm related commands",
        [
            Command("list", "Lists all alarms", example: "etcdctl alarm list") {
                (invocation) throws(CommandFailure) in
                try rejectArguments(invocation, "alarm list command accepts no arguments")
                show(try Connection(invocation).call(AlarmRequest(action: .get)), invocation)
            }, Command("disarm", "Disarms all alarms", example: "etcdctl alarm disarm", run: disarm),
        ]),
    Command(
        "defrag", "Defragments the storage of the etcd members with given endpoints",
        flags: [Flag("cluster", "use all endpoints from the cluster member list"), Command.dataDirectory],
        formats: OutputFormat.etcdFormats,
        example: "etcdctl defrag --endpoints=10.0.0.1:2379",
        details: """
            Endpoints are defragmented one after another, because a Go etcd 3.7.5 member does not respond to
            other requests while it is defragmenting.
            """,
        run: defragment),
    Command(
        "move-leader", taking: "<transferee-member-id>", "Transfers leadership to another etcd cluster member.",
        example: "etcdctl move-leader 8e9e05c52164694d", run: moveLeader
    ).withoutFieldsInGo(),
    Command(
        group: "downgrade", "Downgrade related commands",
        [
            Command(
                "validate", taking: "<TARGET_VERSION>", "Checks whether the cluster can be downgraded",
                example: "etcdctl downgrade validate 3.6"
            ) { (invocation) throws(CommandFailure) in
                try downgrade(.validate, invocation)
            },
            Command(
                "enable", taking: "<TARGET_VERSION>", "Starts a downgrade", example: "etcdctl downgrade enable 3.6"
            ) { (invocation) throws(CommandFailure) in
                try downgrade(.enable, invocation)
            },
            Command("cancel", "Cancels a downgrade", example: "etcdctl downgrade cancel") {
                (invocation) throws(CommandFailure) in
                try downgrade(.cancel, invocation)
            },
        ].map { $0.withoutFieldsInGo() }),
]

private func show(_ reply: AlarmResponse, _ invocation: Invocation) {
    invocation.show(reply, reply.header) { output in
        for alarm in reply.alarms {
            output.field("MemberID", alarm.memberID.rawValue)
            output.field("AlarmType", alarm.alarm.name)
            output.line()
        }
    } simple: { output in
        for alarm in reply.alarms { output.line("memberID:\(alarm.memberID.rawValue) alarm:\(alarm.alarm.name) ") }
    }
}

/// Fails with the message `problem` if the command was given any positional arguments.
func rejectArguments(_ invocation: Invocation, _ problem: String) throws(CommandFailure) {
    if !invocation.arguments.isEmpty { throw CommandFailure(problem, .arguments) }
}

/// Deactivates every active alarm, and prints the ones it cleared.
private func disarm(_ invocation: Invocation) throws(CommandFailure) {
    try rejectArguments(invocation, "alarm disarm command accepts no arguments")
    let connection = try Connection(invocation)
    var disarmed = AlarmResponse()
    for alarm in try connection.call(AlarmRequest(action: .get)).alarms {
        let request = AlarmRequest(action: .deactivate, memberID: alarm.memberID, alarm: alarm.alarm)
        disarmed.alarms += try connection.call(request).alarms
    }
    show(disarmed, invocation)
}

/// Defragments each endpoint in turn, continuing after failures. With --data-dir, it works offline on the files
/// instead.
private func defragment(_ invocation: Invocation) throws(CommandFailure) {
    // Go's etcdctl ignores an argument, so `defrag HOST` defragments the default endpoint instead of that host.
    if let argument = invocation.arguments.first {
        throw CommandFailure(
            "defrag command accepts no arguments", .arguments,
            hint: "Nothing was defragmented. To choose a member: etcdctl defrag --endpoints=\(argument)")
    }
    if !invocation["data-dir"].isEmpty {
        Command.warn(of: "etcdctl defrag --data-dir", removedIn: "3.6", use: "etcdutl defrag --data-dir")
        return try Command.defragmentFiles(invocation)
    }
    let connection = try Connection(invocation)
    var hasFailed = false
    for endpoint in try connection.endpoints() {
        let reply = try connection.callEach(DefragmentRequest(), at: [endpoint], timeout: longTimeout(invocation))[0]
        switch reply.result {
        case .success:
            // etcdctl has printed the duration since 3.6, so we check the member's version to decide whether to show
            // it.
            let status = try? connection.callEach(StatusRequest(), at: [endpoint])[0].result.get()
            let showsDuration = status?.hasNewOutput == true
            let took = showsDuration ? ". took \(GoText.duration(Int64(reply.nanoseconds)))" : ""
            OutputBuffer.write { $0.line("Finished defragmenting etcd member[\(endpoint)]\(took)") }
        case .failure(let status):
            hasFailed = true
            StandardStream.error.write("Failed to defragment etcd member[\(endpoint)] (\(status.text))\n")
        }
    }
    if hasFailed { throw CommandFailure(exitCode: 1) }
}

/// Finds the endpoint that reports itself as the leader, and asks it to transfer leadership.
private func moveLeader(_ invocation: Invocation) throws(CommandFailure) {
    guard invocation.arguments.count == 1 else {
        throw CommandFailure("move-leader command needs 1 argument", .arguments)
    }
    let target: MemberID
    do throws(GoNumberError) {
        target = MemberID(rawValue: try GoValues.unsignedNumber(invocation.arguments[0], radix: 16))
    } catch { throw CommandFailure(error.description, .arguments) }
    let connection = try Connection(invocation)
    let endpoints = connection.client.settings.endpoints
    var failure: GRPCStatus?
    for status in try connection.callEach(StatusRequest(), at: endpoints) {
        if case .failure(let error) = status.result { failure = error }
        guard case .success(let reply) = status.result, let id = reply.header?.memberID, reply.leader == id else {
            continue
        }
        switch try connection.callEach(MoveLeaderRequest(targetID: target), at: [status.endpoint])[0].result {
        case .success(let reply):
            return invocation.show(reply, reply.header) { $0.line("Leadership transferred from \(id) to \(target)") }
        case .failure(let failure): throw CommandFailure(failure)
        }
    }
    // An endpoint that failed to respond may be the leader, so report its error first.
    if let failure { throw CommandFailure(failure) }
    throw CommandFailure(
        "no leader endpoint given at [\(endpoints.joined(separator: " "))]", .arguments,
        hint: "Only the leader can do this. `etcdctl endpoint status --cluster` shows its endpoint.")
}

/// Runs a `downgrade` subcommand. All but `cancel` take the target version as their argument.
private func downgrade(
    _ action: DowngradeRequest.DowngradeAction, _ invocation: Invocation
) throws(CommandFailure) {
    let name = invocation.command?.name ?? ""
    guard invocation.arguments.count == (action == .cancel ? 0 : 1) else {
        let problem = invocation.arguments.isEmpty ? "TARGET_VERSION not provided" : "too many arguments"
        throw CommandFailure(problem, .arguments)
    }
    let request = DowngradeRequest(action: action, version: invocation.arguments.first ?? "")
    let reply = try Connection(invocation).call(request)
    invocation.show(reply, reply.header) { $0.line("Downgrade \(name) success, cluster version \(reply.version)") }
}
