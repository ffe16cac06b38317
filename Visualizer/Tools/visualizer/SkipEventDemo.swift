// SkipEventDemo.swift: `demo --list-events` and `demo --skip-event`, which ask what would have happened without one event.
//
// The scenario runs once as it is written, which gives its events their names, and then again without the chosen one
// (WhatIf.swift). Pictures and traces show the second run, and a replay shows both.
//
// The scenarios that `demo` runs are in `Simulation`, in BuiltInScenarios.swift.
//
// READ NEXT  WithoutRuleDemo.swift

import Diagrams
import Files
import Prompts
import Simulation
import TraceModel

extension Visualizer {
    /// Prints the names of the events that can be skipped, each with its time.
    static func listEvents(of demo: BuiltInScenario, seed: UInt64) throws(Failure) {
        let run = WhatIf()
        _ = try runScenario(demo, seed: seed, whatIf: run)
        StandardStream.output.write(run.events.map { TextPage.fitted($0.name, 32) + "at \($0.time) ms\n" }.joined())
    }

    /// Runs a scenario, and again if an event is to be skipped. Reports the commands of the script that fail then.
    static func runs(
        of demo: BuiltInScenario, _ command: DrawCommand
    ) throws(Failure) -> (original: DiagramRequest, changed: DiagramRequest?) {
        let first = WhatIf()
        let seed = command.seed
        let original = DiagramRequest(
            try runScenario(demo, seed: seed, whatIf: first), filter: command.filter, title: command.title ?? demo.title
        )
        guard let event = command[.skipEvent] else { return (original, nil) }
        guard let second = first.skipping(event) else {
            let list = "visualizer demo \(demo.name)\(seed == 1 ? "" : " --seed \(seed)") --list-events"
            throw Failure(reason: "this run has no event `\(event)`; `\(list)` lists them", code: 2)
        }
        let history = try runScenario(demo, seed: seed, whatIf: second)
        for surprise in second.failedCommands {
            StandardStream.error.write("visualizer: without \(event), \(surprise)\n")
        }
        // In a replay, the titles tell the two futures apart.
        let title = (command.format == .html ? nil : command.title) ?? "What if: \(demo.name) without \(event)"
        return (original, DiagramRequest(history, filter: command.filter, title: title))
    }
}
