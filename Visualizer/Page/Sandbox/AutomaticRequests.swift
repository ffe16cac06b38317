// AutomaticRequests.swift: the commands `load` and `data`, which make many requests.
//
// As in the playground, each write of a load creates a key of its own. At the end, all keys are read, and every
// confirmed write must be among them. This load is much slower, so that a reader can follow each request.
//
// Every write makes the logs and the film longer, so a run has a limit for the writes of these two commands.
//
// READ NEXT  LostWriteDetector.swift

import Prompts
import Simulation
import TraceModel

final class RunningLoad {
    /// The line that prints the result.
    var line: Int
    /// The time at which it sends no more requests.
    var end: Int
    var report = LoadReport()
    var confirmed: Set<String> = []
    var openRequests = 0

    init(line: Int, end: Int) {
        self.line = line
        self.end = end
    }
}

extension Sandbox {
    private static let mostAutomaticWrites = 120
    /// The milliseconds between two writes of a load.
    private static let loadInterval = 500

    /// `load` and `load stop`, or `load 10` for ten seconds.
    func changeLoad(_ word: String?) throws(PromptError) {
        if word == "stop" {
            guard let load else { throw PromptError("no load is running") }
            load.line = lines.count - 1
            load.end = cluster.now
            return
        }
        guard load == nil else { throw PromptError("a load is already running; stop it with `load stop`") }
        let seconds = try Grammar.number(word ?? "60", in: 1...60)
        try checkLimit(for: 1)
        print("2 writes and 2 reads per second, for \(seconds) s. `load stop` stops early and shows the result.")
        let load = RunningLoad(line: lines.count - 1, end: cluster.now + 1000 * Int(seconds))
        self.load = load
        sendNext(of: load)
    }

    private func checkLimit(for writes: Int) throws(PromptError) {
        guard automaticWrites + writes > Self.mostAutomaticWrites else { return }
        throw PromptError("`load` and `data` are limited to \(Self.mostAutomaticWrites) writes per run; start again")
    }

    private func sendNext(of load: RunningLoad) {
        if automaticWrites == Self.mostAutomaticWrites { load.end = cluster.now }
        if cluster.now >= load.end, load.openRequests == 0 { return checkKeys(of: load) }
        cluster.schedule(after: Self.loadInterval) { [unowned self] in sendNext(of: load) }
        guard cluster.now < load.end else { return }
        automaticWrites += 1
        load.openRequests += 2
        let key = "\(LoadRequest.prefix)\(automaticWrites)"
        sendAutomatic(["put", key, "x"]) { [unowned self] output in
            load.openRequests -= 1
            guard output != nil else { return load.report.errors += 1 }
            load.report.recordWrite(at: UInt64(cluster.now) * 1_000_000)
            load.confirmed.insert(key)
        }
        cluster.schedule(after: Self.loadInterval / 2) { [unowned self] in
            sendAutomatic(["get", key]) { output in
                load.openRequests -= 1
                if output == nil { load.report.errors += 1 } else { load.report.reads += 1 }
            }
        }
    }

    private func checkKeys(of load: RunningLoad) {
        sendAutomatic(["get", LoadRequest.prefix, "--prefix", "--keys-only"]) { [unowned self] output in
            if let output {
                load.report.lostWrites =
                    load.confirmed.subtracting(output.split(separator: "\n").map { String($0) }).count
            }
            print(load.report.summary, for: load.line)
            self.load = nil
        }
    }

    /// `data config` or `data kubernetes`.
    func writeExamples(_ name: String) throws(PromptError) {
        let (entries, summary) = ExampleData.named(name)
        try checkLimit(for: entries.count)
        automaticWrites += entries.count
        let line = lines.count - 1
        var answered = 0
        var failed = 0
        for (number, (key, value)) in entries.enumerated() {
            cluster.schedule(after: 40 * number) { [unowned self] in
                sendAutomatic(["put", key, value]) { [unowned self] output in
                    answered += 1
                    if output == nil { failed += 1 }
                    guard answered == entries.count else { return }
                    let text = failed == 0 ? summary : "\(failed) of \(answered) writes were not acknowledged"
                    print(text, as: failed > 0 ? .error : .text, for: line)
                }
            }
        }
    }
}
