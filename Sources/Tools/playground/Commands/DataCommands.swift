// DataCommands.swift: sends `put`, `get`, `txn`, `lease` and the other requests. EtcdctlCalls.swift builds them.
//
// Any member accepts a request. But a paused or isolated member wouldn't reply, and during an election a follower may forward a
// write to the leader that has just crashed. So unless `--endpoints` says otherwise, we send requests to the current leader.
//
// READ NEXT  OtherPrograms.swift

import Bytes
import Disk
import EtcdAPI
import EtcdCaller
import Files
import Identifiers
import Prompts
import TraceModel

extension Session {
    func request(_ command: TypedCommand, typedAs line: [String]) throws(Problem) {
        // Each command from a shell is a new process, so `last` has to be remembered in a file.
        let file = joinPath(cluster.directory, "lease")
        let last = LeaseID(rawValue: FileSystem().lines(of: file)?.first.flatMap { Int64($0, radix: 16) } ?? 0)
        let call = try checking { () throws(Mistake) in try Call(command, lastLease: last) }
        var response = ByteSlice()
        try remembering(line) { () throws(Problem) in response = try perform(call, for: command) }
        if let lease = call.grantedLease(in: response) {
            try FileSystem().write([String(lease.rawValue, radix: 16)], to: file)
        }
    }

    /// Sends a call, and prints and returns its response.
    @discardableResult
    func perform(_ call: Call, for command: TypedCommand) throws(Problem) -> ByteSlice {
        let response = try send(call.request, as: call.path) { () throws(Problem) in try endpoint(for: command) }
        do {
            say(table(of: try call.printout(response), titles: command.titles), isTable: !command.titles.isEmpty)
        } catch { throw Problem("\(error)") }
        return response
    }

    func endpoint(for command: TypedCommand) throws(Problem) -> Member {
        if let names = command.endpoints {
            let running = names.compactMap { cluster[$0] }.first { $0.process != nil }
            guard let running else { throw Problem("\(names[0]) is not running") }
            return running
        }
        let running = cluster.members.filter { $0.process != nil }
        guard let first = running.first else { throw Problem("no member is running; `start` starts them") }
        // There's no point in waiting for a leader if too few members are left to elect one, or if the read doesn't need one.
        if 2 * running.count <= cluster.members.count || command.flags["--consistency"] == "s" {
            let replying = client.statuses(of: running).filter { $0.reply != nil }
            return (replying.first(where: \.isLeader) ?? replying.first)?.member ?? first
        }
        return try leader().member
    }

    /// `endpoint status` and `endpoint health`.
    func askEndpoints(_ command: TypedCommand) throws(Problem) {
        var report = EndpointReport(command)
        for member in cluster.members where command.endpoints?.contains(member.name) != false {
            let (call, start) = (report.call, SystemClock.wallNanoseconds)
            let (text, isError): (String, Bool)
            do {
                (text, isError) = (try call.printout(send(call.request, as: call.path, attempts: 1) { member }), false)
            } catch { (text, isError) = (String("\(error)".prefix { $0 != "\n" }), true) }
            report.add(text, isError: isError, from: member.name, after: SystemClock.wallNanoseconds - start)
        }
        say(table(of: report.rows.joined(separator: "\n"), titles: command.titles), isTable: !command.titles.isEmpty)
        if !report.errors.isEmpty { throw Problem(report.errors.joined(separator: "\n")) }
    }

    /// For Tab. We look in the traces, because asking a member would put a read on the timeline that the user never typed.
    func keys() -> [String] { (page?.outline ?? (try? readTraces())?.1)?.storedKeys ?? [] }

    func data(_ words: [String]) throws(Problem) {
        let (entries, summary) = ExampleData.named(words[0])
        for (key, value) in entries {
            try callLeader(PutRequest(key: ByteSlice(utf8: key), value: ByteSlice(utf8: value)))
        }
        say(summary)
    }
}
