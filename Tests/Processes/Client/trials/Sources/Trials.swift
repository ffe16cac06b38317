// Trials.swift: uses both products through their public API. Tests/Processes/Client/test_swift_package.py runs it.
//
//     trials NAME ARGUMENT...      prints one line of results, or stops at the first thing that is wrong

import EtcdClient
import Foundation

@main
enum Trials {
    static func main() async throws {
        let arguments = Array(CommandLine.arguments.dropFirst(2))
        switch CommandLine.arguments[1] {
        case "nodes": try randomClusters()
        case "calls": try await calls(arguments)
        case "operators": try await operators(arguments[0])
        case "shrinking": try await shrinking(arguments[0])
        case "leases": try await manyLeases(arguments)
        case "computing": try await computing(arguments[0], until: arguments[1])
        case "outage": try await outage(arguments[0])
        case "rejections": try await rejections(arguments[0])
        case "silence": try await silence(arguments[0], nothingAt: arguments[1])
        case "secure": try await secure(arguments[0], directory: arguments[1])
        case "crowd": try await crowd(arguments)
        case "speed":
            try await speed(arguments[0], of: arguments[1], tasks: Int(arguments[2])!, each: Int(arguments[3])!)
        default: expect(false, "there is no such trial")
        }
    }
}

/// Prints a line without buffering, because the test script may be waiting for it.
func say(_ line: String) { FileHandle.standardOutput.write(Data("\(line)\n".utf8)) }

/// Exits with a failure message unless the condition holds.
func expect(_ holds: Bool, _ what: @autoclosure () -> String = "", file: String = #fileID, line: Int = #line) {
    guard !holds else { return }
    say("\(file):\(line): \(what())")
    exit(1)
}

/// Exits unless the call throws an `EtcdError` of this kind.
func expect<Value>(
    _ kind: EtcdError.Kind, mayHaveHappened: Bool = false, line: Int = #line, _ call: () async throws -> Value
) async {
    do {
        _ = try await call()
        expect(false, "no error", line: line)
    } catch {
        let found = error as? EtcdError
        expect(found?.kind == kind && found?.mayHaveHappened == mayHaveHappened, "\(error)", line: line)
    }
}

func expectCancellation<Value>(line: Int = #line, _ call: () async throws -> Value) async {
    do {
        _ = try await call()
        expect(false, "no error", line: line)
    } catch { expect(error is CancellationError, "\(error)", line: line) }
}

/// Generates benchmark load: `tasks` concurrent tasks make `each` puts or gets apiece.
func speed(_ endpoint: String, of call: String, tasks: Int, each: Int) async throws {
    let etcd = try EtcdClient(endpoints: [endpoint])
    let value = String(repeating: "v", count: 256)
    try await withThrowingDiscardingTaskGroup { group in
        for task in 0..<tasks {
            group.addTask {
                for _ in 0..<each {
                    if call == "put" {
                        try await etcd.put("key\(task)", value)
                    } else {
                        _ = try await etcd.get("key\(task)")
                    }
                }
            }
        }
    }
}
