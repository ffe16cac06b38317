// SavedSteps.swift: saves a disaster's steps as text and replays them.
//
// Searching for a disaster can take minutes in the debug build, while replaying one takes milliseconds. The book
// therefore keeps the steps behind each of its diagrams in a file like this:
//
//     members 2
//     put n1
//     deliver app n1 n2 0      an append from n1 reaches n2; 0 picks the newest one in flight
//     end
//
// Only the inputs are saved. A replay runs the real members again, and fails if the client no longer sees an anomaly.
//
// READ NEXT  ScriptedDisaster.swift

import Identifiers
import RaftMessages

extension Disaster {
    private static let supportedSizes = 1...4

    /// The cluster size and the steps, in the format shown above.
    package var savedSteps: String {
        let lines = ["members \(size)"] + steps.map(\.line)
        return lines.joined(separator: "\n") + "\n"
    }

    /// Returns nil if the text is malformed, or if its steps aren't a disaster for this rule.
    package init?(_ rule: SafetyRule, savedSteps: String) {
        let lines = savedSteps.split(whereSeparator: \.isNewline).map(String.init)
        guard let size = Self.supportedSizes.first(where: { lines.first == "members \($0)" }) else { return nil }

        // Every other line must be a step, and `end` must appear exactly once, as the last one.
        let steps = lines.dropFirst().compactMap { RunStep(line: $0, size: size) }
        guard steps.count == lines.count - 1, steps.firstIndex(of: .end) == steps.count - 1 else { return nil }

        // The search treats an anomaly with every rule on as a server bug. In an edited file, it's just bad input.
        guard SteppedCluster(rule, keepingRule: true, size: size, after: steps).client.anomaly == nil else {
            return nil
        }
        self.init(rule, size: size, steps: steps)
    }
}

extension RunStep {
    /// The step's line in a saved file.
    fileprivate var line: String {
        switch self {
        case .timeout(let id): "timeout \(id.name)"
        case .heartbeat(let id): "heartbeat \(id.name)"
        case .deliver(let type, let from, let to, let age): "deliver \(type) \(from.name) \(to.name) \(age)"
        case .request(.add(let added), let id): "add \(added.name) at \(id.name)"
        case .request(.remove(let removed), let id): "remove \(removed.name) at \(id.name)"
        case .request(let call, let id): "\(call) \(id.name)"
        case .hang(let id): "hang \(id.name)"
        case .crash(let id): "crash \(id.name)"
        case .tear(let id): "tear \(id.name)"
        case .wait(paused: nil): "wait"
        case .wait(paused: let id?): "wait without \(id.name)"
        case .repeatSnapshot, .end: "\(self)"
        }
    }

    /// Decodes a line, or returns nil if it isn't a step for a cluster of this size. There are few possible steps, so
    /// we look for the one that encodes to this line. That way the file format is only defined once.
    fileprivate init?(line: String, size: Int) {
        // A delivery's age has too many values to try them all, so read it from the end of the line.
        let lastWord = line.split(separator: " ").last ?? ""
        let age = Int(UInt8(lastWord) ?? 0)

        let candidates = Self.possibleSteps(size: size, deliveryAge: age)
        guard let step = candidates.first(where: { $0.line == line }) else { return nil }
        self = step
    }

    private static func possibleSteps(size: Int, deliveryAge: Int) -> [RunStep] {
        let members = (0..<size).map(MemberID.init(position:))
        let changes = members.map(Call.add) + members.map(Call.remove)
        let calls = [.put, .get, .lease, .renew, .watch, .removeOthers] + changes
        var steps: [RunStep] = [.repeatSnapshot, .wait(paused: nil), .end]
        for id in members {
            steps += [.timeout(id), .heartbeat(id), .hang(id), .crash(id), .tear(id), .wait(paused: id)]
            steps += calls.map { .request($0, at: id) }
            for peer in members {
                steps += MessageType.named.map { .deliver($0, from: id, to: peer, age: deliveryAge) }
            }
        }
        return steps
    }
}
