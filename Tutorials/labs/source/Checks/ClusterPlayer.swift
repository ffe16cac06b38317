// ClusterPlayer.swift: runs a script against a simulated cluster.
//
// A line's result is whatever the clients received while it ran. Most scripts only need the commands below. See
// Sources/Simulation/Simulator/Scenarios/ScenarioCommands.swift for the rest.
//
//     members n1 n2 n3 | elect n1 | put n1 x=1 | read n1 x | run MILLISECONDS | show
//     partition n1 | n2 n3            lasts until `heal`
//     crash n1                        lasts until `restart n1`

import Bytes
import Simulator

final class ClusterPlayer {
    private let trace = ClusterTrace()
    private let scenario: Scenario
    private var probe = RaftProbe()
    /// Whether a client's request succeeded during the latest command.
    private(set) var hasReplied = false

    init() { scenario = Scenario(tracingTo: trace) }

    var traceLines: String { trace.lines().slice().lossyText }

    func perform(_ command: String) throws -> [String] {
        hasReplied = false
        if let results = try probe.perform(Words(command)) { return results }

        var results: [String] = []
        scenario.onOutput = { [unowned self] kind, text in
            if kind == .reply { hasReplied = true }
            if kind != .lostMessage { results.append(text) }
        }
        do {
            _ = try scenario.run(command)
        } catch {
            if let violation = scenario.violation { throw Broken(violation) }

            // Each reason is a kind of its own. Otherwise, a script with a failed election could shrink to one that
            // merely lacks its `members` command.
            throw Broken(error.reason, kind: error.reason)
        }
        return results
    }
}

extension Broken {
    /// The kind is the rule's label, such as Raft-E4.
    init(_ violation: RuleViolation) {
        // Raft's own explanations already start with the label.
        let hasLabel = violation.explanation.hasPrefix(violation.rule)
        self.init(hasLabel ? violation.explanation : violation.description, kind: violation.rule)
    }
}
