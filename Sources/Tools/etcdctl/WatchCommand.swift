// WatchCommand.swift: `watch`, which prints changes to keys as they happen and can run a program for each one.
//
//     etcdctl watch color                                     one key
//     etcdctl watch /services/ --prefix -- make reload        runs the program after each event
//     etcdctl watch -i                                        reads commands: watch color, progress
//
// Watch responses and keyboard input go into one queue, an `Inbox`, and are handled in order. A slow program delays
// later events, but none are lost.
//
// READ NEXT  HistoryCommands.swift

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

let watchCommand = Command(
    "watch", taking: "[key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
    "Watches events stream on keys or prefixes",
    flags: [
        Flag("prefix", "watch on a prefix if prefix is set"), Flag("rev", .integer, "revision to start watching"),
        Flag("prev-kv", "get the previous key-value pair before the event happens"),
        Flag("progress-notify", "get periodic watch progress notification from server"),
        Flag("interactive", short: "i", "interactive mode"),
    ], example: "etcdctl watch color",
    details: """
        The command after -- runs once for each event. It finds the event in the variables ETCD_WATCH_KEY, ETCD_WATCH_VALUE,
        ETCD_WATCH_EVENT_TYPE and ETCD_WATCH_REVISION.
        """
) { (invocation) throws(CommandFailure) in
    let range = invocation.isOn("interactive") ? nil : try WatchedRange(invocation)
    try WatchSession(try Connection(invocation)).run(range)
}

/// What to watch, and the program to run for each event.
private struct WatchedRange {
    let request: WatchCreateRequest
    let program: [String]

    init(_ invocation: Invocation) throws(CommandFailure) {
        // The arguments before "--" are the key and range end, and the ones after it are the program.
        let programStart = invocation.separator ?? invocation.arguments.count
        var keys = Array(invocation.arguments[..<programStart])
        program = Array(invocation.arguments[programStart...])

        // The key and range end can come from environment variables instead.
        let variables = ThisProcess.environment
        if let key = variables.first(where: { $0.name == "ETCDCTL_WATCH_KEY" && !$0.value.isEmpty })?.value {
            guard keys.isEmpty else {
                throw CommandFailure("bad number of arguments (found conflicting environment key)", .arguments)
            }
            let end = variables.first { $0.name == "ETCDCTL_WATCH_RANGE_END" && !$0.value.isEmpty }?.value
            keys = [key]
            if let end { keys.append(end) }
        }
        guard (1...2).contains(keys.count) else { throw CommandFailure("bad number of arguments", .arguments) }
        if invocation.separator != nil, program.isEmpty {
            throw CommandFailure("bad number of arguments (found separator --, but no commands)", .arguments)
        }
        guard keys.count == 1 || !invocation.isOn("prefix") else {
            throw CommandFailure("`range_end` and `--prefix` are mutually exclusive", .arguments)
        }
        var key = ShellWords.bytes(keys[0])
        var end = keys.count > 1 ? ShellWords.bytes(keys[1]) : ByteSlice()
        if invocation.isOn("prefix") { (key, end) = prefixRange(key) }
        request = WatchCreateRequest(
            key: key, rangeEnd: end, startRevision: revision("rev", invocation),
            progressNotify: invocation.isOn("progress-notify"), prevKV: invocation.isOn("prev-kv"))
    }
}

/// A running `watch` command. It has one watcher, or any number of them in interactive mode.
private final class WatchSession {
    private enum SessionEvent {
        case input(Keyboard.Input)
        case events(WatchResponse, program: [String])
        case end(GRPCStatus, watcherIndex: Int)
    }

    private let connection: Connection
    private let inbox: Inbox<SessionEvent>
    private var watchers: [Watcher] = []

    init(_ connection: Connection) {
        self.connection = connection
        inbox = Inbox(of: connection.client)
    }

    /// Handles events until the command fails. If `range` is nil, it reads watch commands from standard input.
    func run(_ range: WatchedRange?) throws(CommandFailure) {
        if let range { start(range) } else { readInput() }
        var lines = InputLines()
        while true {
            switch inbox.next() {
            case .events(let response, let program): try handle(response, program)
            case .end(let status, let watcherIndex):
                report(status, watchers[watcherIndex].lastResponse)

                // An interactive session carries on, since the user can start more watches.
                if range != nil { throw CommandFailure("watch is canceled by the server", .interrupted) }
            case .input(.bytes(let bytes)):
                lines.append(bytes)
                while let line = lines.take() { execute(line) }
                readInput()
            case .input: throw CommandFailure("error reading watch request line: EOF", .input)
            }
        }
    }

    private func start(_ range: WatchedRange) {
        let watcherIndex = watchers.count
        watchers.append(
            connection.client.watch(range.request) { [inbox] result in
                switch result {
                case .success(let response): inbox.put(.events(response, program: range.program))
                case .failure(let status): inbox.put(.end(status, watcherIndex: watcherIndex))
                }
            })
    }

    // MARK: Interactive mode

    /// Reads the next chunk of input off the event loop, since reading blocks, and puts it in the inbox.
    private func readInput() {
        connection.client.loop.offload({ Keyboard.read() }, then: { [inbox] in inbox.put(.input($0)) })
    }

    /// Runs an interactive command. An invalid one prints an error without ending the session.
    private func execute(_ line: String) {
        func reject(_ reason: String) { StandardStream.error.write("Invalid command \(line) (\(reason))\n") }
        guard let words = ShellWords.split(line), let name = words.first else {
            return reject("it is empty or has an open quote")
        }
        switch name {
        case "progress": for watcher in watchers { watcher.requestProgress() }
        case "watch":
            guard words.count > 1 else { return reject("command type or key is not provided") }
            do throws(CommandFailure) {
                start(try WatchedRange(try connection.invocation.nested(watchCommand, Array(words.dropFirst()))))
            } catch { reject(error.message) }
        default: reject("only support watch")
        }
    }

    // MARK: Output

    /// Reports why a watch ended. `last` is the server's final response, if it sent one.
    private func report(_ status: GRPCStatus, _ last: WatchResponse?) {
        let isFromMember = last != nil
        StandardStream.error.write("watch was canceled (\(isFromMember ? status.message : status.description))\n")
        if var last {
            last.canceled = true
            write(last)
        }
    }

    /// Prints a response, then runs `program` (if not empty) once per event. A nonzero exit status ends the command.
    private func handle(_ response: WatchResponse, _ program: [String]) throws(CommandFailure) {
        // Skip the acknowledgment of a new watch. Any other response without events is a progress notification.
        if response.created { return }
        if response.events.isEmpty {
            return OutputBuffer.write { $0.line("progress notify: \(response.header?.revision ?? .zero)") }
        }
        write(response)
        guard !program.isEmpty else { return }
        for event in response.events {
            let key = event.kv?.key ?? []
            let value = event.kv?.value ?? []
            let variables = [
                "ETCD_WATCH_REVISION": "\(response.header?.revision ?? .zero)",
                "ETCD_WATCH_EVENT_TYPE": GoText.quoted(event.name),
                "ETCD_WATCH_KEY": GoText.quoted(key.view),
                "ETCD_WATCH_VALUE": GoText.quoted(value.view),
            ]
            let code = try run(program, variables)
            if code == 0 { continue }
            let words = program.map { GoText.quoted($0) }.joined(separator: " ")
            StandardStream.error.write("command [\(words)] error (exit status \(code))\n")
            throw CommandFailure(exitCode: 1)
        }
    }

    private func run(_ program: [String], _ variables: [String: String]) throws(CommandFailure) -> Int32 {
        ChildProcess.wait(for: try startProgram(program, variables))
    }

    private func write(_ response: WatchResponse) {
        let shown = WatchResponse(
            header: response.header, canceled: response.canceled, compactRevision: response.compactRevision,
            events: response.events)
        guard connection.invocation.format == .json else {
            let style = KeyStyle(connection.invocation)
            return connection.invocation.show(shown, response.header) { output in
                for event in response.events {
                    output.field("Type", event.name)
                    if let entry = event.prevKV { output.fields(of: entry, "Prev") }
                    output.fields(of: event.kv ?? KeyValue())
                }
            } simple: { output in
                for event in response.events {
                    output.line(event.name)
                    if let entry = event.prevKV { style.write(entry, to: &output) }
                    style.write(event.kv ?? KeyValue(), to: &output)
                }
            }
        }
        writeJSON(response)
    }

    /// Prints the original etcdctl's JSON, which has the fields of the Go client's response instead of the protobuf
    /// message's.
    private func writeJSON(_ response: WatchResponse) {
        var text = JSONWriter()
        text.object { text in
            text.key("Header")
            text.raw(json: json(response.header ?? ResponseHeader()).lossyText)
            text.key("Events")
            text.array { text in
                for event in response.events { text.raw(json: json(event, in: "mvccpb").lossyText) }
            }
            text.key("CompactRevision")
            text.number(response.compactRevision.rawValue)
            text.key("Canceled")
            text.bool(response.canceled)
            text.key("Created")
            text.bool(false)
        }
        OutputBuffer.write { $0.line(text.buffer.slice()) }
    }
}

extension Event {
    var name: String { type == .delete ? "DELETE" : "PUT" }
}

/// Starts a program with additional environment variables, and returns its process ID.
func startProgram(_ words: [String], _ variables: [String: String]) throws(CommandFailure) -> Int32 {
    do { return try ChildProcess.start(words, adding: variables) } catch { throw CommandFailure("\(error)") }
}
