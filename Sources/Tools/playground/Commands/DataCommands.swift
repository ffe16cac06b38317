// DataCommands.swift: sends `put`, `get`, `txn`, `lease` and the other requests. EtcdctlCalls.swift builds them.
//
// Any member accepts a request. But a paused or isolated member wouldn't reply, and during an election a follower may
// forward a write to the leader that has just crashed. So unless `--endpoints` says otherwise, we send requests to the
// current leader.
//
// READ NEXT  ExternalCommands.swift

import Bytes
import Commands
import Disk
import EtcdAPI
import EtcdCaller
import Files
import History
import Identifiers

extension Session {
    /// Sends a command as a single etcd request, prints the response, and records the request for `draw`.
    func runRequest(_ command: PromptCommand, typedAs line: [String]) throws(PlaygroundError) {
        let lastLease = readLastLease()
        let call = try wrapParseErrors { () throws(PromptError) in try EtcdctlCall(command, lastLease: lastLease) }
        var response = ByteSlice()
        try recordRequest(line) { () throws(PlaygroundError) in response = try perform(call, for: command) }
        if let lease = call.grantedLease(in: response) {
            try FileSystem().write([String(lease.rawValue, radix: 16)], to: lastLeaseFile)
        }
    }

    /// Holds the ID that `--lease=last` refers to, in hex. It's a file because each shell command is a new process.
    private var lastLeaseFile: String { joinPath(cluster.directory, "lease") }

    /// Returns the most recently granted lease's ID, or 0 if there's none.
    private func readLastLease() -> LeaseID {
        guard let line = FileSystem().lines(of: lastLeaseFile)?.first, let id = Int64(line, radix: 16) else {
            return LeaseID(rawValue: 0)
        }
        return LeaseID(rawValue: id)
    }

    /// Sends a call and prints the result. Returns the encoded response.
    @discardableResult
    func perform(_ call: EtcdctlCall, for command: PromptCommand) throws(PlaygroundError) -> ByteSlice {
        let response = try send(call.request, as: call.path) { () throws(PlaygroundError) in
            try endpoint(for: command)
        }
        do {
            printResult(try call.formatResponse(response), of: command)
        } catch {
            throw PlaygroundError("\(error)")
        }
        return response
    }

    /// Prints a command's result, as a table if the command asked for one.
    private func printResult(_ text: String, of command: PromptCommand) {
        printLine(table(of: text, titles: command.tableHeader), isTable: !command.tableHeader.isEmpty)
    }

    /// Chooses the member to send a request to: the first running one in `--endpoints`, or by default the leader.
    func endpoint(for command: PromptCommand) throws(PlaygroundError) -> MemberProcess {
        if let names = command.endpoints {
            let running = names.compactMap { cluster[$0] }.first { $0.processID != nil }
            guard let running else { throw PlaygroundError("\(names[0]) is not running") }
            return running
        }
        let running = cluster.members.filter { $0.processID != nil }
        guard let first = running.first else { throw PlaygroundError("no member is running; `start` starts them") }

        // There's no point in waiting for a leader if too few members are left to elect one. Nor does a serializable
        // read need one, since it's served from a member's local data. In both cases we settle for the best member
        // available.
        let isMajorityRunning = 2 * running.count > cluster.members.count
        let isSerializableRead = command.flags["--consistency"] == "s"
        if !isMajorityRunning || isSerializableRead {
            let replying = client.statuses(of: running).filter { $0.reply != nil }
            if let leader = replying.first(where: \.isLeader) { return leader.member }
            return replying.first?.member ?? first
        }
        return try leader().member
    }

    /// Runs `endpoint status` or `endpoint health`. It queries each member once, and reports any failures at the end.
    func queryEndpoints(_ command: PromptCommand) throws(PlaygroundError) {
        var report = EndpointReport(command)
        for member in cluster.members {
            if let names = command.endpoints, !names.contains(member.name) { continue }
            let call = report.call
            let start = SystemClock.wallNanoseconds
            let text: String
            let isError: Bool
            do {
                text = try call.formatResponse(send(call.request, as: call.path, attempts: 1) { member })
                isError = false
            } catch {
                text = String("\(error)".prefix { $0 != "\n" })
                isError = true
            }
            report.add(text, isError: isError, from: member.name, after: SystemClock.wallNanoseconds - start)
        }
        printResult(report.rows.joined(separator: "\n"), of: command)
        if !report.errors.isEmpty { throw PlaygroundError(report.errors.joined(separator: "\n")) }
    }

    /// Returns the stored keys for tab completion. We look in the traces, because asking a member would put a read on
    /// the timeline that the user never typed.
    func keysForCompletion() -> [String] {
        if let overview = pageCommand?.overview { return overview.storedKeys }
        guard let traces = try? readTraces() else { return [] }
        return traces.overview.storedKeys
    }

    /// Runs `data NAME`, which writes a set of example keys.
    func loadExampleData(_ words: [String]) throws(PlaygroundError) {
        let (entries, summary) = ExampleData.named(words[0])
        for (key, value) in entries {
            try callLeader(PutRequest(key: ByteSlice(utf8: key), value: ByteSlice(utf8: value)))
        }
        printLine(summary)
    }
}
