// Entrance.swift: the one function that JavaScript calls. It reads a request, and writes the reply.
//
//     start 3 7 paper majority     a new sandbox: members, seed, style, and perhaps a rule that is off
//     run 1500                     lets the time pass until 1500 ms
//     do put x 1                   a line of the prompt
//     complete get co              what Tab could complete, one choice per line
//     animation                    what has happened, as JSON
//     trace election 7             the trace of a demo with a seed, and
//     replay election 7            the data of its replay: tests compare both with those of the native program
//
// The reply to the first three is empty, or it says what is wrong.

import Bytes
import Diagrams
import JavaScript
import Prompts
import Replay
import Sandbox
import Simulation
import TraceModel

private var sandbox: Sandbox?

@_expose(wasm, "reply") @_cdecl("reply")
func reply() {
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
