// ScenarioDemo.swift: `visualizer demo NAME`, which runs a scripted scenario in the simulator and draws it.
//
// A scenario (BuiltInScenarios.swift) lets you see something like a leader failure without setting up a cluster.
//
// You can also ask what would have happened without one event. `--list-events` prints the events' names, and
// `--skip-event` runs the scenario twice: first as written, which assigns those names, and then without the chosen
// event (WhatIf.swift). Diagrams and exports show the second run, while an HTML replay shows both.
//
// READ NEXT  WithoutRuleDemo.swift

import Commands
import Drawing
import Files
import History
import Simulator

extension Visualizer {
    /// The seed that applies without `--seed`.
    private static let defaultSeed: UInt64 = 1

    /// Prints each scenario's name, title and default diagram.
    static func listScenarios() {
        let nameColumnWidth = 21
        for scenario in BuiltInScenario.all {
            let name = TextPage.fitted(scenario.name, nameColumnWidth)
            StandardStream.output.write("\(name)\(scenario.title) (\(scenario.diagram))\n")
        }
    }

    /// Runs a scenario and writes it as a diagram, replay or export, depending on the format.
    static func showScenario(named name: String, _ command: DrawCommand) throws(Failure) {
        guard let scenario = BuiltInScenario.named(name) else {
            let names = BuiltInScenario.all.map(\.name).joined(separator: ", ")
            throw Failure(reason: "unknown scenario `\(name)`; use \(names)", code: .usage)
        }

        // Run the scenario as written, recording the events that could be skipped.
        let recording = WhatIf()
        let history = try runScenario(scenario, seed: command.seed, whatIf: recording)
        if command.has(.listEvents) { return listEvents(in: recording) }

        let original = DiagramRequest(history, filter: command.filter, title: command.title ?? scenario.title)
        var alternative: DiagramRequest?
        if let event = command[.skipEvent] {
            alternative = try rerun(scenario, skipping: event, in: recording, command)
        }

        let request = alternative ?? original
        let format = command.format ?? .txt
        if format == .html {
            try replay(original, alternative: alternative, command)
        } else if format.isDiagram {
            try draw(diagramKind(for: scenario, command), request, command)
        } else {
            try export(request.history, format, command)
        }
    }

    private static func diagramKind(for scenario: BuiltInScenario, _ command: DrawCommand) -> DiagramKind {
        if let requestedKind = command.diagram { return requestedKind }

        // Episode numbers refer to the timeline, whichever diagram the scenario would normally show.
        if command.episode != nil { return .timeline }
        return DiagramKind(rawValue: scenario.diagram) ?? .timeline
    }

    /// Prints the name and time of each event that can be skipped.
    private static func listEvents(in recording: WhatIf) {
        let nameColumnWidth = 32
        let lines = recording.events.map { TextPage.fitted($0.name, nameColumnWidth) + "at \($0.time) ms\n" }
        StandardStream.output.write(lines.joined())
    }

    /// Runs the scenario again without `event`, and warns about any script commands that fail as a result.
    private static func rerun(
        _ scenario: BuiltInScenario, skipping event: String, in recording: WhatIf, _ command: DrawCommand
    ) throws(Failure) -> DiagramRequest {
        guard let whatIf = recording.skipping(event) else {
            let seedOption = command.seed == defaultSeed ? "" : " --seed \(command.seed)"
            let listCommand = "visualizer demo \(scenario.name)\(seedOption) --list-events"
            throw Failure(reason: "this run has no event `\(event)`; `\(listCommand)` lists them", code: .usage)
        }

        let history = try runScenario(scenario, seed: command.seed, whatIf: whatIf)
        for failedCommand in whatIf.failedCommands {
            StandardStream.error.write("visualizer: without \(event), \(failedCommand)\n")
        }

        // In a replay, the reader tells the two runs apart by their titles, so `--title` only applies to the original.
        let customTitle = command.format == .html ? nil : command.title
        let title = customTitle ?? "What if: \(scenario.name) without \(event)"
        return DiagramRequest(history, filter: command.filter, title: title)
    }

    private static func runScenario(
        _ scenario: BuiltInScenario, seed: UInt64, whatIf: WhatIf
    ) throws(Failure) -> CausalHistory {
        let trace = ClusterTrace()
        do {
            _ = try Scenario(tracingTo: trace, whatIf: whatIf).run(scenario.script(seed: seed))
        } catch {
            let location = "line \(error.line) of the scenario `\(scenario.name)`"
            throw Failure(reason: "with seed \(seed), \(location) does not happen as expected: \(error.reason)")
        }
        return history(of: trace, named: scenario.name)
    }
}
