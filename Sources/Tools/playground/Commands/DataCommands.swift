// DataCommands.swift: sends `put`, `get`, `txn`, `lease` and the other requests. EtcdctlCalls.swift builds them.
//
// Any member accepts a request. But a paused or isolated member wouldn't reply, and during an election a follower may forward a
// write to the leader that has just crashed. So unless `--endpoints` says otherwise, we send requests to the current leader.
//
// READ NEXT  ExternalCommands.swift

import Bytes
import Disk
import EtcdAPI
import EtcdCaller
import Files
import Identifiers
import Prompts
import TraceModel

extension Session {
    func runRequest(_ command: PromptCommand, typedAs line: [String]) throws(PlaygroundError) {
        // Each command from a shell is a new process, so `last` has to be remembered in a file.
        let file = joinPath(cluster.directory, "lease")
        let last = LeaseID(rawValue: FileSystem().lines(of: file)?.first.flatMap { Int64($0, radix: 16) } ?? 0)
        let call = try wrapParseErrors { () throws(PromptError) in try EtcdctlCall(command, lastLease: last) }
        var response = ByteSlice()
        try recordRequest(line) { () throws(PlaygroundError) in response = try perform(call, for: command) }
        if let lease = call.grantedLease(in: response) {
            try FileSystem().write([String(lease.rawValue, radix: 16)], to: file)
        }
    }

    /// Sends a call, and prints and returns its response.
    @discardableResult
    func perform(_ call: EtcdctlCall, for command: PromptCommand) throws(PlaygroundError) -> ByteSlice {
        let response = try send(call.request, as: call.path) { () throws(PlaygroundError) in try endpoint(for: command)
        }
        do {
            printLine(
                table(of: try call.formatResponse(response), titles: command.tableHeader),
                isTable: !command.tableHeader.isEmpty)
        } catch { throw PlaygroundError("\(error)") }
        return response
    }

    func endpoint(for command: PromptCommand) throws(PlaygroundError) -> MemberProcess {
        if let names = command.endpoints {
            let running = names.compactMap { cluster[$0] }.first { $0.processID != nil }
            guard let running else { throw PlaygroundError("\(names[0]) is not running") }
            return running
        }
        let running = cluster.members.filter { $0.processID != nil }
        guard let first = running.first else { throw PlaygroundError("no member is running; `start` starts them") }
        // There's no point in waiting for a leader if too few members are left to elect one, or if the read doesn't need one.
        if 2 * running.count <= cluster.members.count || command.flags["--consistency"] == "s" {
            let replying = client.statuses(of: running).filter { $0.reply != nil }
            return (replying.first(where: \.isLeader) ?? replying.first)?.member ?? first
        }
        return try leader().member
    }

    /// `endpoint status` and `endpoint health`.
    func queryEndpoints(_ command: PromptCommand) throws(PlaygroundError) {
        var report = EndpointReport(command)
        for member in cluster.members where command.endpoints?.contains(member.name) != false {
            let call = report.call
            let start = SystemClock.wallNanoseconds
            let (text, isError): (String, Bool)
            do {
                text = try call.formatResponse(send(call.request, as: call.path, attempts: 1) { member })
                isError = false
            } catch {
                text = String("\(error)".prefix { $0 != "\n" })
                isError = true
            }
            report.add(text, isError: isError, from: member.name, after: SystemClock.wallNanoseconds - start)
        }
        printLine(
            table(of: report.rows.joined(separator: "\n"), titles: command.tableHeader),
            isTable: !command.tableHeader.isEmpty)
        if !report.errors.isEmpty { throw PlaygroundError(report.errors.joined(separator: "\n")) }
    }

    /// For Tab. We look in the traces, because asking a member would put a read on the timeline that the user never typed.
    func keysForCompletion() -> [String] { (pageCommand?.outline ?? (try? readTraces())?.1)?.storedKeys ?? [] }

    func loadExampleData(_ words: [String]) throws(PlaygroundError) {
        let (entries, summary) = ExampleData.named(words[0])
        for (key, value) in entries {
            try callLeader(PutRequest(key: ByteSlice(utf8: key), value: ByteSlice(utf8: value)))
        }
        printLine(summary)
    }
}
