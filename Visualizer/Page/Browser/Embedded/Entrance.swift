// Entrance.swift: the entry point of the WebAssembly module that simulates a cluster in the browser.
//
// WebAssembly functions can't take or return strings. So the page (SimulatorWorker.js) calls `reply` without arguments,
// and we read a text request and write the reply one byte at a time, through the imports in runtime.h.
//
//     start 3 7 paper majority     Creates a sandbox: members, seed, style, and optionally a rule to disable.
//     run 1500                     Advances the simulated clock to 1500 ms.
//     do put x 1                   Executes a line at the prompt.
//     complete get co              Lists the Tab completions, one per line.
//     animation                    Returns the run so far as JSON.
//     trace election 7             Runs a built-in scenario with a seed, and returns its trace.
//     replay election 7            Does the same, but returns its replay data.
//
// The first three have an empty reply, except that `start` returns an error message for an invalid setup. The last two
// let tests compare this build with the native one. Only our own code sends requests, so a malformed one traps.

import Bytes
import Commands
import Drawing
import History
import JavaScript
import Replay
import Sandbox
import Simulator

/// The current simulation. Nil until a `start` request succeeds.
private var sandbox: Sandbox?

@_expose(wasm, "reply") @_cdecl("reply")
func reply() {
    // The request ends with -1, which doesn't convert to a byte.
    var bytes: [UInt8] = []
    while let byte = UInt8(exactly: page_read()) { bytes.append(byte) }
    let request = String(decoding: bytes, as: UTF8.self)

    for byte in reply(to: request).utf8 { page_write(Int32(byte)) }
}

private func reply(to request: String) -> String {
    let words = request.split(separator: " ").map { String($0) }
    let verb = words[0]
    // Spaces matter in a prompt line, so take everything after the first one verbatim.
    let promptLine = String(decoding: request.utf8.dropFirst(verb.utf8.count + 1), as: UTF8.self)

    switch verb {
    case "start":
        // Free the previous cluster before allocating the next.
        sandbox = nil
        do {
            sandbox = Sandbox(try Setup(Array(words.dropFirst())))
        } catch {
            return error.description
        }
    case "run": sandbox!.run(until: Int(words[1])!)
    case "do": sandbox!.perform(promptLine)
    case "complete": return sandbox!.completions(of: promptLine).joined(separator: "\n")
    case "animation": return sandbox!.animation
    default: return runDemo(BuiltInScenario.named(words[1])!, seed: UInt64(words[2])!, asReplay: verb == "replay")
    }
    return ""
}

/// Runs a scenario and returns its trace or its replay data, or an error message if it fails.
private func runDemo(_ demo: BuiltInScenario, seed: UInt64, asReplay: Bool) -> String {
    let trace = ClusterTrace()
    let scenario = Scenario(tracingTo: trace)
    do { _ = try scenario.run(demo.script(seed: seed)) } catch { return error.description }
    withExtendedLifetime(scenario) {}

    let lines = trace.lines()
    guard asReplay else { return lines.view.lossyText }

    var loader = HistoryLoader()
    loader.isComplete = true
    for record in trace.records { loader.add(record) }
    return Replay(DiagramRequest(loader.finish(), title: demo.title)).json
}
