// AutomaticRequests.swift: the sandbox's `load` and `data` commands, which each generate many requests.
//
// `load` keeps a client busy while the user injects faults. Each of its writes creates a new key. At the end it lists
// the keys, and counts any acknowledged write that's missing as lost. It runs much more slowly than the playground's
// version, so that the user can follow each request. `data` writes a set of sample keys (ExampleData.swift).
//
// READ NEXT  LostWriteDetector.swift

import Commands
import History
import Simulator

/// The state of a `load` command in progress, shared by its scheduled events.
final class RunningLoad {
    /// The index of the prompt line to print the report under.
    var line: Int
    /// When to stop writing, in simulated milliseconds.
    var endTime: Int
    var report = LoadReport()
    var acknowledgedKeys: Set<String> = []
    /// The number of requests that are scheduled or waiting for a reply.
    var pendingRequests = 0

    init(line: Int, endTime: Int) {
        self.line = line
        self.endTime = endTime
    }
}

extension Sandbox {
    /// Every write adds to the Raft logs and the animation, so `load` and `data` share this budget for the whole run.
    private static let maxAutomaticWrites = 120
    /// The longest that a load can run, which is also the default.
    private static let maxLoadSeconds: Int64 = 60
    /// The milliseconds between two writes of `load`, and of `data`.
    private static let loadInterval = 500
    private static let exampleInterval = 40

    /// Executes `load`. The argument is "stop", a duration in seconds, or nil for the default duration.
    func startOrStopLoad(_ argument: String?) throws(PromptError) {
        if argument == "stop" {
            guard let load else { throw PromptError("no load is running") }
            load.line = lastLineIndex
            load.endTime = cluster.now
            return
        }

        guard load == nil else { throw PromptError("a load is already running; stop it with `load stop`") }
        var seconds = Self.maxLoadSeconds
        if let argument { seconds = try Grammar.number(argument, in: 1...Self.maxLoadSeconds) }
        try requireBudget(forWrites: 1)

        print("2 writes and 2 reads per second, for \(seconds) s. `load stop` stops early and shows the result.")
        let load = RunningLoad(line: lastLineIndex, endTime: cluster.now + 1000 * Int(seconds))
        self.load = load
        tick(load)
    }

    private func requireBudget(forWrites writes: Int) throws(PromptError) {
        guard automaticWrites + writes > Self.maxAutomaticWrites else { return }
        throw PromptError("`load` and `data` are limited to \(Self.maxAutomaticWrites) writes per run; start again")
    }

    /// Runs once per `loadInterval`, until the load has ended and all its requests have completed.
    private func tick(_ load: RunningLoad) {
        if automaticWrites == Self.maxAutomaticWrites { load.endTime = cluster.now }
        let hasEnded = cluster.now >= load.endTime
        if hasEnded, load.pendingRequests == 0 { return verifyAndReport(load) }

        cluster.schedule(after: Self.loadInterval) { [unowned self] in tick(load) }
        if !hasEnded { writeAndReadNextKey(for: load) }
    }

    /// Writes a new key now, and reads it halfway to the next tick.
    private func writeAndReadNextKey(for load: RunningLoad) {
        automaticWrites += 1
        let key = "\(LoadRequest.prefix)\(automaticWrites)"

        load.pendingRequests += 1
        sendAutomatic(["put", key, "x"]) { [unowned self] output in
            load.pendingRequests -= 1
            if output == nil {
                load.report.errors += 1
            } else {
                load.report.recordWrite(at: UInt64(nanoseconds(fromMilliseconds: cluster.now)))
                load.acknowledgedKeys.insert(key)
            }
        }

        load.pendingRequests += 1
        cluster.schedule(after: Self.loadInterval / 2) { [unowned self] in
            sendAutomatic(["get", key]) { output in
                load.pendingRequests -= 1
                if output == nil { load.report.errors += 1 } else { load.report.reads += 1 }
            }
        }
    }

    /// Checks that every acknowledged key is still stored, and prints the load's report.
    private func verifyAndReport(_ load: RunningLoad) {
        sendAutomatic(["get", LoadRequest.prefix, "--prefix", "--keys-only"]) { [unowned self] output in
            if let output {
                let storedKeys = output.split(separator: "\n").map { String($0) }
                load.report.lostWrites = load.acknowledgedKeys.subtracting(storedKeys).count
            }
            print(load.report.summary, for: load.line)
            self.load = nil
        }
    }

    /// Executes `data config` or `data kubernetes`. Prints a summary once every write has completed.
    func writeExamples(_ name: String) throws(PromptError) {
        let (entries, summary) = ExampleData.named(name)
        try requireBudget(forWrites: entries.count)
        automaticWrites += entries.count

        let line = lastLineIndex
        var completed = 0
        var failed = 0
        for (index, entry) in entries.enumerated() {
            cluster.schedule(after: Self.exampleInterval * index) { [unowned self] in
                sendAutomatic(["put", entry.key, entry.value]) { [unowned self] output in
                    completed += 1
                    if output == nil { failed += 1 }
                    guard completed == entries.count else { return }
                    let text = failed == 0 ? summary : "\(failed) of \(completed) writes were not acknowledged"
                    print(text, as: failed > 0 ? .error : .text, for: line)
                }
            }
        }
    }
}
