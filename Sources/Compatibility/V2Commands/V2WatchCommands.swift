// V2WatchCommands.swift: etcdctl's v2 commands `watch` and `exec-watch`.
//
// A v2 watch uses long polling: the server holds each request until there's one change to report. The next request asks
// for the index after that change, so the server's history supplies anything that happened in between:
//
//     GET /v2/keys/color?wait=true&waitIndex=0     ...     the change with the index 8
//     GET /v2/keys/color?wait=true&waitIndex=9     ...     the change with the index 12
//
// READ NEXT  V2MemberCommands.swift

internal import CommandTree
internal import Files

private let watchFlags = [
    Flag("after-index", .integer, "start with the first change after this index"),
    Flag("recursive", short: "r", "also watch everything below the key"),
]

let watchCommands: [Command] = [
    .v2(
        "watch", taking: "<key>", "Waits for a key to change and prints it",
        flags: watchFlags + [Flag("forever", short: "f", "continue until Ctrl-C")], example: "watch -f /color",
        isForKeys: true
    ) { (invocation) throws(V2Failure) in
        var watch = try LongPollWatch(invocation)
        while true {
            let event = try watch.next()
            if event.node.isDirectory { continue }
            if invocation.isOn("recursive") { printLines(["[\(event.action)] \(event.node.key)"]) }
            event.print(for: invocation)
            guard invocation.isOn("forever") else { return }
        }
    },
    .v2(
        "exec-watch", taking: "<key> -- <command> [args...]", "Runs a command after each change to a key",
        flags: watchFlags, example: "exec-watch /color -- sh -c 'echo $ETCD_WATCH_VALUE'", isForKeys: true
    ) { (invocation) throws(V2Failure) in
        let command = Array(invocation.arguments.dropFirst().drop { $0 == "--" })
        guard !command.isEmpty else { throw .labelled("key and command to exec required", exitCode: 1) }
        var watch = try LongPollWatch(invocation)
        while true { try run(command, after: watch.next()) }
    },
]

/// Runs `command` for one event and waits for it to exit, so that changes are handled in order.
private func run(_ command: [String], after event: V2Event) throws(V2Failure) {
    guard !event.node.isDirectory else {
        StandardStream.error.write("Ignored dir \(event.node.key) change\n")
        return
    }
    let variables = [
        "ETCD_WATCH_ACTION": event.action, "ETCD_WATCH_MODIFIED_INDEX": "\(event.node.modifiedIndex)",
        "ETCD_WATCH_KEY": event.node.key, "ETCD_WATCH_VALUE": event.node.value,
    ]
    do { _ = ChildProcess.wait(for: try ChildProcess.start(command, adding: variables)) } catch {
        throw .plain("\(error)")
    }
}

/// Polls for the changes to a key, one at a time.
private struct LongPollWatch {
    private let connection: V2Connection
    private let path: String
    private let isRecursive: Bool
    /// The first index that the next request asks for. Zero means "from now on".
    private var index: UInt64

    init(_ invocation: Invocation) throws(V2Failure) {
        path = keyPath(try invocation.key())
        isRecursive = invocation.isOn("recursive")
        let after = invocation.integer("after-index")
        index = after > 0 ? UInt64(after) + 1 : 0
        connection = try V2Connection(invocation)
        connection.endOnInterrupt()
    }

    mutating func next() throws(V2Failure) -> V2Event {
        while true {
            let query = ["wait": "true", "waitIndex": "\(index)", "recursive": "\(isRecursive)"]
            let response = try connection.send(V2ClientRequest("GET", path, query: query))
            // A server that shuts down ends its watches without a change.
            if response.status == 200, response.isEmpty { continue }
            let event = try V2Event(response)
            index = UInt64(clamping: event.node.modifiedIndex) + 1
            return event
        }
    }
}
